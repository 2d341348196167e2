"""Runs jobs where the arguments ``executor`` and ``threads`` of a long call say."""

from __future__ import annotations

import contextlib
import ctypes
import math
import multiprocessing
import os
import pickle
import platform
import queue
import signal
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import (
    BrokenExecutor,
    CancelledError,
    Executor,
    Future,
    ThreadPoolExecutor,
    wait,
)
from typing import Any, Generic, TypeVar

from electionlab import _core
from electionlab._util import progress, system
from electionlab._util.validation import add_note

Tag = TypeVar("Tag")

#: How many times a job is retried after its Dask worker has died.
MAX_RETRIES = 8
#: How often a Dask scheduler is asked for its workers, in seconds.
RECOUNT_S = 0.25
#: The longest single wait for a job, in seconds. On Windows, Ctrl-C does not end a wait.
POLL_S = 0.01
#: How long a job may go on after its pool was closed, in seconds.
GRACE_S = 0.5

#: What helps if a worker has older or newer code than the process that sends it a job.
RESTART_ADVICE = (
    "Give all machines the same files, and start new workers. If you edited a module after this "
    "process imported it, restart this process too"
)

#: In a worker process, the pools of which Ctrl-C has ended a job.
_interrupted_pools: set[uuid.UUID] = set()
#: The calls that are in flight on Dask, by the ids of their pool and of the process that owns it.
_dask_calls: dict[tuple[uuid.UUID, int], dict[uuid.UUID, tuple[Any, ...]]] = {}


def _run_in_process(pool: uuid.UUID, function: Callable[..., Any], *args: Any) -> Any:
    """Skips a pool's jobs after Ctrl-C, because those in a worker's queue cannot be cancelled."""
    if pool in _interrupted_pools:
        raise KeyboardInterrupt
    # A worker that was forked during a sweep has its deferred Ctrl-C. That protects the worker
    # between two jobs, but a job must end.
    handler = signal.getsignal(signal.SIGINT)
    is_deferred = (
        getattr(handler, "__module__", None) == progress.__name__
        and multiprocessing.parent_process() is not None
        and threading.current_thread() is threading.main_thread()
    )
    try:
        if is_deferred:
            signal.signal(signal.SIGINT, signal.default_int_handler)
        return function(*args)
    except KeyboardInterrupt:
        _interrupted_pools.add(pool)
        raise
    finally:
        if is_deferred:
            signal.signal(signal.SIGINT, handler)


def _run_pickled(job: uuid.UUID, pool: uuid.UUID, call: bytes) -> Any:
    # In the process that defined a class, cloudpickle would replace its methods with copies that
    # have their own globals. So a worker that is a thread of that process takes the original call.
    originals = _dask_calls.get((pool, os.getpid()))
    if originals is not None and job not in originals:
        return None  # The pool was closed.
    try:
        function, *args = pickle.loads(call) if originals is None else originals[job]
    except (ImportError, AttributeError) as error:
        raise ValueError(
            f"executor: a worker on {platform.node()} cannot load your code ({error}). Your "
            "modules must be installed there, or lie on its PYTHONPATH, and a function with "
            f"functools.cache must be in such a module. {RESTART_ADVICE}"
        ) from error
    return function(*args)


class Pool(Generic[Tag]):
    """Local threads or the caller's executor, with the jobs that are in flight there.

    Submit jobs while `busy` is below `slots`, collect them with `next`, and always call `close`.

    Args:
        executor: Any ``concurrent.futures.Executor``, a Dask ``Client``, or None for local threads.
        threads: The number of local threads, or 0 for one per core.

    Attributes:
        is_local: Whether jobs run on the pool's own threads. Otherwise they must be picklable.
        shares_memory: Whether they run in this process, so that a flag can stop them.
        is_dask: Whether they run on a Dask cluster.
        stopping: Is set by `stop`. A local job should watch it, because Python waits for its
            threads before it exits.

    Raises:
        ValueError: ``executor`` is none of these.
    """

    def __init__(self, executor: Any, threads: int) -> None:
        if executor is not None and not callable(getattr(executor, "submit", None)):
            raise ValueError(
                f"executor={executor!r}: must be a concurrent.futures.Executor, a "
                "distributed.Client, or None for threads"
            )
        self.is_local = executor is None
        self.shares_memory = self.is_local or isinstance(executor, ThreadPoolExecutor)
        self.is_dask = hasattr(executor, "get_executor") and hasattr(executor, "nthreads")
        self.stopping = threading.Event()
        self._id = uuid.uuid4()
        self._originals = None
        if self.is_dask or type(executor).__name__ == "ClientExecutor":  # `Client.get_executor()`
            self._originals = _dask_calls.setdefault((self._id, os.getpid()), {})
        self._is_closed = False
        self._working_threads: set[int] = set()
        self._threads_lock = threading.Lock()
        # Before Python 3.13, a SimpleQueue may ignore its timeout after a signal, and wait forever.
        self._finished: queue.Queue[Future[Any]] = queue.Queue()
        self._in_flight: dict[Future[Any], tuple[Tag, tuple[Any, ...], int]] = {}
        self._executor: Executor = executor
        if self.is_local:
            self._workers = system.usable_threads(threads)
            # The threads run in parallel, because the engine releases the GIL.
            self._executor = ThreadPoolExecutor(self._workers, "sweep")
        elif self.is_dask:
            self._client, self._counted_at = executor, -math.inf
            self._executor = executor.get_executor(pure=False)
        else:
            self._workers = getattr(executor, "_max_workers", None) or system.usable_threads()

    def _count_dask_workers(self) -> None:
        if self.is_dask and time.monotonic() >= self._counted_at + RECOUNT_S:
            self._workers = sum(self._client.nthreads().values())
            self._counted_at = time.monotonic()
            progress.show_status("" if self._workers else "waiting for a Dask worker")

    @property
    def workers(self) -> int:
        """How many jobs can run at once. It is at least 1, even while a cluster has no worker."""
        self._count_dask_workers()
        # An adaptive cluster starts its first worker only when a job is waiting.
        return max(1, self._workers)

    @property
    def slots(self) -> int:
        """How many jobs in flight keep the present workers busy."""
        # A remote worker runs its second job while the result of its first is in flight.
        return self.workers if self.is_local else 2 * self.workers

    @property
    def busy(self) -> int:
        """The number of jobs that were submitted and are not yet collected."""
        return len(self._in_flight)

    def submit(self, tag: Tag, function: Callable[..., Any], *args: Any) -> None:
        """Submits ``function(*args)``. The tag stays in this process, and `next` returns it."""
        call = (function, *args)
        if self.shares_memory:
            call = (self._run_until_closed, *call)
        elif self._originals is not None:
            import cloudpickle  # which comes with Dask

            job = uuid.uuid4()
            self._originals[job] = call
            # Dask would unpickle the job in its scheduler too, which then needs the user's modules.
            call = (_run_pickled, job, self._id, cloudpickle.dumps(call))
        else:
            call = (_run_in_process, self._id, *call)
        self._submit(tag, call, 0)

    def map(
        self: Pool[object],
        function: Callable[..., Any],
        *columns: Iterable[Any],
        while_waiting: Callable[[int], object] = lambda _: None,
    ) -> Iterator[Any]:
        """Acts as the built-in ``map``. ``while_waiting`` gets the number of results so far."""
        rows = {object(): row for row in zip(*columns, strict=True)}
        for tag, row in rows.items():
            self.submit(tag, function, *row)
        ended: dict[object, Future[Any]] = {}
        for count, tag in enumerate(rows):
            while tag not in ended:
                if job := self.next(POLL_S):
                    ended.update([job])
                else:
                    while_waiting(count)
            yield ended.pop(tag).result()

    def _run_until_closed(self, function: Callable[..., Any], *args: Any) -> Any:
        try:
            with self._threads_lock:
                self._abort_if_closed()
                self._working_threads.add(threading.get_ident())
            return _core.run_watched(lambda: function(*args), self._abort_if_closed)
        finally:
            with self._threads_lock:
                self._working_threads.discard(threading.get_ident())

    def _abort_if_closed(self) -> None:
        if self._is_closed:
            raise CancelledError

    def _submit(self, tag: Tag, call: tuple[Any, ...], losses: int) -> None:
        future = self._executor.submit(*call)
        self._in_flight[future] = (tag, call, losses)
        future.add_done_callback(self._finished.put)

    def next(self, timeout_s: float) -> tuple[Tag, Future[Any]] | None:
        """Waits for a job to end, and returns its tag and its future, or None if none has."""
        try:
            future = self._finished.get(timeout=timeout_s)
        except queue.Empty:
            self._count_dask_workers()
            return None
        if future not in self._in_flight:
            return None
        tag, call, losses = self._in_flight.pop(future)
        error = future.exception()
        # If a worker dies while its result is fetched, Dask reports an unrelated error. So any job
        # that fails there gets a second try.
        is_lost = type(error).__name__ == "KilledWorker"
        if error is not None and losses < (MAX_RETRIES if is_lost else int(self.is_dask)):
            self._submit(tag, call, losses + 1)
            return None
        if self._originals:
            del self._originals[call[1]]
        if isinstance(error, BrokenExecutor):
            add_note(
                error,
                "A worker also dies if it cannot import your function or class, for example from "
                f"a notebook's cell, so keep those in a module. {RESTART_ADVICE}.",
            )
        return tag, future

    def stop(self) -> None:
        """Sets `stopping`, and cancels the jobs that have not started."""
        self.stopping.set()
        if self.is_dask:
            # This cancels all of this pool's jobs with one request, and leaves the client open.
            self._executor.shutdown(wait=False)
            self._in_flight.clear()
        for future in list(self._in_flight):
            if future.cancel():
                del self._in_flight[future]

    def close(self) -> None:
        """Stops without waiting, and aborts the jobs that run in this process."""
        with self._threads_lock:
            self._is_closed = True
        self.stop()
        if self._originals:
            self._originals.clear()
        if self.is_local:
            self._executor.shutdown(wait=False, cancel_futures=True)
        if self._working_threads:
            with contextlib.suppress(RuntimeError):  # the system has no more threads
                threading.Thread(target=self._abort_python_loops).start()

    def _abort_python_loops(self) -> None:
        """Raises SystemExit in the jobs that do not end, such as a user's endless loop.

        The engine's loops notice that the pool is closed, but Python has no other way to end a
        thread, and would wait for it at exit.
        """
        wait(self._in_flight, GRACE_S)
        with self._threads_lock:
            for thread in self._working_threads:
                ctypes.pythonapi.PyThreadState_SetAsyncExc(
                    ctypes.c_ulong(thread), ctypes.py_object(SystemExit)
                )
