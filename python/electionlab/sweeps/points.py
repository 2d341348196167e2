"""Builds the points of a sweep. A point is one combination of the swept parameter values.

Each point describes its whole experiment as plain data, and has an id and a seed. The seed depends
only on the sweep's seed and on that description.
"""

from __future__ import annotations

import dataclasses
import hashlib
import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from electionlab import _core
from electionlab._util.validation import meant
from electionlab.cluster.cluster import Cluster, make_config
from electionlab.delays import Delay
from electionlab.experiments import Experiment, check_parameters
from electionlab.model.network import Link, Machine, Network, plain
from electionlab.model.user_protocol import UserProtocol
from electionlab.model.user_protocol import plain as plain_state
from electionlab.protocols.catalog import OptionsByNode, Protocol, make_protocol, options_by_node
from electionlab.sweeps.samplers import points_of

#: Entries of a cluster's configuration that can be swept as "config.NAME".
CONFIG = ("write_mode", "one_leader_at_a_time")


@dataclasses.dataclass(frozen=True, eq=False)
class Work:
    """Everything needed to run the trials of one parameter combination, in any process."""

    protocol: str | UserProtocol
    nodes: int
    options: dict[str, Any]
    config: dict[str, Any]
    experiment: dict[str, Any]
    #: The user's function that runs each trial, or None if the C++ engine runs the trials. If the
    #: field `driven` holds a protocol, the function is called with a `Cluster` of that protocol.
    #: Otherwise the function is called with a seed.
    function: Callable[..., Any] | None = None
    parameters: dict[str, Any] = dataclasses.field(default_factory=dict)
    driven: Protocol | UserProtocol | None = None
    #: The path of the protocol's shared library, which worker processes must load.
    library: str = ""

    def run(
        self, seed: int, first: int, trials: int, keep_going: Callable[[int], bool] | None = None
    ) -> dict[str, Any]:
        """Runs trials in the engine on the calling thread, and returns an array per measure."""
        config = {**self.config, "seed": seed}
        if "watch" not in self.experiment:
            return _core.run_trials(
                self.protocol, self.nodes, self.options, config, self.experiment,
                first=first, trials=trials, threads=1, progress=keep_going,
            )  # fmt: skip
        table = _core.watch_detector(
            str(self.protocol), self.nodes, self.options, config,
            seed=seed, first=first, trials=trials, **self.experiment["watch"],
        )  # fmt: skip
        unseen = np.isnan(table["detection_ms"]).astype("uint8")
        return {**table, "measured": np.ones_like(unseen), "censored": unseen,
                "violated": np.zeros_like(unseen)}  # fmt: skip

    def cluster(self, seed: int, trial: int = 0) -> Cluster:
        """Builds the cluster that the user's function receives in a trial."""
        assert self.driven is not None
        cluster = Cluster.__new__(Cluster)
        cluster._start(self.driven, {**self.config, "seed": seed, "trial": trial}, False)
        return cluster


@dataclasses.dataclass(frozen=True, eq=False)
class Point:
    """One combination of parameter values in a sweep, with the experiment that it defines.

    Attributes:
        values: The values of the swept parameters, by name.
        id: A hash of the experiment as 32 hex digits. Equal experiments have equal ids.
        seed: The random seed of its trials.
        definition: The whole experiment as plain data: protocol, nodes, options that are not
            defaults, config, experiment.
    """

    values: dict[str, Any]
    id: str
    seed: int
    definition: dict[str, Any]
    work: Work | None = None


def canonical(value: Any) -> Any:
    """Normalises a setting, so that equal values (such as 5.0 and 5) give the same JSON text."""
    if isinstance(value, (str, bool)) or value is None:
        return value
    # Handle the most common case, a dict with string keys, early. This branch exists only for
    # speed.
    if isinstance(value, dict) and all(type(key) is str for key in value):
        return {key: canonical(value[key]) for key in sorted(value)}
    if isinstance(value, float) and value.is_integer() and abs(value) < 2**53:
        return int(value)
    if isinstance(value, (int, float)):
        return value
    if isinstance(value, Mapping):
        return {str(key): canonical(value[key]) for key in sorted(value, key=str)}
    if isinstance(value, (list, tuple)):
        return [canonical(item) for item in value]
    if hasattr(value, "item"):
        # Convert a NumPy scalar to the equivalent Python number.
        return canonical(value.item())
    return canonical(plain_state(value))


def canonical_json(value: Any) -> str:
    """The canonical JSON text of plain data.

    Raises:
        ValueError: A number is not finite.
    """
    return json.dumps(canonical(value), sort_keys=True, separators=(",", ":"), allow_nan=False)


def seed_of(seed: int, definition: str) -> int:
    """Derives the 63-bit seed for one combination of swept values.

    The seed is taken from the SHA-256 hash of ``sweep/<seed>/<definition>``.
    """
    digest = hashlib.sha256(f"sweep/{seed}/{definition}".encode()).digest()
    return int.from_bytes(digest[:8], "big") >> 1


def shown(value: Any) -> Any:
    """Formats a swept value for a table cell, as a number, a boolean or text."""
    if isinstance(value, (bool, str)) or value is None:
        return value
    if hasattr(value, "item") and not isinstance(value, (list, tuple, dict)):
        value = value.item()
    if isinstance(value, (int, float)):
        return value
    pair = isinstance(value, (list, tuple)) and len(value) == 2
    if pair and all(isinstance(v, (int, float)) and not isinstance(v, bool) for v in value):
        return f"{value[0]:g}-{value[1]:g}"
    if isinstance(value, (list, tuple)) and value and isinstance(value[0], Mapping):
        return "; ".join(map(repr, value))
    return repr(value) if not isinstance(value, (list, tuple)) else json.dumps(canonical(value))


@dataclasses.dataclass(frozen=True, eq=False)
class Base:
    """The base settings of a sweep. Each combination of swept values overrides some of them."""

    protocol: Protocol | UserProtocol
    experiment: Experiment
    network: Network
    machine: Machine
    faults: Any
    options: OptionsByNode | None = None

    def __post_init__(self) -> None:
        kinds: dict[str, tuple[Any, str]] = {
            "protocol": ((Protocol, UserProtocol), "a protocol such as electionlab.Raft(nodes=5)"),
            "experiment": (
                Experiment,
                "an experiment such as el.experiments.leader_crash()",
            ),
            "network": (Network, "an electionlab.Network"),
            "machine": (Machine, "an electionlab.Machine"),
        }
        for name, (kind, what) in kinds.items():
            value = getattr(self, name)
            if not isinstance(value, kind):
                raise ValueError(f"{name}={value!r}: must be {what}")


def _renamed(error: ValueError, prefix: str) -> ValueError:
    return ValueError(f"{prefix}{error}")


def _protocol(base: Base, values: Mapping[str, Any], options: dict[str, Any]) -> Any:
    """Builds the protocol for one combination of swept values, such as node count and options."""
    given = values.get("protocol", base.protocol)
    if isinstance(given, str):
        start = base.protocol
        nodes = values.get("nodes", start.nodes_as_given)
        kept = start.options if isinstance(start, Protocol) and start.name == given else {}
        about = make_protocol(given, nodes).about
    elif isinstance(given, Protocol):
        nodes, kept, about = values.get("nodes", given.nodes_as_given), given.options, given.about
    elif isinstance(given, UserProtocol):
        return _user_protocol(given, values, options)
    else:
        raise ValueError(f"protocol={given!r}: must be a protocol, or the name of one")
    known = [option["name"] for option in about["options"]]
    for name in options:
        for prefix, settings in (("network", Network), ("machine", Machine)):
            if name not in known and name in (f.name for f in dataclasses.fields(settings)):
                raise ValueError(f"{name}: belongs to the {prefix}, so write '{prefix}.{name}'")
        if name not in known:
            raise ValueError(
                f"{name}: {meant(name, known, 'must be an option, one of')}; or nodes, protocol, "
                "network.NAME, machine.NAME, experiment.NAME, options.NODE.NAME, faults.NAME and "
                "config.NAME"
            )
    defaults = {o["name"]: o["default"] for o in about["options"]}
    own = {k: v for k, v in kept.items() if v != defaults[k]}
    name = given if isinstance(given, str) else given.engine_name
    return make_protocol(name, nodes, {**own, **options})


def _user_protocol(
    given: UserProtocol, values: Mapping[str, Any], options: dict[str, Any]
) -> UserProtocol:
    """Returns the user's Python protocol, rebuilt with the swept options and cluster size.

    If neither is swept, ``given`` is returned unchanged.
    """
    changes = {**options, **({"nodes": values["nodes"]} if "nodes" in values else {})}
    return given.replace(**changes) if changes else given


def _with_fields(name: str, value: Any, changes: Mapping[str, Any]) -> Any:
    known = [f.name for f in dataclasses.fields(value)]
    for field in changes:
        if field not in known:
            raise ValueError(f"{name}.{field}: {meant(field, known, f'{name} has')}")
    try:
        return dataclasses.replace(value, **changes)
    except ValueError as error:
        raise _renamed(error, f"{name}.") from None


def _node_options(options: OptionsByNode | None, changes: Mapping[str, Any]) -> OptionsByNode:
    """Returns the per-node protocol options, with ``changes`` applied.

    Each key of ``changes`` has the form "NODE.NAME", and comes from a swept parameter named
    "options.NODE.NAME".
    """
    by_node = options_by_node(options)
    for path, value in changes.items():
        node, _, name = path.partition(".")
        if not name:
            raise ValueError(f"options.{path}: must have the form options.NODE.NAME")
        by_node.setdefault(node, {})[name] = value
    return by_node


def _actions(faults: Any, parameters: Mapping[str, Any]) -> list[Any]:
    """Returns the fault actions as a list. If ``faults`` is a function, it is called first."""
    if callable(faults):
        check_parameters("faults", faults, parameters)
        faults = faults(**parameters)
    elif parameters:
        raise ValueError(
            f"faults.{next(iter(parameters))}: needs faults to be a function with that parameter"
        )
    if isinstance(faults, Mapping):
        faults = [faults]
    if isinstance(faults, str) or not isinstance(faults, Iterable):
        raise ValueError(
            f"faults={faults!r}: must be a list of actions, or a function that returns one"
        )
    return list(faults)


_PREFIXES = ("network", "machine", "experiment", "faults", "config", "options")


def _point_work(base: Base, values: Mapping[str, Any]) -> tuple[Work, dict[str, Any]]:
    """Builds the experiment for one combination of swept values, on top of the base settings.

    Returns the arguments for running the experiment, and its description as plain data.
    """
    options: dict[str, Any] = {}
    under: dict[str, dict[str, Any]] = {prefix: {} for prefix in _PREFIXES}
    whole: dict[str, Any] = {}
    for name, value in values.items():
        prefix, dot, rest = name.partition(".")
        if dot and prefix in under and rest:
            under[prefix][rest] = value
        elif name in ("network", "machine", "experiment", "faults", "options"):
            whole[name] = value
        elif name not in ("nodes", "protocol"):
            options[name] = value
    for name in under["config"]:
        if name not in CONFIG:
            raise ValueError(f"config.{name}: {meant(name, CONFIG)}")
    if whole:
        base = dataclasses.replace(base, **whole)
    protocol = _protocol(base, values, options)
    experiment = base.experiment
    if under["experiment"]:
        try:
            experiment = experiment.replaced(**under["experiment"])
        except ValueError as error:
            raise _renamed(error, "experiment.") from None
    config = make_config(
        network=_with_fields("network", base.network, under["network"]),
        machine=_with_fields("machine", base.machine, under["machine"]),
        options=_node_options(base.options, under["options"]),
        initial_leader=experiment.initial_leader(protocol),
        actions=_actions(base.faults, under["faults"]),
        seed=0,
        **under["config"],
    )
    del config["seed"]
    if not isinstance(protocol.nodes_as_given, int):
        config["labels"] = protocol.nodes_as_given
    form = experiment.engine_form(protocol)
    engine = isinstance(protocol, Protocol)
    about = protocol.about["options"] if isinstance(protocol, Protocol) else []
    defaults = {option["name"]: option["default"] for option in about}
    work = Work(
        protocol=protocol.engine_name if isinstance(protocol, Protocol) else protocol,
        nodes=protocol.nodes,
        options=dict(protocol.options) if isinstance(protocol, Protocol) else {},
        config=config,
        experiment=form,
        function=getattr(experiment, "function", None),
        parameters=dict(getattr(experiment, "given", {})) if experiment.in_python else {},
        driven=protocol if experiment.in_python else None,
        library=protocol.library if isinstance(protocol, Protocol) else "",
    )
    definition: dict[str, Any] = {
        "protocol": protocol.name,
        "nodes": protocol.nodes,
        "config": config,
        "experiment": form,
    }
    if engine:
        own = {k: v for k, v in work.options.items() if v != defaults[k]}
        definition["options"] = own
    else:
        cls = type(protocol)
        definition["class"] = f"{cls.__module__}.{cls.__qualname__}"
        derived = ("name", "title", "source", "topology", "_node_table", "_given_graph")
        definition["options"] = plain_state(
            {k: v for k, v in vars(protocol).items() if k not in derived}
        )
        if protocol.topology.edges is not None:
            definition["edges"] = protocol.topology.edges
    return work, dict(canonical(definition))


def make_points(
    base: Base, over: Any, seed: int, *, common_random_numbers: bool
) -> tuple[Point, ...]:
    """Builds and validates a `Point` for each combination of parameter values in ``over``.

    Raises:
        ValueError: A name or value is bad, or two points are the same; the message names it.
    """
    points: list[Point] = []
    numbers: dict[str, int] = {}
    for number, values in enumerate(points_of(over)):
        try:
            work, definition = _point_work(base, values)
            if work.function is None:
                work.run(seed=0, first=0, trials=0)
            else:
                work.cluster(seed=0)
            text = canonical_json(definition)
        except ValueError as error:
            which = ", ".join(f"{k}={v!r}" for k, v in values.items())
            raise ValueError(f"{error} (point {number}: {which or 'nothing swept'})") from None
        digits = hashlib.sha256(text.encode()).hexdigest()[:32]
        if digits in numbers:
            raise ValueError(
                f"over: points {numbers[digits]} and {number} are the same experiment: {values!r}"
            )
        numbers[digits] = number
        own = seed if common_random_numbers else seed_of(seed, text)
        points.append(Point(dict(values), digits, own, definition, work))
    return tuple(points)


def plain_value(value: Any) -> Any:
    """Converts a swept value to plain data that can be written as JSON."""
    if isinstance(value, (Delay, Link, Machine)):
        return canonical(plain(value))
    if isinstance(value, (Protocol, UserProtocol, Experiment)):
        return repr(value)
    try:
        return canonical(value)
    except ValueError:
        return repr(value)


__all__: Sequence[str] = ["Base", "Point", "Work", "canonical_json", "make_points", "shown"]
