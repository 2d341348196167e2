"""The playground: its numbers and runs are those of Python, and its address restores them."""

from __future__ import annotations

import json
import random
import re
import warnings
from pathlib import Path
from typing import Any
from urllib.parse import quote

import numpy as np
import pytest
from playwright.sync_api import expect

import electionlab as el
from electionlab._util.untrusted import MAX_BYTES
from electionlab.classroom.playgrounds import BUGS, COMMON_PROTOCOLS
from tests.browser.pages import Watched
from tests.browser.views import (
    caption,
    command,
    download,
    expect_caption,
    expect_event,
    expect_role,
    expect_text,
    skip,
    skip_to,
)

LAPTOP = {"viewport": {"width": 1280, "height": 720}, "reduced_motion": "reduce"}
PHONE = {"viewport": {"width": 390, "height": 844}, "reduced_motion": "reduce", "has_touch": True}


@pytest.fixture(scope="module")
def playground(tmp_path_factory: pytest.TempPathFactory) -> str:
    path = tmp_path_factory.mktemp("playground") / "playground.html"
    el.classroom.write_playground(path)
    return path.as_uri()


def finished(page: Any) -> str:
    """Waits for all 1,000 elections, and returns the sentence about them."""
    page.wait_for_selector(".el-histogram[aria-busy=false]")
    return str(page.inner_text(".el-summary")).replace("\u00a0", " ")


def median_ms(summary: str) -> float:
    found = re.search(r"median ([\d.]+) (m?s)", summary)
    assert found, summary
    return float(found[1]) * (1000 if found[2] == "s" else 1)


def type_in(page: Any, label: str, value: object) -> None:
    field = page.get_by_label(label, exact=True)
    field.fill(str(value))
    field.press("Enter")


def in_python(page: Any) -> dict[str, Any]:
    """Runs the code that the page offers, and returns its variables."""
    names: dict[str, Any] = {}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # a student may choose risky settings
        exec(page.text_content(".el-panel code"), names)
    return names


def saved_run(page: Any, path: Path) -> el.Trace:
    page.click(".el-more")
    return el.Trace.load(download(page, "trace", path))


def pause(page: Any) -> None:
    page.wait_for_selector(".el-undo")
    page.get_by_label("Pause", exact=True).click()


def test_a_narrow_timeout_range_explodes_the_failover_time_and_a_link_restores_one_such_run(
    browser: Any, playground: str, tmp_path: Path
) -> None:
    with Watched(browser, permissions=["clipboard-read", "clipboard-write"], **LAPTOP) as watched:
        page = watched.page
        page.goto(playground)
        page.click("text=Run 1,000 elections")
        usual = median_ms(finished(page))
        watched.screenshot("playground")

        page.locator(".el-summary").evaluate(
            """(text) => new MutationObserver(() => (window.said ??= []).push(text.textContent))
                .observe(text, { childList: true })"""
        )
        type_in(page, "Election timeout, longest, in ms", 151)
        summary = finished(page)
        assert "so far" in page.evaluate("said[0]")  # slow settings fill in gradually
        assert median_ms(summary) > 50 * usual
        sweep = el.sweep(
            el.Raft(5, election_timeout_ms=(150, 151)),
            trials=1000,
            seed=7,
            common_random_numbers=True,
        )
        unfinished = sweep.column("censored").sum()
        assert unfinished > 0
        assert f"{unfinished} had not finished" in summary
        assert page.get_attribute(".el-unfinished", "data-count") == str(unfinished)

        page.locator(".el-bin").nth(10).click()
        expect_text(page, ".el-scene h2", "Trial")
        title = page.inner_text(".el-scene h2")
        trial = int(re.findall(r"\d+", title)[0])
        assert f"{sweep.column('agreed_ms')[trial] / 1000:.3g}\u00a0s" in title
        for _ in range(3):
            page.click(".el-skip")
        page.click("[data-node='1']")  # the old leader returns
        pause(page)
        page.click("text=Copy link")
        page.wait_for_selector("text=Link copied")
        watched.screenshot("playground-narrow")

        other = watched.context.new_page()
        other.goto(page.evaluate("navigator.clipboard.readText()"))
        for tab in (page, other):
            expect_text(tab, ".el-scene h2", f"Trial {trial}, with your changes")
        expect(other.locator(".el-clock")).to_have_text(page.inner_text(".el-clock"))
        assert caption(other) == caption(page)
        assert other.get_by_label("Election timeout, longest, in ms").input_value() == "151"
        here, there = (saved_run(tab, tmp_path / "run.jsonl") for tab in (page, other))
        assert (there.hash, there.why_read_only) == (here.hash, None)
        actions = [entry for entry in here.recipe["journal"] if "do" in entry]
        assert [entry["do"]["action"] for entry in actions] == ["crash", "restart"]
        # Until the click, it is the sweep's trial.
        ours, theirs = here.replay(), sweep.cluster(trial=trial)
        for cluster in (ours, theirs):
            cluster.seek(actions[1]["after"])
        assert ours.trace.hash == theirs.trace.hash
        assert not watched.errors


def test_every_protocol_gives_the_numbers_of_a_sweep_with_random_settings(
    browser: Any, playground: str
) -> None:
    seed = 31
    print("seed", seed)
    rng = random.Random(seed)
    with Watched(browser, **LAPTOP) as watched:
        page = watched.page
        page.goto(f"{playground}#seed={2**63 - 1}&nodes=3&loss=2&delay=4-9&elections=1000")
        finished(page)
        menu = page.get_by_label("Protocol")
        names = menu.locator("option").evaluate_all("all => all.map((one) => one.value)")
        assert set(names) >= set(el.protocols.PROTOCOLS)
        assert tuple(names[: len(COMMON_PROTOCOLS)]) == COMMON_PROTOCOLS
        for name in names:
            menu.select_option(name)
            # The first slider is the timeout, if the protocol has one.
            slider = page.locator(".el-control input[type=range]").first
            if slider.get_attribute("aria-label") != "Nodes":
                slider.press(rng.choice(["ArrowLeft", "ArrowRight"]))
            bugs = page.get_by_label("Planted bug")
            if bugs.count():
                bugs.select_option(index=rng.randrange(bugs.locator("option").count()))
            summary = finished(page)
            sweep = in_python(page)["sweep"]
            assert sweep.points[0].definition["protocol"] == name
            times = sweep.column("agreed_ms")[sweep.column("measured") == 1]
            times = np.sort(np.nan_to_num(times, nan=np.inf))
            for words, level in (("median", 0.5), ("percentile", 0.99)):
                ms = times[int(np.ceil(level * len(times) - 1e-9)) - 1]
                said = f"{ms:.3g} ms" if ms < 999.5 else f"{ms / 1000:.3g} s"
                assert f"{words} {said if ms < np.inf else 'over'}" in summary, name
            counts = page.locator(".el-bin").evaluate_all("all => all.map((b) => +b.dataset.count)")
            assert sum(counts) == len(times)
            broken = sweep.column("violated").sum()
            assert (f"{broken:,} broke a safety rule" in summary) == (broken > 0)
        assert not watched.errors


@pytest.mark.filterwarnings("ignore:.*not below")
@pytest.mark.parametrize("settings", ["protocol=raft&timeout=30-60", "protocol=bully&timeout=30"])
def test_the_heartbeats_do_not_follow_a_timeout_that_is_too_short(
    browser: Any, playground: str, settings: str
) -> None:
    with Watched(browser, **LAPTOP) as watched:
        watched.page.goto(f"{playground}#{settings}")
        watched.page.wait_for_selector(".el-clock")
        protocol = in_python(watched.page)["protocol"]
        assert protocol.options["heartbeat_interval_ms"] == 50
        assert protocol.facts["deadlines_ms"]["heartbeat"] == 30
        assert not watched.errors


def test_on_a_phone_a_student_splits_the_network_and_a_reload_loses_nothing(
    browser: Any, playground: str, tmp_path: Path
) -> None:
    with Watched(browser, **PHONE) as watched:
        page = watched.page
        page.goto(f"{playground}#at=250")
        expect_role(page, 5, "leader")
        page.tap(".el-split")
        page.tap("[data-node='1']")
        page.tap("[data-node='4']")
        watched.screenshot("playground-phone")
        page.tap(".el-main")
        pause(page)
        page.wait_for_url(re.compile("partition"))
        page.reload()
        page.wait_for_selector(".el-heal")
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")

        trace = saved_run(page, tmp_path / "run.jsonl")
        cluster = in_python(page)["cluster"]
        cluster.run(250)
        cluster.partition([4, 5], [1, 2, 3])
        cluster.run(max_events=trace.recipe["events"] - cluster.event_count)
        assert trace.hash == cluster.trace.hash

        saved = download(page, "HTML", tmp_path / "run.html")
        assert saved.stat().st_size < 1_100_000
        page.goto(f"{saved.as_uri()}#event={cluster.event_count}")
        expect_event(page, cluster.event_count)
        assert not watched.errors


def test_on_a_phone_the_first_screen_has_the_sliders_and_the_histogram(
    browser: Any, playground: str
) -> None:
    with Watched(browser, viewport={"width": 375, "height": 667}) as watched:
        page = watched.page
        page.goto(playground)
        finished(page)
        for part in page.locator(".el-histogram, .el-slide").all():
            expect(part).to_be_in_viewport(ratio=1)


@pytest.mark.parametrize("name", BUGS)
@pytest.mark.cross_product
def test_choosing_a_bug_opens_the_run_of_the_museum_and_a_reload_keeps_it(
    browser: Any, playground: str, tmp_path: Path, name: str
) -> None:
    exhibit = el.museum.EXHIBITS[name]
    with Watched(browser, **LAPTOP) as watched:
        page = watched.page
        page.goto(f"{playground}#protocol={exhibit.broken.name}")
        page.get_by_label("Planted bug").select_option(exhibit.flag)
        page.wait_for_url(re.compile("example"))
        page.reload()
        expect_text(page, ".el-about-bug", exhibit.title)
        assert saved_run(page, tmp_path / "run.jsonl").hash == in_python(page)["cluster"].trace.hash
        page.click(".el-about-bug button")
        expect(page.locator(".el-simple [data-node]")).to_have_count(5)
        assert not watched.errors


def test_a_forgotten_vote_is_told_right_before_the_rule_that_it_breaks(
    browser: Any, playground: str
) -> None:
    with Watched(browser, **LAPTOP) as watched:
        watched.page.goto(f"{playground}#bugs=vote_cleared_by_leader&example=1")
        skip_to(watched.page, "Node 3 forgets")
        skip(watched.page)
        expect_caption(watched.page, "This must never happen")


def actions(*listed: Any) -> str:
    return "actions=" + quote(json.dumps(listed))


def test_a_hostile_address_is_refused_aloud_and_the_page_still_works(
    browser: Any, playground: str
) -> None:
    crash = {"action": "crash", "node": 1}
    flood = {"action": "set_options", "node": 1, "options": {"election_timeout_ms": [0.001, 0.002]}}
    hostile = {
        "nodes=10000&timeout=0-0&delay=9-1&loss=1e3&trial=-1": "nodes.*timeout.*delay.*loss.*trial",
        f"protocol=<img src=x onerror=alert(1)>&bugs=__proto__&seed={2**63}": "proto.*seed.*bugs",
        "event=99999999999": "event",
        actions([10**9, 0, crash]): "20000 events",
        actions(*[[0, 0, crash]] * 101): "100 actions",
        actions([0, 0, crash], [1, 0, {"action": "reseed", "seed": 1}]): "number 2",
        "actions=" + "[" * 9000 + "]" * 9000: "actions",
        "actions=null&at=" + "9" * 400: "actions.*at=",
        "x" * 40_000: "40001 characters",
        "at=999999": "not run that far",
        "event=20000&" + actions([9, 0, flood]): "too long",
    }
    with Watched(browser, **LAPTOP) as watched:
        page = watched.page
        for address, said in hostile.items():
            page.goto("about:blank")
            page.goto(f"{playground}#{address}")
            expect_text(page, ".el-notice", re.compile(said))
            expect(page.locator("[data-node]")).to_have_count(5)
        assert not watched.errors


def test_the_address_of_the_stories_follows_the_chapter_and_the_clicks(
    browser: Any, tmp_path: Path
) -> None:
    path = tmp_path / "stories.html"
    el.classroom.stories.write_stories(path, ["bully", "raft"])
    with Watched(browser, **PHONE) as watched:
        page = watched.page
        page.goto(f"{path.as_uri()}#1")
        page.get_by_label("Chapter", exact=True).select_option(index=1)
        expect_text(page, ".el-scene h2", "Raft")
        page.click(".el-skip")
        page.tap("[data-node='2']")
        pause(page)
        page.wait_for_url(re.compile("#2&.*crash"))
        page.reload()
        expect_text(page, ".el-scene h2", "Raft")
        expect_role(page, 2, "crashed")
        assert not watched.errors


def test_a_reload_keeps_a_fork_before_the_crash_a_bookmark_and_a_late_moment(
    browser: Any, playground: str, tmp_path: Path
) -> None:
    with Watched(browser, **LAPTOP) as watched:
        page = watched.page
        page.goto(f"{playground}#trial=3&event=2")
        expect_event(page, 2)
        page.locator(".el-full").press("f")
        page.wait_for_url(re.compile("fork"))
        forked = page.url
        page.goto("about:blank")
        page.goto(forked.replace("event=2", "event=4000"))
        expect_event(page, 4000)
        trace = el.Trace.load(download(page, "trace", tmp_path / "run.jsonl"))
        assert not [entry for entry in trace.recipe["journal"] if "do" in entry]

        page.click(".el-less")
        page.wait_for_url(re.compile("at="))
        clock = page.inner_text(".el-clock")
        page.reload()
        expect(page.locator(".el-clock")).to_have_text(clock)

        page.goto("about:blank")
        page.goto(forked)
        expect_event(page, 2)
        page.locator(".el-full").press("b")
        page.click(".el-less")
        page.wait_for_url(re.compile("at="))
        page.reload()
        expect_text(page, ".el-caption", "event 2")
        assert not watched.errors


def test_labels_that_a_browser_would_round_are_refused(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match=str(2**53 + 1)):
        el.classroom.write_playground(tmp_path / "page.html", el.Bully([1, 2**53 + 1]))


def test_the_summary_links_to_a_trial_with_two_leaders(browser: Any, playground: str) -> None:
    with Watched(browser, **LAPTOP) as watched:
        page = watched.page
        page.goto(f"{playground}#protocol=bully&loss=30&elections=1000")
        finished(page)
        overlaps = np.flatnonzero(in_python(page)["sweep"].column("split_brain_ms"))
        page.locator(".el-summary button", has_text=str(len(overlaps))).click()
        expect(page.locator(".el-panel code")).to_contain_text(f"trial={overlaps[0]})")


def test_a_page_saves_a_trace_only_if_python_would_load_its_size(
    browser: Any, playground: str, tmp_path: Path
) -> None:
    # A real run of that size would take minutes to play.
    set_size = "size => { Object.defineProperty(Blob.prototype, 'size', { get: () => size }); }"
    with Watched(browser, **LAPTOP) as watched:
        page = watched.page
        page.goto(playground)
        caption(page)
        page.evaluate(set_size, MAX_BYTES)
        saved_run(page, tmp_path / "run.jsonl")
        page.evaluate(set_size, MAX_BYTES + 1)
        command(page, "Page", "^save.* trace$")
        expect(page.get_by_text(f"{MAX_BYTES // 10**6} MB")).to_be_visible()
        assert download(page, "HTML", tmp_path / "run.html").stat().st_size > 0
        assert not watched.errors
