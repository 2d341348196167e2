"""Runs the scripts of docs/validation/timeout_studies.md, and checks one against Raft Refloated.

Usage: python timeout_studies.py FOLDER

FOLDER is a local copy of raw/ from github.com/heidihoward/ocaml-raft-data. The command prints the
Kolmogorov-Smirnov distances to all 36 curves in it, which takes about half a minute.
"""

from __future__ import annotations

import contextlib
import dataclasses
import heapq
import io
import random
import re
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from scipy.stats import ks_2samp

PAGE = Path(__file__).resolve().parents[2] / "docs/validation/timeout_studies.md"
RULES = ("org", "fixed", "expo", "combo")
RANGES = ((150, 151), (150, 155), (150, 175), (150, 200), (150, 300), (12, 24), (25, 50), (50, 100),
          (100, 200))  # fmt: skip


def run_script(containing: str) -> dict[str, Any]:
    """Runs the page's imports and the one script that contains a text. Returns its variables."""
    imports, *scripts = re.findall(r"```python\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.S)
    (script,) = (script for script in scripts if containing in script)
    variables: dict[str, Any] = {}
    with contextlib.redirect_stdout(io.StringIO()):
        exec(imports + script, variables)
    return variables


@dataclasses.dataclass
class _Node:
    term: int = 0
    voted: bool = False
    candidate: bool = False
    granted: int = 0
    refused: int = 0
    factor: int = 1
    deadline_ms: float = 0.0


def _reference_trial(rule: str, low: int, high: int, refuse: bool, rng: random.Random) -> float:
    nodes = [_Node() for _ in range(5)]
    # Each event has a time, a kind, a receiver, a sender and a term.
    events: list[tuple[float, str, int, int, int]] = []

    def set_timer(now: float, i: int) -> None:
        node = nodes[i]
        short = node.candidate and rule in ("fixed", "combo")
        node.deadline_ms = now + node.factor * rng.uniform(*(23, 46) if short else (low, high))
        heapq.heappush(events, (node.deadline_ms, "timer", i, i, 0))

    def send(now: float, kind: str, sender: int, receiver: int) -> None:
        while (delay := rng.gauss(5, 3)) <= 0:
            pass
        heapq.heappush(events, (now + delay, kind, receiver, sender, nodes[sender].term))

    for i in range(5):
        set_timer(0.0, i)
    while True:
        now, kind, i, sender, term = heapq.heappop(events)
        node = nodes[i]
        steps_down = term > node.term and node.candidate
        if term > node.term:
            node = nodes[i] = _Node(term, deadline_ms=node.deadline_ms)
        if steps_down:
            set_timer(now, i)
        if kind == "timer" and now == node.deadline_ms:
            doubles = rule in ("expo", "combo") and node.refused >= 2
            nodes[i] = _Node(node.term + 1, True, True, 1, 0, node.factor * (2 if doubles else 1))
            set_timer(now, i)
            for peer in range(5):
                if peer != i:
                    send(now, "request", i, peer)
        elif kind == "request":
            may_win = term == node.term and sender != 4  # the last node's log is too short
            grants = may_win and not node.voted and not (refuse and steps_down)
            if grants:
                node.voted = True
                set_timer(now, i)
            send(now, "granted" if grants else "refused", i, sender)
        elif node.candidate and term == node.term:
            node.granted += kind == "granted"
            node.refused += kind == "refused"
            if node.granted == 3:
                return now - rng.uniform(0, low / 2)


def reference(rule: str, low: int, high: int, *, refuse: bool, trials: int = 2000) -> list[float]:
    """The failover times in ms of Raft Refloated's experiment, simulated without the engine.

    With `refuse`, a candidate that steps down for a vote request of a newer term refuses that
    request, as in the authors' simulator. Without it, the node may vote, as in the Raft paper.
    """
    rng = random.Random(1)
    return [_reference_trial(rule, low, high, refuse, rng) for _ in range(trials)]


def distances(folder: Path) -> pd.DataFrame:
    """The KS distances between the lab, the reference model and the authors' trials."""
    failover_times, rows = run_script("class Refloated")["failover_times"], {}
    for low, high in RANGES:
        for rule in RULES:
            # Their times are rounded down to whole milliseconds.
            theirs = np.loadtxt(folder / rule / f"{low}-{high}results.log", delimiter=",")[:, 0]
            lab = failover_times(rule, low, high)
            votes, refuses = (reference(rule, low, high, refuse=r) for r in (False, True))
            rows[f"{low}-{high}", rule] = {
                "lab, theirs": ks_2samp(np.floor(lab), theirs).statistic,
                "lab, reference that votes": ks_2samp(lab, votes).statistic,
                "reference that refuses, theirs": ks_2samp(np.floor(refuses), theirs).statistic,
            }
    return pd.DataFrame(rows).T


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    print(distances(Path(sys.argv[1])).round(3).to_string())
