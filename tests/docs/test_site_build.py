"""Builds the documentation site and checks its files. tests/browser clicks through it."""

from __future__ import annotations

import re
from pathlib import Path

import electionlab as el
from electionlab.classroom.pages import notebooks, student_copy
from electionlab.classroom.stories import STORIES
from tests.docs.site_build import DRAWN, build
from tests.docs.site_build import site as site
from tests.links import dead_links
from tests.support import ROOT


def test_dead_links_missing_images_and_unlisted_pages_fail_the_build(tmp_path: Path) -> None:
    docs = tmp_path / "texts/docs"
    docs.mkdir(parents=True)
    (docs / "index.md").write_text("# A\n\n[gone](gone.md)\n\n![gone](gone.png)\n")
    (docs / "lost.md").write_text("# B\n")
    built = build(docs.parent, tmp_path / "out")
    assert built.returncode != 0
    for warning in ("'gone.md'", "gone.png", "lost.md: WARNING: document isn't included"):
        assert warning in built.stderr


def test_the_menu_reaches_every_page(site: Path) -> None:
    page = (site / "docs/glossary.html").read_text(encoding="utf-8")
    menu = page.partition('class="sidebar-tree"')[2].partition("</aside>")[0]
    reached = {(site / "docs" / link).resolve() for link in re.findall(r'href="([^"#]+)', menu)}
    pages = {path.resolve() for path in site.glob("docs/**/*.html")}
    assert sorted(path.stem for path in pages - reached) == ["glossary", "index"]


def test_the_debugger_cells_of_notebooks_show_live_pages(site: Path) -> None:
    pages = {p.stem: p.read_text(encoding="utf-8") for p in site.glob("notebooks/*.html")}
    assert 'src="../course/students/stories.html#only=3"' in pages["02_raft_step_by_step"]
    assert [name for name, text in pages.items() if "this cell to see it live" in text] == []


def test_a_protocol_opens_on_its_first_story_or_else_on_its_idea(site: Path) -> None:
    told = [tell().trace.protocol.removesuffix("_with_workload") for tell in STORIES.values()]
    for name in el.protocols.PROTOCOLS:
        page = (site / f"docs/protocols/{name}.html").read_text(encoding="utf-8")
        opening = page.partition("</h1>")[2].partition(">")[0]
        expected = f'stories.html#only={told.index(name) + 1}"' if name in told else 'class="idea"'
        assert expected in opening, name


def test_each_thumbnail_links_to_its_story(site: Path) -> None:
    page = (site / "course/students/index.html").read_text(encoding="utf-8")
    links = re.findall(r'stories\.html#(\d)"><img [^>]*/([a-z_]+)\d*\.png', page)
    assert links == [(str(number), name) for number, name in enumerate(STORIES, 1)]


def test_the_teachers_table_counts_the_exercises_of_every_notebook() -> None:
    page = (ROOT / "docs/teaching/index.md").read_text(encoding="utf-8")
    assert dict(re.findall(r"(\w+\.ipynb)\) \| (\d+) ", page)) == {
        path.name: str(path.read_text(encoding="utf-8").count("el.exercises.check("))
        for path in notebooks()
    }


def test_each_notebook_can_be_downloaded_and_its_exercises_lead_there(site: Path) -> None:
    for notebook in notebooks():
        copy = site / "course/students/notebooks" / notebook.name
        assert copy.read_text(encoding="utf-8") == student_copy(notebook)
        page = (site / f"notebooks/{notebook.stem}.html").read_text(encoding="utf-8")
        exercises = notebook.read_text(encoding="utf-8").count("el.exercises.check(")
        assert (
            page.count(f'<a href="../course/students/notebooks/{notebook.name}" download>')
            > exercises
        )
        assert "not answered yet" not in page


def test_the_museums_page_has_every_exhibit_and_the_drawn_figures(site: Path) -> None:
    page = (site / "docs/validation/museum.html").read_text(encoding="utf-8")
    assert [name for name in el.museum.names() if f'id="{name}"' not in page] == []
    assert tuple(re.findall(r'<img src="[^"]*/museum/([\w-]+)\.png"', page)) == DRAWN


def test_every_link_to_a_live_page_leads_to_a_file(site: Path) -> None:
    # Sphinx does not check these links, because conf.py writes the live pages.
    targets = {
        (page.parent / address).resolve()
        for page in [*site.glob("docs/**/*.html"), *site.glob("notebooks/*.html")]
        for address in re.findall(
            r'href="([^"?#]*course/[^"?#]+)', page.read_text(encoding="utf-8")
        )
    }
    assert site.resolve() / "course/students/playground.html" in targets
    assert sorted(str(target) for target in targets if not target.is_file()) == []
    assert dead_links(site, [site / "index.html", *site.glob("course/**/*.html")]) == []


def test_every_page_embeds_only_files_of_the_site(site: Path) -> None:
    embeds = re.compile(r'<(?:script|link|img|iframe) [^>]*?(?:src|href)="(?!data:)([^"?#]+)')
    pages = [*site.glob("docs/**/*.html"), *site.glob("notebooks/*.html")]
    assert len(pages) > 80
    for page in pages:
        for address in embeds.findall(page.read_text(encoding="utf-8")):
            assert (page.parent / address).is_file(), (page.name, address)
