"""The settings that make protocols comparable: the same network, and equally long timeouts."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Callable, Sequence
from typing import Any

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label
from electionlab._util.validation import real_number
from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Network
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import PROTOCOLS, Protocol, make_protocol

#: The range of one-way message delays in every comparison, in ms.
DELAY_MS = (5.0, 10.0)
#: The default time in ms after which nodes suspect a silent leader. The default is several seconds
#: long because Kubernetes and etcd round their leases to whole seconds, and that rounding must not
#: dominate the results.
TIMEOUT_MS = 5000.0
#: The default cluster size.
NODES = 5

# For each protocol, a function from a timeout `t` in ms to the protocol's options. With these
# options, a leader sends a heartbeat about every t/3 ms and is suspected after about t ms of
# silence. Protocols that are not listed keep their defaults.
_COMPARABLE_OPTIONS: dict[str, Callable[[float], dict[str, Any]]] = {
    "raft": lambda t: {"election_timeout_ms": (t, 2 * t), "heartbeat_interval_ms": t / 3},
    "bully": lambda t: {"leader_timeout_ms": t, "heartbeat_interval_ms": t / 3},
    "ring": lambda t: {"leader_timeout_ms": t, "heartbeat_interval_ms": t / 3},
    "garcia_molina": lambda t: {"coordinator_timeout_ms": t, "check_interval_ms": t / 3},
    "invitation": lambda t: {"coordinator_timeout_ms": t, "check_interval_ms": t / 3},
    "multi_paxos": lambda t: {"failure_timeout_ms": (t, 2 * t), "heartbeat_interval_ms": t / 3},
    "raft_log": lambda t: {"election_timeout_ms": (t, 2 * t), "heartbeat_interval_ms": t / 3},
    "viewstamped": lambda t: {"primary_timeout_ms": t, "heartbeat_interval_ms": t / 3},
    "zab": lambda t: {"tick_time_ms": t / 5, "sync_limit": 5},
    "lease": lambda t: {
        "lease_ttl_ms": t,
        "renew_interval_ms": t / 3,
        "retry_interval_ms": (t / 5, 2 * t / 5),
    },
    # The options for etcd and Kubernetes keep the proportions of those systems' defaults. Both
    # systems count leases in whole seconds, so a lease lasts at least one second.
    "etcd_recipe": lambda t: {
        "session_ttl_ms": 1000 * math.ceil(t / 1000),
        "keep_alive_poll_ms": t / 10,
        "deadline_poll_ms": t / 5,
        "server_poll_ms": t / 10,
        "promote_extend_ms": t / 5,
        "retry_interval_ms": t / 10,
        "watch_check_ms": 2 * t / 5,
    },
    "kubernetes_lease": lambda t: {
        "lease_duration_ms": max(t, 1000),
        "renew_deadline_ms": 2 * max(t, 1000) / 3,
        "retry_period_ms": 2 * t / 15,
        "request_timeout_ms": t / 3,
    },
    "zk_recipe": lambda t: {
        "session_timeout_ms": t,
        "tick_ms": t / 20,
        "poll_interval_ms": t / 5,
    },
    "zk_lock": lambda t: {"session_timeout_ms": t, "tick_ms": t / 20},
    "heartbeat_election": lambda t: {"timeout_ms": t, "heartbeat_interval_ms": t / 3},
    "swim": lambda t: {"period_ms": t / 3, "suspicion_timeout_ms": t},
    "omega": lambda t: {"timeout_ms": t, "heartbeat_interval_ms": t / 3},
}


# The options that switch off polling, for each protocol whose nodes poll for the leader. The
# comparison uses them when it counts the messages of a failover. Otherwise a poll that was sent
# before the failover could find the new leader, and the count would be too low.
UNPOLLED: dict[str, dict[str, Any]] = {"zk_recipe": {"poll_interval_ms": 0.0}}
# These ring algorithms run on FIFO links, because their papers assume that messages arrive in
# order.
_FIFO_PROTOCOLS = ("le_lann", "franklin", "peterson")


@explained
def comparable(
    name: str, nodes: int = NODES, timeout_ms: float = TIMEOUT_MS, **options: Any
) -> Protocol:
    """Builds a protocol whose timeouts are scaled to ``timeout_ms``, for a fair comparison.

    Args:
        name: Its name in the catalogue.
        nodes: How many members.
        timeout_ms: How long a leader may be silent before it is suspected. Heartbeats are sent
            about three times in this period. For random timeouts, this is the minimum.
        options: Further options of the protocol.

    Raises:
        ValueError: There is no such protocol, or the number is out of range.
    """
    t = real_number("timeout_ms", timeout_ms, above=0)
    timeouts = _COMPARABLE_OPTIONS[name](t) if name in _COMPARABLE_OPTIONS else {}
    return make_protocol(name, nodes, timeouts | options)


@dataclasses.dataclass(frozen=True)
class Subject:
    """A protocol to compare, given as a built-in protocol's name or as a protocol object.

    Attributes:
        label: Its unique name in the comparison.
        given: The caller's protocol object, or None to build the catalogue's protocol ``label``.
        timeout_ms: The timeout for a protocol from the catalogue; see `comparable`.
    """

    label: str
    given: Protocol | UserProtocol | None
    timeout_ms: float

    @property
    def about(self) -> dict[str, Any]:
        """The protocol's metadata, such as its options and whether it replaces a crashed leader."""
        if isinstance(self.given, UserProtocol):
            return {"epochs": self.given.epochs, "fails_over": True, "cost": "", "options": []}
        return (PROTOCOLS[self.label] if self.given is None else self.given).about

    @property
    def name(self) -> str:
        """The protocol's name."""
        return self.label if self.given is None else self.given.name

    def make(self, nodes: int, seed: int, **options: Any) -> Protocol | UserProtocol:
        """Builds the protocol for one run. For a ring, ``seed`` decides the order of the nodes."""
        if self.given is not None:
            return self.given
        if self.depends_on_order and "order" not in options:
            # Add 1 to the seed, because a shuffle seed of 0 means no shuffling.
            options["shuffle"] = seed + 1
        return comparable(self.label, nodes, self.timeout_ms, **options)

    @property
    def depends_on_order(self) -> bool:
        """Whether it elects once by comparing ids on a ring, whose order then decides the cost."""
        if "shuffle" not in self.option_names or self.about["fails_over"]:
            return False
        return bool(PROTOCOLS[self.name](NODES).facts["usual_leader"] == "highest")

    @property
    def option_names(self) -> set[str]:
        """The option names that `make` accepts. Empty if the caller supplied a protocol object."""
        return set() if self.given else {option["name"] for option in self.about["options"]}

    @property
    def network(self) -> Network:
        """The network settings for all runs of this protocol."""
        return Network(
            one_way_delay_ms=DELAY_MS, fifo=True if self.name in _FIFO_PROTOCOLS else None
        )


def labels_of(protocol: Protocol | UserProtocol) -> Sequence[Label]:
    """Returns the labels of the members and services in a protocol's cluster."""
    return Cluster(protocol, seed=0, record=False).labels


def actors_of(protocol: Protocol | UserProtocol) -> int:
    """Counts the members and services (such as a lock server) in a protocol's cluster.

    The resource that leaders write to is not counted.
    """
    cluster = Cluster(protocol, seed=0, record=False)
    kinds = [cluster.node(actor).kind for actor in cluster.labels[protocol.nodes :]]
    return protocol.nodes + sum(kind != "resource" for kind in kinds)
