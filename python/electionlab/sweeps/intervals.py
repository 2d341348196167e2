"""Methods for 95% confidence intervals."""

from __future__ import annotations

import functools
import math

import numpy as np
import numpy.typing as npt

from electionlab._util.optional import require

#: The confidence level of every interval that this module computes.
CONFIDENCE = 0.95

Interval = tuple[float, float]

_TAIL = (1 - CONFIDENCE) / 2
_UNKNOWN: Interval = (math.nan, math.nan)
# `of_rate` normally computes its confidence interval from the variance between trials. That
# variance is unreliable with fewer than _FEW_EVENTS events or fewer than _FEW_TRIALS trials, so
# `of_rate` then treats the total number of events as a Poisson count.
_FEW_EVENTS = 30
_FEW_TRIALS = 10


@functools.lru_cache(maxsize=4096)
def _students_t(freedom: int) -> float:
    require("scipy")
    from scipy import stats

    return float(stats.t.ppf(1 - _TAIL, freedom))


@functools.lru_cache(maxsize=4096)
def _ranks(size: int, level: float) -> tuple[int, int]:
    """Returns where a quantile's confidence interval begins and ends in a sorted sample."""
    # The indices are quantiles of a binomial distribution. Compute that distribution by hand, from
    # the ratios of consecutive terms, because the `advise` command must work without SciPy.
    k = np.arange(size)
    logs = np.append(0.0, np.cumsum(np.log((size - k) / (k + 1) * level / (1 - level))))
    below = np.cumsum(np.exp(logs - logs.max()))
    low, high = np.searchsorted(below / below[-1], [_TAIL, 1 - _TAIL])
    return max(int(low) - 1, 0), min(int(high), size - 1)


@functools.lru_cache(maxsize=4096)
def of_share(hits: int, trials: int) -> Interval:
    """Wilson's score interval (1927) for a probability.

    Raises:
        ValueError: There are no trials, or more hits than trials.
    """
    require("scipy")
    from scipy import stats

    interval = stats.binomtest(hits, trials).proportion_ci(CONFIDENCE, method="wilson")
    return float(interval.low), float(interval.high)


def of_mean(values: npt.ArrayLike) -> Interval:
    """Returns the confidence interval of the mean of ``values``, by Student's t (1908).

    Both limits are NaN if there are fewer than two values.
    """
    known = np.asarray(values, dtype=np.float64)
    if known.size < 2:
        return _UNKNOWN
    mean = float(known.mean())
    error = float(known.std(ddof=1)) / math.sqrt(known.size)
    half = _students_t(known.size - 1) * error
    return mean - half, mean + half


def of_bounded_mean(values: npt.ArrayLike, low: float, high: float = math.inf) -> Interval:
    """A confidence interval for a mean.

    The interval stays between `low` and `high`.

    It applies Student's t on an unbounded scale, by the delta method. The scale is the logit of the
    mean's position between `low` and `high`, or the logarithm of its distance from `low` if `high`
    is infinite. If all values equal one bound, the interval is that single point.

    Raises:
        ValueError: A value is out of the range.
    """
    known = np.asarray(values, dtype=np.float64)
    if known.size and not (low <= known.min() and known.max() <= high):
        raise ValueError(f"values: must be from {low} to {high}")
    ends = of_mean(known)
    mean = float(known.mean()) if known.size else math.nan
    if math.isnan(ends[0]) or mean in (low, high):
        return ends
    half = (ends[1] - ends[0]) / 2
    if math.isinf(high):
        half /= mean - low
        if half > 700:
            # Return the widest possible interval, because math.exp(half) could overflow.
            return low, math.inf
        return low + (mean - low) * math.exp(-half), low + (mean - low) * math.exp(half)
    place = (mean - low) / (high - low)
    half /= (high - low) * place * (1 - place)
    odds = math.log(place / (1 - place))

    def back(logit: float) -> float:
        return low + (high - low) / (1 + math.exp(min(-logit, 700)))

    return back(odds - half), back(odds + half)


def of_quantile(values: npt.ArrayLike, level: float) -> Interval:
    """A confidence interval for a quantile, from order statistics.

    The interval is valid for any continuous distribution.

    The number of values below the quantile has a binomial distribution. If there are too few values
    for a 95 % limit, the smallest or largest value is used instead. Both limits are NaN if there
    are no values.
    """
    known = np.sort(np.asarray(values, dtype=np.float64))
    if known.size == 0:
        return _UNKNOWN
    low, high = _ranks(known.size, level)
    return float(known[low]), float(known[high])


def of_count(count: int) -> Interval:
    """The exact confidence interval for a Poisson mean, from one count (Garwood 1936)."""
    require("scipy")
    from scipy import stats

    low = float(stats.chi2.ppf(_TAIL, 2 * count)) / 2 if count else 0.0
    return low, float(stats.chi2.ppf(1 - _TAIL, 2 * count + 2)) / 2


def of_rate(counts: npt.ArrayLike, span: float) -> Interval:
    """A confidence interval for the rate of events, given their count in each trial.

    Each trial lasted `span` units of time.

    With few events or trials, the total is treated as one Poisson count. Otherwise the interval
    comes from the variation between trials, which also works if events come in bursts.
    """
    each = np.asarray(counts)
    total = int(each.sum())
    if total < _FEW_EVENTS or each.size < _FEW_TRIALS:
        low, high = of_count(total)
        return low / (span * each.size), high / (span * each.size)
    low, high = of_mean(each / span)
    return max(low, 0.0), high


def of_ratio(above: npt.ArrayLike, below: npt.ArrayLike) -> Interval:
    """A confidence interval for sum(above) / sum(below), by the delta method.

    Both limits are NaN if there are fewer than two trials, or if all of `below` is 0. See Cochran,
    Sampling Techniques, section 2.11.
    """
    y, x = np.asarray(above, dtype=np.float64), np.asarray(below, dtype=np.float64)
    if x.sum() == 0 or y.size < 2:
        return _UNKNOWN
    ratio = float(y.sum() / x.sum())
    low, high = of_mean((y - ratio * x) / x.mean())
    half = (high - low) / 2
    return ratio - half, ratio + half
