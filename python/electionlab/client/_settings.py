"""Checks the settings of a connection, and opens sockets with them."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import numbers
import os
import re
import socket
import ssl
import threading
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ._errors import HandshakeError, UnavailableError
from ._fork import close_at_fork
from ._service import log

File = str | os.PathLike[str]
_HOST = r"(?:[\w-]{1,63}\.)*[\w-]{1,63}\.?"
_ENDPOINT = re.compile(rf"(?:(\w+)://)?(?:\[([0-9A-Fa-f:.]+)\]|({_HOST})):([0-9]{{1,5}})/?")


class Endpoint(NamedTuple):
    """The name of one or more servers, and the IP address of one of them once it is resolved."""

    host: str
    port: int
    ip: str = ""

    def __str__(self) -> str:
        name = f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"
        return name if self.ip in ("", self.host) else f"{name} ({self.ip})"


class _Resolver:
    """Looks up the servers' names, and keeps their last addresses for when DNS fails or hangs."""

    #: Once an address is known, a lookup may delay a renewal by only this long.
    _WAIT_S = 0.1

    def __init__(self, endpoints: tuple[Endpoint, ...]) -> None:
        self._endpoints = endpoints
        self._known: dict[Endpoint, list[Endpoint]] = {}
        self._failing: set[Endpoint] = set()
        self._lookups: dict[Endpoint, threading.Thread] = {}

    def resolve(self, endpoint: Endpoint) -> list[Endpoint]:
        """Returns the addresses. If no name has one, connecting to the name will report why."""
        if not self._known:
            if not self._look_up(endpoint):
                return [endpoint]
            for other in set(self._endpoints) - {endpoint}:
                self._look_up(other)
        elif self._known.get(endpoint) != [endpoint._replace(ip=endpoint.host)]:
            lookup = self._lookups.get(endpoint)
            if lookup is None or not lookup.is_alive():
                lookup = self._lookups[endpoint] = threading.Thread(
                    target=self._look_up, args=[endpoint], name="electionlab DNS", daemon=True
                )
                with contextlib.suppress(RuntimeError):  # Python 3.12 starts no thread at exit.
                    lookup.start()
                    lookup.join(self._WAIT_S)
        return self._known.get(endpoint, [])[:]

    def _look_up(self, endpoint: Endpoint) -> bool:
        try:
            found = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM)
        except OSError as error:
            if self._known and endpoint not in self._failing:
                self._failing.add(endpoint)
                log.warning("%s: %s; only known addresses are used", endpoint, str(error))
            return False
        # Most servers on "localhost" listen only on IPv4.
        found.sort(key=lambda address: address[0] != socket.AF_INET)
        ips = dict.fromkeys(str(address[4][0]) for address in found)
        self._known[endpoint] = [endpoint._replace(ip=ip) for ip in ips]
        self._failing.discard(endpoint)
        return True


@dataclasses.dataclass(frozen=True)
class Settings:
    """Where the servers are, how to log in, and how long to wait for one reply."""

    endpoints: tuple[Endpoint, ...]
    #: Returns an endpoint for each address of a name. It does so for at least one of the names.
    resolve: Callable[[Endpoint], list[Endpoint]]
    timeout_s: float
    #: Returns the context for a new connection.
    tls: Callable[[], ssl.SSLContext] | None = None
    user: str | None = None
    password: str | None = dataclasses.field(default=None, repr=False)
    sasl_options: Mapping[str, Any] | None = dataclasses.field(default=None, repr=False)


def make_settings(
    endpoints: str | Iterable[str],
    schemes: tuple[str, str],
    *,
    timeout_s: float,
    user: str | None = None,
    password: str | None = None,
    ca_file: File | None = None,
    cert_file: File | None = None,
    key_file: File | None = None,
    ssl_context: ssl.SSLContext | None = None,
) -> Settings:
    """Checks the arguments of `Election`. ``schemes`` are those without and with TLS."""
    plain, secure = schemes
    addresses, given = _parse_endpoints(endpoints, schemes)
    files = {"ca_file": ca_file, "cert_file": cert_file, "key_file": key_file}
    named = [name for name, value in files.items() if value is not None]
    for name in named:
        # An empty ca_file would trust the system's authorities. A key must not be repeated.
        if files[name] == "" or "-----BEGIN" in repr(files[name]):
            raise ValueError(f"{name}=...: must be the path of a PEM file, not its text or empty")
    if ssl_context is not None and (named or not isinstance(ssl_context, ssl.SSLContext)):
        raise ValueError(
            f"ssl_context={ssl_context!r}: must be an ssl.SSLContext, and takes the place of "
            "ca_file, cert_file and key_file"
        )
    tls = None if ssl_context is None else lambda: ssl_context
    if tls is None and (named or secure in given):
        tls = _Certificates(ca_file, cert_file, key_file).context
    if tls is not None and plain in given:
        raise ValueError(
            f"endpoints={endpoints!r}: {plain}:// means no TLS, but another endpoint or argument "
            f"asks for TLS; write {secure}:// for all"
        )
    if (user, password) != (None, None) and not (
        user and isinstance(user, str) and isinstance(password, str)
    ):
        raise ValueError("user and password: give both as strings, or neither")
    if user and ":" in user:
        # This is etcdctl's "name:password", which errors and the servers' logs would repeat.
        raise ValueError("user=...: must be a name without ':'; give the password separately")
    return Settings(addresses, _Resolver(addresses).resolve, timeout_s, tls, user, password)


def _parse_endpoints(
    endpoints: str | Iterable[str], schemes: tuple[str, str]
) -> tuple[tuple[Endpoint, ...], set[str]]:
    texts = list(endpoints) if isinstance(endpoints, Iterable) else []
    if isinstance(endpoints, str):
        texts = endpoints.split(",")
    if "@" in repr((endpoints, texts)):
        # The message must not repeat the password.
        raise ValueError("endpoints=...: must hold no credentials; pass user= and password=")
    addresses, given = [], set()
    for text in texts or [""]:
        match = _ENDPOINT.fullmatch(str(text).strip())
        if not match or match[1] not in (None, *schemes) or not 0 < int(match[4]) < 65536:
            raise ValueError(
                f"endpoints={endpoints!r}: must be one or more of 'host:port' or "
                f"'{schemes[1]}://host:port', in a list or separated by commas"
            )
        addresses.append(Endpoint(match[2] or match[3], int(match[4])))
        given.add(match[1])
    return tuple(addresses), given


class _Certificates:
    """Loads the PEM files again whenever they have changed."""

    def __init__(self, *files: File | None) -> None:
        # The first connection always loads them again, because gevent may patch `ssl` until then.
        self._loaded: tuple[list[bytes] | None, ssl.SSLContext] = None, _load_certificates(*files)
        # The process may change its working directory later.
        self._files = [None if file is None else Path(file).absolute() for file in files]

    def context(self) -> ssl.SSLContext:
        try:
            contents = [file.read_bytes() for file in self._files if file is not None]
            if contents != self._loaded[0]:
                self._loaded = contents, _load_certificates(*self._files)
        except (OSError, ValueError) as error:
            # A renewal may have replaced the certificate, but not yet its key.
            log.warning("the earlier certificates stay in use: %s", str(error))
        return self._loaded[1]


def _load_certificates(
    ca_file: File | None, cert_file: File | None, key_file: File | None
) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=ca_file)
    except (OSError, TypeError) as error:
        raise ValueError(
            f"ca_file={ca_file!r}: must be a PEM file of certificates ({error})"
        ) from None
    if cert_file is not None or key_file is not None:
        try:
            # Without a password, OpenSSL would ask for one on the terminal.
            context.load_cert_chain(cert_file or "", key_file, password=lambda: "")
        except (OSError, TypeError) as error:
            raise ValueError(
                f"cert_file={cert_file!r}, key_file={key_file!r}: must be the PEM files of a "
                f"certificate and of its unencrypted key ({error})"
            ) from None
    return context


def seconds(name: str, value: Any, *, zero: bool = False) -> float:
    """Returns a positive, finite duration, or raises ValueError. ``zero`` also allows 0."""
    is_number = isinstance(value, numbers.Real) and not isinstance(value, bool)
    if is_number and (0 < value < math.inf or (zero and value == 0)):
        return float(value)
    bound = "of at least 0" if zero else "above 0"
    raise ValueError(f"{name}={value!r}: must be a number of seconds {bound}")


def open_socket(
    endpoint: Endpoint, tls: Callable[[], ssl.SSLContext] | None, timeout_s: float
) -> socket.socket:
    """Connects to a server. Raises OSError."""
    link = socket.create_connection((endpoint.ip or endpoint.host, endpoint.port), timeout_s)
    try:
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return close_at_fork(
            link if tls is None else tls().wrap_socket(link, server_hostname=endpoint.host)
        )
    except BaseException:
        link.close()
        raise


def abort(link: socket.socket | None) -> None:
    """Ends a connection, which wakes the thread that reads it. That thread closes the socket."""
    if link is not None:
        with contextlib.suppress(OSError):
            # SSLSocket.shutdown would remove the TLS layer under the reading thread.
            socket.socket.shutdown(link, socket.SHUT_RDWR)


def unavailable(endpoint: object, error: Exception) -> UnavailableError:
    """Describes why the connection to a server failed."""
    text = f"{endpoint}: {str(error) or type(error).__name__}"
    if isinstance(error, ssl.SSLError) and error.errno == ssl.SSL_ERROR_SSL:
        return HandshakeError(f"{text}; check the certificates, and that this port uses TLS")
    return UnavailableError(text)
