"""Finds the election-related events in a server log of any size.

To save time, whole blocks of the file are searched for keywords, so most lines are never parsed. To
save memory, some repeated lines are dropped. For example, a server may complain about a dead peer
thousands of times between two leader changes, and only the first and last complaints are kept.
"""

from __future__ import annotations

import collections
import dataclasses
import itertools
import re
import time
from collections.abc import Iterable, Iterator

from electionlab._util.untrusted import UntrustedFileError
from electionlab.tools.logs.events import Format, Kind, LogEvent
from electionlab.tools.logs.exports import without_csv
from electionlab.tools.logs.formats import FORMATS, ZOOKEEPER
from electionlab.tools.logs.leases import LeaseLog
from electionlab.tools.logs.lines import duration, first_time, flaw, outline

#: If many log lines contain the same keyword, the scanner keeps only the first `KEPT` and the last
#: `KEPT` of them. It starts counting again when the server starts or the leader changes.
KEPT = 200
_TURNING_POINTS = {Kind.FOLLOWS, Kind.FOLLOWER, Kind.START}
#: Each restart or change of role resets the count of repeated lines (see `KEPT`). This is the
#: maximum number of such resets between two leader changes. It limits memory use if a member
#: restarts endlessly.
_MAX_TURNS = 20
_STALL_KINDS = {Kind.FSYNC, Kind.LATE, Kind.PAUSE}
_STALL_LENGTH = re.compile(
    rb"(?:took|exceeded-duration|timeout for|duration of|approximately)\W{1,6}(\d[\d.hmnus]*)"
)
_LONGEST_LINE = 8000
#: Unreadable lines are counted only up to this number per file, which limits memory use.
MAX_UNREAD = 100_000
_YEAR = re.compile(rb"(2\d\d\d)[-/]\d\d[-/]\d\d[T ]\d\d:")
_EXCEPTION = re.compile(r"\bjavax?\.[\w.]{1,80}(?:Exception|Error)[^\"\\]{0,200}")

#: A log line that contains a keyword. The fields are the line number, the keyword, the line and the
#: text after the line. The last field is empty except in ZooKeeper logs, where the next line may
#: name a Java exception.
_Hit = tuple[int, str, bytes, bytes]


@dataclasses.dataclass
class Log:
    """The events found in one log file, grouped by log format."""

    name: str
    events: dict[Format, list[LogEvent]] = dataclasses.field(default_factory=dict)
    began: float = 0.0
    empty: bool = True
    damage: str = ""
    #: The kinds of event of which lines may have been dropped.
    thinned: set[Kind] = dataclasses.field(default_factory=set)
    lines: int = 0
    #: The numbers of the lines that have a keyword but could not be read, and the reason for each.
    unread: dict[int, str] = dataclasses.field(default_factory=dict)
    #: How many lines were dropped because they repeat others.
    repeated: int = 0
    #: The lines of Kubernetes controllers about their leases.
    leases: LeaseLog = dataclasses.field(default_factory=LeaseLog)

    @property
    def recognised(self) -> bool:
        """Whether the file is in one of the known formats."""
        return bool(self.events or self.leases.count)


def scan(name: str, blocks: Iterable[bytes]) -> Log:
    """Reads a log, given as blocks of whole lines. A damaged file is read as far as possible."""
    log, lines = Log(name), 1
    scanners: dict[Format, _Scanner] = {}
    try:
        for block in without_csv(blocks):
            log.began = log.began or first_time(block[:10_000].decode(errors="replace"))
            log.empty = log.empty and not block.strip()
            if lines < 100_000 or not scanners:
                for form in FORMATS:
                    if form not in scanners and any(mark in block for mark in form.markers):
                        scanners[form] = _Scanner(form, name)
            outlined = outline(block)
            for scanner in scanners.values():
                scanner.read(block, outlined, lines)
            log.leases.read(block, outlined, lines)
            lines += block.count(b"\n")
    except UntrustedFileError as error:
        log.damage = str(error)
    log.events = {form: scanner.finish() for form, scanner in scanners.items()}
    log.thinned = {kind for scanner in scanners.values() for kind in scanner.thinned}
    log.lines = lines - 1
    for scanner in scanners.values():
        log.unread |= scanner.unread
        log.repeated += scanner.repeated
    return log


class _Scanner:
    def __init__(self, form: Format, name: str) -> None:
        self._form, self._name = form, name
        self._year = time.gmtime().tm_year
        self._events: list[LogEvent] = []
        self._seen_line_hashes: set[int] = set()
        self._repeats_in_a_row = 0
        self._keyword_counts: dict[str, int] = collections.defaultdict(int)
        self._held_lines: dict[str, collections.deque[_Hit]] = collections.defaultdict(
            lambda: collections.deque(maxlen=KEPT)
        )
        (
            self._turning_keywords,
            self._winning_keywords,
            self._leader_keywords,
            self._stall_keywords,
        ) = (
            {word for word, rules in form.rules.items() if kinds & {rule.kind for rule in rules}}
            for kinds in (_TURNING_POINTS, {Kind.WON}, {Kind.FOLLOWS, Kind.TIMEOUT}, _STALL_KINDS)
        )
        self._turns = 0
        self.thinned: set[Kind] = set()
        self._longest_stalls: dict[str, tuple[float, _Hit]] = {}
        self._last_named_leaders: dict[str, bytes] = {}
        self.unread: dict[int, str] = {}
        self.repeated, self._last_dropped_line = 0, 0

    def read(self, block: bytes, outlined: bytes, first_line: int) -> None:
        if year := _YEAR.search(block, 0, 100_000):
            self._year = int(year[1])
        for hit in self._find_hits(block, outlined, first_line):
            word = hit[1]
            new_leader = word in self._winning_keywords or (
                word in self._leader_keywords and self._is_news(hit)
            )
            if new_leader or (word in self._turning_keywords and self._turns < _MAX_TURNS):
                self._turns = 0 if new_leader else self._turns + 1
                if self._parse_line(*hit):
                    self._parse_held_lines()
            elif self._keyword_counts[word] < KEPT:
                self._keyword_counts[word] += 1
                self._parse_line(*hit)
            else:
                held = self._held_lines[word]
                if len(held) == KEPT:
                    self._note_repeated_line(held[0][0])
                    if word in self._stall_keywords:
                        self._keep_if_longest(held[0])
                held.append(hit)

    def finish(self) -> list[LogEvent]:
        self._parse_held_lines()
        events = sorted(self._events, key=lambda event: event.line)
        steps = [b.at < a.at for a, b in itertools.pairwise(events) if a.at != b.at]
        # If the times mostly decrease, the log is in reverse order, as `journalctl -r` prints it.
        newest_first = sum(steps) > 2 + 0.75 * len(steps)
        if newest_first:
            events.sort(key=lambda event: -event.line)
        return events

    def _find_hits(self, block: bytes, outlined: bytes, number: int) -> Iterator[_Hit]:
        found = []
        for word in self._form.rules:
            needle, end = word.encode(), 0
            if outline(needle) not in outlined:
                continue
            while (at := block.find(needle, end)) >= 0:
                end = block.find(b"\n", at)
                found.append((block.rfind(b"\n", 0, at) + 1, end, word))
        before, java = 0, self._form is ZOOKEEPER
        for start, end, word in sorted(found):
            number += block.count(b"\n", before, start)
            before = start
            if end - start <= _LONGEST_LINE:
                yield number, word, block[start:end], block[end + 1 : end + 400] if java else b""
            else:
                self._note_unread_line(number, "too long")

    def _note_unread_line(self, number: int, reason: str) -> None:
        if len(self.unread) < MAX_UNREAD:
            self.unread[number] = reason

    def _note_repeated_line(self, number: int) -> None:
        self.repeated += number != self._last_dropped_line  # a line may have several keywords
        self._last_dropped_line = number

    def _is_news(self, hit: _Hit) -> bool:
        """Whether this log line names a different leader than the previous line of its kind."""
        _, word, line, _ = hit
        found = self._form.news.search(line)
        if not found or self._last_named_leaders.get(word) == found[1]:
            return False
        self._last_named_leaders[word] = found[1]
        return True

    def _keep_if_longest(self, hit: _Hit) -> None:
        """Saves the longest stall among the lines that are dropped, without parsing them."""
        found = _STALL_LENGTH.search(hit[2])
        length = duration(found[1].decode(errors="replace")) if found else 0.0
        if length > self._longest_stalls.get(hit[1], (0.0,))[0]:
            self._longest_stalls[hit[1]] = (length, hit)

    def _parse_held_lines(self) -> None:
        for _, hit in self._longest_stalls.values():
            self._parse_line(*hit)
        self._longest_stalls.clear()
        for word, hits in self._held_lines.items():
            if len(hits) == KEPT:
                self.thinned.update(rule.kind for rule in self._form.rules[word])
            for hit in hits:
                self._parse_line(*hit)
        self._held_lines.clear()
        self._keyword_counts.clear()

    def _parse_line(self, number: int, word: str, line: bytes, following: bytes) -> bool:
        """Parses a line, stores its events, and returns whether there were any."""
        # Skip duplicate log lines, which appear when part of a log was exported twice. A few
        # duplicates may be real events, because two members can write identical lines. So start
        # skipping only after ten duplicates in a row.
        key = hash((word, line))
        self._repeats_in_a_row += key in self._seen_line_hashes
        if key in self._seen_line_hashes and self._repeats_in_a_row > 10:
            self._note_repeated_line(number)
            return False
        text = line.decode(errors="replace").strip()
        events = list(self._form.events(text, word, self._year))
        wanted = (re.search(rule.pattern, text) for rule in self._form.rules[word])
        if not events and any(wanted) and (why := flaw(text, word)):
            self._note_unread_line(number, why)
        for event in events:
            event.file, event.line = self._name, number
            # Java prints the reason for a failure on the next line.
            reason = _EXCEPTION.search(following.partition(b"\n")[0].decode(errors="replace"))
            if reason and not event.detail:
                event.detail = reason[0].strip()
        if events and key not in self._seen_line_hashes:
            self._seen_line_hashes.add(key)
            self._repeats_in_a_row = 0
        self._events += events
        return bool(events)
