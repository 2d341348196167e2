"""Finds the trace files that students submitted, grades them, and flags possible copies."""

from __future__ import annotations

import collections
import csv
import dataclasses
import itertools
import os
import re
import unicodedata
import urllib.parse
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

#: What a browser adds to the name of a second download, or Canvas to that of a second upload.
_COPY_NUMBER = r"(?: ?\(\d+\)|-\d{1,2})"
#: Matches the names of trace files. It allows .txt and .gz, because editors, browsers and mail
#: programs may append them.
_TRACE_NAME = re.compile(
    rf"(?!\.).*?(\.jsonl?(?:{_COPY_NUMBER}|\.txt|\.gz)*)", re.IGNORECASE | re.DOTALL
)
#: What Moodle and Canvas put between the name of the uploader and that of the file.
_UPLOAD_NUMBERS = re.compile(
    r"_\d+_assignsubmission_file_?|(?:_late)?_\d+_\d+_(?!assignsubmission)", re.IGNORECASE
)


class Grades(list[Grade]):
    """The list of grades for a set of submitted files, with one `Grade` per file.

    Attributes:
        left_out: The files that were skipped because their names do not look like traces.
        nothing_from: The students on the list of seeds to whom no file could be assigned.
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


def with_missing_students(grades: Iterable[Grade]) -> list[Grade]:
    """Returns the grades, and one without points for each student who has no file."""
    rows = list(grades)
    if isinstance(grades, Grades) and rows:
        no_file = Criterion("file", False, "no trace is known to be from this student")
        rows += [Grade(name, rows[0].task, (no_file,)) for name in grades.nothing_from]
    return rows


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
            A student is identified by her name in that of the file or its folder, also after a
            browser, Canvas or Moodle has added to it. A file that fits several students misses the
            criterion "name". By default, any seed is accepted.

    Returns:
        A grade for each file, in the order given, folders sorted.

    Raises:
        ValueError: A file or the task does not exist, a folder has no traces, or the list of seeds
            is invalid.
    """
    if isinstance(task, str):
        task = tasks[task]
    wanted = None if seeds is None else ClassList(checked_seeds(seeds))
    several = [paths] if isinstance(paths, (str, os.PathLike)) else list(paths)
    files, left_out = _find_submissions(several)
    found = [_grade_file(file, task, wanted) for file in files]
    seen = {one.student for one in found}
    students = () if wanted is None else wanted.seeds
    return Grades(
        _add_hints(found),
        left_out=left_out,
        nothing_from=[shown(name) for name in students if name not in seen],
    )


@explained
def grades_frame(grades: Iterable[Grade]) -> pd.DataFrame:
    """Returns a table with a row for each grade, and for each student who has no file.

    Returns:
        The columns are who, task, passed, points (0 to 1), missing (the unmet criteria), same_as,
        hint, run and file. Text that a spreadsheet would read as a formula is prefixed with an
        apostrophe.
    """
    import pandas as pd

    names = ("who", "task", "passed", "points", "missing", "same_as", "hint", "run", "file")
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
            for_spreadsheet(one.file),
        )
        for one in with_missing_students(grades)
    ]
    return pd.DataFrame(lines, columns=list(names))


# --- files ----------------------------------------------------------------------------------------


class _SubmittedFile(NamedTuple):
    """A trace file that a student has submitted.

    Attributes:
        path: Where it is.
        who: The name that is printed if no list of seeds says whose file it is.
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


def _grade_file(file: _SubmittedFile, task: Task, students: ClassList | None) -> _GradedFile:
    owners = [] if students is None else students.named_in(file.names)
    student = owners[0] if len(owners) == 1 else None
    who = file.who if student is None else shown(student)

    def judged(
        *criteria: Criterion, run: str = "", prefixes: _PrefixHashes | None = None
    ) -> _GradedFile:
        plain = tuple(one._replace(said=shown(one.said)) for one in criteria)
        return _GradedFile(
            Grade(who, task.name, plain, run, file=shown(file.path)), student, prefixes
        )

    def refused(text: str) -> _GradedFile:
        return judged(Criterion("file", False, text))

    if students is not None and student is None:
        fits = f"it is ambiguous, as it fits {' and '.join(owners)}"
        said = fits if owners else "it is not in the list of seeds"
        return judged(Criterion("name", False, f"{said}; give the file its student's name"))
    seed = None if students is None else students.seeds[owners[0]]
    if os.path.islink(file.path) and os.path.isfile(file.path):
        return refused("it is a link, which could lead to somebody else's file")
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
            return _GradedFile(grade, student)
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

    Fields are separated by commas, semicolons or tabs. The name is the first field. The seed is
    the second, unless a header calls another column "seed". Other columns are ignored.

    Raises:
        ValueError: It is not such a file; the message names the line.
        OSError: The file cannot be read.
    """
    source = shown(path_of("seeds", path))
    try:
        lines = untrusted.read_text(path).decode().split("\n")
        mark = next((mark for mark in "\t;," if mark in lines[0]), ",")
        seeds: dict[str, int] = {}
        column = 1
        for number, row in enumerate(csv.reader(lines, delimiter=mark, strict=True), start=1):
            if number == 1 and "seed" in (header := list(map(_normalised, row)))[1:]:
                column = header.index("seed", 1)
            cells = [cell.strip() for cell in row[:1] + row[column : column + 1]]
            if not any(cells) or (number == 1 and not cells[-1].isdecimal()):
                continue
            if len(cells) < 2 or not re.fullmatch("[0-9]{1,18}", cells[1]):
                raise ValueError(f"line {number}: must be a name and a seed, such as ann,101")
            if cells[0] in seeds:
                raise ValueError(f"line {number}: {cells[0]!r} already has a seed")
            seeds[cells[0]] = int(cells[1])
    except untrusted.UntrustedFileError as error:
        raise ValueError(f'{source}: {error}; in Excel, save it as "CSV UTF-8"') from None
    except (ValueError, csv.Error) as error:
        raise ValueError(f"{source}: {shown(error)}") from None
    if not seeds:
        raise ValueError(f"{source}: must have a name and a seed in each line, such as ann,101")
    return seeds


def checked_seeds(seeds: Mapping[str, int] | str | os.PathLike[str]) -> Mapping[str, int]:
    """Returns the seed of each student, from a mapping or from a file that `read_seeds` reads."""
    if isinstance(seeds, (str, os.PathLike)):
        seeds = read_seeds(seeds)
    if not isinstance(seeds, Mapping) or not all(
        isinstance(name, str) and is_count(seed) and seed < 2**63 for name, seed in seeds.items()
    ):
        raise ValueError(f"seeds={seeds!r}: must be seeds by name, such as {{'ann': 101}}")
    seen: dict[str, str] = {}
    for name in seeds:
        if (other := seen.setdefault(_normalised(name), name)) != name:
            raise ValueError(f"seeds: {other!r} and {name!r} must differ in more than letter case")
    return seeds


def _normalised(name: str) -> str:
    """Normalises the Unicode form and the letter case of a name."""
    return unicodedata.normalize("NFC", name).casefold().strip()


def name_words(name: str) -> list[str]:
    """Returns the words of a name, without the accents and signs that an upload may drop."""
    letters = unicodedata.normalize("NFKD", name.casefold())
    return re.findall(r"[^\W_]+", "".join(c for c in letters if not unicodedata.combining(c)))


class ClassList:
    """The seed of each student. It finds the students whose name is in a file's path."""

    def __init__(self, seeds: Mapping[str, int]) -> None:
        self.seeds = seeds
        self._by_name = {_normalised(name): name for name in seeds}
        self._by_letters: dict[str, set[str]] = {}
        for name in seeds:
            if re.fullmatch(r"\d\d?", name):  # "week 1" does not name student 1
                continue
            # The family name may come first or last, and an e-mail address may lose its domain.
            words = name_words(name.partition("@")[0])
            for k in range(len(words)):
                self._by_letters.setdefault("".join(words[k:] + words[:k]), set()).add(name)

    def named_in(self, names: Sequence[str]) -> list[str]:
        """Returns the students that the parts of a path fit. Several mean that it is ambiguous."""
        if (student := self._by_name.get(_normalised(names[0]))) is not None:
            return [student]
        parts = [part for name in names for part in _UPLOAD_NUMBERS.split(name, maxsplit=1)]
        found = list(filter(None, map(self._named_in_part, parts))) or [set()]
        return sorted(set.intersection(*found) or set.union(*found))

    def _named_in_part(self, part: str) -> set[str]:
        name = _normalised(urllib.parse.unquote(part))
        while name not in self._by_name and (number := re.search(f"{_COPY_NUMBER}$", name)):
            name = name[: number.start()]
        if name in self._by_name:
            return {self._by_name[name]}
        words = name_words(name)
        spans = {
            (start, end): students
            for start, end in itertools.combinations(range(len(words) + 1), 2)
            if (students := self._by_letters.get("".join(words[start:end])))
        }
        # "Ann Lee" does not also name a student called Ann.
        return {
            student
            for (start, end), students in spans.items()
            if sum(first <= start and end <= last for first, last in spans) == 1
            for student in students
        }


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
    student: str | None  # as in the list of seeds
    prefixes: _PrefixHashes | None = None


def _add_hints(judged: Sequence[_GradedFile]) -> Iterator[Grade]:
    files = collections.Counter(one.student for one in judged)
    for one, student, own in judged:
        hints = [one.hint] if one.hint else []
        if student is not None and files[student] > 1:
            hints.append(f"one of this student's {files[student]} files: {one.file}")
        alike = [
            (other.who, rows)
            for other, _, theirs in judged
            if own and theirs and other.who != one.who and (rows := own.common(theirs))
        ]
        if own and alike:
            names = ", ".join(who for who, _ in alike[:5])
            names += f" and {len(alike) - 5} more" if len(alike) > 5 else ""
            most = max(rows for _, rows in alike)
            share = "all" if most == len(own.sums) else f"the first {most} of"
            hints.append(
                f"{share} {len(own.sums)} rows match those of {names}; they may follow one example"
            )
        same_as = tuple(who for who, _ in alike)
        yield dataclasses.replace(one, same_as=same_as, hint="; ".join(hints))
