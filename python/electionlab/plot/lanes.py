"""Drawing code for the plots that show time from left to right, with one lane per node."""

from __future__ import annotations

import bisect
import dataclasses
import functools
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection, PolyCollection
from matplotlib.patches import Patch
from matplotlib.transforms import ScaledTranslation

from electionlab._util.labels import Label, NamesNode, label_of
from electionlab._util.text import counted, wrapped
from electionlab._util.validation import milliseconds
from electionlab.model.placement import reading_order
from electionlab.plot import style
from electionlab.plot.titles import headline
from electionlab.traces import timeline
from electionlab.traces.trace import Trace

Entry = tuple[Artist, str]
Box = list[tuple[float, float]]


@dataclasses.dataclass(frozen=True)
class Lanes:
    """The part of a trace that a diagram shows: a time range, and one horizontal lane per node.

    Attributes:
        trace: The trace.
        nodes: The ids of the nodes that are drawn, from top to bottom.
        start_ms: Left end of the time axis.
        end_ms: Right end of the time axis.
        strips: Half the height of the strip that replaces a node's bar, for each node with one.
    """

    trace: Trace
    nodes: tuple[int, ...]
    start_ms: float
    end_ms: float
    strips: Mapping[int, float] = dataclasses.field(default_factory=dict)

    def __contains__(self, node: int) -> bool:
        return node in self.nodes

    def y(self, node: int) -> float:
        """Returns the y coordinate of the middle of a node's lane."""
        return float(self.nodes.index(node))

    def half_height(self, node: int, at_ms: float) -> float:
        """Returns half the height of the bar that shows a node's role at time ``at_ms``.

        The result is a fraction of the lane's height.
        """
        starts, halves = self._role_bars[node]
        return self.strips.get(node) or halves[max(bisect.bisect_right(starts, at_ms) - 1, 0)]

    @functools.cached_property
    def _role_bars(self) -> dict[int, tuple[list[float], list[float]]]:
        bars: dict[int, tuple[list[float], list[float]]] = {n: ([0.0], [0.0]) for n in self.nodes}
        for span in timeline.role_spans(self.trace):
            if span.node in bars:
                bars[span.node][0].append(span.start_ms)
                bars[span.node][1].append(style.ROLES[span.role].height / 2)
        return bars

    def clip(self, start: float, end: float) -> tuple[float, float] | None:
        """Returns the visible part of a time span, or None if no part of it is visible."""
        start, end = max(start, self.start_ms), min(end, self.end_ms)
        return (start, end) if end > start else None

    def shows(self, at_ms: float) -> bool:
        """Whether a time lies within the range that the diagram shows."""
        return self.start_ms <= at_ms <= self.end_ms


def make_lanes(
    trace: Trace,
    start_ms: float | None,
    end_ms: float | None,
    nodes: Iterable[Label | NamesNode] | None,
) -> Lanes:
    """Validates the time range and the nodes to draw, and returns them as `Lanes`.

    Raises:
        ValueError: A time or a node is out of range; the message names it.
    """
    start = 0.0 if start_ms is None else milliseconds("start_ms", start_ms)
    end = max(trace.end_ms, start + 1.0) if end_ms is None else milliseconds("end_ms", end_ms)
    if end <= start:
        raise ValueError(f"end_ms={end!r}: must be later than start_ms={start!r}")
    labels = trace.labels
    if nodes is None:
        members = map(int, reading_order(trace.topology.numbered(labels[: trace.nodes])))
        return Lanes(trace, (*members, *range(trace.nodes + 1, trace.actors + 1)), start, end)
    if isinstance(nodes, str):
        raise ValueError(f"nodes={nodes!r}: must be a list of nodes, such as [{nodes!r}]")
    chosen = [label_of(node) for node in nodes]
    for node in chosen:
        if node not in labels:
            among = f"from 1 to {len(labels)}" if isinstance(labels, range) else f"of {labels}"
            raise ValueError(f"nodes: {node!r} is not a node {among}")
    if not chosen or len(set(chosen)) < len(chosen):
        raise ValueError(f"nodes={nodes!r}: must be different nodes, at least one")
    return Lanes(trace, tuple(labels.index(node) + 1 for node in chosen), start, end)


def new_axes(ax: Axes | None, lanes: Lanes, lane_in: float) -> Axes:
    """Returns ``ax``, or new axes whose height suits the number of lanes."""
    height = min(max(lane_in * len(lanes.nodes) + 0.3, 2.6), 14.0)
    return style.axes_or_new(ax, 8.6, height)


def draw_axes(ax: Axes, lanes: Lanes) -> None:
    """Draws the time axis and one labelled lane per node."""
    names, members = timeline.actor_names(lanes.trace), lanes.trace.nodes
    few_lanes = len(lanes.nodes) <= 16
    names = [
        *map(style.escaped, style.short_names(names[:members], longest=23)),
        *(_service_label(name, lines=2 if few_lanes else 1) for name in names[members:]),
    ]
    size = style.FONT_SIZE + 1 if few_lanes else style.FONT_SIZE - 1.5
    ax.set_yticks(
        range(len(lanes.nodes)),
        labels=[names[node - 1] for node in lanes.nodes],
        fontsize=size,
        parse_math=False,
    )
    ax.set_ylim(len(lanes.nodes) - 0.4, -0.6)
    ax.set_xlim(lanes.start_ms, lanes.end_ms)
    real = is_real(lanes.trace)
    ax.set_xlabel("time (ms)" if real else "simulated time (ms)", fontsize=style.FONT_SIZE + 1)
    ax.tick_params(axis="x", labelsize=style.FONT_SIZE)
    ax.tick_params(axis="y", length=0, pad=7)
    for side in ("left", "right", "top"):
        ax.spines[side].set_visible(False)


def _service_label(name: str, lines: int) -> str:
    """Returns the label for a service's lane. A long name is wrapped if ``lines`` is 2."""
    longest = 12
    if len(name) <= longest or lines == 1:
        return style.plain(name, longest=longest)
    first, *rest = wrapped(name, longest, split_words=True)
    return "\n".join(style.plain(part, longest=longest) for part in (first, " ".join(rest)) if part)


def describe(trace: Trace) -> str:
    """Returns a caption for a run, such as "raft, 5 nodes, seed 7"."""
    nodes = counted(trace.nodes, "node")
    if is_real(trace):
        server = trace.recipe["observed"]["system"].get("server", trace.protocol)
        return f"{style.plain(str(server))}, {nodes}, observed"
    return f"{style.plain(trace.protocol)}, {nodes}, seed {trace.seed}"


def is_real(trace: Trace) -> bool:
    """Whether the trace was recorded from real servers instead of a simulation."""
    return "observed" in trace.recipe


def draw_bars(ax: Axes, lanes: Lanes, height: float | None = None) -> list[Entry]:
    """Draws a bar for each period that a node spends in a role, and returns the legend entries.

    If ``height`` is None, the height of a bar depends on the role.
    """
    boxes: dict[str, list[Box]] = {}
    for span in timeline.role_spans(lanes.trace):
        seen = lanes.clip(span.start_ms, span.end_ms) if span.node in lanes else None
        if seen is None:
            continue
        half = (style.ROLES[span.role].height if height is None else height) / 2
        y, (left, right) = lanes.y(span.node), seen
        boxes.setdefault(span.role, []).append(_box_corners(left, right, y - half, y + half))
    for role, corners in boxes.items():
        appearance = style.ROLES[role]
        # The role "down" has a bar height of 0, so draw it as a dotted line instead of a bar.
        if height is None and appearance.height == 0.0:
            lines = LineCollection(
                [[box[0], box[1]] for box in corners],
                colors=style.GREY,
                linestyles=(0, (1, 3)),
                linewidths=1.2,
                zorder=3,
            )
            lines.set_gid(f"role-{role}")
            ax.add_collection(lines, autolim=False)
            continue
        _add_boxes(
            ax,
            corners,
            facecolors=appearance.colour,
            linewidths=0.5,
            hatch=appearance.hatch or None,
            zorder=3,
            edgecolors=appearance.edge,
            gid=f"role-{role}",
        )
    return [role_entry(role, height) for role in style.ROLES if role in boxes]


def role_entry(role: str, height: float | None) -> Entry:
    """Returns a legend entry that matches how the role is drawn."""
    if height is None and style.ROLES[role].height == 0.0:
        line = LineCollection([], colors=style.GREY, linestyles=(0, (1, 3)), linewidths=1.2)
        return line, role
    return style.role_entry(role)


def draw_marks(ax: Axes, lanes: Lanes) -> list[Entry]:
    """Draws markers for crashes, restarts and other events on the nodes' lanes."""
    places: dict[str, list[tuple[float, float]]] = {}
    marks = timeline.marks(lanes.trace)
    known = set(marks)
    for mark in marks:
        if mark.kind == "leader" and timeline.Mark(mark.node, "resume", mark.at_ms) in known:
            # A leader that resumes after a pause counts as becoming leader again. Skip that
            # "becomes leader" star, because it would hide the resume marker.
            continue
        if mark.node in lanes and lanes.shows(mark.at_ms):
            # Draw the marker of an invariant violation above the node's lane, so that it does not
            # cover the event that caused the violation.
            above = 0.36 if mark.kind == "violation" else 0.0
            if "restart" in mark.kind and timeline.Mark(mark.node, "crash", mark.at_ms) in known:
                above = -0.25
            places.setdefault(mark.kind, []).append((mark.at_ms, lanes.y(mark.node) - above))
    shrink = 1.0 if len(lanes.nodes) <= 12 else 0.7
    for kind, points in places.items():
        appearance = style.MARKS[kind]
        x, y = zip(*points, strict=True)
        drawn = ax.scatter(
            x,
            y,
            s=(appearance.size * shrink) ** 2,
            marker=appearance.marker,
            facecolors=appearance.face,
            edgecolors=style.BLACK if appearance.face != style.BLACK else "#FFFFFF",
            linewidths=0.7,
            zorder=6,
            clip_on=False,
        )
        drawn.set_gid(f"mark-{kind}")
    return [style.mark_entry(kind) for kind in style.MARKS if kind in places]


def points_of(ax: Axes, at_ms: float) -> float:
    """Converts a time to its horizontal position on the page, in typographic points."""
    return float(ax.transData.transform((at_ms, 0.0))[0]) / ax.figure.dpi * 72.0


def zoom_on_elections(ax: Axes, lanes: Lanes, margin_ms: float) -> float:
    """Stretches the time axis around elections, and returns the zoom factor (1 for no zoom)."""
    edges: list[float] = []
    for span in sorted(timeline.role_spans(lanes.trace), key=lambda span: span.start_ms):
        seen = lanes.clip(span.start_ms - margin_ms / 4, span.end_ms + margin_ms)
        if span.role != "candidate" or seen is None:
            continue
        if edges and seen[0] <= edges[-1]:
            edges[-1] = max(edges[-1], seen[1])
        else:
            edges += seen
    busy = sum(edges[1::2]) - sum(edges[::2])
    # Choose the zoom factor so that the elections take up two thirds of the time axis.
    factor = round(2 * (lanes.end_ms - lanes.start_ms - busy) / busy) if edges else 1
    if factor <= 1:
        return 1
    times = np.array([-1e9, *edges, lanes.end_ms + 1e9])
    places = np.cumsum([times[0], *(np.diff(times) * np.resize([1, factor], len(times) - 1))])
    scale = (lambda t: np.interp(t, times, places), lambda x: np.interp(x, places, times))
    ax.set_xscale("function", functions=scale)
    ticks: list[float] = []
    for at in (lanes.start_ms, *edges, lanes.end_ms):
        if not ticks or points_of(ax, at) - points_of(ax, ticks[-1]) > 30:
            ticks.append(at)
    ax.set_xticks(ticks, [style.digits(at) for at in ticks])
    for left, right in zip(edges[::2], edges[1::2], strict=True):
        ax.axvspan(left, right, color=style.HIGHLIGHT, linewidth=0, zorder=-1, gid="zoom")
    return factor


def draw_epochs(ax: Axes, lanes: Lanes, *, above: float) -> list[Entry]:
    """Labels each change of a node's epoch with the new number.

    If two labels would overlap, only the later one is drawn. Above the bars, the first label also
    has the protocol's word for an epoch, so it needs no legend entry.
    """
    size = style.FONT_SIZE - 1 if len(lanes.nodes) <= 12 else style.FONT_SIZE - 3
    free: dict[int, float] = {}
    drawn = False
    marked: dict[int, list[float]] = {}
    for mark in timeline.marks(lanes.trace) if above == 0.0 else ():
        marked.setdefault(mark.node, []).append(points_of(ax, mark.at_ms))
    word = lanes.trace.epoch_word
    changes = [
        c for c in timeline.epoch_changes(lanes.trace) if c[0] in lanes and lanes.shows(c[1])
    ]
    named = False
    for node, at, epoch in reversed(changes):
        text = lanes.trace.epoch_text(epoch) if abs(epoch) < 10**7 else f"{epoch:.2g}"
        x = points_of(ax, at)
        start = x + 2.5
        # Move the epoch label to the right of any event marker that would cover it.
        for place in marked.get(node, ()):
            if start - 8 < place < start + 12:
                start = place + 8
        if start + 0.62 * size * len(text) + 6.0 > free.get(node, math.inf):
            continue
        longer = f"{word} {text}"
        has_room = start + 0.62 * size * len(longer) + 6.0 <= free.get(node, math.inf)
        if above and has_room and (node, at, epoch) == changes[0]:
            text, named = longer, True
        free[node] = start
        drawn = True
        aside = ScaledTranslation((start - x) / 72, 0, ax.figure.dpi_scale_trans)
        style.write(
            ax,
            at,
            lanes.y(node) - above,
            text,
            fontsize=size,
            ha="left",
            va="center",
            transform=ax.transData + aside,
            # Draw the label behind the markers of events and replies, so that it never hides them.
            zorder=5.5,
            clip_on=True,
            gid="epoch",
            bbox={
                "boxstyle": "round,pad=0.15",
                "facecolor": "#FFFFFF",
                "edgecolor": style.GREY,
                "linewidth": 0.5,
            },
        )
    return [style.epoch_entry(word)] if drawn and not named else []


_CUT_SHADE, _CUT_HATCH = "#F4EFE6", "\\\\"
# The sides of a partition avoid the grey of a follower and the orange of a candidate.
_CUT_SHADES = ("#F9E3F0", "#E4F4D9", "#FFF6C7", "#D9F6F6")


def draw_cuts(ax: Axes, lanes: Lanes) -> list[Entry]:
    """Shades the periods in which links are cut. In a partition, each side has its own shade."""
    boxes: dict[str, list[Box]] = {}
    edges: set[float] = set()
    top, bottom = -0.6, len(lanes.nodes) - 0.4
    free_from = -math.inf
    for span in timeline.cut_spans(lanes.trace):
        seen = lanes.clip(span.start_ms, span.end_ms)
        if seen is None:
            continue
        groups = timeline.groups_of(span.links, lanes.trace.nodes)
        if groups is not None and len(groups) <= len(_CUT_SHADES):
            for shade, group in zip(_CUT_SHADES, groups, strict=False):
                middles = [lanes.y(node) for node in group if node in lanes]
                boxes.setdefault(shade, []).extend(
                    _box_corners(*seen, y - 0.5, y + 0.5) for y in middles
                )
        else:
            boxes.setdefault(_CUT_SHADE, []).append(_box_corners(*seen, top, bottom))
        edges |= {x for x in (span.start_ms, span.end_ms) if lanes.shows(x)}
        free_from = _label_cut(ax, lanes, span, seen, free_from)
    for shade, corners in boxes.items():
        _add_boxes(
            ax,
            corners,
            facecolors=shade,
            linewidths=0,
            zorder=0,
            gid="cut-shade",
            edgecolors="#D8CDBB" if shade == _CUT_SHADE else "none",
            hatch=_CUT_HATCH if shade == _CUT_SHADE else None,
        )
    if edges:
        ax.vlines(sorted(edges), top, bottom, colors=style.GREY, linewidths=0.7, zorder=1)
    entries: list[Entry] = []
    if set(boxes) & set(_CUT_SHADES):
        two = Patch(facecolor=_CUT_SHADES[0], edgecolor=_CUT_SHADES[1], linewidth=4)
        entries.append((two, "partition: one shade per side"))
    if _CUT_SHADE in boxes:
        one = Patch(facecolor=_CUT_SHADE, edgecolor="#D8CDBB", hatch=_CUT_HATCH, linewidth=0)
        entries.append((one, "links cut"))
    return entries


def _label_cut(
    ax: Axes,
    lanes: Lanes,
    span: timeline.CutSpan,
    seen: tuple[float, float],
    free_from: float,
) -> float:
    """Writes a label such as "partition {1} | {2, 3}" above the lanes, if there is room.

    Returns the leftmost x position, in typographic points, at which the next label may start.
    """
    left, right, end = (points_of(ax, at) for at in (*seen, lanes.end_ms))
    text = timeline.describe_cut(span.links, lanes.trace.labels, lanes.trace.nodes)
    for choice in (text, text.split(" ")[0]):
        width = 0.52 * (style.FONT_SIZE - 0.5) * len(choice)
        fits = left + width <= (end if choice == text else right)
        if fits and left >= free_from:
            style.write(
                ax,
                seen[0],
                -0.6,
                choice,
                fontsize=style.FONT_SIZE - 0.5,
                ha="left",
                va="bottom",
                gid="cut-label",
            )
            return left + width
    return free_from


def _box_corners(left: float, right: float, top: float, bottom: float) -> Box:
    return [(left, top), (right, top), (right, bottom), (left, bottom)]


def _add_boxes(ax: Axes, corners: Sequence[Box], *, gid: str, **appearance: Any) -> None:
    boxes = PolyCollection(corners, **appearance)
    boxes.set_gid(gid)
    ax.add_collection(boxes, autolim=False)


def draw_split_brain(ax: Axes, lanes: Lanes) -> list[Entry]:
    """Draws a striped band below the lanes wherever two nodes act as leader at the same time."""
    bottom = len(lanes.nodes) - 0.4
    spans = [lanes.clip(*span) for span in timeline.split_brain_spans(lanes.trace)]
    seen = [span for span in spans if span is not None]
    if not seen:
        return []
    appearance: dict[str, Any] = {
        "edgecolor": style.SIGNS["no"].colour,
        "hatch": "xxxxxx",
        "linewidth": 0.8,
    }
    corners = [_box_corners(start, end, bottom - 0.12, bottom) for start, end in seen]
    _add_boxes(ax, corners, gid="split-brain", facecolor="#FFFFFF", zorder=5, **appearance)
    ax.vlines(
        sorted({x for span in seen for x in span}),
        -0.6,
        bottom,
        colors=appearance["edgecolor"],
        linestyles=(0, (4, 2)),
        linewidths=0.8,
        zorder=1,
    )
    return [(Patch(facecolor="#FFFFFF", **appearance), "split brain: two leaders")]


def write_headline(ax: Axes, lanes: Lanes, *notes: str, title: str | None = None) -> None:
    """Writes the title, which by default says what happens in the visible part of the run."""
    caption = "; ".join([describe(lanes.trace), *notes])
    if title is None:
        title = headline(lanes.trace, lanes.start_ms, lanes.end_ms)
    style.write_title(ax, title, caption)


def segments(points: Sequence[tuple[float, float, float, float]]) -> list[np.ndarray]:
    """Converts (x0, y0, x1, y1) tuples to line segments for a LineCollection."""
    return [np.array([[a, b], [c, d]]) for a, b, c, d in points]
