"""A run in words names the nodes by their labels."""

from __future__ import annotations

import electionlab as el
from electionlab.cluster.narration import measure_lines, outcome_lines, outcome_of
from electionlab.traces.narration import narrate


def test_merged_sends_name_their_receivers_by_label() -> None:
    cluster = el.Cluster(el.Raft(["carol", "alice", "bob"]), seed=1, initial_leader="bob")
    cluster.run(until=200)
    assert "to nodes alice and carol" in "\n".join(narrate(cluster.trace, routine=True))


def test_node_0_is_not_mistaken_for_no_node() -> None:
    cluster = el.Cluster(el.Raft([0, 7, 3]), seed=1, initial_leader=0, one_leader_at_a_time=True)
    cluster.run(until=10)
    outcome = outcome_of(cluster)
    assert (outcome["epoch"], outcome["views"]) == (1, {0: 0, 3: 0, 7: 0})
    cluster.isolate(0)
    cluster.run(until=1000)
    text = "\n".join(outcome_lines(cluster))
    assert "node 0 cannot reach" in text
    assert f"nodes {cluster.leader} and 0" in text


def test_a_loss_lists_its_stages_only_once_one_is_reached() -> None:
    cluster = el.Cluster(el.Raft(2), seed=1, initial_leader=1)
    cluster.run(until=100)
    cluster.crash(1)
    assert "Node 1 lost at 100.000 ms: never replaced" in measure_lines(cluster)
    cluster.run(until=1000)
    detection_ms = cluster.metrics["failovers"][0]["detection_ms"]
    assert f"detection {detection_ms:.3f} ms" in "\n".join(measure_lines(cluster))
