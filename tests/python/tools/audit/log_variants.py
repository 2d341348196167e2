"""The ways in which logs reach an operator. A file is a list of lines here."""

from __future__ import annotations

import datetime
import json
import math
from collections.abc import Callable
from pathlib import Path

from audit_faults import partial

import electionlab as el
from electionlab.tools.logs.lines import first_time

Files = dict[str, list[str]]


def audit_of(files: Files, folder: Path) -> el.types.Audit:
    """Writes the files and audits them."""
    for name, lines in files.items():
        (folder / name).write_text("".join(line + "\n" for line in lines), encoding="utf-8")
    return el.audit([folder / name for name in files])


def timed(lines: list[str]) -> list[tuple[float, str]]:
    """Each line with its time, which never goes back."""
    at, found = next(t for t in map(first_time, lines) if not math.isnan(t)), []
    for line in lines:
        found.append((at := max(at, first_time(line)), line))
    return found


def _utc(at: float) -> datetime.datetime:
    return datetime.datetime.fromtimestamp(at, datetime.timezone.utc)


def shifted(lines: list[str], seconds: int) -> list[str]:
    """The log of a member whose clock is ahead."""
    return [partial.shifted(line, seconds) for line in lines]


def skewed(files: Files, offsets: tuple[int, ...] = (0, 7, -3600, 2, -1)) -> Files:
    """Every member has another clock."""
    return {n: shifted(files[n], offset) for n, offset in zip(files, offsets, strict=False)}


def rotated(files: Files) -> Files:
    """Every log is in three files."""
    return {
        name + suffix: lines[part * len(lines) // 3 : (part + 1) * len(lines) // 3]
        for name, lines in files.items()
        for part, suffix in enumerate((".2", ".1", ""))
    }


def merged(files: Files, form: str = "{line}") -> Files:
    """All members are in one stream, in order of time."""
    every = [(at, n, line) for n, lines in enumerate(files.values()) for at, line in timed(lines)]
    return {
        "all": [
            form.format(
                line=line, quoted=json.dumps(line), n=n, at=_utc(at), s=at, us=int(at * 1e6)
            )
            for at, n, line in sorted(every, key=lambda entry: entry[0])
        ]
    }


def wrapped(form: str) -> Callable[[Files], Files]:
    """Every line is wrapped by a log collector, and the file names say nothing."""
    return lambda files: {
        f"{9 - n}.log": merged({"": lines}, form)["all"] for n, lines in enumerate(files.values())
    }


def without(files: Files, name: str, start: float, end: float) -> Files:
    """One member's log lacks a period."""
    return files | {name: [line for at, line in timed(files[name]) if not start < at < end]}


#: Variants that lose no information.
LOSSLESS: dict[str, Callable[[Files], Files]] = {
    "skewed": skewed,
    "rotated": rotated,
    "twice": lambda files: files | {f"copy of {name}": lines for name, lines in files.items()},
    "cat": lambda files: {"all": [line for lines in files.values() for line in lines]},
    "docker": wrapped('{{"log":{quoted},"stream":"stderr","time":"{at:%FT%T.%f}000Z"}}'),
    "kubelet": wrapped("{at:%FT%T.%f}000Z stderr F {line}"),
    "kubectl": lambda files: merged(files, "[pod/db-{n}/db] {at:%FT%T.%f}000Z {line}"),
    "compose": lambda files: merged(files, "\x1b[36mdb{n}-1  |\x1b[0m {line}\r"),
    "journal": lambda files: merged(files, "{at:%b %d %T} host{n} db[71{n}]: {line}"),
    "journal_unix": lambda files: merged(files, "{s:.6f} host{n} db[71{n}]: {line}"),
    "journal_german": lambda files: merged(files, "Dez {at:%d %T} host{n} db[71{n}]: {line}"),
    "journal_spaced": wrapped('{{ "__REALTIME_TIMESTAMP" : "{us}", "MESSAGE" : {quoted} }}'),
    "newest_first": lambda files: {name: lines[::-1] for name, lines in files.items()},
    "grep": lambda files: merged(files, "db{n}.log:{us}:{line}"),
    "journal_json": lambda files: merged(
        files, '{{"__REALTIME_TIMESTAMP":"{us}","_HOSTNAME":"h{n}","MESSAGE":{quoted}}}'
    ),
}
