"""`conform` refuses the textbook bugs in text logs, blames the right server, and warns."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from conformance import TRACES, judged, lines_of

import electionlab as el

Judge = Callable[..., el.types.Conformance]
STARTS = "0 start; 1 start; 2 start; "


@pytest.fixture
def judge(tmp_path: Path) -> Judge:
    """Judges events of three servers. An event "+50" lets that much time pass."""

    def run(events: str, **options: Any) -> el.types.Conformance:
        lines, time = [], 0
        for event in (STARTS + events).removesuffix("; ").split("; "):
            time += int(event) if event.startswith("+") else 1
            lines += [] if event.startswith("+") else [f"{time:06} INFO S{event}"]
        return judged(lines, tmp_path, servers=3, **options)

    return run


def end(index: int, term: int) -> str:
    return f"last_index={index} last_term={term}"


LED = "0 leader term=1; "
ACCEPT, NEXT = "1 accept from=0 leader_term=1 term=1", "1 accept from=2 leader_term=2 term=2"


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        # Figure 8, whichever line shows that the entry is an old one.
        (f"1 leader term=2 {end(2, 1)}; 1 commit index=2 term=2", "commit_in_own_term"),
        (f"1 leader term=2; 1 commit index=2 term=2 {end(2, 1)}", "commit_in_own_term"),
        (f"1 candidate term=2 last_index=2; 1 leader term=2; 1 commit index=1 term=2 {end(3, 2)}",
         "commit_in_own_term"),
        (f"1 leader term=2 {end(2, 1)}; 1 commit index=3 term=2 {end(3, 2)}", "valid"),
        (f"1 leader term=2 {end(2, 1)}; 1 start; 1 commit index=2 term=2", "valid"),
        (f"1 commit index=2 term=1; 1 leader term=2 {end(2, 1)}; 1 commit index=2 term=2", "valid"),
        # A log is cut without a conflict.
        (f"{LED}{ACCEPT} {end(6, 1)}; {ACCEPT} {end(2, 1)}", "acknowledged_entries_kept"),
        (f"{LED}{ACCEPT} last_index=1; {ACCEPT} last_index=6; {ACCEPT} last_index=2",
         "acknowledged_entries_kept"),
        (f"{ACCEPT} {end(6, 1)}; 2 leader term=2 {end(6, 1)}; {NEXT} {end(2, 1)}",
         "acknowledged_entries_kept"),
        (f"{LED}1 commit index=4; {NEXT} last_index=3", "no_committed_entry_lost"),
        (f"{ACCEPT} {end(6, 1)}; 2 leader term=2 {end(2, 1)}; {NEXT} {end(2, 1)}", "valid"),
        (f"{LED}{NEXT} {end(6, 1)}; {NEXT} {end(3, 2)}", "valid"),
        (f"{LED}{ACCEPT} {end(6, 1)}; 1 start; {ACCEPT} {end(2, 1)}", "valid"),
        # The votes that a leader says it has counted.
        ("0 leader term=2 tally=1", "leader_has_quorum"),
        ("0 leader term=2 votes=0", "leader_has_quorum"),
        ("0 leader term=2 tally=2 votes=1", "valid"),
        ("1 grant term=2 to=0; 0 leader term=2 votes=0,1; 1 start; 1 grant term=2 to=2",
         "one_vote_per_term"),
        # Two entries at one index.
        (f"{LED}1 commit index=2 term=2 {end(2, 2)}; 2 commit index=2 term=2 {end(2, 1)}",
         "state_machine_safety"),
        (f"{LED}2 commit index=4 term=2 {end(5, 1)}; 1 commit index=2 term=2 {end(2, 2)}",
         "state_machine_safety"),
        (f"2 candidate term=2 {end(1, 1)}; 2 leader term=2; 1 commit index=2 term=2 {end(2, 1)}",
         "commit_follows_leader"),
        (f"{LED}1 commit index=3 term=2 {end(3, 2)}; 2 commit index=2 term=2 {end(5, 1)}", "valid"),
        (f"{LED}1 commit index=2 term=2 {end(3, 2)}; 2 commit index=2 term=2 {end(2, 1)}", "valid"),
    ],
)  # fmt: skip
def test_textbook_bugs_are_refused_and_their_neighbours_are_not(
    judge: Judge, events: str, expected: str
) -> None:
    result = judge(events)
    assert (result.rule or result.verdict) == expected


def test_a_leaders_commit_needs_no_term_if_the_record_is_complete(judge: Judge) -> None:
    won = f"1 candidate term=2 {end(2, 1)}; 2 grant term=2 to=1; 1 leader term=2; "
    events = "0 candidate term=1; 1 grant term=1 to=0; " + LED + won + "1 commit index=2"
    assert judge(events, missing="nothing").rule == "commit_in_own_term"
    result = judge(events)
    assert result.verdict == "valid"
    assert "commit_in_own_term" in result.unchecked


VOTED = "0 candidate term=5; 1 candidate term=5; 2 grant term=5 to=0; 0 leader term=5; 2 start; "


@pytest.mark.parametrize(
    ("events", "rule", "server", "quoted"),
    [
        (VOTED + "2 grant term=5 to=1", "one_vote_per_term", 2, {6, 7, 8, 9}),
        (VOTED + "2 candidate term=5", "one_vote_per_term", 2, {6, 7, 8, 9}),
        ("2 grant term=5 to=0; 2 start; 2 grant term=5 to=1; 0 granted term=5 from=2",
         "one_vote_per_term", 2, {4, 5, 6, 7}),
        ("1 candidate term=5; 2 candidate term=5; 2 start; 2 candidate term=5; 0 leader term=5",
         "leader_has_quorum", 0, {8}),
    ],
)  # fmt: skip
def test_the_server_that_broke_the_rule_is_blamed_with_its_lines(
    judge: Judge, events: str, rule: str, server: int, quoted: set[int]
) -> None:
    result = judge(events)
    assert result.rule == rule
    assert result.sentence.startswith(f"server {server} ")
    assert quoted <= set(result.evidence)


def elections(each: str, count: int = 8) -> str:
    """Repeats some events for the terms t, in which server n follows server o as the leader."""
    return "".join(each.format(t=t, n=t % 3, o=(t - 1) % 3, x=(t + 1) % 3) for t in range(1, count))


WIN = "{n} candidate term={t}; {n} leader term={t}; "
BEAT = "+100; {x} accept from={n} leader_term={t} term={t}; "


@pytest.mark.parametrize(
    ("events", "warned"),
    [
        (elections("0 candidate term={t}; 1 candidate term={t}; 2 candidate term={t}; "), True),
        (elections("0 candidate term={t}; 1 candidate term={t}; ") + "2 leader term=9", False),
        (LED + elections("2 candidate term=1{t}; ", 30), False),
        (elections(WIN + 3 * BEAT + "+20; "), True),
        (elections(WIN + 3 * BEAT + "+300; "), False),
        (
            elections("{n} candidate term={t}; {o} grant term={t} to={n}; {n} leader term={t}; "),
            True,
        ),
        (elections("{o} start; {o} grant term={t} to={n}; {n} leader term={t}; "), False),
    ],
    ids=["split", "ends", "cut off", "hasty", "timed out", "replaced", "restarted"],
)
def test_elections_that_never_end_or_stop_are_pointed_out(
    judge: Judge, events: str, warned: bool
) -> None:
    result = judge(events)
    assert (result.verdict, bool(result.warnings)) == ("valid", warned)
    assert all(warning.split()[-1] in str(result) for warning in result.warnings)


def test_voters_that_change_without_a_joint_configuration_are_refused(tmp_path: Path) -> None:
    rows = [json.loads(line) for line in lines_of(TRACES / "allowed_0.ndjson.gz")]
    first = next(n for n, row in enumerate(rows) if row["event"]["conf"][1])
    rows[first]["event"]["conf"][1] = []
    result = judged([json.dumps(row) for row in rows[: first + 1]], tmp_path)
    assert (result.rule, result.event) == ("one_configuration_at_a_time", first)
