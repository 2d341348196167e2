"""The simple view in Chromium, at the sizes of phones, notebook cells and projectors."""

from __future__ import annotations

import json
import random
import re
import urllib.parse
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

import electionlab as el
from bench.servers.recorder import Recorder
from electionlab.debugger import Session
from tests.browser.jupyter import jupyterlab, notebook, open_notebook, run_cell
from tests.browser.pages import Watched
from tests.browser.views import (
    caption,
    expect_caption,
    expect_role,
    expect_text,
    play_until,
    skip,
    skip_to,
)
from tests.python.plot.test_actions_without_a_node import run_without_targets
from tests.waiting import wait_until

#: Each screen's name, width and height, and whether it is dark and enlarged.
SCREENS = (
    ("page", 1280, 720, False, False),
    ("cell", 836, 500, True, False),
    ("cell-large", 836, 500, False, True),
    ("projector", 1920, 1080, False, True),
    ("projector-dark", 1280, 720, True, True),
    ("phone", 390, 800, False, False),
    ("phone-dark", 390, 700, True, False),
)
#: Lists the text that is outside the page, is cut off, or overlaps other text.
LAYOUT_ERRORS = """() => {
    const seen = [...document.querySelectorAll(".el-scene :is(button, p, h2, text, .el-clock)")].filter(
        (x) => x.textContent.trim() && x.getClientRects().length && getComputedStyle(x).visibility !== "hidden" &&
            !x.closest("[opacity='0'], .el-message"));
    const faults = [], boxes = seen.map((x) => x.getBoundingClientRect());
    seen.forEach((x, i) => {
        const a = boxes[i], what = x.textContent.trim();
        if (a.left < -1 || a.top < -1 || a.right > innerWidth + 1 || a.bottom > innerHeight + 1) faults.push(`outside: ${what}`);
        if (x.matches("p, h2, button") && x.scrollWidth > x.clientWidth + 1) faults.push(`cut off: ${what}`);
        seen.forEach((y, k) => {
            const b = boxes[k];
            if (k <= i || x.contains(y) || y.contains(x)) return;
            if (x.closest("g") && x.closest("g") === y.closest("g")) return; // a number above its term
            if (Math.min(a.right, b.right) - Math.max(a.left, b.left) > 2 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 3) {
                faults.push(`${what} overlaps ${y.textContent.trim()}`);
            }
        });
    });
    const page = document.scrollingElement;
    if (page.scrollHeight > innerHeight || page.scrollWidth > innerWidth) faults.push("it scrolls");
    return faults;
}"""  # noqa: E501


def test_a_click_crashes_the_leader_and_another_is_elected(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    with Watched(browser, paused_clock=True, viewport={"width": 1280, "height": 720}) as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        expect_caption(page, "Five computers need one leader.")
        expect(page.locator("[aria-label*=crashed]")).to_have_count(0)
        watched.screenshot("simple-first")
        play_until(page, "so it asks for votes")  # the animation starts without a click
        assert cluster.event_count == 0  # and it does not advance the cluster
        play_until(page, "node 5 leads term 1")
        expect(page.get_by_role("button", name="Crash the leader")).to_be_visible()
        page.click(".el-play")
        shown = page.inner_text(".el-clock")
        page.click("[data-node='5']")
        play_until(page, "Node 5 crashes.")
        (crash,) = [e for e in cluster._journal() if "do" in e]
        assert crash["do"] == {"action": "crash", "node": 5}
        assert f"{crash['at_ns'] / 1e6:.0f} ms" == shown
        expect_role(page, 5, "crashed")
        watched.screenshot("simple-crashed")
        skip_to(page, "asks for votes in term 2")
        skip_to(page, "leads term 2")
        page.click("text=Undo")
        page.wait_for_selector("[data-node='5']:not([aria-label*=crashed])")
        page.click(".el-play")
        page.get_by_role("button", name="Node 2: crash it").focus()
        page.keyboard.press("Enter")
        play_until(page, "Node 2 crashes.")
        page.keyboard.press("Enter")
        play_until(page, "Node 2 restarts.")

        def has_moved_on() -> bool:
            page.clock.run_for(200)
            return float(page.inner_text(".el-clock").split()[0]) > cluster.now + 1

        wait_until(has_moved_on, "the animation is between two events")
        page.click(".el-play")
        shown = page.inner_text(".el-clock")
        page.click("text=More")
        page.wait_for_selector(".el-log")
        moment = float(page.inner_text(".el-time").split()[-2])
        assert moment == pytest.approx(float(shown.split()[0]), abs=0.5)
        assert round(cluster.now, 3) <= moment <= round(cluster.pending[0].at_ms, 3)
        page.click("text=Less")
        expect(page.locator(".el-clock")).to_have_text(shown)
        assert not watched.errors


@pytest.mark.parametrize("hurry", ["pointer", "Enter", "n"])
def test_hurrying_with_next_does_not_crash_the_winner(browser: Any, hurry: str) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    with Watched(browser, paused_clock=True, viewport={"width": 1280, "height": 720}) as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        caption(page)
        box = page.locator(".el-main").bounding_box()
        page.focus(".el-main")
        for _ in range(10):
            if hurry == "pointer":
                page.mouse.click(box["x"] + box["width"] - 20, box["y"] + box["height"] / 2)
            else:
                page.keyboard.press(hurry)
            page.wait_for_function("() => !window.unanswered")
            page.clock.run_for(200)
        assert cluster.event_count == 0
        expect_caption(page, "Node 5 keeps leading.")
        watched.screenshot("simple-hurried")


@pytest.mark.parametrize(
    ("name", "crashed", "sides", "repair"),
    [
        ("raft", [3, 4, 5], [], "restart a node"),
        ("raft", [1, 2, 3], [], "restart a node"),
        ("zab", [3, 4, 5], [], "restart a node"),
        ("multi_paxos", [5], [[1, 2], [3, 4, 5]], "heal the network"),
        ("raft", [], [[1, 2], [3, 4, 5]], "heal the network"),
        ("bully", [], [[1, 2], [3, 4, 5]], "heal the network"),
        ("ring", [], [[1, 2], [3, 4, 5]], "heal the network"),
        ("zk_recipe", [1, 2, 3, 4, 5], [], "restart a node"),
        ("lease", [6], [], "restart the lease manager"),
    ],
)
def test_next_ends_with_a_repair_to_try_if_the_nodes_cannot_agree(
    browser: Any, name: str, crashed: list[int], sides: list[list[int]], repair: str
) -> None:
    cluster = el.Cluster(el.protocols.make_protocol(name, 5), seed=7, initial_leader=5)
    cluster.run_for(100)
    for node in crashed:
        cluster.crash(node)
    if sides:
        cluster.partition(*sides)
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        skip_to(page, f"What happens if you {repair}?")
        expect(page.locator(".el-main")).to_have_attribute("aria-disabled", "true")
        shown = page.inner_text(".el-clock")
        assert float(shown.removesuffix(" ms")) < 1500
        skip(page)
        assert page.inner_text(".el-clock") == shown
        page.click(".el-play")
        page.clock.run_for(5000)
        assert page.inner_text(".el-clock") != shown
        assert repair in caption(page)
        assert not watched.errors


@pytest.mark.parametrize(
    ("view", "target"), [("simple", ".el-split"), ("full", "[data-node='1'] .el-halo")]
)
def test_a_held_key_does_not_press_the_fault_that_takes_the_focus(
    browser: Any, view: Any, target: str
) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run_until_leader(agreed=True)
    events = cluster.event_count
    with Watched(browser, paused_clock=True) as watched:
        watched.show(Session(cluster), view=view)
        page = watched.page
        page.focus(target)
        for _ in range(4):
            page.keyboard.down("Enter")
            page.wait_for_function("() => !window.unanswered")
        page.keyboard.up("Enter")
        assert cluster.event_count == events
        page.keyboard.press("Enter")
        wait_until(lambda: page.evaluate("1") and cluster.event_count > events, "it acts")


def read_on(page: Any, button: str, last: str) -> str:
    """Presses a button until the sentence contains `last`, and returns all that was told."""
    told = [caption(page)]
    while last not in told[-1]:
        assert len(told) < 30, told
        page.dispatch_event(button, "click")
        told.append(caption(page))
    return " ".join(told)


@pytest.fixture(scope="module")
def lost_quorum(tmp_path_factory: Any) -> str:
    """The address of a saved page, in which a quorum is lost at 2 s and returns at 60 s."""
    cluster = el.Cluster(el.Raft(5), seed=7, initial_leader=3)
    cluster.run_for(2000)
    for node in (1, 2, 3):
        cluster.crash(node)
    cluster.run_for(58_000)
    cluster.restart(3)
    path = Path(tmp_path_factory.mktemp("saved"), "run.html")
    cluster.trace.to_html(path)
    return path.as_uri()


def test_next_and_back_cross_a_minute_without_a_quorum(browser: Any, lost_quorum: str) -> None:
    with Watched(browser, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(lost_quorum)
        told = read_on(page, ".el-main", "Node 3 restarts")
        assert "Node 3 crashes" in told
        assert "Waiting will not help" not in told
        assert page.inner_text(".el-clock") == "60.0 s"
        expect(page.locator(".el-tenures .el-cross")).to_have_count(0)  # it marks a short crash
        assert "Node 3 crashes" in read_on(page, ".el-back", "computers need one leader")
        assert not watched.errors


def test_a_click_replaces_the_recorded_remedy_until_it_is_undone(
    browser: Any, lost_quorum: str
) -> None:
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(lost_quorum)
        read_on(page, ".el-main", "Node 3 restarts")
        page.click("[data-node='1']")
        read_on(page, ".el-back", "Node 3 crashes")
        page.click("[data-node='4']")
        read_on(page, ".el-main", "Waiting will not help")
        page.click(".el-undo")
        read_on(page, ".el-main", "Node 1 restarts")
        assert not watched.errors


def test_a_replay_reaches_a_late_action_and_starts_again(browser: Any, tmp_path: Path) -> None:
    cluster = el.Cluster(el.Bully(3), seed=7)
    cluster.run(max_events=4200)
    cluster.crash(1)
    cluster.trace.to_html(tmp_path / "run.html")
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        page = watched.page
        page.add_init_script("delete window.WebAssembly")
        page.goto((tmp_path / "run.html").as_uri())
        read_on(page, ".el-main", "Node 1 crashes")
        page.click("text=Start again")
        expect(page.locator(".el-clock")).to_have_text("0 ms")
        assert not watched.errors


def test_next_passes_a_long_queue_and_reaches_scheduled_actions(
    browser: Any, tmp_path: Path
) -> None:
    cluster = el.Cluster(el.Raft(3), seed=7, initial_leader=3)
    cluster.run_for(100)
    cluster.pause(3)
    cluster.run_for(20_000)
    cluster.resume(3)
    cluster.run_for(100)
    cluster.crash(3, restart_after_ms=5000)
    cluster.run_for(5000)
    cluster.trace.to_html(tmp_path / "run.html")
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.page.goto((tmp_path / "run.html").as_uri())
        told = read_on(watched.page, ".el-main", "Node 3 restarts")
        assert re.findall("pauses|wakes|crashes", told) == ["pauses", "wakes", "crashes"]
        assert not watched.errors


@pytest.mark.parametrize("kind", [el.RaftLog, el.Ring, el.Lease])
def test_the_page_and_the_widget_show_actions_that_find_no_node(
    browser: Any, kind: Any, tmp_path: Path
) -> None:
    cluster = run_without_targets(kind(3))
    cluster.trace.to_html(tmp_path / "run.html")
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.page.goto((tmp_path / "run.html").as_uri())
        expect_text(watched.page, "body", re.compile("computers need|cannot be shown"))
        assert "cannot be shown" not in watched.page.inner_text("body")
        read_on(watched.page, ".el-main", "heals")
        assert not watched.errors
    for view in ("simple", "full"):
        with Watched(browser, reduced_motion="reduce") as watched:
            watched.show(Session(cluster), view=view)
            assert not watched.errors


def test_next_reaches_a_crash_that_is_followed_by_one_without_effect(
    browser: Any, tmp_path: Path
) -> None:
    crashes = [el.actions.at(ms, el.actions.crash("leader")) for ms in (3000, 3100)]
    cluster = el.Cluster(el.Raft(5), seed=1, actions=crashes)
    cluster.run_for(4000)
    cluster.trace.to_html(tmp_path / "run.html")
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.page.goto((tmp_path / "run.html").as_uri())
        read_on(watched.page, ".el-main", "Node 2 crashes")
        assert not watched.errors


def test_clicks_on_next_wait_for_a_kernel_that_loads_a_late_action(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(5), seed=7)
    cluster.run_for(60_000)
    cluster.crash(5)
    cluster.seek(0)
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        skip_to(watched.page, "Node 5 keeps leading")
        watched.page.evaluate(CLICK_ALL, [".el-main"] * 2)
        expect_caption(watched.page, "No more heartbeats come from node 5")
        assert cluster.event_count == 0
        assert not watched.errors


def test_next_tells_the_end_of_the_last_recorded_election(browser: Any, tmp_path: Path) -> None:
    cluster = el.Cluster(el.Raft(5), seed=7)
    cluster.run_for(300)
    cluster.isolate([1, 2])
    cluster.run_for(3000)
    cluster.heal()
    cluster.run_for(500)
    cluster.trace.to_html(tmp_path / "run.html")
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.page.goto((tmp_path / "run.html").as_uri())
        read_on(watched.page, ".el-main", "heals")
        read_on(watched.page, ".el-main", "Every live node follows node 1")


def test_back_stays_near_the_present_if_next_could_not_return(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(5), seed=7)
    cluster.run_for(20_000)
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        for _ in range(3):
            caption(watched.page)
            watched.page.dispatch_event(".el-back", "click")
        caption(watched.page)
        expect(watched.page.locator(".el-clock")).to_have_text("19.2 s")


def test_a_long_run_opens_at_its_current_time(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run(max_events=3000)
    now, events = cluster.now, cluster.event_count
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        expect_caption(page, f"Node {cluster.leader} leads, and the others follow it.")
        assert page.inner_text(".el-clock") in (f"{now:.0f} ms", f"{now / 1000:.1f} s")
        assert cluster.event_count == events
        page.click("text=Crash the leader")
        play_until(page, "crashes. The others do not know it yet.")
        assert cluster.event_count == events + 1
        assert cluster.now == pytest.approx(now, abs=0.01)
        assert not watched.errors


@pytest.mark.parametrize(
    ("name", "leader", "then"),
    [("omega", 1, "ms after the crash"), ("le_lann", 5, "nobody is elected")],
)
def test_captions_name_the_real_leader_and_what_follows_its_crash(
    browser: Any, name: str, leader: int, then: str
) -> None:
    """In Omega, every node leads at first. Le Lann's run has ended by the time of the crash."""
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        watched.show(
            Session(el.Cluster(el.protocols.make_protocol(name, 5), seed=7)), view="simple"
        )
        skip_to(watched.page, f"Every live node follows node {leader}.")
        watched.page.click("text=Crash the leader")
        play_until(watched.page, f"Node {leader} crashes.")
        skip_to(watched.page, then)


@pytest.mark.parametrize("control", ["[data-node='2']", ".el-skip", ".el-enlarge", ".el-line"])
@pytest.mark.cross_product
def test_the_space_bar_plays_and_pauses_after_a_click(browser: Any, control: str) -> None:
    with Watched(browser, paused_clock=True) as watched:
        watched.show(Session(el.Cluster(el.Raft(nodes=5), seed=7)), view="simple")
        page = watched.page
        play_until(page, "node 5 leads term 1")
        page.click(control, position={"x": 90, "y": 9} if control == ".el-line" else None)
        if "data-node" in control:
            play_until(page, "Node 2 crashes.")
        # Only the slider pauses the animation.
        for label in ["Pause", "Play", "Pause", "Play"][control == ".el-line" :]:
            expect(page.locator(".el-play")).to_have_attribute("aria-label", label)
            page.keyboard.press(" ")


@pytest.mark.parametrize("name", ["paxos", "le_lann", "zk_recipe", "etcd_recipe"])
def test_the_standing_line_explains_a_lost_leader(browser: Any, name: str) -> None:
    cluster = el.Cluster(el.protocols.make_protocol(name, 3), seed=7)
    cluster.run(until=5000)
    old = cluster.leader
    if name.endswith("recipe"):
        cluster.isolate(old)
        cluster.run(until=200_000)
        text = f"Node {old} does not know yet"
    else:
        cluster.crash(old)
        text = f"Node {old} was elected and has crashed"
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        expect_text(watched.page, ".el-standing", text)
        watched.screenshot(f"simple-lost-{name}")


@pytest.fixture(scope="module")
def stories(tmp_path_factory: Any) -> Path:
    path = Path(tmp_path_factory.mktemp("stories"), "stories.html")
    el.classroom.stories.write_stories(path)
    return path


@pytest.mark.parametrize("screen", SCREENS, ids=lambda screen: str(screen[0]))
@pytest.mark.cross_product
def test_every_sentence_of_every_story_fits(browser: Any, stories: Path, screen: Any) -> None:
    name, width, height, dark, large = screen
    options = {
        "viewport": {"width": width, "height": height},
        "reduced_motion": "reduce",
        "color_scheme": "dark" if dark else "light",
    }
    with Watched(browser, **options) as watched:
        page = watched.page
        page.goto(stories.as_uri())
        page.wait_for_selector(".el-caption:not(:empty)")
        if large:
            page.click("text=A+")
        faults, sentences = [], 0
        for chapter, tell in enumerate(el.classroom.stories.STORIES.values(), 1):
            title = page.inner_text(".el-scene h2")
            for number in range(1, 12):
                sentences += 1
                faults += [f"{title} {number}: {fault}" for fault in page.evaluate(LAYOUT_ERRORS)]
                if chapter in (3, 5) and number == 6:
                    watched.screenshot(f"simple-{name}-{chapter}")
                if page.inner_text(".el-main") != "Next":
                    break
                page.click(".el-main")
            assert tell.__doc__
            if chapter < len(el.classroom.stories.STORIES):
                expect_text(page, ".el-main", re.compile("^Next: "))
                page.click(".el-main")
                expect(page.locator(".el-scene h2")).not_to_have_text(title)
        expect(page.locator(".el-main")).to_have_text("Start again")
        assert sentences > 60
        assert not faults, "\n".join(faults)
        assert not watched.errors


def test_an_address_can_show_one_story_without_the_others(browser: Any, stories: Path) -> None:
    with Watched(browser, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(f"{stories.as_uri()}#only=2")
        expect_caption(page, "These nodes form a ring.")
        expect(page.locator(".el-chapters")).to_have_count(0)
        page.wait_for_url("**#only=2&at=0")


def test_undo_survives_a_look_at_the_full_view(browser: Any, stories: Path) -> None:
    with Watched(browser) as watched:
        page = watched.page
        page.goto(f"{stories.as_uri()}#3@300")
        for target in ("[data-node='1']", ".el-more", ".el-less"):
            page.click(target)
        expect_role(page, 1, "crashed")
        page.click(".el-undo")
        expect_role(page, 1, "follower")
        assert not watched.errors


#: Runs the timers of a page very often, so that they meet every state in which it is loading.
EAGER_TIMERS = "{ const every = setInterval; window.setInterval = (task) => every(task, 40); }"
#: Clicks without leaving the page any time in between.
CLICK_ALL = """(selectors) => selectors.forEach((selector) =>
    document.querySelector(selector).dispatchEvent(new MouseEvent("click", { bubbles: true })))"""
CHOOSE_ALL = """(menu, values) => values.forEach((value) =>
    Object.assign(menu, { value }).dispatchEvent(new Event("change")))"""


@pytest.mark.parametrize("kind", ["stories", "playground", "homework"])
@pytest.mark.cross_product
def test_a_slow_device_loses_no_action_and_raises_no_alert(
    browser: Any, stories: Path, kind: str
) -> None:
    path, chance = stories.with_stem(kind), random.Random(kind)
    link = {"playground": "protocol=bully&", "homework": "task=stale_write&seed=102&"}.get(kind, "")
    if kind != "stories":
        getattr(el.classroom, f"write_{kind}")(path)
    with Watched(browser, viewport={"width": 390, "height": 720}) as watched:
        page, clicked = watched.page, []
        page.add_init_script(EAGER_TIMERS)
        page.goto(f"{path.as_uri()}#{link}event=20")
        page.wait_for_selector(".el-less")
        watched.context.new_cdp_session(page).send("Emulation.setCPUThrottlingRate", {"rate": 6})

        def kept() -> list[int]:
            parts = dict(urllib.parse.parse_qsl(page.evaluate("location.hash")))
            actions = json.loads(parts.get("actions", "[]"))
            return [action["node"] for *_, action in actions if action != "fork"]

        for _ in range(2):
            nodes = chance.choices([1, 2, 3], k=3)
            first, *others = (f"[data-node='{n}']" for n in nodes)
            page.evaluate(CLICK_ALL, [first, ".el-menu button:enabled", ".el-less"])
            caption(page)
            others.insert(chance.choice([1, 2]), chance.choice([".el-skip", ".el-pause-node"]))
            page.evaluate(CLICK_ALL, [*others, ".el-more"])
            page.wait_for_selector(".el-less")
            clicked.extend(nodes)
            page.wait_for_function("() => location.hash.includes('event=')")
            wait_until(lambda: kept() == clicked, f"the address has actions on {clicked}")
        if kind == "stories":
            page.evaluate(CLICK_ALL, [".el-less"])
            for _ in range(2):
                chapters = chance.sample(range(2, 9), 2)
                page.locator(".el-chapters").evaluate(CHOOSE_ALL, [n - 1 for n in chapters])
                page.wait_for_function("(n) => location.hash[1] == n", arg=chapters[-1])
                page.evaluate(CLICK_ALL, [".el-pause-node", "[data-node='2']"])
                expect_role(page, 2, "paused")
                wait_until(lambda: kept() == [2], "the address has the action")
        assert not page.locator(".el-notice").all_inner_texts()
        assert not watched.errors


def test_the_view_fits_a_notebook_without_scrolling(browser: Any, tmp_path: Path) -> None:
    notebook(
        tmp_path / "first.ipynb",
        "import electionlab as el\n"
        "cluster = el.Cluster(el.Raft(nodes=5), seed=7)\n"
        "story = {'Five computers need one leader.': 0}\n"
        "leader = cluster.run_until_leader()\n"
        "story[f'Node {leader.node} leads.'] = cluster.event_count\n"
        "cluster.debug(bookmarks=story)",
    )
    view = {"width": 1280, "height": 720}
    # JupyterLab needs a running clock, so the animation is stopped by asking for reduced motion.
    with (
        jupyterlab(tmp_path) as address,
        Watched(browser, viewport=view, reduced_motion="reduce") as watched,
    ):
        page = watched.page
        open_notebook(page, address.format(file="first.ipynb"))
        run_cell(page, 0)
        expect_caption(page, "Five computers need one leader.")
        page.locator(".el-frame").scroll_into_view_if_needed()
        box = page.locator(".el-frame").bounding_box()
        assert box["height"] == 500
        assert box["y"] >= 0
        assert box["y"] + box["height"] <= 720
        watched.screenshot("simple-notebook")
        skip_to(page, "Node 5 leads.")
        page.click("[data-node='5']")
        expect_role(page, 5, "crashed")
        watched.screenshot("simple-notebook-crashed")
        assert not [c for c in watched.errors if "el-" in c]


@pytest.mark.parametrize("name", sorted(el.protocols.PROTOCOLS))
@pytest.mark.cross_product
def test_every_protocol_gets_whole_sentences_and_no_error(browser: Any, name: str) -> None:
    cluster = el.Cluster(el.protocols.PROTOCOLS[name](nodes=5), seed=7)
    view = {"width": 1280, "height": 720}
    with Watched(browser, viewport=view, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        sentences = [caption(page)]
        for _ in range(7):
            skip(page)
            sentences.append(caption(page))
        watched.screenshot(f"simple-{name}")
        assert len(set(sentences)) >= 4, sentences
        for sentence in sentences:
            assert re.fullmatch(r"[A-Z].*[.?!]", sentence), sentence
            assert "undefined" not in json.dumps(sentence)
        assert not watched.errors


def test_a_trace_of_real_servers_plays_as_a_story(browser: Any, tmp_path: Path) -> None:
    recorder = Recorder("etcd", 2, {"server": "etcd 3.5"})
    recorder.view(0, 1, "leader", 1, 2)
    recorder.view(0, 2, "follower", 1, 2)
    recorder.view(1_000_000_000, 1, "paused", 0, 2)
    recorder.view(2_300_000_000, 2, "leader", 2, 3)
    recorder.view(3_000_000_000, 1, "follower", 2, 3)
    trace = recorder.trace(4_000_000_000)
    trace.to_html(tmp_path / "real.html", bookmarks={"member1 was paused.": 3})
    with Watched(browser) as watched:
        watched.page.goto((tmp_path / "real.html").as_uri() + "#1@2400")
        expect_caption(watched.page, "member1 was paused")
        expect_role(watched.page, 2, "leader")


@pytest.mark.parametrize(
    ("story", "listed", "left_out"),
    [(3, "One segment for each voter", "lease"), (8, "its lease has left", "voter")],
)
def test_the_key_lists_only_the_signs_of_the_protocol(
    browser: Any, stories: Path, story: int, listed: str, left_out: str
) -> None:
    with Watched(browser, paused_clock=True, viewport={"width": 390, "height": 700}) as watched:
        page = watched.page
        page.goto(f"{stories.as_uri()}#{story}@1")
        caption(page)
        page.click(".el-key-button")
        expect_text(page, ".el-key", listed)
        assert left_out not in page.inner_text(".el-key")
        page.click(".el-key-button")
        expect(page.locator(".el-key")).to_be_hidden()
        assert not watched.errors


@pytest.mark.parametrize(
    ("name", "word"),
    [("raft", "term"), ("multi_paxos", "ballot"), ("zab", "epoch"), ("bully", None)],
)
def test_the_key_explains_the_number_in_a_node(browser: Any, name: str, word: str | None) -> None:
    with Watched(browser, paused_clock=True, viewport={"width": 1280, "height": 720}) as watched:
        watched.show(Session(el.Cluster(el.protocols.make_protocol(name, 3))), view="simple")
        caption(watched.page)
        watched.page.click(".el-key-button")
        watched.screenshot(f"key-{name}")
        explained = re.findall(r"called its (\w+)", watched.page.inner_text(".el-key"))
        assert explained == ([word] if word else [])


def test_a_view_plays_if_it_hears_in_one_call_that_it_was_hidden_and_is_visible(
    browser: Any,
) -> None:
    with Watched(browser, paused_clock=True) as watched:
        # A busy browser delivers several changes at once, with the oldest first.
        watched.page.evaluate("""() => {
            window.IntersectionObserver = class {
                constructor(tell) { this.tell = tell; }
                observe() { this.tell([{ isIntersecting: false }, { isIntersecting: true }]); }
            };
        }""")
        watched.show(Session(el.Cluster(el.Raft(5), seed=7)), view="simple")
        shown = watched.page.inner_text(".el-clock")
        watched.page.clock.run_for(5000)
        assert watched.page.inner_text(".el-clock") != shown
