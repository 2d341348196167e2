"""The events that are found in server logs, with the same names for every system."""

from __future__ import annotations

import dataclasses
import enum
import re
from collections.abc import Iterator, Sequence

from electionlab.tools.logs.lines import Line, duration, split


class Kind(str, enum.Enum):
    """What a log line says about the member that wrote it. `formats` has each system's lines."""

    # Processes and roles
    START = "start"  # It starts.
    STOP = "stop"  # It is told to stop.
    DIED = "died"  # It dies, according to its own last words or to systemd.
    DISK_ERROR = "disk_error"  # It fails to write to its disk.
    REMOVED = "removed"  # It is removed from the cluster.
    RESIGNS = "resigns"  # It shuts down its role as ZooKeeper's leader.
    NO_QUORUM = "no_quorum"  # It steps down because no majority answers.
    DEPOSED = "deposed"  # It announces that it no longer leads.
    LOST = "lost"  # It stops following `peer`.
    HIGHER = "higher"  # It learns of a higher term from `peer`.
    TIMEOUT = "timeout"  # It gives up on its leader (`peer`, if the line names it).
    RETRY = "retry"  # It gives up on an election and tries again.
    PRE_VOTE = "pre_vote"  # It wins a pre-vote.
    CANDIDATE = "candidate"  # It runs for election.
    SPLIT = "split"  # It gets a second vote request in one term.
    LEADERLESS = "leaderless"  # It says that it still has no leader.
    CHOSEN = "chosen"  # It is chosen in ZooKeeper's election, but has no quorum of followers yet.
    WON = "won"  # It wins the election of `term`.
    LEADER = "leader"  # It begins to serve as leader.
    ACQUIRES = "acquires"  # It announces that it leads.
    FOLLOWS = "follows"  # It learns that `peer` leads.
    FOLLOWER = "follower"  # It becomes a follower.
    JOINS = "joins"  # It announces that it follows.
    CONNECTED = "connected"  # It connects to its leader, whose address is `detail`.
    EPOCH = "epoch"  # It enters the epoch `term`.
    OBSERVER = "observer"  # It becomes one of ZooKeeper's observers.
    NON_VOTER = "non_voter"  # It does not run for election, because it has no vote.
    TRANSFER = "transfer"  # It is told to take over the leadership.
    HANDOVER = "handover"  # It begins to hand the leadership to `peer`.

    # Messages and connections
    ASKS = "asks"  # It sends `peer` a vote request.
    VOTED = "voted"  # It grants `peer` its vote.
    ASKED = "asked"  # It receives a vote request from `peer`.
    ANSWER = "answer"  # It receives the answer of `peer` to its vote request.
    HEARD = "heard"  # It receives some other message from `peer`.
    LINK = "link"  # It fails to talk to `peer`, and `detail` has the error.
    PROBE = "probe"  # Its health check of `peer` fails.
    SILENCE = "silence"  # It has had no answer from `peer` for `span` seconds.
    REACHED = "reached"  # It succeeds in talking to `peer`.
    REPLICATES = "replicates"  # It begins to replicate to `peer`.
    ABORTS = "aborts"  # It stops replicating to `peer`.
    BACKS_UP = "backs_up"  # It sends older entries to `peer`, which lacks them.
    BEHIND = "behind"  # It lacks the entry before those that its leader sent.
    LEARNER = "learner"  # As ZooKeeper's leader, it loses the connection to a follower.
    SLOW_ACK = "slow_ack"  # It drops a follower that acknowledges too slowly.
    LISTENS = "listens"  # It opens a port.
    EXPIRES = "expires"  # It ends a client's session.

    # Stalls
    FSYNC = "fsync"  # It finishes a disk sync that took `span` seconds.
    LATE = "late"  # It sends a heartbeat `span` seconds late.
    PAUSE = "pause"  # It notices a pause of `span` seconds.

    # Lines that state a name, the members or a setting
    NAME = "name"
    CLUSTER = "cluster"
    URL = "url"
    URLS = "urls"
    SERVER = "server"
    VOTERS = "voters"
    CONFIG = "config"
    HEARTBEAT = "heartbeat"
    ELECTION = "election"
    LEASE = "lease"
    TICK = "tick"
    SYNC_LIMIT = "sync_limit"

    # Events that no line reports, but that the audit deduces
    CALM = "calm"  # Before its log begins, it leads or follows.
    CRASH = "crash"  # Its process ends.
    RESUME = "resume"  # It wakes from a pause.
    END = "end"  # The search for a successor ends.


ALL_KINDS = frozenset(Kind)


@dataclasses.dataclass(slots=True, eq=False)
class LogEvent:
    """The event that one log line reports.

    Times are in seconds. A field is "" or 0 if its value is unknown.
    """

    kind: Kind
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

    def __init__(self, kind: Kind, keyword: str, pattern: str = "", **fields: str) -> None:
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
        self._author_pattern = re.compile(author)
        self.rules: dict[str, list[Rule]] = {}
        for rule in rules:
            self.rules.setdefault(rule.keyword, []).append(rule)

    def events(self, text: str, keyword: str = "", year: int = 1970) -> Iterator[LogEvent]:
        """Yields the events in a log line. If ``keyword`` is given, only its rules are tried."""
        for word in [keyword] if keyword else filter(text.__contains__, self.rules):
            if line := split(text, word, year):
                for rule in self.rules[word]:
                    if event := rule.read(line):
                        if not event.member and (author := self._author_pattern.search(text)):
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
                reason = [f"({event.detail})"] if event.detail.startswith("java") else []
                return " ".join([line.message, *fields, *reason])
        return event.text
