"""Compares `spurious_elections` under pauses and outages with the count of plain clusters.

python bench/accuracy/repeated_faults.py --seed 1

This tries four configurations for each family. Each is estimated twice: as a user would, and with
count_events=0, so that the estimator cannot count. docs/validation/rare_events.md has the results.
"""

from __future__ import annotations

import argparse
import warnings
from collections.abc import Callable
from random import Random
from typing import Any, NamedTuple

import electionlab as el
from electionlab import actions, delays

#: Each function makes a protocol with a given number of nodes and a timeout in ms.
FAMILIES: dict[str, list[Callable[[int, int], Any]]] = {
    "Bully": [lambda n, t: el.Bully(n, leader_timeout_ms=t, heartbeat_interval_ms=t / 4)],
    "Ring": [lambda n, t: el.Ring(n, leader_timeout_ms=t, heartbeat_interval_ms=t / 4)],
    "Raft": [
        lambda n, t: el.Raft(n, election_timeout_ms=(t, 2 * t), heartbeat_interval_ms=t / 4),
        lambda n, t: el.Raft(n, election_timeout_ms=(t, 1.3 * t), pre_vote=True, check_quorum=True),
    ],
    "Paxos": [
        lambda n, t: el.MultiPaxos(n, leader_timeout_ms=(t, 2 * t), heartbeat_interval_ms=t / 4)
    ],
    "ZooKeeper": [
        lambda n, t: el.ZkRecipe(n, session_timeout_ms=t),
        lambda n, t: el.ZkLock(n, session_timeout_ms=t),
        lambda n, t: el.presets["zookeeper"].from_settings(n, tick_ms=t / 5),
    ],
    "leases": [
        lambda n, t: el.Lease(n, lease_ttl_ms=t),
        lambda n, t: el.KubernetesLease(
            n, lease_duration_ms=t, renew_deadline_ms=0.6 * t, retry_period_ms=t / 8
        ),
    ],
}
KINDS = (["pause"], ["outage"], ["pause", "outage"], ["pause", "outage"])


class Case(NamedTuple):
    """A cluster with repeated faults."""

    protocol: Any
    network: el.Network
    faults: list[Any]


def draw_fault(rng: Random, kind: str, protocol: Any, timeout_ms: float) -> Any:
    """Draws a fault's place, length and frequency. Most faults are shorter than the timeout."""
    services = el.Cluster(protocol).labels[protocol.nodes :]
    nodes = ["random", "random", "leader", *services]
    places = [(actions.pause if kind == "pause" else actions.isolate)(node) for node in nodes]
    if kind == "outage" and not services:
        places += [actions.cut(), actions.cut(both_ways=True), actions.partition()]
    ms = timeout_ms * rng.uniform(0.2, 0.5)
    lengths = [
        delays.exponential(ms),
        delays.lognormal(ms / 2, 1.2),
        delays.pareto(ms, 2),
        delays.histogram({ms / 4: 800, ms: 950, 4 * ms: 990, 16 * ms: 1000}),
        delays.empirical([rng.lognormvariate(0, 1) * ms / 2 for _ in range(2000)]),
        (ms, 6 * ms),
    ]
    every_ms = timeout_ms * 10 ** rng.uniform(1.5, 2.7)
    return actions.at_random(
        rng.choice(places), every_ms=every_ms, repair_after_ms=rng.choice(lengths)
    )


def draw_case(seed: int, family: str, number: int) -> Case:
    """Draws a family's configuration. The last of its four has loss over TCP too."""
    rng = Random(f"{seed} {family} {number}")
    timeout_ms = rng.choice([1000, 2000] if family in ("ZooKeeper", "leases") else [400, 700, 1000])
    protocol = rng.choice(FAMILIES[family])(rng.choice([3, 5]), timeout_ms)
    network = el.Network(transport="tcp", loss_probability=0.001) if number == 3 else el.Network()
    return Case(
        protocol, network, [draw_fault(rng, k, protocol, timeout_ms) for k in KINDS[number]]
    )


def count(case: Case, seed: int, enough: int = 100, events: float = 1e8) -> tuple[int, float]:
    """Runs plain clusters for an hour each. Returns their elections, and the monthly rate."""
    elections = hours = 0
    while elections < enough and events > 0:
        cluster = el.Cluster(
            case.protocol,
            network=case.network,
            actions=case.faults,
            seed=10**6 * seed + hours,
            record=False,
        )
        cluster.run_for(60_000)
        elections -= cluster.metrics["spurious_elections"]
        cluster.run_for(3_600_000)
        elections += cluster.metrics["spurious_elections"]
        hours, events = hours + 1, events - cluster.event_count
    return elections, elections / hours * 720


def estimate(case: Case, seed: int, **how: Any) -> el.sweeps.Rate:
    """Returns the estimate, which holds its own warning."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", el.types.UsageWarning)
        return el.sweeps.spurious_elections(
            case.protocol, case.network, actions=case.faults, seed=seed, progress=False, **how
        )


def main(seed: int) -> None:
    """Prints each estimate divided by the counted rate. A star marks a warning."""
    print(f"seed {seed}\n\n| protocol | faults | counted | a month | usual | without counting |")
    print("|---|---|--:|--:|--:|--:|")
    for family in FAMILIES:
        for number in range(len(KINDS)):
            case = draw_case(seed, family, number)
            elections, per_month = count(case, seed)
            ratios = [
                (f"{rate.sign}{rate.value / per_month:.2f}" if elections else rate.text("a month"))
                + "*" * bool(rate.warning)
                for rate in (estimate(case, seed), estimate(case, seed, count_events=0))
            ]
            faults = ", ".join(repr(actions.Action(fault["plan"]["do"])) for fault in case.faults)
            cells = [type(case.protocol).__name__, faults, elections, f"{per_month:,.0f}", *ratios]
            print("|", " | ".join(map(str, cells)), "|", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args().seed)
