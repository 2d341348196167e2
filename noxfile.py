#!/usr/bin/env -S uv run --script
# /// script
# dependencies = ["nox"]
# ///
"""Every task of a contributor by name: ``nox -l`` lists them, ``nox -s format`` runs one.

The test suite has its own command, dev/test.sh.

All run in .venv, which dev/setup.sh makes, wherever nox itself is installed. Words after "--" go to
the task's own command: ``nox -s tests -- tests/python/traces/test_trace.py``.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

import nox

nox.needs_version = ">=2024.10.9"
nox.options.default_venv_backend = "none"
task = nox.session(default=False)

ROOT = Path(__file__).parent
VENV = ROOT / ".venv"
PYTHON = str(VENV / "bin/python") if VENV.exists() else sys.executable
JOBS = "2"
os.environ["PATH"] = f"{Path(PYTHON).parent}{os.pathsep}{os.environ['PATH']}"

# --- While you work -------------------------------------------------------------------------------


@task
def build(session: nox.Session) -> None:
    """Build the engine and install the package so that edits in Python count at once."""
    run(session, "bash", "dev/setup.sh", "--edit")


@nox.session
def tests(session: nox.Session) -> None:
    """Run the fast Python tests, or those that you name."""
    if not session.posargs:
        need(session, "test_packages")
    quick = ("-m", "not slow", "-n", JOBS)
    run(session, PYTHON, "-m", "pytest", *(session.posargs or quick))


@task
def protocol(session: nox.Session) -> None:
    """Build and run the C++ tests of the protocols that you name: nox -s protocol -- bully zab."""
    if not session.posargs:
        session.error("name a protocol: nox -s protocol -- bully")
    need(session, "catch2")
    chosen = f"-DELECTIONLAB_PROTOCOLS={';'.join(session.posargs)}"
    run(
        session,
        "cmake",
        "-S",
        ".",
        "-B",
        "build/dev",
        "-G",
        "Ninja",
        "--log-level=WARNING",
        "-DCMAKE_BUILD_TYPE=Debug",
        "-DCMAKE_CXX_FLAGS_DEBUG=-g1",
        "-DELECTIONLAB_TESTS=ON",
        f"-DCMAKE_PREFIX_PATH={ROOT / 'build/debian/usr'}",
        "-DELECTIONLAB_PRECOMPILE=ON",
        chosen,
    )
    run(session, "cmake", "--build", "build/dev")
    run(session, "build/dev/core_tests", ",".join(f"[{name}]" for name in session.posargs))


@nox.session(name="format", default=False)
def format_(session: nox.Session) -> None:
    """Format the Python and C++ files, and repair what ruff can."""
    run(session, PYTHON, "-m", "ruff", "check", "--fix", *(session.posargs or ["."]))
    run(session, PYTHON, "-m", "ruff", "format", *(session.posargs or ["."]))
    folders = [ROOT / name for name in ("cpp", "tests", "bench")]
    sources = [
        str(f) for folder in folders for f in folder.rglob("*") if f.suffix in (".h", ".cpp")
    ]
    run(session, "clang-format", "-i", *sources)


@task
def generated(session: nox.Session) -> None:
    """Write anew what is made from the code: type stubs, scenarios and the docs' tables."""
    run(session, PYTHON, "dev/generate/stubs.py")
    run(session, PYTHON, "dev/generate/scenarios.py", "--rewrite")
    run(session, PYTHON, "dev/generate/tables.py")


@task
def wasm(session: nox.Session) -> None:
    """Build the engine as WebAssembly for saved pages; commit the result."""
    need(session, "emscripten")
    run(session, PYTHON, "-m", "pip", "install", "--quiet", "zopfli==0.4.3")
    run(session, PYTHON, "dev/generate/wasm.py", *session.posargs)


@task
def site(session: nox.Session) -> None:
    """Build the documentation as a site."""
    need(session, "test_packages")
    need(session, "docs")
    run(session, PYTHON, "dev/generate/site.py", *session.posargs)


@task
def notebooks(session: nox.Session) -> None:
    """Execute notebooks and save their outputs: nox -s notebooks -- 02."""
    need(session, "test_packages")
    run(session, PYTHON, "dev/generate/notebooks.py", "--write", *session.posargs)


@task
def mutants(session: nox.Session) -> None:
    """Make small wrong changes to the protocols' rules, and see which of them the tests notice."""
    run(session, PYTHON, "tests/mutants/run.py", *session.posargs)


@task
def bench(session: nox.Session) -> None:
    """Measure speed; a comparison counts only within one run."""
    run(session, PYTHON, "bench/run.py", *session.posargs)


# --- To publish -----------------------------------------------------------------------------------


@task
def release(session: nox.Session) -> None:
    """Build and try the source archive and the wheels, in dist/: nox -s release -- linux."""
    run(session, "bash", "dev/release.sh", *session.posargs)


# --- Shared ---------------------------------------------------------------------------------------


def run(session: nox.Session, *command: str, **env: str) -> None:
    """Runs a command; a failure ends the task."""
    session.run(*command, env=env, log=False)


def need(session: nox.Session, what: str) -> None:
    """Installs something if it is missing, with the function setup_WHAT of dev/setup.sh."""
    run(session, "bash", "-c", f". dev/setup.sh && setup_{what}")


if __name__ == "__main__":
    nox.main()
