"""Plots an audit: the members' roles over time, with each outage and its cause."""

from __future__ import annotations

import datetime
import io
from collections.abc import Callable, Sequence

from electionlab._util.optional import require

require("matplotlib")

from matplotlib.axes import Axes
from matplotlib.dates import AutoDateLocator, num2date
from matplotlib.figure import Figure

from electionlab.auditing.changes import Change
from electionlab.logs.lines import utc
from electionlab.plot import sizes, style
from electionlab.traces.observed import ObservedTrace

_RED = "#B3261E"
_MAX_LABELS = 24


@sizes.sized
def plot_changes(
    trace: ObservedTrace,
    changes: Sequence[Change],
    title: str,
    *,
    ax: Axes | None,
    size: sizes.Size | None,
) -> Axes:
    """Draws the members' roles against UTC time, and shades the periods without a leader."""
    ax = trace.plot_roles(ax=ax, title=title)
    began = trace.system["began"]
    rows = 1 if len(changes) <= 3 else 3
    for place, change in enumerate(changes):
        end = (change.at.timestamp() - began) * 1e3
        start = end - (change.without_leader_ms or 0)
        ax.axvspan(start, end, color=_RED, alpha=0.13, linewidth=0.8, zorder=0)
        if len(changes) <= _MAX_LABELS:
            ax.text(
                (start + end) / 2, -0.65 - 0.35 * (place % rows), change.cause, color=_RED,
                ha="center", va="center", fontsize=style.FONT_SIZE, fontweight="bold",
            )  # fmt: skip
    ax.set_ylim(top=-0.6 - 0.35 * rows)
    first = utc(began)
    last = first + datetime.timedelta(milliseconds=trace.end_ms)
    days = AutoDateLocator(minticks=2, maxticks=7).tick_values(first, last)  # type: ignore[no-untyped-call]
    ticks = [at for at in num2date(days) if first <= at <= last]  # type: ignore[no-untyped-call]
    form = "%m-%d %H:%M" if (last - first).days else "%H:%M:%S.%f"
    labels = [at.strftime(form)[:12].removesuffix(".000") for at in ticks]
    ax.set_xticks([(at.timestamp() - began) * 1e3 for at in ticks], labels=labels)
    ax.xaxis.label.set_text(f"UTC, {first:%Y-%m-%d} (shaded: no working leader)")
    return ax


def png_of(plot: Callable[..., Axes], members: int) -> bytes:
    """Renders the report's plot as a PNG image, without opening a window."""
    figure = Figure(figsize=(10, 1.9 + 0.45 * members), layout="constrained")
    plot(ax=figure.subplots())
    figure.savefig(image := io.BytesIO(), format="png", dpi=144)
    return image.getvalue()
