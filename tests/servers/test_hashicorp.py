"""Starts a real cluster of hashicorp/raft, and kills its leader."""

from __future__ import annotations

import pytest

from bench.servers.hashicorp import HashicorpCluster
from tests.servers.helpers import assert_one_leader_per_epoch, successor
from tests.waiting import wait_until


@pytest.mark.timeout(1200)  # the first run compiles the server
def test_a_killed_leader_is_replaced() -> None:
    with HashicorpCluster(election_ms=3000) as cluster:
        old = cluster.wait_leader()
        cluster.crash(old.node)
        new = successor(cluster, old)
        assert cluster.status(new.node) == ("leader", new.node, new.epoch)
        log = cluster.processes.log(f"member{new.node}")
        wait_until(
            lambda: "connection refused" in log.read_text(),
            "the proxy does not answer for a dead member",
        )
    assert_one_leader_per_epoch(cluster.trace)
