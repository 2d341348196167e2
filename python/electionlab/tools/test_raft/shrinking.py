"""Shortens a run in which a program breaks a rule of safety."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from electionlab.checker import shrinking
from electionlab.checker.counterexample import STEP_MS, take
from electionlab.cluster.cluster import Cluster
from electionlab.tools.test_raft.process import LimitError, ProgramError
from electionlab.tools.test_raft.replicas import NotRepeatableError, Replicas
from electionlab.tools.test_raft.steps import History, Step
from electionlab.tools.test_raft.story import changes, is_idle

#: The work that each pass of shrinking may do, in replayed steps. It is counted instead of timed,
#: so that the result does not depend on the machine.
WORK = 200_000
#: What a request to the program and the start of a process count as.
_REQUEST_COST, _LAUNCH_COST = 2, 300
#: Longer than any election timeout.
_WAIT_MS = 10_000
_REPLY_FIELDS = ("kind", "term", "vote_granted", "success", "match_index")

Move = dict[str, Any]


def work_limit(replicas: Replicas) -> Callable[[int], bool]:
    """Returns a function that is told of replayed steps, and says whether more work is allowed."""

    def done() -> int:
        return _REQUEST_COST * replicas.asked + _LAUNCH_COST * replicas.launched

    left = WORK + done()

    def go_on(steps: int) -> bool:
        nonlocal left
        left -= steps
        return done() < left

    return go_on


def histories(cluster: Cluster) -> list[History | None]:
    """Returns the history of a recorded run after each of its events, from event 0."""
    past, found = cluster.fork(), []
    for event in range(cluster.event_count + 1):
        past.seek(event)
        found.append(past.history)
    return found


class _OutOfWorkError(Exception):
    pass


class _Trials(shrinking.Trials):
    """Trials that remember the last success, because they may be stopped at any time."""

    errors = (NotRepeatableError,)

    def __init__(self, original: Cluster, replicas: Replicas) -> None:
        self._broken = original.history.broken
        super().__init__(shrinking.by_hand(original, record=False), lambda: self._is_broken)
        self.go_on = work_limit(replicas)
        self.best: list[Move] | None = None
        #: Keeps the answers of the best run in the record.
        self.history: History | None = None

    def _is_broken(self, cluster: Cluster) -> bool:
        broken = cluster.history and cluster.history.broken
        if type(broken) is type(self._broken) and broken.rule == self._broken.rule:
            self.history = cluster.history
            return True
        return False

    def violating(self, steps: Sequence[Move]) -> list[Move] | None:
        # Each delivery searches the messages in flight, which pile up in a long run. And each
        # proposal may store and send the whole log.
        proposals = sum(move.get("command") == "Propose" for move in steps)
        if not self.go_on(len(steps) + len(steps) ** 2 // 500 + max(0, proposals - 20) ** 2):
            raise _OutOfWorkError
        try:
            taken = super().violating(steps)
        except NotRepeatableError:
            return None
        self.best = self.best if taken is None else taken
        return taken


def _moves(cluster: Cluster) -> list[tuple[Move, list[Step]]]:
    """Returns the moves of a run up to its violation, each with the program's steps in it."""
    after = histories(cluster)
    found = []
    for move in shrinking.steps_of(cluster):
        first, history = after[move["event"] - 1], after[move["event"]]
        if first and first.broken:
            break
        steps: list[Step] = []
        length = first.length if first else 0
        while history and history.length > length and move["step"] != "duplicate":
            steps.insert(0, history.step)
            history = history.before
        found.append((move, steps))
    return found


def _drop_routine_moves(moves: list[tuple[Move, list[Step]]]) -> list[tuple[Move, list[Step]]]:
    """Drops the heartbeats and repeated replies on which nothing seems to depend."""
    replies: dict[tuple[int, int], Any] = {}
    matters = []
    for move, steps in moves:
        is_new = move["step"] not in ("deliver", "fire") and move.get("command") != "Wait"
        for step in steps:
            message = step.request.get("message")
            if message and message["kind"].endswith("Reply"):
                link = step.request["from"], step.node
                content = [message.get(name) for name in _REPLY_FIELDS]
                is_new |= replies.get(link) != content
                replies[link] = content
            is_new |= changes(step)
        matters.append(is_new)
    wanted: list[tuple[int, int, Any]] = []
    kept: list[tuple[Move, list[Step]]] = []
    for (move, steps), is_needed in reversed(list(zip(moves, matters, strict=True))):
        sent = [(s.node, m["to"], m["message"]) for s in steps for m in s.answer.get("send", ())]
        others = [message for message in wanted if message not in sent]
        if is_needed or not kept or len(others) < len(wanted):
            kept.append((move, steps))
            got = [s for s in steps if s.request["op"] == "message"]
            wanted = others + [(s.request["from"], s.node, s.request["message"]) for s in got]
    return kept[::-1]


def _with_waits(moves: list[tuple[Move, list[Step]]]) -> list[Move]:
    """Drops idle timers and turns the others into Wait commands, so that times do not matter."""
    found = []
    for move, steps in moves:
        if move["step"] != "fire":
            found.append(move)
        elif not all(map(is_idle, steps)):
            wait = {"step": "command", "node": move["node"], "command": "Wait"}
            found.append(wait | {"fields": {"ms": _WAIT_MS}})
    return _space_evenly(found)


def _space_evenly(moves: list[Move]) -> list[Move]:
    return [move | {"at_ms": STEP_MS * number} for number, move in enumerate(moves, 1)]


def _with_fewer_ticks(moves: list[tuple[Move, list[Step]]]) -> list[Move]:
    """Keeps only the last of a node's idle timers in a row, which makes up for the others."""
    kept = []
    next_is_timer: dict[int, bool] = {}
    for move, steps in reversed(moves):
        is_timer = move["step"] == "fire"
        if not (is_timer and next_is_timer.get(move["node"]) and all(map(is_idle, steps))):
            kept.append(move)
        next_is_timer[move["node"]] = is_timer
    return kept[::-1]


def _starting_versions(cluster: Cluster) -> Iterator[list[Move]]:
    """Yields versions of a run from which to shrink, from the simplest to the most faithful."""
    moves = _moves(cluster)
    yield _with_waits(_drop_routine_moves(moves))
    yield _with_waits(moves)
    yield _with_fewer_ticks(moves)
    yield [move for move, _ in moves]


def _remove_stretches(
    moves: list[Move], fails: Callable[[list[Move]], list[Move] | None]
) -> list[Move]:
    """Removes ever shorter stretches of moves, from the last to the first, until each is needed.

    A trial may have to start every process again. `shrinking.ddmin` needs several times as many,
    because it goes back to the first move after each success.
    """
    size = 4 ** max(0, (len(moves).bit_length() - 3) // 2)
    while True:
        before = len(moves)
        for end in range(before, 0, -size):
            if end <= len(moves):
                moves = fails(moves[: max(0, end - size)] + moves[end:]) or moves
        if size == 1 and len(moves) == before:
            return moves
        size = max(1, size // 4)


def shrunk(cluster: Cluster, replicas: Replicas) -> tuple[Cluster, bool]:
    """Returns a shorter recorded run that breaks the same rule, and whether shrinking finished.

    If no replay breaks the rule, it returns the given run, up to its violation.
    """
    trials, finished = _Trials(cluster, replicas), False
    # A hang in a trial is another bug, and each further one would cost the whole timeout.
    with contextlib.suppress(_OutOfWorkError, LimitError, ProgramError):
        if any(trials.violating(moves) is not None for moves in _starting_versions(cluster)):
            with contextlib.suppress(_OutOfWorkError):
                shrinking.ddmin(trials.best or [], trials.violating)
            # Without one proposal, all later appends change. The first pass then delivers the
            # oldest similar message, which suits a late one but is often one that was lost.
            trials.go_on, trials.newest = work_limit(replicas), True
            trials.violating(_space_evenly(_remove_stretches(trials.best or [], trials.violating)))
            finished = True
    if trials.best is None:
        past = cluster.fork()
        past.seek(next(e for e, h in enumerate(histories(cluster)) if h and h.broken))
        return past, False
    return _replay_moves(shrinking.by_hand(cluster, record=True), trials.best), finished


def without_leftovers(cluster: Cluster) -> Cluster:
    """Returns the recorded run of a `Script` again, but drops the messages that never arrive."""
    return _replay_moves(shrinking.by_hand(cluster, record=True), shrinking.steps_of(cluster))


def _replay_moves(start: Cluster, moves: list[Move]) -> Cluster:
    """Replays the moves. It drops the messages that never arrive, which would fill the pictures."""

    def replay(keep: set[int] | None) -> Cluster:
        cluster = start.fork()
        for move in moves:
            for event in cluster.pending if keep is not None else ():
                if event.kind == "message" and event.message not in (keep or ()):
                    cluster.drop(event)
            cluster.run(until=move["at_ms"])
            take(cluster, move)
        return cluster

    trace = replay(None).trace
    rows = map(trace._row, range(len(trace)))
    return replay({row["message"] for row in rows if row["kind"] == "deliver"})
