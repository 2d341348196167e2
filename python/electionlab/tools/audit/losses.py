"""Finds the leaders that were lost without a logged election to replace them.

The election is missing if the logs are an excerpt, come from some members only, or omit the level
INFO, and of course if there was none. A loss needs proof: the leader's own words, a higher term, or
a majority that gave up on it. One follower's timeout proves nothing, as its own link may be down.
"""

from __future__ import annotations

import bisect
import dataclasses
import itertools
import math
from collections.abc import Iterator, Sequence

from electionlab.tools.audit.incident import Incident
from electionlab.tools.audit.terms import LOOKING, Term
from electionlab.tools.audit.timeline import ClusterLog, EventIndex, time_of
from electionlab.tools.logs.events import ALL_KINDS, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER

#: The kinds of log line that only a leader writes.
LEADS = {
    ETCD: {Kind.WON, Kind.HANDOVER},
    HASHICORP: {Kind.WON, Kind.LEADER, Kind.SILENCE, Kind.REPLICATES},
    ZOOKEEPER: {Kind.WON, Kind.LEADER},
}
#: The kinds of log line that end their author's leadership, if it led.
_ENDING_KINDS = {
    Kind.FOLLOWER,
    Kind.START,
    Kind.STOP,
    Kind.DIED,
    Kind.DISK_ERROR,
    Kind.REMOVED,
    Kind.RESIGNS,
    Kind.DEPOSED,
}
#: Lines about one loss are at most this many seconds apart, or four timeouts if that is longer.
_SAME_LOSS_S = 10.0
#: A leader that was paused may log its loss this many seconds after its followers do.
_MAX_LATE_REPORT_S = 60.0


@dataclasses.dataclass
class Loss:
    """A lost leader.

    Attributes:
        leader: Its id, or "" if that is not known.
        term: Its term, or 0 if that is not known.
        lines: The log lines that show the loss, oldest first.
        since: A time at which it had not been lost yet.
        own: Whether the leader itself logged the loss.
    """

    leader: str
    term: int
    lines: list[LogEvent]
    since: float = -math.inf
    own: bool = False

    @property
    def at(self) -> float:
        """The time of the first line that shows the loss."""
        return self.lines[0].at


def losses_in(
    record: ClusterLog, terms: Sequence[Term], listed: Sequence[Incident], timeout: float
) -> list[Loss]:
    """Returns the losses that none of the ``listed`` elections accounts for, oldest first."""
    near = max(_SAME_LOSS_S, 4 * timeout)
    found = [
        loss for m, log in record.logs.items() for loss in _self_reported_losses(record, m, log)
    ]
    found.sort(key=time_of)
    for loss in _self_reported_losses(record, "", record.unattributed):
        if not _losses_between(found, loss.at - near, loss.at + near):
            bisect.insort(found, loss, key=time_of)
    by_term = {(loss.leader, loss.term): loss for loss in found if loss.term}
    firsts = {loss.leader: loss for loss in found[::-1] if loss.leader}
    for seen in _losses_seen_by_followers(record, near):
        close = _losses_between(found, seen.at - near, seen.at + near + _MAX_LATE_REPORT_S)
        same = by_term.get((seen.leader, seen.term)) or _first_loss(record, firsts, seen)
        if same := same or next((loss for loss in close if _is_same_loss(loss, seen, near)), None):
            same.leader, same.term = same.leader or seen.leader, same.term or seen.term
            same.lines = sorted([*same.lines, *seen.lines], key=time_of)
        elif _is_loss_proven(record, terms, seen, near):
            bisect.insort(found, seen, key=time_of)
    found.sort(key=time_of)
    ended = {(case.old, case.term) for case in listed if case.old and case.term}
    explained = {id(loss) for loss in found if (loss.leader, loss.term) in ended}
    for case in listed:
        # The old leader may log its loss long after the election, but not after many more.
        start = bisect.bisect(found, case.since - near - case.slack, key=time_of)
        stop = bisect.bisect(found, case.elected + near + case.slack, key=time_of) + 50
        explained |= set(map(id, _losses_explained_by(case, found[start:stop], near)))
    for before, loss in itertools.pairwise(found):
        # At level WARN, a report of a higher term may come from a member that led long ago.
        bare = [line.kind for line in loss.lines] == [Kind.HIGHER] and loss.since == -math.inf
        if bare and loss.at < before.at + near:
            explained.add(id(loss))
    return [loss for loss in found if id(loss) not in explained]


def _first_loss(record: ClusterLog, firsts: dict[str, Loss], seen: Loss) -> Loss | None:
    """Returns the leader's own loss without a term, if only a wrong clock puts ``seen`` later.

    That is so if the leader did not run again until after the term in which it was seen to lead.
    """
    loss = firsts.get(seen.leader)
    if not loss or loss.term or loss.at > seen.at:
        return None
    ran = record.log(seen.leader).first({Kind.CANDIDATE, Kind.WON}, loss.at)
    whole = ran and not record.has_gap(seen.leader, loss.at, ran.at)
    return loss if ran and whole and 0 < seen.term < ran.term else None


def _losses_between(losses: list[Loss], after: float, before: float) -> list[Loss]:
    start, stop = (bisect.bisect(losses, at, key=time_of) for at in (after, before))
    return losses[start:stop]


def _self_reported_losses(record: ClusterLog, member: str, log: EventIndex) -> Iterator[Loss]:
    """Yields the losses of leadership that a member logged about itself."""
    form = record.form
    # A stream of several members' lines shows no member's role, so only plain statements count.
    leads = LEADS[form] if member else set()
    doubts = {Kind.NO_QUORUM, Kind.LOST, Kind.HIGHER, Kind.TIMEOUT, Kind.CANDIDATE}
    leading: bool | None = None
    term, since, left = 0, -math.inf, -math.inf
    for event in log.all(LEADS[form] | _ENDING_KINDS | doubts):
        kind = event.kind
        if kind in leads:
            if kind == Kind.WON or (not leading and event.at > left + 0.1):
                leading, term = True, event.term
                # Any other line of a leader may come long after its election.
                role = (
                    event
                    if kind in {Kind.WON, Kind.LEADER}
                    else log.last({Kind.FOLLOWER}, since, event.at)
                )
                since = role.at if role else since
            continue
        if kind in LEADS[form] or (kind == Kind.HIGHER and form is ETCD):
            continue
        if kind == Kind.DEPOSED and log.last(
            {Kind.FOLLOWER, Kind.NO_QUORUM, Kind.HIGHER}, event.at - 30, event.at
        ):
            continue  # The program announces the loss after Raft does, even after a re-election.
        if kind == Kind.HIGHER and not _steps_down(log, event):
            continue  # A replication that hangs may report a higher term long after the step down.
        if leading is None and kind in _ENDING_KINDS and member:
            leading = _was_replicating(log, event) or None
        if leading:
            # Without the line that ends the term, the log has a gap, and the time is not known.
            lost = kind not in {Kind.TIMEOUT, Kind.CANDIDATE} or form is ZOOKEEPER
        elif kind == Kind.LOST:
            lost = event.peer == member and event.at > left + 1
        elif kind == Kind.HIGHER:
            lost = leading is None
        elif kind == Kind.RESIGNS:
            # ZooKeeper also shuts down a leader that was elected but never began to lead.
            lost = "sufficient" in event.detail and event.at > left + 1
        else:
            lost = kind == Kind.NO_QUORUM or (
                kind == Kind.DEPOSED and event.at > left + _SAME_LOSS_S
            )
        if lost:
            yield Loss(member, term, [*_shutdown_lines(log, event), event], since, own=True)
            left = event.at
        if lost or kind in {Kind.START, Kind.TIMEOUT, Kind.CANDIDATE} or leading is False:
            leading, term = False, 0
            # The lines about one change of role are written together, so they stay after `since`.
            if kind != Kind.FOLLOWER:
                since = event.at


def _was_replicating(log: EventIndex, event: LogEvent) -> bool:
    """Whether a hashicorp/raft member ends its replication here, which shows that it led."""
    wait = {Kind.FOLLOWER: 0.1, Kind.STOP: _SAME_LOSS_S}.get(event.kind, 0)
    then = log.first({Kind.ABORTS, Kind.START, Kind.WON}, event.at, event.at + wait)
    return then is not None and then.kind == Kind.ABORTS


def _shutdown_lines(log: EventIndex, start: LogEvent) -> list[LogEvent]:
    """Returns the line with which a restarted leader had begun to end its replication, if any."""
    lines = (
        log.all({Kind.ABORTS, Kind.REACHED, Kind.LINK, Kind.SILENCE}, before=start.at)
        if start.kind == Kind.START
        else []
    )
    return lines[-2:-1] if [line.kind for line in lines[-2:]] == [Kind.ABORTS] * 2 else []


def _steps_down(log: EventIndex, higher: LogEvent) -> bool:
    """Whether a member becomes a follower here, or its log would not show it if it did."""
    if log.first({Kind.FOLLOWER}, higher.at - 0.1, higher.at + 1):
        return True
    return not log.first({Kind.ABORTS, Kind.REACHED, Kind.FOLLOWER, Kind.CANDIDATE}, higher.at)


def _losses_seen_by_followers(record: ClusterLog, near: float) -> list[Loss]:
    """Groups the lines in which followers give up on a leader that they do not follow again."""
    groups: list[Loss] = []
    latest: dict[str, Loss] = {}
    for event in record.all({Kind.LOST} if record.form is ETCD else {Kind.TIMEOUT}):
        log, term = record.log(event.member), event.term
        if event.peer == event.member or not (event.peer or record.form is ZOOKEEPER):
            continue
        if record.form is ZOOKEEPER:
            # A server that fails before it has synchronized had no leader to lose. This is common
            # behind a proxy, which accepts the connection before the chosen leader listens.
            joined = log.last({Kind.FOLLOWER, Kind.FOLLOWS}, event.at - near, event.at)
            if joined and joined.kind == Kind.FOLLOWER:
                continue
        elif record.form is ETCD:
            # The line states the member's new term, so look for the one in which it followed.
            before = log.last({Kind.FOLLOWS}, before=event.at)
            term = before.term if before and before.peer == event.peer else 0
        again = log.first({Kind.FOLLOWS}, event.at)
        if again and again.term and again.term <= (term or event.term - (not again.peer)):
            continue
        if record.form is HASHICORP and event.member and _follows_again(log, event):
            continue
        group = latest.get(event.peer)
        if group and (
            group.term == term
            if group.term and term and record.form is not HASHICORP
            else event.at < group.lines[-1].at + near or 0 < term == group.term
        ):
            group.lines.append(event)
        else:
            latest[event.peer] = Loss(event.peer, term, [event], event.at - near)
            groups.append(latest[event.peer])
    return groups


def _follows_again(log: EventIndex, timeout: LogEvent) -> bool:
    """Whether a hashicorp/raft member's next lines name the leader that it had given up on."""
    again = log.first({Kind.TIMEOUT}, timeout.at)
    if again and (again.peer, again.term) == (timeout.peer, timeout.term):
        return True
    back = log.first({Kind.FOLLOWER, Kind.WON}, timeout.at)
    if back and back.kind == Kind.FOLLOWER and back.peer:
        return back.peer == timeout.peer
    asked = log.first({Kind.ASKED}, back.at, back.at + _SAME_LOSS_S) if back else None
    return asked is not None and asked.detail == timeout.peer


def _is_same_loss(loss: Loss, seen: Loss, near: float) -> bool:
    if loss.leader and seen.leader:
        # A leader that was paused logs its loss when it wakes up.
        late = loss.own and loss.since < seen.at < loss.at < seen.at + _MAX_LATE_REPORT_S
        close = late or abs(seen.at - loss.at) < near
        return loss.leader == seen.leader and (close or 0 < loss.term == seen.term)
    return abs(seen.at - loss.at) < near


def _is_loss_proven(record: ClusterLog, terms: Sequence[Term], seen: Loss, near: float) -> bool:
    """Whether the followers' lines prove that their leader was lost, and not just out of reach."""
    own, leads = record.log(seen.leader), LEADS[record.form]
    role = own.last(leads | _ENDING_KINDS, before=seen.at)
    if role and role.kind in leads and own.first(ALL_KINDS, seen.lines[-1].at):
        return False  # The leader's log goes on, so it would show the loss.
    later = (t for t in terms if t.number > seen.term and (t.began or t.leader != seen.leader))
    if seen.term and any(later):
        return any((term.number, term.leader) == (seen.term, seen.leader) for term in terms)
    for line in seen.lines:
        log = record.log(line.member)
        if record.form is ETCD and log.last({Kind.HIGHER}, line.at - 0.1, line.at):
            return True
        after = log.first(
            {Kind.PRE_VOTE, Kind.WON, Kind.LEADER, Kind.FOLLOWER, Kind.FOLLOWS, Kind.START},
            line.at,
            line.at + near,
        )
        if (after and after.kind in {Kind.PRE_VOTE, Kind.WON, Kind.LEADER}) or _is_leader_replaced(
            record, line, near
        ):
            return True
        if record.form is HASHICORP and log.all({Kind.TIMEOUT}, line.at - near, line.at, line.peer):
            continue  # It keeps timing out on a leader that it then follows again.
        end = after.at if after else line.at + near
        asked = log.all({Kind.ASKED}, line.at - near / 4, end)
        if record.form is ZOOKEEPER:
            asked = [e for e in asked if e.at > line.at and LOOKING.search(e.detail)]
        # A ZooKeeper leader drops a slow follower and goes on, so that follower has no doubt.
        doubters = {
            e.member or e.line
            for e in seen.lines
            if line.at <= e.at < end and not record.all({Kind.SLOW_ACK}, e.at - near / 4, e.at)
        }
        if 2 * len(doubters | {e.peer for e in asked if e.peer}) > record.size:
            return True
    return False


def _is_leader_replaced(record: ClusterLog, line: LogEvent, near: float) -> bool:
    """Whether a member that gave up on its leader next names another, or finds its port closed."""
    log, end = record.log(line.member), line.at + near
    if not line.peer:
        return False
    named = [
        event.peer for event in log.all({Kind.FOLLOWER, Kind.FOLLOWS}, line.at, end) if event.peer
    ]
    if named and record.form is HASHICORP:
        return named[0] != line.peer and named[0] in record.members
    # A member that is refused by several others may be behind a firewall itself.
    errors = log.all({Kind.LINK}, line.at - near / 4, line.at + near / 4)
    return {e.peer for e in errors} == {line.peer} and "refused" in errors[-1].detail


def _losses_explained_by(case: Incident, losses: Sequence[Loss], near: float) -> Iterator[Loss]:
    """Yields the losses that are the beginning of an incident that ended with an election."""
    first = True
    for loss in losses:
        if case.old and loss.leader == case.old:
            during = case.since - case.slack < loss.at < case.elected + case.slack
            # A leader that was paused or killed logs its loss only after the election.
            late = first and loss.at > case.since and loss.since < case.elected
            if 0 < loss.term == case.term or during or late:
                first = False
                yield loss
        elif not (case.old and loss.leader):
            # One of the two does not name the leader, so only the time can connect them.
            end = case.elected + case.slack + near * (not loss.leader)
            close = not loss.leader and loss.at > case.onset - near
            if case.since - near < loss.at < end and (close or _no_leader_between(case, loss.at)):
                yield loss


def _no_leader_between(case: Incident, after: float) -> bool:
    """Whether the logs show no other leader between the time ``after`` and the election."""
    if case.form is not HASHICORP:  # These systems log every leader that they follow.
        gaps = any(case.record.has_gap(m, after + 1, case.elected) for m in case.record.logs)
        return not (
            gaps or case.record.all({Kind.FOLLOWS, Kind.WON}, after, case.elected - case.timeout)
        )
    rounds = case.record.all({Kind.TIMEOUT, Kind.RETRY, Kind.CANDIDATE}, after, case.elected)
    times = [after, *(event.at for event in rounds), case.elected]
    return all(b - a < max(4 * case.timeout, 3) for a, b in itertools.pairwise(times))


def _was_not_joined(log: EventIndex, acquires: LogEvent) -> bool:
    """Whether a ZooKeeper server was chosen, but its log goes on without a majority joining it."""
    chosen = log.first({Kind.CHOSEN}, acquires.at - 1e-3, acquires.at + _SAME_LOSS_S)
    then = log.first({Kind.WON, Kind.LEADER, Kind.RESIGNS, Kind.CANDIDATE}, acquires.at)
    if then and then.kind in {Kind.WON, Kind.LEADER}:
        return False
    return bool(chosen and (then or log.first(ALL_KINDS, chosen.at + 1)))


def end_of(record: ClusterLog, loss: Loss, limit: float, timeout: float) -> LogEvent:
    """Returns the line that names the successor of a lost leader, as a "won" or "follows" event.

    If there is none before ``limit``, returns an "end" event just after the last line of the
    campaign that followed the loss.
    """
    last, running = loss.at, set()
    kinds = {
        Kind.TIMEOUT,
        Kind.RETRY,
        Kind.CANDIDATE,
        Kind.WON,
        Kind.LEADER,
        Kind.ACQUIRES,
        Kind.FOLLOWS,
        Kind.FOLLOWER,
        Kind.JOINS,
    }
    for event in sorted([*record.all(kinds, loss.at, limit), *loss.lines], key=time_of):
        if event.at > last + max(_SAME_LOSS_S, 4 * timeout):
            break
        if event.kind in {Kind.WON, Kind.LEADER, Kind.ACQUIRES} and event.member:
            if event.kind == Kind.ACQUIRES and _was_not_joined(record.log(event.member), event):
                continue
            serves = record.log(event.member).first(
                {Kind.LEADER}, event.at, event.at + _SAME_LOSS_S
            )
            return dataclasses.replace(serves or event, kind=Kind.WON, term=event.term)
        # A line that states the term is either a listed election or a follower's return.
        names_leader = event.kind in {Kind.FOLLOWS, Kind.FOLLOWER, Kind.DEPOSED}
        if names_leader and event.peer not in ("", loss.leader) and not event.term:
            return dataclasses.replace(event, kind=Kind.FOLLOWS)
        if event.kind in {Kind.TIMEOUT, Kind.RETRY, Kind.CANDIDATE}:
            last = event.at
            running.add(event.member)
        elif event.member in running and record.form is HASHICORP:
            last = event.at  # A candidate becomes a follower when it hears from a new leader.
            break
    return LogEvent(Kind.END, min(last + 0.1 * timeout, max(limit, loss.at + 1e-3)))
