"""The classes that define a case study, which compares simulations with and without a fix."""

from __future__ import annotations

import dataclasses
import itertools
import re
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeVar

from electionlab._util.call_errors import explained
from electionlab._util.text import aligned, wrapped
from electionlab._util.validation import Named, whole_number
from electionlab.classroom.case_studies.panels import Panel
from electionlab.cluster.cluster import Cluster
from electionlab.sweeps.chunks import Columns
from electionlab.sweeps.run import for_each_seed

if TYPE_CHECKING:
    import numpy.typing as npt
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

_LINE_WIDTH = 100
_HEADING_WIDTH = 13
T = TypeVar("T")


Fact = int | float | str
#: Measured values, by the setup and then by what was measured.
Facts = dict[str, dict[str, Fact]]


@dataclasses.dataclass(frozen=True, kw_only=True)
class Findings:
    """The measurements, example runs and plot panels that a case study produces.

    Attributes:
        facts: The measured values, as ``facts[setup][metric]``. A metric names its unit.
        clusters: The example runs, by label.
        panels: The panels of the figure, top to bottom.
    """

    facts: Facts
    clusters: dict[str, Cluster]
    panels: tuple[Panel, ...]


def findings(facts: Facts, clusters: dict[str, Cluster], *panels: Panel) -> Findings:
    """Bundles a case study's measured values, example runs and plot panels as `Findings`."""
    return Findings(facts=dict(facts), clusters=clusters, panels=panels)


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class CaseResult:
    """The result of running a case study.

    Attributes:
        case: The case.
        seed: The seed of the example runs. The runs of the statistics follow from it.
        runs: The number of runs behind each statistic.
        facts: The measured values, as ``facts[setup][metric]``. A metric names its unit.
        clusters: The example runs, by label.
        panels: What `plot` draws, top to bottom.
    """

    case: Case
    seed: int
    runs: int
    facts: Facts
    clusters: dict[str, Cluster]
    panels: tuple[Panel, ...]

    def plot(self, *, ax: Sequence[Axes] | None = None, size: Size | None = None) -> Axes:
        """Draws the case study's runs with and without the fix, one panel each.

        Args:
            ax: As many axes as there are `panels`, or None for a new figure.
            size: The format of a new figure: "screen" (the default), "paper" or "slide".

        Returns:
            The top panel. Its ``figure`` holds all panels.

        Raises:
            ValueError: There are not as many axes as panels, or panels with different rows share
                their y axis.
        """
        from electionlab.classroom.case_studies.plot import plot_panels

        return plot_panels(self, ax=ax, size=size)

    def facts_text(self) -> str:
        """Returns `facts` as a table with a row for each setup, or several if measures differ."""
        tables = []
        for names, setups in itertools.groupby(self.facts, lambda setup: list(self.facts[setup])):
            headings = (wrapped(name, _HEADING_WIDTH) for name in ["", *names])
            rows = [[setup, *map(shown, self.facts[setup].values())] for setup in setups]
            tables.append(aligned([*itertools.zip_longest(*headings, fillvalue=""), *rows]))
        return "\n\n".join(tables)

    def __str__(self) -> str:
        lines = [f"{self.case.title} (seed {self.seed}, rates over {self.runs} runs)", ""]
        lines += [
            *wrapped(self.case.question, _LINE_WIDTH),
            "",
            *wrapped(self.case.story, _LINE_WIDTH),
            "",
            self.facts_text(),
        ]
        return "\n".join([*lines, "", *wrapped(f"Source: {self.case.source}", _LINE_WIDTH)])


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Case:
    """A runnable case study, which shows a use of leader election or a situation where it fails.

    Attributes:
        name: Its key in `electionlab.classroom.cases`.
        title: A short title.
        kind: "use" for a use case, or "hard" for a hard case.
        question: The question that the case answers.
        story: What happens, and why.
        source: Where it was described first, or best.
        play: A function that takes the seed and the number of runs, and returns the findings.
    """

    name: str
    title: str
    kind: str
    question: str
    story: str
    source: str
    play: Callable[[int, int], Findings] = dataclasses.field(repr=False)

    def run(self, *, seed: int = 1, runs: int = 50) -> CaseResult:
        """Runs the case study, with and without the fix for its problem.

        Args:
            seed: The seed of the example runs, at least 0. It also determines the statistics.
            runs: The number of runs behind each statistic, at least 1.

        Returns:
            The measured facts, the clusters and the panels.

        Raises:
            ValueError: An argument is out of range.
        """
        runs = whole_number("runs", runs, 1, 100_000)
        seed = whole_number("seed", seed, 0, 2**62)
        found = self.play(seed, runs)
        return CaseResult(
            case=self,
            seed=seed,
            runs=runs,
            facts=found.facts,
            clusters=found.clusters,
            panels=found.panels,
        )


def case(text: str) -> Callable[[Callable[[int, int], Findings]], Case]:
    """Returns a decorator that turns a function into a case study (`Case`).

    Args:
        text: Four paragraphs: "name (kind): title", the question, the story, and "Source: ...".
    """
    head, question, story, source = [" ".join(part.split()) for part in text.split("\n\n")]
    name, kind, title = re.fullmatch(r"(\w+) \((\w+)\): (.*)", head).groups()  # type: ignore[union-attr]

    def decorate(play: Callable[[int, int], Findings]) -> Case:
        # Pickle finds a function by its qualified name. After decoration, that name refers to a
        # `Case`, which stores the function in its attribute `play`. So change the qualified name to
        # "NAME.play".
        play.__qualname__ += ".play"
        return Case(
            name=name,
            title=title,
            kind=kind,
            question=question,
            story=story,
            play=play,
            source=source.removeprefix("Source: "),
        )

    return decorate


class Cases(Named[Case]):
    """A read-only mapping from names to case studies."""

    kind = "case"


def shown(value: Fact) -> str:
    """Formats a measured value, with at most three decimals."""
    return f"{value:,.3f}".rstrip("0").rstrip(".") if isinstance(value, float) else f"{value}"


# --- helpers for the cases ------------------------------------------------------------------------


def median(values: npt.ArrayLike) -> float:
    """Returns the median, rounded to three decimals."""
    import numpy as np

    return round(float(np.median(np.asarray(values, float))), 3)


def measure(
    seed: int, runs: int, play: Callable[..., T], read: Callable[[T], Mapping[str, Any]], **how: Any
) -> Columns:
    """Runs the simulation ``play`` with ``runs`` different seeds, and returns the measurements.

    ``read`` extracts the measurements from each run. ``how`` holds further arguments for ``play``.
    """
    return for_each_seed(lambda number: read(play(seed=number, **how)), runs, seed=seed)


def count(
    seed: int, runs: int, play: Callable[..., T], holds: Callable[[T], bool], **how: Any
) -> int:
    """Runs ``play`` with different seeds, and counts the results for which ``holds`` is true."""
    found = measure(seed, runs, play, lambda played: {"holds": holds(played)}, **how)
    return int(found["holds"].sum())
