"""Labels change no measurement of a sweep or a comparison."""

from __future__ import annotations

import json
from typing import Any

import matplotlib.figure
import networkx as nx
import numpy as np
import pytest

import electionlab as el
from electionlab import experiments
from electionlab.sweeps.failover import simulate_failovers
from electionlab.sweeps.plot_text import legend

pytestmark = pytest.mark.parametrize("labels", [["carol", "alice", "bob"], [0, 7, 3]], ids=str)


@pytest.mark.parametrize(
    ("kind", "nodes"),
    [
        (experiments.leader_crash, {"leader": 1}),
        (experiments.pause, {"leader": 2}),
        (experiments.partition, {"leader": 3}),
        (experiments.rolling_restart, {"leader": 1}),
        (experiments.watch, {}),
        (experiments.watch, {"watched": 2}),
        (experiments.watch, {"watched": 1, "watcher": 3}),
    ],
)
def test_an_experiment_takes_labels(labels: Any, kind: Any, nodes: dict[str, int]) -> None:
    cls: Any = el.HeartbeatElection if kind is experiments.watch else el.Raft
    named = {name: sorted(labels)[rank - 1] for name, rank in nodes.items()}
    ours, numbered = (
        el.sweep(p, experiment=e, trials=2, seed=1, threads=1, common_random_numbers=True)
        for p, e in ((cls(labels), kind(**named)), (cls(3), kind(**nodes)))
    )
    for name in ours.measures:
        np.testing.assert_array_equal(ours.column(name), numbered.column(name), name)


def test_watch_needs_two_different_members(labels: Any) -> None:
    with pytest.raises(ValueError, match="watched=1: must be one of the nodes"):
        el.sweep(el.Raft(labels), experiment=experiments.watch(watched=1), trials=1)
    with pytest.raises(ValueError, match="must be a node other than watched"):
        experiments.watch(watched=labels[0], watcher=labels[0])


def test_simulated_failovers_do_not_depend_on_labels(labels: Any) -> None:
    ours, numbered = (
        simulate_failovers(el.Lease(nodes), 500, 100, 1, 2, contenders=3)[0]
        for nodes in (labels, 3)
    )
    assert len(ours) == 2
    np.testing.assert_array_equal(ours, numbered)


@pytest.mark.slow
@pytest.mark.parametrize("cls", [el.Raft, el.Lease, el.ChangRoberts])
def test_a_comparison_does_not_depend_on_labels(labels: Any, cls: Any) -> None:
    protocol = cls(labels)
    ours, numbered = (
        el.compare(p, trials=3, runs=2, hours=1, threads=1).measurements
        for p in (protocol, protocol.numbered())
    )
    np.testing.assert_array_equal([one.value for one in ours], [one.value for one in numbered])


@pytest.mark.slow
def test_plots_of_a_sweep_accept_labels(labels: Any) -> None:
    over = {"experiment.leader": labels, "election_timeout_ms": [(150, 300), (200, 400)]}
    result = el.sweep(el.Raft(labels), over, experiment=experiments.leader_crash(), trials=5)
    ecdf, lines, heatmap = matplotlib.figure.Figure().subplots(3)
    result.plot_ecdf("agreed_ms", ax=ecdf)
    result.plot_lines("experiment.leader", "agreed_ms", ax=lines)
    result.plot_heatmap("experiment.leader", "election_timeout_ms", "agreed_ms", ax=heatmap)
    assert {tick.get_text() for tick in heatmap.get_xticklabels()} == set(map(str, labels))


def test_a_sweep_over_nodes_keeps_logs_with_their_labels(labels: Any) -> None:
    protocol = el.Raft(labels, logs=[[1, 1], [1], [1]])
    result = el.sweep(
        protocol, {"nodes": [labels[::-1]]}, experiment=experiments.cold_start(), trials=1
    )
    assert result.cluster(trial=0).node(labels[0]).disk["last_log"]["index"] == 2


def test_a_node_named_by_its_address_can_be_swept(labels: Any) -> None:
    hosts = [f"10.0.0.{label}:80" for label in labels]
    result = el.sweep(el.Raft(hosts), {f"options.{hosts[1]}.pre_vote": [True]}, trials=1)
    assert result.cluster(trial=0).node(hosts[1]).options == {"pre_vote": True}


def test_a_protocol_on_a_graph_can_be_swept_over_graphs(labels: Any) -> None:
    graphs = [nx.path_graph(4), nx.star_graph(3)]
    result = el.sweep(el.FloodMax(nx.path_graph(labels)), {"nodes": graphs}, trials=2)
    assert list(result.to_frame("trial")["nodes"].unique()) == ["graph 1", "graph 2"]
    # FloodMax sends the diameter times twice the number of links.
    assert list(result.estimates("messages").value) == [18, 12]


def test_two_nodes_are_not_shown_as_a_range(labels: Any) -> None:
    result = el.sweep(
        el.RaftLog(labels),
        {"voters": [labels[:2], labels[1:]]},
        experiment=experiments.cold_start(),
        trials=1,
    )
    assert json.loads(result.to_frame("trial")["voters"][0]) == labels[:2]
    assert json.loads(legend(result)[1][0]) == labels[:2]
