"""The election's queue in ZooKeeper, through kazoo.

ZooKeeper's recipe orders the contenders by the numbers of sequential znodes. This client orders
them by czxid, the transaction that created the znode. That is the same order, but it does not
overflow after 2**31 campaigns, and it is the fencing token. The client can then also choose the
znode's name, so it is safe to repeat a create whose reply was lost.
"""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import posixpath
import re
import secrets
import socket
import ssl
import struct
import threading
from collections.abc import Callable, Iterator
from typing import Any

from ._errors import (
    NEEDS_KAZOO,
    ClosedError,
    HandshakeError,
    KeyGoneError,
    RefusedError,
    UnavailableError,
)
from ._fork import close_at_fork, stay_in
from ._service import Entry, Leader, Service, now_s
from ._settings import Endpoint, Settings, abort, open_socket, unavailable
from ._waiting import Flag

try:
    from kazoo import exceptions
    from kazoo.client import KazooClient
    from kazoo.handlers.threading import KazooTimeoutError, SequentialThreadingHandler
    from kazoo.protocol.states import KazooState, KeeperState
    from kazoo.security import CREATOR_ALL_ACL
except ModuleNotFoundError as missing:
    raise ModuleNotFoundError(NEEDS_KAZOO, name="kazoo") from missing

_ENTRY_NAME = re.compile("[0-9a-f]{32}")
#: The start of a server's first message: its length, the protocol's version, and the session
#: timeout in ms.
_CONNECT_REPLY = struct.Struct("!iii")
#: Two messages, each after its length. The first resumes a session, given its timeout in ms, its id
#: and its password. The second has the number 1 and the opcode -11, which closes the session.
_RESUME_REQUEST = struct.Struct("!i12xiqi16s")
_CLOSE_REQUEST = struct.pack("!iii", 8, 1, -11)
_REFUSAL_ERRORS = (
    exceptions.NoAuthError,
    exceptions.InvalidACLError,
    exceptions.BadArgumentsError,
    exceptions.NoChildrenForEphemeralsError,
)

# kazoo logs passwords at the levels below INFO, so it gets a logger that no configuration reaches.
# `_Session` reports the failures instead.
_SILENT_LOGGER = logging.Logger("electionlab.client.kazoo", logging.CRITICAL + 1)


class _Link:
    """A socket for kazoo. It notes the granted session timeout, which kazoo does not report."""

    def __init__(self, session: _Session, endpoint: Endpoint) -> None:
        self.endpoint = endpoint
        self.opened_s = now_s()
        self.granted_s = 0.0
        self._session = session
        self._first_reply_bytes = b""
        self.socket = open_socket(endpoint, session.settings.tls, session.handshake_timeout_s)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.socket, name)

    def recv(self, size: int) -> bytes:
        try:
            data = self.socket.recv(size)
            if not data:
                hint = (
                    ""
                    if self._first_reply_bytes
                    else " before a session began; check the port and TLS, and maxClientCnxns"
                )
                raise ConnectionError(f"the connection was closed{hint}")
            if len(self._first_reply_bytes) < _CONNECT_REPLY.size:
                self._first_reply_bytes += data
                if self._first_reply_bytes[0] != 0:
                    raise ConnectionError("the reply is not from ZooKeeper; check the port and TLS")
                if len(self._first_reply_bytes) >= _CONNECT_REPLY.size:
                    self.granted_s = _CONNECT_REPLY.unpack_from(self._first_reply_bytes)[2] / 1000
        except (ssl.SSLWantReadError, ssl.SSLWantWriteError):
            raise
        except OSError as error:
            self._session.report(unavailable(self.endpoint, error))
            raise
        return data


class _Handler(SequentialThreadingHandler):  # type: ignore[misc]
    """Makes kazoo use our sockets, so that TLS is the same as for etcd and errors are kept."""

    def __init__(self, session: _Session) -> None:
        super().__init__()
        self._session = session
        self._pid = os.getpid()

    def start(self) -> None:
        super().start()
        # kazoo's hook would stop these threads before the leader resigns at exit. In a forked child
        # it could wait forever for a lock.
        atexit.unregister(self.stop)

    def create_socket_pair(self) -> tuple[socket.socket, ...]:
        return tuple(map(close_at_fork, super().create_socket_pair()))

    def create_connection(self, address: tuple[str, int], hostname: str, **_: Any) -> _Link:
        stay_in(self._pid)
        session, endpoint = self._session, Endpoint(hostname, address[1], address[0])
        session.before_connecting(endpoint)
        try:
            session.link = _Link(session, endpoint)
        except OSError as error:
            session.report(unavailable(endpoint, error))
            raise
        stay_in(self._pid)
        return session.link


class _Session:
    """A kazoo client whose requests time out, and which then moves to the next server."""

    def __init__(
        self,
        settings: Settings,
        ttl_s: float,
        on_change: Callable[[], None],
        first: Endpoint | None = None,
    ) -> None:
        self.settings = settings
        self._first = first
        self._skipped: set[Endpoint] = set()
        self.handshake_timeout_s = max(1.0, settings.timeout_s)
        self.link: _Link | None = None
        #: Whether kazoo has given up a session. Later requests then belong to a new one.
        self.was_lost = False
        self._ttl_s = ttl_s
        self._on_change = on_change
        self._client: Any = None
        self._identity: tuple[int, bytes] | None = None
        self._has_failed = self._is_closed = False
        self._problem: UnavailableError | None = None
        self._state_change = threading.Condition()
        self._lock = threading.RLock()

    def before_connecting(self, endpoint: Endpoint) -> None:
        """Prepares kazoo's next attempt, or raises OSError so that it tries ``first`` first."""
        if self.link is None and self._first and endpoint not in (self._first, *self._skipped):
            self._skipped.add(endpoint)
            raise ConnectionError("another server is known to work")
        # Servers that have lost their data would refuse forever a client that has seen more than
        # they have. A server that lags does no harm: reads begin with `sync`, and if it lacks a
        # znode ahead of ours, it lacks ours too.
        self._client.last_zxid = 0

    def watch(self, event: object) -> None:
        """The function to give kazoo for each watch."""
        self._on_change()

    def report(self, problem: UnavailableError | None) -> None:
        """Wakes the requests that wait for a connection, and tells them why there is none."""
        with self._state_change:
            self._problem = problem
            self._state_change.notify_all()

    def _on_state(self, state: str) -> None:
        # kazoo gives up for good after a failed login or an unexpected error.
        if self._client.client_state in (KeeperState.AUTH_FAILED, KeeperState.CLOSED):
            self._has_failed = True
        self.was_lost |= state == KazooState.LOST
        self.report(None if state == KazooState.CONNECTED else self._problem)
        self._on_change()

    def _started_client(self) -> Any:
        settings = self.settings
        with self._lock:
            if self._is_closed:
                raise ClosedError("the connection to ZooKeeper is closed")
            if self._has_failed:
                self._stop()
            if self._client is None:
                digest = [("digest", f"{settings.user}:{settings.password}")]
                self._client = KazooClient(
                    ",".join(map(str, settings.endpoints)),
                    timeout=self._ttl_s,
                    handler=_Handler(self),
                    logger=_SILENT_LOGGER,
                    randomize_hosts=False,
                    connection_retry={
                        "max_tries": -1,
                        "delay": 0.02,
                        "max_delay": min(1.0, settings.timeout_s / 2),
                    },
                    auth_data=digest if settings.user else None,
                    sasl_options=dict(settings.sasl_options) if settings.sasl_options else None,
                    default_acl=CREATOR_ALL_ACL if settings.user or settings.sasl_options else None,
                )
                # kazoo would forget the addresses while DNS is down, and has no public hook for it.
                self._client._connection._expand_client_hosts = lambda: [
                    (address.host, address.ip, address.port)
                    for endpoint in settings.endpoints
                    for address in settings.resolve(endpoint)
                ]
                self._client.add_listener(self._on_state)
                self._client.start_async()
            return self._client

    def connected(self) -> tuple[Any, _Link]:
        """Returns kazoo's client and its connection, or raises if the next attempt at one fails."""
        client = self._started_client()
        with self._state_change:
            if not client.connected:
                self._state_change.wait(self.handshake_timeout_s)
            link, problem = self.link, self._problem
        if client.connected and link is not None:
            self._identity = client.client_id or self._identity
            return client, link
        if link is not None and not link.granted_s and link.fileno() >= 0:
            problem = UnavailableError(f"{link.endpoint}: timed out before a session began")
            if now_s() - link.opened_s >= self.handshake_timeout_s * 0.9:
                abort(link.socket)
        raise problem or UnavailableError("not connected to ZooKeeper yet")

    def call(self, what: str, send: Callable[[Any], list[Any]]) -> list[Any]:
        """Returns the replies to the requests that ``send`` makes with kazoo's client.

        A reply is None if a znode is missing, or if one that was to be created already exists.
        ``what`` names the znode in error messages.
        """
        client, link = self.connected()
        timeout_s = min(self.settings.timeout_s, max(0.25, link.granted_s / 4))
        replies = []
        try:
            for request in send(client):
                try:
                    replies.append(request.get(timeout=timeout_s))
                except (exceptions.NoNodeError, exceptions.NodeExistsError):
                    replies.append(None)
        except KazooTimeoutError:
            # kazoo would wait for two thirds of the session timeout, which is too late to renew.
            abort(link.socket)
            raise UnavailableError(f"{link.endpoint}: timed out") from None
        except exceptions.KazooException as error:
            raise self.translate(what, error) from None
        return replies

    def translate(self, what: str, error: Exception) -> Exception:
        """Returns our error for one of kazoo's."""
        where = self.link.endpoint if self.link else "ZooKeeper"
        name = type(error).__name__
        if isinstance(error, _REFUSAL_ERRORS):
            text = f"{where} refused access to {what} ({name})"
            if "Auth" in name or "ACL" in name:
                text += (
                    "; check the user and the password, and the rights (ACL) of this znode and its "
                    "parents, which another user may have created"
                )
            return RefusedError(text)
        if isinstance(error, exceptions.AuthFailedError | exceptions.SessionClosedRequireSaslError):
            return HandshakeError(f"{where}: the login failed ({name})")
        return UnavailableError(f"{where}: {name}")

    @contextlib.contextmanager
    def ending(self) -> Iterator[None]:
        """If kazoo is not connected, asks a server to close the session, and expects no reply.

        Each attempt to reconnect renews the session. So if requests arrive but replies are lost or
        too slow, the session lives on, although kazoo never gets far enough to send anything else.
        The connection stays open during the block, or else the server would drop the request.
        """
        client, link, settings = self._client, self.link, self.settings
        with contextlib.ExitStack() as stack:
            if self._identity and link and not (client and client.connected):
                (number, password), ttl_ms = self._identity, int(self._ttl_s * 1000)
                resume = _RESUME_REQUEST.pack(
                    _RESUME_REQUEST.size - 4, ttl_ms, number, len(password), password
                )
                with contextlib.suppress(OSError):
                    other = open_socket(link.endpoint, settings.tls, settings.timeout_s)
                    stack.enter_context(other).sendall(resume + _CLOSE_REQUEST)
            yield

    def _stop(self) -> None:
        client, link = self._client, self.link
        if client is None:
            return
        client.remove_listener(self._on_state)
        # kazoo waits for the server to confirm the end of the session, even if the server is dead.
        timer = threading.Timer(
            self.settings.timeout_s if client.connected else 0, abort, [link and link.socket]
        )
        try:
            timer.start()
        except RuntimeError:
            return  # Python 3.12 starts no thread at exit, which closes the connection anyway.
        try:
            client.stop()
            client.close()
        finally:
            timer.cancel()
            timer.join()
        self._client, self._has_failed = None, False

    def close(self) -> None:
        """Ends the session, and kazoo's threads."""
        with self._lock:
            self._is_closed = True
            self._stop()


class ZooKeeperService(Service):
    """The session that reads the election and makes guarded writes. Each entry has its own."""

    def __init__(
        self, settings: Settings, path: str, ttl_s: float, on_change: Callable[[], None]
    ) -> None:
        self.session = _Session(settings, ttl_s, on_change)
        self.path = path
        self.ttl_s = ttl_s

    def entry(self, name: str, changed: Flag) -> Entry:
        return _ZooKeeperEntry(self, name, changed)

    def queue(self, session: _Session, *, watch: bool = False) -> dict[str, Leader]:
        """Reads the contenders by the paths of their znodes: rivals, then the oldest first."""
        path, watcher = self.path, session.watch if watch else None
        while True:
            # A server answers reads from its own copy, so `sync` first brings that up to date.
            *_, names = session.call(
                path,
                lambda zk: [
                    zk.sync_async(path),
                    zk.exists_async(path, watcher),
                    zk.get_children_async(path, watcher),
                ],
            )
            paths = [f"{path}/{name}" for name in names or [] if _ENTRY_NAME.fullmatch(name)]
            znodes = session.call(path, lambda zk: [zk.get_async(p) for p in paths])  # noqa: B023
            if None not in znodes:
                break
        queue = {
            child: Leader((data or b"").decode(errors="replace"), stat.czxid)
            for child, (data, stat) in zip(paths, znodes, strict=True)
            if stat.ephemeralOwner
        }
        rivals = {p: Leader(posixpath.basename(p), 0) for p in self.rivals(session, names)}
        return rivals | dict(sorted(queue.items(), key=lambda item: item[1].token))

    def rivals(self, session: _Session, children: list[str] | None) -> tuple[str, ...]:
        """Returns the ephemeral children that other libraries made, the oldest first."""
        paths = [f"{self.path}/{n}" for n in children or [] if not _ENTRY_NAME.fullmatch(n)]
        stats = session.call(self.path, lambda zk: [zk.exists_async(p) for p in paths])
        # Persistent children are data, or elections with longer paths.
        ages = {p: s.czxid for p, s in zip(paths, stats, strict=True) if s and s.ephemeralOwner}
        return tuple(sorted(ages, key=ages.__getitem__))

    def leader(self, *, watch: bool = False) -> Leader | None:
        return next(iter(self.queue(self.session, watch=watch).values()), None)

    def get(self, key: str) -> bytes | None:
        _, znode = self.session.call(key, lambda zk: [zk.sync_async(key), zk.get_async(key)])
        return None if znode is None else znode[0] or b""

    def close(self) -> None:
        self.session.close()


class _ZooKeeperEntry(Entry):
    def __init__(self, service: ZooKeeperService, name: str, changed: Flag) -> None:
        self.ahead = []
        self._service = service
        self._name = name
        self._change_event = changed
        shared = service.session
        working = shared.link.endpoint if shared.link else None
        self._session = _Session(shared.settings, service.ttl_s, changed.set, working)
        self._znode = f"{service.path}/{secrets.token_hex(16)}"
        self._may_exist = False

    def _record_renewal(self, link: _Link, sent_s: float) -> None:
        if self._session.was_lost:
            # The znode may outlive its session for a while, but a new session does not renew it.
            raise KeyGoneError
        # A server tells ZooKeeper's leader about its clients' requests only every half tick, so the
        # leader may never learn of the latest one. It does know of the one before, because that is
        # a quarter of the session timeout older, and a session lasts at least two ticks. It also
        # knows of each new connection.
        self.valid_from_s = max(self.sent_s, link.opened_s)
        self.sent_s = sent_s
        self.ttl_s = link.granted_s
        self.renew_at_s = now_s() + self.ttl_s / 4

    def join(self) -> None:
        session, znode, name = self._session, self._znode, self._name.encode()
        _, link = session.connected()
        self._may_exist, sent_s = True, now_s()
        session.call(
            znode, lambda zk: [zk.create_async(znode, name, ephemeral=True, makepath=True)]
        )
        queue = self._service.queue(session)
        if znode not in queue:
            raise KeyGoneError
        self._record_renewal(link, sent_s)
        self.token = queue[znode].token
        self.ahead = [path for path, other in queue.items() if 0 < other.token < self.token]
        self.rivals = tuple(path for path, other in queue.items() if not other.token)
        self._change_event.set()

    def refresh(self) -> None:
        session = self._session
        if session.was_lost:
            raise KeyGoneError
        while True:
            # Unlike `exists`, `get` leaves no watch behind if the znode is missing.
            # Only a contender that may lead after this call watches for rivals.
            *before, own, children = session.call(
                self._znode,
                lambda zk: [
                    *(zk.get_async(p, session.watch) for p in [*self.ahead[-1:], self._znode]),
                    zk.get_children_async(
                        self._service.path, None if self.ahead[1:] else session.watch
                    ),
                ],
            )
            if own is None:
                raise KeyGoneError
            self.rivals = self._service.rivals(session, children)
            if before == [None]:
                self.ahead = self.ahead[:-1]
            if before != [None] or not self.ahead:
                return

    def _commit(self, session: _Session, what: str, write: Callable[[Any], None]) -> bool:
        """Commits a transaction that requires our znode. Returns False if the rest conflicts."""

        def send(zk: Any) -> list[Any]:
            transaction = zk.transaction()
            transaction.check(self._znode, -1)
            write(transaction)
            return [transaction.commit_async()]

        [results] = session.call(what, send)
        if isinstance(results[0], exceptions.NoNodeError):
            raise KeyGoneError
        conflicts = (exceptions.BadVersionError, exceptions.NodeExistsError, exceptions.NoNodeError)
        for result in results:
            if isinstance(result, conflicts):
                return False
            if isinstance(result, Exception) and not isinstance(result, exceptions.RolledBackError):
                raise session.translate(what, result)
        return True

    def renew(self) -> None:
        # kazoo's pings prove nothing, because a server that is cut off from the others answers them
        # until syncLimit has passed. A transaction needs a majority.
        _, link = self._session.connected()
        sent_s = now_s()
        self._commit(self._session, self._znode, lambda transaction: None)
        self._record_renewal(link, sent_s)

    def put(self, key: str, value: bytes) -> bool:
        session = self._service.session

        def exists(path: str) -> Any:
            return session.call(key, lambda zk: [zk.exists_async(path)])[0]

        # `exists` needs the right to read, which the user may lack above its own znodes.
        missing, nearest = [], key
        while nearest != "/" and (stat := exists(nearest)) is None:
            missing.append(nearest)
            nearest = posixpath.dirname(nearest)

        def write(transaction: Any) -> None:
            for path in reversed(missing):
                transaction.create(path, value if path == key else b"")
            if not missing:
                transaction.set_data(key, value, stat.version)

        return self._commit(session, key, write)

    def leave(self) -> None:
        # Closing the session would delete the znode too, but kazoo does not retry that.
        if self._may_exist:
            with self._session.ending():
                self._session.call(self._znode, lambda zk: [zk.delete_async(self._znode)])

    def close(self) -> None:
        self._session.close()
