"""Links that behave like TCP, delays from measurements, and settings for individual links."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli import app
from electionlab.cli.arguments import with_links
from electionlab.cli.sweep import read_toml, sweep_arguments


def delays(gap_ms: float, loss: float, count: int = 20_000, **options: Any) -> Any:
    """The delays of heartbeats on a TCP link with a latency of 1 ms and a timeout of 200 ms."""
    network = el.Network(one_way_delay_ms=1, loss_probability=loss, retransmission_timeout_ms=200)
    raft = el.Raft(2, heartbeat_interval_ms=gap_ms, election_timeout_ms=(1e9, 1e9), **options)
    cluster = el.Cluster(raft, network=network, initial_leader=1, seed=1)
    cluster.run(until=gap_ms * count)
    rows = cluster.trace.to_frame()
    sent = rows[(rows.kind == "send") & (rows.node == 1)]
    arrived = rows[(rows.kind == "deliver") & (rows.node == 2)]
    assert list(arrived.message) == list(sent.message)[: len(arrived)]  # in order, with no gap
    return arrived.time_ms.to_numpy() - sent.time_ms.to_numpy()[: len(arrived)]


@pytest.mark.parametrize(
    ("gap_ms", "streams", "first_ms"), [(70, True, 72), (70, False, 200), (20_000, True, 200)]
)
def test_tcp_delays_follow_the_closed_formula(gap_ms: float, streams: bool, first_ms: int) -> None:
    """A message is at most x late if the j-th one before it is at most x + j * gap late."""
    loss, late = 0.15, delays(gap_ms, 0.15, streams_heartbeats=streams) - 1
    steps = first_ms + 200 * (2 ** np.arange(16) - 1)
    for x in (1, *(steps[:3] - 1), *(steps[:3] + 1)):
        passed = np.searchsorted(steps, x + gap_ms * np.arange(10_000), side="right")
        expected = np.prod(1 - loss * (2 * loss - loss**2) ** passed)
        assert np.mean(late <= x) == pytest.approx(expected, abs=0.02 if gap_ms < 200 else 0.006)


def test_tcp_gives_up_if_every_packet_is_lost() -> None:
    assert len(delays(100_000, 1.0, count=50)) == 0


def test_a_saved_run_keeps_a_link_that_turns_retransmission_off(tmp_path: Path) -> None:
    path = str(tmp_path / "run.jsonl")
    words = "run raft -q --until 3s --loss 0.1 --retransmit 20ms --delay p50=2,p99=9 --save"
    ran = CliRunner().invoke(app, [*words.split(), path, "--link", "1/2,3,4,5 retransmit=0"])
    assert ran.exit_code == 0, ran.output
    assert "drop" in set(el.Cluster.load(path).trace.to_frame().kind)


def test_samples_have_the_given_percentiles_and_a_lognormal_tail() -> None:
    drawn = el.delays.percentiles({99: 60, 50: 8, 10: 7}).sample_ms(400_000)
    beyond = 8 * (60 / 8) ** (3.0902 / 2.3263)
    assert np.percentile(drawn, [10, 50, 99, 99.9]) == pytest.approx([7, 8, 60, beyond], rel=0.04)


def test_samples_fill_the_buckets_of_a_histogram() -> None:
    buckets = {1: 0, 2: 7000, 4: 9000, 8: 9000, 16: 9900, math.inf: 10_000}
    drawn = el.delays.histogram(buckets).sample_ms(200_000)
    for limit, count in buckets.items():
        assert np.mean(drawn <= limit) == pytest.approx(count / 10_000, abs=0.003)


@pytest.mark.parametrize("bad", [{}, {50: 8, 99: 7}, {0: 1, 50: 2}, {50: 0, 99: 0}, {1: math.nan}])
def test_bad_measurements_are_refused(bad: Any) -> None:
    with pytest.raises(ValueError, match=r"times_ms=.*must"):
        el.delays.percentiles(bad)
    with pytest.raises(ValueError, match=r"buckets_ms=.*must"):
        el.delays.histogram(bad)


def test_sweep_files_and_options_describe_the_same_links(tmp_path: Path) -> None:
    (tmp_path / "s.toml").write_text("""protocol = "raft"
        [[network.links]]
        sender = [1, 2]
        receiver = 3
        both_ways = true
        one_way_delay_ms = { kind = "percentiles", times_ms = { 50 = 8, "99.9" = 30 } }
        [[network.links]]
        sender = 4
        receiver = 5
        loss_probability = 0.01""")
    network = sweep_arguments(read_toml(tmp_path / "s.toml"))["network"]
    assert list(network.links) == [((1, 2), (3,)), ((3,), (1, 2)), ((4,), (5,))]
    assert network == with_links(el.Network(), ["1,2/3 delay=p50=8,p99.9=30", "4>5 loss=1%"])


@pytest.mark.parametrize("text", ["", "1/2", "1 loss=1", "1/2 speed=1", "1/2 delay=p50=1"])
def test_a_bad_link_option_is_named(text: str) -> None:
    with pytest.raises(ValueError, match=r"--link.*must be"):
        with_links(el.Network(), [text])


@pytest.mark.parametrize(
    ("delay", "in_order"),
    [
        (el.delays.empirical([5, 6, 400]), True),
        (el.delays.histogram({8: 50, 400: 100}), True),
        (el.delays.percentiles({50: 8, 80: 400}), True),
        (el.delays.lognormal(50, 2), False),
    ],
)
def test_only_measured_delays_keep_the_order_however_they_are_given(
    delay: object, in_order: bool
) -> None:
    def keeps_order(**settings: object) -> bool:
        bully = el.Bully(2, leader_timeout_ms=10**6)
        cluster = el.Cluster(bully, network=el.Network(**settings), initial_leader=2, seed=1)
        cluster.run_for(5000)
        return cluster.trace.messages().delivered_ms.dropna().is_monotonic_increasing

    for settings in (
        {"one_way_delay_ms": delay},
        {"round_trip_ms": delay},
        {"round_trip_ms": {1: {2: delay}}},
        {"round_trip_ms": 10, "jitter_ms": delay},
        {"links": {(2, 1): el.Link(one_way_delay_ms=delay)}},
    ):
        assert keeps_order(**settings) == in_order, settings
        assert not keeps_order(**settings, fifo=False), settings
