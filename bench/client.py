"""Compares electionlab.client with `etcdctl elect` and kazoo's `Election` on real servers.

It measures handovers after a resignation, and then shows what each client does under one fault of
each kind. That takes about eight minutes, most of which is waiting. It needs etcd, etcdctl,
ZooKeeper and kazoo, and fails if a case could not be played or if our handover is too slow.
The servers, the proxy and the contenders' processes are those of bench/servers/client_faults.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import importlib.metadata
import itertools
import os
import secrets
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Collection, Iterable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.peers.election_clients import EXITS
from bench.servers.client_faults import harness, scenarios
from bench.servers.client_faults.harness import Contender, GaveUpError, Run, Trial
from bench.servers.client_faults.proxy import Message, Trap

#: The default of our client and of kazoo. The outages are multiples of it.
TTL_S = 10
#: etcdctl has no option for it.
ETCDCTL_TTL_S = 60
#: How long a cut, a delay or a pause lasts, in TTLs of the client that it hits.
LENGTH = 1.5
DELAY_S = 2
#: By default, an election is watched for its TTL and this much longer after the fault has ended.
WATCH_S = 15


@dataclass(frozen=True)
class Client:
    """A client and its TTL. ``code`` is its class, or None for ours."""

    name: str
    system: str
    ttl_s: int
    code: str | None = None


OURS_ETCD = Client("ours, etcd", "etcd", TTL_S)
OURS_ZOOKEEPER = Client("ours, ZooKeeper", "zookeeper", TTL_S)
ETCDCTL = Client("etcdctl", "etcd", ETCDCTL_TTL_S, "bench.peers.election_clients:Etcdctl")
KAZOO = Client("kazoo", "zookeeper", TTL_S, "bench.peers.election_clients:Kazoo")
PAIRS = ((OURS_ETCD, ETCDCTL), (OURS_ZOOKEEPER, KAZOO))
# Ours also runs with etcdctl's TTL, so that a difference is not just one of TTLs.
CLIENTS = (OURS_ETCD, Client("ours, etcd", "etcd", ETCDCTL_TTL_S), ETCDCTL, OURS_ZOOKEEPER, KAZOO)

Runs = dict[str, Run]
_paths = (f"/compare/{number:03}" for number in itertools.count())


async def play(runs: Runs, client: Client, scenario: Callable[[Trial], Awaitable[None]]) -> Trial:
    """Plays a scenario in an election of its own."""
    return await runs[client.system].play(
        scenario, next(_paths), client.ttl_s, client=client.code, writes=False
    )


async def leader_and_waiter(trial: Trial, again: bool, proxied: bool = True) -> list[Contender]:
    """Starts two contenders. If ``again``, they run for election again after a loss."""
    contenders = [await trial.join(proxied=proxied) for _ in range(2)]
    for contender in contenders:
        await scenarios.connect(contender)
        await scenarios.enter(contender, again)
        await trial.elected()
    return contenders


# --- Handovers ------------------------------------------------------------------------------------


async def handovers(runs: Runs, count: int) -> dict[Client, list[float]]:
    """Milliseconds from the request to resign until the successor knows that it leads."""
    times_ms: dict[Client, list[float]] = {client: [] for pair in PAIRS for client in pair}
    turn = asyncio.Lock()  # it is fair, so the clients take turns

    async def scenario(trial: Trial, client: Client) -> None:
        async with turn:
            old, new = await leader_and_waiter(trial, again=False, proxied=False)
        for _ in range(count):
            async with turn:
                await asyncio.sleep(0.1)  # lets the last contender that joined set its watch
                first = len(trial.events)
                await old.call("resign")
                await trial.until(
                    lambda old=old, new=new: new.token and not old.pending, "the handover is over"
                )
                at = {event["kind"]: event["t"] for event in trial.events[first:]}
                times_ms[client].append(1e3 * (at["elected"] - at["resign"]))
                await scenarios.enter(old, again=False)
                old, new = new, old

    await asyncio.gather(*(play(runs, each, partial(scenario, client=each)) for each in times_ms))
    for client, times in times_ms.items():
        if len(times) < count:
            raise GaveUpError(f"{client.name} made only {len(times)} of {count} handovers")
    return times_ms


def limit_ms(peer_ms: float) -> float:
    """The slowest median that counts as no slower than the peer's."""
    return peer_ms + max(0.1 * peer_ms, 20)


def report_handovers(times_ms: dict[Client, list[float]]) -> bool:
    """Prints the table, and returns whether ours is within the limit on both systems."""
    medians = {client: statistics.median(times) for client, times in times_ms.items()}
    limits = {ours: limit_ms(medians[peer]) for ours, peer in PAIRS}
    rows = []
    for client, times in times_ms.items():
        numbers = (f"{each:.1f}" for each in (medians[client], min(times), max(times)))
        limit = f"{limits[client]:.1f}" if client in limits else ""
        rows.append([client.name, len(times), *numbers, limit])
    print_table(["client", "handovers", "median, ms", "fastest", "slowest", "our limit"], rows)
    return all(medians[ours] <= limit for ours, limit in limits.items())


# --- Faults ---------------------------------------------------------------------------------------


async def lose_resignation(trial: Trial, leader: Contender, _: Contender, how: str) -> None:
    """The leader resigns, and the request that would remove its key is lost."""

    def removes_key(request: Message, _count: int) -> bool:
        if request.label == "grpc":
            return trial.path.encode() in request.data
        return request.label in ("lease/revoke", "delete", "close")

    trap = leader.proxy.trap = Trap(removes_key, how)
    leader.start("resign")
    await trial.until(lambda: trap.sprung_s, "the request is lost")


async def remove(trial: Trial, leader: Contender, _: Contender, how: str, what: str) -> None:
    """An operator deletes the leader's key or ends its lease."""
    key = leader.key
    # To close a session is to take it over first, and a client that reconnects takes it back.
    for _attempt in range(5):
        with contextlib.suppress(OSError):
            if await asyncio.to_thread(getattr(trial.run.servers, how), key[what]):
                break
    await trial.until(lambda: leader.key != key, "the key is gone")


async def compact(trial: Trial, leader: Contender, waiter: Contender) -> None:
    """While the waiter is disconnected, the leader resigns and the history is compacted."""
    key = leader.key
    waiter.proxy.cut("reset")
    await leader.call("resign")
    await trial.until(lambda: leader.key != key, "the key is gone")
    if not await asyncio.to_thread(trial.run.servers.compact):
        raise GaveUpError("the servers did not compact")
    waiter.proxy.heal()


async def cut(trial: Trial, leader: Contender, _: Contender) -> None:
    """The leader's connections fall silent."""
    leader.proxy.cut("silence")
    await asyncio.sleep(LENGTH * trial.ttl_s)
    leader.proxy.heal()


async def delay(trial: Trial, leader: Contender, _: Contender) -> None:
    """The leader's connections become slow."""
    leader.proxy.delay(DELAY_S)
    await asyncio.sleep(LENGTH * trial.ttl_s)
    leader.proxy.heal()


async def pause(trial: Trial, leader: Contender, _: Contender) -> None:
    """The leader's process is frozen."""
    with trial.fault("pause", leader, "pause"):
        leader.process.signal(signal.SIGSTOP)
        await asyncio.sleep(LENGTH * trial.ttl_s)
        leader.process.signal(signal.SIGCONT)


async def kill(trial: Trial, leader: Contender, _: Contender) -> None:
    """The leader's process is killed."""
    with trial.fault("kill", leader, "kill"):
        await leader.kill()


Fault = Callable[[Trial, Contender, Contender], Awaitable[None]]
FAULTS: dict[str, Fault] = {
    "resignation lost, connection reset": partial(lose_resignation, how="reset"),
    "resignation lost, connection silent": partial(lose_resignation, how="silence"),
    "key deleted": partial(remove, how="delete", what="key"),
    "lease revoked or session closed": partial(remove, how="revoke", what="lease"),
    "history compacted": compact,
    f"cut off for {LENGTH} TTLs": cut,
    f"delayed by {DELAY_S} s each way for {LENGTH} TTLs": delay,
    f"paused for {LENGTH} TTLs": pause,
    "killed": kill,
}


@dataclass
class Outcome:
    """What followed a fault, in seconds from its start. None means that it was not seen.

    Attributes:
        watched_s: The end of the observation.
        stopped_s: When the old leader stopped believing that it leads, and `why`.
        two_s: For how long two running contenders believed that they lead.
        elected_s: When somebody next began to lead.
        exits: The last words of the programs that ended by themselves.
        ongoing: Whether two still believed that they lead at the end.
    """

    watched_s: float
    stopped_s: float | None
    why: str
    two_s: float
    elected_s: float | None
    exits: list[str]
    ongoing: bool = False

    @classmethod
    def of(cls, events: list[dict], leader: str, start: float, end: float) -> Outcome:
        """Reads the events of a trial in which ``leader`` led when the fault began."""
        changes = [(e["t"], e.get("effect", e["kind"]), e) for e in events]
        changes += [(e["until"], "resume", e) for e in events if e.get("effect") == "pause"]
        outcome = cls(end - start, None, "", 0.0, None, [])
        leading, paused, before = {leader}, set(), start
        for t, kind, event in sorted([*changes, (end, "end", {})], key=lambda change: change[0]):
            if not start <= t <= end:
                continue
            outcome.two_s += (t - before) * (len(leading - paused) > 1)
            before, who = t, event.get("who")
            if kind == "elected":
                leading.add(who)
                outcome.elected_s = outcome.elected_s or t - start
            elif kind in ("lost", "kill"):
                leading.discard(who)
                if who == leader and not outcome.why:
                    outcome.stopped_s, outcome.why = t - start, event.get("why", "killed")
            elif kind in ("pause", "resume"):
                paused ^= {who}
            elif kind == "crashed" or event.get("text", "").startswith(EXITS):
                words = event.get("error") or event["text"].removeprefix(EXITS)
                role = "leader" if who == leader else "waiter"
                outcome.exits.append(f"{role}: {words.strip().splitlines()[-1]}")
        outcome.ongoing = len(leading) > 1
        return outcome

    def cells(self) -> list[str]:
        """The columns of the table, from "old leader stops" on."""
        stops = "goes on" if self.stopped_s is None else f"{self.stopped_s:.2f} ({self.why})"
        if self.why in ("resigned", "killed"):
            stops = self.why
        two = f"{self.two_s:.2f}{' and on' if self.ongoing else ''}" if self.two_s else "0"
        elected = f"not by {self.watched_s:.0f}" if self.why else "no change"
        if self.elected_s is not None:
            elected = f"{self.elected_s:.2f}"
        return [stops, two, elected, "; ".join(dict.fromkeys(self.exits)) or "no"]


class Case:
    """One fault in an election of its own, which starts at once.

    Attributes:
        ready: Set when the election has a leader and a waiter, or has failed.
        go: Set it to inject the fault.
        outcome: A task whose result is the outcome, or why there is none.
    """

    def __init__(self, runs: Runs, client: Client, fault: Fault, watch_s: float = 0) -> None:
        self.ready, self.go = asyncio.Event(), asyncio.Event()
        self._fault, self._watch_s = fault, watch_s or client.ttl_s + WATCH_S
        self._seen: Outcome | None = None
        self.outcome = asyncio.create_task(self._play(runs, client))
        self.outcome.add_done_callback(lambda _: self.ready.set())

    async def _play(self, runs: Runs, client: Client) -> Outcome | str:
        try:
            trial = await play(runs, client, self._scenario)
        except OSError as error:
            return self._seen or repr(error)
        return self._seen or trial.gave_up

    async def _scenario(self, trial: Trial) -> None:
        leader, waiter = await leader_and_waiter(trial, again=True)
        await asyncio.sleep(1)
        self.ready.set()
        await self.go.wait()
        if leader.token is None or waiter.token is not None:
            raise GaveUpError("the leader changed before the fault")
        start = time.monotonic()
        await self._fault(trial, leader, waiter)
        await asyncio.sleep(self._watch_s)
        self._seen = Outcome.of(trial.events, leader.name, start, time.monotonic())


Rows = dict[tuple[str, Client], Outcome | str]


async def inject(cases: Collection[Case], gap_s: float) -> None:
    """Injects the faults ``gap_s`` apart, once no process is starting that would slow them down."""
    for case in cases:
        await case.ready.wait()
    for case in cases:
        case.go.set()
        await asyncio.sleep(gap_s)


async def local_faults(runs: Runs) -> Rows:
    """Plays the faults that concern one election side by side."""
    cases = {
        # A fault that outlasts the TTL has shown most of its effects when it ends.
        (name, c): Case(runs, c, fault, TTL_S + WATCH_S if fault in (cut, delay, pause) else 0)
        for name, fault in FAULTS.items()
        for c in CLIENTS
    }
    await inject(cases.values(), gap_s=0.25)
    return {row: await case.outcome for row, case in cases.items()}


async def outage(runs: Runs, system: str, ttls: float) -> Rows:
    """Kills all servers of a system, and restarts them ``ttls`` times `TTL_S` later."""
    over, record = asyncio.Event(), {}
    cases = {c: Case(runs, c, lambda *_: over.wait()) for c in CLIENTS if c.system == system}
    await inject(cases.values(), gap_s=0)
    start = time.monotonic()
    await scenarios.stop_all(runs[system], 1, record, ttls * TTL_S / scenarios.SHORT_TTL_S, "crash")
    over.set()
    name = f"servers stopped for {ttls * TTL_S:g} s, back at {record['until'] - start:.1f}"
    return {(name, client): await case.outcome for client, case in cases.items()}


async def all_faults(runs: Runs, spare: Runs) -> Rows:
    """The longest outage has servers of its own, so that the other faults run meanwhile."""

    async def outages(servers: Runs, ttls: float) -> Rows:
        etcd, zookeeper = await asyncio.gather(*(outage(servers, each, ttls) for each in servers))
        return etcd | zookeeper

    longest = asyncio.create_task(outages(spare, 30))
    return (
        await local_faults(runs) | await outages(runs, 0.5) | await outages(runs, 3) | await longest
    )


def report_faults(rows: Rows) -> bool:
    """Prints the table, and returns whether all cases were played."""
    lines, last = [], ""
    for (fault, client), outcome in rows.items():
        cells = [f"NOT PLAYED: {outcome}"] if isinstance(outcome, str) else outcome.cells()
        lines.append([fault if fault != last else "", client.name, client.ttl_s, *cells])
        last = fault
    columns = ["old leader stops", "two lead for", "somebody leads again", "program exits"]
    print_table(["fault", "client", "TTL", *columns], lines)
    return not any(isinstance(outcome, str) for outcome in rows.values())


def print_table(header: list[str], rows: Iterable[list[object]]) -> None:
    """Prints Markdown."""
    print()
    for row in (header, ["---"] * len(header), *rows):
        print("|", " | ".join(map(str, row)), "|", flush=True)


async def start_servers(stack: contextlib.AsyncExitStack, seed: int) -> Runs:
    """Starts three members of each system, which run until the stack is closed."""
    return {
        system: await stack.enter_async_context(Run(cluster(), seed, login=False))
        for system, cluster in harness.SYSTEMS.items()
    }


async def compare(count: int, faults: bool, seed: int) -> bool:
    """Prints the tables, and returns whether all is well."""
    async with contextlib.AsyncExitStack() as stack:
        runs = await start_servers(stack, seed)
        etcdctl = subprocess.check_output(["etcdctl", "version"], text=True).split()[2]
        print(*(run.servers.system["server"] for run in runs.values()), sep=", ", end=", ")
        print(f"etcdctl {etcdctl}, kazoo {importlib.metadata.version('kazoo')}")
        print(f"seed {seed}, {os.cpu_count()} processors, load {os.getloadavg()[0]:.1f}")
        passed = report_handovers(await handovers(runs, count))
        print("\nOurs is", "within the limit." if passed else "TOO SLOW.", flush=True)
        if faults:
            passed &= report_faults(await all_faults(runs, await start_servers(stack, seed)))
        return passed


def main() -> int:
    """Runs the command."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--handovers", type=int, default=30, help="for each client (default: 30)")
    parser.add_argument("--no-faults", action="store_true", help="measure only the handovers")
    parser.add_argument("--seed", type=int, help="decides which server a client tries first")
    options = parser.parse_args()
    if options.handovers < 1:
        parser.error(f"--handovers {options.handovers}: must be at least 1")
    if not shutil.which("etcdctl"):
        parser.error("etcdctl is not on the PATH; on Debian, install etcd-client")
    seed = secrets.randbelow(10**6) if options.seed is None else options.seed
    return 0 if asyncio.run(compare(options.handovers, not options.no_faults, seed)) else 1


if __name__ == "__main__":
    sys.exit(main())
