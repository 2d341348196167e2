"""What the lab chooses for the rows of a table is the same in all, or the table shows it."""

from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.sweeps import plot_text
from electionlab.sweeps.points import fault_length_ms
from electionlab.sweeps.run import for_each_seed

A, X = el.actions, el.experiments
FAMILIES = ["bully", "ring", "raft", "multi_paxos", "zk_recipe", "lease"]


def sweep(*arguments: Any, trials: int = 5, **settings: Any) -> el.sweeps.Sweep:
    return el.sweep(*arguments, trials=trials, threads=1, **settings)


@pytest.mark.parametrize("fault", [X.partition, X.pause])
def test_all_points_get_the_fault_that_the_slowest_needs(fault: Any) -> None:
    over = {"protocol": FAMILIES, "nodes": [5]}
    result = sweep(over=over, experiment=fault())
    assert result.digest == sweep(over=over, experiment=fault(lasting_ms=2000)).digest
    assert "lasting_ms=2000" in repr(result)
    assert "lasting_ms=2000" in repr(
        sweep(over=over | {"experiment.at": [0, 1]}, experiment=fault())
    )


def test_a_length_that_the_user_sweeps_stays() -> None:
    result = sweep(el.Raft(5), {"experiment.lasting_ms": [900, 3000]}, experiment=X.pause())
    assert [fault_length_ms(point) for point in result.points] == [900, 3000]
    assert "lasting_ms" not in result.estimates("agreed_ms")


def test_a_point_keeps_its_fault_when_it_gets_more_trials_alone() -> None:
    both = sweep(over={"protocol": [el.Bully(5), el.Ring(5)]}, experiment=X.partition())
    assert (both + sweep(over=[both.points[0]], first_trial=5)).trials == (10, 5)


def test_joined_results_show_that_their_faults_differ() -> None:
    bully, ring = (
        sweep(over={"protocol": [protocol]}, experiment=X.partition())
        for protocol in (el.Bully(5), el.Ring(5))
    )
    assert list((bully + ring).estimates("agreed_ms")["lasting_ms"]) == [1000, 2000]


def test_an_option_that_follows_the_swept_one_gets_a_column(tmp_path: Path) -> None:
    result = sweep(el.Raft(3), {"election_timeout_ms": [(90, 180), (150, 300), (300, 600)]})
    result.to_parquet(tmp_path / "result.parquet")
    for each in (result, el.sweeps.Sweep.read_parquet(tmp_path / "result.parquet")):
        for frame in (each.to_frame(), each.to_frame("all"), each.estimates("agreed_ms")):
            assert list(frame["heartbeat_interval_ms"]) == [30, 50, 50]
        assert [line.split()[1] for line in str(each).splitlines()[2:5]] == ["30", "50", "50"]
        assert "heartbeat_interval_ms" in each._repr_html_()
        assert "heartbeat" in plot_text.caption(each)
    assert "heartbeat" not in str(result[1] + result[2])


def test_each_of_several_protocols_shows_its_changing_options() -> None:
    protocols = [el.Bully(3), el.Bully(3, leader_timeout_ms=90), el.Lease(3)]
    frame = sweep(over={"protocol": protocols}).to_frame()
    assert list(frame["heartbeat_interval_ms"].fillna(0)) == [50, 30, 0]
    assert "lease_ttl_ms" not in frame


def test_the_best_case_of_bully_costs_one_election_and_three_announcements() -> None:
    best = X.schedule([(520, A.crash(5)), (520, A.start_election(4))], initial_leader=5)
    assert set(sweep(el.Bully(5), experiment=best)["messages"]) == {4}


def test_the_samples_of_two_seeds_share_no_run() -> None:
    def elect(seed: int) -> dict[str, float]:
        cluster = el.Cluster(el.Raft(3), seed=seed, record=False)
        cluster.run_until_leader()
        return {"ms": cluster.now}

    assert len({ms for seed in (1, 2) for ms in for_each_seed(elect, 10, seed=seed)["ms"]}) == 20


@pytest.mark.parametrize(
    ("ring", "order"),
    [
        (el.ChangRoberts(4), "ascending"),
        (el.Ring(4), "ascending"),
        (el.ChangRoberts(list("dcba")), "descending"),
        (el.Franklin(4, order=[1, 3, 2, 4]), "given"),
        (el.ChangRoberts(4, shuffle=True), "random"),
        (el.ChangRoberts(4, shuffle=1), "shuffled"),
    ],
)
def test_a_sweep_of_a_ring_names_its_order(ring: Any, order: str) -> None:
    result = sweep(ring)
    assert order in repr(result)
    assert order in plot_text.caption(result)


def test_the_declared_timeout_ignores_another_option_that_ends_at_the_same_time() -> None:
    protocols = {
        "100-200": el.Bully(3, leader_timeout_ms=(100, 200), answer_timeout_ms=200),
        "120-200": el.Ring(3, leader_timeout_ms=(120, 200), ack_timeout_ms=200),
        "300": el.Raft(3, election_timeout_ms=300, candidate_timeout_ms=(100, 300)),
        "150": el.Lease(3, lease_ttl_ms=150, retry_interval_ms=(30, 150)),
    }
    result = sweep(over={"protocol": list(protocols.values())})
    assert list(result.to_frame()["declared_timeout_ms"]) == list(protocols)


def test_protocols_with_different_timeouts_show_them(tmp_path: Path) -> None:
    result = sweep(over={"protocol": ["raft", "bully", "lease"], "nodes": [3]})
    result.to_parquet(tmp_path / "result.parquet")
    for each in (result, el.sweeps.Sweep.read_parquet(tmp_path / "result.parquet")):
        assert list(each.to_frame()["declared_timeout_ms"]) == ["150-300", "200", "150"]
        assert "comparable" in str(each)
        assert "comparable" in each._repr_html_()
        assert "timeouts" in plot_text.caption(each)
    equal = [el.studies.comparable(name, timeout_ms=ms) for name in FAMILIES for ms in (300, 500)]
    assert "timeouts" not in plot_text.caption(sweep(over={"protocol": equal}))
