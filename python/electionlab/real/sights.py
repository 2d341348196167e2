"""What the logs of real servers say about their roles."""

from __future__ import annotations

import dataclasses
import datetime


@dataclasses.dataclass(frozen=True)
class RealLeader:
    """The leader of a real cluster.

    Attributes:
        node: Its number, from 1.
        epoch: Its term (etcd) or epoch (ZooKeeper).
        at_ms: When it began to lead, in ms since the cluster's start, according to its log.
    """

    node: int
    epoch: int
    at_ms: float


@dataclasses.dataclass(frozen=True)
class Sight:
    """A line of a member's log that tells its role.

    Attributes:
        wall_ns: When, by the machine's clock.
        role: "follower", "candidate" or "leader".
        leader: Whom it follows; 0: nobody known.
        epoch: Its term or epoch.
    """

    wall_ns: int
    role: str
    leader: int
    epoch: int


def wall_ns(text: str) -> int:
    """A log's time, such as 2026-11-21T18:00:01.123Z or 2026-12-18T10:36:11.693-0500."""
    # Not fromisoformat, which wants a colon in the time zone before Python 3.11.
    fraction = ".%f" if "." in text else ""
    at = datetime.datetime.strptime(text, f"%Y-%m-%dT%H:%M:%S{fraction}%z")
    since = at - datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
    return (since // datetime.timedelta(microseconds=1)) * 1000
