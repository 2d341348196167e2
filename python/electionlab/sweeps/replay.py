"""Runs one trial of a sweep again, in a `Cluster` that records it."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Any

from electionlab import _core
from electionlab.cluster.cluster import Cluster
from electionlab.protocols.catalog import make_protocol
from electionlab.sweeps.chunks import run_custom_trial
from electionlab.sweeps.points import Point, Work

# The engine's trials have no limit on the number of events.
NO_LIMIT = 2**63 - 1


@dataclasses.dataclass(frozen=True)
class StartedTrial:
    """A trial at the start of its measurement, such as right after the leader's crash.

    Attributes:
        cluster: The cluster, whose ``now`` is the trial's ``from_ms``.
        measured: False if the experiment needs a lost leader, but none was lost. The trial then
            ends here.
        later: The experiment's remaining actions in order, as (time in ms, action).
    """

    cluster: Cluster
    measured: bool
    later: list[tuple[float, dict[str, Any]]]


def start_trial(point: Point, trial: int, *, record: bool = True) -> StartedTrial:
    """Runs a trial of a built-in experiment up to the start of its measurement.

    The steps are those of the engine's ``TrialRunner::run_trial``.
    """
    assert point.work is not None
    assert point.protocol is not None
    cluster = point.work.cluster(point.seed, trial, protocol=point.protocol, record=record)
    form = _with_moments(point.work.experiment, cluster)
    due = _core.action_times(form, point.seed, trial)
    actions = [(at_ms, form["moments"][index]["action"]) for at_ms, index in due]
    if form["from"] < 0:
        return StartedTrial(cluster, True, actions)
    start = [index for _, index in due].index(form["from"])
    _apply_actions(cluster, actions[:start])
    cluster.run(actions[start][0], max_events=NO_LIMIT)
    lost_before = len(cluster.failovers)
    cluster.act(actions[start][1])
    measured = not form["only_leaderless"] or len(cluster.failovers) > lost_before
    return StartedTrial(cluster, measured, actions[start + 1 :])


def replay_trial(
    point: Point, trial: int, *, record: bool = True
) -> tuple[Cluster, Mapping[str, Any]]:
    """Runs a whole trial, and returns its cluster and its measures.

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
    started = start_trial(point, trial, record=record)
    cluster = started.cluster
    if started.measured:
        form = _with_moments(work.experiment, cluster)
        end_ms = cluster.now + form["horizon_ms"]
        _apply_actions(cluster, started.later)
        # The engine's own run has told at which event the trial's goal is reached.
        reached = form["until"] != "horizon" and not row["censored"]
        events = int(row["event_count"]) - cluster.event_count if reached else NO_LIMIT
        cluster.run(max(end_ms, cluster.now), max_events=events)
    return cluster, row


def _apply_actions(cluster: Cluster, actions: Sequence[tuple[float, dict[str, Any]]]) -> None:
    for at_ms, action in actions:
        cluster.run(at_ms, max_events=NO_LIMIT)
        cluster.act(action)


def _with_moments(form: dict[str, Any], cluster: Cluster) -> dict[str, Any]:
    """Returns the experiment as timed actions. Only ``watch`` has another form."""
    if "watch" not in form:
        return form
    watch = form["watch"]
    window = [watch["warm_up_ms"] + watch["observe_ms"] + ms for ms in watch["crash_after_ms"]]
    crash = {"action": "crash", "node": cluster.labels[watch["watched"] - 1]}
    return {
        "moments": [{"at_ms": window, "action": crash}],
        "from": 0,
        "until": "horizon",
        "horizon_ms": watch["horizon_ms"],
        "only_leaderless": False,
    }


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


__all__: Sequence[str] = ["StartedTrial", "replay_trial", "start_trial"]
