"""Estimates of sweeps say only what their trials say."""

from __future__ import annotations

import functools
import math
import tracemalloc
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.sweeps import Precision, Sweep, above, intervals
from electionlab.sweeps.estimates import estimate
from electionlab.types import UsageWarning

X = el.experiments
QUIET = X.schedule([], initial_leader=1, until="horizon", horizon_ms=500)


def raft(*over: Any, **options: Any) -> Sweep:
    return el.sweep(el.Raft(5), *over, threads=1, **options)


def warned(result: Sweep, *question: Any, says: str, **point: int) -> el.sweeps.Estimate:
    with pytest.warns(UsageWarning, match=says) as caught:
        figure = result.estimate(*question, **point)
    assert len(caught) == 1
    assert figure.warning
    assert figure.warning in str(caught[0].message)
    return figure


@functools.cache
def cut(horizon_ms: float = 1000, until: str = "agreed") -> Sweep:
    """Most trials of the first point need more than a second, and none of the second."""
    over = {"election_timeout_ms": [(150, 155), (150, 300)]}
    experiment = X.leader_crash(horizon_ms=horizon_ms, until=until)
    return raft(over, experiment=experiment, trials=200, common_random_numbers=True)


# --- what was not seen ----------------------------------------------------------------------------


def test_a_quantile_beyond_the_sample_is_open() -> None:
    result = raft(trials=100)
    far = warned(result, "agreed_ms", "p99.99", says="36,887 trials")
    assert (far.high, far.at_least) == (math.inf, False)
    assert warned(result, "agreed_ms", "p0.1", says="beyond").low == -math.inf
    assert result.estimate("agreed_ms", "p99").high == math.inf


def test_a_count_that_was_never_seen_has_an_upper_limit_above_zero() -> None:
    result = raft(experiment=QUIET, trials=100)
    figure = warned(result, "spurious_elections", "mean", says="all 100 trials gave 0")
    assert (figure.value, figure.low) == (0, 0)
    assert figure.high == pytest.approx(intervals.of_count(0)[1] / 100)
    assert warned(result, "split_brain_ms", "mean", says="gave 0").high == math.inf


def test_the_mean_of_a_rare_count_has_the_poisson_interval() -> None:
    counts = np.repeat([1, 0], [4, 99_996])
    figure = estimate(counts, "mean")
    assert (figure.low * 1e5, figure.high * 1e5) == pytest.approx(intervals.of_count(4), rel=1e-3)


def test_a_function_that_sees_no_event_or_only_the_extreme_is_not_trusted() -> None:
    values = np.random.default_rng(1).exponential(size=500)
    never = estimate(values, lambda x: np.mean(x > 50))
    assert (never.value, never.high) == (0, math.inf)
    assert never.warning
    assert estimate(values, np.max).warning
    assert estimate(values, np.mean).warning is None
    assert estimate(values[:30], np.mean).warning


@pytest.mark.parametrize("statistic", ["p99.99", "mean", "median", "share"])
def test_precision_does_not_stop_on_what_it_has_not_seen(statistic: str) -> None:
    metric = "agreed_ms" if statistic == "p99.99" else "spurious_elections"
    until = Precision(metric, statistic, 0.5, max_trials=400)
    with pytest.warns(UsageWarning, match="not reached.*max_trials"):
        assert raft(trials=100, until=until).trials == (400,)


@pytest.mark.parametrize("statistic", ["mean", "median"])
def test_precision_ends_with_a_word_on_a_metric_that_never_varies(statistic: str) -> None:
    until = Precision("messages", statistic, 0.01)
    with pytest.warns(UsageWarning, match="all 400 trials gave 16"):
        result = el.sweep(el.LeLann(4), until=until, trials=100, experiment=X.cold_start())
    figure = result.estimate("messages", "mean")
    assert 15.84 < figure.low < figure.value == 16 < figure.high < 16.16


def test_precision_gives_up_when_censoring_rules_its_goal_out() -> None:
    over, briefly = {"election_timeout_ms": [(150, 155)]}, X.leader_crash(horizon_ms=500)
    for statistic in ("mean", "median"):
        with pytest.warns(UsageWarning, match="not reached.*horizon_ms"):
            result = raft(
                over, experiment=briefly, trials=50, until=Precision("agreed_ms", statistic)
            )
        assert result.trials == (50,)


# --- censoring ------------------------------------------------------------------------------------


@pytest.mark.parametrize("statistic", ["mean", "median", "p99", np.mean])
@pytest.mark.parametrize("metric", ["agreed_ms", "no_leader_ms", "elapsed_ms", "split_votes"])
def test_censored_trials_make_an_estimate_a_lower_bound(metric: str, statistic: Any) -> None:
    figure = warned(cut(), metric, statistic, says="horizon_ms", point=0)
    assert figure.censored == cut()[0]["censored"].sum() > 100
    assert (figure.at_least, figure.high, figure.trials) == (True, math.inf, 200)
    assert figure.text("ms").startswith("> ")
    assert repr(figure).startswith("> ")
    assert 0 < figure.value < estimate(cut(60_000)[0][metric], statistic).value


@pytest.mark.parametrize("statistic", ["p10", "share", above(700), above(1000)])
def test_censoring_does_not_change_what_the_horizon_decides(statistic: Any) -> None:
    short, long = (cut(ms).estimate("agreed_ms", statistic, point=0) for ms in (1000, 60_000))
    assert (short.value, short.low, short.high) == (long.value, long.low, long.high)
    assert short.censored > long.censored == 0


def test_a_share_beyond_the_horizon_lies_between_none_and_all_censored_trials() -> None:
    figure = warned(cut(), "agreed_ms", above(2000), says="lower bound", point=0)
    assert (figure.value, figure.at_least) == (0, True)
    assert figure.censored / 200 < figure.high < 1


def test_a_stage_that_a_censored_trial_reached_is_complete() -> None:
    assert cut().estimate("detection_ms", "mean", point=0).censored == 0


def test_a_trial_of_fixed_length_censors_its_stages_and_the_totals_that_still_grow() -> None:
    result = cut(until="horizon")
    assert warned(result, "agreed_ms", "median", says="horizon_ms", point=0).text() == "> 1,000"
    assert warned(result, "no_leader_ms", "mean", says="horizon_ms", point=0).at_least
    assert result.estimate("messages", "mean", point=0).censored == 0


def test_an_undetected_crash_censors_only_the_detection_time() -> None:
    watch = X.watch(warm_up_ms=500, observe_ms=500, horizon_ms=1)
    result = el.sweep(el.HeartbeatElection(2), experiment=watch, trials=10)
    assert warned(result, "detection_ms", says="10 of 10").text("ms") == "> 1 ms"
    assert result.estimate("mistakes", "share").censored == 0


def test_a_value_that_does_not_apply_is_not_censoring() -> None:
    early = warned(cut(until="elected"), "agreed_ms", says="none of the 200", point=0)
    cold = warned(
        raft(experiment=X.cold_start(horizon_ms=170), trials=20), "detection_ms", says="20"
    )
    for figure in (early, cold):
        assert (figure.text(), figure.censored, figure.at_least) == ("unknown", 0, False)
    given = iter([1, None, 2, None, 6])
    custom = raft(experiment=X.custom(lambda cluster: {"t_ms": next(given)}), trials=5)
    figure = warned(custom, "t_ms", "mean", says="2 of 5 trials have no value")
    assert (figure.value, figure.trials, figure.censored, figure.at_least) == (3, 3, 0, False)


@pytest.mark.slow
def test_tables_show_censoring_and_warn_once() -> None:
    censored = int(cut().column("censored").sum())
    assert f"{censored} censored" in repr(cut())
    assert "&gt; 1000 [" in cut()._repr_html_()
    for table, flag in (
        (lambda: cut().estimates("agreed_ms"), "at_least"),
        (cut().to_frame, "agreed_p50_at_least"),
        (lambda: cut().to_frame("all"), "no_leader_mean_at_least"),
    ):
        with pytest.warns(UsageWarning, match=r"\(150, 155\).*horizon_ms") as caught:
            frame = table()
        assert len(caught) == 1
        assert (list(frame["censored"]), list(frame[flag])) == ([censored, 0], [True, False])


def test_the_distribution_function_leaves_censored_totals_out() -> None:
    x, share = cut().ecdf("no_leader_ms", point=0)
    assert x[-1] < 1000
    assert share[-1] == pytest.approx(1 - cut()[0]["censored"].mean())


@pytest.mark.parametrize("until", ["agreed", "horizon"])
def test_a_loaded_sweep_knows_its_censoring(until: str, tmp_path: Path) -> None:
    cut(until=until).to_parquet(tmp_path / "a.parquet")
    loaded, fresh = (
        warned(result, "agreed_ms", "mean", says="horizon_ms", point=0)
        for result in (Sweep.read_parquet(tmp_path / "a.parquet"), cut(until=until))
    )
    assert loaded == fresh


def lossy(**options: Any) -> Sweep:
    with pytest.warns(UsageWarning, match=r"\d+ of 200 trials could not be measured"):
        return raft(
            {"network.loss_probability": [0.5, 0.0]},
            experiment=X.leader_crash(after_heartbeats=20),
            trials=100,
            **options,
        )


def test_tables_count_only_the_measured_trials() -> None:
    result = lossy()
    measured = int(result[0]["measured"].sum())
    assert f"{100 - measured} not measured" in repr(result)
    frame = result.to_frame()
    assert list(frame["trials"]) == list(result.estimates("agreed_ms")["trials"]) == [measured, 100]
    assert list(frame["unmeasured"]) == [100 - measured, 0]


# --- shares and differences -----------------------------------------------------------------------


def test_the_share_above_a_threshold_counts_trials_and_has_no_unit() -> None:
    result = cut(60_000)
    frame = result.estimates("agreed_ms", above(300))
    assert list(frame["value"]) == [np.mean(one["agreed_ms"] > 300) for one in result]
    for bad in ("2000", math.nan, None, True):
        with pytest.raises(ValueError, match="threshold="):
            above(bad)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match=r"above\(2000\)"):
        result.estimates("agreed_ms", above)  # type: ignore[arg-type]


@pytest.mark.parametrize("statistic", ["mean", "median", above(200)])
def test_pairing_narrows_the_difference_of_similar_points(statistic: Any) -> None:
    over = {"election_timeout_ms": [(150, 300), (150, 290)]}
    widths = []
    for common in (True, False):
        result = raft(over, trials=2000, common_random_numbers=common)
        figure = result.difference(0, {"election_timeout_ms": (150, 290)}, "agreed_ms", statistic)
        a, b = (one.estimate("agreed_ms", statistic) for one in result)
        assert figure.low < figure.value == a.value - b.value < figure.high
        widths.append(figure.high - figure.low)
    assert widths[0] < widths[1] / 2


def test_the_difference_of_independent_shares_matches_newcombes_table() -> None:
    """Newcombe, Statistics in Medicine 17, 1998, pages 873 to 890: example (a), method 10."""
    a, b = intervals.of_share(56, 70), intervals.of_share(48, 80)
    found = intervals.of_difference((a[0], 0.8, a[1]), (b[0], 0.6, b[1]), 0)
    assert found == pytest.approx((0.0524, 0.3339), abs=5e-5)


def test_pairs_that_never_disagree_do_not_give_a_difference_of_exactly_zero() -> None:
    over = {"experiment.horizon_ms": [50_000, 60_000]}
    result = raft(over, experiment=X.leader_crash(), trials=100, common_random_numbers=True)
    with pytest.warns(UsageWarning, match="all 100 pairs"):
        found = [result.difference(0, 1, "agreed_ms", "mean")]
    found += [result.difference(0, 1, "agreed_ms", other) for other in ("median", above(200))]
    for figure in found:
        assert figure.low < figure.value == 0 < figure.high


def test_a_difference_with_a_censored_point_is_a_bound() -> None:
    with pytest.warns(UsageWarning, match="horizon_ms"):
        more, less = (cut().difference(a, 1 - a, "agreed_ms", "mean") for a in (0, 1))
    assert (more.at_least, more.high, less.at_most, less.low) == (True, math.inf, True, -math.inf)
    assert (more.text()[0], less.text()[0], less.value) == (">", "<", -more.value)
    assert 0 < more.low < cut(60_000).difference(0, 1, "agreed_ms", "mean").value
    with pytest.warns(UsageWarning, match="horizon_ms"):
        assert cut(100).difference(0, 1, "agreed_ms").text() == "unknown"


def test_a_difference_keeps_the_trials_without_a_measured_partner() -> None:
    result = lossy(common_random_numbers=True)
    a, b = (one.estimate("agreed_ms", "mean") for one in result)
    figure = result.difference(0, 1, "agreed_ms", "mean")
    assert (figure.value, figure.trials) == (a.value - b.value, a.trials)


def test_a_difference_needs_two_single_points() -> None:
    for a, b, says in ((0, 0, "b=0"), (0, 2, "b=2"), ({}, 1, "2 points"), ((150, 155), 1, "a=")):
        with pytest.raises(ValueError, match=says):
            cut().difference(a, b, "agreed_ms")  # type: ignore[arg-type]


# --- large samples --------------------------------------------------------------------------------


def test_metrics_that_were_not_asked_for_are_freed() -> None:
    result = raft(trials=100, metrics=["agreed_ms"])
    assert all(c.base is None for _, table in result._chunks[0] for c in table.values())


@pytest.mark.parametrize("level", [1e-6, 0.01, 0.5, 0.999, 1 - 1e-6])
def test_a_quantile_of_many_values_equals_that_of_the_sorted_values(
    level: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    rng = np.random.default_rng(1)
    misleading = np.where(np.arange(20_000) % 64, rng.random(20_000), 2)
    samples = [rng.exponential(size=20_000), rng.poisson(1, 20_000), misleading]
    whole = [intervals.quantile_with_ends(values, level) for values in samples]
    monkeypatch.setattr(intervals, "_BLOCK_SIZE", 3000)
    assert [intervals.quantile_with_ends(values, level) for values in samples] == whole


@pytest.mark.slow
@pytest.mark.parametrize(("size", "statistic"), [(4e6, "p99"), (4e6, "mean"), (2e4, np.std)])
def test_an_estimate_needs_a_few_megabytes_whatever_the_sample(size: float, statistic: Any) -> None:
    values = np.random.default_rng(1).exponential(size=int(size))
    estimate(values[:10], statistic)  # The first call imports SciPy.
    tracemalloc.start()
    estimate(values, statistic)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 8e6


def test_a_file_written_in_parts_does_not_depend_on_the_batches(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("electionlab.sweeps.parquet_file._ROW_GROUP", 70)
    cut().to_parquet(tmp_path / "a")
    loaded = Sweep.read_parquet(tmp_path / "a")
    loaded.to_parquet(tmp_path / "b")
    assert loaded.digest == cut().digest
    assert (tmp_path / "a").read_bytes() == (tmp_path / "b").read_bytes()


@pytest.mark.parametrize("metric", ["wait_ms", "agreed_ms"])
def test_a_custom_trial_can_be_censored_or_unmeasured(metric: str) -> None:
    def gives_up(cluster: el.Cluster) -> dict[str, Any]:
        found = cluster.run_until_leader(180)
        return {metric: cluster.now, "censored": not found, "measured": cluster.now > 170}

    with pytest.warns(UsageWarning, match="could not be measured"):
        result = el.sweep(el.Raft(5), experiment=X.custom(gives_up), trials=40)
    figure = warned(result, metric, "mean", says="lower bound")
    assert figure.at_least
    assert figure.trials == (result[metric] > 170).sum() < 40
    assert figure.censored == (result[metric] == 180).sum() > 0


def test_a_flag_of_a_custom_trial_must_be_true_or_false() -> None:
    with pytest.raises(ValueError, match="censored=2"):
        el.sweep(el.Raft(3), experiment=X.custom(lambda _: {"censored": 2}), trials=1)


def test_a_custom_function_without_a_name_gets_the_usual_errors() -> None:
    nameless = functools.partial(lambda cluster, x: x, x=3)
    with pytest.raises(ValueError, match="partial returned 3"):
        el.sweep(el.Raft(3), experiment=X.custom(nameless), trials=1)
    with pytest.raises(ValueError, match=r"^y: "):
        X.custom(nameless, y=1)


def test_an_unfinished_failover_is_censored_when_measuring_starts_at_time_0() -> None:
    crash = [(100, el.actions.crash("leader"))]
    experiment = el.experiments.schedule(crash, initial_leader=1, horizon_ms=300)
    result = el.sweep(el.Raft(5), experiment=experiment, trials=100)
    assert 0 < result["censored"].sum() < 100
    assert (np.isnan(result["agreed_ms"]) == (result["censored"] == 1)).all()
