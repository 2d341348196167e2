"""The answers in the lesson plan are what students see in the stories."""

from __future__ import annotations

import re
from typing import Any

import pytest

import electionlab as el
from electionlab.classroom.stories import STORIES
from tests.support import ROOT

PLAN = " ".join((ROOT / "docs/teaching/lesson.md").read_text(encoding="utf-8").split())


def rows(story: str, kind: str) -> list[dict[str, Any]]:
    trace = STORIES[story]().trace
    return [row for row in map(trace._row, range(len(trace))) if row["kind"] == kind]


def test_the_stories_have_the_numbers_that_the_lesson_uses() -> None:
    titles = [story().title for story in STORIES.values()]
    handout = (ROOT / "docs/teaching/handout.md").read_text(encoding="utf-8")
    named = re.findall(r"^## Story (\d): (.*)", handout, re.M)
    assert len(named) == 4
    for number, title in named:
        assert titles[int(number) - 1] == title
        assert f"Story {number}, {title}" in PLAN


def test_the_answers_name_the_right_nodes() -> None:
    def leaders(story: str) -> list[int]:
        return [row[key] for row in rows(story, "leader") for key in ("node", "epoch")]

    first = next(row["node"] for row in rows("bully", "timer") if row["timer"] == "leader")
    assert f"Node {first} notices first, and node {leaders('bully')[-2]} becomes" in PLAN
    assert "Node {} leads term {}, and node {} leads term {}".format(*leaders("raft")) in PLAN
    tied = sorted(row["node"] for row in rows("split_vote", "timer")[:2])
    assert "Nodes {} and {} get two votes each".format(*tied) in PLAN
    assert "Node {} wins term {}".format(*leaders("split_vote")) in PLAN
    assert "Node {} leads term {} while node {} leads term {}".format(*leaders("partition")) in PLAN
    tokens = leaders("lease")[1::2]
    assert "token {}, but the resource has already seen token {}".format(*tokens) in PLAN


@pytest.mark.parametrize("wait_ms", [0, 13, 70, 400])
def test_the_experiments_work_whenever_a_student_clicks(wait_ms: int) -> None:
    bully = STORIES["bully"]().trace.replay()
    bully.run_for(wait_ms)
    bully.restart(5)
    bully.run_for(100)
    assert (bully.leader, bully.agreed) == (5, True)

    raft = STORIES["raft"]().trace.replay()
    for elects in (True, False):
        raft.run_for(wait_ms)
        raft.crash("leader")
        raft.run_for(1000)
        assert bool(raft.leader) == elects
    raft.restart(5)
    assert raft.run_until_leader(1000)


@pytest.mark.parametrize("nodes", [7, 8])
@pytest.mark.parametrize("down", [3, 4])
def test_seven_and_eight_servers_both_tolerate_only_three_crashes(nodes: int, down: int) -> None:
    cluster = el.Cluster(
        el.Raft(nodes), seed=1, actions=[el.actions.crash(n + 1) for n in range(down)]
    )
    assert bool(cluster.run_until_leader(3000)) == (down == 3)
