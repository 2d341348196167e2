"""Does in JupyterLite what a student does, in Chromium and without a network."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from tests.browser.jupyter import open_notebook, wait_for_kernel
from tests.jupyterlite.lite import (
    DEBUGGER,
    SITE,
    TOUR,
    address_of,
    offline,
    packages,
    printed,
    replace_the_leader,
    run_cell,
)
from tests.support import ROOT


@pytest.fixture
def tour(site: str, browser: Any) -> Iterator[Page]:
    """The tour in JupyterLite, opened by the link on its page of the site."""
    with offline(browser, site) as watched:
        watched.page.goto(f"{site}/notebooks/{TOUR}.html")
        watched.page.get_by_role("link", name="Run in your browser").click()
        wait_for_kernel(watched.page)
        yield watched.page


def test_every_notebook_has_a_page_that_links_to_its_copy() -> None:
    for path in ROOT.glob("notebooks/*.ipynb"):
        page = (SITE / "notebooks" / f"{path.stem}.html").read_text(encoding="utf-8")
        assert f'href="{address_of("..", path.name)}"' in page
        assert (SITE / "lite/files/notebooks" / path.name).exists()


def test_the_example_of_the_readme_prints_the_same_nanoseconds(tour: Page) -> None:
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    example = re.search(r"```python\n(.*?)```\s*```text\n(.*?)```", readme, re.S)
    assert example
    assert printed(run_cell(tour, DEBUGGER, example[1])) == example[2]
    expect(tour.locator(".jp-DirListing-item", has_text="run.html")).to_be_visible()


def test_a_click_crashes_the_leader_and_another_node_takes_over(tour: Page) -> None:
    replace_the_leader(tour)
    expect(tour.locator("[data-node][aria-label*=leader]:not([data-node='5'])")).to_have_count(1)


def test_an_exercise_refuses_a_wrong_answer_and_accepts_the_right_one(tour: Page) -> None:
    check = "import electionlab as el\nel.exercises.check('1.2', {})".format
    assert printed(run_cell(tour, DEBUGGER, check(25))).startswith("1.2: not yet")
    assert printed(run_cell(tour, DEBUGGER, check(31))).startswith("1.2: right")


def test_links_in_a_notebook_open_the_docs_and_other_notebooks(site: str, browser: Any) -> None:
    with offline(browser, site, viewport={"width": 1300, "height": 8000}) as watched:
        page = watched.page
        open_notebook(page, address_of(site, f"{TOUR}.ipynb"))
        if "matplotlib" not in packages():
            expect(page.locator(".jp-Notebook blockquote").first).to_contain_text("Matplotlib")
        page.click(".jp-Notebook a[href*='scripting.md']")
        expect(page.locator(".jp-MarkdownViewer h1")).to_contain_text("Drive an election")
        page.click(f".lm-TabBar-tab:has-text('{TOUR}')")
        page.click(".jp-Notebook a[href*='01_bully_and_rings']")
        expect(page.locator(".jp-Notebook h1", has_text="Bully")).to_be_visible()


def test_a_request_of_the_kernel_to_another_host_is_noticed(site: str, browser: Any) -> None:
    def fetch() -> None:
        with offline(browser, site) as watched:
            open_notebook(watched.page, address_of(site, f"{TOUR}.ipynb"))
            run_cell(watched.page, DEBUGGER, "import js\nawait js.fetch('https://example.org/')")

    with pytest.raises(AssertionError, match=r"example\.org"):
        fetch()
