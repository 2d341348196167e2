"""Finds and draws the values that a protocol shows of its nodes, as they change during a run."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import PolyCollection

from electionlab._util.labels import Label
from electionlab.cluster.cluster import Cluster
from electionlab.model.user_protocol import UserProtocol
from electionlab.plot import style
from electionlab.plot.label_placement import Room, width_of
from electionlab.plot.lanes import Lanes

# The values come from a replay, so they are drawn only for a part of a run up to this size.
_MAX_EVENTS, _MAX_NODES = 3000, 16
#: Half the height of the strip that shows a service's value, as a fraction of its lane.
STRIP = 0.15


@dataclasses.dataclass(frozen=True)
class Sample:
    """The values of a node from ``start_ms`` to ``end_ms``, in the form of the debugger's."""

    start_ms: float
    end_ms: float
    values: Sequence[dict[str, Any]]


def samples_of(lanes: Lanes) -> dict[int, list[Sample]]:
    """Returns the values over time of each node that has any, by its id.

    The result is empty if the run cannot be replayed, or is too large for values to be read.
    """
    trace, c = lanes.trace, lanes.trace._columns
    protocol = trace._about.get("object")
    undeclared = isinstance(protocol, UserProtocol) and not protocol.shown_values
    times = c["time_ns"] / 1e6
    first = int(c["step"][times <= lanes.start_ms].max(initial=0))
    rows = (c["step"] > first) & (times <= lanes.end_ms) & np.isin(c["node"], lanes.nodes)
    moments = {(first, node): lanes.start_ms for node in lanes.nodes}
    steps, nodes = c["step"][rows].tolist(), c["node"][rows].tolist()
    moments |= zip(zip(steps, nodes, strict=True), times[rows].tolist(), strict=True)
    too_large = len(moments) > _MAX_EVENTS or len(lanes.nodes) > _MAX_NODES
    if trace.why_read_only or undeclared or too_large:
        return {}
    cluster, end_ms = trace.replay(), min(lanes.end_ms, trace.end_ms)
    changes: dict[int, dict[float, Any]] = {node: {} for node in lanes.nodes}
    for (event, node), at_ms in moments.items():
        cluster.seek(event)
        changes[node][at_ms] = values_of(cluster, trace.labels[node - 1])
    return {
        node: [
            Sample(start, end, known[start]) for start, end in itertools.pairwise([*known, end_ms])
        ]
        for node, known in changes.items()
        if any(known.values())
    }


def values_of(cluster: Cluster, node: Label) -> list[dict[str, Any]]:
    """Returns a node's values, each with a "line" such as "voted for 3" or "2 of 5 votes"."""
    shown = cluster._shown(node)
    votes, found = shown["votes"], []
    for value in shown["values"]:
        line = f"{value['name']} {value['text']}"
        if votes and value["text"] == f"{votes['count']} of {votes['voters']}":
            line = f"{value['text']} {value['name']}"
        found.append({**value, "line": line})
    return found


def short_text(value: dict[str, Any]) -> str:
    """Returns a value's text. A queue omits its items' owners, which the members' values tell."""
    return " ".join(item["text"] for item in value.get("items", ())) or str(value["text"])


def texts_of(
    samples: Sequence[Sample], name: str, say: Callable[[dict[str, Any]], str] = short_text
) -> Iterator[tuple[float, float, str]]:
    """Yields (start_ms, end_ms, text) for each period in which a value has the same text."""

    def text(sample: Sample) -> str:
        return next((say(value) for value in sample.values if value["name"] == name), "")

    for said, group in itertools.groupby(samples, text):
        same = list(group)
        if said:
            yield same[0].start_ms, same[-1].end_ms, said


def names_of(samples: Sequence[Sample]) -> list[str]:
    """Returns the names of a node's values, the most important one first."""
    return list(dict.fromkeys(value["name"] for sample in samples for value in sample.values))


def draw_strip(
    ax: Axes, room: Room, lanes: Lanes, node: int, samples: Sequence[Sample]
) -> list[str]:
    """Draws a service's first value in its lane, as one box for each text that it takes.

    If the value runs out, or the head of its queue does, a shade shows the time that is left.
    Returns a note for the caption that says so.
    """
    name, y = names_of(samples)[0], lanes.y(node)
    # The text of a crashed service would cover the word "crashed".
    samples = [
        Sample(s.start_ms, s.end_ms, []) if lanes.role(node, s.start_ms) == "down" else s
        for s in samples
    ]
    shades, what = [], ""
    for sample in samples:
        for value in sample.values[:1]:
            timed = (value.get("items") or [value])[0]
            if "until_ms" in timed and timed["until_ms"] > sample.start_ms:
                what = f"first of the {name}" if "items" in value else name
                end_ms = min(sample.end_ms, timed["until_ms"])
                at = np.array(lanes.axis.corners(sample.start_ms, end_ms))
                left = np.minimum((timed["until_ms"] - at) / timed["total_ms"], 1)
                top = list(zip(at, y + STRIP - 2 * STRIP * left, strict=True))
                shades.append([(at[0], y + STRIP), *top, (at[-1], y + STRIP)])
    boxes = []
    for start, end, text in texts_of(samples, name):
        corners = [(start, y - STRIP), (end, y - STRIP), (end, y + STRIP), (start, y + STRIP)]
        boxes.append(corners)
        one, other = room.points(corners[::2])
        room.take_box(one, other)
        for choice in (f"{name}: {text}", text):
            if width_of(shown := style.plain(choice, longest=80)) + 5 <= other[0] - one[0]:
                ax.annotate(
                    shown,
                    (start, y),
                    xytext=(3, 0),
                    textcoords="offset points",
                    zorder=5.8,
                    va="center_baseline",
                    fontsize=style.FONT_SIZE,
                    color=style.INK,
                    parse_math=False,
                    gid="value",
                )
                break
        else:
            below = [((one[0] + other[0]) / 2, other[1] - 7, 0.0)]
            room.write(style.plain(text, longest=40), below, color=style.INK, gid="value")
    for polygons, look in (
        (boxes, {"facecolors": "#FFFFFF", "linewidths": 0}),
        (shades, {"facecolors": style.TIME_LEFT, "linewidths": 0, "gid": "time-left"}),
        (boxes, {"facecolors": "none", "edgecolors": style.SOFT_INK, "linewidths": 0.6}),
    ):
        ax.add_collection(PolyCollection(polygons, zorder=3.2, **look), autolim=False)  # type: ignore[arg-type]
    return [f"light blue: time until the {what} expires"] if what else []


def write_value(room: Room, lanes: Lanes, node: int, name: str, samples: Sequence[Sample]) -> None:
    """Writes a member's value by its lane wherever it changes, if there is room."""
    for start, end, text in texts_of(
        samples, name, lambda v: "" if v["text"] == "–" else v["line"]
    ):
        if lanes.role(node, start) == "down":
            continue
        shown = style.plain(text)
        y = lanes.y(node)
        half = max(lanes.half_height(node, start), lanes.half_height(node, end - 1e-6))
        (left, above), (right, below) = room.points([(start, y - half), (end, y + half)])
        size = style.FONT_SIZE - 1
        middle = left + width_of(shown, size) / 2 + 5
        look: dict[str, Any] = {"color": style.SOFT_INK, "gid": "value"}
        # The text should begin where the value does, so later places are only a second choice.
        for shifts in ((0, 6), range(12, int(min(right - left, 60)), 12)):
            # The outer two heights clear the epoch that is written on a follower's line.
            heights = above + 6.5, below - 6.5, above + 11, below - 11
            places = [(middle + shift, height, 0.0) for shift in shifts for height in heights]
            # A text that lies mostly after its value has ended would describe the wrong state.
            places = [place for place in places if place[0] < right]
            if room.write(shown, places, crossing=1, margin=4, size=size, **look):
                break
