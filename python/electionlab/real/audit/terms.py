"""Finds who led in which term. Terms give the order, so this needs no common clock."""

from __future__ import annotations

import dataclasses
import re

from electionlab.real.audit.members import mixed
from electionlab.real.audit.timeline import Record, Timeline
from electionlab.real.logs.events import Event
from electionlab.real.logs.formats import HASHICORP, ZOOKEEPER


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
    began: Event | None


def complete(record: Record) -> None:
    """Fills in the terms and leaders that a line leaves out, from the lines around it."""
    for log in record.logs.values():
        if record.form is HASHICORP:
            _complete_hashicorp(log)
        elif record.form is ZOOKEEPER:
            _complete_zookeeper(log)
        else:
            for timeout in log.all("timeout"):
                lost = log.first("lost follower timeout", timeout.at, timeout.at + 1)
                timeout.peer = lost.peer if lost else ""
        for won in log.all("won"):
            candidate = log.last("candidate won", won.at - 60, won.at)
            if candidate and candidate.kind == "candidate":
                won.term = max(won.term, candidate.term)  # old versions omit it
    winners: dict[int, Event] = {}
    for won in record.all("won"):
        other = winners.setdefault(won.term, won)
        if won.term and (other.member != won.member or abs(other.at - won.at) > 1):
            raise mixed(
                f"term {won.term} is won both at {other.file}:{other.line} and at "
                f"{won.file}:{won.line}"
            )

    if record.form is ZOOKEEPER:  # the winner's own word is better than a follower's ballots
        for event in record.all("follows timeout"):
            if event.term in winners:
                event.peer = winners[event.term].member


def _complete_hashicorp(log: Timeline) -> None:
    for timeout in log.all("timeout"):
        if candidate := log.first("candidate", timeout.at, timeout.at + 2):
            timeout.term = candidate.term - 1
    for follows in log.all("follows"):  # Consul's gossip, which a restarted member hears again
        after = log.first("timeout follows start", follows.at)
        if after and after.kind == "timeout" and after.peer == follows.peer:
            follows.term = after.term


def ballot(event: Event) -> tuple[int, ...]:
    """A ZooKeeper notification as (decided, round, epoch, zxid, leader). The highest one wins."""
    pairs = re.findall(r"n\.(\w+):(\w+)", event.detail)
    pairs = pairs or [pair[::-1] for pair in re.findall(r"\b(\w+) \(n\.(\w+)", event.detail)]
    fields = {name.lower(): value for name, value in pairs}
    try:
        numbers = [int(fields[name][:18], 0) for name in ("round", "peerepoch", "zxid", "leader")]
    except (KeyError, ValueError):
        return (0, 0, 0, 0, 0)
    return (fields.get("state") == "LEADING", *numbers)


def _complete_zookeeper(log: Timeline) -> None:
    for follows in log.all("follows"):
        stated = follows.term
        decided = log.last("follower", before=follows.at)
        looking = decided and log.last("asks", before=decided.at)
        if decided and looking and (votes := log.all("asked", looking.at, decided.at)):
            latest = {vote.peer: ballot(vote) for vote in votes}
            leads, _, epoch, _, leader = max(latest.values())
            follows.peer, follows.term = str(leader), min(epoch + (not leads), 2**32)
        after = log.first("epoch asks", follows.at)
        if stated:
            follows.term = stated
        elif after and after.kind == "epoch":
            follows.term = after.term
        elif after and (own := log.all("asked", after.at, after.at + 1, follows.member)):
            # Its first vote in the next election carries its epoch, unless it failed to sync.
            epoch = min(ballot(own[0])[2], 2**32)
            follows.term = epoch if epoch >= follows.term else 0
    for timeout in log.all("timeout"):
        before = log.last("follows asks", before=timeout.at)
        if before and before.kind == "follows":
            timeout.peer, timeout.term = before.peer, before.term


def terms_of(record: Record) -> list[Term]:
    """The terms that had a leader, in order."""
    found: dict[int, Term] = {}
    for event in record.all("won"):
        found[event.term] = Term(event.term, event.member, event)
    for event in record.all("follows"):
        own = record.log(event.peer).first("won", event.at - 2, event.at + 2)
        if event.peer and not (own and record.form is ZOOKEEPER):
            found.setdefault(event.term, Term(event.term, event.peer, event))
    for event in record.all("timeout"):
        if event.peer:
            found.setdefault(event.term, Term(event.term, event.peer, None))
    terms = [found[number] for number in sorted(found) if number > 0]
    if terms and (first := terms[0].began) and first.kind == "follows":
        doubts = record.all("timeout", before=first.at)
        leads_on = record.form is ZOOKEEPER and any(
            ballot(vote)[2] == first.term and vote.peer == vote.member
            for vote in record.all("asked", before=first.at)
        )
        if leads_on or any(doubt.term == first.term for doubt in doubts):
            terms[0].began = None  # a follower merely found its leader again
    if terms and terms[0].began and (earlier := _leader_before(record, terms[0].began)) is not None:
        terms.insert(0, Term(0, earlier, None))
    return terms


def _leader_before(record: Record, first: Event) -> str | None:
    """Who led when the logs begin: an id, "" for somebody unknown, or None for nobody."""
    if lost := record.all("lost", before=first.at):
        return lost[-1].peer
    winner = first.member if first.kind == "won" else first.peer
    for member, log in record.logs.items():
        limit = first.at + 60 * (member != winner)  # a paused leader notices its successor late
        ended = log.first("no_quorum resigns aborts won chosen start timeout", before=limit)
        if ended and ended.kind in ("no_quorum", "resigns", "aborts"):
            return member
    for log in record.logs.values():
        began = log.first("timeout candidate start follower", before=first.at)
        if began and record.form is ZOOKEEPER and began.kind == "timeout":
            broken = {e.peer for e in log.all("link", began.at - 0.5, began.at + 0.5)}
            return broken.pop() if len(broken) == 1 else ""
    return None
