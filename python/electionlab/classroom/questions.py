"""Answers exam questions by running the engine under the conventions of the courses."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import warnings
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from electionlab._core import Event
from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, ranked
from electionlab._util.text import aligned, significant
from electionlab._util.validation import MAX_MS, UsageWarning, real_number, user_stacklevel
from electionlab.actions import Action, NodesLike, nodes_of
from electionlab.cluster.cluster import Cluster
from electionlab.cluster.outcomes import Leader, NoLeader
from electionlab.cluster.setup_warnings import short_wait
from electionlab.model.network import Network
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import PROTOCOLS, Protocol
from electionlab.traces.trace import Trace


class _Conventions(NamedTuple):
    #: The timer with which a follower notices that its leader is silent.
    detector: str = "leader"
    #: The kinds of messages that courses leave out of their counts.
    uncounted: tuple[str, ...] = ("Heartbeat",)
    #: The option that says how long a node waits for a reply, if the protocol has one.
    reply_timeout: str = ""


# The protocols in which one timeout makes a follower replace its leader.
_CONVENTIONS = {
    "bully": _Conventions("leader", ("Heartbeat", "Join"), "answer_timeout_ms"),
    "ring": _Conventions("leader", ("Heartbeat", "Ack"), "ack_timeout_ms"),
    "raft": _Conventions(
        "election", ("Heartbeat", "HeartbeatReply", "RoundHeartbeat", "RoundHeartbeatReply")
    ),
    "raft_log": _Conventions(
        "election", ("AppendEntries", "AppendEntriesReply", "Heartbeat", "HeartbeatReply")
    ),
    "multi_paxos": _Conventions("leader", ("Heartbeat",)),
    "viewstamped": _Conventions("leader", ("Commit",)),
}
# In a course, a reply that arrives exactly at its deadline is in time. In the engine the timer
# would win that tie, so every message is one nanosecond early.
_MESSAGE_HEAD_START_MS = 1e-6


def _format_sum(terms: Iterable[tuple[str, float]]) -> str:
    return " + ".join(f"{amount:g} {name}" for name, amount in terms)


def _join_nodes(nodes: Iterable[Label]) -> str:
    return ", ".join(map(str, nodes))


@explained
@dataclasses.dataclass(frozen=True, repr=False)
class Election:
    """The winner and the cost of one election, as `run_election` returns them. It prints well.

    Attributes:
        leader: The `Leader` at the end, or a `NoLeader` that says why the election did not end.
        messages: How many messages of each kind were sent, including those to crashed nodes.
        lost: How many of ``messages`` never arrived, by kind.
        uncounted: The heartbeats and acknowledgements that ``messages`` leaves out, by kind.
        chain: The longest causal chain, as pairs of a name and a length in message delays. Each
            message or timeout in it was caused by the one before.
        delay_ms: One message delay.
        cluster: The cluster at the end of the election. You can run it further.
    """

    leader: Leader | NoLeader
    messages: dict[str, int]
    lost: dict[str, int]
    uncounted: dict[str, int]
    chain: list[tuple[str, float]]
    delay_ms: float
    cluster: Cluster

    @property
    def total_messages(self) -> int:
        """The sum of `messages`."""
        return sum(self.messages.values())

    @property
    def message_delays(self) -> float | None:
        """The election's duration, which is the length of `chain`. None if it did not end."""
        return round(sum(length for _, length in self.chain), 3) if self.leader else None

    @property
    def trace(self) -> Trace:
        """The run, for example for ``trace.plot()``."""
        return self.cluster.trace

    def __repr__(self) -> str:
        leader = self.leader
        lines = [
            f"Node {leader.node} leads." if leader else f"No result: {leader.reason}.",
            f"Messages: {self.total_messages} = {_format_sum(self.messages.items()) or 'none'}",
        ]
        if self.lost:
            lines.append(f"  of these, never delivered: {_format_sum(self.lost.items())}")
        if self.uncounted:
            lines.append(f"  not counted: {_format_sum(self.uncounted.items())}")
        if leader:
            lines.append(
                f"Message delays: {self.message_delays:g} = {_format_sum(self.chain) or 'none'}"
            )
        if overlap_ms := round(self.cluster.metrics["split_brain_ms"], 3):
            lines.append(f"Two nodes led at once for {significant(overlap_ms)} ms.")
        lines.append(
            f"(One message delay is {significant(self.delay_ms)} ms; seed {self.cluster.seed}.)"
        )
        return "\n".join(lines)


class _TimeoutCauses:
    """Watches a run, and records for each timeout the event that set its timer."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._events: dict[int, Event] = {}
        # For each node's timers, when they expire and the event that set them.
        self._timers: dict[Label, dict[str, tuple[float, int]]] = collections.defaultdict(dict)
        self._event_that_set_timer: dict[int, int] = {}

    def __call__(self, event: Event) -> None:
        self._events[event.step] = event
        if event.node is None:
            return
        timers = self._timers[event.node]
        if event.kind == "timer":
            name = event.timer if event.about is None else f"{event.timer} about {event.about}"
            self._event_that_set_timer[event.step] = timers.get(name, (0, 0))[1]
        for name, due_ms in self._cluster.node(event.node).timers_due_ms.items():
            if name not in timers or timers[name][0] != due_ms:
                timers[name] = due_ms, event.step

    def chain(self, step: int, sent_in: Mapping[int, int]) -> list[tuple[str, float]]:
        """Returns the messages and timeouts that led to an event, each with its duration in ms."""
        links = []
        while (event := self._events.get(step)) and event.at_ms > 0:
            if event.kind == "deliver":
                name, step = event.message_kind, sent_in[event.message]
            elif event.kind == "timer":
                name, step = (
                    f"for node {event.node}'s {event.timer} timeout",
                    self._event_that_set_timer[step],
                )
            else:
                name, step = f"until the {event.kind} at {significant(event.at_ms)} ms", 0
            links.append((name, event.at_ms - (self._events[step].at_ms if step else 0)))
        return links[::-1]


class _Traffic:
    """Counts the messages of a trace by kind, from ``first_step`` on."""

    def __init__(self, trace: Trace, first_step: int, uncounted_kinds: Sequence[str]) -> None:
        self.sent, self.lost, self.uncounted = (collections.Counter[str]() for _ in range(3))
        #: The step in which each message was sent.
        self.sent_in: dict[int, int] = {}
        #: The last step in which a view changed or a counted message arrived.
        self.last_step = 0
        for row in trace:
            if row.step < first_step:
                continue
            is_counted = row.message_kind not in uncounted_kinds
            if row.kind == "send":
                self.sent_in[row.message] = row.step
                (self.sent if is_counted else self.uncounted)[row.message_kind] += 1
            elif row.kind == "drop" and is_counted:
                self.lost[row.message_kind] += 1
            elif row.kind == "view" or (row.kind == "deliver" and is_counted):
                self.last_step = row.step


def _in_message_delays(chain: list[tuple[str, float]], delay_ms: float) -> list[tuple[str, float]]:
    """Joins the consecutive links of a chain that have one name, and converts their durations."""
    return [
        (name, round(sum(ms for _, ms in links) / delay_ms, 3))
        for name, links in itertools.groupby(chain, lambda link: link[0])
    ]


def _conventions(protocol: Protocol | UserProtocol) -> _Conventions:
    if not isinstance(protocol, (Protocol, UserProtocol)):
        raise ValueError(f"protocol={protocol!r}: must be a protocol such as el.Bully(nodes=6)")
    if isinstance(protocol, UserProtocol):
        return _Conventions(protocol.detection_timer or "leader")
    if protocol.options.get("values"):
        raise ValueError(
            f"protocol={protocol!r}: must elect a leader, so leave out values; el.Cluster runs "
            "the choice of a value"
        )
    if not protocol.about["fails_over"]:
        return _Conventions()
    if protocol.name not in _CONVENTIONS:
        known = ", ".join(PROTOCOLS[name].__name__ for name in _CONVENTIONS)
        raise ValueError(
            f"protocol={protocol!r}: must be one of {known}, a protocol that elects only once, "
            "such as ChangRoberts, or a UserProtocol; el.compare measures the others"
        )
    return _CONVENTIONS[protocol.name]


def _with_defaults(protocol: Protocol, **defaults: float) -> Protocol:
    return protocol.replace(**defaults | protocol._given_options())


def _with_message_delay(
    protocol: Protocol | UserProtocol, reply_timeout: str, delay_ms: float | None
) -> tuple[Protocol | UserProtocol, float]:
    """Returns the protocol and the message delay. By default, a reply may take two delays."""
    if delay_ms is None:
        options = protocol.options if isinstance(protocol, Protocol) else {}
        delay_ms = options.get(reply_timeout, 20) / 2
    delay_ms = real_number("delay_ms", delay_ms, at_least=0.01)
    if isinstance(protocol, Protocol) and reply_timeout:
        protocol = _with_defaults(protocol, **{reply_timeout: 2 * delay_ms})
    return protocol, delay_ms


def _with_starters(protocol: Protocol, starters: list[Label], noticed_by: NodesLike) -> Protocol:
    """Makes these nodes the initiators or proposers of a protocol that elects only once."""
    option = "proposers" if "proposers" in protocol.options else "initiators"
    if protocol.options.get(option) != []:
        raise ValueError(
            f"noticed_by={noticed_by!r}: must be left out, because {protocol!r} already "
            "determines which nodes start"
        )
    if option == "proposers":
        protocol = _with_defaults(protocol, propose_after_ms=0)
    return protocol.replace(**{option: starters})


def _distinct_members(name: str, nodes: NodesLike, labels: Sequence[Label]) -> list[Label]:
    chosen = nodes_of(name, nodes)
    if len(set(chosen)) < len(chosen) or not set(chosen) <= set(labels):
        raise ValueError(
            f"{name}={nodes!r}: must be among the nodes {_join_nodes(labels)}, each once"
        )
    return chosen


def _expire_detector_timers(cluster: Cluster, timer: str, detectors: Sequence[Label]) -> None:
    """Makes the detectors' timers expire now, and keeps the other followers from noticing."""
    waiting = [node.node for node in cluster.nodes.values() if timer in node.timers_due_ms]
    if not set(detectors) <= set(waiting):
        raise ValueError(
            f"noticed_by={list(detectors)}: must be live followers whose timer {timer!r} is "
            f"running; these are {_join_nodes(waiting) or 'none'}"
        )
    for node in waiting:
        if node not in detectors:
            cluster.set_timer(node, timer, MAX_MS)
    for node in detectors:
        cluster.fire(node, timer)


def _run_until_ended(
    cluster: Cluster, conventions: _Conventions, within_ms: float
) -> Leader | NoLeader:
    """Runs until all live nodes follow one leader and the last counted message has arrived."""

    def has_ended(cluster: Cluster) -> bool:
        return cluster.agreed and all(
            event.message_kind in conventions.uncounted
            or event.timer in (conventions.detector, "heartbeat")
            for event in cluster.pending
        )

    if cluster.run(until=has_ended, within_ms=within_ms):
        return cluster.run_until_leader(within_ms=0)
    reason = f"the election has not ended after {significant(cluster.now)} ms; {cluster.explain()}"
    return NoLeader(reason, cluster.now)


@explained
def run_election(
    protocol: Protocol | UserProtocol,
    *,
    noticed_by: NodesLike | None = None,
    crashed: NodesLike | None = None,
    delay_ms: float | None = None,
    actions: Iterable[Action] = (),
    seed: int = 1,
) -> Election:
    """Runs one election as an exam describes it, and counts its messages and message delays.

    Every message takes the same time, and nodes answer at once. Messages arrive one nanosecond
    early, so that a reply that is due exactly at its deadline is in time. Heartbeats and the
    acknowledgements of `Ring` are not counted. The election ends when every live node follows one
    leader and the last counted message has arrived.

    Args:
        protocol: Bully, Ring, Raft, RaftLog, MultiPaxos, Viewstamped, a protocol that elects only
            once, such as ChangRoberts, or a `UserProtocol`. In a protocol of your own, name the
            follower's timer in ``detection_timer`` (by default, "leader" is taken). Call the
            leader's timer "heartbeat" and its message "Heartbeat".
        noticed_by: The node or nodes that notice at time 0, in this order, that the leader is
            silent. No other node notices by itself. In ChangRoberts and the other rings that elect
            only once, these are the initiators, and the ring consists of the survivors. In Paxos
            they propose at once, unless you give ``propose_after_ms``. By default there is no old
            leader, and all nodes start as their protocol says.
        crashed: The node or nodes that are down. With ``noticed_by``, the highest of them was the
            leader, and the default is the highest node. With ``[]`` that node is wrongly suspected.
        delay_ms: One message delay, above 0. Bully's ``answer_timeout_ms`` and Ring's
            ``ack_timeout_ms`` last two delays, unless you give both that timeout and the delay.
            The other protocols keep their timeouts, and their default delay is 10 ms.
        actions: Further faults, such as ``[el.actions.at(30, el.actions.crash(5))]``.
        seed: Determines the random choices, such as Raft's timeouts after a split vote.

    Raises:
        ValueError: The protocol is of another kind, or a node does not exist or cannot notice.

    Example:
        >>> import electionlab as el
        >>> election = el.classroom.run_election(el.Bully(6), noticed_by=3)
        >>> election.leader.node, election.messages, election.message_delays
        (5, {'Election': 6, 'Ok': 3, 'Coordinator': 4}, 4.0)
    """
    conventions = _conventions(protocol)
    labels = ranked(protocol.nodes_as_given)
    protocol, delay_ms = _with_message_delay(protocol, conventions.reply_timeout, delay_ms)
    detectors: list[Label] = []
    if noticed_by is not None:
        detectors = _distinct_members("noticed_by", noticed_by, labels)
        if not detectors:
            raise ValueError(f"noticed_by={noticed_by!r}: must be at least one node")
        if isinstance(protocol, Protocol) and not protocol.about["fails_over"]:
            protocol, detectors = _with_starters(protocol, detectors, noticed_by), []
    if crashed is None:
        crashed = [labels[-1]] if detectors else []
    down = _distinct_members("crashed", crashed, labels)

    cluster = Cluster(
        protocol,
        network=Network(one_way_delay_ms=delay_ms - _MESSAGE_HEAD_START_MS),
        initial_leader=max(down or labels) if detectors else None,
        actions=actions,
        seed=seed,
    )
    if warning := short_wait(protocol, cluster.config):
        warnings.warn(warning, UsageWarning, stacklevel=user_stacklevel())
    causes = _TimeoutCauses(cluster)
    stop_watching = cluster.observe(causes)
    if detectors:
        cluster.deliver_all()
    first_step = cluster.event_count + 1
    for node in down:
        cluster.crash(node)
    if detectors:
        _expire_detector_timers(cluster, conventions.detector, detectors)
    within_ms = min(max(60_000, 100 * len(labels) * delay_ms), 1e8)
    leader = _run_until_ended(cluster, conventions, within_ms)
    stop_watching()

    traffic = _Traffic(cluster.trace, first_step, conventions.uncounted)
    chain = _in_message_delays(causes.chain(traffic.last_step, traffic.sent_in), delay_ms)
    sent, lost, uncounted = dict(traffic.sent), dict(traffic.lost), dict(traffic.uncounted)
    return Election(leader, sent, lost, uncounted, chain, delay_ms, cluster)


@explained
@dataclasses.dataclass(frozen=True, repr=False)
class Candidates:
    """What each node gets as Raft's only candidate, as `who_can_win` returns it. It prints well.

    Attributes:
        winners: The nodes that can win.
        votes: For each live node, the nodes that vote for it, including itself.
        logs: Each node's log, as the terms of its entries.
    """

    winners: list[Label]
    votes: dict[Label, list[Label]]
    logs: dict[Label, list[int]]

    def __repr__(self) -> str:
        rows = [["candidate", "last term", "entries", "result", "votes from"]]
        for node, log in self.logs.items():
            voters = self.votes.get(node)
            outcome = "wins" if node in self.winners else "loses"
            count = f"{len(voters or ())} of {len(self.logs)}"
            result = "is down" if voters is None else f"{outcome}, {count}"
            last_term = str(log[-1]) if log else "-"
            rows.append([str(node), last_term, str(len(log)), result, _join_nodes(voters or ())])
        return aligned(rows)


@explained
def who_can_win(
    logs: Sequence[Sequence[int]] | Mapping[Any, Sequence[int]],
    *,
    crashed: NodesLike = (),
    **options: Any,
) -> Candidates:
    """Finds the nodes that can win a Raft election with these logs, and who votes for them.

    Each live node in turn is the only candidate in a cluster of its own, and all messages arrive.

    Args:
        logs: Each node's log as the terms of its entries, such as ``[1, 1, 2]``. Give a list for
            the nodes 1 to n, or a dict by label.
        crashed: The node or nodes that are down. They do not vote, but count for the majority.
        options: Further options of `Raft`, such as ``terms``, ``mutations`` or
            ``allow_impossible``. A candidate whose term is stale learns this and tries again.

    Raises:
        ValueError: No run of Raft produces these logs, and the message says why. Or a node does
            not exist.

    Example:
        >>> import electionlab as el
        >>> result = el.classroom.who_can_win([[5, 6, 7], [5, 8], [5, 8]])
        >>> result.winners, result.votes[1]
        ([2, 3], [1])
    """
    if not isinstance(logs, (Mapping, list, tuple)) or not logs:
        raise ValueError(f"logs={logs!r}: must be one log for each node, such as [[1, 2], [1]]")
    by_node = dict(logs if isinstance(logs, Mapping) else enumerate(logs, 1))
    raft = PROTOCOLS["raft"](list(by_node), logs=list(by_node.values()), **options)
    down = _distinct_members("crashed", crashed, raft.labels)
    start = Cluster(raft, seed=1)
    start.deliver_all()
    for node in down:
        start.crash(node)
    live = [node for node in by_node if node not in down]
    winners, votes = [], {}
    for candidate in live:
        cluster = start.fork()
        # The refusals of a first attempt tell a candidate with a stale term the current one.
        for _ in range(2):
            if "election" in cluster.node(candidate).timers_due_ms and cluster.leader != candidate:
                cluster.fire(candidate, "election")
                cluster.deliver_all()
        votes[candidate] = [node for node in live if cluster.node(node).voted_for == candidate]
        if cluster.leader == candidate:
            winners.append(candidate)
    return Candidates(winners, votes, dict(zip(by_node, raft.options["logs"], strict=True)))
