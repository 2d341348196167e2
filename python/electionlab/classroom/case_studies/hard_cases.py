"""Case studies of the situations in which elections go wrong, and of their fixes."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from electionlab import actions
from electionlab.classroom.case_studies.case import (
    Facts,
    Findings,
    case,
    count,
    findings,
    measure,
    median,
)
from electionlab.classroom.case_studies.panels import Bars, Panel, Shares, Timeline
from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Machine, Network, Resource
from electionlab.protocols.catalog import make_protocol

_PRE_VOTE_AND_CHECK_QUORUM = {"pre_vote": True, "check_quorum": True}


def _raft_cluster(
    seed: int, nodes: int, options: Mapping[str, Any], *, leader: int, record: bool = True
) -> Cluster:
    cluster = Cluster(
        make_protocol("raft", nodes, dict(options)), seed=seed, initial_leader=leader, record=record
    )
    cluster.run(until=10.0)
    return cluster


# --- split brain ----------------------------------------------------------------------------------


def _run_partition(
    name: str, seed: int, minority: Sequence[int], *, record: bool = True, **options: Any
) -> Cluster:
    """Starts five nodes with node 5 as leader, and cuts ``minority`` off for about a second."""
    cluster = Cluster(make_protocol(name, 5, options), seed=seed, initial_leader=5, record=record)
    cluster.run(until=100.0 + seed % 50)
    cluster.partition(minority, [n for n in range(1, 6) if n not in minority])
    cluster.run(until=1_100.0)
    return cluster


def _minority_elected(cluster: Cluster) -> bool:
    """Whether the minority side, which contains node 1, has elected a new leader."""
    side = [n for n in range(1, 5) if n == 1 or not cluster.is_cut(1, n)]
    return any(cluster.node(n).role == "leader" for n in side)


_PARTITION_SETUPS: dict[str, tuple[str, tuple[int, ...], dict[str, Any]]] = {
    "bully": ("bully", (1, 2), {}),
    "ring": ("ring", (1, 2), {}),
    "raft": ("raft", (1, 2), {}),
    "raft, old leader in minority": ("raft", (1, 5), {}),
    "raft, the same with CheckQuorum": ("raft", (1, 5), {"check_quorum": True}),
}


@case("""
    split_brain (hard): Split brain in a partition

    A cluster of five splits into groups of two and three. Which side elects a leader?

    Bully and Ring do not count votes, so each side elects its highest node, and there are two
    leaders until the network heals. In Raft, the two nodes in the minority keep running for
    election but never win. If the old leader is in the minority, it keeps leading in its old term
    until it hears of the new one. Raft guarantees at most one leader per term, not at most one at a
    time. With CheckQuorum, the old leader steps down by itself soon after its successor is elected.

    Source: Garcia-Molina 1982, who assumes that no partition happens; Ongaro and Ousterhout 2014,
    section 5.2
""")
def _play_split_brain(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    for label, (name, minority, options) in _PARTITION_SETUPS.items():
        clusters[label] = _run_partition(name, seed, minority, **options)
        found = measure(
            seed,
            runs,
            _run_partition,
            lambda c: {"elected": _minority_elected(c), "two_ms": c.metrics["split_brain_ms"]},
            name=name,
            minority=minority,
            record=False,
            **options,
        )
        facts[label]["runs where minority elected"] = int(found["elected"].sum())
        facts[label]["two leaders, median (ms)"] = median(found["two_ms"])
    return findings(
        facts,
        clusters,
        Timeline(title="Bully: two nodes of five elect a leader of their own", cluster="bully"),
        Timeline(
            title="Raft: the minority keeps running for election but never wins", cluster="raft"
        ),
        Timeline(
            title="Raft: an old leader in the minority keeps leading in its old term",
            cluster="raft, old leader in minority",
        ),
        Timeline(
            title="Raft with CheckQuorum: the old leader steps down by itself",
            cluster="raft, the same with CheckQuorum",
        ),
    )


# --- Raft under partial connectivity --------------------------------------------------------------


def _run_rejoining_node(seed: int, options: Mapping[str, Any], *, record: bool = True) -> Cluster:
    cluster = _raft_cluster(seed, 5, options, leader=1, record=record)
    cluster.partition([5], [1, 2, 3, 4])
    cluster.run(until=2_010.0)
    cluster.heal()
    cluster.run(until=4_000.0)
    return cluster


@case("""
    rejoining_node (hard): A rejoining node with an inflated term

    A node is isolated for two seconds and then rejoins. Why does the leader step down?

    While it is isolated, the node keeps running for election, each time in a higher term. When it
    rejoins, its term is higher than the leader's, so the leader steps down although it was serving
    all other nodes. With PreVote, the node first asks whether anyone would vote for it. It gets no
    reply, so it keeps its term.

    Source: Ongaro's thesis, 2014, section 9.6
""")
def _play_rejoining(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    for label, options in (("plain", {}), ("PreVote", {"pre_vote": True})):
        cluster = clusters[label] = _run_rejoining_node(seed, options)
        facts[label]["highest term"] = max(node.epoch for node in cluster.nodes.values())
        facts[label]["leader changes"] = cluster.metrics["leader_changes"]
        facts[label]["no leader (ms)"] = cluster.metrics["no_leader_ms"]
        facts[label]["runs with the leader unseated"] = count(
            seed,
            runs,
            _run_rejoining_node,
            lambda c: c.metrics["leaderships"] > 1,
            options=options,
            record=False,
        )
    return findings(
        facts,
        clusters,
        Timeline(title="Node 5 rejoins with a high term and unseats the leader", cluster="plain"),
        Timeline(
            title="With PreVote, node 5 keeps its term and the leader stays", cluster="PreVote"
        ),
    )


_RUN_MS = 10_000.0


def _run_partial_network(
    seed: int,
    cuts: Sequence[tuple[Sequence[int], Sequence[int]]],
    options: Mapping[str, Any],
    *,
    nodes: int = 5,
    leader: int,
    down: int | None = None,
) -> Cluster:
    """Runs a Raft cluster for ten seconds with the given links cut."""
    cluster = _raft_cluster(seed, nodes, options, leader=leader)
    if down is not None:
        cluster.crash(down)
    for one, other in cuts:
        cluster.cut(one, other, both_ways=True)
    cluster.run(until=_RUN_MS)
    return cluster


#: The case studies of partially connected networks compute each median from at most this many runs.
#: The limit is low because each run simulates ten seconds.
_MAX_RUNS = 10


def _measure_partial_network(
    seed: int,
    runs: int,
    variants: Mapping[str, Mapping[str, Any]],
    titles: Mapping[str, str],
    end_ms: float,
    **how: Any,
) -> Findings:
    """Measures each Raft variant on a partially connected network.

    The function counts how often a node became leader, and measures the share of the time in which
    a majority acknowledges the leader. The final state alone would hide the problems.
    """
    runs = min(runs, _MAX_RUNS)
    facts: Facts = defaultdict(dict)
    clusters = {}
    for label, options in variants.items():
        found = measure(
            seed,
            runs,
            _run_partial_network,
            lambda c: {"led": c.metrics["leaderships"], "share": c.trace.acknowledged_share()},
            options=options,
            **how,
        )
        cluster = clusters[label] = _run_partial_network(seed, options=options, **how)
        facts[label]["leaderships"] = cluster.metrics["leaderships"]
        facts[label]["leaderships, median"] = median(found["led"])
        facts[label]["acknowledged (%)"] = round(100 * float(found["share"][0]), 1)
        facts[label]["acknowledged, median (%)"] = round(median(100 * found["share"]), 1)
        facts[label]["leads at the end"] = cluster.leader or "nobody"
        facts[label]["runs of the medians"] = runs
    panels: list[Panel] = [
        Timeline(title=title, cluster=label, end_ms=end_ms) for label, title in titles.items()
    ]
    return findings(facts, clusters, *panels)


_RAFT_VARIANTS: dict[str, dict[str, Any]] = {
    "plain": {},
    "PreVote": {"pre_vote": True},
    "PreVote, CheckQuorum": _PRE_VOTE_AND_CHECK_QUORUM,
}


@case("""
    prevote_deadlock (hard): A deadlock with PreVote alone

    A majority can communicate, but no leader can get work done. Why?

    Node 5 is down, and the leader, node 4, reaches only node 2. Nodes 1, 2 and 3 reach each other.
    With PreVote alone, node 2 refuses to vote because it still hears the leader. Any candidate gets
    only two of five votes, and the leader has only two of five acknowledgements, so the cluster is
    stuck forever. With CheckQuorum as well, the leader steps down and one of the three is elected.
    Both runs end with a leader, so checking only the final state would miss the problem.

    Source: Howard and Abraham 2020, after Cloudflare's outage of that year
""")
def _play_deadlock(seed: int, runs: int) -> Findings:
    return _measure_partial_network(
        seed,
        runs,
        _RAFT_VARIANTS,
        {
            "PreVote": "With PreVote alone, node 2 hears the leader and blocks every election",
            "PreVote, CheckQuorum": "With CheckQuorum, the leader steps down and is replaced",
        },
        2_000.0,
        cuts=[([4], [1, 3])],
        leader=4,
        down=5,
    )


@case("""
    partial_network (hard): A partial network in which leaders come and go

    Some pairs of nodes cannot communicate, but a majority can. Is the leadership stable?

    Node 4 reaches only node 2, and node 5 reaches only node 3. Nodes 1, 2 and 3 reach each other.
    In plain Raft, node 4 or 5 cannot hear the leader, so it runs for election, and its neighbour
    spreads the higher term. Leaders come and go, and for half of the time a majority acknowledges
    none of them. With PreVote, nodes that hear a leader refuse, so the leader stays.

    Source: Howard and Abraham 2020, Raft does not guarantee liveness in the face of network
    faults
""")
def _play_partial(seed: int, runs: int) -> Findings:
    return _measure_partial_network(
        seed,
        runs,
        _RAFT_VARIANTS,
        {
            "plain": "In plain Raft, leaders come and go",
            "PreVote, CheckQuorum": "PreVote and CheckQuorum: the leader stays",
        },
        4_000.0,
        cuts=[([4], [1, 3, 5]), ([5], [1, 2, 4])],
        leader=3,
    )


@case("""
    chained (hard): Three nodes in a chain

    Three nodes form a chain, 2 - 1 - 3, and one end leads. What does the other end do?

    Node 3 cannot hear the leader, node 2, so it runs for election and wins node 1's vote. Now node
    2 cannot hear the leader and does the same. There are dozens of leaders in ten seconds, and a
    majority acknowledges each while it lasts. With PreVote, node 1 refuses because it hears a
    leader. That leader stays, although the other end never hears it.

    Source: Ng, Haridi and Carbone, Omni-Paxos, EuroSys 2023
""")
def _play_chained(seed: int, runs: int) -> Findings:
    return _measure_partial_network(
        seed,
        runs,
        _RAFT_VARIANTS,
        {
            "plain": "In the chain 2 - 1 - 3, the two ends unseat each other forever",
            "PreVote, CheckQuorum": "With PreVote, node 1 refuses and the leader stays",
        },
        2_000.0,
        cuts=[([2], [3])],
        nodes=3,
        leader=2,
    )


@case("""
    quorum_loss (hard): Quorum loss: only a hub reaches a majority

    Every node reaches only node 1. Does the leader make way for it?

    The leader, node 3, reaches only node 1, so it has no majority. Node 1 reaches everyone. With
    PreVote alone, node 1 never runs for election, because it still hears the leader. With
    CheckQuorum, the leader steps down and node 1 is elected. Plain Raft gets there too, because the
    rising terms unseat the leader.

    Source: Ng, Haridi and Carbone, Omni-Paxos, EuroSys 2023
""")
def _play_quorum_loss(seed: int, runs: int) -> Findings:
    return _measure_partial_network(
        seed,
        runs,
        _RAFT_VARIANTS,
        {
            "PreVote": "With PreVote alone, node 3 stays leader although it reaches only node 1",
            "PreVote, CheckQuorum": "With CheckQuorum, node 3 steps down and node 1 takes over",
        },
        2_000.0,
        cuts=[([2], [3, 4, 5]), ([3], [4, 5]), ([4], [5])],
        leader=3,
    )


@case("""
    constrained (hard): The constrained election

    The only node that reaches a majority has an old log. Who leads?

    The leader is isolated, and only node 1 reaches all remaining nodes. They refuse to vote for it
    because its log is behind theirs, but they cannot reach a majority themselves. No option helps,
    because a Raft leader must have an up-to-date log. If the logs are equal, node 1 is elected.

    Source: Ng, Haridi and Carbone, Omni-Paxos, EuroSys 2023
""")
def _play_constrained(seed: int, runs: int) -> Findings:
    old_log = {"logs": [[1], [1, 1], [1, 1], [1, 1], [1, 1]]}
    return _measure_partial_network(
        seed,
        runs,
        {
            "old log": old_log,
            "old log, PreVote, CheckQuorum": {**old_log, **_PRE_VOTE_AND_CHECK_QUORUM},
            "equal logs, PreVote, CheckQuorum": _PRE_VOTE_AND_CHECK_QUORUM,
        },
        {
            "old log, PreVote, CheckQuorum": "Node 1's log is old, so no new leader is elected",
            "equal logs, PreVote, CheckQuorum": "With equal logs node 1 is elected",
        },
        2_000.0,
        leader=3,
        cuts=[([3], [1, 2, 4, 5]), ([2], [4, 5]), ([4], [5])],
    )


# --- a paused leader ------------------------------------------------------------------------------


def _paused_leader(name: str, fencing: str, seed: int, *, record: bool = True) -> Cluster:
    cluster = Cluster(
        make_protocol(name, 3),
        seed=seed,
        initial_leader=3 if name == "bully" else 1,
        resource=Resource(fencing=fencing, work_interval_ms=40.0, work_ms=40.0),
        record=record,
    )
    cluster.run(until=225.0 + 37 * seed % 80)
    cluster.pause("leader", resume_after_ms=600.0)
    cluster.run(until=1_000.0)
    return cluster


def _count_stale_writes(cluster: Cluster) -> int:
    assert cluster.resource is not None
    return int(cluster.resource["stale"])


_PAUSE_SETUPS = (
    ("raft", "none"),
    ("raft", "token"),
    ("lease", "none"),
    ("lease", "token"),
    ("bully", "token"),
    ("bully", "takeover"),
)


@case("""
    paused_leader (hard): A paused leader that wakes up and writes

    A leader pauses for 600 ms in the middle of a job. What does it do when it wakes up?

    It finishes the job, because it checked its leadership before the pause and has not yet heard of
    its successor. A lease does not help, because the pause outlasts it. Only the resource can stop
    the write, by refusing the older token. If the protocol has no epochs, like Bully, the resource
    must issue the tokens itself.

    Source: Gray and Cheriton, Leases, SOSP 1989; Burrows, Chubby, OSDI 2006, section 2.4
""")
def _play_paused(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    for name, fencing in _PAUSE_SETUPS:
        label = f"{name}, fencing: {fencing}"
        # The example run should show a stale write, so the leader must pause in the middle of a
        # job. `_seed_with_pause_mid_job` finds a seed for which that happens.
        clusters[label] = _paused_leader(name, fencing, _seed_with_pause_mid_job(name, seed))
        facts[label]["example seed"] = clusters[label].seed
        facts[label]["stale writes"] = _count_stale_writes(clusters[label])
        facts[label]["runs with a stale write"] = count(
            seed,
            runs,
            _paused_leader,
            lambda c: _count_stale_writes(c) > 0,
            name=name,
            fencing=fencing,
            record=False,
        )
    kinds = ["TakeOver", "TakeOverReply", "Write", "WriteReply"]
    return findings(
        facts,
        clusters,
        Timeline(
            title="Without fencing, node 1 wakes up and its stale write is accepted",
            cluster="lease, fencing: none",
            start_ms=750.0,
            messages=True,
            kinds=kinds,
        ),
        Timeline(
            title="With fencing tokens, the resource refuses the same write",
            cluster="lease, fencing: token",
            start_ms=750.0,
            messages=True,
            kinds=kinds,
        ),
        Bars(
            title="Fencing stops stale writes, but Bully needs tokens from the resource",
            quantity=f"runs with a stale write, of {runs}",
            values={
                "measured": {
                    f"{name}, {fencing}": float(
                        facts[f"{name}, fencing: {fencing}"]["runs with a stale write"]
                    )
                    for name, fencing in _PAUSE_SETUPS
                }
            },
        ),
    )


def _seed_with_pause_mid_job(name: str, seed: int) -> int:
    """Returns a seed for which, without fencing, the leader pauses and then makes a stale write.

    The search starts at `seed`, and returns `seed` itself if it finds none.
    """
    for number in range(seed, seed + 40):
        if _count_stale_writes(_paused_leader(name, "none", number, record=False)):
            return number
    return seed


# --- clocks ---------------------------------------------------------------------------------------


def _run_drifting_lease(seed: int, believed_ppm: int, ppm: int) -> Cluster:
    """Runs the lease protocol with a slow clock at the lease holder and a fast one at the manager.

    The link between the two is cut after 3.5 s. The clocks drift by ``ppm``, and the holder allows
    for a drift of ``believed_ppm``.
    """
    lease = make_protocol(
        "lease",
        2,
        {
            "lease_ttl_ms": 10_000.0,
            "renew_interval_ms": 3_000.0,
            "retry_interval_ms": 5.0,
            "drift_bound_ppm": believed_ppm,
        },
    )
    cluster = Cluster(
        lease,
        seed=seed,
        initial_leader=1,
        network=Network(one_way_delay_ms=0.5),
        machines={1: Machine(clock_drift_ppm=-ppm), 3: Machine(clock_drift_ppm=ppm)},
    )
    cluster.run(until=3_500.0)
    cluster.cut(1, 3, both_ways=True)
    cluster.run(until=15_000.0)
    return cluster


@case("""
    lease_drift (hard): A lease under clock drift

    The holder's clock is slow and the manager's is fast. For how long are there two holders?

    The lease lasts D = 10 s, and the clocks run at rates 1 - rho and 1 + rho. A holder that uses
    all of D overstays by 2 rho D / (1 - rho^2). The overlap is that time minus the message delays
    and the wait until another node asks for the lease. A holder that uses only D (1 - rho) / (1 +
    rho) never overstays.

    Source: Gray and Cheriton, Leases, SOSP 1989
""")
def _play_drift(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    for ppm in (1_000, 10_000, 50_000):
        rho = ppm / 1e6
        blind, knowing = _run_drifting_lease(seed, 0, ppm), _run_drifting_lease(seed, ppm, ppm)
        clusters |= {f"unaware_{ppm}_ppm": blind, f"aware_{ppm}_ppm": knowing}
        row = facts[f"drift of {ppm} ppm"]
        row["two holders if ignored (ms)"] = blind.metrics["split_brain_ms"]
        row["bound by the formula (ms)"] = round(2 * rho * 1e4 / (1 - rho**2), 3)
        row["two holders if allowed for (ms)"] = knowing.metrics["split_brain_ms"]
    return findings(
        facts,
        clusters,
        Timeline(
            title="If the holder ignores a drift of 5 %, two nodes hold the lease",
            cluster="unaware_50000_ppm",
            start_ms=11_000.0,
        ),
        Timeline(
            title="If the holder allows for the drift, it stops in time",
            cluster="aware_50000_ppm",
            start_ms=11_000.0,
        ),
    )


# --- a herd, a duel, a lost vote ------------------------------------------------------------------


def _run_herd(nodes: int, watch: str, seed: int) -> tuple[Cluster, dict[str, int]]:
    protocol = make_protocol("zk_recipe", nodes, {"watch": watch, "poll_interval_ms": 0.0})
    cluster = Cluster(protocol, seed=seed, initial_leader=1)
    cluster.run(until=100.0)
    cluster.crash(1)
    cluster.run(until=600.0)
    sent = cluster.metrics["messages"]["by_kind"]
    woken = sent["WatchEvent"]["sent"]
    asked = sum(sent[kind]["sent"] for kind in ("GetChildren", "Exists", "GetData"))
    return cluster, {"woken": woken, "requests": asked}


@case("""
    herd (hard): The herd effect after a leader crashes

    How many clients wake up when the leader's znode disappears?

    If every client watches the leader's znode, all n - 1 wake up and list the candidates, and all
    but one set a new watch. If each client watches its predecessor, only one wakes up, and it
    becomes leader.

    Source: Hunt et al., ZooKeeper, USENIX ATC 2010, section 2.4
""")
def _play_herd(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    woken: dict[str, dict[str, float]] = {"leader": {}, "predecessor": {}}
    for nodes in (5, 9, 33):
        for watch, series in woken.items():
            cluster, counts = _run_herd(nodes, watch, seed)
            clusters[f"{watch}_{nodes}_nodes"] = cluster
            series[f"{nodes} nodes"] = counts["woken"]
            facts[f"{nodes} nodes watch the {watch}"]["woken"] = counts["woken"]
            facts[f"{nodes} nodes watch the {watch}"]["requests"] = counts["requests"]
    kinds = ["WatchEvent", "GetChildren", "Exists", "Reply"]
    return findings(
        facts,
        clusters,
        Timeline(
            title="If all clients watch the leader, they all wake up",
            cluster="leader_5_nodes",
            start_ms=420.0,
            end_ms=520.0,
            messages=True,
            kinds=kinds,
        ),
        Timeline(
            title="If each client watches its predecessor, only one wakes up",
            cluster="predecessor_5_nodes",
            start_ms=420.0,
            end_ms=520.0,
            messages=True,
            kinds=kinds,
        ),
        Bars(
            title="The herd grows with the cluster",
            quantity="nodes woken",
            values={f"watch the {name}": series for name, series in woken.items()},
        ),
    )


_DUEL_MS = 5_000.0


def _run_duel(backoff: float | tuple[float, float], seed: int, *, record: bool = True) -> Cluster:
    paxos = make_protocol(
        "paxos",
        3,
        {"proposers": [1, 2], "propose_after_ms": 0.0, "stagger_ms": 5.0, "backoff_ms": backoff},
    )
    cluster = Cluster(paxos, seed=seed, network=Network(one_way_delay_ms=10.0), record=record)
    if cluster.run(until=_DUEL_MS, stop="leader"):
        # Run a little longer, so that all nodes learn the chosen value.
        cluster.run_for(25.0)
    return cluster


@case("""
    duelling_proposers (hard): Duelling proposers

    Two Paxos proposers keep outbidding each other. Does the duel ever end?

    With equal delays and no backoff, each proposer is outbid before it completes its second phase.
    No value is chosen in five seconds, and none ever would be. Paxos stays safe but makes no
    progress. A random backoff of up to 50 ms gives one proposer enough time to finish.

    Source: Lamport, Paxos Made Simple, 2001, section 2.4; Fischer, Lynch and Paterson 1985
""")
def _play_duel(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    times: dict[str, list[float]] = {}
    for label, backoff in (("no backoff", 0.0), ("random backoff", (0.0, 50.0))):
        clusters[label] = _run_duel(backoff, seed)
        firsts = measure(
            seed,
            runs,
            _run_duel,
            lambda c: {"ms": c.metrics["first_leader_ms"]},
            backoff=backoff,
            record=False,
        )["ms"]
        times[label] = firsts.tolist()
        decided = [first for first in times[label] if not math.isnan(first)]
        facts[label]["ballots"] = clusters[label].metrics["epochs_with_candidates"]
        facts[label]["runs decided"] = len(decided)
        # A run that has not decided counts as the slowest.
        typical = median([math.inf if math.isnan(first) else first for first in times[label]])
        facts[label]["decided, median (ms)"] = "never" if math.isinf(typical) else typical
    return findings(
        facts,
        clusters,
        Timeline(
            title="Without backoff, the proposers outbid each other forever",
            cluster="no backoff",
            end_ms=150.0,
            messages=True,
        ),
        Timeline(
            title="With a random backoff, one proposer has time to finish",
            cluster="random backoff",
            messages=True,
        ),
        Shares(
            title="Only a random backoff ends the duel", quantity="time until chosen", values=times
        ),
    )


def _voter_restart(lose_disk: bool, seed: int, *, record: bool = True) -> Cluster:
    """Runs Raft with a voter that crashes right after it votes, and restarts 1 ms later."""
    again = actions.crash("trigger", restart_after_ms=1.0, lose_disk=lose_disk)
    cluster = Cluster(
        make_protocol("raft", 3, {"election_timeout_ms": (150.0, 160.0)}),
        seed=seed,
        actions=[actions.when(again, message="VoteReply")],
        record=record,
    )
    cluster.run(until=400.0)
    return cluster


def _two_leaders_in_one_term(cluster: Cluster) -> bool:
    return any(broken["invariant"] == "one_leader_per_epoch" for broken in cluster.violations)


def _seed_with_lost_vote(seed: int) -> int:
    """Finds a seed for which a voter's lost disk gives Raft two leaders in one term.

    The search starts at `seed`, and returns `seed` itself if it finds none.
    """
    for number in range(seed, seed + 500):
        if _two_leaders_in_one_term(_voter_restart(True, number, record=False)):
            return number
    return seed


@case("""
    lost_vote (hard): A vote that is lost in a restart

    A node votes, crashes, and restarts with an empty disk. What can go wrong?

    The node has forgotten its vote, so it votes for another candidate in the same term. Two nodes
    then lead one term, which Raft promises will never happen. A node that keeps its disk remembers
    the vote. The failure needs two candidates in one term, so it depends on chance. The run shown
    uses the first seed for which it happens.

    Source: Ongaro and Ousterhout 2014, Figure 2 (persistent state)
""")
def _play_lost_vote(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    example_seed = _seed_with_lost_vote(seed)
    clusters = {}
    for label, lose_disk in (("disk kept", False), ("disk lost", True)):
        clusters[label] = _voter_restart(lose_disk, example_seed)
        facts[label]["two leaders of one term"] = (
            "yes" if _two_leaders_in_one_term(clusters[label]) else "no"
        )
        facts[label]["runs with two leaders of one term"] = count(
            seed, runs, _voter_restart, _two_leaders_in_one_term, lose_disk=lose_disk, record=False
        )
        facts[label]["example seed"] = example_seed
    return findings(
        facts,
        clusters,
        Timeline(
            title="A node that loses its disk votes twice, so two nodes lead one term",
            cluster="disk lost",
            start_ms=140.0,
            end_ms=230.0,
            messages=True,
        ),
        Timeline(
            title="A node that keeps its disk refuses the second candidate",
            cluster="disk kept",
            start_ms=140.0,
            end_ms=230.0,
            messages=True,
        ),
    )
