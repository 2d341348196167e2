"""The debugger in Chromium: as a widget in a real JupyterLab, and as a file from disk."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ElementTree
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

import electionlab as el
from electionlab.debugger import Session
from tests.browser.jupyter import jupyterlab, notebook, open_notebook, run_cell
from tests.browser.pages import Watched
from tests.browser.views import (
    choose,
    command,
    compare,
    download,
    expect_caption,
    expect_event,
    expect_role,
    expect_text,
    open_menu,
    partition,
    set_speed,
)
from tests.python.debugger.hostile import HOSTILE, Talker

SVG = "{http://www.w3.org/2000/svg}"


def test_the_widget_drives_the_cluster_of_a_notebook(browser: Any, tmp_path: Path) -> None:
    notebook(
        tmp_path / "lesson.ipynb",
        "import electionlab as el\n"
        "cluster = el.Cluster(el.Raft(nodes=5), seed=7)\n"
        "cluster.run(max_events=6)\n"
        "widget = cluster.debug(view='full')\nwidget",
        "print('cluster at', cluster.event_count, cluster.trace.hash ==\n"
        "      cluster.trace.replay().trace.hash, [n.role for n in cluster.nodes.values()],\n"
        "      [e['do']['action'] for e in cluster._journal() if 'do' in e])",
    )
    with jupyterlab(tmp_path) as address, Watched(browser) as watched:
        page = watched.page
        open_notebook(page, address.format(file="lesson.ipynb"))
        run_cell(page, 0)
        page.wait_for_selector(".el-debugger [data-node='5']")
        expect_event(page, 6)
        watched.screenshot("notebook")

        page.click("[data-do=step]")
        expect_event(page, 7)
        page.wait_for_selector(".el-row[data-event='7']", state="attached")  # the ring uses rows
        ring = page.text_content(".el-ring")
        page.click("[data-message] >> nth=0")
        page.click(".el-menu >> text=drop")
        expect_event(page, 8)
        expect_text(page, ".el-row.el-by-hand", "drop")
        watched.screenshot("notebook-dropped")
        page.click("[data-do=back]")
        expect_event(page, 7)
        assert page.text_content(".el-ring") == ring
        page.click("[data-node='5']")
        page.click(".el-menu >> text=crash")
        expect_event(page, 8)
        expect_role(page, 5, "down")
        compare(page)  # the old future is kept as a branch
        page.wait_for_selector(".el-comparison >> text=The branches diverge after event 7")
        watched.screenshot("notebook-branches")

        run_cell(page, 1)
        output = page.locator(".jp-OutputArea-output", has_text="cluster at")
        expect(output).to_contain_text("cluster at 8 True")
        expect(output).to_contain_text("'down'")
        expect(output).to_contain_text("['crash']")

        open_menu(page, "Bookmarks")
        page.fill('[aria-label="bookmark name"]', "five is down")
        page.keyboard.press("Enter")
        expect_text(page, ".el-status", "five is down")
        page.locator(".jp-Notebook .cm-content").nth(1).click()  # the widget would take the keys
        with page.expect_response(lambda r: r.request.method == "PUT" and "lesson.ipynb" in r.url):
            page.keyboard.press("Control+s")
        page.reload()
        expect_text(page, ".el-status", "five is down")
        expect_event(page, 8)
        page.click("[data-do=back]")
        expect_event(page, 7)


def middle_of(page: Any, target: str) -> tuple[float, float]:
    x, y = page.evaluate(
        """target => {
            const box = document.querySelector(target).getBoundingClientRect();
            return [box.x + box.width / 2, box.y + box.height / 2];
        }""",
        target,
    )
    return x, y


def drag(page: Any, *points: tuple[float, float]) -> None:
    page.mouse.move(*points[0])
    page.mouse.down()
    for point in points[1:]:
        page.mouse.move(*point, steps=4)
    page.mouse.up()


def settled_session(**options: Any) -> Session:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run_until_leader()
    return Session(cluster, **options)


def test_every_action_on_messages_and_nodes_is_recorded_in_the_trace(
    browser: Any, tmp_path: Path
) -> None:
    session = settled_session()
    cluster = session.cluster
    with Watched(browser) as watched:
        watched.show(session)
        page = watched.page
        done = cluster.event_count

        def do(target: str, entry: str) -> None:
            nonlocal done
            choose(page, target, entry)
            done += 1
            expect_event(page, done)

        def message(number: int) -> str:
            return f"[data-message='{number}']"

        in_flight = [p.message for p in cluster.pending if p.kind == "message"]
        assert len(in_flight) >= 4, in_flight
        do(message(in_flight[0]), "drop")
        do(message(in_flight[1]), "duplicate")
        copies = [p.message for p in cluster.pending if p.kind == "message"]
        assert len(copies) == len(in_flight), (in_flight, copies)
        due = {p.message: p.at_ms for p in cluster.pending if p.kind == "message"}
        page.locator(message(in_flight[2])).first.click()
        page.fill("[aria-label='delay in ms']", "25")
        page.click(".el-menu >> text=delay by")
        done += 1
        expect_event(page, done)
        later = {p.message: p.at_ms for p in cluster.pending if p.kind == "message"}
        assert later[in_flight[2]] == pytest.approx(due[in_flight[2]] + 25)
        do(message(in_flight[3]), "deliver")
        assert in_flight[3] not in [p.message for p in cluster.pending if p.kind == "message"]

        leader = cluster.leader
        assert leader
        other = leader % 5 + 1
        do(f"[data-node='{leader}']", "^crash")
        expect_role(page, leader, ", down")
        do(f"[data-node='{leader}']", "^restart$")
        expect_role(page, leader, ", follower")
        do(f"[data-node='{other}']", "^pause")
        expect_role(page, other, ", paused")
        do(f"[data-node='{other}']", "^resume")
        do(f"[data-node='{other}']", "time out: election")
        expect_role(page, other, ", candidate")
        watched.screenshot("timed-out")
        journal = [e["do"]["action"] for e in cluster._journal() if "do" in e]
        assert journal == [
            "drop",
            "duplicate",
            "delay",
            "deliver",
            "crash",
            "restart",
            "pause",
            "resume",
            "fire",
        ]

        trace = download(page, "trace", tmp_path / "run.jsonl")
        assert el.Trace.load(trace).replay()._fingerprint == cluster._fingerprint
        file = download(page, "HTML", tmp_path / "run.html").read_text(encoding="utf-8")
        page.set_content(file)
        expect_caption(page, "Five computers")
        page.click("text=More")
        page.focus(".el-log")
        page.keyboard.press("End")
        expect_event(page, done)
        expect_role(page, other, ", candidate")
        assert not watched.errors


def test_a_message_that_is_redrawn_during_a_click_opens_its_menu(browser: Any) -> None:
    with Watched(browser) as watched:
        watched.show(settled_session())
        page = watched.page
        page.locator("[data-message]").first.hover()
        page.mouse.down()
        page.emulate_media(color_scheme="dark")  # this redraws everything
        page.wait_for_selector(".el-dark")
        page.mouse.up()
        expect_text(page, ".el-menu", "deliver")


def test_a_line_across_links_partitions_the_network_and_branches_are_compared(
    browser: Any,
) -> None:
    session = settled_session()
    with Watched(browser) as watched:
        watched.show(session)
        page = watched.page
        start = session.cluster.event_count
        before = session.cluster._fingerprint
        command(page, "Branches", "fork here")
        expect_text(page, ".el-title", "branch 2")

        def cuts() -> set[tuple[int, int]]:
            pairs = [(a, b) for a in range(1, 6) for b in range(1, 6) if a < b]
            return {pair for pair in pairs if session.cluster._is_cut(*pair)}

        # The line passes between 5 and 1 and between 3 and 4, so the leader is in the minority.
        assert session.cluster.leader == 5
        one, five = middle_of(page, "[data-node='1']"), middle_of(page, "[data-node='5']")
        three, four = middle_of(page, "[data-node='3']"), middle_of(page, "[data-node='4']")
        top = ((one[0] + five[0]) / 2 - 20, (one[1] + five[1]) / 2 - 40)
        foot = ((three[0] + four[0]) / 2, (three[1] + four[1]) / 2 + 40)
        drag(page, top, foot)
        expect_event(page, start + 1)
        assert cuts() == {(a, b) for a in (1, 2, 3) for b in (4, 5)}
        assert session.cluster._journal()[-1]["do"]["action"] == "partition"
        watched.screenshot("parted")
        page.focus(".el-log")
        page.keyboard.press("n")  # runs until the majority has elected a leader too
        page.wait_for_function(f"document.querySelector('.el-slider').max > {start + 1}")
        page.wait_for_selector(".el-standing.el-harm >> text=Two leaders")
        now = session.cluster.now

        compare(page)
        page.wait_for_selector(f".el-comparison >> text=The branches diverge after event {start}")
        expect_text(page, ".el-differences", "network")
        expect_text(page, "[data-since=here]", "partition")
        page.wait_for_selector("[data-since=there] >> text=nothing yet")
        watched.screenshot("side-by-side")

        page.click("[aria-label='Stop comparing']")
        page.click("[data-key='cut 1 4']")  # heals one
        page.wait_for_selector("[data-key='cut 1 4']", state="detached")
        assert (1, 4) not in cuts()
        command(page, "Network", "heal")
        page.wait_for_selector("[data-key^=cut]", state="detached")
        assert cuts() == set()
        # A short line cuts single links: here the one between 1 and 2.
        between = tuple(
            (a + b) / 2 for a, b in zip(one, middle_of(page, "[data-node='2']"), strict=True)
        )
        drag(page, (between[0] - 10, between[1] + 10), (between[0] + 10, between[1] - 10))
        page.wait_for_selector("[data-key='cut 1 2']", state="attached")
        assert cuts() == {(1, 2)}
        assert session.cluster._journal()[-1]["do"]["action"] == "cut"
        command(page, "Network", "heal")
        page.wait_for_selector("[data-key^=cut]", state="detached")
        partition(page, "1 | 2 3 4 5")
        page.wait_for_selector("[data-key='cut 1 2']", state="attached")
        assert cuts() == {(1, n) for n in range(2, 6)}
        assert session.cluster.now == now

        open_menu(page, "Branches")
        page.select_option("[data-do=branch]", "0")
        expect_event(page, start)
        assert session.cluster._fingerprint == before
        assert session.current == 0
        assert not watched.errors


def test_the_slider_goes_back_and_a_click_works_during_playback(browser: Any) -> None:
    session = settled_session()
    cluster = session.cluster
    cluster.run_for(60)
    end = cluster.event_count
    with Watched(browser) as watched:
        watched.show(session)
        page = watched.page
        page.evaluate(
            """() => {
                const slider = document.querySelector(".el-slider");
                slider.value = 6;
                slider.dispatchEvent(new Event("input"));
            }"""
        )
        expect_event(page, 6)
        assert cluster.event_count == 6
        set_speed(page, 100)
        page.click("[data-do=play]")
        page.wait_for_function(f"document.querySelector('.el-slider').value >= {end}")
        page.wait_for_function(f"document.querySelector('.el-slider').max > {end}")  # and beyond
        set_speed(page, 5)
        # The ring is redrawn many times between the press and the release.
        page.mouse.move(*middle_of(page, "[data-node='2']"))
        page.mouse.down()
        page.evaluate(
            "async () => { for (let i = 0; i < 8; i++) await new Promise(requestAnimationFrame); }"
        )
        page.mouse.up()
        page.wait_for_selector(".el-menu >> text=crash")
        expect(page.get_by_label("Play")).to_be_visible()  # an open menu pauses the playback
        page.click(".el-menu >> text=crash")
        expect_role(page, 2, "down")
        assert cluster.node(2).role == "down"
        assert not watched.errors


@pytest.mark.parametrize(
    "name", ["zk_recipe", "zk_lock", "etcd_recipe", "kubernetes_lease", "lease", "paxos"]
)
def test_the_declared_values_and_labels_are_shown(browser: Any, name: str) -> None:
    cluster = el.Cluster(el.protocols.PROTOCOLS[name](nodes=3), seed=7)
    assert cluster.run_until_leader()
    session = Session(cluster)
    nodes = session.answer({"do": "state"})["snapshot"]["nodes"]
    values = {n: node["values"] for n, node in nodes.items() if node["values"]}
    assert str(len(cluster.labels)) in values
    rows = session.answer({"do": "rows", "first": 0, "last": 1000})["rows"]
    with Watched(browser) as watched:
        watched.show(session)
        page = watched.page
        page.select_option("[aria-label=node]", "all")
        for n, declared in values.items():
            for value in declared:
                text = f"{value['name']} {value['text']}"
                expect_text(page, f".el-inspector tr:nth-child({int(n) + 1})", text)
        last = values[str(len(cluster.labels))][0]
        for item in last.get("items", [last]):
            expect_text(page, f"[data-node='{len(cluster.labels)}']", item["text"])
        drawn = page.locator(".el-space-time .el-message text")
        expect(drawn.first).to_be_visible()
        assert set(drawn.all_text_contents()) <= {row.get("label") for row in rows}
        watched.screenshot(f"values-{name}")
        assert not watched.errors


def test_more_shows_the_same_nodes_as_the_simple_view(browser: Any, stories: Path) -> None:
    looks = """() => [...document.querySelectorAll("[data-node] :is(.el-body, .el-seat, text)")]
        .filter((part) => !part.matches(".el-verb")).map((part) => {
            const { fill, stroke, fontFamily, fontSize } = getComputedStyle(part);
            return [part.tagName, fill, stroke, part.textContent && [fontFamily, fontSize],
                part.textContent];
        })"""
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(f"{stories.as_uri()}#3@525")
        page.wait_for_selector(".el-is-leader")
        page.wait_for_function("!document.getAnimations().length")
        simple = page.evaluate(looks)
        page.click(".el-more")
        page.wait_for_selector(".el-debugger .el-is-leader")
        page.clock.run_for(100)
        page.wait_for_function("!document.getAnimations().length")
        assert page.evaluate(looks) == simple


#: Returns what is outside of the page, or lies on top of something else.
MISFITS = """() => {
    const parts = [...document.querySelectorAll(`.el-title, .el-standing,
        .el-bar button, .el-tabs button,
        .el-pane, .el-status, .el-foot > *, .el-desk > .el-ring .el-body`)]
        .filter((part) => part.checkVisibility())
        .map((part) => [part.className.baseVal ?? part.textContent, part.getBoundingClientRect()]);
    const found = parts.filter(([, box]) => box.left < -3 || box.top < 0 ||
        box.right > innerWidth + 1 || box.bottom > innerHeight + 1).map(([name]) => name);
    parts.forEach(([name, a], i) => parts.slice(i + 1).forEach(([other, b]) => {
        if (a.left + 1 < b.right && b.left + 1 < a.right && a.top + 1 < b.bottom &&
            b.top + 1 < a.bottom) found.push(`${name} / ${other}`);
    }));
    const { scrollWidth, scrollHeight } = document.scrollingElement;
    return scrollWidth > innerWidth || scrollHeight > innerHeight ? [...found, "page"] : found;
}"""


@pytest.fixture(scope="module")
def stories(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("stories") / "stories.html"
    el.classroom.stories.write_stories(path)
    return path


def test_a_story_fits_a_laptop_the_first_page_and_a_phone(browser: Any, stories: Path) -> None:
    with Watched(browser, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(f"{stories.as_uri()}#3@525")
        page.wait_for_selector(".el-is-leader")
        page.click(".el-more")
        for width, height, panes in ((1280, 720, 4), (736, 420, 1), (390, 844, 1)):
            page.set_viewport_size({"width": width, "height": height})
            expect(page.locator(".el-pane:visible")).to_have_count(panes)
            for tab in page.locator(".el-tabs button:visible").all():
                tab.click()
                expect(page.locator(f"[data-pane={tab.get_attribute('data-tab')}]")).to_be_visible()
                assert page.evaluate(MISFITS) == [], (width, tab.inner_text())
            assert page.evaluate(MISFITS) == [], width
            watched.screenshot(f"fit-{width}")
            bodies: list[Any] = [n.bounding_box() for n in page.locator(".el-body").all()]
            assert len(bodies) == 5
            assert min(box["width"] for box in bodies) >= 36  # large enough for a finger
            for opener in [*page.locator("[data-menu]").all(), page.locator("[data-node='2']")]:
                opener.click()
                expect(page.locator(".el-menu")).to_be_in_viewport(ratio=1)
                if opener.get_attribute("data-menu") == "Bookmarks":
                    assert page.locator(".el-bookmark").count() >= 9
                page.keyboard.press("Escape")
        assert not watched.errors


def test_a_counterexample_and_a_python_protocol_can_be_debugged(browser: Any) -> None:
    result = el.check(
        el.Raft(3), "one_leader_at_a_time", bounds=el.checker.Bounds(epoch=2, copies=1), threads=1
    )
    session = result.counterexample.debug().session
    with Watched(browser) as watched:
        watched.show(session)
        page = watched.page
        expect_event(page, 3)
        page.focus(".el-log")
        page.keyboard.press("v")
        page.wait_for_selector(".el-row.el-bad.el-current")
        expect_text(page, ".el-standing", "Two leaders")
        watched.screenshot("counterexample")
        events = session.cluster.event_count
        choose(page, "[data-node='1']", "^crash")
        expect_event(page, events + 1)
        assert not watched.errors
    cluster = el.Cluster(Talker("Hello"), seed=1)
    with Watched(browser) as watched:
        watched.show(Session(cluster))
        page = watched.page
        for event in (1, 2):
            page.click("[data-do=step]")
            expect_event(page, event)
        choose(page, "[data-node='1']", "time out: Hello")
        expect_event(page, 3)
        assert cluster._journal()[-1]["do"]["action"] == "fire"
        assert not watched.errors


@pytest.mark.parametrize("nodes", [5, 20, 50])
def test_labels_fit_and_do_not_overlap_at_any_size(browser: Any, nodes: int) -> None:
    cluster = el.Cluster(el.Raft(nodes=nodes), seed=7)
    cluster.run_until_leader()
    with Watched(browser, viewport={"width": 1920, "height": 1080}) as watched:
        watched.show(Session(cluster))
        page = watched.page
        for large in (False, True):
            if large:
                command(page, "Page", "enlarge")
            watched.screenshot(f"raft-{nodes}-{'large' if large else 'normal'}")
            outside = page.evaluate(
                """() => {
                    const ring = document.querySelector(".el-ring");
                    const frame = ring.getBoundingClientRect();
                    return [...ring.querySelectorAll("text")].filter((text) => {
                        const box = text.getBoundingClientRect();
                        return box.width && (box.left < frame.left - 1 || box.top < frame.top - 1 ||
                            box.right > frame.right + 1 || box.bottom > frame.bottom + 1);
                    }).map((text) => text.textContent);
                }"""
            )
            assert outside == []
            over = page.evaluate(
                """() => {
                    const boxes = [...document.querySelectorAll(".el-node text")]
                        .map((text) => [text.textContent, text.getBoundingClientRect(),
                            text.closest(".el-node")]);
                    const pairs = [];
                    for (const [i, [text, a, one]] of boxes.entries()) {
                        for (const [other, b, two] of boxes.slice(i + 1)) {
                            if (one !== two && a.left + 1 < b.right && b.left + 1 < a.right &&
                                a.top + 2 < b.bottom && b.top + 2 < a.bottom) {
                                pairs.push([text, other]);
                            }
                        }
                    }
                    return pairs;
                }"""
            )
            assert over == [], (nodes, large)
            smallest = page.evaluate(
                """() => Math.min(...[...document.querySelectorAll(".el-node text")]
                    .filter((text) => text.getBBox().width)
                    .map((text) => parseFloat(getComputedStyle(text).fontSize) *
                        text.getScreenCTM().a))"""
            )
            assert smallest >= (9 if nodes < 50 else 6), smallest
        assert not watched.errors


def save_failover(protocol: Any, path: Path, **options: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=7, **options)
    cluster.run_until_leader(agreed=True)
    cluster.run_for(40)
    cluster.crash("leader")
    cluster.run_until_leader(agreed=True)
    with pytest.warns(el.types.UsageWarning):
        cluster.heal()
    cluster.trace.to_html(path, view="full")
    return cluster


def test_without_webassembly_the_file_is_a_replay(browser: Any, tmp_path: Path) -> None:
    path = tmp_path / "run.html"
    cluster = save_failover(el.Raft(nodes=5), path)
    trace = cluster.trace
    assert path.stat().st_size < 1_100_000
    leaders = [row["step"] for row in map(trace._row, range(len(trace))) if row["kind"] == "leader"]
    with Watched(browser) as watched:
        page = watched.page
        page.add_init_script("delete globalThis.WebAssembly")
        page.goto(path.as_uri())
        page.wait_for_selector("text=is a replay, because this browser cannot run")
        expect_event(page, 0)
        for event in leaders:
            command(page, "Run", "next leader")
            expect_event(page, event)
        cluster.seek(leaders[-1])
        for node in cluster.nodes.values():
            label = str(page.get_attribute(f"[data-node='{node.node}']", "aria-label"))
            assert f", {node.role}" in label, (label, node)
            term = node["current_term"]  # a crashed node shows the term on its disk
            assert f"term {term}" in label, (label, node)
        in_flight = [str(p.message) for p in cluster.pending if p.kind == "message"]
        shown = [m.get_attribute("data-message") for m in page.query_selector_all("[data-message]")]
        assert sorted(shown) == sorted(in_flight)
        watched.screenshot("file-light")
        page.emulate_media(color_scheme="dark")
        watched.screenshot("file-dark")

        # From here on, use the keyboard.
        page.focus(".el-log")
        page.keyboard.press("ArrowLeft")
        expect_event(page, leaders[-1] - 1)
        page.keyboard.press("ArrowRight")
        expect_event(page, leaders[-1])
        page.keyboard.press("Home")
        expect_event(page, 0)
        set_speed(page, 500)
        page.keyboard.press("b")
        expect_text(page, ".el-status", "★ event 0")
        page.focus(".el-log")
        page.keyboard.press(" ")
        expect_event(page, trace._columns["step"][-1].item())
        command(page, "Bookmarks", "event 0")
        expect_event(page, 0)

        page.keyboard.press("ArrowRight")
        expect_event(page, 1)
        page.wait_for_function("() => /event=1&bookmarks=.*event%200/.test(location.hash)")
        page.reload()
        expect_event(page, 1)
        command(page, "Bookmarks", "event 0")
        expect_event(page, 0)

        assert el.Trace.load(download(page, "trace", tmp_path / "run.jsonl")).hash == trace.hash
        picture = ElementTree.parse(download(page, "SVG", tmp_path / "ring.svg")).getroot()
        drawn = [part.get("data-picture") for part in picture.findall(f"{SVG}svg")]
        assert drawn == ["nodes", "space-time"]
        assert all(circle.get("fill") for circle in picture.iter(f"{SVG}circle"))
        assert {"1", "2", "3", "4", "5"} <= {text.text for text in picture.iter(f"{SVG}text")}
        assert not watched.errors
        assert {url.split(":")[0] for url in watched.requests} <= {"file", "blob"}, watched.requests


def test_hostile_names_show_as_text_and_run_nothing(browser: Any, tmp_path: Path) -> None:
    with Watched(browser) as watched:
        page = watched.page
        for number, text in enumerate(HOSTILE):
            path = tmp_path / f"hostile-{number}.html"
            cluster = el.Cluster(Talker(text), seed=1)
            cluster.run(max_events=3)
            cluster.trace.to_html(path, title=text, bookmarks={text: 1}, view="full")
            watched.requests.clear()
            page.goto(path.as_uri())
            page.wait_for_selector("[data-node='1']")
            page.focus(".el-log")
            page.keyboard.press("End")
            page.click("[data-node='1']")
            page.keyboard.press("Escape")
            page.wait_for_selector(".el-row.el-current")
            assert page.title() == (text if text.isprintable() else page.title())
            assert text in str(page.text_content(".el-inspector"))
            open_menu(page, "Bookmarks")
            assert text in str(page.text_content(".el-bookmark"))
            assert page.query_selector("img, a[href], iframe, object, [onload], [onerror]") is None
            assert len(page.query_selector_all("script")) == 2
            expect(page.get_by_text("because its protocol is written in Python")).to_be_visible()
            assert not watched.errors, (text, watched.errors)
            assert all(url == path.as_uri() for url in watched.requests), watched.requests
        watched.screenshot("hostile")


def test_only_the_visible_part_of_a_long_run_is_drawn(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=1)
    cluster.run(max_events=100_000)
    with Watched(browser) as watched:
        page = watched.page
        watched.show(Session(cluster))
        expect_event(page, 100_000)
        page.wait_for_selector(".el-row[data-event='100000']")
        page.evaluate(
            """() => {
                const log = document.querySelector(".el-log");
                log.scrollTop = log.scrollHeight / 2;
            }"""
        )
        expect(page.locator(".el-row").first).to_have_attribute(
            "data-event", re.compile(r"^[45]\d{4}$")
        )
        assert page.locator(".el-row").count() < 80
        assert page.locator("*").count() < 6000
        requests = page.evaluate(
            """() => {
                const slider = document.querySelector(".el-slider"), before = window.unanswered;
                for (let i = 1; i <= 60; i++) {
                    slider.value = 1500 * i;
                    slider.dispatchEvent(new Event("input"));
                }
                return window.unanswered - before;
            }"""
        )
        # While one request is in flight, the slider keeps only its newest position.
        assert requests == 1
        expect_event(page, 90_000)
        page.focus(".el-log")
        page.keyboard.press("Home")
        expect_event(page, 0)
        page.keyboard.press("n")
        page.wait_for_selector(".el-row.el-leads")
        watched.screenshot("hundred-thousand")
        assert not watched.errors
