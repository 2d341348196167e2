"""A sweep's result shows its violations, its initial leaders and the metrics of its experiment."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from matplotlib.figure import Figure

import electionlab as el
from electionlab.sweeps import Sweep
from electionlab.sweeps.plot_text import caption
from electionlab.types import UsageWarning

X = el.experiments
RULES = {"mutations": {"safe": [], "unsafe": ["double_vote"]}, "nodes": [3]}


def unsafe(**options: Any) -> tuple[Sweep, str]:
    """A sweep whose second point violates invariants, and its only warning."""
    with pytest.warns(UsageWarning) as caught:
        result = el.sweep(el.Raft(3), RULES, trials=100, first_trial=500, threads=1, **options)
    (warning,) = caught
    return result, str(warning.message)


def elect(cluster: el.Cluster) -> dict[str, float]:
    cluster.run_for(500)
    return {"end_ms": cluster.now}


@pytest.mark.parametrize("experiment", [None, X.custom(elect)], ids=repr)
def test_one_warning_names_a_violation_also_after_resuming_and_loading(
    experiment: Any, tmp_path: Path
) -> None:
    result, warning = unsafe(experiment=experiment, save=tmp_path / "journal")
    trials = result[1]["trial"][result[1]["violated"] == 1]
    invariant = result.cluster(1, trials[0]).violations[0]["invariant"]
    assert result.violated == (0, trials.size)
    for part in (f"{trials.size} of 200", invariant, f"cluster(1, {trials[0]})"):
        assert part in warning
    assert unsafe(experiment=experiment, save=tmp_path / "journal", resume=True)[1] == warning
    result.to_parquet(path := tmp_path / "result.parquet")
    with pytest.warns(UsageWarning) as caught:
        loaded = Sweep.read_parquet(path)
    assert [str(one.message) for one in caught] == [warning]
    page = (loaded.at(mutations="unsafe") + loaded[0])._repr_html_()
    assert invariant in str(page)
    assert f"cluster(0, {trials[0]})" in str(page)


def test_tables_estimates_and_differences_count_violations() -> None:
    result, _ = unsafe()
    for frame in (result.to_frame(), result.to_frame("all"), result.estimates("agreed_ms")):
        assert tuple(frame["violated"]) == result.violated
    with pytest.warns(UsageWarning, match=f"in b, {result.violated[1]} of 100"):
        assert result.difference(0, 1, "agreed_ms").violated == result.violated[1]
    for one, is_unsafe in zip(result, (False, True), strict=True):
        for text in (repr(one), repr(one.estimate("agreed_ms")), str(one), caption(one)):
            assert ("violated" in text) == is_unsafe


@pytest.mark.slow
def test_plots_mark_the_points_with_violations_even_without_a_title() -> None:
    result, _ = unsafe()
    curves, lines, heatmap = Figure().subplots(3)
    result.plot_survival(ax=curves, title="")
    assert ["violated" in t.get_text() for t in curves.get_legend().get_texts()[:2]] == [
        False,
        True,
    ]
    result.plot_lines("mutations", ax=lines, title="")
    result.plot_heatmap("mutations", "nodes", ax=heatmap, title="")
    for ax in (lines, heatmap):
        (mark,) = (line for line in ax.lines if line.get_gid() == "violated")
        assert list(mark.get_xdata().round()) == [1]


DOWNTIMES = "no_leader no_connected_leader split_brain"
ISOLATION = [(100, el.actions.isolate("leader"))]


@pytest.mark.parametrize(
    ("experiment", "shown", "main"),
    [
        (X.leader_crash(), "agreed", "agreed"),
        (X.cold_start(until="elected"), "elected", "elected"),
        (X.leader_crash(until="committed"), "committed", "committed"),
        (X.partition(), "agreed split_brain", "agreed"),
        (X.pause(), "agreed split_brain", "agreed"),
        (
            X.schedule(ISOLATION, initial_leader=1, measure_from=0),
            f"elected agreed {DOWNTIMES}",
            "agreed",
        ),
        (
            X.schedule([(9, el.actions.crash(2))], initial_leader=1, measure_from=0),
            DOWNTIMES,
            "no_leader",
        ),
        (X.schedule([], initial_leader=1, until="horizon", horizon_ms=500), DOWNTIMES, "no_leader"),
    ],
    ids=str,
)
@pytest.mark.filterwarnings("ignore:.*lower bound")
def test_the_default_metrics_suit_the_experiment(experiment: Any, shown: str, main: str) -> None:
    result = el.sweep(el.RaftLog(3), experiment=experiment, trials=5, threads=1)
    medians = [name for name in result.to_frame().columns if name.endswith("_p50_ms")]
    assert medians == [f"{name}_p50_ms" for name in shown.split()]
    assert result._metric_or_main(None) == f"{main}_ms"


def test_a_result_says_where_the_initial_leader_is_elected(tmp_path: Path) -> None:
    far = el.Network(links={("a", "b"): el.Link(one_way_delay_ms=20)})
    over = {"network": {"equal": el.Network(), "unequal": far}}
    el.sweep(el.Raft(["a", "b", "c"]), over, trials=3).to_parquet(path := tmp_path / "r.parquet")
    result = Sweep.read_parquet(path)
    for describe in (repr, str, caption):
        assert "elected in each trial at 1 of 2 points" in describe(result)
        assert "in each trial" not in describe(result[0])


def test_a_swept_class_is_printed_by_its_name() -> None:
    result = el.sweep(over={"protocol": [el.Bully, el.Raft], "nodes": [3, 5]}, trials=10)
    assert [line.split()[0] for line in str(result).splitlines()[2:6:2]] == ["Bully", "Raft"]
    assert list(result.to_frame()["protocol"]) == ["Bully", "Bully", "Raft", "Raft"]


def test_pythons_sum_counts_more_than_255_flags() -> None:
    assert sum(el.sweep(el.Raft(3), trials=300).column("measured")) == 300


def test_a_row_names_no_argument_that_another_axis_replaces(tmp_path: Path) -> None:
    over = {"protocol": [el.Bully(5), el.Raft(5, pre_vote=True)], "nodes": [4, 8]}
    result = el.sweep(over=over, trials=30)
    result.to_parquet(tmp_path / "sizes.parquet")
    for each in (result, el.sweeps.Sweep.read_parquet(tmp_path / "sizes.parquet")):
        assert "nodes=5" not in str(each)
        assert list(each.to_frame().protocol) == 2 * ["Bully"] + 2 * ["Raft(pre_vote=True)"]
        assert each.at(protocol="Bully").points == each.at(protocol=el.Bully(5)).points


def test_a_wider_range_prevents_split_votes_although_short_logs_make_terms_fail() -> None:
    raft = el.Raft(5, logs=[(1,), (1,), (1, 1), (1, 1), (1, 1)])
    result = el.sweep(raft, {"election_timeout_ms": [(150, 200), (150, 600)]}, trials=1000)
    shares = list(result.to_frame().split_votes_share)
    assert shares == pytest.approx([0.35, 0.04], abs=0.04)
    ax = result.plot_lines("election_timeout_ms", "split_votes", ax=Figure().subplots())
    same = result.plot_lines("election_timeout_ms", "split_votes", "share", ax=Figure().subplots())
    assert ax.get_ylim() == same.get_ylim()


@pytest.mark.parametrize("statistic", ["share", "mean"])
def test_the_split_votes_are_known_once_a_leader_is_elected(statistic: str) -> None:
    elected, agreed = (
        el.sweep(
            el.Raft(5),
            experiment=el.experiments.leader_crash(until=until),
            trials=400,
            common_random_numbers=True,
        ).estimate("split_votes", statistic)
        for until in ("elected", "agreed")
    )
    assert elected == agreed
