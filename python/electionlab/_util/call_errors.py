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
import sys
import traceback
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ParamSpec, TypeVar, cast

from electionlab._util.attributes import public_paths, suggest_attributes
from electionlab._util.validation import meant

P = ParamSpec("P")
T = TypeVar("T")
C = TypeVar("C", bound=Callable[..., Any])

# `concurrent` is left out, because an error from another process has lost the user's frames.
_LIBRARIES = {"electionlab", "matplotlib", "numpy", "pandas", "pyarrow", "scipy"}
_LIBRARIES |= sys.stdlib_module_names - {"concurrent"}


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


def may_be_users(error: Exception) -> bool:
    """Whether a caught error may come from the user's own code, and so must not be replaced."""
    modules = (f.f_globals.get("__name__", "") for f, _ in traceback.walk_tb(error.__traceback__))
    return any(module.partition(".")[0] not in _LIBRARIES for module in modules)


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
            if may_be_users(error):
                raise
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
    try:
        inspect.signature(function).bind(*args, **given)
    except TypeError:
        pass
    else:
        return None
    call = _InvalidCall(function, name, args, given)
    return (
        call.unknown_keyword()
        or call.extra_argument()
        or call.repeated_argument()
        or call.positional_only_argument()
        or call.missing_argument(described_by)
    )


class _InvalidCall:
    """A call that does not fit its function's signature. Each method describes one mistake."""

    def __init__(
        self, function: Callable[..., Any], name: str, args: Sequence[Any], given: Mapping[str, Any]
    ) -> None:
        parameters = inspect.signature(function).parameters
        taken = [p for p in parameters.values() if p.name != "self"]
        self.function, self.name, self.given = function, name, given
        self.created = args[0] if function.__name__ == "__init__" else None
        self.args = args[1:] if "self" in parameters else args
        self.takes_any_keyword = any(p.kind is p.VAR_KEYWORD for p in taken)
        self.named = {p.name: p for p in taken if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)}
        #: The parameters that can be given by position, and those that were.
        self.placed = [p.name for p in self.named.values() if p.kind is not p.KEYWORD_ONLY]
        self.filled = self.placed[: len(self.args)]

    def unknown_keyword(self) -> str | None:
        for keyword, value in self.given.items():
            if keyword not in self.named and not self.takes_any_keyword:
                return f"{keyword}={value!r}: {self._advice(keyword, value)}"
        return None

    def _advice(self, keyword: str, value: Any) -> str:
        """Says what to write instead of an unknown keyword."""
        if hint := attribute_hint(self.created, keyword):
            return hint
        if not self.named:
            return f"{self.name} takes no arguments"
        if keyword in ("x", "y") and self.name.startswith("Sweep.plot") and "x" not in self.named:
            return (
                f"{self.name} has no such axis; plot_lines(x, metric) draws a metric against one "
                "swept parameter, and plot_heatmap(x, y, metric) against two"
            )
        values = (*self.args, *self.given.values())
        if home := _keyword_hint(self.function, keyword, value, values, self.filled, self.placed):
            return f"{self.name} takes it as part of another argument: {home}"
        # `check` and `soak` take an amount of faults, so users try that word for actions.
        guess = "actions" if keyword == "faults" and "actions" in self.named else keyword
        return meant(guess, list(self.named), f"{self.name} takes")

    def extra_argument(self) -> str | None:
        if len(self.args) <= len(self.placed):
            return None
        extra = self.args[len(self.placed)]
        keywords = [each for each in self.named if each not in self.placed]
        if "ax" in keywords and isinstance(extra, (str, os.PathLike)):
            advice = f"to save them, add .figure.savefig({extra!r})"
            return f"{extra!r}: {self.name} returns axes; {advice}"
        problem = f"{extra!r}: {self.name} takes {_listed(self.placed)} by position"
        if keywords:
            return f"{problem}; use one of the keywords {', '.join(keywords)}"
        return f"{problem} and nothing else"

    def repeated_argument(self) -> str | None:
        for argument in self.filled:
            if argument in self.given:
                return (
                    f"{argument}={self.given[argument]!r}: is also given by position, because the "
                    f"order is {self.name}({', '.join(self.placed)})"
                )
        return None

    def positional_only_argument(self) -> str | None:
        for argument in self.placed[len(self.filled) :]:
            parameter = self.named[argument]
            if parameter.kind is parameter.POSITIONAL_ONLY and argument in self.given:
                return (
                    f"{argument}={self.given[argument]!r}: must be given by position, in the "
                    f"order {self.name}({', '.join(self.placed)})"
                )
        return None

    def missing_argument(self, described_by: object) -> str:
        required = [p.name for p in self.named.values() if p.default is p.empty]
        missing = [each for each in required if each not in (*self.filled, *self.given)]
        about = _argument_description(described_by, missing[0])
        about = about or f"; it takes {', '.join(self.named)}"
        return f"{missing[0]}: must be given to {self.name}{about}"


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
