"""Helpful errors for invalid function calls.

Each error names the argument, says what is allowed and suggests a fix.

Python's own errors may name an internal function, and they do not list the valid arguments.
"""

from __future__ import annotations

import dataclasses
import functools
import inspect
import numbers
import os
import re
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ParamSpec, TypeVar, cast

from electionlab._util.attributes import public_paths, suggest_attributes
from electionlab._util.validation import meant

P = ParamSpec("P")
T = TypeVar("T")
C = TypeVar("C", bound=Callable[..., Any])


class CallError(ValueError, TypeError):
    """Raised when an argument is missing, unknown, extra or of the wrong type."""


def explained(target: C) -> C:
    """Decorates a public function or class, so that an invalid call raises a `CallError`.

    On a class, the decorator wraps ``__init__`` and the public methods that the class itself
    defines. Put the decorator above ``@dataclass``, because ``__init__`` exists only after
    ``@dataclass`` has run. It also makes an unknown attribute suggest the right one. That slows
    every attribute read by some nanoseconds, which a class avoids by setting ``_FAST_ATTRIBUTES``.
    The methods in ``_CALLED_BY_ENGINE`` are not wrapped, because they run in every event.
    """
    if not isinstance(target, type):
        return cast(C, _wrap_function(target, target.__name__))
    for name, method in list(vars(target).items()):
        if name in getattr(target, "_CALLED_BY_ENGINE", ()):
            continue
        if name == "__init__":
            setattr(target, name, _wrap_function(method, target.__name__, target))
        elif name.startswith("_"):
            continue
        elif inspect.isfunction(method):
            setattr(target, name, _wrap_function(method, f"{target.__name__}.{name}"))
        elif isinstance(method, classmethod):
            wrapped = _wrap_function(method.__func__, f"{target.__name__}.{name}")
            setattr(target, name, classmethod(wrapped))
    if not any(hasattr(target, name) for name in ("__getattr__", "_FAST_ATTRIBUTES")):
        suggest_attributes(target)
    return cast(C, target)


def _wrap_function(
    function: Callable[P, T], name: str, described_by: object = None
) -> Callable[P, T]:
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
                problem = _signature_mismatch(
                    function, name, described_by or function, args, kwargs
                )
            problem = problem or _wrong_type(function, args, kwargs, error)
            if problem is None:
                raise
        raise CallError(problem)

    return call


def _signature_mismatch(
    function: Callable[..., Any],
    name: str,
    described_by: object,
    args: Sequence[Any],
    given: Mapping[str, Any],
) -> str | None:
    """Describes how the arguments violate the function's signature. Returns None if they fit."""
    signature = inspect.signature(function)
    try:
        signature.bind(*args, **given)
    except TypeError:
        pass
    else:
        return None
    taken = [p for p in signature.parameters.values() if p.name != "self"]
    names = [p.name for p in taken if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    created = args[0] if function.__name__ == "__init__" else None
    args = args[1:] if "self" in signature.parameters else args
    placed = [p.name for p in taken if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
    for argument, value in given.items():
        if argument not in names and not any(p.kind is p.VAR_KEYWORD for p in taken):
            if hint := attribute_hint(created, argument):
                return f"{argument}={value!r}: {hint}"
            if not names:
                return f"{argument}={value!r}: {name} takes no arguments"
            values, filled = (*args, *given.values()), placed[: len(args)]
            if home := _keyword_hint(function, argument, value, values, filled, placed):
                return f"{argument}={value!r}: {name} takes it as part of another argument: {home}"
            # `check` and `soak` take an amount of faults, so users try that word for actions.
            guess = "actions" if argument == "faults" and "actions" in names else argument
            return f"{argument}={value!r}: {meant(guess, names, f'{name} takes')}"
    if len(args) > len(placed):
        others = [each for each in names if each not in placed]
        if "ax" in others and isinstance(args[len(placed)], (str, os.PathLike)):
            path = args[len(placed)]
            return f"{path!r}: {name} returns axes; to save them, add .figure.savefig({path!r})"
        return f"{args[len(placed)]!r}: {name} takes {_listed(placed)} by position" + (
            f"; use one of the keywords {', '.join(others)}" if others else " and nothing else"
        )
    for argument in placed[: len(args)]:
        if argument in given:
            return (
                f"{argument}={given[argument]!r}: is also given by position, because the order is "
                f"{name}({', '.join(placed)})"
            )
    missing = [
        p.name
        for p in taken
        if p.default is p.empty
        and p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)
        and p.name not in (*placed[: len(args)], *given)
    ]
    about = _argument_description(described_by, missing[0]) or f"; it takes {', '.join(names)}"
    return f"{missing[0]}: must be given to {name}{about}"


def attribute_hint(owner: object, name: str) -> str:
    """Says how to turn an attribute of a user's own class into an option, or returns ""."""
    own = [c for c in type(owner).__mro__ if c.__module__.partition(".")[0] != "electionlab"]
    if not any(name in vars(each) for each in own):
        return ""
    return (
        f"is a class attribute of {type(owner).__name__}, but an option must be a keyword of "
        f"__init__. Write def __init__(self, nodes, {name}=...), which calls "
        f"super().__init__(nodes) and sets self.{name} = {name}"
    )


def _keyword_hint(
    function: Callable[..., Any],
    keyword: str,
    value: Any,
    given: Sequence[Any],
    filled: Sequence[str],
    placed: Sequence[str],
) -> str:
    """Shows how to pass an unknown keyword that belongs to one of the function's other arguments.

    ``placed`` are the parameters that can be given by position, and ``filled`` those that were.
    Returns "" if the keyword belongs to no argument.
    """
    parameters = inspect.signature(function).parameters
    for argument, parameter in parameters.items():
        kind = _annotation(function, parameter)
        for each in typing.get_args(kind) or [kind]:
            for field in {keyword, keyword.removeprefix("max_")} & _optional_fields(each):
                # Nobody has checked the user's value, so the hint must not recommend it.
                made = f"el.{public_paths()[each.__name__]}({field}=...)"
                if argument not in filled:
                    return f"{argument}={made}"
                listed = ", ".join(made if name == argument else name for name in placed)
                return f"{function.__name__}({listed})"
    if keyword == "horizon_ms" and "experiment" in parameters:
        return "experiment=el.experiments.leader_crash(horizon_ms=...)"
    if keyword in ("at", "at_ms") and function.__module__ == "electionlab.actions":
        return f"at({value!r}, el.actions.{function.__name__}(...))"
    protocol = next((each for each in given if hasattr(type(each), "engine_name")), None)
    if "protocol" in parameters and keyword in ("nodes", *getattr(protocol, "options", ())):
        swept = f"over={{{keyword!r}: [...]}} or " if "over" in parameters else ""
        return f"{swept}{type(protocol).__name__ if protocol else 'Raft'}({keyword}=...)"
    return ""


def _optional_fields(kind: Any) -> set[str]:
    """Returns the fields of a public dataclass, if any one of them is enough to create it."""
    if not dataclasses.is_dataclass(kind) or getattr(kind, "__name__", "") not in public_paths():
        return set()
    fields = inspect.signature(cast(type, kind)).parameters
    return set() if any(p.default is p.empty for p in fields.values()) else set(fields)


def _annotation(function: Callable[..., Any], parameter: inspect.Parameter) -> Any:
    """Evaluates a parameter's annotation."""
    try:
        return eval(str(parameter.annotation), dict(inspect.unwrap(function).__globals__))
    except Exception:
        # The annotation may be missing, or its type may be imported only for type checkers.
        return Any


def _wrong_type(
    function: Callable[..., Any], args: Sequence[Any], given: Mapping[str, Any], error: Exception
) -> str | None:
    """Returns an error message about the first argument that does not match its type annotation.

    Returns None if there is no such argument, or if ``error`` already names an argument.
    """
    signature = inspect.signature(function)
    try:
        bound = signature.bind(*args, **given).arguments
    except TypeError:
        # The call has keywords that the function accepts but its signature does not list. The
        # arguments cannot be matched to their type annotations, so do not report a type error.
        return None
    if isinstance(error, ValueError) and re.match(r"[\w.\[\]'\"-]+(=|: )", str(error)):
        # The message starts with "name=" or "name: ", so it already names the invalid argument.
        return None
    for argument, value in bound.items():
        parameter = signature.parameters[argument]
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            continue
        if not _is_a(value, _annotation(function, parameter)):
            return f"{argument}={value!r}: must be {parameter.annotation}"
    return None


def _is_a(value: Any, kind: Any) -> bool:
    """Whether a value matches a type annotation. The items of a container are not checked."""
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


def _argument_description(described_by: object, argument: str) -> str:
    """Returns the description of an argument in the docstring of ``described_by``, or ""."""
    text = inspect.getdoc(described_by) or ""
    found = re.search(rf"^ +{argument}: (.*(?:\n {{8,}}.*)*)", text, re.MULTILINE)
    return f": {' '.join(found[1].split())}" if found else ""
