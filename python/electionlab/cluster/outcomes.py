"""The values that a cluster returns: election outcomes, node states and measures."""

from __future__ import annotations

import dataclasses
import html
from typing import Any

from electionlab._util.call_errors import explained
from electionlab._util.validation import Named, meant


@explained
@dataclasses.dataclass(frozen=True)
class Leader:
    """The outcome of a successful election. It counts as true in an ``if`` statement.

    Attributes:
        node: The leader's node number.
        epoch: Its epoch (its term, in Raft), or 0 if the protocol has no epochs.
        at_ms: When the leader was observed, in ms since the start.
    """

    node: int
    epoch: int
    at_ms: float


@explained
@dataclasses.dataclass(frozen=True)
class NoLeader:
    """The outcome of a failed election. It counts as false in an ``if`` statement.

    Either no leader was elected, or the nodes did not agree on the leader.

    Attributes:
        reason: An explanation.
        at_ms: When the wait ended, in ms since the start.
    """

    reason: str
    at_ms: float

    def __bool__(self) -> bool:
        return False


@explained
@dataclasses.dataclass(frozen=True)
class LogEntry:
    """An entry of a node's replicated log; see docs/protocols/logs.md.

    Attributes:
        index: Its position, counting from 1.
        term: Its term, ballot, view or epoch.
        label: Its content as short text.
        committed: Whether this node knows that it is committed.
        applied: Whether this node has applied it.
        snapshot: Whether this node has compacted it into a snapshot.
    """

    index: int
    term: int
    label: str
    committed: bool
    applied: bool
    snapshot: bool


@explained
@dataclasses.dataclass(frozen=True)
class Node:
    """A node's state at one moment.

    Attributes:
        node: Its number.
        kind: "member", or the kind of service.
        role: follower, candidate, leader, down, paused or service.
        leader: The leader that it follows, or 0 if there is none.
        epoch: Its epoch (its term, in Raft).
        clock_ms: What its wall clock shows.
        disk: Its persistent state, by field.
        durable: The persistent state that it would be left with if it crashed now.
        memory: Its volatile state, by field.
        timers_due_ms: Its armed timers and when they expire, in ms since the start.
        log: Its replicated log, or None if the protocol has none.
        options: The options that were set for this node. They override ``cluster.options``.
    """

    node: int
    kind: str
    role: str
    leader: int
    epoch: int
    clock_ms: float
    disk: Any
    durable: Any
    memory: Any
    timers_due_ms: dict[str, float]
    log: list[LogEntry] | None = dataclasses.field(default=None, repr=False)
    options: dict[str, Any] = dataclasses.field(default_factory=dict, repr=False)

    def __getitem__(self, field: str) -> Any:
        parts = [part for part in (self.disk, self.memory) if isinstance(part, dict)]
        # If the cluster has a `Resource`, the election protocol's fields are nested under the key
        # "election", so search there too.
        parts += [part["election"] for part in parts if isinstance(part.get("election"), dict)]
        for part in parts:
            if field in part:
                return part[field]
        names = [name for part in parts for name in part]
        raise KeyError(f"{field!r}: {meant(field, names, 'this node has')}")


class Metrics(Named[Any]):
    """A dict of a run's statistics. Names end in their unit, as in ``no_leader_ms``.

    docs/reference/measures.md defines each statistic.
    """

    kind = "measure"

    def _repr_html_(self) -> str:
        rows = []
        for name, value in self.items():
            if isinstance(value, float):
                value = f"{value:,.3f}"
            rows.append(
                f"<tr><td style='text-align:left'>{html.escape(str(name))}</td>"
                f"<td style='text-align:left'>{html.escape(str(value))}</td></tr>"
            )
        return "<table>" + "".join(rows) + "</table>"
