"""Sweeps: their parameters, their results, and that a trial depends only on point and number."""

from __future__ import annotations

import dataclasses
import itertools
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import settings as hypothesis_settings
from hypothesis import strategies as st

import electionlab as el
from electionlab import experiments
from electionlab.sweeps.estimates import estimate
from electionlab.sweeps.points import canonical_json
from tests.python.model.python_protocols import PythonBully, PythonRaft
from tests.waiting import interrupted

RANGES = [(150, 155), (150, 200), (150, 300)]
CRASH = experiments.leader_crash()


class Highest(el.UserProtocol):
    """The highest node claims to lead; nothing else ever happens."""

    messages = ("Claim",)

    def memory(self, node: int) -> dict[str, int]:
        return {"leader": node}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.broadcast("Claim")

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.memory["leader"] = max(ctx.memory["leader"], sender)

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        leads = ctx.memory["leader"] == ctx.node
        return ("leader" if leads else "follower", ctx.memory["leader"], 0)


def second_leader(cluster: el.Cluster, patience_ms: float = 5000) -> dict[str, Any]:
    first = cluster.run_until_leader(patience_ms)
    cluster.crash("leader")
    second = cluster.run_until_leader(patience_ms)
    return {"first_ms": first.at_ms, "second_ms": second.at_ms if second else None}


def raft(over: Any = (), **options: Any) -> el.sweeps.Sweep:
    given = {"experiment": CRASH, "trials": 40, "seed": 5, **options}
    return el.sweep(el.Raft(nodes=5), over, **given)


# --- a trial depends on its point and its number alone --------------------------------------------


@pytest.fixture(scope="module")
def whole() -> el.sweeps.Sweep:
    return raft({"election_timeout_ms": RANGES, "nodes": [3, 5]})


@pytest.mark.slow
@hypothesis_settings(max_examples=12)
@given(
    picked=st.lists(st.sampled_from(range(6)), min_size=1, max_size=6, unique=True),
    first=st.integers(0, 39),
    count=st.integers(1, 40),
    threads=st.integers(1, 5),
)
def test_a_trial_does_not_depend_on_the_other_points_and_trials(
    whole: el.sweeps.Sweep, picked: list[int], first: int, count: int, threads: int
) -> None:
    count = min(count, 40 - first)
    points = [whole.points[k].values for k in picked]
    part = raft(points, trials=count, first_trial=first, threads=threads)
    for place, k in enumerate(picked):
        assert part.points[place].seed == whole.points[k].seed
        for name in whole.metrics:
            np.testing.assert_array_equal(
                part.column(name, point=place), whole.column(name, point=k)[first : first + count]
            )


def test_chunks_threads_and_executors_change_nothing(
    whole: el.sweeps.Sweep, monkeypatch: pytest.MonkeyPatch
) -> None:
    over = {"election_timeout_ms": RANGES, "nodes": [3, 5]}
    for size in (1, 7, 1000):
        monkeypatch.setattr("electionlab.sweeps.chunks.MAX_TRIALS", size)
        assert raft(over, threads=2).digest == whole.digest
    with ThreadPoolExecutor(3) as pool:
        assert raft(over, executor=pool).digest == whole.digest


def test_equal_settings_are_the_same_point() -> None:
    a = raft({"election_timeout_ms": [(150, 300)]}, network=el.Network(one_way_delay_ms=5))
    b = raft({"nodes": [5]}, network=el.Network(one_way_delay_ms=5.0))
    assert a.points[0].id == b.points[0].id
    np.testing.assert_array_equal(a.column("agreed_ms"), b.column("agreed_ms"))
    with pytest.raises(ValueError, match="points 0 and 1 are the same experiment"):
        raft({"election_timeout_ms": [(150, 300), (150.0, 300.0)]})
    assert canonical_json({"b": 1.0, "a": (1, 2.5)}) == '{"a":[1,2.5],"b":1}'


def test_seeds_of_points_are_pinned() -> None:
    point = raft(trials=1).points[0]
    assert (point.id, point.seed) == PINNED


PINNED = ("ac7c03d7305150116fd0583b6ae23772", 702255228797109885)


def test_common_random_numbers_give_every_point_the_same_seed() -> None:
    over = {"experiment.horizon_ms": [50_000, 60_000]}
    same = raft(over, common_random_numbers=True)
    assert [point.seed for point in same.points] == [5, 5]
    np.testing.assert_array_equal(
        same.column("agreed_ms", point=0), same.column("agreed_ms", point=1)
    )
    own = raft(over)
    assert len({point.seed for point in own.points}) == 2
    assert (own.column("agreed_ms", point=0) != own.column("agreed_ms", point=1)).any()


# --- what can be swept ----------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("over", "changes"),
    [
        ({"nodes": [3, 4]}, "nodes"),
        ({"heartbeat_interval_ms": [50, 60]}, "options"),
        ({"network.loss_probability": [0, 0.1]}, "config"),
        ({"network.one_way_delay_ms": [el.delays.exponential(5), (5, 10)]}, "config"),
        ({"machine.write_delay_ms": [0.5, 1]}, "config"),
        ({"config.write_mode": ["blocking", "pipelined"]}, "config"),
        ({"experiment.at": [0, (0, 1), 1]}, "experiment"),
        (
            {"experiment": [experiments.cold_start(), experiments.pause(lasting_ms=300)]},
            "experiment",
        ),
        ({"protocol": ["raft", "bully"]}, "protocol"),
        ({"protocol": [el.Raft(nodes=3), el.Bully(nodes=3)]}, "protocol"),
        (
            {
                "actions": [
                    [],
                    [el.actions.at_random(el.actions.crash(5), every_ms=500, repair_after_ms=100)],
                ]
            },
            "config",
        ),
    ],
    ids=str,
)
@pytest.mark.filterwarnings("ignore:.*could not be measured")
def test_every_kind_of_parameter_can_be_swept(over: dict[str, Any], changes: str) -> None:
    result = raft(over, trials=3)
    definitions = [point.definition[changes] for point in result.points]
    assert all(a != b for a, b in itertools.pairwise(definitions))
    assert sum(result.trials) == 3 * len(result.points)


def test_fault_plans_of_a_function_are_swept_by_its_parameters() -> None:
    def crashes(every_ms: float) -> list[el.actions.Action]:
        return [el.actions.at_random(el.actions.crash("random"), every_ms=every_ms)]

    cold = experiments.cold_start(until="horizon", horizon_ms=3000)
    result = raft({"every_ms": [200, 2000]}, actions=crashes, experiment=cold)
    often, seldom = (result.estimate("leader_changes", "mean", point=k) for k in (0, 1))
    assert often.low > seldom.high
    with pytest.raises(ValueError, match=r"often: .* or a parameter of a function"):
        raft({"often": [1]})
    with pytest.raises(ValueError, match="actions: its function takes 'every_ms', which is not"):
        raft({"often": [1]}, actions=crashes)


def test_grids_and_zips_give_the_right_points() -> None:
    over = {"nodes": [3, 5], "network.loss_probability": [0, 0.1]}
    assert len(el.sweeps.grid(over)) == 4
    assert el.sweeps.zipped(over)[1] == {"nodes": 5, "network.loss_probability": 0.1}
    assert len(raft(el.sweeps.grid(over)[:3], trials=2).points) == 3


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (
            {"over": {"elction_timeout_ms": [1]}},
            "elction_timeout_ms: did you mean 'election_timeout_ms'",
        ),
        ({"over": {"nodes": [3, 0]}}, r"nodes=0: must be .*\(point 1: nodes=0\)"),
        ({"over": {"nodes": 3}}, "must be a list of values"),
        ({"over": {"nodes": []}}, "must be a list of values, not empty"),
        (
            {"over": [{"nodes": 3}, {"node": 3}]},
            r"over\[1\]=.*must have the same names as the first",
        ),
        ({"over": {"network.los": [1]}}, "network.los: did you mean 'loss_probability'"),
        ({"over": {"network.loss_probability": [2]}}, "network.loss_probability=2"),
        ({"over": {"machine.write_delay_ms": [-1]}}, "machine.write_delay_ms=-1"),
        ({"over": {"experiment.when": [1]}}, "experiment.when: leader_crash takes"),
        ({"over": {"experiment.at": [2]}}, "experiment.at=2: must be a number from 0 to 1"),
        (
            {"over": {"experiment.initial_leader": [9]}},
            "initial_leader=9: must be a whole number from 1 to 5",
        ),
        ({"over": {"config.seed": [1]}}, "config.seed: must be one of write_mode"),
        ({"over": {"config.write_mode": ["x"]}}, "write_mode"),
        ({"over": {"protocol": ["rift"]}}, "protocol='rift': did you mean 'raft'"),
        ({"over": {"election_timeout_ms": [(300, 150)]}}, "election_timeout_ms"),
        ({"actions": [{"action": "crash", "node": 9}]}, "9"),
        ({"trials": 0}, "trials=0: must be a whole number"),
        ({"seed": -1}, "seed=-1"),
        ({"threads": 2.5}, "threads=2.5"),
        ({"metrics": ["agreed"]}, "metrics='agreed': did you mean 'agreed_ms'"),
        ({"metrics": "agreed_ms"}, "must be a list of names"),
        ({"until": 0.01}, "until=0.01: must be an electionlab.sweeps.Precision"),
        ({"until": el.sweeps.Precision("agreed")}, "metrics='agreed'"),
        ({"resume": True}, "resume=True: needs save="),
        ({"resume": "always"}, "resume='always': .*anyway"),
        ({"executor": 3}, "executor=3: must be a concurrent.futures.Executor"),
        ({"experiment": "crash"}, "experiment='crash': must be an experiment"),
        ({"progress": "yes"}, "progress='yes'"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_bad_names_and_values_are_refused_before_anything_runs(
    arguments: dict[str, Any], message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def never(*_: Any) -> None:
        raise AssertionError("something ran")

    monkeypatch.setattr("electionlab.sweeps.chunks.run_chunk", never)
    with pytest.raises(ValueError, match=message):
        raft(**arguments)


def test_a_fixed_phase_needs_a_heartbeat_interval_if_the_protocol_has_none() -> None:
    with pytest.raises(ValueError, match="heartbeat_interval_ms=None: highest declares none"):
        el.sweep(Highest(3), experiment=experiments.leader_crash(at=0.5))
    crash = experiments.leader_crash(at=0.5, heartbeat_interval_ms=100, horizon_ms=100)
    assert el.sweep(Highest(1), experiment=crash, trials=1)["from_ms"][0] == 150
    crash = experiments.leader_crash(at=0.5)
    assert el.sweep(el.Swim(5, period_ms=300), experiment=crash, trials=1)["from_ms"][0] == 450


# --- trials in Python -----------------------------------------------------------------------------


def test_a_custom_experiment_calls_its_function_in_each_trial() -> None:
    experiment = experiments.custom(second_leader, patience_ms=5000)
    result = raft({"experiment.patience_ms": [5000, 300]}, experiment=experiment, trials=8)
    assert result.metrics == ("first_ms", "second_ms", "measured", "censored", "violated")
    cluster = el.Cluster(el.Raft(nodes=5), seed=result.points[0].seed, record=False)
    assert result.column("first_ms", point=0)[0] == second_leader(cluster)["first_ms"]
    again = raft({"experiment.patience_ms": [300]}, experiment=experiment, trials=5, first_trial=3)
    np.testing.assert_array_equal(
        again.column("second_ms"), result.column("second_ms", point=1)[3:]
    )
    with pytest.raises(ValueError, match=r"patience: .* takes"):
        raft({"experiment.patience": [1]}, experiment=experiment)
    with pytest.raises(ValueError, match="returned 3; must return a dict"):
        raft(experiment=experiments.custom(lambda cluster: 3))


def test_a_python_protocol_is_swept_like_any_other() -> None:
    result = el.sweep(Highest(3), {"nodes": [2, 4]}, trials=5, seed=1)
    assert result.column("agreed_ms").shape == (10,)
    assert (result.column("agreed_ms") > 0).all()
    alone = el.sweep(Highest(4), trials=5, seed=1)
    np.testing.assert_array_equal(alone.column("agreed_ms"), result.column("agreed_ms", point=1))


@pytest.mark.parametrize(
    ("engine", "python"), [(el.Raft(5), PythonRaft(5)), (el.Bully(3), PythonBully(3))], ids=repr
)
def test_protocol_rewritten_in_python_has_the_same_trials(engine: Any, python: Any) -> None:
    leader = experiments.leader_crash()._leader_at_start(engine, {})
    python.time_scale_ms = engine.facts["time_scale_ms"] + (engine.facts["election_time_ms"] or 0)
    interval_ms = engine.options["heartbeat_interval_ms"]
    beat: dict[str, Any] = {"heartbeat_interval_ms": interval_ms, "initial_leader": leader}
    for experiment in (
        experiments.cold_start(),
        experiments.leader_crash(horizon_ms=2000, **beat),
        experiments.pause(lasting_ms=400, horizon_ms=2000, **beat),
        experiments.partition(lasting_ms=(300, 500), **beat),
        experiments.schedule(
            [((10, 90), el.actions.crash(2)), (200, el.actions.restart(2))], measure_from=0
        ),
    ):
        fast, slow = (
            el.sweep(p, experiment=experiment, trials=4, seed=3, common_random_numbers=True)
            for p in (engine, python)
        )
        assert fast.metrics == slow.metrics
        for name in fast.metrics:
            np.testing.assert_array_equal(
                fast.column(name), slow.column(name), f"{experiment!r}: {name}"
            )


@pytest.mark.slow
def test_a_livelocked_trial_ends_with_an_error() -> None:
    class Restless(Highest):
        timers = ("restless",)

        def on_timer(self, ctx: el.protocols.NodeContext, timer: str) -> None:
            ctx.set_timer("restless", 0)

        def on_message(
            self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
        ) -> None:
            ctx.set_timer("restless", 0)

    with pytest.raises(RuntimeError, match=r"time stands still\. Does a timer of 0 ms"):
        el.sweep(Restless(3), trials=1)


# --- experiments ----------------------------------------------------------------------------------


def test_each_experiment_has_its_documented_effect() -> None:
    late = raft({"experiment.at": [0.0, 0.9]}, trials=300)
    early_ms, late_ms = (late.estimate("detection_ms", "mean", point=k) for k in (0, 1))
    # Timeouts start at the last heartbeat, so a crash 45 ms later shortens the failover by 45 ms.
    assert early_ms.value - late_ms.value == pytest.approx(45, abs=8)
    assert (late.column("from_ms", point=1) == 95).all()
    spread = raft({"experiment.after_heartbeats": [0, 3]}, trials=200)
    for point, start_ms in enumerate((0, 150)):
        moments = spread.column("from_ms", point=point) - start_ms
        assert 0 <= moments.min() < 5
        assert 45 < moments.max() <= 50
    with pytest.warns(el.types.UsageWarning, match="lasting_ms"):
        paused = raft(experiment=experiments.pause(at=0, lasting_ms=40))
    assert np.isnan(paused.column("agreed_ms")).all()
    assert (paused.column("no_leader_ms") == 40).all()
    split = raft(experiment=experiments.partition(at=0, lasting_ms=1000))
    assert (split.column("split_brain_ms") > 0).all()  # no CheckQuorum: the old leader goes on
    assert (split.column("violated") == 0).all()
    elected = raft(
        experiment=experiments.leader_crash(initial_leader=None, warm_up_ms=1000), trials=10
    )
    assert (elected.column("from_ms") >= 1000).all()
    assert elected.column("measured").all()


def test_experiments_are_immutable_comparable_and_validated() -> None:
    assert experiments.leader_crash(at=(0, 1)) == CRASH
    assert repr(experiments.leader_crash(at=0.5)) == "leader_crash(at=0.5)"
    with pytest.raises(dataclasses.FrozenInstanceError):
        CRASH.at = 3  # type: ignore[misc]
    for bad in (
        lambda: experiments.leader_crash(at=(0.5, 0.2)),
        lambda: experiments.cold_start(until="never"),
        lambda: experiments.cold_start(horizon_ms=0),
        lambda: experiments.pause(lasting_ms="long"),
        lambda: experiments.leader_crash(initial_leader=None),
        lambda: experiments.schedule([(1, 2)]),
        lambda: experiments.schedule([(1, el.actions.heal())], measure_from=1),
    ):
        with pytest.raises(ValueError, match="must be"):
            bad()


# --- the adaptive stop ----------------------------------------------------------------------------


def test_a_sweep_stops_at_the_requested_precision_whatever_the_chunk_size(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    until = el.sweeps.Precision("agreed_ms", "median", 0.02, max_trials=6000)
    over = {"election_timeout_ms": [(150, 300), (150, 155)]}
    with pytest.warns(el.types.UsageWarning, match=r"\(150, 155\).*max_trials"):
        result = raft(over, until=until, trials=100)
    counts = result.trials
    assert counts[0] in (100, 200, 400, 800, 1600, 3200)
    assert result[0].estimate("agreed_ms").relative_half_width <= 0.02
    assert counts[1] == 6000  # the cap: the median lies where few trials are
    monkeypatch.setattr("electionlab.sweeps.chunks.MAX_TRIALS", 64)
    with pytest.warns(el.types.UsageWarning, match="max_trials"):
        again = raft(over, until=until, trials=100, threads=3)
    assert (again.trials, again.digest) == (counts, result.digest)
    alone = raft({"election_timeout_ms": [(150, 300)]}, until=until, trials=100)
    assert alone.trials == counts[:1]
    with pytest.raises(ValueError, match="max_trials=50: must be at least trials=100"):
        raft(until=el.sweeps.Precision("agreed_ms", max_trials=50), trials=100)


# --- the result -----------------------------------------------------------------------------------


def test_columns_are_read_only_and_not_copied(whole: el.sweeps.Sweep) -> None:
    column = whole.column("agreed_ms")
    assert column is whole.column("agreed_ms")
    assert column.shape == (240,)
    assert np.shares_memory(column, whole.column("agreed_ms", point=3))
    assert np.shares_memory(column, whole[3].column("agreed_ms"))
    with pytest.raises(ValueError, match="read-only"):
        column[0] = 1
    with pytest.raises(ValueError, match="metric='agreed': did you mean 'agreed_ms'"):
        whole.column("agreed")


def test_tables_have_units_seeds_and_intervals(whole: el.sweeps.Sweep) -> None:
    points = whole.to_frame("all")
    assert list(points["election_timeout_ms"].unique()) == ["150-155", "150-200", "150-300"]
    assert (points["trials"] == 40).all()
    assert list(points["seed"]) == [point.seed for point in whole.points]
    for name in ("agreed_p50_ms", "agreed_mean_ms", "agreed_p99_ms"):
        low, high = (name.replace("_ms", f"_{end}_ms") for end in ("low", "high"))
        assert (points[low] <= points[name]).all()
        assert (points[name] <= points[high]).all()
    assert {"split_votes_share", "split_votes_share_low", "violated_share_high"} <= set(points)
    trials = whole.to_frame("trial")
    assert len(trials) == 240
    assert list(trials["trial"][:40]) == list(range(40))
    assert trials["nodes"].dtype == np.int64
    two = whole.at(nodes=3, election_timeout_ms=(150, 200))
    assert two.points[0].values == {"election_timeout_ms": (150, 200), "nodes": 3}
    with pytest.raises(ValueError, match="per='row': must be"):
        whole.to_frame("row")


def test_a_table_shows_what_was_swept_and_what_was_asked_for(whole: el.sweeps.Sweep) -> None:
    def figures(*names: str) -> list[str]:
        return [f"{name}{end}_ms" for name in names for end in ("", "_low", "_high")]

    shown = whole.to_frame()
    swept = ["election_timeout_ms", "nodes", "trials"]
    splits = [f"split_votes_share{end}" for end in ("", "_low", "_high")]
    assert list(shown) == [*swept, *figures("agreed_p50", "agreed_p99"), *splits]
    every = whole.to_frame("all")
    for name in shown:
        assert shown[name].equals(every[name]), name
    asked = el.sweep(el.Raft(3), metrics=["messages", "detection_ms"], trials=5).to_frame()
    means = ["messages_mean", "messages_mean_low", "messages_mean_high"]
    assert list(asked) == ["trials", *figures("detection_p50", "detection_p99"), *means]


def test_a_printed_sweep_shows_the_tail_and_the_split_votes() -> None:
    protocols = {"raft": el.Raft(5, election_timeout_ms=(150, 200)), "bully": el.Bully(5)}
    result = el.sweep(over={"protocol": protocols}, trials=1000)
    times = np.sort(result.column("agreed_ms", point=0))
    split = np.count_nonzero(result.column("split_votes", point=0))
    for text in str(result), result._repr_html_():
        for figure in f"{times[499]:.4g} [", f"{times[989]:.4g} [", f"{split / 10:g} % [":
            assert figure in text
        assert text.count(" % [") == 1  # Bully has no votes.
    assert "split" not in str(result.at(protocol="bully"))


def test_too_few_trials_for_a_p99_cause_no_warning() -> None:
    result = el.sweep(el.Raft(5), trials=20)
    assert result.to_frame()["agreed_p99_high_ms"][0] == np.inf
    assert "Warning" not in str(result) + result._repr_html_()


def test_estimates_match_hand_calculations() -> None:
    values = np.array([1.0, 2.0, 3.0, 4.0, 5.0])
    censored = values == 5
    median = estimate(values, "median", censored=censored)
    assert (median.value, median.trials, median.censored) == (3.0, 5, 1)
    assert median.high == np.inf  # too few trials, and one never finished
    assert estimate(values, "p99", censored=censored).text("ms") == "> 5 ms"
    share = estimate(np.array([0, 1, 1, 0]), "share")
    assert share.value == 0.5
    assert (round(share.low, 4), round(share.high, 4)) == (0.15, 0.85)  # Wilson, 2 of 4
    assert estimate(values, "mean", censored=censored).text() == "> 3"
    spread = estimate(np.arange(1000.0), np.std, seed=1)
    assert spread.low < np.std(np.arange(1000.0)) < spread.high
    assert spread == estimate(np.arange(1000.0), np.std, seed=1)
    for bad in ("mode", "p0", "p100", 1.0, 0.0, 3, None):
        with pytest.raises(ValueError, match="statistic="):
            estimate(values, bad)  # type: ignore[arg-type]


@pytest.mark.slow
@pytest.mark.parametrize(
    "statistic",
    ["median", "p90", "mean", "share", np.mean],
    ids=["median", "p90", "mean", "share", "a function"],
)
def test_intervals_have_their_nominal_coverage(statistic: Any) -> None:
    rng = np.random.default_rng(11)
    runs, held = 60 if callable(statistic) else 200, 0
    truth = {"median": np.log(2), "p90": np.log(10), "share": np.exp(-1)}.get(statistic, 1.0)
    for _ in range(runs):
        sample = rng.exponential(size=60)
        found = estimate((sample > 1) if statistic == "share" else sample, statistic)
        held += found.low <= truth <= found.high
    assert held >= 0.88 * runs  # 95 % would fall below this once in 500 at the most


def test_ecdf_steps_at_every_value(whole: el.sweeps.Sweep) -> None:
    x, share = whole.ecdf("agreed_ms", point=2)
    assert (np.diff(x) > 0).all()
    assert share[-1] == 1
    values = whole.column("agreed_ms", point=2)
    assert share[10] == np.mean(values <= x[10])


def test_only_compatible_results_can_be_added(whole: el.sweeps.Sweep) -> None:
    over = {"election_timeout_ms": RANGES, "nodes": [3, 5]}
    halves = raft(over, trials=25) + raft(over, trials=15, first_trial=25)
    assert halves.digest == whole.digest
    other_order = raft(over, trials=15, first_trial=25) + raft(over, trials=25)
    assert other_order.digest == whole.digest
    points = raft({**over, "nodes": [3]}) + raft({**over, "nodes": [5]})
    assert len(points.points) == 6
    gap = raft(trials=10) + raft(trials=10, first_trial=30)
    assert list(gap.column("trial")) == [*range(10), *range(30, 40)]
    for other, message in (
        (raft(over, trials=1), "both have trial 0"),
        (raft(over, seed=6), "seed: 5 and 6 do not match"),
        (raft(), "parameters"),
        (raft(over, metrics=["agreed_ms"]), "metrics"),
        (raft(over, common_random_numbers=True), "common_random_numbers"),
    ):
        with pytest.raises(ValueError, match=message):
            whole + other


def test_a_sweep_result_round_trips_through_parquet(whole: el.sweeps.Sweep, tmp_path: Path) -> None:
    path = tmp_path / "a.parquet"
    whole.to_parquet(path)
    back = el.sweeps.Sweep.read_parquet(path)
    assert back.digest == whole.digest
    assert back.points[0].values == whole.points[0].values
    assert (back.seed, back.version) == (5, el.__version__)
    back.to_parquet(tmp_path / "b.parquet")
    assert (tmp_path / "b.parquet").read_bytes() == path.read_bytes()
    half = raft({"election_timeout_ms": RANGES, "nodes": [3, 5]}, trials=10, first_trial=40)
    assert sum((back + half).trials) == 300
    for damage in (b"", path.read_bytes()[:200], b"x" * 500):
        (tmp_path / "c.parquet").write_bytes(damage)
        with pytest.raises(ValueError, match="is not a sweep result"):
            el.sweeps.Sweep.read_parquet(tmp_path / "c.parquet")
    whole.to_frame("trial").to_parquet(tmp_path / "d.parquet")
    with pytest.raises(ValueError, match="is not a sweep result"):
        el.sweeps.Sweep.read_parquet(tmp_path / "d.parquet")


def test_only_the_metrics_asked_for_are_kept() -> None:
    result = raft(metrics=["agreed_ms"])
    assert result.metrics == ("agreed_ms", "measured", "censored", "violated", "had_split_brain")


def test_the_progress_callback_sees_every_trial() -> None:
    heard: list[tuple[int, int]] = []
    raft({"nodes": [3, 5]}, progress=lambda done, planned: heard.append((done, planned)))
    assert heard[-1] == (80, 80)
    assert [done for done, _ in heard] == sorted(done for done, _ in heard)


def test_progress_bar_is_drawn_on_stderr(capsys: pytest.CaptureFixture[str]) -> None:
    raft(progress=True)
    assert re.search(r"/40\.0|\d+trial", capsys.readouterr().err)


@pytest.mark.parametrize("nodes", [5, 200])
def test_ctrl_c_raises_and_keeps_the_finished_trials(nodes: int) -> None:
    reported: list[int] = []

    def press_ctrl_c(finished: int, planned: int) -> None:
        if finished:
            reported.append(finished)
            signal.raise_signal(signal.SIGINT)

    result = interrupted(
        el.sweep,
        el.Raft(nodes=nodes),
        experiment=CRASH,
        trials=1_000_000,
        seed=1,
        progress=press_ctrl_c,
    )
    assert result.interrupted
    assert len(reported) == 1  # the sweep did not go on to another round
    assert reported[0] <= sum(result.trials) < 1_000_000
    trial = int(result.column("trial")[-1])
    one = el.sweep(
        el.Raft(nodes=nodes), experiment=CRASH, trials=1, first_trial=trial, seed=1, threads=1
    )
    assert one.column("agreed_ms")[0] == result.column("agreed_ms")[-1]


def test_true_and_one_are_different_swept_values(tmp_path: Path) -> None:
    swept = el.sweep(el.ChangRoberts(4), {"shuffle": [True, 1, 2]}, trials=1)
    swept.to_parquet(tmp_path / "rings.parquet")
    for result in (swept, swept.read_parquet(tmp_path / "rings.parquet")):
        assert list(result.to_frame("trial")["shuffle"]) == ["True", "1", "2"]
        for point, value in zip(result.points, (True, 1, 2.0), strict=True):
            assert result.at(shuffle=value).points == (point,)
