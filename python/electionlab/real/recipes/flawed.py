"""Faulty election code from published examples.

Each example can elect several leaders, or none.

The mistakes are deliberate. You can use these snippets in a `Contest` in place of the correct
recipes.

- `UnconditionalPut`: puts its name under one key, reads it back, and leads if the name is its own.
- `UnreadRenewal`: wins properly, then renews its lease and never reads what the renewal answers.
- `IgnoredVanishing`: ZooKeeper's recipe, but when the predecessor is gone already, it waits for an
  event that has already happened.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Sequence
from typing import Any

from electionlab.real.harness.etcd_client import (
    Gateway,
    GatewayError,
    from_json,
    prefix_end,
    to_json,
)


class _OneKey:
    """The base class of the flawed etcd elections, in which all contenders use a single key.

    It renews the lease in a thread, but ignores etcd's replies.
    """

    def __init__(self, gateway: Gateway, prefix: str, name: str, ttl_s: int) -> None:
        self.gateway, self.prefix, self.name, self.ttl_s = gateway, prefix, name, ttl_s
        self.key = to_json(prefix + "leader")
        self.token = 0
        self.leads = False

    def _renewed_lease(self) -> str:
        lease = str(self.gateway.call("lease/grant", {"TTL": str(self.ttl_s)})["ID"])
        threading.Thread(target=self._renew, args=(lease,), daemon=True).start()
        return lease

    def _renew(self, lease: str) -> None:
        while True:
            time.sleep(self.ttl_s / 3)
            with contextlib.suppress(GatewayError):
                self.gateway.call("lease/keepalive", {"ID": lease})

    def abandon(self) -> None:
        """Does nothing, because these flawed elections never stop renewing their lease."""

    def close(self) -> None:
        """Does nothing, because these flawed elections never revoke their lease."""


class UnconditionalPut(_OneKey):
    """A flawed etcd election that uses an unconditional put.

    Each contender writes its name to the same key, and leads if it then reads its own name. If two
    contenders' requests arrive in the order put, get, put, get, then both lead, because neither
    ever checks again.
    """

    def campaign(self) -> int:
        """Writes this contender's name to the election key, and waits to read that name back.

        The contender then considers itself leader.
        """
        key, lease = self.key, self._renewed_lease()
        body = {"key": key, "value": to_json(self.name), "lease": lease}
        self.gateway.call("kv/put", body)
        while True:
            kvs = self.gateway.call("kv/range", {"key": key}).get("kvs", [])
            if kvs and from_json(kvs[0]["value"]) == self.name:
                self.token = int(kvs[0]["create_revision"])
                self.leads = True
                return self.token
            time.sleep(0.1)

    def resign(self) -> None:
        """Stops acting as leader. The key stays, because its lease is still being renewed."""
        self.leads = False


class UnreadRenewal(_OneKey):
    """A flawed etcd election that acquires leadership correctly, but never notices losing it.

    The contender ignores the replies to its lease renewals, so it keeps leading after its lease has
    expired. etcd answers with status 200 even if the lease has expired, and only the missing TTL in
    the reply shows the expiry.
    """

    def campaign(self) -> int:
        """Tries to create the election key until it succeeds, and returns the fencing token."""
        key, lease = self.key, self._renewed_lease()
        absent = {"key": key, "target": "CREATE", "result": "EQUAL", "create_revision": "0"}
        put = {"request_put": {"key": key, "value": to_json(self.name), "lease": lease}}
        while True:
            answer = self.gateway.call("kv/txn", {"compare": [absent], "success": [put]})
            if answer.get("succeeded"):
                self.token = int(answer["header"]["revision"])
                self.leads = True
                return self.token
            time.sleep(0.1)

    def resign(self) -> None:
        """Stops acting as leader and deletes the election key."""
        self.leads = False
        self.gateway.call("kv/deleterange", {"key": self.key})


def ignored_vanishing(endpoints: Sequence[str], path: str, name: str, session_s: float) -> Any:
    """Returns a flawed ZooKeeper election that may wait for a znode that is already deleted.

    Each contender watches the znode just before its own. If that znode disappears between
    `get_children` and `exists`, the watch never fires and the contender waits forever. Once all
    earlier contenders are gone, there is no leader.
    """
    from electionlab.real.recipes.zookeeper import ZooKeeperElection, _number

    class IgnoredVanishing(ZooKeeperElection):
        def campaign(self) -> int:
            self.client.start(timeout=30)
            self.client.ensure_path(self.path)
            self._create()
            while True:
                names = sorted(self.client.get_children(self.path), key=_number)
                position = names.index(self._own)
                if position == 0:
                    self.token = self.client.exists(f"{self.path}/{self._own}").czxid
                    self._wins = True
                    return self.token
                self._changed.clear()
                # Sleep to provoke the bug. If the preceding znode is deleted during this sleep, the
                # watch below never fires. In real code, logging or a busy machine can cause the
                # same delay.
                time.sleep(0.5)
                self.client.exists(f"{self.path}/{names[position - 1]}", watch=self._on_event)
                self._changed.wait()

    return IgnoredVanishing(endpoints, path, name, session_s)


def keys_left(gateway: Gateway, prefix: str) -> list[str]:
    """Returns the etcd keys that start with ``prefix``."""
    body = {"key": to_json(prefix), "range_end": to_json(prefix_end(prefix)), "keys_only": True}
    return [from_json(kv["key"]) for kv in gateway.call("kv/range", body).get("kvs", [])]
