"""Loads a trace file by replaying its run and comparing the result with the file's rows."""

from __future__ import annotations

import io
import os
import warnings
from typing import Any

from electionlab import _core
from electionlab._util.untrusted import ReplayLimit, UntrustedFileError, shown
from electionlab._util.validation import user_stacklevel
from electionlab.cluster.cluster import Cluster
from electionlab.model.user_protocol import UserProtocol
from electionlab.traces.file_format import TraceFile, read_trace_file
from electionlab.traces.observed import ObservedTrace
from electionlab.traces.read_only import SavedTrace, checked_about
from electionlab.traces.trace import ReplayError, Trace, TraceError, VersionError, source_hash


def load_trace(path: str | os.PathLike[str], *, protocol: Any = None) -> Trace:
    """Reads a trace; see `electionlab.Trace.load`."""
    file = read_trace_file(path)
    if "observed" in file.header:
        return ObservedTrace.of(file, protocol=protocol)
    try:
        return replayed(file, protocol=protocol).trace
    except ReplayError as error:
        trace = read_only(file, error)
    warnings.warn(
        f"{file.name} is opened read-only, and its rows are unverified: {trace.why_read_only}",
        stacklevel=user_stacklevel(),
    )
    return trace


def read_only(file: TraceFile, error: ReplayError) -> Trace:
    """Opens a file whose replay has failed with ``error`` as a read-only trace.

    Raises:
        TraceError: The file is malformed.
    """
    try:
        return SavedTrace(file, str(error).removeprefix(f"{file.name}: "))
    except ValueError as malformed:
        raise TraceError(f"{error}; nor can it be read: {shown(malformed)}") from None


def load_cluster(
    path: str | os.PathLike[str],
    *,
    protocol: Any = None,
    cluster_type: type[Cluster] = Cluster,
) -> Cluster:
    """Replays a trace file and returns the cluster at the end of that run.

    Args:
        path: A file that ``Trace.save`` wrote.
        protocol: The protocol object, if the run used a protocol written in Python.
        cluster_type: `electionlab.Cluster`, or a class derived from it.

    Raises:
        TraceError: As for ``Trace.load``, and also if the file does not replay.
    """
    return replayed(read_trace_file(path), protocol=protocol, cluster_type=cluster_type)


def replayed(
    file: TraceFile, *, protocol: Any = None, cluster_type: type[Cluster] = Cluster
) -> Cluster:
    """Replays the run in a trace file and returns the cluster. See `load_cluster` for arguments.

    The replayed rows are compared with the file while the replay is still running. A forged file is
    therefore rejected early, so it cannot cause much more work than a genuine file of the same
    size.

    Raises:
        ReplayError: The file is intact, but does not replay within the limits.
        TraceError: The file contradicts itself, or ``protocol`` is wrong.
    """
    recipe = _read_recipe(file)
    limit = ReplayLimit(len(file.rows))
    comparison = _Comparison(file, limit)
    try:
        cluster = limit.run(cluster_type._from_recipe, recipe, protocol, comparison.poll)
        limit.run(comparison.end, cluster)
    except UntrustedFileError as error:
        raise ReplayError(f"{file.name}: {error}") from None
    except Exception as error:
        what = f"{error} is missing" if isinstance(error, KeyError) else shown(error)
        asked = [recipe["protocol"].get(entry) for entry in ("name", "in_python")]
        own = isinstance(protocol, UserProtocol)
        if protocol is not None and asked != [getattr(protocol, "name", None), own]:
            raise TraceError(f"{file.name}: cannot be replayed: {what}") from error
        raise _replay_error(file, what) from error
    return cluster


def other_version(file: TraceFile) -> str | None:
    """Says which other version a file claims to come from. Returns None if it names this one."""
    theirs = file.header.get("engine"), file.header.get("source_hash")
    ours = _core.__version__, source_hash()
    if theirs == ours and source_hash():
        return None
    said, this = (
        f"{shown(number, 40)} (sources {shown(sources or 'unknown', 40)})"
        for number, sources in (theirs, ours)
    )
    return f"the file says it was made by electionlab {said}, and this is {this}"


def _replay_error(file: TraceFile, what: str) -> ReplayError:
    """Builds the error for an intact file that does not replay, and claims only what is known.

    The same sources always give the same run. So a file that names these sources is not what they
    wrote, unless the run also depended on a user's protocol. A file that names other sources may be
    honest, but anyone can write that into a file.
    """
    asked = file.header["protocol"]
    if asked.get("in_python") or asked.get("library") or asked.get("timeout_policy"):
        return ReplayError(f"{file.name}: cannot be replayed: {what}")
    if other := other_version(file):
        return VersionError(f"{file.name}: {other}, which cannot replay it: {what}")
    return ReplayError(f"{file.name}: altered: it names this version, but does not replay: {what}")


def _read_recipe(file: TraceFile) -> dict[str, Any]:
    """Validates a trace file's header, and returns the entries that a replay needs."""
    header, name = file.header, file.name
    if "observed" in header:
        raise TraceError(f"{name}: a trace of real servers cannot be replayed")
    shape: dict[str, type] = {
        "protocol": dict,
        "config": dict,
        "journal": list,
        "events": int,
        "end_ns": int,
        "hash": str,
        "rows": int,
    }
    for entry, kind in shape.items():
        if not isinstance(header.get(entry), kind) or isinstance(header.get(entry), bool):
            raise TraceError(f"{name}: the header's {entry!r} is missing or not a {kind.__name__}")
    for entry in ("events", "end_ns", "rows"):
        if not 0 <= header[entry] < 2**63:
            raise TraceError(f"{name}: the header's {entry!r} is out of range")
    rows = file.rows.count(b"\n")
    if rows != header["rows"]:
        raise TraceError(f"{name}: altered: {rows} rows instead of {header['rows']}")
    # Every event produces at least one trace row, so a valid file cannot have more events than
    # rows.
    if header["events"] > rows:
        raise TraceError(f"{name}: altered: {header['events']} events in {rows} rows")
    try:
        checked_about(header)
    except ValueError as error:
        raise TraceError(f"{name}: altered: {shown(error)}") from None
    return {k: header[k] for k in ("protocol", "config", "journal", "events", "end_ns")}


class _Comparison:
    """Checks that a replay produces the same trace rows as the file that is being loaded."""

    def __init__(self, file: TraceFile, limit: ReplayLimit) -> None:
        self._file = file
        self._rows = io.BytesIO(file.rows)
        self._rows_compared = 0
        self._next_comparison = 0
        self._limit = limit

    def poll(self, cluster: Cluster) -> None:
        """Checks a running replay against its CPU and memory limits, and against the file's rows.

        The limits are checked on every call, but the rows are compared only on some calls.
        The comparisons become rarer as the run grows, because each comparison copies the whole
        trace.
        """
        self._limit.check()
        if cluster.event_count >= self._next_comparison:
            self._compare_rows(cluster.trace)
            self._next_comparison = cluster.event_count * 9 // 8 + 1

    def end(self, cluster: Cluster) -> None:
        trace = cluster.trace
        self._compare_rows(trace)
        if self._rows.read(1) or trace.hash != self._file.header["hash"]:
            raise ValueError("its rows do not match the replay")

    def _compare_rows(self, trace: Trace) -> None:
        for made in trace._row_lines(self._rows_compared):
            if self._rows.readline() != made.encode() + b"\n":
                raise ValueError(f"line {self._rows_compared + 2} does not match the replay")
            self._rows_compared += 1
            if self._rows_compared % 1000 == 0:
                self._limit.check()
