"""Judges a program's steps with the replay of `electionlab.conform`.

A program shows only its term, whether it leads, its messages and what it applies. The judge infers
the rest. Where a step can be read in several ways, it takes the one that favours the program:

- A node has voted for itself once it asks for votes or leads. The role "candidate" is not used.
- A reply that says yes belongs to the term of its request. A refusal promises nothing.
- A request of an earlier term may still be sent, and is compared with the state of that term.
- A node's log is known only within bounds, which `_Node` describes.
- A commit index is right if some leader has had the acknowledgements for it.
- The entries in a snapshot still belong to the log, so taking a snapshot changes nothing.
- Entries that exist before any leader does are a first log, which all nodes must share.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, NamedTuple

from electionlab.tools.conform import rules
from electionlab.tools.conform.record import NOBODY, Disk, Log, Message, RaftEvent, Record
from electionlab.tools.conform.replay import Replay, Request, Server
from electionlab.tools.conform.rules import BrokenRuleError
from electionlab.tools.test_raft.steps import Step

_VOTE_RULES = ("one_vote_per_term", "leader_has_quorum", "vote_for_up_to_date_log")
_LOG_RULES = (
    "vote_for_up_to_date_log", "log_matching", "leader_append_only", "acknowledged_entries_kept",
    "no_committed_entry_lost", "leader_completeness", "commit_has_quorum", "commit_in_own_term",
    "commit_follows_leader", "commit_within_log",
)  # fmt: skip
_APPLY_RULES = ("state_machine_safety", "applied_in_order")
#: The rules that the judge checks. All but "applied_in_order" are rules of `electionlab.conform`.
CHECKED = (
    "one_leader_per_epoch", "term_never_decreases", "newer_term_adopted", "leader_keeps_its_term",
    "stale_term_rejected", "message_matches_state", "commit_never_decreases", *_VOTE_RULES[:2],
    *_LOG_RULES, *_APPLY_RULES,
)  # fmt: skip
#: The name of the rule that a program breaks by crashing.
NO_CRASH = "no_crash"
#: The reason for the only gap that a user has asked for.
ONLY_ELECTS = "the program only elects"

#: The rules that a node breaks if it forgets something in a restart.
_PERSISTENCE_RULES = (
    "one_vote_per_term", "vote_for_up_to_date_log", "acknowledged_entries_kept",
    "no_committed_entry_lost",
)  # fmt: skip
_FROM_LEADER = ("AppendEntries", "Heartbeat", "InstallSnapshot")
#: The beginnings of the kinds that the judge knows, including the replies.
_KNOWN_KINDS = ("RequestVote", "PreVote", *_FROM_LEADER)
_REPLY_KINDS = {kind: kind + "Reply" for kind in ("RequestVote", *_FROM_LEADER)}
_Body = dict[str, Any]


class HarmlessError(BrokenRuleError):
    """A second vote of a candidate that has heard from the winner of its term."""


class _Promise(NamedTuple):
    """The term and vote that a node's messages have committed it to, and the line."""

    term: int = 0
    line: int = 0
    vote: str = NOBODY


class _Write(NamedTuple):
    """An answer's "store" and its line, with the state to return to if a crash loses it."""

    stored: Any
    line: int
    promise: _Promise
    log: Log
    stable: int
    hidden: int | None
    commit: int


@dataclasses.dataclass(slots=True)
class _Node:
    """What the judge knows of a node, beyond the replay's `Server`.

    The replay's log is the longest that the node can have, apart from entries that it appended as
    a leader and has not shown. It may be shorter, because a node may drop entries that its leader
    lacks, and a restart may lose entries that the node has neither acknowledged nor committed.

    Attributes:
        started: The line of its last start.
        sure: How many entries it must have.
        stable: How many entries it must also have after a restart.
        sure_line: The last line that showed those entries.
        hidden: The term in which it may have appended further entries, or None.
        heard: The last term in which it has asked for votes or has heard from a leader.
        followed: The last term in which it has heard from a leader.
        allowed: The longest log that it has had the right to commit as a leader.
        applied: The last index that it has applied since its start, or 0.
        ever_applied: The highest index that it has ever applied.
        installed: The highest index of the snapshots that it has accepted.
    """

    server: Server
    promise: _Promise = dataclasses.field(default_factory=_Promise)
    started: int = 0
    sure: int = 0
    stable: int = 0
    sure_line: int = 0
    hidden: int | None = None
    heard: int = -1
    followed: int = -1
    allowed: Log = dataclasses.field(default_factory=Log)
    applied: int = 0
    ever_applied: int = 0
    installed: int = 0
    stores: list[_Write] = dataclasses.field(default_factory=list)


class Judge(Replay):
    """Checks the steps of one run, in their order.

    Args:
        nodes: The size of the cluster.
        at: Returns the phrase with which a description refers to an earlier line.
        strict: Whether a harmless violation ends the run. Otherwise it only becomes `harmless`.

    Attributes:
        gaps: The rules that can no longer be checked in this run, each with the reason.
        broken: The violation that `read` has found, or None.
        harmless: The rule of a harmless violation that did not end the run, or None.
    """

    def __init__(
        self, nodes: int, at: Callable[[int], str] = rules.at, strict: bool = True
    ) -> None:
        names = [str(node) for node in range(1, nodes + 1)]
        disks = dict.fromkeys(names, Disk())
        record = Record("program", [], names, voters=(tuple(names), ()), disks=disks)
        super().__init__(record, lenient=False, words=rules.Wording("node", at))
        self._name_line = at
        # It is safe to skip terms, and to start in any term.
        self._highest_term = 2**64
        self._nodes = {int(name): _Node(server) for name, server in self._servers.items()}
        self.gaps: dict[str, str] = {}
        self.broken: BrokenRuleError | None = None
        self.harmless: str | None = None
        self._strict = strict
        self._line = 0
        #: Whether the logs can be followed.
        self._follows_logs = True
        #: Whether a message of an unknown kind was sent. It may do the work of the known ones.
        self._saw_unknown_kind = False
        self._saw_snapshot = False
        #: The log of each term's leader, as far as it is known.
        self._leader_logs: dict[int, Log] = {}
        #: The log with which all nodes begin, and whether one has said where it ends.
        self._first_log, self._knows_first_log = Log(), False
        #: The requests for real votes. Some programs also use RequestVote for their pre-votes.
        self._real_vote_requests: set[Hashable] = set()
        #: For each reply that says yes, the highest index that it may stand for in each term.
        self._reply_indexes: dict[Hashable, dict[int, int]] = {}
        self._proposed_values: set[int] = set()
        #: The value and line of each (index, term), and the value, node and line of each index.
        self._entry_values: dict[tuple[int, int | None], tuple[Any, int]] = {}
        self._applied_values: dict[int, tuple[Any, str, int]] = {}
        self._has_peers = nodes > 1
        if nodes == 1:
            self._stop_following_logs("a single node sends no messages")

    def read(self, steps: Iterable[Step]) -> Judge:
        """Judges the next steps up to the first violation, which becomes `broken`."""
        try:
            for step in steps if self.broken is None else ():
                self.add(step)
        except BrokenRuleError as broken:
            self.broken = broken.with_traceback(None)
        return self

    def add(self, step: Step) -> None:
        """Judges the next step.

        Raises:
            BrokenRuleError: Raft does not allow the step. Its ``line`` is the step's number.
        """
        self._line += 1
        if step.is_idle:
            return
        n, answer = self._nodes[step.node], step.answer
        try:
            if step.crash:
                raise BrokenRuleError(NO_CRASH, "crashes")
            self._judge_step(n, step.request, answer)
            _check_commit_index(step)
        except BrokenRuleError as broken:
            text = broken.description
            if 0 < broken.earlier < n.started < self._line and broken.rule in _PERSISTENCE_RULES:
                text += f" (it restarted {self._name_line(n.started)})"
            error = type(broken)(broken.rule, text, broken.earlier)
            raise error.by(n.server.name, self._line) from None

    def describe(self, node: int) -> str:
        """Returns a node's term, vote and log, as far as its answers have shown them."""
        s = self._nodes[node].server
        text = f"term {s.term}, " + ("no vote" if s.vote == NOBODY else f"voted for node {s.vote}")
        if not self._follows_logs:
            return text
        last = s.log.last
        terms = " ".join(str(s.log.term_at(i) or "?") for i in range(max(1, last - 11), last + 1))
        log = f"log up to index {last} (terms {'… ' * (last > 12)}{terms})" if last else "empty log"
        return f"{text}, {log}"

    def _event(self, n: _Node, kind: str = "state", **shown: Any) -> RaftEvent:
        return RaftEvent(self._line, n.server.name, kind, **shown)

    def _give_up_rules(self, names: tuple[str, ...], reason: str) -> None:
        for rule in names:
            self.gaps.setdefault(rule, reason)

    def _stop_following_logs(self, reason: str) -> None:
        """Stops following the logs. Empty logs satisfy all of the replay's rules."""
        self._give_up_rules(_LOG_RULES, reason)
        self._follows_logs = False
        self._commits.clear()
        for n in self._nodes.values():
            n.server.log, n.sure, n.stable = Log(), 0, 0

    def _judge_step(self, n: _Node, request: _Body, answer: _Body) -> None:
        s, term, leads = n.server, answer["term"], answer["role"] == "leader"
        if (op := request["op"]) == "start":
            self._judge_start(n, request["stored"], answer)
        elif op == "propose":
            self._proposed_values.add(request["value"])
        if "store" in answer:
            write = _Write(
                answer["store"], self._line, n.promise, s.log, n.stable, n.hidden, s.commit
            )
            n.stores.append(write)
        if term < s.term or (term > s.term and leads and s.role == "leader" and self._has_peers):
            self.judge(self._event(n, term=term, role="leader" if leads else "follower"))
        if not self._leaders and self._follows_logs:
            applied = [entry["index"] for entry in answer.get("apply", ())]
            self._learn_first_log(max([answer.get("commit_index", 0), *applied]))
        sends = answer.get("send", ())
        if op == "message":
            if self._follows_logs:
                self._notice_unread_entries(n, request["message"], answer)
            sends = self._handle_message(n, request["from"], request["message"], sends, term)
        if sends:
            self._judge_sends(n, sends, answer)
        # Most steps change nothing of the following, and a call costs more than its condition.
        if term > s.term:
            self._enter_term(n, term)
        if leads:
            self._become_leader(n)
        elif s.role == "leader":
            self.judge(self._event(n, role="follower"))
        if self._follows_logs and (last := answer.get("last_log_index", n.sure)) != n.sure:
            self._check_log_end(n, last, "says that its log ends")
        if (commit := answer.get("commit_index", 0)) > s.commit:
            self._judge_commit(n, s.log, commit)
        for entry in answer.get("apply", ()):
            self._judge_apply(n, entry["index"], entry.get("value"))

    def _judge_start(self, n: _Node, stored: Any, answer: _Body) -> None:
        s, term = n.server, answer["term"]
        if answer.get("election_only"):
            self._stop_following_logs(ONLY_ELECTS)
            self._give_up_rules(_APPLY_RULES, ONLY_ELECTS)
        while n.stores and n.stores[-1].stored != stored:
            self._undo_write(n, n.stores.pop())
        promised, line, vote = n.promise
        if term < promised:
            description = (
                f"restarts in term {term}, but it had to store term {promised} before its "
                f"message {self._name_line(line)}"
            )
            raise BrokenRuleError("term_never_decreases", description, line)
        if term != s.term:
            s.granted, s.led = set(), None
        s.term, s.term_line, s.role = term, self._line, "follower"
        s.vote, n.started = vote if term == promised else NOBODY, self._line
        n.sure, n.applied, n.heard = n.stable, 0, min(n.heard, term)

    def _undo_write(self, n: _Node, write: _Write) -> None:
        """Forgets what has waited for a write that is lost: messages, commits and applies."""
        s, since = n.server, write.line
        n.promise, n.hidden = write.promise, write.hidden
        if self._follows_logs:
            s.log, n.stable, s.commit = write.log, write.stable, write.commit
            if s.log.last < self._first_log.last:
                s.log, n.stable = self._first_log, self._first_log.last
        self._commits = [c for c in self._commits if c[2].server != s.name or c[2].line < since]
        self._applied_values = {
            i: a for i, a in self._applied_values.items() if a[1] != s.name or a[2] < since
        }

    # --- elections ---

    def _enter_term(self, n: _Node, term: int) -> None:
        if term > n.server.term:
            self.judge(self._event(n, term=term, role="follower"))

    def _record_promise(self, n: _Node) -> None:
        s = n.server
        if (s.term, s.vote) != (n.promise.term, n.promise.vote):
            n.promise = _Promise(s.term, self._line, s.vote)

    def _become_candidate(self, n: _Node) -> None:
        s = n.server
        if s.vote not in (NOBODY, s.name):
            line = s.votes[s.term]
            description = (
                f"runs for election in term {s.term}, but it had granted its vote of that term to "
                f"node {s.vote} {self._name_line(line)}"
            )
            raise BrokenRuleError("one_vote_per_term", description, line)
        if s.vote == NOBODY:
            s.vote, s.votes[s.term] = s.name, self._line

    def _become_leader(self, n: _Node) -> None:
        s = n.server
        if s.led != s.term:
            if self._saw_unknown_kind and not self._real_vote_requests:
                self._give_up_rules(_VOTE_RULES, "the program elects without RequestVote")
                self._stop_following_logs("the program elects without RequestVote")
            s.role, s.log = "candidate", s.log.prefix(n.sure)
            self.judge(self._event(n, role="leader"))
            self._become_candidate(n)
            self._leader_logs[s.term], n.hidden = s.log, s.term
        s.role = "leader"

    def _count_votes(self, s: Server) -> None:
        if "leader_has_quorum" not in self.gaps:
            super()._count_votes(s)

    def _judge_vote_request(self, n: _Node, to: str, body: _Body) -> None:
        s = n.server
        self._real_vote_requests.add(_message_key(s.name, to, body))
        last, last_term = _position(body, "last_log_index", "last_log_term")
        if last is None and self._follows_logs:
            self._stop_following_logs("RequestVote has no last_log_index and last_log_term")
        if body["term"] < s.term:
            return
        self._become_candidate(n)
        self._record_promise(n)
        # A repeated or delayed request may describe a log that has changed since.
        if self._follows_logs and last is not None and n.heard < s.term:
            self._check_log_end(n, last, "says in a RequestVote that its log ends")
            self._check_entry_term("a RequestVote", s.log, last, last_term)
        n.heard = s.term

    def _judge_vote(self, n: _Node, to: str, body: _Body) -> None:
        s = n.server
        last, last_term = _position(body, "last_log_index", "last_log_term")
        m = Message("VoteRequest", to, s.name, body["term"], at=last, at_term=last_term)
        # It is harmless to repeat a vote, or to vote for the winner, without comparing the logs.
        settled = to in (s.vote, self._leaders.get(s.term, (NOBODY,))[0])
        longest, s.log = s.log, s.log.prefix(0 if settled else n.sure)
        s.request = Request(m, self._line, Log(), s.log, 0)
        has_lost = s.vote == s.name and n.followed == s.term
        if has_lost and not self._strict:
            self.harmless, s.vote = "one_vote_per_term", NOBODY
        try:
            self._grant_vote(s, self._event(n), to)
        except BrokenRuleError as broken:
            if broken.rule == "one_vote_per_term" and s.vote == s.name:
                broken.description = (
                    f"grants its vote of term {s.term} to node {to}, but it had granted it to "
                    f"itself {self._name_line(broken.earlier)}"
                )
                if has_lost:
                    raise HarmlessError(broken.rule, broken.description, broken.earlier) from None
            if broken.rule != "vote_for_up_to_date_log":
                raise
            # The node may have compared the logs wrongly, or may have dropped the entry.
            ends = f"ends with entry {last} of term {last_term}" if last else "is empty"
            description = (
                f"votes for node {to}, whose log {ends}, although it had entry {n.sure} of term "
                f"{s.log.term_at(n.sure)} {self._name_line(n.sure_line)}"
            )
            raise BrokenRuleError(broken.rule, description, n.sure_line) from None
        s.log, s.request = longest, None

    # --- messages ---

    def _handle_message(
        self, n: _Node, source: int, body: _Body, sends: Sequence[_Body], term: int
    ) -> Sequence[_Body]:
        """Judges the arrival of a message and the reply to it. Returns the other messages."""
        s, kind, sender = n.server, body["kind"], str(source)
        if kind in ("RequestVoteReply", "AppendEntriesReply", "InstallSnapshotReply"):
            self._count_reply(n, sender, body)
        if (reply_kind := _REPLY_KINDS.get(kind)) is None:
            return sends
        if _whole_number(body, "term") is None:
            return sends
        replies, others = [], []
        # Many libraries acknowledge a snapshot as they do entries.
        other_kind = "AppendEntriesReply" if kind == "InstallSnapshot" else None
        for sent in sends:
            if sent["to"] == source and sent["message"]["kind"] in (reply_kind, other_kind):
                replies.append(sent["message"])
            else:
                others.append(sent)
        if (
            kind == "RequestVote"
            and _message_key(sender, s.name, body) not in self._real_vote_requests
        ):
            return others
        if kind == "RequestVote" and not replies:
            # Such as "RequestVoteResponse". It may be a vote, which the candidate may count.
            for other in (sent["message"]["kind"] for sent in others if sent["to"] == source):
                if other not in ("RequestVote", "PreVote", *_FROM_LEADER):
                    reason = f"RequestVote is answered with {other} instead of RequestVoteReply"
                    self._give_up_rules(_VOTE_RULES, reason)
        if term > s.term:
            self._enter_term(n, min(body["term"], term))
        if kind in _FROM_LEADER and body["term"] == s.term:
            n.heard = n.followed = s.term
            if self._follows_logs and not replies and (other_kind or _entries(body)):
                self._stop_following_logs(f"an {kind} gets no {reply_kind} at once")
            if self._follows_logs and s.log != self._leader_logs[s.term]:
                n.sure = min(n.sure, s.log.common(self._leader_logs[s.term]))
                n.stable = min(n.stable, n.sure)
        for reply in replies:
            if reply["kind"] == "InstallSnapshotReply":
                # Figure 13 has no flag, so only a later term is a refusal.
                if body["term"] < s.term or not reply.get("success", True):
                    continue
            elif not self._says_yes(reply):
                continue
            if body["term"] < s.term:
                raise rules.stale_term(sender, body["term"], s.term, s.term_line, self._words)
            if body["term"] > s.term:
                description = (
                    f"accepts {_with_article(kind)} of term {body['term']}, "
                    f"but stays in term {s.term}"
                )
                raise BrokenRuleError("newer_term_adopted", description)
            index = 0
            if kind == "RequestVote":
                self._judge_vote(n, sender, body)
            elif self._follows_logs and kind == "InstallSnapshot":
                index = self._install_snapshot(n, body, _whole_number(reply, "match_index") or 0)
            elif self._follows_logs:
                index = self._judge_append(n, sender, body, _whole_number(reply, "match_index"))
            self._record_promise(n)
            meanings = self._reply_indexes.setdefault(_message_key(s.name, sender, reply), {})
            meanings[s.term] = max(index, meanings.get(s.term, 0))
        return others

    def _says_yes(self, reply: _Body) -> bool:
        if reply["kind"] == "RequestVoteReply":
            if "vote_granted" not in reply:
                self._give_up_rules(_VOTE_RULES, "RequestVoteReply has no vote_granted")
            return bool(reply.get("vote_granted"))
        if reply["kind"] == "AppendEntriesReply" and "success" not in reply:
            self._stop_following_logs("AppendEntriesReply has no success")
        return reply["kind"] == "AppendEntriesReply" and bool(reply.get("success"))

    def _count_reply(self, n: _Node, sender: str, reply: _Body) -> None:
        s = n.server
        index = self._reply_indexes.get(_message_key(sender, s.name, reply), {}).get(s.term)
        if index is None:
            return
        kind = "VoteReply" if reply["kind"] == "RequestVoteReply" else "AppendReply"
        s.count(Message(kind, sender, s.name, s.term, True, index))
        if self._follows_logs and s.led == s.term and index > n.allowed.last:
            log = self._leader_logs[s.term]
            copies = sorted(log.last if x == s.name else s.matched.get(x, 0) for x in self._servers)
            majority = copies[(len(copies) - 1) // 2]
            # An entry of an earlier term is safe once every node has it (section 5.4.2).
            commit = majority if log.term_at(majority) == s.term else copies[0]
            if commit > n.allowed.last:
                n.allowed = log.prefix(commit)

    def _judge_sends(self, n: _Node, sends: Sequence[_Body], answer: _Body) -> None:
        if len(sends) > 1:
            # One answer may hold messages of several terms.
            sends = sorted(sends, key=lambda sent: _whole_number(sent["message"], "term") or 0)
        last = None
        for sent in sends:
            # A leader often sends the same to all, which needs to be judged only once.
            if (body := sent["message"]) != last:
                self._judge_send(n, str(sent["to"]), body, answer)
            last = body if body["kind"] in _FROM_LEADER else None

    def _judge_send(self, n: _Node, to: str, body: _Body, answer: _Body) -> None:
        s, kind = n.server, body["kind"]
        self._saw_snapshot |= kind == "InstallSnapshot"
        if kind == "InstallSnapshot" and _whole_number(body, "term") is None:
            self._stop_following_logs("InstallSnapshot has no term")
        elif kind in ("RequestVoteReply", "AppendEntriesReply") and self._says_yes(body):
            reason = f"{_with_article(kind)} is not sent in the answer to its request"
            if kind == "RequestVoteReply":
                self._give_up_rules(_VOTE_RULES, reason)
            else:
                self._stop_following_logs(reason)
        elif kind == "RequestVote" and body["term"] <= answer["term"]:
            self._enter_term(n, body["term"])
            self._judge_vote_request(n, to, body)
        elif kind in _FROM_LEADER:
            term = body["term"]
            if term > s.term:
                self._enter_term(n, min(term, answer["term"]))
            if term == s.term and (answer["role"] == "leader" or term < answer["term"]):
                self._become_leader(n)
            if self._leaders.get(term, (NOBODY,))[0] != s.name:
                description = f"sends {_with_article(kind)} of term {term}, which it does not lead"
                raise BrokenRuleError("message_matches_state", description)
            if self._follows_logs:
                self._compare_with_leader_log(n, body)
        elif not kind.startswith(_KNOWN_KINDS):
            self._saw_unknown_kind = True

    # --- logs ---

    def _notice_unread_entries(self, n: _Node, body: _Body, answer: _Body) -> None:
        """Stops following the logs if a message may have changed one in a way that is not known."""
        kind, log = body["kind"], n.server.log
        if kind == "AppendEntries":
            if "entries" not in body and any(type(v) is list and v for v in body.values()):
                self._stop_following_logs("AppendEntries has a list, but no field named entries")
        elif not kind.startswith(_KNOWN_KINDS) and answer["role"] != "leader":
            # A node that already follows the term's leader has nothing to store but entries.
            stores_entries = n.followed == answer["term"] and "store" in answer
            skips = answer.get("commit_index", 0) > n.server.commit and not answer.get("apply")
            if stores_entries or skips or answer.get("last_log_index", 0) > log.last:
                self._saw_snapshot = True  # It may be one.
                self._stop_following_logs(f"a node is changed by {kind}, which is an unknown kind")

    def _compare_with_leader_log(self, n: _Node, body: _Body) -> None:
        """Compares a leader's message with the log that it had in the message's term."""
        kind, term, entries = body["kind"], body["term"], _entries(body)
        previous, previous_term, commit = None, None, body.get("leader_commit", 0)
        if kind != "Heartbeat":
            at = "prev_log" if kind == "AppendEntries" else "last_included"
            previous, previous_term = _position(body, f"{at}_index", f"{at}_term")
            if previous is None and (entries or kind == "InstallSnapshot"):
                self._stop_following_logs(f"{kind} lacks {at}_index or {at}_term")
                return
        if previous is not None:
            commit = previous if kind == "InstallSnapshot" else commit
            if previous > self._leader_logs[term].last and previous_term != term:
                description = (
                    f"names in an {kind} an entry {previous} of term {previous_term}, which it "
                    "does not have"
                )
                raise BrokenRuleError("message_matches_state", description)
            end = previous + len(entries)
            log = self._reveal_entries(n, term, end)
            if end > n.sure and (n.server.role, n.server.term) == ("leader", term):
                n.sure, n.sure_line = end, self._line
            self._check_entry_term(f"an {kind}", log, previous, previous_term)
            for index, entry in enumerate(entries, previous + 1):
                self._check_entry_term("an AppendEntries", log, index, entry["term"])
                value = entry.get("value")
                first, line = self._entry_values.setdefault(
                    (index, entry["term"]), (value, self._line)
                )
                if first != value and self._values_differ(first, value):
                    description = (
                        f"sends {_value_text(value)} as entry {index} of term {entry['term']}, "
                        f"but that entry was {_value_text(first)} {self._name_line(line)}"
                    )
                    raise BrokenRuleError("log_matching", description, line)
        if commit > n.server.commit:
            self._judge_commit(n, self._leader_logs[term], commit)

    def _reveal_entries(self, n: _Node, term: int, last: int) -> Log:
        """Notes that the leader of a term had at least ``last`` entries, and returns its log."""
        if last > self._leader_logs[term].last:
            self._leader_logs[term] = self._leader_logs[term].extended(last, term)
        if n.hidden == term:
            n.server.log = self._leader_logs[term]
        return self._leader_logs[term]

    def _check_entry_term(self, message: str, log: Log, index: int, term: int | None) -> None:
        if index and log.term_at(index) not in (term, None):
            description = (
                f"says in {message} that its entry {index} is from term {term}, but it is from "
                f"term {log.term_at(index)}"
            )
            raise BrokenRuleError("message_matches_state", description)

    def _learn_first_log(self, last: int) -> None:
        """Notes that a node has this many entries, in case no leader can have made them."""
        if not (self._knows_first_log or self._leaders) and last > self._first_log.last:
            self._first_log = Log().extended(last, None)
            for n in self._nodes.values():
                n.server.log = n.allowed = self._first_log
                n.sure = n.stable = last

    def _check_log_end(self, n: _Node, last: int, says: str) -> None:
        self._learn_first_log(last)
        self._knows_first_log = True
        s = n.server
        if last < n.sure:
            rule = "leader_append_only" if s.role == "leader" else "acknowledged_entries_kept"
            if s.role != "leader" and last < s.commit:
                rule = "no_committed_entry_lost"
            description = (
                f"{says} at index {last}, but it had entry {n.sure} "
                f"{self._name_line(n.sure_line)}, and no leader's entry has conflicted with it"
            )
            raise BrokenRuleError(rule, description, n.sure_line)
        if last > s.log.last:
            if n.hidden is None:
                description = (
                    f"{says} at index {last}, but the entries that it has accepted end at index "
                    f"{s.log.last}"
                )
                raise BrokenRuleError("log_matching", description)
            self._reveal_entries(n, n.hidden, last)
        if last > n.sure:
            n.sure, n.sure_line = last, self._line

    def _judge_append(self, n: _Node, sender: str, body: _Body, match: int | None) -> int:
        """Judges that a node accepts an AppendEntries. Returns the index that it acknowledges."""
        s, leaders = n.server, self._leader_logs[body["term"]]
        previous, previous_term = _position(body, "prev_log_index", "prev_log_term")
        if previous is None:
            return 0
        end = previous + len(body.get("entries") or ())
        # With a match_index, a node may take fewer entries than it is sent. etcd's does.
        match = end if match is None else match
        # If the log has the last of these entries, it has all of them, and nothing changes.
        if match >= previous and not s.log.agrees(leaders, min(match, end)):
            count = min(match, end) - previous
            m = Message(
                "AppendEntries", sender, s.name, s.term, None, previous, previous_term, count
            )
            before, s.request = s.log, Request(m, self._line, leaders, s.log, 0)
            self.judge(self._event(n, "accept"))
            s.request = None
            if s.log is not before:
                n.hidden = None
        if not s.log.agrees(leaders, match):
            description = f"acknowledges entry {match}, although it does not have the leader's"
            raise BrokenRuleError("log_matching", description)
        if match > n.stable:
            n.sure, n.stable, n.sure_line = max(n.sure, match), match, self._line
        return match

    def _install_snapshot(self, n: _Node, body: _Body, match: int) -> int:
        """Follows Figure 13 for an accepted snapshot. Returns the index that it acknowledges."""
        s, leaders, last = n.server, self._leader_logs[body["term"]], body["last_included_index"]
        if body.get("done") is False:
            return 0
        # A node that has the last entry keeps its whole log (step 6). The others need not show the
        # snapshot at once, because a majority has its entries without them.
        if not s.log.agrees(leaders, last):
            s.log, n.hidden = leaders.prefix(last), None
        n.installed = max(n.installed, last)
        return int(max(match, last) if s.log.agrees(leaders, match) else last)

    # --- commits and applied values ---

    def _judge_commit(self, n: _Node, log: Log, commit: int) -> None:
        """Judges that a node takes the first ``commit`` entries of ``log`` to be committed."""
        s = n.server
        if not self._follows_logs or commit <= s.commit:
            return
        if self._saw_unknown_kind and not self._entry_values:
            self._stop_following_logs(
                "the program commits entries that no AppendEntries has carried"
            )
            return
        if s.role == "leader" and log is s.log:
            log = self._reveal_entries(n, s.term, commit)
        rules.check_commit(commit, 0, log.last)
        e = self._event(n)
        known = self._commits and commit <= self._commits[-1][1].last
        if not known and not any(log.agrees(x.allowed, commit) for x in self._nodes.values()):
            if s.led == s.term:
                self._count_replicas(s, commit)
            else:
                description = f"commits entry {commit}, which no leader has committed"
                raise BrokenRuleError("commit_follows_leader", description)
        self._compare_with_commits(s, e, log, commit)
        s.commit = commit
        # A leader has counted its own copy.
        if s.led == s.term and n.stable < commit <= n.sure:
            n.stable = commit

    def _values_differ(self, one: Any, other: Any) -> bool:
        """Whether two values differ. Whatever was never proposed is a no-op."""
        return one != other and (self._is_proposed(one) or self._is_proposed(other))

    def _is_proposed(self, value: Any) -> bool:
        return isinstance(value, (int, float)) and value in self._proposed_values

    def _committed_value(self, index: int) -> Any:
        if self._commits and index <= (log := self._commits[-1][1]).last:
            return self._entry_values.get((index, log.term_at(index)), (None,))[0]
        return self._applied_values.get(index, (None,))[0]

    def _judge_apply(self, n: _Node, index: int, value: Any) -> None:
        s = n.server
        first, name, line = self._applied_values.setdefault(index, (value, s.name, self._line))
        if self._values_differ(first, value):
            description = (
                f"applies {_value_text(value)} at index {index}, but node {name} applied "
                f"{_value_text(first)} there {self._name_line(line)}"
            )
            raise BrokenRuleError("state_machine_safety", description, line)
        self._judge_commit(n, s.log, index)
        if self._is_proposed(entry := self._committed_value(index)) and entry != value:
            description = (
                f"applies {_value_text(value)} at index {index}, which holds {_value_text(entry)}"
            )
            raise BrokenRuleError("state_machine_safety", description)
        if self._saw_snapshot and not self._follows_logs:
            self._give_up_rules(("applied_in_order",), self.gaps["log_matching"])
        if "applied_in_order" not in self.gaps:
            if 0 < index <= n.applied:
                description = f"applies entry {index} after entry {n.applied}, without a restart"
                raise BrokenRuleError("applied_in_order", description)
            # After a restart, a node may begin again or go on. It need not apply no-ops.
            for skipped in range(
                max(n.applied or n.ever_applied, n.installed) + 1, min(index, 1_000_000)
            ):
                if self._is_proposed(self._committed_value(skipped)):
                    description = f"applies entry {index} before entry {skipped}"
                    raise BrokenRuleError("applied_in_order", description)
        n.applied, n.ever_applied = index, max(index, n.ever_applied)


def _whole_number(fields: _Body, name: str) -> int | None:
    value = fields.get(name)
    return value if type(value) is int and value >= 0 else None


def _position(body: _Body, index_name: str, term_name: str) -> tuple[int | None, int | None]:
    """Returns the index and term of an entry that a message names, or None twice."""
    index, term = _whole_number(body, index_name), _whole_number(body, term_name)
    if index == 0:
        return 0, 0
    return (None, None) if index is None or term is None else (index, term)


def _entries(body: _Body) -> Sequence[_Body]:
    """Returns a message's entries. In other kinds, a field of that name may hold anything."""
    return body.get("entries") or () if body["kind"] == "AppendEntries" else ()


def _check_commit_index(step: Step) -> None:
    """Raises if a node that reports its commit index lowers it."""
    commit = step.answer.get("commit_index")
    before = step.before.answer.get("commit_index") if step.before else None
    if commit is None or before is None or commit >= before:
        return
    # Taken literally, step 5 of AppendEntries in Figure 2 lowers it if the message ends early.
    if (_whole_number(step.request.get("message", {}), "leader_commit") or 0) <= before:
        rules.check_commit(commit, before, None)


def _message_key(sender: str, receiver: str, body: _Body) -> Hashable:
    try:
        return sender, receiver, frozenset(body.items())
    except TypeError:  # a field is a list or an object
        return sender, receiver, str(sorted(body.items()))


def _with_article(kind: str) -> str:
    return f"an {kind}" if kind.startswith(("A", "I")) else f"a {kind}"


def _value_text(value: Any) -> str:
    return "a no-op" if value is None else f"the value {value!r:.40}"
