#!/usr/bin/env python3
"""Draws the rooms of the engine and of the package, from what their files really import.

It writes docs/pictures/rooms.svg, which docs/architecture.md shows. An arrow goes from a room to
one that it uses; where a room reaches another by way of a third, there is none. With --check
nothing is written, and the exit status is 1 if the picture is out of date.
"""

from __future__ import annotations

import html
import sys
from pathlib import Path

import check_layers

ROOT = Path(__file__).resolve().parents[1]
PICTURE = ROOT / "docs/pictures/rooms.svg"

#: What each room is for, in a user's words; the last ones are those of the engine in C++.
WORDS = {
    "cli": "I type commands",
    "studies": "what the papers measured",
    "museum": "documented bugs",
    "classroom": "cases, exercises, homework",
    "real": "and with real servers?",
    "checker": "in every order of events?",
    "sweeps": "over thousands of runs?",
    "look": "let me see it",
    "cluster": "run it, break it, go back",
    "bindings": "Python meets the engine",
    "catalog": "each protocol, ready to run",
    "debugger": "branches and snapshots",
    "check": "every order of events",
    "sweep": "trials, seeds, threads",
    "sim": "clock, network, faults, trace",
    "protocols": "one pair of files each",
    "services": "leases, locks, resources",
    "detectors": "who is suspected",
    "node": "the contract of a protocol",
    "core": "ids, time, chance",
}
_CPP = list(WORDS)[list(WORDS).index("bindings") :]
_WIDE, _HIGH, _GAP, _ROW = 178, 40, 18, 76

Uses = dict[str, set[str]]


def uses(root: Path) -> Uses:
    """Which rooms each room uses."""
    found: Uses = {room: set() for room in WORDS}
    package = root / "python/electionlab"
    for path in check_layers._files(package, {".py"}):
        inside = path.relative_to(package)
        parts = inside.with_suffix("").parts
        if inside.as_posix() == check_layers.HATCH or parts[0].startswith("__"):
            continue
        for _, target, _ in check_layers._imports(path, ("electionlab", *parts)):
            if target.startswith("electionlab."):
                room = target.split(".")[1]
                found.setdefault(parts[0], set()).add({"_core": "bindings"}.get(room, room))
    for path in check_layers._files(root / "cpp", check_layers._CPP_SUFFIXES):
        room = check_layers._cpp_room(path.relative_to(root).as_posix())
        text = path.read_text(encoding="utf-8")
        if "EL_DECLARE(" in text:  # it calls the protocols by their names, without their headers
            found[room].add("protocols")
        for _, included in check_layers._includes(text):
            target = included.strip('"<>').split("/")
            if target[0] == "electionlab" and len(target) > 2:
                found.setdefault(room, set()).add(target[1])
    return {room: {used for used in each if used != room} for room, each in found.items()}


def _reached(room: str, found: Uses) -> set[str]:
    return {far for near in found[room] for far in {near, *_reached(near, found)}}


def arrows(found: Uses) -> Uses:
    """The same without what a room reaches by way of another."""
    return {
        room: each - {far for near in each for far in _reached(near, found)}
        for room, each in found.items()
    }


def _rows(found: Uses) -> list[list[str]]:
    """The rooms from top to bottom, each right below the last that uses it.

    An arrow that passes a row has a place of its own there: "check>node".
    """
    depth = dict.fromkeys(found, 0)
    for _ in found:
        users = {room: [o for o, used in found.items() if room in used] for room in found}
        depth = {room: max((depth[o] + 1 for o in users[room]), default=0) for room in found}
    rows: list[list[str]] = [[] for _ in range(max(depth.values()) + 1)]
    for room, each in found.items():
        rows[depth[room]].append(room)
        for used in sorted(each):
            for passed in rows[depth[room] + 1 : depth[used]]:
                passed.append(f"{room}>{used}")
    return rows


def _places(rows: list[list[str]], found: Uses) -> dict[str, tuple[float, float]]:
    """The middle of each room's upper edge; near those that use it."""
    width = max(map(len, rows)) * (_WIDE + _GAP) + _GAP
    at: dict[str, tuple[float, float]] = {}
    for number, row in enumerate(rows):

        def wanted(name: str) -> float:
            room, passing, _ = name.partition(">")
            above = [room] if passing else [user for user, used in found.items() if name in used]
            return sum(at[user][0] for user in above) / len(above) if above else width

        row.sort(key=wanted)
        for k, name in enumerate(row):
            x = width / 2 + (k - (len(row) - 1) / 2) * (_WIDE + _GAP)
            at[name] = x, _GAP + number * _ROW
    return at


def _arrow(points: list[tuple[float, float]]) -> str:
    """A line down through these points, which are the upper edges of rows."""
    (x, y), *further = points
    path, y = f"M{x:g},{y + _HIGH:g}", y + _HIGH
    for to_x, to_y in further:
        middle = (y + to_y) / 2
        path += f" C{x:g},{middle:g} {to_x:g},{middle:g} {to_x:g},{to_y:g}"
        if (to_x, to_y) != further[-1]:  # straight through the row that it passes
            path += f" V{to_y + _HIGH:g}"
            to_y += _HIGH
        x, y = to_x, to_y
    return f'<path d="{path}" marker-end="url(#tip)"/>'


def drawing(found: Uses) -> str:
    """The picture as SVG."""
    shown = arrows(found)
    rows = _rows(shown)
    at = _places(rows, shown)
    lines, boxes = [], []
    for name, (x, y) in at.items():
        if ">" in name:
            continue
        for used in sorted(shown[name]):
            passed = [place for way, place in at.items() if way == f"{name}>{used}"]
            lines.append(_arrow([(x, y), *passed, at[used]]))
        colour = "#d9ecf7" if name in _CPP else "#fdebc8"
        boxes.append(
            f'<rect x="{x - _WIDE / 2:g}" y="{y:g}" width="{_WIDE}" height="{_HIGH}" rx="5" '
            f'fill="{colour}" stroke="#555"/>'
            f'<text x="{x:g}" y="{y + 16:g}" font-weight="bold">{name}</text>'
            f'<text x="{x:g}" y="{y + 31:g}">{html.escape(WORDS.get(name, ""))}</text>'
        )
    width = max(map(len, rows)) * (_WIDE + _GAP) + _GAP
    height = len(rows) * _ROW - (_ROW - _HIGH) + 2 * _GAP
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width:g} {height:g}" '
        f'width="{width:g}" font-family="sans-serif" font-size="12" text-anchor="middle">',
        '<defs><marker id="tip" viewBox="0 0 6 6" refX="5" refY="3" markerWidth="6" '
        'markerHeight="6" orient="auto"><path d="M0,0 L6,3 L0,6 z" fill="#555"/></marker></defs>',
        f'<rect width="{width:g}" height="{height:g}" fill="#fff"/>',
        f'<g fill="none" stroke="#555" stroke-width="1.2">{"".join(lines)}</g>',
        *boxes,
        "</svg>",
    ]) + "\n"  # fmt: skip


def main() -> int:
    text = drawing(uses(ROOT))
    if PICTURE.is_file() and PICTURE.read_text(encoding="utf-8") == text:
        return 0
    if "--check" in sys.argv[1:]:
        print(f"{PICTURE.relative_to(ROOT)} is out of date: run dev/rooms.py")
        return 1
    PICTURE.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
