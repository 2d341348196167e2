"""The catalog of protocols, and the types for adding a protocol of your own.

The protocol classes themselves, such as `electionlab.Raft`, are exported by `electionlab` itself.
`PROTOCOLS` lists them by name, `make_protocol` creates one from its name, and `load_protocol` loads
one that was written in C++. The handlers of an `electionlab.UserProtocol` receive a `NodeContext`
and a `Message`. A `Topology` holds the ring or graph on which a protocol runs.
`load_timeout_policy` loads a timeout policy for Raft that was written in C++.
"""

from electionlab._util.attributes import public_module
from electionlab.model.timeout_policy import load_timeout_policy
from electionlab.model.topology import Topology
from electionlab.model.user_protocol import ClusterState, Message, NodeContext
from electionlab.protocols.catalog import (
    PROTOCOLS,
    WITH_WORKLOAD,
    Protocol,
    load_protocol,
    make_protocol,
)
from electionlab.protocols.presets import Preset

__all__ = [
    "PROTOCOLS",
    "WITH_WORKLOAD",
    "ClusterState",
    "Message",
    "NodeContext",
    "Preset",
    "Protocol",
    "Topology",
    "load_protocol",
    "load_timeout_policy",
    "make_protocol",
]


public_module(__name__)
