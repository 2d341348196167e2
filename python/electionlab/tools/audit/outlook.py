"""Decides what the logs show apart from leader changes: an outage at their end, or a calm time."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence

from electionlab.tools.audit.changes import Leaderless
from electionlab.tools.audit.losses import LEADS
from electionlab.tools.audit.timeline import ClusterLog
from electionlab.tools.logs.events import ALL_KINDS, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER
from electionlab.tools.logs.lines import utc

#: The doubt if no line at all was understood.
NOTHING_READ = "recognised no line about a leader or an election"
SEVERAL_LEADERS = "the leader changed, but the election was not found"
_CAMPAIGN_KINDS = {Kind.TIMEOUT, Kind.RETRY, Kind.CANDIDATE, Kind.ASKS, Kind.LEADERLESS}
#: The kinds of log line that end a member's campaign because it has found a leader.
_LEADER_FOUND_KINDS = {
    ETCD: {Kind.FOLLOWS, Kind.WON},
    HASHICORP: {Kind.FOLLOWS, Kind.FOLLOWER, Kind.WON, Kind.LEADER},
    ZOOKEEPER: {Kind.FOLLOWS, Kind.WON, Kind.LEADER, Kind.ACQUIRES, Kind.JOINS, Kind.FOLLOWER},
}
#: An election that lasts this many timeouts has failed. A normal one takes one or two.
_STUCK_AFTER_TIMEOUTS = 4
_INFO_LEVEL = re.compile(r"\b(?:INFO|info)\b| I \| ")
#: A ZooKeeper member states its own role with every vote that it receives.
_STILL_LOOKING = re.compile(r"my state:LOOKING|LOOKING \(my state")
#: The kinds of line that are written at level INFO, for lines that have lost their level.
_INFO_KINDS = {
    Kind.FOLLOWS,
    Kind.WON,
    Kind.LEADER,
    Kind.FOLLOWER,
    Kind.CANDIDATE,
    Kind.REACHED,
    Kind.VOTED,
    Kind.ANSWER,
}


def leaderless_at_end(record: ClusterLog, lost: float | None, timeout: float) -> Leaderless | None:
    """Returns the members that are looking for a leader when their logs end, or None.

    ``lost`` is when the last leader was lost, if it has no successor.
    """
    since = max((e.at for e in record.all({Kind.WON, Kind.LEADER})), default=-math.inf)
    campaigns: dict[str, list[LogEvent]] = {}
    for member, log in record.logs.items():
        settled = log.last(_LEADER_FOUND_KINDS[record.form], since)
        rounds = log.all(_CAMPAIGN_KINDS, settled.at if settled else since)
        # If the others follow a leader after this member's log ends, that log was merely cut off.
        if rounds and not record.all({Kind.FOLLOWS}, log.events[-1].at):
            campaigns[member] = rounds
    if not campaigns:
        return None
    began = min(rounds[0].at for rounds in campaigns.values())
    tried = max(rounds[-1].at for rounds in campaigns.values())
    # ZooKeeper logs the start of an election once, and after that only the messages that it needs.
    if record.form is ZOOKEEPER:
        tried = max(record.log(member).events[-1].at for member in campaigns)
    # At level WARN a candidate does not log that it has found a leader.
    running = {
        member
        for member, rounds in campaigns.items()
        if any(event.kind == Kind.CANDIDATE for event in rounds)
        and (record.form is ZOOKEEPER or rounds[-1].at > tried - _STUCK_AFTER_TIMEOUTS * timeout)
    }
    down = {m for m in record.members if m not in running and _is_down(record, m, began, tried)}
    ended = max(log.events[-1].at for log in record.logs.values())
    # The timeout may be a guess, so count the rounds too.
    tries = max((sum(e.kind == Kind.CANDIDATE for e in campaigns[m]) for m in running), default=0)
    certain = (
        (tries >= 3 or (record.form is ZOOKEEPER and bool(running)))
        and (
            tried - began > _STUCK_AFTER_TIMEOUTS * timeout
            or (tries >= 3 and 2 * len(down) >= record.size)
        )
        and ended < tried + _STUCK_AFTER_TIMEOUTS * timeout
        and 2 * (len(running) + len(down)) > record.size
        and not record.all({Kind.FOLLOWS}, tried - 2 * timeout)
    )
    if certain and lost is not None and not record.all({Kind.FOLLOWS}, lost, began):
        began = min(began, lost) if began - lost < 2 * _STUCK_AFTER_TIMEOUTS * timeout else began
    return Leaderless(tuple(sorted(map(record.name, campaigns))), utc(began), utc(tried), certain)


def _is_down(record: ClusterLog, member: str, after: float, end: float) -> bool:
    """Whether a member's process has ended, by its last words or the last attempt to reach it."""
    if last := record.log(member).last(ALL_KINDS, after):
        return last.kind in {Kind.STOP, Kind.DIED}
    tries = record.all(
        {Kind.LINK, Kind.PROBE, Kind.REACHED, Kind.ANSWER, Kind.ASKED},
        (after + end) / 2,
        peer=member,
    )
    # A firewall can refuse connections too, but then the member's log would go on.
    return bool(tries) and "refused" in tries[-1].detail


def doubt_about_calm(record: ClusterLog, leaders: Sequence[str]) -> str:
    """Says why logs without a leader change do not prove that there was none, or returns "".

    ``leaders`` are the members that are known to have led.
    """
    form, leads = record.form, LEADS[record.form]
    if not any(log.events for log in (*record.logs.values(), record.unattributed)):
        return NOTHING_READ
    watched = [m for m, log in record.logs.items() if log.first(leads)]
    if len({*leaders, *watched}) > 1:
        return SEVERAL_LEADERS
    # Consul and Nomad announce a leader by its name, and without a term.
    announced = {event.peer for event in record.all({Kind.FOLLOWS}) if event.peer}
    if form is HASHICORP and len(announced) > 1:
        return SEVERAL_LEADERS
    unrest = record.all(
        _CAMPAIGN_KINDS
        | {Kind.LOST, Kind.HIGHER, Kind.NO_QUORUM, Kind.RESIGNS, Kind.VOTED, Kind.ASKED}
    )
    unrest = [e for e in unrest if e.kind != Kind.ASKED or _STILL_LOOKING.search(e.text)]
    if unrest and not _leader_kept_office(record, unrest, watched):
        who = unrest[-1].member
        return f"{record.called(who) if who else 'a member'} was without a leader"
    news = record.all({Kind.WON, Kind.LEADER, Kind.ACQUIRES})
    if news and not (record.all({Kind.START}, before=news[0].at) or 0 < news[0].term <= 2):
        who = news[0].member
        return f"{record.called(who) if who else 'a member'} was elected, perhaps as the first"
    if not news and (found := record.all({Kind.FOLLOWS})[:1]) and _may_be_new(record, found[0]):
        who = record.called(found[0].member) if found[0].member else "a member"
        return f"{who} began to follow a leader, which may have been new"
    for start in record.all({Kind.START}):
        if not _start_is_explained(record, start):
            who = record.called(start.member) if start.member else "a member"
            return f"{who} started, and may have led before"
    if any(math.isfinite(start) for gaps in record.gaps.values() for start, _ in gaps):
        return "lines are missing"
    if form is HASHICORP:
        # Only the leader is sure to log a change, and it does so even at level WARN.
        # Failed heartbeats prove nothing, as a former leader may go on sending them.
        if leading := record.all(leads | {Kind.REACHED}):
            last = leading[-1]
            ends = record.all({Kind.STOP, Kind.DIED}, last.at - 1e-6)
            if any(end.member in (last.member, "") or not last.member for end in ends):
                return "the member that wrote a leader's lines was stopped"
            return ""
        return "found no line from the leader"
    for end in record.all({Kind.STOP, Kind.DIED, Kind.DISK_ERROR}):
        known = record.all(leads | {Kind.FOLLOWS}, before=end.at)[-1:]
        leader = known and (known[0].peer if known[0].kind == Kind.FOLLOWS else known[0].member)
        if not known or (leader and leader == end.member):
            who = record.called(end.member) if end.member else "a member"
            return f"{who} stopped or failed, and may have been the leader"
    if record.all(_INFO_KINDS) or any(
        _INFO_LEVEL.search(event.text) for event in record.all(ALL_KINDS)
    ):
        return ""
    return "elections are logged at level INFO, and only warnings were understood"


def _may_be_new(record: ClusterLog, follows: LogEvent) -> bool:
    """Whether no earlier line shows that a member only joined a leader, or returned to it."""
    if 0 < follows.term <= (1 if record.form is ZOOKEEPER else 2):
        return False
    return not any(
        event.kind in {Kind.START, Kind.SILENCE, Kind.REPLICATES}
        or (event.kind == Kind.TIMEOUT and 0 < event.term == follows.term)
        or (event.peer and event.peer == follows.peer)
        for event in record.all(
            {Kind.START, Kind.SILENCE, Kind.REPLICATES, Kind.TIMEOUT, Kind.LOST}, before=follows.at
        )
    )


def _start_is_explained(record: ClusterLog, start: LogEvent) -> bool:
    """Whether the logs show the cluster's first election, or who led before a member's start."""
    leads = LEADS[record.form] | {Kind.FOLLOWS}
    if record.form is HASHICORP:
        leads.add(Kind.REACHED)
    if record.all(leads, before=start.at):
        return True
    after = record.all({Kind.WON, Kind.FOLLOWS}, start.at)
    first_term = 1 if record.form is ZOOKEEPER else 2
    # A pre-candidate states the term before the one for which it runs.
    terms = (
        e.term + (e.detail == "pre-")
        for e in record.all({Kind.CANDIDATE, Kind.WON, Kind.FOLLOWS})
        if e.term
    )
    new = any(term <= first_term for term in terms)
    return new or any(0 < event.term == start.term for event in after[:1])


def _leader_kept_office(
    record: ClusterLog, unrest: Sequence[LogEvent], watched: Sequence[str]
) -> bool:
    """Whether a leader is seen in office after the last sign of unrest, or all the way through."""
    last, leads = unrest[-1].at, LEADS[record.form]
    if record.all(leads | {Kind.FOLLOWS}, last):
        return True
    if any("lease is not expired" in event.text for event in record.all({Kind.ASKED}, last)):
        return True
    # A member that says that it has no leader does not lead, whatever it logs afterwards.
    return any(
        log.first(ALL_KINDS, last)
        and log.all(leads | {Kind.LEADERLESS})[-1].kind != Kind.LEADERLESS
        for log in map(record.log, watched)
    )
