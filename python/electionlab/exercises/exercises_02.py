"""Exercises for notebook 2: Raft, step by step."""

from __future__ import annotations

from collections.abc import Callable

from electionlab.exercises import Judgement, exercise, forms, right, takes, wrong
from electionlab.exercises.elections import VOTES, judge_winners, only_candidate, with_logs
from electionlab.exercises.rules import raft_vote


@exercise("""
    2.1: the name of your function, on_vote_request

    Write Raft's vote handler. Your function receives a `node`, and the `candidate` that asks for
    its vote in a `term`. It can read and change `node.term` and `node.voted_for`, which is `None`
    if the node has not voted in its term. It returns `True` to grant the vote and `False` to refuse
    it. No term may have two leaders. A node must move to the newest term that it sees, vote only in
    that term, and never refuse without a reason. No node crashes.

    - the request's term can be older than node.term, equal to it, or newer. Handle each case.
    - in a newer term, the node first adopts that term and forgets its old vote.
    - then it grants the vote if the terms are equal and it has not voted for another node, and it
      stores the vote in node.voted_for.
""")
@takes(forms.function("node, candidate, term", forms.truth))
def _judge_handler(answer: Callable[..., bool]) -> Judgement:
    return raft_vote.judge(answer)


@exercise("""
    2.2: a list of nodes, such as [1, 3]

    Nodes 1 to 5 have logs with the terms `[1, 1, 1, 1]`, `[1, 2]`, `[1]`, `[1, 2, 2]` and `[1, 1]`.
    All of them are running. Which nodes can win the next election?

    - sort the logs by their last term, and then by their length.
    - a candidate needs two other nodes whose logs are not newer than its own.
""")
@takes(forms.nodes(5))
def _judge_winners(answer: list[int]) -> Judgement:
    why = "a winner's log need not be the newest, as long as a majority has no newer one."
    return judge_winners(answer, with_logs([[1, 1, 1, 1], [1, 2], [1], [1, 2, 2], [1, 1]]), why)


@exercise("""
    2.3: three lists of terms, such as [[1, 1], [1], [1]]

    Give three nodes logs such that node 1 has more entries than either of the others, but cannot
    win an election. The logs must be possible in Raft, which means three things. First, the terms
    in a log are at least 1 and never decrease. Second, a term has only one leader, so all logs that
    contain a term are equal up to and including that term's first entry. Third, the leader of the
    highest term needed another node's vote. So if only one log contains that term, the part before
    that term must be at least as new as one of the other logs.

    - the length only matters if the last terms are equal.
    - both other logs must end in a higher term than the log of node 1.
""")
@takes(forms.list_of(forms.list_of(forms.whole(1, 1000)), length=3))
def _judge_longest(answer: list[list[int]]) -> Judgement:
    if len(answer[0]) <= max(len(answer[1]), len(answer[2])):
        raise ValueError("the first log must be longer than both others")
    try:
        cluster = only_candidate(1, with_logs(answer))
    except ValueError as impossible:
        # The engine's way around its refusal is not open to the student.
        raise ValueError(str(impossible).partition("; pass allow_impossible")[0]) from None
    if cluster.leader == 1:
        return wrong("node 1 gets a second vote and wins.", cluster, messages=VOTES)
    return right("both other nodes refuse, because their logs end in a higher term.")
