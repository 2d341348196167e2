"""How CMake compiles the engine, and which packages the scripts install.

These tests only configure. `bash dev/test.sh packaging` installs the two versions of CMake.
"""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pybind11
import pytest
from packaging.requirements import Requirement

from electionlab import _core
from electionlab.cli.sweep import read_toml
from tests.support import ROOT

WITH_MODULE = (
    "-DELECTIONLAB_PYTHON=ON",
    f"-Dpybind11_DIR={pybind11.get_cmake_dir()}",
    f"-DPython_EXECUTABLE={sys.executable}",
)
#: With this rule, CMake believes that even an old compiler can scan for C++ modules.
CAN_SCAN = "-DCMAKE_CXX_SCANDEP_SOURCE=true"


def program(name: str, version: str = "newest") -> Path:
    return ROOT / f"build/tools/cmake-{version}/cmake/data/bin" / name


def configure(
    tree: Path, *options: str, version: str = "newest", source: Path = ROOT
) -> dict[str, list[str]]:
    """Configures a tree. Returns the flags of each unit, without those that name a path."""
    subprocess.run([program("cmake", version), "-B", tree, *options], cwd=source, check=True)
    units = json.loads((tree / "compile_commands.json").read_text(encoding="utf-8"))
    return {
        unit["file"].removeprefix(str(tree)): [
            word for word in shlex.split(unit["command"]) if re.match("-[DOWf]", word)
        ]
        for unit in units
    }


def passes_unity_test(tree: Path) -> bool:
    command = [program("ctest"), "--test-dir", tree, "-R", "unity-build", "--no-tests=error"]
    return subprocess.run([*command, "--output-on-failure"], check=False).returncode == 0


@pytest.fixture(autouse=True)
def _outside_ci(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("ELECTIONLAB_WERROR", raising=False)


def test_the_oldest_and_the_newest_cmake_compile_the_same_units_alike(tmp_path: Path) -> None:
    oldest, newest = (
        configure(tmp_path / version, "--preset=test", *WITH_MODULE, CAN_SCAN, version=version)
        for version in ("oldest", "newest")
    )
    assert oldest == newest
    assert passes_unity_test(tmp_path / "oldest")
    assert passes_unity_test(tmp_path / "newest")


def test_the_unity_test_fails_if_cmake_scans_for_modules(tmp_path: Path) -> None:
    for folder in ("cpp", "tests", "build"):
        (tmp_path / folder).symlink_to(ROOT / folder)
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)
    text = (ROOT / "CMakeLists.txt").read_text(encoding="utf-8")
    scanning = text.replace("set(CMAKE_CXX_SCAN_FOR_MODULES OFF)", "")
    (tmp_path / "CMakeLists.txt").write_text(scanning, encoding="utf-8")
    configure(tmp_path / "tree", "--preset=test", CAN_SCAN, source=tmp_path)
    assert not passes_unity_test(tmp_path / "tree")


def test_the_package_and_the_tests_compile_the_engine_with_the_same_flags(tmp_path: Path) -> None:
    package = configure(tmp_path / "package", "-GNinja", "-DSKBUILD=2", *WITH_MODULE)
    tests = configure(tmp_path / "tests", "--preset=test")
    both = configure(tmp_path / "package", "--preset=test")
    assert package.items() < both.items()
    assert tests.items() < both.items()


@pytest.mark.parametrize(
    ("preset", "switch", "errors"), [("test", "", False), ("test", "ON", True), ("dev", "", True)]
)
def test_warnings_are_errors_only_for_ci_and_contributors(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, preset: str, switch: str, errors: bool
) -> None:
    if switch:
        monkeypatch.setenv("ELECTIONLAB_WERROR", switch)
    units = configure(tmp_path, f"--preset={preset}")
    own = [flags for unit, flags in units.items() if "/_deps/" not in unit]  # not Catch2's
    assert {"-Werror" in flags for flags in own} == {errors}


def test_every_package_that_the_scripts_install_is_pinned() -> None:
    project = read_toml(ROOT / "pyproject.toml")
    lists = [project["project"]["dependencies"], *project["dependency-groups"].values()]
    lists.append(project["build-system"]["requires"])
    names = {Requirement(item).name for items in lists for item in items if isinstance(item, str)}
    pins = (ROOT / "dev/constraints.txt").read_text(encoding="utf-8")
    assert names - set(re.findall(r"(?m)^([\w-]+)==", pins)) == set()


def test_square_brackets_in_the_path_are_refused(tmp_path: Path) -> None:
    (folder := tmp_path / "CS [2026]").mkdir()
    shutil.copy(ROOT / "CMakeLists.txt", folder)
    done = subprocess.run([program("cmake"), "-B", "b"], cwd=folder, capture_output=True, text=True)
    assert "brackets." in done.stderr


@pytest.mark.needs("linux")
def test_the_module_is_stripped_and_neither_needs_nor_exports_the_cpp_runtime() -> None:
    listing = subprocess.check_output(["objdump", "-phT", _core.__file__], text=True)
    assert "GLIBCXX" not in listing
    assert "__cxa_throw" not in listing
    assert "libgcc_s.so" in listing
    assert "no symbols" in subprocess.check_output(["objdump", "-t", _core.__file__], text=True)
