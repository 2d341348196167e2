"""Finds the Go compiler, which builds a course's solution."""

import os
import re
import shutil
import subprocess
from pathlib import Path

#: Compiler flags that turn off inlining and debug information. The Go programs mostly wait for
#: timers and messages, so a fast build matters more than fast code.
FAST_BUILD = ("-gcflags=all=-l -dwarf=false", "-ldflags=-s -w")
MIN_VERSION = (1, 26)
#: With these settings, Go downloads no other toolchain and needs no C compiler.
SETTINGS = {"GOTOOLCHAIN": "local", "GOWORK": "off", "CGO_ENABLED": "0"}


class NotInstalledError(RuntimeError):
    """A program that is needed is not installed; the message says how to install it."""


def cache_folder() -> Path:
    """Returns the folder in which downloaded and compiled programs are kept."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "electionlab")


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
        [go, "version"],
        env=os.environ | SETTINGS,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    match = re.search(r"\bgo((\d+)\.(\d+)\S*)", done.stdout)
    if match is None:
        raise NotInstalledError(f"{go} does not report a Go version. {remedy}")
    if (int(match[2]), int(match[3])) < MIN_VERSION:
        raise NotInstalledError(f"{go} is Go {match[1]}, which is too old. {remedy}")
    return go, match[1]
