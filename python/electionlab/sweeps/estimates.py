"""Estimates statistics and their 95% confidence intervals from a column of trials."""

from __future__ import annotations

import dataclasses
import math
import re
import warnings
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from electionlab._util.optional import require
from electionlab.sweeps import intervals
from electionlab.sweeps.chunks import FLAGS

Array = npt.NDArray[Any]
Statistic = str | float | Callable[[Array], float]

_BOOTSTRAPS = 999


@dataclasses.dataclass(frozen=True)
class Estimate:
    """An estimated value with its 95% confidence interval.

    Attributes:
        value: The estimate, or NaN if too many trials ended without a value.
        low: The lower confidence limit, or NaN if it is unknown.
        high: The upper confidence limit, or inf if it lies beyond the trials' horizon.
        trials: The number of trials that the estimate is based on.
        missing: How many of those trials ended before the measured event happened.
    """

    value: float
    low: float
    high: float
    trials: int
    missing: int

    @property
    def relative_half_width(self) -> float:
        """The ratio of the confidence interval's half-width to `value`, or inf if undefined."""
        half = (self.high - self.low) / 2
        if half == 0:
            return 0.0
        return half / abs(self.value) if math.isfinite(half) and self.value else math.inf

    def __repr__(self) -> str:
        missing = f", {self.missing} missing" if self.missing else ""
        return f"{self.value:.6g} [{self.low:.6g}, {self.high:.6g}] ({self.trials} trials{missing})"


def level_of(statistic: Any) -> float | None:
    """Converts a quantile's name to its level: "median" gives 0.5, and "p99" gives 0.99.

    A float is returned unchanged. Returns None if the statistic is not a quantile.
    """
    if statistic == "median":
        return 0.5
    if isinstance(statistic, str):
        match = re.fullmatch(r"p(\d+(?:\.\d+)?)", statistic)
        level = float(match[1]) / 100 if match else None
    elif isinstance(statistic, float):
        level = statistic
    else:
        return None
    if level is not None and not 0 < level < 1:
        raise ValueError(f"statistic={statistic!r}: must be above 0 and below 1 (p0 and p100)")
    return level


def check_statistic(statistic: Any) -> None:
    """Checks that ``statistic`` is a known name, a probability or a function.

    Raises:
        ValueError: The statistic is invalid. The message says what is allowed.
    """
    if callable(statistic) or statistic in ("mean", "share") or level_of(statistic) is not None:
        return
    raise ValueError(
        f"statistic={statistic!r}: must be 'mean', 'median', a percentile such as 'p99', a "
        "probability, 'share' (of the trials in which it is above 0) or a function of an array"
    )


def estimate(values: Array, statistic: Statistic, *, seed: int = 0) -> Estimate:
    """Estimates a statistic of a column, with its 95% confidence interval.

    Quantiles use order statistics, and treat NaN (not reached within the horizon) as the largest
    value. "share" is the fraction of trials above 0, with Wilson's interval. "mean" uses Student's
    t, on a logarithmic scale if no value is negative. A function uses the percentile bootstrap.
    Means and functions ignore trials without a value.

    Raises:
        ValueError: There is no such statistic.
    """
    check_statistic(statistic)
    sample = np.asarray(values, dtype=np.float64)
    size, missing = sample.size, int(np.count_nonzero(np.isnan(sample)))
    if size == 0:
        return Estimate(math.nan, math.nan, math.nan, 0, 0)
    level = None if callable(statistic) else level_of(statistic)
    if level is not None:
        return _quantile(sample, level, missing)
    if statistic == "share":
        hits = int(np.count_nonzero(sample > 0))
        return Estimate(hits / size, *intervals.of_share(hits, size), size, missing)
    known = sample[~np.isnan(sample)] if missing else sample
    if known.size == 0:
        return Estimate(math.nan, math.nan, math.nan, size, missing)
    if callable(statistic):
        return Estimate(*_bootstrap(known, statistic, seed), size, missing)
    positive = known.min() >= 0
    ends = intervals.of_bounded_mean(known, 0) if positive else intervals.of_mean(known)
    return Estimate(float(known.mean()), *ends, size, missing)


def _quantile(sample: Array, level: float, missing: int) -> Estimate:
    """Estimates the quantile at ``level``. A missing value (NaN) counts as infinitely large."""
    late = np.where(np.isnan(sample), np.inf, sample) if missing else sample
    ordered = np.sort(late)
    value = float(ordered[max(0, math.ceil(level * ordered.size) - 1)])
    low, high = intervals.of_quantile(ordered, level)
    if math.isinf(value):
        value = math.nan
    return Estimate(value, low, high, sample.size, missing)


def _bootstrap(
    known: Array, statistic: Callable[[Array], float], seed: int
) -> tuple[float, float, float]:
    require("scipy")
    from scipy import stats

    value = float(statistic(known))
    if known.size < 2:
        return value, math.nan, math.nan
    with warnings.catch_warnings():
        # SciPy warns if all values in the sample are equal. Ignore that warning, because the
        # resulting confidence interval of zero width is correct.
        warnings.simplefilter("ignore")
        interval = stats.bootstrap(
            (known,),
            statistic,
            n_resamples=_BOOTSTRAPS,
            vectorized=False,
            method="percentile",
            rng=np.random.default_rng(seed),
        ).confidence_interval
    return value, float(interval.low), float(interval.high)


def split_unit(measure: str) -> tuple[str, str]:
    """Splits a measure's name from its unit, so "agreed_ms" gives ("agreed", "_ms")."""
    return (measure[:-3], "_ms") if measure.endswith("_ms") else (measure, "")


def summary(measure: str, values: Array, *, every: bool = True) -> dict[str, float]:
    """Returns a measure's statistics and their confidence limits, keyed by column name.

    With ``every=False`` there is only one statistic: the median of a time or the mean of a count.
    """
    name, unit = split_unit(measure)
    if measure in FLAGS:
        labels = ["share"]
    elif unit:
        labels = ["mean", "p50", "p99"] if every else ["p50"]
    else:
        labels = ["mean", "share"] if every else ["mean"]
    found: dict[str, float] = {}
    for label in labels:
        figure = estimate(values, label)
        found[f"{name}_{label}{unit}"] = figure.value
        found[f"{name}_{label}_low{unit}"] = figure.low
        found[f"{name}_{label}_high{unit}"] = figure.high
    if unit and every:
        found[f"{name}_missing"] = int(np.count_nonzero(np.isnan(values)))
    return found


__all__: Sequence[str] = ["Estimate", "Statistic", "check_statistic", "estimate", "summary"]
