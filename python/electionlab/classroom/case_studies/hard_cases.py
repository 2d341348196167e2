"""Case studies of Raft on faulty networks, with and without PreVote and CheckQuorum."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from electionlab.classroom.case_studies.case import (
    Facts,
    Findings,
    case,
    count,
    findings,
    measure,
    median,
)
from electionlab.classroom.case_studies.panels import Panel, Timeline
from electionlab.cluster.cluster import Cluster
from electionlab.protocols.catalog import make_protocol


def _raft_cluster(
    seed: int, options: Mapping[str, Any], *, leader: int, record: bool = True
) -> Cluster:
    cluster = Cluster(
        make_protocol("raft", 5, dict(options)), seed=seed, initial_leader=leader, record=record
    )
    cluster.run(until=10.0)
    return cluster


def _run_rejoining_node(seed: int, options: Mapping[str, Any], *, record: bool = True) -> Cluster:
    cluster = _raft_cluster(seed, options, leader=1, record=record)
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
    leader: int,
    down: int | None = None,
) -> Cluster:
    """Runs a Raft cluster for ten seconds with the given links cut."""
    cluster = _raft_cluster(seed, options, leader=leader)
    if down is not None:
        cluster.crash(down)
    for one, other in cuts:
        cluster.cut(one, other, both_ways=True)
    cluster.run(until=_RUN_MS)
    return cluster


#: The case studies of partially connected networks compute each median from at most this many runs.
#: The limit is low because each run simulates ten seconds.
_MAX_RUNS = 10
_RAFT_VARIANTS: dict[str, dict[str, Any]] = {
    "plain": {},
    "PreVote": {"pre_vote": True},
    "PreVote, CheckQuorum": {"pre_vote": True, "check_quorum": True},
}


def _measure_partial_network(
    seed: int, runs: int, titles: Mapping[str, str], end_ms: float, **how: Any
) -> Findings:
    """Measures each Raft variant on a partially connected network.

    The function counts how often a node became leader, and measures the share of the time in which
    a majority acknowledges the leader. The final state alone would hide the problems.
    """
    runs = min(runs, _MAX_RUNS)
    facts: Facts = defaultdict(dict)
    clusters = {}
    for label, options in _RAFT_VARIANTS.items():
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
        {
            "plain": "In plain Raft, leaders come and go",
            "PreVote, CheckQuorum": "PreVote and CheckQuorum: the leader stays",
        },
        4_000.0,
        cuts=[([4], [1, 3, 5]), ([5], [1, 2, 4])],
        leader=3,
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
        {
            "PreVote": "With PreVote alone, node 3 stays leader although it reaches only node 1",
            "PreVote, CheckQuorum": "With CheckQuorum, node 3 steps down and node 1 takes over",
        },
        2_000.0,
        cuts=[([2], [3, 4, 5]), ([3], [4, 5]), ([4], [5])],
        leader=3,
    )
