"""A client for etcd's v3 API, through the JSON gateway that every etcd server has.

This module imports only the standard library. It reads the same environment variables as etcdctl:
``ETCDCTL_CACERT``, ``ETCDCTL_CERT``, ``ETCDCTL_KEY`` and ``ETCDCTL_USER`` ("name:password"). They
are never stored in a trace. If authentication is enabled, the gateway accepts a client certificate
only if it has no common name.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import os
import ssl
from collections.abc import Iterator, Mapping, Sequence
from typing import Any


class GatewayError(ConnectionError):
    """An etcd request failed, because no server answered it or because a server refused it.

    The request may still have taken effect.
    """


class _TokenExpiredError(GatewayError):
    """The authentication token that etcd issued is no longer valid."""


def to_json(text: str) -> str:
    """Encodes a key or a value in base64, as the gateway requires."""
    return base64.b64encode(text.encode()).decode()


def from_json(text: str) -> str:
    """Decodes a key or a value from base64."""
    return base64.b64decode(text).decode()


def prefix_end(prefix: str) -> str:
    """The end of the key range that holds all keys with this ASCII prefix."""
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


class Gateway:
    """An etcd client that sends each request to the first endpoint that answers.

    Args:
        endpoints: "host:port", or "https://host:port" for TLS.
        timeout_s: How long to wait for an endpoint before trying the next.
    """

    def __init__(self, endpoints: Sequence[str], *, timeout_s: float = 5.0) -> None:
        if not endpoints:
            raise ValueError("endpoints=[]: must name at least one")
        self.endpoints = list(endpoints)
        self.timeout_s = timeout_s
        self._token = ""

    def _connect(self, endpoint: str, timeout_s: float | None) -> http.client.HTTPConnection:
        host = endpoint.split("://")[-1].rstrip("/")
        if not endpoint.startswith("https://"):
            return http.client.HTTPConnection(host, timeout=timeout_s)
        context = ssl.create_default_context(cafile=os.environ.get("ETCDCTL_CACERT"))
        if "ETCDCTL_CERT" in os.environ:
            context.load_cert_chain(os.environ["ETCDCTL_CERT"], os.environ.get("ETCDCTL_KEY"))
        return http.client.HTTPSConnection(host, timeout=timeout_s, context=context)

    def _headers(self) -> dict[str, str]:
        user, _, password = os.environ.get("ETCDCTL_USER", "").partition(":")
        if user and not self._token:
            # The authentication request below goes through `self.call`, which calls this method
            # again. Set the token to the placeholder "-" first, so that the nested call does not
            # start another authentication and recurse forever.
            self._token, token = "-", ""
            try:
                answer = self.call("auth/authenticate", {"name": user, "password": password})
                token = str(answer["token"])
            finally:
                # Replace the placeholder "-". If authentication failed, `token` is still empty, so
                # the next request tries to authenticate again.
                self._token = token
        return {"Authorization": self._token} if self._token not in ("", "-") else {}

    def call(
        self, path: str, body: Mapping[str, Any], *, timeout_s: float | None = None
    ) -> dict[str, Any]:
        """Sends one request to etcd and returns the reply.

        Args:
            path: Such as "kv/range".
            body: The request's fields.
            timeout_s: Overrides the gateway's timeout.

        Raises:
            GatewayError: No endpoint answered. A write may still have taken effect.
        """
        try:
            return self._call(path, body, timeout_s or self.timeout_s)
        except _TokenExpiredError:
            # etcd's authentication tokens expire after some minutes, so get a new one and retry.
            self._token = ""
            return self._call(path, body, timeout_s or self.timeout_s)

    def _call(self, path: str, body: Mapping[str, Any], timeout_s: float) -> dict[str, Any]:
        problem = ""
        for endpoint in list(self.endpoints):
            headers = self._headers()
            link = self._connect(endpoint, timeout_s)
            try:
                link.request("POST", f"/v3/{path}", json.dumps(body), headers)
                response = link.getresponse()
                body_text = response.read().decode(errors="replace")
                if response.status == 200:
                    answer: dict[str, Any] = json.loads(body_text)
                    return answer
                problem = f"{endpoint}: {response.status} {body_text.strip()[:300]}"
                if response.status == 401 and headers:
                    raise _TokenExpiredError(problem)
                if response.status in (400, 401, 403, 404):
                    # These statuses mean that the request itself is at fault, so do not send it to
                    # the other endpoints.
                    break
            except _TokenExpiredError:
                raise
            except (OSError, http.client.HTTPException, ValueError) as error:
                problem = f"{endpoint}: {str(error) or type(error).__name__}"
            finally:
                link.close()
            # Move the failed endpoint to the end of the list, so that the next call tries another
            # one first.
            self.endpoints.append(self.endpoints.pop(0))
        raise GatewayError(problem)

    @contextlib.contextmanager
    def watch(
        self, key: str, from_revision: int, *, idle_s: float
    ) -> Iterator[Iterator[dict[str, Any]]]:
        """Opens an etcd watch, and provides an iterator over the changes of one key.

        Args:
            key: The key to watch.
            from_revision: The first revision to report.
            idle_s: The iterator ends after this many seconds without a change.
        """
        request = {"create_request": {"key": to_json(key), "start_revision": str(from_revision)}}
        link = self._connect(self.endpoints[0], idle_s)
        try:
            link.request("POST", "/v3/watch", json.dumps(request), self._headers())
            yield self._events(link.getresponse())
        except (OSError, http.client.HTTPException) as error:
            self.endpoints.append(self.endpoints.pop(0))
            raise GatewayError(str(error) or type(error).__name__) from None
        finally:
            link.close()

    def _events(self, response: http.client.HTTPResponse) -> Iterator[dict[str, Any]]:
        while True:
            try:
                line = response.readline()
            except TimeoutError:
                return
            if not line:
                raise GatewayError("the watch has ended")
            answer = json.loads(line)
            result = answer.get("result", {})
            if "error" in answer or result.get("canceled"):
                raise GatewayError(f"the watch was cancelled: {answer}")
            yield from result.get("events", [])
