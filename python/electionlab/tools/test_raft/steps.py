"""The record of what a program was asked and what it answered."""

from __future__ import annotations

import itertools
from typing import Any

from electionlab.tools.test_raft.spec import BrokenRuleError


class Step:
    """One request to a node's process, and its answer. Treat both as read-only.

    A process cannot be copied, so the steps since its start stand for its state.

    Attributes:
        key: A hash of all requests since the start.
        before: The previous step of the same process, or None if this step starts it.
        node: The node's number, from 1.
        request: The request, as docs/reference/line_protocol.md describes it.
        answer: The validated answer.
        start: The answer to the process's "start", which says what the program offers.
        saved: The program's answer to "save" after this step, if it was asked.
        crash: If the process ended instead of answering, the error's text. Otherwise "".
        is_idle: Whether this timer repeats the last answer, and sends and applies nothing.
    """

    __slots__ = (
        "__weakref__",
        "answer",
        "before",
        "crash",
        "is_idle",
        "key",
        "node",
        "request",
        "saved",
        "start",
    )

    def __init__(
        self,
        key: int,
        before: Step | None,
        node: int,
        request: dict[str, Any],
        answer: dict[str, Any],
        crash: str = "",
    ) -> None:
        self.key, self.before, self.node = key, before, node
        self.request, self.answer, self.crash = request, answer, crash
        self.start: dict[str, Any] = before.start if before else answer
        self.saved: dict[str, Any] | None = None
        self.is_idle = (
            before is not None
            and request["op"] == "timer"
            and (answer is before.answer or answer == before.answer)
            and not (crash or answer.get("send") or answer.get("apply"))
        )

    def stored(self) -> str:
        """Describes what the answer stores, for the debugger."""
        return _outline(self.answer["store"])


def _outline(stored: Any) -> str:
    """Describes a value without the cost of writing out a whole log."""
    if isinstance(stored, dict):
        fields = itertools.islice(stored.items(), 8)
        return ", ".join(f"{name:.20} {_outline(value):.60}" for name, value in fields)
    if isinstance(stored, list):
        return f"of length {len(stored)}"
    return f"{stored:.20}..." if isinstance(stored, str) and stored[20:] else f"{stored!s:.20}"


class History:
    """The steps of all nodes in one run, in their order. Forks share their common past.

    Attributes:
        before: The history without its last step, or None.
        step: The last step.
        length: The number of steps. The judge's messages call a step's number its line.
        latest: Each node's last step.
        broken: The first violation in the run, or None. Nothing is judged after it.
    """

    __slots__ = ("before", "broken", "latest", "length", "step")

    def __init__(self, before: History | None, step: Step) -> None:
        self.before, self.step = before, step
        self.length: int = before.length + 1 if before else 1
        self.latest: dict[int, Step] = {**(before.latest if before else {}), step.node: step}
        self.broken: BrokenRuleError | None = before.broken if before else None

    def steps(self) -> list[Step]:
        """Returns all steps, the earliest first."""
        found = []
        history: History | None = self
        while history is not None:
            found.append(history.step)
            history = history.before
        return found[::-1]
