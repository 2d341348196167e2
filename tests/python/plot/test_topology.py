"""Every picture draws the protocol's own ring or graph, and shows the nodes' labels."""

from __future__ import annotations

import itertools
import math
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import networkx as nx
import numpy as np
import pytest
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.text import Text
from PIL import Image

import electionlab as el
from electionlab.model.placement import positions
from electionlab.plot import style
from electionlab.plot.scene import scene_of, scenes_of
from electionlab.protocols import Topology
from electionlab.traces import timeline

RING = [3, 7, 0, 12, 5]
ONE_WAY = [el.Ring, el.LeLann, el.ChangRoberts, el.Peterson, el.ItaiRodeh]
TWO_WAY = [el.Franklin, el.HirschbergSinclair]


@pytest.fixture(autouse=True)
def close_figures() -> Iterator[None]:
    yield
    plt.close("all")


def ran(protocol: Any, until_ms: float = 200.0, **options: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=7, **options)
    cluster.run(until_ms)
    return cluster


def new_axes() -> Axes:
    """Returns axes for a plot that is read but never laid out, which saves time."""
    return plt.figure(figsize=(5.2, 5.2)).add_axes((0, 0, 1, 1))


def pairs(edges: Any) -> set[frozenset[str]]:
    return {frozenset(map(str, edge)) for edge in edges}


def drawn(ax: Axes, gid: str = "links") -> tuple[dict[str, Any], list[tuple[str, ...]]]:
    """Returns where each label is written, and the labels at the two ends of each line."""
    places = {t.get_text(): t.get_position() for t in ax.texts if "label-" in str(t.get_gid())}
    at = {place: label for label, place in places.items()}
    (lines,) = (c for c in ax.collections if c.get_gid() == gid)
    return places, [tuple(at[tuple(end)] for end in line) for line in lines.get_segments()]  # type: ignore[attr-defined]


def words(ax: Axes) -> str:
    return " ".join(" ".join(text.get_text().split()) for text in ax.findobj(Text))


# --- what a protocol tells ------------------------------------------------------------------------


@pytest.mark.parametrize("protocol", ONE_WAY + TWO_WAY)
def test_a_ring_tells_the_links_on_which_its_elections_travel(protocol: Any) -> None:
    trace = ran(protocol(RING), 600).trace
    edges = tuple(zip(RING, RING[1:] + RING[:1], strict=True))
    assert trace.topology == Topology(RING, edges, directed=protocol in ONE_WAY)
    used = {
        (trace.labels[f.sender - 1], trace.labels[f.receiver - 1])
        for f in timeline.flights(trace)
        if trace.message_kinds[f.kind] not in ("Ack", "Heartbeat")
    }
    assert used == {*edges, *(edge[::-1] for edge in edges if protocol in TWO_WAY)}


def test_a_shuffled_ring_tells_each_nodes_real_successor() -> None:
    cluster = ran(el.ChangRoberts(9, shuffle=4))
    successors = {label: node["successor"] for label, node in cluster.nodes.items()}
    assert dict(cluster.protocol.topology.edges or ()) == successors
    assert cluster.protocol.topology.order != tuple(range(1, 10))


def test_the_smallest_rings_have_no_loop_and_no_double_link() -> None:
    assert el.LeLann(1).topology.edges == ()
    assert el.LeLann(2).topology.edges == ((1, 2), (2, 1))
    assert el.Franklin(2).topology.edges == ((1, 2),)


def test_ring_skips_a_dead_node_in_its_own_order() -> None:
    cluster = el.Cluster(el.Ring(RING), seed=1, initial_leader=12)
    cluster.crash(12)
    cluster.run(1500)
    assert cluster.leader == 7
    trace = cluster.trace
    elections = [f for f in timeline.flights(trace) if trace.message_kinds[f.kind] == "Election"]
    receivers = {trace.labels[f.receiver - 1] for f in elections if trace.labels[f.sender - 1] == 0}
    assert receivers == {12, 5}
    with pytest.raises(ValueError, match="order="):
        el.Ring(3, order=[1, 2])


@pytest.mark.parametrize("shape", ["ring", "line", "star", "grid", "complete"])
def test_flood_max_tells_the_neighbours_to_which_it_sends(shape: str) -> None:
    cluster = ran(el.FloodMax([4, 9, 0, 2, 8, 6, 1], topology=shape), 1)
    topology = cluster.protocol.topology
    assert (topology.edges is None) == (shape == "complete")
    sent = [(e.sender, e.node) for e in cluster.pending if e.kind == "message"]
    assert pairs(sent) == pairs(topology.edges or itertools.combinations(topology.order, 2))


class Chain(el.UserProtocol):
    """Does nothing, on a topology of its own."""

    def __init__(self, nodes: Any, links: Topology) -> None:
        super().__init__(nodes)
        self.topology = links

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, None, int]:
        return "follower", None, 0


def test_a_python_protocol_can_give_its_own_edges() -> None:
    edges = [("c", "a"), ("a", "b")]
    cluster = ran(Chain(["a", "b", "c"], Topology("abc", edges)))
    assert drawn(cluster.plot(ax=new_axes()))[1] == edges
    with pytest.raises(ValueError, match=r"topology\.order=.* must list the members"):
        ran(Chain(["a", "b", "c"], Topology("ab"))).plot()
    with pytest.raises(ValueError, match=r"edges: \('a', 'z'\)"):
        Topology("abc", [("a", "z")])


# --- positions ------------------------------------------------------------------------------------


def test_a_ring_is_placed_clockwise_from_the_top() -> None:
    at = positions(el.ChangRoberts(RING).topology, ["store"])
    turns = [math.atan2(*at[node]) / math.tau % 1 for node in RING]
    assert turns == pytest.approx([0, 0.2, 0.4, 0.6, 0.8], abs=1e-5)
    assert at["store"] == (0, 0)


def test_a_line_a_grid_and_a_star_have_their_shapes() -> None:
    line = positions(Topology("abc", [("a", "c"), ("a", "b")]), ["store"])
    assert line["b"][1] == line["a"][1] == line["c"][1] > line["store"][1]
    assert line["b"][0] < line["a"][0] < line["c"][0]
    grid = positions(el.FloodMax(5, topology="grid", columns=3).topology)
    assert grid == {1: (-1, 0.5), 2: (0, 0.5), 3: (1, 0.5), 4: (-1, -0.5), 5: (0, -0.5)}
    assert positions(el.FloodMax([4, 1, 2, 3], topology="star").topology)[4] == (0, 0)


@pytest.mark.parametrize(
    "graph",
    [nx.petersen_graph(), nx.cubical_graph(), nx.balanced_tree(2, 3), nx.barbell_graph(4, 1),
     nx.disjoint_union(nx.path_graph(3), nx.cycle_graph(4))],
    ids=["petersen", "cube", "tree", "barbell", "disconnected"],
)  # fmt: skip
def test_no_node_of_a_graph_lies_on_another_node_or_link(graph: Any) -> None:
    topology = Topology(graph, graph.edges)
    at = {node: complex(*place) for node, place in positions(topology).items()}
    assert positions(topology) == {node: (z.real, z.imag) for node, z in at.items()}
    for a, b in graph.edges:
        along = np.linspace(at[a], at[b], 50)
        assert min(np.abs(along - at[node]).min() for node in set(graph) - {a, b}) > 0.1


# --- pictures -------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("protocol", "graph"),
    [
        (el.ChangRoberts(RING), nx.cycle_graph(RING)),
        (el.FloodMax(6, topology="line"), nx.path_graph(range(1, 7))),
        (el.FloodMax(nx.petersen_graph()), nx.petersen_graph()),
        (el.Bully(["c", "a", "b"]), nx.complete_graph("abc")),
    ],
    ids=["ring", "line", "petersen", "complete"],
)
def test_the_plot_draws_exactly_the_links(protocol: Any, graph: Any) -> None:
    cluster = ran(protocol)
    places, links = drawn(cluster.plot(ax=new_axes()))
    assert places == {str(node): place for node, place in positions(protocol.topology).items()}
    assert pairs(links) == pairs(graph.edges)
    assert len(links) == len(graph.edges)


def test_a_partition_of_a_ring_cuts_only_its_links() -> None:
    cluster = ran(el.ChangRoberts(RING))
    cluster.partition([3, 7], [0, 12, 5])
    ax = cluster.plot(ax=new_axes())
    assert pairs(drawn(ax, "cut-links")[1]) == pairs([(7, 0), (5, 3)])
    assert pairs(drawn(ax)[1]) == pairs([(3, 7), (0, 12), (12, 5)])
    assert "partition {0, 5, 12} | {3, 7}" in words(ax)


def test_lanes_follow_the_ring_and_can_be_chosen_by_label() -> None:
    cluster = ran(el.ChangRoberts(RING))

    def lanes(ax: Axes) -> list[str]:
        return [label.get_text() for label in ax.get_yticklabels()]

    ax = cluster.trace.plot_roles(ax=new_axes())
    assert lanes(ax) == [f"node {node}" for node in RING]
    (star,) = (c for c in ax.collections if c.get_gid() == "mark-leader")
    assert np.asarray(star.get_offsets())[:, 1].tolist() == [RING.index(12)]
    chosen = cluster.trace.plot(ax=new_axes(), nodes=[cluster.node(12), 0])
    assert lanes(chosen) == ["node 12", "node 0"]
    with pytest.raises(ValueError, match="nodes: 1 is not a node"):
        cluster.trace.plot(nodes=[1])


def test_node_zero_can_be_followed_and_voted_for() -> None:
    cluster = ran(el.Raft([0, 7, 3]), 1)
    cluster.fire(0, "election")
    cluster.run_for(60)
    ax = cluster.plot(ax=new_axes())
    assert ax.get_title(loc="left") == "Node 0 leads"
    assert words(ax).count("follows 0") == words(ax).count("voted for 0") == 2


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("protocol", [el.RaftLog, el.Lease])
@pytest.mark.parametrize(
    "labels", [[300, 100, 200], ["Carol", "Al", "Bob"], ["$\\frac{$", "<Zoë>&", "中文"]], ids=str
)
def test_every_picture_names_the_nodes_by_their_labels(protocol: Any, labels: list[Any]) -> None:
    cluster = ran(protocol(labels), 400)
    first = cluster.leader
    link = labels[0], labels[1] if cluster.protocol.facts["members_talk"] else cluster.labels[-1]
    cluster.cut(*link)
    cluster.run_for(400)
    cluster.heal()
    cluster.crash(first)
    cluster.run_until_leader()
    cluster.cut(*link)
    trace = cluster.trace
    plots = [cluster.plot(), trace.plot(), trace.plot_roles()]
    plots += [cluster.plot_logs()] if cluster.logs else []
    for text in map(words, plots):
        assert all(style.escaped(str(label)) in text for label in labels)
        assert not re.search(r"(?i)(node|follows|↔|\{) ?[1-4]\b", text)
    assert style.escaped(f"Node {cluster.leader} leads") in words(plots[0])


def test_long_labels_are_shortened_only_if_they_stay_different() -> None:
    assert style.short_names(["a" * 30 + "1", "a" * 30 + "2"], longest=7) == ["aaa…aa1", "aaa…aa2"]
    alike = ["aaaa1aaaa", "aaaa2aaaa"]
    assert style.short_names(alike, longest=7) == alike


# --- GIF ------------------------------------------------------------------------------------------


def test_frames_show_what_the_cluster_showed_at_their_times() -> None:
    cluster, times = el.Cluster(el.Raft(["c", "a", "b"]), seed=7), [100.0, 300.0, 500.0, 900.0]
    live = []
    for at in times:
        cluster.run(at)
        live.append(scene_of(cluster))
        if at == 300:
            cluster.run_for(1)
            cluster.isolate("leader")
    flights = timeline.flights(cluster.trace)
    frames = list(scenes_of(cluster.trace, times, flights))
    for frame, scene in zip(frames, live, strict=True):
        assert frame.cut == scene.cut
        for one, other in zip(frame.nodes, scene.nodes, strict=True):
            assert (one.role, one.leader, one.epoch) == (other.role, other.leader, other.epoch)
    # Although the frames are far apart, each message appears in one, and so does each loss.
    shown = [message for frame in frames for message in frame.messages]
    assert len(shown) >= len(flights)
    assert any(message.lost for message in shown)


@pytest.mark.slow
def test_a_run_is_saved_as_a_gif_that_loops(tmp_path: Path) -> None:
    trace = ran(el.ChangRoberts(RING), 100).trace
    assert trace.animate(tmp_path / "run.gif", seconds=0.5) == str(tmp_path / "run.gif")
    assert plt.get_fignums() == []
    with Image.open(tmp_path / "run.gif") as gif:
        assert (gif.format, gif.info["loop"], gif.info["duration"]) == ("GIF", 0, 100)
        assert getattr(gif, "n_frames", 1) == 5


@pytest.mark.slow
def test_a_gif_says_when_it_leaves_out_messages(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    trace = ran(el.ChangRoberts(RING), 100).trace
    notes: list[str] = []
    monkeypatch.setattr(Figure, "text", lambda _, x, y, text, **look: notes.append(text))
    trace.animate(tmp_path / "run.gif", seconds=0.2, max_messages=3)
    assert notes == [f"only the first 3 of {len(timeline.flights(trace))} messages are shown"]


def test_bad_arguments_of_a_gif_are_refused(tmp_path: Path) -> None:
    trace, path = ran(el.ChangRoberts(RING), 100).trace, tmp_path / "run.gif"
    refusals: list[tuple[dict[str, Any], str]] = [
        ({"seconds": 0}, "seconds=0"),
        ({"seconds": 61}, "seconds=61: must be a number above 0 and up to 60"),
        ({"seconds": float("nan")}, "seconds=nan"),
        ({"seconds": "9"}, "seconds='9'"),
        ({"max_messages": -1}, "max_messages=-1"),
        ({"kinds": ["Nothing"]}, "'Nothing': must be one of"),
        ({"start_ms": 60, "end_ms": 5}, "end_ms=5"),
    ]
    for options, said in refusals:
        with pytest.raises(ValueError, match=said):
            trace.animate(path, **options)
    with pytest.raises(ValueError, match=r"run\.svg.*\.gif.*to_html"):
        trace.animate(tmp_path / "run.svg")
    with pytest.raises(ValueError, match=r"path.*\.gif.*to_html"):
        trace.animate()  # type: ignore[call-arg]
    with pytest.raises(ValueError, match="65 members and services; must be at most 64"):
        el.Cluster(el.Ring(65), seed=1).trace.animate(path)
    assert not list(tmp_path.iterdir())
