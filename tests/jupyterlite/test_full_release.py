"""Chooses packages from a stand-in for Pyodide's full release: the real lock, and empty files."""

from __future__ import annotations

import json
import shutil
import sys
from pathlib import Path

import pytest

from tests.jupyterlite.lite import SITE
from tests.support import ROOT

sys.path.insert(0, str(ROOT / "dev/generate"))
from jupyterlite import LOCK, write_pyodide

NPM = ROOT / "build/tools/node_modules/pyodide"


def write_with(pyodide: Path, out: Path) -> None:
    (wheel,) = SITE.glob("lite/static/pyodide/electionlab-*.whl")
    write_pyodide(wheel, pyodide, out, left_out=())


def test_importing_electionlab_fetches_the_libraries_of_the_release(tmp_path: Path) -> None:
    release, out = shutil.copytree(NPM, tmp_path / "release"), tmp_path / "out"
    known = json.loads((release / LOCK).read_text(encoding="utf-8"))["packages"]
    for entry in known.values():
        (release / entry["file_name"]).touch()
    write_with(release, out)
    packages = json.loads((out / LOCK).read_text(encoding="utf-8"))["packages"]
    libraries = {"matplotlib", "numpy", "pandas", "scipy"}
    assert libraries | {"anywidget"} <= set(packages["electionlab"]["depends"])
    for name in (*libraries, "pillow"):
        assert packages[name]["sha256"] == known[name]["sha256"]
    assert all(set(entry["depends"]) <= set(packages) for entry in packages.values())
    assert all((out / entry["file_name"]).exists() for entry in packages.values())
    assert "pyarrow" not in packages  # the whole release would use up much of GitHub Pages' 1 GB


def test_a_folder_without_those_libraries_is_refused(tmp_path: Path) -> None:
    with pytest.raises(SystemExit, match=r"lacks (matplotlib|pandas|scipy)"):
        write_with(NPM, tmp_path / "out")
