"""Finds the places where lines are missing from a log.

A server goes through its roles and terms in a fixed order. If two consecutive log lines violate
that order, lines are missing between them. Missing lines are not detected if the remaining lines
still form a valid sequence.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator

from electionlab.tools.audit.terms import ballot
from electionlab.tools.audit.timeline import EventIndex
from electionlab.tools.logs.events import Format, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER

#: A placeholder for whatever happened before the log begins. It assumes that the member was a
#: leader or a follower, and that no election was in progress.
_BEFORE_THE_LOG = LogEvent(Kind.CALM, -math.inf)
#: For each kind of log line, the kinds that may directly precede it in a complete log. A "start"
#: line may follow any line.
_ALLOWED_PREDECESSORS = {
    ETCD: {
        Kind.CANDIDATE: {Kind.TIMEOUT, Kind.CANDIDATE, Kind.TRANSFER},
        Kind.WON: {Kind.CANDIDATE},
        Kind.NO_QUORUM: {Kind.CALM, Kind.WON},
        Kind.TIMEOUT: {
            Kind.CALM,
            Kind.START,
            Kind.FOLLOWER,
            Kind.CANDIDATE,
            Kind.TRANSFER,
            Kind.TIMEOUT,
        },
        Kind.TRANSFER: {Kind.CALM, Kind.START, Kind.FOLLOWER, Kind.TRANSFER, Kind.TIMEOUT},
        Kind.FOLLOWER: {
            Kind.CALM,
            Kind.START,
            Kind.FOLLOWER,
            Kind.CANDIDATE,
            Kind.WON,
            Kind.NO_QUORUM,
            Kind.TRANSFER,
            Kind.TIMEOUT,
        },
    },
    HASHICORP: {
        Kind.TIMEOUT: {Kind.CALM, Kind.FOLLOWER, Kind.TIMEOUT},
        Kind.CANDIDATE: {Kind.CALM, Kind.FOLLOWER, Kind.TIMEOUT, Kind.RETRY},
        Kind.RETRY: {Kind.CANDIDATE},
        Kind.WON: {Kind.CANDIDATE},
        Kind.SILENCE: {Kind.CALM, Kind.WON, Kind.SILENCE},
        Kind.NO_QUORUM: {Kind.CALM, Kind.WON, Kind.SILENCE},
        Kind.FOLLOWER: {
            Kind.CALM,
            Kind.START,
            Kind.TIMEOUT,
            Kind.RETRY,
            Kind.CANDIDATE,
            Kind.WON,
            Kind.SILENCE,
            Kind.NO_QUORUM,
        },
    },
    ZOOKEEPER: {
        Kind.ASKS: {
            Kind.START,
            Kind.TIMEOUT,
            Kind.RESIGNS,
            Kind.FOLLOWER,
            Kind.FOLLOWS,
            Kind.CHOSEN,
            Kind.OBSERVER,
        },
        Kind.OBSERVER: {Kind.ASKS},
        Kind.FOLLOWER: {Kind.ASKS},
        Kind.CHOSEN: {Kind.ASKS},
        Kind.FOLLOWS: {Kind.FOLLOWER, Kind.FOLLOWS, Kind.OBSERVER},
        Kind.WON: {Kind.CHOSEN},
        Kind.TIMEOUT: {Kind.CALM, Kind.FOLLOWER, Kind.FOLLOWS},
        Kind.RESIGNS: {Kind.CALM, Kind.CHOSEN, Kind.WON, Kind.RESIGNS},
    },
}
_OWN_TERM = re.compile(r"\[term: (\d{1,18})\]")

_Gaps = Iterator[tuple[LogEvent, LogEvent]]


def gaps_in(log: EventIndex, form: Format) -> list[tuple[float, float]]:
    """Returns the (start, end) times of the periods in which the log certainly lacks a line."""
    found = list(_gaps_in_order(log, _ALLOWED_PREDECESSORS[form]))
    if form is ETCD:
        found += [*_gaps_in_etcd_terms(log), *_gaps_in_etcd_leaders(log)]
    else:
        found += (
            _gaps_in_hashicorp_terms(log) if form is HASHICORP else _gaps_in_zookeeper_epochs(log)
        )
    # Ignore gaps of up to one second if the timestamps have only whole seconds. In such a log, two
    # events in the same second can produce identical lines. The second line may then have been
    # dropped as a duplicate.
    return [(a.at, b.at) for a, b in found if not (b.coarse and b.at - a.at < 1.01)]


def _gaps_in_order(log: EventIndex, comes_after: dict[Kind, set[Kind]]) -> _Gaps:
    before = _BEFORE_THE_LOG
    for event in log.all({Kind.START, *comes_after}):
        if event.kind != Kind.START and before.kind not in comes_after[event.kind]:
            yield before, event
        before = event


def _gaps_in_etcd_terms(log: EventIndex) -> _Gaps:
    """Finds gaps in an etcd log by looking for term increases that no log line explains."""
    before = _BEFORE_THE_LOG
    for event in log.all(
        {
            Kind.TIMEOUT,
            Kind.CANDIDATE,
            Kind.FOLLOWER,
            Kind.FOLLOWS,
            Kind.WON,
            Kind.ASKED,
            Kind.ANSWER,
            Kind.HIGHER,
        }
    ):
        expected = event.term - (event.kind == Kind.CANDIDATE and not event.detail)
        if event.kind == Kind.HIGHER and (own := _OWN_TERM.search(event.text)):
            expected = int(own[1])
        if expected > max(before.term, 1) and (
            before is not _BEFORE_THE_LOG
            or event.kind not in {Kind.TIMEOUT, Kind.ASKED, Kind.HIGHER, Kind.FOLLOWER}
        ):
            yield before, event
        before = event


def _gaps_in_etcd_leaders(log: EventIndex) -> _Gaps:
    """Finds gaps in an etcd log by checking the lines that name the member's leader.

    In a complete log, the lines "elected leader" and "lost leader" alternate.
    """
    before = _BEFORE_THE_LOG
    for event in log.all({Kind.LOST, Kind.FOLLOWS, Kind.START, Kind.WON}):
        followed = before.peer if before.kind == Kind.FOLLOWS else ""
        if before is _BEFORE_THE_LOG:
            possible = event.kind != Kind.FOLLOWS
        elif before.kind == Kind.WON:
            possible = event.kind == Kind.START or event.term == before.term
        else:
            expected = event.peer if event.kind == Kind.LOST else ""
            possible = event.kind == Kind.START or followed == expected
        if not possible:
            yield before, event
        before = event


def _gaps_in_hashicorp_terms(log: EventIndex) -> _Gaps:
    """Finds gaps in a hashicorp/raft log by looking for a candidate that skips a term."""
    before = _BEFORE_THE_LOG
    for event in log.all({Kind.FOLLOWER, Kind.CANDIDATE, Kind.WON}):
        if before.kind == Kind.CANDIDATE and 0 < before.term < event.term - (
            event.kind != Kind.WON
        ):
            yield before, event
        before = event


def _gaps_in_zookeeper_epochs(log: EventIndex) -> _Gaps:
    """Finds gaps in a ZooKeeper log by checking the epochs in the member's own votes.

    A member's vote states the epoch that the member last joined. If that epoch is newer than the
    last one in the log, the line about joining it is missing.
    """
    before, joined = _BEFORE_THE_LOG, 0
    for event in log.all({Kind.WON, Kind.FOLLOWS, Kind.ASKED}):
        if event.kind != Kind.ASKED:
            before, joined = event, event.term
        elif event.peer == event.member == str((vote := ballot(event))[4]):
            if 0 < joined < vote[2]:
                yield before, event
            before, joined = event, vote[2]
