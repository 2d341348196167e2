"""The state that the judge infers from a program's steps. A line is the number of a step."""

from __future__ import annotations

import bisect
import dataclasses
from typing import Any, NamedTuple

#: The vote of a node that has not voted.
NOBODY = ""


class Log(NamedTuple):
    """A Raft log that keeps only the term of each entry, in run-length encoding.

    Attributes:
        last: The index of the last entry.
        starts: The first index of each run of entries with the same term.
        terms: The term of each run, or None if the program has not shown it.
    """

    last: int = 0
    starts: tuple[int, ...] = (0,)
    terms: tuple[int | None, ...] = (0,)

    def term_at(self, index: int) -> int | None:
        """Returns the term of the entry at an existing index, or None if it is not known."""
        return self.terms[bisect.bisect(self.starts, index) - 1]

    def prefix(self, last: int) -> Log:
        """Returns the log truncated after the index ``last``, which must exist."""
        return Log(last, self.starts, self.terms)

    def extended(self, last: int, term: int | None) -> Log:
        """Returns a copy of the log with entries of ``term`` appended up to the index ``last``."""
        kept = bisect.bisect(self.starts, self.last)
        starts, terms = self.starts[:kept], self.terms[:kept]
        if terms[-1] != term:
            starts, terms = (*starts, self.last + 1), (*terms, term)
        return Log(last, starts, terms)

    def agrees(self, other: Log, index: int) -> bool:
        """Whether both logs have an entry at ``index``, and the two entries may be the same."""
        if index > self.last or index > other.last:
            return False
        mine, theirs = self.term_at(index), other.term_at(index)
        return mine == theirs or mine is None or theirs is None

    def common(self, other: Log) -> int:
        """The length of the prefix that both logs certainly share."""
        index = min(self.last, other.last)
        while self.term_at(index) != other.term_at(index):
            index = max(x.starts[bisect.bisect(x.starts, index) - 1] for x in (self, other)) - 1
        return index


class Commit(NamedTuple):
    """A committed log, with the node that committed it first, that node's term and the line."""

    log: Log
    node: str
    term: int
    line: int


class Promise(NamedTuple):
    """The term and vote that a node's messages have committed it to, and the line."""

    term: int = 0
    line: int = 0
    vote: str = NOBODY


class Write(NamedTuple):
    """An answer's "store" and its line, with the state to return to if a crash loses it."""

    stored: Any
    line: int
    promise: Promise
    log: Log
    durable: int
    hidden: int | None
    commit: int


@dataclasses.dataclass(slots=True)
class NodeState:
    """What the judge knows of a node.

    `log` is the longest log that the node can have, apart from entries that it appended as a leader
    and has not shown. The true log may be shorter, because a node may drop entries that its leader
    lacks, and a restart may lose entries that the node has neither acknowledged nor committed.

    Attributes:
        term_line: The line at which it entered its term, or restarted in it.
        vote_lines: For each term, the line at which it voted.
        granted: The peers whose votes it has received in its term.
        gave_up: The last term in which it was a candidate and then voted for a rival, or None.
        led: The last term that it has won, or None.
        inherited: The number of entries that it had when it won that term.
        matched: The highest index that each node has acknowledged to it since then.
        started: The line of its last start.
        sure: How many entries it must have.
        durable: How many entries it must also have after a restart.
        sure_line: The last line that showed those entries.
        hidden: The term in which it may have appended further entries, or None.
        heard: The last term in which it has asked for votes or has heard from a leader.
        followed: The last term in which it has heard from a leader.
        allowed: The longest log that it has had the right to commit as a leader.
        applied: The last index that it has applied since its start, or 0.
        ever_applied: The highest index that it has ever applied.
        installed: The highest index of the snapshots that it has accepted.
    """

    name: str
    term: int = 0
    vote: str = NOBODY
    log: Log = dataclasses.field(default_factory=Log)
    is_leader: bool = False
    commit: int = 0
    term_line: int = 0
    vote_lines: dict[int, int] = dataclasses.field(default_factory=dict)
    granted: set[str] = dataclasses.field(default_factory=set)
    gave_up: int | None = None
    led: int | None = None
    inherited: int = 0
    matched: dict[str, int] = dataclasses.field(default_factory=dict)
    promise: Promise = dataclasses.field(default_factory=Promise)
    started: int = 0
    sure: int = 0
    durable: int = 0
    sure_line: int = 0
    hidden: int | None = None
    heard: int = -1
    followed: int = -1
    allowed: Log = dataclasses.field(default_factory=Log)
    applied: int = 0
    ever_applied: int = 0
    installed: int = 0
    stores: list[Write] = dataclasses.field(default_factory=list)
