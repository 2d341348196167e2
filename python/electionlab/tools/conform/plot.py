"""Draws a space-time diagram of the events around a violation of Raft's rules."""

from __future__ import annotations

import math

from electionlab._util.optional import require

require("matplotlib")

from matplotlib.axes import Axes

from electionlab.plot import sizes, style
from electionlab.tools.conform.excerpt import Excerpt
from electionlab.tools.conform.record import RaftEvent

_VOTE_MESSAGES = {"VoteRequest", "VoteReply"}
_ENTRY_MESSAGES = {"AppendEntries", "AppendReply", "InstallSnapshot"}
_VERBS = {"send": "sends", "receive": "receives", "crash": "crashes", "restart": "restarts"}


@sizes.sized
def plot_excerpt(excerpt: Excerpt, title: str, *, ax: Axes | None, size: sizes.Size | None) -> Axes:
    """Draws part of a recorded run. The time axis shows the line numbers of the input file.

    If the marked lines are only about votes or only about entries, other messages are left out.
    """
    marked = {at: e for at, e in enumerate(excerpt.shown, start=1) if e.line in excerpt.marked}
    about = {e.message.kind for e in marked.values() if e.message}
    kinds = next(
        (kinds for kinds in (_VOTE_MESSAGES, _ENTRY_MESSAGES) if about and about <= kinds), None
    )
    drawn = [
        at
        for at, e in enumerate(excerpt.shown, start=1)
        if not kinds or at in marked or (e.message and e.message.kind in kinds)
    ]
    start = max(min(drawn, default=0) - 4, 0.01)
    ax = style.axes_or_new(ax, 6.6, min(0.72 * len(excerpt.servers) + 0.4, 12))
    excerpt.trace.plot(
        ax=ax,
        start_ms=start,
        title=title,
        kinds=kinds,
        state=False,
    )
    if kinds:
        style.write_title(ax, None, f"messages drawn: only {', '.join(sorted(kinds))}")
    last = len(excerpt.shown)
    places = range(last, int(start), -math.ceil((last + 1 - start) / 10))
    ax.set_xticks(places, labels=[str(excerpt.shown[place - 1].line) for place in places])
    ax.set_xlabel("line of the record (not to scale)")
    # The marked lines get rings and captions of their own.
    for artist in (*ax.texts, *ax.collections):
        if artist.get_gid() in ("mark-violation", "subject-violation", "name-of-mark"):
            artist.remove()
    for place, e in marked.items():
        refused, lane = e.line == excerpt.line, excerpt.servers.index(e.server)
        colour = style.NO if refused else "black"
        ax.scatter(place, lane, s=420, facecolors="none", edgecolors=colour, lw=2, zorder=20)
        ax.annotate(
            _caption(e),
            (place, lane),
            xytext=(0, 23),
            textcoords="offset points",
            ha="center",
            color=colour,
            fontsize=style.FONT_SIZE + 1,
            fontweight="bold",
            zorder=20,
            bbox={"facecolor": "white", "edgecolor": "none", "pad": 1},
        )
    return ax


def _caption(e: RaftEvent) -> str:
    """Says what happens on a marked line, such as "line 105" and below it "sends VoteReply"."""
    what = [_VERBS.get(e.kind, ""), e.message.kind if e.message else ""]
    return f"line {e.line}\n{' '.join(what).strip()}".strip()
