"""The types that describe a test schedule and the outcome of one run of it."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from electionlab.cluster.cluster import Cluster
from electionlab.tools.test_raft.program import Program


class Stall(NamedTuple):
    """A broken rule of progress.

    Attributes:
        rule: The rule's name.
        sentence: What the program did, without a capital or a full stop.
        steps: What happened in the run, in a few lines.
    """

    rule: str
    sentence: str
    steps: tuple[str, ...]


class Outcome(NamedTuple):
    """The end of one run. A broken rule of safety is in the cluster's history.

    Attributes:
        cluster: The cluster at the end of the run.
        stall: The broken rule of progress, if any.
        missed: Why the run did not reach the situation that it is meant to test, or "".
        warning: Something that is odd but breaks no rule, or "".
        shrink: For a stall, returns a shorter recorded run with the same one. It stops trying when
            its argument, a function, returns false.
    """

    cluster: Cluster
    stall: Stall | None = None
    missed: str = ""
    warning: str = ""
    shrink: Callable[[Callable[[], bool]], Outcome] | None = None


def judged_afterwards(program: Program, record: bool, play: Callable[[], Outcome]) -> Outcome:
    """Returns ``play()``, which must make one cluster and stop at its first violation.

    Judging a whole run at once takes half the time, and most runs break no rule. So a run that is
    not recorded is first played without the judge. If it breaks a rule, it is played again, from
    the known answers.
    """
    if not record:
        program.judges_at_once = False
        try:
            outcome = play()
            if not program._judge(outcome.cluster.history).broken:
                return outcome
        except Exception:
            # The error counts only if no violation came before it. Its traceback has the cluster.
            cluster = program.playing()
            if not (cluster and cluster.history and program._judge(cluster.history).broken):
                raise
        finally:
            program.judges_at_once = True
    return play()


class Schedule(NamedTuple):
    """A way to test a program.

    Attributes:
        description: What it tries, in a few words.
        nodes: The size of its cluster.
        runs: How many seeds a default test gives it.
        play: Takes the program, a seed and whether to record, and runs until the first violation.
            The same arguments and answers give the same run.
        needs_log: Whether it is left out for a Raft that only elects.
        needs_restart: Whether it is left out of a test without restarts.
    """

    description: str
    nodes: int
    runs: int
    play: Callable[[Program, int, bool], Outcome]
    needs_log: bool = False
    needs_restart: bool = False
