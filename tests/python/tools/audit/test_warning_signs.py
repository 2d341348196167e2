"""Warning signs, next steps, and what the audit must not make up: durations, members and roles."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

import electionlab as el
from electionlab.tools.audit.causes import CAUSES
from electionlab.tools.audit.next_steps import WHERE_TO_LOOK
from electionlab.tools.logs import scan
from tests.python.tools.audit.log_variants import Files, audit_of
from tests.python.tools.audit.test_audit import LOGS, facts, files_of, paths_of, replaced, whole


def etcd(at: float, message: str, **fields: str) -> str:
    return json.dumps({"ts": 1.9e9 + at, "caller": "etcdserver/x.go:1", "msg": message, **fields})


def election(at: float, winner: str, term: int) -> Files:
    """The lines of an election among the members a, b and c."""
    files = {m: [etcd(at + 0.01, f"{m} became follower at term {term}")] for m in "abc"}
    files[winner] = [
        etcd(at, f"{winner} is starting a new election at term {term - 1}"),
        etcd(at, f"{winner} became candidate at term {term}"),
        etcd(at + 0.02, f"{winner} became leader at term {term}"),
    ]
    for m, lines in files.items():
        lines.append(etcd(at + 0.03, f"raft.node: {m} elected leader {winner} at term {term}"))
    return files


def starts(at: float, members: str) -> Files:
    return {
        m: [
            etcd(at + n / 10, f"{m} became follower at term 2"),
            etcd(at + n / 10, f"newRaft {m} [peers: [], term: 2, commit: 1]"),
        ]
        for n, m in enumerate(members)
    }


def joined(*parts: Files) -> Files:
    return {m: [line for part in parts for line in part.get(m, [])] for m in "abc"}


def test_warning_signs_are_listed_although_the_leader_stayed(tmp_path: Path) -> None:
    vote = "b [logterm: 2, index: 4, vote: a] {} MsgVote {} c [logterm: 2, index: 4] at term 2"
    trouble = [
        etcd(10, "slow fdatasync", took="1.5s"),
        etcd(20, "slow fdatasync", took="3.7s"),
        etcd(30, "peer became inactive", **{"peer-id": "c"}),
        etcd(31, vote.format("rejected", "from")),
        etcd(32, vote.format("cast", "for")),
    ]
    audit = audit_of(joined(election(0, "a", 2), {"b": trouble}), tmp_path)
    assert not audit.changes
    assert [(s.member, s.kind, s.count, s.longest_ms, s.peers) for s in audit.warning_signs] == [
        ("b", "slow_sync", 2, 3700, ()),
        ("b", "lost_peer", 1, None, ("c",)),
        ("b", "rejected_vote", 1, None, ("c",)),
    ]
    assert not any(sign.at_least for sign in audit.warning_signs)
    assert WHERE_TO_LOOK["disk"] in audit.next_steps[0]
    assert " ".join(str(audit).split()).endswith(audit.next_steps[-1])
    assert json.loads(json.dumps(audit.to_dict()))["warning_signs"][0]["longest_ms"] == 3700


def test_thinned_lines_give_a_lower_bound_and_the_true_longest_sync(tmp_path: Path) -> None:
    count = 4 * scan.KEPT
    syncs = [
        etcd(10 + 20 * n, "slow fdatasync", took="9.5s" if n == count // 2 else "1.1s")
        for n in range(count)
    ]
    (sign,) = audit_of(joined(election(0, "a", 2), {"b": syncs}), tmp_path).warning_signs
    assert (sign.at_least, sign.count < count, sign.longest_ms) == (True, True, 9500)


def test_a_stall_gets_its_own_step_only_if_it_did_not_cause_a_change(tmp_path: Path) -> None:
    files = files_of("example")
    files["member2.log"].append(etcd(0, "slow fdatasync", took="2s"))
    extra = set(audit_of(files, tmp_path).next_steps) - set(whole("example").next_steps)
    assert ["member2" in step and WHERE_TO_LOOK["disk"] in step for step in extra] == [True]


def test_the_guide_gives_the_same_next_steps_as_the_report() -> None:
    page = (LOGS.parents[2] / "docs/guides/operators.md").read_text(encoding="utf-8")
    assert dict(re.findall(r"^\| `(\w+)` \| [^|]+ \| ([^|]+) \|$", page, re.M)) == WHERE_TO_LOOK
    assert set(CAUSES) - {"unknown"} == set(WHERE_TO_LOOK)


@pytest.mark.parametrize("name", ["example", "etcd-3.4"])
def test_no_duration_rests_on_a_guessed_timeout(name: str, tmp_path: Path) -> None:
    files = replaced(files_of(name), '.*: election = .*|"election-timeout":"1s",', "")
    audit = audit_of(files, tmp_path)
    assert audit.settings_source == "assumed"
    given = el.audit(tmp_path, election_timeout_ms=1200, heartbeat_ms=100)
    for change, other in zip(audit.changes, given.changes, strict=True):
        assert change.without_leader_ms in (None, other.without_leader_ms)
        assert "1.0 s)" not in change.sentence
    assert any(change.without_leader_ms for change in audit.changes)
    assert all(change.without_leader_ms is not None for change in given.changes)


def test_an_outage_of_all_members_is_told_as_such(tmp_path: Path) -> None:
    files = joined(election(0, "a", 2), starts(30, "abc"), election(31.5, "b", 3))
    audit = audit_of(files, tmp_path)
    (change,) = el.audit(tmp_path, election_timeout_ms=1000).changes
    assert (change.all_down, change.without_leader_ms) == (True, None)
    rows = [audit.trace.row(index) for index in range(len(audit.trace))]
    assert {row["node"] for row in rows if row.get("action") == "crash"} == {1, 2, 3}
    files["a"].insert(4, etcd(10, "received signal; shutting down"))
    (change,) = audit_of(files, tmp_path).changes
    assert (change.all_down, change.cause, change.without_leader_ms) == (True, "stopped", 21_520)


HASHICORP_BOOT = (
    "[INFO]  raft: initial configuration: index=1",
    '[INFO]  raft: entering follower state: follower="Node at h{n}:1 [Follower]"',
)
HASHICORP_WIN = (
    "[WARN]  raft: heartbeat timeout reached, starting election: last-leader-addr=",
    '[INFO]  raft: entering candidate state: node="Node at h{n}:1 [Candidate]" term={term}',
    "[INFO]  raft: election won: term={term} tally=2",
    '[INFO]  raft: entering leader state: leader="Node at h{n}:1 [Leader]"',
)
ZOOKEEPER_BOOT = ("[myid:{n}] - Starting quorum peer", "[myid:{n}] - LOOKING")
ZOOKEEPER_WIN = (
    "[myid:{n}] - LEADING - LEADER ELECTION TOOK - 200",
    "[myid:{n}] - Have quorum of supporters; last processed zxid: 0x{term}00000000",
)


@pytest.mark.parametrize(
    ("boot", "win"), [(HASHICORP_BOOT, HASHICORP_WIN), (ZOOKEEPER_BOOT, ZOOKEEPER_WIN)]
)
def test_an_outage_of_all_members_is_recognised_in_the_other_systems(
    boot: tuple[str, ...], win: tuple[str, ...], tmp_path: Path
) -> None:
    files = {
        f"h{n}": [
            f"2031-01-01 10:0{term}:0{second},{n}0{place} {line.format(n=n, term=term)}"
            for term in (2, 3)
            for second, lines in ((0, boot), (2, win * (n == term)))
            for place, line in enumerate(lines)
        ]
        for n in (1, 2, 3)
    }
    change = audit_of(files, tmp_path).changes[-1]
    assert (change.all_down, change.without_leader_ms) == (True, None)


def test_restarts_one_after_the_other_are_not_an_outage_of_all(tmp_path: Path) -> None:
    def back(at: float, m: str) -> Files:
        follows = etcd(at + 1, f"raft.node: {m} elected leader a at term 2")
        return joined(starts(at, m), {m: [follows]})

    rolling = (back(10, "b"), back(20, "c"), starts(30, "a"))
    (change,) = audit_of(
        joined(election(0, "a", 2), *rolling, election(31, "b", 3)), tmp_path
    ).changes
    assert not change.all_down


def test_a_peer_with_an_id_and_an_unlinked_address_is_not_a_further_member(tmp_path: Path) -> None:
    lines = [f"failed to contact: server-id={id} time=2.5s" for id in "bc"]
    lines.append("rejecting vote request since we have a leader: from=192.0.2.2:1")
    lines.append('entering follower state: follower="Node at 192.0.2.1:1 [Follower]"')
    log = [f"2031-01-01T10:00:00.000Z [WARN]  storage.raft: {line}" for line in lines]
    audit = audit_of({"log": log}, tmp_path)
    assert [member.id for member in audit.members] == ["192.0.2.1:1", "b", "c"]
    assert any("192.0.2.2:1" in note for note in audit.notes)


def test_a_stranger_on_zookeepers_election_port_is_not_a_member(tmp_path: Path) -> None:
    line = "2031-07-29 17:42:44,000 [myid:1] - WARN - Connection broken for id {}, my id = 1"
    audit = audit_of({"log": [line.format(2), line.format(188978561024)]}, tmp_path)
    assert [member.id for member in audit.members] == ["1", "2"]
    assert [sign.peers for sign in audit.warning_signs] == [("2",)]


@pytest.mark.parametrize("host", ["localhost", "raft.example"])
def test_a_member_with_two_addresses_is_counted_once(host: str, tmp_path: Path) -> None:
    files = replaced(files_of("hashicorp-text"), r"(?<!Node at )127\.0\.0\.1", host)
    audit = audit_of(files, tmp_path)
    assert len(audit.members) == 3
    assert facts(audit) == facts(whole("hashicorp-text"))
    first = {name: lines[:2] for name, lines in files.items()}
    assert len(audit_of(first, tmp_path).members) == 3


@pytest.mark.parametrize(("ports", "count"), [([1], 1), ([1, 2], 3)])
def test_a_host_named_after_a_server_is_that_server_unless_it_runs_several(
    ports: list[int], count: int, tmp_path: Path
) -> None:
    lines = ["failed to contact: server-id=b time=2.5s"]
    lines += [f"rejecting vote request since we have a leader: from=b.test:{p}" for p in ports]
    log = [f"2031-01-01T10:00:00.000Z [WARN]  storage.raft: {line}" for line in lines]
    assert len(audit_of({"log": log}, tmp_path).members) == count


@pytest.mark.slow
def test_a_member_without_a_log_is_not_drawn_as_a_follower() -> None:
    ax = el.audit(paths_of("example")[:2]).plot()
    (bars,) = (bars for bars in ax.collections if bars.get_gid() == "role-follower")
    lanes = {round(path.get_extents().intervaly.mean()) for path in bars.get_paths()}
    labels = [label.get_text() for label in ax.get_yticklabels()]
    assert lanes == {lane for lane, label in enumerate(labels) if "no log" not in label} != set()
    assert len(lanes) < len(labels)
