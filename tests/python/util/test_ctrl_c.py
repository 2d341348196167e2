"""Ctrl-C raises KeyboardInterrupt from every long call, and `partial_result` has the rest."""

from __future__ import annotations

import signal
import threading
import weakref
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.checker import search
from electionlab.tools.test_raft.run import EXAMPLE
from tests.waiting import ctrl_c_after, interrupted, wait_until


def press_at(count: int) -> Any:
    def progress(finished: int, _: int) -> None:
        if finished >= count:
            raise KeyboardInterrupt

    return progress


def test_ctrl_c_hides_the_error_of_a_worker_that_it_has_ended() -> None:
    def press(*_: int) -> None:
        signal.raise_signal(signal.SIGINT)
        raise OSError("the worker is gone")

    with pytest.raises(KeyboardInterrupt) as caught:
        el.sweep(el.Raft(3), progress=press)
    assert caught.type is KeyboardInterrupt  # only then does Python die of the signal


def test_an_earlier_result_is_not_taken_for_that_of_a_later_ctrl_c() -> None:
    earlier = interrupted(el.sweep, el.Raft(3), progress=press_at(1))
    try:
        raise KeyboardInterrupt
    except KeyboardInterrupt:
        assert el.partial_result() is None
    assert el.partial_result() is earlier


def test_resuming_releases_the_partial_result_although_its_traceback_lives(tmp_path: Path) -> None:
    with pytest.raises(KeyboardInterrupt) as caught:
        el.sweep(el.Raft(3), save=tmp_path / "journal", progress=press_at(100))
    column = weakref.ref(el.partial_result()._chunks[0][0][1]["messages"])
    el.sweep(el.Raft(3), save=tmp_path / "journal", resume=True)
    assert caught.tb
    assert column() is None


class Endless(el.UserProtocol):
    timers = ("tick",)

    def view(self, ctx: Any) -> Any:
        return "follower", None, 0

    def on_start(self, ctx: Any) -> None:
        ctx.set_timer("tick", 0.1)

    def on_timer(self, ctx: Any, timer: str) -> None:
        self.on_start(ctx)


def test_ctrl_c_aborts_a_trial_that_would_take_hours() -> None:
    before = set(threading.enumerate())
    for experiment in (
        el.experiments.cold_start(horizon_ms=1e9),
        el.experiments.custom(lambda cluster: cluster.run(1e9, max_events=10**12)),
    ):
        with ctrl_c_after(cpu_s=0.15), pytest.raises(KeyboardInterrupt):
            el.sweep(Endless(3), experiment=experiment, progress=False)
    wait_until(lambda: set(threading.enumerate()) <= before, "the trials have ended")


def test_a_signal_that_loses_one_search_keeps_the_earlier_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    explore, reports = search._explore_states, []

    def lose_the_second(*args: Any, **kwargs: Any) -> Any:
        if reports:
            raise KeyboardInterrupt
        reports.append(explore(*args, **kwargs))
        return reports[0]

    monkeypatch.setattr(search, "_explore_states", lose_the_second)
    found = interrupted(el.check, el.Raft(2))
    assert found.interrupted
    assert found.states > 0


def test_an_interrupted_tail_is_a_lower_bound() -> None:
    how: dict[str, Any] = {"particles": 100, "relative_error": 1e-3, "progress": press_at(17)}
    found = interrupted(el.sweeps.tail, el.Raft(3), 600, **how)
    assert (found.repetitions, found.at_least) == (16, True)


def test_an_interrupted_study_of_detectors_keeps_only_finished_rows() -> None:
    how: dict[str, Any] = {"trials": 100, "observe_ms": 1000, "threads": 1}
    study = el.studies.detector_curve
    found = interrupted(study, {"fixed": [100, 200]}, progress=press_at(101), **how)
    assert found.equals(study({"fixed": [100]}, **how))


def test_an_interrupted_soak_keeps_its_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("electionlab.studies.soak_testing.run.MAX_BATCH", 1)
    assert interrupted(el.studies.soak, el.Raft(3), faults=10**6, progress=press_at(1)).runs


@pytest.mark.needs("posix")
def test_an_interrupted_test_of_a_raft_does_not_pass() -> None:
    found = interrupted(el.test_raft, EXAMPLE, progress=press_at(0))
    assert (found.verdict, found.complete) == ("unknown", False)
