"""The words in a sweep's plots: labels of axes, names of points, and the caption."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.text import counted
from electionlab.delays import Delay
from electionlab.model.network import Link, Machine
from electionlab.protocols.catalog import PROTOCOLS, Protocol
from electionlab.sweeps.estimates import Statistic, level_of, split_unit, threshold_of
from electionlab.sweeps.points import plain_value, shown

if TYPE_CHECKING:
    from electionlab.sweeps.result import Sweep

_QUANTITIES = {"elected": "time to elect a leader", "agreed": "time to agreement",
               "no_leader": "time without a leader", "detection": "detection time",
               "committed": "time to commit", "no_commit": "time without commits"}  # fmt: skip
# The parameters that `setup` states if they have only one value.
_IN_SETUP = ("protocol", "nodes", "experiment", "network", "network.one_way_delay_ms",
             "network.loss_probability")  # fmt: skip


def quantity(measure: str) -> tuple[str, str]:
    """Returns a measure in words, and its unit."""
    name, unit = split_unit(measure)
    return _QUANTITIES.get(name, name.replace("_", " ")), unit[1:]


def statistic_of(measure: str, statistic: Statistic) -> tuple[str, str]:
    """Returns a statistic of a measure in words, such as "p99 time to agreement", and its unit."""
    words, unit = quantity(measure)
    if (threshold := threshold_of(statistic)) is not None:
        limit = f" > {threshold:,.10g} {unit}" if threshold or unit else ""
        return f"share of trials with {words}{limit}".rstrip(), ""
    if callable(statistic):
        return f"{getattr(statistic, '__name__', 'statistic').strip('<>')} of {words}", unit
    level = level_of(statistic)
    name = statistic if level is None or statistic == "median" else f"p{100 * level:.10g}"
    return f"{name} {words}" if unit else f"{name} of {words}", unit


def with_unit(words: str, unit: str) -> str:
    """Returns the label of an axis."""
    return f"{words} ({unit})" if unit else words


def parameter(name: str) -> tuple[str, str]:
    """Returns a swept parameter in words, and its unit."""
    if name.startswith("options."):
        node, _, option = name.removeprefix("options.").rpartition(".")
        words, unit = parameter(option)
        return f"node {node}'s {words}", unit
    text, unit = split_unit(name.removeprefix("network.").removeprefix("machine."))
    return text.replace("_", " ").replace(".", " ").replace("one way", "one-way"), unit[1:]


def axis(result: Sweep, name: str) -> str:
    """Returns the axis label for a swept parameter.

    The parameter of a user's function has no unit. But if a time among the settings changes by
    exactly as much as the parameter does, the parameter is in ms, and the label names that setting.
    """
    words, unit = parameter(name)
    first = result.points[0]
    others = [other for other in result.parameters if other != name]
    line = [
        p for p in result.points if all(key(p.values[n]) == key(first.values[n]) for n in others)
    ]
    if unit or len(line) < 2 or any(type(p.values[name]) not in (int, float) for p in line):
        return with_unit(words, unit)
    times = [_time_settings(point.definition) for point in line]
    for place in times[0]:
        offsets = [
            t.get(place, math.nan) - p.values[name] for t, p in zip(times, line, strict=True)
        ]
        if all(abs(offset - offsets[0]) < 1e-6 for offset in offsets):
            setting = parameter(place[0])[0]
            return f"{setting} (ms)" if words in setting else f"{setting}: {words} (ms)"
    return words


def _time_settings(definition: Mapping[str, Any]) -> dict[tuple[str, int], float]:
    """Returns the times among a point's options and network settings, with both ends of ranges."""
    settings = {
        **_default_options(PROTOCOLS.get(definition["protocol"])),
        **definition["options"],
        **definition["config"]["network"],
    }
    return {
        (name, end): time
        for name, value in settings.items()
        for end, time in enumerate(value if isinstance(value, (list, tuple)) else [value])
        if name.endswith("_ms") and isinstance(time, (int, float))
    }


def within_horizon(definition: Mapping[str, Any]) -> str:
    """Describes a point's censored trials, such as "not within 60 s"."""
    experiment = definition["experiment"]
    ms = experiment.get("watch", experiment).get("horizon_ms")
    if ms is None:
        return "unfinished"
    return f"not within {ms / 1000:,.10g} s" if ms % 1000 == 0 else f"not within {ms:,.10g} ms"


def key(value: Any) -> str:
    """Converts a swept value to a dictionary key. Equal values give equal keys."""
    return repr(plain_value(value))


def _default_options(protocol: Protocol | type[Protocol] | None) -> dict[str, Any]:
    options = protocol.about["options"] if protocol is not None else ()
    return {option["name"]: option["default"] for option in options}


def _kind_and_settings(value: Any) -> tuple[str, Mapping[str, Any]]:
    """Splits an object such as a protocol into the name of its kind and its settings."""
    if isinstance(value, Protocol):
        defaults = _default_options(value)
        given = {name: one for name, one in value.options.items() if one != defaults[name]}
        return type(value).__name__, {"nodes": value.nodes, **given}
    if dataclasses.is_dataclass(value) and not isinstance(value, (Delay, type)):
        # A network or a machine has no kind that could name it, so its defaults are stated too.
        kind = str(getattr(value, "kind", "")).replace("_", " ")
        usual = {f.name: f.default if kind else None for f in dataclasses.fields(value) if f.repr}
        return kind, {n: v for n, default in usual.items() if (v := getattr(value, n)) != default}
    # A file holds a network or a machine as a dict, and a distribution as a dict with a kind.
    return "", value if isinstance(value, Mapping) and "kind" not in value else {}


def _format_value(value: Any, name: str = "") -> str:
    """Formats a number, a range or a distribution, such as "exponential (mean 20 ms)"."""
    spec = value.spec if isinstance(value, Delay) else value
    if isinstance(spec, Mapping) and "kind" in spec:
        numbers = {n: v for n, v in spec.items() if isinstance(v, (int, float)) and v}
        given = ", ".join(
            _describe_setting(name, _format_value(number)) for name, number in numbers.items()
        )
        return with_unit(str(spec["kind"]), given)
    if isinstance(value, float):
        return f"{value:.4g}" if value % 1 and abs(value) < 1000 else f"{value:.0f}"
    return str(getattr(value, "__name__", None) or shown(value, name))


def names(values: Sequence[Any], swept: str = "") -> list[str]:
    """Names the values of the parameter ``swept``. An object is named by what sets it apart."""
    parts = [_kind_and_settings(value) for value in values]
    found = []
    for value, (kind, own) in zip(values, parts, strict=True):
        differing = [
            _describe_setting(str(name), _format_value(one, str(name)))
            for name, one in own.items()
            if any(name not in other or key(other[name]) != key(one) for _, other in parts)
        ]
        plain = "default" if isinstance(value, (Link, Machine)) else _format_value(value, swept)
        found.append(", ".join(filter(None, [kind, *differing])) or plain)
    distinct = len(set(found)) == len({key(value) for value in values})
    return found if distinct else [str(shown(value, swept)) for value in values]


def _describe_setting(name: str, value: Any) -> str:
    """Describes one setting, such as "5 nodes" or "one-way delay 20 ms"."""
    words, unit = parameter(name)
    if name in ("protocol", "network", "machine", "experiment"):
        return str(value)
    if str(value) in ("True", "False"):
        return words if str(value) == "True" else f"no {words}"
    if name == "nodes" and str(value).isdigit():
        return f"{value} nodes"
    return f"{words} {value} {unit if str(value)[-1:].isdigit() else ''}".strip()


def _value_names(result: Sweep) -> dict[str, list[str]]:
    """Names each parameter's value at each point."""
    columns = {}
    for name in result.parameters:
        keys = [key(point.values[name]) for point in result.points]
        values = {k: point.values[name] for k, point in zip(keys, result.points, strict=True)}
        named = dict(zip(values, names(list(values.values()), name), strict=True))
        columns[name] = [named[k] for k in keys]
    return columns


def point_names(result: Sweep, without: Collection[str] = ()) -> list[str]:
    """Names each point by the parameters that vary, except for those in ``without``."""
    columns = {
        n: c for n, c in _value_names(result).items() if n not in without and len(set(c)) > 1
    }
    return [
        ", ".join(_describe_setting(name, column[k]) for name, column in columns.items())
        for k in range(len(result.points))
    ]


def legend(result: Sweep) -> tuple[str | None, list[str]]:
    """Returns a legend's title and its name for each point. A lone parameter becomes the title."""
    varying = {
        name: column for name, column in _value_names(result).items() if len(set(column)) > 1
    }
    if len(varying) != 1:
        return None, point_names(result)
    ((name, column),) = varying.items()
    return axis(result, name), column


def protocol_name(name: str) -> str:
    """Returns the name under which Python knows a protocol, such as "MultiPaxos"."""
    return PROTOCOLS[name].__name__ if name in PROTOCOLS else name


def setup(definitions: Sequence[Mapping[str, Any]], experiment: str) -> str:
    """Describes what all points share: protocol, size, experiment, delay and loss."""

    def shared(values: Sequence[Any]) -> Any:
        return values[0] if all(value == values[0] for value in values) else None

    protocol = shared([one["protocol"] for one in definitions])
    nodes = shared([one["nodes"] for one in definitions])
    networks = [one["config"]["network"] for one in definitions]
    loss = shared([network.get("loss_probability") for network in networks])
    parts = [
        protocol and protocol_name(protocol),
        nodes and f"{nodes} nodes",
        experiment.removesuffix("()"),
        shared([delay(network) for network in networks]),
        loss and f"{100 * loss:.4g} % loss",
        any(one.get("links") and "one_way_delay_ms" in one for one in networks)
        and "some links differ",
    ]
    return ", ".join(part for part in parts if part)


def delay(network: Mapping[str, Any]) -> str:
    """Describes the delay of a network, which is given as by `Network.to_config`."""
    if network.get("links") and "one_way_delay_ms" not in network:
        return "delays by link"
    return _describe_setting("one_way_delay_ms", _format_value(network.get("one_way_delay_ms", 0)))


def caption(result: Sweep) -> str:
    """Describes a sweep in one line: its setup, its trials, its seed and its violations."""
    measured = result._flag_counts["measured"]
    least, most = min(measured), max(measured)
    trials = f"{least:,}" if least == most else f"{least:,} to {most:,}"
    if sum(measured) < sum(result.trials):
        trials += " measured"
    trials += " trial" if most == 1 else " trials"
    if len(result.points) > 1:
        trials += " each"
    about = setup([point.definition for point in result.points], result.experiment)
    for name, column in _value_names(result).items():
        if len(set(column)) == 1 and name not in _IN_SETUP:
            about += f", {_describe_setting(name, column[0])}"
    if rotation := result._rotation_text():
        about += f", {rotation}"
    trials += f", seed {result.seed}" + (", interrupted" if result.interrupted else "")
    count = sum(result.violated)
    violated = f"{counted(count, 'trial')} violated an invariant" if count else ""
    return "; ".join(filter(None, (about, trials, violated)))
