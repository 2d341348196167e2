"""Hashes of the user's code that two processes can compare, with one hash for each name.

`code_hash` does not serve for this. It changes with anything that might matter, such as the
contents of a cache or the version of NumPy, in which two processes with the same code may differ.
"""

from __future__ import annotations

import abc
import dataclasses
import dis
import functools
import os
import sys
import types
from collections.abc import Mapping, Sequence
from pathlib import PurePath
from typing import Any, Generic, Protocol

import numpy as np

from electionlab._util import code_hash
from electionlab._util.labels import is_graph

# The packages whose objects are plain values. Others, such as a logger, belong to their process.
_VALUE_PACKAGES = frozenset({
    "argparse", "array", "builtins", "collections", "datetime", "decimal", "electionlab",
    "fractions", "functools", "operator", "pathlib", "re", "types",
})  # fmt: skip
_STATELESS_BASES: tuple[object, ...] = (object, abc.ABC, Generic, Protocol)
_ADDING_METHODS = frozenset({"add", "append", "extend", "insert", "setdefault", "update"})


@dataclasses.dataclass(frozen=True)
class Fingerprint:
    """Describes some functions, classes or objects, and the user's code that they reach.

    Attributes:
        code: The hashes of the functions, by "module:name". Several lambdas can share a name.
        variables: The hashes of the global variables, class attributes, defaults and closures.
        packages: The top-level packages and modules that count as the user's.
    """

    code: dict[str, set[str]]
    variables: dict[str, set[str]]
    packages: set[str]


def fingerprint(roots: Sequence[Any], like: Fingerprint | None = None) -> Fingerprint:
    """Returns the fingerprint of ``roots``, without the global variables that their code writes.

    With ``like``, it covers the same packages and variables as that one from another process.
    """
    walk = _Walk(roots, like)
    code_hash.code_hash(roots, walk.parts)  # Their data travels by value, so it is not compared.
    for name, value in walk.waiting:  # The loop also sees what the hashing appends.
        if name in like.variables if like else name not in walk.written:
            digits = code_hash.code_hash(walk.split_object(name, value), walk.parts)
            walk.found.variables.setdefault(name, set()).add(digits)
    walk.written |= {f"{name}.{key}" for name in walk.objects for key in walk.written_attributes}
    for name in () if like else walk.written:
        walk.found.variables.pop(name, None)
    return walk.found


def _module_name(name: object) -> str:
    # A worker of `multiprocessing` imports the script under another name.
    return "__main__" if name == "__mp_main__" else str(name)


def _package(module: object) -> str:
    return _module_name(module).partition(".")[0]


def _is_array(item: Any) -> bool:
    return _package(type(item).__module__) in ("numpy", "pandas") and hasattr(item, "__array__")


class _Walk:
    """Visits each of the user's functions and classes once, and queues the variables they use."""

    def __init__(self, roots: Sequence[Any], like: Fingerprint | None) -> None:
        # The package of a swept class or function is the user's, even if pip has installed it.
        owners = [each for root in roots for each in getattr(root, "__mro__", [root])]
        packages = {_package(getattr(each, "__module__", "builtins")) for each in owners}
        packages -= {"electionlab", *sys.stdlib_module_names}
        self.found = Fingerprint({}, {}, like.packages if like else packages)
        self.waiting: list[tuple[str, Any]] = []
        self.written: set[str] = set()
        self.written_attributes: set[str] = set()
        self.objects: list[str] = []
        self._finds_packages = like is None
        self._visited: set[Any] = set()

    def _is_users(self, module: object) -> bool:
        # The classes of Cython's functions have no real module, and differ between its versions.
        if not isinstance(module, str) or module.startswith("_cython_"):
            return False
        if self._finds_packages and not code_hash.installed_version(module):
            self.found.packages.add(_package(module))
        return _package(module) in self.found.packages

    def _is_new(self, key: Any) -> bool:
        is_new = key not in self._visited
        self._visited.add(key)
        return is_new

    def _attributes(self, item: Any) -> dict[str, Any] | None:
        """Returns the attributes of a user's object, or None if it may have other state too."""
        kind = type(item)
        classes = [each for each in kind.__mro__ if each not in _STATELESS_BASES]
        if not classes or not all(self._is_users(each.__module__) for each in classes):
            return None
        if not hasattr(item, "__dict__") and not hasattr(kind, "__slots__"):  # a compiled class
            return None
        slots = {
            key: getattr(item, key)
            for each in classes
            for key, member in code_hash.own_attributes(each)
            if isinstance(member, types.MemberDescriptorType) and hasattr(item, key)
        }
        return {
            key: value
            for key, value in sorted((getattr(item, "__dict__", {}) | slots).items())
            if not isinstance(getattr(kind, key, None), functools.cached_property)
        }

    def split_object(self, name: str, value: Any) -> Any:
        """Queues the attributes of a user's object one by one, since only some may be a cache."""
        own = self._attributes(value)
        if own is None or not self._is_new(id(value)):
            return value
        self.waiting += [(f"{name}.{key}", item) for key, item in own.items()]
        self.objects.append(name)
        return type(value), list(own)

    def parts(self, item: Any) -> list[Any]:
        """Returns what stands for ``item`` in the hash of a variable."""
        if isinstance(item, types.FunctionType):
            return self._function_parts(item)
        if isinstance(item, type):
            return self._class_parts(item)
        if isinstance(item, types.ModuleType):
            return [_module_name(item.__name__)]
        kind = type(item)
        if dataclasses.is_dataclass(item):
            return [kind, *(getattr(item, field.name, None) for field in dataclasses.fields(item))]
        # Cloudpickle turns slots into entries of `__dict__`, which changes what pickle would save.
        if hasattr(kind, "__slots__") and (own := self._attributes(item)) is not None:
            return [kind, own]
        if is_graph(item):
            return [list(item.nodes(data=True)), list(item.edges(data=True))]
        if _is_array(item):
            arrays = map(np.asarray, [item, *getattr(item, "axes", ())])
            return [(a.shape, a.tolist() if a.dtype.hasobject else a.tobytes()) for a in arrays]
        if _package(kind.__module__) == "scipy" and hasattr(item, "kwds"):  # a frozen distribution
            return [item.dist.name, item.args, item.kwds]
        if _package(kind.__module__) in _VALUE_PACKAGES or self._is_users(kind.__module__):
            return code_hash.behaviour_parts(item)
        return self._library_parts(item)

    def _library_parts(self, item: Any) -> list[Any]:
        """Returns the name of a library's function, and the user's functions that it wraps."""
        if not callable(item):
            return []
        own = getattr(item, "__dict__", {})
        registry = own.get("registry")  # of `functools.singledispatch`
        held = [*own.values(), *(registry.values() if isinstance(registry, Mapping) else ())]
        functions = dict.fromkeys(each for each in held if isinstance(each, types.FunctionType))
        name = getattr(item, "__name__", None)
        return [name, *(each for each in functions if self._is_users(each.__module__))]

    def _class_parts(self, kind: type) -> list[Any]:
        if self._is_users(kind.__module__) and self._is_new(kind):
            name = f"{_module_name(kind.__module__)}:{kind.__name__}"
            # Cloudpickle rebuilds a class with other special attributes, such as its `__slots__`.
            own = {
                key: value
                for key, value in code_hash.own_attributes(kind)
                if isinstance(value, types.FunctionType) or not (key[0] == key[-1] == "_")
                if not isinstance(value, types.MemberDescriptorType)
            }
            self.waiting.append((name, (kind.__bases__, sorted(own))))
            self.waiting += [(f"{name}.{key}", value) for key, value in own.items()]
        return [kind.__name__]

    def _function_parts(self, function: types.FunctionType) -> list[Any]:
        module, code = function.__globals__.get("__name__", ""), function.__code__
        if not self._is_users(module):
            return self._library_parts(function)
        if self._is_new(function):
            name = f"{_module_name(module)}:{function.__qualname__}"
            self.found.code.setdefault(name, set()).add(code_hash.code_hash(code))
            arguments = reversed(code.co_varnames[: code.co_argcount])
            held = code_hash.closure_of(function)
            held |= zip(arguments, reversed(function.__defaults__ or ()), strict=False)
            held |= (function.__kwdefaults__ or {}) | vars(function)
            self.waiting += [(f"{name}.{key}", value) for key, value in held.items()]
            self.written |= {f"{name}.{key}" for key in _written_names(code)}
            for namespace, key in code_hash.used_globals(function, self._is_users):
                # The method `add` of a data frame does not change it.
                written = _written_names(code, by_method=not _is_array(namespace[key]))
                self._queue_global(namespace, key, is_written=key in written)
            if function.__name__ not in ("__init__", "__post_init__"):
                self.written_attributes |= _written_names(code)
        return [code]

    def _queue_global(self, namespace: Mapping[str, Any], key: str, *, is_written: bool) -> None:
        name, value = f"{_module_name(namespace.get('__name__'))}:{key}", namespace[key]
        if value is None or (type(value) in (dict, list, set) and not value):
            # The initializer of a pool may fill this variable, although no trial calls it.
            functions = [f for f in list(namespace.values()) if isinstance(f, types.FunctionType)]
            is_written |= any(key in _written_names(each.__code__) for each in functions)
        if is_written and not isinstance(value, (type, types.ModuleType)):
            self.written.add(name)
        if not key.startswith("__") and self._is_new((name, id(value))):
            if isinstance(value, (str, PurePath)):
                # A path that is derived from `__file__` differs between machines.
                value = str(value).removeprefix(os.path.dirname(namespace.get("__file__") or ""))
            self.waiting.append((name, value))


@functools.lru_cache(maxsize=1024)
def _written_names(code: types.CodeType, *, by_method: bool = True) -> frozenset[str]:
    """Returns each ``x`` for which a function has ``global x``, ``x[k] = v`` or ``x.append``."""
    steps = list(code_hash.instructions(code))
    return frozenset(
        step.argval
        for at, step in enumerate(steps)
        if step.opname == "STORE_GLOBAL"
        or (
            step.opname.startswith(("LOAD_GLOBAL", "LOAD_DEREF", "LOAD_ATTR"))
            and _adds_to_loaded_value(steps[at + 1 :], by_method=by_method)
        )
    )


def _adds_to_loaded_value(steps: Sequence[dis.Instruction], *, by_method: bool) -> bool:
    """Whether these instructions add an item to the value that is on top of the stack."""
    if steps[0].opname in ("LOAD_ATTR", "LOAD_METHOD"):
        return by_method and steps[0].argval in _ADDING_METHODS
    above = 0
    for step in steps:
        if step.opname == "STORE_SUBSCR":
            return above == 1  # only the key
        above += dis.stack_effect(step.opcode, step.arg, jump=False)
        if above <= 0:
            break
    return False
