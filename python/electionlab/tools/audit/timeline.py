"""Defines `EventIndex`, a searchable list of log events, and `ClusterLog`, a cluster's logs."""

from __future__ import annotations

import bisect
import collections
import dataclasses
import math
import operator
import re
from collections.abc import Iterable, Set

from electionlab._util.text import duration, listed
from electionlab._util.untrusted import shown
from electionlab.tools.logs.events import ALL_KINDS, Format, Kind, LogEvent

time_of = operator.attrgetter("at")
_RANKS = {kind: rank for rank, kind in enumerate(Kind)}
_MEMBER_ID = re.compile(r"[0-9a-f-]{12,36}")
_CLUTTER = re.compile(
    r"^.{0,200}?(?:@\d+\] -|raft:|INFO:|WARN:| [IWEN] \|) +| \[logterm[^\]]{0,90}\]"
    r"| \w+=\{'Restore\S+ \w+\}|, message format version.*| servers=.*|^ +"
)


class EventIndex:
    """A list of log events that can be searched by kind and time.

    In the methods, the bounds ``after`` and ``before`` are exclusive. If a search for some kinds
    finds events with the same time, they come in the order in which `Kind` lists their kinds.
    """

    def __init__(self, events: Iterable[LogEvent] = ()) -> None:
        self.events = sorted(events, key=time_of)
        self._by_kind: dict[Kind, list[LogEvent]] = collections.defaultdict(list)
        for event in self.events:
            self._by_kind[event.kind].append(event)

    def all(
        self, kinds: Set[Kind], after: float = -math.inf, before: float = math.inf, peer: str = ""
    ) -> list[LogEvent]:
        """Returns the events of these kinds, optionally only those about ``peer``."""
        found = self._events_between(kinds, after, before, slice(None))
        return sorted((e for e in found if not peer or e.peer == peer), key=time_of)

    def first(
        self, kinds: Set[Kind], after: float = -math.inf, before: float = math.inf
    ) -> LogEvent | None:
        """Returns the first event of these kinds between the two times, or None."""
        return min(self._events_between(kinds, after, before, slice(1)), key=time_of, default=None)

    def last(
        self, kinds: Set[Kind], after: float = -math.inf, before: float = math.inf
    ) -> LogEvent | None:
        """Returns the last event of these kinds between the two times, or None."""
        return max(
            self._events_between(kinds, after, before, slice(-1, None)), key=time_of, default=None
        )

    def _events_between(
        self, kinds: Set[Kind], after: float, before: float, part: slice
    ) -> list[LogEvent]:
        found: list[LogEvent] = []
        if kinds is ALL_KINDS:
            lists = [self.events]
        else:
            lists = [self._by_kind[kind] for kind in sorted(kinds, key=_RANKS.__getitem__)]
        for events in lists:
            if events:
                low = bisect.bisect_right(events, after, key=time_of)
                places = range(low, bisect.bisect_left(events, before, key=time_of))[part]
                found += events[places.start : places.stop]
        return found


@dataclasses.dataclass
class ClusterLog:
    """The events from all logs of one cluster, with the cluster's members and size.

    Attributes:
        form: The log format, which identifies the system.
        logs: The events of each member whose log was given, by its id.
        unattributed: Events from a shared stream whose author is not known.
        members: The ids of all members that are mentioned.
        names: The members' names by id, where known.
        size: The number of voting members.
        notes: Warnings about the input, for the report.
        beginnings: The first time in each file.
        gaps: For each member, the periods in which its log lacks lines.
    """

    form: Format
    logs: dict[str, EventIndex]
    unattributed: EventIndex
    members: list[str]
    names: dict[str, str]
    size: int
    notes: list[str]
    beginnings: dict[str, float]
    gaps: dict[str, list[tuple[float, float]]] = dataclasses.field(default_factory=dict)

    def log(self, member: str) -> EventIndex:
        """Returns a member's log events. The result is empty if the member's log is missing."""
        return self.logs.get(member) or EventIndex()

    def all(
        self, kinds: Set[Kind], after: float = -math.inf, before: float = math.inf, peer: str = ""
    ) -> list[LogEvent]:
        """Returns the events of these kinds from all logs together, sorted by time."""
        logs = (*self.logs.values(), self.unattributed)
        return sorted((e for log in logs for e in log.all(kinds, after, before, peer)), key=time_of)

    def has_gap(self, member: str, after: float, before: float) -> bool:
        """Whether a member's log is known to lack lines between ``after`` and ``before``."""
        return any(start < before and after < end for start, end in self.gaps.get(member, ()))

    def name(self, member: str) -> str:
        """Returns a member's name, or its id if it has no name, escaped for printing."""
        return shown(self.names.get(member, member), 80)

    def short_text(self, event: LogEvent) -> str:
        """Returns an event's message for display, with member ids replaced by names.

        Boilerplate is removed, and control characters are escaped.
        """
        text = _CLUTTER.sub("", self.form.message(event))
        return shown(_MEMBER_ID.sub(lambda id: self.names.get(id[0], id[0]), text), 180)

    def called(self, *members: str) -> str:
        """Formats the names of some members for a sentence, such as "server 1 and server 2"."""
        names = sorted({self.name(member) or "the old leader" for member in members})
        return name_members(names)


def name_members(names: Iterable[str]) -> str:
    """Lists names for a sentence, in which a bare number becomes "server 1"."""
    return listed(f"server {name}" if name.isdecimal() else name for name in names)


def seconds(span: float) -> str:
    """Formats a duration that is given in seconds, like all times in a log."""
    return duration(span * 1000)
