"""kazoo's own election recipe, for comparison with `electionlab.client.ZooKeeperElection`.

`kazoo.recipe.election.Election` runs a function while it holds a `kazoo.recipe.lock.Lock`. This
module uses that lock directly. The lock handles the queue of numbered znodes, a lost reply to a
create, and a vanished predecessor. The user must supply the fencing token (here, the czxid of the
lock's znode). The user must also stop when the connection is SUSPENDED or the session is LOST,
because the lock still claims to be held.

Source: kazoo 2.11, kazoo.recipe.election and kazoo.recipe.lock.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from bench.servers.harness import zookeeper_auth
from bench.servers.recipes import Claim
from electionlab._util.optional import require


class KazooElection:
    """One contender that competes through kazoo's lock. Its methods raise kazoo's errors."""

    def __init__(self, endpoints: Sequence[str], path: str, *, name: str, ttl_s: float) -> None:
        require("kazoo")
        from kazoo.client import KazooClient
        from kazoo.security import CREATOR_ALL_ACL

        given = zookeeper_auth.arguments(endpoints)
        login = [("digest", f"{given['user']}:{given['password']}")] if "user" in given else None
        self.client: Any = KazooClient(
            [endpoint.removeprefix("tls://") for endpoint in endpoints],
            timeout=ttl_s,
            auth_data=login,
            default_acl=CREATOR_ALL_ACL if login else None,
            use_ssl="ca_file" in given,
            ca=given.get("ca_file"),
            certfile=given.get("cert_file"),
            keyfile=given.get("key_file"),
        )
        self.lock = self.client.Lock(path, name)
        self._claim = Claim()
        # A leader is connected when it is elected, so any change of state is a disconnection.
        self.client.add_listener(lambda state: self._claim.lost.set())

    def campaign(self) -> Claim:
        """Waits until this contender holds the lock."""
        if self.client.client_state == "CLOSED":
            self.client.start(timeout=30)
        # The session may have survived a lost connection, and its old lock would block this one.
        self.resign()
        self._acquire()
        self._claim = Claim()
        self._claim.token = self.client.get(f"{self.lock.path}/{self.lock.node}")[1].czxid
        return self._claim

    def _acquire(self) -> None:
        self.lock.acquire()

    def resign(self) -> None:
        """Releases the lock, so that the next contender leads immediately."""
        self._claim.lost.set()
        self.lock.release()

    def close(self) -> None:
        """Closes the session, which deletes its znode immediately."""
        self.client.stop()
        self.client.close()
