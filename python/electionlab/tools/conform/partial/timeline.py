"""Finds when a server could have sent a reply that is missing from the record.

A server stores its vote or new entries on disk before it replies, so it still has them after any
crash. An unrecorded reply must therefore come after the last recorded event in which the server
lacks that vote or those entries.
"""

from __future__ import annotations

import bisect
import collections
import dataclasses

from electionlab.tools.conform.record import Entry, RaftEvent, Voters


class Series:
    """The history of one number, such as a server's term, indexed by input line."""

    __slots__ = ("_lines", "values")

    def __init__(self) -> None:
        #: The recorded values, oldest first. Adding a value removes all earlier values that are
        #: greater or equal. The list therefore stays sorted, and `last_below` can use binary
        #: search.
        self.values: list[int] = []
        self._lines: list[int] = []

    def add(self, value: int | None, line: int) -> None:
        """Records the value that was seen at an input line. Does nothing if ``value`` is None."""
        if value is not None:
            values, lines = self.values, self._lines
            while values and values[-1] >= value:
                values.pop()
                lines.pop()
            values.append(value)
            lines.append(line)

    def change(self, value: int | None) -> int:
        """Returns ``value`` minus the latest value, or 0 if either is unknown."""
        return value - self.values[-1] if self.values and value is not None else 0

    def last_below(self, value: int) -> int:
        """Returns the last input line with a recorded value below ``value``, or 0 if none."""
        count = bisect.bisect_left(self.values, value)
        return self._lines[count - 1] if count else 0


@dataclasses.dataclass(slots=True)
class Campaign:
    """What the record shows about one server as candidate and as leader in one term.

    Attributes:
        ran: Its last line as candidate.
        led: Its latest event as leader.
        inherited: The length of its log when it was elected, and the line that shows it.
        voters: The configurations under which it may have won, if the record reveals them.
        rises: For each line at which it raises its commit index as leader, the new index and the
            voters that were counted (None if unknown).
    """

    ran: int = 0
    led: RaftEvent | None = None
    inherited: tuple[int, int] | None = None
    voters: set[Voters] = dataclasses.field(default_factory=set)
    lasts: Series = dataclasses.field(default_factory=Series)
    commits: Series = dataclasses.field(default_factory=Series)
    rises: dict[int, tuple[int, Voters | None]] = dataclasses.field(default_factory=dict)

    def add(self, e: RaftEvent, last: int | None, commit: int | None, changed: bool) -> None:
        """Records an event of this candidate or leader, with its log length and commit index.

        ``changed`` says that the commit index is known to have changed in this event.
        """
        electing = e.role == "candidate" or e.kind == "elected"
        if electing and last is not None:
            self.inherited = last, e.line
        if e.voters and (electing or (self.voters and not self.led)):
            self.voters.add(e.voters)
        if e.role != "candidate":
            if commit and (changed or self.commits.change(commit) > 0):
                self.rises[e.line] = commit, self._counted(e, commit)
            self.led = e
        self.lasts.add(last, e.line)
        self.commits.add(commit, e.line)

    def _counted(self, e: RaftEvent, commit: int) -> Voters | None:
        before = self.led
        if before is None or before.commit is None or before.voters != e.voters:
            return None
        # Return the voters only if they certainly applied to this commit. This event and the
        # previous event show the same voters, but the voters could have changed and changed back in
        # between. Such changes add log entries. So require that the commit includes no entry added
        # since the previous event.
        return e.voters if commit <= (before.last or 0) else None


class ServerTimeline:
    """One server's recorded terms, votes, log lengths and elections, indexed by input line.

    Args:
        last_restart: The line after which the server cannot have restarted.
        hidden_restarts: Whether restarts may be missing from the record.
        commits_are_changes: Whether an event shows a commit index only when it has just changed.

    Attributes:
        lasts_in: For each term, the lengths that the server's log had during that term.
        votes: For each term, the last line that shows each vote, including `NOBODY`.
        holds: For each term, the server's last log entry that is certainly on disk.
        repeated: The terms in which it may have run for election twice, with a crash in between.
            They are left out of ``campaigns``, because their lines may describe either attempt.
    """

    def __init__(
        self, last_restart: float, hidden_restarts: bool, commits_are_changes: bool
    ) -> None:
        self.last_restart, self._hidden_restarts = last_restart, hidden_restarts
        self._commits_are_changes = commits_are_changes
        self.events: list[RaftEvent] = []
        self.terms, self.lasts = Series(), Series()
        self.lasts_in: dict[int, Series] = collections.defaultdict(Series)
        self.votes: dict[int, dict[str, int]] = collections.defaultdict(dict)
        self.holds: dict[int, Entry] = {}
        self.campaigns: dict[int, Campaign] = collections.defaultdict(Campaign)
        self.repeated: set[int] = set()
        # The terms that the server is known to have written to disk. Each item is (term, the first
        # input line at which the term was certainly on disk).
        self._durable_terms = [(0, 0)]
        # The terms in which the server has run for election since its last restart. They may not be
        # on disk yet, so a crash may still erase them.
        self._unstored: list[int] = []
        self._commits: dict[int, int] = {}  # the server's latest commit index in each term
        self._leading: int | None = None

    def has_left(self, term: int, line: int) -> bool:
        """Whether the server has stored a term above ``term`` at or before input line ``line``."""
        later = bisect.bisect(self._durable_terms, (term + 1, 0))
        return later < len(self._durable_terms) and self._durable_terms[later][1] <= line

    def add(self, e: RaftEvent, vote: str | None, stored: bool) -> None:
        """Adds the server's next event and the vote that the event shows.

        ``stored`` says whether the server's state in this event is certainly on disk.
        """
        self.events.append(e)
        falls = self.terms.change(e.term) < 0
        if e.kind in ("crash", "restart") or falls:
            for term in self._unstored:
                if term > self._durable_terms[-1][0] and (falls or not self.campaigns[term].led):
                    self._repeats(term)
            self._unstored, self._leading = [], None
        if e.term is None:
            return
        last, end, durable = e.length, e.log_end, e.line > self.last_restart
        self.terms.add(e.term, e.line)
        if last is not None:
            self.lasts.add(last, e.line)
            self.lasts_in[e.term].add(last, e.line)
        if e.commit is not None:
            self._commits[e.term] = e.commit
        if vote is not None:
            self.votes[e.term][vote] = e.line
        if (durable or stored) and e.term > self._durable_terms[-1][0]:
            self._durable_terms.append((e.term, e.line))
        if end and (durable or (stored and e.kind == "send")):
            self.holds[e.term] = end
        goes_on = e.role is None and e.term == self._leading and not self._hidden_restarts
        if (e.role in ("candidate", "leader") or goes_on) and e.term not in self.repeated:
            self._campaign(e, e.term, last)
        if e.role is not None:
            self._leading = e.term if e.role == "leader" else None

    def _campaign(self, e: RaftEvent, term: int, last: int | None) -> None:
        if term not in self.campaigns:
            self._unstored.append(term)
        campaign, commit, m = self.campaigns[term], e.commit, e.message
        sends = m and (e.kind, m.kind) == ("send", "AppendEntries")
        if commit is None and sends and m and m.commit is not None:
            # In an electionlab trace, a message can be queued before a commit but listed after it.
            # The message's commit index is then outdated. So use the server's latest commit index
            # if it is higher.
            commit = max(m.commit, self._commits.get(term, 0))
        again = campaign.led and (e.role == "candidate" or self._leading != term)
        if again or campaign.lasts.change(last) < 0 or campaign.commits.change(commit) < 0:
            self._repeats(term)
            return
        if e.role == "candidate":
            campaign.ran = e.line
        if e.role != "candidate" or not self._hidden_restarts or term == self._durable_terms[-1][0]:
            campaign.add(e, last, commit, self._commits_are_changes)

    def _repeats(self, term: int) -> None:
        self.repeated.add(term)
        self.campaigns.pop(term, None)
