"""A real cluster of hashicorp/raft, the library inside Consul, Nomad and Vault."""

from __future__ import annotations

import re
import socket
from collections.abc import Sequence

from bench.servers.cluster import RealCluster
from bench.servers.harness import golang
from bench.servers.logs import HASHICORP, LogEvent, RoleObservation, observation_of
from electionlab._util.validation import whole_number

_SOURCE = golang.PROGRAMS / "hashicorp"


class HashicorpCluster(RealCluster):
    """A local cluster of servers that use hashicorp/raft and BoltDB.

    See `RealCluster` for the methods.

    The first use compiles the server, which needs Go 1.26 or newer on the PATH. Followers do not
    log their term or their leader, so in the `trace` each member keeps the last term that it ran
    in.

    Args:
        nodes: The number of members, from 1 to 9.
        election_ms: The heartbeat timeout and the election timeout. The leader's lease is half as
            long. Consul uses 1000 ms times its raft_multiplier.
        partitions: Whether links between members go through proxies, so that they can be cut.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: Go is missing or too old, or it could not build the server.
    """

    protocol = "raft"
    _log_patterns = HASHICORP

    def __init__(
        self,
        nodes: int = 3,
        *,
        election_ms: int = 1000,
        partitions: bool = True,
    ) -> None:
        super().__init__(nodes, partitions)
        self.election_ms = whole_number("election_ms", election_ms, 10, 60_000)
        self._program = golang.build(_SOURCE)
        version = re.findall(r"hashicorp/raft v(\S+)", (_SOURCE / "go.mod").read_text("utf-8"))[0]
        self.system |= {
            "server": f"hashicorp/raft {version}",
            "election_ms": self.election_ms,
            "partitions": self._partitions,
        }

    def _ports_per_member(self) -> int:
        return 3

    def _prepare(self) -> Sequence[dict[str, int]]:
        n = self.nodes
        self._client_ports, self._peer_ports, proxies = (
            self._ports[i * n : (i + 1) * n] for i in range(3)
        )
        self._advertised_ports = proxies if self._partitions else self._peer_ports
        self.endpoints = [f"127.0.0.1:{port}" for port in self._client_ports]
        return [
            {"listen": proxies[i], "port": self._peer_ports[i], "target": i + 1} for i in range(n)
        ]

    def _argv(self, node: int) -> Sequence[str]:
        folder = self.processes.folder / f"data{node}"
        folder.mkdir(mode=0o700, exist_ok=True)
        return [
            str(self._program),
            f"-name=member{node}",
            f"-data={folder}",
            f"-listen=127.0.0.1:{self._peer_ports[node - 1]}",
            f"-clients={self.endpoints[node - 1]}",
            f"-timeout={self.election_ms}ms",
            *(f"member{i + 1}=127.0.0.1:{port}" for i, port in enumerate(self._advertised_ports)),
        ]

    def status(self, node: int) -> tuple[str, int, int]:
        """Asks a member for its role, leader and term."""
        address = ("127.0.0.1", self._client_ports[node - 1])
        with socket.create_connection(address, 2.0) as link, link.makefile("rb") as lines:
            answer = lines.readline(1000).decode()
        if not answer:
            raise ConnectionError(f"member {node}: no answer")
        role, term, *leader = answer.split()
        return role.lower(), int(leader[0].removeprefix("member")) if leader else 0, int(term)

    def is_ready(self, node: int) -> bool:
        """Whether a member knows which member is the leader."""
        try:
            return self.status(node)[1] != 0
        except OSError:
            return False

    def _observe(
        self, node: int, event: LogEvent, before: RoleObservation
    ) -> RoleObservation | None:
        return observation_of(event, before, node, 0)
