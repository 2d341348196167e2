"""Describes a run event by event: what happened, and why."""

from __future__ import annotations

import itertools
import math
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from electionlab._util.text import listed
from electionlab.protocols.catalog import epoch_word

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster
    from electionlab.traces.trace import Trace

# The name prefixes of routine messages and timers, such as heartbeats. By default, `narrate` hides
# a routine event unless it has a notable effect (see `_ROUTINE_ROWS`).
_ROUTINE_NAMES = ("heartbeat", "ack", "appendentries", "appendreply")
# The kinds of trace rows that a routine event, such as a heartbeat, produces. If an event has a row
# of any other kind, such as a change of role, `narrate` always shows the event.
_ROUTINE_ROWS = ("deliver", "drop", "timer", "send", "write", "wait")
_DETAIL_LINE = re.compile(r"(?P<time> *[\d.]+ ms)    (?P<what>\S.*)")


def narrate(trace: Trace, *, routine: bool = False) -> Iterator[str]:
    """Yields a description of a run as lines of text.

    Below each event, indented lines say what the node does and why.

    Args:
        trace: The run.
        routine: Also show steps that change nothing: heartbeats, acknowledgements, their timers.

    Yields:
        Lines without newlines. If routine steps were omitted, the last line says how many.
    """
    kinds = [trace._row_kinds[kind] for kind in trace._columns["kind"]]
    steps = trace._columns["step"]
    bounds = [0, *(np.flatnonzero(np.diff(steps)) + 1).tolist(), len(trace)]
    lines = list(trace.lines())
    hidden = 0
    for first, end in itertools.pairwise(bounds):
        if first == end:
            continue
        if not routine and _is_routine(trace, kinds, first, end):
            hidden += 1
            continue
        rows = [
            row
            for row in range(first, end)
            if not (kinds[row] == "view" and kinds[row - 1] == "start" and _is_follower(trace, row))
        ]
        for line in _merge_sends(trace, rows, lines):
            # An indented line describes an effect of the event above it and has the same timestamp.
            # So replace the repeated timestamp with spaces.
            detail = _DETAIL_LINE.fullmatch(line)
            yield f"{'':{len(detail['time'])}}    {detail['what']}" if detail else line
    if hidden:
        steps_were = "step was" if hidden == 1 else "steps were"
        yield f"{'':15}({hidden} routine {steps_were} left out: heartbeats, acknowledgements)"


def _is_routine(trace: Trace, kinds: list[str], first: int, end: int) -> bool:
    if any(kinds[row] not in _ROUTINE_ROWS for row in range(first, end)):
        return False
    columns = trace._columns
    for row in range(first, end):
        if columns["message_kind"][row] >= 0:
            name = trace.message_kinds[columns["message_kind"][row]]
        elif columns["timer"][row] >= 0:
            name = trace._timers[columns["timer"][row]]
        else:
            continue
        if not name.lower().startswith(_ROUTINE_NAMES):
            return False
    return True


def _is_follower(trace: Trace, row: int) -> bool:
    return str(trace._roles[trace._columns["role"][row]]) == "follower"


def _merge_sends(trace: Trace, rows: Iterable[int], lines: list[str]) -> Iterator[str]:
    """Yields the text line of each given trace row.

    Consecutive rows that send the same message to several nodes are merged into one line.
    """
    columns, send = trace._columns, trace._row_kinds.index("send")

    def message(row: int) -> object:
        if columns["kind"][row] != send:
            return row
        return columns["node"][row], columns["message_kind"][row], trace._message(row)

    for _, group in itertools.groupby(rows, message):
        same = list(group)
        line = lines[same[0]]
        if len(same) > 1:
            peers = [trace.labels[columns["peer"][row] - 1] for row in same]
            line = f"{line.removesuffix(f'node {peers[0]}')}nodes {listed(peers)}"
        yield line


# --- how it ended ---------------------------------------------------------------------------------


def outcome_of(cluster: Cluster) -> dict[str, Any]:
    """Returns a run's current outcome: the leader, whom each node follows, and any violations.

    Returns:
        A dict with the keys leader and epoch (both None if no node acts as leader), acting_leaders,
        agreed, views (whom each live node follows), explanation, violations and at_ms.
    """
    leader = cluster.leader
    return {
        "leader": leader,
        "epoch": cluster.node(leader).epoch if leader is not None else None,
        "acting_leaders": len(cluster.acting_leaders),
        "agreed": cluster.agreed,
        "views": {node.node: node.leader for node in cluster.nodes.values() if node.role != "down"},
        "explanation": cluster.explain(),
        "violations": cluster.violations,
        "at_ms": cluster.now,
    }


def failed(outcome: Mapping[str, Any]) -> bool:
    """Whether a run failed, meaning that it ended without a leader or broke an invariant."""
    return outcome["leader"] is None or bool(outcome["violations"])


def outcome_lines(cluster: Cluster) -> list[str]:
    """Returns lines of text that say who leads, who follows, and which invariants broke."""
    outcome = outcome_of(cluster)
    leader, epoch = outcome["leader"], outcome["epoch"]
    word = epoch_word(cluster.protocol)
    state, why = cluster._explain()
    if leader is None:
        lines = [
            f"No leader at {cluster.now:.3f} ms" + (f": {why}" if state == "impossible" else "")
        ]
    elif outcome["acting_leaders"] > 1:
        lines = [
            f"Split brain at {cluster.now:.3f} ms: {outcome['acting_leaders']} nodes act as leader"
        ]
    else:
        when = f" of {word} {epoch}" if epoch else ""
        lines = [f"Leader: node {leader}{when}, at {cluster.now:.3f} ms"]
    if outcome["agreed"] and state != "cut_off":
        lines.append("Every live node follows it.")
    elif set(outcome["views"].values()) == {leader}:
        lines.append(f"Every live node follows it, but {why}.")
    else:
        views = ", ".join(
            f"{node} follows {'nobody' if followed is None else followed}"
            for node, followed in outcome["views"].items()
        )
        lines.append(f"Live nodes do not all agree: {views}")
    return lines + [_violation_line(violation, word) for violation in outcome["violations"]]


def _violation_line(violation: Mapping[str, Any], word: str) -> str:
    nodes = f"node {violation['node']}"
    if violation["other"] is not None:
        nodes = f"nodes {violation['node']} and {violation['other']}"
    epoch = f", {word} {violation['epoch']}" if violation["epoch"] else ""
    return f"BROKEN: {violation['invariant']}, {nodes}{epoch}, at {violation['at_ms']:.3f} ms"


def measure_lines(cluster: Cluster) -> list[str]:
    """Summarises a run's messages, elections, failovers and faults (docs/reference/measures.md)."""
    metrics, report = cluster.metrics, cluster.fault_report
    traffic = metrics["messages"]
    kinds = ", ".join(f"{n['sent']} {kind}" for kind, n in traffic["by_kind"].items() if n["sent"])
    lost = sum(traffic["dropped"].values())
    lines = [
        f"Messages: {traffic['sent']} sent ({kinds}); {lost} lost",
        f"Elections: candidacies {metrics['candidacies']}, split votes {metrics['split_votes']}, "
        f"leaderships {metrics['leaderships']}; no leader for {metrics['no_leader_ms']:.3f} ms, "
        f"split brain for {metrics['split_brain_ms']:.3f} ms",
    ]
    for failover in metrics["failovers"]:
        names = {
            "detection_ms": "detection",
            "elected_ms": "until elected",
            "agreed_ms": "until agreed",
        }
        values = ", ".join(
            f"{words} " + (f"{failover[name]:.3f} ms" if _is_number(failover[name]) else "never")
            for name, words in names.items()
        )
        lines.append(f"Node {failover['leader']} lost at {failover['lost_ms']:.3f} ms: {values}")
    for kind, count in report["actions"].items():
        if kind == "command":
            lines.append(f"Commands: {count['asked']} given, {count['effective']} reached a node")
        elif kind not in ("at", "when", "at_random"):
            lines.append(
                f"Fault {kind}: {count['asked']} requested, {count['effective']} took effect"
            )
    return lines


def _is_number(value: Any) -> bool:
    return isinstance(value, (int, float)) and math.isfinite(value)
