"""Judges a record with gaps by looking for events that contradict each other.

Whatever the record does not rule out is assumed to have happened in a gap. Only the order of each
server's own events counts, so the servers' clocks may differ by any amount.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Sequence

from electionlab.real.conform import model, rules
from electionlab.real.conform.record import FROM_LEADER, NOBODY, Event, Message, Record
from electionlab.real.conform.rules import BrokenRuleError, at, listed, no_quorum


@dataclasses.dataclass
class _Memory:
    """What a server must remember. The term and the vote each come with their line."""

    term: tuple[int, int] = (0, 0)
    vote: tuple[str, int] = (NOBODY, 0)
    commit: int = 0
    last_as_leader: int = 0


def _vote_in(e: Event) -> tuple[str, int, str] | None:
    """The voter, the term and the candidate, if the event shows a vote."""
    m = e.message
    if m and m.kind == "VoteReply" and m.ok:
        return m.sender, m.term, m.receiver
    if m and m.kind == "VoteRequest" and e.durable:
        return m.sender, m.term, m.sender
    vote = e.vote or (e.server if e.role in ("candidate", "leader") else NOBODY)
    return (e.server, e.term, vote) if vote and e.term is not None else None


class Facts:
    """Judges the events of one cluster.

    Args:
        record: The record that has these events.
        events: All events that will be judged, because a later line can explain an earlier one.
        missing: What the record may leave out; see `electionlab.conform`.
    """

    def __init__(self, record: Record, events: Sequence[Event], missing: str) -> None:
        self._record, self._missing = record, missing
        self._quorums = model.Quorums.of(record)
        self._memory: dict[str, _Memory] = collections.defaultdict(_Memory)
        self._stored: dict[str, _Memory] = collections.defaultdict(_Memory)
        #: The votes that no crash can have undone: the candidate and the line, by term and voter.
        self._final: dict[int, dict[str, tuple[str, int]]] = collections.defaultdict(dict)
        self._leaders: dict[int, tuple[str, int]] = {}
        self._applied: dict[int, Event] = {}
        self._commit: Event | None = None
        self._arrived = {e.message for e in events if e.kind == "receive"}
        self._last_restart = {e.server: e.line for e in events if e.kind in ("crash", "restart")}
        self._supporters: dict[tuple[int, str], set[str]] = collections.defaultdict(set)
        self._log_ends: dict[tuple[int, str], tuple[int, int, int]] = {}
        for e in events:
            if vote := _vote_in(e):
                self._supporters[vote[1:]].add(vote[0])
            if e.role == "candidate" and e.term and e.last is not None and e.last_term is not None:
                key, end = (e.term, e.server), (e.last_term, e.last, e.line)
                self._log_ends[key] = max(end, self._log_ends.get(key, end))
        self._voters = record.voters if record.fixed else None
        if record.format == "text" and missing == "nothing" and not record.fixed:
            # Further servers would only make a quorum larger.
            self._voters = (tuple(sorted({e.server for e in events} - {NOBODY})), ())

    def judge(self, e: Event) -> None:
        """Raises `BrokenRuleError` if this event contradicts an earlier one."""
        if e.kind in ("crash", "restart") or self._missing == "restarts":
            stored = self._stored[e.server]
            self._memory[e.server] = _Memory(stored.term, stored.vote)
        m, memory = e.message, self._memory[e.server]
        if e.term is not None and e.term != memory.term[0]:
            if not model.adopts(memory.term[0], e.term):
                raise rules.older_term(e.term, *memory.term)
            memory.term, memory.vote, memory.last_as_leader = (e.term, e.line), (NOBODY, 0), 0
        if e.term is not None and e.vote == NOBODY and memory.vote[0] != NOBODY:
            raise rules.second_vote(e.term, NOBODY, *memory.vote)
        if e.role == "leader" and e.term is not None:
            self._leads(e, e.server, e.term)
        if m is not None:
            self._message(e, m)
        stores = self._shows_disk(e)
        if vote := _vote_in(e):
            self._vote(e, *vote, stores)
        if stores:
            self._stored[e.server] = _Memory(memory.term, memory.vote)
        self._log(e, memory)

    def _shows_disk(self, e: Event) -> bool:
        """Whether the term and vote in this event were certainly stored."""
        m = e.message
        if m is None or not e.durable:
            return e.kind == "stored"
        if e.kind == "receive":
            return m.sender == e.server and m.term == e.term
        # Without a number, the arrival could be that of an equal message from a later life.
        return m.number is not None and m in self._arrived

    def _message(self, e: Event, m: Message) -> None:
        if m.kind in FROM_LEADER:
            self._leads(e, m.sender, m.term)
        if m.ok and m.kind in FROM_LEADER and e.term and not model.adopts(e.term, m.term):
            raise rules.stale_term(m.sender, m.term, e.term)
        if m.ok and m.kind == "VoteReply" and e.kind == "send":
            end = self._log_ends.get((m.term, m.receiver))
            if end and e.last is not None and e.last_term is not None:
                own = e.last_term, e.last
                if not model.grants_log(own, end[:2]):
                    raise rules.stale_log(m.receiver, end[:2], own, end[2])

    def _vote(self, e: Event, voter: str, term: int, to: str, stores: bool) -> None:
        memory = self._memory[voter]
        if voter == e.server and term == e.term:
            if not model.grants_after(memory.vote[0], to):
                raise rules.second_vote(term, to, *memory.vote)
            if memory.vote[0] == NOBODY:
                memory.vote = to, e.line
        survives = self._missing != "restarts" and e.line > self._last_restart.get(voter, 0)
        if stores or survives or voter != e.server:
            first, line = self._final[term].setdefault(voter, (to, e.line))
            if line == e.line:
                self._check_quorum(e, term)
            if not model.grants_after(first, to):
                raise _about(e, voter, rules.second_vote(term, to, first, line))

    def _leads(self, e: Event, server: str, term: int) -> None:
        if term not in self._leaders:
            self._leaders[term] = server, e.line
            self._check_quorum(e, term)
        first, line = self._leaders[term]
        if first != server:
            raise _about(e, server, rules.second_leader(term, first, line))

    def _check_quorum(self, e: Event, term: int) -> None:
        """Checks that the leader of a term can have won with the votes that are left."""
        if self._voters is None or term not in self._leaders:
            return
        server, line = self._leaders[term]
        if server == self._record.leader and term == self._record.disks[server].term:
            return
        taken = {voter for voter, (to, _) in self._final[term].items() if to != server}
        possible = set(self._supporters[term, server])
        if self._missing != "nothing" or self._record.format != "text":
            possible |= set(self._voters[0]) - taken
        if not self._quorums.wins(server, self._voters, frozenset(possible)):
            votes = listed({server, *possible})
            deed = f"leads term {term} with at most the votes of {votes}, {no_quorum(self._voters)}"
            raise _about(e, server, BrokenRuleError("leader_has_quorum", deed, line))

    def _log(self, e: Event, memory: _Memory) -> None:
        if e.commit is not None:
            rules.check_commit(e.commit, memory.commit, e.last)
            memory.commit = e.commit
        if e.kind == "apply":
            index, value = e.detail
            first = self._applied.setdefault(index, e)
            if first.detail != e.detail:
                deed = (
                    f"applies {value} as entry {index}, but server {first.server} applied "
                    f"{first.detail[1]} {at(first.line)}"
                )
                raise BrokenRuleError("state_machine_safety", deed, first.line)
        if e.term is None:
            return
        best = self._commit
        index = (best.commit or 0) if best else 0
        if e.role == "leader" and e.last is not None:
            if e.last < memory.last_as_leader:
                deed = f"shortens its log to {e.last} entries while it leads"
                raise BrokenRuleError("leader_append_only", deed)
            memory.last_as_leader = e.last
            if best and (best.term or 0) < e.term and e.last < index:
                raise rules.incomplete_leader(e.term, index, best)
        if (e.commit or 0) > index and self._leaders.get(e.term, (NOBODY,))[0] == e.server:
            self._commit = e


def _about(e: Event, server: str, broken: BrokenRuleError) -> BrokenRuleError:
    """Names the culprit if another server's event reveals the mistake."""
    if server != e.server:
        broken.deed = f"shows that server {server} {broken.deed}"
    return broken
