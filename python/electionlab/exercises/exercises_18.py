"""Exercises for notebook 18: why did my cluster change its leader?"""

from __future__ import annotations

from electionlab.exercises import Judgement, exercise, forms, right, takes, wrong
from electionlab.tools.audit.run import EXAMPLE, audit


@exercise("""
    18.1: a member's name, such as "member1"

    You may keep the log of only one member. Whose log is enough to show that a disk stalled?

    - the followers see only that the heartbeats stop.
    - look at who led before the change whose cause is `disk`.
""")
@takes(forms.name(("member1", "member2", "member3")))
def _judge_one_log(answer: str) -> Judgement:
    found = audit(EXAMPLE / f"{answer}.log.gz")
    causes = [change.cause for change in found.changes]
    if "disk" not in causes:
        return wrong(f"the audit of that log alone gives the causes {causes}.", found.trace)
    return right("only the old leader logs its slow sync.")


@exercise("""
    18.2: the number of a term

    One outage lasted far longer than a simulated crash explains, so a shorter election timeout
    would hardly have helped. Which term ended it?

    - compare `without_leader_ms` with `audit.crash_failover_ms`.
    - no election can succeed while a majority is down.
""")
@takes(forms.whole())
def _judge_long_outage(answer: int) -> Judgement:
    found = audit(example=True)
    terms = [change.term for change in found.changes]
    if answer not in terms:
        raise ValueError(f"no outage ended in term {answer}, only in the terms {terms}")
    change = found.changes[terms.index(answer)]
    if change is max(found.changes, key=lambda each: each.without_leader_ms or 0):
        return right("the cluster had to wait until a majority was running again.")
    assert found.crash_failover_ms is not None
    low, high = found.crash_failover_ms
    why = (
        f"that outage lasted {change.without_leader_ms:.0f} ms, which is about what a simulated "
        f"crash takes ({low:.0f} to {high:.0f} ms)."
    )
    return wrong(why, found.trace_of(terms.index(answer)))
