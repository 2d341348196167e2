"""Provokes the mistake of each recipe in flawed.py, on a single server."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from bench.servers.client_faults import servers
from bench.servers.client_faults.harness import TTL_S, Run, Trial
from bench.servers.client_faults.judge import AT_ONCE_S, LONG_TTL_S
from bench.servers.client_faults.proxy import Trap
from bench.servers.client_faults.scenarios import connect, enter, queue_up


async def _let_run(trial: Trial, length_s: float) -> None:
    """Waits for this long, without counting stalls, as the judge does not count them."""
    end_s = trial.run.clock_s() + length_s
    await trial.until(lambda: trial.run.clock_s() > end_s, "the time is over", extra_s=length_s)


async def _join_late(trial: Trial) -> None:
    await queue_up(trial, 1)
    late = await trial.join()
    await connect(late)
    late.start("campaign")
    await trial.until(lambda: late.token, "the second contender leads too")
    await _let_run(trial, 1)


async def _pause_past_the_ttl(trial: Trial) -> None:
    (leader,), waiter = await queue_up(trial, 1), await trial.join()
    await connect(waiter)
    waiter.start("campaign")
    with trial.fault("pause a contender", leader, "pause"):
        leader.process.signal(signal.SIGSTOP)
        try:
            await trial.until(lambda: waiter.token, "the second contender leads")
            await _let_run(trial, 0.5)
        finally:
            leader.process.signal(signal.SIGCONT)
    renewals = leader.proxy.seen["lease/keepalive"]
    await trial.until(
        lambda: leader.proxy.seen["lease/keepalive"] >= renewals + 2, "a renewal was answered"
    )


async def _exit_before_the_watch(trial: Trial) -> None:
    (leader,), waiter = await queue_up(trial, 1), await trial.join()
    await connect(waiter)
    waiter.proxy.trap = trap = Trap(lambda request, _: request.label == "watch", "hold")
    await enter(waiter)
    await trial.until(lambda: trap.sprung_s, "it asks for a watch")
    await leader.call("close")
    await trial.until(lambda: not leader.key, "the leader's key is gone")
    trap.release.set()
    await _let_run(trial, AT_ONCE_S + 0.5)


class Mistake(NamedTuple):
    """The system of a flawed recipe, a scenario that provokes it, and the promise that breaks."""

    system: str
    scenario: Callable[[Trial], Awaitable[None]]
    ttl_s: int
    promise: int


#: The keys are the names of the classes in flawed.py.
MISTAKES = {
    "UnconditionalPut": Mistake("etcd", _join_late, LONG_TTL_S, 1),
    "UnreadRenewal": Mistake("etcd", _pause_past_the_ttl, TTL_S, 2),
    "IgnoredVanishing": Mistake("zookeeper", _exit_before_the_watch, LONG_TTL_S, 4),
}


def provoke(recipe: str) -> Trial:
    """Starts a server, plays the scenario of a recipe in `MISTAKES`, and stops the server."""
    mistake = MISTAKES[recipe]
    if mistake.system == "etcd":
        server = servers.Etcd(1, heartbeat_ms=20, election_ms=200)
    else:
        server = servers.ZooKeeper(1)

    async def play() -> Trial:
        async with Run(server, seed=1, login=False) as run:
            client = f"bench.servers.client_faults.flawed:{recipe}"
            return await run.play(
                mistake.scenario, "/mistake", mistake.ttl_s, client=client, writes=False
            )

    return asyncio.run(play())
