"""Plots the run that triggers a documented bug, and below it the same run with the bug fixed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import matplotlib.pyplot as plt
import numpy as np
from matplotlib.axes import Axes

from electionlab.plot import sizes, style
from electionlab.plot.layout import TrueTypeFigure
from electionlab.plot.sizes import Size
from electionlab.plot.space_time import plot_space_time

if TYPE_CHECKING:
    from electionlab.museum import Shown

_WIDTH_IN, _LEFT_MARGIN_IN, _LANE_HEIGHT_IN = 8.6, 1.0, 0.72


@sizes.sized
def plot_shown(shown: Shown, *, ax: Sequence[Axes] | None = None, size: Size | None = None) -> Axes:
    """Draws an exhibit's run, and below it the same steps in the repaired protocol.

    Args:
        shown: What ``museum.run`` returned.
        ax: Two axes, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The top panel. Its ``figure`` holds both.

    Raises:
        ValueError: `ax` is not two axes, or an earlier plot has other lanes on a y axis.
    """
    beside = shown.beside()
    runs = (shown.run, beside.run)
    axes = _new_axes(shown.exhibit.broken.nodes) if ax is None else list(np.ravel(np.asarray(ax)))
    if len(axes) != 2 or not all(isinstance(one, Axes) for one in axes):
        raise ValueError(f"ax={ax!r}: must be two axes, or None")
    end_ms = runs[0].trace.end_ms
    for run, (title, caption), one in zip(runs, _titles(shown), axes, strict=True):
        cluster = run.cluster()
        cluster.run(until=end_ms)
        plot_space_time(cluster.trace, ax=one, zoom=False)
        # The fixed protocol replays the steps of the buggy run, but one of these steps may be
        # impossible once the bug is fixed. In that case, fade out the rest of the fixed protocol's
        # plot.
        if run is beside.run and beside.refused is not None:
            one.axvspan(run.trace.end_ms, end_ms, color="white", alpha=0.85, zorder=100)
        if beside.parts is not None:
            at_ms = shown.run.cluster(beside.parts).now
            one.axvline(at_ms, color=style.YELLOW, alpha=0.4, linewidth=16, zorder=0.5)
        style.write_title(one, title, caption)
    return axes[0]


def _titles(shown: Shown) -> list[tuple[str, str]]:
    """Returns the title and the caption of each panel."""
    exhibit, beside = shown.exhibit, shown.beside()
    verdict = "is never reached" if exhibit.eventually else "is violated"
    above = f"With the bug, {exhibit.invariant} {verdict} ({exhibit.steps})."
    below = "The same steps with the fix."
    if beside.parts is not None:
        below += f" The runs diverge at step {beside.parts} (yellow)."
    if beside.refused is not None:
        below += f" Step {beside.refused[0]} can no longer happen, so the replay stops there."
    bug, fix = ("; ".join(notes) for notes in beside.notes)
    if bug != fix:
        above += f"\nLog of step {beside.parts}: {bug}" if bug else ""
        below += f"\nLog of step {beside.parts}: {fix}" if fix else ""
    return [(exhibit.title, above), (f"Fix: {exhibit.fix or exhibit.repaired}", below)]


def _new_axes(nodes: int) -> list[Axes]:
    form = sizes.current()
    above, below = 0.62, 1.35 if form.columns else 0.62
    own = max(_LANE_HEIGHT_IN * nodes, 2.4) * form.height_share
    width = form.width_in or _LEFT_MARGIN_IN + _WIDTH_IN + style.LEGEND_WIDTH_IN
    drawing = width - _LEFT_MARGIN_IN - (style.RIGHT_IN if form.columns else style.LEGEND_WIDTH_IN)
    height = 2 * (above + own + below)
    figure = plt.figure(figsize=(width, height), dpi=form.dpi, FigureClass=TrueTypeFigure)
    return [
        figure.add_axes((_LEFT_MARGIN_IN / width, bottom / height, drawing / width, own / height))
        for bottom in (height - above - own, below)
    ]
