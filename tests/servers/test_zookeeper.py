"""Starts real ZooKeeper ensembles, and checks how followers detect the loss of their leader."""

from __future__ import annotations

from bench.servers.zookeeper import ZooKeeperEnsemble
from tests.servers.helpers import assert_one_leader_per_epoch, is_running, pids_of, successor
from tests.support import rows
from tests.waiting import wait_until


def role_of(ensemble: ZooKeeperEnsemble, node: int) -> str:
    try:
        return ensemble.status(node)[0]
    except OSError:
        return "no answer"


def test_a_crash_is_detected_without_waiting_for_the_sync_limit() -> None:
    # The sync limit is over half an hour, so only the closed connections can start an election.
    with ZooKeeperEnsemble(init_limit=60, sync_limit=1000, partitions=False) as ensemble:
        pids = pids_of(ensemble)
        assert len(pids) == 4  # the supervisor and three members
        leader = ensemble.wait_leader()
        ensemble.crash(leader.node)
        successor(ensemble, leader)
        ensemble.restart(leader.node)
        ensemble.wait_ready([leader.node])
    assert not any(map(is_running, pids))
    trace = ensemble.trace
    assert_one_leader_per_epoch(trace)
    assert trace.failover_times_ms
    assert min(trace.failover_times_ms) > 0
    assert trace.system["server"].startswith("ZooKeeper 3.")


def test_a_pause_is_detected_when_the_sync_limit_expires() -> None:
    with ZooKeeperEnsemble(tick_ms=500, init_limit=60, partitions=False) as ensemble:
        leader = ensemble.wait_leader()
        ensemble.pause(leader.node)
        successor(ensemble, leader)
        followers = {1, 2, 3} - {leader.node}
        logs = "".join(ensemble.processes.log(f"member{n}").read_text() for n in followers)
        assert "SocketTimeoutException" in logs
        ensemble.resume(leader.node)
        wait_until(lambda: role_of(ensemble, leader.node) == "follower", "the old leader follows")
    assert_one_leader_per_epoch(ensemble.trace)
    assert ensemble.trace.failover_times_ms


def test_an_isolated_leader_is_replaced() -> None:
    with ZooKeeperEnsemble(tick_ms=600, init_limit=60) as ensemble:
        leader = ensemble.wait_leader()
        ensemble.partition([leader.node])
        new = successor(ensemble, leader)
    assert_one_leader_per_epoch(ensemble.trace)
    assert rows(ensemble.trace, role="follower", leader=new.node)
