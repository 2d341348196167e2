"""Finds where Kubernetes controllers lost their leases, and what their own lines say about why."""

from __future__ import annotations

import bisect
import collections
import dataclasses
import datetime
import math
import os
import re
import time
from collections.abc import Iterator, Sequence
from typing import Any

from electionlab._util.json_data import json_dict
from electionlab._util.text import counted
from electionlab._util.untrusted import shown
from electionlab.tools.audit.changes import Evidence, iso, paragraph
from electionlab.tools.audit.etcd_meanwhile import EtcdHistory
from electionlab.tools.audit.timeline import seconds, time_of
from electionlab.tools.logs.leases import LeaseLine
from electionlab.tools.logs.lines import utc
from electionlab.tools.logs.scan import Log

#: The value of `Audit.system` if only controllers' logs were given.
CONTROLLERS = "Kubernetes controllers"
#: client-go's usual lease duration in seconds. The trouble that costs a lease lies within it.
_USUAL_LEASE_S = 15.0
#: A program may finish its work for this many seconds before it says "leader election lost".
_MAX_SHUTDOWN_S = 45.0

#: For each cause: the errors that show it, what happened, and what to do. The first match decides.
_CAUSES = {
    "etcd": (
        r"etcdserver: |etcd cluster is unavailable",
        "the API server answered with an error of etcd",
        "look at etcd's disks and its leader changes",
    ),
    "denied": (
        r"[Ff]orbidden|Unauthorized|x509: |provide credentials",
        "its requests failed on credentials or permissions",
        "check the controller's role, its token and the certificates",
    ),
    "taken": (
        r"the object has been modified| is held by ",
        "another process took or changed the lease",
        "look for another replica with the same lease, and for pauses of this one (CPU limits)",
    ),
    "refused": (
        r"connection re(?:fused|set)|\bEOF\b|unable to handle the request|[Tt]oo many requests"
        r"|shutting down|GOAWAY",
        "the API server refused its requests",
        "find out whether the API server or its load balancer restarted or was overloaded",
    ),
    "unreachable": (
        r"no route to host|network is unreachable|no such host|dial tcp.{0,200}i/o timeout"
        r"|connection lost",
        "it could not reach the API server",
        "check the network and DNS between the controller and the API server",
    ),
    "slow": (
        r"deadline exceeded|Client\.Timeout|[Tt]imeout(?::|\b(?!=))|time allotted|timed out",
        "its requests timed out",
        "check the latency of the API server and etcd, the network, and the controller's CPU limit",
    ),
    "unknown": (
        r"",
        "no cause was found in the lines before",
        "pass the lines before the loss and the other replicas' logs, if possible with -v=4",
    ),
}
#: Once the deadline has passed, the client's rate limiter fails every request, whatever the cause.
_ERROR_AFTER_DEADLINE = re.compile(r"rate limiter Wait|rate: Wait|context canceled")
#: client-go and controller-runtime report an orderly shutdown in the words of a loss.
_ORDERLY_SHUTDOWN = re.compile(r"context canceled|after stop sequence was engaged")


@dataclasses.dataclass(frozen=True)
class LeaseLoss:
    """A Kubernetes controller lost its lease. Most controllers exit when that happens.

    Attributes:
        at: When it gave up, by its own clock, or None if the line has no time.
        controller: The pod or host that the log names, or else the name of the file.
        lease: The lease as "namespace/name", or None if no line names it.
        cause: "slow", "refused", "unreachable", "denied", "etcd", "taken" or "unknown".
        sentence: The cause in words, and who acquired the lease next.
        etcd: What etcd's logs show for that time: "disk", "no_leader", "nothing" or "not_covered".
            None if they were not given.
        etcd_sentence: The same in words, or "".
        evidence: The lines of the controller, and then those of etcd.
    """

    at: datetime.datetime | None
    controller: str
    lease: str | None
    cause: str
    sentence: str
    etcd: str | None
    etcd_sentence: str
    evidence: tuple[Evidence, ...]

    @property
    def title(self) -> str:
        """The controller and its lease, as text."""
        return f"{self.controller} lost {f'the lease {self.lease}' if self.lease else 'its lease'}"

    @property
    def when(self) -> str:
        """The time as text."""
        return iso(self.at) if self.at else "(no time)"

    def to_dict(self) -> dict[str, Any]:
        """Returns this loss as the dict that ``--json`` prints."""
        return json_dict(
            vars(self)
            | {
                "at": self.at and iso(self.at),
                "evidence": [line.text for line in self.evidence],
                "evidence_at": [f"{line.file}:{line.line}" for line in self.evidence],
            }
        )

    def __str__(self) -> str:
        lines = [f"{self.when}  {self.cause.upper()}  {self.title}"]
        lines += [*paragraph(self.sentence, "  "), *paragraph(self.etcd_sentence, "  ")]
        for line in self.evidence:
            clock = f"{iso(line.at)[11:-1]} " if self.at else ""
            lines.append(f"    {clock}{os.path.basename(line.file)}:{line.line}  {line.message}")
        return "\n".join(lines)


@dataclasses.dataclass
class _Loss:
    """The lines of one loss: the one that reports it, those before it, and the program's last."""

    end: LeaseLine
    timed: bool
    lease: str
    held_from: float
    since: float
    errors: list[LeaseLine]
    exit: LeaseLine | None = None


def lease_losses(
    logs: Sequence[Log], etcd: EtcdHistory | None
) -> tuple[tuple[LeaseLoss, ...], list[str], str]:
    """Returns the lost leases in these logs, oldest first, notes about the logs, and a doubt.

    If no lease was lost, the doubt names the lines that speak against a calm time, if any.
    """
    # Without any year, the latest date that is not in the future is the best guess.
    near = etcd.end if etcd and etcd.end else time.time() - 181 * 86_400
    files = [log.leases.settle(log.name, near) for log in logs if log.leases.count]
    lines = [line for file in files for line in file]
    timeless = {line for line in lines if math.isnan(line.at)}
    acquired: dict[str, list[LeaseLine]] = collections.defaultdict(list)
    for line in sorted((x for x in lines if x not in timeless), key=time_of):
        if line.kind == "acquired":
            acquired[line.lease].append(line)
    found = [
        loss
        for file in files
        for one in _split_by_process(file)
        for loss in _find_losses(one, timeless)
    ]
    # Overlapping files, such as a log and an export of it, hold the same loss twice.
    unique = {
        (x.end.at, x.lease, x.timed or id(x)): x for x in sorted(found, key=_amount_of_evidence)
    }
    losses = sorted(unique.values(), key=lambda loss: loss.end.at)
    lost = [loss for loss in losses if not _ORDERLY_SHUTDOWN.search(loss.end.text)]
    notes = [
        *_notes_on_takeovers(acquired, losses),
        *_notes_on_leases(lines, len(lost), len(losses) - len(lost)),
    ]
    doubt = "" if lost else _describe_doubt(logs, lines)
    return tuple(_explain_loss(loss, acquired[loss.lease], etcd) for loss in lost), notes, doubt


def _amount_of_evidence(loss: _Loss) -> int:
    return len(loss.errors)


def _split_by_process(file: list[LeaseLine]) -> Iterator[list[LeaseLine]]:
    """Splits a file by source. A line without a time is sorted after the line before it."""
    sources: dict[str, list[LeaseLine]] = collections.defaultdict(list)
    before = next((line for line in file if math.isfinite(line.at)), None)
    for line in file:
        if math.isnan(line.at):
            line.at, line.source = (before.at, before.source) if before else (0.0, "")
        sources[line.source].append(line)
        before = line
    return (sorted(lines, key=time_of) for lines in sources.values())


def _find_losses(lines: list[LeaseLine], timeless: set[LeaseLine]) -> list[_Loss]:
    """Finds the losses of one process, which may hold several leases and may be restarted."""
    losses: list[_Loss] = []
    errors: collections.deque[LeaseLine] = collections.deque(maxlen=100)
    began: dict[str, LeaseLine] = {}
    last: _Loss | None = None
    for line in lines:
        if line.kind in ("error", "held"):
            errors.append(line)
        elif line.kind in ("waits", "acquired"):
            began[line.lease] = line
            # A restart ends the last loss, but other electors of a dying process may still log.
            last = last if last and line.at - last.end.at < 1 else None
        elif line.kind == "exits" and last and line.at - last.end.at < _MAX_SHUTDOWN_S:
            last.exit = last.exit or (line if last.end.kind == "expired" else None)
        else:
            lease = line.lease or _only_lease(began, errors, line.at)
            if last and _is_cut_copy(line, last.end):
                continue
            held = began[lease].at if lease in began else -math.inf
            own = [e for e in errors if e.at >= held and _may_be_same_lease(e.lease, lease)]
            since = line.at - _renewal_window_s(own)
            own = [error for error in own if error.at >= since]
            loss = _Loss(line, line not in timeless, lease, held, since, own)
            # The program's last words can overtake client-go's own line.
            if last and last.end.kind == "exits" and line.at - last.end.at < 5:
                loss.exit = losses.pop().end
            losses.append(last := loss)
    return losses


def _is_cut_copy(line: LeaseLine, whole: LeaseLine) -> bool:
    """Whether a line repeats the start of another, as the cut end of a pasted excerpt may."""
    return line.at == whole.at and whole.text.startswith(line.text)


def _only_lease(began: dict[str, LeaseLine], errors: Sequence[LeaseLine], at: float) -> str:
    """Returns the lease that "leaderelection lost" must mean, or "" if there may be several."""
    held = {lease for lease, line in began.items() if line.kind == "acquired"}
    names = held or {e.lease for e in errors if "/" in e.lease and e.at > at - _USUAL_LEASE_S}
    return names.pop() if len(names) == 1 else ""


def _may_be_same_lease(named: str, lease: str) -> bool:
    return not named or not lease or named in (lease, lease.partition("/")[2])


def _renewal_window_s(errors: list[LeaseLine]) -> float:
    """Returns for how many seconds before a loss the renewals may have failed.

    client-go gives each request half of the renew deadline, and that timeout shows in the URL.
    """
    hint = errors and re.search(r"\?timeout=(?:(\d{1,2})m)?(\d{1,3})[.\d]*s", errors[-1].text)
    return (
        max(_USUAL_LEASE_S, 2 * (60 * int(hint[1] or 0) + int(hint[2])) + 5)
        if hint
        else _USUAL_LEASE_S
    )


def _cause_of_error(line: LeaseLine) -> str:
    return next(name for name, (shows, *_) in _CAUSES.items() if re.search(shows, line.message))


def _cause_of_loss(loss: _Loss) -> tuple[str, list[LeaseLine]]:
    """Returns the cause of a loss, and the errors that show it."""
    errors = [error for error in loss.errors if not _ERROR_AFTER_DEADLINE.search(error.message)]
    shown_by = collections.defaultdict(list)
    for error in errors:
        shown_by[_cause_of_error(error)].append(error)
    # A write that timed out may still take effect, and the next one then conflicts with it. So a
    # conflict shows a rival only if the requests after it did not fail. The last one does not
    # count, because the deadline cuts it off even if the API server is well.
    early = [error for error in errors if loss.end.at - error.at > 1] or errors
    settled = early and _cause_of_error(early[-1]) == "taken"
    if settled and (len(shown_by["taken"]) >= len(early) or loss.end.at - early[-1].at > 5):
        return "taken", shown_by["taken"]
    if known := [name for name in _CAUSES if shown_by[name] and name not in ("taken", "unknown")]:
        cause = "etcd" if "etcd" in known else max(known, key=lambda name: len(shown_by[name]))
        return cause, shown_by[cause]
    return "unknown", loss.errors


def _explain_loss(loss: _Loss, acquired: list[LeaseLine], etcd: EtcdHistory | None) -> LeaseLoss:
    end, (cause, errors) = loss.end, _cause_of_loss(loss)
    start = bisect.bisect(acquired, loss.since, key=time_of)
    successor = next(
        (x for x in acquired[start : start + 20] if _is_successors_line(x, loss)), None
    )
    successor = successor if loss.timed else None
    if successor and successor.at < end.at and cause == "unknown":
        cause = "taken"
    sentence = f"It could not renew the lease, because {_CAUSES[cause][1]}."
    if cause == "unknown":
        sentence = f"It stopped leading, and {_CAUSES[cause][1]}."
    if successor:
        gap = successor.at - end.at
        when = f"{seconds(abs(gap))} {'later' if gap > 0 else 'before it gave up'}"
        sentence += f" The lease was next acquired by {_controller_name(successor)}, {when}."
    lines = dict.fromkeys(filter(None, [*errors[:1], *errors[-1:], end, loss.exit, successor]))
    evidence = [
        Evidence(
            utc(x.at),
            _controller_name(x),
            shown(x.file),
            x.line,
            shown(x.text, 8000),
            _without_url_path(x),
        )
        for x in sorted(lines, key=time_of)
    ]
    kind, meanwhile, more = None, "", list[Evidence]()
    if etcd and loss.timed:
        kind, meanwhile, more = etcd.during(loss.since, end.at, zoned=end.zone is not None)
    elif etcd:
        kind, meanwhile = "not_covered", "Without a time, it cannot be compared with etcd's logs."
    return LeaseLoss(
        utc(end.at) if loss.timed else None,
        _controller_name(end),
        shown(loss.lease) or None,
        cause,
        sentence,
        kind,
        meanwhile,
        (*evidence, *more),
    )


def _is_successors_line(acquired: LeaseLine, loss: _Loss) -> bool:
    """Whether this line is not the loser's own, which a copied or rotated file may hold."""
    if acquired.at > loss.end.at:
        return True
    if math.isfinite(loss.held_from):
        return acquired.at > loss.held_from
    return acquired.source != loss.end.source


def _without_url_path(line: LeaseLine) -> str:
    """Returns the message without the path of its URL, which would crowd out the error."""
    return shown(re.sub(r'/apis?/[^\s"]+', "/…", line.message), 240)


def _controller_name(line: LeaseLine) -> str:
    return shown(line.source or os.path.basename(line.file), 80)


def _describe_doubt(logs: Sequence[Log], lines: list[LeaseLine]) -> str:
    parts = []
    if count := len({(x.lease, x.at) for x in lines if x.kind == "acquired"}):
        parts.append(f"a lease was acquired {'once' if count == 1 else f'{count} times'}")
    if errors := sum(log.leases.errors for log in logs):
        parts.append(f"{counted(errors, 'request')} for a lease failed")
    return " and ".join(parts)


def _notes_on_takeovers(acquired: dict[str, list[LeaseLine]], losses: list[_Loss]) -> Iterator[str]:
    """Yields a note if a lease was acquired again more often than its holders logged an end."""
    ends = collections.Counter(loss.lease for loss in losses)
    silent = {
        lease: count
        for lease, lines in acquired.items()
        if (count := len({line.at for line in lines}) - 1 - ends[lease] - ends[""]) > 0
    }
    if silent:
        last = max((acquired[lease][-1] for lease in silent), key=time_of)
        count = sum(silent.values())
        yield (
            f"A lease was acquired again {'once' if count == 1 else f'{count} times'} without a "
            "logged loss, as happens when its holder is killed or stopped. The latest acquisition "
            f"is that of {shown(last.lease)} at {shown(last.file)}:{last.line}."
        )


def _notes_on_leases(lines: list[LeaseLine], lost: int, stops: int) -> Iterator[str]:
    if stops:
        yield f"Orderly shutdowns of a controller are not counted as lost leases ({stops} here)."
    if lost and (undated := [line for line in lines if line.klog and not line.dated]):
        yield f"Found no year for the controllers, so {utc(undated[-1].at).year} is assumed."
    if lost and any(line.zone is None and (line.klog or line.dated) for line in lines):
        yield (
            "Found no time zone for the controllers, so their times are taken as UTC. "
            "`kubectl logs --timestamps` adds the year and the zone."
        )


def headline_of(losses: Sequence[LeaseLoss], doubt: str = "") -> str:
    """Summarises the lost leases in one line."""
    if not losses:
        return f"{CONTROLLERS}: found no lost lease{doubt and f', but {doubt}'}"
    causes = collections.Counter(loss.cause for loss in losses).most_common()
    count = counted(len(losses), "lease").upper()
    text = f"{CONTROLLERS}: {count} LOST ({', '.join(f'{n} {cause}' for cause, n in causes)})"
    for kind, words in (("disk", "etcd's disk stalled"), ("no_leader", "etcd had no leader")):
        if times := sum(loss.etcd == kind for loss in losses):
            text += f", {times} while {words}" if len(losses) > 1 else f" while {words}"
    return text


def steps_for(losses: Sequence[LeaseLoss]) -> Iterator[str]:
    """Yields what to do next about these lost leases."""
    if not losses:
        yield "If a controller was restarted, pass its log from before (`kubectl logs --previous`)."
    if any(loss.etcd in ("disk", "no_leader") for loss in losses):
        yield "Look at etcd first, because no lease can be renewed while etcd cannot write."
    for cause in dict.fromkeys(loss.cause for loss in losses):
        yield f"For the lost leases with the cause {cause}, {_CAUSES[cause][2]}."
    if any(x.cause in ("slow", "etcd") and x.etcd in (None, "not_covered") for x in losses):
        yield "Audit these logs together with etcd's logs of the same time."
