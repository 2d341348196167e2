"""electionlab: a laboratory for leader election in distributed systems.

>>> import electionlab as el
>>> cluster = el.Cluster(el.Raft(nodes=5), seed=7)
>>> leader = cluster.run_until_leader()
>>> event = cluster.crash(leader.node)
>>> cluster.run_until_leader().epoch
2

The package itself exports the protocols, `Cluster` and its settings, and the functions `sweep`,
`check`, `compare`, `audit`, `advise` and `conform`. All other names are in submodules:

- `actions`: faults and other actions to schedule; `delays`: distributions of delays
- `protocols`: the catalog; `types`: what methods return or raise
- `sweeps`, `experiments`, `checker`, `studies`: the settings and results of measurements and checks
- `plot`: figures; `real`: real servers
- `classroom`, `exercises`, `museum`: material for teaching

A module is imported when one of its names is first used.
"""

import importlib.util
from typing import Any

import lazy_loader

_load, __dir__, _names = lazy_loader.attach_stub(__name__, __file__)

# Leave the submodules out of `__all__`. Otherwise `from electionlab import *` would import `plot`,
# which fails if the optional Matplotlib is not installed.
__all__ = [name for name in _names if not importlib.util.find_spec(f"{__name__}.{name}")]

# If a user asks for an unknown name, the error suggests a similar name from these submodules. The
# other submodules are not searched, because they are slow to import.
_SEARCHED = ("actions", "delays", "protocols", "sweeps", "checker", "studies", "classroom")


def __getattr__(name: str) -> Any:
    """Imports a public name on first use.

    For an unknown name, the AttributeError suggests the most similar public name.
    """
    if name in _names:
        return _load(name)
    message = f"module {__name__!r} has no attribute {name!r}"
    if not name.startswith("_"):
        from electionlab._core import closest

        paths = {each: f"{home}.{each}" for home in _SEARCHED for each in _load(home).__all__}
        paths |= {each: each for each in _names}
        if near := name if name in paths else closest(name, list(paths)):
            message += f"; did you mean {paths[near]!r}?"
    raise AttributeError(message)
