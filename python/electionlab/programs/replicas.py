"""Keeps one process per node, and brings it into any state that it has been in."""

from __future__ import annotations

import collections
import math
import time
import weakref
from collections.abc import Callable
from typing import Any

from electionlab._util.untrusted import shown
from electionlab.programs.answers import checked_answer, quick_check
from electionlab.programs.process import Process, ProgramError, line_of
from electionlab.programs.steps import Step

#: How many recent steps are kept although no cluster needs them. Shrinking reuses their answers.
_RECENT = 20_000
#: How often a program is given to reach an earlier state again.
_ATTEMPTS = 3
#: A step's key is the Karp-Rabin fingerprint of its requests, modulo this random prime.
_PRIME = 3_020_429_741_292_301_427
#: How many validated answers are kept, and how many bytes each may have. Most answers are repeats.
_KNOWN_ANSWERS, _KNOWN_BYTES = 2000, 1000
_USUAL_REQUESTS = ("message", "timer", "propose")


class NotRepeatableError(ValueError):
    """Raised when a run cannot go on from an earlier state, because the program now differs."""


class OutOfTimeError(Exception):
    """Raised for a request after `Replicas.deadline`."""


class Replicas:
    """Answers requests from the record of earlier steps, and asks the program for new ones.

    Attributes:
        asked: How many requests the program has answered.
        launched: How many processes have been started.
        deadline: The value of `time.monotonic` after which the program is asked nothing more.
        election_only: Whether to act as if the program had said that it only elects.
        difference: The first sign that the program does not repeat itself, or "".
    """

    def __init__(self, launch: Callable[[], Process], nodes: int) -> None:
        self._launch, self._nodes = launch, nodes
        # A WeakValueDictionary costs several times as much for each step.
        self._steps: dict[int, weakref.ref[Step]] = {}
        self._sweep_at = 2 * _RECENT
        self._answers: dict[tuple[int, str, bytes], dict[str, Any]] = {}
        self._recent: collections.deque[Step] = collections.deque(maxlen=_RECENT)
        self._processes: dict[int, Process] = {}
        #: The step after which each node's process is.
        self._at: dict[int, Step] = {}
        self.asked = self.launched = 0
        self.deadline = math.inf
        self.election_only = False
        self.difference = ""

    def named(self, key: int) -> Step | None:
        """Returns the step that a node's state names, or None for the key 0."""
        if not key:
            return None
        if (step := self._steps[key]()) is None:
            raise KeyError(key)
        return step

    def step(self, node: int, before: Step | None, request: dict[str, Any]) -> Step:
        """Returns the step that follows ``before`` if the node gets this request.

        Raises:
            ProgramError: The program misbehaves. A crash after its first start is a step instead.
            NotRepeatableError: The program does not reach ``before`` again.
        """
        line = line_of(request)
        earlier = before.key << 8 * len(line) if before else 0
        key = (earlier + int.from_bytes(line, "big")) % _PRIME
        step = self._steps[key]() if key in self._steps else None
        if step is None:
            if before is None or self._at.get(node) is not before:
                self._return_to(node, before)
            try:
                answer = self._ask(node, request, line)
                step = self._at[node] = Step(key, before, node, request, answer)
            except BaseException as error:
                self.close(node)
                first = before is None and request["stored"] is None
                if first or not (isinstance(error, ProgramError) and error.kind == "crash"):
                    raise
                last = {"role": "follower", "term": before.answer["term"] if before else 0}
                step = Step(key, before, node, request, last, str(error))
            self._steps[key] = weakref.ref(step)
            if len(self._steps) > self._sweep_at:
                self._sweep()
        self._recent.append(step)
        return step

    def forget(self) -> None:
        """Drops the steps that no cluster needs. Keeping them slows the garbage collector."""
        self._recent.clear()
        self._sweep()

    def _sweep(self) -> None:
        self._steps = {key: alive for key, alive in self._steps.items() if alive()}
        self._sweep_at = 2 * max(_RECENT, len(self._steps))

    def _ask(self, node: int, request: dict[str, Any], line: bytes = b"") -> dict[str, Any]:
        if time.monotonic() > self.deadline:
            raise OutOfTimeError
        if node not in self._processes:
            self._processes[node] = self._launch()
            self.launched += 1
        self.asked += 1
        process = self._processes[node]
        output = process.exchange(line or line_of(request))
        key = node, request["op"], output
        if (answer := self._answers.get(key)) is None:
            answer = self._validated(process, output, node, request)
            if len(self._answers) >= _KNOWN_ANSWERS:
                self._answers.clear()
            if len(output) <= _KNOWN_BYTES and request["op"] != "start":
                self._answers[key] = answer
        return answer

    def _validated(
        self, process: Process, output: bytes, node: int, request: dict[str, Any]
    ) -> dict[str, Any]:
        answer = process.parsed(output)
        if request["op"] in _USUAL_REQUESTS and quick_check(node, self._nodes)(answer):
            return answer
        try:
            checked_answer(answer, request, node, self._nodes)
        except ProgramError as error:
            raise process.error(error.kind, str(error)) from None
        if self.election_only and request["op"] == "start":
            answer["election_only"] = True
        return answer

    def _return_to(self, node: int, target: Step | None) -> None:
        """Brings the node's process to the state after ``target``, or makes it ready to start."""
        try:
            if target is None:
                self._reset(node)
                return
            # Forks that take turns come back to the state that is now left.
            self._save(node)
            if any(self._replay(node, target) for _ in range(_ATTEMPTS)):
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

    def close(self, *nodes: int) -> None:
        """Ends the processes of these nodes, or of all. They start again when they are needed."""
        for node in nodes or list(self._processes):
            self._at.pop(node, None)
            if process := self._processes.pop(node, None):
                process.close()
