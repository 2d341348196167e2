"""What happens in a trial: one scenario for each kind of fault."""

from __future__ import annotations

import asyncio
import contextlib
import signal
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial

from bench.servers.client_faults.harness import TTL_S, Contender, GaveUpError, Run, Trial
from bench.servers.client_faults.judge import LONG_TTL_S
from bench.servers.client_faults.proxy import Trap
from bench.servers.client_faults.servers import LOGIN

#: The scenarios that hit the servers need three of them.
MEMBERS = (1, 2, 3)
#: How long a cut, a delay or a pause lasts, in TTLs.
LENGTHS = (0.2, 0.5, 0.8, 1.1, 1.5, 2.5)
#: The TTL while the servers are hit. It is the shortest that etcd grants by default.
SHORT_TTL_S = 2


async def connect(contender: Contender) -> None:
    """The first connection may fail, so that a wrong address is noticed. A service tries again."""
    for _ in range(3):
        if not await contender.call("connect"):
            return
    contender.trial.record("crashed", who=contender.name, call="connect", error="three times")
    raise GaveUpError(f"{contender.name} cannot connect")


async def enter(contender: Contender, again: bool = True) -> asyncio.Future:
    """Starts a campaign, and waits until the contender is in the queue."""
    old = contender.key
    campaign = contender.start("campaign", again=again)
    await contender.trial.until(lambda: contender.key not in (None, old), "it is in the queue")
    return campaign


async def queue_up(trial: Trial, count: int = 3) -> list[Contender]:
    """Starts a leader and its waiters, which all campaign again after a loss."""
    contenders = [await trial.join() for _ in range(count)]
    for contender in contenders:
        await connect(contender)
        await enter(contender)
    return await line_up(trial)


async def line_up(trial: Trial) -> list[Contender]:
    """Waits until all contenders are in the queue, and returns them in its order."""

    def queue() -> list[Contender]:
        keys = {contender: contender.key for contender in trial.contenders if not contender.gone}
        order = sorted(keys, key=lambda c: keys[c]["revision"]) if all(keys.values()) else []
        return order if order and order[0].token == keys[order[0]]["revision"] else []

    if trial.ttl_s < LONG_TTL_S:
        await asyncio.sleep(trial.random.uniform(0, trial.ttl_s / 3))  # between two renewals
    await trial.elected()
    return await trial.until(queue, "all are in the queue")


async def rounds(trial: Trial) -> AsyncIterator[list[Contender]]:
    """Yields a leader and two waiters for each round, and winds down after the last."""
    for _ in range(trial.rounds):
        yield await queue_up(trial, 3 - sum(not contender.gone for contender in trial.contenders))
    await wind_down(trial)


async def wind_down(trial: Trial) -> None:
    """Lets each contender lead, write and exit, which shows that all have recovered."""
    while not all(contender.gone for contender in trial.contenders):
        leader = await trial.elected()
        if trial.writes:
            await asyncio.gather(*(c.call("put") for c in trial.contenders if not c.gone))
        await leader.call("close")


async def no_fault(trial: Trial) -> None:
    leader, *_ = await queue_up(trial)
    old = leader.key
    await leader.call("resign")
    await trial.until(lambda: leader.key not in (None, old), "it waits again")
    await wind_down(trial)


async def neighbours(trial: Trial) -> None:
    """Lone contenders lead, beside older elections with longer names and data below their path."""

    async def inside(other: Trial, suffixes: list[str]) -> None:
        other.data_path = trial.path if suffixes else other.data_path
        [neighbour] = await queue_up(other, 1)
        if suffixes:
            await neighbour.call("put")
            path = trial.path + suffixes[0]
            await trial.run.play(partial(inside, suffixes=suffixes[1:]), path, trial.ttl_s)
            return
        try:
            for _ in range(2):
                await queue_up(trial, 1)
                await wind_down(trial)
        except GaveUpError as error:
            trial.gave_up = str(error)

    await trial.run.play(partial(inside, suffixes=["/f"]), trial.path + "f", trial.ttl_s)


# --- One lost request -----------------------------------------------------------------------------


async def life_cycle(trial: Trial, trap: Trap | None = None) -> None:
    """Takes the trial's first contender through all that a client does, beside a rival."""
    trial.styles = tuple(s for s in trial.styles if s not in ("command", "signals"))  # must wait
    subject, rival = await trial.join(writes=False), await trial.join(writes=False)
    subject.proxy.trap = trap

    async def hand_over(old: Contender, new: Contender) -> None:
        await trial.elected()
        if new.token is None:  # or else the fault has already changed their order
            await old.call("resign")
        await trial.elected()

    await connect(rival)
    await enter(rival)
    await connect(subject)
    await subject.call("campaign", timeout_s=0.2)  # gives up, and leaves the queue
    campaign = await enter(subject, again=False)
    await asyncio.sleep(0.4 * trial.ttl_s)  # renews as a waiter
    await hand_over(rival, subject)
    await subject.call("put")
    await subject.call("put")  # on ZooKeeper, the first may have created the znode
    await subject.call("leader")
    await asyncio.sleep(0.4 * trial.ttl_s)  # renews as the leader
    await hand_over(subject, rival)
    await subject.call("resign")  # has nothing to do, unless the fault has changed the order
    await trial.until(campaign.done, "the campaign returns")
    await subject.call("put")
    await rival.call("close")
    await enter(subject)  # as the first
    await trial.elected()
    heir = await trial.join(writes=False)
    await connect(heir)
    await enter(heir)
    await subject.call("close")
    await trial.elected()


async def lose_request(trial: Trial, label: str, nth: int, after: bool, how: str) -> None:
    """Loses the ``nth`` request with this label in a life cycle."""
    trap = Trap(lambda request, count: (request.label, count) == (label, nth), how, after)
    try:
        await life_cycle(trial, trap)
    finally:
        trial.contenders[0].proxy.trap = None
        if t := trap.sprung_s:
            name = f"lose a {'reply' if after else 'request'}: {how}"
            fault = {"name": name, "who": trial.contenders[0].name, "effect": "network"}
            trial.record("fault", t=t, until=t, hit=True, request=(label, nth, after, how), **fault)


async def lose_resignation(trial: Trial) -> None:
    label = {"etcd": "lease/revoke", "zookeeper": "delete"}[trial.run.system]
    await lose_request(trial, label, 2, after=False, how="reset")  # the first follows a timeout


# --- An outsider ----------------------------------------------------------------------------------


async def _remove_key(trial: Trial, victim: Contender, how: str, name: str) -> dict:
    key = await trial.until(lambda: victim.key, "it has a key")
    remove = getattr(trial.run.servers, how)
    with trial.fault(name, victim, "removal", token=key["revision"]) as fault:
        fault["hit"] = False
        with contextlib.suppress(OSError):
            what = key["key" if how == "delete" else "lease"]
            fault["hit"] = await asyncio.to_thread(remove, what)
    await trial.until(lambda: victim.key != key, "the key is gone")
    await trial.until(lambda: victim.token != key["revision"], "it has noticed")
    return fault


async def remove(trial: Trial, how: str, role: str) -> None:
    """Deletes the key of the "leader" or a "waiter", or revokes its lease."""
    trial.writes &= role == "waiter"  # a refused write would tell the leader, in place of its watch
    name = f"{how} a {role}'s {'key' if how == 'delete' else 'lease'}"
    async for leader, *waiters in rounds(trial):
        victim = leader if role == "leader" else trial.random.choice(waiters)
        await _remove_key(trial, victim, how, name)


async def compact(trial: Trial, how: str) -> None:
    """The leader resigns and the history is compacted, while the next one has no watch.

    That is because its request for the watch is on "hold", or its connections are "reset".
    """
    (leader,), waiter = await queue_up(trial, 1), await trial.join()
    await connect(waiter)
    trap = Trap(lambda request, _: request.label == "watch", "hold")
    waiter.proxy.trap = trap if how == "hold" else None
    with trial.fault("compact the history", waiter, "network") as fault:
        fault["hit"] = False
        await enter(waiter)
        if how == "hold":
            await trial.until(lambda: trap.sprung_s, "it asks for a watch")
        else:
            await trial.until(lambda: waiter.proxy.seen["watch"], "it watches")
            waiter.proxy.cut("reset")
        await leader.call("resign")
        with contextlib.suppress(OSError):
            fault["hit"] = await asyncio.to_thread(trial.run.servers.compact)
        trap.release.set()
        waiter.proxy.heal()
    await wind_down(trial)


async def late_write(trial: Trial) -> None:
    """Holds a guarded write until another leads. Only the servers can refuse it then."""
    trial.writes, trial.styles = False, tuple(s for s in trial.styles if s != "command")
    async for leader, *waiters in rounds(trial):
        await leader.call("put")
        key = trial.run.servers.on_the_wire(leader.data_key)
        trap = Trap(lambda r, _, key=key: r.label in ("kv/txn", "multi") and key in r.data, "hold")
        leader.proxy.trap = trap
        with trial.fault("delay a write until another leads", leader, "network") as fault:
            fault["hit"] = False
            leader.start("put")
            await trial.until(lambda trap=trap: trap.sprung_s, "it writes")
            if trial.random.random() < 0.5:
                leader.start("resign")
            else:
                (await _remove_key(trial, leader, "delete", ""))["hit"] = (
                    False  # a part of this fault
                )
            await trial.until(lambda w=waiters: any(c.token for c in w), "another leads")
            await trial.until(lambda c=leader: c.key, "the writer waits again")
            trap.release.set()
            fault["hit"] = await trial.until(trap.answered.is_set, "the servers answer")


_KAZOO_RIVAL = """
import sys, kazoo.client
hosts, login, path = sys.argv[1:]
client = kazoo.client.KazooClient(hosts, auth_data=[("digest", login)])
client.start()
client.Election(path).run(lambda: (print(flush=True), sys.stdin.read()))
client.stop()
"""


async def foreign_rival(trial: Trial) -> None:
    """Lets `etcdctl elect` or kazoo's `Election` lead for a second."""
    trial.path = f"/rival{trial.number}"  # etcdctl would wait for the elections below its path
    hosts, login = ",".join(trial.run.servers.endpoints), "{user}:{password}".format(**LOGIN)
    argv = [sys.executable, "-c", _KAZOO_RIVAL, hosts, login, trial.path]
    if takes_turns := trial.run.system == "etcd":
        argv = ["etcdctl", f"--endpoints={hosts}", f"--user={login}", "elect", trial.path, "rival"]
    async for leader, *_ in rounds(trial):
        pipe = asyncio.subprocess.PIPE
        rival = await asyncio.create_subprocess_exec(*argv, stdin=pipe, stdout=pipe)
        try:
            with trial.fault(
                "a rival of another make", leader, "rival", takes_turns=takes_turns
            ) as fault:
                fault |= {"who": None, "hit": False}
                elected = asyncio.ensure_future(rival.stdout.readline())
                for _ in range(60):
                    if (await asyncio.wait([elected], timeout=0.5))[0]:
                        break
                    for contender in trial.contenders:
                        if takes_turns and contender.token:
                            contender.start("resign")
                if not (elected.done() and elected.result()):
                    raise GaveUpError("the rival never led")
                fault |= {"hit": True, "leads_s": time.monotonic()}
                await asyncio.sleep(1)
                await trial.until(
                    lambda: not any(c.token for c in trial.contenders), "all give way"
                )
        finally:
            if takes_turns and rival.returncode is None:
                rival.terminate()
            rival.stdin.close()
            await rival.wait()


# --- One contender --------------------------------------------------------------------------------


def _fail_step(leader: Contender) -> None:
    # The judge sees no fault here, so a failed step excuses no delay.
    leader.trial.record("step_fails", who=leader.name)
    leader.start("fail", token=leader.token)


async def failing_steps(trial: Trial) -> None:
    """Each leader's step fails in turn, as while a database restarts."""
    async for leader, *_ in rounds(trial):
        old = leader.key
        _fail_step(leader)
        await trial.until(lambda c=leader, old=old: c.key not in (None, old), "it waits again")


async def disturb(
    trial: Trial, how: str, role: str | None = None, ttls: float | None = None
) -> None:
    """Disturbs the "leader", or the "waiter" whose turn comes meanwhile, for ``ttls`` TTLs.

    ``how`` is "pause", "kill", "delay", or a kind of cut (see `Proxy.cut`). Without a ``role``,
    the leader's step may fail at the same time.
    """
    choose = trial.random.choice
    name, effect = f"cut connections: {how}", "network"
    if how == "delay":
        name = "delay connections"
    elif how in ("pause", "kill"):
        name, effect = f"{how} a contender", how
    async for leader, waiter, _ in rounds(trial):
        victim = {"leader": leader, "waiter": waiter}.get(role) or choose([leader, waiter])
        length_s = trial.ttl_s * (ttls or choose(LENGTHS))
        before = victim.proxy.affected
        with trial.fault(name, victim, effect, total=how in ("silence", "reset")) as fault:
            if how == "kill":
                await victim.kill()
            elif how == "pause":
                victim.process.signal(signal.SIGSTOP)
            elif how == "delay":
                fault["delay_s"] = trial.ttl_s * trial.random.uniform(0.02, 0.4)
                victim.proxy.delay(fault["delay_s"])
            else:
                victim.proxy.cut(how)
            if role is None and not leader.gone and trial.random.random() < 0.4:
                _fail_step(leader)
            elif victim is waiter:
                leader.start("resign")
            await asyncio.sleep(0 if how == "kill" else length_s)
            if how == "pause":
                victim.process.signal(signal.SIGCONT)
            victim.proxy.heal()
            fault["hit"] = effect != "network" or victim.proxy.affected > before


#: The scenarios that concern one election, with their TTL.
LOCAL = [
    *(
        (partial(remove, how=how, role=role), LONG_TTL_S)
        for how in ("delete", "revoke")
        for role in ("leader", "waiter")
    ),
    (late_write, LONG_TTL_S),
    (foreign_rival, TTL_S),
    (no_fault, LONG_TTL_S),
    (failing_steps, LONG_TTL_S),
    (neighbours, LONG_TTL_S),
    *((partial(compact, how=how), TTL_S) for how in ("hold", "reset")),
    *(
        (partial(disturb, how=how), TTL_S)
        for how in ("silence", "reset", "replies", "delay", "pause", "kill")
    ),
    # The hardest cases come every time, and not only by chance.
    (partial(disturb, how="silence", role="leader", ttls=1.5), TTL_S),
    (partial(disturb, how="replies", role="waiter", ttls=2.5), TTL_S),
]


# --- The servers ----------------------------------------------------------------------------------


async def _wait_for_majority(run: Run, members: list[int], count: int) -> float:
    """Waits until ``count`` of these members are part of a working majority. Returns the time."""
    deadline = run.clock_s() + 120
    while run.clock_s() < deadline:
        probes = (asyncio.to_thread(run.servers.probe, member) for member in members)
        if (await asyncio.gather(*probes, return_exceptions=True)).count(None) >= count:
            return time.monotonic()
        await asyncio.sleep(0.05)
    raise TimeoutError("the servers did not recover")


async def stop_all(run: Run, _member: int, fault: dict, ttls: float, how: str) -> None:
    """Stops all servers, by a "pause" or by a "crash" after which they restart."""
    fault["name"] = f"stop all servers for {ttls:g} TTLs"
    for member in MEMBERS:
        await asyncio.to_thread(getattr(run.servers, how), member)
    await asyncio.sleep(ttls * SHORT_TTL_S)
    for member in MEMBERS:
        await asyncio.to_thread(
            run.servers.resume if how == "pause" else run.servers.restart, member
        )
    fault["until"] = await _wait_for_majority(run, list(MEMBERS), 2)


async def lose_one(run: Run, member: int, fault: dict, how: str) -> None:
    """For 3 TTLs, lets a member "crash", or "isolate" it from the others but not from clients."""
    fault["name"] = "lose one server" if how == "crash" else "isolate a leader's server"
    if how == "crash":
        await asyncio.to_thread(run.servers.crash, member)
    else:
        await asyncio.to_thread(run.servers.partition, [member])
    fault["until"] = await _wait_for_majority(run, [each for each in MEMBERS if each != member], 2)
    await asyncio.sleep(3 * SHORT_TTL_S)
    if how == "crash":
        await asyncio.to_thread(run.servers.restart, member)
    else:
        await asyncio.to_thread(run.servers.heal)


async def freeze_leader(run: Run, _member: int, fault: dict) -> None:
    """Freezes the servers' own leader for 3 TTLs. When it thaws, all its leases look expired."""
    fault["name"] = "freeze the servers' leader"
    member = (await asyncio.to_thread(run.servers.wait_leader)).node
    await asyncio.to_thread(run.servers.pause, member)
    fault["until"] = await _wait_for_majority(run, [each for each in MEMBERS if each != member], 2)
    await asyncio.sleep(3 * SHORT_TTL_S)
    if run.system == "etcd":
        fault["revokes_s"] = time.monotonic()
    await asyncio.to_thread(run.servers.resume, member)
    await asyncio.sleep(SHORT_TTL_S)


async def hit_servers(
    run: Run, paths: list[str], strike: Callable[[Run, int, dict], Awaitable[None]], **options
) -> list[Trial]:
    """Injects one fault into the servers while all these elections have a leader and waiters.

    ``strike`` is given the member from which one of the leaders has its lease or session.
    """
    members: list[int | None] = []
    over = asyncio.Event()

    async def scenario(trial: Trial) -> None:
        member = None
        try:
            leader, *_ = await queue_up(trial)
            member = leader.key and leader.proxy.member_of.get(leader.key["lease"])
        finally:
            members.append(member)
        await over.wait()
        await wind_down(trial)

    trials = asyncio.gather(*(run.play(scenario, path, SHORT_TTL_S, **options) for path in paths))
    while len(members) < len(paths):
        await asyncio.sleep(0.02)
    fault = {"t": time.monotonic(), "kind": "fault", "who": None, "effect": "servers"}
    try:
        await strike(run, next(filter(None, members), 1), fault)
        run.events.append({**fault, "hit": any(members)})
    finally:
        over.set()
        await trials
    await _wait_for_majority(run, list(MEMBERS), 3)
    return trials.result()
