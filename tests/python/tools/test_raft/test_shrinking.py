"""Shrinking removes what a failure does not need, in few trials."""

from __future__ import annotations

import random
import sys
from pathlib import Path
from typing import Any

import pytest

from electionlab.checker.shrinking import ddmin
from electionlab.tools.test_raft import shrinking
from electionlab.tools.test_raft.program import Program
from electionlab.tools.test_raft.script import Script, ViolationError


def test_a_sweep_keeps_only_the_needed_moves_in_far_fewer_trials_than_ddmin() -> None:
    needed = {*random.Random(1).sample(range(99), 25), 99}
    trials = []

    def fails(some: Any) -> Any:
        trials[-1] += 1
        return some if needed <= set(some) else None

    for shrink in (shrinking._remove_stretches, ddmin):
        trials.append(0)
        assert shrink(list(range(100)), fails) == sorted(needed), "seed 1"
    assert 2 * trials[0] < trials[1], "seed 1"


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_a_proposal_is_removed_although_a_later_append_carries_it(tmp_path: Path) -> None:
    handler = "    def on_append_entries(self, sender, message):\n"
    text = Path(__file__).with_name("raft.py").read_text(encoding="utf-8")
    node = tmp_path / "node.py"
    node.write_text(text.replace(handler, handler + "        assert not message.entries[1:]\n", 1))
    with Program([sys.executable, node]) as program:
        script = Script(program, 0, record=True)
        script.elect(1, [2])
        script.propose(1, 5)
        script.wait(1)
        with pytest.raises(ViolationError):
            script.deliver(script.matching(1, 2)[-1])
        cluster, finished = shrinking.shrunk(script.cluster, program._replicas)
    assert finished
    assert sum(step.request["op"] == "propose" for step in cluster.history.steps()) == 2
