"""Collects the client requests of a `RaftLog` run, and the answers that they got.

The answers are parsed from the notes that nodes write to the trace. Nodes do not keep answers in
their state, because the model checker would then have to distinguish states that differ only in
past answers.
"""

from __future__ import annotations

import re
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
_ASKED = re.compile(
    r"(?:appends|accepts|delays|answers|refuses) the (?P<request>value|change|read)\b"
    r"(?: (?P<value>-?\d+))?(?: as entry (?P<entry>\d+))?"
)
#: Maps the pattern of a note in the trace to an outcome. A matching note gives that outcome to the
#: node's oldest unanswered request of that kind, or to `count` of them.
_ANSWERED = {
    r"answers that the (?P<request>\w+) .*applied as entry (?P<entry>\d+)": "applied",
    r"answers that the (?P<request>\w+) .*may or may not commit": "unknown",
    r"answers that the (?P<request>change) is replaced": "refused",
    r"returns the state at entry (?P<entry>\d+) to the readers \((?P<count>\d+)": "applied",
    r"leaves (?P<count>\d+) reads unanswered": "not leader",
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
        node, now, text = int(columns["node"][i]), columns["time_ns"][i] / 1e6, trace.text(int(i))
        if crash[i]:
            for queue in waiting.pop(node, {}).values():
                for row in queue:
                    row["outcome"] = "unknown"
        elif asked := _ASKED.match(text):
            rows.append({"asked_ms": now, "node": node, "outcome": "pending", **_fields(asked)})
            if text.startswith("refuses"):
                outcome = "not leader" if text.endswith("not the leader") else "refused"
                rows[-1].update(answered_ms=now, outcome=outcome)
            else:
                waiting[node][asked["request"]].append(rows[-1])
        for pattern, outcome in _ANSWERED.items():
            if answered := re.match(pattern, text):
                fields = _fields(answered)
                queue = waiting[node][fields.get("request", "read")]
                for _ in range(min(fields.get("count", 1), len(queue))):
                    queue.popleft().update(fields, answered_ms=now, outcome=outcome)
    return pd.DataFrame(rows, columns=list(_COLUMNS), dtype=object).astype(_COLUMNS)


def _fields(match: re.Match[str]) -> dict[str, Any]:
    found = match.groupdict().items()
    return {name: text if name == "request" else int(text) for name, text in found if text}
