"""Gives each step by hand a moment of its own, so that pictures can show the steps in order.

Steps by hand take no time, but a picture places everything by its time. So it draws a copy of the
trace in which these steps are a nanosecond apart, and its axis makes each such nanosecond wide.
A leadership that takes no time gets such a nanosecond too.
"""

from __future__ import annotations

import bisect
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._core import NEVER_MS
from electionlab._util.timeouts import SKIPS_TIME
from electionlab.model.topology import Topology
from electionlab.traces import timeline
from electionlab.traces.trace import Trace

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster

# More leaderships of 0 ms would leave no room for the rest of the run, so earlier ones get a mark.
_MAX_WIDENED = 4


class Steps(NamedTuple):
    """Steps that all happen at ``start_ms``, and are drawn between it and ``end_ms``.

    ``numbers`` has the moment at which each step is drawn, and its number, as in ``Event.step``.
    It is empty for an instant that is only widened to show a leadership of 0 ms.
    """

    start_ms: float
    end_ms: float
    numbers: list[tuple[float, int]]


class SpreadTrace(Trace):
    """A trace whose columns have the steps by hand 1 ns apart. All other times are unchanged.

    Attributes:
        steps: The steps of each instant at which the run was steered or had a leadership of 0 ms,
            in order.
    """

    def __init__(self, trace: Trace) -> None:
        vars(self).update(vars(trace))
        self._original, self._spread = trace, dict(trace._columns)
        self.steps: list[Steps] = []
        c = trace._columns
        times, end_ns = c["time_ns"].copy(), 0
        for rows in _steered_instants(trace):
            start_ns = max(int(times[rows[0]]), end_ns)
            numbers, places = np.unique(c["step"][rows], return_inverse=True)
            times[rows] = start_ns + 1 + places
            end_ns = start_ns + len(numbers) + 1
            moments = [(ns / 1e6, n) for ns, n in enumerate(numbers.tolist(), start_ns + 1)]
            self.steps.append(Steps(start_ns / 1e6, end_ns / 1e6, moments))
        steered = {steps.start_ms for steps in self.steps}
        for reign in _reigns_without_time(trace):
            if reign.start_ms not in steered:
                start_ns = int(times[reign.start_row])
                later = c["step"] > c["step"][reign.start_row]
                times[later] = np.maximum(times[later], start_ns + 1)
                self.steps.append(Steps(start_ns / 1e6, (start_ns + 1) / 1e6, []))
        if not self.steps:
            return
        self.steps.sort()
        times = np.maximum.accumulate(times)
        # The row of a delivery repeats when its message was sent, so that time has to move too.
        other = c["other_ns"].copy()
        sends, deliveries = (c["kind"] == trace._row_kinds.index(k) for k in ("send", "deliver"))
        sent = dict(zip(c["message"][sends][::-1], times[sends][::-1], strict=True))
        moved = [sent.get(message, -1) for message in c["message"][deliveries]]
        other[deliveries] = np.maximum(other[deliveries], moved)
        self._spread |= {"time_ns": times, "other_ns": other}

    @property
    def _columns(self) -> dict[str, npt.NDArray[Any]]:
        return self._spread

    @property
    def end_ms(self) -> float:
        """The end of the run, after its last step."""
        return self.after_steps(self._original.end_ms)

    @property
    def topology(self) -> Topology:
        """The topology of the original trace."""
        return self._original.topology

    def replay(self) -> Cluster:
        """Replays the original trace."""
        return self._original.replay()

    def steps_at(self, at_ms: float) -> Steps | None:
        """Returns the steps among which a moment lies, or None if time passes there."""
        begun = bisect.bisect_right(self.steps, at_ms, key=lambda steps: steps.start_ms)
        return self.steps[begun - 1] if begun and at_ms <= self.steps[begun - 1].end_ms else None

    def after_steps(self, at_ms: float) -> float:
        """Returns the moment at which all steps of an instant are over."""
        while (steps := self.steps_at(at_ms)) and steps.end_ms > at_ms:
            at_ms = steps.end_ms
        return at_ms

    def _step_at(self, at_ms: float) -> int | None:
        numbers = steps.numbers if (steps := self.steps_at(at_ms)) else []
        taken = bisect.bisect_right(numbers, at_ms, key=lambda step: step[0])
        return numbers[taken - 1][1] if taken else None


def _reigns_without_time(trace: Trace) -> list[timeline.Reign]:
    """Returns the last few reigns that a fault or the end of the run stops as they begin.

    A node that steps down at once is left out, because it would seem to be a second leader. The
    holder of an expired lease does that when it resumes.
    """
    return [
        reign
        for reign in timeline.reigns(trace)
        if reign.ended in (None, "crashed", "paused")
        and reign.start_ms == (reign.end_ms if reign.ended else trace.end_ms)
    ][-_MAX_WIDENED:]


def _steered_instants(trace: Trace) -> list[npt.NDArray[np.int64]]:
    """Returns the rows of each instant whose events only their order tells apart.

    The order matters if a message is delivered, or if time is skipped and a node acts twice. Other
    actions, such as two crashes or the timeouts of two nodes, are meant to be simultaneous, and the
    time after them shows their effects. The rows of an instant begin with its first action.
    """
    c = trace._columns
    # The model checker, whose messages never arrive on their own, times its steps itself.
    if trace.end_ms and ((c["other_ns"] - c["time_ns"]) / 1e6 >= NEVER_MS).any():
        return []
    times, is_action = c["time_ns"], c["kind"] == trace._row_kinds.index("action")
    skips = np.isin(c["detail"], [_core.action_kinds.index(name) for name in SKIPS_TIME])
    # No time follows the last instant, so the messages that an action sends there need room too.
    sends = np.isin(c["step"], c["step"][(c["message"] >= 0) & (times / 1e6 == trace.end_ms)])
    found = []
    for at_ns in np.unique(times[is_action & (skips | sends | (trace.end_ms == 0))]):
        rows = np.flatnonzero(times == at_ns)
        actions = rows[is_action[rows]]
        nodes = [node for node in c["node"][actions].tolist() if node]
        delivers = _core.action_kinds.index("deliver") in c["detail"][actions]
        matters = delivers or len(set(nodes)) < len(nodes) or at_ns / 1e6 == trace.end_ms
        if matters and c["step"][rows[0]] != c["step"][rows[-1]]:
            found.append(rows[rows >= actions[0]])
    return found
