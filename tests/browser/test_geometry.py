"""The pictures are true of the run: times are to scale, and no message crosses a cut link."""

from __future__ import annotations

import itertools
import json
import math
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import electionlab as el
from electionlab._util.timeouts import TIMEOUTS
from electionlab.debugger import Session
from electionlab.debugger.bundle import script, style
from tests.browser.claims import Run
from tests.browser.pages import Watched

#: Opens the views, and measures what they have drawn in pixels of the screen.
DRIVER = """
const ask = async (request) => JSON.parse(await window.answer(JSON.stringify(request)));
const source = { ask, close() {} }, root = document.querySelector("#here");
const frame = new Frame(root, [{ title: "A run", source }], null);
const all = (selector, inside = root) => [...inside.querySelectorAll(selector)];
const box = (x) => x.getBoundingClientRect();
const middle = (x) => [box(x).x + box(x).width / 2, box(x).y + box(x).height / 2];
function points(path, steps = 40) {
    const length = path.getTotalLength(), matrix = path.getScreenCTM();
    return Array.from({ length: length ? steps + 1 : 0 }, (_, i) =>
        path.getPointAtLength((length * i) / steps).matrixTransform(matrix)).map((p) => [p.x, p.y]);
}
window.driver = {
    simple: (ms) => frame.open("simple", 0, ms),
    full: () => frame.open("full"),
    sliders(run) {
        frame.view?.close();
        clear(root, make("figure", {}));
        new RunFigure(root.firstChild, null, frame).present(new Excerpt(JSON.parse(run)), null, "");
    },
    goTo(ms) {
        frame.view.t = ms;
        frame.view.render();
    },
    boxes: (selector) => all(selector).map((x) => ({ ...box(x).toJSON(), middle: middle(x),
        text: x.textContent, role: x.dataset.role })),
    paths: (selector) => all(selector).map((path) => points(path, 1)),
    // How high a lane's timeout is at each of these places.
    heights([lane, places]) {
        const [path] = all(`[data-lane="${lane}"] path`), { top, bottom } = box(path);
        const matrix = path.getScreenCTM().inverse();
        return places.map((x) => {
            let height = 0;
            for (let y = top + 0.05; y < bottom; y += 0.1) {
                height += 0.1 * path.isPointInFill(new DOMPoint(x, y).matrixTransform(matrix));
            }
            return height;
        });
    },
    ring: () => ({
        wall: points(all(".el-scene-ring .el-wall")[0]),
        cuts: all(".el-scene-ring :is(.el-cut > :last-child, .el-cross)").map(middle),
        messages: Object.fromEntries(all("[data-way]").map((way) => [way.dataset.way, {
            arrow: points(way.firstChild), crosses: all(".el-lost", way).map(middle),
            dot: middle(all(`[data-number="${way.dataset.way}"] .shape`)[0]) }])),
    }),
};
"""
Point = list[float]


class Pictures:
    """Shows one run after another in the same page."""

    def __init__(self, watched: Watched) -> None:
        self.page, self.errors = watched.page, watched.errors
        self.page.expose_function("answer", self._answer)
        self.page.set_content(f"<style>body {{ margin: 0 }} {style()}</style><div id=here></div>")
        self.page.add_script_tag(content=script() + DRIVER, type="module")
        self.page.wait_for_function("window.driver")

    def _answer(self, request: str) -> str:
        return json.dumps(self.session.answer(json.loads(request)))

    def do(self, name: str, argument: Any = None) -> Any:
        call = f"async (x) => JSON.stringify(await driver.{name}(x) ?? null)"
        result = json.loads(self.page.evaluate(call, argument))
        assert not self.errors
        return result

    def open(self, view: str, cluster: el.Cluster) -> None:
        if view == "sliders":
            widget = el.classroom.sliders(lambda: ("", cluster), cluster.trace.message_kinds)
            self.do(view, json.dumps(widget.run([])))
        else:
            self.session = Session(cluster.fork())
            self.do(view, cluster.now)

    def scale(self) -> Callable[[float], float]:
        """Reads the labels of the time axis, and returns the place of a time in ms."""
        zero, *_, last = self.do("boxes", ".el-ticks span, .el-ms")
        number, unit = last["text"].split()
        start, end_ms = zero["middle"][0], float(number) * {"ms": 1, "s": 1000}[unit]
        return lambda ms: start + (last["middle"][0] - start) * ms / end_ms

    def middles(self, selector: str, axis: int = 0) -> list[float]:
        return [box["middle"][axis] for box in self.do("boxes", selector)]


@pytest.fixture(scope="module")
def pictures(browser: Any) -> Iterator[Pictures]:
    with Watched(browser, reduced_motion="reduce") as watched:
        yield Pictures(watched)


# --- time -----------------------------------------------------------------------------------------


def test_every_protocol_with_timers_declares_which_are_timeouts() -> None:
    timers = {name: kind.about["timers"] for name, kind in el.protocols.PROTOCOLS.items()}
    assert set(TIMEOUTS) == {name for name in timers if timers[name]}
    assert all(set(TIMEOUTS[name]) <= set(timers[name]) for name in TIMEOUTS)


def failover(protocol: Any, fault: str = "crash") -> el.Cluster:
    cluster = el.Cluster(protocol, seed=7)
    cluster.run_until_leader()
    cluster.run_for(100)
    if protocol.about["fails_over"]:
        getattr(cluster, fault)("leader")
        cluster.run_until_leader(agreed=True)
    return cluster


def test_the_timeline_draws_181_ms_wider_than_17_ms(pictures: Pictures) -> None:
    cluster = failover(el.Raft(["alice", "bob", "carol"]))
    pictures.open("simple", cluster)
    crash, candidate, leader = (
        max(bar["left"] for bar in pictures.do("boxes", f".el-stint[data-role={role}]"))
        for role in ("down", "candidate", "leader")
    )
    assert (candidate - crash) / (leader - candidate) == pytest.approx(181 / 17, rel=0.05)
    (bracket,), x = pictures.do("boxes", ".el-outage"), pictures.scale()
    assert [bracket["left"], bracket["right"]] == pytest.approx([crash, x(cluster.now)], abs=1)


#: A protocol, a fault of its leader, and the fields of the rows in which a timeout runs out.
FAILOVERS = {
    "bully": (el.Bully(3), "crash", {"timer": "leader"}),
    "ring": (el.Ring(3), "crash", {"timer": "leader"}),
    "raft": (el.Raft(3), "pause", {"timer": "election"}),
    "paxos": (el.Paxos(3, propose_after_ms=20), "", {"timer": "propose"}),
    "zookeeper": (el.ZkRecipe(3), "crash", {"note": "expires_session"}),
    "long lease": (el.Lease(3, lease_ttl_ms=15_000), "pause", {"note": "lease_expires", "node": 4}),
}


@pytest.mark.parametrize("name", FAILOVERS)
def test_roles_and_timeouts_lie_at_their_times(pictures: Pictures, name: str) -> None:
    protocol, fault, expiry = FAILOVERS[name]
    cluster = failover(protocol, fault)
    cluster.run_for(1)
    rows = list(cluster.trace)
    expired = [row for row in rows if expiry.items() <= row.items()]
    elected = [row["time_ns"] / 1e6 for row in rows if row["kind"] == "leader"]
    assert expired
    for view in ("simple", "sliders"):
        pictures.open(view, cluster)
        x = pictures.scale()
        bars = pictures.do("boxes", ".el-stint[data-role=leader], .el-leader rect")
        assert sorted(bar["left"] for bar in bars) == pytest.approx([*map(x, elected)], abs=1)
        for row in expired:
            dots = pictures.middles(f"[data-lane='{row['node']}'] circle")
            assert pytest.approx(x(row["time_ns"] / 1e6), abs=1) in dots


@pytest.mark.parametrize("view", ["simple", "sliders"])
def test_a_timeout_is_as_high_as_the_time_that_is_left(pictures: Pictures, view: str) -> None:
    cluster = failover(el.Raft(3))
    pictures.open(view, cluster)
    run, x = Run(cluster.fork()), pictures.scale()
    times = [ms for ms in range(3, int(cluster.now), 9) if min(abs(ms - t) for t in run.times) > 1]
    heights, left = [], []
    for node in (1, 2, 3):
        heights += pictures.do("heights", [node, [*map(x, times)]])
        for ms in times:
            timers = run.events[run.shown_at(ms)].nodes[node].timers_due_ms
            left.append(timers.get("election", ms) - ms)
    assert max(heights) > 10
    assert heights == pytest.approx([ms * max(heights) / max(left) for ms in left], abs=0.4)
    expired = run.events[-1].found("timer", ever=True, timer="election")
    assert len(pictures.middles("[data-lane] circle")) == len(expired)


@pytest.mark.parametrize("view", ["simple", "sliders"])
def test_a_crash_that_takes_no_time_is_marked(pictures: Pictures, view: str) -> None:
    cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    cluster.run(until=40)
    cluster.crash(2)
    cluster.restart(2)
    cluster.run(until=90)
    pictures.open(view, cluster)
    assert pictures.middles(".el-cross") == pytest.approx([pictures.scale()(40)], abs=1)


# --- partitions -----------------------------------------------------------------------------------


def crosses(path: list[Point], wall: list[Point]) -> bool:
    def is_left(a: Point, b: Point, c: Point) -> bool:
        return (b[0] - a[0]) * (c[1] - a[1]) > (b[1] - a[1]) * (c[0] - a[0])

    return any(
        is_left(a, b, p) != is_left(a, b, q) and is_left(p, q, a) != is_left(p, q, b)
        for a, b in itertools.pairwise(wall)
        for p, q in itertools.pairwise(path)
    )


def check_ring(drawn: dict[str, Any], stopped: set[int], lost: set[int]) -> None:
    """Checks that the `stopped` messages end at the wall, and that no message crosses it."""
    wall = drawn["wall"]
    for number, message in drawn["messages"].items():
        arrow, dot = message["arrow"], message["dot"]
        assert len(message["crosses"]) == (int(number) in lost)
        assert all(math.dist(cross, arrow[-1]) < 1 for cross in message["crosses"])
        assert not crosses([p for p in arrow if math.dist(p, arrow[-1]) > 3], wall)
        if int(number) in stopped:
            near = math.dist(*wall[:2]) * 0.6 if wall else 1
            assert min(math.dist(arrow[-1], p) for p in wall or drawn["cuts"]) < near
            way = [end - start for start, end in zip(arrow[0], arrow[-1], strict=True)]
            assert sum(way[i] * (arrow[-1][i] - dot[i]) for i in (0, 1)) > 0


CUTS: dict[str, tuple[Any, Callable[[el.Cluster], Any]]] = {
    "isolated": (el.Raft(5), lambda c: c.isolate(1)),
    "one of nine": (el.Raft(9), lambda c: c.isolate(2)),
    "mixed sides": (el.Bully(5), lambda c: c.partition([1, 3], [2, 4, 5])),
    "three sides": (el.MultiPaxos(5), lambda c: c.partition([1], [2, 3], [4, 5])),
    "ring": (el.Ring(4), lambda c: c.partition([1, 3], [2, 4])),
    "one way": (el.Raft(3), lambda c: c.cut(1, 3, both_ways=False)),
    "client": (el.Lease(3), lambda c: c.isolate(1)),
    "service": (el.ZkRecipe(3), lambda c: c.isolate(4)),
}


@pytest.mark.parametrize("name", CUTS)
def test_a_message_on_a_cut_link_ends_at_the_wall(pictures: Pictures, name: str) -> None:
    protocol, cut = CUTS[name]
    leader = protocol.nodes if isinstance(protocol, el.Bully | el.Ring) else 1
    cluster = el.Cluster(protocol, seed=1, initial_leader=leader)
    cluster.run(lambda c: c.now > 0 and any(p.kind == "message" for p in c.pending))
    cut(cluster)  # while messages are in flight
    cluster.run_for(260)
    drops = [row for row in cluster.trace if row["kind"] == "drop"]
    cluster.run_for(30)
    rows = list(cluster.trace)
    stopped = {row["message"]: row for row in rows if row["kind"] == "drop"}
    pictures.open("simple", cluster)
    for drop in (drops[0], drops[-1]):
        for later_ms in (-0.1, 0.001, 4):
            pictures.do("goTo", ms := drop["time_ns"] / 1e6 + later_ms)
            drawn = pictures.do("ring")
            assert later_ms != 0.001 or str(drop["message"]) in drawn["messages"]
            lost = {n for n, row in stopped.items() if row["time_ns"] / 1e6 <= ms}
            check_ring(drawn, set(stopped), lost)

    cluster.seek(step := drops[-1]["step"])
    pictures.open("full", cluster)
    pictures.page.wait_for_selector(f"[data-way='{drops[-1]['message']}']", state="attached")
    lost = {row["message"] for row in drops if row["step"] == step}
    check_ring(pictures.do("ring"), set(stopped), lost)


@pytest.mark.parametrize("view", ["full", "sliders"])
def test_a_stopped_message_ends_between_the_lanes_of_the_sides(
    pictures: Pictures, view: str
) -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    cluster.run(until=1)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.fire(5, "election")
    cluster.run(until=12)
    drops = sum(row["kind"] == "drop" for row in cluster.trace)
    pictures.open(view, cluster)
    marks = ":is(.el-lanes, .el-space-time) .el-lost"
    pictures.page.wait_for_selector(marks)
    lanes = pictures.middles(".el-lane, .el-lane-line", axis=1)
    wall = pytest.approx([(lanes[1] + lanes[2]) / 2] * drops, abs=2)
    assert pictures.middles(marks, axis=1) == wall
    assert [end[1] for _, end in pictures.do("paths", ".el-drop-arrow, .el-lane-drop")] == wall
