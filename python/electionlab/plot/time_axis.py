"""A time axis that makes room for elections, which are short, and for steps, which take no time."""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.ticker import FixedLocator, MaxNLocator

from electionlab.plot import style
from electionlab.plot.label_placement import width_of
from electionlab.traces.steps import Steps

# As fractions of the axis: the width that a step and an arrow of an election get if there is
# room, and the most that all steps and elections together may take.
_STEP, _ARROW, _MOST = 0.07, 0.2, 0.74
# If arrows are at least this wide, an even axis is worth more than wider arrows.
_READABLE = 0.04
# The least width of the wait between two stretched periods, which would merge in a long run.
_GAP = 0.025
_STEPS_COLOUR = "#F3F1F8"


class _Ticks(FixedLocator):
    """Chosen ticks and their texts. A user who zooms in between them gets round numbers."""

    def __init__(self, times: list[float], texts: list[str]) -> None:
        super().__init__(times)
        self._texts = dict(zip(times, texts, strict=True))

    def __call__(self) -> Any:
        assert self.axis is not None
        start, end = self.axis.get_view_interval()
        if sum(start <= at <= end for at in self._texts) >= 2:
            return super().__call__()
        return MaxNLocator(5).tick_values(start, end)

    def text(self, at_ms: float, _position: float) -> str:
        return self._texts.get(at_ms) or f"{at_ms:,.10g}"


class TimeAxis:
    """Maps the times of a `SpreadTrace` to places, from 0 at the left end to 1 at the right end.

    Args:
        start_ms: The left end.
        end_ms: The right end.
        steps: The steps by hand.
        elections: The periods to stretch, as (start, end) in ms. They must not overlap.
        flight_ms: How long a typical message of these periods takes.

    Attributes:
        factor: By how much the elections are stretched. It is 1 if they need no stretching.
        times: The ends of the axis, and the times between them at which its scale changes.
    """

    def __init__(
        self,
        start_ms: float,
        end_ms: float,
        steps: Sequence[Steps],
        elections: Sequence[tuple[float, float]] = (),
        flight_ms: float = math.inf,
    ) -> None:
        self.steps = [s for s in steps if s.start_ms < end_ms and s.end_ms > start_ms]
        instants = [(s.start_ms, s.end_ms) for s in self.steps]
        edges = [start_ms, end_ms, *itertools.chain(*instants, *elections)]
        self.times = np.unique(np.clip(edges, start_ms, end_ms))
        widths = np.diff(self.times)
        by_hand = self._is_within(instants)
        busy = self._is_within(elections) & ~by_hand
        self._numbers = [(at, str(n)) for s in self.steps for at, n in s.numbers]
        self.takes_time = not (by_hand.all() and self._numbers)
        busy_ms, quiet_ms = widths[busy].sum(), widths[~busy & ~by_hand].sum()
        for_steps = _STEP * sum(max(len(s.numbers), 1) + 1 for s in self.steps)
        for_busy = _ARROW * busy_ms / flight_ms
        # The steps are what the user wants to see, so elections give way to them.
        for_steps = min(for_steps, _MOST * for_steps / (for_steps + for_busy / 6 or 1))
        for_busy = min(for_busy, _MOST - for_steps)
        self.factor = 1
        if busy_ms and flight_ms * (1 - for_steps) < _READABLE * (end_ms - start_ms):
            factor = for_busy / busy_ms * quiet_ms / (1 - for_steps - for_busy)
            self.factor = max(round(float(f"{factor:.2g}")), 1)
        self._is_stretched = busy & (self.factor > 1)
        widths[busy] *= self.factor
        quiet, least = ~busy & ~by_hand, min(_GAP * widths.sum(), widths.mean() / 4)
        widths[quiet] = np.clip(least, widths[quiet], widths[quiet] * self.factor)
        for part, share in ((by_hand, for_steps), (~by_hand, 1 - for_steps)):
            widths[part] *= share / (widths[part].sum() or 1)
        # Arrows and labels may reach beyond the ends.
        far_ms = 1000 * (end_ms - start_ms)
        self._times = np.array([start_ms - far_ms, *self.times, end_ms + far_ms])
        self._places = np.array([-1000, 0, *np.cumsum(widths[:-1]) / widths.sum(), 1, 1001])

    def _is_within(self, periods: Sequence[tuple[float, float]]) -> Any:
        return np.searchsorted(np.ravel(periods), self.times[:-1], side="right") % 2 == 1

    def place(self, at_ms: Any) -> Any:
        """Returns the place of a time, or of each time in an array."""
        return np.interp(at_ms, self._times, self._places)

    def time(self, place: Any) -> Any:
        """Returns the time at a place, or at each place in an array."""
        return np.interp(place, self._places, self._times)

    def between(self, start_ms: float, end_ms: float, share: float) -> float:
        """Returns the time that is drawn at some share of the way from one time to another."""
        return float(self.time((1 - share) * self.place(start_ms) + share * self.place(end_ms)))

    def corners(self, start_ms: float, end_ms: float) -> list[float]:
        """Returns two times, and those between them at which the axis bends a steady slope."""
        return [start_ms, *self.times[(self.times > start_ms) & (self.times < end_ms)], end_ms]

    def set_scale(self, ax: Axes) -> None:
        """Sets the limits and the scale of the x axis."""
        ax.set_xlim(self.times[0], self.times[-1])
        if self.factor > 1 or self.steps:
            ax.set_xscale("function", functions=(self.place, self.time))

    def draw(self, ax: Axes, label: str, faults_ms: Sequence[float]) -> None:
        """Sets the ticks and the label of the x axis, and shades its uneven parts."""
        if not self.takes_time:
            label = f"event (steps by hand take no time; all at {style.digits(self.times[0])} ms)"
        if self.factor > 1:
            label += f"; yellow: time is stretched {self.factor:,}-fold"
        if self.steps and self.takes_time:
            label += "; violet: no time passes"
        ax.set_xlabel(style.wrap_to_axes(ax, label, 15), fontsize=style.FONT_SIZE + 1)
        ax.tick_params(axis="x", labelsize=style.FONT_SIZE)
        if self.factor == 1 and not self.steps:
            return
        if not self.takes_time:
            ax.set_xticks(*self._fitting(ax, self._numbers))
            return
        for at, text in zip(*self._fitting(ax, self._numbers), strict=True):
            look = {"ha": "center", "va": "bottom", "color": style.GREY, "gid": "step-number"}
            place = ax.get_xaxis_transform()
            style.write(ax, at, 0.004, text, transform=place, fontsize=style.FONT_SIZE - 1, **look)
        ticks = []
        for start, end, _ in self.steps:
            ax.axvspan(start, end, color=_STEPS_COLOUR, linewidth=0, zorder=-1, gid="steps")
            ticks += [(at, style.digits(round(start, 4))) for at in (start, end)]
        starts, ends = self.times[:-1][self._is_stretched], self.times[1:][self._is_stretched]
        for start, end in zip(starts, ends, strict=True):
            ax.axvspan(start, end, color=style.HIGHLIGHT, linewidth=0, zorder=-1, gid="zoom")
        first, last = self.times[0], self.times[-1]
        even = [at for at in MaxNLocator(5).tick_values(first, last) if first < at < last]
        ticks += [(at, style.digits(at)) for at in (first, last, *faults_ms, *starts, *ends, *even)]
        locator = _Ticks(*self._fitting(ax, ticks))
        ax.xaxis.set_major_locator(locator)
        ax.xaxis.set_major_formatter(locator.text)

    def _fitting(
        self, ax: Axes, ticks: Sequence[tuple[float, str]]
    ) -> tuple[list[float], list[str]]:
        """Returns the times and texts of the ticks that have room. Earlier ones take precedence."""
        points = ax.bbox.width / ax.figure.dpi * 72
        kept: list[tuple[float, str, float, float]] = []
        for at, text in ticks:
            x, half = self.place(at) * points, len(text) * width_of("0") / 2 + 2.5
            if all(abs(x - other) >= half + its_half for *_, other, its_half in kept):
                kept.append((at, text, x, half))
        kept.sort()
        return [tick[0] for tick in kept], [tick[1] for tick in kept]
