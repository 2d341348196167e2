"""A proxy between one contender and the servers, which knows where each request begins and ends.

TCP cannot lose one request and deliver the next. So a request is lost together with its connection,
which either falls silent for good or is reset.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import socket
import ssl
import struct
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field
from functools import partial

#: The label of what a server sends by itself when a watch fires. It counts as a request.
WATCH_EVENT = "watch event"
_OPCODES = {
    -11: "close", 1: "create", 2: "delete", 3: "exists", 4: "getData", 5: "setData",
    8: "getChildren", 9: "sync", 11: "ping", 12: "getChildren", 14: "multi", 15: "create",
    100: "auth", 101: "setWatches",
}  # fmt: skip


@dataclass
class Message:
    """A request or a part of a reply. A reply has the `number` of its request."""

    data: bytes
    number: int | None = 0
    label: str = ""
    #: The lease or session that a reply grants or a request renews, and the session's password.
    lease: int = 0
    password: bytes = b""


class Etcd:
    """HTTP/1.1, with one request at a time on a connection."""

    def __init__(self) -> None:
        self.last = ""

    async def requests(self, reader: asyncio.StreamReader) -> AsyncIterator[Message]:
        while True:
            head = await reader.readuntil(b"\r\n\r\n")
            if head.startswith(b"PRI *"):  # HTTP/2, as etcdctl speaks it, is not taken apart
                while head:
                    yield Message(head, label="grpc")
                    head = await reader.read(1 << 16)
                return
            length = re.search(rb"(?i)content-length: *(\d+)", head)
            body = await reader.readexactly(int(length[1]) if length else 0)
            self.last = head.split()[1].decode().removeprefix("/v3/")
            renewed = self.last == "lease/keepalive" and re.search(rb'"ID": ?"?(\d+)', body)
            yield Message(head + body, label=self.last, lease=int(renewed[1]) if renewed else 0)

    async def replies(self, reader: asyncio.StreamReader) -> AsyncIterator[Message]:
        while data := await reader.read(1 << 16):
            granted = self.last == "lease/grant" and re.search(rb'"ID": ?"(\d+)"', data)
            label = WATCH_EVENT if b'"events"' in data else ""
            yield Message(data, label=label, lease=int(granted[1]) if granted else 0)


class ZooKeeper:
    """Frames that begin with their length. The first in each direction is the handshake."""

    def __init__(self) -> None:
        #: The connection's session, which every request renews.
        self.session = 0

    @staticmethod
    async def _read_frame(reader: asyncio.StreamReader) -> bytes:
        head = await reader.readexactly(4)
        return head + await reader.readexactly(int.from_bytes(head, "big"))

    async def requests(self, reader: asyncio.StreamReader) -> AsyncIterator[Message]:
        yield Message(await self._read_frame(reader), None, "connect")
        while True:
            data = await self._read_frame(reader)
            xid, opcode = struct.unpack_from("!ii", data, 4)
            watches = opcode in (3, 4, 8, 12) and data[-1]
            label = "watch" if watches else _OPCODES.get(opcode, str(opcode))
            yield Message(data, xid, label, self.session)

    async def replies(self, reader: asyncio.StreamReader) -> AsyncIterator[Message]:
        data = await self._read_frame(reader)
        self.session, password = struct.unpack_from("!q4x16s", data, 12)
        yield Message(data, None, lease=self.session, password=password)
        while True:
            data = await self._read_frame(reader)
            (xid,) = struct.unpack_from("!i", data, 4)
            yield Message(data, xid, WATCH_EVENT if xid == -1 else "")


@dataclass
class Trap:
    """Waits for one request, and then loses or holds it.

    Attributes:
        catches: Is given the request, and how many with its label there have been, counting it.
        how: "silence", "reset", or "hold" until `release` is set.
        after: Whether the request takes effect, so that only its reply is lost.
        sprung_s: When the request or its reply was caught.
        answered: Set when the server has replied to a request that was held.
    """

    catches: Callable[[Message, int], bool]
    how: str
    after: bool = False
    sprung_s: float | None = None
    release: asyncio.Event = field(default_factory=asyncio.Event)
    answered: asyncio.Event = field(default_factory=asyncio.Event)


class Connection:
    def __init__(self, client: asyncio.StreamWriter) -> None:
        self.ends = [client]
        self.silent = False
        #: The number of a caught request whose reply is due, and its trap.
        self.awaited: tuple[int | None, Trap] | None = None

    def lose(self, trap: Trap) -> None:
        trap.sprung_s, self.silent = time.monotonic(), True
        if trap.how == "reset":
            self.reset()

    def reset(self) -> None:
        for end in self.ends:
            # A TLS connection that has ended has no socket any more.
            with contextlib.suppress(OSError, AttributeError):
                linger = struct.pack("ii", 1, 0)
                end.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
            with contextlib.suppress(AttributeError):
                end.transport.abort()


class Proxy:
    """Listens on one address for each server.

    Attributes:
        endpoints: What the contender connects to, in the order of the servers.
        seen: How many requests there have been, by label.
        trap: The trap that is set. It catches one request.
        affected: How many messages and connections the cuts and delays have met.
        member_of: The server through which each lease or session was last granted or resumed.
        renewed_s: When each lease or session was last granted, or its renewal last arrived here.
    """

    def __init__(self, system: str, granted: Callable[[int, bytes], None]) -> None:
        self._wire_format = {"etcd": Etcd, "zookeeper": ZooKeeper}[system]
        self._on_grant = granted
        self._listeners: list[asyncio.Server] = []
        self._connections: dict[Connection, asyncio.Task] = {}
        self._open_directions = {"requests": asyncio.Event(), "replies": asyncio.Event()}
        self.endpoints: list[str] = []
        self.seen: Counter[str] = Counter()
        self.trap: Trap | None = None
        self.affected = 0
        self.member_of: dict[int, int] = {}
        self.renewed_s: dict[int, float] = {}
        self.heal()

    async def listen(self, servers: list[str], tls: ssl.SSLContext | None = None) -> None:
        self.port = 0  # All addresses share a port, so that one name can stand for them.
        for member, server in enumerate(servers, 1):
            serve, host = partial(self._serve, member, server), f"127.0.1.{member}"
            self._listeners.append(await asyncio.start_server(serve, host, self.port, ssl=tls))
            self.port = self._listeners[0].sockets[0].getsockname()[1]
            self.endpoints.append(f"{host}:{self.port}")

    async def close(self) -> None:
        for listener in self._listeners:
            listener.close()
        self.cut("reset")
        tasks = list(self._connections.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def cut(self, how: str) -> None:
        """Until `heal`: "reset" all connections, hold back all "replies", or total "silence"."""
        if how == "reset":
            self._refuses_connections = True
            self.affected += len(self._connections)
            for connection in self._connections:
                connection.reset()
            return
        self._open_directions["replies"].clear()
        if how == "silence":
            self._open_directions["requests"].clear()

    def delay(self, delay_s: float) -> None:
        """Until `heal`, each message takes this much longer, in both directions."""
        self._delay_s = delay_s

    def heal(self) -> None:
        """Ends cuts and delays. What was held back arrives late, as with TCP."""
        self._refuses_connections, self._delay_s = False, 0.0
        for flow in self._open_directions.values():
            flow.set()

    async def _serve(
        self, member: int, server: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        connection, wire, pumps = Connection(writer), self._wire_format(), []
        if self._refuses_connections:
            self.affected += 1
            connection.reset()
            return
        self._connections[connection] = asyncio.current_task()
        try:
            from_server, to_server = await asyncio.open_connection(*server.split(":"))
            connection.ends.append(to_server)
            requests, replies = asyncio.Queue(), asyncio.Queue()
            pumps = [
                asyncio.create_task(self._queue_messages(wire.requests(reader), requests)),
                asyncio.create_task(self._queue_messages(wire.replies(from_server), replies)),
                asyncio.create_task(self._forward_requests(connection, requests, to_server)),
                asyncio.create_task(self._forward_replies(connection, replies, writer, member)),
            ]
            await asyncio.gather(*pumps)
        except (OSError, asyncio.CancelledError):
            connection.reset()
        finally:
            del self._connections[connection]
            for pump in pumps:
                pump.cancel()
            for end in connection.ends:
                end.close()

    def _trap_for(self, message: Message) -> Trap | None:
        self.seen[message.label] += 1
        if self.trap and self.trap.catches(message, self.seen[message.label]):
            trap, self.trap = self.trap, None
            return trap
        return None

    async def _queue_messages(self, messages: AsyncIterator[Message], line: asyncio.Queue) -> None:
        """Notes when each message is due, and the end too, so that a delay keeps their spacing."""
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            async for message in messages:
                self.affected += bool(self._delay_s)
                line.put_nowait((time.monotonic() + self._delay_s, message))
        line.put_nowait((time.monotonic() + self._delay_s, None))

    @staticmethod
    async def _next_due_message(line: asyncio.Queue) -> Message | None:
        due_s, message = await line.get()
        if (early_s := due_s - time.monotonic()) > 0:
            await asyncio.sleep(early_s)
        return message

    async def _deliver(
        self, connection: Connection, direction: str, out: asyncio.StreamWriter, data: bytes | None
    ) -> None:
        """Passes on data, or for None the end of the connection."""
        self.affected += not self._open_directions[direction].is_set()
        await self._open_directions[direction].wait()
        if connection.silent or out.is_closing():
            return
        if data is None:
            out.close()
        else:
            out.write(data)

    async def _forward_requests(
        self, connection: Connection, line: asyncio.Queue, out: asyncio.StreamWriter
    ) -> None:
        while request := await self._next_due_message(line):
            trap = None if connection.silent else self._trap_for(request)
            if trap and trap.how == "hold":
                trap.sprung_s = time.monotonic()
                await trap.release.wait()
            if trap and (trap.after or trap.how == "hold"):
                connection.awaited = (request.number, trap)
            elif trap:
                connection.lose(trap)
            if request.lease:
                self.renewed_s[request.lease] = time.monotonic()
            await self._deliver(connection, "requests", out, request.data)
            if trap and trap.how == "hold":
                await trap.answered.wait()  # a server drops a request whose client has hung up
        await self._deliver(connection, "requests", out, None)

    async def _forward_replies(
        self, connection: Connection, line: asyncio.Queue, out: asyncio.StreamWriter, member: int
    ) -> None:
        while reply := await self._next_due_message(line):
            if reply.lease:
                self.member_of[reply.lease] = member
                self.renewed_s[reply.lease] = time.monotonic()
                self._on_grant(reply.lease, reply.password)
            if connection.awaited and connection.awaited[0] == reply.number:
                (_, trap), connection.awaited = connection.awaited, None
                trap.answered.set()
                if trap.after:
                    connection.lose(trap)
            elif reply.label and not connection.silent and (trap := self._trap_for(reply)):
                connection.lose(trap)
            await self._deliver(connection, "replies", out, reply.data)
        await self._deliver(connection, "replies", out, None)
