"""The values that a cluster returns: the mapping of nodes, nodes, leaders and failovers."""

from __future__ import annotations

import copy
import pickle
from typing import Any

import pytest

import electionlab as el


def led(protocol: Any = None) -> el.Cluster:
    cluster = el.Cluster(protocol or el.Raft(5), seed=7)
    assert cluster.run_until_leader(agreed=True)
    return cluster


def test_nodes_is_a_read_only_snapshot_by_label() -> None:
    cluster = led()
    nodes = cluster.nodes
    assert list(nodes) == [1, 2, 3, 4, 5]
    assert nodes[1] == cluster.node(1)
    assert nodes[cluster.run_until_leader()].role == nodes[nodes[5]].role == "leader"
    cluster.crash(5)
    assert (nodes[5].role, cluster.nodes[5].role) == ("leader", "down")
    for position in (0, -1, slice(1, None)):
        with pytest.raises(KeyError, match="1, 2, 3, 4, 5"):
            nodes[position]
    with pytest.raises(TypeError):
        nodes[1] = nodes[2]  # type: ignore[index]


def test_nodes_prints_as_a_table() -> None:
    cluster = led()
    rows = [line.split() for line in repr(cluster.nodes).splitlines()]
    assert rows[0] == ["node", "role", "leader", "term", "voted", "for", "votes"]
    assert rows[5][:4] == ["5", "leader", "5", "1"]
    assert cluster.nodes._repr_html_().count("<tr>") == 6
    assert "lease manager" in repr(led(el.Lease(2)).nodes)
    assert "40 more" in repr(el.Cluster(el.Bully(100)).nodes)


def test_the_epoch_has_the_protocols_own_name() -> None:
    raft, paxos = led(), led(el.MultiPaxos(3))
    assert raft.run_until_leader().term == raft.node(2).term == 1
    assert paxos.run_until_leader().ballot == paxos.node("leader").ballot >= "1.1"
    for value in (paxos.run_until_leader(), paxos.node(1)):
        with pytest.raises(AttributeError, match=r"\.ballot"):
            _ = value.term


def test_the_fields_of_a_node_are_attributes() -> None:
    node = led().node(1)
    assert node.voted_for == node["voted_for"] == 5
    with pytest.raises(AttributeError, match="'voted_for'"):
        _ = node.votedfor
    assert pickle.loads(pickle.dumps(node)) == copy.deepcopy(node) == node


def test_leaders_and_nodes_equal_their_label() -> None:
    cluster = led()
    old = cluster.run_until_leader()
    cluster.run_for(100)
    assert cluster.run_until_leader() == old == cluster.leader == cluster.node(5) == old
    assert not cluster.run_until_leader() != cluster.leader  # noqa: SIM202
    assert old in {5, 6}
    assert old != 4
    assert cluster.node(4) != cluster.leader
    assert pickle.loads(pickle.dumps(old)).term == 1


def test_asking_for_the_node_of_no_leader_shows_the_reason() -> None:
    nobody = el.Cluster(el.Raft(3), seed=1).run_until_leader(1)
    assert not nobody
    with pytest.raises(AttributeError) as error:
        _ = nobody.node  # type: ignore[attr-defined]
    assert nobody.reason in str(error.value)
    assert pickle.loads(pickle.dumps(nobody)) == nobody


def test_an_event_has_the_protocols_word_for_its_epoch() -> None:
    event = led().step()
    assert event.term == pickle.loads(pickle.dumps(event)).term == event.epoch == 1
    with pytest.raises(AttributeError, match=r"\.term"):
        _ = event.ballot


def test_a_failover_and_a_trial_have_the_same_names_and_values() -> None:
    network = el.Network(one_way_delay_ms=5)
    cluster = el.Cluster(el.Bully(3), network=network, initial_leader=3, seed=1)
    with pytest.raises(IndexError, match="0 so far"):
        cluster.failovers[0]
    cluster.run(100.5)
    cluster.crash(3)
    cluster.run_until_new_leader(agreed=True)
    crash = el.experiments.schedule(
        [(100.5, el.actions.crash(3))], measure_from=0, initial_leader=3
    )
    trials = el.sweep(el.Bully(3), experiment=crash, network=network, trials=1, threads=1)
    for name in ("detection_ms", "elected_ms", "followed_ms", "agreed_ms"):
        assert getattr(cluster.failovers[0], name) == trials.column(name)[0]
    only_in_trials = {"from_ms", "old_leader", "committed_ms", "measured", "censored", "violated"}
    known = {*cluster.metrics, *vars(cluster.failovers[0]), "event_count"}
    assert set(trials.metrics) - known == {*only_in_trials, "lower_bounds"}


def test_the_holder_of_a_lease_and_its_manager_show_the_same_token() -> None:
    cluster = el.Cluster(el.Lease(3), seed=1)
    cluster.run_until_leader()
    cluster.crash("leader")
    holder = cluster.run_until_new_leader(agreed=True).node
    for node in cluster.node(holder), cluster.node(4):
        assert (node.token, node.holder) == (2, holder)
        assert ["token", "2"] in [line.split() for line in str(node).splitlines()]


def test_an_invariant_sees_the_tokens_of_a_lease() -> None:
    def token_is_epoch(state: el.checker.CheckedState) -> bool:
        return all(node.token == node.epoch for node in state.nodes if node.role == "leader")

    result = el.check(el.Lease(2), token_is_epoch, bounds=el.checker.Bounds(epoch=2, copies=1))
    assert result.with_leader
    assert not result.violated


def test_a_printed_node_shows_its_fields() -> None:
    assert "voted_for" in str(el.Cluster(el.Raft(3), seed=1, initial_leader=1).node(1))


def test_flood_max_shows_no_round_after_its_last() -> None:
    cluster = el.Cluster(el.FloodMax(5), seed=7)
    cluster.run(until=100)
    assert {each["name"]: each["text"] for each in cluster._shown(1)["values"]}["round"] == "2 of 2"
