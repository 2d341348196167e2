"""Which elections a cluster counts as spurious."""

from __future__ import annotations

from typing import Any

import pytest

import electionlab as el
from electionlab import actions

RESIGNING = [
    el.Raft,
    el.RaftLog,
    el.ZkRecipe,
    el.ZkLock,
    el.Lease,
    el.EtcdRecipe,
    el.KubernetesLease,
]
ALL = [el.Bully, el.Ring, el.MultiPaxos, el.Zab, *RESIGNING]


def counts(protocol: Any, *steps: Any) -> list[int]:
    """Applies each action to the first leader, and returns the count three minutes after each."""
    cluster = el.Cluster(protocol, initial_leader=3, seed=1, record=False)
    cluster.run_for(1000)
    found = []
    for action in steps:
        cluster.act(action)
        cluster.run_for(180_000)
        found.append(cluster.metrics["spurious_elections"])
    assert cluster.metrics["leaderships"] > 1
    return found


@pytest.mark.parametrize("kind", ALL)
def test_replacing_an_absent_leader_counts_only_if_it_comes_back(kind: Any) -> None:
    assert counts(kind(3), actions.crash(3)) == [0]
    assert counts(kind(3), actions.pause(3), actions.crash(3)) == [0, 0]
    assert counts(kind(3), actions.pause(3, resume_after_ms=1)) == [0]
    for steps in ((actions.pause(3), actions.resume(3)), (actions.isolate(3), actions.heal())):
        # The highest node may win another election when it is back.
        assert counts(kind(3), *steps) in (
            [[0, 1], [0, 2]] if kind in (el.Bully, el.Ring) else [[0, 1]]
        )


@pytest.mark.parametrize("kind", RESIGNING)
def test_a_resignation_excuses_one_election(kind: Any) -> None:
    pause = actions.pause("leader", resume_after_ms=100_000)
    assert counts(kind(3), actions.resign(), pause) == [0, 1]


def test_a_handover_that_fails_excuses_no_later_election() -> None:
    transfer = actions.command(3, "TransferLeadership", to=1)
    steps = actions.crash(1), transfer, actions.start_election(2)
    assert counts(el.Raft(3), *steps) == [0, 0, 1]


def test_a_handover_to_a_higher_priority_is_not_spurious() -> None:
    assert counts(el.Raft(3, priorities=[5, 1, 1], priority_takeover=True), actions.crash(2)) == [0]


def test_a_holder_that_wins_its_lease_again_counts() -> None:
    cluster = el.Cluster(el.Lease(3), network=el.Network(loss_probability=0.05), seed=1)
    cluster.run_for(300_000)
    assert cluster.metrics["spurious_elections"] == len(cluster.trace.leaders()) - 1 > 20
