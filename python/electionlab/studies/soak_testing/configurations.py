"""The protocol configurations that `electionlab soak` tests; see docs/validation/soak.md."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from electionlab._util.progress import partial_result
from electionlab.protocols import catalog
from electionlab.protocols.catalog import Protocol
from electionlab.studies.soak_testing.nemesis import KINDS
from electionlab.studies.soak_testing.recovery_bounds import DISK
from electionlab.studies.soak_testing.run import Soak, soak


class Configuration(NamedTuple):
    """One protocol configuration to soak-test, with the faults that it must tolerate.

    Attributes:
        make: Makes the protocol from a number of nodes.
        spared: The kinds of faults to leave out, or None for the protocol's default.
        one_leader_at_a_time: Whether two leaders at the same instant are a failure.
    """

    make: Callable[[int], Protocol]
    spared: tuple[str, ...] | None = None
    one_leader_at_a_time: bool = False


def _with_options(cls: Callable[..., Any], **options: Any) -> Callable[[int], Protocol]:
    return lambda nodes: cls(nodes, **options)


#: The default timings of Kubernetes' leader election, divided by five.
_SHORT_KUBERNETES_TIMINGS = {
    "lease_duration_ms": 3000, "renew_deadline_ms": 2000, "retry_period_ms": 400,
    "request_timeout_ms": 1000,
}  # fmt: skip
_NO_WAIT = (*DISK, "pause", "slow node", "slow disk", "clock drift", "early timer")

CONFIGURATIONS: dict[str, Configuration] = {
    "raft, as in the paper": Configuration(catalog.Raft),
    "raft, PreVote and CheckQuorum": Configuration(
        _with_options(catalog.Raft, pre_vote=True, check_quorum=True)
    ),
    "raft, leases": Configuration(
        _with_options(catalog.Raft, reads="lease", leader_stickiness=True)
    ),
    "raft_log, PreVote and CheckQuorum": Configuration(
        _with_options(catalog.RaftLog, pre_vote=True, check_quorum=True)
    ),
    "raft_log, leases and snapshots": Configuration(
        _with_options(
            catalog.RaftLog, pre_vote=True, reads="lease", snapshot_threshold=5, max_entries=2
        )
    ),
    "multi_paxos": Configuration(catalog.MultiPaxos),
    "viewstamped": Configuration(catalog.Viewstamped),
    "zab": Configuration(catalog.Zab),
    "paxos": Configuration(catalog.Paxos),
    "lease, every fault": Configuration(catalog.Lease),
    "lease, one at a time": Configuration(catalog.Lease, _NO_WAIT, one_leader_at_a_time=True),
    "etcd_recipe": Configuration(_with_options(catalog.EtcdRecipe, session_ttl_ms=2000)),
    "kubernetes_lease, as by default": Configuration(
        _with_options(catalog.KubernetesLease, **_SHORT_KUBERNETES_TIMINGS)
    ),
    "kubernetes_lease, ReleaseOnCancel": Configuration(
        _with_options(catalog.KubernetesLease, release_on_cancel=True, **_SHORT_KUBERNETES_TIMINGS)
    ),
    "zk_recipe": Configuration(catalog.ZkRecipe),
    "zk_lock, Kafka": Configuration(catalog.ZkLock),
    "zk_lock, HDFS": Configuration(_with_options(catalog.ZkLock, flavour="hdfs")),
    "zk_lock, HDFS that gives up": Configuration(
        _with_options(catalog.ZkLock, flavour="hdfs", unfenced="gives_up"),
        one_leader_at_a_time=True,
    ),
    "invitation": Configuration(catalog.Invitation),
    "garcia_molina": Configuration(catalog.GarciaMolina),
    "bully": Configuration(catalog.Bully),
    "ring": Configuration(catalog.Ring),
    "heartbeat_election": Configuration(catalog.HeartbeatElection),
    "swim": Configuration(catalog.Swim),
    "omega": Configuration(catalog.Omega),
}


def soak_configurations(
    names: Sequence[str] = (), *, each: Callable[[str, Soak], object], **options: Any
) -> None:
    """Runs a soak test for each of the selected configurations in turn.

    Args:
        names: Keys of `CONFIGURATIONS`. A protocol's name selects all of its configurations. By
            default, every configuration runs.
        each: Called with the name and the result of each configuration, also of an interrupted one.
        options: As for `electionlab.studies.soak`.

    Raises:
        ValueError: There is no such configuration, or `electionlab.studies.soak` rejects an option.
    """
    chosen = [
        line for line in CONFIGURATIONS if not names or {line, line.split(",")[0]} & set(names)
    ]
    for name in names:
        if not any(name in (line, line.split(",")[0]) for line in CONFIGURATIONS):
            raise ValueError(f"protocol={name!r}: must be one of {'; '.join(CONFIGURATIONS)}")
    for line in chosen:
        make, spared, one_leader = CONFIGURATIONS[line]
        kinds = None if spared is None else [kind for kind in KINDS if kind not in spared]
        try:
            each(line, soak(make, kinds=kinds, one_leader_at_a_time=one_leader, **options))
        except KeyboardInterrupt:
            if (partial := partial_result()) is not None:
                each(line, partial)
            raise
