"""The rig reads roles from logs. The messages here were written by real servers."""

from __future__ import annotations

import pytest

from bench.servers import logs

ETCD = {
    "98 became follower at term 1": ("follower", 0, 1),
    "raft.node: 98 elected leader 6c at term 2": ("follower", 2, 2),
    "raft.node: 98 lost leader 6c at term 2": ("follower", 0, 2),
    "98 became pre-candidate at term 2": ("candidate", 0, 2),
    "98 became candidate at term 3": ("candidate", 0, 3),
    "98 became leader at term 3": ("leader", 1, 3),
    "raft.node: 98 elected leader 98 at term 3": None,
    "98 became follower at term 10": ("follower", 0, 10),
    "raft.node: 98 changed leader from 98 to 6c at term 10": ("follower", 2, 10),
}
HASHICORP = {
    'entering candidate state: node="Node at 127.0.0.1:1 [Candidate]" term=3': ("candidate", 0, 3),
    "election won: term=4 tally=2": ("candidate", 0, 4),
    'entering leader state: leader="Node at 127.0.0.1:1 [Leader]"': ("leader", 1, 4),
    'entering follower state: follower="Node at 127.0.0.1:1 [Follower]"': ("follower", 0, 4),
}
ZOOKEEPER = {
    "binding to port /127.0.0.1:2181": None,
    "LOOKING": ("candidate", 0, 0),
    "FOLLOWING - LEADER ELECTION TOOK - 767 MS": ("follower", 0, 0),
    "Successfully connected to leader, using address: /127.0.0.1:2888": ("follower", 2, 0),
    "Set the current epoch to 1": ("follower", 2, 1),
    "Peer state changed: looking": ("candidate", 0, 1),
    "LEADING - LEADER ELECTION TOOK - 2118 MS": None,
    "Peer state changed: leading - synchronization": None,
    "Have quorum of supporters, sids: [[1, 2]]; starting up and setting last processed zxid: "
    "0x1a00000000": ("candidate", 0, 26),
    "Peer state changed: leading - broadcast": ("leader", 1, 26),
}


@pytest.mark.parametrize(
    ("patterns", "layout", "roles"),
    [
        (logs.ETCD, '{"level":"info","ts":"2026-12-25T06:26:34.512377Z","msg":"%s"}', ETCD),
        (logs.HASHICORP, "2026-12-25T06:33:37.391Z [INFO]  raft: %s", HASHICORP),
        (logs.ZOOKEEPER, "2026-12-25 06:26:38,721 [myid:1] - INFO  [main] - %s", ZOOKEEPER),
    ],
    ids=["etcd", "hashicorp", "zookeeper"],
)
def test_each_line_gives_the_role_the_leader_and_the_epoch(
    patterns: logs.Patterns, layout: str, roles: dict[str, tuple[str, int, int] | None]
) -> None:
    before, members = logs.RoleObservation(0, "follower", 0, 0), {"98": 1, "6c": 2, "2888": 2}
    for message, expected in roles.items():
        event = logs.event_in((layout % message).encode(), patterns)
        seen = event and logs.observation_of(event, before, 1, members.get(event.peer, 0))
        assert (seen and (seen.role, seen.leader, seen.epoch)) == expected, message
        before = seen or before


@pytest.mark.parametrize(
    "time",
    [
        "2026-12-18T15:36:11.693Z",
        "2026-12-18 15:36:11,693",
        "2026-12-18T10:36:11.693-0500",
        "2026-12-18T10:36:11.693-05:00",
        "2026-12-18T21:06:11.693000+0530",
    ],
)
def test_one_instant_parses_equally_in_several_time_zones(time: str) -> None:
    line = f'{{"ts":"{time}","msg":"1f became follower at term 3"}}'.encode()
    expected = logs.LogEvent("follower", 1_797_608_171_693_000_000, "", 3)
    assert logs.event_in(line, logs.ETCD) == expected


@pytest.mark.parametrize("time", [b"\xff", b"2026-13-18T15:36:11.693Z"])
def test_a_line_without_a_valid_time_has_no_event(time: bytes) -> None:
    assert logs.event_in(time + b" 1f became leader at term 3", logs.ETCD) is None


def test_zookeeper_reports_when_a_session_expires() -> None:
    line = (
        b"2026-01-01 00:00:01,250 [myid:] - INFO  [SessionTracker:o.a.z.s.ZooKeeperServer@643] - "
        b"Expiring session 0x100000000000001, timeout of 10000ms exceeded"
    )
    expected = logs.LogEvent("session_expired", 1_767_225_601_250_000_000, "", 0)
    assert logs.event_in(line, logs.ZOOKEEPER) == expected
