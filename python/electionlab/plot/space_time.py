"""Draws space-time diagrams (Lamport, 1978), with a line per node and an arrow per message."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Literal

import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection
from matplotlib.lines import Line2D

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode
from electionlab.plot import sizes, style, values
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
from electionlab.plot.room import FAINT, LINE, Room, along, beside, width_of
from electionlab.plot.sizes import Size
from electionlab.traces import timeline
from electionlab.traces.timeline import Flight
from electionlab.traces.trace import MessageLabel, Trace

Labels = Literal["auto", "all", "none"]

# By default, all arrows are labelled only if at most this many are not routine. Otherwise the
# labels would hide the picture, so each kind of message is labelled once.
_MAX_LABELLED_ARROWS = 60
# How many arrows of one kind are tried before the kind is left to the legend.
_MAX_TRIES = 12
_LABEL_PLACES = (0.5, 0.38, 0.62, 0.27, 0.73, 0.17, 0.83)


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

    A lifeline's bar shows the node's role, and a framed number marks a new epoch (term). An arrow
    runs from the sending of a message to its arrival. A dotted line shows how long the message was
    then queued. Late messages are dashed, and lost ones end in a cross whose shape gives the
    reason. A green tick marks a yes, and a red square a no.

    The protocol declares the labels of the arrows and the values by the lanes, such as Raft's
    votes. A service's lane shows its state, and a shade in it the time left to a lease or to the
    leader's session. Labels are written where there is room, and the legend lists only what the
    picture could not label. Values need a replay, so they are drawn for at most 16 lanes and 3,000
    events of a simulated run.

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
        labels: Which arrows to label: all that fit ("all"), each kind once if there are many
            ("auto"), or none ("none"). With "none", roles and values are not written either.
        late_after_ms: Messages that take longer count as late. The default is three interquartile
            ranges above the third quartile of the delays in this trace.
        zoom: Whether to stretch the time axis during elections, so that they fill the plot.
        logs: Whether to draw the replicated logs, if there are any; see `plot_logs`.
        title: The title. By default, a sentence that sums up the run.
        legend: Whether to add a legend of the things that have no label.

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
    seen = [f for f in every if f.kind in wanted and _is_visible(f, lanes)]

    drawn = seen[:max_messages]
    said = timeline.message_labels(trace, drawn)
    samples = values.samples_of(lanes) if labels != "none" else {}
    strips = {node: values.STRIP for node in samples if node > trace.nodes}
    lanes = dataclasses.replace(lanes, strips=strips)

    is_ours = ax is None
    ax = new_axes(ax, lanes, _lane_in(len(lanes.nodes)))
    draw_axes(ax, lanes)
    notes = _stretch_time_axis(ax, lanes, seen) if zoom else []
    cells = draw_logs(ax, lanes) if logs else []
    entries = draw_bars(ax, lanes)
    entries += _draw_messages(ax, lanes, drawn, said, late)
    entries += draw_marks(ax, lanes)
    # The values of a service, and the promises of Paxos, say more than the epochs would.
    if not strips and not any("promised" in values.names_of(own) for own in samples.values()):
        entries += draw_epochs(ax, lanes, above=0.27)
    entries += draw_cuts(ax, lanes)
    entries += draw_split_brain(ax, lanes)
    if len(seen) > max_messages:
        notes.append(f"only the first {max_messages:,} of {len(seen):,} messages are drawn")
        ax.axvline(seen[max_messages].sent_ms, color=style.VERMILLION, linestyle=":", zorder=1)
    written: set[str] = set()
    unlabelled = drawn
    if labels != "none":
        room = _room_of(ax, lanes, drawn, said)
        for node in strips:
            entries += values.draw_strip(ax, room, lanes.y(node), samples.pop(node))
        if cells:  # the logs take the place of the members' values
            samples = {}
        written = _write_marks(room, lanes)
        unlabelled = _write_labels(room, lanes, drawn, said, samples, everywhere=labels == "all")
        written |= _write_roles(ax, room, lanes)
    entries = [entry for entry in entries if entry[1] not in written]
    for sign in style.SIGNS:
        if left := sorted({f.kind for f in unlabelled if said[f.message].sign == sign}):
            entries.append(style.sign_entry(sign, (trace.message_kinds[kind] for kind in left)))
    write_headline(ax, lanes, *notes, title=title)
    if legend:
        # The user's own axes may have neighbours below them.
        style.show_legend(ax, entries + cells, columns=4 if is_ours else None)
    return ax


def _stretch_time_axis(ax: Axes, lanes: Lanes, seen: Sequence[Flight]) -> list[str]:
    transits = [f.end_ms - f.sent_ms for f in seen if f.fate == "delivered"]
    factor = zoom_on_elections(ax, lanes, 1.5 * float(np.median(transits or [0.0])))
    return [f"time is stretched {factor}-fold during elections (yellow)"] if factor > 1 else []


def _is_visible(f: Flight, lanes: Lanes) -> bool:
    last = f.end_ms if math.isnan(f.handled_ms) else f.handled_ms
    ends = f.sender in lanes and f.receiver in lanes
    return ends and f.sent_ms <= lanes.end_ms and last >= lanes.start_ms


def _lane_in(lanes: int) -> float:
    """Returns the height of a lane in inches, for the given number of lanes."""
    return 0.82 if lanes <= 5 else 0.64 if lanes <= 12 else 0.3


def _arrow_ends(f: Flight, lanes: Lanes) -> tuple[float, float, float, float]:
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


def _draw_messages(
    ax: Axes, lanes: Lanes, seen: Sequence[Flight], said: Mapping[int, MessageLabel], late: float
) -> list[Entry]:
    groups: dict[tuple[int, str], list[Flight]] = {}
    for f in seen:
        groups.setdefault((f.kind, said[f.message].sign), []).append(f)
    for (kind, sign), own in sorted(groups.items()):
        _draw_kind(ax, lanes, own, sign, late, kind)
    # Draw the refusals last, so that no other mark covers them.
    for sign in ("yes", "no"):
        if places := [_answer_place(f, lanes) for f in seen if said[f.message].sign == sign]:
            x, y = zip(*places, strict=True)
            style.draw_answers(ax, x, y, granted=sign == "yes", zorder=6)
    entries = _draw_losses(ax, lanes, seen)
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
    sign: str,
    late: float,
    kind: int,
) -> None:
    appearance = style.SIGNS[sign]
    slow = [f for f in own if f.end_ms - f.sent_ms > late and f.fate == "delivered"]
    on_time = [f for f in own if f not in slow] if slow else list(own)
    for group, dashes in ((on_time, "solid"), (slow, (0, (5, 2)))):
        if not group:
            continue
        lines = LineCollection(
            segments([_arrow_ends(f, lanes) for f in group]),
            colors=appearance.colour,
            linewidths=appearance.width * (1.0 if group is on_time else 1.3),
            linestyles=[dashes],
            alpha=0.9,
            zorder=1.9 if sign in style.ROUTINE else 2,
        )
        lines.set_gid(f"message-lines-{kind}")
        ax.add_collection(lines, autolim=False)
    arrived = [f for f in own if f.fate == "delivered"]
    if arrived:
        ends = np.array([_arrow_ends(f, lanes) for f in arrived])
        style.ArrowHeads(
            ax,
            ends[:, :2],
            ends[:, 2:],
            facecolors=appearance.colour,
            linewidths=0,
            zorder=4,
            size=5.0 + appearance.width,
            gid=f"message-arrows-{kind}",
        )
    waits = [f for f in arrived if f.handled_ms > f.end_ms]
    if waits:
        queued = [
            (f.end_ms, _arrow_ends(f, lanes)[3], f.handled_ms, _arrow_ends(f, lanes)[3])
            for f in waits
        ]
        lines = LineCollection(
            segments(queued), colors=appearance.colour, linestyles=":", linewidths=1.6, zorder=4
        )
        lines.set_gid(f"message-waits-{kind}")
        ax.add_collection(lines, autolim=False)


def _answer_place(f: Flight, lanes: Lanes) -> tuple[float, float]:
    """Returns where on a reply's arrow its tick or cross is drawn."""
    x0, y0, x1, y1 = _arrow_ends(f, lanes)
    # Stay less than one lane away from the sender, so that the mark never lies on another lane.
    way = 0.4 / max(abs(y1 - y0), 0.6)
    # The arrow of a reply that is still in flight may leave the diagram.
    if f.fate == "flying":
        way = min(1.0, 0.8 * (lanes.end_ms - x0) / max(x1 - x0, 1e-9))
    return x0 + way * (x1 - x0), y0 + way * (y1 - y0)


def _draw_losses(ax: Axes, lanes: Lanes, seen: Sequence[Flight]) -> list[Entry]:
    entries = []
    for reason, (marker, _) in style.LOSSES.items():
        places = [_arrow_ends(f, lanes)[2:] for f in seen if f.fate == reason]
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


# --- labels ---------------------------------------------------------------------------------------


def _room_of(
    ax: Axes, lanes: Lanes, seen: Sequence[Flight], said: Mapping[int, MessageLabel]
) -> Room:
    """Returns the map of everything that is drawn so far."""
    room = Room(ax)
    for f in seen:
        start, end = room.points(_arrow_ends(f, lanes))
        room.take_line(start, end, FAINT if said[f.message].sign in style.ROUTINE else LINE)
    for collection in ax.collections:
        gid = str(collection.get_gid())
        if gid.startswith(("answer-", "mark-", "lost-")):
            room.take_symbols(collection.get_offsets(), 4.5)
        elif gid.startswith("role-"):
            for path in collection.get_paths():
                corners = room.points(path.vertices)
                room.take_box(corners.min(axis=0), corners.max(axis=0))
    for artist in (*ax.patches, *ax.texts):
        if str(artist.get_gid()).startswith(("change", "epoch")):
            box = artist.get_window_extent().padded(2).transformed(ax.transData.inverted())
            room.take_box(*room.points(box.get_points()))
    return room


def _write_roles(ax: Axes, room: Room, lanes: Lanes) -> set[str]:
    """Writes roles in their bars. Returns the legend entries that are then not needed."""
    written = {"service"}  # its lane has its name
    size = style.FONT_SIZE - 0.5
    for span in timeline.role_spans(lanes.trace):
        seen = lanes.clip(span.start_ms, span.end_ms) if span.node in lanes else None
        if seen is None or span.role == "service":
            continue
        look, y = style.ROLES[span.role], lanes.y(span.node)
        (left, top), (right, bottom) = room.points(
            [(seen[0], y - look.height / 2), (seen[1], y + look.height / 2)]
        )
        width = width_of(span.role, size)
        if right - left < width + 12:
            continue
        if top - bottom >= size + 1:
            ax.annotate(
                span.role,
                (seen[0], y),
                xytext=(8, 0),
                textcoords="offset points",
                zorder=5.8,
                va="center_baseline",
                fontsize=size,
                color=look.text,
                gid="name-of-role",
                bbox={"facecolor": look.colour, "linewidth": 0, "pad": 0.6},
            )
            written.add(span.role)
        elif span.role not in written:
            middles = np.arange(left + width / 2 + 6, right - width / 2, 12)
            places = [(x, height, 0.0) for x in middles for height in (bottom - 6, top + 6)]
            if room.write(span.role, places, size=size, color=style.GREY, gid="name-of-role"):
                written.add(span.role)
    return written | ({style.MARKS["leader"].text} if "leader" in written else set())


def _write_marks(room: Room, lanes: Lanes) -> set[str]:
    """Names the first mark of each kind that has room. Returns the names that were written."""
    written: set[str] = set()
    for mark in timeline.marks(lanes.trace):
        text = style.MARKS[mark.kind].text
        is_new = mark.kind not in ("leader", "violation") and text not in written
        if is_new and mark.node in lanes and lanes.shows(mark.at_ms):
            ((x, y),) = room.points([(mark.at_ms, lanes.y(mark.node))])
            aside = width_of(text) / 2
            places = [(x + dx, y + dy, 0.0) for dx in (0, aside, -aside) for dy in (14, -14)]
            if room.write(text, places, color=style.INK, gid="name-of-mark"):
                written.add(text)
    return written


def _write_labels(
    room: Room,
    lanes: Lanes,
    seen: Sequence[Flight],
    said: Mapping[int, MessageLabel],
    samples: Mapping[int, Sequence[values.Sample]],
    *,
    everywhere: bool,
) -> list[Flight]:
    """Writes the arrows' labels and the members' values. Returns the arrows that need a legend."""
    # The messages of one broadcast share a label.
    broadcasts: dict[tuple[int, float, MessageLabel], list[Flight]] = {}
    for f in seen:
        broadcasts.setdefault((f.sender, f.sent_ms, said[f.message]), []).append(f)
    few = sum(said[f.message].sign not in style.ROUTINE for f in seen) <= _MAX_LABELLED_ARROWS

    def write(label: MessageLabel, arrows: Sequence[Flight], crossing: float) -> bool:
        text = style.plain(label.text, longest=24)
        width = width_of(text)
        lines = [room.points(_arrow_ends(f, lanes)) for f in arrows[:_MAX_TRIES]]
        places = [place for a, b in lines for place in beside(a, b, width, _LABEL_PLACES)]
        if label.sign not in style.ROUTINE:
            slanted = [place for a, b in lines for place in along(a, b, width)]
            # Long level text touches a flat arrow only with a corner, and might belong to another.
            first = [place for place in slanted if abs(place[2]) < 56 and len(text) > 8]
            places = first + places + slanted
        colour = style.label_colour(label.sign)
        return room.write(text, places, crossing=crossing, color=colour, gid="message-name")

    # Each kind is labelled once before any kind is labelled twice, and routine kinds come last.
    kinds: dict[tuple[int, str], list[tuple[int, float, MessageLabel]]] = {}
    for key, arrows in sorted(broadcasts.items(), key=lambda b: b[0][2].sign in style.ROUTINE):
        kinds.setdefault((arrows[0].kind, key[2].sign), []).append(key)
    named = set()

    def name_kinds(*, routine: bool) -> None:
        for kind, keys in kinds.items():
            if (kind[1] in style.ROUTINE) != routine:
                continue
            some = keys[:: max(len(keys) // _MAX_TRIES, 1)]
            for crossing, key in ((crossing, key) for crossing in (0, 2) for key in some):
                if write(key[2], broadcasts[key], crossing):
                    named.add(kind)
                    del broadcasts[key]
                    break

    name_kinds(routine=False)
    if few or everywhere:
        for (_, _, label), arrows in broadcasts.items():
            if label.sign not in style.ROUTINE:
                write(label, arrows, 1)
        for node, own in samples.items():
            for name in values.names_of(own):
                values.write_value(room, lanes, node, name, own)
    name_kinds(routine=True)
    return [f for f in seen if (f.kind, said[f.message].sign) not in named]
