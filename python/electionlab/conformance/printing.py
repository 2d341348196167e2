"""Finds flaws of the printing that make a correct Raft look wrong in a text log.

Each function here looks for the signs of one flaw. If it finds them, it returns the cluster as it
would be without that flaw. A violation that then goes away proves nothing about the Raft.
"""

from __future__ import annotations

import bisect
import collections
import dataclasses
from collections.abc import Callable, Iterator
from typing import NamedTuple

from electionlab.conformance.record import RaftEvent, Record
from electionlab.conformance.rules import BrokenRuleError

#: To bound the time, the search for killed servers looks at only so many events before a cluster,
#: and at so many instances of each server.
_LOOK_BACK, _INSTANCES = 5000, 200


class Flaw(NamedTuple):
    """A suspected flaw of the printing.

    Attributes:
        cause: The flaw and its cure, as a clause that can follow "however,".
        events: The cluster's events without the flaw.
        missing: What these events may leave out at least; see `electionlab.conform`.
    """

    cause: str
    events: list[RaftEvent]
    missing: str = "nothing"


class _Case(NamedTuple):
    """A violation in one ``cluster`` of the whole ``record``."""

    record: Record
    cluster: Record
    broken: BrokenRuleError


def flaws(
    record: Record, cluster: Record, broken: BrokenRuleError, guess_restarts: bool
) -> Iterator[Flaw]:
    """Yields the flaws of which one cluster of a text log shows signs.

    ``guess_restarts`` is false if the user has said whether restarts may be missing.
    """
    finders: list[Callable[[_Case], Flaw | None]] = [
        _early_lines,
        _half_changes,
        _killed_servers,
        _spaced_values,
    ]
    for find in [*finders, _unprinted_restarts] if guess_restarts else finders:
        if flaw := find(_Case(record, cluster, broken)):
            yield flaw


def _grants(e: RaftEvent) -> tuple[str, int] | None:
    """Returns the candidate and the term, if the event is the grant of a vote."""
    m = e.message
    return (m.receiver, m.term) if m and e.kind == "send" and m.kind == "VoteReply" else None


def _early_lines(case: _Case) -> Flaw | None:
    """Finds candidate or grant lines that show the old term in most of the elections won."""
    events = case.cluster.events
    won = {(e.server, e.term) for e in events if e.role == "leader" and e.term}
    ran = {(e.server, e.term) for e in events if e.role == "candidate"}
    granted = set(filter(None, map(_grants, events)))

    def early(shown: set[tuple[str, int | None]] | set[tuple[str, int]]) -> bool:
        before = sum((s, term - 1) in shown and (s, term) not in shown for s, term in won)
        return before > sum(election in shown for election in won)

    cure = "line seems to be printed before the term is raised, so print it after the change"
    if early(ran):
        raised = [
            dataclasses.replace(e, term=e.term + 1, vote=None)
            if e.role == "candidate" and e.term is not None and not e.message
            else e
            for e in events
        ]
        return Flaw(f"the candidate {cure}", raised)
    if early(granted):
        return Flaw(f"the grant {cure}", [e for e in events if not _grants(e)], "events")
    return None


def _half_changes(case: _Case) -> Flaw | None:
    """Finds lines that are printed between the change of a term and the change of the role."""
    latest: dict[str, list[RaftEvent]] = collections.defaultdict(list)
    halves = []
    for after in case.cluster.events:
        if after.role and after.term is not None:
            seen = latest[after.server] = [*latest[after.server][-2:], after]
            if len(seen) == 3 and seen[1].line in case.record.passing:
                before, e, _ = seen
                changes_both = before.role != after.role and (before.term or 0) < after.term
                mixed = (before.role, after.term), (after.role, before.term)
                if changes_both and (e.role, e.term) in mixed and e.role != "follower":
                    halves.append(e)
    if not halves:
        return None
    cause = (
        f"line {halves[0].line} seems to be printed after only one of the term and the role has "
        "changed, so print after both changes"
    )
    cured = {e: dataclasses.replace(e, role=None) for e in halves}
    return Flaw(cause, [cured.get(e, e) for e in case.cluster.events])


def _killed_servers(case: _Case) -> Flaw | None:
    """Finds lines that continue the terms of a server's killed instance, and that nobody answers.

    A killed instance is cut off from the network. It can only keep its role, or run for election in
    one term after another.
    """
    if not case.record.tested:
        return None
    events, everything = case.cluster.events, case.record.events
    instances = _Instances()
    first_event = bisect.bisect_left(everything, events[0].line, key=lambda e: e.line)
    for e in everything[max(0, first_event - _LOOK_BACK) : first_event]:
        instances.see(e)
    answered = set(filter(None, map(_grants, events)))
    prints_candidates = any(e.role == "candidate" for e in events)
    next_term = _next_terms(events)
    suspects, highest = set(), 0
    for e in events:
        term, own = e.term, instances.alive.get(e.server, (0, None))
        if term and not e.message and e.kind != "restart":
            if e.role == "candidate":
                alone = (e.server, term) not in answered
                leaps = alone and term > highest + 1
                misfit = leaps or (alone and next_term[e] < term) or term <= own[0]
                killed = instances.may_run(e.server, term, leaps)
                if alone and instances.restarted.get(e.server) == term - 1:
                    # Nothing tells the two instances apart, because both may run in this term.
                    instances.restarted[e.server], misfit = term, True
            else:
                ran = own == (term, "candidate") if prints_candidates else own != (term, "follower")
                unelected = e.role == "leader" and not ran
                misfit = unelected or term > highest + 1 or next_term[e] < term or term < own[0]
                killed = instances.may_stay(e.server, term, e.role)
            if killed and misfit and own != (term, e.role or own[1]):
                suspects.add(e)
                continue
        instances.see(e)
        highest = max(highest, term or 0)
    if not suspects:
        return None
    involved = [e for e in suspects if e.line in (case.broken.line, case.broken.earlier)]
    first = min(involved or suspects, key=lambda e: e.line)
    cause = (
        f"line {first.line} seems to come from an instance of server {first.server} that the "
        "tester has killed, so print nothing once rf.killed() is true"
    )
    return Flaw(cause, [e for e in events if e not in suspects])


class _Instances:
    """The (term, role) of each server's living instance, and those of its killed ones."""

    def __init__(self) -> None:
        self.alive: dict[str, tuple[int, str | None]] = {}
        self._killed: dict[str, collections.deque[tuple[int, str | None]]]
        self._killed = collections.defaultdict(lambda: collections.deque(maxlen=_INSTANCES))
        #: For each server that restarted in this cluster, the term of its killed instance.
        self.restarted: dict[str, int] = {}
        self._reached = 0  # the highest term of the previous cluster

    def see(self, e: RaftEvent) -> None:
        if e.kind == "reset" and self.alive:
            self._reached = max(term for term, _ in self.alive.values())
            for server, state in self.alive.items():
                self._killed[server].append(state)
            self.alive = {}
        if e.kind == "reset":
            self.restarted = {}
        if e.kind == "restart" and e.server in self.alive:
            self.restarted[e.server] = self.alive[e.server][0]
            self._killed[e.server].append(self.alive.pop(e.server))
        if e.term:
            term, role = self.alive.get(e.server, (0, None))
            self.alive[e.server] = e.term, e.role or (role if term == e.term else None)

    def may_stay(self, server: str, term: int, role: str | None) -> bool:
        """Whether a killed instance was last seen in this term and role."""
        return any(term == old and role in (None, was) for old, was in self._killed[server])

    def may_run(self, server: str, term: int, leaps: bool) -> bool:
        """Whether a killed instance may run in this term, which is then remembered for it.

        If the term ``leaps`` beyond those of the living cluster, any older instance may.
        """
        killed = self._killed[server]
        if (term, "candidate") in killed:
            return True
        if any(old < term and (leaps or term <= max(old, self._reached) + 1) for old, _ in killed):
            killed.append((term, "candidate"))
            return True
        return False


def _next_terms(events: list[RaftEvent]) -> dict[RaftEvent, int]:
    """Returns for each event the next other term that its server shows, or else its own term."""
    found = {}
    ahead: dict[str, tuple[int, int]] = {}
    for e in reversed(events):
        if e.term:
            term, other = ahead.get(e.server, (e.term, e.term))
            found[e] = other if term == e.term else term
            ahead[e.server] = e.term, found[e]
    return found


def _spaced_values(case: _Case) -> Flaw | None:
    """Finds applied values whose end is unclear, because they have spaces and no brackets."""

    def unclear(e: RaftEvent) -> bool:
        return e.kind == "apply" and " " in e.detail[1] and e.detail[1][-1] not in ")]}\"'"

    events = [e for e in case.cluster.events if not unclear(e)]
    if len(events) == len(case.cluster.events):
        return None
    cause = "the words after a value may not belong to it, so put each value in quotes or brackets"
    return Flaw(cause, events)


def _unprinted_restarts(case: _Case) -> Flaw | None:
    """Finds a loss of state that is normal in a restart, in a log that shows no start at all."""
    if any(e.kind == "restart" for e in case.record.events):
        return None
    events, broken = case.cluster.events, case.broken
    if broken.rule == "term_never_decreases":
        terms: dict[str, int] = {}
        fallen = set()
        for e in events:
            if e.term is not None and e.term < terms.setdefault(e.server, 0):
                fallen.add(e.server)
            terms[e.server] = max(terms.get(e.server, 0), e.term or 0)
        if len(fallen) > 1:
            cause = (
                "several servers go back, so a new cluster may begin there; print start at every "
                "start, and give the pattern a rule 'reset'"
            )
            return Flaw(cause, [e for e in events if e.line < broken.line], "events")
    # A commit index is never stored, and a killed server often runs for election once more. In
    # contrast, a server stores a vote or a term that it has from another server at once.
    unstored = broken.rule == "commit_never_decreases" or (
        broken.rule in ("term_never_decreases", "one_vote_per_term")
        and any(e.line == broken.earlier and e.role == "candidate" for e in events)
    )
    cause = (
        "a restart would explain this and the log shows no start at all, so print start at every "
        "start, or pass --missing events if no server restarted"
    )
    return Flaw(cause, events, "restarts") if unstored else None
