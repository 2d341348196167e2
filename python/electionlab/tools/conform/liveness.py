"""Points out elections that never end or never stop.

Raft's rules allow both, and a broken network causes both. So they are warnings and change no
verdict. Times are only compared with each other, because an etcd trace does not give their unit.
"""

from __future__ import annotations

import collections
import itertools
import statistics
from collections.abc import Iterator, Sequence

from electionlab.tools.conform.record import FROM_LEADER, RaftEvent, Record

#: This many failed elections in a row are pointed out if the record ends with them. Random timeouts
#: rarely split even two votes in a row. If a leader follows, it takes three times as many, because
#: testers cut the network for a few timeouts on purpose.
_MIN_FAILED_ELECTIONS = 5
#: This many leaders in a row must be replaced although they were within reach.
_MIN_REPLACED_LEADERS = 5
#: This many elections must begin just after a heartbeat.
_MIN_HASTY_ELECTIONS = 3


def warnings(record: Record) -> tuple[str, ...]:
    """Returns one sentence for each kind of trouble with elections."""
    terms = _Terms(record.events)
    return (*itertools.islice(terms.never_end(), 1), *itertools.islice(terms.never_stop(), 1))


class _Terms:
    """Who ran, voted and led in each term of a run."""

    def __init__(self, events: Sequence[RaftEvent]) -> None:
        self.servers: set[str] = set()
        self.candidates: dict[int, dict[str, RaftEvent]] = collections.defaultdict(dict)
        #: For each term, every server's first event in it.
        self.entered: dict[int, dict[str, RaftEvent]] = collections.defaultdict(dict)
        self.voters: dict[int, set[str]] = collections.defaultdict(set)
        self.leaders: dict[int, RaftEvent] = {}
        self.led: set[int] = set()
        #: The (server, term) in which a server crashed or restarted.
        self.restarted: set[tuple[str, int]] = set()
        #: The times between two heartbeats that a follower got from its leader.
        self.intervals: list[float] = []
        #: Each candidacy that ends a term, with the last message from that term's leader.
        self.timeouts: list[tuple[float, RaftEvent, RaftEvent]] = []
        self._last_leader_message: dict[str, RaftEvent] = {}
        self._current_terms: dict[str, int] = {}
        for e in events:
            self._add_event(e)

    def _add_event(self, e: RaftEvent) -> None:
        server, term, m = e.server, e.term, e.message
        self.servers.add(server)
        if e.kind in ("crash", "restart"):
            self.restarted.add((server, self._current_terms.get(server, 0)))
            self._last_leader_message.pop(server, None)
        if e.last_term:
            self.led.add(e.last_term)
        if m and m.kind in FROM_LEADER:
            self.led.add(m.term)
            if e.kind == "receive" and m.term >= (term or 0):
                waited = self._time_since_heard(e, m.term)
                # A message with new entries says nothing about the interval of heartbeats.
                if waited is not None and e.last == self._last_leader_message[server].last:
                    self.intervals.append(waited)
                self._last_leader_message[server] = e
        elif m and m.kind == "VoteReply" and m.ok:
            self.voters[m.term].add(m.sender)
        if not term:
            return
        if term != self._current_terms.get(server):
            self._current_terms[server] = term
            self.entered[term].setdefault(server, e)
        if e.role == "leader":
            self.led.add(term)
            self.leaders.setdefault(term, e)
        elif e.role == "candidate" and server not in self.candidates[term]:
            self.candidates[term][server] = e
            if (waited := self._time_since_heard(e, term - 1)) is not None:
                self.timeouts.append((waited, self._last_leader_message[server], e))

    def _time_since_heard(self, e: RaftEvent, term: int) -> float | None:
        """Returns the time since the server last heard from the leader of ``term``, if known."""
        before = self._last_leader_message.get(e.server)
        if not before or not before.message or before.message.term != term:
            return None
        if e.time is None or before.time is None or e.time < before.time:
            return None
        return e.time - before.time

    def split(self, terms: list[int]) -> bool:
        """Whether in most of these terms, too many servers ran for any to win a majority."""
        size = len(self.servers)
        hopeless = sum(2 * (size - len(self.candidates[term]) + 1) <= size for term in terms)
        return 2 * hopeless > len(terms)

    def never_end(self) -> Iterator[str]:
        newest = max(self.led, default=0)
        for led, group in itertools.groupby(
            sorted({*self.candidates, *self.led}), self.led.__contains__
        ):
            terms = list(group)
            if led or len(terms) < _MIN_FAILED_ELECTIONS * (1 if terms[0] > newest else 3):
                continue
            # A minority that is cut off runs in vain, while the others may have a leader.
            if 2 * len({s for term in terms for s in self.entered[term]}) <= len(self.servers):
                continue
            lines = [e.line for term in terms for e in self.candidates[term].values()]
            advice = "check why votes are refused or not counted"
            if self.split(terms):
                advice = "these are split votes, so check that each timeout is drawn at random"
            yield (
                f"{len(terms)} elections in a row show no leader (terms {terms[0]} to {terms[-1]}, "
                f"lines {min(lines)} to {max(lines)}); unless the network was cut, {advice}"
            )

    def never_stop(self) -> Iterator[str]:
        usual = statistics.median(self.intervals) if self.intervals else 0
        hasty = [(heard, ran) for waited, heard, ran in self.timeouts if waited < usual]
        terms = {ran.term for _, ran in hasty}
        if len(terms) >= _MIN_HASTY_ELECTIONS and 2 * len(terms) >= len(
            {e.term for *_, e in self.timeouts}
        ):
            heard, ran = hasty[0]
            yield (
                f"in {len(terms)} terms, a follower runs for election less than one heartbeat "
                f"interval after it heard from its leader (first at lines {heard.line} and "
                f"{ran.line}); unless the leaders handed over, check that every heartbeat resets "
                "the election timer"
            )
        pairs = itertools.pairwise(sorted(self.leaders))
        for needless, group in itertools.groupby(
            pairs, lambda pair: self._leader_was_in_reach(*pair)
        ):
            if needless and len(run := list(group)) >= _MIN_REPLACED_LEADERS:
                first, last = run[0][0], run[-1][1]
                yield (
                    f"{len(run)} leaders in a row are replaced although they take part in the next "
                    f"election (terms {first} to {last}, lines {self.leaders[first].line} to "
                    f"{self.leaders[last].line}); unless the network was failing, check that "
                    "heartbeats are sent well within the timeout and reset the election timer"
                )

    def _leader_was_in_reach(self, term: int, following: int) -> bool:
        """Whether the leader of ``term`` was up, and learned of the next election in time."""
        old, won = self.leaders[term].server, self.leaders[following].time
        if (old, term) in self.restarted:
            return False
        learned = self.entered[following].get(old)
        in_time = learned and learned.time is not None and won is not None and learned.time < won
        return bool(in_time) or old in self.voters[following]
