"""Injects one fault into each real system, and audits the logs."""

from __future__ import annotations

from pathlib import Path

import pytest
from audit_faults.drill import Cluster, capture
from audit_faults.score import score

from electionlab.real import EtcdCluster, HashicorpCluster, ZooKeeperEnsemble

pytestmark = [pytest.mark.server, pytest.mark.slow]


def assert_explained(cluster: Cluster, fault: str, folder: Path) -> None:
    drill = capture(cluster, [fault], folder / fault, seed=1)
    # A busy machine may cause elections of its own.
    findings = [finding for finding in score(folder / fault) if finding.verdict != "unprovoked"]
    assert [finding.verdict for finding in findings] == ["right"], findings
    trace = cluster.trace
    rows = (trace.row(number) for number in range(len(trace)))
    logged = {(row["node"], row["epoch"]) for row in rows if row.get("role") == "leader"}
    assert (drill.leader, drill.term) in logged


def test_the_disk_of_an_etcd_leader_stalls(tmp_path: Path) -> None:
    assert_explained(EtcdCluster(write_delay_ms=0, partitions=False), "disk", tmp_path)


@pytest.mark.timeout(600)  # the first run compiles the server
def test_a_hashicorp_leader_is_killed(tmp_path: Path) -> None:
    assert_explained(HashicorpCluster(write_delay_ms=0), "kill", tmp_path)
    logs = "".join(log.read_text() for log in tmp_path.glob("kill/*.log"))
    assert "connection refused" in logs  # the proxy does not answer for a dead member


def test_a_zookeeper_leader_is_isolated(tmp_path: Path) -> None:
    assert_explained(ZooKeeperEnsemble(tick_ms=400), "isolate", tmp_path)
