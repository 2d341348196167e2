#!/usr/bin/env python3
"""Checks who includes whom, in C++ and in Python, and prints every breach as file:line: rule.

The two tables below are the rule; docs and reviews refer to them. Run without arguments it checks
the checkout it stands in; with one argument it checks that tree.
"""

from __future__ import annotations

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
    return list(_check_cpp(root))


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
    return f"{where} not in the table CPP_ROOMS of dev/check_includes.py: add it, or move the file"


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


def _files(folder: Path, suffixes: set[str]) -> Iterator[Path]:
    for base, folders, names in os.walk(folder):
        folders[:] = sorted(name for name in folders if name not in ("__pycache__", ".git"))
        for name in sorted(names):
            if Path(name).suffix in suffixes:
                yield Path(base, name)


if __name__ == "__main__":
    sys.exit(main())
