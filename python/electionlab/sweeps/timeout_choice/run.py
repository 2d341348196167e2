"""Implements `tradeoff`, which weighs fast failover against spurious elections.

It first estimates both roughly at every point. It then works only on the points that could still be
chosen. What it does next depends only on results, so threads and executors do not change them.
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Literal

from electionlab._core import trial_metrics
from electionlab._util.call_errors import explained
from electionlab._util.pool import POLL_S, Pool
from electionlab._util.progress import (
    CountCallback,
    count_progress,
    keep_on_ctrl_c,
    partial_result,
    show_status,
)
from electionlab._util.text import listed
from electionlab._util.validation import (
    UsageWarning,
    no_such,
    real_number,
    user_stacklevel,
    whole_number,
)
from electionlab.cluster.cluster import make_config
from electionlab.experiments import Experiment
from electionlab.model.network import Machine, Network
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import OptionsByNode, Protocol
from electionlab.sweeps import split_brain
from electionlab.sweeps.estimates import (
    Estimate,
    Statistic,
    check_statistic,
    difference,
    threshold_of,
)
from electionlab.sweeps.points import action_list
from electionlab.sweeps.rare_events import silences, spurious
from electionlab.sweeps.rare_events.repeated_faults import check_faults
from electionlab.sweeps.rare_events.spurious import Rate
from electionlab.sweeps.result import FAILOVER_METRICS, Sweep
from electionlab.sweeps.run import (
    Precision,
    requested_metrics,
    sweep,
    warn_unless_reproducible,
    warnings_of,
)
from electionlab.sweeps.samplers import points_of
from electionlab.sweeps.timeout_choice.choice import (
    ACCEPTABLE,
    NO_LEADER,
    TOO_MANY,
    TWO_LEADERS,
    UNDECIDED,
    UNFINISHED,
    Setting,
    Tradeoff,
    choose,
    verdict,
)
from electionlab.sweeps.workers import CodeCheck

if TYPE_CHECKING:
    import os

#: Settings whose failovers cannot be told apart get up to this many times the trials.
_MAX_GROWTH = 16
#: How many contenders get a long count together. If one is acceptable, slower ones get none.
_BATCH = 4
_ROUGH_TRIALS = 6000
_UNKNOWN = Rate(math.nan, 0.0, math.inf, 0, 0)


@explained
def tradeoff(
    protocol: Protocol | UserProtocol | Callable[..., Protocol | UserProtocol] | None = None,
    over: Mapping[str, Any] | Sequence[Mapping[str, Any]] = (),
    *,
    tolerated_per_month: float = 1.0,
    tolerated_split_brain: float = 0.1,
    statistic: Statistic = "p99",
    metric: str | None = None,
    experiment: Experiment | Callable[..., Experiment] | None = None,
    network: Network | Callable[..., Network] | None = None,
    machine: Machine | Callable[..., Machine] | None = None,
    machines: Mapping[Any, Machine] | Callable[..., Mapping[Any, Machine]] | None = None,
    options: OptionsByNode | Callable[..., OptionsByNode] | None = None,
    actions: Any = (),
    trials: int = 2000,
    first_trial: int = 0,
    seed: int = 0,
    metrics: Sequence[str] | None = None,
    common_random_numbers: bool = False,
    until: Precision | None = None,
    max_trials: int | None = None,
    count_events: int | None = None,
    threads: int = 0,
    executor: Any = None,
    save: str | os.PathLike[str] | None = None,
    resume: bool | Literal["anyway"] = False,
    progress: bool | CountCallback | None = None,
) -> Tradeoff:
    """Finds the setting with the fastest failover among those with few enough spurious elections.

    It runs a `sweep` for the failovers, and estimates `spurious_elections` at each point. A setting
    is acceptable if it elects a leader from a cold start and keeps it, the upper end of its rate is
    within the limit, all of its failovers finish, and few enough of them have two leaders at once.
    A setting that cannot be chosen may have a wide interval or only a bound. The rates include
    loss, delays and ``actions``, but no client's writes.

    Args:
        protocol: As for `sweep`. It must replace a leader that has gone silent.
        over: The settings to choose from, as for `sweep`.
        tolerated_per_month: How many spurious elections in 30 days you accept; above 0.
        tolerated_split_brain: The share of trials that may have two leaders at once, from 0 to 1.
        statistic: The statistic of the failover, such as "median", "mean", "p99.9" or a function.
        metric: The time that counts as the failover. By default it is the time that the
            experiment waits for, which is usually "agreed_ms", or the last stage in ``metrics``.
        experiment: As for `sweep`. Its ``warm_up_ms`` also applies to the rates.
        network: As for `sweep`. Most real systems need ``transport="tcp"``.
        machine: As for `sweep`.
        machines: As for `sweep`.
        options: As for `sweep`.
        actions: Repeated pauses and outages, as for `spurious_elections`, or a function that
            returns them. They also strike during the failovers.
        trials: The number of failovers at each point. Acceptable settings that cannot be told from
            the fastest get up to 16 times as many, unless ``until`` is given.
        first_trial: As for `sweep`.
        seed: The same seed gives the same result.
        metrics: The metrics to keep in the result's ``sweep``, by default all.
        common_random_numbers: As for `sweep`.
        until: As for `sweep`.
        max_trials: As for `spurious_elections`, at a point whose rate is near the limit. The
            default is 50,000, or 10,000 with code in Python.
        count_events: Likewise. The default is 100 million, or a million with code in Python.
        threads: As for `sweep`.
        executor: As for `sweep`. It also estimates the rates. After Ctrl-C, a remote worker
            finishes the rate that it has begun.
        save: A journal of the failovers, as for `sweep`. The rates are not saved.
        resume: As for `sweep`.
        progress: As for `sweep`. A function gets the numbers of finished and planned estimates.

    Returns:
        The table and the figure. Its ``best`` is None if no setting is acceptable.

    Raises:
        ValueError: An argument is invalid, or the protocol does not notice a silent leader.
        KeyboardInterrupt: Ctrl-C was pressed. `electionlab.partial_result` has what was finished.

    Warns:
        UsageWarning: Some trials violated an invariant, or a product that uses TCP meets loss
            without it.

    Example:
        >>> import electionlab as el
        >>> over = {"election_timeout_ms": [(150, 300), (300, 450), (600, 750)]}
        >>> result = el.sweeps.tradeoff(el.Raft(3), over, network=el.Network(loss_probability=0.02))
        >>> result.best.values
        {'election_timeout_ms': (300, 450)}
    """
    limit = real_number("tolerated_per_month", tolerated_per_month, above=0)
    two_leaders = real_number("tolerated_split_brain", tolerated_split_brain, at_least=0, at_most=1)
    check_statistic(statistic)
    if threshold_of(statistic) is not None:
        raise ValueError(f"statistic={statistic!r}: must give a time, as 'p99' or 'mean' does")
    if metric is not None and not (isinstance(metric, str) and metric.endswith("_ms")):
        raise ValueError(f"metric={metric!r}: must name a time, such as 'elected_ms'")
    # Only a custom experiment can have other metrics, and its first trial has to show them.
    offered = trial_metrics if experiment is None else getattr(experiment, "metrics", None)
    over = points_of(over or [{}])
    if metric and offered and metric not in offered and "experiment" not in over[0]:
        raise no_such("metric", metric, offered)
    if count_events is not None:
        count_events = whole_number("count_events", count_events, 0, silences.MAX_COUNT_EVENTS)
    if max_trials is not None:
        max_trials = whole_number("max_trials", max_trials, 1000, 10**9)
    if not callable(actions):
        actions = action_list(actions)
        check_faults(make_config(actions=actions, seed=0)["actions"])
    if metrics is not None:
        metrics = requested_metrics(metrics, None)
        metric = metric or _failover_metric(metrics)
        metrics = [*metrics, metric]
    run_sweep = partial(
        sweep,
        protocol,
        experiment=experiment,
        network=network,
        machine=machine,
        machines=machines,
        options=options,
        actions=actions,
        seed=seed,
        metrics=metrics,
        common_random_numbers=common_random_numbers,
        until=until,
        threads=threads,
        executor=executor,
        save=save,
    )
    with count_progress(progress, "estimate") as on_progress:
        search = _Search(
            limit, two_leaders, statistic, metric, max_trials, count_events, on_progress
        )
        with keep_on_ctrl_c(search.so_far):
            search.start(
                partial(run_sweep, trials=trials, first_trial=first_trial, resume=resume), over
            )
            jobs = [search.job(point, rough=False) for point in range(len(search.sweep))]
            spurious.check_model([idle for idle, _ in jobs])
            if progress is not False:
                spurious.state_cost(jobs)
            with contextlib.closing(Pool[int](executor, threads)) as pool:
                search.estimate_rates(pool, range(len(search.sweep)))
                while True:
                    if points := search.undecided():
                        search.estimate_rates(pool, points)
                    elif until is None and (points := search.tied(_MAX_GROWTH * trials)):
                        resumed = partial(run_sweep, resume=resume or save is not None)
                        search.add_failovers(resumed, points, first_trial)
                    else:
                        break
            warn_unless_reproducible(search.sweep, save)
    if warning := search.sweep._violation_warning():
        warnings.warn(warning, UsageWarning, stacklevel=user_stacklevel())
    # Bad settings are expected here, so what `sweep` would warn of is only noted.
    said = warnings_of(search.sweep, until, tolerated_share=0.01)
    return search.result(*(f"{s[0].upper()}{s[1:]}." for s in said))


def _failover_metric(names: Sequence[str]) -> str:
    """Returns the last stage of a failover among some metrics."""
    for name in FAILOVER_METRICS:
        if name in names:
            return name
    raise ValueError(
        f"metric=None: must name the time of a failover, because the metrics {list(names)!r} "
        f"include none of {listed(FAILOVER_METRICS)}"
    )


@dataclasses.dataclass
class _Search:
    """The estimates so far, and the steps that improve them. A point is an index of ``sweep``."""

    limit: float
    split_brain_limit: float
    statistic: Statistic
    metric: str | None
    max_trials: int | None
    count_events: int | None
    on_progress: CountCallback
    sweep: Sweep = dataclasses.field(init=False)
    failovers: list[Estimate] = dataclasses.field(default_factory=list)
    rates: dict[int, Rate] = dataclasses.field(default_factory=dict)
    refined: set[int] = dataclasses.field(default_factory=set)
    finished: int = 0

    def start(self, run_sweep: Callable[..., Sweep], values: Sequence[Any]) -> None:
        """Estimates the failovers of all points."""
        self.sweep = self._run(run_sweep, values, later=len(values))
        self.failovers = [self._failover(point) for point in range(len(values))]
        if all(math.isnan(one.value) for one in self.failovers):
            raise ValueError(
                f"metric={self.metric!r}: must be a time that {self.sweep.experiment} measures, "
                f"but no trial has it; the usual ones are {listed(self.sweep._default_metrics())}"
            )

    def _run(self, run_sweep: Callable[..., Sweep], values: Sequence[Any], later: int = 0) -> Sweep:
        before, count = self.finished, len(values)

        def report(done: int, planned: int) -> None:
            self.on_progress(before + count * done // planned, before + count + later)

        self.finished += count
        return run_sweep(values, progress=report)

    def _failover(self, point: int) -> Estimate:
        self.metric = self.metric or _failover_metric(self.sweep._default_metrics())
        if self.metric not in self.sweep.metrics:
            raise no_such("metric", self.metric, self.sweep.metrics)
        return self.sweep._estimate(self.metric, self.statistic, point)

    def add_failovers(self, run_sweep: Callable[..., Sweep], points: list[int], first: int) -> None:
        """Doubles the trials of points that all have the same number."""
        done, chunks = self.sweep.trials[points[0]], list(self.sweep._chunks)
        values = [self.sweep.points[point] for point in points]
        more = self._run(partial(run_sweep, first_trial=first + done, trials=done), values)
        for point, added in zip(points, more._chunks, strict=True):
            chunks[point] += added
        self.sweep = dataclasses.replace(self.sweep, _chunks=tuple(chunks), _cache={})
        for point in points:
            self.failovers[point] = self._failover(point)

    @cached_property
    def _check(self) -> CodeCheck:
        return CodeCheck(has_user_code=any(point.code for point in self.sweep.points))

    def estimate_rates(self, pool: Pool[int], points: Sequence[int]) -> None:
        """Estimates the rates of some points, roughly at first and thoroughly the second time."""
        waiting, planned, job = list(points), self.finished + len(points), silences.Job()
        contenders = self._contenders(UNDECIDED, ACCEPTABLE)
        threads = math.ceil(pool.slots / len(points)) if pool.is_local else 1
        errors = []
        try:
            while waiting or pool.busy:
                while waiting and pool.busy < pool.slots:
                    point = waiting.pop(0)
                    rough = self.rates.get(point)
                    # Only a rate on which the choice depends is worth a long count.
                    high = min(rough.high, rough.high_within_samples) if rough else 0
                    matters = point in contenders and high >= self.limit / 2
                    work = self.job(point, rough=rough is None, counts_long=matters)
                    if pool.shares_memory:
                        pool.submit(point, spurious.estimate_rate, *work, threads, job)
                    else:
                        pool.submit(point, self._check.run, spurious.estimate_rate, *work, threads)
                if ended := pool.next(POLL_S):
                    point, future = ended
                    if point in self.rates:
                        self.refined.add(point)
                    try:
                        self.rates[point] = future.result()
                    except silences.NoLeaderError as error:
                        self.rates[point] = dataclasses.replace(_UNKNOWN, warning=f"{error}.")
                        errors.append(error)
                    self.finished += 1
                self.on_progress(self.finished, planned)
                if pool.shares_memory:
                    show_status(f"{job.trials:,} trials" if job.trials else "")
        finally:
            job.stop.set()
        if len(errors) == len(self.sweep) and not any(one.censored for one in self.failovers):
            raise errors[0]

    def job(
        self, number: int, *, rough: bool, counts_long: bool = False
    ) -> tuple[silences.IdleCluster, silences.Effort]:
        """Returns the arguments for the first or the second estimate of a point's rate."""
        point = self.sweep.points[number]
        assert point.work is not None
        assert point.protocol is not None
        usual = silences.events_per_second(point.protocol)
        events = 10 * usual if self.count_events is None else self.count_events
        error, seed = 0.03, point.seed
        trials = spurious.max_trials_of(point.protocol, self.max_trials, 50_000)
        if rough:
            # The second estimate has other random numbers, because a choice favours lucky ones.
            error, seed = 0.3, seed ^ 1
            trials = min(trials, spurious.max_trials_of(point.protocol, None, _ROUGH_TRIALS))
            events = min(events, usual // 10)
        elif not counts_long:
            events = min(events, usual)
        config = {**point.work.config, "seed": seed}
        idle = silences.IdleCluster(point.protocol, config, point.warm_up_ms).switched_on()
        return idle, silences.Effort(events, error, trials, limit=self.limit)

    def settings(self) -> list[Setting]:
        """Returns what is known of each point."""
        shares = split_brain.shares(self.sweep)

        def objection(k: int) -> str:
            if not self.rates.get(k, _UNKNOWN).elects:
                return NO_LEADER
            if shares[k].value > self.split_brain_limit:
                return TWO_LEADERS
            return UNFINISHED if self.failovers[k].censored else ""

        return [
            Setting(
                point.values,
                self.failovers[k],
                self.rates.get(k, _UNKNOWN),
                shares[k] if shares[k].trials else None,
                objection(k),
                point.protocol,
            )
            for k, point in enumerate(self.sweep.points)
        ]

    def _contenders(self, *verdicts: str) -> list[int]:
        """Returns the points with these verdicts that may be as fast as the best, fastest first."""
        settings = self.settings()
        best = choose(settings, self.limit)
        found = (
            point
            for point, one in enumerate(settings)
            if verdict(one, self.limit) in verdicts
            and not (best and difference(one.failover_ms, best.failover_ms).low > 0)
        )
        return sorted(found, key=lambda point: self.failovers[point].value)

    def undecided(self) -> list[int]:
        """Returns the next points whose rate needs a second estimate, the contenders first."""
        points = [*self._contenders(UNDECIDED), *self._contenders(ACCEPTABLE)[:1]]
        if first := [point for point in points if point not in self.refined]:
            return first[:_BATCH]
        verdicts = enumerate(verdict(one, self.limit) for one in self.settings())
        return [
            point for point, said in verdicts if said == UNDECIDED and point not in self.refined
        ]

    def tied(self, most_trials: int) -> list[int]:
        """Returns the next points that need more failovers, to tell which is faster."""
        points = self._contenders(ACCEPTABLE)
        trials = {point: self.sweep.trials[point] for point in points}
        fewest = min(trials.values()) if len(trials) > 1 else 0
        return [point for point, count in trials.items() if count == fewest < most_trials]

    def result(self, *notes: str) -> Tradeoff:
        """Returns the answer, with the reasons for care that bear on the choice."""
        assert self.metric is not None
        found = Tradeoff(
            tuple(self.settings()),
            self.limit,
            self.split_brain_limit,
            self.metric,
            self.statistic,
            self.sweep,
        )
        needs_reason = found.best and not found._best_within_samples()
        for point in self._contenders(UNDECIDED)[:1] if needs_reason else ():
            setting = found.settings[point]
            why = (
                setting.spurious_per_month.warning or "The rate is too close to the limit to tell."
            )
            notes += (f"At {found.label(setting)}: {why}",) if point in self.rates else ()
        if best := found.best:
            if doubt := best.failover_ms.warning:
                notes += (f"The failover of the best setting needs care: {doubt}.",)
            if best.split_brain is None:
                notes += ("The experiment does not measure whether two nodes lead at once.",)
        return dataclasses.replace(found, notes=(*notes, *self._assumptions(found.best)))

    def _assumptions(self, best: Setting | None) -> Iterator[str]:
        """Says what the answer rests on, as far as the table does not show it."""
        configs = [point.definition["config"] for point in self.sweep.points]
        if any(config["network"] != configs[0]["network"] for config in configs):
            yield "The network is chosen too. For the best setting on each, make one call for each."
        # The answer depends on the best setting, and on the rival that came closest to the limit.
        rivals = (self.rates.get(k, _UNKNOWN) for k in self._contenders(UNDECIDED, TOO_MANY))
        rates = [best.spurious_per_month] if best else []
        rates += sorted(rivals, key=lambda rate: rate.high)[:1]
        yield from dict.fromkeys(note for rate in rates for note in rate.notes)

    def so_far(self) -> Any:
        """Returns the result after Ctrl-C. Until all points have failovers, it is a `Sweep`."""
        if not self.failovers:
            return partial_result()
        return self.result("The call was interrupted, so some estimates are rough or missing.")
