"""Exercises for notebook 15: textbook mistakes."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import Any

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Finding, Judgement, chosen, exercise, forms, right, takes, wrong
from electionlab.exercises.elections import VOTES, only_candidate, with_logs
from electionlab.model.network import Resource
from electionlab.protocols.catalog import PROTOCOLS

_NODES = 5
_BULLY_MESSAGES = ("Election", "Ok", "Coordinator")


def _cut_off_leader(resource: Resource | None) -> tuple[bool, Cluster]:
    """Returns whether a Raft leader in a minority overlaps with its successor, and the run."""
    cluster = Cluster(PROTOCOLS["raft"](nodes=_NODES), seed=1, initial_leader=1, resource=resource)
    cluster.run(until=100)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1000)
    return cluster.metrics["split_brain_ms"] > 0, cluster


def _two_leaders_at_once() -> Finding:
    overlap, cluster = _cut_off_leader(None)
    return Finding(overlap, "a leader that is cut off keeps acting beside its successor", cluster)


def _leader_on_each_side() -> Finding:
    cluster = Cluster(PROTOCOLS["raft"](nodes=_NODES), seed=1)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1500)
    return Finding(len(cluster.acting_leaders) > 1, "nodes 1 and 2 never win an election", cluster)


def _tokens_leave_one_leader() -> Finding:
    overlap, cluster = _cut_off_leader(Resource(fencing="token"))
    return Finding(not overlap, "this run has fencing tokens and two leaders", cluster)


def _twice_round_the_ring() -> Finding:
    cluster = Cluster(PROTOCOLS["ring"](nodes=_NODES), seed=1, initial_leader=_NODES)
    cluster.run(until=1)
    cluster.fire(2, "leader")
    cluster.run_for(150)
    kinds = ("Election", "Coordinator")
    hops = [cluster.metrics["messages"]["by_kind"][kind]["sent"] for kind in kinds]
    seen = f"a ring of five needs {hops[0]} and {hops[1]} hops"
    return Finding(hops == [_NODES, _NODES], seen, cluster, kinds)


def _only_the_longest_wins() -> Finding:
    cluster = only_candidate(1, with_logs([[1, 2], [1, 1, 1], [1]]))
    seen = "node 1 wins with the log [1, 2], although node 2 has [1, 1, 1]"
    return Finding(cluster.leader != 1, seen, cluster, VOTES)


def _highest_leads() -> Finding:
    for seed in range(20):
        cluster = Cluster(PROTOCOLS["bully"](nodes=_NODES), seed=seed)
        cluster.run(until=500)
        cluster.crash("leader")
        cluster.run_for(1000)
        if cluster.leader != _NODES - 1 or not cluster.agreed:
            return Finding(False, f"another node leads with seed {seed}", cluster)
    return Finding(True, "the highest live node took over in all 20 runs, as in this one", cluster)


_SENTENCES: dict[str, Callable[[], Finding]] = {
    "a": _two_leaders_at_once,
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
@takes(forms.list_of(forms.name(_SENTENCES), distinct=True))
def _judge_sentences(answer: list[str]) -> Judgement:
    why = f"the lab tested all six claims, and the true ones are {', '.join(sorted(answer))}."
    return chosen(answer, {letter: test() for letter, test in _SENTENCES.items()}, why)


@exercise("""
    15.2: a list such as [("Ok", 2, 1)]

    Correct the Bully example. Node 3 has crashed, node 2 notices, and node 1 does not. List all
    messages in order as (kind, sender, receiver). The possible kinds are `"Election"`, `"Ok"` and
    `"Coordinator"`.

    - which nodes does node 2 ask? A message to a crashed node still counts.
    - node 2 gets no answer. Which node does it then tell that it has won?
""")
@takes(forms.list_of(forms.record(forms.name(_BULLY_MESSAGES), forms.node(3), forms.node(3))))
def _judge_bully(answer: list[tuple[Any, ...]]) -> Judgement:
    cluster = Cluster(PROTOCOLS["bully"](nodes=3), seed=1, initial_leader=3)
    cluster.run(until=1)
    cluster.crash(3)
    cluster.fire(2, "leader")
    cluster.run_until_leader(agreed=True)
    rows = map(cluster.trace.row, range(len(cluster.trace)))
    sent = [(r["message_kind"], r["node"], r["peer"]) for r in rows if r["kind"] == "send"]
    if answer == [message for message in sent if message[0] in _BULLY_MESSAGES]:
        return right("node 2 asks node 3, gets no answer, and tells node 1 that it has won.")
    why = "the real run has other messages, or has them in another order."
    for kind, sender, receiver in reversed(answer):
        if kind == "Election" and receiver < sender:
            why = f"node {sender} would not ask node {receiver}, which is lower."
        if sender == 3:
            why = "node 3 has crashed, so it cannot send anything."
    return wrong(why, cluster, messages=_BULLY_MESSAGES)


@exercise("""
    15.3: a function of a voter and a candidate that returns True or False

    Write Raft's real voting rule. Your function receives the logs of a voter and a candidate, each
    as `(last_term, length)`, and returns whether the voter may vote for the candidate.

    - which of the two numbers is compared first, and when does the other one matter?
    - Python compares tuples by their first elements, and uses the second ones to break a tie.
""")
@takes(forms.function("voter, candidate", forms.truth))
def _judge_rule(answer: Callable[[tuple[int, int], tuple[int, int]], bool]) -> Judgement:
    ends = list(itertools.product((1, 2, 3), (1, 2, 3)))
    for voter, candidate in itertools.product(ends, ends):
        logs = [[term] * length for term, length in (candidate, voter, voter)]
        said = answer(voter, candidate)
        cluster = only_candidate(1, with_logs(logs, allow_impossible=True))
        if said is not (cluster.leader == 1):
            why = (
                f"your function returns {said} for voter {voter} and candidate {candidate}, but "
                f"in Raft such voters {'refuse' if said else 'grant'} their votes."
            )
            return wrong(why, cluster, messages=VOTES)
    return right(f"your function agrees with Raft on all {len(ends) ** 2} pairs of logs.")
