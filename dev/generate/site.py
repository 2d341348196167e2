#!/usr/bin/env python3
"""Builds the documentation as a site into build/site: open index.html there.

A dead link, a missing image, or a page that no menu reaches ends the build with an error. Arguments
go to Sphinx, such as -E for a build from scratch, or -D museum_figures=double-vote to save time by
drawing only that figure of the museum.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def main() -> int:
    command = [
        sys.executable,
        "-m",
        "sphinx",
        "-b",
        "html",
        "-W",
        "--keep-going",
        "-q",
        "-c",
        "docs/site",
        *sys.argv[1:],
        ".",
        "build/site",
    ]
    done = subprocess.run(command, cwd=ROOT, check=False)
    if done.returncode == 0:
        print("the site is in build/site: open index.html there")
    return done.returncode


if __name__ == "__main__":
    sys.exit(main())
