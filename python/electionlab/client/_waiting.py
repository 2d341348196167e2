"""Waiting that is safe beside signal handlers and forks, in a thread or in an asyncio task."""

from __future__ import annotations

import contextlib
import inspect
import math
import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from types import FrameType

from ._service import now_s

#: No single wait is longer than this, because the system's timers stop while the machine sleeps,
#: and because Windows delivers Ctrl-C only between waits.
SLICE_S = 0.1


class Flag:
    """An event that a signal handler may set.

    `threading.Event.set` takes a lock, which the interrupted code may hold, or a thread that a
    forked child does not have. Here each waiter has a lock of its own, and `set` only releases it.
    """

    def __init__(self) -> None:
        self._is_set = False
        self._listeners: set[Callable[[], object]] = set()

    def is_set(self) -> bool:
        """Returns whether the flag is set."""
        return self._is_set

    def set(self) -> None:
        """Sets the flag, and wakes all waiters. It never blocks."""
        self._is_set = True
        for wake in self._listeners.copy():
            # The lock may be released already, or the event loop closed.
            with contextlib.suppress(RuntimeError):
                wake()

    def clear(self) -> None:
        """Resets the flag. Only its one waiter may do this."""
        self._is_set = False

    @contextlib.contextmanager
    def calling(self, wake: Callable[[], object]) -> Iterator[None]:
        """Makes `set` call a function, which must not block."""
        self._listeners.add(wake)
        try:
            yield
        finally:
            self._listeners.discard(wake)

    def _slices(self, until_s: float) -> Iterator[float]:
        pid = os.getpid()
        while not self._is_set and (left_s := until_s - now_s()) > 0:
            yield min(left_s, SLICE_S)
            if os.getpid() != pid:
                return  # The thread that would set the flag has stayed in the parent.

    def wait(self, timeout_s: float = math.inf) -> bool:
        """Waits for the flag, the timeout or a fork, and returns whether the flag is set."""
        lock = threading.Lock()
        lock.acquire()
        with self.calling(lock.release):
            for slice_s in self._slices(now_s() + timeout_s):
                lock.acquire(timeout=slice_s)
        return self._is_set

    async def wait_async(self, timeout_s: float) -> None:
        """Like `wait`, but it lets the event loop run, and needs no thread."""
        import asyncio

        loop = asyncio.get_running_loop()
        woken = loop.create_future()
        with self.calling(lambda: loop.call_soon_threadsafe(woken.cancel)):
            for slice_s in self._slices(now_s() + timeout_s):
                await asyncio.wait([woken], timeout=slice_s)


#: An operation that yields each flag that it waits for, with a timeout in seconds. So the same code
#: serves ``with`` and ``async with``.
Waits = Iterable[tuple[Flag, float]]


def run(waits: Waits) -> None:
    """Runs an operation in this thread."""
    for flag, timeout_s in waits:
        flag.wait(timeout_s)


async def run_async(waits: Waits) -> None:
    """Runs an operation in this task."""
    for flag, timeout_s in waits:
        await flag.wait_async(timeout_s)


def in_signal_handler() -> bool:
    """Whether a signal handler is among the callers.

    A handler must not wait for another thread, which may need a lock that the interrupted code
    holds, such as that of the log. Python does not tell whether a handler runs, but it passes the
    interrupted frame to it. A handler that has deleted this argument is missed, so the waits that
    depend on this function also have a timeout.
    """
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and (caller := frame.f_back) is not None:
        names, rest, _, values = inspect.getargvalues(frame)
        more = values.get(rest or "")
        arguments = [*map(values.get, names), *(more if type(more) is tuple else ())]
        if any(argument is caller for argument in arguments):
            return True
        frame = caller
    return False
