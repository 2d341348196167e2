"""Shows what measured pings and a large table of regions cost, in CPU time.

    python bench/measured_input.py

It fails if 100,000 trials with 10,000 pings a link cost more than twice those with a formula.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import statistics
import sys
from concurrent.futures import ProcessPoolExecutor
from typing import Any

import electionlab as el

REGIONS, ROUNDS = list("abcde"), 3


def network(*, measured: bool, **more: Any) -> el.Network:
    """Returns five regions. Each direction has its own formula, or 10,000 draws from it."""
    table: dict[str, dict[str, el.delays.Delay]] = {name: {} for name in REGIONS}
    for k, (a, b) in enumerate(itertools.product(REGIONS, repeat=2)):
        delay = el.delays.lognormal(1, 1, min_ms=5 + k / 5)
        table[a][b] = el.delays.empirical(delay.sample_ms(10_000, seed=k)) if measured else delay
    return el.Network(one_way_delay_ms=table, **more)


def cpu_s(*, processes: int = 0, **sweep: Any) -> float:
    """Returns the CPU time of a sweep, including that of its worker processes."""
    start = sum(os.times()[:4])
    with ProcessPoolExecutor(processes) if processes else contextlib.nullcontext() as pool:
        el.sweep(**sweep, executor=pool, progress=False)
    return sum(os.times()[:4]) - start


def main() -> int:
    """Prints the costs, and returns the exit code."""
    pings, formula = network(measured=True), network(measured=False)
    ten = {"over": {"heartbeat_interval_ms": range(30, 80, 5)}, "trials": 10_000}
    cases: dict[str, dict[str, Any]] = {
        "one point": {"trials": 100_000},
        "ten points": ten,
        "ten points in two processes": {**ten, "processes": 2},
    }
    raft, worst = el.Raft(REGIONS), 0.0
    cpu_s(protocol=raft, trials=1)  # The imports must not count.
    for name, how in cases.items():
        ratio = statistics.median(
            cpu_s(protocol=raft, network=pings, **how)
            / cpu_s(protocol=raft, network=formula, **how)
            for _ in range(ROUNDS)
        )
        print(f"100,000 trials, {name}: pings cost {ratio:.2f} times as much as a formula")
        worst = max(worst, ratio)
    regions = {node: REGIONS[node % 5] for node in range(1, 201)}
    for name, links in (
        ("equal links", el.Network()),
        ("a table of formulas", network(measured=False, regions=regions)),
        ("a table of pings", network(measured=True, regions=regions)),
    ):
        seconds = cpu_s(protocol=el.Raft(200), network=links, trials=10)
        print(f"ten trials of 200 nodes with {name}: {seconds:.2f} s")
    return int(worst > 2)


if __name__ == "__main__":
    sys.exit(main())
