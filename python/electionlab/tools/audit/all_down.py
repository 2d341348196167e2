"""Recognises a leader change during which all members were down at the same time."""

from __future__ import annotations

import dataclasses

from electionlab.tools.audit.changes import iso
from electionlab.tools.audit.incident import ALIVE, CLOSED, Incident, Verdict
from electionlab.tools.audit.timeline import seconds, time_of
from electionlab.tools.logs.events import Kind, LogEvent
from electionlab.tools.logs.lines import utc

#: The kinds of line that a server logs only after its "start" line. etcd logs "became follower"
#: before it.
RUNNING = (ALIVE - {Kind.FOLLOWER}) | {Kind.FSYNC, Kind.LATE, Kind.PAUSE, Kind.STOP, Kind.DIED}


def with_outage_of_all(case: Incident, verdict: Verdict) -> Verdict:
    """Amends a verdict if all members were down, because it speaks only of the old leader."""
    if not (starts := _restarts_of_all(case)):
        return verdict
    record, back = case.record, starts[0].at
    who = f"All {len(starts)} members"
    if len(starts) < record.size:
        who = f"All members whose logs were given ({record.called(*record.logs)})"
    text = (
        f"{who} were down at the same time, and the first started again at {iso(utc(back))[11:19]}"
    )
    evidence = [*verdict.evidence, *starts]
    ended = case.exited({Kind.STOP, Kind.DIED})
    if case.onset < back and not ended:
        # The leader was lost before the last member went down, so the verdict still holds.
        text += f". Before that, {verdict.text.replace('The ', 'the ', 1).replace('It ', 'it ', 1)}"
        return dataclasses.replace(verdict, text=text, evidence=evidence, restarts=starts)
    cause = verdict.cause if verdict.cause in ("killed", "stopped") else "exited"
    alive = max(record.all(RUNNING, before=back), key=time_of, default=None)
    errors = case.errors(alive.at - 2, back) if alive else []
    ended = ended or next((error for error in errors if CLOSED.search(error.detail)), None)
    if ended and ended.at < back:
        if ended.kind in {Kind.STOP, Kind.DIED}:
            cause = "stopped" if ended.kind == Kind.STOP else "killed"
        text += f". {case.name} {'was told to stop' if cause == 'stopped' else 'went down'} "
        text += f"{seconds(back - ended.at)} before that"
        return Verdict(cause, text, [ended, *starts], ended.at, restarts=starts)
    text += ". The time at which they went down was not found"
    if alive:
        text += f", but they still ran {seconds(case.elected - alive.at)} before the election"
    began = alive.at if alive else back
    return Verdict(cause, text, [alive, *starts], began, restarts=starts, timed=False)


def _restarts_of_all(case: Incident) -> list[LogEvent]:
    """Returns the members' starts after a moment at which all were down, or an empty list.

    A member was down if the next thing that it logs is a start. A running member would have logged
    the loss of its leader or of its peers first.
    """
    record = case.record
    if len(record.logs) < max(2, record.size // 2 + 1) or case.old not in record.logs:
        return []
    for start in record.all({Kind.START}, case.since, case.elected)[:20]:
        nexts = [
            log.first(RUNNING | {Kind.START}, start.at - 5e-7, case.until)
            for log in record.logs.values()
        ]
        starts = sorted((e for e in nexts if e and e.kind == Kind.START), key=time_of)
        before_election = sum(event.at < case.elected for event in starts)
        # If the old leader was followed again, these were the starts that led to its own election.
        followed = record.all({Kind.FOLLOWS}, start.at, case.elected - 1 - case.slack, case.old)
        followed = followed or record.all({Kind.TIMEOUT}, start.at, case.elected, case.old)
        if len(starts) == len(nexts) and 2 * before_election > len(starts) and not followed:
            known = case.term or record.all(RUNNING, before=start.at)
            return starts if known else []
    return []
