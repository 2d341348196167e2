"""Says what a Raft server may do, as plain predicates.

A section number refers to the extended paper: Ongaro and Ousterhout 2014, "In Search of an
Understandable Consensus Algorithm". "Thesis" is Ongaro 2014, "Consensus: Bridging Theory and
Practice".

Nothing here runs the engine, so a bug in `electionlab.RaftLog` cannot become part of the
specification. The tests put each question to the engine too, and require the same answer.
"""

from __future__ import annotations

from collections.abc import Set
from typing import Any, NamedTuple

from electionlab.tools.conform.record import NOBODY, Log, Message, Record, Voters

#: The largest cluster that is judged. The engine, which is the second opinion, has the same limit.
MAX_SERVERS = 64

# --- terms and elections --------------------------------------------------------------------------


def adopts(own: int, term: int) -> bool:
    """Whether a server in term ``own`` ends up in ``term`` after a message from ``term`` (5.1)."""
    return term >= own


def keeps_leading(own: int, term: int) -> bool:
    """Whether the leader of term ``own`` still leads after a message from ``term`` (5.1)."""
    return term <= own


def becomes(before: str, role: str) -> bool:
    """Whether a server can go from the role ``before`` to ``role`` within one term (5.2, Figure 4).

    A server that runs for election always raises its term, and a follower cannot win.
    """
    return role == "follower" or (role == "leader" and before != "follower")


def grants_after(vote: str, candidate: str) -> bool:
    """Whether a server that voted for ``vote`` may vote for ``candidate`` in that term (5.2)."""
    return vote in (NOBODY, candidate)


def grants_log(own: tuple[int, int], theirs: tuple[int, int]) -> bool:
    """Whether the candidate's log is up to date enough to get the voter's vote (5.4.1).

    ``own`` and ``theirs`` are the (term, index) of the voter's and the candidate's last entry.
    """
    return theirs >= own


def may_share_term(leader: str, other: str) -> bool:
    """Whether both servers may lead the same term (5.2, Election Safety in Figure 3)."""
    return leader == other


# --- logs and commits -----------------------------------------------------------------------------


class Appended(NamedTuple):
    """The result after a follower has accepted entries from its leader.

    ``log`` is the follower's new log. ``acknowledged`` and ``commit`` are the highest indexes that
    the follower may acknowledge and commit.
    """

    log: Log
    acknowledged: int
    commit: int


def appends(own: Log, leaders: Log, message: Message) -> Appended | None:
    """Returns a follower's state after a message from its leader, or None if it must refuse (5.3).

    The steps are those of the receiver of AppendEntries in Figure 2.
    """
    previous = message.at or 0
    end = previous + message.entries
    if previous and not own.agrees(leaders, previous):  # step 2
        return None
    # Steps 3 and 4. If the last new entry is already there, so are all others (Log Matching).
    log = leaders.prefix(end) if message.entries and not own.agrees(leaders, end) else own
    return Appended(log, end, min(message.commit or 0, end))  # step 5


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
    """Whether a server may lead ``term``, given an entry committed in ``commit_term`` (5.4.3).

    ``has_entry`` says whether the server's log contains that entry. This is Leader Completeness.
    """
    return has_entry or term < commit_term


def may_both_commit(same: bool) -> bool:
    """Whether two servers may commit their entries at one index (5.4.3, State Machine Safety).

    ``same`` says whether the two entries are equal.
    """
    return same


def answers_read(established: bool) -> bool:
    """Whether a leader may answer a read request (8).

    ``established`` says whether the leader has committed an entry of its own term.
    """
    return established


# --- members and quorums --------------------------------------------------------------------------


def runs(server: str, voters: Voters) -> bool:
    """Whether a server with the configuration ``voters`` may run for election (6)."""
    return server in voters[0] or server in voters[1]


def begins_change(established: bool, changing: bool) -> bool:
    """Whether a leader may begin a membership change (thesis 4.1, and its correction of 2015).

    Args:
        established: Whether it has committed an entry of its own term.
        changing: Whether the previous configuration is still uncommitted.
    """
    return established and not changing


def may_follow(before: Voters, after: Voters) -> bool:
    """Whether the voters may change from ``before`` to ``after`` in a single step.

    A step leaves or enters a joint configuration (6), or adds or removes one voter (thesis 4.1).
    """
    if before[1]:
        return set(after[0]) == set(before[0])
    if after[1]:
        return set(after[1]) == set(before[0])
    return len(set(after[0]) ^ set(before[0])) <= 1


class Quorums(NamedTuple):
    """Decides whether a set of servers is a quorum for an election or a commit.

    Attributes:
        servers: The servers in the order in which ``quorum`` numbers them, from 1.
        quorum: The option of the same name in `electionlab.Raft`.
    """

    servers: tuple[str, ...]
    quorum: Any

    @staticmethod
    def of(record: Record) -> Quorums:
        """Creates a `Quorums` object for the servers and the quorum option of a recorded run."""
        return Quorums(tuple(record.servers), record.quorum)

    def agree(self, voters: Voters, servers: Set[str]) -> bool:
        """Whether ``servers`` are a majority (5.3), and of both halves if they are joint (6)."""
        new, old = voters
        return (not new or self._has_quorum(set(new), servers)) and (
            not old or self._has_quorum(set(old), servers)
        )

    def wins(self, server: str, voters: Voters, granted: Set[str]) -> bool:
        """Whether ``server`` wins with its own vote and those of ``granted`` (5.2)."""
        return self.agree(voters, {server, *granted})

    def _has_quorum(self, voters: set[str], servers: Set[str]) -> bool:
        present, rule = voters.intersection(servers), self.quorum
        if rule == "majority" or len(self.servers) == 1:
            return 2 * len(present) > len(voters)
        if "at_least" in rule:
            return bool(len(present) >= rule["at_least"])
        numbers = {self.servers.index(server) + 1 for server in present}
        if "weights" in rule:
            weights = enumerate(rule["weights"], start=1)
            return bool(sum(weight for n, weight in weights if n in numbers) >= rule["needed"])
        return any(numbers.issuperset(quorum) for quorum in rule["sets"])
