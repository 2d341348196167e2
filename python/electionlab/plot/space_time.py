"""Draws space-time diagrams (Lamport, 1978), with a line per node and an arrow per message."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import Literal

import numpy as np
import numpy.typing as npt
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection
from matplotlib.lines import Line2D

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode
from electionlab.plot import sizes, style
from electionlab.plot.lanes import (
    Entry,
    Lanes,
    draw_axes,
    draw_bars,
    draw_cuts,
    draw_epochs,
    draw_marks,
    draw_split_brain,
    make_lanes,
    new_axes,
    segments,
    write_headline,
    zoom_on_elections,
)
from electionlab.plot.logs import draw_logs
from electionlab.plot.sizes import Size
from electionlab.traces import timeline
from electionlab.traces.timeline import Flight
from electionlab.traces.trace import Trace

Labels = Literal["auto", "all", "none"]

# By default, each arrow is labelled with its message kind only if the diagram has at most this many
# arrows.
_MAX_NAMED = 40


@explained
@sizes.sized
def plot_space_time(
    trace: Trace,
    *,
    ax: Axes | None = None,
    start_ms: float | None = None,
    end_ms: float | None = None,
    nodes: Iterable[Label | NamesNode] | None = None,
    kinds: Iterable[str] | None = None,
    max_messages: int = 2000,
    labels: Labels = "auto",
    late_after_ms: float | None = None,
    zoom: bool = False,
    logs: bool = True,
    title: str | None = None,
    legend: bool = True,
    size: Size | None = None,
) -> Axes:
    """Draws a run with one lifeline per node, and messages as arrows between them.

    The colour, height and hatching of a lifeline show the node's role. An arrow runs from the
    sending of a message to its arrival. A dotted line shows how long the message was then queued.
    Late messages are dashed, and lost ones end in a cross whose shape gives the reason. A green
    tick marks a granted request, and a red square a refused one. A framed number marks a new epoch
    (term).

    Args:
        trace: The run to draw.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".
        start_ms: The first time to show. By default, the start of the run.
        end_ms: The last time to show. By default, the end of the run.
        nodes: The members and services to draw, from top to bottom. By default, all of them, and
            a ring or a line in its order.
        kinds: The kinds of messages to show. By default, all of them.
        max_messages: The maximum number of messages to draw. A note says if there are more.
        labels: When to write message names on the arrows: if there are few messages ("auto"),
            wherever they fit ("all"), or never ("none").
        late_after_ms: Messages that take longer count as late. The default is three interquartile
            ranges above the third quartile of the delays in this trace.
        zoom: Whether to stretch the time axis during elections, so that they fill the plot.
        logs: Whether to draw the replicated logs, if there are any; see `plot_logs`.
        title: The title. By default, a sentence that sums up the run.
        legend: Whether to add a legend at the right.

    Returns:
        The axes, with time in ms on x and one lane per node.

    Raises:
        ValueError: An argument is out of range; the message names it.

    Source: Lamport, Time, Clocks, and the Ordering of Events in a Distributed System, 1978.
    """
    lanes = make_lanes(trace, start_ms, end_ms, nodes)
    if labels not in ("auto", "all", "none"):
        raise ValueError(f"labels={labels!r}: must be 'auto', 'all' or 'none'")
    if max_messages < 0:
        raise ValueError(f"max_messages={max_messages!r}: must be at least 0")
    wanted = timeline.chosen_kinds(trace, kinds)
    every = timeline.flights(trace)
    late = timeline.late_after_ms(every) if late_after_ms is None else float(late_after_ms)
    seen = [f for f in every if f.kind in wanted and _visible(f, lanes)]

    ax = new_axes(ax, lanes, _lane_in(len(lanes.nodes)))
    draw_axes(ax, lanes)
    notes = _zoom(ax, lanes, seen) if zoom else []
    cells = draw_logs(ax, lanes) if logs else []
    entries = draw_bars(ax, lanes)
    entries += _draw_messages(ax, lanes, seen[:max_messages], late)
    entries += draw_marks(ax, lanes)
    entries += draw_epochs(ax, lanes, above=0.27)
    entries += draw_cuts(ax, lanes)
    entries += draw_split_brain(ax, lanes)
    if len(seen) > max_messages:
        notes.append(f"only the first {max_messages:,} of {len(seen):,} messages are drawn")
        ax.axvline(seen[max_messages].sent_ms, color=style.VERMILLION, linestyle=":", zorder=1)
    if labels == "all" or (labels == "auto" and len(seen) <= _MAX_NAMED):
        _write_names(ax, lanes, seen[:max_messages])
    write_headline(ax, lanes, *notes, title=title)
    if legend:
        style.show_legend(ax, entries + cells)
    return ax


def _zoom(ax: Axes, lanes: Lanes, seen: Sequence[Flight]) -> list[str]:
    transits = [f.end_ms - f.sent_ms for f in seen if f.fate == "delivered"]
    factor = zoom_on_elections(ax, lanes, 1.5 * float(np.median(transits or [0.0])))
    return [f"time is stretched {factor}-fold during elections (yellow)"] if factor > 1 else []


def _visible(f: Flight, lanes: Lanes) -> bool:
    last = f.end_ms if math.isnan(f.handled_ms) else f.handled_ms
    ends = f.sender in lanes and f.receiver in lanes
    return ends and f.sent_ms <= lanes.end_ms and last >= lanes.start_ms


def _lane_in(lanes: int) -> float:
    """Returns the height of a lane in inches, for the given number of lanes."""
    return 0.82 if lanes <= 5 else 0.64 if lanes <= 12 else 0.3


def _ends(f: Flight, lanes: Lanes) -> tuple[float, float, float, float]:
    """Returns the two ends of a message's arrow, as (x0, y0, x1, y1).

    The arrow of a lost message ends before it reaches the receiver.
    """
    y0, y1 = lanes.y(f.sender), lanes.y(f.receiver)
    if f.fate == "delivered":
        short = lanes.half_height(f.receiver, f.end_ms) + 0.04
        return f.sent_ms, y0, f.end_ms, y1 - math.copysign(short, y1 - y0)
    # When a run from the model checker is replayed, messages get a huge delay so that they never
    # arrive on their own. A full arrow for such a message would look horizontal, so draw a short
    # stub that points towards the receiver.
    if f.end_ms > 100 * lanes.end_ms:
        stub_ms = 0.04 * (lanes.end_ms - lanes.start_ms)
        return f.sent_ms, y0, f.sent_ms + stub_ms, y1 - math.copysign(0.45, y1 - y0)
    way = 1.0 if f.fate == "flying" else f.way
    # `way` is the fraction of the distance that the message covered before it was lost. If it is
    # unknown (NaN), end the arrow near the crashed sender or receiver. If neither crashed, end it
    # about halfway, between two lanes.
    if math.isnan(way):
        distance = abs(y1 - y0)
        if f.fate == "receiver_down":
            way = 1 - 0.25 / distance
        elif f.fate == "sender_crashed":
            way = 0.25 / distance
        else:
            way = (distance // 2 + 0.5) / distance
    return f.sent_ms, y0, f.sent_ms + way * (f.end_ms - f.sent_ms), y0 + way * (y1 - y0)


def _draw_messages(ax: Axes, lanes: Lanes, seen: Sequence[Flight], late: float) -> list[Entry]:
    names = lanes.trace.message_kinds
    appearances = style.kind_styles(names)
    entries: list[Entry] = []
    for kind, (name, appearance) in enumerate(zip(names, appearances, strict=True)):
        own = [f for f in seen if f.kind == kind]
        if not own:
            continue
        entries.append(style.kind_entry(name, appearance))
        _draw_kind(ax, lanes, own, appearance, late, kind)
    entries += _draw_answers(ax, lanes, seen)
    entries += _draw_losses(ax, lanes, seen)
    if any(f.end_ms - f.sent_ms > late for f in seen if f.fate == "delivered"):
        line = Line2D([], [], color=style.GREY, linestyle=(0, (5, 2)), linewidth=1.1)
        entries.append((line, f"late: longer than {late:.3g} ms"))
    if any(f.fate == "delivered" and f.handled_ms > f.end_ms for f in seen):
        line = Line2D([], [], color=style.GREY, linestyle=":", linewidth=1.6)
        entries.append((line, "queued at the receiver"))
    if any(f.fate == "flying" for f in seen):
        line = Line2D([], [], color=style.GREY, linewidth=1.1, alpha=0.5)
        entries.append((line, "no arrowhead: in flight"))
    return entries


def _draw_kind(
    ax: Axes,
    lanes: Lanes,
    own: Sequence[Flight],
    appearance: style.KindStyle,
    late: float,
    kind: int,
) -> None:
    slow = [f for f in own if f.end_ms - f.sent_ms > late and f.fate == "delivered"]
    on_time = [f for f in own if f not in slow] if slow else list(own)
    for group, dashes in ((on_time, "solid"), (slow, (0, (5, 2)))):
        if not group:
            continue
        lines = LineCollection(
            segments([_ends(f, lanes) for f in group]),
            colors=appearance.colour,
            linewidths=appearance.width * (1.0 if group is on_time else 1.3),
            linestyles=[dashes],
            alpha=0.9,
            zorder=2,
        )
        lines.set_gid(f"message-lines-{kind}")
        ax.add_collection(lines, autolim=False)
    arrived = [f for f in own if f.fate == "delivered"]
    if arrived:
        ends = np.array([_ends(f, lanes) for f in arrived])
        style.ArrowHeads(
            ax, ends[:, :2], ends[:, 2:], facecolors=appearance.colour, linewidths=0, zorder=4,
            size=5.0 + appearance.width, gid=f"message-arrows-{kind}",
        )  # fmt: skip
    starts = sorted({(f.sent_ms, lanes.y(f.sender)) for f in own})
    x, y = zip(*starts, strict=True)
    ax.scatter(
        x, y, s=11, marker=appearance.marker, color=appearance.colour, edgecolors="#FFFFFF",
        linewidths=0.4, zorder=5, gid=f"message-starts-{kind}",
    )  # fmt: skip
    waits = [f for f in arrived if f.handled_ms > f.end_ms]
    if waits:
        along = [(f.end_ms, _ends(f, lanes)[3], f.handled_ms, _ends(f, lanes)[3]) for f in waits]
        lines = LineCollection(
            segments(along), colors=appearance.colour, linestyles=":", linewidths=1.6, zorder=4
        )
        lines.set_gid(f"message-waits-{kind}")
        ax.add_collection(lines, autolim=False)


def _draw_answers(ax: Axes, lanes: Lanes, seen: Sequence[Flight]) -> list[Entry]:
    """Draws a tick on each reply that grants a request, and a cross on each refusal."""
    said = timeline.answers(lanes.trace)
    places: dict[bool, list[tuple[float, float]]] = {}
    for f in seen:
        answer = said.get((f.sender, f.receiver, f.sent_ms))
        if answer is not None:
            x0, y0, x1, y1 = _ends(f, lanes)
            # Choose where on the reply's arrow to draw the tick or cross. Stay less than one lane
            # away from the sender, so that the mark never lies on another node's lane.
            way = 0.65 / max(abs(y1 - y0), 0.9)
            # If the reply is still in flight, its arrow may extend beyond the diagram. So put the
            # tick or cross near the end of the arrow's visible part.
            if f.fate == "flying":
                way = min(1.0, 0.8 * (lanes.end_ms - x0) / max(x1 - x0, 1e-9))
            places.setdefault(answer, []).append((x0 + way * (x1 - x0), y0 + way * (y1 - y0)))
    entries: list[Entry] = []
    # Draw the refusals last, so that no other mark covers them.
    for answer, points in sorted(places.items(), reverse=True):
        xs, ys = zip(*points, strict=True)
        entries.append(style.draw_answers(ax, xs, ys, granted=answer, zorder=6))
    return entries


def _draw_losses(ax: Axes, lanes: Lanes, seen: Sequence[Flight]) -> list[Entry]:
    entries = []
    for reason, (marker, _) in style.LOSSES.items():
        places = [_ends(f, lanes)[2:] for f in seen if f.fate == reason]
        if not places:
            continue
        x, y = zip(*places, strict=True)
        crosses = ax.scatter(
            x, y, s=34, marker=marker, color=style.VERMILLION, linewidths=1.4, zorder=5
        )
        crosses.set_gid(f"lost-{reason}")
        if style.is_filled(marker):
            crosses.set(edgecolors=style.BLACK, linewidths=0.6)
        entries.append(style.loss_entry(reason))
    return entries


def _write_names(ax: Axes, lanes: Lanes, seen: Sequence[Flight]) -> None:
    """Labels each arrow with its message kind. A label is omitted if there is no room for it."""
    names = lanes.trace.message_kinds
    appearances = style.kind_styles(names)
    figure = ax.get_figure(root=True)
    size = (style.FONT_SIZE - 1.5) * (figure.dpi if figure is not None else 72.0) / 72.0
    ends = np.array([_ends(f, lanes) for f in seen]).reshape(-1, 4)
    starts = ax.transData.transform(ends[:, :2])
    tips = ax.transData.transform(ends[:, 2:])
    middles = np.arange(len(lanes.nodes))
    lines_y = ax.transData.transform(np.column_stack([np.zeros(len(middles)), middles]))[:, 1]
    answers = [c.get_offsets() for c in ax.collections if str(c.get_gid()).startswith("answer")]
    taken = ax.transData.transform(np.vstack([np.empty((0, 2)), *answers]))
    cells = [p for p in ax.patches if str(p.get_gid()).startswith("change")]
    taken = np.vstack([taken, *(cell.get_window_extent().corners() for cell in cells)])
    for number, f in enumerate(seen):
        start, end = starts[number], tips[number]
        length = float(np.hypot(*(end - start)))
        text = style.plain(names[f.kind], longest=18)
        width = 0.58 * size * len(text)
        if length < width * 1.05:
            continue
        along = (end - start) / length
        across = np.array([-along[1], along[0]]) * 0.72 * size
        angle = math.degrees(math.atan2(along[1], along[0]))
        if abs(angle) > 90:
            angle, across = angle - math.copysign(180, angle), -across
        dots = np.linspace(-width / 2, width / 2, max(2, len(text)))[:, None] * along
        others = np.arange(len(seen)) != number
        for share in _shares(width / length):
            here = start + share * (end - start) + across + dots
            if here[:, 0].min() < ax.bbox.x0 + size or here[:, 0].max() > ax.bbox.x1 - size:
                continue
            if (np.abs(here[:, 1, None] - lines_y) < 0.8 * size).any():
                continue
            if _nearest(here, taken, taken) < 1.05 * size:
                continue
            if _nearest(here, starts[others], tips[others]) < 0.55 * size:
                continue
            taken = np.vstack([taken, here])
            x, y = ax.transData.inverted().transform(here.mean(axis=0))
            style.write(
                ax, float(x), float(y), text, fontsize=style.FONT_SIZE - 1.5, gid="message-name",
                color=appearances[f.kind].colour, rotation=angle, rotation_mode="anchor",
                ha="center", va="center", zorder=5, clip_on=True,
            )  # fmt: skip
            break


def _shares(used: float) -> list[float]:
    """Returns the positions at which to try placing a label along an arrow, best first.

    Each position is a fraction of the arrow's length, and positions near the middle come first.
    ``used`` is the fraction of the arrow's length that the label covers.
    """
    slack = max(0.0, (1 - used) / 2)
    steps = (0.0, -0.3, 0.3, -0.6, 0.6, -0.9, 0.9)
    return [0.5 + step * slack for step in steps]


def _nearest(
    dots: npt.NDArray[np.float64], starts: npt.NDArray[np.float64], ends: npt.NDArray[np.float64]
) -> float:
    """Returns the shortest distance from any of the dots to any of the line segments.

    The distance is infinite if there are no segments.
    """
    if not len(starts):
        return math.inf
    along = ends - starts
    square = np.maximum((along**2).sum(axis=1), 1e-12)
    share = np.clip(((dots[:, None] - starts) * along).sum(axis=2) / square, 0, 1)
    gaps = dots[:, None] - (starts + share[:, :, None] * along)
    return float(np.sqrt((gaps**2).sum(axis=2)).min())
