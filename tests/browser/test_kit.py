"""The course kit, opened from files in Chromium without a network."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any
from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

import electionlab as el
from tests.browser.pages import Watched
from tests.browser.views import expect_caption, expect_text
from tests.links import Document


@pytest.fixture(scope="module")
def kit(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("kit") / "my cöurse #1"
    el.classroom.write_course(folder)
    return folder


def test_every_page_works_offline_and_fits_a_phone(kit: Path, browser: Any) -> None:
    phone = {"width": 360, "height": 800}
    with Watched(browser, offline=True, viewport=phone, reduced_motion="reduce") as watched:
        page = watched.page
        for path in sorted(kit.rglob("*.html")):
            page.goto(path.as_uri())
            if "engine" in Document(path).anchors:
                page.wait_for_selector("[data-node]")
            assert page.evaluate("[...document.images].every(image => image.naturalWidth)"), path
            assert page.evaluate("document.documentElement.scrollWidth") == 360, path
        local = ("file:", "data:", "blob:")
        assert [url for url in watched.requests if not url.startswith(local)] == []
        assert watched.errors == []


def test_a_teacher_goes_from_the_lesson_to_the_playground_and_prints_the_handout(
    kit: Path, browser: Any
) -> None:
    with Watched(browser, offline=True, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto((kit / "index.html").as_uri())
        expect(page.frame_locator("iframe").locator(".el-is-candidate")).to_have_count(1)
        page.click("nav >> text=Lesson")
        page.click("a[href*='playground.html']")
        expect(page.locator("body")).to_contain_text(re.compile(r"150\D{1,4}151"))
        page.click(".el-home")
        page.wait_for_url("**/students/index.html")
        page.click("nav >> text=Handout")
        page.wait_for_url("**/handout.html")
        for paper in ("A4", "Letter"):
            assert len(re.findall(rb"/Type /Page\b", page.pdf(format=paper))) == 2
        assert watched.errors == []


def test_no_page_is_blank_while_its_engine_loads(kit: Path, browser: Any) -> None:
    with Watched(browser) as watched:
        watched.page.add_init_script("WebAssembly.compile = () => new Promise(() => {})")
        for name in ("election", "stories", "playground", "homework"):
            watched.page.goto((kit / f"students/{name}.html").as_uri())
            expect(watched.page.locator(".el-loading")).to_be_in_viewport()


def test_without_scripts_a_page_says_so_first_and_does_not_claim_to_load(
    kit: Path, browser: Any
) -> None:
    with Watched(browser, java_script_enabled=False) as watched:
        page = watched.page
        for name in ("election", "stories", "playground", "homework", "why_a_majority"):
            page.goto((kit / f"students/{name}.html").as_uri())
            assert "JavaScript" in page.inner_text("body").splitlines()[0]
            expect(page.locator(".el-loading")).to_be_hidden()


def test_a_notebook_is_read_with_folded_predictions_and_then_downloaded(
    kit: Path, browser: Any
) -> None:
    with Watched(browser, offline=True, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto((kit / "students/index.html").as_uri())
        page.locator("#notebooks li a").nth(4).click()
        expect(page.locator(".output > img").first).to_be_visible()
        answer = page.locator("details", has=page.locator("img")).first
        expect(answer.locator("img")).to_be_hidden()
        answer.locator("summary").click()
        expect(answer.locator("img")).to_be_visible()
        with page.expect_download() as given:
            page.click("a[download]")
        copy = kit / "students/notebooks" / given.value.suggested_filename
        assert given.value.path().read_bytes() == copy.read_bytes()


@pytest.mark.not_in_ci
def test_every_link_can_be_clicked_and_leads_to_a_page(kit: Path, browser: Any) -> None:
    with Watched(browser, offline=True, reduced_motion="reduce") as watched:
        page, clicks = watched.page, 0
        links = page.locator("a[href]:not([href^=http])")

        def wait_for_content() -> None:
            page.wait_for_selector("h1, h2")
            expect(page.locator(".el-loading")).to_have_count(0)

        def visit(path: Path) -> None:
            page.goto("about:blank")
            page.goto(path.as_uri())
            wait_for_content()
            page.locator("details").evaluate_all("all => all.forEach(one => one.open = true)")

        for path in sorted(kit.rglob("*.html")):
            visit(path)
            for link in links.all():
                visit(path)
                clicks += 1
                if name := link.get_attribute("download"):
                    with page.expect_download() as given:
                        link.click()
                    assert given.value.suggested_filename == name
                    continue
                target = urljoin(path.as_uri(), link.get_attribute("href")).partition("#")[0]
                link.click()
                page.wait_for_url(re.compile(re.escape(target)))
                wait_for_content()
                assert not page.locator("[role=alert]").all_inner_texts(), (path, target)
        print(clicks, "links were clicked")
        assert watched.errors == []


def test_the_menu_of_stories_keeps_the_keys_only_if_the_keyboard_opened_it(
    kit: Path, browser: Any
) -> None:
    with Watched(browser, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto((kit / "students/stories.html").as_uri())
        expect_caption(page, "Bully")
        menu = page.get_by_label("Chapter", exact=True)
        menu.dispatch_event("pointerdown")
        menu.focus()
        menu.select_option(index=2)
        expect_caption(page, "Five computers")
        page.keyboard.press("ArrowRight")
        expect_caption(page, "Each node waits")
        menu.focus()
        menu.select_option(index=3)
        expect_text(page, "h2", "split vote")
        expect(menu).to_be_focused()


def test_the_playground_obeys_the_keys_at_once_and_after_its_menu(kit: Path, browser: Any) -> None:
    with Watched(browser, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto((kit / "students/playground.html").as_uri())
        expect(page.locator(".el-simple")).to_be_focused()
        menu = page.get_by_label("Protocol", exact=True)
        menu.dispatch_event("pointerdown")
        menu.select_option("bully")
        expect_text(page, ".el-words h2", re.compile("bully", re.IGNORECASE))
        expect(page.locator(".el-simple")).to_be_focused()
