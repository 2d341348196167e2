"""Simulates a cluster with given timeouts to estimate its failover time and stability.

Stability is measured in needless leader changes, in which a leader is replaced although it has not
crashed.

docs/validation/advice_method.md explains the estimators.
"""

from __future__ import annotations

import bisect
import collections
import dataclasses
import functools
import math
from typing import Any

import numpy as np

from electionlab import actions, experiments
from electionlab.cluster.cluster import make_config
from electionlab.model.network import Link, Machine
from electionlab.protocols.catalog import make_protocol
from electionlab.sweeps.choice import NEGLIGIBLE
from electionlab.sweeps.deadlines import MONTH_MS
from electionlab.sweeps.estimates import Array, Estimate
from electionlab.sweeps.needless import Effort, IdleCluster, estimate_rate
from electionlab.sweeps.run import sweep
from electionlab.tools.advise.conditions import Conditions, Stalls
from electionlab.tools.advise.systems import Model

HOURS_PER_MONTH = 30 * 24
#: The ratio of the longest to the shortest stall in one group. Stalls of similar length form a
#: group, and only one length per group is simulated, to save time.
_CLASS_RATIO = 1.07
#: If the estimator for the network does not converge, its result may be too low by this factor.
#: This is a margin that we chose.
_UNCONVERGED_MARGIN = 100


@dataclasses.dataclass(frozen=True)
class Rate:
    """The expected leader changes per month, under two assumptions about rare long delays.

    ``lognormal`` assumes that delays beyond the measured percentiles have a log-normal tail, and
    ``heavy`` assumes a power law.
    """

    lognormal: Estimate
    heavy: float


def _estimate_mean(values: Array) -> Estimate:
    """Returns the mean of non-negative values, with a 95% interval by the normal approximation."""
    mean, half = float(values.mean()), 1.96 * float(values.std(ddof=1)) / math.sqrt(values.size)
    return Estimate(mean, max(0.0, mean - half), mean + half, values.size, 0)


class Costs:
    """Estimates the failover time and the needless leader changes for one choice of timeouts."""

    def __init__(
        self, family: str, model: Model, conditions: Conditions, trials: int, seed: int
    ) -> None:
        self.family, self.model, self.conditions = family, model, conditions
        self.trials, self.seed = trials, seed
        self._network, self._calm_network = conditions.network(), conditions.network(calm=True)
        self._slowest_ms = conditions.slowest_ms

    def _run_trials(self, experiment: Any, trials: int, **changes: Any) -> dict[str, Array]:
        """Runs a simulation experiment ``trials`` times, and returns each measured quantity.

        The runs are split evenly among the members that may be the initial leader. Every call uses
        the same random numbers.
        """
        leaders = self.conditions.leaders
        each = math.ceil(trials / len(leaders))
        setup = {"protocol": self.model.protocol, "network": self._network, **changes}
        # Use a constant fsync time, because slow fsyncs are counted separately as stalls.
        setup.setdefault("machine", Machine(write_delay_ms=self.conditions.fsync.median))
        parts = [
            sweep(
                **setup,
                experiment=experiment.replaced(leader=leader),
                trials=each,
                first_trial=each * leader,
                seed=self.seed,
                common_random_numbers=True,
                threads=1,
                progress=False,
            )
            for leader in leaders
        ]
        names = parts[0].measures
        return {name: np.concatenate([part.column(name) for part in parts]) for name in names}

    # --- after a crash ----------------------------------------------------------------------------

    def failovers_ms(self) -> Array:
        """Simulates leader crashes, and returns the time in ms to elect a new leader in each run.

        The time is NaN for a run in which no new leader is elected.
        """
        model, load = self.model, []
        if self.family in ("etcd", "hashicorp") and self.conditions.writes_per_second:
            # Simulate client writes, because they affect the election. Some members' logs then lag
            # behind when the leader crashes, so those members cannot win.
            gap_ms = max(1000 / self.conditions.writes_per_second, model.interval_ms / 2)
            write = actions.command("leader", "Propose", value=1)
            load = [actions.at_random(write, every_ms=min(gap_ms, 1e9), repair_after_ms=False)]
        crash = experiments.leader_crash(
            heartbeat_interval_ms=model.interval_ms,
            after_heartbeats=8 if self.family == "kubernetes" else 2,
            until="elected",
            horizon_ms=20 * model.longest_ms + 10_000,
        )
        machine = Machine(write_delay_ms=self.conditions.fsync.delay)
        protocol = model.protocol
        if self.conditions.members == 1:
            # A restarted replica has a new identity, so it waits for the lease as a standby does.
            protocol = make_protocol("kubernetes_lease", 2, protocol.options)
        runs = self._run_trials(crash, self.trials, protocol=protocol, faults=load, machine=machine)
        return np.asarray(runs["elected_ms"][runs["measured"] > 0])

    # --- without faults ---------------------------------------------------------------------------

    def idle(self, trials: int, **changes: Any) -> tuple[Estimate, Estimate]:
        """Simulates the cluster without faults.

        Returns the messages per minute and the leader changes per month.
        """
        span_ms = 200 * self.model.interval_ms
        start = (
            self.model.leader_timeout_ms,
            self.model.leader_timeout_ms + self.model.interval_ms,
        )
        watch = experiments.schedule(
            [(start, actions.heal())], measure_from=0, until="horizon", horizon_ms=span_ms
        )
        runs = self._run_trials(watch, trials, **changes)
        changed = runs["leaderships"]
        sent = runs["messages"] * self.model.message_share
        messages = _estimate_mean(sent * (60_000 / span_ms))
        return messages, _estimate_mean(changed * (MONTH_MS / span_ms))

    def lease_writes(self) -> Estimate:
        """Estimates how many times per minute the leader writes to its Kubernetes lease.

        Each write is a request and a reply, so the simulated message count is halved.
        """
        alone = make_protocol("kubernetes_lease", 1, self.model.protocol.options)
        sent, _ = self.idle(50, protocol=alone)
        return Estimate(sent.value / 2, sent.low / 2, sent.high / 2, sent.trials, 0)

    def of_network(self) -> tuple[Estimate, Rate]:
        """Estimates how many messages are sent, and how often the network causes a leader change.

        Returns the messages per minute, and the leader changes per month due to packet loss and
        latency.
        """
        messages, counted = self.idle(max(30, self.trials // 20))
        trips = self.conditions.round_trips.values()
        # Without loss and with constant delays, nothing rare can happen, so counting is enough.
        if not self.conditions.loss and all(t.delay.spec["kind"] == "constant" for t in trips):
            return messages, Rate(counted, counted.value)
        rate = self.network_rate()
        heavy = self.network_rate(heavy=True) if any(trip.measured for trip in trips) else rate
        return messages, Rate(rate, max(rate.value, heavy.value))

    def network_rate(self, *, heavy: bool = False) -> Estimate:
        """Estimates how many times a month packet loss and delays cost the leader its role."""
        # Members with the same round trips to the others have the same rate.
        alike: dict[frozenset[Any], int] = {}
        for leader in self.conditions.leaders:
            trips = [trip for (a, _), trip in self.conditions.round_trips.items() if a == leader]
            alike.setdefault(frozenset(collections.Counter(trips).items()), leader)
        config = make_config(
            network=self.conditions.network(heavy=heavy),
            machine=Machine(write_delay_ms=self.conditions.fsync.median),
            seed=self.seed,
        )
        effort = Effort(
            count_events=250 * self.trials,
            relative_error=0.15,
            max_trials=len(alike) * max(4000, 3 * self.trials),
            negligible=NEGLIGIBLE / _UNCONVERGED_MARGIN,
        )
        idle = IdleCluster(self.model.protocol, config)
        rate = estimate_rate(idle, effort, leaders=list(alike.values()))
        return dataclasses.replace(rate, high=min(rate.high, _UNCONVERGED_MARGIN * rate.value))

    # --- stalls -----------------------------------------------------------------------------------

    def of_stalls(self, stalls: Stalls) -> Rate:
        """Estimates how many leader changes per month are caused by stalls.

        A stall is a pause, a slow fsync or an outage.

        It simulates stalls of many lengths, and weights each outcome by how often stalls of that
        length occur.
        """
        per_month, length = stalls.per_hour * HOURS_PER_MONTH, stalls.length
        longest = 1.2 * self.model.longest_ms + 4 * (self._slowest_ms + self.conditions.fsync.p99)
        top = math.ceil(math.log(longest / self.model.leader_timeout_ms, _CLASS_RATIO))
        edges = self.model.leader_timeout_ms * _CLASS_RATIO ** np.arange(top, -25, -1.0)
        above = length.above(edges)
        shares = np.diff(above, prepend=0)
        heavy_shares = np.diff(length.above(edges, heavy=True), prepend=0)
        classes = np.flatnonzero(shares + heavy_shares).tolist()

        @functools.cache
        def simulate(k: int) -> Array:
            typical = length.exceeded_by(above[k] - shares[k] / 2)
            return self._stalls_depose_leader(
                stalls, float(np.clip(typical, edges[k], edges[k] * _CLASS_RATIO))
            )

        # Use bisection to find the shortest stall that deposes the leader in every run. Longer
        # stalls will depose it too, so they need no simulation.
        certain = bisect.bisect(classes, False, key=lambda k: not simulate(k).all())
        outcomes, heavy, unseen = [], [], 0.0
        for k in classes:
            lost = simulate(max(k, classes[certain - 1]) if certain else k)
            outcomes.append(per_month * shares[k] * lost)
            heavy.append(per_month * heavy_shares[k] * lost)
            # No stall of this length deposed the leader, so treat all shorter stalls as harmless
            # too.
            if not lost.any():
                borderline = self._stalls_depose_leader(
                    stalls, float(edges[k] * _CLASS_RATIO**1.5)
                ).any()
                if borderline:
                    # No run deposed the leader, but the true probability may still be above zero.
                    # If an event never occurs in n runs, its probability is below 3/n with 95%
                    # confidence (the "rule of three"). Add that bound to the upper estimate.
                    unseen = float(per_month * shares[k] * 3 / lost.size)
                break
        if not outcomes:
            return Rate(Estimate(0.0, 0.0, 0.0, 0, 0), 0.0)
        rates = np.sum(outcomes, axis=0)
        mean = _estimate_mean(rates)
        average = _changes_with_lasting_timeouts if self.family == "etcd" else np.mean
        value = min(mean.value, float(average(rates)))
        low = mean.low * (value / mean.value) if value else 0.0
        high = min(mean.high + unseen, per_month)  # A stall deposes the leader at most once.
        lognormal = dataclasses.replace(mean, value=value, low=low, high=high)
        return Rate(lognormal, float(average(np.sum(heavy, axis=0))))

    def _stalls_depose_leader(self, stalls: Stalls, length_ms: float) -> Array:
        """Simulates one stall per run, and returns for each run whether the leader was deposed."""
        model, trials = self.model, max(30, self.trials // 10)
        first = (8 if self.family == "kubernetes" else 2) * model.interval_ms + self._slowest_ms
        last = first + math.ceil(model.leader_timeout_ms / model.interval_ms) * model.interval_ms
        # The experiment starts measuring at its first action. No link is cut, so this heal()
        # changes nothing and only marks that start.
        moments: list[Any] = [(first / 2, actions.heal())]
        if stalls.kind == "pause":
            moments += [((first, last), actions.pause("leader", resume_after_ms=length_ms))]
        elif self.family == "etcd":
            write = actions.command("leader", "Propose", value=1)
            moments += [(first, actions.set_disk("leader", length_ms)), ((first, last), write)]
        else:
            # The API server's outage should begin at a random point between two lease renewals. The
            # outage starts at a fixed time, so randomise the time of the preceding renewal instead.
            begin, end = self._outage_actions(stalls)
            moments += [((first - model.interval_ms, first), actions.fire(1, "retry"))]
            moments += [(last, action) for action in begin]
            moments += [(last + length_ms, action) for action in end]
        over = last + length_ms + model.leader_timeout_ms
        stall = experiments.schedule(
            [*moments, (over, actions.heal())], measure_from=0, until="elected", horizon_ms=over
        )
        runs = self._run_trials(stall, trials, network=self._calm_network)
        if self.family == "etcd":
            return np.asarray((runs["epochs_with_candidates"] > 0) | (runs["censored"] > 0))
        # The simulator counts a new leadership when a paused leader resumes. The leader has not
        # changed, so ignore that leadership.
        resumed = int(stalls.kind == "pause")
        return np.asarray((runs["leaderships"] > resumed) | (runs["censored"] > 0))

    def _outage_actions(self, stalls: Stalls) -> tuple[list[Any], list[Any]]:
        """Returns the simulator actions that begin and end a Kubernetes API server outage."""
        server = self.conditions.members + 1
        electors = list(range(1, server))
        if stalls.kind == "disk":
            return [actions.pause(server)], [actions.resume(server)]
        if stalls.kind == "slow":
            slow, fast = (
                Link(one_way_delay_ms=self._slowest_ms / 2 + extra, retransmission_timeout_ms=0)
                for extra in (stalls.slow_ms, 0)
            )
            return (
                [actions.set_link(slow, electors, server, both_ways=False)],
                [actions.set_link(fast, electors, server, both_ways=False)],
            )
        begin, end = [actions.cut(electors, server)], [actions.heal()]
        # The API server refuses requests during this outage. Model that by shortening the request
        # timeout, so that each request fails after one round trip.
        if stalls.kind == "refusing":
            timeout_ms = self.model.protocol.options["request_timeout_ms"]
            for node in electors:
                begin.append(actions.set_options(node, request_timeout_ms=self._slowest_ms + 1))
                end.append(actions.set_options(node, request_timeout_ms=timeout_ms))
        return begin, end


def _changes_with_lasting_timeouts(rates: Array) -> float:
    """Returns the mean number of etcd leader changes per month.

    Each term is weighted by its duration.

    An etcd follower draws its random election timeout once per term. Each value in ``rates`` is the
    number of leader changes per month for one draw of the timeouts. A term with long timeouts
    survives more stalls and lasts longer, so it gets more weight. A term is assumed to last a month
    at most.
    """
    ended = -np.expm1(-rates)
    months = np.divide(ended, rates, out=np.ones_like(rates), where=rates > 0)
    return float(ended.mean() / months.mean())
