"""Plots Figure 16 of the Raft paper, with simulated results next to the published ones."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import matplotlib.pyplot as plt
import numpy as np
from matplotlib.axes import Axes
from matplotlib.lines import Line2D
from matplotlib.ticker import FuncFormatter, LogLocator, NullFormatter, PercentFormatter

from electionlab.plot import charts, sizes, style
from electionlab.plot.layout import TrueTypeFigure
from electionlab.plot.sizes import Size

if TYPE_CHECKING:
    from electionlab.studies.fig16 import Fig16, Published


@sizes.sized
def plot_fig16(
    result: Fig16,
    panels: tuple[Sequence[str], Sequence[str]],
    known: Mapping[str, Published],
    *,
    ax: tuple[Axes, Axes] | None = None,
    size: Size | None = None,
) -> Axes:
    """Draws both panels of the figure, which show the distribution of the failover time.

    Args:
        result: The result of `electionlab.studies.fig16.run`. Extra curves go in the top panel.
        panels: Curves of the top and of the bottom panel.
        known: The published curves by name.
        ax: Two axes, for the top and the bottom panel, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The top panel. Its ``figure`` holds both. They show the time without a leader in ms on a
        logarithmic x axis, and the cumulative percent of the trials on the y axis. A curve ends
        below 100 % where trials were given up.

    Raises:
        ValueError: `ax` is not a pair of axes.
    """
    top: Axes
    if ax is None:
        form = sizes.current()
        wide = form.width_in or 8.0
        figure, (top, bottom) = plt.subplots(
            2, 1, figsize=(wide, wide), dpi=form.dpi, FigureClass=TrueTypeFigure
        )
        figure.subplots_adjust(
            left=0.09, right=0.98 if form.columns else 0.755, top=0.9, bottom=0.07, hspace=0.32
        )
    else:
        axes = list(np.ravel(np.asarray(ax, dtype=object)))
        if len(axes) != 2 or not all(isinstance(panel, Axes) for panel in axes):
            raise ValueError(f"ax={ax!r}: must be two axes, or None")
        top, bottom = axes
    upper = [*panels[0], *(c for c in result.curves if c not in (*panels[0], *panels[1]))]
    # A curve that appears in both panels gets the same colour and marker in both.
    styles = {curve: n for curves in (panels[1], upper) for n, curve in enumerate(curves)}
    _draw_panel(top, result, known, {c: styles[c] for c in upper})
    _draw_panel(bottom, result, known, {c: styles[c] for c in panels[1]})
    return top


def _panel_title(result: Fig16, curves: Sequence[str]) -> str:
    medians = sorted(
        (float(np.median(np.where(np.isnan(times), np.inf, times))), curve)
        for curve, times in result.failover_ms.items()
        if curve in curves and times.size
    )
    if not medians:
        return "No curve of this panel was simulated"
    ends = dict.fromkeys((medians[-1], medians[0]))
    parts = [
        (f"{style.digits(median)} ms" if np.isfinite(median) else "beyond the time limit")
        + f" with timeouts of {curve} ms"
        for median, curve in ends
    ]
    return f"The median failover time is {', but '.join(parts)}"


def _caption(result: Fig16) -> str:
    counts = sorted({len(times) for times in result.failover_ms.values()})
    trials = " or ".join(f"{count:,}" for count in counts)
    return (
        f"Raft, 5 nodes, 2 of the 4 survivors cannot win; {trials} trials per curve, seed "
        f"{result.seed}, model \u201c{result.model.name}\u201d"
    )


def _draw_panel(
    ax: Axes, result: Fig16, known: Mapping[str, Published], styles: Mapping[str, int]
) -> None:
    entries: list[tuple[Line2D, str]] = []
    for curve, number in styles.items():
        if curve not in result.failover_ms:
            continue
        colour = charts.COLOURS[number % len(charts.COLOURS)]
        mark = charts.MARKERS[number % len(charts.MARKERS)]
        times = np.sort(result.failover_ms[curve])
        found = times[~np.isnan(times)]
        ax.step(
            np.concatenate([found[:1], found]),
            100.0 * np.arange(found.size + bool(found.size)) / times.size,
            where="post",
            color=colour,
            linewidth=1.3,
        )
        beside = known.get(curve)
        if beside is not None:
            ax.plot(
                list(beside.quantiles_ms.values()),
                [100.0 * p for p in beside.quantiles_ms],
                linestyle="",
                marker=mark,
                markersize=5.5,
                markerfacecolor=colour,
                markeredgecolor="#FFFFFF",
                markeredgewidth=0.6,
                zorder=3,
            )
        handle = Line2D([], [], color=colour, linewidth=1.3, marker=mark if beside else "")
        handle.set_markersize(5.5)
        lost = 100.0 * (1 - found.size / times.size)
        note = f": {lost:.3g} % unfinished" if lost else ""
        entries.append((handle, f"{curve} ms{note}"))
    entries.append((Line2D([], [], color=style.GREY, linewidth=1.3), "simulated"))
    marks = Line2D([], [], color=style.GREY, linestyle="", marker="o", markersize=5.5)
    entries.append((marks, "published (Ongaro 2014)"))
    style.show_legend(ax, entries)
    ax.set_xscale("log")
    low, high = ax.get_xlim()
    ax.xaxis.set_major_locator(LogLocator(subs=(1.0,) if high > 300 * low else (1.0, 2.0, 5.0)))
    ax.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:,.0f}"))
    ax.xaxis.set_minor_formatter(NullFormatter())
    ax.yaxis.set_major_formatter(PercentFormatter())
    ax.set_ylim(0, 101)
    ax.set_xlabel("failover time (ms)", fontsize=style.FONT_SIZE + 1)
    ax.set_ylabel("cumulative percent of trials", fontsize=style.FONT_SIZE + 1)
    ax.tick_params(labelsize=style.FONT_SIZE)
    ax.grid(color=style.LIGHT, linewidth=0.6)
    ax.set_axisbelow(True)
    style.write_title(ax, _panel_title(result, list(styles)), _caption(result))
