"""Exercises for notebook 8: the checker."""

from __future__ import annotations

import itertools
from collections.abc import Callable

from electionlab.checker.search import Bounds, CheckedState, check
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import (
    Finding,
    Judgement,
    chosen,
    exercise,
    forms,
    right,
    takes,
    too,
    wrong,
)
from electionlab.exercises.elections import VOTES, only_candidate, with_logs
from electionlab.exercises.rules import search
from electionlab.model.network import Resource
from electionlab.protocols.catalog import PROTOCOLS

_NODES = 5
_ONE_TERM = Bounds(epoch=1, copies=1)


@exercise("""
    8.1: a whole number

    With three Raft nodes, the shortest run that elects a leader has three steps: a timer expires, a
    request arrives, and a reply arrives. How many steps does it take with five nodes? Count on
    paper first. To confirm your answer, give the checker an invariant that says that no node leads.

    - a candidate needs three votes out of five, and one of them is its own.
    - count only the timers that expire and the messages that arrive.
    - one timer expires. Then two nodes must receive the request, and both replies must arrive.
""")
@takes(forms.whole(1))
def _judge_steps(answer: int) -> Judgement:
    def nobody_leads(state: CheckedState) -> bool:
        return not state.leaders

    raft = PROTOCOLS["raft"](nodes=5)
    shortest = check(raft, [nobody_leads], bounds=_ONE_TERM).counterexample
    assert shortest is not None
    if answer == len(shortest):
        return right(f"one timeout, two requests and two replies make {answer} steps.")
    if answer > len(shortest):
        return wrong(f"{too(answer, len(shortest))} The checker found a shorter run.", shortest)
    states = check(raft, [nobody_leads], bounds=Bounds(depth=answer)).states
    return wrong(
        f"{too(answer, len(shortest))} The checker tried every run of that length, and none of "
        f"the {states:,} states has a leader."
    )


def _one_candidate(state: CheckedState) -> bool:
    nodes = [n for n in state.nodes if n["role"] == "candidate"]
    return all(a["epoch"] != b["epoch"] for a, b in itertools.combinations(nodes, 2))


@exercise("""
    8.2: a function of a state that returns True or False

    Write your own invariant, which says that no two nodes are candidates in the same term. Your
    function receives a state, and `state.nodes` holds one dictionary per node with the keys
    `"role"` and `"epoch"`. Do you expect Raft to satisfy it?

    - collect the terms of all candidates, and check whether any term appears twice.
    - a list contains a duplicate if len(terms) != len(set(terms)).
""")
@takes(forms.function("state", forms.truth))
def _judge_invariant(answer: Callable[[CheckedState], bool]) -> Judgement:
    def agrees(state: CheckedState) -> bool:
        return answer(state) is _one_candidate(state)

    raft = PROTOCOLS["raft"](nodes=3)
    different = search(raft, [agrees], bounds=Bounds(epoch=2, depth=4)).counterexample
    if different is None:
        steps = len(search(raft, [answer], bounds=_ONE_TERM).counterexample or ())
        return right(
            f"Raft violates this invariant in {steps} steps, which is how split votes begin."
        )
    nodes = [(n["role"], n["epoch"]) for n in different.states[-1].nodes]
    why = (
        f"your function returns {answer(different.states[-1])} for these roles and terms: {nodes}."
    )
    return wrong(why, different if len(different) else None)


@exercise("""
    8.3: a function of a voter and a candidate that returns True or False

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
    8.4: a list of letters, such as ["a", "b"]

    Which of these six claims are true?

    - keep three things in mind: Raft's guarantee is per term, only a majority can elect, and tokens
      only protect the resource.
    - three of the claims are true.
""")
@takes(forms.list_of(forms.name(_SENTENCES), distinct=True))
def _judge_sentences(answer: list[str]) -> Judgement:
    why = f"the lab tested all six claims, and the true ones are {', '.join(sorted(answer))}."
    return chosen(answer, {letter: test() for letter, test in _SENTENCES.items()}, why)
