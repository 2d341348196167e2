"""Judges a program's steps by Raft's rules of safety.

A program shows only its term, whether it leads, its messages and what it applies. The judge infers
the rest. Where a step can be read in several ways, it takes the one that favours the program:

- A node has voted for itself once it asks for votes or leads. The role "candidate" is not used.
- A candidate that votes for a rival has given up. That is harmless unless it leads that term.
- A reply that says yes belongs to the term of its request. A refusal promises nothing.
- A request of an earlier term may still be sent, and is compared with the state of that term.
- A node's log is known only within bounds, which `NodeState` describes.
- A commit index is right if some leader has had the acknowledgements for it.
- The entries in a snapshot still belong to the log, so taking a snapshot changes nothing.
- Entries that exist before any leader does are a first log, which all nodes must share.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any

from electionlab.tools.test_raft import spec
from electionlab.tools.test_raft.spec import BrokenRuleError
from electionlab.tools.test_raft.state import NOBODY, Commit, Log, NodeState, Promise, Write
from electionlab.tools.test_raft.steps import Step

_VOTE_RULES = ("one_vote_per_term", "leader_has_quorum", "vote_for_up_to_date_log")
_LOG_RULES = (
    "vote_for_up_to_date_log", "log_matching", "leader_append_only", "acknowledged_entries_kept",
    "no_committed_entry_lost", "leader_completeness", "commit_has_quorum", "commit_in_own_term",
    "commit_follows_leader", "commit_within_log",
)  # fmt: skip
_APPLY_RULES = ("state_machine_safety", "applied_in_order")
#: The rules that the judge checks.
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
    """A second vote of a candidate that has not won its term, and so has not used its first."""


def _at_line(line: int) -> str:
    return f"at line {line}" if line else "at the start"


class Judge:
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
        self, nodes: int, at: Callable[[int], str] = _at_line, strict: bool = True
    ) -> None:
        self._name_line = at
        self._nodes = {node: NodeState(str(node)) for node in range(1, nodes + 1)}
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
        #: The winner of each term, and the line at which it won.
        self._leaders: dict[int, tuple[str, int]] = {}
        #: An item is added whenever the cluster's committed log grows.
        self._commits: list[Commit] = []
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
            error.node, error.line = step.node, self._line
            raise error from None

    def describe(self, node: int) -> str:
        """Returns a node's term, vote and log, as far as its answers have shown them."""
        n = self._nodes[node]
        text = f"term {n.term}, " + ("no vote" if n.vote == NOBODY else f"voted for node {n.vote}")
        if not self._follows_logs:
            return text
        last = n.log.last
        terms = " ".join(str(n.log.term_at(i) or "?") for i in range(max(1, last - 11), last + 1))
        log = f"log up to index {last} (terms {'… ' * (last > 12)}{terms})" if last else "empty log"
        return f"{text}, {log}"

    def _give_up_rules(self, names: tuple[str, ...], reason: str) -> None:
        for rule in names:
            self.gaps.setdefault(rule, reason)

    def _stop_following_logs(self, reason: str) -> None:
        """Stops following the logs. Empty logs satisfy all rules."""
        self._give_up_rules(_LOG_RULES, reason)
        self._follows_logs = False
        self._commits.clear()
        for n in self._nodes.values():
            n.log, n.sure, n.durable = Log(), 0, 0

    def _judge_step(self, n: NodeState, request: _Body, answer: _Body) -> None:
        term, leads = answer["term"], answer["role"] == "leader"
        if (op := request["op"]) == "start":
            self._judge_start(n, request["stored"], answer)
        elif op == "propose":
            self._proposed_values.add(request["value"])
        if "store" in answer:
            write = Write(
                answer["store"], self._line, n.promise, n.log, n.durable, n.hidden, n.commit
            )
            n.stores.append(write)
        if term != n.term:
            self._check_new_term(n, term, leads)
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
        if term > n.term:
            self._enter_term(n, term)
        if leads:
            self._become_leader(n)
        else:
            n.is_leader = False
        if self._follows_logs and (last := answer.get("last_log_index", n.sure)) != n.sure:
            self._check_log_end(n, last, "says that its log ends")
        if (commit := answer.get("commit_index", 0)) > n.commit:
            self._judge_commit(n, n.log, commit)
        for entry in answer.get("apply", ()):
            self._judge_apply(n, entry["index"], entry.get("value"))

    def _judge_start(self, n: NodeState, stored: Any, answer: _Body) -> None:
        term = answer["term"]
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
        if term != n.term:
            n.granted, n.led, n.gave_up = set(), None, None
        n.term, n.term_line, n.is_leader = term, self._line, False
        n.vote, n.started = vote if term == promised else NOBODY, self._line
        n.sure, n.applied, n.heard = n.durable, 0, min(n.heard, term)

    def _undo_write(self, n: NodeState, write: Write) -> None:
        """Forgets what has waited for a write that is lost: messages, commits and applies."""
        since = write.line
        n.promise, n.hidden = write.promise, write.hidden
        if self._follows_logs:
            n.log, n.durable, n.commit = write.log, write.durable, write.commit
            if n.log.last < self._first_log.last:
                n.log, n.durable = self._first_log, self._first_log.last
        self._commits = [c for c in self._commits if c.node != n.name or c.line < since]
        self._applied_values = {
            i: a for i, a in self._applied_values.items() if a[1] != n.name or a[2] < since
        }

    # --- elections ---

    def _check_new_term(self, n: NodeState, term: int, leads: bool) -> None:
        """Checks a change of the term. It is safe to skip terms."""
        if not spec.adopts(n.term, term):
            description = (
                f"goes back to term {term}, but it was in term {n.term} "
                f"{self._name_line(n.term_line)}"
            )
            raise BrokenRuleError("term_never_decreases", description, n.term_line)
        if leads and n.is_leader and self._has_peers and not spec.keeps_leading(n.term, term):
            description = f"moves from term {n.term} to term {term} without stepping down as leader"
            raise BrokenRuleError("leader_keeps_its_term", description, n.term_line)

    def _enter_term(self, n: NodeState, term: int) -> None:
        if term > n.term:
            n.term, n.term_line = term, self._line
            n.vote, n.is_leader, n.granted = NOBODY, False, set()

    def _record_promise(self, n: NodeState) -> None:
        if (n.term, n.vote) != (n.promise.term, n.promise.vote):
            n.promise = Promise(n.term, self._line, n.vote)

    def _vote_for_itself(self, n: NodeState, does: str) -> None:
        if n.vote not in (NOBODY, n.name):
            line = n.vote_lines[n.term]
            description = (
                f"{does} term {n.term}, but it had granted its vote of that term to "
                f"node {n.vote} {self._name_line(line)}"
            )
            raise BrokenRuleError("one_vote_per_term", description, line)
        if n.vote == NOBODY:
            n.vote, n.vote_lines[n.term] = n.name, self._line

    def _become_leader(self, n: NodeState) -> None:
        if n.led != n.term:
            if self._saw_unknown_kind and not self._real_vote_requests:
                self._give_up_rules(_VOTE_RULES, "the program elects without RequestVote")
                self._stop_following_logs("the program elects without RequestVote")
            n.log = n.log.prefix(n.sure)
            self._check_only_leader(n)
            self._count_votes(n)
            self._check_leader_completeness(n)
            self._vote_for_itself(n, "leads")
            n.led, n.inherited, n.matched = n.term, n.log.last, {}
            self._leader_logs[n.term], n.hidden = n.log, n.term
        n.is_leader = True

    def _check_only_leader(self, n: NodeState) -> None:
        first, line = self._leaders.setdefault(n.term, (n.name, self._line))
        if not spec.may_share_term(first, n.name):
            description = (
                f"leads term {n.term}, but node {first} led the same term {self._name_line(line)}"
            )
            raise BrokenRuleError("one_leader_per_epoch", description, line)

    def _count_votes(self, n: NodeState) -> None:
        votes = {n.name, *n.granted}
        if "leader_has_quorum" not in self.gaps and not self._is_quorum(votes):
            description = f"leads term {n.term} with the votes of {self._no_quorum_text(votes)}"
            raise BrokenRuleError("leader_has_quorum", description, n.term_line)

    def _is_quorum(self, names: set[str]) -> bool:
        return spec.is_majority(len(names), len(self._nodes))

    def _no_quorum_text(self, names: set[str]) -> str:
        some, everyone = ", ".join(sorted(names, key=int)), ", ".join(map(str, self._nodes))
        return f"{{{some}}}, which is not a quorum of {{{everyone}}}"

    def _check_leader_completeness(self, n: NodeState) -> None:
        for log, node, term, line in reversed(self._commits):
            if not spec.may_lead(term, n.term, n.log.agrees(log, log.last)):
                description = (
                    f"leads term {n.term} without entry {log.last}, which node {node} committed "
                    f"{self._name_line(line)}"
                )
                raise BrokenRuleError("leader_completeness", description, line)
            if term < n.term:
                break

    def _judge_vote_request(self, n: NodeState, to: str, body: _Body) -> None:
        self._real_vote_requests.add(_message_key(n.name, to, body))
        last, last_term = _position(body, "last_log_index", "last_log_term")
        if last is None and self._follows_logs:
            self._stop_following_logs("RequestVote has no last_log_index and last_log_term")
        if body["term"] < n.term:
            return
        # A candidate that has given up may still repeat its request.
        if n.gave_up != n.term:
            self._vote_for_itself(n, "runs for election in")
        self._record_promise(n)
        # A repeated or delayed request may describe a log that has changed since.
        if self._follows_logs and last is not None and n.heard < n.term:
            self._check_log_end(n, last, "says in a RequestVote that its log ends")
            self._check_entry_term("a RequestVote", n.log, last, last_term)
        n.heard = n.term

    def _judge_vote(self, n: NodeState, to: str, body: _Body) -> None:
        winner = self._leaders.get(n.term, (NOBODY,))[0]
        # It is harmless to repeat a vote, or to vote for the winner, without comparing the logs.
        settled = to in (n.vote, winner)
        # Only the candidate counts its own vote, so it can take the vote back until it has won.
        gives_up = n.vote == n.name and n.name not in (winner, to)
        if gives_up and not self._strict:
            self.harmless, n.vote, n.gave_up = "one_vote_per_term", NOBODY, n.term
        if not spec.grants_after(n.vote, to):
            first = "itself" if n.vote == n.name else f"node {n.vote}"
            line = n.vote_lines[n.term]
            description = (
                f"grants its vote of term {n.term} to node {to}, but it had granted it to "
                f"{first} {self._name_line(line)}"
            )
            error = HarmlessError if gives_up else BrokenRuleError
            raise error("one_vote_per_term", description, line)
        if not settled:
            self._check_candidate_log(n, to, body)
        if n.vote != to:
            n.vote, n.vote_lines[n.term] = to, self._line

    def _check_candidate_log(self, n: NodeState, to: str, body: _Body) -> None:
        last, last_term = _position(body, "last_log_index", "last_log_term")
        own_term = n.log.term_at(n.sure)
        if own_term is None or spec.grants_log((own_term, n.sure), (last_term or 0, last or 0)):
            return
        # The node may have compared the logs wrongly, or may have dropped the entry.
        ends = f"ends with entry {last} of term {last_term}" if last else "is empty"
        description = (
            f"votes for node {to}, whose log {ends}, although it had entry {n.sure} of term "
            f"{own_term} {self._name_line(n.sure_line)}"
        )
        raise BrokenRuleError("vote_for_up_to_date_log", description, n.sure_line)

    # --- messages ---

    def _handle_message(
        self, n: NodeState, source: int, body: _Body, sends: Sequence[_Body], term: int
    ) -> Sequence[_Body]:
        """Judges the arrival of a message and the reply to it. Returns the other messages."""
        kind, sender = body["kind"], str(source)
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
            and _message_key(sender, n.name, body) not in self._real_vote_requests
        ):
            return others
        if kind == "RequestVote" and not replies:
            # Such as "RequestVoteResponse". It may be a vote, which the candidate may count.
            for other in (sent["message"]["kind"] for sent in others if sent["to"] == source):
                if other not in ("RequestVote", "PreVote", *_FROM_LEADER):
                    reason = f"RequestVote is answered with {other} instead of RequestVoteReply"
                    self._give_up_rules(_VOTE_RULES, reason)
        if term > n.term:
            self._enter_term(n, min(body["term"], term))
        if kind in _FROM_LEADER and body["term"] == n.term:
            n.heard = n.followed = n.term
            if self._follows_logs and not replies and (other_kind or _entries(body)):
                self._stop_following_logs(f"an {kind} gets no {reply_kind} at once")
            if self._follows_logs and n.log != self._leader_logs[n.term]:
                n.sure = min(n.sure, n.log.common(self._leader_logs[n.term]))
                n.durable = min(n.durable, n.sure)
        for reply in replies:
            if reply["kind"] == "InstallSnapshotReply":
                # Figure 13 has no flag, so only a later term is a refusal.
                if body["term"] < n.term or not reply.get("success", True):
                    continue
            elif not self._says_yes(reply):
                continue
            if body["term"] < n.term:
                description = (
                    f"accepts a request of term {body['term']} from node {sender}, although it is "
                    f"in term {n.term}"
                )
                raise BrokenRuleError("stale_term_rejected", description, n.term_line)
            if body["term"] > n.term:
                description = (
                    f"accepts {_with_article(kind)} of term {body['term']}, "
                    f"but stays in term {n.term}"
                )
                raise BrokenRuleError("newer_term_adopted", description)
            index = 0
            if kind == "RequestVote":
                self._judge_vote(n, sender, body)
            elif self._follows_logs and kind == "InstallSnapshot":
                index = self._install_snapshot(n, body, _whole_number(reply, "match_index") or 0)
            elif self._follows_logs:
                index = self._judge_append(n, body, _whole_number(reply, "match_index"))
            self._record_promise(n)
            meanings = self._reply_indexes.setdefault(_message_key(n.name, sender, reply), {})
            meanings[n.term] = max(index, meanings.get(n.term, 0))
        return others

    def _says_yes(self, reply: _Body) -> bool:
        if reply["kind"] == "RequestVoteReply":
            if "vote_granted" not in reply:
                self._give_up_rules(_VOTE_RULES, "RequestVoteReply has no vote_granted")
            return bool(reply.get("vote_granted"))
        if reply["kind"] == "AppendEntriesReply" and "success" not in reply:
            self._stop_following_logs("AppendEntriesReply has no success")
        return reply["kind"] == "AppendEntriesReply" and bool(reply.get("success"))

    def _count_reply(self, n: NodeState, sender: str, reply: _Body) -> None:
        index = self._reply_indexes.get(_message_key(sender, n.name, reply), {}).get(n.term)
        if index is None:
            return
        if reply["kind"] == "RequestVoteReply":
            n.granted.add(sender)
        else:
            n.matched[sender] = max(n.matched.get(sender, 0), index)
        if self._follows_logs and n.led == n.term and index > n.allowed.last:
            log = self._leader_logs[n.term]
            copies = sorted(
                log.last if x is n else n.matched.get(x.name, 0) for x in self._nodes.values()
            )
            majority = copies[(len(copies) - 1) // 2]
            # An entry of an earlier term is safe once every node has it (section 5.4.2).
            commit = majority if log.term_at(majority) == n.term else copies[0]
            if commit > n.allowed.last:
                n.allowed = log.prefix(commit)

    def _judge_sends(self, n: NodeState, sends: Sequence[_Body], answer: _Body) -> None:
        if len(sends) > 1:
            # One answer may hold messages of several terms.
            sends = sorted(sends, key=lambda sent: _whole_number(sent["message"], "term") or 0)
        last = None
        for sent in sends:
            # A leader often sends the same to all, which needs to be judged only once.
            if (body := sent["message"]) != last:
                self._judge_send(n, str(sent["to"]), body, answer)
            last = body if body["kind"] in _FROM_LEADER else None

    def _judge_send(self, n: NodeState, to: str, body: _Body, answer: _Body) -> None:
        kind = body["kind"]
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
            if term > n.term:
                self._enter_term(n, min(term, answer["term"]))
            if term == n.term and (answer["role"] == "leader" or term < answer["term"]):
                self._become_leader(n)
            if self._leaders.get(term, (NOBODY,))[0] != n.name:
                description = f"sends {_with_article(kind)} of term {term}, which it does not lead"
                raise BrokenRuleError("message_matches_state", description)
            if self._follows_logs:
                self._compare_with_leader_log(n, body)
        elif not kind.startswith(_KNOWN_KINDS):
            self._saw_unknown_kind = True

    # --- logs ---

    def _notice_unread_entries(self, n: NodeState, body: _Body, answer: _Body) -> None:
        """Stops following the logs if a message may have changed one in a way that is not known."""
        kind, log = body["kind"], n.log
        if kind == "AppendEntries":
            if "entries" not in body and any(type(v) is list and v for v in body.values()):
                self._stop_following_logs("AppendEntries has a list, but no field named entries")
        elif not kind.startswith(_KNOWN_KINDS) and answer["role"] != "leader":
            # A node that already follows the term's leader has nothing to store but entries.
            stores_entries = n.followed == answer["term"] and "store" in answer
            skips = answer.get("commit_index", 0) > n.commit and not answer.get("apply")
            if stores_entries or skips or answer.get("last_log_index", 0) > log.last:
                self._saw_snapshot = True  # It may be one.
                self._stop_following_logs(f"a node is changed by {kind}, which is an unknown kind")

    def _compare_with_leader_log(self, n: NodeState, body: _Body) -> None:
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
            if end > n.sure and n.is_leader and n.term == term:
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
        if commit > n.commit:
            self._judge_commit(n, self._leader_logs[term], commit)

    def _reveal_entries(self, n: NodeState, term: int, last: int) -> Log:
        """Notes that the leader of a term had at least ``last`` entries, and returns its log."""
        if last > self._leader_logs[term].last:
            self._leader_logs[term] = self._leader_logs[term].extended(last, term)
        if n.hidden == term:
            n.log = self._leader_logs[term]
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
                n.log = n.allowed = self._first_log
                n.sure = n.durable = last

    def _check_log_end(self, n: NodeState, last: int, says: str) -> None:
        self._learn_first_log(last)
        self._knows_first_log = True
        if last < n.sure:
            rule = "leader_append_only" if n.is_leader else "acknowledged_entries_kept"
            if not n.is_leader and last < n.commit:
                rule = "no_committed_entry_lost"
            description = (
                f"{says} at index {last}, but it had entry {n.sure} "
                f"{self._name_line(n.sure_line)}, and no leader's entry has conflicted with it"
            )
            raise BrokenRuleError(rule, description, n.sure_line)
        if last > n.log.last:
            if n.hidden is None:
                description = (
                    f"{says} at index {last}, but the entries that it has accepted end at index "
                    f"{n.log.last}"
                )
                raise BrokenRuleError("log_matching", description)
            self._reveal_entries(n, n.hidden, last)
        if last > n.sure:
            n.sure, n.sure_line = last, self._line

    def _judge_append(self, n: NodeState, body: _Body, match: int | None) -> int:
        """Judges that a node accepts an AppendEntries. Returns the index that it acknowledges."""
        leaders = self._leader_logs[body["term"]]
        previous, previous_term = _position(body, "prev_log_index", "prev_log_term")
        if previous is None:
            return 0
        end = previous + len(body.get("entries") or ())
        # With a match_index, a node may take fewer entries than it is sent. etcd's does.
        match = end if match is None else match
        # If the log has the last of these entries, it has all of them, and nothing changes.
        if match >= previous and not n.log.agrees(leaders, min(match, end)):
            log = spec.appends(n.log, leaders, previous, min(match, end))
            if log is None:
                reason = f"its own entry {previous} is from term {n.log.term_at(previous)}"
                if previous > n.log.last:
                    reason = f"its log ends at entry {n.log.last}"
                description = (
                    f"accepts an AppendEntries that follows entry {previous} of term "
                    f"{previous_term}, although {reason}"
                )
                raise BrokenRuleError("log_matching", description, self._line)
            n.log, n.hidden = log, None
        if not n.log.agrees(leaders, match):
            description = f"acknowledges entry {match}, although it does not have the leader's"
            raise BrokenRuleError("log_matching", description)
        if match > n.durable:
            n.sure, n.durable, n.sure_line = max(n.sure, match), match, self._line
        return match

    def _install_snapshot(self, n: NodeState, body: _Body, match: int) -> int:
        """Follows Figure 13 for an accepted snapshot. Returns the index that it acknowledges."""
        leaders, last = self._leader_logs[body["term"]], body["last_included_index"]
        if body.get("done") is False:
            return 0
        # A node that has the last entry keeps its whole log (step 6). The others need not show the
        # snapshot at once, because a majority has its entries without them.
        if not n.log.agrees(leaders, last):
            n.log, n.hidden = leaders.prefix(last), None
        n.installed = max(n.installed, last)
        return int(max(match, last) if n.log.agrees(leaders, match) else last)

    # --- commits and applied values ---

    def _judge_commit(self, n: NodeState, log: Log, commit: int) -> None:
        """Judges that a node takes the first ``commit`` entries of ``log`` to be committed."""
        if not self._follows_logs or commit <= n.commit:
            return
        if self._saw_unknown_kind and not self._entry_values:
            self._stop_following_logs(
                "the program commits entries that no AppendEntries has carried"
            )
            return
        if n.is_leader and log is n.log:
            log = self._reveal_entries(n, n.term, commit)
        if not spec.may_commit(commit, log.last):
            description = f"has the commit index {commit}, but its log ends at entry {log.last}"
            raise BrokenRuleError("commit_within_log", description)
        known = self._commits and commit <= self._commits[-1].log.last
        if not known and not any(log.agrees(x.allowed, commit) for x in self._nodes.values()):
            if n.led == n.term:
                self._count_replicas(n, commit)
            else:
                description = f"commits entry {commit}, which no leader has committed"
                raise BrokenRuleError("commit_follows_leader", description)
        self._compare_with_commits(n, log, commit)
        n.commit = commit
        # A leader has counted its own copy.
        if n.led == n.term and n.durable < commit <= n.sure:
            n.durable = commit

    def _count_replicas(self, n: NodeState, commit: int) -> None:
        n.matched[n.name] = n.log.last

        def holders(index: int) -> set[str]:
            return {name for name, matched in n.matched.items() if matched >= index}

        # An inherited entry is committed only together with the leader's first own entry.
        counted = commit if spec.counts_copies(commit, n.inherited) else n.inherited + 1
        if self._is_quorum(holders(counted)):
            return
        if self._is_quorum(holders(commit)):
            description = (
                f"commits entry {commit} from an earlier term by counting its copies, before a "
                f"quorum has acknowledged an entry of its own term {n.term}"
            )
            raise BrokenRuleError("commit_in_own_term", description)
        copies = self._no_quorum_text(holders(commit))
        description = f"commits entry {commit} with acknowledgements from {copies}"
        raise BrokenRuleError("commit_has_quorum", description)

    def _compare_with_commits(self, n: NodeState, own: Log, commit: int) -> None:
        """Compares the first ``commit`` entries of ``own`` with the cluster's committed log."""
        if self._commits:
            log, node, _, line = self._commits[-1]
            index = min(commit, log.last)
            if not spec.may_both_commit(own.agrees(log, index)):
                description = (
                    f"commits a different entry {index} than node {node} did "
                    f"{self._name_line(line)}"
                )
                raise BrokenRuleError("state_machine_safety", description, line)
            if commit <= log.last:
                return
        self._commits.append(Commit(own.prefix(commit), n.name, n.term, self._line))

    def _values_differ(self, one: Any, other: Any) -> bool:
        """Whether two values differ. Whatever was never proposed is a no-op."""
        return one != other and (self._is_proposed(one) or self._is_proposed(other))

    def _is_proposed(self, value: Any) -> bool:
        return isinstance(value, (int, float)) and value in self._proposed_values

    def _committed_value(self, index: int) -> Any:
        if self._commits and index <= (log := self._commits[-1].log).last:
            return self._entry_values.get((index, log.term_at(index)), (None,))[0]
        return self._applied_values.get(index, (None,))[0]

    def _judge_apply(self, n: NodeState, index: int, value: Any) -> None:
        first, name, line = self._applied_values.setdefault(index, (value, n.name, self._line))
        if self._values_differ(first, value):
            description = (
                f"applies {_value_text(value)} at index {index}, but node {name} applied "
                f"{_value_text(first)} there {self._name_line(line)}"
            )
            raise BrokenRuleError("state_machine_safety", description, line)
        self._judge_commit(n, n.log, index)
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
    if commit is None or before is None or spec.moves_commit(before, commit):
        return
    # Taken literally, step 5 of AppendEntries in Figure 2 lowers it if the message ends early.
    if (_whole_number(step.request.get("message", {}), "leader_commit") or 0) <= before:
        description = f"lowers its commit index from {before} to {commit} without a restart"
        raise BrokenRuleError("commit_never_decreases", description)


def _message_key(sender: str, receiver: str, body: _Body) -> Hashable:
    try:
        return sender, receiver, frozenset(body.items())
    except TypeError:  # a field is a list or an object
        return sender, receiver, str(sorted(body.items()))


def _with_article(kind: str) -> str:
    return f"an {kind}" if kind.startswith(("A", "I")) else f"a {kind}"


def _value_text(value: Any) -> str:
    return "a no-op" if value is None else f"the value {value!r:.40}"
