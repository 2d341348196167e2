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
from matplotlib.text import Annotation

from electionlab.plot import sizes, style
from electionlab.tools.audit.changes import NO_DATE, Change, Leaderless, iso
from electionlab.tools.audit.to_trace import NO_LOG
from electionlab.tools.logs.lines import utc
from electionlab.traces.observed import ObservedTrace

_RED = "#B3261E"
_MAX_LABELS = 24


@sizes.sized
def plot_changes(
    trace: ObservedTrace,
    changes: Sequence[Change],
    title: str,
    outage: Leaderless | None,
    *,
    ax: Axes | None,
    size: sizes.Size | None,
) -> Axes:
    """Draws the members' roles against UTC time, and shades the periods without a leader."""
    ax = trace.plot_roles(ax=ax, title=title)
    _blank_unknown_roles(ax, trace)
    began = trace.system["began"]
    rows = 1 if len(changes) <= 3 else 3
    for place, change in enumerate(changes):
        end = (change.at.timestamp() - began) * 1e3
        start = end - (change.without_leader_ms or 0)
        if change.without_leader_ms is None:
            lanes = (-0.45, max(ax.get_ylim()))
            ax.plot((end, end), lanes, color=_RED, linestyle="--", linewidth=1, scaley=False)
        else:
            ax.axvspan(start, end, color=_RED, alpha=0.13, linewidth=0.8, zorder=0)
        if len(changes) <= _MAX_LABELS:
            ax.text(
                (start + end) / 2,
                -0.65 - 0.35 * (place % rows),
                change.cause,
                color=_RED,
                ha="center",
                va="center",
                fontsize=style.FONT_SIZE,
                fontweight="bold",
            )
    if outage:
        start = max(0.0, (outage.since.timestamp() - began) * 1e3)
        ax.axvspan(start, trace.end_ms, color=_RED, alpha=0.13, linewidth=0.8, zorder=0)
    ax.set_ylim(top=-0.6 - 0.35 * rows)
    first = utc(began)
    last = first + datetime.timedelta(milliseconds=trace.end_ms)
    days = AutoDateLocator(minticks=2, maxticks=7).tick_values(first, last)  # type: ignore[no-untyped-call]
    ticks = [at for at in num2date(days) if first <= at <= last]  # type: ignore[no-untyped-call]
    day = iso(first)[:10]
    form = "%m-%d %H:%M" if (last - first).days and day != NO_DATE else "%H:%M:%S.%f"
    labels = [at.strftime(form)[:12].removesuffix(".000") for at in ticks]
    ax.set_xticks([(at.timestamp() - began) * 1e3 for at in ticks], labels=labels)
    ax.xaxis.label.set_text(f"UTC, {day} (shaded: no working leader)")
    return ax


def _blank_unknown_roles(ax: Axes, trace: ObservedTrace) -> None:
    """Removes the follower bars of members without a log, because a trace has no role "unknown"."""
    names = trace.recipe["observed"].get("names", ())
    blank = {lane for lane, name in enumerate(names) if name.endswith(NO_LOG)}
    for label in ax.findobj(Annotation):
        is_followers = label.get_color() == style.ROLES["follower"].text
        if label.get_gid() == "name-of-role" and is_followers and label.xy[1] in blank:
            label.remove()
    for bars in ax.collections:
        if bars.get_gid() == "role-follower":
            paths = bars.get_paths()
            paths[:] = [p for p in paths if round(p.get_extents().intervaly.mean()) not in blank]  # type: ignore[index]


def png_of(plot: Callable[..., Axes], members: int) -> bytes:
    """Renders the report's plot as a PNG image, without opening a window."""
    figure = Figure(figsize=(10, 1.9 + 0.45 * members), layout="constrained")
    plot(ax=figure.subplots())
    figure.savefig(image := io.BytesIO(), format="png", dpi=144)
    return image.getvalue()
