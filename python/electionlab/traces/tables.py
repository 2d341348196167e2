"""Builds the pandas tables of a trace: its rows, messages, votes and leaders.

The methods of `electionlab.Trace` document the tables.
"""

from __future__ import annotations

import collections
import json
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._util.ballot import Ballot
from electionlab._util.validation import no_such
from electionlab.traces import timeline
from electionlab.traces import votes as voting

if TYPE_CHECKING:
    import pandas as pd

    from electionlab.traces.trace import Trace

#: Stands for the type of a column that holds labels of nodes.
NODE = "node"
_NULLABLE_DTYPES = {bool: "boolean", int: "Int64", float: "float64", str: "str", Ballot: "str"}


def table(trace: Trace, rows: Sequence[Sequence[Any]], types: Mapping[str, str]) -> pd.DataFrame:
    """Builds a table from rows. ``types`` maps each column's name to its pandas type or `NODE`.

    None becomes a missing value. The column ``epoch`` also appears under the protocol's own word.
    """
    return _with_epoch_word(trace, _columns(trace, rows, types))


def _columns(
    trace: Trace, rows: Sequence[Sequence[Any]], types: Mapping[str, str]
) -> dict[str, pd.Series[Any]]:
    import pandas as pd

    columns = {}
    for place, (name, of) in enumerate(types.items()):
        cells = [row[place] for row in rows]
        if of == "object" and not _fit_one_type(cells):
            cells = [c if c is None else json.dumps(c, ensure_ascii=False) for c in cells]
        columns[name] = pd.Series(cells, dtype=_node_type(trace) if of == NODE else of)
    return columns


def _fit_one_type(values: Iterable[Any]) -> bool:
    """Whether one typed column, as in a Parquet file, can hold all these values."""
    present = [value for value in values if value is not None]
    types = set(map(type, present))
    if types == {list}:
        return _fit_one_type(item for value in present for item in value)
    if types == {dict}:
        keys = {key for value in present for key in value}
        return bool(keys) and all(
            isinstance(key, str) and _fit_one_type(value.get(key) for value in present)
            for key in keys
        )
    if types == {int, float}:
        return all(abs(value) <= 2**53 for value in present if type(value) is int)
    return not present or _type_of(present) != "object"


def _with_epoch_word(trace: Trace, columns: Mapping[str, Any]) -> pd.DataFrame:
    """Builds a table in which "term", for example, takes the place of "epoch", which goes last.

    A number that packs a round and a node, as Paxos's ballot does, is shown there as a `Ballot`.
    """
    import pandas as pd

    named = {trace.epoch_word if name == "epoch" else name: each for name, each in columns.items()}
    if "epoch" in columns and trace._has_ballots:
        epochs = pd.Series(columns["epoch"])
        ballots = {epoch: trace._own_epoch(int(epoch)) for epoch in epochs.dropna().unique()}
        own = [ballots.get(epoch) for epoch in epochs]
        named[trace.epoch_word] = pd.Series(
            own, dtype=_ballot_type(map(ballots.get, sorted(ballots)))
        )
    return pd.DataFrame({**named, **columns})


def _ballot_type(ascending: Iterable[Any]) -> Any:
    """Returns an ordered pandas type for these ballots. As text, 10.1 would be below 2.1."""
    import pandas as pd

    return pd.CategoricalDtype(pd.Index([*filter(None, ascending)], dtype=object), ordered=True)


def _node_type(trace: Trace) -> str:
    return _type_of(trace.labels)


def _type_of(values: Iterable[Any]) -> str:
    """Returns a pandas type that holds these values unchanged, and allows missing values."""
    types = {
        object if type(value) is int and not -(2**63) <= value < 2**63 else type(value)
        for value in values
        if value is not None
    }
    return _NULLABLE_DTYPES.get(types.pop(), "object") if len(types) == 1 else "object"


# --- rows -----------------------------------------------------------------------------------------


def rows(trace: Trace) -> pd.DataFrame:
    """Returns one line for each row of a trace; see `electionlab.Trace.to_frame`."""
    import pandas as pd

    c, row_kinds = trace._columns, trace._row_kinds
    kinds = c["kind"]
    labels = pd.Series([None, *trace.labels], dtype=_node_type(trace))

    def nodes(ids: npt.NDArray[Any]) -> pd.Series[Any]:
        return labels.take(ids.astype(np.intp)).reset_index(drop=True)

    def names(column: npt.NDArray[Any], values: list[str]) -> pd.api.extensions.ExtensionArray:
        codes: list[int] = column.tolist()
        return pd.Categorical.from_codes(codes, categories=pd.Index(values, dtype="str"))

    def detail(kind: str) -> npt.NDArray[Any]:
        return np.where(kinds == row_kinds.index(kind), c["detail"].astype(np.int64), -1)

    other = np.where(c["other_ns"] >= 0, c["other_ns"] / 1e6, np.nan)
    sends = kinds == row_kinds.index("send")
    arrives = (c["message"] >= 0) & ~sends
    # Find each row's note id, such as "grants_vote". The id depends only on the code in the
    # column `text`, so decode just one row per code.
    examples = {code: row for row, code in enumerate(c["text"].tolist())}
    ids = {code: trace[row].get("note", "") for code, row in examples.items()}
    columns = {
        "step": np.array(c["step"]),
        "time_ms": c["time_ns"] / 1e6,
        "kind": names(kinds, row_kinds),
        "node": nodes(c["node"]),
        "peer": nodes(c["peer"]),
        "message": np.array(c["message"]),
        "message_kind": names(c["message_kind"], trace.message_kinds),
        "sender": nodes(np.where(sends, c["node"], c["peer"]) * (c["message_kind"] >= 0)),
        "receiver": nodes(np.where(sends, c["peer"], c["node"]) * (c["message_kind"] >= 0)),
        "timer": names(c["timer"], trace._timers),
        # Drop reason 0 means "no reason". Subtracting 1 turns it into -1, which pandas treats as a
        # missing value.
        "reason": names(np.maximum(detail("drop") - 1, -1), _core.drop_reasons[1:]),
        "action": names(detail("action"), _core.action_kinds),
        "role": names(np.where(c["node"] > 0, c["role"].astype(np.int64), -1), trace._roles),
        "leader": nodes(c["leader"]),
        "epoch": np.array(c["epoch"]),
        "sent_ms": np.where(arrives, other, np.nan),
        "due_ms": np.where(sends, other, np.nan),
        "note": pd.Series([ids[code] for code in c["text"].tolist()], dtype="str"),
        "text": pd.Series([trace._core.text(i) for i in range(len(trace))], dtype="str"),
    }
    return _with_epoch_word(trace, columns)


# --- messages -------------------------------------------------------------------------------------

_MESSAGE_COLUMNS = {
    "message": "int64", "kind": "str", "sender": NODE, "receiver": NODE, "sent_ms": "float64",
    "delivered_ms": "float64", "fate": "str", "reason": "str", "deliveries": "int64",
}  # fmt: skip


def messages(trace: Trace, kind: str | None) -> pd.DataFrame:
    """Returns one line for each message; see `electionlab.Trace.messages`."""
    import pandas as pd

    if kind is not None and kind not in trace.message_kinds:
        raise no_such("kind", kind, trace.message_kinds)
    found = timeline.messages(trace, None if kind is None else [kind])
    fields = [trace._message(message.row) or {} for message in found]
    declared = trace._about["messages"].get(kind, ())
    names = list(dict.fromkeys([*declared, *(name for each in fields for name in each)]))
    types = dict(_MESSAGE_COLUMNS)
    ballots = {(name, v) for each in fields for name, v in each.items() if isinstance(v, Ballot)}
    ballot_types = dict.fromkeys(dict(ballots), _ballot_type(sorted({v for _, v in ballots})))
    for name in names:
        column = name
        while column in types or (column != name and column in names):
            column = f"field_{column}"
        types[column] = ballot_types.get(name) or _type_of(each.get(name) for each in fields)
    labels = trace.labels
    lines = [
        (
            m.number,
            m.kind,
            labels[m.sender - 1],
            labels[m.receiver - 1],
            m.sent_ms,
            m.delivered_ms,
            m.fate,
            m.reason,
            m.deliveries,
            *map(each.get, names),
        )
        for m, each in zip(found, fields, strict=True)
    ]
    return pd.DataFrame(_columns(trace, lines, types))


# --- votes ----------------------------------------------------------------------------------------


def votes(trace: Trace) -> pd.DataFrame:
    """Returns who voted for whom; see `electionlab.Trace.votes`."""
    # A node repeats its vote if it is asked again. That is still one vote.
    first: dict[tuple[int, Any, Any], Sequence[Any]] = {}
    for vote in voting.votes(trace):
        first.setdefault(vote[1:4], vote[:4])
    types = {"time_ms": "float64", voting.period(trace): "int64", "voter": NODE, "candidate": NODE}
    return table(trace, list(first.values()), types)


# --- leaders --------------------------------------------------------------------------------------


def leaders(trace: Trace) -> pd.DataFrame:
    """Returns one line for each reign; see `electionlab.Trace.leaders`."""
    types = {
        "node": NODE,
        "epoch": "int64",
        "from_ms": "float64",
        "to_ms": "float64",
        "ended": "str",
        "reason": "str",
    }
    reigns, c = timeline.reigns(trace), trace._columns
    notes = collections.defaultdict(list)
    ends = [reign.end_step for reign in reigns if reign.ended]
    wanted = (c["kind"] == trace._row_kinds.index("note")) & np.isin(c["step"], ends)
    for row in np.flatnonzero(wanted).tolist():
        notes[int(c["step"][row]), int(c["node"][row])].append(trace._text(row))
    lines = [
        (
            trace.labels[r.node - 1],
            r.epoch,
            r.start_ms,
            r.end_ms,
            r.ended,
            "; ".join(notes[r.end_step, r.node]) or None,
        )
        for r in reigns
    ]
    return table(trace, lines, types)
