"""Draws the trade-off between fast failover and needless leader changes."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

from electionlab._util.optional import require

require("matplotlib")

from matplotlib.axes import Axes
from matplotlib.lines import Line2D
from matplotlib.ticker import FuncFormatter

from electionlab.plot import sizes, style
from electionlab.plot.sizes import Size
from electionlab.tools.advise.formatting import NEGLIGIBLE, duration, rate
from electionlab.tools.advise.systems import SYSTEMS

if TYPE_CHECKING:
    from electionlab.tools.advise.result import Advice

_CHOSEN_COLOUR, _LOWEST_RATE = style.LEAD, NEGLIGIBLE / 2


@sizes.sized
def plot_advice(advice: Advice, *, ax: Axes | None = None, size: Size | None = None) -> Axes:
    """Draws a chart that compares the settings by failover time and needless leader changes.

    Args:
        advice: The result of `advise`.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The axes, whose two child axes are the panels.
    """
    rows, best, system = advice.rows, advice.recommended, SYSTEMS[advice.system]
    ax = style.axes_or_new(ax, 8.5, 1.9 + 0.3 * len(rows))
    ax.set_axis_off()
    left, right = ax.inset_axes((0, 0, 0.47, 1)), ax.inset_axes((0.53, 0, 0.47, 1))
    for y, row in enumerate(rows):
        colour = _CHOSEN_COLOUR if row is best else style.GREY
        median, p99 = row.failover_median_ms.value, row.failover_p99_ms.value
        widths = [ms / 1000 if math.isfinite(ms) else math.nan for ms in (p99, median)]
        left.barh(y, widths, 0.55, color=[style.LIGHT, colour])
        if math.isfinite(p99):
            style.write(
                left, p99 / 1000, y, f" {median / 1000:.1f} / {p99 / 1000:.1f}", va="center"
            )
        else:
            style.write(left, 0, y, " may elect no leader", va="center")
        changes = row.needless_per_month
        right.hlines(
            y, max(changes.low, _LOWEST_RATE), max(changes.high, _LOWEST_RATE), color=colour
        )
        right.plot(
            max(row.needless_with_heavy_tails, _LOWEST_RATE), y, "D", color=colour, mfc="white"
        )
        right.plot(max(changes.value, _LOWEST_RATE), y, "o", color=colour)
    for panel in (left, right):
        panel.set_ylim(len(rows) - 0.5, -0.5)
        panel.spines[["top", "right"]].set_visible(False)
        if best:
            y = rows.index(best)
            panel.axhspan(y - 0.5, y + 0.5, color=style.HIGHLIGHT, zorder=0)
    labels = [("default " if r.setting == system.default else "") + advice.label(r) for r in rows]
    left.set_yticks(range(len(rows)), labels)
    left.set_xlim(0, 1.3 * left.get_xlim()[1])
    left.set_xlabel("seconds without a leader (median / p99)")
    _finish_rates(ax, right, advice.tolerated_per_month)
    title = "None of these settings can be recommended"
    if best:
        time = duration(best.failover_median_ms.value)
        title = f"The recommended setting, {advice.label(best)}, fails over in {time}"
    caption = f"{system.title}, {advice.members} members; setting: {'/'.join(system.default)}"
    style.write_title(ax, title, caption)
    return ax


def _finish_rates(ax: Axes, panel: Axes, tolerated: float) -> None:
    """Labels the panel of needless leader changes, and adds one legend for both panels."""
    limit = panel.axvline(tolerated, color=style.NO, linestyle="--", linewidth=1)
    panel.set(xscale="log", yticks=[], xlabel="needless changes a month")
    panel.set_xlim(_LOWEST_RATE / 2, max(3 * panel.dataLim.x1, 20 * tolerated))
    panel.set_xticks([_LOWEST_RATE, *(x for x in (1, 1e2, 1e4, 1e6) if x < panel.get_xlim()[1])])
    panel.xaxis.set_major_formatter(FuncFormatter(lambda x, _: rate(x)))
    panel.minorticks_off()

    def key(**properties: Any) -> Line2D:
        return Line2D([], [], **{"color": style.GREY, "solid_capstyle": "butt", **properties})

    entries = [
        (key(linewidth=7), "median after a crash"),
        (key(linewidth=7, color=style.LIGHT), "p99 after a crash"),
        (key(marker="o"), "estimate and interval"),
        (key(marker="D", mfc="white", linestyle=""), "if tails are heavy"),
        (limit, "tolerated"),
    ]
    style.show_legend(ax, entries)
