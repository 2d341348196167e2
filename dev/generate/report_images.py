#!/usr/bin/env python3
"""Runs every case of docs/validation/public_reports.md, and updates its numbers and images."""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path
from typing import Any

os.environ.setdefault("MPLBACKEND", "Agg")
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "bench/accuracy"))

import matplotlib.pyplot as plt
import small_png
from public_reports import CASES

from electionlab.plot.style import write_title

PAGE = Path(__file__).resolve().parents[2] / "docs/validation/public_reports.md"
IMAGES = PAGE.parents[1] / "images" / "reports"

#: For each image: the case, the start and the end of the plot (ms), and the title of each setting.
SHOWN: dict[str, tuple[str, float, float, dict[str, str]]] = {
    "one_way": (
        "cockroach#79699",
        500,
        4000,
        {
            "": "Raft: node 1 stays leader, and no answer reaches it",
            "`check_quorum`": "CheckQuorum: node 1 steps down, and then unseats every successor",
            "and `pre_vote`": "CheckQuorum and PreVote: node 3 takes over and stays",
        },
    ),
    "two_majorities": (
        "rabbitmq-server#1161",
        900,
        1400,
        {"": "Nodes 1 and 2 each see node 3: two majorities, two leaders"},
    ),
    "handover": (
        "redpanda#2606",
        990,
        1330,
        {"": "Node 2 lacks an entry: it unseats node 1, and nobody votes for it"},
    ),
}


def filled(text: str) -> str:
    """Measures every case again, and writes the result into the third cell of its row."""
    lines = text.splitlines()
    for number, line in enumerate(lines):
        name = re.match(r"\| [^|[]*\[([^]]+)\]\(", line)
        if name and name[1] in CASES:
            cells = line.split(" | ")
            cells[2] = CASES[name[1]].measured().replace("\n", "<br>")
            lines[number] = " | ".join(cells)
    return "\n".join(lines) + "\n"


def runs_of(name: str) -> str:
    """The hashes of the runs in an image. The file stores them, to reveal a stale image."""
    case, _, _, titles = SHOWN[name]
    return " ".join(CASES[case].run(setting).trace.hash for setting in titles)


def draw(name: str) -> Any:
    """Draws one run as a space-time diagram, or the roles in several runs."""
    case, start_ms, end_ms, titles = SHOWN[name]
    figure: Any
    traces = [CASES[case].run(setting).trace for setting in titles]
    if len(traces) == 1:
        figure = traces[0].plot(start_ms=start_ms, end_ms=end_ms).get_figure()
    else:
        figure, rows = plt.subplots(
            len(traces), 1, figsize=(7.5, 2.2 * len(traces)), layout="tight"
        )
        for trace, ax in zip(traces, rows, strict=True):
            trace.plot_roles(ax=ax, start_ms=start_ms, end_ms=end_ms)
    for ax, title in zip(figure.axes, titles.values(), strict=True):
        write_title(ax, title)
    return figure


def main() -> None:
    PAGE.write_text(filled(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
    for name in SHOWN:
        path = IMAGES / f"{name}.png"
        small_png.write_figure(draw(name), path, runs_of(name), dpi=100, bbox_inches="tight")


if __name__ == "__main__":
    main()
