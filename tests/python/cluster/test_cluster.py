"""Running and inspecting a cluster: each method has its documented effect."""

from __future__ import annotations

import contextlib
import copy
import functools
import pickle
import pydoc
import signal
import subprocess
import sys
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el
from tests.support import ENGINE, messages_in_flight, settled, whole_state
from tests.waiting import DEADLINE_S, ctrl_c_after, ctrl_c_raises, read_until, wait_until

# --- running --------------------------------------------------------------------------------------


def test_step_returns_one_event_with_named_fields() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    events = [cluster.step() for _ in range(40)]
    assert [e.step for e in events if e] == list(range(1, 41))
    assert cluster.event_count == cluster._last_event == 40
    kinds = {e.kind for e in events if e}
    assert {"start", "timer", "deliver"} <= kinds
    for event in events:
        assert event is not None
        assert event.at_ms <= cluster.now
        assert 1 <= event.node <= 3
        if event.kind == "deliver":
            assert event.message > 0
            assert 1 <= event.sender <= 3
            assert event.message_kind in cluster.trace.message_kinds
            assert f"message_kind='{event.message_kind}'" in repr(event)
        else:
            assert (event.message, event.message_kind, event.sender) == (-1, "", None)
        assert (event.timer != "") == (event.kind == "timer")
        assert (event.reason, event.action) == ("", "")
        assert event.role in ("follower", "candidate", "leader")
    drop = cluster.drop(messages_in_flight(cluster)[0])
    assert (drop.kind, drop.reason) == ("drop", "by_hand")
    crash = cluster.crash(2)
    assert (crash.kind, crash.action, crash.role, crash.node) == ("action", "crash", "down", 2)
    for name in dir(el.types.Event):
        if not name.startswith("_"):
            assert getattr(el.types.Event, name).__doc__, name
    for name in dir(el.types.PendingEvent):
        if not name.startswith("_"):
            assert getattr(el.types.PendingEvent, name).__doc__, name


def test_run_stops_at_the_given_time() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    assert cluster.run(400.5) is False
    assert cluster.now == 400.5
    assert cluster.pending[0].at_ms > 400.5
    assert cluster.run(cluster.now) is False
    assert cluster.run(np.float64(401)) is False
    assert cluster.now == 401.0
    events = cluster.event_count
    cluster.run_for(49.25)
    assert cluster.now == 450.25
    assert cluster.event_count > events
    with pytest.raises(
        ValueError, match=r"until=450: must not be in the past; the time is now 450.25 ms"
    ):
        cluster.run(450)


def test_run_stops_after_max_events() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    assert cluster.run(max_events=17) is False
    assert cluster.event_count == 17
    cluster.run(max_events=0)
    assert cluster.event_count == 17
    now = cluster.now
    cluster.run(100_000, max_events=5)
    assert cluster.event_count == 22
    assert now <= cluster.now < 100_000
    cluster.run_for(100_000, max_events=3)
    assert cluster.event_count == 25


def test_run_stops_when_a_condition_holds() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    seen: list[int] = []

    def candidate(c: el.Cluster) -> bool:
        assert c is cluster
        seen.append(c.event_count)
        return any(node.role == "candidate" for node in c.nodes.values())

    assert cluster.run(candidate) is True
    assert seen == list(range(cluster.event_count + 1))
    assert [n.role for n in cluster.nodes.values()].count("candidate") == 1
    events = cluster.event_count
    assert cluster.run(candidate) is True  # holds already
    assert cluster.event_count == events
    assert cluster.run(lambda c: False, max_events=10) is False
    assert cluster.event_count == events + 10


@pytest.mark.parametrize("until", ["elected", "agreed"])
@pytest.mark.parametrize(
    "name", ["Bully", "Ring", "Raft", "MultiPaxos", "Zab", "ZkRecipe", "Lease"]
)
def test_a_word_ends_a_run_at_the_stage_that_a_sweep_reports(name: str, until: str) -> None:
    result = el.sweep(getattr(el, name)(5), experiment=el.experiments.partition(), trials=1)
    cluster, cut_ms = result.cluster(0, 0), result.column("from_ms")[0]
    while cluster.now > cut_ms:
        cluster.undo()
    assert cluster.run(until)
    assert cluster.now - cut_ms == pytest.approx(result.column(f"{until}_ms")[0])


def test_run_stops_at_a_named_outcome() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    assert cluster.run(until="no_leader")
    assert cluster.event_count == 0
    assert cluster.run(until="elected")
    assert len(cluster.acting_leaders) == 1
    assert not cluster.agreed
    assert cluster.run(until="agreed")
    assert cluster.agreed
    assert [n.leader for n in cluster.nodes.values()] == 3 * [cluster.leader]
    cluster.at(cluster.now + 100, el.actions.crash("leader"))
    assert cluster.run(until="no_leader", within_ms=1000)
    assert len(cluster.acting_leaders) == 0
    assert not cluster.run(until="violation", within_ms=500)
    split = settled(el.Bully(4), one_leader_at_a_time=True)
    split.partition([1, 2], [3, 4])
    assert split.run(until="violation", within_ms=5000)
    assert split.violations[-1]["invariant"] == "one_leader_at_a_time"
    assert len(split.acting_leaders) == 2


@pytest.mark.parametrize("protocol", ENGINE)
def test_run_until_leader_returns_the_leader(protocol: Any) -> None:
    cluster = el.Cluster(protocol(4), seed=3)
    assert cluster.leader is None
    assert "no leader" in repr(cluster)
    leader = cluster.run_until_leader()
    assert isinstance(leader, el.types.Leader)
    assert leader
    assert leader.node == cluster.leader
    assert leader.at_ms == cluster.now
    assert cluster.node(leader.node).role == "leader"
    assert leader.epoch == cluster.node(leader.node).epoch
    assert f"leader={leader.node}" in repr(cluster)
    assert vars(cluster.run_until_leader()) == vars(leader)
    agreed = cluster.run_until_leader(agreed=True)
    assert agreed
    assert {n.leader for n in cluster.nodes.values()} == {cluster.leader}
    now = cluster.now
    for node in range(1, 5):
        cluster.crash(node)
    nobody = cluster.run_until_leader(250)
    assert isinstance(nobody, el.types.NoLeader)
    assert not nobody
    assert nobody.reason == "no leader is possible: no node is up"
    assert nobody.at_ms == cluster.now == now + 250


def test_no_leader_gives_a_reason() -> None:
    two = el.Cluster(el.Raft(2), seed=1)
    assert two.run_until_leader()
    two.crash("leader")
    assert "only 1 of 2 nodes is up, and a leader needs 2" in str(two.run_until_leader(100))
    short = el.Cluster(el.Raft(3), seed=1).run_until_leader(20)
    assert short.reason == "no leader within 20 ms: no node has run for election yet"  # type: ignore[union-attr]
    few = el.Cluster(el.Raft(3), seed=1).run_until_leader(max_events=4)
    assert few.reason == "no leader within 4 events"  # type: ignore[union-attr]


# --- manual control of messages and timers --------------------------------------------------------


def in_flight() -> el.Cluster:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run(lambda c: len(messages_in_flight(c)) == 2)
    return cluster


def test_pending_lists_the_upcoming_events() -> None:
    cluster = in_flight()
    cluster.at(900, el.actions.crash(2))
    pending = cluster.pending
    assert [p.at_ms for p in pending] == sorted(p.at_ms for p in pending)
    assert {p.kind for p in pending} == {"message", "timer", "action"}
    for entry in pending:
        if entry.kind == "message":
            assert entry.fields == {"term": 1, "last_log": {"term": 0, "index": 0}}
            assert entry.sent_ms == cluster.now
            assert (entry.message_kind, entry.timer) == ("RequestVote", "")
        elif entry.kind == "timer":
            assert entry.at_ms == cluster.node(entry.node).timers_due_ms[entry.timer]
            assert (entry.message, entry.sent_ms) == (-1, None)
        else:
            assert entry.fields == {"action": "crash", "node": 2}
            assert entry.at_ms == 900
    while cluster.pending and cluster.now < 900:
        first = cluster.pending[0]
        event = cluster.step()
        assert event is not None
        assert event.at_ms == first.at_ms
        if first.kind == "message":
            assert (event.node, event.message) == (first.node, first.message)


@pytest.mark.parametrize("given", ["number", "entry"])
def test_a_message_can_be_delivered_dropped_duplicated_or_delayed(given: str) -> None:
    cluster = in_flight()
    first, second = messages_in_flight(cluster)

    def name(entry: el.types.PendingEvent) -> Any:
        return entry if given == "entry" else entry.message

    now = cluster.now
    event = cluster.deliver(name(second))
    assert (event.kind, event.node, event.message) == ("deliver", second.node, second.message)
    assert cluster.now == now
    assert cluster.node(second.node)["voted_for"] == second.sender
    assert second.message not in [p.message for p in messages_in_flight(cluster)]
    cluster.delay(name(first), 40)
    moved = next(p for p in cluster.pending if p.message == first.message)
    assert moved.at_ms == pytest.approx(first.at_ms + 40)
    cluster.duplicate(name(first))
    copies = [p for p in cluster.pending if p.message == first.message]
    assert len(copies) == 2
    dropped = cluster.drop(name(copies[0]))
    assert dropped.reason == "by_hand"
    assert len([p for p in cluster.pending if p.message == first.message]) == 1
    cluster.drop(name(copies[1]))
    with pytest.raises(ValueError, match=f"message={first.message}: is not in flight"):
        cluster.drop(name(first))


def test_a_timer_can_be_fired_manually() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run(max_events=3)
    event = cluster.fire(2, "election")
    assert (event.kind, event.node, event.timer, event.role) == (
        "timer",
        2,
        "election",
        "candidate",
    )
    timer = next(p for p in cluster.pending if p.kind == "timer" and p.node == 3)
    assert cluster.fire(timer).node == 3
    timer = next(p for p in cluster.pending if p.kind == "timer" and p.node == 1)
    assert cluster.deliver(timer).role == "candidate"
    assert cluster.now == 0.0
    message = messages_in_flight(cluster)[0]
    for wrong in (
        lambda: cluster.fire(message),
        lambda: cluster.drop(timer),
        lambda: cluster.fire(timer, "election"),
        lambda: cluster.fire(1),
    ):
        with pytest.raises(ValueError, match="must be"):
            wrong()


def test_an_adversary_can_prevent_every_election() -> None:
    """Dropping every vote request prevents a leader for as long as the adversary likes."""
    cluster = el.Cluster(el.Raft(3), seed=1)
    for _ in range(300):
        for message in messages_in_flight(cluster):
            cluster.drop(message)
        cluster.step()
    assert cluster.leader is None
    assert cluster.metrics["epochs_won"] == 0
    assert cluster.metrics["epochs_with_candidates"] > 5
    assert cluster.run_until_leader()


# --- inspection -----------------------------------------------------------------------------------


def test_a_node_exposes_its_fields_by_name() -> None:
    cluster = settled(el.Raft(3))
    leader = cluster.node(cluster.leader)  # type: ignore[arg-type]
    assert (leader.role, leader.kind, leader.epoch) == ("leader", "member", 1)
    assert leader["current_term"] == leader.disk["current_term"] == 1
    assert len(leader["votes"]) >= 2
    assert leader.clock_ms == cluster.now
    assert list(leader.timers_due_ms) == ["heartbeat"]
    assert [n.node for n in cluster.nodes.values()] == [1, 2, 3]
    assert cluster.node(np.int64(2)) == cluster.node(2)
    with pytest.raises(KeyError, match=r"'trem': .*his node has current_term, voted_for"):
        leader["trem"]
    assert cluster._view(leader.node) == ("leader", leader.node, 1)
    assert len(cluster.live_members) == 3


def test_metrics_and_reports_are_tables() -> None:
    cluster = settled(el.Raft(3))
    before = dict(cluster.metrics)
    cluster.crash("leader")
    cluster.run_until_leader(agreed=True)
    after = cluster.metrics
    assert after["leader_changes"] == before["leader_changes"] + 1
    assert after["elapsed_ms"] == cluster.now
    assert after["messages"]["sent"] > before["messages"]["sent"]
    assert len(after["failovers"]) == 1
    [failover] = cluster.failovers
    assert failover.by_fault
    assert failover.successor == cluster.leader
    assert failover.agreed_ms == pytest.approx(cluster.now - failover.lost_ms)
    assert cluster.fault_report["actions"]["crash"] == {"asked": 1, "effective": 1}
    with pytest.warns(el.types.UsageWarning):
        cluster.heal()
    assert cluster.fault_report["actions"]["heal"] == {"asked": 1, "effective": 0}
    assert "<table>" in after._repr_html_()
    assert after["seed"] == cluster.fault_report["seed"] == cluster.seed == 7
    assert "leader_changes" in after._repr_html_()
    assert f"<td>{cluster.leader}</td>" in cluster._repr_html_()


def test_observers_see_every_event_until_they_are_removed() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    heard: list[int] = []
    also: list[str] = []
    leave = cluster.observe(lambda e: heard.append(e.step))
    leave_too = cluster.observe(lambda e: also.append(e.kind))
    cluster.step()
    cluster.run(max_events=10)
    cluster.run_for(400)
    cluster.crash(1)
    cluster.run_until_leader()
    cluster.run(lambda c: False, max_events=3)
    assert heard == list(range(1, cluster.event_count + 1))
    assert len(also) == cluster.event_count
    assert "action" in also
    leave()
    count = len(heard)
    cluster.step()
    assert len(heard) == count
    assert len(also) == cluster.event_count
    leave_too()
    leave_too()
    cluster.step()
    cluster.run(max_events=5)
    assert len(also) == cluster.event_count - 6
    plain = el.Cluster(el.Raft(3), seed=1)
    plain.run(max_events=10)
    assert "step" not in vars(plain)


def test_an_observer_may_act_but_not_undo() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1)

    def assassin(event: el.types.Event) -> None:
        if event.kind != "action" and event.role == "leader":
            cluster.crash(event.node, restart_after_ms=100)

    leave = cluster.observe(assassin)
    cluster.run_for(3000)
    leave()
    assert cluster.metrics["leaderships"] > 5
    assert cluster.fault_report["actions"]["crash"]["effective"] == cluster.metrics["leaderships"]
    assert whole_state(cluster.trace.replay()) == whole_state(cluster)
    state = whole_state(cluster)
    cluster.step()
    cluster.undo()
    assert whole_state(cluster) == state
    cluster.observe(lambda e: cluster.undo())
    with pytest.raises(ValueError, match="cannot go back while a run is in progress"):
        cluster.run_for(100)


def test_the_seed_determines_the_run_and_is_reported() -> None:
    one = el.Cluster(el.Raft(5))
    two = el.Cluster(el.Raft(5))
    assert one.seed != two.seed
    again = el.Cluster(el.Raft(5), seed=one.seed)
    for cluster in (one, again):
        cluster.run_for(1000)
    assert one.trace.hash == again.trace.hash
    assert f"seed={one.seed}" in repr(one)
    sequence = np.random.SeedSequence(5)
    assert (
        el.Cluster(el.Raft(3), seed=sequence).seed
        == el.Cluster(el.Raft(3), seed=np.random.SeedSequence(5)).seed
        != el.Cluster(el.Raft(3), seed=np.random.SeedSequence(6)).seed
    )


def test_star_import_and_reprs_suit_an_interactive_shell() -> None:
    assert set(el.__all__) <= set(dir(el))
    assert len(set(el.__all__)) == len(el.__all__)
    space: dict[str, Any] = {}
    exec("from electionlab import *", space)
    assert set(el.__all__) <= set(space)
    assert "np" not in space
    assert {"Raft", "Bully", "Ring", "Cluster"} <= set(el.__all__)
    for name in dir(el.Cluster):
        if not name.startswith("_"):
            assert getattr(el.Cluster, name).__doc__, name
    assert repr(el.Raft(5)) == "Raft(nodes=5)"
    assert repr(el.Raft(3, election_timeout_ms=(10, 20), heartbeat_interval_ms=5)) == (
        "Raft(nodes=3, election_timeout_ms=(10, 20), heartbeat_interval_ms=5)"
    )
    assert "election_timeout_ms: Range of the election timeout" in (el.Raft.__doc__ or "")
    assert repr(el.actions.crash(3)) == "crash(node=3)"
    assert repr(el.delays.exponential(3)) == "exponential(mean_ms=3.0)"
    assert (
        repr(el.delays.normal(9, 2, min_ms=1))
        == "normal(mean_ms=9.0, deviation_ms=2.0, min_ms=1.0)"
    )


ACTIONS = [
    el.actions.crash(3),
    el.actions.crash("leader", restart_after_ms=5.5, lose_disk=True),
    el.actions.restart("random", lose_disk=True),
    el.actions.pause(1, resume_after_ms=3),
    el.actions.resume(1),
    el.actions.partition([1, 2], [3]),
    el.actions.cut(1, 2),
    el.actions.cut([1, 2], 3, both_ways=True),
    el.actions.heal(1, [2, 3]),
    el.actions.heal(),
    el.actions.set_link(el.Link(loss_probability=0.5, one_way_delay_ms=(1, 2), fifo=True)),
    el.actions.set_link(
        el.Link(one_way_delay_ms=el.delays.lognormal(6, 0.5)), 1, 2, both_ways=True
    ),
    el.actions.set_clock(2, offset_ms=-3.5, drift_ppm=100),
    el.actions.slow(1, 2.5),
    el.actions.slow("leader", (1, 2)),
    el.actions.set_disk(1, el.delays.normal(9, 2, min_ms=1)),
    el.actions.set_disk(1, el.delays.empirical([1, 2, 5])),
    el.actions.deliver(4),
    el.actions.drop(4),
    el.actions.duplicate(4),
    el.actions.delay(4, 2.5),
    el.actions.fire(1, "election"),
    el.actions.fire(1, "suspect", about=2),
    el.actions.deliver("RequestVote", 1, 2),
    el.actions.drop("RequestVote", receiver="leader"),
    el.actions.delay("RequestVoteReply", 5, 1),
    el.actions.duplicate(4, copy=1),
    el.actions.send("RequestVote", "leader", [1, 2], term=3),
    el.actions.isolate("leader"),
    el.actions.isolate([1, 2, "leader"]),
    el.actions.tick("leader", 30),
    el.actions.set_timer(1, "election", 5),
    el.actions.set_options(2, pre_vote=True),
    el.actions.set_state(2, current_term=3, voted_for=1),
    el.actions.start(3, after_ms=5),
    el.actions.command(1, "Write"),
    el.actions.command("leader", "Write", value=[1, {"a": None}], text="x'y"),
    el.actions.command(1, "Write", **{"class": 1, "two words": 2}),
    el.actions.at(5, el.actions.crash(3)),
    el.actions.at(
        5, el.actions.when(el.actions.pause("trigger"), role="candidate", node=2, occurrence=3)
    ),
    el.actions.when(el.actions.drop(3), message="RequestVoteReply"),
    el.actions.at_random(
        el.actions.crash("random"), every_ms=400, repair_after_ms=(1, 2), keep_up=3, seed=4
    ),
    el.actions.at_random(
        el.actions.partition(), every_ms=el.delays.pareto(3, 1.5), repair_after_ms=False
    ),
    el.actions.at_random(el.actions.cut(), every_ms=(5, 9), from_ms=1, until_ms=100),
]


@pytest.mark.parametrize("action", ACTIONS, ids=repr)
def test_repr_of_an_action_is_the_call_that_makes_it(action: el.actions.Action) -> None:
    again = eval(repr(action), {**vars(el.actions), **vars(el.delays), "Link": el.Link})
    assert type(again) is el.actions.Action
    assert again == action


def test_events_with_the_same_content_are_equal() -> None:
    one, other = (el.Cluster(el.Raft(3), seed=1) for _ in range(2))
    events, same = ([c.step() for _ in range(30)] for c in (one, other))
    assert events == same
    assert len({*events, *same}) == 30
    assert events[3] != events[4]
    assert events[0] != "start"
    assert one.pending == other.pending
    assert len({*one.pending, *other.pending}) == len(one.pending)
    assert one.pending[0] != one.pending[1]
    ring = el.Cluster(el.Ring(3), seed=1, initial_leader=3).step()
    bully = el.Cluster(el.Bully(3), seed=1, initial_leader=3).step()
    assert ring == bully  # regardless of the protocol


def test_engine_internals_are_not_exposed() -> None:
    cluster = settled(el.Raft(3))
    names = dir(cluster)
    assert {"run", "crash", "command", "fork", "trace", "metrics", "violations"} <= set(names)
    assert not {"run_engine", "trace_copy", "node_fields", "leader_id", "now_ns"} & set(names)
    page = pydoc.render_doc(el.Cluster)
    assert not [
        word for word in ("run_engine", "trace_copy", "forked", "Overloaded") if word in page
    ]


class Counting(el.Cluster):
    """A subclass of Cluster with an addition of its own."""

    def twice(self) -> int:
        return 2 * self.event_count


class MyRaft(el.Raft):
    """A subclass of Raft with an addition of its own."""

    def words(self) -> str:
        return "mine"


def test_subclasses_are_preserved(tmp_path: Path) -> None:
    cluster = Counting(MyRaft(3), seed=5)
    cluster.label = "a"  # type: ignore[attr-defined]
    cluster.run(200)
    for other in (cluster.fork(), copy.copy(cluster), pickle.loads(pickle.dumps(cluster))):
        assert type(other) is Counting
        assert (other.twice(), other.label) == (2 * cluster.event_count, "a")
        assert other.protocol.words() == "mine"
        assert whole_state(other) == whole_state(cluster)
    protocol = pickle.loads(pickle.dumps(MyRaft(3, retry_interval_ms=20)))
    assert (type(protocol), protocol) == (MyRaft, MyRaft(3, retry_interval_ms=20))
    assert copy.deepcopy(el.Raft(3)) == el.Raft(3)
    cluster.trace.save(tmp_path / "run.jsonl")
    loaded = Counting.load(tmp_path / "run.jsonl")
    assert type(loaded) is Counting
    assert loaded.twice() == cluster.twice()


def test_a_run_call_that_executes_no_event_keeps_the_redo_history() -> None:
    cluster = settled(el.Raft(3))
    cluster.run_for(100)
    last, end = cluster._last_event, whole_state(cluster)
    cluster.undo(5)
    assert cluster.run_until_leader()
    assert cluster.run_until_leader(agreed=True)
    assert cluster.run(cluster.now) is False
    assert cluster.run(max_events=0) is False
    assert cluster.run(until="elected")
    assert cluster._last_event == last
    cluster.seek(last)
    assert whole_state(cluster)["trace"] == end["trace"]
    cluster.undo(5)
    assert cluster.run(cluster.now + 1, max_events=0) is False
    assert cluster._last_event >= cluster.event_count


# --- threads and signals --------------------------------------------------------------------------


def test_two_clusters_run_in_two_threads() -> None:
    def work(seed: int, out: dict[int, str]) -> None:
        cluster = el.Cluster(el.Raft(5), seed=seed)
        cluster.run(max_events=60_000)
        out[seed] = cluster.trace.hash

    alone: dict[int, str] = {}
    together: dict[int, str] = {}
    for seed in range(4):
        work(seed, alone)
    threads = [threading.Thread(target=work, args=(seed, together)) for seed in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert together == alone


@pytest.mark.parametrize("protocol", [el.Ring, el.ZkLock, el.ZkRecipe])
def test_a_cluster_outlives_the_threads_that_ran_it(protocol: Any) -> None:
    """These protocols keep memory per thread, which MinGW may free before it is cleaned up."""
    alone, passed_on = (el.Cluster(protocol(5), seed=1) for _ in range(2))
    for _ in range(30):
        alone.run(max_events=10)
        thread = threading.Thread(target=passed_on.run, kwargs={"max_events": 10})
        thread.start()
        thread.join()
    assert whole_state(passed_on) == whole_state(alone)


def test_a_second_thread_cannot_run_a_cluster_during_a_callback() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)

    def condition(_: el.Cluster) -> bool:
        if cluster.event_count < 4:
            return False
        assert pool.submit(lambda: cluster.event_count).result() == 4
        with pytest.raises(ValueError, match="another thread"):
            pool.submit(cluster.run, lambda c: c.event_count > 8).result()
        return True

    with ThreadPoolExecutor(1) as pool:
        assert cluster.run(condition)
        pool.submit(cluster.undo, 1).result()
    assert cluster.event_count == 3


def test_other_threads_keep_running_but_cannot_use_a_running_cluster() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, record=False)
    calls = (lambda: cluster.pending, lambda: cluster.node(1), cluster.fork, cluster.step)

    def refusal(call: Any) -> str:
        try:
            call()
        except ValueError as error:
            return str(error)
        return ""

    def try_every_call() -> set[str]:
        try:
            return {wait_until(functools.partial(refusal, call), "it is refused") for call in calls}
        finally:
            signal.raise_signal(signal.SIGINT)

    with ctrl_c_raises(), ThreadPoolExecutor(1) as pool:
        with contextlib.suppress(KeyboardInterrupt):
            refusals = pool.submit(try_every_call)
            cluster.run(max_events=10**12)
        (message,) = refusals.result()
    assert "another thread is running it" in message
    assert cluster.pending


@pytest.mark.parametrize(
    "make",
    [
        lambda: el.Cluster(el.Raft(5), seed=1),
        lambda: el.Cluster(el.Raft(5), seed=1, record=False),
        lambda: el.Cluster(el.Bully(1500), seed=1, record=False),
    ],
    ids=["recorded", "unrecorded", "large"],
)
def test_an_interrupt_ends_a_run_and_loses_nothing(make: Any) -> None:
    cluster = make()
    with ctrl_c_after(cpu_s=0.25), pytest.raises(KeyboardInterrupt):
        cluster.run(max_events=10**9)
    events = cluster.event_count
    assert 0 < events < 10**9
    cluster.run(max_events=10)
    assert cluster.event_count == events + 10
    if cluster._records:
        cluster.undo(20)
        assert cluster.event_count == events - 10


@pytest.mark.needs("posix")
def test_ctrl_c_interrupts_a_script() -> None:
    program = """
        import signal
        import electionlab as el
        signal.signal(signal.SIGINT, signal.default_int_handler)  # ignored in the background
        cluster = el.Cluster(el.Raft(5), seed=1, record=False)
        # This handler runs inside the call below, so the test knows that the run has begun.
        signal.signal(signal.SIGPROF, lambda *_: print("running", flush=True))
        try:
            signal.setitimer(signal.ITIMER_PROF, 0.1)
            cluster.run(max_events=10**12)
        except KeyboardInterrupt:
            events = cluster.event_count
            cluster.run(max_events=5)
            print("usable", cluster.event_count == events + 5)
    """
    with subprocess.Popen(
        [sys.executable, "-c", textwrap.dedent(program)], stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        try:
            read_until(process.stdout.fileno(), "running\n")
            process.send_signal(signal.SIGINT)
            assert process.communicate(timeout=DEADLINE_S)[0] == "usable True\n"
        finally:
            process.kill()
    assert process.returncode == 0


def test_an_uninitialised_cluster_is_refused() -> None:
    class Early(el.Cluster):
        def __init__(self) -> None:
            assert self.now == 0
            super().__init__(el.Raft(3))

    with pytest.raises(ValueError, match="cluster=an uninitialised cluster"):
        Early()
    bare = el.Cluster.__new__(el.Cluster)
    for use in (bare.step, bare.fork, lambda: bare.now, lambda: bare.run(until=5)):
        with pytest.raises(ValueError, match="call super"):
            use()


def test_changing_a_protocol_later_does_not_affect_its_cluster(tmp_path: Path) -> None:
    raft = el.Raft(3)
    cluster = el.Cluster(raft, seed=1)
    raft.options["election_timeout_ms"] = (10, 20)
    raft.nodes = 9
    cluster.run(until=300)
    cluster.trace.save(tmp_path / "run.jsonl")
    again = el.Cluster.load(tmp_path / "run.jsonl")
    assert again.trace.hash == cluster.trace.hash
    assert cluster.protocol == el.Raft(3)


def test_members_and_leaders_are_lists_of_labels() -> None:
    cluster = el.Cluster(el.RaftLog(list("edcba"), voters=list("abcd")), seed=1, initial_leader="a")
    cluster.run_for(100)
    cluster.remove_member("d")
    cluster.run_for(100)
    cluster.isolate("a")
    successor = cluster.run_until_new_leader()
    assert cluster.acting_leaders == ["a", successor]
    cluster.pause("a")
    assert (cluster.members, cluster.live_members) == (["a", "b", "c"], ["b", "c"])


def test_a_node_that_has_not_started_does_not_print_as_down() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.crash(2)
    assert ["down" in row for row in repr(cluster.nodes).splitlines()[1:]] == [False, True, False]


@pytest.mark.parametrize("protocol", [el.Bully, el.Ring, el.Raft, el.MultiPaxos])
def test_the_repr_of_a_cluster_with_split_brain_names_all_leaders(protocol: Any) -> None:
    cluster = el.Cluster(protocol(5), seed=1, initial_leader=5)
    cluster.partition([1, 2, 3], [4, 5])
    cluster.run(until=2000)
    assert len(cluster.acting_leaders) == 2
    assert f"acting_leaders={cluster.acting_leaders}" in repr(cluster)
