"""Laws that relate the metrics of different runs, so that they need no reference."""

from __future__ import annotations

import math
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab import actions, experiments
from tests.reference.scenarios import timeout_ms
from tests.support import FAIL_OVER

PRESETS = {name: preset.make(3) for name, preset in el.presets.items()}
PROTOCOLS = {
    **{kind.__name__: kind(3) for kind in FAIL_OVER},
    "CheckQuorum": el.Raft(3, check_quorum=True),
    "RaftLog with CheckQuorum": el.RaftLog(3, check_quorum=True, pre_vote=True),
    **PRESETS,
}
WITH_QUORUM = [n for n, p in PROTOCOLS.items() if el.Cluster(p, seed=0)._quorum_kind != "none"]


def trials(protocol: Any, experiment: Any, count: int, **settings: Any) -> Any:
    return el.sweep(protocol, experiment=experiment, trials=count, threads=1, **settings)


def assert_same_distribution(one: Any, other: Any, metric: str) -> None:
    """The test of Kolmogorov and Smirnov, which fails by chance once in 100,000 times."""
    a, b = (np.sort(result[metric]) for result in (one, other))
    values = np.concatenate([a, b])
    gaps = a.searchsorted(values, "right") / len(a) - b.searchsorted(values, "right") / len(b)
    limit = math.sqrt(math.log(2 / 1e-5) / 2 * (1 / len(a) + 1 / len(b)))
    assert abs(gaps).max() < limit, (metric, a.mean(), b.mean())


@pytest.mark.slow
@pytest.mark.parametrize("experiment", ["leader_crash", "pause", "partition", "cold_start"])
@pytest.mark.parametrize("odd", ["link", "machine", "options"])
@pytest.mark.parametrize("kind", [el.Raft, el.RaftLog, el.Lease, el.ZkLock, el.ZkRecipe])
@pytest.mark.filterwarnings("ignore:.*lasting_ms")
def test_renaming_or_reordering_the_nodes_changes_no_distribution(
    kind: Any, odd: str, experiment: str
) -> None:
    def run(nodes: list[Any], special: Any) -> Any:
        protocol, settings = kind(nodes), {}
        if odd == "link":
            others = [n for n in el.Cluster(protocol, seed=0).labels if n != special]
            far = el.Link(one_way_delay_ms=(25, 35))
            settings["network"] = el.Network(links={(special, n): far for n in others})
        elif odd == "machine":
            settings["machines"] = {special: el.Machine(processing_ms=(5, 15))}
        elif "priorities" in protocol.options:
            priorities = {n: 100 if n == special else 50 for n in nodes}
            protocol = kind(sorted(nodes), priorities=priorities).replace(nodes=nodes)
        else:
            own = (
                {"retry_interval_ms": (5, 10)}
                if kind is el.Lease
                else {"ping_interval_ms": (20, 30)}
            )
            settings["options"] = {special: own}
        return trials(protocol, getattr(experiments, experiment)(), 600, **settings)

    first = run([1, 2, 3], 1)
    for other in run(["a", "b", "z"], "z"), run([3, 1, 2], 1):
        for metric in set(experiments.Experiment.metrics) - {"old_leader", "leader"}:
            assert_same_distribution(first, other, metric)


@pytest.mark.slow
@pytest.mark.parametrize("name", WITH_QUORUM)
def test_a_successor_takes_as_long_after_an_isolation_as_after_a_crash(name: str) -> None:
    protocol, unit = PROTOCOLS[name], timeout_ms(PROTOCOLS[name])
    # Messages are so fast that hardly any is in flight at the fault.
    network = el.Network(one_way_delay_ms=(0.1, 0.2))
    ends = {"measure_from": 0, "initial_leader": 1, "horizon_ms": 50 * unit}
    crashed, isolated = (
        trials(
            protocol,
            experiments.schedule([((unit, 2 * unit), fault)], **ends),
            600,
            network=network,
        )
        for fault in (actions.crash(1), actions.isolate(1))
    )
    assert np.isfinite(crashed["elected_ms"]).all()
    for metric in ("detection_ms", "elected_ms", "agreed_ms"):
        assert_same_distribution(crashed, isolated, metric)


@pytest.mark.slow
@pytest.mark.parametrize("name", PRESETS)
def test_the_default_experiment_equals_a_crash_at_any_moment_of_a_long_run(name: str) -> None:
    protocol, unit = PRESETS[name], timeout_ms(PRESETS[name])
    crash = ((10 * unit, 20 * unit), actions.crash("leader"))
    late = experiments.schedule([crash], measure_from=0, horizon_ms=50 * unit)
    default, long_run = trials(protocol, None, 10_000), trials(protocol, late, 3000)
    for metric in ("detection_ms", "elected_ms", "agreed_ms"):
        assert_same_distribution(default, long_run, metric)


# Garcia-Molina assumes that neither pauses nor partitions occur.
@pytest.mark.filterwarnings("ignore:.*violated an invariant")
@pytest.mark.parametrize("fault", ["leader_crash", "pause", "partition"])
@pytest.mark.parametrize("name", PROTOCOLS)
def test_a_longer_fault_does_not_change_an_election_that_had_ended(name: str, fault: str) -> None:
    protocol, unit = PROTOCOLS[name], timeout_ms(PROTOCOLS[name])
    length = "restart_after_ms" if fault == "leader_crash" else "lasting_ms"
    experiment = getattr(experiments, fault)(horizon_ms=20 * unit)
    over = {f"experiment.{length}": [3 * unit, 6 * unit]}
    result = trials(protocol, experiment, 10, over=over, common_random_numbers=True)
    for metric in ("detection_ms", "elected_ms", "agreed_ms"):
        short, long = (result.column(metric, point=point) for point in (0, 1))
        ended = np.fmin(short, long) < 3 * unit
        assert ended.any()
        assert np.array_equal(short[ended], long[ended])


def is_calm(cluster: el.Cluster) -> bool:
    metrics = cluster.metrics
    return metrics["leaderships"] == 1 and not (metrics["candidacies"] or metrics["no_leader_ms"])


@pytest.mark.slow
@pytest.mark.parametrize("name", PROTOCOLS)
def test_an_initial_leader_survives_every_delay_that_a_running_cluster_survives(name: str) -> None:
    protocol, unit = PROTOCOLS[name], timeout_ms(PROTOCOLS[name])
    leader = trials(protocol, None, 1).cluster(0, 0).config["initial_leader"]

    def start(delay_ms: float, seed: int, leader: Any = leader) -> el.Cluster:
        network = el.Network(one_way_delay_ms=delay_ms)
        return el.Cluster(protocol, network=network, initial_leader=leader, seed=seed, record=False)

    running, survived = start(1, seed=0), []
    for delay_ms in np.arange(0.02, 2, 0.02) * unit:
        running.set_link(el.Link(one_way_delay_ms=delay_ms))
        running.run_for(20 * unit)
        if not is_calm(running):
            break
        survived.append(delay_ms)
    assert len(survived) > 1
    # The last delay is at the limit, where chance decides.
    for seed, delay_ms in enumerate(survived[:-1]):
        fresh = start(delay_ms, seed)
        fresh.run(10 * unit)
        # A cluster that cannot elect a leader on these links never comes to run on them.
        cold = start(delay_ms, seed, None)
        assert is_calm(fresh) or not cold.run_until_leader(agreed=True, max_events=5000), delay_ms


@pytest.mark.parametrize(
    "network",
    [
        {"loss_probability": 0.1},
        {"duplicate_probability": 0.2},
        {"loss_probability": 0.02, "transport": "tcp"},
        {"one_way_delay_ms": (30, 70)},
    ],
    ids=["loss", "duplicates", "tcp", "slow"],
)
@pytest.mark.parametrize(
    "kind", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.Zab, el.ZkRecipe, el.Lease]
)
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_a_bad_network_costs_at_most_ten_times_the_events(kind: Any, network: Any) -> None:
    def events(seed: int, **link: Any) -> int:
        cluster = el.Cluster(kind(24), network=el.Network(**link), seed=seed, record=False)
        cluster.run(until=1500, max_events=150_000)
        if cluster.leader:
            cluster.crash("leader")
        cluster.run(until=3000, max_events=150_000)
        assert cluster.now == 3000, f"seed {seed}"
        return cluster.event_count

    for seed in range(5):
        assert events(seed, **network) <= 10 * events(seed), f"seed {seed}"
