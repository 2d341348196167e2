"""Traces of real systems, which hold observed roles and faults in the format of simulated runs.

Rows, files and plots work as for `electionlab.Trace`. However, times are real and count from the
start of the observation, there is no seed, and the run cannot be replayed.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from electionlab._util.untrusted import check_printable, shown
from electionlab._util.validation import whole_number
from electionlab.traces.file_format import TraceFile, read_trace_file
from electionlab.traces.read_only import MAX_NAMES, ReadOnlyTrace, check_names, checked_rows
from electionlab.traces.trace import TraceError

_ENDS_LEADERSHIP = ("crash", "pause", "command")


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
        """A hash of all rows, as 16 hex digits."""
        digest = hashlib.sha256()
        for row in self._rows:
            digest.update(json.dumps(row, sort_keys=True).encode() + b"\n")
        return digest.hexdigest()[:16]

    def _header_and_rows(self) -> Iterator[str]:
        recipe = {**self.recipe, "rows": len(self), "hash": self.hash}
        yield json.dumps(recipe, ensure_ascii=False, allow_nan=False)
        yield from self._row_lines()

    def __reduce__(self) -> tuple[Any, ...]:
        return ObservedTrace, (self.recipe, self._rows)

    @property
    def failover_times_ms(self) -> list[float]:
        """The time of each failover in ms, from the loss of a leader until a new one is elected.

        A leader is lost when it crashes, is paused or resigns. A failover that has not ended is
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
            rows = checked_rows(file, about, range(1, file.header["protocol"]["nodes"] + 1))
            for number, row in enumerate(rows, start=2):
                check_printable(f"line {number}", row)
            return ObservedTrace(file.header, rows)
        except ValueError as error:
            raise TraceError(f"{file.name}: altered: {shown(error)}") from None


def _names_in_rows(header: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the names that the rows of a real system's trace use."""
    # Use "term" if the observed nodes run Raft themselves, as etcd's members do. Use "epoch" if
    # they are only clients of a service, because a client's epoch is a fencing token.
    raft = header["protocol"]["name"] in ("etcd", "raft")
    return {"services": [], "messages": {}, "timers": [], "epoch_word": "term" if raft else "epoch"}


def _check_header(header: Mapping[str, Any]) -> None:
    """Validates the header of a real system's trace file, so that it is safe to plot and print."""
    protocol, about = header.get("protocol"), header.get("observed")
    if not isinstance(protocol, dict) or not isinstance(about, dict) or header.get("config") != {}:
        raise ValueError("the header's 'protocol' and 'observed' must be objects, 'config' empty")
    if not isinstance(about.get("system"), dict):
        raise ValueError(f"system={about.get('system')!r}: must be an object")
    check_printable("system", about["system"])
    check_names("protocol.name", [protocol.get("name")])
    whole_number("nodes", protocol.get("nodes"), 1, MAX_NAMES)
