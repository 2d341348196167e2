"""A resource with a student's fencing check (Kleppmann, How to do distributed locking, 2016).

The lease passes from node to node, and node n holds it with the token n. No node learns that its
lease has ended, and a write may be delayed for any time.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from electionlab.checker.search import Bounds
from electionlab.exercises import Judgement, right, wrong
from electionlab.exercises.rules import mistake_in, no_mistake, once_per_input, search
from electionlab.model.user_protocol import Message, NodeContext, UserProtocol

_NODES, _WRITES = 3, 2
_MANAGER, _RESOURCE = 4, 5


class YourResource(UserProtocol):
    """Three leaders in turn, and a resource at which ``accepts`` decides on each write."""

    name = "resource_with_your_rule"
    title = "A resource with your fencing check"
    messages = ("Lease", "Write", "WriteReply")
    timers = ("expiry", "job")

    def __init__(self, accepts: Callable[[int, dict[Any, Any]], bool]) -> None:
        self.services = {"manager": 1, "resource": 1}
        self.message_labels = {
            "Lease": ("lease {token}", "lead"),
            "Write": ("write {token}", "entries"),
            "WriteReply": "{answer}",
        }
        self.shown_values = {"token": "{memory.token}"}
        super().__init__(_NODES)

        def decide(tokens: list[int]) -> bool:
            # The student's dictionary may hold anything, so it is rebuilt instead of being stored.
            memory: dict[Any, Any] = {}
            return [accepts(token, memory) for token in tokens][-1]

        self._accepts_last = once_per_input(decide)

    def memory(self, node: int) -> dict[str, Any]:
        """Returns the first state of a node, the manager or the resource.

        The resource's ``token`` is the highest of the ``tokens`` that have reached it.
        """
        token = 1 if node in (1, _MANAGER) else None
        return {"token": token, "tokens": [], "writes": 0, "mistake": ""}

    def view(self, ctx: NodeContext) -> tuple[str, int | None, int]:
        """Returns the role and the leader."""
        if ctx.node > _NODES:
            return "service", None, 0
        return ("leader", ctx.node, 0) if ctx.memory["token"] else ("follower", None, 0)

    def on_start(self, ctx: NodeContext) -> None:
        """Gives node 1 the lease."""
        if ctx.node == _MANAGER:
            ctx.set_timer("expiry", 100)
        elif ctx.node == 1:
            ctx.set_timer("job", 10)

    def on_timer(self, ctx: NodeContext, timer: str) -> None:
        """Passes the expired lease on to the next node, or lets node 1 write for the first time."""
        if timer == "job":
            _send_write(ctx)
            return
        token = ctx.memory["token"] = ctx.memory["token"] + 1
        ctx.note(f"lets the lease expire and gives it to node {token}")
        ctx.send(token, "Lease", token=token)
        if token < _NODES:
            ctx.set_timer("expiry", 100)

    def on_message(self, ctx: NodeContext, sender: int, message: Message) -> None:
        """Writes after getting the lease or a reply, and lets the resource judge each write."""
        if message.kind == "Write":
            self._on_write(ctx, sender, message.token)
        elif ctx.memory["writes"] < _WRITES:
            ctx.note("gets the lease" if message.kind == "Lease" else "gets the reply")
            _send_write(ctx)

    def _on_write(self, ctx: NodeContext, sender: int, token: int) -> None:
        tokens = ctx.memory["tokens"]
        highest = max(tokens, default=0)
        tokens.append(token)
        ctx.memory["token"] = max(tokens)
        accepted = self._accepts_last(tokens)
        after = f" after seeing token {highest}" if highest else ""
        ctx.note(f"{'accepts' if accepted else 'refuses'} the write with token {token}{after}")
        if accepted and token < highest:
            ctx.memory["mistake"] = f"the resource accepts token {token} after token {highest}"
        elif not accepted and token >= highest:
            ctx.memory["mistake"] = f"the resource refuses token {token} but has seen no higher one"
        ctx.send(sender, "WriteReply", accepted=accepted, answer="ok" if accepted else "refused")


def _send_write(ctx: NodeContext) -> None:
    ctx.note(f"sends a write with token {ctx.node}")
    ctx.memory.update(token=ctx.node, writes=ctx.memory["writes"] + 1)
    ctx.send(_RESOURCE, "Write", token=ctx.node)


def judge(accepts: Callable[[int, dict[Any, Any]], bool]) -> Judgement:
    """Model-checks a resource with a student's fencing check."""
    result = search(YourResource(accepts), {"fencing": no_mistake}, bounds=Bounds())
    if run := result.counterexample:
        return wrong(f"{mistake_in(run.states[-1])}. This is the shortest such run.", run)
    assert result.proved
    return right(
        f"the checker tried every order of events for {_NODES} leaders that write {_WRITES} times "
        f"each ({result.states:,} states). The resource refused all stale writes and no others."
    )
