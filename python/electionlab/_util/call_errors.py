"""Errors for invalid calls that name the argument, say what is allowed and suggest a fix.

Python's own errors may name an internal function, and they do not list the valid arguments.
"""

from __future__ import annotations

import functools
import inspect
import numbers
import re
import sys
import types
import typing
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, ParamSpec, TypeVar

from electionlab._util.validation import meant

P = ParamSpec("P")
T = TypeVar("T")

_PACKAGE = __name__.partition(".")[0]
_EXPLAINED: set[type] = set()


class CallError(ValueError, TypeError):
    """A call has a missing, unknown or extra argument."""


def explained(function: Callable[P, T], name: str, described_by: object = None) -> Callable[P, T]:
    """Wraps a function so that invalid calls raise a helpful error.

    Args:
        function: The function to wrap.
        name: Its public name.
        described_by: The object whose docstring describes the arguments; by default the function.
    """

    @functools.wraps(function)
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return function(*args, **kwargs)
        except (TypeError, ValueError, AttributeError, IndexError) as error:
            problem = None
            if type(error) is TypeError:
                problem = _problem(function, name, described_by or function, args, kwargs)
            problem = problem or _strange(function, args, kwargs, error)
            if problem is None:
                raise
        raise CallError(problem)

    return call


def _problem(
    function: Callable[..., Any],
    name: str,
    described_by: object,
    args: Sequence[Any],
    given: Mapping[str, Any],
) -> str | None:
    """What is wrong with a call; None: its arguments fit, and something else went wrong."""
    signature = inspect.signature(function)
    try:
        signature.bind(*args, **given)
    except TypeError:
        pass
    else:
        return None
    taken = [p for p in signature.parameters.values() if p.name != "self"]
    names = [p.name for p in taken if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    args = args[1:] if "self" in signature.parameters else args
    for argument, value in given.items():
        if argument not in names and not any(p.kind is p.VAR_KEYWORD for p in taken):
            if not names:
                return f"{argument}={value!r}: {name} takes no arguments"
            return f"{argument}={value!r}: {meant(argument, names, f'{name} takes')}"
    placed = [p.name for p in taken if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
    if len(args) > len(placed):
        others = [each for each in names if each not in placed]
        return f"{args[len(placed)]!r}: {name} takes {_listed(placed)} by position" + (
            f"; use one of the keywords {', '.join(others)}" if others else " and nothing else"
        )
    for argument in placed[: len(args)]:
        if argument in given:
            return f"{argument}={given[argument]!r}: is given twice"
    missing = [
        p.name
        for p in taken
        if p.default is p.empty
        and p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)
        and p.name not in (*placed[: len(args)], *given)
    ]
    about = _documented(described_by, missing[0]) or f"; it takes {', '.join(names)}"
    return f"{missing[0]}: must be given to {name}{about}"


def _strange(
    function: Callable[..., Any], args: Sequence[Any], given: Mapping[str, Any], error: Exception
) -> str | None:
    """Describes the first argument of the wrong type, unless the error already names it."""
    signature, names = inspect.signature(function), inspect.unwrap(function).__globals__
    try:
        bound = signature.bind(*args, **given).arguments
    except TypeError:  # options that the signature does not know
        return None
    if isinstance(error, ValueError) and re.match(r"[\w.\[\]'\"-]+(=|: )", str(error)):
        return None  # it names what is wrong
    for argument, value in bound.items():
        parameter = signature.parameters[argument]
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            continue
        try:
            kind = eval(str(parameter.annotation), dict(names))
        except Exception:  # a name that only type checkers know
            continue
        if not _is_a(value, kind):
            return f"{argument}={value!r}: must be {parameter.annotation}"
    return None


def _is_a(value: Any, kind: Any) -> bool:
    """Whether a value is of an annotated type, as far as that can be told at once."""
    origin, inner = typing.get_origin(kind), typing.get_args(kind)
    if origin in (typing.Union, types.UnionType):
        return any(_is_a(value, one) for one in inner)
    if origin is typing.Literal:
        return value in inner
    if kind is None:
        return value is None
    if kind in (int, float):
        number = numbers.Integral if kind is int else numbers.Real
        return isinstance(value, number) and not isinstance(value, bool)
    if isinstance(value, (str, bytes)) and origin is not None:
        return False
    kind = origin or kind
    return kind is Any or not inspect.isclass(kind) or isinstance(value, kind)


def _listed(names: Sequence[str]) -> str:
    return f"only {', '.join(names)}" if names else "nothing"


def _documented(described_by: object, argument: str) -> str:
    """What the documentation says of an argument."""
    text = inspect.getdoc(described_by) or ""
    found = re.search(rf"^ +{argument}: (.*(?:\n {{8,}}.*)*)", text, re.MULTILINE)
    return f": {' '.join(found[1].split())}" if found else ""


def explain_calls(module: str, names: Iterable[str]) -> None:
    """Makes every function and class of these names explain what it refuses."""
    place = vars(sys.modules[module])
    for name in names:
        value = place[name]
        if inspect.isfunction(value):
            home = vars(sys.modules[value.__module__])  # where pickle looks for it
            if home[value.__name__] is value:
                home[value.__name__] = explained(value, name)
            place[name] = home[value.__name__]
        elif inspect.isclass(value):
            _explain_class(value)


def _explain_class(cls: type) -> None:
    for base in cls.__mro__:
        if not base.__module__.startswith(_PACKAGE) or base in _EXPLAINED:
            continue
        _EXPLAINED.add(base)
        for name, method in list(vars(base).items()):
            if name != "__init__" and name.startswith("_"):
                continue
            shown = base.__name__ if name == "__init__" else f"{base.__name__}.{name}"
            if inspect.isfunction(method):
                described_by = base if name == "__init__" else None
                setattr(base, name, explained(method, shown, described_by))
            elif isinstance(method, classmethod):
                setattr(base, name, classmethod(explained(method.__func__, shown)))


__all__: Sequence[str] = ["CallError", "explain_calls"]
