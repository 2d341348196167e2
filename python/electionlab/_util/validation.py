"""Functions that validate arguments.

For an invalid argument, each raises a ValueError that gives the argument's name, its value and the
allowed values.
"""

from __future__ import annotations

import math
import os
import re
import sys
import warnings
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from electionlab import _core
from electionlab._util.attributes import no_attribute
from electionlab._util.text import aligned, significant

#: The largest simulated time, in ms. The engine has the same limit.
MAX_MS = 1e9

T = TypeVar("T")

# The modules whose functions only pass a call on.
_WRAPPERS = ("electionlab._util.call_errors", "electionlab.cluster.action_methods")


class UsageWarning(UserWarning):
    """Warns that a valid call probably does not do what was meant, such as one without effect.

    To silence it, use ``warnings.simplefilter("ignore", electionlab.types.UsageWarning)``.
    """


def meant(given: Any, known: Iterable[object], must_be: str = "must be one of") -> str:
    """Returns the part of an error message that suggests a similar name and lists the valid ones.

    An example is "did you mean 'a'? Must be one of a, b".
    """
    names = [str(each) for each in known]
    text = given if isinstance(given, str) and given.isprintable() else ""
    near = _core.closest(text, names)
    if near:
        must_be = f"did you mean {near!r}? {re.sub('^must', 'Must', must_be)}"
    return f"{must_be} {', '.join(names) or 'none'}"


def add_note(error: Exception, note: str) -> None:
    """Adds a line to what the traceback says about an error, and keeps the error's type."""
    if sys.version_info >= (3, 11):
        error.add_note(note)
    else:
        error.args = (f"{error}\n{note}", *error.args[1:])


def no_such(name: str, value: Any, known: Iterable[object], *, more: str = "") -> ValueError:
    """Builds the ValueError for an unknown name, with a suggestion and the valid names."""
    return ValueError(f"{name}={value!r}: {meant(value, known)}{more}")


class Named(dict[str, T]):
    """A dict that reports an unknown key with a ValueError, which lists the valid keys.

    The entries can also be read as attributes. ``print`` shows one on each line.
    """

    #: What the error message calls a key, for example "preset" or "metric".
    kind = "name"

    def __missing__(self, name: Any) -> T:
        raise no_such(self.kind, name, self)

    def _summary(self, entry: T) -> str:
        return str(getattr(entry, "title", entry))

    def __str__(self) -> str:
        return aligned((name, self._summary(entry)) for name, entry in self.items())

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> T:
            if name in self:
                return self[name]
            raise no_attribute(type(self).__name__.lstrip("_"), name, self)


def whole_number(name: str, value: Any, low: int, high: int | None = None) -> int:
    """Validates an integer from ``low`` to ``high``. Accepts NumPy integers, but not booleans."""
    if type(value) is int and low <= value and (high is None or value <= high):
        # This is a fast path for a plain int. Speed matters because protocols written in Python
        # call this function for every simulated event.
        return value
    kind = type(value).__name__
    number = None
    if hasattr(type(value), "__index__") and not isinstance(value, bool) and kind != "bool":
        try:
            number = int(value.__index__())
        except TypeError:
            # A NumPy array has `__index__` too, but calling it fails unless the array is a single
            # integer.
            number = None
    if number is None or number < low or (high is not None and number > high):
        span = f"from {low} to {high}" if high is not None else f"of at least {low}"
        raise ValueError(f"{name}={value!r}: must be a whole number {span}")
    return number


def is_real(value: Any) -> bool:
    """Whether a value is one real number, of Python or of NumPy. A boolean is not."""
    if hasattr(value, "dtype"):
        return getattr(value.dtype, "kind", None) in ("i", "u", "f") and value.ndim == 0
    return hasattr(type(value), "__float__") and not isinstance(value, bool)


def real_number(
    name: str,
    value: Any,
    *,
    at_least: float | None = None,
    above: float | None = None,
    at_most: float | None = None,
    below: float | None = None,
    unit: str = "",
) -> float:
    """Validates a finite number within the given bounds, and returns it as a float.

    It accepts what `is_real` accepts. ``unit``, such as "milliseconds", appears in the error.
    """
    try:
        number = float(value) if is_real(value) else math.nan
    except (TypeError, ValueError, OverflowError):
        number = math.nan
    if (
        math.isfinite(number)
        and (at_least is None or number >= at_least)
        and (above is None or number > above)
        and (at_most is None or number <= at_most)
        and (below is None or number < below)
    ):
        return number
    if at_least is not None and at_most is not None:
        span = f"from {at_least:,} to {at_most:,}"
    else:
        bounds = {"of at least": at_least, "above": above, "up to": at_most, "below": below}
        span = " and ".join(f"{words} {end:,}" for words, end in bounds.items() if end is not None)
    kind = f"number of {unit}" if unit else "number"
    allowed = f"{kind} {span}" if span else f"finite {kind}"
    raise ValueError(f"{name}={value!r}: must be a {allowed}")


def milliseconds(name: str, value: Any) -> float:
    """Validates a finite, non-negative time in ms, and returns it as a float."""
    if type(value) in (float, int) and 0 <= value <= MAX_MS:
        # This is a fast path, because protocols written in Python set a timer at most events.
        return float(value)
    return real_number(name, value, at_least=0, unit="milliseconds")


def end_of_span(name: str, span_ms: Any, now_ms: float) -> float:
    """Returns ``now_ms + span_ms``. Raises ValueError if that time is later than `MAX_MS`."""
    end = now_ms + milliseconds(name, span_ms)
    if end > MAX_MS:
        raise ValueError(
            f"{name}={span_ms!r}: must be a number of milliseconds from 0 to "
            f"{MAX_MS - now_ms:.16g}; the time is now {now_ms:.16g} ms, and no run goes beyond "
            f"{significant(MAX_MS)}"
        )
    return end


def path_of(name: str, value: Any) -> Path:
    """Validates a file path, and returns it as a `Path`."""
    if not isinstance(value, (str, os.PathLike)) or not isinstance(os.fspath(value), str):
        raise ValueError(f"{name}={value!r}: must be the path of a file")
    return Path(value)


def truth(name: str, value: Any) -> bool:
    """Validates a Python or NumPy boolean, and returns it as a bool."""
    if not isinstance(value, bool) and type(value).__name__ != "bool":
        raise ValueError(f"{name}={value!r}: must be True or False")
    return bool(value)


def warn_direct_caller(message: str) -> None:
    """Issues a `UsageWarning`, but only if the user's own code made the call in progress.

    Other parts of the package stay silent, because they repeat or generate actions on purpose.
    """
    if has_direct_caller(depth=2):
        warnings.warn(message, UsageWarning, stacklevel=user_stacklevel())


def has_direct_caller(depth: int = 1) -> bool:
    """Whether the user's own code has called into the module that is ``depth`` frames up."""
    frame = sys._getframe(depth)
    passed = (frame.f_globals["__name__"], *_WRAPPERS)
    while frame.f_back and frame.f_globals.get("__name__") in passed:
        frame = frame.f_back
    return bool(frame.f_globals.get("__name__", "").partition(".")[0] != "electionlab")


def user_stacklevel() -> int:
    """Returns the ``stacklevel`` that makes ``warnings.warn`` point at the user's own code."""
    frame, level = sys._getframe(1), 1
    while frame.f_back and frame.f_globals.get("__name__", "").partition(".")[0] == "electionlab":
        frame, level = frame.f_back, level + 1
    return level
