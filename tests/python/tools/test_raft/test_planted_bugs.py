"""A cheap part of bench/accuracy/raft_programs.py. The bugs of progress are in test_progress.py."""

from __future__ import annotations

import pytest
from raft_programs import python_raft

import electionlab as el
from electionlab.tools.test_raft import shrinking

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


@pytest.mark.parametrize(
    ("bug", "schedule", "rule"),
    [
        ("half-is-a-majority", "quorum-4", "leader_has_quorum"),
        ("batch-overcounted", "far-behind", "commit_has_quorum"),
        ("snapshot-drops-log", "late-snapshot", "acknowledged_entries_kept"),
        ("snapshot-goes-back", "late-snapshot", "applied_in_order"),
        ("snapshot-clears-vote", "request-after-snapshot", "one_vote_per_term"),
        ("snapshot-reply-sets-term", "old-snapshot-reply", "term_never_decreases"),
    ],
)
def test_bugs_of_other_sizes_long_logs_and_snapshots_are_found(
    bug: str, schedule: str, rule: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shrinking, "WORK", 0)
    assert el.test_raft(python_raft(bug), schedule=schedule).rule == rule


@pytest.mark.parametrize("variant", ["snapshots", "first-log"])
def test_snapshots_and_a_first_log_leave_no_rule_unchecked(variant: str) -> None:
    result = el.test_raft(python_raft(variant), runs=1)
    assert (result.verdict, result.unchecked, result.missed) == ("passed", {}, {}), str(result)
    assert bool(result.totals["snapshots"]) == (variant == "snapshots")


@pytest.mark.parametrize("variant", ["no-op", "ticks", "slow-heartbeat"])
def test_a_correct_variant_survives_random_faults(variant: str) -> None:
    result = el.test_raft(python_raft(variant), schedule="random-faults", runs=1)
    assert result.verdict == "passed", str(result)
    assert result.totals["commits"] > 0
