"""Reads TLS settings for ZooKeeper from the environment.

``ZK_CACERT``, ``ZK_CERT`` and ``ZK_KEY`` name PEM files, which are used for endpoints that begin
with "tls://". They are never stored in a trace.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Sequence
from typing import Any

from electionlab.client._settings import make_settings, open_socket

_FILE_VARIABLES = {"ca_file": "ZK_CACERT", "cert_file": "ZK_CERT", "key_file": "ZK_KEY"}


def arguments(endpoints: Sequence[str]) -> dict[str, Any]:
    """The settings for TLS to these servers."""
    if not any(endpoint.startswith("tls://") for endpoint in endpoints):
        return {}
    return {argument: os.environ.get(name) for argument, name in _FILE_VARIABLES.items()}


def connect(endpoint: str, timeout_s: float) -> socket.socket:
    """Opens a connection to a ZooKeeper server at "host:port" or "tls://host:port".

    Raises:
        OSError: The connection failed.
    """
    settings = make_settings(endpoint, ("tcp", "tls"), timeout_s=timeout_s, **arguments([endpoint]))
    return open_socket(settings.endpoints[0], settings.tls, timeout_s)
