"""The default experiment of a sweep, its name in the result, and trials that measure nothing."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.protocols.catalog import PROTOCOLS
from tests.python.model.python_protocols import PythonRaft

EVERY_PROTOCOL = {name: cls(5) for name, cls in PROTOCOLS.items() if not cls.library} | {
    f"preset {name}": preset.make(5) for name, preset in el.presets.items()
}


class Lowest(el.UserProtocol):
    """The lowest node that was heard in the last round leads. It ignores the initial leader."""

    messages = ("Alive",)
    timers = ("round",)

    def memory(self, node: int) -> dict[str, Any]:
        return {"leader": None, "heard": node}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.broadcast("Alive")
        ctx.set_timer("round", 300)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.memory["heard"] = min(ctx.memory["heard"], sender)

    def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
        ctx.memory.update(leader=ctx.memory["heard"], heard=ctx.node)
        self.on_start(ctx)

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int | None, int]:
        leader = ctx.memory["leader"]
        return "leader" if leader == ctx.node else "follower", leader, 0


def test_etcds_recipe_fails_over_when_the_session_expires() -> None:
    # The last keep-alive was up to a third of the 60 s session before the crash.
    took_ms = el.sweep(el.EtcdRecipe(5), trials=200)["agreed_ms"]
    assert 39_000 < took_ms.min() < 42_000
    assert 58_000 < took_ms.max() < 62_000


def test_each_swept_protocol_gets_the_default_that_it_has_alone() -> None:
    protocols = [el.Raft(5), el.EtcdRecipe(5), el.Zab(5)]
    together = el.sweep(el.ChangRoberts(5), {"protocol": protocols}, trials=1)
    alone = [el.sweep(protocol, trials=1).points[0].id for protocol in protocols]
    assert [point.id for point in together.points] == alone
    with pytest.warns(el.types.UsageWarning, match="raft fails over.*paxos elects only once"):
        mixed = el.sweep(el.Raft(5), {"protocol": ["raft", "paxos"]}, trials=1)
    assert mixed.experiment == "leader_crash(), cold_start()"


def test_a_python_protocol_elects_unless_it_declares_and_obeys_a_usual_leader() -> None:
    class Declared(PythonRaft):
        usual_leader = "highest"

    class Ignored(Lowest):
        usual_leader = "highest"

    for kind, leader in (PythonRaft, None), (Declared, 3), (Ignored, None), (Lowest, None):
        result = el.sweep(kind(3), trials=5)
        assert result.cluster(0, 0).config["initial_leader"] == leader
        assert ("is elected" in repr(result)) == (leader is None)
    assert ((result["agreed_ms"] > 290) & (result["agreed_ms"] <= 600)).all()

    class Once(Lowest):
        fails_over = False

    assert el.sweep(Once(3), trials=1).experiment == "cold_start()"


@pytest.mark.parametrize("kind", ["leader_crash", "pause", "partition"])
def test_the_default_leader_is_one_that_would_lead(kind: str) -> None:
    raft = el.Raft(5, priorities=[10, 10, 10, 80, 100])
    fault = getattr(el.experiments, kind)(**{} if "crash" in kind else {"lasting_ms": 10_000})
    result = el.sweep(raft, experiment=fault, trials=30)
    assert set(result["old_leader"]) <= {4, 5}
    assert np.isfinite(result["elected_ms"]).all()


def test_a_timeout_policy_that_ranks_the_nodes_decides_who_leads() -> None:
    class HighestFirst(el.TimeoutPolicy):
        def timeout(self, state: Any, node: Any) -> Any:
            return 400 - 50 * node.rank

    result = el.sweep(el.Raft(list("abc"), timeout_policy=HighestFirst()), trials=3)
    assert set(result["old_leader"]) == {"c"}


def test_an_elected_leader_fails_over_as_in_a_cluster_that_has_run_for_long() -> None:
    raft = el.Raft(5, priorities=[100, 50, 50, 50, 50])
    late = el.experiments.leader_crash(initial_leader=None, warm_up_ms=3000)
    default, long_run = (
        el.sweep(raft, experiment=e, trials=300)["agreed_ms"] for e in (None, late)
    )
    assert np.median(default) == pytest.approx(np.median(long_run), rel=0.05)


def test_unmeasured_trials_cause_one_warning_with_their_number() -> None:
    early = el.experiments.leader_crash(heartbeat_interval_ms=200, initial_leader=1)
    with pytest.warns(el.types.UsageWarning) as caught:
        result = el.sweep(Lowest(3), {"nodes": [2, 3]}, experiment=early, trials=20)
    count = np.count_nonzero(result.column("measured") == 0)
    assert 0 < count == sum(result.unmeasured) < 40
    assert len(caught) == 1
    assert str(caught[0].message).startswith(f"{count} of 40 trials")
    assert f"{count} not measured" in repr(result)


def test_a_result_names_its_experiment(tmp_path: Path) -> None:
    pause = el.experiments.pause(lasting_ms=400)
    result = el.sweep(el.Raft(3), experiment=pause, trials=50)
    result.to_parquet(tmp_path / "result.parquet")
    back = el.sweeps.Sweep.read_parquet(tmp_path / "result.parquet")
    for text in (result.experiment, repr(result), result._repr_html_(), back.experiment):
        assert "pause(lasting_ms=400)" in text
    swept = el.sweep(el.Raft(3), {"experiment.at": [0.0, 0.5]}, trials=1)
    assert (swept.experiment, swept[1].experiment) == ("leader_crash(...)", "leader_crash(at=0.5)")


def test_a_result_shows_that_actions_ran_beside_its_experiment() -> None:
    second_crash = el.actions.at(1000, el.actions.crash("leader"))
    assert "actions" in repr(el.sweep(el.Raft(5), actions=[second_crash], trials=5))
    assert "actions" not in repr(el.sweep(el.Raft(5), trials=5))


@pytest.mark.parametrize("name", EVERY_PROTOCOL)
def test_the_default_initial_leader_would_have_stayed_the_leader(name: str) -> None:
    protocol = EVERY_PROTOCOL[name]
    if protocol.about["fails_over"]:
        leader = el.experiments.leader_crash()._leader_at_start(protocol, {})
        cluster = el.Cluster(protocol, initial_leader=leader, seed=1, record=False)
        cluster.run(5000)
        assert cluster.leader == leader
