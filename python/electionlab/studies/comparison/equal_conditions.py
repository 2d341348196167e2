"""Puts the protocols of a comparison on equal terms, and finds the differences that remain."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from electionlab._util.text import listed, significant
from electionlab._util.validation import no_such, real_number, whole_number
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import PROTOCOLS, Protocol, own_policy
from electionlab.protocols.declared_timeout import timeout_of
from electionlab.protocols.presets import Preset, presets
from electionlab.studies.comparison.settings import (
    NODES,
    TIMEOUT_MS,
    Subject,
    about_of,
    comparable,
    original_of,
    own_times,
    times_for,
)

#: The six families, which are compared by default. ZooKeeper has both Zab and the clients' recipe.
MAIN_PROTOCOLS = ("bully", "ring", "raft", "multi_paxos", "zab", "zk_recipe", "lease")

_MAX_LABEL_LENGTH = 48
# A range of timeouts that is counted in ticks, such as etcd's, ends one tick early.
_RANGE_TOLERANCE = 0.06


def read_subjects(protocols: Any, nodes: int | None, timeout_ms: float | None) -> list[Subject]:
    """Validates the arguments of `compare`, and gives each protocol its size and its times."""
    given = _protocol_list(protocols)
    size = _common_size(given, nodes)
    built = [_build(each, size) for each in given]
    common_ms = _common_timeout_ms([protocol for _, protocol in built], timeout_ms)
    subjects: list[Subject] = []
    for position, (name, original) in enumerate(built):
        if (name, original) in built[:position]:
            raise ValueError(f"protocols={name or original!r}: must be given once")
        protocol = original
        if nodes is not None and protocol.nodes != size:
            protocol = protocol.replace(nodes=size)
        if timeout_ms is not None and _has_own_times(protocol):
            protocol = _with_timeout(protocol, common_ms)
        label = name or repr(protocol)
        if len(label) > _MAX_LABEL_LENGTH or label in (each.label for each in subjects):
            label = f"{protocol.name} #{position + 1}"
        if not _has_own_times(protocol):
            protocol = _with_timeout(protocol, common_ms)
        fails_over = about_of(protocol)["fails_over"]
        scale_ms = _scale_ms(protocol, timeout_ms) if fails_over else common_ms
        if isinstance(protocol, Protocol):
            protocol = protocol.numbered()  # the order of the labels becomes a ring's `order`
        subjects.append(Subject(label, protocol, scale_ms, is_resizable=bool(name)))
    return subjects


def _protocol_list(protocols: Any) -> list[Any]:
    """Returns the argument as a list, with the names of all protocols in place of "all"."""
    if protocols is None:
        return list(MAIN_PROTOCOLS)
    is_list = isinstance(protocols, Iterable) and not isinstance(protocols, str)
    given = list(protocols) if is_list else [protocols]
    if not given:
        raise _not_protocols(protocols)
    return [one for each in given for one in (PROTOCOLS if _is_all(each) else [each])]


def _common_size(given: list[Any], nodes: int | None) -> int:
    """Returns ``nodes``, or else the size of the first protocol that has one."""
    if nodes is not None:
        return whole_number("nodes", nodes, 3, 64)
    sized = [each for each in given if isinstance(each, (Protocol, UserProtocol))]
    sizes = [whole_number("nodes", each.nodes, 3, 64) for each in sized]
    return sizes[0] if sizes else NODES


def _common_timeout_ms(protocols: list[Protocol | UserProtocol], timeout_ms: float | None) -> float:
    """Returns ``timeout_ms``, or else the timeout of the first protocol with times of its own."""
    if timeout_ms is not None:
        return real_number("timeout_ms", timeout_ms, above=0)
    return next((_scale_ms(each, None) for each in protocols if _has_own_times(each)), TIMEOUT_MS)


def _is_all(given: Any) -> bool:
    return isinstance(given, str) and given == "all"


def _not_protocols(given: Any) -> ValueError:
    return ValueError(
        f"protocols={given!r}: must be a list of names, classes, presets, or protocols such as "
        "electionlab.Raft(nodes=5)"
    )


def _build(given: Any, nodes: int) -> tuple[str, Protocol | UserProtocol]:
    """Returns a protocol, with its name if that says everything about it."""
    if isinstance(given, str):
        known: dict[str, Any] = {**presets, **PROTOCOLS}
        if given not in known:
            raise no_such("protocol", given, [*known, "all"])
        given = known[given]
    if isinstance(given, Preset):
        return next((name for name in presets if presets[name] is given), ""), given.make(nodes)
    if isinstance(given, type) and issubclass(given, (Protocol, UserProtocol)):
        return given.name if issubclass(given, Protocol) else "", given(nodes)
    if not isinstance(given, (Protocol, UserProtocol)):
        raise _not_protocols(given)
    return "", given


def _has_own_times(protocol: Protocol | UserProtocol) -> bool:
    return about_of(protocol)["fails_over"] and bool(
        isinstance(protocol, UserProtocol) or own_times(protocol) or own_policy(protocol)
    )


def _scale_ms(protocol: Protocol | UserProtocol, timeout_ms: float | None) -> float:
    """Returns a protocol's timeout, or the caller's ``timeout_ms`` if it declares none."""
    shortest_ms, longest_ms = timeout_of(protocol)
    if scale_ms := shortest_ms or longest_ms or timeout_ms:
        return float(scale_ms)
    raise ValueError(
        f"timeout_ms=None: must be the time after which {protocol!r} suspects a silent leader, "
        "because it declares no time_scale_ms; pass timeout_ms (--timeout), or declare that"
    )


def _with_timeout(protocol: Protocol | UserProtocol, timeout_ms: float) -> Protocol | UserProtocol:
    if isinstance(protocol, UserProtocol):
        return protocol
    try:
        return protocol.replace(**times_for(protocol, timeout_ms))
    except ValueError as error:
        raise ValueError(
            f"timeout_ms={significant(timeout_ms)}: must suit {protocol!r}, but {error}"
        ) from None


def differences(subjects: Sequence[Subject]) -> dict[str, str]:
    """Returns a text for each respect in which the protocols are not on equal terms."""
    found = {}
    timed = {each.label: each.protocol for each in subjects if each.about["fails_over"]}
    timeouts = {label: timeout_of(protocol) for label, protocol in timed.items()}
    ends = [timeout.shortest_ms for timeout in timeouts.values()]
    remedy = "Pass timeout_ms (--timeout) to give all the same."
    if None in ends:
        ends = [timeout.longest_ms for timeout in timeouts.values()]
        remedy = (
            "compare cannot rescale Python code or a distribution, and knows the timeout of a "
            "UserProtocol only from its time_scale_ms."
        )
    beats = {label: protocol.facts["heartbeat_interval_ms"] for label, protocol in timed.items()}
    if _differ(ends):
        found["timeouts"] = (
            f"The timeouts differ, in ms: {by_value(timeouts)}. The timeout decides most of the "
            f"failover time. {remedy}"
        )
    elif _differ(list(beats.values())) and any(
        _differ([beats[each.label], _usual_facts(each)["heartbeat_interval_ms"]])
        for each in subjects
        if each.label in timed
    ):
        shown = {label: significant(ms, 5) if ms else "unknown" for label, ms in beats.items()}
        found["heartbeats"] = f"The heartbeat intervals differ, in ms: {by_value(shown)}."
    longest = {label: timeout.longest_ms for label, timeout in timeouts.items()}
    if (
        "timeouts" not in found
        and _differ(list(longest.values()), _RANGE_TOLERANCE)
        and any(
            _differ([longest[each.label], _usual_facts(each)["time_scale_ms"]], _RANGE_TOLERANCE)
            for each in subjects
            if each.label in timed
        )
    ):
        found["timeout ranges"] = (
            f"The timeouts have different upper ends, in ms: {by_value(timeouts)}. timeout_ms "
            "keeps the proportions of a range, so set the ranges in the protocols' options."
        )
    sizes = {each.label: each.protocol.nodes for each in subjects}
    if _differ(list(sizes.values())):
        found["cluster sizes"] = (
            f"The cluster sizes differ: {by_value(sizes)}. Pass nodes to give all the same."
        )
    rings = [each for each in subjects if each.depends_on_order]
    fixed = [each.label for each in rings if each.has_fixed_order]
    if 0 < len(fixed) < len(rings):
        found["ring orders"] = (
            f"The order of the ring is fixed for {listed(fixed)}, but random for the others."
        )
    return found


def _usual_facts(subject: Subject) -> Mapping[str, Any]:
    """Returns the times that belong to the protocol at this timeout, such as Raft's range."""
    if not (original := original_of(subject.protocol)):
        return {
            "heartbeat_interval_ms": subject.timeout_ms / 3,
            "time_scale_ms": subject.timeout_ms,
        }
    return comparable(original, timeout_ms=subject.timeout_ms).facts


def _differ(values: Sequence[float | None], tolerance: float = 0.01) -> bool:
    """Whether the values differ by more than rounding. An unknown value differs from all others."""
    return any(
        not math.isclose(values[0] or math.nan, other or math.nan, rel_tol=tolerance)
        for other in values[1:]
    )


def by_value(values: Mapping[str, object]) -> str:
    """Returns a text such as "5 for raft and bully; 3 for ring", or "5" if all have that."""
    labels: dict[str, list[str]] = {}
    for label, value in values.items():
        labels.setdefault(str(value), []).append(label)
    if len(labels) == 1:
        return next(iter(labels))
    return "; ".join(f"{value} for {listed(names)}" for value, names in labels.items())
