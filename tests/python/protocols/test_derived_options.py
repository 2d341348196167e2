"""Options that the user did not set follow those that were set, or the run's seed."""

import pickle
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el

CLASSES = el.protocols.PROTOCOLS
RINGS = [cls for cls in CLASSES.values() if "shuffle" in cls(3).options]
PROTOCOLS = {name: cls(3) for name, cls in CLASSES.items()} | {
    name: preset.make(3) for name, preset in el.presets.items()
}


@pytest.mark.parametrize("name", PROTOCOLS)
@pytest.mark.parametrize("factor", [0.1, 100])
def test_one_changed_time_works_or_the_option_to_set_is_named(name: str, factor: float) -> None:
    protocol = PROTOCOLS[name]
    times = {key: time for key, time in protocol.options.items() if key.endswith("_ms")}
    for option, time in times.items():
        value = np.multiply(time, factor).tolist()
        try:
            changed = protocol.replace(**{option: value})
        except (ValueError, el.types.UsageWarning) as error:
            named = {key for key in times if key in str(error)}
            assert named > {option}
            continue
        assert changed.options[option] == pytest.approx(value)
        assert changed.replace(**{option: time}) == protocol
        if name in el.presets:
            for key in el.presets[name].options.keys() - {option}:
                assert changed.options[key] == protocol.options[key]


@pytest.mark.parametrize("name", sorted(CLASSES.keys() - {"etcd_recipe"}))  # needs whole seconds
def test_no_option_jumps_or_objects_while_the_timeout_grows(name: str) -> None:
    protocol = PROTOCOLS[name]
    times = {key: t for key, t in protocol.options.items() if key.endswith("_ms") and np.all(t)}
    for option, time in times.items():
        if protocol.facts["time_scale_ms"] in np.ravel(time):
            rows = [
                protocol.replace(**{option: np.multiply(time, 1.25**k).tolist()}).options
                for k in range(-10, 20)
            ]
            values = np.array([np.hstack([row[key] for key in times]) for row in rows])
            growth = values[1:] / values[:-1]
            assert 1 <= growth.min() <= growth.max() < 1.251


def test_a_timeout_does_not_follow_its_interval() -> None:
    with pytest.warns(el.types.UsageWarning, match="election_timeout_ms"):
        assert el.Raft(3, heartbeat_interval_ms=150).options["election_timeout_ms"] == [150, 300]
    with pytest.raises(ValueError, match="session_timeout_ms"):
        el.ZkRecipe(3, tick_ms=2000)
    with pytest.raises(ValueError, match="lease_ttl_ms"):
        el.Lease(3, renew_interval_ms=10_000)
    with pytest.raises(ValueError, match="renew_deadline_ms"):
        el.KubernetesLease(3, retry_period_ms=20_000)


@pytest.mark.parametrize(
    ("protocol", "option", "follows"),
    [
        (el.Bully(3, leader_timeout_ms=120), "heartbeat_interval_ms", 40),
        (el.Ring(3, leader_timeout_ms=45), "heartbeat_interval_ms", 15),
        (el.Raft(3, election_timeout_ms=(60, 120)), "heartbeat_interval_ms", 20),
        (el.Raft(3, election_timeout_ms=(3000, 6000)), "heartbeat_interval_ms", 50),
        (el.MultiPaxos(3, leader_timeout_ms=(45, 90)), "heartbeat_interval_ms", 15),
        (el.ZkRecipe(3, session_timeout_ms=12_000), "tick_ms", 2000),
        (el.Lease(3, lease_ttl_ms=30_000), "renew_interval_ms", 10_000),
        (el.KubernetesLease(3, lease_duration_ms=12_000), "retry_period_ms", 1600),
        (el.KubernetesLease(3, lease_duration_ms=60_000), "retry_period_ms", 2000),
    ],
)
def test_a_cluster_with_one_given_time_keeps_its_leader(
    protocol: Any, option: str, follows: Any
) -> None:
    assert protocol.options[option] == follows
    cluster = el.Cluster(protocol, initial_leader=3, seed=1)
    cluster.run_for(20 * protocol.facts["time_scale_ms"])
    assert cluster.metrics["leaderships"] == 1


def test_a_planted_bug_keeps_the_times_that_do_not_fit() -> None:
    broken = el.KubernetesLease(2, renew_deadline_ms=20_000, mutations=["retry_longer_than_ttl"])
    assert broken.options["lease_duration_ms"] == 15_000


def test_a_real_session_timeout_needs_no_second_option() -> None:
    over = {"session_timeout_ms": [6000, 30_000]}
    result = el.sweep(el.ZkRecipe(3), over=over, trials=5, threads=1)
    assert list(result.to_frame()["trials"]) == [5, 5]
    recipe = el.ZkRecipe(3, session_timeout_ms=30_000)
    assert recipe.options["tick_ms"] == recipe.options["poll_interval_ms"] == 2000
    assert repr(recipe) == "ZkRecipe(nodes=3, session_timeout_ms=30000)"
    for copy in (pickle.loads(pickle.dumps(recipe)), recipe.with_workload(el.Resource())):
        assert copy.replace(session_timeout_ms=600).options["tick_ms"] == 100


@pytest.mark.parametrize("session_ms", [4000, 4001, 5000, 5999])
@pytest.mark.parametrize("kind", [el.ZkRecipe, el.ZkLock])
def test_a_session_expires_evenly_within_one_tick_after_its_timeout(
    kind: Any, session_ms: int
) -> None:
    """ZooKeeper 3.9.5 with this tick ended sessions of 5 s after 5.02 to 6.88 s of silence."""
    protocol, instant = (
        kind(2, session_timeout_ms=session_ms, tick_ms=2000),
        el.Network(round_trip_ms=0),
    )
    late_ms = []
    for seed in range(100):
        cluster = el.Cluster(protocol, network=instant, initial_leader=1, seed=seed)
        cluster.run(session_ms / 3 + 1)  # just after the first ping
        cluster.crash(1)
        late_ms.append(cluster.run_until_new_leader().at_ms - session_ms / 3 - session_ms)
    assert 0 <= min(late_ms) < 200
    assert 1800 < max(late_ms) <= 2000


def test_a_session_with_a_part_of_a_tick_can_be_checked_without_clocks() -> None:
    recipe = el.ZkRecipe(2, session_timeout_ms=125, tick_ms=50)
    assert "clock" not in el.check(recipe, bounds=el.checker.Bounds(states=3000)).bounds_hit


def test_the_rounding_of_a_derived_tick_does_not_lengthen_a_session() -> None:
    result = el.sweep(el.ZkRecipe(3, session_timeout_ms=2000), trials=20, threads=1)
    assert result["elected_ms"].max() < 2000 * 7 / 6 + 40  # a tick and four messages


def test_a_given_time_stays_although_it_equals_the_default() -> None:
    lease = el.Lease(3, renew_interval_ms=50).replace(lease_ttl_ms=900)
    assert repr(lease) == "Lease(nodes=3, lease_ttl_ms=900, renew_interval_ms=50)"
    assert el.sweep(lease, trials=1, threads=1).cluster(0, 0).protocol == lease
    with pytest.raises(ValueError, match="tick_ms=50"):
        el.ZkRecipe(3, tick_ms=50).replace(session_timeout_ms=6000)


def test_shuffled_trials_send_the_mean_over_all_orders() -> None:
    network = el.Network(one_way_delay_ms=5)
    result = el.sweep(el.ChangRoberts(32, shuffle=True), network=network, trials=400, threads=1)
    messages = result.column("messages")
    assert messages.mean() == pytest.approx(32 * sum(1 / k for k in range(1, 33)) + 32, abs=3)
    assert result.cluster(0, 7).metrics["messages"]["sent"] == messages[7]


@pytest.mark.parametrize("ring", RINGS)
def test_a_shuffled_run_and_its_file_know_the_order(ring: Any, tmp_path: Path) -> None:
    protocol = ring(list("abcdef"), shuffle=True)
    cluster = el.Cluster(protocol, seed=1)
    cluster.run_for(1)
    topology = cluster.protocol.topology
    assert topology != el.Cluster(protocol, seed=2).protocol.topology
    used = {frozenset((e.sender, e.node)) for e in cluster.pending if e.kind == "message"}
    assert used == set(map(frozenset, topology.edges or ()))
    cluster.trace.save(tmp_path / "run.jsonl")
    assert el.Trace.load(tmp_path / "run.jsonl").topology == topology
    assert protocol != protocol.replace(shuffle=1)
    with pytest.raises(ValueError, match="shuffle=True"):
        _ = protocol.topology
    with pytest.raises(ValueError, match="shuffle=True"):
        el.check(protocol)


def test_a_node_with_its_own_options_is_on_the_same_ring() -> None:
    hashes = set()
    for options in ({}, {2: {"ack_timeout_ms": 40}}):
        cluster = el.Cluster(el.Ring(6, shuffle=True), seed=1, options=options)
        cluster.run_until_leader(agreed=True)
        hashes.add(cluster.trace.hash)
    assert len(hashes) == 1
