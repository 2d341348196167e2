"""Chooses a sweep's parameter combinations as a grid or as zipped lists.

>>> from electionlab.sweeps.samplers import grid, zipped
>>> grid({"nodes": [3, 5], "network.loss_probability": [0, 0.1]})[1]
{'nodes': 3, 'network.loss_probability': 0.1}
>>> zipped({"nodes": [3, 5], "network.loss_probability": [0, 0.1]})[1]
{'nodes': 5, 'network.loss_probability': 0.1}
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterable, Mapping
from typing import Any, get_type_hints

import numpy as np

from electionlab import experiments
from electionlab._util.call_errors import explained
from electionlab._util.type_hints import accepted_types
from electionlab._util.validation import is_real
from electionlab.model.network import Machine, Network
from electionlab.protocols.catalog import PROTOCOLS

EXPERIMENTS: tuple[Any, ...] = (
    experiments.ColdStart, experiments.LeaderCrash, experiments.Partition, experiments.Pause,
    experiments.Schedule, experiments.Watch,
)  # fmt: skip

#: The maximum number of parameter combinations in a sweep. More are probably a mistake.
MAX_POINTS = 1_000_000


class NamedValue(str):
    """The name of a swept value, which tables and legends show in its place.

    Attributes:
        value: The value that the name stands for.
    """

    value: Any


def named(name: str, value: Any) -> NamedValue:
    """Gives a swept value a name."""
    found = NamedValue(name)
    found.value = value
    return found


def _python_number(value: Any) -> Any:
    return value.item() if isinstance(value, np.generic) else value


def _read_value_lists(over: Any) -> dict[str, list[Any]]:
    if not isinstance(over, Mapping):
        raise ValueError(f"over={over!r}: must be a dict of names and lists of values")
    lists: dict[str, list[Any]] = {}
    for name, values in over.items():
        if not isinstance(name, str):
            raise ValueError(f"over={{{name!r}: ...}}: a name must be text")
        if isinstance(values, Mapping):
            if not values or not all(isinstance(key, str) for key in values):
                raise ValueError(
                    f"over={{{name!r}: {values!r}}}: must be a list of values, or a dict that "
                    "names each value with text"
                )
            lists[name] = [named(key, value) for key, value in values.items()]
            continue
        plain_list = isinstance(values, Iterable) and not isinstance(values, (str, bytes))
        if isinstance(values, tuple) and _is_pair(values) and _may_be_range(name):
            raise ValueError(
                f"over={{{name!r}: {values!r}}}: one range, or two values? For the range write "
                f"[{values!r}], for the values {list(values)!r}"
            )
        lists[name] = list(values) if plain_list else []
        if not lists[name]:
            raise ValueError(f"over={{{name!r}: {values!r}}}: must be a list of values, not empty")
    return lists


def _is_pair(values: Any) -> bool:
    return len(values) == 2 and all(map(is_real, values))


def _may_be_range(name: str) -> bool:
    """Whether the parameter ``name`` accepts a (low, high) range as a single value."""
    holder, _, field = name.rpartition(".")
    if not holder or holder.startswith("options."):
        options = (option for cls in PROTOCOLS.values() for option in cls.about["options"])
        ranges = ("range_ms", "timeout_ms", "timeouts_ms")
        return any(o["name"] == field and o["type"] in ranges for o in options)
    kinds = {"network": (Network,), "machine": (Machine,), "experiment": EXPERIMENTS}
    hints = (get_type_hints(kind).get(field) for kind in kinds.get(holder, ()))
    return any(tuple in accepted_types(hint) for hint in hints)


@explained
def grid(over: Mapping[str, Iterable[Any]]) -> list[dict[str, Any]]:
    """Returns every combination of the values. The last parameter changes fastest.

    Args:
        over: A list of values for each parameter name. A dict instead of a list names the values.

    Raises:
        ValueError: An entry is empty or not a list, or there are too many combinations.
    """
    lists = _read_value_lists(over)
    count = math.prod(len(values) for values in lists.values())
    if count > MAX_POINTS:
        raise ValueError(f"over: {count:,} points; must be at most {MAX_POINTS:,}")
    return [dict(zip(lists, each, strict=True)) for each in itertools.product(*lists.values())]


@explained
def zipped(over: Mapping[str, Iterable[Any]]) -> list[dict[str, Any]]:
    """Builds parameter combinations by pairing the lists of values element-wise, like `zip`.

    Args:
        over: A list of values for each parameter name. All lists must have the same length.

    Raises:
        ValueError: An entry is empty or not a list, or the lengths differ.
    """
    lists = _read_value_lists(over)
    if len({len(values) for values in lists.values()}) > 1:
        sizes = ", ".join(f"{name!r} has {len(values)}" for name, values in lists.items())
        raise ValueError(f"over: must have the same number of values for each name; {sizes}")
    return [dict(zip(lists, each, strict=True)) for each in zip(*lists.values(), strict=True)]


def points_of(over: Any) -> list[dict[str, Any]]:
    """Converts a sweep's ``over`` argument to a list of dicts that all have the same keys.

    Raises:
        ValueError: ``over`` is neither a mapping nor a list of dictionaries with the same names.
    """
    if isinstance(over, Mapping):
        over = grid(over) if over else [{}]
    if isinstance(over, (str, bytes)) or not isinstance(over, Iterable):
        raise ValueError(f"over={over!r}: must be a dict of lists, or a list of dicts")
    found = list(over)
    if not found:
        raise ValueError("over=[]: must have at least one point")
    for number, each in enumerate(found):
        if not isinstance(each, Mapping) or not all(isinstance(name, str) for name in each):
            raise ValueError(f"over[{number}]={each!r}: must be a dict of names and values")
        if set(each) != set(found[0]):
            raise ValueError(
                f"over[{number}]={each!r}: must have the same names as the first point: "
                f"{', '.join(found[0]) or 'none'}"
            )
    if len(found) > MAX_POINTS:
        raise ValueError(f"over: {len(found):,} points; must be at most {MAX_POINTS:,}")
    return [{name: _python_number(each[name]) for name in found[0]} for each in found]
