"""A correct leader election with etcd's leases, written to be read from top to bottom.

Each contender keeps renewing a lease (its session), and attaches to it one key under a common
prefix. The keys form a queue, ordered by create revision. The owner of the first key leads, and
every other contender waits for the key before its own to be deleted. The create revision is the
fencing token, because a later leader always has a higher one.

Published snippets often miss these steps, which are marked below. (1) Put the key only if it is
absent, in one transaction. (2) Read the reply to each renewal. (3) Keep a local deadline, counted
from when the renewal was sent. (4) After waiting, check again, including your own key. (5) Resign,
so that nobody has to wait for the lease to expire.

Source: etcd 3.5, client/v3/concurrency (election.go, session.go); Kleppmann, How to do distributed
locking, 2016, for the token.
"""

from __future__ import annotations

import contextlib
import threading
import time
from typing import Any

from electionlab.real.harness.etcd_client import (
    Gateway,
    GatewayError,
    from_json,
    prefix_end,
    to_json,
)


class SessionLostError(Exception):
    """The client's etcd lease has expired, so the client must call `campaign` again."""


class EtcdElection:
    """One client that competes for leadership through etcd.

    Args:
        gateway: The servers.
        prefix: The common prefix of the election's keys, such as "/elections/backup/".
        name: The contender's value, by which others know it.
        ttl_s: The lease's time to live in s; servers may grant more.
    """

    def __init__(self, gateway: Gateway, prefix: str, name: str, ttl_s: int) -> None:
        self.gateway = gateway
        self.prefix = prefix
        self.name = name
        self.ttl_s = ttl_s
        self.granted_s = 0
        self.token = 0
        self._lease = ""
        self._key = ""
        self._deadline = 0.0
        self._wins = False
        self._renewing: threading.Event | None = None

    # --- checks before each step of the leader's work ---------------------------------------------

    @property
    def leads(self) -> bool:
        """Whether this contender may act as leader.

        If the process pauses, the answer may be stale by the time it is used. So each write must
        also carry the fencing token.
        """
        return self._wins and self.in_session

    @property
    def in_session(self) -> bool:
        """Whether the lease is still valid by this contender's own clock."""
        return time.monotonic() < self._deadline

    # --- the session ------------------------------------------------------------------------------

    def _open_session(self) -> None:
        sent = time.monotonic()
        answer = self.gateway.call("lease/grant", {"TTL": str(self.ttl_s)})
        self._lease, self.granted_s = answer["ID"], int(answer["TTL"])
        self._deadline = sent + self.granted_s
        self._renewing = threading.Event()
        arguments = (self._lease, self._renewing)
        threading.Thread(target=self._renew, args=arguments, daemon=True).start()

    def _renew(self, lease: str, stop: threading.Event) -> None:
        pause_s = self.granted_s / 3
        while not stop.wait(pause_s):
            sent = time.monotonic()
            left_s = self._deadline - sent
            if left_s <= 0:
                return
            try:
                answer = self.gateway.call(
                    "lease/keepalive", {"ID": lease}, timeout_s=min(left_s, self.granted_s / 3)
                )
            except GatewayError:
                # The renewal failed, so keep the old deadline and retry soon.
                pause_s = min(0.1, self.granted_s / 10)
                continue
            if stop.is_set():
                return
            granted_s = int(answer["result"].get("TTL", 0))
            # Check the TTL in the reply, because etcd reports success even when asked to renew an
            # expired lease (step 2 in the module docstring).
            if granted_s <= 0:
                self._deadline = 0.0
                return
            # Count the lease's TTL from when the renewal was sent (step 3 in the module docstring).
            # The servers count from when they received the renewal, so this client's deadline
            # passes before the lease really expires.
            self._deadline = sent + granted_s
            pause_s = granted_s / 3

    # --- the election -----------------------------------------------------------------------------

    def campaign(self) -> int:
        """Waits until this contender leads.

        Returns:
            Its fencing token.

        Raises:
            SessionLostError: The lease ended while waiting.
            GatewayError: No server answers.
        """
        self._wins = False
        if not self.in_session:
            self.abandon()
            self._open_session()
        self._key = f"{self.prefix}{int(self._lease):x}"
        put = {"key": to_json(self._key), "value": to_json(self.name), "lease": self._lease}
        # Put our key only if it is absent (step 1 in the module docstring). An earlier attempt may
        # have created the key already, and this contender should then keep its place in the queue
        # for leadership.
        answer = self.gateway.call(
            "kv/txn",
            {
                "compare": [self._created(0)],
                "success": [{"request_put": put}],
                "failure": [{"request_range": {"key": to_json(self._key)}}],
            },
        )
        if answer.get("succeeded"):
            self.token = int(answer["header"]["revision"])
        else:
            self.token = int(answer["responses"][0]["response_range"]["kvs"][0]["create_revision"])
        while (before := self._predecessor()) is not None:
            self._wait_for_deletion(*before)
        self._wins = True
        return self.token

    def _created(self, revision: int) -> dict[str, Any]:
        """Returns the etcd transaction condition "our key was created at ``revision``".

        With revision 0, the condition is that our key does not exist.
        """
        return {
            "key": to_json(self._key),
            "target": "CREATE",
            "result": "EQUAL",
            "create_revision": str(revision),
        }

    def _predecessor(self) -> tuple[str, int] | None:
        """Returns the key of the contender just ahead of this one, and etcd's current revision.

        Returns None if our key is first, which means that this contender has won.
        """
        if not self.in_session:
            raise SessionLostError
        query = {
            "key": to_json(self.prefix),
            "range_end": to_json(prefix_end(self.prefix)),
            "max_create_revision": str(self.token - 1),
            "sort_target": "CREATE",
            "sort_order": "DESCEND",
            "limit": "1",
        }
        answer = self.gateway.call(
            "kv/txn",
            {"compare": [self._created(self.token)], "success": [{"request_range": query}]},
        )
        # The transaction fails if our own key no longer exists. This contender has then dropped out
        # of the election (step 4 in the module docstring).
        if not answer.get("succeeded"):
            self._deadline = 0.0
            raise SessionLostError
        keys = answer["responses"][0]["response_range"].get("kvs", [])
        return (from_json(keys[0]["key"]), int(answer["header"]["revision"])) if keys else None

    def _wait_for_deletion(self, key: str, seen_at: int) -> None:
        idle_s = self.granted_s / 2
        with (
            # A failed watch is harmless, because the caller then reads the contenders' keys again.
            contextlib.suppress(GatewayError),
            self.gateway.watch(key, seen_at + 1, idle_s=idle_s) as events,
        ):
            for event in events:
                if event.get("type") == "DELETE":
                    return

    def resign(self) -> None:
        """Steps down by deleting our key, so that the next contender can lead immediately.

        This is step 5 in the module docstring.
        """
        self._wins = False
        with contextlib.suppress(GatewayError):
            delete = {"request_delete_range": {"key": to_json(self._key)}}
            body = {"compare": [self._created(self.token)], "success": [delete]}
            self.gateway.call("kv/txn", body)

    def abandon(self) -> None:
        """Stops renewing the lease, without revoking it."""
        self._wins = False
        self._deadline = 0.0
        if self._renewing is not None:
            self._renewing.set()

    def close(self) -> None:
        """Revokes the lease, which deletes its keys immediately."""
        lease, valid = self._lease, self.in_session
        self.abandon()
        if valid:
            with contextlib.suppress(GatewayError):
                self.gateway.call("lease/revoke", {"ID": lease})

    # --- writes that a former leader cannot make --------------------------------------------------

    def put_guarded(self, key: str, value: str) -> bool:
        """Writes a key to etcd, but only if this contender's own election key still exists.

        Returns:
            Whether it was put.

        Raises:
            GatewayError: No server answers.
        """
        put = {"key": to_json(key), "value": to_json(value)}
        body = {"compare": [self._created(self.token)], "success": [{"request_put": put}]}
        return bool(self.gateway.call("kv/txn", body).get("succeeded"))
