"""A Python protocol's invariants, history variable, random numbers, commands and resource."""

from __future__ import annotations

import pickle
from pathlib import Path
from typing import Any, ClassVar

import pytest

import electionlab as el


class Register(el.UserProtocol):
    """The first node leads and sends each written value to the others, which keep it in memory."""

    messages = ("Copy",)
    commands = ("Set",)
    invariants: ClassVar[dict[str, Any]] = {
        "small": lambda state: all(n.memory is None or n.value < 100 for n in state.nodes)
    }

    def memory(self, node: Any) -> dict[str, int]:
        return {"value": 0}

    def on_command(self, ctx: Any, command: Any) -> None:
        ctx.memory["value"] = command.value
        ctx.broadcast("Copy", value=command.value)

    def on_message(self, ctx: Any, sender: Any, message: Any) -> None:
        ctx.memory["value"] = message.value

    def view(self, ctx: Any) -> tuple[str, Any, int]:
        first = self.labels[0]
        return "leader" if ctx.node == first else "follower", first, 0


class Remembered(Register):
    """Its history lists the node and the value of every event."""

    invariants: ClassVar[dict[str, Any]] = Register.invariants | {
        "never 13": lambda state: all(value != 13 for _, value in state.history)
    }

    def update_history(self, history: Any, node: Any) -> Any:
        return (*(history or ()), (node.node, node.memory and node.memory["value"]))


class Dice(Register):
    """Every node throws twice when it starts, and twice for every command."""

    def memory(self, node: Any) -> dict[str, Any]:
        return {"value": 0, "thrown": []}

    def on_start(self, ctx: Any) -> None:
        ctx.memory["thrown"] += [ctx.random.getrandbits(60), ctx.random.getrandbits(60)]

    def on_command(self, ctx: Any, command: Any) -> None:
        self.on_start(ctx)


def started(protocol: el.UserProtocol, seed: int = 1, **options: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=seed, **options)
    cluster.run(until=0)
    return cluster


def broken(cluster: el.Cluster) -> list[tuple[str, Any]]:
    return [(found["invariant"], found["node"]) for found in cluster.violations]


def thrown(cluster: el.Cluster) -> list[int]:
    return [number for node in cluster.protocol.labels for number in cluster.node(node).thrown]


# --- invariants and the history ---


def test_an_invariant_is_reported_each_time_it_becomes_false() -> None:
    cluster = started(Register(["a", "b"]))
    cluster.command("a", "Set", value=99)
    cluster.run_for(50)
    assert broken(cluster) == []
    cluster.act(el.actions.at(60, el.actions.command("b", "Set", value=100)))
    assert cluster.run(until=200, stop="violation")
    assert cluster.now == 60
    cluster.run_for(50)
    assert broken(cluster) == [("small", "b")]
    for value in (1, 100):
        cluster.command("a", "Set", value=value)
        cluster.run_for(50)
    assert broken(cluster) == [("small", "b"), ("small", "a")]


def test_an_invariant_sees_labels_roles_and_copies_of_the_state() -> None:
    seen = []

    def look(state: el.protocols.ClusterState) -> bool:
        node = state.node("b")
        seen.append((state.leaders, node.role, node.leader, dict(node.memory or {})))
        (node.memory or {}).clear()
        return True

    class Watched(Register):
        invariants: ClassVar[dict[str, Any]] = {"look": look}

    cluster = started(Watched(["b", "a"]))
    assert seen[-1] == (["a"], "follower", "a", {"value": 0})
    assert cluster.node("b").memory == {"value": 0}
    cluster.crash("b")
    assert seen[-1] == (["a"], "down", None, {})


@pytest.mark.parametrize(
    "given", [[len], {"x": 1}, {"": len}, {1: len}, {str(n): len for n in range(61)}]
)
def test_malformed_invariants_are_refused(given: Any) -> None:
    with pytest.raises(ValueError, match=r"^invariants"):
        type("Bad", (Register,), {"invariants": given})(2)


def test_an_invariant_that_raises_leaves_the_cluster_at_the_event_before() -> None:
    cluster = started(Remembered(2))
    before = cluster.fingerprint, cluster.history
    with pytest.raises(TypeError):
        cluster.command(1, "Set", value="text")
    assert (cluster.fingerprint, cluster.history) == before


def test_the_history_follows_crashes_forks_undo_seek_and_replays(tmp_path: Path) -> None:
    assert el.Cluster(Remembered(2), seed=1).history is None
    cluster = started(Remembered(2))
    assert cluster.history == ((1, 0), (2, 0))
    fork = cluster.fork()
    fork.command(1, "Set", value=13)
    fork.crash(1)
    assert fork.history == ((1, 0), (2, 0), (1, 13), (1, None))
    assert (broken(fork), broken(cluster)) == ([("never 13", 1)], [])
    histories = {cluster.event_count: cluster.history}
    for value in range(20, 99):  # enough for a checkpoint
        cluster.command(2, "Set", value=value)
        histories[cluster.event_count] = cluster.history
    assert len(cluster.history) == cluster.event_count
    cluster.trace.save(tmp_path / "run.jsonl")
    assert (
        el.Cluster.load(tmp_path / "run.jsonl", protocol=Remembered(2)).history == cluster.history
    )
    assert pickle.loads(pickle.dumps(cluster)).history == cluster.history
    for event in (70, 2, 81, 64):
        cluster.seek(event)
        assert cluster.history == histories[event]
    cluster.undo()
    assert cluster.history == histories[63]


def test_a_new_trial_starts_without_a_history() -> None:
    cluster = started(Remembered(2), record=False)
    cluster._start_trial(1)
    assert cluster.history is None


def test_the_history_is_not_hashed() -> None:
    class Counted(Register):
        def update_history(self, history: Any, node: Any) -> Any:
            return object()

    assert started(Counted(2)).fingerprint == started(Register(2)).fingerprint


# --- random numbers ---


def test_random_numbers_differ_by_seed_node_restart_handler_and_draw() -> None:
    numbers = []
    for seed in (1, 2):
        cluster = started(Dice(3), seed)
        cluster.command(1, "Set")
        numbers += thrown(cluster)
        cluster.crash(1)
        cluster.restart(1)
        numbers += cluster.node(1).thrown
    assert len(set(numbers)) == len(numbers) == 20


def test_random_numbers_repeat_after_undo_fork_and_replay() -> None:
    cluster = started(Dice(2))
    fork, reseeded = cluster.fork(), cluster.fork(seed=5)
    for each in (cluster, fork, reseeded):
        each.command(1, "Set")
    expected = thrown(cluster)
    cluster.undo()
    cluster.command(1, "Set")
    assert thrown(cluster) == thrown(fork) == expected != thrown(reseeded)
    assert thrown(pickle.loads(pickle.dumps(cluster))) == expected


def test_view_cannot_draw() -> None:
    class Moody(Register):
        def view(self, ctx: Any) -> tuple[str, Any, int]:
            return ctx.random.choice(["leader", "follower"]), None, 0

    with pytest.raises(ValueError, match=r"ctx\.random"):
        started(Moody(2))
