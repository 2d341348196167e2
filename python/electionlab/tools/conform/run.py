"""Implements `conform`, which checks a complete trace against Raft's rules."""

from __future__ import annotations

import collections
import dataclasses
import io
import json
import os
import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from electionlab._util import untrusted
from electionlab._util.call_errors import explained
from electionlab._util.json_data import json_dict
from electionlab._util.text import counted, wrapped
from electionlab._util.validation import path_of, truth, warn_direct_caller, whole_number
from electionlab.tools.conform import liveness
from electionlab.tools.conform.excerpt import Excerpt
from electionlab.tools.conform.readers import etcd, native
from electionlab.tools.conform.record import Gap, RaftEvent, Record
from electionlab.tools.conform.replay import Replay
from electionlab.tools.conform.rules import RULES, BrokenRuleError, server_set
from electionlab.tools.conform.spec import MAX_SERVERS
from electionlab.tools.conform.unread import UnreadLines
from electionlab.traces.observed import ObservedTrace
from electionlab.traces.trace import FORMAT, Trace

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

#: How many kinds of lines that were not understood a result has, and how many of them it prints.
_MAX_UNREAD_GROUPS, _PRINTED_UNREAD_GROUPS = 20, 3
_MAX_BYTES = 256_000_000
#: Missing trace lines can cause a false violation before the trace shows that any are missing. A
#: violation may therefore be ignored if evidence of missing lines follows within this many lines.
_LINES_UNTIL_GAP_SHOWS = 200
#: If a trace lacks a few lines, a valid run can appear to break these Raft rules. The false
#: violation may be the first sign that lines are missing.
_RULES_BROKEN_BY_GAPS = (
    "commit_has_quorum", "commit_in_own_term", "commit_follows_leader", "terms_come_from_elections",
    "leader_has_quorum", "log_matching", "message_was_sent",
)  # fmt: skip
#: An etcd trace shows no reads.
_RULES_OF_READS = ("replaced_leaders_answer_no_read", "read_after_own_commit")
_NOT_A_TRACE = (
    "this is neither a lab trace with its header nor a trace of etcd's library (-tags=with_tla), "
    "so test your own Raft with `electionlab test-raft`"
)


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Conformance:
    """The result of `conform`.

    It says whether a recorded run follows the rules of Raft.

    Attributes:
        verdict: "valid", "invalid" or "unknown".
        event: The first event that no allowed run explains, counted from 0, or None.
        line: That event's line in the file, counted from 1, or None.
        rule: The rule that the event breaks, or None; docs/reference/conform.md lists the rules.
        sentence: The reason for the verdict.
        protects: The invariant that the checker reports once breaking this rule does harm, if any.
        evidence: The text of that line and of the line that it contradicts, by line number.
        warnings: Elections that never end or never stop. They do not change the verdict.
        events: The number of events in the record.
        kinds: The number of events of each kind.
        unchecked: The rules that were not checked. If the trace has a gap, these are all rules.
        unread_lines: The number of lines that were not understood.
        unread: The 20 commonest kinds of such lines. Each has a ``count``, the ``line`` and the
            ``text`` of the first one, and a ``reason``.
        format: "etcd" or "electionlab".
        assumption: What the verdict takes for granted, or "" if the trace was not judged.
    """

    verdict: Literal["valid", "invalid", "unknown"]
    event: int | None = None
    line: int | None = None
    rule: str | None = None
    sentence: str
    protects: str | None = None
    evidence: dict[int, str] = dataclasses.field(default_factory=dict, repr=False)
    warnings: tuple[str, ...] = dataclasses.field(default=(), repr=False)
    events: int
    kinds: dict[str, int] = dataclasses.field(repr=False)
    unchecked: tuple[str, ...] = dataclasses.field(repr=False)
    unread_lines: int
    unread: tuple[UnreadLines, ...] = dataclasses.field(repr=False)
    format: str
    assumption: str = dataclasses.field(repr=False)
    _record: Record = dataclasses.field(repr=False, compare=False)

    def __bool__(self) -> bool:
        warn_direct_caller("the result of conform always counts as true; test .verdict")
        return True

    def to_dict(self) -> dict[str, Any]:
        """Returns the attributes as a dictionary, as ``--json`` prints them."""
        fields = {name: value for name, value in vars(self).items() if name != "_record"}
        return json_dict(fields | {"unread": [dataclasses.asdict(lines) for lines in self.unread]})

    def __str__(self) -> str:
        head = f": line {self.line} (event {self.event}) breaks {self.rule}" if self.rule else ""
        lines = [self.verdict + head, *wrapped(self._headline + ".")]
        lines += [f"{n:>7} | {untrusted.shown(line, 400)}" for n, line in self.evidence.items()]
        lines += [line for w in self.warnings for line in wrapped(f"Warning: {w}.")]
        lines += self._coverage_lines()
        if self.assumption:
            lines += wrapped(f"Assumed: {self.assumption}.")
        return "\n".join(lines)

    def _coverage_lines(self) -> list[str]:
        """Says what was read, what was not understood, and which rules could not be checked."""
        counts = ", ".join(f"{count:,} {kind}" for kind, count in self.kinds.items())
        lines = wrapped(f"Read: {counts or 'no event'}.", indent="    ")
        if self.unread:
            lines.append(f"Not understood: {counted(self.unread_lines, 'line')}.")
        for group in self.unread[:_PRINTED_UNREAD_GROUPS]:
            more = f", like {counted(group.count - 1, 'other line')}" if group.count > 1 else ""
            lines.append(f"{group.line:>7} | {group.text}")
            lines.append(f"{'':>7}   {group.reason}{more}")
        if self.unchecked:
            # Beside a violation or a doubt, the names of the other rules would only distract.
            names = f" ({', '.join(self.unchecked)})" if self.verdict == "valid" else ""
            lines += wrapped(
                f"Not checked: {len(self.unchecked)} of {len(RULES)} rules{names}.", indent="    "
            )
        return lines

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.text(str(self))

    @property
    def _headline(self) -> str:
        return self.sentence[0].upper() + self.sentence[1:]

    def _excerpt(self, size: int) -> Excerpt:
        reason = f"{self.rule}: {self.sentence}"
        return Excerpt(self._record, list(self.evidence), self.line, reason, size)

    @property
    def trace(self) -> ObservedTrace:
        """A trace of the recorded events that lead to the verdict, for plotting.

        The events are placed one millisecond apart. The trace has up to 2,000 events before each
        line of `evidence`.
        """
        return self._excerpt(2000).trace

    def plot(self, *, ax: Axes | None = None, events: int = 24, size: Size | None = None) -> Axes:
        """Draws a space-time diagram of the violation, or of the run's end if there is none.

        Args:
            ax: Axes to draw on, or None for a new figure.
            events: How many events to show before each line of `evidence`; 1 to 1000.
            size: The format of a new figure: "screen" (the default), "paper" or "slide".
        """
        from electionlab.tools.conform.plot import plot_excerpt

        excerpt = self._excerpt(whole_number("events", events, 1, 1000))
        return plot_excerpt(excerpt, self._headline, ax=ax, size=size)

    def to_html(self, path: str | os.PathLike[str]) -> None:
        """Writes `trace` as an HTML debugger page. The page opens at the violation, if any."""
        excerpt = self._excerpt(2000)
        bookmarks = {
            f"Line {n}: {self.sentence if n == self.line else 'the earlier event'}.": step
            for n, step in excerpt.steps().items()
        }
        title = f"{self.verdict}: {self.rule}" if self.rule else self.verdict
        renamed = [(n, name) for n, name in enumerate(excerpt.servers, start=1) if str(n) != name]
        title += "".join(f", node {node} is server {name}" for node, name in renamed)
        excerpt.trace.to_html(path, title=title, bookmarks=bookmarks, view="full")


@explained
def conform(trace: str | os.PathLike[str] | Trace, *, complete: bool = False) -> Conformance:
    """Judges whether Raft, with any of its extensions, allows a complete trace of a run.

    Args:
        trace: A `Trace`, or a file of at most 256 MB, which may be gzipped. The file can be a state
            trace of etcd's raft library or an electionlab trace. "-" is the standard input.
        complete: Whether you know that no line is missing. By default, the verdict is "unknown" if
            the trace shows signs of a gap, or if one missing reply would explain a violation.

    Returns:
        The verdict. For an invalid run, it names the first event that no allowed run explains.

    Raises:
        ValueError: An argument is out of range, or the file is not such a trace. For a Raft
            that only prints, use `test_raft`.
        OSError: A file cannot be read.

    Example:
        >>> import electionlab as el
        >>> el.conform(el.museum.run("double-vote").run.cluster().trace).rule
        'one_vote_per_term'
    """
    complete = truth("complete", complete)
    source = "trace" if isinstance(trace, Trace) else path_of("trace", trace)
    try:
        if isinstance(trace, Trace):
            data = "\n".join(trace.file_lines()).encode()
        elif str(source) == "-":
            data = _in_utf8(untrusted.read_input(_MAX_BYTES))
        else:
            data = _in_utf8(untrusted.read_bytes(source, _MAX_BYTES))
        record = _read_record(data)
    except ValueError as error:
        raise ValueError(untrusted.shown(f"{source}: {error}")) from None
    return _judge_record(record, complete, data)


def _in_utf8(data: bytes) -> bytes:
    # Convert UTF-16, which PowerShell uses for redirected output.
    if data[:2] in (b"\xff\xfe", b"\xfe\xff"):
        return data.decode("utf-16", errors="replace").encode()
    return data.removeprefix(b"\xef\xbb\xbf")


def _read_record(data: bytes) -> Record:
    if not data or data.isspace():
        raise ValueError("the file is empty")
    lines = io.BytesIO(data)
    first = data[: untrusted.MAX_TEXT].partition(b"\n")[0].strip()
    if first.startswith(b"{") and json.dumps(FORMAT).encode() in first:
        return native.read(untrusted.parse_json(next(lines)), lines)
    record = etcd.read(lines)
    if not record.events:
        raise ValueError(_NOT_A_TRACE)
    return record


class _Finding(NamedTuple):
    """The result of checking a record.

    Attributes:
        broken: The first violation, if any.
        doubt: A reason why there is no verdict, even if a rule seems to be broken.
        certain_at: The line at which the replay stopped.
        replayed: False if the record has a gap, or cannot be checked for another reason.
    """

    broken: BrokenRuleError | None = None
    doubt: str = ""
    certain_at: int = 0
    replayed: bool = True


def _replay(record: Record, events: Iterable[RaftEvent], lenient: bool) -> _Finding:
    replay = Replay(record, lenient)
    for e in events:
        try:
            replay.judge(e)
        except BrokenRuleError as broken:
            # Report the first violation of this rule. The replay may have excused earlier
            # violations, because a missing trace line could explain them. But now the rule is
            # certainly broken.
            same = (first for first in replay.excused if first.rule == broken.rule)
            return _Finding(next(same, broken.by(e.server, e.line)), certain_at=e.line)
    if not replay.excused:
        return _Finding()
    doubt = (
        "the trace may just lack a line, such as the arrival of a reply, so pass "
        "--complete if you know that it does not"
    )
    return _Finding(replay.excused[0], doubt)


def _violation_before(gap: Gap, record: Record) -> _Finding | None:
    """Replays an etcd trace up to the first sign of a gap, and returns any certain violation.

    This check comes first, because a real violation can make a complete trace look as if later
    lines were missing.
    """
    found = _replay(record, (e for e in record.events if e.line < gap.line), lenient=True)
    if found.broken is None or found.doubt:
        return None
    suspect = record.may_lack_restart or found.broken.rule in _RULES_BROKEN_BY_GAPS
    return None if suspect and gap.line - found.certain_at <= _LINES_UNTIL_GAP_SHOWS else found


def _find_violation(record: Record, complete: bool) -> _Finding:
    if len(record.servers) > MAX_SERVERS:
        doubt = f"the record names {len(record.servers)} servers, but the model has {MAX_SERVERS}"
        return _Finding(doubt=doubt, replayed=False)
    # An etcd trace does not count its lines, so some may be missing unless the caller knows better.
    lenient = record.format == "etcd" and not complete
    if (gap := record.gap) and not (complete and record.replayable):
        if lenient and record.replayable and (found := _violation_before(gap, record)):
            return found
        doubt = f"only a complete trace can be judged, but this one has a gap: {gap}"
        return _Finding(doubt=doubt, replayed=False)
    # An electionlab trace lists the servers' initial disks in its header. So it can be checked even
    # if no event shows a term, vote or entry.
    if not record.disks and all(e.term is None for e in record.events):
        return _Finding(doubt="no event shows a term, a vote or an entry", replayed=False)
    found = _replay(record, record.events, lenient)
    if found.broken:
        return found
    if e := next((e for e in record.events if e.kind == "broken"), None):
        description = "breaks an invariant in a part of its state that only the simulator could see"
        return _Finding(BrokenRuleError(e.detail, description).by(e.server, e.line))
    if record.cut_line:
        doubt = f"line {record.cut_line} is cut short, but Raft allows the events before it"
        return _Finding(doubt=doubt)
    return found


def _assumption(record: Record) -> str:
    words = "the record is complete"
    silent = set(record.servers) - {e.server for e in record.events}
    if silent and record.format == "etcd":
        words += untrusted.shown(f"; the servers {server_set(silent)} have no lines in the file")
    return words


def _judge_record(record: Record, complete: bool, data: bytes) -> Conformance:
    broken, doubt, _, replayed = _find_violation(record, complete)
    lines = [e.line for e in record.events]
    kinds = collections.Counter(e.message.kind if e.message else e.kind for e in record.events)
    unchecked = _RULES_OF_READS if record.format == "etcd" else ()
    unread = record.unread.commonest()
    about: dict[str, Any] = {
        "kinds": dict(kinds.most_common()),
        "unchecked": unchecked if replayed else tuple(RULES),
        "unread_lines": sum(group.count for group in unread),
        "unread": tuple(unread[:_MAX_UNREAD_GROUPS]),
        "events": len(lines),
        "format": record.format,
        "_record": record,
        "assumption": _assumption(record) if replayed else "",
        "warnings": liveness.warnings(record) if replayed else (),
    }
    if broken is None:
        if doubt:
            return Conformance(verdict="unknown", sentence=doubt, **about)
        sentence = f"Raft allows all {counted(len(lines), 'event')}"
        return Conformance(verdict="valid", sentence=sentence, **about)
    sentence = untrusted.shown(f"server {broken.server} {broken.description}", 600)
    if record.doubt and broken.line >= record.doubt[0]:
        doubt = record.doubt[1]
    if doubt:
        sentence = f"at line {broken.line}, {sentence}; however, {doubt}"
        return Conformance(verdict="unknown", sentence=sentence, **about)
    evidence = {
        number: untrusted.shown(re.sub(r"\x1b\[[\d;]*m", "", line.decode(errors="replace")).strip())
        for number, line in enumerate(io.BytesIO(data), start=1)
        if number in (broken.earlier, broken.line)
    }
    return Conformance(
        verdict="invalid",
        event=lines.index(broken.line),
        line=broken.line,
        rule=broken.rule,
        sentence=sentence,
        protects=RULES[broken.rule],
        evidence=evidence,
        **about,
    )
