"""Methods for 95% confidence intervals."""

from __future__ import annotations

import functools
import math
import statistics
from typing import Any

import numpy as np
import numpy.typing as npt

#: The confidence level of every interval that this module computes.
CONFIDENCE = 0.95

Interval = tuple[float, float]

#: The probability that an interval misses the true value on one given side.
TAIL = (1 - CONFIDENCE) / 2

_Z = statistics.NormalDist().inv_cdf(1 - TAIL)
_OPEN_INTERVAL: Interval = (-math.inf, math.inf)
# Long arrays are processed in blocks of this size, so that they are never copied as a whole.
_BLOCK_SIZE = 1 << 18
_UNKNOWN_INTERVAL: Interval = (math.nan, math.nan)
# `of_rate` normally computes its confidence interval from the variance between trials. That
# variance is unreliable with fewer than _FEW_EVENTS events or fewer than _FEW_TRIALS trials, so
# `of_rate` then treats the total number of events as a Poisson count.
_FEW_EVENTS = 30
_FEW_TRIALS = 10


@functools.cache
def _scipy_special() -> Any:
    # scipy.special needs far less time and memory to import than scipy.stats.
    from scipy import special

    return special


def _students_t(freedom: int) -> float:
    return float(_scipy_special().stdtrit(freedom, 1 - TAIL))


@functools.lru_cache(maxsize=4096)
def _interval_ranks(size: int, level: float) -> tuple[int, int]:
    """Returns where a quantile's confidence interval begins and ends in a sorted sample.

    An index of -1 or ``size`` means that this end lies beyond the sample.
    """
    # The indices are quantiles of a binomial distribution. Compute that distribution by hand, from
    # the ratios of consecutive terms, because importing SciPy would take longer than a small sweep
    # and its printed table. Terms far from its mean are negligible.
    reach = 10 * math.sqrt(size * level * (1 - level)) + 30
    first = max(0, int(size * level - reach))
    k = np.arange(first, min(size, int(size * level + reach)))
    logs = np.append(0.0, np.cumsum(np.log((size - k) / (k + 1) * level / (1 - level))))
    below = np.cumsum(np.exp(logs - logs.max()))
    low, high = np.searchsorted(below / below[-1], [TAIL, 1 - TAIL])
    return first + int(low) - 1, first + int(high)


def unseen_share(trials: int) -> float:
    """The upper confidence limit for the probability of an outcome that no trial had."""
    return min(1.0, -math.log(TAIL) / trials)


def wilson(hits: int, trials: int) -> Interval:
    """Wilson's score interval (1927) for a probability.

    Raises:
        ValueError: There are no trials, or more hits than trials.
    """
    if trials < 1 or not 0 <= hits <= trials:
        raise ValueError(f"hits={hits}, trials={trials}: must be 0 <= hits <= trials, 1 <= trials")
    middle = (hits + _Z**2 / 2) / (trials + _Z**2)
    half = _Z * math.sqrt(hits * (trials - hits) / trials + _Z**2 / 4) / (trials + _Z**2)
    return middle - half if hits else 0.0, middle + half if hits < trials else 1.0


def of_share(hits: int, trials: int) -> Interval:
    """A confidence interval for a probability.

    This is Wilson's interval, except for one to three hits or misses, where its coverage would drop
    to 84 %. There the outer end is a Poisson limit (Brown, Cai and DasGupta 2001, section 4.1.1).

    Raises:
        ValueError: There are no trials, or more hits than trials.
    """
    low, high = wilson(hits, trials)
    # The means of the Poisson distributions that reach 1, 2 and 3 with a probability of 5 %.
    rare = {1: 0.051293, 2: 0.355362, 3: 0.817691} if trials >= 10 else {}
    if hits in rare:
        low = rare[hits] / trials
    if trials - hits in rare:
        high = 1 - rare[trials - hits] / trials
    return low, high


def of_skewed_mean(values: npt.NDArray[Any]) -> Interval:
    """A confidence interval for the mean of values that may be very skewed, such as rare counts.

    This is the gamma interval of Fay and Feuer (1997), with the variance of the sample. On the side
    of the longer tail, it allows for one more trial as extreme as the most extreme one. It
    approaches Student's interval for many trials, and Garwood's for rare counts of 0 and 1.

    If all values are equal, a share `unseen_share` of all trials may still differ. The interval
    then assumes that they differ by the value itself at most, or by 1 if it is an integer 0. The
    interval is open if nothing gives it a scale.
    """
    size = values.size
    least, most = (float(values.min()), float(values.max())) if size else _OPEN_INTERVAL
    if size < 2 or not math.isfinite(most - least):
        return _OPEN_INTERVAL
    if least == most == 0:
        return 0.0, math.inf if values.dtype.kind == "f" else unseen_share(size)
    if least == most:
        return least - abs(least) * unseen_share(size), least + abs(least) * unseen_share(size)
    mean = float(values.mean())
    # Measure from the end of the shorter tail, in units of the range.
    origin, unit = (least, most - least) if most - mean >= mean - least else (most, least - most)
    place, squares = 0.0, 0.0
    for at in range(0, size, _BLOCK_SIZE):
        block = (values[at : at + _BLOCK_SIZE] - origin) / unit
        place += float(block.sum()) / size
        squares += float(block @ block)
    variance = (squares / size - place**2) / (size - 1) * (_students_t(size - 1) / _Z) ** 2

    def gamma(centre: float, spread: float, share: float) -> float:
        return float(_scipy_special().gammaincinv(centre**2 / spread, share)) * spread / centre

    near = origin + unit * gamma(place, variance, TAIL)
    far = origin + unit * gamma(place + 1 / size, variance + 1 / size**2, 1 - TAIL)
    low, high = sorted((near, far))
    return max(low, 0.0) if least >= 0 else low, high


def of_difference(
    a: tuple[float, float, float], b: tuple[float, float, float], correlation: float
) -> Interval:
    """A confidence interval for a - b, from each estimate as (low, value, high).

    This is the method of variance estimates recovery (Zou and Donner 2008). It keeps the asymmetry
    and the open ends of the two intervals.
    """

    def combined(x: float, y: float) -> float:
        if not math.isfinite(x + y):
            return math.inf
        return math.sqrt(max(0.0, x * x + y * y - 2 * correlation * x * y))

    value = a[1] - b[1]
    if not math.isfinite(value):
        return _OPEN_INTERVAL
    return value - combined(a[1] - a[0], b[2] - b[1]), value + combined(a[2] - a[1], b[1] - b[0])


def of_mean(values: npt.ArrayLike) -> Interval:
    """Returns the confidence interval of the mean of ``values``, by Student's t (1908).

    Both limits are NaN if there are fewer than two values.
    """
    known = np.asarray(values, dtype=np.float64)
    if known.size < 2:
        return _UNKNOWN_INTERVAL
    mean = float(known.mean())
    error = float(known.std(ddof=1)) / math.sqrt(known.size)
    half = _students_t(known.size - 1) * error
    return mean - half, mean + half


def of_bounded_mean(values: npt.ArrayLike, low: float, high: float = math.inf) -> Interval:
    """A confidence interval for a mean.

    The interval stays between `low` and `high`.

    It applies Student's t on an unbounded scale, by the delta method. The scale is the logit of the
    mean's position between `low` and `high`, or the logarithm of its distance from `low` if `high`
    is infinite. If all values are equal, it allows for a share `unseen_share` at either bound.

    Raises:
        ValueError: A value is out of the range.
    """
    known = np.asarray(values, dtype=np.float64)
    if known.size and not (low <= known.min() and known.max() <= high):
        raise ValueError(f"values: must be from {low} to {high}")
    ends = of_mean(known)
    mean = float(known.mean()) if known.size else math.nan
    if math.isnan(ends[0]):
        return ends
    if known.min() == known.max() or mean in (low, high):
        unseen = unseen_share(known.size)
        return mean - unseen * (mean - low), mean + unseen * (high - mean)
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


def quantile_with_ends(values: npt.NDArray[Any], level: float) -> tuple[float, float, float]:
    """Returns (low, quantile, high) by order statistics, from at least one value and no NaN.

    The interval is valid for any continuous distribution, because the number of values below the
    quantile is binomial. An end is infinite if there are too few values for a 95 % limit there.
    """
    size = values.size
    low, high = _interval_ranks(size, level)
    middle = max(0, math.ceil(level * size - 1e-9) - 1)
    skipped, ordered = _sorted_slice(values, max(min(low, middle), 0), min(high + 1, size - 1))
    return (
        float(ordered[low - skipped]) if low >= 0 else -math.inf,
        float(ordered[middle - skipped]),
        float(ordered[high - skipped]) if high < size else math.inf,
    )


def _sorted_slice(values: npt.NDArray[Any], first: int, last: int) -> tuple[int, npt.NDArray[Any]]:
    """Returns a slice of the sorted values that holds the given indices, after its start index."""
    if values.size > _BLOCK_SIZE:
        # Every 64th value shows roughly where the slice lies, so only that part must be copied.
        pilot = np.concatenate([[-math.inf], np.sort(values[::64]), [math.inf]])
        margin = 4 * math.isqrt(pilot.size)
        least = pilot[max(first // 64 - margin, 0)]
        most = pilot[min(last // 64 + margin, pilot.size - 1)]
        blocks = [values[at : at + _BLOCK_SIZE] for at in range(0, values.size, _BLOCK_SIZE)]
        skipped = sum(int(np.count_nonzero(block < least)) for block in blocks)
        part = np.concatenate([block[(least <= block) & (block <= most)] for block in blocks])
        if skipped <= first and last < skipped + part.size:
            part.sort()
            return skipped, part
    return 0, np.sort(values)


def of_count(count: int) -> Interval:
    """The exact confidence interval for a Poisson mean, from one count (Garwood 1936)."""
    low = float(_scipy_special().gammaincinv(count, TAIL)) if count else 0.0
    return low, float(_scipy_special().gammaincinv(count + 1, 1 - TAIL))


def of_rate(counts: npt.ArrayLike, span: float) -> Interval:
    """A confidence interval for the rate of events, given their count in each trial.

    Each trial lasted `span` units of time.

    With few events or trials, or if all counts are equal, the total is treated as one Poisson
    count. Otherwise the interval comes from the variation between trials, which also works if
    events come in bursts.
    """
    each = np.asarray(counts)
    total = int(each.sum())
    if total < _FEW_EVENTS or each.size < _FEW_TRIALS or each.min() == each.max():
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
        return _UNKNOWN_INTERVAL
    ratio = float(y.sum() / x.sum())
    low, high = of_mean((y - ratio * x) / x.mean())
    half = (high - low) / 2
    return ratio - half, ratio + half
