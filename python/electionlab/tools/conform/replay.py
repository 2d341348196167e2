"""Checks a complete recording of a Raft run by tracking the servers' states event by event.

A violation is reported only if a server does something that `spec` does not allow in its state.
Doing less is always allowed, so a server may ignore a message, refuse a request, step down or
commit late.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import NamedTuple

from electionlab.tools.conform import rules, spec
from electionlab.tools.conform.record import (
    FROM_LEADER,
    NOBODY,
    Disk,
    Log,
    Message,
    RaftEvent,
    Record,
    Voters,
)
from electionlab.tools.conform.rules import BrokenRuleError, at, no_quorum, server_set
from electionlab.tools.conform.storage import Queued, Storage


class Request(NamedTuple):
    """The request that a server is handling, with the sender's and the receiver's Raft log.

    ``senders`` is the sender's log when it sent the request. ``own`` and ``commit`` are the
    receiver's log and commit index when the request arrived.
    """

    message: Message
    line: int
    senders: Log
    own: Log
    commit: int


@dataclasses.dataclass
class Server:
    """What the replay knows of one server."""

    name: str
    storage: Storage
    term: int = 0
    vote: str = NOBODY
    log: Log = dataclasses.field(default_factory=Log)
    role: str = "follower"
    commit: int = 0
    #: An upper bound for the server's commit index after a restart. It is needed because
    #: electionlab's traces do not show the restored value.
    restored_commit: int = 0
    shown_voters: Voters | None = None
    shown_line: int = 0
    term_line: int = 0
    # For each term, the input line at which this server voted.
    votes: dict[int, int] = dataclasses.field(default_factory=dict)
    # The state that each disk write saves, keyed by the input line of the write.
    writes: dict[int, Disk] = dataclasses.field(default_factory=dict)
    request: Request | None = None
    granted: set[str] = dataclasses.field(default_factory=set)
    # The granted votes and successful append replies that are in flight to this server.
    in_flight: set[Message] = dataclasses.field(default_factory=set)
    #: The next four fields apply to a leader. `led` is the term that it leads. `first_own` is the
    #: index of its first log entry in that term. `change` is the index of its latest membership
    #: change. `matched` holds the highest index that each server has acknowledged.
    led: int | None = None
    first_own: int = 0
    change: int = 0
    matched: dict[str, int] = dataclasses.field(default_factory=dict)

    def count(self, m: Message) -> None:
        """Counts a reply that has arrived, if it is a vote or an acknowledgement of this term."""
        self.in_flight.discard(m)
        if m.ok and m.term == self.term:
            if m.kind == "VoteReply":
                self.granted.add(m.sender)
            elif m.kind == "AppendReply":
                self.matched[m.sender] = max(self.matched.get(m.sender, 0), m.at or 0)

    def changed(self, line: int) -> None:
        """Notes a change of the term, the vote or the log."""
        self.storage.states.append(Disk(self.term, self.vote, self.log, line))


class Replay:
    """Checks the events of a complete recording against Raft's rules, in their order.

    Args:
        record: The record that the events come from.
        lenient: Whether a reply may have arrived, or been repeated, without a line that says so.
        words: The wording for the rules that a complete record of a program can break too.

    Attributes:
        excused: The violations that lenient mode ignored, because a missing line may explain them.
    """

    def __init__(self, record: Record, lenient: bool, words: rules.Wording = rules.LINES) -> None:
        self._record, self._lenient, self._words = record, lenient, words
        self.excused: list[BrokenRuleError] = []
        self._quorums = spec.Quorums.of(record)
        self._servers: dict[str, Server] = {}
        self._queued_messages: dict[Message, Queued] = {}
        self._leaders: dict[int, tuple[str, int]] = {}
        #: The history of commits. An item is added whenever the cluster's committed log grows. Each
        #: item is (the committing server's term, the committed log, the event).
        self._commits: list[tuple[int, Log, RaftEvent]] = []
        self._highest_term = record.first_term
        self._configurations: set[Voters] = set()
        for name, disk in record.disks.items():
            s = self._add_server(name, disk, min(record.commit, disk.log.last))
            if name == record.leader:
                s.role, s.led, s.first_own = "leader", s.term, s.log.last + 1 - s.commit
                self._leaders[s.term] = name, 0

    def _add_server(self, name: str, disk: Disk, commit: int) -> Server:
        s = Server(name, Storage(disk), disk.term, disk.vote, disk.log, commit=commit)
        s.writes = {-1: Disk(), 0: disk}
        self._servers[name] = s
        self._highest_term = max(self._highest_term, disk.term)
        return s

    def judge(self, e: RaftEvent) -> None:
        """Applies one event, and raises `BrokenRuleError` if Raft does not allow it here."""
        s = self._servers.get(e.server)
        if s is None:
            if e.term is None:
                return
            log = Log().extended(e.last or 0, None)
            s = self._add_server(
                e.server, Disk(e.term, e.vote or NOBODY, log, e.line), e.commit or 0
            )
        elif e.kind == "restart":
            self._restart(s, e)
            s.shown_voters = e.voters
            return
        if e.voters != s.shown_voters:
            self._new_voters(s, e)
        s.shown_line = e.line
        if e.term is not None and e.term != s.term:
            self._new_term(s, e, e.term)
        if e.vote is not None and e.vote != s.vote:
            self._grant_vote(s, e, e.vote)
        if e.role is not None and e.role != s.role:
            self._new_role(s, e, e.role)
        if e.last is not None and e.last != s.log.last:
            self._new_length(s, e, e.last)
        if e.commit is not None and e.commit != s.commit:
            self._new_commit(s, e, e.commit)
        if e.message is not None:
            (self._send if e.kind == "send" else self._receive)(s, e, e.message)
        elif e.kind != "state":
            self._judge_other_event(s, e)

    def _voters(self, s: Server, back: int = 1) -> Voters | None:
        """Returns the voters in the server's configuration, or None if they are unknown.

        With ``back=2``, it returns the voters of the previous configuration.
        """
        if self._record.voters is None:
            return s.shown_voters
        return s.log.changes[-back][1] if len(s.log.changes) >= back else self._record.voters

    # --- elections --------------------------------------------------------------------------------

    def _new_term(self, s: Server, e: RaftEvent, term: int) -> None:
        if not spec.adopts(s.term, term):
            raise rules.older_term(term, s.term, s.term_line, self._words)
        if s.role == e.role == "leader" and not spec.keeps_leading(s.term, term):
            description = f"moves from term {s.term} to term {term} without stepping down as leader"
            raise BrokenRuleError("leader_keeps_its_term", description, s.term_line)
        runs = e.role != "follower"
        # A follower may enter any term that already exists. It may have learned the term from an
        # unrecorded message, such as a refused PreVote. Only a candidate may start a new term, and
        # the new term must be the highest existing term plus 1.
        if term - runs > self._highest_term:
            description = (
                f"enters term {term}, but no election has gone beyond term {self._highest_term}"
            )
            raise BrokenRuleError("terms_come_from_elections", description)
        self._highest_term = max(self._highest_term, term)
        s.term, s.term_line, s.vote, s.role, s.granted = term, e.line, NOBODY, "follower", set()
        if runs:
            known = self._voters(s), self._voters(s, 2)
            if all(voters and not spec.runs(s.name, voters) for voters in known):
                description = f"runs for election in term {term}, although it is not a voter"
                raise BrokenRuleError("only_voters_run", description)
            s.role, s.vote, s.votes[term] = "candidate", s.name, e.line
        s.changed(e.line)

    def _grant_vote(self, s: Server, e: RaftEvent, to: str) -> None:
        asked = s.request
        if asked and (asked.message.kind, asked.message.sender) != ("VoteRequest", to):
            asked = None
        if asked and not spec.adopts(s.term, asked.message.term):
            raise rules.stale_term(to, asked.message.term, s.term, asked.line, self._words)
        if not spec.grants_after(s.vote, to):
            raise rules.second_vote(s.term, to, s.vote, s.votes.get(s.term, 0), self._words)
        if asked is None:
            if to == s.name:
                return
            description = (
                f"votes for server {to} in term {s.term} without handling a request from it"
            )
            raise BrokenRuleError("message_was_sent", description)
        theirs = asked.message.at_term or 0, asked.message.at or 0
        last_term = s.log.term_at(s.log.last)
        if last_term is not None and not spec.grants_log((last_term, s.log.last), theirs):
            raise rules.stale_log(to, theirs, (last_term, s.log.last), asked.line)
        if s.vote != to:
            s.vote, s.votes[s.term] = to, e.line
            s.changed(e.line)

    def _new_role(self, s: Server, e: RaftEvent, role: str) -> None:
        if role == "leader":
            self._win_election(s, e)
        elif not spec.becomes(s.role, role):
            raise rules.same_term(role, s.term, s.role, s.term_line)
        s.role = role

    def _win_election(self, s: Server, e: RaftEvent) -> None:
        first, line = self._leaders.setdefault(s.term, (s.name, e.line))
        if not spec.may_share_term(first, s.name):
            raise rules.second_leader(s.term, first, line, self._words)
        if not spec.becomes(s.role, "leader"):
            raise rules.same_term("leader", s.term, s.role, s.term_line)
        self._require_quorum(s, e, lambda: self._count_votes(s))
        for term, log, commit in reversed(self._commits):
            if not spec.may_lead(term, s.term, s.log.agrees(log, log.last)):
                raise rules.incomplete_leader(s.term, log.last, commit, self._words)
            if term < s.term:
                break
        s.led, s.first_own, s.change, s.matched = s.term, s.log.last + 1, 0, {}

    def _count_votes(self, s: Server) -> None:
        voters = self._voters(s)
        if voters and not self._quorums.wins(s.name, voters, s.granted):
            votes = server_set({s.name, *s.granted})
            description = f"leads term {s.term} with the votes of {votes}, {no_quorum(voters)}"
            raise BrokenRuleError("leader_has_quorum", description, s.term_line)

    def _require_quorum(self, s: Server, e: RaftEvent, count: Callable[[], None]) -> None:
        """Checks that a server has a quorum by calling ``count``, which raises if it has none.

        In lenient mode, the recording may lack the arrival of a reply. So a failed check is
        repeated as if all replies in flight had arrived.
        """
        try:
            count()
        except BrokenRuleError as broken:
            for m in list(s.in_flight) if self._lenient else ():
                s.count(m)
            try:
                count()
            except BrokenRuleError:
                raise broken from None
            self.excused.append(broken.by(s.name, e.line))

    # --- logs -------------------------------------------------------------------------------------

    def _new_length(self, s: Server, e: RaftEvent, last: int) -> None:
        if s.role == "leader" and last < s.log.last:
            description = f"shortens its log from {s.log.last} to {last} entries while it leads"
            raise BrokenRuleError("leader_append_only", description)
        bootstraps = s.log.last == 0 and s.request is None and (s.term, e.commit) == (1, last)
        if s.role == "leader" or bootstraps:
            s.log = s.log.extended(last, s.term)
            s.commit = last if bootstraps else s.commit
            s.changed(e.line)
            return
        self._accept_entries(s, e)
        if last < s.log.last:
            raise self._dropped_entries_error(s, last + 1)
        if last > s.log.last:
            description = (
                f"has {last} entries, but its leaders' messages leave it with {s.log.last}"
            )
            raise BrokenRuleError("log_matching", description)

    def _dropped_entries_error(self, s: Server, index: int) -> BrokenRuleError:
        return rules.dropped(index, index <= s.commit, s.request.line if s.request else 0)

    def _accept_entries(self, s: Server, e: RaftEvent) -> spec.Appended | None:
        """If a follower is handling a leader's message, applies it to the follower's log."""
        if s.request is None or s.request.message.kind not in FROM_LEADER:
            return None
        m, line, leaders, own, _ = s.request
        if not spec.adopts(s.term, m.term):
            raise rules.stale_term(m.sender, m.term, s.term, line, self._words)
        result = spec.appends(own, leaders, m)
        previous = m.at or 0
        if result is None:
            if m.kind == "Heartbeat":
                return None
            reason = f"its own entry {previous} is from term {own.term_at(previous)}"
            if previous > own.last:
                reason = f"its log ends at entry {own.last}"
            description = (
                f"accepts an AppendEntries that follows entry {previous} of term {m.at_term}, "
                f"although {reason}"
            )
            raise BrokenRuleError("log_matching", description, line)
        log, end = result.log, result.acknowledged
        if e.last == end and None in (own.term_at(end), leaders.term_at(end)):
            # The replay cannot tell whether the follower's entries conflicted with the leader's,
            # because a term is unknown. But the follower's recorded log ends at the message's last
            # entry, as it would after a conflict. So assume a conflict, and use the leader's log.
            log = leaders.prefix(end)
        if log != s.log:
            s.log = log
            s.changed(e.line)
        return result

    def _new_commit(self, s: Server, e: RaftEvent, commit: int) -> None:
        accepted = self._accept_entries(s, e) if s.role != "leader" and commit > s.commit else None
        rules.check_commit(commit, s.commit, s.log.last)
        if s.role == "leader":
            self._require_quorum(s, e, lambda: self._count_replicas(s, commit))
        elif accepted is None or commit > accepted.commit:
            allowed = max(s.commit, accepted.commit if accepted else 0)
            description = (
                f"commits entry {commit}, but leaders have confirmed its log only to {allowed}"
            )
            raise BrokenRuleError(
                "commit_follows_leader", description, s.request.line if s.request else 0
            )
        s.commit = commit
        self._compare_with_commits(s, e, s.log, commit)

    def _compare_with_commits(self, s: Server, e: RaftEvent, own: Log, commit: int) -> None:
        """Compares the first ``commit`` entries of ``own`` with the cluster's committed log."""
        _, log, earlier = self._commits[-1] if self._commits else (0, Log(), e)
        index = min(commit, log.last)
        if not spec.may_both_commit(own.agrees(log, index)):
            description = (
                f"commits a different entry {index} than {self._words.server} {earlier.server} did "
                f"{self._words.at(earlier.line)}"
            )
            raise BrokenRuleError("state_machine_safety", description, earlier.line)
        if commit > log.last:
            self._commits.append((s.term, own.prefix(commit), e))

    def _count_replicas(self, s: Server, commit: int) -> None:
        voters = self._voters(s)
        s.matched[s.name] = s.log.last

        def holders(index: int) -> set[str]:
            return {name for name, matched in s.matched.items() if matched >= index}

        # An inherited entry is committed only together with the leader's first own entry.
        counted = commit if spec.counts_copies(commit, s.first_own - 1) else s.first_own
        if voters is None or self._quorums.agree(voters, holders(counted)):
            return
        if self._quorums.agree(voters, holders(commit)):
            description = (
                f"commits entry {commit} from an earlier term by counting its copies, before a "
                f"quorum has acknowledged an entry of its own term {s.term}"
            )
            raise BrokenRuleError("commit_in_own_term", description)
        copies = server_set(holders(commit))
        description = (
            f"commits entry {commit} with acknowledgements from {copies}, {no_quorum(voters)}"
        )
        raise BrokenRuleError("commit_has_quorum", description)

    # --- messages ---------------------------------------------------------------------------------

    def _receive(self, s: Server, e: RaftEvent, m: Message) -> None:
        queued = self._queued_messages.get(m)
        if queued is None or queued.lost:
            description = f"receives a message ({m.kind}) from server {m.sender}, which "
            if queued is None or not queued.lost:
                raise BrokenRuleError("message_was_sent", description + "never sent it")
            rule, what, line = queued.lost
            description += f"had to store {what} first, but restarted without it at line {line}"
            broken = BrokenRuleError(rule, description, line).by(s.name, e.line)
            if not (self._lenient and self._servers[m.sender].storage.could_repeat(m, line)):
                raise broken
            self.excused.append(broken)
        self._servers[m.sender].storage.arrived(queued, e.line)
        s.request = Request(m, e.line, queued.log, s.log, s.commit)
        s.count(m)

    def _send(self, s: Server, e: RaftEvent, m: Message) -> None:
        if m.kind in FROM_LEADER and s.led != s.term:
            self._win_election(s, e)
        elif m.kind.endswith("Reply") and m.receiver != s.name:
            self._check_reply(s, e, m)
        if claim := self._false_claim(s, m):
            raise rules.false_message(m, claim)
        if m.ok and m.receiver in self._servers:
            self._servers[m.receiver].in_flight.add(m)
        # If the server sends identical messages, track only the first. The replay cannot tell which
        # copy arrives. It assumes the first copy, because that requires the least data to be on the
        # sender's disk.
        if m not in self._queued_messages or self._queued_messages[m].lost:
            self._queued_messages[m] = s.storage.queue(e.line, e.durable)

    def _false_claim(self, s: Server, m: Message) -> str:
        if claim := rules.false_claim(m, s.term, max(s.commit, s.restored_commit), s.log.last):
            return claim
        index = m.at or 0
        if m.at_term is not None and s.log.term_at(index) not in (None, m.at_term):
            return f"term {m.at_term} for entry {index}, which is from term {s.log.term_at(index)}"
        return ""

    def _check_reply(self, s: Server, e: RaftEvent, m: Message) -> None:
        asked = s.request
        if asked and asked.message.term != s.term and spec.adopts(s.term, asked.message.term):
            description = (
                f"answers a request of term {asked.message.term}, but stays in term {s.term}"
            )
            raise BrokenRuleError("newer_term_adopted", description, asked.line)
        if m.ok and m.kind == "VoteReply":
            self._grant_vote(s, e, m.receiver)
        # A follower must compare entries with the leader's before it acknowledges them. Committed
        # entries are exempt, because every later leader has them and etcd acknowledges them without
        # comparing. So check only acknowledgements beyond the follower's commit index.
        elif (
            m.ok and m.at and not (asked and asked.message.term == s.term and m.at <= asked.commit)
        ):
            accepted = self._accept_entries(s, e)
            if accepted is None or m.at > accepted.acknowledged:
                description = (
                    f"acknowledges entry {m.at}, which it has not compared with the leader's"
                )
                raise BrokenRuleError("log_matching", description, asked.line if asked else 0)
            if e.last is not None and e.last != s.log.last:
                description = (
                    f"has {e.last} entries, but the accepted message leaves it with {s.log.last}"
                )
                raise BrokenRuleError("log_matching", description, asked.line if asked else 0)
        s.request = None

    # --- restarts, changes of members, and what only the simulator records ------------------------

    def _restart(self, s: Server, e: RaftEvent) -> None:
        log, term, vote = None, e.term, e.vote or NOBODY
        if e.detail is not None:
            term, vote, log, _ = s.writes.get(e.detail, s.writes[0])
            s.restored_commit = max(s.restored_commit, s.commit)
        elif e.last is not None:
            # Look up the server's log among the logs that it had before the restart. The lookup can
            # fail, because an application can install a snapshot without telling the Raft library.
            # In that case, assume a log whose entries have unknown terms.
            log = s.storage.find_log(e.last) or Log().extended(e.last, None)
        if term is not None:
            s.storage.restore_vote(term, vote, e.line)
        if log is not None:
            s.storage.restore_log(log, e.line)
            s.log = log
        if term is not None:
            rules.check_commit(e.commit or 0, 0, s.log.last)
            if self._commits and (e.commit or 0) > max(s.commit, self._commits[-1][1].last):
                description = (
                    f"restarts with the commit index {e.commit}, which no leader has reached"
                )
                raise BrokenRuleError("commit_follows_leader", description)
            s.term, s.term_line, s.vote, s.commit = term, e.line, vote, e.commit or 0
            s.role, s.led, s.request = "follower", None, None
            s.storage.restarted(Disk(term, vote, s.log, e.line))
            self._highest_term = max(self._highest_term, term)

    def _new_voters(self, s: Server, e: RaftEvent) -> None:
        before, after, s.shown_voters = s.shown_voters, e.voters, e.voters
        if after is None:
            return
        self._configurations.add(after)
        # A snapshot may skip any number of changes.
        skips = s.request and s.request.message.kind == "InstallSnapshot"
        if before is None or skips or spec.may_follow(before, after):
            return
        description = (
            f"changes the voters from {server_set(before[0])} to {server_set(after[0])} in a "
            "single step, so an old and a new quorum need not overlap"
        )
        broken = BrokenRuleError("one_configuration_at_a_time", description, s.shown_line)
        # The line of a step in between may be missing. Its proposer has shown that step, unless it
        # is part of the bootstrap, which adds the first voters one by one.
        bootstraps = not self._leaders and set(before[0]) < set(after[0])
        steps = (x for x in self._configurations if spec.may_follow(before, x))
        if not (self._lenient and (bootstraps or any(spec.may_follow(x, after) for x in steps))):
            raise broken
        self.excused.append(broken.by(s.name, e.line))

    def _judge_other_event(self, s: Server, e: RaftEvent) -> None:
        if e.kind == "write":
            s.writes[e.line] = s.storage.states[-1]
        elif e.kind == "change":
            self._begin_membership_change(s, e)
        elif e.kind == "accept":
            self._accept_entries(s, e)
        elif e.kind == "discard":
            before = s.log
            self._accept_entries(s, e)
            if e.detail <= before.common(s.log):
                raise self._dropped_entries_error(s, e.detail)
        elif e.kind == "read" and (term := max(self._leaders, default=0)) > s.term:
            name, line = self._leaders[term]
            description = (
                f"answers a read in term {s.term}, but server {name} won term {term} {at(line)}"
            )
            raise BrokenRuleError("replaced_leaders_answer_no_read", description, line)
        elif e.kind == "answer" and not spec.answers_read(s.commit >= s.first_own):
            description = f"answers a read before it has committed an entry of its term {s.term}"
            raise BrokenRuleError("read_after_own_commit", description)

    def _begin_membership_change(self, s: Server, e: RaftEvent) -> None:
        # Raft normally forbids a leader to begin a membership change before it has committed an
        # entry of its own term. etcd is exempt, because its changes take effect only when they are
        # applied.
        on_apply = self._record.voters is None
        before, changing = self._voters(s), s.change > s.commit
        reason = ""
        if not spec.begins_change(on_apply or s.commit >= s.first_own, changing):
            what = f"the change in entry {s.change}" if changing else "an entry of its own term"
            reason = f"before it has committed {what}"
        elif before and e.detail and not spec.may_follow(before, e.detail):
            reason = f"from {server_set(before[0])} to {server_set(e.detail[0])} in a single step"
        if reason:
            raise BrokenRuleError("one_configuration_at_a_time", f"changes the members {reason}")
        # etcd records the change before it appends the entry, so the entry's index is one past the
        # end of the log.
        s.change = s.log.last + on_apply
        if not on_apply:
            s.log = s.log._replace(changes=(*s.log.changes, (s.change, e.detail)))
            s.changed(e.line)
