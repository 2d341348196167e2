"""Predicts and then counts the spurious elections of real servers; see real_elections.md.

python bench/accuracy/real_elections.py predict first
unshare --net python bench/accuracy/real_elections.py measure first
python bench/accuracy/real_elections.py table first

`measure` needs root, and takes 40 minutes.
"""

from __future__ import annotations

import argparse
import collections
import contextlib
import dataclasses
import json
import math
import os
import random
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from scipy import stats

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

import electionlab as el
from bench.servers.calibration.failover import LOOPBACK
from bench.servers.etcd import EtcdCluster
from bench.servers.harness import discovery
from bench.servers.harness.processes import ServerError
from bench.servers.zookeeper import ZooKeeperEnsemble

DATA = Path(__file__).parent / "data/elections"
#: The clusters run this long without faults, after they have elected a leader.
CALM_S = 10
MONTH_S = 30 * 86_400
_HEADINGS = {"same runs": "same runs", "default": "monthly rate", "uncounted": "without counting"}
CURATOR = [
    Path(f"/usr/share/java/{name}.jar")
    for name in ("curator-client", "curator-framework", "curator-recipes", "guava")
]


@dataclasses.dataclass(frozen=True)
class Case:
    """A system's settings and its faults.

    Attributes:
        system: "etcd", or "Curator" or "Kafka" for such clients of one ZooKeeper server.
        nodes: The number of members or clients.
        tick_ms: etcd's --heartbeat-interval, or ZooKeeper's tickTime.
        timeout_ms: etcd's --election-timeout, or the session timeout.
        pre_vote: etcd's --pre-vote.
        loss_percent: The share of the packets between members that the kernel drops.
        pause_ms: The median and the p99 of log-normal pauses, or the range of uniform ones.
        every_s: The mean time between two pauses in the whole cluster.
        is_uniform: Whether the pauses are uniform.
    """

    system: str
    nodes: int
    tick_ms: int
    timeout_ms: int
    pre_vote: bool = False
    loss_percent: float = 0
    pause_ms: tuple[int, int] | None = None
    every_s: float = 0
    is_uniform: bool = False

    def __str__(self) -> str:
        fault = f"{self.loss_percent} % loss" if self.loss_percent else "control"
        if self.pause_ms:
            lengths = "/-"[self.is_uniform].join(map(str, self.pause_ms))
            fault = f"pauses {lengths} every {self.every_s} s"
        setting = f"{self.tick_ms}/{self.timeout_ms}{' PreVote' * self.pre_vote}"
        return f"{self.nodes} {self.system} {setting}, {fault}"

    @property
    def pause_length(self) -> Any:
        """The distribution of the pauses."""
        if self.is_uniform:
            return self.pause_ms
        return el.delays.percentiles(dict(zip((50, 99), self.pause_ms, strict=True)))


FIRST = (
    Case("etcd", 5, 50, 250),
    Case("etcd", 5, 50, 250, loss_percent=2),
    Case("etcd", 5, 50, 250, True, loss_percent=2),
    Case("etcd", 3, 50, 250, loss_percent=8),
    Case("etcd", 3, 50, 250, True, loss_percent=15),
    Case("etcd", 3, 100, 1000, loss_percent=20),
    Case("etcd", 3, 100, 1000, pause_ms=(700, 5000), every_s=5),
    Case("etcd", 3, 100, 1000, True, pause_ms=(700, 5000), every_s=5),
    Case("etcd", 5, 100, 500, True, pause_ms=(200, 2000), every_s=2),
    Case("etcd", 3, 100, 500, pause_ms=(100, 800), every_s=1),
    Case("Curator", 3, 200, 2000),
    Case("Curator", 3, 200, 2000, pause_ms=(600, 4000), every_s=4),
    Case("Curator", 3, 2000, 4000, pause_ms=(1500, 10_000), every_s=8),
)
#: The first series had one miss, with both the longest timeout and the highest loss.
SECOND = (
    Case("etcd", 3, 100, 500),
    Case("etcd", 3, 50, 250, loss_percent=20),
    Case("etcd", 5, 100, 500, loss_percent=5),
    Case("etcd", 5, 100, 1000, loss_percent=5),
    Case("etcd", 5, 100, 1000, loss_percent=10),
    Case("etcd", 3, 100, 1000, True, loss_percent=20),
    Case("etcd", 5, 200, 2000, loss_percent=15),
)
#: These were chosen after the model of TCP and the ticks of sessions had been repaired. The session
#: has a tenth of Kafka's times, and four ensembles run side by side.
THIRD = (
    Case("etcd", 5, 30, 150),
    Case("etcd", 5, 30, 150, loss_percent=0.5),
    Case("etcd", 5, 30, 150, loss_percent=1),
    Case("etcd", 5, 40, 200, loss_percent=2),
    Case("etcd", 3, 60, 300, loss_percent=3),
    Case("etcd", 5, 80, 400, loss_percent=5),
    Case("Kafka", 3, 200, 1800),
    *[Case("Kafka", 3, 200, 1800, pause_ms=(500, 1500), every_s=1, is_uniform=True)] * 4,
)


class Series(NamedTuple):
    """Each round gives every case a fresh cluster, and its number is part of the seed."""

    cases: Sequence[Case]
    rounds: int
    round_s: int


SERIES = {
    "first": Series(FIRST, 6, 360),
    "second": Series(SECOND, 6, 360),
    "third": Series(THIRD, 30, 45),
}

# --- predicting -----------------------------------------------------------------------------------


def model(case: Case) -> tuple[Any, el.Network, list[Any]]:
    """The protocol, the network and the faults that describe a case to the lab."""
    if case.system == "etcd":
        protocol = el.presets["etcd"].from_settings(
            case.nodes,
            heartbeat_interval_ms=case.tick_ms,
            election_timeout_ms=case.timeout_ms,
            pre_vote=case.pre_vote,
        )
    elif case.system == "Kafka":
        protocol = el.presets["kafka_zookeeper"].make(
            case.nodes,
            session_timeout_ms=case.timeout_ms,
            tick_ms=case.tick_ms,
            connect_timeout_ms=(case.timeout_ms * 2 / 3,) * 2,  # as in the C client
        )
    else:
        protocol = el.presets["curator_latch"].make(
            case.nodes,
            session_timeout_ms=case.timeout_ms,
            tick_ms=case.tick_ms,
            connect_timeout_ms=(case.timeout_ms, case.timeout_ms + 1000),  # for a single server
            poll_interval_ms=0,
        )
    network = dataclasses.replace(
        LOOPBACK, transport="tcp", loss_probability=case.loss_percent / 100
    )
    if not case.pause_ms:
        return protocol, network, []
    pauses = el.actions.at_random(
        el.actions.pause("random"), every_ms=1000 * case.every_s, repair_after_ms=case.pause_length
    )
    return protocol, network, [pauses]


def prediction(case: Case, seconds: int, count_events: int | None) -> dict[str, Any]:
    """The elections that the monthly rate gives for a time."""
    protocol, network, faults = model(case)
    rate = el.sweeps.spurious_elections(
        protocol, network, actions=faults, count_events=count_events, seed=1
    )
    return {
        **{name: getattr(rate, name) * seconds / MONTH_S for name in ("value", "low", "high")},
        "at_most": bool(rate.at_most),
        "warning": rate.warning,
    }


def simulated(case: Case, seconds: int) -> float:
    """The mean elections of a fresh cluster that gets its faults for as long as a real one."""
    protocol, network, faults = model(case)
    counts = []
    for seed in range(600):
        calm = dataclasses.replace(network, loss_probability=0)
        cluster = el.Cluster(protocol, network=calm, seed=seed, record=False)
        cluster.run_until_leader()
        cluster.run_for(1000 * CALM_S)
        before = cluster.metrics["spurious_elections"]
        for fault in faults:
            cluster.act(fault)
        if case.loss_percent:
            cluster.set_link(el.Link(loss_probability=network.loss_probability))
        cluster.run_for(1000 * seconds)
        counts.append(cluster.metrics["spurious_elections"] - before)
    return float(np.mean(counts))


def predict(series: str) -> None:
    """Records the elections of all rounds. Once they are measured, the first record is kept."""
    cases, rounds, round_s = SERIES[series]
    found = {}
    for case, copies in collections.Counter(cases).items():
        clusters = copies * rounds
        found[str(case)] = {
            "same runs": {"value": clusters * simulated(case, round_s), "at_most": False},
            # The default call counts such frequent elections, so the method for rare ones is added.
            "default": prediction(case, clusters * round_s, None),
            "uncounted": prediction(case, clusters * round_s, 0),
        }
    folder = DATA / series
    folder.mkdir(exist_ok=True)
    name = "hindsight.json" if (folder / "measured.jsonl").exists() else "predicted.json"
    (folder / name).write_text(json.dumps(found, indent=1) + "\n")


# --- measuring ------------------------------------------------------------------------------------


def pause_signals(case: Case, seconds: float, seed: int) -> Iterator[tuple[float, int, int]]:
    """Yields the time in s, the node from 0 and the signal for each pause and for its end.

    As in `at_random`, the pauses begin at exponential intervals, whether or not the last one has
    ended, and each picks one of the nodes that are running.
    """
    if not case.pause_ms:
        return
    draws, wakes_s, now_s = random.Random(seed), [0.0] * case.nodes, 0.0
    median, p99 = case.pause_ms
    sigma = math.log(p99 / median) / stats.norm.ppf(0.99)
    while (now_s := now_s + draws.expovariate(1 / case.every_s)) < seconds:
        if running := [node for node, at_s in enumerate(wakes_s) if at_s < now_s]:
            node = draws.choice(running)
            if case.is_uniform:
                length_ms = draws.uniform(*case.pause_ms)
            else:
                length_ms = median * draws.lognormvariate(0, sigma)
            wakes_s[node] = min(seconds, now_s + length_ms / 1000)
            yield now_s, node, signal.SIGSTOP
            yield wakes_s[node], node, signal.SIGCONT


class Group:
    """The processes of one case. They stop when ``stack`` closes."""

    def __init__(self, case: Case, stack: contextlib.ExitStack, programs: str) -> None:
        self.case = case
        role = "member" if case.system == "etcd" else "client"
        self.names = [f"{role}{node + 1}" for node in range(case.nodes)]
        if case.system == "etcd":
            flags = {"heartbeat_ms": case.tick_ms, "election_ms": case.timeout_ms}
            cluster = EtcdCluster(case.nodes, pre_vote=case.pre_vote, partitions=False, **flags)
        else:
            cluster = ZooKeeperEnsemble(1, tick_ms=case.tick_ms)
        self.cluster = stack.enter_context(cluster)
        self.processes = cluster.processes
        if case.system == "Curator":
            java = [cluster.server.java, "-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
            java += [f"-Dlogback.configurationFile={self.processes.folder / 'logback.xml'}"]
            java += ["-XX:-UsePerfData", "-cp", f"{_classpath()}:{programs}", "Latch"]
        for name in self.names if case.system != "etcd" else ():
            client = java if case.system == "Curator" else [f"{programs}/controller"]
            self.processes.start(name, [*client, cluster.endpoints[0], str(case.timeout_ms)])

    def _logged(self, pattern: str) -> list[str]:
        logs = (self.processes.log(name).read_text() for name in self.names)
        return re.findall(pattern, "".join(logs))

    def wins(self) -> list[str]:
        """The term or the znode of each election so far."""
        found = self._logged(r'became leader at ([^"\n]+)')
        ended = any(code is not None for code in self.processes.exit_codes().values())
        joined = len(self._logged("joined the election")) == self.case.nodes
        if ended or not found or (self.case.system != "etcd" and not joined):
            raise ServerError(f"{self.case}: a process has ended, or the election has not begun")
        return found

    def loss_rules(self) -> Iterator[str]:
        """The rules for nftables. A packet has a member's peer port at only one of its ends."""
        if loss := self.case.loss_percent:
            ports = ", ".join(map(str, self.cluster.peer_ports))
            for end in ("sport", "dport"):
                yield f"tcp {end} {{ {ports} }} numgen random mod 1000 < {round(10 * loss)} drop"


def _classpath() -> str:
    return ":".join([discovery.zookeeper().classpath, *map(str, CURATOR)])


def _nft(script: str) -> None:
    subprocess.run(["nft", "-f", "-"], input=script, text=True, check=True)


def run_round(cases: Sequence[Case], seconds: int, number: int, programs: str) -> dict[str, Any]:
    """Starts a fresh cluster for each case, and then gives them their faults at the same time."""
    with contextlib.ExitStack() as stack:
        groups = [Group(case, stack, programs) for case in cases]
        # The steps without a signal only measure how late this process is woken.
        steps = [(step / 50, 0, 0, 0) for step in range(50 * seconds + 1)]
        for k, case in enumerate(cases):
            steps += [(*step, k) for step in pause_signals(case, seconds, 100 * number + k)]
        steps.sort()
        time.sleep(CALM_S)
        before = [group.wins() for group in groups]
        rules = "\n".join(rule for group in groups for rule in group.loss_rules())
        chain = f"chain input {{\ntype filter hook input priority 0\n{rules}\n}}"
        _nft(f"table ip loss {{\n{chain}\n}}\n")
        stack.callback(_nft, "delete table ip loss\n")
        began_s, lag_s = time.monotonic(), 0.0
        for at_s, node, sent, k in steps:
            time.sleep(max(0, began_s + at_s - time.monotonic()))
            if sent:
                groups[k].processes.signal(groups[k].names[node], sent)
            lag_s = max(lag_s, time.monotonic() - began_s - at_s)
        elections, epochs = collections.Counter(), collections.Counter()
        for group, old in zip(groups, before, strict=True):
            new = group.wins()
            elections[str(group.case)] += len(new) - len(old)
            epochs[str(group.case)] += len({*new} - {*old})
        return {
            "round": number,
            "machine": discovery.machine(),
            "servers": sorted({group.cluster.system["server"] for group in groups}),
            "worst_lag_ms": round(1000 * lag_s),
            "elections": elections,
            "new_epochs": epochs,
        }


def prepare() -> None:
    """Shields the servers from the machine's disk and load, and its network from our rules."""
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        sys.exit("measure drops packets, so start it as root with `unshare --net`")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    tempfile.tempdir = "/dev/shm"
    os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))  # Child processes inherit it.


def build_clients(systems: set[str], folder: str) -> None:
    source = Path(__file__).with_name
    if "Curator" in systems:
        if not all(jar.exists() for jar in CURATOR):
            sys.exit("Curator is not installed: apt-get install libcurator-recipes-java")
        subprocess.run(
            ["javac", "-cp", _classpath(), "-d", folder, source("Latch.java")], check=True
        )
    if "Kafka" in systems:
        command = ["cc", source("controller.c"), "-lzookeeper_mt", "-o", f"{folder}/controller"]
        subprocess.run(command, check=True)


def measure(series: str) -> None:
    cases, rounds, round_s = SERIES[series]
    # /dev/shm, where `prepare` puts later folders, may forbid programs.
    with tempfile.TemporaryDirectory() as programs:
        build_clients({case.system for case in cases}, programs)
        prepare()
        lines = []
        for number in range(1, rounds + 1):
            lines.append(json.dumps(run_round(cases, round_s, number, programs)) + "\n")
            (DATA / series / "measured.jsonl").write_text("".join(lines))
            print(lines[-1], end="", flush=True)


# --- comparing ------------------------------------------------------------------------------------


def interval(counts: Sequence[int]) -> tuple[float, float]:
    """A 95 % interval for the sum of the clusters' counts.

    Elections come in bursts, so it is Student's interval over the clusters. It is widened to that
    of a Poisson count, because a few clusters can agree by chance.
    """
    total, n = sum(counts), len(counts)
    half = stats.t.ppf(0.975, n - 1) * np.std(counts, ddof=1) * math.sqrt(n)
    low = stats.gamma.ppf(0.025, total) if total else 0
    return max(0, min(low, total - half)), max(stats.gamma.ppf(0.975, total + 1), total + half)


def _cell(said: dict[str, Any], real: int) -> str:
    value = said["high" if said["at_most"] else "value"]
    factor = f" ({value / real:.2f}x)" if real else ""
    return f"{'<=' * said['at_most']}{value:.{int(0 < value < 10)}f}{factor}"


def table(series: str, record: str = "predicted") -> None:
    """Prints the counts beside the blind predictions, or beside those of "hindsight"."""
    lines = (DATA / series / "measured.jsonl").read_text().splitlines()
    rounds = [json.loads(line) for line in lines]
    if len(rounds) != SERIES[series].rounds:
        sys.exit(f"only {len(rounds)} of {SERIES[series].rounds} rounds were measured")
    found = json.loads((DATA / series / f"{record}.json").read_text())
    rows = [["", "real", *(_HEADINGS[key] for key in next(iter(found.values())))]]
    for name, said in found.items():
        counts = [each["elections"][name] for each in rounds]
        real = "{} [{:.0f}, {:.0f}]".format(sum(counts), *interval(counts))
        rows.append([name, real, *(_cell(each, sum(counts)) for each in said.values())])
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("  ".join(map(str.ljust, row, widths)).rstrip())
    print("worst scheduling lag:", max(each["worst_lag_ms"] for each in rounds), "ms")


if __name__ == "__main__":
    commands = {"predict": predict, "measure": measure, "table": table}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=list(commands))
    parser.add_argument("series", choices=list(SERIES))
    given = parser.parse_args()
    commands[given.command](given.series)
