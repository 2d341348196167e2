"""Searches for a valid Raft run that fits a recording with missing events.

The search has three stages. The module `facts` checks each server's own events, `history` builds
the leaders' logs, and `schedule` adds the missing votes and acknowledgements and orders all events.
Each stage requires only what holds in every valid run. So if a stage fails, no valid run fits the
recording.
"""

from __future__ import annotations

import bisect
import contextlib
import dataclasses
from collections.abc import Iterator, Sequence

from electionlab.tools.conform.partial import blame, followers
from electionlab.tools.conform.partial.facts import Facts, Setting
from electionlab.tools.conform.partial.history import History
from electionlab.tools.conform.partial.schedule import Schedule
from electionlab.tools.conform.record import RaftEvent, Record
from electionlab.tools.conform.rules import BrokenRuleError, OutOfStepsError, StepLimit

#: After a contradiction, the search looks for the first event that it cannot explain. To save time,
#: it starts with a window of this many events on each side of the contradiction. This window is
#: usually large enough.
_NEAR = 3000


def explain(
    record: Record, events: Sequence[RaftEvent], missing: str, budget: StepLimit
) -> list[str]:
    """Searches for a valid Raft run that fits one cluster's recorded events.

    Returns one sentence for each election that the winner could have won only with votes that are
    missing from the recording.

    Raises:
        BrokenRuleError: No valid run fits. The error's line is the end of the shortest slice of
            events for which the search failed.
        OutOfStepsError: The budget ran out first.
    """
    if record.format == "text" and missing == "nothing":
        events = list(_with_leaders_terms(events))
    search = _Search(Setting.of(record, events, missing), events, budget)
    if not search.fails(0, len(events)):
        return search.elections
    with contextlib.suppress(OutOfStepsError):
        search.narrow()
    raise search.violation()


def _with_leaders_terms(events: Sequence[RaftEvent]) -> Iterator[RaftEvent]:
    """Adds the term to a leader's commits. In a complete record, it leads until a line says no."""
    leads: dict[str, int | None] = {}
    for e in events:
        term = e.term or (e.message.term if e.message else 0)
        if e.role or term > (leads.get(e.server) or 0):
            leads[e.server] = e.term if e.role == "leader" else None
        lacks = e.commit is not None and e.term is None
        yield dataclasses.replace(e, term=leads.get(e.server)) if lacks else e


class _Search:
    """Finds the first recorded event that no valid Raft run can explain.

    It repeats the search on shorter and shorter slices of the event list. This is sound because the
    search tolerates missing events, and a slice is just a recording with more events missing.
    """

    def __init__(self, setting: Setting, events: Sequence[RaftEvent], budget: StepLimit) -> None:
        self._setting, self._events, self._budget = setting, events, budget
        # The index at which the shortest known failing slice ends. A slice of the events fails if
        # no valid Raft run explains it.
        self._end = len(events)
        self._broken: BrokenRuleError
        self.elections: list[str] = []

    def fails(self, start: int, end: int) -> bool:
        self._budget.spend(StepLimit.PER_EVENT * (end - start))
        try:
            facts = Facts(self._setting, self._events[start:end])
            history = History(facts, self._budget)
            if facts.record.format == "text":
                followers.check_cuts(facts, history)
                followers.check_commits(facts, history)
            schedule = Schedule(facts, history, self._budget)
            schedule.complete()
        except BrokenRuleError as broken:
            self._end, self._broken = end, broken.with_traceback(None)
            return True
        self.elections = [sentence for _, sentence in sorted(schedule.elections.items())]
        return False

    def narrow(self) -> None:
        """Finds the first event that makes the trace impossible, using binary search."""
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
        events, broken = self._events[: self._end], self._broken
        e = events[-1]
        if broken.election and (voter := blame.forgetful_voter(broken.election, events)):
            broken = voter
            broken.also += (e.line,)
        else:
            if broken.server not in (None, e.server):
                broken.description += f", as line {e.line} of server {e.server} shows"
            broken.also += (broken.line,)
            broken.by(broken.server or e.server, e.line)
        broken.also += blame.own_lines(broken, events)
        return broken
