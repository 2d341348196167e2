"""Compares the entries of an audit with the recorded truth."""

from __future__ import annotations

import collections
import dataclasses
import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from electionlab.tools.audit.run import audit
from electionlab.tools.logs.lines import first_time

Record = Mapping[str, Any]

#: The true cause of a leader change that follows each fault.
CAUSES = {
    "kill": "killed",
    "stop": "stopped",
    "pause": "paused",
    "disk": "disk",
    "transfer": "transferred",
    "isolate": "isolated",
    "cut_outgoing": "oneway",
    "cut_incoming": "oneway",
    "cut_follower": "disrupted",
    "rejoin": "disrupted",
    "kill_majority": "quorum",
    "pause_majority": "quorum",
    "jitter": "timeout",
    "short_timeout": "timeout",
}
#: The faults that each coarse cause contains. A leader whose followers failed, that handed over, or
#: that one member deposed was not unreachable.
CONTAINS = {
    "exited": ("kill", "stop"),
    "unreachable": (
        "kill", "stop", "pause", "disk", "isolate", "cut_outgoing", "cut_incoming", "jitter",
    ),
    "no_majority": (
        "pause", "disk", "isolate", "cut_outgoing", "cut_incoming", "jitter", "kill_majority",
        "pause_majority", "short_timeout",
    ),
}  # fmt: skip
#: The coarse causes that are the best that a system's complete logs allow.
BEST_POSSIBLE: dict[str, tuple[str, ...]] = {"etcd": (), "hashicorp": (), "zookeeper": ("exited",)}
#: The verdicts on faults that cost a cluster its leader.
CORRECT = ("right", "coarse")
JUDGED = (*CORRECT, "vague", "missed", "wrong")
VERDICTS = (*JUDGED, "invented", "harmless", "unprovoked")
#: A member may tell a client that it leads shortly before it writes that to its log.
_SLACK_S = 0.5


@dataclasses.dataclass(frozen=True)
class Finding:
    """The verdict on one fault, or on a leader change that no fault explains.

    Attributes:
        group: Its row in the table, which is a system or a kind of damage.
        error_ms: By how much ``without_leader_ms`` is too long, if the truth can tell.
    """

    group: str
    fault: str
    verdict: str
    detail: str = ""
    error_ms: float | None = None


def _names(truth: Record, member: int) -> list[str]:
    """What an audit may call a member."""
    addresses = truth["settings"].get("addresses", "").split()
    forms = ("{}", "member{}", "member{}.global", "server.{}")
    return [*(form.format(member) for form in forms), *addresses[member - 1 : member]]


def _wrong_facts(truth: Record, fault: Record, entries: Sequence[Record]) -> bool:
    """Whether an entry has the wrong old leader, new leader or time."""
    leaders = {leader["term"]: leader for leader in truth["leaders"]}
    # The plain text of etcd 3.4 gives the time of an election in whole seconds.
    tick = 1 if truth["settings"]["server"].startswith("etcd 3.4.") else 0.001
    for entry in entries:
        if leader := leaders.get(entry["term"]):
            at = first_time(entry["at"]) or 0
            in_time = fault["began"] - tick <= at <= leader["seen"] + max(tick, _SLACK_S)
            if not in_time or entry["to"] not in _names(truth, leader["member"]):
                return True
    return bool(entries) and entries[0]["from"] not in _names(truth, fault["leader"])


def _may_look_isolated(truth: Record, kind: str) -> bool:
    """Whether a one-way cut may have left the same logs as a full cut."""
    # The proxies keep etcd's streams flowing in the other direction. A firewall stalls them,
    # because it also drops their acknowledgements.
    stalls = truth["system"] == "etcd" and truth["settings"]["partitions"] == "nftables"
    return CAUSES[kind] == "oneway" and (stalls or truth["system"] == "hashicorp")


def fault_of(truth: Record, term: int) -> Record | None:
    """The fault that led to a term. A short timeout lasts until the end."""
    fault = next((f for f in reversed(truth["faults"]) if f["term_before"] < term), None)
    lasts = fault and (term <= fault["term_after"] or fault["fault"] == "short_timeout")
    return fault if lasts else None


def fitting_causes(truth: Record, fault: Record, entry: Record, first: bool) -> list[str]:
    """The causes that are not wrong for an entry, which is the first after the fault or not."""
    allowed = [CAUSES[fault["fault"]], "unknown"]
    allowed += [cause for cause, faults in CONTAINS.items() if fault["fault"] in faults]
    if _may_look_isolated(truth, fault["fault"]) and "one direction" in entry["sentence"]:
        allowed.append("isolated")
    # A member that returns after the repair may depose the new leader.
    if not first and entry["term"] > fault.get("term_at_repair", math.inf):
        allowed.append("disrupted")
    return allowed


def _error_ms(fault: Record, entries: Sequence[Record]) -> float | None:
    """Compares the first outage with the time from the injection to the election."""
    if not entries or CAUSES[fault["fault"]] in ("timeout", "disrupted"):
        return None  # the leader keeps working for an unknown time after such a fault begins
    if entries[0]["without_leader_ms"] is None:
        return None
    true = first_time(entries[0]["at"]) - fault["began"]
    return float(entries[0]["without_leader_ms"] - 1e3 * true)


def _verdict(truth: Record, fault: Record, terms: set[int], entries: Sequence[Record]) -> str:
    """Judges all entries for one fault, given the terms in which a new leader was seen."""
    if not terms and not entries:
        return "harmless"
    kind, system = fault["fault"], truth["system"]
    for number, entry in enumerate(entries):
        if entry["cause"] not in fitting_causes(truth, fault, entry, number == 0):
            return "wrong"
    if terms - {entry["term"] for entry in entries}:
        return "missed"
    if _wrong_facts(truth, fault, entries):
        return "wrong"
    cause = entries[0]["cause"]
    if cause in CONTAINS and cause not in BEST_POSSIBLE[system]:
        return "vague"
    return {CAUSES[kind]: "right", "unknown": "missed"}.get(cause, "coarse")


def judge(truth: Record, changes: Sequence[Record]) -> Iterator[Finding]:
    """Judges the entries of an audit, as in its JSON output, by the contents of a truth.json."""
    system = truth["system"]
    first, *later = (leader["term"] for leader in truth["leaders"])
    seen = set(later)
    reported: dict[int, Record] = {}
    for entry in changes:
        if entry["term"] is None:
            # Complete logs show every election, except one that they end before. Only a short
            # timeout is still in force then.
            lasts = truth["faults"][-1]["fault"] == "short_timeout"
            if not (lasts and entry is changes[-1]):
                yield Finding(system, "none", "invented", describe([entry]))
        elif entry["term"] in reported or entry["term"] <= (1 if system == "zookeeper" else 2):
            yield Finding(system, "none", "invented", describe([entry]))
        elif entry["term"] > first:  # nobody was watching while the cluster started
            reported[entry["term"]] = entry
    for fault in truth["faults"]:
        during = {term for term in (*seen, *reported) if fault_of(truth, term) is fault}
        entries = [reported.pop(term) for term in sorted(during) if term in reported]
        verdict = _verdict(truth, fault, seen & during, entries)
        detail = f"member {fault['leader']} led term {fault['term_before']}; {describe(entries)}"
        yield Finding(system, fault["fault"], verdict, detail, _error_ms(fault, entries))
        seen -= during
    for term in sorted({*seen, *reported}):
        if term not in reported:
            yield Finding(system, "none", "missed", f"no entry for term {term}")
        else:
            verdict = "unprovoked" if term in seen else "invented"
            yield Finding(system, "none", verdict, describe([reported[term]]))


def describe(entries: Iterable[Record]) -> str:
    """Some entries in one line."""
    each = ("term {term} at {at}: {from} to {to}, {cause}".format_map(entry) for entry in entries)
    return "; ".join(each) or "no entry"


def score(folder: Path) -> list[Finding]:
    """Audits the logs of one capture, with no options, and judges the result."""
    truth = json.loads((folder / "truth.json").read_text(encoding="utf-8"))
    return list(judge(truth, audit(sorted(folder.glob("member*"))).to_dict()["changes"]))


def table(
    findings: Sequence[Finding],
    columns: Sequence[str] = ("system", *VERDICTS),
    groups: Iterable[str] = BEST_POSSIBLE,
) -> str:
    """Counts the verdicts for each group, as a Markdown table."""
    rows = []
    for group in (*groups, "all"):
        counts = collections.Counter(f.verdict for f in findings if group in (f.group, "all"))
        rows.append([group, *(counts[verdict] for verdict in columns[1:])])
    return _markdown(columns, rows)


def outage_table(findings: Sequence[Finding]) -> str:
    """How far ``without_leader_ms`` is from the truth for each system, as a Markdown table."""
    rows = []
    for system in BEST_POSSIBLE:
        errors = [abs(f.error_ms) for f in findings if f.group == system and f.error_ms is not None]
        if errors:
            sizes = (f"{size:.0f} ms" for size in np.percentile(errors, (50, 90, 100)))
            rows.append([system, len(errors), *sizes])
    return _markdown(("system", "outages", "median error", "90th percentile", "largest"), rows)


def _markdown(head: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    lines = (head, ["---"] * len(head), *rows)
    return "\n".join(f"| {' | '.join(map(str, line))} |" for line in lines)
