"""Turns the CSV export of a log service back into log lines."""

from __future__ import annotations

import csv
import io
import itertools
import re
from collections.abc import Iterable, Iterator

from electionlab._util.untrusted import UntrustedFileError
from electionlab.tools.logs.lines import HOST_FIELDS, TIME_FIELDS, stamp_of

_MESSAGE_FIELDS = (
    "_raw", "log", "line", "message", "@message", "msg", "textpayload", "content", "body",
    "logentry", "logmessage",
)  # fmt: skip
_COLUMN = re.compile(r"[A-Za-z_@#][\w@./()\[\] -]{0,100}|")


def without_csv(blocks: Iterable[bytes]) -> Iterator[bytes]:
    """Rewrites each row of a CSV file as its time, host and message. Other files pass unchanged.

    A file is taken as CSV if its first line names a column for the time or the message. Every line
    keeps its number.

    Raises:
        UntrustedFileError: The rest of the file is not valid CSV.
    """
    blocks = iter(blocks)
    first = next(blocks, b"")
    # Exports for Excel name their delimiter in a line before the header.
    if hint := re.match(rb"sep=[,;\t]\r?\n", first):
        first = first[hint.end() :]
        yield b"\n"
    blocks = itertools.chain([first], blocks)
    header = first[:20_000].partition(b"\n")[0].decode(errors="replace").strip()
    delimiter = max(",;\t", key=header.count)
    names = [name.strip('" ').lower().removesuffix(" [utc]") for name in header.split(delimiter)]
    times, hosts, messages = (
        [at for name in wanted for at, full in enumerate(names) if full.split(".")[-1] == name]
        for wanted in (TIME_FIELDS, HOST_FIELDS, _MESSAGE_FIELDS)
    )
    if not (times or messages) or not all(map(_COLUMN.fullmatch, names)):
        yield from blocks
        return
    text = (line for block in blocks for line in io.StringIO(block.decode(errors="replace")))
    rows = csv.reader(
        (line.replace("\0", "").replace("\r", "") for line in text), delimiter=delimiter
    )
    lines: list[str] = []
    size, problem = 0, ""
    try:
        for row in rows:
            time, host, message = (
                [row[at] for at in columns if at < len(row) and row[at]]
                for columns in (times, hosts, messages)
            )
            line = (message or [max(row, key=len, default="")])[0]
            front = [*filter(None, map(stamp_of, time))][:1] + [
                re.sub(r'[\s"]', "", h) for h in host[:1]
            ]
            breaks = sum(cell.count("\n") for cell in row) - line.count("\n")
            lines.append(" ".join([*front, line]) + "\n" * (1 + breaks))
            size += len(lines[-1])
            if size > 1 << 20:
                yield "".join(lines).encode()
                lines, size = [], 0
    except csv.Error:
        problem = f"line {rows.line_num} is not valid CSV, or is too long"
    except UntrustedFileError as error:
        problem = str(error)
    yield "".join(lines).encode()
    if problem:
        raise UntrustedFileError(problem)
