"""Says what etcd's logs show for the time in which a Kubernetes controller lost its lease."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from electionlab._util.untrusted import shown
from electionlab.tools.audit.changes import Evidence, iso
from electionlab.tools.audit.timeline import ClusterLog, seconds
from electionlab.tools.logs.events import Kind
from electionlab.tools.logs.lines import utc
from electionlab.tools.logs.scan import Log

if TYPE_CHECKING:
    from electionlab.tools.audit.result import Audit

#: Trouble that lasts fewer seconds than this leaves time for several more attempts to renew.
_BRIEF_TROUBLE_S = 5.0
#: etcd logs a slow sync when it ends, which may be this many seconds after the lease was lost.
_LONGEST_STALL = 3600.0

#: The value of `LeaseLoss.etcd`, the length in seconds, the words and the evidence.
_Trouble = tuple[str, float, str, list[Evidence]]


class EtcdHistory:
    """The stalls and leader changes of an etcd cluster, and the periods that its logs cover.

    Attributes:
        end: The last time in the logs, in seconds since 1970, or 0 if they have no time.
    """

    def __init__(self, audit: Audit, record: ClusterLog, logs: Sequence[Log]) -> None:
        self._record, self._changes = record, audit.changes
        self._final_outage, self._doubt = audit.leaderless, audit.doubt
        self._logged_periods: list[tuple[set[str], float, float]] = []
        for log in logs:
            if log.leases.count and not log.events.get(record.form):
                continue
            authors = [member for member in audit.members if shown(log.name) in member.files]
            ahead = (authors[0].clock_offset_ms or 0) / 1e3 if len(authors) == 1 else 0
            times = [at - ahead for at in log.leases.times()] if record.form in log.events else []
            if times := times + [event.at for event in log.events.get(record.form, ())]:
                self._logged_periods.append(({a.name for a in authors}, min(times), max(times)))
        self.end = max((end for _, _, end in self._logged_periods), default=0.0)

    def during(self, start: float, end: float, *, zoned: bool) -> tuple[str, str, list[Evidence]]:
        """Returns `LeaseLoss.etcd`, its sentence and its evidence for a loss at ``end``.

        The renewals failed from ``start`` at the earliest. ``zoned`` says whether the time zone of
        the controller is known.
        """
        clocks = "This rests on the clocks of the controller and etcd agreeing"
        clocks += "." if zoned else ", and on the controller logging in UTC."
        if found := [*self._stalls_between(start, end), *self._outages_between(start, end)]:
            found.sort(key=lambda trouble: -trouble[1])
            kind, longest, _, _ = found[0]
            what = " and ".join(words for _, _, words, _ in found)
            text = f"The controller lost its lease while {what}."
            if longest < _BRIEF_TROUBLE_S:
                text += " That alone is too short for the usual renew deadline of 10 s."
            return kind, f"{text} {clocks}", [line for *_, lines in found for line in lines]
        covering = [
            names for names, low, high in self._logged_periods if low <= start and end <= high
        ]
        if not covering:
            periods = [(low, high) for _, low, high in self._logged_periods]
            text = "etcd's logs do not cover all of that time"
            if periods:
                low, high = min(periods, key=lambda period: max(period[0] - end, start - period[1]))
                text += f": the closest runs from {iso(utc(low))} to {iso(utc(high))}"
            return "not_covered", f"{text}. {clocks}", []
        text = f"Found no slow sync and no lost leader of etcd in the {seconds(end - start)} before"
        if (count := len(set().union(*covering))) < self._record.size or not count:
            text += ", but not every member's log is known to cover that time"
        if self._doubt:
            text += f". Its logs may hide a leader change ({self._doubt})"
        return "nothing", f"{text}. {clocks}", []

    def _stalls_between(self, start: float, end: float) -> list[_Trouble]:
        record = self._record
        syncs = [
            e for e in record.all({Kind.FSYNC}, start, end + _LONGEST_STALL) if e.at - e.span < end
        ]
        if not syncs:
            return []
        worst = max(syncs, key=lambda event: event.span)
        words = f"etcd's disk stalled for {seconds(worst.span)}"
        words += f" on {record.called(worst.member)}" if worst.member else ""
        if len(syncs) > 1:
            words += f" (the longest of {len(syncs)} slow syncs)"
        line = Evidence(
            utc(worst.at),
            record.name(worst.member),
            shown(worst.file),
            worst.line,
            shown(worst.text, 8000),
            record.short_text(worst),
        )
        total = sum(event.span for event in syncs if event.member == worst.member)
        return [("disk", total, words, [line])]

    def _outages_between(self, start: float, end: float) -> list[_Trouble]:
        found: list[_Trouble] = []
        for change in self._changes:
            low = high = change.at.timestamp()
            # An outage of unknown length is never called brief.
            length, words = _BRIEF_TROUBLE_S, "etcd had no leader"
            if change.without_leader_ms is not None:
                length = change.without_leader_ms / 1e3
                low, words = high - length, f"{words} for {change.outage}"
            elif change.to:
                low = min([high, *(line.at.timestamp() for line in change.evidence)])
            if low < end and start < high:
                words += f" (see its entry at {iso(change.at)})"
                found.append(("no_leader", length, words, list(change.evidence[-1:])))
        search = self._final_outage
        if search and search.certain:
            low, high = search.since.timestamp(), search.until.timestamp()
            if low < end and start < high:
                words = f"etcd had no leader, from {iso(search.since)} until its logs end"
                found.append(("no_leader", max(high - low, _BRIEF_TROUBLE_S), words, []))
        return sorted(found, key=lambda trouble: trouble[1])[-1:]
