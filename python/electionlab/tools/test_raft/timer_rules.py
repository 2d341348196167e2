"""Directed runs that check when a node times out, and that it grants the votes that it should.

The lab cannot see a program's timer, and a single timeout proves nothing because it is random. So
a node gets the same kind of message again and again, and the lab watches whether it times out at
all. A rule counts as broken only if several independent trials all agree.
"""

from __future__ import annotations

import contextlib
import math
import weakref
from collections.abc import Callable
from typing import NamedTuple

from electionlab.tools.test_raft.program import Program
from electionlab.tools.test_raft.schedule import Outcome, Schedule, Stall
from electionlab.tools.test_raft.script import (
    FROM_LEADER,
    LONG_MS,
    VOTING,
    MissedError,
    Script,
    Sent,
    ViolationError,
    scripted,
)
from electionlab.tools.test_raft.shrinking import without_leftovers

RULES = {
    "heartbeat_resets_timer": (
        "Every AppendEntries from the current leader resets the election timer, even if the logs "
        "do not match."
    ),
    "grant_resets_timer": "A node that grants a vote resets its election timer.",
    "refusal_keeps_timer": "A vote request that a node refuses does not reset its election timer.",
    "stale_append_keeps_timer": (
        "An AppendEntries of an earlier term does not reset the election timer."
    ),
    "follower_times_out": "A follower that hears from nobody starts an election.",
    "leader_sends_heartbeats": "A leader sends heartbeats even if no client proposes anything.",
    "candidate_retries": "A candidate whose election has no winner starts another one.",
    "vote_free_in_new_term": "A node's vote in one term does not bind it in a later term.",
    "vote_for_current_log": (
        "A node that has not voted in a term grants its vote to a candidate whose log is at least "
        "as up to date as its own."
    ),
}

#: How many trials must all fail.
_TRIALS = 8
#: How many vote requests, each of a new term, a voter must refuse.
_REFUSALS = 12
#: How often a schedule tries to reach its situation.
_ATTEMPTS = 24


class Timeouts(NamedTuple):
    """The shortest and the longest of a few election timeouts that a program has shown."""

    shortest_ms: float
    longest_ms: float


_measured_timeouts: weakref.WeakKeyDictionary[Program, Timeouts] = weakref.WeakKeyDictionary()


def timeouts(program: Program) -> Timeouts:
    """Measures how long followers wait after a heartbeat, once for each program."""
    if program not in _measured_timeouts:
        samples: list[float] = []
        # The seeds are fixed, so that a run does not depend on which runs came before it.
        for seed in range(-(-6 // (program.nodes - 1))):
            # It is recorded, because no schedule could replay it if the program misbehaves here.
            script = Script(program, seed, record=True, step_ms=0)
            leader, *followers = script.nodes
            # Other runs report what goes wrong here. Without a leader, the first timeout serves.
            with contextlib.suppress(MissedError, ViolationError):
                script.elect(leader, followers)
                for follower in followers:
                    script.deliver(script.heartbeat(leader, follower))
            with contextlib.suppress(ViolationError):
                samples += filter(None, (_silence_ms(script, node) for node in followers))
            if not samples:
                break
        samples = [max(sample, 50.0) for sample in samples] or [1000.0]
        _measured_timeouts[program] = Timeouts(min(samples), max(samples))
    return _measured_timeouts[program]


def _wait(script: Script, node: int, ms: float) -> list[Sent]:
    """Waits for whole milliseconds, because the page of a failure shows the number."""
    return script.wait(node, max(0, round(ms)))


def _silence_ms(script: Script, node: int, ms: float = 3 * LONG_MS) -> float | None:
    """Returns after how long a node sends anything new, or None if not within ``ms``."""
    began_ms, term = script.clock_ms(node), script.term(node)

    def is_left_over(message: Sent) -> bool:
        # A node may retry the calls of an election or a leadership that is over.
        is_call = message.kind in ("RequestVote", *FROM_LEADER)
        return message.kind.endswith("Reply") or (is_call and message.fields["term"] <= term)

    sent = _wait(script, node, ms)
    while sent and all(map(is_left_over, sent)):
        sent = _wait(script, node, began_ms + ms - script.clock_ms(node))
    return script.clock_ms(node) - began_ms if sent else None


def _stall_outcome(script: Script, rule: str, sentence: str, *steps: str) -> Outcome:
    return Outcome(script.cluster, Stall(rule, sentence, steps))


def _feed_messages(
    script: Script, node: int, give: Callable[[], object], ms: float
) -> tuple[int, bool]:
    """Gives a node a message every `_gap_ms`. Returns how many, and whether it has timed out."""
    gap_ms = _gap_ms(script)
    for count in range(1, int(ms / gap_ms) + 2):
        give()
        if _silence_ms(script, node, gap_ms) is not None:
            return count, True
    return count, False


def _gap_ms(script: Script) -> float:
    """Returns an interval that is far below any election timeout, but at least one tick."""
    shortest_ms, longest_ms = _timeouts(script)
    tick_ms = script.cluster.node(1)["tick_ms"] or 0
    gap_ms = max(shortest_ms / 8, longest_ms / 40, tick_ms)
    return math.ceil(gap_ms // tick_ms * tick_ms if tick_ms else gap_ms)


def _timeouts(script: Script) -> Timeouts:
    program = script.cluster.protocol
    assert isinstance(program, Program)
    return timeouts(program)


def _take_vote_request(script: Script, candidate: int, voter: int) -> Sent:
    """Returns a candidate's last vote request to a voter, taken."""
    if not (requests := script.take(candidate, voter, ["RequestVote"])):
        raise MissedError("a candidate did not ask all nodes for their votes at once")
    return requests[-1]


def _ask_for_vote(script: Script, candidate: int, voter: int) -> bool:
    """Returns whether a voter grants a request of a term that is new to it. The reply is lost."""
    script.campaign([candidate], [voter])
    return _gets_vote(script, candidate, voter)


def _gets_vote(script: Script, candidate: int, voter: int) -> bool:
    """Delivers a candidate's request, and returns whether it is granted. The reply is lost."""
    if not script.deliver(_take_vote_request(script, candidate, voter)):
        script.wait(voter, 50)  # a handler may sleep before it replies
    return _is_granted(script.take(voter, kinds=VOTING))


def _is_granted(replies: list[Sent]) -> bool:
    return any(reply.fields.get("vote_granted") for reply in replies)


# --- messages that must reset the timer ---


def _must_wait(
    script: Script, rule: str, give: Callable[[], object], setting: str, what: str
) -> Outcome | None:
    """Checks that node 3 does not time out while it gets these messages."""
    count, timed_out = _feed_messages(script, 3, give, 2 * _timeouts(script).longest_ms)
    if not timed_out or not script.matching(3, kinds=["RequestVote", "PreVote"]):
        return None
    every = f"every {_gap_ms(script):.0f} ms"
    return _stall_outcome(
        script,
        rule,
        f"node 3 starts an election although it {what} {every}",
        setting,
        f"Node 3 {what} {every}.",
        f"After {count} of them, it asks for votes. The same happened in all {_TRIALS} trials.",
    )


def _heartbeats(script: Script) -> Outcome | None:
    script.elect(1, [2])

    def give() -> None:
        script.deliver(script.heartbeat(1, 3))
        script.settle(script.nodes)

    setting = f"Node 1 leads term {script.term(1)}."
    return _must_wait(script, "heartbeat_resets_timer", give, setting, "gets a heartbeat")


def _mismatches(script: Script) -> Outcome | None:
    script.elect(1, [2])
    script.replicate(1, [2], script.propose(1))
    script.take(receiver=3)
    script.elect(2, [1, 3])

    def give() -> None:
        script.deliver(script.heartbeat(2, 3))
        # The leader never learns of the mismatch, so it cannot repair it.
        script.take(sender=3)
        script.settle([1, 2])

    setting = (
        f"Node 2 leads term {script.term(2)}. Node 3 lacks an entry, and its replies are lost."
    )
    what = "gets an AppendEntries that does not match its log"
    return _must_wait(script, "heartbeat_resets_timer", give, setting, what)


def _grants(script: Script) -> Outcome | None:
    def give() -> None:
        if not _ask_for_vote(script, 1, 3):
            raise MissedError("a node did not grant votes in quick succession")

    setting = "Node 1 runs for election in one term after another, and the replies are lost."
    return _must_wait(script, "grant_resets_timer", give, setting, "grants a vote")


def _late_grant(script: Script) -> Outcome | None:
    """Separates the grant from the change of term, at which many programs reset the timer too."""
    (shortest_ms, pause_ms), seen_ms = _timeouts(script), 0.0
    for attempt in range(_ATTEMPTS):
        script.campaign([3], [2])
        stale = _take_vote_request(script, 3, 1)
        script.campaign([1], [2, 3])
        for reply in script.deliver(stale):
            script.deliver(reply)
        if script.term(3) != script.term(1):
            raise MissedError("a node did not learn a new term from a reply to its vote request")
        if (silence_ms := _silence_ms(script, 3, pause_ms)) is None:
            break
        # The pause shrinks slowly, so that the grant comes just before a timeout.
        seen_ms = max(seen_ms, silence_ms)
        pause_ms += ((0.9 - attempt / 50) * seen_ms - pause_ms) / 4
    else:
        raise MissedError("a node kept timing out before it could be asked for its vote")
    term = script.term(3)
    setting = f"Node 3 is a candidate, and learns of the later term {term} from a reply."
    if not (replies := script.deliver(_take_vote_request(script, 1, 3))):
        raise MissedError("a node did not answer a vote request at once")
    if not _is_granted(replies):
        return _stall_outcome(
            script,
            "vote_free_in_new_term",
            f"node 3 does not vote for node 1 in term {term}, although it has not voted in it",
            setting,
            f"Node 1 asks for its vote in term {term}, and both logs are empty.",
            f"It gets no vote. The same happened in all {_TRIALS} trials.",
        )
    silence_ms = _silence_ms(script, 3, 0.6 * shortest_ms)
    if silence_ms is None or not script.matching(3, kinds=["RequestVote", "PreVote"]):
        return None
    return _stall_outcome(
        script,
        "grant_resets_timer",
        f"node 3 starts an election only {silence_ms:.0f} ms after it has granted a vote",
        setting,
        f"It grants its vote to node 1 {pause_ms:,.0f} ms later.",
        f"After another {silence_ms:.0f} ms, it asks for votes. After a heartbeat, it waited at "
        f"least {shortest_ms:,.0f} ms.",
        f"It timed out this early in all {_TRIALS} trials.",
    )


# --- messages that must not reset the timer ---


def _must_time_out(
    script: Script, rule: str, message: Sent, setting: str, what: str
) -> Outcome | None:
    """Checks that node 3 times out although it gets copies of this message."""

    def give() -> None:
        script.deliver(message, keep=True)
        script.take(sender=3)

    fed_ms = 6 * _timeouts(script).longest_ms
    if _feed_messages(script, 3, give, fed_ms)[1]:
        return None
    # The messages are to blame only if the node times out soon after they stop.
    if (silence_ms := _silence_ms(script, 3)) is None:
        sentence = f"node 3 starts no election in {3 * LONG_MS / 1000:.0f} s without any message"
        return _stall_outcome(
            script, "follower_times_out", sentence, setting, "Then node 3 is cut off."
        )
    if silence_ms > fed_ms / 2:
        raise MissedError("a node's timeout after a vote is much longer than after a heartbeat")
    return _stall_outcome(
        script,
        rule,
        f"node 3 never times out as long as it {what}",
        setting,
        f"Every {_gap_ms(script):.0f} ms, node 3 {what}. It hears nothing else.",
        f"It starts no election in {fed_ms:,.0f} ms. The same happened in all {_TRIALS} trials.",
        f"The messages stop, and it times out {silence_ms:,.0f} ms later.",
    )


def _refusals(script: Script) -> Outcome | None:
    # Both requests have one term, because many correct programs reset the timer at a new term.
    script.campaign([1, 2], [3])
    first, second = (_take_vote_request(script, node, 3) for node in (1, 2))
    if not _is_granted(script.deliver(first)):
        raise MissedError("a candidate did not get the votes that it deserved")
    setting = f"Nodes 1 and 2 are candidates in term {script.term(1)}. Node 3 votes for node 1."
    what = "refuses a vote request of node 2"
    return _must_time_out(script, "refusal_keeps_timer", second, setting, what)


def _stale_appends(script: Script) -> Outcome | None:
    script.elect(1, [2])
    stale, term = script.heartbeat(1, 3), script.term(1)
    _ask_for_vote(script, 2, 3)
    if script.term(3) <= term:
        raise MissedError("a node did not take the term of a vote request")
    setting = f"Node 1 leads term {term}. A vote request brings node 3 into term {script.term(3)}."
    what = f"gets a heartbeat of the old term {term}"
    return _must_time_out(script, "stale_append_keeps_timer", stale, setting, what)


def _split_vote(script: Script) -> Outcome | None:
    script.campaign([1, 2], [3])
    term, began_ms = script.term(1), script.clock_ms(1)
    # A candidate may wait for its lost calls to fail, or back off.
    patience_ms = 20 * _timeouts(script).longest_ms + LONG_MS
    while (left_ms := began_ms + patience_ms - script.clock_ms(1)) > 0:
        script.settle([1, 2])
        script.take()
        if not (sent := _wait(script, 1, left_ms)):
            break
        if script.term(1) > term or any(m.kind not in (*VOTING, *FROM_LEADER) for m in sent):
            return None
    return _stall_outcome(
        script,
        "candidate_retries",
        f"node 1 starts no new election in {patience_ms / 1000:.0f} s after a split vote",
        f"Nodes 1 and 2 are candidates in term {term}, and node 3 does not answer.",
        "They refuse each other's requests, so nobody can win this term.",
        f"After {patience_ms / 1000:.0f} s, node 1 is still in term {term}.",
    )


# --- what a leader must do without proposals ---


def _second_term(script: Script) -> Outcome | None:
    script.elect(1, [2, 3])
    script.settle(script.nodes)
    script.elect(2, [3, 1])
    script.settle(script.nodes)
    # The leader's loop gets time to notice that it has been deposed.
    _wait(script, 1, _timeouts(script).shortest_ms / 2)
    script.elect(1, [3, 2])
    for _ in range(3):
        script.settle(script.nodes)
        if not script.wait(1, 3 * LONG_MS) and script.role(1) == "leader":
            return _stall_outcome(
                script,
                "leader_sends_heartbeats",
                f"node 1 leads term {script.term(1)}, but stops sending heartbeats",
                "Node 1 leads, and then node 2 does.",
                f"Node 1 is elected again in term {script.term(1)}, and gets no proposal.",
                f"It sends nothing for {3 * LONG_MS / 1000:.0f} s.",
            )
    return None


def _idle_repair(script: Script) -> Outcome | None:
    script.elect(1, [2])
    script.replicate(1, [2], value := script.propose(1))
    script.take(receiver=3)
    script.elect(2, [1, 3])
    try:
        script.acknowledgment(2, 3, value)
    except MissedError:
        if script.role(2) != "leader":
            raise
        # The next proposal may still repair the log, so this is no stall.
        warning = "a new leader does not repair a follower's log while no client proposes anything"
        return Outcome(script.cluster, warning=warning)
    return None


# --- votes that must be granted ---


def _must_grant(
    script: Script,
    rule: str,
    candidate: int,
    voter: int,
    setting: str,
    why: str,
    ask: Callable[[Script, int, int], bool] = _ask_for_vote,
) -> Outcome | None:
    """Checks that a voter grants a vote at last. It may refuse while it still trusts a leader."""
    refusals = 0
    for _ in range(_ATTEMPTS):
        # A refused pre-vote ends the attempt, and does not count.
        with contextlib.suppress(MissedError):
            if ask(script, candidate, voter):
                return None
            refusals += 1
        if refusals == _REFUSALS:
            return _stall_outcome(
                script,
                rule,
                f"node {voter} never votes for node {candidate}, although {why}",
                setting,
                f"Node {candidate} asks node {voter} in {refusals} new terms, and gets no vote.",
            )
        script.depose(voter, [candidate])
        _wait(script, voter, _timeouts(script).longest_ms / 3)
    raise MissedError("a node did not become a candidate of a new term")


def _new_term(script: Script) -> Outcome | None:
    setting, why = "All nodes have just started.", "both logs are empty"
    if refused := _must_grant(script, "vote_for_current_log", 1, 3, setting, why):
        return refused
    setting = f"Node 3 votes for node 1 in term {script.term(3)}, and the reply is lost."
    why = "its vote for node 1 was in an earlier term"
    return _must_grant(script, "vote_free_in_new_term", 2, 3, setting, why)


def _equal_logs(script: Script) -> Outcome | None:
    script.elect(1, [2])
    script.commit(1, [2, 3], count=2)
    setting = "Node 1 leads, replicates two values to all nodes, and is then cut off."
    return _must_grant(script, "vote_for_current_log", 2, 3, setting, "their logs are equal")


def _shorter_but_later(script: Script) -> Outcome | None:
    script.elect(1, [2])
    script.propose(1, 4)
    script.take()
    script.elect(2, [3])
    script.replicate(2, [3], script.propose(2))
    script.take()
    setting = (
        f"Node 1 appends four values in term {script.term(1)}, which reach nobody. Node 2 wins "
        f"term {script.term(2)}, and replicates one value to node 3."
    )
    why = "node 3's shorter log ends in a later term"
    return _must_grant(script, "vote_for_current_log", 3, 1, setting, why)


def _vote_after_refusal(script: Script) -> Outcome | None:
    """Needs five nodes, because the outdated node 3 gets pre-votes only from nodes 4 and 5."""
    script.elect(1, [2, 3])
    script.replicate(1, [2], script.propose(1))
    script.take()

    def ask(script: Script, candidate: int, voter: int) -> bool:
        script.campaign([3, candidate], [voter, 4, 5])
        # A vote for node 3 is another mistake, which the schedules for safety find.
        return _gets_vote(script, 3, voter) or _gets_vote(script, candidate, voter)

    setting = (
        "Node 1 leads, and replicates a value only to node 2. In each later term, the outdated "
        "node 3 asks node 1 first, and is refused."
    )
    why = "their logs are equal and node 3 did not get the vote"
    return _must_grant(script, "vote_for_current_log", 2, 1, setting, why, ask)


def _schedule(
    description: str,
    trial: Callable[[Script], Outcome | None],
    *,
    nodes: int = 3,
    trials: int = _TRIALS,
    needs_log: bool = False,
) -> Schedule:
    """Returns a schedule that reports a stall only if all trials end in one."""

    def play(program: Program, seed: int, record: bool) -> Outcome:
        # The steps take just enough time to be told apart in a diagram.
        play_trial = scripted(trial, step_ms=min(1.0, timeouts(program).shortest_ms / 500))
        for number in range(trials):
            outcome = play_trial(program, (seed * trials + number) % 2**63, record)
            if outcome.stall is None:
                return outcome
        return outcome._replace(cluster=without_leftovers(outcome.cluster)) if record else outcome

    return Schedule(description, nodes, 1, play, needs_log)


SCHEDULES = {
    "heartbeats": _schedule("a follower that keeps getting heartbeats", _heartbeats),
    "split-vote": _schedule("an election that nobody can win", _split_vote, trials=1),
    "new-term": _schedule("a vote request after a vote in an earlier term", _new_term, trials=1),
    "second-term": _schedule(
        "an idle leader that is elected a second time", _second_term, trials=1
    ),
    "granted-votes": _schedule("a follower that keeps granting votes", _grants),
    "late-grant": _schedule("a vote request just before a timeout, in a known term", _late_grant),
    "refused-votes": _schedule("a follower that keeps refusing votes", _refusals),
    "stale-heartbeats": _schedule("a follower that hears only a deposed leader", _stale_appends),
    "mismatched-heartbeats": _schedule(
        "a follower whose log does not match the heartbeats", _mismatches, needs_log=True
    ),
    "idle-repair": _schedule(
        "a follower that lags behind an idle leader", _idle_repair, trials=1, needs_log=True
    ),
    "equal-logs": _schedule(
        "a candidate whose log equals the voter's", _equal_logs, trials=1, needs_log=True
    ),
    "shorter-log": _schedule(
        "a candidate with a shorter but later log", _shorter_but_later, trials=1, needs_log=True
    ),
    "vote-after-refusal": _schedule(
        "an outdated candidate and then a current one, in the same term",
        _vote_after_refusal,
        nodes=5,
        trials=1,
        needs_log=True,
    ),
}
