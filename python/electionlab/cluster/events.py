"""Prints the events of a cluster: those that have happened, and those that may happen next."""

from __future__ import annotations

import operator
import textwrap
from typing import Any

from electionlab._core import Event, PendingEvent
from electionlab._util.text import PrintsAsTable
from electionlab.actions import Action
from electionlab.traces.read_only import fields_in_words

# The trace is written on demand. For a longer run, that is too much time and memory for a print.
_MAX_TRACED_EVENTS = 200_000


def _unchanged_cluster(event: Event | PendingEvent) -> Any:
    """Returns an event's cluster, or None if that is gone or has gone back since."""
    cluster = event._cluster and event._cluster()
    return cluster if cluster is not None and cluster._rewinds == event._rewinds else None


def check_entry(cluster: Any, entry: object) -> None:
    """Refuses a message from another history, if its number now belongs to a different one."""
    if (
        not isinstance(entry, PendingEvent)
        or entry.kind != "message"
        or _unchanged_cluster(entry) is cluster
    ):
        return
    identity = operator.attrgetter("message_kind", "sender", "receiver", "fields")
    if any(e.message == entry.message and identity(e) != identity(entry) for e in cluster.pending):
        raise ValueError(
            f"message={entry!r}: is from another cluster, or was undone; read pending again"
        )


def describe_event(event: Event) -> str:
    """Tells what happened, and also what the node did while the cluster's trace has the event."""
    cluster = _unchanged_cluster(event)
    if cluster is not None and cluster._records and cluster.event_count <= _MAX_TRACED_EVENTS:
        return textwrap.dedent(cluster.trace.describe(event))
    role = "" if event.node is None else f"; node {event.node} is then {event.role}"
    return f"{event.at_ms:.3f} ms  {event._sentence}{role}"


Event.__str__ = describe_event  # type: ignore[method-assign, assignment]
Event._repr_pretty_ = lambda event, out, _: out.text(str(event))  # type: ignore[attr-defined]


def _cells(event: PendingEvent) -> dict[str, Any]:
    fields = event.fields or {}
    return {
        "at_ms": "-" if event.at_ms is None else f"{event.at_ms:.3f}",
        "kind": event.kind,
        "waits": event.waits or None,
        "message_kind": event.message_kind or None,
        "sender": event.sender,
        "receiver": event.receiver,
        "node": None if event.message_kind else event.node,
        "timer": event.timer or None,
        "about": event.about,
        "fields": Action(fields) if event.kind == "action" else fields_in_words(fields) or None,
    }


class Pending(PrintsAsTable, list[PendingEvent]):
    """A list of `PendingEvent`. It prints as a table whose columns are attributes of the events."""

    def __getitem__(self, index: Any) -> Any:
        found = super().__getitem__(index)
        return Pending(found) if isinstance(index, slice) else found

    def _table(self) -> list[list[str]]:
        rows = [_cells(event) for event in self[: self._MAX_ROWS]]
        if not rows:
            return [["nothing is pending"]]
        names = [name for name in rows[0] if any(row[name] is not None for row in rows)]
        return [names, *(["" if row[n] is None else str(row[n]) for n in names] for row in rows)]
