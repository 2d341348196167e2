"""The name of a protocol changes no result.

With common random numbers, a trial's seed does not depend on the name, so results must be equal.
"""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.protocols.catalog import PROTOCOLS


class Ranked(el.UserProtocol):
    """The best live node leads. A node's timeout grows with its distance from the best."""

    messages = ("Heartbeat",)
    timers = ("timeout", "heartbeat")
    best = 1

    def __init__(self, nodes: int, heartbeat_interval_ms: float = 50) -> None:
        super().__init__(nodes)
        self.heartbeat_interval_ms = heartbeat_interval_ms

    def memory(self, node: int) -> dict[str, Any]:
        return {"leader": None}

    def view(self, ctx: Any) -> tuple[str, int | None, int]:
        return "leader" if ctx.memory["leader"] == ctx.node else "follower", ctx.memory["leader"], 0

    def follow(self, ctx: Any, leader: int | None) -> None:
        ctx.memory["leader"] = leader
        ctx.cancel_timer("heartbeat")
        ctx.set_timer("timeout", 150 + 100 * abs(ctx.node - self.best))

    def on_start(self, ctx: Any) -> None:
        if ctx.initial_leader == ctx.node:
            self.on_timer(ctx, "heartbeat")
        else:
            self.follow(ctx, ctx.initial_leader)

    def on_timer(self, ctx: Any, timer: str) -> None:
        ctx.memory["leader"] = ctx.node
        ctx.broadcast("Heartbeat")
        ctx.set_timer("heartbeat", self.heartbeat_interval_ms)

    def on_message(self, ctx: Any, sender: int, message: Any) -> None:
        if abs(sender - self.best) < abs(ctx.node - self.best):
            self.follow(ctx, sender)


def variant(cls: type, **attributes: Any) -> Any:
    return type("Variant", (cls,), attributes)(3)


def trials(protocol: Any, experiment: Any = None, count: int = 3) -> dict[str, Any]:
    result = el.sweep(
        protocol, experiment=experiment, trials=count, threads=1, common_random_numbers=True
    )
    names = "from_ms old_leader leader agreed_ms elapsed_ms split_brain_ms messages lower_bounds"
    return {name: result[name] for name in names.split()}


@pytest.mark.parametrize("name", [name for name, cls in PROTOCOLS.items() if not cls.library])
@pytest.mark.filterwarnings("ignore:.*violated an invariant")
def test_a_renamed_copy_of_a_protocol_gives_the_same_trials(name: str) -> None:
    # The engine still knows the copy by its old name. tests/cpp/api renames one there.
    cls = PROTOCOLS[name]
    about = cls.about | dict.fromkeys(("name", "base_name", "family", "title"), "another")
    copy = variant(cls, name="another", about=about)
    faults = [el.experiments.pause(), el.experiments.partition()] if about["fails_over"] else []
    for experiment in (None, *faults):
        np.testing.assert_equal(trials(copy, experiment), trials(cls(3), experiment))


@pytest.mark.parametrize("name", ["bully", "paxos", "kubernetes_lease"])
def test_a_python_protocol_may_have_the_name_of_a_built_in_one(name: str) -> None:
    np.testing.assert_equal(trials(variant(Ranked, name=name)), trials(Ranked(3)))


@pytest.mark.parametrize(
    ("best", "declared"), [(1, "unknown"), (3, "unknown"), (1, "lowest"), (3, "highest")]
)
def test_a_protocol_and_its_mirror_image_fail_over_equally_fast(best: int, declared: str) -> None:
    result = trials(variant(Ranked, best=best, usual_leader=declared), count=30)
    assert set(result["old_leader"]) == {best}
    # Node 2 waits 250 ms from a heartbeat that is 25 ms old on average, and two delays add 15 ms.
    assert result["agreed_ms"].mean() == pytest.approx(240, abs=9)
