"""Traces of real systems, which hold observed events in the same format as simulated runs.

Rows, files and plots work as for `electionlab.Trace`. However, times are real and count from the
start of the observation, there is no seed, and the run cannot be replayed.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from electionlab import _core
from electionlab._util.untrusted import check_printable, shown
from electionlab._util.validation import whole_number
from electionlab.traces.file_format import TraceFile, read_trace_file
from electionlab.traces.read_only import MAX_NAMES, ReadOnlyTrace, check_names, checked_rows
from electionlab.traces.trace import FORMAT, STARTS_EVENT, VERSION, TraceError

_ENDS_LEADERSHIP = ("crash", "pause", "command")
_UNSEEN_VIEW = ("down", None, 0)


class ObservedTrace(ReadOnlyTrace):
    """A trace of the events that were observed in a real system.

    Attributes:
        system: The servers, their versions and settings, and the machine that they ran on.
        seed: Always 0, because a real run has no seed.
    """

    def __init__(self, recipe: dict[str, Any], rows: Sequence[Mapping[str, Any]]) -> None:
        super().__init__(recipe, _names_in_rows(recipe), rows, "it is a trace of a real system")
        self.system: dict[str, Any] = recipe["observed"]["system"]

    def __repr__(self) -> str:
        return (
            f"ObservedTrace({self.protocol}, nodes={self.nodes}, rows={len(self)}, "
            f"end_ms={self.end_ms:.3f})"
        )

    @property
    def hash(self) -> str:
        """A hash of all rows, without their text, as 16 hex digits."""
        digest = hashlib.sha256()
        for row in self._rows:
            data = {name: value for name, value in row.items() if name != "text"}
            digest.update(json.dumps(data, sort_keys=True).encode() + b"\n")
        return digest.hexdigest()[:16]

    def _file_lines(self) -> Iterator[str]:
        recipe = {**self.recipe, "rows": len(self), "hash": self.hash}
        yield json.dumps(recipe, ensure_ascii=False, allow_nan=False)
        yield from self.row_lines()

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
            _check_header(file.header)
            about = _names_in_rows(file.header)
            actors = file.header["protocol"]["nodes"] + len(about["services"])
            rows = checked_rows(file, about, range(1, actors + 1))
            for number, row in enumerate(rows, start=2):
                check_printable(f"line {number}", row)
            return ObservedTrace(file.header, rows)
        except ValueError as error:
            raise TraceError(f"{file.name}: altered: {shown(error)}") from None


def _names_in_rows(header: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the names that the rows of a real system's trace use."""
    services, messages = header["observed"]["services"], header["observed"]["messages"]
    # Use "term" if the observed nodes run Raft themselves, as etcd's members do. Use "epoch" if
    # they are only clients of a service, because a client's epoch is a fencing token.
    raft = header["protocol"]["name"] in ("etcd", "raft", "raft_log") and not services
    return {
        "services": services,
        "messages": dict.fromkeys(messages, ()),
        "timers": [],
        "epoch_word": "term" if raft else "epoch",
    }


def _check_header(header: Mapping[str, Any]) -> None:
    """Validates the header of a real system's trace file, so that it is safe to plot and print."""
    protocol, about = header.get("protocol"), header.get("observed")
    if not isinstance(protocol, dict) or not isinstance(about, dict) or header.get("config") != {}:
        raise ValueError("the header's 'protocol' and 'observed' must be objects, 'config' empty")
    if not isinstance(about.get("system"), dict):
        raise ValueError(f"system={about.get('system')!r}: must be an object")
    check_printable("system", about["system"])
    check_names("protocol.name", [protocol.get("name")])
    for name in ("services", "messages"):
        check_names(name, about.get(name))
    nodes = whole_number("nodes", protocol.get("nodes"), 1, MAX_NAMES)
    names = about.get("names", [""] * nodes)
    check_names("names", names)
    if len(names) != nodes:
        raise ValueError(f"names={names!r}: must be a list of {nodes} names")


def _escape_controls(value: Any) -> Any:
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
            "system": {name: _escape_controls(value) for name, value in system.items()},
            "services": list(services),
            "messages": list(messages),
        }
        if named := [shown(name) for name in names]:
            self._about["names"] = named
        self._rows: list[dict[str, Any]] = []

    def add(self, time_ns: int, kind: str, **entry: Any) -> None:
        """Adds a trace row with the given fields. Fields that are None are omitted."""
        entry = {
            name: _escape_controls(value) for name, value in entry.items() if value is not None
        }
        self._rows.append({"time_ns": max(0, time_ns), "kind": kind, **entry})

    def view(self, time_ns: int, node: int, role: str, leader: int = 0, epoch: int = 0) -> None:
        """Records a node's role, leader (0 for none) and epoch from ``time_ns`` on."""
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
            step = (rows[-1]["step"] if rows else 0) + (later or row["kind"] in STARTS_EVENT)
            entry = {"step": step, **row}
            if row["kind"] == "view":
                entry["leader"] = row["leader"] or None
                view = (row["role"], entry["leader"], row["epoch"])
                before = views.get(row["node"], _UNSEEN_VIEW)
                if view == before:
                    continue
                views[row["node"]] = view
                rows.append(entry)
                if row["role"] == "leader" and (before[0], before[2]) != (view[0], view[2]):
                    if before[0] == "paused" and before[2] == view[2]:
                        continue
                    rows.append({**entry, "kind": "leader"})
            else:
                role, leader, epoch = views.get(row.get("node", 0), _UNSEEN_VIEW)
                if "node" in row:
                    entry |= {"role": role, "leader": leader, "epoch": epoch}
                rows.append(entry)
        recipe: dict[str, Any] = {
            "format": FORMAT,
            "version": VERSION,
            "engine": _core.__version__,
            "rows": len(rows),
            "hash": "",
            "protocol": self._protocol,
            "observed": self._about,
            "config": {},
            "journal": [],
            "events": rows[-1]["step"] if rows else 0,
            "end_ns": end_ns,
        }
        return ObservedTrace(recipe, rows)
