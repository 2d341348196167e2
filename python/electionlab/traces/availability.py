"""Measures a Raft leader's availability: for how long a quorum answered its heartbeats.

If links are cut, a leader can keep its role forever although nobody answers it. So a leader at the
end of a run does not prove liveness. It is better to count leader changes and to measure how long a
quorum was answering some leader's heartbeats (Howard and Abraham 2020).
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING

import numpy as np

from electionlab import _core
from electionlab._util.validation import real_number
from electionlab.traces import tables

if TYPE_CHECKING:
    import pandas as pd

    from electionlab.traces.trace import Trace

_HEARTBEAT_REPLIES = ("HeartbeatReply", "RoundHeartbeatReply")


def acknowledged(trace: Trace, *, within_ms: float) -> pd.DataFrame:
    """Returns the periods in which a quorum was answering a leader's heartbeats.

    See `electionlab.Trace.acknowledged` for the details.
    """
    if trace._declared("family") != "raft" or set(_HEARTBEAT_REPLIES) - set(trace.message_kinds):
        raise ValueError(f"trace.protocol={trace.protocol!r}: must be 'raft' or use its messages")
    within_ms = real_number("within_ms", within_ms, above=0, unit="milliseconds")
    options, members = trace.recipe["protocol"]["options"], trace.labels[: trace.nodes]
    config = {} if isinstance(members, range) else {"labels": list(members)}
    try:
        cluster = _core.Cluster(trace.protocol, trace.nodes, options, config, False)
    except ValueError:
        if trace.why_read_only is None:
            raise
        raise ValueError(
            "acknowledged: needs the protocol's quorums, but this trace is read-only: "
            + trace.why_read_only
        ) from None

    @functools.cache
    def quorum(ids: frozenset[int]) -> bool:
        return cluster._forms_quorum([members[id - 1] for id in ids])

    def heard_by_quorum(times: dict[int, int]) -> int | None:
        """Returns when the leader last heard from a whole quorum, or None if it never did.

        The result is the latest time t such that every node of some quorum answered at t or later.
        ``times`` holds the time of each node's most recent answer.
        """
        since: set[int] = set()
        for node in sorted(times, key=lambda node: -times[node]):
            since.add(node)
            if quorum(frozenset(since)):
                return times[node]
        return None

    within = round(within_ms * 1e6)
    columns = trace._columns
    kinds, roles = trace._row_kinds, trace._roles
    deliver, view = kinds.index("deliver"), kinds.index("view")
    leads = roles.index("leader")
    answers = [trace.message_kinds.index(name) for name in _HEARTBEAT_REPLIES]
    wanted = (columns["kind"] == view) | (
        (columns["kind"] == deliver) & np.isin(columns["message_kind"], answers)
    )
    end = round(trace.end_ms * 1e6)
    # Maps each node that currently acts as leader to its term.
    epochs: dict[int, int] = {}
    heard: dict[int, dict[int, int]] = {}
    open_span: dict[int, tuple[int, int]] = {}
    spans: list[tuple[float, float, int, int]] = []

    def close(node: int, at: int) -> None:
        begin, until = open_span.pop(node)
        if min(until, at) > begin:
            spans.append((begin / 1e6, min(until, at) / 1e6, node, epochs[node]))

    for row in np.flatnonzero(wanted):
        node, now = int(columns["node"][row]), int(columns["time_ns"][row])
        epoch, role = int(columns["epoch"][row]), int(columns["role"][row])
        if node in epochs and (role != leads or epoch != epochs[node]):
            if node in open_span:
                close(node, now)
            del epochs[node]
        if role != leads:
            continue
        if node not in epochs:
            epochs[node], heard[node] = epoch, {node: end}
        # Record the time of a heartbeat reply. Skip a reply with term 0, because it belongs to the
        # failure detector and does not acknowledge a Raft leader.
        if columns["kind"][row] == deliver and trace._message(int(row)) != {"term": 0}:
            heard[node][int(columns["peer"][row])] = now
        since = heard_by_quorum(heard[node])
        if since is None:
            continue
        until = min(since + within, end)
        begin, before = open_span.get(node, (now, now))
        if before < now:
            close(node, now)
            begin = now
        if until > now:
            open_span[node] = (begin, until)
    for node in sorted(open_span):
        close(node, end)
    lines = [(begin, until, trace.labels[n - 1], term) for begin, until, n, term in sorted(spans)]
    types = {"from_ms": "float64", "to_ms": "float64", "node": tables.NODE, "epoch": "int64"}
    return tables.table(trace, lines, types)


def acknowledged_share(trace: Trace, *, within_ms: float) -> float:
    """Returns the fraction of the run in which a quorum was answering some leader's heartbeats.

    See `electionlab.Trace.acknowledged_share` for the details.
    """
    total, reached = 0.0, 0.0
    spans = acknowledged(trace, within_ms=within_ms)
    for begin, end in zip(spans["from_ms"], spans["to_ms"], strict=True):
        total += max(end - max(begin, reached), 0.0)
        reached = max(reached, end)
    return total / trace.end_ms if trace.end_ms > 0 else float("nan")
