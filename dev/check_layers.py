#!/usr/bin/env python3
"""Checks who includes whom, in C++ and in Python, and prints every breach as file:line: rule.

The two tables below are the rule; docs and reviews refer to them. Run without arguments it checks
the checkout it stands in; with one argument it checks that tree.
"""

from __future__ import annotations

import ast
import os
import posixpath
import re
import sys
from collections.abc import Iterator
from pathlib import Path

# Room under cpp/electionlab -> the other rooms it may include. Protocols and sim are strangers.
CPP_ROOMS: dict[str, set[str]] = {
    "core": set(),
    "node": {"core"},
    "detectors": {"core", "node"},
    "services": {"core", "node"},
    "protocols": {"core", "node", "detectors", "services"},
    "sim": {"core", "node"},
    "check": {"core", "node", "sim"},
    "sweep": {"core", "node", "sim"},
    "debugger": {"core", "node", "sim"},
    "catalog": {
        "core", "node", "detectors", "services", "protocols", "sim", "check", "sweep",
    },
}  # fmt: skip

# Rooms of python/electionlab, by floor. A module imports from its own room and from lower floors,
# wherever the import stands: in a function and under TYPE_CHECKING too. Inside a room, modules
# import each other without a circle.
PYTHON_FLOORS: tuple[set[str], ...] = (
    {"_core"},  # the compiled engine
    {"cluster"},  # run it, break it, go back
    {"look"},  # let me see it
    {"checker", "sweeps"},  # is it right in every order of events? what do thousands of runs say?
    {"studies", "museum", "classroom", "real"},  # measured papers; known bugs; exercises; servers
    {"cli"},  # I type commands
    {"__init__", "__main__"},  # the front
)

# The only exception: through it, clusters and traces offer their pictures and the debugger.
HATCH = "cluster/above.py"

# Library -> modules that may import it, as a pattern of their path; naming its types is free.
PYTHON_LIBRARIES: dict[str, str] = {
    "anywidget": r"look/debugger/",
    "matplotlib": r"look/|\w+/(\w+/)?(\w+_)?pictures\.py",
}

# C++ folders that are searched besides cpp/, if they exist.
CPP_USERS = ("tests/cpp", "bench")

_CPP_SUFFIXES = {".h", ".hpp", ".hh", ".inl", ".ipp", ".inc", ".c", ".cc", ".cpp", ".cxx"}
# Literals come first, so that a comment sign inside one is not taken for a comment.
_CPP_TOKEN = re.compile(
    r"""R"([^()\\\s]{0,16})\(.*?\)\1" | "(?:\\.|[^"\\\n])*" | '(?:\\.|[^'\\\n])*'
        | //[^\n]* | /\*.*?(?:\*/|\Z)""",
    re.DOTALL | re.VERBOSE,
)
_INCLUDE = re.compile(r"^[ \t]*\#[ \t]*(?:include|include_next|import)\b[ \t]*(.*)$", re.MULTILINE)


def main() -> int:
    root = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[1]
    breaches = check(root)
    for breach in breaches:
        print(breach)
    return 1 if breaches else 0


def check(root: Path) -> list[str]:
    """Returns every breach in the tree at `root`, sorted by file."""
    return [*_check_cpp(root), *_check_python(root)]


# --- C++ ------------------------------------------------------------------------------------------


def _check_cpp(root: Path) -> Iterator[str]:
    if not (root / "cpp/electionlab").is_dir():
        yield f"{root}: there is no cpp/electionlab here"
    for folder in ("cpp", *CPP_USERS):
        for path in _files(root / folder, _CPP_SUFFIXES):
            name = path.relative_to(root).as_posix()
            own = _cpp_room(name)
            if name.startswith("cpp/") and own != "bindings" and own not in CPP_ROOMS:
                yield f"{name}:1: {_no_cpp_room(own)}"
                continue
            for line, included in _includes(path.read_text(encoding="utf-8")):
                rule = _cpp_rule(name, own, included)
                if rule:
                    yield f"{name}:{line}: {rule}"


def _cpp_room(name: str) -> str:
    """The room of a file, by its path from the root; "bindings" and "" for neither."""
    parts = name.split("/")
    # bench/call is the minimal binding that ours are measured beside.
    if parts[:2] in (["cpp", "bindings"], ["bench", "call"]):
        return "bindings"
    if parts[:2] == ["cpp", "electionlab"] and len(parts) > 3:
        return parts[2]
    return ""


def _no_cpp_room(room: str) -> str:
    where = f"room {room} is" if room else "this file is in a room that is"
    return f"{where} not in the table CPP_ROOMS of dev/check_layers.py: add it, or move the file"


def _includes(text: str) -> Iterator[tuple[int, str]]:
    """Line and argument, as written, of each include that is not inside a comment or a literal."""

    def blank(match: re.Match[str]) -> str:
        token = match[0]
        if token.startswith(("//", "/*")):
            return re.sub(r"[^\n]", " ", token)
        # A raw string may hold lines that look like includes.
        return token if "\n" not in token else re.sub(r"[^\n]", " ", token)

    text = _CPP_TOKEN.sub(blank, text)
    for match in _INCLUDE.finditer(text):
        yield text.count("\n", 0, match.start()) + 1, match[1].strip()


def _cpp_rule(name: str, own: str, included: str) -> str | None:
    """The rule that an include in file `name` of room `own` breaks, if any."""
    named = re.match(r'"([^"]+)"|<([^>]+)>', included)
    if not named:
        return f"an include must name its file, so that it can be checked: #include {included}"
    target = named[1] or named[2]
    parts = target.split("/")
    if own != "bindings":
        # bench/call/ is a module of its own, which the calls of ours are measured against.
        is_peer = name.startswith("bench/call/")
        if not is_peer and (parts[0] == "pybind11" or parts[-1] == "Python.h"):
            return f"only cpp/bindings includes {target}"
        here = posixpath.normpath(posixpath.join(posixpath.dirname(name), target))
        if parts[0] == "bindings" or here.startswith("cpp/bindings/"):
            return f"nothing includes the bindings ({target})"
    if not name.startswith("cpp/"):
        return None

    is_engine = "electionlab" in parts
    is_relative = own != "bindings" and (".." in parts or named[1] is not None)
    if (is_engine or is_relative) and (parts[0] != "electionlab" or ".." in parts):
        return f'{target}: an include of the engine is written "electionlab/<room>/<file>.h"'
    if not is_engine:
        return None
    room = _cpp_room("cpp/" + target)
    if room not in CPP_ROOMS:
        return f"{target}: {_no_cpp_room(room)}"
    if own == "bindings" or room == own or room in CPP_ROOMS[own]:
        return None
    allowed = ", ".join(sorted(CPP_ROOMS[own])) or "no other room"
    return f"{own} may not include {room} ({target}); it may include {allowed}"


# --- Python ---------------------------------------------------------------------------------------


def _check_python(root: Path) -> Iterator[str]:
    package = root / "python/electionlab"
    if not package.is_dir():
        yield f"{root}: there is no python/electionlab here"
    floors = {room: floor for floor, rooms in enumerate(PYTHON_FLOORS) for room in rooms}
    graph: dict[str, dict[str, int]] = {}
    unknown = set()
    for path in _files(package, {".py"}):
        inside = path.relative_to(package)
        name, parts = path.relative_to(root).as_posix(), inside.with_suffix("").parts
        own = parts[0]
        if own not in floors:
            if own not in unknown:
                yield f"{name}:1: {own} has no floor: move it into a room of dev/check_layers.py"
            unknown.add(own)
            continue
        if inside.as_posix() == HATCH:
            continue
        used = graph.setdefault(name, {})
        for line, target, typing_only in _imports(path, ("electionlab", *parts)):
            library, _, rest = target.partition(".")
            home = PYTHON_LIBRARIES.get(library)
            if home and not typing_only and not re.match(home, inside.as_posix()):
                yield f"{name}:{line}: {library} is imported only by {home}"
            if library != "electionlab":
                continue
            room = rest.split(".")[0]
            if room not in floors:
                room = "__init__"  # a name of the package's front
            if room != own and floors[room] >= floors[own]:
                yield f"{name}:{line}: {own} may not import {room}, which lies no floor below it"
            module = _module(package, rest)
            if module and not typing_only:
                used.setdefault(module.relative_to(root).as_posix(), line)
    yield from _circles(graph)


def _module(package: Path, dotted: str) -> Path | None:
    """The file that an import of this name runs, if it is one of the package."""
    path = package / dotted.replace(".", "/")
    if path.parent == package and path.with_suffix(".pyi").is_file():
        return None  # the compiled engine
    for found in (path.with_suffix(".py"), path / "__init__.py", path.parent.with_suffix(".py"),
                  path.parent / "__init__.py"):  # fmt: skip
        if found.is_file():
            return found
    return None


def _circles(graph: dict[str, dict[str, int]]) -> Iterator[str]:
    """One breach for each import that closes a circle."""
    done: set[str] = set()
    way: list[str] = []

    def walk(module: str) -> Iterator[str]:
        way.append(module)
        for used, line in graph.get(module, {}).items():
            if used in way:
                circle = [Path(step).stem for step in [*way[way.index(used) :], used]]
                yield f"{module}:{line}: closes a circle of imports: {' > '.join(circle)}"
            elif used not in done:
                yield from walk(used)
        done.add(way.pop())

    for module in graph:
        if module not in done:
            yield from walk(module)


def _imports(path: Path, module: tuple[str, ...]) -> Iterator[tuple[int, str, bool]]:
    """Line, absolute dotted name and "only for types?" of each import, wherever it stands."""
    package = module[:-1]

    def walk(node: ast.AST, typing_only: bool) -> Iterator[tuple[int, str, bool]]:
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield node.lineno, alias.name, typing_only
        elif isinstance(node, ast.ImportFrom):
            base = package[: len(package) - node.level + 1] if node.level else ()
            start = [*base, *((node.module or "").split(".") if node.module else ())]
            for alias in node.names:
                yield node.lineno, ".".join([*start, alias.name]), typing_only
        elif isinstance(node, ast.Call):
            called = ast.unparse(node.func).split(".")[-1]
            if called in ("import_module", "__import__") and node.args:
                name = node.args[0]
                if isinstance(name, ast.Constant) and isinstance(name.value, str):
                    yield node.lineno, name.value, typing_only
        if isinstance(node, ast.If) and ast.unparse(node.test).split(".")[-1] == "TYPE_CHECKING":
            for statement in node.body:
                yield from walk(statement, True)
            for statement in node.orelse:
                yield from walk(statement, typing_only)
            return
        for child in ast.iter_child_nodes(node):
            yield from walk(child, typing_only)

    yield from walk(ast.parse(path.read_text(encoding="utf-8"), filename=str(path)), False)


def _files(folder: Path, suffixes: set[str]) -> Iterator[Path]:
    for base, folders, names in os.walk(folder):
        folders[:] = sorted(name for name in folders if name not in ("__pycache__", ".git"))
        for name in sorted(names):
            if Path(name).suffix in suffixes:
                yield Path(base, name)


if __name__ == "__main__":
    sys.exit(main())
