"""Exercises for notebook 15: textbook mistakes."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from typing import Any

from electionlab.checker.search import Bounds, check
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import (
    Judgement,
    chosen,
    exercise,
    right,
    truth_value,
    wrong,
)
from electionlab.model.network import Resource
from electionlab.protocols.catalog import PROTOCOLS

_NODES = 5


def _two_at_once() -> bool:
    bounds = Bounds(epoch=2, copies=1)
    return check(PROTOCOLS["raft"](nodes=3), "one_leader_at_a_time", bounds=bounds).violated


def _leader_on_each_side() -> bool:
    cluster = Cluster(PROTOCOLS["raft"](nodes=_NODES), seed=1)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=3000)
    leading = {node.node for node in cluster.nodes.values() if node.role == "leader"}
    return bool(leading & {1, 2}) and bool(leading & {3, 4, 5})


def _tokens_leave_one_leader() -> bool:
    raft = PROTOCOLS["raft"](nodes=_NODES)
    cluster = Cluster(raft, seed=1, initial_leader=1, resource=Resource(fencing="token"))
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1000)
    return float(cluster.metrics["split_brain_ms"]) == 0.0


def _twice_round_the_ring() -> bool:
    cluster = Cluster(PROTOCOLS["ring"](nodes=_NODES), seed=1, initial_leader=_NODES)
    cluster.run(until=1)
    cluster.fire(2, "leader")
    cluster.run_for(150)
    kinds = cluster.metrics["messages"]["by_kind"]
    return [kinds[kind]["sent"] for kind in ("Election", "Coordinator")] == [_NODES, _NODES]


def _elects(candidate: tuple[int, int], voter: tuple[int, int]) -> bool:
    """Whether a Raft candidate wins an election among three nodes, given the nodes' logs.

    The candidate has the log ``candidate``, and both other nodes have the log ``voter``. Each is
    given as (last term, length).
    """
    logs = [[term] * length for term, length in (candidate, voter, voter)]
    cluster = Cluster(PROTOCOLS["raft"](nodes=3, logs=logs, allow_impossible=True), seed=1)
    cluster.run(until=1)
    cluster.fire(1, "election")
    cluster.run(until=40)
    return cluster.leader == 1


def _only_the_longest_wins() -> bool:
    return not _elects((2, 2), (1, 3))


def _highest_leads() -> bool:
    for seed in range(20):
        cluster = Cluster(PROTOCOLS["bully"](nodes=_NODES), seed=seed, record=False)
        cluster.run(until=500)
        cluster.crash("leader")
        cluster.run_for(2000)
        if cluster.leader != _NODES - 1 or not cluster.agreed:
            return False
    return True


_SENTENCES: dict[str, Callable[[], bool]] = {
    "a": _two_at_once,
    "b": _leader_on_each_side,
    "c": _tokens_leave_one_leader,
    "d": _twice_round_the_ring,
    "e": _only_the_longest_wins,
    "f": _highest_leads,
}


@exercise("""
    15.1: a list of letters, such as ["a", "b"]

    Which of these six claims are true?

    - keep three things in mind: Raft's guarantee is per term, only a majority can elect, and tokens
      only protect the resource.
    - three of the claims are true.
""")
def _judge_sentences(answer: Iterable[str]) -> Judgement:
    truth = [letter for letter, holds in _SENTENCES.items() if holds()]
    why = f"the lab tested all six claims, and the true ones are {', '.join(truth)}."
    return chosen(answer, _SENTENCES, truth, why)


@exercise("""
    15.2: a list such as [("Ok", 2, 1)]

    Correct the Bully example. Node 3 has crashed, node 2 notices, and node 1 does not. List all
    messages in order as (kind, sender, receiver). The possible kinds are `"Election"`, `"Ok"` and
    `"Coordinator"`.

    - which nodes does node 2 ask? A message to a crashed node still counts.
    - node 2 gets no answer. Which node does it then tell that it has won?
""")
def _judge_bully(answer: Iterable[tuple[str, int, int]]) -> Judgement:
    cluster = Cluster(PROTOCOLS["bully"](nodes=3), seed=1, initial_leader=3)
    cluster.run(until=1)
    cluster.crash(3)
    cluster.fire(2, "leader")
    cluster.run_until_leader(agreed=True)
    rows = map(cluster.trace.row, range(len(cluster.trace)))
    sent = [(r["message_kind"], r["node"], r["peer"]) for r in rows if r["kind"] == "send"]
    truth = [message for message in sent if message[0] != "Heartbeat"]
    given: list[Any] = [tuple(message) for message in answer]
    for message in given:
        if len(message) != 3 or message[0] not in ("Election", "Ok", "Coordinator"):
            raise ValueError(f"answer={message!r}: must be (kind, from, to), such as ('Ok', 2, 1)")
    if given == truth:
        return right("node 2 asks node 3, gets no answer, and tells node 1 that it has won.")
    for kind, sender, receiver in given:
        if kind == "Election" and receiver < sender:
            return wrong(f"node {sender} would not ask node {receiver}, which is lower.")
        if sender == 3:
            return wrong("node 3 has crashed, so it cannot send anything.")
    return wrong(
        f"the real run differs. It contains {sum(message in truth for message in given)} "
        "of the messages that you listed."
    )


@exercise("""
    15.3: a function of a voter and a candidate that returns True or False

    Write Raft's real voting rule. Your function receives the logs of a voter and a candidate, each
    as `(last_term, length)`, and returns whether the voter may vote for the candidate.

    - which of the two numbers is compared first, and when does the other one matter?
    - Python compares tuples by their first elements, and uses the second ones to break a tie.
""")
def _judge_rule(answer: Callable[[tuple[int, int], tuple[int, int]], bool]) -> Judgement:
    logs = list(itertools.product((1, 2, 3), (1, 2, 3)))
    for voter, candidate in itertools.product(logs, logs):
        said, truth = truth_value(answer(voter, candidate)), _elects(candidate, voter)
        if said is not truth:
            return wrong(
                f"your function returns {said} for voter {voter} and candidate {candidate}."
            )
    return right(f"your function agrees with Raft on all {len(logs) ** 2} pairs of logs.")
