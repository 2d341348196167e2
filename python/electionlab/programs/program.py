"""Defines `Program`, the protocol whose nodes are processes that speak the line protocol."""

from __future__ import annotations

import functools
import itertools
import os
import random
import threading
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.validation import above_zero, milliseconds, whole_number
from electionlab.conformance.rules import BrokenRuleError
from electionlab.conformance.spec import MAX_SERVERS
from electionlab.model.user_protocol import Message, NodeContext, UserProtocol
from electionlab.programs.judge import CHECKED, Judge
from electionlab.programs.process import Process, require_processes
from electionlab.programs.replicas import Replicas
from electionlab.programs.steps import History, Step

if TYPE_CHECKING:
    from typing_extensions import Self

#: The name of the invariant that a program breaks by crashing.
NO_CRASH = "no_crash"
#: The interval of the ticks for a program that asks for neither ticks nor a wake-up.
_TICK_MS = 10.0
#: Time must pass between two timers, even if a program keeps asking for a wake-up in the past.
_SHORTEST_SLEEP_MS = 1.0
#: The longest timer that the engine takes. Some programs write a huge time for "never".
_LONGEST_SLEEP_MS = 1e9
_SHOWN = ("last_log_index", "commit_index")


def _holds(rule: str, state: Any) -> bool:
    broken = state.history and state.history.broken
    return not broken or broken.rule != rule


@explained
class Program(UserProtocol):
    """A Raft that runs as one process per node and speaks docs/reference/line_protocol.md.

    It works like any other protocol, and the rules of `electionlab.conform` are its invariants. A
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
    invariants = {rule: functools.partial(_holds, rule) for rule in (*CHECKED, NO_CRASH)}  # noqa: RUF012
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
        super().__init__(whole_number("nodes", nodes, 1, MAX_SERVERS))
        self.command = [os.fspath(word) for word in command]
        self.env = None if env is None else {name: os.fspath(env[name]) for name in env}
        self.timeout_s = above_zero("timeout_s", timeout_s)
        self.memory_mb = whole_number("memory_mb", memory_mb, 1)
        launch = functools.partial(Process, self.command, self.env, self.timeout_s, self.memory_mb)
        self._replicas = Replicas(launch, self.nodes)
        weakref.finalize(self, self._replicas.close)
        #: Clusters on several threads share the processes and the judge.
        self._lock = threading.Lock()
        #: Whether the schedules of a test may restart a node.
        self.may_restart = True
        #: The cluster that a schedule has made last, for as long as it is in use.
        self.playing: Callable[[], Any] = lambda: None
        self._judge = Judge(self.nodes)
        #: The history that the judge has read.
        self._judged: History | None = None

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

    # --- a node's state and handlers ---

    def disk(self, node: int) -> dict[str, Any]:
        """Returns the disk, whose ``stored`` is the key of the step that last stored something."""
        return {"content": "", "stored": 0}

    def memory(self, node: int) -> dict[str, Any]:
        """Returns what the lab knows of a process. ``clock_ms`` is the program's own time."""
        return {
            "role": "follower", "term": 0, "leader": None, "last_applied": 0, "clock_ms": 0.0,
            "ahead_ms": 0.0, "wake_ms": None, "tick_ms": None, "step": 0,
        }  # fmt: skip

    def view(self, ctx: NodeContext) -> tuple[str, int | None, int]:
        """Returns the role, leader and term of the program's last answer."""
        return ctx.memory["role"], ctx.memory["leader"], ctx.memory["term"]

    def on_start(self, ctx: NodeContext) -> None:
        """Starts the program with what it has stored."""
        require_processes()
        stored = self._replicas.named(ctx.disk["stored"])
        ctx.memory["clock_ms"] = _rounded(ctx.clock_ms)
        self._ask(ctx, {
            "op": "start", "now_ms": ctx.memory["clock_ms"], "node": ctx.node, "nodes": ctx.members,
            "seed": ctx.random.getrandbits(31),
            "stored": stored.answer["store"] if stored else None,
        })  # fmt: skip
        self._set_timer(ctx)

    def on_message(self, ctx: NodeContext, sender: int, message: Message) -> None:
        """Passes a message to the program."""
        body = {"kind": message.kind, **message.fields}
        self._input(ctx, {"op": "message", "now_ms": _now(ctx), "from": sender, "message": body})

    def on_command(self, ctx: NodeContext, command: Message) -> None:
        """Passes a proposal to the program, or lets time pass for it alone."""
        if command.kind == "Propose":
            value = whole_number("value", command.value, 1)
            self._input(ctx, {"op": "propose", "now_ms": _now(ctx), "value": value})
            return
        memory = ctx.memory
        end_ms = round(_now(ctx) + milliseconds("ms", command.ms), 3)
        while (due_ms := memory["wake_ms"]) is not None and due_ms <= end_ms:
            if self._wake(ctx).get("send"):
                break
        else:
            memory["clock_ms"] = memory["clock_ms"] if memory["tick_ms"] else end_ms
        memory["ahead_ms"] = memory["clock_ms"] - ctx.clock_ms
        self._set_timer(ctx)

    def on_timer(self, ctx: NodeContext, timer: str) -> None:
        """Wakes the program. After a late timer, ticks follow until the program sends something."""
        memory, now_ms = ctx.memory, ctx.clock_ms + ctx.memory["ahead_ms"]
        _now(ctx)
        while not self._wake(ctx).get("send"):
            if not memory["tick_ms"] or memory["wake_ms"] is None or memory["wake_ms"] > now_ms:
                break
        # An early timer moves the program's clock ahead, and missed ticks are not made up for.
        if memory["clock_ms"] > now_ms or now_ms - memory["clock_ms"] > (memory["tick_ms"] or 1):
            memory["ahead_ms"] = memory["clock_ms"] - ctx.clock_ms
        self._set_timer(ctx)

    def random_command(self, random: random.Random) -> tuple[str, dict[str, Any]]:
        """Returns a proposal for a soak test."""
        return "Propose", {"value": random.randint(1, 999_999)}

    def _input(self, ctx: NodeContext, request: dict[str, Any]) -> None:
        wake_ms = ctx.memory["wake_ms"]
        self._ask(ctx, request)
        if ctx.memory["wake_ms"] != wake_ms:
            self._set_timer(ctx)

    def _wake(self, ctx: NodeContext) -> dict[str, Any]:
        memory = ctx.memory
        now_ms = memory["clock_ms"] = max(memory["clock_ms"], memory["wake_ms"])
        tick_ms = memory["tick_ms"]
        memory["wake_ms"] = _rounded(now_ms + tick_ms) if tick_ms else None
        return self._ask(ctx, {"op": "timer", "now_ms": now_ms})

    def _set_timer(self, ctx: NodeContext) -> None:
        memory = ctx.memory
        if memory["wake_ms"] is None:
            ctx.cancel_timer("wake-up")
        else:
            after_ms = memory["wake_ms"] - memory["ahead_ms"] - ctx.clock_ms
            after_ms = min(max(0.0, after_ms), _LONGEST_SLEEP_MS)
            # This runs after every tick, and ctx.set_timer would validate the time again.
            ctx._timers.append((0, 0, (after_ms, after_ms)))

    def _ask(self, ctx: NodeContext, request: dict[str, Any]) -> dict[str, Any]:
        """Gets the program's answer to a request, and does what the answer says."""
        memory = ctx.memory
        before = self._replicas.named(memory["step"])
        if before and before.crash:
            return {}
        with self._lock:
            step = self._replicas.step(ctx.node, before, request)
        answer, now_ms = step.answer, request["now_ms"]
        memory["step"] = step.key
        if step.is_idle and memory["tick_ms"] and "store" not in answer:
            return answer
        if step.crash:
            memory.update(role="follower", leader=None, wake_ms=None)
            ctx.note(step.crash.partition("\n")[0])
            return {}
        if before is None and ("tick_ms" in answer or "wake_ms" not in answer):
            memory["tick_ms"] = answer.get("tick_ms", _TICK_MS)
            memory["wake_ms"] = _rounded(now_ms + memory["tick_ms"])
        if not memory["tick_ms"] and "wake_ms" in answer:
            wake_ms = answer["wake_ms"]
            is_past = wake_ms is not None and wake_ms <= now_ms and wake_ms != memory["wake_ms"]
            memory["wake_ms"] = now_ms + _SHORTEST_SLEEP_MS if is_past else wake_ms
        memory["leader"] = _leader(step, memory)
        memory["role"], memory["term"] = answer["role"], answer["term"]
        for name in _SHOWN:
            if name in answer:
                memory[name] = answer[name]
        if "store" in answer:
            ctx.disk.update(content=_outline(answer["store"]), stored=step.key)
            ctx.persist()
        for sent in answer.get("send", ()):
            fields, kinds = dict(sent["message"]), self.messages
            kind = fields.pop("kind") if fields["kind"] in kinds else "Other"
            # ctx.send would validate and copy the message again.
            ctx._sends.append((sent["to"], kinds.index(kind), fields))
        for entry in answer.get("apply", ()):
            memory["last_applied"] = entry["index"]
            ctx.note(f"applies {entry.get('value')!r:.40} at index {entry['index']}")
        return answer

    # --- the judge ---

    def update_history(self, history: History | None, node: Any) -> History | None:
        """Adds a node's new steps to the history of the run, and judges them."""
        memory = node["memory"]
        latest = history.latest.get(node["node"]) if history else None
        step = self._replicas.named(memory["step"]) if memory else None
        new = []
        while step is not None and step is not latest:
            new.append(step)
            step = step.before
        for step in reversed(new):
            history = History(history, step)
            if history.broken is None:
                with self._lock:
                    history.broken = self._judge_last_step(history)
        return history

    def _broken_invariants(self, nodes: tuple[Any, ...], has_history: bool, history: Any) -> int:
        # Nearly always nothing is broken, and then the rules need not be asked one by one.
        if has_history and not (history and history.broken):
            return 0
        return super()._broken_invariants(nodes, has_history, history)

    def _judge_last_step(self, history: History) -> BrokenRuleError | None:
        step, judged, self._judged = history.step, self._judged, history
        if step.crash:
            return BrokenRuleError(NO_CRASH, "crashes").by(str(step.node), history.length)
        if history.before is None or judged is not history.before:
            self._judge = Judge(self.nodes)
            for earlier in history.steps()[:-1]:
                self._judge.add(earlier)
        try:
            self._judge.add(step)
        except BrokenRuleError as broken:
            return broken.with_traceback(None)
        return None


def _now(ctx: NodeContext) -> float:
    """Advances the program's clock to the node's, unless it moves only in ticks, and returns it."""
    memory = ctx.memory
    if not memory["tick_ms"]:
        memory["clock_ms"] = max(memory["clock_ms"], _rounded(ctx.clock_ms + memory["ahead_ms"]))
    return float(memory["clock_ms"])


def _rounded(ms: float) -> float:
    """Rounds to microseconds. ``round(ms, 3)`` goes through decimal digits, which is slow."""
    return (ms * 1000.0 + 0.5) // 1.0 / 1000.0


def _outline(stored: Any) -> str:
    """Describes a stored value for the debugger, without the cost of writing out a whole log."""
    if isinstance(stored, dict):
        fields = itertools.islice(stored.items(), 8)
        return ", ".join(f"{name:.20} {_outline(value):.60}" for name, value in fields)
    if isinstance(stored, list):
        return f"of length {len(stored)}"
    return f"{stored:.20}..." if isinstance(stored, str) and stored[20:] else f"{stored!s:.20}"


def _leader(step: Step, memory: dict[str, Any]) -> Any:
    """Returns whom a node follows. If the program does not say, its messages tell."""
    answer, message = step.answer, step.request.get("message", {})
    if answer["role"] != "follower":
        return step.node if answer["role"] == "leader" else None
    if "leader" in answer:
        return answer["leader"]
    from_leader = message and message["kind"] in ("AppendEntries", "Heartbeat", "InstallSnapshot")
    if from_leader and message.get("term") == answer["term"]:
        return step.request["from"]
    return (
        memory["leader"]
        if (memory["role"], memory["term"]) == ("follower", answer["term"])
        else None
    )
