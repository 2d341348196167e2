"""An error in a trial names its point and its number."""

from __future__ import annotations

import re
from typing import Any

import pytest

import electionlab as el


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
