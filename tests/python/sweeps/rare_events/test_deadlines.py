"""The bound of the spurious elections that follows from a protocol's deadlines."""

from __future__ import annotations

import math
import runpy
from typing import Any

import pytest

import electionlab as el
from electionlab.cluster.cluster import make_config
from electionlab.sweeps import intervals
from electionlab.sweeps.rare_events import silences
from electionlab.sweeps.rare_events.deadlines import MONTH_MS
from tests.support import ROOT

FAMILIES = {
    cls.name: cls(3) for cls in (el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.ZkRecipe, el.Lease)
}
DECLARING = {
    name: protocol
    for name, protocol in (
        {name: cls(3) for name, cls in el.protocols.PROTOCOLS.items()}
        | {f"preset {name}": preset.make(3) for name, preset in el.presets.items()}
    ).items()
    if any(protocol.facts["deadlines_ms"].values())
}


def bound(protocol: Any, **setup: Any) -> float:
    idle = silences.IdleCluster(protocol, make_config(**setup, seed=0))
    leaders = silences.usual_leaders(idle)
    samplers = [silences.Sampler(idle, node, map, silences.Job()) for node in leaders]
    return silences.deadline_bound(idle, samplers)


def counted_at_least(protocol: Any, events: int, **setup: Any) -> float:
    """The lower confidence limit of the monthly rate in a plain run with seed 1."""
    cluster = el.Cluster(protocol, **setup, initial_leader=3, seed=1, record=False)
    cluster.run(max_events=events // 10)
    start_ms, before = cluster.now, cluster.metrics["leaderships"]
    cluster.run(max_events=events)
    count = cluster.metrics["leaderships"] - before
    return intervals.of_count(count)[0] * MONTH_MS / (cluster.now - start_ms)


def test_a_lease_that_is_as_short_as_the_step_of_its_time_stamps_is_not_called_safe() -> None:
    lease = el.KubernetesLease(
        5, lease_duration_ms=1000, renew_deadline_ms=600, retry_period_ms=125
    )
    assert bound(lease) > counted_at_least(lease, 10**5) > 0


@pytest.mark.parametrize("name", FAMILIES)
def test_a_network_that_cannot_miss_a_deadline_has_a_rate_of_zero(name: str) -> None:
    rate = el.sweeps.spurious_elections(FAMILIES[name], count_events=10**5)
    assert (rate.high, rate.warning, rate.at_most) == (0, None, False)


@pytest.mark.slow
@pytest.mark.parametrize("name", DECLARING)
def test_no_leader_is_lost_within_the_declared_deadlines(name: str) -> None:
    protocol = DECLARING[name]
    interval_ms = protocol.facts["heartbeat_interval_ms"]
    longest_ms = 0.99 * min(
        (ms - interval_ms * (kind != "request")) / (1 if kind == "heartbeat" else 2)
        for kind, ms in protocol.facts["deadlines_ms"].items()
        if ms
    )
    # A mix of the two extremes on ordered links makes the longest gaps.
    network = el.Network(
        one_way_delay_ms=0, reorder_probability=0.1, reorder_delay_ms=longest_ms, fifo=True
    )
    assert counted_at_least(protocol, 200_000, network=network) == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", FAMILIES)
@pytest.mark.parametrize(
    "setup",
    [
        {"network": el.Network(loss_probability=0.1)},
        {"network": el.Network(loss_probability=0.001, retransmission_timeout_ms=300)},
        {"network": el.Network(one_way_delay_ms=el.delays.lognormal(3, 1.3), fifo=True)},
        {"machine": el.Machine(timer_lateness_ms=el.delays.hyperexponential(0.1, 300, 0.001))},
        {"machine": el.Machine(processing_ms=el.delays.hyperexponential(0.1, 300, 0.001))},
    ],
    ids=["loss", "tcp", "tail", "timers", "processor"],
)
def test_the_bound_is_above_the_count(name: str, setup: Any) -> None:
    assert counted_at_least(FAMILIES[name], 500_000, **setup) <= bound(FAMILIES[name], **setup)


def test_the_bound_counts_the_heartbeats_that_must_be_lost() -> None:
    """Six heartbeats fit into 320 ms. Each of two followers can start three elections."""
    raft, network = el.Raft(3, election_timeout_ms=(320, 420)), el.Network(loss_probability=0.02)
    by_hand = 3 * 2 * MONTH_MS / 50 * 0.02**6
    assert bound(raft, network=network) == pytest.approx(by_hand, rel=0.05)


@pytest.mark.parametrize(
    "setup",
    [
        {"options": {2: {"election_timeout_ms": (54, 3000)}}},
        {"network": el.Network(links={(3, 1): el.Link(one_way_delay_ms=(5, 120))})},
        {"machines": {2: el.Machine(timer_lateness_ms=(0, 100))}},
        {"machine": el.Machine(clock_drift_ppm=(-490_000, 490_000))},
    ],
)
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_one_node_or_link_that_can_miss_a_deadline_rules_out_zero(setup: Any) -> None:
    assert bound(el.Raft(3), **setup) > 0


@pytest.mark.parametrize(
    ("protocol", "network", "counted"),
    [
        (
            el.Bully(3, minimum_nodes=2, leader_timeout_ms=300),
            el.Network(loss_probability=5e-4),
            55,
        ),
        (
            el.HeartbeatElection(3, partition_handling="pause_minority"),
            el.Network(links={((2, 3), 1): el.Link(loss_probability=0.13)}),
            55,
        ),
        (
            el.KubernetesLease(3),
            el.Network(one_way_delay_ms=(0, 1900), duplicate_probability=0.01),
            3,
        ),
        (el.Zab(3), el.Network(one_way_delay_ms=112), 2.1e6),
    ],
)
def test_punctual_heartbeats_do_not_always_keep_a_leader(
    protocol: Any, network: el.Network, counted: float
) -> None:
    """The monthly rates are from long plain runs."""
    assert bound(protocol, network=network) > counted


def test_a_timeout_policy_has_no_deadlines() -> None:
    class Hasty(el.TimeoutPolicy):
        def timeout(self, state: Any, node: Any) -> tuple[int, int]:
            return 54, 300

    assert bound(el.Raft(3, timeout_policy=Hasty())) == math.inf


@pytest.mark.parametrize("nodes", [3, 4, 5])
@pytest.mark.parametrize("preset", ["etcd", "hashicorp_raft", "kafka_kraft"])
@pytest.mark.parametrize("kind", ["heartbeat", "reply"])
def test_it_takes_the_declared_number_of_silent_links_to_depose_a_leader(
    kind: str, preset: str, nodes: int
) -> None:
    protocol = el.presets[preset].make(nodes)
    if kind == "heartbeat":
        protocol = protocol.replace(check_quorum=False)
    needed = protocol.facts["deadline_misses"][kind]
    assert needed > 1
    for silent in (needed - 1, needed):
        cluster = el.Cluster(protocol, initial_leader=nodes, seed=1, record=False)
        for node in range(1, silent + 1):
            cluster.cut(*((nodes, node) if kind == "heartbeat" else (node, nodes)))
        cluster.run_for(60_000)
        assert (cluster.metrics["leaderships"] > 1) == (silent == needed)


@pytest.mark.slow
@pytest.mark.parametrize(
    "network",
    [
        el.Network(loss_probability=0.02),
        el.Network(loss_probability=0.0003, retransmission_timeout_ms=250),
    ],
    ids=["loss", "tcp"],
)
def test_the_bound_for_several_silent_links_is_above_the_sampled_rate(network: el.Network) -> None:
    raft = el.Raft(3, election_timeout_ms=(210, 260), pre_vote=True)
    sampled = el.sweeps.spurious_elections(raft, network, count_events=0, relative_error=0.2)
    with_pre_vote, without = (
        bound(each, network=network) for each in (raft, raft.replace(pre_vote=False))
    )
    assert 0 < sampled.low < sampled.high < with_pre_vote < without / 10


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_the_defaults_of_etcd_are_shown_to_be_safe_between_regions() -> None:
    bench = runpy.run_path(str(ROOT / "bench/accuracy/tradeoff_choice.py"))
    etcd = el.presets["etcd"].make(bench["REGIONS"])
    assert bound(etcd, network=bench["regions"](0.001)) < 0.1


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_the_clock_with_the_most_drift_decides_whether_a_deadline_can_be_missed() -> None:
    # Node 2's shortest timeout lasts 60 / 1.15 = 52 ms, and heartbeats arrive up to 55 ms apart.
    raft = el.Raft(3, election_timeout_ms=(60, 120), heartbeat_interval_ms=50)
    machines = {1: el.Machine(clock_drift_ppm=10), 2: el.Machine(clock_drift_ppm=150_000)}
    assert el.sweeps.spurious_elections(raft, machines=machines, count_events=0).high > 0
