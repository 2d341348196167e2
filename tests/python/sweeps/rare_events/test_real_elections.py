"""Tests the rate of spurious elections against recordings of real systems, and their harness."""

from __future__ import annotations

import signal

import pytest
import real_elections
import recorded_faults

import electionlab as el

pytestmark = pytest.mark.slow


def agrees(run: recorded_faults.Run) -> bool:
    real, rate = recorded_faults.elections(run)
    if rate.at_most:
        return real.low <= rate.high <= 3 * real.value
    return rate.low <= real.high and real.low <= rate.high < 1.3 * rate.low


@pytest.mark.parametrize("index", [0, 1, 2, 4, 5])
def test_the_rate_agrees_with_the_recordings_of_etcd_and_client_go(index: int) -> None:
    assert agrees(recorded_faults.SILENCES[index])


def test_the_rate_is_only_a_bound_where_etcd_settles_in_a_term_with_long_timeouts() -> None:
    real, rate = recorded_faults.elections(recorded_faults.ETCD["equal_pauses"])
    assert rate.at_most
    assert rate.high > real.high


def test_the_rate_of_another_setting_disagrees_with_the_recordings() -> None:
    etcd, *_, short, long = recorded_faults.SILENCES
    assert not agrees(etcd | {"election_ms": 1000})
    assert not agrees(long | {"setting": short["setting"]})


@pytest.mark.skipif(not hasattr(signal, "SIGSTOP"), reason="the harness needs SIGSTOP")
def test_the_harness_overlaps_and_skips_pauses_as_the_engine_does() -> None:
    case = real_elections.Case("etcd", 3, 1000, 10_000, pause_ms=(3000, 9000), every_s=1)
    real = sum(sent == signal.SIGCONT for *_, sent in real_elections.pause_signals(case, 4000, 1))
    protocol, network, faults = real_elections.model(case)
    cluster = el.Cluster(protocol, network=network, seed=1)
    cluster.act(*faults)
    cluster.run_for(4_000_000)
    simulated = sum(row.get("action") == "resume" for row in cluster.trace)
    assert simulated < 3000  # Many of the 4000 pauses find no running node.
    assert real == pytest.approx(simulated, rel=0.05)
