"""Exercises for notebook 3: ring algorithms, and how their cost grows with the cluster size."""

from __future__ import annotations

import itertools

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, takes, too, wrong
from electionlab.model.network import Network
from electionlab.protocols.catalog import PROTOCOLS, Protocol

_MESSAGES_WANTED = 20


def _run_election(protocol: Protocol) -> Cluster:
    cluster = Cluster(protocol, seed=1)
    cluster.run_until_leader(1e9, agreed=True)
    return cluster


@exercise("""
    3.1: a list of the numbers 1 to 7 in some order

    Arrange seven nodes in a ring so that Chang–Roberts sends exactly 20 ELECTION messages.

    - each number travels until it reaches a higher node, so the 7 makes all seven hops.
    - ascending order takes 13 messages and descending order takes 28. Start with one of them and
      swap nodes.
    - put the 7 first, then a few numbers in descending order, and then the rest in ascending order.
""")
@takes(forms.list_of(forms.node(7), length=7, distinct=True))
def _judge_order(answer: list[int]) -> Judgement:
    cluster = _run_election(PROTOCOLS["chang_roberts"](nodes=7, order=answer))
    sent = cluster.metrics["messages"]["by_kind"]["Election"]["sent"]
    if sent == _MESSAGES_WANTED:
        return right(f"in this order, the numbers make {sent} hops in total.")
    return wrong(f"this order takes {sent} messages.", cluster, messages=["Election"])


def _message_counts(nodes: int) -> tuple[int, int]:
    """Returns how many messages Peterson's protocol and Chang–Roberts send."""
    order = list(range(nodes, 0, -1))
    peterson, other = (
        _run_election(PROTOCOLS[name](nodes=nodes, order=order)).metrics["messages"]["sent"]
        for name in ("peterson", "chang_roberts")
    )
    return peterson, other


@exercise("""
    3.2: a whole number

    The nodes are in descending order, the worst case for Chang–Roberts. What is the smallest ring
    on which Peterson's protocol sends fewer messages in total? Run both to find the number of
    nodes.

    - for each n, run both protocols with order=list(range(n, 0, -1)) and compare
      metrics["messages"]["sent"].
    - the answer is less than 10.
""")
@takes(forms.whole(2, 200))
def _judge_crossing(answer: int) -> Judgement:
    def is_cheaper(nodes: int) -> bool:
        peterson, other = _message_counts(nodes)
        return peterson < other

    first = next(n for n in itertools.count(2) if all(map(is_cheaper, range(n, n + 5))))
    if answer == first:
        return right(
            f"Peterson's protocol is cheaper with {first} nodes, but not with {first - 1}."
        )
    nodes = answer if answer < first else answer - 1
    peterson, other = _message_counts(nodes)
    return wrong(
        f"{too(answer, first)} With {nodes} nodes, Peterson's protocol sends {peterson} messages, "
        f"and Chang–Roberts sends {other}."
    )


@exercise("""
    3.3: a whole number

    Five nodes run the textbook ring protocol. Node 5, the leader, has crashed, and nodes 1 and 2
    notice at the same time. How many ELECTION messages are delivered?

    - two lists travel around the ring, and neither stops the other.
    - each list is delivered once to every live node, including the node that started it.
""")
@takes(forms.whole())
def _judge_ring(answer: int) -> Judgement:
    ring = PROTOCOLS["ring"](nodes=5, leader_timeout_ms=100_000, round_timeout_ms=100_000)
    cluster = Cluster(ring, network=Network(one_way_delay_ms=10), seed=1, initial_leader=5)
    cluster.run(until=1)
    cluster.crash(5)
    for initiator in (1, 2):
        cluster.fire(initiator, "leader")
    cluster.run(until=200)
    delivered = cluster.metrics["messages"]["by_kind"]["Election"]["delivered"]
    if answer == delivered:
        return right(f"each of the two lists reaches all four live nodes, which makes {delivered}.")
    why = f"{too(answer, delivered)} Count the messages that reach a live node in this run."
    return wrong(why, cluster, messages=["Election"])
