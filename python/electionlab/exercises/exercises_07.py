"""Exercises for notebook 7: hard networks."""

from __future__ import annotations

import itertools
from collections.abc import Callable

from electionlab.actions import Action
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, takes, wrong
from electionlab.exercises.elections import five_node_raft
from electionlab.protocols.catalog import PROTOCOLS, Protocol

_LEADERSHIPS_WANTED = 8


@exercise("""
    7.1: a list such as [el.actions.cut(1, 2)]

    Five nodes run plain Raft, and node 1 is the leader. Choose links to cut at 100 ms so that there
    are at least eight leaderships in five seconds. At least three nodes must stay fully connected
    to each other.

    - a node disrupts the leader if it cannot hear the leader but can still reach other nodes.
    - a cut has a direction. el.actions.cut(1, 2) blocks only the messages from node 1 to node 2.
    - cut both directions between the leader and one follower, or block all messages to node 5.
""")
@takes(forms.list_of(forms.action("cut")))
def _judge_cuts(answer: list[Action]) -> Judgement:
    cluster = Cluster(PROTOCOLS["raft"](nodes=5), seed=1, initial_leader=1)
    cluster.run(until=100)
    for action in answer:
        cluster.act(action)
    cluster.run(until=5100)
    if not any(
        all(not cluster.is_cut(a, b) for a, b in itertools.permutations(three, 2))
        for three in itertools.combinations(range(1, 6), 3)
    ):
        return wrong("your cuts do not leave three nodes fully connected to each other.", cluster)
    said = f"the number of leaderships in five seconds is {cluster.metrics['leaderships']}."
    return (
        right(said)
        if cluster.metrics["leaderships"] >= _LEADERSHIPS_WANTED
        else wrong(said, cluster)
    )


def _leader_without_majority(raft: Protocol) -> Cluster:
    cluster = Cluster(raft, seed=2, initial_leader=4)
    cluster.run(until=10)
    cluster.crash(5)
    cluster.cut(4, [1, 3], both_ways=True)
    return cluster


def _rejoining_node(raft: Protocol) -> Cluster:
    cluster = Cluster(raft, seed=2, initial_leader=1)
    cluster.run(until=10)
    cluster.partition([5], [1, 2, 3, 4])
    cluster.run(until=2000)
    cluster.heal()
    return cluster


def _node_that_hears_nobody(raft: Protocol) -> Cluster:
    cluster = Cluster(raft, seed=2, initial_leader=1)
    cluster.run(until=10)
    cluster.cut([1, 2, 3, 4], 5)
    return cluster


@exercise("""
    7.2: a protocol such as el.Raft(nodes=5, pre_vote=True)

    Configure `el.Raft(nodes=5, ...)` to handle three situations: a starved leader, a node that
    rejoins after two seconds, and a node that cannot receive. Each ten-second run may have at most
    two leaderships, and a majority must answer a leader at least 90% of the time.

    - one option stops isolated nodes from disrupting the leader. Another makes a starved leader
      step down.
    - turn on both pre_vote and check_quorum.
""")
@takes(five_node_raft)
def _judge_options(answer: Protocol) -> Judgement:
    hard = {
        "the starved leader": _leader_without_majority,
        "the node that rejoins": _rejoining_node,
        "the node that cannot receive": _node_that_hears_nobody,
    }
    for what, begin in hard.items():
        cluster = begin(answer)
        cluster.run(until=10_000)
        leaderships, share = cluster.metrics["leaderships"], cluster.trace.acknowledged_share()
        if leaderships > 2 or share < 0.9:
            why = (
                f"with {what}, the number of leaderships is {leaderships}, and a majority answers "
                f"a leader {share:.0%} of the time."
            )
            return wrong(why, cluster, end_ms=4000)
    return right("in all three situations, the cluster keeps its leader or replaces it just once.")


def _leader_heard_by(nodes: int, hearing: int) -> Cluster:
    cluster = Cluster(PROTOCOLS["raft"](nodes=nodes, pre_vote=True), seed=1, initial_leader=1)
    cluster.run(until=10)
    if hearing < nodes:
        cluster.cut(1, range(hearing + 1, nodes + 1), both_ways=True)
    cluster.run(until=2000)
    return cluster


@exercise("""
    7.3: a function, such as lambda n, k: ...

    A cluster of n nodes uses PreVote. Only k nodes, including the leader itself, can still hear the
    leader. All links between followers work. Write a function of n and k that returns `True` if the
    leader can be replaced, and `False` otherwise.

    - a node that hears the leader says no, so all the votes must come from the other nodes.
    - n - k nodes say yes. Is that more than half of n?
""")
@takes(forms.function("n, k", forms.truth))
def _judge_function(answer: Callable[[int, int], bool]) -> Judgement:
    cases = [(n, k) for n in (3, 4, 5, 6, 7, 2) for k in range(1, n + 1)]
    for nodes, hearing in cases:
        said, cluster = answer(nodes, hearing), _leader_heard_by(nodes, hearing)
        if said is not (cluster.metrics["leaderships"] > 1):
            why = (
                f"your function returns {said} for n = {nodes} and k = {hearing}, but "
                f"{'no other' if said else 'another'} node becomes leader."
            )
            return wrong(why, cluster)
    return right(f"in all {len(cases)} clusters, the cut-off nodes needed a majority of their own.")
