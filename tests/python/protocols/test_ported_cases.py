"""Situations from the test suites of real systems, stepped manually."""

from __future__ import annotations

import electionlab as el


def test_a_deposed_leader_is_not_followed_and_learns_the_new_term() -> None:
    """From etcd's raft: messages of an old leader arrive after two more elections."""
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.deliver_all()
    for node in (1, 2, 1):
        cluster.fire(node, "election")
        cluster.deliver_all()
    assert (cluster.leader, cluster.node(1).epoch, cluster.now) == (1, 3, 0)
    cluster.send("Heartbeat", 2, 3, term=2)
    cluster.deliver("Heartbeat", 2, 3)
    assert cluster.node(3).leader == 1
    assert cluster.pending[0].fields == {"term": 3}
    cluster.deliver_all()
    assert cluster.node(2).epoch == 3


def test_a_vote_is_given_once_a_term_whatever_the_order() -> None:
    """From both suites: two candidates of one term ask a node that has already voted."""
    cluster = el.Cluster(el.Raft(5), seed=1)
    cluster.deliver_all()
    cluster.fire(1, "election")
    cluster.fire(2, "election")
    cluster.deliver("RequestVote", 2, 3)
    cluster.deliver("RequestVote", 1, 3)
    assert cluster.node(3)["voted_for"] == 2
    cluster.drop("RequestVote", 1, 4)
    cluster.drop("RequestVote", 1, 5)
    cluster.deliver_all()
    assert cluster.leader == 2
    cluster.send("RequestVote", 1, 3, term=1, last_log={"term": 9, "index": 9})
    cluster.deliver_all()
    assert cluster.node(3)["voted_for"] == 2


def test_a_leader_without_contact_steps_down_within_its_lease() -> None:
    """From hashicorp/raft: the leader is cut off, and must step down by itself."""
    cluster = el.Cluster(el.Raft(2, check_quorum=True, pre_vote=True), seed=1)
    leader = cluster.run_until_leader()
    assert leader
    cluster.isolate("follower")
    assert cluster.run({"node": leader.node, "role": "follower"}, within_ms=400)
    assert not cluster.run_until_leader(2000)
    cluster.heal()
    assert cluster.run_until_leader(2000, agreed=True)


def test_a_follower_with_a_fast_clock_disrupts_unless_the_others_hear_the_leader() -> None:
    """From etcd's raft: time passes at one follower only, and it campaigns."""
    for stickiness in (False, True):
        raft = el.Raft(3, leader_stickiness=stickiness, check_quorum=stickiness)
        cluster = el.Cluster(raft, seed=1, initial_leader=1)
        cluster.run(until=100)
        cluster.tick(3, 400)
        assert cluster.node(3).role == "candidate"
        cluster.deliver("RequestVote", 3, 2)
        cluster.deliver_all()
        assert (cluster.node(2).leader == 3) is not stickiness


def test_a_transfer_to_a_node_that_is_cut_off_can_be_cancelled() -> None:
    """From etcd's raft: the target receives nothing, and the leader resumes its work."""
    cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    cluster.deliver_all()
    cluster.isolate(3)
    cluster.command("leader", "TransferLeadership", to=3)
    assert cluster.node(1)["extensions"]["transfer_to"] == 3
    cluster.command("leader", "CancelTransfer")
    cluster.deliver_all()
    assert cluster.node(1)["extensions"]["transfer_to"] is None
    assert cluster.leader == 1
