"""Collects the client requests of a `RaftLog` run, and the answers that they got.

The answers are read from the trace notes, in which nodes explain their decisions. Nodes do not
keep answers in their state, because the model checker would then have to distinguish states that
differ only in past answers.

Each pending request has a key at its node, and the note that answers it names the same key. The key
of a value is the index of its entry. The key of a read is the first round of heartbeats that can
confirm it. A membership change needs no key, because a node carries out only one at a time.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

import numpy as np

from electionlab.traces import tables

if TYPE_CHECKING:
    import pandas as pd

    from electionlab.traces.trace import Note, Trace

_COLUMNS = {
    "id": "int64", "asked_ms": "float64", "answered_ms": "float64", "node": tables.NODE,
    "request": "str", "value": "object", "outcome": "str", "entry": "Int64",
}  # fmt: skip
#: A node writes a note into the trace for each client request that it receives. This table maps the
#: note's id to the kind of request and the request's outcome so far.
_REQUEST_NOTES = {
    "appends_value": ("value", "pending"),
    "refuses_value_not_leader": ("value", "not leader"),
    "refuses_value_handover": ("value", "refused"),
    "accepts_change": ("change", "pending"),
    "refuses_change_not_leader": ("change", "not leader"),
    "refuses_change_handover": ("change", "refused"),
    "refuses_change_in_progress": ("change", "refused"),
    "refuses_change_no_leader_left": ("change", "refused"),
    "refuses_change_quorum": ("change", "refused"),
    "refuses_change_unknown_node": ("change", "refused"),
    "answers_read_by_lease": ("read", "applied"),
    "answers_read_unchecked": ("read", "applied"),
    "delays_read_for_next_round": ("read", "pending"),
    "delays_read_for_quorum": ("read", "pending"),
    "refuses_read_not_leader": ("read", "not leader"),
    "refuses_read_handover": ("read", "refused"),
}
#: Maps the id of a trace note to (kind of request, outcome). A node writes one of these notes when
#: it answers pending requests.
_ANSWER_NOTES = {
    "answers_value_applied": ("value", "applied"),
    "answers_value_unknown": ("value", "unknown"),
    "answers_change_applied": ("change", "applied"),
    "answers_change_unknown": ("change", "unknown"),
    "answers_change_replaced": ("change", "refused"),
    "answers_queued_reads": ("read", "applied"),
    "abandons_reads": ("read", "not leader"),
}
Row = dict[str, Any]


def _take_answered_request(pending: dict[int, list[Row]], note: Note) -> list[Row]:
    """Removes and returns the requests that a note answers. ``pending`` has them by key."""
    if "value" in note.fields:
        keys = [note.fields["index"]]
    elif "round" in note.fields:
        keys = [key for key in pending if key <= note.fields["round"]]
    else:
        keys = list(pending)
    return [row for key in keys for row in pending.pop(key, ())]


def answers(trace: Trace) -> pd.DataFrame:
    """Returns the client requests of a run and their outcomes; see `electionlab.Trace.answers`."""
    if trace._declared("family") != "raft" or "AppendEntries" not in trace.message_kinds:
        raise ValueError(f"trace.protocol={trace.protocol!r}: must be 'raft_log' or use its notes")
    columns, kinds = trace._columns, trace._row_kinds
    crash = (columns["kind"] == kinds.index("view")) & (
        columns["role"] == trace._roles.index("down")
    )
    rows: list[Row] = []
    # The pending requests by node and kind of request, and then by key.
    pending: dict[tuple[int, str], dict[int, list[Row]]] = defaultdict(dict)
    # The reads that the current event has answered, until a note says which entry they saw.
    reads: list[Row] = []
    for i in np.flatnonzero(crash | (columns["kind"] == kinds.index("note"))):
        node, now, note = int(columns["node"][i]), columns["time_ns"][i] / 1e6, trace._note(int(i))
        # A row without a note must be a crash, because the loop visits only notes and crashes. A
        # crashed node never answers its pending requests, so their outcome is unknown.
        if note is None:
            for request in ("value", "change", "read"):
                for waiting in pending.pop((node, request), {}).values():
                    for row in waiting:
                        row["outcome"] = "unknown"
            continue
        fields, answered = note.fields, []
        if note.id in _REQUEST_NOTES:
            request, outcome = _REQUEST_NOTES[note.id]
            row = {"id": note.step, "asked_ms": now, "node": note.node, "request": request}
            row |= {"value": fields.get("value"), "outcome": outcome, "entry": fields.get("index")}
            rows.append(row)
            if outcome == "pending":
                key = fields.get("index", fields.get("round", 0))
                pending[node, request].setdefault(key, []).append(row)
            else:
                answered = [row]
        elif note.id in _ANSWER_NOTES:
            request, outcome = _ANSWER_NOTES[note.id]
            answered = _take_answered_request(pending[node, request], note)
        elif note.id == "returns_state":
            # This note follows the answers to reads in the same event, and says what they saw.
            while reads:
                reads.pop()["entry"] = fields["index"]
        for row in answered:
            row.update(answered_ms=now, outcome=outcome, entry=fields.get("index"))
            if (request, outcome) == ("read", "applied"):
                reads.append(row)
    return tables.table(trace, [[row.get(name) for name in _COLUMNS] for row in rows], _COLUMNS)
