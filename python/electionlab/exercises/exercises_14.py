"""Exercises for notebook 14: elections in the real world."""

from __future__ import annotations

import statistics
from collections.abc import Iterable, Mapping

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, chosen, exercise, right, wrong
from electionlab.model.network import Resource
from electionlab.protocols.catalog import PROTOCOLS, WITH_WORKLOAD, Protocol
from electionlab.protocols.presets import presets

_SYSTEMS = ("raft_paper", "etcd", "curator_latch", "kubernetes")
_STORES = ("raft", "bully", "ring", "zab", "lease", "etcd_recipe")
_NODES = 5
_BACK_S, _SLEEP_MS = 8.0, 2000.0


def _stops_without_its_service(name: str) -> bool:
    cluster = Cluster(presets[name].make(_NODES), seed=1, record=False)
    cluster.run_until_leader(120_000, agreed=True)
    for service in range(_NODES + 1, cluster.actors + 1):
        cluster.crash(service)
    cluster.run_for(300_000)
    return cluster.leader is None


@exercise("""
    14.1: a list of names, such as ["raft_paper"]

    ZooKeeper and the Kubernetes API server are both down for an hour. Which of these presets are
    left without a leader: `"raft_paper"`, `"etcd"`, `"curator_latch"`, `"kubernetes"`?

    - which of them rely on a separate service to decide who the leader is?
    - two of them hold the election entirely among their own nodes.
""")
def _judge_systems(answer: Iterable[str]) -> Judgement:
    truth = [name for name in _SYSTEMS if _stops_without_its_service(name)]
    why = "a leader that relies on a service steps down without it. Raft needs no such service."
    return chosen(answer, _SYSTEMS, truth, why)


def _back_s(protocol: Protocol, seed: int) -> float:
    cluster = Cluster(protocol, seed=seed, record=False)
    cluster.run_until_leader(120_000, agreed=True)
    cluster.run_for(10_000 + 137 * seed)
    crashed_ms = cluster.now
    cluster.crash("leader")
    cluster.run_until_leader(120_000, agreed=True)
    return (cluster.now - crashed_ms) / 1000


def _stays(protocol: Protocol, seed: int) -> bool:
    cluster = Cluster(protocol, seed=seed, initial_leader=1, record=False)
    cluster.run(until=20_000 + 317 * seed)
    cluster.pause(1, resume_after_ms=_SLEEP_MS)
    cluster.run_for(60_000)
    return cluster.leader == 1 and cluster.agreed


@exercise("""
    14.2: a dictionary with lease_duration_ms, renew_deadline_ms and retry_period_ms

    Tune the Kubernetes election for five nodes. The median recovery time over 20 crashes must be at
    most 8 s, and a leader that is paused for 2 s must still be the leader afterwards.

    - the other nodes wait for lease_duration_ms after the last renewal that they saw.
    - a lease of about 4 to 7 s meets both goals. Kubernetes counts it in whole seconds.
""")
def _judge_elector(answer: Mapping[str, float]) -> Judgement:
    elector = PROTOCOLS["kubernetes_lease"](nodes=_NODES, **dict(answer))
    back = statistics.median(_back_s(elector, seed) for seed in range(20))
    if back > _BACK_S:
        return wrong(f"recovery takes {back:.1f} s, which is too long.")
    if not all(_stays(elector, seed) for seed in range(10)):
        return wrong(f"recovery takes {back:.1f} s, but a 2 s pause can unseat the leader.")
    return right(f"recovery takes {back:.1f} s, and the leader survived the pause in all ten runs.")


def _has_tokens(name: str) -> bool:
    assert name in WITH_WORKLOAD
    cluster = Cluster(
        PROTOCOLS[name](nodes=_NODES), seed=1, resource=Resource(fencing="token"), record=False
    )
    cluster.run_until_leader(60_000, agreed=True)
    cluster.run_for(1_000)
    assert cluster.resource is not None
    return int(cluster.resource["highest_token"]) > 0


@exercise("""
    14.3: a list of names, such as ["raft"]

    A database's storage checks fencing tokens. Which of these protocols can supply a token:
    `"raft"`, `"bully"`, `"ring"`, `"zab"`, `"lease"`, `"etcd_recipe"`?

    - a token is a number that increases from one leader to the next.
    - which protocols number their terms, epochs, leases or changes to the data?
""")
def _judge_tokens(answer: Iterable[str]) -> Judgement:
    truth = [name for name in _STORES if _has_tokens(name)]
    why = "all of them except Bully and Ring have a number that increases with each new leader."
    return chosen(answer, _STORES, truth, why)
