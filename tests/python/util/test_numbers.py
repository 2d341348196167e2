"""Every argument that takes a real number accepts and refuses the same kinds of values."""

from __future__ import annotations

import math
from collections.abc import Callable
from fractions import Fraction
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab._util.validation import real_number
from electionlab.client._settings import seconds
from electionlab.sweeps import formulas

NOT_NUMBERS = [True, np.True_, "2", b"2", None, math.nan, math.inf, 10**400, 2j, np.complex64(2)]
NOT_NUMBERS += [[2], np.array([2.0]), np.timedelta64(2, "ns")]


@pytest.mark.parametrize("value", [2, 2.0, np.uint8(2), np.float32(2), np.array(2), Fraction(2)])
def test_a_number_of_any_type_becomes_a_float(value: Any) -> None:
    found = real_number("x", value, at_least=2, at_most=2)
    assert (type(found), found) == (float, 2.0)


@pytest.mark.parametrize("value", NOT_NUMBERS, ids=lambda value: repr(value)[:20])
def test_anything_else_is_refused_by_name_and_value(value: Any) -> None:
    with pytest.raises(ValueError, match="must be a finite number") as error:
        real_number("x", value)
    assert str(error.value).startswith(f"x={value!r}: ")


@pytest.mark.parametrize(
    ("bounds", "outside", "allowed"),
    [
        ({"above": 0}, 0, "above 0"),
        ({"at_least": 0, "unit": "seconds"}, -1, "of seconds of at least 0"),
        ({"at_least": 0, "at_most": 1}, 1.5, "from 0 to 1"),
        ({"above": 0, "below": 1}, 1, "above 0 and below 1"),
    ],
)
def test_the_error_says_what_is_allowed(bounds: Any, outside: float, allowed: str) -> None:
    with pytest.raises(ValueError, match=f"^x={outside}: must be a number {allowed}$"):
        real_number("x", outside, **bounds)


def run(protocol: Any = None, **arguments: Any) -> Any:
    cluster = el.Cluster(protocol or el.Raft(3), seed=1, **arguments)
    cluster.run_for(1000)
    return cluster.trace


def swept(experiment: Any = None, **arguments: Any) -> Any:
    experiment = experiment or el.experiments.leader_crash()
    return el.sweep(el.Raft(3), experiment=experiment, trials=20, threads=1, **arguments)


def trials(experiment: Any) -> Any:
    return swept(experiment).column("event_count").tolist()


#: Each call takes the number 200.
CALLS: dict[str, Callable[[Any], Any]] = {
    "option": lambda n: run(el.Raft(3, election_timeout_ms=(n, 300))).hash,
    "network": lambda n: run(network=el.Network(one_way_delay_ms=n)).hash,
    "machine": lambda n: run(machine=el.Machine(write_delay_ms=n)).hash,
    "delay": lambda n: el.delays.lognormal(n, 1),
    "at": lambda n: run(actions=[el.actions.at(n, el.actions.crash(1, restart_after_ms=n))]).hash,
    "at_random": lambda n: (
        run(
            actions=[
                el.actions.at_random(el.actions.crash("random"), every_ms=n, repair_after_ms=n)
            ]
        ).hash
    ),
    "preset": lambda n: el.presets["etcd"].from_settings(3, heartbeat_interval_ms=n).options,
    "mermaid": lambda n: run().to_mermaid(end_ms=n),
    "horizon": lambda n: trials(el.experiments.leader_crash(horizon_ms=n, restart_after_ms=n)),
    "fraction": lambda n: trials(el.experiments.leader_crash(at=n // 200)),
    "pause": lambda n: trials(el.experiments.pause(lasting_ms=2 * n)),
    "over": lambda n: str(swept(over={"election_timeout_ms": [(n, 300)]})),
    "above": lambda n: swept().estimate("agreed_ms", el.sweeps.above(n)),
    "quantile": lambda n: swept().estimate("agreed_ms", n / 400),
    "tail": lambda n: str(el.sweeps.tail(el.Raft(3), above_ms=n, particles=100, threads=1)),
    "formula": lambda n: formulas.split_vote_probability(nodes=5, waiting=4, latency=n // 200),
    "comparable": lambda n: el.studies.comparable("raft", timeout_ms=n).options,
    "compare": lambda n: el.compare(el.ChangRoberts(3), timeout_ms=n, runs=1, trials=1).timeout_ms,
    "detectors": lambda n: str(
        el.studies.detector_curve({"fixed": [n]}, trials=2, observe_ms=n, warm_up_ms=n).to_dict()
    ),
    "fig16": lambda n: str(el.studies.fig16.run(3, curves=["12-24"], horizon_ms=n)),
    "client": lambda n: seconds("ttl_s", n),
}


@pytest.mark.parametrize("kind", [np.int64, np.float32])
@pytest.mark.parametrize("call", CALLS)
def test_a_numpy_number_gives_the_same_result_as_a_python_number(call: str, kind: Any) -> None:
    assert CALLS[call](kind(200)) == CALLS[call](200)
