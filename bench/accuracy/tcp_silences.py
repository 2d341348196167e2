"""Measures the silences of heartbeats on Linux's TCP, and compares the lab's TCP with them.

python bench/accuracy/tcp_silences.py table
unshare --net python bench/accuracy/tcp_silences.py measure

`measure` needs root, and takes 25 minutes.

Each line of a plan in data/tcp is: heartbeat_ms loss round_trip_ms control style connections.
A loss such as "q0.4" forces episodes (see tcp_silences.cpp). A further word "data" spares the acks.

In silences.csv, `kernel` is the number of silences per heartbeat that outlast a timeout which is
uniform from T to 2T, and `error` is its relative standard error. `kernel_above_T` counts those that
outlast T itself. Rows with an error above 50 % are left out.
"""

from __future__ import annotations

import argparse
import collections
import functools
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

import electionlab as el
from electionlab import _core
from electionlab.sweeps.rare_events.rare_causes import chance_of_resends

DATA = Path(__file__).parent / "data/tcp"
#: How many seconds each plan runs.
PLANS = {"counted": 420, "forced": 600, "short_round_trips": 330}
TIMEOUTS_MS = (150, 250, 300, 500, 1000, 2000)
#: Forced episodes are weighted for each of these losses.
FORCED_LOSSES = (0.0001, 0.001, 0.01)
#: The share of the episodes that tcp_silences.cpp begins with a lost acknowledgement.
FIRST_IS_ACK = 0.2
COLUMNS = "heartbeat_ms loss round_trip_ms control style method T_ms kernel error kernel_above_T"


def outlasts(silences_ms: Any, least_ms: float) -> Any:
    """The probability that each silence outlasts a timeout from ``least_ms`` to twice that."""
    return np.clip(np.asarray(silences_ms, dtype=float) / least_ms - 1, 0, 1)


# --- measuring ------------------------------------------------------------------------------------


def drop_packets(rows: dict[int, list[str]], losses: dict[int, float]) -> None:
    """Makes nftables drop a share of the packets of each port."""
    chains, jumps = "", {"sport": [], "dport": []}
    for port, loss in losses.items():
        if loss:
            chains += f"chain c{port} {{\nnumgen random mod 10000 < {round(1e4 * loss)} drop\n}}\n"
            for end in ["sport"] if "data" in rows[port] else jumps:
                jumps[end].append(f"{port} : goto c{port}")
    rules = "".join(f"tcp {end} vmap {{ {', '.join(to)} }}\n" for end, to in jumps.items() if to)
    hook = f"chain input {{\ntype filter hook input priority 0\n{rules}}}\n"
    script = f"flush ruleset\ntable ip loss {{\n{chains}{hook}}}\n"
    subprocess.run(["nft", "-f", "-"], input=script, text=True, check=True)


def run_plan(program: str, rows: dict[int, list[str]], seconds: int) -> dict[Any, list[list[str]]]:
    """Returns the words of the program's lines, by their kind and their port."""
    with tempfile.TemporaryFile("w+") as log:
        command = [program, str(seconds)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, text=True) as child:
            for port, (beat, loss, trip, control, style, count, *_) in rows.items():
                forced = loss[1:] if loss[0] == "q" else 0
                print(port, beat, trip, control, style, count, forced, file=child.stdin)
            child.stdin.close()
            time.sleep(3)
            drop_packets(rows, dict.fromkeys(rows, 0.05))  # A connection in service has met loss.
            time.sleep(9)
            drop_packets(rows, {port: float(r[1]) for port, r in rows.items() if r[1][0] != "q"})
        if child.returncode:
            raise subprocess.CalledProcessError(child.returncode, command)
        log.seek(0)
        found = collections.defaultdict(list)
        for kind, port, *words in map(str.split, log):
            found[kind, int(port)].append(words)
    print("worst lag of a heartbeat:", found["lag", 0][-1][0], "ms", file=sys.stderr)
    return found


def weighted_silences(loss: str, found: Any, port: int) -> Iterator[tuple[float, Any, Any, Any]]:
    """Yields a loss, and each silence's length, its weight and its independent sample."""
    if loss[0] != "q":
        starts_ms, counts = np.array(found["silence", port], dtype=int).T
        lengths_ms = np.repeat(starts_ms + 2.5, counts)  # The program's buckets are 5 ms wide.
        weights = np.full(lengths_ms.size, 1 / int(found["sent", port][0][0]))
        yield float(loss), lengths_ms, weights, np.arange(lengths_ms.size)
        return
    forced, episodes = float(loss[1:]), found["episode", port]
    lost, passed = (
        np.array([sum(map(packets.count, letters)) for packets, *_ in episodes])
        for letters in ("DA", "da")
    )
    first = np.array([FIRST_IS_ACK if each[0][0] == "A" else 1 - FIRST_IS_ACK for each in episodes])
    samples = np.array([k for k, each in enumerate(episodes) for _ in each[1:]], dtype=int)
    lengths_ms = np.array([int(ms) for each in episodes for ms in each[1:]])
    for p in FORCED_LOSSES:
        weights = p / first * (p / forced) ** (lost - 1) * ((1 - p) / (1 - forced)) ** passed
        yield p, lengths_ms, weights[samples] / len(episodes), samples


def measured_rows(program: str, plan: str, seconds: int) -> Iterator[list[Any]]:
    lines = (DATA / f"plan_{plan}.txt").read_text().splitlines()
    # The ports of the plan before are still in TIME_WAIT.
    rows = dict(enumerate(map(str.split, lines), start=2000 + 100 * list(PLANS).index(plan)))
    found = run_plan(program, rows, seconds)
    for port, (beat, given, trip, control, style, _, *options) in rows.items():
        method = "forced" if given[0] == "q" else "counted"
        for loss, lengths_ms, weights, samples in weighted_silences(given, found, port):
            for least_ms in TIMEOUTS_MS if loss and not options else ():
                parts = np.bincount(samples, weights * outlasts(lengths_ms, least_ms))
                rate, error = parts.sum(), np.sqrt(parts @ parts)
                if least_ms >= int(beat) + 100 and 0 < 2 * error <= rate:
                    above = weights[lengths_ms > least_ms].sum()
                    numbers = f"{rate:.2e}", f"{error / rate:.2f}", f"{above:.2e}"
                    yield [beat, loss, trip, control, style, method, least_ms, *numbers]


def measure() -> None:
    import resource

    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        sys.exit("measure drops packets, so start it as root with `unshare --net`")
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    for command in (
        "ip link set lo up",
        "ip addr del 127.0.0.1/8 dev lo",
        "ip addr add 127.0.0.1/32 dev lo",
        "ip tuntap add tun0 mode tun",
        "sysctl -q net.ipv4.conf.tun0.route_localnet=1",
        "ip addr add 127.9.0.1/24 dev tun0",
        "ip link set tun0 txqueuelen 20000 up",
        # Otherwise the settings would inherit each other's round trips, as they share an address.
        "sysctl -q net.ipv4.tcp_no_metrics_save=1",
    ):
        subprocess.run(command.split(), check=True)
    with tempfile.TemporaryDirectory() as folder:
        program, source = f"{folder}/silences", Path(__file__).with_suffix(".cpp")
        subprocess.run(["c++", "-std=c++20", "-O2", "-o", program, source], check=True)
        rows = [row for plan in PLANS.items() for row in measured_rows(program, *plan)]
    pd.DataFrame(rows, columns=COLUMNS.split()).to_csv(DATA / "silences.csv", index=False)


# --- comparing ------------------------------------------------------------------------------------


def network_of(loss: float, round_trip_ms: float) -> el.Network:
    return el.Network(transport="tcp", loss_probability=loss, round_trip_ms=round_trip_ms)


@functools.cache
def simulated_silences(heartbeat_ms: int, loss: float, round_trip_ms: int, beats: int) -> Any:
    raft = el.Raft(2, heartbeat_interval_ms=heartbeat_ms, election_timeout_ms=(1e9, 1e9))
    cluster = el.Cluster(raft, network=network_of(loss, round_trip_ms), initial_leader=1, seed=1)
    cluster.run_for(heartbeat_ms * beats)
    rows = cluster.trace.to_frame()
    return np.diff(rows[(rows.kind == "deliver") & (rows.node == 2)].time_ms)


def predicted(row: Any, beats: int = 200_000) -> float:
    """The lab's value of the column `kernel`."""
    if row.loss > 0.02:  # Silences overlap, so they are simulated.
        silences_ms = simulated_silences(row.heartbeat_ms, row.loss, row.round_trip_ms, beats)
        return float(outlasts(silences_ms, row.T_ms).sum() / beats)
    link = network_of(row.loss, row.round_trip_ms).to_config()
    del link["links"]
    first_ms = _core.first_resend_ms(link, 0 if row.style == "call" else row.heartbeat_ms)
    left_ms = np.linspace(row.T_ms, 2 * row.T_ms, 4001)[1::2] - row.heartbeat_ms
    return chance_of_resends(row.loss, first_ms, link["retransmission_timeout_ms"], left_ms).mean()


def ratios(query: str) -> Any:
    """The lab's silences divided by Linux's, for the rows of silences.csv that a query selects."""
    rows = pd.read_csv(DATA / "silences.csv").query(query)
    return np.array([predicted(row) / row.kernel for row in rows.itertuples()])


def table() -> None:
    print(f"{'':40}points  within 3x  lowest  median  highest")
    for name, query in {
        "stream, 0.01 to 1 % loss": "style == 'stream' and loss <= 0.01",
        "stream, 2 to 10 % loss": "style == 'stream' and 0.01 < loss <= 0.1",
        "stream, 20 % loss": "style == 'stream' and loss == 0.2",
        "stream with answers, 0.01 to 1 % loss": "style == 'echo'",
        "waits for answers, 0.01 to 1 % loss": "style == 'call'",
    }.items():
        found = ratios(query)
        near = np.count_nonzero(np.abs(np.log(found)) <= np.log(3))
        low, middle, high = (f"{float(f'{x:.2g}'):,g}" for x in np.quantile(found, [0, 0.5, 1]))
        print(f"{name:40}{found.size:6}{near:11}{low:>8}{middle:>8}{high:>9}")


if __name__ == "__main__":
    commands = {"measure": measure, "table": table}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=list(commands))
    commands[parser.parse_args().command]()
