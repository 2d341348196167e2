"""The figures of the explorable articles, whose texts are in docs/teaching/articles.

A text marks the place of a figure with ``<figure id="NAME">``, and `FIGURES` says what it
shows at each position of its slider. A page holds no results. It gets the settings and the actions
of each run, which its own engine then simulates (web/article.js).
"""

from __future__ import annotations

import dataclasses
import re
import warnings
from collections.abc import Callable, Sequence
from typing import Any

from electionlab._util.validation import UsageWarning
from electionlab.cluster.cluster import Cluster
from electionlab.debugger.page import page_of
from electionlab.model.network import Network, Resource
from electionlab.model.quorums import Quorum
from electionlab.protocols.catalog import Bully, Lease, Raft
from electionlab.sweeps.points import Base, make_points

#: The seed of the distributions. It is the playground's, so that both show the same trials.
SEED = 7
#: Equal delays keep chance out of the figures that are not about chance.
STEADY = Network(one_way_delay_ms=10)


@dataclasses.dataclass(frozen=True)
class Figure:
    """A figure with one slider.

    Attributes:
        control: The title of the slider.
        values: Its positions. It starts at ``first``.
        words: The text beside the slider, as a format or a function of the value.
        make: Returns the finished run for a value, or the `Elections` of a distribution.
        outcome: For a run, the function of ``OUTCOMES`` in web/article.js that says how it ends.
    """

    control: str
    values: Sequence[Any]
    first: Any
    words: str | Callable[[Any], str]
    make: Callable[[Any], Any]
    outcome: str = ""

    def data(self) -> dict[str, Any]:
        """Returns the figure as web/article.js reads it."""
        words = self.words.format if isinstance(self.words, str) else self.words
        stops = []
        for value in self.values:
            made = self.make(value)
            shown = {"header": next(made.trace._file_lines())} if self.outcome else made.data()
            stops.append({"words": words(value), **shown})
        first = self.values.index(self.first)
        return {"control": self.control, "outcome": self.outcome, "first": first, "stops": stops}


@dataclasses.dataclass(frozen=True)
class Elections:
    """The crashes of the leader of five Raft nodes, as the playground runs them."""

    timeout_ms: tuple[int, int]
    delay_ms: tuple[int, int] = (5, 10)

    def cluster(self) -> dict[str, Any]:
        """Returns the arguments of `electionlab.sweep` that describe the cluster."""
        protocol = Raft(5, election_timeout_ms=self.timeout_ms)
        return {"protocol": protocol, "network": Network(one_way_delay_ms=self.delay_ms)}

    def data(self) -> dict[str, Any]:
        """Returns the point of the sweep, and the address of the playground that has it."""
        (point,) = make_points(Base(**self.cluster()), {}, SEED)
        settings = "timeout={}-{}&delay={}-{}".format(*self.timeout_ms, *self.delay_ms)
        address = f"playground.html#{settings}&seed={SEED}"
        return {"definition": point.definition, "seed": SEED, "address": address}


# --- Why are Raft's timeouts random? --------------------------------------------------------------


def failover(timeout_ms: tuple[int, int], *, head_start_ms: int = 0, seed: int = 1) -> Cluster:
    """The leader crashes. Node 3's timeout is shorter than the others by ``head_start_ms``."""
    protocol = Raft(5, election_timeout_ms=timeout_ms)
    cluster = Cluster(protocol, seed=seed, network=STEADY, initial_leader=1)
    if head_start_ms:
        cluster.set_options(3, election_timeout_ms=[ms - head_start_ms for ms in timeout_ms])
    cluster.run(until=80)
    cluster.crash(1)
    cluster.run(until=740)
    return cluster


def healthy(shortest_ms: int) -> Cluster:
    """Nothing fails. The timeouts lie between ``shortest_ms`` and twice as much."""
    with warnings.catch_warnings():  # the figure shows what the warning is about
        warnings.simplefilter("ignore", UsageWarning)
        protocol = Raft(
            5, election_timeout_ms=(shortest_ms, 2 * shortest_ms), heartbeat_interval_ms=50
        )
    cluster = Cluster(protocol, seed=1, network=STEADY, initial_leader=1)
    cluster.run(until=490)
    return cluster


# --- Why a majority? ------------------------------------------------------------------------------


def silence(fault: str) -> Cluster:
    """The leader of Bully, which takes no vote, crashes or is cut off."""
    cluster = Cluster(Bully(5), seed=1, network=STEADY, initial_leader=5)
    cluster.run(until=80)
    if fault == "crashes":
        cluster.crash(5)
    else:
        cluster.partition([1, 2, 3, 4], [5])
    cluster.run(until=590)
    return cluster


def split(nodes: int, votes: int, side: int) -> Cluster:
    """A first election, in which the nodes up to ``side`` cannot reach the others."""
    quorum = Quorum.at_least(votes, unsafe=2 * votes <= nodes)
    cluster = Cluster(Raft(nodes, quorum=quorum), seed=2, network=STEADY)
    cluster.partition(range(1, side + 1), range(side + 1, nodes + 1))
    cluster.run(until=490)
    return cluster


def forgetful(kept: str) -> Cluster:
    """Nodes 1 and 3 reach only node 2, which restarts between their requests for its vote."""
    protocol = Raft(3, mutations=[] if kept == "on disk" else ["vote_not_persisted"])
    cluster = Cluster(protocol, seed=1, network=STEADY)
    cluster.cut(1, 3, both_ways=True)
    for node, timeout_ms in ((1, 30), (2, 300), (3, 120)):
        cluster.run(until=0)
        cluster.set_timer(node, "election", after_ms=timeout_ms)
    cluster.run(until=75)
    cluster.crash(2)
    cluster.run(until=115)
    cluster.restart(2)
    cluster.run(until=195)
    return cluster


def two_down(nodes: int) -> Cluster:
    """The leader and one more node crash."""
    cluster = Cluster(Raft(nodes), seed=2, network=STEADY, initial_leader=1)
    cluster.run(until=80)
    cluster.crash(1)
    cluster.crash(2)
    cluster.run(until=690)
    return cluster


def old_leader(side: int) -> Cluster:
    """The network splits with the leader among ``side`` nodes. Then a client asks every leader."""
    cluster = Cluster(Raft(5), seed=2, network=STEADY, initial_leader=1)
    cluster.run(until=80)
    cluster.partition(range(1, side + 1), range(side + 1, 6))
    cluster.run(until=480)
    for node in cluster.labels:
        if cluster.node(node).role == "leader":
            cluster.command(node, "Read")
    cluster.run(until=545)
    return cluster


# --- Why does a lease need a fencing token? -------------------------------------------------------


def holder(fencing: str = "none", ttl_ms: int = 150) -> Cluster:
    """Node 1 holds the lease. It begins a job at 20 ms and every 80 ms after that."""
    resource = Resource(fencing=fencing, work_interval_ms=40, work_ms=40)
    protocol = Lease(2, lease_ttl_ms=ttl_ms, renew_interval_ms=50, retry_interval_ms=(30, 60))
    return Cluster(protocol, seed=1, network=STEADY, initial_leader=1, resource=resource)


def crashed_holder(ttl_ms: int) -> Cluster:
    """The holder crashes."""
    cluster = holder(ttl_ms=ttl_ms)
    cluster.run(until=165)
    cluster.crash(1)
    cluster.run(until=690)
    return cluster


def paused_holder(for_ms: int, at_ms: int = 125, fencing: str = "none") -> Cluster:
    """The holder pauses, by default in the middle of its second job."""
    cluster = holder(fencing)
    cluster.run(until=at_ms)
    cluster.pause(1, resume_after_ms=for_ms)
    cluster.run(until=690)
    return cluster


def slow_write(delay_ms: int, fencing: str = "none") -> Cluster:
    """The holder's second write takes ``delay_ms``, and the holder crashes after sending it."""
    cluster = holder(fencing)
    cluster.run(until=145)
    (write,) = (event for event in cluster.pending if event.message_kind == "Write")
    if delay_ms > 10:
        cluster.delay(write, by_ms=delay_ms - 10)
    cluster.crash(1)
    cluster.run(until=690)
    return cluster


MS = "{}\N{NO-BREAK SPACE}ms"
RANGE = "{0[0]} to {0[1]}\N{NO-BREAK SPACE}ms"
PAUSES_MS = range(20, 501, 20)

FIGURES = {
    "same_timeout": Figure(
        "Timeout of every node",
        range(100, 251, 10),
        150,
        MS,
        lambda ms: failover((ms, ms)),
        "failover",
    ),
    "head_start": Figure(
        "Node 3 times out earlier by",
        range(21),
        0,
        MS,
        lambda ms: failover((150, 150), head_start_ms=ms),
        "failover",
    ),
    "draws": Figure(
        "Run", range(1, 13), 1, "{} of 12", lambda seed: failover((150, 180), seed=seed), "failover"
    ),
    "width": Figure(
        "Range of the timeout",
        [(150, 150 + ms) for ms in (1, 2, 5, 10, 15, 20, 30, 50, 75, 100, 150, 250, 350, 450)],
        (150, 160),
        RANGE,
        Elections,
    ),
    "delay": Figure(
        "Message delay",
        [(ms, 2 * ms) for ms in (1, 2, 3, 5, 7, 10, 15, 20, 25, 30)],
        (5, 10),
        RANGE,
        lambda ms: Elections((150, 200), ms),
    ),
    "too_short": Figure(
        "Range of the timeout",
        [(ms, 2 * ms) for ms in (20, 25, 30, 35, 40, 45, 55, 75, 100, 150)],
        (150, 300),
        RANGE,
        lambda ms: healthy(ms[0]),
        "elections",
    ),
    "silence": Figure("The leader", ["crashes", "is cut off"], "crashes", "{}", silence, "leaders"),
    "votes": Figure(
        "Votes needed to lead",
        range(1, 6),
        1,
        "{} of 5",
        lambda votes: split(5, votes, 2),
        "leaders",
    ),
    "half": Figure(
        "The network splits into",
        range(1, 6),
        1,
        lambda side: f"{side} and {6 - side} nodes",
        lambda side: split(6, 3, side),
        "leaders",
    ),
    "forgetful": Figure(
        "Node 2 keeps its vote",
        ["on disk", "only in memory"],
        "on disk",
        "{}",
        forgetful,
        "leaders",
    ),
    "size": Figure("Size of the cluster", range(3, 8), 3, "{} nodes", two_down, "leaders"),
    "old_leader": Figure(
        "Nodes on the side of node 1", range(1, 5), 4, "{} of 5", old_leader, "answers"
    ),
    "lease": Figure("The lease lasts", range(100, 401, 50), 400, MS, crashed_holder, "gap"),
    "pause": Figure("Node 1 pauses for", PAUSES_MS, 40, MS, paused_holder, "writes"),
    "moment": Figure(
        "Node 1 pauses at", range(65, 216, 10), 85, MS, lambda ms: paused_holder(400, ms), "writes"
    ),
    "slow_write": Figure(
        "The last write of node 1 takes", range(10, 511, 20), 10, MS, slow_write, "writes"
    ),
    "fenced": Figure(
        "Node 1 pauses for",
        PAUSES_MS,
        40,
        MS,
        lambda ms: paused_holder(ms, fencing="token"),
        "writes",
    ),
}


def page(title: str, text: str) -> str:
    """Returns the page of an article, given its text as HTML."""
    # The words inside a figure are for those who read the Markdown.
    figure = re.compile(r'<figure id="(\w+)">.*?</figure>')
    figures = {key: FIGURES[key].data() for key in figure.findall(text)}
    text = figure.sub(r'<figure id="\1"></figure>', text)
    body = f'<main class="el-article">{text}</main>'
    return page_of(title, [], data={"article": figures}, body=body)
