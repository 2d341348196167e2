"""Exercises for notebook 20: is my own Raft right?"""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

from electionlab.conformance.run import Conformance, conform
from electionlab.exercises import Judgement, exercise, right, wrong


def _judged(*events: str) -> Conformance:
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder, "log")
        log.write_text("".join(f"0 INFO {event}\n" for event in events), encoding="utf-8")
        return conform(log, servers=3)


@exercise("""
    20.1: an event such as "S1 leader term=7"

    The log `S3 grant term=7 to=1`, `S3 start`, `S3 grant term=7 to=2` is valid. Insert one event
    before the restart, so that the last line breaks `one_vote_per_term`.

    - the log is valid because the crash may have lost the first vote.
    - show that the vote was stored, or that it arrived.
""")
def _judge_proof(answer: Any) -> Judgement:
    result = _judged("S3 grant term=7 to=1", answer, "S3 start", "S3 grant term=7 to=2")
    if (result.rule, result.line) != ("one_vote_per_term", 4):
        return wrong(f"{result.sentence}.")
    return right("the first vote must now survive the restart.")


@exercise("""
    20.2: a list of events such as "S1 leader term=7"

    Write a log of three servers that breaks `leader_has_quorum`, even though votes may be
    missing.

    - leaving out the votes is not enough, because they may just not have been printed.
    - show that both other servers have used their votes in the same term.
""")
def _judge_no_quorum(answer: Any) -> Judgement:
    result = _judged(*answer)
    if result.rule != "leader_has_quorum":
        return wrong(f"{result.sentence}.")
    return right("no missing line could supply a second vote.")
