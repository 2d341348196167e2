"""Injects one fault into each real system, and audits the logs."""

from __future__ import annotations

from pathlib import Path

import pytest
from audit_faults.injector import Cluster, capture
from audit_faults.score import score

from bench.servers.etcd import EtcdCluster
from bench.servers.hashicorp import HashicorpCluster
from bench.servers.zookeeper import ZooKeeperEnsemble
from tests.support import rows

#: Long enough that an overloaded machine causes no second election while the fault lasts.
TIMEOUT_MS = 3000


def assert_explained(cluster: Cluster, fault: str, folder: Path) -> None:
    injector = capture(cluster, [fault], folder / fault, seed=1)
    # An election that the fault did not cause is not the subject here.
    findings = [finding for finding in score(folder / fault) if finding.verdict != "unprovoked"]
    assert [finding.verdict for finding in findings] == ["right"], findings
    assert rows(cluster.trace, role="leader", node=injector.leader, epoch=injector.term)


def test_the_audit_explains_a_stalled_disk_in_etcd(tmp_path: Path) -> None:
    cluster = EtcdCluster(election_ms=TIMEOUT_MS, write_delay_ms=0, partitions=False)
    assert_explained(cluster, "disk", tmp_path)


@pytest.mark.timeout(1200)  # the first run compiles the server
def test_the_audit_explains_a_killed_hashicorp_leader(tmp_path: Path) -> None:
    assert_explained(HashicorpCluster(election_ms=TIMEOUT_MS, write_delay_ms=0), "kill", tmp_path)
    logs = "".join(log.read_text() for log in tmp_path.glob("kill/*.log"))
    assert "connection refused" in logs  # the proxy does not answer for a dead member


def test_the_audit_explains_an_isolated_zookeeper_leader(tmp_path: Path) -> None:
    assert_explained(ZooKeeperEnsemble(tick_ms=TIMEOUT_MS // 5), "isolate", tmp_path)
