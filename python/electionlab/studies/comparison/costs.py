"""Measures an election's messages, duration and load at different cluster sizes."""

from __future__ import annotations

import dataclasses
import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from electionlab._util.labels import Label
from electionlab.cluster.cluster import Cluster
from electionlab.studies.comparison.settings import DELAY_MS, UNPOLLED, Subject, original_of
from electionlab.traces.trace import Trace


@dataclasses.dataclass(frozen=True)
class Election:
    """The measurements of one run that has a cold start, an idle period and a failover.

    A value is NaN if it does not apply, such as the failover time of a protocol that elects only
    once, or the idle load of a cluster that never became idle.

    Attributes:
        first_ms: From the cold start until all agree.
        first_messages: The number of messages sent until then.
        messages: The number of messages that a leader crash causes, until all agree again.
        detection_ms: From the crash until a node gives up on the leader.
        election_ms: From that candidacy until some node acts as leader.
        failover_ms: From the crash until all agree.
        leader_share: The leader's share of all sends and deliveries while the cluster is idle.
        quiet_per_s: The number of messages per second while the cluster is idle.
        censored: The names of the values that are only lower bounds, because the run did not finish
            in time. If there was no leader to crash, the failover's values are bounds of 0.
    """

    first_ms: float = math.nan
    first_messages: float = math.nan
    messages: float = math.nan
    detection_ms: float = math.nan
    election_ms: float = math.nan
    failover_ms: float = math.nan
    leader_share: float = math.nan
    quiet_per_s: float = math.nan
    censored: frozenset[str] = frozenset()

    def row(self) -> dict[str, float]:
        """Returns each value, and beside it a flag ``{name}_censored``."""
        values = {name: value for name, value in vars(self).items() if name != "censored"}
        return values | {f"{name}_censored": name in self.censored for name in values}


@dataclasses.dataclass(frozen=True)
class Failover:
    """The messages and the phases of one failover, as in `Election`.

    The defaults describe a failover that could not begin.
    """

    messages: float = 0.0
    detection_ms: float = 0.0
    election_ms: float = 0.0
    failover_ms: float = 0.0
    censored: frozenset[str] = frozenset({"messages", "detection_ms", "election_ms", "failover_ms"})


def agrees_within(cluster: Cluster, within_ms: float) -> bool:
    """Runs until the nodes agree on a leader or on a value, and returns whether they did."""
    if cluster.run_until_leader(within_ms, agreed=True):
        return True
    found = cluster.diagnosis
    return found.state == "decided" and not found.cause


def measure_election(subject: Subject, nodes: int, patience_ms: float, seed: int) -> Election:
    """Measures a cold start, then an idle period without faults, and then a failover."""
    fails_over = subject.about["fails_over"]
    cluster = Cluster(subject.make(nodes), network=subject.network, seed=seed, record=fails_over)
    agreed = agrees_within(cluster, patience_ms)
    first: dict[str, Any] = {
        "first_ms": cluster.now if agreed else patience_ms,
        "first_messages": cluster._traffic()["sent"],
    }
    if not agreed:
        stuck = Election(**first, **vars(Failover())) if fails_over else Election(**first)
        return dataclasses.replace(stuck, censored=stuck.censored.union(first))
    cluster.run_for(3 * subject.timeout_ms)
    before, begin = cluster._traffic(), cluster.now
    cluster.run_for(6 * subject.timeout_ms)
    after = cluster._traffic()
    sent = after["sent"] - before["sent"]
    first["quiet_per_s"] = sent / ((cluster.now - begin) / 1000)
    if cluster.leader is not None and sent:
        handled = [
            sum(b[k] - a[k] for k in ("sent", "delivered"))
            for a, b in zip(before["by_node"], after["by_node"], strict=True)
        ]
        first["leader_share"] = handled[cluster.labels.index(cluster.leader)] / sum(handled)
    if not fails_over:
        return Election(**first)
    cluster.run_for(_crash_delay_ms(subject, seed))
    failover = _crash_leader(cluster, patience_ms, agreed=True)
    if original_of(subject.protocol) in UNPOLLED:
        unpolled = _unpolled_failover(subject, nodes, patience_ms, seed)
        censored = failover.censored | (unpolled.censored & {"messages"})
        failover = dataclasses.replace(failover, messages=unpolled.messages, censored=censored)
    return Election(**first, **vars(failover))


def _crash_delay_ms(subject: Subject, seed: int) -> float:
    return float(np.random.default_rng(seed).uniform(0, subject.timeout_ms))


def _unpolled_failover(subject: Subject, nodes: int, patience_ms: float, seed: int) -> Failover:
    """Measures a failover while the protocol's periodic polling is off.

    It ends at the election instead of at agreement, because without polling some nodes never learn
    who the new leader is.
    """
    protocol = subject.make(nodes, **UNPOLLED[original_of(subject.protocol)])
    cluster = Cluster(protocol, network=subject.network, seed=seed)
    if not cluster.run_until_leader(patience_ms):
        return Failover()
    cluster.run_for(3 * subject.timeout_ms + _crash_delay_ms(subject, seed))
    return _crash_leader(cluster, patience_ms, agreed=False)


def _crash_leader(cluster: Cluster, patience_ms: float, *, agreed: bool) -> Failover:
    """Crashes the leader, and measures the failover for at most ``patience_ms``."""
    leader, crashed, known = cluster.leader, cluster.now, len(cluster.failovers)
    if leader is None:
        return Failover()
    cluster._trace_copy()  # Otherwise both runs would replay their common past for their traces.
    baseline = cluster.fork()
    cluster.crash(leader)
    finished = bool(cluster.run_until_leader(patience_ms, agreed=agreed))
    failover_ms = cluster.now - crashed if finished else patience_ms
    # If the nodes already agree on the leader, the failover is over, so handle only the remaining
    # events of this instant. Otherwise run for ten more message delays, so that the messages in
    # flight arrive.
    cluster.run_for(0.0 if agreed else 10 * DELAY_MS[1])
    baseline.run(until=cluster.now)
    entry = cluster._failovers()[known]
    censored = set() if finished else {"messages", "failover_ms"}
    censored |= {phase for phase in ("detection_ms", "election_ms") if entry[phase] is None}
    # A phase that has not ended has lasted until now.
    detection_ms, elected_ms = (
        failover_ms if entry[stage] is None else entry[stage]
        for stage in ("detection_ms", "elected_ms")
    )
    return Failover(
        sum(caused(cluster, baseline, leader, crashed, crashed + elected_ms).values()),
        detection_ms,
        elected_ms - detection_ms,
        failover_ms,
        frozenset(censored),
    )


def caused(
    cluster: Cluster, baseline: Cluster, leader: Label, crashed_ms: float, elected_ms: float
) -> dict[str, int]:
    """Counts the messages that a leader's crash caused, by kind.

    ``baseline`` is the same run without the crash. Its messages are subtracted, so routine pings
    and polls cancel out. A negative difference counts as 0 after the election, because the new
    leader no longer sends a follower's messages. A negative difference also counts as 0 for
    messages from members to the crashed node. Messages from a service to the crashed node are
    ignored.
    """
    found: Counter[str] = Counter()
    traces = cluster.trace, baseline.trace
    for begin_ms, end_ms, led in (
        (crashed_ms, elected_ms, False),
        (elected_ms, cluster.now, True),
    ):
        now, before = (_count_sent(trace, leader, begin_ms, end_ms) for trace in traces)
        for kind, to_dead in {*now, *before}:
            more = now[kind, to_dead] - before[kind, to_dead]
            found[kind] += max(more, 0) if led or to_dead else more
    return {kind: count for kind, count in found.items() if count}


def _count_sent(
    trace: Trace, leader: Label, begin_ms: float, end_ms: float
) -> Counter[tuple[str, bool]]:
    """Counts the messages sent in (begin_ms, end_ms], except those sent by the old leader.

    The keys are (message kind, whether the message was addressed to the old leader). Messages from
    a service to the old leader are not counted.
    """
    columns = trace._columns
    leader_id = trace.labels.index(leader) + 1  # the raw columns hold ids
    ends = [round(moment * 1e6) for moment in (begin_ms, end_ms)]
    first, last = np.searchsorted(columns["time_ns"], ends, side="right")
    kind, node, peer, message = (
        columns[name][first:last] for name in ("kind", "node", "peer", "message_kind")
    )
    sent = (kind == trace._row_kinds.index("send")) & (node != leader_id)
    sent &= (peer != leader_id) | (node <= trace.nodes)
    names = trace.message_kinds
    counts = Counter(zip(message[sent].tolist(), (peer[sent] == leader_id).tolist(), strict=True))
    return Counter({(names[what], to_dead): count for (what, to_dead), count in counts.items()})


def first_messages(
    subject: Subject, nodes: int, patience_ms: float, options: Mapping[str, Any], seed: int
) -> dict[str, float]:
    """Counts the messages that a new cluster sends until all its nodes agree on a leader.

    The count is censored if the nodes do not agree within ``patience_ms``.
    """
    protocol = subject.make(nodes, **options)
    cluster = Cluster(protocol, network=subject.network, seed=seed, record=False)
    agreed = agrees_within(cluster, patience_ms)
    return {"sent": cluster._traffic()["sent"], "sent_censored": not agreed}


def orders_to_try(nodes: int) -> list[list[int]]:
    """Returns orders of node ids on a ring for which elections need many messages.

    Each order is the worst case, or nearly the worst case, for some ring algorithm.

    In descending order, every id travels as far as possible (Chang and Roberts). In bit-reversed
    order, each round eliminates only half of the remaining candidates (Franklin, Peterson,
    Hirschberg and Sinclair). Both orders are also tried in reverse.
    """
    bits = (nodes - 1).bit_length()
    places = [int(format(i, f"0{bits}b")[::-1], 2) for i in range(2**bits)]
    folded = [place + 1 for place in places if place < nodes]
    ascending = list(range(1, nodes + 1))
    return [ascending[::-1], folded, folded[::-1], ascending]


#: The functions f(n) that are fitted to the measured cost of an election with n nodes. The keys are
#: their names.
ORDERS: dict[str, Callable[[Any], Any]] = {
    "log n": np.log2,
    "n": lambda n: n,
    "n log n": lambda n: n * np.log2(n),
    "n^2": lambda n: n**2,
    "n^3": lambda n: n**3,
}


# Several growth functions, such as n and n log n, are fitted to the measured costs. A fit counts as
# close to the best fit if the ratio of their squared errors is at most this. With ten cluster
# sizes, noise alone produces a larger ratio about 5 % of the time.
_CLOSE_ERROR_RATIO = 3.0


class Growth(NamedTuple):
    """How a cost grows with the cluster size n, as the best fit of a * f(n) + b.

    Attributes:
        order: The best f: a name in `ORDERS`, "1" for a constant cost, or "" if nothing fits.
        factor: The factor a, or the mean of a constant cost.
        offset: The offset b.
        close: All orders that fit about as well, each with its factor, slowest growth first.
    """

    order: str
    factor: float
    offset: float
    close: tuple[tuple[str, float], ...]

    @property
    def name(self) -> str:
        """The name of the growth order, such as "n log n".

        If several orders fit about equally well, it is a range such as "n .. n^2".
        """
        names = [name for name, _ in self.close]
        return " .. ".join(dict.fromkeys((names[0], names[-1]))) if names else "unknown"

    def __str__(self) -> str:
        ends = dict.fromkeys((self.close[0], self.close[-1])) if self.close else ()
        words = ["constant" if name == "1" else f"{factor:.2g} {name}" for name, factor in ends]
        return " .. ".join(words) or "unknown"


def fitted_order(sizes: Sequence[float], costs: Sequence[float]) -> Growth:
    """Finds the growth order of a cost, such as n or n log n, from measurements at sizes n.

    It fits a * f(n) + b by least squares for each function f in `ORDERS`. It uses the errors per
    node, because otherwise the noise at the largest size would decide.

    Args:
        sizes: Cluster sizes n, three or more.
        costs: The mean cost at each, or NaN where it is unknown.

    Returns:
        The best order and those that fit about as well. A cost that varies by at most 5 %, or half
        a message, counts as constant. The order is "" if there are fewer than three values, if
        one is unknown, or if the cost decreases.
    """
    nothing = Growth("", math.nan, math.nan, ())
    n, cost = np.asarray(sizes, dtype=float), np.asarray(costs, dtype=float)
    if cost.size < 3 or np.isnan(cost).any():
        return nothing
    mean = float(cost.mean())
    if float(np.ptp(cost)) <= max(0.05 * float(np.abs(cost).mean()), 0.5):
        return Growth("1", mean, 0.0, (("1", mean),))
    fits = {"1": (float((((cost - np.average(cost, weights=n**-2)) / n) ** 2).sum()), mean, 0.0)}
    for name, order in ORDERS.items():
        slope, offset = np.polyfit(order(n), cost, 1, w=1 / n)
        if slope > 0:
            error = float((((slope * order(n) + offset - cost) / n) ** 2).sum())
            fits[name] = (error, float(slope), float(offset))
    if len(fits) == 1:
        return nothing
    best = min(list(fits)[1:], key=lambda name: fits[name][0])
    limit = _CLOSE_ERROR_RATIO * fits[best][0] + 1e-9 * fits["1"][0]
    close = tuple((name, fit[1]) for name, fit in fits.items() if fit[0] <= limit)
    return Growth(best, fits[best][1], fits[best][2], close)
