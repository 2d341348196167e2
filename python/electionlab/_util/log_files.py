"""Reads untrusted log files of any size, also from gzip files and from zip and tar archives.

Nothing is written to the disk, so the names in an archive are only labels.
"""

from __future__ import annotations

import codecs
import contextlib
import gzip
import io
import math
import os
import stat
import struct
import sys
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from typing import Any

from electionlab._util.untrusted import MAX_BYTES, UntrustedFileError, require_regular_file

#: An archive may unpack to `MAX_BYTES` plus this many times its own size. Logs shrink by a factor
#: of 10 to 100, but archives within archives and overlapping entries can shrink without limit.
MAX_RATIO = 200
#: The maximum number of entries in an archive, including those of the archives in it.
MAX_ENTRIES = 100_000
#: How deeply archives may be nested.
MAX_NESTING = 3
#: `tarfile` reads a whole header into memory, however long it claims to be.
_MAX_HEADER = 100_000
_BLOCK_BYTES = 1 << 20
#: What the standard library raises for damaged archives.
_DAMAGE_ERRORS = (
    EOFError, OSError, ValueError, OverflowError, IndexError, RuntimeError, struct.error,
    zlib.error, zipfile.BadZipFile, tarfile.TarError,
)  # fmt: skip

#: A file's name, and its text in blocks of whole lines.
Entry = tuple[str, Iterator[bytes]]


def log_files(name: str, path: str | os.PathLike[str]) -> Iterator[Entry]:
    """Yields the file at ``path``, or each file in it if it is an archive.

    The blocks of one file must be read before the next file is asked for. Reading them raises
    `UntrustedFileError` if the rest of the file is damaged, encrypted or beyond a limit. A line of
    several megabytes is broken into pieces.

    The path "-" is the standard input. The pipe of a shell's ``<(command)`` is accepted too. A
    named pipe is rejected, because opening it blocks forever if nobody writes to it.

    Raises:
        OSError: The file cannot be opened.
    """
    with contextlib.ExitStack() as stack:
        if os.fspath(path) == "-":
            file: Any = sys.stdin.buffer
            size = 0
        else:
            found = os.stat(path)
            inherited = os.fspath(path).startswith(("/dev/fd/", "/proc/self/fd/", "/dev/stdin"))
            try:
                if not (inherited and stat.S_ISFIFO(found.st_mode)):
                    require_regular_file(found, path)
            except UntrustedFileError as error:
                yield name, _refusing_blocks(str(error))
                return
            file, size = stack.enter_context(open(path, "rb")), found.st_size
        yield from _Unpacker(size).entries(name, file, 0)


class _Stream(io.RawIOBase):
    """Wraps a file so that its first bytes can be inspected, and counts the bytes that are read."""

    def __init__(self, file: Any, unpacker: _Unpacker, *, unpacked: bool) -> None:
        self._read = getattr(file, "read1", file.read)
        self._unpacker, self._is_unpacked = unpacker, unpacked
        self.allowed = math.inf
        self.head = self._unread_bytes = b""
        while len(self.head) < 512 and (data := self._read_block(512)):
            self.head += data
        self._unread_bytes = self.head

    def read(self, size: int = -1) -> bytes:
        data, self._unread_bytes = self._unread_bytes[:size], self._unread_bytes[size:]
        return data or self._read_block(size)

    def _read_block(self, size: int) -> bytes:
        data: bytes = self._read(size)
        self.allowed -= len(data)
        if self.allowed < 0:
            raise UntrustedFileError("a header in the archive is too long")
        self._unpacker.count(len(data), unpacked=self._is_unpacked)
        return data


class _Unpacker:
    """Unpacks one file. Everything in the file counts towards the same limits."""

    def __init__(self, size: int) -> None:
        self._size, self._packed_bytes, self._unpacked_bytes, self._entry_count = size, 0, 0, 0
        self._is_archive = False

    def count(self, size: int, *, unpacked: bool) -> None:
        if unpacked:
            self._unpacked_bytes += size
        else:
            self._packed_bytes += size  # the size of a pipe is not known in advance
        limit = MAX_BYTES + MAX_RATIO * max(self._size, self._packed_bytes)
        if self._is_archive and self._unpacked_bytes > limit:
            raise UntrustedFileError(f"the archive unpacks to over {MAX_RATIO} times its size")

    def entries(self, name: str, file: Any, depth: int) -> Iterator[Entry]:
        kind = "file"
        try:
            stream = _Stream(file, self, unpacked=depth > 0)
            if stream.head.startswith(b"\x1f\x8b"):
                kind = "gzip file"
                stream = _Stream(gzip.GzipFile(fileobj=stream, mode="rb"), self, unpacked=True)
            is_zip = stream.head.startswith((b"PK\x03\x04", b"PK\x05\x06"))
            if not is_zip and stream.head[257:263] not in (b"ustar\0", b"ustar "):
                yield name, _blocks(stream, kind)
                return
            if depth == MAX_NESTING:
                raise UntrustedFileError(f"archives are nested deeper than {MAX_NESTING}")
            on_disk = not depth and kind == "file" and self._size
            self._is_archive, kind = True, "archive"
            if is_zip:
                yield from self._zip_entries(
                    name, file if on_disk else _in_memory(stream), depth + 1
                )
            else:
                yield from self._tar_entries(name, stream, depth + 1)
        except _DAMAGE_ERRORS as error:
            yield name, _refusing_blocks(_describe_damage(error, kind))

    def _count_entry(self) -> None:
        self.count(0, unpacked=True)
        self._entry_count += 1
        if self._entry_count > MAX_ENTRIES:
            raise UntrustedFileError(f"the archive has more than {MAX_ENTRIES:,} entries")

    def _zip_entries(self, name: str, file: Any, depth: int) -> Iterator[Entry]:
        with zipfile.ZipFile(file) as archive:
            for entry in sorted(archive.infolist(), key=lambda entry: entry.filename):
                self._count_entry()
                inner = f"{name}/{entry.filename[-1000:]}"
                if entry.filename.endswith("/"):
                    continue
                if entry.flag_bits & 1:
                    yield inner, _refusing_blocks("it is encrypted")
                # `zipfile` unpacks the other methods without a limit on memory.
                elif entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                    yield (
                        inner,
                        _refusing_blocks("it is compressed with another method than deflate"),
                    )
                else:
                    try:
                        opened = archive.open(entry)
                    except _DAMAGE_ERRORS as error:
                        yield inner, _refusing_blocks(_describe_damage(error, "file"))
                        continue
                    with opened:
                        yield from self.entries(inner, opened, depth)

    def _tar_entries(self, name: str, stream: Any, depth: int) -> Iterator[Entry]:
        stream.allowed = _MAX_HEADER
        with tarfile.open(fileobj=stream, mode="r|", errors="replace") as archive:
            while entry := archive.next():
                self._count_entry()
                inner, stream.allowed = f"{name}/{entry.name[-1000:]}", math.inf
                if entry.size < 0 or entry.issparse():
                    raise UntrustedFileError("the archive has a sparse or damaged entry")
                if entry.isfile() and (file := archive.extractfile(entry)):
                    yield from self.entries(inner, file, depth)
                    while file.read(_BLOCK_BYTES):
                        pass
                elif entry.size:
                    raise UntrustedFileError("the archive has an entry of an unknown type")
                elif not entry.isdir():
                    yield inner, _refusing_blocks("it is a link or a device")
                stream.allowed = _MAX_HEADER


def _in_memory(stream: _Stream) -> io.BytesIO:
    """Copies a stream, because the table of contents of a zip archive is at its end."""
    copy = io.BytesIO()
    while data := stream.read(_BLOCK_BYTES):
        copy.write(data)
        if copy.tell() > MAX_BYTES:
            raise UntrustedFileError(
                f"a zip archive of over {MAX_BYTES / 1e6:g} MB must be a file of its own"
            )
    return copy


def _blocks(stream: _Stream, kind: str) -> Iterator[bytes]:
    pending = bytearray()
    try:
        chunks: Iterator[bytes] = iter(lambda: stream.read(_BLOCK_BYTES), b"")
        # Windows PowerShell writes UTF-16 with a byte order mark.
        if stream.head[:2] in (b"\xff\xfe", b"\xfe\xff"):
            chunks = map(str.encode, codecs.iterdecode(chunks, "utf-16", "replace"))
        elif stream.head.startswith(codecs.BOM_UTF8):
            stream.read(len(codecs.BOM_UTF8))
        for data in chunks:
            pending += data
            if len(pending) >= _BLOCK_BYTES:
                end = pending.rfind(b"\n") + 1 or len(pending)
                yield bytes(pending[:end]).removesuffix(b"\n") + b"\n"
                del pending[:end]
    except _DAMAGE_ERRORS as error:
        yield bytes(pending[: pending.rfind(b"\n") + 1])
        raise UntrustedFileError(_describe_damage(error, kind)) from None
    if pending:
        yield bytes(pending).removesuffix(b"\n") + b"\n"


def _describe_damage(error: Exception, kind: str) -> str:
    ours = isinstance(error, UntrustedFileError)
    return str(error) if ours else f"the {kind} is truncated or damaged"


def _refusing_blocks(reason: str) -> Iterator[bytes]:
    yield b""
    raise UntrustedFileError(reason)
