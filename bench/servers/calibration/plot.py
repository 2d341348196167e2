"""Plots the failover times of a real system next to those of a simulation and a naive model."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes

from electionlab.plot import sizes, style
from electionlab.plot.distributions import plot_ecdf
from electionlab.plot.sizes import Size

if TYPE_CHECKING:
    from bench.servers.calibration.result import Calibration


@sizes.sized
def plot_calibration(
    result: Calibration, *, ax: Axes | None = None, size: Size | None = None
) -> Axes:
    """Draws the distributions of the real, simulated and naively estimated failover times.

    The legend gives each model's Kolmogorov-Smirnov distance from the real failover times.

    Args:
        result: What was measured and simulated.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The axes, which show the share of runs (y) with at most a given failover time in ms (x).
    """
    models = (result.simulated_ms, result.naive_ms)
    curves = {
        f"real: {result.measured.system['server']}": result.real_ms,
        f"simulated: KS {result.distance:.3f}": result.simulated_ms,
        f"naive: KS {result.naive_distance:.3f}": result.naive_ms,
    }
    ax = plot_ecdf(curves, ax=ax, quantity="failover time to election", xscale="linear")
    longest = max(float(result.real_ms.max()), *(float(np.quantile(v, 0.995)) for v in models))
    ax.set_xlim(0, 1.05 * longest)
    fault = {"crash": "killed", "pause": "paused"}[result.measured.fault]
    real, simulated = (
        style.digits(float(np.median(v))) for v in (result.real_ms, result.simulated_ms)
    )
    style.write_title(
        ax,
        f"Median failover time: {real} ms measured, {simulated} ms simulated",
        f"{result.name}, leader {fault}; {_describe_limit(result)}",
    )
    return ax


@sizes.sized
def plot_formula(result: Calibration, *, ax: Axes | None = None, size: Size | None = None) -> Axes:
    """Plots the measured and the predicted time from a lease's last renewal to its expiry.

    Args:
        result: A calibration that has a formula.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The axes, which show the share of runs (y) by the time since the last renewal in ms (x).

    Raises:
        ValueError: The calibration has no formula.
    """
    rule = result.formula
    if rule is None:
        raise ValueError(f"result: {result.name!r} has no rule for the time since a renewal")
    since = result.measured.since_renewal_ms
    ax = plot_ecdf(
        since, ax=ax, quantity="time since the last renewal", xscale="linear", legend=False
    )
    (real,) = ax.lines
    (line,) = ax.plot(
        [0, rule.low_ms, rule.high_ms, 10 * rule.high_ms],
        [0, 0, 1, 1],
        color=style.GREY,
        linestyle="--",
        linewidth=1.6,
    )
    entries: list[tuple[Artist, str]] = [
        (real, f"real: {result.measured.system['server']}\n{len(since):,} runs"),
        (line, f"formula: KS {result.formula_distance:.3f}"),
    ]
    style.show_legend(ax, entries)
    span = rule.high_ms - rule.low_ms
    longest = max(float(result.measured.since_renewal_ms.max()), rule.high_ms)
    ax.set_xlim(rule.low_ms - 0.2 * span, min(longest, rule.high_ms + 2 * span) + 0.2 * span)
    verdict = "match" if result.formula_distance <= result.limit else "deviate from"
    caption = f"{result.name}: {rule.text}; {_describe_limit(result)}"
    style.write_title(ax, f"The measured times {verdict} the formula", caption)
    return ax


def _describe_limit(result: Calibration) -> str:
    return f"chance explains a KS distance up to {result.limit:.3f} (95 %)"
