"""Estimates how often a cluster elects a leader although none has crashed.

Frequent elections are counted. Rare ones are estimated by adaptive importance sampling: the engine
forces links to be silent, and weights each election by how unlikely its silences were. This module
learns which silences matter. docs/validation/rare_events.md explains and checks the method.
"""

from __future__ import annotations

import dataclasses
import math
import warnings
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from electionlab import _core
from electionlab._util import system
from electionlab._util.call_errors import explained
from electionlab._util.labels import Label
from electionlab._util.validation import (
    UsageWarning,
    milliseconds,
    real_number,
    user_stacklevel,
    whole_number,
)
from electionlab.cluster.cluster import Cluster, make_config
from electionlab.experiments import nodes_differ
from electionlab.model.network import Link, Machine, Network
from electionlab.model.timeout_policy import warn_if_learning, watch_parameters
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import OptionsByNode, Protocol, own_policy, with_named_policy
from electionlab.sweeps import intervals
from electionlab.sweeps.estimates import Array, Estimate
from electionlab.sweeps.rare_causes import chance_above, values_named

MONTH_MS = 30 * 24 * 3_600_000
#: The longest silence, as a multiple of the time in which an isolated leader loses its role.
_MAX_SILENCE_FACTOR = 1.4
#: The longest silence is divided into this many steps, more if the leader sends more messages.
_MIN_STEPS, _MAX_STEPS = 16, 48
#: This share of the trials ignores what was learned, so that no kind of silence is ruled out.
_EXPLORING_SHARE = 0.4
#: The first rounds only learn. Their weights vary too much to be worth keeping.
_LEARNING_ROUNDS = 4
#: Below this effective number of elections, the variance of the weights is itself too uncertain.
_MIN_EFFECTIVE_ELECTIONS = 30
#: Counting uses at least this many independent runs, whose spread gives its interval.
_COUNTED_RUNS = 6
_STALL_SETTINGS = ("write_delay_ms", "processing_ms", "timer_lateness_ms")


@explained
def needless_elections(
    protocol: Protocol | UserProtocol,
    network: Network | None = None,
    *,
    machine: Machine | None = None,
    machines: Mapping[Any, Machine] | None = None,
    options: OptionsByNode | None = None,
    leader: Label | None = None,
    warm_up_ms: float | None = None,
    relative_error: float = 0.05,
    max_trials: int = 100_000,
    count_events: int | None = None,
    seed: int = 0,
) -> Estimate:
    """Estimates the needless elections in a month of 30 days, even if they are too rare to count.

    An election is needless if a node wins it although the previous leader has not crashed. These
    are the ``false_elections``, and also the elections that the old leader wins again or that
    follow after it has stepped down by itself, as it does with CheckQuorum or a lease. A PreVote
    that fails elects nobody, so it does not count.

    It counts the elections of a few long runs first. If they are too few, it estimates the rate of
    a new leader. That is the rate of a month only if all terms are alike. If links or nodes differ,
    or nodes keep their random timeouts as in etcd, fragile terms end soon and stable ones last.
    The result is then an upper bound. To add faults such as pauses, sweep `experiments.schedule`.

    Args:
        protocol: Any protocol in which a leader that is cut off loses its role or gets a rival.
        network: The links, as for `Cluster`.
        machine: The disks, processors and timers, as for `Cluster`.
        machines: The machines of particular nodes, as for `Cluster`.
        options: The options of particular nodes, as for `Cluster`.
        leader: The node that leads at first. By default the runs take turns.
        warm_up_ms: How long the leader has led before. A timeout policy that learns needs it.
        relative_error: Stop when the standard error is at most this share of the estimate.
        max_trials: Stop after about this many short simulations. At least 1,000.
        count_events: About how many events the long runs may simulate together. The default is 10
            million, or 100,000 with code in Python. With 0, nothing is counted.
        seed: The same seed gives the same result.

    Returns:
        The elections in a month, with a 95 % interval. An upper bound has ``at_most``.

    Warns:
        UsageWarning: The result is only a bound, too few elections were seen, a rare stall of a
            machine could cause more of them, or a policy that learns has no warm-up.

    Raises:
        ValueError: An argument is invalid, or the protocol does not notice a silent leader.

    Example:
        >>> import electionlab as el
        >>> rate = el.sweeps.needless_elections(el.Raft(5), el.Network(loss_probability=0.02))
        >>> 800 < rate.low < rate.high < 1400
        True
    """
    setup: dict[str, Any] = {
        "network": network,
        "machine": machine,
        "machines": machines,
        "options": options,
    }
    Cluster(protocol, **setup, initial_leader=leader, seed=0, record=False)
    policy = own_policy(protocol)
    if warm_up_ms is None:
        warn_if_learning([policy])
    if count_events is None:
        in_python = isinstance(protocol, UserProtocol) or (policy and not policy.library)
        count_events = 10**5 if in_python else 10**7
    warn_if_changed = watch_parameters([policy])
    found = estimate_rate(
        protocol,
        setup,
        leaders=_stable_leaders(protocol, setup),
        first_leader=leader,
        leaders_differ=nodes_differ(protocol, make_config(**setup, seed=0)),
        warm_up_ms=0.0 if warm_up_ms is None else milliseconds("warm_up_ms", warm_up_ms),
        count_events=whole_number("count_events", count_events, 0, 10**11),
        relative_error=real_number("relative_error", relative_error, above=0),
        max_trials=whole_number("max_trials", max_trials, 1000, 10**9),
        seed=whole_number("seed", seed, 0, 2**63 - 1),
    )
    warn_if_changed()
    if found.warning:
        warnings.warn(found.warning, UsageWarning, stacklevel=user_stacklevel())
    return found


def estimate_rate(
    protocol: Protocol | UserProtocol,
    setup: Mapping[str, Any],
    *,
    leaders: Sequence[Label],
    leaders_differ: bool,
    first_leader: Label | None = None,
    warm_up_ms: float = 0.0,
    count_events: int,
    relative_error: float,
    max_trials: int,
    seed: int,
    negligible: float = 0.0,
) -> Estimate:
    """Does the work of `needless_elections`, but leaves it to the caller to show the warning.

    ``setup`` holds arguments of `Cluster`, and ``leaders`` one node of each kind that can lead.
    A rate below ``negligible`` is not made more precise.
    """
    samplers = [_Sampler(protocol, setup, node, warm_up_ms, seed) for node in leaders]
    # If timeouts grow with every mistake, the rate falls for as long as the cluster runs.
    grows = protocol.facts["timeouts_grow"]
    unlike = "links or nodes differ" if leaders_differ and len(leaders) > 1 else ""
    drawn = _timeout_policies(protocol, setup)
    if "drawn_once" in drawn:
        count_events = 0  # Each run has a rate of its own, and a few runs miss the worst draws.
    if grows or drawn & {"drawn_once", "quantised_per_term"}:
        unlike = "nodes keep their timeouts"
    may_differ = bool(unlike) or len(leaders) > 1

    starts = [each for each in samplers if each.leader == first_leader] or samplers
    counted, elections, settled = Estimate(0.0, 0.0, math.inf, 0, 0), 0, False
    for events in (count_events / 10, count_events) if count_events else ():
        counted, elections, longest_share = _count(starts, events)
        # If one term fills much of a run, a month may be filled by terms that are longer still.
        settled = not grows and (not may_differ or longest_share < 0.4)
        precise = counted.relative_half_width <= 2 * relative_error
        if not elections or (precise and not may_differ):
            break
    if elections >= _MIN_EFFECTIVE_ELECTIONS:
        if not settled:
            return _upper_bound(counted, unlike or "the leaders differ")
        if precise or may_differ:
            return counted

    sampled = _sample_rate(samplers, unlike, relative_error, max_trials, negligible)
    doubt = _missed_cause(samplers[0], max(sampled.value, negligible))
    if sampled.high < counted.low or counted.high < sampled.low:
        doubt = doubt or "The trials with forced silences disagree with the counted elections."
    if elections >= _MIN_EFFECTIVE_ELECTIONS and (doubt or sampled.warning):
        return counted
    if doubt:
        warning = f"{doubt} So only counting (count_events) can give an upper end."
        value = min(max(sampled.value, counted.value), counted.high)
        return Estimate(value, 0.0, counted.high, sampled.trials, 0, warning=warning)
    if sampled.warning and not sampled.censored and counted.high < sampled.high:
        value = min(max(sampled.value, counted.value), counted.high)
        return dataclasses.replace(sampled, value=value, high=counted.high)
    return sampled


def _upper_bound(rate: Estimate, reason: str) -> Estimate:
    """Turns the rate of recently elected leaders into a bound for a month."""
    warning = (
        f"The rate is only an upper bound. Because {reason}, some terms are more stable than "
        "others, and these fill most of a month. Only counting (count_events) can give the "
        "rate itself, and nothing is counted with drawn_once."
    )
    return Estimate(rate.high, 0.0, rate.high, rate.trials, 0, at_most=True, warning=warning)


def _timeout_policies(protocol: Protocol | UserProtocol, setup: Mapping[str, Any]) -> set[Any]:
    """Returns the names of the rules by which the nodes draw their timeouts."""
    shared = protocol.options if isinstance(protocol, Protocol) else {}
    every = (shared, *(setup.get("options") or {}).values())
    return {with_named_policy(options).get("timeout_policy") for options in every}


def _count(samplers: Sequence[_Sampler], events: float) -> tuple[Estimate, int, float]:
    """Counts the elections of plain runs that simulate about ``events`` events together.

    Returns the monthly rate, the count, and the largest share of a run that had no election.
    """
    runs = list(samplers) * math.ceil(_COUNTED_RUNS / len(samplers))
    shortest_ms = 20 * runs[0].steps * runs[0].step_ms
    span_ms = min(max(events / len(runs) / runs[0].events_per_ms, shortest_ms), MONTH_MS)
    with system.thread_pool(system.usable_threads()) as pool:
        times = list(pool.map(lambda run: runs[run].count(run, span_ms), range(len(runs))))
    counts, months = [each.size for each in times], span_ms / MONTH_MS
    longest_ms = max(np.diff(each, prepend=0, append=span_ms).max() for each in times)
    # Elections come in bursts, so the runs often vary more than Poisson counts do.
    ends = np.r_[intervals.of_mean(counts), np.divide(intervals.of_count(sum(counts)), len(runs))]
    low, high = max(0.0, float(ends.min()) / months), float(ends.max()) / months
    rate = Estimate(float(np.mean(counts)) / months, low, high, len(runs), 0)
    return rate, sum(counts), longest_ms / span_ms


def _missed_cause(sampler: _Sampler, rate: float) -> str | None:
    """Names a cause of elections that the short trials miss, and that may exceed ``rate``."""
    config, longest_ms = sampler.config, sampler.steps * sampler.step_ms
    for name in _STALL_SETTINGS:
        for delay in values_named(config, name):
            for length_ms in np.linspace(1, 0.2, 9) * longest_ms:
                share = chance_above(1, delay, length_ms)
                if share < 0.01 and share * sampler.events_per_ms * MONTH_MS > rate:
                    return (
                        f"A rare stall may cause more elections than were found: {name} exceeds "
                        f"{length_ms:.0f} ms with a probability of {share:.1g}."
                    )
    # Long outages overlap with each other, and each can cause many elections.
    for name in ("one_way_delay_ms", "reorder_delay_ms") if any(sampler.orders) else ():
        for delay in values_named(config, name):
            if chance_above(1, delay, 3 * longest_ms) > chance_above(0.5, delay, longest_ms):
                return f"A late message ({name}) can block its link for longer than a trial lasts."
    return None


def _sample_rate(
    samplers: Sequence[_Sampler],
    unlike: str,
    relative_error: float,
    max_trials: int,
    negligible: float,
) -> Estimate:
    """Estimates the rate of a new leader. If terms are ``unlike``, it bounds that of the worst."""
    # Each round adapts the silences to the elections seen so far. The weights are unbiased
    # in every round, so the later rounds can be pooled.
    budget = max_trials // len(samplers)
    size = max(100, min(1000, budget // (6 * _LEARNING_ROUNDS)))
    for sampler in samplers:
        for _ in range(_LEARNING_ROUNDS):
            sampler.sample(size)
        # One election often causes another, and the estimate must include these. Learning does not
        # need them, so its trials could be shorter.
        sampler.after = max(sampler.after, 3 * sampler.steps // 2)
    rounds: list[Array] = []
    while True:
        size = max(100, min(2 * size, budget - samplers[0].trials, 50_000))
        rounds.append(np.array([sampler.sample(size) for sampler in samplers]))
        by_leader = np.hstack(rounds)
        rates = by_leader.mean(axis=0)
        value = float(rates.mean())
        scaled = rates / value if value else rates
        error = float(scaled.std(ddof=1)) / math.sqrt(rates.size)
        enough = _effective_size(scaled) >= _MIN_EFFECTIVE_ELECTIONS
        precise = enough and error <= relative_error
        if precise or value < negligible or samplers[0].trials >= budget:
            break
    trials = sum(sampler.trials for sampler in samplers)
    spread = math.exp(1.96 * error)
    if leaderless := sum(sampler.leaderless for sampler in samplers):
        warning = f"{leaderless:,} of {trials:,} trials had no leader to lose; raise warm_up_ms."
        return Estimate(value, value / spread, math.inf, trials, leaderless, warning=warning)
    means, errors = by_leader.mean(axis=1), by_leader.std(axis=1, ddof=1) / math.sqrt(rates.size)
    if enough and (unlike or (means - 3 * errors).max() > (means + 3 * errors).min()):
        worst = Estimate(value, 0.0, float((means + 1.96 * errors).max()), trials, 0)
        return _upper_bound(worst, unlike or "the leaders differ")
    if enough:
        return Estimate(value, value / spread, value * spread, trials, 0)
    # No weight can exceed that of an election in a trial without silences. So treat all elections
    # as a Poisson count with that weight, and use a simple upper limit for the count.
    heaviest = max(sampler.heaviest for sampler in samplers) / rates.size
    value = float(means.max())
    high = value + heaviest * (3.7 + 2 * math.sqrt(value / heaviest))
    seen = "Too few needless elections were" if value else "No needless election was"
    warning = f"{seen} seen in {trials:,} trials with forced silences, so trust only the upper end."
    return Estimate(value, 0.0, high, trials, 0, warning=warning)


def _effective_size(weights: Array) -> float:
    """Returns the number of equal weights that would give an equally precise sum (Kish 1965)."""
    return float(weights.sum() ** 2 / (weights @ weights)) if weights.any() else 0.0


def _stable_leaders(protocol: Protocol | UserProtocol, setup: Mapping[str, Any]) -> list[Label]:
    """Returns the nodes that stay leader on a perfect network, or one of them if all are alike."""
    # A protocol or a policy may choose a timeout by the node's rank.
    differ = (
        protocol.facts["usual_leader"] != "any"
        or own_policy(protocol)
        or nodes_differ(protocol, make_config(**setup, seed=0))
    )
    found: dict[Label, None] = {}
    for node in protocol.labels:
        try:
            cluster = Cluster(
                protocol,
                network=Network(one_way_delay_ms=0.1),
                options=setup.get("options"),
                initial_leader=node,
                seed=0,
                record=False,
            )
        except ValueError:
            continue  # The node cannot lead, for example because it does not vote.
        cluster.run(max_events=200 * protocol.nodes)
        if cluster.leader is not None:
            found[cluster.leader] = None
            if not differ:
                break
    if not found:
        raise ValueError(f"protocol={protocol!r}: must keep a leader on a perfect network")
    return list(found)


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


def _link_orderings(network: Network) -> list[bool]:
    """Lists True if one late message can silence some link, and False if it can take many."""
    default, orders = network.to_config(), set()
    for link in [default, *({**default, **each["link"]} for each in default["links"])]:
        resends = bool(link.get("retransmission_timeout_ms"))
        orders.add(resends or bool(link.get("fifo")))
        if link.get("loss_probability") and not resends:
            orders.add(False)
    return sorted(orders)


def _link_patterns(steps: int, ordered: bool) -> list[list[list[dict[str, Any]]]]:
    """Returns several lists of patterns for a link from the leader and the link back."""
    lengths, none = range(1, steps + 1), _silence(0)
    # On a link that keeps the order, one late message holds up all later ones.
    how: dict[str, Any] = {"share": 0.7, "once": True} if ordered else {}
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


class _Sampler:
    """Runs trials with one initial leader, and adapts their silences to the elections it sees."""

    def __init__(
        self,
        protocol: Protocol | UserProtocol,
        setup: Mapping[str, Any],
        leader: Label,
        warm_up_ms: float,
        seed: int,
    ) -> None:
        self.protocol, self.leader = protocol, leader
        self.warm_up_ms: float = warm_up_ms
        self.trials = self.leaderless = 0
        # No two leaders share a trial, and the counted runs have the lowest numbers.
        self._first_trial = 10**10 * (protocol.labels.index(leader) + 1)
        self.sources: list[dict[str, Any]] = []
        self.groups: list[_SilenceGroup] = []
        cluster, lost_ms = self._isolate_leader(setup, warm_up_ms, seed)
        others = [node for node in cluster.labels if node != leader]
        if cluster.quorum_kind == "service":
            others = others[protocol.nodes - 1 :]  # The leader depends only on the services.
        self.orders = _link_orderings(setup.get("network") or Network())
        # A silence begins at the start of a step. So that it can begin with any heartbeat, a step
        # must be shorter than the time between two messages. Ordered links do not need this,
        # because their silences pick one message at random.
        sent = max(node["sent"] for node in cluster.metrics["messages"]["by_node"])
        messages = sent / max(1, len(others)) / cluster.now * _MAX_SILENCE_FACTOR * lost_ms
        most = _MIN_STEPS if all(self.orders) else _MAX_STEPS
        self.steps: int = min(max(math.ceil(1.3 * messages), _MIN_STEPS), most)
        self.step_ms: float = _MAX_SILENCE_FACTOR * lost_ms / self.steps
        # An election counts if it comes within this many steps before or after the silences end.
        self.before: int = self.steps // 2
        self.after: int = self.before
        calm = Cluster(protocol, **setup, initial_leader=leader, seed=seed, record=False)
        calm.run_for(10 * lost_ms)
        self.events_per_ms: float = calm.event_count / calm.now
        self.config = make_config(**setup, initial_leader=leader, seed=seed)
        if not isinstance(protocol.nodes_as_given, int):
            self.config["labels"] = protocol.nodes_as_given
        self._add_links(others)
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
        return self.warm_up_ms + (self.before + self.after + self.steps + 1) * self.step_ms

    def _isolate_leader(
        self, setup: Mapping[str, Any], warm_up_ms: float, seed: int
    ) -> tuple[Cluster, float]:
        """Cuts the leader off a few times, to find the time scale of the protocol.

        Returns a cluster, and a typical time until the leader stepped down or got a rival.
        """
        lost, wait_ms = [], 0.0
        for attempt in range(8):
            cluster = Cluster(
                self.protocol,
                **setup,
                initial_leader=self.leader,
                seed=(seed + attempt) % 2**63,
                record=False,
            )
            cluster.run_for(warm_up_ms + wait_ms)
            if cluster.leader is None and not cluster.run_until_leader():
                continue
            old, start, elected = cluster.leader, cluster.now, cluster.metrics["leaderships"]
            cluster.set_link(Link(loss_probability=0))  # Failed elections would distort the time.
            cluster.isolate("leader")
            span = 0.1
            while span < 1e7 and (cluster.leader, cluster.metrics["leaderships"]) == (old, elected):
                span *= 1.1
                cluster.run(start + span)
            if span >= 1e7:
                break
            lost.append(span)
            wait_ms = 0.37 * (attempt + 1) * lost[0]
        if not lost:
            raise ValueError(
                f"protocol={self.protocol!r}: must have a leader that steps down or gets a rival "
                "when it is cut off, as protocols with heartbeats or leases do"
            )
        return cluster, float(np.quantile(lost, 0.7))

    def _add_sources(self, *sources: dict[str, Any]) -> list[int]:
        """Adds sources of delay, and returns their indices."""
        self.sources += sources
        return list(range(len(self.sources) - len(sources), len(self.sources)))

    def _add_links(self, others: Sequence[Label]) -> None:
        units = [
            self._add_sources(
                {"kind": "link", "from": self.leader, "to": node},
                {"kind": "link", "from": node, "to": self.leader},
            )
            for node in others
        ]
        for ordered in self.orders:
            self.groups += [
                _SilenceGroup(units, each) for each in _link_patterns(self.steps, ordered)
            ]
        # A short silence is enough if the follower has just drawn a very short timeout.
        timers = [self._add_sources({"kind": "timeout", "from": node}) for node in others]
        patterns = [
            [
                _silence(n, share=0.7, once=True) if ordered else _silence(n),
                _silence(min(n + self.steps // 3, self.steps), share=0.55, levels=levels),
            ]
            for ordered in self.orders
            for n in range(0, self.steps * 2 // 3, self.steps // 16)
            for levels in ([2, 6], [5, 14])
        ]
        pairs = [[there, *timer] for (there, _), timer in zip(units, timers, strict=True)]
        self.groups.append(_SilenceGroup(pairs, patterns))
        self.groups[-1].counts[0] += 1.5  # Very short timeouts rarely come together.

    def _simulate(self, request: dict[str, Any]) -> Any:
        protocol = self.protocol
        name, options = (
            (protocol.engine_name, protocol.options)
            if isinstance(protocol, Protocol)
            else (protocol, protocol._engine_options())
        )
        return _core.sample_silences(name, protocol.nodes, options, self.config, request)

    def count(self, run: int, span_ms: float) -> Array:
        """Returns the times of the elections of one plain run, in ms since the warm-up."""
        window = {"step_ms": span_ms, "before": 1, "after": 0, "longest": 0}
        end_ms = [self.first_end_ms + span_ms] * 2
        *_, times_ms = self._simulate({**window, "first": run, "runs": 1, "end_ms": end_ms})
        return np.asarray(times_ms) - self.first_end_ms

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
        span_ms, weights, choices = self.steps * self.step_ms, [], []

        # The silences must fall evenly on all phases of the protocol's periodic timers. We do not
        # know the periods, so the time is the sum of two uniform offsets, which favours no phase.
        def run(part: int, runs: Array) -> Any:
            earliest = self.first_end_ms + part * span_ms / 4
            own = {
                "first": first + int(runs[0]),
                "runs": runs.size,
                "end_ms": [earliest, earliest + span_ms],
            }
            return self._simulate(request | own)

        first, parts = self._first_trial + self.trials, np.array_split(np.arange(size), 4)
        with system.thread_pool(system.usable_threads()) as pool:
            found = list(pool.map(run, range(4), parts))
        for runs, (weight, leaderless, chosen, _) in zip(parts, found, strict=True):
            weights.append(weight)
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
        wanted = min(_MIN_EFFECTIVE_ELECTIONS, np.count_nonzero(weights) / 2)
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
