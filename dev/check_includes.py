#!/usr/bin/env python3
"""Checks the includes between the C++ folders, and prints each violation as file:line: rule.

The table LAYERS holds the rule. The optional argument is the root of the tree to check; the default
is this checkout. import-linter does the same for Python (see pyproject.toml).
"""

from __future__ import annotations

import os
import posixpath
import re
import sys
from collections.abc import Iterator
from pathlib import Path

# Each folder of cpp/electionlab, with the other folders that it may include.
LAYERS: dict[str, set[str]] = {
    "system": set(),
    "core": set(),
    "node": {"core"},
    "detectors": {"core", "node"},
    "services": {"core", "node"},
    "protocols": {"core", "node", "detectors", "services"},
    "sim": {"core", "node"},
    "check": {"system", "core", "node", "sim"},
    "sweep": {"system", "core", "node", "sim"},
    "debugger": {"core", "node", "sim", "catalog"},
    "api": {"core", "node", "sim", "check", "sweep", "catalog"},
    "catalog": {
        "system", "core", "node", "detectors", "services", "protocols", "sim", "check", "sweep",
    },
}  # fmt: skip

# C++ folders that are searched besides cpp/, if they exist.
OTHER_FOLDERS = ("tests/cpp", "bench")

_SUFFIXES = {".h", ".hpp", ".hh", ".inl", ".ipp", ".inc", ".c", ".cc", ".cpp", ".cxx"}
# Literals come first, so that a comment sign inside one is not taken for a comment.
_TOKEN = re.compile(
    r"""R"([^()\\\s]{0,16})\(.*?\)\1" | "(?:\\.|[^"\\\n])*" | '(?:\\.|[^'\\\n])*'
        | //[^\n]* | /\*.*?(?:\*/|\Z)""",
    re.DOTALL | re.VERBOSE,
)
_INCLUDE = re.compile(r"^[ \t]*\#[ \t]*(?:include|include_next|import)\b[ \t]*(.*)$", re.MULTILINE)


def main() -> int:
    root = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[1]
    violations = list(check(root))
    for violation in violations:
        print(violation)
    return 1 if violations else 0


def check(root: Path) -> Iterator[str]:
    """Yields every violation in the tree at `root`, sorted by file."""
    if not (root / "cpp/electionlab").is_dir():
        yield f"{root}: there is no cpp/electionlab here"
    for folder in ("cpp", *OTHER_FOLDERS):
        for path in _files(root / folder):
            name = path.relative_to(root).as_posix()
            own = _layer_of(name)
            if name.startswith("cpp/") and own != "bindings" and own not in LAYERS:
                yield f"{name}:1: {_unknown_layer(own)}"
                continue
            for line, included in _includes(path.read_text(encoding="utf-8")):
                rule = _broken_rule(name, own, included)
                if rule:
                    yield f"{name}:{line}: {rule}"


def _layer_of(name: str) -> str:
    """The layer of a file, given its path from the root. It is "" if the file has none."""
    parts = name.split("/")
    # bench/call is a minimal binding, the baseline for the cost of our calls.
    if parts[:2] in (["cpp", "bindings"], ["bench", "call"]):
        return "bindings"
    if name == "cpp/electionlab/electionlab.h":
        return "api"
    if parts[:2] == ["cpp", "electionlab"] and len(parts) > 3:
        return parts[2]
    return ""


def _unknown_layer(layer: str) -> str:
    where = f"layer {layer} is" if layer else "this file is in a folder that is"
    return f"{where} not in the table LAYERS of dev/check_includes.py: add it, or move the file"


def _includes(text: str) -> Iterator[tuple[int, str]]:
    """Line and argument, as written, of each include that is not inside a comment or a literal."""

    def blank(match: re.Match[str]) -> str:
        token = match[0]
        if token.startswith(("//", "/*")):
            return re.sub(r"[^\n]", " ", token)
        # A raw string may hold lines that look like includes.
        return token if "\n" not in token else re.sub(r"[^\n]", " ", token)

    text = _TOKEN.sub(blank, text)
    for match in _INCLUDE.finditer(text):
        yield text.count("\n", 0, match.start()) + 1, match[1].strip()


def _broken_rule(name: str, own: str, included: str) -> str | None:
    """The rule that an include in file `name` of layer `own` breaks, if any."""
    named = re.match(r'"([^"]+)"|<([^>]+)>', included)
    if not named:
        return f"an include must name its file, so that it can be checked: #include {included}"
    target = named[1] or named[2]
    parts = target.split("/")
    if own != "bindings":
        if parts[0] == "pybind11" or parts[-1] == "Python.h":
            return f"only cpp/bindings includes {target}"
        here = posixpath.normpath(posixpath.join(posixpath.dirname(name), target))
        if parts[0] == "bindings" or here.startswith("cpp/bindings/"):
            return f"nothing includes the bindings ({target})"
    if not name.startswith("cpp/"):
        return None

    is_engine = "electionlab" in parts
    is_relative = own != "bindings" and (".." in parts or named[1] is not None)
    if (is_engine or is_relative) and (parts[0] != "electionlab" or ".." in parts):
        return f'{target}: an include of the engine is written "electionlab/<layer>/<file>.h"'
    if not is_engine:
        return None
    layer = _layer_of("cpp/" + target)
    if layer not in LAYERS:
        return f"{target}: {_unknown_layer(layer)}"
    if own == "bindings" or layer == own or layer in LAYERS[own]:
        return None
    allowed = ", ".join(sorted(LAYERS[own])) or "no other layer"
    return f"{own} may not include {layer} ({target}); it may include {allowed}"


def _files(folder: Path) -> Iterator[Path]:
    for base, folders, names in os.walk(folder):
        folders[:] = sorted(name for name in folders if name not in ("__pycache__", ".git"))
        for name in sorted(names):
            if Path(name).suffix in _SUFFIXES:
                yield Path(base, name)


if __name__ == "__main__":
    sys.exit(main())
