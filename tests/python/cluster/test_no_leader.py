"""When no leader is elected, the result gives the reason."""

from __future__ import annotations

from typing import Any

import pytest

import electionlab as el

FAR = el.Network(one_way_delay_ms=700)


def reason(cluster: el.Cluster, within_ms: float = 5_000.0) -> str:
    found = cluster.run_until_leader(within_ms)
    assert isinstance(found, el.types.NoLeader), found
    return found.reason


@pytest.mark.parametrize(
    ("protocol", "timeout"),
    [
        (el.Raft(3), "election timeout"),
        (el.Raft(5, pre_vote=True, check_quorum=True), "election timeout"),
        (el.MultiPaxos(3), "leader timeout"),
        (el.Paxos(3), "round timeout"),
        (el.ZkLock(3), "connect timeout"),
        (el.ZkRecipe(3), "connect timeout"),
        (el.Lease(3), "lease ttl"),
        (el.EtcdRecipe(3, session_ttl_ms=1000), "session ttl"),
    ],
    ids=lambda value: getattr(value, "name", None),
)
def test_the_reason_names_a_network_slower_than_every_timeout(protocol: Any, timeout: str) -> None:
    explanation = reason(el.Cluster(protocol, network=FAR, seed=1))
    assert f"a round trip takes longer than the {timeout} allows (about 1400 ms" in explanation


def test_disk_and_processing_delays_count_towards_the_round_trip() -> None:
    slow = el.Machine(write_delay_ms=400)
    assert "a round trip takes longer than the election timeout" in reason(
        el.Cluster(el.Raft(3), machine=slow, seed=1)
    )
    cluster = el.Cluster(el.Raft(3), seed=1)
    for node in (1, 2, 3):
        cluster.slow(node, 400)
    assert "a round trip takes longer than the election timeout" in reason(cluster)


def test_two_near_nodes_of_three_are_enough_for_an_election() -> None:
    far = {(a, b): el.Link(one_way_delay_ms=700) for a, b in ((1, 3), (3, 1), (2, 3), (3, 2))}
    cluster = el.Cluster(el.Raft(3), network=el.Network(links=far), seed=1)
    assert "round trip" not in cluster.explain()
    assert cluster.run_until_leader()


@pytest.mark.parametrize(
    "protocol",
    [el.ZkLock(3), el.ZkRecipe(3), el.Lease(3), el.KubernetesLease(3), el.EtcdRecipe(3)],
    ids=repr,
)
def test_the_reason_names_an_unavailable_service(protocol: Any) -> None:
    down = el.Cluster(protocol, seed=1)
    down.crash(4)
    assert "the service is down (node 4)" in reason(down)
    down.restart(4)
    assert down.run_until_leader()

    held = el.Cluster(protocol, seed=1)
    held.run(until=0)
    held.pause(4)
    assert "the service is paused (node 4)" in reason(held)

    cut = el.Cluster(protocol, seed=1)
    cut.partition([1, 2, 3], [4])
    assert "links are cut, and no node can talk to the service" in reason(cut)


def test_the_reason_names_too_few_live_nodes() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1)
    for node in (1, 2, 3):
        cluster.crash(node)
    assert "only 2 of 5 nodes are up, and a leader needs 3" in reason(cluster)
    for node in (4, 5):
        cluster.crash(node)
    assert reason(cluster) == "no leader is possible: no node is up"

    held = el.Cluster(el.Bully(3), seed=1)
    for node in (1, 2, 3):
        held.pause(node)
    assert reason(held) == "no leader is possible: every node is paused"


def test_the_reason_names_nodes_that_have_not_started() -> None:
    late = el.Cluster(el.Raft(3), machine=el.Machine(start_ms=10_000), seed=1)
    assert reason(late) == "no leader is possible: no node has started yet"
    two = {node: el.Machine(start_ms=10_000) for node in (2, 3)}
    explanation = reason(el.Cluster(el.Raft(3), machines=two, seed=1))
    quorum = "only 1 of 3 nodes is up, and a leader needs 2; not started yet: 2"
    assert explanation == f"no leader is possible: {quorum}"


def test_the_reason_names_a_partition_without_a_majority() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1)
    cluster.partition([1, 2], [3, 4], [5])
    explanation = "no leader is possible: links are cut, and no node can talk to a majority"
    assert reason(cluster) == explanation
    cluster.heal()
    assert cluster.run_until_leader()

    most = el.Cluster(el.Raft(5), seed=1)
    most.partition([1, 2], [3, 4, 5])
    assert "no leader is possible" not in most.explain()
    assert most.run_until_leader()


def test_the_reason_names_message_loss() -> None:
    nothing = el.Cluster(el.Raft(3), network=el.Network(loss_probability=1), seed=1)
    assert "links lose every message, and no node can talk to a majority" in reason(nothing)
    little = el.Cluster(el.Raft(9), network=el.Network(loss_probability=0.9), seed=1)
    assert "lose 90 %" in reason(little)


def test_the_reason_distinguishes_failed_elections_from_none() -> None:
    same = el.Raft(4, election_timeout_ms=100, heartbeat_interval_ms=50)
    explanation = reason(el.Cluster(same, network=el.Network(one_way_delay_ms=5), seed=1))
    assert "the vote is split" in explanation
    patient = el.Raft(3, election_timeout_ms=60_000)
    assert "no node has run for election yet" in reason(el.Cluster(patient, seed=1), 1000)


def test_the_explanation_names_the_leader_when_all_is_well() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    assert cluster.run_until_leader(agreed=True)
    assert cluster.explain().startswith(f"node {cluster.leader} is the leader (term 1), and ")


def test_protocols_without_a_majority_give_a_reason_too() -> None:
    for fault, said in (
        (el.actions.crash(2), "the ring is broken, because node 2"),
        (el.actions.cut(2, 3), "the ring is broken between nodes 2 and 3"),
    ):
        assert said in reason(el.Cluster(el.ChangRoberts(4), seed=1, actions=[fault]))
    assert "nobody won" in reason(el.Cluster(el.Paxos(40), seed=1), 1000)


def test_the_explanation_follows_a_run_from_its_start_to_a_split_brain() -> None:
    cluster = el.Cluster(el.Raft(5), seed=7)
    assert "no node has started yet" in cluster.explain()
    cluster.run_until_leader()
    assert "nodes 1, 2, 3 and 4 do not follow it" in cluster.explain()
    cluster.run_until_leader(agreed=True)
    cluster.isolate(5)
    assert "node 5 cannot reach a majority" in cluster.explain()
    cluster.run_until_new_leader()
    assert "and 5 (term 1) lead at once: node 5 cannot reach" in cluster.explain()


def test_elections_that_were_won_are_not_blamed_for_a_later_loss() -> None:
    cluster = el.Cluster(el.Raft(5), seed=7)
    cluster.run_until_leader(agreed=True)
    cluster.crash(5)
    assert "since node 5 was lost at 203.4 ms: node 5 has crashed, but" in cluster.explain()


def test_the_explanation_mentions_a_violation() -> None:
    cluster = el.Cluster(el.Bully(3), seed=1, initial_leader=3, one_leader_at_a_time=True)
    cluster.isolate(3)
    cluster.run_until_new_leader()
    cluster.heal()
    cluster.run_until_leader(agreed=True)
    assert "one_leader_at_a_time" in cluster.explain()


def test_the_reason_names_a_former_leader_that_is_still_followed() -> None:
    cluster = el.Cluster(el.RaftLog(3, failure_detector=True), seed=1, initial_leader=1)
    cluster.run_for(100)
    cluster.command(1, "RemoveMember", member=1)
    assert "node 1 does not act as leader, but" in cluster.run_until_new_leader(2000).reason


def test_the_reason_names_a_witness_with_the_newest_log() -> None:
    for protocol in (el.Raft, el.RaftLog):
        cluster = el.Cluster(protocol(3, witnesses=[3], logs=[[1, 1], [1], [1, 1]]), seed=1)
        cluster.crash(1)
        assert "node 3 has the newest log, but is a witness" in reason(cluster)


@pytest.mark.parametrize("protocol", [el.Raft, el.RaftLog])
def test_the_reason_names_a_node_of_priority_0_with_the_newest_log(protocol: Any) -> None:
    cluster = el.Cluster(protocol(list("cba"), priorities=[0, 1, 1], logs=[[1], [], [1]]), seed=1)
    cluster.crash("a")
    assert "node c has the newest log, but has priority 0" in reason(cluster)


def test_the_reason_says_that_no_live_voter_may_lead() -> None:
    protocol = el.RaftLog(4, voters=[1, 2, 3], witnesses=[2], priorities=[1, 1, 0, 1])
    cluster = el.Cluster(protocol, seed=1)
    cluster.crash(1)
    assert "none of them may run for election" in reason(cluster)


@pytest.mark.parametrize("resource", [None, el.Resource()])
def test_a_removed_member_does_not_complete_a_quorum(resource: Any) -> None:
    """The incident of hashicorp/raft#535."""
    protocol = el.RaftLog(list("abc"), pre_vote=True)
    cluster = el.Cluster(protocol, seed=1, initial_leader="a", resource=resource)
    cluster.run_for(60)
    cluster.crash("b")
    cluster.remove_member("b")
    cluster.run_for(300)
    cluster.crash("a")
    cluster.restart("b")
    why = reason(cluster)
    assert why.startswith("no leader is possible")
    assert '["a", "c"]' in why
    assert "node b has an outdated configuration" in why


@pytest.mark.parametrize(
    "protocol", [el.RaftLog(5, voters=[1, 2]), el.Raft(5, non_voters=[3, 4, 5])]
)
def test_machines_without_a_vote_do_not_bridge_a_cut(protocol: Any) -> None:
    cluster = el.Cluster(protocol, seed=1)
    cluster.cut(1, 2)
    assert reason(cluster).startswith("no leader is possible: links are cut")


def test_the_default_wait_is_long_enough_for_a_slow_protocol() -> None:
    cluster = el.Cluster(el.EtcdRecipe(3), seed=3)
    cluster.crash(cluster.run_until_leader(agreed=True).node)
    assert not cluster.fork().run_until_leader(60_000)
    assert cluster.fork().run_until_leader()
    assert cluster.run_until_new_leader()


@pytest.mark.parametrize(("longest_ms", "waits_ms"), [(300, 60_000), (50_000, 17 * 60_000)])
def test_the_default_wait_is_ten_settling_times_in_whole_minutes(
    longest_ms: int, waits_ms: int
) -> None:
    cluster = el.Cluster(
        el.Raft(2, election_timeout_ms=(150, longest_ms)), seed=1, initial_leader=1
    )
    assert f"within {waits_ms} ms" in str(cluster.run_until_new_leader())
    assert cluster.now == waits_ms


@pytest.mark.parametrize("protocol", [el.Paxos, el.LeLann])
def test_a_protocol_that_elects_once_says_so_after_its_leader_is_lost(protocol: Any) -> None:
    cluster = el.Cluster(protocol(5), seed=9)
    cluster.crash(cluster.run_until_leader(agreed=True))
    assert "elects only once" in cluster.run_until_new_leader().reason
    assert "elects only once" in cluster.run_until_leader().reason


def test_a_wait_that_runs_out_of_time_does_not_blame_earlier_events() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run(until=10_000)
    cluster.crash("leader")
    assert "1 ms" in cluster.run_until_leader(1, max_events=1000).reason
