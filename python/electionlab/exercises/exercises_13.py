"""Exercises for notebook 13: measuring trade-offs."""

from __future__ import annotations

import statistics
from typing import Any

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, compared, exercise, right, wrong
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.sweeps import intervals

_RUNS = 20
_BACK_MS, _MESSAGES_PER_S, _QUIET_S = 250.0, 60.0, 20


@exercise("""
    13.1: a whole number

    The leader of a nine-node Raft cluster crashes. One node runs for election and wins. How many
    messages are sent, from its vote requests up to and including the replies to its first
    heartbeats? Messages to the crashed node count too.

    - how many nodes does the candidate ask, and how many of them can reply?
    - there are eight requests and seven replies, and the same again for the heartbeats.
""")
def _judge_messages(answer: int) -> Judgement:
    cluster = Cluster(PROTOCOLS["raft"](nodes=9), seed=1, initial_leader=1)
    cluster.run(until=1)
    cluster.crash(1)
    before = cluster.metrics["messages"]["sent"]
    cluster.fire(2, "election")
    # Stop before the second round of heartbeats, which is due 50 ms after the first.
    cluster.run_for(45)
    kinds = cluster.metrics["messages"]["by_kind"]
    parts = [f"{kind['sent']} {name}" for name, kind in kinds.items() if kind["sent"]]
    sent = cluster.metrics["messages"]["sent"] - before
    return compared(answer, sent, f"the messages are {', '.join(parts)}.")


@exercise("""
    13.2: a number between 0 and 1

    None of 20 runs had two leaders in the same term. At 95% confidence, what is the largest
    fraction of all runs in which this could still happen? Use Wilson's formula for n runs without a
    failure, z² / (n + z²), with z = 1.96.

    - put z = 1.96 and n = 20 into Wilson's formula.
    - z squared is 3.84.
""")
def _judge_share(answer: float) -> Judgement:
    high = intervals.of_share(0, _RUNS)[1]
    why = f"20 runs without a failure only show that the failure rate is below {high:.1%}."
    return compared(answer, high, why, within=0.002)


def _back_ms(protocol: Any, seed: int) -> float:
    cluster = Cluster(protocol, seed=seed, record=False)
    cluster.run_until_leader(agreed=True)
    cluster.run_for(500 + 37 * seed)
    crashed_ms = cluster.now
    cluster.crash("leader")
    cluster.run_until_leader(agreed=True)
    return cluster.now - crashed_ms


@exercise("""
    13.3: el.Raft(5, heartbeat_interval_ms=..., election_timeout_ms=(..., ...))

    Tune a five-node Raft cluster to meet three goals. Its median downtime over 40 crashes must be
    at most 250 ms. Without faults, it must send at most 60 messages per second, and it must keep
    the same leader for 20 s.

    - each heartbeat interval costs four heartbeats and four replies. How long must the interval be?
    - make the shortest timeout longer than the heartbeat interval plus two message delays.
""")
def _judge_raft(answer: Any) -> Judgement:
    if type(answer) is not PROTOCOLS["raft"] or answer.nodes != 5:
        raise ValueError(f"answer={answer!r}: must be el.Raft(5, ...)")
    back = statistics.median(_back_ms(answer, seed) for seed in range(40))
    if back > _BACK_MS:
        return wrong(f"the median downtime is {back:.0f} ms, which is too long.")
    quiet = Cluster(answer, seed=1, initial_leader=1, record=False)
    quiet.run(until=1000.0 * _QUIET_S)
    a_second = quiet.metrics["messages"]["sent"] / _QUIET_S
    if quiet.metrics["leader_changes"]:
        return wrong("the leader changes even when there are no faults.")
    if a_second > _MESSAGES_PER_S:
        return wrong(f"the cluster sends {a_second:.0f} messages per second, which is too many.")
    return right(f"the median downtime is {back:.0f} ms, at {a_second:.0f} messages per second.")
