"""The debugger shows and accepts the nodes' labels, and draws the protocol's topology."""

from __future__ import annotations

import math
import re
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

import electionlab as el
from electionlab.debugger import Session
from tests.browser.pages import Watched
from tests.browser.views import (
    choose,
    command,
    download,
    expect_event,
    expect_role,
    expect_text,
    open_commands,
    open_menu,
    skip_to,
)
from tests.python.debugger.hostile import HOSTILE

NAMES = ["carol", "alice", "bob"]
LABELS = {
    "names": NAMES,
    "numbers": [0, 7, -3],
    "large": [2**62 + 1, 2**62 + 2, 2**62 + 3],
    "long": [f"replica number {i}.example.org" for i in "ABC"],
    "markup": [HOSTILE[0], HOSTILE[1], HOSTILE[4]],
}
PETERSEN = [
    edge for i in range(5) for edge in ((i, (i + 1) % 5), (i, i + 5), (i + 5, (i + 2) % 5 + 5))
]


def id_of(cluster: el.Cluster, label: Any) -> int:
    return list(cluster.labels).index(label) + 1


def centre(page: Any, node: int) -> tuple[float, float]:
    """Where a node is drawn, relative to the middle of the picture and with y downwards."""
    moved = page.locator(f"[data-node='{node}']").first.get_attribute("transform")
    x, y = re.findall(r"[-+.\de]*\d", moved)[:2]
    return float(x), float(y)


@pytest.mark.parametrize("kind", LABELS)
@pytest.mark.cross_product
def test_a_saved_page_shows_labels_acts_on_them_and_saves_a_trace_that_python_loads(
    browser: Any, tmp_path: Path, kind: str
) -> None:
    cluster = el.Cluster(el.Raft(nodes=LABELS[kind]), seed=7)
    cluster.run_until_leader(agreed=True)
    leader = cluster.leader
    one, other = (label for label in cluster.labels if label != leader)
    path = tmp_path / "run.html"
    cluster.trace.to_html(path)
    with Watched(browser) as watched:
        page = watched.page
        page.goto(f"{path.as_uri()}#event={cluster.event_count}")
        expect_text(page, ".el-standing", f"{leader} leads")
        expect(page.get_by_text("is a replay")).to_have_count(0)
        expect_role(page, id_of(cluster, one), f"node {one}, follower, follows {leader},")
        assert len(set(page.locator(".el-lane").all_text_contents())) == 3
        page.select_option("[aria-label=node]", str(id_of(cluster, one)))
        for field in ("leader", "voted_for"):
            expect(page.get_by_role("row", name=f"{field} {leader}").first).to_be_visible()
        expect_text(page, ".el-log", f"node {leader}")
        watched.screenshot(f"labels-{kind}-full")

        choose(page, f"[data-node='{id_of(cluster, one)}']", "^time out: election")
        cluster.fire(one, "election")
        expect_event(page, cluster.event_count)
        choose(page, f"[data-node='{id_of(cluster, other)}']", "^crash")
        cluster.crash(other)
        expect_event(page, cluster.event_count)
        open_menu(page, "Network")
        groups = page.locator("[aria-label='partition groups']")
        groups.fill(groups.get_attribute("placeholder") or "")
        groups.press("Enter")
        cluster.partition(cluster.labels[:1], cluster.labels[1:])
        expect_event(page, cluster.event_count)
        page.dispatch_event("[data-key='cut 1 2']", "click")
        cluster.heal(cluster.labels[:1], cluster.labels[1:2], both_ways=True)
        expect_event(page, cluster.event_count)
        loaded = el.Trace.load(download(page, "trace", tmp_path / "run.jsonl"))
        assert (loaded.hash, loaded.labels) == (cluster.trace.hash, cluster.labels)
        assert not watched.errors


@pytest.mark.parametrize("kind", ["names", "numbers", "long", "markup"])
def test_the_simple_view_tells_the_run_with_labels_and_crashes_the_clicked_node(
    browser: Any, kind: str
) -> None:
    cluster = el.Cluster(el.Raft(nodes=LABELS[kind]), seed=7)
    ahead = cluster.fork()
    ahead.run_until_leader(agreed=True)
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        page = watched.page
        word = "" if str(ahead.leader)[:2].isalpha() else "node "
        skip_to(page, f"{word.title()}{ahead.leader} is the first to time out")
        skip_to(page, f"Every live node follows {word}{ahead.leader}.")
        if kind == "names":
            expect(page.locator(".el-standing b")).to_have_text(f"{ahead.leader} leads.")
            assert set(page.locator(".el-lane-names span").all_inner_texts()) == set(NAMES)
        assert len(set(page.locator(".el-name").all_text_contents())) == 3
        for name in page.locator(".el-name").all():
            assert name.evaluate("(text) => text.getBBox().width") < 64  # the width of a node
        watched.screenshot(f"labels-{kind}-simple")
        page.click(f"[data-node='{id_of(cluster, ahead.leader)}']")
        page.wait_for_selector(".el-undo")
        assert cluster.nodes[ahead.leader].role == "down"
        assert not watched.errors


@pytest.mark.parametrize("view", ["simple", "full"])
def test_a_ring_is_drawn_clockwise_in_its_order(browser: Any, view: Any) -> None:
    order = [3, 7, 1, 12, 5]
    cluster = el.Cluster(el.ChangRoberts(nodes=order), seed=1)
    cluster.run(max_events=5)
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view=view)
        page = watched.page
        places = [centre(page, id_of(cluster, label)) for label in order]
        angles = [math.atan2(x + 1e-6, -y) % math.tau for x, y in places]
        assert angles == sorted(angles)
        carried = page.locator(".el-scene-ring .el-message text").all_text_contents()
        assert sorted(int(text.split()[-1]) for text in carried) == sorted(order)
        watched.screenshot(f"ring-{view}")
        assert not watched.errors


def test_a_graph_is_drawn_with_its_own_edges_and_only_those_can_be_cut(browser: Any) -> None:
    cluster = el.Cluster(el.FloodMax(nodes=range(10), topology="edges", edges=PETERSEN), seed=1)
    cluster.run(until=3)
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        watched.show(Session(cluster))
        page = watched.page
        places = {label: centre(page, id_of(cluster, label)) for label in cluster.labels}

        def nearest(x: str, y: str) -> Any:
            return min(places, key=lambda label: math.dist(places[label], (float(x), float(y))))

        lines = re.findall(
            r"M(\S+) (\S+)L(\S+) ([^M]+)", page.get_attribute(".el-edges", "d") or ""
        )
        edges = [(nearest(*line[:2]), nearest(*line[2:])) for line in lines]
        assert sorted(map(sorted, edges)) == sorted(map(sorted, PETERSEN))
        watched.screenshot("graph-full")
        choose(page, "[data-node='1']", "^isolate")
        expect(page.locator("[data-key^=cut]")).to_have_count(3)
        page.click(".el-less")
        page.wait_for_selector(".el-simple .el-edges[d]")
        assert (page.get_attribute(".el-edges", "d") or "").count("M") == len(PETERSEN)
        watched.screenshot("graph-simple")
        assert not watched.errors


def test_positions_are_given_by_label(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(nodes=NAMES), seed=1)
    positions: Any = {"bob": (0, 0), "carol": (1, 0), "alice": (2, 0)}
    with Watched(browser) as watched:
        watched.show(Session(cluster, positions=positions))
        left, middle, right = (centre(watched.page, id_of(cluster, n))[0] for n in positions)
        assert left < middle == 0 < right == -left


def test_logs_show_text_values_and_change_members_by_label(browser: Any) -> None:
    protocol = el.RaftLog(nodes=[*NAMES, "dave"], voters=NAMES)
    cluster = el.Cluster(protocol, seed=1, initial_leader="bob")
    for value in ("x=1", "{<b>} and a value that is much too long for its cell"):
        cluster.deliver_all()
        cluster.propose(value)
    cluster.deliver_all()
    with Watched(browser) as watched:
        watched.show(Session(cluster))
        page = watched.page
        expect_text(page, "[data-log='1']", re.compile("node alice.*x=1.*{<b>}"))
        expect(page.locator(".el-cell[data-configuration]")).to_have_count(0)
        expect(page.locator("[aria-label='membership of node bob']")).to_have_value("voter")
        page.select_option("[aria-label='membership of node dave']", "learner")
        page.wait_for_selector("[data-log='2'] >> text={alice,bob,carol}+{dave}")
        command(page, "Run", "deliver all")
        page.wait_for_selector("[data-node='4'][data-membership=learner]")
        watched.screenshot("labels-logs")
        open_commands(page, 2)
        page.fill("[aria-label='command: ChangeVoters voters']", "[alice, bob]")
        page.keyboard.press("Enter")
        page.wait_for_selector(".el-title >> text=quorum 2 of 3 and 2 of 2")
        assert not watched.errors


@pytest.mark.parametrize("protocol", [el.Lease, el.KubernetesLease, el.ZkRecipe])
@pytest.mark.parametrize("labels", [NAMES, [0], 3], ids=str)
def test_a_service_names_the_node_that_holds_it(browser: Any, protocol: Any, labels: Any) -> None:
    cluster = el.Cluster(protocol(nodes=labels), seed=1)
    cluster.run_until_leader()
    with Watched(browser) as watched:
        watched.show(Session(cluster))
        page = watched.page
        watched.screenshot(f"labels-{cluster.protocol.name}-{cluster.labels[0]}")
        page.click(f"[data-node='{cluster.protocol.nodes + 1}']")
        expect_text(page, ".el-declared", re.compile(rf"(node |holder |\(){cluster.leader}\b"))
        page.keyboard.press("Escape")
        page.keyboard.press("Home")
        expect_event(page, 0)
        expect(page.locator(".el-inspector")).not_to_contain_text(f"node {cluster.leader}")
        assert not watched.errors


def test_the_inspector_wraps_the_name_of_a_field_only_between_its_words(browser: Any) -> None:
    cluster = el.Cluster(el.Raft(nodes=3, pre_vote=True), seed=1)
    cluster.run_until_leader()
    with Watched(browser) as watched:
        watched.show(Session(cluster))
        cell = watched.page.locator(".el-fields td", has_text="extensions.pre_candidate")
        lines_of_each_word = cell.evaluate(
            """(cell) => [...cell.childNodes].filter((node) => node.data).map((node) => {
                const range = new Range();
                range.selectNode(node);
                return range.getClientRects().length;
            })"""
        )
        assert set(lines_of_each_word) == {1}
