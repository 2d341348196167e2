"""Exercises for notebook 6: ZooKeeper."""

from __future__ import annotations

from collections.abc import Iterable

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, takes, wrong
from electionlab.protocols.catalog import PROTOCOLS

_HISTORIES = ((3, 3, 1), (2, 2, 7), (3, 3, 4), (3, 3, 4), (1, 1, 20))
_MEMBERS = 7


def _after_crashes(dead: Iterable[int]) -> Cluster:
    cluster = Cluster(PROTOCOLS["zk_recipe"](nodes=_MEMBERS), seed=1, initial_leader=1)
    cluster.run(until=100)
    for node in sorted(dead):
        cluster.crash(node)
    cluster.run_for(1000)
    return cluster


@exercise("""
    6.1: a list of nodes, such as [1, 2]

    A group has seven members. Crash as many of them as you can at the same moment, so that there is
    still a leader one second later. Which members do you crash? Compare this with what Raft could
    survive.

    - does the recipe ever need a majority of the members?
    - the member with the lowest remaining sequence number is the leader, even if it is alone.
""")
@takes(forms.nodes(_MEMBERS))
def _judge_crashes(answer: list[int]) -> Judgement:
    cluster = _after_crashes(answer)
    if cluster.leader is None:
        return wrong("no member is left to become the leader.", cluster)
    if len(answer) < _MEMBERS - 1:
        extra = min(set(range(1, _MEMBERS + 1)) - set(answer))
        cluster = _after_crashes([*answer, extra])
        return wrong(f"if node {extra} crashes too, node {cluster.leader} still leads.", cluster)
    most = (_MEMBERS - 1) // 2
    return right(
        f"node {cluster.leader} leads alone, because the recipe does not need a majority "
        f"of the members. Raft would survive at most {most} crashes out of {_MEMBERS}."
    )


@exercise("""
    6.2: the number of a server, 1 to 5

    Zab servers 1 to 5 start at the same time. Their last transactions, given as (epoch, number),
    are (3, 1), (2, 7), (3, 4), (3, 4) and (1, 20). Each server's epoch is that of its last
    transaction. Which server becomes the leader?

    - a newer epoch beats any number of transactions in an older one.
    - if two histories are equal, the server with the higher number wins.
""")
@takes(forms.node(len(_HISTORIES)))
def _judge_history(answer: int) -> Judgement:
    cluster = Cluster(PROTOCOLS["zab"](nodes=len(_HISTORIES), histories=list(_HISTORIES)), seed=1)
    cluster.run_until_leader(agreed=True)
    cluster.run_for(50)
    if answer == cluster.leader:
        return right("Zab compares the epoch, then the transaction, and then the server's number.")
    why = f"another server has a newer history than server {answer}, or wins the tie."
    return wrong(why, cluster)
