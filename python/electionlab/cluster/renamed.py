"""Old names: they work for one release, and a DeprecationWarning tells the new one."""

from __future__ import annotations

import functools
import importlib
import sys
import types
import warnings
from collections.abc import Callable, Mapping
from typing import Any, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")

_PACKAGE = __name__.partition(".")[0]


def outside() -> int:
    """The ``stacklevel`` with which a warning points to the code that uses this package."""
    frame, level = sys._getframe(1), 1
    while frame.f_back and frame.f_globals.get("__name__", "").partition(".")[0] == _PACKAGE:
        frame, level = frame.f_back, level + 1
    return level


def warn(old: str, new: str) -> None:
    """Warns that something has been renamed."""
    warnings.warn(f"{old} is now {new}", DeprecationWarning, stacklevel=outside())


class Renamed:
    """An old attribute of a class: ``cells = Renamed("measurements")``, or "to_frame()"."""

    def __init__(self, new: str) -> None:
        self._new = new

    def __set_name__(self, owner: type, name: str) -> None:
        self._old = f"{owner.__name__}.{name}"

    def __get__(self, instance: Any, owner: type) -> Any:
        if instance is None:
            return self
        warn(self._old, self._new)
        value = getattr(instance, self._new.removesuffix("()"))
        return value() if self._new.endswith("()") else value


def renamed_arguments(**names: str) -> Callable[[Callable[P, T]], Callable[P, T]]:
    """Lets a function take arguments by their old names, too: ``old="new"``."""

    def wrap(function: Callable[P, T]) -> Callable[P, T]:
        @functools.wraps(function)
        def wrapped(*args: P.args, **kwargs: P.kwargs) -> T:
            for old, new in names.items():
                if old in kwargs:
                    warn(f"{old}=", f"{new}=")
                    kwargs[new] = kwargs.pop(old)
            return function(*args, **kwargs)

        return wrapped

    return wrap


def property_now(value: Any, name: str) -> Any:
    """A value whose name was a method: calling it still gives it."""
    kind: Any = type(value)
    callable_value = _callable(kind)(value)
    callable_value.name = name
    return callable_value


@functools.cache
def _callable(kind: Any) -> Any:
    def call(self: Any) -> Any:
        warn(f"{self.name}()", self.name)
        return kind(self)

    def reduce(self: Any, version: Any) -> Any:
        return kind, (kind(self),)

    return type(kind.__name__, (kind,), {"__call__": call, "__reduce_ex__": reduce})


def add_moved_modules(package: str, moved: Mapping[str, str]) -> None:
    """Keeps modules under their old names, too; "" stands for the package itself."""
    for old, new in moved.items():
        name, place = f"{package}.{old}", f"{package}.{new}".rstrip(".")

        def get(attribute: str, name: str = name, place: str = place) -> Any:
            if attribute.startswith("__") and attribute != "__all__":
                raise AttributeError(attribute)
            warn(name, place)
            return getattr(importlib.import_module(place), attribute)

        alias = types.ModuleType(name)
        alias.__getattr__ = get  # type: ignore[method-assign]
        sys.modules[name] = alias
        if "." not in old:
            setattr(sys.modules[package], old, alias)
