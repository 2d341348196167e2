"""Derives the roles of real servers from the events in their logs."""

from __future__ import annotations

import dataclasses

from electionlab.tools.logs.events import Kind, LogEvent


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


def observation_of(
    event: LogEvent, before: RoleObservation, node: int, peer: int
) -> RoleObservation | None:
    """Returns a member's role, leader and epoch after a log event.

    Returns None if the event says nothing about them. ``node`` is the member's number. ``peer`` is
    the number of the other member that the event mentions, or 0.
    """
    role, leader = before.role, before.leader
    if event.kind in {Kind.FOLLOWER, Kind.CANDIDATE, Kind.LEADER}:
        role, leader = event.kind.value, node if event.kind == Kind.LEADER else peer
    elif event.kind == Kind.LOST and role != "leader":
        leader = 0
    elif event.kind in {Kind.FOLLOWS, Kind.CONNECTED} and role != "leader":
        leader = peer or leader
    elif event.kind not in {Kind.WON, Kind.EPOCH}:
        return None
    return RoleObservation(event.wall_ns, role, leader, event.term or before.epoch)
