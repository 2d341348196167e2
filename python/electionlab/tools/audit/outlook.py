"""Decides what the logs show apart from leader changes: an outage at their end, or a calm time."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence

from electionlab.tools.audit.changes import Leaderless
from electionlab.tools.audit.losses import LEADS
from electionlab.tools.audit.timeline import ClusterLog
from electionlab.tools.logs.events import LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER
from electionlab.tools.logs.lines import utc

#: The doubt if no line at all was understood.
NOTHING_READ = "no line about a leader or an election could be read"
_CAMPAIGNS = "timeout retry candidate asks leaderless"
#: The kinds of log line that end a member's campaign because it has found a leader.
_SETTLES = {
    ETCD: "follows won",
    HASHICORP: "follows follower won leader",
    ZOOKEEPER: "follows won leader acquires joins follower",
}
#: An election that lasts this many timeouts has failed. A normal one takes one or two.
_STUCK = 4
_INFO = re.compile(r"\b(?:INFO|info)\b| I \| ")
#: A ZooKeeper member states its own role with every vote that it receives.
_STILL_LOOKING = re.compile(r"my state:LOOKING|LOOKING \(my state")
#: The kinds of line that are written at level INFO, for lines that have lost their level.
_AT_INFO = "follows won leader follower candidate reached voted answer"


def leaderless_at_end(record: ClusterLog, lost: float | None, timeout: float) -> Leaderless | None:
    """Returns the members that are looking for a leader when their logs end, or None.

    ``lost`` is when the last leader was lost, if it has no successor.
    """
    since = max((e.at for e in record.all("won leader")), default=-math.inf)
    campaigns: dict[str, list[LogEvent]] = {}
    for member, log in record.logs.items():
        settled = log.last(_SETTLES[record.form], since)
        rounds = log.all(_CAMPAIGNS, settled.at if settled else since)
        # If the others follow a leader after this member's log ends, that log was merely cut off.
        if rounds and not record.all("follows", log.events[-1].at):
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
        if any(event.kind == "candidate" for event in rounds)
        and (record.form is ZOOKEEPER or rounds[-1].at > tried - _STUCK * timeout)
    }
    down = {m for m in record.members if m not in running and _is_down(record, m, began, tried)}
    ended = max(log.events[-1].at for log in record.logs.values())
    # The timeout may be a guess, so count the rounds too.
    tries = max((sum(e.kind == "candidate" for e in campaigns[m]) for m in running), default=0)
    certain = (
        (tries >= 3 or (record.form is ZOOKEEPER and bool(running)))
        and (tried - began > _STUCK * timeout or (tries >= 3 and 2 * len(down) >= record.size))
        and ended < tried + _STUCK * timeout
        and 2 * (len(running) + len(down)) > record.size
        and not record.all("follows", tried - 2 * timeout)
    )
    if certain and lost is not None and not record.all("follows", lost, began):
        began = min(began, lost) if began - lost < 2 * _STUCK * timeout else began
    return Leaderless(tuple(sorted(map(record.name, campaigns))), utc(began), utc(tried), certain)


def _is_down(record: ClusterLog, member: str, after: float, end: float) -> bool:
    """Whether a member's process has ended, by its last words or the last attempt to reach it."""
    if last := record.log(member).last("*", after):
        return last.kind in ("stop", "died")
    tries = record.all("link probe reached answer asked", (after + end) / 2, peer=member)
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
        return f"{record.called(*leaders, *watched)} led at different times"
    # Consul and Nomad announce a leader by its name, and without a term.
    announced = {event.peer for event in record.all("follows") if event.peer}
    if form is HASHICORP and len(announced) > 1:
        return f"{record.called(*announced)} were each announced as the new leader"
    unrest = record.all(f"{_CAMPAIGNS} lost higher no_quorum resigns voted asked")
    unrest = [e for e in unrest if e.kind != "asked" or _STILL_LOOKING.search(e.text)]
    if unrest and not _led_on(record, unrest, watched):
        who = unrest[-1].member
        return f"{record.called(who) if who else 'a member'} was without a leader"
    news = record.all("won leader acquires")
    if news and not (record.all("start", before=news[0].at) or 0 < news[0].term <= 2):
        who = news[0].member
        return f"{record.called(who) if who else 'a member'} was elected, perhaps as the first"
    if not news and (found := record.all("follows")[:1]) and _may_be_new(record, found[0]):
        who = record.called(found[0].member) if found[0].member else "a member"
        return f"{who} began to follow a leader, which may have been new"
    for start in record.all("start"):
        if not _survived(record, start):
            who = record.called(start.member) if start.member else "a member"
            return f"{who} started, and may have led before"
    if any(math.isfinite(start) for gaps in record.gaps.values() for start, _ in gaps):
        return "lines are missing"
    if form is HASHICORP:
        # Only the leader is sure to log a change, and it does so even at level WARN.
        # Failed heartbeats prove nothing, as a former leader may go on sending them.
        if leading := record.all(f"{leads} reached"):
            last = leading[-1]
            ends = record.all("stop died", last.at - 1e-6)
            if any(end.member in (last.member, "") or not last.member for end in ends):
                return "the member that wrote a leader's lines was stopped"
            return ""
        return "no line is from the leader"
    for end in record.all("stop died disk_error"):
        known = record.all(f"{leads} follows", before=end.at)[-1:]
        leader = known and (known[0].peer if known[0].kind == "follows" else known[0].member)
        if not known or (leader and leader == end.member):
            who = record.called(end.member) if end.member else "a member"
            return f"{who} stopped or failed, and may have been the leader"
    if record.all(_AT_INFO) or any(_INFO.search(event.text) for event in record.all("*")):
        return ""
    return "elections are logged at level INFO, and only warnings were understood"


def _may_be_new(record: ClusterLog, follows: LogEvent) -> bool:
    """Whether no earlier line shows that a member only joined a leader, or returned to it."""
    if 0 < follows.term <= (1 if record.form is ZOOKEEPER else 2):
        return False
    return not any(
        event.kind in ("start", "silence", "replicates")
        or (event.kind == "timeout" and 0 < event.term == follows.term)
        or (event.peer and event.peer == follows.peer)
        for event in record.all("start silence replicates timeout lost", before=follows.at)
    )


def _survived(record: ClusterLog, start: LogEvent) -> bool:
    """Whether the logs show the cluster's first election, or who led before a member's start."""
    leads = f"{LEADS[record.form]} follows"
    if record.all(leads + " reached" * (record.form is HASHICORP), before=start.at):
        return True
    after = record.all("won follows", start.at)
    first_term = 1 if record.form is ZOOKEEPER else 2
    # A pre-candidate states the term before the one for which it runs.
    terms = (e.term + (e.detail == "pre-") for e in record.all("candidate won follows") if e.term)
    new = any(term <= first_term for term in terms)
    return new or any(0 < event.term == start.term for event in after[:1])


def _led_on(record: ClusterLog, unrest: Sequence[LogEvent], watched: Sequence[str]) -> bool:
    """Whether a leader is seen in office after the last sign of unrest, or all the way through."""
    last, leads = unrest[-1].at, LEADS[record.form]
    if record.all(f"{leads} follows", last):
        return True
    if any("lease is not expired" in event.text for event in record.all("asked", last)):
        return True
    # A member that says that it has no leader does not lead, whatever it logs afterwards.
    return any(
        log.first("*", last) and log.all(f"{leads} leaderless")[-1].kind != "leaderless"
        for log in map(record.log, watched)
    )
