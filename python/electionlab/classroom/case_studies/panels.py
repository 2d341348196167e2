"""What the picture of a case is made of: panels as values, top to bottom."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence


@dataclasses.dataclass(frozen=True, kw_only=True)
class Timeline:
    """A panel of a picture: roles over time, or the messages as well.

    Attributes:
        title: The message of the panel.
        cluster: Label of the cluster.
        start_ms: From when.
        end_ms: Until when; None: to the end.
        messages: Draw the messages too (a space-time diagram).
        kinds: The kinds of messages to show. By default, all of them.
    """

    title: str
    cluster: str
    start_ms: float = 0.0
    end_ms: float | None = None
    messages: bool = False
    kinds: Sequence[str] | None = None


@dataclasses.dataclass(frozen=True, kw_only=True)
class Bars:
    """A panel of a picture: numbers side by side.

    Attributes:
        title: The message of the panel.
        quantity: What the numbers are, with the unit.
        values: For each series its numbers, by what stands below them.
        log: Whether the axis is logarithmic.
    """

    title: str
    quantity: str
    values: Mapping[str, Mapping[str, float]]
    log: bool = False


@dataclasses.dataclass(frozen=True, kw_only=True)
class Shares:
    """A panel of a picture: the share of the runs in which a time was at most x.

    Attributes:
        title: The message of the panel.
        quantity: What the times are.
        values: Milliseconds of every run, by series.
    """

    title: str
    quantity: str
    values: Mapping[str, Sequence[float]]


@dataclasses.dataclass(frozen=True, kw_only=True)
class Holders:
    """A panel of a picture: who holds what over time.

    Attributes:
        title: The message of the panel.
        quantity: What is held.
        lanes: For each thing its holders, (from ms, to ms, who); an empty text: nobody.
    """

    title: str
    quantity: str
    lanes: Mapping[str, Sequence[tuple[float, float, str]]]


Panel = Timeline | Bars | Shares | Holders
