"""Bully with a student's answer to an Election message (Garcia-Molina 1982, in textbook form).

The leader has crashed, and no other node does. So there are no heartbeats, and a node that has got
an Ok needs no second timeout.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any

from electionlab import actions
from electionlab.checker.counterexample import CheckedState
from electionlab.checker.search import Bounds, Timing
from electionlab.exercises import Judgement, forms, right, wrong
from electionlab.exercises.rules import mistake_in, no_mistake, once_per_input, worst_run
from electionlab.model.user_protocol import Message, NodeContext, UserProtocol

_CRASHED_NODE, _WINNER = 4, 3
_DELAY_MS, _ANSWER_TIMEOUT_MS = (10, 20), 50


@dataclasses.dataclass(frozen=True)
class Node:
    """What the student's function sees of a node. The methods record what it asks for."""

    number: int
    electing: bool
    _calls: list[tuple[str, int]] = dataclasses.field(default_factory=list, repr=False)

    def send_ok(self, receiver: int) -> None:
        """Sends Ok to another node."""
        if forms.node(_CRASHED_NODE)(receiver) == self.number:
            raise ValueError("a node cannot send Ok to itself")
        self._calls.append(("send_ok", int(receiver)))

    def start_election(self) -> None:
        """Sends Election to all higher nodes, and leads if none of them answers in time."""
        self._calls.append(("start_election", 0))

    def become_leader(self) -> None:
        """Leads at once, and sends Coordinator to all lower nodes."""
        self._calls.append(("become_leader", 0))


class YourBully(UserProtocol):
    """Bully, in which ``handler`` reacts to each Election message."""

    name = "bully_with_your_rule"
    title = "Bully with your answer"
    messages = ("Election", "Ok", "Coordinator")
    timers = ("answer",)
    commands = ("Notice",)

    def __init__(self, handler: Callable[[Node, int], Any]) -> None:
        self.message_labels = {
            "Election": "Election",
            "Ok": ("Ok", "yes"),
            "Coordinator": ("Coordinator", "lead"),
        }
        super().__init__(_CRASHED_NODE)

        def decide(number: int, electing: bool, sender: int) -> list[tuple[str, int]]:
            node = Node(number, electing)
            handler(node, sender)
            return node._calls

        self._decide = once_per_input(decide)

    def memory(self, node: int) -> dict[str, Any]:
        """Returns the state of a node that still follows the crashed leader."""
        return {"leader": _CRASHED_NODE, "electing": False, "mistake": ""}

    def view(self, ctx: NodeContext) -> tuple[str, int | None, int]:
        """Returns the role and the leader."""
        if ctx.memory["electing"] or ctx.node == _CRASHED_NODE:
            return "candidate" if ctx.memory["electing"] else "follower", None, 0
        leader = ctx.memory["leader"]
        return "leader" if leader == ctx.node else "follower", leader, 0

    def on_command(self, ctx: NodeContext, command: Message) -> None:
        """Notices the crash. This is a command, because a node may also never notice."""
        if ctx.memory["leader"] == _CRASHED_NODE and not ctx.memory["electing"]:
            ctx.note("notices the crash")
            _start_election(ctx)

    def on_timer(self, ctx: NodeContext, timer: str) -> None:
        """Leads, because no higher node has answered."""
        ctx.note("gets no Ok in time")
        _become_leader(ctx)

    def on_message(self, ctx: NodeContext, sender: int, message: Message) -> None:
        """Handles Election with the student's function, and the other messages as Bully does."""
        if ctx.node == _CRASHED_NODE:
            return
        if message.kind == "Election":
            self._on_election(ctx, sender)
        elif message.kind == "Coordinator":
            ctx.note(f"gets Coordinator from node {sender} and follows it")
            ctx.memory.update(leader=sender, electing=False)
            ctx.cancel_timer("answer")
        else:
            ctx.note(f"gets an Ok from node {sender}")
            ctx.cancel_timer("answer")

    def _on_election(self, ctx: NodeContext, sender: int) -> None:
        calls = self._decide(ctx.node, ctx.memory["electing"], sender)
        ctx.note(f"gets Election from node {sender}")
        if not calls:
            ctx.note("ignores it")
        for call, receiver in calls:
            if call == "send_ok":
                ctx.note(f"sends Ok to node {receiver}")
                ctx.send(receiver, "Ok")
            elif call == "become_leader":
                _become_leader(ctx)
            else:
                if ctx.memory["electing"]:
                    ctx.memory["mistake"] = (
                        f"node {ctx.node} starts an election while it is already holding one. If "
                        "every node does that, the number of messages doubles with each node"
                    )
                _start_election(ctx)


def _start_election(ctx: NodeContext) -> None:
    ctx.note("starts an election")
    ctx.memory["electing"] = True
    for higher in range(ctx.node + 1, _CRASHED_NODE + 1):
        ctx.send(higher, "Election")
    ctx.set_timer("answer", _ANSWER_TIMEOUT_MS)


def _become_leader(ctx: NodeContext) -> None:
    ctx.note("becomes the leader")
    ctx.memory.update(leader=ctx.node, electing=False)
    ctx.cancel_timer("answer")
    for lower in range(1, ctx.node):
        ctx.send(lower, "Coordinator")


def _one_leader(state: CheckedState) -> bool:
    return len(state.leaders) < 2


def _election_ends_well(state: CheckedState) -> bool:
    """Whether the election is still going on, has not begun, or has ended with the right leader."""
    if state.messages or any(node["timers"] for node in state.nodes):
        return True
    return {node["leader"] for node in state.nodes[:_WINNER]} in (
        {_CRASHED_NODE},
        {_WINNER},
    )


def _only_the_highest_leads(state: CheckedState) -> bool:
    return set(state.leaders) <= {_WINNER}


def judge(handler: Callable[[Node, int], Any]) -> Judgement:
    """Model-checks Bully with a student's answer to Election."""
    protocol = YourBully(handler)
    run, states = worst_run(
        protocol,
        harm={"one_leader": _one_leader, "ends_well": _election_ends_well},
        rules={"one_election": no_mistake, "highest": _only_the_highest_leads},
        timing=Timing(tick_ms=10, one_way_delay_ms=_DELAY_MS),
        commands=[actions.command(node, "Notice") for node in range(1, _CRASHED_NODE)],
        bounds=Bounds(),
    )
    if run is None:
        return right(
            f"the checker tried every order of events after the crash of node {_CRASHED_NODE} of "
            f"{_CRASHED_NODE}, with delays of {_DELAY_MS[0]} or {_DELAY_MS[1]} ms and any nodes "
            f"noticing at any time ({states:,} states). Only node {_WINNER} ever led, "
            "and every election ended with all nodes following it."
        )
    last = run.states[-1]
    why = {
        "one_leader": f"nodes {' and '.join(map(str, last.leaders))} both lead",
        "ends_well": f"nothing more happens, and node {_WINNER} is the highest live node but "
        + ("is not followed by all" if _WINNER in last.leaders else "does not lead"),
        "highest": f"a lower node becomes the leader, although node {_WINNER} is alive",
        "one_election": mistake_in(last),
    }[run.name]
    # The checker cannot begin with a crashed node, so the node was only silent. Show it as crashed.
    steps = [step for step in run.steps if step.get("message", {}).get("receiver") != _CRASHED_NODE]
    shown = run._with_steps(protocol, [{"step": "crash", "node": _CRASHED_NODE}, *steps])
    return wrong(f"{why}. This is the shortest such run.", shown)
