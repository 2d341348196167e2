"""Exercises for notebook 19: which timeout should I set?"""

from __future__ import annotations

from typing import Any

from electionlab.exercises import Judgement, exercise, right, wrong


@exercise("""
    19.1: a whole number

    Your Consul servers freeze for 1.7 s during a nightly backup. What is the smallest
    `raft_multiplier` that keeps the leader?

    - try `el.advise("consul", pause_ms=1700, pauses_per_hour=1 / 24)` and read the assumptions.
    - the leader's lease is 500 ms times the multiplier. The table does not list every multiplier.
""")
def _judge_multiplier(answer: Any) -> Judgement:
    if answer not in range(1, 11):
        return wrong("the multiplier is a whole number from 1 to 10.")
    if 500 * answer < 1700:
        return wrong(f"the leader's lease of {500 * answer} ms expires during the backup.")
    if 500 * (answer - 1) > 1700:
        return wrong("that keeps the leader, but a smaller multiplier does too.")
    return right("a lease of 2 s outlasts the pause.")


@exercise("""
    19.2: a number

    A leader makes 10 fsyncs a second, and one in a million is slow enough to depose it. How many
    leader changes does that cause in 30 days?

    - count the fsyncs of a month first.
    - a day has 86,400 seconds.
""")
def _judge_rate(answer: Any) -> Judgement:
    if abs(answer - 10 * 86_400 * 30 / 1e6) > 1:
        return wrong("multiply the number of fsyncs in 30 days by the share of slow ones.")
    return right("that is almost one a day, although even p99.99 would look healthy.")
