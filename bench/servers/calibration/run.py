"""Kills the leaders of real systems, and compares the downtimes with those of the simulation.

The simulation's parameters are derived from the servers' settings, without any fitting. Each
comparison also includes a naive model, which is what you would expect from the timeout alone.
"""

from __future__ import annotations

import os
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from bench.servers.calibration.result import Calibration, Formula, Measured
from bench.servers.cluster import RealCluster
from bench.servers.contest import Contest
from bench.servers.etcd import EtcdCluster
from bench.servers.zookeeper import ZooKeeperEnsemble
from electionlab._util.progress import counted
from electionlab._util.validation import no_such, whole_number
from electionlab.protocols import catalog
from electionlab.protocols.presets import presets
from electionlab.sweeps.failover import simulate_failovers

#: The default number of simulated failovers in a calibration. It is far above the number of real
#: failovers, so the simulation adds almost no sampling error.
TRIALS = 20_000
#: The interval at which etcd checks for expired leases, in ms.
LEASE_CHECK_MS = 500.0


# --- real -----------------------------------------------------------------------------------------


def _fail_leaders(
    cluster: RealCluster, kills: int, settle_ms: float, spread_ms: float, seed: int, fault: str
) -> Iterator[tuple[float, int]]:
    """Crashes or pauses the current leader ``kills`` times, and revives it after each failover.

    Yields the downtime in ms, and by how much the failover raised the epoch.
    """
    moments = random.Random(seed)
    for _ in range(kills):
        before = cluster.wait_leader()
        time.sleep((settle_ms + moments.uniform(0, spread_ms)) / 1e3)
        before = cluster.wait_leader()
        began = len(cluster.trace.downtimes_ms)
        getattr(cluster, fault)(before.node)
        after = cluster.wait_leader(120_000, after_epoch=before.epoch)
        took = cluster.trace.downtimes_ms
        if len(took) > began:
            yield took[-1], after.epoch - before.epoch
        (cluster.restart if fault == "crash" else cluster.resume)(before.node)
        cluster.wait_ready([before.node])


def _kill_contenders(
    contest: Contest,
    kills: int,
    settle_ms: float,
    spread_ms: float,
    seed: int,
    ended: Callable[[int, int], int | None],
) -> Iterator[tuple[float, float]]:
    """Repeatedly kills the client process that holds leadership, and times each takeover.

    The server expires leases and sessions only at periodic ticks. A new leader therefore starts at
    a tick, and its first renewals are in phase with the ticks. This function waits a random time
    before each kill and restart, so that this phase does not bias the results.

    Yields:
        The times from the kill to the next leader and from the last renewal to the expiry, in ms.
        `ended` returns the last expiry between two moments on the monotonic clock, because the
        client's session for reading may expire earlier. If it returns None, the start of the next
        leader is used.
    """
    moments = random.Random(seed)
    for _ in range(kills):
        leader = contest.wait_leader()
        contest.wait_ready()
        time.sleep((settle_ms + moments.uniform(0, spread_ms)) / 1e3)
        # Look up the leader again, because on a busy machine it may have changed during the sleep.
        leader = contest.wait_leader()
        began = len(contest.crash_takeovers)
        contest.crash(leader)
        contest.wait_leader(120, other_than=leader)
        found = contest.crash_takeovers
        if len(found) > began:
            last = found[-1]
            end_ns = ended(last.crashed_ns, last.led_ns) or last.led_ns
            yield (last.led_ns - last.crashed_ns) / 1e6, (end_ns - last.renewed_ns) / 1e6
        time.sleep(moments.uniform(0, spread_ms / 4) / 1e3)
        contest.restart(leader)


def _collect(found: Iterator[tuple[float, Any]], kills: int, progress: bool | None) -> list[Any]:
    """Collects the measurements as one list per quantity.

    After Ctrl-C, the function returns the measurements so far, provided that there are at least
    two.
    """
    rows: list[tuple[float, Any]] = []
    with counted(progress, "kill") as report:
        try:
            for row in found:
                rows.append(row)
                report(len(rows), kills)
        except KeyboardInterrupt:
            if len(rows) < 2:
                raise
    return [list(column) for column in zip(*rows, strict=True)]


# --- etcd's own leader ----------------------------------------------------------------------------


def measure_etcd(
    *,
    nodes: int = 3,
    kills: int = 50,
    heartbeat_ms: int = 100,
    election_ms: int = 1000,
    pre_vote: bool = True,
    seed: int = 1,
    progress: bool | None = None,
) -> Measured:
    """Kills the leader of a real etcd again and again.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: There is no etcd.
    """
    kills = whole_number("kills", kills, 2, 100_000)
    cluster = EtcdCluster(
        nodes,
        heartbeat_ms=heartbeat_ms,
        election_ms=election_ms,
        pre_vote=pre_vote,
        partitions=False,
    )
    settle, spread = 3.0 * election_ms, 2.0 * heartbeat_ms
    with cluster:
        failovers = _fail_leaders(cluster, kills, settle, spread, seed, "crash")
        real, rises = _collect(failovers, kills, progress)
    about = cluster.system | {"nodes": nodes}
    return Measured("etcd", "crash", about, np.array(real), tuple(rises))


def compare_etcd(measured: Measured, *, trials: int = TRIALS, seed: int = 1) -> Calibration:
    """Compares the measured downtimes of a real etcd cluster with simulated ones.

    The simulation uses the settings in ``measured``.

    In etcd, a follower's timeout is T to 2T - 1 ticks, where a tick is one heartbeat interval. A
    follower that recently heard from a leader refuses to vote, and it also counts that period in
    ticks. The naive model draws the timeout uniformly from one to two election timeouts, and counts
    no ticks.
    """
    about = measured.system
    nodes, tick, election = about["nodes"], about["heartbeat_ms"], about["election_ms"]
    preset, moments = presets["etcd"], (3.0 * election, 2.0 * tick)
    protocol = preset.from_settings(
        nodes, heartbeat_interval_ms=tick, election_timeout_ms=election, pre_vote=about["pre_vote"]
    )
    naive = {
        **protocol.options,
        "election_timeout_ms": (election, 2 * election),
        "timeout_policy": "redrawn",
        "stickiness_by_ticks": False,
    }
    simulated, rises = simulate_failovers(protocol, *moments, seed, trials)
    plain, _ = simulate_failovers(preset.make(nodes, **naive), *moments, seed, trials)
    text = "timeouts uniform in [E, 2E), no ticks"
    return Calibration(measured, simulated, plain, text, rises)


# --- ZooKeeper's own leader -----------------------------------------------------------------------


def measure_zookeeper(
    *,
    nodes: int = 3,
    kills: int = 50,
    tick_ms: int = 200,
    sync_limit: int = 5,
    fault: str = "crash",
    seed: int = 1,
    progress: bool | None = None,
) -> Measured:
    """Kills or pauses the leader of a real ZooKeeper ensemble again and again.

    A killed process closes its connections, so its peers notice immediately. A paused process goes
    silent, like a machine that loses power.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: There is no ZooKeeper.
    """
    kills = whole_number("kills", kills, 2, 100_000)
    if fault not in ("pause", "crash"):
        raise ValueError(f"fault={fault!r}: must be 'pause' or 'crash'")
    cluster = ZooKeeperEnsemble(nodes, tick_ms=tick_ms, sync_limit=sync_limit, partitions=False)
    with cluster:
        failovers = _fail_leaders(cluster, kills, 10.0 * tick_ms, 2.0 * tick_ms, seed, fault)
        real, rises = _collect(failovers, kills, progress)
    about = cluster.system | {"nodes": nodes}
    return Measured("zookeeper", fault, about, np.array(real), tuple(rises))


def compare_zookeeper(measured: Measured, *, trials: int = TRIALS, seed: int = 1) -> Calibration:
    """Compares the measured downtimes of a real ZooKeeper ensemble with simulated ones.

    The simulation uses the settings in ``measured``.

    In the naive model, a crashed leader is replaced instantly, and a paused leader is replaced
    after syncLimit ticks.
    """
    about = measured.system
    tick, limit, crash = about["tick_ms"], about["sync_limit"], measured.fault == "crash"
    protocol = presets["zookeeper"].from_settings(
        about["nodes"], tick_time_ms=tick, sync_limit=limit, init_limit=about["init_limit"]
    )
    simulated, rises = simulate_failovers(
        protocol, 10.0 * tick, 2.0 * tick, seed, trials, closes=crash
    )
    naive = np.full(trials, 0.0 if crash else float(limit * tick))
    text = "" if crash else "syncLimit ticks, then "
    return Calibration(measured, simulated, naive, text + "an instant election", rises)


# --- contenders with etcd's leases ----------------------------------------------------------------


def measure_etcd_lease(
    *,
    contenders: int = 3,
    kills: int = 50,
    ttl_s: int = 2,
    election_ms: int = 1000,
    seed: int = 1,
    progress: bool | None = None,
) -> Measured:
    """Measures failovers with real etcd leases by repeatedly killing the leading client.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: There is no etcd.
    """
    kills = whole_number("kills", kills, 2, 100_000)
    ttl_s = whole_number("ttl_s", int(ttl_s) if ttl_s == int(ttl_s) else ttl_s, 1, 3600)
    cluster = EtcdCluster(
        1, heartbeat_ms=max(1, election_ms // 10), election_ms=election_ms, partitions=False
    )
    granted = max(ttl_s, cluster.min_ttl_s)
    contest = Contest(cluster, contenders=contenders, ttl_s=ttl_s, work_ms=250)
    with cluster, contest:
        takeovers = _kill_contenders(contest, kills, 0.0, 1000.0 * granted, seed, lambda *_: None)
        real, since = _collect(takeovers, kills, progress)
    about = cluster.system | {"contenders": contenders, "ttl_s": ttl_s, "granted_s": granted}
    return Measured("etcd-lease", "crash", about, np.array(real), (), np.array(since))


def compare_etcd_lease(measured: Measured, *, trials: int = TRIALS, seed: int = 1) -> Calibration:
    """Compares the measured and simulated downtimes of an election that uses etcd leases.

    The simulation uses the settings in ``measured``.

    A lease expires one granted TTL after its last renewal, and etcd checks for expired leases every
    half second. The client renews its lease every third of the TTL. The naive model counts the TTL
    from the kill.
    """
    granted = 1000.0 * measured.system["granted_s"]
    protocol = catalog.EtcdRecipe(
        nodes=measured.system["contenders"],
        session_ttl_ms=granted,
        keep_alive_poll_ms=1,
        server_poll_ms=LEASE_CHECK_MS,
    )
    simulated, _ = simulate_failovers(
        protocol, 2 * granted, granted, seed, trials, contenders=measured.system["contenders"]
    )
    rule = Formula("granted TTL + U(0, 500 ms)", granted, granted + LEASE_CHECK_MS)
    naive = np.full(trials, granted)
    return Calibration(measured, simulated, naive, "the granted TTL after the kill", (), rule)


# --- contenders with ZooKeeper's sessions ---------------------------------------------------------


def measure_zk_session(
    *,
    contenders: int = 3,
    kills: int = 50,
    session_ms: int = 2000,
    tick_ms: int = 200,
    seed: int = 1,
    progress: bool | None = None,
) -> Measured:
    """Lets clients elect a leader through a real ZooKeeper, and kills each leader in turn.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: There is no ZooKeeper, or no kazoo.
    """
    kills = whole_number("kills", kills, 2, 100_000)
    tick_ms = whole_number("tick_ms", tick_ms, 10, 60_000)
    session_ms = whole_number("session_ms", session_ms, 2 * tick_ms, 20 * tick_ms)
    cluster = ZooKeeperEnsemble(1, tick_ms=tick_ms, partitions=False)
    contest = Contest(cluster, contenders=contenders, ttl_s=session_ms / 1e3, work_ms=250)
    with cluster, contest:
        takeovers = _kill_contenders(
            contest, kills, 1.5 * session_ms, float(session_ms), seed, cluster.expired_ns
        )
        real, since = _collect(takeovers, kills, progress)
    about = cluster.system | {"contenders": contenders, "session_ms": session_ms}
    return Measured("zk-session", "crash", about, np.array(real), (), np.array(since))


def compare_zk_session(measured: Measured, *, trials: int = TRIALS, seed: int = 1) -> Calibration:
    """Compares the measured and simulated downtimes of a ZooKeeper-based election.

    The clients hold leadership through their ZooKeeper sessions. The simulation uses the settings
    in ``measured``.

    A session expires at the first server tick after one timeout of silence. The client renews it
    a quarter of the timeout after the last renewal. kazoo draws a jitter of 10 to 400 ms, and pings
    after a silence of max(timeout / 3 - jitter, jitter), which can be shorter if the timeout is
    below 4.8 s. The naive model counts the timeout from the kill.
    """
    session, tick = float(measured.system["session_ms"]), float(measured.system["tick_ms"])
    pings = [min(session / 4, max(session / 3 - 10.0 * j, 10.0 * j)) for j in range(1, 41)]
    protocol = catalog.ZkRecipe(
        nodes=measured.system["contenders"],
        session_timeout_ms=session,
        tick_ms=tick,
        poll_interval_ms=0,
        connect_timeout_ms=(session / 3, session / 3 + 1000),
        ping_interval_ms=(min(pings), max(pings)),
    )
    simulated, _ = simulate_failovers(
        protocol, 2 * session, session, seed, trials, contenders=measured.system["contenders"]
    )
    rule = Formula("session timeout + U(0, tickTime)", session, session + tick)
    naive = np.full(trials, session)
    text = "the session timeout after the kill"
    return Calibration(measured, simulated, naive, text, (), rule)


#: For each system, MEASURE has the function that measures its real downtimes. COMPARE has the
#: function that simulates the same configuration and compares the results.
MEASURE: dict[str, Callable[..., Measured]] = {
    "etcd": measure_etcd,
    "zookeeper": measure_zookeeper,
    "etcd-lease": measure_etcd_lease,
    "zk-session": measure_zk_session,
}
COMPARE: dict[str, Callable[..., Calibration]] = {
    "etcd": compare_etcd,
    "zookeeper": compare_zookeeper,
    "etcd-lease": compare_etcd_lease,
    "zk-session": compare_zk_session,
}


def calibrate(
    system: str | Measured | os.PathLike[str],
    *,
    trials: int = TRIALS,
    seed: int = 1,
    **settings: Any,
) -> Calibration:
    """Measures repeated failovers of a real system and compares them with a simulation.

    Args:
        system: "etcd", "zookeeper", "etcd-lease" or "zk-session". To work without servers, pass an
            earlier `Measured` or the path of its JSON file.
        trials: How many runs are simulated.
        seed: The random seed for the simulation and for the timing of the real faults.
        settings: As for `measure_etcd` and the others: ``kills``, ``nodes`` and so on.

    Raises:
        ValueError: An argument is out of range.
        NotInstalledError: The server is not installed.
    """
    trials = whole_number("trials", trials, 1, 100_000_000)
    if isinstance(system, str):
        if system not in MEASURE:
            raise no_such("system", system, MEASURE)
        measured = MEASURE[system](seed=seed, **settings)
    else:
        measured = system if isinstance(system, Measured) else Measured.load(system)
        if settings:
            raise ValueError(f"{next(iter(settings))}: cannot be changed after measuring")
    if measured.name not in COMPARE:
        raise ValueError(f"system={measured.name!r}: must be one of {', '.join(COMPARE)}")
    try:
        return COMPARE[measured.name](measured, trials=trials, seed=seed)
    except KeyError as error:
        raise ValueError(f"system: the measurement has no entry {error}") from None
