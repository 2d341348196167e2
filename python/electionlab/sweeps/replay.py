"""Runs one trial of a sweep again, in a `Cluster` that records it."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Mapping
from typing import Any

import numpy as np

from electionlab.cluster.cluster import Cluster
from electionlab.protocols.catalog import make_protocol
from electionlab.sweeps.chunks import HAD_SPLIT_BRAIN, LOWER_BOUNDS, run_custom_trial
from electionlab.sweeps.leader_columns import LEADER_COLUMNS, to_labels
from electionlab.sweeps.points import Point, Work

# The engine's trials have no limit on the number of events.
NO_LIMIT = 2**63 - 1


def start_trial(point: Point, trial: int, *, record: bool = True) -> Cluster:
    """Runs a trial of a built-in experiment up to its last action."""
    work = point.work
    assert work is not None
    cluster = work.cluster(point.seed, trial, protocol=point.protocol, record=record)
    form = _with_moments(work.experiment, cluster)
    applied = dataclasses.replace(work, experiment=form).actions(point.seed, trial)
    labels = cluster.labels
    for at_ms, index, is_skipped, sides in applied:
        cluster.run(at_ms, max_events=NO_LIMIT)
        if sides:
            cluster.partition(*([labels[node - 1] for node in side] for side in sides))
        elif not is_skipped:
            cluster.act(form["moments"][index]["action"])
    return cluster


def replay_trial(
    point: Point, trial: int, *, record: bool = True
) -> tuple[Cluster, Mapping[str, Any]]:
    """Runs a whole trial, and returns its cluster and its metrics.

    Raises:
        ValueError: The point was read from a file, and it needs the user's code.
    """
    if point.work is None:
        point = _from_definition(point)
    work = point.work
    assert work is not None
    if work.function is not None:
        cluster = work.cluster(point.seed, trial, record=record)
        return cluster, run_custom_trial(work, cluster)
    row = {name: column[0] for name, column in work.run(point.seed, trial, 1).items()}
    cluster = start_trial(point, trial, record=record)
    if "watch" in work.experiment:
        cluster.run(cluster.now + work.experiment["watch"]["horizon_ms"], max_events=NO_LIMIT)
    elif row["measured"]:
        # The engine's own run has told at which event and at what time the trial ends.
        cluster.run(max_events=int(row["event_count"]) - cluster.event_count)
        if (end_ms := round(float(row["from_ms"] + row["elapsed_ms"]), 6)) > round(cluster.now, 6):
            cluster.run(end_ms)
    return cluster, row


def first_difference(point: Point, row: Mapping[str, Any], again: Mapping[str, Any]) -> str:
    """Names a metric in which a trial differs when it runs again, or returns ""."""
    for name, was in row.items():
        now = again.get(name, math.nan)
        # The user's code may round differently in another process, as when it sums a set.
        is_same = np.isclose(was, now, rtol=1e-12, atol=0, equal_nan=True)
        if not is_same and name not in (HAD_SPLIT_BRAIN, LOWER_BOUNDS):
            if name in LEADER_COLUMNS and name in again:
                was, now = to_labels(np.array([was, now]), point)
            return f"its {name} is {now}, but was {was}"
    return ""


def _with_moments(form: dict[str, Any], cluster: Cluster) -> dict[str, Any]:
    """Returns the experiment as timed actions. Only ``watch`` has another form."""
    if "watch" not in form:
        return form
    watch = form["watch"]
    window = [watch["warm_up_ms"] + watch["observe_ms"] + ms for ms in watch["crash_after_ms"]]
    crash = {"action": "crash", "node": cluster.labels[watch["watched"] - 1]}
    return {"moments": [{"at_ms": window, "action": crash}], "from": 0}


def _from_definition(point: Point) -> Point:
    """Makes a point that was read from a file runnable. It never runs code that the file names."""
    given = point.definition
    try:
        policy = given.get("policy", {}).get("class")
        if code := given.get("class") or given["experiment"].get("function") or policy:
            raise ValueError(
                f"cluster: the trial needs the code of {code!r}, and a saved result holds no "
                "code. Repeat the sweep with first_trial= and trials=1, and ask that result"
            )
        nodes = given["config"].get("labels") or given["nodes"]
        protocol = make_protocol(given["protocol"], nodes, given["options"])
        work = Work(
            protocol.engine_name,
            protocol.nodes,
            protocol.options,
            dict(given["config"]),
            dict(given["experiment"]),
        )
        work.run(point.seed, 0, 0)
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError(f"cluster: the saved point was altered ({error!r})") from None
    return dataclasses.replace(point, work=work, protocol=protocol)
