"""Each image of the gallery was drawn by the current version of the code above it."""

from __future__ import annotations

import json
import sys

from tests.support import ROOT

sys.path.append(str(ROOT / "dev/generate"))

import gallery

PAGE = ROOT / "docs/reference/gallery.md"


def test_no_image_is_stale() -> None:
    made_by = json.loads(gallery.MADE_BY.read_text(encoding="utf-8"))
    now = dict(gallery.pictures(PAGE.read_text(encoding="utf-8")))
    assert made_by == now, "run python dev/generate/gallery.py, and look at what it made"
    for image in now:
        assert (PAGE.parent / image).stat().st_size > 1000, image


def test_no_image_is_left_over() -> None:
    images = gallery.pictures(PAGE.read_text(encoding="utf-8"))
    shown = {(PAGE.parent / image).resolve() for image, _ in images}
    assert set(gallery.MADE_BY.parent.iterdir()) - {gallery.MADE_BY} == shown


def test_a_code_change_makes_an_image_stale() -> None:
    text = "```python\na = 1\npicture = a\n```\n\n![x](p/one.png)\n\n![y](p/two.png)\n"
    (first, digest), (second, same) = gallery.pictures(text)
    assert (first, second) == ("p/one.png", "p/two.png")
    assert digest == same
    assert gallery.pictures(text.replace("a = 1", "a = 2"))[0][1] != digest
