"""Hashes of the user's code that two processes can compare, with one hash for each name.

`code_hash` does not serve for this. It changes with anything that might matter, such as the
contents of a cache or the version of NumPy, in which two processes with the same code may differ.
"""

from __future__ import annotations

import contextlib
import dataclasses
import dis
import functools
import itertools
import os
import sys
import types
from collections.abc import Mapping, Sequence
from pathlib import PurePath
from typing import Any

import numpy as np

from electionlab._util import code_hash
from electionlab._util.labels import is_graph

# The packages whose objects are plain values. Others, such as a logger, belong to their process.
_VALUE_PACKAGES = frozenset({
    "argparse", "array", "builtins", "collections", "datetime", "decimal", "electionlab",
    "fractions", "functools", "operator", "pathlib", "re", "types",
})  # fmt: skip
# The modules whose base classes add no state to an object.
_INTERFACE_MODULES = frozenset({"abc", "collections.abc", "typing"})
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
    for name in () if like else walk.written:
        walk.found.variables.pop(name, None)
    return walk.found


def _module_name(name: object) -> str:
    # A worker of `multiprocessing` imports the script under another name.
    return "__main__" if name == "__mp_main__" else str(name)


def _class_name(kind: type) -> str:
    return f"{_module_name(kind.__module__)}:{kind.__name__}"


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
        classes = [each for each in kind.__mro__[:-1] if each.__module__ not in _INTERFACE_MODULES]
        if not classes or not all(self._is_users(each.__module__) for each in classes):
            return None
        if not hasattr(item, "__dict__") and not hasattr(kind, "__slots__"):  # a compiled class
            return None
        own = getattr(item, "__dict__", {}) | {
            key: getattr(item, key)
            for each in classes
            for key, member in code_hash.own_attributes(each)
            if isinstance(member, types.MemberDescriptorType) and hasattr(item, key)
        }
        if _package(kind.__module__) == "__main__":
            # A worker may get only the pickled state, on which `__getstate__` can then fail.
            with contextlib.suppress(Exception):
                own = dict(**item.__getstate__())
        return {
            key: value
            for key, value in sorted(own.items())
            if not isinstance(getattr(kind, key, None), functools.cached_property)
        }

    def split_object(self, name: str, value: Any) -> Any:
        """Queues the attributes of a user's object one by one, since only some may be a cache."""
        own = self._attributes(value)
        if own is None or not self._is_new(id(value)):
            return value
        self.waiting += [(f"{name}.{key}", item) for key, item in own.items()]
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
        # Cloudpickle rebuilds a script's class without slots, so its objects pickle differently.
        if _package(kind.__module__) == "__main__" and (own := self._attributes(item)) is not None:
            return [kind, own]
        if is_graph(kind):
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
            name = _class_name(kind)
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
            for namespace, key in code_hash.used_globals(function, self._is_users):
                self._queue_global(namespace, key)
            for (key, *attributes), by_method in _writes(code):
                if key in held:
                    self._mark_written(f"{name}.{key}", held[key], attributes, by_method=by_method)
                # A method that writes to its own class may be a setter that no trial calls.
                elif not function.__qualname__.startswith(f"{key}."):
                    variable = f"{_module_name(module)}:{key}", function.__globals__.get(key)
                    self._mark_written(*variable, attributes, by_method=by_method)
        return [code]

    def _mark_written(self, name: str, value: Any, path: list[str], *, by_method: bool) -> None:
        """Leaves out the variable that the attributes in ``path`` lead to from ``value``."""
        for key in path:
            if isinstance(value, types.ModuleType):
                name = f"{_module_name(value.__name__)}:{key}"
            else:
                name = f"{_class_name(value) if isinstance(value, type) else name}.{key}"
            value = (self._attributes(value) or getattr(value, "__dict__", {})).get(key)
        # The method `add` of a class, a module or a data frame does not change it.
        if not isinstance(value, (type, types.ModuleType)) and not (by_method and _is_array(value)):
            self.written.add(name)
            self._class_parts(type(value))  # Its methods still count.

    def _queue_global(self, namespace: Mapping[str, Any], key: str) -> None:
        name, value = f"{_module_name(namespace.get('__name__'))}:{key}", namespace[key]
        if value is None or (type(value) in (dict, list, set) and not value):
            # The initializer of a pool may fill this variable, although no trial calls it.
            functions = [f for f in list(namespace.values()) if isinstance(f, types.FunctionType)]
            if any(path == (key,) for each in functions for path, _ in _writes(each.__code__)):
                self.written.add(name)
        if not key.startswith("__") and self._is_new((name, id(value))):
            if isinstance(value, (str, PurePath)):
                # A path that is derived from `__file__` differs between machines.
                value = str(value).removeprefix(os.path.dirname(namespace.get("__file__") or ""))
            self.waiting.append((name, value))


@functools.lru_cache(maxsize=1024)
def _writes(code: types.CodeType) -> list[tuple[tuple[str, ...], bool]]:
    """Returns what a function writes outside its local variables, and whether by a method.

    For example, ``x[k] += 1`` gives ``(("x",), False)`` and ``x.y.append(1)`` gives
    ``(("x", "y"), True)``. A plain ``x.y = 1`` does not count, since it may override a setting.
    """
    steps = [step for step in code_hash.instructions(code) if step.opname != "EXTENDED_ARG"]
    found: list[tuple[tuple[str, ...], bool]] = []
    for at, step in enumerate(steps):
        if step.opname == "STORE_GLOBAL":
            found.append(((step.argval,), False))
        elif step.opname == "LOAD_GLOBAL" or (
            step.opname == "LOAD_DEREF" and step.argval in code.co_freevars
        ):
            path, rest = [step.argval], steps[at + 1 :]
            while _loads_attribute(rest[0]):
                path.append(rest.pop(0).argval)
            if len(path) > 1 and path[-1] in _ADDING_METHODS:
                found.append((tuple(path[:-1]), True))
            elif rest[0].opname in ("COPY", "DUP_TOP") and _loads_attribute(rest[1]):  # x.y += 1
                found.append(((*path, rest[1].argval), False))
            elif _writes_item(rest):
                found.append((tuple(path), False))
    return found


def _loads_attribute(step: dis.Instruction) -> bool:
    return step.opname in ("LOAD_ATTR", "LOAD_METHOD")


def _writes_item(steps: Sequence[dis.Instruction]) -> bool:
    """Whether these instructions write an item of the value that is on top of the stack."""
    above = 0
    for step, following in itertools.pairwise(steps):
        # An augmented assignment begins by duplicating the container and the key.
        copies_both = step.opname == following.opname == "COPY" and step.arg == 2
        if step.opname in ("STORE_SUBSCR", "DUP_TOP_TWO") or copies_both:
            return above == 1  # only the key
        above += dis.stack_effect(step.opcode, step.arg, jump=False)
        if above <= 0:
            is_item = above == 0 and (step.opname == "BINARY_SUBSCR" or step.argrepr == "[]")
            return is_item and _loads_attribute(following) and following.argval == "append"
    return False
