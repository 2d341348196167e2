"""Chooses the clusters and the order of the faults."""

from __future__ import annotations

import random
from pathlib import Path
from typing import Any

from audit_faults.injector import Cluster, capture
from audit_faults.score import CAUSES
from bench.servers.etcd import EtcdCluster
from bench.servers.hashicorp import HashicorpCluster
from bench.servers.zookeeper import ZooKeeperEnsemble

SYSTEMS: dict[str, type[Cluster]] = {
    "etcd": EtcdCluster,
    "hashicorp": HashicorpCluster,
    "zookeeper": ZooKeeperEnsemble,
}


def faults_for(system: str, seed: int) -> list[str]:
    """Every fault that applies to a system, in random order."""
    faults = random.Random(f"{system} {seed}").sample(list(CAUSES), len(CAUSES))
    if system == "zookeeper":
        return [fault for fault in faults if fault not in ("transfer", "short_timeout")]
    return sorted(faults, key=lambda fault: fault == "short_timeout")  # it is never repaired


def cluster_for(system: str, seed: int, brief: bool = False) -> Cluster:
    """Consecutive seeds vary the number of members, PreVote and the log format."""
    common: dict[str, Any] = {"nodes": 5 if seed % 3 == 2 else 3, "write_delay_ms": 0}
    if system == "zookeeper":
        return ZooKeeperEnsemble(tick_ms=300 if brief else 400, **common)
    common["pre_vote"] = seed % 2 == 0
    if brief:
        common["election_ms"] = (500, 1500, 700)[seed % 3]
    if system == "hashicorp":
        return HashicorpCluster(json_logs=seed % 4 >= 2, **common)
    cluster = EtcdCluster(**common)
    if cluster.server.version.startswith("3.4."):
        cluster.logger = "capnslog"  # the default of that version
    return cluster


def inject_all(system: str, seed: int, folder: Path, brief: bool = False) -> int:
    """Injects every fault once into a new cluster, and returns how many changed the leader."""
    folder /= f"{system}-{seed}"
    faults = [fault for fault in faults_for(system, seed) if not brief or fault != "short_timeout"]
    injector = capture(cluster_for(system, seed, brief), faults, folder, seed, brief=brief)
    return sum(fault["term_after"] > fault["term_before"] for fault in injector.faults)


def watch_healthy(system: str, minutes: float, folder: Path) -> None:
    """Runs a cluster with default timeouts, direct links and the real disk, without any fault."""
    disk: dict[str, Any] = {} if system == "hashicorp" else {"durable": True}
    cluster = SYSTEMS[system](partitions=False, **disk)
    capture(cluster, (), folder / f"{system}-healthy", 0, 60 * minutes)
