"""Draws a space-time diagram of the events around a violation of Raft's rules."""

from __future__ import annotations

import math

from electionlab._util.optional import require

require("matplotlib")

from matplotlib.axes import Axes

from electionlab.conformance.excerpt import Excerpt
from electionlab.plot import sizes, style
from electionlab.traces import timeline


@sizes.sized
def plot_excerpt(excerpt: Excerpt, title: str, *, ax: Axes | None, size: sizes.Size | None) -> Axes:
    """Draws part of a recorded run. The time axis shows the line numbers of the input file."""
    ax = excerpt.trace.plot(
        ax=ax, start_ms=0.01, title=title, logs=False, late_after_ms=math.inf, labels="none"
    )
    places = range(len(excerpt.shown), 0, -math.ceil((len(excerpt.shown) + 1) / 10))
    ax.set_xticks(places, labels=[str(excerpt.shown[place - 1].line) for place in places])
    ax.set_xlabel("line of the record (not to scale)")
    for node, at_ms, term in timeline.epoch_changes(excerpt.trace):
        if at_ms == 0:
            ax.text(0.05, node - 1.2, f"term {term}", fontsize=style.FONT_SIZE - 1)
    for place, e in enumerate(excerpt.shown, start=1):
        if e.line in excerpt.marked:
            refused, lane = e.line == excerpt.line, excerpt.servers.index(e.server)
            colour = style.VERMILLION if refused else "black"
            ax.scatter(place, lane, s=420, facecolors="none", edgecolors=colour, lw=2, zorder=20)
            ax.annotate(
                f"line {e.line}", (place, lane), xytext=(0 if refused else -4, -24),
                textcoords="offset points", ha="left" if refused else "right", color=colour,
                fontsize=style.FONT_SIZE, fontweight="bold", zorder=20,
                bbox={"facecolor": "white", "edgecolor": "none", "pad": 1},
            )  # fmt: skip
    return ax
