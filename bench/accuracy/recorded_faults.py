"""Compares the presets with recordings of real etcd and client-go; see recorded_faults.md.

bench/accuracy/record_faults.py makes the recordings.
"""

from __future__ import annotations

import dataclasses
import json
import math
import random
import sys
import warnings
from pathlib import Path
from typing import Any

import numpy as np
from scipy import stats

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers
import electionlab as el
from bench.servers.calibration.failover import LOOPBACK
from electionlab.sweeps.estimates import Estimate, estimate

MEASURED = Path(__file__).parent / "data/faults"
ETCD = json.loads((MEASURED / "etcd.json").read_text())
CLIENT_GO = json.loads((MEASURED / "client_go.json").read_text())
Run = dict[str, Any]


def _name(run: Run) -> str:
    if "setting" not in run:
        return f"etcd {run['election_ms']} ms"
    fault = "" if run["fault"] == "crash" else f", {run['fault']}"
    return f"client-go {run['setting']['leaseDuration'] // 1000} s{fault}"


def _protocol(run: Run) -> Any:
    if "setting" not in run:
        return el.presets["etcd"].from_settings(
            3, heartbeat_interval_ms=run["heartbeat_ms"], election_timeout_ms=run["election_ms"]
        )
    lease, deadline, retry = run["setting"].values()
    return el.presets["kubernetes"].from_settings(
        3, lease_duration_ms=lease, renew_deadline_ms=deadline, retry_period_ms=retry
    )


def _text(x: Estimate) -> str:
    return f"{x.value:.0f} [{x.low:.0f}, {x.high:.0f}]"


# --- crashes --------------------------------------------------------------------------------------

CRASHES = [*ETCD["runs"], *(run for run in CLIENT_GO["runs"] if run["fault"] == "crash")]


def failovers(run: Run) -> tuple[Estimate, Estimate, int]:
    """The real and the simulated median, and how many real failovers exceed the simulated p99."""
    real = np.array(run.get("crash_ms") or run["took_ms"])
    crash = el.experiments.leader_crash(until="elected", warm_up_ms=20_000)
    result = el.sweep(_protocol(run), experiment=crash, network=LOOPBACK, trials=2000, seed=1)
    model = result.column("elected_ms")
    late = int((real > np.quantile(model, 0.99)).sum())
    return estimate(real, "median"), estimate(model, "median"), late


def print_failovers() -> None:
    """Prints the median times from a crash to the next leader, in ms."""
    print(f"{'':15}crashes  {'real':22}{'simulated':22}beyond the simulated p99")
    for run in CRASHES:
        real, model, late = failovers(run)
        print(f"{_name(run):15}{real.trials:7}  {_text(real):22}{_text(model):22}{late}")


# --- the rate of spurious elections ---------------------------------------------------------------

#: The runs whose faults are pauses or cuts. A refusing or slow API server is neither.
SILENCES = [
    *ETCD["runs"],
    ETCD["equal_pauses"],
    *(run for run in CLIENT_GO["runs"] if run["fault"] == "silent"),
]


def elections(run: Run) -> tuple[Estimate, Estimate]:
    """How many of 100 faults deposed the real leader, and the rate for 100 faults a month."""
    if "setting" in run:
        took_ms, length = run["took_ms"], tuple(CLIENT_GO["outage_ms"])
        fault = el.actions.cut([1, 2, 3], 4)
    else:
        took_ms = [ms for _, of_leader, ms in run["pauses"] if of_leader]
        fault = el.actions.pause("leader")
        length = el.delays.percentiles({p: ETCD["pause_ms"][f"p{p}"] for p in (50, 99)})
        if run is ETCD["equal_pauses"]:
            length = 2 * (float(np.median([ms for ms, _, _ in run["pauses"]])),)
    faults = el.actions.at_random(fault, every_ms=30 * 86_400_000 / 100, repair_after_ms=length)
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "The rate is only an upper bound")
        rate = el.sweeps.spurious_elections(
            _protocol(run), LOOPBACK, actions=faults, count_events=0, seed=1
        )
    real = estimate(np.array([ms is not None for ms in took_ms]), "share")
    percent = {name: 100 * getattr(real, name) for name in ("value", "low", "high")}
    return dataclasses.replace(real, **percent), rate


def print_elections() -> None:
    """Prints the real and the predicted elections for 100 faults."""
    print(f"{'':28}faults  {'real':14}predicted")
    for run in SILENCES:
        real, rate = elections(run)
        name = _name(run) + ", equal pauses" * (run is ETCD["equal_pauses"])
        predicted = f"at most {rate.high:.0f}" if rate.at_most else _text(rate)
        print(f"{name:28}{real.trials:6}  {_text(real):14}{predicted}")


# --- the same faults in the simulator -------------------------------------------------------------


def _cluster(protocol: Any, seed: int) -> el.Cluster:
    return el.Cluster(protocol, network=LOOPBACK, initial_leader=1, seed=seed, record=False)


def replay_pauses(run: Run, seed: int) -> tuple[int, float]:
    """Repeats the leaders' pauses. Returns the leader changes and the seconds without a leader."""
    cluster, draws, changes = _cluster(_protocol(run), seed), random.Random(seed), 0
    for length_ms in (ms for ms, of_leader, _ in run["pauses"] if of_leader):
        term = cluster.run_until_leader(agreed=True).epoch
        cluster.pause("leader", resume_after_ms=length_ms)
        cluster.run_for(length_ms + draws.uniform(1000, 1500))
        changes += cluster.run_until_leader(agreed=True).epoch > term
    return changes, cluster.metrics["no_leader_ms"] / 1000


def measured_pauses(run: Run) -> tuple[int, float]:
    """What `replay_pauses` predicts. A pause counts until it ends or another member leads."""
    changes = sum(took is not None for _, _, took in run["pauses"])
    leaderless = [min(ms, took or ms) for ms, of_leader, took in run["pauses"] if of_leader]
    return changes, sum(leaderless) / 1000


def equal_pauses() -> tuple[int, int]:
    """The leader changes that equally long pauses cause in etcd and in the simulator."""
    run = ETCD["equal_pauses"]
    return measured_pauses(run)[0], replay_pauses(run, 1)[0]


def print_pauses() -> None:
    """Prints the measured totals beside the median and the range of 39 replays."""
    print(f"{'':14}{'leader changes':28}seconds without a leader")
    print(f"{'':14}{'real  simulated':28}real  simulated")
    for run in ETCD["runs"]:
        replays = np.transpose([replay_pauses(run, seed) for seed in range(39)])
        changes, seconds = (
            f"{real:4.0f}  {np.median(model):.0f} [{model.min():.0f}, {model.max():.0f}]"
            for real, model in zip(measured_pauses(run), replays, strict=True)
        )
        print(f"{_name(run):14}{changes:28}{seconds}")


def _set_outage(cluster: el.Cluster, fault: str, timeout_ms: float, begins: bool) -> None:
    """Starts or ends an outage of the API server, which is node 4."""
    if fault == "slow":
        link = el.Link(one_way_delay_ms=CLIENT_GO["slow_ms"] if begins else 0.2)
        cluster.set_link(link, [1, 2, 3], 4)
        return
    cluster.act(el.actions.cut([1, 2, 3], 4) if begins else el.actions.heal())
    if fault == "refusing":  # the model has no error replies, but an instant timeout acts like one
        for node in (1, 2, 3):
            cluster.set_options(node, request_timeout_ms=1 if begins else timeout_ms)


def replay_lease(run: Run, length_ms: int, seed: int) -> float | None:
    """Repeats one trial of bench/accuracy/client_go/main.go with `el.KubernetesLease`."""
    lease, deadline, retry = run["setting"].values()
    cluster = _cluster(_protocol(run), seed)
    began_ms = retry * random.Random(seed).uniform(5, 7)
    cluster.run(until=began_ms)
    if run["fault"] == "crash":
        cluster.crash(1)
        return cluster.run_until_leader(3 * lease).at_ms - began_ms
    for begins, span_ms in ((True, length_ms), (False, lease)):
        _set_outage(cluster, run["fault"], deadline / 2, begins)
        # The recording has the time of stepping down, whereas a failover begins with the cut.
        if cluster.run(until="no_leader", within_ms=span_ms):
            return cluster.now - began_ms
    return None


def lease_distance(run: Run) -> tuple[int, float, float, float]:
    """The real and the simulated number of new or lost leases, the KS distance and its limit."""
    replays = [replay_lease(run, ms, seed) for seed, ms in enumerate(5 * run["length_ms"])]
    real, model = ([ms for ms in times if ms is not None] for times in (run["took_ms"], replays))
    if not real or not model:
        return len(real), len(model) / 5, math.nan, math.nan
    distance = stats.ks_2samp(real, model, method="asymp").statistic
    return len(real), len(model) / 5, distance, 1.36 * math.sqrt(1 / len(real) + 1 / len(model))


def print_leases() -> None:
    """Prints how often the leader was lost, and how far apart the distributions of times are."""
    print(f"{'':25}real  simulated  KS distance  limit")
    for run in CLIENT_GO["runs"]:
        real, model, distance, limit = lease_distance(run)
        name = _name(run) + (", crash" if run["fault"] == "crash" else "")
        print(f"{name:25}{real:4}{model:11.0f}" + (f"{distance:13.2f}{limit:7.2f}" if real else ""))
