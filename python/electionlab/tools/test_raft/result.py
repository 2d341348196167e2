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
from electionlab.debugger import write_html
from electionlab.tools.test_raft import progress, timer_rules
from electionlab.tools.test_raft.statements import HARMLESS, HARMS, SLOWS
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
        complete: Whether all that you asked for was tested. If not, other faults may be hidden.
        findings: One dict for each broken rule, the worst first, with the keys "rule", "harm",
            "statement", "cause", "schedule", "seed" and "repeat".
        rule: The first of those rules, or None; see docs/reference/test_raft.md.
        harm: Its harm: "unsafe", "slows elections" or "harmless". It is None without a failure.
        cause: Its usual cause in one sentence, or "".
        statement: That rule in one sentence, or "".
        paper: The section or figure of the extended Raft paper that has the rule, or "".
        sentence: The reason for the verdict, such as what the program did.
        steps: The failing run, with one sentence per step.
        node: The node that broke a rule of safety, counted from 1, or None.
        prints: For each step, the lines that this node wrote to its standard error.
        steps_before: How many steps that run had before it was shrunk, or None.
        output: The program's standard error or the compiler's output, if it explains the verdict.
        schedule: The schedule of the failing run, or None.
        seed: The seed of that run, or else of the test.
        repeat: A shell command that repeats that run, or else the test.
        repeatable: Whether the program gave the same answers twice, or None if that is not known.
        election_only: Whether only elections were tested. If only the program asked for that, it
            has not passed.
        restarts: Whether the test could restart nodes. It is False if you asked for that, and for
            a course solution that persists nothing.
        runs: The number of runs of each schedule, including those that ended early.
        missed: By schedule, why runs did not reach its situation, and how many.
        totals: The requests, elections, commits and faults of all runs.
        unchecked: The rules that could not be checked, each with the reason.
        notes: What the adapter did, and what was left out.
        warnings: What was odd but broke no rule.
        cluster: The failing run as a recorded cluster, or None. If the program failed to answer,
            the run ends before that request.
    """

    verdict: Literal["passed", "failed", "unknown"]
    complete: bool = False
    findings: tuple[dict[str, Any], ...] = ()
    rule: str | None = None
    harm: str | None = None
    cause: str = ""
    statement: str = ""
    paper: str = ""
    sentence: str
    steps: tuple[str, ...] = ()
    node: int | None = None
    prints: tuple[tuple[str, ...], ...] = ()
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

    @property
    def exit_code(self) -> int:
        """The command's exit code. It is 4 or 5 only if a complete test found nothing unsafe."""
        if self.complete and self.harm in (SLOWS, HARMLESS):
            return 4 if self.harm == SLOWS else 5
        return {"passed": 0, "failed": 1, "unknown": 3}[self.verdict]

    def to_dict(self) -> dict[str, Any]:
        """Returns the attributes except `cluster` as a dictionary, as ``--json`` prints them."""
        return json_dict({name: value for name, value in vars(self).items() if name != "cluster"})

    def __repr__(self) -> str:
        return f"<RaftTest {self.verdict}: {shown(self.sentence, 200)}>"

    def __str__(self) -> str:
        lines = [self.verdict + (f": {self.rule} ({self.harm})" if self.rule else "")]
        if self.statement:
            place = f"section {self.paper}" if self.paper[:1].isdigit() else self.paper
            source = f" (Raft paper, {place})" if place else ""
            lines += _hanging_lines(f"The rule: {self.statement[:-1]}{source}.")
        lines += _hanging_lines(_headline(self.sentence))
        if self.harm in (SLOWS, HARMLESS):
            lines += _hanging_lines(HARMS[self.harm])
        if self.cause:
            lines += _hanging_lines(f"Usual cause: {self.cause}")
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
        for other in self.findings[1:]:
            reason = f" {HARMS[HARMLESS]}" if other["harm"] == HARMLESS else ""
            lines += ["", f"Also broken: {other['rule']} ({other['harm']})"]
            lines += _hanging_lines(f"{other['statement']}{reason} Usual cause: {other['cause']}")
            lines.append(f"Show it: {other['repeat']}")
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
            lines += [f"        | {line}" for line in self.prints and self.prints[number - 1]]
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
        """Writes the failing run as a debugger page, which opens at its end, on `node`.

        Raises:
            ValueError: There is no failing run.
            OSError: The file cannot be written.
        """
        if self.cluster is None:
            raise ValueError(f"path={path!r}: there is no failing run to write")
        bookmarks, inspected = {}, None
        if self.rule not in progress.RULES:
            story, past = Story(self.cluster.history), self.cluster.fork()

            def length_at(event: int) -> int:
                past.seek(event)
                return past.history.length if past.history else 0

            def event_of(line: int) -> int:
                return bisect.bisect_left(events, line, key=length_at)

            events = range(self.cluster.event_count)
            numbered = list(enumerate(zip(story.sentences, story.lines, strict=True), 1))
            for number, (sentence, line) in numbered[-_SHOWN_STEPS:]:
                bookmarks[f"Step {number}: {sentence}."] = event_of(line)
            if self.node:
                states = story.states(self.node)
                texts = {line: f"Its answers show: {state}." for line, state in states.items()}
                if states:
                    texts[story.lines[-1]] = f"Before this step: {states[max(states)]}."
                prints = dict(zip(story.lines, self.prints, strict=True))
                notes = [[event_of(n), text, *prints.get(n, ())] for n, text in texts.items()]
                inspected = {"node": self.node, "notes": notes}
        caption = shown(_headline(self.sentence), 190)
        caption += _OWN_CLOCKS_CAPTION if self.rule in timer_rules.RULES else ""
        bookmarks[caption] = self.cluster.event_count
        title = f"{PAGE_TITLE}{self.rule}"
        write_html(
            self.cluster.trace,
            path,
            inspected=inspected,
            title=title,
            bookmarks=bookmarks,
            view="full",
            opens_at=self.cluster.event_count,
        )


def _headline(sentence: str) -> str:
    return sentence[:1].upper() + sentence[1:].removesuffix(".") + "."


def _hanging_lines(text: str, indent: int = 4) -> list[str]:
    return wrapped(text, indent=" " * indent)
