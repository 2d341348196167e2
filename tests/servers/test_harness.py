"""The parts of bench/servers that can be tested without etcd, Java or Go."""

from __future__ import annotations

import io
import struct
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from typer.testing import CliRunner

from bench.servers.calibration.__main__ import app
from bench.servers.calibration.run import calibrate
from bench.servers.etcd import EtcdCluster
from bench.servers.harness import etcd_client, zookeeper_auth
from bench.servers.harness.processes import Processes, ServerError
from bench.servers.harness.proxy import Proxy
from bench.servers.hashicorp import HashicorpCluster
from bench.servers.zookeeper import ZooKeeperEnsemble
from electionlab._util import system
from electionlab.tools.test_raft.golang import NotInstalledError


@pytest.fixture
def path_folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """An empty folder that replaces the PATH."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("ELECTIONLAB_ETCD", raising=False)
    return tmp_path


@pytest.mark.usefixtures("path_folder")
@pytest.mark.parametrize(
    ("cluster", "command"),
    [
        (EtcdCluster, "apt-get install etcd-server"),
        (EtcdCluster, "conda install -c conda-forge etcd"),
        (HashicorpCluster, "conda install -c conda-forge go"),
        (ZooKeeperEnsemble, "apt-get install default-jre-headless"),
    ],
)
def test_a_missing_program_says_how_to_install_it(
    cluster: Callable[[], object], command: str
) -> None:
    with pytest.raises(NotInstalledError, match=command):
        cluster()


@pytest.mark.parametrize(
    "start",
    [
        EtcdCluster,
        ZooKeeperEnsemble,
        HashicorpCluster,
        lambda: calibrate("etcd"),
        lambda: calibrate("etcd-lease"),
    ],
)
def test_real_servers_are_refused_outside_linux(
    start: Callable[[], object], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(system, "LINUX", False)
    with pytest.raises(NotInstalledError, match="only on Linux"):
        start()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("consul", "SYSTEM='consul'"),
        ("etcd-lease --ttl 1500ms", "ttl_s=1.5"),
        ("etcd --tick 1s", "--tick: does not apply to etcd"),
        ("etcd --measured a.json -k 5", "--kills: does not apply to a run with"),
    ],
)
def test_the_calibration_command_refuses_wrong_arguments(arguments: str, message: str) -> None:
    result = CliRunner().invoke(app, arguments.split())
    assert result.exit_code == 2
    assert message in result.output


def test_invalid_settings_are_refused() -> None:
    with pytest.raises(ValueError, match=r"election_ms=400: must be .*500"):
        EtcdCluster(heartbeat_ms=100, election_ms=400)
    with pytest.raises(ValueError, match="nodes=0"):
        EtcdCluster(0)
    with pytest.raises(ValueError, match="write_delay_ms=-1"):
        EtcdCluster(write_delay_ms=-1)
    with pytest.raises(ServerError, match="election timeout is not known"):
        _ = EtcdCluster(endpoints=["127.0.0.1:2379"]).min_ttl_s


@pytest.mark.parametrize(
    "endpoints", [[], "127.0.0.1:2379", ["127.0.0.1"], ["https://name:secret@host:2379"]]
)
def test_invalid_endpoints_are_refused(endpoints: Any) -> None:
    with pytest.raises(ValueError, match="endpoints="):
        EtcdCluster(endpoints=endpoints)


def test_an_endpoint_that_does_not_answer_is_reported() -> None:
    ensemble = ZooKeeperEnsemble(endpoints=["127.0.0.1:1"])
    ensemble.start_within_s = 0
    with pytest.raises(ServerError, match="does not answer"):
        ensemble.start()


def test_two_clusters_never_get_the_same_port() -> None:
    with Processes() as one, Processes() as other:
        ports = one.reserve_ports(1)
        # The other one draws that port first, and then any of the next hundred.
        draws = [(ports[0] - 20_000 + step) % 12_000 for step in range(100)]
        with mock.patch("secrets.randbelow", side_effect=draws):
            assert other.reserve_ports(1) != ports


def test_certificates_from_the_environment_are_used_only_with_tls(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # Otherwise, a user who has set them for etcdctl could not reach the servers started here.
    monkeypatch.setenv("ETCDCTL_CACERT", "ca.pem")
    monkeypatch.setenv("ZK_CACERT", "ca.pem")
    for module, scheme in ((etcd_client, "https://"), (zookeeper_auth, "tls://")):
        assert "ca_file" not in module.arguments(["host:1"])
        assert module.arguments([f"{scheme}host:1"])["ca_file"] == "ca.pem"


def test_a_password_may_contain_colons(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ETCDCTL_USER", "name:se:cret")
    assert etcd_client.arguments(["host:1"]) == {"user": "name", "password": "se:cret"}


def test_a_zookeeper_member_is_called_back_through_its_proxy() -> None:
    proxy = Proxy([{"port": 23881, "listen": 24881}])
    for version in (-65536, -65535):
        greeting = struct.pack("!qqi", version, 1, 15) + b"127.0.0.1:"
        assert proxy.redirect(greeting + b"23881 vote") == greeting + b"24881 vote"
    assert proxy.redirect(b"data 127.0.0.1:23881") == b"data 127.0.0.1:23881"


@pytest.mark.parametrize(("text", "priority"), [("/autogroup-7 nice -10\n", "-10"), ("", "")])
def test_the_supervisor_reads_the_callers_priority(
    monkeypatch: pytest.MonkeyPatch, text: str, priority: str
) -> None:
    # In some containers, processes are in no autogroup, and the file is empty.
    from bench.servers.harness import supervisor

    monkeypatch.setattr(supervisor, "open", lambda *_: io.StringIO(text), raising=False)
    assert supervisor._group_priority(7) == priority
