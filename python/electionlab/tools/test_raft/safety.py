"""Schedules that try to break Raft's safety: directed ones from the museum, and a random walk.

A schedule only leads the program into a situation, and the judge looks at every step. Where a bug
could stay hidden inside a node, the schedule goes on until the node must show it.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Sequence

from electionlab.tools.test_raft.schedule import Schedule
from electionlab.tools.test_raft.script import (
    FROM_LEADER,
    VOTING,
    MissedError,
    Script,
    Sent,
    scripted,
)

#: A random walk ends after so many requests to the program, or so many moves.
_WALK_REQUESTS, _WALK_MOVES = 1500, 120
#: A random walk loses the messages that exceed this number.
_WALK_IN_FLIGHT = 40
#: How often, and at which interval, a node with leader stickiness gets a vote request.
_VOTE_REQUEST_REPEATS, _REPEAT_MS = 30, 40.0


def _shuffled_nodes(script: Script) -> list[int]:
    """Returns the nodes in a random order, because a bug may depend on a node's number."""
    return script.random.sample(script.nodes, len(script.nodes))


def _elect_and_commit(script: Script, leader: int, followers: Sequence[int]) -> None:
    """Elects a leader, and lets it commit a value with these followers."""
    script.elect(leader, followers)
    script.commit(leader, followers)


def _try_to_lead(script: Script, node: int, voters: Sequence[int]) -> None:
    """Lets a node run for election, which shows the end of its log, and commit if it wins."""
    with contextlib.suppress(MissedError):
        _elect_and_commit(script, node, voters)


# --- elections ------------------------------------------------------------------------------------


def _late_votes(script: Script) -> None:
    """The exhibits stale-grants-counted and answers-counted."""
    a, b, c, d, e = _shuffled_nodes(script)
    # One vote in time, and one in each later term. Only votes of different terms add up.
    first, late = script.canvass(a, [b, c])
    script.deliver(first, keep=True)
    script.deliver(first)
    fresh, _ = script.canvass(a, [d, e])
    script.deliver(late)
    script.deliver(fresh)
    # A whole majority arrives when the candidate is in its next term.
    votes = script.canvass(a, [b, c])
    script.campaign([a], [d, e])
    for vote in votes:
        script.deliver(vote)
    script.wait(a)
    # A whole majority arrives when the candidate follows another leader.
    votes = script.canvass(a, [b, c])
    script.elect(b, [d, e])
    script.deliver(script.heartbeat(b, a))
    for vote in votes:
        script.deliver(vote)
    script.wait(a)


def _one_short_of_a_quorum(script: Script) -> None:
    """A node gets time to act on each vote and each copy, before the next one arrives."""
    node, *others = _shuffled_nodes(script)
    *votes, last = script.canvass(node, others)
    for vote in votes:
        script.deliver(vote)
        script.wait(node, 20)
    script.win(node, [last])
    if script.has_log:
        value = script.propose(node)
        for follower in others:
            script.replicate(node, [follower], value)
            script.wait(node, 20)


def _insist_on_vote(script: Script, request: Sent) -> None:
    """Delivers a vote request. A node that may still trust a leader is asked until it times out."""
    for _ in range(_VOTE_REQUEST_REPEATS if script.sticky else 0):
        script.deliver(request, keep=True)
        if script.wait(request.receiver, _REPEAT_MS):
            break
    script.deliver(request)


def _rivals_ask_the_winner(
    script: Script, candidates: list[int], voters: list[int], restarts: bool
) -> None:
    """Two rivals ask a candidate for its vote, before its majority arrives and then after it.

    A candidate's vote for a rival is harmless unless it also leads the term, so it gets the chance.
    The first of the candidates must have the newest log.
    """
    # Some programs give way only to a lower number, or only to a higher one.
    low, node, high = sorted(candidates)
    for leader, has_won in (candidates[0], False), (node, True):
        _elect_and_commit(script, leader, [n for n in (*voters, *candidates) if n != leader])
        votes = script.canvass(node, voters, [low, high])
        first, second = (script.take(rival, node, ["RequestVote"])[-1] for rival in (low, high))
        script.take()
        if has_won:
            script.win(node, votes)
        script.deliver(first)
        if restarts:
            script.restart(node)
        if has_won:
            _insist_on_vote(script, second)
        else:
            script.deliver(second)
            with contextlib.suppress(MissedError):
                script.win(node, votes)
        script.take()


def _two_requests(*events: str, runs_too: bool = False) -> Callable[[Script], None]:
    """Returns a schedule in which a winner and a loser of one term both ask a node for its vote.

    These are the exhibits from double-vote to vote-cleared-on-step-down.

    Args:
        events: What happens to the node: the request of the "winner" or of the "loser", a
            "heartbeat" of the winner, or a "restart".
        runs_too: Whether the node is a candidate of that term itself.
    """

    def contest(script: Script, node: int, winner: int, loser: int, voters: list[int]) -> None:
        if runs_too:
            votes = script.canvass(winner, voters, [loser, node])
        else:
            votes = script.canvass(winner, [*voters, node], [loser])
        requests = {
            "winner": script.take(winner, node, VOTING),
            "loser": script.take(loser, node, VOTING),
        }
        script.take()
        for event in events:
            if event == "restart":
                script.restart(node)
            elif event == "heartbeat":
                script.win(winner, votes)
                script.deliver(script.heartbeat(winner, node))
            else:
                for request in requests[event][-1:]:
                    _insist_on_vote(script, request)
        script.take()

    def schedule(script: Script) -> None:
        node, winner, loser, *voters = _shuffled_nodes(script)
        contest(script, node, winner, loser, voters)
        # Now the node has a log, and its last vote was for the loser.
        _elect_and_commit(script, winner, [*voters, loser, node])
        _elect_and_commit(script, loser, [node, *voters, winner])
        contest(script, node, winner, loser, voters)
        # With pre-votes, a node that lags behind cannot become a candidate.
        if "heartbeat" in events and script.has_log and not (runs_too and script.has_pre_votes):
            # A node that lags behind refuses the winner's no-op, so the loser's log is good enough.
            _elect_and_commit(script, winner, [*voters, loser])
            contest(script, node, winner, loser, voters)
        if runs_too:
            _rivals_ask_the_winner(script, [winner, loser, node], voters, "restart" in events)

    return schedule


def _outdated_candidates(script: Script) -> None:
    """The exhibits no-log-check and length-only-log-check."""
    a, b, c = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c])
    script.propose(a, 4)
    script.take()
    _elect_and_commit(script, b, [c])
    script.take()
    _try_to_lead(script, a, [c])
    # Now a log that ends in the right term, but is too short.
    _elect_and_commit(script, b, [c, a])
    script.commit(b, [c])
    script.take()
    _try_to_lead(script, a, [c])


# --- logs -----------------------------------------------------------------------------------------


def _figure_8(script: Script) -> None:
    """The exhibit commit-old-terms, with three nodes.

    If a leader appends a no-op and sends all entries in one message, it never finds an old entry
    on a majority without its own. Then a missing check of the term has no effect.
    """
    a, b, c = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c])
    # With many entries, a limit on a message's size separates the first one from a no-op.
    old = script.propose(a)
    script.propose(a, script.random.choice([0, 2, 20]))
    script.take()
    script.elect(c, [b])
    script.propose(c)
    script.take()
    script.elect(a, [b])
    try:
        script.replicate(a, [b], old)
    except MissedError:
        # Some leaders repair a log only when they have something new to send.
        script.propose(a)
        script.replicate(a, [b], old)
    script.wait(a)
    script.wait(a)
    script.take()
    _try_to_lead(script, c, [b])
    # Here a majority has the old entry already, and a mere heartbeat tells the new leader.
    _elect_and_commit(script, b, [c])
    script.acknowledgment(b, c, script.propose(b))
    script.take()
    script.elect(c, [b])
    for _ in range(2):
        script.deliver(script.heartbeat(c, b))
        script.settle([c, b])
    script.wait(c)


def _late_append(script: Script) -> None:
    """The exhibit truncate-on-stale-append."""
    a, b, c = _shuffled_nodes(script)
    for what in ("entry", "heartbeat", "copy"):
        _elect_and_commit(script, a, [b, c])
        if what == "heartbeat":
            late = script.heartbeat(a, b)
        else:
            late = script.exchange(a, b, functools.partial(script.covers, value=script.propose(a)))
        value = script.propose(a, 2)
        if what == "copy":
            # The follower then gets the new entries before it can hear that the first is committed.
            script.deliver(late, keep=True)
        script.replicate(a, [b], value)
        script.take()
        script.deliver(late)
        _elect_and_commit(script, b, [c])
        a, b = b, a
    # This one comes when the follower knows of the commit, and must not take it back.
    script.commit(a, [b, c])
    late = script.heartbeat(a, b)
    script.commit(a, [b], 2)
    script.deliver(late)
    script.commit(a, [b])


def _late_reply(script: Script) -> None:
    """The exhibit match-from-log-length."""
    a, b, c = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c])
    for with_entry in (False, True):
        if with_entry:
            replies = [script.acknowledgment(a, b, script.propose(a))]
        else:
            replies = script.hold(script.deliver(script.heartbeat(a, b)))
        script.propose(a, 2)
        for reply in replies:
            script.deliver(reply, keep=True)
            script.deliver(reply)
        script.wait(a)
        script.commit(a, [b, c])


def _reply_of_an_old_term(script: Script) -> None:
    """A leader is elected again, and must forget which entries a follower had acknowledged."""
    a, b, c, d, e = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c, d, e])
    for is_late in script.random.sample([False, True], 2):
        reply = script.acknowledgment(a, b, script.propose(a, 4))
        if not is_late:
            script.deliver(reply)
        script.take(receiver=b)
        script.elect(c, [d, e])
        script.commit(c, [d, e, a])
        script.elect(a, [d, e])
        value = script.propose(a)
        if is_late:
            script.deliver(reply)
        script.replicate(a, [d], value)
        script.wait(a)
        script.commit(a, [b, c, d, e])


def _divergent_logs(script: Script) -> None:
    """The exhibit commit-beyond-new-entries, and a heartbeat that skips the check of the log."""
    a, b, c = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c])
    for new_leader in script.random.sample([False, True], 2):
        script.replicate(a, [b, c], script.propose(a))
        script.propose(a, script.random.choice([2, 5]))
        stale = script.hold([script.heartbeat(a, c)])
        script.take()
        script.elect(b, [c])
        script.deliver(stale[0])
        script.take(receiver=a)
        script.commit(b, [c], 2)
        if new_leader:
            # A new leader assumes that all logs are like its own, so it sends no old entries.
            script.elect(c, [b])
            b, c = c, b
        script.take(receiver=a)
        script.deliver(script.heartbeat(b, a))
        script.wait(a, 50)
        script.commit(b, [a, c])
        # The repaired log must be on the disk.
        if script.may_restart:
            script.restart(a)
        _elect_and_commit(script, a, [b, c])


def _matching_prefix(script: Script) -> None:
    """A follower gets entries that it has, and must not vouch for the stale ones after them.

    A leader with good hints never goes back that far. But once it is elected again, it may take the
    reply to an AppendEntries of its earlier term for a hint.
    """
    a, b, c = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c])
    for commits_first in script.random.sample([False, True], 2):
        # The follower must not know that this entry is committed, or it may skip the message.
        old = script.exchange(a, b, functools.partial(script.covers, value=script.propose(a)))
        script.deliver(old, keep=True)
        script.propose(a)
        script.take()
        script.elect(b, [c])
        script.propose(b, 2)
        script.take()
        script.elect(a, [c])
        # The follower learns the term, but lacks the leader's last entry and keeps its own.
        script.deliver(script.heartbeat(a, b))
        script.take(sender=b)
        replies = script.hold(script.deliver(old))
        if commits_first:
            script.commit(a, [c])
        script.take(receiver=b)
        for reply in replies:
            script.deliver(reply)
        script.commit(a, [b, c])


def _restart_after_append(script: Script) -> None:
    """The exhibit entries-not-persisted, for a follower and for a leader."""
    a, b, c = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c])
    for restarts_leader in script.random.sample([False, True], 2):
        script.replicate(a, [b], script.propose(a))
        script.take()
        a, b = (a, b) if restarts_leader else (b, a)
        script.restart(a)
        script.elect(a, [c])
        script.commit(a, [c, b])


def _far_behind(script: Script) -> None:
    """A follower lacks more entries than a leader is likely to send at once."""
    a, b, c = _shuffled_nodes(script)
    _elect_and_commit(script, a, [b, c])
    script.propose(a, 110)
    script.take()
    script.deliver(script.heartbeat(a, b))
    # A leader that sends one entry at a time may take longer than this schedule waits.
    with contextlib.suppress(MissedError):
        script.commit(a, [b])
        script.take()
        _elect_and_commit(script, b, [c])


# --- snapshots ------------------------------------------------------------------------------------


def _leave_behind(script: Script, a: int, b: int, c: int) -> tuple[list[Sent], Sent | None]:
    """Commits entries without ``c``. Returns its appends and its snapshot, if any, both taken."""
    _elect_and_commit(script, a, [b, c])
    value = script.propose(a, 13)
    script.wait(a)
    appends = script.take(a, c)
    script.replicate(a, [b], value)
    script.commit(a, [b])
    script.take()
    return appends, _snapshot_for(script, a, c, value)


def _snapshot_for(script: Script, leader: int, follower: int, value: int) -> Sent | None:
    """Returns the snapshot for a lagging node, taken, or None if appends bring it the value."""

    def is_repair(m: Sent) -> bool:
        has_caught_up = m.fields.get("success") is True and script.covers(m.cause, value)
        return m.kind == "InstallSnapshot" or has_caught_up

    found = script.exchange(leader, follower, is_repair)
    return found if found.kind == "InstallSnapshot" else None


def _late_snapshot(script: Script) -> None:
    """A follower must keep the entries after a snapshot (Figure 13, step 6), and not go back."""
    a, b, c = _shuffled_nodes(script)
    for what in script.random.sample(["overtaken", "copy", "outdated"], 3):
        appends, snapshot = _leave_behind(script, a, b, c)
        if snapshot is None:
            return
        if what == "overtaken":
            for append in appends:
                script.deliver(append)
        else:
            script.deliver(snapshot, keep=True)
            script.replicate(a, [c], script.propose(a, 2))
        if what == "outdated":
            script.commit(a, [c, b], 11)
        script.take()
        script.deliver(snapshot)
        script.wait(c, 50)
        if script.may_restart and script.random.random() < 0.5:
            script.restart(c)
        script.take()
        _try_to_lead(script, c, [b])
        a, c = (c, a) if script.role(c) == "leader" else (a, c)


def _request_after_snapshot(script: Script) -> None:
    """A snapshot from the winner of a term must not free the vote for the loser."""
    loser, winner, node = _shuffled_nodes(script)
    if _leave_behind(script, loser, winner, node)[1] is None:
        return
    script.wait(winner, 100)  # It may apply entries, and so take its snapshot, only on a timer.
    votes = script.canvass(winner, [node], [loser])
    requests = script.take(loser, node, VOTING)
    script.take()
    script.win(winner, votes)
    if snapshot := _snapshot_for(script, winner, node, script.propose(winner)):
        script.deliver(snapshot)
        script.wait(node, 20)
        for request in requests[-1:]:
            _insist_on_vote(script, request)


def _old_snapshot_reply(script: Script) -> None:
    """The reply to a snapshot reaches a node that has lost that term, and may lead a later one."""
    a, b, c = _shuffled_nodes(script)
    for is_refused in script.random.sample([False, True], 2):
        _, snapshot = _leave_behind(script, a, b, c)
        if snapshot is None:
            return
        replies = [] if is_refused else script.hold(script.deliver(snapshot))
        script.commit(a, [b], 11)
        script.elect(b, [c])
        script.commit(b, [a])
        script.take()
        script.elect(a, [b])
        script.propose(a)
        if is_refused:
            # The request, its sender and the refusal are now of three different terms.
            script.deliver(script.heartbeat(a, c))
            script.hold(script.time_out(c))
            replies = script.hold(script.deliver(snapshot))
        for reply in replies:
            script.deliver(reply)
        script.wait(a)
        if not is_refused:
            script.commit(a, [c, b])


# --- the random walk ------------------------------------------------------------------------------


def _walk(script: Script) -> None:
    """Replaces leaders before they finish their work, and delivers what they left behind."""
    draw, led = script.random, False
    for _ in range(_WALK_MOVES):
        if script.history.length > _WALK_REQUESTS:
            break
        leaders = [node for node in script.nodes if script.role(node) == "leader"]
        led = led or bool(leaders)
        move = draw.random()
        if move < (0.08 if leaders else 0.6):
            _some_election(script)
        elif move < 0.45:
            # Now and then it is a leader that does not know yet that it was replaced.
            _some_replication(script, draw.choice([max(leaders, key=script.term), *leaders]))
        elif move < 0.92:
            _some_late_messages(script)
        else:
            node = draw.choice([*leaders, script.history.step.node, draw.choice(script.nodes)])
            if script.may_restart:
                script.restart(node)
            _some_late_messages(script, node)
        if (excess := len(script.in_flight) - _WALK_IN_FLIGHT) > 0:
            script.hold(draw.sample(script.in_flight, excess))
    if not led:
        raise MissedError("no node became the leader")


def _some_election(script: Script) -> None:
    """Lets one or two nodes time out, and a bare majority talk about it, perhaps not to the end."""
    draw = script.random
    node, *others = _shuffled_nodes(script)
    group = [node, *others[: len(script.nodes) // 2]]
    for _ in range(draw.choice([1, 1, 1, 2])):
        old = script.sent
        for candidate in [*draw.sample(others, draw.choice([0, 0, 1])), node]:
            if script.role(candidate) != "leader":
                script.wait(candidate)
        if draw.random() < 0.4:
            _some_late_messages(script, node)
        is_new = functools.partial(_is_after, old, without=FROM_LEADER)
        # The first limit lets the requests arrive, and leaves the votes in flight.
        script.settle(group, is_new, draw.choice([len(group) - 1, 20, 20]))


def _some_replication(script: Script, leader: int) -> None:
    """Lets a leader get some values and talk to some nodes for a while."""
    draw, nodes = script.random, script.nodes
    if script.has_log:
        script.propose(leader, draw.choice([0, 1, 1, 2]))
    script.wait(leader)
    group = {leader, *draw.sample(nodes, draw.randint(1, len(nodes)))}
    is_recent = functools.partial(_is_after, script.sent - draw.choice([2, 4, 8]) * len(nodes))
    script.settle(group, is_recent, draw.choice([1, 2, 4, 8, 16]))


def _some_late_messages(script: Script, receiver: int | None = None) -> None:
    """Delivers a few messages of any age, and keeps a copy of some."""
    draw = script.random
    for _ in range(draw.randint(1, 4)):
        if messages := script.matching(receiver=receiver):
            script.deliver(draw.choice(messages), keep=draw.random() < 0.2)


def _is_after(number: int, message: Sent, without: Sequence[str] = ()) -> bool:
    return message.number > number and message.kind not in without


# --- the table ------------------------------------------------------------------------------------


def _directed_schedule(
    description: str, nodes: int, schedule: Callable[[Script], None]
) -> Schedule:
    return Schedule(description, nodes, 2, scripted(schedule), needs_log=True)


def _election_schedule(description: str, schedule: Callable[[Script], None]) -> Schedule:
    return Schedule(description, 5, 1, scripted(schedule))


#: Each of these has a situation of its own, which a complete test must reach.
DIRECTED: dict[str, Schedule] = {
    "late-votes": _election_schedule("votes of an old term arrive late or twice", _late_votes),
    "voter-restarts": _election_schedule(
        "a voter restarts between two vote requests", _two_requests("winner", "restart", "loser")
    )._replace(needs_restart=True),
    "candidate-restarts": _election_schedule(
        "a candidate restarts and is asked for its vote",
        _two_requests("restart", "loser", "winner", runs_too=True),
    )._replace(needs_restart=True),
    "request-after-heartbeat": _election_schedule(
        "a voter hears from the leader between two vote requests",
        _two_requests("winner", "heartbeat", "loser"),
    ),
    "request-after-step-down": _election_schedule(
        "a candidate steps down and is asked for its vote",
        _two_requests("heartbeat", "loser", "winner", runs_too=True),
    ),
    "vote-in-known-term": _election_schedule(
        "a node votes in a term that it already knows, and restarts",
        _two_requests("heartbeat", "loser", "restart", "winner"),
    )._replace(needs_restart=True),
    "outdated-candidates": _directed_schedule(
        "a longer but older log asks for votes, and then a shorter one", 3, _outdated_candidates
    ),
    "figure-8": _directed_schedule("an entry of an old term reaches a majority", 3, _figure_8),
    "late-append": _directed_schedule(
        "an AppendEntries arrives after a newer one", 3, _late_append
    ),
    "late-reply": _directed_schedule(
        "a reply arrives after the leader's log has grown", 3, _late_reply
    ),
    "old-reply": _directed_schedule(
        "a leader is elected again after its entries were replaced", 5, _reply_of_an_old_term
    ),
    "divergent-logs": _directed_schedule(
        "a heartbeat reaches a log that differs", 3, _divergent_logs
    ),
    "matching-prefix": _directed_schedule(
        "a reply to an old term makes a leader back up too far", 3, _matching_prefix
    ),
    "restart-after-append": _directed_schedule(
        "a node restarts just after a commit", 3, _restart_after_append
    )._replace(needs_restart=True),
    "far-behind": _directed_schedule("a follower lacks 110 entries", 3, _far_behind)._replace(
        runs=1
    ),
    "late-snapshot": _directed_schedule(
        "an InstallSnapshot arrives after newer entries", 3, _late_snapshot
    ),
    "request-after-snapshot": _directed_schedule(
        "a voter gets a snapshot between two vote requests", 3, _request_after_snapshot
    )._replace(runs=1),
    "old-snapshot-reply": _directed_schedule(
        "the reply to an InstallSnapshot arrives in a later term", 3, _old_snapshot_reply
    ),
    "quorum-4": Schedule(
        "votes and copies arrive one by one", 4, 1, scripted(_one_short_of_a_quorum)
    ),
    "quorum-7": Schedule("the same with seven nodes", 7, 1, scripted(_one_short_of_a_quorum)),
}
SCHEDULES = DIRECTED | {
    "walk-4": Schedule("random timeouts, late messages and restarts", 4, 1, scripted(_walk)),
    "walk-3": Schedule("random timeouts, late messages and restarts", 3, 8, scripted(_walk)),
    "walk-5": Schedule("the same with five nodes", 5, 4, scripted(_walk)),
}
