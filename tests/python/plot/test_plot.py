"""Plots match the trace, as counted independently, and have no side effects."""

from __future__ import annotations

import base64
import copy
import html.parser
import itertools
import re
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import matplotlib as mpl
import numpy as np
import pytest

mpl.use("Agg")
import matplotlib.pyplot as plt
from matplotlib.axes import Axes
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.collections import Collection
from matplotlib.figure import Figure

import electionlab as el
from electionlab import plot
from electionlab.plot import style
from electionlab.plot.titles import headline
from electionlab.plot.values import STRIP
from electionlab.traces import timeline
from tests.python.protocols.golden import quiet_cluster


@pytest.fixture(autouse=True)
def nothing_else_is_touched(capfd: pytest.CaptureFixture[str]) -> Iterator[None]:
    plt.close("all")  # figures left by other test files
    settings = dict(mpl.rcParams)
    yield
    plt.close("all")
    assert dict(mpl.rcParams) == settings
    assert capfd.readouterr() == ("", "")


def failover(seed: int = 7) -> el.Cluster:
    """Five nodes; the leader crashes at 330 ms and is back at 580 ms."""
    crash = el.actions.at(330.0, el.actions.crash("leader", restart_after_ms=250.0))
    cluster = el.Cluster(el.Raft(nodes=5), seed=seed, actions=[crash])
    cluster.run(650.0)
    return cluster


def two_leaders() -> el.Cluster:
    """Bully in a partition: each side has its leader until the links are healed."""
    cluster = el.Cluster(el.Bully(nodes=5), seed=3)
    cluster.run(60.0)
    cluster.partition({1, 2, 3}, {4, 5})
    cluster.run_for(300.0)
    cluster.heal()
    cluster.run_for(100.0)
    return cluster


def random_faults(protocol: Any, seed: int, **options: Any) -> el.Cluster:
    """A run with random faults of every kind, until 1.5 s."""
    up = protocol.nodes // 2 + 1
    cluster = quiet_cluster(
        protocol,
        seed=seed,
        network=el.Network(
            loss_probability=0.1,
            duplicate_probability=0.1,
            reorder_probability=0.1,
            reorder_delay_ms=(20.0, 60.0),
        ),
        machine=el.Machine(write_delay_ms=2.0, processing_ms=0.5),
        actions=[
            el.actions.cut(1, 2),
            el.actions.at_random(
                el.actions.crash("random"),
                every_ms=300.0,
                repair_after_ms=el.delays.exponential(80.0),
                keep_up=up,
            ),
            el.actions.at_random(
                el.actions.pause("random"),
                every_ms=300.0,
                repair_after_ms=el.delays.exponential(80.0),
                keep_up=up,
            ),
            el.actions.at_random(
                el.actions.partition(), every_ms=250.0, repair_after_ms=el.delays.exponential(60.0)
            ),
            el.actions.at_random(
                el.actions.cut(both_ways=False),
                every_ms=200.0,
                repair_after_ms=el.delays.exponential(70.0),
            ),
        ],
        **options,
    )
    cluster.run(1500.0)
    return cluster


TROUBLES = [
    (protocol, seed)
    for protocol in (el.Raft(nodes=5), el.Bully(nodes=4), el.Ring(nodes=4))
    for seed in (1, 2, 3)
]


def artists(ax: Axes, gid: str) -> list[Any]:
    """The artists whose name starts with a prefix."""
    return [a for a in ax.get_children() if (a.get_gid() or "").startswith(gid)]


def points(ax: Axes, gid: str) -> int:
    """The number of markers or arrow heads whose name starts with a prefix."""
    return sum(len(a.get_offsets()) for a in artists(ax, gid))


def paths(ax: Axes, gid: str) -> int:
    """The number of boxes or lines whose name starts with a prefix."""
    return sum(len(a.get_paths()) for a in artists(ax, gid))


def boxes(ax: Axes, gid: str) -> list[tuple[float, float, float]]:
    """(middle of the lane, left, right) of every box drawn under a name."""
    found = []
    for collection in artists(ax, gid):
        for path in collection.get_paths():
            x, y = path.vertices[:4].T
            found.append(((y.min() + y.max()) / 2, x.min(), x.max()))
    return sorted(found)


def arrows(ax: Axes, sign: str) -> int:
    """The number of messages that are drawn in the colour of a sign."""
    colour, lines = style.SIGNS[sign].colour, artists(ax, "message-lines")
    return sum(len(a.get_paths()) for a in lines if mpl.colors.same_color(a.get_color(), colour))


def legend_of(ax: Axes) -> list[str]:
    legend = ax.get_legend()
    return [] if legend is None else [text.get_text() for text in legend.get_texts()]


def texts_of(ax: Axes) -> str:
    return "\n".join([ax.get_title(loc="left"), *(text.get_text() for text in ax.texts)])


def render(ax: Axes) -> None:
    """Renders the figure, to expose errors that occur only while drawing."""
    ax.get_figure(root=True).canvas.draw()


# --- space-time -----------------------------------------------------------------------------------


def test_granted_and_refused_votes_differ_and_a_violation_is_marked() -> None:
    cluster = el.Cluster(el.Raft(4), seed=1)  # a split vote: two yes and four no
    cluster.run(until=200)
    ax = plot.plot_space_time(cluster.trace, start_ms=170)
    assert (arrows(ax, "yes"), arrows(ax, "no")) == (2, 4)
    run = el.check(
        el.Raft(3), "one_leader_at_a_time", bounds=el.checker.Bounds(epoch=2, copies=1), threads=1
    ).counterexample
    ax = plot.plot_space_time(run.trace)
    (broken,) = artists(ax, "mark-violation")[0].get_offsets()
    others = [place for a in artists(ax, "mark-leader") for place in a.get_offsets()]
    assert list(broken) == list(others[-1])
    assert "one_leader_at_a_time" in artists(ax, "subject-violation")[0].get_text()
    assert artists(ax, "value")
    assert not artists(run.plot(state=False), "value")
    # Messages that the checker never delivers are visible too.
    lines = [line for a in artists(ax, "message-lines") for line in a.get_segments()]
    assert all(line[1, 0] <= ax.get_xlim()[1] for line in lines)


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "seed"), TROUBLES)
def test_every_delivery_is_an_arrow_and_every_loss_a_cross(protocol: Any, seed: int) -> None:
    trace = random_faults(protocol, seed).trace
    frame = trace.to_frame()
    ax = plot.plot_space_time(trace, max_messages=100_000)
    render(ax)
    kinds = frame["message_kind"].astype(str)
    for number, name in enumerate(trace.message_kinds):
        delivered = ((frame["kind"] == "deliver") & (kinds == name)).sum()
        assert points(ax, f"message-arrows-{number}") == delivered, (name, seed)
    assert points(ax, "message-arrows") == (frame["kind"] == "deliver").sum() > 0
    for reason in frame["reason"].dropna().unique():
        lost = (frame["reason"] == reason).sum()
        assert points(ax, f"lost-{reason}") == lost, (reason, seed)
    assert points(ax, "lost") == (frame["kind"] == "drop").sum() > 0


@pytest.mark.parametrize(("protocol", "seed"), TROUBLES)
def test_arrows_begin_and_end_where_the_messages_did(protocol: Any, seed: int) -> None:
    trace = random_faults(protocol, seed).trace
    frame = trace.to_frame()
    found = [f for f in timeline.flights(trace) if f.fate == "delivered"]
    drawn = sorted((f.receiver, f.sender, f.sent_ms, f.handled_ms) for f in found)
    rows = frame[frame["kind"] == "deliver"]
    recorded = sorted(
        zip(rows["node"], rows["peer"], rows["sent_ms"], rows["time_ms"], strict=True)
    )
    assert len(drawn) == len(recorded) > 0
    np.testing.assert_allclose(drawn, recorded, rtol=0, atol=1e-6, err_msg=f"seed {seed}")
    assert all(f.sent_ms <= f.end_ms <= f.handled_ms for f in found)
    # A message was queued if the trace has a row that says so before it was handled.
    waiting = set(frame[(frame["kind"] == "wait") & (frame["message"] >= 0)]["message"])
    late = rows[rows["message"].isin(waiting)]
    assert 0 < sum(f.handled_ms > f.end_ms for f in found) <= len(late)
    if not trace.to_frame()["message"].duplicated().any():
        assert sum(f.handled_ms > f.end_ms for f in found) == len(late)


def test_messages_in_flight_at_the_end_match_the_pending_ones() -> None:
    cluster = failover()
    for _ in range(40):
        flying = [f for f in timeline.flights(cluster.trace) if f.fate == "flying"]
        pending = [p for p in cluster.pending if p.kind == "message"]
        drawn = sorted((f.sender, f.receiver, f.sent_ms, f.end_ms) for f in flying)
        recorded = sorted((p.sender, p.node, p.sent_ms or 0.0, p.at_ms) for p in pending)
        assert len(drawn) == len(recorded)
        np.testing.assert_allclose(
            np.reshape(drawn, (-1, 4)), np.reshape(recorded, (-1, 4)), rtol=0, atol=1e-6
        )
        cluster.step()


def test_a_space_time_diagram_has_axis_labels_a_caption_and_no_legend() -> None:
    trace = failover().trace
    ax = trace.plot(zoom=False)
    render(ax)
    assert isinstance(ax, Axes)
    assert ax.get_xlabel() == "simulated time (ms)"
    assert [t.get_text() for t in ax.get_yticklabels()] == [f"node {n}" for n in range(1, 6)]
    assert ax.get_ylim()[0] > ax.get_ylim()[1]  # node 1 on top
    assert ax.get_xlim() == (0.0, 650.0)
    assert artists(ax, "caption")[0].get_text() == "raft, 5 nodes, seed 7"
    written = set(texts_of(ax).split("\n"))
    assert {"candidate", "leads term 1", "crashed", "restarts", "3 of 5 votes"} <= written
    assert {"vote? term 1", "yes", "no", "heartbeat", "term 1", "voted for 5"} <= written
    assert not legend_of(ax)
    assert not any(drawn.get_hatch() for drawn in ax.collections)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "verdict"), [("none", "accepted"), ("token", "refused")])
def test_a_stale_write_is_the_only_coloured_arrow(name: str, verdict: str) -> None:
    resource = el.Resource(fencing=name, work_interval_ms=40, work_ms=40)
    cluster = el.Cluster(el.Lease(3), seed=1, initial_leader=1, resource=resource)
    cluster.run(until=262)  # in the middle of a job
    cluster.pause("leader", resume_after_ms=600)
    cluster.run(until=1000)
    trace = cluster.trace
    ax = trace.plot(start_ms=750)
    sign = "stale" if verdict == "accepted" else "fenced"
    assert arrows(ax, "stale") == (verdict == "accepted")
    assert arrows(ax, sign) == 1 == paths(ax, "message-lines") - arrows(ax, "beat")
    for one in (ax, trace.plot_roles()):
        assert points(one, f"mark-stale-{verdict}") == points(one, "mark-stale") == 1
        assert "stale write from node 1" in one.get_title(loc="left")


def test_the_marked_stale_writes_are_those_that_the_resource_counts() -> None:
    total = 0
    for election, seed in itertools.product((el.Bully(4), el.Lease(3)), range(10)):
        cluster = random_faults(election, seed, resource=el.Resource(fencing="none"))
        marked = sum(write.accepted for write in timeline.stale_writes(cluster.trace))
        assert marked == cluster.resource["stale"]
        total += marked
    assert total > 0


@pytest.mark.slow
def test_a_services_lane_shows_its_value_and_how_the_lease_runs_out() -> None:
    cluster = el.Cluster(el.Lease(2), seed=1, initial_leader=1)
    cluster.run_for(20)
    cluster.crash(1)
    cluster.run_for(300)
    ax = cluster.trace.plot()
    assert {"lease: node 1, token 1", "lease: node 2, token 2"} <= set(texts_of(ax).split("\n"))
    (shade,) = artists(ax, "time-left")
    x, y = np.vstack([path.vertices for path in shade.get_paths()]).T
    first = x <= 150  # the first lease lasts 150 ms, and nobody renews it
    heights = (2 + STRIP - y[first]) / (2 * STRIP)
    tops = heights > 1e-9
    assert x[first].max() == 150
    np.testing.assert_allclose(heights[tops], 1 - x[first][tops] / 150, atol=1e-6)
    assert tops.any()


@pytest.mark.parametrize("name", ["raft", "bully", "ring", "zab", "lease", "multi_paxos"])
def test_the_title_agrees_with_the_measured_failover(name: str) -> None:
    cluster = el.Cluster(el.studies.comparable(name, 5, 1000), seed=7)
    cluster.run(until=5000)
    old = cluster.leader
    cluster.crash("leader")
    new = cluster.run_until_leader(agreed=True).node
    took = cluster.failovers[-1].agreed_ms
    trace, crash = cluster.trace, f"Node {old} crashes at 5,000 ms"
    assert (
        headline(trace, 4000, 1e9) == f"{crash}; {took:,.0f} ms later everyone follows node {new}"
    )
    assert headline(trace, 4000, 5001).startswith(f"{crash}; nobody leads at 5,001 ms; ")
    assert headline(trace, 4000, 4999) == f"Node {old} remains the leader"


def test_a_given_title_replaces_the_default() -> None:
    trace = two_leaders().trace
    for draw in (trace.plot, trace.plot_roles):
        assert draw(end_ms=10, title="All is calm").get_title(loc="left") == "All is calm"


@pytest.mark.slow
def test_the_title_reports_two_leaders() -> None:
    trace = two_leaders().trace
    ((start, end),) = timeline.split_brain_spans(trace)
    assert trace.plot_roles().get_title(loc="left") == (
        f"The network splits at 60 ms; nodes 3 and 5 both lead from {start:.0f} ms to {end:.0f} ms"
    )


def test_zoom_gives_most_of_the_width_to_the_elections() -> None:
    trace = failover().trace
    ax = trace.plot()
    bands = [band.get_window_extent() for band in artists(ax, "zoom")]
    assert 0.6 < sum(band.width for band in bands) / ax.bbox.width < 0.75
    stars = ax.transData.transform(artists(ax, "mark-leader")[0].get_offsets())
    # The third band is for the heartbeat that tells the restarted node about the new term.
    assert [sum(band.containsx(x) for x, _ in stars) for band in bands] == [1, 1, 0]
    assert "time is stretched" in ax.get_xlabel()
    assert trace.plot(end_ms=100).get_xscale() == "linear"  # no election yet


def test_marks_are_placed_at_the_events_of_the_trace() -> None:
    trace = failover().trace
    frame = trace.to_frame()
    ax = plot.plot_space_time(trace, zoom=False)
    begins = frame[frame["kind"] == "leader"]
    stars = artists(ax, "mark-leader")[0].get_offsets()
    assert np.asarray(stars).tolist() == [
        [at, node - 1] for at, node in zip(begins["time_ms"], begins["node"], strict=True)
    ]
    for mark in ("crash", "restart"):
        rows = frame[frame["action"] == mark]
        place = np.asarray(artists(ax, f"mark-{mark}")[0].get_offsets())
        assert place.tolist() == [[rows["time_ms"].iloc[0], rows["node"].iloc[0] - 1]]
    epochs = sorted(
        {
            (t.get_text().split()[-1], round(t.xy[1]))
            for t in artists(ax, "name-of-role")
            if t.get_text()[-1].isdigit()
        }
    )
    changed = frame[(frame["kind"] == "view") & (frame["epoch"] > 0)]
    assert epochs == sorted(
        {(str(e), n - 1) for e, n in zip(changed["epoch"], changed["node"], strict=True)}
    )


def test_only_the_selected_items_are_drawn() -> None:
    trace = failover().trace
    frame = trace.to_frame()
    ax = plot.plot_space_time(
        trace, start_ms=400.0, end_ms=560.0, nodes=[3, 1], kinds=["Heartbeat", "RequestVote"]
    )
    render(ax)
    assert ax.get_xlim() == (400.0, 560.0)
    assert [t.get_text() for t in ax.get_yticklabels()] == ["node 3", "node 1"]
    wanted = frame[
        (frame["kind"] == "deliver")
        & frame["node"].isin([1, 3])
        & frame["peer"].isin([1, 3])
        & frame["message_kind"].isin(["Heartbeat", "RequestVote"])
        & (frame["time_ms"] >= 400.0)
        & (frame["sent_ms"] <= 560.0)
    ]
    assert points(ax, "message-arrows") == len(wanted) > 0
    assert not artists(ax, "mark-crash")


@pytest.mark.slow
def test_too_many_messages_are_refused_gracefully() -> None:
    trace = failover().trace
    sent = (trace.to_frame()["kind"] == "send").sum()
    ax = plot.plot_space_time(trace, max_messages=10)
    (routine,) = re.findall(r"(\d+) routine messages", texts_of(ax))
    assert f"only the first 10 of {sent - int(routine)} messages are drawn" in texts_of(ax)
    drawn = points(ax, "message-arrows") + points(ax, "lost")
    assert drawn == 10  # all of the first 10 have arrived
    assert paths(ax, "role-") == paths(plot.plot_space_time(trace), "role-")
    assert "only the first" not in texts_of(plot.plot_space_time(trace))
    nothing = plot.plot_space_time(trace, max_messages=0)
    assert points(nothing, "message-arrows") == 0
    render(nothing)


@pytest.mark.parametrize(
    ("link", "order", "gap"),
    [("bc", "abc", 1.5), ("cb", "abc", 1.5), ("bc", "cba", 0.5), ("ac", "abc", 0.5)],
)
def test_a_cut_and_its_label_lie_between_its_nodes(link: str, order: str, gap: float) -> None:
    cluster = el.Cluster(el.Raft(nodes=["a", "b", "c"]), seed=1)
    cluster.cut(link[0], link[1], both_ways=False)
    cluster.run(until=50)
    ax = plot.plot_roles(cluster.trace, nodes=list(order))
    (line,) = artists(ax, "cut-line")[0].get_segments()
    assert line.tolist() == [[0, gap], [50, gap]]
    assert artists(ax, "cut-label")[0].xy == (0, gap)


def test_a_message_that_the_checker_never_delivers_is_labelled() -> None:
    run = el.museum.run("bully-asks-lower").run
    assert run is not None
    assert texts_of(run.plot()).count("in flight") == 1


def test_a_paused_receiver_handles_messages_later() -> None:
    cluster = el.Cluster(el.Raft(nodes=3), seed=2)
    leader = cluster.run_until_leader(agreed=True)
    other = leader.node % 3 + 1
    cluster.pause(other)
    cluster.run_for(120.0)
    cluster.resume(other)
    cluster.run_for(1.0)
    frame = cluster.trace.to_frame()
    waited = frame[(frame["kind"] == "wait") & (frame["message"] >= 0)]["message"]
    ax = plot.plot_space_time(cluster.trace)
    render(ax)
    assert paths(ax, "message-waits") == len(waited) > 0
    named = {*legend_of(ax), *texts_of(ax).split("\n")}
    assert {"paused", "queued"} <= named


def test_a_manually_dropped_message_ends_where_it_was_dropped() -> None:
    cluster = el.Cluster(el.Raft(nodes=3), seed=2, network=el.Network(one_way_delay_ms=8.0))
    cluster.run_until_leader()
    message = [p for p in cluster.pending if p.kind == "message"][-1]
    cluster.run_for(2.0)
    cluster.drop(message)
    lost = [f for f in timeline.flights(cluster.trace) if f.fate == "by_hand"]
    assert [(f.sent_ms, f.end_ms) for f in lost] == [(message.sent_ms, message.at_ms)]
    assert lost[0].way == pytest.approx((cluster.now - message.sent_ms) / 8.0)
    ax = plot.plot_space_time(cluster.trace)
    x, y = np.asarray(artists(ax, "lost-by_hand")[0].get_offsets())[0]
    assert x == pytest.approx(cluster.now)
    assert min(message.node, message.sender) - 1 < y < max(message.node, message.sender) - 1


@pytest.mark.slow
def test_only_a_few_arrows_are_labelled_and_labels_never_overlap() -> None:
    cluster = el.Cluster(el.Bully(nodes=3), seed=1, initial_leader=3)
    cluster.run(1.0)
    cluster.crash(3)
    cluster.run(250.0)
    ax = plot.plot_space_time(cluster.trace)
    render(ax)
    names = artists(ax, "message-name")
    assert {text.get_text() for text in names} >= {"Election", "Ok"}
    places = [text.get_window_extent() for text in names]
    centres = [((p.x0 + p.x1) / 2, (p.y0 + p.y1) / 2) for p in places]
    gaps = [np.hypot(a[0] - b[0], a[1] - b[1]) for a, b in itertools.combinations(centres, 2)]
    assert min(gaps) > 5
    busy = random_faults(el.Bully(16), 1).trace
    # On an even axis, the first election keeps all its arrows.
    assert 0 < len(artists(busy.plot(zoom=False), "message-name")) <= len(busy.message_kinds)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"start_ms": -1.0}, "start_ms=-1.0: must be a number of milliseconds"),
        ({"end_ms": float("nan")}, "end_ms=nan: must be a number of milliseconds"),
        ({"start_ms": 5.0, "end_ms": 5.0}, "end_ms=5.0: must be later"),
        ({"nodes": [6]}, "nodes: 6 is not a node from 1 to 5"),
        ({"nodes": []}, "nodes=.*must be different nodes"),
        ({"nodes": [1, 1]}, "nodes=.*must be different nodes"),
        ({"kinds": ["RequestVot"]}, "kinds: 'RequestVot': did you mean 'RequestVote'"),
        ({"kinds": "Heartbeat"}, "kinds='Heartbeat': must be a list of names"),
        ({"max_messages": -1}, "max_messages=-1"),
    ],
)
def test_bad_arguments_are_refused_by_name(options: dict[str, Any], message: str) -> None:
    trace = failover().trace
    with pytest.raises(ValueError, match=message):
        plot.plot_space_time(trace, **options)
    assert plt.get_fignums() == []


# --- roles ----------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "seed"), TROUBLES)
def test_bars_match_the_roles_in_the_trace(protocol: Any, seed: int) -> None:
    """At random times, the bar shows the role from that node's latest row."""
    trace = random_faults(protocol, seed).trace
    frame = trace.to_frame()
    ax = trace.plot_roles()
    render(ax)
    bars = {role: boxes(ax, f"role-{role}") for role in style.ROLES}
    rng = np.random.default_rng(seed)
    for node in range(1, trace.actors + 1):
        own = frame[frame["node"] == node]
        for at in rng.uniform(0, trace.end_ms, 60):
            before = own[own["time_ms"] <= at]
            recorded = str(before["role"].iloc[-1]) if len(before) else "down"
            drawn = [
                role
                for role, found in bars.items()
                for y, left, right in found
                if y == pytest.approx(node - 1) and left <= at < right
            ]
            assert drawn == [recorded], (node, at, seed)


@pytest.mark.parametrize(("protocol", "seed"), TROUBLES)
def test_drawn_cuts_match_the_clusters_cuts(protocol: Any, seed: int) -> None:
    cluster = random_faults(protocol, seed)
    spans = timeline.cut_spans(cluster.trace)
    pairs = list(itertools.permutations(range(1, len(cluster.labels) + 1), 2))
    rng = np.random.default_rng(seed)
    for event in sorted(rng.integers(0, cluster.event_count, 25).tolist()):
        cluster.seek(event)
        after = cluster.pending[0].at_ms
        if after == cluster.now:
            continue
        at = (cluster.now + after) / 2
        drawn: frozenset[tuple[int, int]] = frozenset()
        for span in spans:
            drawn |= span.links if span.start_ms <= at < span.end_ms else frozenset()
        assert drawn == {pair for pair in pairs if cluster._is_cut(*pair)}, (seed, event)


@pytest.mark.slow
def test_split_brain_is_marked_as_long_as_it_lasts() -> None:
    cluster = two_leaders()
    lasted = cluster.metrics["split_brain_ms"]
    assert lasted > 50
    for draw in (plot.plot_roles, plot.plot_space_time):
        ax = draw(cluster.trace)
        render(ax)
        marked = boxes(ax, "split-brain")
        assert sum(right - left for _, left, right in marked) == pytest.approx(lasted)
        assert "two leaders" in texts_of(ax)
        assert "partition {1, 2, 3} | {4, 5}" in texts_of(ax)
        (line,) = artists(ax, "cut-line")[0].get_segments()
        assert line.tolist() == [[60, 2.5], [360, 2.5]]
    assert "two leaders" not in texts_of(plot.plot_roles(failover().trace))


@pytest.mark.parametrize(("protocol", "seed"), TROUBLES)
def test_split_brain_spans_add_up_to_the_split_brain_metric(protocol: Any, seed: int) -> None:
    cluster = random_faults(protocol, seed)
    spans = timeline.split_brain_spans(cluster.trace)
    measured = cluster.metrics["split_brain_ms"]
    assert sum(end - start for start, end in spans) == pytest.approx(measured, abs=1e-6)
    assert all(a[1] < b[0] for a, b in itertools.pairwise(spans))


def test_cuts_are_described_in_words() -> None:
    both = frozenset({(1, 2), (2, 1), (1, 3)})
    assert timeline.describe_cut(both, range(1, 5), 4) == "cut 1↔2, 1→3"
    many = frozenset((1, n) for n in range(2, 9))
    assert timeline.describe_cut(many, range(1, 10), 9) == "cut 1→2, 1→3, 1→4, 1→5 and 3 more"
    sides = frozenset(itertools.permutations([1, 2, 3], 2))
    assert timeline.describe_cut(sides, range(1, 4), 3) == "partition {1} | {2} | {3}"
    isolated = frozenset({(1, 2), (2, 1), (1, 3), (3, 1)})
    assert timeline.describe_cut(isolated, range(1, 5), 2) == "partition {1} | {2, service}"
    assert timeline.groups_of(both, 4) is None


# --- the ring -------------------------------------------------------------------------------------


def test_the_ring_shows_votes_quorum_messages_and_cuts() -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run(
        lambda c: any(n.role == "candidate" and len(n["votes"]) == 2 for n in c.nodes.values())
    )
    cluster.cut(1, 2, both_ways=False)
    candidate = next(n for n in cluster.nodes.values() if n.role == "candidate")
    voters = [
        n
        for n in cluster.nodes.values()
        if n["voted_for"] == candidate.node != n.node and n["current_term"] == candidate.epoch
    ]
    ax = plot.plot_cluster(cluster)
    render(ax)
    assert texts_of(ax).count(f"voted for {candidate.node}") == len(voters) > 1
    assert "quorum 3 of 5" in texts_of(ax)
    assert f"Nobody leads; node {candidate.node} is running" in ax.get_title(loc="left")
    beside = artists(ax, f"node-{candidate.node}")[0].get_text()
    assert beside == f"candidate\nterm {candidate.epoch}\n2 of 5 votes"
    flying = [p for p in cluster.pending if p.kind == "message"]
    assert points(ax, "message-arrows") == points(ax, "message-places") == len(flying) > 0
    assert paths(ax, "cut-links") == points(ax, "cut-marks") == 1
    assert "cut 1→2" in texts_of(ax)
    assert {text.get_text() for text in artists(ax, "message-name")} == {"yes"}
    for role in ("follower", "candidate", "leader", "down"):
        assert points(ax, f"nodes-{role}") == sum(n.role == role for n in cluster.nodes.values())


def test_the_ring_shows_two_leaders_and_crashed_nodes() -> None:
    cluster = two_leaders()
    events = range(cluster.event_count)
    assert any(cluster.seek(event) or len(cluster.acting_leaders) == 2 for event in events)
    cluster.crash(1)
    before = cluster._fingerprint
    ax = cluster.plot()
    render(ax)
    assert cluster._fingerprint == before
    title = texts_of(ax)
    assert "Split brain: nodes 3 and 5 both lead" in title
    assert ", quorum" not in title  # Bully asks for no majority
    assert points(ax, "nodes-down") == 1
    assert points(ax, "nodes-leader") == 2
    assert paths(ax, "cut-links") == 6  # of three nodes to two, each line both ways


def test_a_vote_of_an_older_term_is_written_with_that_term() -> None:
    cluster = el.Cluster(el.Raft(nodes=3), seed=2)
    leader = cluster.run_until_leader().node
    voter = next(n.node for n in cluster.nodes.values() if n["voted_for"] == leader != n.node)
    votes = sum(n["voted_for"] == leader != n.node for n in cluster.nodes.values())
    assert texts_of(cluster.plot()).count(f"voted for {leader}") == votes > 0
    cluster.crash(voter)  # its disk remembers the vote of term 1
    cluster.crash(leader)
    cluster.restart(leader)
    cluster.fire(leader, "election")
    assert (cluster.node(leader).role, cluster.node(leader).epoch) == ("candidate", 2)
    assert cluster.node(voter)["voted_for"] == leader
    ax = plot.plot_cluster(cluster)
    assert artists(ax, f"node-{voter}")[0].get_text() == f"crashed\nterm 1\nvoted for {leader}"


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [1, 2, 9, 30, 150])
def test_clusters_of_any_size_can_be_plotted(nodes: int) -> None:
    cluster = el.Cluster(el.Raft(nodes=nodes), seed=5)
    cluster.run(250.0)
    if nodes > 1:
        cluster.cut(1, 2)
    for ax in (cluster.plot(), cluster.trace.plot(max_messages=200), cluster.trace.plot_roles()):
        render(ax)
        assert paths(ax, "role-") + points(ax, "nodes-") >= nodes


# --- distributions --------------------------------------------------------------------------------


def test_the_ecdf_plot_shows_the_share_of_runs_at_or_below_each_value() -> None:
    values = np.array([30.0, 10.0, np.nan, 20.0, 20.0, np.nan, 50.0, 5.0])
    ax = plot.plot_ecdf(values, quantity="failover time")
    render(ax)
    x, y = artists(ax, "ecdf-0")[0].get_data()
    for at in (0.0, 4.9, 5.0, 15.0, 20.0, 29.0, 30.0, 49.0, 50.0, 51.0):
        share = np.nansum(values <= at) / len(values)
        assert y[np.searchsorted(x, at, side="right") - 1] == pytest.approx(share), at
    assert y[-1] == pytest.approx(6 / 8)
    assert ax.get_xlabel() == "failover time (ms)"
    assert ax.get_ylabel() == "share of runs at or below"
    assert legend_of(ax) == ["8 runs, 2 unfinished"]
    assert ax.get_title(loc="left") == "The median failover time is 20 ms"  # NaN counts as longest


def test_the_ecdf_confidence_band_matches_the_dvoretzky_kiefer_wolfowitz_bound() -> None:
    values = np.arange(1.0, 101.0)
    ax = plot.plot_ecdf([values, 2 * values], labels=["a", "b"], confidence=0.95)
    render(ax)
    bands = [c for c in ax.collections if isinstance(c, Collection)]
    assert len(bands) == 2
    heights = bands[0].get_paths()[0].vertices
    at_50 = heights[np.isclose(heights[:, 0], 50.0), 1]
    # sqrt(ln(2 / 0.05) / 200) = 0.1358: the table's 1.358 / sqrt(n).
    assert at_50.max() == pytest.approx(0.50 + 0.13581, abs=1e-4)
    assert at_50.min() == pytest.approx(0.49 - 0.13581, abs=1e-4)
    assert legend_of(ax) == ["a\n100 runs", "b\n100 runs", "95 % confidence band"]


@pytest.mark.slow
def test_values_are_accepted_in_many_shapes() -> None:
    one = [1.0, 2.0, 4.0]
    never = [np.nan, np.nan]
    shapes: list[Any] = [one, np.array(one), {"x": one}, [one, never], np.array([one, one]), (3, 4)]
    for values in shapes:
        render(plot.plot_ecdf(values))
    ax = plot.plot_ecdf({"a": one, "never": never}, xscale="log", unit="")
    render(ax)
    assert ax.get_xscale() == "log"
    assert ax.get_xlabel() == "time"
    assert np.all(artists(ax, "ecdf-1")[0].get_ydata() == 0)
    assert legend_of(ax) == ["a\n3 runs", "never\n2 runs, 2 unfinished"]
    render(plot.plot_ecdf([7.0]))
    render(plot.plot_ecdf([0.0, 0.0]))
    render(plot.plot_ecdf([one, never], confidence=0.9))


@pytest.mark.parametrize(
    ("values", "options", "message"),
    [
        ([], {}, "values: "),
        ([[]], {}, "array 0 has shape"),
        (np.zeros((2, 2, 2)), {}, "must be one-dimensional"),
        ([1.0, np.inf], {}, "infinite values"),
        ([np.nan, np.nan], {}, "values: all of them are NaN"),
        ({"a": [np.nan], "b": [np.nan]}, {"xscale": "log"}, "values: all of them are NaN"),
        ([1.0, 0.0], {"xscale": True}, "xscale=True"),
        ([1.0], {"confidence": 1.0}, "confidence=1.0"),
        ([[1.0], [2.0]], {"labels": ["a"]}, "must be 2, one per array"),
        ({"a": [1.0]}, {"labels": ["a"]}, "must be None when values is a mapping"),
    ],
)
def test_bad_values_are_refused_by_name(values: Any, options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        plot.plot_ecdf(values, **options)
    assert plt.get_fignums() == []


# --- axes, notebooks, names -----------------------------------------------------------------------


@pytest.mark.slow
def test_given_axes_are_used_and_no_figure_is_made() -> None:
    cluster = failover()
    figure, grid = plt.subplots(2, 2)
    before = plt.get_fignums()
    draw: list[Any] = [
        lambda ax: plot.plot_space_time(cluster.trace, ax=ax),
        lambda ax: plot.plot_roles(cluster.trace, ax=ax),
        lambda ax: plot.plot_cluster(cluster, ax=ax),
        lambda ax: plot.plot_ecdf([1.0, 2.0], ax=ax),
    ]
    for ax, function in zip(grid.flat, draw, strict=True):
        assert function(ax) is ax
        assert ax.has_data() or ax.collections
    assert legend_of(grid[0, 0]) == []
    figure.canvas.draw()
    assert plt.get_fignums() == before


def test_without_axes_each_call_makes_one_figure() -> None:
    cluster = failover()
    assert plt.get_fignums() == []
    made = [plot.plot_roles(cluster.trace), plot.plot_cluster(cluster), plot.plot_ecdf([1.0])]
    assert len(plt.get_fignums()) == len({id(ax.figure) for ax in made}) == 3


def test_an_empty_run_can_be_plotted() -> None:
    cluster = el.Cluster(el.Raft(nodes=3), seed=1)
    for ax in (cluster.trace.plot(), cluster.trace.plot_roles()):
        render(ax)
        assert "Nothing has happened yet" in texts_of(ax)
    render(cluster.plot())
    assert "0 rows" in cluster.trace._repr_html_()


@pytest.mark.slow
def test_svg_is_well_formed_and_the_same_each_time() -> None:
    trace = failover().trace
    text = plot.svg(trace.plot())
    assert text.startswith("<svg")
    assert ElementTree.fromstring(text).tag == "{http://www.w3.org/2000/svg}svg"
    plt.close("all")
    assert plot.svg(trace.plot().get_figure(root=True)) == text
    loose = plt.figure().add_subplot()
    loose.remove()
    with pytest.raises(ValueError, match="belong to no figure"):
        plot.svg(loose)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "resource", "names"),
    [
        (el.ZkLock(2), None, ["coordination\nservice"]),
        (el.Lease(2), el.Resource(), ["lease\nmanager", "resource"]),
        (el.EtcdRecipe(2), el.Resource(), ["key-value\nservice", "resource"]),
        (el.KubernetesLease(2), None, ["API server"]),
        (el.KubernetesLease(16), None, ["API server"]),
        (el.ZkLock(16), None, ["coordinatio…"]),
    ],
    ids=repr,
)
def test_lanes_of_services_have_their_names(
    protocol: Any, resource: Any, names: list[str], tmp_path: Path
) -> None:
    cluster = el.Cluster(protocol, resource=resource, seed=1)
    cluster.run_for(20)
    cluster.trace.save(tmp_path / "run.trace")
    loaded = el.Trace.load(tmp_path / "run.trace")
    for trace in (cluster.trace, loaded, copy.deepcopy(cluster.trace)):
        for ax in (trace.plot(), trace.plot_roles()):
            shown = [label.get_text() for label in ax.get_yticklabels()]
            assert shown == [f"node {n}" for n in range(1, protocol.nodes + 1)] + names
            render(ax)


def test_services_of_one_kind_are_numbered() -> None:
    class Many(Hostile):
        services = {"store": 2, "log": 1, "long name of a kind": 2}  # noqa: RUF012

    ax = el.Cluster(Many(1), seed=1).trace.plot()
    shown = [label.get_text() for label in ax.get_yticklabels()]
    assert shown == [
        "node 1",
        "store 1",
        "store 2",
        "log",
        "long name of\na kind 1",
        "long name of\na kind 2",
    ]
    render(ax)


HOSTILE = ("</script><b>", "$x$", "$\\frac{", "_legend", "中文", "%s{}", "x" * 70)


class Hostile(el.UserProtocol):
    """Uses names that break code which does not escape them."""

    name = "</script><b>$x$"
    messages = HOSTILE
    timers = ("go",)
    services = {"sto$r$age<b>": 1}  # noqa: RUF012

    def memory(self, node: int) -> dict[str, int]:
        return {"leader": 0}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.set_timer("go", (10, 50))

    def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
        if ctx.node <= ctx.members:
            ctx.memory["leader"] = ctx.node
            ctx.send(ctx.actors, "$x$")
            for kind in self.messages:
                ctx.broadcast(kind)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.memory["leader"] = max(sender, ctx.memory["leader"])

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        if ctx.node > ctx.members:
            return ("service", 0, 0)
        leads = ctx.memory["leader"] == ctx.node
        return ("leader" if leads else "follower", ctx.memory["leader"], 0)


class Tags(html.parser.HTMLParser):
    """The tags of a page, and the sources of its images."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.tags: set[str] = set()
        self.images: list[str] = []
        self.feed(page)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.add(tag)
        self.images += [value or "" for name, value in attrs if name == "src"]


def hostile() -> el.Cluster:
    cluster = el.Cluster(Hostile(3), seed=1)
    cluster.run(60.0)
    return cluster


@pytest.mark.slow
def test_hostile_names_are_shown_as_text_and_break_nothing() -> None:
    cluster = hostile()
    ax = plot.plot_space_time(cluster.trace)
    render(ax)
    for shown in ("$x$", "$\\frac{", "_legend", "%s{}", "\\u4e2d\\u6587", "x" * 21 + "…"):
        assert shown in texts_of(ax)
    assert [t.get_text() for t in ax.get_yticklabels()][-1] == "sto$r$age<b>"
    assert artists(ax, "caption")[0].get_text().startswith("</script><b>$x$, 3 nodes")
    everything = [*ax.texts, ax.title, *ax.get_yticklabels()]
    assert not [t for t in everything if "$" in t.get_text() and t.get_parse_math()]
    render(cluster.trace.plot_roles())
    cluster.undo(12)
    ring = cluster.plot()
    render(ring)
    assert "sto$r$age<b>" in texts_of(ring)
    assert "$x$" in "".join([texts_of(ring), *legend_of(ring)])
    render(plot.plot_ecdf({"$x$": [1.0], "_a": [2.0]}, quantity="$t$", unit="$\\frac{"))
    for picture in (ax, ring):
        root = ElementTree.fromstring(plot.svg(picture))
        assert not [e for e in root.iter() if e.tag.split("}")[1] in ("script", "b")]


@pytest.mark.parametrize("make", [failover, two_leaders, hostile])
@pytest.mark.slow
def test_a_notebook_shows_an_image_and_leaves_no_figure(make: Any) -> None:
    cluster = make()
    for shown in (cluster, cluster.trace):
        page = Tags(shown._repr_html_())
        table = {"table", "tr", "th", "td"}
        assert page.tags <= {"div", "b", "br", "img", "details", "summary", "pre"} | table
        assert len(page.images) == 1
        kind, data = page.images[0].split(",")
        assert kind == "data:image/svg+xml;base64"
        ElementTree.fromstring(base64.b64decode(data))
    assert plt.get_fignums() == []


def test_a_notebook_omits_an_unreadable_image() -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=3)
    cluster.run(30_000.0)
    assert "Roles of Trace" in cluster.trace._repr_html_()  # too many messages for arrows
    large = el.Cluster(el.Raft(nodes=100), seed=3)
    large.run(300.0)
    assert "<img" not in large._repr_html_()
    assert "<img" not in large.trace._repr_html_()


def test_plain_text_keeps_printable_characters_and_escapes_the_others() -> None:
    assert style.plain("nœud 1 → 2, Ω") == "nœud 1 → 2, Ω"
    assert style.plain("a\nb\x00") == "a\\nb\\x00"
    assert style.plain("\ud800") == "\\ud800"
    assert style.plain("y" * 40, longest=10) == "y" * 9 + "…"
    with plt.rc_context({"font.family": ["serif", "monospace"]}):
        assert style.plain("Ω") == "Ω"


def test_arrow_heads_point_along_the_arrow_on_the_page() -> None:
    """The axes have different scales, so a head must follow the line in display coordinates."""
    figure = Figure(figsize=(8, 4))
    FigureCanvasAgg(figure)
    ax = figure.add_axes((0, 0, 1, 1))
    ax.set(xlim=(0, 800), ylim=(0, 4))
    heads = style.ArrowHeads(
        ax, np.array([[0.0, 0.0]]), np.array([[400.0, 2.0]]), facecolors="black", linewidths=0
    )
    figure.canvas.draw()
    matrix = heads.get_transforms()[0]
    angle = np.degrees(np.arctan2(matrix[1, 0], matrix[0, 0]))
    assert angle == pytest.approx(np.degrees(np.arctan2(2 / 4 * 4, 400 / 800 * 8)))


def test_the_picture_of_a_cluster_takes_a_title() -> None:
    ax = el.Cluster(el.Raft(3), seed=1).plot(title="Mine")
    assert ax.get_title("left") == "Mine"


@pytest.mark.slow
def test_a_large_rings_first_election_leaves_arrows_for_the_failover() -> None:
    cluster = el.Cluster(el.Ring(25), seed=2)
    cluster.crash(cluster.run_until_leader(agreed=True))
    cluster.run_until_new_leader(agreed=True)
    with mock.patch("electionlab.plot.space_time._draw_messages", return_value=[]) as draw:
        cluster.trace.plot()
    assert max(flight.sent_ms for flight in draw.call_args.args[2]) > cluster.now - 20


def test_a_fault_at_the_last_instant_does_not_hide_the_failover() -> None:
    cluster = el.Cluster(el.Bully(5), seed=1, initial_leader=5)
    cluster.run_for(100)
    cluster.crash(5)
    cluster.run_for(1000)
    cluster.pause(1)
    assert "Node 5 crashes" in cluster.trace.plot().get_title("left")
