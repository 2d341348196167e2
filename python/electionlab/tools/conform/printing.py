"""Finds flaws of the printing that make a correct Raft look wrong in a text log.

Each function here looks for the signs of one flaw. If it finds them, it returns the cluster as it
would be without that flaw. A violation that then goes away proves nothing about the Raft.
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import itertools
from collections.abc import Callable, Iterator
from typing import NamedTuple

from electionlab.tools.conform.record import RaftEvent, Record
from electionlab.tools.conform.rules import BrokenRuleError

#: So many killed instances of a server may still be waiting for their last election timeout.
_RECENT_KILLS = 3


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
    """A violation in one ``cluster`` of the whole ``record``.

    ``hidden_kills`` says that servers may have been killed and restarted without any line.
    """

    record: Record
    cluster: Record
    broken: BrokenRuleError
    earlier: _EarlierTests
    hidden_kills: bool
    misordered: set[int]


class FlawFinder:
    """Finds the flaws of a text log. Its clusters must be passed in their order.

    ``guess_restarts`` is false if the user has said whether restarts may be missing.
    """

    def __init__(self, record: Record, guess_restarts: bool) -> None:
        self._record, self._earlier = record, _EarlierTests(record)
        self._hidden_kills = guess_restarts and all(e.kind != "restart" for e in record.events)
        self._finders: list[Callable[[_Case], Flaw | None]] = [
            _early_lines,
            _half_changes,
            _misordered_roles,
            _killed_servers,
            _spaced_values,
            *([_unprinted_restarts] if self._hidden_kills else []),
        ]

    @functools.cached_property
    def _misordered(self) -> set[int]:
        return _misordered_lines(self._record)

    def flaws(self, cluster: Record, broken: BrokenRuleError) -> Iterator[Flaw]:
        """Yields the flaws of which one cluster shows signs."""
        case = _Case(
            self._record, cluster, broken, self._earlier, self._hidden_kills, self._misordered
        )
        for find in self._finders:
            if flaw := find(case):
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


def _misordered_roles(case: _Case) -> Flaw | None:
    """Finds winners that show follower before they win, or candidate after it, in most elections.

    A Raft that really did so would hardly work, so the lines are the likelier cause.
    """
    misplaced = [e for e in case.cluster.events if e.role and e.line in case.misordered]
    if not misplaced:
        return None
    involved = [e for e in misplaced if e.line in (case.broken.line, case.broken.earlier)]
    first = (involved or misplaced)[0]
    cause = (
        f"most winners show their roles out of order, so check that line {first.line} rightly says "
        f"{first.role}, and print only after both the term and the role have changed"
    )
    cured = {e: dataclasses.replace(e, role=None) for e in misplaced}
    return Flaw(cause, [cured.get(e, e) for e in case.cluster.events])


def _misordered_lines(record: Record) -> set[int]:
    """Returns the lines that `_misordered_roles` suspects, if the whole record shows the habit."""
    terms: dict[tuple[int, str, int], list[RaftEvent]] = collections.defaultdict(list)
    cluster = 0
    for e in record.events:
        cluster += e.kind == "reset"
        if e.role and e.term and e.kind != "restart":
            terms[cluster, e.server, e.term].append(e)
    lines: set[int] = set()
    won = []
    for events in terms.values():
        roles = [e.role for e in events]
        runs = [n for n, role in enumerate(roles) if role == "candidate"]
        end = roles.index("leader") if "leader" in roles else max(runs, default=0)
        # A line with a message shows that the term came from another server.
        odd = [e.line for e in events[:end] if e.role == "follower" and not e.message]
        if "leader" in roles:
            odd += [events[n].line for n in runs if n > end]
            won.append(bool(odd))
        lines.update(odd)
    # One election shows no habit, but it is all that the first test of MIT's course has.
    habit = 2 * sum(won) > len(won) and (len(won) > 1 or record.tested)
    return lines if habit else set()


def _killed_servers(case: _Case) -> Flaw | None:
    """Finds all lines that may come from an instance that the tester has killed.

    A restarted server begins in the state of its killed instance, so a line that also fits the
    living instance is no less suspect.
    """
    if not case.record.tested:
        return None
    events = case.cluster.events
    servers, leftovers = case.earlier.before(events[0].line)
    seen = sorted([*leftovers, *events], key=lambda e: e.line)
    suspects = _suspects(seen, servers, case.hidden_kills).intersection(events)
    if not suspects:
        return None
    involved = [e for e in suspects if e.line in (case.broken.line, case.broken.earlier)]
    first = min(involved or suspects, key=lambda e: e.line)
    cause = (
        f"line {first.line} seems to come from an instance of server {first.server} that the "
        "tester has killed, so print nothing once rf.killed() is true"
    )
    # Without the suspect lines, a repeated commit index would look like a new commit.
    commits: dict[str, int | None] = {}
    kept = []
    for e in events:
        if e in suspects and e.commit is not None:
            commits[e.server] = e.commit
        if e not in suspects and (e.commit is None or e.commit != commits.get(e.server)):
            kept.append(e)
    return Flaw(cause, kept, "events")


class _EarlierTests:
    """Collects the killed instances of one test after another, and reads each test only once."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._servers: dict[str, _Instances] = collections.defaultdict(_Instances)

    @functools.cached_property
    def _ahead(self) -> collections.deque[list[RaftEvent]]:
        lines = sorted(self._record.events + self._record.leftovers, key=lambda e: e.line)
        groups = itertools.groupby(lines, lambda e: e.kind == "reset")
        return collections.deque(list(test) for reset, test in groups if not reset)

    def before(self, line: int) -> tuple[dict[str, _Instances], list[RaftEvent]]:
        """Returns each server's instances before the line's test, and that test's leftovers."""
        while self._ahead[0][-1].line < line:
            _suspects(self._ahead.popleft(), self._servers)
            self._servers.update({name: s.after_test() for name, s in self._servers.items()})
        copies = {name: s.after_test() for name, s in self._servers.items()}
        leftovers = set(self._record.leftovers).intersection(self._ahead[0])
        return collections.defaultdict(_Instances, copies), list(leftovers)


def _suspects(
    events: list[RaftEvent], servers: dict[str, _Instances], hidden_kills: bool = False
) -> set[RaftEvent]:
    """Follows the instances through one cluster, and returns the lines that fit a killed one.

    A killed instance is cut off from the network. It can only repeat its state, or run for election
    in one term after another without an answer.
    """
    runs = collections.Counter((e.server, e.term) for e in events if e.role == "candidate")
    answered = set(filter(None, map(_grants, events)))
    leads = collections.Counter((e.server, e.term) for e in events if e.role == "leader")
    repeats_roles = any(count > 1 for count in leads.values())
    next_term = _next_terms(events)
    suspects: set[RaftEvent] = set()
    highest = 0
    for e in events:
        s, term, election = servers[e.server], e.term or 0, (e.server, e.term)
        if e.kind == "restart":
            s.may_have_reached(highest)
            suspects.update(s.restart(e))
        elif term:
            ran = e.role == "candidate" or (not e.role and (election in runs or not runs))
            # If an election has an answer and only one candidate line, the living instance ran.
            unanswered = election not in answered or runs[election] > 1
            alone = ran and unanswered and not e.message and e.vote in (None, e.server)
            leaps = term > highest + 1
            misfit = e.role == "candidate" and (leaps or next_term[e] < term)
            wins = s.wins(e) and (election in answered or not repeats_roles)
            stays = s.may_stay(e) and not wins
            if stays or (alone and (s.may_run(e, misfit) or hidden_kills)):
                suspects.add(e)
            else:
                s.see(e, alone)
            if not ((leaps or misfit) and e in suspects):
                highest = max(highest, term)
    for s in servers.values():
        s.may_have_reached(highest)
    return suspects


class _Instances:
    """The states in which one server's living instance and its killed ones may be."""

    def __init__(self) -> None:
        self._shown = _State()
        #: A suspect line may be the living instance's after all, so it has several possible states.
        self._living: set[_State] = set()
        #: Its latest lines, as far as it may have printed them after a kill.
        self._last_lines: list[RaftEvent] = []
        #: The killed instances by term. One may print again after any time of silence.
        self._killed: dict[int, frozenset[_State]] = {}
        #: The terms that the latest killed instances may have learnt without printing them.
        self._unprinted: list[range] = []

    def may_have_reached(self, highest: int) -> None:
        """Notes that the living instance dies while its cluster is in the term ``highest``."""
        if terms := range(self._shown.term + 1, highest + 1):
            self._unprinted = [*self._unprinted, terms][-_RECENT_KILLS:]

    def see(self, e: RaftEvent, alone: bool) -> None:
        """Takes a line of the living instance. ``alone`` says that it needed no other server."""
        self._shown = self._shown.after(e)
        if alone:
            self._last_lines.append(e)
        else:
            self._living, self._last_lines = set(), []
        self._living.add(self._shown)

    def restart(self, e: RaftEvent) -> list[RaftEvent]:
        """Returns the lines that may lie between the kill, which is not printed, and this start.

        What the instance stored in that time is lost.
        """
        for state in self._living:
            self._remember(state)
        self._shown = self._shown.after(e)
        self._living = {self._shown, *(state.after(e) for state in self._living)}
        lines, self._last_lines = self._last_lines, []
        return lines

    def after_test(self) -> _Instances:
        """Returns a copy in which the living instance is killed too."""
        copy = _Instances()
        copy._killed, copy._unprinted = dict(self._killed), self._unprinted
        for state in self._living:
            copy._remember(state)
        return copy

    def wins(self, e: RaftEvent) -> bool:
        """Whether the line shows a leader of the term in which the living instance runs."""
        return e.role == "leader" and self._shown[:2] == (e.term, "candidate")

    def may_stay(self, e: RaftEvent) -> bool:
        """Whether the line may repeat the state of a killed instance."""
        if e.message or not any(old.allows(e) for old in self._killed.get(e.term or 0, ())):
            return False
        self._living.add(self._shown.after(e))
        return True

    def may_run(self, e: RaftEvent, misfit: bool) -> bool:
        """Whether a killed instance may run in the line's term.

        If the term is a ``misfit`` among those of the living cluster, any older instance may.
        """
        term = e.term or 0
        follows = any(old.role != "leader" for old in self._killed.get(term - 1, ()))
        follows |= any(term - 1 in terms for terms in self._unprinted)
        if not follows and not (misfit and any(old < term for old in self._killed)):
            return False
        self._remember(state := _State(term, "candidate", e.server))
        self._living.add(state)
        return True

    def _remember(self, state: _State) -> None:
        self._killed[state.term] = self._killed.get(state.term, frozenset()) | {state}


class _State(NamedTuple):
    """What an instance has shown in its latest term. ``last`` is the index of its last entry."""

    term: int = 0
    role: str | None = None
    vote: str | None = None
    last: int = 0

    def after(self, e: RaftEvent) -> _State:
        old = self if e.term in (None, self.term) else _State(e.term or 0)
        vote = grant[0] if (grant := _grants(e)) else e.vote or old.vote
        return _State(old.term, e.role or old.role, vote, old.last if e.last is None else e.last)

    def allows(self, e: RaftEvent) -> bool:
        """Whether an instance that stays in this state may print a line of the same term."""
        return (
            e.role in (None, self.role or "follower")
            and (e.vote is None or self.vote in (None, e.vote))
            and (e.last is None or e.last >= self.last)
        )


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
