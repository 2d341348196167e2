"""The followers of Bully and Ring may draw their timeouts from a range."""

from typing import Any

import pytest

import electionlab as el

pytestmark = pytest.mark.parametrize("cls", [el.Bully, el.Ring])


def test_the_first_of_four_followers_times_out_after_a_fifth_of_the_range(cls: Any) -> None:
    result = el.sweep(
        cls(5, leader_timeout_ms=(200, 400)),
        experiment=el.experiments.leader_crash(at=0.5),
        network=el.Network(one_way_delay_ms=5),
        trials=500,
        threads=1,
    )
    silence_ms = result["detection_ms"] + 25 - 5
    assert 200 <= silence_ms.min() < silence_ms.max() <= 400
    assert silence_ms.mean() == pytest.approx(240, abs=5)


def test_the_facts_use_both_ends_of_the_range(cls: Any) -> None:
    facts = cls(3, leader_timeout_ms=(90, 400)).facts
    assert facts["time_scale_ms"] == 400
    assert facts["deadlines_ms"]["heartbeat"] == 90
    assert facts["heartbeat_interval_ms"] == 30


def test_equal_ends_are_a_constant(cls: Any) -> None:
    assert cls(3, leader_timeout_ms=(300, 300)).options["leader_timeout_ms"] == 300


@pytest.mark.parametrize("timeout", [(0, 100), (200, 100)])
def test_an_impossible_range_is_refused(cls: Any, timeout: Any) -> None:
    with pytest.raises(ValueError, match="leader_timeout_ms"):
        cls(3, leader_timeout_ms=timeout)


def test_the_checker_explores_the_longer_timeouts_of_a_range(cls: Any) -> None:
    def states(timeout: Any) -> int:
        timing = el.checker.Timing(tick_ms=10, one_way_delay_ms=10)
        faults = el.checker.Budget(crashes=1, restarts=0)
        protocol = cls(2, leader_timeout_ms=timeout)
        result = el.check(protocol, "one_leader_at_a_time", timing=timing, faults=faults)
        assert result.proved
        return result.states

    assert states((150, 200)) > states(150)
