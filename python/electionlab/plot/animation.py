"""Animates a run as a self-contained SVG for slides and web pages.

The file uses only shapes and CSS keyframes, and loads nothing. If a viewer's system asks for
reduced motion, the file shows a still image of the final state and the timeline.
"""

from __future__ import annotations

import html
import itertools
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from electionlab._util.call_errors import explained
from electionlab.plot import lanes, style, values
from electionlab.plot.node_map import Link, NodeMap
from electionlab.plot.titles import headline
from electionlab.traces import timeline
from electionlab.traces.timeline import Flight
from electionlab.traces.trace import Trace

MAX_NODES = 64
_WIDTH, _HEIGHT = 960.0, 540.0
_CENTRE, _RADIUS = (250.0, 290.0), 175.0
# The edges of the timeline panel, in SVG coordinates.
_LEFT, _RIGHT, _TOP, _BOTTOM = 590.0, 935.0, 90.0, 400.0
# Messages carry their labels only in a cluster of at most this many nodes.
_MAX_LABELLED_NODES = 9
# How long a message takes to fade in or out, as a percentage of the animation's length.
_FADE_PERCENT = 0.01


class _Keyframes:
    """Collects the CSS keyframes that show, hide and move the elements of an animation."""

    def __init__(self, start_ms: float, end_ms: float) -> None:
        self._start, self._span = start_ms, end_ms - start_ms
        self._names: dict[str, str] = {}

    def percent(self, at_ms: float) -> float:
        """Converts a simulated time to a percentage of the animation's length."""
        return min(100.0, max(0.0, 100 * (at_ms - self._start) / self._span))

    @property
    def flash_ms(self) -> float:
        """How long the cross that marks a lost message stays on screen, in simulated ms."""
        return 0.012 * self._span

    def rule(self, frames: str) -> str:
        """Registers CSS keyframes and returns their name. Identical keyframes get the same name."""
        return self._names.setdefault(frames, f"k{len(self._names)}")

    def seen(self, spans: Sequence[tuple[float, float]]) -> str:
        """Returns the name of CSS keyframes that show an element only during ``spans``."""
        frames = ["0%{opacity:0}"]
        for start, end in spans:
            a, b = self.percent(start), self.percent(end)
            frames.append(f"{_number(a)}%{{opacity:1}}")
            if b < 100:
                frames.append(f"{_number(b)}%{{opacity:0}}")
        return self.rule("".join(frames))

    def text(self) -> str:
        return "\n".join(f"@keyframes {name}{{{rule}}}" for rule, name in self._names.items())


@explained
def animation_svg(
    trace: Trace,
    *,
    seconds: float = 20.0,
    start_ms: float | None = None,
    end_ms: float | None = None,
    kinds: Iterable[str] | None = None,
    max_messages: int = 1000,
) -> str:
    """Returns an animated SVG with the nodes, their links and their roles over time.

    A node's colour and shape show its role, and the text beside it shows its epoch (term) and
    the first value that its protocol declares. Small marks with labels are messages, and a lost
    message ends in a cross. The animation loops, and pauses while the mouse pointer is over it.

    Args:
        trace: A run with at most 64 members and services.
        seconds: The length of the animation. Must be positive.
        start_ms: The first time to show. By default, the start of the run.
        end_ms: The last time to show. By default, the end of the run.
        kinds: The kinds of messages to show. By default, all of them.
        max_messages: The maximum number of messages to draw. A note says if there are more.

    Returns:
        The SVG text. The same run always gives the same text.

    Raises:
        ValueError: An argument is out of range; the message names it.
    """
    shown, flights, note = animated_part(
        trace, seconds, 3600, start_ms, end_ms, kinds, max_messages
    )
    sheet = _Keyframes(shown.start_ms, shown.end_ms)
    node_map = NodeMap.of(trace.topology, trace.labels, trace.nodes)
    message = headline(trace, shown.start_ms, shown.end_ms)
    parts = [
        _text(20, 34, message, size=min(20, 1550 / len(message)), weight="bold"),
        _text(_RIGHT, 62, lanes.describe(trace), size=14, anchor="end", colour=style.GREY),
        *_links(node_map),
        *_cuts(shown, node_map, sheet),
        *_messages(trace, flights, _places(node_map), sheet),
        *_nodes(shown, node_map, sheet),
        *_time_line(shown, sheet),
        *_legend(trace, flights, shown),
    ]
    if note:
        parts.append(_text(_RIGHT, 78, note, size=14, anchor="end", colour=style.VERMILLION))
    title = html.escape(f"{message} ({lanes.describe(trace)})")
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH:g} {_HEIGHT:g}" '
        f'role="img" aria-label="{title}" font-family="DejaVu Sans, Verdana, sans-serif">\n'
        f"<title>{title}</title>\n<style>\n"
        f".a{{animation-duration:{seconds:g}s;animation-iteration-count:infinite;"
        "animation-timing-function:step-end}\n"
        ".m{animation-timing-function:linear;opacity:0}\n"
        ".s{animation-timing-function:step-end}\n"
        "svg:hover .a{animation-play-state:paused}\n"
        "@media (prefers-reduced-motion:reduce){.a{animation:none!important}.m{display:none}}\n"
        f"{sheet.text()}\n</style>\n"
        f'<rect width="{_WIDTH:g}" height="{_HEIGHT:g}" fill="#FFFFFF"/>\n'
        + "\n".join(parts)
        + "\n</svg>\n"
    )


def animated_part(
    trace: Trace,
    seconds: float,
    max_seconds: float,
    start_ms: float | None,
    end_ms: float | None,
    kinds: Iterable[str] | None,
    max_messages: int,
) -> tuple[lanes.Lanes, list[Flight], str]:
    """Validates the options of an animation.

    Returns:
        The time range, the messages to draw, and a note if there were too many to draw.
    """
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise ValueError(f"seconds={seconds!r}: must be a number above 0")
    if not 0 < seconds <= max_seconds:
        raise ValueError(f"seconds={seconds!r}: must be above 0, and at most {max_seconds}")
    if max_messages < 0:
        raise ValueError(f"max_messages={max_messages!r}: must be at least 0")
    if trace.actors > MAX_NODES:
        raise ValueError(
            f"trace: has {trace.actors} members and services; must be at most {MAX_NODES}"
        )
    shown = lanes.make_lanes(trace, start_ms, end_ms, None)
    wanted = timeline.chosen_kinds(trace, kinds)
    flights = [
        f
        for f in timeline.flights(trace)
        if f.kind in wanted and f.end_ms > shown.start_ms and f.sent_ms < shown.end_ms
    ]
    note = f"only the first {max_messages:,} of {len(flights):,} messages are shown"
    return shown, flights[:max_messages], note if len(flights) > max_messages else ""


# --- shapes ---------------------------------------------------------------------------------------


def _number(value: float) -> str:
    return f"{value:.3f}".rstrip("0").rstrip(".")


def _text(
    x: float,
    y: float,
    text: str,
    *,
    size: float,
    anchor: str = "start",
    weight: str = "normal",
    colour: str = style.BLACK,
    more: str = "",
) -> str:
    return (
        f'<text x="{_number(x)}" y="{_number(y)}" font-size="{_number(size)}" fill="{colour}" '
        f'text-anchor="{anchor}" font-weight="{weight}"{more}>{html.escape(text)}</text>'
    )


def _shape(role: str, x: float, y: float, radius: float, more: str = "") -> str:
    """Returns the SVG shape that represents a node with the given role, centred on (x, y)."""
    appearance = style.ROLES[role]
    paint = f'fill="{appearance.colour}" stroke="{appearance.edge}" stroke-width="2"{more}'
    if appearance.marker == "o":
        return f'<circle cx="{_number(x)}" cy="{_number(y)}" r="{_number(radius)}" {paint}/>'
    if appearance.marker == "X":
        arm, half = radius * 1.05, radius * 0.38
        corners = [
            (half, 0),
            (arm, arm - half),
            (arm - half, arm),
            (0, half),
            (half - arm, arm),
            (-arm, arm - half),
            (-half, 0),
            (-arm, half - arm),
            (half - arm, -arm),
            (0, -half),
            (arm - half, -arm),
            (arm, half - arm),
        ]
    else:
        count, turn = {"D": (4, 0.0), "h": (6, 0.5), "8": (8, 0.5), "s": (4, 0.5)}[
            appearance.marker
        ]
        reach = radius * {4: 1.25, 6: 1.12, 8: 1.06}[count]
        corners = [
            (
                reach * math.cos(2 * math.pi * (k + turn) / count),
                reach * math.sin(2 * math.pi * (k + turn) / count),
            )
            for k in range(count)
        ]
    points = " ".join(f"{_number(x + dx)},{_number(y + dy)}" for dx, dy in corners)
    return f'<polygon points="{points}" {paint}/>'


#: Maps a Matplotlib marker to the regular polygon that draws it in SVG, given as (number of
#: corners, rotation as a fraction of a full turn).
_DOTS = {
    "s": (4, 0.125), "D": (4, 0.0), "d": (4, 0.0), "^": (3, 0.75), "v": (3, 0.25), "<": (3, 0.5),
    ">": (3, 0.0), "p": (5, 0.75), "h": (6, 0.0),
}  # fmt: skip


def _dot(sign: str, more: str) -> str:
    """Returns the SVG marker for a message with some sign, centred on (0, 0)."""
    appearance = style.SIGNS[sign]
    if sign == "no":
        cross = '<path d="M-4-4l8 8M4-4l-8 8" stroke="#FFFFFF" stroke-width="2"/>'
        return f'<g{more}><path d="M-8-8H8V8H-8z" fill="{appearance.colour}"/>{cross}</g>'
    if appearance.marker not in _DOTS:
        return f'<circle r="6" fill="{appearance.colour}"{more}/>'
    count, turn = _DOTS[appearance.marker]
    angles = [2 * math.pi * (k / count + turn) for k in range(count)]
    reach = 8.5 if count == 3 else 7.2
    points = " ".join(
        f"{_number(reach * math.cos(a))},{_number(reach * math.sin(a))}" for a in angles
    )
    return f'<polygon points="{points}" fill="{appearance.colour}"{more}/>'


def _star(x: float, y: float, radius: float) -> str:
    corners = [
        (
            x + (radius if k % 2 == 0 else radius * 0.42) * math.sin(math.pi * k / 5),
            y - (radius if k % 2 == 0 else radius * 0.42) * math.cos(math.pi * k / 5),
        )
        for k in range(10)
    ]
    points = " ".join(f"{_number(px)},{_number(py)}" for px, py in corners)
    return f'<polygon points="{points}" fill="{style.YELLOW}" stroke="#000000" stroke-width="1"/>'


def _cross(x: float, y: float, size: float, more: str = "") -> str:
    return (
        f'<path d="M{_number(x - size)} {_number(y - size)}l{_number(2 * size)} {_number(2 * size)}'
        f"M{_number(x + size)} {_number(y - size)}l{_number(-2 * size)} {_number(2 * size)}"
        f'" stroke="{style.VERMILLION}" stroke-width="4" fill="none"{more}/>'
    )


def _animated(name: str, still: float, kind: str = "a") -> str:
    """Returns the SVG attributes that animate an element with the keyframes called ``name``.

    ``still`` is the element's opacity for viewers who have turned animations off.
    """
    return f' class="{kind}" style="animation-name:{name};opacity:{still:g}"'


# --- the cluster ----------------------------------------------------------------------------------


def _places(node_map: NodeMap) -> list[tuple[float, float]]:
    """Returns each node's position in SVG coordinates, in which y points down."""
    return [(_CENTRE[0] + _RADIUS * x, _CENTRE[1] - _RADIUS * y) for x, y in node_map.places]


def _radius(node_map: NodeMap) -> float:
    return max(4.0, min(27.0, 0.45 * _RADIUS * node_map.node_diameter()))


def _lines(node_map: NodeMap, links: Iterable[Link], more: str) -> str:
    places = [f"{_number(x)} {_number(y)}" for x, y in _places(node_map)]
    drawn = "".join(f"M{places[a - 1]}L{places[b - 1]}" for a, b in links)
    return f'<path d="{drawn}" fill="none"{more}/>'


def _links(node_map: NodeMap) -> list[str]:
    faint = f' stroke="{style.LIGHT}"'
    own = faint if node_map.topology.edges is None else f' stroke="{style.LINK}" stroke-width="2"'
    found = [_lines(node_map, node_map.service_links, faint)] if node_map.service_links else []
    found.append(_lines(node_map, node_map.links, f' class="links"{own}'))
    spots, radius = [complex(*place) for place in _places(node_map)], _radius(node_map)
    for a, b in node_map.links if node_map.topology.directed else ():
        along = (spots[b - 1] - spots[a - 1]) / (abs(spots[b - 1] - spots[a - 1]) or 1.0)
        corners = (spots[b - 1] - along * radius * k for k in (1.1, 1.6 + 0.2j, 1.6 - 0.2j))
        points = " ".join(f"{_number(corner.real)},{_number(corner.imag)}" for corner in corners)
        found.append(f'<polygon points="{points}" fill="{style.LINK}"/>')
    return found


def _cuts(shown: lanes.Lanes, node_map: NodeMap, sheet: _Keyframes) -> list[str]:
    """Returns dashed lines and labels for the cut links, each visible while its links are cut."""
    found = []
    for span in timeline.cut_spans(shown.trace):
        seen = shown.clip(span.start_ms, span.end_ms)
        if seen is None:
            continue
        words = timeline.describe_cut(span.links, node_map.labels, node_map.members)
        still = 1.0 if seen[1] >= shown.end_ms else 0.0
        more = _animated(sheet.seen([seen]), still)
        size = min(15, 800 / len(words))
        found.append(_text(20, _HEIGHT - 6, words, size=size, colour=style.VERMILLION, more=more))
        cut = {(min(link), max(link)) for link in node_map.drawn_cuts(span.links)}
        if node_map.links:
            dashed = f' stroke="{style.VERMILLION}" stroke-width="2" stroke-dasharray="4 6"'
            found.append(_lines(node_map, sorted(cut), dashed + more))
    return found


def _nodes(shown: lanes.Lanes, node_map: NodeMap, sheet: _Keyframes) -> list[str]:
    places, radius, members = _places(node_map), _radius(node_map), node_map.members
    names = style.short_names(node_map.labels[:members])
    size = min(max(9.0, 0.85 * radius), 1.75 * radius / max(map(style.bold_width, names)))
    inside = size >= 9
    spans: dict[tuple[int, str], list[tuple[float, float]]] = {}
    last: dict[int, str] = {}
    for span in timeline.role_spans(shown.trace):
        seen = shown.clip(span.start_ms, span.end_ms)
        if seen is not None:
            spans.setdefault((span.node, span.role), []).append(seen)
            last[span.node] = span.role
    found = []
    for (node, role), seen_in in spans.items():
        x, y = places[node - 1]
        still = 1.0 if last[node] == role else 0.0
        more = _animated(sheet.seen(seen_in), still)
        # An outline in the node's colour keeps a label readable where it is wider than the shape.
        outline = f' stroke="{style.ROLES[role].colour}" stroke-width="3" paint-order="stroke"'
        label = _text(
            x,
            y + size * 0.36,
            names[node - 1] if inside and node <= members else "",
            size=size,
            anchor="middle",
            weight="bold",
            colour=style.ROLES[role].text,
            more=outline,
        )
        found.append(f"<g{more}>{_shape(role, x, y, radius)}{label}</g>")
    services = timeline.actor_names(shown.trace)[members:]
    for (x, y), name in zip(places[members:], services, strict=True):
        found.append(_text(x, y + radius * 1.25 + 15, name, size=13, anchor="middle"))
    # Texts go above or below a node, because the picture has little room at its sides.
    sides = [-1 if up > 0.01 else 1 for _, up in node_map.text_directions()]
    spots = [
        (x, y + side * (radius * 1.2 + 10) + 5) for (x, y), side in zip(places, sides, strict=False)
    ]
    if not inside:
        size = 13 if radius >= 14 else 9
        for (x, y), name in zip(spots, names, strict=True):
            found.append(_text(x, y, name, size=size, anchor="middle", weight="bold"))
        spots = [(x, y + 16 * side) for (x, y), side in zip(spots, sides, strict=True)]
    if radius < 14:
        return found
    below = [(x, y + 15 * side) for (x, y), side in zip(spots, sides, strict=True)]
    below += [(x, y + radius * 1.25 + 30) for x, y in places[members:]]
    return found + _epochs(shown, spots, sheet) + _values(shown, below, sheet)


def _values(
    shown: lanes.Lanes, spots: Sequence[tuple[float, float]], sheet: _Keyframes
) -> list[str]:
    found = []
    for node, samples in values.samples_of(shown).items():
        for line, group in itertools.groupby(samples, _first_value):
            same = list(group)
            if line and (seen := shown.clip(same[0].start_ms, same[-1].end_ms)):
                more = _animated(sheet.seen([seen]), float(same[-1] is samples[-1]))
                look: dict[str, Any] = {"size": 13, "anchor": "middle", "colour": style.SOFT_INK}
                found.append(_text(*spots[node - 1], line, more=more, **look))
    return found


def _first_value(sample: values.Sample) -> str:
    lines = (f"{value['name']} {values.short_text(value)}" for value in sample.values)
    return style.plain(next(lines, ""), longest=44)


def _epochs(
    shown: lanes.Lanes, spots: Sequence[tuple[float, float]], sheet: _Keyframes
) -> list[str]:
    word = shown.trace.epoch_word
    changes: dict[int, list[tuple[float, int]]] = {}
    for node, at, epoch in timeline.epoch_changes(shown.trace):
        if node <= shown.trace.nodes:
            changes.setdefault(node, []).append((at, epoch))
    found = []
    for node, steps in changes.items():
        x, y = spots[node - 1]
        for place, (at, epoch) in enumerate(steps):
            end = steps[place + 1][0] if place + 1 < len(steps) else shown.end_ms
            seen = shown.clip(at, end)
            if seen is None:
                continue
            still = 1.0 if place + 1 == len(steps) else 0.0
            more = _animated(sheet.seen([seen]), still)
            said = f"{word} {shown.trace.epoch_text(epoch)}"
            found.append(_text(x, y, said, size=14, anchor="middle", more=more))
    return found


def _has_label(trace: Trace, sign: str) -> bool:
    return sign not in style.ROUTINE and trace.actors <= _MAX_LABELLED_NODES


def _messages(
    trace: Trace,
    flights: Sequence[Flight],
    places: Sequence[tuple[float, float]],
    sheet: _Keyframes,
) -> list[str]:
    said = timeline.message_labels(trace, flights)
    found = []
    for f in flights:
        (x0, y0), (x1, y1) = places[f.sender - 1], places[f.receiver - 1]
        lost = f.fate not in ("delivered", "flying")
        share = timeline.way_of(f)
        end_ms = f.sent_ms + share * (f.end_ms - f.sent_ms)
        x2, y2 = x0 + share * (x1 - x0), y0 + share * (y1 - y0)
        a, b = sheet.percent(f.sent_ms), sheet.percent(end_ms)
        b = max(b, min(100.0, a + 3 * _FADE_PERCENT))
        here = f"transform:translate({_number(x0)}px,{_number(y0)}px)"
        there = f"transform:translate({_number(x2)}px,{_number(y2)}px)"
        after = min(100.0, b + _FADE_PERCENT)
        name = sheet.rule(
            f"0%{{opacity:0;{here}}}{_number(a)}%{{opacity:0;{here}}}"
            f"{_number(a + _FADE_PERCENT)}%{{opacity:1;{here}}}{_number(b)}%{{opacity:1;{there}}}"
            + ("" if after >= 100 else f"{_number(after)}%{{opacity:0;{there}}}")
            + ("" if after >= 100 else f"100%{{opacity:0;{there}}}")
        )
        more = f' class="a m" style="animation-name:{name}"'
        words, sign = said[f.message]
        found.append(_dot(sign, f' stroke="#FFFFFF"{more}'))
        if _has_label(trace, sign):
            halo = ' stroke="#FFFFFF" stroke-width="3" paint-order="stroke"'
            colour = style.SIGNS[sign].colour
            found.append(_text(11, 5, words[:24], size=14, colour=colour, more=halo + more))
        if lost:
            more = _animated(sheet.seen([(end_ms, end_ms + sheet.flash_ms)]), 0, "a m s")
            found.append(_cross(x2, y2, 7, more))
    return found


# --- the time line --------------------------------------------------------------------------------


def _split_brains(shown: lanes.Lanes, across: Callable[[float], float]) -> Iterator[str]:
    """Yields a labelled SVG bar for each period in which two nodes act as leader."""
    clipped = (shown.clip(*span) for span in timeline.split_brain_spans(shown.trace))
    for part in (span for span in clipped if span is not None):
        x0, x1 = across(part[0]), across(part[1])
        yield (
            f'<path d="M{_number(x0)} {_BOTTOM + 6:g}H{_number(x1)}" stroke="{style.VERMILLION}" '
            'stroke-width="7"/>'
        )
        middle = (x0 + x1) / 2
        yield _text(
            middle, _BOTTOM + 24, "two leaders", size=13, anchor="middle", colour=style.VERMILLION
        )


def _time_line(shown: lanes.Lanes, sheet: _Keyframes) -> list[str]:
    names = timeline.actor_names(shown.trace)
    high = (_BOTTOM - _TOP) / len(names)

    def across(at_ms: float) -> float:
        return _LEFT + (_RIGHT - _LEFT) * sheet.percent(at_ms) / 100

    def down(node: int) -> float:
        return _TOP + high * (shown.y(node) + 0.5)

    found = []
    size = min(15.0, high * 0.8)
    members = style.short_names(shown.trace.labels[: shown.trace.nodes], longest=13)
    size = min(size, 165 / max(map(len, members)))
    for number, name in enumerate(names, 1):
        said = (
            members[number - 1]
            if number <= shown.trace.nodes
            else style.plain(name if len(name) < 9 else name.split()[-1], longest=9)
        )
        found.append(_text(_LEFT - 8, down(number) + size * 0.36, said, size=size, anchor="end"))
    for span in timeline.role_spans(shown.trace):
        seen = shown.clip(span.start_ms, span.end_ms)
        if seen is None:
            continue
        x0, x1 = across(seen[0]), across(seen[1])
        appearance, half = style.ROLES[span.role], high * (0.36 if span.role == "leader" else 0.22)
        fill = "none" if span.role == "down" else appearance.colour
        dash = ' stroke-dasharray="2 3"' if span.role == "down" else ""
        found.append(
            f'<rect x="{_number(x0)}" y="{_number(down(span.node) - half)}" '
            f'width="{_number(x1 - x0)}" height="{_number(2 * half)}" fill="{fill}" '
            f'stroke="#555555" stroke-width="0.6"{dash}/>'
        )
    for mark in timeline.marks(shown.trace):
        if shown.shows(mark.at_ms) and mark.kind in ("leader", "crash"):
            x, y = across(mark.at_ms), down(mark.node)
            small = min(7.0, high * 0.4)
            found.append(_star(x, y, small) if mark.kind == "leader" else _cross(x, y, small * 0.6))
    found += _split_brains(shown, across)
    for at_ms in (shown.start_ms, (shown.start_ms + shown.end_ms) / 2, shown.end_ms):
        found.append(
            _text(across(at_ms), _BOTTOM + 42, f"{at_ms:.0f} ms", size=13, anchor="middle")
        )
    wide = _RIGHT - _LEFT
    name = sheet.rule(f"from{{transform:translateX(0px)}}to{{transform:translateX({wide:g}px)}}")
    found.append(
        f'<path d="M{_LEFT:g} {_TOP - 6:g}V{_BOTTOM + 12:g}" stroke="#000000" stroke-width="2.5" '
        f'class="a m" style="animation-name:{name};opacity:1"/>'
    )
    return found


def _legend(trace: Trace, flights: Sequence[Flight], shown: lanes.Lanes) -> list[str]:
    roles = {
        span.role for span in timeline.role_spans(trace) if shown.clip(span.start_ms, span.end_ms)
    }
    entries: list[tuple[str, str]] = [
        (_shape(role, 0, -5, 8), role) for role in style.ROLES if role in roles
    ]
    said = timeline.message_labels(trace, flights)
    for kind, sign in sorted({(f.kind, said[f.message].sign) for f in flights}):
        if not _has_label(trace, sign):
            dot = _dot(sign, ' transform="translate(0,-5)"')
            entries.append((dot, style.plain(trace.message_kinds[kind], longest=18)))
    found = []
    columns = 3
    for number, (drawn, words) in enumerate(entries[:12]):
        x, y = 500 + 155 * (number % columns), _BOTTOM + 68 + 21 * (number // columns)
        found.append(
            f'<g transform="translate({x:g},{y:g})">{drawn}{_text(16, 0, words, size=14)}</g>'
        )
    return found
