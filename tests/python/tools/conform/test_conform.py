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
    run_with_faults,
)
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli import app
from electionlab.tools.conform import EXAMPLE
from electionlab.tools.conform.rules import RULES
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


def assert_accepted(judge: Judge, lines: list[str], seed: int) -> None:
    for how, kept in damaged(lines, seed):
        result = judge(kept)
        assert result.verdict == ("valid" if kept == lines else "unknown"), f"{how}: {result}"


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


def with_gap(lines: list[str], gap: str) -> list[str]:
    """Damages a trace. Line 1 stays, because a lab trace cannot be read without its header."""
    return {
        "start": [lines[0], *lines[60:]],
        "middle": [*lines[:100], *lines[130:]],
        "half a line": [*lines[:100], lines[100][:60], *lines[101:]],
        "garbage": [*lines[:100], *(30 * ["\x00 garbage"]), *lines[130:]],
        "cut": [*lines[:100], lines[100][:60]],
    }[gap]


@pytest.mark.parametrize("gap", ["start", "middle", "half a line", "garbage", "cut"])
@pytest.mark.parametrize("source", ["etcd", "lab"])
def test_a_trace_with_a_gap_is_unknown_and_the_gap_is_located(
    judge: Judge, source: str, gap: str
) -> None:
    lines = lines_of(TRACES / "allowed_11.ndjson.gz")
    if source == "lab":
        cluster = el.Cluster(el.RaftLog(5), seed=1)
        cluster.run(until=1000)
        lines = list(cluster.trace.file_lines())
    result = judge(with_gap(lines, gap))
    assert result.verdict == "unknown"
    line = int(re.findall(r"line (\d+)", result.sentence)[0])
    assert 0 <= line - (2 if gap == "start" else 101) <= 40
    assert not result.warnings


def test_a_gap_that_the_file_proves_cannot_be_overruled(judge: Judge) -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run(until=1000)
    result = judge(list(cluster.trace.file_lines())[:-10], complete=True)
    assert (result.verdict, result.unchecked) == ("unknown", tuple(RULES))
    assert "rows" in result.sentence
    assert "Assumed" not in str(result)


def test_a_violation_long_before_a_gap_is_refused(judge: Judge) -> None:
    lines = lines_of(TRACES / "double_vote.ndjson.gz")
    assert judge([*lines, lines[0][:60], lines[-1]]).line == len(lines)


def test_lines_beside_a_trace_are_counted(judge: Judge) -> None:
    header, *rows = el.Cluster(el.Raft(3), seed=1, initial_leader=1).trace.file_lines()
    assert [lines.line for lines in judge([header, "{damaged", *rows]).unread] == [2]
    assert [lines.line for lines in judge(['{"msg":"hi"}', *lines_of(EXAMPLE)]).unread] == [1]


@pytest.mark.slow
def test_no_single_missing_line_leads_to_a_violation(judge: Judge) -> None:
    lines = lines_of(TRACES / "allowed_11.ndjson.gz")[:170]
    records = [lines[:cut] + lines[cut + 1 :] for cut in range(len(lines))]
    results = [judge(record) for record in records]
    assert {result.verdict for result in results} == {"valid", "unknown"}
    doubtful = next(n for n, result in enumerate(results) if "--complete" in result.sentence)
    assert judge(records[doubtful], complete=True).verdict == "invalid"


@pytest.mark.parametrize(("name", "cut"), [("repeated_vote", 79), ("ignored_request", 112)])
def test_a_missing_line_beside_an_older_message_leads_to_no_violation(
    judge: Judge, name: str, cut: int
) -> None:
    lines = lines_of(TRACES / f"{name}.ndjson.gz")
    assert judge(lines).verdict == "valid"
    assert judge(lines[:cut] + lines[cut + 1 :]).verdict == "unknown"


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


def test_mixed_clusters_are_pointed_out(judge: Judge) -> None:
    lines = lines_of(TRACES / "allowed_11.ndjson.gz")[:170]
    for second in (lines, [re.sub(r'"([1-5])"', r'"1\1"', line) for line in lines]):
        result = judge(lines + second)
        assert result.verdict == "unknown"
        assert "a second cluster seems to begin" in result.sentence
    with pytest.raises(ValueError, match="a second trace begins"):
        judge(2 * list(el.Cluster(el.Raft(3), seed=1).trace.file_lines()))


def test_the_docs_list_every_conformance_rule() -> None:
    table = PAGE.split("## The rules")[1].split("## The method")[0]
    assert re.findall(r"^\| \**`(\w+)`", table, re.M) == list(RULES)


def test_forgetting_a_vote_is_a_violation_only_if_the_vote_is_delivered(judge: Judge) -> None:
    lines = lines_of(EXAMPLE)
    queued, arrival, restart = lines[:106], lines[106], lines[114:117]
    assert judge([*queued, *restart], complete=True).verdict == "valid"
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
    result = judge([*lines[:event], re.sub(old, new, lines[event])], complete=True)
    assert (result.rule, result.event) == (rule, event)


def test_a_run_with_a_lost_disk_is_valid_but_one_with_an_edited_state_is_unknown() -> None:
    cluster = el.Cluster(el.RaftLog(3), seed=1, initial_leader=1)
    cluster.run(until=100)
    cluster.crash(1, restart_after_ms=10, lose_disk=True)
    cluster.run(until=1000)
    assert el.conform(cluster.trace).verdict == "valid"
    cluster.set_state(2, current_term=1)
    assert el.conform(cluster.trace).verdict == "unknown"


@pytest.mark.parametrize(
    ("line", "options", "message"),
    [
        ("", {}, "the file is empty"),
        ("008258 VOTE S1 grant term=7 to=2", {}, "electionlab test-raft"),
        ("[INFO]  raft: election won: term=2 tally=2", {}, "electionlab test-raft"),
        ('{"level":"trace","event":{"term":7}}', {}, "-tags=with_tla.*electionlab test-raft"),
        ('{"tag":"trace","event":[]}', {}, "line 1: must have an object 'event'"),
        ('{"tag":"trace","event":{"name":"Ready","nid":"1","conf":[["0"],[]]}}', {}, "voter '0'"),
        ("x", {"complete": "yes"}, "complete='yes'"),
        (next(el.Cluster(el.Bully(3), seed=1).trace.file_lines()), {}, "a trace of 'bully'"),
    ],
    ids=lambda value: str(value)[:20],
)
def test_bad_input_is_refused(
    judge: Judge, line: str, options: dict[str, Any], message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        judge([line], **options)


def test_dates_and_colours_before_a_line_are_ignored(judge: Judge) -> None:
    result = judge([f"2024-03-01T12:00:00Z \x1b[32mstdout\x1b[0m F {x}" for x in lines_of(EXAMPLE)])
    assert result.evidence[117].startswith("2024-03-01T12:00:00Z stdout F {")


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
    ax = el.conform(EXAMPLE).plot()
    texts = [text.get_text() for text in ax.texts]
    assert {"line 105\nsends VoteReply", "line 117\nrestarts"} <= set(texts)
    assert "messages drawn: only VoteReply, VoteRequest" in texts
    assert {"candidate, term 2", "leads term 2"} <= {text.get_text() for text in ax.texts}


def test_hostile_text_is_escaped_everywhere(tmp_path: Path) -> None:
    log, page, picture = (tmp_path / name for name in ("log", "page.html", "picture.svg"))
    hostile, name = "</script><evil>\x1b[2J", json.dumps("</script><evil>$\\x$")
    log.write_text("\n".join(hostile + line.replace('"5"', name) for line in lines_of(EXAMPLE)))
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
