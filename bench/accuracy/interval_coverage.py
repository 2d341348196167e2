"""Measures how often the 95 % intervals of a sweep contain the true value.

    python bench/accuracy/interval_coverage.py [--trials 200000] [--seed 1]

Each case simulates one large sample, takes its statistics as the truth, and cuts it into blocks of
30 to 1,000 trials. The script prints the table of docs/validation/intervals.md, and fails if a cell
breaks the rule of that page.
"""

from __future__ import annotations

import argparse
import dataclasses
import math
import warnings
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

import electionlab as el
from electionlab.sweeps import Estimate, Sweep, above
from electionlab.sweeps.estimates import Statistic, level_of, threshold_of

SIZES = (30, 100, 500, 1000)
#: The least share of the intervals that must cover the truth, be open, or carry a warning.
RULE = 0.9
MAX_BLOCKS = 1000
#: A function gets fewer blocks, because each needs a bootstrap.
MAX_BOOTSTRAPS = 200

Question = tuple[str, Statistic]


def std(values: Any) -> float:
    """The standard deviation, which is hard for the bootstrap because it depends on the tail."""
    return float(values.std())


def geometric_mean(values: Any) -> float:
    """The geometric mean, as an example of a well-behaved function."""
    return math.exp(np.log(values).mean())


def times(threshold_ms: float, *more: Statistic) -> list[Question]:
    """The usual statistics of the time until agreement."""
    return [("agreed_ms", each) for each in ("mean", "median", "p99", above(threshold_ms), *more)]


@dataclasses.dataclass(frozen=True)
class Case:
    """A sample to cut into blocks. With two points, the questions are about their difference."""

    name: str
    points: Sequence[Sweep]
    questions: Sequence[Question]
    #: The same points without censoring, if `points` have some.
    uncensored: Sequence[Sweep] = ()
    paired: bool = True

    def truth(self, metric: str, statistic: Statistic) -> float:
        """The statistic of the whole sample, computed without the package's estimators."""
        found = []
        for point in self.uncensored or self.points:
            assert not point["censored"].any()
            values = point.column(metric, measured=True)
            if callable(statistic):
                found.append(statistic(values))
            elif (threshold := threshold_of(statistic)) is not None:
                found.append(np.mean(values > threshold))
            elif (level := level_of(statistic)) is not None:
                found.append(np.quantile(values, level, method="inverted_cdf"))
            else:
                found.append(values.mean())
        return float(found[0] - sum(found[1:]))

    def estimates(self, metric: str, statistic: Statistic, size: int) -> Iterator[Estimate]:
        """The estimate from each block of `size` trials."""
        blocks = min(self.points[0].trials[0] // size, MAX_BLOCKS)
        columns = [{name: point[name] for name in point.metrics} for point in self.points]
        for block in range(min(blocks, MAX_BOOTSTRAPS) if callable(statistic) else blocks):
            # Different blocks are independent, because their trials have different numbers.
            starts = (block * size, (block if self.paired else (block + 1) % blocks) * size)
            result = Sweep._from_chunks(
                [point.points[0] for point in self.points],
                [
                    [(at, {name: column[at : at + size] for name, column in table.items()})]
                    for at, table in zip(starts, columns, strict=False)
                ],
                seed=block,
                common_random_numbers=self.paired,
            )
            if len(result) == 1:
                yield result.estimate(metric, statistic)
            else:
                yield result.difference(0, 1, metric, statistic)


def raft(trials: int, seed: int, timeout_ms: tuple[int, int] = (150, 300), **options: Any) -> Sweep:
    """Simulates five Raft nodes. Calls with the same seed have common random numbers."""
    return el.sweep(
        el.Raft(5, election_timeout_ms=timeout_ms),
        trials=trials,
        seed=seed,
        metrics=["agreed_ms", "no_leader_ms", "split_votes", "spurious_elections"],
        common_random_numbers=True,
        progress=False,
        **options,
    )


def cases(trials: int, seed: int) -> list[Case]:
    """Simulates all samples."""
    crash = el.experiments.leader_crash
    default, near = raft(trials, seed), raft(trials, seed, (150, 290))
    narrow, heavy = raft(trials, seed, (150, 165)), raft(trials, seed, (150, 155))
    cut = raft(trials, seed, (150, 165), experiment=crash(horizon_ms=1000))
    quiet = el.experiments.schedule([], initial_leader=1, until="horizon", horizon_ms=500)
    rare = raft(trials, seed, experiment=quiet, network=el.Network(loss_probability=0.08))
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".*could not be measured", el.types.UsageWarning)
        lossy = [
            raft(trials, seed, experiment=crash(after_heartbeats=4), network=network)
            for network in (el.Network(loss_probability=0.3), el.Network(loss_probability=0.2))
        ]
    splits: list[Question] = [("split_votes", "mean"), ("split_votes", "share")]
    unled: list[Question] = [("no_leader_ms", "mean"), ("no_leader_ms", "p90")]
    spurious: list[Question] = [("spurious_elections", "mean"), ("spurious_elections", "share")]
    return [
        Case("150-300", [default], [*times(450, "p1", "p99.9", geometric_mean, std), *splits]),
        Case("150-165", [narrow], [*times(1000), *splits]),
        Case("150-155", [heavy], [*times(2000, "p99.9", std), *splits]),
        Case("150-165, horizon 1 s", [cut], [*times(500, above(1200)), *unled, *splits], [narrow]),
        Case("no crash, 8 % loss", [rare], spurious),
        Case("150-300 minus 150-290, paired", [default, near], [*times(300), *splits]),
        Case("150-155 minus 150-300, paired", [heavy, default], times(300)),
        Case("150-165 minus 150-300, independent", [narrow, default], times(300), paired=False),
        Case("150-165 with horizon minus 150-300", [cut, default], times(300), [narrow, default]),
        Case("30 % minus 20 % loss, some unmeasured", lossy, times(500)),
    ]


@dataclasses.dataclass(frozen=True)
class Coverage:
    """Counts of intervals. A plain interval is one that has two ends and no warning."""

    blocks: int
    plain: int
    plain_covering: int

    @property
    def honest(self) -> float:
        """The share of the intervals that cover the truth, are open, or carry a warning."""
        return 1 - (self.plain - self.plain_covering) / self.blocks

    def __str__(self) -> str:
        text = f"{100 * self.honest:.0f}"
        if self.plain == self.blocks:
            return text
        if self.plain == 0:
            return "-"
        plain = f"{100 * self.plain / self.blocks:.0f}"
        return f"{text} ({100 * self.plain_covering / self.plain:.0f} of {plain})"


def coverage(case: Case, metric: str, statistic: Statistic, size: int) -> Coverage:
    """Counts the intervals of all blocks of one size."""
    truth = case.truth(metric, statistic)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", el.types.UsageWarning)
        found = list(case.estimates(metric, statistic, size))
    plain = [one for one in found if math.isfinite(one.high - one.low) and not one.warning]
    return Coverage(len(found), len(plain), sum(one.low <= truth <= one.high for one in plain))


def main() -> None:
    """Parses the options and prints the table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--trials", type=int, default=200_000, help="of each sample: 200000")
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    if arguments.trials < 2 * max(SIZES):
        parser.error(f"--trials must be at least {2 * max(SIZES)}")
    print("| case | metric | statistic | truth | " + " | ".join(f"{n:,}" for n in SIZES) + " |")
    print("|---|---|---|--:|" + "--:|" * len(SIZES))
    lowest = 1.0
    for case in cases(arguments.trials, arguments.seed):
        for row, (metric, statistic) in enumerate(case.questions):
            cells = [coverage(case, metric, statistic, size) for size in SIZES]
            lowest = min(lowest, *(cell.honest for cell in cells))
            name, truth = getattr(statistic, "__name__", statistic), case.truth(metric, statistic)
            head = ("" if row else case.name, f"`{metric}`", name, f"{float(f'{truth:.4g}'):g}")
            print("| " + " | ".join(map(str, (*head, *cells))) + " |", flush=True)
    if lowest < RULE:
        raise SystemExit(f"one cell has only {100 * lowest:.1f} %")


if __name__ == "__main__":
    main()
