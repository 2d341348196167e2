"""No default silently replaces a value of a protocol that is written in Python."""

from __future__ import annotations

import re
from typing import Any

import numpy as np
import pytest

import electionlab as el
from tests.python.model.python_protocols import PythonRaft


class Polling(el.UserProtocol):
    """All nodes send heartbeats. At each check, a node follows the highest that is not overdue."""

    messages = ("Alive",)
    timers = ("heartbeat", "check")
    heartbeat_interval_ms = 100

    def __init__(self, nodes: int, timeout_ms: float = 300, check_ms: float = 100) -> None:
        super().__init__(nodes)
        self.timeout_ms, self.check_ms = timeout_ms, check_ms

    def memory(self, node: int) -> Any:
        return {"due_ms": {}, "leader": None}

    def view(self, ctx: Any) -> Any:
        return "leader" if ctx.memory["leader"] == ctx.node else "follower", ctx.memory["leader"], 0

    def on_start(self, ctx: Any) -> None:
        ctx.memory["leader"] = ctx.initial_leader
        self.on_timer(ctx, "heartbeat")
        ctx.set_timer("check", self.check_ms)

    def on_message(self, ctx: Any, sender: int, message: Any) -> None:
        ctx.memory["due_ms"][sender] = ctx.clock_ms + self.timeout_ms

    def on_timer(self, ctx: Any, timer: str) -> None:
        if timer == "heartbeat":
            ctx.broadcast("Alive")
            ctx.set_timer(timer, self.heartbeat_interval_ms)
        else:
            alive = [node for node, due_ms in ctx.memory["due_ms"].items() if ctx.clock_ms < due_ms]
            ctx.memory["leader"] = max([ctx.node, *alive])
            ctx.set_timer(timer, self.check_ms)


class Renames(Polling):
    def __init__(self, nodes: int, timeout: float = 300, check: float = 100) -> None:
        super().__init__(nodes, timeout, check)


class PassesOn(Polling):
    def __init__(self, nodes: int, **options: Any) -> None:
        super().__init__(nodes, **options)


class RenamesNodes(Polling):
    def __init__(self, n: int = 5, timeout_ms: float = 300) -> None:
        super().__init__(n, timeout_ms)


class Converts(Polling):
    def __init__(self, nodes: int, timeout: float = 1) -> None:
        super().__init__(nodes)
        self.timeout = timeout * 1000


class MakesRange(Polling):
    def __init__(self, nodes: int, timeout: float = 300) -> None:
        super().__init__(nodes)
        self.timeout = (timeout, 1.5 * timeout)


@pytest.mark.parametrize(
    ("protocol", "over", "lost"),
    [
        (Renames(3, timeout=1000), {"nodes": [3]}, r"timeout_ms=1000: \w+ 300 "),
        (PassesOn(3, timeout_ms=1000), {"nodes": [3]}, r"timeout_ms=1000: \w+ 300 "),
        (RenamesNodes(9), {"timeout_ms": [500]}, r"=9: \w+ 5 "),
        (Converts(3), {"nodes": [3]}, r"timeout=1000: \w+ 1000000 "),
    ],
    ids=["renamed", "passed on", "renamed nodes", "converted twice"],
)
def test_a_sweep_warns_of_an_argument_that_it_loses(protocol: Any, over: Any, lost: str) -> None:
    with pytest.warns(el.types.UsageWarning) as caught:
        el.sweep(protocol, over, trials=1)
    assert re.search(lost, str(caught[0].message))


@pytest.mark.parametrize(
    ("protocol", "changes"),
    [
        (Polling(3, timeout_ms=1000), {"check_ms": 50}),
        (Renames(3, timeout=1000), {"timeout": 500}),
        (Renames(3, timeout=1000), {"timeout": 300, "check": 100}),
        (Converts(3), {"timeout": 2}),
        (MakesRange(3), {"timeout": 500}),
    ],
    ids=repr,
)
def test_a_change_that_loses_nothing_does_not_warn(protocol: Any, changes: Any) -> None:
    el.sweep(protocol, [changes], trials=1)  # Warnings are errors.
    cluster = el.Cluster(protocol, options={2: changes}, resource=el.Resource(), seed=1)
    assert cluster.run_until_leader()


def test_view_must_not_read_the_clock() -> None:
    class Expiring(Polling):
        def view(self, ctx: Any) -> Any:
            return super().view(ctx) if ctx.clock_ms < 100 else ("follower", None, 0)

    with pytest.raises(ValueError, match=r"ctx\.clock_ms"):
        el.Cluster(Expiring(1), seed=1).run_for(1000)


def test_a_handler_can_pass_on_a_shifted_clock() -> None:
    class Ahead(Polling):
        def on_timer(self, ctx: Any, timer: str) -> None:
            ctx.clock_ms += self.timeout_ms  # All heartbeats then look overdue.
            super().on_timer(ctx, timer)

    cluster = el.Cluster(Ahead(2), seed=1)
    cluster.run_for(1000)
    assert cluster.acting_leaders == [1, 2]


@pytest.mark.parametrize("check_ms", [200, 500])
def test_the_crash_falls_in_any_phase_of_a_timer_that_is_slower_than_the_heartbeat(
    check_ms: float,
) -> None:
    result = el.sweep(Polling(2, check_ms=check_ms), trials=300)
    assert result["agreed_ms"].mean() == pytest.approx(300 + check_ms / 2, rel=0.05)


def test_with_an_initial_leader_the_crash_stays_close_to_the_actions() -> None:
    class Declared(PythonRaft):
        heartbeat_interval_ms = 50
        usual_leader = "any"

    pause = el.actions.pause("follower", resume_after_ms=600)
    own, built_in = (el.sweep(kind(3), actions=[pause], trials=40) for kind in (Declared, el.Raft))
    assert np.median(own["agreed_ms"]) == pytest.approx(np.median(built_in["agreed_ms"]), rel=0.05)


def test_a_restarted_initial_leader_does_not_lead_without_an_election() -> None:
    cluster = el.Cluster(Polling(3), initial_leader=1, seed=1)
    cluster.crash(1)
    cluster.run_for(1000)
    cluster.restart(1)
    assert cluster.acting_leaders == [3]
