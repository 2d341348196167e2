"""A sweep warns if its actions may miss the experiment's fault, and the advice works."""

from __future__ import annotations

import random
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.actions import at, at_random, crash, pause, slow, start, when
from electionlab.experiments import cold_start, leader_crash, schedule, watch

DRAWN_ONCE = el.Raft(5, timeout_policy="drawn_once")
PHI = el.HeartbeatElection(3, detector="phi")
PAUSE = pause("follower", resume_after_ms=600)
UNEQUAL = {3: el.Machine(processing_ms=0.1)}
FAMILIES = [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.Zab, el.Lease]


def advises(advice: str) -> Any:
    return pytest.warns(el.types.UsageWarning, match=f"^actions: .*{advice}.*sweeps.md")


@pytest.mark.parametrize(
    "action",
    [
        PAUSE,
        at(0, crash("follower")),
        crash("follower", restart_after_ms=600),
        start(2, after_ms=600),
        when(crash("trigger"), role="candidate"),
        at_random(pause("follower"), every_ms=1000, repair_after_ms=20, from_ms=100),
        at_random(pause("follower"), every_ms=1000, repair_after_ms=20, until_ms=600),
    ],
    ids=repr,
)
def test_a_time_an_end_or_a_condition_warns_if_trials_elect_first(action: Any) -> None:
    with advises("schedule"):
        el.sweep(DRAWN_ONCE, actions=[action], trials=1)


@pytest.mark.parametrize("family", FAMILIES)
def test_each_family_warns_only_if_its_trials_elect_first(family: Any) -> None:
    el.sweep(family(5), actions=[PAUSE], trials=1)  # Warnings are errors.
    with advises("schedule"):
        el.sweep(family(5), actions=[PAUSE], machines=UNEQUAL, trials=1)


@pytest.mark.parametrize("kind", [el.Viewstamped, el.Invitation])
def test_a_role_warns_if_a_node_leads_before_the_others_are_up(kind: Any) -> None:
    with advises("schedule"):
        el.sweep(kind(5), actions=[slow("leader", 10)], machines=UNEQUAL, trials=1)


@pytest.mark.parametrize(
    ("protocol", "experiment", "action"),
    [
        (DRAWN_ONCE, None, crash("follower")),
        (DRAWN_ONCE, None, when(crash("trigger"), role="leader", occurrence=2)),
        (DRAWN_ONCE, None, at_random(pause("follower"), every_ms=1000, repair_after_ms=20)),
        (DRAWN_ONCE, leader_crash(initial_leader=1), PAUSE),
        (PHI, leader_crash(warm_up_ms=0), PAUSE),
        (PHI, leader_crash(after_heartbeats=1), PAUSE),
        (PHI, cold_start(), at(10, crash(2))),
    ],
    ids=repr,
)
def test_other_actions_do_not_warn(protocol: Any, experiment: Any, action: Any) -> None:
    el.sweep(protocol, experiment=experiment, actions=[action], trials=1)  # Warnings are errors.


@pytest.mark.parametrize("policy", ["redrawn", "drawn_once"])
def test_a_schedule_keeps_the_pause_and_the_crash_together(policy: str) -> None:
    raft, times_ms = el.Raft(3, timeout_policy=policy), []
    for seed in range(100):
        cluster = el.Cluster(raft, seed=seed, record=False)
        cluster.run_until_leader(agreed=True)
        cluster.run_for(2000)
        cluster.pause("follower", resume_after_ms=600)
        cluster.run_for(50 + seed / 2)
        cluster.crash("leader")
        lost_ms = cluster.now
        cluster.run_until_new_leader(agreed=True)
        times_ms.append(cluster.now - lost_ms)
    together = schedule([(0, PAUSE), ((50, 100), crash("leader"))], initial_leader="any")
    result = el.sweep(raft, experiment=together)
    assert np.nanmedian(result["agreed_ms"]) == pytest.approx(np.median(times_ms), rel=0.02)


def mean_failover_ms(protocol: Any, action: Any, period_ms: float) -> float:
    """Measures plain clusters that have run for long, with a crash soon after the action."""
    draw, times_ms = random.Random(1), []
    for seed in range(600):
        cluster = el.Cluster(protocol, seed=seed, machines=UNEQUAL, record=False)
        cluster.run_until_leader()
        cluster.run_for(period_ms * draw.uniform(6, 12))
        cluster.act(action)
        cluster.run_for(draw.uniform(50, 100))
        cluster.crash("leader")
        lost_ms = cluster.now
        assert cluster.run_until_leader(100 * period_ms, agreed=True), seed
        times_ms.append(cluster.now - lost_ms)
    return float(np.mean(times_ms))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "action", "period_ms"),
    [
        *((family(3), PAUSE, 300) for family in FAMILIES),
        # These two poll, so a schedule that begins at once is off by more than 10 %.
        (
            el.Lease(3, retry_interval_ms=(1000, 2000)),
            crash("follower", restart_after_ms=600),
            2000,
        ),
        (el.GarciaMolina(5), crash("follower"), 200),
    ],
    ids=repr,
)
def test_the_advised_schedule_agrees_with_plain_clusters(
    protocol: Any, action: Any, period_ms: float
) -> None:
    def from_start(start_ms: float) -> list[Any]:
        return [(start_ms, action), ((start_ms + 50, start_ms + 100), crash("leader"))]

    with advises("schedule.*ten periods.*many starts"):
        el.sweep(protocol, actions=[action], machines=UNEQUAL, trials=1)
    late = schedule(from_start, start_ms=0, initial_leader="any")
    starts = {"experiment.start_ms": [period_ms * (10 + k / 43) for k in range(43)]}
    result = el.sweep(protocol, starts, experiment=late, machines=UNEQUAL, trials=25, seed=1)
    expected_ms = mean_failover_ms(protocol, action, period_ms)
    assert result.column("agreed_ms").mean() == pytest.approx(expected_ms, rel=0.05)


def test_after_the_advised_warm_up_each_detector_meets_the_pause() -> None:
    def mistakes(at_ms: float, warm_up_ms: float | None) -> list[int]:
        result = el.sweep(
            PHI,
            {"detector": ["fixed", "nfd_e", "phi"]},
            experiment=watch(warm_up_ms=warm_up_ms),
            actions=[at(at_ms, pause("leader", resume_after_ms=600))],
            trials=1,
        )
        return list(result.column("mistakes"))

    with advises("warm_up_ms=10000,"):
        assert mistakes(7000, None) == [1, 1, 0]
    assert mistakes(12_000, 10_000) == [1, 1, 1]


def test_a_detector_keeps_its_warm_up_if_trials_also_elect_first() -> None:
    phi = PHI.replace(heartbeat_interval_ms=1000, timeout_ms=3000, phi_window=50)
    with advises("warm_up_ms=50000 .*initial_leader") as caught:
        el.sweep(phi, actions=[at(0, crash(3))], trials=1)
    assert "schedule" not in str(caught[0].message)
    advised = leader_crash(warm_up_ms=50_000, initial_leader=1)
    result = el.sweep(phi, experiment=advised, actions=[at(50_000, crash(3))])
    # This is half an interval, a delay, and 5.612 times the least deviation of 10 ms.
    assert result["detection_ms"].mean() == pytest.approx(500 + 7.5 + 56.12, rel=0.05)


def test_tail_names_the_argument_that_the_advised_schedule_needs() -> None:
    together = schedule([(0, crash(2)), ((1000, 1050), crash("leader"))], initial_leader="any")
    with pytest.raises(ValueError, match="measure_from"):
        el.sweeps.tail(el.Raft(5), 800, experiment=together)
    measured = together.replaced(measure_from=1)
    assert el.sweeps.tail(el.Raft(5), 800, experiment=measured, relative_error=0.3).value > 0


@pytest.mark.slow
def test_the_advice_of_tail_still_measures_from_the_fault() -> None:
    fault, later = ((50, 100), crash("leader")), (200, crash("follower"))
    whole = schedule([fault, later], initial_leader="any")
    with pytest.raises(ValueError, match=r"actions=.*measure_from"):
        el.sweeps.tail(el.Raft(5), 500, experiment=whole)
    alone = schedule([fault], initial_leader="any", measure_from=0)
    found = el.sweeps.tail(el.Raft(5), 500, experiment=alone, actions=[at(*later)], seed=1)
    counted = el.sweep(el.Raft(5), experiment=whole, trials=50_000, seed=1)["agreed_ms"] > 500
    assert found.value == pytest.approx(counted.mean(), rel=0.2)


def test_tail_sends_the_user_to_a_sweep_if_later_actions_may_miss_the_fault() -> None:
    raft, fault, later = el.Raft(3), ((50, 100), crash("leader")), (200, PAUSE)
    whole = schedule([fault, later], initial_leader="any")
    with pytest.raises(ValueError, match=r"el\.sweep\b"):
        el.sweeps.tail(raft, 700, experiment=whole, machines=UNEQUAL)
    alone = schedule([fault], initial_leader="any", measure_from=0)
    with pytest.raises(el.types.UsageWarning, match=r"^actions: "):  # Warnings are errors.
        el.sweeps.tail(raft, 700, experiment=alone, actions=[at(*later)], machines=UNEQUAL)
    # The leader crashes by 100 ms, and there is no quorum from 200 to 800 ms.
    result = el.sweep(raft, experiment=whole, machines=UNEQUAL, seed=1)
    assert (result["agreed_ms"] > 700).mean() > 0.99
