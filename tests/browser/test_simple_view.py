"""The simple view in Chromium: what a student meets first, at the sizes at which it is read."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.debugger import Session
from tests.browser.pages import Watched, jupyterlab
from tests.browser.test_full_view import notebook, run_cell

pytestmark = pytest.mark.browser
#: Where it is read: name, width, height, dark, enlarged.
PLACES = (
    ("page", 1280, 720, False, False),
    ("cell", 836, 500, True, False),
    ("cell-large", 836, 500, False, True),
    ("projector", 1920, 1080, False, True),
    ("projector-dark", 1280, 720, True, True),
    ("phone", 390, 800, False, False),
    ("phone-dark", 390, 700, True, False),
)
# Words that leave the page, that lie on other words, or that are too small to read.
FAULTS = """() => {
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
                faults.push(`${what} lies on ${y.textContent.trim()}`);
            }
        });
    });
    const page = document.scrollingElement;
    if (page.scrollHeight > innerHeight || page.scrollWidth > innerWidth) faults.push("it scrolls");
    return faults;
}"""  # noqa: E501


def caption(page: Any) -> str:
    return str(page.inner_text(".el-caption")).replace("\u00a0", " ")


def says(page: Any, text: str) -> None:
    """Waits until the sentence has these words."""
    page.wait_for_function(
        "text => document.querySelector('.el-caption')?.textContent.replace(/\u00a0/g, ' ')"
        ".includes(text)",
        arg=text,
    )


def go_on(page: Any, text: str) -> None:
    """To the sentence with these words, back or forth: a busy machine may be past it."""
    if page.get_attribute(".el-play", "aria-label") == "Pause":
        page.click(".el-play")
    for button in [".el-back"] * 8 + [".el-skip"] * 16:
        if text in caption(page):
            return
        page.click(button)
    raise AssertionError(f"{text!r} is not told: {caption(page)!r}")


def label(page: Any, node: int) -> str:
    return str(page.get_attribute(f"[data-node='{node}']", "aria-label"))


def test_a_click_crashes_the_leader_and_another_is_elected(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    with Watched(browser, viewport={"width": 1280, "height": 720}) as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        says(page, "Five computers need one leader.")
        assert not page.locator("[aria-label*=crashed]").count()  # it opens alive
        watched.picture("sight-first")
        says(page, "so it asks for votes")  # it plays by itself
        assert cluster.events == 0  # and leaves the run alone
        says(page, "node 5 leads term 1")
        assert page.inner_text(".el-main") == "Crash the leader"
        page.click(".el-play")
        shown = page.inner_text(".el-clock")
        page.click("[data-node='5']")
        says(page, "Node 5 crashes.")
        (crash,) = [e for e in cluster.journal() if "do" in e]
        assert crash["do"] == {"action": "crash", "node": 5}
        assert f"{crash['at_ns'] / 1e6:.0f} ms" == shown
        assert "crashed" in label(page, 5)
        watched.picture("sight-crashed")
        go_on(page, "asks for votes in term 2")
        go_on(page, "leads term 2")
        page.click("text=Undo")
        page.wait_for_function(
            "() => !document.querySelector(\"[data-node='5']\").ariaLabel.includes('crashed')"
        )
        page.click(".el-play")
        page.focus("[data-node='2']")
        page.keyboard.press("Enter")
        says(page, "Node 2 crashes.")
        page.keyboard.press("Enter")
        says(page, "Node 2 restarts.")
        page.wait_for_function(  # so that it pauses between two events, however fast the machine is
            "now => parseFloat(document.querySelector('.el-clock').textContent) > now + 1",
            arg=cluster.now,
        )
        page.click(".el-play")
        shown = page.inner_text(".el-clock")
        page.click("text=More")
        page.wait_for_selector(".el-log")
        moment = float(page.inner_text(".el-time").split()[-2])
        assert moment == pytest.approx(float(shown.split()[0]), abs=0.5)
        assert round(cluster.now, 3) <= moment <= round(cluster.pending[0].at_ms, 3)
        page.click("text=Simple view")
        page.wait_for_selector(".el-caption:not(:empty)")
        assert page.inner_text(".el-clock") == shown
        assert not watched.complaints


def test_a_cluster_that_has_run_for_long_is_shown_as_it_is_now(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run(max_events=3000)
    now, events = cluster.now, cluster.events
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        says(page, f"Node {cluster.leader} leads, and the others follow it.")
        assert page.inner_text(".el-clock") in (f"{now:.0f} ms", f"{now / 1000:.1f} s")
        assert cluster.events == events
        page.click("text=Crash the leader")
        says(page, "crashes. The others do not know it yet.")
        assert cluster.events == events + 1
        assert cluster.now == pytest.approx(now, abs=0.01)
        assert not watched.complaints


@pytest.mark.parametrize(
    ("name", "leader", "then"),
    [("omega", 1, "ms after the crash"), ("le_lann", 5, "no new leader is elected")],
)
def test_captions_name_the_real_leader_and_what_follows_its_crash(
    browser: Any, name: str, leader: int, then: str
) -> None:
    """In Omega, every node leads at first. Le Lann's run has ended by the time of the crash."""
    with Watched(browser, reduced_motion="reduce") as watched:
        watched.show(
            Session(el.Cluster(el.protocols.make_protocol(name, 5), seed=7)), view="simple"
        )
        go_on(watched.page, f"Every live node follows node {leader}.")
        watched.page.click("text=Crash the leader")
        says(watched.page, f"Node {leader} crashes.")
        go_on(watched.page, then)


@pytest.fixture(scope="module")
def stories(tmp_path_factory: Any) -> Path:
    path = Path(tmp_path_factory.mktemp("stories"), "stories.html")
    el.classroom.stories.write_stories(path)
    return path


@pytest.mark.parametrize("place", PLACES, ids=lambda place: str(place[0]))
def test_every_sentence_of_every_story_fits(browser: Any, stories: Path, place: Any) -> None:
    name, width, height, dark, large = place
    options = {"viewport": {"width": width, "height": height}, "reduced_motion": "reduce",
               "color_scheme": "dark" if dark else "light"}  # fmt: skip
    with Watched(browser, **options) as watched:
        page = watched.page
        page.goto(stories.as_uri())
        page.wait_for_selector(".el-caption:not(:empty)")
        if large:
            page.click("text=A+")
        faults, told = [], 0
        for chapter, tell in enumerate(el.classroom.stories.STORIES.values(), 1):
            title = page.inner_text(".el-scene h2")
            for number in range(1, 12):
                told += 1
                faults += [f"{title} {number}: {fault}" for fault in page.evaluate(FAULTS)]
                if chapter in (3, 5) and number == 6:
                    watched.picture(f"sight-{name}-{chapter}")
                if page.inner_text(".el-main") != "Next":
                    break
                page.click(".el-main")
            assert tell.__doc__
            if chapter < len(el.classroom.stories.STORIES):
                assert page.inner_text(".el-main").startswith("Next: ")
                page.click(".el-main")
                page.wait_for_function(
                    "old => document.querySelector('.el-scene h2').textContent !== old", arg=title
                )
        assert page.inner_text(".el-main") == "Start again"
        assert told > 60
        assert faults == []
        assert not watched.complaints


def test_in_a_notebook_it_needs_no_scrolling(browser: Any, tmp_path: Path) -> None:
    notebook(
        tmp_path / "first.ipynb",
        "import electionlab as el\n"
        "cluster = el.Cluster(el.Raft(nodes=5), seed=7)\n"
        "story = {'Five computers need one leader.': 0}\n"
        "leader = cluster.run_until_leader()\n"
        "story[f'Node {leader.node} leads.'] = cluster.events\n"
        "cluster.debug(bookmarks=story)",
    )
    view = {"width": 1280, "height": 720}
    with jupyterlab(tmp_path) as address, Watched(browser, viewport=view) as watched:
        page = watched.page
        page.goto(address.format(file="first.ipynb"))
        page.wait_for_selector(
            ".jp-Notebook-ExecutionIndicator[data-status=idle]", timeout=120_000, state="attached"
        )
        run_cell(page, 0)
        says(page, "Five computers need one leader.")
        page.locator(".el-frame").scroll_into_view_if_needed()
        box = page.locator(".el-frame").bounding_box()
        assert box["height"] == 500
        assert box["y"] >= 0
        assert box["y"] + box["height"] <= 720
        watched.picture("sight-notebook")
        says(page, "Node 5 leads.")
        page.click("[data-node='5']")
        says(page, "Node 5 crashes.")
        watched.picture("sight-notebook-crashed")
        assert not [c for c in watched.complaints if "el-" in c]


@pytest.mark.parametrize("name", sorted(el.protocols.PROTOCOLS))
def test_every_protocol_is_told(browser: Any, name: str) -> None:
    """Whatever runs, the first view is alive, has words and shows no error."""
    cluster = el.Cluster(el.protocols.PROTOCOLS[name](nodes=5), seed=7)
    view = {"width": 1280, "height": 720}
    with Watched(browser, viewport=view, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        sentences = [caption(page)]
        for _ in range(7):
            page.click(".el-skip")
            sentences.append(caption(page))
        watched.picture(f"sight-{name}")
        assert len(set(sentences)) >= 4, sentences
        for sentence in sentences:
            assert re.fullmatch(r"[A-Z].*[.?!]", sentence), sentence
            assert "undefined" not in json.dumps(sentence)
        assert not watched.complaints


def test_an_audit_of_real_logs_plays_as_a_story(browser: Any, tmp_path: Path) -> None:
    el.audit(example=True).to_debugger(tmp_path / "audit.html")
    with Watched(browser) as watched:
        watched.page.goto((tmp_path / "audit.html").as_uri() + "#1@2400")
        says(watched.page, "member1 was paused")
        assert "leader" in label(watched.page, 2)
