"""Reads the Raft events from an electionlab trace file, without simulating the run again.

The file's checksum is ignored, because the events are judged as they stand, even if somebody has
edited them. The file's header supplies the initial state.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Any

from electionlab._util.labels import checked_label, ranked, read_nodes
from electionlab._util.untrusted import check_nesting
from electionlab._util.validation import whole_number
from electionlab.protocols.catalog import make_protocol
from electionlab.tools.conform.record import (
    NOBODY,
    Disk,
    Gap,
    Log,
    Message,
    RaftEvent,
    Record,
    number,
)
from electionlab.tools.conform.rules import RULES
from electionlab.traces.trace import VERSION

_MESSAGE_KINDS = {
    "VoteRequest": "VoteRequest", "TransferVoteRequest": "VoteRequest", "VoteReply": "VoteReply",
    "AppendEntries": "AppendEntries", "AppendReply": "AppendReply", "Heartbeat": "Heartbeat",
    "RoundHeartbeat": "Heartbeat", "HeartbeatReply": "HeartbeatReply",
    "RoundHeartbeatReply": "HeartbeatReply", "InstallSnapshot": "InstallSnapshot",
}  # fmt: skip
_REQUIRED_FIELDS = {
    "VoteRequest": {"last_log"}, "VoteReply": {"granted"}, "AppendReply": {"success", "index"},
    "AppendEntries": {"previous", "entries", "commit"}, "InstallSnapshot": {"applied"},
}  # fmt: skip
#: Maps the id of a trace note to a pair: (the kind of change, the name of the field with the term,
#: index or node). The protocol writes these notes when a log, role or vote changes. They are needed
#: because an electionlab trace does not contain the servers' Raft logs.
_NOTES = {
    "adopts_term": ("follower", "term"),
    "leads_term": ("leader", "term"),
    "grants_vote": ("vote", "candidate"),
    "appends_configuration": ("change", "index"),
    "appends_joint_configuration": ("change", "index"),
    "appends_no_op": ("last", "index"),
    "appends_value": ("last", "index"),
    "commits_entries": ("commit", "index"),
    "stores_entries": ("accept", "index"),
    "installs_snapshot": ("accept", "index"),
    "discards_entries": ("discard", "index"),
    "answers_read_by_lease": ("read", "term"),
    "answers_read_unchecked": ("read", "term"),
    "returns_state": ("answer", "index"),
}
_ROLES = ("follower", "candidate", "leader")
_MAX_NODES = 10_240


def read(header: dict[str, Any], lines: Iterable[bytes]) -> Record:
    """Reads the rows of a trace file, given its parsed header and the remaining lines.

    Raises:
        ValueError: The trace is of another protocol, or a field has the wrong type.
    """
    line, rows, first_damaged = 1, 0, 0
    try:
        reader = _Reader(header)
        for line, text in enumerate(lines, start=2):
            try:
                check_nesting(text)
                row = json.loads(text.decode())
            except ValueError:
                # Skip a damaged line. The number of rows read then differs from the number in the
                # header, so the code below marks the recorded run as incomplete.
                if damaged := text[:1000].decode(errors="replace").strip():
                    reader.record.unread.add(line, damaged, "is damaged")
                    first_damaged = first_damaged or line
                continue
            if "format" in row:
                raise ValueError("a second trace begins here; each run needs a file of its own")
            if "checksum" not in row:
                rows += 1
                reader.add(line, row)
    except ValueError as error:
        raise ValueError(f"line {line}: {error}") from None
    except (AttributeError, LookupError, TypeError):
        raise ValueError(f"line {line}: does not follow the schema of a trace") from None
    record = reader.record
    if rows != header.get("rows"):
        signs = [record.gap] if record.gap else []
        if first_damaged:
            signs.append(Gap(first_damaged, "is damaged"))
        counted = Gap(1, f"announces more or fewer rows than the {rows:,} in the file")
        record.replayable, record.gap = False, min(signs, default=counted)
    return record


def _protocol_name(header: dict[str, Any]) -> str:
    return str(header["protocol"]["name"].removesuffix("_with_workload"))


def _initial_record(header: dict[str, Any]) -> Record:
    """Builds a `Record` that has the initial state from the trace's header, but no events yet."""
    if header.get("version") != VERSION:
        raise ValueError(f"version={header.get('version')!r}: must be {VERSION}")
    name = _protocol_name(header)
    count = whole_number("nodes", header["protocol"]["nodes"], 1, _MAX_NODES)
    config = header.get("config", {})
    nodes = read_nodes(config.get("labels") or count, _MAX_NODES)
    record = Record("electionlab", [], [str(node) for node in ranked(nodes)])
    if len(record.servers) != count:
        raise ValueError(f"nodes={count}: must be the number of labels, {len(record.servers)}")
    observed = header.get("observed")
    if observed and name in ("etcd", "hashicorp", "raft") and not observed["services"]:
        record.replayable, record.gap = False, Gap(1, "says that the run was observed from outside")
        return record
    if name not in ("raft", "raft_log"):
        raise ValueError(f"this is a trace of {name!r}; it must be one of 'raft' or 'raft_log'")
    given = header["protocol"].get("options", {})
    used = ("logs", "terms", "allow_impossible", "voters", "non_voters", "quorum")
    protocol = make_protocol(name, nodes, {key: given[key] for key in used if key in given})
    # These options name each server by its place in ``record.servers``, counted from 1.
    options = protocol.numbered().options
    learners = {record.servers[node - 1] for node in options["non_voters"]}
    members = [record.servers[node - 1] for node in options.get("voters", ())] or record.servers
    voters = [server for server in members if server not in learners]
    record.voters = tuple(voters), ()
    if "unsafe" not in options["quorum"]:
        record.quorum = options["quorum"]
    highest = max((terms[-1] for terms in options["logs"] if terms), default=0)
    for place, server in enumerate(record.servers):
        log = Log()
        for term in options["logs"][place] if options["logs"] else ():
            log = log.extended(log.last + 1, term)
        term = options["terms"][place] if options["terms"] else highest
        record.disks[server] = Disk(term, NOBODY, log)
    if (leader := config.get("initial_leader")) is not None:
        if checked_label("initial_leader", leader) not in protocol.labels:
            raise ValueError(f"initial_leader={leader!r}: must be one of the nodes")
        record.leader = str(leader)
        record.commit = int(name == "raft_log" and not options["logs"])
        term = 1 + max(disk.term for disk in record.disks.values())
        for server in {*voters, *learners}:
            log = Log().extended(1, term) if record.commit else record.disks[server].log
            record.disks[server] = Disk(term, record.leader, log)
    return record


class _Reader:
    def __init__(self, header: dict[str, Any]) -> None:
        self.record = _initial_record(header)
        self._has_labels = bool(header.get("config", {}).get("labels"))
        setup = json.dumps(header)
        if re.search(r'"action": "(set_state|send)"', setup):
            self.record.doubt = 1, "states or messages in this run were made by hand"
        # The protocol named "raft" implements only elections, so its servers' logs never change.
        self._static_logs = bool(self.record.disks) and _protocol_name(header) == "raft"
        #: For each server, the trace row of the latest message delivered to it. That row shows the
        #: server's state after it handled the message.
        self._last_deliveries: dict[str, dict[str, Any]] = {}
        self._durable_kinds = {"VoteReply", "AppendReply", "AppendEntries"}
        if '"vote_requests_wait_for_disk": false' not in setup:
            self._durable_kinds.add("VoteRequest")
        self._step = self._time = 0
        self._sent_numbers: set[int | None] = set()
        self._election_winners = {self.record.leader}
        #: Each server's disk writes since its last start, as (completion time, line in the trace
        #: file).
        self._writes: dict[str, list[tuple[int, int]]] = {s: [(0, 0)] for s in self.record.servers}
        #: Maps each server that lost its disk to its restart event. The server counts as crashed
        #: until it reports a term again. Its entry is then removed.
        self._diskless_restarts: dict[str, RaftEvent] = {}
        self._changes_without_voters: dict[tuple[int | None, int], RaftEvent] = {}

    def _note_gap(self, line: int, what: str = "lacks a field") -> None:
        self.record.gap = self.record.gap or Gap(line, what)
        self.record.replayable &= what != "lacks a field"

    def _server(self, fields: dict[str, Any], name: str) -> str:
        """Returns the server that the field ``name`` names, or `NOBODY` if the field is absent."""
        if fields.get(name) is None:
            return NOBODY
        return str(checked_label(name, fields[name]) if self._has_labels else number(fields, name))

    def add(self, line: int, row: dict[str, Any]) -> None:
        kind, step, time = row.get("kind"), number(row, "step"), row.get("time_ns")
        if kind is None or step is None or type(time) is not int:
            self._note_gap(line)
            time = None
        else:
            if step - self._step not in (0, 1) or time < self._time:
                self._note_gap(line, "does not directly follow the row before it")
            self._step, self._time = step, time
        e = RaftEvent(line, self._server(row, "node"), time=time)
        if e.server not in self._writes:
            if "node" not in row and kind in ("send", "deliver", "view", "note", "write"):
                self._note_gap(line)
            return
        if not self._fill_event(e, kind, row):
            return
        if self._static_logs:
            log = self.record.disks[e.server].log
            e.last, e.last_term = log.last, log.term_at(log.last)
        if e.server in self._diskless_restarts and e.term:
            self._diskless_restarts.pop(e.server).kind = "restart"
        self.record.events.append(e)

    def _fill_event(self, e: RaftEvent, kind: str | None, row: dict[str, Any]) -> bool:
        """Fills in an event from a trace row, and returns whether the event is worth keeping."""
        if kind in ("view", "leader", "send"):
            if "role" not in row or "epoch" not in row:
                self._note_gap(e.line)
            elif row["role"] in _ROLES:
                e.role, e.term = row["role"], number(row, "epoch") or None
            if kind == "leader" and e.server not in self._election_winners:
                self._note_gap(e.line, "lacks the note that belongs to it")
        if kind == "deliver":
            self._last_deliveries[e.server] = row
        if kind in ("send", "deliver"):
            return self._read_message(e, kind == "send", row)
        if kind == "note":
            return self._read_note(e, row)
        if kind == "action":
            return self._read_action(e, row)
        if kind == "write":
            e.kind = "write"
            self._writes[e.server].append((number(row, "other_ns") or self._time, e.line))
        elif kind == "violation" and "note" not in row and row.get("invariant") in RULES:
            # The simulator reported a broken invariant. Ignore reports that have a "note" field.
            # They say that there were two leaders, and the check finds this in the other trace rows
            # anyway.
            e.kind, e.detail = "broken", row["invariant"]
        return e.kind != "state" or e.role is not None

    def _read_action(self, e: RaftEvent, row: dict[str, Any]) -> bool:
        action, writes = row.get("action"), self._writes[e.server]
        if action is None:
            self._note_gap(e.line)
        if action == "crash":
            e.kind = "crash"
            writes[:] = [(0, max(line for done, line in writes if done <= max(self._time, 0)))]
        elif action == "restart" and row.get("role", "down") == "down":
            if row.get("fields", {}).get("lose_disk"):
                writes[:] = [(0, -1)]
            e.kind, e.detail = "restart", writes[-1][1]
            if e.detail == -1 and not self._static_logs:
                e.kind = "crash"
                self._diskless_restarts.setdefault(e.server, e)
        return e.kind != "state"

    def _read_note(self, e: RaftEvent, row: dict[str, Any]) -> bool:
        if "note" not in row or "epoch" not in row:
            self._note_gap(e.line)
        if row.get("note") not in _NOTES:
            return False
        what, field = _NOTES[row["note"]]
        fields = row.get("fields", {})
        value: Any = (self._server if what == "vote" else number)(fields, field)
        if value in (None, NOBODY):
            self._note_gap(e.line)
            return False
        after = row if what in ("last", "change") else self._last_deliveries.get(e.server, {})
        if "step" in row and row["step"] == after.get("step"):
            leads = row.get("role") == after.get("role") == "leader"
            if leads or after is not row:
                e.term, e.role = number(after, "epoch") or None, "leader" if leads else None
        if what in _ROLES:
            e.role, e.term = what, value
            if what == "leader":
                self._election_winners.add(e.server)
        elif what == "vote":
            e.vote = value
        elif what in ("last", "commit"):
            setattr(e, what, value)
        elif what == "change":
            # The trace note about a membership change does not list the new voters. They are filled
            # in later, from the first message that carries this log entry.
            e.kind, e.last = what, value
            self._changes_without_voters[number(row, "epoch"), value] = e
        else:
            e.kind, e.detail = what, value
        return True

    def _read_message(self, e: RaftEvent, sends: bool, row: dict[str, Any]) -> bool:
        kind, fields = _MESSAGE_KINDS.get(row.get("message_kind", "")), row.get("fields", {})
        if kind is None and "message_kind" in row:
            return False
        peer, term = str(row.get("peer", NOBODY)), number(fields, "term")
        if kind is None or term is None or peer not in self._writes:
            self._note_gap(e.line)
            return False
        # Skip the heartbeats of a failure detector, which have no term and are not part of Raft.
        if term == 0:
            return False
        end = fields.get("last_log", fields.get("previous", {"term": None, "index": None}))
        if (
            "message" not in row
            or not _REQUIRED_FIELDS.get(kind, set()) <= fields.keys()
            or len(end) < 2
        ):
            self._note_gap(e.line)
        entries = fields.get("entries", fields.get("applied", ()))
        ok = fields.get("granted", fields.get("success"))
        m = Message(
            kind,
            e.server if sends else peer,
            peer if sends else e.server,
            term,
            None if ok is None else bool(ok),
            number(fields if "index" in fields else end, "index"),
            number(end, "term"),
            len(entries),
            len(entries) if "applied" in fields else number(fields, "commit"),
            number(row, "message"),
        )
        e.kind, e.message, e.durable = (
            "send" if sends else "receive",
            m,
            kind in self._durable_kinds,
        )
        if not sends:
            if m.number not in self._sent_numbers:
                self._note_gap(e.line, "receives a message that no earlier line sends")
            return True
        if m.number in self._sent_numbers and m.number is not None:
            # Skip this row, because the network duplicated the message and the first copy was
            # already read.
            return False
        self._sent_numbers.add(m.number)
        for index, entry in enumerate(
            entries if self._changes_without_voters else (), start=(m.at or 0) + 1
        ):
            members = entry.get("members") or {}
            halves = [tuple(map(str, members.get(half, "?"))) for half in ("voters", "old_voters")]
            change = self._changes_without_voters.pop((entry.get("term"), index), None)
            if change and halves[0] and {*halves[0], *halves[1]} <= self._writes.keys():
                change.detail = tuple(halves)
        return True
