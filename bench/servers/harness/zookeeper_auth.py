"""Reads TLS settings and credentials for ZooKeeper from the environment.

``ZK_CACERT``, ``ZK_CERT`` and ``ZK_KEY`` name PEM files, which are used for endpoints that begin
with "tls://". ``ZK_AUTH`` is "digest:name:password". They are never stored in a trace.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Sequence
from typing import Any

from electionlab.client._settings import make_settings, open_socket

_FILES = {"ca_file": "ZK_CACERT", "cert_file": "ZK_CERT", "key_file": "ZK_KEY"}
NAMES = (*_FILES.values(), "ZK_AUTH")


def arguments(endpoints: Sequence[str]) -> dict[str, Any]:
    """The arguments of `ZooKeeperElection` for TLS and for the login to these servers.

    Raises:
        ValueError: ``ZK_AUTH`` has another form.
    """
    found = {}
    if any(endpoint.startswith("tls://") for endpoint in endpoints):
        found = {argument: os.environ.get(name) for argument, name in _FILES.items()}
    if login := os.environ.get("ZK_AUTH"):
        parts = login.split(":", 2)
        if len(parts) < 3 or parts[0] != "digest":
            raise ValueError("ZK_AUTH=...: must be 'digest:name:password'")
        found |= {"user": parts[1], "password": parts[2]}
    return found


def connect(endpoint: str, timeout_s: float) -> socket.socket:
    """Opens a connection to a ZooKeeper server at "host:port" or "tls://host:port".

    Raises:
        OSError: The connection failed.
    """
    settings = make_settings(endpoint, ("tcp", "tls"), timeout_s=timeout_s, **arguments([endpoint]))
    return open_socket(settings.endpoints[0], settings.tls, timeout_s)
