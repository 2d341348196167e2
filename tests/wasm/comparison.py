"""Compares a WebAssembly build of the engine with the golden hashes and the native engine."""

from __future__ import annotations

import functools
import json
import random
from typing import Any

import electionlab as el
from electionlab import _core
from electionlab.debugger import Session
from electionlab.debugger.bundle import module_body
from tests.python.protocols.golden import GOLDEN, golden_clusters

#: Defines `replies(bytes, json)`. It opens each run in a module, and sends it the run's requests.
DRIVER = (
    module_body("engine")
    + """
async function replies(bytes, json) {
    const engine = await Engine.start(await WebAssembly.compile(bytes));
    return JSON.stringify(JSON.parse(json).map(([header, requests]) =>
        [engine.open(header), ...requests.map((request) => engine.ask(request))]));
}
"""
)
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
    return next(cluster.trace._file_lines())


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

    def add_session(name: str, protocol: Any, requests: list[Any]) -> None:
        cluster = el.Cluster(protocol, seed=2**63 - 25)  # too large for a JavaScript number
        cluster.run(max_events=100)
        header, opened = (
            header_of(cluster),
            {"hash": cluster.trace.hash, "events": cluster.event_count},
        )
        cluster.seek(0)
        session = Session(cluster)
        replies = [session._core.answer(request) for request in requests]
        file = session.answer({"do": "export", "what": "trace"})["text"].splitlines()
        saved = [json.loads(file[0]), *file[1:-1]]
        found[name] = header, [*requests, {"do": "export"}], [opened, *replies, saved]

    for about in (*_core.catalog(), *_core.catalog_with_workload()):
        add_session(
            f"{about['name']}, session", el.protocols.make_protocol(about["name"], 4), REQUESTS
        )
    add_session("animation", el.Raft(3), [{"do": "deliver_all"}, {"do": "animation", "event": 2}])
    add_session("labels", el.RaftLog([2**62, 0, 2, 1]), REQUESTS)
    add_session("names", el.ZkRecipe(["é", "a b", "<c>"]), [{"do": "animation", "event": 2}])
    add_session("large Raft", el.Raft(70), [])
    # Hashes include numbers as text, and the module formats those with code of its own. An error
    # message shows that text.
    rng = random.Random(1)
    numbers = [rng.uniform(-1, 1) * 10.0**power for power in [*range(-9, 12), 21, 22, 300]]
    add_session("numbers", el.Raft(3), [{"do": [*numbers, 0.001, 0.0001, 5e-324, 1e22]}])
    add_session("round numbers", el.Raft(3), [{"do": "advance", "to_ms": -1}])
    return found


def requests_as_json() -> str:
    """The second argument of the driver's function."""
    return json.dumps([case[:2] for case in cases().values()])


def differences(printed: str) -> list[str]:
    """The cases in which the driver's result differs from a golden hash or the native engine."""
    wrong = []
    for (name, (_, _, expected)), replies in zip(cases().items(), json.loads(printed), strict=True):
        if "text" in replies[-1]:
            header, *rows = replies[-1]["text"].splitlines()
            replies[-1] = [json.loads(header), *rows]
        pairs = enumerate(zip(replies, expected, strict=True))
        wrong += [f"{name}, reply {i}: {str(a)[:200]}" for i, (a, b) in pairs if a != b][:1]
    return wrong
