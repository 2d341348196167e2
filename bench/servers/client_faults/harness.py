"""Runs elections side by side on one set of servers, and records their histories.

A `Run` owns the servers and the contenders' processes. A `Trial` is one election, from its first
contender to its last exit. What happens in between is up to a scenario (scenarios.py).
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import itertools
import json
import os
import random
import signal
import ssl
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import TypeVar

from bench.servers.client_faults import servers
from bench.servers.client_faults.judge import AT_ONCE_S, LONG_TTL_S, MARGIN_S
from bench.servers.client_faults.proxy import Proxy

T = TypeVar("T")
SYSTEMS = {"etcd": servers.Etcd, "zookeeper": servers.ZooKeeper}
#: The usual TTL, which is long enough for a loaded machine.
TTL_S = 4
#: The ways in which a contender uses the client; see contender.py.
STYLES = ("plain", "fork", "asyncio", "signals", "command")
_STALL_S = 0.05


class GaveUpError(Exception):
    """A scenario waited in vain. The judge decides whether a promise was broken."""


class Run:
    """Starts and stops servers, as an asynchronous context manager.

    Args:
        cluster: The servers, which have not started yet.
        seed: Decides the scenarios' random choices.
        login: Whether contenders need a password.

    Attributes:
        events: Stalls and faults of the servers, which concern all elections.
    """

    def __init__(
        self, cluster: servers.Etcd | servers.ZooKeeper, seed: int, login: bool = True
    ) -> None:
        self.servers, self.seed, self.login = cluster, seed, login
        self.system = cluster.protocol
        self.events: list[dict] = []
        self.trials: list[Trial] = []
        self.stalled_s = 0.0
        self.numbers = itertools.count(1)
        self.idle: list[Process] = []
        self._start_slots = asyncio.Semaphore(2)

    async def __aenter__(self) -> Run:
        self.servers.start()
        try:
            self.servers.begin(self.login)
        except BaseException:
            self.servers.stop()
            raise
        self._stall_watcher = asyncio.create_task(self._record_stalls())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._stall_watcher.cancel()
        try:
            for process in self.idle:
                await process.kill()
            self.servers.finish()
        finally:
            self.servers.stop()

    async def _record_stalls(self) -> None:
        while True:
            due = time.monotonic() + 0.02
            await asyncio.sleep(0.02)
            if (now := time.monotonic()) > due + _STALL_S:
                self.events.append({"t": due, "kind": "stall", "until": now})
                self.stalled_s += now - due

    @functools.cached_property
    def tls(self) -> tuple[str, ssl.SSLContext]:
        """The file of the proxies' certificate, and their context."""
        file, key = (
            str(self.servers.processes.folder / name) for name in ("proxy.pem", "proxy.key")
        )
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=x"
        names = "-addext", "subjectAltName=DNS:*.servers.test"
        subprocess.run(
            [*command.split(), *names, "-out", file, "-keyout", key],
            check=True,
            capture_output=True,
        )
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(file, key)
        return file, context

    def clock_s(self) -> float:
        """A clock that stands still during stalls, like that of the judge's deadlines."""
        return time.monotonic() - self.stalled_s

    async def process(self) -> Process:
        """A process for a contender. They are used again, because starting Python is expensive."""
        async with self._start_slots:
            return self.idle.pop() if self.idle else await Process().start(self)

    async def play(
        self,
        scenario: Callable[[Trial], Awaitable[None]],
        path: str,
        ttl_s: float = TTL_S,
        **options: object,
    ) -> Trial:
        """Plays a scenario in the election ``path``. See `Trial` for the options."""
        trial = Trial(self, path, ttl_s, **options)
        self.trials.append(trial)
        try:
            await scenario(trial)
        except GaveUpError as error:
            trial.gave_up = str(error)
        finally:
            await trial.finish()
        return trial

    async def settle(self) -> None:
        """Waits until all that the contenders left behind is overdue."""
        deadline = self.clock_s() + TTL_S + MARGIN_S + 0.5
        while self.clock_s() < deadline:
            await asyncio.sleep(0.5)
            ended = {e["lease"] for e in self.servers.events if e["kind"] == "lease_ended"}
            if ended >= set(self.servers.leases):
                return


class Process:
    """Runs contender.py, and hands its events to `listener`."""

    async def start(self, run: Run) -> Process:
        self._processes, self._name = run.servers.processes, f"contender{next(run.numbers)}"
        address = str(self._processes.folder / f"{self._name}.socket")
        connected = asyncio.get_running_loop().create_future()
        listener = await asyncio.start_unix_server(lambda *e: connected.set_result(e), address)
        path = [str(Path(__file__).parents[3]), *os.environ.get("PYTHONPATH", "").split(os.pathsep)]
        env = {"PYTHONPATH": os.pathsep.join(os.path.abspath(each) for each in path if each)}
        argv = [sys.executable, "-m", "bench.servers.client_faults.contender", address]
        self._pid = await asyncio.to_thread(self._processes.start, self._name, argv, env=env)
        try:
            reader, self._writer = await asyncio.wait_for(connected, 120)
        finally:
            listener.close()
        self.listener: Callable[[dict], None] = lambda event: None
        self._reader_task = asyncio.create_task(self._read_events(reader))
        return self

    async def _read_events(self, reader: asyncio.StreamReader) -> None:
        with contextlib.suppress(ConnectionError):
            async for line in reader:
                self.listener(json.loads(line))

    def send(self, **command: object) -> None:
        self._writer.write(json.dumps(command).encode() + b"\n")

    def signal(self, number: int) -> None:
        os.killpg(self._pid, number)

    async def kill(self) -> None:
        self.signal(signal.SIGKILL)
        await self._reader_task
        self._writer.close()


class Contender:
    """One contender in one trial.

    Attributes:
        token: Its token while it says that it leads, or else None.
        gone: Whether it has been closed or killed.
    """

    def __init__(self, trial: Trial, name: str, process: Process) -> None:
        self.trial, self.name, self.process = trial, name, process
        self.proxy = Proxy(trial.run.system, self._record_grant)
        # It looks like a contender's key. No rival writes to it, so that nothing but the guard can
        # make a late write fail.
        self.data_key = f"{trial.data_path}/{name[0] * 32}"
        self.token: int | None = None
        self.gone = self.killed = False
        self.pending: dict[int, asyncio.Future] = {}
        process.listener = self._take_event

    def _record_grant(self, lease: int, password: bytes) -> None:
        self.trial.run.servers.leases[lease] = password
        self.trial.record("granted", who=self.name, lease=lease)

    def _take_event(self, event: dict) -> None:
        self.trial.record(**event, who=self.name)
        if event["kind"] in ("elected", "lost"):
            self.token = event["token"] if event["kind"] == "elected" else None
        elif event["kind"] == "done":
            self.pending.pop(event["number"]).set_result(event["error"])

    @property
    def key(self) -> dict | None:
        """The ``created`` event of its newest key that exists."""
        keys = [e for e in list(self.trial.run.servers.queue.values()) if e["who"] == self.name]
        return keys[-1] if keys else None

    def start(self, do: str, **arguments: object) -> asyncio.Future:
        """Starts a method of `contender.Service`. The result is the name of its error, or None."""
        number = next(self.trial.run.numbers)
        self.pending[number] = asyncio.get_running_loop().create_future()
        self.process.send(do=do, number=number, **arguments)
        return self.pending[number]

    async def call(self, do: str, **arguments: object) -> str | None:
        self.gone |= do == "close"
        done = self.start(do, **arguments)
        await asyncio.wait([done], timeout=30)
        if not done.done():
            raise GaveUpError(f"{do} of {self.name} did not return")
        return done.result()

    async def kill(self) -> None:
        self.gone = self.killed = True
        await self.process.kill()
        self.token = None


class Trial:
    """One election.

    Args:
        run: Its servers.
        path: Its name.
        ttl_s: The TTL of all contenders.
        client: The class of the contenders, as "module:Class". The default is our client.
        bug: A name from planted.py, to plant in all contenders.
        writes: Whether leaders and former leaders keep trying guarded writes.
        rounds: How often a scenario injects its fault, if it can repeat it.
        styles: The `STYLES` from which contenders draw. If there are any, half of the contenders
            also use TLS and one name for all servers.
    """

    def __init__(
        self,
        run: Run,
        path: str,
        ttl_s: float,
        client: str | None = None,
        bug: str | None = None,
        writes: bool = True,
        rounds: int = 1,
        styles: tuple[str, ...] = (),
    ) -> None:
        self.run, self.path, self.ttl_s, self.bug, self.writes = run, path, ttl_s, bug, writes
        self.client = client or run.servers.client
        self.rounds, self.styles, self.data_path = rounds, styles, f"/data{path}"
        self.number = len(run.trials)
        self.random = random.Random(f"{run.seed} {self.number}")
        self.contenders: list[Contender] = []
        self.events: list[dict] = []
        self.gave_up = ""
        self._first_server_event = len(run.servers.events)
        self.record("begin", ttl_s=ttl_s, path=path)

    def record(self, kind: str, **event: object) -> None:
        self.events.append({"t": time.monotonic(), "kind": kind, **event})

    @contextlib.contextmanager
    def fault(self, name: str, victim: Contender, effect: str, **more: object) -> Iterator[dict]:
        """Records a fault that lasts as long as the block. Its ``hit`` can be set to False."""
        self.record("fault", name=name, who=victim.name, effect=effect, hit=True, **more)
        event = self.events[-1]
        try:
            yield event
        finally:
            event["until"] = time.monotonic()

    async def join(self, writes: bool = True, proxied: bool = True) -> Contender:
        """Adds a contender, which has not connected yet. Only a benchmark bypasses the proxy."""
        process = await self.run.process()
        contender = Contender(self, f"{chr(97 + len(self.contenders))}{self.number}", process)
        self.contenders.append(contender)
        style = self.random.choice(self.styles or ["plain"])
        ca_file, tls = self.run.tls if self.styles and self.random.random() < 0.5 else (None, None)
        self.record("joined", who=contender.name, style=style, tls=bool(tls))
        await contender.proxy.listen(self.run.servers.endpoints, tls)
        endpoints = (contender.proxy if proxied else self.run.servers).endpoints
        if tls:
            order = "".join(self.random.sample("123", 3))
            endpoints = [f"m{order}.servers.test:{contender.proxy.port}"]
        await contender.call(
            "open",
            client=self.client,
            bug=self.bug,
            style=style,
            data_key=contender.data_key,
            endpoints=self.random.sample(endpoints, len(endpoints)),
            path=self.path,
            name=contender.name,
            ttl_s=self.ttl_s,
            **(servers.LOGIN if self.run.login else {}),
            **({"ca_file": ca_file} if tls else {}),
        )
        if writes and self.writes:
            contender.start("keep_writing")
        return contender

    async def until(self, condition: Callable[[], T], what: str, extra_s: float = 0) -> T:
        """Waits for a condition, for ``extra_s`` and then for longer than the judge would."""
        patience_s = AT_ONCE_S if self.ttl_s >= LONG_TTL_S else self.ttl_s + MARGIN_S
        deadline = self.run.clock_s() + extra_s + patience_s + 2
        while not (result := condition()):
            if self.run.clock_s() > deadline:
                raise GaveUpError(f"waited in vain until {what}")
            await asyncio.sleep(0.03)
        return result

    async def elected(self) -> Contender:
        """Waits for a contender that says that it leads, and whose key exists."""

        def leader() -> Contender | None:
            claims = (c for c in self.contenders if c.token is not None and not c.gone)
            return next((c for c in claims if c.key), None)

        return await self.until(leader, "somebody leads")

    async def finish(self) -> None:
        """Closes all contenders, and waits until the election is free for the next trial."""

        async def dismiss(contender: Contender) -> None:
            contender.proxy.heal()
            try:
                if not contender.gone:
                    await contender.call("close")
                await self.until(lambda: contender.killed or not contender.pending, "calls return")
                await self.until(lambda: not contender.key, "its key is gone")
            except GaveUpError as error:
                self.gave_up = self.gave_up or str(error)

        await asyncio.gather(*map(dismiss, self.contenders))
        for contender in self.contenders:
            left_threads = any(event.get("threads") for event in self.events)
            if not (contender.killed or self.bug or self.gave_up or left_threads):
                self.run.idle.append(contender.process)
            elif not contender.killed:
                await contender.kill()
            await contender.proxy.close()
        self.finished_s = time.monotonic()
        for key in filter(None, (contender.key for contender in self.contenders)):
            with contextlib.suppress(OSError):
                await asyncio.to_thread(self.run.servers.delete, key["key"])

    def history(self) -> list[dict]:
        """All that concerns this election, in the order of time. Call `Run.settle` first."""
        names = {contender.name for contender in self.contenders}
        leases = {event["lease"] for event in self.events if event["kind"] == "granted"}
        begin, end = self.events[0]["t"], min(self.finished_s + 30, time.monotonic())
        history = [*self.events, {"t": end, "kind": "end"}]
        for event in itertools.islice(self.run.servers.events, self._first_server_event, None):
            if event["t"] > end + 30:
                break
            writer = event.get("value", "").partition(" ")[0]
            if event.get("who", writer) in names or event.get("lease") in leases:
                history.append(event)
                leases.add(event.get("lease", 0))
        history += [e for e in self.run.events if e["until"] >= begin and e["t"] <= end]
        return sorted(history, key=lambda event: event["t"])
