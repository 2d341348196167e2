"""Draws the panels of a case study, one below the other."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import matplotlib.pyplot as plt
import numpy as np
from matplotlib.axes import Axes

from electionlab.classroom.case_studies.panels import Bars, Holders, Panel, Shares, Timeline
from electionlab.plot import charts, sizes, style
from electionlab.plot.distributions import plot_ecdf
from electionlab.plot.layout import TrueTypeFigure
from electionlab.plot.roles import plot_roles
from electionlab.plot.sizes import Size
from electionlab.plot.space_time import plot_space_time

if TYPE_CHECKING:
    from electionlab.classroom.case_studies.case import CaseResult

_WIDTH_IN, _NARROW_WIDTH_IN, _LEFT_MARGIN_IN = 8.6, 6.4, 1.0


@sizes.sized
def plot_panels(
    result: CaseResult, *, ax: Sequence[Axes] | None = None, size: Size | None = None
) -> Axes:
    """Draws the panels of a case's result, from top to bottom.

    Args:
        result: What ``Case.run`` returned.
        ax: As many axes as it has panels, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The top panel. Its ``figure`` holds all panels.

    Raises:
        ValueError: There are not as many axes as panels, or panels with different rows share their
            y axis.
    """
    panels = result.panels
    axes: list[Axes] = (
        _new_axes(result) if ax is None else list(np.ravel(np.asarray(ax, dtype=object)))
    )
    if len(axes) != len(panels) or not all(isinstance(one, Axes) for one in axes):
        raise ValueError(f"ax={ax!r}: must be {len(panels)} axes, one for each panel, or None")
    for panel, one in zip(panels, axes, strict=True):
        _draw_panel(result, panel, one)
        runs = f", {result.runs} runs" if isinstance(panel, Shares) else ""
        caption = f"seed {result.seed}{runs}"
        style.write_title(one, panel.title, None if isinstance(panel, Timeline) else caption)
    return axes[0]


def _draw_panel(result: CaseResult, panel: Panel, ax: Axes) -> None:
    if isinstance(panel, Bars):
        _draw_bars(panel, ax)
    elif isinstance(panel, Holders):
        _draw_holders(panel, ax)
    elif isinstance(panel, Shares):
        values = {name: np.asarray(times, float) for name, times in panel.values.items()}
        plot_ecdf(values, ax=ax, quantity=panel.quantity)
    else:
        trace = result.clusters[panel.cluster].trace
        if panel.messages:
            # The panels compare durations, so their time must run evenly.
            plot_space_time(
                trace,
                ax=ax,
                start_ms=panel.start_ms,
                end_ms=panel.end_ms,
                kinds=panel.kinds,
                zoom=False,
            )
        else:
            plot_roles(trace, ax=ax, start_ms=panel.start_ms, end_ms=panel.end_ms)


def _new_axes(result: CaseResult) -> list[Axes]:
    """Creates a figure with one row of axes per panel, and with room for the legends."""
    form = sizes.current()
    above, below = 0.62, 1.35 if form.columns else 0.62
    heights = [_height_in(result, panel) * form.height_share for panel in result.panels]
    widest = _WIDTH_IN if any(isinstance(p, Timeline) for p in result.panels) else _NARROW_WIDTH_IN
    width = form.width_in or _LEFT_MARGIN_IN + widest + style.LEGEND_WIDTH_IN
    drawing = width - _LEFT_MARGIN_IN - (style.RIGHT_IN if form.columns else style.LEGEND_WIDTH_IN)
    height = sum(heights) + (above + below) * len(heights)
    figure = plt.figure(figsize=(width, height), dpi=form.dpi, FigureClass=TrueTypeFigure)
    axes, top = [], height
    for own in heights:
        bottom = top - above - own
        box = (_LEFT_MARGIN_IN / width, bottom / height, drawing / width, own / height)
        axes.append(figure.add_axes(box))
        top = bottom - below
    return axes


def _height_in(result: CaseResult, panel: Panel) -> float:
    if isinstance(panel, Holders):
        return 0.38 * len(panel.lanes)
    if isinstance(panel, Bars):
        return max(0.36, 0.2 * len(panel.values)) * max(map(len, panel.values.values()))
    if isinstance(panel, Shares):
        return 2.6
    lanes = len(result.clusters[panel.cluster].labels)
    return max((0.62 if panel.messages else 0.36) * lanes, 2.5)


def _draw_holders(panel: Holders, ax: Axes) -> None:
    style.reserve_axis(ax.yaxis, list(panel.lanes))
    for lane, spans in enumerate(panel.lanes.values()):
        for start, end, who in spans:
            ax.barh(
                lane,
                end - start,
                0.7,
                start,
                edgecolor="#FFFFFF" if who else style.NO,
                linewidth=0.5,
                color=style.LEAD if who else "#FFFFFF",
            )
            text = who or f"nobody for {end - start:.0f} ms"
            style.write(
                ax,
                (start + end) / 2,
                lane,
                text,
                ha="center",
                va="center",
                fontsize=style.FONT_SIZE + 1,
                weight="bold",
                color="#FFFFFF" if who else style.NO,
            )
    ax.set_yticks(range(len(panel.lanes)), list(panel.lanes), fontsize=style.FONT_SIZE + 1)
    ax.set_ylim(len(panel.lanes) - 0.4, -0.6)
    ax.set_xlim(0, max(end for spans in panel.lanes.values() for _, end, _ in spans))
    ax.set_xlabel("simulated time (ms)", fontsize=style.FONT_SIZE + 1)
    ax.tick_params(axis="x", labelsize=style.FONT_SIZE)
    ax.tick_params(axis="y", length=0, pad=7)
    for side in ("left", "right", "top"):
        ax.spines[side].set_visible(False)


def _draw_bars(panel: Bars, ax: Axes) -> None:
    labels = list(dict.fromkeys(name for series in panel.values.values() for name in series))
    style.reserve_axis(ax.yaxis, labels)
    places = np.arange(len(labels))
    thickness = 0.8 / len(panel.values)
    for number, (name, series) in enumerate(panel.values.items()):
        colour = charts.COLOURS[number % len(charts.COLOURS)]
        middle = places + (number - (len(panel.values) - 1) / 2) * thickness
        lengths = [series.get(label, np.nan) for label in labels]
        bars = ax.barh(
            middle,
            lengths,
            thickness * 0.94,
            color=colour,
            edgecolor="#FFFFFF",
            label=name,
        )
        said = f"  {name}" if len(panel.values) > 1 else ""
        texts = [style.digits(length) + said for length in lengths]
        ax.bar_label(bars, texts, color=colour, fontsize=style.FONT_SIZE + 1, padding=3)
    ax.set_yticks(places, labels, fontsize=style.FONT_SIZE + 1)
    ax.invert_yaxis()
    ax.set_xlabel(panel.quantity, fontsize=style.FONT_SIZE + 1)
    ax.tick_params(axis="x", labelsize=style.FONT_SIZE)
    ax.margins(x=0.08)
    for side in ("right", "top"):
        ax.spines[side].set_visible(False)
