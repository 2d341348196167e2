"""The causes that the audit names for excerpts, and the look-alikes for which it must not."""

from __future__ import annotations

from pathlib import Path

import pytest

from electionlab.tools.audit.changes import Change
from tests.python.tools.audit.log_variants import Files, audit_of, without
from tests.python.tools.audit.test_audit import files_of, whole


def etcd(at: float, message: str, fields: str = "") -> str:
    time = f"2030-01-02T03:{10 + int(at // 60)}:{at % 60:06.3f}Z"
    return f'{{"ts":"{time}","caller":"etcdserver/raft.go:1","msg":"{message}"{fields}}}'


def raft(at: float, message: str) -> str:
    return f"2030-01-02T03:10:{at:06.3f}Z [WARN]  storage.raft: {message}"


def sync(at: float, took: str) -> str:
    return etcd(at, "slow fdatasync", f',"took":"{took}"')


def ignored(at: float, member: str, peer: str) -> str:
    log = "[logterm: 7, index: 9]"
    why = f"lease is not expired (remaining ticks: {10 - round(10 * at) % 10})"
    return etcd(at, f"{member} {log} ignored MsgVote from {peer} {log} at term 7: {why}")


def higher(at: float, member: str, message: str, peer: str, term: int) -> list[str]:
    news = f"received a {message} message with higher term from {peer} [term: {term}]"
    return [
        etcd(at, f"{member} [term: 7] {news}"),
        etcd(at, f"{member} became follower at term {term}"),
        etcd(at, f"raft.node: {member} lost leader a at term {term}"),
    ]


def only(files: Files, folder: Path) -> Change:
    (change,) = audit_of(files, folder).changes
    return change


def quoted(change: Change) -> str:
    return "\n".join(line.text for line in change.evidence)


STEPS_DOWN = [
    etcd(30, "a stepped down to follower since quorum is not active"),
    etcd(30, "a became follower at term 7"),
]


@pytest.mark.parametrize(
    ("ended", "took", "cause", "shown"),
    [
        (28.5, "1.6s", "disk", True),
        (24, "1.6s", "no_majority", True),
        (2, "1.6s", "no_majority", False),
    ],
)
def test_a_slow_sync_is_the_cause_only_just_before_stepping_down(
    ended: float, took: str, cause: str, shown: bool, tmp_path: Path
) -> None:
    change = only({"a": [sync(ended, took), *STEPS_DOWN]}, tmp_path)
    assert (change.cause, "fdatasync" in quoted(change)) == (cause, shown)
    assert "quorum is not active" in quoted(change)


@pytest.mark.parametrize(("silent", "cause"), [("c", "disrupted"), ("bc", "unknown")])
def test_a_higher_term_disrupts_only_a_leader_that_had_its_majority(
    silent: str, cause: str, tmp_path: Path
) -> None:
    lines = [
        raft(at, f"failed to contact: server-id={peer} time={at - 0.5}s")
        for at in (1, 4)
        for peer in silent
    ]
    lines += [
        raft(5, 'peer has newer term, stopping replication: peer="{Voter c c:1}"'),
        raft(5, 'entering follower state: follower="Node at a:1 [Follower]"'),
    ]
    assert only({"a": lines}, tmp_path).cause == cause


@pytest.mark.parametrize(("times", "cause"), [((7, 8.5), "disrupted"), ((9.9,), "unknown")])
def test_a_follower_can_tell_a_disruption_from_the_votes_that_it_ignored(
    times: tuple[float, ...], cause: str, tmp_path: Path
) -> None:
    lines = [*(ignored(at, "b", "c") for at in times), *higher(10, "b", "MsgVote", "c", 10)]
    assert only({"b": lines}, tmp_path).cause == cause


def test_the_late_requests_of_a_returning_member_do_not_make_the_network_slow(
    tmp_path: Path,
) -> None:
    def runs(at: float, member: str, term: int) -> list[str]:
        return [
            etcd(at, f"{member} is starting a new election at term {term - 1}"),
            etcd(at, f"{member} became candidate at term {term}"),
        ]

    def follows(at: float, member: str, term: int) -> str:
        return etcd(at, f"raft.node: {member} elected leader a at term {term}")

    def wins(at: float, term: int) -> list[str]:
        won = etcd(at + 0.002, f"a became leader at term {term}")
        return [*runs(at, "a", term), won, follows(at + 0.002, "a", term)]

    def votes(at: float, member: str, old: int, term: int) -> list[str]:
        log = "[logterm: 7, index: 9]"
        news = f"received a MsgVote message with higher term from a [term: {term}]"
        return [
            etcd(at + 0.001, f"{member} [term: {old}] {news}"),
            etcd(at + 0.001, f"{member} became follower at term {term}"),
            etcd(at + 0.001, f"{member} {log} cast MsgVote for a {log} at term {term}"),
            follows(at + 0.003, member, term),
        ]

    a = [*wins(1, 7), ignored(13.3, "a", "c"), ignored(13.8, "a", "c")]
    a += [*higher(13.8, "a", "MsgAppResp", "c", 10), *wins(14.9, 11)]
    c = [*votes(1, "c", 6, 7), *runs(10, "c", 8), *runs(11.5, "c", 9), *runs(13, "c", 10)]
    c.insert(6, etcd(10, "raft.node: c lost leader a at term 8"))
    files = {"a": a, "b": votes(1, "b", 6, 7) + votes(14.9, "b", 7, 11)}
    change = audit_of(files | {"c": c + votes(14.9, "c", 10, 11)}, tmp_path).changes[-1]
    assert (change.from_, change.to, change.cause) == ("a", "a", "disrupted")


@pytest.mark.parametrize(
    ("exception", "cause"),
    [
        ("java.io.IOException: Input/output error", "disk"),
        ("java.io.FileNotFoundException: log.1 (Permission denied)", "disk"),
        ("java.lang.OutOfMemoryError: Java heap space", "killed"),
    ],
)
def test_the_exception_tells_why_zookeeper_could_not_recover(
    exception: str, cause: str, tmp_path: Path
) -> None:
    lines = [
        "2030-01-02 03:10:00,000 [myid:2] - INFO  [QuorumPeer:Leader@1] - Have quorum of "
        "supporters, sids: [[1, 2]]; starting up and setting last processed zxid: 0x100000000",
        "2030-01-02 03:15:00,000 [myid:2] - ERROR [SyncThread:2:ZooKeeperCriticalThread@49] - "
        "Severe unrecoverable error, from thread : SyncThread:2",
        exception,
    ]
    change = only({"a": lines}, tmp_path)
    assert change.cause == cause
    assert exception in change.evidence[0].message


@pytest.mark.parametrize(
    ("signal", "cause"), [("terminated", "stopped"), ("hangup", "transferred")]
)
def test_rqlite_hands_over_when_it_is_told_to_stop(signal: str, cause: str, tmp_path: Path) -> None:
    def wins(second: int, member: str, term: int) -> list[str]:
        head = f"[raft] 2030/01/02 03:10:{second} [INFO]  "
        return [
            f'{head}entering candidate state: node="Node at {member}:1 [Candidate]" term={term}',
            f"{head}election won: term={term} tally=2",
        ]

    def follows(second: int, member: str) -> str:
        node = f'follower="Node at {member}:1 [Follower]"'
        return f"[raft] 2030/01/02 03:10:{second} [INFO]  entering follower state: {node}"

    caught = f'[rqlited] 2030/01/02 03:10:50 received signal "{signal}"'
    a = [*wins(12, "a", 2), caught, follows(50, "a")]
    assert only({"a": a, "b": [follows(10, "b"), *wins(50, "b", 3)]}, tmp_path).cause == cause


@pytest.mark.parametrize("name", ["consul", "nomad", "vault"])
def test_a_killed_leader_without_an_earlier_line_has_exited(name: str, tmp_path: Path) -> None:
    killed = next(change for change in whole(name).changes if change.cause == "killed")
    files, began = files_of(name), killed.at.timestamp() - killed.without_leader_ms / 1e3
    for file in files:
        files = without(files, file, 0, began - 0.5)
    assert audit_of(files, tmp_path).changes[0].cause in ("exited", "killed")


@pytest.mark.parametrize(("cause", "coarse"), [("isolated", "unreachable"), ("killed", "exited")])
def test_the_followers_logs_give_a_coarse_cause(cause: str, coarse: str, tmp_path: Path) -> None:
    true = next(change for change in whole("hashicorp-text").changes if change.cause == cause)
    files = files_of("hashicorp-text")
    del files[f"{true.from_}.log"]
    assert (true.term, coarse) in [(c.term, c.cause) for c in audit_of(files, tmp_path).changes]


def test_stalled_followers_are_blamed_for_their_disks_if_they_say_so(tmp_path: Path) -> None:
    files = {
        "a": [etcd(1, "a became leader at term 7"), *STEPS_DOWN],
        **{
            member: [etcd(1, f"raft.node: {member} elected leader a at term 7"), sync(32, "4s")]
            for member in "bc"
        },
    }
    change = audit_of(files, tmp_path).changes[-1]
    assert change.cause == "quorum"
    assert "disk" in change.sentence


@pytest.mark.parametrize("stopped", [False, True])
def test_a_stop_after_a_leaders_lines_is_not_calm(stopped: bool, tmp_path: Path) -> None:
    lines = [raft(1, 'pipelining replication: peer="{Voter b b:1}"')]
    lines += ["2030-01-02T03:10:09.000Z [INFO]  nomad: shutting down server"] * stopped
    assert bool(audit_of({"a": lines}, tmp_path).doubt) == stopped
