"""The result of `electionlab.test_raft`."""

from __future__ import annotations

import bisect
import dataclasses
import os
from typing import Any, Literal

from electionlab._util.call_errors import explained
from electionlab._util.json_data import json_dict
from electionlab._util.text import counted, wrapped
from electionlab._util.untrusted import shown
from electionlab._util.validation import warn_direct_caller
from electionlab.cluster.cluster import Cluster
from electionlab.tools.test_raft import progress, timer_rules
from electionlab.tools.test_raft.story import Story

#: How the title of a result's page begins.
PAGE_TITLE = "test-raft: "
#: How many steps are printed, and get a bookmark in the page.
_SHOWN_STEPS = 60
_OWN_CLOCKS_CAPTION = (
    " Each Wait moves one node's own clock, so the time axis only orders the events."
)


@explained
@dataclasses.dataclass(frozen=True, kw_only=True, repr=False)
class RaftTest:
    """The result of `test_raft`. Print it to read the answer.

    Attributes:
        verdict: "passed", "failed", or "unknown" if not all that you asked for could be tested.
        rule: The broken rule, or None; see docs/reference/test_raft.md.
        statement: That rule in one sentence, or "".
        paper: The section or figure of the extended Raft paper that has the rule, or "".
        sentence: The reason for the verdict, such as what the program did.
        steps: The failing run, with one sentence per step.
        steps_before: How many steps that run had before it was shrunk, or None.
        output: The program's standard error or the compiler's output, if it explains the verdict.
        schedule: The schedule of the run that ended the test, or None.
        seed: The seed of that run, or else of the test.
        repeat: A shell command that repeats that run, or else the test.
        repeatable: Whether the program gave the same answers twice, or None if that is not known.
        election_only: Whether only elections were tested. If only the program asked for that, it
            has not passed.
        restarts: Whether the test could restart nodes. It is False if you asked for that, and for
            a course solution that persists nothing.
        runs: The number of completed runs of each schedule.
        missed: By schedule, why runs did not reach its situation, and how many.
        totals: The requests, elections, commits and faults of all runs.
        unchecked: The rules that could not be checked, each with the reason.
        notes: What the adapter did, and what was left out.
        warnings: What was odd but broke no rule.
        cluster: The failing run as a recorded cluster, or None. If the program failed to answer,
            the run ends before that request.
    """

    verdict: Literal["passed", "failed", "unknown"]
    rule: str | None = None
    statement: str = ""
    paper: str = ""
    sentence: str
    steps: tuple[str, ...] = ()
    steps_before: int | None = None
    output: str = ""
    schedule: str | None = None
    seed: int = 0
    repeat: str = ""
    repeatable: bool | None = None
    election_only: bool = False
    restarts: bool = True
    runs: dict[str, int] = dataclasses.field(default_factory=dict)
    missed: dict[str, dict[str, int]] = dataclasses.field(default_factory=dict)
    totals: dict[str, int] = dataclasses.field(default_factory=dict)
    unchecked: dict[str, str] = dataclasses.field(default_factory=dict)
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    cluster: Cluster | None = dataclasses.field(default=None, compare=False)

    def __bool__(self) -> bool:
        warn_direct_caller("the result of test_raft always counts as true; test .verdict")
        return True

    def to_dict(self) -> dict[str, Any]:
        """Returns the attributes except `cluster` as a dictionary, as ``--json`` prints them."""
        return json_dict({name: value for name, value in vars(self).items() if name != "cluster"})

    def __repr__(self) -> str:
        return f"<RaftTest {self.verdict}: {shown(self.sentence, 200)}>"

    def __str__(self) -> str:
        lines = [self.verdict + (f": {self.rule}" if self.rule else "")]
        if self.statement:
            place = f"section {self.paper}" if self.paper[:1].isdigit() else self.paper
            source = f" (Raft paper, {place})" if place else ""
            lines += _hanging_lines(f"The rule: {self.statement[:-1]}{source}.")
        lines += _hanging_lines(_headline(self.sentence))
        lines += self._run_lines()
        if self.output:
            lines += ["", *(f"  | {line}" for line in self.output.splitlines()), ""]
        if self.verdict != "failed":
            lines += self._coverage_lines()
        for kind, texts in (("Note", self.notes), ("Warning", self.warnings)):
            lines += [
                line for text in texts for line in _hanging_lines(f"{kind}: {text.rstrip('.')}.")
            ]
        if self.verdict == "failed" and self.schedule:
            lines.append(f"Repeat it: {self.repeat}")
        return "\n".join(shown(line.expandtabs(4), 1000) for line in lines).rstrip()

    def _run_lines(self) -> list[str]:
        if not self.steps:
            return []
        shrunk = f", shrunk from {self.steps_before:,} steps" if self.steps_before else ""
        lines = ["", f"The run (schedule {self.schedule}, seed {self.seed}{shrunk}):"]
        skipped = max(0, len(self.steps) - _SHOWN_STEPS)
        if skipped:
            lines.append(f"      ({counted(skipped, 'earlier step')})")
        for number, step in enumerate(self.steps[skipped:], skipped + 1):
            lines += _hanging_lines(f"{number:>4}  {step}", indent=10)
        return lines if self.output else [*lines, ""]

    def _coverage_lines(self) -> list[str]:
        lines = []
        if any(self.runs.values()):
            names: dict[int, list[str]] = {}
            for name, count in self.runs.items():
                names.setdefault(count, []).append(name)
            runs = "; ".join(
                f"{count} {'each of' if len(some) > 1 else 'of'} {', '.join(some)}"
                for count, some in names.items()
            )
            totals = ", ".join(f"{count:,} {name}" for name, count in self.totals.items())
            lines += _hanging_lines(f"Runs: {runs}.") + _hanging_lines(
                f"In all: {totals.replace('_', ' ')}."
            )
        for name, reasons in self.missed.items():
            for reason, count in reasons.items():
                runs = counted(self.runs[name], "run")
                lines += _hanging_lines(f"Missed in {count} of {runs} of {name}: {reason}.")
        for reason in dict.fromkeys(self.unchecked.values()):
            rules = ", ".join(rule for rule, why in self.unchecked.items() if why == reason)
            lines += _hanging_lines(f"Not checked: {rules} ({reason}).")
        return lines

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.text(str(self))

    def to_html(self, path: str | os.PathLike[str]) -> None:
        """Writes the failing run as a debugger page, which opens at its end.

        Raises:
            ValueError: There is no failing run.
            OSError: The file cannot be written.
        """
        if self.cluster is None:
            raise ValueError(f"path={path!r}: there is no failing run to write")
        bookmarks = {}
        if self.rule not in progress.RULES:
            story, past = Story(self.cluster.history), self.cluster.fork()

            def length_at(event: int) -> int:
                past.seek(event)
                return past.history.length if past.history else 0

            numbered = list(enumerate(zip(story.sentences, story.lines, strict=True), 1))
            for number, (sentence, line) in numbered[-_SHOWN_STEPS:]:
                event = bisect.bisect_left(range(self.cluster.event_count), line, key=length_at)
                bookmarks[f"Step {number}: {sentence}."] = event
        caption = shown(_headline(self.sentence), 190)
        caption += _OWN_CLOCKS_CAPTION if self.rule in timer_rules.RULES else ""
        bookmarks[caption] = self.cluster.event_count
        title = f"{PAGE_TITLE}{self.rule}"
        self.cluster.trace.to_html(
            path, title=title, bookmarks=bookmarks, view="full", opens_at=self.cluster.event_count
        )


def _headline(sentence: str) -> str:
    return sentence[:1].upper() + sentence[1:].removesuffix(".") + "."


def _hanging_lines(text: str, indent: int = 4) -> list[str]:
    return wrapped(text, indent=" " * indent)
