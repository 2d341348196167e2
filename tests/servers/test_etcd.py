"""Starts real etcd clusters, injects faults, and checks that no process or file is left behind."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

import electionlab as el
from bench.servers.calibration.__main__ import app
from bench.servers.etcd import EtcdCluster
from bench.servers.harness.processes import ServerError
from tests.servers.helpers import (
    assert_matches_schema,
    assert_one_leader_per_epoch,
    call_etcd,
    is_running,
    pids_of,
    process_tree,
    single_etcd,
    successor,
)
from tests.support import rows
from tests.waiting import wait_until


@pytest.mark.parametrize("pre_vote", [True, False])
def test_a_killed_paused_or_isolated_leader_is_replaced(pre_vote: bool, tmp_path: Path) -> None:
    with EtcdCluster(heartbeat_ms=50, election_ms=500, pre_vote=pre_vote) as cluster:
        folder = cluster.processes.folder
        assert folder.stat().st_mode & 0o777 == 0o700
        pids = pids_of(cluster)
        assert len(pids) == 5  # the supervisor, the proxy and three members
        for _ in range(3):
            leader = cluster.wait_leader()
            cluster.crash(leader.node)
            successor(cluster, leader)
            cluster.restart(leader.node)
            cluster.wait_ready([leader.node])
        leader = cluster.wait_leader()
        cluster.pause(leader.node)
        successor(cluster, leader)
        cluster.resume(leader.node)
        leader = cluster.wait_leader()
        cluster.partition([leader.node])
        successor(cluster, leader)
        cluster.heal()
        wait_until(lambda: all(map(cluster.is_ready, (1, 2, 3))), "all members know a leader")
        pids += pids_of(cluster)
        logs = "".join(log.read_text() for log in folder.glob("member*.log"))
        assert ("became pre-candidate" in logs) == pre_vote
    assert not any(map(is_running, pids))
    assert not folder.exists()

    trace = cluster.trace
    assert_one_leader_per_epoch(trace)
    assert len(trace.failover_times_ms) >= 4
    assert trace.system["server"].startswith("etcd 3.")
    actions = [row["action"] for row in rows(trace, kind="action")]
    assert actions == ["crash", "restart"] * 3 + ["pause", "resume", "partition", "heal"]
    axes = trace.plot()
    assert "etcd 3." in axes.texts[-1].get_text()
    assert axes.get_xlabel() == "time (ms)"

    path = tmp_path / "real.jsonl"
    assert_matches_schema(trace, path)
    again = el.Trace.load(path)
    assert isinstance(again, el.types.ObservedTrace)
    assert again.to_frame().equals(trace.to_frame())
    path.write_text(path.read_text().replace('"leader"', '"follower"', 1))
    with pytest.raises(el.types.TraceError, match="checksum"):
        el.types.ObservedTrace.load(path)
    with pytest.raises(ValueError, match="cannot be replayed"):
        trace.replay()


def test_a_leader_with_a_stalled_disk_is_replaced(tmp_path: Path) -> None:
    def can_write() -> bool:
        try:
            return bool(call_etcd(endpoint, "kv/put", {"key": "YQ==", "value": "Yg=="}, 2))
        except ConnectionError:
            return False

    with EtcdCluster(write_delay_ms=0, partitions=False) as cluster:
        old = cluster.wait_leader()
        endpoint = cluster.endpoints[old.node - 1]
        cluster.set_disk(old.node, 3_600_000)
        assert not can_write()
        successor(cluster, old)
        cluster.set_disk(old.node, 0)
        wait_until(can_write, "the member works again")
        pids = pids_of(cluster)
        assert len(pids) == 1 + 3 + 3  # each member has a process that delays its syncs
    wait_until(lambda: not any(map(is_running, pids)), "those exit with their members")
    assert_matches_schema(cluster.trace, tmp_path / "stall.jsonl")


def test_faults_need_a_running_cluster_and_set_disk_needs_a_write_delay() -> None:
    with pytest.raises(ServerError, match="not running"):
        single_etcd().crash(1)
    with single_etcd() as cluster, pytest.raises(ValueError, match="write_delay_ms=None"):
        cluster.set_disk(1, 5)


CALLER = """
import sys
from bench.servers.etcd import EtcdCluster
with EtcdCluster(1, heartbeat_ms=20, election_ms=200) as cluster:
    print(cluster.processes.folder, flush=True)
    sys.stdin.read()
"""


def test_nothing_is_left_when_the_caller_is_killed() -> None:
    with subprocess.Popen(
        [sys.executable, "-c", CALLER],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(p for p in sys.path if p)},
        text=True,
    ) as caller:
        assert caller.stdout is not None
        folder = Path(caller.stdout.readline().strip())
        assert folder.is_dir()
        pids = process_tree(caller.pid)[1:]
        assert len(pids) == 2  # the supervisor and the member
        caller.kill()
    wait_until(lambda: not any(map(is_running, pids)), "all its processes have exited")
    wait_until(lambda: not folder.exists(), "its folder is gone")


def test_members_exit_when_their_supervisor_is_killed() -> None:
    with single_etcd() as cluster:
        supervisor, member = pids_of(cluster)
        os.kill(supervisor, signal.SIGKILL)
        wait_until(lambda: not is_running(member), "the member exits")
        with pytest.raises(ServerError, match="ended"):
            cluster.crash(1)
        folder = cluster.processes.folder
    shutil.rmtree(folder, ignore_errors=True)  # the supervisor cannot remove it any more


def test_calibrate_measures_every_kill() -> None:
    arguments = ["etcd", "--heartbeat", "50ms", "--election", "500ms", "--kills", "2"]
    arguments += ["--trials", "50", "--json", "--quiet"]
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 0, result.output
    found = json.loads(result.output)
    assert found["real"]["runs"] == 2
    assert found["simulated"]["runs"] == 50
    assert 0 <= found["ks_distance"] <= 1
    assert found["ks_limit"] == pytest.approx(1.36 / 2**0.5)
