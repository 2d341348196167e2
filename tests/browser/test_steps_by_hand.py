"""Both views of a saved page show steps by hand in their order, while the clock stands still."""

from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

import electionlab as el
from tests.browser.pages import Watched
from tests.browser.views import caption, expect_event, expect_role, expect_text, play_until
from tests.python.plot.test_time_axis import steered


@pytest.mark.parametrize("at_ms", [0, 20])
def test_the_simple_view_plays_the_steps_and_acts_between_them(
    browser: Any, tmp_path: Path, at_ms: int
) -> None:
    cluster, steps = steered(at_ms)
    cluster.trace.to_html(path := tmp_path / "run.html")
    with Watched(browser, paused_clock=True) as watched:
        page = watched.page
        page.goto(path.as_uri())
        for text in ("Node 3 crashes", "Node 1 hears no leader", "answers Ok"):
            play_until(page, text)
            assert page.inner_text(".el-clock") == f"{at_ms} ms"
        page.click(".el-more")
        expect_event(page, steps[2])
        page.click(".el-less")
        assert "answers Ok" in caption(page)
        page.click("[data-node='2'] .el-halo")
        expect_role(page, 2, "crashed")
        page.click(".el-more")
        expect_text(page, ".el-time", f"event {steps[3]} of {steps[3]} {at_ms}.000 ms")


def test_the_full_view_draws_and_plays_the_steps_in_order(browser: Any, tmp_path: Path) -> None:
    cluster, steps = steered()
    cluster.trace.to_html(path := tmp_path / "run.html", view="full", opens_at=steps[0])
    with Watched(browser, paused_clock=True) as watched:
        page = watched.page
        page.goto(path.as_uri())
        expect_event(page, steps[0])
        page.click(".el-play")
        for step, wait_ms in zip(steps[1:], (600, 1200, 1200), strict=False):
            page.clock.run_for(wait_ms)
            expect_event(page, step)
        lefts = page.locator(".el-deliver-arrow").evaluate_all(
            "(arrows) => arrows.map((arrow) => arrow.getBBox().x)"
        )
        assert len(lefts) == 3
        assert lefts[0] + 30 < lefts[1] < lefts[2] - 30


@pytest.mark.parametrize("view", ["simple", "full"])
def test_a_staged_scene_pauses_once_after_its_last_step(
    browser: Any, tmp_path: Path, view: Any
) -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.start_election(1)
    cluster.deliver("RequestVote", 1, 2)
    last = cluster.drop("RequestVote", 1, 3).step
    cluster.run_until_leader()
    cluster.trace.to_html(path := tmp_path / "run.html", view=view, opens_at=last - 2)
    with Watched(browser, paused_clock=True, viewport={"width": 1280, "height": 720}) as watched:
        page = watched.page
        page.goto(path.as_uri())
        expect_role(page, 1, "term 1")
        if view == "full":
            page.click(".el-play")
        page.clock.run_for(15_000)
        expect(page.locator(".el-play")).to_have_attribute("aria-label", "Play")
        expect_text(page, ".el-caption, .el-status", "last step by hand")
        expect(page.locator(".el-is-leader")).to_have_count(0)
        watched.screenshot(f"last-step-{view}")
        page.click(".el-play")
        page.clock.run_for(8000 if view == "simple" else 500)
        expect(page.locator(".el-is-leader")).to_have_count(1)
        expect(page.locator(".el-play")).to_have_attribute("aria-label", "Pause")
        assert not watched.errors


def test_the_buttons_of_a_pending_message_need_no_scrolling(browser: Any, tmp_path: Path) -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.start_election(1)
    cluster.trace.to_html(path := tmp_path / "run.html", view="full", opens_at=cluster.event_count)
    with Watched(browser) as watched:
        watched.page.goto(path.as_uri())
        pending = watched.page.get_by_role("group", name="what may happen next")
        pending.get_by_text("drop").first.wait_for()
        assert pending.evaluate("(list) => list.scrollWidth <= list.clientWidth")
