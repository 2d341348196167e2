"""Runs real client processes that compete for leadership and write to a shared storage."""

from __future__ import annotations

import dataclasses
import http.server
import json
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from bench.servers.cluster import RealCluster
from bench.servers.contender import RECIPES, make_election
from bench.servers.harness import discovery
from bench.servers.harness.discovery import check_endpoints
from bench.servers.harness.log_files import new_lines
from bench.servers.harness.processes import Processes, ServerError
from bench.servers.harness.proxy_client import ProxiedLinks
from electionlab._util.untrusted import parse_json
from electionlab._util.validation import no_such, whole_number
from electionlab.traces.observed import ObservedTrace, Recorder

if TYPE_CHECKING:
    from types import TracebackType

    from typing_extensions import Self

T = TypeVar("T")
_CONTENDER = Path(__file__).with_name("contender.py")


@dataclasses.dataclass(frozen=True)
class Write:
    """One write request that a leader sent to the shared storage, and the storage's decision.

    Attributes:
        sent_ms: When it left the contender, in ms since the contest's start.
        at_ms: When it reached the storage.
        node: The contender that sent it.
        token: The fencing token that came with it.
        accepted: Whether the storage accepted it.
    """

    sent_ms: float
    at_ms: float
    node: int
    token: int
    accepted: bool


@dataclasses.dataclass(frozen=True)
class Takeover:
    """A leader's crash and its replacement, timed on the machine's monotonic clock.

    Attributes:
        renewed_ns: When the leader last renewed its lease or session.
        crashed_ns: When it was killed.
        led_ns: When another contender became leader.
    """

    renewed_ns: int
    crashed_ns: int
    led_ns: int


class Storage:
    """The storage that leaders write to. It is an HTTP server in this process.

    Args:
        fenced: Whether to refuse a write whose token is lower than one seen before.
    """

    def __init__(self, fenced: bool) -> None:
        self.fenced = fenced
        self.highest_token_seen = 0
        self.seen: list[tuple[int, int, str, int, bool]] = []
        storage = self
        lock = threading.Lock()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(min(int(self.headers["Content-Length"]), 10_000))
                write = json.loads(body)
                name, token = str(write["name"]), int(write["token"])
                sent_ns = int(write["sent_ns"])
                with lock:
                    accepted = not storage.fenced or token >= storage.highest_token_seen
                    storage.highest_token_seen = max(token, storage.highest_token_seen)
                    storage.seen.append((sent_ns, time.monotonic_ns(), name, token, accepted))
                self.send_response(200 if accepted else 409)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, format: str, *args: Any) -> None:
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.daemon_threads = True
        self.address = f"127.0.0.1:{self._server.server_address[1]}"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.05,))
        self._thread.daemon = True
        self._thread.start()

    def close(self) -> None:
        """Stops the server."""
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()


@dataclasses.dataclass(frozen=True)
class ContenderEvent:
    """One event from the log of a contender, which is a process that competes for leadership.

    Attributes:
        mono_ns: When it happened, on the machine's monotonic clock.
        node: The contender.
        kind: "waits", "renews", "leads", "works", "writes", "refused", "resigns", "stops", "error"
            or "ends".
        token: The fencing token of "leads" and "refused", and otherwise 0.
        text: The message of "error", and otherwise empty.
    """

    mono_ns: int
    node: int
    kind: str
    token: int
    text: str


class Contest:
    """Runs processes that compete for leadership. Use it in a ``with`` statement.

    The leader works in rounds. It checks that it still leads, works for a while, and then writes to
    the storage. Contenders are numbered from 1.

    Args:
        cluster: A running `EtcdCluster` or `ZooKeeperEnsemble`. Omit it to use ``endpoints``.
        contenders: The number of contenders, from 1 to 20.
        ttl_s: The lease TTL or session timeout in seconds. etcd requires a whole number.
        recipe: The election recipe. The default is "etcd" or "zookeeper", to match the cluster.
            These two run `electionlab.client`. "kazoo" is that library's own recipe.
            "unconditional_put", "unread_renewal" and "ignored_vanishing" are published mistakes.
        fenced: Whether the storage refuses a token that is lower than one seen before.
        work_ms: The time between the leadership check and the write in each round.
        rest_s: How long a contender rests after it has resigned, before it campaigns again.
        partitions: Whether contenders reach the servers through proxies, so that `cut_off` works.
        endpoints: "host:port" of existing servers, when there is no cluster.
        path: The election's key prefix or znode path. By default a unique one is generated.

    Raises:
        ValueError: An argument is out of range.
    """

    def __init__(
        self,
        cluster: RealCluster | None = None,
        *,
        contenders: int = 3,
        ttl_s: float = 2,
        recipe: str | None = None,
        fenced: bool = True,
        work_ms: float = 50.0,
        rest_s: float = 1.0,
        partitions: bool = False,
        endpoints: Sequence[str] | None = None,
        path: str | None = None,
    ) -> None:
        discovery.require_linux()
        if (cluster is None) == (endpoints is None):
            raise ValueError(
                "endpoints: give either a cluster or the endpoints of existing servers"
            )
        recipe = recipe or (cluster.protocol if cluster is not None else None)
        if recipe not in RECIPES:
            raise no_such("recipe", recipe, RECIPES)
        self._service = RECIPES[recipe][0]
        if cluster is not None and self._service != cluster.protocol:
            raise ValueError(f"recipe={recipe!r}: does not run on {cluster.protocol}")
        if not 0 < ttl_s <= 3600 or (self._service == "etcd" and ttl_s != int(ttl_s)):
            raise ValueError(f"ttl_s={ttl_s!r}: must be above 0 and, for etcd, a whole number")
        if not 0 <= work_ms <= 60_000:
            raise ValueError(f"work_ms={work_ms!r}: must be from 0 to 60000")
        self.nodes = whole_number("contenders", contenders, 1, 20)
        self.recipe = recipe
        self.ttl_s = ttl_s
        self.work_ms = float(work_ms)
        self.rest_s = float(rest_s)
        self._fenced = bool(fenced)
        self._cluster = cluster
        if endpoints is not None:
            check_endpoints(endpoints)
        self._external_endpoints = list(endpoints) if endpoints is not None else []
        if partitions and any("://" in endpoint for endpoint in self.endpoints):
            raise ValueError("partitions=True: endpoints must be host:port on this machine")
        self._partitions = bool(partitions)
        self.path = path or f"/electionlab-{time.time_ns():x}"
        self._processes: Processes | None = None
        self._actions: list[tuple[int, str, int, dict[str, Any] | None]] = []

    @property
    def endpoints(self) -> list[str]:
        """The servers' addresses, as "host:port". They bypass any proxy."""
        return (
            list(self._cluster.endpoints) if self._cluster is not None else self._external_endpoints
        )

    # --- start and stop ---------------------------------------------------------------------------

    def start(self) -> Self:
        """Starts all contenders.

        Raises:
            NotInstalledError: The client library is missing.
            ValueError: The path is not allowed, or a certificate's file cannot be read.
        """
        if self._processes is not None:
            raise ServerError("the contest is already running")
        if self._service == "zookeeper":
            discovery.require_kazoo()
        endpoints = self.endpoints
        # Report a wrong path or certificate file here, because a contender would only exit.
        make_election(self.recipe, endpoints, self.path, "contender", self.ttl_s).close()
        self._processes = Processes()
        self._launched: dict[int, int] = {}
        self._read: dict[int, tuple[int, list[ContenderEvent]]] = {}
        self._began_ns = time.monotonic_ns()
        self.storage = Storage(self._fenced)
        self._links: ProxiedLinks | None = None
        try:
            self._endpoints_of = dict.fromkeys(range(1, self.nodes + 1), endpoints)
            if self._partitions:
                self._set_links(endpoints)
            for node in range(1, self.nodes + 1):
                self._launch(node)
        except BaseException:
            self.stop()
            raise
        return self

    def _set_links(self, endpoints: Sequence[str]) -> None:
        ports = iter(self.processes.reserve_ports(self.nodes * len(endpoints)))
        listen = []
        service = self.nodes + 1
        for node in self._endpoints_of:
            own = []
            for endpoint in endpoints:
                port = next(ports)
                own.append(f"127.0.0.1:{port}")
                target = int(endpoint.rpartition(":")[2])
                listen.append({"listen": port, "port": target, "target": service, "source": node})
            self._endpoints_of[node] = own
        self._links = ProxiedLinks(self.processes, listen)

    def _launch(self, node: int) -> None:
        plan = {
            "recipe": self.recipe,
            "endpoints": self._endpoints_of[node],
            "path": self.path,
            "name": f"contender{node}",
            "ttl_s": self.ttl_s,
            "work_ms": self.work_ms,
            "rest_s": self.rest_s,
            "storage": self.storage.address,
        }
        self._launched[node] = time.monotonic_ns()
        # Pass on this process's import path, so that the child finds the client library. Also pass
        # on the credentials for servers that were not started here.
        env = {"PYTHONPATH": ":".join(p for p in sys.path if p)} | discovery.credentials()
        self.processes.start(
            f"contender{node}", [sys.executable, str(_CONTENDER), json.dumps(plan)], env=env
        )
        self._record("start", node)

    def stop(self) -> None:
        """Kills all contenders but keeps the trace. It is safe to call this more than once."""
        if self._processes is None:
            return
        try:
            self._final_trace, self._final_writes = self.trace, self.writes
            self._final_takeovers = self.crash_takeovers
        finally:
            self._processes.close()
            self._processes = None
            if self._links is not None:
                self._links.close()
            self.storage.close()

    def __enter__(self) -> Self:
        return self if self._processes is not None else self.start()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.stop()

    @property
    def processes(self) -> Processes:
        """The manager of the contenders' child processes.

        Raises:
            ServerError: The contest is not running.
        """
        if self._processes is None:
            raise ServerError(
                "the contest is not running: use it as `with Contest(...) as contest:`"
            )
        return self._processes

    # --- faults -----------------------------------------------------------------------------------

    def _record(
        self, action: str, node: int = 0, at_ns: int | None = None, fields: Any = None
    ) -> None:
        self._actions.append((at_ns or time.monotonic_ns(), action, node, fields))

    def _resolve(self, node: int | str) -> int:
        if node == "leader":
            leaders = self.leaders
            if not leaders:
                raise ValueError("node='leader': nobody leads now")
            return leaders[-1]
        return whole_number("node", node, 1, self.nodes)

    def crash(self, node: int | str = "leader") -> int:
        """Kills a contender with SIGKILL and returns its number."""
        node = self._resolve(node)
        self._record("crash", node, at_ns=self.processes.kill(f"contender{node}")["mono_ns"])
        return node

    def restart(self, node: int) -> None:
        """Starts a contender that crashed."""
        node = whole_number("node", node, 1, self.nodes)
        self._launch(node)
        self._record("restart", node)

    def pause(self, node: int | str = "leader", *, before_write: bool = True) -> int:
        """Freezes a contender with SIGSTOP and returns its number.

        Args:
            node: Its number, or "leader".
            before_write: Freeze it after it has checked that it leads, but before it writes.

        Raises:
            ServerError: ``before_write`` is true, and it is not seen working within 30 s.
        """
        paused = 0

        def is_working(contender: int) -> bool:
            kinds = (e.kind for e in reversed(self._events_of(contender)) if e.kind != "renews")
            return next(kinds, "") == "works"

        def try_to_pause() -> bool:
            nonlocal paused
            # Look up the leader again on each try, because another contender may have taken over
            # since the previous try.
            for contender in self.leaders[-1:] if node == "leader" else [paused]:
                if before_write and not is_working(contender):
                    continue
                when = self.processes.signal(f"contender{contender}", signal.SIGSTOP)
                if not before_write or is_working(contender):
                    paused = contender
                    self._record("pause", paused, at_ns=when["mono_ns"])
                    return True
                # The caller asked for a pause just before the contender's write, but the write had
                # already begun when SIGSTOP arrived. Resume the contender and try again.
                self.processes.signal(f"contender{contender}", signal.SIGCONT)
            return False

        paused = self._resolve(node)
        self._wait(try_to_pause, 30.0, f"contender {paused} did no work", every_s=0.002)
        return paused

    def resume(self, node: int) -> None:
        """Resumes a paused contender."""
        node = whole_number("node", node, 1, self.nodes)
        when = self.processes.signal(f"contender{node}", signal.SIGCONT)
        self._record("resume", node, at_ns=when["mono_ns"])

    def resign(self, node: int | str = "leader") -> int:
        """Makes a leader step down and returns its number."""
        node = self._resolve(node)
        when = self.processes.signal(f"contender{node}", signal.SIGUSR1)
        self._record("command", node, when["mono_ns"], {"command": "Resign"})
        return node

    def cut_off(self, node: int | str = "leader") -> int:
        """Silently cuts a contender off from the servers, and returns the contender's number.

        Raises:
            ValueError: The contest was created without ``partitions=True``.
        """
        if self._links is None:
            raise ValueError("partitions=False: contenders are cut off only with partitions=True")
        node, service = self._resolve(node), self.nodes + 1
        self._links.set_cut(self._links.cut | {(node, service), (service, node)})
        self._record("cut", fields={"sender": [node], "receiver": [service], "both_ways": True})
        return node

    def heal(self) -> None:
        """Restores every link that is cut."""
        if self._links is None:
            raise ValueError("partitions=False: there is nothing to heal")
        self._links.set_cut(())
        self._record("heal")

    # --- observing --------------------------------------------------------------------------------

    def _events_of(self, node: int) -> list[ContenderEvent]:
        """Returns the events that a contender has logged so far. Each line is parsed only once."""
        read, found = self._read.get(node, (0, []))
        lines, read = new_lines(self.processes.log(f"contender{node}"), read)
        for line in lines:
            try:
                event = parse_json(line)
                mono_ns, kind = int(event["mono_ns"]), str(event["kind"])
                token = int(event.get("token") or 0)
            except (ValueError, TypeError, KeyError, AttributeError):
                # Skip lines that are not events. A library may have printed them, or a killed
                # process may have left them unfinished.
                continue
            found.append(ContenderEvent(mono_ns, node, kind, token, str(event.get("error", ""))))
        self._read[node] = (read, found)
        return found

    @property
    def events(self) -> list[ContenderEvent]:
        """Everything that the contenders have logged so far, in time order."""
        every = [event for node in range(1, self.nodes + 1) for event in self._events_of(node)]
        return sorted(every, key=lambda event: event.mono_ns)

    @property
    def leaders(self) -> list[int]:
        """The contenders that consider themselves leader, sorted by fencing token.

        Paused contenders are included.
        """
        codes = self.processes.exit_codes()
        tokens: dict[int, int] = {}
        for node in range(1, self.nodes + 1):
            if codes.get(f"contender{node}") is not None:
                continue
            states = [
                event
                for event in self._events_of(node)
                # Ignore events from before the contender's latest start.
                if event.mono_ns > self._launched[node]
                and event.kind in ("waits", "leads", "resigns", "stops", "ends")
            ]
            if states and states[-1].kind == "leads":
                tokens[node] = states[-1].token
        return sorted(tokens, key=lambda node: tokens[node])

    def _wait(
        self, condition: Callable[[], T], within_s: float, failure: str, every_s: float = 0.01
    ) -> T:
        """Calls ``condition`` repeatedly until it returns a true value, and returns that value."""
        deadline = time.monotonic() + within_s
        while not (result := condition()):
            if time.monotonic() > deadline:
                raise ServerError(
                    f"{failure} within {within_s:g} s; last log entries: {self.events[-5:]}"
                )
            time.sleep(every_s)
        return result

    def wait_leader(self, within_s: float = 30.0, *, other_than: int = 0) -> int:
        """Waits until a contender other than ``other_than`` leads, and returns its number.

        Raises:
            ServerError: No such leader appears within ``within_s`` seconds.
        """
        others = self._wait(
            lambda: [node for node in self.leaders if node != other_than], within_s, "no leader"
        )
        return others[-1]

    def wait_ready(self, within_s: float = 30.0) -> None:
        """Waits until every running contender has started to campaign or has become leader.

        Raises:
            ServerError: That takes longer than ``within_s`` seconds.
        """

        def all_started() -> bool:
            codes = self.processes.exit_codes()
            return all(
                any(
                    e.kind in ("waits", "leads") and e.mono_ns > self._launched[node]
                    for e in self._events_of(node)
                )
                for node in range(1, self.nodes + 1)
                if codes.get(f"contender{node}") is None
            )

        self._wait(all_started, within_s, "some contender did not start")

    @property
    def writes(self) -> list[Write]:
        """The writes that reached the storage, in order."""
        if self._processes is None and hasattr(self, "_final_writes"):
            return self._final_writes
        return [
            Write(
                (sent - self._began_ns) / 1e6,
                (at - self._began_ns) / 1e6,
                int(name.removeprefix("contender")),
                token,
                accepted,
            )
            for sent, at, name, token, accepted in list(self.storage.seen)
        ]

    @property
    def takeovers_ms(self) -> list[float]:
        """The time to get a new leader after each leader crash, pause or resignation."""
        return self.trace.downtimes_ms

    @property
    def crash_takeovers(self) -> list[Takeover]:
        """A `Takeover` for each time that a leader crashed and another contender replaced it."""
        if self._processes is None and hasattr(self, "_final_takeovers"):
            return self._final_takeovers
        event = self.events
        found = []
        for at, action, node, _ in self._actions:
            if action != "crash":
                continue
            own = [e for e in event if e.node == node and e.mono_ns < at]
            states = [e.kind for e in own if e.kind in ("waits", "leads", "resigns", "stops")]
            renewals = [e.mono_ns for e in own if e.kind == "renews"]
            after = [e.mono_ns for e in event if e.kind == "leads" and e.mono_ns > at]
            if states and states[-1] == "leads" and renewals and after:
                found.append(Takeover(renewals[-1], at, after[0]))
        return found

    @property
    def trace(self) -> ObservedTrace:
        """A trace of the contest so far. The trace shows each fencing token as an epoch."""
        if self._processes is None:
            if not hasattr(self, "_final_trace"):
                raise ServerError("the contest was never started")
            return self._final_trace
        end_ns = time.monotonic_ns()
        about = self._cluster.system if self._cluster is not None else {"server": "existing"}
        system = {**about, "recipe": self.recipe, "ttl_s": self.ttl_s, "fenced": self._fenced}
        recorder = Recorder(
            self.recipe,
            self.nodes,
            system,
            services=[self._service, "storage"],
            messages=["Write", "Refused"],
        )
        storage = self.nodes + 2
        for service in (self.nodes + 1, storage):
            recorder.view(0, service, "service")
        for node in range(1, self.nodes + 1):
            self._add_rows(recorder, node)
        for at, action, _, fields in (h for h in self._actions if not h[2]):
            recorder.add(at - self._began_ns, "action", action=action, fields=fields)
        refusals = [event for event in self.events if event.kind == "refused"]
        for number, write in enumerate(self.writes):
            sent, at = round(write.sent_ms * 1e6), round(write.at_ms * 1e6)
            one: dict[str, Any] = {
                "message": 2 * number,
                "message_kind": "Write",
                "fields": {"token": write.token},
            }
            recorder.add(sent, "send", node=write.node, peer=storage, other_ns=at, **one)
            recorder.add(at, "deliver", node=storage, peer=write.node, other_ns=sent, **one)
            logged = [e.mono_ns - self._began_ns for e in refusals if e.node == write.node]
            if not write.accepted and (late := [t for t in logged if t >= at]):
                one |= {"message": 2 * number + 1, "message_kind": "Refused"}
                recorder.add(at, "send", node=storage, peer=write.node, other_ns=late[0], **one)
                recorder.add(late[0], "deliver", node=write.node, peer=storage, other_ns=at, **one)
        return recorder.trace(end_ns - self._began_ns)

    def _add_rows(self, recorder: Recorder, node: int) -> None:
        events: list[tuple[int, str, int, Any]] = [
            (event.mono_ns, event.kind, event.token, event.text) for event in self._events_of(node)
        ]
        events += [(at, kind, -1, fields) for at, kind, n, fields in self._actions if n == node]
        role, token, away = "follower", 0, "down"
        for mono_ns, kind, given, more in sorted(events, key=lambda event: event[:3]):
            at = mono_ns - self._began_ns
            if given < 0 and kind != "start":
                recorder.add(at, "action", node=node, action=kind, fields=more)
            if kind in ("crash", "pause"):
                away = {"crash": "down", "pause": "paused"}[kind]
            elif kind in ("start", "restart", "resume"):
                away = ""
                role = role if kind == "resume" else "follower"
            elif kind == "leads":
                role, token = "leader", given
            elif kind in ("waits", "resigns", "stops", "ends"):
                role = "follower"
            elif kind == "error":
                recorder.add(at, "note", node=node, text=more)
            leader = node if role == "leader" and not away else 0
            recorder.view(at, node, away or role, leader, token)
