"""The part of the museum's page that the site's build generates."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest

from electionlab.museum import EXHIBITS, TEXTBOOK
from tests.support import ROOT

sys.path.append(str(ROOT / "dev/generate"))
import museum

PAGE = ROOT / "docs/validation/museum.md"


def test_the_page_shows_every_exhibit_and_every_textbook_mistake() -> None:
    assert museum.MARKER in PAGE.read_text(encoding="utf-8")
    text = museum.catalogue({name: f"{name}.png" for name in EXHIBITS})
    assert re.findall(r'<img src="([\w-]+)\.png"', text) == list(EXHIBITS)
    for exhibit in EXHIBITS.values():
        assert f"### {exhibit.title}\n\n{exhibit.story}\n" in text
    for mistake in TEXTBOOK.values():
        assert f"| {mistake.claim} | {mistake.right} |" in text


def test_every_link_of_the_page_has_a_target() -> None:
    text = museum.catalogue({})
    for link in re.findall(r"\]\((?!https:)([^)]+)\)", text):
        assert f'<a id="{link[1:]}">' in text or (PAGE.parent / link).is_file(), link


@pytest.mark.parametrize("name", EXHIBITS)
@pytest.mark.cross_product
def test_the_figure_is_drawn_and_small(name: str, tmp_path: Path) -> None:
    path = tmp_path / f"{name}.png"
    museum.draw(name, path)
    assert 10_000 < path.stat().st_size < museum.MAX_BYTES
