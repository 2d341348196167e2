"""The safety schedules reach their situations in programs of any shape, and find their bugs."""

import contextlib
import sys
from pathlib import Path

import pytest

import electionlab as el
from electionlab.tools.test_raft.safety import SCHEDULES
from electionlab.tools.test_raft.script import Script

pytestmark = [pytest.mark.needs("posix"), pytest.mark.slow]


def raft(words: str, nodes: int = 3) -> el.Program:
    shapes = Path(__file__).with_name("shapes.py")
    return el.Program([sys.executable, shapes, *words.split()], nodes)


@pytest.mark.parametrize(
    ("schedule", "words", "rule"),
    [
        ("late-votes", "pre-vote old-votes-counted", "leader_has_quorum"),
        ("voter-restarts", "sticky vote-not-stored", "one_vote_per_term"),
        ("candidate-restarts", "election-only vote-not-stored", "one_vote_per_term"),
        ("vote-in-known-term", "no-op vote-not-stored", "one_vote_per_term"),
        ("request-after-heartbeat", "no-op vote-cleared-by-append", "one_vote_per_term"),
        ("request-after-step-down", "sticky vote-cleared-by-append", "one_vote_per_term"),
        ("outdated-candidates", "sticky logs-compared-by-length", "vote_for_up_to_date_log"),
        ("figure-8", "one-entry no-op commit-of-old-term", "commit_in_own_term"),
        ("figure-8", "lazy one-call pre-vote commit-of-old-term", "commit_in_own_term"),
        ("late-append", "lazy one-call every-append-cuts-log", "acknowledged_entries_kept"),
        ("late-reply", "lazy one-call match-index-from-log-length", "commit_has_quorum"),
        ("old-reply", "old-replies", "commit_has_quorum"),
        ("divergent-logs", "one-entry lazy heartbeat-skips-log-check", "log_matching"),
        ("restart-after-append", "unstored-entries", "no_committed_entry_lost"),
        ("walk-3", "match-index-from-log-length", "commit_has_quorum"),
    ],
)
def test_a_schedule_finds_its_bug_in_its_first_run(schedule: str, words: str, rule: str) -> None:
    with raft(words, SCHEDULES[schedule].nodes) as program:
        broken = SCHEDULES[schedule].play(program, 0, False).cluster.history.broken
    assert broken
    assert broken.rule == rule


@pytest.mark.parametrize(
    "words", ["pre-vote", "one-entry lazy one-call no-op sticky", "election-only sticky"]
)
def test_a_correct_program_reaches_every_situation_and_breaks_no_rule(words: str) -> None:
    with contextlib.ExitStack() as stack:
        programs = {nodes: stack.enter_context(raft(words, nodes)) for nodes in (3, 4, 5, 7)}
        for name, schedule in SCHEDULES.items():
            if not (schedule.needs_log and "election-only" in words):
                outcome = schedule.play(programs[schedule.nodes], 0, False)
                assert (name, outcome.missed, outcome.cluster.history.broken) == (name, "", None)


def test_a_run_that_cannot_reach_its_situation_says_so() -> None:
    with raft("vote-kept-in-new-term") as program:
        outcome = SCHEDULES["figure-8"].play(program, 0, False)
    assert outcome.missed
    assert not outcome.cluster.history.broken


def test_a_script_knows_the_messages_in_flight_as_the_engine_does() -> None:
    with raft("") as program:
        script = Script(program, 0, record=True)
        script.deliver(script.time_out(1)[0], keep=True)
        script.restart(3)
        script.deliver(script.matching(receiver=1)[0])
        engine = [x for x in script.cluster.pending if x.kind == "message"]
    assert script.role(1) == "leader"
    assert sorted((x.message, x.sender, x.node, x.message_kind) for x in engine) == [
        message[:4] for message in script.in_flight
    ]
