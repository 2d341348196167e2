"""Describes a run event by event: what happened, and why."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

import numpy as np

from electionlab._util.text import listed

if TYPE_CHECKING:
    from electionlab.traces.trace import Trace

# The signs by which a protocol declares a message as routine, such as a heartbeat and its answer.
_ROUTINE_SIGNS = ("beat", "ack")
# The kinds of trace rows that a routine event, such as a heartbeat, produces. If an event has a row
# of any other kind, such as a change of role, `narrate` always shows the event.
_ROUTINE_ROWS = ("deliver", "drop", "timer", "send", "write", "wait")
_DETAIL_LINE = re.compile(r"(?P<time> *[\d.]+ ms)    (?P<what>\S.*)")


def narrate(trace: Trace, *, routine: bool = False) -> Iterator[str]:
    """Yields a description of a run as lines of text.

    Below each event, indented lines say what the node does and why.

    Args:
        trace: The run.
        routine: Also show steps that change nothing: heartbeats, repeated polls, idle timers.

    Yields:
        Lines without newlines. If routine steps were omitted, the last line says how many.
    """
    kinds = [trace._row_kinds[kind] for kind in trace._columns["kind"]]
    steps = trace._columns["step"]
    bounds = [0, *(np.flatnonzero(np.diff(steps)) + 1).tolist(), len(trace)]
    hidden = 0
    polls: set[object] = set()
    for first, end in itertools.pairwise(bounds):
        if first == end:
            continue
        if any(kind not in _ROUTINE_ROWS for kind in kinds[first:end]):
            polls.clear()
        elif not routine and _is_routine(trace, range(first, end), polls):
            hidden += 1
            continue
        rows = [
            row
            for row in range(first, end)
            if not (kinds[row] == "view" and kinds[row - 1] == "start" and _is_follower(trace, row))
        ]
        yield from narrate_event(trace, rows)
    if hidden:
        steps_were = "step was" if hidden == 1 else "steps were"
        yield f"{'':15}({hidden} routine {steps_were} left out: heartbeats, polls, idle timers)"


def narrate_event(trace: Trace, rows: Iterable[int]) -> Iterator[str]:
    """Yields the lines for the trace rows of one event."""
    rows = list(rows)
    # The next line says the same, and names the message instead of its number.
    if len(rows) > 1 and trace[rows[0]].action in ("deliver", "drop"):
        del rows[0]
    for line, repeats in itertools.groupby(_merge_sends(trace, rows)):
        if (times := len(list(repeats))) > 1:
            line += f" ({times:,} times)"
        # An indented line describes an effect of the event above it and has the same timestamp.
        # So replace the repeated timestamp with spaces.
        detail = _DETAIL_LINE.fullmatch(line)
        yield f"{'':{len(detail['time'])}}    {detail['what']}" if detail else line


def _is_routine(trace: Trace, rows: range, polls: set[object]) -> bool:
    """Whether an event without a notable effect has only routine messages, or repeats a poll.

    A request to a service is news the first time, so its sign cannot tell. ``polls`` collects the
    exchanges with services since the last notable event.
    """
    labels = {row: label for row in rows if (label := trace._message_label(row))}
    if all(label.sign in _ROUTINE_SIGNS for label in labels.values()):
        return True
    c = trace._columns
    if any(max(c["node"][row], c["peer"][row]) <= trace.nodes for row in labels):
        return False
    poll = tuple((c["kind"][row], c["node"][row], c["peer"][row], labels[row]) for row in labels)
    repeated = poll in polls
    polls.add(poll)
    return repeated


def _is_follower(trace: Trace, row: int) -> bool:
    return str(trace._roles[trace._columns["role"][row]]) == "follower"


def _merge_sends(trace: Trace, rows: Iterable[int]) -> Iterator[str]:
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
        line = trace._line(same[0])
        if len(same) > 1:
            peers = [trace.labels[columns["peer"][row] - 1] for row in same]
            line = f"{line.removesuffix(f'node {peers[0]}')}nodes {listed(peers)}"
        yield line
