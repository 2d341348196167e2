"""The settings that make protocols comparable: the same network, and equally long timeouts."""

from __future__ import annotations

import dataclasses
import functools
import math
from collections.abc import Callable, Sequence
from typing import Any

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label
from electionlab._util.validation import is_real, real_number
from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Network
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import PROTOCOLS, Protocol, make_protocol
from electionlab.protocols.declared_timeout import timeout_of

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
# silence. The protocols that elect only once have no such timeout.
_COMPARABLE_OPTIONS: dict[str, Callable[[float], dict[str, Any]]] = {
    "raft": lambda t: {"election_timeout_ms": (t, 2 * t), "heartbeat_interval_ms": t / 3},
    "bully": lambda t: {"leader_timeout_ms": t, "heartbeat_interval_ms": t / 3},
    "ring": lambda t: {"leader_timeout_ms": t, "heartbeat_interval_ms": t / 3},
    "garcia_molina": lambda t: {"leader_timeout_ms": t, "check_interval_ms": t / 3},
    "invitation": lambda t: {"leader_timeout_ms": t, "check_interval_ms": t / 3},
    "multi_paxos": lambda t: {"leader_timeout_ms": (t, 2 * t), "heartbeat_interval_ms": t / 3},
    "raft_log": lambda t: {"election_timeout_ms": (t, 2 * t), "heartbeat_interval_ms": t / 3},
    "viewstamped": lambda t: {"leader_timeout_ms": t, "heartbeat_interval_ms": t / 3},
    "zab": lambda t: {"tick_ms": t / 5},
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
    # A suspicion begins only after a probe has failed, which takes one period.
    "swim": lambda t: {"period_ms": t / 3, "suspicion_timeout_ms": 2 * t / 3},
    "omega": lambda t: {"timeout_ms": t, "heartbeat_interval_ms": t / 3},
}


# The options that switch off polling, for each protocol whose nodes poll for the leader. The
# comparison uses them when it counts the messages of a failover. Otherwise a poll that was sent
# before the failover could find the new leader, and the count would be too low.
UNPOLLED: dict[str, dict[str, Any]] = {"zk_recipe": {"poll_interval_ms": 0.0}}


@explained
def comparable(
    name: str, nodes: int = NODES, timeout_ms: float = TIMEOUT_MS, **options: Any
) -> Protocol:
    """Builds a protocol whose timeouts are scaled to ``timeout_ms``, for a fair comparison.

    Args:
        name: Its name in the catalogue.
        nodes: How many members.
        timeout_ms: How long a leader may be silent before it is suspected. Heartbeats are sent
            about three times in this period, but ten times by Zab, which makes its mean failover
            about a tenth longer. For random timeouts, this is the minimum. The short
            waits within an election, such as Bully's for an answer, keep their defaults.
        options: Further options of the protocol.

    Raises:
        ValueError: There is no such protocol, or the number is out of range.
    """
    t = real_number("timeout_ms", timeout_ms, above=0)
    protocol = make_protocol(name, nodes)
    return protocol.replace(**times_for(protocol, t) | options)


def original_of(protocol: Protocol | UserProtocol) -> str:
    """Returns the name of a listed protocol whose options this one has too, or else "".

    A renamed or extended copy of a built-in protocol thus gets the settings of its original.
    """
    own = protocol.options if isinstance(protocol, Protocol) else {}
    for name in _COMPARABLE_OPTIONS:
        if all(option["name"] in own for option in PROTOCOLS[name].about["options"]):
            return name
    return ""


def own_times(protocol: Protocol) -> dict[str, Any]:
    """Returns the times that the user or a preset has set."""
    return {name: time for name, time in protocol._given_options().items() if name.endswith("_ms")}


def times_for(protocol: Protocol, timeout_ms: float) -> dict[str, Any]:
    """Returns the options that give a protocol this timeout, or none if that is not possible.

    The times that were set keep their proportion to the timeout.
    """
    old_ms = timeout_of(protocol).shortest_ms
    if not protocol.about["fails_over"] or not old_ms:
        return {}
    if original := original_of(protocol):
        usual, own = _COMPARABLE_OPTIONS[original](timeout_ms), own_times(protocol)
    else:
        usual, own = {}, {name: t for name, t in protocol.options.items() if name.endswith("_ms")}

    def scaled(time: Any) -> Any:
        if isinstance(time, list):
            return [scaled(end) for end in time]
        return time * timeout_ms / old_ms if is_real(time) else time

    return usual | {name: scaled(time) for name, time in own.items()}


def about_of(protocol: Protocol | UserProtocol) -> dict[str, Any]:
    """Returns the catalogue entry, or the keys of one that a protocol in Python declares."""
    if isinstance(protocol, Protocol):
        return protocol.about
    fails_over = bool(protocol.timers) if protocol.fails_over is None else protocol.fails_over
    return {
        "epochs": protocol.epochs,
        "epoch_word": protocol.epoch_word,
        "needs_fifo": protocol.needs_fifo,
        "fails_over": fails_over and protocol.facts["success"] == "leader",
    }


@dataclasses.dataclass(frozen=True)
class Subject:
    """A protocol to compare.

    Attributes:
        label: Its unique name in the comparison.
        protocol: The protocol with the size and the times with which it runs.
        timeout_ms: The time scale of the waits in its undisturbed elections.
        is_resizable: Whether its cost is also measured at other cluster sizes.
    """

    label: str
    protocol: Protocol | UserProtocol
    timeout_ms: float
    is_resizable: bool = False

    @functools.cached_property
    def about(self) -> dict[str, Any]:
        """The protocol's metadata, such as whether it replaces a crashed leader."""
        return about_of(self.protocol)

    @property
    def options(self) -> dict[str, Any]:
        """The options of a protocol in C++."""
        return self.protocol.options if isinstance(self.protocol, Protocol) else {}

    @functools.cached_property
    def depends_on_order(self) -> bool:
        """Whether it elects once by comparing ids on a ring, whose order then decides the cost."""
        if "shuffle" not in self.options or self.about["fails_over"]:
            return False
        return bool(self.protocol.facts["usual_leader"] == "highest")

    @property
    def has_fixed_order(self) -> bool:
        """Whether the user has chosen one order for a ring that would otherwise be shuffled."""
        shuffle = self.options.get("shuffle", True)
        return shuffle is not True and bool(shuffle or self.options.get("order"))

    def make(self, nodes: int, **options: Any) -> Protocol | UserProtocol:
        """Builds the protocol with this size. Each run of a ring draws its own order."""
        if self.depends_on_order and "order" not in options and not self.has_fixed_order:
            options["shuffle"] = True
        if nodes != self.protocol.nodes:
            options["nodes"] = nodes
        return self.protocol.replace(**options) if options else self.protocol

    @functools.cached_property
    def network(self) -> Network:
        """The network settings for all runs of this protocol."""
        return Network(one_way_delay_ms=DELAY_MS, fifo=self.about["needs_fifo"] or None)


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
