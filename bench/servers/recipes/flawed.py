"""Faulty election code from published examples.

Each example can elect several leaders, or none. The mistakes are deliberate, so that a `Contest`
can show their effects. For a real service, use `electionlab.client`.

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

from bench.servers.harness import etcd_client
from bench.servers.recipes import Claim
from bench.servers.recipes.kazoo_builtin import KazooElection
from electionlab.client import ElectionError
from electionlab.client._gateway import decode, encode


class _OneKey:
    """The base class of the flawed etcd elections, in which all contenders use a single key.

    It renews its lease in a thread, but ignores etcd's replies.
    """

    def __init__(self, endpoints: Sequence[str], path: str, *, name: str, ttl_s: float) -> None:
        self.gateway = etcd_client.gateway(endpoints, max(0.5, ttl_s / 3))
        self.name, self.ttl_s = name, int(ttl_s)
        self.key = encode(f"{path}/leader")

    def _put_request(self) -> dict[str, str]:
        """Starts a lease, and returns the request that puts this contender's name on it."""
        lease = str(self.gateway.call("lease/grant", {"TTL": self.ttl_s})["ID"])
        threading.Thread(target=self._renew, args=(lease,), daemon=True).start()
        return {"key": self.key, "value": encode(self.name), "lease": lease}

    def _renew(self, lease: str) -> None:
        while True:
            time.sleep(self.ttl_s / 3)
            with contextlib.suppress(ElectionError):
                self.gateway.call("lease/keepalive", {"ID": lease})

    def resign(self) -> None:
        """Deletes the election's key, if it holds this contender's name."""
        own = {"key": self.key, "target": "VALUE", "value": encode(self.name)}
        delete = {"request_delete_range": {"key": self.key}}
        self.gateway.call("kv/txn", {"compare": [own], "success": [delete]})

    def close(self) -> None:
        """Closes the connections, and leaves the lease to expire."""
        self.gateway.close()


class UnconditionalPut(_OneKey):
    """A flawed etcd election that uses an unconditional put.

    Each contender writes its name to the same key, and leads if it then reads its own name. If two
    contenders' requests arrive in the order put, get, put, get, then both lead, because neither
    ever checks again.
    """

    def campaign(self) -> Claim:
        """Writes this contender's name to the election key, and waits to read that name back."""
        self.gateway.call("kv/put", self._put_request())
        while True:
            kvs = self.gateway.call("kv/range", {"key": self.key}).get("kvs", [])
            if kvs and decode(kvs[0]["value"]) == self.name:
                return Claim(int(kvs[0]["create_revision"]))
            time.sleep(0.1)


class UnreadRenewal(_OneKey):
    """A flawed etcd election that acquires leadership correctly, but never notices losing it.

    The contender ignores the replies to its lease renewals, so it keeps leading after its lease has
    expired. etcd answers with status 200 even if the lease has expired, and only the missing TTL in
    the reply shows the expiry.
    """

    def campaign(self) -> Claim:
        """Tries to create the election key until it succeeds."""
        absent = {"key": self.key, "target": "CREATE", "create_revision": 0}
        body = {"compare": [absent], "success": [{"request_put": self._put_request()}]}
        while not (answer := self.gateway.call("kv/txn", body)).get("succeeded"):
            time.sleep(0.1)
        return Claim(int(answer["header"]["revision"]))


class IgnoredVanishing(KazooElection):
    """A flawed ZooKeeper election that may wait for a znode that is already deleted.

    Each contender watches the znode just before its own. If that znode disappears between
    `get_children` and `exists`, the watch never fires and the contender waits forever. Once all
    earlier contenders are gone, there is no leader.
    """

    def _acquire(self) -> None:
        client, path, changed = self.client, self.lock.path, threading.Event()
        own = client.create(f"{path}/n_", ephemeral=True, sequence=True, makepath=True)
        # kazoo's lock only remembers the znode here, so that `resign` deletes it.
        self.lock.node, self.lock.is_acquired = own.rpartition("/")[2], True
        while position := (names := sorted(client.get_children(path))).index(self.lock.node):
            changed.clear()
            # Sleep to provoke the bug. If the preceding znode is deleted during this sleep, the
            # watch below never fires. In real code, logging or a busy machine can cause the same
            # delay.
            time.sleep(0.5)
            client.exists(f"{path}/{names[position - 1]}", watch=lambda event: changed.set())
            changed.wait()
