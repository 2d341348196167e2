"""Argument checks. Each raises a ValueError with the name, the value and what is allowed."""

from __future__ import annotations

import math
import os
import re
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any, TypeVar

from electionlab import _core

#: The latest moment of simulated time, as in the engine.
MAX_MS = 1e9

T = TypeVar("T")


def meant(given: Any, known: Iterable[object], must_be: str = "must be one of") -> str:
    """Lists the allowed names, after suggesting the closest match."""
    names = [str(each) for each in known]
    text = given if isinstance(given, str) and given.isprintable() else ""
    near = _core.closest(text, names)
    if near:
        must_be = f"did you mean {near!r}? {re.sub('^must', 'Must', must_be)}"
    return f"{must_be} {', '.join(names) or 'none'}"


def no_such(name: str, value: Any, known: Iterable[object], *, more: str = "") -> ValueError:
    """The error for a name that is none of those known."""
    return ValueError(f"{name}={value!r}: {meant(value, known)}{more}")


class Named(dict[str, T]):
    """A dictionary that lists the valid names when it is asked for an unknown one."""

    #: What a name stands for, as the message says it.
    kind = "name"

    def __missing__(self, name: Any) -> T:
        raise no_such(self.kind, name, self)


def whole_number(name: str, value: Any, low: int, high: int | None = None) -> int:
    """A whole number in a range as an int; NumPy's are taken too, truth values are not."""
    if type(value) is int and low <= value and (high is None or value <= high):
        return value  # nearly always, and at every event of a protocol in Python
    kind = type(value).__name__
    number = None
    if hasattr(type(value), "__index__") and not isinstance(value, bool) and kind != "bool":
        try:
            number = int(value.__index__())
        except TypeError:  # an array
            number = None
    if number is None or number < low or (high is not None and number > high):
        span = f"from {low} to {high}" if high is not None else f"of at least {low}"
        raise ValueError(f"{name}={value!r}: must be a whole number {span}")
    return number


def milliseconds(name: str, value: Any) -> float:
    """A finite number of milliseconds of at least 0 as a float."""
    if type(value) in (float, int) and 0 <= value <= MAX_MS:
        return float(value)
    number = math.nan
    if not isinstance(value, (bool, str, bytes)) and type(value).__name__ != "bool":
        try:
            number = float(value)
        except (TypeError, ValueError, OverflowError):
            number = math.nan
    if not 0.0 <= number < math.inf:
        raise ValueError(f"{name}={value!r}: must be a number of milliseconds of at least 0")
    return number


def above_zero(name: str, value: Any) -> float:
    """A finite number above 0 as a float."""
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not 0 < value < math.inf:
        raise ValueError(f"{name}={value!r}: must be a number above 0")
    return float(value)


def end_of_span(name: str, span_ms: Any, now_ms: float) -> float:
    """When a span that begins now ends; no run reaches beyond `MAX_MS`."""
    end = now_ms + milliseconds(name, span_ms)
    if end > MAX_MS:
        raise ValueError(
            f"{name}={span_ms!r}: must be a number of milliseconds from 0 to "
            f"{MAX_MS - now_ms:.16g}; the time is now {now_ms:.16g} ms, and no run goes beyond "
            f"{MAX_MS:g}"
        )
    return end


def path_of(name: str, value: Any) -> Path:
    """The path of a file."""
    if not isinstance(value, (str, os.PathLike)) or not isinstance(os.fspath(value), str):
        raise ValueError(f"{name}={value!r}: must be the path of a file")
    return Path(value)


def truth(name: str, value: Any) -> bool:
    """True or False, NumPy's too."""
    if not isinstance(value, bool) and type(value).__name__ != "bool":
        raise ValueError(f"{name}={value!r}: must be True or False")
    return bool(value)


def user_stacklevel() -> int:
    """The ``stacklevel`` with which a warning points to the code that uses this package."""
    frame, level = sys._getframe(1), 1
    while frame.f_back and frame.f_globals.get("__name__", "").partition(".")[0] == "electionlab":
        frame, level = frame.f_back, level + 1
    return level
