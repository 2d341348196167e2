"""The 95 % intervals of sweeps contain the true value, or are open, or carry a warning."""

from __future__ import annotations

import math

import pytest
from interval_coverage import RULE, SIZES, Case, cases, coverage, raft, times
from scipy import stats

from electionlab.sweeps import intervals

SPLITS = [("split_votes", "mean"), ("split_votes", "share")]


def test_intervals_of_few_trials_cover_the_truth() -> None:
    case = Case("150-300", [raft(6000, 1)], [*times(450), *SPLITS])
    for question in case.questions:
        assert coverage(case, *question, 30).honest >= RULE, question


@pytest.mark.parametrize("trials", [30, 100])
def test_the_interval_of_a_share_covers_every_probability(trials: int) -> None:
    ends = [intervals.of_share(hits, trials) for hits in range(trials + 1)]
    # The coverage is lowest just outside an end of an interval.
    worst = [p for low, high in ends for p in (low - 1e-9, high + 1e-9) if 0 < p < 1]
    chances = stats.binom.pmf(range(trials + 1), trials, [[p] for p in worst])
    for p, chance in zip(worst, chances, strict=True):
        assert chance[[low <= p <= high for low, high in ends]].sum() >= RULE, p


def test_every_statistic_keeps_the_rule_at_every_size() -> None:
    plain = covering = 0
    for case in cases(200_000, 1):
        for question in case.questions:
            for size in SIZES[2:] if callable(question[1]) else SIZES:
                cell = coverage(case, *question, size)
                assert cell.honest >= RULE, (case.name, question, size)
                plain, covering = plain + cell.plain, covering + cell.plain_covering
    assert covering >= 0.95 * plain


def test_a_default_sweep_has_closed_intervals_and_no_warning() -> None:
    case = Case("150-300", [raft(500_000, 2)], [*times(450), ("agreed_ms", "share"), *SPLITS])
    for question in case.questions:
        for figure in case.estimates(*question, 1000):
            assert math.isfinite(figure.high - figure.low)
            assert figure.warning is None
