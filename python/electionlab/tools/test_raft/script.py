"""Defines `Script`, a cluster in which nothing happens unless a schedule says so.

Raft is safe whatever the timing. So a schedule may let time pass at one node alone, and deliver
messages in any order or never.
"""

from __future__ import annotations

import random
import weakref
from collections.abc import Callable, Collection, Sequence
from typing import Any, NamedTuple

from electionlab._core import NEVER_MS
from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Machine, Network
from electionlab.tools.test_raft.program import Program
from electionlab.tools.test_raft.schedule import Outcome, judged_afterwards
from electionlab.tools.test_raft.steps import History

#: Longer than any sensible election timeout.
LONG_MS = 10_000.0
VOTING = ("RequestVote", "RequestVoteReply")
FROM_LEADER = ("AppendEntries", "Heartbeat")
_KINDS_WITHOUT_PRE_VOTE = (
    *VOTING,
    *FROM_LEADER,
    "AppendEntriesReply",
    "HeartbeatReply",
    "InstallSnapshot",
    "InstallSnapshotReply",
)
#: A helper gives up after so many deliveries, heartbeats or timeouts.
_MAX_DELIVERIES, _MAX_HEARTBEATS, _MAX_TIMEOUTS = 200, 50, 12


class ViolationError(Exception):
    """Raised by the step that breaks a rule. The rule is in ``cluster.history.broken``."""


class MissedError(Exception):
    """Raised when the program does not do what a schedule needs in order to go on."""


class Sent(NamedTuple):
    """A message that a node has sent.

    Attributes:
        number: The engine's number for it.
        sender: The node that sent it.
        receiver: The node that it is for.
        kind: Its kind, such as "RequestVote".
        fields: The message as the program wrote it.
        cause: The message that the sender was handling, or None.
    """

    number: int
    sender: int
    receiver: int
    kind: str
    fields: dict[str, Any]
    cause: Sent | None


class Script:
    """A cluster whose nodes have just started, with helpers to write a schedule.

    Every step raises `ViolationError` if it breaks a rule. The helpers that take many steps are
    bounded, and raise `MissedError` if they do not reach their goal.

    Args:
        program: The program to run.
        seed: The seed of the cluster and of `random`.
        record: Whether the cluster keeps a trace.
        step_ms: The time that passes at all nodes before each step. It may be 0.

    Attributes:
        cluster: The cluster. Change it only through the script.
        nodes: The nodes' numbers.
        random: The schedule's source of random numbers.
        in_flight: The messages that are neither delivered nor taken, the oldest first.
        sent: How many messages have been sent.
        sticky: Whether voters have refused a candidate, perhaps because they still trusted a
            leader. From then on, they time out before they are asked.
        has_pre_votes: Whether a node has asked for pre-votes.
    """

    def __init__(self, program: Program, seed: int, record: bool, step_ms: float = 1.0) -> None:
        self.cluster = Cluster(
            program,
            network=Network(one_way_delay_ms=NEVER_MS),
            machine=Machine(
                processing_ms=0.0, write_delay_ms=0.0, start_ms=0.0, timer_lateness_ms=NEVER_MS
            ),
            seed=seed,
            record=record,
        )
        program.playing = weakref.ref(self.cluster)
        self.step_ms, self.may_restart = step_ms, program.may_restart
        self.nodes = list(range(1, program.nodes + 1))
        self.random = random.Random(seed)
        self.in_flight: list[Sent] = []
        self.sticky = self.has_pre_votes = False
        self.sent = 0
        #: For each proposed value, how many messages were sent before it, and its index in the log.
        self._sent_before_proposal: dict[int, int] = {}
        self._proposal_indexes: dict[int, int] = {}
        for _ in self.nodes:
            self.cluster.step()
        self.history: History = self.cluster.history
        self._act_after = self.cluster._act_after
        self._collect_messages(None, None)

    # --- what the nodes say ---

    def answer(self, node: int) -> dict[str, Any]:
        """Returns a node's last answer."""
        return self.history.latest[node].answer

    def role(self, node: int) -> str:
        """Returns a node's role."""
        return str(self.answer(node)["role"])

    def term(self, node: int) -> int:
        """Returns a node's term."""
        return int(self.answer(node)["term"])

    def clock_ms(self, node: int) -> float:
        """Returns a node's own time at its last step."""
        return float(self.history.latest[node].request["now_ms"])

    @property
    def has_log(self) -> bool:
        """Whether the program does more than elect."""
        return not self.history.step.start.get("election_only")

    def covers(self, message: Sent | None, value: int) -> bool:
        """Whether a message is an append or a snapshot that reaches a proposed value."""
        if message and message.kind == "InstallSnapshot" and value in self._proposal_indexes:
            last, done = message.fields.get("last_included_index"), message.fields.get("done")
            return type(last) is int and last >= self._proposal_indexes[value] and done is not False
        if message is None or message.kind != "AppendEntries":
            return False
        entries, before = message.fields.get("entries"), message.fields.get("prev_log_index")
        if entries is None or before is None or any("value" not in entry for entry in entries):
            return message.number > self._sent_before_proposal[value]
        return (
            value in self._proposal_indexes
            and before + len(entries) >= self._proposal_indexes[value]
        )

    # --- single steps; each returns the messages that it causes ---

    def wait(self, node: int, ms: float = LONG_MS) -> list[Sent]:
        """Lets time pass at one node, until it sends something or ``ms`` are over."""
        return self._command(node, "Wait", ms=ms)

    def deliver(self, message: Sent, *, keep: bool = False) -> list[Sent]:
        """Delivers a message, in flight or taken. With ``keep``, a copy stays where it was."""
        if keep:
            self._act({"action": "duplicate", "message": message.number})
        elif message in self.in_flight:
            self.in_flight.remove(message)
        return self._act({"action": "deliver", "message": message.number}, message)

    def propose(self, node: int, count: int = 1) -> int:
        """Proposes new values, and returns the last one."""
        for _ in range(count):
            value = len(self._sent_before_proposal) + 1
            self._sent_before_proposal[value] = self.sent
            self._command(node, "Propose", value=value)
        return len(self._sent_before_proposal)

    def restart(self, node: int) -> list[Sent]:
        """Crashes a node and starts it again with what it has stored."""
        if not self.may_restart:
            raise MissedError("it needs a restart")
        self._act({"action": "crash", "node": node})
        return self._act({"action": "restart", "node": node})

    def _command(self, node: int, command: str, **fields: Any) -> list[Sent]:
        return self._act({"action": "command", "node": node, "command": command, "fields": fields})

    def _act(self, action: dict[str, Any], cause: Sent | None = None) -> list[Sent]:
        before = self.history
        self.history = self._act_after(self.step_ms, action)
        sent = self._collect_messages(before, cause)
        if self.history.broken:
            raise ViolationError
        return sent

    def _collect_messages(self, known: History | None, cause: Sent | None) -> list[Sent]:
        """Puts the messages of the new steps in flight. The engine numbers them in this order."""
        steps = []
        history: History | None = self.history
        while history is not None and history is not known:
            steps.append(history.step)
            history = history.before
        new = []
        for step in reversed(steps):
            for send in step.answer.get("send", ()):
                self.sent += 1
                fields = send["message"]
                new.append(Sent(self.sent, step.node, send["to"], fields["kind"], fields, cause))
                if fields["kind"] == "AppendEntries" and "prev_log_index" in fields:
                    entries = fields.get("entries") or ()
                    for index, entry in enumerate(entries, fields["prev_log_index"] + 1):
                        if isinstance(value := entry.get("value"), int):
                            self._proposal_indexes[value] = index
        self.in_flight += new
        return new

    # --- messages in flight ---

    def matching(
        self, sender: int | None = None, receiver: int | None = None, kinds: Collection[str] = ()
    ) -> list[Sent]:
        """Returns the messages in flight that match. By default, all of them match."""
        found = self.in_flight
        if sender is not None:
            found = [message for message in found if message.sender == sender]
        if receiver is not None:
            found = [message for message in found if message.receiver == receiver]
        return [message for message in found if message.kind in kinds] if kinds else found.copy()

    def take(
        self, sender: int | None = None, receiver: int | None = None, kinds: Collection[str] = ()
    ) -> list[Sent]:
        """Takes the matching messages out of flight. They are lost unless `deliver` gets them."""
        return self.hold(self.matching(sender, receiver, kinds))

    def hold(self, messages: list[Sent]) -> list[Sent]:
        """Takes these messages out of flight, and returns them."""
        for message in messages:
            if message in self.in_flight:
                self.in_flight.remove(message)
        return messages

    def settle(
        self,
        group: Collection[int],
        only: Callable[[Sent], bool] = lambda _: True,
        limit: int = _MAX_DELIVERIES,
    ) -> None:
        """Delivers the messages within a group, the oldest first, until none or ``limit`` went."""
        # The loop also reaches the messages that its deliveries cause.
        for message in (queue := self.in_flight.copy()):
            if limit and message.sender in group and message.receiver in group and only(message):
                queue += self.deliver(message)
                limit -= 1

    # --- elections ---

    def time_out(self, node: int) -> list[Sent]:
        """Lets a node that does not lead run for election, and returns its (pre-)vote requests."""
        term = self.term(node)
        for _ in range(_MAX_HEARTBEATS):
            if not (sent := self.wait(node)):
                break
            # A candidate may repeat the requests of its term before it gives up.
            if self.term(node) > term:
                return sent
            if any(message.kind not in _KINDS_WITHOUT_PRE_VOTE for message in sent):
                self.has_pre_votes = True
                return sent
        raise MissedError("a node did not start an election when it heard nothing")

    def depose(self, node: int, others: Sequence[int]) -> None:
        """Makes a leader step down: by a reply with a newer term if possible, or by a restart."""
        newest = max(others, key=self.term)
        is_newest = self.role(node) == "leader" and self.term(newest) <= self.term(node)
        if is_newest and self.may_restart:
            self.restart(node)
        # Some programs store their role, and still lead after a restart.
        if is_newest and self.role(node) == "leader":
            self.hold(self.time_out(newest))
        if self.role(node) == "leader" and self.term(newest) > self.term(node):
            # The leader hears only the reply, so its log stays as it is.
            for message in (self.matching(node, newest) or self.wait(node))[-len(self.nodes) :]:
                if message.receiver == newest and self.role(node) == "leader":
                    for reply in self.deliver(message):
                        if reply.receiver == node and reply.kind not in FROM_LEADER:
                            self.deliver(reply)
        if self.role(node) == "leader":
            self.restart(node)

    def campaign(self, candidates: Sequence[int], voters: Sequence[int]) -> None:
        """Makes nodes candidates of one term, which is new to the voters.

        The voters answer only pre-votes. Afterwards, the candidates' requests of this term are the
        only messages of any election that are in flight.
        """
        for node in (*candidates, *(voters if self.sticky else ())):
            self.depose(node, [other for other in self.nodes if other != node])
        for voter in voters if self.sticky else ():
            self.time_out(voter)
        self.hold(
            [m for m in self.in_flight if m.kind in VOTING or m.kind not in _KINDS_WITHOUT_PRE_VOTE]
        )
        old = max(map(self.term, (*candidates, *voters)))
        refused = 0
        for _ in range(_MAX_TIMEOUTS * len(candidates)):
            term = max(old + 1, *map(self.term, (*candidates, *voters)))
            asking = {
                message.sender
                for message in self.matching(kinds=["RequestVote"])
                if message.fields["term"] == term
            }
            if not (behind := [node for node in candidates if node not in asking]):
                return
            node = behind[0]
            self.take(node, kinds=VOTING)
            before = self.term(node)
            self.time_out(node)
            self.settle(
                [node, *voters], lambda message: message.kind not in _KINDS_WITHOUT_PRE_VOTE
            )
            if (refused := refused + (self.term(node) == before)) > 1:
                break
        raise MissedError("a node did not become a candidate of a new term")

    def canvass(self, node: int, voters: Sequence[int], rivals: Sequence[int] = ()) -> list[Sent]:
        """Asks the voters in turn until a majority grants, and returns those votes, taken.

        Refusals are delivered. The rivals become candidates of the same term. Their requests stay
        in flight.
        """
        for sticky in (self.sticky, True):
            self.sticky = sticky
            try:
                self.campaign([node, *rivals], voters)
            except MissedError:
                if sticky:
                    raise
                continue
            votes: list[Sent] = []
            for voter in voters:
                for request in self.matching(node, voter, ["RequestVote"])[-1:]:
                    for reply in self.deliver(request):
                        if reply.kind == "RequestVoteReply" and reply.fields.get(
                            "vote_granted", True
                        ):
                            votes += self.hold([reply])
                        elif reply.kind == "RequestVoteReply":
                            self.deliver(reply)
                if len(votes) >= len(self.nodes) // 2:
                    return votes
        raise MissedError("a candidate did not get the votes that it deserved")

    def win(self, node: int, votes: Sequence[Sent]) -> None:
        """Delivers a majority of votes to a candidate."""
        for vote in votes:
            self.deliver(vote)
        # Some programs count their votes in a loop that polls.
        if self.role(node) != "leader":
            self.wait(node)
        if self.role(node) != "leader":
            raise MissedError("a candidate did not lead although a majority had voted for it")

    def elect(self, node: int, voters: Sequence[int]) -> None:
        """Makes a node the leader of a new term. None of its messages as leader is delivered.

        Its messages of earlier terms are lost, so that they do not disturb the schedule.
        """
        votes = self.canvass(node, voters)
        self.take(sender=node)
        self.take(receiver=node)
        self.win(node, votes)
        self.take(kinds=VOTING)

    # --- replication ---

    def exchange(self, leader: int, follower: int, until: Callable[[Sent], bool]) -> Sent:
        """Lets a leader talk to one node until a message matches. Returns that message, taken."""
        pair, heartbeats = {leader, follower}, 0
        for _ in range(_MAX_DELIVERIES):
            between = [m for m in self.in_flight if {m.sender, m.receiver} == pair]
            if found := next(filter(until, between), None):
                return self.hold([found])[0]
            if between:
                self.deliver(between[0])
                continue
            heartbeats += 1
            if (
                self.role(leader) != "leader"
                or heartbeats > _MAX_HEARTBEATS
                or not self.wait(leader)
            ):
                break
        if self.role(leader) != "leader":
            raise MissedError("a leader stopped leading too early")
        raise MissedError("a leader did not bring a follower up to date")

    def heartbeat(self, leader: int, follower: int) -> Sent:
        """Returns the next AppendEntries or heartbeat of a leader's term to a node, taken."""
        term = self.term(leader)
        return self.exchange(
            leader,
            follower,
            lambda m: m.sender == leader and m.kind in FROM_LEADER and m.fields["term"] == term,
        )

    def acknowledgment(self, leader: int, follower: int, value: int) -> Sent:
        """Replicates a value to a node, and returns the reply that says so, taken."""
        term = self.term(leader)
        return self.exchange(
            leader,
            follower,
            lambda m: (
                m.kind in ("AppendEntriesReply", "InstallSnapshotReply")
                and (m.sender, m.fields.get("term")) == (follower, term)
                and m.fields.get("success", True)
                and self.covers(m.cause, value)
            ),
        )

    def replicate(self, leader: int, followers: Sequence[int], value: int) -> None:
        """Replicates a value to these nodes, and stops as soon as the leader knows."""
        for follower in followers:
            self.deliver(self.acknowledgment(leader, follower, value))

    def commit(self, leader: int, followers: Sequence[int], count: int = 1) -> None:
        """Replicates new values, if there is a log, and then sends one round of heartbeats."""
        if self.has_log:
            self.replicate(leader, followers, self.propose(leader, count))
        self.settle([leader, *followers])
        self.wait(leader)
        self.settle([leader, *followers])


def scripted(
    schedule: Callable[[Script], Outcome | None], step_ms: float = 1.0
) -> Callable[[Program, int, bool], Outcome]:
    """Turns a function that takes a `Script` into the ``play`` of a `Schedule`."""

    def once(program: Program, seed: int, record: bool) -> Outcome:
        script = Script(program, seed, record, step_ms)
        try:
            return schedule(script) or Outcome(script.cluster)
        except ViolationError:
            return Outcome(script.cluster)
        except MissedError as missed:
            return Outcome(script.cluster, missed=str(missed))

    def play(program: Program, seed: int, record: bool) -> Outcome:
        return judged_afterwards(program, record, lambda: once(program, seed, record))

    return play
