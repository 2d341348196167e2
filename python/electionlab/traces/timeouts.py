"""Replays a run to find out when each timeout was set, when it was due, and how it ended.

Nodes are the engine's ids here, and all times are simulated times, not readings of a node's clock.
"""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Collection
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from electionlab._util.labels import Label
from electionlab._util.text import significant
from electionlab._util.timeouts import TIMEOUTS

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster
    from electionlab.traces.trace import Trace

_MAX_EVENTS = 50_000
_SAME_MS = 1e-5


@dataclasses.dataclass
class Timeout:
    """One wait, from the moment at which it is set until it is reset, stopped or over.

    Attributes:
        node: The node that waits.
        name: What runs out, such as "election timer".
        start_ms: When it was set, or the start of the time range if that is later.
        due_ms: When it expires if nothing interferes.
        end_ms: When it ended, or the end of the time range.
        ending: "reset", "stopped", "expired", "running", or "passed" if it ran out without any
            effect, as a leader's successful check of its quorum does.
        reset_by: The row of the message that reset it, or -1.
    """

    node: int
    name: str
    start_ms: float
    due_ms: float
    end_ms: float
    ending: str = "running"
    reset_by: int = -1


class _Key(NamedTuple):
    """Identifies a timeout. ``timer`` is "" for a countdown that is part of a node's state."""

    name: str
    timer: str
    about: Label | None


def timeouts(trace: Trace, nodes: Collection[int], start_ms: float, end_ms: float) -> list[Timeout]:
    """Returns the timeouts of some nodes within a time range, in the order in which they begin.

    Raises:
        ValueError: The protocol has no timeouts, the trace is read-only, or the range is too long.
    """
    cluster, c = trace.replay(), trace._columns
    timers = TIMEOUTS.get(trace._declared("base_name"), trace._timers)
    if not timers:
        raise ValueError(
            f"trace.protocol={trace.protocol!r}: has no timeouts; trace.plot() shows its messages"
        )
    times, end_ms = c["time_ns"] / 1e6, min(end_ms, trace.end_ms)
    first = int(c["step"][times < start_ms].max(initial=0))
    events = collections.defaultdict(list)
    wanted = (c["step"] > first) & (times <= end_ms) & np.isin(c["node"], list(nodes))
    if (count := np.unique(c["step"][wanted]).size) > _MAX_EVENTS:
        raise ValueError(
            f"start_ms={significant(start_ms)}, end_ms={significant(end_ms)}: this range has "
            f"{count:,} events; must have at most {_MAX_EVENTS:,}, so choose a shorter one or "
            "fewer nodes"
        )
    for row in np.flatnonzero(wanted).tolist():
        events[int(c["step"][row]), int(c["node"][row])].append(row)
    found: list[Timeout] = []
    keys: set[_Key] = set()
    running: dict[int, dict[_Key, Timeout]] = {node: {} for node in nodes}
    moments: dict[tuple[int, int], list[int]] = {(first, node): [] for node in nodes}
    for (step, node), rows in (moments | events).items():
        cluster.seek(step)
        now, own = float(times[rows[0]]) if rows else start_ms, running[node]
        due = _deadlines(cluster, trace.labels[node - 1], timers)
        keys.update(due)
        for key, timeout in list(own.items()):
            if ending := _ending(trace, rows, key, timeout, due.get(key)):
                timeout.ending, timeout.end_ms = ending, min(now, timeout.due_ms)
                if ending == "reset" and c["message"][rows[0]] >= 0:
                    timeout.reset_by = rows[0]
                del own[key]
            else:
                timeout.due_ms = due[key]
        for key, due_ms in due.items():
            if key not in own and (key.timer or due_ms > now + _SAME_MS):
                own[key] = Timeout(node, key.name, now, due_ms, end_ms)
                found.append(own[key])
    for timeout in found:
        if timeout.ending == "running" and timeout.due_ms < end_ms:
            timeout.ending, timeout.end_ms = "expired", timeout.due_ms
    # If a protocol shows a timer as a lease, it decides nothing at a node without the lease.
    idle = {_timer_name(key.timer) for key in keys if key.name != _timer_name(key.timer)}
    return [timeout for timeout in found if timeout.name not in idle]


def _timer_name(timer: str) -> str:
    return f"{timer.replace('_', ' ')} timer"


def _deadlines(cluster: Cluster, node: Label, timers: Collection[str]) -> dict[_Key, float]:
    """Returns when a node's timers are due, and the countdowns that its protocol shows."""
    due: dict[_Key, float] = {
        _Key(_timer_name(event.timer), event.timer, event.about): event.at_ms
        for event in cluster.pending
        if event.timer in timers and event.node == node and event.kind == "timer"
    }
    values: list[dict[str, Any]] = cluster._shown(node)["values"]
    for value in values:
        timed = (value.get("items") or [value])[0]
        if "until_ms" in timed:
            name = f"first of the {value['name']}" if "items" in value else value["name"]
            same = (key for key in due if due[key] == timed["until_ms"])
            key = next(same, _Key(name, "", timed.get("node")))
            due.pop(key, None)
            due[key._replace(name=name)] = timed["until_ms"]
    return due


def _ending(
    trace: Trace, rows: list[int], key: _Key, timeout: Timeout, due_ms: float | None
) -> str:
    """Returns how an event ends a timeout, or "" if it goes on. ``due_ms`` is its new deadline."""
    if due_ms == timeout.due_ms and trace._columns["time_ns"][rows[0]] / 1e6 < due_ms:
        return ""
    event = trace[rows[0]]
    if key.timer:
        # A timer that is fired by hand has its row after that of the action.
        for row in map(trace._row, rows[:2]):
            if row.kind in ("timer", "wait") and (row.timer, row.peer) == key[1:]:
                return "passed" if row.kind == "timer" and len(rows) == 1 else "expired"
    elif due_ms is None and event.kind == "timer":
        timeout.due_ms = min(timeout.due_ms, event.time_ms)
        return "expired"
    elif (due_ms or math.inf) - _SAME_MS <= event.time_ms:
        return "expired"
    elif due_ms is not None and (event.kind != "deliver" or key.about not in (None, event.peer)):
        # A countdown is an estimate, which each event corrects if the node's clock drifts.
        return ""
    elif timeout.due_ms < event.time_ms:
        return "expired"
    if due_ms is None:
        return "stopped"
    return "reset" if abs(due_ms - timeout.due_ms) > _SAME_MS else ""
