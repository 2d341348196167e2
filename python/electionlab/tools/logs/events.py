"""The events that are found in server logs, with the same names for every system.

==============  ====================================================================================
kind            The member ...
==============  ====================================================================================
start, stop     starts, or is told to stop
died            dies, according to its own last words or to systemd
timeout         gives up on its leader (``peer``, if the line names it)
retry           gives up on an election and tries again
candidate       runs for election
leaderless      says that it still has no leader
won             wins the election of ``term``
leader          begins to serve as leader
acquires        announces that it leads; ``deposed`` announces that it no longer does
follower        becomes a follower
follows, lost   learns that ``peer`` leads, or stops following it
asks, asked     sends ``peer`` a vote request, or receives one from it
voted, answer   grants ``peer`` its vote, or receives the answer of ``peer``
heard           receives some other message from ``peer``
higher          learns of a higher term from ``peer``
no_quorum       steps down because no majority answers
transfer        is told to take over the leadership
removed         is removed from the cluster
late, pause     sends a heartbeat ``span`` seconds late, or notices a pause of that length
fsync           finishes a disk sync that took ``span`` seconds
silence         has had no answer from ``peer`` for ``span`` seconds
link, reached   fails to talk to ``peer`` (``detail`` has the error), or succeeds
==============  ====================================================================================

The other kinds state names and settings, or belong to a single system (see `formats`).
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator, Sequence

from electionlab.tools.logs.lines import Line, duration, split


@dataclasses.dataclass(slots=True, eq=False)
class LogEvent:
    """The event that one log line reports.

    Times are in seconds. A field is "" or 0 if its value is unknown.
    """

    kind: str
    at: float
    member: str = ""
    peer: str = ""
    term: int = 0
    span: float = 0.0
    detail: str = ""
    coarse: bool = False
    zoned: bool = True
    source: str = ""
    text: str = ""
    file: str = ""
    line: int = 0

    @property
    def wall_ns(self) -> int:
        """The time in nanoseconds since 1970."""
        return round(self.at * 1e6) * 1000


class Rule:
    """A rule that recognises one kind of log line and turns it into a `LogEvent`.

    Args:
        kind: The kind of event.
        keyword: Text that the message contains. Lines without any keyword are never parsed.
        pattern: What the message must match. Each ``<name>`` captures that attribute of the event,
            and ``~`` stands for the keyword.
        fields: For an attribute of the event, the fields of the line that may hold it.
    """

    def __init__(self, kind: str, keyword: str, pattern: str = "", **fields: str) -> None:
        self.kind, self.keyword, self.fields = kind, keyword, fields
        for name, value in _CAPTURES.items():
            pattern = re.sub(rf"(?<!\?P)<{name}>", f"(?P<{name}>{value})", pattern)
        self.pattern = pattern.replace("~", re.escape(keyword))

    def read(self, line: Line) -> LogEvent | None:
        """Returns the event that a log line reports, or None if this rule does not match."""
        if not (match := re.search(self.pattern, line.message)):
            return None
        found = match.groupdict("")
        for name, keys in self.fields.items():
            found[name] = found.get(name) or line.field(keys)
        term = found.get("term", "")
        return LogEvent(
            self.kind,
            line.at,
            found.get("member", ""),
            found.get("peer", ""),
            int(term[:18]) if term.isdecimal() else int(found.get("zxid", "0"), 16) >> 32,
            duration(found["span"]) if "span" in found else 0.0,
            found.get("detail", ""),
            line.coarse,
            line.zoned,
            line.source,
        )


_CAPTURES = {
    "member": "[0-9a-f]{1,16}", "peer": "[0-9a-f]{1,16}", "zxid": "[0-9a-f]{1,16}",
    "term": "[0-9]+", "span": "[0-9][0-9.hmµuns]*", "detail": "[^ ]+",
}  # fmt: skip


class Format:
    """The log format of one system.

    Args:
        name: The system's name.
        markers: Texts by which its logs are recognised.
        author: A pattern that finds the member who wrote a line, if the line says.
        news: A pattern that captures the term or leader named in a follower's line. A change of the
            captured text indicates a new leader.
        rules: The lines that matter.
    """

    def __init__(
        self, name: str, markers: Sequence[str], author: str, news: str, *rules: Rule
    ) -> None:
        self.name = name
        self.markers = [marker.encode() for marker in markers]
        self.news = re.compile(news.encode())
        self._author = re.compile(author)
        self.rules: dict[str, list[Rule]] = {}
        for rule in rules:
            self.rules.setdefault(rule.keyword, []).append(rule)

    def events(self, text: str, keyword: str = "", year: int = 1970) -> Iterator[LogEvent]:
        """Yields the events in a log line. If ``keyword`` is given, only its rules are tried."""
        for word in [keyword] if keyword else filter(text.__contains__, self.rules):
            if line := split(text, word, year):
                for rule in self.rules[word]:
                    if event := rule.read(line):
                        if not event.member and (author := self._author.search(text)):
                            event.member = author[1]
                        event.text = text
                        yield event

    def message(self, event: LogEvent) -> str:
        """Returns the message of an event's log line, for display.

        For a JSON line, the fields that the event was read from are appended to the message. A Java
        exception that belongs to the event is appended too.
        """
        for rule in (r for rules in self.rules.values() for r in rules if r.kind == event.kind):
            if rule.keyword in event.text and (line := split(event.text, rule.keyword, 2000)):
                keys = " ".join(rule.fields.values()).split() if line.fields else []
                fields = [f"{key}={value}" for key in keys if (value := line.field(key))]
                reason = [f"({event.detail})"] * event.detail.startswith("java")
                return " ".join([line.message, *fields, *reason])
        return event.text
