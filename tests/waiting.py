"""Waits for conditions that other threads or processes bring about."""

from __future__ import annotations

import time
from collections.abc import Callable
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
