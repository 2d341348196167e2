"""Defines `Program`, the protocol whose nodes are processes that speak the line protocol."""

from __future__ import annotations

import functools
import os
import random
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.validation import real_number, whole_number
from electionlab.model.user_protocol import UserProtocol
from electionlab.tools.test_raft.judge import CHECKED, NO_CRASH, Judge
from electionlab.tools.test_raft.process import Process, require_processes
from electionlab.tools.test_raft.replicas import Replicas
from electionlab.tools.test_raft.steps import History, Step

if TYPE_CHECKING:
    from typing_extensions import Self

#: The largest cluster. The lab's own Raft with a log has the same limit.
MAX_NODES = 64


def _rule_holds(rule: str, state: Any) -> bool:
    broken = state.history and state.history.broken
    return not broken or broken.rule != rule


@explained
class Program(UserProtocol):
    """A Raft that runs as one process per node and speaks docs/reference/line_protocol.md.

    It works like any other protocol, and Raft's rules of safety are its invariants. A
    crash of a process breaks the invariant "no_crash". Every answer is recorded. To go on from an
    earlier state, a process loads a saved state, or starts again and repeats its requests.

    There are two commands. ``Propose(value=7)`` is a client's request. ``Wait(ms=10_000)`` lets
    time pass at one node alone, until the node sends something or the time is up.

    A program always starts cold, so it ignores ``initial_leader``.

    The program runs with your rights. Its processes end with `close`, at the end of a ``with``
    block, or when this object is no longer used.

    Args:
        command: The program and its arguments, such as ``["python", "my_node.py"]``.
        nodes: The number of nodes, 1 to 64.
        env: Environment variables to add for the program.
        timeout_s: How long the program may take for one answer, in real seconds.
        memory_mb: How much memory each process may use.

    Raises:
        ValueError: An argument is out of range.
    """

    _is_program = True

    name = "program"
    title = "Your own Raft"
    messages = (
        "RequestVote", "RequestVoteReply", "AppendEntries", "AppendEntriesReply", "Heartbeat",
        "HeartbeatReply", "PreVote", "PreVoteReply", "InstallSnapshot", "InstallSnapshotReply",
        "Other",
    )  # fmt: skip
    timers = ("wake-up",)
    commands = ("Propose", "Wait")
    epochs = majority = True
    epoch_word = "term"
    untolerated = ("lost disk",)
    agrees_within_ms = 10_000.0
    invariants = {rule: functools.partial(_rule_holds, rule) for rule in (*CHECKED, NO_CRASH)}  # noqa: RUF012
    message_labels = {  # noqa: RUF012
        "RequestVote": ("vote for me? T{term}", "ask"),
        "RequestVoteReply": "vote: {vote_granted}",
        "AppendEntriesReply": "ok: {success}",
        "AppendEntries": ("append T{term}", "entries"),
        "Heartbeat": ("heartbeat T{term}", "beat"),
        "HeartbeatReply": ("ack", "ack"),
    }
    shown_values = {"applied": "{memory.last_applied}"}  # noqa: RUF012

    def __init__(
        self,
        command: Sequence[str | os.PathLike[str]],
        nodes: int = 3,
        *,
        env: Mapping[str, str] | None = None,
        timeout_s: float = 10.0,
        memory_mb: int = 1000,
    ) -> None:
        words = isinstance(command, (list, tuple)) and len(command) > 0
        if not words or not all(isinstance(word, (str, os.PathLike)) for word in command):
            raise ValueError(
                f"command={command!r}: must be a list of a program and its arguments, such as "
                "['python', 'my_node.py']"
            )
        variables = isinstance(env, Mapping) and all(
            isinstance(text, (str, os.PathLike)) for pair in env.items() for text in pair
        )
        if env is not None and not variables:
            raise ValueError(f"env={env!r}: must be a dict of strings, such as {{'DEBUG': '1'}}")
        super().__init__(whole_number("nodes", nodes, 1, MAX_NODES))
        self.command = [os.fspath(word) for word in command]
        self.env = None if env is None else {name: os.fspath(env[name]) for name in env}
        self.timeout_s = real_number("timeout_s", timeout_s, above=0)
        self.memory_mb = whole_number("memory_mb", memory_mb, 1)
        launch = functools.partial(Process, self.command, self.env, self.timeout_s, self.memory_mb)
        self._replicas = Replicas(launch, self.nodes, self.messages)
        weakref.finalize(self, self._replicas.close)
        #: Whether the schedules of a test may restart a node.
        self.may_restart = True
        #: The cluster that a schedule has made last, for as long as it is in use.
        self.playing: Callable[[], Any] = lambda: None
        #: Whether each step is judged as it happens. Otherwise the invariants always hold.
        self.judges_at_once = True
        #: Whether a harmless violation breaks an invariant too.
        self.strict = True
        #: The last history that was judged, with its judge.
        self._judges: dict[History | None, Judge] = {}

    def __init_subclass__(cls) -> None:
        raise TypeError("Program has no handlers or invariants to override; change the program")

    def close(self) -> None:
        """Ends the processes. They start again if a cluster needs a new answer."""
        self._replicas.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _for_node(self, options: Mapping[str, Any]) -> UserProtocol:
        raise ValueError(f"options={options!r}: must be left out, because the nodes are all alike")

    def _settings(self) -> dict[str, Any]:
        return {"command": self.command, "nodes": self.nodes, "env": self.env}

    def __reduce__(self) -> tuple[Any, ...]:
        options = {"timeout_s": self.timeout_s, "memory_mb": self.memory_mb, **self._settings()}
        return functools.partial(type(self), **options), (), {"_resource": self._resource}

    def random_command(self, random: random.Random) -> tuple[str, dict[str, Any]]:
        """Returns a proposal for a soak test."""
        return "Propose", {"value": random.randint(1, 999_999)}

    # --- what the handlers in cpp/bindings/program.cpp call ---

    def _start_request(
        self, node: int, now_ms: float, seed: int, stored: Step | None
    ) -> dict[str, Any]:
        require_processes()
        return {
            "op": "start",
            "now_ms": now_ms,
            "node": node,
            "nodes": self.nodes,
            "seed": random.Random(seed + node).getrandbits(31),
            "stored": stored.answer["store"] if stored else None,
        }

    def _judge_last_step(self, history: History) -> None:
        """Sets the violation of a new history."""
        history.broken = history.broken or self._judge(history).broken

    def _judge(self, history: History) -> Judge:
        """Returns a judge that has read a run, up to its first violation."""
        # Taking the judge out is atomic, so clusters on several threads need no lock.
        judge = self._judges.pop(history, None)
        if judge is None and (judge := self._judges.pop(history.before, None)):
            judge.read([history.step])
        elif judge is None:
            judge = Judge(self.nodes, strict=self.strict).read(history.steps())
        self._judges = {history: judge}
        return judge
