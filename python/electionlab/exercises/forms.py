"""The forms that answers can have, such as a whole number or a list of nodes.

A form is a function that takes what the student typed and returns it as the judge needs it. If the
answer does not have the form, the function raises a `ValueError` that says what is wrong with it.
Such a typing mistake costs no hint.
"""

from __future__ import annotations

import decimal
import inspect
import math
import numbers
import re
import traceback
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, TypeVar

from electionlab._util.validation import meant
from electionlab.actions import Action, crash, cut, partition
from electionlab.protocols.catalog import PROTOCOLS, Protocol

T = TypeVar("T")
Form = Callable[[Any], T]


class CodeError(ValueError):
    """A student's function or class has the right form, but it fails when it runs."""


def short(said: object, most: int = 70) -> str:
    """Returns the repr of a student's value on one line, cut to ``most`` characters."""
    text = "a function" if inspect.isroutine(said) else " ".join(repr(said).split())
    return text if len(text) <= most else f"{text[: most - 1]}…"


def _wrong_form_error(said: object, what: str) -> ValueError:
    return ValueError(f"{short(said)} is {'text, ' if isinstance(said, str) else ''}not {what}")


def _plain(text: str) -> str:
    return re.sub(r"[\s_-]", "", text.lower())


def anything(said: T) -> T:
    """Accepts any value, such as the result of a function that is only called for its effects."""
    return said


def truth(said: Any) -> bool:
    """Reads True or False, also from NumPy, or "yes" or "no"."""
    if isinstance(said, str) and _plain(said) in ("yes", "true", "no", "false"):
        return _plain(said) in ("yes", "true")
    if type(said).__name__ not in ("bool", "bool_"):
        raise _wrong_form_error(said, "True or False")
    return bool(said)


def number(low: float = 0, high: float = 10**12) -> Form[float]:
    """Returns the form of a number from ``low`` to ``high``, also as text such as "283 ms"."""

    def read(said: Any) -> float:
        if isinstance(said, str) and (text := re.fullmatch(r" *(\d+)(\.\d+)? *(ms)? *", said)):
            said = float(text[1] + text[2]) if text[2] else int(text[1])
        if isinstance(said, bool) or not isinstance(said, (numbers.Real, decimal.Decimal)):
            raise _wrong_form_error(said, "a number")
        value: Any = said
        if not low <= value <= high:
            raise ValueError(f"{short(said)} is not between {low:,} and {high:,}")
        return float(value)

    return read


def whole(low: int = 0, high: int = 10**9) -> Form[int]:
    """Returns the form of a whole number. It accepts 31.0, which a division in a formula gives."""

    def read(said: Any) -> int:
        value = number(low, high)(said)
        if not math.isclose(value, round(value)):
            raise _wrong_form_error(said, "a whole number")
        return round(value)

    return read


def node(count: int) -> Form[int]:
    """Returns the form of one of the nodes 1 to ``count``."""

    def read(said: Any) -> int:
        try:
            return whole(1, count)(
                said.lower().replace("node", "") if isinstance(said, str) else said
            )
        except ValueError:
            raise _wrong_form_error(said, f"one of the nodes 1 to {count}") from None

    return read


def name(known: Collection[str]) -> Form[str]:
    """Returns the form of one of these names. It ignores case, spaces, dashes and underscores."""

    def read(said: Any) -> str:
        for each in known:
            if isinstance(said, str) and _plain(said) == _plain(each):
                return each
        raise ValueError(f"{short(said)}: {meant(said, known)}")

    return read


def list_of(item: Form[T], *, length: int | None = None, distinct: bool = False) -> Form[list[T]]:
    """Returns the form of a list. Any collection, a single item or text such as "1, 2" will do."""

    def read(said: Any) -> list[T]:
        if isinstance(said, str):
            said = re.split(r", and |,| and ", said)
        elif isinstance(said, (bytes, Mapping)) or not isinstance(said, Iterable):
            said = [said]
        items = []
        for each in said:
            items.append(item(each))
            # As a list of lists, [1, 2] could mean [[1, 2]] or [[1], [2]].
            if isinstance(items[-1], list) and isinstance(each, (str, numbers.Number)):
                raise _wrong_form_error(each, "a list")
        if length is not None and len(items) != length:
            raise ValueError(f"the length of {short(items)} is {len(items)}, not {length}")
        for place, each in enumerate(items):
            if distinct and each in items[:place]:
                raise ValueError(f"{short(each)} appears twice")
        return items

    return read


def nodes(count: int) -> Form[list[int]]:
    """Returns the form of a list of different nodes."""
    return list_of(node(count), distinct=True)


def range_ms(said: Any) -> tuple[float, float]:
    """Reads a range of milliseconds, such as ``(40, 80)``, ``range(40, 80)`` or "40-80"."""
    if isinstance(said, range):
        said = said.start, said.stop
    elif isinstance(said, str):
        said = re.split(r"-|\N{EN DASH}|,|to", said)
    low, high = list_of(number(), length=2)(said)
    if low > high:
        raise ValueError(f"the range starts at {low:g}, which is after its end, {high:g}")
    return low, high


def action(kind: str) -> Form[Action]:
    """Returns the form of an action of one kind, such as "crash".

    A node will do for a crash, two nodes for a cut, and lists of nodes for a partition.
    """

    def read(said: Any) -> Action:
        if kind == "crash" and isinstance(said, numbers.Integral):
            return crash(whole()(said))
        if kind == "cut" and isinstance(said, (list, tuple)):
            return cut(*list_of(whole(), length=2)(said))
        if kind == "partition" and isinstance(said, (list, tuple)):
            return partition(*list_of(list_of(whole()))(said))
        if not isinstance(said, Action) or said["action"] != kind:
            raise _wrong_form_error(said, f"an el.actions.{kind}(...)")
        return said

    return read


def protocol(kind: str, count: int) -> Form[Protocol]:
    """Returns the form of a protocol, such as "raft", with the nodes 1 to ``count``."""

    def read(said: Any) -> Protocol:
        wanted = PROTOCOLS[kind]
        if type(said) is not wanted or list(said.labels) != list(range(1, count + 1)):
            raise _wrong_form_error(said, f"an el.{wanted.__name__}(nodes={count}, ...)")
        return said

    return read


def function(parameters: str, returns: Form[T]) -> Form[Callable[..., T]]:
    """Returns the form of a function.

    Reading it wraps the function, so that an exception in it or a result of the wrong form becomes
    a `CodeError` that names the call.

    Args:
        parameters: What the function receives, such as ``"n, k"``.
        returns: The form of its result.
    """

    def read(said: Any) -> Callable[..., T]:
        if not callable(said):
            raise _wrong_form_error(said, "a function")
        try:
            inspect.signature(said).bind(*parameters.split(", "))
        except TypeError:
            raise ValueError(f"your function must have the parameters ({parameters})") from None

        def call(*arguments: Any) -> T:
            # Describe the arguments first, because the function may change them.
            pairs = zip(parameters.split(", "), arguments, strict=True)
            given = ", ".join(f"{parameter}={short(value, 50)}" for parameter, value in pairs)
            try:
                result = said(*arguments)
            except Exception as error:
                problem = f"{type(error).__name__}{_line_of_error(error)}: {str(error)[:200]}"
                raise CodeError(f"for {given}, your function raises {problem}") from error
            try:
                return returns(result)
            except ValueError as error:
                problem = "returns nothing" if result is None else f"returns a bad value: {error}"
                raise CodeError(f"for {given}, your function {problem}") from None

        return call

    return read


def _line_of_error(error: Exception) -> str:
    """Names the line of the student's function at which an exception was raised."""
    frames = traceback.extract_tb(error.__traceback__)[1:]
    return f" in line {frames[0].lineno}" if frames else ""
