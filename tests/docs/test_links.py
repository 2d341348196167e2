"""The docs as GitHub shows them, and the course kit that is made of them."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

import electionlab as el
from tests.links import Document, dead_links, html_of
from tests.support import ROOT

PATTERNS = ("*.md", ".github/*.md", "docs/**/*.md", "notebooks/*.md", "notebooks/*.ipynb")
TEXTS = sorted(path for pattern in PATTERNS for path in ROOT.glob(pattern))


@pytest.fixture(scope="module")
def kit(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("kit")
    el.classroom.write_course(folder)
    return folder


def test_missing_files_missing_anchors_and_links_that_leave_are_found(tmp_path: Path) -> None:
    (tmp_path / "a.md").write_text(
        "# It's `x`\n# It's `x`\n[1](#its-x) [2](a.md#its-x-1) `[code](no.md)` [3](#its-x-2)\n"
        '[4](..) ![5](no.png) <a href="runs/no.html">6</a>'
    )
    assert dead_links(tmp_path) == [
        f"a.md: {link}" for link in ("#its-x-2", "..", "no.png", "runs/no.html")
    ]


def test_every_link_works_in_a_clone() -> None:
    assert dead_links(ROOT, TEXTS) == []


def test_github_shows_no_markup_of_sphinx() -> None:
    myst = re.compile(r"language-\{\w+|:::|\{[.#][a-z].*?\}|\{[\w:]+\}<code|<p>\(\S+\)=|<iframe")
    found = [
        (path.name, markup)
        for path in TEXTS
        for markup in myst.findall(re.sub(r"(?s)(<code.*?>).*?</code>", r"\1", html_of(path)))
    ]
    assert found == []


def test_every_link_works_in_the_kit(kit: Path) -> None:
    assert dead_links(kit) == []
    assert "students/playground.html#timeout=150-151" in Document(kit / "lesson.html").links


def test_the_students_folder_works_alone_under_any_name(kit: Path, tmp_path: Path) -> None:
    assert dead_links(shutil.copytree(kit / "students", tmp_path / "week 1")) == []


def test_the_answers_lie_outside_the_students_folder(kit: Path) -> None:
    texts = {
        path.relative_to(kit).as_posix(): path.read_text(encoding="utf-8")
        for path in (*kit.rglob("*.html"), *kit.rglob("*.ipynb"))
    }
    assert [name for name, text in texts.items() if 'id="answers"' in text] == ["lesson.html"]
    solved = sorted(name for name, text in texts.items() if re.search(r"\.\d: right", text))
    assert solved == [f"solutions/{number:02}.html" for number in range(1, 11)]
