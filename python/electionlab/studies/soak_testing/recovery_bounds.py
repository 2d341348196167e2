"""The time within which each protocol must recover from faults in a soak test.

The module also lists the faults that each protocol need not tolerate.

docs/validation/soak.md explains how each bound follows from the protocol's options.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from electionlab._util.validation import real_number
from electionlab.cluster.cluster import Cluster
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol

#: The largest one-way message delay on a healthy link, in ms. The recovery time limits in this
#: module are computed from it.
D = 10.0
#: The recovery time limit in ms for a protocol that has no entry in `GUARANTEES`.
DEFAULT_BOUND_MS = 60_000.0

Options = Mapping[str, Any]

#: The kinds of faults that a soak test leaves out by default. Most protocols rely on their disk, so
#: they cannot tolerate losing it.
DISK = ("lost disk",)


def _upper_end(value: Any) -> float:
    return float(value[1] if isinstance(value, (list, tuple)) else value)


def _raft_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    timeouts = [o["election_timeout_ms"], *o["candidate_timeout_ms"]]
    # Neither a distribution nor a policy of the user's own has a known longest timeout.
    if any(isinstance(each, dict) for each in timeouts) or not isinstance(o["timeout_policy"], str):
        return DEFAULT_BOUND_MS
    return 20 * max(map(_upper_end, timeouts))


def _bully_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    longest = max(_upper_end(o["leader_timeout_ms"]), o["coordinator_timeout_ms"])
    return float(longest + o["answer_timeout_ms"] + 2 * D)


def _ring_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    k, once = o["ack_timeout_ms"], n * D
    silence = max(_upper_end(o["leader_timeout_ms"]), n * k)
    return float(D + max(2 * once + silence, o["round_timeout_ms"], 2 * n * k) + 2 * once)


def _garcia_molina_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    waits = o["leader_timeout_ms"] + o["answer_timeout_ms"]
    return float(D + 2 * (waits + n * o["answer_timeout_ms"] + 6 * D * (n - 1)))


def _invitation_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    a, p, w = o["answer_timeout_ms"], o["check_interval_ms"], o["invitation_timeout_ms"]
    wait = max(D + o["leader_timeout_ms"] + a, a + n * o["merge_delay_ms"])
    return float(a + wait + 4 * (p + 2 * a + w))


def _multi_paxos_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    low, high = o["leader_timeout_ms"]
    timeout = low + n * o["rank_step_ms"] if o["rank_step_ms"] else high
    return float(timeout + 6 * D)


def _viewstamped_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    return float(o["leader_timeout_ms"] + 5 * D + 4 * o["view_change_timeout_ms"])


def _ahead_of_the_leader(cluster: Cluster) -> bool:
    """Whether a Zab cluster is stuck because some nodes have a later epoch than the leader.

    Three conditions must hold. There is exactly one leader. At least one node does not follow that
    leader. Every such node has a later epoch than the leader.
    """
    nodes = [cluster.node(node) for node in cluster.labels]
    leaders = [node for node in nodes if node.role == "leader"]
    if len(leaders) != 1:
        return False
    others = [node for node in nodes if node.leader != leaders[0].node]
    return bool(others) and all(node.epoch > leaders[0].epoch for node in others)


def _zab_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    tick = o["tick_ms"]
    low, high = o["min_notification_interval_ms"], o["max_notification_interval_ms"]
    election = 2 * low + o["finalize_wait_ms"] + o["connect_retry_ms"] + 9 * D
    return float(D + (o["sync_limit"] + o["init_limit"]) * tick + high + 2 * election)


def _lease_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    return float(o["lease_ttl_ms"] + _upper_end(o["retry_interval_ms"]) + 3 * D)


def _kubernetes_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    wait = o["retry_period_ms"] * (1 + o["jitter_percent"] / 100)
    return float(o["lease_duration_ms"] + 3 * wait + 12 * D)


def _etcd_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    service = o["session_ttl_ms"] + o["promote_extend_ms"] + o["server_poll_ms"]
    return float(service + o["watch_check_ms"] + 4 * D)


def _zk_recipe_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    return float(2 * (o["session_timeout_ms"] + o["tick_ms"]) + o["poll_interval_ms"] + 9 * D)


def _zk_lock_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    hadoop = o["fence_timeout_ms"] + o["rejoin_delay_ms"] if o["flavour"] != "kafka" else 0
    return float(2 * (o["session_timeout_ms"] + o["tick_ms"]) + hadoop + 18 * D)


def _heartbeat_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    return float(o["heartbeat_interval_ms"] + o["timeout_ms"] + 2 * D)


def _swim_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    return float(2 * (n - 1) * o["period_ms"] + o["suspicion_timeout_ms"])


def _omega_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    # The Omega detector's timeout starts at t and grows by s after each false suspicion. Each false
    # suspicion takes a whole timeout, so only a limited number of them fit into `faults_ms`. The
    # square root below is the largest timeout that can result.
    t, s = o["timeout_ms"], o["timeout_increment_ms"]
    return float(math.sqrt((t + s / 2) ** 2 + 2 * s * faults_ms) + 2 * D)


def _paxos_bound_ms(o: Options, n: int, faults_ms: float) -> float:
    return float(_upper_end(o["propose_after_ms"]) + 20 * _upper_end(o["backoff_ms"]))


class Guarantee(NamedTuple):
    """How fast a protocol must recover from faults, and which faults are exempt.

    Attributes:
        within_ms: Computes the time from the end of the faults until all nodes agree, given the
            options, the number of nodes and the duration of the faults.
        spared: The kinds of faults that the guarantee does not cover.
        known_limit: Returns whether a cluster is stuck in a documented state from which the real
            system does not recover either.
    """

    within_ms: Callable[[Options, int, float], float]
    spared: tuple[str, ...] = DISK
    known_limit: Callable[[Cluster], bool] | None = None


GUARANTEES: dict[str, Guarantee] = {
    "raft": Guarantee(_raft_bound_ms),
    "raft_log": Guarantee(_raft_bound_ms),
    "bully": Guarantee(_bully_bound_ms, ()),
    "ring": Guarantee(_ring_bound_ms, ()),
    "garcia_molina": Guarantee(
        _garcia_molina_bound_ms,
        (
            *DISK, "pause", "partition", "one-way cut", "isolation", "loss", "late messages",
            "copies", "slow node", "slow disk", "clock drift", "early timer",
        ),
    ),
    "invitation": Guarantee(_invitation_bound_ms),
    "multi_paxos": Guarantee(_multi_paxos_bound_ms),
    "viewstamped": Guarantee(_viewstamped_bound_ms),
    "zab": Guarantee(_zab_bound_ms, known_limit=_ahead_of_the_leader),
    "lease": Guarantee(_lease_bound_ms),
    "kubernetes_lease": Guarantee(_kubernetes_bound_ms),
    "etcd_recipe": Guarantee(_etcd_bound_ms),
    "zk_recipe": Guarantee(_zk_recipe_bound_ms),
    "zk_lock": Guarantee(_zk_lock_bound_ms),
    "heartbeat_election": Guarantee(_heartbeat_bound_ms, ()),
    "swim": Guarantee(_swim_bound_ms),
    "omega": Guarantee(_omega_bound_ms),
    "paxos": Guarantee(_paxos_bound_ms),
}  # fmt: skip


def agreement_ms(protocol: Protocol | UserProtocol, faults_ms: float) -> float:
    """Returns how soon after the last repair all nodes must follow one leader, in ms.

    The bound assumes that all nodes are up, and that every message arrives within 10 ms.
    """
    if isinstance(protocol, UserProtocol):
        return real_number("agrees_within_ms", protocol.agrees_within_ms, above=0)
    if protocol.name not in GUARANTEES:
        return DEFAULT_BOUND_MS
    defaults = {option["name"]: option["default"] for option in protocol.about["options"]}
    options = defaults | protocol.options
    return GUARANTEES[protocol.name].within_ms(options, protocol.nodes, faults_ms)
