"""Long work shows its progress automatically, and a search stops before memory runs out."""

from __future__ import annotations

import contextlib
import math
import re
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import electionlab as el
from electionlab._util import progress


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(progress, "BAR_DELAY_S", 0)


LONG: dict[str, Any] = {
    "sweep": lambda **how: el.sweep(el.Raft(3), trials=100, threads=1, **how),
    "check": lambda **how: el.check(
        el.Raft(3), bounds=el.checker.Bounds(states=20_000), threads=1, **how
    ),
    "check_eventually": lambda **how: el.checker.check_eventually(
        el.Raft(3), lambda state: False, bounds=el.checker.Bounds(states=20_000), **how
    ),
    "compare": lambda **how: el.compare("bully", runs=5, trials=20, hours=1, threads=1, **how),
}


@pytest.mark.parametrize("name", LONG)
def test_long_work_shows_progress(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    LONG[name]()
    assert re.search(r"\[\d\d:\d\d", capsys.readouterr().err)  # the elapsed time
    LONG[name](progress=False)
    assert capsys.readouterr().err == "", "unless progress is switched off"


def save_three_frames(path: Path) -> bytes:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run_until_leader()
    cluster.trace.animate(path, seconds=0.3)
    return path.read_bytes()


@pytest.mark.slow
def test_a_gif_counts_its_frames_and_is_the_same_without_stderr(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with_bar = save_three_frames(tmp_path / "a.gif")
    assert "1/3" in capsys.readouterr().err
    for stderr in (None, SimpleNamespace(write=len, flush=lambda: None)):
        with contextlib.redirect_stderr(stderr):
            assert save_three_frames(tmp_path / "b.gif") == with_bar


@pytest.mark.parametrize("wanted", [None, True])
@pytest.mark.parametrize("name", LONG)
def test_long_work_needs_no_stderr(
    name: str, wanted: bool | None, capsys: pytest.CaptureFixture[str]
) -> None:
    with contextlib.redirect_stderr(None):
        LONG[name](progress=wanted)
    assert capsys.readouterr().out == ""


def test_short_work_is_silent(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(progress, "BAR_DELAY_S", math.inf)
    el.sweep(el.Raft(3), trials=10)
    el.check(el.Raft(3), bounds=el.checker.Bounds(depth=3))
    assert capsys.readouterr().err == ""


def test_nested_work_has_no_bar_of_its_own(capsys: pytest.CaptureFixture[str]) -> None:
    reports: list[tuple[int, int]] = []
    with progress.count_progress(
        lambda done, planned: reports.append((done, planned)), "part"
    ) as outer:
        LONG["sweep"]()
        outer(1, 2)
    assert reports == [(1, 2)]
    assert capsys.readouterr().err == ""


def test_an_unbounded_search_stops_before_memory_runs_out() -> None:
    assert el.checker.Bounds().memory_bytes == 1_000_000_000
    assert el.checker.Bounds(memory_bytes=None).memory_bytes is None
    small = el.checker.Bounds(memory_bytes=3_000_000)
    found = el.check(el.Raft(3), bounds=small)
    assert found.bounds_hit == ["memory"]
    assert found.peak_bytes < 50_000_000
    eventual = el.checker.check_eventually(el.Raft(3), lambda state: False, bounds=small)
    assert "memory" in eventual.bounds_hit or eventual.violated
