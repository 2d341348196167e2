"""Reads TLS settings and credentials for etcd from the environment.

The variables are those of etcdctl. ``ETCDCTL_CACERT``, ``ETCDCTL_CERT`` and ``ETCDCTL_KEY`` name
PEM files, which are used for endpoints that begin with "https://". ``ETCDCTL_USER`` is
"name:password". They are never stored in a trace. If authentication is enabled, etcd's gateway
accepts a client certificate only if it has no common name.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Any

from electionlab.client._gateway import Gateway
from electionlab.client._settings import make_settings

_FILE_VARIABLES = {
    "ca_file": "ETCDCTL_CACERT",
    "cert_file": "ETCDCTL_CERT",
    "key_file": "ETCDCTL_KEY",
}


def arguments(endpoints: Sequence[str]) -> dict[str, Any]:
    """The settings for TLS and for the login to these servers."""
    found = {}
    if any(endpoint.startswith("https://") for endpoint in endpoints):
        found = {argument: os.environ.get(name) for argument, name in _FILE_VARIABLES.items()}
    user, _, password = os.environ.get("ETCDCTL_USER", "").partition(":")
    return found | ({"user": user, "password": password} if user else {})


def gateway(endpoints: Sequence[str], timeout_s: float) -> Gateway:
    """A gateway to these servers. It keeps connections open, so the caller must close it."""
    return Gateway(
        make_settings(endpoints, ("http", "https"), timeout_s=timeout_s, **arguments(endpoints))
    )
