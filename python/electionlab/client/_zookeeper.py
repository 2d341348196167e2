"""The election on ZooKeeper. It imports kazoo only when it is created."""

from __future__ import annotations

import dataclasses
import importlib.util
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

from ._election import Election
from ._errors import NEEDS_KAZOO
from ._service import Service

if TYPE_CHECKING:
    import ssl

    from ._settings import File

#: The protocol carries the session timeout as a 32-bit number of milliseconds.
_MAX_TTL_S = 2_000_000


class ZooKeeperElection(Election):
    """One contender in an election on ZooKeeper 3.5 or newer.

    `Election` describes the other arguments and the methods. An endpoint that begins with "tls://"
    uses TLS. ``ttl_s`` is the session timeout, of which the servers grant 2 to 20 ticks by default.
    With a login, only the same user has access to the znodes that the client creates. The znode
    ``path`` is created if it is missing, and stays.

    Args:
        sasl_options: kazoo's options for a login with SASL, such as ``{"mechanism": "DIGEST-MD5",
            "username": ..., "password": ...}``. It needs the package pure-sasl.

    Raises:
        ImportError: kazoo is not installed.
    """

    _schemes = ("tcp", "tls")

    def __init__(
        self,
        endpoints: str | Iterable[str],
        path: str,
        *,
        name: str | None = None,
        ttl_s: float = 10,
        user: str | None = None,
        password: str | None = None,
        sasl_options: Mapping[str, Any] | None = None,
        ca_file: File | None = None,
        cert_file: File | None = None,
        key_file: File | None = None,
        ssl_context: ssl.SSLContext | None = None,
        connect_timeout_s: float = 5,
    ) -> None:
        super().__init__(
            endpoints,
            path,
            name=name,
            ttl_s=ttl_s,
            user=user,
            password=password,
            ca_file=ca_file,
            cert_file=cert_file,
            key_file=key_file,
            ssl_context=ssl_context,
            connect_timeout_s=connect_timeout_s,
        )
        if importlib.util.find_spec("kazoo") is None:
            raise ModuleNotFoundError(NEEDS_KAZOO, name="kazoo")
        if sasl_options is not None:
            given = sasl_options if isinstance(sasl_options, Mapping) else {}
            has_login = all(isinstance(given.get(key), str) for key in ("username", "password"))
            mechanism = given.get("mechanism")
            if not (mechanism == "GSSAPI" or (mechanism == "DIGEST-MD5" and has_login)):
                raise ValueError(
                    "sasl_options=...: must be a dict whose 'mechanism' is 'GSSAPI', or is "
                    "'DIGEST-MD5' and comes with a 'username' and a 'password'"
                )
            if importlib.util.find_spec("puresasl") is None:
                raise ImportError("sasl_options needs pure-sasl: pip install pure-sasl")
        self._settings = dataclasses.replace(self._settings, sasl_options=sasl_options)

    def _open(self, on_change: Callable[[], None]) -> Service:
        from ._kazoo import ZooKeeperService

        return ZooKeeperService(self._settings, self.path, self.ttl_s, on_change)

    def _check_key(self, parameter: str, key: str) -> None:
        if not (
            isinstance(key, str)
            and key.startswith("/")
            and key.isprintable()
            and max(key) < "\ud800"
            and not {"", ".", ".."} & set(key.split("/")[1:])
        ):
            raise ValueError(f"{parameter}={key!r}: must be a znode's path, such as '/jobs/backup'")

    def _check_ttl(self, ttl_s: float) -> float:
        if not 0.001 <= ttl_s <= _MAX_TTL_S:
            raise ValueError(f"ttl_s={ttl_s!r}: must be from 0.001 to {_MAX_TTL_S}")
        return ttl_s
