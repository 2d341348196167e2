"""`spurious_elections`: its estimates against a formula and against counting, and its limits."""

from __future__ import annotations

import re
import runpy
import signal
import threading
import warnings
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.sweeps import spurious_elections
from electionlab.sweeps.rare_events.deadlines import MONTH_MS
from tests.python.model.python_protocols import LowestLeads, PythonRaft
from tests.support import ROOT
from tests.waiting import ctrl_c_raises

METHOD = runpy.run_path(str(ROOT / "bench/accuracy/spurious_method.py"))
LOSSY = el.Network(loss_probability=0.02)


def by_formula(nodes: int, low: float, high: float, loss: float) -> float:
    """Raft's rate on the default network, where any follower that times out deposes the leader.

    After k lost heartbeats, the gap is k + 1 intervals plus the difference of two delays.
    """
    delays, lost = np.linspace(5, 10, 401), np.arange(30)
    jitter = np.subtract.outer(delays, delays).ravel()
    times_out = [np.clip((50 * (k + 1) + jitter - low) / (high - low), 0, 1).mean() for k in lost]
    return float((nodes - 1) * MONTH_MS / 50 * ((1 - loss) ** 2 * loss**lost) @ times_out)


def is_near(rate: el.sweeps.Estimate, right: float) -> bool:
    """Whether the value lies in the interval after doubling its width."""
    return rate.low**2 / rate.value <= right <= rate.high**2 / rate.value


@pytest.mark.slow
@pytest.mark.parametrize(
    ("low", "high", "loss"),
    [
        (150, 300, 0.02),
        (156, 281, 0.02),
        (460, 600, 0.02),  # three in a hundred million months
        (153, 300, 0.001),  # half of the elections need a timeout below 155 ms
    ],
)
def test_raft_has_the_rate_of_the_formula(low: int, high: int, loss: float) -> None:
    protocol = el.Raft(5, election_timeout_ms=(low, high))
    rate = spurious_elections(protocol, el.Network(loss_probability=loss))
    assert rate.high < 1.5 * rate.low
    assert is_near(rate, by_formula(5, low, high, loss))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
@pytest.mark.not_in_ci
def test_the_interval_covers_a_rate_far_below_one_a_month() -> None:
    protocol, right = el.Raft(3, election_timeout_ms=(320, 420)), by_formula(3, 320, 420, 0.02)
    rates = [
        spurious_elections(
            protocol, LOSSY, relative_error=0.1, max_trials=6000, count_events=0, seed=seed
        )
        for seed in range(60)
    ]
    assert right < 0.01
    trusted = [rate for rate in rates if not rate.warning]
    assert len(trusted) >= 54
    assert np.mean([rate.low <= right <= rate.high for rate in trusted]) >= 0.9
    assert np.mean([rate.value for rate in trusted]) == pytest.approx(right, rel=0.04)


@pytest.mark.slow
@pytest.mark.parametrize("name", METHOD["CASES"])
def test_the_estimate_agrees_with_counting(name: str) -> None:
    case = METHOD["CASES"][name]
    counted, per_month = METHOD["count"](case)
    rate = METHOD["estimate"](case)
    if rate.at_most:
        assert 0.8 * per_month < rate.high < 2 * per_month
        return
    error = np.hypot(counted**-0.5, rate.relative_half_width / 2)
    assert counted >= 50
    assert abs(np.log(rate.value / per_month)) < 3.5 * error


@pytest.mark.slow
@pytest.mark.not_in_ci
def test_a_protocol_in_python_has_the_rate_of_the_formula() -> None:
    rate = spurious_elections(PythonRaft(3), el.Network(loss_probability=0.1), relative_error=0.15)
    assert is_near(rate, by_formula(3, 150, 300, 0.1))


@pytest.mark.slow
def test_silences_fall_on_every_phase_of_a_quorum_check() -> None:
    """Checks every 120 ms and heartbeats every 75 ms repeat only after 600 ms."""
    timeout = el.delays.lognormal(100, 0.5, min_ms=120)
    raft = el.Raft(
        4, election_timeout_ms=timeout, heartbeat_interval_ms=75, pre_vote=True, check_quorum=True
    )
    network = el.Network(loss_probability=0.03, round_trip_ms=4, transport="tcp")
    cluster = el.Cluster(raft, network=network, initial_leader=1, seed=1, record=False)
    cluster.run(5e7)
    counted = cluster.metrics["spurious_elections"] * MONTH_MS / cluster.now
    for seed in range(4):
        rate = spurious_elections(raft, network, relative_error=0.07, count_events=0, seed=seed)
        assert rate.value == pytest.approx(counted, rel=0.25), seed


class ElectsFirst(PythonRaft):
    """It ignores the initial leader, so any node may win. In some runs, nobody ever tries."""

    def __init__(self, nodes: int, asleep: float = 0) -> None:
        super().__init__(nodes)
        self.asleep = asleep

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        if ctx.random.random() >= self.asleep:
            self.wait_for_leader(ctx)


@pytest.mark.slow
@pytest.mark.not_in_ci
def test_a_protocol_that_elects_any_node_first_has_the_rate_of_the_formula() -> None:
    rate = spurious_elections(ElectsFirst(5), LOSSY, relative_error=0.15, count_events=0)
    assert is_near(rate, by_formula(5, 150, 300, 0.02))


class AllClaim(LowestLeads):
    """Every node begins as a leader, and gives way when it hears from a lower one."""

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        if ctx.memory["leader"] is None:
            return self.on_timer(ctx, "heartbeat")
        return super().on_start(ctx)


class Quiet(LowestLeads):
    """Followers do not say whom they follow, so the nodes never agree."""

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int | None, int]:
        role, leader, epoch = super().view(ctx)
        return role, leader if role == "leader" else None, epoch


@pytest.mark.slow
@pytest.mark.parametrize("kind", [AllClaim, pytest.param(Quiet, marks=pytest.mark.not_in_ci)])
def test_the_first_election_is_not_taken_for_a_spurious_one(kind: Any) -> None:
    """Node 2 takes over after three losses in a row, and node 3 does so half of the time."""
    rate = spurious_elections(kind(3), LOSSY, relative_error=0.15, count_events=0)
    assert is_near(rate, MONTH_MS / 40 * 0.98 * 1.5 * 0.02**3)


def test_a_machine_that_starts_late_is_running_in_an_idle_cluster() -> None:
    late = {3: el.Machine(start_ms=5000)}
    assert spurious_elections(el.Raft(3), machines=late, count_events=0).high == 0


def test_no_rate_is_given_if_trials_begin_without_a_leader() -> None:
    with pytest.raises(ValueError, match="1 % of the trials"):
        spurious_elections(ElectsFirst(3, asleep=0.4), LOSSY, progress=False)


class Patient(el.TimeoutPolicy):
    def timeout(self, state: Any, node: Any) -> tuple[int, int]:
        return 260, 360


@pytest.mark.slow
def test_a_timeout_policy_in_python_has_the_rate_of_the_formula() -> None:
    protocol = el.RaftLog(3, timeout_policy=Patient())
    rate = spurious_elections(protocol, LOSSY, relative_error=0.15)
    assert is_near(rate, by_formula(3, 260, 360, 0.02))


def test_an_election_that_was_never_seen_gives_a_bound_and_a_warning() -> None:
    with pytest.warns(el.types.UsageWarning):
        rate = spurious_elections(el.Invitation(3), max_trials=1000, count_events=0)
    assert rate.value == rate.low == 0
    assert "count_events=" in str(rate.warning)
    # The trials simulate less than an hour, so they cannot rule out one election an hour.
    assert 720 < rate.high < np.inf


def test_the_seed_decides_the_result_and_labels_do_not() -> None:
    def rate(nodes: Any, seed: int) -> float:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", el.types.UsageWarning)
            return spurious_elections(
                el.Raft(nodes), LOSSY, max_trials=1000, count_events=10**5, seed=seed
            ).value

    assert rate(3, 1) == rate(["a", "b", "c"], 1) != rate(3, 2)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"protocol": el.ChangRoberts(3)}, "protocol=.*heartbeats"),
        ({"protocol": el.Raft(1)}, "protocol=.*heartbeats"),
        ({"protocol": "raft"}, "protocol='raft'"),
        ({"network": 0.02}, "network=0.02"),
        ({"count_events": -1}, "count_events=-1"),
        ({"initial_leader": 9}, "initial_leader=9"),
        ({"max_trials": 10}, "max_trials=10"),
        ({"relative_error": 0}, "relative_error=0"),
    ],
)
def test_bad_input_is_explained(given: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        spurious_elections(**{"protocol": el.Raft(3), **given})


def test_frequent_elections_are_counted() -> None:
    rate = spurious_elections(el.Raft(3), el.Network(loss_probability=0.2), count_events=3 * 10**6)
    assert rate.trials < 10
    assert rate.value == pytest.approx(by_formula(3, 150, 300, 0.2), rel=0.15)


@pytest.mark.parametrize("count_events", [0, 10**6])
def test_a_leader_that_is_deposed_once_gives_only_a_bound(count_events: int) -> None:
    """Another node takes over from "a", and then leads for ever."""
    bad = el.Network(links={("a", "b"): el.Link(loss_probability=0.1)})
    with pytest.warns(el.types.UsageWarning, match="upper bound"):
        rate = spurious_elections(
            el.Raft(["a", "b", "c"]),
            bad,
            relative_error=0.2,
            max_trials=12_000,
            count_events=count_events,
        )
    assert rate.at_most
    assert rate.low == 0
    assert 1 <= rate.value == rate.high < 1.5 * by_formula(2, 150, 300, 0.1)
    assert count_events or rate.high > 0.9 * by_formula(2, 150, 300, 0.1)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:the product")
def test_timeouts_that_last_a_term_are_weighted_by_its_length() -> None:
    """Thirty simulated days had 1,745 elections. A new leader has ten times that rate."""
    etcd = el.presets["etcd"].from_settings(
        3, heartbeat_interval_ms=100, election_timeout_ms=500, pre_vote=False
    )
    with pytest.warns(el.types.UsageWarning, match="upper bound"):
        rate = spurious_elections(etcd, el.Network(loss_probability=0.2))
    assert rate.low < 1745 < rate.high < 8000


class Ranked(el.TimeoutPolicy):
    def timeout(self, state: Any, node: Any) -> tuple[int, int]:
        return 100 + 100 * node.rank, 150 + 100 * node.rank


@pytest.mark.slow
def test_timeouts_by_rank_make_the_terms_unlike() -> None:
    with pytest.warns(el.types.UsageWarning, match="upper bound"):
        rate = spurious_elections(el.Raft(3, timeout_policy=Ranked()), LOSSY, relative_error=0.2)
    assert rate.at_most


@pytest.mark.parametrize("setting", ["processing_ms", "timer_lateness_ms"])
def test_a_rare_stall_that_could_dominate_is_named(setting: str) -> None:
    """One of ten million steps takes 500 ms, and a month has a hundred million."""
    stalls: Any = {setting: el.delays.pareto(0.15, 2)}
    raft = el.Raft(3, election_timeout_ms=(320, 420))
    with pytest.warns(el.types.UsageWarning, match=setting):
        rate = spurious_elections(
            raft, LOSSY, machine=el.Machine(**stalls), max_trials=2000, count_events=10**5
        )
    assert rate.high > 30


def test_the_outliers_of_a_histogram_of_late_timers_are_not_missed() -> None:
    """One in a million of a month's 52 million heartbeats is over a second late."""
    late = el.delays.histogram({1: 990_000, 10: 999_999, 1000: 999_999, 2000: 1_000_000})
    raft, machine = el.Raft(3, election_timeout_ms=(300, 600)), el.Machine(timer_lateness_ms=late)
    with pytest.warns(el.types.UsageWarning, match="timer_lateness_ms"):
        rate = spurious_elections(raft, LOSSY, machine=machine, max_trials=2000, count_events=0)
    assert rate.at_most
    assert 52 < rate.high < 520


def test_a_disk_matters_only_if_an_idle_cluster_writes() -> None:
    how: Any = {"relative_error": 0.2, "count_events": 10**5, "max_trials": 6000}
    disk = el.Machine(write_delay_ms=el.delays.pareto(2, 1.5))
    rate = spurious_elections(
        el.Raft(3, election_timeout_ms=(300, 600)), LOSSY, machine=disk, **how
    )
    assert is_near(rate, by_formula(3, 300, 600, 0.02))
    with pytest.warns(el.types.UsageWarning, match="write_delay_ms"):
        assert spurious_elections(el.KubernetesLease(2), machine=disk, **how).high > 1


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_the_rate_is_that_of_the_leader_which_the_protocol_elects() -> None:
    """If node 1 led, one lost message would depose it, which makes 24 a month."""
    network = el.Network(loss_probability=1e-5)
    assert (
        spurious_elections(el.GarciaMolina(3), network, max_trials=3000, count_events=0).value < 1
    )


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_the_count_that_a_warning_asks_for_is_enough() -> None:
    slow = el.HeartbeatElection(2, detector="phi", heartbeat_interval_ms=60_000)
    warning = spurious_elections(slow, max_trials=1000, count_events=0).warning
    (events,) = re.findall(r"count_events=([\d_]+)", str(warning))
    assert 0.5 < spurious_elections(slow, max_trials=1000, count_events=int(events)).high < 1


@pytest.mark.skipif(not hasattr(signal, "pthread_kill"), reason="needs signals between threads")
def test_ctrl_c_ends_a_count_that_would_take_days() -> None:
    threading.Timer(0.5, signal.pthread_kill, [threading.get_ident(), signal.SIGINT]).start()
    with ctrl_c_raises(), pytest.raises(KeyboardInterrupt):
        spurious_elections(el.Raft(3), LOSSY, count_events=10**13, relative_error=1e-9)


def test_a_link_that_is_blocked_for_longer_than_a_trial_is_named() -> None:
    held = el.Network(reorder_probability=1e-7, reorder_delay_ms=20_000, fifo=True)
    with pytest.warns(el.types.UsageWarning, match="reorder_delay_ms"):
        spurious_elections(el.Raft(3), held, max_trials=1000, count_events=0)


class Learner(Patient):
    def observe(self, state: Any, seen: Any) -> None:
        state["seen"] = seen.clock_ms


@pytest.mark.parametrize(
    "measure", [el.sweep, spurious_elections, lambda raft: el.sweeps.tail(raft, 500)]
)
def test_a_policy_that_learns_needs_a_warm_up(measure: Any) -> None:
    # Warnings are errors here, so nothing is simulated.
    with pytest.raises(el.types.UsageWarning, match="warm_up_ms"):
        measure(el.Raft(3, timeout_policy=Learner()))


def test_a_sweep_of_the_warm_up_may_begin_at_zero() -> None:
    raft = el.Raft(3, timeout_policy=Learner())
    assert len(el.sweep(raft, over={"experiment.warm_up_ms": [0, 100]}, trials=2).points) == 2


@pytest.mark.slow
def test_a_rate_names_both_loss_and_delays_and_that_messages_overtake() -> None:
    ring, tail = el.Ring(5), el.delays.percentiles({50: 3, 90: 20, 99: 250})
    both = spurious_elections(
        ring, el.Network(round_trip_ms=tail, loss_probability=0.005, fifo=False), seed=1
    )
    late = spurious_elections(ring, el.Network(round_trip_ms=tail, fifo=False), seed=1)
    assert (both.largest_cause, late.largest_cause) == ("loss and delays", "delays")
    assert any("fifo=True" in note for note in late.notes)


@pytest.mark.slow
def test_tcp_with_many_heartbeats_per_timeout_matches_the_formula() -> None:
    protocol = el.MultiPaxos(3, leader_timeout_ms=(4000, 8000))
    network = el.Network(round_trip_ms=620, loss_probability=0.001, transport="tcp")
    rate = el.sweeps.spurious_elections(protocol, network, max_trials=3000, count_events=0, seed=1)
    # A heartbeat is lost, and so are three resends or their acknowledgements. The first resend
    # takes 50 + 620 ms, and the others 1 + 2 + 4 times 830 ms.
    heartbeats = 2 * 30 * 86_400_000 / 50
    expected = heartbeats * 0.001 * 0.002**3 * (670 + 7 * 830 + 50 - 4000) / 4000
    assert 0.75 * expected < rate.low < rate.high < 1.3 * expected
