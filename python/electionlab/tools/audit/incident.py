"""Collects the facts about one leader change, so that the module `causes` can find its cause."""

from __future__ import annotations

import dataclasses
import functools
import itertools
import math
import re
from collections.abc import Sequence, Set

from electionlab.tools.audit.settings import Settings
from electionlab.tools.audit.terms import Term, ballot, log_terms
from electionlab.tools.audit.timeline import ClusterLog, time_of
from electionlab.tools.logs.events import Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER
from electionlab.tools.logs.lines import first_time

#: The kinds of log line that show that a member's process is running.
ALIVE = {
    Kind.TIMEOUT,
    Kind.RETRY,
    Kind.CANDIDATE,
    Kind.WON,
    Kind.FOLLOWER,
    Kind.FOLLOWS,
    Kind.ASKED,
    Kind.ANSWER,
    Kind.HEARD,
    Kind.HIGHER,
    Kind.NO_QUORUM,
    Kind.RESIGNS,
    Kind.SILENCE,
    Kind.LINK,
    Kind.PROBE,
    Kind.REACHED,
    Kind.LEARNER,
}
_EXIT_KINDS = {
    Kind.NO_QUORUM,
    Kind.RESIGNS,
    Kind.FOLLOWER,
    Kind.CANDIDATE,
    Kind.START,
    Kind.STOP,
    Kind.DIED,
    Kind.DISK_ERROR,
    Kind.REMOVED,
}
#: Matches the errors that mean that the other end closed or refused the connection.
CLOSED = re.compile(r"EOF|reset|refused|[bB]roken pipe")


@dataclasses.dataclass(frozen=True)
class Verdict:
    """The cause of a leader change, with an explanation and the log lines that support it.

    ``began`` is the time at which the old leader failed, or None if the logs do not show it. If
    ``timed`` is false, it is only the earliest possible time. ``restarts`` holds the members'
    starts if all of them were down.
    """

    cause: str
    text: str
    evidence: Sequence[LogEvent | None]
    began: float | None = None
    restarts: Sequence[LogEvent] = ()
    timed: bool = True


class Incident:
    """The facts about one leader change, from the old leader's failure to the next election.

    Attributes:
        old, new: The ids of the old and the new leader.
        since, elected: When the old and the new leader were elected. ``until`` is the time of the
            election after that.
        own: The events in the old leader's own log.
        exit: The first log line that shows that the old leader no longer leads, or None.
        suspicions: For each follower that timed out on the old leader, the log line of that
            timeout.
        noticed: When the first follower timed out on the old leader. Timeouts long before the
            leader change are ignored.
        witnessed: Whether the old leader's log reaches back to before the failure.
        loss: If the logs lack the election, the first line that shows the loss, and else None. Then
            ``new`` is "", and ``elected`` is the end of the time that was searched.
        slack: The possible error, in seconds, when times from different logs are compared.
    """

    def __init__(
        self,
        record: ClusterLog,
        old: Term,
        won: LogEvent,
        span: tuple[float, float],
        settings: Settings,
        clock_error: float,
        loss: LogEvent | None = None,
    ) -> None:
        self.record, self.form, self.settings, self.won = record, record.form, settings, won
        self.old, self.term, self.loss = old.leader, old.number, loss
        self.new = won.member if won.kind == Kind.WON else won.peer
        self.timeout, self.elected = settings.timeout, won.at
        self.since, self.until = span
        self.name, self.own = record.called(self.old), record.log(self.old)
        self.others = [member for member in record.members if member != self.old]
        self.clock_error = clock_error
        self.slack = 0.02 + clock_error + 0.5 * won.coarse
        self.exit = self._find_exit()
        self.suspicions = {
            m: suspicion for m in self.others if (suspicion := self._find_suspicion(m))
        }
        latest = max((suspicion.at for suspicion in self.suspicions.values()), default=self.elected)
        anchor = min(latest, self.left)
        recent = [
            d for d in self.suspicions.values() if d.at > anchor - 2 * self.timeout - self.slack
        ]
        self.first_suspicion = min(recent, key=time_of, default=None)
        self.noticed = self.first_suspicion.at if self.first_suspicion else anchor
        self.witnessed = self._log_reaches_back()
        if self.exit and not self._really_ends_term(self.exit):
            self.exit, self.witnessed = None, False
        if not self.exit and record.all(
            {Kind.ASKED, Kind.ANSWER, Kind.REACHED}, self.noticed, peer=self.old
        ):
            # The old leader's log must be incomplete, so do not rely on it. Other members heard
            # from the old leader after the failure, but its log never shows it stepping down.
            self.witnessed = False

    @property
    def left(self) -> float:
        """The time at which the old leader logged that it no longer leads, or infinity."""
        return self.exit.at if self.exit else math.inf

    def exited(self, kinds: Set[Kind]) -> LogEvent | None:
        """Returns the log line that ends the old leader's term, if its kind is in ``kinds``."""
        return self.exit if self.exit and self.exit.kind in kinds else None

    @functools.cached_property
    def last_words(self) -> LogEvent | None:
        """The line with which the old leader's term seems to end, even if its log has gaps.

        Unlike `exit`, it proves nothing about the time before it.
        """
        after, before = self.onset - 10 * self.timeout, self.elected + self.slack
        if (found := self.exit or self._find_exit()) and (self.exit or after < found.at < before):
            return found
        # These lines remain at level WARN, and need no author because only a leader writes them.
        kinds = {Kind.NO_QUORUM, Kind.DEPOSED}
        if self.form is HASHICORP:
            kinds.add(Kind.HIGHER)
        after = max(after, self.since - 1e-6)
        logs = (self.own, self.record.unattributed)
        return next((words for log in logs if (words := log.first(kinds, after, before))), None)

    def unanswered(self) -> bool:
        """Whether the old leader said that it stepped down for lack of a majority."""
        words = self.last_words
        return words is not None and (words.kind == Kind.NO_QUORUM or "sufficient" in words.detail)

    @property
    def onset(self) -> float:
        """The time of the first log line that shows the failure."""
        return min(self.noticed, self.left)

    def covered(self, member: str) -> bool:
        """Whether a member's log seems to have no missing lines during this leader change.

        The audit may draw conclusions from the absence of a log line only if the log is complete.
        """
        events = self.record.log(member).events
        end = min(self.elected, self.onset + 20 * self.timeout)
        if not events or self.record.has_gap(member, self.onset - self.timeout, end):
            return False
        last = max(self.elected, self.left if member == self.old else 0)
        if self._log_start_time(member) > last + self.slack + 0.1 * self.timeout:
            return False
        if events[-1].at > end - self.slack - 0.1 * self.timeout:
            return True
        # This member's log ends before the election. If the member was last a follower, the log may
        # still be complete, because a healthy hashicorp/raft follower can go a long time without
        # logging. A candidate would have kept logging.
        if self.form is HASHICORP:
            role = self.record.log(member).last(
                {Kind.FOLLOWER, Kind.TIMEOUT, Kind.CANDIDATE, Kind.WON}
            )
            heard = self.record.all(
                {Kind.ASKED, Kind.TIMEOUT}, events[-1].at + self.timeout, peer=member
            )
            waits = not role or role.kind == Kind.FOLLOWER or role.at > end - 2.1 * self.timeout
            return waits and not heard
        return not self.record.all(
            {Kind.ASKED, Kind.ANSWER, Kind.REACHED}, end - self.slack, peer=member
        )

    def uncovered(self) -> list[str]:
        """Returns the members whose logs are missing or incomplete during this leader change."""
        return [member for member in self.record.members if not self.covered(member)]

    def has_all_logs(self) -> bool:
        """Whether the log of every voting member seems complete during this leader change."""
        return sum(map(self.covered, self.record.logs)) >= self.record.size

    def knows_timeout(self) -> bool:
        """Whether the election timeout that etcd used during this leader change is known.

        A timeout that was first logged after the election does not count, because the setting may
        have been changed in between.
        """
        logged = self.record.all({Kind.ELECTION}, before=self.elected)
        return self.settings.source == "given" or bool(logged)

    def _find_exit(self) -> LogEvent | None:
        # Find the first log line that ends the old leader's term. For etcd, a line that reports a
        # higher term also counts. For hashicorp/raft it does not count, because the line may appear
        # long after the leader has stepped down.
        kinds = _EXIT_KINDS | {Kind.HIGHER} if self.form is ETCD else _EXIT_KINDS
        found = self.own.first(kinds, self.since)
        # etcd also logs "became follower" when it starts. If a "start" line follows immediately,
        # the leader restarted instead of stepping down.
        if found and found.kind == Kind.FOLLOWER and self.form is ETCD:
            return self.own.first({Kind.START}, found.at, found.at + 0.2 + found.coarse) or found
        return found

    def _find_suspicion(self, member: str) -> LogEvent | None:
        log = self.record.log(member)
        if self.form is HASHICORP:
            suspicions = log.all({Kind.TIMEOUT}, self.since, self.elected, self.old)
            if self.term and not suspicions:
                # No timeout was found between the two elections, perhaps because this member's
                # clock is off. Search a wider period for timeouts in the old leader's term.
                near = log.all({Kind.TIMEOUT}, self.elected - 60, self.elected + 60, self.old)
                suspicions = [e for e in near if e.term == self.term and e.at < self.elected]
            stale = min(self.left, self.elected) - 4 * self.timeout
            last = log.last({Kind.FOLLOWER, Kind.CANDIDATE}, before=self.elected)
            calm = last and last.kind == Kind.FOLLOWER and last.at < stale
            return suspicions[-1] if suspicions and not calm else None
        followed = log.all({Kind.FOLLOWS}, self.since, self.elected, self.old)
        followed = [event for event in followed if event.term != self.won.term]
        suspicion = log.first(
            {Kind.TIMEOUT, Kind.START}, followed[-1].at if followed else self.since, self.elected
        )
        return suspicion if suspicion and suspicion.kind == Kind.TIMEOUT else None

    def _log_start_time(self, member: str) -> float:
        first = self.record.log(member).events[0]
        quiet = first_time(first.text) - self.record.beginnings[first.file]
        return first.at - (quiet if quiet > 0 else 0)

    def _log_reaches_back(self) -> bool:
        if not self.own.events:
            return False
        ran = self.own.last({Kind.CANDIDATE, Kind.WON})
        if ran and 0 < ran.term < self.term:
            return False  # The log ends before the member's election.
        began = self._log_start_time(self.old)
        return began < self.noticed - self.timeout or bool(
            self.own.first({Kind.WON}, before=self.left)
        )

    def _really_ends_term(self, exit: LogEvent) -> bool:
        """Whether the log line ``exit`` really marks the end of the old leader's term.

        ``exit`` is the first line that shows that the member no longer leads. If the log is
        incomplete, the term may have ended earlier, in a line that is missing.
        """
        if exit.kind != Kind.STOP and self.record.has_gap(self.old, exit.at - 1e-6, exit.at):
            return False
        if (
            self.own.first({Kind.WON, Kind.LEADER}, self.since + 30, exit.at)
            and self.since > -math.inf
        ):
            return False
        if self.new == self.old and exit.at > self.elected + self.slack:
            return False
        # Check whether other members' logs show the old leader back in the cluster long before it
        # logged `exit`. If so, its leadership had already ended, and `exit` belongs to a later
        # term.
        margin = self.slack + (10 if self.form is HASHICORP else 2) * self.timeout
        kinds = (
            {Kind.REACHED, Kind.BACKS_UP, Kind.ASKED}
            if self.form is HASHICORP
            else {Kind.ASKED, Kind.ANSWER}
        )
        if self.form is not ZOOKEEPER and self.record.all(
            kinds, self.elected, exit.at - margin, self.old
        ):
            return False
        role = self.own.last({Kind.WON, Kind.FOLLOWER, Kind.CANDIDATE}, before=self.since + 1e-6)
        if self.form is HASHICORP and role and (role.kind, role.term) != (Kind.WON, self.term):
            return False
        if self.form is ETCD:
            lost = self.own.first({Kind.LOST, Kind.FOLLOWS, Kind.TIMEOUT}, exit.at)
            if exit.kind == Kind.HIGHER and not (
                lost and (lost.kind, lost.peer) == (Kind.LOST, self.old)
            ):
                return False
            follower = self.own.first({Kind.FOLLOWER}, exit.at)
            stated = re.search(r"\[term: (\d{1,18})\]", exit.text)
            terms = {Kind.START: exit.term, Kind.HIGHER: stated and int(stated[1])}
            terms[Kind.NO_QUORUM] = follower.term if follower else self.term
            right = not self.term or terms.get(exit.kind, self.term) == self.term
            return right and exit.kind not in {Kind.FOLLOWER, Kind.CANDIDATE}
        if exit.kind == Kind.START and not self.own.last({Kind.WON}, before=exit.at):
            # The old leader's log shows a server start, with no election win before it. If the
            # server started long before the followers timed out, it became leader only after this
            # start. The start then cannot have ended its leadership.
            return exit.at > self.noticed - 4 * self.timeout
        if exit.kind == Kind.FOLLOWER:
            if exit.at > self.elected + self.slack and self.record.all(
                {Kind.ASKED}, self.noticed, exit.at + self.timeout / 2, self.old
            ):
                # The old leader was already asking for votes, so it must have stepped down before
                # it logged the line `exit`.
                return False
            logs = (self.own, self.record.unattributed)
            tidies_up = any(
                log.first({Kind.ABORTS, Kind.HIGHER}, exit.at - 1, exit.at + 1) for log in logs
            )
            return self.form is HASHICORP and (tidies_up or exit.at < self.elected + self.slack)
        if exit.kind == Kind.RESIGNS and (
            votes := self.own.all({Kind.ASKED}, exit.at, exit.at + 2, self.old)
        ):
            return self.term in (0, ballot(votes[0])[2])
        return exit.kind != Kind.CANDIDATE

    def deadline(self) -> float:
        """Returns the time by which the old leader must have stepped down, unless it was paused.

        A running leader notices within a known time that it has lost its majority.
        """
        suspicions = sorted(suspicion.at for suspicion in self.suspicions.values())
        needed, beat = (self.record.size + 1) // 2, self.settings.heartbeat
        lost = suspicions[needed - 1] if len(suspicions) >= needed else self.elected
        if self.form is not ETCD:
            return lost + 1.5 * beat * (self.form is ZOOKEEPER) + self.slack
        if self.exited({Kind.NO_QUORUM}) or self.left < self.elected:
            return lost + self.timeout + 3 * beat + self.slack
        # Compute when the etcd leader next checks its quorum. Each check tests whether a majority
        # has answered since the previous check. The checks start at the leader's election and are
        # one election timeout apart, unless the leader misses a timer tick.
        wait = self.timeout
        steady = self.own.last(
            {Kind.WON, Kind.LATE, Kind.HANDOVER}, self.noticed - 3600, self.noticed
        )
        if steady and steady.kind == Kind.WON and not steady.coarse:
            wait = min(wait, beat + (steady.at - self.noticed - 2 * beat - self.slack) % wait)
        return self.noticed + 1.5 * beat + wait + self.slack

    def stepped_down(self) -> bool:
        """Whether the old leader lost its majority and stepped down by the `deadline`."""
        in_time = self.left < self.deadline() + 30 * (
            self.form is HASHICORP and self.term + 1 == self.won.term
        )
        return bool(self.exited({Kind.NO_QUORUM, Kind.RESIGNS})) and in_time

    def unseen_leader(self) -> LogEvent | None:
        """Looks for a sign that a third leader was elected between the old and the new leader.

        Returns the log line that implies such a leader, or None.
        """
        if self.form is ZOOKEEPER or self.won.term <= self.term + 1:
            return None
        if self.form is ETCD:
            votes = (
                self.record.all({Kind.ASKS, Kind.ASKED}, self.since, self.elected)
                if self.term
                else []
            )
            later = range(self.term + 1, self.won.term)
            return next((e for e in votes[::-1] if any(t in later for t in log_terms(e))), None)
        for leads in self.record.all({Kind.SILENCE, Kind.NO_QUORUM}, self.since, self.elected):
            log = self.record.log(leads.member)
            after = self.since if leads.member == self.old else -math.inf
            role = log.last({Kind.FOLLOWER, Kind.CANDIDATE, Kind.WON, Kind.LEADER}, after, leads.at)
            if role and role.kind in {Kind.FOLLOWER, Kind.CANDIDATE} and role.term < self.won.term:
                return leads
        # If the winner's log begins while it leads, its next campaign shows in which term that was.
        log = self.record.log(self.new)
        first = log.first(
            {Kind.NO_QUORUM, Kind.FOLLOWER, Kind.CANDIDATE, Kind.WON}, before=self.elected
        )
        if self.term and self.new != self.old and first and first.kind == Kind.NO_QUORUM:
            ran = log.first({Kind.CANDIDATE}, first.at, first.at + 4 * self.timeout)
            if ran and self.term + 1 < ran.term <= self.won.term:
                return first
        if not self.suspicions.get(self.new):
            for follower in self.own.all({Kind.FOLLOWER}, self.since, self.elected)[::-1]:
                calm = follower.at + 4 * self.timeout
                if calm < self.elected and not self.own.first(
                    {Kind.TIMEOUT, Kind.NON_VOTER}, follower.at, calm
                ):
                    return None if self.settings.source == "assumed" else follower
        return None

    def last_before_silence(self) -> LogEvent | None:
        """Looks for a period in which an election may be missing from the logs.

        A third member may have led during such a period, between the old and the new leader.
        Returns the log line that marks the period, or None if the logs rule out a third leader.
        """
        if not self.term or self.won.term == self.term + 1 or self._winner_knew_no_other():
            return None
        log = self.record.log(self.won.member)
        if self.form is HASHICORP and (ran := log.last({Kind.CANDIDATE}, before=self.elected)):
            before = log.last({Kind.TIMEOUT, Kind.RETRY, Kind.FOLLOWER}, before=ran.at)
            # The winner became a candidate without timing out, so the previous term's leader must
            # have handed over to it. The logs do not show how that leader was elected.
            if before and before.kind == Kind.FOLLOWER:
                return ran
            late = (
                log.events[0].kind != Kind.ASKED and self._log_start_time(ran.member) > self.onset
            )
            if late and self.new not in (self.old, *self.suspicions):
                return ran
        if self.has_all_logs():
            return None
        if not self.covered(self.won.member):
            return self.won
        # Some members' logs are incomplete, but the winner's log is complete. An etcd member logs
        # every leader that it learns of. So the winner's log would show any other leader between
        # the old and the new one, unless the winner restarted after the old leader failed.
        if self.form is not HASHICORP:
            seen = self.form is ETCD and (self.won.member != self.old or self.new == self.old)
            return (
                None if seen and not log.first({Kind.START}, self.onset, self.elected) else self.won
            )
        tries = self.record.all(
            {Kind.TIMEOUT, Kind.RETRY, Kind.NO_QUORUM}, self.onset - 1e-6, self.elected
        )
        if not (self.exit or self.suspicions):
            return self.won
        pairs = itertools.pairwise([*tries, self.won])
        return next((a for a, b in pairs if b.at - a.at > 3 * self.timeout), None)

    def _winner_knew_no_other(self) -> bool:
        """Whether the winner had no entries from a later leader than the old one.

        A winner has all committed entries (Raft, section 5.4.1), so no leader in between can have
        served. This compares no clocks.
        """
        log = self.record.log(self.won.member)
        if self.form is ETCD:
            votes = log.all({Kind.VOTED}, self.since, self.elected + self.slack, self.new)
            return any(e.term == self.won.term and log_terms(e)[-1:] == [self.term] for e in votes)
        if self.form is not HASHICORP or self.won.kind != Kind.WON:
            return False
        last = log.last({Kind.TIMEOUT, Kind.FOLLOWER, Kind.START}, before=self.elected)
        if not last or (last.kind, last.peer, last.term) != (Kind.TIMEOUT, self.old, self.term):
            return False
        return not self.record.has_gap(self.new, last.at, self.elected)

    def errors(self, after: float, before: float) -> list[LogEvent]:
        """Returns the log lines in which other members report errors in reaching the old leader."""
        return self.record.all({Kind.LINK, Kind.PROBE}, after, before, self.old) if self.old else []

    def closed(self) -> list[LogEvent]:
        """Returns the log lines that report a closed or refused connection to the old leader."""
        wait = 0.5 if self.form is ZOOKEEPER else 2.2 * self.timeout
        found = self.errors(max(self.since, self.noticed - wait - self.slack), self.elected + 0.5)
        found += self.suspicions.values()
        return sorted((event for event in found if CLOSED.search(event.detail)), key=time_of)

    def outlived(self, closed: LogEvent) -> bool:
        """Whether the old leader went on to vote, without a restart, after a connection closed.

        A ZooKeeper leader also closes its connections when it merely steps down.
        """
        restart = self.own.first({Kind.START}, closed.at - self.timeout)
        before = min(self.elected, restart.at if restart else math.inf) - self.slack
        return bool(
            self.record.all({Kind.ASKED, Kind.ANSWER}, closed.at + self.slack, before, self.old)
        )

    def refusal(self, member: str, after: float, before: float) -> LogEvent | None:
        """Returns a log line in which a connection to ``member`` is refused, or None."""
        errors = self.record.all({Kind.LINK, Kind.PROBE}, after, before, member) if member else []
        return next((event for event in errors if "refused" in event.detail), None)

    def stall(self, member: str, kinds: Set[Kind], at: float) -> LogEvent | None:
        """Returns the log line in which a member reports a stall, or None.

        A stall is a pause or a slow disk write. It counts only if it was long enough to cause a
        timeout, and was in progress at about the time ``at``.
        """
        logs = [self.record.log(member)]
        if member == self.old:
            logs.append(self.record.unattributed)
        patience = self.timeout - 3 * self.settings.heartbeat
        for log in logs:
            for event in log.all(kinds, at - self.slack - 0.2 * self.timeout, at + 3600):
                began = event.at - event.span
                if event.span >= max(patience, self.timeout / 3) and (
                    self.since - self.timeout < began < at - patience / 2 + self.slack
                ):
                    return event
        return None

    def deliveries(self, sender: str, receiver: str, before: float) -> list[tuple[LogEvent, float]]:
        """Returns the logged vote requests from ``sender`` to ``receiver``, with their delays.

        Each delay is a lower bound, in seconds.
        """
        after = max(self.since, self.onset - 2 * self.slack)
        found = []
        for asked in self.record.log(receiver).all({Kind.ASKED}, after, before, sender):
            sent = self.record.log(sender).last(
                {Kind.CANDIDATE, Kind.PRE_VOTE}, before=asked.at + self.slack
            )
            if sent and self._lacks_lines_between(
                sender, sent.at, asked.at - self.slack - 0.1 * self.timeout
            ):
                # The sender's log has a gap, and this vote request may have been sent during the
                # gap. The request's delay is therefore unknown, so skip the request.
                continue
            unknown = 0.0 if self.form is ETCD and asked.at < self.left else math.nan
            found.append((asked, asked.at - sent.at if sent else unknown))
        return found

    def _lacks_lines_between(self, member: str, after: float, before: float) -> bool:
        ended = self.record.log(member).events[-1].at < before
        return after < before and (ended or self.record.has_gap(member, after, before))

    def prompt(self, sender: str, receiver: str, before: float) -> LogEvent | None:
        """Returns the first vote request from ``sender`` that reached ``receiver`` promptly."""
        found = self.deliveries(sender, receiver, before)
        limit = 0.1 * self.timeout + self.slack
        return next((asked for asked, delay in found if delay < limit), None)

    def failed_at(self, verdict: Verdict) -> float:
        """Returns the time at which the old leader failed.

        If no log line shows that time, it is estimated from the election timeout.
        """
        began = verdict.began
        if began is None:
            # Estimate that the leader failed 1.25 election timeouts before the first follower timed
            # out. Each follower waits for a random time of at least one timeout, so the shortest
            # wait tends to be a little above one timeout. ZooKeeper's wait is not random, so its
            # factor is 1.
            began = self.noticed - self.timeout * (1 if self.form is ZOOKEEPER else 1.25)
            if (
                self.exited({Kind.NO_QUORUM})
                and self.form is HASHICORP
                and self.left <= self.noticed
            ):
                began = self.left - (self.settings.lease or self.timeout / 2)
            elif self.exited({Kind.NO_QUORUM}) and self.form is ETCD and self.left <= self.noticed:
                # etcd needs one to two timeouts to notice that it has lost its quorum.
                began = self.left - 1.5 * self.timeout
            elif self.exited({Kind.NO_QUORUM, Kind.RESIGNS}):
                began = min(began, self.left - self.timeout)
        if (
            self.form is HASHICORP
            and verdict.cause in ("stopped", "isolated", "oneway")
            and (suspicion := self.suspicions.get(self.new))
        ):
            # The failure time may have been estimated from the old leader's clock, which may be
            # wrong. So clamp the estimate. It must lie one to four election timeouts before the
            # moment when the new leader timed out.
            began = min(max(began, suspicion.at - 4 * self.timeout), suspicion.at - self.timeout)
        return min(max(began, self.since) if self.since < self.elected else began, self.elected)

    def split_votes(self) -> list[LogEvent]:
        """Returns the log lines that show split votes during this leader change."""
        after = max(self.since, self.onset - self.slack)
        found = self.record.all({Kind.SPLIT}, after, self.elected)
        if self.form is ETCD:
            ran = self.record.all({Kind.CANDIDATE}, after, self.elected)
            rivals = {(event.member, event.term) for event in ran if not event.detail}
            found = [
                e
                for e in self.record.all({Kind.ASKED}, after, self.elected)
                if e.detail == "MsgVote" and {(e.member, e.term), (e.peer, e.term)} <= rivals
            ]
        return [event for event in found if self.term < event.term < self.won.term]
