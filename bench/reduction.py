"""Measures what the checker's reduction saves, for the table in docs/guides/checker.md.

Usage: python bench/reduction.py [ROW ...], where rows are numbered from 1.
"""

from __future__ import annotations

import sys
import time
from typing import Any

import electionlab as el

#: A search gives up after this many states.
MAX_STATES = 18_000_000
#: The protocol, the network, the numbers of terms, elections and values, and the initial leader.
ROWS: list[tuple[Any, str, int, int | None, int, int | None]] = [
    (el.RaftLog(3), "multiset", 2, None, 0, None),
    (el.RaftLog(3), "duplicating", 2, None, 0, None),
    (el.RaftLog(3), "duplicating", 2, 1, 2, 1),
    (el.RaftLog(5), "multiset", 1, 1, 0, None),
    (el.RaftLog(5), "duplicating", 1, 1, 0, None),
    (el.Raft(3), "multiset", 2, None, 0, None),
    (el.Raft(3), "duplicating", 2, None, 0, None),
    (el.Raft(5), "multiset", 1, 2, 0, None),
    (el.Raft(5), "duplicating", 1, 2, 0, None),
]


def measure(row: int, reduction: str) -> str:
    """Runs the search of one row, and returns its size and cost in words."""
    protocol, network, terms, elections, values, leader = ROWS[row - 1]
    began = time.process_time()
    result = el.check(
        protocol,
        faults=el.checker.Budget(crashes=1),
        bounds=el.checker.Bounds(
            epoch=terms, elections=elections, copies=1, states=MAX_STATES, memory_bytes=None
        ),
        commands=[el.actions.command("leader", "Propose", value=value) for value in range(values)],
        initial_leader=leader,
        network=network,
        symmetry=True,
        drop_stale=True,
        reduction=reduction,
        threads=1,
        progress=False,
    )
    if result.violated:
        raise SystemExit(str(result))
    return (
        f"{'' if result.exhausted else 'more than '}{result.states:,} states, "
        f"{time.process_time() - began:.1f} CPU s, {result.peak_bytes / 1e6:.0f} MB"
    )


if __name__ == "__main__":
    for number in map(int, sys.argv[1:] or range(1, len(ROWS) + 1)):
        print(number, *ROWS[number - 1])
        for name in ("full", "none"):
            print(f"  {name:9}{measure(number, name)}", flush=True)
