"""Puts all servers' recorded events into one order that Raft allows.

The recording may lack votes and acknowledgements, so these are assumed wherever they were possible.
An event is added to the order as soon as all its causes are possible. For example, a leader's first
event needs a quorum of votes. So that event waits until enough servers have reached a point in
their own events where they could have voted for the leader.

Adding an event never makes a cause impossible, so there is no need to backtrack. If every server
has to wait, then no order and no choice of quorums explains the recorded events.
"""

from __future__ import annotations

import bisect
import collections
import functools
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from electionlab.tools.conform import rules, spec
from electionlab.tools.conform.partial.facts import Facts
from electionlab.tools.conform.partial.history import History
from electionlab.tools.conform.record import FROM_LEADER, NOBODY, Entry, Message, RaftEvent, Voters
from electionlab.tools.conform.rules import BrokenRuleError, Election, StepLimit, listed, no_quorum


class _Gap(NamedTuple):
    """The earliest point at which a server could have taken an action that was not recorded.

    An example of such an action is a vote. If ``possible`` is True, the action can happen after the
    input line ``line``. If ``possible`` is False, that line rules the action out.
    """

    line: int
    possible: bool = True


#: A generator that yields repeatedly while an event waits for its cause. It yields the violation
#: that will be reported if the cause never happens.
_Wait = Iterator[BrokenRuleError]
#: A condition that an event waits for, written as the tuple (method, *arguments). Calling the
#: method returns a `_Wait`. It is not bound, because bound methods would burden the collector.
_Cause = tuple[Any, ...]


class Schedule:
    """Searches for an order of all servers' events in which every cause precedes its effect.

    Attributes:
        elections: For each term whose election needs unrecorded votes, a text that names the
            voters.
    """

    def __init__(self, facts: Facts, history: History, budget: StepLimit) -> None:
        self._facts, self._history, self._budget = facts, history, budget
        self._record, self._timelines = facts.record, facts.timelines
        self._quorums = spec.Quorums.of(facts.record)
        self._fixed = facts.record.voters if facts.record.fixed else None
        # For each server, the input line number of the last event that was put in order.
        self._placed = dict.fromkeys(facts.record.servers, 0)
        # The input line of the event that is currently being added to the order.
        self._line = 0
        self._happened: set[_Cause] = set()
        self._held = self._held_entries()
        self.elections: dict[int, str] = {}

    def complete(self) -> None:
        """Puts all events in order, or raises `BrokenRuleError` if no valid order exists."""
        runs = {server: self._run(server) for server in self._placed}
        while runs:
            before = dict(self._placed)
            waits = {server: wait for server, run in runs.items() if (wait := next(run, None))}
            if waits and before == self._placed:
                # Every remaining server waits for an event that cannot happen, so the run is
                # invalid. Each server has a violation that names the input line that blocks it.
                # Report the violation with the latest blocking line, because it causes the other
                # violations.
                raise max(waits.values(), key=lambda wait: (wait.earlier, -wait.line))
            runs = {server: runs[server] for server in waits}
            self._budget.spend(len(runs))

    def _run(self, server: str) -> _Wait:
        for e in self._timelines[server].events:
            self._line = e.line
            for cause in self._causes(e):
                if cause not in self._happened:
                    for wait in cause[0](self, *cause[1:]):
                        wait.line = e.line
                        yield wait
                        self._line = e.line
                    self._happened.add(cause)
            self._placed[server] = e.line

    def _causes(self, e: RaftEvent) -> Iterator[_Cause]:
        """Yields the conditions that must hold before this event can come next in the order."""
        m = e.message
        if e.term and e.role == "leader":
            yield Schedule._elected, e.term
        elif e.term and self._fixed and e.role != "candidate":
            yield Schedule._began, e.term, self._fixed[0]
        if e.term and e.vote != e.server and e.vote in self._placed:
            yield Schedule._began, e.term, (e.vote,)
        if e.last and e.last_term:
            yield Schedule._elected, e.last_term
            yield Schedule._appended, e.last_term, e.last
        if m is not None:
            yield from self._causes_of_message(e, m)
        for voter in e.counted:
            if e.term and voter != e.server and voter in self._placed:
                yield Schedule._voted, Message("VoteReply", voter, e.server, e.term, True)
        if e.term and e.commit:
            yield Schedule._committed, e.term, e.commit
            yield Schedule._replicated, e.term, e.commit, None
        campaign = self._timelines[e.server].campaigns.get(e.term or 0)
        if campaign and e.line in campaign.rises:
            yield Schedule._replicated, e.term, *campaign.rises[e.line]

    def _causes_of_message(self, e: RaftEvent, m: Message) -> Iterator[_Cause]:
        arrives = e.kind == "receive"
        if m.kind in FROM_LEADER or m.acknowledges:
            yield Schedule._elected, m.term
            yield Schedule._appended, m.term, (m.at or 0) + m.entries
        if m.commit:
            yield Schedule._committed, m.term, m.commit
            yield Schedule._replicated, m.term, m.commit, None
        if m.kind == "VoteReply" and m.ok:
            yield Schedule._began, m.term, (m.receiver,)
            yield (Schedule._voted, m) if arrives else (Schedule._compared_logs, e, m)
        elif arrives and m.acknowledges:
            yield Schedule._acknowledged, m
        elif arrives and m.kind == "VoteRequest":
            yield Schedule._began, m.term, (m.sender,)
        elif arrives:
            yield Schedule._entered, m.sender, m.term

    # --- waiting ----------------------------------------------------------------------------------

    def _reached(self, server: str, gap: _Gap) -> bool:
        return gap.possible and self._placed[server] >= gap.line

    def _wait(self, server: str, gap: _Gap, rule: str, what: str) -> _Wait:
        if not self._reached(server, gap):
            description = (
                f"lacks {what} at line {gap.line}, but line {self._line} requires it by then"
            )
            wait = BrokenRuleError(rule, description, gap.line).by(server)
            while not self._reached(server, gap):
                yield wait

    def _gather(
        self, gaps: Mapping[str, _Gap], enough: Callable[[frozenset[str]], object]
    ) -> Iterator[tuple[frozenset[str], int]]:
        """Waits until enough servers can take an unrecorded action, such as a vote.

        ``gaps`` says where in each server's events the action is possible. While it waits, this
        generator yields the set of servers that are ready, and the latest input line that blocks
        one of the remaining servers.
        """
        while not enough(ready := self._ready(gaps)):
            yield ready, max((gap.line for s, gap in gaps.items() if s not in ready), default=0)

    def _ready(self, gaps: Mapping[str, _Gap]) -> frozenset[str]:
        self._budget.spend(len(gaps))
        placed = self._placed
        return frozenset([s for s, gap in gaps.items() if gap.possible and placed[s] >= gap.line])

    def _gap_in(self, server: str, term: int, line: int) -> _Gap:
        """Returns the first point, at or after ``line``, at which a server can be in ``term``."""
        timeline = self._timelines[server]
        line = max(line, timeline.terms.last_below(term))
        return _Gap(line, not timeline.has_left(term, line))

    # --- elections --------------------------------------------------------------------------------

    def _vote_gap(self, voter: str, term: int, to: str) -> _Gap:
        vote, line = self._facts.final[term].get(voter, (NOBODY, 0))
        if not spec.grants_after(vote, to):
            return _Gap(line, False)
        line = 0
        for shown, at in self._timelines[voter].votes.get(term, {}).items():
            if shown != to and at > line:
                line = at
        return self._gap_in(voter, term, line)

    def _candidacy_gap(self, server: str, term: int) -> _Gap:
        # A server that restarts may have run for election at any time without leaving a record.
        # This is because a candidate may ask for votes and then crash before it stores its new term
        # and vote.
        restarts = self._timelines[server].last_restart
        return _Gap(0) if restarts else self._vote_gap(server, term, server)

    def _entered(self, server: str, term: int) -> _Wait:
        if not self._timelines[server].last_restart:
            gap = self._gap_in(server, term, 0)
            yield from self._wait(server, gap, "message_was_sent", f"the term {term}")

    def _began(self, term: int, candidates: tuple[str, ...]) -> _Wait:
        # Most terms have a leader that has run already, which spares a look at all others.
        leader = self._leader(term)
        ran = leader in candidates and self._reached(leader, self._candidacy_gap(leader, term))
        if term > self._record.first_term and not ran:
            gaps = {server: self._candidacy_gap(server, term) for server in candidates}
            for _, line in self._gather(gaps, bool):
                rule, who = "terms_come_from_elections", "no server can"
                if len(candidates) == 1:
                    rule, who = "message_was_sent", f"the candidate {candidates[0]} cannot"
                description = f"shows that {who} have run for election in term {term} by then"
                yield BrokenRuleError(rule, description, line)

    def _voted(self, m: Message) -> _Wait:
        gap = self._vote_gap(m.sender, m.term, m.receiver)
        what = f"its vote of term {m.term} for server {m.receiver}"
        yield from self._wait_for_disk(m, gap, "one_vote_per_term", what)
        while refusal := self._refusal(m.sender, m.term, m.receiver):
            yield refusal

    def _compared_logs(self, e: RaftEvent, m: Message) -> _Wait:
        own = e.log_end
        # If the event omits the term of the voter's last log entry, use a lower bound instead. The
        # lower bound is the term of the voter's last committed entry.
        if own is None and e.last and e.commit:
            own = Entry(self._history.committed_term(m.term, e.commit), e.last, e.line)
        while refusal := self._refusal(m.sender, m.term, m.receiver, own):
            yield refusal

    def _refusal(
        self, voter: str, term: int, to: str, own: Entry | None = None
    ) -> BrokenRuleError | None:
        """Returns a violation if the voter's log is newer than that of the candidate ``to``."""
        theirs = self._facts.candidates_log(term, to)
        if theirs and voter != to:
            for entry in [own] if own else self._entries_at_vote(voter, term, to):
                if not spec.grants_log(entry[:2], theirs[:2]):
                    line = theirs.line if own else entry.line
                    return rules.stale_log(to, theirs[:2], entry[:2], line).by(voter)
        return None

    def _entries_at_vote(self, voter: str, term: int, to: str) -> Iterator[Entry]:
        """Yields log entries that the voter certainly had when it voted in ``term``."""
        held = self._held[voter]
        count = bisect.bisect(held, (term,))
        if count and held[count - 1][1].at:
            since, entry = held[count - 1]
            # The voter had this entry in the earlier term `since`. Count the entry only if all
            # leaders from that term on had it too. A leader without the entry could have
            # overwritten it.
            if all(self._history.newest(t, entry.at)[:2] == entry[:2] for t in range(since, term)):
                yield entry
        # Later in this term, the voter may hold an entry from an earlier term. It is safe to assume
        # that the voter already had this entry when it voted. If the assumption is wrong, the entry
        # came from the winner. The winner's log is then at least as new, so no false violation is
        # reported.
        later = self._timelines[voter].holds.get(term)
        if later and later.term < term and self._leader(term) == to:
            yield later

    def _held_entries(self) -> dict[str, list[tuple[int, Entry]]]:
        """Returns, for each server, the log entries that are known to be on its disk.

        Each item is (a term in which the server had the entry, the entry). The lists are sorted.
        """
        held = collections.defaultdict(list)
        for (server, term), (index, line) in self._facts.acknowledged.items():
            held[server].append((term, self._history.newest(term, index, line)))
        return {s: sorted([*held[s], *self._timelines[s].holds.items()]) for s in self._placed}

    def _leader(self, term: int) -> str:
        return self._facts.leaders.get(term, (NOBODY, 0))[0]

    def _elected(self, term: int) -> _Wait:
        leader, record = self._leader(term), self._record
        if leader and not (leader == record.leader and term == record.first_term):
            yield from self._won(term, leader)
        # This term has log entries, but its leader is unknown. So wait until at least one server
        # could have won the term.
        elif self._fixed and term > record.first_term:
            attempts = [self._won(term, server) for server in self._fixed[0]]
            while all(next(attempt, None) for attempt in attempts):
                description = (
                    f"shows that term {term} has entries, although no server can have won it"
                )
                yield BrokenRuleError("leader_has_quorum", description)

    def _won(self, term: int, leader: str) -> _Wait:
        campaign, setting = self._timelines[leader].campaigns[term], self._facts.setting
        for gap in (self._candidacy_gap(leader, term), _Gap(campaign.ran)):
            yield from self._wait(
                leader, gap, "leader_has_quorum", f"the leadership of term {term}"
            )
        options = [setting.voters] if setting.voters else sorted(campaign.voters)
        if not options:
            return
        self._budget.spend(10 * StepLimit.PER_EVENT)
        recorded, gaps = setting.supporters[term, leader], {}
        for voter in {s for new, old in options for s in new + old} - {leader}:
            if refusal := self._refusal(voter, term, leader):
                gaps[voter] = _Gap(refusal.earlier, False)
            elif voter in recorded or not setting.every_vote:
                gaps[voter] = self._vote_gap(voter, term, leader)

        def wins(granted: frozenset[str]) -> bool:
            return any(self._quorums.wins(leader, v, granted) for v in options)

        for ready, line in self._gather(gaps, wins):
            votes = f"at most the votes of {listed({leader, *ready})}, {no_quorum(options[0])}"
            description = f"leads term {term} with {votes}"
            broken = BrokenRuleError("leader_has_quorum", description, line).by(leader)
            broken.election = Election(term, (leader,), ready, wins)
            yield broken
        if gaps.keys() <= recorded:
            return
        ready = self._ready(gaps)
        known, spare = ready & recorded, sorted(ready - recorded)
        count = bisect.bisect(range(len(spare)), False, key=lambda n: wins(known.union(spare[:n])))
        if count:
            votes = f"unrecorded votes from {listed(spare[:count])}"
            self.elections[term] = f"server {leader} can have won term {term} with {votes}"

    # --- entries ----------------------------------------------------------------------------------

    def _appended(self, term: int, index: int) -> _Wait:
        if leader := self._leader(term):
            gap = _Gap(self._timelines[leader].campaigns[term].lasts.last_below(index))
            yield from self._wait(leader, gap, "log_matching", f"entry {index}")

    def _acknowledged(self, m: Message) -> _Wait:
        timeline, index = self._timelines[m.sender], m.at or 0
        # Find the earliest point at which the sender could have sent this acknowledgement. After
        # sending it, the sender must keep all acknowledged entries until the term ends. In later
        # terms, the sender must keep only the committed entries, because a new leader may replace
        # uncommitted entries.
        kept = min(index, self._history.committed.get(m.term, 0))
        line = max(timeline.lasts_in[m.term].last_below(index), timeline.lasts.last_below(kept))
        gap = self._gap_in(m.sender, m.term, line)
        what = f"the log that it acknowledged up to entry {index} in term {m.term}"
        return self._wait_for_disk(m, gap, "acknowledged_entries_kept", what)

    def _wait_for_disk(self, m: Message, gap: _Gap, rule: str, what: str) -> _Wait:
        if gap.line == self._timelines[m.sender].terms.last_below(m.term):
            rule, what = "term_never_decreases", f"the term {m.term}"
        if sent := self._facts.sent.get(m):
            gap = _Gap(max(sent, gap.line), gap.possible and gap.line <= sent)
        return self._wait(m.sender, gap, rule, what)

    def _committed(self, term: int, index: int) -> _Wait:
        leader = self._leader(term)
        if leader and self._history.is_own(term, index) and term > self._record.first_term:
            gap = _Gap(self._timelines[leader].campaigns[term].commits.last_below(index))
            what = f"the commit of entry {index} as the leader of term {term}"
            yield from self._wait(leader, gap, "commit_follows_leader", what)

    def _replicated(self, term: int, index: int, shown: Voters | None) -> _Wait:
        """Waits until a quorum could have stored the entry at ``index`` by the end of ``term``."""
        voters, gaps = shown or self._fixed, {}
        if voters is None:
            return
        own = self._history.is_own(term, index) and term > self._record.first_term
        for server in {*voters[0], *voters[1]}:
            timeline = self._timelines[server]
            line = max(timeline.lasts.last_below(index), timeline.terms.last_below(term * own))
            gaps[server] = _Gap(line, not timeline.has_left(term, line))

        for ready, line in self._gather(gaps, functools.partial(self._quorums.agree, voters)):
            description = (
                f"shows that entry {index} is committed in term {term} with copies on at most "
                f"{listed(ready)}, {no_quorum(voters)}"
            )
            yield BrokenRuleError("commit_has_quorum", description, line)
