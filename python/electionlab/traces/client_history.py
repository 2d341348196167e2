"""Collects the client requests of a `RaftLog` run, and the answers that they got.

The answers are parsed from the trace notes, in which nodes explain their decisions. Nodes do not
keep answers in their state, because the model checker would then have to distinguish states that
differ only in past answers.
"""

from __future__ import annotations

from collections import defaultdict, deque
from typing import TYPE_CHECKING, Any

import numpy as np

from electionlab._util.optional import require

if TYPE_CHECKING:
    import pandas as pd

    from electionlab.traces.trace import Trace

_COLUMNS = {
    "asked_ms": "float64", "answered_ms": "float64", "node": "int64", "request": "str",
    "value": "Int64", "outcome": "str", "entry": "Int64",
}  # fmt: skip
#: A node writes a note into the trace for each client request that it receives. This table maps the
#: note's id to the kind of request and the request's outcome so far.
_ASKED = {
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
    "answers_read_by_lease": ("read", "pending"),
    "answers_read_unchecked": ("read", "pending"),
    "delays_read_for_next_round": ("read", "pending"),
    "delays_read_for_quorum": ("read", "pending"),
    "refuses_read_not_leader": ("read", "not leader"),
    "refuses_read_handover": ("read", "refused"),
}
#: Maps the id of a trace note to (kind of request, outcome). A node writes one of these notes when
#: it answers a client. The note answers the node's oldest pending request of that kind. If the note
#: has a field `count`, it answers the oldest `count` requests.
_ANSWERED = {
    "answers_value_applied": ("value", "applied"),
    "answers_value_unknown": ("value", "unknown"),
    "answers_change_applied": ("change", "applied"),
    "answers_change_unknown": ("change", "unknown"),
    "answers_change_replaced": ("change", "refused"),
    "returns_state": ("read", "applied"),
    "abandons_reads": ("read", "not leader"),
}


def answers(trace: Trace) -> pd.DataFrame:
    """Returns the client requests of a run and their outcomes; see `electionlab.Trace.answers`."""
    require("pandas")
    import pandas as pd

    if trace.protocol.removesuffix("_with_workload") != "raft_log":
        raise ValueError(f"trace.protocol={trace.protocol!r}: must be 'raft_log'")
    columns, kinds = trace.columns, trace.row_kinds
    crash = (columns["kind"] == kinds.index("view")) & (
        columns["role"] == trace.roles.index("down")
    )
    rows: list[dict[str, Any]] = []
    waiting: dict[int, dict[str, deque[dict[str, Any]]]] = defaultdict(lambda: defaultdict(deque))
    for i in np.flatnonzero(crash | (columns["kind"] == kinds.index("note"))):
        node, now, note = int(columns["node"][i]), columns["time_ns"][i] / 1e6, trace.note(int(i))
        # A row without a note must be a crash, because the loop visits only notes and crashes. A
        # crashed node never answers its pending requests, so their outcome is unknown.
        if note is None:
            for queue in waiting.pop(node, {}).values():
                for row in queue:
                    row["outcome"] = "unknown"
            continue
        known = {"value": note.fields.get("value"), "entry": note.fields.get("index")}
        known = {name: number for name, number in known.items() if number is not None}
        if note.id in _ASKED:
            request, outcome = _ASKED[note.id]
            row = {"asked_ms": now, "node": node, "request": request, "outcome": outcome, **known}
            rows.append(row)
            if outcome == "pending":
                waiting[node][request].append(row)
            else:
                row["answered_ms"] = now
        elif note.id in _ANSWERED:
            request, outcome = _ANSWERED[note.id]
            queue = waiting[node][request]
            for _ in range(min(note.fields.get("count", 1), len(queue))):
                queue.popleft().update(known, answered_ms=now, outcome=outcome)
    return pd.DataFrame(rows, columns=list(_COLUMNS), dtype=object).astype(_COLUMNS)
