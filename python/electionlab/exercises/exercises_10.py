"""Exercises for notebook 10: leases, clocks and fencing tokens."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import Any

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, right, truth_value, wrong
from electionlab.model.network import Machine, Network, Resource
from electionlab.protocols.catalog import PROTOCOLS

_TTL_MS = 10_000.0
# The lease holder's clock runs 2% slow, and the lease manager's clock runs 3% fast.
_SLOW_PPM, _FAST_PPM = -20_000.0, 30_000.0


def _number(answer: Any, low: float, high: float) -> float:
    if isinstance(answer, bool) or not isinstance(answer, (int, float)) or not low < answer < high:
        raise ValueError(f"answer={answer!r}: must be a number between {low:g} and {high:g}")
    return float(answer)


def _two_holders_ms(believed_ms: float) -> float:
    """Isolates a lease holder, and returns how long two nodes hold the lease at once, in ms.

    The holder trusts its lease for ``believed_ms`` on its own clock.
    """
    share = believed_ms / _TTL_MS
    lease = PROTOCOLS["lease"](
        nodes=2, lease_ttl_ms=_TTL_MS, renew_interval_ms=3_000, retry_interval_ms=0.1,
        drift_bound_ppm=round((1 - share) / (1 + share) * 1e6),
    )  # fmt: skip
    machines = {1: Machine(clock_drift_ppm=_SLOW_PPM), 3: Machine(clock_drift_ppm=_FAST_PPM)}
    cluster = Cluster(
        lease, seed=1, initial_leader=1, network=Network(one_way_delay_ms=0.5), machines=machines,
        record=False,
    )  # fmt: skip
    cluster.run(until=3_500)
    cluster.cut(1, 3, both_ways=True)
    cluster.run(until=20_000)
    return float(cluster.metrics["split_brain_ms"])


@exercise("""
    10.1: a number of milliseconds

    A lease lasts 10 s. The holder's clock may run 2% slow, and the manager's may run 3% fast. For
    how many milliseconds, measured on its own clock, can the holder safely use the lease?

    - how much real time has passed when a clock that runs 3% fast has counted 10 s?
    - the manager frees the lease after 10 s / 1.03. How much has the slow clock counted by then?
""")
def _judge_belief(answer: float) -> Judgement:
    believed = _number(answer, 5_000.0, _TTL_MS + 1)
    together = _two_holders_ms(min(believed, _TTL_MS))
    if together > 0:
        return wrong(f"with these clocks, two nodes hold the lease for {together:.1f} ms.")
    most = _TTL_MS * (1 + _SLOW_PPM / 1e6) / (1 + _FAST_PPM / 1e6)
    if believed < 0.995 * most:
        return wrong("that is safe, but the holder steps down earlier than it has to.")
    return right("the holder steps down just as the lease expires on the manager's fast clock.")


@exercise("""
    10.2: a time in ms, from 100 to 200

    Repeat the `sleeper` experiment with seed 3 and no fencing. Find a time between 100 and 200 ms
    at which pausing the leader for 600 ms leads to a stale write.

    - a job starts about every 25 ms and takes 5 ms. The pause must begin during a job.
    - copy the body of sleeper into a loop, and try every time in range(100, 201).
""")
def _judge_pause(answer: float) -> Judgement:
    moment = _number(answer, 99.999, 200.001)
    cluster = Cluster(
        PROTOCOLS["lease"](nodes=3), seed=3, initial_leader=1, resource=Resource(fencing="none")
    )
    cluster.run(until=moment)
    cluster.pause(1)
    cluster.run_for(600)
    cluster.resume(1)
    cluster.run_for(100)
    assert cluster.resource is not None
    if cluster.resource["stale"]:
        return right("the leader was paused after checking its lease and before writing.")
    return wrong("the leader was between jobs, so it rechecked its lease and wrote nothing.")


@exercise("""
    10.3: a function of a token and a dictionary that returns True or False

    Implement the resource's fencing check. Your function receives the token of a write and a
    dictionary, which starts empty and is kept between calls. It returns `True` to accept the write
    and `False` to refuse it.

    - remember the highest token that you have accepted.
    - a leader writes more than once, so you must accept the same token again.
""")
def _judge_store(answer: Callable[[int, dict[Any, Any]], bool]) -> Judgement:
    tried = 0
    for tokens in itertools.product((1, 2, 3), repeat=5):
        memory: dict[Any, Any] = {}
        highest = 0
        for place, token in enumerate(tokens):
            said = truth_value(answer(token, memory))
            if said is not (token >= highest):
                came = ", ".join(map(str, tokens[: place + 1]))
                return wrong(
                    f"given the tokens {came}, your function returns {said} for the last one."
                )
            highest = max(highest, token)
        tried += 1
    return right(f"your function handled all {tried} sequences of writes correctly.")
