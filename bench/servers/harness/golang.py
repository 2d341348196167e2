"""Compiles and caches the small Go programs that wrap real libraries, such as hashicorp/raft.

Each program is a folder with ``go.mod`` and ``go.sum``, which pin its modules. The compiler is the
``go`` on the PATH.
"""

from __future__ import annotations

import hashlib
import os
import subprocess
import tempfile
from pathlib import Path

from electionlab.tools.test_raft.golang import (
    FAST_BUILD,
    SETTINGS,
    NotInstalledError,
    cache_folder,
    compiler,
)

#: The folder with the sources of the Go programs that the rig needs.
PROGRAMS = Path(__file__).with_name("programs")


def build(source: Path) -> Path:
    """Returns the executable for a Go module, and builds it first unless it is cached.

    Args:
        source: The module's folder, which contains its main package.

    Raises:
        NotInstalledError: Go is missing or too old, or it could not download or compile a module.
    """
    go, version = compiler()
    files = sorted([*source.rglob("*.go"), *source.glob("go.*")])
    inputs = repr([version, *(file.read_bytes() for file in files)])
    program = cache_folder() / f"{source.name}-{hashlib.sha256(inputs.encode()).hexdigest()[:16]}"
    if program.exists():
        return program
    program.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=program.parent, prefix=".go-") as scratch:
        draft = Path(scratch, "program")
        options = ["-mod=readonly", "-trimpath", "-buildvcs=false"]
        done = subprocess.run(
            [go, "build", *options, *FAST_BUILD, "-o", str(draft)],
            cwd=source,
            env={"GOGC": "400", **os.environ, **SETTINGS},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise NotInstalledError(f"Go could not build {source.name}: {done.stderr[-2000:]}")
        draft.replace(program)
    return program
