"""Extracts the data for plots and tables from a trace: roles, cut links and messages over time.

Everything is computed from the trace's rows; times are milliseconds of simulated time. Nodes are
the engine's ids, as in ``trace._columns``, so ``trace.labels[node - 1]`` is a node's label.
"""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._util.labels import Label
from electionlab._util.text import duration
from electionlab._util.validation import meant

if TYPE_CHECKING:
    from electionlab.traces.trace import MessageLabel, Trace

CutLinks = frozenset[tuple[int, int]]


@dataclasses.dataclass(frozen=True)
class RoleSpan:
    """A period from `start_ms` to `end_ms` in which a node keeps the same role."""

    node: int
    role: str
    start_ms: float
    end_ms: float


@dataclasses.dataclass(frozen=True)
class Mark:
    """An event, such as a crash, that appears as a symbol in a plot.

    `kind` is "leader", "crash", "restart", "restart_lost_disk", "pause", "resume" or "violation".
    A violation has the name of its `invariant`, if the trace records it.
    """

    node: int
    kind: str
    at_ms: float
    invariant: str = ""


@dataclasses.dataclass(frozen=True)
class CutSpan:
    """A period in which the same links stay cut. Each link is a (sender, receiver) pair."""

    start_ms: float
    end_ms: float
    links: CutLinks


@dataclasses.dataclass(frozen=True)
class Flight:
    """The journey of one message (or of one duplicate) from its sender to its receiver.

    Attributes:
        message: The message's number, which its duplicates share.
        kind: The index of the message's kind in `Trace.message_kinds`.
        sender: The sending node.
        receiver: The receiving node.
        sent_ms: When it was sent.
        end_ms: When it arrived or was lost. If it is still in flight, when it is due.
        handled_ms: When the receiver handled it, which is later than `end_ms` if it was queued. NaN
            if it was lost or is still in flight.
        fate: "delivered", "flying", or why it was lost.
        way: The fraction of the distance to the receiver that it covered, or NaN if that is
            unknown.
        queued: Whether a "flying" message has in fact arrived, and is queued at its receiver.
    """

    message: int
    kind: int
    sender: int
    receiver: int
    sent_ms: float
    end_ms: float
    handled_ms: float
    fate: str
    way: float = 1.0
    queued: bool = False


def actor_names(trace: Trace) -> list[str]:
    """Returns a display name for each node, such as "node 1" or "lease manager"."""
    names = [f"node {node}" for node in trace.labels[: trace.nodes]]
    services: list[str] = trace._about["services"]
    for place, kind in enumerate(services):
        several = services.count(kind) > 1
        names.append(f"{kind} {services[:place].count(kind) + 1}" if several else kind)
    return names


def _rows_of_kinds(trace: Trace, *kinds: str) -> npt.NDArray[np.int64]:
    numbers = [trace._row_kinds.index(kind) for kind in kinds]
    return np.flatnonzero(np.isin(trace._columns["kind"], numbers))


def role_spans(trace: Trace) -> list[RoleSpan]:
    """Returns the periods that each node spends in each role. Empty periods are omitted.

    A node that has not started yet has the role "down".
    """
    c, roles = trace._columns, trace._roles
    now = dict.fromkeys(range(1, trace.actors + 1), ("down", 0.0))
    spans = []
    for row in _rows_of_kinds(trace, "view").tolist():
        node, role, at = int(c["node"][row]), roles[c["role"][row]], c["time_ns"][row] / 1e6
        before, since = now[node]
        if role != before:
            if at > since:
                spans.append(RoleSpan(node, before, since, at))
            now[node] = (role, at)
    for node, (role, since) in now.items():
        if trace.end_ms > since:
            spans.append(RoleSpan(node, role, since, trace.end_ms))
    return sorted(spans, key=lambda s: (s.node, s.start_ms))


@dataclasses.dataclass
class Reign:
    """A period in which a member acts as leader in one epoch; see `electionlab.Trace.leaders`.

    The rows are indices into the trace. The defaults describe a reign that has not ended.
    """

    node: int
    epoch: int
    start_ms: float
    start_row: int
    end_ms: float = math.nan
    end_row: int = -1
    end_step: int = -1
    ended: str | None = None


def reigns(trace: Trace) -> list[Reign]:
    """Returns the reigns of a run in the order in which they begin."""
    c, roles = trace._columns, trace._roles
    endings = {"down": "crashed", "paused": "paused", "leader": f"new {trace.epoch_word}"}
    found: list[Reign] = []
    acting: dict[int, Reign] = {}
    for row in _rows_of_kinds(trace, "view").tolist():
        node, role, at = int(c["node"][row]), roles[c["role"][row]], int(c["time_ns"][row]) / 1e6
        epoch = int(c["epoch"][row])
        if node in acting and (role, epoch) != ("leader", acting[node].epoch):
            reign = acting.pop(node)
            reign.end_ms, reign.end_row, reign.end_step = at, row, int(c["step"][row])
            reign.ended = endings.get(role, "stepped down")
        if role == "leader" and node not in acting and node <= trace.nodes:
            acting[node] = Reign(node, epoch, at, row)
            found.append(acting[node])
    return found


def epoch_changes(trace: Trace) -> list[tuple[int, float, int]]:
    """Returns (node, time in ms, new epoch) for each change of a node's epoch.

    A crash is no change. The epoch 0 means that none is known, so it counts only at a restart.
    """
    c = trace._columns
    known: dict[int, int] = {}
    is_down: dict[int, bool] = {}
    changes = []
    down = trace._roles.index("down")
    for row in _rows_of_kinds(trace, "view").tolist():
        node, epoch = int(c["node"][row]), int(c["epoch"][row])
        restarts, is_down[node] = is_down.get(node), c["role"][row] == down
        if not is_down[node] and (epoch or restarts) and known.get(node, 0) != epoch:
            known[node] = epoch
            changes.append((node, c["time_ns"][row] / 1e6, epoch))
    return changes


def marks(trace: Trace) -> list[Mark]:
    """Returns all crashes, restarts, pauses, new leaderships and invariant violations."""
    c, roles = trace._columns, trace._roles
    restart = _core.action_kinds.index("restart")
    lost_disks = {
        int(c["step"][row])
        for row in _rows_of_kinds(trace, "action").tolist()
        if c["detail"][row] == restart and (done := trace._action(row)) and done.get("lose_disk")
    }
    kinds = trace._row_kinds
    role_of: dict[int, str] = {}
    found = []
    for row in _rows_of_kinds(trace, "view", "leader", "violation").tolist():
        node, at, kind = int(c["node"][row]), c["time_ns"][row] / 1e6, kinds[c["kind"][row]]
        if kind != "view":
            invariant = trace[row].get("invariant", "") if kind == "violation" else ""
            found.append(Mark(node, kind, at, invariant))
            continue
        role, before = roles[c["role"][row]], role_of.get(node)
        role_of[node] = role
        if role == before or before is None:
            continue
        if role == "down":
            found.append(Mark(node, "crash", at))
        elif before == "down":
            lost = int(c["step"][row]) in lost_disks
            found.append(Mark(node, "restart_lost_disk" if lost else "restart", at))
        elif role == "paused":
            found.append(Mark(node, "pause", at))
        elif before == "paused":
            found.append(Mark(node, "resume", at))
    return found


def split_brain_spans(trace: Trace) -> list[tuple[float, float]]:
    """Returns (start, end) in ms for each period in which two or more nodes act as leader."""
    edges = sorted(
        edge
        for span in role_spans(trace)
        if span.role == "leader"
        for edge in ((span.start_ms, 1), (span.end_ms, -1))
    )
    spans: list[tuple[float, float]] = []
    leaders, since = 0, 0.0
    for at, change in edges:
        if leaders >= 2 and at > since:
            if spans and spans[-1][1] == since:
                spans[-1] = (spans[-1][0], at)
            else:
                spans.append((since, at))
        leaders, since = leaders + change, at
    return spans


# --- links ----------------------------------------------------------------------------------------


def _links_between(senders: Sequence[int], receivers: Sequence[int], both_ways: bool) -> CutLinks:
    there = {(a, b) for a in senders for b in receivers if a != b}
    return frozenset(there | ({(b, a) for a, b in there} if both_ways else set()))


def _links_cut_by(action: Mapping[str, Any], cut: CutLinks, ids: Mapping[Any, int]) -> CutLinks:
    """Returns the links that are cut after an action. ``ids`` holds the id of each label."""
    if action["action"] == "heal" and "sender" not in action:
        return frozenset()
    if action["action"] == "partition":
        groups = [[ids[node] for node in group] for group in action["groups"]]
        for i, group in enumerate(groups):
            for other in groups[i + 1 :]:
                cut |= _links_between(group, other, True)
        return cut
    senders, receivers = ([ids[n] for n in action.get(end, [])] for end in ("sender", "receiver"))
    links = _links_between(senders, receivers, action["both_ways"])
    return cut | links if action["action"] == "cut" else cut - links


class CutChange(NamedTuple):
    """The links that are cut from the event number ``step`` on."""

    step: int
    at_ms: float
    links: CutLinks


def cut_changes(trace: Trace) -> list[CutChange]:
    """Returns the cut links at the start of a run, and after each action that may change them."""
    cutting = _core.actions_with("changes_cuts")
    cut: CutLinks = frozenset()
    ids = {label: node for node, label in enumerate(trace.labels, 1)}
    # Links can be cut from the start, by actions in the cluster's configuration. Read those actions
    # from the configuration, because they happen before the first event and so have no trace rows.
    # With an initial leader they do have rows, in which labels replace words such as "leader".
    config = trace.recipe["config"]
    for action in config.get("actions", []):
        if action.get("action") in cutting and config.get("initial_leader") is None:
            cut = _links_cut_by(action, cut, ids)
    changes, c = [CutChange(0, 0.0, cut)], trace._columns
    for row in _rows_of_kinds(trace, "action").tolist():
        done = trace._action(row)
        if done is not None and done["action"] in cutting:
            cut = _links_cut_by(done, cut, ids)
            changes.append(CutChange(int(c["step"][row]), c["time_ns"][row] / 1e6, cut))
    return changes


def cut_spans(trace: Trace) -> list[CutSpan]:
    """Returns the time spans in which links were cut, each with its set of cut links."""
    changes = cut_changes(trace)
    ends = [change.at_ms for change in changes[1:]] + [trace.end_ms]
    spans: list[CutSpan] = []
    for (_, at, links), end in zip(changes, ends, strict=True):
        if not links or end <= at:
            continue
        if spans and spans[-1].end_ms == at and spans[-1].links == links:
            spans[-1] = CutSpan(spans[-1].start_ms, end, links)
        else:
            spans.append(CutSpan(at, end, links))
    return spans


def groups_of(links: CutLinks, members: int) -> list[list[int]] | None:
    """Returns the sides of the network partition that the cut links form, as lists of members.

    Returns None if the cut links do not form a complete partition. Also returns None if there are
    more than 200 members.
    """
    if members > 200:
        return None
    left, groups = list(range(1, members + 1)), []
    while left:
        side = [left[0]] + [n for n in left[1:] if (left[0], n) not in links]
        groups.append(side)
        left = [n for n in left if n not in side]
    expected = {
        (a, b) for one in groups for other in groups if one is not other for a in one for b in other
    }
    inside = {(a, b) for a, b in links if a <= members and b <= members}
    return sorted(groups) if len(groups) > 1 and inside == expected else None


def describe_cut(links: CutLinks, labels: Sequence[Label], members: int, *, limit: int = 4) -> str:
    """Describes cut links, such as "partition {1, 2} | {3, 4, 5}" or "cut 1→2, 3↔4 and 7 more"."""
    groups = groups_of(links, members)
    if groups is not None:
        sides = [[str(labels[node - 1]) for node in group] for group in groups]
        # Where a service elects, it matters most which side still reaches it.
        lost = [sorted(link) for link in links if min(link) <= members < max(link)]
        cut_off, services = {node for node, _ in lost}, {service for _, service in lost}
        for group, side in zip(groups, sides, strict=True):
            if cut_off and cut_off.isdisjoint(group):
                side.append("service" if len(services) == 1 else "services")
        return "partition " + " | ".join("{" + ", ".join(side) + "}" for side in sides)
    ways = [
        f"{labels[a - 1]}{'↔' if (b, a) in links else '→'}{labels[b - 1]}"
        for a, b in sorted(links)
        if not ((b, a) in links and b < a)
    ]
    more = f" and {len(ways) - limit} more" if len(ways) > limit else ""
    return "cut " + ", ".join(ways[:limit]) + more


# --- messages -------------------------------------------------------------------------------------


def way_of(flight: Flight) -> float:
    """Returns how much of its way a message covers in an animation. A lost one stops early."""
    if flight.fate in ("delivered", "flying"):
        return 1.0
    return 0.5 if np.isnan(flight.way) else flight.way


def chosen_kinds(trace: Trace, kinds: Iterable[str] | None) -> set[int]:
    """Converts names of message kinds to their indices in `Trace.message_kinds`.

    If ``kinds`` is None, all indices are returned.

    Raises:
        ValueError: ``kinds`` is a single string, or a name is unknown.
    """
    names = trace.message_kinds
    if kinds is None:
        return set(range(len(names)))
    if isinstance(kinds, str):
        raise ValueError(f"kinds={kinds!r}: must be a list of names, such as [{kinds!r}]")
    chosen = list(kinds)
    for name in chosen:
        if name not in names:
            raise ValueError(f"kinds: {name!r}: {meant(name, names)}")
    return {number for number, name in enumerate(names) if name in chosen}


@dataclasses.dataclass
class _Copy:
    arrived_ns: int
    in_service: bool


class _QueuedMessages:
    """Tracks the messages that are queued at a paused or busy receiver.

    Each duplicate of a message has its own entry.
    """

    def __init__(self) -> None:
        self._copies: dict[int, list[_Copy]] = {}

    def wait(self, message: int, at_ns: int, in_service: bool) -> None:
        copies = self._copies.setdefault(message, [])
        # `in_service` is true when the receiver starts to process the message. If the message was
        # queued earlier, update its existing entry instead of adding a new entry.
        if in_service and copies and not copies[0].in_service:
            copies[0].in_service = True
        else:
            copies.append(_Copy(at_ns, in_service))

    def take(self, message: int, at_ns: int) -> int:
        """Dequeues the oldest copy of a message, and returns the time at which it arrived.

        If no copy is queued, the message has only just arrived, so the result is ``at_ns``.
        """
        copies = self._copies.get(message)
        return copies.pop(0).arrived_ns if copies else at_ns

    def drop(self, message: int) -> int | None:
        """Removes a lost message from the queue, and returns the time at which it arrived.

        Returns None if the message was not queued.
        """
        copies = self._copies.get(message)
        return copies.pop().arrived_ns if copies else None

    def left(self) -> Iterator[tuple[int, int]]:
        for message, copies in self._copies.items():
            for copy in copies:
                yield message, copy.arrived_ns


@dataclasses.dataclass
class _Sent:
    message: int
    at_ns: int
    due_ns: list[int]
    kind: int
    sender: int
    receiver: int

    def flight(self, end_ms: float, fate: str, way: float = 1.0, queued: bool = False) -> Flight:
        """Returns the flight of a copy that was not delivered."""
        ends = self.sender, self.receiver, self.at_ns / 1e6, end_ms
        return Flight(self.message, self.kind, *ends, math.nan, fate, way, queued)


def flights(trace: Trace, *, end_ms: float | None = None) -> list[Flight]:
    """Returns a `Flight` for each message or duplicate sent up to `end_ms`, in order of sending.

    A message that is lost at the moment it is sent has no arrival time. To make it drawable, this
    function gives it the median transit time of the delivered messages.
    """
    c, names = trace._columns, trace._row_kinds
    rows = _rows_of_kinds(trace, "send", "deliver", "drop", "wait")
    rows = rows[c["message"][rows] >= 0]
    picked = [
        c[name][rows].tolist()
        for name in (
            "kind",
            "time_ns",
            "message",
            "message_kind",
            "node",
            "peer",
            "other_ns",
            "detail",
        )
    ]
    reasons = list(_core.drop_reasons)
    sent: dict[int, _Sent] = {}
    waiting = _QueuedMessages()
    found: list[Flight] = []
    losses: list[_Loss] = []
    for kind, at, message, message_kind, node, peer, other, detail in zip(*picked, strict=True):
        what = names[kind]
        if what == "send":
            entry = sent.setdefault(message, _Sent(message, at, [], message_kind, node, peer))
            if other >= 0:
                entry.due_ns.append(other)
        elif what == "wait":
            waiting.wait(message, at, other >= 0)
        elif what == "deliver":
            arrived = waiting.take(message, at)
            left = min(other if other >= 0 else at, arrived)
            times = left / 1e6, arrived / 1e6, at / 1e6
            found.append(Flight(message, message_kind, peer, node, *times, "delivered"))
            _remove_in_flight(sent.get(message), arrived)
        else:
            start = sent.get(message) or _Sent(message, at, [], message_kind, peer, node)
            due = start.due_ns[0] if start.due_ns else -1
            # Only a crash loses a queued message. Any other loss concerns a copy in flight.
            queued_at = waiting.drop(message) if reasons[detail] == "receiver_down" else None
            losses.append((start, at, reasons[detail], queued_at, due))
            _remove_in_flight(sent.get(message), at)
    found += _lost_flights(trace, losses, found)
    for message, arrived in waiting.left():
        if s := sent.get(message):
            _remove_in_flight(s, arrived)
            found.append(s.flight(arrived / 1e6, "flying", queued=True))
    found += [s.flight(due / 1e6, "flying") for s in sent.values() for due in s.due_ns]
    last = trace.end_ms if end_ms is None else end_ms
    return sorted((f for f in found if f.sent_ms <= last), key=lambda f: (f.sent_ms, f.end_ms))


class Message(NamedTuple):
    """One message, however often the network duplicated it; see `electionlab.Trace.messages`.

    ``row`` is the index of the trace row in which it is sent.
    """

    row: int
    number: int
    kind: str
    sender: int
    receiver: int
    sent_ms: float
    delivered_ms: float
    fate: str
    reason: str | None
    deliveries: int


def messages(trace: Trace, kinds: Iterable[str] | None = None) -> list[Message]:
    """Returns the messages of some kinds, or of all kinds, in order of sending."""
    c, names, wanted = trace._columns, trace.message_kinds, chosen_kinds(trace, kinds)
    copies = collections.defaultdict(list)
    for flight in flights(trace):
        copies[flight.message].append(flight)
    rows = _rows_of_kinds(trace, "send")
    rows = rows[np.isin(c["message_kind"][rows], list(wanted))]
    picked = [c[n][rows].tolist() for n in ("message", "message_kind", "node", "peer", "time_ns")]
    found: dict[int, Message] = {}
    for row, number, kind, sender, receiver, at in zip(rows.tolist(), *picked, strict=True):
        # The action "duplicate" writes a second row with the same number.
        if number not in found:
            sent = row, number, names[kind], sender, receiver, at / 1e6
            found[number] = Message(*sent, *_message_outcome(copies[number]))
    return list(found.values())


def _message_outcome(copies: Sequence[Flight]) -> tuple[float, str, str | None, int]:
    """Returns (first delivery in ms, fate, reason of loss, deliveries) for a message's copies."""
    if handled := [copy.handled_ms for copy in copies if copy.fate == "delivered"]:
        return min(handled), "delivered", None, len(handled)
    if queued := [copy.queued for copy in copies if copy.fate == "flying"]:
        return math.nan, "queued" if any(queued) else "in flight", None, 0
    # A read-only trace may show a message that is sent, and nothing more about it.
    return (math.nan, "lost", copies[-1].fate, 0) if copies else (math.nan, "unknown", None, 0)


def message_labels(trace: Trace, shown: Iterable[Flight]) -> dict[int, MessageLabel]:
    """Returns the label of each of these messages, by its number."""
    numbers, first_rows = np.unique(trace._columns["message"], return_index=True)
    wanted = np.isin(numbers, [flight.message for flight in shown])
    rows = zip(numbers[wanted].tolist(), first_rows[wanted].tolist(), strict=True)
    return {number: label for number, row in rows if (label := trace._message_label(row))}


def view_changes(trace: Trace) -> list[tuple[int, float]]:
    """Returns (node, time in ms) for each change of a node's role, leader or epoch."""
    c, rows = trace._columns, _rows_of_kinds(trace, "view")
    return list(zip(c["node"][rows].tolist(), (c["time_ns"][rows] / 1e6).tolist(), strict=True))


def expiries(trace: Trace) -> list[tuple[int, float, str]]:
    """Returns (node, time in ms, a few words) for each step by hand in which timers expire.

    The words name the timers, or the time that a tick adds. A service has no role that shows the
    effect, so its note is used.
    """
    c = trace._columns
    timers: dict[tuple[int, float], dict[str, None]] = {}
    notes: dict[tuple[int, float], str] = {}
    ticks: dict[tuple[int, float], str] = {}
    for row in _rows_of_kinds(trace, "timer", "note", "action").tolist():
        key = int(c["node"][row]), c["time_ns"][row] / 1e6
        if trace._step_at(key[1]) is None:
            continue
        if (entry := trace[row]).action == "tick":
            ticks[key] = f"clock +{duration(entry.fields.get('for_ms', 0), precise=True)}"
        elif entry.kind == "timer":
            timers.setdefault(key, {})[f"{entry.timer} timer"] = None
        elif entry.kind == "note" and key in timers and key[0] > trace.nodes:
            notes.setdefault(key, trace._text(row))
    return [
        (*key, ": ".join(filter(None, (ticks.get(key), notes.get(key)))) or ", ".join(timers[key]))
        for key in {**timers, **ticks}
    ]


def polls(trace: Trace) -> set[int]:
    """Returns the numbers of the messages with which members poll a service, and of the answers.

    A sign cannot tell, because the same request may also win an election. A poll is an exchange
    with a service that a member's timer begins, and that changes nobody's role, leader or epoch.
    """
    c, names = trace._columns, trace._row_kinds
    rows = _rows_of_kinds(trace, "timer", "deliver", "send", "view")
    columns = (c[name][rows].tolist() for name in ("kind", "step", "node", "peer", "message"))
    # An exchange is known by the step that begins it.
    of_step: dict[int, int] = {}
    of_message: dict[int, int] = {}
    idle = set()
    for kind, step, node, peer, message in zip(*columns, strict=True):
        exchange = of_step.get(step, step)
        if names[kind] == "deliver":
            of_step[step] = of_message.get(message, step)
        elif names[kind] == "timer" and node <= trace.nodes:
            idle.add(exchange)
        elif names[kind] == "send" and max(node, peer) > trace.nodes:
            of_message.setdefault(message, exchange)
        else:
            idle.discard(exchange)
    return {message for message, exchange in of_message.items() if exchange in idle}


#: A tuple that describes a lost message: (send record, loss time, reason, arrival time, scheduled
#: arrival time). Times are in ns. The arrival time is None if the message never reached the
#: receiver.
_Loss = tuple[_Sent, int, str, "int | None", int]


def _remove_in_flight(sent: _Sent | None, arrived_ns: int) -> None:
    """Records that one copy of a message has arrived or was lost, so it is no longer in flight.

    ``sent.due_ns`` holds the scheduled arrival time of each copy that is still in flight.
    The function removes the entry that equals ``arrived_ns``. If there is none, it removes the
    first entry.
    """
    if sent is not None and sent.due_ns:
        due = arrived_ns if arrived_ns in sent.due_ns else sent.due_ns[0]
        sent.due_ns.remove(due)


def _lost_flights(trace: Trace, losses: list[_Loss], found: list[Flight]) -> list[Flight]:
    transits = [f.end_ms - f.sent_ms for f in found if trace._step_at(f.end_ms) is None]
    median_ms = float(np.median(transits)) if transits else 0.02 * max(trace.end_ms, 1.0)
    flights = []
    for s, at_ns, reason, arrived_ns, due_ns in losses:
        sent, at, way = s.at_ns / 1e6, at_ns / 1e6, np.nan
        end = at if at > sent else sent + median_ms
        # If the message arrived before it was lost, end its flight at the arrival time. This
        # happens when the receiver crashes while the message is still in its queue.
        if arrived_ns is not None:
            end = arrived_ns / 1e6
        elif trace._step_at(at) is not None:
            end = at if at > sent else (at_ns + 0.6) / 1e6  # before the next step
        elif reason == "by_hand" and due_ns > max(s.at_ns, at_ns):
            end = due_ns / 1e6
            way = min(0.95, max(0.05, (at - sent) / (end - sent)))
        elif reason == "sender_crashed":
            end = sent + median_ms
        flights.append(s.flight(end, reason, way))
    return flights


class StaleWrite(NamedTuple):
    """A write that reaches the resource at ``at_ms``, after a newer leader has taken over.

    ``message`` is the number of its message.
    """

    sender: int
    resource: int
    at_ms: float
    message: int
    accepted: bool


def stale_writes(trace: Trace) -> list[StaleWrite]:
    """Returns the stale writes that the resource of a workload has answered, in that order."""
    c, names = trace._columns, trace.message_kinds
    if not {"TakeOverReply", "WriteReply"} <= set(names):
        return []
    rows = _rows_of_kinds(trace, "send", "deliver")
    newest, newest_token, last_user, arrived, tokens, found = 0, 0, 0, {}, {}, []
    done_by: dict[int, int] = {}
    for row in rows[c["node"][rows] > trace.nodes].tolist():
        kind, fields = names[c["message_kind"][row]], trace._message(row) or {}
        peer, node, number = (int(c[name][row]) for name in ("peer", "node", "message"))
        if kind == "TakeOverReply":
            if fields["takeover"] > newest:
                newest = last_user = fields["takeover"]
                newest_token = fields["token"]
        elif kind == "Write":
            tokens[fields["takeover"]] = fields["token"]
            arrived[fields["job"], fields["takeover"]] = int(c["time_ns"][row]) / 1e6, number
        elif kind == "WriteReply":
            job, takeover, accepted = fields["job"], fields["takeover"], fields["accepted"]
            # The resource acknowledges a duplicate of an accepted write, but does not apply it.
            if accepted and done_by.get(job) == takeover:
                continue
            if takeover < newest and (tokens[takeover] < newest_token or takeover != last_user):
                found.append(StaleWrite(peer, node, *arrived[job, takeover], accepted))
            if accepted:
                done_by[job] = last_user = takeover
    return found
