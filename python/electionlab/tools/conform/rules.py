"""The Raft rules that a recorded run can break, and the messages that describe violations."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import NamedTuple

from electionlab.tools.conform import spec
from electionlab.tools.conform.record import NOBODY, Message, RaftEvent, Voters, in_order

#: The Raft rules that a recorded run can break. Each value names the model checker's invariant that
#: relies on the rule. The value is None if no invariant does.
RULES = {
    "term_never_decreases": "one_leader_per_epoch",
    "terms_come_from_elections": "one_leader_per_epoch",
    "newer_term_adopted": "leader_completeness",
    "leader_keeps_its_term": "one_leader_per_epoch",
    "one_vote_per_term": "one_leader_per_epoch",
    "vote_for_up_to_date_log": "leader_completeness",
    "only_voters_run": None,
    "leader_has_quorum": "one_leader_per_epoch",
    "one_leader_per_epoch": "one_leader_per_epoch",
    "stale_term_rejected": "leader_completeness",
    "log_matching": "log_matching",
    "leader_append_only": "leader_append_only",
    "acknowledged_entries_kept": "leader_completeness",
    "no_committed_entry_lost": "no_committed_entry_lost",
    "leader_completeness": "leader_completeness",
    "commit_has_quorum": "leader_completeness",
    "commit_in_own_term": "leader_completeness",
    "commit_follows_leader": "state_machine_safety",
    "commit_never_decreases": "state_machine_safety",
    "commit_within_log": "state_machine_safety",
    "state_machine_safety": "state_machine_safety",
    "one_configuration_at_a_time": "leader_completeness",
    "replaced_leaders_answer_no_read": "replaced_leaders_answer_no_read",
    "read_after_own_commit": None,
    "message_matches_state": None,
    "message_was_sent": None,
}


class BrokenRuleError(Exception):
    """Raised when a recorded event cannot occur in any valid Raft run.

    Attributes:
        rule: A key of `RULES`.
        description: What the event's server does, as a sentence without its subject.
        earlier: The line that the event contradicts, or 0.
        server: The subject of `description`, if it may be another server.
        line: The event's line.
    """

    def __init__(self, rule: str, description: str, earlier: int = 0) -> None:
        super().__init__(description)
        self.rule, self.description, self.earlier = rule, description, earlier
        self.server: str | None = None
        self.line = 0

    def by(self, server: str | None, line: int = 0) -> BrokenRuleError:
        """Sets the server and the line of this violation, and returns the violation."""
        self.server, self.line = server, line
        return self


def at(line: int) -> str:
    """Returns the phrase "at line N" for an error message, or "at the start" for line 0."""
    return f"at line {line}" if line else "at the start"


class Wording(NamedTuple):
    """The word for a server, and the function that gives the phrase for a line."""

    server: str = "server"
    at: Callable[[int], str] = at


#: The wording for a record that the user has written.
LINES = Wording()


def server_set(servers: Iterable[str]) -> str:
    """Writes a set of servers as {1, 2}."""
    return "{" + ", ".join(in_order(set(servers))) + "}"


def no_quorum(voters: Voters) -> str:
    """Returns the clause "which is not a quorum of ..." for these voters."""
    return "which is not a quorum of " + " and of ".join(
        server_set(half) for half in voters if half
    )


def older_term(term: int, before: int, line: int, words: Wording = LINES) -> BrokenRuleError:
    """Returns the violation for a server whose term decreases."""
    description = f"goes back to term {term}, but it was in term {before} {words.at(line)}"
    return BrokenRuleError("term_never_decreases", description, line)


def second_vote(
    term: int, to: str, first: str, line: int, words: Wording = LINES
) -> BrokenRuleError:
    """Returns the violation for a server that changes its vote within a term."""
    description = f"grants its vote of term {term} to {words.server} {to}"
    if to == NOBODY:
        description = f"shows no vote in term {term}"
    description += f", but it had granted it to {words.server} {first} {words.at(line)}"
    return BrokenRuleError("one_vote_per_term", description, line)


def same_term(role: str, term: int, before: str, line: int) -> BrokenRuleError:
    """Returns the violation for an illegal change of role within one term.

    The server either runs for election without raising its term, or becomes leader without being a
    candidate.
    """
    if role == "candidate":
        description = f"runs for election without raising its term {term}"
        return BrokenRuleError("terms_come_from_elections", description, line)
    description = f"acts as the leader of term {term}, although it is a {before}"
    return BrokenRuleError("leader_has_quorum", description, line)


def false_claim(m: Message, term: int | None, commit: int | None, last: int | None) -> str:
    """Checks a message against its sender's term, commit index and last log index.

    Returns a description of the first contradiction, or "" if there is none.
    """
    if term not in (None, m.term):
        return f"term {m.term}, but it is in term {term}"
    if m.kind.endswith("Reply") and not m.acknowledges:
        return ""
    if commit is not None and (m.commit or 0) > commit:
        return f"the commit index {m.commit}, but its own is {commit}"
    end = (m.at or 0) + m.entries
    if last is not None and (end > last or (m.kind == "VoteRequest" and m.at not in (None, last))):
        return f"the last index {end}, but its log ends at entry {last}"
    return ""


def false_message(m: Message, claim: str) -> BrokenRuleError:
    """Returns the error for a message that contradicts its sender's state."""
    description = f"sends server {m.receiver} a message ({m.kind}) with {claim}"
    return BrokenRuleError("message_matches_state", description)


def second_leader(term: int, first: str, line: int, words: Wording = LINES) -> BrokenRuleError:
    """Returns the violation for a server that leads a term that already has a leader."""
    description = (
        f"leads term {term}, but {words.server} {first} led the same term {words.at(line)}"
    )
    return BrokenRuleError("one_leader_per_epoch", description, line)


def stale_log(to: str, theirs: tuple[int, int], own: tuple[int, int], line: int) -> BrokenRuleError:
    """Returns the violation for a vote given to a candidate whose log is behind the voter's.

    ``theirs`` and ``own`` are the (term, index) of the candidate's and the voter's last entry.
    """
    description = (
        f"votes for server {to}, whose log ends with entry {theirs[1]} of term {theirs[0]}, "
        f"although its own log reaches entry {own[1]} of term {own[0]}"
    )
    return BrokenRuleError("vote_for_up_to_date_log", description, line)


def dropped(index: int, committed: bool, line: int) -> BrokenRuleError:
    """Returns the violation for a follower that removes entries without a conflict."""
    rule = "no_committed_entry_lost" if committed else "acknowledged_entries_kept"
    description = (
        f"drops its entries from index {index} on, although no new entry conflicts with them"
    )
    return BrokenRuleError(rule, description, line)


def stale_term(
    sender: str, term: int, own: int, line: int = 0, words: Wording = LINES
) -> BrokenRuleError:
    """Returns the violation for a server that accepts a request from an older term."""
    description = (
        f"accepts a request of term {term} from {words.server} {sender}, although it is in term "
        f"{own}"
    )
    return BrokenRuleError("stale_term_rejected", description, line)


def incomplete_leader(
    term: int, index: int, commit: RaftEvent, words: Wording = LINES
) -> BrokenRuleError:
    """Returns the violation for a leader that lacks a committed entry."""
    description = (
        f"leads term {term} without entry {index}, which {words.server} {commit.server} committed "
        f"{words.at(commit.line)}"
    )
    return BrokenRuleError("leader_completeness", description, commit.line)


def check_commit(commit: int, before: int, last: int | None) -> None:
    """Raises `BrokenRuleError` if a commit index decreases or lies beyond the end of the log."""
    if commit != before and not spec.moves_commit(before, commit):
        description = f"lowers its commit index from {before} to {commit} without a restart"
        raise BrokenRuleError("commit_never_decreases", description)
    if last is not None and not spec.may_commit(commit, last):
        description = f"has the commit index {commit}, but its log ends at entry {last}"
        raise BrokenRuleError("commit_within_log", description)
