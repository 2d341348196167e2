"""Measures whether a protocol keeps a single, stable leader under faults, and how it recovers."""

from __future__ import annotations

import dataclasses
import math
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.optional import or_plain_text
from electionlab._util.progress import count_progress
from electionlab._util.validation import MAX_MS, no_such, real_number, whole_number
from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Machine, Network
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol
from electionlab.studies.comparison.faults import FAULTS, FaultContext
from electionlab.studies.comparison.measurement import (
    NOT_APPLICABLE,
    Measurement,
    estimate_column,
    frame_of,
)
from electionlab.studies.comparison.settings import (
    DELAY_MS,
    TIMEOUT_MS,
    Subject,
    actors_of,
    labels_of,
)
from electionlab.sweeps.chunks import Columns
from electionlab.sweeps.estimates import Estimate, bounded_mean, estimate, rate
from electionlab.sweeps.run import for_each_seed

if TYPE_CHECKING:
    import pandas as pd

#: A function that takes a run's seed and returns the `Cluster` arguments for that run's faults.
FaultArguments = Callable[[int], Mapping[str, Any]]


def faulty_cluster(
    protocol: Protocol | UserProtocol,
    fault_arguments: Mapping[str, Any],
    network: Network,
    seed: int,
) -> Cluster:
    """Builds a cluster with scheduled faults. It uses ``network`` unless the faults override it."""
    arguments = {"network": network, "one_leader_at_a_time": True, **fault_arguments}
    return Cluster(protocol, seed=seed, record=False, **arguments)


def end_faults(cluster: Cluster) -> None:
    """Heals all links, restarts every crashed member, and resumes every paused member."""
    cluster.heal()
    for node in list(cluster.nodes.values())[: cluster.protocol.nodes]:
        if node.role == "down":
            cluster.restart(node.node)
        elif node.role == "paused":
            cluster.resume(node.node)


def trial(
    protocol: Protocol | UserProtocol,
    fault_arguments: Mapping[str, Any],
    network: Network,
    end_ms: float,
    patience_ms: float,
    seed: int,
) -> dict[str, float]:
    """Runs a cluster under faults, and then measures how the cluster recovers.

    The faults are repaired at `end_ms`. The nodes then have `patience_ms` to agree on a leader.

    Returns:
        The measures of the run. ``two_share``, ``agreed_share`` and ``led_share`` are the shares of
        the time under faults with two leaders, with agreement, and with a leader. ``splits`` counts
        how often two nodes began to act as leader at once, even for an instant, and ``one_epoch``
        says whether two led in the same epoch. ``recovered_ms`` is the time from the repair until
        agreement, or until the timeout if ``recovered_ms_censored`` is set. ``changes`` counts
        leader changes, and ``unexplained`` those that no fault explains. ``survived`` counts leader
        failures that were followed by a new leader. ``led_1`` and so on count each node's lost
        leaderships. ``sent_per_s`` is the message rate, and ``effects`` counts the actions that
        took effect.
    """
    cluster = faulty_cluster(protocol, fault_arguments, network, seed)
    cluster.run(until=end_ms)
    metrics = cluster.metrics
    effects = sum(entry["effective"] for entry in cluster.fault_report["actions"].values())
    splits = _count_violations(cluster, "one_leader_at_a_time")
    end_faults(cluster)
    found = bool(cluster.run_until_leader(patience_ms, agreed=True))
    recovered = cluster.now - end_ms if found else patience_ms
    led = [0] * protocol.nodes
    for failover in metrics["failovers"]:
        led[cluster.labels.index(failover["leader"])] += 1
    elapsed_ms, unconnected_ms = metrics["elapsed_ms"], metrics["no_connected_leader_ms"]
    return {
        "two_share": metrics["split_brain_ms"] / elapsed_ms,
        "splits": splits,
        "one_epoch": _count_violations(cluster, "one_leader_per_epoch") > 0,
        "recovered_ms": recovered,
        "recovered_ms_censored": not found,
        "agreed_share": 1 - metrics["no_agreed_leader_ms"] / elapsed_ms,
        "led_share": 1 - metrics["no_leader_ms"] / elapsed_ms,
        "connected_share": math.nan if unconnected_ms is None else 1 - unconnected_ms / elapsed_ms,
        "changes": metrics["leader_changes"],
        "unexplained": metrics["unexplained_changes"],
        "false_elections": metrics["false_elections"],
        "survived": metrics["failures_survived"],
        "sent_per_s": metrics["messages"]["sent"] / (elapsed_ms / 1000),
        "effects": effects,
        **{f"led_{node}": count for node, count in enumerate(led, 1)},
    }


def _count_violations(cluster: Cluster, invariant: str) -> int:
    return sum(violation["invariant"] == invariant for violation in cluster.violations)


def _jain_index(counts: Sequence[float]) -> float:
    """Jain's fairness index: 1 if all n nodes led equally often, and 1/n if only one led."""
    total = sum(counts)
    return total**2 / (len(counts) * sum(c * c for c in counts)) if total else math.nan


def estimates_of(found: Columns, hours: float, *, epochs: bool) -> dict[tuple[str, str], Estimate]:
    """Summarises a protocol's runs under faults as statistics with confidence intervals.

    ``found`` has the measures of each run. The result's keys are (requirement, measure).

    Each run lasted ``hours`` hours.
    """
    runs, both = len(found["splits"]), (found["splits"] > 0) | (found["two_share"] > 0)
    led = [float(counts.sum()) for name, counts in found.items() if re.match(r"led_\d", name)]
    in_one_epoch = estimate(found["one_epoch"] > 0, "share") if epochs else NOT_APPLICABLE
    connected = found["connected_share"]
    with_quorum = NOT_APPLICABLE if any(map(math.isnan, connected)) else bounded_mean(connected, 1)
    return {
        ("uniqueness", "runs_with_two_leaders_at_once"): estimate(both, "share"),
        ("uniqueness", "two_leaders_at_once_per_h"): rate(found["splits"], hours),
        ("uniqueness", "time_with_two_leaders"): bounded_mean(found["two_share"], 1),
        ("uniqueness", "runs_with_two_leaders_in_one_epoch"): in_one_epoch,
        ("liveness", "runs_that_agree_again"): estimate(
            found["recovered_ms_censored"] == 0, "share"
        ),
        ("liveness", "recovery_ms"): estimate_column(found, "recovered_ms", 0.5),
        ("fault tolerance", "failures_survived_per_h"): rate(found["survived"], hours),
        ("fault tolerance", "time_led"): bounded_mean(found["led_share"], 1),
        ("fault tolerance", "time_led_with_a_quorum"): with_quorum,
        ("agreement", "time_in_agreement"): bounded_mean(found["agreed_share"], 1),
        ("stability", "unexplained_changes_per_h"): rate(found["unexplained"], hours),
        ("stability", "leader_changes_per_h"): rate(found["changes"], hours),
        ("stability", "false_elections_per_h"): rate(found["false_elections"], hours),
        ("fairness", "jain_index"): Estimate(_jain_index(led), math.nan, math.nan, runs, 0),
        ("performance", "messages_per_s"): estimate_column(found, "sent_per_s", "mean"),
    }


def ending(
    subject: Subject, fault: str, nodes: int, election_ms: float, patience_ms: float, seed: int
) -> dict[str, float]:
    """Injects a fault into a run and reports how the run ends.

    This is for protocols that elect a leader only once.

    Args:
        subject: The protocol to run.
        fault: A name of `FAULTS`.
        nodes: The cluster size.
        election_ms: The duration of an election without faults.
        patience_ms: How long the run continues after the repair.
        seed: The seed of the run.

    Returns:
        ``leaders`` is the number of nodes that act as leader at the end, and ``agreed`` says
        whether all nodes follow one leader.
    """
    protocol = subject.make(nodes, seed)
    end_ms = 4 * election_ms
    given = FaultContext(election_ms, end_ms, nodes, actors_of(protocol), seed, labels_of(protocol))
    cluster = faulty_cluster(protocol, FAULTS[fault].once(given), subject.network, seed)
    cluster.run(until=end_ms)
    end_faults(cluster)
    cluster.run_for(patience_ms)
    leaders = sum(node.role == "leader" for node in list(cluster.nodes.values())[:nodes])
    return {"leaders": leaders, "agreed": bool(cluster.run_until_leader(0, agreed=True))}


def ending_estimates(found: Columns) -> dict[tuple[str, str], Estimate]:
    """Returns the shares of runs that end with no leader, one leader or several leaders.

    The result also has the share of runs that end with all nodes following the same leader.
    """
    leaders = found["leaders"]
    return {
        ("uniqueness", "runs_that_end_with_one_leader"): estimate(leaders == 1, "share"),
        ("liveness", "runs_that_end_with_no_leader"): estimate(leaders == 0, "share"),
        ("uniqueness", "runs_that_end_with_two_leaders"): estimate(leaders > 1, "share"),
        ("liveness", "runs_that_end_with_agreement"): estimate(found["agreed"] > 0, "share"),
    }


@explained
class Requirements:
    """The result of `requirements`: one protocol's measurements under each kind of fault.

    Attributes:
        protocol: The protocol that was tested.
        measurements: All measurements.
        effects: By fault: how many actions took effect in all runs together.
    """

    def __init__(
        self,
        protocol: Protocol | UserProtocol,
        measurements: list[Measurement],
        effects: dict[str, int],
    ) -> None:
        self.protocol = protocol
        self.measurements = measurements
        self.effects = effects

    def to_frame(self) -> pd.DataFrame:
        """Returns one row per measurement, with the columns of `Measurement`."""
        return frame_of(self.measurements)

    def __str__(self) -> str:
        first = self.measurements[0]
        lines = [f"{self.protocol!r}, {first.trials} runs each, from seed {first.seed}"]
        for fault, effects in self.effects.items():
            lines.append(f"{fault or 'no faults'} ({effects} actions took effect)")
            for found in self.measurements:
                if found.fault == fault:
                    lines.append(f"  {found.requirement:<16}{found.measure:<36}{found}")
        return "\n".join(lines)

    @or_plain_text
    def _repr_html_(self) -> str:
        return str(self.to_frame().drop(columns=["protocol"]).to_html(index=False))


@explained
def requirements(
    protocol: Protocol | UserProtocol,
    faults: str | Sequence[str] | Mapping[str, Mapping[str, Any] | FaultArguments] = tuple(FAULTS),
    *,
    plan: Mapping[str, Any] | None = None,
    network: Network | None = None,
    machine: Machine | None = None,
    runs: int = 100,
    seconds: float = 100.0,
    patience_s: float = 100.0,
    timeout_ms: float = TIMEOUT_MS,
    seed: int = 1,
    threads: int = 0,
    progress: bool | None = None,
) -> Requirements:
    """Measures how well a protocol meets the requirements of an election under faults.

    Each run has ``seconds`` of faults. Then all faults end, and the cluster has ``patience_s`` to
    agree. The report covers uniqueness, liveness, fault tolerance, performance, stability,
    agreement and fairness. docs/protocols/compare.md defines each measure.

    Args:
        protocol: A built-in protocol or a `UserProtocol`.
        faults: Names of `FAULTS`; or a dictionary from a name of yours to arguments of `Cluster`
            (``{"lossy": {"network": el.Network(loss_probability=0.2)}}``), or to a function that
            gives them for a seed.
        plan: An additional fault plan, as arguments of `Cluster`.
        network: The network, unless a fault overrides it. By default, delays are 5 to 10 ms.
        machine: The machine of every node, unless a fault overrides it.
        runs: The number of runs per fault, at least 1.
        seconds: The simulated time with faults. Must be positive.
        patience_s: Simulated time to agree afterwards, above 0.
        timeout_ms: The time scale of the faults in `FAULTS`.
        seed: Seed of the first run; run i has seed + i.
        threads: The number of threads, or 0 for one per core.
        progress: Whether to show a progress bar. By default, one appears after 2 s.

    Returns:
        The measurements, each with its 95 % confidence interval.

    Raises:
        ValueError: An argument is out of range, or a fault is unknown.
    """
    if not isinstance(protocol, (Protocol, UserProtocol)):
        raise ValueError(
            f"protocol={protocol!r}: must be a protocol such as electionlab.Raft(nodes=5)"
        )
    runs = whole_number("runs", runs, 1, 10**7)
    seed = whole_number("seed", seed, 0, 2**62)
    threads = whole_number("threads", threads, 0, 1024)
    timeout_ms = real_number("timeout_ms", timeout_ms, above=0)
    end_ms = 1000 * real_number("seconds", seconds, above=0)
    patience_ms = 1000 * real_number("patience_s", patience_s, above=0)
    spans = {"timeout_ms": timeout_ms, "seconds": end_ms, "patience_s": patience_ms}
    for name, span_ms in spans.items():
        if span_ms > MAX_MS / 3:
            raise ValueError(f"{name}: {span_ms:g} ms; must be at most {MAX_MS / 3:.0f} ms")
    epochs = protocol.epochs if isinstance(protocol, UserProtocol) else protocol.about["epochs"]
    links = network or Network(one_way_delay_ms=DELAY_MS)
    own = {} if machine is None else {"machine": machine}
    figures: list[Measurement] = []
    effects: dict[str, int] = {}
    by_fault = _faults_by_name(faults, protocol, timeout_ms, end_ms)
    if plan is not None:
        by_fault["plan"] = _custom_fault("plan", plan)
    if not by_fault:
        raise ValueError(f"faults={faults!r}: must be one or more, or give a plan")
    columns: dict[str, Columns] = {}
    with count_progress(progress, "run") as on_progress:
        for number, (name, fault_arguments) in enumerate(by_fault.items()):
            columns[name] = for_each_seed(
                lambda run, t=fault_arguments: trial(  # type: ignore[misc]
                    protocol, _merge_arguments(own, t(run)), links, end_ms, patience_ms, run
                ),
                runs,
                seed=seed,
                threads=threads,
                progress=lambda done, _, before=number * runs: on_progress(  # type: ignore[misc]
                    before + done, runs * len(by_fault)
                ),
            )
    for name, found in columns.items():
        effects[name] = int(found["effects"].sum())
        figures += [
            Measurement(
                **vars(figure),
                protocol=protocol.name,
                requirement=about,
                measure=measure,
                fault=name,
                nodes=protocol.nodes,
                seed=seed,
            )
            for (about, measure), figure in estimates_of(
                found, end_ms / 3_600_000, epochs=epochs
            ).items()
        ]
    return Requirements(protocol, figures, effects)


def _merge_arguments(
    own: Mapping[str, Any], fault_arguments: Mapping[str, Any]
) -> Mapping[str, Any]:
    """Merges the caller's `Cluster` arguments (``own``) with those that set up a fault.

    If both set the same argument, the fault's value is used.
    """
    arguments = dict(fault_arguments)
    if "machine" in own and "machine" in arguments:
        said = {
            f.name: value
            for f in dataclasses.fields(Machine)
            if (value := getattr(arguments["machine"], f.name)) is not None
        }
        arguments["machine"] = dataclasses.replace(own["machine"], **said)
    return {**own, **arguments}


def _faults_by_name(
    faults: Any, protocol: Protocol | UserProtocol, timeout_ms: float, end_ms: float
) -> dict[str, FaultArguments]:
    if isinstance(faults, Mapping):
        return {name: _custom_fault(name, arguments) for name, arguments in faults.items()}
    if isinstance(faults, str):
        faults = [faults]
    if not isinstance(faults, Iterable):
        raise ValueError(
            f"faults={faults!r}: must be names of electionlab.studies.FAULTS, or a dict"
        )
    actors, labels = actors_of(protocol), labels_of(protocol)
    chosen: dict[str, FaultArguments] = {}
    for name in faults:
        if name not in FAULTS:
            raise no_such("faults", name, FAULTS)
        chosen[name] = lambda seed, during=FAULTS[name].during: during(  # type: ignore[misc]
            FaultContext(timeout_ms, end_ms, protocol.nodes, actors, seed, labels)
        )
    return chosen


def _custom_fault(name: str, arguments: Any) -> FaultArguments:
    if isinstance(arguments, Mapping):
        return lambda _: arguments
    if not callable(arguments):
        raise ValueError(
            f"faults[{name!r}]={arguments!r}: must be a dict of Cluster arguments, or a function "
            "of a seed that gives one"
        )
    checked: FaultArguments = arguments
    return checked
