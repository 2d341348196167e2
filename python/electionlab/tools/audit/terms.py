"""Finds the leader of each term in a cluster's logs.

The leaders are sorted by term rather than by time, so clock errors do not affect their order.
"""

from __future__ import annotations

import dataclasses
import re

from electionlab.tools.audit.timeline import ClusterLog, EventIndex
from electionlab.tools.logs.events import Kind, LogEvent
from electionlab.tools.logs.formats import HASHICORP, ZOOKEEPER

LOOKING = re.compile(r"n\.state:LOOKING|LOOKING \(n")
_LOG_TERM = re.compile(r"\[logterm: (\d{1,18})")
#: Split votes may delay the first election of a new cluster until this term.
_LATEST_FIRST_TERM = 5


@dataclasses.dataclass
class Term:
    """A term that had a leader.

    Attributes:
        number: The term or epoch, or 0 if it is not known.
        leader: The leader's id, or "" if it is not known.
        began: The line that shows the election, or None if the logs only show its result.
    """

    number: int
    leader: str
    began: LogEvent | None


def complete(record: ClusterLog) -> None:
    """Fills in missing terms and leaders in the log events, using the neighbouring lines."""
    for log in record.logs.values():
        if record.form is HASHICORP:
            _fill_in_hashicorp_terms(log)
        elif record.form is ZOOKEEPER:
            _fill_in_zookeeper_terms(log, record.size)
        else:
            for timeout in log.all({Kind.TIMEOUT}):
                lost = log.first(
                    {Kind.LOST, Kind.FOLLOWER, Kind.TIMEOUT}, timeout.at, timeout.at + 1
                )
                timeout.peer = lost.peer if lost else ""
        for won in log.all({Kind.WON}):
            candidate = log.last({Kind.CANDIDATE, Kind.WON}, won.at - 60, won.at)
            if candidate and candidate.kind == Kind.CANDIDATE:
                # Old server versions omit the term from the log line about winning an election, so
                # take the term from the preceding "candidate" line.
                won.term = max(won.term, candidate.term)
    if record.form is ZOOKEEPER:
        _correct_leaders(record)


def _correct_leaders(record: ClusterLog) -> None:
    """Corrects the leader that was inferred for each ZooKeeper follower.

    A follower's leader is first inferred from the votes in the follower's log, and may be wrong. If
    a member logged that it won the epoch, that member replaces the inferred leader.
    """
    winners = {won.term: won.member for won in record.all({Kind.WON})}
    for member, log in record.logs.items():
        agrees = [
            e.peer == winners[e.term]
            for e in log.all({Kind.FOLLOWS})
            if e.peer and e.term in winners
        ]
        if 2 * sum(agrees) <= len(agrees) > 0:
            record.notes.append(
                f"The log of {record.called(member)} disagrees with the others about who led, so "
                "lines are missing or the logs are from different clusters."
            )
        for event in log.all({Kind.FOLLOWS, Kind.TIMEOUT}):
            event.peer = winners.get(event.term, event.peer)


def _fill_in_hashicorp_terms(log: EventIndex) -> None:
    for timeout in log.all({Kind.TIMEOUT}):
        if candidate := log.first({Kind.CANDIDATE}, timeout.at, timeout.at + 2):
            timeout.term = candidate.term - 1
    # Consul's "New leader elected" lines do not include a term. Copy the term from the member's
    # next timeout, but only if that timeout names the same leader. Otherwise the line may be
    # outdated, because it comes from gossip.
    for follows in log.all({Kind.FOLLOWS}):
        after = log.first({Kind.TIMEOUT, Kind.FOLLOWS, Kind.START}, follows.at)
        if after and after.kind == Kind.TIMEOUT and after.peer == follows.peer:
            follows.term = after.term


def ballot(event: LogEvent) -> tuple[int, ...]:
    """Parses a ZooKeeper vote as (sender is leading, round, epoch, zxid, proposed leader)."""
    pairs = re.findall(r"n\.(\w+):(\w+)", event.detail)
    pairs = pairs or [pair[::-1] for pair in re.findall(r"\b(\w+) \(n\.(\w+)", event.detail)]
    fields = {name.lower(): value for name, value in pairs}
    try:
        numbers = [int(fields[name][:18], 0) for name in ("round", "peerepoch", "zxid", "leader")]
    except (KeyError, ValueError):
        return (0, 0, 0, 0, 0)
    return (fields.get("state") == "LEADING", *numbers)


def log_terms(event: LogEvent) -> list[int]:
    """The terms of the last entries in an etcd line about a vote. The candidate's comes last."""
    return [int(term) for term in _LOG_TERM.findall(event.text)]


def _final_vote(votes: list[LogEvent], size: int) -> tuple[int, ...]:
    """Returns a ZooKeeper member's final vote in an election, from the votes that it received."""
    cast = [(ballot(vote), vote) for vote in votes]
    own = [vote for vote, line in cast if line.peer == line.member]
    last = own[-1] if own else max(vote for vote, _ in cast)
    for leads in dict.fromkeys(vote for vote, _ in reversed(cast) if vote[0]):
        backers = {
            line.peer
            for vote, line in cast
            if vote[4] == leads[4]
            and (vote[1] == leads[1] == last[1] or not LOOKING.search(line.detail))
        }
        # In this vote, a server claims that it is already the leader. The claim may be stale, so
        # accept it only if a majority of the servers name the same leader.
        if 2 * len(backers) > size:
            return leads
    return last


def _fill_in_zookeeper_terms(log: EventIndex, size: int) -> None:
    for follows in log.all({Kind.FOLLOWS}):
        stated = follows.term
        decided = log.last({Kind.FOLLOWER}, before=follows.at)
        looking = decided and log.last({Kind.ASKS}, before=decided.at)
        if decided and looking and (votes := log.all({Kind.ASKED}, looking.at, decided.at)):
            leads, _, epoch, _, leader = _final_vote(votes, size)
            follows.peer, follows.term = str(leader), min(epoch + (not leads), 2**32)
            if follows.peer == follows.member or stated > epoch + 1:
                # Treat the leader as unknown, because the votes may belong to an earlier election.
                # They name either the follower itself or a leader whose epoch is too old.
                follows.peer = ""
        after = log.first({Kind.EPOCH, Kind.ASKS}, follows.at)
        if stated:
            follows.term = stated
        elif after and after.kind == Kind.EPOCH:
            follows.term = after.term
        elif after and (own := log.all({Kind.ASKED}, after.at, after.at + 1, follows.member)):
            # No log line states this leader's epoch, so read it from the member's first vote in the
            # next election. A vote contains the last epoch that the member joined. If the vote's
            # epoch is lower than expected, the member never synced with this leader. In that case,
            # record 0 (unknown).
            epoch = min(ballot(own[0])[2], 2**32)
            if epoch > follows.term:
                follows.peer = ""  # Lines may be missing, and that epoch may have another leader.
            follows.term = epoch if epoch >= follows.term else 0
    for timeout in log.all({Kind.TIMEOUT}):
        before = log.last({Kind.FOLLOWS, Kind.ASKS}, before=timeout.at)
        if before and before.kind == Kind.FOLLOWS:
            timeout.peer, timeout.term = before.peer, before.term


def terms_of(record: ClusterLog) -> list[Term]:
    """Returns the terms that had a leader, oldest first."""
    found: dict[int, Term] = {}
    for event in record.all({Kind.WON}):
        found[event.term] = Term(event.term, event.member, event)
    for event in record.all({Kind.FOLLOWS}):
        own = record.log(event.peer).first({Kind.WON}, event.at - 2, event.at + 2)
        if event.peer and not (own and record.form is ZOOKEEPER):
            found.setdefault(event.term, Term(event.term, event.peer, event))
    for event in record.all({Kind.TIMEOUT}):
        if event.peer:
            found.setdefault(event.term, Term(event.term, event.peer, None))
    terms = [found[number] for number in sorted(found) if number > 0]
    if terms and (first := terms[0].began) and first.kind == Kind.FOLLOWS:
        suspicions = record.all({Kind.TIMEOUT}, before=first.at)
        leads_on = record.form is ZOOKEEPER and any(
            ballot(vote)[2] == first.term and vote.peer == vote.member
            for vote in record.all({Kind.ASKED}, before=first.at)
        )
        if leads_on or any(suspicion.term == first.term for suspicion in suspicions):
            # This log line only shows a follower reconnecting to an existing leader, so it does not
            # mark an election.
            terms[0].began = None
    if terms and terms[0].began and (earlier := _leader_before(record, terms[0].began)) is not None:
        terms.insert(0, Term(0, earlier, None))
    return terms


def _leader_before(record: ClusterLog, first: LogEvent) -> str | None:
    """Returns the id of the member that was leader when the logs begin.

    Returns "" if there was a leader but its id is unknown, and None if there was no leader.
    """
    if first.term == 1 or (first.term == 2 and record.form is not ZOOKEEPER):
        # etcd and hashicorp/raft use term 1 for their initial configuration, so the leader of term
        # 2 has no predecessor.
        return None
    if lost := record.all({Kind.LOST}, before=first.at):
        return lost[-1].peer
    winner = first.member if first.kind == Kind.WON else first.peer
    for member, log in record.logs.items():
        # Look for the log line in which this member stops leading. A paused leader may write that
        # line late, so search up to one minute past the election. In the winner's own log, stop at
        # the election.
        limit = first.at + 60 * (member != winner)
        ended = log.first(
            {
                Kind.NO_QUORUM,
                Kind.RESIGNS,
                Kind.ABORTS,
                Kind.DEPOSED,
                Kind.WON,
                Kind.CHOSEN,
                Kind.START,
                Kind.TIMEOUT,
            },
            before=limit,
        )
        if ended and ended.kind in {Kind.NO_QUORUM, Kind.RESIGNS, Kind.ABORTS, Kind.DEPOSED}:
            # Check that this member led in the epoch just before the first logged election. In
            # ZooKeeper, the member's next vote shows its epoch.
            if votes := log.all({Kind.ASKED}, ended.at, ended.at + 2, member):
                # ZooKeeper also logs a leader shutdown for a server that was elected but never
                # began to lead. So check that this server really led.
                led = "sufficient" in ended.detail or ended.at > first.at
                return member if led and ballot(votes[0])[2] == first.term - 1 else ""
            rivals = len(record.logs) < record.size or record.all({Kind.WON}, first.at, ended.at)
            unsure = rivals or log.events[0].at > first.at + 1 or record.gaps[member]
            return "" if ended.at > first.at + 1 and unsure else member
    for log in record.logs.values():
        began = log.first(
            {Kind.TIMEOUT, Kind.CANDIDATE, Kind.START, Kind.FOLLOWER}, before=first.at
        )
        if began and record.form is ZOOKEEPER and began.kind == Kind.TIMEOUT:
            broken = {e.peer for e in log.all({Kind.LINK}, began.at - 0.5, began.at + 0.5)}
            return broken.pop() if len(broken) == 1 else ""
    return "" if _had_earlier_leader(record, first) else None


def _had_earlier_leader(record: ClusterLog, first: LogEvent) -> bool:
    """Whether the line ``first`` shows an election, and the cluster had a leader before it."""
    before = record.all(
        {Kind.START, Kind.CANDIDATE, Kind.VOTED, Kind.ASKS, Kind.ASKED}, before=first.at
    )
    if first.kind == Kind.FOLLOWS and not any(
        (event.kind, event.term) == (Kind.VOTED, first.term) for event in before
    ):
        return False  # The member may only have found a leader that was elected long ago.
    if record.form is ZOOKEEPER:
        return True  # An epoch is used up only when a majority has joined a leader.
    # The entries in an etcd member's log carry the term of the leader that wrote them.
    if written := [term for event in before for term in log_terms(event)]:
        return any(1 < term < first.term for term in written)
    new = any(event.kind == Kind.CANDIDATE and 0 < event.term <= 2 for event in before)
    return not new and first.term > _LATEST_FIRST_TERM
