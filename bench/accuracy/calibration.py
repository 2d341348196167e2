"""Draws the figures of docs/validation/calibration.md and client.md.

    python bench/accuracy/calibration.py [NAME...]

Without names, it draws all of them. The figures of elections need etcd and ZooKeeper. The figures
of failover times compare the measurements in bench/accuracy/data with the simulation.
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

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers and dev.generate

from bench.servers.calibration.plot import plot_calibration, plot_formula
from bench.servers.calibration.run import calibrate
from bench.servers.client_faults.harness import Trial
from bench.servers.client_faults.mistakes import provoke
from bench.servers.etcd import EtcdCluster
from bench.servers.recorder import Recorder
from dev.generate import small_png
from electionlab.plot.style import write_title
from electionlab.traces.observed import ObservedTrace

ROOT = Path(__file__).resolve().parents[2]
IMAGES = ROOT / "docs" / "images"
MEASURED = ROOT / "bench/accuracy/data"


def save(trace: Any, name: str, title: str) -> None:
    """Plots a trace, starting just before its first leader."""
    rows = map(trace._row, range(len(trace)))
    first = next(row for row in rows if row["kind"] == "leader")
    ax = trace.plot(start_ms=max(0.0, first["time_ns"] / 1e6 - 150))
    write_title(ax, title)
    small_png.write_figure(ax, IMAGES / f"{name}.png", dpi=100, bbox_inches="tight")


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


def roles_in(trial: Trial) -> ObservedTrace:
    """A trace of who says that it leads, until the scenario ends. Its epochs are the tokens."""
    names = [contender.name for contender in trial.contenders]
    recorder = Recorder("contenders", len(names), trial.run.servers.system)
    history = trial.history()
    tokens = dict.fromkeys(names, 0)

    def since_begin_ns(time_s: float) -> int:
        return round((time_s - trial.events[0]["t"]) * 1e9)

    def record_role(time_s: float, who: str, role: str) -> None:
        node = names.index(who) + 1
        leader = node if role == "leader" else 0
        recorder.view(since_begin_ns(time_s), node, role, leader, tokens[who])

    for event in history:
        if event["kind"] in ("campaign", "lost"):
            record_role(event["t"], event["who"], "follower")
        elif event["kind"] == "elected":
            tokens[event["who"]] = event["token"]
            record_role(event["t"], event["who"], "leader")
        elif event["kind"] == "fault" and event["effect"] == "pause":
            record_role(event["t"], event["who"], "paused")
            record_role(event["until"], event["who"], "leader")
    last_close_s = max(event["t"] for event in history if event["kind"] == "close")
    return recorder.trace(since_begin_ns(last_close_s - 0.05))


def mistakes() -> None:
    for recipe, name, title in (
        (
            "UnconditionalPut",
            "unconditional_put",
            "The second contender leads, and so does the first",
        ),
        ("UnreadRenewal", "unread_renewal", "After its pause, node 1 leads beside its successor"),
        ("IgnoredVanishing", "ignored_vanishing", "Node 1 has resigned, but node 2 never leads"),
    ):
        save(roles_in(provoke(recipe)), f"client_{name}", title)


def failover_times(name: str, rows: list[tuple[str, str]], draw: Any) -> None:
    figure, axes = plt.subplots(len(rows), 1, figsize=(8.0, 3.0 * len(rows)), squeeze=False)
    for ax, (measured, title) in zip(axes[:, 0], rows, strict=True):
        draw(calibrate(MEASURED / f"{measured}.json"), ax=ax)
        write_title(ax, None, title)
    figure.tight_layout()
    small_png.write_figure(figure, IMAGES / f"{name}.png", dpi=100)


def etcd_failover_times() -> None:
    rows = [
        ("etcd_3_pre_vote", "etcd, 3 members, heartbeat 30 ms, election 150 ms, PreVote"),
        ("etcd_3", "the same without PreVote"),
        ("etcd_5", "etcd, 5 members, heartbeat 100 ms, election 1000 ms, PreVote"),
    ]
    failover_times("calibration_etcd", rows, plot_calibration)


def zookeeper_failover_times() -> None:
    rows = [
        ("zookeeper_crash", "ZooKeeper, 3 members, tick 200 ms: leader killed, its sockets close"),
        ("zookeeper_pause", "the same, leader silent for more than syncLimit = 5 ticks"),
    ]
    failover_times("calibration_zab", rows, plot_calibration)


def renewals() -> None:
    rows = [
        ("etcd_lease", "etcd: asked for 2 s, granted 2 s; formula: granted TTL + U(0, 500 ms)"),
        ("etcd_lease_short", "etcd: asked for 1 s, granted 2 s (election timeout 1 s)"),
        ("zk_session_200", "ZooKeeper, tick 200 ms; formula: session timeout 2 s + U(0, tick)"),
        ("zk_session_500", "ZooKeeper, tick 500 ms; formula: session timeout 2 s + U(0, tick)"),
    ]
    failover_times("calibration_renewals", rows, plot_formula)


ALL: dict[str, Callable[[], None]] = {
    f.__name__: f
    for f in (
        servers,
        mistakes,
        etcd_failover_times,
        zookeeper_failover_times,
        renewals,
    )
}

if __name__ == "__main__":
    for wanted in sys.argv[1:] or ALL:
        print(wanted, flush=True)
        ALL[wanted]()
