"""The notebooks as a student gets them: `electionlab course`, and the sliders in them."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.classroom import pages
from tests.support import ROOT

NAMES = sorted(path.name for path in ROOT.glob("notebooks/*.ipynb"))


def test_a_students_copy_has_no_result() -> None:
    assert [path.name for path in pages.notebooks()] == NAMES
    for path in pages.notebooks():
        cells = json.loads(pages.student_copy(path))["cells"]
        assert all("widget" in cell["metadata"]["tags"] for cell in cells if cell.get("outputs"))


@pytest.mark.parametrize(
    ("target", "expected"),
    [
        ("06_zookeeper.ipynb", "[this](06_zookeeper.ipynb)"),
        ("https://raft.github.io", "[this](https://raft.github.io)"),
        ("../docs/protocols/raft.md#options", "this (`docs/protocols/raft.md` "),
        ("../bench/run.py", "this (`bench/run.py` "),
        ("../docs/guides/installation.md", "this (`installation.html` "),
    ],
)
def test_a_students_copy_names_the_files_that_jupyter_cannot_open(
    target: str, expected: str, tmp_path: Path
) -> None:
    cell, path = {"cell_type": "markdown", "source": [f"[this]({target})"]}, tmp_path / "a.ipynb"
    path.write_text(json.dumps({"cells": [cell]}), encoding="utf-8")
    assert json.loads(pages.student_copy(path))["cells"][0]["source"][0].startswith(expected)


@pytest.mark.slow
def test_the_command_keeps_a_students_work_and_says_so(tmp_path: Path) -> None:
    from tests.python.cli.helpers import call, refused

    assert "kept" not in call("course", str(tmp_path)).stdout
    mine, lesson = tmp_path / "students/notebooks" / NAMES[4], tmp_path / "lesson.html"
    lost, added = mine.with_name(NAMES[5]), tmp_path / "students/week3.html"
    for path in (mine, lesson, added):
        path.write_text("my work", encoding="utf-8")
    lost.unlink()
    said = call("course", str(tmp_path)).stdout
    assert re.findall(r"kept your (.*?), ", said) == [str(lesson), str(mine)]
    assert {path.read_text(encoding="utf-8") for path in (mine, lesson, added)} == {"my work"}
    assert lost.exists()
    assert str(mine) in refused("course", str(mine))


def elect(nodes: int = 3) -> tuple[str, Any]:
    cluster = el.Cluster(el.Bully(nodes), seed=1)
    cluster.run_until_leader(agreed=True)
    return f"<{cluster.leader}> wins", cluster


@pytest.mark.slow
def test_a_slider_repeats_the_experiment_and_shows_an_error_in_place_of_an_old_result() -> None:
    widget: Any = el.classroom.sliders(elect, nodes=range(6))
    assert widget.first == [3]
    replies: list[dict[str, Any]] = []
    widget.send = replies.append
    for position in (5, 0):
        widget._handle_custom_msg({"positions": [position]}, [])
    run = json.loads(replies[0]["text"])
    assert (run["sentence"], run["about"]["members"]) == ("<5> wins", 5)
    assert "nodes=0" in replies[1]["error"]


@pytest.mark.slow
def test_sliders_send_every_event_of_a_long_run_and_refuse_what_they_cannot_draw() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1)
    cluster.run(until=20_000)
    parts = el.classroom.sliders(lambda: ("", cluster.trace)).run([])["parts"]
    assert len(parts) > 1
    assert sum(len(part["states"]) - 1 for part in parts) == cluster.event_count
    cluster.run(until=300_000)
    with pytest.raises(ValueError, match="at most 20,000"):
        el.classroom.sliders(lambda: ("", cluster))
    with pytest.raises(ValueError, match="must return"):
        el.classroom.sliders(lambda: cluster)
    with pytest.raises(ValueError, match="messages='Elect'"):
        el.classroom.sliders(elect, ["Elect"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("values", "message"),
    [({"node": [3]}, r"node: .*\(nodes\)"), ({"nodes": []}, "at least one"), ({"nodes": [4]}, "3")],
)
def test_sliders_refuse_values_that_do_not_fit(values: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        el.classroom.sliders(elect, **values)
