"""Exercises for notebook 20: is my own Raft right?"""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

from electionlab.exercises import Judgement, exercise, forms, right, takes, wrong
from electionlab.tools.conform.readers.text import FIELDS, WORDS
from electionlab.tools.conform.run import Conformance, conform


def _event(said: Any) -> str:
    """Reads an event. A typo gets its own hint, rather than a verdict about the other lines."""
    server, word, *pairs = [*forms.text(said).split(), "", ""]
    fields = dict(pair.partition("=")[::2] for pair in pairs if pair)
    forms.name(("S1", "S2", "S3"))(server)
    for name in WORDS[forms.name(WORDS)(word)]:
        if name not in fields:
            raise ValueError(f"{said!r} lacks {name}=...")
    for name, value in fields.items():
        forms.name(FIELDS)(name)
        if name in ("to", "from"):
            forms.name(("1", "2", "3"))(value.removeprefix("S"))
        elif name not in ("vote", "value") and not value.isdecimal():
            raise ValueError(f"{name}={value} is not a whole number")
    return " ".join([server.upper(), word.lower(), *pairs]).strip()


def _judged(*events: str) -> Conformance:
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder, "log")
        log.write_text("".join(f"0 INFO {event}\n" for event in events), encoding="utf-8")
        return conform(log, servers=3, missing="events")


@exercise("""
    20.1: an event such as "S1 leader term=7"

    The log `S3 grant term=7 to=1`, `S3 start`, `S3 grant term=7 to=2` breaks no rule. Insert one
    event before the restart, so that the last line breaks `one_vote_per_term`.

    - no rule is broken because the crash may have lost the first vote.
    - show that the vote was stored, or that it arrived.
""")
@takes(_event)
def _judge_proof(answer: str) -> Judgement:
    result = _judged("S3 grant term=7 to=1", answer, "S3 start", "S3 grant term=7 to=2")
    if (result.rule, result.line) != ("one_vote_per_term", 4):
        return _refuted(result)
    return right("the first vote must now survive the restart.")


@exercise("""
    20.2: a list of events such as "S1 leader term=7"

    Write a log of three servers that breaks `leader_has_quorum`, even though votes may be
    missing.

    - leaving out the votes is not enough, because they may just not have been printed.
    - show that both other servers have used their votes in the same term.
""")
@takes(forms.list_of(_event))
def _judge_no_quorum(answer: list[str]) -> Judgement:
    if not answer:
        raise ValueError("the list is empty")
    result = _judged(*answer)
    if result.rule != "leader_has_quorum":
        return _refuted(result)
    return right("no missing line could supply a second vote.")


def _refuted(result: Conformance) -> Judgement:
    """Says which other rule the log breaks, or else which unrecorded votes make it valid."""
    if result.verdict == "unknown" and not result.rule:
        return wrong("these events break no rule, because they show too little about the votes.")
    if result.rule:
        return wrong(f"line {result.line} breaks {result.rule} instead: {result.sentence}.")
    return wrong("; ".join([result.sentence, *result.explanation]) + ".")
