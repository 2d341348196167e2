"""Implements `audit`, which reads the log files and runs each step of the analysis."""

from __future__ import annotations

import bisect
import copy
import dataclasses
import itertools
import math
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from electionlab._util.call_errors import explained
from electionlab._util.untrusted import shown
from electionlab._util.validation import path_of, real_number, whole_number
from electionlab.tools.audit.all_down import with_outage_of_all
from electionlab.tools.audit.causes import after_unseen_leader, judge
from electionlab.tools.audit.changes import Change, Evidence, Member, iso
from electionlab.tools.audit.clocks import Clock, align
from electionlab.tools.audit.controllers import audit_of_controllers, of_servers, with_lease_losses
from electionlab.tools.audit.files import read_logs
from electionlab.tools.audit.gaps import gaps_in
from electionlab.tools.audit.incident import Incident, Verdict
from electionlab.tools.audit.losses import end_of, losses_in
from electionlab.tools.audit.members import MAX_MEMBERS, record_of
from electionlab.tools.audit.mixed_clusters import check_one_history, consistency_notes
from electionlab.tools.audit.next_steps import next_steps
from electionlab.tools.audit.outlook import doubt_about_calm, leaderless_at_end
from electionlab.tools.audit.result import Audit
from electionlab.tools.audit.settings import Settings, settings_at, settings_of
from electionlab.tools.audit.terms import Term, complete, terms_of
from electionlab.tools.audit.timeline import ClusterLog, time_of
from electionlab.tools.audit.to_trace import Views
from electionlab.tools.audit.warning_signs import warning_signs
from electionlab.tools.logs.events import Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, ZOOKEEPER
from electionlab.tools.logs.lines import utc

#: The folder with example logs from a real three-member etcd cluster. Its leader changes were
#: caused on purpose.
EXAMPLE = Path(__file__).with_name("example")

#: With these causes, the entry itself asks for the missing logs.
_OPEN_CAUSES = ("unknown", "unreachable", "no_majority")
_QUOTED_KINDS = {
    Kind.WON, Kind.LEADER, Kind.ACQUIRES, Kind.FOLLOWS, Kind.FOLLOWER, Kind.CANDIDATE, Kind.TIMEOUT,
    Kind.LOST, Kind.HIGHER, Kind.NO_QUORUM, Kind.RESIGNS, Kind.DEPOSED, Kind.LEADERLESS, Kind.RETRY,
    Kind.SILENCE, Kind.LINK, Kind.HANDOVER, Kind.TRANSFER, Kind.ASKED,
}  # fmt: skip

Paths = str | os.PathLike[str] | Iterable[str | os.PathLike[str]]


@explained
def audit(
    paths: Paths = (),
    *,
    example: bool = False,
    election_timeout_ms: float | None = None,
    heartbeat_ms: float | None = None,
    members: int | None = None,
) -> Audit:
    """Finds every lost leader and every election in the logs of a cluster, and explains why.

    Args:
        paths: The logs of some or all members of an etcd, Consul, Nomad, Vault or ZooKeeper
            cluster, in any order. They may be gzipped or rotated. A folder, a zip file or a tar
            file stands for the files in it, and "-" for the standard input. Files that are not
            such logs are skipped with a note. The logs of Kubernetes controllers may be given
            too, or alone.
        example: Audit the logs of a real etcd cluster that come with the package.
        election_timeout_ms: The election timeout (ZooKeeper: tickTime times syncLimit). By default
            it is read from the logs.
        heartbeat_ms: The heartbeat interval (ZooKeeper: tickTime). By default it is read from the
            logs.
        members: The number of voting members. By default it is read from the logs.

    Raises:
        ValueError: No file is in a known format, or the logs are from more than one cluster.
        OSError: A file cannot be read.

    Example:
        >>> import electionlab as el
        >>> [change.cause for change in el.audit(example=True).changes]
        ['paused', 'disk', 'quorum']
    """
    timeout, beat = (
        None if value is None else real_number(name, value, above=0) / 1e3
        for name, value in (
            ("election_timeout_ms", election_timeout_ms),
            ("heartbeat_ms", heartbeat_ms),
        )
    )
    size = None if members is None else whole_number("members", members, 1, MAX_MEMBERS)
    every, files, about_files = read_logs(_read_paths(paths, example))
    if not (logs := of_servers(every)):
        return audit_of_controllers(every, files, about_files)
    record = record_of(logs)
    record.size = size or record.size
    complete(record)
    check_one_history(record)
    clocks = align(record)
    record.notes += consistency_notes(record, clocks)
    record.gaps = {member: gaps_in(log, record.form) for member, log in record.logs.items()}
    # Do not report gaps in the logs if any line has an unknown author, or if repeated lines were
    # dropped during reading. In both cases, a complete file could appear to have gaps.
    if not (record.unattributed.events or any(log.thinned for log in logs)):
        record.notes += _notes_on_gaps(record)
    settings = settings_of(record, timeout, beat)
    terms = terms_of(record)
    cases = list(_incidents(record, terms, settings, clocks))
    cases += list(
        _incidents_without_election(record, terms, [case for case, _ in cases], settings, clocks)
    )
    if any(case.loss or not case.won.term for case, _ in cases):
        cases.sort(key=lambda pair: (pair[0].loss or pair[0].won).at)
    lost = cases[-1][0].loss if cases else None
    search = leaderless_at_end(record, lost.at if lost else None, settings.timeout)
    leaders = [term.leader for term in terms if term.leader]
    listed = tuple(_describe_member(record, m, clocks.get(m, Clock())) for m in record.members)
    changes = tuple(itertools.starmap(_describe_change, cases))
    signs = tuple(warning_signs(record, logs))
    doubt = "" if cases else doubt_about_calm(record, leaders)
    lines = _last_lines(record) if doubt else []
    named = list(_name_peers(record, lines))
    result = Audit(
        system=record.form.name,
        members=listed,
        changes=changes,
        election_timeout_ms=round(settings.timeout * 1e3, 3),
        heartbeat_ms=round(settings.heartbeat * 1e3, 3),
        settings_source=settings.source,
        files=files,
        notes=(
            *about_files,
            *record.notes,
            *named,
            *_notes_on_logs(
                record, size, bool(named) or any(c.cause in _OPEN_CAUSES for c in changes)
            ),
            *_notes_on_terms(record, terms),
        ),
        leaderless=search,
        doubt=doubt,
        last_lines=tuple(_quote_event(record, event) for event in lines),
        warning_signs=signs,
        next_steps=tuple(next_steps(changes, signs, search)),
        _views=Views(record, cases),
    )
    return with_lease_losses(result, record, every)


def _read_paths(paths: Paths, example: bool) -> dict[str, Path]:
    several = isinstance(paths, Iterable) and not isinstance(paths, (str, bytes))
    given = [path_of("paths", path) for path in (paths if several else [paths])]  # type: ignore[union-attr]
    if example:
        if given:
            raise ValueError(f"paths={str(given[0])!r}: must be left out for the example")
        return {path.name: path for path in sorted(EXAMPLE.iterdir())}
    return {"stdin" if str(path) == "-" else str(path): path for path in sorted(given)}


def _incidents(
    record: ClusterLog, terms: list[Term], common: Settings, clocks: dict[str, Clock]
) -> Iterator[tuple[Incident, Verdict]]:
    since = -math.inf
    for place, (old, new) in enumerate(itertools.pairwise(terms)):
        since = old.began.at if old.began else since
        if new.began:
            later = (term.began.at for term in terms[place + 2 : place + 9] if term.began)
            settings = settings_at(record, common, old.leader, since)
            span = (since, next(later, math.inf))
            error = clocks.get(old.leader, Clock()).error(*span)
            case = Incident(record, old, new.began, span, settings, error)
            if followed := case.unseen_leader() or case.last_before_silence():
                span = (followed.at, span[1])
                later_case = Incident(record, Term(0, "", None), new.began, span, settings, error)
                yield later_case, after_unseen_leader(case)
            else:
                yield case, with_outage_of_all(case, judge(case))


def _incidents_without_election(
    record: ClusterLog,
    terms: list[Term],
    listed: list[Incident],
    common: Settings,
    clocks: dict[str, Clock],
) -> Iterator[tuple[Incident, Verdict]]:
    losses = losses_in(record, terms, listed, common.timeout)
    starts = sorted([*(loss.at for loss in losses), *(case.elected for case in listed), math.inf])
    for loss in losses:
        limit = starts[bisect.bisect_right(starts, loss.at)]
        settings = settings_at(record, common, loss.leader, loss.at)
        end = end_of(record, loss, limit, settings.timeout)
        span = (loss.since, limit)
        error = clocks.get(loss.leader, Clock()).error(*span)
        first = loss.lines[0] if end.kind == Kind.END else None
        case = Incident(
            record, Term(loss.term, loss.leader, None), end, span, settings, error, first
        )
        yield case, judge(case)


def _describe_change(case: Incident, verdict: Verdict) -> Change:
    record, took = case.record, case.elected - case.failed_at(verdict)
    split = case.split_votes()
    sentence = verdict.text
    if split:
        terms = sorted({event.term for event in split})
        where = f"term {terms[0]}" if len(terms) == 1 else f"{len(terms)} terms"
        sentence += f"; split votes in {where} prolonged the election"
    if barred := record.all({Kind.NON_VOTER}, case.elected - took, case.elected)[:1]:
        sentence += f"; {record.called(barred[0].member)} could not run, because it was not a voter"
    timed = _failure_is_timed(case, verdict) and not case.loss and _shows_failure(case, verdict)
    last = case.loss or case.won
    lines = {
        (e.file, e.line): e for e in (last, *verdict.evidence, *split[:2], *barred) if e and e.line
    }
    sentences = [re.sub("^(server|the) ", lambda word: word[0].capitalize(), sentence) + "."]
    if verdict.cause in _OPEN_CAUSES:
        # If the old leader is not known, an earlier line may name it.
        after = max(case.since, last.at - took - 4 * case.timeout) if case.old else last.at - 3600
        more = _last_lines(record, after, case.elected)
        if not case.new:
            more += _last_lines(record, case.elected, min(case.until, last.at + 4 * case.timeout))
        lines |= {(e.file, e.line): e for e in more}
        sentences += _name_peers(record, [e for e in more if record.name(e.peer) not in sentence])
    return Change(
        at=utc(last.at),
        from_=record.name(case.old) or None,
        to=record.name(case.new) or None,
        term=case.won.term or None,
        without_leader_ms=round(took * 1e3) if timed else None,
        estimated=verdict.began is None or case.won.coarse,
        cause=verdict.cause,
        sentence=" ".join(sentences),
        evidence=tuple(_quote_event(record, e) for e in sorted(lines.values(), key=time_of)),
        all_down=bool(verdict.restarts),
    )


def _last_lines(
    record: ClusterLog, after: float = -math.inf, before: float = math.inf
) -> list[LogEvent]:
    """The last lines about elections, for a reader to judge where the rules find no cause."""
    # One line of each kind, so that a run of retries does not push out the line that began it.
    latest = {
        (e.kind, e.member, e.peer): e for e in record.all(_QUOTED_KINDS, after, before + 1e-6)
    }
    return sorted({(e.file, e.line): e for e in latest.values() if e.line}.values(), key=time_of)[
        -6:
    ]


def _name_peers(record: ClusterLog, lines: list[LogEvent]) -> Iterator[str]:
    if peers := {event.peer for event in lines} - {"", *(event.member for event in lines)}:
        yield f"The lines below name {record.called(*peers)}."


def _shows_failure(case: Incident, verdict: Verdict) -> bool:
    """Whether a line shows the old leader's failure. If not, it may have been long before."""
    noticed = case.first_suspicion and (case.first_suspicion.peer or case.form is ZOOKEEPER)
    return bool(case.old or noticed or verdict.began is not None)


def _failure_is_timed(case: Incident, verdict: Verdict) -> bool:
    """Whether the logs show when the old leader failed, without the help of a guessed timeout."""
    if case.settings.source != "assumed" or not verdict.timed:
        return verdict.timed
    if verdict.began is None:
        return False
    # The rules also use the timeout to choose among lines, so see whether another guess moves the
    # failure. Clusters that do not keep the default mostly have up to five times as much.
    other = copy.copy(case)
    other.timeout *= 5
    other.settings = dataclasses.replace(case.settings, timeout=other.timeout)
    second = with_outage_of_all(other, judge(other))
    if second.cause != verdict.cause or second.began is None:
        second = verdict
    return abs(other.failed_at(second) - case.failed_at(verdict)) < 0.05


def _quote_event(record: ClusterLog, event: LogEvent) -> Evidence:
    return Evidence(
        utc(event.at),
        record.name(event.member),
        shown(event.file),
        event.line,
        shown(event.text, 8000),
        record.short_text(event),
        event.coarse,
    )


def _describe_member(record: ClusterLog, member: str, clock: Clock) -> Member:
    files = tuple(map(shown, dict.fromkeys(event.file for event in record.log(member).events)))
    low, high = (round(x * 1e3) if math.isfinite(x) else None for x in (clock.low, clock.high))
    offset = None if low is None and high is None else round(clock.ahead * 1e3)
    return Member(record.name(member), shown(member), files, offset, (low, high))


def _notes_on_logs(record: ClusterLog, given_size: int | None, is_asked_for: bool) -> Iterator[str]:
    missing = [member for member in record.members if member not in record.logs]
    stated = given_size or record.all({Kind.VOTERS})
    if not record.logs and not record.unattributed.events:
        yield (
            "The servers must log at level INFO or finer, with a date and time in every line. If "
            "you exported the logs from a log service, export the raw lines."
        )
    elif record.logs and len(record.members) < record.size == 3 and not stated:
        yield "Found no count of the members, so 3 are assumed (set it with --members)."
    elif 0 < len(record.logs) < record.size and not is_asked_for:
        count = record.size - len(record.logs)
        who = (
            record.called(*missing)
            if len(missing) == count
            else f"{count} of {record.size} members"
        )
        yield f"Found no lines from {who}, so some causes may be unknown."
    if record.unattributed.first({Kind.WON, Kind.LATE, Kind.FSYNC, Kind.SILENCE}):
        yield "Some lines do not say who wrote them. One file per member gives better results."
    roles = record.all({Kind.FOLLOWER, Kind.CANDIDATE})
    if any(event.coarse for event in roles):
        hint = " etcd logs milliseconds with --logger=zap." if record.form is ETCD else ""
        yield f"The logs give times in whole seconds, so durations are rough.{hint}"
    if roles and not any(event.zoned for event in roles):
        yield "Found no time zone, so the times are taken as UTC."


def _notes_on_gaps(record: ClusterLog) -> Iterator[str]:
    for member, gaps in record.gaps.items():
        if inner := [gap for gap in gaps if math.isfinite(gap[0])]:
            start, end = (iso(utc(at)) for at in min(inner))
            yield f"The log of {record.called(member)} lacks lines between {start} and {end}."


def _notes_on_terms(record: ClusterLog, terms: list[Term]) -> Iterator[str]:
    if unseen := [term for term in terms[1:] if not term.began]:
        which = ", ".join(f"{record.called(t.leader)} in term {t.number}" for t in unseen[:10])
        more = f" and {len(unseen) - 10} more" if len(unseen) > 10 else ""
        yield f"Some elections are not listed, because their lines were not found: {which}{more}."
