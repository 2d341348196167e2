"""What the election needs from etcd or ZooKeeper, and how it retries when they fail.

Each method of `Service` and `Entry` makes one attempt. If it raises `UnavailableError`, its
requests may or may not have taken effect, and it is safe to call it again.
"""

from __future__ import annotations

import abc
import logging
import math
import os
import random
import time
from typing import TYPE_CHECKING, NamedTuple

from ._errors import ElectionError
from ._fork import stay_in

if TYPE_CHECKING:
    from ._waiting import Flag

log = logging.getLogger("electionlab.client")

#: The id of a clock that counts sleep. `time.monotonic` does not on Linux and macOS.
CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC_RAW", None))


def now_s() -> float:
    """Reads a monotonic clock that also runs while the machine sleeps, as the lease does."""
    return time.monotonic() if CLOCK is None else time.clock_gettime(CLOCK)


class Leader(NamedTuple):
    """The contender that leads according to the servers.

    Attributes:
        name: The name that it gave.
        token: Its fencing token, or 0 for a contender of another library on ZooKeeper.
    """

    name: str
    token: int


class Entry(abc.ABC):
    """One contender's place in the queue: a key, and the lease or session that keeps it alive.

    The queue is ordered by the time at which the keys were created, so no key can ever be added
    ahead of this one. A key that has been first therefore stays first for as long as it exists.

    An entry sets the event ``changed`` when `refresh` may have news. Its methods raise
    `KeyGoneError` if the key no longer exists.
    """

    #: The create revision or czxid of the key. It is 0 until `join` has succeeded.
    token = 0
    #: The keys ahead of this one that may still exist, the oldest first.
    ahead: list[str]
    #: The keys of contenders of other libraries that ignore the queue, and so may lead at any time.
    rivals: tuple[str, ...] = ()
    #: The TTL that the servers granted.
    ttl_s = 0.0
    #: The servers keep the key for at least one TTL from this time on the clock `now_s`.
    valid_from_s = 0.0
    #: When the last confirmed renewal was sent.
    sent_s = 0.0
    #: When `renew` should be called next.
    renew_at_s = 0.0

    @abc.abstractmethod
    def join(self) -> None:
        """Creates the key, and reads which keys are ahead of it."""

    @abc.abstractmethod
    def refresh(self) -> None:
        """Removes deleted keys from the end of `ahead`, and confirms that this key exists."""

    @abc.abstractmethod
    def renew(self) -> None:
        """Renews the lease or session, and confirms this with a majority of the servers."""

    @abc.abstractmethod
    def put(self, key: str, value: bytes) -> bool:
        """Writes a value in a transaction that requires this entry's key to exist.

        The transaction also requires ``key`` to be unchanged since it was read just before. So an
        attempt that timed out and arrives late cannot overwrite a later write. Returns False if
        ``key`` was changed.
        """

    @abc.abstractmethod
    def leave(self) -> None:
        """Deletes the key, if it exists."""

    @abc.abstractmethod
    def close(self) -> None:
        """Stops all threads and connections, so that the servers let a remaining key expire."""


class Service(abc.ABC):
    """A connection to the servers, for one election. Several threads may use it at once."""

    @abc.abstractmethod
    def entry(self, name: str, changed: Flag) -> Entry:
        """Returns a new entry, which has not yet joined the queue."""

    @abc.abstractmethod
    def leader(self, *, watch: bool = False) -> Leader | None:
        """Reads the first entry. With ``watch``, the service reports the next change."""

    @abc.abstractmethod
    def get(self, key: str) -> bytes | None:
        """Reads the latest value of a key."""

    @abc.abstractmethod
    def close(self) -> None:
        """Stops all threads and connections."""


class Backoff:
    """Chooses the pauses between the attempts of one activity, and logs its failures."""

    #: A long outage is logged as a warning only this often, so that it does not flood the log.
    _WARN_EVERY_S = 30.0

    def __init__(self, activity: str, timeout_s: float) -> None:
        self.failures = 0
        self._activity = activity
        self._pid = os.getpid()
        self._max_pause_s = min(1.0, timeout_s / 2)
        self._warn_at_s = -math.inf

    def failed(self, error: ElectionError) -> float:
        """Logs a failed attempt, and returns the pause before the next one in seconds."""
        stay_in(self._pid)
        level, now = logging.DEBUG, now_s()
        if now >= self._warn_at_s:
            level, self._warn_at_s = logging.WARNING, now + self._WARN_EVERY_S
        log.log(level, "%s failed and is being retried: %s", self._activity, str(error))
        self.failures += 1
        pause_s = min(self._max_pause_s, 0.01 * 2.0 ** min(self.failures, 10))
        # The jitter keeps the contenders from returning all at once. The global generator is not
        # used, because the application may have seeded it.
        return pause_s * random.SystemRandom().uniform(0.5, 1)

    def succeeded(self) -> None:
        """Logs the end of an outage, if there was one."""
        if self.failures:
            log.info("%s succeeded at attempt %d", self._activity, self.failures + 1)
        self.failures, self._warn_at_s = 0, -math.inf


class LongWait:
    """Chooses when to log a wait: after 5 s, and whenever it has lasted twice as long."""

    def __init__(self) -> None:
        self._began_s = math.inf
        self._next_s = 5.0

    def due_s(self) -> float:
        """Returns the seconds since the first call if a line is due, and otherwise 0."""
        self._began_s = min(self._began_s, now_s())
        if (waited_s := now_s() - self._began_s) < self._next_s:
            return 0
        self._next_s = 2 * waited_s
        return waited_s
