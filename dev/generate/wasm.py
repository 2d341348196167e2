#!/usr/bin/env python3
"""Builds the engine as WebAssembly for saved pages.

It needs emscripten, and zopfli unless the build is --quick. `dev/generate.sh wasm` installs both.

The result is committed, so that installing the package needs no emscripten. Build it again when
tests/browser/test_wasm.py reports that it is stale.
"""

from __future__ import annotations

import argparse
import gzip
import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COMMITTED = ROOT / "python/electionlab/debugger/web/engine.wasm.gz"

#: Each group is compiled as one unit, so that its headers are read once. The checker and scenarios
#: are left out. The ZooKeeper recipes use names that other protocols use too.
UNITS = (
    ("protocols/*/[a-ce-y]*", "protocols/*/z[!k]*"),
    ("protocols/*/d*",),
    ("core/*", "node/*", "sim/*", "debugger/*", "catalog/catalog", "catalog/entry",
     "../bindings/wasm/*"),
    ("detectors/*", "services/*", "sweep/trial*"),
    ("protocols/zookeeper/zk_lock",),
    ("protocols/zookeeper/zk_recipe",),
)  # fmt: skip
COMPILE = (
    "-std=c++20",
    "-ffp-contract=off",
    "-Werror=shift-count-overflow",
    "-Icpp",
    "-include",
    "cpp/bindings/wasm/shim.h",
)
#: The module stands alone: web/engine.js loads it without any of emscripten's JavaScript.
LINK = (
    "--no-entry", "-sSTANDALONE_WASM", "-sWASM_BIGINT", "-sALLOW_MEMORY_GROWTH",
    "-sTOTAL_STACK=1MB", "-sINITIAL_MEMORY=4MB", "-sERROR_ON_UNDEFINED_SYMBOLS=0",
    "-sWARN_ON_UNDEFINED_SYMBOLS=0",
)  # fmt: skip


def smallest_gzip(data: bytes) -> bytes:
    """Every saved page holds the module, and Zopfli makes it 5 % smaller than gzip does."""
    from zopfli.gzip import compress

    return compress(data)


def build(out: Path, level: str, jobs: int) -> None:
    folder = Path(f"build/wasm{level}")  # relative, so that no local path ends up in the module
    (ROOT / folder).mkdir(parents=True, exist_ok=True)
    env = dict(os.environ)
    if launcher := env.get("CMAKE_CXX_COMPILER_LAUNCHER"):
        env["EM_COMPILER_WRAPPER"] = launcher

    def emscripten(*arguments: str | Path) -> None:
        command = ["em++", level, "-fwasm-exceptions", *arguments]
        subprocess.run(command, cwd=ROOT, env=env, check=True)

    def compile_unit(number: int) -> Path:
        cpp, unit = ROOT / "cpp", folder / f"unit{number}.cpp"
        files = [f for name in UNITS[number] for f in sorted(cpp.glob(f"electionlab/{name}.cpp"))]
        (ROOT / unit).write_text("".join(f'#include "{f.relative_to(cpp)}"\n' for f in files))
        emscripten(*COMPILE, "-c", unit, "-o", unit.with_suffix(".o"))
        return unit.with_suffix(".o")

    with ThreadPoolExecutor(jobs) as pool:
        objects = list(pool.map(compile_unit, range(len(UNITS))))
    emscripten(*LINK, *objects, "-o", folder / "engine.wasm")
    module = (ROOT / folder / "engine.wasm").read_bytes()
    size = out.write_bytes(gzip.compress(module, 1) if level == "-O0" else smallest_gzip(module))
    print(f"{out.name}: {len(module):,} bytes, {size:,} compressed")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", type=Path, metavar="FILE", help="build FILE, unoptimised")
    parser.add_argument("--jobs", type=int, default=2)
    arguments = parser.parse_args()
    if not shutil.which("em++"):
        sys.exit("em++ was not found. Install it with: apt-get install emscripten")
    build(arguments.quick or COMMITTED, "-O0" if arguments.quick else "-Os", arguments.jobs)


if __name__ == "__main__":
    main()
