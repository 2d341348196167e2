"""Waits for conditions that other threads or processes bring about."""

from __future__ import annotations

import contextlib
import os
import re
import select
import signal
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

T = TypeVar("T")

#: Only a failing test waits this long, so it is far more than even an overloaded machine needs.
DEADLINE_S = 120.0


def wait_until(condition: Callable[[], T | None], description: str) -> T:
    """Polls a condition, and returns its first true value. The test fails after `DEADLINE_S`."""
    deadline = time.monotonic() + DEADLINE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting until {description}"
        time.sleep(0.02)
    return result


def read_until(descriptor: int, pattern: str) -> None:
    """Reads from a pipe until its output matches a regular expression."""
    deadline, output = time.monotonic() + DEADLINE_S, b""
    while not re.search(pattern.encode(), output):
        readable, _, _ = select.select([descriptor], [], [], max(0, deadline - time.monotonic()))
        more = os.read(descriptor, 4096) if readable else b""
        assert more, f"the output does not match {pattern!r}: {output!r}"
        output += more


@contextlib.contextmanager
def interrupted_by(number: int, after_cpu_s: float = 0) -> Iterator[None]:
    """Makes a signal raise KeyboardInterrupt, as Ctrl-C does.

    If ``after_cpu_s`` is given, SIGPROF arrives after that much CPU time. The process has then done
    the same amount of work however busy the machine is.
    """
    before = signal.signal(number, signal.default_int_handler)
    signal.setitimer(signal.ITIMER_PROF, after_cpu_s)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(number, before)
