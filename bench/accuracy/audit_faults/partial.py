"""Damages the logs of a capture at random, and checks that the audit still says nothing wrong."""

from __future__ import annotations

import datetime
import itertools
import json
import random
import re
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

from audit_faults.score import CONTAINS, Finding, Record, describe, fault_of, fitting_causes
from electionlab.tools.audit.result import Audit
from electionlab.tools.audit.run import audit
from electionlab.tools.logs.lines import first_time

DAMAGES = ("members", "head", "tail", "middle", "period", "clocks", "several")
MISTAKES = ("wrong cause", "wrong leader", "refused")
VERDICTS = ("right", "vague", "unknown", "unlisted", *MISTAKES)
_TIME = re.compile(r"\d{4}([-/])\d\d[-/]\d\d([T ])\d\d:\d\d:\d\d(?:([.,])\d{3})?")


def shifted(text: str, seconds: float) -> str:
    """The log of a member whose clock is ahead."""

    def moved(time: re.Match[str]) -> str:
        at = datetime.datetime.fromtimestamp(first_time(time[0]) + seconds, datetime.timezone.utc)
        return at.strftime(f"%Y{time[1]}%m{time[1]}%d{time[2]}%H:%M:%S{time[3]}%f")[: len(time[0])]

    return _TIME.sub(moved, text)


def damaged(logs: dict[str, str], damage: str, rng: random.Random) -> dict[str, str]:
    """The logs, by name, after one of `DAMAGES` has hit some or all of them."""
    if damage == "several":
        for each in rng.sample(DAMAGES[:-1], 2):
            logs = damaged(logs, each, rng)
        return logs
    if damage == "period":
        return _same_period(logs, rng)
    chosen = rng.sample(sorted(logs), rng.randint(1, len(logs) - (damage == "members")))
    if damage == "members":
        return {name: logs[name] for name in chosen}
    return logs | {name: _damaged_log(logs[name], damage, rng) for name in chosen}


def _same_period(logs: dict[str, str], rng: random.Random) -> dict[str, str]:
    """Keeps the same minute of every log."""
    lines = {name: text.splitlines(keepends=True) for name, text in logs.items()}
    # A line without a time belongs to the one before it.
    times = {
        name: list(itertools.accumulate(map(first_time, log), max, initial=0.0))[1:]
        for name, log in lines.items()
    }
    middle = rng.choice([at for at in times[min(times)] if at])
    return {
        name: "".join(itertools.compress(log, (abs(at - middle) < 30 for at in times[name])))
        for name, log in lines.items()
    }


def _damaged_log(text: str, damage: str, rng: random.Random) -> str:
    if damage == "clocks":  # from 0.1 s to 17 minutes; whole seconds can only move by whole seconds
        digits = 3 if all(time[3] for time in _TIME.finditer(text)) else 0
        return shifted(text, round(rng.choice((-1, 1)) * 10 ** rng.uniform(-1, 3), digits))
    lines = text.splitlines(keepends=True)  # a torn line would give the cut away
    count = round(len(lines) * rng.uniform(0.02, 0.7))
    rest = len(lines) - count
    start = {"head": 0, "tail": rest, "middle": rng.randint(0, rest)}[damage]
    return "".join(lines[:start] + lines[start + count :])


def judge(truth: Record, whole: Audit, part: Audit) -> Iterator[tuple[str, str, str]]:
    """Yields the fault, the verdict and a description for each leader change.

    Causes are compared with the injected faults. Leaders are compared with the complete logs,
    because the recorded truth lacks those that lasted only a moment.
    """
    real = {change.term: change.to_dict() for change in whole.changes if change.term}
    found = {change.term: change.to_dict() for change in part.changes if change.term}
    names = {alias: member.name for member in whole.members for alias in (member.name, member.id)}
    for loss in (change for change in part.changes if not change.term):
        # An entry without a term stands for the nearest change that ended the same member's term,
        # unless another entry already tells of that. The loss of an unnamed leader fits any change.
        leader = names.get(loss.from_ or "")
        free = [
            change
            for change in whole.changes
            if leader in (None, change.from_)
            and not (change.term in found and found[change.term]["from"])
        ]
        if not free:
            yield "none", "wrong leader", describe([loss.to_dict()])
        elif term := min(free, key=lambda change: abs(change.at - loss.at)).term:
            found[term] = loss.to_dict() | {"term": term}
    for term in sorted(real | found):
        entry, fault = found.get(term), fault_of(truth, term)
        if entry and term not in real:
            yield "none", "wrong leader", describe([entry])
        elif fault and not entry:
            yield fault["fault"], "unlisted", ""
        elif fault and entry:
            first = not any(fault["term_before"] < other < term for other in real)
            verdict = "unknown" if entry["cause"] == "unknown" else "right"
            if entry["cause"] in CONTAINS:
                verdict = "vague"
            if entry["cause"] not in fitting_causes(truth, fault, entry, first):
                verdict = "wrong cause"
            elif any(names.get(entry[r]) not in (None, real[term][r]) for r in ("from", "to")):
                verdict = "wrong leader"
            yield fault["fault"], verdict, describe([entry])


def score(folder: Path, seeds: Iterable[int], kinds: Iterable[str] = DAMAGES) -> Iterator[Finding]:
    """Audits a copy of a capture for each kind of damage and each seed, and judges the results."""
    truth = json.loads((folder / "truth.json").read_text(encoding="utf-8"))
    logs = {path.name: path.read_text(encoding="utf-8") for path in folder.glob("member*")}
    whole = audit(folder.glob("member*"))
    for damage, seed in itertools.product(kinds, seeds):
        rng = random.Random(label := f"{folder.name} {damage} {seed}")
        with tempfile.TemporaryDirectory() as copy:
            for name, text in damaged(logs, damage, rng).items():
                Path(copy, name).write_text(text, encoding="utf-8")
            try:
                verdicts = list(judge(truth, whole, audit(copy)))
            except ValueError as error:
                verdicts = [("none", "refused", str(error))]
        for fault, verdict, detail in verdicts:
            yield Finding(damage, fault, verdict, f"{label}: {detail}")
