"""Exercises for notebook 10: write your own protocol."""

from __future__ import annotations

import itertools
import traceback
import warnings
from typing import Any

from electionlab._util.validation import UsageWarning
from electionlab.classroom.questions import Election, run_election
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, takes, wrong
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import PROTOCOLS

_ANSWER_TIMEOUT_MS = 35
#: The small rings come first, because their runs are the easiest to read.
_RINGS = [list(order) for n in (3, 4) for order in itertools.permutations(range(1, n + 1))]
_RINGS += [[3, 6, 1, 5, 2, 4], [7, 6, 5, 4, 3, 2, 1]]
# A correct election on these rings ends within 150 ms and 50 events.
_RING_LIMIT_MS, _RING_LIMIT_EVENTS = 300, 300


def _bully_election(delay_ms: int) -> Election:
    bully = PROTOCOLS["bully"](nodes=5, answer_timeout_ms=_ANSWER_TIMEOUT_MS)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UsageWarning)  # the timeout is meant to be too short
        return run_election(bully, noticed_by=1, delay_ms=delay_ms)


def _has_two_leaders(election: Election) -> bool:
    return bool(election.cluster.metrics["split_brain_ms"] > 0)


@exercise("""
    10.1: a whole number of milliseconds

    Suppose that you shorten Bully's answer timer to 35 ms. The leader of five nodes crashes, node 1
    notices, and every message takes the same time. What is the shortest delay, in whole
    milliseconds, at which two nodes act as leader at once?

    - a node becomes the leader if its answer timer runs out before an Ok arrives.
    - the Election message has to get there, and the Ok has to come back.
    - find the shortest delay for which two delays take longer than 35 ms.
""")
@takes(forms.whole(1, 100))
def _judge_delay(answer: int) -> Judgement:
    if not _has_two_leaders(election := _bully_election(answer)):
        why = f"with a delay of {answer} ms, there is only one leader."
    elif _has_two_leaders(election := _bully_election(answer - 1)):
        why = f"{answer} ms gives two leaders, but so does {answer - 1} ms, as this run shows."
    else:
        return right(f"a round trip takes {2 * answer} ms, so the Ok comes too late.")
    return wrong(why, election.cluster, messages=("Election", "Ok", "Coordinator"))


def _protocol_class(said: Any) -> type[UserProtocol]:
    """Reads a subclass of `UserProtocol`. An object of such a class will do too."""
    kind = type(said) if isinstance(said, UserProtocol) else said
    if not (isinstance(kind, type) and issubclass(kind, UserProtocol)):
        raise ValueError(f"{forms.short(said)} is not a subclass of el.UserProtocol")
    return kind


def _run_ring(kind: type[UserProtocol], order: list[int]) -> Cluster:
    try:
        cluster = Cluster(kind(order), seed=1)
        cluster.run(
            until=lambda cluster: not cluster.pending,
            within_ms=_RING_LIMIT_MS,
            max_events=_RING_LIMIT_EVENTS,
        )
        if not cluster.pending:
            cluster.run_for(10)  # so that the last change of a role has a width in the picture
    except Exception as error:
        frames = traceback.extract_tb(error.__traceback__)
        lines = [frame.lineno for frame in frames if frame.name == "on_message"]
        where = f" in line {lines[0]}" if lines else ""
        problem = f"{type(error).__name__}{where}: {error}"
        raise forms.CodeError(f"your class raises {problem}") from error
    return cluster


def _ring_mistake(cluster: Cluster, order: list[int]) -> str:
    """Says how the run breaks the rules of Chang and Roberts, or returns ""."""
    highest, nodes = max(order), cluster.nodes
    sends = [row for row in cluster.trace if row.kind == "send"]
    for row in sends:
        if row.peer != order[(order.index(row.node) + 1) % len(order)]:
            return f"node {row.node} sends to node {row.peer}, which is not the next in the ring"
    leaders = [row.node for row in cluster.trace if row.kind == "view" and row.role == "leader"]
    for node in leaders:
        if node != highest:
            return f"node {node} becomes the leader, although it is not the highest"
    if cluster.pending:
        return f"{sends[-1].message_kind} messages keep going around the ring"
    if not leaders:
        return f"node {highest} never becomes the leader"
    if nodes[highest].role != "leader":
        return f"node {highest} wins, but then it steps down and ends as a {nodes[highest].role}"
    for node in order:
        if nodes[node].leader != highest:
            return f"node {node} ends with leader={nodes[node].leader}, but node {highest} has won"
        if node != highest and nodes[node].role != "follower":
            return f"node {node} knows the leader, but its role is still {nodes[node].role!r}"
    hops = run_election(PROTOCOLS["chang_roberts"](nodes=order)).messages["Election"]
    # The last node may as well keep the announcement from the winner.
    for kind, allowed in (("Election", [hops]), ("Coordinator", [len(order), len(order) - 1])):
        if (sent := sum(row.message_kind == kind for row in sends)) not in allowed:
            return f"your nodes send {sent} {kind} messages, but the rules call for {allowed[0]}"
    return ""


@exercise("""
    10.2: the name of your class, MyRing

    Complete `on_message`, so that it follows the three rules. In every order of the ring, the
    highest node must become the only leader, all others must follow it, and the messages must stop.

    - an Election message needs three cases, because its number is higher than, lower than or equal
      to ctx.node. In one of them, the node does nothing.
    - a node changes its role with ctx.memory.update(role=..., leader=...). The winner does that
      when its own number comes back, and the others when they get Coordinator.
    - the winner calls self.pass_on(ctx, "Coordinator", ctx.node). Every node passes that message
      on, unless its number is the node's own.
""")
@takes(_protocol_class)
def _judge_ring(answer: type[UserProtocol]) -> Judgement:
    for order in _RINGS:
        cluster = _run_ring(answer, order)
        if mistake := _ring_mistake(cluster, order):
            why = f"in the ring {order}, {mistake}."
            return wrong(
                why, cluster, messages=("Election", "Coordinator"), end_ms=min(cluster.now, 80)
            )
    return right(
        f"in all {len(_RINGS)} rings that we tried, everybody follows the highest node, and your "
        "nodes send no more messages than el.ChangRoberts."
    )
