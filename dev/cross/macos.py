"""Checks the syntax of the engine and its bindings as a compiler for macOS 13.3 on ARM would.

    python dev/cross/macos.py build/test

The units and their flags come from a CMake build tree. Clang, libc++ and Apple's C headers come
from the package ziglang. Nothing is linked or run.
"""

from __future__ import annotations

import argparse
import json
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import ziglang

ZIG = Path(ziglang.__file__).parent
HEADERS = ("libcxx/include", "libcxxabi/include", "include", "libc/include/any-darwin-any")
FEATURES = "THREADS MONOTONIC_CLOCK TERMINAL FILESYSTEM RANDOM_DEVICE LOCALIZATION UNICODE"
# `zig c++` configures libc++ itself, but it switches Apple's marks "introduced in macOS N" off.
COMPILER = [
    *(str(ZIG / "zig"), "clang", "-x", "c++", "-std=c++20", "-fsyntax-only", "-nostdinc"),
    "--target=arm64-apple-macosx13.3",
    *(f"-isystem{ZIG / 'lib' / folder}" for folder in HEADERS),
    *(f"-D_LIBCPP_HAS_{feature}=1" for feature in FEATURES.split()),
    "-D_LIBCPP_HAS_WIDE_CHARACTERS=1",
    "-D_LIBCPP_HAS_VENDOR_AVAILABILITY_ANNOTATIONS=1",
    "-D_LIBCPP_HAS_MUSL_LIBC=0",
    "-D_LIBCPP_ABI_VERSION=1",
    "-D_LIBCPP_ABI_NAMESPACE=__1",
    "-D_LIBCPP_PSTL_BACKEND_SERIAL",
    "-D_LIBCPP_HARDENING_MODE=_LIBCPP_HARDENING_MODE_NONE",
    "-D_LIBCPP_ASSERTION_SEMANTIC_DEFAULT=_LIBCPP_ASSERTION_SEMANTIC_IGNORE",
    "-Werror",
    "-Wno-unknown-warning-option",  # the build tree may name warnings that only gcc has
]
TARGETS = ("electionlab_protocol", "electionlab", "bindings")
TOO_NEW = """#include <charconv>
void parse(const char* text, double& value) { std::from_chars(text, text + 1, value); }
"""


def require_availability_marks() -> None:
    result = subprocess.run([*COMPILER, "-"], input=TOO_NEW, capture_output=True, text=True)
    if "is unavailable: introduced in macOS" not in result.stderr:
        sys.exit(
            "error: the compiler must refuse std::from_chars of a double as unavailable in macOS "
            f"13.3, or this check proves nothing. It said:\n{result.stderr or 'nothing'}"
        )


def copy_python_headers(folder: Path) -> None:
    """Copies this Python's headers, with a pyconfig.h that a compiler for macOS accepts."""
    headers = Path(sysconfig.get_path("include"))
    shutil.copytree(headers, folder, dirs_exist_ok=True)
    # Debian's pyconfig.h only chooses among those of several Linux architectures.
    real = headers.parent / (sysconfig.get_config_var("MULTIARCH") or "") / headers.name
    config = ((real if real.exists() else headers) / "pyconfig.h").read_text(encoding="utf-8")
    (folder / "pyconfig.h").write_text(f"{config}\n#undef HAVE_CRYPT_H\n", encoding="utf-8")


def units(tree: Path) -> dict[str, list[str]]:
    """Each unit's file, with its include paths, macros and warnings."""
    entries = json.loads((tree / "compile_commands.json").read_text(encoding="utf-8"))
    found = {}
    for target in TARGETS:
        own = [entry for entry in entries if f"CMakeFiles/{target}.dir/" in entry["command"]]
        if not own:
            sys.exit(f"error: {tree} does not build the target {target}")
        for entry in own:
            if "cmake_pch" not in entry["file"]:
                words = shlex.split(entry["command"].replace(" -isystem ", " -isystem"))
                found[entry["file"]] = [w for w in words if re.match("-[IDW]|-isystem", w)]
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("tree", type=Path, help="a CMake build tree with the Python module")
    parser.add_argument("--jobs", type=int, default=2, help="the number of compilers at a time")
    arguments = parser.parse_args()
    require_availability_marks()
    flags = units(arguments.tree)
    with tempfile.TemporaryDirectory() as python, ThreadPoolExecutor(arguments.jobs) as pool:
        copy_python_headers(Path(python))

        def check(file: str) -> int:
            return subprocess.run([*COMPILER, f"-isystem{python}", *flags[file], file]).returncode

        failed = sum(status != 0 for status in pool.map(check, flags))
    print(f"macOS 13.3 accepts {len(flags) - failed} of {len(flags)} units")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
