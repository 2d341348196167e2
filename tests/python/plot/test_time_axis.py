"""Plots make room for steps by hand and for elections, and routine messages recede."""

import itertools
import random
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from PIL import Image

import electionlab as el
from electionlab.traces import timeline
from electionlab.traces.steps import SpreadTrace
from tests.python.plot.test_plot import arrows, artists, boxes, points, texts_of

FAMILIES = [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.ZkRecipe, el.Lease]


def axes() -> Axes:
    return Figure((10, 4)).subplots()


def places(ax: Axes, times: Any) -> Any:
    """Where some times are drawn, as fractions of the axis."""
    return (ax.transData - ax.transAxes).transform([(at, 0) for at in times])[:, 0]


def steered(before_ms: float = 0) -> tuple[el.Cluster, list[int]]:
    """Returns a Bully election by hand, and the numbers of its steps."""
    cluster = el.Cluster(el.Bully(3), initial_leader=3, seed=1)
    cluster.run_for(before_ms)
    events = [
        cluster.crash(3),
        cluster.start_election(1),
        cluster.deliver("Election", 1, 2),
        cluster.drop("Election", 1, 3),
        cluster.deliver("Ok", 2, 1),
        cluster.fire(2, "answer"),
        cluster.deliver("Coordinator", 2, 1),
    ]
    return cluster, [event.step for event in events]


def test_each_arrow_runs_from_the_step_that_sends_it_to_the_step_that_ends_it() -> None:
    cluster, steps = steered()
    ax = cluster.trace.plot(ax=axes())
    assert [int(tick.get_text()) for tick in ax.get_xticklabels()] == steps
    assert places(ax, ax.get_xticks()) == pytest.approx(np.arange(1, 8) / 8)
    lines = [line[:, 0] for a in artists(ax, "message-lines") for line in a.get_segments()]
    drawn = sorted(tuple(np.round(8 * places(ax, line), 1)) for line in lines)
    in_flight = [(3, 3.3)]
    assert drawn == sorted([(2, 3), (2, 4), (3, 5), (6, 7), *in_flight])
    assert f"event {steps[-1]}" in ax.get_title(loc="left")
    assert points(ax, "mark-timer") == 2


@pytest.mark.parametrize("method", ["plot", "plot_roles", "plot_timeouts"])
def test_steps_have_room_between_long_waits_and_the_axis_keeps_its_times(method: str) -> None:
    cluster, _ = steered(1020)
    cluster.run_for(3000)
    ax = getattr(cluster.trace, method)(ax=axes())
    assert ax.get_xlim() == (0, 4020)
    (_, *first), (_, *second) = boxes(ax, "role-candidate")
    times = [first[0], *second, first[1]]
    assert times == pytest.approx([1020] * 4)
    assert np.diff(places(ax, times)).min() > 0.04


def test_a_time_range_includes_the_steps_at_its_ends() -> None:
    trace = steered(20)[0].trace
    for part in ({"start_ms": 20}, {"end_ms": 20}, {"start_ms": 20, "end_ms": 20}):
        assert arrows(trace.plot(ax=axes(), **part), "lead") == 1


def test_a_step_labels_each_arrow_and_its_timers_once() -> None:
    cluster = el.Cluster(el.Raft(2), seed=1, initial_leader=1)
    cluster.run_for(20)
    cluster.tick(1, 160)
    cluster.deliver("Heartbeat", 1, 2)
    texts = texts_of(cluster.trace.plot(ax=axes(), start_ms=20)).splitlines()
    assert texts.count("clock +160 ms") == texts.count("heartbeat") == 1


def test_a_gif_shows_steps_one_after_another(tmp_path: Path) -> None:
    with Image.open(steered()[0].trace.animate(tmp_path / "run.gif", seconds=0.8)) as gif:
        assert gif.n_frames == 8


@pytest.mark.parametrize("family", FAMILIES)
def test_spreading_random_steps_keeps_the_fate_and_the_time_of_every_message(family: Any) -> None:
    cluster, chance = el.Cluster(family(3), seed=1), random.Random(1)
    cluster.run_for(1)
    for _ in range(150):
        flying = [p for p in cluster.pending if p.kind == "message"]
        if flying and chance.random() < 0.8:
            step = chance.choice([cluster.deliver] * 3 + [cluster.drop, cluster.duplicate])
            step(chance.choice(flying))
        else:
            cluster.step()
    spread = SpreadTrace(cluster.trace)
    for real, drawn in zip(*map(timeline.messages, (cluster.trace, spread)), strict=True):
        assert tuple(drawn) == pytest.approx(tuple(real), abs=1e-3, nan_ok=True)
    assert all(f.sent_ms < f.end_ms for f in timeline.flights(spread))


def test_a_sequence_diagram_has_a_partition_that_begins_and_ends_between_steps() -> None:
    cluster, _ = steered()
    cluster.isolate(1)
    cluster.start_election(1)
    cluster.heal()
    text = cluster.trace.to_mermaid()
    assert text.index("partition") < text.index("lost, cut") < text.index("healed")


@pytest.mark.parametrize(("second", "scale"), [(4, "linear"), (3, "function")])
def test_actions_are_simultaneous_unless_one_node_acts_twice(second: int, scale: str) -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    cluster.run_for(20)
    cluster.crash(1)
    cluster.crash(2)
    cluster.fire(3, "election")
    cluster.fire(second, "election")
    cluster.run_for(100)
    assert cluster.trace.plot_roles(ax=axes()).get_xscale() == scale


@pytest.mark.parametrize("family", FAMILIES)
def test_the_plain_plot_gives_an_election_in_a_long_run_room(family: Any) -> None:
    cluster = el.Cluster(family(3), seed=1, initial_leader=3)
    cluster.run_for(1000)
    cluster.crash(3)
    cluster.run_until_leader(agreed=True)
    agreed = cluster.now
    cluster.run_for(1000)
    ax = cluster.trace.plot(ax=axes())
    assert ax.get_xlim() == (0, cluster.now)
    assert np.diff(places(ax, [agreed - 5, agreed])) > 0.02  # on an even axis, it is 0.002


def test_the_two_runs_of_a_timed_exhibit_share_an_even_axis() -> None:
    el.museum.run("no-prevote").plot(ax=(panels := [axes(), axes()]))
    assert [ax.get_xscale() for ax in panels] == ["linear", "linear"]


def test_routine_messages_are_left_out_before_an_election_is() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=3)
    cluster.run_for(2000)
    cluster.crash(3)
    cluster.run_until_leader()
    ax = cluster.trace.plot(ax=axes(), max_messages=20)
    assert arrows(ax, "yes") == 1
    assert "left out" in texts_of(ax)


def test_only_the_polls_that_change_something_have_a_colour() -> None:
    cluster = el.Cluster(el.Lease(3), seed=1)
    cluster.run_for(1000)
    ax = cluster.trace.plot(ax=axes())
    assert [arrows(ax, sign) for sign in ("ask", "yes", "no")] == [3, 1, 2]


@pytest.mark.parametrize("family", [el.Raft, el.Lease])
@pytest.mark.parametrize("leader", [1, 3, 5])
def test_a_stopped_message_ends_at_the_one_line_of_the_partition(family: Any, leader: int) -> None:
    cluster = el.Cluster(family(5), seed=1, initial_leader=leader)
    cluster.run(until=30)
    cluster.isolate(leader)
    cluster.run(until=400)
    ax = cluster.trace.plot(ax=axes())
    (line,) = artists(ax, "cut-line")[0].get_segments()
    assert {round(y, 6) for _, y in artists(ax, "lost-cut")[0].get_offsets()} == {line[0, 1]}


def test_a_tick_and_the_routine_message_that_deposes_a_leader_are_named() -> None:
    cluster = el.Cluster(el.Raft(3), initial_leader=1, seed=1)
    cluster.start_election(2)
    cluster.tick(1, 60)
    cluster.deliver("Heartbeat", 1, 2)
    cluster.deliver("HeartbeatReply", 2, 1)
    texts = cluster.trace.plot().texts
    assert any("60 ms" in text.get_text() for text in texts)
    labels = [text.get_text() for text in texts if text.get_gid() == "message-name"]
    assert any(label.startswith("term 2") for label in labels)


def test_a_stretched_axis_survives_a_long_run_a_new_range_and_a_shared_axis() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run_for(1000)
    cluster.crash("leader")
    cluster.run_for(60_000)
    ax = cluster.trace.plot()
    assert np.diff(places(ax, [300, 1100]))[0] > 0.015
    ax.set_xlim(500, 800)
    assert sum(500 <= at <= 800 for at in ax.get_xticks()) >= 3
    shared = ax.figure.add_subplot(sharex=ax.figure.add_subplot())
    assert cluster.trace.plot(ax=shared).get_xscale() == "linear"


@pytest.mark.parametrize("seed", range(1, 5))
def test_tick_labels_stay_apart_beside_the_logs(seed: int) -> None:
    cluster = el.Cluster(el.RaftLog(5), initial_leader=2, seed=seed)
    cluster.run_for(100)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.propose("x")
    cluster.run_for(900)
    cluster.heal()
    cluster.run_for(1300)
    boxes = [label.get_window_extent() for label in cluster.trace.plot().get_xticklabels()]
    assert all(left.x1 + 3 < right.x0 for left, right in itertools.pairwise(boxes))


@pytest.mark.parametrize("plot", ["plot", "plot_roles"])
@pytest.mark.parametrize("family", FAMILIES)
def test_a_leadership_of_0_ms_gets_a_labelled_bar(family: Any, plot: str) -> None:
    cluster = el.Cluster(family(5), seed=7)
    cluster.run_until_leader()
    lost_ms = cluster.crash("leader").at_ms
    cluster.run_until_new_leader()
    ax = getattr(cluster.trace, plot)(ax=axes())
    assert sum(text.get_text().startswith("leads") for text in ax.texts) == 2
    # The title still gives times, and not the numbers of events.
    assert f"at {lost_ms:.3g} ms; {cluster.now - lost_ms:.3g} ms later" in ax.get_title("left")


def test_a_node_that_resumes_and_steps_down_at_once_is_no_second_leader() -> None:
    cluster = el.Cluster(el.Lease(2), seed=1, initial_leader=1)
    cluster.run_for(50)
    cluster.pause(1, resume_after_ms=300)
    cluster.run_for(400)
    assert cluster.metrics["split_brain_ms"] == 0
    assert "both lead" not in cluster.trace.plot(ax=axes()).get_title("left")


def test_many_leaderships_of_0_ms_leave_room_for_the_rest_of_the_run() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1)
    for _ in range(30):
        cluster.crash(cluster.run_until_new_leader(), restart_after_ms=50)
    ax = cluster.trace.plot_roles(ax=axes())
    widened = [np.ptp(places(ax, steps[:2])) for steps in SpreadTrace(cluster.trace).steps]
    assert 0.1 < sum(widened) < 0.6
