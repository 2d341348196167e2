"""Raft's election with a student's vote handler (Ongaro and Ousterhout 2014, Figure 2).

All logs are equal, and there are no heartbeats and no crashes.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any

from electionlab.checker.counterexample import CheckedState
from electionlab.checker.search import Bounds
from electionlab.exercises import Judgement, forms, right, wrong
from electionlab.exercises.rules import mistake_in, no_mistake, once_per_input, worst_run
from electionlab.model.user_protocol import Message, NodeContext, UserProtocol

_NODES = 3
#: How often each node may run for election, which keeps the search finite.
_ELECTIONS = {1: 2, 2: 1, 3: 1}


# With slots, a misspelt attribute raises an error instead of being stored.
@dataclasses.dataclass(slots=True)
class Node:
    """What the student's function sees of a node."""

    term: int
    voted_for: int | None


class YourRaft(UserProtocol):
    """Raft's election, in which ``handler`` decides on each request for a vote."""

    name = "raft_with_your_rule"
    title = "Raft with your vote handler"
    messages = ("RequestVote", "RequestVoteReply")
    timers = ("election",)
    majority = True

    def __init__(self, handler: Callable[[Node, int, int], bool]) -> None:
        self.message_labels = {"RequestVote": "vote? {term}", "RequestVoteReply": "{answer}"}
        self.shown_values = {"term": "{memory.term}", "voted for": "{memory.voted_for}"}
        super().__init__(_NODES)

        def decide(own_term: int, voted_for: int | None, candidate: int, term: int) -> Any:
            node = Node(own_term, voted_for)
            granted = handler(node, candidate, term)
            try:
                vote = None if node.voted_for is None else forms.node(_NODES)(node.voted_for)
                return granted, forms.whole()(node.term), vote
            except ValueError as error:
                raise forms.CodeError(f"your function leaves {node}, and {error}") from None

        self._decide = once_per_input(decide)

    def memory(self, node: int) -> dict[str, Any]:
        """Returns a follower's state.

        The student's function may get ``term`` and ``voted_for`` wrong. So ``newest`` keeps the
        newest term that the node has really seen, and ``gave`` whom it really voted for in it.
        """
        state = {"role": "follower", "term": 0, "voted_for": None, "votes": 0, "elections": 0}
        return state | {"newest": 0, "gave": None, "mistake": ""}

    def view(self, ctx: NodeContext) -> tuple[str, int | None, int]:
        """Returns the role and the leader. The term is a shown value, so that it keeps its name."""
        role = ctx.memory["role"]
        return role, ctx.node if role == "leader" else None, 0

    def on_start(self, ctx: NodeContext) -> None:
        """Starts the election timer."""
        ctx.set_timer("election", (150, 300))

    def on_timer(self, ctx: NodeContext, timer: str) -> None:
        """Runs for election in the next term."""
        state = ctx.memory
        term = state["term"] + 1
        state.update(role="candidate", term=term, voted_for=ctx.node, votes=1)
        if term >= state["newest"]:
            state.update(newest=term, gave=ctx.node)
        ctx.note(f"times out, votes for itself and asks for votes in term {term}")
        ctx.broadcast("RequestVote", term=term)
        state["elections"] += 1
        if state["elections"] < _ELECTIONS[ctx.node]:
            ctx.set_timer("election", (150, 300))

    def on_message(self, ctx: NodeContext, sender: int, message: Message) -> None:
        """Handles a request with the student's function, and counts the replies."""
        state = ctx.memory
        if message.kind == "RequestVote":
            self._on_request(ctx, sender, message.term)
        elif message.term > state["term"]:
            state.update(role="follower", term=message.term, voted_for=None, votes=0)
            _adopt_newer_term(state, message.term)
            ctx.note(f"learns of term {message.term} from the reply of node {sender}")
        elif message.granted and (state["role"], state["term"]) == ("candidate", message.term):
            state["votes"] += 1
            ctx.note(f"gets the vote of node {sender}")
            if state["votes"] >= ctx.quorum:
                state["role"] = "leader"
                ctx.cancel_timer("election")
                ctx.note(f"becomes the leader of term {message.term}")

    def _on_request(self, ctx: NodeContext, candidate: int, term: int) -> None:
        state = ctx.memory
        granted, own_term, vote = self._decide(state["term"], state["voted_for"], candidate, term)
        ctx.note(
            f"{'grants' if granted else 'refuses'} node {candidate} its vote for term {term}. "
            f"Your function leaves term={own_term} and voted_for={vote}"
        )
        _adopt_newer_term(state, term)
        mistake = _describe_mistake(state, candidate, term, granted, own_term)
        if granted and term == state["newest"]:
            state["gave"] = candidate
        if not mistake and vote != state["gave"]:
            # This does harm only once a request is repeated, which the search leaves out.
            mistake = f"stores voted_for={vote}, but its real vote in that term is {state['gave']}"
        state["mistake"] = state["mistake"] or (mistake and f"node {ctx.node} {mistake}")
        if own_term != state["term"]:
            state.update(role="follower", votes=0)
        state.update(term=own_term, voted_for=vote)
        # A granted vote counts for the term that was asked for, whatever the node has stored.
        reply = {"term": term, "answer": "yes"} if granted else {"term": own_term, "answer": "no"}
        ctx.send(candidate, "RequestVoteReply", granted=granted, **reply)


def _adopt_newer_term(state: dict[str, Any], term: int) -> None:
    if term > state["newest"]:
        state.update(newest=term, gave=None)


def _describe_mistake(
    state: dict[str, Any], candidate: int, term: int, granted: bool, own_term: int
) -> str:
    """Says how a decision departs from Raft's rules, or returns ""."""
    newest, is_free = state["newest"], state["gave"] in (None, candidate)
    if granted and term < newest:
        return f"votes in term {term}, although it already knows of term {newest}"
    if granted and not is_free:
        return f"votes twice in term {term}"
    if not granted and term == newest and is_free:
        return f"refuses its vote, although it has not voted in term {term} and knows no newer term"
    if own_term != newest:
        return f"ends up in term {own_term}, although the newest term that it has seen is {newest}"
    return ""


def _one_leader_per_term(state: CheckedState) -> bool:
    terms = [node["term"] for node in state.nodes if node["role"] == "leader"]
    return len(terms) == len(set(terms))


def judge(handler: Callable[[Node, int, int], bool]) -> Judgement:
    """Model-checks Raft's election with a student's vote handler."""
    run, states = worst_run(
        YourRaft(handler),
        harm={"one_leader_per_term": _one_leader_per_term},
        rules={"raft_rules": no_mistake},
        bounds=Bounds(),
        reduction="shortest",
    )
    if run is None:
        return right(
            f"the checker tried every order of events for {_NODES} nodes, where each may run for "
            f"election once and node 1 twice, without crashes or duplicated messages ({states:,} "
            "states). No term had two leaders, and no vote was refused without a reason."
        )
    last = run.states[-1]
    if run.name == "raft_rules":
        return wrong(f"{mistake_in(last)}. This is the shortest such run.", run)
    (one, other), term = last.leaders[:2], last.node(run.steps[-1]["message"]["receiver"])["term"]
    return wrong(
        f"nodes {one} and {other} both win term {term}. This is the shortest such run.", run
    )
