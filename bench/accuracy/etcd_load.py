"""Puts real etcd and the simulated Raft under the same load; see etcd_load.md.

python bench/accuracy/etcd_load.py measure
python bench/accuracy/etcd_load.py

The first command measures real etcd again, in about seven minutes. The second compares the stored
measurements with the simulation.
"""

from __future__ import annotations

import contextlib
import json
import math
import random
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
from scipy import stats

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

import electionlab as el
from bench.servers.calibration.failover import LOOPBACK
from bench.servers.etcd import EtcdCluster
from bench.servers.harness import etcd_client
from bench.servers.harness.processes import ServerError
from electionlab.client import ElectionError
from electionlab.client._gateway import encode

MEASURED = Path(__file__).parent / "data/load/etcd.json"
WRITE_MS = 50
STALL_MS = 600_000
#: How long to wait for a new leader: more than two of the longest election timeouts.
PATIENCE_MS = 5000
#: How long the clients write before a fault.
LOAD_MS = (500, 700)
CLIENTS = (1, 2, 4, 8, 16, 32)
#: By name: the fault, the number of clients, and the number of real trials.
FAULTS = {"crash": ("crash", 4, 40), "stall": ("stall", 4, 40), "idle stall": ("stall", 0, 4)}

# --- real -----------------------------------------------------------------------------------------


@contextlib.contextmanager
def real_load(endpoint: str, clients: int) -> Iterator[list[float]]:
    """Runs clients that each write one value after another. Yields the times of the answers."""
    answered: list[float] = []
    stop = threading.Event()

    def write() -> None:
        gateway = etcd_client.gateway([endpoint], timeout_s=2)
        with contextlib.closing(gateway), contextlib.suppress(ElectionError):
            while not stop.is_set():
                gateway.call("kv/put", {"key": encode("key"), "value": encode("value")})
                answered.append(time.monotonic())

    threads = [threading.Thread(target=write) for _ in range(clients)]
    for thread in threads:
        thread.start()
    try:
        yield answered
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def real_throughput(cluster: EtcdCluster, clients: int) -> float:
    """Commits per second, over three seconds after a warm-up."""
    with real_load(cluster.endpoints[cluster.wait_leader().node - 1], clients) as answered:
        start = time.monotonic() + 0.5
        time.sleep(3.5)
    return sum(start <= at < start + 3 for at in answered) / 3


def real_failover(cluster: EtcdCluster, fault: str, clients: int, seed: int) -> Any:
    """The milliseconds from the fault to the next leader, or None if there is no new leader."""
    time.sleep(0.5)
    old, took_ms = cluster.wait_leader(), None
    with real_load(cluster.endpoints[old.node - 1], clients):
        time.sleep(random.Random(seed).uniform(*LOAD_MS) / 1e3)
        began_ms = cluster.now_ms
        if fault == "crash":
            cluster.crash(old.node)
        else:
            cluster.set_disk(old.node, STALL_MS)
        with contextlib.suppress(ServerError):
            took_ms = round(
                cluster.wait_leader(PATIENCE_MS, after_epoch=old.epoch).at_ms - began_ms
            )
        if fault == "crash":
            cluster.restart(old.node)
        else:
            cluster.set_disk(old.node, WRITE_MS)
    cluster.wait_ready([old.node])
    return took_ms


def measure() -> dict[str, Any]:
    """Runs every experiment on three real members."""
    with EtcdCluster(3, write_delay_ms=WRITE_MS, partitions=False) as cluster:
        rates = {n: [round(real_throughput(cluster, n), 1) for _ in range(3)] for n in CLIENTS}
        failovers = {
            name: [real_failover(cluster, fault, clients, seed) for seed in range(trials)]
            for name, (fault, clients, trials) in FAULTS.items()
        }
    return {"system": cluster.system, "commits_per_s": rates, "failover_ms": failovers}


# --- simulated ------------------------------------------------------------------------------------


class SimulatedLoad:
    """Three simulated members, with clients that write to node 1 for as long as it leads."""

    def __init__(self, preset: str, clients: int, seed: int) -> None:
        self.cluster = el.Cluster(
            el.presets[preset].make(3, log=True),
            machine=el.Machine(write_delay_ms=WRITE_MS),
            network=LOOPBACK,
            write_mode="pipelined",
            initial_leader=1,
            seed=seed,
            record=False,
        )
        self.cluster.run_for(500 + 100 * random.Random(-seed).random())
        self.commits = 0
        self._propose(clients)

    def _propose(self, count: int) -> None:
        for _ in range(count):
            self.cluster.command(1, "Propose", value=0)

    def run_for(self, ms: float) -> None:
        """Runs until the time is up or another node leads. Every answer prompts a new write."""
        cluster, end = self.cluster, self.cluster.now + ms
        while cluster.leader in (1, None) and cluster.pending[0].at_ms < end:
            event = cluster.step()
            if (event.node, event.role, event.message_kind) == (1, "leader", "AppendEntriesReply"):
                before, self.commits = self.commits, cluster.node(1)["commit_index"] - 1
                self._propose(self.commits - before)
        if cluster.leader in (1, None):
            cluster.run(until=end)


def simulated_throughput(clients: int) -> float:
    """Commits per second, over three seconds after a warm-up."""
    load = SimulatedLoad("etcd", clients, 1)
    load.run_for(500)
    before = load.commits
    load.run_for(3000)
    return (load.commits - before) / 3


def simulated_failover(preset: str, fault: str, clients: int, seed: int) -> float | None:
    """The milliseconds from the fault to the next leader, or None if there is no new leader."""
    load = SimulatedLoad(preset, clients, seed)
    load.run_for(random.Random(seed).uniform(*LOAD_MS))
    cluster, began_ms = load.cluster, load.cluster.now
    cluster.act(el.actions.crash(1) if fault == "crash" else el.actions.set_disk(1, STALL_MS))
    load.run_for(PATIENCE_MS)
    assert not cluster.violations
    return None if cluster.leader in (1, None) else cluster.now - began_ms


# --- side by side ---------------------------------------------------------------------------------


def print_throughput() -> None:
    """Prints the measured and the simulated commits per second."""
    print("clients   etcd (range of 3)   simulated   ratio")
    for clients, rates in json.loads(MEASURED.read_text())["commits_per_s"].items():
        real, model = np.mean(rates), simulated_throughput(int(clients))
        span = f"({min(rates):.0f} to {max(rates):.0f})"
        print(f"{clients:>7}{real:7.0f} {span:12}{model:12.0f}{model / real:8.2f}")


def print_failovers(factor: int = 5) -> None:
    """Prints the times to the next leader, with ``factor`` simulated trials per real one."""
    print(f"{'':22}new leader    10 %  median    90 %")
    for name, measured in json.loads(MEASURED.read_text())["failover_ms"].items():
        fault, clients, trials = FAULTS[name]
        model = [simulated_failover("etcd", fault, clients, s) for s in range(factor * trials)]
        samples = [[ms for ms in times if ms is not None] for times in (measured, model)]
        totals = {"etcd": len(measured), "simulated": len(model)}
        for (who, total), times in zip(totals.items(), samples, strict=True):
            spread = np.quantile(times, (0.1, 0.5, 0.9)) if times else ()
            print(f"{name:12}{who:10}{len(times):3} of {total:3}", *(f"{x:7.0f}" for x in spread))
        if all(samples):
            distance = stats.ks_2samp(*samples, method="asymp").statistic
            limit = 1.36 * math.sqrt(sum(1 / len(times) for times in samples))
            print(f"{name:12}KS distance {distance:.2f}, limit {limit:.2f}")


if __name__ == "__main__":
    if sys.argv[1:] == ["measure"]:
        MEASURED.write_text(json.dumps(measure()) + "\n")
    print_throughput()
    print_failovers()
