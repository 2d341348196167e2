"""Small protocols in Python for the tests of the checker."""

from __future__ import annotations

from typing import Any

import electionlab as el


class MiniRaft(el.UserProtocol):
    """Raft's election. With ``forgets_vote``, a restarted node may vote twice in one term."""

    messages = ("Ask", "Grant", "Beat")
    timers = ("election", "beat")
    epochs = True
    majority = True

    def __init__(self, nodes: Any, forgets_vote: bool = False) -> None:
        super().__init__(nodes)
        self.forgets_vote = forgets_vote

    def disk(self, node: Any) -> Any:
        return {"term": 0, "vote": None}

    def memory(self, node: Any) -> Any:
        return {"role": "follower", "leader": None, "votes": set(), "vote": None}

    def view(self, ctx: Any) -> Any:
        return ctx.memory["role"], ctx.memory["leader"], ctx.disk["term"]

    def on_start(self, ctx: Any) -> None:
        if not self.forgets_vote:
            ctx.memory["vote"] = ctx.disk["vote"]
        ctx.set_timer("election", (150, 300))

    def vote(self, ctx: Any, node: Any) -> None:
        ctx.memory["vote"] = ctx.disk["vote"] = node
        ctx.persist()
        ctx.set_timer("election", (150, 300))

    def on_timer(self, ctx: Any, timer: str) -> None:
        if timer == "beat":
            ctx.broadcast("Beat", term=ctx.disk["term"])
            ctx.set_timer("beat", 50)
            return
        ctx.disk["term"] += 1
        self.vote(ctx, ctx.node)
        ctx.memory.update(role="candidate", leader=None, votes={ctx.node})
        ctx.broadcast("Ask", term=ctx.disk["term"], candidate=ctx.node)

    def on_message(self, ctx: Any, sender: Any, message: Any) -> None:
        if message.term > ctx.disk["term"]:
            ctx.disk["term"] = message.term
            self.vote(ctx, None)
            ctx.memory.update(role="follower", leader=None)
            ctx.cancel_timer("beat")
        if message.term < ctx.disk["term"]:
            return
        if message.kind == "Ask" and ctx.memory["vote"] in (None, sender):
            self.vote(ctx, sender)
            ctx.send(sender, "Grant", term=message.term)
        elif message.kind == "Grant" and ctx.memory["role"] == "candidate":
            ctx.memory["votes"].add(sender)
            if len(ctx.memory["votes"]) >= ctx.quorum:
                ctx.memory.update(role="leader", leader=ctx.node)
                ctx.cancel_timer("election")
                self.on_timer(ctx, "beat")
        elif message.kind == "Beat":
            ctx.memory.update(role="follower", leader=sender)
            ctx.set_timer("election", (150, 300))


class Stamps(el.UserProtocol):
    """Sends clock readings and counts them forever. The lowest node leads once it has heard one."""

    messages = ("Stamp",)
    timers = ("stamp",)

    def memory(self, node: Any) -> Any:
        return {"heard_ms": None, "count": 0}

    def view(self, ctx: Any) -> Any:
        leads = ctx.memory["count"] > 0 and ctx.node < min(ctx.peers)
        return ("leader", ctx.node, 0) if leads else ("follower", None, 0)

    def on_start(self, ctx: Any) -> None:
        ctx.set_timer("stamp", 20)

    def on_timer(self, ctx: Any, timer: str) -> None:
        ctx.broadcast("Stamp", at_ms=ctx.clock_ms)
        ctx.set_timer("stamp", 20)

    def on_message(self, ctx: Any, sender: Any, message: Any) -> None:
        ctx.memory.update(heard_ms=message.at_ms, count=ctx.memory["count"] + 1)
