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
from electionlab.tools.logs.events import Format, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER

#: A placeholder for whatever happened before the log begins. It assumes that the member was a
#: leader or a follower, and that no election was in progress.
_CALM = LogEvent("calm", -math.inf)
#: For each kind of log line, the kinds that may directly precede it in a complete log. A "start"
#: line may follow any line.
_COMES_AFTER = {
    ETCD: {
        "candidate": "timeout candidate transfer",
        "won": "candidate",
        "no_quorum": "calm won",
        "timeout": "calm start follower candidate transfer timeout",
        "transfer": "calm start follower transfer timeout",
        "follower": "calm start follower candidate won no_quorum transfer timeout",
    },
    HASHICORP: {
        "timeout": "calm follower timeout",
        "candidate": "calm follower timeout retry",
        "retry": "candidate",
        "won": "candidate",
        "silence": "calm won silence",
        "no_quorum": "calm won silence",
        "follower": "calm start timeout retry candidate won silence no_quorum",
    },
    ZOOKEEPER: {
        "asks": "start timeout resigns follower follows chosen observer",
        "observer": "asks",
        "follower": "asks",
        "chosen": "asks",
        "follows": "follower follows observer",
        "won": "chosen",
        "timeout": "calm follower follows",
        "resigns": "calm chosen won resigns",
    },
}
_OWN_TERM = re.compile(r"\[term: (\d{1,18})\]")

_Gaps = Iterator[tuple[LogEvent, LogEvent]]


def gaps_in(log: EventIndex, form: Format) -> list[tuple[float, float]]:
    """Returns the (start, end) times of the periods in which the log certainly lacks a line."""
    found = list(_out_of_order(log, _COMES_AFTER[form]))
    if form is ETCD:
        found += [*_etcd_terms(log), *_etcd_leaders(log)]
    else:
        found += _hashicorp_terms(log) if form is HASHICORP else _zookeeper_epochs(log)
    # Ignore gaps of up to one second if the timestamps have only whole seconds. In such a log, two
    # events in the same second can produce identical lines. The second line may then have been
    # dropped as a duplicate.
    return [(a.at, b.at) for a, b in found if not (b.coarse and b.at - a.at < 1.01)]


def _out_of_order(log: EventIndex, comes_after: dict[str, str]) -> _Gaps:
    before = _CALM
    for event in log.all(" ".join(["start", *comes_after])):
        if event.kind != "start" and before.kind not in comes_after[event.kind].split():
            yield before, event
        before = event


def _etcd_terms(log: EventIndex) -> _Gaps:
    """Finds gaps in an etcd log by looking for term increases that no log line explains."""
    before = _CALM
    for event in log.all("timeout candidate follower follows won asked answer higher"):
        expected = event.term - (event.kind == "candidate" and not event.detail)
        if event.kind == "higher" and (own := _OWN_TERM.search(event.text)):
            expected = int(own[1])
        if expected > max(before.term, 1) and (
            before is not _CALM or event.kind not in ("timeout", "asked", "higher", "follower")
        ):
            yield before, event
        before = event


def _etcd_leaders(log: EventIndex) -> _Gaps:
    """Finds gaps in an etcd log by checking the lines that name the member's leader.

    In a complete log, the lines "elected leader" and "lost leader" alternate.
    """
    before = _CALM
    for event in log.all("lost follows start won"):
        followed = before.peer if before.kind == "follows" else ""
        if before is _CALM:
            possible = event.kind != "follows"
        elif before.kind == "won":
            possible = event.kind == "start" or event.term == before.term
        else:
            possible = event.kind == "start" or followed == event.peer * (event.kind == "lost")
        if not possible:
            yield before, event
        before = event


def _hashicorp_terms(log: EventIndex) -> _Gaps:
    """Finds gaps in a hashicorp/raft log by looking for a candidate that skips a term."""
    before = _CALM
    for event in log.all("follower candidate won"):
        if before.kind == "candidate" and 0 < before.term < event.term - (event.kind != "won"):
            yield before, event
        before = event


def _zookeeper_epochs(log: EventIndex) -> _Gaps:
    """Finds gaps in a ZooKeeper log by checking the epochs in the member's own votes.

    A member's vote states the epoch that the member last joined. If that epoch is newer than the
    last one in the log, the line about joining it is missing.
    """
    before, joined = _CALM, 0
    for event in log.all("won follows asked"):
        if event.kind != "asked":
            before, joined = event, event.term
        elif event.peer == event.member == str((vote := ballot(event))[4]):
            if 0 < joined < vote[2]:
                yield before, event
            before, joined = event, vote[2]
