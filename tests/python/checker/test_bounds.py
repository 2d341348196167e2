"""A bound means the same for every protocol, and an empty check never passes calmly."""

from __future__ import annotations

from typing import Any

import pytest

import electionlab as el
from electionlab.checker import Bounds, Budget, Timing


def test_two_rounds_of_ballots_show_a_broken_paxos() -> None:
    broken = el.Paxos(["a", "b", "c"], mutations=["proposes_own_value"])
    result = el.check(broken, bounds=Bounds(epoch=2, copies=1), reduction="full", threads=1)
    assert result.violated
    assert "100" not in str(result.counterexample)  # a packed ballot


class Rounds(el.UserProtocol):
    timers = ("retry",)
    ballot_base = 10

    def memory(self, node: Any) -> int:
        return 0

    def view(self, ctx: Any) -> tuple[str, None, int]:
        return "candidate", None, ctx.memory

    def on_start(self, ctx: Any) -> None:
        ctx.set_timer("retry", 100)

    def on_timer(self, ctx: Any, timer: str) -> None:
        ctx.memory = (ctx.memory // 10 + 1) * 10 + ctx.node
        self.on_start(ctx)


@pytest.mark.parametrize("make", [el.Paxos, el.MultiPaxos, el.Invitation, Rounds])
def test_the_bound_on_epochs_counts_rounds(make: Any) -> None:
    seen: set[int] = set()

    def collect(state: Any) -> bool:
        seen.update(node.epoch for node in state.nodes)
        return True

    el.check(make(2), collect, bounds=Bounds(epoch=2, copies=1, depth=5))
    assert el.Cluster(make(2), seed=1).trace.epoch_text(max(seen)) == "2.2"


@pytest.mark.parametrize("bound", ["epoch", "elections", "messages", "depth"])
@pytest.mark.parametrize(
    "more", [{}, {"faults": Budget(crashes=1)}, {"timing": Timing(tick_ms=50)}, {"search": "depth"}]
)
def test_a_bound_that_allows_no_first_step_is_an_error(bound: str, more: Any) -> None:
    with pytest.raises(ValueError, match=f"bounds.{bound}=0: allows no node"):
        el.check(el.Raft(3), bounds=Bounds(**{bound: 0}), threads=1, **more)


def test_a_check_that_ends_before_the_first_timeout_is_an_error() -> None:
    with pytest.raises(ValueError, match="until_ms=50"):
        el.check(el.Raft(3), timing=Timing(until_ms=50), threads=1)


@pytest.mark.parametrize(("bound", "value"), [("epoch", 0), ("depth", 5)])
def test_a_liveness_check_refuses_bounds_that_it_cannot_use(bound: str, value: int) -> None:
    with pytest.raises(ValueError, match=f"bounds.{bound}={value}"):
        el.checker.check_eventually(el.Raft(2), lambda _: False, bounds=Bounds(**{bound: value}))


def test_a_check_says_if_it_saw_no_leader() -> None:
    def verdict(epoch: int) -> str:
        return el.check(el.Lease(2), bounds=Bounds(epoch=epoch, depth=4), threads=1).verdict

    assert "as far as a leader" in verdict(0)
    assert "as far as a leader" not in verdict(1)


def test_a_bound_on_epochs_is_reported_if_the_protocol_has_none() -> None:
    assert "without effect: epoch <= 2" in str(el.check(el.LeLann(2), bounds=Bounds(epoch=2)))
