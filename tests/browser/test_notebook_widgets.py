"""The notebooks' widgets and progress bars, in a real JupyterLab and without a kernel."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Locator, Page, expect

import electionlab as el
from tests.browser.jupyter import jupyterlab, notebook, open_notebook, run_cell
from tests.browser.pages import Watched
from tests.browser.views import choose, expect_role, expect_text

PAUSE = """
import electionlab as el
def outcome(pause_ms=400, fencing="none"):
    lease, store = el.Lease(2, lease_ttl_ms=150), el.Resource(fencing=fencing)
    cluster = el.Cluster(lease, seed=18, initial_leader=1, resource=store)
    cluster.run(until=118)
    cluster.pause(1, resume_after_ms=pause_ms)
    cluster.run(until=800)
    return f"Stale writes after {pause_ms} ms: {cluster.resource['stale']}.", cluster
el.classroom.sliders(outcome, pause_ms=range(20, 601, 20), fencing=["none", "token", "odd"])
"""
NOTICE = """
def notice(first="ada"):
    bully = el.Bully(["ada", "bob", "cy", "dee", "eve"])
    election = el.classroom.run_election(bully, noticed_by=first)
    return f"{len(election.trace.messages('Election'))} messages", election.trace
el.classroom.sliders(notice, ["Election"], first=["ada", "bob"])
"""
# Bully's leaders all have the same token.
SPLIT = """
def split(until=900):
    cluster = el.Cluster(el.Bully(4), seed=1, initial_leader=4, resource=el.Resource())
    cluster.run(until=100)
    cluster.partition([1, 3], [2, 4])
    cluster.run(until=until)
    return f"{cluster.resource['stale']} stale writes", cluster
el.classroom.sliders(split, until=[900])
"""


def drag(track: Locator, start: float, end: float) -> None:
    """Drags along a slider with the mouse, between two shares of its width."""
    track.scroll_into_view_if_needed()
    box, mouse = track.bounding_box(), track.page.mouse
    y = box["y"] + box["height"] / 2
    mouse.move(box["x"] + start * box["width"], y)
    mouse.down()
    mouse.move(box["x"] + end * box["width"], y, steps=3)
    mouse.up()


def test_the_mouse_and_the_keys_reach_sliders_and_playgrounds(browser: Any, tmp_path: Path) -> None:
    playground = "el.playground(el.Raft(3))"
    notebook(tmp_path / "lesson.ipynb", PAUSE, NOTICE, SPLIT, playground)
    view = {"width": 1280, "height": 1000}
    with (
        jupyterlab(tmp_path) as address,
        Watched(browser, viewport=view, reduced_motion="reduce") as watched,
    ):
        page = watched.page
        open_notebook(page, address.format(file="lesson.ipynb"))
        run_cell(page, 0)
        figure = page.locator(".el-sliders").first
        expect(figure).to_contain_text("after 400 ms: 1.")
        expect(figure.locator(".el-stale")).to_have_count(1)
        watched.screenshot("notebook-sliders")
        fencing = figure.get_by_role("slider", name="fencing")
        fencing.fill("2")
        expect(figure).to_contain_text("fencing='odd'")
        expect(figure.locator(".el-lanes")).to_be_hidden()
        fencing.fill("1")
        expect(figure.locator(".el-refused")).to_be_visible()
        drag(figure.get_by_role("slider", name="pause_ms"), 0.65, 0)
        expect(figure).to_contain_text("after 20 ms: 0.")
        expect(figure.locator(".el-stale, .el-refused")).to_have_count(0)
        page.keyboard.press("ArrowRight")
        expect(figure).to_contain_text("after 40 ms")
        page.keyboard.press("Shift+Enter")  # the cell runs again
        expect(figure).to_contain_text("after 400 ms")

        for cell, marks in ((1, ".el-lane-arrow"), (2, ".el-stale")):
            run_cell(page, cell)
            figure = page.locator(".el-sliders").nth(cell)
            counted = int(figure.locator(".el-outcome b").inner_text().split()[0])
            figure.scroll_into_view_if_needed()
            watched.screenshot(f"notebook-sliders-{cell}")
            assert counted > 0
            expect(figure.locator(marks)).to_have_count(counted)

        run_cell(page, 3)
        nodes = page.locator(".jp-OutputArea-output").last.locator("[data-node]")
        expect(nodes).to_have_count(3)
        drag(page.get_by_role("slider", name="Nodes"), 0.25, 1)
        expect(nodes).to_have_count(9)
        page.locator(".el-playground").scroll_into_view_if_needed()
        watched.screenshot("notebook-playground")
        page.set_viewport_size({"width": 1280, "height": 720})
        page.click(".el-run-many")
        page.locator(".el-playground").evaluate("(x) => x.scrollIntoView({ block: 'center' })")
        for part in (".el-panel", ".el-bars", ".el-foot"):
            expect(page.locator(part)).to_be_in_viewport(ratio=0.99)

        # Keys also reach the controls and the nodes of a whole page.
        page.get_by_role("slider", name="Nodes").press("ArrowLeft")
        expect(nodes).to_have_count(8)
        nodes.first.get_by_role("button").press("Enter")
        expect_role(page.locator(".el-playground"), 1, "crashed")
        page.keyboard.press("Shift+Enter")
        expect(page.locator(".el-playground [data-node]")).to_have_count(3)


def test_a_progress_bar_shows_during_the_work_and_is_gone_after_a_reload(
    browser: Any, tmp_path: Path
) -> None:
    endless = """
import electionlab as el
try:
    el.sweep(el.Raft(25), trials=5_000_000, threads=1, progress=True)
except KeyboardInterrupt:
    print("stopped")
"""
    notebook(tmp_path / "long.ipynb", endless)
    with jupyterlab(tmp_path) as address, Watched(browser) as watched:
        page, outputs = watched.page, watched.page.locator(".jp-OutputArea")
        open_notebook(page, address.format(file="long.ipynb"))
        page.evaluate("void jupyterapp.commands.execute('notebook:run-all-cells')")
        expect(outputs).to_contain_text("trial/s")
        page.evaluate("jupyterapp.commands.execute('notebook:interrupt-kernel')")
        expect(outputs).to_have_text("stopped")
        page.evaluate("jupyterapp.commands.execute('docmanager:save').then(() => {})")
        page.reload()
        expect(outputs).to_have_text("stopped")


@pytest.mark.parametrize("view", ["simple", "full"])
def test_a_click_keeps_what_another_cell_did(browser: Any, tmp_path: Path, view: str) -> None:
    show = f"""
import electionlab as el
cluster = el.Cluster(el.Raft(5), seed=7)
cluster.run(until=400)
cluster.debug(view={view!r})
"""
    change = "cluster.crash(5)\ncluster.run(until=800);"
    report = "print(cluster.now, cluster.leader, cluster.node(1).role, cluster.node(5).role)"
    notebook(tmp_path / "cells.ipynb", show, change, report, report, "cluster.crash(3);")
    size = {"width": 1100, "height": 1400}  # A wider page would show the state without a tab.
    with (
        jupyterlab(tmp_path) as address,
        Watched(browser, viewport=size, reduced_motion="reduce") as watched,
    ):
        page, outputs = watched.page, watched.page.locator(".jp-OutputArea")
        node, down = "[data-node='1']", page.locator(".el-is-down")
        open_notebook(page, address.format(file="cells.ipynb"))
        run_cell(page, 0)
        expect_role(page, 5, "leader")
        run_cell(page, 1)

        # The first click only brings the view up to date, and the second one acts.
        page.click(node)
        expect_role(page, 2, "leader")
        expect(down).to_have_count(1)
        run_cell(page, 2)
        expect(outputs.nth(2)).to_have_text("800.0 2 follower down")
        if view == "simple":
            page.click(node)
        else:
            choose(page, node, "^crash$")
        expect(down).to_have_count(2)
        run_cell(page, 3)
        expect(outputs.nth(3)).to_have_text("800.0 2 down down")
        watched.screenshot(f"notebook-after-a-cell-{view}")

        if view == "simple":
            run_cell(page, 4)
            page.click(".el-back")  # This button needs no kernel.
            expect(down).to_have_count(3)
        else:
            # The click on a node has opened the tab State, which Next must keep.
            run_cell(page, 4)
            page.click("[data-do=step]", delay=200)
            expect(down).to_have_count(3)
            expect_text(page, "[data-tab][aria-pressed=true]", "State")


def test_a_click_in_the_older_picture_of_a_widget_keeps_what_a_cell_did(
    browser: Any, tmp_path: Path
) -> None:
    show = """
import electionlab as el
cluster = el.Cluster(el.Raft(5), seed=7)
cluster.run(until=400)
widget = cluster.debug()
widget
"""
    again = "cluster.crash(5)\ncluster.run(until=800)\nwidget"
    report = "print(cluster.now, cluster.leader, cluster.node(1).role, cluster.node(5).role)"
    notebook(tmp_path / "twice.ipynb", show, again, report)
    size = {"width": 1100, "height": 2000}
    with (
        jupyterlab(tmp_path) as address,
        Watched(browser, viewport=size, reduced_motion="reduce") as watched,
    ):
        page, outputs = watched.page, watched.page.locator(".jp-OutputArea")
        open_notebook(page, address.format(file="twice.ipynb"))
        run_cell(page, 0)
        expect_role(page, 5, "leader")
        run_cell(page, 1)
        for picture in (outputs.nth(1), outputs.nth(0)):
            expect(picture.locator(".el-is-down")).to_have_count(1)
        outputs.nth(0).locator("[data-node='1']").click()
        expect(outputs.nth(0).locator(".el-is-down")).to_have_count(2)
        run_cell(page, 2)
        expect(outputs.nth(2)).to_have_text("800.0 2 down down")


def elect(nodes: int = 5) -> tuple[str, el.Cluster]:
    cluster = el.Cluster(el.Raft(nodes), seed=7)
    return f"Node {cluster.run_until_leader().node} wins.", cluster


WIDGETS = {
    "simple": lambda: elect()[1].debug(),
    "full": lambda: elect()[1].debug(view="full"),
    "sliders": lambda: el.classroom.sliders(elect, nodes=[5]),
    "playground": el.playground,
}


def show_without_kernel(page: Page, widget: Any) -> None:
    """Draws a widget whose requests wait until the page calls ``startKernel()``."""
    replies: list[Any] = []
    widget.send = replies.append

    def answer(request: Any) -> str:
        widget._on_request(widget, request, [])
        return json.dumps(replies.pop())

    page.expose_function("answer", answer)
    page.set_content(f"<!doctype html><style>{widget._css}</style><div class=output_area></div>")
    page.evaluate(
        """async (state) => {
            const kernel = new Promise((start) => { window.startKernel = start; });
            let listener;
            const model = { get: (key) => state[key], on: (_, given) => { listener = given; },
                send: (request) => kernel.then(() => answer(request)).then(JSON.parse)
                    .then(listener) };
            const url = URL.createObjectURL(new Blob([state._esm], { type: "text/javascript" }));
            (await import(url)).default.render({ model, el: document.querySelector("div") });
        }""",
        widget.get_state(),
    )


@pytest.mark.parametrize("name", WIDGETS)
def test_a_widget_shows_only_a_note_until_a_kernel_answers(browser: Any, name: str) -> None:
    with Watched(browser) as watched:
        page = watched.page
        show_without_kernel(page, WIDGETS[name]())
        assert page.locator(".el-waiting").all_inner_texts() == [page.inner_text("body")]
        page.evaluate("startKernel()")
        expect(page.locator(".el-node").first).to_be_visible()
        expect(page.locator(".el-waiting")).to_have_count(0)
        assert not watched.errors


@pytest.mark.parametrize("name", WIDGETS)
def test_the_style_of_the_classic_notebook_resizes_no_picture(browser: Any, name: str) -> None:
    with Watched(browser, reduced_motion="reduce") as watched:
        page = watched.page
        show_without_kernel(page, WIDGETS[name]())
        page.evaluate("startKernel()")
        page.wait_for_selector(".el-node")
        if name == "playground":
            page.click(".el-run-many")
            page.wait_for_selector(".el-bars text")
        before, after = page.evaluate(
            """() => {
                const heights = () =>
                    [...document.querySelectorAll("svg")].map((svg) => svg.clientHeight);
                const before = heights();
                document.styleSheets[0].insertRule("div.output_area svg { height: auto }");
                return [before, heights()];
            }"""
        )
        assert after == before
