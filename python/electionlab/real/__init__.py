"""Runs real etcd, ZooKeeper and hashicorp/raft servers, and compares them with the simulation.

Importing this package starts nothing. The server programs are located only when you create a
cluster.
"""

import lazy_loader

from electionlab._util.attributes import suggest_names

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
suggest_names(__name__)
