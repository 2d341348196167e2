"""A default sweep measures the same failover as a cluster that has elected and run for long."""

from __future__ import annotations

import contextlib
import warnings
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.actions import at_random, crash, pause, start_election
from electionlab.experiments import leader_crash, watch
from tests.support import FAIL_OVER

TRIALS = 250


def other_values(option: dict[str, Any]) -> list[Any]:
    """Returns some values of an option that are one step away from its default."""
    kind, default = option["type"], option["default"]
    if kind == "choice":
        return [choice for choice in option["choices"] if choice != default]
    if kind in ("boolean", "seed"):
        return [not default]
    if kind in ("range_ms", "timeout_ms"):
        high = float(np.max(default)) or 60
        return [1.5 * high, (high / 2, 2 * high)]
    if kind in ("ms", "integer", "number"):
        return [default // 2, 3 * default] if default else [60]
    return []


def catalog() -> list[Any]:
    """Returns each preset, and each protocol with one option changed, unless that is refused."""
    found = [preset.make(5) for preset in el.presets.values()]
    for kind in FAIL_OVER:
        changes = [{o["name"]: value} for o in kind.about["options"] for value in other_values(o)]
        for change in [{}, *changes]:
            with warnings.catch_warnings(), contextlib.suppress(ValueError, el.types.UsageWarning):
                warnings.simplefilter("error")
                found.append(kind(5, **change))
    return found


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
@pytest.mark.parametrize("protocol", catalog(), ids=repr)
def test_a_default_sweep_equals_one_that_elects_first(protocol: Any) -> None:
    facts = protocol.facts
    long_ms = 3 * (facts["time_scale_ms"] + (facts["election_time_ms"] or 0))
    default = leader_crash(horizon_ms=6 * long_ms)
    elected = default.replaced(
        initial_leader=None,
        warm_up_ms=long_ms + protocol.options.get("phi_window", 0) * facts["heartbeat_interval_ms"],
        after_heartbeats=0,
        heartbeat_interval_ms=long_ms,  # The crash then falls in any phase of the real timers.
    )
    got, want = (
        el.sweep(protocol, experiment=each, trials=TRIALS, threads=1) for each in (default, elected)
    )
    if any(want.unmeasured) or want["censored"].mean() > 0.05:
        pytest.skip("these options give no stable leader")
    for metric in ("detection_ms", "elected_ms", "agreed_ms", "split_votes", "messages"):
        a, b = got[metric], want[metric]
        noise = 4 * np.sqrt((np.nanvar(a) + np.nanvar(b)) / TRIALS)
        assert np.nanmean(a) == pytest.approx(np.nanmean(b), rel=0.05, abs=noise), metric


def test_with_timeouts_drawn_once_the_lost_leader_had_the_shortest() -> None:
    # The successor has the second shortest of five draws, whose mean is 2/6 of the width.
    # The crash comes 25 ms after a heartbeat on average, and that heartbeat takes 1 ms.
    raft = el.Raft(5, timeout_policy="drawn_once")
    result = el.sweep(raft, network=el.Network(one_way_delay_ms=1), trials=2000)
    assert result["detection_ms"].mean() == pytest.approx(150 + 150 * 2 / 6 - 25 + 1, abs=4)


ELECT_FIRST = [el.Raft(5, timeout_policy="drawn_once"), el.Lease(5, retry_interval_ms=60)]


@pytest.mark.parametrize("role", ["follower", "leader"])
@pytest.mark.parametrize("protocol", ELECT_FIRST)
def test_an_action_that_names_a_role_waits_for_the_first_election(protocol: Any, role: str) -> None:
    result = el.sweep(protocol, actions=[crash(role)], trials=3)
    for trial in range(3):
        cluster = result.cluster(0, trial)
        assert [node.role for node in cluster.nodes.values()].count("down") == 2
        assert len(cluster.failovers) == (2 if role == "leader" else 1)


@pytest.mark.parametrize("protocol", ELECT_FIRST)
def test_a_protocol_that_must_elect_first_can_still_be_watched(protocol: Any) -> None:
    assert (el.sweep(protocol, experiment=watch(), trials=3)["detection_ms"] > 0).all()


def test_members_that_rarely_ask_for_a_lease_follow_within_the_documented_bound() -> None:
    result = el.sweep(el.Lease(5, retry_interval_ms=(300, 600)), trials=200)
    assert result["agreed_ms"].max() <= 150 + 600 + 3 * 10


def test_members_that_rarely_ask_for_a_lease_have_spread_out_before_the_crash() -> None:
    # The values come from 2,000 plain clusters that had run for 10 to 20 s.
    result = el.sweep(el.Lease(5, retry_interval_ms=(1000, 2000)), trials=2000)
    assert np.percentile(result["agreed_ms"], [50, 99]) == pytest.approx([1440, 2056], rel=0.05)


@pytest.mark.parametrize("nodes", [3, 5])
def test_a_standby_of_a_timeout_policy_is_not_made_the_leader(nodes: int) -> None:
    class Standby(el.TimeoutPolicy):
        def timeout(self, state: Any, node: Any) -> Any:
            return (900, 1200) if node.rank == 1 else (150, 300)

    assert 1 not in el.sweep(el.Raft(nodes, timeout_policy=Standby()), trials=30)["old_leader"]


PHI = el.HeartbeatElection(2, detector="phi", heartbeat_interval_ms=1000, phi_window=20)


def test_phi_has_learned_before_it_is_measured() -> None:
    # This is half an interval, a delay, and 5.612 times the least deviation of 10 ms.
    expected = pytest.approx(500 + 7.5 + 56.12, rel=0.05)
    for experiment in (None, watch(observe_ms=1)):
        assert el.sweep(PHI, experiment=experiment)["detection_ms"].mean() == expected
    settings = {"heartbeat_interval_ms": 1000, "options": {"phi_window": 20}, "observe_ms": 1}
    curve = el.studies.detector_curve({"phi": [8]}, network=el.Network(), trials=1000, **settings)
    assert curve["detection_ms"][0] == expected


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_phi_has_learned_before_its_spurious_elections_are_estimated() -> None:
    # A daily pause of 500 ms deposes the leader if it delays a heartbeat by 56 ms or more.
    pauses = at_random(pause("leader"), every_ms=86_400_000, repair_after_ms=500)
    settings = {"actions": [pauses], "max_trials": 4000, "count_events": 0}
    [setting] = el.sweeps.tradeoff(PHI, {"phi_threshold": [8]}, **settings).settings
    for rate in el.sweeps.spurious_elections(PHI, **settings), setting.spurious_per_month:
        assert rate.causes["pauses"].value == pytest.approx(30 * (500 - 56) / 1000, rel=0.3)


@pytest.mark.filterwarnings("ignore:.*could not be measured")
@pytest.mark.parametrize(
    ("fault", "lasting"),
    [
        (crash("follower"), {"repair_after_ms": 5000}),
        (pause("follower", resume_after_ms=5000), {}),
    ],
)
def test_long_random_faults_ask_for_the_warm_up_that_they_need(fault: Any, lasting: Any) -> None:
    faults = [at_random(fault, every_ms=60_000, keep_up=2, **lasting)]
    with pytest.warns(el.types.UsageWarning, match=r"warm_up_ms=5000\b"):
        el.sweep(el.Raft(3), actions=faults, trials=1)
    with pytest.warns(el.types.UsageWarning, match=r"pause\(warm_up_ms=5000\)"):
        el.sweep(el.Raft(3), actions=faults, experiment=el.experiments.pause(), trials=1)
    warm = leader_crash(warm_up_ms=5000)
    result = el.sweep(el.Raft(3), actions=faults, experiment=warm, trials=4000)
    # A failover takes over 2 s if a follower was lost in the last 3 s.
    assert np.mean(result["agreed_ms"] > 2000) == pytest.approx(3 / 60, rel=0.25)


@pytest.mark.parametrize(
    "action",
    [
        at_random(pause("follower"), every_ms=1000, repair_after_ms=20),
        at_random(pause("follower"), every_ms=86_400_000, repair_after_ms=5000),
        at_random(crash("follower"), every_ms=60_000, repair_after_ms=False),
        at_random(crash("follower"), every_ms=3000, from_ms=100),
        at_random(start_election("follower"), every_ms=60_000),
    ],
    ids=["short", "rare", "never repaired", "timed", "no fault"],
)
def test_other_random_actions_need_no_warm_up(action: Any) -> None:
    el.sweep(el.Raft(5), actions=[action], trials=1)  # Warnings are errors.


def test_tail_asks_for_a_warm_up_even_if_the_faults_are_rare() -> None:
    pauses = at_random(pause(3), every_ms=1_200_000, repair_after_ms=5000)
    settings = {"experiment": leader_crash(initial_leader=1), "actions": [pauses]}
    el.sweep(el.Raft(3), trials=1, **settings)  # Warnings are errors.
    with pytest.raises(el.types.UsageWarning, match=r"warm_up_ms=5000\b"):
        el.sweeps.tail(el.Raft(3), 2000, relative_error=0.2, **settings)


def test_the_suggested_warm_up_also_lets_phi_fill_its_window() -> None:
    protocol = el.HeartbeatElection(3, heartbeat_interval_ms=1000, timeout_ms=3000, phi_window=200)
    crashes = at_random(crash("follower"), every_ms=600_000, repair_after_ms=10_000)
    with pytest.warns(el.types.UsageWarning, match=r"warm_up_ms=200000\b"):
        el.sweep(protocol, {"detector": ["fixed", "phi"]}, actions=[crashes], trials=1)
