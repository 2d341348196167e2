"""Replays the inputs that once broke a reader, and fuzzes for a few seconds."""

from __future__ import annotations

import platform
import runpy
import subprocess
import sys

import pytest

from tests.fuzz import readers
from tests.support import ROOT


@pytest.mark.parametrize("path", sorted(readers.FOUND.glob("*-*")), ids=lambda path: path.name)
def test_inputs_that_once_crashed_a_reader_are_handled(path: readers.Path) -> None:
    readers.READERS[path.name.partition("-")[0]].read(path.read_bytes())


@pytest.mark.parametrize("name", readers.READERS)
def test_valid_files_are_accepted(name: str) -> None:
    """Otherwise the fuzzer would start from useless inputs."""
    reader = readers.READERS[name]
    assert all(map(reader.read, reader.beginnings()))


def test_the_script_offers_every_reader() -> None:
    assert set(runpy.run_path(str(ROOT / "tests/fuzz/run.py"))["IN_PYTHON"]) == set(readers.READERS)


@pytest.mark.needs("linux")
@pytest.mark.skipif(platform.machine() != "x86_64", reason="atheris has no wheels for others")
def test_a_short_fuzzing_run_finds_nothing() -> None:
    command = [sys.executable, "tests/fuzz/run.py", "--seconds", "5", "together"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    print((ROOT / "build/fuzz/together.log").read_text(errors="replace"))  # it has the seed
    assert done.returncode == 0, done.stdout + done.stderr
    assert "found: nothing" in done.stdout
