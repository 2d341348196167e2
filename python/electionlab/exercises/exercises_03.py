"""Exercises for notebook 3: ring algorithms, and how their cost grows with the cluster size."""

from __future__ import annotations

import itertools
from typing import Any

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, compared, exercise, right, wrong
from electionlab.model.network import Network
from electionlab.protocols.catalog import PROTOCOLS, Protocol

_WANTED = 20


def _sent(protocol: Protocol) -> dict[str, int]:
    cluster = Cluster(protocol, seed=1, record=False)
    cluster.run_until_leader(1e9, agreed=True)
    kinds = cluster.metrics["messages"]["by_kind"]
    return {kind: count["sent"] for kind, count in kinds.items()}


@exercise("""
    3.1: a list of the numbers 1 to 7 in some order

    Arrange seven nodes in a ring so that Chang–Roberts sends exactly 20 ELECTION messages.

    - each number travels until it reaches a higher node, so the 7 makes all seven hops.
    - ascending order takes 13 messages and descending order takes 28. Start with one of them and
      swap nodes.
    - put the 7 first, then a few numbers in descending order, and then the rest in ascending order.
""")
def _judge_order(answer: Any) -> Judgement:
    sent = _sent(PROTOCOLS["chang_roberts"](nodes=7, order=list(answer)))["Election"]
    if sent == _WANTED:
        return right(f"in this order, the numbers make {sent} hops in total.")
    return wrong(f"this order takes {sent} messages.")


def _peterson_is_cheaper(nodes: int) -> bool:
    order = list(range(nodes, 0, -1))
    other = PROTOCOLS["chang_roberts"](nodes=nodes, order=order)
    return sum(_sent(PROTOCOLS["peterson"](nodes=nodes, order=order)).values()) < sum(
        _sent(other).values()
    )


@exercise("""
    3.2: a whole number

    The nodes are in descending order, the worst case for Chang–Roberts. What is the smallest ring
    on which Peterson's protocol sends fewer messages in total? Run both to find the number of
    nodes.

    - for each n, run both protocols with order=list(range(n, 0, -1)) and compare
      metrics["messages"]["sent"].
    - the answer is less than 10.
""")
def _judge_crossing(answer: Any) -> Judgement:
    first = next(n for n in itertools.count(2) if all(map(_peterson_is_cheaper, range(n, n + 5))))
    why = f"Peterson's protocol is cheaper with {first} nodes, but not with {first - 1}."
    return compared(answer, first, why)


@exercise("""
    3.3: a whole number

    Five nodes run the textbook ring protocol. Node 5, the leader, has crashed, and nodes 1 and 2
    notice at the same time. How many ELECTION messages are delivered?

    - two lists travel around the ring, and neither stops the other.
    - each list is delivered once to every live node, including the node that started it.
""")
def _judge_ring(answer: Any) -> Judgement:
    ring = PROTOCOLS["ring"](nodes=5, leader_timeout_ms=100_000, round_timeout_ms=100_000)
    network = Network(one_way_delay_ms=10)
    cluster = Cluster(ring, network=network, seed=1, initial_leader=5, record=False)
    cluster.run(until=1)
    cluster.crash(5)
    for initiator in (1, 2):
        cluster.fire(initiator, "leader")
    cluster.run(until=1000)
    delivered = cluster.metrics["messages"]["by_kind"]["Election"]["delivered"]
    why = f"each of the two lists reaches all four live nodes, which makes {delivered}."
    return compared(answer, delivered, why)
