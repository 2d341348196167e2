"""Exercises for notebook 7: hard networks."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from typing import Any

from electionlab.actions import Action
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, right, truth_value, wrong
from electionlab.protocols.catalog import PROTOCOLS, Protocol

_WANTED = 8


@exercise("""
    7.1: a list such as [el.actions.cut(1, 2)]

    Five nodes run plain Raft, and node 1 is the leader. Choose links to cut at 100 ms so that there
    are at least eight leaderships in five seconds. At least three nodes must stay fully connected
    to each other.

    - a node disrupts the leader if it cannot hear the leader but can still reach other nodes.
    - a cut has a direction. el.actions.cut(1, 2) blocks only the messages from node 1 to node 2.
    - cut both directions between the leader and one follower, or block all messages to node 5.
""")
def _judge_cuts(answer: Iterable[Action]) -> Judgement:
    actions = list(answer)
    if any(action.get("action") != "cut" for action in actions):
        return wrong("the only action allowed is el.actions.cut(...).")
    cluster = Cluster(PROTOCOLS["raft"](nodes=5), seed=1, initial_leader=1, record=False)
    cluster.run(until=100)
    for action in actions:
        cluster.act(action)
    if not any(
        all(not cluster.is_cut(a, b) for a, b in itertools.permutations(three, 2))
        for three in itertools.combinations(range(1, 6), 3)
    ):
        return wrong("your cuts do not leave three nodes fully connected to each other.")
    cluster.run(until=5100)
    said = f"the number of leaderships in five seconds is {cluster.metrics['leaderships']}."
    return (right if cluster.metrics["leaderships"] >= _WANTED else wrong)(said)


def _starved(raft: Protocol) -> Cluster:
    cluster = Cluster(raft, seed=2, initial_leader=4)
    cluster.run(until=10)
    cluster.crash(5)
    cluster.cut(4, [1, 3], both_ways=True)
    return cluster


def _comes_back(raft: Protocol) -> Cluster:
    cluster = Cluster(raft, seed=2, initial_leader=1)
    cluster.run(until=10)
    cluster.partition([5], [1, 2, 3, 4])
    cluster.run(until=2000)
    cluster.heal()
    return cluster


def _hears_nobody(raft: Protocol) -> Cluster:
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
def _judge_options(answer: Any) -> Judgement:
    if not isinstance(answer, PROTOCOLS["raft"]) or answer.nodes != 5:
        raise ValueError(f"answer={answer!r}: must be an el.Raft(nodes=5, ...)")
    hard = {
        "the starved leader": _starved,
        "the node that rejoins": _comes_back,
        "the node that cannot receive": _hears_nobody,
    }
    for what, begin in hard.items():
        cluster = begin(answer)
        cluster.run(until=10_000)
        leaderships, share = cluster.metrics["leaderships"], cluster.trace.acknowledged_share()
        if leaderships > 2 or share < 0.9:
            return wrong(
                f"with {what}, the number of leaderships is {leaderships}, and a majority answers "
                f"a leader {share:.0%} of the time."
            )
    return right("in all three situations, the cluster keeps its leader or replaces it just once.")


def _is_replaced(nodes: int, hearing: int) -> bool:
    raft = PROTOCOLS["raft"](nodes=nodes, pre_vote=True)
    cluster = Cluster(raft, seed=1, initial_leader=1, record=False)
    cluster.run(until=10)
    if hearing < nodes:
        cluster.cut(1, range(hearing + 1, nodes + 1), both_ways=True)
    cluster.run(until=5000)
    return any(node.role == "leader" for node in list(cluster.nodes.values())[1:])


@exercise("""
    7.3: a function, such as lambda n, k: ...

    A cluster of n nodes uses PreVote. Only k nodes, including the leader itself, can still hear the
    leader. All links between followers work. Write a function of n and k that returns `True` if the
    leader can be replaced, and `False` otherwise.

    - a node that hears the leader says no, so all the votes must come from the other nodes.
    - n - k nodes say yes. Is that more than half of n?
""")
def _judge_function(answer: Callable[[int, int], bool]) -> Judgement:
    tried = 0
    for nodes in range(2, 8):
        for hearing in range(1, nodes + 1):
            said = truth_value(answer(nodes, hearing))
            if said is not _is_replaced(nodes, hearing):
                return wrong(f"your function returns {said} for n = {nodes} and k = {hearing}.")
            tried += 1
    return right(f"in all {tried} clusters, the cut-off nodes needed a majority of their own.")
