"""The data classes that make up an audit's result: `Change`, `Evidence` and `Member`."""

from __future__ import annotations

import dataclasses
import datetime
import os
from typing import Any

from electionlab._util.json_data import json_dict
from electionlab._util.text import wrapped
from electionlab.tools.audit.timeline import name_members, seconds
from electionlab.tools.logs.lines import UNDATED_BEFORE

#: How ISO 8601-2 writes a date that is not known.
NO_DATE = "XXXX-XX-XX"


def iso(at: datetime.datetime) -> str:
    """Formats a time in UTC as ISO 8601, with milliseconds. An unknown date is `NO_DATE`."""
    text = at.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return NO_DATE + text[10:] if at.timestamp() < UNDATED_BEFORE else text


@dataclasses.dataclass(frozen=True)
class Evidence:
    """A log line that supports the audit's conclusion, with control characters escaped.

    Attributes:
        at: The line's time, corrected for the offset of the member's clock. If the logs give no
            date, it is on an arbitrary day in the 1970s, as are all times of the audit.
        member: The member that wrote the line, or "" if that is not known.
        file: The file that contains the line.
        line: The line's number in the file, counted from 1.
        text: The line itself.
        message: The line's message without its timestamp and other boilerplate.
        coarse: Whether the line gives only whole seconds, so that the fraction of `at` is a guess.
    """

    at: datetime.datetime
    member: str
    file: str
    line: int
    text: str
    message: str
    coarse: bool = False

    @property
    def time(self) -> str:
        """The time of day, as precisely as the line gives it."""
        return iso(self.at)[11 : 19 if self.coarse else -1]

    def __str__(self) -> str:
        file = os.path.basename(self.file)
        who = "" if self.member in file else f"{self.member} "
        return f"    {self.time} {who}{file}:{self.line}  {self.message}"


@dataclasses.dataclass(frozen=True)
class Change:
    """One lost leader or won election. The re-election of the same member also counts.

    Attributes:
        at: When the new leader was elected or, if the logs show no election, when the old one was
            lost.
        from_: The old leader, or None if the logs do not name it.
        to: The new leader, or None if the logs do not name it.
        term: The new leader's term (ZooKeeper: epoch), or None if the logs do not state it.
        without_leader_ms: The time from the old leader's failure to the election, or None if the
            logs do not show it.
        estimated: Whether the time of the failure is only estimated from the timeouts, because no
            line gives it precisely.
        cause: One of `CAUSES`.
        sentence: The cause in words. For "unknown", it says what would settle the question.
        evidence: The log lines that support the cause.
        all_down: Whether all members whose logs were given were down at the same time.
    """

    at: datetime.datetime
    from_: str | None
    to: str | None
    term: int | None
    without_leader_ms: int | None
    estimated: bool
    cause: str
    sentence: str
    evidence: tuple[Evidence, ...]
    all_down: bool = False

    @property
    def time(self) -> str:
        """`at` as text, as precisely as its line gives it."""
        coarse = any(line.coarse and line.at == self.at for line in self.evidence)
        return f"{iso(self.at)[:19]}Z" if coarse else iso(self.at)

    @property
    def outage(self) -> str:
        """The time without a leader as text, such as "about 1.2 s" or "an unknown time"."""
        if self.without_leader_ms is None:
            return "an unknown time"
        return ("about " if self.estimated else "") + seconds(self.without_leader_ms / 1e3)

    @property
    def title(self) -> str:
        """The two leaders, the term and the time without a leader, as far as they are known."""
        parts = [f"{self.from_ or '?'} -> {self.to or '?'}"]
        if self.term is not None:
            parts.append(f"term {self.term}")
        if self.without_leader_ms is not None:
            parts.append(f"{self.outage} without a leader")
        return ", ".join(parts)

    def to_dict(self) -> dict[str, Any]:
        """Returns this change as the dict that ``--json`` prints."""
        entry = {name.rstrip("_"): value for name, value in vars(self).items()}
        return json_dict(
            entry
            | {
                "at": iso(self.at),
                "evidence": [line.text for line in self.evidence],
                "evidence_at": [f"{line.file}:{line.line}" for line in self.evidence],
            }
        )

    def __str__(self) -> str:
        head = f"{self.time}  {self.cause.upper()}  {self.title}"
        return "\n".join([head, *paragraph(self.sentence, "  "), *map(str, self.evidence)])


@dataclasses.dataclass(frozen=True)
class Leaderless:
    """The members that were looking for a leader when their logs end.

    Attributes:
        members: Their names.
        since: When the first of them was left without a leader.
        until: The time of the last line that shows the search.
        certain: Whether the whole cluster was without a leader: several rounds of the election had
            failed, and a majority was campaigning or down. Otherwise the logs may simply end
            early, or the other members may have a leader.
    """

    members: tuple[str, ...]
    since: datetime.datetime
    until: datetime.datetime
    certain: bool

    @property
    def who(self) -> str:
        """The members as text, such as "server 1 and server 2"."""
        return name_members(self.members)

    @property
    def length(self) -> str:
        """The time from `since` to `until` as text, such as "20.5 s"."""
        return seconds((self.until - self.since).total_seconds())

    def to_dict(self) -> dict[str, Any]:
        """Returns the dict that ``--json`` prints."""
        return json_dict(vars(self) | {"since": iso(self.since), "until": iso(self.until)})


@dataclasses.dataclass(frozen=True)
class Member:
    """A member of the cluster.

    Attributes:
        name: Its name, or its id if the logs have no name.
        id: The id by which log lines refer to the member.
        files: The files that hold its log. There are none if its log is missing.
        clock_offset_ms: How far its clock is ahead of the median clock, or None if not known.
        clock_bounds_ms: The lowest and highest clock offset that fit the logs. None means no limit
            on that side.
    """

    name: str
    id: str
    files: tuple[str, ...]
    clock_offset_ms: int | None
    clock_bounds_ms: tuple[int | None, int | None]

    @property
    def clock(self) -> str:
        """The member's clock offset and its uncertainty, as text."""
        offset, (low, high) = self.clock_offset_ms, self.clock_bounds_ms
        if offset is None:
            return "not known"
        text = ("+" if offset > 0 else "") + seconds(offset / 1e3)
        if low is None or high is None:
            return f"{text} (or {'less' if low is None else 'more'})"
        error = max(offset - low, high - offset)
        return f"{text} (±{seconds(error / 1e3)})" if error else f"{text} (reference)"


def paragraph(text: str, first: str) -> list[str]:
    """Wraps a paragraph of the report, whose first line begins with ``first``."""
    return wrapped(text, 100, first=first, indent="  ")
