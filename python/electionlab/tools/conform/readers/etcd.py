"""Reads the state trace that go.etcd.io/raft/v3 writes when it is built with ``-tags=with_tla``."""

from __future__ import annotations

import collections
import json
import re
from collections.abc import Iterable
from typing import Any

from electionlab._util.untrusted import MAX_TEXT, check_nesting, shown
from electionlab.tools.conform.record import (
    FROM_LEADER,
    NOBODY,
    Gap,
    Message,
    RaftEvent,
    Record,
    Voters,
    in_order,
    number,
)
from electionlab.tools.conform.unread import Unread

_ROLES = {
    "StateFollower": "follower", "StatePreCandidate": "follower", "StateCandidate": "candidate",
    "StateLeader": "leader",
}  # fmt: skip
_MESSAGE_KINDS = {
    "MsgVote": "VoteRequest", "MsgVoteResp": "VoteReply", "MsgApp": "AppendEntries",
    "MsgAppResp": "AppendReply", "MsgHeartbeat": "Heartbeat", "MsgHeartbeatResp": "HeartbeatReply",
    "MsgSnap": "InstallSnapshot",
}  # fmt: skip
_EVENT_KINDS = {"ChangeConf": "change", "BecomeLeader": "elected"}
#: Only these etcd trace events may show that a server's Raft log has grown since its previous
#: event. If any other event shows a longer log, trace lines are missing.
_EVENTS_THAT_GROW_LOG = ("SendAppendEntriesResponse", "ApplyConfChange")
#: Each key is an etcd trace event that can happen only after a reply has arrived. Its value starts
#: with the kind of reply. The remaining items are the events that may directly precede the key in a
#: complete trace.
_CAUSES = {
    "BecomeLeader": ("VoteReply", "ReceiveRequestVoteResponse"),
    "Commit": ("AppendReply", "ReceiveAppendEntriesResponse", "ApplyConfChange"),
}
#: A single wrong trace line can make the reader report up to this many gaps. If the reader finds
#: more gaps, it assumes that even a restart may be missing from the trace.
_FEW_GAPS = 2
#: A part of every trace line. The tag alone would not do, because a damaged line may have lost it.
_TRACE_MARK = re.compile(rb'"trace"|"event": ?\{')


def read(lines: Iterable[bytes]) -> Record:
    """Reads an etcd state trace from the JSON lines whose "tag" field is "trace".

    Raises:
        ValueError: A field has the wrong type.
    """
    reader, unread, cut_line = _Reader(), Unread(), 0

    def skip(line: int, text: bytes, reason: str) -> None:
        if not text.isspace():
            unread.add(line, text[:1000].decode(errors="replace").strip(), reason)

    for line, text in enumerate(lines, start=1):
        may_be_cut = text.startswith(b"{") and not text.endswith(b"\n")
        if not (may_be_cut or _TRACE_MARK.search(text)):
            skip(line, text, "is not tagged 'trace'")
            continue
        if len(text) > MAX_TEXT:
            reader.gaps.append(Gap(line, "is too long"))
            skip(line, text, "is too long")
            continue
        # Skip any text that a log collector or "go test" has put in front of the JSON.
        start = max(0, text.find(b"{"))
        try:
            check_nesting(text[start:])
            row = json.loads(text[start:].decode(errors="replace"))
        except ValueError:
            # A line without a newline is the last one, so no later event can depend on it.
            if text.endswith(b"\n"):
                reader.gaps.append(Gap(line, "is damaged"))
            else:
                cut_line = line
            skip(line, text, "is damaged")
            continue
        if isinstance(row, dict) and row.get("tag") == "trace":
            try:
                reader.add(line, row)
            except ValueError as error:
                raise ValueError(f"line {line}: {error}") from None
            except (AttributeError, KeyError, TypeError):
                raise ValueError(
                    f"line {line}: must have an object 'event' with 'name' and 'nid', in which "
                    "'state' and 'msg' are objects and 'conf' is two lists"
                ) from None
        else:
            skip(line, text, "is not tagged 'trace'")
    servers = in_order(set(reader.names.values()))
    record = Record("etcd", reader.events, servers, replayable=reader.replayable, unread=unread)
    record.may_lack_restart = len(reader.gaps) > _FEW_GAPS or reader.may_hide_restart
    record.cut_line = cut_line
    record.gap = min(reader.gaps, default=None)
    if line := _second_cluster_line(reader.events):
        advice = "so give each cluster a file of its own"
        record.doubt = line, f"a second cluster seems to begin at line {line}, {advice}"
    return record


def _second_cluster_line(events: list[RaftEvent]) -> int:
    """Returns the line number at which a second cluster's trace seems to begin, or 0.

    A second cluster is assumed if an entirely different set of voters appears, or if all servers
    restart in term 0.
    """
    members: set[str] = set()
    active: set[str] = set()
    started: dict[str, int] = {}
    blank: set[str] = set()
    for e in events:
        if e.message:
            if e.voters and members and members.isdisjoint(e.voters[0] + e.voters[1]):
                return e.line
            members.update(*e.voters or ())
            active.add(e.server)
            started.pop(e.server, None)
            blank.discard(e.server)
        elif e.kind == "restart" and e.server in active:
            started.setdefault(e.server, e.line)
            if e.term == 0:
                blank.add(e.server)
            if len(blank) == len(active) > 1:
                return min(started.values())
    return 0


class _Reader:
    """Collects the events of an etcd trace, and any evidence of missing lines."""

    def __init__(self) -> None:
        self.events: list[RaftEvent] = []
        self.names = {"0": NOBODY}
        self.gaps: list[Gap] = []
        self.replayable, self.may_hide_restart = True, False
        self._known_configurations: dict[Any, Voters] = {}
        self._starting_servers: set[str] = set()
        self._previous_events: dict[str, RaftEvent] = {}
        # Maps each server to the request that it has received but not yet answered. A flag next to
        # the request says whether Raft requires an answer.
        self._unanswered_requests: dict[str, tuple[Message, bool]] = {}
        self._highest_commit = 0
        self._sent_messages: set[Message] = set()
        self._sent_requests: set[tuple[bool, str, str, int]] = set()
        #: The granted votes and successful append replies that were sent but have not arrived. The
        #: key is (kind, receiver, term).
        self._replies_in_flight: dict[tuple[Any, ...], set[Message]] = collections.defaultdict(set)
        self._last_event_name: dict[str, str] = {}

    def _server_name(self, value: Any) -> str:
        if value not in self.names:
            if not isinstance(value, str) or not value or shown(value, 40) != value:
                raise ValueError(f'{value!r}: the id of a server must be short text, such as "1"')
            self.names[value] = value
        return self.names[value]

    def add(self, line: int, row: dict[str, Any]) -> None:
        fields, time = row["event"], row.get("ts")
        name, state = fields["name"], fields.get("state") or {}
        e = RaftEvent(
            line,
            self._server_name(fields["nid"]),
            _EVENT_KINDS.get(name, "state"),
            time if isinstance(time, (int, float)) else None,
            number(state, "term"),
            _ROLES.get(fields.get("role")),
            self._server_name(state["vote"]) if "vote" in state else None,
            number(state, "commit"),
            number(fields, "log"),
        )
        if e.server == NOBODY:
            raise ValueError("nid='0': must be the id of a server")
        new, old = fields.get("conf") or ((), ())
        if new:
            key = tuple(new), tuple(old or ())
            if key not in self._known_configurations:
                if "0" in key[0] + key[1]:
                    raise ValueError("conf has the voter '0': must list the ids of servers")
                self._known_configurations[key] = (
                    tuple(map(self._server_name, new)),
                    tuple(map(self._server_name, key[1])),
                )
            e.voters = self._known_configurations[key]
        if None in (e.term, e.role, e.vote, e.commit, e.last):
            self._note_missing_field(e)
        if name.startswith(("Send", "Receive")):
            self._read_message(e, name.startswith("Send"), fields.get("msg") or {})
        self._compare_with_previous(e, name, fields.get("role"))
        if name in _CAUSES:
            kind, *causes = _CAUSES[name]
            if (
                self._last_event_name.get(e.server) not in causes
                and self._replies_in_flight[kind, e.server, e.term]
            ):
                self.gaps.append(Gap(line, "reacts to an answer that no line receives"))
        self._last_event_name[e.server] = name
        self._highest_commit = max(self._highest_commit, e.commit or 0)
        self.events.append(e)

    def _note_missing_field(self, e: RaftEvent) -> None:
        self.replayable = False
        self.gaps.append(Gap(e.line, "lacks a field"))

    def _read_message(self, e: RaftEvent, sends: bool, msg: dict[str, Any]) -> None:
        kind, term = _MESSAGE_KINDS.get(msg.get("type", "")), number(msg, "term")
        other = self._server_name(msg.get("to" if sends else "from", "0"))
        if kind is None or term is None or other == NOBODY:
            return self._note_missing_field(e)
        head = (kind, e.server, other, term) if sends else (kind, other, e.server, term)
        index, log_term = number(msg, "index"), number(msg, "logTerm")
        entries, commit = number(msg, "entries"), number(msg, "commit")
        ok = not msg["reject"] if isinstance(msg.get("reject"), bool) else None
        needed: tuple[Any, ...] = ()
        if kind == "AppendEntries":
            m = Message(*head, None, index, log_term, entries or 0, commit)
            needed = index, log_term, entries, commit
        elif kind == "AppendReply":
            m, needed = Message(*head, ok, index), (ok, index)
        elif kind == "Heartbeat":
            # A heartbeat implies that the follower's log matches the leader's log up to the commit
            # index, so use the commit index as the message's log index `at`.
            m, needed = Message(*head, at=commit, commit=commit), (commit,)
        elif kind == "InstallSnapshot":
            m, needed = Message(*head, entries=entries or 0, commit=entries), (entries,)
        elif kind == "VoteRequest":
            m, needed = Message(*head, None, index, log_term), (index, log_term)
        elif kind == "VoteReply":
            m, needed = Message(*head, ok), (ok,)
            if sends and ok and other != e.server:
                # Ignore the vote in this trace line, because it is out of date. When etcd grants a
                # vote, it logs the reply before it updates its `vote` field.
                e.vote = None
        else:
            m = Message(*head)
        e.kind, e.message = "send" if sends else "receive", m
        # A message is `durable` if its sender writes its state to disk before sending it. In etcd,
        # only vote replies and append replies are durable. A leader's replies to other servers are
        # not, because a leader may send before its disk write ends.
        e.durable = kind in ("VoteReply", "AppendReply") and (
            e.role != "leader" or other == e.server
        )
        if None in needed:
            self._note_missing_field(e)
        return self._pair_message(e, m)

    def _pair_message(self, e: RaftEvent, m: Message) -> None:
        """Matches a received message with its send event, and a reply with its request.

        A message without its counterpart is recorded as a sign that lines are missing.
        """
        if e.kind == "receive":
            if m not in self._sent_messages:
                self.gaps.append(Gap(e.line, "receives a message that no earlier line sends"))
            if self._unanswered_requests.pop(e.server, (m, False))[1]:
                self.gaps.append(Gap(e.line, "follows a request that has no answer"))
            if not m.kind.endswith("Reply"):
                is_current = m.term >= (e.term or 0) and e.role != "leader"
                self._unanswered_requests[e.server] = m, m.kind in FROM_LEADER and is_current
        elif m.kind.endswith("Reply") and m.receiver != e.server:
            request, _ = self._unanswered_requests.pop(e.server, (None, False))
            if request is None or not self._is_answer_to(m, request):
                self.gaps.append(Gap(e.line, "answers a request that no line receives"))
        elif not m.kind.endswith("Reply"):
            self._sent_requests.add((m.kind == "VoteRequest", m.sender, m.receiver, m.term))
        self._sent_messages.add(m)
        if m.ok and m.sender != m.receiver:
            replies = self._replies_in_flight[m.kind, m.receiver, m.term]
            (replies.add if e.kind == "send" else replies.discard)(m)

    def _is_answer_to(self, reply: Message, request: Message) -> bool:
        """Whether ``reply`` can be the answer to ``request``, the last request received.

        If the result is False, the reply belongs to another request, and the trace lacks the line
        in which that request arrived.
        """
        votes = reply.kind == "VoteReply"
        if reply.receiver != request.sender or votes != (request.kind == "VoteRequest"):
            return False
        if reply.term == request.term or (reply.kind == "AppendReply" and not reply.at):
            return True
        return (votes, request.sender, request.receiver, reply.term) not in self._sent_requests

    def _compare_with_previous(self, e: RaftEvent, name: str, role: str | None) -> None:
        """Detects restarts and missing lines by comparing a server's consecutive events."""
        before, starting = self._previous_events.get(e.server), e.server in self._starting_servers
        self._previous_events[e.server] = e
        loads = name == "ApplyConfChange" and e.term == 0 and (before is None or before.term != 0)
        if name == "InitState" or loads:
            # The server is starting and has not yet loaded its term and vote from disk, so ignore
            # the values in this line.
            e.kind, e.term, e.vote, e.commit = "restart", None, None, None
            self._starting_servers.add(e.server)
            self._unanswered_requests.pop(e.server, None)
        elif starting:
            self._starting_servers.remove(e.server)
            if name == "BecomeFollower":
                e.kind = "restart"
            else:
                self.gaps.append(Gap(e.line, "follows an unfinished start"))
        elif before is None:
            if e.role != "follower":
                self.gaps.append(Gap(e.line, "begins in the middle of a run"))
        elif change := self._unannounced_change(before, e, name, role):
            self.gaps.append(Gap(e.line, f"shows {change} that no event announced"))
            lost = e.role != before.role or e.voters != before.voters
            self.may_hide_restart |= lost and e.role == "follower"

    def _unannounced_change(
        self, before: RaftEvent, e: RaftEvent, name: str, role: str | None
    ) -> str:
        if name not in _EVENTS_THAT_GROW_LOG and (e.last or 0) > (before.last or 0):
            return "entries"
        if e.voters != before.voters and "ApplyConfChange" not in (
            name,
            self._last_event_name[e.server],
        ):
            return "voters"
        if not name.startswith("Become") and role != "StatePreCandidate":
            newer = (e.term or 0) > (before.term or 0) and e.role != "leader"
            if newer or e.role != before.role:
                return "a new term or role"
        catches_up = (before.commit or 0) < (e.commit or 0) <= self._highest_commit
        return "a commit" if catches_up and name not in (*_EVENTS_THAT_GROW_LOG, "Commit") else ""
