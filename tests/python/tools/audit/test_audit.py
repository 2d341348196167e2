"""The audit of captured logs. Each folder in logs/ has real servers' lines and the true faults."""

from __future__ import annotations

import functools
import gzip
import json
import os
import re
import tracemalloc
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab._util import system
from electionlab.cli import app
from electionlab.tools.audit.causes import CAUSES
from electionlab.tools.audit.changes import Change
from electionlab.tools.audit.run import EXAMPLE
from electionlab.tools.logs import events, scan
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER
from tests.python.tools.audit.log_variants import (
    LOSSLESS,
    Files,
    audit_of,
    merged,
    shifted,
    skewed,
    without,
)

LOGS = Path(__file__).parents[3] / "data/logs"
CAPTURES = sorted(path.name for path in LOGS.iterdir())
TRUE_CAUSES = {
    "kill": "killed", "stop": "stopped", "pause": "paused", "disk": "disk",
    "transfer": "transferred", "isolate": "isolated", "cut_outgoing": "oneway",
    "cut_incoming": "oneway", "cut_follower": "disrupted", "rejoin": "disrupted",
    "kill_majority": "quorum", "pause_majority": "quorum", "jitter": "timeout",
    "short_timeout": "timeout",
}  # fmt: skip
#: Faults that leave the same lines as another fault.
LOOK_ALIKE = {
    ("zookeeper", "kill"): "exited", ("zookeeper", "stop"): "exited",
    ("hashicorp", "cut_incoming"): "isolated",
}  # fmt: skip


#: The vague causes, each with the causes that it contains.
VAGUE = {
    "exited": {"killed", "stopped"},
    "unreachable": {"killed", "stopped", "exited", "paused", "disk", "isolated", "oneway"},
    "no_majority": {"paused", "disk", "isolated", "oneway", "quorum", "timeout"},
    "unknown": set(CAUSES),
}


def also_true(cause: str) -> list[str]:
    return [cause, *(vague for vague, exact in VAGUE.items() if cause in exact)]


def paths_of(name: str) -> list[Path]:
    return sorted((EXAMPLE if name == "example" else LOGS / name).glob("*.gz"))


def files_of(name: str) -> Files:
    return {p.stem: gzip.decompress(p.read_bytes()).decode().splitlines() for p in paths_of(name)}


@functools.cache
def whole(name: str) -> el.types.Audit:
    return el.audit(paths_of(name))


def facts(audit: el.types.Audit) -> list[tuple[Any, ...]]:
    return [(change.term, change.from_, change.to, change.cause) for change in audit.changes]


def term_of(change: Change, name: str) -> int | None:
    """The term of an entry. A loss gets that of the nearest change from the same leader."""
    same = (other for other in whole(name).changes if other.from_ == change.from_)
    return change.term or min(same, key=lambda other: abs(other.at - change.at)).term


def replaced(files: Files, old: str, new: str) -> Files:
    return {name: [re.sub(old, new, line) for line in lines] for name, lines in files.items()}


@pytest.mark.parametrize("name", CAPTURES)
def test_the_audit_names_the_injected_faults(name: str) -> None:
    for row in (LOGS / name / "faults.txt").read_text("utf-8").splitlines()[1:]:
        fault, began, leader, term = row.split()
        change = next(change for change in whole(name).changes if change.term > int(term))
        assert change.cause == LOOK_ALIKE.get((name.split("-")[0], fault), TRUE_CAUSES[fault]), row
        assert change.from_ in (leader, f"member{leader}")
        if change.without_leader_ms is None:
            assert whole(name).settings_source == "assumed", row
        elif change.cause not in ("timeout", "disrupted"):  # those faults take effect later
            error = change.at.timestamp() - float(began) - change.without_leader_ms / 1e3
            assert abs(error) < (1.5 if change.estimated else 0.6), row


@pytest.mark.parametrize("name", ["example", "nomad"])
@pytest.mark.parametrize("variant", LOSSLESS)
def test_log_packaging_does_not_change_the_audit(name: str, variant: str, tmp_path: Path) -> None:
    assert facts(audit_of(LOSSLESS[variant](files_of(name)), tmp_path)) == facts(whole(name))


@pytest.mark.parametrize("name", ["etcd-3.4", "hashicorp-json", "zookeeper-3.5"])
@pytest.mark.parametrize("variant", ["rotated", "docker", "journal"])
def test_lines_without_a_member_name_are_read_in_any_packaging(
    name: str, variant: str, tmp_path: Path
) -> None:
    assert facts(audit_of(LOSSLESS[variant](files_of(name)), tmp_path)) == facts(whole(name))


@pytest.mark.parametrize("name", ["etcd-3.7", "hashicorp-json", "zookeeper-3.9"])
def test_the_audit_recovers_clock_offsets(name: str, tmp_path: Path) -> None:
    audit = audit_of(skewed(files_of(name)), tmp_path)
    offsets = [member.clock_offset_ms for member in audit.members]
    assert offsets == pytest.approx([0, 7000, -3_600_000], abs=60)
    assert facts(audit) == facts(whole(name))
    assert abs(audit.changes[1].at - whole(name).changes[1].at).total_seconds() < 0.06


@pytest.mark.parametrize("name", ["example", "consul", "zookeeper-3.9"])
@pytest.mark.parametrize("left_out", range(3))
def test_a_missing_member_causes_no_wrong_answer(name: str, left_out: int) -> None:
    paths = paths_of(name)
    del paths[left_out]
    audit = el.audit(paths)
    assert audit.changes
    assert re.search("no lines from|logs? of ", " ".join(str(audit).split()))
    causes = {change.term: change.cause for change in whole(name).changes}
    for change in audit.changes:
        true = causes[term_of(change, name)]
        vaguer = "isolated" if true == "oneway" else "unknown"
        assert change.cause in (*also_true(true), vaguer)
        assert change.cause not in VAGUE or "would settle it" in change.sentence


@pytest.mark.parametrize("step", [-4, 30])
def test_a_clock_step_causes_no_wrong_answer(step: int, tmp_path: Path) -> None:
    files = files_of("etcd-3.7")
    files["member1.log"][150:] = shifted(files["member1.log"][150:], step)
    audit = audit_of(files, tmp_path)
    assert "out of order" in audit.notes[0]
    for change, true in zip(audit.changes, whole("etcd-3.7").changes, strict=True):
        assert change.cause in also_true(true.cause)


def test_missing_log_lines_are_not_mistaken_for_a_pause_or_a_crash(tmp_path: Path) -> None:
    at = whole("example").changes[1].at.timestamp()
    audit = audit_of(without(files_of("example"), "member2.log", at - 2, at + 2), tmp_path)
    assert [change.cause for change in audit.changes] == ["paused", "unreachable", "quorum"]


@pytest.mark.parametrize(
    ("name", "mark"),
    [("etcd-3.4", "newRaft"), ("etcd-3.7", "elected leader"), ("nomad", "entering candidate")],
)
def test_a_log_that_begins_late_causes_no_wrong_answer(
    name: str, mark: str, tmp_path: Path
) -> None:
    files, causes = files_of(name), {change.term: change.cause for change in whole(name).changes}
    for file, lines in files.items():
        for start in [n for n, line in enumerate(lines, start=1) if mark in line][:3]:
            for change in audit_of(files | {file: lines[start:]}, tmp_path).changes:
                if change.cause == "paused":
                    assert causes.get(term_of(change, name)) == "paused", (file, start)


def test_the_audit_reports_missing_log_lines_and_asks_for_the_complete_log(tmp_path: Path) -> None:
    cut = next(change for change in whole("etcd-3.7").changes if change.cause == "isolated")
    at = cut.at.timestamp()
    audit = audit_of(without(files_of("etcd-3.7"), f"{cut.to}.log", at - 3, at + 0.1), tmp_path)
    assert f"The log of {cut.to} lacks lines between" in " ".join(audit.notes)
    (change,) = (change for change in audit.changes if change.term == cut.term)
    assert f"complete log of {cut.to} for that time would settle it" in change.sentence


@pytest.mark.parametrize("name", CAPTURES)
def test_complete_logs_get_no_note_about_missing_lines_or_mixed_clusters(name: str) -> None:
    assert not re.search("lacks lines|different clusters", " ".join(whole(name).notes))


def test_the_cause_of_an_unlogged_election_is_not_attributed_to_another_one(tmp_path: Path) -> None:
    killed = next(change for change in whole("nomad").changes if change.cause == "killed")
    at = killed.at.timestamp()
    files = without(files_of("nomad"), f"{killed.to}.log", at - 0.005, at + 0.5)
    found = [row for row in facts(audit_of(files, tmp_path)) if row[3] == "killed"]
    assert found == [(None, killed.from_, None, "killed")]


def test_missing_candidate_lines_are_not_mistaken_for_a_second_cluster(tmp_path: Path) -> None:
    files = replaced(files_of("consul"), r".*entering candidate.* term=(?!2$)\d+$", "")
    assert audit_of(files, tmp_path).system == "hashicorp/raft"


def test_zookeeper_logs_without_exceptions_do_not_imply_a_kill(tmp_path: Path) -> None:
    audit = audit_of(replaced(files_of("zookeeper-3.9"), r"^java\..*", ""), tmp_path)
    assert "killed" not in [change.cause for change in audit.changes]


def test_the_audit_reports_a_leader_that_stepped_down_without_a_successor(tmp_path: Path) -> None:
    audit = audit_of({"log": files_of("example")["member3.log"][:103]}, tmp_path)
    assert facts(audit)[-1][:3] == (None, "member3", None)
    assert "quorum is not active" in str(audit.changes[-1])
    assert not whole("example").notes


def test_a_prefix_that_differs_in_every_line_is_not_taken_for_a_host_name(tmp_path: Path) -> None:
    files = {
        name: [f"id{n} {line}" for n, line in enumerate(lines)]
        for name, lines in files_of("etcd-3.4").items()
    }
    assert facts(audit_of(files, tmp_path)) == facts(whole("etcd-3.4"))


@pytest.mark.needs("posix")
def test_utf_16_is_read_from_a_process_substitution() -> None:
    data = gzip.compress("\r\n".join(files_of("example")["member1.log"]).encode("utf-16"))
    source, sink = os.pipe()
    with open(source, "rb"):
        with open(sink, "wb") as pipe:
            pipe.write(data)
        audit = el.audit([f"/dev/fd/{source}", *paths_of("example")[1:]])
    assert facts(audit) == facts(whole("example"))


def test_the_first_election_and_a_late_heartbeat_are_not_leader_changes(tmp_path: Path) -> None:
    files, at = files_of("example"), whole("example").changes[0].at.timestamp()
    for name in files:
        files = without(files, name, at - 2, at + 99)
    files["member1.log"].append(LATE.format(0))
    assert audit_of(files, tmp_path).headline == "etcd: found no leader changes"


def test_systemd_lines_distinguish_a_killed_zookeeper_from_a_stopped_one(tmp_path: Path) -> None:
    change = next(c for c in whole("zookeeper-3.9").changes if c.cause == "exited")
    for status, cause in (("killed, status=9/KILL", "killed"), ("exited, status=143", "stopped")):
        files = files_of("zookeeper-3.9")
        files = {n: merged({n: files[n]}, "{at:%b %d %T} h java[7]: {line}")["all"] for n in files}
        files[f"member{change.from_}.log"].append(
            f"{change.evidence[0].at:%b %d %T} h systemd[1]: zookeeper.service: "
            f"Main process exited, code={status}"
        )
        assert (change.term, change.from_, change.to, cause) in facts(audit_of(files, tmp_path))


def test_the_audit_reports_settings_and_split_votes() -> None:
    assert (whole("consul").election_timeout_ms, whole("consul").settings_source) == (
        1000,
        "inferred",
    )
    assert "split votes in term 3" in whole("consul").changes[0].sentence


@pytest.mark.parametrize(
    ("form", "line", "expected"),
    [
        (ETCD, "Apr 29 15:54:38 h etcd[11]: 2a became leader at term 12", ("won", "2a", "", 12)),
        (ETCD, '2024-04-29T15:54:38.1Z\twarn\tx.go:6\tpeer became inactive\t{"peer-id": "2a"}',
         ("link", "", "2a", 0)),
        (HASHICORP, "2018/05/02 01:00:14 [INFO] raft: Node at a:1 [Candidate] entering Candidate "
         "state in term 4", ("candidate", "a:1", "", 4)),
        (HASHICORP, '2018/05/02 01:00:14 [WARN] raft: Heartbeat timeout from "b:1" reached, '
         "starting election", ("timeout", "", "b:1", 0)),
        (ZOOKEEPER, "[2021-03-31 07:37:45,243] INFO New election. My id = 2, proposed zxid=0x0 "
         "(org.apache.zookeeper.server.quorum.FastLeaderElection)", ("asks", "2", "", 0)),
        (HASHICORP, "2024-04-29T15:54:38.1Z [INFO]  agent: Caught: signal=hangup", None),
        (ETCD, '{"ts":"2024-04-29T15:54:38Z","msg":"x","key":"2a became leader at term 9"}', None),
        (ETCD, '2024-04-29 15:54:38 W | etcdserver: key:"2a became leader at term 9"', None),
    ],
)  # fmt: skip
def test_other_log_layouts_are_parsed_and_lookalikes_are_ignored(
    form: events.Format, line: str, expected: Any
) -> None:
    found = ((event.kind, event.member, event.peer, event.term) for event in form.events(line))
    assert next(found, None) == expected


# --- the command and its files --------------------------------------------------------------------


def test_a_gzipped_stream_of_all_members_is_audited_as_json() -> None:
    lines = merged(files_of("example"))["all"]
    data = gzip.compress("\n".join(lines).encode())
    changes = json.loads(CliRunner().invoke(app, ["audit", "--json"], input=data).stdout)["changes"]
    assert [change["cause"] for change in changes] == ["paused", "disk", "quorum"]
    names = ["at", "from", "to", "term", "without_leader_ms", "cause", "sentence", "evidence"]
    assert list(whole("example").to_frame()) == names
    assert [changes[1][n] for n in names[:4]] == [
        "2026-12-25T06:23:44.749Z",
        "member2",
        "member3",
        4,
    ]
    for text, place in zip(changes[1]["evidence"], changes[1]["evidence_at"], strict=True):
        assert lines[int(place.removeprefix("stdin:")) - 1] == text


def test_every_cause_is_documented() -> None:
    page = (LOGS.parents[2] / "docs/guides/operators.md").read_text(encoding="utf-8")
    found = {change.cause for name in CAPTURES for change in whole(name).changes}
    assert found | set(VAGUE) == set(CAUSES) <= set(re.findall(r"^\| `(\w+)` \|", page, re.M))


def test_hostile_text_is_escaped_everywhere(tmp_path: Path) -> None:
    evil = r"=<blink>$\\\\x{$\\u001b]0;\\u202e"
    files = replaced(
        replaced(files_of("example"), "member2", evil), "fdatasync", "fdatasync" + evil
    )
    logs = tmp_path / ("\u202e" if system.WINDOWS else "<blink>\x1b[2J")  # as the system allows
    logs.mkdir()
    audit = audit_of(files, logs)
    out = {name: tmp_path / name for name in ("html", "debugger", "csv", "save")}
    result = CliRunner().invoke(app, ["audit", str(logs), *(f"--{n}={p}" for n, p in out.items())])
    assert result.exit_code == 0, result.output
    for text in (
        result.stdout,
        str(audit),
        out["html"].read_text("utf-8"),
        out["csv"].read_text("utf-8"),
    ):
        assert "\\x1b]0;\\u202e" in text
        assert text.replace("\n", "").isprintable()
    assert "<blink" not in out["html"].read_text("utf-8") + out["debugger"].read_text("utf-8")
    assert ",=" not in out["csv"].read_text("utf-8")
    assert el.Trace.load(out["save"]).hash == audit.trace.hash


def test_the_trace_shows_the_faults() -> None:
    trace = whole("example").trace
    rows = [trace.row(index) for index in range(len(trace))]
    assert [(r["node"], r["epoch"]) for r in rows if r["kind"] == "leader"] == [
        (1, 2),
        (2, 3),
        (3, 4),
        (1, 5),
    ]
    assert [r["action"] for r in rows if "action" in r and r["node"] == 1] == [
        "pause",
        "resume",
        "crash",
        "restart",
    ]


def test_a_truncated_and_an_empty_file_get_a_note(tmp_path: Path) -> None:
    first, *others = paths_of("example")
    (tmp_path / "cut").write_bytes(first.read_bytes()[:-200])
    (tmp_path / "none").touch()
    audit = el.audit([tmp_path, *others])
    assert facts(audit) == facts(whole("example"))
    assert re.search(
        "only a part of .*cut, .*Skipped .*none, because it is empty", " ".join(audit.notes)
    )


def test_bad_input_says_what_is_wrong(tmp_path: Path) -> None:
    etcd, zookeeper = files_of("example"), files_of("zookeeper-3.9")
    cases = {
        "a: is empty": {"a": []},
        "a: not recognised": {"a": ["kind: Pod"]},
        "different systems": etcd | {"a": zookeeper["member1.log"]},
        "different clusters.*cluster id": etcd | {"a": files_of("etcd-3.7")["member1.log"]},
        "different clusters.*won both": zookeeper | {"a": shifted(zookeeper["member3.log"], 999)},
        "entirely different servers": files_of("nomad")
        | {"member1.log": replaced(files_of("nomad"), "127.0.0.1", "10.0.0.1")["member1.log"]},
        "one file per member": merged(files_of("hashicorp-json")),
        "at least one log file": {},
    }
    for message, files in cases.items():
        with pytest.raises(ValueError, match=message):
            audit_of(files, tmp_path)
    with pytest.raises(ValueError, match="must be a regular file"):
        el.audit(os.devnull)
    with pytest.raises(ValueError, match="election_timeout_ms=0"):
        el.audit(example=True, election_timeout_ms=0)


def test_two_zookeeper_clusters_without_a_common_winner_are_detected(tmp_path: Path) -> None:
    ours, theirs = (replaced(files_of(f"zookeeper-{v}"), ".*Have quorum.*", "") for v in (3.9, 3.5))
    with pytest.raises(ValueError, match=r"different clusters.*different votes"):
        audit_of(ours | {"member1.log": theirs["member1.log"]}, tmp_path)
    older = replaced(ours, "peerEpoch:0x", "peerEpoch:0x7")["member1.log"]
    twin = shifted(ours["member1.log"], 100)
    for lines, note in ((older, "no election in common"), (twin, "server 1 is off by 100.0 s")):
        assert note in " ".join(audit_of(ours | {"member1.log": lines}, tmp_path).notes)


def test_two_etcd_clusters_with_the_same_ids_are_detected(tmp_path: Path) -> None:
    line = "2024-04-29 15:54:38.1 I | raft: raft.node: {} elected leader {} at term 5"
    with pytest.raises(ValueError, match=r"different clusters.*two leaders for term 5"):
        audit_of({"a": [line.format("a", "c")], "b": [line.format("b", "a")]}, tmp_path)


# --- size -----------------------------------------------------------------------------------------

LATE = (
    '{{"ts":"2026-12-25T06:23:33.{:06}Z","caller":"etcdserver/raft.go:415","msg":"leader failed to '
    'send out heartbeat on time; took too long","exceeded-duration":"283ms"}}'
)


@pytest.mark.parametrize(
    ("endless", "news"),
    [
        ("raft: a became follower at term {}", "raft.node: a elected leader b at term 9"),
        ("raft.node: a elected leader b at term 8", "raft.node: a elected leader b at term 9"),
        ("[INFO] raft: entering follower state", "[INFO] raft: election won: term=9"),
        ("[myid:1] FOLLOWING - LEADER ELECTION TOOK", "[myid:1] Set the current epoch to 9"),
    ],
)
def test_the_log_scan_keeps_a_bounded_number_of_repeated_campaigns_and_any_change(
    endless: str, news: str
) -> None:
    kept = []
    for count in (500, 5000):
        lines = enumerate([endless] * count + [news] + [endless] * count)
        text = "".join(f"2024-04-29 15:54:38.{n:06} {line.format(n)}\n" for n, line in lines)
        (found,) = scan.scan("log", [text.encode()]).events.values()
        assert count + 1 in [event.line for event in found]
        kept.append(len(found))
    assert kept[0] == kept[1]


@pytest.mark.slow
def test_a_longer_log_needs_no_more_parsing_or_memory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    parsed, peaks, split = [], [], events.split
    monkeypatch.setattr(events, "split", lambda *args: parsed.append(1) or split(*args))
    routine = '\n{"caller":"mvcc/index.go:214","msg":"compact tree index"}' * 30 + "\n"
    for count in (2000, 10_000):
        (tmp_path / "log").write_text("".join(LATE.format(n) + routine for n in range(count)))
        parsed.clear()
        tracemalloc.start()
        el.audit(tmp_path / "log")
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
        assert len(parsed) == 2 * scan.KEPT + 1  # the first, the last and the longest
    assert peaks[1] < 1.2 * peaks[0]
