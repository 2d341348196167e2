"""Exercises for notebook 6: quorums and partitions."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
from typing import Any

from electionlab.actions import Action, crash, partition
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, right, wrong
from electionlab.model.quorums import Quorum
from electionlab.protocols.catalog import PROTOCOLS, Protocol


def _elects(protocol: Protocol, *actions: Action) -> list[int]:
    """Starts a cluster with these actions, and returns the nodes that lead within five seconds."""
    cluster = Cluster(protocol, seed=1, record=False, actions=actions)
    seen: set[int] = set()
    for end_ms in range(250, 5001, 250):
        cluster.run(until=end_ms)
        seen |= {int(node.node) for node in cluster.nodes.values() if node.role == "leader"}
    return sorted(seen)


@exercise("""
    6.1: a partition such as el.actions.partition([1], [2, 3, 4, 5])

    Split five Raft nodes into as few groups as possible so that no group can elect a leader.

    - any group of three or more nodes is a majority.
    - two groups are not enough, so try three.
""")
def _judge_partition(answer: Any) -> Judgement:
    groups: Sequence[list[int]] = answer["groups"]
    if sorted(itertools.chain(*groups)) != [1, 2, 3, 4, 5]:
        return wrong("put each node in exactly one group. A node that is left out keeps its links.")
    raft = PROTOCOLS["raft"](nodes=5)
    leaders = _elects(raft, partition(*groups))
    if leaders:
        return wrong(f"node {leaders[0]} can still win an election.")
    for one, other in itertools.combinations(groups, 2):
        fewer = [g for g in groups if g not in (one, other)] + [one + other]
        if len(fewer) > 1 and not _elects(raft, partition(*fewer)):
            return wrong(f"you can use fewer groups, for example by merging {one} and {other}.")
    return right(f"none of your {len(groups)} groups has a majority of the five nodes.")


@exercise("""
    6.2: a quorum such as el.Quorum.majority()

    Nodes 1, 2 and 3 are in one building, and nodes 4, 5 and 6 are in another. Design an `el.Quorum`
    that meets two requirements. If the cable between the buildings breaks, the first building can
    elect a leader and the second cannot. If the cable works, the cluster survives the crash of any
    one node in the first building.

    - give the votes different weights with el.Quorum.weighted([...]).
    - the first building needs more than half of the total weight, and so do the five nodes that
      remain after a crash.
    - try a weight of 2 in the first building and 1 in the second.
""")
def _judge_buildings(answer: Any) -> Judgement:
    if not isinstance(answer, Quorum):
        raise ValueError(f"answer={answer!r}: must be an el.Quorum")
    raft = PROTOCOLS["raft"](nodes=6, quorum=answer)
    leaders = _elects(raft, partition([1, 2, 3], [4, 5, 6]))
    if not set(leaders) & {1, 2, 3}:
        return wrong("when the cable breaks, the first building has no leader.")
    if set(leaders) & {4, 5, 6}:
        return wrong("when the cable breaks, the second building also elects a leader.")
    for node in (1, 2, 3):
        if not _elects(raft, crash(node)):
            return wrong(f"if node {node} crashes, the other five cannot elect a leader.")
    return right("the first building can work alone, and the cluster survives a crash there.")


@exercise("""
    6.3: a list of lists of nodes

    List the quorums for a cluster of four nodes so that nodes 1 and 2 can elect a leader on their
    own. The cluster must also survive the crash of any one node.

    - one quorum is [1, 2], and any two of your quorums must share a node.
    - you need a quorum without node 1 and a quorum without node 2.
    - take [1, 2], [1, 3] and [1, 4], and add a quorum without node 1.
""")
def _judge_sets(answer: Iterable[Iterable[int]]) -> Judgement:
    quorums = [list(quorum) for quorum in answer]
    for one, other in itertools.combinations(quorums, 2):
        if not set(one) & set(other):
            return wrong(f"{one} and {other} share no node, so one term could have two leaders.")
    raft = PROTOCOLS["raft"](nodes=4, quorum=Quorum.sets(quorums))
    if not set(_elects(raft, partition([1, 2], [3], [4]))) & {1, 2}:
        return wrong("nodes 1 and 2 cannot elect a leader on their own.")
    for node in range(1, 5):
        if not _elects(raft, crash(node)):
            return wrong(f"if node {node} crashes, the others cannot elect a leader.")
    return right("any two of your quorums share a node, and the cluster survives any one crash.")
