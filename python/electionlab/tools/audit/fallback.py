"""Names what is still true about a lost leader when the logs are too thin for the exact rules.

The rules in `causes` and `network` compare the members' logs, and often rest on what a member did
not log. The rules here use only lines that are present, so they also work on an excerpt or on one
member's log.
"""

from __future__ import annotations

import collections
import dataclasses
import itertools
import math
import re
from collections.abc import Set

from electionlab.tools.audit import network
from electionlab.tools.audit.incident import CLOSED, Incident, Verdict
from electionlab.tools.audit.settings import settings_at
from electionlab.tools.audit.timeline import seconds, time_of
from electionlab.tools.logs.events import Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER

#: The kinds of line in which a member says that it stalled, and how a sentence names each.
_STALL_NAMES = {Kind.FSYNC: "a disk sync", Kind.LATE: "a heartbeat delay", Kind.PAUSE: "a pause"}
#: Two rounds of an election within this many seconds suggest too short a timeout.
_HASTY_ROUNDS_S = 0.4


def best_effort(case: Incident, need: str, doubt: str = "") -> Verdict:
    """Returns the most exact cause that the lines at hand prove, or else "unknown".

    ``need`` says what would settle the question. ``doubt`` says what is known and what is not, if
    the caller can put that better than this function.
    """
    if verdict := _sync_before_exit(case) or _deposed_by_absent_member(case) or _port_refused(case):
        return verdict
    cause, evidence = "unknown", [*case.closed()[:1], case.first_suspicion, case.last_words]
    if signs := _signs_of_silence(case):
        cause, evidence = "unreachable", [*evidence, *signs]
    elif case.unanswered():
        cause = "no_majority"
    text = doubt or _describe_doubt(case, bool(signs))
    at = case.last_words.at if case.last_words and cause == "unknown" and not doubt else -math.inf
    for higher in _old_leader_lines(case, {Kind.HIGHER}, at - 0.1, at + 0.1)[:1]:
        who = case.record.called(higher.peer) if higher.peer else "another member"
        text = f"{who} deposed {case.name} with a higher term, but it is not known why that rose"
        if higher.peer not in ("", *case.record.logs):
            need = f"the log of {who}"
        evidence.append(higher)
    return with_stall(case, Verdict(cause, f"{text}; {need} would settle it", evidence))


def with_stall(case: Incident, verdict: Verdict) -> Verdict:
    """Adds the longest stall that the old leader logged around the loss, as a hint."""
    lost_at = _time_of_loss(case)
    stalls = _old_leader_lines(case, _STALL_NAMES.keys(), lost_at - 10 * case.timeout, lost_at + 60)
    stalls = [
        e for e in stalls if e.span > case.timeout / 20 and e.at - e.span < lost_at + case.slack
    ]
    if not (stall := max(stalls, key=lambda e: (e.kind == Kind.FSYNC, e.span), default=None)):
        return verdict
    what = _STALL_NAMES[stall.kind]
    hint = f"Just before, it had {what} of {seconds(stall.span)}, so look there first"
    return dataclasses.replace(
        verdict, text=f"{verdict.text}. {hint}", evidence=[*verdict.evidence, stall]
    )


def _describe_doubt(case: Incident, unheard: bool) -> str:
    if case.unanswered():
        text = f"{case.name} stepped down because no majority answered it"
        if unheard:
            return f"{text}, and the others did not hear from it either, but it is not known why"
        return f"{text}, but it is not known whether it was cut off or the others had failed"
    if unheard:
        who = case.record.called(*case.suspicions) if case.suspicions else "the others"
        return f"{who} stopped hearing from {case.name}, but it is not known why"
    if case.closed():
        return (
            f"The connections to {case.name} closed, but it is not known whether its process ended"
        )
    if case.suspicions and case.old:
        who = case.record.called(*case.suspicions)
        return f"{who} timed out on {case.name}, but it is not known at which end the fault was"
    if not case.old:
        return "Found no line that says which leader was lost, or why"
    return f"It is not known why {case.name} stopped leading"


def _time_of_loss(case: Incident) -> float:
    """The time of the first line that shows the loss."""
    return min(case.onset, case.last_words.at) if case.last_words else case.onset


def _old_leader_lines(
    case: Incident, kinds: Set[Kind], after: float, before: float
) -> list[LogEvent]:
    """The old leader's lines. Lines without an author count if no other member's log is given."""
    alone = set(case.record.logs) <= {case.old}
    logs = [case.own, case.record.unattributed] if alone else [case.own]
    return sorted((e for log in logs for e in log.all(kinds, after, before)), key=time_of)


def _sync_before_exit(case: Incident) -> Verdict | None:
    """Detects an etcd leader that stepped down during or just after a sync longer than the timeout.

    The followers time out during such a sync, and the leader learns of it within two timeouts.
    """
    words = case.last_words
    if case.form is not ETCD or not words or words.kind not in {Kind.NO_QUORUM, Kind.HIGHER}:
        return None
    for sync in _old_leader_lines(case, {Kind.FSYNC}, words.at - 2 * case.timeout, words.at + 3600):
        began = sync.at - sync.span
        if sync.span >= case.timeout and case.since - case.timeout < began < _time_of_loss(case):
            when = f"{seconds(words.at - sync.at)} later" if words.at > sync.at else "meanwhile"
            text = (
                f"A disk sync blocked the heartbeats of {case.name} for {seconds(sync.span)}, and "
                f"it stepped down {when}"
            )
            if words.kind == Kind.NO_QUORUM:
                text += " because no majority answered it"
            return Verdict("disk", text, [sync, case.first_suspicion, words], began)
    return None


def returned(case: Incident) -> Verdict | None:
    """Detects a member that campaigned alone for a while, and then deposed a healthy leader.

    Its old vote requests arrive late when it returns, which must not be taken for a slow network.
    """
    words = case.exited({Kind.HIGHER, Kind.FOLLOWER})
    higher = words and case.own.first({Kind.HIGHER}, words.at - 0.1, words.at + 0.1)
    if not higher or higher.at > case.elected + case.slack:
        return None
    log = case.record.log(higher.peer)
    heard = log.last(
        {Kind.FOLLOWER, Kind.FOLLOWS, Kind.WON, Kind.START}, before=higher.at - case.slack - 0.1
    )
    rounds = log.all({Kind.CANDIDATE}, heard.at if heard else case.since, higher.at + case.slack)
    if case.form is ETCD:  # a pre-vote raises no term, and a request means that it found support
        rounds = [e for e in rounds if not e.detail and higher.detail.endswith("Resp")]
    if not rounds or rounds[-1].at - rounds[0].at < max(0.9 * case.timeout, _HASTY_ROUNDS_S):
        return None
    if rounds[-1].at < higher.at - 3 * case.timeout or network.late_senders(case) - {higher.peer}:
        return None
    if case.record.has_gap(higher.peer, rounds[0].at, rounds[-1].at):
        return None
    return _verdict_disrupted(case, higher, rounds[0])


def _deposed_by_absent_member(case: Incident) -> Verdict | None:
    """Detects a higher term from a member that had been out of touch while the leader worked."""
    end = _time_of_loss(case)
    if case.unanswered() or case.form is ZOOKEEPER:
        return None
    if case.last_words:
        end = case.last_words.at
        found = _old_leader_lines(case, {Kind.HIGHER}, end - 0.1, end + 0.1)
    else:
        found = case.record.all(
            {Kind.HIGHER}, max(case.since, end - 3 * case.timeout), case.elected + 1
        )
    if not found or not (higher := found[0]).peer or higher.peer == case.old:
        return None
    log = case.record.log(higher.member) if higher.member else case.record.unattributed
    if case.form is HASHICORP:
        # The leader's complaints must be about a minority, and must have gone on for a while.
        signs = log.all(
            {Kind.SILENCE, Kind.LINK}, max(case.since - 1e-6, higher.at - 60), higher.at
        )
        recent = {e.peer for e in signs if e.at > higher.at - 10 * case.timeout}
        signs = [e for e in signs if e.peer == higher.peer]
        lasted = len(signs) > 1 and higher.at - signs[0].at > max(case.timeout, _HASTY_ROUNDS_S)
        # A member that took entries again before its term rose did not bring that term with it.
        lasted = lasted and not log.all({Kind.REACHED}, signs[-1].at, higher.at - 0.02, higher.peer)
    else:
        # A member ignores vote requests only while it hears from its leader or leads itself.
        signs = log.all({Kind.ASKED}, max(case.since, higher.at - 10 * case.timeout), higher.at)
        signs = [e for e in signs if "lease is not expired" in e.text]
        recent = {e.peer for e in signs}
        signs = [e for e in signs if e.peer == higher.peer and e.detail == "MsgVote"]
        spread = signs[-1].at - signs[0].at if signs else 0
        lasted = spread > max(0.9 * case.timeout, _HASTY_ROUNDS_S + higher.coarse)
        lasted = lasted and signs[-1].at > higher.at - 3 * case.timeout
        unseen = not signs or (spread < 0.01 and not higher.coarse)  # or delivered all at once
        if unseen and higher.member == case.old and higher.detail.endswith("Resp"):
            # Each round of an election adds one term, so the member had campaigned for long.
            own = re.search(r"\[term: (\d{1,18})\]", higher.text)
            lasted = own is not None and higher.term > int(own[1]) + 1
    if not lasted or 2 * len(recent | {higher.peer}) >= max(case.record.size, 3):
        return None
    return _verdict_disrupted(case, higher, signs[0] if signs else None)


def _verdict_disrupted(case: Incident, higher: LogEvent, away: LogEvent | None) -> Verdict | None:
    """Returns the verdict "disrupted", unless the leader stalled or the others doubted it too."""
    doubters = {m for m, e in case.suspicions.items() if e.at < higher.at - case.slack}
    recently = (max(case.since + case.slack, higher.at - 2 * case.timeout), higher.at - case.slack)
    doubters |= {e.member for e in case.record.all({Kind.HIGHER}, *recently)} - {case.old}
    doubters |= {e.peer for e in _old_leader_lines(case, {Kind.SILENCE}, *recently)}
    stalled = _old_leader_lines(
        case, _STALL_NAMES.keys(), higher.at - 2 * case.timeout, higher.at + case.timeout
    )
    alone = 2 * len(doubters | {higher.peer}) < max(case.record.size, 3)
    if (
        not alone
        or _may_time_out_early(case)
        or any(stall.span > case.timeout / 2 for stall in stalled)
    ):
        return None
    text = (
        f"{case.record.called(higher.peer)} lost touch with {case.name} and came back with a "
        "higher term, which deposed the healthy leader"
    )
    text += "" if case.settings.pre_vote else " (PreVote prevents this)"
    return Verdict("disrupted", text, [away, higher, case.last_words], higher.at)


def _may_time_out_early(case: Incident) -> bool:
    """Whether a member's timeout may be too short, by its settings or by how often it fired."""
    span = (_time_of_loss(case) - 2, max(case.elected + case.slack, _time_of_loss(case) + 2))
    for member, log in case.record.logs.items():
        own = settings_at(case.record, case.settings, member, case.elected)
        if own.timeout <= 2 * case.settings.heartbeat:
            return True
        times = [e.at for e in log.all({Kind.TIMEOUT, Kind.RETRY}, *span)]
        if any(
            third - first < _HASTY_ROUNDS_S for first, third in zip(times, times[2:], strict=False)
        ):
            return True
    # The member's own log may be missing. Requests that were held up arrive all at once.
    links = collections.defaultdict(list)
    for asked in case.record.all({Kind.ASKED}, *span) if case.form is not ZOOKEEPER else ():
        links[asked.peer, asked.member].append(asked.at)
    return any(
        sum(0.02 < b - a < _HASTY_ROUNDS_S / 2 for a, b in itertools.pairwise(times)) >= 5
        for times in links.values()
    )


def _port_refused(case: Incident) -> Verdict | None:
    """Detects a leader whose port refused connections after they had closed, or that restarted."""
    closed, words = case.closed(), case.last_words
    if not closed or (words and words.kind != Kind.START):
        return None
    sign = words or case.refusal(case.old, closed[0].at - 1e-6, min(case.until, case.elected + 35))
    # A member that is refused by everybody may be behind a firewall itself.
    refused = case.record.all({Kind.LINK, Kind.PROBE}, closed[0].at - 1, closed[0].at + 1)
    others = {e.peer for e in refused if CLOSED.search(e.detail)} - {case.old, ""}
    if not sign or (others and not words) or case.outlived(closed[0]):
        return None
    return exited(case, [closed[0], case.first_suspicion, sign])


def exited(case: Incident, evidence: list[LogEvent | None]) -> Verdict:
    """Returns the verdict for a process that ended, for a reason that the logs do not show."""
    need = "; its own log of that time"
    if case.form is ZOOKEEPER:
        need = ", because ZooKeeper logs neither; its exit status"
    text = (
        f"The process of {case.name} ended, but it is not known whether it was killed or told to "
        f"stop{need} would settle it"
    )
    closed = case.closed()
    began = closed[0].at if closed and case.form is not HASHICORP else None
    return Verdict("exited", text, evidence, began)


def _signs_of_silence(case: Incident) -> list[LogEvent]:
    """Returns lines that show that running members stopped hearing from the leader.

    One follower's timeout is not enough, because that follower may be the one that is cut off. Nor
    is a leader that lost its majority, because its followers may be the ones that failed.
    """
    record, end = case.record, _time_of_loss(case)
    after = max(case.since, end - 2 * case.timeout - case.slack)
    timeouts = list(case.suspicions.values())
    if case.old and case.form is HASHICORP:  # a follower names its leader in only one timeout
        timeouts = timeouts or record.unattributed.all(
            {Kind.TIMEOUT}, after, case.elected, case.old
        )
    # Leave out members that never had a leader, and those that went back to this one.
    timeouts = [e for e in timeouts if e.at > after and (e.peer or case.form is ZOOKEEPER)]
    timeouts = [
        e
        for e in timeouts
        if not (
            case.old and record.log(e.member).all({Kind.FOLLOWER}, e.at, case.elected, case.old)
        )
    ]
    if record.all({Kind.START}, after, case.elected) and not case.own.first({Kind.START}, after):
        return []
    if _may_time_out_early(case) or any(
        case.stall(member, {Kind.FSYNC, Kind.PAUSE}, end) for member in case.others
    ):
        return []
    words = case.last_words
    if words and words.kind != Kind.START:
        early = [e for e in timeouts if e.at < words.at - case.slack]
        if 2 * len(early) >= record.size:
            return early
        if words.at > case.elected + case.slack and case.new not in ("", case.old):
            return [case.won]
    if (case.old and case.new == case.old) or _leader_was_heard(case, after):
        return []
    # A candidate that cannot reach a majority, or one with a far higher term, points elsewhere.
    failing = {e.peer for e in record.all({Kind.LINK}, end, case.elected) if e.member != case.old}
    ahead = record.all({Kind.HIGHER}, end, case.elected + case.timeout)
    if 2 * len(failing - {case.old, ""}) >= record.size or any(
        e.detail.endswith("Resp") and e.peer != case.old for e in ahead
    ):
        return []
    next_term = case.new and case.won.term == case.term + 1 and not case.unanswered()
    next_term = next_term and any(e.at > case.elected - 4 * case.timeout for e in timeouts)
    return timeouts if next_term or 2 * len(timeouts) >= record.size else []


def _leader_was_heard(case: Incident, after: float) -> bool:
    """Whether another member logged a message from the old leader around the election."""
    lines = case.record.all({Kind.ASKED, Kind.ANSWER, Kind.HEARD}, after, case.elected, case.old)
    if not case.old:
        # The old leader has no name here, so it may be any sender that did not time out itself.
        senders = {line.peer for line in lines} | set(case.suspicions)
        return len(senders - {""}) >= max(case.record.size, 3)
    until = case.elected + 0.2 * case.timeout
    lines += case.record.all({Kind.REACHED, Kind.BACKS_UP}, case.elected - 1e-6, until, case.old)
    return any(line.member != case.old for line in lines)
