"""The WebAssembly engine gives the same runs as the native one, and makes saved pages live."""

from __future__ import annotations

import functools
import json
import random
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab import _core
from electionlab.debugger import Session
from electionlab.debugger.page import ENGINE, FOLDER
from tests.browser.pages import Watched
from tests.browser.test_full_view import choose, event_of, wait_for_event
from tests.browser.test_simple_view import caption, go_on, label, says
from tests.python.protocols.test_protocols import GOLDEN, golden_clusters
from tests.support import ROOT

pytestmark = pytest.mark.browser

#: Reads [header, requests] pairs, and prints the replies to opening each run and to its requests.
DRIVER = """
const { readFileSync } = require("fs"), { gunzipSync } = require("zlib");
Engine.start(new WebAssembly.Module(gunzipSync(readFileSync(process.argv[1])))).then((engine) => {
    console.log(JSON.stringify(JSON.parse(readFileSync(0, "utf8")).map(([header, requests]) =>
        [engine.open(header), ...requests.map((request) => engine.ask(request))])));
});
"""
#: Every kind of request, and some that are refused.
REQUESTS = [
    {"do": "run_to", "what": "leader", "within_ms": 500},
    {"do": "bookmark", "label": 'a "★"\n'},
    {"do": "act", "event": 9, "at_ms": 0.5, "actions": [{"action": "crash", "node": 2}]},
    {"do": "act", "actions": [{"action": "drop", "message": 10**6}]},
    {"do": "advance", "to_ms": 40.25},
    {"do": "compare", "branch": 1},
    {"do": "undo", "event": 9},
    {"do": "fork"},
    {"do": "act", "actions": [{"action": "isolate", "node": 1}]},
    {"do": "step"},
    {"do": "rows", "first": 0, "last": 50},
    {"do": "switch", "branch": 0},
    {"do": "seek", "event": -1},
    {"do": "seek", "event": 5},
]


def header_of(cluster: el.Cluster) -> str:
    return next(cluster.trace.file_lines())


@functools.cache
def cases() -> dict[str, tuple[str, list[Any], list[Any]]]:
    """By name: the header of a trace, requests, and the replies that the module must give."""
    found: dict[str, Any] = {}
    for name in el.protocols.PROTOCOLS:
        golden = json.loads((GOLDEN / f"{name}.json").read_text(encoding="utf-8"))
        for run, cluster in golden_clusters(name).items():
            digits, _, events, _ = golden[run].split()
            opened = {"hash": digits, "events": int(events)}
            found[f"{name}, {run}"] = header_of(cluster), [], [opened]

    def converse(name: str, protocol: Any, requests: list[Any]) -> None:
        cluster = el.Cluster(protocol, seed=2**63 - 25)  # too large for a JavaScript number
        cluster.run(max_events=100)
        header, opened = header_of(cluster), {"hash": cluster.trace.hash, "events": cluster.events}
        cluster.seek(0)
        session = Session(cluster)
        replies = [session._core.answer(request) for request in requests]
        file = session.answer({"do": "export", "what": "trace"})["text"].splitlines()
        saved = [json.loads(file[0]), *file[1:-1]]
        found[name] = header, [*requests, {"do": "export"}], [opened, *replies, saved]

    for about in (*_core.catalog(), *_core.catalog_with_workload()):
        converse(
            f"{about['name']}, session", el.protocols.make_protocol(about["name"], 4), REQUESTS
        )
    converse("animation", el.Raft(3), [{"do": "settle"}, {"do": "animation", "event": 2}])
    converse("large Raft", el.Raft(70), [])
    # Hashes include numbers as text, and the module formats those with code of its own. An error
    # message shows that text.
    rng = random.Random(1)
    numbers = [rng.uniform(-1, 1) * 10.0**power for power in [*range(-9, 12), 21, 22, 300]]
    converse("numbers", el.Raft(3), [{"do": [*numbers, 0.001, 0.0001, 5e-324, 1e22]}])
    converse("round numbers", el.Raft(3), [{"do": "advance", "to_ms": -1}])
    return found


def differences(module: Path) -> list[str]:
    """The cases in which a module disagrees with the golden hashes or the native engine."""
    code = (FOLDER / "engine.js").read_text(encoding="utf-8") + DRIVER
    given = json.dumps([case[:2] for case in cases().values()])
    command = ["node", "--liftoff-only", "-e", code, str(module)]  # optimising would not pay off
    printed = subprocess.check_output(command, input=given, encoding="utf-8")
    wrong = []
    for (name, (_, _, expected)), replies in zip(cases().items(), json.loads(printed), strict=True):
        if "text" in replies[-1]:
            header, *rows = replies[-1]["text"].splitlines()
            replies[-1] = [json.loads(header), *rows]
        pairs = enumerate(zip(replies, expected, strict=True))
        wrong += [f"{name}, reply {i}: {str(a)[:200]}" for i, (a, b) in pairs if a != b][:1]
    return wrong


def test_the_committed_module_matches_the_native_engine() -> None:
    assert ENGINE.stat().st_size < 1_500_000
    assert not differences(ENGINE), f"{ENGINE.name} is stale: run `nox -s wasm` and commit it"


def test_a_rebuilt_module_matches_the_native_engine(tmp_path: Path) -> None:
    module = tmp_path / "engine.wasm.gz"
    build = [sys.executable, ROOT / "dev/generate/wasm.py", "--quick", module, "--jobs", "1"]
    subprocess.run(build, check=True)
    assert not differences(module)


# --- saved pages ----------------------------------------------------------------------------------


@pytest.fixture
def saved(tmp_path: Path) -> Path:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run_until_leader()
    cluster.trace.to_html(tmp_path / "raft.html")
    return tmp_path / "raft.html"


def download(page: Any, button: str, path: Path) -> Path:
    with page.expect_download() as given:
        page.click(f"button:text-is('{button}')")
    given.value.save_as(path)
    return path


def test_on_a_phone_a_tap_crashes_the_leader_and_another_is_elected(
    browser: Any, saved: Path
) -> None:
    policy = re.findall(r'Policy" content="([^"]*)', saved.read_text(encoding="utf-8"))[0]
    assert re.match(r"default-src 'none'; script-src 'sha256-\S+' 'wasm-unsafe-eval';", policy)
    phone = {"viewport": {"width": 390, "height": 800}, "has_touch": True, "is_mobile": True}
    with Watched(browser, reduced_motion="reduce", **phone) as watched:
        page = watched.page
        page.goto(saved.as_uri())
        says(page, "Five computers")
        assert page.inner_text(".el-hint").startswith("Click a node")
        page.keyboard.press("ArrowRight")  # keys work without a click first
        assert "random time" in caption(page)
        go_on(page, "Every live node follows node 5")
        page.tap("[data-node='5']")
        says(page, "Node 5 crashes.")
        go_on(page, "leads term 2")
        assert "leader" in label(page, int(re.findall(r"node (\d)", caption(page))[0]))
        assert "crashed" in label(page, 5)
        watched.picture("live-phone")
        page.tap("text=More")
        page.wait_for_selector(".el-row")
        watched.picture("live-phone-full")
        assert page.evaluate("() => document.scrollingElement.scrollWidth") == 390
        assert not watched.complaints
        assert watched.asked == [saved.as_uri()]


def test_a_page_cuts_drops_branches_and_goes_back_as_python_does(browser: Any, saved: Path) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run_until_leader()
    start = cluster.events
    message = [p.message for p in cluster.pending if p.kind == "message"][-1]
    cluster.drop(message)
    cluster.partition([1, 2, 3], [4, 5])
    cluster.run({"role": "leader", "epoch": 2})
    with Watched(browser) as watched:
        page = watched.page
        page.goto(f"{saved.as_uri()}#event={start}")
        assert event_of(page) == start
        assert not page.is_visible("text=is a replay")
        choose(page, "[data-node='1']", "^crash")
        page.click("[data-do=back]")
        page.click("[data-do=fork]")
        page.dispatch_event(f"[data-message='{message}']", "click")
        page.click(".el-menu >> text=drop")
        page.fill("[aria-label^='groups']", "1 2 3 | 4 5")
        page.click("[data-do=part]")
        page.click("[data-do=leader1]")
        wait_for_event(page, cluster.events)
        page.select_option("[data-do=compare]", index=1)
        page.wait_for_selector(f"text=The branches diverge after event {start}")
        watched.picture("live-branches")
        file = download(page, "trace", saved.with_name("page.jsonl"))
        assert el.Trace.load(file).hash == cluster.trace.hash

        # A page that was saved from the page is live too.
        again = download(page, "HTML", saved.with_name("again.html"))
        page.goto(f"{again.as_uri()}#event={cluster.events}")
        page.click("[data-do=step]")
        cluster.step()
        assert el.Trace.load(download(page, "trace", file)).hash == cluster.trace.hash
        assert not watched.complaints


def test_a_page_offers_the_stepping_calls_of_python(browser: Any, saved: Path) -> None:
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    with Watched(browser) as watched:
        page = watched.page

        def enter(node: int | None, call: str, **typed: object) -> None:
            page.dispatch_event(f"[data-node='{node}']" if node else "text=run…", "click")
            for name, value in typed.items():
                page.fill(f"[aria-label='{call} {name}']", str(value))
            if call == "send":
                watched.picture("live-stepping")
                assert page.evaluate("() => document.querySelector('.el-menu').offsetLeft") > 0
            page.keyboard.press("Enter")
            wait_for_event(page, cluster.events)

        page.goto(f"{saved.as_uri()}#event=0")
        cluster.start(5, after_ms=900)
        enter(5, "start", after_ms=900)
        cluster.settle()
        page.click("button:text-is('settle')")
        wait_for_event(page, cluster.events)
        for wrong, complaint in (("4", "name=value"), ("trem=4", "current_term")):
            enter(3, "set_state", fields=wrong)
            page.wait_for_selector(f".el-status.el-bad:has-text('{complaint}')")
        cluster.set_state(3, current_term=4, voted_for=2)
        enter(3, "set_state", fields="current_term=4 voted_for=2")
        cluster.set_options(3, heartbeat_interval_ms=20)
        enter(3, "set_options", options="heartbeat_interval_ms=20")
        page.wait_for_selector("text=options of this node")
        cluster.set_timer(3, "election", 15)
        enter(3, "set_timer", timer="election", after_ms=15)
        cluster.tick(3, 20)
        enter(3, "tick", for_ms=20)
        cluster.send("VoteReply", 1, 2, term=1, granted=True)
        enter(1, "send", message="VoteReply", receiver=2, fields="term=1, granted=True")
        enter(None, "run", until="role=leader node=3", within_ms=1)
        page.wait_for_selector("text=There is no match within the next 1 ms")
        assert cluster.run({"role": "leader", "node": 3}, within_ms=100)
        enter(None, "run", until="role=leader node=3", within_ms=100)
        cluster.command(3, "TransferLeadership", to=2)
        enter(3, "command: TransferLeadership", to=2)
        file = download(page, "trace", saved.with_name("stepping.jsonl"))
        assert el.Trace.load(file).hash == cluster.trace.hash
        assert not watched.complaints


def test_a_page_opens_a_trace_from_python_unless_it_was_altered(browser: Any, saved: Path) -> None:
    cluster = el.Cluster(el.EtcdRecipe(nodes=3), seed=2**63 - 25)
    cluster.run_until_leader()
    cluster.crash("leader")
    file = saved.with_name("etcd.jsonl")
    cluster.trace.save(file)
    text = file.read_text(encoding="utf-8")
    with Watched(browser) as watched:
        page = watched.page
        page.goto(f"{saved.as_uri()}#event=0")
        assert event_of(page) == 0
        assert not page.is_visible("text=is a replay")
        for content, shown in (
            ("hello", "not a trace file"),
            (text.replace(cluster.trace.hash, "0" * 16), "the trace was altered"),
            (text.replace('"step": 2,', '"step": 3,'), "its rows differ"),
            (text, f"etcd, seed {cluster.seed}"),
        ):
            file.write_text(content, encoding="utf-8")
            with page.expect_file_chooser() as chooser:
                page.click("text=open…")
            chooser.value.set_files(file)
            page.wait_for_selector(f"text={shown}")
        assert el.Trace.load(download(page, "trace", file)).hash == cluster.trace.hash
        assert not watched.complaints


def test_a_story_can_be_broken_and_resumed(browser: Any, tmp_path: Path) -> None:
    path = tmp_path / "stories.html"
    el.classroom.stories.write_stories(path)
    with Watched(browser, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(path.as_uri())
        for chapter in page.wait_for_selector(".el-top").query_selector_all(".el-chapter"):
            chapter.click()
            page.wait_for_selector(f'h2:text-is("{chapter.get_attribute("title")}")')
            assert page.inner_text(".el-hint").startswith("Click a node")
            page.click(".el-skip")
            page.click(".el-skip")
            page.click("[data-node='1']")
            page.wait_for_selector("[data-node='1'][aria-label*=crashed]")
            page.click("text=Undo")
            page.wait_for_selector("[data-node='1']:not([aria-label*=crashed])")
        assert not watched.complaints
