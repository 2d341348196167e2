"""A real etcd cluster."""

from __future__ import annotations

import re
from collections.abc import Sequence

from bench.servers.cluster import RealCluster
from bench.servers.harness import discovery, etcd_client
from bench.servers.harness.processes import ServerError
from bench.servers.logs import ETCD, LogEvent, RoleObservation, observation_of
from electionlab._util.validation import whole_number
from electionlab.client import RefusedError
from electionlab.client._gateway import Gateway


class EtcdCluster(RealCluster):
    """Real etcd servers on loopback. See `RealCluster` for the methods.

    Args:
        nodes: The number of members, from 1 to 9.
        heartbeat_ms: etcd's --heartbeat-interval, one tick of its Raft.
        election_ms: etcd's --election-timeout, T; at least five heartbeats.
        pre_vote: etcd's --pre-vote. It is always passed, because etcd 3.4 has it off by default.
        durable: Whether members sync their writes to disk. If false, elections do not depend on
            disk speed, and data still survives a process crash, though not a power failure.
        write_delay_ms: If given, each sync of the write-ahead log is replaced by a wait of this
            length, which `set_disk` can change. It overrides ``durable`` and needs Linux.
        partitions: Whether links between members go through proxies, so that they can be cut. This
            adds a few tenths of a millisecond to each message.
        program: The path of etcd 3.4 or newer. The default is $ELECTIONLAB_ETCD, or else the
            etcd on the PATH.
        endpoints: Existing members to observe, as "host:port" or "https://host:port". All other
            arguments are then ignored. For TLS and credentials, see
            `bench.servers.harness.etcd_client`.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: etcd is not installed.
    """

    protocol = "etcd"
    _log_patterns = ETCD
    _slowed_suffix = ".wal"

    def __init__(
        self,
        nodes: int = 3,
        *,
        heartbeat_ms: int = 100,
        election_ms: int = 1000,
        pre_vote: bool = True,
        durable: bool = False,
        write_delay_ms: float | None = None,
        partitions: bool = True,
        program: str | None = None,
        endpoints: Sequence[str] | None = None,
    ) -> None:
        super().__init__(nodes, partitions, endpoints, write_delay_ms)
        self._ids: dict[str, int] = {}
        self._gateways: dict[int, Gateway] = {}
        if self.external:
            return
        self.heartbeat_ms = whole_number("heartbeat_ms", heartbeat_ms, 1, 10_000)
        self.election_ms = whole_number("election_ms", election_ms, 5 * self.heartbeat_ms, 50_000)
        self.pre_vote = bool(pre_vote)
        self.durable = bool(durable)
        self.server = discovery.etcd(program)
        # The flag --unsafe-no-fsync was added in etcd 3.4.10. Older versions always wait for the
        # disk.
        has_flag = [int(n) for n in re.findall(r"\d+", self.server.version)[:3]] >= [3, 4, 10]
        syncs = self.durable or write_delay_ms is not None
        self._no_fsync = ("--unsafe-no-fsync",) if has_flag and not syncs else ()
        self.system |= {
            "server": f"etcd {self.server.version}",
            "heartbeat_ms": self.heartbeat_ms,
            "election_ms": self.election_ms,
            "pre_vote": self.pre_vote,
            "durable": not self._no_fsync and write_delay_ms is None,
            "partitions": self._partitions,
        }

    @property
    def min_ttl_s(self) -> int:
        """The shortest lease that etcd grants, in seconds. It is 1.5 election timeouts, rounded up.

        Raises:
            ServerError: The servers were not started here, so their settings are unknown.
        """
        if self.external:
            raise ServerError(
                "these servers were not started here, so their election timeout is not known"
            )
        ticks = self.election_ms // self.heartbeat_ms
        return -(-(3 * ticks // 2) * self.heartbeat_ms // 1000)

    def _ports_per_member(self) -> int:
        return 3

    def _prepare(self) -> Sequence[dict[str, int]]:
        n = self.nodes
        self._client_ports, self.peer_ports, proxies = (
            self._ports[:n],
            self._ports[n : 2 * n],
            self._ports[2 * n :],
        )
        self._advertised_ports = proxies[:n] if self._partitions else self.peer_ports
        self.endpoints = [f"127.0.0.1:{port}" for port in self._client_ports]
        return [
            {"listen": self._advertised_ports[i], "port": self.peer_ports[i], "target": i + 1}
            for i in range(n)
        ]

    def _argv(self, node: int) -> Sequence[str]:
        folder = self.processes.folder / f"data{node}"
        folder.mkdir(mode=0o700, exist_ok=True)
        url = "http://127.0.0.1:{}".format
        members = (f"member{i + 1}={url(port)}" for i, port in enumerate(self._advertised_ports))
        return [
            self.server.program,
            "--name",
            f"member{node}",
            "--data-dir",
            str(folder),
            "--logger",
            "zap",
            "--log-outputs",
            "stderr",
            "--log-level",
            "info",
            "--listen-client-urls",
            url(self._client_ports[node - 1]),
            "--advertise-client-urls",
            url(self._client_ports[node - 1]),
            "--listen-peer-urls",
            url(self.peer_ports[node - 1]),
            "--initial-advertise-peer-urls",
            url(self._advertised_ports[node - 1]),
            "--initial-cluster",
            ",".join(members),
            "--initial-cluster-state",
            "new",
            "--initial-cluster-token",
            self.processes.folder.name,
            "--heartbeat-interval",
            str(self.heartbeat_ms),
            "--election-timeout",
            str(self.election_ms),
            f"--pre-vote={str(self.pre_vote).lower()}",
            *self._no_fsync,
        ]

    def _gateway(self, node: int) -> Gateway:
        if node not in self._gateways:
            # Another thread may be here too, and its gateway must not be replaced.
            self._gateways.setdefault(node, etcd_client.gateway([self.endpoints[node - 1]], 2))
        return self._gateways[node]

    def stop(self) -> None:
        """Stops all members as `RealCluster.stop` does, and closes the connections to them."""
        try:
            super().stop()
        finally:
            while self._gateways:
                self._gateways.popitem()[1].close()

    def is_ready(self, node: int) -> bool:
        """Whether a member knows which member is the leader."""
        try:
            return self.status(node)[1] != 0
        except OSError:
            return False

    def status(self, node: int) -> tuple[str, int, int]:
        """Asks a member for its role, leader and term."""
        try:
            status = self._gateway(node).call("maintenance/status", {})
        except RefusedError as error:
            raise ConnectionError(str(error)) from None
        own, leads = int(status["header"]["member_id"]), int(status.get("leader", 0))
        self._ids[f"{own:x}"] = node
        if self.external:
            self.system["server"] = f"etcd {status['version']}"
        role = "leader" if own == leads else "follower"
        # The leader's number is 0 if there is no leader, and -1 if the leader is not among the
        # known endpoints.
        leader = self._ids.get(f"{leads:x}", -1 if leads else 0)
        return role, leader, int(status.get("raftTerm", 0))

    def _observe(
        self, node: int, event: LogEvent, before: RoleObservation
    ) -> RoleObservation | None:
        return observation_of(event, before, node, self._ids.get(event.peer, 0))
