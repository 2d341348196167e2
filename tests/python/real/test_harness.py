"""The parts of `electionlab.real` that can be tested without etcd, Java or Go."""

from __future__ import annotations

import io
import struct
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli import app
from electionlab.real.harness import etcd_client, golang, zookeeper_auth
from electionlab.real.harness.processes import Processes
from electionlab.real.harness.proxy import Proxy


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
        ("EtcdCluster", "apt-get install etcd-server"),
        ("EtcdCluster", "conda install -c conda-forge etcd"),
        ("HashicorpCluster", "conda install -c conda-forge go"),
        ("ZooKeeperEnsemble", "apt-get install default-jre-headless"),
    ],
)
@pytest.mark.needs("linux")
def test_a_missing_program_says_how_to_install_it(cluster: str, command: str) -> None:
    with pytest.raises(el.real.NotInstalledError, match=command):
        getattr(el.real, cluster)()


@pytest.mark.parametrize(
    ("version", "accepted"),
    [("1.9.7", False), ("1.25.14", False), ("1.26.0", True), ("1.27rc1", True), ("2.0", True)],
)
@pytest.mark.needs("linux")
def test_a_go_compiler_that_is_too_old_is_refused(
    path_folder: Path, version: str, accepted: bool
) -> None:
    go = path_folder / "go"
    go.write_text(f"#!/bin/sh\necho go version go{version} linux/amd64\n")
    go.chmod(0o700)
    if accepted:
        assert golang.compiler() == (str(go), version)
    else:
        with pytest.raises(el.real.NotInstalledError, match=rf"Go {version}, .* 1\.26 or newer"):
            golang.compiler()


@pytest.mark.needs("linux")
def test_invalid_settings_are_refused() -> None:
    with pytest.raises(ValueError, match=r"election_ms=400: must be .*500"):
        el.real.EtcdCluster(heartbeat_ms=100, election_ms=400)
    with pytest.raises(ValueError, match="nodes=0"):
        el.real.EtcdCluster(0)
    with pytest.raises(ValueError, match="write_delay_ms=-1"):
        el.real.EtcdCluster(write_delay_ms=-1)
    with pytest.raises(ValueError, match="recipe='paxos'"):
        el.real.Contest(endpoints=["127.0.0.1:1"], recipe="paxos")
    with pytest.raises(ValueError, match=r"ttl_s=1\.5"):
        el.real.Contest(endpoints=["127.0.0.1:1"], recipe="etcd", ttl_s=1.5)
    with pytest.raises(ValueError, match="path='/'"):
        el.real.Contest(endpoints=["127.0.0.1:1"], recipe="etcd", path="/").start()
    with pytest.raises(el.real.ServerError, match="election timeout is not known"):
        _ = el.real.EtcdCluster(endpoints=["127.0.0.1:2379"]).min_ttl_s
    result = CliRunner().invoke(app, ["study", "calibrate", "consul"])
    assert result.exit_code == 2
    assert "consul" in result.output


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    "endpoints", [[], "127.0.0.1:2379", ["127.0.0.1"], ["https://name:secret@host:2379"]]
)
def test_invalid_endpoints_are_refused(endpoints: Any) -> None:
    with pytest.raises(ValueError, match="endpoints="):
        el.real.EtcdCluster(endpoints=endpoints)
    with pytest.raises(ValueError, match="endpoints="):
        el.real.Contest(endpoints=endpoints, recipe="etcd")


@pytest.mark.needs("threads")
def test_an_endpoint_that_does_not_answer_is_reported() -> None:
    ensemble = el.real.ZooKeeperEnsemble(endpoints=["127.0.0.1:1"])
    ensemble.start_within_s = 0
    with pytest.raises(el.real.ServerError, match="does not answer"):
        ensemble.start()


@pytest.mark.needs("linux")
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


def test_a_password_may_contain_colons_and_is_not_repeated_in_an_error(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("ETCDCTL_USER", "name:se:cret")
    monkeypatch.setenv("ZK_AUTH", "digest:name:se:cret")
    for module in (etcd_client, zookeeper_auth):
        assert module.arguments(["host:1"]) == {"user": "name", "password": "se:cret"}
    monkeypatch.setenv("ZK_AUTH", "name:secret")
    with pytest.raises(ValueError, match="ZK_AUTH") as error:
        zookeeper_auth.arguments(["host:1"])
    assert "secret" not in str(error.value)


@pytest.mark.needs("linux")
def test_a_zookeeper_member_is_called_back_through_its_proxy() -> None:
    proxy = Proxy([{"port": 23881, "listen": 24881}])
    for version in (-65536, -65535):
        greeting = struct.pack("!qqi", version, 1, 15) + b"127.0.0.1:"
        assert proxy.redirect(greeting + b"23881 vote") == greeting + b"24881 vote"
    assert proxy.redirect(b"data 127.0.0.1:23881") == b"data 127.0.0.1:23881"


@pytest.mark.parametrize(("text", "priority"), [("/autogroup-7 nice -10\n", "-10"), ("", "")])
@pytest.mark.needs("linux")
def test_the_supervisor_reads_the_callers_priority(
    monkeypatch: pytest.MonkeyPatch, text: str, priority: str
) -> None:
    # In some containers, processes are in no autogroup, and the file is empty.
    from electionlab.real.harness import supervisor

    monkeypatch.setattr(supervisor, "open", lambda *_: io.StringIO(text), raising=False)
    assert supervisor._group_priority(7) == priority
