"""What `electionlab.client` does before it reaches a server: imports, arguments and errors."""

from __future__ import annotations

import inspect
import math
import signal
import socket
import ssl
import subprocess
import sys
import threading
import traceback
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from electionlab import client
from electionlab.client import ClosedError, Election, EtcdElection, ZooKeeperElection
from electionlab.client._command import main
from electionlab.client._waiting import in_signal_handler
from tests.waiting import DEADLINE_S, ctrl_c_raises, wait_until


@pytest.fixture(params=[EtcdElection, ZooKeeperElection])
def kind(request: pytest.FixtureRequest) -> Any:
    return request.param


@pytest.fixture
def dead() -> Iterator[str]:
    """An endpoint at which nothing listens."""
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{unused.getsockname()[1]}"


def test_the_client_loads_neither_the_engine_nor_numpy_nor_kazoo_for_etcd(dead: str) -> None:
    code = f"""
import sys
import electionlab
before = set(sys.modules)
from electionlab.client import EtcdElection, UnavailableError
try:
    EtcdElection({dead!r}, "/jobs", ttl_s=1, connect_timeout_s=0.001).connect()
except UnavailableError:
    print(*set(sys.modules) - before)
    print(*sys.modules)
"""
    output = subprocess.check_output([sys.executable, "-c", code], text=True)
    added, loaded = (set(line.split()) for line in output.splitlines())
    assert not loaded & {"electionlab._core", "numpy", "kazoo"}
    others = {name for name in added if name.partition(".")[0] not in sys.stdlib_module_names}
    others.discard("_missing_stdlib_info")  # part of Python 3.15, but not in that list
    assert {".".join(name.split(".")[:2]) for name in others} == {"electionlab.client"}


def test_both_systems_take_the_same_arguments() -> None:
    zookeeper = dict(inspect.signature(ZooKeeperElection).parameters)
    del zookeeper["sasl_options"]
    assert zookeeper == dict(inspect.signature(EtcdElection).parameters)


@pytest.mark.parametrize(
    ("endpoints", "shown"),
    [
        ("a:1", "a:1"),
        (" a:1, b.example:2/ ", "a:1,b.example:2"),
        (("a:1", "[::1]:2"), "a:1,[::1]:2"),
    ],
)
def test_endpoints_are_a_string_or_a_list(kind: type[Election], endpoints: Any, shown: str) -> None:
    assert repr(shown) in repr(kind(endpoints, "/jobs"))


@pytest.mark.parametrize(
    ("parameter", "values"),
    [
        (
            "endpoints",
            ["", [], None, 2379, "host", "host:0", "host:65536", ("host", 2379), "::1:2"],
        ),
        ("endpoints", ["ftp://host:1", "host:1/chroot", "a:1,", "a..b:1", "a" * 64 + ":1", b"a:1"]),
        ("path", ["", "/", None, b"/jobs", Path("jobs"), "/a\0b", "/a\udc80"]),
        ("name", ["", 7, b"a", "a" * 1001]),
        ("ttl_s", [0, -1, math.nan, math.inf, 1e12, "10", None, True]),
        ("connect_timeout_s", [0, -1, None]),
        ("user", ["without a password"]),
        ("password", ["without a user"]),
        ("ca_file", ["missing.pem", __file__, ""]),
        ("cert_file", ["missing.pem", __file__]),
        ("key_file", [__file__]),
        ("ssl_context", [True]),
    ],
)
def test_a_wrong_argument_is_named(kind: type[Election], parameter: str, values: list[Any]) -> None:
    for value in values:
        with pytest.raises(ValueError, match=parameter):
            kind(**{"endpoints": "host:1", "path": "/jobs", parameter: value})


def test_each_system_has_limits_of_its_own() -> None:
    with pytest.raises(ValueError, match=r"ttl_s=1\.5"):
        EtcdElection("host:1", "/jobs", ttl_s=1.5)
    for path in ("jobs", "/a//b", "/a/../b"):
        EtcdElection("host:1", path)
        with pytest.raises(ValueError, match="path="):
            ZooKeeperElection("host:1", path, ttl_s=1.5)


def test_tls_is_never_dropped_in_silence() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with pytest.raises(ValueError, match="TLS"):
        EtcdElection("http://a:1", "/jobs", ssl_context=context)
    with pytest.raises(ValueError, match="TLS"):
        EtcdElection("http://a:1,https://b:1", "/jobs")
    with pytest.raises(ValueError, match="ca_file"):
        EtcdElection("a:1", "/jobs", ssl_context=context, ca_file="ca.pem")


def test_the_first_connection_uses_an_ssl_module_that_was_patched_later(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # Under gunicorn, the master creates the election, and gevent then patches each worker.
    tls = EtcdElection("https://a:1", "/jobs")._settings.tls
    patched = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    monkeypatch.setattr(ssl, "create_default_context", lambda cafile: patched)
    assert tls is not None
    assert tls() is patched


@pytest.mark.parametrize(
    "arguments",
    [
        {"endpoints": "https://me:hunter2@host:1"},
        {"endpoints": ["host:1", "me:hunter2@host:1"]},
        {"endpoints": b"me:hunter2@host:1"},
        {"password": "hunter2"},
        {"password": "hunter2", "user": "me:hunter2"},
        {"user": "me", "password": b"hunter2"},
        {"sasl_options": {"password": "hunter2"}},
        {"sasl_options": "me:hunter2"},
        {"sasl_options": {"mechanism": "DIGEST-MD5", "password": "hunter2"}},
        {"sasl_options": {"mechanism": "MD5", "username": "me", "password": "hunter2"}},
        {"key_file": "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"},
        {"cert_file": b"-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"},
    ],
)
def test_an_error_does_not_repeat_a_secret(arguments: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=list(arguments)[-1]) as caught:
        ZooKeeperElection(**{"endpoints": "host:1", "path": "/jobs", **arguments})
    assert "hunter2" not in "".join(traceback.format_exception(caught.value))


@pytest.mark.parametrize(
    "words",
    [
        "--user me:hunter2 /jobs -- missing",
        "--password=hunter2 /jobs -- missing",
        "--password hunter2 /jobs -- missing",
        "/jobs --password hunter2 -- missing",
        "/jobs -phunter2 -- missing",
        "/jobs --user me hunter2 -- missing",
        "/jobs missing --password hunter2",
    ],
)
def test_the_command_refuses_a_password_among_its_options_without_repeating_it(
    words: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("ELECTIONLAB_PASSWORD", "hunter2")
    with pytest.raises(SystemExit, match="2"):
        main(["--etcd", "host:1", *words.split()])
    assert "hunter2" not in "".join(capsys.readouterr())


def test_a_missing_library_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "puresasl", None)
    with pytest.raises(ImportError, match="pure-sasl"):
        ZooKeeperElection("host:1", "/jobs", sasl_options={"mechanism": "GSSAPI"})
    monkeypatch.setitem(sys.modules, "kazoo", None)
    with pytest.raises(ImportError, match="kazoo"):
        ZooKeeperElection("host:1", "/jobs")


def test_arguments_are_checked_before_connecting(kind: type[Election]) -> None:
    election = kind("host:1", "/jobs")
    for method in (election.campaign, election.observe):
        with pytest.raises(ValueError, match="timeout_s=-1"):
            method(timeout_s=-1)
    with pytest.raises(ValueError, match="key=''"):
        election.get("")


def test_an_unused_election_can_resign_and_close(kind: type[Election]) -> None:
    election = kind("host:1", "/jobs")
    election.resign()
    election.close()
    election.close()
    with pytest.raises(ClosedError):
        election.connect()


def test_a_failed_connection_leaves_no_thread(kind: type[Election], dead: str) -> None:
    threads = set(threading.enumerate())
    with pytest.raises(ConnectionError, match=dead) as caught:
        kind(dead, "/jobs", ttl_s=1, connect_timeout_s=0.001).campaign()
    assert isinstance(caught.value, client.UnavailableError)
    assert set(threading.enumerate()) <= threads


def test_close_ends_a_first_connection(
    kind: type[Election], dead: str, caplog: pytest.LogCaptureFixture
) -> None:
    election = kind(dead, "/jobs", ttl_s=1, connect_timeout_s=2 * DEADLINE_S)
    with ThreadPoolExecutor() as pool:
        connecting = pool.submit(election.connect)
        wait_until(lambda: dead in caplog.text, "the first failure is logged")
        election.close()
        with pytest.raises(ClosedError):
            connecting.result(DEADLINE_S)


def test_a_signal_handler_is_told_from_other_callers() -> None:
    seen = [in_signal_handler()]
    with ctrl_c_raises():
        for handler in (
            lambda *_: seen.append(in_signal_handler()),
            lambda number, frame: seen.append(in_signal_handler()),
        ):
            signal.signal(signal.SIGINT, handler)
            signal.raise_signal(signal.SIGINT)
    assert seen == [False, True, True]
