"""Runs `test_raft` on etcd's library; bench/accuracy/raft_programs.py plants more bugs in it."""

from __future__ import annotations

import pytest
from raft_programs import etcd_raft

import electionlab as el
from electionlab.tools.test_raft.safety import SCHEDULES


@pytest.mark.parametrize("variant", ["", "pre-vote"])
@pytest.mark.parametrize("schedule", ["random-faults", "refused-votes"])
def test_the_library_passes(variant: str, schedule: str) -> None:
    result = el.test_raft(etcd_raft(variant), schedule=schedule, runs=1)
    assert result.verdict == "passed", str(result)
    assert result.repeatable
    assert not result.unchecked


@pytest.mark.parametrize(
    ("bug", "schedule", "rule"),
    [
        ("vote not restored", "voter-restarts", "one_vote_per_term"),
        ("old votes counted", "late-votes", "leader_has_quorum"),
        ("commit of an old term", "figure-8", "commit_in_own_term"),
    ],
)
def test_a_planted_bug_breaks_its_rule(bug: str, schedule: str, rule: str) -> None:
    result = el.test_raft(etcd_raft(bug=bug), schedule=schedule, runs=1)
    assert result.rule == rule, str(result)


@pytest.mark.parametrize(
    ("bug", "rule"),
    [
        ("", None),
        ("whole log acknowledged", "log_matching"),
        ("commit beyond the new entries", "state_machine_safety"),
    ],
)
def test_a_follower_with_stale_entries_gets_a_matching_prefix(bug: str, rule: str | None) -> None:
    with el.Program(etcd_raft("pre-vote", bug), 3) as program:
        outcome = SCHEDULES["matching-prefix"].play(program, 0, False)
    broken = outcome.cluster.history.broken
    assert (outcome.missed, broken and broken.rule) == ("", rule)
