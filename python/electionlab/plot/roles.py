"""Plots the role of each node over time, with one bar per node."""

from __future__ import annotations

from collections.abc import Iterable

from matplotlib.axes import Axes

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode
from electionlab.plot import sizes, style
from electionlab.plot.lanes import (
    draw_axes,
    draw_bars,
    draw_cuts,
    draw_epochs,
    draw_marks,
    draw_split_brain,
    make_lanes,
    new_axes,
    write_headline,
)
from electionlab.plot.sizes import Size
from electionlab.traces.trace import Trace

_BAR_HEIGHT = 0.56


@explained
@sizes.sized
def plot_roles(
    trace: Trace,
    *,
    ax: Axes | None = None,
    start_ms: float | None = None,
    end_ms: float | None = None,
    nodes: Iterable[Label | NamesNode] | None = None,
    title: str | None = None,
    legend: bool = True,
    size: Size | None = None,
) -> Axes:
    """Draws the role of every node over time as coloured and hatched bars.

    A framed number marks a new epoch (term). Symbols mark crashes, restarts, pauses and violated
    invariants. Periods with cut links are shaded, and a striped band shows when two nodes lead at
    once.

    Args:
        trace: The run to draw.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".
        start_ms: The first time to show. By default, the start of the run.
        end_ms: The last time to show. By default, the end of the run.
        nodes: The members and services to draw, from top to bottom. By default, all of them, and
            a ring or a line in its order.
        title: The title. By default, a sentence that sums up the run.
        legend: Whether to add a legend at the right.

    Returns:
        The axes, with time in ms on x and one lane per node.

    Raises:
        ValueError: A time or a node is out of range; the message names it.
    """
    lanes = make_lanes(trace, start_ms, end_ms, nodes)
    ax = new_axes(ax, lanes, 0.5 if len(lanes.nodes) <= 12 else 0.3)
    draw_axes(ax, lanes)
    entries = draw_bars(ax, lanes, _BAR_HEIGHT)
    entries += draw_marks(ax, lanes)
    entries += draw_epochs(ax, lanes, above=0.0)
    entries += draw_cuts(ax, lanes)
    entries += draw_split_brain(ax, lanes)
    write_headline(ax, lanes, title=title)
    if legend:
        style.show_legend(ax, entries)
    return ax
