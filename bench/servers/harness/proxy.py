"""A small TCP proxy between a cluster's members. It can cut links without root privileges.

It runs as a script. It reads the ports to forward from a file, and accepts commands as JSON lines
on a Unix socket. A cut link behaves like an unplugged cable: data waits, and connections neither
close nor open. When the link heals, the stalled connections are reset, so both ends reconnect. The
script imports only the standard library.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import socket
import struct
import sys
from pathlib import Path
from typing import Any

_CHUNK_BYTES = 1 << 16
#: Matches the first message that a ZooKeeper member sends on an election connection. That message
#: holds a version, an id, a length and the sender's "host:port". The regex group captures the port.
_CALL_BACK = re.compile(rb"\xff{6}\0[\0\1].{12}[\w.]+:(\d{5})", re.DOTALL)
_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY = 4, 20


def _inode(port: int, to_port: int) -> str:
    """Returns the inode of the loopback socket from ``port`` to ``to_port``, or "" if none."""
    # First ask the kernel for just this one socket (see sock_diag(7)). Read /proc/net/tcp only as a
    # fallback, because that is slow and blocks the proxy. If every lookup read that file, a member
    # that keeps reconnecting would delay all other members.
    with (
        contextlib.suppress(OSError, AttributeError),
        socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_SOCK_DIAG) as kernel,
    ):
        host = socket.inet_aton("127.0.0.1")
        request = struct.pack("=BBxxi", socket.AF_INET, socket.IPPROTO_TCP, -1)
        request += struct.pack("!HH16s16s4xq", port, to_port, host, host, -1)
        kernel.send(struct.pack("=IHH8x", 16 + len(request), _SOCK_DIAG_BY_FAMILY, 1) + request)
        kind, inode = struct.unpack_from("=4xH78xI", kernel.recv(_CHUNK_BYTES).ljust(88))
        if kind == _SOCK_DIAG_BY_FAMILY:
            return str(inode)
    ends = rf"0100007F:{port:04X} \w+:{to_port:04X}(?: +\S+){{6}} +([1-9]\d*)"
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        with contextlib.suppress(OSError):
            if match := re.search(ends, Path(table).read_text()):
                return match[1]
    return ""


class Connection:
    """One proxied TCP connection from the member `source` to the member `target`.

    `waited` says whether the connection has had to wait because its link was cut.
    """

    def __init__(self, source: int, target: int) -> None:
        self.source = source
        self.target = target
        self.waited = False
        self.writers: list[asyncio.StreamWriter] = []

    def reset(self) -> None:
        """Aborts the connection with a TCP reset at both ends, and discards any held-back data."""
        for writer in self.writers:
            with contextlib.suppress(OSError, RuntimeError):
                end = writer.get_extra_info("socket")
                end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            writer.transport.abort()


class Proxy:
    """Forwards the TCP connections between a cluster's members, and stalls those that are cut."""

    def __init__(self, listen: list[dict[str, Any]]) -> None:
        self.listen = listen
        # The listening servers, by port.
        self.servers: dict[int, asyncio.Server] = {}
        self.cut: set[tuple[int, int]] = set()
        # Maps each member's process id to its member number.
        self.pids: dict[int, int] = {}
        self.changed = asyncio.Event()
        self.connections: set[Connection] = set()

    def is_cut(self, sender: int, receiver: int) -> bool:
        """Whether the link from sender to receiver is cut."""
        return (sender, receiver) in self.cut

    def find_source(self, port: int, to_port: int) -> int:
        """Returns the number of the member that opened a connection, or 0 if it is unknown."""
        inode = _inode(port, to_port)
        for pid, member in self.pids.items():
            with contextlib.suppress(OSError):
                for entry in os.scandir(f"/proc/{pid}/fd"):
                    with contextlib.suppress(OSError):
                        match = re.fullmatch(r"socket:\[(\d+)\]", os.readlink(entry.path))
                        if match and match[1] == inode:
                            return member
        return 0

    async def serve(self, ends: dict[str, Any]) -> None:
        """Listens on the port ``ends["listen"]`` and forwards connections to ``ends["port"]``.

        The proxy looks up which process opened each connection.
        """

        async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            port = writer.get_extra_info("peername")[1]
            source = self.find_source(port, ends["listen"])
            link = Connection(source, ends["target"])
            link.writers.append(writer)
            self.connections.add(link)
            try:
                await self.wait(link, source, link.target)
                await self.wait(link, link.target, source)
                up_reader, up_writer = await asyncio.open_connection("127.0.0.1", ends["port"])
                link.writers.append(up_writer)
                pumps = [
                    asyncio.ensure_future(self.pump(link, reader, up_writer, source, link.target)),
                    asyncio.ensure_future(self.pump(link, up_reader, writer, link.target, source)),
                ]
                await asyncio.wait(pumps, return_when=asyncio.FIRST_EXCEPTION)
                for pump in pumps:
                    pump.cancel()
            except OSError:
                pass
            finally:
                self.connections.discard(link)
                for end in link.writers:
                    end.close()

        self.servers[ends["listen"]] = await asyncio.start_server(
            handle, "127.0.0.1", ends["listen"]
        )

    async def switch_ports(self, command: dict[str, Any]) -> None:
        """Closes or reopens the proxy ports that lead to a member.

        The ports are closed while the member is down, so that connections to it are refused.
        """
        for ends in self.listen:
            if ends["listen"] in self.servers:
                if ends["target"] == command.get("close"):
                    self.servers.pop(ends["listen"]).close()
            elif ends["target"] == command.get("open"):
                await self.serve(ends)

    async def wait(self, link: Connection, sender: int, receiver: int) -> None:
        """Waits while the link from sender to receiver is cut."""
        while self.is_cut(sender, receiver):
            link.waited = True
            await self.changed.wait()

    async def pump(
        self,
        link: Connection,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        sender: int,
        receiver: int,
    ) -> None:
        """Forwards data in one direction until the sender closes, and then forwards the EOF."""
        while data := await reader.read(_CHUNK_BYTES):
            await self.wait(link, sender, receiver)
            writer.write(self.redirect(data))
            await writer.drain()
        await self.wait(link, sender, receiver)
        if writer.can_write_eof():
            writer.write_eof()

    def redirect(self, data: bytes) -> bytes:
        """Rewrites a ZooKeeper election message, so that the receiver calls back through the proxy.

        The message holds the sender's port, and this method replaces it with the proxy's port for
        that sender.

        Without this change, the receiver would connect back to the sender directly, and votes could
        cross a link that is cut.
        """
        if match := _CALL_BACK.match(data):
            for ends in self.listen:
                if ends["port"] == int(match[1]):
                    return b"%b%d%b" % (data[: match.start(1)], ends["listen"], data[match.end() :])
        return data

    def apply(self, command: dict[str, Any]) -> None:
        """Applies a command that sets process ids or the set of cut links."""
        self.pids.update({int(pid): member for pid, member in command.get("pids", {}).items()})
        if "cut" not in command:
            return
        before, self.cut = self.cut, {(a, b) for a, b in command["cut"]}
        if healed := before - self.cut:
            for link in list(self.connections):
                ends = {(link.source, link.target), (link.target, link.source)}
                if link.waited and ends & healed and not ends & self.cut:
                    link.reset()
        self.changed.set()
        self.changed = asyncio.Event()

    async def commands(self, path: str) -> None:
        """Accepts JSON commands on the Unix socket at ``path`` and applies them, forever."""

        async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            while line := await reader.readline():
                command = json.loads(line)
                self.apply(command)
                await self.switch_ports(command)
                writer.write(b"{}\n")
                await writer.drain()
            writer.close()

        server = await asyncio.start_unix_server(handle, path)
        await server.serve_forever()


async def run(path: str) -> None:
    """Runs the proxy that a JSON file describes."""
    plan = json.loads(Path(path).read_text(encoding="utf-8"))
    proxy = Proxy(plan["listen"])
    for ends in plan["listen"]:
        await proxy.serve(ends)
    await proxy.commands(plan["socket"])


if __name__ == "__main__":
    asyncio.run(run(sys.argv[1]))
