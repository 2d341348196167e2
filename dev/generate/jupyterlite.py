#!/usr/bin/env python3
"""Builds a JupyterLite with all notebooks into build/site/lite. dev/site.sh calls this script.

Pyodide installs a package when a cell imports it, if the package is in its lock file. So the site
gets a lock file with electionlab and all that it needs, and a notebook needs no install cell. The
site holds only those packages, which are a small part of Pyodide's full release.

A package comes from the given Pyodide folder if it is there, and from PyPI otherwise. JupyterLite's
own option --pyodide-lock does not serve: it needs Python 3.12, and it leaves the packages that the
folder lacks on another server.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Collection
from pathlib import Path
from typing import Any

import nbformat
import pkginfo
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).resolve().parents[2]
PINS = ROOT / "dev/constraints.txt"
LOCK = "pyodide-lock.json"
RUNTIME = ("pyodide.mjs", "pyodide.asm.mjs", "pyodide.asm.wasm", "python_stdlib.zip")

#: The packages that JupyterLite's kernel loads when it starts.
KERNEL = ("micropip", "ipython", "jedi", "comm")
#: The extras whose libraries electionlab imports inside functions, where Pyodide does not look.
EXTRAS = ("notebook",)
#: The requirements that JupyterLite itself replaces.
BUILT_IN = ("jupyterlab", "jupyterlab-widgets", "widgetsnbextension")
#: For these, PyPI has no wheel for Pyodide. They are only in Pyodide's full release.
ONLY_IN_RELEASE = ("matplotlib", "pandas", "scipy")

INCOMPLETE = (
    "> **This copy of the site lacks Matplotlib, pandas and SciPy.** A cell that uses them, mostly "
    "to draw a figure, says so, and you can go on with the next. Look at its saved output before "
    "you run it. The sliders, the debugger and the other cells work."
)

SETTINGS = {
    "jupyter-lite.json": {
        "jupyter-lite-schema-version": 0,
        "jupyter-config-data": {"appName": "electionlab", "exposeAppInBrowser": True},
    },
    "overrides.json": {
        "@jupyterlab/docmanager-extension:plugin": {
            "defaultViewers": {"markdown": "Markdown Preview"}
        },
    },
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("wheel", type=Path, help="the wheel of electionlab for Pyodide")
    parser.add_argument("pyodide", type=Path, help="Pyodide's npm package, or its full release")
    parser.add_argument(
        "--incomplete", action="store_true", help=f"leave out {', '.join(ONLY_IN_RELEASE)}"
    )
    given = parser.parse_args()
    out = ROOT / "build/site/lite"
    shutil.rmtree(out, ignore_errors=True)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        left_out = ONLY_IN_RELEASE if given.incomplete else ()
        write_pyodide(given.wheel, given.pyodide, folder / "static/pyodide", left_out)
        write_contents(folder / "files", INCOMPLETE if given.incomplete else None)
        for file, settings in SETTINGS.items():
            (folder / file).write_text(json.dumps(settings), encoding="utf-8")
        command = [
            sys.executable,
            "-m",
            "jupyterlite_core",
            "build",
            f"--output-dir={out}",
            "--apps=lab",
            "--no-sourcemaps",
            "--no-unused-shared-packages",
        ]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{done.stdout}{done.stderr}error: jupyter lite build failed")
    size = sum(path.stat().st_size for path in out.rglob("*") if path.is_file())
    lacks = f", without {', '.join(left_out)}" if left_out else ""
    print(f"JupyterLite is in build/site/lite: {size / 1e6:.0f} MB{lacks}")
    return 0


# --- Pyodide and its packages ---------------------------------------------------------------------


def write_pyodide(wheel: Path, pyodide: Path, out: Path, left_out: Collection[str]) -> None:
    """Writes Pyodide with electionlab, the kernel's packages, and all that these depend on."""
    out.mkdir(parents=True)
    for file in RUNTIME:
        shutil.copy(pyodide / file, out)
    lock = json.loads((pyodide / LOCK).read_text(encoding="utf-8"))
    info, known = lock["info"], lock["packages"]
    packages: dict[str, Any] = {}
    wanted, from_pypi = ["electionlab", *KERNEL], []
    while wanted:
        name = wanted.pop()
        if name in packages:
            continue
        if name == "electionlab":
            entry = describe(Path(shutil.copy(wheel, out)), info, EXTRAS)
        elif name not in known:
            entry = describe(download([pinned(name, info)], info, out).pop(), info)
        elif (pyodide / known[name]["file_name"]).exists():
            entry = known[name]
            shutil.copy(pyodide / entry["file_name"], out)
        elif name in ONLY_IN_RELEASE:
            sys.exit(f"error: {pyodide} lacks {name}; give Pyodide's full release, or --incomplete")
        else:
            # Pyodide compiles its own wheels, so PyPI has the same version only of pure Python.
            entry = known[name]
            pure = entry["file_name"].endswith("-none-any.whl")
            from_pypi.append(f"{name}=={entry['version']}" if pure else pinned(name, info))
        needs = {canonicalize_name(other) for other in entry["depends"]}
        packages[name] = entry | {"depends": sorted(needs - {name, *BUILT_IN, *left_out})}
        wanted += packages[name]["depends"]
    for path in download(from_pypi, info, out) if from_pypi else ():
        packages[canonicalize_name(path.name.split("-")[0])] |= identify(path)
    (out / LOCK).write_text(json.dumps({"info": info, "packages": packages}), encoding="utf-8")


def applies(need: Requirement, info: dict[str, str], extra: str = "") -> bool:
    """Whether a requirement holds in Pyodide. pip would answer that for this machine instead."""
    browser = {
        "sys_platform": "emscripten",
        "platform_system": "Emscripten",
        "extra": extra,
        "platform_machine": info["arch"],
        "python_full_version": info["python"],
        "python_version": info["python"].rpartition(".")[0],
    }
    return not need.marker or need.marker.evaluate(browser)


def pinned(name: str, info: dict[str, str]) -> str:
    """A package with the version that the project pins for Pyodide, such as "comm==0.2.3"."""
    lines = (line.partition("#")[0].strip() for line in PINS.read_text("utf-8").splitlines())
    for pin in map(Requirement, filter(None, lines)):
        if canonicalize_name(pin.name) == name and applies(pin, info):
            return f"{name}{pin.specifier}"
    sys.exit(f"error: JupyterLite needs {name}; pin its version in {PINS.relative_to(ROOT)}")


def download(requirements: list[str], info: dict[str, str], out: Path) -> set[Path]:
    """Fetches wheels that run in Pyodide into the folder, and returns their paths."""
    before = set(out.iterdir())
    command = [
        sys.executable,
        "-m",
        "pip",
        "download",
        "-q",
        "--no-deps",
        "--only-binary=:all:",
        f"--python-version={info['python']}",
        f"--dest={out}",
        f"--platform=pyemscripten_{info['abi_version']}_{info['arch']}",
    ]
    subprocess.run([*command, *requirements], check=True)
    return set(out.iterdir()) - before


def identify(wheel: Path) -> dict[str, str]:
    """The fields of a lock file's entry that name one exact file."""
    digest = hashlib.sha256(wheel.read_bytes()).hexdigest()
    return {"file_name": wheel.name, "version": wheel.name.split("-")[1], "sha256": digest}


def describe(wheel: Path, info: dict[str, str], extras: Collection[str] = ()) -> dict[str, Any]:
    """The lock file's entry for a wheel whose module has the name of its package."""
    depends = [
        need.name
        for need in map(Requirement, pkginfo.Wheel(str(wheel)).requires_dist)
        if any(applies(need, info, extra) for extra in ("", *extras))
    ]
    module = wheel.name.split("-")[0]
    return identify(wheel) | {
        "name": canonicalize_name(module),
        "imports": [module],
        "depends": depends,
        "install_dir": "site",
        "package_type": "package",
        "unvendored_tests": False,
    }


# --- the files that the reader sees ---------------------------------------------------------------


def write_contents(out: Path, note: str | None) -> None:
    """Copies the notebooks and all files that their links lead to, laid out as in a checkout.

    Args:
        out: The folder to write.
        note: Markdown that goes below the title of each notebook.
    """
    wanted = [*ROOT.glob("notebooks/*.ipynb"), ROOT / "notebooks/README.md"]
    while wanted:
        path = wanted.pop()
        copy = out / path.relative_to(ROOT)
        if copy.exists():
            continue
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, copy)
        if path.suffix in (".md", ".ipynb"):
            links = re.findall(r'(?:\]\(|src=")([\w./-]+)[)#" ]', path.read_text(encoding="utf-8"))
            targets = ((path.parent / link).resolve() for link in links)
            wanted += [target for target in targets if target.is_file()]
        if note and path.suffix == ".ipynb":
            notebook = nbformat.read(copy, 4)
            title, _, rest = notebook.cells[0].source.partition("\n")
            notebook.cells[0].source = f"{title}\n\n{note}\n{rest}"
            nbformat.write(notebook, copy)


if __name__ == "__main__":
    sys.exit(main())
