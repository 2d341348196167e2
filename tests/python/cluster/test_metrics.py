"""How agreement, leader changes and downtime are counted in unusual situations."""

from __future__ import annotations

from typing import Any

import pytest

import electionlab as el
from electionlab import experiments
from electionlab.traces.timeline import stale_writes


@pytest.mark.parametrize("down_from_ms", [0, 1])
def test_agreement_does_not_wait_for_a_node_that_is_down(down_from_ms: float) -> None:
    cluster = el.Cluster(
        el.Raft(5), seed=1, actions=[el.actions.at(down_from_ms, el.actions.crash(1))]
    )
    assert cluster.run_until_leader(5000, agreed=True)
    cluster.crash("leader")
    cluster.run_for(3000)
    metrics = cluster.metrics
    assert metrics["failovers"][0]["agreed_ms"] is not None


def test_the_node_that_prevents_agreement_is_named() -> None:
    late = {3: el.Machine(start_ms=10_000)}
    cluster = el.Cluster(el.Raft(5), seed=1, machines=late)
    found = cluster.run_until_leader(5000, agreed=True)
    assert isinstance(found, el.types.NoLeader)
    assert "node 3 has not started" in found.reason
    assert "no leader" not in found.reason
    assert cluster.run_until_leader(10_000, agreed=True)


def test_resuming_a_replaced_leader_is_not_a_leader_change() -> None:
    cluster = el.Cluster(
        el.presets["etcd"].make(nodes=5), network=el.Network(one_way_delay_ms=5), seed=1
    )
    assert cluster.run_until_leader(agreed=True)
    for _ in range(10):
        cluster.pause("leader", resume_after_ms=3000)
        cluster.run_for(10_000)
    assert cluster.metrics["leader_changes"] == 10
    assert cluster.metrics["spurious_elections"] == 10


def test_a_leader_that_receives_nothing_does_not_count_as_connected() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    cluster.cut([2, 3, 4, 5], 1)
    cluster.run(until=5000)
    assert cluster.metrics["no_leader_ms"] == 0
    assert cluster.metrics["no_connected_leader_ms"] == 5000
    cluster.heal()
    cluster.run(until=6000)
    assert cluster.metrics["no_connected_leader_ms"] == 5000


@pytest.mark.parametrize("cause", ["pause", "write", "message"])
def test_a_stalled_leader_does_not_count_as_acting_whatever_the_cause(cause: str) -> None:
    cluster = el.Cluster(el.MultiPaxos(5), seed=1, initial_leader=1)
    cluster.run(until=100)
    if cause == "pause":
        cluster.pause(1, resume_after_ms=1000)
    elif cause == "write":
        cluster.set_disk(1, 1000)
        cluster.command(1, "Propose", value=7)
        cluster.set_disk(1, 0)
    else:
        cluster.slow(1, 1000)
        cluster.command(1, "Propose", value=7)  # the answers to it are slow to handle
        cluster.run(until=lambda c: c.node(1).role != "leader", max_events=100)
        cluster.slow(1, 0)
    cluster.run_for(2000)
    assert 100 < cluster.metrics["no_leader_ms"] < 400
    assert cluster.metrics["split_brain_ms"] < 20
    assert cluster.agreed


@pytest.mark.parametrize("scale", [0.01, 1, 100])
@pytest.mark.parametrize(("write_ms", "down_ms"), [(10, 0), (70, 70)])
def test_a_stall_scales_with_the_heartbeat(scale: float, write_ms: int, down_ms: int) -> None:
    raft = el.RaftLog(
        3, heartbeat_interval_ms=50 * scale, election_timeout_ms=(150 * scale, 300 * scale)
    )
    cluster = el.Cluster(raft, network=el.Network(one_way_delay_ms=scale), initial_leader=1, seed=1)
    cluster.set_disk(1, write_ms * scale)
    cluster.propose(7)
    cluster.run_for(500 * scale)
    assert cluster.metrics["no_leader_ms"] == pytest.approx(down_ms * scale)
    assert not cluster.failovers


@pytest.mark.parametrize("kind", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.ZkRecipe, el.Lease])
def test_the_only_agreed_leader_writes_nothing_stale(kind: Any) -> None:
    cluster = el.Cluster(kind(3), resource=el.Resource(fencing="none"), initial_leader=3, seed=1)
    cluster.run_for(500)
    cluster.pause(3, resume_after_ms=2000)
    cluster.run_for(3000)
    assert cluster.agreed
    before: Any = cluster.resource
    cluster.run_for(1000)
    after: Any = cluster.resource
    assert after["accepted"] > before["accepted"]
    assert after["stale"] == before["stale"] == len(stale_writes(cluster.trace))


def test_a_proposal_that_waits_for_a_stalled_leader_is_no_request() -> None:
    cluster = el.Cluster(el.RaftLog(3), initial_leader=1, seed=1)
    cluster.set_disk(1, 60)
    cluster.propose(1, node=1)
    cluster.at(1, el.actions.command(1, "Propose", value=2))
    cluster.run_for(500)
    assert cluster.metrics["recovery_ms"] == cluster.metrics["no_leader_ms"] > 0


def test_an_ordinary_write_does_not_count_as_downtime() -> None:
    machine = el.Machine(write_delay_ms=5)
    cluster = el.Cluster(el.MultiPaxos(5), seed=1, initial_leader=1, machine=machine)
    cluster.deliver_all()
    for value in range(50):
        cluster.command("leader", "Propose", value=value)
        cluster.run_for(20)
    assert cluster.metrics["no_leader_ms"] == 0
    assert not cluster.failovers


def test_the_leader_crash_experiment_waits_for_one_heartbeat_by_default() -> None:
    raft = el.Raft(15, election_timeout_ms=(150, 160))

    def split(experiment: experiments.Experiment) -> float:
        result = el.sweep(
            raft,
            experiment=experiment,
            network=el.Network(one_way_delay_ms=(3, 7)),
            trials=400,
            seed=1,
        )
        return float((result.column("split_votes") > 0).mean())

    usual = split(experiments.leader_crash())
    assert usual == split(experiments.leader_crash(after_heartbeats=1))
    assert usual < 0.82 < split(experiments.leader_crash(after_heartbeats=0))


@pytest.mark.parametrize("kind", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.ZkRecipe, el.Lease])
def test_with_the_default_pace_a_paused_leader_usually_writes_late(kind: Any) -> None:
    fenced = 0
    for seed in range(30):
        cluster = el.Cluster(kind(3), resource=el.Resource(fencing="takeover"), seed=seed)
        cluster.run_until_leader(agreed=True)
        cluster.run_for(300 + 7 * seed)
        cluster.pause("leader", resume_after_ms=1000)
        cluster.run_for(2000)
        fenced += cluster.resource["refused"] > 0
    assert fenced >= 24


def test_a_lone_candidate_splits_no_vote_even_if_it_repeats_a_term() -> None:
    cluster = el.Cluster(el.Raft(3), initial_leader=1, seed=1)
    cluster.crash(1)
    cluster.crash(2)
    cluster.run_for(3000)
    cluster.crash(3)
    cluster.restart(3, lose_disk=True)
    cluster.run_for(3000)
    assert cluster.metrics["candidacies"] > cluster.metrics["epochs_with_candidates"] > 5
    assert cluster.metrics["split_votes"] == 0
