"""The result of an audit, as values, as text and as a table."""

from __future__ import annotations

import collections
import dataclasses
import importlib.util
import os
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.files import write_atomically
from electionlab._util.json_data import json_dict
from electionlab._util.optional import require
from electionlab._util.text import counted, listed
from electionlab._util.validation import path_of, whole_number
from electionlab.tools.audit.changes import (
    NO_DATE,
    Change,
    Evidence,
    Leaderless,
    Member,
    paragraph,
)
from electionlab.tools.audit.files import LogFile, how_much_was_read
from electionlab.tools.audit.html_report import report_of
from electionlab.tools.audit.lease_losses import CONTROLLERS, LeaseLoss, headline_of
from electionlab.tools.audit.outlook import NOTHING_READ, SEVERAL_LEADERS
from electionlab.tools.audit.timeline import name_members, seconds
from electionlab.tools.audit.to_trace import Views
from electionlab.tools.audit.warning_signs import WarningSign, by_member
from electionlab.traces.observed import ObservedTrace

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

_COLUMNS = ("at", "from", "to", "term", "without_leader_ms", "cause", "sentence", "evidence")
#: If there are more leader changes than this, the HTML report omits its plot, which would be
#: unreadable.
_MAX_CHANGES_DRAWN = 100
_TIMEOUT_SOURCES = {
    "given": "as given", "logged": "read from the logs", "inferred": "inferred from the logs",
}  # fmt: skip


def _bullets(title: str, texts: Iterable[str]) -> str:
    return "\n".join([title, *(line for text in texts for line in paragraph(text, "- "))])


@explained
@dataclasses.dataclass(frozen=True, repr=False)
class Audit:
    """The leader changes that `audit` found. Print it for a report.

    Attributes:
        system: "etcd", "hashicorp/raft" or "ZooKeeper". If only controllers' logs were given, it is
            "Kubernetes controllers", the timeouts are 0, and `settings_source` is "none".
        members: The members, in the order of the nodes in `trace`.
        changes: The changes, oldest first.
        election_timeout_ms: The election timeout (ZooKeeper: syncLimit ticks).
        heartbeat_ms: The heartbeat interval (ZooKeeper: tickTime).
        settings_source: Whether the timeout was "given", "logged", "inferred" or "assumed".
        files: How much of each file was read and understood.
        notes: What was missing or odd in the logs.
        leaderless: The members that were looking for a leader when their logs end, or None.
        doubt: If there are no changes, why the logs do not prove that there were none. It is "" if
            they do.
        warning_signs: The signs of trouble in each member's log, also if the leader stayed.
        next_steps: What to do next, as sentences.
        lease_losses: The leases that Kubernetes controllers lost, oldest first.
        last_lines: If there is a doubt, the last lines about elections that were understood.
    """

    system: str
    members: tuple[Member, ...]
    changes: tuple[Change, ...]
    election_timeout_ms: float
    heartbeat_ms: float
    settings_source: str
    files: tuple[LogFile, ...]
    notes: tuple[str, ...]
    leaderless: Leaderless | None
    doubt: str
    warning_signs: tuple[WarningSign, ...]
    next_steps: tuple[str, ...]
    _views: Views | None = dataclasses.field(compare=False)
    lease_losses: tuple[LeaseLoss, ...] = ()
    last_lines: tuple[Evidence, ...] = ()

    @property
    def headline(self) -> str:
        """A one-line summary of the lost leases, if any, and of what happened in the cluster."""
        if self.system == CONTROLLERS:
            return headline_of(self.lease_losses, self.doubt)
        if self.lease_losses and self.leaderless and self.leaderless.certain:
            return f"{self._cluster_headline}. {headline_of(self.lease_losses)}"
        leases = f"{headline_of(self.lease_losses)}. " if self.lease_losses else ""
        return leases + self._cluster_headline

    @property
    def _cluster_headline(self) -> str:
        """A one-line summary: an outage at the end of the logs, the changes and their causes."""
        count, search = len(self.changes), self.leaderless
        parts = []
        if search and search.certain:
            parts.append(f"NO LEADER when the logs end, for {search.length} so far")
        if count:
            causes = collections.Counter(change.cause for change in self.changes).most_common()
            by_cause = ", ".join(f"{times} {cause}" for cause, times in causes)
            lost = sum(change.to is None for change in self.changes)
            kinds = ((count - lost, "leader change"), (lost, "lost leader"))
            totals = listed(counted(n, kind) for n, kind in kinds if n)
            parts.append(f"{totals} ({by_cause})")
            if not self.changes[-1].to and not (search and search.certain):
                parts.append("found no successor")
            elif search and not search.certain:
                parts.append(f"{search.who} still looked for a leader at the end")
        elif self.doubt == SEVERAL_LEADERS:
            parts.append(self.doubt)
        elif self.doubt == NOTHING_READ:
            parts.append(f"NOTHING TO JUDGE: {self.doubt}")
        elif self.doubt and search and not parts:
            parts.append(f"found no leader for {search.who} at the end; others may have one")
        elif self.doubt and not parts:
            parts.append(f"cannot tell whether the leader changed: {self.doubt}")
        return f"{self.system}: {'; '.join(parts) or 'found no leader changes'}"

    @property
    def remarks(self) -> list[str]:
        """The report's sentences about the input, the timeout and the clocks."""
        if self.system == CONTROLLERS:
            return [how_much_was_read(self.files)]
        timeout = seconds(self.election_timeout_ms / 1e3)
        found = [how_much_was_read(self.files)]
        if self.settings_source != "assumed":
            found.append(f"Election timeout: {timeout} ({_TIMEOUT_SOURCES[self.settings_source]}).")
        elif self.changes:
            found.append(
                f"Election timeout: not found, so {timeout} is assumed (--election-timeout)."
            )
        clocks = [f"{name_members([m.name])} {m.clock}" for m in self.members if m.files]
        if len(clocks) > 1:
            found.append(f"Clock offsets: {', '.join(clocks)}.")
        return found

    def __str__(self) -> str:
        about = [self.headline, *self.remarks, *(f"Note: {note}" for note in self.notes)]
        head = "\n".join(line for text in about for line in paragraph(text, ""))
        return "\n\n".join(
            [head, *map(str, (*self.lease_losses, *self.changes)), *self._describe_ending()]
        )

    def _describe_ending(self) -> Iterator[str]:
        if self.last_lines:
            yield "\n".join(["The last lines about elections:", *map(str, self.last_lines)])
        # A sign adds nothing if it is quoted above, and occurs only once for each peer.
        quoted = {f"{line.file}:{line.line}" for line in self.last_lines}
        new = [
            sign
            for sign in self.warning_signs
            if sign.evidence_at not in quoted or sign.count > max(1, len(sign.peers))
        ]
        if signs := by_member(new):
            rows = (f"{name}: {text}" for name, texts in signs.items() for text in texts)
            yield _bullets("Warning signs:", rows)
        if self.next_steps:
            yield _bullets("What to do next:", self.next_steps)

    def __repr__(self) -> str:
        return f"<Audit of {self.headline}>"

    def to_dict(self) -> dict[str, Any]:
        """Returns the audit as the dict that ``--json`` prints."""
        return json_dict(
            {name: value for name, value in vars(self).items() if name != "_views"}
            | {
                "members": [dataclasses.asdict(member) for member in self.members],
                "files": [dataclasses.asdict(file) for file in self.files],
                "changes": [change.to_dict() for change in self.changes],
                "last_lines": [line.text for line in self.last_lines],
                "headline": self.headline,
                "leaderless": self.leaderless and self.leaderless.to_dict(),
                "warning_signs": [sign.to_dict() for sign in self.warning_signs],
                "lease_losses": [loss.to_dict() for loss in self.lease_losses],
            }
        )

    def to_frame(self) -> pd.DataFrame:
        """Returns a table with one row per leader change. Columns are named as in ``--json``."""
        require("pandas")
        import pandas as pd

        frame = pd.DataFrame([change.to_dict() for change in self.changes], columns=list(_COLUMNS))
        frame = frame.astype({"term": "Int64", "without_leader_ms": "Int64"})
        undated = frame["at"].astype(str).str.startswith(NO_DATE)
        return frame.assign(at=pd.to_datetime(frame["at"].mask(undated), utc=True))

    @property
    def _require_views(self) -> Views:
        if not self._views:
            raise ValueError("a trace or plot needs a cluster's logs, but these are controllers'")
        return self._views

    @property
    def trace(self) -> ObservedTrace:
        """A trace of the members' roles that covers all leader changes."""
        return self._require_views.trace(0, len(self.changes) - 1)

    def trace_of(self, change: int) -> ObservedTrace:
        """Returns the trace around one leader change, given by its index in `changes`."""
        index = whole_number("change", change, 0, len(self.changes) - 1)
        return self._require_views.trace(index, index)

    def plot(
        self, change: int | None = None, *, ax: Axes | None = None, size: Size | None = None
    ) -> Axes:
        """Draws the members' roles over time, and labels each leader change with its cause.

        Args:
            change: The index of the one change to draw, or None for all.
            ax: Axes to draw on, or None for a new figure.
            size: The format of a new figure: "screen" (the default), "paper" or "slide".
        """
        from electionlab.tools.audit.plot import plot_changes

        if change is None:
            title = self._cluster_headline.partition(";")[0].partition(" (")[0]
            spans = [one.without_leader_ms for one in self.changes]
            outage = self.leaderless if self.leaderless and self.leaderless.certain else None
            if outage:
                title = f"The cluster still has no leader after {outage.length}"
            elif spans and None not in spans:
                total = seconds(sum(filter(None, spans)) / 1e3)
                title = f"The cluster has no working leader for {total} in all"
            return plot_changes(self.trace, self.changes, title, outage, ax=ax, size=size)
        trace, one = self.trace_of(change), self.changes[change]
        title = f"{one.to} takes over after {one.outage} without a leader"
        if not one.to:
            title = f"{one.from_ or 'The leader'} stops leading, and no successor was found"
        return plot_changes(trace, [one], title, None, ax=ax, size=size)

    def to_html(self, path: str | os.PathLike[str]) -> None:
        """Writes the audit as one HTML page without scripts, for use in an incident report."""
        png = b""
        if 0 < len(self.changes) <= _MAX_CHANGES_DRAWN and importlib.util.find_spec("matplotlib"):
            from electionlab.tools.audit.plot import png_of

            png = png_of(self.plot, len(self.members))
        signs = by_member(self.warning_signs)
        page = report_of(
            self.headline,
            self.remarks,
            self.notes,
            png,
            self.changes,
            signs,
            self.next_steps,
            self.lease_losses,
            self.last_lines,
        )
        write_atomically(path_of("path", path), [page])

    def to_debugger(self, path: str | os.PathLike[str]) -> None:
        """Writes `trace` as an HTML debugger page.

        The page has one bookmark per leader change, labelled with the explanation of that change.
        """
        trace, captions = self.trace, {}
        times, steps = trace.columns["time_ns"], trace.columns["step"]
        for change in self.changes:
            row = times.searchsorted((change.at.timestamp() - trace.system["began"]) * 1e9 + 1e4)
            label = f"Term {change.term}" if change.term else change.time
            captions[f"{label}: {change.sentence}"] = int(steps[row - 1])
        trace.to_html(path, bookmarks=captions)
