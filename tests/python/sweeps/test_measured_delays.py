"""Samples, histograms and percentiles work wherever a formula does."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab import _core, delays
from electionlab.model.network import plain
from electionlab.sweeps.rare_causes import chance_above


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
