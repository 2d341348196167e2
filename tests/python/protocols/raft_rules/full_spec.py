"""The predicates that the lab's Raft needs beyond those of `electionlab.tools.test_raft.spec`.

A section number refers to the extended Raft paper. "Thesis" is Ongaro 2014, "Consensus: Bridging
Theory and Practice".
"""

from __future__ import annotations

from collections.abc import Set
from typing import Any, NamedTuple

from electionlab.tools.test_raft import spec
from electionlab.tools.test_raft.state import Log

#: The voters and the outgoing voters. The latter are empty unless the configuration is joint.
Voters = tuple[tuple[str, ...], tuple[str, ...]]


def becomes(before: str, role: str) -> bool:
    """Whether a node can go from the role ``before`` to ``role`` within one term (5.2, Figure 4).

    A node that runs for election always raises its term, and a follower cannot win.
    """
    return role == "follower" or (role == "leader" and before != "follower")


class Appended(NamedTuple):
    """The result after a follower has accepted entries from its leader.

    ``log`` is the follower's new log. ``acknowledged`` and ``commit`` are the highest indexes that
    the follower may acknowledge and commit.
    """

    log: Log
    acknowledged: int
    commit: int


def appends(own: Log, leaders: Log, previous: int, end: int, commit: int) -> Appended | None:
    """Adds step 5 of AppendEntries in Figure 2 to `spec.appends`."""
    log = spec.appends(own, leaders, previous, end)
    return None if log is None else Appended(log, end, min(commit, end))


def answers_read(established: bool) -> bool:
    """Whether a leader may answer a read request (8).

    ``established`` says whether the leader has committed an entry of its own term.
    """
    return established


# --- members and quorums --------------------------------------------------------------------------


def runs(node: str, voters: Voters) -> bool:
    """Whether a node with the configuration ``voters`` may run for election (6)."""
    return node in voters[0] or node in voters[1]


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
    """Decides whether a set of nodes is a quorum for an election or a commit.

    Attributes:
        nodes: The nodes in the order in which ``quorum`` numbers them, from 1.
        quorum: The option of the same name in `electionlab.Raft`.
    """

    nodes: tuple[str, ...]
    quorum: Any

    def agree(self, voters: Voters, nodes: Set[str]) -> bool:
        """Whether ``nodes`` are a majority (5.3), and of both halves if they are joint (6)."""
        new, old = voters
        return (not new or self._has_quorum(set(new), nodes)) and (
            not old or self._has_quorum(set(old), nodes)
        )

    def wins(self, node: str, voters: Voters, granted: Set[str]) -> bool:
        """Whether ``node`` wins with its own vote and those of ``granted`` (5.2)."""
        return self.agree(voters, {node, *granted})

    def _has_quorum(self, voters: set[str], nodes: Set[str]) -> bool:
        present, rule = voters.intersection(nodes), self.quorum
        if rule == "majority" or len(self.nodes) == 1:
            return spec.is_majority(len(present), len(voters))
        if "at_least" in rule:
            return bool(len(present) >= rule["at_least"])
        numbers = {self.nodes.index(node) + 1 for node in present}
        if "weights" in rule:
            weights = enumerate(rule["weights"], start=1)
            return bool(sum(weight for n, weight in weights if n in numbers) >= rule["needed"])
        return any(numbers.issuperset(quorum) for quorum in rule["sets"])
