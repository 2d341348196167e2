"""Plots the role of each node over time, with one bar per node."""

from __future__ import annotations

from collections.abc import Iterable

from matplotlib.axes import Axes

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode
from electionlab.plot import sizes
from electionlab.plot.lanes import (
    draw_axes,
    draw_bars,
    draw_cuts,
    draw_marks,
    draw_split_brain,
    make_lanes,
    new_axes,
    room_of,
    write_headline,
    write_names,
)
from electionlab.plot.sizes import Size
from electionlab.traces.trace import Trace

# Without arrows between them, the bars can be higher.
_BAR_SCALE = 1.8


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
    size: Size | None = None,
) -> Axes:
    """Draws the role of every node over time as labelled bars.

    A leader is blue, a candidate is orange, and a follower is a thin line. Red marks crashes, cut
    links, stale writes, violated invariants and the periods in which two nodes lead.

    Args:
        trace: The run to draw.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".
        start_ms: The first time to show. By default, the start of the run.
        end_ms: The last time to show. By default, the end of the run.
        nodes: The members and services to draw, from top to bottom. By default, all of them, and
            a ring or a line in its order.
        title: The title. By default, a sentence that sums up the run.

    Returns:
        The axes, with time in ms on x and one lane per node.

    Raises:
        ValueError: A time or a node is out of range; the message names it. Or an earlier plot
            has other lanes on the y axis of ``ax``, or has them in another order.
    """
    lanes = make_lanes(trace, start_ms, end_ms, nodes)
    ax = new_axes(ax, lanes, 0.5 if len(lanes.nodes) <= 12 else 0.3)
    draw_axes(ax, lanes)
    names = draw_marks(ax, lanes) + draw_bars(ax, lanes, _BAR_SCALE)
    draw_cuts(ax, lanes)
    draw_split_brain(ax, lanes)
    write_names(room_of(ax), names)
    write_headline(ax, lanes, title=title)
    return ax
