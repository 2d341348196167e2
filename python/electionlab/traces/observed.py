"""Traces of real systems, which hold observed events in the same format as simulated runs.

Rows, files and plots work as for `electionlab.Trace`. However, times are real and count from the
start of the observation, there is no seed, and the run cannot be replayed.
"""

from __future__ import annotations

import dataclasses
import hashlib
import io
import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, cast

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._util import untrusted
from electionlab._util.untrusted import check_printable, shown
from electionlab._util.validation import whole_number
from electionlab.traces.file_format import TraceFile, read_trace_file
from electionlab.traces.trace import Trace, TraceError

_TYPES: dict[str, Any] = {
    "kind": str, "node": int, "peer": int, "message": int, "message_kind": str, "fields": dict,
    "reason": str, "action": str, "role": str, "leader": int, "epoch": int, "other_ns": int,
    "text": str, "time_ns": int, "step": int,
}  # fmt: skip
_NEEDED = {
    "view": ("node", "role"), "leader": ("node",), "action": ("action",),
    "send": ("node", "peer", "message_kind"), "deliver": ("node", "peer", "message_kind"),
    "drop": ("node", "peer", "message_kind"),
}  # fmt: skip
#: A real system's trace file may have at most this many members, this many services and this many
#: message kinds.
_MAX_NAMES = 1000
_ENDS_LEADERSHIP = ("crash", "pause", "command")
_STARTS_STEP = ("start", "deliver", "drop", "timer", "action", "wait", "lapse")


@dataclasses.dataclass(frozen=True)
class _ObservedRows:
    """Holds the rows of a real system's trace, and offers the same methods as `_core.Trace`.

    As in `_core.Trace`, the columns hold numeric codes instead of names such as "leader".
    """

    rows: Sequence[Mapping[str, Any]]
    messages: Sequence[str]
    names: Sequence[str]
    epoch_word: str

    def __len__(self) -> int:
        return len(self.rows)

    def json(self, row: int) -> str:
        return json.dumps(self.rows[row], ensure_ascii=False, allow_nan=False)

    def columns(self) -> dict[str, npt.NDArray[Any]]:
        def numbers(name: str, default: int, kind: Any) -> npt.NDArray[Any]:
            return np.array([row.get(name, default) for row in self.rows], dtype=kind)

        def places(name: str, values: Sequence[str], default: int, kind: Any) -> npt.NDArray[Any]:
            found = [values.index(row[name]) if name in row else default for row in self.rows]
            return np.array(found, dtype=kind)

        none = np.full(len(self.rows), -1, dtype=np.int64)
        columns = {
            "step": numbers("step", 0, np.uint64),
            "time_ns": numbers("time_ns", 0, np.int64),
            "kind": places("kind", _core.row_kinds, 0, np.uint8),
            "node": numbers("node", 0, np.uint32),
            "peer": numbers("peer", 0, np.uint32),
            "message": numbers("message", -1, np.int64),
            "message_kind": places("message_kind", self.messages, -1, np.int16),
            "timer": np.full(len(self.rows), -1, dtype=np.int16),
            "detail": places("reason", _core.drop_reasons, 0, np.uint8)
            + places("action", _core.action_kinds, 0, np.uint8),
            "role": places("role", _core.roles, 0, np.uint8),
            "leader": numbers("leader", 0, np.uint32),
            "epoch": numbers("epoch", 0, np.int64),
            "other_ns": numbers("other_ns", -1, np.int64),
            "body": none, "text": none, "first": none, "second": none,
        }  # fmt: skip
        for column in columns.values():
            column.flags.writeable = False
        return columns

    def hash(self) -> str:
        digest = hashlib.sha256()
        for row in self.rows:
            data = {name: value for name, value in row.items() if name != "text"}
            digest.update(json.dumps(data, sort_keys=True).encode() + b"\n")
        return digest.hexdigest()[:16]

    def message(self, row: int) -> Any:
        return self.rows[row].get("fields")

    def action(self, row: int) -> dict[str, Any] | None:
        entry = self.rows[row]
        if entry["kind"] != "action":
            return None
        node = {"node": entry["node"]} if "node" in entry else {}
        return {"action": entry["action"], **node, **entry.get("fields", {})}

    def text(self, row: int) -> str:
        return str(self.rows[row].get("text", ""))

    def line(self, row: int) -> str:
        entry = self.rows[row]
        indent = "" if entry["kind"] in _STARTS_STEP else "  "
        return f"{entry['time_ns'] / 1e6:11.3f} ms  {indent}{self._describe(entry)}"

    def _describe(self, entry: Mapping[str, Any]) -> str:
        node, peer = self._name(entry.get("node", 0)), self._name(entry.get("peer", 0))
        text = entry.get("text", "")
        message = entry.get("message_kind", "")
        fields = ", ".join(f"{name} {value}" for name, value in entry.get("fields", {}).items())
        message += f"({fields})" if fields and message else ""
        match entry["kind"]:
            case "view":
                epoch, leader = entry.get("epoch", 0), entry.get("leader", 0)
                led = f"leader {leader}" if leader else "no leader known"
                return f"{node}: {entry.get('role')}, {led}, {self.epoch_word} {epoch}"
            case "leader":
                return f"{node} acts as leader in {self.epoch_word} {entry.get('epoch', 0)}"
            case "action":
                return " ".join(part for part in (entry["action"], node, fields or text) if part)
            case "send":
                return f"{node} sends {message} to {peer}"
            case "deliver":
                return f"{node} receives {message} from {peer}"
            case "drop":
                return f"{message} from {peer} to {node} is lost"
            case kind:
                return f"{node}: {text or kind}"

    def _name(self, node: int) -> str:
        return self.names[node - 1] if node else ""


class ObservedTrace(Trace):
    """A trace of the events that were observed in a real system.

    Attributes:
        system: The servers, their versions and settings, and the machine that they ran on.
        epoch_word: What the system calls an epoch.
        seed: Always 0, because a real run has no seed.
    """

    def __init__(self, recipe: dict[str, Any], rows: Sequence[Mapping[str, Any]]) -> None:
        about = recipe["observed"]
        self.recipe = recipe
        self.system: dict[str, Any] = about["system"]
        self._rows = tuple(rows)
        self.protocol = recipe["protocol"]["name"]
        self.nodes = recipe["protocol"]["nodes"]
        self.actors = self.nodes + len(about["services"])
        self.seed = 0
        self._about = {"services": about["services"], "messages": about["messages"], "timers": []}
        names = [f"node {node}" for node in range(1, self.nodes + 1)] + about["services"]
        # Choose the word for an epoch. Use "term" if the observed nodes run Raft themselves, as
        # etcd's members do. Use "epoch" if they are only clients of a service, because a client's
        # epoch is a fencing token.
        raft = self.protocol in ("etcd", "raft", "raft_log") and not about["services"]
        self.epoch_word = word = "term" if raft else "epoch"
        # The base class `Trace` expects the C++ engine's trace object here. `_ObservedRows` can
        # take its place, because it has the same methods.
        self._core = cast(_core.Trace, _ObservedRows(self._rows, about["messages"], names, word))

    def __repr__(self) -> str:
        return (
            f"ObservedTrace({self.protocol}, nodes={self.nodes}, rows={len(self)}, "
            f"end_ms={self.end_ms:.3f})"
        )

    def row(self, index: int) -> dict[str, Any]:
        """Returns one row as a dictionary, as it appears in a trace file.

        Raises:
            IndexError: There is no such row.
        """
        return dict(self._rows[index])

    def _file_lines(self) -> Iterator[str]:
        recipe = {**self.recipe, "rows": len(self), "hash": self.hash}
        yield json.dumps(recipe, ensure_ascii=False, allow_nan=False)
        yield from self.row_lines()

    def replay(self) -> Any:
        """Always raises ValueError, because a real run cannot be replayed."""
        raise ValueError("a trace of a real system cannot be replayed")

    def __reduce__(self) -> tuple[Any, ...]:
        return ObservedTrace, (self.recipe, self._rows)

    @property
    def downtimes_ms(self) -> list[float]:
        """The length of each outage in ms, from the loss of a leader until a new one takes over.

        A leader is lost when it crashes, is paused or resigns. An outage that has not ended yet is
        omitted.
        """
        down: float | None = None
        found = []
        leads: int | None = None
        for row in self._rows:
            at, node = row["time_ns"] / 1e6, row.get("node")
            if row["kind"] == "leader":
                if down is not None:
                    found.append(at - down)
                leads, down = node, None
            elif row["kind"] == "action" and row["action"] in _ENDS_LEADERSHIP and node == leads:
                down = at if down is None else down
        return found

    @staticmethod
    def load(path: str | os.PathLike[str], *, protocol: Any = None) -> ObservedTrace:
        """Reads a trace of a real system.

        Args:
            path: A file that ``save`` wrote.
            protocol: Must be None, because nothing is replayed.

        Raises:
            TraceError: The file is truncated, altered, not a trace, or from a simulated run.
            OSError: The file cannot be read.
        """
        return ObservedTrace.of(read_trace_file(path), protocol=protocol)

    @staticmethod
    def of(file: TraceFile, *, protocol: Any = None) -> ObservedTrace:
        """Builds an `ObservedTrace` from a trace file that is already in memory; see `load`."""
        if protocol is not None:
            raise ValueError(f"protocol={protocol!r}: a trace of a real system is not replayed")
        if "observed" not in file.header:
            raise TraceError(f"{file.name}: not a trace of a real system")
        try:
            checked = _Validator(file.header)
            rows = [checked.row(line, n) for n, line in enumerate(io.BytesIO(file.rows), start=2)]
            if len(rows) != file.header.get("rows"):
                raise ValueError(f"{len(rows)} rows instead of {file.header.get('rows')!r}")
            return ObservedTrace(file.header, rows)
        except ValueError as error:
            raise TraceError(f"{file.name}: altered: {shown(error)}") from None


class _Validator:
    """Validates the header and rows of a real system's trace file.

    A file that passes is safe to plot and to print.
    """

    def __init__(self, header: Mapping[str, Any]) -> None:
        protocol, about = header.get("protocol"), header.get("observed")
        if not isinstance(protocol, dict) or not isinstance(about, dict):
            raise ValueError("the header's 'protocol' and 'observed' must be objects")
        if not isinstance(about.get("system"), dict):
            raise ValueError(f"system={about.get('system')!r}: must be an object")
        check_printable("system", about["system"])
        if not isinstance(protocol.get("name"), str):
            raise ValueError(f"protocol.name={protocol.get('name')!r}: must be text")
        check_printable("protocol", protocol["name"])
        for name in ("services", "messages"):
            if not isinstance(about.get(name), list) or len(about[name]) > _MAX_NAMES:
                raise ValueError(
                    f"{name}={about.get(name)!r}: must be a list of at most {_MAX_NAMES}"
                )
            check_printable(name, about[name])
        nodes = whole_number("nodes", protocol.get("nodes"), 1, _MAX_NAMES)
        names = about.get("names", [""] * nodes)
        if not isinstance(names, list) or [type(name) for name in names] != [str] * nodes:
            raise ValueError(f"names={names!r}: must be a list of {nodes} names")
        check_printable("names", names)
        self._last = 0
        self._end = whole_number("end_ns", header.get("end_ns"), 0, 2**63 - 1)
        self._actors = nodes + len(about["services"])
        self._allowed = {
            "kind": _core.row_kinds, "role": _core.roles, "message_kind": about["messages"],
            "reason": _core.drop_reasons, "action": _core.action_kinds,
        }  # fmt: skip

    def row(self, line: bytes, number: int) -> dict[str, Any]:
        """Parses and validates one row. ``number`` is its line number, for error messages."""
        row = untrusted.parse_json(line)
        if not isinstance(row, dict) or not {"kind", "time_ns"} <= set(row):
            raise ValueError(f"line {number}: must be an object with 'kind' and 'time_ns'")
        for name, value in row.items():
            if type(value) is not _TYPES.get(name):
                raise ValueError(f"line {number}: {name}={value!r}")
            if name in self._allowed and value not in self._allowed[name]:
                raise ValueError(f"line {number}: {name}={value!r}")
            if isinstance(value, int):
                low = 1 if name in ("node", "peer") else 0
                high = self._actors if name in ("node", "peer", "leader") else 2**63 - 1
                whole_number(f"line {number}: {name}", value, low, high)
            elif name == "text":
                check_printable(f"line {number}", [value])
            elif name == "fields":
                check_printable(f"line {number}", value)
        needed = _NEEDED.get(row["kind"], ())
        if missing := [name for name in needed if name not in row]:
            raise ValueError(f"line {number}: {missing[0]!r} is missing")
        if not self._last <= row["time_ns"] <= self._end:
            raise ValueError(f"line {number}: out of order")
        self._last = row["time_ns"]
        return row


def _plain(value: Any) -> Any:
    """Escapes control characters in a string from a server. Other values are unchanged."""
    return shown(value) if isinstance(value, str) else value


class Recorder:
    """Collects observations of a real system in any order, and builds a trace from them.

    Args:
        protocol: The name of the observed protocol.
        nodes: The number of members.
        system: The servers' names, versions and settings. It must not contain credentials.
        services: The names of the services, which are numbered after the members.
        messages: Names of the kinds of messages.
        names: The members' labels in plots, instead of "node 1" and so on.
    """

    def __init__(
        self,
        protocol: str,
        nodes: int,
        system: Mapping[str, Any],
        *,
        services: Iterable[str] = (),
        messages: Iterable[str] = (),
        names: Iterable[str] = (),
    ) -> None:
        self._protocol = {"name": protocol, "nodes": nodes, "options": {}, "in_python": False}
        self._about = {
            "system": {name: _plain(value) for name, value in system.items()},
            "services": list(services), "messages": list(messages),
        }  # fmt: skip
        if named := [shown(name) for name in names]:
            self._about["names"] = named
        self._rows: list[dict[str, Any]] = []

    def add(self, time_ns: int, kind: str, **entry: Any) -> None:
        """Adds a trace row with the given fields. Fields that are None are omitted."""
        entry = {name: _plain(value) for name, value in entry.items() if value is not None}
        self._rows.append({"time_ns": max(0, time_ns), "kind": kind, **entry})

    def view(self, time_ns: int, node: int, role: str, leader: int = 0, epoch: int = 0) -> None:
        """Records that a node has the given role, leader and epoch from ``time_ns`` on."""
        self.add(time_ns, "view", node=node, role=role, leader=leader, epoch=epoch)

    def trace(self, end_ns: int) -> ObservedTrace:
        """Builds the trace of all observations up to ``end_ns``.

        A "view" row holds a node's role, leader and epoch. Such a row is omitted if none of the
        three has changed. A "leader" row is added whenever a node becomes leader.
        """
        rows: list[dict[str, Any]] = []
        views: dict[int, tuple[Any, ...]] = {}
        for row in sorted(self._rows, key=lambda row: row["time_ns"]):
            if row["time_ns"] > end_ns:
                break
            later = not rows or row["time_ns"] > rows[-1]["time_ns"]
            step = (rows[-1]["step"] if rows else 0) + (later or row["kind"] in _STARTS_STEP)
            entry = {"step": step, **row}
            if row["kind"] == "view":
                view = (row["role"], row["leader"], row["epoch"])
                before = views.get(row["node"], ("down", 0, 0))
                if view == before:
                    continue
                views[row["node"]] = view
                rows.append(entry)
                if row["role"] == "leader" and (before[0], before[2]) != (view[0], view[2]):
                    if before[0] == "paused" and before[2] == view[2]:
                        continue
                    rows.append({**entry, "kind": "leader"})
            else:
                role, leader, epoch = views.get(row.get("node", 0), ("down", 0, 0))
                if "node" in row:
                    entry |= {"role": role, "leader": leader, "epoch": epoch}
                rows.append(entry)
        recipe: dict[str, Any] = {
            "format": "electionlab-trace", "version": 1, "engine": _core.__version__,
            "rows": len(rows), "hash": "", "protocol": self._protocol, "observed": self._about,
            "config": {}, "journal": [], "events": rows[-1]["step"] if rows else 0,
            "end_ns": end_ns,
        }  # fmt: skip
        return ObservedTrace(recipe, rows)
