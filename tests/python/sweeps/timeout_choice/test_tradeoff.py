"""`tradeoff`: which setting it marks, and where it spends its effort. The default seed is 0."""

from __future__ import annotations

import runpy
import signal
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.sweeps import tradeoff
from tests.python.model.python_protocols import LowestLeads
from tests.python.sweeps.rare_events.test_spurious import LOSSY, by_formula
from tests.support import ROOT
from tests.waiting import ctrl_c_after, ctrl_c_raises

CHOICES = runpy.run_path(str(ROOT / "bench/accuracy/tradeoff_choice.py"))
CHEAP: dict[str, Any] = {"trials": 400, "count_events": 10**5, "max_trials": 4000}


def ranges(*lows: int) -> dict[str, Any]:
    return {"election_timeout_ms": [(low, low + 100) for low in lows]}


def test_the_marked_range_is_the_shortest_that_the_formula_allows() -> None:
    result = tradeoff(el.Raft(3), ranges(170, 270, 900), network=LOSSY, **CHEAP)
    hasty, best, slow = result.settings
    assert by_formula(3, 270, 370, 0.02) < 1 < by_formula(3, 170, 270, 0.02)
    assert result.best is best
    assert best.protocol == el.Raft(3, election_timeout_ms=(270, 370))
    assert hasty.spurious_per_month.low > 1
    assert slow.spurious_per_month.at_most
    assert slow.spurious_per_month.trials < 10


@pytest.mark.slow
@pytest.mark.parametrize("name", ["Bully", "Ring", "Raft", "MultiPaxos", "ZkRecipe", "Lease"])
def test_counting_chooses_the_same_setting(name: str) -> None:
    assert CHOICES["compare"](CHOICES["CASES"][name], seed=0, events=3 * 10**6, **CHEAP).agrees


def test_a_faster_setting_with_two_leaders_is_not_marked() -> None:
    result = tradeoff(
        el.Bully(5), {"answer_timeout_ms": [5, 50]}, metric="elected_ms", metrics=[], **CHEAP
    )
    fast, safe = result.settings
    assert fast.failover_ms.high < safe.failover_ms.low
    assert fast.spurious_per_month.high == 0
    assert result.best is safe


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_two_leaders_are_held_against_the_limit_and_not_against_other_settings() -> None:
    how = {
        "over": {"leader_timeout_ms": [500, 1000]},
        "network": el.Network(round_trip_ms=(80, 120)),
        **CHEAP,
    }
    result = tradeoff(el.Bully(5), **how)
    assert result.best is None
    assert "answer_timeout_ms" in str(result)
    assert tradeoff(el.Bully(5), tolerated_split_brain=1, **how).best


def test_pauses_rule_out_a_timeout_that_the_network_allows() -> None:
    pauses = el.actions.at_random(
        el.actions.pause("random"), every_ms=10**7, repair_after_ms=(400, 500)
    )
    result = tradeoff(el.Raft(3), ranges(270, 900), actions=[pauses], **CHEAP)
    assert result.best is result.settings[1]
    assert result.settings[0].spurious_per_month.value == pytest.approx(259.2 / 3, rel=0.4)
    assert result.to_frame()["largest_cause"][0] == "pauses"


@pytest.mark.slow
def test_a_range_that_is_safer_than_the_best_is_shown_to_be_acceptable() -> None:
    result = tradeoff(el.Raft(5), {"election_timeout_ms": [(250, 400), (250, 650)]}, network=LOSSY)
    assert list(result.to_frame()["verdict"]) == ["best", "acceptable"]


def test_the_option_that_keeps_every_lease_fragile_is_named_and_all_leases_are_drawn() -> None:
    over = {"lease_ttl_ms": [100, 150, 200, 300, 3000]}
    result = tradeoff(el.Lease(3), over, network=LOSSY, **CHEAP)
    assert result.best is None
    assert "renew_interval_ms" in result._answer()
    assert result.to_frame()["renew_interval_ms"][3] == 100
    assert result.plot().get_ylim()[1] > result.settings[-1].failover_ms.value


@pytest.mark.parametrize(
    ("preset", "option"),
    [("kubernetes", "renew_deadline_ms"), ("hashicorp_raft", "quorum_timeout_ms")],
)
def test_the_deadline_by_which_the_leader_gives_up_is_named(preset: str, option: str) -> None:
    outages = el.actions.at_random(
        el.actions.isolate("leader"), every_ms=10**7, repair_after_ms=(13_000, 13_000)
    )
    assert option in tradeoff(el.presets[preset].make(3), actions=outages, **CHEAP)._answer()


def test_a_number_in_place_of_a_random_timeout_is_pointed_out() -> None:
    with pytest.warns(el.types.UsageWarning, match="from_settings"):
        el.sweep(el.presets["etcd"].make(3), {"election_timeout_ms": [1000]}, trials=2)


def test_the_kept_metric_is_ranked_and_machines_may_start_late() -> None:
    start, late = el.experiments.cold_start(until="elected"), el.Machine(start_ms=(0, 100))
    result = tradeoff(el.Raft(3), experiment=start, machine=late, metrics=["elected_ms"], **CHEAP)
    assert result.metric == "elected_ms"
    assert result.best


def test_a_setting_whose_failovers_do_not_all_finish_is_not_marked() -> None:
    crash = el.experiments.leader_crash(horizon_ms=300)
    result = tradeoff(el.Raft(3), experiment=crash, statistic="median", **CHEAP)
    assert not result.settings[0].failover_ms.at_least
    assert result.best is None


def test_the_statistic_decides_between_a_narrow_and_a_wide_range() -> None:
    over = {"election_timeout_ms": [(150, 190), (150, 300)]}
    for statistic, index in (("median", 0), ("p99", 1)):
        result = tradeoff(el.Raft(5), over, statistic=statistic, **CHEAP)
        assert result.best is result.settings[index]


def test_only_settings_that_are_hard_to_tell_apart_get_more_failovers(tmp_path: Path) -> None:
    over = {"election_timeout_ms": [(150, 300), (150, 300.01), (600, 750)]}
    how = {**CHEAP, "statistic": "mean", "save": tmp_path / "journal"}
    result = tradeoff(el.Raft(3), over, **how)
    more, _, few = result.sweep.trials
    assert more > few == 400
    plain = el.sweep(el.Raft(3), trials=more)
    assert result.settings[0].failover_ms == plain.estimate("agreed_ms", "mean")
    assert tradeoff(el.Raft(3), over, **how, resume=True).settings == result.settings


@pytest.mark.slow
def test_other_processes_give_the_same_result() -> None:
    how = {"protocol": el.Raft(3), "over": ranges(170, 270), "network": LOSSY, **CHEAP}
    with ProcessPoolExecutor(2, get_context("spawn")) as executor:
        assert tradeoff(**how, executor=executor).settings == tradeoff(**how, threads=1).settings


def test_ctrl_c_keeps_the_finished_estimates() -> None:
    def press(finished: int, planned: int) -> None:
        assert finished <= planned
        if finished == 3:
            signal.raise_signal(signal.SIGINT)

    with ctrl_c_raises(), pytest.raises(KeyboardInterrupt):
        tradeoff(el.Raft(3), ranges(150, 300), threads=1, progress=press, **CHEAP)
    done, missing = el.partial_result().settings
    assert done.spurious_per_month.high == 0
    assert missing.spurious_per_month.trials == 0
    assert repr(el.partial_result())


def test_ctrl_c_ends_a_long_count_on_the_callers_threads() -> None:
    network = el.Network(one_way_delay_ms=el.delays.lognormal(10, 0.6), loss_probability=0.01)
    how: dict[str, Any] = {"trials": 50, "count_events": 10**12, "max_trials": 1000}
    # Leaving the block waits for the executor's job.
    with (
        ThreadPoolExecutor(1) as executor,
        ctrl_c_after(cpu_s=0.8),
        pytest.raises(KeyboardInterrupt),
    ):
        tradeoff(el.Bully(5), network=network, tolerated_per_month=0.01, executor=executor, **how)


@pytest.mark.slow
def test_the_best_setting_gets_a_rate_although_its_bound_is_just_within_the_limit() -> None:
    over = {"election_timeout_ms": [(300, 600)]}
    for seed in (1, 2, 6):
        best = tradeoff(el.Raft(3), over, network=LOSSY, seed=seed, trials=400).best
        assert best
        assert best.spurious_per_month.high < 10 * by_formula(3, 300, 600, 0.02)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"protocol": el.ChangRoberts(3)}, "protocol=.*heartbeats"),
        ({"tolerated_per_month": 0}, "tolerated_per_month=0"),
        ({"tolerated_split_brain": 10}, "tolerated_split_brain=10"),
        ({"actions": [el.actions.crash(2)]}, "actions=crash"),
        ({"actions": lambda: [el.actions.cut(2, 3)]}, "actions=cut"),
        ({"statistic": "share"}, "statistic='share'"),
        ({"metric": "messages"}, "metric='messages'"),
        ({"metric": "agred_ms"}, "agreed_ms"),
        ({"metric": "committed_ms"}, "metric='committed_ms'.*agreed_ms"),
        ({"metrics": ["messages"]}, "metric=None"),
        ({"count_events": -1}, "count_events=-1"),
    ],
)
def test_bad_input_is_explained(given: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        tradeoff(**{"protocol": el.Raft(3), "trials": 10, **given})


def test_a_lease_that_is_stable_only_if_it_is_already_held_is_ruled_out() -> None:
    wan = el.Network(transport="tcp", round_trip_ms=(290, 310))
    result = tradeoff(el.Lease(3), {"lease_ttl_ms": [500, 1000]}, network=wan, **CHEAP)
    assert list(result.to_frame().verdict) == ["too many elections", "best"]
    cluster = el.Cluster(result.settings[0].protocol, network=wan, seed=1, record=False)
    cluster.run_for(600_000)
    counted = cluster.metrics["spurious_elections"] * 30 * 144
    assert counted / 2 < result.settings[0].spurious_per_month.low < 1.1 * counted


def test_a_session_that_elects_nobody_from_a_cold_start_is_ruled_out() -> None:
    wan = el.Network(transport="tcp", round_trip_ms=(145, 155))
    result = tradeoff(el.ZkRecipe(3), {"session_timeout_ms": [300, 1000]}, network=wan, **CHEAP)
    assert list(result.to_frame().verdict) == ["no leader", "best"]


def test_one_distant_follower_leaves_the_rate_of_prevote_known() -> None:
    far = el.Link(one_way_delay_ms=200)
    network = el.Network(
        loss_probability=0.1, links={((1, 2, 3, 4), 5): far, (5, (1, 2, 3, 4)): far}
    )
    result = tradeoff(el.Raft(5, pre_vote=True), ranges(200), network=network, **CHEAP)
    assert result.settings[0].spurious_per_month.high < np.inf


def test_a_choice_that_rests_on_the_tail_of_samples_says_so_first() -> None:
    lengths = el.delays.empirical(np.geomspace(1, 200, 50))
    pauses = el.actions.at_random(
        el.actions.pause("leader"), every_ms=3.6e6, repair_after_ms=lengths
    )
    for lows, best, says in ((400, 20_000), 1, True), ((400,), None, True), ((20_000,), 0, False):
        result = tradeoff(el.Raft(3), ranges(*lows), actions=pauses, **CHEAP)
        assert result.best is (None if best is None else result.settings[best])
        assert "too many elections" not in list(result.to_frame().verdict)
        first_sentence = " ".join(str(result).split()).split(". ")[0]
        for text in first_sentence, result.plot().get_title("left").replace("\n", " "):
            assert ("beyond the longest sample" in text) == says


def test_a_choice_from_percentiles_names_their_tail_first() -> None:
    times = el.delays.percentiles({50: 10, 99: 30})
    pauses = el.actions.at_random(el.actions.pause("leader"), every_ms=3.6e6, repair_after_ms=times)
    for settings in {"network": el.Network(round_trip_ms=times)}, {"actions": pauses}, {}:
        result = tradeoff(el.Raft(3), ranges(2000), **settings, **CHEAP)
        first_sentence = " ".join(str(result).split()).split(". ")[0]
        for text in first_sentence, result.plot().get_title("left").replace("\n", " "):
            assert ("assumed tail" in text) == bool(settings)


def test_the_best_range_survives_the_pings_that_it_was_chosen_for() -> None:
    # A ping every 50 ms for 33 minutes. The link stalls 20 times, and then delivers in order.
    pings = np.random.default_rng(1).uniform(14, 18, 40_000)
    for start in range(1000, 40_000, 2000):
        pings[start : start + 6] = [320, 270, 220, 170, 120, 70]
    assert (np.diff(50 * np.arange(pings.size) + pings) > 300).sum() == 20
    network = el.Network(round_trip_ms=el.delays.empirical(pings))
    result = tradeoff(el.Raft(3), ranges(200, 750), network=network, **CHEAP)
    assert result.best is result.settings[1]
    assert result.settings[0].spurious_per_month.low > 1000


@pytest.mark.parametrize(
    "setup",
    [
        {"network": el.Network(one_way_delay_ms=el.delays.empirical([5, 6, 77]))},
        {"machine": el.Machine(write_delay_ms=el.delays.empirical([5, 6, 77]))},
    ],
    ids=["link", "disk"],
)
def test_a_choice_that_holds_up_to_the_longest_delay_names_it_first(setup: Any) -> None:
    result = tradeoff(el.Raft(3), ranges(2000), **setup, **CHEAP)
    first_sentence = " ".join(str(result).split()).split(". ")[0]
    rate = " ".join(str(result.settings[0].spurious_per_month).splitlines()[:2])
    legend = result.plot(size="paper").get_legend().get_texts()[1].get_text()
    for text in first_sentence, rate, result.plot().get_title("left"), legend:
        assert "77 ms" in text.replace("\n", " ")


def test_a_setting_whose_short_runs_exceed_the_limit_gets_no_further_trials() -> None:
    """All links to node 1 are bad, so elections go on until that node leads."""
    bad = el.Network(links={((2, 3), 1): el.Link(loss_probability=0.3)})
    result = tradeoff(el.Raft(3), ranges(150), network=bad, tolerated_per_month=0.01, **CHEAP)
    assert list(result.to_frame().verdict) == ["too many elections"]
    assert result.settings[0].spurious_per_month.trials < 10


@pytest.mark.parametrize("seed", range(4))
def test_a_few_counted_elections_rule_out_a_setting_if_the_limit_is_low(seed: int) -> None:
    tcp, over = el.Network(loss_probability=0.003, transport="tcp"), {"heartbeat_interval_ms": [50]}
    result = tradeoff(el.Raft(3), over, network=tcp, tolerated_per_month=0.01, seed=seed, trials=50)
    assert list(result.to_frame().verdict) == ["too many elections"]


def test_the_model_of_tcp_is_mentioned_only_if_loss_bears_on_the_choice() -> None:
    def mentions_tcp(*lows: int) -> bool:
        tcp = el.Network(transport="tcp", loss_probability=1e-4)
        return any(
            "TCP" in n for n in tradeoff(el.Raft(3), ranges(*lows), network=tcp, **CHEAP).notes
        )

    assert mentions_tcp(150, 3000)
    assert not mentions_tcp(3000, 6000)


@pytest.mark.slow
@pytest.mark.parametrize(("loss", "timeout_ms", "losses"), [(0.05, 120, 3), (0.01, 200, 5)])
def test_a_protocol_that_ignores_the_initial_leader_has_the_rate_of_the_formula(
    loss: float, timeout_ms: int, losses: int
) -> None:
    """Node 2 takes over after these losses in a row, and node 3 does so half of the time."""
    over, network = {"leader_timeout_ms": [timeout_ms]}, el.Network(loss_probability=loss)
    result = tradeoff(LowestLeads(3), over, network=network, trials=30, max_trials=3000)
    heartbeats = 30 * 864e5 / 40
    expected = heartbeats * (1 - loss) * 1.5 * loss**losses
    rate = result.settings[0].spurious_per_month
    assert rate.low / 1.5 < expected < 1.5 * rate.high < 10 * expected
