"""The only place where this package refers to the packages above it.

A cluster offers its ring and its debugger, a trace its diagrams, its film and the way back to a
cluster. Each module is imported when it is first needed.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from electionlab import look as look
    from electionlab.cluster import cluster as cluster
    from electionlab.cluster import files as files
    from electionlab.look import debugger as debugger
    from electionlab.look.debugger.widget import Debugger as Debugger

_MODULES = {
    "cluster": "electionlab.cluster.cluster",
    "debugger": "electionlab.look.debugger",
    "files": "electionlab.cluster.files",
    "look": "electionlab.look",
}


def __getattr__(name: str) -> Any:
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return importlib.import_module(_MODULES[name])
