"""Determines why a leader lost its leadership.

Each rule is a function that tests for one cause. A rule names its cause only if the logs rule out
the other causes. The old leader's own log decides most cases, because its followers cannot tell
whether it is dead, frozen or unreachable. The rules for a leader that was still running are in the
module `network`, and those for logs that are too thin for all of these in the module `fallback`.
"""

from __future__ import annotations

import dataclasses
import itertools
import re

from electionlab.tools.audit import fallback, network
from electionlab.tools.audit.incident import ALIVE, CLOSED, Incident, Verdict
from electionlab.tools.audit.settings import settings_at, timer_lengths
from electionlab.tools.audit.timeline import seconds
from electionlab.tools.logs.events import ALL_KINDS, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER

#: The possible causes of a leader change, each with its description.
CAUSES = {
    "killed": "The leader's process died.",
    "stopped": "The leader was told to stop.",
    "paused": "The leader was paused or starved of CPU.",
    "disk": "The leader's disk stalled or failed.",
    "transferred": "The leadership was transferred on request.",
    "isolated": "The leader was cut off from the majority.",
    "oneway": "The leader's links worked in only one direction.",
    "quorum": "The leader was well, but too many of the others were not.",
    "disrupted": "The leader was well, and a member with a higher term deposed it.",
    "timeout": "Heartbeats arrived, but the timeout is too short for them.",
    "exited": "The leader's process ended. It may have been killed or stopped.",
    "unreachable": "The others stopped hearing from the leader. No reason was found.",
    "no_majority": "No majority answered the leader. The fault may be at either end.",
    "unknown": "No cause was found.",
}
#: Matches the Java exceptions that mean that a file could not be written.
_WRITE_FAILED = re.compile(
    r"SyncThread.*java\.(?:io|nio\.file)\."
    "|No space left|Read-only file|Input/output error|Disk quota"
)


def judge(case: Incident) -> Verdict:
    """Returns the cause of the leader change. The first rule that finds a cause decides."""
    rules = (
        _leader_handed_over,
        _reported_exit,
        _process_ended,
        _log_missing,
        _clocks_unaligned,
        _reported_stall,
        _stopped_ticking,
        _missed_deadline,
        network.quorum_lost,
        fallback.returned,
        _timeout_too_short,
        network.slow,
        _deposed_by_higher_term,
        network.cut,
    )
    verdict = next((verdict for rule in rules if (verdict := rule(case))), None)
    if verdict and _has_the_logs_for(case, verdict):
        return verdict
    return (
        _verdict_without_cause(case) if case.has_all_logs() else _verdict_on_incomplete_logs(case)
    )


def _has_the_logs_for(case: Incident, verdict: Verdict) -> bool:
    """Whether the members' logs are complete enough to support the cause in ``verdict``.

    Only the causes "isolated" and "oneway" need complete logs, because the audit infers these two
    causes from the absence of log lines.
    """
    if verdict.cause == "oneway" and case.loss and case.loss.coarse:
        return False  # Whole seconds hide the delays of a slow network, and no election follows.
    if verdict.cause not in ("isolated", "oneway") or case.has_all_logs():
        return True
    # Some logs are incomplete. Complete logs from the old and the new leader are enough if the old
    # leader took no part in the election. The other members must then have been healthy, because
    # they elected the new leader on their own.
    return case.covered(case.old) and case.covered(case.new) and network.was_left_out(case)


def _verdict_on_incomplete_logs(case: Incident) -> Verdict:
    return fallback.best_effort(case, _name_missing_logs(case))


def after_unseen_leader(case: Incident) -> Verdict:
    """Returns the verdict "unknown" if the logs do not show who the previous leader was.

    The caller uses this verdict if the logs may lack an election, so that an unknown member may
    have led between the two known leaders.
    """
    text = (
        f"It is not known who led last, because the logs may lack an election after {case.name} "
        f"stopped leading; {_name_missing_logs(case)} would settle it"
    )
    return Verdict("unknown", text, [case.first_suspicion, case.last_words])


def _name_missing_logs(case: Incident) -> str:
    missing = case.uncovered()
    if case.last_words:  # the old leader has had its say, so the others' logs add more
        missing = [member for member in missing if member != case.old]
    who = case.record.called(*missing) if missing else "the other members"
    return f"the complete {'log' if len(missing) == 1 else 'logs'} of {who} for that time"


def _find_transfer(case: Incident) -> LogEvent | None:
    if case.form is ETCD:
        events = case.record.all(
            {Kind.TRANSFER, Kind.HANDOVER}, case.since, case.elected + case.slack
        )
        recent = min(case.left, case.elected) - case.timeout - case.slack
        return next((e for e in events if case.term in (0, e.term) and e.at > recent), None)
    # In hashicorp/raft, only a leadership transfer starts an election without a timeout, so look
    # for a candidate that had not timed out.
    if case.form is HASHICORP:
        after = case.since - 60 if case.term else case.since
        for candidate in case.record.all({Kind.CANDIDATE}, after, case.elected):
            log, at = case.record.log(candidate.member), candidate.at
            timer = log.last(
                {Kind.TIMEOUT, Kind.RETRY, Kind.CANDIDATE, Kind.FOLLOWER, Kind.WON}, before=at
            )
            timed_out = timer and timer.kind != Kind.FOLLOWER
            timed_out = timed_out or case.record.unattributed.last(
                {Kind.TIMEOUT, Kind.RETRY}, at - 1, at + 0.01
            )
            polls = (
                then := log.first({Kind.PRE_VOTE, Kind.WON, Kind.RETRY}, at)
            ) and then.kind == Kind.PRE_VOTE
            if not (timed_out or polls or case.exited({Kind.NO_QUORUM})) and (
                candidate.term == (case.term + 1 if case.term else case.won.term)
                and (timer or candidate.term == case.won.term)
            ):
                return candidate
    return None


def _leader_handed_over(case: Incident) -> Verdict | None:
    if not (transfer := _find_transfer(case)):
        done = case.own.last({Kind.DEPOSED}, case.since, case.elected + case.slack)
        if done and done.peer and not case.won.term:
            text = f"{case.name} handed over its leadership, on request or in order to stop"
            return Verdict("transferred", text, [done], timed=False)
        return None
    at = transfer.at
    stop = case.exited({Kind.STOP}) or case.record.unattributed.last(
        {Kind.STOP}, at - 8, at + case.slack
    )
    if stop and (case.form is HASHICORP or stop.at < at + 2 * case.slack):
        text = f"{case.name} was told to stop, and handed over its leadership first"
        return Verdict("stopped", text, [stop, transfer], at)
    if case.form is HASHICORP and not case.exited({Kind.FOLLOWER}):
        # The candidate logged no timeout. Either the leadership was transferred, or the timeout's
        # log line is missing. After a real timeout the old leader would be unreachable. So report a
        # transfer only if a log line shows that the old leader was reachable.
        answers = case.record.all({Kind.REACHED}, at, case.elected + 0.2 * case.timeout, case.old)
        if not (case.old and answers) or case.suspicions:
            return None
    gone = next((e for e in case.errors(case.elected, at + 2) if CLOSED.search(e.detail)), None)
    if gone and not (case.witnessed or case.exit):
        text = f"{case.name} handed over its leadership and then closed its connections"
        return Verdict("stopped", text, [transfer, gone], at)
    watched = any(
        log.last(ALL_KINDS, at + 2) and not case.record.has_gap(member, at, at + 2)
        for member, log in case.record.logs.items()
    )
    if not (case.exit and case.witnessed) and (
        case.errors(case.elected, at + 3) or not (watched or case.exit)
    ):
        text = (
            f"{case.name} handed over its leadership, but it is not known whether it was about to "
            "stop; its own log of that time would settle it"
        )
        return Verdict("unknown", text, [transfer], at)
    text = f"{case.name} handed over its leadership on request"
    if case.form is HASHICORP:
        text += f" ({case.record.called(transfer.member)} ran for election without timing out)"
    return Verdict("transferred", text, [transfer, case.exit], at)


def _reported_exit(case: Incident) -> Verdict | None:
    words = {
        Kind.STOP: ("stopped", "was told to stop"),
        Kind.DIED: ("killed", "crashed or was killed"),
        Kind.DISK_ERROR: ("disk", "could not write to its disk"),
        Kind.REMOVED: ("transferred", "gave up its leadership because the membership was changed"),
    }
    closed = case.closed()
    in_time = closed or case.left < case.noticed + case.slack + 0.5
    if case.exit and case.exit.kind in words and in_time:
        cause, text = words[case.exit.kind]
        if "unrecoverable" in case.exit.text:
            failed = _WRITE_FAILED.search(f"{case.exit.text} {case.exit.detail}")
            cause, text = words[Kind.DISK_ERROR] if failed else (cause, "crashed")
            text += " (it reported an unrecoverable error)"
        began = closed[0].at if closed and case.form is not HASHICORP else case.left
        began = max(began, case.noticed - 3 * case.timeout)
        return Verdict(cause, f"{case.name} {text}", [case.exit, case.first_suspicion], began)
    return None


def _process_ended(case: Incident) -> Verdict | None:
    restart, closed = case.exited({Kind.START}), case.closed()
    refusal = case.refusal(
        case.old, case.noticed - case.timeout, min(case.until, case.elected + 35)
    )
    if (case.exit and not restart) or case.own.first(ALIVE, case.noticed + 0.5, case.left - 1.5):
        return None
    if case.loss and case.own.first({Kind.HIGHER, Kind.DEPOSED}, case.loss.at - 1e-3, case.elected):
        return None  # It logged its own loss, which at level WARN is not followed by a new role.
    signs = [case.witnessed, bool(closed), restart is not None and restart.at < case.until]
    hung_up = case.form is not ETCD or any("EOF" in event.detail for event in closed)
    if not (case.new or restart or refusal):
        return None  # without a successor, the logs may just end while a link is down
    if sum(signs) < 2 and not (closed and refusal and hung_up):
        return None
    if (
        case.form is ETCD
        and closed
        and closed[0].at > case.elected - case.timeout / 2
        and not restart
    ):
        # The old leader's connections closed less than half a timeout before the election. No
        # follower can time out that fast. The leader may therefore have handed over its leadership,
        # so do not conclude that it was killed.
        return None
    began = closed[0].at if closed and case.form is not HASHICORP else None
    evidence = [*closed[:1], case.first_suspicion, restart or refusal]
    before = max(case.since, case.noticed - 3 * case.timeout)
    if case.form is ZOOKEEPER and (closed or not any(d.detail for d in case.suspicions.values())):
        return None if closed and case.outlived(closed[0]) else fallback.exited(case, evidence)
    if case.form is HASHICORP:
        stop = case.record.unattributed.last({Kind.STOP}, before, case.noticed)
        if stop and case.record.unattributed.first({Kind.ABORTS}, stop.at, case.noticed):
            return Verdict("stopped", f"{case.name} was told to stop", [stop, *evidence], stop.at)
        if not case.witnessed or case.record.unattributed.first(
            {Kind.STOP, Kind.ABORTS}, before - case.slack, case.noticed + case.slack
        ):
            return fallback.exited(case, evidence)
        aborts = case.own.all({Kind.ABORTS}, before, case.left)
        if len(aborts) > 1 and not case.own.first(
            {Kind.LINK, Kind.SILENCE, Kind.REACHED}, aborts[0].at - 1, case.left
        ):
            text = f"{case.name} ended its replication in good order and shut down"
            return Verdict("stopped", text, [aborts[0], *evidence], aborts[0].at)
    seen = "its connections closed" if closed else "it fell silent"
    seen += ", and it later started again" if restart else ""
    text = f"The process of {case.name} died without shutting down ({seen})"
    if not closed and not case.suspicions and restart:
        text += "; nobody logged when, so the outage may have been much longer"
    return Verdict("killed", text, evidence, began)


def _log_missing(case: Incident) -> Verdict | None:
    closed = case.closed()
    may_have_restarted = closed and not case.witnessed and case.left > case.elected + case.slack
    if case.exited({Kind.NO_QUORUM, Kind.RESIGNS}):
        return None
    if case.exited({Kind.HIGHER, Kind.FOLLOWER}) and not may_have_restarted:
        return None
    if case.last_words and case.last_words.kind != Kind.START:
        return _verdict_on_incomplete_logs(case)
    part = " from just before until after the change" if case.own.events else ""
    verdict = fallback.best_effort(case, f"the log of {case.name}{part}")
    if closed and case.form is not HASHICORP and verdict.began is None:
        return dataclasses.replace(verdict, began=closed[0].at)
    return verdict


def _clocks_unaligned(case: Incident) -> Verdict | None:
    """Returns the verdict "unknown" if the members' clocks could not be aligned.

    The rules that `judge` tries after this one compare times from different logs, so they need
    aligned clocks.
    """
    if case.clock_error < case.timeout:
        return None
    text = (
        f"It is not known why {case.name} stopped leading, because its clock could not be aligned "
        "with the others; one log per member that includes another election, but no change of a "
        "clock, would settle it"
    )
    return fallback.with_stall(case, Verdict("unknown", text, [case.first_suspicion, case.exit]))


def _reported_stall(case: Incident) -> Verdict | None:
    """Detects a stall that the old leader logged, and decides between a slow disk and a pause.

    etcd's log messages blame the disk for every stall, and even a paused server reports a slow disk
    sync if the pause interrupted one. So this rule looks at the vote requests that arrived during
    the stall. A server that waits for its disk still logs them, but a paused server logs nothing.

    The disk is a possible cause only for etcd, because the other systems send their heartbeats
    without waiting for the disk.
    """
    sync = case.stall(case.old, {Kind.FSYNC}, case.noticed) if case.form is ETCD else None
    stall = sync or case.stall(case.old, {Kind.LATE, Kind.PAUSE}, case.noticed)
    if not stall or case.left < stall.at - stall.span - case.slack:
        return None
    # A line about a late heartbeat states the interval itself, so it need not be guessed.
    stated = case.own.first({Kind.HEARTBEAT}, stall.at - 1e-3, stall.at + 1e-3)
    beat = (stated and stated.span) or case.settings.heartbeat
    began = stall.at - stall.span - 2 * beat * (stall.kind == Kind.LATE)
    woke = stall.at - 0.1 * case.timeout
    alive = next(
        (
            e
            for e in case.own.all({Kind.ASKED, Kind.HIGHER}, began + case.timeout / 2, woke)
            if not e.coarse or e.at < stall.at - 0.5
        ),
        None,
    )
    unheard = case.record.all({Kind.ASKS}, began + case.timeout / 2, woke - case.slack, case.old)
    if case.new not in case.record.logs and case.own.first({Kind.FOLLOWS}, woke, stall.at + 0.05):
        unheard = unheard or case.own.all({Kind.ASKED}, woke, stall.at + 0.05)
    if not (alive or sync or unheard) and stall.kind == Kind.LATE and stall.span < 0.8:
        # Give no verdict, because either a slow disk or a pause may have caused this stall. etcd
        # logs a disk sync only if it takes at least a second, and this stall was shorter.
        return None
    length = seconds(stall.at - began)
    if case.settings.source != "assumed":
        length += f" (the election timeout is {seconds(case.timeout)})"
    if alive or (sync and not unheard):
        what = "A disk sync" if sync else "The loop that writes to disk"
        text = f"{what} blocked the heartbeats of {case.name} for {length}"
        text += ", while the process kept running" if alive else ""
        return Verdict("disk", text, [case.first_suspicion, alive, stall], began)
    text = f"{case.name} was paused or starved of CPU for {length}"
    if unheard:
        text += "; it was not the disk, because it did not even log the vote requests it was sent"
    return Verdict("paused", text, [case.first_suspicion, stall, case.exit], began)


def _stopped_ticking(case: Incident) -> Verdict | None:
    """Detects an etcd leader that was blocked by a disk write.

    etcd does not report a blocked write. But the loop that writes to disk also counts the timer
    ticks, and etcd logs the "remaining ticks" when it ignores a vote request. If two such log lines
    show the same count although several ticks should have passed, the loop was blocked.
    """
    requests = case.own.all({Kind.ASKED}, case.noticed - case.slack, case.left)
    for a, b in itertools.pairwise(event for event in requests if not event.coarse):
        ticks = [re.findall(r"remaining ticks: (\d+)", event.text) for event in (a, b)]
        margin = 2 * case.settings.heartbeat
        if ticks[0] and ticks[0] == ticks[1] and margin < b.at - a.at < case.timeout - margin:
            text = (
                f"The loop that writes to disk and sends heartbeats stood still on {case.name} "
                "(its remaining ticks did not change), while the process kept running"
            )
            return Verdict("disk", text, [case.first_suspicion, a, b])
    return None


def _missed_deadline(case: Incident) -> Verdict | None:
    """Detects a pause by checking whether the old leader stepped down later than expected.

    A running leader that has lost its majority steps down by a known deadline, even if it is cut
    off from the network.
    """
    if not case.exit:
        return None
    woke = case.own.first(ALIVE, case.noticed - case.timeout / 2) or case.exit
    # The deadline runs from an election, or from the timeouts of a majority.
    dated = bool(case.new) or 2 * len(case.suspicions) >= case.record.size
    late = dated and min(woke.at, case.left) > case.deadline()
    if case.form is HASHICORP and case.exited({Kind.NO_QUORUM}):
        # A running hashicorp/raft leader logs a silent follower after about one lease timeout. The
        # line states the length of the silence, unless it exceeds three lease timeouts. So the
        # leader was paused if the length is too great or is missing.
        logs = (case.own, case.record.unattributed)
        spans = [
            e.span for log in logs for e in log.all({Kind.SILENCE}, case.left - 0.2, case.left)
        ]
        if not spans and case.exit is case.own.events[0] and case.left < case.elected:
            # The leader's log file starts at the line where the leader steps down. The leader may
            # have reported silent followers just before the file starts, so the missing reports
            # prove nothing.
            return None
        late = not spans or (
            min(spans) > 1.3 * case.settings.lease if case.settings.lease else late
        )
    elif case.form is HASHICORP and _had_missed_deposer(case):
        return None
    elif case.form is HASHICORP and not late and case.new != case.old:
        # If a running leader is cut off from the network, it logs that its followers are silent. So
        # if the old leader was unreachable but logged no such line, it was paused. This test works
        # even if the clocks are not aligned.
        missed = case.own.first({Kind.SILENCE}, case.since, case.left)
        unreachable = case.record.all(
            {Kind.SILENCE}, case.elected, case.elected + case.timeout, case.old
        )
        late = 2 * len(case.suspicions) >= case.record.size and bool(unreachable) and not missed
    elif (
        case.form is ZOOKEEPER
        and not late
        and min(woke.at, case.left) > case.deadline() - case.settings.heartbeat
    ):
        # When the network is cut, socket reads time out on both the leader and its followers. So if
        # only the followers logged read timeouts, the leader was paused.
        late = all("timed out" in suspicion.detail for suspicion in case.suspicions.values())
        late = (
            late
            and bool(case.suspicions)
            and woke.kind != Kind.RESIGNS
            and "timed" not in woke.detail
        )
    elif case.form is ETCD and not case.knows_timeout():
        late = late and not case.exited({Kind.NO_QUORUM})
    # A paused process does not close its connections, so for ZooKeeper a closed connection rules
    # out a pause.
    if not late or (case.form is ZOOKEEPER and case.closed()):
        return None
    text = (
        f"{case.name} was paused or starved of CPU: it missed the "
        "deadline by which a running leader steps down"
    )
    if case.new and case.left > case.elected:
        text += f", and woke {seconds(case.left - case.elected)} after the election"
    return Verdict("paused", text, [case.first_suspicion, case.exit])


def _had_missed_deposer(case: Incident) -> bool:
    """Whether the leader had been missing the member that deposed it, which needs no pause."""
    higher = case.own.first({Kind.HIGHER}, case.left - 0.1, case.left + 0.1)
    if not (higher and higher.peer and case.new == case.old):
        return False
    link = case.own.all(
        {Kind.SILENCE, Kind.REACHED}, case.since, case.left - case.timeout, higher.peer
    )
    return bool(link) and link[-1].kind == Kind.SILENCE


def _observed_timeouts(case: Incident, timeout: LogEvent) -> list[float]:
    """Returns how many seconds a hashicorp/raft member waited each time before timing out.

    The member does not log its configured election timeout. But it always waits at least that long,
    so each wait is an upper bound for the setting.
    """
    log = case.record.log(timeout.member)
    start = log.last({Kind.START}, before=timeout.at)
    after = max(start.at if start else 0.0, timeout.at - 60)
    waits = timer_lengths(case.record, timeout.member, after, case.elected)
    for event in log.all({Kind.TIMEOUT}, after, case.elected):
        if follower := log.last({Kind.FOLLOWER}, after, event.at):
            waits.append(event.at - follower.at)
    return waits


def _timeout_too_short(case: Incident) -> Verdict | None:
    """Detects a follower whose election timeout is too short for the heartbeat interval."""
    if case.exited({Kind.NO_QUORUM, Kind.RESIGNS}) or (
        case.form is ETCD and not case.knows_timeout()
    ):
        return None
    record, beat = case.record, case.settings.heartbeat
    for timeout in record.all({Kind.TIMEOUT}, case.left - 2 * case.timeout, case.left + case.slack)[
        ::-1
    ]:
        if not case.won.term and timeout.peer not in ("", case.old):
            continue  # This follower already had another leader.
        member, log = timeout.member, record.log(timeout.member)
        wait = settings_at(record, case.settings, member, timeout.at).timeout
        limit = 2 * beat
        if case.form is HASHICORP and not timeout.coarse:
            wait = min([wait, *_observed_timeouts(case, timeout)])
            link = case.own.all(
                {Kind.REACHED, Kind.SILENCE, Kind.LINK}, case.since, case.left, member
            )
            if timeout.peer == case.old and link and link[-1].kind == Kind.REACHED:
                # The leader's last log line about this follower shows a working link, so heartbeats
                # were arriving. The follower's timeout therefore counts as too short if it is well
                # below the cluster's usual value.
                limit = 0.6 * case.timeout
        if wait <= limit:
            text = (
                f"{record.called(member)} times out within {seconds(wait)}, which is too short "
                f"for heartbeats that {case.name} sends every {seconds(beat)}"
            )
            evidence = [log.last({Kind.ELECTION}, before=timeout.at), timeout, case.exit]
            return Verdict("timeout", text, evidence, min(case.left, case.elected))
    return None


def _deposed_by_higher_term(case: Incident) -> Verdict | None:
    """Detects a healthy leader that had a majority, but stepped down on seeing a higher term."""
    if (
        not (exit := case.exited({Kind.HIGHER, Kind.FOLLOWER}))
        or exit.at > case.elected + case.slack
    ):
        return None
    record = case.record
    suspecting = [member for member, suspicion in case.suspicions.items() if suspicion.at < exit.at]
    if case.form is ETCD and not re.fullmatch(r"Msg\w+Resp", exit.detail):
        return None
    higher = case.own.first({Kind.HIGHER}, exit.at - 0.1, exit.at + 0.1)
    member = higher.peer if higher else suspecting[0] if suspecting else ""
    log = record.log(member)
    if not member or (2 * len(suspecting) > record.size and not exit.coarse):
        return None
    before = max(case.since, exit.at - 4 * case.timeout)
    rounds = log.all({Kind.CANDIDATE}, case.since - 2 * case.timeout, exit.at + case.slack)
    away = log.last({Kind.START}, before, exit.at) or next(
        iter(
            case.own.all(
                {Kind.SILENCE, Kind.LINK, Kind.PROBE, Kind.REACHED}, before, exit.at + 0.1, member
            )
        ),
        None,
    )
    if (
        not away
        and case.form is HASHICORP
        and not case.own.all({Kind.SILENCE}, case.since, exit.at, member)
    ):
        # Give no verdict, because the leader itself may have stalled. A running hashicorp/raft
        # leader logs a warning when a follower falls silent. This leader logged no warning about
        # the follower that deposed it.
        return None
    if not away and case.suspicions.get(member) and network.unevenly_late(case, member):
        text = (
            f"{record.called(member)} timed out and deposed {case.name}, but it is not known "
            "whether its link was cut or slow; its network metrics would settle it"
        )
        return Verdict("unknown", text, [case.suspicions[member], exit], exit.at)
    if not (_timeout_seems_normal(case, member, rounds) and (away or case.has_all_logs())):
        return _verdict_on_incomplete_logs(case)
    how = "restarted" if away and away.kind == Kind.START else f"lost touch with {case.name}"
    text = f"{record.called(member)} {how} and raised its term, which deposed the healthy leader"
    text += "" if case.settings.pre_vote else " (PreVote prevents this)"
    return Verdict("disrupted", text, [away, *rounds[-1:], higher or exit], exit.at)


def _timeout_seems_normal(case: Incident, member: str, rounds: list[LogEvent]) -> bool:
    """Whether the logs show that the election timeout of ``member`` is not too short."""
    wait = settings_at(case.record, case.settings, member, case.left).timeout
    if wait <= 0.2 and not case.own.first({Kind.ELECTION} if case.form is ETCD else {Kind.WON}):
        # This member's timeout may be too short. It is at most 200 ms, and the leader's heartbeat
        # interval is unknown and may be 100 ms (the default).
        return False
    if rounds and not case.new and rounds[-1].at < case.left - 3 * case.timeout:
        return False  # that campaign was an earlier one
    if rounds and not case.record.log(member).first({Kind.TIMEOUT}, before=rounds[-1].at):
        return False
    if rounds and case.covered(member):
        return True
    then = case.record.log(member).first(
        ALL_KINDS, case.left - case.slack, case.left + 2 * case.timeout
    )
    return case.form is ETCD and case.has_all_logs() and then is not None


def _verdict_without_cause(case: Incident) -> Verdict:
    if case.exit and case.exit.kind == Kind.RESIGNS and "sufficient" not in case.exit.detail:
        what = f"It is not known why {case.name} gave up its leadership"
        need = "the exceptions just before that in its log"
    elif case.exited({Kind.NO_QUORUM, Kind.RESIGNS}):
        what = (
            f"{case.name} stepped down because no majority answered it, but it is not known "
            "whether the network or its followers stalled"
        )
        need = "the followers' CPU, disk and network metrics"
    elif case.own.first({Kind.ASKED}, case.noticed - case.slack, case.noticed + 0.03 + case.slack):
        what = (
            f"{case.name} was running and receiving, but it is not known whether its disk or the "
            "network held up its heartbeats"
        )
        need = "its disk and network metrics"
    else:
        what = (
            f"{case.name} was briefly silent, but it is not known whether it was paused or cut off"
        )
        need = "its CPU and network metrics"
    return fallback.best_effort(case, need, what)
