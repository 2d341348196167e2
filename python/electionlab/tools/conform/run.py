"""Implements `conform`, which checks a recorded run against Raft's rules."""

from __future__ import annotations

import dataclasses
import io
import json
import os
import re
import textwrap
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from electionlab._util import untrusted
from electionlab._util.call_errors import explained
from electionlab._util.validation import no_such, path_of, whole_number
from electionlab.protocols.catalog import Protocol
from electionlab.tools.conform import coverage, liveness, printing
from electionlab.tools.conform.complete.replay import Replay
from electionlab.tools.conform.excerpt import Excerpt
from electionlab.tools.conform.partial.search import explain
from electionlab.tools.conform.readers import etcd, native, text
from electionlab.tools.conform.record import RaftEvent, Record
from electionlab.tools.conform.rules import (
    RULES,
    BrokenRuleError,
    OutOfStepsError,
    StepLimit,
    listed,
)
from electionlab.tools.conform.spec import MAX_SERVERS
from electionlab.tools.conform.unread import UnreadLines
from electionlab.tools.logs.lines import COLOUR
from electionlab.traces.observed import ObservedTrace
from electionlab.traces.trace import FORMAT, Trace

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

#: The argument ``missing`` of `conform` says which events a recorded run may lack. This dict maps
#: each allowed value to its meaning.
MISSING = {
    "nothing": "the record is complete",
    "events": "events may be missing, but every restart is recorded",
    "restarts": "any event may be missing, even a restart",
}
#: How many kinds of lines that were not understood a result has, and how many of them it prints.
_UNREAD_KEPT, _UNREAD_PRINTED = 20, 3
_HASHICORP = re.compile(rb": (?:entering (?:follower|candidate) state|election won): ")
_ABOUT_LEADERS = re.compile(r"lead|\bwon\b|\bwins?\b|elected|majority", re.IGNORECASE)
_MAX_BYTES = 256_000_000
#: Missing trace lines can cause a false violation before the trace shows that any are missing. A
#: violation may therefore be ignored if evidence of missing lines follows within this many lines.
_NEAR = 200
#: If a trace lacks a few lines, a valid run can appear to break these Raft rules. The false
#: violation may be the first sign that lines are missing.
_LIKE_GAPS = (
    "commit_has_quorum", "commit_in_own_term", "commit_follows_leader", "terms_come_from_elections",
    "leader_has_quorum", "log_matching", "message_was_sent",
)  # fmt: skip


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
        explanation: For a valid record with gaps, the elections that need unrecorded votes.
        warnings: Elections that never end or never stop. They do not change the verdict.
        events: The number of events in the record.
        kinds: The number of events of each kind.
        unchecked: The rules that could not be checked at all, each with what the record lacks.
        unread_lines: The number of lines that were not understood.
        unread: The 20 commonest kinds of such lines. Each has a ``count``, the ``line`` and the
            ``text`` of the first one, and a ``reason``.
        format: "etcd", "electionlab" or "text".
        missing: What the record was allowed to leave out; see `conform`.
        assumption: The meaning of `missing`, as a sentence.
    """

    verdict: Literal["valid", "invalid", "unknown"]
    event: int | None = None
    line: int | None = None
    rule: str | None = None
    sentence: str
    protects: str | None = None
    evidence: dict[int, str] = dataclasses.field(default_factory=dict, repr=False)
    explanation: tuple[str, ...] = dataclasses.field(default=(), repr=False)
    warnings: tuple[str, ...] = dataclasses.field(default=(), repr=False)
    events: int
    kinds: dict[str, int] = dataclasses.field(repr=False)
    unchecked: dict[str, tuple[str, ...]] = dataclasses.field(repr=False)
    unread_lines: int
    unread: tuple[UnreadLines, ...] = dataclasses.field(repr=False)
    format: str
    missing: str
    assumption: str = dataclasses.field(repr=False)
    _record: Record = dataclasses.field(repr=False, compare=False)

    def summary(self) -> dict[str, Any]:
        """Returns the attributes as a dictionary, as ``--json`` prints them."""
        fields = {name: value for name, value in vars(self).items() if name != "_record"}
        return fields | {"unread": [dataclasses.asdict(lines) for lines in self.unread]}

    def __str__(self) -> str:
        head = f": line {self.line} (event {self.event}) breaks {self.rule}" if self.rule else ""
        lines = [self.verdict + head, *textwrap.wrap(self._headline + ".", 96)]
        lines += [f"{n:>7} | {untrusted.shown(line, 400)}" for n, line in self.evidence.items()]
        lines += [line for w in self.warnings for line in textwrap.wrap(f"Warning: {w}.", 96)]
        lines += self._coverage()
        return "\n".join([*lines, *textwrap.wrap(f"Assumed: {self.assumption}.", 96)])

    def _coverage(self) -> list[str]:
        """Says what was read, what was not understood, and which rules could not be checked."""
        counts = ", ".join(f"{count:,} {kind}" for kind, count in self.kinds.items())
        lines = _wrapped(f"Read: {counts or 'no event'}.")
        if self.unread:
            lines.append(f"Not understood: {_count(self.unread_lines, 'line')}.")
        for group in self.unread[:_UNREAD_PRINTED]:
            more = f", like {_count(group.count - 1, 'other line')}" if group.count > 1 else ""
            lines.append(f"{group.line:>7} | {group.text}")
            lines.append(f"{'':>7}   {group.reason}{more}")
        if self.unchecked:
            # After a violation, the names of the other rules would only distract from it.
            names = "" if self.verdict == "invalid" else f" ({', '.join(self.unchecked)})"
            lines += _wrapped(f"Not checked: {len(self.unchecked)} of {len(RULES)} rules{names}.")
        lacking = dict.fromkeys(need for needs in self.unchecked.values() for need in needs)
        if (wanted := [n for n in lacking if "trace" not in n]) and self.verdict != "invalid":
            lines += _wrapped(f"To check more, show: {', '.join(wanted)}.")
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


def _wrapped(text: str) -> list[str]:
    return textwrap.wrap(text, 96, subsequent_indent="    ")


def _count(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


@explained
def conform(
    trace: str | os.PathLike[str] | Trace,
    protocol: str | Protocol | type[Protocol] = "raft",
    *,
    pattern: str | os.PathLike[str] | None = None,
    missing: str | None = None,
    servers: int | None = None,
) -> Conformance:
    """Judges whether Raft allows a recorded run.

    Args:
        trace: A `Trace`, or a file of at most 256 MB, which may be gzipped. The file can be a state
            trace of etcd's raft library, an electionlab trace, or a text log. "-" is the standard
            input.
        protocol: "raft", "raft_log", `Raft` or `RaftLog`. All mean the whole of Raft with any of
            its extensions. For a text log, an instance also supplies ``servers`` and the quorum.
        pattern: A pattern file that describes a text log, or one of the built-in patterns "mit"
            and "hashicorp". By default, the file's lines decide between these two.
        missing: What the record may leave out: "nothing", "events" (but no restart) or "restarts"
            (and any other event). By default, a trace counts as complete unless it shows signs of
            gaps, and a text log may leave out events.
        servers: The number of servers in the cluster of a text log. By default, each cluster's
            start lines tell it.

    Returns:
        The verdict. For an invalid run, it names the first event that no allowed run explains.

    Raises:
        ValueError: An argument is out of range, or the file is not a record of Raft.
        OSError: A file cannot be read.

    Example:
        >>> import electionlab as el
        >>> el.conform(el.museum.run("double-vote").run.cluster().trace).rule
        'one_vote_per_term'
    """
    name = getattr(protocol, "name", protocol)
    if name not in ("raft", "raft_log"):
        raise ValueError(f"protocol={name!r}: must be 'raft' or 'raft_log'")
    if missing not in (None, *MISSING):
        raise no_such("missing", missing, MISSING)
    if servers is not None:
        servers = whole_number("servers", servers, 1, MAX_SERVERS)
    elif isinstance(protocol, Protocol):
        servers = protocol.nodes
    phrases = None if pattern is None else text.read_pattern(pattern)
    source = "trace" if isinstance(trace, Trace) else path_of("trace", trace)
    try:
        if isinstance(trace, Trace):
            data = "\n".join(trace.file_lines()).encode()
        elif str(source) == "-":
            data = _in_utf8(untrusted.read_input(_MAX_BYTES))
        else:
            data = _in_utf8(untrusted.read_bytes(source, _MAX_BYTES))
        record = _read(data, phrases, servers)
    except ValueError as error:
        raise ValueError(untrusted.shown(f"{source}: {error}")) from None
    if isinstance(protocol, Protocol) and record.format == "text":
        record.quorum = protocol.options["quorum"]
    return _judge(record, missing, data)


def _in_utf8(data: bytes) -> bytes:
    # Convert UTF-16, which PowerShell uses for redirected output.
    if data[:2] in (b"\xff\xfe", b"\xfe\xff"):
        return data.decode("utf-16", errors="replace").encode()
    return data.removeprefix(b"\xef\xbb\xbf")


def _read(data: bytes, pattern: text.Pattern | None, servers: int | None) -> Record:
    if not data or data.isspace():
        raise ValueError("the file is empty")
    lines = io.BytesIO(data)
    if pattern is None:
        first = data[: untrusted.MAX_TEXT].partition(b"\n")[0].strip()
        if first.startswith(b"{") and json.dumps(FORMAT).encode() in first:
            return native.read(untrusted.parse_json(next(lines)), lines)
        if first.startswith(b"{") or re.search(rb'"tag": ?"trace"', data):
            return etcd.read(lines)
        if _HASHICORP.search(data):
            return _read_hashicorp(lines, servers)
    return text.read(lines, pattern or text.read_pattern("mit"), servers)


def _read_hashicorp(lines: Iterable[bytes], servers: int | None) -> Record:
    record = text.read(lines, text.read_pattern("hashicorp"), servers)
    if servers is None:
        # The library's servers may start long before they become voters.
        record.members, record.sized_by_starts = {}, False
    if any(e.server.endswith("raft") for e in record.events):
        record.doubt = 1, "the logger's name may stand for several servers, so name each by its ID"
    return record


class _Finding(NamedTuple):
    """The result of checking a recorded run.

    ``missing`` says which events the recording may lack.

    Attributes:
        doubt: A reason why there is no verdict, even if a rule seems to be broken.
        certain_at: The line at which a replay stopped.
    """

    missing: str
    broken: BrokenRuleError | None = None
    doubt: str = ""
    explanation: tuple[str, ...] = ()
    certain_at: int = 0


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
            return _Finding("nothing", next(same, broken.by(e.server, e.line)), certain_at=e.line)
    if not replay.excused:
        return _Finding("nothing")
    doubt = (
        "the trace may just lack a line, such as the arrival of a reply, so pass "
        "--missing nothing if it is complete, or --missing events if it is not"
    )
    return _Finding("nothing", replay.excused[0], doubt)


def _search(record: Record, missing: str, guess_restarts: bool) -> _Finding:
    budget, explanation = StepLimit(len(record.events)), []
    excused, finder = None, printing.FlawFinder(record, guess_restarts)
    try:
        for cluster in record.clusters():
            try:
                explanation += explain(cluster, cluster.events, missing, budget)
            except BrokenRuleError as broken:
                found = _Finding(missing, broken)
                if record.format == "text":
                    found = _without_flaws(finder, cluster, found)
                if not found.doubt:
                    return found
                excused = excused or found
    except OutOfStepsError:
        doubt = "the search ran out of steps, so judge the record in parts"
        return excused or _Finding(missing, doubt=doubt)
    return excused or _Finding(missing, explanation=tuple(explanation))


def _without_flaws(finder: printing.FlawFinder, cluster: Record, found: _Finding) -> _Finding:
    """Judges a refused cluster again, without each flaw of the printing that it shows signs of.

    Returns a violation that no flaw explains. If there is none, returns the first violation with
    its likely cause as the doubt.
    """
    first, causes = found, []
    while refusal := found.broken:
        for flaw in finder.flaws(cluster, refusal):
            if flaw.cause in causes:
                continue
            cured = dataclasses.replace(cluster, events=flaw.events)
            missing = max(found.missing, flaw.missing, key=list(MISSING).index)
            again = _Finding(missing)
            try:
                explain(cured, cured.events, missing, StepLimit(len(cured.events)))
            except BrokenRuleError as broken:
                # The cure may only have moved the violation, or have caused an earlier one.
                if broken.line <= refusal.line:
                    continue
                again = _Finding(missing, broken)
            cluster, found = cured, again
            causes.append(flaw.cause)
            break
        else:
            return found
    return first._replace(doubt=causes[0])


def _violation_before_gap(record: Record) -> _Finding | None:
    """Replays the trace up to the first sign of missing lines, and returns any violation found.

    This check comes first, because a real violation can make a complete trace look as if later
    lines were missing.
    """
    if record.gap is None or not record.replayable:
        return None
    sign = record.gap[0]
    found = _replay(record, (e for e in record.events if e.line < sign), lenient=True)
    if found.broken is None or found.doubt:
        return None
    suspect = record.missing == "restarts" or found.broken.rule in _LIKE_GAPS
    return None if suspect and sign - found.certain_at <= _NEAR else found


def _find(record: Record, asked: str | None) -> _Finding:
    missing = asked or record.missing
    if obstacle := _obstacle(record):
        return _Finding(missing, doubt=obstacle)
    # An etcd trace does not say whether events are missing. So `missing` is only a guess, unless
    # the caller specified it.
    guessed = asked is None and record.format == "etcd"
    if guessed and (found := _violation_before_gap(record)):
        return found
    if missing == "nothing" and record.replayable:
        found = _replay(record, record.events, guessed)
    else:
        found = _search(record, missing, asked is None)
    if not found.broken and (e := next((e for e in record.events if e.kind == "broken"), None)):
        description = "breaks an invariant in a part of its state that only the simulator could see"
        return _Finding(missing, BrokenRuleError(e.detail, description).by(e.server, e.line))
    return found


def _obstacle(record: Record) -> str:
    """Returns the reason why a recorded run cannot be checked at all, or "" if it can."""
    most = max((len(cluster.servers) for cluster in record.clusters()), default=0)
    if most > MAX_SERVERS:
        return f"the record names {most} servers, but the model has {MAX_SERVERS}"
    if not any(e.term is not None or e.message or e.detail or e.commit for e in record.events):
        if record.format == "text":
            return "the pattern finds no term, vote or entry in these lines, so adapt its phrases"
        # An electionlab trace lists the servers' initial disks in its header. So it can be checked
        # even if no event shows a term, vote or entry.
        if not record.disks:
            return "no event shows a term, a vote or an entry"
    return ""


def _assumption(record: Record, asked: str | None, found: _Finding) -> str:
    words = MISSING[found.missing]
    if record.gap and not asked and found.missing != "nothing":
        words += " (line {} {})".format(*record.gap)
    silent = set(record.servers) - {e.server for e in record.events}
    if silent and record.format == "etcd":
        words += untrusted.shown(f"; the servers {listed(silent)} have no lines in the file")
    if record.sized_by_starts:
        sizes = sorted({len(members) for members in record.members.values()})
        words += f"; the start lines show whole clusters (of {', '.join(map(str, sizes))} servers)"
    restarted = found.broken and found.broken.rule.endswith("never_decreases")
    if restarted and record.format == "text" and not asked and not found.doubt:
        words += "; if the server restarted or an old instance still prints, use --missing restarts"
    return words


def _too_little_read(record: Record, replayed: bool) -> str:
    """Returns why a record without a violation cannot be called valid, or "" if it can."""
    if record.unread.doubt:
        return f"{record.unread.doubt}, so it may hide a violation; adapt the line or the pattern"
    # A complete trace without a leader proves that there was none.
    if replayed or record.leader or any(e.role == "leader" for e in record.events):
        return ""
    doubt = "no leader was read, so no election could be judged"
    if record.format != "text":
        return doubt
    for group in record.unread.groups.values():
        if _ABOUT_LEADERS.search(group.text):
            return f"{doubt}; if line {group.line} shows one, give the pattern a phrase for it"
    if all(liveness.never_elected(cluster.events) for cluster in record.clusters() or [record]):
        return ""
    return f"{doubt}; print a leader line, or give the pattern a phrase for yours"


def _judge(record: Record, asked: str | None, data: bytes) -> Conformance:
    missing, broken, doubt, explanation, _ = found = _find(record, asked)
    lines = [e.line for e in record.events if e.kind != "reset"]
    unread = record.unread.commonest()
    about: dict[str, Any] = {
        "kinds": coverage.kinds(record),
        "unchecked": coverage.unchecked(record, missing),
        "unread_lines": sum(group.count for group in unread),
        "unread": tuple(unread[:_UNREAD_KEPT]),
        "events": len(lines),
        "format": record.format,
        "missing": missing,
        "_record": record,
        "assumption": _assumption(record, asked, found),
        "warnings": liveness.warnings(record),
    }
    if broken is None:
        replayed = missing == "nothing" and record.replayable
        if doubt := doubt or _too_little_read(record, replayed):
            return Conformance(verdict="unknown", sentence=doubt, **about)
        counted = _count(len(lines), "event")
        sentence = f"the search found votes, logs and an order that fit all {counted}"
        if replayed:
            sentence = f"Raft allows all {counted}"
        return Conformance(verdict="valid", sentence=sentence, explanation=explanation, **about)
    sentence = untrusted.shown(f"server {broken.server} {broken.description}", 600)
    if record.doubt and broken.line >= record.doubt[0]:
        doubt = record.doubt[1]
    if doubt:
        sentence = f"at line {broken.line}, {sentence}; however, {doubt}"
        return Conformance(verdict="unknown", sentence=sentence, **about)
    evidence = {
        number: untrusted.shown(COLOUR.sub("", line.decode(errors="replace")).strip())
        for number, line in enumerate(io.BytesIO(data), start=1)
        if number in (broken.earlier, broken.line, *broken.also)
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
