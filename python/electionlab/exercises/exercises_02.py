"""Exercises for notebook 2: Bully."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from electionlab.actions import Action
from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, compared, exercise, right, wrong
from electionlab.model.network import Network
from electionlab.protocols.catalog import PROTOCOLS

_DELAY_MS = 60


def _leader_dies(nodes: int, detector: int) -> Cluster:
    bully = PROTOCOLS["bully"](nodes=nodes, leader_timeout_ms=100_000)
    cluster = Cluster(
        bully, network=Network(one_way_delay_ms=10), seed=1, initial_leader=nodes, record=False
    )
    cluster.run(until=1)
    cluster.crash(nodes)
    cluster.fire(detector, "leader")
    cluster.run_until_leader(agreed=True)
    return cluster


@exercise("""
    2.1: a whole number

    A cluster has eight nodes. Node 8, the leader, has crashed, and node 3 notices first. How many
    messages are sent in total before everyone follows the new leader?

    - there are m = 5 nodes above node 3, including the crashed one.
    - add up m(m+1)/2 ELECTION messages, m(m-1)/2 OK messages and the COORDINATOR messages.
    - node 7 sends COORDINATOR to each of the six nodes below it.
""")
def _judge_messages(answer: Any) -> Judgement:
    metrics = _leader_dies(8, 3).metrics["messages"]
    kinds = {kind: count["sent"] for kind, count in metrics["by_kind"].items() if count["sent"]}
    said = ", ".join(f"{count} {kind}" for kind, count in kinds.items())
    return compared(answer, metrics["sent"], f"the nodes send {metrics['sent']} messages ({said}).")


def _two_lead(answer_timeout_ms: float) -> bool:
    bully = PROTOCOLS["bully"](
        nodes=4,
        answer_timeout_ms=answer_timeout_ms,
        coordinator_timeout_ms=1000,
        leader_timeout_ms=400,
    )
    for detector in (1, 2, 3):
        cluster = Cluster(
            bully, network=Network(one_way_delay_ms=_DELAY_MS), seed=1, initial_leader=4,
            record=False, one_leader_at_a_time=True,
        )  # fmt: skip
        cluster.run(until=200)
        cluster.crash(4)
        cluster.run(until=201)
        cluster.fire(detector, "leader")
        cluster.run(until=3000)
        if any(v["invariant"] == "one_leader_at_a_time" for v in cluster.violations):
            return True
    return False


@exercise("""
    2.2: a number of milliseconds

    Every message on your network takes exactly 60 ms. With the default answer timeout of 50 ms, a
    node declares itself leader before an OK can arrive. What is the smallest whole
    `answer_timeout_ms` that avoids two leaders after the leader crashes?

    - how long after sending ELECTION can a node receive an OK?
    - the round trip takes two message delays, and the OK must arrive strictly before the timeout.
""")
def _judge_timeout(answer: Any) -> Judgement:
    if _two_lead(answer):
        return wrong(f"with {answer} ms, a crash still produces two leaders at once.")
    if _two_lead(answer - 1):
        return right(f"the OK arrives in time with {answer} ms, but not with {answer - 1} ms.")
    return wrong(f"that is safe, but so is {answer - 1} ms.")


@exercise("""
    2.3: a list such as [el.actions.at(100, el.actions.pause(1, resume_after_ms=50))]

    A cluster has three nodes, and node 3 is the leader. Make two nodes act as leader at once
    without crashing a node, cutting a link or partitioning the network. Schedule each action within
    the first second, using `el.actions.at(time, action)`.

    - the others assume that a silent leader has crashed. What else could make it silent?
    - pause the leader, or delay its messages, for longer than the leader timeout of 200 ms.
    - pause node 3 for half a second.
""")
def _judge_schedule(answer: Iterable[Action]) -> Judgement:
    actions = list(answer)
    for action in actions:
        if action.get("action") != "at" or not 0 <= action["at_ms"] <= 1000:
            return wrong(
                "each action must be el.actions.at(time, action), with a time from 0 to 1000."
            )
        if action["do"]["action"] in ("crash", "cut", "partition"):
            return wrong(f"you may not use a {action['do']['action']} in this exercise.")
    cluster = Cluster(PROTOCOLS["bully"](nodes=3), seed=1, initial_leader=3, actions=actions)
    cluster.run(until=5000)
    split_ms = cluster.metrics["split_brain_ms"]
    if split_ms > 0:
        return right(f"two nodes act as leader for a total of {split_ms:.1f} ms.")
    return wrong("the cluster ran for 5 s and never had two leaders at once.")
