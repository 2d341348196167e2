"""Prepares a read-only trace, such as one of a real system, for display in a standalone HTML page.

The engine cannot replay such a trace, so this module builds the cluster's states from the trace
rows. The output has the same format as a debugger session's reply to the request "record" (see
`Recording` in web/sources.js).
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import itertools
import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from electionlab.debugger.page import SavedRun, name_of
from electionlab.debugger.session import Positions, checked_bookmarks, places_of
from electionlab.traces.observed import ObservedTrace
from electionlab.traces.read_only import ReadOnlyTrace
from electionlab.traces.timeline import cut_spans

Row = dict[str, Any]
_UNSEEN_NODE: Row = {
    "role": "down", "leader": 0, "epoch": 0, "votes": None, "voted_for": 0, "disk": {},
    "memory": {}, "log": None, "unsaved": [], "timers": {}, "epoch_text": "0", "values": [],
}  # fmt: skip


def saved_run(
    trace: ReadOnlyTrace,
    title: str | None,
    positions: Positions | None = None,
    bookmarks: Mapping[str, int] | None = None,
) -> SavedRun:
    """Converts a read-only trace to the data that a standalone HTML page needs.

    The arguments are those of `Trace.to_html`.
    """
    rows = [{"fields": {}, **trace[i], "line": trace._core.line(i)} for i in range(len(trace))]
    ids = {label: number for number, label in enumerate(trace.labels, start=1)}
    epoch_text = functools.cache(trace.epoch_text)
    for index, row in enumerate(rows):
        row["epoch_text"] = epoch_text(row.get("epoch", 0))
        if label := trace._message_label(index):
            row["label"], row["sign"] = label
        row |= {key: ids.get(row[key], 0) for key in ("node", "peer", "leader") if key in row}
    events = [list(group) for _, group in itertools.groupby(rows, lambda row: row.get("step"))]
    for step, event in enumerate(events, start=1):
        for row in event:
            row["step"] = step
    seed = None if isinstance(trace, ObservedTrace) else str(trace.seed)
    about = {
        "protocol": trace.protocol,
        "family": trace._declared("family"),
        "summary": trace._declared("summary"),
        "epoch_word": trace.epoch_word,
        "members": trace.nodes,
        "actors": trace.actors,
        "seed": seed,
        "quorum": trace.nodes // 2 + 1,
        "timers": trace._timers,
        "kinds": ["member"] * trace.nodes + trace._about["services"],
        "commands": [],
        "chunk": 256,
        "by_hand": False,
        "positions": places_of(trace, positions),
        "labels": list(trace.labels),
        "topology": dataclasses.asdict(trace.topology.renamed(ids, ids.values())),
    }
    marks = [{"branch": 0, **mark} for mark in checked_bookmarks(bookmarks, len(events))]
    head = {"about": about, "events": len(events), "key": 1, "timeline": _timeline(rows)}
    head["opens_at"] = next((row["step"] for row in rows if row["kind"] == "violation"), 0)
    lines = itertools.chain([head | {"bookmarks": marks}], rows, _cluster_states(events, trace))
    if title is None and isinstance(trace, ObservedTrace):
        title = str(trace.system.get("server", trace.protocol))
    recording = "".join(json.dumps(line) + "\n" for line in lines)
    return SavedRun(name_of(trace) if title is None else title, trace, recording)


def _timeline(rows: Sequence[Row]) -> Row:
    views = [row for row in rows if row["kind"] == "view"]
    sends = [row for row in rows if row["kind"] == "send"]
    return {
        "rows": len(rows),
        "starts": [[row["step"], row["time_ns"] / 1e6] for row in rows[::256]],
        "views": {
            "event": [row["step"] for row in views],
            "ms": [row["time_ns"] / 1e6 for row in views],
            **{name: [row.get(name, 0) for row in views] for name in ("node", "role", "epoch")},
            "epoch_text": [row["epoch_text"] for row in views],
        },
        "marks": [
            [
                row["step"],
                row["time_ns"] / 1e6,
                row.get("node", 0),
                row["kind"],
                row.get("action", ""),
            ]
            for row in rows
            if row["kind"] in ("leader", "action", "violation")
        ],
        "kinds": sorted({row["message_kind"] for row in sends}),
        "links": sorted({tuple(sorted((row["node"], row["peer"]))) for row in sends}),
    }


def _cluster_states(events: Sequence[list[Row]], trace: ReadOnlyTrace) -> Iterator[Row]:
    """Yields the cluster's state before the first event and after each event.

    The same dict is updated and yielded every time, so use each state before asking for the next.
    """
    nodes = {str(node): dict(_UNSEEN_NODE) for node in range(1, trace.actors + 1)}
    spans = collections.deque(cut_spans(trace))
    pending: dict[str, Row] = {}
    state: Row = {
        "event": 0,
        "now": 0.0,
        "nodes": nodes,
        "pending": pending,
        "cuts": [],
        "broken": 0,
    }
    arrivals = {
        row.get("message"): row["time_ns"] / 1e6
        for row in itertools.chain(*events)
        if row["kind"] in ("deliver", "drop")
    }
    yield state
    for event in events:
        for row in event:
            state.update(event=row["step"], now=row["time_ns"] / 1e6)
            state["broken"] += row["kind"] == "violation"
            message = row.get("message", -1)
            if row["kind"] == "view":
                nodes[str(row["node"])] |= {
                    key: row.get(key, 0) for key in ("role", "leader", "epoch", "epoch_text")
                }
            elif row["kind"] == "send" and message in arrivals:
                pending[f"m{message}"] = {
                    "kind": "message",
                    "node": row["peer"],
                    "peer": row["node"],
                    "timer": "",
                    "message": message,
                    "message_kind": row["message_kind"],
                    "at": arrivals[message],
                    "sent": state["now"],
                    "fields": row["fields"],
                    "label": row["label"],
                    "sign": row["sign"],
                }
            else:
                pending.pop(f"m{message}", None)
        # The last span may end with the trace, without having been healed.
        while spans and spans[0].end_ms <= state["now"] and spans[0].end_ms < trace.end_ms:
            spans.popleft()
        links = spans[0].links if spans and spans[0].start_ms <= state["now"] else ()
        state["cuts"] = [f"{a} {b}" for a, b in sorted(links)]
        yield state
