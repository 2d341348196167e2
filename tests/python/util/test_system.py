"""What differs between systems. Most tests pretend to be on another one, so they run everywhere."""

from __future__ import annotations

import mmap
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab._util import system
from tests.conftest import FEATURES
from tests.python.cli.helpers import refused
from tests.support import ROOT


@pytest.mark.needs("linux")
def test_no_test_is_skipped_on_linux() -> None:
    assert all(present for present, _ in FEATURES.values())


def test_the_used_memory_grows_with_an_allocation() -> None:
    before = system.used_memory()
    # The heap may reuse memory that earlier tests have freed, but a mapping gets new pages.
    block = mmap.mmap(-1, 40_000_000)
    for offset in range(0, len(block), 4096):
        block[offset] = 1
    assert 30_000_000 < system.used_memory() - before < 2 * len(block)


# --- threads --------------------------------------------------------------------------------------

WORK: dict[str, Callable[..., Any]] = {
    "sweep": lambda **threads: el.sweep(el.Raft(3), trials=50, **threads)["agreed_ms"].tolist(),
    "check": lambda **threads: (
        el.check(el.Bully(3), bounds=el.checker.Bounds(depth=6), **threads).states
    ),
    "soak": lambda **threads: el.studies.soak(el.Raft(3), faults=20, **threads).faults,
    "tail": lambda **threads: str(
        el.sweeps.tail(el.Raft(3), 300, particles=100, relative_error=1, **threads)
    ),
}


@pytest.mark.parametrize("work", WORK.values(), ids=WORK)
def test_the_number_of_threads_does_not_change_the_result(work: Callable[..., Any]) -> None:
    assert work() == work(threads=1) == work(threads=2)


# --- what cannot work -----------------------------------------------------------------------------


def test_build_is_refused_where_no_library_can_be_loaded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(system, "HAS_LIBRARIES", False)
    assert "in Python" in refused("build", __file__)


def test_the_engine_refuses_libraries_on_the_same_systems() -> None:
    with pytest.raises(ValueError, match="path") as error:
        el.protocols.load_protocol(__file__)
    assert ("in Python" in str(error.value)) != system.HAS_LIBRARIES


# --- commands -------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("windows", "path", "word"),
    [
        (False, "my out/first.py", "'my out/first.py'"),
        (True, r"C:\out\first.py", r"C:\out\first.py"),
        (True, r"my out\first.py", r'"my out\first.py"'),
        (True, r"R&D\first.py", r'"R&D\first.py"'),
    ],
)
def test_a_path_is_quoted_for_the_shell_of_the_system(
    windows: bool, path: str, word: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(system, "WINDOWS", windows)
    assert system.shell_word(path) == word


@pytest.mark.parametrize("macos", [False, True])
def test_build_and_cmake_link_a_library_with_the_same_flags(
    macos: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    config = (ROOT / "cpp/cmake/electionlab_protocol-config.cmake").read_text(encoding="utf-8")
    apple, _, others = config.partition("if(APPLE)")[2].partition("else()")
    monkeypatch.setattr(system, "MACOS", macos)
    for flag in system.linker_flags(Path("${electionlab_folder}")):
        assert flag in (apple if macos else others)


@pytest.mark.skipif(not system.LINUX, reason="only Linux tells which cores a process may use")
def test_a_job_uses_only_the_cores_that_it_was_given(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.cpu_count", lambda: 64)
    monkeypatch.setattr("os.sched_getaffinity", lambda _: {5, 6, 7})
    assert (system.usable_threads(), system.usable_threads(8)) == (3, 8)
