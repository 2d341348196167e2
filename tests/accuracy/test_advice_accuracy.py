"""Compares `el.advise` and the simulator with recordings of real etcd and client-go."""

from __future__ import annotations

import advice_accuracy as accuracy
import pytest


def agrees(comparison: accuracy.Comparison) -> bool:
    """Allows three standard errors, or 1.5 times the 95% interval, because there are many cases."""
    real = comparison.real
    difference = comparison.predicted.value - real.value
    return 1.5 * (real.low - real.value) <= difference <= 1.5 * (real.high - real.value)


@pytest.mark.parametrize(("quantity", "cases"), [("changes", 9), ("median", 5), ("beyond p99", 5)])
def test_the_advice_agrees_with_the_measurements(quantity: str, cases: int) -> None:
    found = accuracy.comparisons(quantity)
    assert len(found) == cases
    assert [comparison for comparison in found if not agrees(comparison)] == []


def test_the_advice_knows_that_etcd_keeps_its_timeouts_for_a_term() -> None:
    real, simulated, advised = accuracy.equal_pauses()
    assert max(real, simulated, advised.value) < 10
    assert advised.high > 30  # a new term is still at risk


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
    wrong = accuracy.compare_etcd(accuracy.ETCD["runs"][0] | {"election_ms": 750})
    assert not agrees(wrong["changes"])
    assert not agrees(wrong["median"])


def test_the_comparison_with_client_go_fails_if_the_lease_or_the_outage_is_wrong() -> None:
    crash, silent = accuracy.CLIENT_GO["runs"][:2]
    assert not agrees(accuracy.compare_client_go(silent | {"fault": "refusing"})["changes"])
    longer = crash | {"setting": crash["setting"] | {"leaseDuration": 16_000}}
    _, _, distance, limit = accuracy.lease_distance(longer)
    assert distance > limit
