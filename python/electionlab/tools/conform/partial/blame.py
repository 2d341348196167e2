"""Finds the voter whose forgotten vote made an election impossible.

A server may print a vote and crash before it stores and sends it. So a vote that is gone after a
restart proves nothing alone, and the search fails only at a leader that needed the vote. That
leader did nothing wrong.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from electionlab.tools.conform import rules
from electionlab.tools.conform.partial.facts import vote_in
from electionlab.tools.conform.record import RaftEvent
from electionlab.tools.conform.rules import BrokenRuleError, Election


class _Lapse(NamedTuple):
    """The event in which a server votes, and a later one in which it shows the vote ``instead``."""

    voted: RaftEvent
    to: str
    forgot: RaftEvent
    instead: str


def forgetful_voter(election: Election, events: Sequence[RaftEvent]) -> BrokenRuleError | None:
    """Returns the violation of a voter that explains the election, or None if there is none."""
    term, leaders = election.term, election.leaders
    lapses = [
        lapse
        for lapse in _lapses(term, events)
        if lapse.to in leaders and lapse.voted.server not in election.granted
    ]
    if len(leaders) > 1:
        lapses = [lapse for lapse in lapses if lapse.instead in leaders]
        harm = f"servers {' and '.join(leaders)} both lead term {term}"
    else:
        harm = f"server {leaders[0]} cannot have won term {term} without a forgotten vote"
    if not lapses or not election.wins(election.granted | {x.voted.server for x in lapses}):
        return None
    voted, to, forgot, instead = lapses[-1]
    broken = rules.second_vote(term, instead, to, voted.line)
    broken.description += f", and {harm}"
    if others := {lapse.voted.server for lapse in lapses} - {voted.server}:
        broken.description += f"; the votes of {rules.listed(others)} were forgotten too"
    won = {e.server: e.line for e in reversed(events) if (e.role, e.term) == ("leader", term)}
    broken.also = tuple(won.values())
    return broken.by(forgot.server, forgot.line)


def _lapses(term: int, events: Sequence[RaftEvent]) -> Iterator[_Lapse]:
    votes: dict[str, tuple[RaftEvent, str]] = {}
    for e in events:
        vote = vote_in(e)
        now = vote[2] if vote and vote[:2] == (e.server, term) else None
        if now is None and e.term == term:
            now = e.vote
        if e.server in votes:
            voted, to = votes[e.server]
            if now is not None and now != to:
                yield _Lapse(voted, to, e, now)
        if now and now != votes.get(e.server, (e, ""))[1]:
            votes[e.server] = e, now


def own_lines(broken: BrokenRuleError, events: Sequence[RaftEvent]) -> tuple[int, ...]:
    """Returns the blamed server's lines that belong with the quoted lines.

    These are its side of a vote that another server received, and its last restart in between.
    """
    quoted = {broken.earlier, broken.line, *broken.also} - {0}
    own = [e for e in events if e.server == broken.server]
    votes = {vote_in(e) for e in events if e.line in quoted and e.server != broken.server}
    cast = {vote: e.line for e in reversed(own) if (vote := vote_in(e)) and vote in votes}
    first, last = min(quoted.union(cast.values())), max(quoted)
    restarts = [e.line for e in own if e.kind == "restart" and first < e.line < last]
    return (*cast.values(), *restarts[-1:])
