"""Says what a Raft node may do, as plain predicates.

A section number refers to the extended paper: Ongaro and Ousterhout 2014, "In Search of an
Understandable Consensus Algorithm".

Nothing here runs the engine, so a bug in `electionlab.RaftLog` cannot become part of the
specification. The tests put each question to the engine too, and require the same answer.
"""

from __future__ import annotations

from electionlab.tools.test_raft.state import NOBODY, Log


class BrokenRuleError(Exception):
    """Raised when a step cannot occur in any valid run of Raft.

    Attributes:
        rule: The name of the rule.
        description: What the node does, as a sentence without its subject.
        earlier: The line that the step contradicts, or 0.
        node: The node that took the step.
        line: The number of the step.
    """

    def __init__(self, rule: str, description: str, earlier: int = 0) -> None:
        super().__init__(description)
        self.rule, self.description, self.earlier = rule, description, earlier
        self.node = self.line = 0


# --- terms and elections --------------------------------------------------------------------------


def adopts(own: int, term: int) -> bool:
    """Whether a node in term ``own`` ends up in ``term`` after a message from ``term`` (5.1)."""
    return term >= own


def keeps_leading(own: int, term: int) -> bool:
    """Whether the leader of term ``own`` still leads after a message from ``term`` (5.1)."""
    return term <= own


def grants_after(vote: str, candidate: str) -> bool:
    """Whether a node that voted for ``vote`` may vote for ``candidate`` in that term (5.2)."""
    return vote in (NOBODY, candidate)


def grants_log(own: tuple[int, int], theirs: tuple[int, int]) -> bool:
    """Whether the candidate's log is up to date enough to get the voter's vote (5.4.1).

    ``own`` and ``theirs`` are the (term, index) of the voter's and the candidate's last entry.
    """
    return theirs >= own


def is_majority(count: int, voters: int) -> bool:
    """Whether ``count`` of the voters are enough to elect a leader or to commit (5.2, 5.3)."""
    return 2 * count > voters


def may_share_term(leader: str, other: str) -> bool:
    """Whether both nodes may lead the same term (5.2, Election Safety in Figure 3)."""
    return leader == other


# --- logs and commits -----------------------------------------------------------------------------


def appends(own: Log, leaders: Log, previous: int, end: int) -> Log | None:
    """Returns a follower's log after an AppendEntries, or None if it must refuse (5.3).

    The message has the leader's entries after the index ``previous``, up to ``end``. The steps are
    those of the receiver in Figure 2.
    """
    if previous and not own.agrees(leaders, previous):  # step 2
        return None
    # Steps 3 and 4. If the last new entry is already there, so are all others (Log Matching).
    return own if own.agrees(leaders, end) else leaders.prefix(end)


def moves_commit(own: int, commit: int) -> bool:
    """Whether the commit index may go from ``own`` to ``commit`` without a restart (Figure 2)."""
    return commit >= own


def may_commit(commit: int, last: int) -> bool:
    """Whether a log that ends at index ``last`` may have the commit index ``commit`` (5.3)."""
    return commit <= last


def counts_copies(index: int, inherited: int) -> bool:
    """Whether a leader may commit entry ``index`` because a quorum has it (5.4.2, Figure 8).

    ``inherited`` is the number of entries from earlier terms in the leader's log.
    """
    return index > inherited


def may_lead(commit_term: int, term: int, has_entry: bool) -> bool:
    """Whether a node may lead ``term``, given an entry committed in ``commit_term`` (5.4.3).

    ``has_entry`` says whether the node's log contains that entry. This is Leader Completeness.
    """
    return has_entry or term < commit_term


def may_both_commit(same: bool) -> bool:
    """Whether two nodes may commit their entries at one index (5.4.3, State Machine Safety).

    ``same`` says whether the two entries are equal.
    """
    return same
