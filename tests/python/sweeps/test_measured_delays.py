"""Samples, histograms and percentiles work wherever a formula does."""

from __future__ import annotations

import itertools
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import electionlab as el
from electionlab import _core, delays
from electionlab.model.network import plain
from electionlab.sweeps.chunks import Progress
from electionlab.sweeps.points import Base, make_points
from electionlab.sweeps.rare_events.rare_causes import chance_above

SAMPLES = delays.lognormal(2, 1, min_ms=4).sample_ms(2000)
PINGS = delays.empirical(SAMPLES)
OUTLIERS = delays.histogram({4: 500, 8: 990, 500: 990, 1000: 1000})
SHAPES = [PINGS, OUTLIERS, delays.percentiles({50: 8, 99: 60}), delays.lognormal(2, 1, min_ms=4)]


def one_way_ms(seed: int = 0, **network: Any) -> Any:
    return _core.draw_distribution(
        el.Network(**network).to_config()["one_way_delay_ms"], 10**5, seed
    )


@pytest.mark.parametrize(
    "delay",
    [
        9,
        (2, 60),
        delays.exponential(20, min_ms=9),
        delays.exponential(0, min_ms=9),
        delays.normal(30, 10, min_ms=20),
        delays.normal(9, 0),
        delays.lognormal(10, 1, min_ms=9),
        delays.lognormal(0, 1, min_ms=9),
        delays.pareto(5, 1.5, min_ms=9),
        delays.pareto(0, 1.5),
        delays.hyperexponential(2, 200, 0.05, min_ms=9),
        delays.hyperexponential(0, 200, 0.3),
        delays.empirical([1, 1, 2, 9, 9, 9, 60, 60]),
        delays.empirical([9, 9]),
        delays.empirical(np.geomspace(1, 60, 300).round()),
        delays.percentiles({10: 1, 50: 8, 90: 30}, min_ms=9),
        delays.percentiles({10: 2, 30: 2, 50: 9, 60: 9, 80: 60, 90: 60}),
        delays.histogram({1: 50, 9: 90, 20: 90, 60: 100}),
    ],
    ids=repr,
)
def test_the_chance_of_a_long_delay_agrees_with_the_engines_draws(delay: Any) -> None:
    drawn = _core.draw_distribution(plain(delay), 50_000, 1)
    times = np.array([-1, 0, 1, 1.5, 2, 8, 9, 15, 20, 50, 60, 300])
    chances = chance_above(1, plain(delay), times)
    assert chances == pytest.approx((drawn[:, None] > times).mean(axis=0), abs=0.01)
    assert chance_above(0.5, plain(delay), 8) == pytest.approx(chances[5] / 2)


def test_tail_knows_of_the_outliers_in_a_histogram() -> None:
    pings = delays.histogram({1: 500_000, 5: 990_000, 20: 999_998, 5000: 999_999, 10_000: 10**6})
    assert chance_above(1, plain(pings), 5000) == pytest.approx(1e-6, rel=0.3)
    network = el.Network(one_way_delay_ms=pings, fifo=True)
    with pytest.warns(el.types.UsageWarning, match="one_way_delay_ms"):
        found = el.sweeps.tail(el.Raft(3), 2000, network=network, particles=100, max_repetitions=16)
    assert found.high > 1.3e-6  # Three million plain trials give 2.7e-6 [1.4e-6, 5.3e-6].


def test_samples_may_come_in_any_order_and_container() -> None:
    for given in (sorted(SAMPLES), iter(SAMPLES), pd.Series(SAMPLES)[::-1]):
        assert delays.empirical(given) == PINGS
    assert PINGS._samples_ms().tolist() == sorted(SAMPLES)
    assert delays.empirical(np.array([3, 1])) == delays.empirical([1.0, 3.0])
    counts: Any = pd.Series({1: 70, 2: 95})
    assert delays.histogram(counts) == delays.histogram({1: 70, 2: 95})
    with pytest.raises(ValueError, match=r"^samples_ms\[2000\]=nan"):
        delays.empirical([*SAMPLES, np.nan])
    with pytest.raises(ValueError, match=r"^round_trip_ms=\[\.\.\.\].*empirical"):
        el.Network(round_trip_ms=SAMPLES)


@pytest.mark.parametrize("text", ["", "1", "1 ", "1  2", "1 -2", "1 2.5", "1 " + "9" * 30, 5])
def test_damaged_samples_from_a_file_are_refused(text: Any) -> None:
    with pytest.raises(ValueError, match="gaps_ns"):
        _core.check_distribution({"kind": "empirical", "gaps_ns": text}, "delay")


@pytest.mark.parametrize("trip", SHAPES, ids=repr)
def test_two_messages_have_the_mean_and_the_spikes_of_the_round_trip(trip: delays.Delay) -> None:
    found = one_way_ms(1, round_trip_ms=trip) + one_way_ms(2, round_trip_ms=trip)
    given = trip.sample_ms(10**5)
    assert found.mean() == pytest.approx(given.mean(), rel=0.06)
    assert np.quantile(found, [0.5, 0.997]) == pytest.approx(
        np.quantile(given, [0.5, 0.997]), rel=0.1
    )


@pytest.mark.parametrize("jitter", [*SHAPES, 3, (1, 2), delays.normal(1, 2)], ids=repr)
def test_jitter_is_added_to_half_of_the_round_trip(jitter: Any) -> None:
    found = one_way_ms(round_trip_ms=60, jitter_ms=jitter)
    # Only the few draws between two distant buckets of a histogram may differ by more.
    assert np.isclose(found, 30 + one_way_ms(one_way_delay_ms=jitter), rtol=0.02).mean() > 0.999


def test_a_table_has_one_entry_for_each_pair_of_regions_and_the_last_override_wins() -> None:
    table, regions = {0: {0: 1, 1: 2}, 1: {0: 3, 1: 4}}, {n: n % 2 for n in range(1, 7)}
    assert len(el.Network(one_way_delay_ms=table, regions=regions).to_config()["links"]) == 4
    losses: Any = {
        (1, 2): 0.1,
        ((1, 2, 3), (2, 3, 4)): 0.2,
        ((1, 3, 5), (2, 4, 6)): 0.3,
        (3, 4): 0.4,
    }
    links: Any = {ends: el.Link(loss_probability=loss) for ends, loss in losses.items()}
    network = el.Network(one_way_delay_ms=table, regions=regions, links=links)
    found = el.Cluster(el.Raft(6), network=network).config["network"]["links"]
    for (a, b), entry in zip(itertools.permutations(regions, 2), found, strict=True):
        own = [loss for (x, y), loss in losses.items() if a in np.ravel(x) and b in np.ravel(y)]
        assert entry["link"]["loss_probability"] == [0, *own][-1]
        assert entry["link"]["one_way_delay_ms"]["ms"] == table[a % 2][b % 2]


def test_a_slow_setup_does_not_shrink_batches_to_one_trial() -> None:
    progress = Progress(make_points(Base(el.Raft(3)), [{}], 0)[0], 0, 1000)
    vars(progress).update(_setup_s=0.1, seconds_per_trial=0.101 / 16)
    progress.plan()
    assert progress.take(0.04, 1)[1] > 16


def test_rare_outliers_do_not_lengthen_an_experiment() -> None:
    def experiment(longest_ms: float) -> Any:
        delay = delays.histogram({1: 5000, 5: 9999, longest_ms: 10_000})
        network, disk = el.Network(one_way_delay_ms=delay), el.Machine(write_delay_ms=delay)
        (point,) = make_points(Base(el.Raft(3), None, network, None, machines={1: disk}), [{}], 0)
        return point.definition["experiment"]

    assert experiment(1e6) == experiment(6)


def test_samples_are_saved_but_not_printed(tmp_path: Path) -> None:
    timeout, similar = delays.empirical(40 * SAMPLES), delays.empirical([1, *sorted(SAMPLES)[1:]])
    raft, action = el.Raft(3, election_timeout_ms=timeout), el.actions.set_disk(1, PINGS)
    cluster = el.Cluster(raft, network=el.Network(round_trip_ms=PINGS), seed=1)
    cluster.set_options(1, candidate_timeout_ms=timeout)
    cluster.trace.save(tmp_path / "run.jsonl")
    assert el.Trace.load(tmp_path / "run.jsonl").replay().config == cluster.config
    result = el.sweep(raft, {"machine.write_delay_ms": [PINGS, similar, timeout]}, trials=2)
    result.to_parquet(tmp_path / "sweep.parquet")
    labels = result.read_parquet(tmp_path / "sweep.parquet").to_frame()["machine.write_delay_ms"]
    assert labels.nunique() == 3
    for each in (action, cluster.trace, *result.points, *labels):
        assert len(str(each)) < SAMPLES.size


def test_quantiles_are_not_taken_for_percentiles() -> None:
    with pytest.raises(ValueError, match=r"times_ms=.*0\.5.*50"):
        delays.percentiles({0.5: 77, 0.99: 81})


STALLS = delays.empirical([*np.linspace(7, 9, 90), *np.linspace(60, 300, 10)])
REGIONS = {1: "east", 2: "east", 3: "west"}


def overtakes(cluster: el.Cluster) -> bool:
    cluster.run_for(10_000)
    sent = cluster.trace.messages().dropna(subset="delivered_ms").groupby(["sender", "receiver"])
    return not sent.delivered_ms.is_monotonic_increasing.all()


@pytest.mark.parametrize(
    "delay",
    [
        {"one_way_delay_ms": STALLS},
        {"round_trip_ms": STALLS},
        {"one_way_delay_ms": 5, "jitter_ms": STALLS},
        {"round_trip_ms": {"east": {"east": 1, "west": STALLS}}, "regions": REGIONS},
        {"one_way_delay_ms": 5, "links": {(3, 1): el.Link(one_way_delay_ms=STALLS)}},
    ],
    ids=["one way", "round trip", "jitter", "table", "one link"],
)
@pytest.mark.parametrize("otherwise", [{}, {"fifo": False}], ids=str)
def test_a_link_with_samples_delivers_in_order_by_default(delay: Any, otherwise: Any) -> None:
    network = el.Network(**delay, **otherwise)
    cluster = el.Cluster(el.Bully(3), network=network, initial_leader=3, seed=1)
    assert overtakes(cluster) == bool(otherwise)


@pytest.mark.parametrize("otherwise", [{}, {"fifo": False}], ids=str)
def test_samples_that_an_action_sets_are_delivered_in_order_too(otherwise: Any) -> None:
    cluster = el.Cluster(el.Bully(3), initial_leader=3, seed=1)
    cluster.set_link(el.Link(one_way_delay_ms=STALLS, **otherwise))
    assert overtakes(cluster) == bool(otherwise)


#: These summarise 17,533 real round trips, of which the longest took 1,567 ms.
REAL_PINGS = {50: 20, 95: 34, 99: 284}


@pytest.mark.parametrize(
    "given",
    [
        REAL_PINGS,
        {90: 30, 95: 34, 99: 284},
        {25: 0.01, 75: 0.03, 80: 0.03, 90: 0.04, 95: 0.05, 98: 1},
    ],
    ids=str,
)
def test_a_steep_last_piece_continues_as_from_the_median(given: dict[float, float]) -> None:
    delay, last = delays.percentiles(given), max(given)
    drawn = delay.sample_ms(400_000)
    assert np.percentile(drawn, list(given)) == pytest.approx(list(given.values()), rel=0.05)
    from_median = delays.percentiles({50: np.median(drawn), last: given[last]}).sample_ms(400_000)
    assert np.sort(drawn)[-1000:] == pytest.approx(np.sort(from_median)[-1000:], rel=0.01)
    shown = eval(repr(delay), {"percentiles": dict})
    assert dict(shown["times_ms"]) == given


@pytest.mark.parametrize(
    "given", [{50: 8, 99: 60}, {95: 34, 99: 284}, {50: 5, 90: 50, 99: 60}, {5: 1, 10: 1, 50: 9}]
)
def test_a_tail_that_is_no_steeper_than_the_body_stays(given: dict[float, float]) -> None:
    assert dict(delays.percentiles(given).spec["times_ms"]) == given


@pytest.mark.filterwarnings("ignore:.*could not be measured")
def test_percentiles_give_about_the_failover_time_of_their_samples() -> None:
    network = el.Network(round_trip_ms=delays.percentiles(REAL_PINGS))
    result = el.sweep(el.Lease(3), network=network, trials=2000)
    assert np.nanpercentile(result["agreed_ms"], 99) == pytest.approx(1042, rel=0.3)
