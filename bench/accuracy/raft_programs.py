"""Measures what `electionlab test-raft` finds, and prints the results as tables.

python bench/accuracy/raft_programs.py bugs [NAME ...]
python bench/accuracy/raft_programs.py etcd [NAME ...]
python bench/accuracy/raft_programs.py clean 1000 [NAME ...]
python bench/accuracy/raft_programs.py solutions FOLDER ...

`bugs` tests students' bugs in a Raft in Python. `etcd` tests bugs in etcd's library, and needs Go.
`clean` makes that many runs of each correct program, and `solutions` tests solutions of the course.

The variable SEED sets the first seed. CPU time includes the programs and the shrinking.
"""

from __future__ import annotations

import contextlib
import functools
import math
import os
import runpy
import signal
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from types import FrameType
from typing import Any

import etcd_raft_bugs

import electionlab as el
from electionlab.tools.test_raft import course
from electionlab.tools.test_raft.process import ProgramError
from electionlab.tools.test_raft.result import RaftTest
from electionlab.tools.test_raft.run import SCHEDULES

RAFT = Path(__file__).parents[2] / "tests/python/tools/test_raft/raft.py"
BUGS, VARIANTS = map(runpy.run_path(str(RAFT)).get, ["BUGS", "VARIANTS"])
ETCD_BUGS = list(etcd_raft_bugs.BUGS)
#: These do harm only if a follower accepts an append and still has stale entries after it. Without
#: pre-votes, etcd's leader sends no such append; docs/validation/test_raft.md says why.
NEED_PRE_VOTE = ("whole log acknowledged", "commit beyond the new entries")
PARTS = ("program", "judge", "driver and engine")
SEED = int(os.environ.get("SEED", "0"))


def python_raft(name: str = "") -> list[str]:
    """Returns the command of the tests' Raft, with a bug or as a variant."""
    return [sys.executable, str(RAFT), name]


@functools.cache
def _etcd_node() -> Path:
    with tempfile.TemporaryDirectory() as folder:
        return etcd_raft_bugs.with_bugs(Path(__file__).with_name("etcd_raft_node"), Path(folder))


def etcd_raft(variant: str = "", bug: str = "") -> list[str]:
    """Returns the command of etcd's library. The variant "pre-vote" also turns on CheckQuorum."""
    if variant not in ("", "pre-vote"):
        raise ValueError(f"variant={variant!r}: must be '' or 'pre-vote'")
    if bug not in ("", *ETCD_BUGS):
        raise ValueError(f"bug={bug!r}: must be one of {ETCD_BUGS}")
    return ["env", f"BUG={bug}", str(_etcd_node()), variant]


def behind_the_course(_: str) -> Path:
    """Returns a folder with etcd's library behind the course's interface, already built."""
    folder = RAFT.parents[3] / "servers/course_layout"
    course.build(folder)
    return folder


def _part(frame: FrameType | None) -> str:
    """Returns the part of the lab that is running. Samples cannot tell driver from engine."""
    while frame is not None:
        module = frame.f_globals.get("__name__", "")
        package, _, name = module.rpartition(".")
        if package == "electionlab.tools.test_raft":
            if name in ("judge", "spec", "state"):
                return "judge"
            break
        frame = frame.f_back
    return "driver and engine"


def timed(program: Any, **options: Any) -> tuple[RaftTest, float, list[float]]:
    """Returns the result of a test, its CPU seconds, and the shares of them in `PARTS`.

    The kernel counts the time of the program and of the lab. Samples divide the lab's time.
    """
    samples: Counter[str] = Counter()
    signal.signal(signal.SIGPROF, lambda _, frame: samples.update([_part(frame)]))
    signal.setitimer(signal.ITIMER_PROF, 0.01, 0.01)
    before = os.times()
    try:
        result = el.test_raft(program, seed=SEED, progress=False, **options)
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
    spent = [end - start for start, end in zip(before[:4], os.times()[:4], strict=True)]
    lab = sum(spent[:2]) / (sum(spent) or 1)
    shares = [lab * samples[part] / (samples.total() or 1) for part in PARTS[1:]]
    return result, sum(spent), [1 - lab, *shares]


def _row(*cells: Any) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def _head(*titles: str) -> None:
    _row(*titles)
    _row(*["---"] * len(titles))


def findings(programs: dict[str, Any]) -> set[str]:
    """Tests each program with the default settings, and returns the names of those that failed."""
    _head("program", "verdict", "rule", "schedule", "runs", "steps", "CPU seconds", "the lab's")
    failed = set()
    for name, program in programs.items():
        result, seconds, shares = timed(program)
        rule = f"`{result.rule}`" if result.rule else result.sentence
        runs, steps = sum(result.runs.values()), len(result.steps) or ""
        _row(
            name,
            result.verdict,
            rule,
            result.schedule or "",
            runs,
            steps,
            f"{seconds:.1f}",
            f"{1 - shares[0]:.0%}",
        )
        if result.verdict == "failed":
            failed.add(name)
    print(f"{len(failed)} of {len(programs)} failed, with seed {SEED}")
    return failed


def etcd(bugs: Sequence[str]) -> bool:
    """Tests both variants, and returns whether exactly the bugs that can do harm were found."""
    expected = True
    for variant, harmless in ("", NEED_PRE_VOTE), ("pre-vote", ()):
        print(f"\n{'With' if variant else 'Without'} PreVote and CheckQuorum:\n")
        found = findings({bug: etcd_raft(variant, bug) for bug in bugs})
        expected &= found == set(bugs) - set(harmless)
    return expected


def clean(runs: int, names: list[str]) -> bool:
    """Gives each correct program at least this many runs, and returns whether all passed."""
    programs = {name or "plain": (python_raft, name) for name in ("", *VARIANTS)}
    programs |= {"etcd": (etcd_raft, ""), "etcd-pre-vote": (etcd_raft, "pre-vote")}
    programs["etcd-course"] = behind_the_course, ""
    _head("name", "verdict", "runs", "missed", "warnings", "CPU seconds", *PARTS)
    passed = True
    for name in names or programs:
        command, variant = programs[name]
        elects = name == "election-only"
        played = sum(not elects or not each.needs_log for each in SCHEDULES.values())
        result, seconds, shares = timed(
            command(variant),
            election_only=elects,
            runs=math.ceil(runs / played),
            time_limit_s=600 + runs,
        )
        missed = sum(sum(reasons.values()) for reasons in result.missed.values())
        _row(
            name,
            result.verdict,
            sum(result.runs.values()),
            missed,
            len(result.warnings),
            f"{seconds:.1f}",
            *(f"{share:.0%}" for share in shares),
        )
        if result.verdict != "passed":
            print(result, file=sys.stderr)
            passed = False
    print(f"first seed: {SEED}")
    return passed


def main(what: str, *names: str) -> bool:
    if what == "clean":
        return clean(int(names[0]), list(names[1:]))
    if what == "solutions":
        for folder in names:  # so that the compiler's time is not counted
            with contextlib.suppress(ProgramError):
                course.build(Path(folder))
        findings({folder: folder for folder in names})
        return True
    if what == "etcd":
        return etcd(names or ETCD_BUGS)
    if what == "bugs":
        return findings({bug: python_raft(bug) for bug in names or BUGS}) == set(names or BUGS)
    raise ValueError(f"what={what!r}: must be bugs, etcd, clean or solutions")


if __name__ == "__main__":
    sys.exit(not main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
