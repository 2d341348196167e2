"""Exercises for notebook 16: why the log decides who may lead."""

from __future__ import annotations

from typing import Any

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, right, wrong
from electionlab.protocols.catalog import PROTOCOLS


def _can_win(node: int, logs: list[list[int]]) -> bool:
    term = max(max(log, default=0) for log in logs)
    raft = PROTOCOLS["raft_log"](nodes=len(logs), logs=logs, terms=[term] * len(logs))
    cluster = Cluster(raft, seed=1, record=False)
    cluster.settle()
    cluster.fire(node, "election")
    cluster.settle()
    return cluster.leader == node


@exercise("""
    16.1: a list of nodes

    Nodes 1 to 5 have logs with the terms `[1, 1, 1, 1]`, `[1, 2]`, `[1]`, `[1, 2, 2]` and `[1, 1]`.
    All of them are running. Which nodes can win the next election?

    - sort the logs by their last term, and then by their length.
    - a candidate needs two other nodes whose logs are not newer than its own.
""")
def _judge_winners(answer: Any) -> Judgement:
    logs = [[1, 1, 1, 1], [1, 2], [1], [1, 2, 2], [1, 1]]
    winners = {node for node in range(1, 6) if _can_win(node, logs)}
    for node in answer:
        if node not in winners:
            return wrong(f"node {node!r} cannot get three votes.")
    if set(answer) != winners:
        return wrong("another node can also win.")
    return right("a winner's log need not be the newest, as long as a majority has no newer one.")


@exercise("""
    16.2: three lists of terms, such as [[1, 1], [1], [1]]

    Give three nodes logs such that node 1 has more entries than either of the others, but cannot
    win an election.

    - the length only matters if the last terms are equal.
    - both other logs must end in a higher term than the log of node 1.
""")
def _judge_longest(answer: Any) -> Judgement:
    logs = [list(log) for log in answer]
    if len(logs) != 3 or len(logs[0]) <= max(len(logs[1]), len(logs[2])):
        return wrong("give three logs, and make the first one the longest.")
    if _can_win(1, logs):
        return wrong("node 1 gets a second vote and wins.")
    return right("both other nodes refuse, because their logs end in a higher term.")
