"""A user's protocol inherits nothing from the built-in protocol whose name it happens to have."""

from __future__ import annotations

from typing import Any

import pytest

import electionlab as el
from electionlab.debugger.page import name_of
from electionlab.studies.soak_testing.run import _untolerated_faults


@pytest.mark.parametrize("borrowed", ["raft", "raft_log", "paxos", "zk_recipe"])
def test_a_borrowed_name_declares_nothing(borrowed: str) -> None:
    class Own(el.UserProtocol):
        name = borrowed

        def view(self, ctx: Any) -> tuple[str, None, int]:
            return "follower", None, 0

    trace = el.Cluster(Own(2), seed=1).trace
    assert name_of(trace).lower() == borrowed.replace("_", " ")
    assert trace.epoch_text(1002) == "1002"
    assert not _untolerated_faults(Own(2))
    for table in (trace.votes, trace.answers, lambda: trace.acknowledged(within_ms=100)):
        with pytest.raises(ValueError, match=r"trace\.protocol="):
            table()
