"""Connects to servers that bench/servers did not start, with TLS and a password."""

from __future__ import annotations

from pathlib import Path

import pytest

from bench.servers.etcd import EtcdCluster
from bench.servers.harness.processes import Processes, ServerError
from bench.servers.zookeeper import ZooKeeperEnsemble
from electionlab.client import ElectionError, RefusedError
from tests.servers.external import PASSWORD, make_certificate, start_etcd, start_zookeeper
from tests.servers.helpers import call_etcd, keys_below
from tests.support import rows
from tests.waiting import wait_until

USER = "root"


def start_error(endpoint: str) -> str:
    """Why one attempt to connect to an etcd fails, or "" if it succeeds."""
    cluster = EtcdCluster(endpoints=[endpoint])
    cluster.start_within_s = 0
    try:
        with cluster:
            return ""
    except ServerError as error:
        return str(error)


def test_etcd_is_reached_with_tls_and_a_password(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    certificate, key = both = make_certificate(tmp_path)
    with Processes() as processes:
        url = start_etcd(processes, both)
        wait_until(lambda: "certificate" in start_error(url), "the certificate is rejected")
        monkeypatch.setenv("ETCDCTL_CACERT", certificate)
        monkeypatch.setenv("ETCDCTL_CERT", certificate)
        monkeypatch.setenv("ETCDCTL_KEY", key)
        wait_until(lambda: not start_error(url), "the certificate is accepted")
        call_etcd(url, "auth/user/add", {"name": USER, "password": PASSWORD})
        call_etcd(url, "auth/user/grant", {"user": USER, "role": "root"})
        call_etcd(url, "auth/enable", {})
        with pytest.raises(RefusedError, match=r"denied|user name is empty"):
            keys_below(url, "/jobs")
        monkeypatch.setenv("ETCDCTL_USER", f"{USER}:wrong")
        with pytest.raises(ElectionError, match="authentication failed"):
            keys_below(url, "/jobs")
        monkeypatch.setenv("ETCDCTL_USER", f"{USER}:{PASSWORD}")
        with EtcdCluster(endpoints=[url]) as cluster:
            assert cluster.wait_leader().node == 1
            with pytest.raises(ServerError, match="not started here"):
                cluster.crash("leader")
        assert keys_below(url, "/jobs") == []
        assert "etcd 3." in cluster.trace.system["server"]
        cluster.trace.save(tmp_path / "trace.jsonl")
        text = (tmp_path / "trace.jsonl").read_text()
        for secret in (USER, PASSWORD, "own.key", "own.pem", url.removeprefix("https://127.0.0.1")):
            assert secret not in text
        assert rows(cluster.trace, role="leader")


def test_zookeeper_is_reached_with_tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    certificate, key = both = make_certificate(tmp_path)
    with Processes() as processes:
        _, url = start_zookeeper(processes, both)
        monkeypatch.setenv("ZK_CACERT", certificate)
        monkeypatch.setenv("ZK_CERT", certificate)
        monkeypatch.setenv("ZK_KEY", key)
        ensemble = ZooKeeperEnsemble(endpoints=[url])
        wait_until(lambda: ensemble.is_ready(1), "the server has started")
        with ensemble:
            assert ensemble.wait_leader().node == 1
        ensemble.trace.save(tmp_path / "trace.jsonl")
        text = (tmp_path / "trace.jsonl").read_text()
        assert "ZooKeeper 3." in text
        for secret in ("own.key", "own.pem", url.removeprefix("tls://127.0.0.1")):
            assert secret not in text


def test_an_observer_sees_a_crash_and_the_next_leader() -> None:
    def both_report_the_same_leader() -> bool:
        logged, polled = own.leader, observer.leader
        return bool(
            logged and polled and (logged.node, logged.epoch) == (polled.node, polled.epoch)
        )

    with (
        EtcdCluster(heartbeat_ms=50, election_ms=500, partitions=False) as own,
        EtcdCluster(endpoints=own.endpoints) as observer,
    ):
        wait_until(both_report_the_same_leader, "the observer sees the leader")
        crashed = own.crash(own.wait_leader().node)
        wait_until(both_report_the_same_leader, "the observer sees the next leader")
        wait_until(lambda: rows(observer.trace, role="down", node=crashed), "it sees the crash")
    assert observer.system["server"] == own.system["server"]
