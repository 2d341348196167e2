"""Exercises for notebook 9: the trade-off table."""

from __future__ import annotations

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, takes, too, wrong
from electionlab.exercises.elections import VOTES, five_node_raft, in_ms, median_failover
from electionlab.model.network import Network
from electionlab.protocols.catalog import PROTOCOLS, Protocol

_LIMIT_MS = 2000
_MAX_FAILOVER_MS, _MAX_MESSAGES_PER_S, _QUIET_PERIOD_S = 250.0, 60.0, 20
_HEARTBEATS = ("Heartbeat", "HeartbeatReply")


@exercise("""
    9.1: a whole number

    The leader of a nine-node Raft cluster crashes. One node runs for election and wins. How many
    messages are sent, from its vote requests up to and including the replies to its first
    heartbeats? Messages to the crashed node count too.

    - how many nodes does the candidate ask, and how many of them can reply?
    - there are eight requests and seven replies, and the same again for the heartbeats.
""")
@takes(forms.whole())
def _judge_messages(answer: int) -> Judgement:
    network = Network(one_way_delay_ms=10)
    cluster = Cluster(PROTOCOLS["raft"](nodes=9), network=network, seed=1, initial_leader=1)
    cluster.run(until=1)
    cluster.crash(1)
    before = cluster.metrics["messages"]["sent"]
    cluster.fire(2, "election")
    # Stop before the second round of heartbeats, which is due 50 ms after the first.
    cluster.run_for(45)
    kinds = cluster.metrics["messages"]["by_kind"]
    parts = [f"{kind['sent']} {name}" for name, kind in kinds.items() if kind["sent"]]
    sent = cluster.metrics["messages"]["sent"] - before
    if answer == sent:
        return right(f"the messages are {', '.join(parts)}.")
    why = f"{too(answer, sent)} Count the messages in this run."
    return wrong(why, cluster, messages=VOTES + _HEARTBEATS)


@exercise("""
    9.2: el.Raft(5, heartbeat_interval_ms=..., election_timeout_ms=(..., ...))

    Tune a five-node Raft cluster to meet three goals. Its median failover time over 40 crashes
    must be at most 250 ms. Without faults, it must send at most 60 messages per second, and it
    must keep the same leader for 20 s.

    - each heartbeat interval costs four heartbeats and four replies. How long must the interval be?
    - make the shortest timeout longer than the heartbeat interval plus two message delays.
""")
@takes(five_node_raft)
def _judge_raft(answer: Protocol) -> Judgement:
    waits_ms = [500 + 37 * seed for seed in range(40)]
    back, typical, crashed_ms = median_failover(answer, waits_ms, _LIMIT_MS)
    if back > _MAX_FAILOVER_MS:
        why = f"the median failover time is {in_ms(back, _LIMIT_MS)}. Here is a typical run."
        return wrong(why, typical, start_ms=max(crashed_ms - 50, 0))
    quiet = Cluster(answer, seed=1, initial_leader=1)
    quiet.run(until=1000.0 * _QUIET_PERIOD_S)
    a_second = quiet.metrics["messages"]["sent"] / _QUIET_PERIOD_S
    if quiet.metrics["leader_changes"]:
        return wrong("the leader changes even when there are no faults.", quiet)
    if a_second > _MAX_MESSAGES_PER_S:
        why = f"the cluster sends {a_second:.0f} messages per second, which is too many."
        return wrong(why, quiet, messages=_HEARTBEATS, end_ms=500)
    return right(
        f"the median failover time is {back:.0f} ms, at {a_second:.0f} messages per second."
    )
