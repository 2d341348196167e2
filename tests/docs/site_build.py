"""Builds the documentation site."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import ROOT

#: The figures of the museum that this build draws. tests/docs/test_museum_page.py draws them all.
DRAWN = ("double-vote", "figure-8")


def build(texts: Path, out: Path) -> subprocess.CompletedProcess[str]:
    command = [
        sys.executable,
        "-m",
        "sphinx",
        "-W",
        "--keep-going",
        "-q",
        "-b",
        "html",
        "-c",
        str(ROOT / "docs/site"),
        "-D",
        f"museum_figures={','.join(DRAWN)}",
        str(texts),
        str(out),
    ]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The built site. The groups of one call of dev/test.sh share it, through a variable."""
    shared = os.environ.get("ELECTIONLAB_TEST_SITE")
    out = Path(shared) if shared else tmp_path_factory.mktemp("site") / "html"
    if not out.exists():
        unfinished = out.with_suffix(".unfinished")
        built = build(ROOT, unfinished)
        assert built.returncode == 0, built.stderr
        unfinished.rename(out)
    return out
