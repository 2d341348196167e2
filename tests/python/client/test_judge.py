"""The judge of the election client's promises, on histories that are written by hand."""

from __future__ import annotations

import ast
from pathlib import Path

import pytest

from bench.servers.client_faults import judge as module
from bench.servers.client_faults.judge import judge


def history() -> dict[str, dict]:
    """a leads and writes, and an outsider deletes its key. b leads and resigns."""

    def at(t: float, kind: str, **fields: object) -> dict:
        return {"t": t, "kind": kind, **fields}

    return {
        "begin": at(0, "begin", ttl_s=40),
        "a runs": at(1, "campaign", who="a"),
        "a joins": at(1.1, "created", who="a", revision=1, key="/a", lease=10),
        "a leads": at(1.2, "elected", who="a", token=1, stale=False),
        "b runs": at(2, "campaign", who="b"),
        "b joins": at(2.1, "created", who="b", revision=2, key="/b", lease=20),
        "write": at(3, "written", revision=3, value="a 1 0"),
        "reply": at(3.1, "acknowledged", who="a", value="a 1 0"),
        "fault": at(4, "fault", until=4.1, who="a", effect="removal", token=1),
        "a is out": at(4.1, "deleted", who="a", revision=4, token=1),
        "a knows": at(4.2, "lost", who="a", token=1, believed_s=4.15, why="deleted"),
        "a's lease": at(4.3, "lease_ended", lease=10),
        "b leads": at(4.3, "elected", who="b", token=2, stale=False),
        "b closes": at(20, "close", who="b"),
        "b knows": at(20.1, "lost", who="b", token=2, believed_s=20, why="resigned"),
        "b is out": at(20.2, "deleted", who="b", revision=6, token=2),
        "b's lease": at(20.2, "lease_ended", lease=20),
        "b closed": at(20.3, "closed", who="b", threads=[]),
        "end": at(30, "end"),
    }


def broken(changes: dict[str, dict], *more: dict) -> set[int]:
    events = [{**event, **changes.get(name, {})} for name, event in history().items()]
    return {promise for promise, _ in judge([*events, *more]).broken}


def test_a_history_passes_only_if_it_tests_every_promise() -> None:
    events = list(history().values())
    assert judge(events).passed
    for part in ([], events[:1], events[:8]):
        assert not judge(part).broken
        assert not judge(part).passed


@pytest.mark.parametrize(
    ("promise", "changes"),
    [
        (1, {"write": {"revision": 5}}),
        (1, {"write": {"value": "b 2 0"}, "reply": {"value": "b 2 0"}}),
        (1, {"write": {"kind": "nothing"}}),
        (1, {"b leads": {"t": 1.15}}),
        (1, {"a is out": {"revision": 7}}),
        (2, {"b knows": {"t": 20.25, "believed_s": 20.21}}),
        (3, {"a knows": {"t": 8}}),
        (4, {"b leads": {"t": 8}}),
        (4, {"b leads": {"kind": "nothing"}}),
        (5, {"b closed": {"threads": ["watch"]}}),
        (5, {"b closed": {"kind": "nothing"}}),
        (5, {"b's lease": {"t": 25}}),
        (5, {"b's lease": {"kind": "nothing"}}),
    ],
)
def test_each_violation_is_blamed_on_its_promise(promise: int, changes: dict) -> None:
    assert broken(changes) == {promise}


def test_a_stall_excuses_only_as_much_time_as_it_lasted() -> None:
    late = {"a knows": {"t": 9}, "b leads": {"t": 9}}
    assert broken(late, {"t": 5, "kind": "stall", "until": 8}) == set()
    assert broken(late, {"t": 5, "kind": "stall", "until": 6}) == {3, 4}


def test_a_pause_excuses_only_the_paused() -> None:
    late = {"b knows": {"t": 21, "believed_s": 20.9}}
    pause = {"t": 20.05, "kind": "fault", "until": 20.95, "effect": "pause"}
    assert broken(late, {**pause, "who": "b"}) == set()
    assert broken(late, {**pause, "who": "a"}) == {2}
    late["b knows"]["runs_on"] = True
    assert broken(late, {**pause, "who": "b"}) == {2}


def test_a_thawed_server_excuses_only_the_keys_that_go_at_once() -> None:
    late = {"b knows": {"t": 21, "believed_s": 20.9}}
    freeze = {"t": 10, "kind": "fault", "until": 11, "who": None, "effect": "servers"}
    assert broken(late, {**freeze, "revokes_s": 20.1}) == set()
    assert broken(late, {**freeze, "revokes_s": 18}) == {2}


def test_an_outage_excuses_nothing_that_was_overdue_before_it() -> None:
    late = {"b's lease": {"t": 29}}
    outage = {"kind": "fault", "until": 28, "who": None, "effect": "servers"}
    assert broken(late, {**outage, "t": 21}) == set()
    assert broken(late, {**outage, "t": 25}) == {5}


def test_the_judge_imports_nothing_of_ours() -> None:
    nodes = list(ast.walk(ast.parse(Path(module.__file__).read_text(encoding="utf-8"))))
    names = [node.module for node in nodes if isinstance(node, ast.ImportFrom)]
    names += [name.name for node in nodes if isinstance(node, ast.Import) for name in node.names]
    assert not {name.partition(".")[0] for name in names} & {"electionlab", "tests"}
