"""The rules as predicates and the engine's Raft give the same answer to every small question."""

from __future__ import annotations

import json
from collections.abc import Sequence
from itertools import combinations, combinations_with_replacement, product
from typing import Any

import pytest

import electionlab as el
from electionlab.tools.test_raft import spec
from electionlab.tools.test_raft.program import MAX_NODES
from electionlab.tools.test_raft.state import NOBODY
from tests.python.protocols.raft_rules import engine_answers as engine
from tests.python.protocols.raft_rules import full_spec
from tests.python.protocols.raft_rules.events import log_of

NUMBERS, BOTH, ROLES = (1, 2, 3), (False, True), ("follower", "candidate", "leader")
ENDS = list(product(NUMBERS, NUMBERS))
ARGUMENTS: dict[str, list[Sequence[Any]]] = {
    "adopts": [NUMBERS, NUMBERS],
    "keeps_leading": [NUMBERS, NUMBERS],
    "becomes": [ROLES, ROLES],
    "grants_after": [(NOBODY, "a", "b"), (NOBODY, "a", "b")],
    "grants_log": [ENDS, ENDS],
    "moves_commit": [NUMBERS, NUMBERS],
    "may_commit": [NUMBERS, NUMBERS],
    "may_lead": [NUMBERS, NUMBERS, BOTH],
    "may_both_commit": [BOTH],
    "answers_read": [BOTH],
    "begins_change": [BOTH, BOTH],
}
SERVERS = ("a", "b", "c", "d")
GROUPS = [group for size in range(5) for group in combinations(SERVERS, size)]
#: One configuration of each shape, as the names of the servers do not matter.
SHAPES = [(SERVERS[:size], ()) for size in (1, 2, 3, 4)] + [
    (tuple(new), tuple(old)) for new, old in [("abc", "a"), ("ab", "cd"), ("bcd", "abc")]
]
QUORUMS = [("majority", voters) for voters in SHAPES] + [
    (el.Raft(4, quorum=quorum).options["quorum"], voters)
    for quorum in (el.Quorum.at_least(3), el.Quorum.weighted([2, 1, 1, 1]), el.Quorum.grid(2, 2))
    for voters in (SHAPES[2], SHAPES[3], SHAPES[6])
]


@pytest.mark.filterwarnings("ignore:AddLearner had no effect")
@pytest.mark.parametrize("name", ARGUMENTS)
def test_the_engine_agrees_with_a_simple_predicate(name: str) -> None:
    predicate = getattr(spec, name, None) or getattr(full_spec, name)
    for case in product(*ARGUMENTS[name]):
        assert predicate(*case) == getattr(engine, name)(*case), case


def test_the_engine_agrees_on_two_leaders_and_on_the_largest_cluster() -> None:
    assert spec.may_share_term("a", "b") == engine.may_share_term()
    assert el.RaftLog.about["max_nodes"] == MAX_NODES


@pytest.mark.slow
def test_the_engine_agrees_on_what_a_follower_appends() -> None:
    logs = [terms for size in range(5) for terms in combinations_with_replacement((1, 2), size)]
    for own, leaders in product(logs, logs):
        same = [mine == theirs for mine, theirs in zip(own, leaders, strict=False)]
        if same != sorted(same, reverse=True):
            continue  # Log Matching rules out this pair.
        indexes = range(len(leaders) + 1)
        for (previous, end), commit in product(combinations_with_replacement(indexes, 2), indexes):
            case = log_of(own), log_of(leaders), previous, end, commit
            assert full_spec.appends(*case) == engine.appends(*case), case


@pytest.mark.parametrize(("quorum", "voters"), QUORUMS, ids=str)
def test_the_engine_agrees_on_who_runs_and_wins(quorum: Any, voters: Any) -> None:
    ours, theirs = full_spec.Quorums(SERVERS, quorum), engine.Quorums(SERVERS, json.dumps(quorum))
    for server in SERVERS:
        assert full_spec.runs(server, voters) == theirs.runs(server, voters), server
        for granted in map(frozenset, GROUPS):
            case = server, voters, granted
            assert ours.wins(*case) == theirs.wins(*case), case


@pytest.mark.parametrize(("quorum", "voters"), QUORUMS, ids=str)
def test_the_engine_agrees_on_what_a_leader_commits(quorum: Any, voters: Any) -> None:
    ours, theirs = full_spec.Quorums(SERVERS, quorum), engine.Quorums(SERVERS, json.dumps(quorum))
    for matched in product((0, 1, 2), repeat=4):
        allowed = [
            index
            for index in (1, 2)
            if spec.counts_copies(index, inherited=1)
            and ours.agree(voters, {s for s, n in zip(SERVERS, matched, strict=True) if n >= index})
        ]
        assert max(allowed, default=0) == theirs.commits("a", voters, matched), matched


@pytest.mark.parametrize("before", SHAPES, ids=str)
def test_the_engine_agrees_on_the_steps_of_a_change_of_members(before: Any) -> None:
    theirs = engine.Quorums(SERVERS, '"majority"')
    for after in product(GROUPS[1:], [(), before[0], ("d",)]):
        assert full_spec.may_follow(before, after) == theirs.may_follow(before, after), after
