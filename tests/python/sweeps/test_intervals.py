"""Confidence intervals against published values, their definitions and their nominal coverage."""

from __future__ import annotations

import math

import numpy as np
import pytest

from electionlab.sweeps import intervals


@pytest.mark.parametrize(
    ("hits", "trials", "low", "high"),
    [(81, 263, 0.2553, 0.3662), (15, 148, 0.0624, 0.1605), (0, 20, 0.0, 0.1611),
     (1, 29, 0.0061, 0.1718), (20, 20, 0.8389, 1.0)],
)  # fmt: skip
def test_share_interval_matches_newcombes_table(
    hits: int, trials: int, low: float, high: float
) -> None:
    """Newcombe, Statistics in Medicine 17, 1998, table I, method 3; the last mirrors the third."""
    assert intervals.wilson(hits, trials) == pytest.approx((low, high), abs=5e-5)


@pytest.mark.parametrize(("hits", "trials"), [(0, 7), (3, 7), (7, 7), (50, 100)])
def test_share_interval_solves_its_defining_equation(hits: int, trials: int) -> None:
    # The ends are the p at which hits/trials lies 1.96 standard errors away.
    for p in intervals.of_share(hits, trials):
        away = (hits / trials - p) ** 2
        assert away == pytest.approx(1.959963984540054**2 * p * (1 - p) / trials, abs=1e-12)


def test_mean_interval_matches_students_sleep_data() -> None:
    """Student, Biometrika 6, 1908: hours of sleep gained; 0.7001 to 2.4599 is what R prints."""
    gained = [1.2, 2.4, 1.3, 1.3, 0.0, 1.0, 1.8, 0.8, 4.6, 1.4]
    assert intervals.of_mean(gained) == pytest.approx((0.7001142, 2.4598858), abs=1e-7)


@pytest.mark.parametrize(
    ("count", "t"), [(2, 12.706), (3, 4.303), (5, 2.776), (10, 2.262), (31, 2.042), (121, 1.980)]
)
def test_mean_interval_uses_the_tabulated_t(count: int, t: float) -> None:
    values = np.arange(count, dtype=float)
    low, high = intervals.of_mean(values)
    half = t * values.std(ddof=1) / math.sqrt(count)
    assert (high - low) / 2 == pytest.approx(half, rel=3e-4)
    assert (high + low) / 2 == pytest.approx(values.mean())


def test_mean_interval_is_a_point_for_equal_values_and_unknown_for_one() -> None:
    assert intervals.of_mean([3.0, 3.0, 3.0]) == (3.0, 3.0)
    assert np.isnan(intervals.of_mean([3.0])).all()
    assert np.isnan(intervals.of_mean([])).all()


def test_bounded_mean_stays_within_its_bounds() -> None:
    skewed = [0.0] * 30 + [0.4]
    assert intervals.of_mean(skewed)[0] < 0  # the unbounded interval goes below zero
    low, high = intervals.of_bounded_mean(skewed, 0, 1)
    assert 0 < low < 0.4 / 31 < high < 1
    low, high = intervals.of_bounded_mean([1 - v for v in skewed], 0, 1)
    assert 0 < low < 1 - 0.4 / 31 < high < 1
    low, high = intervals.of_bounded_mean([10 * v for v in skewed], 0)
    assert 0 < low < 4 / 31 < high
    assert intervals.of_bounded_mean([0.0, 1e-300], 0)[0] >= 0


def test_bounded_mean_far_from_its_bounds_matches_students_interval() -> None:
    values = np.random.default_rng(1).uniform(0.45, 0.55, 50)
    for ends in ((0, 1), (0, math.inf)):
        bounded = intervals.of_bounded_mean(values, *ends)
        assert bounded == pytest.approx(intervals.of_mean(values), rel=1e-3)


def test_bounded_mean_handles_values_at_a_bound() -> None:
    assert intervals.of_bounded_mean([0.0] * 100, 0, 1) == pytest.approx((0, 0.036889), abs=1e-6)
    assert intervals.of_bounded_mean([1.0] * 100, 0, 1) == pytest.approx((0.963111, 1), abs=1e-6)
    assert intervals.of_bounded_mean([0.0] * 100, 0) == (0, math.inf)
    assert np.isnan(intervals.of_bounded_mean([0.5], 0, 1)).all()
    assert np.isnan(intervals.of_bounded_mean([], 0, 1)).all()
    with pytest.raises(ValueError, match="must be from 0 to 1"):
        intervals.of_bounded_mean([0.5, 1.2], 0, 1)


@pytest.mark.parametrize(("a", "b"), [(0.5, 2.0), (2.0, 5.0), (5.0, 1.0)])
def test_bounded_mean_interval_contains_the_true_mean_in_95_percent_of_samples(
    a: float, b: float
) -> None:
    rng = np.random.default_rng(4)
    hits = 0
    for _ in range(1000):
        low, high = intervals.of_bounded_mean(rng.beta(a, b, 40), 0, 1)
        hits += low <= a / (a + b) <= high
    assert 930 <= hits <= 970, hits


def quantile_ends(values: object, level: float) -> tuple[float, float]:
    return intervals.quantile_with_ends(np.asarray(values, dtype=np.float64), level)[::2]


@pytest.mark.parametrize(
    ("count", "low", "high"),
    [(6, 1, 6), (10, 2, 9), (15, 4, 12), (20, 6, 15), (25, 8, 18), (50, 18, 33), (100, 40, 61)],
)
def test_median_interval_uses_the_tabulated_ranks(count: int, low: int, high: int) -> None:
    """Ranks of the usual tables of the sign test's interval."""
    ranks = np.random.default_rng(3).permutation(np.arange(1, count + 1))
    assert quantile_ends(ranks, 0.5) == (low, high)


@pytest.mark.parametrize(("count", "level"), [(40, 0.25), (60, 0.5), (200, 0.95), (200, 0.05)])
def test_quantile_interval_uses_the_innermost_valid_ranks(count: int, level: float) -> None:
    def at_most(k: int) -> float:
        return math.fsum(
            math.comb(count, i) * level**i * (1 - level) ** (count - i) for i in range(k + 1)
        )

    low, high = (int(rank) for rank in quantile_ends(range(1, count + 1), level))
    # The quantile lies below the interval if fewer than `low` values are below it.
    assert at_most(low - 1) <= 0.025 < at_most(low)
    assert at_most(high - 1) >= 0.975 > at_most(high - 2)


def test_quantile_interval_is_open_where_it_leaves_the_sample() -> None:
    assert quantile_ends([4.0, 2.0, 9.0], 0.5) == (-math.inf, math.inf)
    assert quantile_ends([4.0, 2.0, 9.0], 0.95) == (4.0, math.inf)
    assert quantile_ends([4.0], 0.5) == (-math.inf, math.inf)
    # 0.99 ** n first drops below 2.5 % at n = 368.
    assert quantile_ends(range(367), 0.99)[1] == math.inf
    assert quantile_ends(range(368), 0.99)[1] == 367


@pytest.mark.parametrize(
    ("count", "low", "high"),
    [(0, 0.0, 3.689), (1, 0.0253, 5.572), (2, 0.242, 7.225), (3, 0.619, 8.767), (5, 1.62, 11.67),
     (10, 4.80, 18.39), (20, 12.22, 30.89), (100, 81.36, 121.63)],
)  # fmt: skip
def test_count_interval_matches_the_published_table(count: int, low: float, high: float) -> None:
    """Garwood, Biometrika 28, 1936; Pearson and Hartley's table 40."""
    assert intervals.of_count(count) == pytest.approx((low, high), abs=5e-3)


@pytest.mark.parametrize("count", [0, 1, 7, 29])
def test_count_interval_leaves_two_and_a_half_percent_in_each_tail(count: int) -> None:
    def at_most(k: int, mean: float) -> float:
        return math.fsum(math.exp(-mean) * mean**i / math.factorial(i) for i in range(k + 1))

    low, high = intervals.of_count(count)
    assert at_most(count, high) == pytest.approx(0.025)
    if count:
        assert 1 - at_most(count - 1, low) == pytest.approx(0.025)
    else:
        assert low == 0


def test_rate_of_few_events_is_the_count_interval_over_the_total_time() -> None:
    low, high = intervals.of_rate([0, 3, 0, 2], 0.5)
    assert (low, high) == pytest.approx((1.6235 / 2, 11.6683 / 2), abs=1e-4)
    # One trial of many events has no spread.
    assert intervals.of_rate([100], 2.0) == pytest.approx((81.364 / 2, 121.627 / 2), abs=1e-3)


def test_rate_interval_is_wider_for_bursts_than_for_evenly_spread_events() -> None:
    single, bursts = np.full(40, 10), np.tile([0, 0, 0, 40], 10)
    assert intervals.of_rate(single, 1.0) == intervals.of_rate([sum(single)], len(single))
    low, high = intervals.of_rate(bursts, 1.0)
    assert high - low > 2 * math.sqrt(10 / 40) * 1.96
    assert intervals.of_rate([30] + [0] * 11, 1.0)[0] == 0.0  # never below zero


@pytest.mark.parametrize("mean", [0.01, 0.1, 1.0, 20.0])
def test_rate_interval_contains_the_true_rate_in_at_least_93_percent_of_samples(
    mean: float,
) -> None:
    rng = np.random.default_rng(5)
    found = [intervals.of_rate(rng.poisson(mean, 60), 1.0) for _ in range(1000)]
    hits = sum(low <= mean <= high for low, high in found)
    assert hits >= 930, (mean, hits)
    assert all(low >= 0 for low, _ in found)


def test_ratio_interval_with_a_constant_denominator_is_a_scaled_mean_interval() -> None:
    above = [1.0, 4.0, 2.0, 2.5]
    low, high = intervals.of_mean(above)
    assert intervals.of_ratio(above, [2.0] * 4) == pytest.approx((low / 2, high / 2))


def test_ratio_matches_a_hand_calculation() -> None:
    # R = 9/6; residuals y - Rx = 0.5, -1, 0.5, their variance 0.75; mean of x is 2; t(2) = 4.3027.
    half = 4.302653 * math.sqrt(0.75 / 3) / 2
    found = intervals.of_ratio([2.0, 2.0, 5.0], [1.0, 2.0, 3.0])
    assert found == pytest.approx((1.5 - half, 1.5 + half))


def test_ratio_interval_contains_the_true_ratio_in_95_percent_of_samples() -> None:
    rng = np.random.default_rng(8)
    hits = 0
    for _ in range(1000):
        below = rng.poisson(6, 50)
        above = np.array([rng.exponential(3.0, count).sum() for count in below])
        low, high = intervals.of_ratio(above, below)
        hits += low <= 3.0 <= high
    assert 925 <= hits <= 975, hits


def test_ratio_without_data_is_unknown() -> None:
    assert np.isnan(intervals.of_ratio([1.0, 2.0], [0.0, 0.0])).all()
    assert np.isnan(intervals.of_ratio([1.0], [1.0])).all()
