"""Converts the recorded events around a violation to a trace, for the plots and the debugger."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from electionlab._util.text import wrapped
from electionlab.tools.conform.record import FROM_LEADER, NOBODY, Message, RaftEvent, Record
from electionlab.tools.conform.spec import MAX_SERVERS
from electionlab.traces.observed import Recorder

#: What a plot shows about one server: its role, its term, and the leader that it last heard from.
_View = tuple[str, int, str]
_NS_PER_MS = 1_000_000
_NEVER_NS = 10**15
_MESSAGE_KINDS = ("VoteRequest", "VoteReply", *FROM_LEADER, "AppendReply", "HeartbeatReply")


class Excerpt:
    """A part of a recorded run, converted to a trace that can be plotted.

    The events are placed 1 ms apart, because the servers' own timestamps may be skewed.

    Args:
        record: The whole record.
        marked: The lines that must be shown. If there are none, the end of the record is shown.
        line: The line that breaks a rule, if any.
        reason: The explanation of that violation.
        size: How many events to show before each marked line.

    Attributes:
        shown: The events; the first one is at 1 ms.
        servers: The names of the trace's nodes.
    """

    def __init__(
        self, record: Record, marked: Sequence[int], line: int | None, reason: str, size: int
    ) -> None:
        if len(record.servers) > MAX_SERVERS:
            raise ValueError(f"a record with more than {MAX_SERVERS} servers cannot be drawn")
        self.marked, self.line, self.servers = marked, line, record.servers
        self._nodes = {server: node for node, server in enumerate(self.servers, start=1)}
        events = _notable_events(record, marked)
        ends = [i for i, (e, _) in enumerate(events) if e.line in marked] or [len(events) - 1]
        places = {i for end in ends for i in range(max(0, end - size), end + 1)}
        self.shown = [events[i][0] for i in sorted(places)]
        names = [f"server {name}" for name in self.servers]
        self._rows = Recorder(
            "raft", len(names), {"server": "Raft"}, messages=_MESSAGE_KINDS, names=names
        )
        self._send_rows: dict[Message, tuple[int, int]] = {}
        self._arrival_lines = {e.message: e.line for e in self.shown if e.kind == "receive"}
        # Show every server as a follower at first, because even a server without any recorded
        # events was presumably running.
        views = dict.fromkeys(self.servers, ("follower", 0, NOBODY))
        now = 0
        for place, (e, view) in enumerate(events[: ends[-1] + 1]):
            if place in places:
                self._flush_views(now, views)
                now += _NS_PER_MS
                self._add_event(now, e, view)
                if e.line == line:
                    # Wrap the explanation, because the debugger's log pane is narrow.
                    for i, part in enumerate(wrapped(reason, 48, split_words=True)):
                        kind = "note" if i else "violation"
                        self._rows.add(now, kind, node=self._nodes[e.server], text=part)
            else:
                views[e.server] = view
        self.trace = self._rows.trace(now + 2 * _NS_PER_MS)

    def steps(self) -> dict[int, int]:
        """Maps each highlighted line of the input file to the number of its step in the trace."""
        columns = self.trace.columns
        return {
            e.line: int(columns["step"][columns["time_ns"] <= place * _NS_PER_MS][-1])
            for place, e in enumerate(self.shown, start=1)
            if e.line in self.marked
        }

    def _flush_views(self, now: int, views: dict[str, _View]) -> None:
        """Writes the roles and terms in ``views`` to the trace, and then empties ``views``."""
        for server, (role, term, leader) in views.items():
            node = self._nodes[server]
            self._rows.view(now, node, role, self._nodes.get(leader, 0), min(term, 2**63 - 1))
        views.clear()

    def _add_event(self, now: int, e: RaftEvent, view: _View) -> None:
        node, m = self._nodes[e.server], e.message
        if m and e.kind == "receive" and m.sender != m.receiver:
            number, left = self._send_rows.get(m, (e.line, now - _NS_PER_MS // 2))
            about = {"message": number, "message_kind": m.kind, "fields": _message_fields(m)}
            if m not in self._send_rows:
                self._rows.add(left, "send", node=self._nodes[m.sender], peer=node, **about)
            self._rows.add(
                now, "deliver", node=node, peer=self._nodes[m.sender], other_ns=left, **about
            )
        if e.kind == "restart":
            self._flush_views(now - _NS_PER_MS // 2, {e.server: ("down", 0, NOBODY)})
        self._rows.add(now, "note", node=node, text=f"line {e.line}: {_describe_state(e)}")
        self._flush_views(now, {e.server: view})
        if m and e.kind == "send" and m.sender != m.receiver:
            self._send_rows[m] = e.line, now
            # If the excerpt does not include a message's arrival, draw the message as still in
            # flight.
            due = None if self._arrival_lines.get(m, 0) > e.line else _NEVER_NS
            self._rows.add(
                now,
                "send",
                node=node,
                peer=self._nodes[m.receiver],
                message=e.line,
                message_kind=m.kind,
                fields=_message_fields(m),
                other_ns=due,
            )


def _notable_events(record: Record, marked: Sequence[int]) -> list[tuple[RaftEvent, _View]]:
    """Returns the events worth showing, each with its server's state after the event.

    The state is the role, the term and the leader.
    """
    views: dict[str, _View] = {}
    found = []
    for e in record.events:
        role, term, leader = before = views.get(e.server, ("follower", 0, NOBODY))
        if e.kind == "restart" or e.term not in (None, term):
            role, leader = "follower", NOBODY
        role = "down" if e.kind == "crash" else e.role or role
        term = term if e.term is None else e.term
        if e.message and e.message.kind in FROM_LEADER and e.message.term == term:
            leader = e.message.sender
        if role == "leader" or leader == e.server:
            leader = e.server if role == "leader" else NOBODY
        view = views[e.server] = role, term, leader
        travels = e.message is not None and e.message.sender != e.message.receiver
        restarts = e.kind == "restart" and e.term is not None and term > 0
        if travels or restarts or view != before or e.line in marked:
            found.append((e, view))
    return found


def _message_fields(m: Message) -> dict[str, Any]:
    fields = {
        "term": m.term,
        "granted" if m.kind == "VoteReply" else "accepted": m.ok,
        "index": m.at,
        "log_term": m.at_term,
        "entries": m.entries or None,
        "commit": m.commit,
    }
    return {name: value for name, value in fields.items() if value is not None}


def _describe_state(e: RaftEvent) -> str:
    fields = {"term": e.term, "vote": e.vote or None, "last index": e.last, "commit": e.commit}
    shown = [f"{name} {value}" for name, value in fields.items() if value is not None]
    return ", ".join([f"server {e.server}", *shown])
