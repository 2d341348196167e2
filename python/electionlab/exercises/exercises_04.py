"""Exercises for notebook 4: quorums and split brain."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable

from electionlab.actions import Action, crash, partition
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, takes, wrong
from electionlab.model.quorums import Quorum
from electionlab.protocols.catalog import PROTOCOLS, Protocol

_SHOW_UNTIL_MS = 1500


def _leaders_after(protocol: Protocol, *actions: Action) -> tuple[set[int], Cluster]:
    """Starts a cluster with these actions. Returns who leads within five seconds, and the run."""
    cluster = Cluster(protocol, seed=1)
    cluster.run(until=1)
    for action in actions:
        cluster.act(action)
    seen: set[int] = set()
    for end_ms in range(250, 5001, 250):
        cluster.run(until=end_ms)
        seen |= {int(node.node) for node in cluster.nodes.values() if node.role == "leader"}
    return seen, cluster


def _reject_with_run(why: str, cluster: Cluster) -> Judgement:
    return wrong(why, cluster, end_ms=_SHOW_UNTIL_MS)


@exercise("""
    4.1: a list of groups, such as [[1], [2, 3, 4, 5]]

    Split five Raft nodes into as few groups as possible so that no group can elect a leader.

    - any group of three or more nodes is a majority.
    - two groups are not enough, so try three.
""")
@takes(forms.action("partition"))
def _judge_partition(answer: Action) -> Judgement:
    groups = forms.list_of(forms.nodes(5))(answer["groups"])
    if sorted(itertools.chain(*groups)) != [1, 2, 3, 4, 5]:
        raise ValueError("each of the nodes 1 to 5 must be in exactly one group")
    raft = PROTOCOLS["raft"](nodes=5)
    leaders, cluster = _leaders_after(raft, partition(*groups))
    if leaders:
        return _reject_with_run(f"node {min(leaders)} can still win an election.", cluster)
    for one, other in itertools.combinations(groups, 2):
        fewer = [g for g in groups if g not in (one, other)] + [one + other]
        leaders, cluster = _leaders_after(raft, partition(*fewer))
        if not leaders:
            why = f"you can use fewer groups, for example by merging {one} and {other}."
            return _reject_with_run(why, cluster)
    return right(f"none of your {len(groups)} groups has a majority of the five nodes.")


def _judge_crashes(raft: Protocol, nodes: Iterable[int], why: str) -> Judgement:
    for node in nodes:
        leaders, cluster = _leaders_after(raft, crash(node))
        if not leaders:
            return _reject_with_run(
                f"if node {node} crashes, the others cannot elect a leader.", cluster
            )
    return right(why)


@exercise("""
    4.2: a list of lists of nodes, such as [[1, 2], [2, 3]]

    List the quorums for a cluster of four nodes so that nodes 1 and 2 can elect a leader on their
    own. The quorums must be safe, and the cluster must survive the crash of any one node.

    - one quorum is [1, 2], and any two of your quorums must share a node.
    - you need a quorum without node 1 and a quorum without node 2.
    - take [1, 2], [1, 3] and [1, 4], and add a quorum without node 1.
""")
@takes(forms.list_of(forms.nodes(4)))
def _judge_sets(answer: list[list[int]]) -> Judgement:
    raft = PROTOCOLS["raft"](nodes=4, quorum=Quorum.sets(answer, unsafe=True))
    for one, other in itertools.combinations(answer, 2):
        if not set(one) & set(other):
            rest = [node for node in range(1, 5) if node not in one]
            cluster = _leaders_after(raft, partition(one, rest))[1]
            return _reject_with_run(
                f"{one} and {other} share no node, so each elects a leader.", cluster
            )
    leaders, cluster = _leaders_after(raft, partition([1, 2], [3], [4]))
    if not leaders & {1, 2}:
        return _reject_with_run("nodes 1 and 2 cannot elect a leader on their own.", cluster)
    why = "any two of your quorums share a node, and the cluster survives any one crash."
    return _judge_crashes(raft, range(1, 5), why)


def _leader_heard_by(nodes: int, hearing: int) -> Cluster:
    cluster = Cluster(PROTOCOLS["raft"](nodes=nodes, pre_vote=True), seed=1, initial_leader=1)
    cluster.run(until=10)
    if hearing < nodes:
        cluster.cut(1, range(hearing + 1, nodes + 1), both_ways=True)
    cluster.run(until=2000)
    return cluster


@exercise("""
    4.3: a function, such as lambda n, k: ...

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
