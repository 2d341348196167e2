"""`conform` says how much of a text log it understood, and accuses nobody for a flawed print."""

from __future__ import annotations

import gzip
import json
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.tools.conform import EXAMPLE
from electionlab.tools.conform.rules import RULES

TITLE, PASSED = "Test (3A): an election ...", "  ... Passed --   3.0  3   52   14000    0"


def starts(count: int) -> str:
    return "; ".join(f"S{n} start" for n in range(count))


def election(term: int, winner: int, *voters: int) -> str:
    votes = [f"S{voter} grant term={term} to={winner}" for voter in voters]
    return "; ".join([f"S{winner} candidate term={term}", *votes, f"S{winner} leader term={term}"])


@pytest.fixture
def judge(tmp_path: Path) -> Any:
    """Judges lines that are separated by semicolons. A server's lines get a time and a topic."""

    def judged(*parts: str, pattern: str = "", **options: Any) -> el.types.Conformance:
        lines = "; ".join(parts).split("; ")
        lines = [f"{n} X {x}" if x[0] == "S" else x for n, x in enumerate(lines)]
        (tmp_path / "log").write_text("\n".join(lines), encoding="utf-8")
        if pattern:
            (tmp_path / "pattern").write_text(pattern, encoding="utf-8")
            options["pattern"] = tmp_path / "pattern"
        return el.conform(tmp_path / "log", **options)

    return judged


def test_every_line_is_an_event_or_is_counted_as_not_understood(judge: Any) -> None:
    result = judge(election(1, 0, 1), "panic: oh", "S1 timer at 17 ms", "S2 timer at 230 ms")
    assert result.verdict == "valid"
    assert result.kinds == {"candidate": 1, "grant": 1, "leader": 1}
    assert result.unread_lines == 3
    assert [(lines.count, lines.line) for lines in result.unread] == [(2, 5), (1, 4)]
    assert "timer at 17 ms" in str(result)
    assert json.loads(json.dumps(result.summary()))["unread"][1]["text"] == "panic: oh"


def test_lines_beside_a_trace_are_counted(tmp_path: Path) -> None:
    lines = list(el.Cluster(el.Raft(3), seed=1, initial_leader=1).trace.file_lines())
    (tmp_path / "lab").write_text("\n".join([lines[0], "{damaged", *lines[1:]]))
    (tmp_path / "etcd").write_bytes(b'{"msg":"hi"}\n' + gzip.decompress(EXAMPLE.read_bytes()))
    assert [lines.line for lines in el.conform(tmp_path / "lab").unread] == [2]
    assert [lines.line for lines in el.conform(tmp_path / "etcd").unread] == [1]


def test_the_rules_that_were_not_checked_depend_on_what_the_log_shows(judge: Any) -> None:
    bare, sized = judge(election(1, 0, 1)), judge(starts(3), election(1, 0, 1))
    assert bare.unchecked.keys() - sized.unchecked.keys() == {"leader_has_quorum"}
    assert {"state_machine_safety"} < bare.unchecked.keys() < RULES.keys()
    assert "one_leader_per_epoch" not in bare.unchecked
    assert "leader_has_quorum" in str(bare)


@pytest.mark.parametrize(
    "line",
    [
        "S1 leader", "S1 leader for term 1", "S1 grant term=1", "S1 I am the leader now",
        "S1 apply index=1", "glued1 X S1 leader term=1", "S1 becomeLeader term=1",
        "S1 wins election for term 1", "S1 state=Leader term=1", "S1 [leader] term=1",
        "S2 grant term=1 to=1 granted=false", "S1 new leader for term 1", "S1 leads term 1",
        "S1 takes over", "S1 got a majority of the votes", "S1 S1 became leader, no more waiting",
        "S1 won term 1 with the votes of S1 and S2", "S1 assuming leadership in T1",
        "S1 candidate => LEADER", "S1 new leader: 1", "S0 is the new leader of term 2",
        "node 2 became leader in term 1", "S1 new leader for term 1; S1 leader term=2",
        "S1 new leader, sending heartbeats", "S1 new leader; S1 new leader",
        "S0 new leader for term 2",
    ],
)  # fmt: skip
def test_a_line_that_may_hide_a_violation_prevents_valid(judge: Any, line: str) -> None:
    result = judge(election(1, 0, 2), line)
    assert (result.verdict, result.unread[0].line) == ("unknown", 4)


def test_harmless_lines_do_not_prevent_valid(judge: Any) -> None:
    chat = "S0 leader sends heartbeats; S1 start agreement; S1 is not the leader; S2 won"
    assert judge(election(1, 0, 1), chat, "S2 leader term=2").verdict == "valid"
    pattern = r"line = \d+ X S(?P<server>\d) (?P<what>.*)" "\nignore = commit index is"
    result = judge(election(1, 0, 1), "S0 commit index is old", pattern=pattern)
    assert (result.verdict, result.unread_lines) == ("valid", 0)


@pytest.mark.parametrize(
    "lines",
    [
        "S1 heartbeat from leader", "S1 new leader S0 for term 1", "S1 the leader is 0",
        "S1 S0 is the leader of term 1", "S1 leaderCommit=3 leaderId=0", "S1 leader=-1",
        "S1 isLeader=false", "S1 needs a majority of the votes", "S1 won't vote again",
        "S1 leader timed out", "S1 leader alive; S1 leader alive; S2 leader alive",
        "S0 new leader for term 1", "S0 follower term=2; S0 won term 1",
        "S1 new leader for term 2; S1 leader term=2", "node 0 became leader in term 1",
        "S1 another server is the leader now", "S1 heartbeat from the new leader of term 1",
    ],
)  # fmt: skip
def test_talk_about_a_leader_that_was_read_does_not_prevent_valid(judge: Any, lines: str) -> None:
    assert judge(election(1, 0, 2), lines).verdict == "valid"


@pytest.mark.parametrize("value", ["5", "{a 1}"])
def test_punctuation_after_a_value_is_not_part_of_it(judge: Any, value: str) -> None:
    lines = election(1, 0, 2), f"S0 apply value={value}, index=1", f"S1 apply index=1 value={value}"
    assert judge(*lines).verdict == "valid"
    assert judge(*lines, "S2 apply index=1 value=5.1,").rule == "state_machine_safety"


def test_a_log_without_a_leader_is_unknown_unless_it_proves_a_violation(judge: Any) -> None:
    assert judge("S1 grant term=1 to=0").verdict == "unknown"
    assert judge("S1 grant term=1 to=0; S1 grant term=1 to=2").verdict == "invalid"


@pytest.mark.parametrize(
    ("lines", "rule"),
    [
        ("S1 leader term=1 log=[1 2]", "one_leader_per_epoch"),
        ("S1 leader log={term=5 x} term=1, at last", "one_leader_per_epoch"),
        ("S1 leader log=[" + "1 " * 2000 + "] term=1", "one_leader_per_epoch"),
        ("S1 Achieved majority for T1 " + "x" * 3000, "one_leader_per_epoch"),
        ("S1 converting to Leader in T(1)", "one_leader_per_epoch"),
        ("S0 apply index=1 value={a 1}; S1 apply index=1 value={a 2}", "state_machine_safety"),
        ("S0 apply index=1 value={a 1} term=1; S1 apply value={a 1} index=1", None),
        ("S0 apply index=1 value=a in 3 ms; S1 apply index=1 value=a in 4 ms", None),
        ("S2 T3 waits; S2 T1 hears leader S0", "term_never_decreases"),
    ],
    ids=lambda value: str(value)[:30],
)
def test_lines_are_read_despite_extra_text(judge: Any, lines: str, rule: str | None) -> None:
    assert judge(election(1, 0, 2), lines).rule == rule


def test_a_pattern_can_read_a_role_from_any_line(judge: Any) -> None:
    pattern = r"line = \[(?P<server>\d) (?P<role>\w+) term=(?P<term>\d+)\] (?P<what>.*)"
    lines = "[1 Leader term=4] tick; [2 follower term=4] tick; [1 Leader term=4] tock"
    assert judge(lines, pattern=pattern).verdict == "valid"
    assert judge(lines, "[2 leader term=4] tick", pattern=pattern).verdict == "invalid"


def test_a_role_that_is_printed_in_the_middle_of_a_change_is_no_violation(judge: Any) -> None:
    pattern = r"line = (?P<server>\d) (?P<role>\w) (?P<term>\d+) (?P<what>.*)"
    before, after = "1 L 3 tick; 2 L 4 tick; 1 L 4 sees a newer term", "1 F 4 tick"
    assert judge(before, after, pattern=pattern).verdict == "unknown"
    assert judge(before, "1 L 4 tick", after, pattern=pattern).verdict == "invalid"


@pytest.mark.parametrize(
    ("votes", "verdict"),
    [("3", "valid"), ("3/5", "valid"), ("2", "invalid"), ("1,2", "valid"), ("[0 3]", "invalid"),
     ("[true true]", "valid"), ("map[1:true]", "valid")],
)  # fmt: skip
def test_a_leader_may_say_how_many_or_whose_votes_it_has(
    judge: Any, votes: str, verdict: str
) -> None:
    assert judge(f"S0 leader term=1 votes={votes}", servers=5).verdict == verdict


def test_a_vote_that_has_arrived_must_survive_a_restart(judge: Any) -> None:
    first = "S0 candidate term=14; S1 grant term=14 to=0"
    second = "S1 start; S1 grant term=14 to=2; S2 leader term=14"
    assert judge(first, second).verdict == "valid"
    assert judge(first, "S0 granted from=1", second).rule == "one_vote_per_term"


@pytest.mark.parametrize("options", [{}, {"missing": "nothing"}, {"servers": 5}])
def test_each_cluster_has_the_size_that_its_start_lines_show(judge: Any, options: Any) -> None:
    small = starts(3), TITLE, election(1, 0, 1), PASSED
    assert judge(*small, starts(7), TITLE, election(1, 0, 1, 2, 3), **options).verdict == "valid"
    rivals = "; ".join(f"S{n} candidate term=1" for n in range(3, 7))
    result = judge(*small, starts(7), TITLE, rivals, election(1, 0, 1, 2), **options)
    assert result.rule == "leader_has_quorum"


def test_start_lines_of_only_some_machines_give_no_size(judge: Any) -> None:
    lines = "S0 candidate term=1; S1 candidate term=1; S4 candidate term=1; S0 leader term=1"
    assert judge("S0 start; S1 start; S4 start", lines).verdict == "valid"
    assert judge(starts(2), lines).verdict == "valid"


@pytest.mark.parametrize(
    "between",
    [
        (PASSED, "S0 candidate term=1", TITLE),
        ("--- FAIL: TestElection (5.01s)", "S0 candidate term=1", TITLE),
        ("S2 timer at 3 ms" + TITLE,),
        (starts(3), TITLE),
        (PASSED, "S0 leader term=3", starts(3), TITLE),
    ],
)
def test_the_tester_separates_the_clusters(judge: Any, between: tuple[str, ...]) -> None:
    first = TITLE, election(1, 1, 2), election(3, 0, 1)
    assert judge(*first, *between, election(1, 0, 1)).verdict == "valid"


@pytest.mark.parametrize("ghost", ["S0 candidate term=4", "S1 leader term=3"])
def test_a_killed_server_that_still_prints_is_not_accused_and_hides_no_bug(
    judge: Any, ghost: str
) -> None:
    lines = starts(3), TITLE, election(3, 1, 0), PASSED, starts(3), TITLE, ghost
    result = judge(*lines, election(1, 2, 0, 1))
    assert result.verdict == "unknown"
    assert "line 13" in result.sentence
    assert judge(*lines, election(1, 2, 0, 1), "S0 grant term=1 to=1").line == 18


def test_a_bug_in_a_later_test_is_not_blamed_on_a_killed_server(judge: Any) -> None:
    lines = starts(3), TITLE, election(1, 0, 1), PASSED, starts(3), TITLE, election(1, 0, 1)
    assert judge(*lines, "S0 candidate term=2; S0 grant term=2 to=1").rule == "one_vote_per_term"
    assert judge(*lines, election(2, 1, 0), "S0 follower term=1").rule == "term_never_decreases"


def test_a_line_that_is_printed_before_the_term_is_raised_is_no_violation(judge: Any) -> None:
    def early(term: int, winner: int, voter: int) -> str:
        rest = election(term, winner, voter).partition("; ")[2]
        return f"S{winner} candidate term={term - 1}; {rest}"

    lines = starts(3), early(1, 0, 1), early(2, 1, 0), early(3, 0, 1)
    assert judge(*lines).verdict == "unknown"
    assert judge(*lines, "S1 grant term=3 to=2").verdict == "invalid"
    assert judge(election(1, 0, 1), election(2, 2, 1), early(3, 1, 0)).verdict == "invalid"


@pytest.mark.parametrize(
    "lines",
    [
        "S1 commit index=2; S1 commit index=0",
        "S1 candidate term=3; S1 follower term=2",
        "S1 candidate term=3; S1 grant term=3 to=0",
    ],
)
def test_a_log_without_start_lines_may_hide_a_restart(judge: Any, lines: str) -> None:
    assert judge(election(2, 0, 1), lines).verdict == "unknown"
    assert judge(election(2, 0, 1), lines, missing="events").verdict == "invalid"
    assert judge(starts(3), election(2, 0, 1), lines).verdict == "invalid"


def test_hashicorps_lines_need_no_pattern(judge: Any) -> None:
    def lines(*events: str) -> list[str]:
        return [f"2026-03-01T10:00:01.162Z [INFO]  {event}" for event in events]

    pre_vote = lines('b: entering candidate state: node="Node at b [Candidate]" term=2')
    won = lines(
        "a: voting for self: term=2 id=a",
        "a: vote granted: from=b term=2 tally=2",
        "a: election won: term=2 tally=2",
    )
    assert judge(*pre_vote, *won).verdict == "valid"
    assert judge(*won, *lines("c: election won: term=2 tally=2")).rule == "one_leader_per_epoch"


@pytest.mark.parametrize(
    "roles",
    ["follower candidate leader", "candidate follower leader", "candidate leader candidate"],
)
def test_roles_that_most_winners_print_out_of_order_are_no_violation(
    judge: Any, roles: str
) -> None:
    def won(term: int) -> str:
        return "; ".join(f"S0 {role} term={term}" for role in roles.split())

    assert judge(won(1), won(2)).verdict == judge(TITLE, starts(3), won(1)).verdict == "unknown"
    assert judge(election(1, 1, 2), election(2, 1, 2), won(3)).verdict == "invalid"
    assert judge(won(1), won(2), election(2, 1, 2)).rule == "one_leader_per_epoch"


def test_a_candidate_line_that_still_shows_the_old_role_has_no_certain_term(judge: Any) -> None:
    pattern = "line = (?P<server>\\d) (?P<role>\\w) (?P<term>\\d+) (?P<what>.*)\ncandidate = runs"
    lines = "0 L 1 tick; 1 F 1 tick; 1 F 1 runs; 1 C 2 asks; 1 L 2 tick"
    result = judge(lines, pattern=pattern)
    assert result.verdict == "valid"
    assert 3 in [lines.line for lines in result.unread]


def test_a_killed_server_may_run_from_a_term_that_it_never_printed(judge: Any) -> None:
    before = TITLE, starts(3), election(1, 0, 1), election(2, 0, 2), "S1 start"
    assert judge(*before, election(3, 0, 1), "S1 candidate term=3").verdict == "unknown"
    assert judge(*before, election(3, 0, 1), election(3, 1, 2)).verdict == "invalid"


def test_the_tester_may_kill_servers_that_print_no_start(judge: Any) -> None:
    lines = TITLE, election(1, 0, 1), election(2, 2, 1), "S1 candidate term=2"
    assert judge(*lines).verdict == "unknown"
    assert judge(*lines, missing="events").verdict == "invalid"
    assert judge(*lines, "S0 grant term=2 to=1").verdict == "invalid"


def test_leaders_that_were_not_read_are_not_reported_as_failed_elections(judge: Any) -> None:
    runs = [f"S{term % 3} candidate term={term}" for term in range(1, 7)]
    assert judge(*runs).warnings
    assert not judge(*(f"{run}; {run[:2]} became leader" for run in runs)).warnings


def test_evidence_is_quoted_without_colours(judge: Any) -> None:
    result = judge("S0 \x1b[31mleader term=1\x1b[0m", "S1 leader term=1")
    assert result.evidence[1] == "0 X S0 leader term=1"
