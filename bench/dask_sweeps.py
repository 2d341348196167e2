"""Counts the tasks of a sweep on Dask, and measures what they cost the client and the scheduler.

    python bench/dask_sweeps.py

The scheduler and two workers are real processes on this machine. So the figures show the overhead
of many threads, but not what many cores would gain. Larger clusters are simulated.
"""

from __future__ import annotations

import contextlib
import heapq
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import Future
from typing import Any
from unittest import mock

import psutil

import electionlab as el
from electionlab.sweeps import chunks
from electionlab.sweeps.run import _Run

#: What a task costs Dask's scheduler, in seconds.
TASK_S = 1 / 250


def sweep(points: int = 10, trials: int = 10_000, **options: Any) -> el.sweeps.Sweep:
    """Sweeps Raft's timeout."""
    over = {"election_timeout_ms": [(150, 200 + 10 * k) for k in range(points)]}
    return el.sweep(
        el.Raft(5), over, trials=trials, metrics=["agreed_ms"], progress=False, **options
    )


def simulate(workers: int, *, points: int, trials: int, trial_s: float) -> tuple[int, float]:
    """Returns the tasks and the seconds of a sweep on a simulated cluster, which runs no trial.

    The sweep sizes its tasks as always. Sending and storing the results takes no time.
    """
    idle_at, now, scheduled_at, tasks = [0.0] * workers, 0.0, 0.0, 0
    running: list[tuple[float, int, Any, int]] = []

    class SimulatedPool:
        is_local = shares_memory = False
        busy = property(lambda self: len(running))

        def __init__(self, *_: Any) -> None:
            self.workers, self.slots = workers, 2 * workers

        def submit(self, tag: Any, *call: Any) -> None:
            nonlocal scheduled_at, tasks
            tasks, scheduled_at = tasks + 1, max(scheduled_at, now) + TASK_S
            count, limit_s = tag[-1], call[-1]
            done = min(count, int(limit_s / trial_s) + 1)
            end = max(idle_at[0], scheduled_at) + done * trial_s
            heapq.heapreplace(idle_at, end)
            heapq.heappush(running, (end, tasks, tag, done))

        def next(self, _: float) -> tuple[Any, Future[Any]]:
            nonlocal now
            now, _, tag, done = heapq.heappop(running)
            future: Future[Any] = Future()
            future.set_result(({"measured": range(done)}, done * trial_s))
            return tag, future

    point = el.sweep(el.Raft(5), trials=1).points[0]
    with mock.patch.object(chunks, "Pool", SimulatedPool):
        runner = chunks.Runner(None, 0, None, saving=False)
    states = [chunks.Progress(point, 0, trials) for _ in range(points)]
    _Run(runner, None, states, None, trials, 0).run(lambda: False, lambda *_: None)
    return tasks, now


@contextlib.contextmanager
def dask_cluster(threads: int) -> Iterator[tuple[Any, list[psutil.Popen]]]:
    """Yields a client, and the processes of the scheduler and of two workers."""
    from distributed import Client

    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        shared = "--scheduler-file dask.json --host 127.0.0.1 --dashboard-address 127.0.0.1:0"
        worker = f"worker --no-nanny --nthreads {threads // 2}"
        processes = []
        for command in ("scheduler --port 0", worker, worker):
            words = [sys.executable, "-m", "dask", *f"{command} {shared}".split()]
            process = psutil.Popen(words, cwd=folder, stderr=subprocess.DEVNULL)
            processes.append(stack.enter_context(process))
            stack.callback(process.kill)
        client = stack.enter_context(Client(scheduler_file=f"{folder}/dask.json"))
        client.wait_for_workers(2)
        yield client, processes


def main() -> None:
    """Prints the measured table, and then the simulated one."""
    sweep(trials=1)
    started = time.process_time()
    digest = sweep(threads=1).digest
    print(f"100,000 trials on one local thread: {time.process_time() - started:.2f} s of CPU time")
    print("threads    tasks   client  scheduler")
    for threads in (2, 16, 64, 256):
        with dask_cluster(threads) as (client, (scheduler, *_)):
            sweep(trials=1, executor=client)  # which imports the package everywhere
            with mock.patch.object(client, "submit", wraps=client.submit) as submit:
                started, before = time.process_time(), sum(scheduler.cpu_times()[:2])
                assert sweep(executor=client).digest == digest
                own_s, used_s = time.process_time() - started, sum(scheduler.cpu_times()[:2])
        print(f"{threads:7} {submit.call_count:8,} {own_s:6.2f} s {used_s - before:8.2f} s")
    print("1,000 simulated workers, and a scheduler with 250 tasks a second")
    for points, trials, trial_s in ((10, 10**4, 6e-6), (100, 6 * 10**6, 1e-3), (100, 6000, 1.0)):
        tasks, seconds = simulate(1000, points=points, trials=trials, trial_s=trial_s)
        busy = points * trials * trial_s / 1000 / seconds
        print(
            f"{points * trials:,} trials of {1000 * trial_s:g} ms: {tasks:,} tasks in "
            f"{seconds:.0f} s, and the workers are busy for {busy:.0%} of it"
        )


if __name__ == "__main__":
    main()
