"""Finds the trace files that students submitted, grades them, and flags possible copies."""

from __future__ import annotations

import collections
import csv
import dataclasses
import os
import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from electionlab._util import untrusted
from electionlab._util.call_errors import explained
from electionlab._util.untrusted import for_spreadsheet, shown
from electionlab._util.validation import path_of
from electionlab.classroom.grading import Criterion, Grade, Task, is_count, tasks
from electionlab.cluster.replay import other_version, replayed
from electionlab.traces.file_format import read_trace_file
from electionlab.traces.trace import Trace, TraceError, VersionError

if TYPE_CHECKING:
    import pandas as pd

#: Matches the names of trace files. It allows .txt and .gz, because editors, browsers and mail
#: programs may append them.
_TRACE_NAME = re.compile(r"(?!\.).*?(\.jsonl?(\.txt)?(\.gz)?)", re.IGNORECASE | re.DOTALL)


class Grades(list[Grade]):
    """The list of grades for a set of submitted files, with one `Grade` per file.

    Attributes:
        left_out: The files that were skipped because their names do not look like traces.
        nothing_from: The students on the list of seeds who submitted nothing.
    """

    def __init__(
        self,
        grades: Iterable[Grade] = (),
        *,
        left_out: Sequence[str] = (),
        nothing_from: Sequence[str] = (),
    ) -> None:
        super().__init__(grades)
        self.left_out = tuple(left_out)
        self.nothing_from = tuple(nothing_from)


@explained
def grade(
    paths: Iterable[str | os.PathLike[str]] | str | os.PathLike[str],
    task: Task | str,
    *,
    seeds: Mapping[str, int] | str | os.PathLike[str] | None = None,
) -> Grades:
    """Grades submitted traces.

    The engine replays each file and compares it row by row, so a forged or edited trace earns no
    points. A bad file does not affect the others. Runs that start alike get a hint for the teacher.

    A file that does not replay never passes. If it says that another version of electionlab made
    it, it misses the criterion "version" instead of "file". That is only the file's own claim, so
    grade it with that version to find out whether it is honest.

    Args:
        paths: Trace files or folders. Folders are searched recursively for ``*.jsonl`` and
            ``*.json``, optionally followed by ``.txt`` or ``.gz``.
        task: A task, or the name of one in `electionlab.classroom.tasks`.
        seeds: The required seed of each student, as a mapping or as a CSV file of names and seeds.
            A student is identified by the name of the file or its folder. By default, any seed is
            accepted.

    Returns:
        A grade for each file, in the order given, folders sorted.

    Raises:
        ValueError: A file or the task does not exist, a folder has no traces, or the list of seeds
            is invalid.
    """
    if isinstance(task, str):
        task = tasks[task]
    wanted = None if seeds is None else _AssignedSeeds(checked_seeds(seeds))
    several = [paths] if isinstance(paths, (str, os.PathLike)) else list(paths)
    files, left_out = _find_submissions(several)
    found = [_grade_file(file, task, wanted) for file in files]
    return Grades(
        _add_copying_hints(found),
        left_out=left_out,
        nothing_from=() if wanted is None else wanted.unused(),
    )


@explained
def grades_frame(grades: Iterable[Grade]) -> pd.DataFrame:
    """Returns a table with one row per grade.

    Returns:
        The columns are who, task, passed, points (0 to 1), missing (the unmet criteria), same_as,
        hint and run. Text that a spreadsheet would read as a formula is prefixed with an
        apostrophe.
    """
    import pandas as pd

    names = ("who", "task", "passed", "points", "missing", "same_as", "hint", "run")
    lines = [
        (
            for_spreadsheet(one.who),
            for_spreadsheet(one.task),
            one.passed,
            one.points,
            "; ".join(f"{c.name}: {c.said}" for c in one.criteria if not c.met),
            for_spreadsheet(", ".join(one.same_as)),
            one.hint,
            one.run,
        )
        for one in grades
    ]
    return pd.DataFrame(lines, columns=list(names))


# --- files ----------------------------------------------------------------------------------------


class _SubmittedFile(NamedTuple):
    """A trace file that a student has submitted.

    Attributes:
        path: Where it is.
        who: The student's name as it is printed.
        names: The candidates for the student's name, the likeliest first.
    """

    path: Path
    who: str
    names: Sequence[str]


def _find_submissions(
    paths: Sequence[str | os.PathLike[str]],
) -> tuple[list[_SubmittedFile], list[str]]:
    """Searches the given files and folders for submitted traces.

    Returns the trace files, and the names of the other files, which are skipped.
    """
    found: list[_SubmittedFile] = []
    left_out: list[str] = []
    for given in paths:
        path = path_of("paths", given)
        if path.is_dir():
            before = len(found)
            for name in sorted(_files_below(path, left_out), key=lambda name: name.split("/")):
                match = _TRACE_NAME.fullmatch(os.path.basename(name))
                if match:
                    who = name[: -len(match[1])]
                    found.append(_SubmittedFile(path / name, shown(who, 200), who.split("/")))
                else:
                    left_out.append(shown(path / name))
            if len(found) == before:
                more = f"; left out: {', '.join(left_out)}" if left_out else ""
                raise ValueError(f"{shown(path)}: there is no trace (*.jsonl) in this folder{more}")
        elif os.path.lexists(path):
            match = _TRACE_NAME.fullmatch(path.name)
            who = path.name[: -len(match[1])] if match else path.name
            found.append(_SubmittedFile(path, shown(who, 200), [who, path.absolute().parent.name]))
        else:
            raise ValueError(f"{shown(path)}: there is no such file")
    if not found:
        raise ValueError("paths: must name at least one trace file or folder")
    found = list({os.path.abspath(file.path): file for file in found}.values())
    times = collections.Counter(file.who for file in found)
    return [
        file if times[file.who] == 1 else file._replace(who=shown(file.path)) for file in found
    ], left_out


def _files_below(folder: Path, left_out: list[str]) -> Iterator[str]:
    """Yields the relative path of every file below a folder, with "/" on every system.

    Subfolders that are links, empty, unreadable or nested too deeply are added to `left_out`.
    """

    def closed(error: OSError) -> None:
        left_out.append(shown(f"{error.filename}/ ({error.strerror})"))

    for base, folders, names in os.walk(folder, onerror=closed):
        for name in folders:
            if os.path.islink(os.path.join(base, name)):
                left_out.append(shown(os.path.join(base, name)) + "/ (a link)")
        if not folders and not names and base != os.fspath(folder):
            left_out.append(shown(base) + "/ (empty)")
        if folders and len(Path(base).parts) - len(folder.parts) >= untrusted.MAX_DEPTH:
            left_out.append(shown(base) + "/*/ (nested too deeply)")
            folders.clear()
        for name in names:
            yield Path(base, name).relative_to(folder).as_posix()


def _grade_file(file: _SubmittedFile, task: Task, seeds: _AssignedSeeds | None) -> _GradedFile:
    def judged(
        *criteria: Criterion, run: str = "", prefixes: _PrefixHashes | None = None
    ) -> _GradedFile:
        plain = tuple(one._replace(said=shown(one.said)) for one in criteria)
        return _GradedFile(Grade(file.who, task.name, plain, run), prefixes)

    def refused(text: str) -> _GradedFile:
        return judged(Criterion("file", False, text))

    seed = None if seeds is None else seeds.of(file.names)
    if seeds is not None and seed is None:
        return judged(Criterion("seed", False, "this name is not in the list of seeds"))
    try:
        trace = read_trace_file(file.path)
        rules = task.rules_of_header(trace.header, seed) if _is_recipe(trace.header) else []
        # A run that already breaks a rule earns no points, so skip the replay.
        if any(not rule.met for rule in rules):
            grade = judged(*rules).grade
            # Another version may have other defaults, so an honest run can have wrong options.
            options = any(rule.name == "options" and not rule.met for rule in rules)
            if options and (other := other_version(trace)):
                grade = dataclasses.replace(grade, hint=f"{other}, whose defaults may differ")
            return _GradedFile(grade)
        cluster = replayed(trace)
        valid = Criterion("file", True, f"replayed, {cluster.event_count} events")
        found = task.judge(cluster, seed=seed)
        return judged(
            valid, *found.criteria, run=found.run, prefixes=_PrefixHashes.of(cluster.trace)
        )
    except VersionError as error:
        said = str(error).removeprefix(f"{shown(file.path)}: ")
        return judged(Criterion("version", False, f"{said}; only that version can verify it"))
    except TraceError as error:
        return refused(str(error).removeprefix(f"{shown(file.path)}: "))
    except OSError as error:
        return refused(error.strerror or str(error))
    except Exception as error:
        # Catch every error, because one bad file must not stop the grading of the others.
        return refused(f"cannot be judged: {type(error).__name__}: {error}")


def _is_recipe(header: Mapping[str, Any]) -> bool:
    """Whether a trace's header has the fields that are needed to check the task's rules.

    If it does not, the replay reports the file as invalid.
    """
    asked = header.get("protocol")
    return (
        isinstance(asked, dict)
        and isinstance(asked.get("name"), str)
        and isinstance(asked.get("options"), dict)
        and "nodes" in asked
        and isinstance(header.get("config"), dict)
    )


# --- seeds ----------------------------------------------------------------------------------------


def read_seeds(path: str | os.PathLike[str]) -> dict[str, int]:
    """Reads a CSV file with a student's name and seed on each line.

    Fields are separated by commas, semicolons or tabs. A header and any further columns are
    ignored.

    Raises:
        ValueError: It is not such a file; the message names the line.
        OSError: The file cannot be read.
    """
    source = shown(path_of("seeds", path))
    try:
        lines = untrusted.read_text(path).decode().split("\n")
        mark = next((mark for mark in "\t;," if mark in lines[0]), ",")
        seeds: dict[str, int] = {}
        for number, row in enumerate(csv.reader(lines, delimiter=mark, strict=True), start=1):
            cells = [cell.strip() for cell in row[:2]]
            if not any(cells) or (number == 1 and not cells[-1].isdecimal()):
                continue
            if len(cells) < 2 or not re.fullmatch("[0-9]{1,18}", cells[1]):
                raise ValueError(f"line {number}: must be a name and a seed, such as ann,101")
            if cells[0] in seeds:
                raise ValueError(f"line {number}: {cells[0]!r} already has a seed")
            seeds[cells[0]] = int(cells[1])
    except (ValueError, csv.Error) as error:
        raise ValueError(f"{source}: {shown(error)}") from None
    if not seeds:
        raise ValueError(f"{source}: must have a name and a seed in each line, such as ann,101")
    return seeds


def checked_seeds(seeds: Mapping[str, int] | str | os.PathLike[str]) -> Mapping[str, int]:
    """Returns the seed of each student, from a mapping or from a file that `read_seeds` reads."""
    if isinstance(seeds, (str, os.PathLike)):
        return read_seeds(seeds)
    if not isinstance(seeds, Mapping) or not all(
        isinstance(name, str) and is_count(seed) and seed < 2**63 for name, seed in seeds.items()
    ):
        raise ValueError(f"seeds={seeds!r}: must be seeds by name, such as {{'ann': 101}}")
    return seeds


class _AssignedSeeds:
    """Looks up the seed that was assigned to the student who submitted a file."""

    def __init__(self, seeds: Mapping[str, int]) -> None:
        self._names = {self._normalise_name(name): name for name in seeds}
        self._seeds = seeds
        self._students_seen: set[str] = set()

    @staticmethod
    def _normalise_name(name: str) -> str:
        """Normalises the Unicode form and the letter case of a student's name."""
        return unicodedata.normalize("NFC", name).casefold().strip()

    def of(self, names: Iterable[str]) -> int | None:
        """Returns the seed assigned to the first name in ``names`` that belongs to a student.

        Returns None if none of the names is on the class list.
        """
        for given in names:
            name = self._names.get(self._normalise_name(given))
            if name is not None:
                self._students_seen.add(name)
                return self._seeds[name]
        return None

    def unused(self) -> list[str]:
        return [shown(name) for name in self._seeds if name not in self._students_seen]


# --- runs that begin alike ------------------------------------------------------------------------


class _PrefixHashes(NamedTuple):
    """A fingerprint of a submitted trace, used to detect copied runs without keeping the trace.

    It consists of one hash for each prefix of the trace's rows.

    Attributes:
        sums: For each row, a hash of all rows up to it.
        min_rows: The number of rows up to the first action, or of all rows if there is none.
            Before that, all runs of one protocol and seed are equal.
    """

    sums: npt.NDArray[np.uint64]
    min_rows: int

    @staticmethod
    def of(trace: Trace) -> _PrefixHashes:
        columns = trace._columns
        mixed: npt.NDArray[Any] = np.zeros(len(trace), dtype=np.uint64)
        for name in ("time_ns", "kind", "node", "peer", "detail", "role", "leader", "epoch"):
            mixed = (mixed ^ columns[name].astype(np.uint64)) * np.uint64(0x9E3779B97F4A7C15)
            mixed ^= mixed >> np.uint64(29)
        places = np.arange(1, len(trace) + 1, dtype=np.uint64) * np.uint64(0xBF58476D1CE4E5B9)
        acts = np.flatnonzero(columns["kind"] == trace._row_kinds.index("action"))
        min_rows = int(acts[0]) + 1 if acts.size else len(trace)
        return _PrefixHashes(np.cumsum(mixed * (places | np.uint64(1)), dtype=np.uint64), min_rows)

    def common(self, other: _PrefixHashes) -> int:
        """Returns the number of trace rows that two runs have in common at their start.

        Returns 0 if the common part is too short to suggest copying.
        """
        least = min(self.min_rows, other.min_rows)
        if not least or self.sums[least - 1] != other.sums[least - 1]:
            return 0
        shorter = min(len(self.sums), len(other.sums))
        differ = np.flatnonzero(self.sums[:shorter] != other.sums[:shorter])
        rows = int(differ[0]) if differ.size else shorter
        return rows if 2 * rows >= shorter else 0


class _GradedFile(NamedTuple):
    grade: Grade
    prefixes: _PrefixHashes | None = None


def _add_copying_hints(judged: Sequence[_GradedFile]) -> Iterator[Grade]:
    for one, own in judged:
        alike = [
            (other.who, rows)
            for other, theirs in judged
            if own and theirs and own is not theirs and (rows := own.common(theirs))
        ]
        if own is None or not alike:
            yield one
            continue
        names = ", ".join(who for who, _ in alike[:5])
        names += f" and {len(alike) - 5} more" if len(alike) > 5 else ""
        most = max(rows for _, rows in alike)
        share = "all" if most == len(own.sums) else f"the first {most} of"
        hint = f"{share} {len(own.sums)} rows match those of {names}; they may follow one example"
        yield dataclasses.replace(one, same_as=tuple(who for who, _ in alike), hint=hint)
