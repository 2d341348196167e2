"""Compares the presets with recordings of real etcd and client-go."""

from __future__ import annotations

import pytest
import recorded_faults as accuracy


def failovers_agree(run: accuracy.Run) -> bool:
    """Allows three standard errors, or 1.5 times the 95% interval, because there are many cases."""
    real, simulated, late = accuracy.failovers(run)
    allowed = real.value + (simulated.value - real.value) / 1.5
    return real.low <= allowed <= real.high and late <= 0.04 * real.trials


def test_the_presets_predict_the_failovers() -> None:
    assert [failovers_agree(run) for run in accuracy.CRASHES] == 5 * [True]


def test_the_preset_keeps_its_timeouts_for_a_term_as_etcd_does() -> None:
    assert max(accuracy.equal_pauses()) < 10


def test_the_simulator_predicts_etcds_time_without_a_leader() -> None:
    for run in accuracy.ETCD["runs"]:
        real_s = accuracy.measured_pauses(run)[1]
        assert accuracy.replay_pauses(run, seed=1)[1] == pytest.approx(real_s, rel=0.05)


def test_the_kubernetes_model_agrees_with_client_go() -> None:
    for run in accuracy.CLIENT_GO["runs"]:
        real, simulated, distance, limit = accuracy.lease_distance(run)
        assert simulated == pytest.approx(real, rel=0.1)
        assert real == 0 or distance < limit


def test_the_comparison_with_etcd_fails_if_the_simulated_timeout_is_wrong() -> None:
    assert not failovers_agree(accuracy.ETCD["runs"][0] | {"election_ms": 750})


def test_the_comparison_with_client_go_fails_if_the_lease_is_wrong() -> None:
    crash = accuracy.CLIENT_GO["runs"][0]
    longer = crash | {"setting": crash["setting"] | {"leaseDuration": 16_000}}
    _, _, distance, limit = accuracy.lease_distance(longer)
    assert distance > limit
