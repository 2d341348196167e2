"""Compiles and caches the small Go programs that wrap real libraries, such as hashicorp/raft.

Each program is a folder with ``go.mod`` and ``go.sum``, which pin its modules. The compiler is the
``go`` on the PATH.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from electionlab.real.harness.install import NotInstalledError, cache_folder

#: The folder with the sources of the Go programs that come with this package.
PROGRAMS = Path(__file__).with_name("programs")
#: Compiler flags that turn off inlining and debug information. The Go programs mostly wait for
#: timers and messages, so a fast build matters more than fast code.
FAST_BUILD = ("-gcflags=all=-l -dwarf=false", "-ldflags=-s -w")
MIN_VERSION = (1, 26)
#: With these settings, Go downloads no other toolchain and needs no C compiler.
SETTINGS = {"GOTOOLCHAIN": "local", "GOWORK": "off", "CGO_ENABLED": "0"}


def compiler() -> tuple[str, str]:
    """Returns the path and the version of the ``go`` on the PATH.

    Raises:
        NotInstalledError: Go is missing, or older than `MIN_VERSION`.
    """
    remedy = (
        "Install Go {}.{} or newer from https://go.dev/dl, with `brew install go` (macOS) or with "
        "`conda install -c conda-forge go`"
    ).format(*MIN_VERSION)
    go = shutil.which("go")
    if go is None:
        raise NotInstalledError(f"Go is not on the PATH. {remedy}")
    done = subprocess.run(
        [go, "version"], env=os.environ | SETTINGS, stdin=subprocess.DEVNULL,
        capture_output=True, text=True, check=False,
    )  # fmt: skip
    match = re.search(r"\bgo((\d+)\.(\d+)\S*)", done.stdout)
    if match is None:
        raise NotInstalledError(f"{go} does not report a Go version. {remedy}")
    if (int(match[2]), int(match[3])) < MIN_VERSION:
        raise NotInstalledError(f"{go} is Go {match[1]}, which is too old. {remedy}")
    return go, match[1]


def build(source: Path, tags: Sequence[str] = ()) -> Path:
    """Returns the executable for a Go module, and builds it first unless it is cached.

    Args:
        source: The module's folder, which contains its main package.
        tags: Go build tags.

    Raises:
        NotInstalledError: Go is missing or too old, or it could not download or compile a module.
    """
    go, version = compiler()
    files = sorted([*source.rglob("*.go"), *source.glob("go.*")])
    inputs = repr([version, *tags, *(file.read_bytes() for file in files)])
    program = cache_folder() / f"{source.name}-{hashlib.sha256(inputs.encode()).hexdigest()[:16]}"
    if program.exists():
        return program
    program.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=program.parent, prefix=".go-") as scratch:
        draft = Path(scratch, "program")
        options = ["-mod=readonly", "-trimpath", "-buildvcs=false", f"-tags={','.join(tags)}"]
        done = subprocess.run(
            [go, "build", *options, *FAST_BUILD, "-o", str(draft)],
            cwd=source, env={"GOGC": "400", **os.environ, **SETTINGS}, stdin=subprocess.DEVNULL,
            capture_output=True, text=True, check=False,
        )  # fmt: skip
        if done.returncode:
            raise NotInstalledError(f"Go could not build {source.name}: {done.stderr[-2000:]}")
        draft.replace(program)
    return program
