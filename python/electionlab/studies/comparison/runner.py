"""Takes all measurements of a comparison, one protocol at a time."""

from __future__ import annotations

import dataclasses
import functools
import math
from collections.abc import Callable, Mapping
from typing import Any

from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Resource
from electionlab.protocols.catalog import WITH_WORKLOAD, Protocol
from electionlab.studies.comparison.costs import (
    Growth,
    first_messages,
    fitted_order,
    measure_election,
    orders_to_try,
)
from electionlab.studies.comparison.faults import FAULTS, FaultContext, hour
from electionlab.studies.comparison.measurement import Measurement, estimate_column
from electionlab.studies.comparison.selection import ending, ending_estimates, estimates_of, trial
from electionlab.studies.comparison.settings import Subject, actors_of, labels_of
from electionlab.sweeps.chunks import Columns
from electionlab.sweeps.estimates import Estimate, bounded_mean
from electionlab.sweeps.run import for_each_seed

#: The cluster sizes at which the cost of an election is measured.
SIZES = (3, 4, 5, 6, 7, 9, 11, 13, 16, 20, 25)
#: Additional, larger cluster sizes at which only the ring algorithms are measured.
LARGE_SIZES = (50, 100)
#: The number of progress bar steps for one protocol's row of the table.
STEPS = 2 + len(FAULTS)
#: The kinds of faults under which the comparison counts stale writes. A stale write comes from a
#: leader that has already been replaced.
PAUSES = ("pause", "partition")

_HOUR_MS = 3_600_000.0
# How many timeouts a cluster may take to agree on a leader.
_PATIENCE = 200


@dataclasses.dataclass(frozen=True)
class Plan:
    """The settings of one call to `compare`.

    All faults are scaled to ``timeout_ms``. It is the longest timeout, because much shorter faults
    would test nothing.
    """

    nodes: int
    timeout_ms: float
    runs: int
    trials: int
    hours: int
    seed: int
    threads: int

    @property
    def patience_ms(self) -> float:
        """How long a cluster may take to agree on a leader after the faults."""
        return _PATIENCE * self.timeout_ms


@functools.lru_cache(maxsize=4096)  # because all protocols of a comparison meet the same faults
def _faults_of(
    during: Callable[[FaultContext], dict[str, Any]], given: FaultContext
) -> Mapping[str, Any]:
    return during(given)


class ProtocolBenchmark:
    """Takes the measurements of one protocol, and holds their results.

    Most of the time goes into `scaling` and `fencing`, which the printed table does not show. So
    these are measured only when they are first read.

    Args:
        subject: The protocol to measure.
        plan: The settings of the comparison.
        step: It is called `STEPS` times, to advance the progress bar.

    Attributes:
        subject: The protocol that was measured.
        basics: Its elections and its runs under faults, at its own cluster size.
    """

    def __init__(self, subject: Subject, plan: Plan, step: Callable[[], object]) -> None:
        self.subject = subject
        self._plan = dataclasses.replace(plan, nodes=subject.protocol.nodes)
        self.basics = self._measure_elections(subject.protocol.nodes, plan.trials)
        step()
        fails_over = subject.about["fails_over"]
        for name, fault in FAULTS.items():
            self.basics += (
                self._measure_under_fault(name, fault.during, 60 * plan.timeout_ms, plan.runs)
                if fails_over
                else self._measure_endings(name)
            )
            step()
        if fails_over:
            self.basics += self._measure_under_fault("hour", hour, _HOUR_MS, plan.hours)
        step()

    @functools.cached_property
    def scaling(self) -> list[Measurement]:
        """The elections at the other cluster sizes, and the special case at all sizes."""
        found = []
        for n in self._sizes():
            if n != self._plan.nodes:
                trials = max(self._plan.trials // (20 if n in LARGE_SIZES else 5), 5)
                found += self._measure_elections(n, trials)
        return found + self._measure_special_case()

    @property
    def everything(self) -> list[Measurement]:
        """All measurements."""
        return self.basics + self.fencing + self.scaling

    @property
    def growth(self) -> Growth:
        """How the messages per election grow with the cluster size."""
        fails_over = self.subject.about["fails_over"]
        return self._fit_growth("failover_messages" if fails_over else "first_messages")

    @property
    def special_metric(self) -> str:
        """The metric of the protocol's special case, or "" if it has none.

        The special cases are a ring with its ids in the worst order, and Paxos with one proposer.
        """
        if not self.subject.is_resizable:
            return ""
        if self.subject.depends_on_order:
            return "worst_order_messages"
        return "one_proposer_messages" if "proposers" in self.subject.options else ""

    def _run_seeds(self, play: Callable[[int], Mapping[str, Any]], runs: int) -> Columns:
        return for_each_seed(
            play, runs, seed=self._plan.seed, threads=self._plan.threads, progress=False
        )

    def _measurements(
        self, figures: Mapping[tuple[str, str], Estimate], fault: str = "", n: int = 0
    ) -> list[Measurement]:
        nodes, seed = n or self._plan.nodes, self._plan.seed
        return [
            Measurement(
                **vars(figure),
                protocol=self.subject.label,
                requirement=about,
                metric=metric,
                fault=fault,
                nodes=nodes,
                seed=seed,
            )
            for (about, metric), figure in figures.items()
        ]

    def _fit_growth(self, metric: str) -> Growth:
        points = [one for one in self.basics + self.scaling if one.metric == metric]
        points.sort(key=lambda one: one.nodes)
        # A lower bound does not say how the cost grows.
        costs = [math.nan if one.at_least else one.value for one in points]
        return fitted_order([one.nodes for one in points], costs)

    def _sizes(self) -> list[int]:
        if not self.subject.is_resizable:
            return [self._plan.nodes]
        large = LARGE_SIZES if "initiators" in self.subject.options else ()
        return sorted({*SIZES, *large, self._plan.nodes})

    def _measure_elections(self, n: int, trials: int) -> list[Measurement]:
        """Measures the cost and speed of undisturbed elections among ``n`` nodes."""
        patience_ms = _PATIENCE * self.subject.timeout_ms
        found = self._run_seeds(
            lambda seed: measure_election(self.subject, n, patience_ms, seed).row(), trials
        )
        figures = {
            ("performance", "first_messages"): estimate_column(found, "first_messages", "mean"),
            ("performance", "failover_messages"): estimate_column(found, "messages", "mean"),
            ("performance", "leader_share"): bounded_mean(found["leader_share"], 1),
            ("performance", "quiet_messages_per_s"): estimate_column(found, "quiet_per_s", "mean"),
        }
        for level, label in ((0.05, "p05"), (0.5, "p50"), (0.95, "p95")):
            for key in ("first_ms", "detection_ms", "election_ms", "failover_ms"):
                figures["performance", f"{key}_{label}"] = estimate_column(found, key, level)
        return self._measurements(figures, n=n)

    def _measure_special_case(self) -> list[Measurement]:
        """Measures `special_metric` at each cluster size."""
        patience_ms, measured = self._plan.patience_ms, []
        for n in self._sizes() if self.special_metric else ():
            tries = (
                [{"order": order} for order in orders_to_try(n)]
                if self.subject.depends_on_order
                else [{"proposers": [1]}]
            )
            tried = [
                self._run_seeds(
                    lambda seed, n=n, o=options: first_messages(  # type: ignore[misc]
                        self.subject, n, patience_ms, o, seed
                    ),
                    5,
                )
                for options in tries
            ]
            costs = [estimate_column(found, "sent", "mean") for found in tried]
            # An order whose elections did not finish may be worse than all others.
            worst = max(costs, key=lambda cost: (cost.at_least, cost.value))
            measured += self._measurements({("performance", self.special_metric): worst}, n=n)
        return measured

    def _fault_contexts(self, end_ms: float) -> Callable[[int], FaultContext]:
        """Returns a function that builds the `FaultContext` for a run's seed."""
        plan = self._plan
        protocol = self.subject.make(plan.nodes)
        actors, labels = actors_of(protocol), tuple(labels_of(protocol))
        return lambda seed: FaultContext(plan.timeout_ms, end_ms, plan.nodes, actors, seed, labels)

    def _measure_under_fault(
        self, name: str, during: Callable[[FaultContext], dict[str, Any]], end_ms: float, runs: int
    ) -> list[Measurement]:
        """Measures how well the protocol meets each requirement under one kind of fault."""
        plan, subject, context = self._plan, self.subject, self._fault_contexts(end_ms)
        protocol = subject.make(plan.nodes)
        found = self._run_seeds(
            lambda seed: trial(
                protocol,
                _faults_of(during, context(seed)),
                subject.network,
                end_ms,
                plan.patience_ms,
                seed,
            ),
            runs,
        )
        figures = estimates_of(found, end_ms / _HOUR_MS, epochs=subject.about["epochs"])
        return self._measurements(figures, name)

    def _measure_endings(self, fault: str) -> list[Measurement]:
        """For a one-shot protocol, counts the leaders that remain after one kind of fault.

        A one-shot protocol holds a single election and never replaces its leader.
        """
        plan, subject = self._plan, self.subject
        (median_ms,) = (one.value for one in self.basics if one.metric == "first_ms_p50")
        found = self._run_seeds(
            lambda seed: ending(subject, fault, plan.nodes, median_ms, plan.patience_ms, seed),
            plan.runs,
        )
        return self._measurements(ending_estimates(found), fault)

    @functools.cached_property
    def fencing(self) -> list[Measurement]:
        """How many stale writes a shared resource accepts, per 1000, if the protocol supports one.

        A write is stale if its leader has been replaced. The measurement runs with and without
        fencing tokens, under pauses and under partitions.
        """
        plan, subject, end_ms = self._plan, self.subject, 60 * self._plan.timeout_ms
        if not (isinstance(subject.protocol, Protocol) and subject.protocol.name in WITH_WORKLOAD):
            return []
        context, measured = self._fault_contexts(end_ms), []

        def stale(resource: Resource, fault: str, seed: int) -> dict[str, float]:
            cluster = Cluster(
                subject.make(plan.nodes),
                network=subject.network,
                resource=resource,
                seed=seed,
                record=False,
                **FAULTS[fault].during(context(seed)),
            )
            cluster.run(until=end_ms)
            state: dict[str, Any] = cluster.resource or {}
            accepted = state["accepted"]
            return {"stale": 1000 * state["stale"] / accepted if accepted else math.nan}

        for fencing in ("none", "token"):
            resource = Resource(
                fencing=fencing, work_interval_ms=plan.timeout_ms / 15, work_ms=plan.timeout_ms / 60
            )
            for fault in PAUSES:
                found = self._run_seeds(
                    lambda seed, r=resource, f=fault: stale(r, f, seed),  # type: ignore[misc]
                    plan.runs,
                )
                metric = f"stale_writes_per_1000_fencing_{fencing}"
                figure = bounded_mean(found["stale"], 1000)
                measured += self._measurements({("uniqueness", metric): figure}, fault)
        return measured
