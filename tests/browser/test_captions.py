"""After any clicks, the captions are true, and the picture shows what they mention."""

from __future__ import annotations

import json
import random
from collections.abc import Iterator
from typing import Any

import pytest

import electionlab as el
from electionlab.classroom.stories import STORIES
from electionlab.debugger import Session
from electionlab.debugger.page import script, style
from tests.browser.claims import Run, fault_of, is_the_case, missing_from
from tests.browser.pages import Watched
from tests.waiting import wait_until

#: Drives a simple view that stands still, so that only the test moves it.
DRIVER = """
const source = { ask: async (request) => JSON.parse(await window.answer(JSON.stringify(request))) };
let view;
const sentences = () => view.animation.sentences;
window.driver = {
    async open(chapters) {
        view?.close();
        const root = document.querySelector(".el-simple");
        view = new SimpleView(root, Array(chapters).fill({ title: "A run", source }), {});
        view.tick = () => {};
        await view.open(0, 0);
    },
    // Goes to a random sentence from `after` ms on, either to its start or into it.
    goTo([after, which, share]) {
        const { animation } = view, ahead = sentences().filter(({ at }) => at >= after);
        const i = Math.floor(which * ahead.length), from = ahead[i]?.at ?? after;
        const to = ahead[i + 1]?.at ?? animation.to;
        view.seconds = animation.secondsAt(from + share * (to - from)) + 0.002;
        return [view.t, Object.values(animation.stateAt(view.t).nodes).map((node) => node.role)];
    },
    act: (action) => view.act(action),
    undo: () => view.undo(),
    // The words change only with an event or a sentence, so these moments cover every frame.
    frames: () => JSON.stringify([...new Set([...view.animation.states.map(({ now }) => now),
        ...sentences().map(({ at }) => at)])].sort((a, b) => a - b).map((t) => {
        view.t = t;
        view.renderWords();
        return [t, view.standing.textContent, view.caption.textContent];
    })).replaceAll("\u00a0", " "),
    captions: () => ({ last: view.animation.last, all: sentences().map(({ at, text }) => {
        view.seconds = view.animation.secondsAt(at) + 0.002;
        view.render();
        return { at, text, shown: shown(), overlaps: overlaps() };
    }) }),
};
const visible = (selector) => [...document.querySelectorAll(selector)].filter((x) =>
    !x.closest("[opacity='0'], [hidden]") &&
    x.getBoundingClientRect().width + x.getBoundingClientRect().height);
const shown = () => [view.about.members === 1 ? ".one-node" : "",
    ...visible("svg text:not(.el-name), .el-outage, .el-cells td").map((x) =>
        (x.closest(".el-message") ? "@" : "") + x.textContent),
    ...visible("svg [class]").map((x) => `.${[...x.classList].join(" .")}`)];
// Lists the words and labels that leave the picture, cover others, or pass through a box.
function overlaps() {
    const frame = view.ring.svg.getBoundingClientRect(), found = [];
    if (view.ring.flying.size !== document.querySelectorAll(".el-ways .el-arrow[d]").length) {
        found.push("a message has no arrow");
    }
    for (const message of visible(".el-message")) {
        const { x, y, width, height } = message.getBoundingClientRect();
        const isInside = ({ left, right, top, bottom }) => x + width / 2 > left &&
            x + width / 2 < right && y + height / 2 > top && y + height / 2 < bottom - height / 4;
        if (visible("rect.el-body").some((box) => isInside(box.getBoundingClientRect()))) {
            found.push(`${message.textContent} passes through a box`);
        }
    }
    for (const selector of [".el-node text", ".el-message text"]) {
        const texts = visible(selector), boxes = texts.map((x) => x.getBoundingClientRect());
        boxes.forEach((a, i) => {
            const { textContent: what, parentNode } = texts[i];
            if (a.left < frame.left - 1 || a.right > frame.right + 1 || a.top < frame.top - 1 ||
                a.bottom > frame.bottom + 1) found.push(`${what} is outside`);
            boxes.slice(0, i).forEach((b, k) => {
                if (Math.min(a.right, b.right) - Math.max(a.left, b.left) > 2 &&
                    Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 0.3 * a.height &&
                    !(parentNode === texts[k].parentNode && parentNode.dataset.node)) {
                    found.push(`${what} covers ${texts[k].textContent}`);
                }
            });
        });
    }
    return found;
}
"""


class Reader:
    """Clicks through one run after another in the same page."""

    def __init__(self, watched: Watched) -> None:
        self.page, self.errors = watched.page, watched.errors
        self.page.expose_function("answer", self._answer)
        self.page.set_content(
            f"<style>body {{ margin: 0 }} {style()}</style>"
            "<div class=el-frame><div class=el-simple></div></div>"
        )
        self.page.add_script_tag(content=script() + DRIVER, type="module")
        wait_until(lambda: self.page.evaluate("'driver' in window") or self.errors, "it loads")
        assert not self.errors

    def _answer(self, request: str) -> str:
        reply = self.session.answer(json.loads(request))
        assert "error" not in reply, (request, reply["error"])
        return json.dumps(reply)

    def do(self, name: str, argument: Any = None) -> Any:
        return self.page.evaluate(f"(argument) => driver.{name}(argument)", argument)

    def open(self, cluster: el.Cluster, script: dict[str, int] | None = None) -> None:
        self.session, self.script = Session(cluster, bookmarks=script), script or {}
        self.written = Run(cluster.fork()) if script else None
        self.do("open", 2 if script else 1)

    def click_at_random(self, chance: random.Random, clicks: int) -> None:
        ms, undoable, is_split = 0.0, 0, False
        for _ in range(clicks):
            since = ms if chance.random() < 0.8 else 0  # a reader may also go back
            share = chance.choice([0, chance.random()])
            ms, roles = self.do("goTo", [since, chance.random() ** 0.5, share])
            nodes = list(range(1, len(roles) + 1))
            node = chance.choice(
                nodes + [n for n in nodes if roles[n - 1] in ("leader", "down")] * 2
            )
            click = chance.choice(["node"] * 5 + ["network"] * 2 + ["undo"])
            if click == "undo" and undoable:
                undoable -= 1
                print("undo")
                self.do("undo")
                continue
            action: dict[str, Any] = {"action": "restart" if roles[node - 1] == "down" else "crash"}
            action["node"] = node
            if roles[node - 1] == "paused":
                action["action"] = "resume"
            elif roles[node - 1] != "down" and chance.random() < 0.25:
                action["action"] = "pause"
            if click == "network" and len(nodes) > 1:
                chance.shuffle(nodes)
                cut = chance.randrange(1, len(nodes))
                action = {"action": "partition", "groups": [nodes[:cut], nodes[cut:]]}
                action, is_split = {"action": "heal"} if is_split else action, not is_split
            print(f"{ms:.3f} ms: {action}")
            self.do("act", action)
            undoable += 1

    def is_as_written(self, run: Run, text: str) -> bool:
        """Whether a story's sentence still has its event, against which test_stories checks it."""
        if not self.written or (event := self.script.get(text, len(run.events))) >= len(run.events):
            return False
        return run.events[event].rows == self.written.events[event].rows

    def captions(self) -> list[str]:
        """Returns the captions, after checking each of them against the engine."""
        shown, cluster = self.do("captions"), self.session.cluster.fork()
        cluster.seek(min(shown["last"], self.session.answer({"do": "state"})["last"]))
        while cluster.event_count < shown["last"]:
            cluster.step()
        run, texts, faults = Run(cluster), [], []
        frames = json.loads(self.do("frames"))
        self.standings = {line.strip() for _, line, _ in frames}
        for ms, line, _ in frames:
            if not is_the_case(run.events[run.shown_at(ms)], line):
                faults.append(f"{ms:.3f} ms: {line}")
        for i, caption in enumerate(shown["all"]):
            text = caption["text"].replace("\u00a0", " ")
            texts.append(text)
            print(f"{caption['at']:10.3f}  {text}")
            if i > 1 or self.script:  # the first two state the problem and the rule
                missing = [f"{x} is not shown" for x in missing_from(caption["shown"], text)]
                faults += [f"{text} ({fault})" for fault in missing + caption["overlaps"]]
            if self.is_as_written(run, text) or (i == 1 and not self.script):
                continue
            gone = (ms for ms, _, told in frames if ms >= caption["at"] and told != text)
            end = next(gone, run.times[-1])
            if fault := fault_of(run, text, caption["at"], end):
                faults.append(f"{caption['at']:.3f} ms: {text} ({fault})")
        assert not faults, "\n".join(faults)
        assert not self.errors
        return texts


@pytest.fixture(scope="module")
def reader(browser: Any) -> Iterator[Reader]:
    with Watched(browser, viewport={"width": 390, "height": 800}) as watched:
        yield Reader(watched)


def random_cluster(name: str, chance: random.Random) -> el.Cluster:
    """A cluster of 1 to 9 nodes, which may lose messages and have a planted bug."""
    kind = el.protocols.PROTOCOLS[name]
    bugs = [bug for o in kind.about["options"] if o["type"] == "mutations" for bug in o["choices"]]
    options = {"mutations": [chance.choice(bugs[:10])]} if bugs and chance.random() < 0.5 else {}
    nodes, loss = chance.choice([1, 2, 3, 3, 3, 4, 5, 5, 7, 9]), chance.choice([0, 0, 0.2])
    print(f"{nodes} nodes, loss {loss}, {options}")
    network = el.Network(loss_probability=loss)
    return el.Cluster(kind(nodes=nodes, **options), seed=chance.randrange(1000), network=network)


#: The protocols with sentences of their own get more sessions. The last two once found a defect.
SESSIONS = [
    f"{name}-{number}"
    for name in el.protocols.PROTOCOLS
    for number in range(4 if name in ("raft", "bully") else 1)
] + ["bully-11", "kubernetes_lease-11"]


@pytest.mark.parametrize("seed", SESSIONS)
@pytest.mark.cross_product
def test_captions_are_true_after_random_clicks_on_any_protocol(reader: Reader, seed: str) -> None:
    chance = random.Random(seed)
    reader.open(random_cluster(seed.partition("-")[0], chance))
    reader.click_at_random(chance, 4)
    assert len(reader.captions()) >= 3


@pytest.mark.parametrize("seed", [f"{name}-0" for name in STORIES])
def test_captions_are_true_after_random_clicks_in_a_story(reader: Reader, seed: str) -> None:
    story = STORIES[seed.partition("-")[0]]()
    reader.open(story.trace.replay(), story.sentences)
    reader.click_at_random(random.Random(seed), 4)
    assert len(reader.captions()) >= 3


@pytest.mark.parametrize("name", STORIES)
def test_the_picture_shows_what_a_story_mentions(reader: Reader, name: str) -> None:
    story = STORIES[name]()
    reader.open(story.trace.replay(), story.sentences)
    assert reader.captions() == list(story.sentences)


def test_equal_timeouts_are_told_as_one_event_and_a_split_vote(reader: Reader) -> None:
    reader.open(el.Cluster(el.Raft(5, election_timeout_ms=(150, 151)), seed=1))
    assert sum("out too" in text and "term 1." in text for text in reader.captions()) == 1
    assert any("vote is split" in line for line in reader.standings)


@pytest.mark.parametrize(("nodes", "splits"), [(5, False), (2, True)])
def test_rivals_and_refusals_are_told_only_if_the_vote_splits(
    reader: Reader, nodes: int, splits: bool
) -> None:
    cluster = el.Cluster(el.Raft(nodes), seed=1, network=el.Network(one_way_delay_ms=10))
    cluster.start_election(1)
    cluster.run_for(5)
    cluster.set_timer(2, "election", 1)
    cluster.run_until_leader()
    assert (cluster.node(cluster.leader).epoch > 1) == splits
    reader.open(cluster)
    told = " ".join(reader.captions())
    assert ("times out too" in told, "says no" in told) == (splits, splits)


@pytest.mark.parametrize("name", ["raft", "multi_paxos", "bully", "ring"])
def test_only_a_leader_that_needs_a_majority_is_said_to_commit_nothing(
    reader: Reader, name: str
) -> None:
    cluster = el.Cluster(el.protocols.make_protocol(name, 5), seed=7)
    cluster.run_until_leader(agreed=True)
    cluster.isolate(cluster.leader)
    cluster.run(lambda c: len(c.acting_leaders) == 2)
    reader.open(cluster)
    reader.captions()
    lines = [line for line in reader.standings if line.startswith("Two leaders")]
    assert {"commit nothing" in line for line in lines} == {name in ("raft", "multi_paxos")}


@pytest.mark.parametrize("fencing", ["none", "token"])
def test_a_stale_write_is_reported_if_it_is_accepted(reader: Reader, fencing: Any) -> None:
    cluster = el.Cluster(el.Lease(3), seed=1, resource=el.Resource(fencing=fencing))
    cluster.run(lambda c: c.leader and "write" in c.node(c.leader).timers_due_ms)
    old = cluster.acting_leaders[0]
    cluster.pause(old)
    cluster.run_until_leader()
    cluster.run_for(60)
    cluster.resume(old)
    cluster.run_for(30)
    reader.open(cluster)
    reader.captions()
    assert any("stale write" in line for line in reader.standings) == (fencing == "none")


def test_a_minority_of_promises_is_not_told_as_the_reason_to_lead(reader: Reader) -> None:
    reader.open(el.Cluster(el.MultiPaxos(5), seed=7))
    told = " ".join(reader.captions())
    assert "leads in ballot" in told
    assert "2 of 5" not in told


def test_a_teachers_sentence_waits_for_its_event(reader: Reader) -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run_until_leader()
    reader.open(cluster, {"We have a winner.": cluster.event_count})
    shown = [line for _, line, text in json.loads(reader.do("frames")) if "winner" in text]
    assert shown
    assert not any("Nobody leads" in line for line in shown)


def test_a_leader_that_is_cut_off_is_not_said_to_keep_leading(reader: Reader) -> None:
    story = STORIES["lease"]()
    reader.open(story.trace.replay(), story.sentences)
    reader.do("goTo", [400, 0, 0])
    reader.do("act", {"action": "partition", "groups": [[2], [1, 3, 4]]})
    assert not any("Node 2 keeps leading" in text for text in reader.captions())


def test_the_restart_in_the_lesson_is_told_as_it_happens(reader: Reader) -> None:
    story = STORIES["bully"]()
    reader.open(story.trace.replay(), story.sentences)
    reader.do("goTo", [0, 0.999, 0.1])
    reader.do("act", {"action": "restart", "node": 5})
    told = reader.captions()[len(story.sentences) :]
    assert "Node 5 has the highest number, so it leads." in told
    assert "Every live node follows node 5." in told


@pytest.mark.parametrize(
    ("protocol", "steps"),
    [
        (el.RaftLog, ["crashes", "asks for votes", "says yes", "are a majority", "follows"]),
        (el.KubernetesLease, ["crashes", "must wait", "has run out", "so it leads", "follows"]),
    ],
)
def test_the_election_after_a_crash_is_told(reader: Reader, protocol: Any, steps: Any) -> None:
    cluster = el.Cluster(protocol(3), seed=7)
    cluster.run_until_leader(agreed=True)
    cluster.run_for(3000 if protocol is el.KubernetesLease else 30)
    cluster.crash("leader")
    reader.open(cluster)
    told = iter(reader.captions())
    assert all(any(step in text for text in told) for step in steps)
