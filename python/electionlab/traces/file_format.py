"""Reads the parts of a trace file (header, rows and checksum) without replaying the run."""

from __future__ import annotations

import hashlib
import os
from typing import Any, NamedTuple

from electionlab._util import untrusted
from electionlab.traces.trace import FORMAT, VERSION, TraceError, VersionError


class TraceFile(NamedTuple):
    """The header and rows of a trace file that has passed the checksum test.

    The contents are still untrusted, because anyone can compute a checksum.

    Attributes:
        name: Its path, escaped for error messages.
        header: Its first line.
        rows: The lines between the header and the checksum, each with its newline.
    """

    name: str
    header: dict[str, Any]
    rows: bytes


def read_trace_file(path: str | os.PathLike[str]) -> TraceFile:
    """Reads a trace file.

    Raises:
        TraceError: The file is truncated, altered, not a trace, or in another format version.
        OSError: The file cannot be read.
    """
    name = untrusted.shown(path)
    try:
        data = untrusted.read_text(path, untrusted.MAX_BYTES)
    except untrusted.TooLargeError as error:
        raise TraceError(f"{name}: was not read, because it is {error}") from None
    except untrusted.UntrustedFileError as error:
        raise TraceError(f"{name}: not a trace: {error}") from None
    # Normalise the end of the file, because an editor may have added or removed the final newline.
    data = data.strip() + b"\n"
    if data == b"\n":
        raise TraceError(f"{name}: not a trace: the file is empty")
    rows = data.find(b"\n") + 1
    try:
        header = untrusted.parse_json(data[:rows])
    except untrusted.TooLargeError as error:
        raise TraceError(f"{name}: was not read, because its first line has {error}") from None
    except ValueError as error:
        raise TraceError(f"{name}: not a trace: the first line is not JSON ({error})") from None
    if not isinstance(header, dict):
        raise TraceError(f"{name}: not a trace: the first line is not a JSON object")
    if header.get("format") != FORMAT:
        raise TraceError(f"{name}: not a trace: the first line does not say {FORMAT!r}")
    if (version := header.get("version")) != VERSION:
        later = type(version) is int and version > VERSION
        raise (VersionError if later else TraceError)(
            f"{name}: the file has format version {untrusted.shown(repr(version), 40)}; "
            f"electionlab reads version {VERSION}"
        )
    end = data.rfind(b"\n", 0, -1) + 1
    try:
        last = untrusted.parse_json(data[end:]) if end >= rows else None
    except ValueError:
        raise TraceError(f"{name}: truncated: the last line is incomplete") from None
    if not isinstance(last, dict) or "checksum" not in last:
        raise TraceError(f"{name}: truncated: the checksum at the end is missing")
    if last["checksum"] != "sha256:" + hashlib.sha256(memoryview(data)[:end]).hexdigest():
        raise TraceError(f"{name}: altered: the checksum does not match")
    return TraceFile(name, header, data[rows:end])
