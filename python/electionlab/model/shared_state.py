"""Detects handlers of a Python protocol that change state which all nodes and runs share."""

from __future__ import annotations

import array
import collections
import contextvars
import copy
import functools
import itertools
import logging
import pickle
import random
import sys
import types
import warnings
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from electionlab import _core
from electionlab._util.code_hash import is_users_class, used_by
from electionlab._util.validation import UsageWarning, user_stacklevel

T = TypeVar("T")

# A comparison that costs more than an event is made for the first calls, and then for a sample. The
# period is a prime, so that it does not keep missing the same node or handler.
_FIRST_CALLS = 30
_PERIOD = 251
_MAX_ITEMS = 1000

_NOT_STATE = ("_watch", "_given_graph", "__slotnames__", "__annotations__")
_checking = contextvars.ContextVar("checking", default=False)
_every_draw = contextvars.ContextVar("every_draw", default=False)

#: The classes and containers that a handler has changed, by id, each with its message. A later run
#: may find a set already full, and so change nothing. The objects are kept to reserve their ids.
_changed_before: dict[int, tuple[Any, str]] = {}


class SharedStateError(ValueError):
    """Raised by the model checker for a protocol whose handlers change shared state."""


def slot_values(owner: Any) -> dict[str, Any]:
    """Returns the attributes that an object keeps in slots."""
    return {
        name: getattr(owner, name)
        for base in type(owner).__mro__
        if "__slots__" in vars(base)
        for name, slot in vars(base).items()
        if isinstance(slot, types.MemberDescriptorType) and hasattr(owner, name)
    }


def _differ(a: Any, b: Any) -> bool:
    try:
        return a is not b and bool(a != b)
    except (ValueError, TypeError):  # one array was replaced by another
        return True


def _global_generators() -> dict[str, Any]:
    states: dict[str, Any] = {"random": random.getstate()}
    # The module lacks this function while another thread is still importing it.
    if get_state := getattr(sys.modules.get("numpy.random"), "get_state", None):
        states["numpy.random"] = pickle.dumps(get_state(legacy=False))
    return states


def _is_global_generator(value: Any) -> bool:
    """Whether ``value`` is a module that has a global generator, or a method of a generator."""
    if isinstance(value, types.ModuleType):
        return value.__name__ in ("random", "numpy.random")
    is_method = isinstance(value, (types.MethodType, types.BuiltinMethodType))
    return is_method and type(value.__self__).__name__ in ("Random", "RandomState")


class _Snapshot:
    """Shallow copies of all containers that the attributes of a protocol and its classes reach."""

    def __init__(self, protocol: Any) -> None:
        # Comparing two lists is one call, and skips the items that are the same object.
        self._live: list[Any] = []
        self._copies: list[Any] = []
        self._others: list[tuple[Callable[[], Any], Any]] = []
        self._costly: list[tuple[Callable[[], Any], Any]] = []
        self.parts: list[tuple[str, Any, Callable[[], Any], Any]] = []
        self._items = 0
        seen = {}
        waiting = collections.deque([("self", protocol)])
        while waiting:
            name, value = waiting.popleft()
            if not isinstance(value, (str, int, float)) and id(value) not in seen:
                seen[id(value)] = value
                waiting.extend(self._visit(name, value, type(protocol)))

    def _visit(self, name: str, value: Any, protocol: type) -> Iterator[tuple[str, Any]]:
        """Copies one value, and yields the values that it holds."""
        kind = type(value)
        if isinstance(value, (dict, list, set, collections.deque, bytearray, array.array)):
            self._add_container(name, value, value, copy.copy(value))
        if isinstance(value, (dict, types.MappingProxyType)):
            yield from ((name, item) for item in value.values())
        elif isinstance(value, (list, tuple, set, frozenset, collections.deque)):
            yield from ((name, item) for item in value)
        elif kind is itertools.count:
            self._add(name, value, value.__repr__, 1)
        elif kind is random.Random:
            self._add(name, value, value.getstate, 625)
        elif kind.__module__.startswith("numpy.random"):
            self._add(name, value, lambda: pickle.dumps(value), 625)
        elif (kind.__module__, kind.__name__) == ("numpy", "ndarray"):
            self._add(name, value, value.tobytes, value.size)
        elif isinstance(value, type):
            # The protocol's own classes count even if they come from an installed package.
            is_ours = value is object or value.__module__.startswith("electionlab.")
            if is_users_class(value) or (value in protocol.__mro__ and not is_ours):
                yield from self._attributes(value.__name__, value)
                yield from ((name, base) for base in value.__bases__)
        elif kind in (protocol, types.SimpleNamespace) or (
            is_users_class(kind) and not isinstance(value, (_core.Cluster, logging.Filterer))
        ):
            yield name, kind
            yield from self._attributes(name, value)
            if any(vars(base).get("__slots__") for base in kind.__mro__):
                self._add(f"{name}.", value, lambda: slot_values(value), 1)
                yield from ((f"{name}.{key}", item) for key, item in slot_values(value).items())

    def _attributes(self, name: str, owner: Any) -> Iterator[tuple[str, Any]]:
        own = getattr(owner, "__dict__", {})
        self._add_container(f"{name}.", owner, own, dict(own))
        for key, item in own.items():
            if key not in _NOT_STATE and not key.startswith("__"):
                yield name if key == "_original" else f"{name}.{key}", item

    def _add_container(self, name: str, owner: Any, live: Any, saved: Any) -> None:
        self.parts.append((name, owner, lambda: live, saved))
        if self._fits(len(saved) + 1):
            self._live.append(live)
            self._copies.append(saved)
        else:
            self._costly.append(self.parts[-1][2:])

    def _add(self, name: str, owner: Any, read: Callable[[], Any], items: int) -> None:
        self.parts.append((name, owner, read, read()))
        (self._others if self._fits(items) else self._costly).append(self.parts[-1][2:])

    def _fits(self, items: int) -> bool:
        if fits := self._items + items <= _MAX_ITEMS:
            self._items += items
        return fits

    def is_stale(self, thorough: bool) -> bool:
        """Whether anything has changed. Large values count only if ``thorough``."""
        try:
            for read, saved in self._others:
                if read() != saved:
                    return True
            if self._costly and (thorough or _checking.get()):
                for read, saved in self._costly:
                    if read() != saved:
                        return True
            return self._live != self._copies
        except (ValueError, TypeError):  # one array was replaced by another
            return True

    def changes(self, thorough: bool) -> Iterator[tuple[str, Any]]:
        """Yields the name of each change, and the class, object or container that holds it."""
        skipped = () if thorough or _checking.get() else {read for read, _ in self._costly}
        for name, owner, read, saved in self.parts:
            if read in skipped or not _differ(now := read(), saved):
                continue
            if not name.endswith("."):
                yield name, owner
                continue
            for key in {**saved, **now}:
                is_cached = isinstance(getattr(type(owner), key, None), functools.cached_property)
                if key in _NOT_STATE or (is_cached and key not in saved):
                    continue
                if _differ(now.get(key, ...), saved.get(key, ...)):
                    yield name + key, owner


class Watch:
    """Calls the handlers of a protocol, and reports the first that changes shared state."""

    def __init__(self, problem: str = "") -> None:
        self.problem = problem
        self._has_warned = False
        self._calls = 0
        self._attributes: dict[str, Any] | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return Watch, (self.problem,)

    def call(self, protocol: Any, handler: Callable[..., T], *arguments: Any) -> T:
        """Returns ``handler(*arguments)``. A change is a ValueError in a check, else a warning."""
        if self.problem:
            self._report(protocol)
            return handler(*arguments)
        if self._attributes is not protocol.__dict__:  # the first call, or a shallow copy
            self._names_generator = any(map(_is_global_generator, used_by(protocol)))
            self._take_snapshot(protocol)
            # This comes last, so that another thread never skips this block without a snapshot.
            self._attributes = protocol.__dict__
        self._calls = calls = self._calls + 1
        thorough = calls <= _FIRST_CALLS or calls % _PERIOD == 0
        if self._snapshot.is_stale(thorough):  # the user's script may change what it likes
            self._take_snapshot(protocol)
        # Other threads draw too, as on a Dask worker, so a change alone does not prove a fault.
        generators = _global_generators() if self._names_generator or _every_draw.get() else None
        snapshot = self._snapshot
        try:
            result = handler(*arguments)
        finally:
            if snapshot.is_stale(thorough):
                self._record_changes(snapshot, thorough)
        if generators:
            for name, state in _global_generators().items():
                if state != generators.get(name, state):
                    self.problem = (
                        f"a handler used the global generator of {name}, so the same seed gives "
                        "different runs. Use ctx.random, or give set_timer a range"
                    )
        if self.problem:
            self._report(protocol)
        return result

    def _take_snapshot(self, protocol: Any) -> None:
        self._snapshot = _Snapshot(protocol)
        for _, owner, _, _ in self._snapshot.parts:
            if id(owner) in _changed_before:
                self.problem = _changed_before[id(owner)][1]

    def _record_changes(self, snapshot: _Snapshot, thorough: bool) -> None:
        for name, owner in snapshot.changes(thorough):
            self.problem = (
                f"a handler changed {name}, which all nodes and runs share, and which undo, fork "
                "and check do not copy. Keep a node's state in ctx.memory or ctx.disk, and take "
                "random numbers from ctx.random"
            )
            if getattr(owner, "_watch", None) is not self:
                _changed_before[id(owner)] = owner, self.problem

    def _report(self, protocol: Any) -> None:
        if _checking.get():
            raise SharedStateError(f"protocol={type(protocol).__name__}: {self.problem}")
        if not self._has_warned:
            self._has_warned = True
            message = f"{type(protocol).__name__}: {self.problem}"
            warnings.warn(message, UsageWarning, stacklevel=user_stacklevel())


def strictly(search: Callable[[], _core.CheckReport]) -> _core.CheckReport:
    """Runs a search of the model checker in which every change of shared state is an error."""
    context = contextvars.copy_context()
    context.run(_checking.set, True)
    before = _global_generators()
    report = context.run(search)
    if _global_generators() != before and not report.result()["interrupted"]:
        # A handler or a callback drew a number. Only a slower search can tell which.
        context.run(_every_draw.set, True)
        report = context.run(search)
    if isinstance(failure := report.result()["failure"], SharedStateError):
        raise failure  # without the partial result, which means nothing
    return report
