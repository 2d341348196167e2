"""The result of an audit, as values, as text and as a table."""

from __future__ import annotations

import collections
import dataclasses
import datetime
import os
import textwrap
from typing import TYPE_CHECKING, Any

from electionlab.cluster.checks import path_of, whole_number
from electionlab.cluster.observed import ObservedTrace
from electionlab.real.audit.timeline import seconds
from electionlab.real.audit.traces import Views

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

_COLUMNS = ("at", "from", "to", "term", "without_leader_ms", "cause", "sentence", "evidence")
_SOURCES = {
    "given": "as given", "logged": "read from the logs", "inferred": "inferred from the logs",
    "assumed": "assumed; set it with --election-timeout",
}  # fmt: skip


def iso(at: datetime.datetime) -> str:
    """A time in UTC as ISO 8601, with milliseconds."""
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z")


@dataclasses.dataclass(frozen=True)
class Evidence:
    """A log line on which a conclusion rests. Control characters in it are escaped.

    Attributes:
        at: Its time, corrected for the member's clock.
        member: Who wrote it, or "" if that is not known.
        file: The file that it is in.
        line: Its number in the file, from 1.
        text: The line itself.
        message: The part of it that matters.
    """

    at: datetime.datetime
    member: str
    file: str
    line: int
    text: str
    message: str


@dataclasses.dataclass(frozen=True)
class Change:
    """One change of leader. A leader that loses its role and wins it back counts too.

    Attributes:
        at: When the new leader was elected.
        from_: The old leader, or None if the logs do not name it.
        to: The new leader.
        term: The new leader's term (ZooKeeper: epoch).
        without_leader_ms: The time from the old leader's failure to the election.
        estimated: Whether no line marks the failure, so its time was derived from the timeouts.
        cause: One of `CAUSES`.
        sentence: The cause in words. For "unknown", it says what would settle the question.
        evidence: The lines on which it rests.
        yardstick: A warning if the change took longer than a simulated failover, or "".
    """

    at: datetime.datetime
    from_: str | None
    to: str
    term: int
    without_leader_ms: int
    estimated: bool
    cause: str
    sentence: str
    evidence: tuple[Evidence, ...]
    yardstick: str

    @property
    def outage(self) -> str:
        """The time without a leader, in words."""
        return "about " * self.estimated + seconds(self.without_leader_ms / 1e3)

    def summary(self) -> dict[str, Any]:
        """The entry that ``--json`` prints."""
        entry = {name.rstrip("_"): value for name, value in vars(self).items()}
        return entry | {
            "at": iso(self.at),
            "evidence": [line.text for line in self.evidence],
            "evidence_at": [f"{line.file}:{line.line}" for line in self.evidence],
        }

    def __str__(self) -> str:
        lines = [
            f"{iso(self.at)}  {self.cause.upper()}  {self.from_ or '?'} -> {self.to}, "
            f"term {self.term}, {self.outage} without a leader",
            *_wrapped(self.sentence, "  "),
            *_wrapped(self.yardstick, "  "),
        ]
        for line in self.evidence:
            place = f"{os.path.basename(line.file)}:{line.line}"
            who = "" if line.member and place.startswith(line.member) else f"{line.member} "
            lines.append(f"    {iso(line.at)[11:-1]} {who}{place}  {line.message}")
        return "\n".join(lines)


@dataclasses.dataclass(frozen=True)
class Member:
    """A member of the cluster.

    Attributes:
        name: Its name, or its id if the logs have no name.
        id: What the log lines call it.
        files: The files that hold its log. There are none if its log is missing.
        clock_offset_ms: How far its clock is ahead of the median clock, or None if not known.
        clock_bounds_ms: The offsets that the logs allow. None means no limit on that side.
    """

    name: str
    id: str
    files: tuple[str, ...]
    clock_offset_ms: int | None
    clock_bounds_ms: tuple[int | None, int | None]

    @property
    def clock(self) -> str:
        """The offset in words."""
        offset, (low, high) = self.clock_offset_ms, self.clock_bounds_ms
        if offset is None:
            return "not known"
        text = "+" * (offset > 0) + seconds(offset / 1e3)
        if low is None or high is None:
            return f"{text} (or {'less' if low is None else 'more'})"
        error = max(offset - low, high - offset)
        return f"{text} (±{seconds(error / 1e3)})" if error else f"{text} (reference)"


@dataclasses.dataclass(frozen=True, repr=False)
class Audit:
    """The leader changes that `audit` found. Print it for a report.

    Attributes:
        system: "etcd", "hashicorp/raft" or "ZooKeeper".
        members: The members, in the order of the nodes in `trace`.
        changes: The changes, oldest first.
        election_timeout_ms: The election timeout (ZooKeeper: syncLimit ticks).
        heartbeat_ms: The heartbeat interval (ZooKeeper: tickTime).
        settings_source: Whether the timeout was "given", "logged", "inferred" or "assumed".
        crash_failover_ms: The range of 98% of simulated failovers with these settings.
        notes: What was missing or odd in the logs.
    """

    system: str
    members: tuple[Member, ...]
    changes: tuple[Change, ...]
    election_timeout_ms: float
    heartbeat_ms: float
    settings_source: str
    crash_failover_ms: tuple[int, int] | None
    notes: tuple[str, ...]
    _views: Views = dataclasses.field(compare=False)

    @property
    def headline(self) -> str:
        """The number of changes and their causes, in one line."""
        count = len(self.changes)
        causes = collections.Counter(change.cause for change in self.changes).most_common()
        listed = ", ".join(f"{times} {cause}" for cause, times in causes)
        text = f"{self.system}: {count or 'no'} leader change{'s' * (count != 1)}"
        return f"{text} ({listed})" if count else f"{text} in these logs"

    @property
    def remarks(self) -> list[str]:
        """Sentences about the settings and the clocks."""
        found = [
            f"Election timeout: {seconds(self.election_timeout_ms / 1e3)} "
            f"({_SOURCES[self.settings_source]})."
        ]
        if self.crash_failover_ms:
            low, high = (seconds(limit / 1e3) for limit in self.crash_failover_ms)
            found.append(f"In the simulation, an election after a crash takes {low} to {high}.")
        if len(clocks := [f"{m.name} {m.clock}" for m in self.members if m.files]) > 1:
            found.append(f"Clock offsets: {', '.join(clocks)}.")
        return found

    def __str__(self) -> str:
        about = [self.headline, *self.remarks, *(f"Note: {note}" for note in self.notes)]
        head = "\n".join(line for text in about for line in _wrapped(text, ""))
        return "\n\n".join([head, *map(str, self.changes)])

    def __repr__(self) -> str:
        return f"<Audit of {self.headline}>"

    def summary(self) -> dict[str, Any]:
        """The document that ``--json`` prints."""
        return {name: value for name, value in vars(self).items() if name != "_views"} | {
            "members": [dataclasses.asdict(member) for member in self.members],
            "changes": [change.summary() for change in self.changes],
        }

    def to_frame(self) -> pd.DataFrame:
        """One row per change, with the column names of ``--json``."""
        import pandas as pd

        frame = pd.DataFrame([change.summary() for change in self.changes], columns=list(_COLUMNS))
        return frame.assign(at=pd.to_datetime(frame["at"], utc=True))

    @property
    def trace(self) -> ObservedTrace:
        """The members' roles from shortly before the first change until after the last one."""
        return self._views.trace(0, len(self.changes) - 1)

    def trace_of(self, change: int) -> ObservedTrace:
        """The trace around one change, given by its index in `changes`."""
        index = whole_number("change", change, 0, len(self.changes) - 1)
        return self._views.trace(index, index)

    def plot(self, change: int | None = None, *, ax: Axes | None = None) -> Axes:
        """Draws the members' roles and the causes, for all changes or for the one of this index."""
        from electionlab.real.audit.pictures import plot_changes

        if change is None:
            total = seconds(sum(one.without_leader_ms for one in self.changes) / 1e3)
            title = f"The cluster has no working leader for {total} in all"
            return plot_changes(
                self.trace, self.changes, title if self.changes else self.headline, ax
            )
        trace, one = self.trace_of(change), self.changes[change]
        title = f"{one.to} takes over after {one.outage} without a leader"
        return plot_changes(trace, [one], title, ax)

    def to_html(self, path: str | os.PathLike[str]) -> None:
        """Writes a report as a single page without scripts, to attach to an incident."""
        from electionlab.real.audit.report import report_of

        path_of("path", path).write_text(report_of(self), encoding="utf-8")

    def to_debugger(self, path: str | os.PathLike[str]) -> None:
        """Writes the debugger's page for `trace`, with the sentence of each change as a caption."""
        trace, captions = self.trace, {}
        times, steps = trace.columns["time_ns"], trace.columns["step"]
        for change in self.changes:
            row = times.searchsorted((change.at.timestamp() - trace.system["began"]) * 1e9 + 1e4)
            captions[f"Term {change.term}: {change.sentence}"] = int(steps[row - 1])
        trace.to_html(path, bookmarks=captions)


def _wrapped(text: str, indent: str) -> list[str]:
    return textwrap.wrap(
        text, 100, initial_indent=indent, subsequent_indent="  ", break_on_hyphens=False
    )
