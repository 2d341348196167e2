"""Waits for conditions that other threads or processes bring about."""

from __future__ import annotations

import contextlib
import gc
import os
import re
import select
import signal
import threading
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

import pytest

import electionlab as el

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
def ctrl_c_raises() -> Iterator[None]:
    """Makes SIGINT raise KeyboardInterrupt, although a shell ignores it in the background."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


def interrupted(call: Callable[..., T], *args: object, **kwargs: object) -> T:
    """Makes a call that Ctrl-C must end, and returns its partial result."""
    with pytest.raises(KeyboardInterrupt, match="partial_result"):
        call(*args, **kwargs)
    partial: T = el.partial_result()
    return partial


@contextlib.contextmanager
def ctrl_c_after(cpu_s: float) -> Iterator[None]:
    """Raises SIGINT from a second thread, as Windows does at Ctrl-C.

    It waits for CPU time, so the process has done the same work however busy the machine is.
    """
    due, ended = time.process_time() + cpu_s, threading.Event()

    def press() -> None:
        while not ended.wait(0.01):
            if time.process_time() >= due:
                signal.raise_signal(signal.SIGINT)
                return

    with ctrl_c_raises():
        # Python discards a KeyboardInterrupt that strikes a callback of the garbage collector.
        gc.disable()
        thread = threading.Thread(target=press)
        thread.start()
        try:
            yield
        finally:
            gc.enable()
            ended.set()
            thread.join()
