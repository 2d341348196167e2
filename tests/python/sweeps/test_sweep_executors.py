"""Sweeps on other executors: threads, processes, loky, and Dask with late and killed workers."""

from __future__ import annotations

import contextlib
import multiprocessing
import re
import sys
import threading
from concurrent.futures import Executor, Future, ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import mock

import psutil
import pytest

import electionlab as el
from bench.dask_sweeps import simulate
from electionlab.sweeps import chunks
from tests.support import ROOT
from tests.waiting import DEADLINE_S, wait_until

SWEEP: dict[str, Any] = {
    "over": {"election_timeout_ms": [(150, 155), (150, 300)], "nodes": [3, 5]},
    "experiment": el.experiments.leader_crash(),
    "trials": 3000,
    "seed": 4,
}


def run(**options: Any) -> el.sweeps.Sweep:
    return el.sweep(el.Raft(nodes=5), **{**SWEEP, **options})


def count_events(cluster: el.Cluster, until_ms: float) -> dict[str, float]:
    cluster.run(until=until_ms)
    return {"events": cluster.event_count}


class ReversingExecutor(Executor):
    """An executor that collects tasks and runs them in reverse order. Some tasks can fail."""

    def __init__(self, fails: bool) -> None:
        self.fails = fails
        self.waiting: list[tuple[Future[Any], Any, Any]] = []

    def submit(self, function: Any, /, *args: Any, **options: Any) -> Future[Any]:
        future: Future[Any] = Future()
        self.waiting.append((future, function, args))
        if len(self.waiting) > 3:
            while self.waiting:
                asked, work, given = self.waiting.pop()
                if self.fails:
                    asked.set_exception(OSError("the worker is gone"))
                else:
                    asked.set_result(work(*given))
        return future


def test_any_order_of_chunks_gives_the_same_result(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("electionlab.sweeps.chunks.MAX_TRIALS", 1)
    late = ReversingExecutor(fails=False)
    late._max_workers = 2  # type: ignore[attr-defined]
    assert run(executor=late, trials=64).digest == run(trials=64).digest


def test_a_workers_exception_ends_the_sweep_and_keeps_the_journal(tmp_path: Path) -> None:
    path = tmp_path / "run.journal"
    run(save=path, trials=20)
    late = ReversingExecutor(fails=True)
    late._max_workers = 2  # type: ignore[attr-defined]
    with pytest.raises(OSError, match="the worker is gone"):
        run(executor=late, save=path, resume=True)
    assert run(save=path, resume=True).digest == run().digest


@pytest.mark.parametrize("workers", [2, 16, 64, 256, 1000])
def test_a_short_sweep_needs_about_one_task_per_worker(workers: int) -> None:
    tasks, _ = simulate(workers, points=10, trials=10_000, trial_s=6e-6)
    assert tasks <= 1.1 * workers + 12


@pytest.mark.slow
@pytest.mark.parametrize("trial_s", [6e-6, 1e-3, 1.0])
def test_a_scheduler_with_250_tasks_a_second_feeds_1000_workers(trial_s: float) -> None:
    trials = round(6000 / trial_s)  # ten minutes for each worker
    tasks, seconds = simulate(1000, points=100, trials=trials, trial_s=trial_s)
    assert tasks / 600 < 250
    assert seconds < 660


def test_a_few_slow_trials_use_all_threads() -> None:
    all_running = threading.Barrier(4, timeout=DEADLINE_S)
    slow = el.experiments.custom(lambda cluster: {"place": all_running.wait()})
    assert sorted(run(over=(), experiment=slow, trials=4, threads=4)["place"]) == [0, 1, 2, 3]
    assert simulate(16, points=1, trials=16, trial_s=60)[1] < 61


@pytest.mark.parametrize(
    "experiment",
    [
        el.experiments.cold_start(until="horizon", horizon_ms=600_000),
        el.experiments.custom(count_events, until_ms=300),
        el.experiments.watch(),
    ],
    ids=lambda experiment: experiment.kind,
)
def test_a_batch_that_is_out_of_time_returns_its_first_trials(experiment: Any) -> None:
    first = el.sweep(el.HeartbeatElection(2), experiment=experiment, trials=1)
    point = first.points[0]
    assert point.work is not None
    columns, _ = chunks.run_chunk(point.work, point.seed, 0, 100_000, None, limit_s=0)
    assert 1 <= chunks.size_of(columns) < 100_000
    assert all(column.base is None for column in columns.values())


def test_batches_that_stop_early_change_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    custom = el.experiments.custom(count_events, until_ms=300)
    whole = run(experiment=custom, trials=30)
    for name, seconds in (("SHORT_S", 1e-9), ("FAST_TRIAL_S", 1e-12), ("BATCHES_PER_S", 1e12)):
        monkeypatch.setattr(chunks, name, seconds)
    assert run(experiment=custom, trials=30, threads=7).digest == whole.digest


@pytest.mark.slow
def test_processes_give_the_same_result() -> None:
    context = multiprocessing.get_context("spawn")
    custom = el.experiments.custom(count_events, until_ms=300)
    with ProcessPoolExecutor(2, mp_context=context) as pool:
        assert run(executor=pool).digest == run().digest
        far = run(executor=pool, experiment=custom, trials=5)
    assert far.digest == run(experiment=custom, trials=5).digest


def test_many_small_sweeps_at_once_end_with_the_same_result() -> None:
    """Without the workaround in system.cpp, threads that end together deadlock under MinGW."""

    def small_sweep(threads: int) -> str:
        return el.sweep(el.ZkRecipe(nodes=3), trials=2, seed=4, threads=threads).digest

    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(small_sweep, [1, 2] * 100)) == {small_sweep(1)}


def test_threads_of_an_executor_give_the_same_result() -> None:
    with ThreadPoolExecutor(2) as pool:
        assert run(executor=pool).digest == run().digest


@pytest.mark.slow
def test_a_result_that_dask_loses_with_its_worker_is_computed_again() -> None:
    lost: Future[Any] = Future()
    lost.set_exception(ValueError("not enough values to unpack"))  # as Dask's executor reports it
    with ThreadPoolExecutor(1) as pool:
        first = [lost]
        client = mock.Mock(nthreads=lambda: {"worker": 1})
        client.get_executor().submit = lambda *call: first.pop() if first else pool.submit(*call)
        assert run(executor=client, trials=9).digest == run(trials=9).digest


@pytest.mark.slow
def test_loky_gives_the_same_result() -> None:
    from loky import get_reusable_executor

    pool = get_reusable_executor(max_workers=2)
    try:
        assert run(executor=pool).digest == run().digest
        custom = el.experiments.custom(count_events, until_ms=300)
        far = run(executor=pool, experiment=custom, trials=5)
        assert far.digest == run(experiment=custom, trials=5).digest
    finally:
        pool.shutdown()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_the_guides_dask_workers_may_join_late_and_die(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    import dask.config
    from distributed import Client

    guide = (ROOT / "docs/guides/research.md").read_text(encoding="utf-8")
    blocks = re.findall(r"```\w+\n(.*?)```", guide.split("## Run a long sweep")[1], re.DOTALL)
    local, _, commands, remote = blocks[:4]
    scheduler, worker = commands.splitlines()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DASK_TEMPORARY_DIRECTORY", str(tmp_path))
    monkeypatch.setattr("electionlab._util.pool.RECOUNT_S", 0)
    monkeypatch.setattr("electionlab.sweeps.chunks.MAX_TRIALS", 300)
    with contextlib.ExitStack() as stack:

        def start(command: str) -> psutil.Popen:
            process = stack.enter_context(psutil.Popen([sys.executable, "-m", *command.split()]))
            stack.callback(kill, process)
            return process

        def kill(process: psutil.Popen) -> None:
            with contextlib.suppress(psutil.NoSuchProcess):
                for each in (process, *process.children(recursive=True)):
                    with contextlib.suppress(psutil.NoSuchProcess):
                        each.kill()

        start(scheduler)
        wait_until(Path("dask.json").exists, "the scheduler listens")
        stack.enter_context(dask.config.set({"distributed.comm.timeouts.connect": DEADLINE_S}))
        client = stack.enter_context(Client(scheduler_file="dask.json"))
        workers: list[psutil.Popen] = []
        submit = mock.Mock(wraps=client.submit)
        monkeypatch.setattr(client, "submit", submit)
        submitted: list[int] = []
        statuses: list[str] = []
        monkeypatch.setattr("electionlab._util.progress.show_status", statuses.append)

        def join_and_die(done: int, planned: int) -> None:
            submitted.append(submit.call_count)
            if not workers:
                workers.extend(start(worker) for _ in range(2))
                client.wait_for_workers(4, DEADLINE_S)
            elif done > planned // 8:
                kill(workers[0])

        far = run(executor=client, progress=join_and_die, save="run.journal")
        assert submitted[:2] == [2, 8]  # two batches for each thread
        assert (bool(statuses[0]), statuses[-1]) == (True, "")  # The bar said why it waited.
        assert run(executor=client.get_executor(), trials=20).digest == run(trials=20).digest
        exec(local + remote, {"el": el})
    near = run()
    assert far.digest == near.digest
    far.to_parquet("far.parquet")
    near.to_parquet("near.parquet")
    assert Path("far.parquet").read_bytes() == Path("near.parquet").read_bytes()
