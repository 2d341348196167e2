"""Exercises for notebook 1: why elect, and what can go wrong."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from typing import Any

from electionlab.actions import Action
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, right, truth_value, wrong
from electionlab.protocols.catalog import PROTOCOLS


def _split_bully() -> Cluster:
    cluster = Cluster(PROTOCOLS["bully"](nodes=5), seed=1, initial_leader=5)
    cluster.run(until=100)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1000)
    return cluster


@exercise("""
    1.1: a list of two nodes

    Five nodes run Bully, and node 5 is the leader. The network splits into {1, 2} and {3, 4, 5}.
    Which two nodes are leaders a second later?

    - a Bully node does not count how many other nodes it can reach.
    - each side elects its own highest node.
""")
def _judge_leaders(answer: Iterable[int]) -> Judgement:
    leaders = [node.node for node in _split_bully().nodes.values() if node.role == "leader"]
    given = sorted(answer)
    if given == leaders:
        return right(
            f"each side follows its highest node, so nodes {leaders[0]} and {leaders[1]} lead."
        )
    if len(given) != len(leaders):
        return wrong(f"there are {len(leaders)} leaders, but you listed {len(given)}.")
    return wrong(f"you found {len(set(given) & set(leaders))} of the two leaders.")


@exercise("""
    1.2: a list of actions such as [el.actions.crash(1)]

    Five nodes run Raft, and node 1 is the leader. Crash as few nodes as possible so that the
    cluster never has a leader again.

    - a candidate needs votes from more than half of all five nodes, including crashed ones.
    - crash the leader, and leave fewer than three nodes alive.
""")
def _judge_crashes(answer: Iterable[Action]) -> Judgement:
    actions = list(answer)
    if any(action.get("action") != "crash" for action in actions):
        return wrong("the only action allowed is el.actions.crash(node).")
    protocol = PROTOCOLS["raft"](nodes=5)
    for fewer, seed in itertools.product(range(len(actions) + 1), range(1, 4)):
        cluster = Cluster(protocol, seed=seed, initial_leader=1)
        cluster.run(until=100)
        for action in actions[:fewer]:
            cluster.act(action)
        if not cluster.run_until_leader(10_000, agreed=True):
            break
    else:
        return wrong("the remaining nodes had a leader within 10 s in every run.")
    if fewer < len(actions):
        return wrong(f"the first {fewer} of your {len(actions)} crashes are already enough.")
    return right(f"after {fewer} crashes, the remaining {5 - fewer} nodes are not a majority.")


@exercise("""
    1.3: a function, such as lambda nodes: ...

    Write a function that takes a list of nodes and returns `True` if two of them act as leader, and
    `False` otherwise. Each node has a number, `.node`, and a role, `.role`.

    - a leader has the role "leader", and a crashed node has the role "down".
    - count the nodes with node.role == "leader", and check whether there is more than one.
""")
def _judge_predicate(answer: Callable[[Any], bool]) -> Judgement:
    split, whole = _split_bully(), Cluster(PROTOCOLS["bully"](nodes=5), seed=1, initial_leader=5)
    dead = whole.fork()
    dead.crash(5)
    shown = [("a leader on each side of a split", split, True), ("one leader", whole, False)]
    shown += [("a cluster whose only leader has just crashed", dead, False)]
    for seed in range(1, 6):
        cluster = split.fork()
        cluster.heal()
        cluster.run_for(5 * seed)
        leaders = sum(node.role == "leader" for node in cluster.nodes.values())
        shown.append((f"a cluster {5 * seed} ms after a partition heals", cluster, leaders > 1))
    for what, cluster, truth in shown:
        said = truth_value(answer(list(cluster.nodes.values())))
        if said is not truth:
            return wrong(f"your function returns {said} for {what}.")
    return right(f"your function gave the correct result for all {len(shown)} clusters.")
