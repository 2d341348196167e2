#!/usr/bin/env python3
"""Fuzzes every reader of untrusted files, and prints what it found.

    tests/fuzz/run.py                         all readers, one minute each
    tests/fuzz/run.py --seconds 600 trace     one reader, ten minutes
    tests/fuzz/run.py --seconds 5 together    all that are written in Python, in one go

The readers written in Python are in tests/fuzz/readers.py. "scenario" is the one in C++; it needs
clang, and builds the engine first. An input that breaks a reader is left in build/fuzz: put it into
tests/fuzz/found, where the normal tests try it, and repair the reader.
"""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "build" / "fuzz"
IN_PYTHON = (
    "trace", "observed", "task", "seeds", "sweep", "calibration", "journal", "result", "logs",
)  # fmt: skip
PROGRAM = FOLDER / "engine" / "fuzz_scenario"


def main() -> int:
    parser = argparse.ArgumentParser(description="Fuzzes the readers of files from outside.")
    parser.add_argument("readers", nargs="*", metavar="READER", help=", ".join(names()))
    parser.add_argument("--seconds", type=int, default=60, help="for each reader")
    given = parser.parse_args()
    unknown = set(given.readers) - {*names(), "together"}
    if unknown:
        parser.error(f"{', '.join(sorted(unknown))}: must be of {', '.join(names())}")
    harm = 0
    for name in given.readers or names():
        harm += not run(name, given.seconds)
    return 1 if harm else 0


def names() -> tuple[str, ...]:
    return (*IN_PYTHON, "scenario")


def run(name: str, seconds: int) -> bool:
    """Runs one fuzzer, and returns whether it found nothing."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    options = [f"-max_total_time={seconds}", "-print_final_stats=1"]
    if name == "scenario":
        build()
        corpus = FOLDER / name
        corpus.mkdir(exist_ok=True)
        command = [
            str(PROGRAM),
            str(corpus),
            str(ROOT / "tests/scenarios"),
            "-timeout=120",
            f"-artifact_prefix={FOLDER}/{name}-",
            "-max_len=3000",
            *options,
        ]
    else:
        script = ROOT / "tests" / "fuzz" / "run_reader.py"
        command = [sys.executable, str(script), name, str(FOLDER), *options]
    began = time.monotonic()
    log = FOLDER / f"{name}.log"
    with log.open("w") as out:
        code = subprocess.run(command, stdout=out, stderr=out, check=False).returncode
    said = log.read_text(errors="replace")
    tried = re.search(r"number_of_executed_units: (\d+)", said)
    found = re.search(r"Test unit written to (\S+)", said)
    result = "nothing" if code == 0 else found[1] if found else f"see {log}"
    count = int(tried[1]) if tried else 0
    print(
        f"{name:<12}{time.monotonic() - began:6.0f} s  {count:>10,} inputs  found: {result}",
        flush=True,
    )
    return code == 0


def build() -> None:
    """Builds the fuzzer of scenario files."""
    settings = (
        "-DCMAKE_BUILD_TYPE=Debug",
        "-DCMAKE_CXX_FLAGS_DEBUG=-O1 -g1",
        "-DELECTIONLAB_FUZZ=ON",
        "-DELECTIONLAB_SANITIZE=address,undefined",
        "-DELECTIONLAB_PRECOMPILE=ON",
    )
    compiler = os.environ.get("CLANG", "clang++")
    subprocess.run(
        [
            "cmake",
            "-S",
            str(ROOT),
            "-B",
            str(PROGRAM.parent),
            "-G",
            "Ninja",
            "--log-level=WARNING",
            f"-DCMAKE_CXX_COMPILER={compiler}",
            *settings,
        ],
        check=True,
    )
    subprocess.run(["cmake", "--build", str(PROGRAM.parent), "--target", PROGRAM.name], check=True)


if __name__ == "__main__":
    sys.exit(main())
