"""Exercises for notebook 5: timeouts."""

from __future__ import annotations

import numpy as np

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, rounds, takes, too, wrong
from electionlab.exercises.elections import downtime_ms, five_node_raft, in_ms
from electionlab.model.network import Network
from electionlab.protocols.catalog import PROTOCOLS, Protocol
from electionlab.sweeps import formulas

_LATENCY_MS, _LOWEST_TIMEOUT_MS, _MAX_SPLIT_SHARE = 15, 150, 0.05
_MEDIAN_MS, _LATE_AFTER_MS, _LIMIT_MS, _RUNS = 40, 100, 1000, 200


def _split_vote_probability(high_ms: int) -> float:
    return formulas.split_vote_probability(5, 4, _LATENCY_MS / (high_ms - _LOWEST_TIMEOUT_MS))


@exercise("""
    5.1: a whole number of ms

    One of five nodes has crashed, the latency is 15 ms, and the timeout range starts at 150 ms. You
    want a split vote to have a probability of at most 5%. What is the lowest possible upper end of
    the range, in whole milliseconds? Use `formulas.split_vote_probability`.

    - look at the table rows for five nodes with one crash. Which ratio gives about 5%?
    - the range must be a little more than ten times as wide as the latency. Add that to 150.
    - try formulas.split_vote_probability(5, 4, 15 / width) for width = 150, 151, ...
""")
@takes(forms.whole(_LOWEST_TIMEOUT_MS + 1))
def _judge_range(answer: int) -> Judgement:
    least = next(
        high
        for high in range(_LOWEST_TIMEOUT_MS + 1, 10_000)
        if _split_vote_probability(high) <= _MAX_SPLIT_SHARE
    )
    if answer != least:
        high = answer if answer < least else answer - 1
        return wrong(
            f"{too(answer, least)} With a range of {_LOWEST_TIMEOUT_MS} to {high} ms, "
            f"a split vote has a probability of {_split_vote_probability(high):.2%}."
        )
    width_ms = least - _LOWEST_TIMEOUT_MS
    return right(
        f"a range of {width_ms} ms is {width_ms / _LATENCY_MS:.1f} times "
        f"the latency, and a split vote has a probability of {_split_vote_probability(least):.2%}."
    )


def _before_the_crash(raft: Protocol, seed: int, *, record: bool) -> Cluster:
    network = Network(one_way_delay_ms=1)
    cluster = Cluster(raft, network=network, seed=seed, initial_leader=1, record=record)
    cluster.run(until=200 + seed % 10)
    return cluster


@exercise("""
    5.2: a protocol such as el.Raft(nodes=5, election_timeout_ms=(150, 300))

    The latency is now 1 ms. Configure `el.Raft(nodes=5, ...)` to recover quickly from a crash of
    the leader. Everyone must follow a new leader within 40 ms in half of the runs, and within 100
    ms in 95% of them. The timeout is not the only setting that you need to change.

    - on average, the first of four nodes times out a fifth of the way into the range.
    - heartbeat_interval_ms must be shorter than the shortest timeout.
    - try a range of 20 to 40 ms with a heartbeat every 5 ms.
""")
@takes(five_node_raft)
def _judge_quick(answer: Protocol) -> Judgement:
    times = []
    for seed in range(_RUNS):
        cluster = _before_the_crash(answer, seed, record=False)
        if cluster.metrics["leader_changes"]:
            why = f"with seed {seed}, the leader is replaced before it has even crashed."
            return wrong(why, _before_the_crash(answer, seed, record=True))
        times.append(downtime_ms(cluster, _LIMIT_MS))
    seeds = sorted(range(_RUNS), key=times.__getitem__)
    median, late = seeds[_RUNS // 2 - 1], seeds[_RUNS * 95 // 100 - 1]
    said = (
        f"over {_RUNS} runs, the median recovery takes {in_ms(times[median], _LIMIT_MS)}, and the "
        f"95th percentile {in_ms(times[late], _LIMIT_MS)}."
    )
    if times[median] <= _MEDIAN_MS and times[late] <= _LATE_AFTER_MS:
        return right(said)
    seed, which = (median, "median") if times[median] > _MEDIAN_MS else (late, "95th percentile")
    cluster = _before_the_crash(answer, seed, record=True)
    downtime_ms(cluster, _LIMIT_MS)
    cluster.run_for(10)
    return wrong(f"{said} This run (seed {seed}) is the {which}.", cluster, start_ms=190)


def _first_timeout_ms(seed: int) -> float:
    raft = PROTOCOLS["raft"](nodes=7, election_timeout_ms=(150, 300))
    cluster = Cluster(raft, seed=seed, record=False)
    cluster.run(until=0)
    cluster.crash(7)
    return float(min(event.at_ms for event in cluster.pending))


@exercise("""
    5.3: a number from 0 to 1

    The leader of a seven-node cluster has crashed. On average, how far into the timeout range does
    the first follower time out? Give a fraction between 0 and 1.

    - count the nodes that are waiting, and look up that number in the notebook.
    - the first of s nodes times out 1/(s + 1) of the way into the range.
""")
@takes(forms.number(0, 1))
def _judge_first(answer: float) -> Judgement:
    share = formulas.first_timeout_ms(6, (0, 1))
    if rounds(answer, share):
        return right("six nodes are waiting, so the average is 1/7.")
    mean = np.mean([_first_timeout_ms(seed) for seed in range(1000)])
    return wrong(
        f"{too(answer, share)} In a range of 150 to 300 ms, it means {150 + 150 * answer:.0f} ms. "
        f"In 1,000 runs (seeds 0 to 999), the first timeout came after {mean:.0f} ms on average."
    )
