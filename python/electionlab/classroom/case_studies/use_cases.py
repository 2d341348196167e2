"""Case studies of how elections affect systems that need a leader, such as Kafka and YARN."""

from __future__ import annotations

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
from electionlab.classroom.case_studies.kafka import TopicPartition
from electionlab.classroom.case_studies.panels import Bars, Holders, Shares, Timeline
from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Network, Resource
from electionlab.protocols.catalog import Protocol, make_protocol
from electionlab.traces.timeline import split_brain_spans

_SAFE_RAFT = {"pre_vote": True, "check_quorum": True, "leader_stickiness": True}


# --- a database on shared storage -----------------------------------------------------------------

_FENCING_SETUPS = (
    ("raft", "none"),
    ("raft", "token"),
    ("bully", "none"),
    ("bully", "token"),
    ("bully", "takeover"),
    ("lease", "none"),
)


def _two_primaries(name: str, fencing: str, seed: int, *, record: bool = True) -> Cluster:
    """Runs a database cluster, and isolates the primary and one replica for one second.

    All nodes can still reach the shared storage.
    """
    primary = 5 if name == "bully" else 1
    minority = [primary, 2]
    others = [node for node in range(1, 6) if node not in minority]
    if name == "lease":
        # Node 6 is the lease manager, which stays on the majority side.
        others.append(6)
    cluster = Cluster(
        make_protocol(name, 5),
        seed=seed,
        initial_leader=primary,
        record=record,
        resource=Resource(fencing=fencing),
    )
    cluster.run(until=200.0 + seed % 50)
    cluster.partition(minority, others)
    cluster.run(until=1200.0)
    cluster.heal()
    cluster.run(until=1700.0)
    return cluster


def _resource_counts(cluster: Cluster) -> Mapping[str, Any]:
    assert cluster.resource is not None
    return cluster.resource


@case("""
    database (use): A primary and its replicas on shared storage

    The network splits, but the old primary still reaches the storage. Are writes lost or
    overwritten, and does fencing help?

    After about 200 ms, the primary and one replica are cut off from the other three nodes for a
    second. Those three elect a new primary, but the old one does not know and keeps writing. Both
    write to the same place, so one of the writes is lost. If Raft's term serves as a fencing token,
    the storage refuses the old primary. Bully has no epochs, so the storage itself must give a
    number to each node that takes over. That keeps the data safe, but it can stop all writes,
    because Bully's refused primary stays leader and never asks for a new number. With a lease,
    the old primary stops by itself.

    Source: Gray and Cheriton, Leases, SOSP 1989; Burrows, Chubby, OSDI 2006, section 2.4
""")
def _play_database(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters = {}
    for name, fencing in _FENCING_SETUPS:
        label = f"{name}, fencing: {fencing}"
        clusters[label] = _two_primaries(name, fencing, seed)
        work = _resource_counts(clusters[label])
        facts[label]["two primaries (ms)"] = clusters[label].metrics["split_brain_ms"]
        facts[label]["writes of an old primary"] = work["stale"]
        facts[label]["writes overwritten"] = work["repeated"]
        facts[label]["writes refused"] = work["refused"]
        facts[label]["damaged runs"] = count(
            seed,
            runs,
            _two_primaries,
            lambda c: _resource_counts(c)["stale"] > 0,
            name=name,
            fencing=fencing,
            record=False,
        )
    both_ms = min(
        (at for at, _ in split_brain_spans(clusters["raft, fencing: token"].trace)), default=200.0
    )
    writes: dict[str, Any] = {
        "start_ms": both_ms - 40,
        "end_ms": both_ms + 110,
        "messages": True,
        "kinds": ["Write", "WriteReply"],
    }
    return findings(
        facts,
        clusters,
        Timeline(
            title="Raft without fencing: the old primary keeps writing to the storage",
            cluster="raft, fencing: none",
            **writes,
        ),
        Timeline(
            title="Raft with fencing tokens: two nodes still lead, but only one can write",
            cluster="raft, fencing: token",
            **writes,
        ),
        Timeline(
            title="Lease: the old primary stops by itself before the next one begins",
            cluster="lease, fencing: none",
        ),
        Bars(
            title="Writes are lost unless the old primary is fenced or stops by itself",
            quantity="writes overwritten",
            values={
                "measured": {
                    f"{n}, {f}": float(_resource_counts(clusters[f"{n}, fencing: {f}"])["repeated"])
                    for n, f in _FENCING_SETUPS
                }
            },
        ),
    )


# --- a scheduler ----------------------------------------------------------------------------------


def _run_scheduler(name: str, fencing: str, seed: int, *, record: bool = True) -> Cluster:
    pauses = actions.at_random(
        actions.pause("leader"), every_ms=700.0, repair_after_ms=(300.0, 600.0), until_ms=3_500.0
    )
    cluster = Cluster(
        make_protocol(name, 5),
        seed=seed,
        initial_leader=1,
        actions=[pauses],
        record=record,
        resource=Resource(fencing=fencing),
    )
    cluster.run(until=4_000.0)
    return cluster


@case("""
    scheduler (use): A scheduler that must run each job once

    The leader is repeatedly paused in the middle of a job. How many jobs are done twice?

    A job takes 48 ms. About every 700 ms, the leader is paused for 300 to 600 ms. Meanwhile a new
    leader is elected and does the unfinished job. The old leader wakes up unaware of this and
    delivers its own result, so the job is done twice. With fencing tokens, the second result is
    refused. The job has still run twice, so its side effects happen twice in any system that does
    not check the token.

    Source: Burrows, Chubby, OSDI 2006, section 2.4 (sequencers)
""")
def _play_scheduler(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters = {}
    for name in ("raft", "lease"):
        for fencing in ("none", "token"):
            label = f"{name}, fencing: {fencing}"
            clusters[label] = _run_scheduler(name, fencing, seed)
            found = measure(
                seed,
                runs,
                _run_scheduler,
                lambda c: {
                    name: _resource_counts(c)[name] for name in ("next_job", "repeated", "refused")
                },
                name=name,
                fencing=fencing,
                record=False,
            )
            facts[label]["jobs done, median"] = median(found["next_job"] - 1)
            facts[label]["runs with a job done twice"] = int((found["repeated"] > 0).sum())
            facts[label]["jobs done twice"] = int(found["repeated"].sum())
            facts[label]["results turned away"] = int(found["refused"].sum())
    twice = {
        fencing: {
            name: float(facts[f"{name}, fencing: {fencing}"]["jobs done twice"])
            for name in ("raft", "lease")
        }
        for fencing in ("none", "token")
    }
    return findings(
        facts,
        clusters,
        Timeline(
            title="Each paused leader is replaced before it wakes up", cluster="raft, fencing: none"
        ),
        Bars(
            title=f"Fencing tokens keep duplicate results out ({runs} runs)",
            quantity="jobs done twice",
            values=twice,
        ),
    )


# --- Kafka ----------------------------------------------------------------------------------------

_TICK_MS = 10.0


class _Brokers:
    """A simulated Kafka cluster. Its brokers elect a controller, which picks partition leaders."""

    def __init__(
        self, seed: int, partitions: Sequence[TopicPartition], *, record: bool = True
    ) -> None:
        self.cluster = Cluster(
            make_protocol("zk_lock", 5), seed=seed, initial_leader=1, record=record
        )
        self.partitions = list(partitions)
        self.up = set(range(1, 6))
        self.sessions = set(self.up)
        self.lagging: set[int] = set()
        self.offline_ms = [0.0] * len(self.partitions)
        self.chosen = 0
        # The controllers and each partition's leaders over time, as (from ms, to ms, broker).
        self.held: dict[str, list[tuple[float, float, str]]] = {}

    def run(self, until: float) -> None:
        while self.cluster.now < until:
            for number, partition in enumerate(self.partitions):
                if partition.leader not in self.up:
                    self.offline_ms[number] += _TICK_MS
            self.cluster.run_for(_TICK_MS)
            # Only a controller can appoint partition leaders. The cluster's leader is the
            # controller.
            if self.cluster.leader is not None:
                self._appoint_partition_leaders()
            for partition in self.partitions:
                partition.produce(self.up, self.lagging)
            self._record_leaders()

    def crash(self, broker: int) -> None:
        self.cluster.crash(broker)
        self.up.discard(broker)
        self._record_leaders()

    def restart(self, broker: int) -> None:
        self.cluster.restart(broker)
        self.up.add(broker)
        self._record_leaders()

    def _record_leaders(self) -> None:
        """Records the current controller and the leader of each partition in `held`."""
        now = self.cluster.now
        leaders = {f"partition {n}": p.leader for n, p in enumerate(self.partitions, start=1)}
        for name, leader in {"controller": self.cluster.leader, **leaders}.items():
            spans = self.held.setdefault(name, [])
            who = f"broker {leader}" if leader in self.up else ""
            if spans:
                spans[-1] = (spans[-1][0], now, spans[-1][2])
            if not spans or spans[-1][2] != who:
                spans.append((now if spans else 0.0, now, who))

    def _appoint_partition_leaders(self) -> None:
        """Does the Kafka controller's work for every partition.

        The controller removes dead and lagging replicas from the in-sync set, and appoints a new
        partition leader where one is needed.
        """
        if self.sessions != self.up:
            service = self.cluster.node(self.cluster.labels[-1]).disk["service"]
            self.sessions = {session["client"] for session in service["sessions"]}
        for partition in self.partitions:
            before = partition.epoch
            for replica in partition.replicas:
                behind = replica in self.lagging and replica != partition.leader
                if behind or replica not in self.sessions:
                    partition.shrink(replica)
            partition.choose(self.sessions)
            self.chosen += partition.epoch - before


def _broker_dies(broker: int, seed: int, *, record: bool = True) -> _Brokers:
    """Runs Kafka with three partitions, and crashes ``broker``. Broker 1 is the controller."""
    partitions = [TopicPartition((1, 2, 3)), TopicPartition((2, 3, 4)), TopicPartition((3, 4, 1))]
    brokers = _Brokers(seed, partitions, record=record)
    brokers.run(300.0 + seed % 50)
    brokers.crash(broker)
    brokers.run(1300.0)
    return brokers


def _last_in_sync_dies(unclean: bool, seed: int) -> _Brokers:
    """Lets a Kafka partition's followers fall behind, and then crashes the partition's leader.

    At that moment, the leader is the only in-sync replica.
    """
    brokers = _Brokers(seed, [TopicPartition((2, 3, 4), unclean=unclean)])
    brokers.run(200.0)
    brokers.lagging = {3, 4}
    brokers.run(500.0)
    brokers.crash(2)
    brokers.lagging = set()
    brokers.run(1300.0)
    brokers.restart(2)
    brokers.run(2500.0)
    return brokers


@case("""
    kafka (use): Kafka's controller and its partition leaders

    Is the leader of a partition elected?

    No. The brokers elect one controller through the znode /controller. The controller appoints the
    leader of each partition, choosing the first replica on its list that is alive and in sync. If a
    partition leader crashes, there is no election. If the controller crashes, the brokers must
    elect a new one before any leader can be appointed. If the last in-sync replica crashes, a clean
    choice waits for it to return. An unclean choice takes a lagging replica and loses acknowledged
    records.

    Source: Apache Kafka before KRaft, KafkaController and PartitionStateMachine
""")
def _play_kafka(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    held: dict[str, dict[str, list[tuple[float, float, str]]]] = {}
    for label, broker in (("partition leader dies", 2), ("controller dies", 1)):
        brokers = _broker_dies(broker, seed)
        clusters[label] = brokers.cluster
        held[label] = brokers.held
        offline = measure(
            seed,
            runs,
            _broker_dies,
            lambda b: {"ms": sum(b.offline_ms)},
            broker=broker,
            record=False,
        )
        facts[label]["controllers elected"] = brokers.cluster.metrics["leader_changes"]
        facts[label]["partition leaders chosen"] = brokers.chosen
        facts[label]["partition offline, median (ms)"] = median(offline["ms"])
    for label, unclean in (("clean", False), ("unclean", True)):
        brokers = _last_in_sync_dies(unclean, seed)
        clusters[label] = brokers.cluster
        partition = brokers.partitions[0]
        facts[label]["partition offline (ms)"] = brokers.offline_ms[0]
        facts[label]["acknowledged records lost"] = partition.lost
        facts[label]["controllers elected"] = brokers.cluster.metrics["leader_changes"]
    choices = {"clean": "clean choice", "unclean": "unclean choice"}
    offline_bars, lost_bars = (
        {"measured": {name: float(facts[label][fact]) for label, name in choices.items()}}
        for fact in ("partition offline (ms)", "acknowledged records lost")
    )
    return findings(
        facts,
        clusters,
        Holders(
            title="A partition's leader crashes, and the controller appoints the next one",
            lanes=held["partition leader dies"],
        ),
        Holders(
            title="The controller crashes, so the brokers must first elect a new one",
            lanes=held["controller dies"],
        ),
        Bars(
            title="If the last in-sync replica crashes, a clean choice waits for it to return",
            quantity="partition offline (ms)",
            values=offline_bars,
        ),
        Bars(
            title="An unclean choice does not wait, but it loses records",
            quantity="acknowledged records lost",
            values=lost_bars,
        ),
    )


# --- YARN -----------------------------------------------------------------------------------------


def _resource_manager(
    seed: int, *, everybody: bool, record: bool = True, **options: Any
) -> Cluster:
    """Runs a lock election, and cuts the active ResourceManager off from the lock service.

    With ``everybody``, it is cut off from the other ResourceManagers too.
    """
    cluster = Cluster(
        make_protocol("zk_lock", 3, options),
        seed=seed,
        initial_leader=1,
        record=record,
        network=Network(one_way_delay_ms=(5.0, 10.0)),
    )
    cluster.run(until=105.0 + seed % 50)
    cluster.cut(1, [2, 3, 4] if everybody else 4, both_ways=True)
    cluster.run(until=1_000.0)
    return cluster


_YARN_SETUPS: dict[str, dict[str, Any]] = {
    "lock only": {"everybody": False, "flavour": "kafka"},
    "timer": {"everybody": False, "flavour": "yarn"},
    "breadcrumb": {"everybody": False, "flavour": "hdfs"},
    "unreachable, goes on": {"everybody": True, "flavour": "hdfs", "unfenced": "goes_on"},
    "unreachable, gives up": {"everybody": True, "flavour": "hdfs", "unfenced": "gives_up"},
}


@case("""
    yarn (use): YARN's timer and HDFS's breadcrumb

    The active ResourceManager loses contact with the coordination service but keeps running. Can
    two be active at once?

    Its session expires, and another node takes the lock. With only a lock, the old manager stays
    active until it learns that its session has expired. In YARN, it steps down by itself one
    session timeout after it has lost its connection, so two are active for a limited time. In HDFS,
    the new leader reads the name of its predecessor from a breadcrumb znode and tells it to stop
    before taking over. If the predecessor is unreachable, the new leader must either risk two
    active nodes or not take over.

    Source: Apache Hadoop, org.apache.hadoop.ha.ActiveStandbyElector and YARN's elector service
""")
def _play_yarn(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters = {}
    for label, how in _YARN_SETUPS.items():
        cluster = clusters[label] = _resource_manager(seed, **how)
        facts[label]["two active (ms)"] = cluster.metrics["split_brain_ms"]
        facts[label]["runs with two active"] = count(
            seed,
            runs,
            _resource_manager,
            lambda c: c.metrics["split_brain_ms"] > 0,
            record=False,
            **how,
        )
        facts[label]["took over"] = "yes" if cluster.metrics["leader_changes"] else "no"
    return findings(
        facts,
        clusters,
        Timeline(
            title="With only a lock, node 1 stays active alongside its successor",
            cluster="lock only",
        ),
        Timeline(
            title="In YARN, node 1 steps down by itself, but its successor does not wait",
            cluster="timer",
        ),
        Timeline(
            title="With HDFS's breadcrumb, the successor stops node 1 before it takes over",
            cluster="breadcrumb",
        ),
        Timeline(
            title="If node 1 is unreachable and the successor goes ahead, both are active",
            cluster="unreachable, goes on",
        ),
    )


# --- a configuration manager ----------------------------------------------------------------------


def _count_stale_overwrites(cluster: Cluster) -> tuple[int, float]:
    """Counts the writes from an older leader that overwrote a newer leader's write.

    Returns the number of such writes, and the total time in ms for which their values were stored.
    """
    trace = cluster.trace
    columns, kinds, names = trace._columns, trace._row_kinds, trace.message_kinds
    write, reply = names.index("Write"), names.index("WriteReply")
    offered = stored = highest = times = 0
    since, older_ms = 0.0, 0.0
    for row in range(len(trace)):
        if columns["node"][row] != len(cluster.labels):
            continue
        kind, message = kinds[columns["kind"][row]], columns["message_kind"][row]
        fields = trace._message(row) or {}
        if kind == "deliver" and message == write:
            offered = fields["token"]
        elif kind == "send" and message == reply and fields["accepted"]:
            now = float(columns["time_ns"][row]) / 1e6
            older_ms += now - since if stored < highest else 0.0
            times += offered < stored
            stored, highest, since = offered, max(highest, offered), now
    return times, older_ms


def _stale_reads(reads: str, seed: int) -> dict[str, int]:
    """Sends 50 reads to an isolated leader, and counts all answers and the stale answers."""
    raft = make_protocol("raft", 5, {"reads": reads})
    cluster = Cluster(raft, seed=seed, initial_leader=1, record=False)
    cluster.run(until=200.0)
    cluster.isolate(1)
    stale = answered = 0
    for _ in range(50):
        cluster.run_for(20.0)
        before = cluster.node(1)["extensions"]["reads"]["answered"]
        cluster.command(1, "Read")
        new = cluster.node(1)["extensions"]["reads"]["answered"] - before
        answered += new
        stale += new * any(
            n.role == "leader" and n.epoch > 1 for n in cluster.nodes.values() if n.node != 1
        )
    return {"answered": answered, "stale": stale}


@case("""
    configuration (use): A configuration manager

    The leader writes the configuration. Can readers see an old leader's version after a newer
    leader's?

    While the network is split, the leaders of two terms both write. If the store accepts every
    write, the configuration flips back and forth. If the store compares the writer's term with the
    highest that it has seen, the configuration only moves forward. If clients read from the leader
    instead, it must make sure that it still leads. Unchecked reads from the old leader are stale,
    but reads under a lease or confirmed by a majority are not.

    Source: Burrows, Chubby, OSDI 2006; Ongaro's thesis, 2014, section 6.4 (reads)
""")
def _play_configuration(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters = {}
    for label, fencing in (("any write", "none"), ("compare epoch", "token")):
        clusters[label] = _two_primaries("raft", fencing, seed)
        times, older_ms = _count_stale_overwrites(clusters[label])
        facts[label]["times the configuration went back"] = times
        facts[label]["older configuration visible (ms)"] = round(older_ms, 3)
        facts[label]["runs that went back"] = count(
            seed,
            runs,
            _two_primaries,
            lambda c: _resource_counts(c)["lower_tokens"] > 0,
            name="raft",
            fencing=fencing,
            record=False,
        )
    for reads in ("unchecked", "lease", "confirmed"):
        found = measure(seed, min(runs, 20), _stale_reads, dict, reads=reads)
        for what in ("answered", "stale"):
            facts[f"{reads} reads"][f"{what} at the old leader"] = int(found[what].sum())
    older = {
        label: float(facts[label]["older configuration visible (ms)"])
        for label in ("any write", "compare epoch")
    }
    return findings(
        facts,
        clusters,
        Timeline(
            title="Two leaders write one configuration, each in its own term", cluster="any write"
        ),
        Bars(
            title="Readers see an outdated configuration unless the store compares terms",
            quantity="ms in 1,700 ms",
            values={"measured": older},
        ),
    )


# --- handing over ---------------------------------------------------------------------------------


def _run_handover(to: int | None, seed: int, *, record: bool = True) -> Cluster:
    cluster = Cluster(
        make_protocol("raft", 5, _SAFE_RAFT), seed=seed, initial_leader=1, record=record
    )
    cluster.run(until=200.0 + seed % 50)
    if to is None:
        cluster.crash(1)
    else:
        cluster.command(1, "TransferLeadership", to=to)
    cluster.run(until=1_000.0)
    return cluster


@case("""
    handover (use): A graceful handover compared with a crash

    How long is the cluster without a leader after a handover, and how long after a crash?

    In a handover, Raft's leader tells node 4 to run for election immediately, and keeps leading
    until it sees the newer term. A crash must be detected first, which takes a timeout of 150 to
    300 ms. The election then takes two rounds of messages.

    Source: Ongaro's thesis, 2014, section 3.10
""")
def _play_handover(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters, times = {}, {}
    for label, to in (("crash", None), ("handover", 4)):
        clusters[label] = _run_handover(to, seed)
        times[label] = measure(
            seed,
            runs,
            _run_handover,
            lambda c: {"ms": c.metrics["no_leader_ms"]},
            to=to,
            record=False,
        )["ms"].tolist()
        facts[label]["no leader, median (ms)"] = median(times[label])
        facts[label]["no leader, longest (ms)"] = max(times[label])
    return findings(
        facts,
        clusters,
        Timeline(
            title="In a handover, node 4 takes over immediately",
            cluster="handover",
            start_ms=150.0,
            end_ms=500.0,
            messages=True,
        ),
        Timeline(
            title="After a crash, the nodes must first wait for a timeout",
            cluster="crash",
            start_ms=150.0,
            end_ms=500.0,
            messages=True,
        ),
        Shares(
            title="A handover is much faster than a failover",
            quantity="time without a leader",
            values=times,
        ),
    )


# --- the leader as a bottleneck -------------------------------------------------------------------

_NODES = _GROUPS = 5


def _raft_preferring(leader: int) -> Protocol:
    """Returns a Raft protocol in which node ``leader`` has the highest election priority.

    The priorities fall from there, in the cyclic order of the node numbers.
    """
    priorities = [100 - 20 * ((node - leader) % _NODES) for node in range(1, _NODES + 1)]
    return make_protocol("raft", _NODES, {"priorities": priorities})


def _run_raft_group(leader: int, groups: int, seed: int) -> Cluster:
    """Simulates one Raft group for two seconds, under its share of the total write load.

    The load is split equally among ``groups`` groups.
    """
    resource = Resource(work_ms=5.0, work_interval_ms=25.0 * groups - 5.0)
    cluster = Cluster(_raft_preferring(leader), seed=seed, initial_leader=leader, resource=resource)
    cluster.run(until=2_000.0)
    return cluster


_LEADER_PLACEMENTS = {
    "one group": [1],
    "all on one": [1] * _GROUPS,
    "spread": list(range(1, _GROUPS + 1)),
}


@case("""
    bottleneck (use): The leader as a bottleneck, and how to spread the load

    What share of all messages does the leader handle? Does it help to have several groups, each
    with its own leader?

    First, one Raft group of five nodes does all jobs. Then five groups share the jobs. Either node
    1 leads all of them, or priorities give each node one group. A leader sends or receives every
    message of its group, so spreading the leaders balances the load. It costs five times as many
    heartbeats. When node 1 crashes, only one of the five groups has to wait for a new leader.

    Source: NuRaft (priorities); CockroachDB and TiKV, one Raft group for each range or region
""")
def _play_bottleneck(seed: int, runs: int) -> Findings:
    facts: Facts = defaultdict(dict)
    clusters: dict[str, Cluster] = {}
    shares: dict[str, dict[str, float]] = {}
    for label, leaders in _LEADER_PLACEMENTS.items():
        groups = [
            _run_raft_group(leader, len(leaders), seed + g) for g, leader in enumerate(leaders)
        ]
        load = dict.fromkeys(range(1, _NODES + 1), 0)
        for group in groups:
            for entry in group.metrics["messages"]["by_node"][:_NODES]:
                load[entry["node"]] += entry["sent"] + entry["delivered"]
        total = sum(load.values())
        shares[label] = {f"node {n}": round(100 * own / total, 3) for n, own in load.items()}
        facts[label]["jobs done"] = sum(_resource_counts(g)["next_job"] - 1 for g in groups)
        facts[label]["messages at members"] = total
        facts[label]["busiest node (%)"] = max(shares[label].values())
        for group in groups:
            group.crash(1)
        facts[label]["groups without a leader after a crash"] = sum(
            group.leader is None for group in groups
        )
        for group in groups:
            group.run(until=4_000.0)
        led = [group.leader for group in groups]
        facts[label]["most groups led by one node"] = max(led.count(n) for n in set(led))
        clusters |= {f"{label}_{g + 1}": group for g, group in enumerate(groups)}
    return findings(
        facts,
        clusters,
        Bars(
            title="Spreading the leaders over all nodes balances the load",
            quantity="percent of all messages",
            values=shares,
        ),
        Timeline(
            title="When node 1 crashes, only group 1 loses its leader",
            cluster="spread_1",
            start_ms=1_500.0,
            end_ms=3_000.0,
        ),
        Timeline(
            title="Group 2 is led by node 2, so it is not affected",
            cluster="spread_2",
            start_ms=1_500.0,
            end_ms=3_000.0,
        ),
    )
