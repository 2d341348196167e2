"""electionlab: a laboratory for leader election in distributed systems.

>>> import electionlab as el
>>> cluster = el.Cluster(el.Raft(nodes=5), seed=7)
>>> leader = cluster.run_until_leader(agreed=True)
>>> event = cluster.crash(leader.node)
>>> cluster.run_until_leader().epoch
2

Script
    `Cluster` drives a run of a protocol such as `Raft`, `Trace` is its record, and `check` tries
    every order of events. Submodules: `actions` (faults to schedule), `delays` (distributions),
    `protocols` (the catalog), `checker`.
Teach
    `playground` opens a cluster to click on. Submodules: `classroom`, `exercises`, `museum`.
Sweep
    `sweep` measures many elections, and `compare` measures all protocols under the same faults.
    Submodules: `sweeps`, `experiments`, `studies`, `plot`.
For engineers
    `test_raft` tries to break your own Raft. The submodule `client` elects a leader among the
    copies of your service, through etcd or ZooKeeper.
Shared
    `types` has what methods return or raise. After Ctrl-C, `partial_result` has what was finished.

A module is imported when one of its names is first used.
"""

import importlib.util

import lazy_loader

from electionlab._util.attributes import public_module

__getattr__, __dir__, _names = lazy_loader.attach_stub(__name__, __file__)

# Leave the submodules out of `__all__`. Otherwise `from electionlab import *` would import `plot`,
# and wait for Matplotlib to load.
__all__ = [name for name in _names if not importlib.util.find_spec(f"{__name__}.{name}")]

public_module(__name__, read_parquet="sweeps.Sweep.read_parquet")
