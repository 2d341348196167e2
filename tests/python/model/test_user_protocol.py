"""Python protocols have the same runs, faults and guarantees as the built-in ones."""

from __future__ import annotations

import copy
import dataclasses
import functools
import itertools
import logging
import math
import pickle
import random
import sys
import threading
import traceback
from collections import Counter
from collections.abc import Callable, Mapping
from pathlib import Path
from types import FrameType
from typing import Any

import numpy as np
import pytest

import electionlab as el
from tests.python.cluster.random_actions import some_action
from tests.python.model.python_protocols import LeaseElection, PythonBully, PythonRaft
from tests.support import peak_memory, rows, settled, whole_state

COMPARED = ("step", "time_ns", "kind", "node", "peer", "message", "message_kind", "role", "leader",
            "epoch", "reason", "action", "other_ns", "timer", "fields")  # fmt: skip


def comparable_rows(trace: el.Trace) -> list[dict[str, Any]]:
    """The rows without notes and invariants, in which a Python port differs from the original."""
    found = (trace[i] for i in range(len(trace)))
    return [
        {k: row[k] for k in COMPARED if k in row}
        for row in found
        if row["kind"] not in ("note", "violation")
    ]


def second_leaders(cluster: el.Cluster) -> list[dict[str, Any]]:
    return [v for v in cluster.violations if v["invariant"] == "one_leader_per_epoch"]


NETWORKS = [
    el.Network(),
    el.Network(loss_probability=0.1, duplicate_probability=0.1, one_way_delay_ms=(1, 30)),
    el.Network(one_way_delay_ms=el.delays.lognormal(6, 0.5), fifo=True),
]
MACHINES = [el.Machine(), el.Machine(write_delay_ms=(1, 5), clock_drift_ppm=(-300, 300))]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("engine", "python"), [(el.Bully, PythonBully), (el.Raft, PythonRaft)], ids=["bully", "raft"]
)
@pytest.mark.parametrize("seed", range(12))
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_a_python_port_gives_the_same_run_as_the_built_in_protocol(
    engine: Any, python: Any, seed: int
) -> None:
    """Random numbers depend only on the order of messages and timers, not on the language."""
    nodes = 2 + seed % 5
    both = [
        el.Cluster(
            protocol(nodes),
            network=NETWORKS[seed % 3],
            machine=MACHINES[seed % 2],
            initial_leader=1 if seed % 4 == 3 else None,
            seed=seed,
        )
        for protocol in (engine, python)
    ]
    rng = random.Random(seed)
    for _ in range(25):
        for cluster in both:
            cluster.run(max_events=20)
        action = some_action(both[0], rng)
        for cluster in both:
            cluster.act(action)
        assert comparable_rows(both[0].trace) == comparable_rows(both[1].trace), (seed, action)
    assert second_leaders(both[0]) == second_leaders(both[1])
    metrics = [dict(cluster.metrics) for cluster in both]
    kinds = metrics[0]["messages"]["by_kind"]
    for kind in set(kinds) - set(metrics[1]["messages"]["by_kind"]):  # the engine's variants
        assert kinds.pop(kind) == {"sent": 0, "delivered": 0}
    assert metrics[0] == metrics[1]
    assert dict(both[0].fault_report) == dict(both[1].fault_report)
    assert [n.timers_due_ms for n in both[0].nodes.values()] == [
        n.timers_due_ms for n in both[1].nodes.values()
    ]
    assert [(p.at_ms, p.fields) for p in both[0].pending] == [
        (p.at_ms, p.fields) for p in both[1].pending
    ]


@pytest.mark.parametrize("seed", range(40))
@pytest.mark.parametrize("python", [PythonBully, PythonRaft])
def test_a_leader_that_crashes_at_a_random_time_is_replaced(python: Any, seed: int) -> None:
    cluster = el.Cluster(python(3 + seed % 4), seed=seed)
    assert cluster.run_until_leader(agreed=True), seed
    cluster.run_for(random.Random(seed).uniform(0, 200))
    old = cluster.leader
    cluster.crash("leader")
    new = cluster.run_until_leader(5000, agreed=True)
    assert new, (seed, new)
    assert new.node != old
    assert cluster.violations == []


def test_a_restart_with_a_lost_disk_resets_a_python_protocols_disk() -> None:
    cluster = settled(PythonRaft(3))
    cluster.crash(1)
    assert cluster.node(1).durable["current_term"] == 1
    assert cluster.node(1).memory is None
    cluster.restart(1, lose_disk=True)
    assert cluster.node(1).disk == {
        "current_term": 0,
        "voted_for": 0,
        "last_log": {"term": 0, "index": 0},
    }
    assert cluster.run_until_leader(agreed=True)


@pytest.mark.parametrize("make", [PythonBully, PythonRaft])
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_seek_fork_and_replay_work_for_a_python_protocol(make: Any, tmp_path: Path) -> None:
    cluster = el.Cluster(make(3), seed=2, network=el.Network(loss_probability=0.1))
    states = [whole_state(cluster)]
    rng = random.Random(2)
    for _ in range(120):
        if rng.random() < 0.15 and cluster.event_count >= 3:  # or the action may start nodes too
            cluster.act(some_action(cluster, rng))
        else:
            cluster.step()
        states.append(whole_state(cluster))
    for event in rng.sample(range(len(states)), 30):
        cluster.seek(event)
        assert whole_state(cluster) == states[event]
    cluster.seek(len(states) - 1)
    for other in (
        cluster.fork(),
        copy.copy(cluster),
        copy.deepcopy(cluster),
        cluster.trace.replay(),
        pickle.loads(pickle.dumps(cluster)),
    ):
        assert whole_state(other) == states[-1]
        other.run(max_events=20)
        assert whole_state(cluster) == states[-1]
    cluster.trace.save(tmp_path / "run.jsonl")
    loaded = el.Cluster.load(tmp_path / "run.jsonl", protocol=make(3))
    assert whole_state(loaded) == states[-1]
    trace = el.Trace.load(tmp_path / "run.jsonl", protocol=make(3))
    assert comparable_rows(trace) == comparable_rows(cluster.trace)
    assert pickle.loads(pickle.dumps(trace)).hash == trace.hash


@pytest.mark.parametrize(
    "protocol", [None, PythonBully(4), PythonRaft(3), el.Bully(3), "pythonbully", 3]
)
def test_loading_a_trace_of_a_python_protocol_requires_that_protocol(
    protocol: Any, tmp_path: Path
) -> None:
    cluster = settled(PythonBully(3))
    cluster.trace.save(tmp_path / "run.jsonl")
    with pytest.raises(el.types.TraceError, match="'pythonbully' written in Python with nodes=3"):
        el.Cluster.load(tmp_path / "run.jsonl", protocol=protocol)


def test_the_trace_of_a_python_protocol_opens_read_only_without_it(tmp_path: Path) -> None:
    cluster = settled(PythonBully(3))
    cluster.trace.save(tmp_path / "run.jsonl")
    with pytest.warns(UserWarning, match="read-only.*written in Python"):
        trace = el.Trace.load(tmp_path / "run.jsonl")
    assert trace.messages().equals(cluster.trace.messages())
    with pytest.raises(el.types.TraceError, match="pass the same protocol"):
        el.Trace.load(tmp_path / "run.jsonl", protocol=PythonRaft(3))


def test_a_python_protocol_is_not_confused_with_a_built_in_of_the_same_name(tmp_path: Path) -> None:
    class Impostor(PythonBully):
        name = "bully"

    settled(Impostor(3)).trace.save(tmp_path / "run.jsonl")
    with pytest.raises(el.types.TraceError, match="written in Python"):
        el.Cluster.load(tmp_path / "run.jsonl")
    assert el.Trace.load(tmp_path / "run.jsonl", protocol=Impostor(3)).protocol == "bully"


# --- every fault ----------------------------------------------------------------------------------


def test_every_fault_works_on_a_python_protocol() -> None:
    cluster = el.Cluster(
        PythonRaft(5),
        network=el.Network(
            loss_probability=0.05, duplicate_probability=0.1, reorder_probability=0.2
        ),
        machine=el.Machine(write_delay_ms=2, processing_ms=0.3, timer_lateness_ms=(0, 1)),
        seed=4,
        actions=[
            el.actions.at_random(
                el.actions.crash("random"),
                every_ms=400,
                repair_after_ms=el.delays.exponential(150),
                keep_up=3,
            ),
            el.actions.at_random(
                el.actions.pause("random"),
                every_ms=500,
                repair_after_ms=el.delays.exponential(50),
                keep_up=3,
            ),
            el.actions.at_random(
                el.actions.partition(), every_ms=600, repair_after_ms=el.delays.exponential(200)
            ),
            el.actions.at_random(
                el.actions.set_clock("random", drift_ppm=4e5),
                every_ms=900,
                repair_after_ms=el.delays.exponential(100),
            ),
            el.actions.when(el.actions.crash("trigger", restart_after_ms=50), role="candidate"),
            el.actions.when(
                el.actions.crash("trigger", restart_after_ms=50, lose_disk=True), role="leader"
            ),
        ],
    )
    cluster.run_for(8000)
    report = dict(cluster.fault_report)
    actions = report.pop("actions")
    for kind in ("crash", "restart", "pause", "resume", "partition", "heal", "set_clock"):
        assert actions[kind]["effective"] > 0, kind
    quiet = [name for name, count in report.items() if count == 0]
    assert quiet == []
    assert whole_state(cluster.trace.replay()) == whole_state(cluster)


# --- timers about single peers --------------------------------------------------------------------


class Watching(el.UserProtocol):
    """Every node has a timer for each peer. The lowest node that it trusts is its leader."""

    messages = ("Alive",)
    timers = ("beat", "suspect")
    peer_timers = ("suspect",)

    def memory(self, node: int) -> dict[str, Any]:
        return {"suspected": [], "expired": []}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.set_timer("beat", 20)
        for peer in ctx.peers:
            ctx.set_timer("suspect", (50, 60), about=peer)

    def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
        ctx.memory["expired"].append([timer, ctx.about])
        if timer == "suspect":
            ctx.memory["suspected"] = sorted({*ctx.memory["suspected"], ctx.about})
        else:
            ctx.broadcast("Alive")
            ctx.set_timer("beat", 20)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        assert ctx.about is None
        ctx.memory["suspected"] = [n for n in ctx.memory["suspected"] if n != sender]
        ctx.cancel_timer("suspect", about=sender)
        ctx.set_timer("suspect", (50, 60), about=sender)

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        trusted = [n for n in range(1, ctx.members + 1) if n not in ctx.memory["suspected"]]
        return ("leader" if trusted[0] == ctx.node else "follower", trusted[0], 0)


def test_a_detector_can_have_one_timer_per_peer(tmp_path: Path) -> None:
    cluster = el.Cluster(Watching(4), seed=3)
    cluster.run(105)
    assert list(cluster.node(1).timers_due_ms) == [
        "beat",
        "suspect about 2",
        "suspect about 3",
        "suspect about 4",
    ]
    watched = {(p.node, p.about) for p in cluster.pending if p.timer == "suspect"}
    assert len(watched) == 12
    cluster.crash(1)
    cluster.run_for(70)
    assert [n["suspected"] for n in list(cluster.nodes.values())[1:]] == [[1], [1], [1]]
    assert cluster.leader == 2
    reported = [entry for entry in cluster.node(3)["expired"] if entry[0] == "suspect"]
    assert reported == [["suspect", 1]]
    assert {entry[1] for entry in cluster.node(3)["expired"] if entry[0] == "beat"} == {None}
    expired = rows(cluster.trace, kind="timer", timer="suspect")
    assert [row["peer"] for row in expired] == [1, 1, 1]
    assert all("peer" not in row for row in rows(cluster.trace, kind="timer", timer="beat"))
    assert "node 3: its suspect timer for node 1 expires" in str(cluster.trace)

    event = cluster.fire(2, "suspect", about=4)
    assert (event.timer, event.about) == ("suspect", 4)
    [other] = [p for p in cluster.pending if (p.node, p.about, p.timer) == (2, 3, "suspect")]
    assert "timer='suspect', about=3" in repr(other)
    assert any("for node 3 expires" in line for line in cluster.peek(other))
    cluster.deliver(other)
    assert cluster.node(2)["suspected"] == [1, 3, 4]
    for bad, says in [
        ({"about": 2}, "not armed at node 2"),
        ({}, "fire.about=None: must be a node, because there is one such timer for each peer"),
        ({"about": 9}, "fire.about=9"),
    ]:
        with pytest.raises(ValueError, match=says):
            cluster.fire(2, "suspect", **bad)
    with pytest.raises(
        ValueError, match="must be left out, because this timer does not belong to a peer"
    ):
        cluster.fire(2, "beat", about=3)
    cluster.run_for(100)
    cluster.trace.save(tmp_path / "run.jsonl")
    again = el.Cluster.load(tmp_path / "run.jsonl", protocol=Watching(4))
    assert whole_state(again) == whole_state(cluster)


@pytest.mark.parametrize(
    ("call", "says"),
    [
        (lambda ctx: ctx.set_timer("suspect", 5), "about=None: must be a peer, because 'suspect'"),
        (lambda ctx: ctx.set_timer("suspect", 5, about=4), "about=4: must be a node from 1 to 3"),
        (lambda ctx: ctx.set_timer("suspect", 5, about=1), "about=1: must be an actor other than"),
        (lambda ctx: ctx.set_timer("beat", 5, about=2), "about=2: 'beat' is not in the class's"),
        (lambda ctx: ctx.cancel_timer("beat", about=2), "about=2: 'beat' is not in the class's"),
        (lambda ctx: ctx.cancel_timer("suspect"), "about=None: must be a peer, because 'suspect'"),
    ],
)
def test_a_timer_with_a_missing_or_wrong_peer_is_refused(call: Any, says: str) -> None:
    class Bad(Watching):
        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            call(ctx)

    with pytest.raises(ValueError, match=says):
        el.Cluster(Bad(3), seed=1).step()


# --- commands -------------------------------------------------------------------------------------


class Register(el.UserProtocol):
    """A register that clients write at any node, which forwards the value to the others."""

    messages = ("Value",)
    commands = ("Write", "Forget")

    def disk(self, node: int) -> dict[str, Any]:
        return {"value": None, "blank": False}

    def empty_disk(self, node: int) -> dict[str, Any]:
        return {"value": None, "blank": True}

    def on_command(self, ctx: el.protocols.NodeContext, command: el.protocols.Message) -> None:
        ctx.disk["value"] = command.fields.get("value")
        ctx.persist()
        if command.kind == "Write":
            ctx.broadcast("Value", value=command.value)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.disk["value"] = message.value
        ctx.persist()

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        return "follower", 0, 0


def test_a_command_reaches_its_handler_and_is_replayed(tmp_path: Path) -> None:
    cluster = el.Cluster(
        Register(3), seed=1, actions=[el.actions.at(50, el.actions.command(3, "Forget"))]
    )
    cluster.run(10)
    event = cluster.command(2, "Write", value=[7, {"a": None}])
    assert (event.kind, event.action, event.node) == ("action", "command", 2)
    assert cluster.node(2)["value"] == [7, {"a": None}]
    cluster.run(40)
    assert [n["value"] for n in cluster.nodes.values()] == [[7, {"a": None}]] * 3
    cluster.run(60)
    assert [n["value"] for n in cluster.nodes.values()] == [
        [7, {"a": None}],
        [7, {"a": None}],
        None,
    ]
    assert 'node 2: command Write(value [7, {"a": null}])' in str(cluster.trace)
    assert "node 3: command Forget" in str(cluster.trace)
    assert cluster.fault_report["actions"]["command"] == {"asked": 2, "effective": 2}
    assert any("command Forget" in line for line in cluster.peek(el.actions.command(1, "Forget")))
    cluster.undo()
    cluster.trace.save(tmp_path / "run.jsonl")
    again = el.Cluster.load(tmp_path / "run.jsonl", protocol=Register(3))
    assert whole_state(again) == whole_state(cluster)
    cluster.crash(1)
    with pytest.warns(el.types.UsageWarning):
        cluster.command(1, "Forget")
    assert cluster.node(1)["value"] == [7, {"a": None}]


def test_an_unknown_command_is_named() -> None:
    cluster = el.Cluster(Register(3), seed=1)
    cluster.run(10)
    state = whole_state(cluster)
    with pytest.raises(ValueError, match="command='Read': must be one of 'Write', 'Forget'"):
        cluster.command(1, "Read")
    with pytest.raises(ValueError, match=r"command\.node=4"):
        cluster.command(4, "Write")
    with pytest.raises(AttributeError, match="Write has no field 'value'"):
        cluster.command(1, "Write")
    assert whole_state(cluster) == state
    with pytest.raises(ValueError, match="this protocol takes no commands"):
        el.Cluster(PythonRaft(3), seed=1).command(1, "Write")


def test_the_protocol_defines_the_state_of_a_lost_disk() -> None:
    cluster = el.Cluster(Register(2), seed=1)
    cluster.run(10)
    cluster.command(1, "Write", value=3)
    cluster.crash(1)
    cluster.restart(1, lose_disk=True)
    assert cluster.node(1).disk == cluster.node(1).durable == {"value": None, "blank": True}
    cluster.crash(2)
    cluster.restart(2)
    assert cluster.node(2).disk["blank"] is False
    assert cluster.fault_report["disks_lost"] == 1


# --- several kinds of actors ----------------------------------------------------------------------


def stale_write(fencing: bool) -> el.Cluster:
    cluster = el.Cluster(
        LeaseElection(3, fencing=fencing), seed=11, network=el.Network(one_way_delay_ms=(2, 4))
    )
    first = cluster.run_until_leader()
    assert first
    cluster.run_for(50)
    cluster.pause(first.node)
    cluster.run_for(300)  # the lease runs out, another member gets the next one
    second = cluster.run_until_leader()
    assert second
    assert (second.node != first.node, second.epoch) == (True, first.epoch + 1)
    cluster.run_for(30)
    cluster.resume(first.node)  # its work timer fires before its lease timer
    cluster.run_for(30)
    return cluster


def test_paused_leaders_stale_write_is_accepted_without_tokens() -> None:
    cluster = stale_write(fencing=False)
    storage = cluster.node(5)
    assert (storage.kind, storage.role) == ("storage", "service")
    assert storage["stale"] >= 1
    assert storage["refused"] == 0


def test_paused_leaders_stale_write_is_refused_with_tokens() -> None:
    cluster = stale_write(fencing=True)
    assert cluster.node(5)["stale"] == 0
    assert cluster.node(5)["refused"] >= 1
    assert cluster.node(5)["written"] > 5
    tokens = [
        row["fields"]["token"] for row in rows(cluster.trace, kind="send", message_kind="Written")
    ]
    assert tokens == sorted(tokens)
    assert "its lease is over: it steps down" in str(cluster.trace)


def test_services_are_numbered_after_the_members() -> None:
    cluster = el.Cluster(LeaseElection(3, fencing=True), seed=3)
    cluster.run_until_leader(agreed=True)
    assert (cluster.protocol.nodes, len(cluster.labels)) == (3, 5)
    assert [n.kind for n in cluster.nodes.values()] == [
        "member",
        "member",
        "member",
        "lock",
        "storage",
    ]
    assert [n.role for n in list(cluster.nodes.values())[3:]] == ["service", "service"]
    assert cluster.trace.actors == 5
    assert [entry["node"] for entry in cluster.metrics["messages"]["by_node"]] == [1, 2, 3, 4, 5]
    assert {p.kind for p in cluster.pending} <= {"timer", "message"}


def test_services_keep_their_declaration_order() -> None:
    class Actors(el.UserProtocol):
        services: Mapping[str, int] = {"zebra": 2, "ant": 1}

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
            return "service", 0, 0

    cluster = el.Cluster(Actors(1), seed=1)
    assert [cluster._actor_kind(n) for n in range(1, 5)] == ["member", "zebra", "zebra", "ant"]
    with pytest.raises(ValueError, match="node=5: must be a node from 1 to 4"):
        cluster._actor_kind(5)


def test_services_can_crash_and_be_cut_off() -> None:
    cluster = el.Cluster(LeaseElection(3, fencing=True), seed=5)
    leader = cluster.run_until_leader()
    assert leader
    cluster.crash(4)  # the lock is down: the lease runs out and nobody gets the next one
    assert cluster.run(until="no_leader", within_ms=500)
    assert not cluster.run_until_leader(500)
    disk = cluster.node(4).durable
    assert disk == {"token": leader.epoch, "holder": leader.node}
    cluster.restart(4)
    again = cluster.run_until_leader(2000)
    assert again  # the same member may renew before the lock's timer expires
    assert again.epoch == leader.epoch + (again.node != leader.node)
    cluster.isolate(again.node)  # cut off from the lock, it must step down
    other = cluster.run_until_leader(0)
    assert other
    assert cluster.run(until="no_leader", within_ms=500)
    third = cluster.run_until_leader(2000)
    assert third
    assert third.node != again.node
    assert cluster.violations == []


# --- faulty handlers ------------------------------------------------------------------------------


class Fragile(el.UserProtocol):
    """Once it is armed, node 2's handlers call `spoil`, except when they replay earlier events.

    This changes options during a run, which users must not do.
    """

    messages = ("Ping",)
    timers = ("tick",)

    def __init__(self, nodes: int, spoil: Callable[[el.protocols.NodeContext], Any]) -> None:
        super().__init__(nodes)
        self.spoil = spoil
        self.armed_at_ms = math.inf

    def arm(self, cluster: el.Cluster) -> None:
        self.armed_at_ms = cluster.now

    def disarm(self) -> None:
        self.armed_at_ms = math.inf

    def armed(self, ctx: el.protocols.NodeContext) -> bool:
        return ctx.node == 2 and ctx.clock_ms >= self.armed_at_ms

    def memory(self, node: int) -> dict[str, Any]:
        return {"pings": 0}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.set_timer("tick", 10)

    def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
        ctx.memory["pings"] += 1000
        if self.armed(ctx):
            ctx.broadcast("Ping")
            self.spoil(ctx)
        ctx.broadcast("Ping")
        ctx.set_timer("tick", 10)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.memory["pings"] += 1
        if self.armed(ctx):
            self.spoil(ctx)

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        return "follower", 0, 0


class HandlerError(Exception):
    pass


def raise_error(ctx: el.protocols.NodeContext) -> None:
    raise HandlerError("the handler's own trouble")


DRIVES: dict[str, Callable[[el.Cluster], Any]] = {
    "step": lambda c: [c.step() for _ in range(20)],
    "run": lambda c: c.run(max_events=1000),
    "run_for": lambda c: c.run_for(500),
    "until": lambda c: c.run(lambda cluster: False, max_events=1000),
    "leader": lambda c: c.run_until_leader(500),
    "fire": lambda c: c.fire(2, "tick"),
    "deliver": lambda c: c.deliver(
        next(p for p in c.pending if p.kind == "message" and p.node == 2)
    ),
    "restart": lambda c: c.restart(2),
    "at": lambda c: (c.at(c.now + 0.001, el.actions.fire(2, "tick")), c.run_for(500)),
    "peek": lambda c: c.peek(el.actions.fire(2, "tick")),
}


@pytest.mark.parametrize("drive", DRIVES)
def test_a_handlers_exception_propagates_and_the_cluster_keeps_its_state(drive: str) -> None:
    protocol = Fragile(3, raise_error)
    cluster = el.Cluster(protocol, seed=1)
    cluster.run_for(37)
    if drive == "restart":
        protocol.on_restart = lambda ctx: ctx.set_timer("nothing", 1)  # type: ignore[method-assign]
        cluster.crash(2)
    twin = cluster.fork()
    state = whole_state(cluster)
    last = cluster._last_event
    protocol.arm(cluster)
    expected = ValueError if drive == "restart" else HandlerError
    with pytest.raises(expected) as error:
        DRIVES[drive](cluster)
    if drive != "restart":
        assert "raise_error" in [f.name for f in traceback.extract_tb(error.value.__traceback__)]
    protocol.disarm()
    if drive == "restart":
        del protocol.on_restart
    if drive in ("fire", "deliver", "restart", "peek"):  # refused as a whole
        assert whole_state(cluster) == state
        assert cluster._last_event == last
    elif drive == "at":
        twin.at(twin.now + 0.001, el.actions.fire(2, "tick"))
    assert len(cluster.trace._columns["step"]) == len(cluster.trace)
    twin.run(max_events=cluster.event_count - twin.event_count)
    if twin.now < cluster.now:
        twin.run(cluster.now, max_events=0)
    assert whole_state(cluster)["trace"] == whole_state(twin)["trace"]
    assert [n.memory for n in cluster.nodes.values()] == [n.memory for n in twin.nodes.values()]
    cluster.run(max_events=300)
    twin.run(max_events=300)
    assert whole_state(cluster) == whole_state(twin)
    assert whole_state(cluster.trace.replay()) == whole_state(cluster)


def test_the_redo_history_survives_a_failing_action() -> None:
    protocol = Fragile(3, raise_error)
    cluster = el.Cluster(protocol, seed=1)
    cluster.run_for(60)
    last, end = cluster._last_event, whole_state(cluster)
    cluster.undo(10)
    protocol.arm(cluster)
    with pytest.raises(HandlerError):
        cluster.fire(2, "tick")
    protocol.disarm()
    assert cluster._last_event == last
    cluster.seek(last)
    assert whole_state(cluster) == end


def test_an_unrecorded_cluster_refuses_to_continue_after_a_partial_event() -> None:
    protocol = Fragile(3, raise_error)
    cluster = el.Cluster(protocol, seed=1, record=False)
    cluster.run_for(37)
    protocol.arm(cluster)
    with pytest.raises(HandlerError):
        cluster.run_for(100)
    protocol.disarm()
    for drive in (cluster.step, cluster.run, lambda: cluster.crash(1)):
        with pytest.raises(ValueError, match="cannot undo it"):
            drive()


def test_an_observers_exception_is_raised_after_the_event_completes() -> None:
    cluster = el.Cluster(PythonRaft(3), seed=1)

    def stumble(event: el.types.Event) -> None:
        if event.step == 20:
            raise HandlerError

    end = cluster.observe(stumble)
    with pytest.raises(HandlerError):
        cluster.run_for(1000)
    assert cluster.event_count == 20
    end()
    twin = el.Cluster(PythonRaft(3), seed=1)
    twin.run(max_events=20)
    assert whole_state(cluster) == whole_state(twin)


BAD: dict[str, tuple[Callable[[el.protocols.NodeContext], Any], str]] = {
    "nobody": (lambda ctx: ctx.send(9, "Ping"), "receiver=9: must be a node from 1 to 3"),
    "zero": (lambda ctx: ctx.send(0, "Ping"), "receiver=0: must"),
    "negative": (lambda ctx: ctx.send(-1, "Ping"), "receiver=-1: must"),
    "itself": (
        lambda ctx: ctx.send(ctx.node, "Ping"),
        "receiver=2: a node may send itself at most",
    ),
    "truth": (lambda ctx: ctx.send(True, "Ping"), "receiver=True: must"),
    "text": (lambda ctx: ctx.send("1", "Ping"), "receiver='1': must"),  # type: ignore[arg-type]
    "kind": (lambda ctx: ctx.send(1, "Pong"), "kind='Pong': did you mean 'Ping'"),
    "cast": (lambda ctx: ctx.broadcast("Pong"), "kind='Pong': did you mean 'Ping'"),
    "timer": (lambda ctx: ctx.set_timer("tock", 1), "timer='tock': did you mean 'tick'"),
    "cancel": (lambda ctx: ctx.cancel_timer("tock"), "timer='tock': did you mean 'tick'"),
    "nan": (lambda ctx: ctx.set_timer("tick", math.nan), "after_ms=nan: must"),
    "endless": (lambda ctx: ctx.set_timer("tick", (1, math.inf)), "after_ms=inf: must"),
    "before": (lambda ctx: ctx.set_timer("tick", -1), "after_ms=-1: must"),
    "reversed": (lambda ctx: ctx.set_timer("tick", (5, 3)), r"after_ms=\(5, 3\): must"),
    "span": (lambda ctx: ctx.set_timer("tick", "a"), "after_ms='a': must"),  # type: ignore[arg-type]
    "huge": (lambda ctx: ctx.set_timer("tick", 1e300), "timer=.*must be a number of milli"),
    "field": (lambda ctx: ctx.broadcast("Ping", what=object()), "Ping.what=<object"),
    "field nan": (lambda ctx: ctx.broadcast("Ping", x=math.nan), "Ping.x=nan: must be finite"),
    "memory": (lambda ctx: ctx.memory.update(x=object()), "memory.x=<object"),
    "memory nan": (lambda ctx: ctx.memory.update(x=[math.nan]), "memory.x=nan: must be finite"),
    "memory inf": (lambda ctx: ctx.memory.update(x={"y": math.inf}), "memory.x.y=inf: must be fin"),
    "memory big": (
        lambda ctx: ctx.memory.update(x=2**63),
        "memory.x=9223372036854775808: must fit",
    ),
    "lock": (lambda ctx: ctx.memory.update(x=threading.Lock()), "memory.x=<unlocked"),
    "surrogate": (lambda ctx: ctx.broadcast("Ping", x="\ud800"), "UTF-8"),
}


@pytest.mark.parametrize("case", BAD)
def test_bad_effects_are_named(case: str) -> None:
    spoil, says = BAD[case]
    protocol = Fragile(3, spoil)
    cluster = el.Cluster(protocol, seed=1)
    cluster.run_for(15)
    state = whole_state(cluster)
    protocol.arm(cluster)
    with pytest.raises(ValueError, match=says):
        cluster.fire(2, "tick")
    protocol.disarm()
    assert whole_state(cluster) == state
    cluster.run_for(100)


def showing(answer: Any) -> el.UserProtocol:
    class Shows(el.UserProtocol):
        def view(self, ctx: el.protocols.NodeContext) -> Any:
            return answer

    return Shows(3)


@pytest.mark.parametrize(
    ("answer", "says"),
    [
        (None, r"view=None: must be \(role, leader, epoch\)"),
        ("follower", "view='follower'"),
        (("follower", 0), "view="),
        (("king", 0, 0), "role='king'"),
        (("down", 0, 0), "role='down'"),
        (("paused", 0, 0), "role='paused'"),
        ((3, 0, 0), "role=3"),
        (("follower", 4, 0), "view's leader=4: must be a node from 1 to 3"),
        (("follower", -1, 0), "view's leader=-1"),
        (("follower", 1.5, 0), "view's leader=1.5"),
        (("follower", "1", 0), "view's leader='1'"),
        (("follower", 0, -1), "view's epoch=-1"),
        (("follower", 0, 2**63), "view's epoch=9223372036854775808"),
        (("follower", 0, None), "view's epoch=None"),
        (("follower", 0, 0.5), "view's epoch=0.5"),
    ],
)
def test_bad_views_are_named(answer: Any, says: str) -> None:
    cluster = el.Cluster(showing(answer), seed=1)
    state = whole_state(cluster)
    with pytest.raises(ValueError, match=says):
        cluster.step()
    assert whole_state(cluster) == state


def test_a_view_may_give_none_as_the_leader() -> None:
    cluster = el.Cluster(showing(("follower", None, 0)), seed=1)
    assert cluster.step().leader is None  # type: ignore[union-attr]


def test_a_protocol_without_a_view_method_raises_not_implemented_error() -> None:
    with pytest.raises(NotImplementedError):
        el.Cluster(el.UserProtocol(3), seed=1).step()


@pytest.mark.parametrize(
    ("attributes", "says"),
    [
        ({"messages": "Ping"}, "messages='Ping': must be a tuple of names"),
        ({"messages": ("A", "A")}, "different names"),
        ({"messages": ("A", 3)}, "must be a tuple of names"),
        ({"messages": ("",)}, "must be a tuple of names"),
        ({"messages": ("a\nb",)}, "must be a tuple of names"),
        ({"timers": tuple(f"t{i}" for i in range(101))}, "at most 100"),
        ({"timers": None}, "timers=None"),
        ({"commands": "Write"}, "commands='Write': must be a tuple of names"),
        ({"timers": ("a",), "peer_timers": ("b",)}, "'b' is not in timers"),
        ({"peer_timers": "b"}, "peer_timers='b': must be a tuple of names"),
        ({"name": "\ud800"}, "must be text on one line"),
        ({"name": "two\nlines"}, "must be text on one line"),
        ({"title": 3}, "title=3"),
        ({"services": [1]}, r"services=\[1\]: must be a dict"),
        ({"services": {"lock": 0}}, r"services\['lock'\]=0: must be a whole number from 1"),
        ({"services": {"lock": 10**9}}, r"services\['lock'\]=1000000000"),
        ({"services": {"lock": True}}, r"services\['lock'\]=True"),
        ({"services": {"member": 1}}, "a name other than 'member'"),
        ({"services": {3: 1}}, "a name other than 'member'"),
    ],
)
def test_bad_class_attributes_are_named(attributes: dict[str, Any], says: str) -> None:
    bad = type("Bad", (el.UserProtocol,), attributes)
    with pytest.raises(ValueError, match=says):
        bad(3)


@pytest.mark.parametrize("nodes", [0, -1, True, "3", 2.5, None, 10_001, 10**30, math.nan])
def test_bad_number_of_nodes_is_named(nodes: Any) -> None:
    with pytest.raises(ValueError, match=r"nodes=.*: must be a whole number from 1 to 10000"):
        el.UserProtocol(nodes)


def test_an_unknown_message_field_lists_the_known_ones() -> None:
    message = el.protocols.Message("Ping", {"term": 3})
    assert message.term == 3
    with pytest.raises(AttributeError, match="Ping has no field 'trem'; it has term"):
        message.trem  # noqa: B018
    assert copy.deepcopy(message) == message
    assert pickle.loads(pickle.dumps(message)) == message


def test_handler_that_drives_its_own_cluster_is_refused() -> None:
    kept: list[el.Cluster] = []
    protocol = Fragile(3, lambda ctx: kept[0].step())
    kept.append(el.Cluster(protocol, seed=1))
    kept[0].run_for(15)
    protocol.arm(kept[0])
    for drive in (lambda: kept[0].fire(2, "tick"), lambda: kept[0].run_for(50)):
        with pytest.raises(ValueError, match="its own protocol's handlers called it"):
            drive()
    protocol.disarm()
    kept[0].run_for(50)


# --- state ----------------------------------------------------------------------------------------


@dataclasses.dataclass
class Memory:
    seen: list[int] = dataclasses.field(default_factory=list)
    best: dict[str, set[int]] = dataclasses.field(default_factory=dict)
    much: tuple[float, ...] = (1.5, 2.0)


class Mutator(el.UserProtocol):
    """Mutates every object that it receives, which must affect only its own state."""

    messages = ("Take",)

    def memory(self, node: int) -> Memory:
        return Memory()

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.memory.best["x"] = {3, 1, 2}
        if ctx.node == 1:
            mine = ctx.memory.seen
            ctx.broadcast("Take", seen=mine)
            mine.append(1)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        message.seen.append(ctx.node)
        ctx.memory.seen = message.seen

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        ctx.memory.seen.append(99)
        return "follower", 0, 0


def test_states_and_messages_are_copies() -> None:
    cluster = el.Cluster(Mutator(3), seed=1)
    cluster.run()
    assert [n["seen"] for n in cluster.nodes.values()] == [[1], [2], [3]]
    assert cluster.node(1).memory == {
        "seen": [1],
        "best": {"x": {1, 2, 3}},
        "much": (1.5, 2.0),
    }
    cluster.node(1).memory["seen"].append(5)
    assert cluster.node(1)["seen"] == [1]
    [first, _] = rows(cluster.trace, kind="send")
    assert first["fields"] == {"seen": []}


class Remembering(el.UserProtocol):
    """At each tick it compares its memory with what `copy.deepcopy` would have made of it."""

    timers = ("tick",)

    def __init__(self) -> None:
        super().__init__(1)
        self.rng = random.Random(5)
        self.left: Any = None
        self.compared = 0

    def value(self, depth: int) -> Any:
        """A random nested state, with hash collisions in sets and with shared objects."""
        numbers = [self.rng.choice((1, 8, 9, 16, 17, 24, 2**40)) for _ in range(5)]
        if depth == 0:
            return self.rng.choice([None, True, 3, 0.5, "text", set(numbers), frozenset(numbers)])
        twice = self.value(depth - 1)
        return self.rng.choice(
            [
                {"a": twice, 2: [twice, self.value(depth - 1)], (1, "b"): {}},
                (twice, twice, 7),
                Memory(numbers, {"x": set(numbers)}, twice),
            ]
        )

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.memory = self.left = self.value(3)
        ctx.set_timer("tick", 1)

    def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
        expected = copy.deepcopy(self.left)
        assert repr(ctx.memory) == repr(expected)  # also the order in a set
        assert pickle.dumps(ctx.memory) == pickle.dumps(expected)  # including shared objects
        self.compared += 1
        self.on_start(ctx)

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        return "follower", 0, 0


def test_a_handler_sees_the_state_as_deepcopy_would_copy_it() -> None:
    protocol = Remembering()
    with pytest.warns(el.types.UsageWarning, match=r"ctx\.memory"):
        el.Cluster(protocol, seed=1, record=False).run(max_events=500)
    assert protocol.compared == 499


def test_an_event_takes_few_python_calls_and_no_deepcopy() -> None:
    """Measures the cost of an event as a call count, which is the same on every machine."""
    called: Counter[str] = Counter()

    def count(frame: FrameType, what: str, _: Any) -> None:
        if what == "call":
            called[Path(frame.f_code.co_filename).stem] += 1

    cluster = el.Cluster(PythonRaft(5), seed=1, initial_leader=1)
    cluster.run(max_events=100)
    sys.setprofile(count)
    try:
        cluster.run(max_events=1000)
    finally:
        sys.setprofile(None)
    assert called["python_protocols"] > 2000  # a handler and a view for each event
    assert called["copy"] == 0
    assert called["user_protocol"] < 13_000


def test_free_text_notes_are_recorded_verbatim() -> None:
    class Noted(el.UserProtocol):
        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            ctx.note("a {} and a {0} of {{}} 100 % \\n ü")
            ctx.note(7)  # type: ignore[arg-type]

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
            return "follower", 0, 0

    cluster = el.Cluster(Noted(1), seed=1)
    cluster.run()
    notes = [row["text"] for row in rows(cluster.trace, kind="note")]
    assert notes == ["a {} and a {0} of {{}} 100 % \\n ü", "7"]
    assert cluster.trace.replay().trace.hash == cluster.trace.hash


def test_messages_are_formatted_like_built_in_ones() -> None:
    class Talker(el.UserProtocol):
        messages = ("Empty", "Full")

        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            if ctx.node == 1:
                ctx.send(2, "Empty")
                ctx.send(2, "Full", term=3, ids=[1, 2], last={"term": 1}, text="{}", none=None)

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
            return "follower", 0, 0

    cluster = el.Cluster(Talker(2), seed=1)
    cluster.run()
    reported = str(cluster.trace)
    assert "node 1 sends Empty to node 2" in reported
    full = "Full(term 3, ids [1, 2], last (term 1), text {}, none None)"
    assert f"node 1 sends {full} to node 2" in reported
    [_, row] = rows(cluster.trace, kind="send")
    assert row["fields"] == {
        "term": 3,
        "ids": [1, 2],
        "last": {"term": 1},
        "text": "{}",
        "none": None,
    }


def test_non_determinism_is_found_by_a_replay(tmp_path: Path) -> None:
    counter = itertools.count(1)  # a run does not notice state in a closure

    class Fickle(Fragile):
        def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
            ctx.set_timer("tick", 10 + next(counter))

    cluster = el.Cluster(Fickle(2, raise_error), seed=1)
    cluster.run_for(200)
    cluster.trace.save(tmp_path / "run.jsonl")
    with pytest.raises(el.types.TraceError, match=r"altered|does not match the replay"):
        el.Cluster.load(tmp_path / "run.jsonl", protocol=Fickle(2, raise_error))


def test_timers_follow_the_nodes_own_clock() -> None:
    class Clock(el.UserProtocol):
        timers = ("tick",)

        def memory(self, node: int) -> list[float]:
            return []

        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            assert ctx.peers == [n for n in range(1, ctx.members + 1) if n != ctx.node]
            assert ctx.quorum == ctx.members // 2 + 1
            ctx.set_timer("tick", 100)

        def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
            ctx.memory.append(ctx.clock_ms)

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
            return "follower", 0, 0

    fast = el.Machine(clock_offset_ms=1000, clock_drift_ppm=250_000)
    cluster = el.Cluster(Clock(2), seed=1, machines={2: fast})
    cluster.run()
    assert cluster.now == 100.0
    assert cluster.node(1).memory == [100.0]
    assert cluster.node(2).memory == [1100.0]
    assert [row["time_ns"] for row in rows(cluster.trace, kind="timer")] == [
        80_000_000,
        100_000_000,
    ]


def test_unrecorded_notes_do_not_accumulate() -> None:
    class Talker(el.UserProtocol):
        timers = ("tick",)

        def memory(self, node: int) -> list[int]:
            return [0]

        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            ctx.set_timer("tick", 1)

        def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
            ctx.memory[0] += 1
            ctx.note(f"{ctx.memory[0]} " + "x" * 1_000_000)
            ctx.set_timer("tick", 1)

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
            return "follower", 0, 0

    cluster = el.Cluster(Talker(1), seed=1, record=False)
    cluster.run_for(20)
    before = peak_memory()
    cluster.run_for(200)
    assert cluster.node(1).memory == [220]
    assert peak_memory() - before < 100_000_000  # the notes total 200 MB


class ZeroDelayTimer(el.UserProtocol):
    """After one ordinary timer, it sets a timer of 0 ms that restarts itself forever."""

    timers = ("honest", "restless")

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.set_timer("honest", 5)

    def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
        ctx.set_timer("restless", 0)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        raise AssertionError("there are none")

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        return "follower", 0, 0


def test_a_livelock_at_one_instant_ends_the_run() -> None:
    cluster = el.Cluster(ZeroDelayTimer(2), seed=1, record=False)
    with pytest.raises(RuntimeError, match=r"events at 5\.000 ms: time stands still\. Does"):
        cluster.run_for(1000)
    assert 100_000 <= cluster.event_count < 150_000
    assert cluster.now == 5.0
    assert not cluster.run(max_events=500)  # a smaller limit stops it without an error
    assert cluster.now == 5.0


def test_reading_the_trace_does_not_rerun_handlers() -> None:
    class Counted(PythonBully):
        handled = 0

        def _handle(self, *given: Any) -> Any:
            Counted.handled += 1
            return super()._handle(*given)

    cluster = el.Cluster(Counted(4), seed=5)
    cluster.run_until_leader(agreed=True)
    handled = Counted.handled
    assert handled > 10
    assert len(cluster.trace) > handled
    assert Counted.handled == handled


# --- values keep their types ----------------------------------------------------------------------


@dataclasses.dataclass
class Place:
    row: int
    column: int


SENT: dict[str, Any] = {
    "beats": {1: 2, (3, 4): "x"},
    "pair": (1, 2),
    "group": {1, 2},
    "frozen": frozenset({3}),
    "place": Place(1, 2),
    "deep": [{"a": ((1,), {2: {3}})}],
    "nothing": None,
    "number": 1.0,
}


class Sends(el.UserProtocol):
    """Node 1 sends values and then mutates them. Node 2 stores what it receives."""

    messages = ("Table",)

    def memory(self, node: int) -> dict[str, Any]:
        return {"own": SENT, "came": {}}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        if ctx.node == 1:
            later = copy.deepcopy(SENT)
            ctx.send(2, "Table", **later)
            later["deep"].append("too late")
            later["beats"].clear()

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.memory["came"] = dict(message.fields)

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        return ("follower", 0, 0)


def same(one: Any, other: Any) -> bool:
    """Whether two values are equal and have the same types, recursively."""
    return one == other and repr(one) == repr(other)


def test_messages_and_states_keep_the_types_of_their_values() -> None:
    cluster = el.Cluster(Sends(2), seed=1)
    cluster.run()
    for run in (cluster, cluster.fork(), pickle.loads(pickle.dumps(cluster))):
        assert same(run.node(2).memory["came"], SENT)
        assert same(run.node(1).memory["own"], SENT)
    cluster.node(2).memory["came"]["deep"].clear()
    assert same(cluster.node(2).memory["came"], SENT), "what is looked at is a copy"


class Bad(Sends):
    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        if ctx.node == 1:
            ctx.send(2, "Table", row=self.value)


@pytest.mark.parametrize(
    "value",
    [object(), b"x", 2**64, math.inf, lambda: 1, {1, "a"}, {"deep": [b"x"]}],
    ids=lambda value: type(value).__name__,
)
def test_an_unsupported_message_value_is_refused_when_it_is_sent(value: Any) -> None:
    protocol = Bad(2)
    protocol.value = value  # type: ignore[attr-defined]
    with pytest.raises(ValueError, match=r"Table\.row") as refused:
        el.Cluster(protocol, seed=1).run()
    frames = [entry.name for entry in refused.traceback]
    assert "on_start" in frames, "the error points to the line that sends"


def test_the_repr_of_a_protocol_shows_the_options_that_differ_from_their_defaults() -> None:
    class Voter(el.UserProtocol):
        def __init__(self, nodes: int, wait_ms: float, *, persists: bool = True) -> None:
            super().__init__(nodes)
            self.wait_ms, self.persists = wait_ms, persists

    assert repr(Voter(3, 50)) == "Voter(nodes=3, wait_ms=50)"
    assert repr(Voter(3, 50, persists=False)) == "Voter(nodes=3, wait_ms=50, persists=False)"


def ticking(act: Callable[[Any], object], at: int = 1) -> Any:
    """Returns a new class whose nodes call ``act(self)`` at their last tick, number ``at``."""

    class Base(el.UserProtocol):
        __slots__ = ("slot",)
        inherited: Any = set()  # noqa: RUF012

    class Ticking(Base):
        timers = ("tick",)
        fails_over = False

        def __init__(self, nodes: int) -> None:
            super().__init__(nodes)
            self.seen: set[int] = set()
            self.nested = {"a": ([0],)}
            self.slot = [0]
            self.array = np.zeros(2)
            self.large = [0] * 2000
            self.rng = random.Random(1)
            self.ids = itertools.count()
            self.log = logging.getLogger("ticking")

        @functools.cached_property
        def highest(self) -> int:
            return self.nodes

        def memory(self, node: int) -> int:
            return 0

        def on_start(self, ctx: Any) -> None:
            ctx.set_timer("tick", (1, 2))

        def on_timer(self, ctx: Any, timer: str) -> None:
            ctx.memory += 1
            if ctx.memory == at:
                act(self)
            else:
                self.on_start(ctx)

        def view(self, ctx: Any) -> Any:
            if ctx.memory < at:
                return "follower", None, 0
            return "leader" if ctx.node == 1 else "follower", 1, 0

    return Ticking


SHARED_CHANGES: dict[str, Callable[[Any], object]] = {
    "self.new": lambda p: setattr(p, "new", 1),
    "self.seen": lambda p: p.seen.symmetric_difference_update({1}),  # the second node undoes it
    "self.nested": lambda p: p.nested["a"][0].append(1),
    "self.slot": lambda p: setattr(p, "slot", 1),
    "self.array": lambda p: p.array.fill(1),
    "self.rng": lambda p: p.rng.random(),
    "self.ids": lambda p: next(p.ids),
    "Ticking.new": lambda p: setattr(type(p), "new", 1),
    "Base.inherited": lambda p: p.inherited.add(1),
    "of random": lambda _: random.random(),
    "of numpy.random": lambda _: np.random.rand(),  # noqa: NPY002
}


@pytest.mark.parametrize("name", SHARED_CHANGES)
def test_a_change_of_shared_state_warns_in_a_run_and_fails_a_check(name: str) -> None:
    with pytest.warns(el.types.UsageWarning, match=name) as caught:
        el.Cluster(ticking(SHARED_CHANGES[name], at=40)(2), seed=1).run_for(100)
    assert len(caught) == 1
    with pytest.raises(ValueError, match=name):
        el.check(ticking(SHARED_CHANGES[name])(2))
    with pytest.raises(ValueError, match=name):
        el.checker.check_eventually(ticking(SHARED_CHANGES[name])(2), lambda _: False)


def test_a_check_survives_that_another_thread_is_importing_numpys_generator(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delattr(np.random, "get_state")
    assert el.check(ticking(lambda _: None)(2)).exhausted


@pytest.mark.filterwarnings("error")
def test_a_handler_is_not_blamed_for_the_random_numbers_of_another_thread() -> None:
    other = threading.Thread(target=random.random)

    class Waiting(el.UserProtocol):
        def on_start(self, ctx: Any) -> None:
            other.start()
            other.join()

        def view(self, ctx: Any) -> Any:
            return "follower", None, 0

    el.Cluster(Waiting(1), seed=1).run_for(10)
    assert other.ident is not None


@pytest.mark.parametrize(
    "act", [lambda p: p.large.append(1), functools.partial(lambda _: random.random())]
)
def test_a_check_sees_the_late_changes_that_a_run_can_miss(act: Any) -> None:
    with pytest.raises(ValueError, match=r"ctx\.random"):
        el.check(ticking(act, at=40)(1), threads=2)


def test_a_check_refuses_shared_state_that_an_earlier_run_has_filled() -> None:
    own, in_class = ticking(lambda p: p.seen.add(1))(2), ticking(lambda p: p.inherited.add(1))
    for ran, checked in [(own, own), (in_class(2), in_class(2))]:
        del checked.ids  # Python 3.14 cannot copy an itertools.count
        with pytest.warns(el.types.UsageWarning):
            el.Cluster(ran, seed=1).run_for(10)
        for protocol in (checked, copy.deepcopy(checked)):
            with pytest.raises(ValueError, match=r"ctx\.memory"):
                el.check(protocol)


@pytest.mark.parametrize(
    "study",
    [
        lambda p: el.sweep(p, trials=3),
        lambda p: el.sweeps.tail(p, 1.9, experiment=el.experiments.cold_start()),
        lambda p: el.studies.soak(p, faults=5),
    ],
)
def test_studies_warn_of_shared_state(study: Any) -> None:
    protocol = ticking(lambda p: p.seen.add(1))(3)
    del protocol.array, protocol.rng, protocol.ids, protocol.log  # a sweep records the options
    with pytest.raises(el.types.UsageWarning, match=r"self\.seen"):
        study(protocol)


def test_the_script_a_logger_and_a_cached_property_are_not_shared_state() -> None:
    protocol = ticking(lambda p: p.log.debug("%s", p.highest), at=3)(2)
    protocol.cluster = cluster = el.Cluster(protocol, seed=1)
    for step in range(6):
        protocol.seen.add(step)
        protocol.drawn = type(protocol).drawn = random.random()
        cluster.step()
    assert el.check(protocol, progress=lambda _: random.random()).exhausted


@pytest.mark.parametrize(
    ("wrong", "right"),
    [
        ("on_receive", "on_message"),
        ("receive", "on_message"),
        ("onRestart", "on_restart"),
        ("initial_disk", "disk"),
        ("has_qourum", "has_quorum"),
        ("invariant", "invariants"),
    ],
)
def test_a_misspelt_handler_or_hook_is_named(wrong: str, right: str) -> None:
    value = {} if wrong == "invariant" else lambda self, ctx: None
    with pytest.warns(el.types.UsageWarning, match=f"{wrong}.* {right}"):
        type("Misspelt", (el.UserProtocol,), {"messages": ("Hello",), wrong: value})(3)


@pytest.mark.filterwarnings("error")
def test_the_helpers_of_a_handler_and_of_its_override_are_not_called_misspelt() -> None:
    class Parent(el.UserProtocol):
        def on_start(self, ctx: Any) -> None:
            self.on_ping()

        def on_ping(self) -> None: ...

    class Child(Parent):
        def on_start(self, ctx: Any) -> None:
            super().on_start(ctx)
            self.on_pong()

        def on_pong(self) -> None: ...

    Child(3)


def test_a_class_attribute_that_is_used_as_an_option_shows_the_constructor() -> None:
    class Fixed(el.UserProtocol):
        ttl_ms = 100

    remedy = r"__init__\(self, nodes, ttl_ms="
    with pytest.raises(ValueError, match=remedy):
        Fixed(3, ttl_ms=5)  # type: ignore[call-arg]
    with pytest.raises(ValueError, match=remedy):
        Fixed(3).replace(ttl_ms=5)
    with pytest.raises(ValueError, match=remedy):
        el.sweep(Fixed(3), over={"ttl_ms": [5]})
