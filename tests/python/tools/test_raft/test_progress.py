"""The schedules for progress find each mistake under its own rule, and accuse no correct Raft."""

import sys
from pathlib import Path

import pytest

from electionlab.checker.shrinking import steps_of
from electionlab.tools.test_raft import progress, timer_rules
from electionlab.tools.test_raft.program import Program

pytestmark = [pytest.mark.slow, pytest.mark.needs("posix")]

MISTAKES = [
    ("timer-reset-by-any-vote-request", "refused-votes", "refusal_keeps_timer"),
    ("timer-reset-by-stale-append", "stale-heartbeats", "stale_append_keeps_timer"),
    ("timer-not-reset-by-grant", "granted-votes", "grant_resets_timer"),
    ("timer-not-reset-by-heartbeat", "heartbeats", "heartbeat_resets_timer"),
    ("vote-kept-in-new-term", "new-term", "vote_free_in_new_term"),
    ("vote-kept-in-new-term", "late-grant", "vote_free_in_new_term"),
    ("candidate-never-retries", "split-vote", "candidate_retries"),
    ("log-longer-and-later", "shorter-log", "vote_for_current_log"),
    ("MismatchKeepsTimer", "mismatched-heartbeats", "heartbeat_resets_timer"),
    ("OnlyNewTermResets", "late-grant", "grant_resets_timer"),
    ("BeatsOnlyInTermOne", "second-term", "leader_sends_heartbeats"),
    ("GrantStopsTimer", "refused-votes", "follower_times_out"),
    ("NeedsLongerLog", "equal-logs", "vote_for_current_log"),
    ("RefusalSpendsVote", "vote-after-refusal", "vote_for_current_log"),
    ("NeedsAllVotes", "bare-majority", "majority_elects"),
    ("NeedsAllCopies", "bare-majority", "majority_commits"),
    ("ForgetsLaggards", "bare-majority", "followers_catch_up"),
    ("RareHeartbeat", "bare-majority", "calm_without_faults"),
    ("Storm", "bare-majority", "no_message_storm"),
]


def raft(name, nodes=3):
    file = "odd_raft.py" if name[:1].isupper() else "raft.py"
    return Program([sys.executable, Path(__file__).with_name(file), name], nodes)


@pytest.fixture
def impatient(monkeypatch):
    """Gives up earlier, because a failing check costs time until its patience ends."""
    for name, value in {
        "_PATIENCE_TIMEOUTS": 12,
        "_BLOCKED_CALL_MS": 0,
        "_STORM_MESSAGES_PER_S": 500,
    }.items():
        monkeypatch.setattr(progress, name, value)


def test_every_rule_has_a_mistake():
    assert {rule for _, _, rule in MISTAKES} == set(progress.RULES)


@pytest.mark.parametrize(("name", "schedule", "rule"), MISTAKES)
def test_a_mistake_breaks_its_rule(name, schedule, rule, impatient):
    with raft(name, progress.SCHEDULES[schedule].nodes) as program:
        stall = progress.SCHEDULES[schedule].play(program, 1, False).stall
    assert stall is not None
    assert stall.rule == rule


def test_the_recorded_run_of_a_timer_rule_has_no_leftovers_and_waits_for_whole_milliseconds():
    with raft("timer-reset-by-any-vote-request") as program:
        found, recorded = (
            progress.SCHEDULES["refused-votes"].play(program, 1, record) for record in (False, True)
        )
    assert recorded.cluster.history.steps() == found.cluster.history.steps()
    in_flight = [event for event in recorded.cluster.pending if event.kind == "message"]
    assert len(in_flight) == len(recorded.cluster.history.step.answer["send"])
    waits = [step["fields"]["ms"] for step in steps_of(recorded.cluster) if "command" in step]
    assert {ms % 1 for ms in waits} == {0}


@pytest.mark.parametrize("name", ["election-only", "pre-vote", "Fixed", "Flag", "Sticky"])
def test_a_correct_raft_reaches_every_situation_and_passes(name):
    with raft(name) as program:
        for title, schedule in progress.SCHEDULES.items():
            if schedule.nodes == 3 and not (schedule.needs_log and name == "election-only"):
                outcome = schedule.play(program, 1, False)
                found = outcome.stall, outcome.missed, outcome.cluster.history.broken
                assert found == (None, "", None), f"{title}, seed 1"


@pytest.mark.parametrize("name", ["pre-vote", "Sticky"])
def test_a_correct_raft_still_has_its_vote_after_a_refusal(name):
    with raft(name, 5) as program:
        outcome = progress.SCHEDULES["vote-after-refusal"].play(program, 1, False)
    assert (outcome.stall, outcome.missed, outcome.cluster.history.broken) == (None, "", None)


def test_a_repeated_vote_request_is_no_timeout():
    with raft("Retries") as program:
        outcome = progress.SCHEDULES["late-grant"].play(program, 1, False)
    assert (outcome.stall, outcome.missed) == (None, "")


@pytest.mark.parametrize("name", ["", "NeverBacksUp"])
def test_a_log_that_an_idle_leader_does_not_repair_is_a_warning(name):
    with raft(name) as program:
        outcome = progress.SCHEDULES["idle-repair"].play(program, 1, False)
    assert (outcome.stall, bool(outcome.warning)) == (None, bool(name))


def test_the_timeouts_are_measured():
    with raft("Slow") as program:
        shortest_ms, longest_ms = timer_rules.timeouts(program)
    assert 3000 <= shortest_ms < longest_ms <= 6000


def test_a_stall_shrinks_to_the_faults_that_it_needs(impatient):
    with raft("NeedsAllCopies") as program:
        found = progress.SCHEDULES["random-faults"].play(program, 1, False)
        shrunk = found.shrink(lambda: True)
        without_faults = progress.SCHEDULES["bare-majority"].play(program, 1, False)
    assert shrunk.stall == without_faults.stall != found.stall
    assert shrunk.cluster._records
