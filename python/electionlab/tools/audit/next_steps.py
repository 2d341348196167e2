"""Derives what an operator should do next from the causes and the warning signs."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Iterator, Sequence

from electionlab.tools.audit.changes import Change, Leaderless
from electionlab.tools.audit.timeline import name_members
from electionlab.tools.audit.warning_signs import WarningSign

#: Where to look after each cause. A test keeps the table in the operators' guide equal to this.
WHERE_TO_LOOK = {
    "killed": "the kernel's OOM messages, liveness probes, reboots",
    "stopped": "deployments, upgrades, node drains",
    "exited": "the exit status in systemd or Kubernetes, OOM messages, deployments",
    "paused": "CPU limits, steal time, swapping, VM snapshots, garbage collection",
    "disk": "fsync latency, backups, IOPS limits",
    "transferred": "maintenance scripts, membership changes",
    "isolated": "the network, firewalls, proxies",
    "oneway": "firewall rules, asymmetric routes",
    "unreachable": "the old leader's own log, then its host and its network",
    "no_majority": "the followers' logs, then the network between them and the old leader",
    "quorum": "the members that the entry names",
    "disrupted": "the link of the member that deposed the leader, and whether PreVote is on",
    "timeout": "round trips, and the timeout that `electionlab advise` recommends for them",
}
#: The causes whose fault does not lie with the old leader.
_CAUSES_OUTSIDE_LEADER = ("no_majority", "quorum", "disrupted", "timeout")


def next_steps(
    changes: Sequence[Change], signs: Sequence[WarningSign], search: Leaderless | None
) -> Iterator[str]:
    """Yields one sentence per thing to do."""
    if search and search.certain:
        yield (
            "Check now whether the cluster has a leader. It can elect one only when a majority of "
            "its members is running and can reach each other."
        )
    elif search or (changes and not changes[-1].to):
        yield "Add the lines that follow, at level INFO, to see whether a leader was elected."
    if any(change.all_down for change in changes):
        yield (
            "The members were down together, so check what they share: power, hosts, storage, or "
            "a deployment that restarts them all at once."
        )
    for cause in dict.fromkeys(change.cause for change in changes if change.cause != "unknown"):
        who = _name_known_members(
            c.from_ for c in changes if c.cause == cause and cause not in _CAUSES_OUTSIDE_LEADER
        )
        yield f"For the cause {cause}{who and f' ({who})'}, check {WHERE_TO_LOOK[cause]}."
    yield from _steps_for_signs(changes, signs)


def _steps_for_signs(changes: Sequence[Change], signs: Sequence[WarningSign]) -> Iterator[str]:
    """Yields the steps for the warning signs that no leader change accounts for."""
    open_signs = [sign for sign in signs if not _is_explained(sign, changes)]

    def reporting(kind: str) -> set[str]:
        return {sign.member or "a member" for sign in open_signs if sign.kind == kind}

    def peers(kind: str) -> set[str]:
        return {peer for sign in open_signs if sign.kind == kind for peer in sign.peers}

    slow = reporting("slow_sync")
    if who := _name_known_members(slow):
        yield (
            f"Disk syncs were slow on {who}, so check {WHERE_TO_LOOK['disk']}. Writes stall "
            "while a majority waits for its disks, even if the leader stays."
        )
    if who := _name_known_members(reporting("late_heartbeat") - slow):
        yield f"Heartbeats were late on {who}, so check fsync latency and CPU limits."
    if who := _name_known_members(reporting("pause")):
        yield f"The process paused on {who}, so check {WHERE_TO_LOOK['paused']}."
    lost = peers("lost_peer")
    if who := _name_known_members(lost):
        yield (
            f"Contact with {who} was lost. Unless a start or stop explains that, check "
            f"{WHERE_TO_LOOK['isolated']}."
        )
    if who := _name_known_members(peers("rejected_vote") - lost):
        yield (
            f"Vote requests from {who} were rejected. A member asks for votes when it misses the "
            "leader's heartbeats, so check the leader's load and the link to it."
        )


def _is_explained(sign: WarningSign, changes: Sequence[Change]) -> bool:
    """Whether both the first and the last line of a sign belong to a leader change."""
    margin_ms = 60_000
    if sign.longest_ms:
        # A stall belongs only to a change that it caused. It is logged when it ends.
        changes = [c for c in changes if c.from_ == sign.member and c.cause in ("disk", "paused")]
        margin_ms = sign.longest_ms + 1000

    def belongs(at: datetime.datetime, change: Change) -> bool:
        after_ms = (at - change.at).total_seconds() * 1e3
        return -margin_ms - (change.without_leader_ms or 0) < after_ms < margin_ms

    return all(any(belongs(at, change) for change in changes) for at in (sign.first, sign.last))


def _name_known_members(names: Iterable[str | None]) -> str:
    known = sorted({name for name in names if name})
    return name_members(known)
