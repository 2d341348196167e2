"""Defines `Exhibit`, a documented election bug that the model checker can reproduce."""

from __future__ import annotations

import dataclasses
import functools
import itertools
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.text import counted, wrapped
from electionlab.actions import Action
from electionlab.checker.counterexample import CheckedState, Run, in_words
from electionlab.checker.search import (
    Bounds,
    Budget,
    CheckResult,
    EventualResult,
    Predicate,
    StepPredicate,
    Timing,
    check,
    check_eventually,
)
from electionlab.cluster.cluster import Cluster
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol, make_protocol

if TYPE_CHECKING:
    import os

    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

_LINE_WIDTH = 100


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Exhibit:
    """A documented election bug, with the protocol and the check that reproduce it.

    Attributes:
        name: Its key in `electionlab.museum.EXHIBITS`.
        title: One sentence that says what goes wrong.
        group: "A" or "B" for elections in real systems, "log" or "membership" for the rest of Raft,
            or "textbook" for mistakes that are taught.
        story: What happened, and why.
        sources: URLs, or citations with author, year and section.
        flag: The name of the mutation, or the option that is the mistake.
        broken: The protocol with the flag.
        repaired: The protocol without the flag.
        breaks: The violated property: the name of an invariant, or a predicate on a `CheckedState`.
            It should always hold or, with `eventually`, hold in the end.
        eventually: Whether `breaks` is a goal, as for `check_eventually`.
        between: Whether `breaks` is a function of two states, before and after a step.
        faults: The fault budget. This and the following search settings are passed to `check`.
        bounds: Where the search ends.
        timing: How long messages take, or None to ignore time.
        network: How messages in flight are kept.
        commands: The commands that clients send.
        initial_leader: The node that leads at the start, if any.
        symmetry: Whether to merge states that differ only in the numbering of the nodes.
        drop_stale: Whether to discard messages that can no longer have an effect.
        reduce: Whether to use partial-order reduction: "shortest" for the broken protocol, and
            "full" for any other.
        length: The number of steps in the shortest failing run. For an infinite run, the number of
            steps before its cycle and the number in it.
        fix: One sentence that says what the repaired protocol does instead.
        hides: A setting in which the bug is harmless, or "" if none is known.
        hidden: The broken protocol in that setting, or None.
    """

    name: str
    title: str
    group: str
    story: str
    sources: tuple[str, ...]
    flag: str
    broken: Protocol | UserProtocol
    repaired: Protocol | UserProtocol
    breaks: str | Predicate | StepPredicate
    length: int | tuple[int, int]
    eventually: bool = False
    between: bool = False
    faults: Budget | None = None
    bounds: Bounds | None = None
    timing: Timing | None = None
    network: str = "multiset"
    commands: tuple[Action, ...] = ()
    initial_leader: int | None = None
    symmetry: bool = False
    drop_stale: bool = False
    reduce: bool = False
    fix: str = ""
    hides: str = ""
    hidden: Protocol | UserProtocol | None = None

    @property
    def invariant(self) -> str:
        """The name of the violated property."""
        return self.breaks if isinstance(self.breaks, str) else self.breaks.__name__

    @property
    def steps(self) -> str:
        """The length of the shortest failing run as text, such as "14 steps"."""
        if isinstance(self.length, int):
            return counted(self.length, "step")
        prefix, cycle = self.length
        return (
            f"{counted(prefix, 'step')}, then {counted(cycle, 'step')} forever"
            if cycle
            else counted(prefix, "step")
        )

    def check(self, protocol: Protocol | UserProtocol) -> CheckResult | EventualResult:
        """Runs the exhibit's check on any protocol."""
        asked: dict[str, Any] = {
            name: getattr(self, name)
            for name in ("faults", "bounds", "timing", "network", "commands", "initial_leader")
        }
        asked["bounds"] = self.bounds or Bounds()
        goal: Any = self.breaks
        if self.eventually:
            return check_eventually(protocol, goal, **asked)
        less: dict[str, Any] = {"symmetry": self.symmetry, "drop_stale": self.drop_stale}
        if self.reduce:
            less["reduction"] = "shortest" if protocol == self.broken else "full"
        if self.between:
            return check(protocol, [], between=[goal], **asked, **less)
        return check(protocol, [goal], **asked, **less)

    def run(self) -> Shown:
        """Runs the model checker on the protocol with the bug and on the repaired protocol."""
        return Shown(self, self.check(self.broken), self.check(self.repaired))


def exhibit(
    text: str,
    *,
    repaired: Protocol | UserProtocol,
    broken: Protocol | UserProtocol | None = None,
    flag: str = "",
    **asked: Any,
) -> Exhibit:
    """Builds an exhibit from its description.

    Args:
        text: These paragraphs: "name (group): title", the story, "Sources: ..." separated by
            semicolons, and optionally "Fix: ..." and "Hides: ...".
        repaired: The protocol without the flag.
        broken: The protocol with the flag. By default, `repaired` with the mutation `flag`.
        flag: The mutation or option that causes the bug. By default, the exhibit's name.
        asked: All other fields of an `Exhibit`.
    """
    head, story, sources, *more = [" ".join(part.split()) for part in text.split("\n\n")]
    name, group, title = re.fullmatch(r"(\S+) \((\w+)\): (.*)", head).groups()  # type: ignore[union-attr]
    extra = dict(part.split(": ", 1) for part in more)
    flag = flag or name.replace("-", "_")
    if broken is None:
        options = {**repaired.options, "mutations": [flag]}  # type: ignore[union-attr]
        broken = make_protocol(repaired.name, repaired.nodes, options)
    return Exhibit(
        name=name,
        group=group,
        title=title,
        story=story,
        flag=flag,
        broken=broken,
        repaired=repaired,
        sources=tuple(sources.removeprefix("Sources: ").split("; ")),
        fix=extra.get("Fix", ""),
        hides=extra.get("Hides", ""),
        **asked,
    )


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Beside:
    """The result of replaying a failing run with the repaired protocol.

    Attributes:
        run: The steps that the repaired protocol can take.
        parts: The first step after which the two clusters differ, or None.
        refused: The first step that the repaired protocol cannot take, as (number, step), or None.
        notes: The reasons that the broken and the repaired protocol give at step `parts`.
    """

    run: Run
    parts: int | None
    refused: tuple[int, dict[str, Any]] | None
    notes: tuple[tuple[str, ...], tuple[str, ...]]

    def cluster(self, step: int | None = None) -> Cluster:
        """Returns the repaired protocol's cluster after ``step`` (by default the last step)."""
        return self.run.cluster(step)

    def __str__(self) -> str:
        if self.parts is None:
            return "The repaired protocol does the same."
        lines = []
        if self.notes[0] != self.notes[1]:
            lines.append(f"The repaired protocol behaves differently at step {self.parts}:")
            for title, notes in zip(("broken", "repaired"), self.notes, strict=True):
                said = "; ".join(notes) or "gives no reason"
                lines += wrapped(f"{title}: {said}", _LINE_WIDTH, first="  ", indent="      ")
        elif self.refused is None or self.parts < self.refused[0]:
            lines.append(
                f"The repaired protocol is in a different state from step {self.parts} on."
            )
        if self.refused is not None:
            number, step = self.refused
            lines.append(f"The repaired protocol cannot take step {number}: {in_words(step)}")
        return "\n".join(lines)


@explained
@dataclasses.dataclass(frozen=True)
class Shown:
    """The result of checking an exhibit.

    Attributes:
        exhibit: The exhibit.
        broken: The verdict with the flag.
        repaired: The verdict without the flag, within the same bounds.
    """

    exhibit: Exhibit
    broken: CheckResult | EventualResult
    repaired: CheckResult | EventualResult

    @functools.cached_property
    def run(self) -> Run:
        """The shortest failing run. If the run loops forever, the loop appears only once."""
        if isinstance(self.broken, CheckResult):
            run = self.broken.counterexample
        elif self.broken.prefix is None or self.broken.cycle is None:
            run = None
        else:
            run = self.broken.prefix.and_then(self.broken.cycle)
        if run is None:
            raise ValueError(
                f"exhibit={self.exhibit.name!r}: the checker found no violation: {self.broken!r}"
            )
        return run

    def beside(self) -> Beside:
        """Replays the run with the repaired protocol, and finds where the replay first differs."""
        return self._compare_with_repaired

    @functools.cached_property
    def _compare_with_repaired(self) -> Beside:
        run = self.run.taken_by(self.exhibit.broken)[0]
        other, ends = run.taken_by(self.exhibit.repaired)
        both = [(here, other.states[end]) for here, end in zip(run.states, ends, strict=False)]
        notes = run.notes()
        repaired_notes = [_flatten_notes(other.notes()[a:b]) for a, b in itertools.pairwise(ends)]
        seen = (
            step
            for step, (here, there) in enumerate(both)
            if _visible_state(here) != _visible_state(there)
        )
        said = (
            step for step, there in enumerate(repaired_notes, 1) if tuple(notes[step - 1]) != there
        )
        kept = (step for step, (here, there) in enumerate(both) if step and here != there)
        refused = (len(ends), run.steps[len(ends) - 1]) if len(ends) <= len(run) else None
        parts = next(seen, None) or (refused[0] if refused else next(said, next(kept, None)))
        theirs: tuple[tuple[str, ...], tuple[str, ...]] = ((), ())
        if parts is not None and parts < len(ends):
            theirs = tuple(notes[parts - 1]), repaired_notes[parts - 1]
        return Beside(run=other, parts=parts, refused=refused, notes=theirs)

    def plot(self, *, ax: Sequence[Axes] | None = None, size: Size | None = None) -> Axes:
        """Draws the failing run, and below it the same steps with the repaired protocol.

        Args:
            ax: Two axes, or None for a new figure.
            size: The format of a new figure: "screen" (the default), "paper" or "slide".

        Returns:
            The top panel. Its ``figure`` holds all panels.

        Raises:
            ValueError: `ax` is not two axes, or an earlier plot has other lanes on a y axis.
        """
        from electionlab.museum.plot import plot_shown

        return plot_shown(self, ax=ax, size=size)

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes the failing run as a trace file, which `electionlab run` can replay."""
        self.run.save(path)

    def __str__(self) -> str:
        exhibit = self.exhibit
        lines = [f"{exhibit.title} ({exhibit.name})", ""]
        lines += [*wrapped(exhibit.story, _LINE_WIDTH), ""]
        for source in exhibit.sources:
            lines += wrapped(f"Source: {source}", _LINE_WIDTH)
        if exhibit.hides:
            lines += wrapped(f"Where it is harmless: {exhibit.hides}", _LINE_WIDTH)
        lines += ["", f"With the flag {exhibit.flag}: {_verdict(self.broken)}"]
        lines += [f"Without it: {_verdict(self.repaired)}", "", str(self.run), ""]
        return "\n".join([*lines, str(self.beside())])


def _flatten_notes(notes: Sequence[Sequence[str]]) -> tuple[str, ...]:
    return tuple(itertools.chain.from_iterable(notes))


def _visible_state(state: CheckedState) -> Any:
    """Returns the externally visible part of a state, which excludes the nodes' memory.

    The resource's fencing mode is left out too, because it is a setting and not an outcome.
    """
    parts = ("role", "leader", "epoch", "disk")
    nodes = [{part: node[part] for part in parts} for node in state.nodes]
    for node in nodes:
        resource = node["disk"].get("resource")
        if resource is not None:
            node["disk"] = {**node["disk"], "resource": {**resource, "fencing": ""}}
    return nodes, state.messages


def _verdict(result: CheckResult | EventualResult) -> str:
    return f"{result.verdict}, {result.states} states"
