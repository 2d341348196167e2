"""The articles on a phone. tests/docs/test_articles.py checks their claims."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Locator, expect

import electionlab as el
from electionlab.classroom import articles, pages
from tests.browser.axe import serious_findings
from tests.browser.pages import Watched
from tests.support import ROOT

PHONE = {"width": 390, "height": 844}
#: What a figure says at both ends of its control.
ENDS = {
    "same_timeout": ("Nobody leads. Six elections", "Nobody leads. Two elections"),
    "head_start": ("Nobody leads", "Node 3 leads. It took one election, .* failover time was 140"),
    "draws": ("Node 2 leads", "Node 3 leads"),
    "width": ("median (over )?[0-9.]+.s,", "median 231.ms"),
    "delay": ("median 143.ms", "median 989.ms"),
    "too_short": ("changes 10 times", "Node 1 keeps leading"),
    "silence": ("One leader", "Two leaders. Nodes 4 and 5"),
    "votes": ("Two leaders", "Nobody leads. .* than three votes"),
    "half": ("One leader. Node 5", "One leader. Node 1"),
    "forgetful": ("One leader", "Nodes 1 and 3 lead the same term"),
    "size": ("Nobody leads. .* than one vote", "One leader"),
    "old_leader": ("Node 4 answers. Node 1 still", "Node 1 answers. No other"),
    "lease": ("No write for 193.ms", "No write for 495.ms"),
    "pause": ("No harm done", "corrupted"),
    "moment": ("No harm done", "corrupted"),
    "slow_write": ("No harm done", "corrupted"),
    "fenced": ("nobody else writes", "refuses token 1"),
}
COVERED_BY_STALE_WORDS = """(figure) => {
    const a = figure.querySelector(".el-stale-words")?.getBBox();
    return [...figure.querySelectorAll(".el-write > *, .el-period rect")].filter((mark) => {
        const b = mark.getBBox();
        return a && a.x < b.x + b.width && b.x < a.x + a.width &&
            a.y < b.y + b.height && b.y < a.y + a.height;
    }).map((mark) => mark.outerHTML);
}"""


def move(figure: Locator, position: int) -> None:
    inputs = figure.locator(".el-control input")
    if inputs.count() > 1:
        inputs.nth(position).check()
    else:
        inputs.fill(str(position))


@pytest.mark.parametrize("name", pages.ARTICLES)
def test_every_figure_follows_its_control(name: str, browser: Any, tmp_path: Path) -> None:
    with Watched(browser, viewport=PHONE) as watched:
        page = watched.page
        page.goto(pages.write_article(name, tmp_path).as_uri())
        page.wait_for_selector(".el-control")
        figures = page.locator("figure").all()
        assert 4 <= len(figures) <= 6
        expect(figures[-1].locator(".el-outcome")).to_be_empty()  # it has not started yet
        for figure in figures:
            key, heights = str(figure.get_attribute("id")), set()
            figure.scroll_into_view_if_needed()
            last = len(articles.FIGURES[key].values) - 1
            for position, text in zip((0, last), ENDS[key], strict=True):
                move(figure, position)
                expect(figure.locator(".el-outcome, .el-summary")).to_contain_text(re.compile(text))
                heights.add(figure.evaluate("figure => figure.offsetHeight"))
                assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"]
                assert figure.evaluate(COVERED_BY_STALE_WORDS) == []
                if text == "corrupted":
                    expect(figure.locator(".el-stale-words")).to_be_visible()
                    expect(figure.locator(".el-node .el-bad")).to_contain_text("1 accepted")
            assert len(heights) == 1, f"the control of {key} moves under the finger"
        assert serious_findings(page) == []

        clock = figures[-1].locator(".el-clock")
        end = clock.inner_text()
        figures[-1].get_by_role("button", name="Play").click()
        expect(figures[-1].get_by_role("button", name="Pause")).to_be_visible()
        expect(clock).to_have_text(re.compile(f"^(?!0|{end})"))
        page.evaluate("scrollTo(0, 0)")
        expect(figures[-1].get_by_role("button", name="Play")).to_be_attached()
        assert figures[-1].get_by_label("Time", exact=True).evaluate("t => +t.value < +t.max")
        assert watched.errors == []


def test_a_bar_and_the_links_open_the_playground(browser: Any, tmp_path: Path) -> None:
    el.classroom.write_playground(tmp_path / "playground.html")
    with Watched(browser, viewport=PHONE, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(pages.write_article("why_random_timeouts", tmp_path).as_uri())
        figure = page.locator("#delay")
        figure.scroll_into_view_if_needed()
        move(figure, 1)
        expect(figure).to_contain_text("median 150")
        bar = figure.locator("[aria-busy=false] .el-bin[data-count='1']").last
        time = str(bar.get_attribute("aria-label")).partition(": ")[2]
        with watched.context.expect_page() as opened:
            bar.press("Enter")
        expect(opened.value.locator("h2")).to_contain_text(f"a failover time of {time}")
        opened.value.close()

        for path in sorted(ROOT.glob("docs/teaching/articles/*.md")):
            (link,) = re.findall(r'(playground.html#.*?)"', path.read_text(encoding="utf-8"))
            page.goto("about:blank")
            page.goto(f"{tmp_path.as_uri()}/{link}")
            page.wait_for_selector(".el-caption:not(:empty)")
            expect(page.get_by_role("alert")).to_have_count(0)
        assert watched.errors == []
