"""Requests to etcd's v3 API, through the JSON gateway that etcd 3.4 and later serve by default.

We speak to the gateway ourselves, because none of the Python libraries that we examined fits. etcd3
has had no release since 2020. etcd3gw 2.8 and aetcd 1.0 take a single endpoint, and aetcd has no
TLS. etcd-sdk-python and etcd-client-py bring a compiled gRPC stack and their own threads or event
loop, for the six requests that an election needs. The election must also decide by itself when a
request is given up and where the next one goes, because the lease runs out meanwhile.

Source: etcd's documentation, "Why gRPC gateway" and "etcd API guarantees".
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import itertools
import json
import os
import socket
import ssl
import threading
from collections.abc import Callable, Generator, Iterator, Mapping
from typing import Any

from ._errors import (
    ClosedError,
    ElectionError,
    HandshakeError,
    RefusedError,
    UnavailableError,
)
from ._fork import stay_in
from ._service import Backoff
from ._settings import Endpoint, Settings, abort, open_socket, unavailable

Json = dict[str, Any]
#: The gRPC status codes that blame the request, so that another server would refuse it too.
_REFUSAL_CODES = {3, 5, 7, 9, 11, 16}
#: Errors that have such a code although they depend on the server.
_SERVER_SPECIFIC_ERRORS = ("not leader", "learner")
#: Errors that a new login cures. Tokens expire, and servers forget them when they restart.
_STALE_TOKEN_ERRORS = ("invalid auth token", "user name is empty", "revision of auth store is old")
#: It does not quote the reply, because an unknown server might echo the password.
_NOT_ETCD_MESSAGE = (
    "the reply is not from etcd's JSON gateway; check the port, whether it needs TLS, and etcd's "
    "option --enable-grpc-gateway"
)
_MAX_IDLE_CONNECTIONS = 4


def encode(data: str | bytes) -> str:
    """Encodes a key or a value in base64, as the gateway requires."""
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def decode(text: str) -> str:
    """Decodes a key or a name from base64."""
    return base64.b64decode(text).decode(errors="replace")


class Gateway:
    """Sends requests to one address, and moves to the next one whenever a request fails."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._endpoints = itertools.cycle(settings.endpoints)
        #: The addresses of the current endpoint that have not failed. The first one is in use.
        self._addresses: list[Endpoint] = []
        self._idle_connections: list[http.client.HTTPConnection] = []
        self._watches: set[Watch] = set()
        self._token: str | None = None
        self._is_closed = False
        self._pid = os.getpid()
        self._lock = threading.RLock()

    def call(self, path: str, body: Mapping[str, Any]) -> Json:
        """Sends one request, such as "kv/range", to one endpoint, and returns the reply.

        Raises:
            UnavailableError: The request failed, although it may have taken effect.
            RefusedError: etcd refused the request.
        """
        try:
            return self._call(path, body, self._login())
        except RefusedError as error:
            if self.settings.user is None or not any(
                text in str(error) for text in _STALE_TOKEN_ERRORS
            ):
                raise
        self._token = None
        try:
            return self._call(path, body, self._login())
        except RefusedError as error:
            if any(text in str(error) for text in _STALE_TOKEN_ERRORS):
                raise UnavailableError(str(error)) from None
            raise

    def close(self) -> None:
        """Closes all connections. Requests in flight close theirs when they end."""
        with self._lock:
            self._is_closed = True
            self._disconnect()

    def _login(self) -> str:
        token = self._token
        if token is None and self.settings.user is not None:
            body = {"name": self.settings.user, "password": self.settings.password}
            try:
                # etcd hashes the password slowly on purpose.
                token = self._call("auth/authenticate", body, "", min_timeout_s=2)["token"]
            except RefusedError as error:
                # Like etcd's own client, work on while authentication is being switched on or off.
                if "authentication is not enabled" not in str(error):
                    raise HandshakeError(str(error)) from None
                token = ""
            self._token = token
        return token or ""

    def _call(
        self, path: str, body: Mapping[str, Any], token: str, min_timeout_s: float = 0
    ) -> Json:
        with self._connection(max(self.settings.timeout_s, min_timeout_s)) as (endpoint, link):
            response = self._send(link, path, body, token)
            return self._parse(endpoint, response.status, response.read())

    def watch(
        self, request: Mapping[str, Any], idle_s: float, watch: Watch
    ) -> Generator[Json, None, None]:
        """Yields the messages of one watch, of which the first confirms its creation.

        It ends after ``idle_s`` without a message, or when ``watch`` is interrupted.
        """
        token = self._login()
        with self._connection(self.settings.timeout_s, reuse=False) as (endpoint, link):
            stream, created = link.sock, False
            with self._lock:
                watch.stream = stream
                self._watches.add(watch)
            try:
                if watch.stopped.is_set() or self._is_closed:
                    return
                with self._send(link, "watch", {"create_request": request}, token) as response:
                    while True:
                        message = self._parse(endpoint, response.status, response.readline())
                        if message.get("canceled"):
                            raise RefusedError(f"{endpoint}: {message.get('cancel_reason')}")
                        yield message
                        stream.settimeout(idle_s)
                        created = True
            except RefusedError:
                # etcd 3.4 reports an expired token as a missing permission.
                self._token = None
                raise
            except (OSError, http.client.HTTPException) as error:
                # Neither silence nor our own interruption is a reason to leave this endpoint.
                if watch.stream is not None and not (created and isinstance(error, TimeoutError)):
                    raise
            finally:
                with self._lock:
                    self._watches.discard(watch)

    @contextlib.contextmanager
    def _connection(
        self, timeout_s: float, *, reuse: bool = True
    ) -> Iterator[tuple[Endpoint, http.client.HTTPConnection]]:
        stay_in(self._pid)
        with self._lock:
            if self._is_closed:
                raise ClosedError("the connection to etcd is closed")
            while not self._addresses:
                self._addresses = self.settings.resolve(next(self._endpoints))
            endpoint = self._addresses[0]
            link = self._idle_connections.pop() if reuse and self._idle_connections else None
        link = link or http.client.HTTPConnection(endpoint.host, endpoint.port)
        keep = False
        try:
            if link.sock is None or _has_ended(link.sock):
                link.close()
                link.sock = open_socket(endpoint, self.settings.tls, timeout_s)
            link.sock.settimeout(timeout_s)
            yield endpoint, link
            keep = reuse
        except (OSError, http.client.HTTPException) as error:
            with self._lock:
                # Several threads may notice the same failure, but only one address is skipped.
                if self._addresses[:1] == [endpoint]:
                    del self._addresses[0]
                    self._disconnect()
            if isinstance(error, UnavailableError):
                raise
            if type(error) is http.client.BadStatusLine:
                raise UnavailableError(f"{endpoint}: {_NOT_ETCD_MESSAGE}") from None
            raise unavailable(endpoint, error) from None
        finally:
            with self._lock:
                keep = keep and not self._is_closed and self._addresses[:1] == [endpoint]
                if keep and len(self._idle_connections) < _MAX_IDLE_CONNECTIONS:
                    self._idle_connections.append(link)
                else:
                    link.close()

    def _disconnect(self) -> None:
        while self._idle_connections:
            self._idle_connections.pop().close()
        # A watch cannot tell a dead server from a quiet one, so it moves with the requests.
        for watch in self._watches:
            watch.interrupt()

    def _send(
        self, link: http.client.HTTPConnection, path: str, body: Mapping[str, Any], token: str
    ) -> http.client.HTTPResponse:
        stay_in(self._pid)
        # Without Accept, etcd takes the name in its own certificate for the user of a request that
        # has no token. The client would then never learn that it has to log in.
        headers = {"Content-Type": "application/json", "Accept": "*/*"}
        if not path.startswith("maintenance/"):
            # A member that has lost its leader then fails at once, and ends its watches.
            headers["Grpc-Metadata-Hasleader"] = "true"
        if token:
            headers["Authorization"] = token
        link.request("POST", f"/v3/{path}", json.dumps(body).encode(), headers)
        return link.getresponse()

    def _parse(self, endpoint: Endpoint, status: int, data: bytes) -> Json:
        """Returns the result in a reply, or raises the error in it."""
        try:
            reply = json.loads(data)
        except ValueError:
            reply = None
        if isinstance(reply, dict):
            # The messages of a stream are wrapped in "result" or "error".
            reply = next(
                (reply[key] for key in ("result", "error") if isinstance(reply.get(key), dict)),
                reply,
            )
            if status == 200 and "header" in reply:
                return dict(reply)
            code, message = reply.get("code", reply.get("grpc_code")), reply.get("message")
            if isinstance(code, int) and isinstance(message, str):
                if code in _REFUSAL_CODES and not any(
                    text in message for text in _SERVER_SPECIFIC_ERRORS
                ):
                    raise RefusedError(f"{endpoint}: {message} (user={self.settings.user!r})")
                raise UnavailableError(f"{endpoint}: {message}")
        if b"CommonName" in data:
            raise HandshakeError(
                f"{endpoint}: with authentication enabled, etcd's gateway accepts only a client "
                "certificate without a common name; the user comes from user= and password="
            )
        if status == 200 and not data:
            raise UnavailableError(f"{endpoint}: the connection was closed")
        raise UnavailableError(f"{endpoint}: HTTP {status}: {_NOT_ETCD_MESSAGE}")


def _has_ended(link: socket.socket) -> bool:
    """Whether an idle connection is unusable, as after a server or a proxy has closed it."""
    link.settimeout(0)
    try:
        link.recv(1)
    except (BlockingIOError, ssl.SSLWantReadError):
        return False
    except OSError:
        pass
    return True


class Watch:
    """A thread that keeps a watch open, and calls a function when a relevant key may have changed.

    The watch starts at the current revision, and the function is also called each time that it has
    been created. The caller then reads the keys again. So no change is missed, and compacting the
    history does no harm. A silent watch is replaced after ``idle_s``, in case its connection died.
    """

    def __init__(
        self,
        gateway: Gateway,
        request: Mapping[str, Any],
        *,
        idle_s: float,
        is_relevant: Callable[[str], bool],
        on_change: Callable[[], None],
    ) -> None:
        self.stopped = threading.Event()
        self.stream: socket.socket | None = None

        def run() -> None:
            backoff = Backoff(f"watching {decode(request['key'])}", gateway.settings.timeout_s)
            while not self.stopped.is_set():
                try:
                    with contextlib.closing(gateway.watch(request, idle_s, self)) as stream:
                        for message in stream:
                            backoff.succeeded()
                            keys = [decode(e["kv"]["key"]) for e in message.get("events", [])]
                            if message.get("created") or any(map(is_relevant, keys)):
                                on_change()
                except ClosedError:
                    return
                except ElectionError as error:
                    if not self.stopped.is_set():
                        self.stopped.wait(backoff.failed(error))

        self._thread = threading.Thread(target=run, name="electionlab watch", daemon=True)
        self._thread.start()

    def interrupt(self) -> None:
        """Ends the current connection, so that the thread opens a new one unless it is stopped."""
        stream, self.stream = self.stream, None
        abort(stream)

    def close(self) -> None:
        """Ends the watch and its thread."""
        self.stopped.set()
        self.interrupt()
        self._thread.join()
