"""Draws the figures of docs/validation/calibration.md.

    python bench/accuracy/calibration.py [NAME...]

Without names, it draws all of them. The figures of elections need etcd and ZooKeeper. The figures
of downtimes compare the measurements in bench/accuracy/data with the simulation.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

os.environ.setdefault("MPLBACKEND", "Agg")

import matplotlib.pyplot as plt
from kazoo.client import KazooClient

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

from bench.servers.calibration.plot import plot_calibration, plot_formula
from bench.servers.calibration.run import calibrate
from bench.servers.contest import Contest
from bench.servers.etcd import EtcdCluster
from bench.servers.zookeeper import ZooKeeperEnsemble
from electionlab.plot.style import write_title

ROOT = Path(__file__).resolve().parents[2]
IMAGES = ROOT / "docs" / "images"
MEASURED = ROOT / "bench/accuracy/data"


def one_etcd() -> EtcdCluster:
    return EtcdCluster(1, heartbeat_ms=20, election_ms=200, partitions=False)


def run_contest(contest: Contest, scenario: Callable[[Contest], None], rest_s: float = 0.5) -> Any:
    """Runs a scenario once all contenders have started, and returns the trace."""
    with contest:
        contest.wait_leader()
        contest.wait_ready()
        time.sleep(rest_s)
        scenario(contest)
        time.sleep(rest_s)
        return contest.trace


def save(trace: Any, name: str, title: str, *, around: str = "") -> None:
    """Plots a trace, starting just before the action ``around`` or else the first leader."""
    rows = [trace.row(number) for number in range(len(trace))]
    first = next(
        r for r in rows if (r.get("action") == around if around else r["kind"] == "leader")
    )
    before_ms = 500 if around else 150
    start_ms = max(0.0, first["time_ns"] / 1e6 - before_ms)
    ax = trace.plot(start_ms=start_ms, late_after_ms=1000)
    write_title(ax, title)
    ax.figure.savefig(IMAGES / f"{name}.png", dpi=100, bbox_inches="tight")
    plt.close(ax.figure)


def crash_and_resign(contest: Contest) -> None:
    first = contest.crash()
    second = contest.wait_leader(other_than=first)
    time.sleep(0.5)
    contest.resign(second)
    contest.wait_leader(other_than=second)


def pause_past_the_ttl(contest: Contest) -> None:
    paused = contest.pause()
    other = contest.wait_leader(other_than=paused)
    while contest.writes[-1].node != other:
        time.sleep(0.01)
    time.sleep(0.07)  # so that the writes of both can be told apart
    contest.resume(paused)


def cut_off(contest: Contest) -> None:
    contest.cut_off()
    time.sleep(2.0)
    contest.heal()
    time.sleep(0.5)


def three_contenders() -> None:
    with one_etcd() as cluster:
        trace = run_contest(Contest(cluster, ttl_s=1, work_ms=150), crash_and_resign)
    save(trace, "calibration_contenders", "three contenders on etcd: kill -9, then a resignation")


def paused_leader() -> None:
    for fenced in (False, True):
        with one_etcd() as cluster:
            contest = Contest(cluster, contenders=2, ttl_s=1, work_ms=150, fenced=fenced)
            trace = run_contest(contest, pause_past_the_ttl)
        how = "with tokens: its write is refused" if fenced else "no tokens: its write lands"
        name = "calibration_fenced" if fenced else "calibration_unfenced"
        save(trace, name, f"SIGSTOP past the TTL, {how}", around="pause")


def partition() -> None:
    with one_etcd() as cluster:
        contest = Contest(cluster, ttl_s=1, work_ms=150, partitions=True)
        trace = run_contest(contest, cut_off)
    save(trace, "calibration_cut_off", "the leader is cut off from etcd by the proxy")


def zookeeper() -> None:
    with ZooKeeperEnsemble(1, tick_ms=200, partitions=False) as ensemble:
        trace = run_contest(Contest(ensemble, ttl_s=1, work_ms=150), crash_and_resign)
    save(
        trace, "calibration_zookeeper", "three contenders on ZooKeeper: kill -9, then a resignation"
    )


def servers() -> None:
    with EtcdCluster(3, heartbeat_ms=30, election_ms=150) as cluster:
        leader = cluster.wait_leader()
        time.sleep(0.3)
        cluster.crash(leader.node)
        after = cluster.wait_leader(after_epoch=leader.epoch)
        time.sleep(0.2)
        cluster.restart(leader.node)
        cluster.wait_ready([leader.node])
        time.sleep(0.3)
        after = cluster.wait_leader()
        cluster.partition([after.node])
        last = cluster.wait_leader(after_epoch=after.epoch)
        time.sleep(0.5)
        cluster.heal()
        time.sleep(0.5)
        assert last.node != after.node
        trace = cluster.trace
    save(
        trace,
        "calibration_servers",
        "etcd's own leader: kill -9, restart, partition by proxy, heal",
    )


def late_put(contest: Contest) -> None:
    late = next(n for n in (1, 2) if n not in contest.leaders[:1])
    contest.crash(late)
    contest.restart(late)
    time.sleep(1.5)


def vanishing(contest: Contest) -> None:
    client = KazooClient(contest.endpoints[0])
    client.start()
    waiter = next(n for n in (1, 2) if n not in contest.leaders)
    contest.crash(waiter)
    while len(client.get_children(contest.path)) > 1:
        time.sleep(0.01)
    contest.restart(waiter)
    while len(client.get_children(contest.path)) < 2:
        time.sleep(0.01)
    contest.resign()  # the waiter has listed the queue, but does not watch its predecessor yet
    client.stop()
    client.close()
    time.sleep(2.0)


def mistakes() -> None:
    with one_etcd() as cluster:
        contest = Contest(
            cluster, contenders=2, ttl_s=1, work_ms=150, recipe="unconditional_put", fenced=False
        )
        save(
            run_contest(contest, late_put),
            "calibration_unconditional_put",
            "unconditional_put: whoever puts last leads, and the first as well",
        )
        contest = Contest(
            cluster, contenders=2, ttl_s=1, work_ms=150, recipe="unread_renewal", fenced=False
        )
        save(
            run_contest(contest, pause_past_the_ttl, 1.2),
            "calibration_unread_renewal",
            "unread_renewal: after a pause it leads on, beside the new leader",
            around="pause",
        )
    with ZooKeeperEnsemble(1, tick_ms=200, partitions=False) as ensemble:
        contest = Contest(
            ensemble, contenders=2, ttl_s=1, work_ms=150, recipe="ignored_vanishing", rest_s=0.1
        )
        save(
            run_contest(contest, vanishing),
            "calibration_ignored_vanishing",
            "ignored_vanishing: the leader has resigned, and nobody leads",
        )


def downtimes(name: str, rows: list[tuple[str, str]], draw: Any) -> None:
    figure, axes = plt.subplots(len(rows), 1, figsize=(8.0, 3.0 * len(rows)), squeeze=False)
    for ax, (measured, title) in zip(axes[:, 0], rows, strict=True):
        draw(calibrate(MEASURED / f"{measured}.json"), ax=ax)
        write_title(ax, None, title)
    figure.tight_layout()
    figure.savefig(IMAGES / f"{name}.png", dpi=100)
    plt.close(figure)


def etcd_downtimes() -> None:
    rows = [
        ("etcd_3_pre_vote", "etcd, 3 members, heartbeat 30 ms, election 150 ms, PreVote"),
        ("etcd_3", "the same without PreVote"),
        ("etcd_5", "etcd, 5 members, heartbeat 100 ms, election 1000 ms, PreVote"),
    ]
    downtimes("calibration_etcd", rows, plot_calibration)


def zookeeper_downtimes() -> None:
    rows = [
        ("zookeeper_crash", "ZooKeeper, 3 members, tick 200 ms: leader killed, its sockets close"),
        ("zookeeper_pause", "the same, leader silent for more than syncLimit = 5 ticks"),
    ]
    downtimes("calibration_zab", rows, plot_calibration)


def renewals() -> None:
    rows = [
        ("etcd_lease", "etcd: asked for 2 s, granted 2 s; formula: granted TTL + U(0, 500 ms)"),
        ("etcd_lease_short", "etcd: asked for 1 s, granted 2 s (election timeout 1 s)"),
        ("zk_session_200", "ZooKeeper, tick 200 ms; formula: session timeout 2 s + U(0, tick)"),
        ("zk_session_500", "ZooKeeper, tick 500 ms; formula: session timeout 2 s + U(0, tick)"),
    ]
    downtimes("calibration_renewals", rows, plot_formula)


ALL: dict[str, Callable[[], None]] = {
    f.__name__: f
    for f in (
        three_contenders,
        paused_leader,
        partition,
        zookeeper,
        servers,
        mistakes,
        etcd_downtimes,
        zookeeper_downtimes,
        renewals,
    )
}

if __name__ == "__main__":
    for wanted in sys.argv[1:] or ALL:
        print(wanted, flush=True)
        ALL[wanted]()
