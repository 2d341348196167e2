"""Measures real etcd and real client-go for docs/validation/advice_accuracy.md.

python bench/accuracy/measure_advice.py etcd        # 30 minutes
python bench/accuracy/measure_advice.py client-go   # 10 minutes, after a build of several minutes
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

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

from bench.servers.calibration.run import measure_etcd
from bench.servers.etcd import EtcdCluster
from bench.servers.harness import discovery, golang

MEASURED = Path(__file__).parent / "data/advice"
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


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=["etcd", "client-go"])
    measure = etcd if parser.parse_args().system == "etcd" else client_go
    text = json.dumps(measure(), separators=(",", ":"))
    (MEASURED / f"{measure.__name__}.json").write_text(text + "\n")
