"""Compares `needless_elections` with counting, and prints the table in rare_events.md.

The conditions are harsh, so that there is something to count. Arguments select cases by name.
"""

from __future__ import annotations

import sys
from typing import Any, NamedTuple

import electionlab as el
from electionlab.actions import at_random, command, pause, set_link
from electionlab.sweeps.needless import MONTH_MS

HOUR_MS = 3_600_000
ETCD = el.presets["etcd"]


class Case(NamedTuple):
    """A cluster, and for how many hours to count its elections."""

    protocol: Any
    network: el.Network
    hours: float
    machine: el.Machine = el.Machine()
    faults: tuple[Any, ...] = ()


def lossy(loss: float, **more: Any) -> el.Network:
    """The default network with some loss."""
    return el.Network(loss_probability=loss, **more)


TCP = {"retransmission_timeout_ms": 200}
WRITES = at_random(command("leader", "Propose", value=1), every_ms=500, repair_after_ms=False)
PAUSES = at_random(pause("random"), every_ms=5000, repair_after_ms=el.delays.lognormal(30, 1))
BURSTS = at_random(set_link(el.Link(loss_probability=0.5)), every_ms=60_000, repair_after_ms=100)
SHAPED = el.delays.lognormal(150, 0.5, min_ms=60)
CASES = {
    "Raft, 5 % loss": Case(el.Raft(5), lossy(0.05), 20),
    "Raft with PreVote, 20 % loss": Case(el.Raft(3, pre_vote=True), lossy(0.2), 80),
    "Raft, log-normal timeouts": Case(
        el.Raft(3, election_timeout_ms=SHAPED, heartbeat_interval_ms=50), lossy(0.01), 10
    ),
    "Raft, Pareto delays": Case(
        el.Raft(3), el.Network(one_way_delay_ms=el.delays.pareto(5, 3), fifo=True), 20
    ),
    "Raft, one bad link": Case(
        el.Raft(3), lossy(0.05, links={(1, 2): el.Link(loss_probability=0.06)}), 20
    ),
    "Raft, pauses": Case(el.Raft(3), el.Network(), 20, faults=(PAUSES,)),
    "Raft, bursts of loss": Case(el.Raft(3), el.Network(), 40, faults=(BURSTS,)),
    "etcd, TCP, 15 % loss": Case(ETCD.make(3), lossy(0.15, **TCP), 30),
    "RaftLog, slow disks": Case(
        el.RaftLog(3), el.Network(), 12, el.Machine(write_delay_ms=el.delays.lognormal(10, 1)),
        (WRITES,),
    ),
    "Zab, TCP, 0.5 % loss": Case(el.Zab(3), lossy(0.005, **TCP), 5),
    "MultiPaxos, 5 % loss": Case(el.MultiPaxos(3), lossy(0.05), 20),
    "Viewstamped, 5 % loss": Case(el.Viewstamped(3), lossy(0.05), 20),
    "HeartbeatElection, 5 % loss": Case(el.HeartbeatElection(3), lossy(0.05), 20),
    "Omega, 0.5 % loss": Case(el.Omega(3), lossy(0.005), 40),
    "Swim, 20 % loss": Case(el.Swim(3), lossy(0.2), 20),
    "Lease, 1 % loss": Case(el.Lease(2), lossy(0.01), 10),
    "KubernetesLease, 3 % loss": Case(el.KubernetesLease(2), lossy(0.03), 40),
    "ZkLock, 10 % loss": Case(el.ZkLock(2), lossy(0.1), 20),
}  # fmt: skip


def estimate(case: Case, **options: Any) -> el.sweeps.Estimate:
    """The estimated rate per month."""
    return el.sweeps.needless_elections(
        case.protocol, case.network, machine=case.machine, faults=case.faults, **options
    )


def count(case: Case) -> tuple[int, float]:
    """The elections in plain simulations of ten minutes each, and their rate per month."""
    runs = el.sweep(
        case.protocol,
        network=case.network,
        machine=case.machine,
        faults=case.faults,
        experiment=el.experiments.schedule([], leader=1, until="horizon", horizon_ms=HOUR_MS / 6),
        trials=round(6 * case.hours),
        threads=1,
        progress=False,
    )
    won = runs.column("leaderships") - 1
    if case.faults:  # A leader that resumes after a stall would count as a leadership.
        won = runs.column("epochs_with_candidates") - runs.column("split_votes")
    return int(won.sum()), float(won.mean()) * MONTH_MS / (HOUR_MS / 6)


if __name__ == "__main__":
    print("| case | hours | estimated | counted |\n|---|--:|--:|--:|")
    for name, case in CASES.items():
        if not sys.argv[1:] or any(word in name for word in sys.argv[1:]):
            rate, share = estimate(case), case.hours * HOUR_MS / MONTH_MS
            ends = f"{rate.value * share:.0f} [{rate.low * share:.0f}, {rate.high * share:.0f}]"
            print(f"| {name} | {case.hours} | {ends} | {count(case)[0]} |", flush=True)
