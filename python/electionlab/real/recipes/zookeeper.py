"""A correct ZooKeeper election with kazoo, written to be read from top to bottom.

Each contender creates a numbered ephemeral znode. The one with the lowest number leads, and each of
the others watches the znode just before its own. The fencing token is the znode's czxid, the
transaction that created it.

Published snippets often miss these points, which are marked below. (1) A create can succeed even if
its reply is lost. (2) Sort by number, not by name. (3) If `exists` returns nothing, the predecessor
has just disappeared, so check again. (4) Stop acting when SUSPENDED, because another contender may
already lead. (5) Your own znode may be gone. (6) Resign by deleting it.

kazoo has its own recipe, shown in kazoo_builtin.py. Use that if you do not need a token.

Source: ZooKeeper Recipes and Solutions, Leader Election and Locks; kazoo 2.11.
"""

from __future__ import annotations

import contextlib
import threading
import uuid
from collections.abc import Sequence
from typing import Any

from electionlab._util.optional import require

require("kazoo")

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss, KazooException, NoNodeError, SessionExpiredError
from kazoo.handlers.threading import KazooTimeoutError

from electionlab.real.harness.zookeeper_auth import kazoo_arguments


class SessionLostError(Exception):
    """The ZooKeeper session has expired, so the client must call `campaign` again."""


class ZooKeeperElection:
    """One client that competes for leadership through ZooKeeper.

    Args:
        endpoints: The servers, "host:port" each, or "tls://host:port".
        path: The election's znode, such as "/elections/backup".
        name: The contender's value, by which others know it.
        session_s: The session timeout it asks for; servers grant 2 to 20 ticks.
    """

    def __init__(self, endpoints: Sequence[str], path: str, name: str, session_s: float) -> None:
        self.path = path
        self.name = name
        self.token = 0
        self._own = ""
        self._wins = False
        self._changed = threading.Event()
        self.client: Any = KazooClient(timeout=session_s, **kazoo_arguments(endpoints))
        self.client.add_listener(self._on_state)
        self._started = False

    # --- checks before each step of the leader's work ---------------------------------------------

    @property
    def leads(self) -> bool:
        """Whether this contender may act as leader.

        If the process pauses, the answer may be stale by the time it is used. So each write must
        also carry the fencing token.
        """
        # A disconnected client must not act as leader, because another contender may already lead
        # (point 4 in the module docstring).
        return self._wins and self.client.state == KazooState.CONNECTED

    def _on_state(self, state: str) -> None:
        if state == KazooState.LOST:
            self._wins = False
            self._own = ""
        self._changed.set()

    # --- the election -----------------------------------------------------------------------------

    def campaign(self) -> int:
        """Waits until this contender leads.

        Returns:
            Its fencing token.

        Raises:
            SessionLostError: The session ended while waiting.
        """
        self._wins = False
        try:
            self._start()
            self.client.ensure_path(self.path)
            if not self._own:
                self._create()
            while True:
                self._changed.clear()
                # Sort the znodes by sequence number and not by name, because each name starts with
                # a random prefix (point 2 in the module docstring).
                names = sorted(self.client.get_children(self.path), key=_number)
                # If our own znode is gone, this contender has dropped out of the election (point 5
                # in the module docstring).
                if self._own not in names:
                    self._own = ""
                    raise SessionLostError
                position = names.index(self._own)
                if position == 0:
                    break
                before = f"{self.path}/{names[position - 1]}"
                if self.client.exists(before, watch=self._on_event) is None:
                    # The znode before ours was deleted before we could watch it, so list the znodes
                    # again (point 3 in the module docstring).
                    continue
                self._changed.wait()
                self._wait_connected()
            stat = self.client.exists(f"{self.path}/{self._own}")
        except (ConnectionLoss, SessionExpiredError, KazooTimeoutError):
            raise SessionLostError from None
        if stat is None:
            raise SessionLostError
        self.token = stat.czxid
        self._wins = True
        return self.token

    def _start(self) -> None:
        if not self._started:
            self.client.start(timeout=30)
            self._started = True

    def _create(self) -> None:
        mark = uuid.uuid4().hex
        try:
            created = self.client.create(
                f"{self.path}/{mark}-n_", self.name.encode(), ephemeral=True, sequence=True
            )
            self._own = created.rsplit("/", 1)[1]
        except ConnectionLoss:
            # The server may have created our znode before the connection was lost, so look for a
            # znode with our unique prefix (point 1 in the module docstring).
            self._wait_connected()
            mine = [n for n in self.client.get_children(self.path) if n.startswith(mark)]
            if not mine:
                raise
            self._own = mine[0]

    def _on_event(self, event: object) -> None:
        self._changed.set()

    def _wait_connected(self) -> None:
        while self.client.state != KazooState.CONNECTED:
            if not self._own and self.client.state == KazooState.LOST:
                raise SessionLostError
            self._changed.clear()
            self._changed.wait(0.1)

    def resign(self) -> None:
        """Steps down by deleting our znode, so that the next contender can lead immediately.

        This is point 6 in the module docstring.
        """
        self._wins = False
        own, self._own = self._own, ""
        with contextlib.suppress(NoNodeError, ConnectionLoss, SessionExpiredError):
            self.client.delete(f"{self.path}/{own}")

    def abandon(self) -> None:
        """Does nothing, because `_on_state` already resets this object when a session is lost."""

    def close(self) -> None:
        """Closes the session, which deletes its znode immediately."""
        self._wins = False
        with contextlib.suppress(KazooException, KazooTimeoutError):
            self.client.stop()
            self.client.close()


def _number(name: str) -> int:
    return int(name[-10:])
