"""Measures how long a user waits for Ctrl-C, a refused file, a plot and the debugger.

    python bench/latency.py

It needs the extra "test", and Chromium for the debugger. The tests check that each of these works,
but not how long it takes.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from typing import Any
from unittest import mock

from measure import ROOT, header, seconds, show, surroundings

import electionlab as el
from electionlab import _core
from electionlab._util import untrusted
from electionlab.debugger import Session

ROUNDS = 5
#: Sets a property of an element once per frame, and returns the lengths of the frames in ms.
FRAMES = """async ([selector, property, limit]) => {
    const element = document.querySelector(selector), lengths = [];
    for (let i = 0; i < 60; i++) {
        const start = performance.now();
        element[property] = (element[limit] * ((i * 37) % 60)) / 60;
        element.dispatchEvent(new Event("input"));
        await new Promise(requestAnimationFrame);
        lengths.push(performance.now() - start);
    }
    return lengths;
}"""


def report(what: str, measure: Callable[[], float], goal_ms: int) -> None:
    """Repeats a measurement in seconds, and prints it in ms."""
    show(what, [1e3 * measure() for _ in range(ROUNDS)], "ms", f"below {goal_ms}", digits=0)


def after_ctrl_c(work: Callable[[], object]) -> float:
    """The seconds from Ctrl-C until an endless call returns."""
    pressed = time.perf_counter() + 0.5
    threading.Timer(0.5, os.kill, (os.getpid(), signal.SIGINT)).start()
    with contextlib.suppress(KeyboardInterrupt):
        work()
    return time.perf_counter() - pressed


def interrupts() -> None:
    """Ctrl-C and the time limit for untrusted files."""
    header("from Ctrl-C until the call returns")
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it

    def run(protocol: el.protocols.Protocol, record: bool) -> object:
        return el.Cluster(protocol, seed=1, record=record).run(max_events=10**9)

    def sweep(nodes: int) -> object:
        crash = el.experiments.leader_crash()
        return el.sweep(el.Raft(nodes), experiment=crash, trials=5_000_000, progress=False)

    def replay(nodes: int, actions: list[Any]) -> object:
        recipe = el.Cluster(el.Raft(3), seed=1)._recipe()
        recipe["protocol"]["nodes"], recipe["config"]["actions"] = nodes, actions
        return el.Cluster._from_recipe({**recipe, "events": 10**9, "end_ns": 10**14})

    scenario = "cluster raft nodes=5\n" + "run for_ms=100000000\n" * 100
    cases: dict[str, tuple[Callable[[], object], int]] = {
        "a recorded run": (lambda: run(el.Raft(5), True), 500),
        "an unrecorded run": (lambda: run(el.Raft(5), False), 500),
        "a run of Bully with 1,500 nodes": (lambda: run(el.Bully(1500), False), 500),
        "a sweep with 5 nodes": (lambda: sweep(5), 100),
        "a sweep with 200 nodes": (lambda: sweep(200), 100),
        "a replay": (lambda: replay(5, []), 1000),
        "a scenario": (lambda: _core.run_scenario(scenario), 1000),
    }
    for name, (work, goal_ms) in cases.items():
        report(name, functools.partial(after_ctrl_c, work), goal_ms)

    header("until a replay with a limit of 50 ms is refused in the middle of an action")
    halves = range(1, 5001), range(5001, 10_001)

    def refuse(actions: list[Any]) -> None:
        with (
            mock.patch.object(untrusted, "REPLAY_S", 0.05),
            contextlib.suppress(untrusted.UntrustedFileError),
        ):
            untrusted.ReplayLimit(0).run(replay, 10_000, actions)

    for name, actions in {
        "a partition of 10,000 nodes": [el.actions.partition(*halves)],
        "set_link on 25 million links": [el.actions.set_link(el.Link(), *halves)],
        "30,000 timed actions": [el.actions.at(1, el.actions.heal())] * 30_000,
    }.items():
        report(name, functools.partial(seconds, functools.partial(refuse, actions)), 3000)


def plots() -> None:
    """The images that a notebook shows for a cluster and for its trace."""
    header("the output of a notebook cell")
    cluster = el.Cluster(
        el.Raft(5), seed=7, actions=[el.actions.at(400, el.actions.crash("leader"))]
    )
    cluster.run(until=800)
    cluster._repr_html_()  # the first plot also loads the fonts
    report("a cluster", functools.partial(seconds, cluster._repr_html_), 500)
    report("a trace", functools.partial(seconds, cluster.trace._repr_html_), 500)


def debugger() -> None:
    """Frames and replies while the user moves through a long run."""
    sys.path.insert(0, str(ROOT))
    from tests.browser.pages import Watched, chromium

    header("the debugger, with a run of 100,000 events")
    cluster = el.Cluster(el.Raft(5), seed=1)
    cluster.run(max_events=100_000)
    session = Session(cluster)
    with chromium() as browser, Watched(browser) as watched:
        watched.show(session)
        for name, target, goal in (
            ("a frame while the log scrolls", (".el-log", "scrollTop", "scrollHeight"), 100),
            ("a frame while the slider moves", (".el-slider", "value", "max"), 250),
        ):
            show(name, watched.page.evaluate(FRAMES, list(target)), "ms", f"below {goal}", digits=0)
    events = iter(range(90_000, 0, -15_000))

    def seek() -> object:
        return json.dumps(session.answer({"do": "seek", "event": next(events)}))

    report("the reply to a seek", functools.partial(seconds, seek), 200)


if __name__ == "__main__":
    surroundings()
    interrupts()
    plots()
    debugger()
