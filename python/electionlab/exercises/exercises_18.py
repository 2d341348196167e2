"""Exercises for notebook 18: why did my cluster change its leader?"""

from __future__ import annotations

from typing import Any

from electionlab.auditing.run import EXAMPLE, audit
from electionlab.exercises import Judgement, exercise, right, wrong


@exercise("""
    18.1: a member's name

    You may keep the log of only one member. Whose log is enough to show that a disk stalled?

    - the followers see only that the heartbeats stop.
    - look at who led before the change whose cause is `disk`.
""")
def _judge_one_log(answer: Any) -> Judgement:
    if answer not in ("member1", "member2", "member3"):
        return wrong('choose "member1", "member2" or "member3".')
    causes = [change.cause for change in audit(EXAMPLE / f"{answer}.log.gz").changes]
    if "disk" not in causes:
        return wrong(f"that log alone gives the causes {causes}.")
    return right("only the old leader logs its slow sync.")


@exercise("""
    18.2: a term

    One outage lasted longer than a simulated crash explains, so a shorter election timeout would
    hardly have helped. Which term ended it?

    - compare `without_leader_ms` with `audit.crash_failover_ms`.
    - no election can succeed while a majority is down.
""")
def _judge_long_outage(answer: Any) -> Judgement:
    longest = max(audit(example=True).changes, key=lambda change: change.without_leader_ms)
    if answer != longest.term:
        return wrong("no unusually long outage ended in that term.")
    return right("the cluster had to wait until a majority was running again.")
