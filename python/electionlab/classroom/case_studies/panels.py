"""The kinds of panel that make up the figure of a case study."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence


@dataclasses.dataclass(frozen=True, kw_only=True)
class Timeline:
    """A panel that shows the nodes' roles over time, and optionally their messages.

    Attributes:
        title: The panel's title, which states its finding.
        cluster: The label of the run to draw, a key of `CaseResult.clusters`.
        start_ms: The start of the period shown.
        end_ms: The end of the period shown, or None for the end of the run.
        messages: Whether to draw the messages too, as a space-time diagram.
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
    """A panel with a bar chart.

    Attributes:
        title: The panel's title, which states its finding.
        quantity: What the numbers are, with the unit.
        values: The lengths of the bars, by series and label. All must have the same unit.
    """

    title: str
    quantity: str
    values: Mapping[str, Mapping[str, float]]


@dataclasses.dataclass(frozen=True, kw_only=True)
class Shares:
    """A plot panel that shows the cumulative distribution of a duration over many runs.

    Attributes:
        title: The panel's title, which states its finding.
        quantity: What the times are.
        values: Milliseconds of every run, by series.
    """

    title: str
    quantity: str
    values: Mapping[str, Sequence[float]]


@dataclasses.dataclass(frozen=True, kw_only=True)
class Holders:
    """A panel that shows which node holds each resource over time.

    Attributes:
        title: The panel's title, which states its finding.
        lanes: The holders of each resource as (from ms, to ms, name), with "" for nobody.
    """

    title: str
    lanes: Mapping[str, Sequence[tuple[float, float, str]]]


Panel = Timeline | Bars | Shares | Holders
