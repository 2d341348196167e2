"""Estimates statistics and their 95% confidence intervals from a column of trials.

docs/validation/intervals.md describes the methods, and shows how often they cover the true value.
"""

from __future__ import annotations

import dataclasses
import math
import re
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from electionlab._util.call_errors import explained
from electionlab._util.text import significant
from electionlab._util.validation import is_real, real_number
from electionlab.sweeps import intervals

Array = npt.NDArray[Any]

_RESAMPLES = 999
#: With fewer trials, the bootstrap of a skewed metric covers the true value too rarely.
_FEW_FOR_BOOTSTRAP = 500
#: What a warning calls the time limit of a trial.
HORIZON = "the experiment's horizon_ms"


@dataclasses.dataclass(frozen=True, repr=False)
class Above:
    """The statistic that `above` returns."""

    threshold: float

    def __repr__(self) -> str:
        return f"above({significant(self.threshold)})"


Statistic = str | float | Above | Callable[[Array], float]


@explained
def above(threshold: float) -> Above:
    """Returns the statistic "the share of trials in which the metric is above ``threshold``".

    A censored trial counts as above if it had passed the threshold when it reached the horizon.

    >>> import electionlab as el
    >>> result = el.sweep(el.Raft(5), trials=100)
    >>> result.estimate("agreed_ms", el.sweeps.above(2000))
    0 [0, 0.0369935] (100 trials)

    Args:
        threshold: A finite number in the unit of the metric.

    Raises:
        ValueError: ``threshold`` is not a finite number.
    """
    return Above(real_number("threshold", threshold))


@dataclasses.dataclass(frozen=True)
class Estimate:
    """An estimated value with its 95% confidence interval.

    Attributes:
        value: The estimate, or NaN if the trials give none.
        low: The lower confidence limit, or -inf if the trials give none.
        high: The upper confidence limit, or inf if the trials give none.
        trials: The number of trials that the estimate is based on, including the censored ones.
        censored: How many of those trials reached the horizon before the metric was complete.
        at_least: Whether ``value`` is only a lower bound, because of censored trials. Then ``high``
            is inf, unless the finished trials limit the statistic, as they limit a share.
        warning: None, or a sentence that says why the estimate needs care.
        at_most: Whether ``value`` is only an upper bound. That happens if a rare event was not
            seen or could only be bounded, or if a lower bound was subtracted in a difference.
        violated: How many trials of the sweep's point violated an invariant. It is None if the
            estimate does not come from a `Sweep`.
    """

    value: float
    low: float
    high: float
    trials: int
    censored: int
    at_least: bool = False
    warning: str | None = None
    at_most: bool = False
    violated: int | None = None

    @property
    def relative_half_width(self) -> float:
        """The ratio of the confidence interval's half-width to `value`, or inf if undefined."""
        half = (self.high - self.low) / 2
        if half == 0:
            return 0.0
        return half / abs(self.value) if math.isfinite(half) and self.value else math.inf

    @property
    def sign(self) -> str:
        """The text that marks `value` as a bound: "> ", "< " or nothing."""
        return "> " if self.at_least else "< " if self.at_most else ""

    def text(self, unit: str = "") -> str:
        """Returns the rounded value with its unit, such as "194 ms", "> 728 ms" or "unknown"."""
        if math.isnan(self.value):
            return "unknown"
        digits = f"{self.value:,.0f}" if abs(self.value) >= 100 else f"{self.value:.3g}"
        return f"{self.sign}{digits} {unit}".rstrip()

    def __repr__(self) -> str:
        censored = f", {self.censored} censored" if self.censored else ""
        violated = f", {self.violated} violated an invariant" if self.violated else ""
        ends = f"[{significant(self.low)}, {significant(self.high)}]"
        return (
            f"{self.sign}{significant(self.value)} {ends} ({self.trials} "
            f"trials{censored}{violated})"
        )


def level_of(statistic: Any) -> float | None:
    """Converts a quantile's name to its level: "median" gives 0.5, and "p99" gives 0.99.

    A float is returned unchanged. Returns None if the statistic is not a quantile.
    """
    if statistic == "median":
        return 0.5
    if isinstance(statistic, str):
        match = re.fullmatch(r"p(\d+(?:\.\d+)?)", statistic)
        level = float(match[1]) / 100 if match else None
    elif is_real(statistic) and not hasattr(statistic, "__index__"):
        level = float(statistic)
    else:
        return None
    if level is not None and not 0 < level < 1:
        raise ValueError(f"statistic={statistic!r}: must be above 0 and below 1 (p0 and p100)")
    return level


def threshold_of(statistic: Any) -> float | None:
    """Returns the threshold of a share, or None if the statistic is not a share."""
    if isinstance(statistic, Above):
        return statistic.threshold
    return 0.0 if statistic == "share" else None


def check_statistic(statistic: Any) -> None:
    """Checks that ``statistic`` is a known name, a probability, a share or a function.

    Raises:
        ValueError: The statistic is invalid. The message says what is allowed.
    """
    if statistic is above:
        raise ValueError("statistic=above: needs a threshold, as in el.sweeps.above(2000)")
    if callable(statistic) or statistic == "mean" or threshold_of(statistic) is not None:
        return
    if level_of(statistic) is None:
        raise ValueError(
            f"statistic={statistic!r}: must be 'mean', 'median', a percentile such as 'p99', a "
            "probability, 'share' (of the trials in which it is above 0), el.sweeps.above(2000) or "
            "a function of an array"
        )


def estimate(
    values: Array, statistic: Statistic, *, censored: Array | None = None, seed: int = 0
) -> Estimate:
    """Estimates a statistic of a column, with its 95% confidence interval.

    Args:
        values: One number per trial. A trial with NaN has no value, so it is left out with a
            warning. An array of integers is taken to hold counts.
        statistic: As for `Sweep.estimate`.
        censored: Marks the trials whose value is only a lower bound, or is None if there are none.
        seed: The seed of the bootstrap.

    Raises:
        ValueError: There is no such statistic.
    """
    check_statistic(statistic)
    values = np.asarray(values)
    given = values.size
    if values.dtype.kind == "f" and given and math.isnan(values.min()):
        known = ~np.isnan(values)
        values, censored = values[known], None if censored is None else censored[known]
    if values.size == 0:
        why = f"none of the {given:,} trials has a value" if given else "no trial was measured"
        return Estimate(math.nan, -math.inf, math.inf, 0, 0, warning=why)
    if censored is not None and not censored.any():
        censored = None
    if callable(statistic):
        figure = _bootstrap(values.astype(np.float64, copy=False), censored, statistic, seed)
    elif statistic == "mean":
        figure = _mean(values, censored)
    elif (threshold := threshold_of(statistic)) is not None:
        figure = _share(values, censored, threshold)
    else:
        figure = _quantile(values, censored, level_of(statistic) or 0.5)
    return with_warning(figure, _missing_values_warning(values.size, given))


def bounded_mean(values: Array, most: float) -> Estimate:
    """Estimates the mean of values from 0 to ``most``, such as shares of the time.

    The interval stays in that range. NaN is treated as in `estimate`.
    """
    figure = estimate(values, "mean")
    if not figure.trials:
        return figure
    known = np.clip(values[~np.isnan(values)], 0, most)
    low, high = intervals.of_bounded_mean(known, 0, most) if known.size > 1 else (0.0, most)
    figure = Estimate(figure.value, low, high, known.size, 0)
    return with_warning(figure, _missing_values_warning(known.size, values.size))


def rate(counts: Array, span: float) -> Estimate:
    """Estimates a rate from the number of events in each trial, which lasted ``span``."""
    value = float(counts.sum()) / (span * counts.size)
    return Estimate(value, *intervals.of_rate(counts, span), counts.size, 0)


def _missing_values_warning(known: int, given: int) -> str | None:
    if known == given:
        return None
    return f"{given - known:,} of {given:,} trials have no value and are left out"


def with_warning(figure: Estimate, warning: str | None) -> Estimate:
    """Returns the estimate with one more reason in its warning."""
    if not warning:
        return figure
    return dataclasses.replace(figure, warning="; ".join(filter(None, (figure.warning, warning))))


def _censored_estimate(
    value: float, low: float, high: float, censored: Array, *, at_least: bool
) -> Estimate:
    """Returns an estimate that censored trials have widened, with a warning that says so."""
    count = int(np.count_nonzero(censored))
    effect = "the value is only a lower bound" if at_least else "the interval is open"
    ended = f"were cut short, for example by {HORIZON}"
    warning = f"{count:,} of {censored.size:,} trials {ended}, so {effect}"
    return Estimate(value, low, high, censored.size, count, at_least, warning)


def _mean(values: Array, censored: Array | None) -> Estimate:
    value, (low, high) = float(values.mean()), intervals.of_skewed_mean(values)
    if censored is not None:
        return _censored_estimate(value, low, math.inf, censored, at_least=True)
    warning = None
    # Many algorithms always send the same number of messages, and that number gives the interval a
    # scale. A count of 0 gives none, because events that were never seen may come in bursts.
    is_seen_count = values.dtype.kind != "f" and value > 0 and values.size > 1
    if values.min() == values.max() and not is_seen_count:
        warning = without_spread(value, values.size)
        if math.isfinite(high):
            warning += (
                ", and the interval assumes that they differ by "
                f"{significant(abs(value) or 1)} at most"
            )
    return Estimate(value, low, high, values.size, 0, warning=warning)


def without_spread(value: float, trials: int) -> str:
    """Says what remains unknown if all trials gave the same value."""
    if trials == 1:
        return "there is only one trial, so others may differ"
    share = 100 * intervals.unseen_share(trials)
    return (
        f"all {trials:,} trials gave {significant(value)}, but up to {significant(share, 2)} % "
        "of trials may differ"
    )


def _share(values: Array, censored: Array | None, threshold: float) -> Estimate:
    size, hit = values.size, values > threshold
    if censored is not None and values.dtype.kind == "f" and threshold > 0:
        # A time that was still running at the threshold ends above it.
        hit |= censored & (values == threshold)
    hits = int(np.count_nonzero(hit))
    low, high = intervals.of_share(hits, size)
    if censored is None:
        return Estimate(hits / size, low, high, size, 0)
    undecided = int(np.count_nonzero(censored & ~hit))
    if not undecided:
        return Estimate(hits / size, low, high, size, int(np.count_nonzero(censored)))
    high = intervals.of_share(hits + undecided, size)[1]
    return _censored_estimate(hits / size, low, high, censored, at_least=True)


def _quantile(values: Array, censored: Array | None, level: float) -> Estimate:
    size = values.size
    low, value, high = intervals.quantile_with_ends(values, level)
    figure = Estimate(value, low, high, size, 0)
    if censored is not None:
        # The truth lies between two extremes: every censored trial was about to finish, or none
        # would ever have finished.
        _, latest, high = intervals.quantile_with_ends(np.where(censored, np.inf, values), level)
        if latest > value or high == math.inf != figure.high:
            return _censored_estimate(value, low, high, censored, at_least=latest > value)
        figure = Estimate(value, low, high, size, int(np.count_nonzero(censored)))
    if size * min(level, 1 - level) < 1 - 1e-9:
        needed = math.ceil(math.log(intervals.TAIL) / math.log(max(level, 1 - level)))
        return with_warning(
            figure,
            f"the quantile lies beyond the {size:,} trials, and its interval needs at least "
            f"{needed:,} trials to have two ends",
        )
    return figure


def _bootstrap(
    values: Array, censored: Array | None, statistic: Callable[[Array], float], seed: int
) -> Estimate:
    size, value = values.size, float(statistic(values.copy()))
    if censored is not None:
        # Nothing is known about the function, so the censored trials could move it either way.
        later = float(statistic(np.where(censored, 1000 * (np.abs(values) + 1), values)))
        return _censored_estimate(value, -math.inf, math.inf, censored, at_least=later > value)
    # Draw one resample at a time, so that the memory does not grow with their number.
    rng = np.random.default_rng(seed)
    found = np.array([statistic(values[rng.integers(size, size=size)]) for _ in range(_RESAMPLES)])
    if not np.isfinite(found).all() or np.ptp(found) == 0:
        why = "the function gave the same or no finite result on resamples, so the interval is open"
        return Estimate(value, -math.inf, math.inf, size, 0, warning=why)
    low, high = (float(end) for end in np.quantile(found, [intervals.TAIL, 1 - intervals.TAIL]))
    # A sample usually has too few extreme trials, so allow for one more at either end.
    moves = [float(statistic(np.append(values, x))) - value for x in (values.min(), values.max())]
    warning = None
    if size < _FEW_FOR_BOOTSTRAP:
        warning = f"the bootstrap is unreliable with {size:,} trials; use {_FEW_FOR_BOOTSTRAP}"
    elif value in (found.min(), found.max()) or max(map(abs, moves)) > (high - low) / 6:
        warning = "the function depends on a few extreme trials, so the bootstrap is unreliable"
    return Estimate(value, low + min(0, *moves), high + max(0, *moves), size, 0, warning=warning)


def correlation(
    first: Array, second: Array, estimates: tuple[Estimate, Estimate], statistic: Statistic
) -> float:
    """Estimates the correlation of two estimates from the trials that they share.

    ``first[i]`` and ``second[i]`` are the values of two trials with the same random numbers. The
    result is 0, as for independent estimates, for a function and if an estimate is only a bound.
    """
    a, b = estimates
    both = ~(np.isnan(first) | np.isnan(second))
    pairs = int(np.count_nonzero(both))
    if pairs < 2 or callable(statistic) or a.at_least or b.at_least:
        return 0.0
    x, y = first[both], second[both]
    correction = 0.0
    if statistic != "mean":
        # A share or a quantile depends only on which trials lie above a value. Newcombe's
        # correction (1998, method 10) allows for pairs that disagree although none was seen.
        threshold = threshold_of(statistic)
        x, y = (x > a.value, y > b.value) if threshold is None else (x > threshold, y > threshold)
        correction = 0.5
    elif not (math.isfinite(a.value) and math.isfinite(b.value)):
        return 0.0
    x, y = x - x.mean(), y - y.mean()
    scale, together = math.sqrt(float(x @ x) * float(y @ y)), float(x @ y)
    if scale == 0:
        return 0.0
    if together > 0:
        together = max(together - correction, 0.0)
    return min(together / scale, 1.0) * pairs / math.sqrt(a.trials * b.trials)


def difference(a: Estimate, b: Estimate, correlation: float = 0.0) -> Estimate:
    """Returns the estimate of a - b, given the correlation of the two estimates."""
    low, high = intervals.of_difference(
        (a.low, a.value, a.high), (b.low, b.value, b.high), correlation
    )
    reasons = [f"in {name}, {one.warning}" for name, one in (("a", a), ("b", b)) if one.warning]
    return Estimate(
        math.nan if a.at_least and b.at_least else a.value - b.value,
        low,
        high,
        min(a.trials, b.trials),
        max(a.censored, b.censored),
        at_least=a.at_least and not b.at_least,
        at_most=b.at_least and not a.at_least,
        warning="; ".join(reasons) or None,
    )


def split_unit(metric: str) -> tuple[str, str]:
    """Splits a metric's name from its unit, so "agreed_ms" gives ("agreed", "_ms")."""
    return (metric[:-3], "_ms") if metric.endswith("_ms") else (metric, "")
