"""Regression tests for reported bugs, each with the short run from its report.

Related cases are tested with the protocol or the metric that they belong to.
"""

from __future__ import annotations

import itertools
from typing import Any

import pytest

import electionlab as el

# --- Raft -----------------------------------------------------------------------------------------


@pytest.mark.parametrize("targets", [(2,), (2, 3)])
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_check_quorum_deposes_an_isolated_leader_despite_commands(
    targets: tuple[int, ...],
) -> None:
    cluster = el.Cluster(el.Raft(5, check_quorum=True), seed=1, initial_leader=1)
    cluster.run(until=10)
    cluster.isolate(1)
    for to in itertools.islice(itertools.cycle(targets), 4):
        cluster.command(1, "TransferLeadership", to=to)
        cluster.run_for(100)
    assert cluster.node(1).role != "leader"


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_transfers_to_a_dead_node_do_not_silence_a_leader() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    cluster.crash(3)
    cluster.deliver_all()
    for _ in range(20):
        cluster.command(1, "Read")
        cluster.command(1, "TransferLeadership", to=3)
        cluster.run_for(100)
    assert cluster.node(1)["extensions"]["reads"]["answered"] >= 5
    cluster.command(1, "TransferLeadership", to=3)
    cluster.command(1, "CancelTransfer")
    refused = cluster.node(1)["extensions"]["reads"]["refused"]
    cluster.command(1, "Read")
    cluster.run_for(30)
    assert cluster.node(1)["extensions"]["reads"]["refused"] == refused


def test_a_granted_pre_vote_of_a_higher_term_counts() -> None:
    cluster = el.Cluster(el.Raft(3, pre_vote=True, terms=[1, 1, 0]), seed=1)
    cluster.run(until=0)
    cluster.fire(3, "election")
    found = cluster.run_until_leader()
    assert isinstance(found, el.types.Leader)
    assert found.node == 3
    assert cluster.now < 50


def test_a_refused_pre_vote_of_a_higher_term_is_adopted() -> None:
    cluster = el.Cluster(el.Raft(3, pre_vote=True, terms=[5, 5, 0]), seed=1)
    cluster.run(until=0)
    cluster.fire(3, "election")
    cluster.run_for(30)
    assert cluster.node(3).epoch == 5


def test_check_quorum_does_not_count_answers_of_earlier_terms() -> None:
    def steps_down(lost: bool) -> float:
        cluster = el.Cluster(el.Raft(3, check_quorum=True), seed=1, initial_leader=1)
        cluster.set_link(el.Link(one_way_delay_ms=3000), 2, 1)
        cluster.run(until=1000)
        for node in (3, 1):  # node 3 leads in term 2, then node 1 in term 3
            cluster.fire(node, "election")
            cluster.run_for(40)
        cluster.crash(2)
        cluster.run(until=3000)
        cluster.crash(3)
        if lost:
            cluster.cut(2, 1)
        cluster.run(until=lambda c: c.node(1).role != "leader", max_events=2000)
        return cluster.now

    assert steps_down(lost=False) == steps_down(lost=True)


def test_the_refusal_of_an_old_heartbeat_confirms_no_read() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    cluster.deliver_all()
    cluster.command(1, "Read")
    cluster.delay("RoundHeartbeat", 1000, 1, 2)  # round 1 of term 1
    for node in (3, 1):  # node 1 leads again, in term 3
        cluster.fire(node, "election")
        cluster.run_for(40)
    cluster.deliver("RoundHeartbeat", 1, 2)
    cluster.delay("RoundHeartbeatReply", 1000, 2, 1)
    cluster.cut(1, [2, 3])
    cluster.cut(3, 1)
    cluster.run_for(15)
    cluster.fire(3, "election")
    cluster.run_for(40)
    assert (cluster.leader, cluster.node(1).role) == (3, "leader")
    cluster.command(1, "Read")  # round 1 of term 3
    cluster.deliver("RoundHeartbeatReply", 2, 1)
    assert cluster.node(1)["extensions"]["reads"]["waiting"] == 1


def test_an_initial_leader_leads_above_all_terms_and_logs() -> None:
    cluster = el.Cluster(el.Raft(5, terms=[5] * 5), initial_leader=3)
    cluster.run(until=1)
    assert [(node.leader, node.epoch) for node in cluster.nodes.values()] == [(3, 6)] * 5
    assert not cluster.violations
    cluster = el.Cluster(el.Raft(3, logs=[[2, 2, 2], [2, 2, 2, 7], [2, 2]]), initial_leader=2)
    cluster.run(until=1)
    assert {node.epoch for node in cluster.nodes.values()} == {8}


@pytest.mark.parametrize(
    "options",
    [
        {"non_voters": [1]},
        {"witnesses": [1]},
        {"priorities": [0, 1, 1]},
        {"logs": [[1] * 9, [2], [2]]},
    ],
    ids=repr,
)
def test_initial_leader_must_be_electable(options: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match="initial_leader=1: must be a node that"):
        el.Cluster(el.Raft(3, **options), initial_leader=1)
    assert el.Cluster(el.Raft(3, **options), initial_leader=2).run_until_leader()


def test_an_initial_term_is_never_lower_than_the_last_log_term() -> None:
    cluster = el.Cluster(el.Raft(3, logs=[[2, 2, 2], [1] * 9, [2, 2]]), seed=2)
    assert cluster.run_until_leader()
    assert cluster.node(cluster.leader or 0).epoch >= 3
    for logs in ([[3, 1], [1], [1]], [[0, 3], [1], [1]]):
        with pytest.raises(ValueError, match=r"logs=.*above 0 and must not decrease"):
            el.Raft(3, logs=logs)
    with pytest.raises(
        ValueError, match=r"terms=.* at least the last term .*\[2, 2, 2\] has the term 1"
    ):
        el.Raft(3, logs=[[2, 2, 2], [1] * 9, [2, 2]], terms=[1, 1, 2])


# --- other protocols ------------------------------------------------------------------------------


@pytest.mark.parametrize("nodes", range(2, 10))
def test_zab_keeps_its_invariants_from_a_warm_start(nodes: int) -> None:
    for leader in range(1, nodes + 1):
        cluster = el.Cluster(el.Zab(nodes), seed=1, initial_leader=leader)
        cluster.run(until=200)
        assert cluster.leader == leader
        assert not cluster.violations


@pytest.mark.parametrize("nodes", [2, 3, 5])
def test_swim_agrees_after_a_one_way_cut(nodes: int) -> None:
    cluster = el.Cluster(el.Swim(nodes), seed=1)
    assert cluster.run_until_leader(agreed=True)
    cluster.cut(1, range(2, nodes + 1))
    cluster.run_for(30_000)
    cluster.heal()
    assert cluster.run_until_leader(2000, agreed=True)


def test_a_node_that_swim_declared_dead_rejoins() -> None:
    cluster = el.Cluster(el.Swim(2), seed=1, initial_leader=2)
    cluster.isolate(1)  # it never learns that node 2 declared it dead
    cluster.run_for(100)
    cluster.crash(2)
    cluster.restart(2)  # which forgets that
    cluster.heal()
    assert cluster.run_until_leader(2000, agreed=True)


def test_invitation_agrees_on_a_leader_despite_a_late_duplicate_invite() -> None:
    cluster = el.Cluster(el.Invitation(2), seed=1)
    cluster.run(until=lambda c: any(p.message_kind == "Invite" for p in c.pending), max_events=1000)
    invite = next(p for p in cluster.pending if p.message_kind == "Invite")
    cluster.duplicate(invite)
    cluster.delay(invite, 200)
    cluster.run_for(1000)
    assert cluster.run_until_leader(2000, agreed=True)
    assert cluster.node(1).leader == 2


def test_garcia_molina_elects_after_a_higher_node_interrupts_an_election_and_crashes() -> None:
    cluster = el.Cluster(el.GarciaMolina(4), seed=1)
    cluster.crash(3)
    cluster.crash(4)
    cluster.run(until=lambda c: c.node(2)["loop"] == "ready", max_events=10_000)
    cluster.crash(1)
    cluster.run_for(35)
    cluster.restart(3)
    cluster.run(until=lambda c: c.node(2)["loop"] == "none", max_events=1000)
    cluster.crash(3)
    assert cluster.run_until_leader(2000, agreed=True)
    assert cluster.leader == 2


def test_garcia_molina_elects_despite_a_low_initial_leader() -> None:
    cluster = el.Cluster(el.GarciaMolina(6), seed=1, initial_leader=1)
    for node in (2, 3):
        cluster.crash(node)
    cluster.run_for(3000)
    for node in (2, 3):
        cluster.restart(node)
    assert cluster.run_until_leader(2000, agreed=True)


@pytest.mark.slow
@pytest.mark.parametrize("flavour", ["kafka", "yarn", "hdfs"])
def test_a_node_that_resigned_leads_again_only_with_a_new_lock(flavour: str) -> None:
    for wait_ms in range(0, 60, 3):
        protocol = el.ZkLock(2, flavour=flavour)
        cluster = el.Cluster(protocol, seed=1, one_leader_at_a_time=True)
        assert cluster.run_until_leader()
        cluster.run_for(wait_ms)
        leader = cluster.leader
        assert leader
        epoch = cluster.node(leader).epoch
        cluster.command(leader, "Resign")
        if wait_ms % 2:  # and its connection breaks
            cluster.cut(leader, 3, both_ways=True)
            cluster.run_for(100)
            cluster.heal()

        def leads_as_before(c: el.Cluster, node: int = leader, epoch: int = epoch) -> bool:
            return c.node(node).role == "leader" and c.node(node).epoch == epoch

        assert not cluster.run(until=leads_as_before, max_events=3000)
        assert not cluster.violations


def test_a_node_that_released_its_lease_leads_again_only_with_a_new_one() -> None:
    cluster = el.Cluster(el.Lease(1), seed=1, initial_leader=1)
    cluster.run(until=100)
    cluster.command(1, "Resign")
    cluster.crash(2, restart_after_ms=50)  # the manager never hears of it
    found = cluster.run_until_leader(5000)
    assert isinstance(found, el.types.Leader)
    assert found.epoch == 2


def test_an_elector_restarted_during_a_release_keeps_running() -> None:
    cluster = el.Cluster(el.KubernetesLease(2, release_on_cancel=True), seed=1, initial_leader=1)
    cluster.run(until=5000)
    cluster.cut(1, 3, both_ways=True)  # the release is lost
    cluster.command(1, "Cancel")
    cluster.run_for(100)
    cluster.command(1, "Run")
    cluster.heal()
    assert cluster.run_until_leader(60_000, agreed=True)


def test_an_elector_that_is_cancelled_while_it_releases_its_lease_stops() -> None:
    cluster = el.Cluster(el.KubernetesLease(2, release_on_cancel=True), seed=1, initial_leader=1)
    cluster.cut(1, 3, both_ways=True)  # it misses its deadline
    assert cluster.run(until=lambda c: c.node(1)["phase"] == "releasing", max_events=10_000)
    cluster.command(1, "Cancel")
    cluster.run_for(20_000)
    assert cluster.node(1)["phase"] == "stopped"


def test_an_etcd_campaign_during_a_resignation_starts_after_it() -> None:
    cluster = el.Cluster(el.EtcdRecipe(1, session_ttl_ms=2000), seed=1, initial_leader=1)
    cluster.run(until=1000)
    epoch = cluster.node(1).epoch
    cluster.crash(2, restart_after_ms=300)  # nobody answers the resignation
    cluster.command(1, "Resign")
    cluster.run_for(100)
    cluster.command(1, "Campaign")
    found = cluster.run_until_leader(10_000, agreed=True)
    assert isinstance(found, el.types.Leader)
    assert found.epoch > epoch  # with a new key


@pytest.mark.parametrize("late_ms", range(20, 100, 10))
def test_a_late_release_does_not_end_a_lease_that_was_renewed_since(late_ms: float) -> None:
    cluster = el.Cluster(el.Lease(5), seed=1, initial_leader=1, one_leader_at_a_time=True)
    cluster.run(until=100)
    cluster.command(1, "Resign")
    release = next(p for p in cluster.pending if p.message_kind == "Release")
    cluster.delay(release, late_ms)
    cluster.crash(1, restart_after_ms=1)  # it forgets that it has resigned, and renews its lease
    cluster.run_for(1000)
    assert not cluster.violations
    assert cluster.run_until_leader(1000, agreed=True)


@pytest.mark.parametrize("nodes", [9, 10, 15])
def test_a_ring_with_few_survivors_elects(nodes: int) -> None:
    for seed in range(5):
        cluster = el.Cluster(el.Ring(nodes), seed=seed)
        assert cluster.run_until_leader(agreed=True)
        for node in (2, 3, 5, 6, 7, 9):
            cluster.crash(node)
        if nodes > 9:
            cluster.crash(10)
        assert cluster.run_until_leader(20_000, agreed=True), seed


# --- found by the soak ----------------------------------------------------------------------------


def test_zab_agrees_although_one_node_keeps_repeating_a_worse_vote() -> None:
    """Node 1 repeats its vote every 400 ms, and each repetition travels faster than the last."""
    cluster = el.Cluster(el.Zab(2), seed=1, actions=[el.actions.at(0, el.actions.isolate(1))])
    cluster.run(until=3000)
    cluster.fire(1, "notification")
    cluster.run_for(100)
    cluster.fire(2, "notification")
    cluster.heal()
    for delay_ms in (9, 8, 7):
        cluster.set_link(el.Link(one_way_delay_ms=delay_ms))
        cluster.run_for(400)
    assert cluster.agreed


@pytest.mark.parametrize("shortest_ms", [40, 320, 400])
def test_zab_agrees_although_two_nodes_take_turns_repeating_worse_votes(shortest_ms: int) -> None:
    """Node 5 hears a vote every 200 ms, which is less than it waits before it repeats its own."""
    cluster = el.Cluster(
        el.Zab(5, min_notification_interval_ms=shortest_ms),
        seed=1,
        actions=[el.actions.at(0, el.actions.partition([1, 2], [3], [4], [5]))],
    )
    cluster.run(until=3000)
    for node in (3, 4, 5):
        cluster.crash(node)
    cluster.restart(5)
    cluster.run_for(90)
    cluster.fire(1, "notification")
    cluster.run_for(200)
    cluster.heal()
    cluster.fire(2, "notification")
    assert cluster.run_until_leader(1510, agreed=True)


@pytest.mark.parametrize("detector", ["fixed", "phi"])
def test_heartbeats_that_are_fired_early_cause_no_false_suspicion(detector: str) -> None:
    cluster = el.Cluster(el.HeartbeatElection(3, detector=detector), seed=1, initial_leader=1)
    cluster.run(until=1000)
    for _ in range(20):
        cluster.fire(1, "heartbeat")
    assert not cluster.run(lambda c: not c.agreed, within_ms=2000)


@pytest.mark.parametrize("between", ["pause", "crash", "nothing"])
def test_a_busy_node_handles_commands_in_arrival_order(between: str) -> None:
    cluster = el.Cluster(el.KubernetesLease(1), seed=1, machines={1: el.Machine(processing_ms=100)})
    cluster.run(until=50)  # the node is busy with the API server's first reply
    (free_ms,) = (event.at_ms for event in cluster.pending if event.kind == "waiting")
    cluster.act(
        el.actions.at(free_ms if between == "nothing" else 60, el.actions.command(1, "Run"))
    )
    cluster.command(1, "Cancel")
    if between == "pause":
        cluster.pause(1, resume_after_ms=1)
    elif between == "crash":  # this loses the waiting command
        cluster.crash(1, restart_after_ms=1)
    cluster.run(until=1000)
    assert cluster.run_until_leader(30_000)
