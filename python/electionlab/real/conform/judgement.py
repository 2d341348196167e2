"""Reads a record, chooses a judge for it, and returns the verdict."""

from __future__ import annotations

import dataclasses
import io
import itertools
import json
import os
import re
import textwrap
from typing import TYPE_CHECKING, Any, Literal

from electionlab.cluster import outside
from electionlab.cluster.checks import no_such, path_of, whole_number
from electionlab.cluster.observed import ObservedTrace
from electionlab.cluster.protocols import Protocol
from electionlab.cluster.trace import FORMAT, Trace
from electionlab.real.conform import etcd, lab, text
from electionlab.real.conform.excerpt import Excerpt
from electionlab.real.conform.facts import Facts
from electionlab.real.conform.model import MOST_SERVERS, Quorums
from electionlab.real.conform.record import Event, Record
from electionlab.real.conform.replay import Replay
from electionlab.real.conform.rules import RULES, BrokenRuleError

if TYPE_CHECKING:
    from matplotlib.axes import Axes

#: What a record may leave out.
MISSING = {
    "nothing": "the record is complete",
    "events": "events may be missing, but every restart is recorded",
    "restarts": "any event may be missing, even a restart",
}
_MOST_BYTES = 256_000_000
#: A large gap shows within this many lines.
_NEAR = 200


@dataclasses.dataclass(frozen=True, kw_only=True)
class Conformance:
    """Whether Raft allows a recorded run.

    Attributes:
        verdict: "valid", "invalid" or "unknown".
        event: The first event that no allowed run explains, counted from 0, or None.
        line: That event's line in the file, counted from 1, or None.
        rule: The rule that the event breaks, or None; docs/conform.md lists the rules.
        sentence: The reason for the verdict.
        protects: The promise that the checker reports once breaking this rule does harm, if any.
        evidence: The text of that line and of the line that it contradicts, by line number.
        events: The number of events in the record.
        format: "etcd", "electionlab" or "text".
        missing: What the record was allowed to leave out; see `conform`.
        assumption: The same in words.
    """

    verdict: Literal["valid", "invalid", "unknown"]
    event: int | None = None
    line: int | None = None
    rule: str | None = None
    sentence: str
    protects: str | None = None
    evidence: dict[int, str] = dataclasses.field(default_factory=dict, repr=False)
    events: int
    format: str
    missing: str
    assumption: str = dataclasses.field(repr=False)
    _record: Record = dataclasses.field(repr=False, compare=False)

    def summary(self) -> dict[str, Any]:
        """Returns the attributes as a dictionary, as ``--json`` prints them."""
        return {name: value for name, value in vars(self).items() if name != "_record"}

    def __str__(self) -> str:
        head = f": line {self.line} (event {self.event}) breaks {self.rule}" if self.rule else ""
        lines = [self.verdict + head, *textwrap.wrap(self._headline + ".", 96)]
        lines += [f"{n:>7} | {outside.shown(line, 400)}" for n, line in self.evidence.items()]
        return "\n".join([*lines, *textwrap.wrap(f"Assumed: {self.assumption}.", 96)])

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
        """Up to 2,000 events that lead to the verdict, one per millisecond."""
        return self._excerpt(2000).trace

    def plot(self, *, ax: Axes | None = None, events: int = 24) -> Axes:
        """Draws a space-time diagram around the refused event, or else of the end of the run.

        Args:
            ax: Axes to draw on, or None for a new figure.
            events: How many events to show before each line of `evidence`; 1 to 1000.
        """
        from electionlab.real.conform.pictures import plot_excerpt

        excerpt = self._excerpt(whole_number("events", events, 1, 1000))
        return plot_excerpt(excerpt, self._headline, ax)

    def to_html(self, path: str | os.PathLike[str]) -> None:
        """Writes a debugger page of `trace`, which opens at the refused event."""
        excerpt = self._excerpt(2000)
        bookmarks = {
            f"Line {n}: {self.sentence if n == self.line else 'the earlier event'}.": step
            for n, step in excerpt.steps().items()
        }
        title = f"{self.verdict}: {self.rule}" if self.rule else self.verdict
        renamed = [(n, name) for n, name in enumerate(excerpt.servers, start=1) if str(n) != name]
        title += "".join(f", node {node} is server {name}" for node, name in renamed)
        excerpt.trace.to_html(path, title=title, bookmarks=bookmarks, view="full")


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
            trace of etcd's raft library, a trace of this lab, or a text log. "-" is the standard
            input.
        protocol: "raft", "raft_log", `Raft` or `RaftLog`. All mean the whole of Raft with any of
            its variants. For a text log, an instance also supplies ``servers`` and the quorum.
        pattern: A pattern file that describes a text log. The default is the ready pattern "mit".
        missing: What the record may leave out: "nothing", "events" (but no restart) or "restarts"
            (and any other event). By default, a trace counts as complete unless it shows signs of
            gaps, and a text log may leave out events.
        servers: The number of servers in the cluster of a text log.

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
        servers = whole_number("servers", servers, 1, MOST_SERVERS)
    elif isinstance(protocol, Protocol):
        servers = protocol.nodes
    phrases = None if pattern is None else text.read_pattern(pattern)
    source = "trace" if isinstance(trace, Trace) else path_of("trace", trace)
    try:
        if isinstance(trace, Trace):
            data = "\n".join(trace.file_lines()).encode()
        elif str(source) == "-":
            data = _in_utf8(outside.read_input(_MOST_BYTES))
        else:
            data = _in_utf8(outside.read_bytes(source, _MOST_BYTES))
        record = _read(data, phrases, servers)
    except ValueError as error:
        raise ValueError(outside.shown(f"{source}: {error}")) from None
    if isinstance(protocol, Protocol) and record.format == "text":
        record.quorum = protocol.options["quorum"]
    return _judge(record, missing, data)


def _in_utf8(data: bytes) -> bytes:
    if data[:2] in (b"\xff\xfe", b"\xfe\xff"):  # as PowerShell redirects output
        return data.decode("utf-16", errors="replace").encode()
    return data.removeprefix(b"\xef\xbb\xbf")


def _read(data: bytes, pattern: text.Pattern | None, servers: int | None) -> Record:
    if not data or data.isspace():
        raise ValueError("the file is empty")
    lines = io.BytesIO(data)
    if pattern is None:
        first = data[: outside.MOST_TEXT].partition(b"\n")[0].strip()
        if first.startswith(b"{") and json.dumps(FORMAT).encode() in first:
            return lab.read(outside.parse_json(next(lines)), lines)
        if first.startswith(b"{") or re.search(rb'"tag": ?"trace"', data):
            return etcd.read(lines)
    return text.read(lines, pattern or text.read_pattern("mit"), servers)


def _first_broken(record: Record, missing: str) -> tuple[Event, BrokenRuleError] | None:
    for _, group in itertools.groupby(record.events, lambda e: e.kind == "reset"):
        events = list(group)
        replays = missing == "nothing" and record.replayable
        judge = Replay(record) if replays else Facts(record, events, missing)
        for e in events:
            try:
                judge.judge(e)
            except BrokenRuleError as broken:
                return e, broken
    for e in record.events:
        if e.kind == "broken":
            deed = "breaks a promise in a part of its state that only the simulator could see"
            return e, BrokenRuleError(e.detail, deed)
    return None


def _broken_before_gap(record: Record, gap: int) -> tuple[Event, BrokenRuleError] | None:
    """Judges the start of a trace as complete, because a mistake can later look like a gap."""
    end = gap if record.missing == "events" else gap - _NEAR
    if record.format != "etcd" or not record.replayable:
        return None
    start = dataclasses.replace(record, events=[e for e in record.events if e.line < end])
    found = _first_broken(start, "nothing")
    return None if found is None or _gap_explains(record, *found) else found


def _gap_explains(record: Record, leader: Event, broken: BrokenRuleError) -> bool:
    """Whether a gap that left no sign could hide what an accused server seems to lack."""
    if broken.rule != "leader_has_quorum" or leader.voters is None:
        return broken.rule.startswith(("commit_has", "commit_in", "commit_follows", "terms_come"))
    sent = (e.message for e in record.events if e.message and e.line < leader.line)
    wanted = "VoteReply", leader.server, leader.term, True
    granted = frozenset(m.sender for m in sent if (m.kind, m.receiver, m.term, m.ok) == wanted)
    return Quorums.of(record).wins(leader.server, leader.voters, granted)


def _obstacle(record: Record) -> str:
    """Says why a record cannot be judged at all, if that is so."""
    if len(record.servers) > MOST_SERVERS:
        return f"the record names {len(record.servers)} servers, but the model has {MOST_SERVERS}"
    if not any(e.term is not None or e.message or e.detail or e.commit for e in record.events):
        if record.format == "text":
            return "the pattern finds no term, vote or entry in these lines, so adapt its phrases"
        if not record.disks:  # the header of a lab trace already describes an allowed start
            return "no event shows a term, a vote or an entry"
    return ""


def _judge(record: Record, asked: str | None, data: bytes) -> Conformance:
    missing, obstacle, found = asked or record.missing, _obstacle(record), None
    gap = None if asked else record.gap
    if not obstacle:
        if gap and (found := _broken_before_gap(record, gap[0])):
            missing, gap = "nothing", None
        else:
            found = _first_broken(record, missing)
    events = [e for e in record.events if e.kind != "reset"]
    about: dict[str, Any] = {
        "events": len(events), "format": record.format, "missing": missing, "_record": record,
        "assumption": MISSING[missing] + (f" (line {gap[0]} {gap[1]})" if gap else ""),
    }  # fmt: skip
    if obstacle:
        return Conformance(verdict="unknown", sentence=obstacle, **about)
    if found is None:
        sentence = f"none of the {len(events):,} events contradicts Raft or another event"
        if missing == "nothing" and record.replayable:
            sentence = f"Raft allows all {len(events):,} events"
        return Conformance(verdict="valid", sentence=sentence, **about)
    e, broken = found
    sentence = outside.shown(f"server {e.server} {broken.deed}", 600)
    if record.format == "text" and broken.rule.endswith("never_decreases") and not asked:
        about["assumption"] += (
            "; if the server restarted or an old instance still prints, use --missing restarts"
        )
    if record.doubt:
        sentence = f"at line {e.line}, {sentence}; however, {record.doubt}"
        return Conformance(verdict="unknown", sentence=sentence, **about)
    evidence = {
        number: outside.shown(line.decode(errors="replace").strip())
        for number, line in enumerate(io.BytesIO(data), start=1)
        if number in (broken.earlier, e.line)
    }
    return Conformance(
        verdict="invalid", event=events.index(e), line=e.line, rule=broken.rule, sentence=sentence,
        protects=RULES[broken.rule], evidence=evidence, **about,
    )  # fmt: skip
