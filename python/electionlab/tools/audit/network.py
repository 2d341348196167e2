"""Determines why a leader that was still running lost its majority.

The possible causes are failed followers, slow links and cut links.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator

from electionlab.tools.audit.incident import ALIVE, CLOSED, Incident, Verdict
from electionlab.tools.audit.settings import settings_at
from electionlab.tools.audit.timeline import seconds, time_of
from electionlab.tools.logs.events import ALL_KINDS, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER

_Delays = list[tuple[LogEvent, float]]


def quorum_lost(case: Incident) -> Verdict | None:
    """Detects a leader that stepped down because too many other members were down or stalled."""
    if not case.stepped_down():
        return None
    record = case.record
    down = {member: sign for member in case.others if (sign := _evidence_of_downtime(case, member))}
    stalled = {
        m: sign for m in case.others if m not in down and (sign := _evidence_of_stall(case, m))
    }
    heard = case.own.all({Kind.ASKED, Kind.HEARD}, case.left, case.elected, case.new)
    if was_left_out(case) and (case.form is HASHICORP or not heard):
        # Stalled followers are not the cause, because the old leader was still out of contact
        # during the election. After a stall, the followers would have reached it at once.
        stalled = {}
    if stalled and _evidence_of_slow_network(case):
        # These followers timed out late, so they seemed stalled. But the network was slow, and that
        # alone can explain the late timeouts.
        stalled = {}
    if record.size - len(down) - len(stalled) > record.size // 2:
        return None
    syncing = [member for member, sign in stalled.items() if sign.kind == Kind.FSYNC]
    frozen = [member for member in stalled if member not in syncing]
    longest = seconds(max((stalled[member].span for member in syncing), default=0))
    groups = {
        "down": list(down),
        "paused or stalled": frozen,
        f"waiting for a disk sync of up to {longest}": syncing,
    }
    states = [
        f"{record.called(*group)} {'were' if len(group) > 1 else 'was'} {state}"
        for state, group in groups.items()
        if group
    ]
    text = f"{case.name} was well, but it had no quorum while {' and '.join(states)}"
    closed = [e.at for e in case.own.all({Kind.LINK}, case.left - 2.2 * case.timeout, case.left)]
    began = closed[0] if closed and not stalled else None
    return Verdict("quorum", text, [case.exit, *down.values(), *stalled.values()], began)


def _evidence_of_downtime(case: Incident, member: str) -> LogEvent | None:
    log, at = case.record.log(member), case.left
    last = log.last({Kind.START, Kind.STOP, Kind.DIED, Kind.FOLLOWS}, before=at)
    if last and last.kind in {Kind.STOP, Kind.DIED}:
        return last
    if last and last.kind == Kind.START and last.at > max(at - case.timeout, case.since):
        return last
    refusal = case.refusal(member, max(case.since, at - case.timeout), at + case.timeout)
    restart = log.last({Kind.START}, at - 30, case.elected + 30)
    if refusal and restart and case.form is HASHICORP and not was_left_out(case):
        # A refused connection and a restart show that the member was down, even if the clocks could
        # not be aligned.
        return restart
    alive = log.first(
        {Kind.TIMEOUT, Kind.RETRY, Kind.ASKED, Kind.VOTED, Kind.BEHIND, Kind.FOLLOWS, Kind.START},
        at - case.slack,
    )
    if alive:
        suspicion = case.suspicions.get(member)
        outlived = suspicion and suspicion.at > at - case.timeout
        seen = alive.at < case.elected or refusal
        return alive if alive.kind == Kind.START and seen and not outlived else None
    if case.new != case.old and case.refusal(case.old, case.noticed - case.timeout, case.elected):
        # The old leader was running, but connections to it were refused. The cause must be a
        # firewall. So a refused connection does not prove that `member` was down.
        return None
    return case.refusal(member, max(case.since, at - 2 * case.timeout - 5), case.elected)


def _evidence_of_stall(case: Incident, member: str) -> LogEvent | None:
    """Returns a log line that shows that a follower was stalled, or None if there is none.

    A running follower times out soon after its leader has stepped down, so a much later timeout
    indicates a stall.
    """
    if stall := case.stall(member, {Kind.FSYNC, Kind.PAUSE}, case.left):
        return stall
    log = case.record.log(member)
    timeout = max(case.timeout, settings_at(case.record, case.settings, member, case.left).timeout)
    if case.form is ETCD and not case.knows_timeout():
        # The follower's timeout is not known, so allow for etcd's default of 1 s.
        timeout = max(timeout, 1.0)
    suspicion = case.suspicions.get(member)
    if not case.covered(member) or (suspicion and suspicion.at < case.left):
        return None
    if burst := _woke_with_backlog(case, member):
        return burst
    woke = log.first(
        {Kind.TIMEOUT, Kind.RETRY, Kind.HIGHER, Kind.BEHIND, Kind.START}, case.left - case.slack
    )
    limit = {ETCD: 2.1, HASHICORP: 2.6, ZOOKEEPER: 1.2}[case.form] * timeout
    if case.form is ZOOKEEPER and suspicion and CLOSED.search(suspicion.detail):
        # The follower reported that its connection to the leader was closed. A running follower
        # notices a closed connection at once. So if the follower reacts even slightly late, it must
        # have stalled.
        limit = 0.3 * timeout
    deadline = case.left + limit + case.slack
    if case.form is not ETCD and log.first({Kind.ASKED}, case.left, deadline):
        return None
    if min(woke.at if woke else case.elected, case.elected) > deadline:
        if woke and woke.at < case.elected + 3 * timeout:
            return woke
        # Silence counts only up to the winner's own line, or else the logs may just lack lines.
        quiet = (
            case.won.kind == Kind.WON and case.form is HASHICORP and log.events[-1].at > case.left
        )
        return case.won if quiet else None
    return None


def _woke_with_backlog(case: Incident, member: str) -> LogEvent | None:
    """Returns evidence that a follower was paused while its messages piled up."""
    suspicion = case.suspicions.get(member)
    # The follower was paused if it logged a vote request late but had not timed out yet. If its
    # link had been cut instead, it would have timed out before the delayed request arrived.
    if case.form is ETCD:
        for asked, delay in case.deliveries(case.old, member, case.elected)[:1]:
            if delay > 0.1 * case.timeout + 2 * case.slack and not (
                suspicion and suspicion.at < asked.at
            ):
                return asked
    elif case.form is HASHICORP and not case.own.first({Kind.LINK}, case.left, case.elected):
        # When a paused follower resumes, it answers the leader and times out at almost the same
        # moment. So check whether the leader logged an answer within 30 ms of the follower's
        # timeout.
        after = case.left + 0.2 * case.timeout
        answers = case.own.all({Kind.ABORTS}, after, case.elected + 0.1, member)[:1]
        answers += (
            case.own.all({Kind.PRE_VOTE, Kind.WON}, after, case.elected + 0.1)[:1]
            if suspicion
            else []
        )
        timer = min(case.suspicions.values(), key=time_of, default=None)
        if timer and not timer.coarse and any(abs(e.at - timer.at) < 0.03 for e in answers):
            return timer
    return None


def _late_requests(case: Incident, before: float) -> Iterator[_Delays]:
    """Yields the vote requests that arrived late, as one list per link."""
    patience = case.settings.lease or case.timeout
    for sender, receiver in itertools.permutations(case.record.logs, 2):
        found = case.deliveries(sender, receiver, before)
        # Keep only the first vote of each election round, because only its send time is known.
        # ZooKeeper logs the start of a round, but it does not log when it resends a vote.
        if case.form is ZOOKEEPER:
            found = [pair for pair in found if re.search(r"e:LOOKING,|LOOKING \(n", pair[0].detail)]
            rounds = itertools.groupby(found, lambda pair: round(pair[0].at - pair[1], 4))
            found = [next(pairs) for _, pairs in rounds]
        if late := [pair for pair in found if 0.12 < (pair[1] - case.slack) / patience < 2]:
            yield late


def _spread_of_arrivals(case: Incident, late: _Delays) -> float:
    """Returns the time between the first and the last late vote request, in election timeouts."""
    times = [event.at for event, _ in late] or [0.0]
    return (max(times) - min(times)) / case.timeout


def _evidence_of_slow_network(case: Incident) -> _Delays:
    """Returns the late vote requests that are evidence of a slow network.

    A link counts as slow only if it delivered requests late at several different times. A cut link
    also delivers requests late, but it delivers them all at once when it heals.
    """
    for timeouts, needed in ((1, 1), (8, 2)) if case.form is ETCD else ((0, 1),):
        links = list(_late_requests(case, case.elected + timeouts * case.timeout))
        again = [link for link in links if _spread_of_arrivals(case, link) > 0.3]
        if len(again) >= needed and any(
            link[0][0].at < case.elected + case.slack for link in links
        ):
            return [pair for link in again for pair in link]
    return []


def unevenly_late(case: Incident, sender: str) -> bool:
    """Whether a member's vote requests arrived late at several different times.

    That indicates a slow link, because a cut link delivers its late requests all at once when it
    heals.
    """
    firsts = [link[0] for link in _late_requests(case, case.elected) if link[0][0].peer == sender]
    return _spread_of_arrivals(case, firsts) > 0.3


def late_senders(case: Incident) -> set[str]:
    """Returns the members whose vote requests arrived late during the election."""
    return {link[0][0].peer for link in _late_requests(case, case.elected)}


def _slow_rounds(case: Incident) -> _Delays:
    """Returns the slow round trips during and just after a hashicorp/raft election.

    Each item is a log line of the winner and the seconds that the round trip took. All times come
    from the winner's log, so clock offsets do not matter.
    """
    log = case.record.log(case.new)
    if case.form is not HASHICORP or not (ran := log.last({Kind.CANDIDATE}, before=case.elected)):
        return []
    steps = [ran, *log.all({Kind.PRE_VOTE}, ran.at, case.elected), case.won]
    steps += log.all({Kind.REACHED, Kind.BACKS_UP}, case.elected, case.elected + case.timeout)[:1]
    lease = case.settings.lease or case.timeout
    rounds = ((b, b.at - a.at) for a, b in itertools.pairwise(steps))
    return [(event, took) for event, took in rounds if 0.2 * lease < took < 2 * lease]


def slow(case: Incident) -> Verdict | None:
    """Detects a network that kept delivering messages, but too slowly for the timeout."""
    if case.record.all({Kind.LINK, Kind.START}, case.onset - case.timeout, case.elected):
        return None
    late = _evidence_of_slow_network(case)
    if (
        not late
        and case.stepped_down()
        and _time_of_first_contact(case) < case.elected + 2 * case.timeout
    ):
        late = [pair for link in _late_requests(case, case.elected) for pair in link]
        if _spread_of_arrivals(case, late) < 0.15 or case.won.coarse:
            # The vote requests do not show a slow network, so look for two other signs. Round trips
            # may have been slow during the election, or the leader may have logged several times
            # that a follower was silent for a short while.
            recent = max(case.since, case.left - 10 * case.timeout)
            missed = case.own.all({Kind.SILENCE}, recent, case.left - case.timeout)
            briefly = len(missed) > 1 and all(e.span < 1.5 * case.settings.lease for e in missed)
            late = rounds if len(rounds := _slow_rounds(case)) + briefly > 1 else []
    if not late:
        return None
    asked, delay = max(late, key=lambda pair: pair[1])
    known = case.settings.source != "assumed"
    length = f" of {seconds(case.settings.lease or case.timeout)}" if known else ""
    text = (
        f"Messages kept arriving but took {seconds(delay)} or more, so the timeout{length} is too "
        "short for this network"
    )
    return Verdict("timeout", text, [case.first_suspicion, case.exit, asked])


def cut(case: Incident) -> Verdict | None:
    """Detects a network cut between a running leader and its running followers."""
    back = _time_of_first_contact(case)
    side = [
        m for m in (case.new, *case.suspicions) if m != case.old and not _sided_with_old(case, m)
    ]
    end = min(back, case.elected + 2 * case.timeout) - 0.1 * case.timeout
    # A message counts as evidence only if it arrived during the cut. For hashicorp/raft and
    # ZooKeeper, ignore all messages after the election. These systems reconnect slowly, so the cut
    # may have healed long before the log shows a new contact.
    if case.form is not ETCD:
        end = min(end, case.elected)
    heard = _earliest_event([case.prompt(m, case.old, case.elected + 2 * case.slack) for m in side])
    spoke = _earliest_event([case.prompt(case.old, m, end) for m in side])
    left_out = was_left_out(case) and not case.own.first(
        {Kind.HEARD}, case.left, case.elected + case.slack
    )
    evidence = [case.first_suspicion, case.exit]
    got_through = case.form is ZOOKEEPER and any(
        case.deliveries(case.old, member, case.elected) for member in side
    )
    broken = None
    if heard:
        broken = None if spoke or got_through else _could_not_send(case, heard, left_out)
        broken = broken or _received_while_unheard(case)
    if broken:
        text = f"{case.name} still heard the others, but its own messages did not reach them"
        return Verdict("oneway", text, [*evidence, heard, broken])
    if not case.stepped_down():
        return _briefly_cut(case) if left_out and not heard else None
    deaf = left_out and not heard and (spoke or _kept_following(case))
    if deaf or _answer_was_lost(case, spoke) or _only_its_reads_failed(case):
        text = f"The others still heard {case.name}, but their answers did not reach it"
        return Verdict("oneway", text, [*evidence, spoke])
    closed = case.closed()
    if case.form is ZOOKEEPER and closed and closed[0].at < case.left + case.slack:
        errors = case.record.all({Kind.LEARNER, Kind.SLOW_ACK}, closed[0].at - 0.2, case.left + 0.1)
        if errors and CLOSED.search(errors[0].detail) and closed[0].at < case.noticed + 0.1:
            text = f"The connections of {case.name} were reset while all members were running"
            return Verdict("isolated", text, [*evidence, errors[0]], closed[0].at)
    if (
        (left_out and not heard and not got_through)
        or _campaigned_unheard(case)
        or _both_ends_timed_out(case)
        or 2 * sum(_link_failed(case, member) for member in case.others) >= case.record.size
    ):
        text = (
            f"{case.name} kept running, but stepped down because it was cut off from the majority "
            "(in one direction or both)"
        )
        return Verdict("isolated", text, evidence)
    return None


def _received_while_unheard(case: Incident) -> LogEvent | None:
    """Looks for a sign that the old ZooKeeper leader could receive but not send.

    Returns the log line of a vote that the old leader received while its own votes were being lost,
    or None if there is no such line.
    """
    if case.form is not ZOOKEEPER or not case.stepped_down():
        return None
    logged = [member for member in case.others if member in case.record.logs]
    arrived = [e.at for m in logged for e, _ in case.deliveries(case.old, m, case.elected)]
    end = min(arrived, default=case.elected) - case.timeout
    votes = case.own.all({Kind.ASKED}, case.left + case.timeout, end)
    # A log that ends before the vote would not show that the old leader's votes arrived.
    return next(
        (v for v in votes if v.peer in logged and case.record.log(v.peer).first(ALL_KINDS, v.at)),
        None,
    )


def _answer_was_lost(case: Incident, request: LogEvent | None) -> bool:
    """Whether a follower answered the old leader's vote request, but the answer never arrived."""
    if not request or not (case.form is ZOOKEEPER or " cast " in request.text):
        return False
    end = request.at + case.timeout
    received = case.own.all(
        {Kind.ASKED, Kind.ANSWER, Kind.HEARD, Kind.HIGHER}, request.at - case.slack, end
    )
    return all(e.peer == case.old for e in received) and case.own.first(ALIVE, end) is not None


def _only_its_reads_failed(case: Incident) -> bool:
    """Whether the old etcd leader logged broken connections while its followers logged none.

    That pattern suggests that the network was cut in only one direction.
    """
    return (
        case.form is ETCD
        and case.noticed >= case.left
        and case.has_all_logs()
        and not case.errors(case.left - 2 * case.timeout, case.elected + case.timeout)
        and 2 * sum(_link_failed(case, member) for member in case.others) >= case.record.size
    )


def _kept_following(case: Incident) -> bool:
    """Whether the etcd followers kept receiving heartbeats until the leader stepped down.

    A follower times out about one election timeout after its last heartbeat. So the result is true
    if no follower timed out until about that long after the leader stepped down.
    """
    requests = case.record.all({Kind.ASKED}, case.left - 2 * case.timeout, case.elected)
    signs = [*case.suspicions.values(), *(event for event in requests if event.peer != case.old)]
    latest = case.left + case.timeout - case.settings.heartbeat + 2 * case.slack
    sure = case.form is ETCD and case.settings.source != "assumed"
    return sure and bool(signs) and all(event.at > latest for event in signs)


def _earliest_event(events: list[LogEvent | None]) -> LogEvent | None:
    return min(filter(None, events), key=time_of, default=None)


def _sided_with_old(case: Incident, member: str) -> bool:
    """Whether a member missed the election because it was cut off along with the old leader."""
    if member == case.new:
        return False
    after = case.suspicions[member].at
    joined = case.record.log(member).first(
        {Kind.FOLLOWS} if case.form is ETCD else {Kind.FOLLOWER}, after
    )
    return not joined or joined.at > case.elected + 0.2 * case.timeout + case.slack


def was_left_out(case: Incident) -> bool:
    """Whether the old leader was out of contact with the winner during the election."""
    if not case.new:
        return False
    # With hashicorp/raft, the winner logs both the election and the first contact. Both times come
    # from one clock, so no margin for clock errors is needed.
    slack = 0.05 if case.form is HASHICORP else case.slack
    return _time_of_first_contact(case) > case.elected + 0.2 * case.timeout + slack


def _time_of_first_contact(case: Incident) -> float:
    """Returns the time at which the old leader first had contact with the new leader again."""
    if case.new == case.old:
        return case.elected
    if case.form is HASHICORP:
        logs = (case.record.log(case.new), case.record.unattributed)
        signs = [
            e
            for log in logs
            for e in log.all({Kind.REACHED, Kind.BACKS_UP}, case.elected, case.until, case.old)
        ]
        contact = signs[0].at if signs else case.elected + case.timeout
        if case.won.kind != Kind.WON or case.record.has_gap(case.new, case.elected, contact):
            # Only the winner's log shows when contact was restored, but that log is missing for
            # this election. Assume that the old leader was reachable at the time of the election.
            return case.elected
    else:
        signs = case.own.all({Kind.FOLLOWS, Kind.HIGHER}, case.noticed - case.slack, case.until)
    return signs[0].at if signs else case.until


def _could_not_send(case: Incident, heard: LogEvent, left_out: bool) -> LogEvent | None:
    """Returns a log line as evidence that the old leader could receive but not send.

    ``heard`` is a vote request that reached the old leader. Returns None if the leader's silence
    could also be due to a stalled disk or to a cut in both directions.
    """
    first = case.first_suspicion if case.form is ETCD else case.suspicions.get(heard.peer)
    if first and heard.at > first.at + 0.2 * case.timeout + 2 * case.slack:
        # The vote request `heard` arrived well after the first follower timed out, so the old
        # leader must have missed earlier requests. The cut therefore blocked both directions, and
        # had healed by the time `heard` arrived.
        return None
    if case.exited({Kind.NO_QUORUM, Kind.RESIGNS}) and case.form is not ETCD:
        return case.exit if left_out else None
    if case.exited({Kind.NO_QUORUM}) and heard.at < case.left:
        return case.exit
    answered = case.record.all({Kind.ANSWER}, heard.at - case.slack, case.elected, case.old)
    if case.form is not ETCD or answered:
        return None
    if case.exited({Kind.NO_QUORUM}) and heard.at < case.left + case.timeout / 2:
        return case.exit
    return _broken_link(case)


def _broken_link(case: Incident) -> LogEvent | None:
    """Returns the log line of a failed connection to the old leader, or None.

    A failure does not count if the server at either end stopped or restarted. The search extends
    5.5 s past the first follower's timeout, because an etcd connection fails only after five
    seconds of silence.
    """
    end = min(case.noticed + 5.5, case.until - case.timeout)
    if again := case.own.all({Kind.TIMEOUT}, case.elected + case.timeout, end, case.new):
        # The old leader later timed out while it followed the new leader. A separate fault caused
        # that timeout, so search only for errors from before that fault.
        end = again[0].at - case.timeout
    for error in case.errors(case.noticed - 2 * case.timeout, end):
        ends = (case.own, case.record.log(error.member))
        then = [log.first({Kind.START, Kind.STOP, Kind.REACHED}, error.at - 0.5) for log in ends]
        alone = {e.peer for e in ends[1].all({Kind.LINK}, error.at - 0.3, error.at + 0.3)} <= {
            case.old
        }
        if alone and not any(event and event.kind != Kind.REACHED for event in then):
            return error
    return None


def _briefly_cut(case: Incident) -> Verdict | None:
    """Detects a network cut that healed before the leader noticed the loss of its majority.

    The evidence is a broken connection. It rules out a pause, because a pause breaks no
    connections.
    """
    alive = case.own.first(ALIVE, case.noticed - case.timeout, case.left - 0.2 * case.timeout)
    if case.form is ETCD and (broken := _broken_link(case)) and (alive or broken.at < case.left):
        text = f"{case.name} was cut off from the majority until after the election"
        return Verdict("isolated", text, [case.first_suspicion, broken, case.exit])
    return None


def _campaigned_unheard(case: Incident) -> bool:
    """Whether the old leader missed the vote requests of at least half the members.

    A request counts as missed unless it arrived within one timeout after its sender suspected the
    old leader.
    """
    heard = case.own.all({Kind.ASKED}, case.noticed - case.slack, case.elected)
    unheard = [
        member
        for member, suspicion in case.suspicions.items()
        if suspicion.at + case.timeout + case.slack
        < min((e.at for e in heard if e.peer == member), default=case.elected)
    ]
    return 2 * len(unheard) >= case.record.size


def _both_ends_timed_out(case: Incident) -> bool:
    """Whether a ZooKeeper leader and its followers logged read timeouts at about the same time."""
    own = case.record.all({Kind.LEARNER}, case.left - case.timeout, case.left + case.slack)
    theirs = [
        suspicion
        for suspicion in case.suspicions.values()
        if suspicion.at < case.left + case.timeout / 2
    ]
    silent = sum("timed out" in suspicion.detail for suspicion in theirs)
    return 2 * silent >= case.record.size and any("timed out" in event.detail for event in own)


def _link_failed(case: Incident, member: str) -> bool:
    """Whether the leader's connection to a running follower broke or hung."""
    log = case.record.log(member)
    after, before = case.left - 2 * case.timeout, case.elected + 0.5 * case.timeout
    if case.form is ZOOKEEPER or log.first({Kind.START, Kind.STOP}, after - 5, before + 1):
        return False
    errors = case.own.all({Kind.LINK}, after, before, member) + log.all(
        {Kind.LINK}, after, before, case.old
    )
    if any("reset" in event.detail for event in errors):
        return log.first(ALIVE | {Kind.BEHIND}, case.left, before) is not None
    alive = log.first({Kind.TIMEOUT, Kind.ASKED}, case.left, before)
    answers = case.own.all({Kind.ABORTS}, case.left - case.timeout, case.until, member)
    return bool(alive and answers and alive.at + 0.2 * case.timeout < answers[0].at)
