"""Searches for a valid Raft run that fits a record with missing events.

`facts` reads each server's own lines, `history` builds the leaders' logs, and `schedule` supplies
the missing votes and acknowledgements and orders everything. Each step demands only what is true of
every allowed run, so a record that fails one of them has no explanation.
"""

from __future__ import annotations

import bisect
import contextlib
from collections.abc import Sequence

from electionlab.conformance.partial.facts import Facts, Setting
from electionlab.conformance.partial.history import History
from electionlab.conformance.partial.schedule import Schedule
from electionlab.conformance.record import RaftEvent, Record
from electionlab.conformance.rules import BrokenRuleError, OutOfStepsError, StepLimit

#: To narrow down a contradiction, first search only this many events before and after the event
#: that revealed it. That is usually enough.
_NEAR = 3000


def explain(
    record: Record, events: Sequence[RaftEvent], missing: str, budget: StepLimit
) -> list[str]:
    """Searches for a valid run that fits one cluster's events.

    Returns a sentence for each election that needs votes that the record does not show.

    Raises:
        BrokenRuleError: There is no explanation. Its line ends the shortest part of the record
            that was found to have none.
        OutOfStepsError: The budget ran out first.
    """
    search = _Search(Setting.of(record, events, missing), events, budget)
    if not search.fails(0, len(events)):
        return search.elections
    with contextlib.suppress(OutOfStepsError):
        search.narrow()
    raise search.violation()


class _Search:
    """Searches slices of a record, to find the first event that no valid Raft run explains.

    Any slice of a record is itself a record with gaps, so it can be searched on its own.
    """

    def __init__(self, setting: Setting, events: Sequence[RaftEvent], budget: StepLimit) -> None:
        self._setting, self._events, self._budget = setting, events, budget
        # The end of the shortest slice of events for which the search has failed so far.
        self._end = len(events)
        self._broken: BrokenRuleError
        self.elections: list[str] = []

    def fails(self, start: int, end: int) -> bool:
        self._budget.spend(StepLimit.PER_EVENT * (end - start))
        try:
            facts = Facts(self._setting, self._events[start:end])
            schedule = Schedule(facts, History(facts, self._budget), self._budget)
            schedule.complete()
        except BrokenRuleError as broken:
            self._end, self._broken = end, broken.with_traceback(None)
            return True
        self.elections = [sentence for _, sentence in sorted(schedule.elections.items())]
        return False

    def narrow(self) -> None:
        """Bisects for the shortest prefix of the record that no valid run explains."""
        while True:
            place = bisect.bisect(self._events, self._broken.line, key=lambda e: e.line)
            start = max(0, place - _NEAR)
            if not self.fails(start, min(self._end, place + _NEAR)):
                start = 0
            explained = start
            while self._end - explained > 1:
                middle = (explained + self._end) // 2
                if not self.fails(start, middle):
                    explained = middle
            if start == 0 or not self.fails(0, self._end - 1):
                return

    def violation(self) -> BrokenRuleError:
        e, broken = self._events[self._end - 1], self._broken
        if broken.server not in (None, e.server):
            broken.description = f"shows that server {broken.server} {broken.description}"
        if broken.earlier in (0, e.line):
            broken.earlier = broken.line
        return broken.by(e.server, e.line)
