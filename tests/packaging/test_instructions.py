"""Pins the instruction counts of fixed workloads, which machine load cannot affect.

The test fails if a change makes the engine slower or faster. To update the counts, copy the output
of `python bench/fixed_work.py`.
"""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path
from types import ModuleType

import pytest

from electionlab import _core

#: The exact number of events or states, and the instruction count with gcc 12 -O3.
PINNED = {
    "heartbeats of Raft, 5 nodes": (100_000, 35_603_521),
    "heartbeats of Raft, 100 nodes": (100_000, 54_621_349),
    "2,000 trials, Figure 16": (47_112, 22_921_047),
    "2,000 trials, Figure 16 with loss": (47_368, 27_582_158),
    "2,000 trials, Figure 16 with slow machines": (83_745, 73_593_983),
    "2,000 trials, Raft": (57_334, 26_845_194),
    "2,000 trials, Raft with loss": (57_391, 31_578_121),
    "2,000 trials, Raft with etcd's rules": (81_513, 63_335_051),
    "2,000 trials, RaftLog": (57_334, 120_025_179),
    "2,000 trials, Bully": (46_402, 27_128_637),
    "franklin, 1000 nodes": (4_000, 4_255_039),
    "franklin, 10000 nodes": (40_000, 46_815_133),
    "peterson, 1000 nodes": (4_000, 3_182_778),
    "peterson, 10000 nodes": (40_000, 34_733_711),
    "hirschberg_sinclair, 1000 nodes": (4_000, 3_732_802),
    "hirschberg_sinclair, 10000 nodes": (40_000, 42_491_680),
    "itai_rodeh, 1000 nodes": (4_000, 4_115_854),
    "itai_rodeh, 10000 nodes": (40_000, 43_433_727),
    "checker, Raft, 3 nodes, 9 steps": (3_139, 11_662_609),
}
#: Two runs differ by 0.03 %, which is Python's share; other versions of it, of the C library and of
#: gcc 12 itself may add some more.
SAME_COMPILER = 0.06
OTHER_COMPILER = 0.5


def fixed_work() -> ModuleType:
    file = Path(__file__).parents[2] / "bench" / "fixed_work.py"
    spec = importlib.util.spec_from_file_location("fixed_work", file)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return module


def test_instruction_counts_match_the_pinned_values() -> None:
    work = fixed_work()
    try:
        counted = work.count()
    except work.Missing as reason:
        pytest.skip(f"instructions are not counted: {reason}")
    compiler = work.compiled_by(Path(str(_core.__file__)))
    allowed = SAME_COMPILER if compiler == "gcc 12" else OTHER_COMPILER
    assert [c.name for c in counted] == list(PINNED)
    wrong = []
    for c in counted:
        done, instructions = PINNED[c.name]
        assert c.done == done, f"{c.name}: {c.done} {c.unit}s, not {done}: other work"
        if abs(c.instructions / instructions - 1) > allowed:
            wrong.append(f"{c.name}: {c.instructions}, pinned {instructions}")
    assert not wrong, f"more than {allowed:.0%} off (engine by {compiler}): " + "; ".join(wrong)
    each = {c.name: c.instructions / c.done for c in counted}
    for ring in work.RINGS:
        assert each[f"{ring}, 10000 nodes"] < 2 * each[f"{ring}, 1000 nodes"]
