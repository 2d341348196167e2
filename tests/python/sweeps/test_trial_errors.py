"""An error in a trial names its point and its number."""

from __future__ import annotations

import functools
import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.sweeps import split_brain


def rarely_fails(cluster: el.Cluster) -> dict[str, int]:
    if cluster.random.random() < 0.01:
        raise KeyError("planted")
    return {"x": 1}


class RarelyFails(el.UserProtocol):
    timers = ("fail", "rescue")

    def view(self, ctx: Any) -> Any:
        return "follower", None, 0

    def on_start(self, ctx: Any) -> None:
        ctx.set_timer("fail", (1, 3000))
        ctx.set_timer("rescue", 9)

    def on_timer(self, ctx: Any, timer: str) -> None:
        if timer == "fail":
            raise KeyError("planted")
        ctx.cancel_timer("fail")


@pytest.mark.parametrize(
    ("protocol", "experiment"),
    [
        (el.Lease(3), el.experiments.custom(rarely_fails)),
        (RarelyFails(3), el.experiments.cold_start(horizon_ms=10)),
    ],
)
def test_the_named_trial_is_the_first_that_fails(protocol: Any, experiment: Any) -> None:
    def run(first: int, trials: int) -> None:
        el.sweep(
            protocol,
            {"nodes": [4]},
            experiment=experiment,
            first_trial=first,
            trials=trials,
            threads=1,
        )

    with pytest.raises(KeyError, match="planted") as caught:
        run(7000, 2000)
    (trial,) = map(int, re.findall(r"trial (\d+) at nodes=4", caught.exconly()))
    run(7000, trial - 7000)
    with pytest.raises(KeyError, match="planted"):
        run(trial, 1)


def measures_more_with_five(cluster: el.Cluster) -> dict[str, int]:
    return {"x": 1, "y": 2} if len(cluster.nodes) == 5 else {"x": 1}


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    ("name", "values", "message"),
    [
        ("nodes", [3, 5], "at nodes=5 measures y, but one at nodes=3 does not"),
        ("experiment", [el.experiments.leader_crash(), el.experiments.watch()], "watch"),
        (
            "experiment",
            [el.experiments.leader_crash(), el.experiments.custom(measures_more_with_five)],
            "measures_more_with_five",
        ),
    ],
)
def test_points_with_different_metrics_are_refused(
    name: str, values: list[Any], message: str, order: int
) -> None:
    experiment = el.experiments.custom(measures_more_with_five) if name == "nodes" else None
    with pytest.raises(ValueError, match=f"{message}.*same metrics"):
        el.sweep(el.Bully(3), {name: values[::order]}, experiment=experiment, trials=3)


@pytest.mark.parametrize("order", [1, -1])
def test_chosen_metrics_keep_the_lower_bounds_that_only_one_point_needs(order: int) -> None:
    pause = el.experiments.pause(lasting_ms=1000, until="horizon", horizon_ms=180)
    over = {"experiment": [el.experiments.leader_crash(), pause][::order]}
    every = el.sweep(el.Raft(3), over, trials=50, seed=1)
    chosen = el.sweep(el.Raft(3), over, trials=50, seed=1, metrics=["agreed_ms"])
    assert chosen.to_frame(per="trial")["lower_bounds"].any()
    with pytest.warns(el.types.UsageWarning, match="censored|lower bound"):
        assert chosen.estimates("agreed_ms").equals(every.estimates("agreed_ms"))


def first_agreement(cluster: el.Cluster) -> dict[str, float]:
    cluster.run_until_leader()
    return {"detection_ms": cluster.now, "messages": 3}


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    ("other", "metric"),
    [
        (el.experiments.custom(first_agreement), "detection_ms"),
        (el.experiments.custom(first_agreement), "messages"),
        (el.experiments.watch(), "detection_ms"),
    ],
)
def test_different_experiments_share_a_sweep_for_a_metric_that_both_measure(
    other: Any, metric: str, order: int, tmp_path: Path
) -> None:
    experiments = [el.experiments.pause(lasting_ms=1000), other][::order]
    run = functools.partial(
        el.sweep, el.Raft(3), trials=30, metrics=[metric], common_random_numbers=True
    )
    both = run({"experiment": experiments})
    both.to_parquet(tmp_path / "both.parquet")
    for result in (both, el.sweeps.Sweep.read_parquet(tmp_path / "both.parquet")):
        shares = split_brain.shares(result)
        for point, experiment in enumerate(experiments):
            alone = run({"experiment": [experiment]})
            np.testing.assert_array_equal(result.column(metric, point=point), alone[metric])
            np.testing.assert_equal(shares[point].value, split_brain.shares(alone)[0].value)
