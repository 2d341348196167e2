"""Plays all schedules against a program, and grades the rules that it breaks."""

from __future__ import annotations

import contextlib
import gc
import math
import os
import shutil
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from electionlab._util import system
from electionlab._util.call_errors import explained
from electionlab._util.progress import CountCallback, count_progress, keep_on_ctrl_c, show_status
from electionlab._util.text import counted
from electionlab._util.validation import no_such, real_number, truth, whole_number
from electionlab.cluster.cluster import Cluster
from electionlab.tools.test_raft import EXAMPLE, course, safety
from electionlab.tools.test_raft import progress as liveness
from electionlab.tools.test_raft.golang import NotInstalledError
from electionlab.tools.test_raft.judge import ONLY_ELECTS
from electionlab.tools.test_raft.process import LimitError, Limits, ProgramError, require_processes
from electionlab.tools.test_raft.program import Program
from electionlab.tools.test_raft.replicas import NotRepeatableError
from electionlab.tools.test_raft.result import RaftTest
from electionlab.tools.test_raft.schedule import Outcome, Schedule
from electionlab.tools.test_raft.shrinking import shrunk, work_limit
from electionlab.tools.test_raft.statements import (
    CAUSES,
    HARMLESS,
    HARMS,
    SLOWS,
    STATEMENTS,
    UNSAFE,
)
from electionlab.tools.test_raft.steps import History, Step
from electionlab.tools.test_raft.story import Story

_ALL_SCHEDULES = (
    {"bare-majority": liveness.SCHEDULES["bare-majority"]} | safety.SCHEDULES | liveness.SCHEDULES
)
#: The schedules in the order of a round. Everything needs a leader, and safety matters more than
#: progress. The random schedules have many runs, and come last because their failures are longer.
SCHEDULES: dict[str, Schedule] = dict(
    sorted(_ALL_SCHEDULES.items(), key=lambda item: item[1].runs > 2)
)
#: The rule that each kind of `ProgramError` breaks. The other kinds leave no verdict.
_RULE_BY_ERROR_KIND = {
    "crash": "no_crash", "hang": "no_hang", "flood": "no_flood", "memory": "memory_limit",
    "output": "line_protocol",
}  # fmt: skip

Target = str | os.PathLike[str] | Sequence[str | os.PathLike[str]]


@explained
def test_raft(
    program: Target,
    *,
    seed: int = 0,
    runs: int | None = None,
    schedule: str | None = None,
    election_only: bool = False,
    restarts: bool = True,
    time_limit_s: float = 600.0,
    timeout_s: float = 10.0,
    memory_mb: int = 1000,
    progress: bool | CountCallback | None = None,
) -> RaftTest:
    """Runs a Raft in virtual time, tries to break it, and shrinks the most harmful failing run.

    The program runs with your rights, so use a sandbox for a program that you do not trust.

    Args:
        program: A folder with a solution of MIT's course 6.5840, a Python file, or a command such
            as ``["java", "Node"]``. The last two must speak docs/reference/line_protocol.md.
        seed: The seed of each schedule's first run. The next runs get the next numbers.
        runs: How many runs each schedule gets. By default, each has a number of its own.
        schedule: Play only this schedule; docs/reference/test_raft.md lists them.
        election_only: Test only elections, because the Raft has no log yet. Without this, a
            program that says that it only elects can fail, but cannot pass.
        restarts: Whether nodes crash and restart. Turn it off for a Raft that stores nothing yet.
            A course solution that persists nothing is never restarted, and passes only if this is
            False.
        time_limit_s: The real seconds after which the test ends without a verdict.
        timeout_s: The real seconds that the program may take for one answer.
        memory_mb: The memory that each of the program's processes may use, in MB. The lab's
            record of the answers may use as much again, or 150 MB if that is more.
        progress: Whether to show a bar, or a function of the finished and the planned runs. By
            default, a bar appears after two seconds.

    Raises:
        ValueError: An argument is out of range, or the folder or file does not exist.
        KeyboardInterrupt: Ctrl-C was pressed. `partial_result` then has the finished runs.
    """
    seed = whole_number("seed", seed, 0, 2**62)
    if runs is not None:
        runs = whole_number("runs", runs, 1, 1_000_000)
    if schedule is not None and schedule not in SCHEDULES:
        raise no_such("schedule", schedule, SCHEDULES)
    if truth("election_only", election_only) and schedule and SCHEDULES[schedule].needs_log:
        raise ValueError(f"schedule={schedule!r}: needs a log, so election_only must be False")
    if not truth("restarts", restarts) and schedule and SCHEDULES[schedule].needs_restart:
        raise ValueError(f"schedule={schedule!r}: needs a restart, so restarts must be True")
    time_limit_s = real_number("time_limit_s", time_limit_s, above=0)
    timeout_s = real_number("timeout_s", timeout_s, above=0)
    memory_mb = whole_number("memory_mb", memory_mb, 1)
    given = _command_words(program)
    options = ["--election-only"] if election_only else []
    options += [] if restarts else ["--no-restarts"]
    options += [] if timeout_s == 10 else ["--timeout", f"{timeout_s:g}s"]
    options += [] if memory_mb == 1000 else ["--memory", f"{memory_mb}MB"]

    def repeat(schedule: str | None, seed: int, runs: int | None) -> str:
        chosen = {"--schedule": schedule, "--seed": seed, "--runs": runs}
        words = [str(word) for pair in chosen.items() if pair[1] is not None for word in pair]
        words += [*options, *(["--"] if len(given) > 1 or given[0][:1] == "-" else [])]
        words += ["--example"] if given == [str(EXAMPLE)] else given
        return " ".join(["electionlab test-raft", *map(system.shell_word, words)])

    test, limits = _Test(election_only, restarts), Limits(timeout_s, memory_mb, time_limit_s)

    def result(found: dict[str, Any]) -> RaftTest:
        complete, coverage = found["verdict"] == "passed", test.coverage()
        findings = sorted(test.findings.values(), key=lambda finding: _rank(finding["harm"]))
        for finding in findings:
            finding["repeat"] = repeat(finding["schedule"], finding["seed"], 1)
        if test.worst:
            if not complete and found is not test.worst:
                coverage["notes"] += (f"other faults may be hidden: {found['sentence']}",)
            found = test.worst | {"notes": coverage["notes"] + test.worst.get("notes", ())}
            found |= findings[0] | {"paper": STATEMENTS[findings[0]["rule"]].paper}
        whole = {"seed": seed, "repeat": repeat(schedule, seed, runs)}
        return RaftTest(**coverage | whole | found, findings=tuple(findings), complete=complete)

    with (
        keep_on_ctrl_c(lambda: result(_unknown_verdict("the test was interrupted"))),
        count_progress(progress, "run") as report,
        _collect_garbage_rarely(),
    ):
        try:
            command, env = test.prepare(given, limits)

            def launch(nodes: int) -> Program:
                made = Program(command, nodes, env=env, timeout_s=timeout_s, memory_mb=memory_mb)
                made._replicas.limits, made._replicas.election_only = limits, election_only
                made.may_restart, made.strict = test.restarts, False
                return made

            found = test.play(launch, [schedule] if schedule else [*SCHEDULES], seed, runs, report)
        except ProgramError as error:
            found = test.misbehaviour(error)
        except (NotInstalledError, LimitError, _UnjudgedError) as error:
            found = _unknown_verdict(str(error))
        finally:
            test.close()
    return result(found)


# Otherwise pytest would collect this function from every test file that imports it.
test_raft.__test__ = False  # type: ignore[attr-defined]


@contextlib.contextmanager
def _collect_garbage_rarely() -> Iterator[None]:
    """Keeps the garbage collector from going through the steps, which have no cycles, so often."""
    usual = gc.get_threshold()
    gc.set_threshold(usual[0] and max(usual[0], 100_000), *usual[1:])
    try:
        yield
    finally:
        gc.set_threshold(*usual)


def _command_words(program: Any) -> list[str]:
    """Validates a folder, a file or a command, and returns it as the words of a command line."""
    words = list(program) if isinstance(program, (list, tuple)) else [program]
    if words and all(isinstance(word, (str, os.PathLike)) for word in words):
        first = os.fspath(words[0])
        if isinstance(program, (list, tuple)) or os.path.exists(first) or shutil.which(first):
            return [os.fspath(word) for word in words]
    raise ValueError(
        f"program={program!r}: does not exist; it must be a folder, a Python file or a command"
    )


def _broken_rule(outcome: Outcome) -> str | None:
    broken = outcome.cluster.history.broken or outcome.stall
    return broken.rule if broken else None


def _count_restarts(steps: list[Step]) -> int:
    started = [step.node for step in steps if step.before is None]
    return len(started) - len(set(started))


def _unknown_verdict(sentence: str) -> dict[str, Any]:
    return {"verdict": "unknown", "sentence": sentence}


def _rank(harm: str) -> int:
    return list(HARMS).index(harm)


class _UnjudgedError(Exception):
    """Raised if a program's answers make the lab itself fail."""


@contextlib.contextmanager
def _surviving_any_answer() -> Iterator[None]:
    try:
        yield
    except (ProgramError, LimitError):
        raise
    except Exception as error:
        raise _UnjudgedError(
            f"the lab could not follow the program's answers ({error!r:.300})"
        ) from error


class _Test:
    """The state of one test. Its methods return a verdict as some attributes of `RaftTest`."""

    def __init__(self, election_only: bool, restarts: bool) -> None:
        self.election_only, self.restarts = election_only, restarts
        #: The test that the user has asked for. The program may be fit only for a part of it.
        self._requested_test = election_only, restarts
        #: The schedule and the seed of the latest run.
        self.current: tuple[str, int] | None = None
        #: The first of each rule's worst violations, in the order in which they were found.
        self.findings: dict[str, dict[str, Any]] = {}
        #: The verdict for the first of the worst findings.
        self.worst: dict[str, Any] | None = None
        self._programs: dict[int, Program] = {}
        self._has_answered = self._is_course = False
        self._adapter_gap = ""
        self._runs: dict[str, int] = {}
        #: The runs that neither a broken rule nor a missed situation cut short.
        self._full_runs = 0
        self._missed_situations: dict[str, Counter[str]] = {}
        self._totals: Counter[str] = Counter()
        #: The snapshots that were delivered, for each schedule that had any.
        self._snapshots: Counter[str] = Counter()
        self._unchecked_rules: dict[str, list[str]] = {}
        self._notes: list[str] = []
        self._warnings: dict[str, str] = {}
        self._is_repeatable: bool | None = None

    def prepare(self, words: list[str], limits: Limits) -> tuple[Sequence[str], Any]:
        """Returns the command and the environment of a node, and builds a folder's program."""
        require_processes()
        if len(words) == 1 and os.path.isdir(words[0]):
            built = course.build(Path(words[0]), limits)
            self._is_course, self._adapter_gap = True, built.gap
            self._notes += built.notes
            self.restarts &= built.restarts
            return built.command, built.env
        if len(words) == 1 and words[0].endswith(".py"):
            return [sys.executable, os.path.abspath(words[0])], None
        return words, None

    def close(self) -> None:
        for program in self._programs.values():
            program.close()
            # The user may go on with the result's cluster.
            program._replicas.deadline, program._replicas.limits = math.inf, None

    def play(
        self,
        launch: Callable[[int], Program],
        names: list[str],
        seed: int,
        runs: int | None,
        report: CountCallback,
    ) -> dict[str, Any]:
        """Plays the schedules in turn. The verdict says only whether all could be tested."""
        first = self._programs[3] = launch(3)
        start = Cluster(first, seed=seed, record=False)
        with _surviving_any_answer():
            start.step()
        self._has_answered = True
        self.election_only |= bool(start.history.step.start.get("election_only"))
        if self.election_only:
            self._notes.append("only elections were tested, without a log")
            names = [name for name in names if not SCHEDULES[name].needs_log]
        if not names:
            return _unknown_verdict("the schedule needs a log, but the program has none")
        if not self.restarts:
            self._notes.append("restarts were not tested, so neither was what a node stores")
            names = [name for name in names if not SCHEDULES[name].needs_restart]
        if not names:
            return _unknown_verdict("the schedule needs a restart, but the program stores nothing")
        planned = {name: runs or SCHEDULES[name].runs for name in names}
        self._runs = dict.fromkeys(planned, 0)
        for number in range(max(planned.values())):
            for name in (name for name in planned if number < planned[name]):
                report(sum(self._runs.values()), sum(planned.values()))
                nodes = SCHEDULES[name].nodes
                if nodes not in self._programs:
                    self._programs[nodes] = launch(nodes)
                self.current = name, seed + number
                with _surviving_any_answer():
                    self._programs[nodes]._replicas.forget()
                    outcome = self._play_again(self._programs[nodes], False)
                    self._count_outcome(name, outcome)
                    if self._grade(outcome, launch) or (self._runs == planned and not self.worst):
                        self._check_repeatability(launch(nodes), outcome)
        if "late-snapshot" in planned and not (self._totals["snapshots"] or self.findings):
            self._notes.append("the program sent no snapshots, so none were tested")
        total = sum(self._runs.values())
        count = counted(self._full_runs, "run")
        subject = "no other rule" if self.findings else "no rule"
        subject += " of elections" if self.election_only else ""
        sentence = f"{subject} was broken in {count}"
        sentence += "" if self.restarts else " without restarts"
        if not self._full_runs:
            sentence = "no run reached its end"
        but = f"{sentence}, {'but' if self._full_runs else 'and'}"
        gaps = [why for each in self._unchecked_rules.values() for why in each]
        if gap := next(
            (why for why in gaps if why != ONLY_ELECTS),
            "" if self.election_only else self._adapter_gap,
        ):
            return _unknown_verdict(f"{but} some rules were not checked, because {gap}")
        if 2 * (missed := sum(map(Counter.total, self._missed_situations.values()))) > total:
            rest = f"{missed:,} of {counted(total, 'run')}"
            return _unknown_verdict(f"{but} {rest} missed the situation")
        for name, reasons in self._missed_situations.items():
            if name in safety.DIRECTED and reasons.total() == planned[name]:
                why = next(iter(reasons))
                return _unknown_verdict(f"{but} {name} was not tested, because {why}")
        if "late-snapshot" in planned and self._snapshots and not self._snapshots["late-snapshot"]:
            return _unknown_verdict(
                f"{but} the program's snapshots are too rare to be tested; take one at "
                "least every ten entries"
            )
        if (
            self.findings.keys() & {"majority_elects", "majority_commits"}
            and not (self._totals["elections" if self.election_only else "commits"])
        ):
            return _unknown_verdict(f"{but} the program made no progress in any run")
        lacks = {}
        if self.election_only != self._requested_test[0]:
            lacks["has no log"] = "--election-only", "election_only=True"
        if self.restarts != self._requested_test[1]:
            lacks["stores nothing"] = "--no-restarts", "restarts=False"
        if lacks:
            options, arguments = zip(*lacks.values(), strict=True)
            return _unknown_verdict(
                f"{sentence}. The rest was not tested, because the program {' and '.join(lacks)}. "
                f"To ask for just this part, add {' '.join(options)} ({', '.join(arguments)} in "
                "Python)"
            )
        return {"verdict": "passed", "sentence": sentence}

    def _add_finding(self, rule: str, harm: str) -> bool:
        """Notes a violation in the latest run, and returns whether it is the worst so far."""
        ranks = {name: _rank(finding["harm"]) for name, finding in self.findings.items()}
        if _rank(harm) < ranks.get(rule, len(HARMS)):
            schedule, seed = self.current or (None, 0)
            self.findings.pop(rule, None)
            self.findings[rule] = {
                "rule": rule,
                "harm": harm,
                "statement": STATEMENTS[rule].sentence,
                "cause": CAUSES[rule],
                "schedule": schedule,
                "seed": seed,
            }
        is_worst = all(_rank(harm) < rank for rank in ranks.values())
        if is_worst:
            # This stands if the lab cannot finish the description.
            self.worst = {"verdict": "failed", "sentence": "the run could not be shown"}
        return is_worst

    def _grade(self, outcome: Outcome, launch: Callable[[int], Program]) -> bool:
        """Notes the violations of a run. Shrinks it and returns True if it is the worst so far."""
        history, nodes = outcome.cluster.history, outcome.cluster.protocol.nodes
        harmless = self._programs[nodes]._judge(history).harmless
        rule, worst = _broken_rule(outcome), self.worst
        if rule and self._add_finding(rule, UNSAFE if history.broken else SLOWS):
            self.worst = self._failure_verdict(self._programs[nodes], outcome)
        if harmless and self._add_finding(harmless, HARMLESS):
            # This program has the same record of answers, but its run ends at the violation.
            strict = launch(nodes)
            strict.strict, strict._replicas = True, self._programs[nodes]._replicas
            if _broken_rule(again := self._play_again(strict, False)) == harmless:
                self.worst = self._failure_verdict(strict, again)
        return self.worst is not worst

    def _play_again(self, program: Program, record: bool) -> Outcome:
        assert self.current is not None
        name, seed = self.current
        return SCHEDULES[name].play(program, seed, record)

    def _count_outcome(self, name: str, outcome: Outcome) -> None:
        self._runs[name] += 1
        self._full_runs += not (outcome.missed or _broken_rule(outcome))
        if outcome.missed:
            self._missed_situations.setdefault(name, Counter())[outcome.missed] += 1
        if outcome.warning:
            self._warnings.setdefault(name, outcome.warning)
        history, faults = outcome.cluster.history, outcome.cluster.fault_report
        steps = [step for step in history.steps() if not step.is_idle]
        kinds = [step.request.get("message", {}).get("kind") for step in steps]
        snapshots = kinds.count("InstallSnapshot")
        self._snapshots += Counter({name: snapshots})
        self._totals.update(
            requests=history.length,
            elections=len({s.answer["term"] for s in steps if s.answer["role"] == "leader"}),
            commits=len({entry["index"] for s in steps for entry in s.answer.get("apply", ())}),
            snapshots=snapshots,
            restarts=_count_restarts(steps),
            lost_messages=faults["messages_lost"] + faults["messages_cut"],
            duplicated_messages=faults["messages_duplicated"],
        )
        gaps = self._programs[outcome.cluster.protocol.nodes]._judge(history).gaps
        self.election_only |= ONLY_ELECTS in gaps.values()  # any node may say so at any start
        for rule, reason in gaps.items():
            self._unchecked_rules.setdefault(rule, []).append(reason)

    def _check_repeatability(self, fresh: Program, outcome: Outcome) -> None:
        """Plays the latest run again in new processes, to see whether the answers are the same."""

        def answers(history: History) -> list[Any]:
            return [(step.key, step.answer) for step in history.steps()]

        with fresh, contextlib.suppress(LimitError):
            try:
                again = self._play_again(fresh, False).cluster.history
                self._is_repeatable = answers(again) == answers(outcome.cluster.history)
            except (ProgramError, NotRepeatableError):
                self._is_repeatable = False

    def _failure_verdict(self, program: Program, outcome: Outcome) -> dict[str, Any]:
        show_status("shrinking a failing run")
        stops = LimitError, ProgramError, NotRepeatableError
        notes = []
        shortest, finished = outcome, True
        # `outcome` keeps its answers in the record, so the replay need not ask the program.
        with contextlib.suppress(*stops):
            again = self._play_again(program, True)
            shortest = again if _broken_rule(again) == _broken_rule(outcome) else outcome
            if shortest.stall and shortest.shrink:
                go_on, finished = work_limit(program._replicas), False
                again = shortest.shrink(lambda: go_on(outcome.cluster.event_count))
                if _broken_rule(again) == _broken_rule(outcome):
                    shortest, finished = again, go_on(0)
        cluster = shortest.cluster
        if cluster._records and cluster.history.broken:
            cluster, finished = shrunk(cluster, program._replicas)
        if not finished:
            notes.append("shrinking stopped early, so some steps may be needless")
        stored = any("store" in step.answer for step in outcome.cluster.history.steps())
        if _count_restarts(cluster.history.steps()) and not stored:
            notes.append(
                "a node restarted, and the program stored nothing in this run. If you have not "
                "written that part yet, test the rest with --no-restarts (restarts=False in Python)"
            )
        found = {"verdict": "failed", "cluster": cluster if cluster._records else None}
        if shortest.stall and not cluster.history.broken:
            return found | shortest.stall._asdict() | {"notes": tuple(notes)}
        history = cluster.history
        story, broken = Story(history), history.broken
        what, _, output = history.step.crash.partition("\n")
        before = len(Story(outcome.cluster.history).lines)
        node = broken.node
        own = {n: s for n, s in enumerate(history.steps(), 1) if s.node == node and not s.crash}
        prints = dict(zip(own, program._replicas.prints(list(own.values())), strict=False))
        if len(prints) < len(own):
            notes.append(f"node {node}'s steps could not be repeated, so prints may be missing")
        if self._is_course:
            notes.append(f"the lab counts from 1, so node {node} is your rf.me == {node - 1}")
        return found | {
            "node": node,
            "prints": tuple(tuple(prints.get(line, ())) for line in story.lines),
            "notes": tuple(notes),
            "output": output,
            "sentence": what or story.violation(),
            "steps": tuple(story.sentences),
            "steps_before": before if before > len(story.lines) else None,
        }

    def misbehaviour(self, error: ProgramError) -> dict[str, Any]:
        """Returns the verdict for a program that could not be built, or failed to answer."""
        sentence, _, output = str(error).partition("\n")
        found = _unknown_verdict(sentence) | {"output": output}
        # A program that ends before its first answer is like one that does not compile.
        if error.kind not in _RULE_BY_ERROR_KIND or (
            error.kind == "crash" and not self._has_answered
        ):
            return found
        if not self._add_finding(_RULE_BY_ERROR_KIND[error.kind], UNSAFE):
            return found
        self.worst = found = found | {"verdict": "failed"}
        if self.current:
            program = self._programs[SCHEDULES[self.current[0]].nodes]
            # The error's traceback keeps the cluster alive.
            if cluster := program.playing():
                with contextlib.suppress(_UnjudgedError), _surviving_any_answer():
                    found["steps"] = tuple(Story(cluster.history).sentences)
                    found["cluster"] = (
                        cluster if cluster._records else self._replay_with_trace(program, cluster)
                    )
        return found

    def _replay_with_trace(self, program: Program, cluster: Cluster) -> Cluster | None:
        """Replays the latest run from the known answers, up to the request that has none."""
        program._replicas.deadline = -math.inf
        try:
            self._play_again(program, True)
        except LimitError:
            again: Cluster = program.playing()
            # The answers of a schedule's earlier trials may have been forgotten.
            if again.history and again.history.latest == cluster.history.latest:
                return again
        return None

    def coverage(self) -> dict[str, Any]:
        """Returns the attributes of `RaftTest` that say what was tried."""
        warnings = list(dict.fromkeys(self._warnings.values()))
        if any(program._replicas.difference for program in self._programs.values()):
            self._is_repeatable = False
        if self._is_repeatable is False:
            warnings.append(
                "the program does not always give the same answers to the same requests, so the "
                "same command may give another run"
            )
        total = sum(self._runs.values())
        gaps = {
            rule: why[0] if len(why) == total else f"in {len(why)} of {total} runs, {why[0]}"
            for rule, why in self._unchecked_rules.items()
        }
        return {
            "runs": self._runs,
            "missed": {name: dict(n) for name, n in self._missed_situations.items()},
            "totals": dict(self._totals),
            "unchecked": gaps,
            "notes": tuple(self._notes),
            "warnings": tuple(warnings),
            "repeatable": self._is_repeatable,
            "election_only": self.election_only,
            "restarts": self.restarts,
        }
