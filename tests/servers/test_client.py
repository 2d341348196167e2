"""Uses `electionlab.client` on real servers. Most tests are the same for etcd and ZooKeeper.

After each test, `nothing_leaks` checks that no thread or socket is left and no secret was logged.
Lost requests and outages are tested in tests/client_faults.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import functools
import gc
import itertools
import logging
import logging.handlers
import os
import secrets
import select
import shutil
import signal
import socket
import socketserver
import ssl
import subprocess
import sys
import textwrap
import threading
import time
import traceback
import types
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import psutil
import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_digest_acl

from bench.servers.etcd import EtcdCluster
from bench.servers.harness.processes import Processes
from bench.servers.zookeeper import ZooKeeperEnsemble
from electionlab.client import (
    ClosedError,
    Election,
    ElectionError,
    EtcdElection,
    Leader,
    Leadership,
    NotLeaderError,
    RefusedError,
    UnavailableError,
    ZooKeeperElection,
)
from electionlab.client._service import now_s
from tests.servers.external import (
    PASSWORD,
    Certificate,
    make_certificate,
    start_etcd,
    start_zookeeper,
)
from tests.servers.helpers import is_running
from tests.support import ROOT
from tests.waiting import DEADLINE_S, ctrl_c_raises, read_until, wait_until

Records = list[logging.LogRecord]
WRONG_PASSWORD = "incorrect-horse"
#: A test that waited for a renewal or an expiry in place of a watch would time out with this TTL.
LONG_TTL_S = 600

etcd_only = pytest.mark.parametrize("system", ["etcd"])
zookeeper_only = pytest.mark.parametrize("system", ["zookeeper"])


# --- The servers ----------------------------------------------------------------------------------


@dataclasses.dataclass
class Server:
    """One endpoint, the arguments that it needs, and an operator's access with other tools."""

    kind: type[Election]
    endpoint: str
    options: dict[str, Any] = dataclasses.field(default_factory=dict)
    etcdctl_options: tuple[str, ...] = ()

    @property
    def address(self) -> str:
        return self.endpoint.rpartition("/")[2]

    def etcdctl(self, *arguments: str) -> list[str]:
        return [
            "etcdctl",
            "--endpoints",
            self.endpoint,
            f"--command-timeout={DEADLINE_S}s",
            f"--dial-timeout={DEADLINE_S}s",
            *self.etcdctl_options,
            *arguments,
        ]

    def run(self, *arguments: str) -> str:
        return subprocess.check_output(self.etcdctl(*arguments), text=True)

    @contextlib.contextmanager
    def kazoo(self) -> Iterator[KazooClient]:
        client = KazooClient(self.endpoint, timeout=60, logger=logging.Logger("operator", 99))
        client.start(DEADLINE_S)
        try:
            yield client
        finally:
            client.stop()
            client.close()

    def keys(self, path: str) -> list[str]:
        """The keys below a path, the oldest first."""
        if self.kind is EtcdElection:
            return self.run(
                "get", f"{path}/", "--prefix", "--keys-only", "--sort-by=CREATE"
            ).split()
        with self.kazoo() as zk:
            keys = [f"{path}/{name}" for name in (zk.exists(path) and zk.get_children(path)) or []]
            stats = {key: zk.exists(key) for key in keys}
            return sorted(filter(stats.get, keys), key=lambda key: stats[key].czxid)

    def delete(self, key: str) -> None:
        if self.kind is EtcdElection:
            self.run("del", key)
        else:
            with self.kazoo() as zk:
                zk.delete(key)

    def ready(self) -> Server:
        self.kind(
            self.endpoint, "/tests/ready", connect_timeout_s=DEADLINE_S, **self.options
        ).connect().close()
        return self


@pytest.fixture(scope="module")
def processes() -> Iterator[Processes]:
    with Processes() as processes:
        yield processes


@pytest.fixture(scope="module")
def certificate(processes: Processes) -> Certificate:
    return make_certificate(processes.folder)


def tls(certificate: Certificate) -> dict[str, str]:
    return {"ca_file": certificate.file, "cert_file": certificate.file, "key_file": certificate.key}


@pytest.fixture(scope="module")
def plain_etcd(processes: Processes) -> Server:
    return Server(EtcdElection, start_etcd(processes)).ready()


@pytest.fixture(scope="module")
def secure_etcd(processes: Processes, certificate: Certificate) -> Server:
    """An etcd with TLS, on which the user "service" may use only the keys below /tests/."""
    server = Server(
        EtcdElection,
        start_etcd(processes, certificate),
        {**tls(certificate), "user": "service", "password": PASSWORD},
        ("--cacert", certificate.file, "--cert", certificate.file, "--key", certificate.key),
    ).ready()
    server.run("user", "add", "root:root")
    server.run("user", "grant-role", "root", "root")
    server.run("role", "add", "tests")
    server.run("role", "grant-permission", "tests", "readwrite", "/tests/", "--prefix")
    server.run("role", "grant-permission", "tests", "read", "/read-only/", "--prefix")
    server.run("user", "add", f"service:{PASSWORD}")
    server.run("user", "grant-role", "service", "tests")
    server.run("auth", "enable")
    server.etcdctl_options += ("--user", "root:root")
    return server


@pytest.fixture(scope="module")
def zookeeper_endpoints(processes: Processes, certificate: Certificate) -> tuple[str, str]:
    return start_zookeeper(processes, certificate)


@pytest.fixture(scope="module")
def plain_zookeeper(zookeeper_endpoints: tuple[str, str]) -> Server:
    server = Server(ZooKeeperElection, zookeeper_endpoints[0]).ready()
    with server.kazoo() as zk:
        zk.create("/tests")  # Otherwise it would belong to the first user who logs in.
    return server


@pytest.fixture(scope="module")
def secure_zookeeper(
    plain_zookeeper: Server, zookeeper_endpoints: tuple[str, str], certificate: Certificate
) -> Server:
    options = {**tls(certificate), "user": "service", "password": PASSWORD}
    return Server(ZooKeeperElection, zookeeper_endpoints[1], options).ready()


@pytest.fixture(params=["etcd", "zookeeper"])
def system(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def started(request: pytest.FixtureRequest, name: str) -> Any:
    """A server. Whichever test comes first must not see the warnings of the wait for its start."""
    server = request.getfixturevalue(name)
    request.getfixturevalue("records").clear()
    return server


@pytest.fixture
def server(request: pytest.FixtureRequest, system: str) -> Any:
    return started(request, f"plain_{system}")


@pytest.fixture
def secure(request: pytest.FixtureRequest, system: str) -> Any:
    return started(request, f"secure_{system}")


# --- The contenders -------------------------------------------------------------------------------


def open_sockets() -> set[tuple[int, object]]:
    return {
        (link.fd, link.laddr)
        for link in psutil.Process().net_connections("all")
        if link.type == socket.SOCK_STREAM
    }


@pytest.fixture
def records(caplog: pytest.LogCaptureFixture) -> Iterator[Records]:
    """The records of all loggers and levels. pytest's own handler drops those below INFO."""
    for name in ("electionlab", "kazoo"):  # pytest resets the root's level before the test runs.
        caplog.set_level(1, name)
    handler = logging.handlers.BufferingHandler(capacity=sys.maxsize)
    logging.root.addHandler(handler)
    yield handler.buffer
    logging.root.removeHandler(handler)


@pytest.fixture(autouse=True)
def nothing_leaks(records: Records) -> Iterator[None]:
    threads, sockets = set(threading.enumerate()), open_sockets()
    yield
    assert set(threading.enumerate()) <= threads
    assert open_sockets() <= sockets
    gc.collect(1)  # A socket that was not closed now causes a ResourceWarning.
    for record in records:
        assert "horse" not in logging.Formatter().format(record) + repr(vars(record))
        assert not record.name.startswith("kazoo"), "kazoo logs the session's password"


class Contenders:
    """Makes the elections of one test, and runs their blocking calls in other threads."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.path = f"/tests/{secrets.token_hex(4)}"
        self._stack = stack
        self.background = stack.enter_context(ThreadPoolExecutor(8)).submit

    def __call__(self, server: Server, name: str = "a", **options: Any) -> Election:
        defaults = {"endpoints": server.endpoint, "path": self.path, "ttl_s": LONG_TTL_S}
        election = server.kind(
            name=name, **{**defaults, "connect_timeout_s": DEADLINE_S, **server.options, **options}
        )
        self._stack.callback(election.close)
        return election

    def queue(self, server: Server, election: Election) -> Future[Leadership]:
        """Starts a campaign, and waits until the servers have its key."""
        before = set(server.keys(election.path))
        future = self.background(election.campaign)
        wait_until(lambda: set(server.keys(election.path)) - before, "it is in the queue")
        return future


@pytest.fixture
def new(nothing_leaks: None) -> Iterator[Contenders]:
    with contextlib.ExitStack() as stack:
        yield Contenders(stack)


def wait_for_renewal(records: Records, leadership: Leadership) -> None:
    """Waits until the only contender has made a renewal that began after this call."""
    began_s = now_s()
    wait_until(
        lambda: (
            leadership.lost.is_set()
            or any(getattr(record, "renewal_sent_s", 0) > began_s for record in records)
        ),
        "the lease is renewed",
    )
    assert leadership.reason is None


def messages(records: Records, level: int) -> list[str]:
    return [record.getMessage() for record in records if record.levelno == level]


def failure(election: Election, kind: type[ElectionError]) -> str:
    """The message with which the first connection fails."""
    with pytest.raises(kind) as caught, election:
        pass
    assert "horse" not in "".join(traceback.format_exception(caught.value)) + repr(election)
    return str(caught.value)


# --- The methods ----------------------------------------------------------------------------------


def test_a_life_cycle(server: Server, new: Contenders, records: Records) -> None:
    key = f"{new.path}-data/deep/progress"
    with new(server) as election:
        assert election.leader() is None
        assert election.get(key) is None
        election.resign()
        with election.lead() as leadership:
            assert election.leader() == Leader("a", leadership.token)
            assert not leadership.lost.wait(0.01)
            assert leadership.reason is None
            assert 0 < leadership.remaining_s < leadership.ttl_s
            for value in (b"\x00\xff", b"", b"x" * 1_000_000):
                leadership.put(key, value)
                assert election.get(key) == value
            leadership.put(key, "größer")
        assert leadership.lost.wait()
        assert (leadership.reason, leadership.remaining_s) == ("resigned", 0)
        assert server.keys(new.path) == []
        again = election.campaign()
        assert again.token > leadership.token
        with pytest.raises(NotLeaderError, match="resigned"):
            leadership.put(key, "stale")
        assert election.get(key) == "größer".encode()
    assert again.reason == "resigned"
    assert server.keys(new.path) == []
    for method in (election.connect, election.campaign, election.leader, election.observe):
        with pytest.raises(ClosedError):
            method()
    assert not messages(records, logging.ERROR)


def test_contenders_lead_in_the_order_of_their_arrival(server: Server, new: Contenders) -> None:
    a, b, c, d = (new(server, name) for name in "abcd")
    first = a.campaign()
    second, third, fourth = (new.queue(server, election) for election in (b, c, d))
    c.resign()
    with pytest.raises(NotLeaderError):
        third.result(DEADLINE_S)
    assert not second.done()
    a.resign()
    assert second.result(DEADLINE_S).token > first.token
    assert not fourth.done()
    b.close()
    assert fourth.result(DEADLINE_S).token > second.result().token
    assert a.leader() == ("d", fourth.result().token)


def test_busy_contenders_never_lead_at_the_same_time(server: Server, new: Contenders) -> None:
    key, tokens = f"{new.path}-count", []

    def count(election: Election) -> None:
        for _ in range(5):
            with election.lead(DEADLINE_S) as leadership:
                tokens.append(leadership.token)
                leadership.put(key, str(int(election.get(key) or 0) + 1))

    # Equal names must not confuse them.
    for future in [new.background(count, new(server, "twin")) for _ in range(4)]:
        future.result(DEADLINE_S)
    assert new(server).get(key) == b"20"
    assert tokens == sorted(set(tokens))


def test_one_object_runs_one_campaign(server: Server, new: Contenders) -> None:
    election = new(server)
    leadership = election.campaign()
    with pytest.raises(ElectionError, match="already"):
        election.campaign()
    assert leadership.reason is None


def test_the_end_of_an_old_block_leaves_a_newer_leadership(server: Server, new: Contenders) -> None:
    election = new(server)
    with election.lead():
        election.resign()
        newer = election.campaign()
    assert election.leader() == ("a", newer.token)


def test_an_error_in_the_block_resigns(server: Server, new: Contenders) -> None:
    with pytest.raises(ZeroDivisionError), new(server).lead():
        raise ZeroDivisionError
    assert server.keys(new.path) == []


def test_a_campaign_that_times_out_leaves_the_queue(server: Server, new: Contenders) -> None:
    """A failed campaign must not leave a key that is still renewed (etcd-io/etcd#21128)."""
    a, b = new(server), new(server, "b")
    a.campaign()
    for timeout_s in (0.001, 0.3):
        with pytest.raises(TimeoutError):
            b.campaign(timeout_s)
    wait_until(lambda: len(server.keys(new.path)) == 1, "only the leader's key is left")
    a.resign()
    assert b.campaign(DEADLINE_S).name == "b"


def test_close_ends_the_calls_of_other_threads(server: Server, new: Contenders) -> None:
    token, b = new(server).campaign().token, new(server, "b")
    changes = b.observe()
    assert next(changes) == ("a", token)
    observer, waiter = new.background(list, changes), new.queue(server, b)
    for future in [new.background(b.close) for _ in range(3)]:
        future.result(DEADLINE_S)
    assert observer.result(DEADLINE_S) == []
    with pytest.raises(ClosedError):
        waiter.result(DEADLINE_S)
    assert len(server.keys(new.path)) == 1


def test_close_may_come_at_any_moment(server: Server, new: Contenders) -> None:
    def lead(election: Election) -> None:
        while True:
            with election.lead() as leadership, contextlib.suppress(NotLeaderError):
                leadership.put(f"{new.path}-data", "x")

    for delay_ms in (0, 1, 2, 3, 5, 8, 13, 21, 34, 55):
        election = new(server)
        futures = [
            new.background(lead, election),
            new.background(lambda e: list(e.observe()), election),
        ]
        time.sleep(delay_ms / 1000)
        election.close()
        for future in futures:
            with contextlib.suppress(ClosedError):
                future.result(DEADLINE_S)
    assert server.keys(new.path) == []


def interrupt_when_queued(server: Server, new: Contenders) -> None:
    def press() -> None:
        wait_until(lambda: len(server.keys(new.path)) == 2, "it is in the queue")
        signal.raise_signal(signal.SIGINT)

    new.background(press)


def test_ctrl_c_leaves_the_queue(server: Server, new: Contenders) -> None:
    new(server).campaign()
    with ctrl_c_raises():
        interrupt_when_queued(server, new)
        with pytest.raises(KeyboardInterrupt):
            new(server, "b").campaign()
    wait_until(lambda: len(server.keys(new.path)) == 1, "only the leader's key is left")


def test_ctrl_c_while_the_campaign_starts_leaves_no_leader_behind(
    server: Server, new: Contenders, monkeypatch: pytest.MonkeyPatch
) -> None:
    election, started, start = new(server), [], threading.Thread.start

    def start_and_interrupt(thread: threading.Thread) -> None:
        monkeypatch.undo()
        start(thread)
        started.append(thread)
        raise KeyboardInterrupt

    monkeypatch.setattr(threading.Thread, "start", start_and_interrupt)
    with pytest.raises(KeyboardInterrupt):
        election.campaign()
    assert election.leader() is None
    election.close()
    wait_until(lambda: not started[0].is_alive(), "the thread has ended")


def test_a_signal_handler_may_close(server: Server, new: Contenders) -> None:
    new(server).campaign()
    election = new(server, "b")
    with ctrl_c_raises():
        signal.signal(signal.SIGINT, lambda *_: election.close())
        interrupt_when_queued(server, new)
        with pytest.raises(ClosedError):
            election.campaign()
    assert len(server.keys(new.path)) == 1


def test_a_timeout_of_zero_tries_once(server: Server, new: Contenders) -> None:
    a, b = new(server), new(server, "b")
    with a.lead(timeout_s=0), pytest.raises(TimeoutError):
        b.campaign(timeout_s=0)
    assert b.campaign(timeout_s=0).reason is None


def test_an_observer_sees_each_leader_and_never_runs(server: Server, new: Contenders) -> None:
    a, b, observer = new(server), new(server, "b"), new(server, "observer")
    assert list(observer.observe(timeout_s=0)) == [None]
    changes = observer.observe(DEADLINE_S)
    assert next(changes) is None
    token = a.campaign().token
    assert next(changes) == ("a", token)
    second = new.queue(server, b)
    assert list(observer.observe(timeout_s=0.1)) == [("a", token)]
    change = new.background(next, changes)
    a.resign()
    assert change.result(DEADLINE_S) == ("b", second.result(DEADLINE_S).token)
    b.resign()
    assert next(changes) is None


# --- The leadership and its block -----------------------------------------------------------------


@pytest.mark.parametrize("method", ["resign", "close"])
@pytest.mark.parametrize("caller", ["block", "other thread"])
def test_the_next_leader_starts_after_the_block_has_ended(
    server: Server, new: Contenders, method: str, caller: str
) -> None:
    a, b = new(server), new(server, "b")
    with a.lead() as leadership:
        calls = [new.queue(server, b)]
        if caller == "block":
            getattr(a, method)()
        else:
            calls.append(new.background(getattr(a, method)))
        assert leadership.lost.wait(DEADLINE_S)
        time.sleep(0.1)
        assert b.leader() == ("a", leadership.token)
        assert not any(call.done() for call in calls)
    for call in calls:
        call.result(DEADLINE_S)


def test_a_block_keeps_its_lease_after_close_for_as_long_as_it_runs(
    server: Server, new: Contenders, records: Records
) -> None:
    a, b = new(server, ttl_s=4), new(server, "b")

    async def main() -> None:
        async with a.lead() as leadership:
            calls = [new.queue(server, b), new.background(a.close)]
            with pytest.raises(asyncio.CancelledError):
                await asyncio.sleep(DEADLINE_S)
            # The wait is logged after more than a TTL, and no second cancellation comes.
            while not any("keeps its lease" in text for text in messages(records, logging.WARNING)):
                await asyncio.sleep(0.1)
            assert b.leader() == ("a", leadership.token)
            assert not any(call.done() for call in calls)
            server.delete(deleted := server.keys(new.path)[0])
            with pytest.raises(asyncio.CancelledError):
                await asyncio.sleep(DEADLINE_S)
        for call in calls:
            call.result(DEADLINE_S)
        assert deleted not in server.keys(new.path)

    asyncio.run(main())
    assert any("stopped leading" in text for text in messages(records, logging.WARNING))


@etcd_only
def test_a_handler_may_close_while_any_lock_is_held(server: Server, new: Contenders) -> None:
    """The signal comes after each built-in call of the client, the log and `threading`."""

    def is_interrupted_at(step: int) -> bool:
        election, steps = new(server), itertools.count()
        signal.signal(signal.SIGINT, lambda *_: election.close())

        def interrupt(frame: Any, event: str, _: object) -> None:
            package = frame.f_globals.get("__name__", "").partition(".")[0]
            is_step = event == "c_return" and package in ("electionlab", "logging", "threading")
            if is_step and next(steps) == step:
                signal.raise_signal(signal.SIGINT)

        sys.setprofile(interrupt)
        try:
            with contextlib.suppress(ClosedError):
                election.campaign().lost.is_set()
                logging.getLogger("electionlab").info("a step")
                election.leader()
        finally:
            sys.setprofile(None)
        election.close()
        return next(steps) > step

    with ctrl_c_raises():
        assert len(list(itertools.takewhile(is_interrupted_at, itertools.count()))) > 50
    assert server.keys(new.path) == []


@etcd_only
@pytest.mark.skipif(not hasattr(time, "CLOCK_BOOTTIME"), reason="it simulates Linux's clocks")
def test_a_leader_knows_of_its_loss_when_its_machine_wakes(
    server: Server, new: Contenders, monkeypatch: pytest.MonkeyPatch
) -> None:
    leadership, read = new(server).campaign(), time.clock_gettime
    waiting = new.background(leadership.lost.wait)
    monkeypatch.setattr(
        time,
        "clock_gettime",
        lambda clock: read(clock) + LONG_TTL_S * (clock == time.CLOCK_BOOTTIME),
    )
    assert waiting.result(DEADLINE_S)
    assert leadership.reason == "expired"


@etcd_only
def test_a_token_that_falls_is_reported_once(
    server: Server, new: Contenders, records: Records
) -> None:
    election = new(server)
    for seen, warnings in ((0, 0), (10**9, 1)):
        election._last_token = seen  # As if the servers had been restored from a snapshot.
        for _ in range(2):
            with election.lead():
                election.leader()
        assert len(messages(records, logging.WARNING)) == warnings


@etcd_only
def test_a_permission_that_is_withdrawn_for_a_while_is_retried(
    secure: Server, new: Contenders, records: Records
) -> None:
    path = f"/withdrawn{new.path}"
    grant = ("role", "grant-permission", "tests", "readwrite", path, "--prefix")
    secure.run(*grant)
    election = new(secure, path=path)
    election.campaign()
    election.resign()
    secure.run("role", "revoke-permission", "tests", path, "--prefix")
    records.clear()
    waiter = new.background(election.campaign)
    wait_until(lambda: messages(records, logging.WARNING), "it is refused")
    secure.run(*grant)
    assert waiter.result(DEADLINE_S).reason is None


# --- asyncio --------------------------------------------------------------------------------------


def test_a_loss_cancels_only_the_async_block(server: Server, new: Contenders) -> None:
    async def main() -> None:
        async with new(server) as election:
            async with election.lead() as leadership:
                server.delete(*server.keys(new.path))
                await asyncio.Event().wait()
            assert leadership.reason == "deleted"
            async with election.lead() as leadership:
                election.resign()  # The block ends before the cancellation can come.
            async with election.lead() as leadership:
                try:
                    election.close()
                    await asyncio.Event().wait()
                finally:
                    await asyncio.sleep(0.15)
                    keys = server.keys(new.path)
            assert len(keys) == 1
        assert sys.version_info < (3, 11) or not asyncio.current_task().cancelling()

    asyncio.run(main())
    assert server.keys(new.path) == []


@etcd_only
def test_a_block_that_swallows_cancellations_is_cancelled_again(
    server: Server, new: Contenders
) -> None:
    async def main() -> None:
        async with new(server, ttl_s=10) as election, election.lead():
            server.delete(*server.keys(new.path))
            for _ in range(3):
                with pytest.raises(asyncio.CancelledError):
                    await asyncio.sleep(DEADLINE_S)
            await asyncio.Event().wait()
        assert sys.version_info < (3, 11) or not asyncio.current_task().cancelling()

    asyncio.run(main())


@etcd_only
@pytest.mark.parametrize("cleanup_s", [0, DEADLINE_S])
def test_a_cleanup_that_is_cut_short_is_logged(
    server: Server, new: Contenders, records: Records, cleanup_s: float
) -> None:
    async def main() -> None:
        async with new(server, ttl_s=4) as election, election.lead():
            try:
                server.delete(*server.keys(new.path))
                await asyncio.Event().wait()
            finally:
                if cleanup_s:
                    await asyncio.sleep(cleanup_s)

    asyncio.run(main())
    # The election's own thread reports the loss.
    of_the_loop = [record for record in records if record.thread == threading.get_ident()]
    assert len(messages(of_the_loop, logging.WARNING)) == bool(cleanup_s)


@etcd_only
@pytest.mark.skipif(sys.version_info < (3, 11), reason="it does not count cancellations")
def test_a_loss_does_not_hide_another_cancellation(server: Server, new: Contenders) -> None:
    async def main() -> None:
        async with new(server) as election, election.lead():
            try:
                election.resign()
                await asyncio.Event().wait()
            finally:
                asyncio.current_task().cancel()
                await asyncio.sleep(0)

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())


def test_a_task_needs_no_pool_and_may_be_cancelled_at_each_await(
    server: Server, new: Contenders
) -> None:
    async def serve(election: Election) -> None:
        async with election, election.lead():
            await asyncio.sleep(0)

    @types.coroutine
    def cancelling_from(step: int, election: Election) -> Iterator[Any]:
        work = serve(election)
        resume = functools.partial(work.send, None)
        with contextlib.suppress(StopIteration):
            for count in itertools.count():
                awaited = resume()
                if count >= step:
                    asyncio.current_task().cancel()
                try:
                    yield awaited
                except asyncio.CancelledError as error:
                    resume = functools.partial(work.throw, error)
        assert count <= step, "a cancellation was swallowed"

    async def main(step: int) -> None:
        asyncio.get_running_loop().run_in_executor = None
        await cancelling_from(step, new(server))

    threads = set(threading.enumerate())
    for step in range(6):
        with contextlib.suppress(asyncio.CancelledError):
            asyncio.run(main(step))
        wait_until(lambda: set(threading.enumerate()) <= threads, "the election has closed")
    assert server.keys(new.path) == []


# --- Forks and exits ------------------------------------------------------------------------------


def run_program(
    server: Server, new: Contenders, code: str, *, ttl_s: int = 60, error: str = ""
) -> None:
    """Runs code that has an ``election``. It must end quietly or as expected, and leave no key."""
    start = f"""
import os, sys, threading
from electionlab.client import *
election = {server.kind.__name__}({server.endpoint!r}, {new.path!r}, ttl_s={ttl_s})
"""
    command = [sys.executable, "-Wignore::DeprecationWarning", "-c", start + textwrap.dedent(code)]
    result = subprocess.run(
        command, capture_output=True, text=True, timeout=DEADLINE_S, check=False
    )
    assert result.returncode == bool(error), result.stderr
    assert error in result.stderr if error else result.stderr == ""
    assert server.keys(new.path) == []


def test_forked_children_never_lead_and_leave_their_parent_alone(
    server: Server, new: Contenders
) -> None:
    code = """
    import psutil
    with election, election.lead() as leadership:
        changes = election.observe()
        next(changes)
        for i in range(4):
            leadership.put(f"{election.path}-{i}", str(i))
        for i in range(4):
            if os.fork() == 0:
                assert leadership.lost.wait() and leadership.reason == "forked"
                assert not [link for link in psutil.Process().net_connections() if link.raddr]
                assert election.name != leadership.name
                for _ in range(10):
                    assert election.get(f"{election.path}-{i}") == b"%d" % i
                for call in (lambda: leadership.put("/tests/x", ""), lambda: next(changes)):
                    try:
                        sys.exit(f"it returned {call()}")
                    except ElectionError as error:
                        assert "fork" in str(error)
                try:
                    sys.exit(election.campaign(timeout_s=0))
                except TimeoutError:
                    sys.exit()
        assert [os.wait()[1] for _ in range(4)] == [0] * 4
        leadership.put(f"{election.path}-0", "it still leads")
    """
    run_program(server, new, code)


@pytest.mark.parametrize(
    "start",
    [
        "election.campaign()",
        "election.lead().__enter__()",
        "threading.Thread(target=serve, daemon=True).start(); elected.wait()",
    ],
    ids=["no block", "open block", "daemon thread"],
)
def test_a_normal_exit_resigns(server: Server, new: Contenders, start: str) -> None:
    code = f"""
    import atexit
    elected = threading.Event()
    def serve():
        while True:
            with election.lead() as leadership:
                elected.set()
                leadership.lost.wait()
    {start}
    def refuse(thread):
        raise RuntimeError("Python 3.12 starts no thread at exit")
    atexit.register(setattr, threading.Thread, "start", refuse)
    """
    run_program(server, new, code)


@etcd_only
def test_a_hung_block_does_not_keep_a_crashed_process_leading(
    server: Server, new: Contenders
) -> None:
    code = """
    elected = threading.Event()
    def serve():
        with election.lead():
            elected.set()
            threading.Event().wait()
    threading.Thread(target=serve, daemon=True).start()
    elected.wait()
    1 / 0
    """
    run_program(server, new, code, ttl_s=2, error="stopped leading (an uncaught exception")


# --- Other writers --------------------------------------------------------------------------------


def test_a_leader_whose_key_is_deleted_stops(server: Server, new: Contenders) -> None:
    """As reported in etcd-cpp-apiv3/etcd-cpp-apiv3#263."""
    first = new(server).campaign()
    second = new.queue(server, new(server, "b"))
    server.delete(server.keys(new.path)[0])
    assert first.lost.wait(DEADLINE_S)
    assert first.reason == "deleted"
    assert second.result(DEADLINE_S).token > first.token
    with pytest.raises(NotLeaderError, match="deleted"):
        first.put(f"{new.path}-data", "stale")


def test_a_waiter_whose_key_is_deleted_joins_again(server: Server, new: Contenders) -> None:
    a = new(server)
    a.campaign()
    second = new.queue(server, new(server, "b"))
    before = server.keys(new.path)
    server.delete(before[1])
    wait_until(lambda: set(server.keys(new.path)) - set(before), "it has a new key")
    assert not second.done()
    a.resign()
    second.result(DEADLINE_S)


@etcd_only
def test_a_key_that_was_overwritten_without_its_lease_counts_as_deleted(
    server: Server, new: Contenders
) -> None:
    first = new(server).campaign()
    second = new.queue(server, new(server, "b", ttl_s=3))
    server.run("put", server.keys(new.path)[0], "an operator's choice")
    with pytest.raises(NotLeaderError, match="deleted"):
        first.put(f"{new.path}-data", "stale")
    assert second.result(DEADLINE_S).token > first.token


def test_paths_that_begin_alike_are_separate_elections(server: Server, new: Contenders) -> None:
    """As reported in etcd-io/etcd#6278."""
    ends = ["/jobs/a", "/jobs/" + "a" * 32, "/jobs2", "/jobs0", "/jobs.", "/job", "/jobs", ""]
    elections = [new(server, f"of {end}", path=new.path + end) for end in ends]
    leaderships = [election.campaign(DEADLINE_S) for election in elections]
    for election, leadership in zip(elections, leaderships, strict=True):
        assert election.leader() == (election.name, leadership.token)
        election.resign()
        assert election.leader() is None


def test_a_final_slash_names_the_same_election(server: Server, new: Contenders) -> None:
    token = new(server).campaign().token
    assert new(server, "b", path=f"{new.path}/").leader() == ("a", token)


def test_data_below_the_path_is_no_contender(server: Server, new: Contenders) -> None:
    election = new(server)
    with election.lead() as leadership, pytest.raises(ValueError, match="must not be below"):
        leadership.put(f"{new.path}/progress", "")
    with new(server, path=f"{new.path}-other").lead() as leadership:
        for name in ("progress", "0", "a" * 16, "a" * 32, "deep/er"):
            leadership.put(f"{new.path}/{name}", name)
        leadership.put(new.path, "the path itself")
    assert election.leader() is None
    assert new(server, "b").campaign(DEADLINE_S).token > leadership.token
    assert election.get(f"{new.path}/deep/er") == b"deep/er"


def test_names_need_not_be_ascii(server: Server, new: Contenders) -> None:
    election = new(server, "Zoë 🗳 %s\n", path=f"{new.path}/選挙 (100%s)+")
    changes = election.observe(DEADLINE_S)
    assert next(changes) is None
    leadership = election.campaign()
    assert next(changes) == ("Zoë 🗳 %s\n", leadership.token)
    leadership.put(f"{election.path}-ключ", "值")
    assert election.get(f"{election.path}-ключ") == "值".encode()


@zookeeper_only
def test_the_order_is_that_of_creation_and_not_of_names(
    server: Server, new: Contenders, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Names that fall, as after the overflow of python-zk/kazoo#730, do not jump the queue."""
    numbers = itertools.count(10**9, -1)
    monkeypatch.setattr(secrets, "token_hex", lambda size: f"{next(numbers):0{2 * size}}")
    token, b = new(server).campaign().token, new(server, "b")
    second = new.queue(server, b)
    assert server.keys(new.path) == sorted(server.keys(new.path), reverse=True)
    assert b.leader() == ("a", token)
    assert not second.done()


@etcd_only
def test_a_compacted_history_hides_no_deletion(server: Server, new: Contenders) -> None:
    """As reported in etcd-io/etcd#7815."""
    a = new(server)
    leadership = a.campaign()
    second = new.queue(server, new(server, "b"))
    for _ in range(3):
        leadership.put(f"{new.path}-data", "x")
    server.run("compact", str(leadership.token + 4))
    a.resign()
    second.result(DEADLINE_S)


@etcd_only
def test_etcdctl_elect_takes_part_in_the_same_election(server: Server, new: Contenders) -> None:
    election = new(server)
    first = election.campaign()
    command = server.etcdctl("elect", new.path, "etcdctl")
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as other:
        try:
            assert other.stdout is not None
            elected = new.background(other.stdout.readline)
            wait_until(lambda: len(server.keys(new.path)) == 2, "etcdctl is in the queue")
            assert not elected.done()
            election.resign()
            assert elected.result(DEADLINE_S).startswith(new.path)
            third = new.queue(server, election)
            leader = election.leader()
            assert leader is not None
            assert leader.name == "etcdctl"
            assert not third.done()
            other.terminate()
            assert first.token < leader.token < third.result(DEADLINE_S).token
        finally:
            other.kill()


@zookeeper_only
def test_a_contender_gives_way_to_kazoos_election(
    server: Server, new: Contenders, records: Records
) -> None:
    a, b = new(server), new(server, "b")
    first, second = a.campaign(), new.queue(server, b)
    with server.kazoo() as zk:
        for _ in range(2):  # The second rival meets a leader that has waited for the first.
            with zk.Election(new.path).lock:
                assert first.lost.wait(DEADLINE_S)
                assert first.reason == "rival"
                with pytest.raises(TimeoutError, match="__lock__"):
                    a.campaign(0)
                leader = a.leader()
                assert leader is not None
                assert "__lock__" in leader.name
                assert not second.done() or second.result() is first
            first = second.result(DEADLINE_S)
    assert not any("token fell" in text for text in messages(records, logging.WARNING))


# --- Changes after the first connection -----------------------------------------------------------


def test_every_address_of_a_name_is_tried(
    server: Server, new: Contenders, monkeypatch: pytest.MonkeyPatch
) -> None:
    port, real = int(server.address.split(":")[1]), socket.getaddrinfo

    def resolve(host: str, *arguments: Any, **options: Any) -> list[Any]:
        hosts = ["127.0.0.2", "127.0.0.3", "127.0.0.1"] if host == "servers.test" else [host]
        return [address for each in hosts for address in real(each, *arguments, **options)]

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    with socket.create_server(("127.0.0.2", port)):  # The kernel accepts, and nobody answers.
        election = new(server, endpoints=f"servers.test:{port}", ttl_s=6, connect_timeout_s=0.1)
        assert election.campaign(DEADLINE_S).token


@pytest.mark.parametrize("dns", ["fails", "hangs"])
def test_a_leader_reconnects_to_the_known_address_while_dns_is_down(
    server: Server, new: Contenders, records: Records, monkeypatch: pytest.MonkeyPatch, dns: str
) -> None:
    port, real = int(server.address.split(":")[1]), socket.getaddrinfo
    is_down, answers = threading.Event(), threading.Event()
    lookups: set[threading.Thread] = set()

    def resolve(host: str, *arguments: Any, **options: Any) -> list[Any]:
        if host == "servers.test" and is_down.is_set():
            lookups.add(threading.current_thread())
            answers.wait(DEADLINE_S if dns == "hangs" else 0)
            raise socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")
        return real("127.0.0.1", *arguments, **options)

    def break_connections() -> set[threading.Thread]:
        for link in psutil.Process().net_connections():
            if link.raddr and link.raddr.port == port and not lookups:
                with (
                    contextlib.suppress(OSError),
                    socket.fromfd(link.fd, link.family, link.type) as same,
                ):
                    same.shutdown(socket.SHUT_RDWR)
        return lookups

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    with new(server, endpoints=f"servers.test:{port}", ttl_s=6) as election:
        leadership = election.campaign()
        is_down.set()
        try:
            wait_until(break_connections, "it looks the name up again")
            wait_for_renewal(records, leadership)
        finally:
            answers.set()
    for thread in lookups:
        thread.join()


def test_renewed_certificates_are_used(
    secure: Server, certificate: Certificate, new: Contenders, tmp_path: Path
) -> None:
    files = make_certificate(tmp_path, "old")
    election = new(secure, **tls(files))
    for renewed, file in zip(certificate, files, strict=True):
        # In the second round, the certificate is new and its key is still the old one.
        with pytest.raises(RefusedError):
            election.connect()
        shutil.copy(renewed, file)
    assert election.campaign(DEADLINE_S).token


def test_a_leader_stays_when_authentication_is_switched_on_under_tls(
    certificate: Certificate, new: Contenders, records: Records, tmp_path: Path
) -> None:
    named, both = make_certificate(tmp_path, "server", "/CN=etcd-1"), tmp_path / "both.pem"
    both.write_text(Path(named.file).read_text() + Path(certificate.file).read_text())
    with Processes() as processes:
        server = Server(
            EtcdElection,
            start_etcd(processes, named, f"--trusted-ca-file={both}"),
            {**tls(certificate), "ca_file": named.file, "user": "root", "password": PASSWORD},
            ("--cacert", named.file, "--cert", certificate.file, "--key", certificate.key),
        )
        with new(server, ttl_s=6) as election, election.lead() as leadership:
            server.run("user", "add", f"root:{PASSWORD}")
            server.run("auth", "enable")
            wait_for_renewal(records, leadership)


def test_a_contender_recovers_after_zookeeper_has_lost_its_data(
    certificate: Certificate, new: Contenders, records: Records
) -> None:
    with Processes() as processes:
        server = Server(ZooKeeperElection, start_zookeeper(processes, certificate)[0]).ready()
        [name] = processes.exit_codes()
        folder = processes.folder / name
        [command] = {
            tuple(p.info["cmdline"])
            for p in psutil.process_iter(["cmdline"])
            if str(folder / "zoo.cfg") in (p.info["cmdline"] or [])
        }
        with new(server) as election:
            with election.lead() as leadership:
                for number in range(50):
                    leadership.put("/data", str(number))
            with election.lead() as leadership:
                processes.kill(name)
                shutil.rmtree(folder / "data")
                processes.start(name, command)
                assert leadership.lost.wait(DEADLINE_S)
            with election.lead(DEADLINE_S) as leadership:
                leadership.put("/data", "again")
            assert election.get("/data") == b"again"
    assert any("token fell" in text for text in messages(records, logging.WARNING))


# --- The command ----------------------------------------------------------------------------------

#: Prints the id of an orphan in another session that ignores SIGTERM, and reports its own SIGTERM.
STUBBORN = """
trap "" TERM; sleep 600 & trap "echo TERM" TERM
setsid -f sh -c 'trap "" TERM; echo $$; exec sleep 600'; wait; wait
"""


def lead_arguments(server: Server, new: Contenders, script: str, *options: str) -> list[str]:
    system = "--etcd" if server.kind is EtcdElection else "--zookeeper"
    return [system, server.endpoint, "--ttl=60", *options, new.path, "--", "sh", "-c", script]


@contextlib.contextmanager
def leading(
    server: Server, new: Contenders, script: str, *options: str, prefix: Sequence[str] = ()
) -> Iterator[Any]:
    # A shell ignores SIGINT in the background, and nohup ignores SIGHUP.
    command = [*prefix, "env", "--default-signal", sys.executable, "-m", "electionlab.client"]
    command += lead_arguments(server, new, script, *options)
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def without_proc() -> list[str]:
    """A prefix with which the command can follow only a process group, as on macOS."""
    prefix = ["unshare", "-Urm", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"]
    if subprocess.call([*prefix, "true"]):
        pytest.skip("this system allows no mount namespaces")
    return prefix


def test_the_command_passes_the_token_signals_and_the_exit_code(
    server: Server, new: Contenders
) -> None:
    script = 'trap "echo USR1" USR1; trap "exit 7" TERM; echo $ELECTIONLAB_TOKEN; '
    script += "while :; do sleep 0.05; done"
    with leading(server, new, script, "--name=first") as first:
        token = int(first.stdout.readline())
        assert new(server).leader() == ("first", token)
        with leading(server, new, "echo ran", "--no-wait") as late:
            assert (late.stdout.read(), late.wait()) == ("", 123)
        with leading(server, new, "echo ran") as waiter:
            wait_until(lambda: server.keys(new.path)[1:], "it waits")
            waiter.terminate()
            assert (waiter.stdout.read(), waiter.wait()) == ("", 128 + signal.SIGTERM)
        [watchdog] = psutil.Process(first.pid).children()
        watchdog.send_signal(signal.SIGUSR1)
        first.send_signal(signal.SIGUSR1)
        assert first.stdout.readline() == "USR1\n"
        assert is_running(watchdog.pid)
        first.terminate()
        assert first.wait(DEADLINE_S) == 7
    assert server.keys(new.path) == []


@etcd_only
@pytest.mark.parametrize("locale", [[], ["LANG=C"], ["LC_CTYPE=C"], ["LC_CTYPE=C.UTF-8"]], ids=str)
def test_the_program_gets_the_environment_of_the_command(
    server: Server, new: Contenders, locale: list[str]
) -> None:
    prefix, script = ["env", "-i", *locale], "unset ELECTIONLAB_TOKEN; env | sort"
    alone = subprocess.check_output([*prefix, "sh", "-c", script], text=True)
    with leading(server, new, script, prefix=prefix) as command:
        assert (command.stdout.read(), command.wait()) == (alone, 0)


@etcd_only
@pytest.mark.parametrize("end", ["deleted", "killed", "frozen", "watchdog killed"])
def test_no_process_of_the_program_outlives_the_leadership(
    server: Server, new: Contenders, end: str
) -> None:
    with leading(server, new, STUBBORN, "--ttl=600" if end == "killed" else "--ttl=4") as command:
        grandchild = int(command.stdout.readline())
        successor = new.queue(server, new(server))
        if end == "deleted":
            server.delete(server.keys(new.path)[0])
        elif end == "watchdog killed":
            psutil.Process(command.pid).children()[0].kill()
        else:
            command.send_signal(signal.SIGKILL if end == "killed" else signal.SIGSTOP)
        if end in ("frozen", "watchdog killed"):
            successor.result(DEADLINE_S)
            assert not is_running(grandchild)
        wait_until(lambda: not is_running(grandchild), "the grandchild has ended")
        command.send_signal(signal.SIGCONT)
        assert command.wait(DEADLINE_S) == {"killed": -9, "watchdog killed": 125}.get(end, 124)
        assert f"({grandchild})" in command.stderr.read()


def test_the_command_leads_until_the_last_process_has_ended_and_names_it(
    server: Server, new: Contenders
) -> None:
    with leading(server, new, "setsid -f sh -c 'echo $$; exec cat'", "--ttl=4") as command:
        orphan = int(command.stdout.readline())
        successor = new.queue(server, new(server))
        read_until(command.stderr.fileno(), rf"cat \({orphan}\)")  # It takes more than the TTL.
        assert not successor.done()
        assert command.communicate("all of it", DEADLINE_S)[0] == "all of it"
        assert command.returncode == 0
        successor.result(DEADLINE_S)


@etcd_only
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_reaches_all_processes_and_a_second_one_kills_them(
    server: Server, new: Contenders, number: int
) -> None:
    orphan = 'trap "echo signalled" TERM INT; echo $$; while :; do sleep 0.05; done'
    script = f"trap 'exit 0' TERM INT; setsid -f sh -c '{orphan}'; read line"
    with leading(server, new, script) as command:
        pid = int(command.stdout.readline())
        command.send_signal(number)
        assert command.stdout.readline() == "signalled\n"
        time.sleep(0.3)
        assert is_running(pid)
        assert server.keys(new.path)
        command.send_signal(number)
        assert command.wait(DEADLINE_S) == 128 + signal.SIGKILL
        assert not is_running(pid)
        read_until(command.stderr.fileno(), rf"SIGKILL.*\({pid}\)")
    assert server.keys(new.path) == []


@etcd_only
@pytest.mark.parametrize(
    ("script", "number"),
    [
        ("sh -c 'echo; exec sleep 600' | cat", signal.SIGTERM),
        ("trap 'exit 0' TERM; sh -c 'echo; exec sleep 600' | cat & wait", signal.SIGTERM),
        ("(while kill -0 $$; do sleep 0.01; done; echo; exec sleep 600) &", signal.SIGTERM),
        ("trap 'exit 0' TERM; (kill -STOP $$; echo; exec sleep 600) & wait", signal.SIGTERM),
        ("sh -c 'echo; exec sleep 600' | cat", signal.SIGHUP),
    ],
    ids=["pipeline", "trap", "orphan", "stopped", "closed terminal"],
)
def test_a_job_that_a_signal_cuts_short_is_logged_and_never_exits_with_0(
    server: Server, new: Contenders, script: str, number: signal.Signals
) -> None:
    with leading(server, new, script, "--min-hold=600") as command:
        command.stdout.readline()
        command.send_signal(number)
        assert command.wait(DEADLINE_S) == 128 + number
        assert number.name in command.stderr.read()


#: A daemon and its worker, which both report signals and go on. The worker prints the two ids. The
#: daemon exits with the code that it reads. SIGWINCH shows that the worker has nothing to report.
DAEMON = """
trap "echo daemon" TERM INT
env --default-signal sh -c '
    trap "echo worker" TERM INT; trap "echo quiet" WINCH
    echo $PPID $$; while :; do sleep 0.05; done' &
until read code; do :; done; exit $code
"""


def read_line(command: Any) -> str:
    """Reads a line of the job's output, and fails instead of waiting forever."""
    line = b""
    while not line.endswith(b"\n"):
        assert select.select([command.stdout], [], [], DEADLINE_S)[0]
        line += os.read(command.stdout.fileno(), 1) or b"\n"
    return line.decode().strip()


def assert_no_more_signals(command: Any) -> None:
    time.sleep(0.3)  # The command takes two signals in quick succession for one.
    command.send_signal(signal.SIGWINCH)
    assert read_line(command) == "quiet"


@etcd_only
@pytest.mark.parametrize(("code", "has_proc"), [(0, True), (7, True), (0, False)])
def test_sigterm_reaches_the_workers_only_after_the_program_has_ended_and_they_may_finish(
    server: Server, new: Contenders, code: int, has_proc: bool
) -> None:
    prefix = [] if has_proc else without_proc()
    with leading(server, new, DAEMON, "--ttl=4", prefix=prefix) as command:
        _, worker = map(int, read_line(command).split())
        command.terminate()
        assert read_line(command) == "daemon"
        assert_no_more_signals(command)
        print(code, file=command.stdin, flush=True)
        assert read_line(command) == "worker"
        time.sleep(2 if code else 0)  # After a failure, the worker would be killed now.
        assert_no_more_signals(command)
        assert server.keys(new.path)
        os.kill(worker, signal.SIGKILL)
        assert command.wait(DEADLINE_S) == (code or 128 + signal.SIGTERM)


@etcd_only
@pytest.mark.parametrize(("end", "code"), [("second signal", 137), ("loss", 124)])
def test_a_second_signal_or_a_loss_ends_all_processes_while_the_program_stops(
    server: Server, new: Contenders, end: str, code: int
) -> None:
    with leading(server, new, DAEMON) as command:
        daemon, worker = map(int, read_line(command).split())
        command.terminate()
        assert read_line(command) == "daemon"
        assert_no_more_signals(command)
        if end == "loss":
            server.delete(*server.keys(new.path))
        else:
            command.terminate()
        assert command.wait(DEADLINE_S) == code
        assert not any(map(is_running, (daemon, worker)))


@etcd_only
def test_ctrl_c_reaches_the_program_and_its_workers_at_once_and_only_once(
    server: Server, new: Contenders
) -> None:
    with leading(server, new, DAEMON) as command:
        read_line(command)
        command.send_signal(signal.SIGINT)
        assert {read_line(command), read_line(command)} == {"daemon", "worker"}
        print(1, file=command.stdin, flush=True)
        assert_no_more_signals(command)


@etcd_only
@pytest.mark.parametrize(("code", "has_proc"), [(137, True), (7, True), (137, False)])
def test_the_workers_of_a_failed_program_get_sigterm_and_sigkill_before_the_next_copy_leads(
    server: Server, new: Contenders, code: int, has_proc: bool
) -> None:
    prefix = [] if has_proc else without_proc()
    with leading(server, new, DAEMON, "--ttl=4", prefix=prefix) as command:
        daemon, worker = map(int, read_line(command).split())
        successor = new.queue(server, new(server))
        if code == 137:
            os.kill(daemon, signal.SIGKILL)
        else:
            print(code, file=command.stdin, flush=True)
        assert read_line(command) == "worker"
        if code == 7:
            command.terminate()  # A later request to stop does not lift the limit.
        successor.result(DEADLINE_S)
        assert not is_running(worker)
        assert command.wait(DEADLINE_S) == code


@etcd_only
def test_after_an_exit_with_0_the_workers_get_no_signal_until_the_command_does(
    server: Server, new: Contenders
) -> None:
    with leading(server, new, DAEMON) as command:
        daemon, _ = map(int, read_line(command).split())
        print(0, file=command.stdin, flush=True)
        wait_until(lambda: not is_running(daemon), "the program has ended")
        assert_no_more_signals(command)
        command.terminate()
        assert read_line(command) == "worker"
        assert_no_more_signals(command)


@etcd_only
def test_the_command_reaps_orphans_as_pid_1(server: Server, new: Contenders) -> None:
    container = ["unshare", "-Urpf", "--mount-proc", "--kill-child"]
    if subprocess.call([*container, "true"]):
        pytest.skip("this system allows no PID namespaces")
    # One orphan is the job's, and one is not. A zombie would keep its folder in /proc.
    script = "for pid in $OTHER $(sleep 600 >&- & echo $!); do kill $pid; "
    script += "while [ -e /proc/$pid ]; do sleep 0.01; done; done"
    command = [*container, "sh", "-c", 'sleep 600 & sleep 600 & OTHER=$! exec "$@"', "sh"]
    command += [sys.executable, "-m", "electionlab.client", *lead_arguments(server, new, script)]
    assert subprocess.call(command, timeout=DEADLINE_S) == 0


@etcd_only
def test_without_proc_the_job_is_the_programs_process_group(
    server: Server, new: Contenders
) -> None:
    script = "(while kill -0 $$; do sleep 0.01; done; exec sh -c 'echo $$; exec sleep 600') &"
    with leading(server, new, script, prefix=without_proc()) as command:
        orphan = int(command.stdout.readline())
        read_until(command.stderr.fileno(), "still leading.*the process group")
        command.terminate()
        assert command.wait(DEADLINE_S) == 128 + signal.SIGTERM
        assert not is_running(orphan)
    assert server.keys(new.path) == []


@etcd_only
def test_a_program_that_cannot_start_leaves_the_job_to_another_copy(
    server: Server, new: Contenders, tmp_path: Path
) -> None:
    (program := tmp_path / "empty").touch(0o755)
    arguments = lead_arguments(server, new, "", "--min-hold=600")[:-3]
    command = [sys.executable, "-m", "electionlab.client", *arguments, str(program)]
    assert subprocess.call(command, timeout=DEADLINE_S) == 126
    assert server.keys(new.path) == []


@etcd_only
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_process_group_that_the_program_makes_ends_with_it(
    server: Server, new: Contenders, number: int
) -> None:
    with leading(server, new, "timeout 600 sh -c 'echo $$; exec sleep 600'; :") as command:
        job = int(command.stdout.readline())
        command.send_signal(number)
        wait_until(lambda: not is_running(job), "the job has ended")


@etcd_only
def test_the_command_needs_no_input_and_dies_of_sigint_as_a_shell_expects(
    server: Server, new: Contenders
) -> None:
    command = ["sh", "-c", 'exec "$@" <&-', "sh", sys.executable, "-m", "electionlab.client"]
    command += lead_arguments(server, new, "sleep 0.5; exit 130")
    assert subprocess.call(command, timeout=DEADLINE_S) == -signal.SIGINT


def test_the_election_goes_on_while_nobody_reads_the_commands_log(
    server: Server, new: Contenders
) -> None:
    command = [sys.executable, "-m", "electionlab.client"]
    # The timeout ends a `yes` that has filled the pipe.
    command += lead_arguments(server, new, "timeout 1 yes >&2; echo full", "--verbose", "--ttl=600")
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"full\n"
        wait_until(lambda: not server.keys(new.path), "it has resigned")
        assert b"resigned" in process.stderr.read()
    assert process.returncode == 0
    assert server.keys(new.path) == []


def test_a_program_gets_sigterm_and_sigkill_while_no_server_answers(new: Contenders) -> None:
    with Processes() as processes:
        server = Server(EtcdElection, start_etcd(processes)).ready()
        with leading(server, new, STUBBORN, "--ttl=5") as command:
            command.stdout.readline()
            processes.signal(*processes.exit_codes(), signal.SIGSTOP)
            assert command.stdout.readline() == "TERM\n"
            processes.signal(*processes.exit_codes(), signal.SIGCONT)
            # The output ends only when the grandchild has ended too.
            assert (command.stdout.read(), command.wait()) == ("", 124)


def test_the_clients_own_wheel_elects_in_an_empty_environment(
    plain_etcd: Server, plain_zookeeper: Server, new: Contenders, tmp_path: Path
) -> None:
    def python(*arguments: str | Path) -> None:
        subprocess.run([sys.executable, "-m", *arguments], check=True, cwd=ROOT / "dev/client")

    python("hatchling", "build", "--target=wheel", "--directory", tmp_path)
    python("venv", "--without-pip", tmp_path / "empty")
    [wheel] = tmp_path.glob("*-py3-none-any.whl")
    pins = ROOT / "dev/constraints.txt"
    for server, extra in ((plain_etcd, ""), (plain_zookeeper, "[zookeeper]")):
        python("pip", "--python", tmp_path / "empty", "install", "-qc", pins, f"{wheel}{extra}")
        arguments = lead_arguments(server, new, "echo $ELECTIONLAB_TOKEN")
        command = [tmp_path / "empty/bin/electionlab-lead", *arguments]
        assert int(subprocess.check_output(command, env={"PATH": os.defpath})) > 0


# --- The TTL --------------------------------------------------------------------------------------


def test_the_ttl_that_the_servers_grant_counts(
    system: str, server: Server, new: Contenders, records: Records
) -> None:
    with contextlib.ExitStack() as stack:
        if system == "etcd":
            # etcd grants at least 1.5 election timeouts. A single member starts without waiting.
            processes = stack.enter_context(Processes())
            slow = start_etcd(processes, None, "--election-timeout", "4000")
            server, asked_s, granted_s = Server(EtcdElection, slow), 5, 6
        else:
            asked_s, granted_s = LONG_TTL_S, 60
        with new(server, ttl_s=asked_s) as election, election.lead() as leadership:
            assert leadership.ttl_s == granted_s
            assert leadership.remaining_s < granted_s
    assert any(f"{granted_s} s" in text for text in messages(records, logging.WARNING))


# --- Several endpoints ----------------------------------------------------------------------------


@contextlib.contextmanager
def dead_port() -> Iterator[str]:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{unused.getsockname()[1]}"


@contextlib.contextmanager
def silent_port() -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"127.0.0.1:{listener.getsockname()[1]}"


@contextlib.contextmanager
def serving(handle: Callable[[socket.socket], object]) -> Iterator[str]:
    def handler(link: socket.socket, *_: object) -> None:
        with contextlib.suppress(OSError):
            handle(link)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler) as listener:
        thread = threading.Thread(target=listener.serve_forever, args=[0.02])
        thread.start()
        try:
            yield f"127.0.0.1:{listener.server_address[1]}"
        finally:
            listener.shutdown()
            thread.join()


def answering(reply: bytes) -> contextlib.AbstractContextManager[str]:
    def answer(link: socket.socket) -> None:
        link.sendall(reply)
        while link.recv(4096):
            pass

    return serving(answer)


def test_bad_endpoints_are_skipped(server: Server, new: Contenders) -> None:
    with dead_port() as dead, silent_port() as silent, answering(b"SSH-2.0\r\n") as other:
        endpoints = [dead, silent, other, "nowhere.invalid:1", server.address]
        # Each endpoint gets its turn, although the silent one uses up `connect_timeout_s`.
        election = new(server, endpoints=endpoints, ttl_s=6, connect_timeout_s=0.1)
        with election, election.lead(DEADLINE_S) as leadership:
            assert leadership.token


@pytest.mark.not_in_ci
def test_a_leader_stays_while_its_server_freezes_and_the_next_one_dies(
    system: str, new: Contenders, records: Records
) -> None:
    cluster, kind = (
        (EtcdCluster(election_ms=500, partitions=False), EtcdElection)
        if system == "etcd"
        else (ZooKeeperEnsemble(sync_limit=30, partitions=False), ZooKeeperElection)
    )
    with cluster:
        leader = cluster.wait_leader().node
        frozen, last = {1, 2, 3} - {leader}
        endpoints = ",".join(cluster.endpoints[node - 1] for node in (frozen, leader, last))
        with new(Server(kind, endpoints), ttl_s=20) as election, election.lead() as leadership:
            cluster.pause(frozen)
            wait_for_renewal(records, leadership)
            cluster.resume(frozen)
            leadership.put(f"{new.path}-data", "after the freeze")
            cluster.crash(leader)
            leadership.put(f"{new.path}-data", "after the crash")
            wait_for_renewal(records, leadership)
            assert any(endpoints.split(",")[0] in t for t in messages(records, logging.WARNING))
            # The watch has moved too.
            survivor = Server(kind, cluster.endpoints[last - 1])
            survivor.delete(*survivor.keys(new.path))
            assert leadership.lost.wait(DEADLINE_S)
            assert leadership.reason == "deleted"


# --- Errors at the first connection ---------------------------------------------------------------


@pytest.mark.parametrize(
    ("port", "hint"),
    [
        (dead_port, "refused"),
        (silent_port, "timed out"),
        (lambda: contextlib.nullcontext("nowhere.invalid:1"), ""),
        (lambda: answering(b"SSH-2.0-OpenSSH_9.2\r\n"), "check the port"),
        (lambda: answering(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"), "check the port"),
    ],
    ids=["dead", "silent", "unknown host", "ssh", "web"],
)
def test_a_wrong_address_is_named(system: str, new: Contenders, port: Any, hint: str) -> None:
    kind = EtcdElection if system == "etcd" else ZooKeeperElection
    with port() as address:
        login = {"user": "service", "password": PASSWORD}
        election = new(Server(kind, address, login), ttl_s=4, connect_timeout_s=0.1)
        message = failure(election, UnavailableError)
    assert address in message
    assert hint in message


def test_the_port_of_the_other_system_is_named(
    plain_etcd: Server, plain_zookeeper: Server, new: Contenders
) -> None:
    for server, other in itertools.permutations([plain_etcd, plain_zookeeper]):
        election = new(server, endpoints=other.address, ttl_s=8, connect_timeout_s=0.1)
        assert other.address in failure(election, UnavailableError)


def test_tls_on_one_side_only_is_named(server: Server, secure: Server, new: Contenders) -> None:
    assert "TLS" in failure(
        new(server, endpoints=secure.address, connect_timeout_s=0.1), ElectionError
    )
    assert "TLS" in failure(
        new(secure, endpoints=server.address, connect_timeout_s=0.1), ElectionError
    )


@pytest.mark.parametrize("mistake", ["no CA", "other CA", "host name", "no client", "other client"])
def test_a_wrong_certificate_is_named(
    secure: Server, new: Contenders, tmp_path: Any, mistake: str
) -> None:
    other = make_certificate(tmp_path, "other")
    options = {
        "no CA": {"ca_file": None},
        "other CA": {"ca_file": other.file},
        "host name": {"endpoints": secure.endpoint.replace("127.0.0.1", "localhost")},
        "no client": {"cert_file": None, "key_file": None},
        "other client": {"cert_file": other.file, "key_file": other.key},
    }[mistake]
    # With TLS 1.3, a server may hang up on a client's certificate before its alert arrives.
    kind = ElectionError if "client" in mistake else RefusedError
    assert "certificate" in failure(new(secure, connect_timeout_s=1, **options), kind)


def test_a_wrong_password_is_named(server: Server, secure: Server, new: Contenders) -> None:
    if server.kind is ZooKeeperElection:
        # ZooKeeper also admits whoever has the creator's client certificate.
        secure = dataclasses.replace(server, options={"user": "service", "password": PASSWORD})
    # ZooKeeper's digest scheme accepts any password, until a znode belongs to somebody.
    new(secure).campaign()
    assert "password" in failure(new(secure, password=WRONG_PASSWORD), RefusedError)
    assert "password" in failure(new(secure, user="stranger"), RefusedError)
    assert "user" in failure(new(secure, user=None, password=None), RefusedError)


# --- TLS and logins -------------------------------------------------------------------------------


def test_a_handover_with_tls_and_a_password(
    secure: Server, certificate: Certificate, new: Contenders
) -> None:
    context = ssl.create_default_context(cafile=certificate.file)
    context.load_cert_chain(*certificate)
    a = new(secure)
    b = new(
        secure,
        "b",
        endpoints=secure.address,
        ssl_context=context,
        **dict.fromkeys(tls(certificate)),
    )
    first = a.campaign()
    changes = b.observe(DEADLINE_S)
    assert next(changes) == ("a", first.token)
    second = new.background(b.campaign)
    first.put(f"{new.path}-data", b"x" * 1_000_000)
    assert a.get(f"{new.path}-data") == b"x" * 1_000_000
    a.resign()
    assert next(filter(None, changes)) == ("b", second.result(DEADLINE_S).token)
    assert "horse" not in repr([a, vars(a), first, vars(first)])


@etcd_only
def test_a_role_limits_what_the_user_may_do(secure: Server, new: Contenders) -> None:
    assert "permission denied" in failure(new(secure, path="/forbidden"), RefusedError)
    reader = new(secure, path="/read-only/jobs")
    assert reader.leader() is None
    with pytest.raises(RefusedError, match="permission denied"):
        reader.campaign()
    election = new(secure)
    leadership = election.campaign()
    with pytest.raises(RefusedError, match="permission denied"):
        leadership.put("/forbidden", "x")
    with pytest.raises(RefusedError, match="permission denied"):
        election.get("/forbidden")
    leadership.put(f"{new.path}-allowed", "x")


@etcd_only
def test_an_expired_token_is_replaced(secure: Server, new: Contenders, records: Records) -> None:
    def expire_tokens() -> None:
        command = secure.etcdctl("user", "passwd", "service", "--interactive=false")
        subprocess.run(command, input=PASSWORD, text=True, check=True, capture_output=True)

    with new(secure, ttl_s=6) as election, election.lead() as leadership:
        expire_tokens()
        wait_for_renewal(records, leadership)
        expire_tokens()
        leadership.put(f"{new.path}-data", "x")
        expire_tokens()
    assert secure.keys(new.path) == []

    # A new watch is the first request to use the expired token, and no renewal comes to its aid.
    observer = new(secure)
    changes = observer.observe(DEADLINE_S)
    assert next(changes) is None
    change = new.background(next, changes)
    watch = observer._connected_service()._watch
    wait_until(lambda: watch.stream, "the watch is open")
    expire_tokens()
    watch.interrupt()
    wait_until(lambda: watch.stream, "the watch is open again")
    token = new(secure, "b").campaign().token
    assert change.result(DEADLINE_S) == ("b", token)


@etcd_only
def test_a_failed_login_does_not_stick(secure: Server, new: Contenders, records: Records) -> None:
    """As reported in etcd-io/etcd#13262."""

    def add_user() -> None:
        secure.run("user", "add", f"late:{PASSWORD}")
        secure.run("user", "grant-role", "late", "root")

    election = new(secure, user="late")
    with pytest.raises(RefusedError):
        election.connect()
    add_user()
    election.connect()
    secure.run("user", "delete", "late")
    since = len(records)
    leader = new.background(election.leader)
    wait_until(lambda: messages(records[since:], logging.WARNING), "a login has failed")
    add_user()
    with contextlib.suppress(RefusedError):  # It may log in just before the user has a role.
        leader.result(DEADLINE_S)
    election.campaign(DEADLINE_S)


def sasl(password: str = PASSWORD) -> dict[str, Any]:
    return {"mechanism": "DIGEST-MD5", "username": "service", "password": password}


@zookeeper_only
@pytest.mark.parametrize(
    "login", [{"user": "service", "password": PASSWORD}, {"sasl_options": sasl()}]
)
def test_strangers_cannot_touch_the_znodes_of_a_user(
    server: Server, new: Contenders, login: dict[str, Any]
) -> None:
    a, b = new(server, **login), new(server, "b", **login)
    a.campaign().put(f"{new.path}-data", "x")
    with server.kazoo() as zk:
        with pytest.raises(NoAuthError):
            zk.create(f"{new.path}/intruder")
        with pytest.raises(NoAuthError):
            zk.set(f"{new.path}-data", b"forged")
    a.resign()
    b.campaign(DEADLINE_S).put(f"{new.path}-data", "y")


@zookeeper_only
def test_a_user_needs_no_rights_above_its_own_znode(server: Server, new: Contenders) -> None:
    own, login = f"{new.path}/mail", {"user": "mail", "password": PASSWORD}
    with server.kazoo() as zk:
        zk.create(new.path)
        zk.create(own, acl=[make_digest_acl("mail", PASSWORD, all=True)])
        zk.set_acls(new.path, [make_digest_acl("admin", PASSWORD, all=True)])
    election = new(server, path=f"{own}/jobs/send", **login)
    with election.lead(DEADLINE_S) as leadership:
        assert next(election.observe()) == ("a", leadership.token)
        assert election.get(f"{own}/b/c/d") is None
        for key, value in itertools.product([own, f"{own}/a", f"{own}/b/c/d"], [b"1", b"2"]):
            leadership.put(key, value)
            assert election.get(key) == value
        with pytest.raises(RefusedError):
            leadership.put(f"{new.path}/other", "x")
    assert election.leader() is None
    with pytest.raises(RefusedError, match="parents"):
        new(server, path=f"{new.path}/other", **login).campaign(DEADLINE_S)


@zookeeper_only
def test_a_wrong_sasl_login_is_named(server: Server, new: Contenders) -> None:
    assert "login" in failure(new(server, sasl_options=sasl(WRONG_PASSWORD)), RefusedError)


@zookeeper_only
def test_a_new_session_does_not_renew_the_znode_of_the_old_one(
    server: Server, new: Contenders, records: Records
) -> None:
    """kazoo abandons its session if a login fails once, but the znode stays for one more TTL."""
    election = new(server, sasl_options=sasl(), ttl_s=4)
    leadership = election.campaign()
    session = leadership._entry._session
    session._client._connection.sasl_options["password"] = WRONG_PASSWORD
    session.link.shutdown(socket.SHUT_RDWR)
    failed_s = now_s()
    assert leadership.lost.wait(DEADLINE_S)
    assert all(getattr(record, "renewal_sent_s", 0) < failed_s for record in records)
    assert election.campaign(DEADLINE_S).token > leadership.token
