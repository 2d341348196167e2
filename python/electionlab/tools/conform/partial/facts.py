"""Derives facts from an incomplete recording of a Raft run, and checks each server's events.

Timestamps are not used. Only the order of each server's own events matters, so the servers' clocks
may differ by any amount.
"""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Sequence
from typing import NamedTuple

from electionlab.tools.conform import rules, spec
from electionlab.tools.conform.partial.timeline import ServerTimeline
from electionlab.tools.conform.record import (
    FROM_LEADER,
    NOBODY,
    Entry,
    Message,
    RaftEvent,
    Record,
    Voters,
)
from electionlab.tools.conform.rules import BrokenRuleError, Election, at, listed, no_quorum


@dataclasses.dataclass(slots=True)
class _Memory:
    """The state that a Raft server must remember, according to its recorded events so far.

    Most fields are pairs of a value and the input line that shows the value.
    """

    term: tuple[int, int] = (0, 0)
    vote: tuple[str, int] = (NOBODY, 0)
    role: tuple[str, int] | None = None
    # A lower bound on the length of the server's log, and the input line that proves the bound. The
    # bound holds until the term ends, because the server must keep the entries that it acknowledged
    # or held as leader.
    kept: tuple[int, int] = (0, 0)
    commit: int = 0


def vote_in(e: RaftEvent) -> tuple[str, int, str] | None:
    """Returns (voter, term, candidate) if the event shows a vote, and otherwise None."""
    m = e.message
    if m and m.kind == "VoteReply" and m.ok:
        return m.sender, m.term, m.receiver
    if m and m.kind == "VoteRequest" and e.durable:
        return m.sender, m.term, m.sender
    vote = e.vote or (e.server if e.role in ("candidate", "leader") else NOBODY)
    return (e.server, e.term, vote) if vote and e.term is not None else None


class Setting(NamedTuple):
    """Facts about a cluster, collected in a first pass over all recorded events.

    They are needed in advance, because a later line can explain an earlier one.

    Attributes:
        missing: What the record may leave out; see `electionlab.conform`.
        last_restart: By server, the line after which it cannot have restarted.
        supporters: The recorded votes, by term and candidate.
        every_vote: Whether the record shows every vote that was cast.
        voters: The voters of all elections, if they are known.
        commits_are_changes: Whether a line shows a commit index only when it has just changed. Text
            logs are meant to do so, but one that repeats an index evidently does not.
    """

    record: Record
    missing: str
    last_restart: dict[str, float]
    supporters: dict[tuple[int, str], set[str]]
    every_vote: bool
    voters: Voters | None
    commits_are_changes: bool

    @staticmethod
    def of(record: Record, events: Sequence[RaftEvent], missing: str) -> Setting:
        """Collects the restarts, votes and voters from all events of a cluster."""
        restarts = dict.fromkeys(record.servers, math.inf if missing == "restarts" else 0)
        supporters, started = collections.defaultdict(set), set()
        changes = record.format == "text"
        commits: dict[str, int] = {}
        for e in events:
            if vote := vote_in(e):
                supporters[vote[1:]].add(vote[0])
            if e.counted and e.term:
                supporters[e.term, e.server].update(e.counted)
            if e.kind in ("crash", "restart"):
                restarts[e.server] = max(restarts[e.server], e.line)
                commits.pop(e.server, None)
            if changes and e.commit is not None:
                changes, commits[e.server] = e.commit != commits.get(e.server), e.commit
            started.add(e.server)
        voters = record.voters if record.fixed else None
        every_vote = record.format == "text" and missing == "nothing"
        # If the voters are unknown, assume that they are exactly the servers in the text log. This
        # assumption cannot cause a false violation, because a larger cluster would need even more
        # votes for a quorum.
        if every_vote and not voters:
            voters = tuple(sorted(started)), ()
        return Setting(record, missing, restarts, supporters, every_vote, voters, changes)


class Facts:
    """The votes, leaders and acknowledgements that are known from an incomplete recording.

    Attributes:
        final: The votes that no crash can have undone, as ``final[term][voter] = (candidate, input
            line)``.
        leaders: For each term, its leader and the first input line that shows this leader.
        acknowledged: For each (sender, term), the highest acknowledged index that arrived, and the
            input line of the arrival.
        sent: The line that sends each numbered message.

    Raises:
        BrokenRuleError: Two of the events contradict each other.
    """

    def __init__(self, setting: Setting, events: Sequence[RaftEvent]) -> None:
        self.setting, self.record, self.events = setting, setting.record, events
        self._hidden_restarts = hidden = setting.missing == "restarts"
        self.timelines = {
            s: ServerTimeline(line, hidden, setting.commits_are_changes)
            for s, line in setting.last_restart.items()
        }
        self.final: dict[int, dict[str, tuple[str, int]]] = collections.defaultdict(dict)
        self.leaders: dict[int, tuple[str, int]] = {}
        self.acknowledged: dict[tuple[str, int], tuple[int, int]] = {}
        self.sent: dict[Message, int] = {}
        self._memory: dict[str, _Memory] = collections.defaultdict(_Memory)
        self._stored: dict[str, _Memory] = collections.defaultdict(_Memory)
        self._applied: dict[int, RaftEvent] = {}
        self._arrived = {e.message for e in events if e.kind == "receive"}
        self._log_ends: dict[tuple[int, str], list[Entry]] = collections.defaultdict(list)
        self._asked: set[tuple[int, str]] = set()
        for e in events:
            try:
                self._add(e)
            except BrokenRuleError as broken:
                broken.line = e.line
                raise

    def candidates_log(self, term: int, server: str) -> Entry | None:
        """Returns the last log entry that a server had as candidate in ``term``, if it is known."""
        ends, timeline = self._log_ends.get((term, server)), self.timelines[server]
        if not ends or len(ends) > 1 or term in timeline.repeated:
            return None
        if self._hidden_restarts and (term, server) not in self._asked:
            # We do not know whether any of this candidate's vote requests arrived. If none did, the
            # server may have crashed and run for election again in the same term, with a different
            # log.
            return None
        inherited = timeline.campaigns[term].inherited
        return None if inherited and inherited[0] != ends[0].at else ends[0]

    def _forget(self, e: RaftEvent) -> None:
        """Discards a server's unstored state if the server may have restarted just before ``e``."""
        memory, stored = self._memory[e.server], self._stored[e.server]
        if e.kind in ("crash", "restart"):
            self._memory[e.server] = _Memory(stored.term, stored.vote, ("follower", e.line))
        elif self._hidden_restarts and memory.term != stored.term:
            self._memory[e.server] = _Memory(stored.term, stored.vote, ("follower", memory.term[1]))
        # The recording may omit restarts, so assume that the server has just restarted. But a
        # server always restarts as a follower. So skip this if the server is a candidate or leader
        # in the term that is on its disk.
        elif self._hidden_restarts and (e.term != stored.term[0] or e.role in (None, "follower")):
            self._memory[e.server] = _Memory(stored.term, stored.vote, memory.role)

    def _add(self, e: RaftEvent) -> None:
        self._forget(e)
        m, memory = e.message, self._memory[e.server]
        if e.term is not None and e.term != memory.term[0]:
            if not spec.adopts(memory.term[0], e.term):
                raise rules.older_term(e.term, *memory.term)
            memory = self._memory[e.server] = _Memory((e.term, e.line), commit=memory.commit)
        if e.term is not None and e.vote == NOBODY and memory.vote[0] != NOBODY:
            raise rules.second_vote(e.term, NOBODY, *memory.vote)
        if e.role == "leader" and e.term is not None:
            self._leads(e, e.server, e.term)
        if m is not None:
            self._message(e, m)
        stores = self._shows_disk(e)
        if vote := vote_in(e):
            self._vote(e, *vote, stores)
        if e.term and (e.counted or e.tally is not None):
            self._count(e, e.term)
        if stores:
            self._stored[e.server] = _Memory(memory.term, memory.vote)
        if e.term and e.role:
            self._role(e, e.term, e.role, memory)
        self._log(e, memory)
        own = vote[2] if vote and vote[:2] == (e.server, e.term) else e.vote
        self.timelines[e.server].add(e, own, stores)

    def _shows_disk(self, e: RaftEvent) -> bool:
        """Whether the server has certainly written this event's term and vote to disk."""
        m = e.message
        if m is None or not e.durable:
            return e.kind == "stored"
        if e.kind == "receive":
            return m.sender == e.server and m.term == e.term
        # The sender writes its state to disk before it sends this message. So if the message
        # arrived, the state was stored. This holds only for a message with a unique number, because
        # the sender may have sent an identical message after a restart.
        return m.number is not None and m in self._arrived

    def _message(self, e: RaftEvent, m: Message) -> None:
        if m.kind in FROM_LEADER:
            self._leads(e, m.sender, m.term)
        if m.ok and m.kind in FROM_LEADER and e.term and not spec.adopts(e.term, m.term):
            raise rules.stale_term(m.sender, m.term, e.term)
        if e.kind == "send":
            if claim := rules.false_claim(m, e.term, e.commit, e.last):
                raise rules.false_message(m, claim)
            if m.number is not None:
                self.sent[m] = e.line
        elif m.acknowledges:
            key = m.sender, m.term
            self.acknowledged[key] = max((m.at or 0, e.line), self.acknowledged.get(key, (0, 0)))
        elif m.kind == "VoteRequest" and m.at is not None and m.at_term is not None:
            self._asked.add((m.term, m.sender))
            self._runs_with(m.term, m.sender, Entry(m.at_term, m.at, e.line))

    def _runs_with(self, term: int, server: str, end: Entry) -> None:
        ends = self._log_ends[term, server]
        if not ends or ends[0][:2] != end[:2]:
            ends.append(end)

    def _role(self, e: RaftEvent, term: int, role: str, memory: _Memory) -> None:
        if memory.role and memory.role[0] != role and not spec.becomes(memory.role[0], role):
            raise rules.same_term(role, term, *memory.role)
        memory.role = role, e.line
        if role == "candidate" and (end := e.log_end):
            self._runs_with(term, e.server, end)

    def _vote(self, e: RaftEvent, voter: str, term: int, to: str, stores: bool) -> None:
        memory = self._memory[voter]
        if voter == e.server and term == e.term:
            if not spec.grants_after(memory.vote[0], to):
                raise rules.second_vote(term, to, *memory.vote)
            if memory.vote[0] == NOBODY:
                memory.vote = to, e.line
        if stores or voter != e.server or e.line > self.setting.last_restart[voter]:
            first, line = self.final[term].setdefault(voter, (to, e.line))
            if not spec.grants_after(first, to):
                raise rules.second_vote(term, to, first, line).by(voter)
        if to != voter and self.setting.last_restart.get(to) == 0:
            # The candidate `to` must also have voted for itself. It never restarted, so it cannot
            # have lost that vote. Record the candidate's own vote as final too.
            self.final[term].setdefault(to, (to, e.line))

    def _leads(self, e: RaftEvent, server: str, term: int) -> None:
        first, line = self.leaders.setdefault(term, (server, e.line))
        if not spec.may_share_term(first, server):
            broken = rules.second_leader(term, first, line).by(server)
            broken.election = Election(term, (first, server))
            raise broken

    def _count(self, e: RaftEvent, term: int) -> None:
        """Checks the votes that a candidate or leader says it has counted."""
        for voter in e.counted:
            if voter != e.server and voter in self.timelines:
                self._vote(e, voter, term, e.server, False)
        voters, quorums = self.setting.voters, spec.Quorums.of(self.record)
        if e.role != "leader" or not voters:
            return
        if e.counted and not quorums.wins(e.server, voters, set(e.counted)):
            votes = f"the votes of {listed({e.server, *e.counted})}"
        # A number says enough only if all votes weigh the same.
        elif (
            e.tally is not None
            and quorums.quorum == "majority"
            and not quorums.agree(voters, set(voters[0][: e.tally]))
        ):
            votes = f"a count of {e.tally} for its votes"
        else:
            return
        description = f"leads term {term} with {votes}, {no_quorum(voters)}"
        raise BrokenRuleError("leader_has_quorum", description)

    def _log(self, e: RaftEvent, memory: _Memory) -> None:
        if e.commit is not None:
            rules.check_commit(e.commit, memory.commit, e.last)
            memory.commit = e.commit
        if e.kind == "apply":
            index, value = e.detail
            first = self._applied.setdefault(index, e)
            if not spec.may_both_commit(first.detail == e.detail):
                description = (
                    f"applies {value} as entry {index}, but server {first.server} applied "
                    f"{first.detail[1]} {at(first.line)}"
                )
                raise BrokenRuleError("state_machine_safety", description, first.line)
        if e.term is None:
            return
        last, (kept, line) = e.length, memory.kept
        if last is not None and last < kept:
            rule = "leader_append_only" if e.role == "leader" else "acknowledged_entries_kept"
            description = (
                f"shortens its log to {last} entries, but it had {kept} in this term {at(line)}"
            )
            raise BrokenRuleError(rule, description, line)
        if e.role == "leader" and last is not None:
            memory.kept = last, e.line
        elif e.kind == "send" and e.message and e.message.acknowledges:
            memory.kept = max(memory.kept, (e.message.at or 0, e.line))
