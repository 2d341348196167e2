"""Writes a run as a sequence diagram in the language of Mermaid (https://mermaid.js.org)."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator

import numpy as np

from electionlab import _core
from electionlab._util.text import significant
from electionlab._util.untrusted import shown
from electionlab._util.validation import milliseconds, whole_number
from electionlab.traces import timeline
from electionlab.traces.read_only import fields_in_words
from electionlab.traces.steps import SpreadTrace
from electionlab.traces.trace import Trace

#: A line of the diagram, with the time in ms and the index of the trace row by which it is sorted.
_Line = tuple[float, float, str]
_ARROWS = {"delivered": "->>", "lost": "-x"}
_ABSENCE_VERBS = {"down": ("crashes", "restarts"), "paused": ("is paused", "resumes")}


def sequence_diagram(
    trace: Trace,
    *,
    start_ms: float | None,
    end_ms: float | None,
    kinds: Iterable[str] | None,
    max_messages: int,
) -> str:
    """Returns the text of the diagram; see `electionlab.Trace.to_mermaid`."""
    trace = SpreadTrace(trace)
    start = 0.0 if start_ms is None else milliseconds("start_ms", start_ms)
    end = math.inf if end_ms is None else trace.after_steps(milliseconds("end_ms", end_ms))
    if end <= start:
        raise ValueError(f"end_ms={end_ms!r}: must be later than start_ms={start!r}")
    if start > trace.end_ms:
        raise ValueError(
            f"start_ms={start_ms!r}: the run ends at {significant(round(trace.end_ms, 3))} ms"
        )
    whole_number("max_messages", max_messages, 0)
    everyone = f"n1,n{trace.actors}" if trace.actors > 1 else "n1"
    sent = [m for m in timeline.messages(trace, kinds) if start <= m.sent_ms <= end]
    lines = [_arrow_line(trace, message) for message in sent[:max_messages]]
    if len(sent) > max_messages:
        first = sent[max_messages]
        text = f"only the first {max_messages:,} of {len(sent):,} messages are shown"
        lines.append((first.sent_ms, first.row, f"Note over {everyone}: {_escape_text(text)}"))
    lines += _leader_lines(trace, start, end)
    lines += _fault_lines(trace, start, end)
    lines += _cut_lines(trace, start, end, everyone)
    names = enumerate(timeline.actor_names(trace), start=1)
    body = [f"participant n{node} as {_escape_text(name)}" for node, name in names]
    body += [text for *_, text in sorted(lines, key=lambda line: line[:2])]
    return "sequenceDiagram\n" + "".join(f"    {line}\n" for line in body)


def _escape_text(text: str) -> str:
    """Replaces each character that could mean something to Mermaid or HTML by its entity code."""
    return re.sub(r"[^\w .,(){}|\[\]→↔-]", lambda found: f"#{ord(found[0])};", shown(text))


def _note_line(at_ms: float, row: float, over: str, text: str) -> _Line:
    return at_ms, row, f"Note over {over}: {_escape_text(f'{text} at {at_ms:.1f} ms')}"


def _arrow_line(trace: Trace, message: timeline.Message) -> _Line:
    fields = fields_in_words(trace._message(message.row) or {})
    text = message.kind + (f"({fields})" if fields else "")
    if message.fate != "delivered":
        text += f" [{message.fate}" + (f", {message.reason}]" if message.reason else "]")
    elif message.deliveries > 1:
        text += f" [delivered {message.deliveries} times]"
    arrow = f"n{message.sender}{_ARROWS.get(message.fate, '--)')}n{message.receiver}"
    return message.sent_ms, message.row, f"{arrow}: {_escape_text(text)}"


def _leader_lines(trace: Trace, start: float, end: float) -> Iterator[_Line]:
    """Yields a note and an activation bar for each reign."""
    for reign in timeline.reigns(trace):
        if reign.start_ms > end or reign.end_ms < start:
            continue
        node, at = f"n{reign.node}", max(reign.start_ms, start)
        text = "leads" + (
            f" {trace.epoch_word} {trace.epoch_text(reign.epoch)}" if reign.epoch else ""
        )
        yield _note_line(
            at, reign.start_row, node, text if at == reign.start_ms else f"still {text}"
        )
        yield at, reign.start_row, f"activate {node}"
        if not reign.end_ms <= end:
            yield math.inf, 0, f"deactivate {node}"
            continue
        yield reign.end_ms, reign.end_row, f"deactivate {node}"
        if reign.ended == "stepped down":
            yield _note_line(reign.end_ms, reign.end_row, node, "steps down")


def _fault_lines(trace: Trace, start: float, end: float) -> Iterator[_Line]:
    """Yields a note for each crash, pause, restart, resumption and violation."""
    c, roles, kinds = trace._columns, trace._roles, trace._row_kinds
    view, violation = kinds.index("view"), kinds.index("violation")
    role_of: dict[int, str] = {}
    at_start: dict[int, str] = {}
    for row in np.flatnonzero(np.isin(c["kind"], (view, violation))).tolist():
        at, node, role = c["time_ns"][row] / 1e6, int(c["node"][row]), roles[c["role"][row]]
        if c["kind"][row] == violation:
            if start <= at <= end:
                yield _note_line(at, row, f"n{max(node, 1)}", f"violation of {trace._text(row)}")
            continue
        before, role_of[node] = role_of.get(node), role
        if at < start:
            at_start[node] = role
        elif at <= end and role != before and role in _ABSENCE_VERBS:
            yield _note_line(at, row, f"n{node}", _ABSENCE_VERBS[role][0])
        elif at <= end and role != before and before in _ABSENCE_VERBS:
            # Half a row earlier, so that a paused leader resumes before it leads again.
            yield _note_line(at, row - 0.5, f"n{node}", _ABSENCE_VERBS[before][1])
    for node, role in at_start.items():
        if role in _ABSENCE_VERBS:
            yield _note_line(start, -1, f"n{node}", f"is still {role}")


def _cut_lines(trace: Trace, start: float, end: float, everyone: str) -> Iterator[_Line]:
    """Yields a note whenever the set of cut links changes."""
    spans = timeline.cut_spans(trace)
    starts = {span.start_ms for span in spans}
    # The row of the last change at each instant, so that a note follows what was sent before it.
    c, cutting = (
        trace._columns,
        [_core.action_kinds.index(a) for a in _core.actions_with("changes_cuts")],
    )
    changes = (c["kind"] == trace._row_kinds.index("action")) & np.isin(c["detail"], cutting)
    row_at = {c["time_ns"][row] / 1e6: row for row in np.flatnonzero(changes).tolist()}
    for span in spans:
        if span.start_ms > end or span.end_ms <= start:
            continue
        text = timeline.describe_cut(span.links, trace.labels, trace.nodes)
        if span.start_ms < start:
            yield _note_line(start, -1, everyone, f"{text} still holds")
        else:
            yield _note_line(span.start_ms, row_at.get(span.start_ms, -1), everyone, text)
        if span.end_ms not in starts and span.end_ms <= end and span.end_ms < trace.end_ms:
            yield _note_line(span.end_ms, row_at[span.end_ms], everyone, "all links are healed")
