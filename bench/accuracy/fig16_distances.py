"""Prints the tables of docs/validation/fig16.md. It takes about a minute.

Usage: python fig16_distances.py [FILE]

FILE is a local copy of raw/usableFormat.csv from github.com/heidihoward/ocaml-raft-data, which
holds every point of the published curves. Without it, the distances to them are left out.
"""

from __future__ import annotations

import dataclasses
import sys

import numpy as np
import numpy.typing as npt
import pandas as pd
from scipy.stats import ks_2samp

from electionlab.delays import exponential
from electionlab.studies import fig16

PLAIN = fig16.Model(name="plain", one_way_delay_ms=5.0, write_delay_ms=5.0, processing_ms=0.0)
#: The changes that remove one part from the fitted model.
WITHOUT = {
    "nothing": {},
    "jitter of the write": {"write_delay_ms": 2.52},
    "tail of the write": {"write_delay_ms": exponential(1.37, min_ms=1.15)},
    "queues": {"processing_ms": 0.0, "one_way_delay_ms": exponential(0.04, min_ms=1.98)},
    "whole milliseconds": {"timeout_policy": "redrawn"},
    "clock rates": {"clock_drift_ppm": 0.0},
    "jitter of the delay": {"one_way_delay_ms": 0.87},
    "lateness of timers": {"timer_lateness_ms": 0.0},
}


def failover_times(model: fig16.Model, curve: str, trials: int) -> npt.NDArray[np.float64]:
    """The failover times of one curve in ms, and infinity for a trial that was abandoned."""
    # Only 150-150 has published times above 10 s, so a longer horizon changes no other distance.
    horizon_ms = fig16.HORIZON_MS if curve == "150-150" else 10_000.0
    result = fig16.run(trials, 1, [curve], progress=False, model=model, horizon_ms=horizon_ms)
    times = result.failover_ms[curve]
    return np.where(np.isnan(times), np.inf, times)


def distance(times: npt.NDArray[np.float64], curve: str) -> float:
    """The KS distance at the quantiles that ship with the package."""
    return fig16.ks_distance(times, fig16.published()[curve].quantiles_ms)


def models(full: pd.DataFrame | None) -> pd.DataFrame:
    """The distance of each model from each curve. `full` has the columns curve and ms."""
    rows = {}
    for curve, published in fig16.published().items():
        slow = curve == "150-150"
        times = failover_times(fig16.FITTED, curve, 10_000 if slow else 100_000)
        row = rows[curve] = {"limit": published.ks_limit, "fitted": distance(times, curve)}
        for model in (fig16.CONSTANT, fig16.CONSTANT_WHOLE_MS, PLAIN):
            row[model.name] = distance(failover_times(model, curve, 50 if slow else 20_000), curve)
        row |= {"shortest_ms": times.min(), "abandoned": np.isinf(times).mean()}
        if full is not None:
            theirs = full.ms[full.curve == curve]
            found = ks_2samp(times, theirs, method="asymp")
            at_ms = found.statistic_location
            row |= {"full": found.statistic, "at_ms": at_ms}
            row |= {"simulated": np.mean(times <= at_ms), "published": np.mean(theirs <= at_ms)}
    return pd.DataFrame(rows).T


def parts() -> pd.DataFrame:
    """The distances of the fitted model without each of its parts."""
    trials = {"150-151": 5000, "150-155": 5000, "12-24": 5000, "150-150": 500}
    rows = {}
    for part, changes in WITHOUT.items():
        model = dataclasses.replace(fig16.FITTED, **changes)
        rows[part] = {c: distance(failover_times(model, c, n), c) for c, n in trials.items()}
    return pd.DataFrame(rows).T


if __name__ == "__main__":
    points = None
    if len(sys.argv) > 1:
        points = pd.read_csv(sys.argv[1], header=0, names=["curve", "share", "ms"])
    print(models(points).round(4).to_string(), flush=True)
    print(parts().round(3).to_string())
