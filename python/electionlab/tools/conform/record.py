"""The data types that describe a recorded Raft run, whichever file format it was read from."""

from __future__ import annotations

import bisect
import dataclasses
import functools
from typing import Any, NamedTuple

from electionlab.tools.conform.unread import Unread

#: A cluster configuration as (voters, outgoing voters). The outgoing voters are empty except during
#: a joint-consensus membership change.
Voters = tuple[tuple[str, ...], tuple[str, ...]]
#: The value that stands for "no server", for example as the vote of a server that has not voted.
NOBODY = ""


class Log(NamedTuple):
    """A Raft log that keeps only the term of each entry, in run-length encoding.

    Attributes:
        last: The index of the last entry.
        starts: The first index of each run of entries with the same term.
        terms: The term of each run, or None if the record does not reveal it.
        changes: The index and the new voters of each change of members.
    """

    last: int = 0
    starts: tuple[int, ...] = (0,)
    terms: tuple[int | None, ...] = (0,)
    changes: tuple[tuple[int, Voters | None], ...] = ()

    def term_at(self, index: int) -> int | None:
        """Returns the term of the entry at an existing index, or None if it is not known."""
        return self.terms[bisect.bisect(self.starts, index) - 1]

    def prefix(self, last: int) -> Log:
        """Returns the log truncated after the index ``last``, which must exist."""
        changes = self.changes
        while changes and changes[-1][0] > last:
            changes = changes[:-1]
        return Log(last, self.starts, self.terms, changes)

    def extended(self, last: int, term: int | None) -> Log:
        """Returns a copy of the log with entries of ``term`` appended up to the index ``last``."""
        kept = bisect.bisect(self.starts, self.last)
        starts, terms = self.starts[:kept], self.terms[:kept]
        if terms[-1] != term:
            starts, terms = (*starts, self.last + 1), (*terms, term)
        return Log(last, starts, terms, self.changes)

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


class Message(NamedTuple):
    """A Raft message in a recorded run. A field is None if the record omits it.

    Attributes:
        kind: VoteRequest, VoteReply, AppendReply, HeartbeatReply, or one of `FROM_LEADER`. The
            names are those of `electionlab.RaftLog`.
        ok: Whether a reply says yes.
        at: The index of the candidate's last entry, of the entry before the new ones, or of the
            last acknowledged entry.
        at_term: The term of that entry.
        entries: The number of entries. A snapshot has all entries from the start of the log.
        number: An id that distinguishes identical messages, if the record has one.
    """

    kind: str
    sender: str
    receiver: str
    term: int
    ok: bool | None = None
    at: int | None = None
    at_term: int | None = None
    entries: int = 0
    commit: int | None = None
    number: int | None = None

    @property
    def acknowledges(self) -> bool:
        """Whether this is a successful AppendReply that acknowledges at least one entry."""
        return self.kind == "AppendReply" and bool(self.ok and self.at)


FROM_LEADER = ("AppendEntries", "Heartbeat", "InstallSnapshot")


@dataclasses.dataclass(slots=True, eq=False)
class RaftEvent:
    """An event on one Raft server, read from one line of a recorded run.

    A field is None if the line does not show its value.

    Attributes:
        kind: "send", "receive", "crash", "restart", "write" (begins a write), "change" (of
            members), "accept" or "discard" (entries), "read" (without asking the others), "answer"
            (to any read), "broken" (the simulator reports a violation), "elected" (before it
            appends anything), or just "state".
        time: The event's timestamp, in any unit. Only the warnings use it.
        last: The index of the server's last entry.
        durable: Whether the message leaves only after the sender's state is on its disk.
        detail: For a change, the new voters. For a discard, the first index. For a broken
            invariant, its name. For a simulated restart, the line of the last completed write, 0 if
            there was none, or -1 if the disk is lost.
    """

    line: int
    server: str
    kind: str = "state"
    time: float | None = None
    term: int | None = None
    role: str | None = None
    vote: str | None = None
    commit: int | None = None
    last: int | None = None
    last_term: int | None = None
    voters: Voters | None = None
    message: Message | None = None
    durable: bool = False
    detail: Any = None


class Disk(NamedTuple):
    """A Raft server's persistent state, and the input line at which the server entered it."""

    term: int = 0
    vote: str = NOBODY
    log: Log = Log()
    line: int = 0


class Gap(NamedTuple):
    """A sign that something is missing: a line, and what is odd about it."""

    line: int
    sign: str

    def __str__(self) -> str:
        return f"line {self.line} {self.sign}"


@dataclasses.dataclass
class Record:
    """The events of a recorded run, with its initial state and any signs that events are missing.

    Attributes:
        format: "etcd", "electionlab", or "program" for the steps that `test_raft` judges.
        gap: The first sign that something is missing.
        replayable: False if the file proves that it lacks something that a replay needs.
        may_lack_restart: Whether the signs of gaps suggest that even a restart may be missing.
        cut_line: The number of the last line if it is cut short, and otherwise 0.
        voters: The initial voters, unless the events show them.
        quorum: The option of the same name in `electionlab.Raft`.
        disks: The initial disks, unless the events show them.
        leader: The server that leads from the start.
        commit: The initial commit index.
        doubt: If violations from some line on may not be the servers' fault, that line and the
            reason. Otherwise None.
        unread: The lines that were not understood.
    """

    format: str
    events: list[RaftEvent]
    servers: list[str]
    gap: Gap | None = None
    replayable: bool = True
    may_lack_restart: bool = False
    cut_line: int = 0
    voters: Voters | None = None
    quorum: Any = "majority"
    disks: dict[str, Disk] = dataclasses.field(default_factory=dict)
    leader: str = NOBODY
    commit: int = 0
    doubt: tuple[int, str] | None = None
    unread: Unread = dataclasses.field(default_factory=Unread)

    @functools.cached_property
    def first_term(self) -> int:
        """The highest term that a server can be in before any election has taken place.

        This is the highest term on the servers' initial disks. It is at least 1, because etcd
        bootstraps a cluster in term 1.
        """
        return max([1, *(disk.term for disk in self.disks.values())])


def number(fields: dict[str, Any], name: str) -> int | None:
    """Returns the whole number in the field ``name``, or None if the field is absent.

    Raises:
        ValueError: The field is present, but is not a whole number in range.
    """
    value = fields.get(name)
    if value is None or (type(value) is int and 0 <= value < 2**64):
        return value
    raise ValueError(f"{name}={value!r}: must be a whole number from 0 to 2^64 - 1")


def in_order(names: set[str]) -> list[str]:
    """Sorts the names of servers so that 9 comes before 10."""
    return sorted(names - {NOBODY}, key=lambda name: (len(name), name))
