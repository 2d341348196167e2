"""Estimates the offsets between the members' clocks from the order of causes and effects.

A cause happens before its effect. So if one member logs a cause and another logs the effect, the
two timestamps give a limit for the offset between their clocks. A shortest-path computation
combines these limits into an interval for each member's offset.
"""

from __future__ import annotations

import bisect
import collections
import dataclasses
import itertools
import math
import statistics
from collections.abc import Iterator

from electionlab.tools.audit.terms import ballot
from electionlab.tools.audit.timeline import ClusterLog, EventIndex, seconds
from electionlab.tools.logs.events import Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER
from electionlab.tools.logs.lines import ZONE_STEP

#: How long a running member may take to log its reaction to a message, in seconds.
_MAX_REACTION_S = 0.05
_EventPairs = list[tuple[LogEvent, LogEvent]]


@dataclasses.dataclass
class Clock:
    """The offset of one member's clock from the reference clock, in seconds.

    Attributes:
        ahead: The estimated offset. The true one lies between ``low`` and ``high``.
        uncertainty: The possible error of any corrected time.
        inversions: The (time, size in seconds) of each case in which an effect still precedes its
            cause after the correction.
    """

    ahead: float = 0.0
    low: float = -math.inf
    high: float = math.inf
    uncertainty: float = 0.0
    inversions: list[tuple[float, float]] = dataclasses.field(default_factory=list)

    def error(self, after: float, before: float) -> float:
        """Returns the possible error of corrected timestamps in this period, in seconds."""
        near = (size for at, size in self.inversions if after - size - 1 < at < before + size + 1)
        return self.uncertainty + max(near, default=0.0)


class _OffsetBounds:
    """Upper bounds on the offsets between all pairs of clocks.

    The clock of member b is at most ``most[a, b]`` seconds ahead of the clock of member a.
    """

    def __init__(self, members: list[str]) -> None:
        self.most = {(a, b): 0.0 if a == b else math.inf for a in members for b in members}

    def add(self, a: str, b: str, limit: float) -> None:
        """Records that b's clock is at most ``limit`` seconds ahead of a's clock.

        The bounds for all other pairs of clocks are tightened to match. If ``limit`` contradicts
        the known bounds, it is raised until it fits.
        """
        most = self.most
        allowed = max(limit, -most[b, a])
        if allowed < most[a, b]:
            for x, y in most:
                most[x, y] = min(most[x, y], most[x, a] + allowed + most[b, y])


def align(record: ClusterLog) -> dict[str, Clock]:
    """Corrects all event times to one reference clock, and returns each member's offset.

    The reference is the clock whose offset is the median of all members' offsets.
    """
    members = list(record.logs)
    if not members:
        return {}
    pairs = [
        (a, b) for a, b in _causal_pairs(record) if a.member and b.member not in ("", a.member)
    ]
    bounds = _offset_bounds(record, pairs)
    known = dict(bounds.most)
    ahead: dict[str, float] = {}
    first = min(members, key=lambda a: sum(min(known[a, b] + known[b, a], 1e3) for b in members))
    for member in sorted(members, key=lambda b: known[first, b] + known[b, first]):
        ahead[member] = _estimate_offset(-bounds.most[member, first], bounds.most[first, member])
        bounds.add(first, member, ahead[member])
        bounds.add(member, first, -ahead[member])
    zoned = [m for m in members if record.logs[m].events[0].zoned] or members
    middle = statistics.median_low(ahead[member] for member in zoned)
    base = next(member for member in (first, *zoned) if ahead[member] == middle)
    clocks = {m: Clock(ahead[m] - middle, -known[m, base], known[base, m]) for m in members}
    for member, log in record.logs.items():
        for event in log.events:
            event.at -= clocks[member].ahead
    _note_errors(record, clocks, pairs)
    return clocks


def _longest_delay(cause: LogEvent, effect: LogEvent) -> float:
    """Returns the longest possible time between two events, given that timestamps are rounded."""
    return effect.at - cause.at + (1.0 if cause.coarse or effect.coarse else 0.001)


def _note_errors(record: ClusterLog, clocks: dict[str, Clock], ordered: _EventPairs) -> None:
    if (skew := max(abs(clock.ahead) for clock in clocks.values())) > 0.2:
        for clock in clocks.values():
            # Some log lines belong to no known member, so their times cannot be corrected. They may
            # be wrong by as much as the largest clock offset.
            if record.unattributed.first({Kind.STOP, Kind.LATE, Kind.FSYNC, Kind.SILENCE}):
                clock.uncertainty = skew
            # The true clock offset lies between `low` and `high`, so the uncertainty is half that
            # range. Skip this for hashicorp/raft, where the audit rarely compares times from
            # different logs.
            elif record.form is not HASHICORP:
                clock.uncertainty = min((clock.high - clock.low) / 2, 30)
    for cause, effect in ordered:
        if (delay := _longest_delay(cause, effect)) < -0.01:
            for event in (cause, effect):
                clocks[event.member].inversions.append((event.at, -delay))
    if (worst := max((-_longest_delay(*pair) for pair in ordered), default=0.0)) > 0.1:
        record.notes.append(
            f"Some lines are {seconds(worst)} out of order, so a clock was set, lines are missing, "
            "or the logs are from different clusters. Audit a shorter period for better results."
        )


def _offset_bounds(record: ClusterLog, ordered: _EventPairs) -> _OffsetBounds:
    bounds = _OffsetBounds(list(record.logs))
    for cause, effect in sorted(ordered, key=lambda pair: -_longest_delay(*pair)):
        bounds.add(cause.member, effect.member, _longest_delay(cause, effect))
    pairs = itertools.combinations(() if record.form is ZOOKEEPER else record.logs, 2)
    loose = [
        (a, b) for a, b in pairs if bounds.most[a, b] + bounds.most[b, a] > 4 * _MAX_REACTION_S
    ]
    matches = [(*_commonest_gap(record, bounds, a, b), a, b) for a, b in loose]
    for count, gap, a, b in sorted(matches, reverse=True):
        if (
            count
            and -bounds.most[b, a] - _MAX_REACTION_S < gap < bounds.most[a, b] + _MAX_REACTION_S
        ):
            bounds.add(a, b, gap + _MAX_REACTION_S)
            bounds.add(b, a, _MAX_REACTION_S - gap)
    return bounds


def _estimate_offset(low: float, high: float) -> float:
    """Picks a likely clock offset between ``low`` and ``high``, in seconds.

    If zero or the offset of a time zone lies in that interval, it is returned. Otherwise the result
    is the middle of a narrow interval, or the end of a wide interval that is nearest to zero.
    """
    nearest = min(max(0.0, low), high)
    if low <= (zone := round(nearest / ZONE_STEP) * ZONE_STEP) <= high:
        return float(zone)
    return (low + high) / 2 if high - low < 2.5 else nearest


def _causal_pairs(record: ClusterLog) -> Iterator[tuple[LogEvent, LogEvent]]:
    """Yields pairs of log events (a, b) where the protocol guarantees that a happened before b."""
    wins = {event.term: event for event in record.all({Kind.WON}) if event.term}
    yield from itertools.pairwise(wins[term] for term in sorted(wins))
    if record.form is ETCD:
        yield from _etcd_votes(record)
    elif record.form is HASHICORP:
        for timeout in record.all({Kind.TIMEOUT}):
            if timeout.peer and timeout.term in wins:
                yield wins[timeout.term], timeout
        return
    else:
        yield from _zookeeper_votes(record)
    rejoined: dict[str, set[int]] = collections.defaultdict(set)
    for follows in record.all({Kind.FOLLOWS}):
        if (won := wins.get(follows.term)) and won.member == follows.peer:
            chosen = record.log(won.member).last({Kind.CHOSEN}, before=won.at)
            if chosen or record.form is ETCD:
                yield chosen or won, follows
            if chosen and (
                decided := record.log(follows.member).last({Kind.FOLLOWER}, before=follows.at)
            ):
                log = record.log(won.member)
                end = log.first({Kind.CANDIDATE, Kind.START}, won.at)
                joined = log.all(
                    {Kind.REACHED}, chosen.at, end.at if end else math.inf, follows.member
                )
                if joined and follows.term not in rejoined[follows.member]:
                    yield decided, joined[-1]
                rejoined[follows.member].add(follows.term)


def _etcd_votes(record: ClusterLog) -> Iterator[tuple[LogEvent, LogEvent]]:
    candidacies = {(e.member, e.term): e for e in record.all({Kind.CANDIDATE}) if not e.detail}
    votes = {(e.member, e.peer, e.term): e for e in record.all({Kind.VOTED})}
    for event in record.all({Kind.VOTED, Kind.HIGHER}):
        if event.detail in ("", "MsgVote") and (cause := candidacies.get((event.peer, event.term))):
            yield cause, event
    for event in record.all({Kind.ANSWER}):
        if event.detail == "MsgVote" and (
            vote := votes.get((event.peer, event.member, event.term))
        ):
            yield vote, event


def _zookeeper_votes(record: ClusterLog) -> Iterator[tuple[LogEvent, LogEvent]]:
    """Yields (cause, effect) pairs of log events for ZooKeeper's votes.

    The cause is the line in which a member starts an election. The effect is a line in which any
    member receives that member's vote. A member also sends each vote to itself, so its own log
    shows which election the vote belongs to.
    """
    ballots = [(event, ballot(event)) for event in record.all({Kind.ASKED})]
    entered: dict[object, LogEvent | None] = {}
    for event, vote in ballots:
        if event.peer == event.member:
            began = record.log(event.member).last({Kind.ASKS}, before=event.at)
            entered.setdefault((event.peer, vote), began)
    for event, vote in ballots:
        if any(vote) and (began := entered.get((event.peer, vote))):
            yield began, event


def _etcd_reactions(a: EventIndex, b: EventIndex) -> Iterator[tuple[LogEvent, list[LogEvent]]]:
    """Yields the events in etcd log ``b`` that are immediate reactions to events in log ``a``.

    Each event comes with a list of its possible causes in log ``a``. The reactions are new
    connections, which both ends log at the same moment, and votes, which a voter casts as soon as
    it is asked.
    """
    me, other = b.events[0].member, a.events[0].member
    connections = a.all({Kind.REACHED}, peer=me)
    for reached in b.all({Kind.REACHED}, peer=other)[:40]:
        yield reached, connections
    for voted in b.all({Kind.VOTED}, peer=other)[:40]:
        yield voted, [e for e in a.all({Kind.CANDIDATE}) if e.term == voted.term and not e.detail]


def _hashicorp_reactions(a: EventIndex, b: EventIndex) -> Iterator[tuple[LogEvent, list[LogEvent]]]:
    """Yields the events in log ``b`` that are immediate reactions to events in log ``a``.

    Both logs come from hashicorp/raft.

    Each event comes with a list of its possible causes in log ``a``.
    """
    me, other = b.events[0].member, a.events[0].member
    # Collect the log lines in which `a` becomes a candidate. Group them by the leader that `a` was
    # waiting for when it timed out.
    campaigns = collections.defaultdict(list)
    for candidate in a.all({Kind.CANDIDATE}):
        if timeout := a.last({Kind.TIMEOUT}, before=candidate.at):
            campaigns[timeout.peer].append(candidate)
    for asked in b.all({Kind.ASKED}, peer=other)[:100]:
        # Skip the vote requests that `b` received while it was leader, because `b` may have been
        # paused and logged them late.
        if asked.detail not in ("", me):
            yield asked, campaigns[asked.detail]
    wins = {event.term: event for event in a.all({Kind.WON})}
    for follower in b.all({Kind.FOLLOWER}):
        before = b.last({Kind.CANDIDATE, Kind.LEADER, Kind.START}, before=follower.at)
        if before and before.kind == Kind.CANDIDATE and before.term in wins:
            prompt = a.all(
                {Kind.REACHED}, wins[before.term].at, wins[before.term].at + _MAX_REACTION_S, me
            )
            yield follower, prompt
        elif (
            before and before.kind == Kind.LEADER and (own := b.last({Kind.WON}, before=before.at))
        ):
            if not (won := wins.get(own.term + 1)):
                continue
            # `b` was the leader, and `a` won the next term. If `a` did not time out first, `b`
            # transferred the leadership to `a`. In that case `b` stepped down as soon as `a` became
            # a candidate.
            if not a.last({Kind.TIMEOUT, Kind.RETRY}, won.at - 3, won.at):
                yield follower, a.all({Kind.CANDIDATE}, won.at - 1, won.at)
            # The old leader `b` logged no warning about silent followers, so `b` must have been
            # paused. After the pause, `b` stepped down as soon as the new leader `a` reached it.
            elif not b.last({Kind.SILENCE}, follower.at - 10, follower.at):
                yield follower, a.all({Kind.REACHED, Kind.BACKS_UP}, won.at, won.at + 9, me)[:1]
    for behind in b.all({Kind.BEHIND})[:100]:
        yield behind, a.all({Kind.BACKS_UP}, peer=me)


def _commonest_gap(record: ClusterLog, bounds: _OffsetBounds, a: str, b: str) -> tuple[int, float]:
    """Estimates how many seconds the clock of member ``b`` is ahead of the clock of member ``a``.

    Some log lines are immediate reactions to a line in the other member's log, so the time
    difference between the two lines is about the clock offset. The logs do not always say which
    lines belong together. So all possible pairs are tried, and the most common difference is
    chosen.

    Returns the number of pairs with that difference, and the difference. Returns (0, 0.0) if too
    few pairs agree.
    """
    gaps, reactions = [], set()
    find = _hashicorp_reactions if record.form is HASHICORP else _etcd_reactions
    for sign, x, y in ((1, a, b), (-1, b, a)):
        for effect, causes in find(record.logs[x], record.logs[y]):
            for cause in causes[:200]:
                gap = sign * (effect.at - cause.at)
                if -bounds.most[b, a] <= gap <= bounds.most[a, b] and not effect.coarse:
                    gaps.append(gap)
                    reactions.add(effect)
    gaps.sort()
    groups = (gaps[i : bisect.bisect(gaps, gap + _MAX_REACTION_S)] for i, gap in enumerate(gaps))
    best = max(
        groups, key=lambda g: (len(g) + (abs(g[0]) < _MAX_REACTION_S), -abs(g[0])), default=[]
    )
    return (len(best), statistics.median(best)) if 4 * len(best) > len(reactions) else (0, 0.0)
