#!/usr/bin/env -S uv run --script
# /// script
# dependencies = ["nox"]
# ///
"""Every task of a contributor by name: ``nox -l`` lists them, ``nox -s lint`` runs one.

All run in .venv, which dev/setup.sh makes, wherever nox itself is installed. Words after "--" go to
the task's own command: ``nox -s tests -- tests/python/traces/test_trace.py``.
"""

from __future__ import annotations

import os
import re
import shutil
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

# The compilers that dev/test.sh has found, or those that are called so.
GCC, CLANG = os.environ.get("GCC", "g++"), os.environ.get("CLANG", "clang++")
#: dev/test.sh prints in its last line what has passed.
PASSED = ROOT / "build/passed"

# --- While you work -------------------------------------------------------------------------------


@task
def build(session: nox.Session) -> None:
    """Build the engine and install the package so that edits in Python count at once."""
    run(session, "bash", "dev/setup.sh", "--edit")


@nox.session
def tests(session: nox.Session) -> None:
    """Run the Python tests without real servers and browsers, or those that you name."""
    if not session.posargs:
        need(session, "test_packages")
    quick = ("-m", "not (browser or server or slow)", "-n", JOBS)
    run(session, PYTHON, "-m", "pytest", *(session.posargs or quick))


@task
def protocol(session: nox.Session) -> None:
    """Build and run the C++ tests of the protocols that you name: nox -s protocol -- bully zab."""
    if not session.posargs:
        session.error("name a protocol: nox -s protocol -- bully")
    need(session, "catch2")
    chosen = f"-DELECTIONLAB_PROTOCOLS={';'.join(session.posargs)}"
    configure(session, "dev", GCC, "-g1", chosen)
    run(session, "cmake", "--build", "build/dev")
    run(session, "build/dev/core_tests", ",".join(f"[{name}]" for name in session.posargs))


@nox.session(name="format", default=False)
def format_(session: nox.Session) -> None:
    """Format the Python files, and repair what ruff can."""
    run(session, PYTHON, "-m", "ruff", "check", "--fix", *(session.posargs or ["."]))
    run(session, PYTHON, "-m", "ruff", "format", *(session.posargs or ["."]))


@task
def generated(session: nox.Session) -> None:
    """Write anew what is made from the code: type stubs, the drawing of the rooms, scenarios."""
    run(session, PYTHON, "dev/generate/stubs.py")
    run(session, PYTHON, "dev/rooms.py")
    run(session, PYTHON, "dev/generate/scenarios.py", "--rewrite")


@task
def wasm(session: nox.Session) -> None:
    """Build the engine as WebAssembly for saved pages; commit the result."""
    need(session, "emscripten")
    run(session, PYTHON, "dev/generate/wasm.py", *session.posargs)


@task
def site(session: nox.Session) -> None:
    """Build the documentation as a site."""
    need(session, "test_packages")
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


# --- What dev/test.sh runs ------------------------------------------------------------------------


@task
def cpp(session: nox.Session) -> None:
    """Test the engine with gcc, in one build with the package, and its installation."""
    say(f"the package and its C++ tests: {Path(GCC).name} -O3")
    if not (ROOT / "build/gcc-O3/build.ninja").exists():
        (VENV / ".done-package").unlink(missing_ok=True)
    # Optimising the tests more would cost more time than it saves. At this level, gcc 12 cannot see
    # that a variant's destructor only reads initialised memory.
    options = {
        "ELECTIONLAB_TESTS": "ON",
        "ELECTIONLAB_WERROR": "ON",
        "ELECTIONLAB_PRECOMPILE": "ON",
        "ELECTIONLAB_TESTS_FLAGS": "-Og -Wno-maybe-uninitialized",
    }
    run(
        session, "bash", "dev/setup.sh",
        CXX=GCC,
        CMAKE_BUILD_PARALLEL_LEVEL=JOBS,
        SKBUILD_BUILD_DIR="build/gcc-O3",
        SKBUILD_CMAKE_DEFINE=";".join(f"{name}={value}" for name, value in options.items()),
    )  # fmt: skip
    run(session, "cmake", "--build", "build/gcc-O3", "-j", JOBS)  # tests may have changed since
    all_cases(session, "gcc-O3")
    say("the benchmarks compile")
    headers = ("-Icpp", "-Ibuild/gcc-O3/include", "-Itests/cpp")
    benchmarks = map(str, sorted(ROOT.glob("bench/*.cpp")))
    run(session, GCC, "-std=c++20", "-fsyntax-only", *headers, *benchmarks)
    say("wrong rules, which the tests must notice")
    short = ("--short", "--tree", "build/gcc-O3", "--jobs", JOBS)
    run(session, PYTHON, "tests/mutants/run.py", *short)
    passed("mutants")

    say("installation, and a program that uses it")
    prefix = ROOT / "build/installed"
    where = ("--component", "development", "--prefix", str(prefix))
    session.run("cmake", "--install", "build/gcc-O3", *where, silent=True, log=False)
    run(
        session, "cmake", "-S", "tests/packaging/cmake", "-B", "build/install-user", "-G", "Ninja",
        "--log-level=WARNING", f"-DCMAKE_CXX_COMPILER={GCC}", f"-DCMAKE_PREFIX_PATH={prefix}",
    )  # fmt: skip
    run(session, "cmake", "--build", "build/install-user")
    run(session, "build/install-user/elect")
    passed("installed package")


@task
def sanitize(session: nox.Session) -> None:
    """Test the engine with clang, without optimisation, under sanitizers, and with a fuzzer."""
    options = ("-DELECTIONLAB_SANITIZE=address,undefined", "-DELECTIONLAB_FUZZ=ON")
    run_ctest(session, "clang-O0-sanitized", CLANG, "-O0 -g1", *options)


@task
def golden(session: nox.Session) -> None:
    """Compare golden runs with gcc -O0, gcc -O1 and clang -O3; cpp and sanitize have others."""
    tag = "-DELECTIONLAB_TESTS_TAG=golden"
    run_ctest(session, "golden-gcc-O0", GCC, "-O0", tag)
    run_ctest(session, "golden-gcc-O1", GCC, "-O1 -Wno-maybe-uninitialized", tag)
    run_ctest(session, "golden-clang-O3", CLANG, "-O3 -DNDEBUG", tag)


@task
def python(session: nox.Session) -> None:
    """Run every Python test, with real servers and a browser, and execute the notebooks."""
    say("Python tests")
    # A test that hangs inside the engine holds no signal handler, so the time limit is a thread's.
    # Three workers keep two cores busy, because many tests wait for a server or a browser.
    limits = ("-n", "3", "--timeout", "600", "--timeout-method", "thread")
    run_pytest(session, "pytest", *limits, MPLBACKEND="agg")
    say("notebooks")
    run_pytest(session, "notebooks", *limits, "tests/docs")


@nox.session
def lint(session: nox.Session) -> None:
    """Check style and types."""
    say("ruff and mypy")
    run(session, PYTHON, "-m", "ruff", "check", ".")
    run(session, PYTHON, "-m", "mypy", "python/electionlab")
    passed("ruff")
    passed("mypy")


# --- To publish -----------------------------------------------------------------------------------


@task
def wheel(session: nox.Session) -> None:
    """Make the source archive and, from it, a wheel for this Python and every Linux, in dist/."""
    run(session, PYTHON, "-m", "pip", "install", "-q", "auditwheel", "build", "patchelf")
    shutil.rmtree(ROOT / "dist", ignore_errors=True)
    run(session, PYTHON, "-m", "build", "--no-isolation", *session.posargs)
    made = [str(path) for path in (ROOT / "dist").glob("*-linux_*.whl")]
    run(session, PYTHON, "-m", "auditwheel", "repair", "--wheel-dir", "dist", *made)
    for path in made:
        Path(path).unlink()


@nox.session(venv_backend="venv", default=False)
@nox.parametrize("extra", ["", "plot", "test"], ids=["alone", "plot", "test"])
def installed(session: nox.Session, extra: str) -> None:
    """Try the wheel in dist/ in empty environments: first example, first plot, tests."""
    code = "import sys; print('cp%d%d' % sys.version_info[:2])"
    tag = str(session.run("python", "-c", code, silent=True)).strip()
    (made,) = (ROOT / "dist").glob(f"*-{tag}-*.whl")
    pins = ("--no-compile", "-c", "dev/requirements-test.txt")  # it is used only once
    session.install(*pins, f"{made}[{extra}]" if extra else str(made))
    if extra == "test":
        session.run("python", "-m", "pytest", *(session.posargs or ["-n", JOBS]))
        return
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    code, output = re.findall(r"```(?:python|text)\n(.*?)```", readme, re.DOTALL)[:2]
    if extra == "plot":
        picture = Path(session.create_tmp()) / "picture.png"
        session.run("python", "-c", f"{code}cluster.plot().figure.savefig({str(picture)!r})")
    elif session.run("python", "-c", code, silent=True) != output:
        session.error("the README's first example prints something else")


# --- Shared ---------------------------------------------------------------------------------------


def run(session: nox.Session, *command: str, **env: str) -> None:
    """Runs a command; a failure ends the task."""
    session.run(*command, env=env, log=False)


def need(session: nox.Session, what: str) -> None:
    """Installs something if it is missing, with the function setup_WHAT of dev/setup.sh."""
    run(session, "bash", "-c", f". dev/setup.sh && setup_{what}")


def say(what: str) -> None:
    """A headline, as dev/test.sh prints them."""
    print(f"== {what}", flush=True)


def passed(what: str) -> None:
    """Notes something for the last line of dev/test.sh."""
    PASSED.parent.mkdir(exist_ok=True)
    with PASSED.open("a", encoding="utf-8") as file:
        file.write(f"{what}\n")


def configure(session: nox.Session, name: str, compiler: str, flags: str, *options: str) -> None:
    """Prepares a build of the C++ tests in build/NAME."""
    run(
        session, "cmake", "-S", ".", "-B", f"build/{name}", "-G", "Ninja", "--log-level=WARNING",
        f"-DCMAKE_CXX_COMPILER={compiler}", "-DCMAKE_BUILD_TYPE=Debug",
        f"-DCMAKE_CXX_FLAGS_DEBUG={flags}", "-DELECTIONLAB_TESTS=ON", "-DELECTIONLAB_WERROR=ON",
        "-DELECTIONLAB_PRECOMPILE=ON", *options,
    )  # fmt: skip


def run_ctest(session: nox.Session, name: str, compiler: str, flags: str, *options: str) -> None:
    """Builds in build/NAME and runs all its tests."""
    say(f"C++ tests: {Path(compiler).name} {flags} {' '.join(options)}")
    configure(session, name, compiler, flags, *options)
    run(session, "cmake", "--build", f"build/{name}", "-j", JOBS)
    if "--build-only" not in session.posargs:
        all_cases(session, name)


def all_cases(session: nox.Session, name: str) -> None:
    """Runs the tests that were built in build/NAME."""
    log = ROOT / f"build/{name}/ctest.log"
    run(
        session, "ctest", "--test-dir", f"build/{name}", "-j", JOBS, "--no-tests=error",
        "--verbose", "--timeout", "1200", "--output-log", str(log),
        UBSAN_OPTIONS="print_stacktrace=1",
    )  # fmt: skip
    cases = re.findall(r"in (\d+) test case", log.read_text(encoding="utf-8", errors="replace"))
    passed(f"{sum(map(int, cases))} {name}")


def run_pytest(session: nox.Session, name: str, *arguments: str, **env: str) -> None:
    """A run without any test fails, as pytest then ends with 5."""
    log = ROOT / f"build/pytest-{name}.log"
    log.parent.mkdir(exist_ok=True)
    piped = f'set -o pipefail; "$@" 2>&1 | tee {log}'
    run(session, "bash", "-c", piped, "pytest", PYTHON, "-m", "pytest", *arguments, **env)
    counts = re.findall(r"(\d+) passed", log.read_text(encoding="utf-8", errors="replace"))
    passed(f"{counts[-1]} {name}")


if __name__ == "__main__":
    nox.main()
