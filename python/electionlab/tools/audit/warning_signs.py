"""Counts the signs of trouble in each member's log, whether or not the leader changed."""

from __future__ import annotations

import dataclasses
import datetime
import os
import re
from collections.abc import Iterator, Sequence
from typing import Any

from electionlab._util.json_data import json_dict
from electionlab._util.text import counted
from electionlab._util.untrusted import shown
from electionlab.tools.audit.changes import iso
from electionlab.tools.audit.timeline import ClusterLog, name_members, seconds
from electionlab.tools.logs.events import Kind, LogEvent
from electionlab.tools.logs.formats import HASHICORP
from electionlab.tools.logs.lines import utc
from electionlab.tools.logs.scan import Log

#: For each kind of warning sign: the kinds of event that show it, what one such line is called, and
#: the word before the names of the peers.
_SIGN_KINDS = {
    "slow_sync": ({Kind.FSYNC}, "slow disk sync", ""),
    "late_heartbeat": ({Kind.LATE}, "late heartbeat", ""),
    "pause": ({Kind.PAUSE}, "process pause", ""),
    "lost_peer": ({Kind.LINK, Kind.PROBE, Kind.SILENCE}, "lost-peer warning", "about"),
    "rejected_vote": ({Kind.ASKED}, "rejected vote request", "from"),
}
_REJECTED_VOTE = re.compile(r"\] (?:rejected|ignored) Msg")


@dataclasses.dataclass(frozen=True)
class WarningSign:
    """All lines of one kind in which a member reports trouble.

    Attributes:
        member: The member that wrote the lines, or "" if they do not say who wrote them.
        kind: "slow_sync", "late_heartbeat", "pause", "lost_peer" or "rejected_vote".
        count: The number of lines.
        at_least: Whether there may be more, because the log repeats them too often to read all.
        first: The time of the first line.
        last: The time of the last line.
        longest_ms: The longest sync, delay or pause, or None if the lines state none.
        peers: The members that were lost, or whose vote requests were rejected.
        evidence_at: The file and line number of the longest, or else of the first line.
    """

    member: str
    kind: str
    count: int
    at_least: bool
    first: datetime.datetime
    last: datetime.datetime
    longest_ms: int | None
    peers: tuple[str, ...]
    evidence_at: str

    def to_dict(self) -> dict[str, Any]:
        """Returns this sign as the dict that ``--json`` prints."""
        return json_dict(vars(self) | {"first": iso(self.first), "last": iso(self.last)})

    def __str__(self) -> str:
        _, noun, link = _SIGN_KINDS[self.kind]
        several = self.count > 1
        text = f"{'at least ' if self.at_least else ''}{counted(self.count, noun)}"
        if self.peers:
            text += f" {link} {name_members(self.peers)}"
        if self.longest_ms is not None:
            text += f"{', the longest' if several else ' of'} {seconds(self.longest_ms / 1e3)}"
        first, last = (iso(at)[:19].replace("T", " ") for at in (self.first, self.last))
        when = first if first == last else f"{first} to {last.removeprefix(first[:11])}"
        return f"{text} ({when}, {os.path.basename(self.evidence_at)})"


def warning_signs(record: ClusterLog, files: Sequence[Log]) -> Iterator[WarningSign]:
    """Yields each member's warning signs, and then those whose author is not known."""
    thinned = {(file.name, kind) for file in files for kind in file.thinned}
    for member in (*record.members, ""):
        log = record.log(member) if member else record.unattributed
        for kind, (events, _, about_peers) in _SIGN_KINDS.items():
            if not (lines := [e for e in log.all(events) if _is_trouble(record, e)]):
                continue
            worst = lines[0] if about_peers else max(lines, key=lambda event: event.span)
            yield WarningSign(
                member=record.name(member),
                kind=kind,
                count=len(lines),
                at_least=any((event.file, event.kind) in thinned for event in lines),
                first=utc(lines[0].at),
                last=utc(lines[-1].at),
                longest_ms=round(worst.span * 1e3) if worst.span and not about_peers else None,
                peers=tuple(sorted(map(record.name, {e.peer for e in lines} - {"", member}))),
                evidence_at=f"{shown(worst.file)}:{worst.line}",
            )


def _is_trouble(record: ClusterLog, event: LogEvent) -> bool:
    # hashicorp/raft logs a vote request only if it rejects it, and ZooKeeper never rejects one.
    return (
        event.kind != Kind.ASKED
        or record.form is HASHICORP
        or bool(_REJECTED_VOTE.search(event.text))
    )


def by_member(signs: Sequence[WarningSign]) -> dict[str, list[str]]:
    """Returns the warning signs as text under each member's name."""
    found: dict[str, list[str]] = {}
    for sign in signs:
        found.setdefault(name_members([sign.member or "unknown author"]), []).append(str(sign))
    return found
