"""Exercises for notebook 17: growing and shrinking a cluster."""

from __future__ import annotations

from typing import Any

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, right, wrong
from electionlab.protocols.catalog import PROTOCOLS


@exercise("""
    17.1: a list of pairs such as ("AddVoter", 4)

    Node 1 leads the voters 1, 2 and 3, but node 3 has failed for good. Its replacement, node 4,
    will only start after your last command, and new voters count at once (`no_catch_up`). List the
    commands that make 1, 2 and 4 the voters. The cluster must be able to commit after each one.

    - you need RemoveMember and AddVoter. Count the running voters after each of them.
    - two running nodes are a majority of two or three voters, but not of four.
""")
def _judge_replacement(answer: Any) -> Judgement:
    raft = PROTOCOLS["raft_log"](nodes=4, voters=[1, 2, 3], mutations={"no_catch_up"})
    cluster = Cluster(raft, seed=1, initial_leader=1, record=False)
    cluster.settle()
    cluster.crash(3)
    cluster.crash(4)
    for command, member in answer:
        cluster.command(1, command, member=member)
        cluster.command(1, "Propose", value=101)
        cluster.run_for(200)
        if not cluster.logs[1][-1].committed:
            return wrong(f"after {command} for node {member}, the cluster cannot commit.")
    voters = cluster.node(1).disk["configurations"][-1]["members"]["voters"]
    if voters != [1, 2, 4]:
        return wrong(f"the voters are {voters} in the end.")
    return right("the running voters are a majority after every step.")


@exercise("""
    17.2: a list of nodes

    A cluster is in the joint configuration `{1,2,3}&{3,4,5}`. Name as few nodes as possible that
    can commit an entry together while node 3 is down.

    - a joint configuration needs two separate majorities.
    - you need two of the old voters and two of the new ones.
""")
def _judge_joint(answer: Any) -> Judgement:
    if not set(answer) <= {1, 2, 4, 5}:
        return wrong("choose among the running nodes 1, 2, 4 and 5.")
    for voters in ([1, 2, 3], [3, 4, 5]):
        if len(set(answer) & set(voters)) < 2:
            return wrong(f"your nodes include no majority of {voters}.")
    return right("all four are needed, although three would be a majority of five nodes.")
