"""Clicks through the documentation site in Chromium."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from playwright.sync_api import expect

import electionlab as el
from electionlab.classroom.pages import ARTICLES
from tests.browser.axe import serious_findings
from tests.browser.pages import Watched
from tests.browser.views import expect_caption, expect_text, play_until, skip_to
from tests.docs.site_build import site as site


def test_nothing_is_loaded_from_other_servers(site: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        for name in (
            "index",
            "docs/protocols/raft",
            "notebooks/01_bully_and_rings",
            "docs/reference/api",
        ):
            watched.page.goto((site / f"{name}.html").as_uri())
        local = ("file:", "data:", "blob:")
        assert [url for url in watched.requests if not url.startswith(local)] == []
        assert watched.errors == []


def test_the_pictures_and_cards_on_the_first_page_open_guides_that_say_how_to_install(
    site: Path, browser: Any
) -> None:
    with Watched(browser, viewport={"width": 1280, "height": 800}) as watched:
        page = watched.page
        page.goto((site / "docs/index.html").as_uri(), wait_until="commit")  # it redirects
        page.wait_for_url((site / "index.html").as_uri())
        watched.screenshot("site")
        cards = {
            "#teach-it img": "Teaching with electionlab",
            "#script-an-election img": "Drive an election from Python",
            "#sweep-timeout-ranges img": "Measure an election",
            ".cards li:has-text('Run a cluster')": "For operators",
            ".cards li:has-text('Test your own Raft')": "Is my own Raft right?",
        }
        for card, title in cards.items():
            page.click(card)
            expect_text(page, "article h1", re.compile(f"^{re.escape(title)}"))
            expect(page.locator("article p a[href$='installation.html']").first).to_be_visible()
            page.go_back()
        assert watched.errors == []


def test_the_first_page_opens_in_an_election_whose_winner_can_be_crashed(
    site: Path, browser: Any
) -> None:
    view = {"width": 1280, "height": 800}
    with Watched(browser, paused_clock=True, viewport=view, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto((site / "index.html").as_uri())
        run = page.wait_for_selector("iframe.run").content_frame()
        expect(run.locator(".el-is-candidate")).to_have_count(1)
        expect(run.get_by_role("button", name="Play", exact=True)).to_be_visible()  # reduced motion
        expect_text(run, ".el-hint", re.compile("^Click a node"))
        skip_to(run, "node 5 leads term 1")
        run.click("text=Crash the leader")
        play_until(run, "Node 5 crashes.")
        skip_to(run, "leads term 2")
        expect(run.locator("[data-node][aria-label*=leader]:not([data-node='5'])")).to_have_count(1)
        watched.screenshot("site-raft")
        page.goto((site / "docs/protocols/bully.html").as_uri())
        run = page.frame_locator("iframe.run")
        expect_caption(run, next(iter(el.classroom.stories.bully().sentences)))
        expect_text(run, "h2", re.compile("^Bully"))
        assert watched.errors == []
    engines = [p for p in site.rglob("*.html") if b'stream" id="engine"' in p.read_bytes()]
    assert {p.parent.name for p in engines} == {"runs", "students"}
    assert {p.stem for p in engines}.isdisjoint(el.protocols.PROTOCOLS)  # they share one page


def test_the_first_page_fits_a_phone_and_elects_a_leader_without_a_click(
    site: Path, browser: Any
) -> None:
    with Watched(browser, viewport={"width": 360, "height": 800}) as watched:
        page = watched.page
        page.goto((site / "index.html").as_uri())
        page.frame_locator("iframe.run").locator(".el-is-leader").wait_for()
        expect(page.locator("iframe.run")).to_have_css("opacity", "1")
        assert page.evaluate("document.documentElement.scrollWidth") == 360


def test_the_first_page_leads_to_the_stories(site: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        page = watched.page
        page.goto((site / "index.html").as_uri())
        page.click(".buttons a")
        expect(page.locator("#stories a img")).to_have_count(8)
        page.get_by_role("link", name="4. A split vote").press("Enter")
        page.wait_for_selector(".el-words h2:text-is('A split vote')")
        assert watched.errors == []


def test_the_search_finds_the_handout_of_the_kit(site: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        page = watched.page
        page.goto((site / "search.html").as_uri() + "?q=handout")
        page.click("#search-results a[href^='docs/teaching/handout.html']")
        page.wait_for_url("**/course/students/handout.html")


def test_a_link_to_a_source_file_shows_it(site: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        page = watched.page
        page.goto((site / "docs/protocols/bully.html").as_uri())
        page.click("article a:has-text('bully.h')")
        expect(page.locator("article h1")).to_have_text("cpp/electionlab/protocols/bully/bully.h")
        expect_text(page, "article pre", "on_message")


def test_the_search_for_install_finds_the_installation_page_first(site: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        watched.page.goto((site / "search.html").as_uri() + "?q=install")
        expect(watched.page.locator("#search-results li a").first).to_have_text("Installation")


def test_the_options_fit_a_phone(site: Path, browser: Any) -> None:
    with Watched(browser, viewport={"width": 390, "height": 800}) as watched:
        watched.page.goto((site / "docs/protocols/raft.html").as_uri())
        table = watched.page.locator("#options .table-wrapper")
        assert table.evaluate("table => table.scrollWidth <= table.clientWidth")


def test_axe_finds_nothing_serious_on_each_kind_of_page(site: Path, browser: Any) -> None:
    texts = (
        "index",
        "course/lesson",
        "course/students/handout",
        "docs/guides/research",
        "docs/protocols/ring",
        "docs/glossary",
        "notebooks/09_the_trade_off_table",
        "docs/reference/api",
    )
    view, found = {"width": 1280, "height": 720}, {}
    with Watched(browser, viewport=view, reduced_motion="reduce") as watched:
        page = watched.page
        for name in texts:
            page.goto((site / f"{name}.html").as_uri())
            # The API has hundreds of entries of the same form, which would take a minute.
            page.evaluate("""() => document.querySelectorAll(
                "#the-api section ~ section, dl.py:nth-of-type(n + 4)").forEach(e => e.remove())""")
            found[name] = serious_findings(page)
        live = ("stories", "playground", "homework", *ARTICLES)
        kit = [site / f"course/students/{name}.html" for name in live]
        for path in (*sorted(site.glob("runs/*.html")), *kit):
            page.goto(path.as_uri())
            page.wait_for_selector("[data-node]")
            found[path.name] = serious_findings(page)
        page.goto((site / "runs/protocols.html").as_uri())
        page.click("text=More")
        page.wait_for_selector(".el-pane")
        found["the full view"] = serious_findings(page)
        lines = [f"{name}, {finding}" for name, findings in found.items() for finding in findings]
        assert not lines, "\n".join(lines)
        page.set_content("<html lang=en><title>A</title><button></button>")
        assert "button-name" in serious_findings(page)[0]
