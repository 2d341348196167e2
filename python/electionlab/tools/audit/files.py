"""Reads the files of an audit, and accounts for how much of each was understood."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from electionlab._util.log_files import log_files
from electionlab._util.text import counted
from electionlab._util.untrusted import shown
from electionlab.tools.logs.events import LogEvent
from electionlab.tools.logs.lines import DAY, UNDATED_BEFORE, has_no_year, utc
from electionlab.tools.logs.scan import Log, scan

#: The text of a report names at most this many files in one sentence.
_MAX_NAMED_FILES = 5
_REPEATS_LABEL = "repeats of other lines"


@dataclasses.dataclass(frozen=True)
class LogFile:
    """How much of one file the audit read and understood.

    Attributes:
        name: Its path. A file in an archive is named as if the archive were a folder.
        lines: The number of lines that were read.
        understood: The number of lines that the audit used. Most lines of a server's log are about
            other things than elections, so a small share is normal.
        skipped_lines: The number of lines that seem to matter but were not used, by reason.
        skipped: Whether the whole file was left out.
        problem: Why the file was left out or read only in part, or "".
    """

    name: str
    lines: int
    understood: int
    skipped_lines: dict[str, int] = dataclasses.field(hash=False)
    skipped: bool
    problem: str


def read_logs(paths: dict[str, Path]) -> tuple[list[Log], tuple[LogFile, ...], list[str]]:
    """Reads files, folders and archives, given by their names in the report.

    Returns the logs in a known format, an account of every file, and notes for the report.

    Raises:
        ValueError: No file is in a known format.
        OSError: One of ``paths`` cannot be read.
    """
    logs = [log for name, path in paths.items() for log in _logs_at(name, path)]
    known = [log for log in logs if log.recognised]
    about_dates = [*_settle_dates(known)]
    files = tuple(map(_describe_file, logs))
    if not known:
        raise ValueError(_refusal_message(paths, logs))
    return known, files, [*_notes_on_files(files), *about_dates]


def how_much_was_read(files: Sequence[LogFile]) -> str:
    """Returns the sentence under the headline that says how much of the input was used."""
    read = [file for file in files if not file.skipped]
    lines, used = sum(f.lines for f in read), sum(f.understood for f in read)
    text = f"Read {counted(lines, 'line')} in {counted(len(read), 'file')} and used {used:,}"
    names = [os.path.basename(file.name) for file in read]
    if 1 < len(read) == len(set(names)) <= _MAX_NAMED_FILES:
        each = (f"{f.understood:,} of {name}" for f, name in zip(read, names, strict=True))
        text += f" ({', '.join(each)})"
    left_out = {
        "file": len(files) - len(read),
        "line": sum(sum(_unread_line_counts(f).values()) for f in read),
    }
    skipped = " and ".join(counted(count, noun) for noun, count in left_out.items() if count)
    return f"{text}; skipped {skipped}." if skipped else f"{text}."


def _logs_at(name: str, path: Path) -> Iterator[Log]:
    if not path.is_dir():
        yield from itertools.starmap(scan, log_files(name, path))
        return
    closed: list[OSError] = []
    for folder, folders, names in os.walk(path, onerror=closed.append):
        folders.sort()
        links = (Path(folder, one) for one in folders if Path(folder, one).is_symlink())
        yield from (Log(str(link), damage="it is a link to a folder") for link in links)
        for file in (Path(folder, one) for one in sorted(names)):
            try:
                yield from itertools.starmap(scan, log_files(str(file), file.absolute()))
            except OSError as error:
                closed.append(error)
    for failure in closed:
        yield Log(str(failure.filename), damage=f"it cannot be opened ({failure.strerror})")


def _describe_file(log: Log) -> LogFile:
    used = {event.line for events in log.events.values() for event in events} | log.leases.kept
    reasons = collections.Counter(why for line, why in log.unread.items() if line not in used)
    reasons[_REPEATS_LABEL] = log.repeated + log.leases.count - len(log.leases.kept)
    problem = log.damage
    if not (problem or log.recognised):
        problem = "it is empty" if log.empty else "it is not a log in a known format"
    skipped = not log.recognised
    return LogFile(shown(log.name), log.lines, len(used), dict(+reasons), skipped, problem)


def _unread_line_counts(file: LogFile) -> dict[str, int]:
    return {why: count for why, count in file.skipped_lines.items() if why != _REPEATS_LABEL}


def _refusal_message(paths: dict[str, Path], logs: Sequence[Log]) -> str:
    wanted = (
        "must be the log of an etcd, Consul, Nomad, Vault (hashicorp/raft) or ZooKeeper server, "
        "or of a Kubernetes controller, as text, JSON lines or CSV"
    )
    if not logs:
        return f"paths={list(paths)}: must name at least one log file"
    log = min(logs, key=lambda log: (not log.damage, log.empty))
    problem = log.damage or f"{'is empty' if log.empty else 'not recognised'}; {wanted}"
    others = f" (none of the {len(logs):,} files could be used)" if len(logs) > 1 else ""
    return f"{shown(log.name, 200)}: {problem}{others}"


def _notes_on_files(files: Sequence[LogFile]) -> Iterator[str]:
    names = collections.defaultdict(list)
    for file in files:
        if file.problem:
            what = "Skipped {}" if file.skipped else "Read only a part of {}"
            names[what, f", because {file.problem}"].append(file.name)
        elif not file.understood and not _unread_line_counts(file):
            names["Found no line about elections in {}", ""].append(file.name)
    for (what, why), group in names.items():
        each = why.replace("because it ", "because each ") if len(group) > 1 else why
        yield f"{what.format(_name_files(group))}{each.replace('each is not a', 'none is a')}."
    flawed = [file for file in files if _unread_line_counts(file)]
    for file in flawed[:_MAX_NAMED_FILES]:
        reasons = ", ".join(f"{why}: {count:,}" for why, count in _unread_line_counts(file).items())
        yield f"Some lines of {file.name} may be about elections but were not read ({reasons})."
    if flawed[_MAX_NAMED_FILES:]:
        others = _name_files([file.name for file in flawed[_MAX_NAMED_FILES:]])
        yield f"The same holds for {others}."


def _settle_dates(logs: Sequence[Log]) -> Iterator[str]:
    """Moves the events that have no date to the day that fits the others, and yields notes."""
    every = [(log, events) for log in logs for events in log.events.values() if events]
    dated = [event.at for _, events in every for event in events if event.at >= UNDATED_BEFORE]
    middle = (min(dated) + max(dated)) / 2 if dated else None
    # If the other lines span much of a day or more, a time of day fits in several places.
    ambiguous = bool(dated) and max(dated) - min(dated) > DAY / 2
    moved = {}
    for log, events in every:
        undated = [event for event in events if event.at < UNDATED_BEFORE]
        if undated and ambiguous:
            log.unread |= {event.line: "no date" for event in undated}
            events[:] = [event for event in events if event.at >= UNDATED_BEFORE]
        elif undated:
            _cross_midnight(undated)
            own = (undated[0].at + undated[-1].at) / 2
            middle = own if middle is None else middle
            for event in undated:
                event.at += round((middle - own) / DAY) * DAY
            moved[log.name] = True
    if moved:
        rule = (
            "they are taken to be from the same day as the other lines"
            if dated
            else "dates are shown as XXXX-XX-XX, and a gap of whole days would go unnoticed"
        )
        yield f"No date could be read in lines of {_name_files(list(moved))}, so {rule}."
    for _, events in every:
        if events and has_no_year(events[0].text):
            yield f"Some dates have no year, so {utc(events[0].at).year} is assumed."
            break


def _cross_midnight(events: Sequence[LogEvent]) -> None:
    """Starts a new day wherever the time of day falls by over 12 hours.

    A rise by over 20 hours is a step back across midnight, as between two members' lines.
    """
    for before, event in itertools.pairwise(events):
        step = event.at % DAY - before.at % DAY
        days = before.at // DAY + (step < -12 * 3600) - (step > 20 * 3600)
        event.at = min(max(days, 1), 3000) * DAY + event.at % DAY


def _name_files(names: Sequence[str]) -> str:
    more = f" and {len(names) - _MAX_NAMED_FILES:,} more" if len(names) > _MAX_NAMED_FILES else ""
    return ", ".join(shown(name, 200) for name in names[:_MAX_NAMED_FILES]) + more
