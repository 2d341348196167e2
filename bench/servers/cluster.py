"""The base class for clusters of real servers. It starts them, injects faults and reads logs."""

from __future__ import annotations

import contextlib
import dataclasses
import signal
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any

from bench.servers.harness import discovery, slow_disk
from bench.servers.harness.log_files import log_tail, new_lines
from bench.servers.harness.processes import Processes, ServerError
from bench.servers.harness.proxy_client import ProxiedLinks
from bench.servers.logs import LogEvent, Patterns, RoleObservation, event_in
from bench.servers.recorder import Recorder
from electionlab._util.validation import milliseconds, whole_number
from electionlab.traces.observed import ObservedTrace

if TYPE_CHECKING:
    from pathlib import Path
    from types import TracebackType

    from typing_extensions import Self

_WAIT_POLL_S = 0.02
#: The time in seconds between two queries for an external server's role. A server is external if
#: this process did not start it.
_STATUS_POLL_S = 0.05


def wall_and_mono_ns() -> tuple[int, int]:
    """Reads the wall clock and the monotonic clock."""
    return time.time_ns(), time.monotonic_ns()


@dataclasses.dataclass(frozen=True)
class RealLeader:
    """The leader of a real cluster.

    Attributes:
        node: Its number, from 1.
        epoch: Its term (etcd) or epoch (ZooKeeper).
        at_ms: When it began to lead, in ms since the cluster's start, according to its log.
    """

    node: int
    epoch: int
    at_ms: float


class RealCluster(ABC):
    """Runs real servers as child processes on the loopback interface, in a temporary folder.

    Use it in a ``with`` statement, which always stops the servers at the end. They also stop if
    this process is killed. Members are numbered from 1.

    Existing servers, given as ``endpoints``, are only observed. Each is asked for its role twenty
    times a second. You cannot inject faults into them.

    Attributes:
        nodes: The number of members.
        endpoints: Where clients connect, "host:port" by member.
        external: Whether the servers were given as ``endpoints``.
        system: Server, versions, settings and machine, as recorded in traces.
    """

    _log_patterns: Patterns
    protocol = ""
    #: The time limit for starting all members, in seconds.
    start_within_s = 60.0
    #: If the cluster simulates a slow disk, fsync is delayed only for files whose names end with
    #: this suffix. An empty suffix matches all files.
    _slowed_suffix = ""

    def __init__(
        self,
        nodes: int,
        partitions: bool,
        endpoints: Sequence[str] | None = None,
        write_delay_ms: float | None = None,
    ) -> None:
        # Watching servers that already run needs only threads and sockets.
        if endpoints is None:
            discovery.require_linux()
        if endpoints is not None:
            discovery.check_endpoints(endpoints)
            nodes, partitions = len(endpoints), False
        self.nodes = whole_number("nodes", nodes, 1, 9)
        self._partitions = bool(partitions) and self.nodes > 1
        self.external = endpoints is not None
        self.endpoints: list[str] = list(endpoints or ())
        self.system: dict[str, Any] = {} if self.external else {"machine": discovery.machine()}
        if write_delay_ms is not None and not self.external:
            self.system["write_delay_ms"] = milliseconds("write_delay_ms", write_delay_ms)
        self._is_running = False
        self._stop_event = threading.Event()
        self._pollers: list[threading.Thread] = []
        self._processes: Processes | None = None
        self._links: ProxiedLinks | None = None
        self._ports: list[int] = []
        self._down_members: set[int] = set()
        self._paused_members: set[int] = set()
        self._actions: list[dict[str, Any]] = []
        self._parsed_logs: dict[int, tuple[int, list[RoleObservation]]] = {}
        self._began_wall_ns, self._began_mono_ns = wall_and_mono_ns()

    # --- implemented by each kind of server -------------------------------------------------------

    @abstractmethod
    def _ports_per_member(self) -> int:
        """How many ports a member needs."""

    @abstractmethod
    def _prepare(self) -> Sequence[dict[str, int]]:
        """Writes the members' configuration files and sets `endpoints`.

        Returns the ports that the proxy must forward, in the form that `ProxiedLinks` takes.
        """

    @abstractmethod
    def _argv(self, node: int) -> Sequence[str]:
        """The command line of a member."""

    @abstractmethod
    def is_ready(self, node: int) -> bool:
        """Whether a member can serve clients, because it is the leader or follows one."""

    @abstractmethod
    def _observe(
        self, node: int, event: LogEvent, before: RoleObservation
    ) -> RoleObservation | None:
        """Returns a member's role, leader and epoch after a line in its log.

        Returns None if the line changes none of these.
        """

    @abstractmethod
    def status(self, node: int) -> tuple[str, int, int]:
        """Asks a member for its role, leader and epoch. Raises OSError if it does not answer.

        It also stores the server's version in `system`.
        """

    # --- start and stop ---------------------------------------------------------------------------

    def start(self) -> Self:
        """Starts all members and waits until they can serve clients.

        Raises:
            NotInstalledError: The server is not installed.
            ServerError: A member exits or is not ready in time. The message quotes its log.
        """
        if self._is_running:
            raise ServerError("the cluster is already running")
        self._is_running = True
        self._parsed_logs = {}
        try:
            if self.external:
                return self._start_polling()
            self._processes = Processes()
            self._ports = self._processes.reserve_ports(self.nodes * self._ports_per_member())
            self._began_wall_ns, self._began_mono_ns = wall_and_mono_ns()
            listen = self._prepare()
            if self._partitions:
                self._links = ProxiedLinks(self._processes, listen)
            for node in range(1, self.nodes + 1):
                self._launch(node)
            self.wait_ready(range(1, self.nodes + 1), self.start_within_s)
        except BaseException:
            self.stop()
            raise
        return self

    def _start_polling(self) -> Self:
        """Starts one polling thread for each externally started server."""
        self._began_wall_ns, self._began_mono_ns = wall_and_mono_ns()
        self._stop_event.clear()
        for node in range(1, self.nodes + 1):
            self._wait_for_answer(node, time.monotonic() + self.start_within_s / 6)
            self._parsed_logs[node] = (0, [])
        self._pollers = [
            threading.Thread(target=self._keep_polling, args=(node,), daemon=True)
            for node in range(1, self.nodes + 1)
        ]
        for thread in self._pollers:
            thread.start()
        return self

    def _wait_for_answer(self, node: int, deadline: float) -> None:
        while True:
            try:
                self.status(node)
                return
            except OSError as error:
                if time.monotonic() > deadline:
                    what = f"{self.endpoints[node - 1]} does not answer: {error}"
                    raise ServerError(what) from None
            time.sleep(_STATUS_POLL_S)

    def _keep_polling(self, node: int) -> None:
        observations = self._parsed_logs[node][1]
        while not self._stop_event.wait(_STATUS_POLL_S):
            role, leader, epoch = "down", 0, observations[-1].epoch if observations else 0
            with contextlib.suppress(OSError):
                role, leader, epoch = self.status(node)
            leader = max(0, leader)
            observation = RoleObservation(time.time_ns(), role, leader, epoch)
            if not observations or dataclasses.astuple(observations[-1])[1:] != (
                role,
                leader,
                epoch,
            ):
                observations.append(observation)

    def stop(self) -> None:
        """Stops all members and removes their folder. It is safe to call this more than once.

        The `trace` remains available.
        """
        if not self._is_running:
            return
        try:
            self._final_trace = self.trace
        finally:
            self._is_running = False
            self._stop_event.set()
            for thread in self._pollers:
                thread.join()
            if self._links is not None:
                self._links.close()
                self._links = None
            if self._processes is not None:
                self._processes.close()
                self._processes = None

    def __enter__(self) -> Self:
        return self if self._is_running else self.start()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.stop()

    @property
    def processes(self) -> Processes:
        """The manager of the servers' child processes.

        Raises:
            ServerError: The cluster is not running, or its servers were not started here.
        """
        if self.external:
            raise ServerError("these servers were not started here, so they are only observed")
        if self._processes is None:
            raise ServerError("the cluster is not running: use it as `with ... as cluster:`")
        return self._processes

    def _launch(self, node: int) -> None:
        argv, delay = self._argv(node), self._delay_file(node)
        if "write_delay_ms" in self.system:
            # Write the initial fsync delay only if the member has no delay file yet. After a
            # restart, the file may hold a newer delay from `set_disk`.
            if not delay.exists():
                slow_disk.set_delay(delay, self.system["write_delay_ms"])
            script = [sys.executable, "-I", "-S", slow_disk.__file__]
            argv = [*script, str(delay), self._slowed_suffix, *argv]
        pid = self.processes.start(_name(node), argv)
        if self._links is not None:
            self._links.send({"pids": {pid: node}, "open": node})

    def wait_ready(self, nodes: Iterable[int], within_s: float = 60.0) -> None:
        """Waits until these members serve clients.

        Raises:
            ServerError: A member exits or is not ready in time.
        """
        deadline = time.monotonic() + within_s
        for node in nodes:
            while not self.is_ready(node):
                late = time.monotonic() > deadline
                if late and self.external:
                    raise ServerError(f"member {node} was not ready within {within_s:g} s")
                ended = (
                    not self.external and self.processes.exit_codes().get(_name(node)) is not None
                )
                if ended or late:
                    what = "ended" if ended else f"was not ready within {within_s:g} s"
                    words = log_tail(self.processes.log(_name(node)))
                    raise ServerError(f"member {node} {what}; its log ends with: {words}")
                time.sleep(_WAIT_POLL_S)

    # --- faults -----------------------------------------------------------------------------------

    def _resolve(self, node: int | str) -> int:
        if node == "leader":
            leader = self.leader
            if leader is None:
                raise ValueError("node='leader': nobody leads now")
            return leader.node
        return whole_number("node", node, 1, self.nodes)

    def _record(self, action: str, when: dict[str, int] | None = None, **entry: Any) -> int:
        at = (when or {}).get("wall_ns", time.time_ns())
        self._actions.append({"wall_ns": at, "action": action, **entry})
        return at

    def crash(self, node: int | str = "leader") -> int:
        """Kills a member with SIGKILL, so that it loses all state except its files on disk.

        Args:
            node: Its number, or "leader".

        Returns:
            The member's number.

        Raises:
            ValueError: There is no such member, or nobody leads.
            ServerError: It is down already.
        """
        node = self._resolve(node)
        when = self.processes.kill(_name(node))
        if self._links is not None:
            self._links.send({"close": node})
        self._down_members.add(node)
        self._paused_members.discard(node)
        self._record("crash", when, node=node)
        return node

    def restart(self, node: int) -> None:
        """Restarts a crashed member with its disk. Use `wait_ready` to wait until it is ready."""
        node = whole_number("node", node, 1, self.nodes)
        self._launch(node)
        self._down_members.discard(node)
        self._record("restart", node=node)

    def pause(self, node: int | str = "leader") -> int:
        """Freezes a member with SIGSTOP. It goes silent, but its connections stay open.

        Returns:
            The member's number.
        """
        node = self._resolve(node)
        self._record("pause", self.processes.signal(_name(node), signal.SIGSTOP), node=node)
        self._paused_members.add(node)
        return node

    def resume(self, node: int) -> None:
        """Resumes a paused member."""
        node = whole_number("node", node, 1, self.nodes)
        self._record("resume", self.processes.signal(_name(node), signal.SIGCONT), node=node)
        self._paused_members.discard(node)

    def set_disk(self, node: int | str, write_delay_ms: float) -> int:
        """Sets how long a member's fsync calls take, including the calls that are already waiting.

        A very long delay stalls the disk. Set a short delay to end the stall.

        Returns:
            The member's number.

        Raises:
            ValueError: An argument is invalid, or the cluster has no ``write_delay_ms``.
        """
        node, delay_ms = self._resolve(node), milliseconds("write_delay_ms", write_delay_ms)
        path = self._delay_file(node)
        if not path.exists():
            raise ValueError("write_delay_ms=None: set_disk needs a cluster with 0 or more")
        slow_disk.set_delay(path, delay_ms)
        self._record("set_disk", node=node, fields={"write_delay_ms": delay_ms})
        return node

    def _delay_file(self, node: int) -> Path:
        return self.processes.folder / f"{_name(node)}.delay"

    def partition(self, *groups: Iterable[int]) -> None:
        """Silently blocks all traffic between the groups.

        Members that are not listed form one more group.

        Raises:
            ValueError: A member is unknown or named twice, or the cluster has no proxies.
        """
        sides = [[whole_number("groups", node, 1, self.nodes) for node in g] for g in groups]
        named = [node for side in sides for node in side]
        if len(set(named)) < len(named):
            raise ValueError(f"groups={sides!r}: a member is named twice")
        rest = [node for node in range(1, self.nodes + 1) if node not in named]
        sides += [rest] if rest else []
        directions = {(a, b) for s in sides for a in s for o in sides if o is not s for b in o}
        self._require_links().set_cut(self._require_links().cut | directions)
        self._record("partition", fields={"groups": sides})

    def heal(self) -> None:
        """Restores every link, and resets the connections that were blocked."""
        self._require_links().set_cut(())
        self._record("heal")

    def _require_links(self) -> ProxiedLinks:
        if self._links is None:
            raise ValueError("partitions=False: links can be cut only with partitions=True")
        return self._links

    # --- observing --------------------------------------------------------------------------------

    @property
    def now_ms(self) -> float:
        """Milliseconds since the cluster's start."""
        return (time.monotonic_ns() - self._began_mono_ns) / 1e6

    def _observations(self, node: int) -> list[RoleObservation]:
        """Returns the role changes in a member's log so far. Each log line is parsed only once."""
        if self.external:
            return self._parsed_logs.get(node, (0, []))[1]
        read, observations = self._parsed_logs.get(node, (0, []))
        lines, read = new_lines(self.processes.log(_name(node)), read)
        for line in lines:
            if event := event_in(line, self._log_patterns):
                before = observations[-1] if observations else RoleObservation(0, "follower", 0, 0)
                if observation := self._observe(node, event, before):
                    observations.append(observation)
        self._parsed_logs[node] = (read, observations)
        return observations

    @property
    def leader(self) -> RealLeader | None:
        """The member that claims to be leader, or None. Crashed and paused members are ignored.

        If several members claim to be leader, the one with the highest epoch is returned.
        """
        if not self._is_running:
            raise ServerError("the cluster is not running: use it as `with ... as cluster:`")
        found: list[RealLeader] = []
        for node in range(1, self.nodes + 1):
            if node in self._down_members or node in self._paused_members:
                continue
            observations = self._observations(node)
            if observations and observations[-1].role == "leader":
                at_ms = (observations[-1].wall_ns - self._began_wall_ns) / 1e6
                found.append(RealLeader(node, observations[-1].epoch, at_ms))
        return max(found, key=lambda leader: leader.epoch, default=None)

    def wait_leader(self, within_ms: float = 60_000.0, *, after_epoch: int = -1) -> RealLeader:
        """Waits for a leader whose epoch (its term, in etcd) is above ``after_epoch``.

        Raises:
            ServerError: No such leader appears within ``within_ms``.
        """
        deadline = time.monotonic() + within_ms / 1e3
        while True:
            leader = self.leader
            if leader is not None and leader.epoch > after_epoch:
                return leader
            if time.monotonic() > deadline:
                raise ServerError(f"no leader above epoch {after_epoch} within {within_ms:g} ms")
            time.sleep(_WAIT_POLL_S)

    @property
    def trace(self) -> ObservedTrace:
        """A trace of each member's roles and epochs over time, and of the injected faults."""
        if not self._is_running:
            if not hasattr(self, "_final_trace"):
                raise ServerError("the cluster was never started")
            return self._final_trace
        recorder = Recorder(self.protocol, self.nodes, self.system)
        for node in range(1, self.nodes + 1):
            epoch, away, last = 0, "", ("down", 0)
            actions = [h for h in self._actions if h.get("node") == node]
            events: list[tuple[int, RoleObservation | dict[str, Any]]] = [
                *((seen.wall_ns, seen) for seen in self._observations(node)),
                *((h["wall_ns"], h) for h in actions),
            ]
            for wall_ns, event in sorted(events, key=lambda pair: pair[0]):
                at = wall_ns - self._began_wall_ns
                if isinstance(event, RoleObservation):
                    epoch = event.epoch
                    last = (event.role, event.leader)
                    if not away:
                        recorder.view(at, node, *last, epoch)
                    continue
                action = event["action"]
                recorder.add(at, "action", node=node, action=action, fields=event.get("fields"))
                if action == "set_disk":
                    continue
                away = {"crash": "down", "pause": "paused"}.get(action, "")
                if action == "restart":
                    last = ("follower", 0)
                role, leader = (away, 0) if away else last
                recorder.view(at, node, role, leader, epoch)
        for h in self._actions:
            if "node" not in h:
                at = h["wall_ns"] - self._began_wall_ns
                recorder.add(at, "action", action=h["action"], fields=h.get("fields"))
        return recorder.trace(time.time_ns() - self._began_wall_ns)


def _name(node: int) -> str:
    return f"member{node}"
