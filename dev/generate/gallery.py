#!/usr/bin/env python3
"""Redraws each image of docs/reference/gallery.md from the code above it.

Each code block sets the variable `picture`, and the image link after it names the file to write.
docs/images/gallery/made_by.json records a digest of the code behind each file. A test compares the
digests with the page to find stale images, because the images themselves may differ by a pixel.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import sys
import tempfile
from pathlib import Path
from typing import Any

import small_png

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/reference/gallery.md"
MADE_BY = ROOT / "docs" / "images" / "gallery" / "made_by.json"
BLOCK = re.compile(r"^```python\n(?P<code>.*?)^```$|!\[[^\]]*\]\((?P<image>[^)]+)\)", re.M | re.S)


def pictures(text: str) -> list[tuple[str, str]]:
    """Each image with the digest of all code up to it, in the order of the page."""
    found, code = [], ""
    for match in BLOCK.finditer(text):
        code += match["code"] or ""
        if match["image"]:
            found.append((match["image"], hashlib.sha256(code.encode()).hexdigest()[:16]))
    return found


def make(text: str, folder: Path) -> None:
    """Runs the page's code and writes its images into a folder."""
    space: dict[str, Any] = {}
    for match in BLOCK.finditer(text):
        if match["code"]:
            exec(match["code"], space)
            continue
        target = folder / match["image"]
        target.parent.mkdir(parents=True, exist_ok=True)
        axes = space.pop("picture")
        small_png.write_figure(axes, target, dpi=110)


def main() -> int:
    os.environ["MPLBACKEND"] = "Agg"
    text = PAGE.read_text(encoding="utf-8")
    before = Path.cwd()
    with tempfile.TemporaryDirectory() as scratch:
        os.chdir(scratch)  # a block may write files
        try:
            make(text, PAGE.parent)
        finally:
            os.chdir(before)
    MADE_BY.write_text(json.dumps(dict(pictures(text)), indent=2) + "\n", encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
