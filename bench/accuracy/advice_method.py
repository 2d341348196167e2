"""Compares the estimators of `advise` with counting leader changes in long simulations.

Prints the table in advice_method.md. The conditions are harsh, so that there is something to count.
With the argument "hashicorp", it pauses and kills the leaders of real servers instead.
"""

from __future__ import annotations

import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

import electionlab as el
from bench.servers.calibration.failover import LOOPBACK
from bench.servers.hashicorp import HashicorpCluster
from electionlab.tools.advise.conditions import Conditions, Stalls, Time, place_members
from electionlab.tools.advise.costs import HOURS_PER_MONTH, Costs
from electionlab.tools.advise.systems import SYSTEMS


class Case(NamedTuple):
    """A cluster, what troubles it, and for how many hours to simulate it."""

    system: str
    setting: tuple[int, ...]
    members: int
    round_trip_ms: Any
    hours: int
    loss: float = 0
    pause_ms: Any = None  # each member pauses once in ten minutes
    fsync_ms: Any = 0  # the leader writes once a second


REGIONS = [12, 70, 140]
CASES = {
    "etcd, pauses": Case("etcd", (200, 1000), 3, 2, 60, pause_ms={50: 1000, 99: 4000}),
    "etcd, slow disks": Case("etcd", (200, 1000), 3, 2, 30, fsync_ms={50: 8, 99: 600}),
    "etcd, slow disks and 1 % loss": Case(
        "etcd", (200, 1000), 5, REGIONS, 20, loss=0.01, fsync_ms={50: 8, 99: 600}
    ),
    "etcd, 3 members, 10 % loss": Case("etcd", (100, 1000), 3, 70, 30, loss=0.1),
    "etcd, 5 members, 15 % loss": Case("etcd", (100, 1000), 5, REGIONS, 10, loss=0.15),
    "etcd at 50/500, 7 % loss": Case("etcd", (50, 500), 5, REGIONS, 10, loss=0.07),
    "etcd, latency spikes": Case("etcd", (100, 1000), 3, {50: 20, 99: 600}, 20),
    "Consul at 1, 4 % loss": Case("consul", (1,), 3, 70, 30, loss=0.04),
    "ZooKeeper, pauses": Case("zookeeper", (2000, 2, 10), 3, 2, 200, pause_ms={50: 2e3, 99: 2e4}),
    "ZooKeeper, 20 % loss": Case("zookeeper", (2000, 2, 10), 3, 70, 400, loss=0.2),
    "Kubernetes, pauses": Case(
        "kubernetes", (6000, 4000, 1000), 2, 2, 200, pause_ms={50: 4e3, 99: 2e4}
    ),
    "Kubernetes, 10 % loss": Case("kubernetes", (6000, 4000, 1000), 2, 20, 400, loss=0.1),
}


def compare(case: Case) -> tuple[float, int]:
    """The estimated and the counted number of leader changes."""
    system, fsync = SYSTEMS[case.system], Time("fsync_ms", case.fsync_ms)
    stalls, faults = [], []
    if case.pause_ms:
        length = Time("pause_ms", case.pause_ms)
        stalls.append(Stalls("pause", length, 6))
        gap_ms = 600_000 / case.members
        faults.append(
            el.actions.at_random(
                el.actions.pause("random"), every_ms=gap_ms, repair_after_ms=length.delay
            )
        )
    if case.fsync_ms:
        stalls.append(Stalls("disk", fsync, 3600))
        write = el.actions.command("leader", "Propose", value=1)
        faults.append(el.actions.at_random(write, every_ms=1000, repair_after_ms=False))
    conditions = Conditions(
        members=case.members,
        round_trips=place_members(case.round_trip_ms, case.members, None)[1],
        loss=case.loss,
        fsync=fsync,
        writes_per_second=1,
        stalls=tuple(stalls),
    )
    model = system.model(case.members, *case.setting)
    costs = Costs(system.family, model, conditions, trials=2000, seed=0)
    per_month = costs.network_rate().value
    per_month += sum(costs.of_stalls(each).lognormal.value for each in stalls)
    # The runs are long, because etcd needs a few terms to settle in one with long timeouts.
    horizon_ms = case.hours * 3_600_000 / len(conditions.leaders) / 2
    runs = el.sweep(
        model.protocol,
        {"experiment.leader": conditions.leaders},
        experiment=el.experiments.schedule([], until="horizon", horizon_ms=horizon_ms),
        network=conditions.network(),
        machine=el.Machine(write_delay_ms=fsync.delay),
        faults=faults,
        trials=2,
        threads=1,
        progress=False,
    )
    counted = runs.column("leaderships") - 1
    if case.system == "etcd":
        counted = runs.column("epochs_with_candidates") - runs.column("split_votes")
    elif stalls:  # a leader that wakes up would count as a leadership
        counted = runs.column("leader_changes")
    return per_month * case.hours / HOURS_PER_MONTH, int(counted.sum())


def try_hashicorp() -> None:
    """Measures the pauses that depose a real leader, and real failovers, at a multiplier of 1."""
    with HashicorpCluster(3, partitions=False) as cluster:
        for pause_ms in (350, 450, 550, 800):
            lost = 0
            for _ in range(10):
                before = cluster.wait_leader()
                time.sleep(0.5)
                cluster.pause(before.node)
                time.sleep(pause_ms / 1000)
                cluster.resume(before.node)
                time.sleep(0.7)
                lost += cluster.wait_leader().epoch > before.epoch
            print(f"{lost} of 10 pauses of {pause_ms} ms deposed the leader", flush=True)
        times = []
        for wait_s in np.random.default_rng(1).uniform(1, 3, 120):
            time.sleep(wait_s)
            before, start = cluster.wait_leader(), cluster.now_ms
            cluster.crash(before.node)
            times.append(cluster.wait_leader(after_epoch=before.epoch).at_ms - start)
            cluster.restart(before.node)
            cluster.wait_ready([before.node])
    advised = el.advise("nomad", settings=[{}]).rows[0].failover_median_ms
    print(f"median failover: {np.median(times):.0f} ms real, {advised} advised")
    crash = el.experiments.leader_crash(until="elected")
    preset = el.presets["hashicorp_raft"].make(3)
    simulated = el.sweep(preset, experiment=crash, network=LOOPBACK, trials=100_000, seed=1)
    for name, each in (("real", times), ("preset", simulated.column("elected_ms"))):
        print(name, "p5, p25, p50, p75, p95:", np.percentile(each, (5, 25, 50, 75, 95)).round())


if __name__ == "__main__" and sys.argv[1:] == ["hashicorp"]:
    try_hashicorp()
elif __name__ == "__main__":
    print("| case | hours | estimated | counted |\n|---|--:|--:|--:|")
    for name, case in CASES.items():
        estimated, counted = compare(case)
        print(f"| {name} | {case.hours} | {estimated:.0f} | {counted} |", flush=True)
