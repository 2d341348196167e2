"""Builds a trace from the roles and faults that the rig observes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from electionlab import __version__
from electionlab._util.untrusted import shown
from electionlab.traces.observed import ObservedTrace
from electionlab.traces.trace import FORMAT, STARTS_EVENT, VERSION

_UNSEEN_VIEW = ("down", None, 0)


def _escape_controls(value: Any) -> Any:
    """Escapes control characters in a string from a server. Other values are unchanged."""
    return shown(value) if isinstance(value, str) else value


class Recorder:
    """Collects observations of a real system in any order, and builds a trace from them.

    Args:
        protocol: The name of the observed protocol.
        nodes: The number of members.
        system: The servers' names, versions and settings. It must not contain credentials.
    """

    def __init__(self, protocol: str, nodes: int, system: Mapping[str, Any]) -> None:
        self._protocol = {"name": protocol, "nodes": nodes, "options": {}, "in_python": False}
        self._system = {name: _escape_controls(value) for name, value in system.items()}
        self._rows: list[dict[str, Any]] = []

    def add(self, time_ns: int, kind: str, **entry: Any) -> None:
        """Adds a trace row with the given fields. Fields that are None are omitted."""
        entry = {name: value for name, value in entry.items() if value is not None}
        self._rows.append({"time_ns": max(0, time_ns), "kind": kind, **entry})

    def view(self, time_ns: int, node: int, role: str, leader: int = 0, epoch: int = 0) -> None:
        """Records a node's role, leader (0 for none) and epoch from ``time_ns`` on."""
        self.add(time_ns, "view", node=node, role=role, leader=leader, epoch=epoch)

    def trace(self, end_ns: int) -> ObservedTrace:
        """Builds the trace of all observations up to ``end_ns``.

        A "view" row holds a node's role, leader and epoch. Such a row is omitted if none of the
        three has changed. A "leader" row is added whenever a node becomes leader.
        """
        rows: list[dict[str, Any]] = []
        views: dict[int, tuple[Any, ...]] = {}
        for row in sorted(self._rows, key=lambda row: row["time_ns"]):
            if row["time_ns"] > end_ns:
                break
            later = not rows or row["time_ns"] > rows[-1]["time_ns"]
            step = (rows[-1]["step"] if rows else 0) + (later or row["kind"] in STARTS_EVENT)
            entry = {"step": step, **row}
            if row["kind"] == "view":
                entry["leader"] = row["leader"] or None
                view = (row["role"], entry["leader"], row["epoch"])
                before = views.get(row["node"], _UNSEEN_VIEW)
                if view == before:
                    continue
                views[row["node"]] = view
                rows.append(entry)
                if row["role"] == "leader" and (before[0], before[2]) != (view[0], view[2]):
                    if before[0] == "paused" and before[2] == view[2]:
                        continue
                    rows.append({**entry, "kind": "leader"})
            else:
                role, leader, epoch = views.get(row.get("node", 0), _UNSEEN_VIEW)
                if "node" in row:
                    entry |= {"role": role, "leader": leader, "epoch": epoch}
                rows.append(entry)
        recipe: dict[str, Any] = {
            "format": FORMAT,
            "version": VERSION,
            "engine": __version__,
            "rows": len(rows),
            "hash": "",
            "protocol": self._protocol,
            "observed": {"system": self._system},
            "config": {},
            "journal": [],
            "events": rows[-1]["step"] if rows else 0,
            "end_ns": end_ns,
        }
        return ObservedTrace(recipe, rows)
