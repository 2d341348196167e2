"""Tests how a sweep reads its lists of values."""

from __future__ import annotations

import pytest

from electionlab.sweeps.samplers import grid


@pytest.mark.parametrize(
    "name", ["network.one_way_delay_ms", "machine.write_delay_ms", "machine.clock_drift_ppm"]
)
def test_a_pair_is_refused_if_the_parameter_accepts_a_range(name: str) -> None:
    with pytest.raises(ValueError, match="one range, or two values"):
        grid({name: (0, 1)})


@pytest.mark.parametrize(
    "name", ["network.loss_probability", "network.links", "experiment.horizon_ms"]
)
def test_a_pair_is_two_values_if_the_parameter_accepts_no_range(name: str) -> None:
    assert grid({name: (0, 1)}) == [{name: 0}, {name: 1}]
