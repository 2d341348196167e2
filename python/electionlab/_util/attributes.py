"""Errors for unknown attributes of objects and modules, which suggest the name that was meant.

The hooks are installed at run time, so type checkers do not see them and still find misspellings.
"""

from __future__ import annotations

import importlib
import importlib.util
import sys
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

# Each key lists words that a user may try, and its value lists our names for them. A name is
# suggested only where it exists. Case and underscores do not matter in the keys.
_SYNONYMS = {
    "kill kill_node fail crash_leader kill_leader": "crash",
    "stop stop_node stop_leader shutdown terminate": "crash resign",
    "step_down abdicate release cancel": "resign",
    "campaign trigger_election force_election hold_election suspect time_out": "start_election",
    "recover revive reboot bring_up": "restart",
    "freeze suspend": "pause",
    "unfreeze unpause": "resume",
    "split split_network netsplit": "partition",
    "disconnect": "isolate cut",
    "reconnect connect repair unpartition rejoin": "heal",
    "advance sleep wait simulate": "run_for",
    "elect elect_leader election run_election": "run_until_leader start_election",
    "wait_for_leader await_leader": "run_until_leader",
    "get_leader current_leader master primary coordinator winner": "leader",
    "time clock now_ms elapsed timestamp": "now at_ms end_ms elapsed_ms",
    "events steps": "event_count trace",
    "history": "trace",
    "stats statistics": "metrics",
    "servers peers replicas size": "nodes",
    "id node_id name label": "node",
    "state status is_leader is_alive alive": "role",
    "type": "kind",
    "src source": "sender peer",
    "copy clone snapshot": "fork",
    "back rewind reset": "undo seek",
    "schedule": "at",
    "submit append write put": "propose command",
    "transfer transfer_leader move_leader hand_over": "TransferLeadership",
    "add_node add_server join": "add_member",
    "to_pandas to_dataframe to_df df dataframe frame table summary results": "to_frame",
    "to_json to_jsonl dump export": "save",
    "save": "to_parquet",
    "load": "read_parquet",
    "to_gif gif": "animate",
    "plot_timeline timeline": "plot_roles plot",
    "show draw visualize visualise": "plot",
    "hist histogram plot_hist": "plot_histogram",
    "plot_cdf": "plot_ecdf",
    "mean median percentile quantile": "estimate estimates",
    "ok passed failed success safe valid holds": "proved violated",
    "trace violation": "counterexample",
    "zookeeper zk": "Zab ZkRecipe ZkLock",
    "etcd": "EtcdRecipe presets",
    "kubernetes k8s": "KubernetesLease",
    "lcr": "ChangRoberts",
    "hs": "HirschbergSinclair",
    "vr vsr viewstamped_replication": "Viewstamped",
    "gossip": "Swim",
    "simulation simulator sim": "Cluster",
    "model_check verify": "check",
    "gaussian gauss": "normal",
    "crash failover": "leader_crash",
}

# The namespaces in which the name of a module's missing attribute is looked for. The others are
# slow to import.
_NAMESPACES = (
    "types", "classroom", "studies", "checker", "sweeps", "experiments", "protocols", "delays",
    "actions",
)  # fmt: skip

# An error lists the valid names only if there are at most this many.
_MAX_LISTED = 40


def _normalise_name(name: str) -> str:
    return name.replace("_", "").lower()


def no_attribute(
    owner: str, name: str, own: Iterable[str], elsewhere: Mapping[str, str] | None = None
) -> AttributeError:
    """Builds the error for an unknown attribute, with the names that may have been meant.

    Args:
        owner: What lacks the attribute, such as "Cluster".
        name: The attribute.
        own: The attributes that exist. Private ones are ignored.
        elsewhere: Names that exist on related objects, each with the way to write it from here,
            such as ``{"save": "trace.save"}``.
    """
    message = f"{owner} has no attribute {name!r}"
    if name.startswith("_"):
        return AttributeError(message)
    names = [each for each in dict.fromkeys(own) if not each.startswith("_")]
    paths = {**(elsewhere or {}), **{each: each for each in names}}
    if "to_frame" in paths:
        paths.setdefault("to_csv", f"{paths['to_frame']}().to_csv")
    if found := _suggestions(name if name.isprintable() else "", names, paths):
        message += f"; did you mean {' or '.join(repr(paths[each]) for each in found)}?"
        if paths[found[0]].removeprefix("electionlab.") == f"actions.{found[0]}":
            message += f" That only describes the action, and cluster.{found[0]} performs it."
    elif len(names) <= _MAX_LISTED:
        message += f"; it has {', '.join(names)}"
    # With ``name`` but no ``obj``, Python does not add a suggestion of its own.
    return AttributeError(message, name=name)


def _suggestions(text: str, own: list[str], known: Collection[str]) -> list[str]:
    """Returns the known names that ``text`` may mean. The object's own names are preferred."""
    from electionlab._core import closest

    if text in known:
        return [text]
    if respelt := [each for each in known if _normalise_name(each) == _normalise_name(text)]:
        return respelt[-1:]
    for names in (own, known):
        if synonyms := [each for each in _synonyms(text) if each in names]:
            return synonyms
    # There are so many names elsewhere that some are similar by chance, so ask for more there.
    alike = [each for each in known if each[:2].lower() == text[:2].lower()]
    similar = closest(text, own) or closest(text, alike)
    return [similar] if similar else []


def _synonyms(word: str) -> list[str]:
    """Returns our names for a word that a user has tried."""
    return [
        each
        for theirs, ours in _SYNONYMS.items()
        if _normalise_name(word) in _normalise_name(theirs).split()
        for each in ours.split()
    ]


def suggest_attributes(cls: type) -> None:
    """Makes an unknown attribute of the class's objects suggest the right one.

    If the class has a method ``_attribute_hints``, it supplies that argument of `no_attribute`.
    """

    def __getattr__(self: object, name: str) -> Any:
        if name.startswith("_") or hasattr(type(self), name):
            # Python also calls this hook if a property has raised an AttributeError. Repeating the
            # lookup raises the original error.
            return object.__getattribute__(self, name)
        # `hasattr` also ends up here, and never reads the suggestion.
        raise AttributeError(_LazyMessage(lambda: message(self, name)), name=name)

    def message(self: object, name: str) -> str:
        elsewhere = getattr(type(self), "_attribute_hints", lambda _: None)(self)
        return str(no_attribute(type(self).__name__, name, dir(self), elsewhere))

    cls.__getattr__ = __getattr__  # type: ignore[attr-defined]


def refuse_calls(cls: type, attribute: str) -> None:
    """Explains the mistake of calling the property ``attribute``, whose value is a ``cls``."""

    def __call__(*_: Any, **__: Any) -> None:
        raise TypeError(f"{attribute} is a property, so write it without parentheses")

    cls.__call__ = __call__  # type: ignore[method-assign]


def _is_submodule(module: str, name: str) -> bool:
    is_package = hasattr(sys.modules[module], "__path__")
    return is_package and name.isidentifier() and bool(importlib.util.find_spec(f"{module}.{name}"))


class _LazyMessage:
    """An error's message that is written only if somebody reads it."""

    def __init__(self, write: Callable[[], str]) -> None:
        self._write_message = write

    def __str__(self) -> str:
        return self._write_message()

    def __repr__(self) -> str:
        return repr(str(self))

    def __reduce__(self) -> tuple[Any, ...]:
        return str, (str(self),)


def public_paths() -> dict[str, str]:
    """Returns the path of each public name below the package, such as "checker.Bounds"."""
    paths = {
        each: f"{home}.{each}"
        for home in _NAMESPACES
        for each in importlib.import_module(f"electionlab.{home}").__all__
    }
    return paths | {each: each for each in dir(sys.modules["electionlab"])}


def public_module(module: str, **elsewhere: str) -> None:
    """Makes a module list only its public names, and suggest one for an unknown attribute.

    The public names are those in ``__all__``, unless the module has a ``__dir__`` of its own.

    Args:
        module: The module's name.
        elsewhere: Further names that a user may try, each with what to write instead.
    """
    this = sys.modules[module]
    # A module that imports its names on first use has a hook already.
    load = vars(this).get("__getattr__")
    vars(this).setdefault("__dir__", lambda: this.__all__)
    lazy_names = frozenset(dir(this))

    def __getattr__(name: str) -> Any:
        if load is not None and name in lazy_names:
            return load(name)
        # ``from package import module`` asks for the attribute before it imports the module.
        if name.startswith("_") or _is_submodule(module, name):
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        # The suggestion imports much of the package. pickle asks every module for a name while it
        # iterates over sys.modules, and would skip some if that changed meanwhile.
        raise AttributeError(_LazyMessage(lambda: message(name)), name=name)

    def message(name: str) -> str:
        start = "" if module == "electionlab" else "electionlab."
        paths = {each: start + path for each, path in public_paths().items()}
        return str(no_attribute(f"module {module!r}", name, dir(this), paths | elsewhere))

    vars(this)["__getattr__"] = __getattr__
