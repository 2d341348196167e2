"""Laws that hold for every protocol, about phases, small changes, choices and failovers' records.

Each has found a wrong answer. All seeds are fixed, and a failure prints the case.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Iterator
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab import actions, experiments
from electionlab.plot.titles import headline
from tests.python.model.python_protocols import LowestLeads
from tests.support import FAIL_OVER

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cross_product,
    pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning"),
]
PROTOCOLS = {
    **{kind.__name__: kind(3) for kind in FAIL_OVER},
    **{name: preset.make(3) for name, preset in el.presets.items()},
    "python": LowestLeads(3),
}
every_protocol = pytest.mark.parametrize("protocol", PROTOCOLS.values(), ids=PROTOCOLS)
LAN = el.Network(round_trip_ms=(1, 3))


def scale_ms(protocol: Any) -> float:
    return protocol.facts["time_scale_ms"] or protocol.leader_timeout_ms


def sweep(protocol: Any, trials: int, **settings: Any) -> Any:
    trials //= 5 if isinstance(protocol, el.UserProtocol) else 1
    return el.sweep(protocol, network=LAN, trials=trials, threads=1, progress=False, **settings)


def switched_on_at_random(protocol: Any, fault: Any, trials: int) -> Any:
    """Trials whose machines started at random moments, long before the fault."""
    scale = scale_ms(protocol)
    late = experiments.schedule([((8 * scale, 12 * scale), fault)], initial_leader=None)
    return sweep(protocol, trials, experiment=late, machine=el.Machine(start_ms=(0, scale)))


def differences(one: Any, other: Any, share: float) -> Iterator[str]:
    """Names the means that differ by more than this share, and by five standard errors."""
    for metric in ("elected_ms", "agreed_ms"):
        a, b = (result[metric][np.isfinite(result[metric])] for result in (one, other))
        error = math.sqrt(a.var() / a.size + b.var() / b.size)
        if not abs(a.mean() - b.mean()) <= max(5 * error, share * b.mean()):
            yield f"{metric} is {a.mean():.5g} for {b.mean():.5g}"


@every_protocol
def test_a_failover_is_as_long_as_on_machines_that_started_at_random(protocol: Any) -> None:
    apart = switched_on_at_random(protocol, actions.crash("leader"), 2000)
    assert not [*differences(sweep(protocol, 2000), apart, 0.02)]


@every_protocol
def test_a_rate_is_that_of_machines_that_started_at_random(protocol: Any) -> None:
    def elections(length_ms: float, trials: int) -> Any:
        pause = actions.pause("leader", resume_after_ms=length_ms)
        return switched_on_at_random(protocol, pause, trials)["spurious_elections"]

    # The phase matters most for the shortest pauses that depose a leader.
    lengths_ms = np.arange(0.2, 4, 0.04) * scale_ms(protocol)
    length_ms = next(ms for ms in lengths_ms if elections(ms, 100).mean() > 0.1)
    counts = elections(length_ms, 2000)
    daily = actions.at_random(actions.pause("leader"), every_ms=864e5, repair_after_ms=length_ms)
    rate = el.sweeps.spurious_elections(
        protocol, LAN, actions=daily, count_events=0, max_trials=5000, progress=False
    )
    counted, error = 30 * counts.mean(), 30 * 4 * counts.std() / math.sqrt(counts.size)
    assert rate.low / 1.1 - error < counted < 1.1 * rate.high + error, length_ms


@every_protocol
def test_a_time_that_is_one_percent_longer_changes_a_mean_by_little(protocol: Any) -> None:
    def longer() -> Iterator[tuple[str, Any]]:
        if isinstance(protocol, LowestLeads):
            yield "leader_timeout_ms", LowestLeads(3, 1.01 * protocol.leader_timeout_ms)
            return
        for name, value in protocol.options.items():
            if name.endswith("_ms") and np.any(value):
                # Some options must be a whole number of others.
                with contextlib.suppress(ValueError):
                    change = {name: np.multiply(value, 1.01).tolist()}
                    yield name, protocol.replace(**protocol.options | change)

    usual, others = sweep(protocol, 1000), dict(longer())
    found = {name: [*differences(sweep(one, 1000), usual, 0.08)] for name, one in others.items()}
    assert found
    assert not any(found.values()), found


@every_protocol
def test_an_acceptable_setting_works_from_a_cold_start(protocol: Any) -> None:
    """A longer round trip is the same as a shorter timeout, and works for every preset."""
    scale = scale_ms(protocol)

    def network(trip_ms: float) -> el.Network:
        return el.Network(round_trip_ms=(0.97 * trip_ms, 1.03 * trip_ms))

    over = {"trip_ms": [0.002 * scale, *(np.geomspace(0.1, 1.3, 15) * scale).tolist()]}
    effort = {"trials": 60, "max_trials": 1000, "count_events": 20_000, "threads": 1}
    # Protocols without deadlines need long counts for a low limit, so one in 100 scales is allowed.
    limits = {"tolerated_per_month": 30 * 864e5 / (100 * scale), "tolerated_split_brain": 1}
    result = el.sweeps.tradeoff(protocol, over, network=network, **limits, **effort)
    assert result.best
    table = result.to_frame()
    for trip_ms in table.trip_ms[table.verdict.isin(["best", "acceptable"])]:
        for seed in range(3):
            cluster = el.Cluster(protocol, network=network(trip_ms), seed=seed, record=False)
            cluster.run_for(200 * scale)
            assert cluster.leader is not None, (trip_ms, seed)
            cluster.crash("leader", restart_after_ms=10 * scale)
            cluster.run_for(200 * scale)
            before = cluster.metrics["spurious_elections"]
            cluster.run_for(400 * scale)
            assert cluster.agreed, (trip_ms, seed)
            assert cluster.metrics["spurious_elections"] - before <= 12, (trip_ms, seed)


@every_protocol
@pytest.mark.parametrize("fault", ["crash", "pause", "isolate"])
def test_a_wait_the_failovers_record_and_the_diagnosis_agree(protocol: Any, fault: str) -> None:
    protocol = LowestLeads(5) if isinstance(protocol, LowestLeads) else protocol.replace(nodes=5)
    scale = scale_ms(protocol)
    for seed in range(20):
        first = el.Cluster(protocol, seed=seed, record=seed < 3)
        first.run_until_leader(agreed=True)
        first.run_for(np.random.default_rng(seed).uniform(3, 6) * scale)
        old, lost_ms = first.leader, first.now
        getattr(first, fault)("leader")
        for cluster, stage in (first.fork(), "elected_ms"), (first, "agreed_ms"):
            new = cluster.run_until_new_leader(30 * scale, agreed=stage == "agreed_ms")
            assert new, (seed, stage)
            failover = cluster.failovers[-1]
            assert (failover.leader, failover.lost_ms) == (old, pytest.approx(lost_ms)), seed
            assert getattr(failover, stage) == pytest.approx(cluster.now - lost_ms), (seed, stage)
            assert failover.successor == new.node, (seed, stage)
        assert new.node in first.acting_leaders, seed
        if fault == "crash":
            assert (first.diagnosis.state, first.leader) == ("agreed", new.node), seed
        if seed < 3:
            title = headline(first.trace, lost_ms, first.now)
            # Two leaders and a violation matter more than the successor, so a title prefers them.
            if "both lead" in title or "lead at once" in title:
                assert first.metrics["split_brain_ms"] or len(first.acting_leaders) > 1, (
                    seed,
                    title,
                )
            elif not first.violations:
                assert len(first.acting_leaders) == 1, (seed, title)
                assert f"node {new.node}" in title, (seed, title)
            if first.diagnosis.cause in ("leader_cut_off", "leader_without_service"):
                assert first.diagnosis.reason in title, (seed, title)
