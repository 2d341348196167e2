"""`conform` accepts what Raft allows, and otherwise names the first event that it does not."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from conformance import (
    BUGS,
    TRACES,
    VARIANTS,
    damaged,
    judged,
    lines_of,
    main,
    run_with_faults,
    sampled,
)
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli import app
from electionlab.tools.conform import EXAMPLE
from electionlab.tools.conform.rules import RULES, StepLimit
from tests.support import ROOT

PAGE = (ROOT / "docs/reference/conform.md").read_text(encoding="utf-8")
MUSEUM = {
    name: rule
    for rule, names in re.findall(r"^\| `(\w+)`.*\| (.*) \|", PAGE.split("# The museum")[1], re.M)
    for name in names.split(", ")
}
Judge = Callable[..., el.types.Conformance]


@pytest.fixture
def judge(tmp_path: Path) -> Judge:
    return lambda lines, **options: judged(lines, tmp_path, **options)


def printed(events: str) -> list[str]:
    return [f"{time:06} INFO S{event}" for time, event in enumerate(events.split("; "))]


def assert_accepted(judge: Judge, lines: list[str], seed: int) -> None:
    for how, kept in damaged(lines, seed):
        result = judge(kept)
        assert result.verdict == "valid", f"{how}: {result}"
        assert how != "complete" or result.missing == "nothing", result.assumption


@pytest.mark.parametrize("seed", range(2 * len(VARIANTS)))
def test_runs_of_our_raft_under_random_faults_are_accepted(judge: Judge, seed: int) -> None:
    assert_accepted(
        judge, list(run_with_faults(seed, same_members=seed % 3 == 0).file_lines()), seed
    )


@pytest.mark.parametrize("seed", [0, 8, 11])
def test_runs_of_etcds_library_are_accepted(judge: Judge, seed: int) -> None:
    assert_accepted(judge, lines_of(TRACES / f"allowed_{seed}.ndjson.gz"), seed)


@pytest.mark.parametrize("bug", BUGS)
def test_planted_bugs_are_refused_at_their_first_event(judge: Judge, bug: str) -> None:
    lines = lines_of(TRACES / (re.sub(r"\W+", "_", bug) + ".ndjson.gz"))
    result = judge(['{"msg":"starting"}', *lines, '{"tag":"trace","eve'])
    assert (result.rule, result.event, result.line) == (
        BUGS[bug][0],
        len(lines) - 1,
        len(lines) + 1,
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [name for name, e in el.museum.EXHIBITS.items() if "raft" in e.broken.name]
)
def test_museum_exhibits_get_the_documented_verdicts(name: str) -> None:
    exhibit = el.museum.EXHIBITS[name]
    found = exhibit.check(exhibit.broken)
    result = el.conform(el.museum.Shown(exhibit, found, found).run.cluster().trace)
    assert (result.rule or result.verdict) == MUSEUM[name]
    assert ("only the simulator" in result.sentence) == (name == "install-ignores-members")


@pytest.mark.parametrize(
    "bug", ["double vote", "commit of an old term", "vote for a stale log", "commit beyond the log"]
)
def test_planted_bugs_are_refused_despite_gaps(judge: Judge, bug: str) -> None:
    *lines, last = lines_of(TRACES / (bug.replace(" ", "_") + ".ndjson.gz"))
    assert judge([*sampled(lines, 0.1, 0), last], missing="events").rule == BUGS[bug][0]


@pytest.mark.slow
@pytest.mark.parametrize(("what", "count"), [("tiny", 60), ("text", 2)])
def test_allowed_text_logs_are_accepted(what: str, count: int, tmp_path: Path) -> None:
    assert main(what, count, tmp_path)


@pytest.mark.slow
def test_no_single_missing_line_leads_to_a_violation(judge: Judge) -> None:
    lines = lines_of(TRACES / "allowed_11.ndjson.gz")[:170]
    records = [lines[:cut] + lines[cut + 1 :] for cut in range(len(lines))]
    by_verdict = {judge(record).verdict: record for record in records}
    assert set(by_verdict) == {"valid", "unknown"}
    assert judge(by_verdict["unknown"], missing="nothing").verdict == "invalid"
    assert judge(by_verdict["unknown"], missing="events").verdict == "valid"


@pytest.mark.parametrize(
    ("name", "cut", "verdict"),
    [("repeated_vote", 79, "unknown"), ("ignored_request", 112, "valid")],
)
def test_an_older_message_is_not_mistaken_for_a_missing_one(
    judge: Judge, name: str, cut: int, verdict: str
) -> None:
    lines = lines_of(TRACES / f"{name}.ndjson.gz")
    assert judge(lines[:cut] + lines[cut + 1 :]).verdict == verdict


def test_the_explanation_names_the_unrecorded_votes_that_it_assumes(judge: Judge) -> None:
    result = judge(printed("0 candidate term=2; 1 start; 2 leader term=2"), servers=3)
    assert result.explanation == ("server 2 can have won term 2 with unrecorded votes from {1}",)


def test_a_violation_is_reported_at_the_line_that_proves_it_even_much_later(judge: Judge) -> None:
    idle = "2 commit index=0; " * 3100
    lines = printed(f"0 candidate term=2; 2 leader term=2; {idle}1 candidate term=2")
    result = judge([*lines, *printed("1 follower term=1")], servers=3)
    assert (result.rule, result.line) == ("leader_has_quorum", len(lines))


def test_the_verdict_is_unknown_if_the_search_reaches_its_step_limit(
    judge: Judge, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(StepLimit, "BASE", 0)
    assert judge(printed("0 leader term=2"), servers=3).verdict == "unknown"


def test_a_node_that_ignores_a_snapshots_members_is_caught_when_it_runs_for_election(
    judge: Judge,
) -> None:
    protocol = el.RaftLog(3, mutations=["install_ignores_members"], snapshot_threshold=1)
    cluster = el.Cluster(protocol, seed=1, initial_leader=1)
    cluster.settle()
    cluster.crash(3, restart_after_ms=400)
    for member in (3, 2):
        cluster.command(1, "AddLearner", member=member)
        cluster.run_for(100)
    cluster.run(until=700)
    cluster.crash(1)
    cluster.run(until=1200)
    hidden = '"note", "note": "free_text"'  # The simulator's own verdict must not help.
    lines = [line.replace('"violation"', hidden) for line in cluster.trace.file_lines()]
    assert judge(lines).rule == "only_voters_run"


def test_mixed_clusters_and_missing_members_are_pointed_out(judge: Judge) -> None:
    lines = lines_of(TRACES / "allowed_11.ndjson.gz")[:170]
    for second in (lines, [re.sub(r'"([1-5])"', r'"1\1"', line) for line in lines]):
        result = judge(lines + second)
        assert result.verdict == "unknown"
        assert "a second cluster seems to begin" in result.sentence
    assert "{4} have no lines" in judge([x for x in lines if '"nid":"4"' not in x]).assumption
    with pytest.raises(ValueError, match="a second trace begins"):
        judge(2 * list(el.Cluster(el.Raft(3), seed=1).trace.file_lines()))


def test_the_docs_list_every_conformance_rule() -> None:
    table = PAGE.split("## The rules")[1].split("## The method")[0]
    assert re.findall(r"^\| \**`(\w+)`", table, re.M) == list(RULES)


def test_forgetting_a_vote_is_a_violation_only_if_the_vote_is_delivered(judge: Judge) -> None:
    lines = lines_of(EXAMPLE)
    queued, arrival, restart = lines[:106], lines[106], lines[114:117]
    assert judge([*queued, *restart], missing="nothing").verdict == "valid"
    late = judge([*queued, *restart, arrival])
    assert (late.rule, late.line) == ("one_vote_per_term", 110)


@pytest.mark.parametrize(
    ("marks", "old", "new", "rule"),
    [
        ("Ready StateLeader", '"term":', '"term":9', "leader_keeps_its_term"),
        ("Ready StateLeader", r'"log":\d+', '"log":1', "leader_append_only"),
        ('Ready Follower "commit":9', r'"log":\d+', '"log":1', "no_committed_entry_lost"),
        ("BecomeCandidate", '"term":', '"term":9', "terms_come_from_elections"),
        ("SendRequestVoteRequest", '"index":', '"index":9', "message_matches_state"),
        ("ReceiveRequestVoteRequest", '"index":', '"index":9', "message_was_sent"),
        ("MsgAppResp Send Follower", "StateFollower", "StateLeader", "one_leader_per_epoch"),
    ],
)
def test_a_wrong_field_is_refused(judge: Judge, marks: str, old: str, new: str, rule: str) -> None:
    lines = lines_of(TRACES / "allowed_11.ndjson.gz")
    event = next(i for i, line in enumerate(lines) if all(x in line for x in marks.split()))
    result = judge([*lines[:event], re.sub(old, new, lines[event])], missing="nothing")
    assert (result.rule, result.event) == (rule, event)


def test_a_run_with_a_lost_disk_is_valid_but_one_with_an_edited_state_is_unknown() -> None:
    cluster = el.Cluster(el.RaftLog(3), seed=1, initial_leader=1)
    cluster.run(until=100)
    cluster.crash(1, restart_after_ms=10, lose_disk=True)
    cluster.run(until=1000)
    assert el.conform(cluster.trace, el.RaftLog).verdict == "valid"
    cluster.set_state(2, current_term=1)
    assert el.conform(cluster.trace).verdict == "unknown"


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        ("0 grant term=7 to=1; 0 grant term=7 to=S1", "valid"),
        ("1 grant term=7 to=0; 1 grant term=7 to=2", "one_vote_per_term"),
        ("0 grant term=7 to=1; 0 start term=0; 0 grant term=7 to=2", "valid"),
        ("0 Saved State T:7 VF:1; 0 start; 0 grant term=7 to=2", "one_vote_per_term"),
        ("1 granted term=7 from=0; 0 start; 0 grant term=7 to=2", "one_vote_per_term"),
        ("0 follower term=7; 0 follower term=6", "term_never_decreases"),
        ("0 follower term=7; 0 became follower at T0; 0 follower term=7", "valid"),
        ("0 voted for S1 in term 7.; 0 converts to candidate at T7!", "one_vote_per_term"),
        ("0 leader term=7; 1 leader term=6", "valid"),
        ("0 leader term=7; 1 leader term=7", "one_leader_per_epoch"),
        ("0 candidate term=7; 1 candidate term=7; 2 leader term=7", "leader_has_quorum"),
        ("0 accept term=7 from=1 leader_term=6", "stale_term_rejected"),
        ("0 commit index=3; 0 commit index=2", "commit_never_decreases"),
        ("0 commit index=3; 0 start; 0 commit index=2", "valid"),
        ("0 apply index=3 value=a; 1 apply index=3 value=b", "state_machine_safety"),
        ("0 leader term=1; 0 commit term=1 index=3; 1 leader term=2 last_index=2",
         "leader_completeness"),
        ("0 candidate term=3 last_term=1 last_index=9; 1 grant term=3 to=0 last_term=2 "
         "last_index=2", "vote_for_up_to_date_log"),
        # Server 0 must have run for election, so it cannot supply the missing vote.
        ("1 grant term=2 to=0; 2 leader term=2", "leader_has_quorum"),
        # Server 1 can vote after its line, unless that line already follows the election.
        ("0 candidate term=2; 2 leader term=2; 1 follower term=2 vote=-1", "valid"),
        ("0 candidate term=2; 1 accept term=2 vote=-1 from=2 leader_term=2", "leader_has_quorum"),
        ("0 candidate term=2; 1 follower term=1 last_term=1 last_index=5; "
         "2 candidate term=2 last_term=1 last_index=4; 2 leader term=2", "leader_has_quorum"),
        # Here an unrecorded leader of term 3 can have overwritten the entry of server 1.
        ("0 candidate term=4; 1 follower term=2 last_term=2 last_index=1; "
         "2 candidate term=4 last_term=1 last_index=4; 2 leader term=4", "valid"),
        ("0 candidate term=2; 1 candidate term=2; 2 candidate term=2; "
         "0 follower term=3 last_term=2 last_index=1", "leader_has_quorum"),
        ("0 follower term=2 vote=-1; 0 leader term=2", "leader_has_quorum"),
        ("0 commit term=2 index=5; 1 follower term=2 last_index=4; 2 follower term=3 last_index=4",
         "valid"),
        ("0 commit term=2 index=5; 1 follower term=3 last_index=4; 2 follower term=3 last_index=4",
         "commit_has_quorum"),
        ("0 commit term=2 index=1; 0 candidate term=3 last_term=2 last_index=5; 0 leader term=3; "
         "0 commit term=3 index=1; 0 commit term=3 index=5", "commit_in_own_term"),
        ("0 candidate term=3 last_term=2 last_index=5; 0 leader term=3; "
         "1 follower term=4 last_term=3 last_index=5", "log_matching"),
        ("0 commit term=3 index=2 last_term=3 last_index=2; "
         "1 candidate term=4 last_term=2 last_index=9; 1 leader term=4", "leader_completeness"),
        ("0 Not granting vote to S1 at T7; 0 Leader, checking heartbeats", "unknown"),
    ],
)  # fmt: skip
def test_printed_lines_get_the_expected_verdict(judge: Judge, events: str, expected: str) -> None:
    # Without a leader, the verdict could not be valid.
    lines = printed(f"{events}; 0 leader term=99" if expected == "valid" else events)
    result = judge(lines, servers=3, missing="events")
    assert (result.rule or result.verdict) == expected
    assert result.line == (len(lines) if result.rule else None)


def test_an_unrecorded_restart_or_a_new_test_explains_a_second_vote(judge: Judge) -> None:
    first, *second = printed("0 grant term=7 to=1; 0 grant term=7 to=2; 2 leader term=7")
    assert judge([first, *second], missing="restarts").verdict == "valid"
    assert judge([first, "Test (3A): initial election ...", *second]).verdict == "valid"


@pytest.mark.parametrize(
    ("line", "options", "message"),
    [
        ("", {}, "the file is empty"),
        ("GET /index.html", {}, "no line matches the pattern"),
        ('{"level":"info"}', {}, "-tags=with_tla"),
        ('{"tag":"trace","event":[]}', {}, "line 1: must have an object 'event'"),
        ('{"tag":"trace","event":{"name":"Ready","nid":"1","conf":[["0"],[]]}}', {}, "voter '0'"),
        ("1 VOTE S1 leader term=x", {}, "line 1: term='x': must be a whole number"),
        ("1 VOTE S1 grant term=1 to=2", {"servers": 1}, "servers=1: must be at least the 2"),
        ("x", {"protocol": "zab"}, "protocol='zab': must be 'raft'"),
        ("x", {"missing": "all"}, "missing='all'.*nothing"),
        (next(el.Cluster(el.Bully(3), seed=1).trace.file_lines()), {}, "a trace of 'bully'"),
    ],
    ids=lambda value: str(value)[:20],
)
def test_bad_input_is_refused(
    judge: Judge, line: str, options: dict[str, Any], message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        judge([line], **options)


@pytest.mark.parametrize(
    ("pattern", "message"),
    [("", "must have a rule"), ("line = (", "line 1"), ("line = x", "groups"), ("won = x", "won")],
)
def test_bad_patterns_are_refused(judge: Judge, tmp_path: Path, pattern: str, message: str) -> None:
    (tmp_path / "p").write_text(pattern)
    with pytest.raises(ValueError, match=message):
        judge(["x"], pattern=tmp_path / "p")


def test_dates_and_colours_around_a_line_are_ignored(judge: Judge) -> None:
    lines = [f"2024/03/01 12:00:00 \x1b[32m000017 [LEAD] [S{n}] leader term=1\x1b[0m" for n in "12"]
    assert judge(lines).rule == "one_leader_per_epoch"
    assert judge([f"2024-03-01T12:00:00Z stdout F {x}" for x in lines_of(EXAMPLE)]).line == 117


def test_a_refusal_that_a_restart_would_explain_says_so(judge: Judge) -> None:
    lines = printed("0 start; 0 commit index=3; 0 commit index=1")
    assert "--missing restarts" in judge(lines).assumption


def test_the_command_reads_the_standard_input() -> None:
    done = CliRunner().invoke(app, ["conform", "-"], input=EXAMPLE.read_bytes())
    assert "line 117" in done.stdout


def test_the_command_prints_json() -> None:
    done = CliRunner().invoke(app, ["conform", "--example", "--json"])
    expected = {"verdict": "invalid", "event": 116, "line": 117, "rule": "one_vote_per_term"}
    assert done.exit_code == 1
    assert json.loads(done.stdout).items() >= expected.items()


@pytest.mark.slow
def test_the_plot_of_a_forgotten_vote_draws_only_the_votes_and_says_so() -> None:
    ax = el.conform(EXAMPLE, "raft").plot()
    texts = [text.get_text() for text in ax.texts]
    assert {"line 105\nsends VoteReply", "line 117\nrestarts"} <= set(texts)
    assert "messages drawn: only VoteReply, VoteRequest" in texts
    assert [text.get_text() for text in ax.get_legend().texts] == [
        "follower",
        "candidate",
        "leader",
    ]


def test_hostile_text_is_escaped_everywhere(tmp_path: Path) -> None:
    log, page, picture = (tmp_path / name for name in ("log", "page.html", "picture.svg"))
    name = "</script><evil>\x1b[2J$\\x$"
    log.write_text("\n".join(printed(f"1 grant term=1 to=2; 1 grant term=1 to={name}")))
    done = CliRunner().invoke(app, ["conform", str(log), f"--html={page}", f"--plot={picture}"])
    assert "one_vote_per_term" in done.stdout
    assert "\\x1b" in done.stdout
    for text in (page.read_text(encoding="utf-8"), picture.read_text(encoding="utf-8")):
        assert "<evil>" not in text
        assert "\x1b" not in text


@pytest.mark.slow
@pytest.mark.parametrize("labels", [["carol", "alice", "dave", "bob"], [7, -2, 9, 0]])
def test_labels_change_only_the_names_in_a_verdict(labels: list[Any], judge: Judge) -> None:
    def lines(nodes: list[Any]) -> list[str]:
        third, first, fourth, second = nodes
        protocol = el.RaftLog(nodes, voters=[third, first, second], terms=[3, 1, 0, 2])
        cluster = el.Cluster(protocol, seed=1)
        cluster.run_until_leader(agreed=True)
        cluster.add_member(fourth)
        cluster.run_for(100)
        cluster.crash("leader")
        cluster.run_for(600)
        return list(cluster.trace.file_lines())

    verdict = judge(lines(labels))
    assert verdict.verdict == "valid"
    assert str(verdict) == str(judge(lines([3, 1, 4, 2])))


@pytest.mark.parametrize("labels", [["carol", "alice", "bob"], [0, 7, -3]])
def test_a_double_vote_is_found_among_labels(labels: list[Any], judge: Judge) -> None:
    leader, voter, other = labels
    cluster = el.Cluster(el.Raft(labels), seed=1, initial_leader=leader)
    cluster.run_for(100)
    assert el.conform(cluster.trace).verdict == "valid"
    header, *rows = map(json.loads, list(cluster.trace.file_lines())[:-1])
    header["rows"] += 1
    vote = {key: rows[-1][key] for key in ("step", "time_ns")} | {
        "kind": "note",
        "node": voter,
        "epoch": 1,
        "note": "grants_vote",
        "fields": {"candidate": other, "term": 1},
    }
    verdict = judge([json.dumps(row) for row in (header, *rows, vote)])
    assert verdict.rule == "one_vote_per_term"
    assert f"server {voter}" in str(verdict).lower()
