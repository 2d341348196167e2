"""Divides a text log into clusters, and finds the members of each.

One ``go test`` of MIT 6.5840 runs many clusters of different sizes. Its tester starts a cluster
before it prints the test's title, and the servers that it has killed go on printing.
"""

from __future__ import annotations

import re

from electionlab.tools.conform.record import NOBODY, RaftEvent

#: Another goroutine's output may precede the tester's on the same line.
_MARK = re.compile(
    r"(?P<title>Test(?: \(\w+\))?: (?=.*\.\.\.$)|^Test(?: \(\w+\))?: )"
    r"|\.\.\. Passed --|--- (?:FAIL|PASS): |=== RUN "
)
#: Only so many characters at the end of a line are searched.
_LONGEST_MARK = 300


def split_line(text: str) -> tuple[str, str]:
    """Returns what precedes the tester's output in a line, and "title", "end" or ""."""
    if "Test" in text or "Passed" in text:
        found = _MARK.search(text, max(0, len(text) - _LONGEST_MARK))
        if found:
            return text[: found.start()].rstrip(), "title" if found["title"] else "end"
    return text, ""


class Clusters:
    """Collects the events of a text log, and puts a "reset" event between its clusters.

    Attributes:
        leftovers: The events of killed servers, which belong to no cluster.
        tested: Whether the log has any of the tester's lines.
    """

    def __init__(self) -> None:
        self.events: list[RaftEvent] = []
        self.leftovers: list[RaftEvent] = []
        self.tested = False
        self._first = 0  # the index of the current cluster's first event
        self._titled = self._ended = False

    def reset(self, line: int, keep: int = 0) -> None:
        """Begins a new cluster, which takes over the last ``keep`` events."""
        place = len(self.events) - keep
        if keep:
            line = self.events[place].line - 1
        self.events.insert(place, RaftEvent(line, NOBODY, "reset"))
        self._first, self._titled = place + 1, False

    def mark(self, line: int, mark: str) -> None:
        """Handles a line of the tester, for which `split_line` has returned ``mark``."""
        self.tested = True
        if mark == "end":
            self.reset(line)
            self._ended = True
            return
        current = self.events[self._first :]
        starts = {e.server: e.line for e in reversed(current) if e.kind == "restart"}
        if self._ended:
            if starts:
                old = {e for e in current if e.line < starts.get(e.server, e.line + 1)}
                self.leftovers += [e for e in current if e in old]
                self.events[self._first :] = [e for e in current if e not in old]
        elif self._titled or (not starts and any(e.role == "leader" or e.message for e in current)):
            # The end of the previous test is not in the log, so only the starts reveal it.
            starts_only = (n for n, e in enumerate(reversed(current)) if e.kind != "restart")
            self.reset(line, keep=next(starts_only, 0))
        self._titled, self._ended = True, False


def members(events: list[RaftEvent]) -> set[str]:
    """Returns a cluster's members if its start lines show all of them, and otherwise no server.

    They must all start before the first election is won, and no other server may take part. Fewer
    than three servers, or a hole in their numbers, suggest that some machine's log is missing.
    """
    started: set[str] = set()
    involved: set[str] = set()
    elected = False
    for e in events:
        elected |= e.role == "leader"
        if e.kind == "restart" and not elected:
            started.add(e.server)
        if e.kind == "restart":
            involved.add(e.server)
        if e.message:
            involved.update((e.message.sender, e.message.receiver))
        involved.update([e.vote] if e.vote else (), e.counted)
    if len(started) < 3 or involved - started:
        return set()
    if all(name.isascii() and name.isdecimal() for name in started):
        numbers = sorted(map(int, started))
        if numbers[0] > 1 or numbers[-1] - numbers[0] >= len(numbers):
            return set()
    return started
