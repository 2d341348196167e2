"""Counts the lines of a record that its reader did not understand."""

from __future__ import annotations

import dataclasses

from electionlab._util import untrusted

#: Lines are alike if their first characters differ only in digits.
_COMPARED = 48


def wording_of(text: str) -> str:
    """Returns the beginning of a text without its digits."""
    return text[:200].encode().translate(None, b"0123456789").decode()


@dataclasses.dataclass(slots=True)
class UnreadLines:
    """Similar lines that were not understood.

    Attributes:
        count: How many there are.
        line: The number of the first one.
        text: The text of the first one.
        reason: Why they were not understood.
    """

    count: int
    line: int
    text: str
    reason: str


class Unread:
    """The lines that were not understood, grouped by their wording.

    Attributes:
        doubt: Names the first line that seems to be an event, but could not be read. Such a line
            may hide a violation. It is "" if there is none.
    """

    def __init__(self) -> None:
        self.groups: dict[tuple[str, str], UnreadLines] = {}
        self.doubt = ""

    def add(self, line: int, text: str, reason: str, wording: str = "") -> None:
        """Counts a line. It is grouped by ``wording``, which by default is that of all its text."""
        key = reason, (wording or wording_of(text))[:_COMPARED]
        if key not in self.groups:
            self.groups[key] = UnreadLines(0, line, untrusted.shown(text, 200), reason)
        self.groups[key].count += 1

    def commonest(self) -> list[UnreadLines]:
        """Returns the groups, with the largest first."""
        return sorted(self.groups.values(), key=lambda group: -group.count)
