"""Detects logs that come from different clusters whose members have the same names.

ZooKeeper uses the same member numbers in every cluster and logs no cluster id, so two clusters can
be told apart only by their elections. If the logs contradict each other, the audit raises an error.
If they merely have no election in common, it gives a warning.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from electionlab.tools.audit.clocks import Clock
from electionlab.tools.audit.members import mixed
from electionlab.tools.audit.terms import ballot
from electionlab.tools.audit.timeline import ClusterLog, EventIndex, seconds
from electionlab.tools.logs.events import Format, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, ZOOKEEPER
from electionlab.tools.logs.lines import ZONE_STEP

#: A clock offset of more than this many seconds is suspicious.
_MAX_NORMAL_SKEW = 2


def check_one_history(record: ClusterLog) -> None:
    """Raises a ValueError if two log lines disagree about who won a term, or when."""
    first: dict[int, LogEvent] = {}
    for event in record.all({Kind.WON}):
        other = first.setdefault(event.term, event)
        if event.term and (other.member != event.member or abs(other.at - event.at) > 1):
            raise mixed(
                f"term {event.term} is won both at {_file_and_line(other)} "
                f"and at {_file_and_line(event)}"
            )
    first.clear()
    for event in record.all({Kind.FOLLOWS}) if record.form is ETCD else ():
        if (other := first.setdefault(event.term, event)).peer != event.peer:
            raise mixed(
                f"{_file_and_line(other)} and {_file_and_line(event)} "
                f"name two leaders for term {event.term}"
            )
    if record.form is ZOOKEEPER:
        _check_ballots(record)


def _file_and_line(event: LogEvent) -> str:
    return f"{event.file}:{event.line}"


def _check_ballots(record: ClusterLog) -> None:
    """Raises a ValueError if the votes in two ZooKeeper logs cannot come from one cluster.

    Each vote carries a transaction id (zxid). Two members that exchange votes log the same zxids.
    So if their logs show different zxids for the same epochs, they belong to different clusters.
    """
    heard = {
        member: [(e.peer, (v := ballot(e))[1], v[2], v[3]) for e in log.all({Kind.ASKED})]
        for member, log in record.logs.items()
    }
    # Each vote in `heard` is (sender, round, epoch, zxid). The low 32 bits of a zxid (transaction
    # id) are a counter. Ignore zxids whose counter is 0, because they occur in every cluster.
    zxids = {member: {v[3] for v in votes if v[3] % 2**32} for member, votes in heard.items()}
    for a, b in itertools.combinations(filter(zxids.get, zxids), 2):
        ours, theirs = (
            {vote[1:3] for vote in heard[x] if vote[0] == y and vote[3] in zxids[x]}
            for x, y in ((a, b), (b, a))
        )
        epochs = {epoch for _, epoch in ours} & {epoch for _, epoch in theirs}
        agreed = {vote[2] for vote in heard[a] if vote[3] in zxids[b]}
        # Raise the error if the logs disagree in clearly more epochs than they agree. They agree in
        # an epoch if they share a zxid in it. A few agreements prove nothing, because two clusters
        # may share zxids by chance.
        epochs -= agreed
        if len(epochs) > 2 * len(agreed) and (ours & theirs or len(epochs) > 1):
            files = " and ".join(record.logs[member].events[0].file for member in (a, b))
            raise mixed(f"{files} show entirely different votes in epoch {min(epochs)}")


def consistency_notes(record: ClusterLog, clocks: dict[str, Clock]) -> Iterator[str]:
    """Yields a warning if the logs suggest, but do not prove, two different clusters."""
    facts = {member: _elections_mentioned(log, record.form) for member, log in record.logs.items()}
    for a, b in itertools.combinations(filter(facts.get, facts), 2):
        if not any(link & facts[a] and link & facts[b] for link in facts.values()):
            yield (
                f"The logs of {record.called(a, b)} have no election in common, so they cover "
                "different periods or are from different clusters."
            )
            return
    for member, clock in clocks.items():
        if abs(clock.ahead) > _MAX_NORMAL_SKEW and clock.ahead % ZONE_STEP:
            yield (
                f"The logs fit together only if the clock of {record.called(member)} is off by "
                f"{seconds(abs(clock.ahead))}. If it is not, they are from different clusters."
            )
            return


def _elections_mentioned(log: EventIndex, form: Format) -> set[object]:
    """Returns the set of elections that one member's log mentions.

    An election has the same value in every member's set, so the sets can be intersected.
    """
    if form is ZOOKEEPER:
        ballots = {ballot(event)[1:] for event in log.all({Kind.ASKED})}
        # Leave out votes from epoch 0, because the first election looks the same in every cluster.
        return {vote for vote in ballots if vote[1]}
    found = {(event.term, event.member) for event in log.all({Kind.WON})}
    found |= {(event.term, event.peer) for event in log.all({Kind.FOLLOWS, Kind.TIMEOUT})}
    return {fact for fact in found if all(fact)}
