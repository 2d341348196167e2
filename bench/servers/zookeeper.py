"""A real ZooKeeper ensemble."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence

from bench.servers.cluster import RealCluster
from bench.servers.harness import discovery
from bench.servers.harness.log_files import new_lines
from bench.servers.harness.zookeeper_auth import connect
from bench.servers.logs import ZOOKEEPER, LogEvent, RoleObservation, event_in, observation_of
from electionlab._util.validation import whole_number

#: The logging configuration of the servers. It uses ZooKeeper's default line format.
_LOGBACK = """<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender"><encoder>
    <pattern>%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n</pattern>
  </encoder></appender>
  <root level="INFO"><appender-ref ref="out"/></root>
</configuration>
"""


class ZooKeeperEnsemble(RealCluster):
    """Real ZooKeeper servers on loopback. See `RealCluster` for the methods.

    A member counts as leader once it serves clients ("leading - broadcast" in its log). While it is
    looking for a leader or bringing its followers up to date, it counts as a candidate.

    Args:
        nodes: The number of members, from 1 to 9.
        tick_ms: ZooKeeper's tickTime.
        init_limit: ZooKeeper's initLimit, in ticks.
        sync_limit: ZooKeeper's syncLimit, in ticks.
        durable: Whether members wait for the disk (ZooKeeper's forceSync).
        partitions: Whether links between members go through proxies, so that they can be cut.
        folder: The folder of ZooKeeper's jars. For the default, see
            `bench.servers.harness.discovery.zookeeper`.
        endpoints: Existing members to observe with the srvr command, as "host:port" or
            "tls://host:port". All other arguments are then ignored. For TLS, see
            `bench.servers.harness.zookeeper_auth`.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: ZooKeeper or Java is not installed.
    """

    protocol = "zookeeper"
    _log_patterns = ZOOKEEPER

    def __init__(
        self,
        nodes: int = 3,
        *,
        tick_ms: int = 2000,
        init_limit: int = 10,
        sync_limit: int = 5,
        durable: bool = False,
        partitions: bool = True,
        folder: str | None = None,
        endpoints: Sequence[str] | None = None,
    ) -> None:
        super().__init__(nodes, partitions, endpoints)
        if self.external:
            return
        self.tick_ms = whole_number("tick_ms", tick_ms, 10, 60_000)
        self.init_limit = whole_number("init_limit", init_limit, 1, 1000)
        self.sync_limit = whole_number("sync_limit", sync_limit, 1, 1000)
        self.durable = bool(durable)
        self.server = discovery.zookeeper(folder)
        self.system |= {
            "server": f"ZooKeeper {self.server.version}",
            "java": self.server.java_version,
            "tick_ms": self.tick_ms,
            "init_limit": self.init_limit,
            "sync_limit": self.sync_limit,
            "durable": self.durable,
            "partitions": self._partitions,
        }

    def expired_ns(self, after_ns: int, before_ns: int) -> int | None:
        """Returns the time of the last session expiry logged between two times, or None.

        All times are on the machine's monotonic clock.
        """
        ahead = time.time_ns() - time.monotonic_ns()
        found = []
        for node in range(1, self.nodes + 1):
            read, end = -1, 0
            while end != read:
                read = end
                lines, end = new_lines(self.processes.log(f"member{node}"), read)
                for line in lines:
                    event = event_in(line, ZOOKEEPER)
                    if event and event.kind == "session_expired":
                        found.append(event.wall_ns - ahead)
        return max((at for at in found if after_ns < at <= before_ns), default=None)

    def _ports_per_member(self) -> int:
        return 5

    def _prepare(self) -> Sequence[dict[str, int]]:
        n = self.nodes
        client, quorum, election, quorum_proxy, election_proxy = (
            self._ports[i * n : (i + 1) * n] for i in range(5)
        )
        self.endpoints = [f"127.0.0.1:{port}" for port in client]
        self._member_by_quorum_port = {
            str(port): i % n + 1 for i, port in enumerate([*quorum, *quorum_proxy])
        }
        folder = self.processes.folder
        (folder / "logback.xml").write_text(_LOGBACK, encoding="utf-8")
        for node in range(1, n + 1):
            data = folder / f"data{node}"
            data.mkdir(mode=0o700)
            (data / "myid").write_text(f"{node}\n", encoding="utf-8")
            settings = {
                "tickTime": self.tick_ms,
                "initLimit": self.init_limit,
                "syncLimit": self.sync_limit,
                "forceSync": "yes" if self.durable else "no",
                "dataDir": data,
                "clientPort": client[node - 1],
                "maxClientCnxns": 0,
                "clientPortAddress": "127.0.0.1",
                "admin.enableServer": "false",
                "4lw.commands.whitelist": "srvr,ruok",
            }
            if n > 1:
                for i in range(n):
                    own = i + 1 == node or not self._partitions
                    ports = (quorum, election) if own else (quorum_proxy, election_proxy)
                    settings[f"server.{i + 1}"] = f"127.0.0.1:{ports[0][i]}:{ports[1][i]}"
            lines = "".join(f"{key}={value}\n" for key, value in settings.items())
            (folder / f"member{node}.cfg").write_text(lines, encoding="utf-8")
        return [
            {"listen": proxy[i], "port": real[i], "target": i + 1}
            for real, proxy in ((quorum, quorum_proxy), (election, election_proxy))
            for i in range(n)
        ]

    def _argv(self, node: int) -> Sequence[str]:
        folder = self.processes.folder
        return [
            self.server.java,
            "-Xmx128m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData",
            f"-Dlogback.configurationFile={folder / 'logback.xml'}",
            f"-Djava.io.tmpdir={folder}",
            "-Duser.timezone=UTC",
            "-cp",
            self.server.classpath,
            "org.apache.zookeeper.server.quorum.QuorumPeerMain",
            str(folder / f"member{node}.cfg"),
        ]

    def is_ready(self, node: int) -> bool:
        """Whether a member answers clients."""
        try:
            return self.status(node)[0] != "candidate"
        except OSError:
            return False

    def status(self, node: int) -> tuple[str, int, int]:
        """Asks a member for its role and epoch. A follower does not report its leader."""
        with connect(self.endpoints[node - 1], 2.0) as link:
            link.sendall(b"srvr")
            with link.makefile("rb") as answer:
                text = answer.read(10_000).decode(errors="replace")
        found = dict(re.findall(r"^(Zookeeper version|Mode|Zxid): (\S+)", text, re.MULTILINE))
        if not text:
            raise ConnectionError("no answer")
        if self.external and "Zookeeper version" in found:
            version = found["Zookeeper version"].partition("-")[0]
            self.system["server"] = f"ZooKeeper {version}"
        modes = {"leader": "leader", "standalone": "leader", "follower": "follower"}
        role = modes.get(found.get("Mode", ""), "candidate")
        epoch = int(found.get("Zxid", "0x0"), 16) >> 32
        return role, node if role == "leader" else 0, epoch

    def _observe(
        self, node: int, event: LogEvent, before: RoleObservation
    ) -> RoleObservation | None:
        if self.nodes == 1:
            # A standalone ZooKeeper server holds no elections. It counts as the leader of epoch 0
            # as soon as it listens for clients.
            return (
                RoleObservation(event.wall_ns, "leader", 1, 0) if event.kind == "listens" else None
            )
        return observation_of(event, before, node, self._member_by_quorum_port.get(event.peer, 0))
