"""Runs `test_raft` on etcd's library; bench/accuracy/raft_programs.py plants more bugs in it."""

from __future__ import annotations

import conformance
import pytest
from raft_programs import etcd_raft

import electionlab as el


@pytest.mark.parametrize("variant", ["", "pre-vote"])
@pytest.mark.parametrize("schedule", ["random-faults", "refused-votes"])
def test_the_library_passes(variant: str, schedule: str) -> None:
    result = el.test_raft(etcd_raft(variant), schedule=schedule, runs=1)
    assert result.verdict == "passed", str(result)
    assert result.repeatable
    assert not result.unchecked


@pytest.mark.parametrize(
    ("bug", "schedule"),
    [
        ("vote not restored", "voter-restarts"),
        ("old votes counted", "late-votes"),
        ("commit of an old term", "figure-8"),
    ],
)
def test_a_planted_bug_breaks_the_same_rule_as_in_a_trace(bug: str, schedule: str) -> None:
    result = el.test_raft(etcd_raft(bug), schedule=schedule, runs=1)
    assert result.rule == conformance.BUGS[bug][0], str(result)
