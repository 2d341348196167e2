"""The catalog of protocols, and the types for adding a protocol of your own.

The protocol classes themselves, such as `electionlab.Raft`, are exported by `electionlab` itself.
`PROTOCOLS` lists them by name, `make_protocol` creates one from its name, and `load_protocol` loads
one that was written in C++. The handlers of an `electionlab.UserProtocol` receive a `NodeContext`
and a `Message`. A `Topology` holds the ring or graph on which a protocol runs.
`load_timeout_policy` loads a timeout policy for Raft that was written in C++.
"""

from typing import TYPE_CHECKING

from electionlab._util.attributes import public_module
from electionlab.model.timeout_policy import load_timeout_policy
from electionlab.model.topology import Topology
from electionlab.model.user_protocol import ClusterState, Message, NodeContext

if TYPE_CHECKING:
    from electionlab.protocols.catalog import (
        PROTOCOLS,
        WITH_WORKLOAD,
        Protocol,
        load_protocol,
        make_protocol,
    )
    from electionlab.protocols.presets import Preset
else:
    import lazy_loader

    # Other packages import these submodules directly. If this file imported them too, two threads
    # could take the import locks in opposite orders (CPython issue 83065).
    __getattr__, _, _ = lazy_loader.attach(
        __name__,
        submod_attrs={
            "catalog": ["PROTOCOLS", "WITH_WORKLOAD", "Protocol", "load_protocol", "make_protocol"],
            "presets": ["Preset"],
        },
    )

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
