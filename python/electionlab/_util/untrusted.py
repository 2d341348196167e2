"""Reads untrusted files safely, with limits on their type and size.

It also limits the CPU time and memory for replaying a trace file.

Homework, traces and descriptions of runs may come from strangers. All such files are opened through
this module, and any text from them is escaped with `shown` before it is printed.
"""

from __future__ import annotations

import codecs
import errno
import gzip
import io
import json
import math
import os
import re
import stat
import time
import unicodedata
import zlib
from collections.abc import Callable
from typing import Any, TypeVar, cast

from electionlab import _core
from electionlab._util import system
from electionlab._util.validation import path_of

T = TypeVar("T")

#: The maximum size of a file in bytes, both before and after decompression.
MAX_BYTES = 64_000_000
#: The maximum size in bytes of a hand-written file, such as a task, a sweep or a scenario.
MAX_TEXT = 4_000_000
#: The maximum number of values in a JSON text. Limiting the bytes is not enough, because parsed
#: values need far more memory than their text.
MAX_VALUES = 2_000_000
#: How deeply lists and dictionaries may be nested in a parsed file.
MAX_DEPTH = 50
#: Replaying a trace file may use 10 s of CPU time, plus one second per 500 kB of the file.
REPLAY_S, REPLAY_BYTES_PER_S = 10.0, 500_000
#: Replaying a trace file may use 500 MB of memory, plus 20 bytes per byte of the file.
REPLAY_MEMORY, REPLAY_MEMORY_PER_BYTE = 500_000_000, 20

_SPECIAL_FILE_KINDS = {
    stat.S_IFIFO: "a pipe", stat.S_IFCHR: "a device", stat.S_IFBLK: "a device",
    stat.S_IFSOCK: "a socket",
}  # fmt: skip
#: The maximum number of members (concatenated streams) in a gzip file. The size limit is not
#: enough, because even an empty member takes time to decompress.
_MAX_MEMBERS = 10_000
_NOT_STRUCTURE = bytes(set(range(256)) - set(b'"[]{}'))


class UntrustedFileError(ValueError):
    """Raised if an untrusted file is rejected. The message says why, but omits the file's name."""


class TooLargeError(UntrustedFileError):
    """Raised if a file exceeds a limit on its size. Such a file may well be intact."""


# --- reading --------------------------------------------------------------------------------------


def read_bytes(path: str | os.PathLike[str], limit: int = MAX_BYTES) -> bytes:
    """Reads a regular file, and decompresses it if it is a gzip file.

    Raises:
        UntrustedFileError: The path is a pipe, a device or a socket, is larger than ``limit``, or
            is a damaged gzip file.
        OSError: The file cannot be read.
    """
    source = path_of("path", path)
    # Check that the path is a regular file before opening it, because merely opening a device can
    # have side effects.
    require_regular_file(os.stat(source), source)
    with open(system.open_descriptor(source, os.O_RDONLY), "rb") as file:
        found = os.fstat(file.fileno())
        require_regular_file(found, source)
        # Asking for `limit` bytes at once would allocate them all, however small the file is.
        data = file.read(found.st_size + 1) if found.st_size <= limit else b""
        if len(data) > found.st_size:  # the file has grown
            data += file.read(limit + 1 - len(data))
    if found.st_size > limit or len(data) > limit:
        raise TooLargeError(f"larger than {limit / 1e6:g} MB")
    return _unpack_gzip(data, limit) if data[:2] == b"\x1f\x8b" else data


def read_text(path: str | os.PathLike[str], limit: int = MAX_TEXT) -> bytes:
    r"""Reads a text file as UTF-8 bytes, with all line endings converted to "\n".

    A byte order mark is removed. A UTF-16 file is converted if it has such a mark.

    Raises:
        UntrustedFileError: As for `read_bytes`, or the file is not text.
        OSError: The file cannot be read.
    """
    data = read_bytes(path, limit)
    try:
        if data[:2] in (b"\xff\xfe", b"\xfe\xff"):
            data = data.decode("utf-16").encode()
        data = data.removeprefix(b"\xef\xbb\xbf")
        decoder = codecs.getincrementaldecoder("utf-8")()
        for start in range(0, len(data), 1 << 20):
            decoder.decode(data[start : start + (1 << 20)])
        decoder.decode(b"", True)
    except UnicodeError:
        raise UntrustedFileError("it is not UTF-8 text") from None
    if b"\r" in data:
        data = data.replace(b"\r\r\n", b"\n").replace(b"\r\n", b"\n").replace(b"\r", b"\n")
    return data


def parse_json(text: bytes, max_values: int = MAX_VALUES) -> Any:
    """Parses one JSON value, with limits on its size and depth.

    Raises:
        ValueError: The text is not JSON, is too large or is nested too deeply. Also raised for a
            number that is not finite, a duplicate key or invalid Unicode.
    """
    if sum(map(text.count, (b",", b":", b"[", b"{"))) > max_values:
        raise TooLargeError(f"more than {max_values:,} values")
    check_nesting(text)
    return check_depth(
        json.loads(text.decode(), parse_constant=_reject_constant, object_pairs_hook=_unique_keys)
    )


def check_nesting(text: bytes) -> None:
    """Raises ValueError if a JSON text is nested too deeply to be given to `json.loads`.

    Catching RecursionError is not enough, because a small stack or a raised recursion limit lets
    the stack overflow first, and that ends the interpreter.
    """
    if text.count(b"[") + text.count(b"{") <= MAX_DEPTH:
        return
    signs = text.replace(rb"\\", b"").replace(rb"\"", b"").translate(None, _NOT_STRUCTURE)
    depth = 0
    for bracket in re.sub(rb'"[^"]*"?', b"", signs):
        depth += 1 if bracket in b"[{" else -1
        if depth > MAX_DEPTH:
            raise ValueError(f"nested deeper than {MAX_DEPTH}")
        if depth <= 0:
            return  # the parser stops here too


def check_depth(value: Any) -> Any:
    """Validates a parsed value, and returns it unchanged.

    Raises ValueError if the value is nested too deeply, or if it contains invalid Unicode or a
    number that is not finite.
    """
    level = [value]
    for _ in range(MAX_DEPTH):
        level = [inner for outer in level for inner in _children(outer)]
        if not level:
            return value
    raise ValueError(f"nested deeper than {MAX_DEPTH}")


def require_regular_file(found: os.stat_result, path: str | os.PathLike[str]) -> None:
    """Raises an error unless the ``os.stat`` result ``found`` describes a regular file.

    Other kinds of file are unsafe to read, because a pipe may never end and a device may have side
    effects.

    Raises:
        UntrustedFileError: The path is a pipe, a device or a socket.
        IsADirectoryError: The path is a folder.
    """
    if stat.S_ISDIR(found.st_mode):
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), os.fspath(path))
    if not stat.S_ISREG(found.st_mode):
        kind = _SPECIAL_FILE_KINDS.get(stat.S_IFMT(found.st_mode), "something else")
        raise UntrustedFileError(f"must be a regular file; this is {kind}")


def _unpack_gzip(data: bytes, limit: int) -> bytes:
    if data.count(b"\x1f\x8b\x08") > _MAX_MEMBERS:
        raise UntrustedFileError(f"a gzip file of more than {_MAX_MEMBERS:,} parts")
    try:
        with gzip.GzipFile(fileobj=io.BytesIO(data)) as file:
            unpacked = file.read(limit + 1)
    except EOFError:
        raise UntrustedFileError("truncated: the gzip file ends too early") from None
    except (OSError, zlib.error) as error:
        raise UntrustedFileError(f"a damaged gzip file ({error})") from None
    if len(unpacked) > limit:
        raise TooLargeError(f"larger than {limit / 1e6:g} MB when it is unpacked")
    return unpacked


def _reject_constant(text: str) -> Any:
    raise ValueError(f"{text} is not a JSON number")


def _unique_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        for name, _ in pairs:
            if name not in found:
                raise ValueError(f"{shown(name, 40)!r} appears twice")
            del found[name]
    return found


def _children(value: Any) -> Any:
    """Returns the items of a list, or the keys and values of a dict.

    Any other value has no children. A number that is not finite, or a string that is not valid
    Unicode, raises ValueError.
    """
    if isinstance(value, list):
        return value
    if isinstance(value, dict):
        return (*value, *value.values())
    if isinstance(value, float) and not math.isfinite(value):
        raise ValueError("a number that is too large")
    if isinstance(value, str) and not value.isascii():
        # `encode` raises an error if the string is invalid Unicode (it has an unpaired surrogate).
        value.encode()
    return ()


# --- replaying ------------------------------------------------------------------------------------


class ReplayLimit:
    """Limits the CPU time and memory for replaying a trace file. Larger files get more of both.

    The limit counts this thread's CPU time instead of elapsed time, so that a busy machine does not
    cause a file to be rejected.
    """

    def __init__(self, size: int) -> None:
        self._max_s = REPLAY_S + size / REPLAY_BYTES_PER_S
        self._max_bytes = REPLAY_MEMORY + size * REPLAY_MEMORY_PER_BYTE
        self._start_time_s, self._start_memory = time.thread_time(), system.used_memory()

    def run(self, work: Callable[..., T], *args: Any) -> T:
        """Calls ``work(*args)``, and raises an error if the call exceeds the CPU or memory limit.

        The engine checks the limits periodically, even in the middle of a slow simulated event.
        """
        return cast("T", _core.run_watched(lambda: work(*args), self.check))

    def check(self) -> None:
        """Checks the CPU time and memory that the replay has used so far.

        Raises:
            UntrustedFileError: The replay has exceeded its time or memory limit.
        """
        if time.thread_time() - self._start_time_s > self._max_s:
            raise UntrustedFileError(
                f"its run takes more than {self._max_s:.0f} s, too long for a file of this size"
            )
        if system.used_memory() - self._start_memory > self._max_bytes:
            raise UntrustedFileError(
                f"its run takes more than {self._max_bytes / 1e6:.0f} MB, too much for a file of "
                "this size"
            )


# --- showing --------------------------------------------------------------------------------------


def shown(text: object, limit: int = 1000) -> str:
    r"""Converts untrusted text to a single line that is safe to print.

    Newlines, terminal control codes and bidirectional marks become escapes such as ``\x1b``. A text
    longer than ``limit`` characters is shortened in the middle.
    """
    line = str(text)
    if len(line) > limit:
        end = limit // 4
        line = line[: limit - end - 1] + "…" + line[-end:]
    if line.isprintable():
        return line
    return "".join(
        c if c.isprintable() or unicodedata.category(c) == "Zs" else ascii(c)[1:-1] for c in line
    )


def check_printable(what: str, value: Any, limit: int = 1000) -> None:
    """Checks that all strings in a nested value are printable and no longer than ``limit``.

    Raises:
        UntrustedFileError: A string is unprintable or too long. The message begins with ``what``.
    """
    if isinstance(value, dict):
        value = [*value, *value.values()]
    if isinstance(value, list):
        for inner in value:
            check_printable(what, inner, limit)
    elif isinstance(value, str) and shown(value, limit) != value:
        allowed = (
            f"of at most {limit} characters" if len(value) > limit else "without control codes"
        )
        raise UntrustedFileError(f"{what}: {value!r}: must be plain text {allowed}")


def for_spreadsheet(text: str) -> str:
    """Escapes text that a spreadsheet would run as a formula, by prefixing an apostrophe."""
    return "'" + text if text.lstrip()[:1] in tuple("=+-@＝＋－＠") else text
