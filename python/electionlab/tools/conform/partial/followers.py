"""Compares the ends of the logs that a text log shows with the leaders' logs.

A text log does not show which entries a message carried, or which were acknowledged. But by Log
Matching, the index and the term of a server's last entry identify its whole log.
"""

from __future__ import annotations

import collections
from typing import NamedTuple

from electionlab.tools.conform import rules, spec
from electionlab.tools.conform.partial.facts import Facts
from electionlab.tools.conform.partial.history import History
from electionlab.tools.conform.record import FROM_LEADER, Entry, RaftEvent
from electionlab.tools.conform.rules import BrokenRuleError, at


class _Seen(NamedTuple):
    """A server's latest event with the length of its log.

    ``copied`` says that the log has grown in ``term``, so it is a prefix of that leader's log.
    """

    event: RaftEvent
    term: int
    last: int
    copied: bool


def check_cuts(facts: Facts, history: History) -> None:
    """Raises `BrokenRuleError` if a server removes entries that conflict with no leader's (5.3).

    A restart excuses any loss, because a server may print an entry before it has stored it.
    """
    if facts.setting.missing == "restarts":
        return
    for timeline in facts.timelines.values():
        seen, commit = None, (0, 0)
        for e in timeline.events:
            if e.kind == "restart":
                seen, commit = None, (0, 0)
            if e.commit is not None:
                commit = e.commit, e.line
            if e.last is None:
                continue
            if not spec.may_commit(commit[0], e.last):
                raise rules.dropped(e.last + 1, True, commit[1]).by(e.server, e.line)
            m = e.message
            term = m.term if m and m.kind in FROM_LEADER else e.term
            if term is None:
                continue
            if seen and e.last < seen.last and _must_keep(seen, term, history):
                raise rules.dropped(e.last + 1, False, seen.event.line).by(e.server, e.line)
            copied: bool = (
                seen is not None and seen.term == term and (seen.copied or e.last > seen.last)
            )
            seen = _Seen(e, term, e.last, copied)


def _must_keep(seen: _Seen, term: int, history: History) -> bool:
    """Whether every leader up to ``term`` that the server can have followed has its whole log."""
    if seen.copied and seen.term == term:
        return True
    end = seen.event.log_end
    if end is None or term < seen.term:
        return False
    return all(history.newest(t, end.at)[:2] == end[:2] for t in range(seen.term, term + 1))


def check_commits(facts: Facts, history: History) -> None:
    """Raises `BrokenRuleError` if two different entries are committed at one index (5.4.3).

    Terms never decrease along the one committed log. So once an entry of some term is committed, no
    log that ends in an older term can be committed up to that index or beyond it.
    """
    # By term and server, an event that commits an entry of that term.
    newer: dict[int, dict[str, RaftEvent]] = collections.defaultdict(dict)
    older: dict[int, RaftEvent] = {}  # by the term in which a log ends, its highest commit
    for e in facts.events:
        if not e.commit:
            continue
        for owner in (e.last_term, e.term):
            if owner and (term := history.newest(owner, e.commit).term):
                newer[term].setdefault(e.server, e)
        if e.last_term and e.commit > (older.setdefault(e.last_term, e).commit or 0):
            older[e.last_term] = e
    first: Entry | None = None  # the lowest committed index that holds an entry of a later term
    for term in sorted({*newer, *older}, reverse=True):
        if first and term in older and first.at <= (older[term].commit or 0):
            raise _stale_commit(older[term], first, newer[first.term])
        if term in newer:
            entry = Entry(term, *history.first_own(term))
            first = entry if first is None or entry.at < first.at else first


def _stale_commit(e: RaftEvent, entry: Entry, others: dict[str, RaftEvent]) -> BrokenRuleError:
    other = min(others.values(), key=lambda other: other.server == e.server)
    description = f"commits entry {entry.at} from a log that ends in term {e.last_term}, but "
    if other.server == e.server and other.term == e.term:
        description += f"its leader has {entry} there"
        broken = BrokenRuleError("commit_follows_leader", description, entry.line)
    else:
        description += f"server {other.server} committed {entry} {at(other.line)}"
        broken = BrokenRuleError("state_machine_safety", description, other.line)
    return broken.by(e.server, e.line)
