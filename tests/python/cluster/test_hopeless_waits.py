"""A wait without a limit gives up early if no leader is possible, but never misses a leader."""

from __future__ import annotations

import random
from typing import Any

import pytest

import electionlab as el
from electionlab import actions
from electionlab.protocols import PROTOCOLS

pytestmark = pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")


def without_quorum(protocol: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=1)
    leader = cluster.run_until_leader(agreed=True).node
    for node in {leader, *(cluster.labels[5:] or [n for n in cluster.members if n != leader][:2])}:
        cluster.crash(node)
    return cluster


@pytest.mark.parametrize("name", ["raft", "paxos", "multi_paxos", "zab", "zk_recipe", "lease"])
def test_a_hopeless_wait_ends_after_a_few_timeouts(name: str) -> None:
    cluster = without_quorum(PROTOCOLS[name](5))
    for wait in (
        cluster.run_until_leader,
        cluster.run_until_new_leader,
        lambda: cluster.run("elected"),
    ):
        start = cluster.now
        assert not wait()
        assert 2 <= (cluster.now - start) / cluster.protocol.facts["time_scale_ms"] < 15
    start = cluster.now
    assert not cluster.run_until_leader(20_000)
    assert cluster.now == pytest.approx(start + 20_000)


def test_a_wait_goes_on_for_a_vote_that_arrives_after_the_quorum_is_gone() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.set_link(el.Link(one_way_delay_ms=1200), 2, 1)
    cluster.crash(3)
    cluster.set_options(1, election_timeout_ms=(5000, 5001))
    cluster.start_election(1)
    cluster.run_for(20)
    cluster.crash(2)
    # Now the settings reveal neither the slow vote nor the candidate's long timeout.
    cluster.set_link(el.Link(one_way_delay_ms=5), 2, 1)
    cluster.set_options(1, election_timeout_ms=(150, 300))
    assert cluster.diagnosis.state == "impossible"
    assert cluster._shortest_wait_ms() < 1000
    assert cluster.run_until_leader().at_ms > 1200


def test_a_wait_goes_on_for_a_callback() -> None:
    cluster = without_quorum(el.Raft(5))
    cluster.observe(
        lambda _: cluster.now > 30_000 and cluster.node(1).role == "down" and cluster.restart(1)
    )
    assert cluster.run_until_leader().at_ms > 30_000


def test_a_wait_goes_on_for_a_planted_bug_and_for_a_protocol_in_python() -> None:
    class Idle(el.UserProtocol):
        def view(self, ctx: Any) -> tuple[str, None, int]:
            return "follower", None, 0

    for cluster in (
        without_quorum(el.Raft(5, mutations={"no_log_check"})),
        el.Cluster(Idle(3), seed=1),
    ):
        assert not cluster.run_until_leader()
        assert cluster.now >= 60_000


def random_fault(draw: random.Random, cluster: el.Cluster, scale_ms: float) -> Any:
    node, other = draw.sample(list(cluster.labels), 2)
    later_ms = draw.uniform(1, 30 * scale_ms)
    lasting = [
        actions.crash(node),
        actions.pause(node),
        actions.isolate(node),
        actions.cut(node, other),
    ]
    others = [
        actions.crash(node, restart_after_ms=later_ms),
        actions.pause(node, resume_after_ms=later_ms),
        actions.at(cluster.now + later_ms, draw.choice([actions.heal(), *lasting])),
        actions.at_random(actions.restart(node), every_ms=scale_ms + later_ms),
        actions.when(actions.restart(node), role="candidate", occurrence=20),
        actions.set_link(el.Link(loss_probability=draw.choice([0.5, 1]))),
    ]
    return draw.choice(5 * lasting + others)


@pytest.mark.slow
@pytest.mark.parametrize("name", PROTOCOLS)
def test_the_plain_wait_finds_what_a_wait_with_the_whole_limit_finds(name: str) -> None:
    protocol, found, shortened = PROTOCOLS[name](4), 0, 0
    scale_ms = protocol.facts["time_scale_ms"] or 50
    for seed in range(100):
        draw = random.Random(seed)
        delay = draw.choice([(5, 10), el.delays.lognormal(5, 1.5)])
        cluster = el.Cluster(
            protocol, network=el.Network(one_way_delay_ms=delay), seed=seed, record=False
        )
        for _ in range(draw.randint(1, 8)):
            cluster.run_for(draw.choice([5, scale_ms]) * draw.random())
            cluster.act(random_fault(draw, cluster, scale_ms))
        for wait in (el.Cluster.run_until_leader, el.Cluster.run_until_new_leader):
            plain, patient, agreed = cluster.fork(), cluster.fork(), draw.random() < 0.5
            leader = wait(plain, agreed=agreed)
            expected = wait(patient, patient._default_wait_ms(), agreed=agreed)
            assert bool(leader) == bool(expected), f"{seed=}"
            if leader:
                assert (leader.node, leader.at_ms) == (expected.node, expected.at_ms), f"{seed=}"
                assert plain._fingerprint == patient._fingerprint, f"{seed=}"
            found += bool(leader)
            shortened += plain.now < patient.now
    assert found
    assert shortened
