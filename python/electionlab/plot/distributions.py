"""Plots the distribution of a measure over many runs."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from matplotlib.axes import Axes
from matplotlib.lines import Line2D
from matplotlib.ticker import LogLocator, NullFormatter, StrMethodFormatter

from electionlab._util.call_errors import explained
from electionlab._util.optional import require
from electionlab.plot import sizes, style
from electionlab.plot.sizes import Size

_COLOURS = ("#0072B2", "#D55E00", "#009E73", "#CC79A7", "#000000", "#E69F00", "#56B4E9")
_LINES: tuple[Any, ...] = (
    "-",
    (0, (6, 2)),
    (0, (1.5, 1.2)),
    (0, (6, 2, 1.5, 2)),
    (0, (3, 1, 1, 1, 1, 1)),
)


@explained
@sizes.sized
def plot_ecdf(
    values: Any,
    *,
    ax: Axes | None = None,
    labels: str | Sequence[str] | None = None,
    quantity: str = "time",
    unit: str = "ms",
    confidence: float | None = None,
    log: bool = False,
    legend: bool = True,
    size: Size | None = None,
) -> Axes:
    """Draws the empirical distribution function: the share of runs with a value of at most x.

    A NaN value means that the run ended before the measured event happened. Such runs still count,
    so the curve ends below 1. The legend says how many such runs there are.

    Args:
        values: One array, several, or a mapping from labels to arrays.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".
        labels: One per array.
        quantity: The name of the measured quantity, such as "downtime".
        unit: Its unit, or "" if it has none.
        confidence: Draw a band that contains the whole true curve with this probability, strictly
            between 0 and 1. By default there is no band.
        log: Whether the x axis is logarithmic. All values must then be positive.
        legend: Whether to add a legend, with the number of runs of each curve.

    Returns:
        The axes, with the values on x and the share of runs on y.

    Raises:
        ValueError: An array is empty or not one-dimensional, a value is infinite, all of them are
            NaN, the labels do not fit, or confidence is out of range; the message names it.

    Source: Massart, The Tight Constant in the Dvoretzky-Kiefer-Wolfowitz Inequality, 1990 (band).
    """
    arrays, names = _read(values, labels, log)
    if confidence is not None and not 0 < confidence < 1:
        raise ValueError(f"confidence={confidence!r}: must be above 0 and below 1, or None")
    ax = style.axes_or_new(ax, 5.6, 3.6)
    entries = []
    left, right = _limits(arrays, log)
    for number, (array, name) in enumerate(zip(arrays, names, strict=True)):
        colour, line = _COLOURS[number % len(_COLOURS)], _LINES[number % len(_LINES)]
        x, y = _steps(array, left, right)
        ax.plot(x, y, drawstyle="steps-post", color=colour, linestyle=line, linewidth=1.6)
        ax.lines[-1].set_gid(f"ecdf-{number}")
        if confidence is not None:
            half = math.sqrt(math.log(2 / (1 - confidence)) / (2 * len(array)))
            low, high = np.clip(y - half, 0, 1), np.clip(y + half, 0, 1)
            ax.fill_between(x, low, high, step="post", color=colour, alpha=0.15, linewidth=0)
        missing = int(np.isnan(array).sum())
        runs = f"{len(array):,} run" + ("s" if len(array) != 1 else "")
        text = runs + (f", {missing:,} never" if missing else "")
        sample = Line2D([], [], color=colour, linestyle=line, linewidth=1.6)
        entries.append((sample, f"{name}\n{text}" if name else text))
    if confidence is not None:
        entries.append(
            (Line2D([], [], color=style.GREY, linewidth=8, alpha=0.3), _band(confidence))
        )
    if log:
        ax.set_xscale("log")
        ax.xaxis.set_major_locator(LogLocator(subs=(1.0, 2.0, 5.0)))
        ax.xaxis.set_major_formatter(StrMethodFormatter("{x:g}"))
        ax.xaxis.set_minor_formatter(NullFormatter())
    ax.set_xlim(left, right)
    ax.set_ylim(0, 1.02)
    label = f"{style.plain(quantity)} ({style.plain(unit)})" if unit else style.plain(quantity)
    ax.set_xlabel(label, fontsize=style.FONT_SIZE + 1, parse_math=False)
    ax.set_ylabel("share of runs at or below", fontsize=style.FONT_SIZE + 1)
    ax.tick_params(labelsize=style.FONT_SIZE)
    ax.grid(color=style.LIGHT, linewidth=0.6)
    ax.set_axisbelow(True)
    for side in ("right", "top"):
        ax.spines[side].set_visible(False)
    style.write_title(ax, _medians(arrays, names, style.plain(quantity), style.plain(unit)))
    if legend:
        style.show_legend(ax, entries)
    return ax


def _medians(
    arrays: Sequence[npt.NDArray[np.float64]], names: Sequence[str], quantity: str, unit: str
) -> str:
    """Returns a title that states the medians. Unfinished runs (NaN) count as infinitely long."""
    medians = [float(np.median(np.where(np.isnan(array), np.inf, array))) for array in arrays]
    if math.isinf(min(medians)):
        return "At least half of the runs never finish"
    values = [f"{style.digits(median)} {unit}".strip() for median in medians]
    if len(set(values)) == 1:
        return f"The median {quantity} is {values[0]}"
    low, high = (
        ("never" if math.isinf(medians[k]) else values[k])
        + (f" for “{names[k]}”" if names[k] else "")
        for k in (int(np.argmin(medians)), int(np.argmax(medians)))
    )
    return f"The median {quantity} ranges from {low} to {high}"


def _band(confidence: float) -> str:
    return f"{100 * confidence:g} % confidence band"


def _read(
    values: Any, labels: str | Sequence[str] | None, log: bool
) -> tuple[list[npt.NDArray[np.float64]], list[str]]:
    if isinstance(values, Mapping):
        if labels is not None:
            raise ValueError(f"labels={labels!r}: must be None when values is a mapping")
        labels, values = [str(key) for key in values], list(values.values())
    elif _is_one(values):
        values = [values]
    try:
        arrays = [np.asarray(array, dtype=np.float64) for array in values]
    except (TypeError, ValueError):
        raise ValueError(f"values={values!r}: must be arrays of numbers") from None
    if not arrays:
        raise ValueError("values: must be at least one array")
    for number, array in enumerate(arrays):
        if array.ndim != 1 or array.size == 0:
            raise ValueError(
                f"values: array {number} has shape {array.shape}; it must be one-dimensional and "
                "not empty"
            )
        if np.isinf(array).any():
            raise ValueError(f"values: array {number} has infinite values; NaN means never")
        if log and (array <= 0).any():
            raise ValueError(
                f"values: array {number} has values of 0 or below; log=True needs positive ones"
            )
    if all(np.isnan(array).all() for array in arrays):
        raise ValueError("values: all of them are NaN; there is nothing to draw")
    names = [labels] if isinstance(labels, str) else list(labels or [""] * len(arrays))
    if len(names) != len(arrays):
        raise ValueError(f"labels={labels!r}: must be {len(arrays)}, one per array")
    return arrays, [style.plain(str(name), longest=26) for name in names]


def _is_one(values: Any) -> bool:
    first = next(iter(values), None) if hasattr(values, "__iter__") else None
    return first is None or np.ndim(first) == 0


def _limits(arrays: Sequence[npt.NDArray[np.float64]], log: bool) -> tuple[float, float]:
    seen = np.concatenate([array[~np.isnan(array)] for array in arrays])
    low, high = (float(seen.min()), float(seen.max())) if seen.size else (1.0, 1.0)
    if log:
        spread = max(high / low, 1.2) ** 0.04
        return low / spread, high * spread
    spread = 0.04 * ((high - low) or abs(high) or 1.0)
    return (min(0.0, low) if 0 <= low < high else low - spread), high + spread


def _steps(
    array: npt.NDArray[np.float64], left: float, right: float
) -> tuple[npt.NDArray[np.float64], npt.NDArray[np.float64]]:
    """Returns the x and y values of the empirical distribution function's step curve.

    The curve runs from ``left`` to ``right``. NaN counts as larger than every value.
    """
    happened = array[~np.isnan(array)]
    if not happened.size:
        return np.array([left, right]), np.zeros(2)
    missing = np.full(array.size - happened.size, happened.max())
    require("scipy")
    from scipy import stats

    curve = stats.ecdf(stats.CensoredData(uncensored=happened, right=missing)).cdf
    x = np.concatenate([[left], curve.quantiles, [right]])
    y = np.concatenate([[0.0], curve.probabilities, curve.probabilities[-1:]])
    return x, y
