"""Reads the logs of child processes while they grow."""

from __future__ import annotations

import os

from electionlab._util.untrusted import MAX_TEXT, shown


def new_lines(path: str | os.PathLike[str], read: int) -> tuple[list[bytes], int]:
    """Returns the lines that have been appended to a log file since it was last read.

    Args:
        path: The log. If it does not exist yet, there are no new lines.
        read: The number of bytes that earlier calls have read.

    Returns:
        The complete new lines, and the new value for ``read``. One call reads at most `MAX_TEXT`
        bytes, so a line that is longer than that is skipped.
    """
    if not os.path.isfile(path):
        return [], read
    with open(path, "rb") as file:
        file.seek(read)
        data = file.read(MAX_TEXT)
    end = data.rfind(b"\n") + 1
    if not end and len(data) == MAX_TEXT:
        end = len(data)
    return data[:end].split(b"\n")[:-1], read + end


def log_tail(path: str | os.PathLike[str], limit: int = 1500) -> str:
    """Returns the end of a log with control characters escaped, for use in an error message."""
    with open(path, "rb") as file:
        file.seek(max(0, os.stat(path).st_size - limit))
        lines = file.read(limit).decode(errors="replace").splitlines()
    return "\n".join(map(shown, lines))
