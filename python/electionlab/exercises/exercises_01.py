"""Exercises for notebook 1: Bully and rings."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from electionlab.actions import Action
from electionlab.classroom.questions import run_election
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, takes, too, wrong
from electionlab.exercises.rules import bully_answer
from electionlab.protocols.catalog import PROTOCOLS, Protocol

_MESSAGES = ("Election", "Ok", "Coordinator")
_MESSAGES_WANTED = 20


@exercise("""
    1.1: the name of your function, on_election

    Write Bully's answer to an Election message. Your function receives the `node` that got the
    message and the number of the `sender`. It can read `node.number` and `node.electing`, and it
    can call `node.send_ok(sender)`, `node.start_election()` and `node.become_leader()`. The highest
    live node must become the only leader, and a node may hold only one election at a time.

    - a sender that gets no Ok becomes the leader. If it gets one, who goes on with the election?
    - a node that replies Ok takes over the search for a leader, so it needs an election of its own.
    - always send Ok. Then start an election, unless node.electing is true.
""")
@takes(forms.function("node, sender", forms.anything))
def _judge_answer(answer: Callable[..., Any]) -> Judgement:
    return bully_answer.judge(answer)


@exercise("""
    1.2: a whole number

    A cluster has eight nodes. Node 8, the leader, has crashed, and node 3 notices first. How many
    messages are sent in total before everyone follows the new leader?

    - there are m = 5 nodes above node 3, including the crashed one.
    - add up m(m+1)/2 Election messages, m(m-1)/2 Ok messages and the Coordinator messages.
    - node 7 sends Coordinator to each of the six nodes below it.
""")
@takes(forms.whole())
def _judge_messages(answer: int) -> Judgement:
    election = run_election(PROTOCOLS["bully"](nodes=8), noticed_by=3)
    if answer != election.total_messages:
        why = f"{too(answer, election.total_messages)} Count the messages in this run."
        return wrong(why, election.cluster, messages=_MESSAGES)
    said = ", ".join(f"{count} {kind}" for kind, count in election.messages.items())
    return right(f"the nodes send {answer} messages ({said}).")


def _run_election(protocol: Protocol) -> Cluster:
    cluster = Cluster(protocol, seed=1)
    cluster.run_until_leader(1e9, agreed=True)
    return cluster


@exercise("""
    1.3: a list of the numbers 1 to 7 in some order

    Arrange seven nodes in a ring so that Chang–Roberts sends exactly 20 Election messages.

    - each number travels until it reaches a higher node, so the 7 makes all seven hops.
    - ascending order takes 13 messages and descending order takes 28. Start with one of them and
      swap nodes.
    - put the 7 first, then a few numbers in descending order, and then the rest in ascending order.
""")
@takes(forms.list_of(forms.node(7), length=7, distinct=True))
def _judge_order(answer: list[int]) -> Judgement:
    cluster = _run_election(PROTOCOLS["chang_roberts"](nodes=7, order=answer))
    sent = cluster.metrics["messages"]["by_kind"]["Election"]["sent"]
    if sent == _MESSAGES_WANTED:
        return right(f"in this order, the numbers make {sent} hops in total.")
    return wrong(f"this order takes {sent} messages.", cluster, messages=["Election"])


@exercise("""
    1.4: a list such as [el.actions.at(100, el.actions.pause(1, resume_after_ms=50))]

    A cluster has three nodes, and node 3 is the leader. Make two nodes act as leader at once
    without crashing a node, cutting a link or partitioning the network. Schedule each action within
    the first second, using `el.actions.at(time, action)`. The run ends after 5 s, so the two
    leaders must appear before then.

    - the others assume that a silent leader has crashed. Make it silent, but only for a while.
    - pause the leader, or delay its messages, for longer than the leader timeout of 200 ms.
    - pause node 3 for half a second.
""")
@takes(forms.list_of(forms.action("at")))
def _judge_schedule(answer: list[Action]) -> Judgement:
    cluster = Cluster(PROTOCOLS["bully"](nodes=3), seed=1, initial_leader=3, actions=answer)
    for action in answer:
        if action["at_ms"] > 1000:
            raise ValueError(f"{action['at_ms']:g} ms is not within the first second")
    cluster.run(until=5000)
    for kind in cluster.fault_report["actions"]:
        if kind in ("crash", "cut", "partition"):
            raise ValueError(f"you may not use a {kind} in this exercise")
    split_ms = cluster.metrics["split_brain_ms"]
    if split_ms > 0:
        return right(f"two nodes act as leader for a total of {split_ms:.1f} ms.")
    return wrong("the cluster ran for 5 s and never had two leaders at once.", cluster)
