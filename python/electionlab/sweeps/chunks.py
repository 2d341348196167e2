"""Runs a sweep's trials in batches (chunks), on local threads or on the caller's executor.

Chunk sizes affect only speed, because a trial depends only on its parameter values and its trial
number.
"""

from __future__ import annotations

import dataclasses
import functools
import math
import pickle
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from electionlab._core import trial_totals
from electionlab._util.pool import Pool
from electionlab._util.seeds import run_seed
from electionlab._util.validation import add_note, no_such
from electionlab.cluster.cluster import Cluster
from electionlab.experiments import function_name
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import loaded_class
from electionlab.sweeps.leader_columns import LEADER_COLUMNS, to_id
from electionlab.sweeps.points import Point, Work, at_text
from electionlab.sweeps.workers import CodeCheck

Columns = dict[str, npt.NDArray[Any]]
Chunks = tuple[tuple[tuple[int, Columns], ...], ...]

#: The columns that every result has, in addition to the requested metrics.
FLAGS = ("measured", "censored", "violated")
#: The column whose bit i says that the end of a trial cut the i-th of the engine's totals short.
LOWER_BOUNDS = "lower_bounds"
#: The time with two leaders, and the flag that a result keeps in its place if it was not requested.
SPLIT_BRAIN, HAD_SPLIT_BRAIN = "split_brain_ms", "had_split_brain"
#: The stages of a failover, which have the bits after those of the totals.
STAGES = ("detection_ms", "elected_ms", "followed_ms", "agreed_ms")

#: A sweep runs its trials in batches, and sizes each batch to take about this many seconds. SHORT_S
#: applies on local threads. LONG_S applies if batches go to another executor or are saved to a
#: journal file, because each batch then has more overhead.
SHORT_S, LONG_S = 0.04, 0.4
#: On a large cluster, batches get longer, so that no more than this many end each second. That is
#: half of what a Dask scheduler can handle.
BATCHES_PER_S = 125
#: The time of a trial until one was measured. It is that of a fast trial, because a batch with too
#: many trials stops early, whereas many small batches keep the scheduler busy.
FAST_TRIAL_S = 4e-6
#: The largest batch, which needs about 400 MB while it runs.
MAX_TRIALS = 2_000_000
#: After Ctrl-C, a sweep waits up to this many seconds for the trials that are still running.
LAST_S = 0.06


def concatenate_read_only(parts: Sequence[npt.NDArray[Any]], kind: Any = None) -> npt.NDArray[Any]:
    """Concatenates arrays into a read-only array. A single read-only array is not copied."""
    if len(parts) == 1 and not parts[0].flags.writeable:
        return parts[0]
    joined = np.concatenate(parts) if parts else np.empty(0, dtype=kind or np.float64)
    joined.flags.writeable = False
    return joined


def run_custom_trial(work: Work, given: Cluster | int) -> dict[str, Any]:
    """Calls the user's function with a trial's cluster or seed, and returns the metrics."""
    assert work.function is not None
    found = work.function(given, **work.parameters)
    if not isinstance(found, Mapping) or not all(isinstance(name, str) for name in found):
        raise ValueError(
            f"custom: {function_name(work.function)} returned {found!r}; must return a dict of "
            "metrics and numbers"
        )
    row: dict[str, Any] = {}
    for name, value in found.items():
        if name in ("point", "trial"):
            raise ValueError(
                f"custom: {name}={value!r}: needs another name, because every result has it"
            )
        if name in LEADER_COLUMNS and work.driven is not None:
            row[name] = to_id(f"custom: {name}", value, work.driven.labels)
            continue
        try:
            row[name] = math.nan if value is None else float(value)
        except (TypeError, ValueError):
            raise ValueError(
                f"custom: {name}={value!r}: must be a number or None; only old_leader and leader "
                "may be labels"
            ) from None
    flags = {name: row.pop(name, name == "measured") for name in FLAGS}
    for name, value in flags.items():
        if value not in (0, 1):
            raise ValueError(f"custom: {name}={found[name]!r}: must be True or False")
    if isinstance(given, Cluster) and given.violations:
        flags["violated"] = 1
    return {**row, **{name: int(value) for name, value in flags.items()}}


def _run_custom(
    work: Work, seed: int, first: int, trials: int, keep_going: Callable[[int], bool]
) -> Columns:
    """Runs consecutive trials with the user's function, and returns their metrics as columns.

    Raises:
        ValueError: The function returned non-numbers, or its metric names changed.
    """
    rows: list[dict[str, Any]] = []
    for trial in range(first, first + trials):
        own_seed = run_seed({"seed": seed, "trial": trial})
        given = own_seed if work.driven is None else work.cluster(seed, trial)
        rows.append(run_custom_trial(work, given))
        if list(rows[-1]) != list(rows[0]):
            raise ValueError(
                f"custom: returned {', '.join(rows[-1])} in trial {trial}, and "
                f"{', '.join(rows[0])} before; must be the same metrics every time"
            )
        if not keep_going(len(rows)):
            break
    return {
        name: np.array(
            [row[name] for row in rows],
            "uint8" if name in FLAGS else "int64" if isinstance(value, int) else "float64",
        )
        for name, value in rows[0].items()
    }


def run_chunk(
    work: Work,
    seed: int,
    first: int,
    trials: int,
    metrics: tuple[str, ...] | None,
    where: str = "",
    limit_s: float = math.inf,
    is_stopped: Callable[[], bool] = lambda: False,
) -> tuple[Columns, float]:
    """Runs a range of trials that share the same parameter values.

    Executors call this function, possibly in another process. An error in a trial gets a note
    with the number of the trial and with ``where``, which names the point. The batch stops early
    after ``limit_s`` seconds, but not before it has finished a trial.

    Returns:
        The requested columns for the finished trials, and the elapsed time in seconds.
    """
    started = time.perf_counter()
    if work.library:
        loaded_class(str(work.protocol), work.library)
    trial = first

    def keep_going(finished: int) -> bool:
        nonlocal trial
        trial = first + finished
        return not (is_stopped() or (finished and time.perf_counter() > started + limit_s))

    try:
        if work.function is not None:
            table = _run_custom(work, seed, first, trials, keep_going)
        else:
            table = work.run(seed, first, trials, keep_going)
    except Exception as error:
        if work.function is not None and work.driven is None:  # `for_each_seed`, which is no sweep
            add_note(error, f"This happened with seed={run_seed({'seed': seed, 'trial': trial})}.")
        elif trials:
            add_note(
                error,
                f"This happened in trial {trial}{where}. To run only that trial, sweep with "
                f"first_trial={trial} and trials=1.",
            )
        raise
    if metrics is not None:
        for name in metrics:
            if name not in table:
                raise no_such("metrics", name, table)
        # Copy the columns, because each is a view that keeps the engine's whole table in memory.
        bounded = bounded_metrics(work.experiment)
        kept = {*metrics, *FLAGS, *([LOWER_BOUNDS] if {*metrics} & bounded else [])}
        if SPLIT_BRAIN in table.keys() - kept:
            table[HAD_SPLIT_BRAIN] = (table[SPLIT_BRAIN] > 0).view(np.uint8)
            kept.add(HAD_SPLIT_BRAIN)
        table = {name: column.copy() for name, column in table.items() if name in kept}
    elif size_of(table) < trials:
        table = {name: column.copy() for name, column in table.items()}  # frees the unused rows
    return table, time.perf_counter() - started


def fill_missing_columns(chunks: Sequence[Sequence[tuple[int, Columns]]]) -> Chunks:
    """Gives every batch the two columns that `run_chunk` keeps only for some experiments.

    Such a batch has no lower bounds, and whether its trials had two leaders is unknown (NaN).
    """
    filled = [[(first, dict(table)) for first, table in each] for each in chunks]
    tables = [table for each in filled for _, table in each]
    for name, value in ((LOWER_BOUNDS, 0), (HAD_SPLIT_BRAIN, math.nan)):
        present = [table[name] for table in tables if name in table]
        if 0 < len(present) < len(tables):
            kind = np.result_type(present[0], value)
            for table in tables:
                column = table[name] if name in table else np.full(size_of(table), value)
                table[name] = column.astype(kind, copy=False)
    return tuple(tuple(each) for each in filled)


def bounded_metrics(experiment: Mapping[str, Any]) -> set[str]:
    """Returns the metrics whose lower bounds only the column `LOWER_BOUNDS` can tell.

    A fault may turn out to be a blip, and no majority follows a leader that a service elects.
    """
    stages = STAGES if experiment.get("until") == "horizon" else ("followed_ms",)
    return {*trial_totals, *stages} if "moments" in experiment else set()


@dataclasses.dataclass
class Progress:
    """Tracks the pending, running and finished trials of one point (parameter combination)."""

    point: Point
    first: int
    #: The planned trials are `range(first, target)`. If the caller asked for a precision, `target`
    #: grows until the estimate is precise enough.
    target: int
    chunks: dict[int, Columns] = dataclasses.field(default_factory=dict)
    open_ranges: list[tuple[int, int]] = dataclasses.field(default_factory=list)
    running: int = 0
    seconds_per_trial: float = 0.0

    def plan(self) -> None:
        """Recomputes the ranges of trials that still have to run.

        Call this only while no trial with these parameter values is running.
        """
        self.open_ranges = []
        at = self.first
        for start, size in sorted((s, size_of(c)) for s, c in self.chunks.items()):
            if start > at and at < self.target:
                self.open_ranges.append((at, min(start, self.target) - at))
            at = max(at, start + size)
        if at < self.target:
            self.open_ranges.append((at, self.target - at))

    @functools.cached_property
    def _setup_s(self) -> float:
        """The time that a batch needs before its first trial, which grows with the links."""
        work, started = self.point.work, time.perf_counter()
        if work is not None and work.function is None:
            work.run(seed=0, first=0, trials=0)
        return time.perf_counter() - started

    def take(self, wanted_s: float, share: int) -> tuple[int, int, float]:
        """Reserves a batch of trials that should take about ``wanted_s`` seconds to run.

        While their speed is unknown, it has about ``share`` trials at most, so that slow trials
        reach all workers. Returns the first trial, the number of trials, and the time after which
        the batch should stop early.
        """
        first, left = self.open_ranges.pop(0)
        if not self.seconds_per_trial:
            size, limit_s = min(share, wanted_s / FAST_TRIAL_S), wanted_s
        else:
            if left * self.seconds_per_trial > wanted_s:
                # Fewer trials do not shorten the setup, so it must remain a small part of a batch.
                wanted_s = max(wanted_s, 5 * self._setup_s)
            # Stopping wastes the trial that is running, so it is kept for a bad estimate.
            size, limit_s = wanted_s / self.seconds_per_trial, 4 * max(wanted_s, LONG_S)
        count = min(MAX_TRIALS, math.ceil(left / max(1, round(left / size))))
        if count < left:
            self.open_ranges.insert(0, (first + count, left - count))
        self.running += 1
        return first, count, limit_s


def size_of(columns: Columns) -> int:
    """Returns the number of trials in a table of results."""
    return len(columns["measured"])


def _refuse_unpicklable(protocol: object, error: BaseException) -> None:
    """Names the attribute of a protocol in Python whose pickling raises ``error``, if any."""
    for name, value in protocol._settings().items() if isinstance(protocol, UserProtocol) else ():
        try:
            pickle.dumps(value)
        except Exception as own:
            if repr(own) == repr(error):
                raise ValueError(
                    f"{type(protocol).__name__}.{name}={value!r}: cannot be sent to another "
                    "process. Leave out executor, or create the object where a handler needs it"
                ) from error


class Runner:
    """Submits batches of trials (chunks) to an executor and collects their results.

    Args:
        executor: Any ``concurrent.futures.Executor``, a Dask ``Client``, or None for local threads.
        threads: The number of local threads, or 0 for one per core.
        metrics: The columns to keep, or None for all.
        saving: Whether chunks are written to a journal, which makes longer chunks worthwhile.
    """

    def __init__(
        self, executor: Any, threads: int, metrics: tuple[str, ...] | None, *, saving: bool
    ) -> None:
        self.pool: Pool[tuple[Progress, int, int]] = Pool(executor, threads)
        self.metrics = metrics
        self._shortest_s = LONG_S if saving or not self.pool.is_local else SHORT_S
        # The files are read only once, so that the user may edit them while the sweep runs.
        self._code_check = functools.cache(CodeCheck)

    def submit(self, progress: Progress, unfinished: int) -> None:
        """Submits a point's next batch. ``unfinished`` counts the trials of the whole sweep."""
        point, workers = progress.point, self.pool.workers
        wanted_s = max(self._shortest_s, workers / BATCHES_PER_S)
        first, count, limit_s = progress.take(wanted_s, max(1, unfinished // workers))
        tag = progress, first, count
        args = point.work, point.seed, first, count, self.metrics, at_text(point), limit_s
        if self.pool.shares_memory:
            self.pool.submit(tag, run_chunk, *args, self.pool.stopping.is_set)
        else:
            check = self._code_check(has_user_code=bool(point.code))
            self.pool.submit(tag, check.run, run_chunk, *args)

    def next(self, timeout_s: float) -> tuple[Progress, int, int, Columns, float] | None:
        """Waits for a batch of trials to finish, and returns its result.

        The result is (the point's progress, first trial, requested trials, columns, seconds). It is
        None on a timeout, or if the batch was lost and has been submitted again.

        Raises:
            Exception: Any exception that the chunk raised.
        """
        if (ended := self.pool.next(timeout_s)) is None:
            return None
        (progress, first, count), future = ended
        error = future.exception()
        progress.running -= 1
        if error is not None and not self.pool.is_local:
            _refuse_unpicklable(progress.point.protocol, error)
        columns, seconds = future.result()
        done = size_of(columns)
        if done:
            progress.seconds_per_trial = seconds / done
        return progress, first, count, columns, seconds
