"""Logs that are cut, thinned or out of step must not yield more than happened."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.python.tools.audit.log_variants import Files, audit_of

Lines = list[tuple[float, str]]
NO_QUORUM = "[WARN]  raft: failed to contact quorum of nodes, stepping down"
RETRY = "[WARN]  raft: Election timeout reached, restarting election"


def files(**logs: Lines) -> Files:
    return {
        name: [f"2031-01-01T10:{at // 60:02.0f}:{at % 60:06.3f}Z {text}" for at, text in lines]
        for name, lines in logs.items()
    }


def changes(folder: Path, **logs: Lines) -> list[tuple[str | None, str | None]]:
    return [(change.from_, change.to) for change in audit_of(files(**logs), folder).changes]


def follows(at: float, me: str) -> Lines:
    return [(at, f'[INFO]  raft: entering follower state: follower="Node at {me} [Follower]"')]


def runs(at: float, me: str, term: int, leader: str = "") -> Lines:
    why = f"[WARN]  raft: heartbeat timeout reached, starting election: last-leader-id={leader}"
    state = f'[INFO]  raft: entering candidate state: node="Node at {me} [Candidate]" term={term}'
    return [(at, RETRY if leader == "retry" else why), (at, state)]


def wins(at: float, term: int) -> Lines:
    return [(at, f"[INFO]  raft: election won: term={term} tally=2")]


@pytest.mark.parametrize(
    ("log_term", "expected"), [(7, [("a", "b")]), (9, [("a", None), (None, "b")])]
)
def test_the_winners_last_entry_shows_if_anybody_led_in_between(
    log_term: int, expected: object, tmp_path: Path
) -> None:
    vote = f"a [logterm: 7, index: 5, vote: 0] cast MsgVote for b [logterm: {log_term}, index: 6]"
    a = [
        (0.0, "a became leader at term 7"),
        (9, "a stepped down to follower since quorum is not active"),
        (9, "a became follower at term 7"),
        (9, "raft.node: a lost leader a at term 7"),
        (30, "a [term: 7] received a MsgVote message with higher term from b [term: 13]"),
        (30, "a became follower at term 13"),
        (30, f"{vote} at term 13"),
        (30.1, "raft.node: a elected leader b at term 13"),
    ]
    assert changes(tmp_path, a=a)[1:] == expected


def test_a_follower_that_missed_a_leader_does_not_name_the_one_before(tmp_path: Path) -> None:
    a = [
        (0.0, "raft.node: a elected leader b at term 2"),
        (9, "a is starting a new election at term 2"),
        (9, "a became candidate at term 3"),
        (9, "raft.node: a lost leader b at term 3"),
        (10, "a [term: 3] received a MsgVote message with higher term from b [term: 5]"),
        (10, "a became follower at term 5"),
        (
            10,
            "a [logterm: 2, index: 5, vote: 0] cast MsgVote for b [logterm: 4, index: 6] at term 5",
        ),
        (10.1, "raft.node: a elected leader b at term 5"),
    ]
    assert changes(tmp_path, a=a)[-1] == (None, "b")


def test_a_wrong_clock_does_not_split_a_change_in_two(tmp_path: Path) -> None:
    a = [*runs(0, "a", 2), *wins(0.1, 2), (5, NO_QUORUM), *follows(5, "a")]
    b = [*runs(40, "b", 3, "a"), *runs(41, "b", 4, "retry"), *wins(41.1, 4)]
    assert changes(tmp_path, a=a, b=b) == [("a", "b")]


def test_a_wrong_clock_does_not_list_a_loss_twice(tmp_path: Path) -> None:
    a = [(0.0, NO_QUORUM), *follows(0, "a"), *runs(2, "a", 8)]
    refused = '[ERROR] raft: failed to make requestVote RPC: target="{Voter a a:1}" error="refused"'
    b = [*runs(40, "b", 8, "a"), (40.1, refused)]
    assert changes(tmp_path, a=a, b=b) == [("a", None)]


@pytest.mark.parametrize(("step", "cause"), [(0.08, "unknown"), (0.001, "disrupted")])
def test_rapid_vote_requests_may_come_from_too_short_a_timeout(
    step: float, cause: str, tmp_path: Path
) -> None:
    lines = [(at, "[ERROR] raft: failed to heartbeat to: peer=b:1 error=EOF") for at in (0, 1.0)]
    lines += [(2, '[ERROR] raft: peer has newer term, stopping replication: peer="{Voter b b:1}"')]
    rejects = "[WARN]  raft: rejecting vote request since our last index is greater: candidate=b:1"
    lines += [(2.1 + n * step, rejects) for n in range(8)]
    assert [c.cause for c in audit_of(files(a=lines), tmp_path).changes] == [cause]


def test_failed_heartbeats_do_not_prove_that_their_sender_leads(tmp_path: Path) -> None:
    line = "[ERROR] raft: failed to heartbeat to: peer=b:1 error=EOF"
    assert audit_of(files(a=[(0, line)]), tmp_path).doubt


@pytest.mark.parametrize(("dropped", "count"), [(True, 0), (False, 1)])
def test_followers_that_zookeepers_leader_dropped_do_not_prove_its_loss(
    dropped: bool, count: int, tmp_path: Path
) -> None:
    drops = "[myid:2] - WARN Closing connection to peer due to transaction timeout."
    lines = [(at, drops) for at in (0.0, 3.0)] * dropped
    lines += [(n, f"[myid:{n}] - WARN Exception when following the leader") for n in (1, 4)]
    assert len(changes(tmp_path, all=sorted(lines))) == count


@pytest.mark.parametrize(
    ("then", "successor"), [("Peer state changed: leading - broadcast", "2"), ("LOOKING", None)]
)
def test_a_zookeeper_server_that_nobody_joined_is_no_successor(
    then: str, successor: str | None, tmp_path: Path
) -> None:
    lines = [(0.0, f"[myid:{n}] - Exception when following the leader") for n in (1, 2)]
    lines += [(1, "[myid:2] - LEADING"), (1, "[myid:2] - LEADING - LEADER ELECTION TOOK - 9 MS")]
    assert changes(tmp_path, all=[*lines, (5, f"[myid:2] - {then}")]) == [(None, successor)]


@pytest.mark.parametrize(
    "line",
    [
        "WARN: a stepped down to follower since quorum is not active",
        "W | wal: sync duration of 3.2s, expected less than 1s",
        "a [logterm: 4, index: 6, vote: 0] ignored MsgPreVote from b [logterm: 4, index: 5] "
        "at term 4: lease is not expired",
    ],
)
def test_one_line_of_etcd_is_recognised(line: str, tmp_path: Path) -> None:
    assert audit_of(files(a=[(0, line)]), tmp_path).files[0].understood == 1


def test_a_member_that_mentions_three_peers_is_not_a_mixed_log(tmp_path: Path) -> None:
    rejects = "[WARN]  raft: rejecting vote request since we have a leader: from={}:1"
    assert not changes(tmp_path, a=[(n, rejects.format(peer)) for n, peer in enumerate("bcd")])


def test_a_log_that_ends_during_a_start_does_not_shrink_the_cluster(tmp_path: Path) -> None:
    lines = [(0.0, "a switched to configuration voters=(10 11 12)")]
    lines += [(0, "a became follower at term 2"), (9, "newRaft a [peers: [], term: 2, commit: 9]")]
    lines += [(9, "a switched to configuration voters=(10)")]
    assert "2 of 3 members" in " ".join(audit_of(files(a=lines), tmp_path).notes)
