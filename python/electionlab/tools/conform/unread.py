"""Counts the lines of a record that its reader did not understand."""

from __future__ import annotations

import dataclasses

from electionlab._util import untrusted

#: Lines are alike if their first characters differ only in digits.
_COMPARED_CHARACTERS = 48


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
    """The lines that were not understood, grouped by their wording."""

    def __init__(self) -> None:
        self.groups: dict[tuple[str, str], UnreadLines] = {}

    def add(self, line: int, text: str, reason: str) -> None:
        """Counts a line, together with those that differ from it only in digits."""
        wording = text[:200].encode().translate(None, b"0123456789").decode()
        key = reason, wording[:_COMPARED_CHARACTERS]
        if key not in self.groups:
            self.groups[key] = UnreadLines(0, line, untrusted.shown(text, 200), reason)
        self.groups[key].count += 1

    def commonest(self) -> list[UnreadLines]:
        """Returns the groups, with the largest first."""
        return sorted(self.groups.values(), key=lambda group: -group.count)
