"""kazoo's own election recipe, for comparison with `ZooKeeperElection`.

`kazoo.recipe.election.Election` runs a function while it holds a `kazoo.recipe.lock.Lock`. This
module uses that lock directly. The lock handles the queue of numbered znodes, a lost reply to a
create, and a vanished predecessor. The user must supply the fencing token (here, the czxid of the
lock's znode). The user must also stop when the connection is SUSPENDED or the session is LOST,
because the lock still claims to be held.

Source: kazoo 2.11, kazoo.recipe.election and kazoo.recipe.lock.
"""

from __future__ import annotations

import contextlib
from typing import Any

from electionlab._util.optional import require

require("kazoo")

from kazoo.exceptions import ConnectionLoss, KazooException, SessionExpiredError
from kazoo.handlers.threading import KazooTimeoutError

from electionlab.real.recipes.zookeeper import SessionLostError, ZooKeeperElection


class KazooElection(ZooKeeperElection):
    """One client that competes for leadership through kazoo's lock.

    It inherits the session, the kazoo client and `leads` from `ZooKeeperElection`.
    """

    _lock: Any = None

    def campaign(self) -> int:
        """Waits until this contender holds the lock.

        Returns:
            Its fencing token.

        Raises:
            SessionLostError: The session ended while waiting.
        """
        self._wins = False
        try:
            self._start()
            # If an earlier campaign ended with a lost connection (SUSPENDED), its session may have
            # survived and may still hold the lock. Release that lock first, because it would block
            # the new attempt.
            if self._lock is not None:
                self._lock.release()
            self._lock = self.client.Lock(self.path, self.name)
            self._lock.acquire()
            stat = self.client.exists(f"{self.path}/{self._lock.node}")
        except (ConnectionLoss, SessionExpiredError, KazooTimeoutError):
            raise SessionLostError from None
        if stat is None:
            raise SessionLostError
        self.token = stat.czxid
        self._wins = True
        return self.token

    def resign(self) -> None:
        """Releases the lock, so that the next contender leads immediately."""
        self._wins = False
        with contextlib.suppress(KazooException):
            self._lock.release()
