"""The documentation as a site: built as its readers get it, and clicked through in Chromium."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from tests.browser.pages import PICTURES, Watched
from tests.browser.test_simple_view import go_on, label, says
from tests.support import ROOT

#: The figures of the museum that this build draws. tests/docs/test_museum_page.py draws them all.
DRAWN = ("double-vote", "figure-8")


def build(texts: Path, out: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "sphinx", "-W", "--keep-going", "-q", "-b", "html",
               "-c", str(ROOT / "docs/site"), "-D", f"museum_figures={','.join(DRAWN)}",
               str(texts), str(out)]  # fmt: skip
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("site")
    built = build(ROOT, out)
    assert built.returncode == 0, built.stderr
    return out


def test_dead_links_missing_pictures_and_lost_pages_fail_the_build(tmp_path: Path) -> None:
    docs = tmp_path / "texts/docs"
    docs.mkdir(parents=True)
    (docs / "index.md").write_text("# A\n\n[gone](gone.md)\n\n![gone](gone.png)\n")
    (docs / "lost.md").write_text("# B\n")
    built = build(docs.parent, tmp_path / "out")
    assert built.returncode != 0
    for complaint in ("'gone.md'", "gone.png", "lost.md: WARNING: document isn't included"):
        assert complaint in built.stderr


def test_nothing_is_loaded_from_other_servers(site: Path, browser: Any) -> None:
    watched = Watched(browser)
    for name in (
        "docs/index",
        "docs/protocols/raft",
        "notebooks/01_why_elect",
        "docs/reference/api",
    ):
        watched.page.goto((site / f"{name}.html").as_uri())
    assert [url for url in watched.asked if not url.startswith(("file:", "data:", "blob:"))] == []
    assert watched.complaints == []


@pytest.mark.browser
def test_five_doors_lead_on(site: Path, browser: Any) -> None:
    watched = Watched(browser, viewport={"width": 1280, "height": 800})
    page = watched.page
    page.goto((site / "index.html").as_uri())
    page.wait_for_url("**/docs/index.html")
    PICTURES.mkdir(parents=True, exist_ok=True)
    page.screenshot(path=PICTURES / "site.png")
    doors = {
        "I teach": "Teaching with electionlab",
        "I write scripts": "Drive an election from Python",
        "I do research": "Measure an election",
        "I run a cluster": "For operators",
        "I implement Raft": "Is my own Raft right?",
    }
    for door, title in doors.items():
        page.click(f".sd-card:has-text('{door}')")
        assert page.inner_text("article h1").startswith(title)
        page.go_back()
    assert watched.complaints == []


@pytest.mark.browser
def test_the_leader_on_the_raft_page_is_crashed_and_replaced(site: Path, browser: Any) -> None:
    view = {"width": 1280, "height": 800}
    with Watched(browser, viewport=view, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto((site / "docs/protocols/raft.html").as_uri())
        run = page.wait_for_selector("iframe.run").content_frame()
        says(run, "Five computers")
        assert run.inner_text(".el-hint").startswith("Click a node")
        go_on(run, "node 5 leads term 1")
        run.click("text=Crash the leader")
        says(run, "Node 5 crashes.")
        go_on(run, "leads term 2")
        assert sum("leader" in label(run, node) for node in range(1, 5)) == 1
        watched.picture("site-raft")
        page.goto((site / "docs/protocols/bully.html").as_uri())
        says(page.wait_for_selector("iframe.run").content_frame(), "Five computers")
        assert page.frames[1].inner_text("h2").startswith("Bully")
        assert watched.complaints == []
    engines = [p.name for p in site.rglob("*.html") if b'stream" id="engine"' in p.read_bytes()]
    assert sorted(engines) == ["protocols.html", "stories.html"]


def test_the_debugger_cells_of_notebooks_show_live_pages(site: Path) -> None:
    pages = {p.stem: p.read_text(encoding="utf-8") for p in site.glob("notebooks/*.html")}
    assert 'src="../runs/stories.html#1"' in pages["02_bully"]
    assert [name for name, text in pages.items() if "run this cell to see it live" in text] == []


def test_the_museums_page_has_every_exhibit_and_the_drawn_figures(site: Path) -> None:
    page = (site / "docs/teaching/museum.html").read_text(encoding="utf-8")
    assert [name for name in el.museum.names() if f'id="{name}"' not in page] == []
    assert tuple(re.findall(r'<img src="[^"]*/museum/([\w-]+)\.png"', page)) == DRAWN


def test_every_page_embeds_only_files_of_the_site(site: Path) -> None:
    embeds = re.compile(r'<(?:script|link|img|iframe) [^>]*?(?:src|href)="(?!data:)([^"?#]+)')
    pages = [*site.glob("docs/**/*.html"), *site.glob("notebooks/*.html")]
    assert len(pages) > 80
    for page in pages:
        for address in embeds.findall(page.read_text(encoding="utf-8")):
            assert (page.parent / address).is_file(), (page.name, address)


def test_the_first_page_leads_to_the_stories(site: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        page = watched.page
        page.goto((site / "docs/index.html").as_uri())
        page.click("article a[href='teaching/stories.html']")
        page.wait_for_url("**/docs/teaching/stories.html")
        assert page.locator(".sd-card").count() == 8
        page.click(".sd-card:has-text('A split vote')")
        page.wait_for_selector(".el-words h2:text-is('A split vote')")
        assert watched.complaints == []


def test_the_search_finds_the_handout_and_it_fits_one_sheet(site: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        page = watched.page
        page.goto((site / "search.html").as_uri() + "?q=handout")
        page.click("#search-results a[href^='docs/teaching/handout.html']")
        page.wait_for_url("**/handout.html*")
        for paper in ("A4", "Letter"):
            assert len(re.findall(rb"/Type /Page\b", page.pdf(format=paper))) == 2


def test_a_link_to_a_source_file_shows_it(site: Path, browser: Any) -> None:
    page = Watched(browser).page
    page.goto((site / "docs/protocols/bully.html").as_uri())
    page.click("article a:has-text('bully.h')")
    assert page.inner_text("article h1") == "cpp/electionlab/protocols/classic/bully.h"
    assert "on_message" in page.inner_text("article pre")
