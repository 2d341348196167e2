"""A cheap part of bench/accuracy/raft_programs.py. The bugs of progress are in test_progress.py."""

from __future__ import annotations

import pytest
from raft_programs import python_raft

import electionlab as el

pytestmark = [pytest.mark.slow, pytest.mark.needs("posix")]

#: For each bug, a schedule that finds it in its first run, and the broken rule.
FOUND = {
    "heartbeat-skips-log-check": ("mismatched-heartbeats", "log_matching"),
    "every-append-cuts-log": ("late-append", "acknowledged_entries_kept"),
    "commit-of-old-term": ("figure-8", "commit_in_own_term"),
    "old-votes-counted": ("late-votes", "leader_has_quorum"),
    "match-index-from-log-length": ("late-reply", "commit_has_quorum"),
    "vote-not-stored": ("voter-restarts", "one_vote_per_term"),
    "logs-compared-by-length": ("outdated-candidates", "vote_for_up_to_date_log"),
    "vote-cleared-by-append": ("request-after-heartbeat", "one_vote_per_term"),
}


@pytest.mark.parametrize("bug", FOUND)
def test_a_students_bug_is_found_and_shrunk(bug: str) -> None:
    schedule, rule = FOUND[bug]
    result = el.test_raft(python_raft(bug), schedule=schedule, runs=1)
    assert result.rule == rule, str(result)
    assert 0 < len(result.steps) <= 25


@pytest.mark.parametrize("variant", ["no-op", "ticks", "slow-heartbeat"])
def test_a_correct_variant_survives_random_faults(variant: str) -> None:
    result = el.test_raft(python_raft(variant), schedule="random-faults", runs=1)
    assert result.verdict == "passed", str(result)
    assert result.totals["commits"] > 0
