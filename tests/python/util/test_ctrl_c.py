"""Ctrl-C raises KeyboardInterrupt from every long call, and `partial_result` has the rest."""

from __future__ import annotations

import asyncio
import ctypes
import os
import signal
import subprocess
import sys
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.checker import search
from electionlab.tools.test_raft.run import EXAMPLE
from tests.waiting import DEADLINE_S, ctrl_c_after, interrupted, wait_until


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


def steps_forever(cluster: el.Cluster) -> Any:
    signal.raise_signal(signal.SIGINT)
    while cluster.leader is None:
        cluster.step()


class Stuck(Endless):
    """A worker thread that runs its timer presses Ctrl-C, and then never returns."""

    def on_timer(self, ctx: Any, timer: str) -> None:
        signal.raise_signal(signal.SIGINT)
        while True:
            time.sleep(0.001)


@pytest.mark.parametrize(
    "call",
    [
        lambda _: el.sweep(Endless(3), experiment=el.experiments.custom(steps_forever), trials=1),
        lambda _: el.sweep(Stuck(3), experiment=el.experiments.cold_start(), trials=1),
        lambda own: el.sweep(
            Stuck(3), experiment=el.experiments.cold_start(), trials=1, executor=own
        ),
        lambda _: el.sweeps.tail(Stuck(3), 1000, experiment=el.experiments.cold_start(), threads=1),
    ],
)
def test_ctrl_c_ends_an_endless_loop_in_python(call: Any) -> None:
    before = set(threading.enumerate())
    with ThreadPoolExecutor(1) as executor:
        with pytest.raises(KeyboardInterrupt):
            call(executor)
        assert executor.submit(abs, -1).result(DEADLINE_S) == 1
    wait_until(lambda: set(threading.enumerate()) <= before, "the trials have ended")


@pytest.mark.needs("linux")
def test_one_ctrl_c_is_enough_while_a_trial_holds_the_interpreter() -> None:
    libc, interval = ctypes.PyDLL(None), sys.getswitchinterval()  # its calls keep the GIL

    def trial(_: el.Cluster) -> dict[str, int]:
        time.sleep(0.035)
        libc.kill(os.getpid(), int(signal.SIGINT))
        libc.usleep(50_000)
        if not noticed.acquire(timeout=DEADLINE_S):
            lost.set()
        return {}

    noticed, lost = threading.Semaphore(0), threading.Event()
    sys.setswitchinterval(1)  # makes the race certain
    try:
        for _ in range(3):
            with pytest.raises(KeyboardInterrupt):
                el.sweep(el.Raft(3), experiment=el.experiments.custom(trial), trials=1)
            noticed.release()
            assert not lost.is_set()
    finally:
        sys.setswitchinterval(interval)


FAR = {"bounds": el.checker.Bounds(seconds=1e4), "progress": False}
LONG_CALLS = {
    "sweep": lambda: el.sweep(
        el.Zab(5), experiment=el.experiments.schedule([], until="horizon", horizon_ms=1e9)
    ),
    "check": lambda: el.check(el.Raft(5), **FAR),
    "swarm": lambda: el.check(el.Raft(5), search="swarm", runs=10**4, threads=32, **FAR),
    "detectors": lambda: el.studies.detector_curve({"fixed": [100]}, observe_ms=1e9),
    "soak": lambda: el.studies.soak(el.Bully(5), faults=10**9, threads=2),
    "tail": lambda: el.sweeps.tail(el.Raft(3), 600, relative_error=1e-6),
    "rate": lambda: el.sweeps.spurious_elections(
        el.Lease(3),
        network=el.Network(loss_probability=0.01),
        relative_error=1e-6,
        max_trials=10**9,
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", LONG_CALLS)
@pytest.mark.parametrize("raised", [KeyboardInterrupt, SystemExit])
def test_a_long_call_passes_on_what_a_signal_handler_raises_and_ends_its_threads(
    name: str, raised: type[BaseException]
) -> None:
    def handler(*_: object) -> None:
        raise raised

    before = set(threading.enumerate())
    with ctrl_c_after(cpu_s=1.5), pytest.raises((KeyboardInterrupt, SystemExit)) as caught:  # noqa: PT012
        signal.signal(signal.SIGINT, handler)
        LONG_CALLS[name]()
    assert caught.type is raised
    wait_until(lambda: set(threading.enumerate()) <= before, "the threads have ended")


@pytest.mark.parametrize("handler", [signal.SIG_IGN, lambda *_: None])
def test_a_sweep_goes_on_if_the_program_ignores_ctrl_c(handler: Any) -> None:
    before = signal.signal(signal.SIGINT, handler)
    try:
        result = el.sweep(el.Ring(3), progress=lambda *_: signal.raise_signal(signal.SIGINT))
    finally:
        signal.signal(signal.SIGINT, before)
    assert result.trials == (1000,)


@pytest.mark.slow
@pytest.mark.needs("linux")
def test_threads_that_cannot_start_are_an_error() -> None:
    script = """
import resource, psutil, pytest, electionlab as el
el.check(el.Raft(1))
resource.setrlimit(resource.RLIMIT_AS, (psutil.Process().memory_info().vms + 200_000_000,) * 2)
with pytest.raises(ValueError, match="threads=200"):
    el.check(el.Raft(2), threads=200, bounds=el.checker.Bounds(seconds=1))
el.check(el.Raft(1), threads=1)
"""
    subprocess.run([sys.executable, "-c", script], check=True, timeout=DEADLINE_S)


def test_one_ctrl_c_ends_a_sweep_that_blocks_an_event_loop() -> None:
    def press(*_: int) -> None:
        presses.append(signal.raise_signal(signal.SIGINT))

    async def main() -> None:
        interrupted(el.sweep, el.Raft(3), progress=press)

    presses: list[None] = []
    asyncio.run(main())
    assert len(presses) == 1


@pytest.mark.slow
@pytest.mark.needs("linux")
def test_one_ctrl_c_ends_the_queued_jobs_of_a_process_pool(tmp_path: Path) -> None:
    script = """
import concurrent.futures, multiprocessing, os, signal, time, electionlab as el
def trial(cluster):
    if not os.path.exists("pressed"):
        os.mkdir("pressed")
        time.sleep(0.5)
        os.killpg(0, signal.SIGINT)
    time.sleep(200)
with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
    el.sweep(el.Raft(3), experiment=el.experiments.custom(trial), executor=pool)
"""
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=tmp_path, start_new_session=True, timeout=DEADLINE_S
    )
    assert done.returncode == -signal.SIGINT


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


def test_an_interrupted_study_of_detectors_keeps_only_finished_rows(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("electionlab.sweeps.chunks.MAX_TRIALS", 20)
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
