"""Estimates the spurious elections that lost and late messages cause.

Frequent elections are counted. Rare ones are estimated by adaptive importance sampling: the engine
forces links to be silent, and weights each election by how unlikely its silences were. This module
learns which silences matter. docs/validation/rare_events.md explains and checks the method.
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from electionlab import _core
from electionlab._util.labels import Label
from electionlab._util.text import compact
from electionlab.cluster.cluster import Cluster, make_config
from electionlab.experiments import all_phases, engine_protocol, long_enough_ms, nodes_differ
from electionlab.model.network import Link, Network
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol, own_policy, with_named_policy
from electionlab.sweeps import intervals
from electionlab.sweeps.estimates import Array, Estimate
from electionlab.sweeps.points import Work
from electionlab.sweeps.rare_events.deadlines import MONTH_MS, Traffic, missed_deadlines
from electionlab.sweeps.rare_events.rare_causes import chance_above, values_named

#: The longest silence, as a multiple of the time in which an isolated leader loses its role.
_MAX_SILENCE_FACTOR = 1.4
#: The longest silence is divided into this many steps, more if the leader sends more messages.
_MIN_STEPS, _MAX_STEPS = 16, 48
#: This share of the trials ignores what was learned, so that no kind of silence is ruled out.
_EXPLORING_SHARE = 0.4
#: The first rounds only learn. Their weights vary too much to be worth keeping.
_LEARNING_ROUNDS = 4
#: Below this effective number of elections, the variance of the weights is itself too uncertain.
ENOUGH_ELECTIONS = 30
#: Counting uses at least this many independent runs, whose spread gives its interval.
_COUNTED_RUNS = 6
#: This many runs show how long the first election takes, and this share may have no leader.
_FIRST_ELECTIONS, _MAX_LEADERLESS = 200, 0.01
#: The engine takes times of up to 1e9 ms, and a run needs room for its warm-up.
_MAX_RUN_MS = 9e8
#: The delays of a machine, and the rows of a trace for which they are drawn.
_STALL_SETTINGS = {
    "write_delay_ms": "write",
    "processing_ms": "deliver",
    "timer_lateness_ms": "timer",
}
#: Roughly how many events a core simulates in a second, in C++ and with code in Python.
_EVENTS_PER_S, _PYTHON_EVENTS_PER_S = 10**7, 10**5
MAX_COUNT_EVENTS = 10**13


class NoLeaderError(ValueError):
    """The cluster has no leader that a silence could depose, so it has no rate."""


def runs_in_python(protocol: Protocol | UserProtocol) -> bool:
    """Whether the protocol or its timeout policy is written in Python."""
    policy = own_policy(protocol)
    return isinstance(protocol, UserProtocol) or bool(policy and not policy.library)


def events_per_second(protocol: Protocol | UserProtocol) -> int:
    """Returns the order of magnitude of one core's speed. It is not measured, so it repeats."""
    return _PYTHON_EVENTS_PER_S if runs_in_python(protocol) else _EVENTS_PER_S


@dataclasses.dataclass(frozen=True)
class IdleCluster:
    """A cluster without crashes or clients. ``config`` is a result of `make_config`."""

    protocol: Protocol | UserProtocol
    config: Mapping[str, Any]
    warm_up_ms: float = 0.0

    def switched_on(self) -> IdleCluster:
        """Returns a copy without late starts, because an idle cluster has long been running."""
        at_once = {"start_ms": 0}
        nodes = [own | {"config": own["config"] | at_once} for own in self.config["nodes"]]
        return self.replace(every_node=self.config["every_node"] | at_once, nodes=nodes)

    def start(self, leader: Label | None, trial: int = 0, *, record: bool = False) -> Cluster:
        """Builds the cluster at time 0."""
        work = Work(*engine_protocol(self.protocol), {**self.config, "initial_leader": leader}, {})
        return work.cluster(self.config["seed"], trial, protocol=self.protocol, record=record)

    def replace(self, **config: Any) -> IdleCluster:
        """Returns a copy with other entries in its ``config``."""
        return dataclasses.replace(self, config={**self.config, **config})

    def warmed_up(self, leader: Label) -> IdleCluster:
        """Adds the first election to the warm-up, if the protocol ignores ``initial_leader``."""
        longest_ms, leaderless = 0.0, 0
        for trial in range(_FIRST_ELECTIONS):
            cluster = self.start(leader, trial)
            cluster.run(0)
            if cluster.acting_leaders == [leader] and not trial:
                return self
            if cluster.run_until_leader():
                # The followers may never say whom they follow.
                cluster.run_until_leader(long_enough_ms(self.protocol, self.config), agreed=True)
                longest_ms = max(longest_ms, cluster.now)
            else:
                leaderless += 1
                _check_leaderless(self, leaderless, _FIRST_ELECTIONS)
        return dataclasses.replace(self, warm_up_ms=self.warm_up_ms + longest_ms)

    @property
    def variants(self) -> list[Protocol]:
        """The protocol with each set of options that a node has. A `UserProtocol` gives none."""
        if not isinstance(self.protocol, Protocol):
            return []
        shared = self.protocol.options
        by_node = self.config.get("options", {}).values()
        return [self.protocol, *(self.protocol.replace(**shared | own) for own in by_node)]


def _check_leaderless(idle: IdleCluster, leaderless: int, trials: int) -> None:
    if leaderless > _MAX_LEADERLESS * trials:
        raise NoLeaderError(
            f"protocol={idle.protocol!r}: must have a leader to lose, but more than "
            f"{100 * _MAX_LEADERLESS:g} % of the trials began without one. Let it obey "
            "ctx.initial_leader, or elect its first leader sooner"
        )


@dataclasses.dataclass(frozen=True)
class Effort:
    """When an estimate stops. The first three fields are arguments of `spurious_elections`.

    Attributes:
        negligible: A rate below this is not made more precise.
        limit: If given, it is enough to know on which side of this limit the rate lies.
    """

    count_events: int
    relative_error: float
    max_trials: int
    negligible: float = 1e-15
    limit: float | None = None

    def decides(self, low: float, high: float) -> bool:
        """Whether an interval lies clearly on one side of the limit."""
        # The interval is checked repeatedly, so it is widened by half.
        margin = (high / low) ** 0.25 if low > 0 else 1.5
        return self.limit is not None and not low / margin <= self.limit <= high * margin


@dataclasses.dataclass
class Job:
    """What other threads see of an estimate: they can stop it, and read its number of trials."""

    stop: _core.StopFlag = dataclasses.field(default_factory=_core.StopFlag)
    trials: int = 0


class Terms(NamedTuple):
    """How the terms of a cluster differ, so that a month need not be like a new leader's term.

    Attributes:
        grow: Whether timeouts grow with every mistake, so that the rate falls for ever.
        can_count: False with drawn_once. Each run then has a rate of its own, and a few runs miss
            the worst draws.
        keep_timeouts: Whether a timeout lasts for a term or longer.
        unlike: Why the terms are known to differ, or "".
        may_differ: Whether they are not known to be alike.
    """

    grow: bool
    can_count: bool
    keep_timeouts: bool
    unlike: str
    may_differ: bool

    def are_sampled(self, longest_share: float) -> bool:
        """Whether a count stands for a month, if one term filled this share of a run."""
        # If one term fills much of a run, a month may be filled by terms that are longer still.
        return not self.grow and (not self.may_differ or longest_share < 0.4)


def terms_of(idle: IdleCluster, leaders: int) -> Terms:
    """Describes the terms of a cluster in which this many kinds of node win elections."""
    grow = idle.protocol.facts["timeouts_grow"]
    drawn = {with_named_policy(each.options).get("timeout_policy") for each in idle.variants}
    can_count = "drawn_once" not in drawn
    keep = grow or not can_count or "quantised_per_term" in drawn
    differ = leaders > 1 and nodes_differ(idle.protocol, idle.config)
    unlike = "nodes keep their timeouts" if keep else "links or nodes differ" * differ
    return Terms(grow, can_count, keep, unlike, bool(unlike) or leaders > 1)


class _Count(NamedTuple):
    """What counting the elections of plain runs has shown.

    Attributes:
        rate: The monthly rate.
        elections: The number of elections that it is based on.
        settled: Whether the runs were long enough to stand for a month.
        is_final: Whether ``rate`` is the answer, so that no other method is needed.
    """

    rate: Estimate
    elections: int
    settled: bool
    is_final: bool = False


def network_rate(samplers: Sequence[Sampler], effort: Effort) -> Estimate:
    """Counts the elections, and samples or bounds them if they are too rare for that."""
    idle = samplers[0].idle
    terms = terms_of(idle, len(samplers))
    bound = deadline_bound(idle, samplers)
    is_safe = bound <= max(effort.negligible, (effort.limit or 0) / 1000)

    counted, elections, settled, is_final = _count_as_needed(samplers, terms, effort, is_safe)
    if is_final:
        return counted
    if bound < counted.low:
        bound = math.inf  # The cluster never becomes idle, so its deadlines say nothing.
    elif is_safe:
        return Estimate(bound, 0.0, bound, counted.trials, 0, at_most=bound > 0)

    is_counted = elections >= ENOUGH_ELECTIONS
    if is_counted and settled and terms.may_differ:
        return counted
    if is_counted and terms.keep_timeouts:
        rate = upper_bound(counted.trials, 0.0, counted.high, terms.unlike)
    else:
        rate = _sample_rate(samplers, terms.unlike, effort, bound)
        if terms.keep_timeouts:
            rate = dataclasses.replace(rate, low=0.0)
        rate = _with_missed_causes(samplers, rate, counted, effort.negligible)
        if is_counted and settled and rate.warning:
            return counted
    if not rate.warning:
        return rate
    rate = _narrowed(samplers[0], terms, rate, counted, bound)
    return _with_remedy(samplers[0], terms, rate, effort)


def _count_as_needed(
    samplers: Sequence[Sampler], terms: Terms, effort: Effort, is_safe: bool
) -> _Count:
    """Counts in ever longer runs, until the rate is known well enough or the effort is used up.

    ``is_safe`` says whether the deadlines already show that the rate is too low to matter.
    """
    counted, elections, settled = Estimate(0.0, 0.0, math.inf, 0, 0), 0, False
    for events in counting_plan(effort, samplers[0]) if terms.can_count else ():
        counted, elections, longest_share = count_elections(samplers, events)
        settled = terms.are_sampled(longest_share)
        precise = counted.relative_half_width <= 2 * effort.relative_error
        if (least := least_per_run(counted, elections)) > (effort.limit or math.inf):
            if settled:
                rate = dataclasses.replace(counted, low=max(counted.low, least))
            else:
                reason = terms.unlike or "leaders differ"
                rate = upper_bound(counted.trials, least, counted.high, reason)
            return _Count(rate, elections, settled, is_final=True)
        if elections >= ENOUGH_ELECTIONS and settled:
            if (precise and not terms.may_differ) or effort.decides(counted.low, counted.high):
                return _Count(counted, elections, settled, is_final=True)
        elif (is_safe and not elections) or effort.decides(0, counted.high):
            break
    return _Count(counted, elections, settled)


def _narrowed(
    sampler: Sampler, terms: Terms, rate: Estimate, counted: Estimate, bound: float
) -> Estimate:
    """Narrows the interval of a doubtful rate with the count and the deadlines' ``bound``."""
    high = min(rate.high, counted.high, math.inf if _blocking_delay(sampler) else bound)
    at_most = rate.at_most and high < math.inf
    value = high if at_most else min(max(rate.value, counted.value), high)
    low = min(rate.low if terms.may_differ else max(rate.low, counted.low), value)
    return Estimate(value, low, high, rate.trials, 0, warning=rate.warning, at_most=at_most)


def _with_remedy(sampler: Sampler, terms: Terms, rate: Estimate, effort: Effort) -> Estimate:
    """Adds to a rate's warning whether more counting would help, and what it would cost."""
    remedy = "Counting cannot help, because with drawn_once each run has a rate of its own."
    if terms.can_count:
        remedy = _cost_of_counting(sampler, rate.high, effort, at_most=rate.at_most)
    return dataclasses.replace(rate, warning=f"{rate.warning} {remedy}".rstrip())


def counting_plan(effort: Effort, sampler: Sampler) -> list[float]:
    """Returns the numbers of events of ever longer counts."""
    most, usual = effort.count_events, events_per_second(sampler.idle.protocol)
    # A count that cannot reach down to the limit is no use for showing that a rate is within it.
    if effort.limit is not None and most < _events_to_exclude(sampler, effort.limit):
        most = min(most, usual)
    plan = [most / 10, most] if most else []
    while plan and plan[0] > usual / 2:
        plan.insert(0, plan[0] / 10)
    return plan


def _events_to_exclude(sampler: Sampler, rate: float) -> float:
    """Returns how many events without an election show that the monthly rate is below ``rate``."""
    return intervals.of_count(0)[1] / rate * MONTH_MS * sampler.events_per_ms


def _cost_of_counting(sampler: Sampler, high: float, effort: Effort, *, at_most: bool) -> str:
    """Says how many counted events would improve on the upper end ``high``."""
    limit = effort.limit or 1.0
    if high > limit and (effort.limit or not at_most):
        goal, events = (
            f"to show that the network causes fewer than {compact(limit)} a month",
            _events_to_exclude(sampler, limit),
        )
    else:
        goal = "to give the rate itself"
        events = 3 * ENOUGH_ELECTIONS / high * MONTH_MS * sampler.events_per_ms
    events = max(1.1 * events, 4 * effort.count_events)
    if events > MAX_COUNT_EVENTS:
        return "Counting would take too long to say more."
    return (
        f"Counting needs at least count_events={int(float(f'{events:.1e}')):_} {goal}, which takes "
        f"{cpu_time(events / events_per_second(sampler.idle.protocol))}."
    )


def cpu_time(seconds: float) -> str:
    """Returns an estimated cost in words, such as "roughly 3 CPU minutes"."""
    amount, unit = seconds, "seconds"
    for factor, larger in ((60, "minutes"), (60, "hours"), (24, "days")):
        if amount < 2 * factor:
            break
        amount, unit = amount / factor, larger
    return f"roughly {max(amount, 2):.0f} CPU {unit}"


def deadline_bound(idle: IdleCluster, samplers: Sequence[Sampler]) -> float:
    """Returns the upper bound that follows from the protocol's deadlines, or inf."""
    variants, nodes = idle.variants, idle.protocol.nodes
    if not variants or any(map(own_policy, variants)):
        return math.inf
    facts = [each.facts for each in variants]
    # After one missed deadline, several nodes may win in turn until the cluster is idle again.
    return nodes * max(missed_deadlines(facts, idle.config, s.traffic, nodes) for s in samplers)


def upper_bound(trials: int, low: float, high: float, reason: str) -> Estimate:
    """Turns the rate of recently elected leaders into a bound for a month."""
    warning = (
        f"The rate is only an upper bound. Because {reason}, some terms are more stable than "
        "others, and these fill most of a month."
    )
    return Estimate(high, low, high, trials, 0, at_most=True, warning=warning)


def count_elections(
    samplers: Sequence[Sampler], events: float, actions: Sequence[Any] = ()
) -> tuple[Estimate, int, float]:
    """Counts the elections of plain runs that simulate about ``events`` events together.

    Returns the monthly rate, the count, and the largest share of a run that had no election.
    """
    first = samplers[0].idle.config["initial_leader"]
    samplers = [each for each in samplers if each.leader == first] or samplers
    total_ms = events / samplers[0].events_per_ms
    least = max(_COUNTED_RUNS, total_ms / _MAX_RUN_MS)
    runs = list(samplers) * math.ceil(least / len(samplers))
    span_ms = min(max(total_ms / len(runs), 20 * runs[0].longest_ms), _MAX_RUN_MS)
    times = list(runs[0].map(lambda run: runs[run].count(run, span_ms, actions), range(len(runs))))
    counts, months = [each.size for each in times], span_ms / MONTH_MS
    longest_ms = max(np.diff(each, prepend=0, append=span_ms).max() for each in times)
    # Elections come in bursts, so the runs often vary more than Poisson counts do.
    ends = np.r_[intervals.of_mean(counts), np.divide(intervals.of_count(sum(counts)), len(runs))]
    low, high = max(0.0, float(ends.min()) / months), float(ends.max()) / months
    rate = Estimate(float(np.mean(counts)) / months, low, high, len(runs), 0)
    return rate, sum(counts), longest_ms / span_ms


def least_per_run(counted: Estimate, elections: int) -> float:
    """Returns the lower end of the elections in one counted run, and so in the longer month.

    That holds even if the run's fragile first terms say nothing about the rest of the month.
    """
    # A mean is 40 times too high at most once in 40 counts (Markov), however much the runs vary.
    return elections and elections / counted.trials * max(counted.low / counted.value, 1 / 40)


def cold_starts(sampler: Sampler) -> tuple[int, float] | None:
    """Counts the elections of clusters that have elected their own leader and had time to settle.

    Returns the count and the months that it covers, or None if a cluster stays without a leader.
    """
    affordable_ms = events_per_second(sampler.idle.protocol) / 100 / sampler.events_per_ms
    span_ms = float(np.clip(affordable_ms, 20 * sampler.longest_ms, 100 * sampler.longest_ms))

    def count(run: int) -> int | None:
        cluster = sampler.idle.start(None, run)
        if not cluster.run_until_leader():
            return None
        cluster.run_for(span_ms, max_events=MAX_COUNT_EVENTS)
        before = cluster.metrics
        cluster.run_for(span_ms, max_events=MAX_COUNT_EVENTS)
        elections, no_leader_ms = (
            cluster.metrics[name] - before[name] for name in ("spurious_elections", "no_leader_ms")
        )
        return elections if no_leader_ms < 0.999 * span_ms or cluster.run_until_leader() else None

    counts = list(sampler.map(count, range(_COUNTED_RUNS)))
    return None if None in counts else (sum(counts), len(counts) * span_ms / MONTH_MS)


def _with_missed_causes(
    samplers: Sequence[Sampler], rate: Estimate, counted: Estimate, negligible: float
) -> Estimate:
    """Raises the upper end of a sampled rate if its short trials may have missed a cause."""
    sampler, doubt, high = samplers[0], "", rate.high
    lengths_ms = np.linspace(0.2, 1, 9) * sampler.longest_ms
    for name, draws in sampler.traffic.draws.items():
        stalls = sampler.traffic.stalls(sampler.config, name, lengths_ms)
        # The trials meet the common stalls by themselves.
        rare = np.where(stalls < 0.01 * draws, stalls, 0)
        if rare.max() > max(rate.value, negligible):
            high += sampler.idle.protocol.nodes * float(rare.max())
            doubt = (
                f"A rare stall may cause more elections than were found: {name} exceeds "
                f"{lengths_ms[rare.argmax()]:.0f} ms about {rare.max():.2g} times a month."
            )
    low = rate.low
    if delay := _blocking_delay(sampler):
        doubt = f"A late message ({delay}) can block its link for longer than a trial lasts."
        high = math.inf
    elif high < counted.low or counted.high < low:
        doubt = "The trials with forced silences disagree with the counted elections."
        low, high = 0.0, math.inf
    if not doubt:
        return rate
    return Estimate(rate.value, low, high, rate.trials, 0, warning=doubt, at_most=True)


def _blocking_delay(sampler: Sampler) -> str | None:
    """Names a delay whose outages overlap with each other, and can each cause many elections."""
    for name in ("one_way_delay_ms", "reorder_delay_ms") if any(sampler.orders) else ():
        for delay in values_named(sampler.config, name):
            longest_ms = sampler.longest_ms
            if chance_above(1, delay, 3 * longest_ms) > chance_above(0.5, delay, longest_ms):
                return name
    return None


def _sample_rate(
    samplers: Sequence[Sampler], unlike: str, effort: Effort, bound: float
) -> Estimate:
    """Estimates the rate of a new leader. If terms are ``unlike``, it bounds that of the worst."""
    # Each round adapts the silences to the elections seen so far. The weights are unbiased
    # in every round, so the later rounds can be pooled.
    budget = effort.max_trials // len(samplers)
    size = max(100, min(1000, budget // (6 * _LEARNING_ROUNDS)))
    for sampler in samplers:
        for _ in range(_LEARNING_ROUNDS):
            sampler.sample(size)
        # One election often causes another, and the estimate must include these. Learning does not
        # need them, so its trials could be shorter.
        sampler.after = max(sampler.after, 3 * sampler.steps // 2)
    rounds: list[Array] = []
    # Slow code gets short rounds, so that its progress can be seen.
    largest = 1000 if runs_in_python(samplers[0].idle.protocol) else 50_000
    while True:
        size = max(100, min(2 * size, budget - samplers[0].trials, largest))
        rounds.append(np.array([sampler.sample(size) for sampler in samplers]))
        by_leader = np.hstack(rounds)
        rates = by_leader.mean(axis=0)
        value = float(rates.mean())
        scaled = rates / value if value else rates
        error = float(scaled.std(ddof=1)) / math.sqrt(rates.size)
        enough = _effective_size(scaled) >= ENOUGH_ELECTIONS
        means, errors = (
            by_leader.mean(axis=1),
            by_leader.std(axis=1, ddof=1) / math.sqrt(rates.size),
        )
        lows, highs = np.maximum(0, means - 1.96 * errors), means + 1.96 * errors
        precise = error <= effort.relative_error or effort.decides(lows.max(), highs.max())
        is_safe = value < effort.negligible or bound < (effort.limit or 0) / 100
        # Several leaders give only bounds, which need not be tight if all are far above the limit.
        is_hopeless = len(samplers) > 1 and lows.min() > 3 * (effort.limit or math.inf)
        if (enough and precise) or is_safe or is_hopeless or samplers[0].trials >= budget:
            break
    trials = sum(sampler.trials for sampler in samplers)
    spread = math.exp(1.96 * error)
    _check_leaderless(samplers[0].idle, sum(sampler.leaderless for sampler in samplers), trials)
    if enough and (unlike or (means - 3 * errors).max() > (means + 3 * errors).min()):
        # A month mixes the terms of these leaders, so it is no calmer than the calmest of them.
        low = float(lows.min()) if len(samplers) > 1 else 0.0
        return upper_bound(trials, low, float(highs.max()), unlike or "the leaders differ")
    if enough:
        return Estimate(value, value / spread, value * spread, trials, 0)
    # No weight can exceed that of an election in a trial without silences. So treat all elections
    # as a Poisson count with that weight, and use a simple upper limit for the count.
    heaviest = max(sampler.heaviest for sampler in samplers) / rates.size
    value = float(means.max())
    high = value + heaviest * (3.7 + 2 * math.sqrt(value / heaviest))
    seen = "Too few spurious elections were" if value else "No spurious election was"
    warning = f"{seen} seen in {trials:,} trials with forced silences, so trust only the upper end."
    return Estimate(
        value, float(lows.min()) if is_hopeless else 0.0, high, trials, 0, warning=warning
    )


def _effective_size(weights: Array) -> float:
    """Returns the number of equal weights that would give an equally precise sum (Kish 1965)."""
    return float(weights.sum() ** 2 / (weights @ weights)) if weights.any() else 0.0


def usual_leaders(idle: IdleCluster) -> list[Label]:
    """Returns one node of each kind that wins elections."""
    protocol, usual = idle.protocol, idle.protocol.facts["usual_leader"]
    differ = nodes_differ(protocol, idle.config)
    links = Network(one_way_delay_ms=0.1)
    config = make_config(network=links, options=idle.config.get("options"), seed=0)
    stable: set[Label] = set()
    # A protocol may ignore initial_leader, so each node gets other random numbers.
    for trial, node in enumerate(protocol.labels):
        try:
            cluster = IdleCluster(protocol, config).start(node, trial)
        except ValueError:
            continue  # The node cannot lead, for example because it does not vote.
        cluster.run(max_events=200 * protocol.nodes)
        if cluster.leader is not None:
            stable.add(cluster.leader)
            # A policy may choose a timeout by the node's rank.
            if usual == "any" and not (differ or own_policy(protocol)):
                break
    found = [node for node in protocol.labels if node in stable]
    if not found:
        raise NoLeaderError(f"protocol={protocol!r}: must keep a leader on a perfect network")
    # Other nodes would keep the lead too, but an election gives it to the usual leader.
    return {"highest": found[-1:], "lowest": found[:1]}.get(usual, found)


@dataclasses.dataclass
class _SilenceGroup:
    """One kind of silence, which hits some of several similar units, such as a leader's links.

    Attributes:
        units: The sources of delay that belong to each unit, as indices.
        patterns: The silences that a unit can get. Each lists one silence for each source.
        counts: The share of all trials that silence 1, 2, ... of the units.
        shares: How often each pattern is used.
    """

    units: list[list[int]]
    patterns: list[list[dict[str, Any]]]
    counts: Array = dataclasses.field(init=False)
    shares: Array = dataclasses.field(init=False)

    def __post_init__(self) -> None:
        self.shares = np.full(len(self.patterns), 1 / len(self.patterns))
        # One unit, half of them and all of them are the likeliest to matter.
        size = len(self.units)
        self.counts = np.full(size, 1 / size)
        np.add.at(self.counts, [0, (size - 1) // 2, size // 2, size - 1], 0.5)
        self.counts /= self.counts.sum()


def _silence(start: int, end: int = 0, share: float = 1, **more: Any) -> dict[str, Any]:
    """Describes a silence. Its ends are given in steps before the end of all silences."""
    return {"start": start, "end": end, "share": share, **more}


def _link_orderings(default: Mapping[str, Any]) -> list[bool]:
    """Lists True if one late message can silence some link, and False if it can take many."""
    orders = set()
    for link in [default, *({**default, **each["link"]} for each in default["links"])]:
        resends = bool(link.get("retransmission_timeout_ms"))
        orders.add(resends or bool(link.get("fifo")))
        if link.get("loss_probability") and not resends:
            orders.add(False)
    return sorted(orders)


def _link_patterns(steps: int, ordered: bool, share: float) -> list[list[list[dict[str, Any]]]]:
    """Returns several lists of patterns for a link from the leader and the link back."""
    lengths, none = range(1, steps + 1), _silence(0)
    # On a link that keeps the order, one late message holds up all later ones.
    how: dict[str, Any] = {"share": share, "once": True} if ordered else {}
    there = [[_silence(n, **how), none] for n in lengths]
    back = [[none, _silence(n, **how)] for n in lengths]
    # A heartbeat is late, and then its reply is late too.
    in_turn = [
        [_silence(n, k, **how), _silence(k, **how)]
        for n in lengths[3 :: steps // 8]
        for k in (n // 4, n // 2, 3 * n // 4)
    ]
    kinds = [there, there + back + in_turn]
    if not ordered:
        # Of each heartbeat and its reply, one is lost. Or most messages in both directions are.
        kinds += [
            [[_silence(n, 0, a), _silence(n, 0, b)] for n in lengths[1 :: steps // 12]]
            for a, b in ((0.5, 1), (0.7, 0.7))
        ]
    return kinds


def _traffic(calm: Cluster, leader: Label, peers: Sequence[Label]) -> Traffic:
    """Scales the second half of a recorded run to a month, because the first sets things up."""
    rows, network = calm.trace._columns, calm.config["network"]
    kinds = np.where(rows["time_ns"] > 1e6 * calm.now / 2, rows["kind"].astype(int), -1)
    links = {(each["sender"], each["receiver"]): each["link"] for each in network["links"]}

    def count(kind: str, *ends: Label) -> float:
        chosen = kinds == calm.trace._row_kinds.index(kind)
        for column, node in zip(("node", "peer"), ends, strict=False):
            chosen &= rows[column] == calm.labels.index(node) + 1
        return float(chosen.sum() * MONTH_MS / (calm.now / 2))

    return Traffic(
        {name: count(kind) for name, kind in _STALL_SETTINGS.items()},
        [
            (
                links.get((leader, peer), network),
                links.get((peer, leader), network),
                max(count("send", leader, peer), count("send", peer, leader)),
            )
            for peer in peers
        ],
    )


class Sampler:
    """Runs trials with one initial leader, and adapts their silences to the elections it sees."""

    def __init__(
        self,
        idle: IdleCluster,
        leader: Label,
        parallel_map: Callable[..., Any],
        job: Job,
    ) -> None:
        self.idle, self.leader, self.map, self.job = idle, leader, parallel_map, job
        protocol = idle.protocol
        self.trials = self.leaderless = 0
        # No two leaders share a trial, and the counted runs have the lowest numbers.
        self._first_trial = 10**10 * (protocol.labels.index(leader) + 1)
        self.sources: list[dict[str, Any]] = []
        self.groups: list[_SilenceGroup] = []
        cluster, lost_ms = self._isolate_leader()
        others = [node for node in cluster.labels if node != leader]
        if cluster._quorum_kind == "service":
            others = others[protocol.nodes - 1 :]  # The leader depends only on the services.
        self.orders = _link_orderings(idle.config["network"])
        # A silence begins at the start of a step. So that it can begin with any heartbeat, a step
        # must be shorter than the time between two messages. Ordered links do not need this,
        # because their silences pick one message at random.
        sent = max(node["sent"] for node in cluster.metrics["messages"]["by_node"])
        messages = sent / max(1, len(others)) / cluster.now * _MAX_SILENCE_FACTOR * lost_ms
        most = _MIN_STEPS if all(self.orders) else _MAX_STEPS
        self.steps: int = min(max(math.ceil(1.3 * messages), _MIN_STEPS), most)
        self.longest_ms: float = _MAX_SILENCE_FACTOR * lost_ms
        interval_ms = protocol.facts["heartbeat_interval_ms"] or 0
        _, intervals = all_phases(protocol, interval_ms, leader_lives=True)
        #: Silences and faults are spread over this time, in which the periodic timers have had
        #: every phase to each other. A quorum check may be harmless in most of them.
        self.phases_ms: float = max(
            self.longest_ms, 0 if protocol.facts["timers_drift"] else intervals * interval_ms
        )
        self.step_ms: float = self.longest_ms / self.steps
        # An election counts if it comes within this many steps before or after the silences end.
        self.before: int = self.steps // 2
        self.after: int = self.before
        calm = idle.start(leader, record=True)
        calm.run_for(10 * lost_ms)
        self.events_per_ms: float = calm.event_count / calm.now
        self.traffic = _traffic(calm, leader, others)
        self.config = {**idle.config, "initial_leader": leader}
        if not isinstance(protocol.nodes_as_given, int):
            self.config["labels"] = protocol.nodes_as_given
        self._add_links(others, messages / self.steps)
        total = sum(group.counts.sum() for group in self.groups)
        for group in self.groups:
            group.counts *= 0.85 / total  # The other trials force nothing.
        self._initial_shares = [(group.counts, group.shares) for group in self.groups]
        #: The rate that one election in one trial without silences stands for, at most.
        self.heaviest = 0.0
        self._weights: Array = np.zeros(0)
        self._choices: Array = np.zeros((0, 3), int)

    @property
    def first_end_ms(self) -> float:
        """The earliest end of the silences that leaves enough history to compute the weights."""
        return self.idle.warm_up_ms + (self.before + self.after + self.steps + 1) * self.step_ms

    def _isolate_leader(self) -> tuple[Cluster, float]:
        """Cuts the leader off a few times, to find the time scale of the protocol.

        Returns a cluster, and a typical time until the leader stepped down or got a rival.
        """
        lost, wait_ms = [], 0.0
        for attempt in range(8):
            cluster = self.idle.start(self.leader, attempt)
            cluster.run_for(self.idle.warm_up_ms + wait_ms)
            if cluster.leader is None and not cluster.run_until_leader():
                continue
            old, start, elected = cluster.leader, cluster.now, cluster.metrics["leaderships"]
            cluster.set_link(Link(loss_probability=0))  # Failed elections would distort the time.
            cluster.isolate("leader")
            span = 0.1
            while span < 1e7 and (cluster.leader, cluster.metrics["leaderships"]) == (old, elected):
                events = cluster.event_count
                while span < 1e7 and cluster.event_count == events:
                    span *= 1.1
                    cluster.run(start + span)
            if span >= 1e7:
                break
            lost.append(span)
            wait_ms = 0.37 * (attempt + 1) * lost[0]
        if not lost:
            raise NoLeaderError(
                f"protocol={self.idle.protocol!r}: must have a leader that steps down or gets a "
                "rival when it is cut off, as protocols with heartbeats or leases do"
            )
        lost_ms, facts = float(np.quantile(lost, 0.7)), [each.facts for each in self.idle.variants]
        if facts and any(facts[0]["deadlines_ms"].values()) and not own_policy(self.idle.protocol):
            # Split votes delay the rival, but a silence need not outlast them.
            attempt_ms = max(
                each["time_scale_ms"] + (each["election_time_ms"] or 0) for each in facts
            )
            lost_ms = min(lost_ms, 2 * attempt_ms)
        return cluster, lost_ms

    def _add_sources(self, *sources: dict[str, Any]) -> list[int]:
        """Adds sources of delay, and returns their indices."""
        self.sources += sources
        return list(range(len(self.sources) - len(sources), len(self.sources)))

    def _add_links(self, others: Sequence[Label], messages_per_step: float) -> None:
        # On an ordered link, each message in turn has this chance to be the late one. With a higher
        # chance, the last messages of a step would hardly be tried, and would have huge weights.
        share = 0.7 / max(1.0, messages_per_step / 2)
        units = [
            self._add_sources(
                {"kind": "link", "from": self.leader, "to": node},
                {"kind": "link", "from": node, "to": self.leader},
            )
            for node in others
        ]
        for ordered in self.orders:
            self.groups += [
                _SilenceGroup(units, each) for each in _link_patterns(self.steps, ordered, share)
            ]
        # A short silence is enough if the follower has just drawn a very short timeout.
        timers = [self._add_sources({"kind": "timeout", "from": node}) for node in others]
        patterns = [
            [
                _silence(n, share=share, once=True) if ordered else _silence(n),
                _silence(min(n + self.steps // 3, self.steps), share=0.55, levels=levels),
            ]
            for ordered in self.orders
            for n in range(0, self.steps * 2 // 3, self.steps // 16)
            for levels in ([2, 6], [5, 14])
        ]
        pairs = [[there, *timer] for (there, _), timer in zip(units, timers, strict=True)]
        self.groups.append(_SilenceGroup(pairs, patterns))
        self.groups[-1].counts[0] += 1.5  # Very short timeouts rarely come together.

    def _simulate(self, request: dict[str, Any], **changes: Any) -> Any:
        protocol = engine_protocol(self.idle.protocol)
        request = {**request, "warm_up_ms": self.idle.warm_up_ms}
        table = _core.sample_silences(*protocol, self.config | changes, request, self.job.stop)
        self.job.trials += request["runs"]
        return table

    def _plain_runs(self, runs: range, from_ms: float, to_ms: float, **changes: Any) -> Any:
        window = {"step_ms": to_ms - from_ms, "before": 1, "after": 0, "longest": 0}
        request = {**window, "first": runs.start, "runs": len(runs), "end_ms": [to_ms] * 2}
        return self._simulate(request, **changes)

    def count(self, run: int, span_ms: float, actions: Sequence[Any]) -> Array:
        """Returns the times of the elections of one plain run, in ms since the warm-up."""
        from_ms, runs = self.first_end_ms, range(run, run + 1)
        *_, times_ms = self._plain_runs(runs, from_ms, from_ms + span_ms, actions=list(actions))
        return np.asarray(times_ms) - from_ms

    def count_each(self, runs: range, from_ms: float, to_ms: float, **changes: Any) -> Array:
        """Returns each run's number of elections between two times, with a changed config."""
        return np.array(self._plain_runs(runs, from_ms, to_ms, **changes)[0])

    def sample(self, size: int) -> Array:
        """Runs ``size`` trials and learns from them. Returns each trial's estimate of the rate."""
        request = {
            "step_ms": self.step_ms,
            "before": self.before,
            "after": self.after,
            "longest": self.steps,
            "sources": self.sources,
            "groups": [
                {
                    "units": group.units,
                    "shares": group.counts.tolist(),
                    "patterns": [
                        {"share": share, "silences": pattern}
                        for share, pattern in zip(
                            group.shares.tolist(), group.patterns, strict=True
                        )
                    ],
                }
                for group in self.groups
            ],
        }
        span_ms, weights, choices = self.phases_ms, [], []

        # The silences must fall evenly on all phases of the protocol's periodic timers. Some may
        # be undeclared, so the time is the sum of two uniform offsets, which favours no phase.
        def run(part: int, runs: Array) -> Any:
            earliest = self.first_end_ms + part * span_ms / 4
            own = {
                "first": first + int(runs[0]),
                "runs": runs.size,
                "end_ms": [earliest, earliest + span_ms],
            }
            return self._simulate(request | own)

        first, parts = self._first_trial + self.trials, np.array_split(np.arange(size), 4)
        found = list(self.map(run, range(4), parts))
        for runs, (weight, leaderless, chosen, _) in zip(parts, found, strict=True):
            weights.append(weight * (1 - leaderless))
            choices.append(chosen.reshape(-1, 3).astype(int) + np.array([self.trials, 0, 0]))
            self.trials += runs.size
            self.leaderless += int(leaderless.sum())
        scale = MONTH_MS / self.step_ms
        unforced = 1 - sum(group.counts.sum() for group in self.groups)
        self.heaviest = max(self.heaviest, scale / (unforced * (self.before + self.after)))
        self._weights = np.concatenate([self._weights, *weights])
        self._choices = np.concatenate([self._choices, *choices])
        self._learn_shares(self._weights, self._choices)
        return scale * self._weights[-size:]

    def _learn_shares(self, weights: Array, choices: Array) -> None:
        """Gives each choice the share that it has of the weighted elections (cross-entropy method).

        Each row of ``choices`` holds a trial, its group, and the pattern of one silenced unit.
        """
        if not weights.any():
            return
        # A few huge weights would teach us only their own accidents, so flatten them first.
        weights = weights / weights.max()
        wanted = min(ENOUGH_ELECTIONS, np.count_nonzero(weights) / 2)
        while _effective_size(weights) < wanted:
            weights = weights**0.8
        weights /= weights.sum()
        for index, group in enumerate(self.groups):
            runs, _, patterns = choices[choices[:, 1] == index].T
            silenced = np.bincount(runs, minlength=weights.size)
            counts = np.bincount(silenced, weights, len(group.units) + 1)[1:]
            shares = np.bincount(patterns, weights[runs], len(group.patterns))
            initial_counts, initial_shares = self._initial_shares[index]
            group.counts = _EXPLORING_SHARE * initial_counts + (1 - _EXPLORING_SHARE) * counts
            if shares.any():
                group.shares = (
                    _EXPLORING_SHARE * initial_shares
                    + (1 - _EXPLORING_SHARE) * shares / shares.sum()
                )
