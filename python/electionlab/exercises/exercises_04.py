"""Exercises for notebook 4: Raft's election, step by step."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from electionlab.actions import Action
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, right, wrong
from electionlab.protocols.catalog import PROTOCOLS

_LOGS = [[3] * 4, [3] * 5, [2] * 9, [3] * 5, [1] * 12]


def _can_win(candidate: int) -> bool:
    raft = PROTOCOLS["raft"](nodes=5, logs=_LOGS, election_timeout_ms=(5000, 9000))
    cluster = Cluster(raft, seed=1, record=False)
    cluster.run(until=1)
    cluster.fire(candidate, "election")
    cluster.run(until=100)
    return cluster.leader == candidate


@exercise("""
    4.1: a list of nodes

    Nodes 1 to 5 have the logs `[(3, 4), (3, 5), (2, 9), (3, 5), (1, 12)]`, each given as (last
    term, last index). All nodes are up, and no messages are lost. Which nodes could win an election
    as the only candidate?

    - the log with the higher last term is newer. The length only breaks a tie.
    - a candidate needs two other nodes whose logs are no newer than its own.
    - three nodes can win. Node 3 has a long log, but it ends in term 2.
""")
def _judge_logs(answer: Iterable[int]) -> Judgement:
    given, truth = set(answer), {node for node in range(1, 6) if _can_win(node)}
    if given == truth:
        return right(f"only nodes {sorted(truth)} have logs new enough to get three votes.")
    for node in sorted(given - truth):
        return wrong(f"node {node} did not get three votes, even as the only candidate.")
    return wrong(f"you missed {len(truth - given)} of the nodes that can win.")


@exercise("""
    4.2: a list such as [el.actions.at(10, el.actions.fire(1, "election"))]

    A cluster of three nodes has just started (seed 1). Make node 3 the leader of term 2 within 300
    ms. The only action you may use is `el.actions.at(time, el.actions.fire(node, "election"))`.

    - a node increases its term by one each time it runs for election.
    - some node has to run in term 1 before node 3 can run in term 2.
    - let node 1 run first, and give it 50 ms to win term 1.
""")
def _judge_schedule(answer: Iterable[Action]) -> Judgement:
    actions = list(answer)
    for action in actions:
        if action.get("action") != "at" or action["do"]["action"] != "fire":
            return wrong(
                'each action must be el.actions.at(time, el.actions.fire(node, "election")).'
            )
    cluster = Cluster(PROTOCOLS["raft"](nodes=3), seed=1, actions=actions)
    cluster.run(until=300)
    leader = cluster.leader
    if leader is None:
        return wrong("there is no leader after 300 ms.")
    term = cluster.node(leader).epoch
    if (leader, term) == (3, 2):
        return right("node 3 wins term 2, and any leader of term 1 steps down on seeing that term.")
    return wrong(f"after 300 ms, node {leader} is the leader of term {term}.")


def _votes_needed(nodes: int) -> int:
    """Finds the smallest number of live nodes that can elect a leader."""
    for live in range(1, nodes + 1):
        cluster = Cluster(PROTOCOLS["raft"](nodes=nodes), seed=1, record=False)
        for node in range(live + 1, nodes + 1):
            cluster.crash(node)
        if cluster.run_until_leader(3000):
            return live
    return 0


@exercise("""
    4.3: a function, such as lambda n: ...

    Write a function that takes the number of nodes and returns the number of votes that a candidate
    needs to win.

    - a candidate needs votes from more than half of all nodes, and its own vote counts.
    - exactly half is not enough, so four nodes need three votes.
""")
def _judge_votes(answer: Callable[[int], int]) -> Judgement:
    for nodes in range(1, 9):
        said = answer(nodes)
        if said != _votes_needed(nodes):
            return wrong(f"your function returns {said} for n = {nodes}.")
    return right("clusters of one to eight nodes need exactly that many live nodes to elect.")
