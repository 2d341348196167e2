"""The election's queue in etcd.

The keys are laid out as in etcd's Go package concurrency: the path, a slash, and the id of the
key's lease in hexadecimal. So this client and ``etcdctl elect`` can take part in the same election.
"""

from __future__ import annotations

import base64
import contextlib
import re
import secrets
import threading
from collections.abc import Callable

from ._election import Election
from ._errors import KeyGoneError, RefusedError, UnavailableError
from ._gateway import Gateway, Json, Watch, decode, encode
from ._service import Entry, Leader, Service, now_s
from ._settings import Settings
from ._waiting import Flag

#: etcd refuses leases that are longer than about 285 years. A year is plenty.
_MAX_TTL_S = 365 * 24 * 3600


class EtcdElection(Election):
    """One contender in an election on etcd 3.4 or newer.

    `Election` describes the arguments and the methods. An endpoint that begins with "https://" uses
    TLS. ``ttl_s`` must be a whole number, and etcd grants at least 1.5 of its election timeouts.
    The user needs permission to read and write the keys that begin with ``path`` and a slash.
    """

    _schemes = ("http", "https")

    def _open(self, on_change: Callable[[], None]) -> Service:
        return _EtcdService(self._settings, self.path, int(self.ttl_s), on_change)

    def _check_key(self, parameter: str, key: str) -> None:
        if not isinstance(key, str) or not key.strip("/") or not key.isprintable():
            raise ValueError(f"{parameter}={key!r}: must be a name such as '/jobs/backup'")

    def _check_ttl(self, ttl_s: float) -> float:
        if ttl_s != int(ttl_s) or ttl_s > _MAX_TTL_S:
            raise ValueError(f"ttl_s={ttl_s!r}: etcd needs a whole number from 1 to {_MAX_TTL_S}")
        return ttl_s


class _EtcdService(Service):
    def __init__(
        self, settings: Settings, path: str, ttl_s: int, on_change: Callable[[], None]
    ) -> None:
        self.gateway = Gateway(settings)
        self.path = path
        self.ttl_s = ttl_s
        # "0" is the character after "/".
        self.key_range = {"key": encode(f"{path}/"), "range_end": encode(f"{path}0")}
        self._on_change = on_change
        self._watch: Watch | None = None
        self._lock = threading.Lock()

    def entry(self, name: str, changed: Flag) -> Entry:
        return _EtcdEntry(self, name, changed)

    def key_of(self, lease: int) -> str:
        return f"{self.path}/{lease:x}"

    def queue(self, reply: Json) -> list[Json]:
        """Returns the contenders' keys in the reply to a range request, the oldest first.

        The range may also hold data, and the keys of elections with longer paths.
        """
        keys = reply.get("kvs", [])
        own = [k for k in keys if "lease" in k and decode(k["key"]) == self.key_of(int(k["lease"]))]
        return sorted(own, key=lambda key: int(key["create_revision"]))

    def leader(self, *, watch: bool = False) -> Leader | None:
        queue = self.queue(self.gateway.call("kv/range", self.key_range))
        with self._lock:
            if watch and self._watch is None:
                pattern = re.compile(re.escape(self.path) + "/-?[0-9a-f]+")
                self._watch = Watch(
                    self.gateway,
                    self.key_range,
                    idle_s=self.ttl_s,
                    is_relevant=lambda key: bool(pattern.fullmatch(key)),
                    on_change=self._on_change,
                )
        if not queue:
            return None
        return Leader(decode(queue[0].get("value", "")), int(queue[0]["create_revision"]))

    def get(self, key: str) -> bytes | None:
        keys = self.gateway.call("kv/range", {"key": encode(key)}).get("kvs")
        return base64.b64decode(keys[0].get("value", "")) if keys else None

    def close(self) -> None:
        self.gateway.close()
        with self._lock:
            if self._watch is not None:
                self._watch.close()


class _EtcdEntry(Entry):
    def __init__(self, service: _EtcdService, name: str, changed: Flag) -> None:
        self.ahead = []
        self._service = service
        self._name = name
        self._change_event = changed
        # The client chooses the id, so that it can revoke the lease even if it got no reply.
        self._lease = secrets.randbelow(2**63 - 1) + 1
        self._key = service.key_of(self._lease)
        self._watch: Watch | None = None

    def _call(self, path: str, body: Json) -> Json:
        try:
            return self._service.gateway.call(path, body)
        except RefusedError as error:
            # If the lease already exists, an earlier request has created it at an unknown time.
            if "lease not found" in str(error) or "lease already exists" in str(error):
                raise KeyGoneError from None
            raise

    def _is_queued(self) -> list[Json]:
        """The conditions that our key exists, and that no plain put has detached its lease."""
        return [
            {"key": encode(self._key), "target": "CREATE", "create_revision": self.token},
            {"key": encode(self._key), "target": "LEASE", "lease": str(self._lease)},
        ]

    def _record_renewal(self, sent_s: float, reply: Json) -> None:
        self.ttl_s = float(reply["TTL"])
        # etcd counts from when it received the request, which is later.
        self.valid_from_s = self.sent_s = sent_s
        self.renew_at_s = sent_s + self.ttl_s / 3

    def join(self) -> None:
        service = self._service
        if not self.ttl_s:
            sent_s = now_s()
            reply = self._call("lease/grant", {"ID": str(self._lease), "TTL": service.ttl_s})
            self._record_renewal(sent_s, reply)
        put = {"key": encode(self._key), "value": encode(self._name), "lease": str(self._lease)}
        read = {"request_range": service.key_range}
        body = {
            "compare": [{"key": encode(self._key), "target": "CREATE", "create_revision": 0}],
            "success": [{"request_put": put}, read],
            "failure": [read],
        }
        queue = service.queue(self._call("kv/txn", body)["responses"][-1]["response_range"])
        keys = [decode(key["key"]) for key in queue]
        if self._key not in keys:
            raise KeyGoneError
        position = keys.index(self._key)
        self.ahead, self.token = keys[:position], int(queue[position]["create_revision"])
        self._watch = Watch(
            service.gateway,
            {**service.key_range, "filters": ["NOPUT"]},
            idle_s=self.ttl_s,
            is_relevant=lambda key: key in (self._key, *self.ahead[-1:]),
            on_change=self._change_event.set,
        )

    def refresh(self) -> None:
        self._refresh()

    def _refresh(self) -> Json:
        while True:
            key = self.ahead[-1] if self.ahead else self._key
            read = {"request_range": {"key": encode(key)}}
            reply = self._call("kv/txn", {"compare": self._is_queued(), "success": [read]})
            if not reply.get("succeeded"):
                raise KeyGoneError
            if not self._service.queue(reply["responses"][0]["response_range"]):
                self.ahead = self.ahead[:-1]
                if self.ahead:
                    continue
            return reply

    def renew(self) -> None:
        sent_s = now_s()
        reply = self._call("lease/keepalive", {"ID": str(self._lease)})
        # etcd reports success for an expired lease too, and only leaves out the TTL.
        if int(reply.get("TTL", 0)) <= 0:
            raise KeyGoneError
        # etcd's leader renews a lease without asking the other members, so it may have been deposed
        # already. A linearizable read in the same term shows that it was not.
        if self._refresh()["header"]["raft_term"] != reply["header"]["raft_term"]:
            raise UnavailableError("etcd changed its own leader during the renewal")
        self._record_renewal(sent_s, reply)

    def put(self, key: str, value: bytes) -> bool:
        old = self._call("kv/range", {"key": encode(key)}).get("kvs", [{"mod_revision": 0}])[0]
        unchanged = {"key": encode(key), "target": "MOD", "mod_revision": old["mod_revision"]}
        body = {
            "compare": [*self._is_queued(), unchanged],
            "success": [{"request_put": {"key": encode(key), "value": encode(value)}}],
        }
        if self._call("kv/txn", body).get("succeeded"):
            return True
        self._refresh()
        return False

    def leave(self) -> None:
        with contextlib.suppress(KeyGoneError):
            self._call("lease/revoke", {"ID": str(self._lease)})

    def close(self) -> None:
        if self._watch is not None:
            self._watch.close()
