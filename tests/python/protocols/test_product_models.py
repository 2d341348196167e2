"""Each real product has one model, and that of hashicorp/raft behaves like real servers."""

from __future__ import annotations

from contextlib import nullcontext
from typing import Any

import numpy as np
import pytest

import electionlab as el

PRESET = el.presets["hashicorp_raft"]
LOOPBACK = el.Network(one_way_delay_ms=0.2)
#: The median of 30 failovers of three real servers; see docs/validation/recorded_faults.md.
REAL_MEDIAN_MS = 2120
#: Percentiles of 120 more such failovers.
REAL_MS = {5: 1336, 25: 1728, 50: 2039, 75: 2351, 95: 2756}


def failovers(nodes: int = 3, trials: int = 3000, **crash: Any) -> Any:
    experiment = el.experiments.leader_crash(**crash)
    return el.sweep(
        PRESET.make(nodes), experiment=experiment, network=LOOPBACK, trials=trials, seed=1
    )


def noticed_ms(followers: int) -> Any:
    """When each follower notices a crash, in order, by hashicorp/raft's rule without the engine."""
    rng = np.random.default_rng(1)
    checks = rng.uniform(1000, 2000, (10_000, followers, 16)).cumsum(axis=2) - 12_000
    last_contact = -rng.uniform(0, 75, (10_000, 1, 1))
    return np.sort(np.where(checks >= last_contact + 1000, checks, np.inf).min(axis=2))


def test_a_plain_sweep_gives_the_failovers_of_real_servers() -> None:
    took = el.sweep(PRESET.make(3), trials=2000, seed=1).column("elected_ms")
    assert np.median(took) == pytest.approx(REAL_MEDIAN_MS, rel=0.1)
    assert np.percentile(took, list(REAL_MS)) == pytest.approx(list(REAL_MS.values()), rel=0.05)


@pytest.mark.parametrize("nodes", [3, 5])
@pytest.mark.parametrize("warm_up_ms", [0, 10_000])
def test_a_leader_is_elected_when_a_majority_has_noticed(nodes: int, warm_up_ms: int) -> None:
    result, noticed = failovers(nodes, warm_up_ms=warm_up_ms), noticed_ms(nodes - 1)
    levels = [0.05, 0.25, 0.5, 0.75, 0.95]
    for metric, rank in (("detection_ms", 0), ("elected_ms", nodes // 2)):
        expected = np.quantile(noticed[:, rank], levels)
        assert np.quantile(result.column(metric), levels) == pytest.approx(expected, rel=0.03)


@pytest.mark.parametrize(
    ("pause_ms", "least", "most"), [(350, 0, 0), (450, 0.2, 0.5), (550, 0.95, 1), (800, 0.95, 1)]
)
def test_a_pause_that_outlasts_the_lease_deposes_the_leader(
    pause_ms: int, least: float, most: float
) -> None:
    """Real servers lost their leader in 0, 2, 19 and 18 of twenty such pauses."""
    pause = el.experiments.pause(lasting_ms=pause_ms, until="horizon", horizon_ms=5000)
    result = el.sweep(PRESET.make(3), experiment=pause, network=LOOPBACK, trials=200, seed=1)
    assert least <= (result.column("epochs_with_candidates") > 0).mean() <= most


@pytest.mark.slow
def test_forks_draw_the_next_check_again() -> None:
    cluster = el.Cluster(PRESET.make(3), network=LOOPBACK, initial_leader=1, seed=1, record=False)
    cluster.run_for(1)
    cluster.crash(1)
    took = [cluster.fork(seed=seed).run_until_leader().at_ms for seed in range(3000)]
    expected = np.quantile(noticed_ms(2)[:, 1], [0.25, 0.75])
    assert np.quantile(took, [0.25, 0.75]) == pytest.approx(expected, rel=0.05)


def test_a_witness_notices_the_silence_and_votes() -> None:
    result = el.sweep(PRESET.make(3, witnesses=[3]), trials=50, seed=1)
    assert not result.column("censored").any()


def test_followers_vote_for_their_own_leader_after_it_has_stepped_down() -> None:
    cluster = el.Cluster(PRESET.make(3), network=LOOPBACK, initial_leader=1, seed=1)
    cluster.run_for(100)
    cluster.crash(1)
    cluster.restart(1)
    cluster.fire(1, "election")
    cluster.run_for(10)
    assert cluster.leader == 1


@pytest.mark.parametrize("name", list(el.presets))
def test_the_default_settings_give_the_preset(name: str) -> None:
    preset = el.presets[name]
    assert preset.from_settings(3, **preset.settings).options == preset.make(3).options


def test_etcd_counts_its_timeout_in_whole_ticks() -> None:
    etcd = el.presets["etcd"].from_settings(3, heartbeat_interval_ms=150, election_timeout_ms=1000)
    assert (etcd.options["election_timeout_ms"], etcd.options["tick_ms"]) == ([900, 1650], 150)


@pytest.mark.parametrize(
    ("name", "settings", "message"),
    [
        ("etcd", {"tick_ms": 5}, "tick_ms"),
        ("etcd", {"election_timeout_ms": 150}, "election_timeout_ms=150"),
        ("etcd", {"election_timeout_ms": (150, 300)}, "election_timeout_ms="),
        ("hashicorp_raft", {"commit_timeout_ms": 0}, "commit_timeout_ms=0"),
        ("raft_paper", {"pre_vote": True}, "pre_vote=True"),
    ],
)
def test_a_wrong_setting_is_named(name: str, settings: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        el.presets[name].from_settings(3, **settings)


@pytest.mark.parametrize("others", [[3], [2, 3]])
def test_a_yarn_manager_that_is_cut_off_steps_down_by_itself(others: list[int]) -> None:
    cluster = el.Cluster(el.presets["yarn"].make(2), initial_leader=1, seed=1)
    cluster.run_for(5000)
    cluster.cut(1, others, both_ways=True)
    cluster.run_for(60_000)
    assert 10_000 * 2 / 3 - 2100 < cluster.metrics["split_brain_ms"] < 10_000 * 2 / 3


def test_a_yarn_manager_that_reconnects_in_time_stays_active() -> None:
    cluster = el.Cluster(el.presets["yarn"].make(2), initial_leader=1, seed=1)
    cluster.crash(3, restart_after_ms=8000)
    cluster.run_for(60_000)
    assert (cluster.leader, cluster.metrics["leaderships"]) == (1, 1)


def test_etcds_recipe_elects_over_a_slow_link() -> None:
    # `etcdctl elect` took 3.3 s with etcd 3.4.23, which includes its start and the connection.
    network = el.Network(round_trip_ms=600, transport="tcp")
    cluster = el.Cluster(el.EtcdRecipe(2), network=network, seed=1)
    assert cluster.run_until_leader(3300, agreed=True)


@pytest.mark.parametrize(("write_ms", "real_ms"), [(200, 1400), (600, 2000)])
def test_etcds_recipe_elects_with_a_slow_disk(write_ms: float, real_ms: float) -> None:
    cluster = el.Cluster(el.EtcdRecipe(5), machine=el.Machine(write_delay_ms=write_ms), seed=1)
    assert real_ms / 2 < cluster.run_until_leader().at_ms < 2 * real_ms


@pytest.mark.parametrize(("round_trip_ms", "works"), [(2800, True), (3000, False)])
def test_etcds_recipe_warns_of_a_link_on_which_sessions_end(
    round_trip_ms: int, works: bool
) -> None:
    recipe, network = el.EtcdRecipe(2, session_ttl_ms=5000), el.Network(round_trip_ms=round_trip_ms)
    with nullcontext() if works else pytest.warns(el.types.UsageWarning, match="session_ttl_ms"):
        cluster = el.Cluster(recipe, network=network, seed=1)
    cluster.run(until=300_000)
    assert (cluster.metrics["leaderships"] == 1) == works


def test_a_follower_that_waits_for_up_to_date_gives_up_after_sync_limit() -> None:
    cluster = el.Cluster(el.presets["zookeeper"].make(3), seed=1)
    cluster.crash(cluster.run_until_leader())
    cluster.run_until_new_leader()
    assert cluster.failovers[0].elected_ms < 11_000


@pytest.mark.parametrize("write_mode", ["blocking", "pipelined"])
@pytest.mark.parametrize(("init_limit", "has_quorum"), [(3, False), (20, True)])
def test_init_limit_bounds_a_followers_synchronisation(
    init_limit: int, has_quorum: bool, write_mode: str
) -> None:
    # ZooKeeper 3.8.0 with an fsync of 4 s forms its quorum in 10 s, but none with initLimit=3.
    zookeeper = el.presets["zookeeper"].make(3, tick_ms=1000, sync_limit=2, init_limit=init_limit)
    cluster = el.Cluster(zookeeper, seed=1, write_mode=write_mode)
    cluster.crash(3)
    cluster.set_disk(1, 4000)
    cluster.run(until=60_000)
    assert (cluster.agreed and cluster.metrics["leaderships"] == 1) == has_quorum


def test_zookeeper_writes_the_sessions_of_many_clients_together() -> None:
    # ZooKeeper 3.8.0 with an fsync of 600 ms served all twenty within 3.2 s.
    recipe = el.ZkRecipe(
        20, session_timeout_ms=10_000, tick_ms=2000, connect_timeout_ms=(3333, 4333)
    )
    cluster = el.Cluster(recipe, machine=el.Machine(write_delay_ms=600), seed=1)
    assert cluster.run_until_leader(3200)
