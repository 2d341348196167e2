"""The course kit, opened from files in Chromium without a network."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

import electionlab as el
from tests.browser.pages import Watched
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
