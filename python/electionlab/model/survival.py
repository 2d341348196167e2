"""Computes P(delay > x) for every kind of delay, and the delays that are derived from another."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Mapping
from statistics import NormalDist
from typing import Any

import numpy as np
import numpy.typing as npt

from electionlab.delays import Delay, _make_delay, empirical

Array = npt.NDArray[np.float64]

#: A derived delay is exact at the times that these shares of the original exceed.
_SHARES = (0.999, 0.99, 0.9, 0.7, 0.4, 0.3, *(k / 10**n for n in range(1, 13) for k in (5, 2, 1)))


def _normal_tail(score: Array) -> Array:
    return np.asarray(np.vectorize(math.erfc, otypes=[float])(score / math.sqrt(2)) / 2)


def _safe_log(x: npt.ArrayLike) -> Array:
    return np.asarray(np.log(np.maximum(x, 1e-300)))


def _survival_of_percentiles(pairs: list[list[float]]) -> Callable[[Array], Array]:
    scores = np.array([NormalDist().inv_cdf(percent / 100) for percent, _ in pairs])
    logs = _safe_log([time for _, time in pairs])
    sigmas = np.diff(logs) / np.diff(scores)

    def tail(x: Array) -> Array:
        piece = np.searchsorted(logs[1:-1], _safe_log(x), side="right")
        beyond, sigma = _safe_log(x) - logs[piece], sigmas[piece]
        smooth = _normal_tail(scores[piece] + beyond / np.maximum(sigma, 1e-100))
        return np.where(sigma > 0, smooth, beyond < 0)

    return tail


def _survival_of_samples(ordered: Array) -> Callable[[Array], Array]:
    gaps = ordered.size - 1

    def tail(x: Array) -> Array:
        # Each gap between two neighbouring samples is equally likely, also if its width is 0.
        end = np.clip(np.searchsorted(ordered, x, side="right"), 1, gaps)
        width = np.maximum(ordered[end] - ordered[end - 1], 1e-100)
        return np.asarray((gaps - end + np.clip((ordered[end] - x) / width, 0, 1)) / gaps)

    return tail


def _survival_from_minimum(spec: Mapping[str, Any], low: float, x: Array) -> Array:
    """Returns P(delay > x) of a formula, for values of x from its minimum ``low`` on."""
    kind, late = spec["kind"], np.maximum(x - low, 0.0)
    never = np.zeros_like(late)
    if kind == "uniform" and spec["max_ms"] > low:
        return np.asarray(np.maximum(spec["max_ms"] - x, 0.0) / (spec["max_ms"] - low))
    if kind in ("exponential", "hyperexponential"):
        rare = spec.get("tail_probability", 0.0)
        parts = (1 - rare, spec["mean_ms"]), (rare, spec.get("tail_mean_ms"))
        return np.asarray(sum((p * np.exp(-late / mean) for p, mean in parts if mean), never))
    if kind == "normal":
        mean, deviation = spec["mean_ms"], spec["deviation_ms"]
        return _normal_tail((x - mean) / deviation) if deviation else np.where(x < mean, 1.0, 0.0)
    if kind == "lognormal" and spec["median_ms"]:
        return _normal_tail(_safe_log(late / spec["median_ms"]) / spec["sigma"])
    if kind == "pareto" and spec["scale_ms"]:
        return np.asarray((1 + late / spec["scale_ms"]) ** -spec["shape"])
    return never


def survival(delay: Delay) -> tuple[Callable[[Array], Array], Array]:
    """Returns the survival function P(delay > x), and the values of x where it is not smooth.

    All times are in ms.
    """
    spec = delay.spec
    low = spec.get("min_ms", spec.get("ms", 0.0))
    if spec["kind"] == "empirical":
        corners = delay._samples_ms()
        low, tail = corners[0], _survival_of_samples(corners)
    elif spec["kind"] == "percentiles":
        corners = np.array([low, *(time for _, time in spec["times_ms"])])
        tail = _survival_of_percentiles(spec["times_ms"])
    else:
        corners = np.array([low, spec.get("max_ms", low)], dtype=np.float64)
        if spec["kind"] == "lognormal":
            corners[1] += spec["median_ms"] * math.exp(-4 * spec["sigma"])
        tail = functools.partial(_survival_from_minimum, spec, low)
    return lambda x: np.where(x < low, 1.0, tail(x)), corners


def exceeded_by(above: Callable[[Array], Array], share: float) -> float:
    """Returns the time in ms at which the survival function ``above`` falls to ``share``."""
    low, high = 1e-7, 1e9
    for _ in range(6):
        times = np.geomspace(low, high, 64, dtype=np.float64)
        first = int(np.clip(np.count_nonzero(above(times) > share), 1, 63))
        low, high = times[first - 1], times[first]
    return round(float(high), 6)


def _times_by_share(delay: Delay) -> dict[float, float]:
    """Tabulates `exceeded_by`, also at the delay's own percentiles, where it may jump."""
    above, _ = survival(delay)
    # The rounding keeps the last bits of a platform's erfc out of a sweep's seeds.
    times = {share: float(f"{exceeded_by(above, share):.6g}") for share in _SHARES}
    own = {1 - percent / 100: ms for percent, ms in delay.spec.get("times_ms", ())}
    return times | {share: max(ms, delay.spec.get("min_ms", 0)) for share, ms in own.items()}


def _from_times_by_share(times: Mapping[float, float], min_ms: float) -> Delay:
    by_percent = {round(100 - 100 * share, 12): ms for share, ms in times.items()}
    percents = sorted(percent for percent in by_percent if 0 < percent < 100)
    ordered = np.clip(sorted(by_percent[percent] for percent in percents), 1e-6, 1e9)
    return _make_delay("percentiles", times_ms=np.c_[percents, ordered].tolist(), min_ms=min_ms)


@functools.lru_cache(maxsize=512)
def one_way_of(round_trip: Delay) -> Delay:
    """Returns a delay of which two draws add up to about ``round_trip``, with the same mean.

    A slow round trip is usually slow in only one direction. So the time by which it exceeds the
    median goes to one message in full, half as often. Halving it would hide the longest silences.
    """
    if round_trip.spec["kind"] == "empirical":
        ordered = round_trip._samples_ms()
        median, gaps = np.median(ordered), ordered.size - 1
        # A few samples need finer steps, because the median may lie between two of them.
        ranks, known = np.arange(0, gaps + 0.1, 0.25 if gaps < 1000 else 0.5), np.arange(gaps + 1)
        fast = np.minimum(np.interp(ranks, known, ordered), median) / 2
        return empirical(fast + np.maximum(np.interp(2 * ranks - gaps, known, ordered) - median, 0))
    times = _times_by_share(round_trip)
    halved = {share: ms / 2 for share, ms in times.items() if share >= 0.5}
    slow = {share / 2: ms - times[0.5] / 2 for share, ms in times.items() if share <= 0.5}
    return _from_times_by_share(halved | slow, round_trip.spec.get("min_ms", 0) / 2)


def with_tail(samples: Delay) -> Delay:
    """Returns an empirical delay with a tail, because the next value may be the longest yet.

    The k-th longest of n samples is exceeded with the probability k / (n + 1). Beyond the longest,
    the delay follows the log-normal distribution through it and the median of the positive samples.
    Its sigma is at least 0.5, so that equal samples get a tail too.
    """
    ordered = samples._samples_ms()[::-1]
    size, positive = ordered.size, max(2, int(np.count_nonzero(ordered)))
    ranks = np.r_[np.geomspace(1, size, 60), np.linspace(1, size, 30)].round().astype(int)
    times = {int(k) / (size + 1): float(ordered[k - 1]) for k in ranks}
    middle, last, beyond = (
        NormalDist().inv_cdf(1 - k / (size + 1)) for k in ((positive + 1) / 2, 1, 0.5)
    )
    spread = ordered[0] / max(float(np.median(ordered[:positive])), 1e-6)
    sigma = max(math.log(max(spread, 1)) / (last - middle), 0.5)
    longer_ms = ordered[0] * math.exp(sigma * (beyond - last))
    return _from_times_by_share(times | {0.5 / (size + 1): float(f"{longer_ms:.6g}")}, 0)


@functools.lru_cache(maxsize=512)
def shifted(delay: Delay, by_ms: float) -> Delay:
    """Returns ``delay`` plus a constant time."""
    spec = delay.spec
    if spec["kind"] == "empirical":
        return empirical(delay._samples_ms() + by_ms)
    if spec["kind"] == "percentiles":
        times = {share: ms + by_ms for share, ms in _times_by_share(delay).items()}
        return _from_times_by_share(times, spec.get("min_ms", 0) + by_ms)
    moved = {"ms", "min_ms", "mean_ms" if spec["kind"] == "normal" else "max_ms"}
    return Delay({name: value + by_ms if name in moved else value for name, value in spec.items()})
