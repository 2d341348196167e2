"""What real clusters have in common: starting, breaking, watching and stopping their members."""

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

from electionlab._util.untrusted import last_words, new_lines
from electionlab._util.validation import milliseconds, whole_number
from electionlab.logs.events import Format, LogEvent
from electionlab.logs.roles import RealLeader, RoleObservation
from electionlab.real.harness import discovery, slow_disk
from electionlab.real.harness.processes import Children, ServerError, free_ports
from electionlab.real.harness.proxy_client import ProxiedLinks, Way
from electionlab.traces.observed import ObservedTrace, Recorder

if TYPE_CHECKING:
    from pathlib import Path
    from types import TracebackType

    from typing_extensions import Self

_ASK_EVERY_S = 0.02
#: How often members that were not started here are asked for their role.
_WATCH_EVERY_S = 0.05


def wall_and_mono_ns() -> tuple[int, int]:
    """Both clocks at one moment."""
    return time.time_ns(), time.monotonic_ns()


class RealCluster(ABC):
    """Real servers as child processes on loopback, in a temporary folder.

    Use it in a ``with`` statement, which always stops the servers at the end. They also stop if
    this process is killed. Members are numbered from 1.

    Existing servers, given as ``endpoints``, are only observed. Each is asked for its role twenty
    times a second. You can hold contests on them, but you cannot inject faults.

    Attributes:
        nodes: The number of members.
        endpoints: Where clients connect, "host:port" by member.
        system: Server, versions, settings and machine, as recorded in traces.
    """

    _format: Format
    protocol = ""
    #: The time limit for starting all members.
    start_within_s = 60.0
    #: A slow disk affects only the files whose names end like this.
    _slowed_suffix = ""

    def __init__(
        self,
        nodes: int,
        partitions: bool,
        endpoints: Sequence[str] | None = None,
        write_delay_ms: float | None = None,
    ) -> None:
        if endpoints is not None:
            discovery.check_endpoints(endpoints)
            nodes, partitions = len(endpoints), False
        self.nodes = whole_number("nodes", nodes, 1, 9)
        self._partitions = bool(partitions) and self.nodes > 1
        self.exists = endpoints is not None
        self.endpoints: list[str] = list(endpoints or ())
        self.system: dict[str, Any] = {} if self.exists else {"machine": discovery.machine()}
        if write_delay_ms is not None and not self.exists:
            self.system["write_delay_ms"] = milliseconds("write_delay_ms", write_delay_ms)
        self._running = False
        self._leaving = threading.Event()
        self._watching: list[threading.Thread] = []
        self._children: Children | None = None
        self._links: ProxiedLinks | None = None
        self._ports: list[int] = []
        self._down: set[int] = set()
        self._paused: set[int] = set()
        self._happened: list[dict[str, Any]] = []
        self._read: dict[int, tuple[int, list[RoleObservation]]] = {}
        self._began_wall_ns, self._began_mono_ns = wall_and_mono_ns()

    # --- what each kind of server fills in --------------------------------------------------------

    @abstractmethod
    def _ports_each(self) -> int:
        """How many ports a member needs."""

    @abstractmethod
    def _prepare(self) -> Sequence[dict[str, int]]:
        """Writes configurations and sets `endpoints`; returns the links between members."""

    @abstractmethod
    def _argv(self, node: int) -> Sequence[str]:
        """The command line of a member."""

    @abstractmethod
    def is_ready(self, node: int) -> bool:
        """Whether a member serves clients: it leads, or follows a leader."""

    @abstractmethod
    def _sight(self, node: int, event: LogEvent, before: RoleObservation) -> RoleObservation | None:
        """A member's view after an event in its log, or None if the view is unchanged."""

    @abstractmethod
    def status(self, node: int) -> tuple[str, int, int]:
        """Asks a member for its role, leader and epoch. Raises OSError if it does not answer.

        It also notes the server's version in `system`.
        """

    # --- start and end ----------------------------------------------------------------------------

    def start(self) -> Self:
        """Starts all members and waits until they serve.

        Raises:
            NotInstalledError: The server is not installed.
            ServerError: A member exits or is not ready in time. The message quotes its log.
        """
        if self._running:
            raise ServerError("the cluster is already running")
        self._running = True
        self._read = {}
        try:
            if self.exists:
                return self._watch()
            self._children = Children()
            self._ports = free_ports(self.nodes * (self._ports_each() + self.nodes))
            self._began_wall_ns, self._began_mono_ns = wall_and_mono_ns()
            listen = self._prepare()
            if self._partitions:
                self._links = ProxiedLinks(self._children, listen)
            for node in range(1, self.nodes + 1):
                self._launch(node)
            self.wait_ready(range(1, self.nodes + 1), self.start_within_s)
        except BaseException:
            self.stop()
            raise
        return self

    def _watch(self) -> Self:
        """Begins to ask members that exist already."""
        self._began_wall_ns, self._began_mono_ns = wall_and_mono_ns()
        self._leaving.clear()
        for node in range(1, self.nodes + 1):
            self._look_until(node, time.monotonic() + self.start_within_s / 6)
            self._read[node] = (0, [])
        self._watching = [
            threading.Thread(target=self._keep_looking, args=(node,), daemon=True)
            for node in range(1, self.nodes + 1)
        ]
        for thread in self._watching:
            thread.start()
        return self

    def _look_until(self, node: int, deadline: float) -> None:
        while True:
            try:
                self.status(node)
                return
            except OSError as error:
                if time.monotonic() > deadline:
                    what = f"{self.endpoints[node - 1]} does not answer: {error}"
                    raise ServerError(what) from None
            time.sleep(_WATCH_EVERY_S)

    def _keep_looking(self, node: int) -> None:
        sights = self._read[node][1]
        while not self._leaving.wait(_WATCH_EVERY_S):
            role, leader, epoch = "down", 0, sights[-1].epoch if sights else 0
            with contextlib.suppress(OSError):
                role, leader, epoch = self.status(node)
            leader = max(0, leader)
            sight = RoleObservation(time.time_ns(), role, leader, epoch)
            if not sights or dataclasses.astuple(sights[-1])[1:] != (role, leader, epoch):
                sights.append(sight)

    def stop(self) -> None:
        """Stops all members and removes their folder. It is safe to call this more than once.

        The `trace` remains available.
        """
        if not self._running:
            return
        try:
            self._kept = self.trace
        finally:
            self._running = False
            self._leaving.set()
            for thread in self._watching:
                thread.join()
            if self._links is not None:
                self._links.close()
                self._links = None
            if self._children is not None:
                self._children.close()
                self._children = None

    def __enter__(self) -> Self:
        return self if self._running else self.start()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.stop()

    @property
    def children(self) -> Children:
        """The processes.

        Raises:
            ServerError: The cluster is not running, or its servers were not started here.
        """
        if self.exists:
            raise ServerError("these servers were not started here, so they are only watched")
        if self._children is None:
            raise ServerError("the cluster is not running: use it as `with ... as cluster:`")
        return self._children

    def _launch(self, node: int) -> None:
        argv, delay = self._argv(node), self._delay_file(node)
        if "write_delay_ms" in self.system:
            if not delay.exists():  # a restart does not repair the disk
                slow_disk.set_delay(delay, self.system["write_delay_ms"])
            script = [sys.executable, "-I", "-S", slow_disk.__file__]
            argv = [*script, str(delay), self._slowed_suffix, *argv]
        pid = self.children.start(_name(node), argv)
        if self._links is not None:
            self._links.tell({"pids": {pid: node}, "open": node})

    def wait_ready(self, nodes: Iterable[int], within_s: float = 60.0) -> None:
        """Waits until these members serve clients.

        Raises:
            ServerError: A member exits or is not ready in time.
        """
        deadline = time.monotonic() + within_s
        for node in nodes:
            while not self.is_ready(node):
                late = time.monotonic() > deadline
                if late and self.exists:
                    raise ServerError(f"member {node} was not ready within {within_s:g} s")
                ended = not self.exists and self.children.codes().get(_name(node)) is not None
                if ended or late:
                    what = "ended" if ended else f"was not ready within {within_s:g} s"
                    words = last_words(self.children.log(_name(node)))
                    raise ServerError(f"member {node} {what}; its log ends with: {words}")
                time.sleep(_ASK_EVERY_S)

    # --- faults -----------------------------------------------------------------------------------

    def _chosen(self, node: int | str) -> int:
        if node == "leader":
            leader = self.leader
            if leader is None:
                raise ValueError("node='leader': nobody leads now")
            return leader.node
        return whole_number("node", node, 1, self.nodes)

    def _note(self, action: str, when: dict[str, int] | None = None, **entry: Any) -> int:
        at = (when or {}).get("wall_ns", time.time_ns())
        self._happened.append({"wall_ns": at, "action": action, **entry})
        return at

    def crash(self, node: int | str = "leader") -> int:
        """Kills a member with SIGKILL: it keeps its disk and loses everything else.

        Args:
            node: Its number, or "leader".

        Returns:
            The member's number.

        Raises:
            ValueError: There is no such member, or nobody leads.
            ServerError: It is down already.
        """
        node = self._chosen(node)
        return self._gone(node, self.children.kill(_name(node)))

    def terminate(self, node: int | str = "leader") -> int:
        """Like `crash`, but sends SIGTERM first and gives the member 3 s to shut down."""
        node = self._chosen(node)
        self.children.stop(_name(node))
        return self._gone(node)

    def _gone(self, node: int, when: dict[str, int] | None = None) -> int:
        if self._links is not None:
            self._links.tell({"close": node})
        self._down.add(node)
        self._paused.discard(node)
        self._note("crash", when, node=node)
        return node

    def restart(self, node: int) -> None:
        """Restarts a crashed member with its disk. Use `wait_ready` to wait until it is ready."""
        node = whole_number("node", node, 1, self.nodes)
        self._launch(node)
        self._down.discard(node)
        self._note("restart", node=node)

    def pause(self, node: int | str = "leader") -> int:
        """Freezes a member with SIGSTOP. It goes silent, but its connections stay open.

        Returns:
            The member's number.
        """
        node = self._chosen(node)
        self._note("pause", self.children.signal(_name(node), signal.SIGSTOP), node=node)
        self._paused.add(node)
        return node

    def resume(self, node: int) -> None:
        """Resumes a paused member."""
        node = whole_number("node", node, 1, self.nodes)
        self._note("resume", self.children.signal(_name(node), signal.SIGCONT), node=node)
        self._paused.discard(node)

    def set_disk(self, node: int | str, write_delay_ms: float) -> int:
        """Sets how long a member's syncs take, including any that it is already waiting for.

        A very long delay stalls the disk, and a short one ends the stall.

        Returns:
            The member's number.

        Raises:
            ValueError: An argument is invalid, or the cluster has no ``write_delay_ms``.
        """
        node, delay_ms = self._chosen(node), milliseconds("write_delay_ms", write_delay_ms)
        path = self._delay_file(node)
        if not path.exists():
            raise ValueError("write_delay_ms=None: set_disk needs a cluster with 0 or more")
        slow_disk.set_delay(path, delay_ms)
        self._note("set_disk", node=node, fields={"write_delay_ms": delay_ms})
        return node

    def _delay_file(self, node: int) -> Path:
        return self.children.folder / f"{_name(node)}.delay"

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
        ways = {(a, b) for s in sides for a in s for o in sides if o is not s for b in o}
        self._need_links().set_cut(self._need_links().cut | ways)
        self._note("partition", fields={"groups": sides})

    def cut(self, sender: int, receiver: int, *, both_ways: bool = False) -> None:
        """Cuts a link in one or both directions. Data that is sent on it is held back.

        Raises:
            ValueError: A member is unknown, or the cluster has no proxies.
        """
        a = whole_number("sender", sender, 1, self.nodes)
        b = whole_number("receiver", receiver, 1, self.nodes)
        ways: set[Way] = {(a, b), (b, a)} if both_ways else {(a, b)}
        self._need_links().set_cut(self._need_links().cut | ways)
        self._note("cut", fields={"from": [a], "to": [b], "both_ways": both_ways})

    def set_jitter(self, jitter_ms: float) -> None:
        """Makes every link hold each batch of data for a random time of up to ``jitter_ms``."""
        self._need_links().tell({"jitter_s": milliseconds("jitter_ms", jitter_ms) / 1e3})

    def heal(self) -> None:
        """Restores every link, and resets the connections that were blocked."""
        self._need_links().set_cut(())
        self._note("heal")

    def _need_links(self) -> ProxiedLinks:
        if self._links is None:
            raise ValueError("partitions=False: links can be cut only with partitions=True")
        return self._links

    # --- watching ---------------------------------------------------------------------------------

    @property
    def now_ms(self) -> float:
        """Milliseconds since the cluster's start."""
        return (time.monotonic_ns() - self._began_mono_ns) / 1e6

    def _seen(self, node: int) -> list[RoleObservation]:
        """What a member's log told so far; each line of it is read once."""
        if self.exists:
            return self._read.get(node, (0, []))[1]
        read, sights = self._read.get(node, (0, []))
        lines, read = new_lines(self.children.log(_name(node)), read)
        for line in lines:
            for event in self._format.events(line.decode(errors="replace")):
                before = sights[-1] if sights else RoleObservation(0, "follower", 0, 0)
                if sight := self._sight(node, event, before):
                    sights.append(sight)
        self._read[node] = (read, sights)
        return sights

    @property
    def leader(self) -> RealLeader | None:
        """The running member with the highest epoch that claims to be leader, or None."""
        if not self._running:
            raise ServerError("the cluster is not running: use it as `with ... as cluster:`")
        found: list[RealLeader] = []
        for node in range(1, self.nodes + 1):
            if node in self._down or node in self._paused:
                continue
            sights = self._seen(node)
            if sights and sights[-1].role == "leader":
                at_ms = (sights[-1].wall_ns - self._began_wall_ns) / 1e6
                found.append(RealLeader(node, sights[-1].epoch, at_ms))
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
            time.sleep(_ASK_EVERY_S)

    @property
    def trace(self) -> ObservedTrace:
        """The roles and epochs from the members' logs, and the faults that were injected."""
        if not self._running:
            if not hasattr(self, "_kept"):
                raise ServerError("the cluster was never started")
            return self._kept
        recorder = Recorder(self.protocol, self.nodes, self.system)
        for node in range(1, self.nodes + 1):
            epoch, away, last = 0, "", ("down", 0)
            happened = [h for h in self._happened if h.get("node") == node]
            events: list[tuple[int, RoleObservation | dict[str, Any]]] = [
                *((s.wall_ns, s) for s in self._seen(node)), *((h["wall_ns"], h) for h in happened)
            ]  # fmt: skip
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
        for h in self._happened:
            if "node" not in h:
                at = h["wall_ns"] - self._began_wall_ns
                recorder.add(at, "action", action=h["action"], fields=h.get("fields"))
        return recorder.trace(time.time_ns() - self._began_wall_ns)


def _name(node: int) -> str:
    return f"member{node}"
