"""Faulty election code from published examples, as contenders for a `Trial`.

The mistakes are deliberate, and mistakes.py provokes each of them. For a real service, use
`electionlab.client`.
"""

from __future__ import annotations

import contextlib
import dataclasses
import threading
from collections.abc import Iterator

from bench.servers.harness import etcd_client
from electionlab.client import ElectionError
from electionlab.client._gateway import decode, encode


class ClosedError(Exception):
    """The contender was closed while it waited."""


@dataclasses.dataclass
class Claim:
    """A contender's belief that it leads. It stands in for the client's `Leadership`."""

    token: int
    lost: threading.Event
    reason: str = "resigned"


class _Recipe:
    """A contender that leads from when `_win` returns its token until it is closed."""

    def __init__(self, endpoints: list[str], path: str, name: str, ttl_s: int, **_: object) -> None:
        self.endpoints, self.path, self.name, self.ttl_s = endpoints, path, name, ttl_s
        self.closed = threading.Event()

    def _win(self) -> int:
        raise NotImplementedError

    @contextlib.contextmanager
    def lead(self, _timeout_s: None = None) -> Iterator[Claim]:
        yield Claim(self._win(), self.closed)


class _OneKey(_Recipe):
    """An election on etcd in which all contenders use the same key. It ignores renewal replies."""

    def connect(self) -> None:
        self.gateway = etcd_client.gateway(self.endpoints, 30)
        self.lease = str(self.gateway.call("lease/grant", {"TTL": self.ttl_s})["ID"])
        self.key = encode(f"{self.path}/leader")
        self.put_request = {"key": self.key, "value": encode(self.name), "lease": self.lease}
        threading.Thread(target=self._keep_renewing, daemon=True).start()

    def _keep_renewing(self) -> None:
        while not self.closed.wait(self.ttl_s / 3):
            with contextlib.suppress(ElectionError):
                self.gateway.call("lease/keepalive", {"ID": self.lease})

    def _wait_before_retry(self) -> None:
        if self.closed.wait(0.1):
            raise ClosedError

    def close(self) -> None:
        self.closed.set()
        with contextlib.suppress(ElectionError):  # the lease may have expired
            self.gateway.call("lease/revoke", {"ID": self.lease})
        self.gateway.close()


class UnconditionalPut(_OneKey):
    """Writes its name to the key, and leads if it then reads its own name.

    If two contenders' requests arrive in the order put, get, put, get, then both lead, because
    neither ever checks again.
    """

    def _win(self) -> int:
        self.gateway.call("kv/put", self.put_request)
        while True:
            kvs = self.gateway.call("kv/range", {"key": self.key}).get("kvs", [])
            if kvs and decode(kvs[0]["value"]) == self.name:
                return int(kvs[0]["mod_revision"])
            self._wait_before_retry()


class UnreadRenewal(_OneKey):
    """Wins correctly, but keeps leading after its lease has expired.

    etcd answers a renewal with status 200 even if the lease has expired. Only the missing TTL in
    the reply shows the expiry, and this contender does not read the reply.
    """

    def _win(self) -> int:
        absent = {"key": self.key, "target": "CREATE", "create_revision": 0}
        body = {"compare": [absent], "success": [{"request_put": self.put_request}]}
        while not (answer := self.gateway.call("kv/txn", body)).get("succeeded"):
            self._wait_before_retry()
        return int(answer["header"]["revision"])


class IgnoredVanishing(_Recipe):
    """ZooKeeper's recipe, except that it ignores the result of `exists`.

    Each contender watches the znode just before its own. If that znode disappears between
    `get_children` and `exists`, the watch never fires and the contender waits forever.
    """

    def connect(self) -> None:
        from kazoo.client import KazooClient

        self.client = KazooClient(self.endpoints, timeout=self.ttl_s)
        self.client.start(timeout=30)
        self.changed = threading.Event()

    def _win(self) -> int:
        client, path = self.client, self.path
        client.ensure_path(path)
        own = client.create(f"{path}/n_", self.name.encode(), ephemeral=True, sequence=True)
        own_name = own.rpartition("/")[2]
        while position := (names := sorted(client.get_children(path))).index(own_name):
            client.exists(f"{path}/{names[position - 1]}", watch=lambda _: self.changed.set())
            self.changed.wait()
            self.changed.clear()
            if self.closed.is_set():
                raise ClosedError
        return client.get(own)[1].czxid

    def close(self) -> None:
        self.closed.set()
        self.changed.set()
        self.client.stop()
        self.client.close()
