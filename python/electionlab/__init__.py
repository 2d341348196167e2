"""electionlab: a laboratory for leader election in distributed systems.

>>> import electionlab as el
>>> cluster = el.Cluster(el.Raft(nodes=5), seed=7)
>>> leader = cluster.run_until_leader()
>>> event = cluster.crash(leader.node)
>>> cluster.run_until_leader().epoch
2

The package itself exports the protocols, `Cluster` and its settings, and the functions `sweep`,
`check`, `compare`, `audit`, `advise`, `conform` and `test_raft`. All other names are in submodules:

- `actions`: faults and other actions to schedule; `delays`: distributions of delays
- `scenarios`: runs that are described as text
- `protocols`: the catalog; `types`: what methods return or raise
- `sweeps`, `experiments`, `checker`, `studies`: the settings and results of measurements and checks
- `plot`: figures
- `client`: a leader among the copies of your service, through etcd or ZooKeeper
- `classroom`, `exercises`, `museum`: material for teaching

A module is imported when one of its names is first used.
"""

import importlib.util

import lazy_loader

from electionlab._util.attributes import suggest_names

__getattr__, __dir__, _names = lazy_loader.attach_stub(__name__, __file__)

# Leave the submodules out of `__all__`. Otherwise `from electionlab import *` would import `plot`,
# which fails if the optional Matplotlib is not installed.
__all__ = [name for name in _names if not importlib.util.find_spec(f"{__name__}.{name}")]

suggest_names(__name__)
