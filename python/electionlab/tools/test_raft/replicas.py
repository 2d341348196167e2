"""Keeps one process per node, and brings it into any state that it has been in."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import Any

from electionlab import _core
from electionlab._util.untrusted import shown
from electionlab.tools.test_raft.answers import JUDGED_FIELDS, checked_answer
from electionlab.tools.test_raft.process import (
    Begun,
    LimitError,
    Limits,
    Process,
    ProgramError,
    line_of,
)
from electionlab.tools.test_raft.steps import Step

#: How many recent steps are kept although no cluster needs them. Shrinking reuses their answers.
_RECENT_STEPS_KEPT = 20_000
#: How often a program is given to reach an earlier state again.
_REPLAY_ATTEMPTS = 3


class NotRepeatableError(ValueError):
    """Raised when a run cannot go on from an earlier state, because the program now differs."""


class Replicas(_core.StepRecord):
    """Answers requests from the record of earlier steps, and asks the program for new ones.

    The base class has the record. It also asks a process that is in the right state, as long as the
    answer comes at once and is a usual one. This class does all the rest.

    Attributes:
        asked: How many requests the program has answered.
        launched: How many processes have been started.
        deadline: The value of `time.monotonic` after which the program is asked nothing more.
        limits: The limits of the running test, or None. They are checked about once a second, and
            at each long answer.
        election_only: Whether to act as if the program had said that it only elects.
        difference: The first sign that the program does not repeat itself, or "".
    """

    def __init__(self, launch: Callable[[], Process], nodes: int, kinds: tuple[str, ...]) -> None:
        super().__init__(nodes, _RECENT_STEPS_KEPT, JUDGED_FIELDS, kinds)
        self._launch, self._nodes = launch, nodes
        self.launched = 0
        self.limits: Limits | None = None
        self.election_only = False
        self.difference = ""

    def _new_step(
        self, key: int, before: Step | None, node: int, request: dict[str, Any], begun: Begun | None
    ) -> Step:
        """Returns the step that follows ``before`` if the node gets this request.

        Raises:
            ProgramError: The program misbehaves. A crash after its first start is a step instead.
            NotRepeatableError: The program does not reach ``before`` again.
        """
        if not begun and (before is None or self._at.get(node) is not before):
            self._return_to(node, before)
        try:
            answer = self._ask(node, request, begun)
            step = self._at[node] = Step(key, before, node, request, answer)
        except BaseException as error:
            self.close(node)
            first = before is None and request["stored"] is None
            if first or not (isinstance(error, ProgramError) and error.kind == "crash"):
                raise
            last = {"role": "follower", "term": before.answer["term"] if before else 0}
            step = Step(key, before, node, request, last, str(error))
        return step

    def _ask(
        self, node: int, request: dict[str, Any], begun: Begun | None = None
    ) -> dict[str, Any]:
        if time.monotonic() > self.deadline:
            raise LimitError
        if self.limits:
            self.limits.check()
        if node not in self._processes:
            self._processes[node] = self._launch()
            self.launched += 1
        self.asked += 1
        process: Process = self._processes[node]
        answer = process.ask(line_of(request), begun)
        if request["op"] == "save" or not self._is_usual(answer, node):
            try:
                checked_answer(answer, request, node, self._nodes)
            except ProgramError as error:
                raise process.error(error.kind, str(error)) from None
        if self.election_only and request["op"] == "start":
            answer["election_only"] = True
        return answer

    def _return_to(self, node: int, target: Step | None) -> None:
        """Brings the node's process to the state after ``target``, or makes it ready to start."""
        if node not in self._at:
            self.close(node)  # Ctrl-C may have interrupted a request
        try:
            if target is None:
                self._reset(node)
                return
            # Forks that take turns come back to the state that is now left.
            self._save(node)
            if any(self._replay(node, target) for _ in range(_REPLAY_ATTEMPTS)):
                self._save(node)
                return
        except BaseException:
            self.close(node)
            raise
        raise NotRepeatableError(
            f"the program does not repeat itself, so node {node} cannot go on from an earlier "
            f"state: {self.difference}"
        )

    def _reset(self, node: int) -> None:
        left = self._at.pop(node, None)
        if left is None or "restart" not in left.start.get("offers", ()):
            self.close(node)

    def _save(self, node: int) -> None:
        step = self._at.get(node)
        if step and step.saved is None and "save" in step.start.get("offers", ()):
            answer = self._ask(node, {"op": "save"})
            step.saved = None if answer["saved"] is None else answer

    def _replay(self, node: int, target: Step) -> bool:
        """Repeats the steps up to ``target``, and returns whether all answers were the same."""
        path: list[Step] = []
        base: Step | None = target
        while base is not None and base is not self._at.get(node) and base.saved is None:
            path.append(base)
            base = base.before
        if base is None:
            self._reset(node)
        elif base is not self._at.get(node) and base.saved is not None:
            self._ask(node, {"op": "load", "saved": base.saved["saved"]})
        for step in reversed(path):
            again = self._ask(node, step.request)
            self._at[node] = step
            if again != step.answer:
                line, first, second = (
                    shown(line_of(each).decode(), 300)
                    for each in (step.request, step.answer, again)
                )
                self.difference = self.difference or (
                    f"it answered {line} with {first}, and the next time with {second}"
                )
                self.close(node)
                return False
        self._at[node] = target
        return True

    def prints(self, steps: list[Step]) -> list[list[str]]:
        """Repeats one node's steps in new processes, and returns what it prints in each.

        The list ends early if the program answers differently, because that would be another run.
        """
        found: list[list[str]] = []
        with contextlib.suppress(ProgramError, LimitError):
            for step in steps:
                if step.before is None:
                    self.close(step.node)
                if self._ask(step.node, step.request) != step.answer:
                    break
                found.append(self._processes[step.node].take_prints())
        self.close()
        return found

    def close(self, *nodes: int) -> None:
        """Ends the processes of these nodes, or of all. They start again when they are needed."""
        for node in nodes or list(self._processes):
            self._at.pop(node, None)
            if process := self._processes.pop(node, None):
                process.close()
