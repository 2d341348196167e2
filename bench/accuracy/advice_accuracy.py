"""Compares `el.advise` and the simulator with real systems; see advice_accuracy.md.

bench/accuracy/measure_advice.py records the measurements.
"""

from __future__ import annotations

import dataclasses
import functools
import json
import math
import random
import sys
from pathlib import Path
from typing import Any

import numpy as np
from scipy import stats

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers
import electionlab as el
from bench.servers.calibration.failover import LOOPBACK
from electionlab.plot import style
from electionlab.plot.layout import fit
from electionlab.sweeps.estimates import Estimate, estimate
from electionlab.tools.advise.costs import HOURS_PER_MONTH
from electionlab.tools.advise.systems import SYSTEMS

MEASURED = Path(__file__).parent / "data/advice"
ETCD = json.loads((MEASURED / "etcd.json").read_text())
CLIENT_GO = json.loads((MEASURED / "client_go.json").read_text())
Run = dict[str, Any]

# --- el.advise ------------------------------------------------------------------------------------


@dataclasses.dataclass(frozen=True)
class Comparison:
    """One quantity, as measured and as predicted."""

    case: str
    real: Estimate
    predicted: Estimate

    @property
    def error(self) -> tuple[float, float, float]:
        """The prediction's error in percent, and the interval that the measurement allows."""
        real = np.array([self.real.value, self.real.high, self.real.low])
        value, low, high = 100 * (self.predicted.value / real - 1)
        return value, low, high


def _scaled(x: Estimate, factor: float) -> Estimate:
    return dataclasses.replace(x, value=factor * x.value, low=factor * x.low, high=factor * x.high)


def _name(run: Run) -> str:
    if "setting" not in run:
        return f"etcd {run['election_ms']} ms"
    fault = "" if run["fault"] == "crash" else f", {run['fault']}"
    return f"client-go {run['setting']['leaseDuration'] // 1000} s{fault}"


def _advise(system: str, setting: dict[str, int], **faults: Any) -> Any:
    idle = {"members": 3, "round_trip_ms": (0.1, 0.6), "fsync_ms": 0, "writes_per_second": 0}
    return el.advise(system, settings=[setting], **idle, **faults).rows[0]


def _changes(run: Run, took_ms: list[int | None], row: Any, per_hour: float) -> Comparison:
    real = estimate(np.array([ms is not None for ms in took_ms]), "share")
    predicted = _scaled(row.needless_per_month, 100 / (per_hour * HOURS_PER_MONTH))
    return Comparison(_name(run), _scaled(real, 100), predicted)


def _failovers(run: Run, took_ms: list[int], row: Any) -> dict[str, Comparison]:
    times = np.array(took_ms)
    late = _scaled(estimate(times > row.failover_p99_ms.value, "share"), 100)
    return {
        "median": Comparison(_name(run), estimate(times, "median"), row.failover_median_ms),
        "beyond p99": Comparison(_name(run), late, Estimate(1, 1, 1, 0, 0)),
    }


def compare_etcd(run: Run) -> dict[str, Comparison]:
    """Gives `el.advise` the distribution of the pauses, but not the lengths that were drawn."""
    setting = {"heartbeat-interval": run["heartbeat_ms"], "election-timeout": run["election_ms"]}
    took_ms = [ms for _, of_leader, ms in run["pauses"] if of_leader]
    per_hour = len(took_ms) / (run["elapsed_ms"] / 3_600_000)
    lengths = {50: ETCD["pause_ms"]["p50"], 99: ETCD["pause_ms"]["p99"]}
    row = _advise("etcd", setting, pause_ms=lengths, pauses_per_hour=per_hour)
    changes = _changes(run, took_ms, row, per_hour)
    return {"changes": changes, **_failovers(run, run["crash_ms"], row)}


def compare_client_go(run: Run) -> dict[str, Comparison]:
    """Compares the failovers of a run with crashes, or the lost leases of a run with outages."""
    if run["fault"] == "crash":
        return _failovers(run, run["took_ms"], _advise("kubernetes", run["setting"]))
    row = _advise(
        "kubernetes",
        run["setting"],
        api_outage=run["fault"],
        api_outages_per_hour=1,
        api_outage_ms=tuple(CLIENT_GO["outage_ms"]),
        api_slow_ms=CLIENT_GO["slow_ms"] if run["fault"] == "slow" else None,
    )
    return {"changes": _changes(run, run["took_ms"], row, 1)}


@functools.cache
def _compare_all() -> list[dict[str, Comparison]]:
    return [*map(compare_etcd, ETCD["runs"]), *map(compare_client_go, CLIENT_GO["runs"])]


def comparisons(quantity: str) -> list[Comparison]:
    """All comparisons of "changes", "median" or "beyond p99"."""
    return [found[quantity] for found in _compare_all() if quantity in found]


def print_table(quantity: str) -> None:
    """Prints the measured and the predicted values, with their intervals."""
    print(f"{'':25}faults  {'measured':22}{'advise':22}error in %")
    for c in comparisons(quantity):
        real, model = (f"{x.value:.0f} [{x.low:.0f}, {x.high:.0f}]" for x in (c.real, c.predicted))
        error = "{:+d} [{:+d}, {:+d}]".format(*map(round, c.error)) if c.real.value else ""
        print(f"{c.case:25}{c.real.trials:6}  {real:22}{model:22}{error}".rstrip())


def plot() -> Any:
    """Draws the error of each prediction."""
    ax = style.axes_or_new(None, 8.0, 4.8)
    labels: dict[int, str] = {}
    worst, y = [], 0
    for quantity, heading, unit, factor in (
        ("median", "Median failover after a crash", "s", 1e-3),
        ("changes", "Faults that cost the leader its role", "%", 1),
    ):
        rows = [c for c in comparisons(quantity) if c.real.value]
        worst.append(max(abs(c.error[0]) for c in rows))
        beside = {"transform": ax.get_yaxis_transform(), "va": "center"}
        style.write(ax, 0.01, y, heading, weight="bold", backgroundcolor="white", **beside)
        style.write(ax, 1.02, y, "predicted / measured", weight="bold", **beside)
        for c in rows:
            y += 1
            labels[y] = c.case
            value, low, high = c.error
            ax.errorbar(value, y, xerr=[[value - low], [high - value]], fmt="o", color=style.LEAD)
            numbers = f"{factor * c.predicted.value:#.3g} / {factor * c.real.value:#.3g} {unit}"
            style.write(ax, 1.02, y, numbers, **beside)
        y += 2
    ax.axvline(0, color=style.GREY, linewidth=1, zorder=0)
    ax.set_yticks(list(labels), list(labels.values()))
    ax.set(ylim=(y - 1.3, -0.8), xlabel="error of the prediction [%], with its 95 % interval")
    ax.spines[["top", "right"]].set_visible(False)
    title = "Predicted failovers are off by up to {:.0f} %, leader changes by up to {:.0f} %"
    versions = f"{ETCD['runs'][0]['server']} and client-go {CLIENT_GO['client_go']}"
    style.write_title(ax, title.format(*worst), f"electionlab advise against {versions}")
    fit(ax.get_figure(root=True), None)
    return ax


# --- the same faults in the simulator -------------------------------------------------------------


def _cluster(protocol: Any, seed: int) -> el.Cluster:
    return el.Cluster(protocol, network=LOOPBACK, initial_leader=1, seed=seed, record=False)


def replay_pauses(run: Run, seed: int) -> tuple[int, float]:
    """Repeats the leaders' pauses. Returns the leader changes and the seconds without a leader."""
    model = SYSTEMS["etcd"].model(3, run["heartbeat_ms"], run["election_ms"])
    cluster, draws, changes = _cluster(model.protocol, seed), random.Random(seed), 0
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


def equal_pauses() -> tuple[int, int, Estimate]:
    """The changes that equally long pauses cause in etcd, in the simulator and by `el.advise`."""
    run = ETCD["equal_pauses"]
    lengths = [ms for ms, _, _ in run["pauses"]]
    per_hour = len(lengths) / HOURS_PER_MONTH
    row = _advise("etcd", {}, pause_ms=float(np.median(lengths)), pauses_per_hour=per_hour)
    return measured_pauses(run)[0], replay_pauses(run, 1)[0], row.needless_per_month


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
        cluster.set_link(link, [1, 2, 3], 4, both_ways=False)
        return
    cluster.act(el.actions.cut([1, 2, 3], 4) if begins else el.actions.heal())
    if fault == "refusing":  # the model has no error replies, but an instant timeout acts like one
        for node in (1, 2, 3):
            cluster.set_options(node, request_timeout_ms=1 if begins else timeout_ms)


def replay_lease(run: Run, length_ms: int, seed: int) -> float | None:
    """Repeats one trial of bench/accuracy/client_go/main.go with `el.KubernetesLease`."""
    lease, deadline, retry = run["setting"].values()
    cluster = _cluster(SYSTEMS["kubernetes"].model(3, lease, deadline, retry).protocol, seed)
    began_ms = retry * random.Random(seed).uniform(5, 7)
    cluster.run(until=began_ms)
    if run["fault"] == "crash":
        cluster.crash(1)
        return cluster.run_until_leader(3 * lease).at_ms - began_ms
    for begins, span_ms in ((True, length_ms), (False, lease)):
        _set_outage(cluster, run["fault"], deadline / 2, begins)
        # The recording has the time of stepping down, whereas a failover begins with the cut.
        if cluster.run(within_ms=span_ms, stop="no_leader"):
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
