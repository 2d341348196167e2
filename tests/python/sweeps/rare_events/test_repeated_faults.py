"""`spurious_elections` with pauses, outages and TCP. The default seed is 0."""

from __future__ import annotations

import runpy
from typing import Any

import numpy as np
import pytest
from scipy import stats

import electionlab as el
from electionlab.actions import at_random, crash, cut, isolate, pause
from electionlab.sweeps import spurious_elections
from tests.python.model.python_protocols import PythonRaft
from tests.support import ROOT

COUNTING = runpy.run_path(str(ROOT / "bench/accuracy/repeated_faults.py"))
ROUGH: dict[str, Any] = {"count_events": 0, "relative_error": 0.1, "max_trials": 10_000}


def hourly(action: Any, length: Any) -> Any:
    return at_random(action, every_ms=3_600_000, repair_after_ms=length)


@pytest.mark.parametrize(
    ("length", "longer_than"),
    [
        (el.delays.exponential(30), stats.expon(scale=30).sf),
        (el.delays.lognormal(20, 1), stats.lognorm(1, scale=20).sf),
        (el.delays.pareto(10, 1.5), stats.lomax(1.5, scale=10).sf),
        (450, lambda ms: ms < 450),
    ],
)
def test_pauses_of_raft_have_the_rate_of_the_formula(length: Any, longer_than: Any) -> None:
    """A pause deposes the leader if it outlasts the rest of the shorter of two timeouts."""
    draw = np.random.default_rng(1).uniform
    left_ms = draw(400, 800, (2, 10**5)).min(axis=0) - draw(0, 50, 10**5)
    raft, steady = el.Raft(3, election_timeout_ms=(400, 800)), el.Network(one_way_delay_ms=1)
    rate = spurious_elections(raft, steady, actions=hourly(pause("random"), length), count_events=0)
    assert rate.value == pytest.approx(720 / 3 * longer_than(left_ms).mean(), rel=0.2)
    assert rate.largest_cause == "pauses"


@pytest.mark.slow
@pytest.mark.parametrize("family", COUNTING["FAMILIES"])
def test_pauses_and_outages_add_up_to_what_a_cluster_counts(family: str) -> None:
    case = COUNTING["draw_case"](1, family, 2)
    for fault in case.faults:
        fault["plan"]["interval_ms"]["mean_ms"] = 60_000  # so that counting is quick
    _, counted = COUNTING["count"](case, seed=1, enough=60)
    assert 0.6 < COUNTING["estimate"](case, 1, **ROUGH).value / counted < 1.6


def test_a_pause_beyond_the_longest_sample_raises_only_the_upper_end() -> None:
    samples = el.delays.lognormal(20, 1).sample_ms(200)
    raft = el.Raft(3, election_timeout_ms=(2 * samples.max(), 4 * samples.max()))

    def rate(length: Any) -> Any:
        return spurious_elections(raft, actions=hourly(pause("leader"), length), **ROUGH)

    with pytest.warns(el.types.UsageWarning, match="beyond the longest sample"):
        seen = rate(el.delays.empirical(samples))
    right = rate(el.delays.lognormal(20, 1))
    assert right.value / 10 < seen.high == seen.causes["pauses"].high < 10 * right.value
    assert seen.low == seen.value == seen.high_within_samples == rate((0, samples.max())).high == 0


def test_equal_samples_get_a_tail_too() -> None:
    faults = hourly(pause("leader"), el.delays.empirical([50] * 20))
    with pytest.warns(el.types.UsageWarning, match="beyond the longest sample"):
        assert 0.01 < spurious_elections(el.Raft(3), actions=faults, **ROUGH).high < 720 / 21


def test_samples_that_cause_elections_give_their_own_rate() -> None:
    """Of 100 gaps between the samples, ten lie above every timeout and one reaches across."""
    faults = hourly(pause("leader"), el.delays.empirical([10] * 90 + [2000] * 11))
    rate = spurious_elections(el.Raft(3), actions=faults, **ROUGH)
    assert rate.low < 720 * 0.109 < rate.high < 1.5 * rate.low


def test_a_histogram_whose_longest_samples_have_no_limit_is_pointed_out() -> None:
    with pytest.warns(el.types.UsageWarning, match="55 %"):
        el.delays.histogram({10: 10, 100: 45, np.inf: 100})


def test_loss_during_an_outage_is_pointed_out() -> None:
    """A cluster counts about 10 elections a month, but loss alone causes 0.35 and the cut none."""
    cuts = at_random(cut(both_ways=True), every_ms=86_400_000, repair_after_ms=(6e5, 6e5))
    raft, lossy = el.Raft(3, pre_vote=True), el.Network(loss_probability=0.05)
    with pytest.warns(el.types.UsageWarning, match="coincides"):
        assert (
            spurious_elections(raft, lossy, actions=cuts, max_trials=3000, count_events=0).high > 10
        )


def test_a_service_can_pause_and_members_can_have_names() -> None:
    lease = el.Lease(["a", "b"])
    stalls = hourly(pause(el.Cluster(lease).labels[-1], resume_after_ms=20_000), True)
    assert spurious_elections(lease, actions=stalls, **ROUGH).value == pytest.approx(720, rel=0.15)


def test_pauses_of_one_member_give_a_bound_because_it_soon_stops_leading() -> None:
    with pytest.warns(el.types.UsageWarning, match="upper bound"):
        rate = spurious_elections(
            el.Raft(["a", "b", "c"]), actions=hourly(pause("b"), (500, 600)), **ROUGH
        )
    assert rate.low == 0
    assert 720 <= rate.high < 900


def test_pauses_that_outlast_every_timeout_of_etcd_give_a_lower_end() -> None:
    etcd = el.presets["etcd"].make(3)
    short, long = (hourly(pause("leader"), (ms, ms)) for ms in (1200, 3000))
    with pytest.warns(el.types.UsageWarning, match="upper bound"):
        assert spurious_elections(etcd, actions=short, **ROUGH).low == 0
    assert 640 < spurious_elections(etcd, actions=long, **ROUGH).low < 720


def test_outages_that_do_harm_only_together_are_counted_or_pointed_out() -> None:
    raft = el.Raft(3, pre_vote=True, check_quorum=True)
    cuts = at_random(
        cut(both_ways=True), every_ms=10_000, repair_after_ms=el.delays.exponential(1000)
    )
    _, counted = COUNTING["count"](COUNTING["Case"](raft, el.Network(), [cuts]), seed=1, enough=60)
    assert spurious_elections(raft, actions=cuts, max_trials=1000).value == pytest.approx(
        counted, rel=0.4
    )
    with pytest.warns(el.types.UsageWarning, match="count_events"):
        assert (
            spurious_elections(raft, actions=cuts, max_trials=1000, count_events=0).high > counted
        )


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
@pytest.mark.parametrize(
    ("loss", "delay", "cause"),
    [(0.05, 5, "loss"), (1e-4, el.delays.lognormal(20, 1), "delays"), (1e-4, 5, "outages")],
)
def test_the_largest_cause_is_named(loss: float, delay: Any, cause: str) -> None:
    network = el.Network(loss_probability=loss, one_way_delay_ms=delay)
    faults = [
        hourly(pause("random"), el.delays.exponential(20)),
        hourly(isolate("random"), el.delays.exponential(50)),
    ]
    assert spurious_elections(el.Raft(3), network, actions=faults, **ROUGH).largest_cause == cause


@pytest.mark.parametrize(
    "fault",
    [
        pause(1),
        hourly(crash("random"), 100),
        hourly(el.actions.slow("random", 5), 100),
        hourly(cut(), False),
        at_random(cut(), every_ms=100),
        at_random(cut(), every_ms=100, until_ms=1000),
    ],
)
def test_other_actions_are_refused(fault: Any) -> None:
    with pytest.raises(ValueError, match="actions="):
        spurious_elections(el.Raft(3), actions=[fault])


def test_cuts_that_never_reach_the_service_are_pointed_out() -> None:
    # Warnings are errors here, so nothing is simulated.
    with pytest.raises(el.types.UsageWarning, match="isolate"):
        spurious_elections(el.Lease(3), actions=hourly(cut(), el.delays.exponential(5000)))


@pytest.mark.parametrize("product", [el.ZkRecipe(3), el.presets["etcd"].make(3)])
def test_a_product_that_uses_tcp_warns_of_loss_without_it(product: Any) -> None:
    lossy = el.Network(loss_probability=0.001)
    with pytest.raises(el.types.UsageWarning, match="transport="):
        spurious_elections(product, lossy)
    with pytest.raises(el.types.UsageWarning, match="transport="):
        el.sweeps.tradeoff(product, {"nodes": [5]}, network=lossy, trials=10)


def test_tcp_resends_after_210_ms_and_the_round_trip_of_each_link() -> None:
    pings = {1: {2: 10, 3: 100}, 2: {3: 100}}
    own = {(2, 3): el.Link(retransmission_timeout_ms=50), (3, 1): el.Link(loss_probability=0.1)}
    links = el.Network(transport="tcp", round_trip_ms=pings, links=own).to_config()["links"]
    waits = {
        (one["sender"], one["receiver"]): one["link"]["retransmission_timeout_ms"] for one in links
    }
    assert waits == {(1, 2): 220, (2, 1): 220, (1, 3): 310, (3, 1): 310, (2, 3): 50, (3, 2): 310}
    assert el.Network(transport="tcp").to_config()["retransmission_timeout_ms"] == 225
    with pytest.raises(ValueError, match="transport='quic'"):
        el.Network(transport="quic")


@pytest.mark.parametrize("transport", ["tcp", "udp"])
def test_a_sweep_of_the_loss_names_its_transport(transport: Any) -> None:
    over = {"network.loss_probability": [0, 0.01]}
    result = el.sweep(el.Raft(3), over, network=el.Network(transport=transport), trials=5)
    assert transport.upper() in str(result)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_a_protocol_in_python_states_its_cost(capsys: pytest.CaptureFixture[str]) -> None:
    faults = hourly(pause("leader"), (500, 600))
    rate = spurious_elections(PythonRaft(3), actions=faults, max_trials=1000, count_events=0)
    assert rate.causes["pauses"].value == pytest.approx(720, rel=0.1)
    assert "max_trials" in capsys.readouterr().err
