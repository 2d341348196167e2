"""Exercises for notebook 1: why elect, and what can go wrong."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from typing import Any

from electionlab.actions import Action
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Finding, Judgement, chosen, exercise, forms, right, takes, wrong
from electionlab.protocols.catalog import PROTOCOLS


def _split_bully() -> Cluster:
    cluster = Cluster(PROTOCOLS["bully"](nodes=5), seed=1, initial_leader=5)
    cluster.run(until=100)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1000)
    return cluster


@exercise("""
    1.1: a list of two nodes, such as [1, 3]

    Five nodes run Bully, and node 5 is the leader. The network splits into {1, 2} and {3, 4, 5}.
    Which two nodes are leaders a second later?

    - a Bully node does not count how many other nodes it can reach.
    - each side elects its own highest node.
""")
@takes(forms.nodes(5))
def _judge_leaders(answer: list[int]) -> Judgement:
    cluster = _split_bully()
    findings = {
        number: Finding(node.role == "leader", f"that node ends as a {node.role}", cluster)
        for number, node in cluster.nodes.items()
    }
    return chosen(answer, findings, "each side follows its highest node, so nodes 2 and 5 lead.")


def _run_after_crashes(crashes: Iterable[Action], seed: int) -> tuple[bool, Cluster]:
    """Returns whether the nodes that survive the crashes follow a leader, and their run."""
    cluster = Cluster(PROTOCOLS["raft"](nodes=5), seed=seed, initial_leader=1)
    cluster.run(until=100)
    for crash in crashes:
        cluster.act(crash)
    cluster.run_for(100)
    return bool(cluster.run_until_leader(3000, agreed=True)), cluster


@exercise("""
    1.2: a list of actions such as [el.actions.crash(1)]

    Five nodes run Raft, and node 1 is the leader. Crash as few nodes as possible so that the
    cluster never has a leader again.

    - a candidate needs votes from more than half of all five nodes, including crashed ones.
    - crash the leader, and leave fewer than three nodes alive.
""")
@takes(forms.list_of(forms.action("crash"), distinct=True))
def _judge_crashes(answer: list[Action]) -> Judgement:
    if any("restart_after_ms" in crash for crash in answer):
        raise ValueError("a node may not restart in this exercise")
    recovers, cluster = _run_after_crashes(answer, seed=1)
    if recovers:
        return wrong(f"the remaining nodes follow node {cluster.leader}.", cluster)
    for fewer in itertools.combinations(answer, len(answer) - 1):
        recovers, cluster = _run_after_crashes(fewer, seed=1)
        if not recovers and cluster.leader is None:
            return wrong(f"{len(fewer)} of your crashes are already enough.", cluster, end_ms=1000)
    cluster = _run_after_crashes(answer, seed=1)[1]
    if cluster.leader is not None:
        return wrong(f"node {cluster.leader} still acts as leader.", cluster, end_ms=1000)
    left = 5 - len(answer)
    return right(f"after {len(answer)} crashes, the remaining {left} nodes are not a majority.")


@exercise("""
    1.3: a function, such as lambda nodes: ...

    Write a function that takes a list of nodes and returns `True` if two of them act as leader, and
    `False` otherwise. Each node has a number, `.node`, and a role, `.role`.

    - a leader has the role "leader", and a crashed node has the role "down".
    - count the nodes with node.role == "leader", and check whether there is more than one.
""")
@takes(forms.function("nodes", forms.truth))
def _judge_predicate(answer: Callable[[Any], bool]) -> Judgement:
    split, whole = _split_bully(), Cluster(PROTOCOLS["bully"](nodes=5), seed=1, initial_leader=5)
    whole.run(until=100)
    dead = whole.fork()
    dead.crash(5)
    dead.run_for(50)
    shown = [("a leader on each side of a split", split), ("one leader", whole)]
    shown += [("a cluster whose only leader has just crashed", dead)]
    for after_ms in range(5, 30, 5):
        cluster = split.fork()
        cluster.heal()
        cluster.run_for(after_ms)
        shown.append((f"a cluster {after_ms} ms after a partition heals", cluster))
    for what, cluster in shown:
        said = answer(list(cluster.nodes.values()))
        if said is not (len(cluster.acting_leaders) > 1):
            return wrong(f"your function returns {said} for {what}.", cluster)
    return right(f"your function gave the correct result for all {len(shown)} clusters.")
