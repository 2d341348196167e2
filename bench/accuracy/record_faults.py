"""Measures real systems under faults for docs/validation/recorded_faults.md.

python bench/accuracy/record_faults.py etcd
python bench/accuracy/record_faults.py client-go
python bench/accuracy/record_faults.py hashicorp

`etcd` takes 30 minutes. `client-go` takes 10 minutes, after a build of several minutes.
`hashicorp` prints its results, and saves nothing.
"""

from __future__ import annotations

import argparse
import itertools
import json
import math
import random
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import NormalDist
from typing import Any

import numpy as np

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

import electionlab as el
from bench.servers.calibration.failover import LOOPBACK
from bench.servers.calibration.run import measure_etcd
from bench.servers.etcd import EtcdCluster
from bench.servers.harness import discovery, golang
from bench.servers.hashicorp import HashicorpCluster

MEASURED = Path(__file__).parent / "data/faults"
ELECTION_MS = (500, 1000, 2000)
#: The lengths of pauses are log-normal, with these percentiles.
PAUSE_MS = {"p50": 1000, "p99": 5000}
PAUSING_MS = 25 * 60_000
LEASES = (
    {"leaseDuration": 15_000, "renewDeadline": 10_000, "retryPeriod": 2000},
    {"leaseDuration": 30_000, "renewDeadline": 20_000, "retryPeriod": 4000},
)
#: The lengths of the API server's outages are uniform in this range.
OUTAGE_MS = (2000, 24_000)
SLOW_MS = 6000


def _pause(
    cluster: EtcdCluster, node: int | str, length_ms: float, draws: random.Random
) -> tuple[int, bool, int | None]:
    """Pauses a member, and then lets the cluster rest.

    Returns:
        The pause's actual length, whether it hit the leader, and the time from its start until a
        leader of a later term was elected. That time is None if there was no such leader.
    """
    old = cluster.wait_leader()
    node = cluster.pause(node)
    began_ms = cluster.now_ms
    time.sleep(length_ms / 1e3)
    cluster.resume(node)
    actual_ms = round(cluster.now_ms - began_ms)
    time.sleep(draws.uniform(1, 1.5))
    new = cluster.wait_leader()
    took_ms = round(new.at_ms - began_ms) if new.epoch > old.epoch else None
    return actual_ms, node == old.node, took_ms


def pause_members(election_ms: int) -> dict[str, Any]:
    """Pauses random members of an etcd cluster for random times, one member at a time."""
    draws, pauses = random.Random(election_ms), []
    sigma = math.log(PAUSE_MS["p99"] / PAUSE_MS["p50"]) / NormalDist().inv_cdf(0.99)
    cluster = EtcdCluster(heartbeat_ms=election_ms // 10, election_ms=election_ms, partitions=False)
    with cluster:
        start_ms = cluster.now_ms
        while cluster.now_ms - start_ms < PAUSING_MS:
            node, length_ms = draws.randint(1, 3), PAUSE_MS["p50"] * draws.lognormvariate(0, sigma)
            pauses.append(_pause(cluster, node, length_ms, draws))
        return cluster.system | {"elapsed_ms": round(cluster.now_ms - start_ms), "pauses": pauses}


def pause_equally(length_ms: int = 1150, count: int = 100) -> dict[str, Any]:
    """Pauses etcd's leader for the same time again and again."""
    draws = random.Random(1)
    with EtcdCluster(partitions=False) as cluster:
        pauses = [_pause(cluster, "leader", length_ms, draws) for _ in range(count)]
        return cluster.system | {"elapsed_ms": round(cluster.now_ms), "pauses": pauses}


def kill_leaders(election_ms: int) -> list[int]:
    """The times from a crash of etcd's leader to the next leader, in ms."""
    measured = measure_etcd(
        kills=100, heartbeat_ms=election_ms // 10, election_ms=election_ms, progress=False
    )
    return [round(ms) for ms in measured.real_ms]


def etcd() -> dict[str, Any]:
    """Runs two clusters for each election timeout, all at the same time."""
    with ThreadPoolExecutor(2 * len(ELECTION_MS)) as pool:
        paused, killed = pool.map(pause_members, ELECTION_MS), pool.map(kill_leaders, ELECTION_MS)
        runs = [run | {"crash_ms": times} for run, times in zip(paused, killed, strict=True)]
    return {"pause_ms": PAUSE_MS, "runs": runs, "equal_pauses": pause_equally()}


def client_go(count: int = 300) -> dict[str, Any]:
    """Runs ``count`` groups of electors for each setting and fault; see client_go/main.go."""
    source, draws = Path(__file__).with_name("client_go"), random.Random(1)
    runs: list[dict[str, Any]] = []
    trials = []
    for setting, fault in itertools.product(LEASES, ("crash", "silent", "refusing", "slow")):
        lengths = [0 if fault == "crash" else draws.randint(*OUTAGE_MS) for _ in range(count)]
        runs.append({"setting": setting, "fault": fault, "length_ms": lengths})
        trials += [{**setting, "fault": fault, "outage": ms, "slow": SLOW_MS} for ms in lengths]
    printed = subprocess.check_output([golang.build(source)], input=json.dumps(trials), text=True)
    report = json.loads(printed)
    results = iter(report["took"])
    return {
        "client_go": re.findall(r"client-go (\S+)", (source / "go.mod").read_text())[0],
        "machine": discovery.machine(),
        "worst_lag_ms": report["lag"],
        "outage_ms": OUTAGE_MS,
        "slow_ms": SLOW_MS,
        "runs": [run | {"took_ms": list(itertools.islice(results, count))} for run in runs],
    }


def hashicorp() -> None:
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
    crash = el.experiments.leader_crash(until="elected")
    preset = el.presets["hashicorp_raft"].make(3)
    simulated = el.sweep(preset, experiment=crash, network=LOOPBACK, trials=100_000, seed=1)
    for name, each in (("real", times), ("preset", simulated.column("elected_ms"))):
        print(name, "p5, p25, p50, p75, p95:", np.percentile(each, (5, 25, 50, 75, 95)).round())


if __name__ == "__main__":
    systems = {"etcd": etcd, "client-go": client_go, "hashicorp": hashicorp}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=list(systems))
    measure = systems[parser.parse_args().system]
    if recording := measure():
        text = json.dumps(recording, separators=(",", ":"))
        (MEASURED / f"{measure.__name__}.json").write_text(text + "\n")
