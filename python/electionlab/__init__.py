"""electionlab: a laboratory for leader election in distributed systems.

>>> import electionlab as el
>>> cluster = el.Cluster(el.Raft(nodes=5), seed=7)
>>> leader = cluster.run_until_leader()
>>> event = cluster.crash(leader.node)
>>> cluster.run_until_leader().epoch
2
"""

import functools
import importlib.util
from pathlib import Path
from typing import Any

from electionlab._util.optional import name_missing_extras

name_missing_extras(__name__)


@functools.cache
def _names() -> tuple[dict[str, str], list[str]]:
    """The module that each name comes from, and ``__all__``; both as __init__.pyi says."""
    import ast

    from electionlab.model import protocols

    homes: dict[str, str] = {}
    public: list[str] = []
    for part in ast.parse(Path(__file__).with_suffix(".pyi").read_text(encoding="utf-8")).body:
        if isinstance(part, ast.ImportFrom):
            homes.update((alias.name, str(part.module)) for alias in part.names)
        elif isinstance(part, ast.Assign):
            public = ast.literal_eval(part.value)
    del homes["*"]  # one class for each protocol of the engine
    homes.update(dict.fromkeys(protocols.__all__, protocols.__name__))
    return homes, [*public, *protocols.__all__]


def __getattr__(name: str) -> Any:
    """Loads a room of the package when somebody first asks for one of its names."""
    if name.startswith("__") and name not in ("__all__", "__version__"):
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    if importlib.util.find_spec(f"{__name__}.{name}"):
        return importlib.import_module(f"{__name__}.{name}")
    homes, public = _names()
    if name == "__all__":
        return public
    if name in homes:
        from electionlab._util.call_errors import explain_calls

        room = homes[name].split(".")[:2]
        opened = [other for other, home in homes.items() if home.split(".")[:2] == room]
        for other in opened:  # as `from home import other`
            globals()[other] = getattr(__import__(homes[other], fromlist=[other]), other)
        explain_calls(__name__, set(opened) & set(public))
        return globals()[name]
    from electionlab._core import closest

    near = closest(name, __dir__())
    hint = f"; did you mean {near!r}?" if near else ""
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}{hint}")


def __dir__() -> list[str]:
    homes, public = _names()
    return sorted({*public, *homes})
