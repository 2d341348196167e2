"""Compares `spurious_elections` with counting, and prints the table in rare_events.md.

The conditions are harsh, so that there is something to count. Arguments select cases by name.
"""

from __future__ import annotations

import sys
import warnings
from typing import Any, NamedTuple

import electionlab as el
from electionlab.sweeps.rare_events.deadlines import MONTH_MS

HOUR_MS = 3_600_000
ETCD = el.presets["etcd"]


class Case(NamedTuple):
    """A cluster, and for how many hours to count its elections."""

    protocol: Any
    network: el.Network
    hours: float


def lossy(loss: float, **more: Any) -> el.Network:
    """The default network with some loss."""
    return el.Network(loss_probability=loss, **more)


TCP = {"retransmission_timeout_ms": 200}
SHAPED = el.delays.lognormal(150, 0.5, min_ms=60)
CASES = {
    "Raft, 5 % loss": Case(el.Raft(5), lossy(0.05), 20),
    "Raft with PreVote, 20 % loss": Case(el.Raft(3, pre_vote=True), lossy(0.2), 80),
    "Raft with CheckQuorum, 15 % loss": Case(
        el.Raft(3, pre_vote=True, check_quorum=True), lossy(0.15), 20
    ),
    "Raft, log-normal timeouts": Case(
        el.Raft(3, election_timeout_ms=SHAPED, heartbeat_interval_ms=50), lossy(0.01), 10
    ),
    "Raft, Pareto delays": Case(
        el.Raft(3), el.Network(one_way_delay_ms=el.delays.pareto(5, 3), fifo=True), 20
    ),
    "Raft, one bad link": Case(
        el.Raft(3), lossy(0.05, links={(1, 2): el.Link(loss_probability=0.06)}), 20
    ),
    "etcd, TCP, 15 % loss": Case(ETCD.make(3), lossy(0.15, **TCP), 30),
    "Zab, TCP, 3 % loss": Case(el.Zab(3), lossy(0.03, **TCP), 5),
    "MultiPaxos, 5 % loss": Case(el.MultiPaxos(3), lossy(0.05), 20),
    "Viewstamped, 5 % loss": Case(el.Viewstamped(3), lossy(0.05), 20),
    "HeartbeatElection, 5 % loss": Case(el.HeartbeatElection(3), lossy(0.05), 20),
    "Omega, 0.5 % loss": Case(el.Omega(3), lossy(0.005), 40),
    "Swim, 20 % loss": Case(el.Swim(3), lossy(0.2), 20),
    "Lease, 1 % loss": Case(el.Lease(2), lossy(0.01), 10),
    "KubernetesLease, 3 % loss": Case(el.KubernetesLease(2), lossy(0.03), 40),
    "ZkLock, 10 % loss": Case(el.ZkLock(2), lossy(0.1), 20),
}


def estimate(case: Case) -> el.sweeps.Estimate:
    """The rate per month by importance sampling alone."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", el.types.UsageWarning)  # The result holds the warning.
        return el.sweeps.spurious_elections(case.protocol, case.network, count_events=0)


def count(case: Case) -> tuple[int, float]:
    """The elections in plain simulations of ten minutes each, and their rate per month."""
    runs = el.sweep(
        case.protocol,
        network=case.network,
        experiment=el.experiments.schedule(
            [], initial_leader=1, until="horizon", horizon_ms=HOUR_MS / 6
        ),
        trials=round(6 * case.hours),
        threads=1,
        progress=False,
    )
    won = runs.column("spurious_elections")
    return int(won.sum()), float(won.mean()) * MONTH_MS / (HOUR_MS / 6)


if __name__ == "__main__":
    print("| case | hours | estimated | counted |\n|---|--:|--:|--:|")
    for name, case in CASES.items():
        if not sys.argv[1:] or any(word in name for word in sys.argv[1:]):
            rate, share = estimate(case), case.hours * HOUR_MS / MONTH_MS
            ends = f"{rate.value * share:.0f} [{rate.low * share:.0f}, {rate.high * share:.0f}]"
            if rate.at_most:
                ends = f"at most {rate.high * share:.0f}"
            print(f"| {name} | {case.hours} | {ends} | {count(case)[0]} |", flush=True)
