"""Derives the roles of the rig's servers from their logs, in the formats that the rig asks for."""

from __future__ import annotations

import dataclasses
import datetime
import re
from collections.abc import Mapping

#: For each kind of event, the pattern of its log line. The groups "peer", "epoch" and "zxid" are
#: read if a pattern has them.
Patterns = Mapping[str, str]

_TERM = r"(?P<epoch>\d{1,18})"
ETCD: Patterns = {
    "follower": f" became follower at term {_TERM}",
    "candidate": f" became (?:pre-)?candidate at term {_TERM}",
    "leader": f" became leader at term {_TERM}",
    "follows": rf" (?:elected leader|changed leader from \w+ to) (?P<peer>\w+) at term {_TERM}",
    "lost_leader": r"raft\.node: \w+ lost leader ",
}
HASHICORP: Patterns = {
    "follower": "entering follower state",
    "candidate": f"entering candidate state.* term={_TERM}",
    "leader": "entering leader state",
    "won": f"election won: term={_TERM}",
}
ZOOKEEPER: Patterns = {
    "follower": "FOLLOWING - LEADER ELECTION TOOK",
    "candidate": " - LOOKING$|Peer state changed: looking",
    "leader": "Peer state changed: leading - broadcast",
    "follows": r"connected to leader, using address: \S*:(?P<peer>\d+)",
    "won": "Have quorum of supporters.* last processed zxid: 0x(?P<zxid>[0-9a-f]{1,16})",
    "new_epoch": f"Set the current epoch to {_TERM}",
    "listens": "binding to port",
    "session_expired": "Expiring session",
}

_TIMESTAMP = re.compile(r"(2\d{3}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)[.,](\d+)([-+]\d\d:?\d\d)?")


@dataclasses.dataclass(frozen=True)
class LogEvent:
    """The event that one log line reports.

    Attributes:
        kind: The key of the pattern that matched.
        wall_ns: The time of the line, on the machine's wall clock.
        peer: The leader's id (etcd) or port (ZooKeeper), or "" if the line names no leader.
        epoch: The term or epoch, or 0 if the line states none.
    """

    kind: str
    wall_ns: int
    peer: str
    epoch: int


@dataclasses.dataclass(frozen=True)
class RoleObservation:
    """A member's role, as one line of its log reports it.

    Attributes:
        wall_ns: The time of the line, on the machine's wall clock.
        role: "follower", "candidate" or "leader".
        leader: The leader that it follows, or 0 if none is known.
        epoch: Its term or epoch.
    """

    wall_ns: int
    role: str
    leader: int
    epoch: int


def event_in(line: bytes, patterns: Patterns) -> LogEvent | None:
    """Returns a line's event, or None if the line matches no pattern or has no valid time."""
    text = line.decode(errors="replace")
    for kind, pattern in patterns.items():
        if (match := re.search(pattern, text)) and (wall_ns := _wall_ns(text)):
            found = match.groupdict()
            # The upper half of a zxid is its epoch.
            epoch = int(found["zxid"], 16) >> 32 if "zxid" in found else int(found.get("epoch", 0))
            return LogEvent(kind, wall_ns, found.get("peer", ""), epoch)
    return None


def _wall_ns(text: str) -> int | None:
    """Returns the first time in a line. It is in UTC unless it has an offset."""
    if not (stamp := _TIMESTAMP.search(text)):
        return None
    day, clock, fraction, offset = stamp.groups("Z")
    try:
        second = datetime.datetime.strptime(f"{day} {clock}{offset}", "%Y-%m-%d %H:%M:%S%z")
    except ValueError:
        return None
    return int(second.timestamp()) * 10**9 + int(fraction[:9].ljust(9, "0"))


def observation_of(
    event: LogEvent, before: RoleObservation, node: int, peer: int
) -> RoleObservation | None:
    """Returns a member's role, leader and epoch after a log event.

    Returns None if the event says nothing about them. ``node`` is the member's number. ``peer`` is
    the number of the leader that the event names, or 0.
    """
    role, leader = before.role, before.leader
    if event.kind in {"follower", "candidate", "leader"}:
        role, leader = event.kind, node if event.kind == "leader" else 0
    elif event.kind in {"follows", "lost_leader"} and role != "leader":
        leader = peer
    elif event.kind not in {"won", "new_epoch"}:
        return None
    return RoleObservation(event.wall_ns, role, leader, event.epoch or before.epoch)
