"""Exercises for notebook 19: which timeout should I set?"""

from __future__ import annotations

from electionlab.cluster.cluster import Cluster
from electionlab.exercises import Judgement, exercise, forms, right, rounds, takes, too, wrong
from electionlab.tools.advise.systems import SYSTEMS

_PAUSE_MS = 1700


def _backup(multiplier: int) -> tuple[bool, Cluster]:
    """Pauses the leader of three Consul servers. Returns whether it keeps leading, and the run."""
    consul = SYSTEMS["consul"].model(3, multiplier).protocol
    cluster = Cluster(consul, seed=1, initial_leader=1)
    cluster.run(until=1000)
    cluster.pause(1, resume_after_ms=_PAUSE_MS)
    cluster.run_for(8000)
    return cluster.leader == 1 and cluster.node(1).epoch == 1, cluster


@exercise("""
    19.1: a whole number

    Your Consul servers freeze for 1.7 s during a nightly backup. What is the smallest
    `raft_multiplier` that keeps the leader?

    - try `el.advise("consul", pause_ms=1700, pauses_per_hour=1 / 24)` and read the assumptions.
    - the leader's lease is 500 ms times the multiplier. The table does not list every multiplier.
""")
@takes(forms.whole(1, 10))
def _judge_multiplier(answer: int) -> Judgement:
    keeps, cluster = _backup(answer)
    if not keeps:
        return wrong(f"the leader's lease of {500 * answer} ms expires during the backup.", cluster)
    keeps, cluster = _backup(answer - 1)
    if keeps:
        return wrong(f"that keeps the leader, but so does a multiplier of {answer - 1}.", cluster)
    return right("a lease of 2 s outlasts the pause.")


@exercise("""
    19.2: a number

    A leader makes 10 fsyncs a second, and one in a million is slow enough to depose it. How many
    leader changes does that cause in 30 days?

    - count the fsyncs of a month first.
    - a day has 86,400 seconds.
""")
@takes(forms.number())
def _judge_rate(answer: float) -> Judgement:
    changes = 10 * 86_400 * 30 / 1e6
    if rounds(answer, changes):
        return right("that is almost one a day, although even p99.99 would look healthy.")
    days = answer * 1e6 / 10 / 86_400
    return wrong(
        f"{too(answer, changes)} The leader makes that many slow fsyncs in {days:,.1f} days."
    )
