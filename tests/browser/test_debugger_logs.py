"""Logs and membership changes in both views of the debugger."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

import electionlab as el
from electionlab.debugger import Session
from electionlab.tools.test_raft import EXAMPLE
from tests.browser.pages import Watched
from tests.browser.views import (
    command,
    expect_text,
    open_commands,
)


def session_with_logs() -> Session:
    """Node 2 has taken over from node 1, node 4 is a learner, and node 5 is not a member."""
    cluster = el.Cluster(el.RaftLog(5, voters=[1, 2, 3]), seed=1, initial_leader=1)
    cluster.deliver_all()
    cluster.command(1, "TakeSnapshot")
    cluster.fire(2, "election")
    cluster.run_for(40)
    cluster.command(2, "AddLearner", member=4)
    cluster.run_for(100)
    return Session(cluster)


def labels(session: Session) -> list[str]:
    return [entry.label for entry in session.cluster.logs[2]]


@pytest.mark.needs("posix")
def test_the_page_of_a_tested_raft_opens_on_the_accused_node(browser: Any, tmp_path: Path) -> None:
    result = el.test_raft(EXAMPLE, schedule="voter-restarts")
    result.to_html(tmp_path / "page.html")
    with Watched(browser) as watched:
        watched.page.goto((tmp_path / "page.html").as_uri())
        expect(watched.page.get_by_label("node", exact=True)).to_have_value(str(result.node))
        expect(watched.page.locator(".el-inspector")).to_contain_text("voted for node 5")
        assert watched.errors == []


def test_a_cell_shows_text_as_it_was_proposed(browser: Any) -> None:
    cluster = el.Cluster(el.RaftLog(3), seed=1, initial_leader=1)
    cluster.run_for(1)
    cluster.propose("{<i>x</i>=1}")
    with Watched(browser) as watched:
        watched.show(Session(cluster))
        cell = watched.page.locator("[data-log='1'] .el-cell:not([data-configuration])").last
        expect(cell).to_contain_text("'{<i>x</i>=1}'")
        assert watched.errors == []


def test_the_full_view_proposes_values_and_changes_members(browser: Any) -> None:
    session = session_with_logs()
    with Watched(browser) as watched:
        watched.show(session)
        page = watched.page
        expect(page.locator(".el-snapshot")).to_have_count(1)
        expect_text(page, ".el-title", "quorum 2 of 3")
        expect_text(page, ".el-inspector", "commit_index")
        expect(page.locator(".el-inspector")).not_to_contain_text("ghost")
        page.click("text=Propose a value")
        page.wait_for_selector("[data-log='2'] .el-cell:not([data-committed]) >> text=101")
        watched.screenshot("logs-full")
        page.select_option("[aria-label='membership of node 4']", "voter")
        page.wait_for_selector("[data-log='2'] >> text={1,2,3,4}")
        command(page, "Run", "deliver all")
        page.wait_for_selector("[data-log='2'] [data-committed] >> text={1,2,3,4}")
        open_commands(page, 2)
        page.fill("[aria-label='command: ChangeVoters voters']", "[2, 3]")
        page.keyboard.press("Enter")
        page.wait_for_selector(".el-title >> text=quorum 3 of 4 and 2 of 2")
        assert labels(session)[-3:] == ["101", "{1,2,3,4}", "{1,2,3,4}&{2,3}"]
        assert watched.errors == []


def test_the_simple_view_proposes_and_changes_members_on_phones_and_projectors(
    browser: Any,
) -> None:
    session = session_with_logs()
    with Watched(browser, paused_clock=True, viewport={"width": 390, "height": 760}) as watched:
        watched.show(session, view="simple")
        page = watched.page
        page.wait_for_selector("[data-node='4'] >> text=learner")
        page.wait_for_selector("[data-node='5'] >> text=not a member")
        expect(page.locator("[data-node='2'] .el-seat")).to_have_count(3)
        page.click("text=Propose a value")
        page.wait_for_selector(".el-caption >> text=appends the value 101")
        page.select_option("[aria-label='membership of node 3']", "not a member")
        page.wait_for_selector("[data-node='3'] >> text=not a member")
        assert labels(session)[-2:] == ["101", "{1,2}+{4}"]
        page.click(".el-play")
        for name, width in (("phone", 390), ("projector", 1280)):
            page.set_viewport_size({"width": width, "height": 760})
            if name == "projector":
                page.click(".el-enlarge")
            watched.screenshot(f"logs-{name}")
            assert page.evaluate("document.documentElement.scrollWidth") <= width
            boxes: list[Any] = [page.locator(s).bounding_box() for s in (".el-cells", ".el-words")]
            upper, lower = sorted(boxes, key=lambda box: box["y"])
            assert upper["y"] + upper["height"] <= lower["y"] + 1
        assert watched.errors == []


def test_a_saved_page_shows_logs_and_adds_to_them(browser: Any, tmp_path: Path) -> None:
    cluster = el.Cluster(el.RaftLog(3), seed=1, initial_leader=1)
    cluster.deliver_all()
    cluster.trace.to_html(tmp_path / "logs.html")
    with Watched(browser) as watched:
        watched.page.goto(f"{(tmp_path / 'logs.html').as_uri()}#1@5")
        watched.page.click("text=Propose a value")
        watched.page.wait_for_selector("[data-log='1'] >> text=101")
        assert watched.errors == []


@pytest.mark.parametrize("protocol", [el.Zab, el.MultiPaxos, el.Viewstamped])
def test_logs_of_other_protocols_are_shown_and_long_ones_are_shortened(
    browser: Any, protocol: Any
) -> None:
    cluster = el.Cluster(protocol(3), seed=1, initial_leader=1)
    cluster.run(until=40)
    command = next(c for c in cluster.protocol.about["commands"] if c["fields"])
    for value in range(1, 21):
        cluster.command(1, command["name"], **{command["fields"][0]["name"]: value})
        cluster.deliver_all()
    with Watched(browser) as watched:
        watched.show(Session(cluster))
        watched.page.click("text=Propose a value")
        watched.page.wait_for_selector("[data-log='1'] >> text=101")
        expect_text(watched.page, "[data-log='1']", "…")
        expect(watched.page.locator("[data-log='1'] .el-cell")).to_have_count(9)
        assert watched.errors == []
