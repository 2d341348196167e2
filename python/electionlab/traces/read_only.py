"""Traces that consist only of their rows, because the engine cannot replay them.

Such a trace comes from a file that no longer replays, or from a real system (see `observed`).
"""

from __future__ import annotations

import contextlib
import functools
import io
import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NoReturn, cast

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._util import untrusted
from electionlab._util.labels import ranked, read_nodes
from electionlab._util.seeds import run_seed
from electionlab._util.untrusted import check_printable, shown
from electionlab._util.validation import whole_number
from electionlab.model.topology import Topology
from electionlab.protocols.catalog import make_protocol
from electionlab.traces.file_format import TraceFile
from electionlab.traces.trace import ROW_TYPES, STARTS_EVENT, Trace

_REQUIRED_KEYS = {
    "view": ("node", "role"), "leader": ("node",), "action": ("action",),
    "send": ("node", "peer", "message_kind"), "deliver": ("node", "peer", "message_kind"),
    "drop": ("node", "peer", "message_kind"),
}  # fmt: skip
_NODE_KEYS = ("node", "peer", "leader")
#: A trace file may name at most this many services, kinds of messages and timers.
MAX_NAMES = 1000
_MAX_NODES = 10_000


class _Rows:
    """Holds rows as dictionaries, and offers the same methods as `_core.Trace`.

    As in `_core.Trace`, the columns hold numeric codes instead of names such as "leader".
    """

    def __init__(
        self,
        rows: Sequence[Mapping[str, Any]],
        about: Mapping[str, Any],
        names: Mapping[Any, str],
        protocol: str,
    ) -> None:
        self._protocol = protocol
        self._rows = rows
        self._about = about
        self._names = names
        self._epoch_texts: dict[int, str] = {}

    def __len__(self) -> int:
        return len(self._rows)

    def json(self, row: int) -> str:
        return json.dumps(self._rows[row], ensure_ascii=False, allow_nan=False)

    def entry(self, row: int) -> dict[str, Any]:
        text = self.text(row)
        # Text that somebody has added to the file is not escaped, so it is not passed on.
        data = {name: value for name, value in self._rows[row].items() if name != "text"}
        return {**data, **({"text": text} if text else {})}

    def columns(self) -> dict[str, npt.NDArray[Any]]:
        return dict(self._columns)

    @functools.cached_property
    def _columns(self) -> dict[str, npt.NDArray[Any]]:
        def numbers(name: str, default: int) -> npt.NDArray[Any]:
            return np.array([row.get(name, default) for row in self._rows], dtype=np.int64)

        def codes(name: str, values: Any, first: int, missing: int, kind: Any) -> npt.NDArray[Any]:
            code = {value: number for number, value in enumerate(values, start=first)}
            return np.array([code.get(row.get(name), missing) for row in self._rows], dtype=kind)

        none = np.full(len(self._rows), -1, dtype=np.int64)
        notes = dict.fromkeys(row["note"] for row in self._rows if "note" in row)
        columns = {
            "step": numbers("step", 0),
            "time_ns": numbers("time_ns", 0),
            "kind": codes("kind", _core.row_kinds, 0, 0, np.uint8),
            **{name: codes(name, self._names, 1, 0, np.uint32) for name in _NODE_KEYS},
            "message": numbers("message", -1),
            "message_kind": codes("message_kind", self._about["messages"], 0, -1, np.int16),
            "timer": codes("timer", self._about["timers"], 0, -1, np.int16),
            "detail": codes("reason", _core.drop_reasons, 0, 0, np.uint8)
            + codes("action", _core.action_kinds, 0, 0, np.uint8),
            "role": codes("role", _core.roles, 0, 0, np.uint8),
            "epoch": numbers("epoch", 0),
            "other_ns": numbers("other_ns", -1),
            "text": codes("note", notes, 0, -1, np.int32),
            "body": none,
            "first": none,
            "second": none,
        }
        for column in columns.values():
            column.flags.writeable = False
        return columns

    def message(self, row: int) -> Any:
        entry = self._rows[row]
        return entry.get("fields") if "message_kind" in entry else None

    def message_label(self, row: int) -> tuple[str, str] | None:
        entry = self._rows[row]
        if "message_kind" not in entry:
            return None
        kind, receiver = (
            entry["message_kind"],
            entry.get("peer" if entry["kind"] == "send" else "node"),
        )
        try:
            text, sign = _core.message_label(self._protocol, kind, entry.get("fields"), receiver)
        except ValueError:  # a file may hold fields that the engine cannot represent
            return kind, "ask"
        # A placeholder is left if a file of another version lacks that field.
        return kind if "{" in text else shown(text), sign

    def action(self, row: int) -> dict[str, Any] | None:
        entry = self._rows[row]
        if entry["kind"] != "action" or entry.get("note", "").startswith("skipped_"):
            return None
        node = {"node": entry["node"]} if "node" in entry else {}
        return {"action": entry["action"], **node, **entry.get("fields", {})}

    def text(self, row: int) -> str:
        """Returns a row's text. A trace file has no sentences, so its data stand in."""
        entry = self._rows[row]
        if entry["kind"] not in ("note", "violation", "action"):
            return ""
        fields = fields_in_words(entry.get("fields", {}))
        parts = [entry.get("invariant"), entry.get("note"), fields]
        return shown(": ".join(part for part in parts if part))

    def line(self, row: int) -> str:
        entry = self._rows[row]
        indent = "" if entry["kind"] in STARTS_EVENT else "  "
        return f"{entry['time_ns'] / 1e6:11.3f} ms  {indent}{shown(self._describe_row(row))}"

    def _epoch_text(self, entry: Mapping[str, Any]) -> str:
        epoch = entry.get("epoch", 0)
        if epoch not in self._epoch_texts:
            self._epoch_texts[epoch] = str(
                _core.own_epoch(self._protocol, epoch, list(self._names)) or 0
            )
        return self._epoch_texts[epoch]

    def _describe_row(self, row: int) -> str:
        entry, word = self._rows[row], self._about["epoch_word"]
        node, peer = (self._names.get(entry.get(name), "") for name in ("node", "peer"))
        message, fields = entry.get("message_kind", ""), fields_in_words(entry.get("fields", {}))
        message += f"({fields})" if fields and message else ""
        timer = f"its {entry['timer']} timer" if "timer" in entry else ""
        match entry["kind"]:
            case "view":
                leader = entry.get("leader")
                led = f"leader {leader}" if leader is not None else "no leader known"
                return f"{node}: {entry.get('role')}, {led}, {word} {self._epoch_text(entry)}"
            case "leader":
                return f"{node} acts as leader in {word} {self._epoch_text(entry)}"
            case "action":
                return " ".join(part for part in (entry["action"], node, self.text(row)) if part)
            case "send":
                return f"{node} sends {message} to {peer}"
            case "deliver":
                return f"{node} receives {message} from {peer}"
            case "drop":
                reason = f" ({entry['reason']})" if "reason" in entry else ""
                return f"{message} from {peer} to {node} is lost{reason}"
            case "timer":
                return f"{node}: {timer} expires"
            case "wait":
                queued = f"{message} from {peer}" if message else timer or "its start"
                return f"{node}: {queued} is queued"
            case "violation":
                return f"VIOLATION at {node}: {self.text(row)}"
            case kind:
                return f"{node}: {self.text(row) or kind}"


def fields_in_words(fields: Mapping[str, Any]) -> str:
    """Formats the fields of a row, such as "term 2, last_log (term 1, index 4)"."""
    return ", ".join(f"{name} {_in_words(value)}" for name, value in fields.items())


def _in_words(value: Any) -> str:
    if isinstance(value, dict):
        return f"({fields_in_words(value)})"
    return f"[{', '.join(map(_in_words, value))}]" if isinstance(value, list) else str(value)


class ReadOnlyTrace(Trace):
    """A trace that holds rows but cannot be replayed. ``why_read_only`` gives the reason."""

    def __init__(
        self,
        header: dict[str, Any],
        about: dict[str, Any],
        rows: Sequence[Mapping[str, Any]],
        why: str,
    ) -> None:
        self._rows = tuple(rows)
        self.recipe = header
        self._about = about
        self.why_read_only = why
        self.protocol = header["protocol"]["name"]
        self.nodes = header["protocol"]["nodes"]
        self.actors = self.nodes + len(about["services"])
        self.seed = run_seed({"seed": 0, **header["config"]})
        names = [f"node {label}" for label in self.labels]
        # The base class expects the engine's trace here. `_Rows` has the same methods.
        declared = "" if header["protocol"].get("in_python") else self.protocol
        rows_of = _Rows(self._rows, about, dict(zip(self.labels, names, strict=True)), declared)
        self._core = cast(_core.Trace, rows_of)

    def replay(self) -> NoReturn:
        """Always raises ValueError, with the reason why the trace is read-only."""
        raise ValueError(f"this trace cannot be replayed: {self.why_read_only}")


class SavedTrace(ReadOnlyTrace):
    """The rows of a simulation's trace file that does not replay. Nothing has verified them.

    Raises:
        ValueError: The header or a row is malformed.
    """

    def __init__(self, file: TraceFile, why: str) -> None:
        header, about = file.header, checked_about(file.header)
        _check_header(header)
        members = header["protocol"]["nodes"]
        self._nodes_as_given = read_nodes(header["config"].get("labels") or members, _MAX_NODES)
        about["labels"] = labels = ranked(self._nodes_as_given, about["services"])
        if len(set(labels)) != members + len(about["services"]):
            raise ValueError(f"labels={self._nodes_as_given!r}: must be {members} different labels")
        super().__init__(header, about, checked_rows(file, about, labels), why)
        self._file = file

    @property
    def topology(self) -> Topology:
        """The protocol's links, or all to all if this version cannot make the protocol."""
        asked = self.recipe["protocol"]
        if not asked.get("in_python"):
            with contextlib.suppress(ValueError, TypeError):
                return make_protocol(asked["name"], self._nodes_as_given, asked["options"]).topology
        return (
            Topology(self._nodes_as_given)
            if isinstance(self._nodes_as_given, list)
            else super().topology
        )

    @property
    def hash(self) -> str:
        """The hash that the file states."""
        return shown(self.recipe["hash"])

    def _header_and_rows(self) -> Iterator[str]:
        # Keep the file's own header and rows, so that the copy does not claim to come from this
        # version, and still replays wherever the original does.
        yield json.dumps(self.recipe, ensure_ascii=False, allow_nan=False)
        yield from self._file.rows.decode().split("\n")[:-1]

    def __repr__(self) -> str:
        return f"{super().__repr__()[:-1]}, read-only)"

    def __reduce__(self) -> tuple[Any, ...]:
        return SavedTrace, (self._file, self.why_read_only)


# --- validation -----------------------------------------------------------------------------------


def check_names(name: str, value: Any) -> None:
    """Checks that an entry of a header is a list of printable names."""
    if not isinstance(value, list) or len(value) > MAX_NAMES or set(map(type, value)) - {str}:
        raise ValueError(f"{name}={value!r}: must be a list of at most {MAX_NAMES} names")
    check_printable(name, value)


def checked_about(header: Mapping[str, Any]) -> dict[str, Any]:
    """Validates and returns the names that the rows of a simulation's trace file use."""
    about = header.get("about")
    if not isinstance(about, dict) or not isinstance(about.get("messages"), dict):
        raise ValueError("the header's 'about' must be an object with 'messages'")
    names = {name: about.get(name) for name in ("services", "timers")}
    names |= {"messages": list(about["messages"]), "epoch_word": [about.get("epoch_word")]}
    for name, value in (*names.items(), *about["messages"].items()):
        check_names(name, value)
    return {name: about[name] for name in names}


def _check_header(header: Mapping[str, Any]) -> None:
    protocol, config = header["protocol"], header["config"]
    check_names("protocol.name", [protocol.get("name")])
    whole_number("nodes", protocol.get("nodes"), 1, _MAX_NODES)
    whole_number("seed", config.get("seed"), 0)
    whole_number("trial", config.get("trial", 0), 0)
    actions = config.get("actions", [])
    if not isinstance(actions, list) or set(map(type, actions)) - {dict}:
        raise ValueError(f"actions={actions!r}: must be a list of actions")
    if not isinstance(protocol.get("options"), dict):
        raise ValueError(f"options={protocol.get('options')!r}: must be an object")


def checked_rows(
    file: TraceFile, about: Mapping[str, Any], labels: Sequence[Any]
) -> list[dict[str, Any]]:
    """Parses and validates the rows of a trace file, so that they are safe to plot and to print.

    A key that this version does not know is kept, because another version may have added it.

    Raises:
        ValueError: A row is malformed; the message names its line.
    """
    last, end = 0, whole_number("end_ns", file.header.get("end_ns"), 0, 2**63 - 1)
    allowed = {
        "kind": _core.row_kinds,
        "role": _core.roles,
        "reason": _core.drop_reasons,
        "action": _core.action_kinds,
        "message_kind": about["messages"],
        "timer": about["timers"],
        "node": set(labels),
        "peer": set(labels),
        "leader": {None, *labels},
    }
    rows = []
    for number, line in enumerate(io.BytesIO(file.rows), start=2):
        row = untrusted.parse_json(line)
        if not isinstance(row, dict) or not {"kind", "time_ns"} <= set(row):
            raise ValueError(f"line {number}: must be an object with 'kind' and 'time_ns'")
        for name, value in row.items():
            fits = name not in ROW_TYPES or type(value) in ROW_TYPES[name]
            if not fits or (name in allowed and value not in allowed[name]):
                raise ValueError(f"line {number}: {name}={value!r}")
            if ROW_TYPES.get(name) == (int,):
                whole_number(f"line {number}: {name}", value, 0, 2**63 - 1)
            elif name in ("note", "invariant"):
                check_printable(f"line {number}", value)
        if missing := [name for name in _REQUIRED_KEYS.get(row["kind"], ()) if name not in row]:
            raise ValueError(f"line {number}: {missing[0]!r} is missing")
        if not last <= row["time_ns"] <= end:
            raise ValueError(f"line {number}: out of order")
        last = row["time_ns"]
        rows.append(row)
    if len(rows) != file.header.get("rows"):
        raise ValueError(f"{len(rows)} rows instead of {file.header.get('rows')!r}")
    return rows
