"""The command `demo`, which shows three experiments on one screen."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from pathlib import Path

import numpy as np

from electionlab._core import __version__
from electionlab._util.files import write_atomically
from electionlab._util.text import duration
from electionlab.classroom.pages import notebooks
from electionlab.classroom.playgrounds import write_playground
from electionlab.cli.shell import jupyter_commands, program_command, shell_path
from electionlab.cluster.cluster import Cluster, NoLeader
from electionlab.protocols.catalog import PROTOCOLS, make_protocol
from electionlab.studies import fig16
from electionlab.studies.comparison.settings import comparable

#: The time limit for a cluster to agree on a leader.
DEADLINE_MS = 60_000.0
#: How long a leader may be silent before it is suspected, in the election with each protocol.
TIMEOUT_MS = 1000.0
#: The curves of the Raft paper's Figure 16 with no, little and much randomness.
CURVES = ("150-150", "150-155", "150-300")

SCRIPT = """\
# The first election of `electionlab demo`. Change it and run it again: the demo keeps your changes.
import electionlab as el

cluster = el.Cluster(el.Raft(nodes=5), seed={seed})  # or el.Bully(nodes=5), el.Zab(nodes=5), ...
print(cluster.run_until_leader(agreed=True))
cluster.run_for(100)  # simulated milliseconds
cluster.crash("leader")  # or isolate, pause, ...
print(cluster.run_until_new_leader(agreed=True))
"""

SWEEP_SCRIPT = """\
# Why are Raft's timeouts random? This crashes 10,000 leaders for each range of timeouts.
import electionlab as el

ranges = [(150, 165), (150, 200), (150, 300)]
result = el.sweep(el.Raft(5), {"election_timeout_ms": ranges}, trials=10_000)
result.plot_histogram().figure.savefig("timeouts.png")
print(result)
print("The histograms are in timeouts.png.")
"""


def run_demo(out: Path, *, seed: int, trials: int, threads: int) -> bool:
    """Prints the experiments and the next steps, and writes the playground and two scripts.

    Args:
        out: The folder for playground.html, first.py and first_sweep.py. It is created if it does
            not exist. Existing scripts are kept, because the user may have changed them.
        seed: The seed of the elections. Figure 16 uses a fixed seed.
        trials: The number of trials per curve of Figure 16.
        threads: The number of threads for the trials, or 0 for one per core.

    Returns:
        Whether every election ended as expected.

    Raises:
        OSError: The folder cannot be created, or a file cannot be written.
    """
    out.mkdir(parents=True, exist_ok=True)
    print(f"electionlab {__version__}: five servers, simulated time, seed {seed}")

    cluster = Cluster(make_protocol("raft", 5), seed=seed)
    _print_part("1. Raft elects a leader, loses it, and elects another", tell_failover(cluster))
    page = out / "playground.html"
    write_playground(page, seed=seed)
    for name, text in (("first.py", SCRIPT.format(seed=seed)), ("first_sweep.py", SWEEP_SCRIPT)):
        if not (out / name).exists():
            write_atomically(out / name, [text])

    _print_part(
        "2. The network splits into {1, 2, 3} and {4, 5} while node 5 leads",
        (f"{name.capitalize():<6} {tell_partition(name, seed)}" for name in ("bully", "raft")),
    )
    _print_part(
        f"3. Why Raft's timeouts are random: median failover time after {trials:,} crashes",
        tell_timeouts(trials, threads),
    )

    failures = [name for name in PROTOCOLS if not as_expected(fail_over(name, seed=seed))]
    if failures:
        print(f"\nThese protocols did NOT elect a leader as expected: {', '.join(failures)}.")
    else:
        print(f"\nWe also ran all {len(PROTOCOLS)} protocols, and each elected a leader.")
    _print_part(
        f"Open {shell_path(page)} in a browser to try other protocols and timeouts. Then:",
        (
            f"{'' if number else purpose:<20} {command}"
            for purpose, commands in next_steps(out).items()
            for number, command in enumerate(commands)
        ),
    )
    return as_expected(cluster) and not failures


def _print_part(heading: str, lines: Iterable[str]) -> None:
    print(f"\n{heading}", flush=True)
    for line in lines:
        print(f"   {line}", flush=True)


# --- the experiments ------------------------------------------------------------------------------


def tell_failover(cluster: Cluster) -> Iterator[str]:
    """Lets a new Raft cluster elect two leaders, crashes the first, and yields what happens."""
    yield from _tell_election(cluster, "the start")
    cluster.run_for(100.0)
    yield f"{cluster.now:4.0f} ms  we crash node {cluster.leader}"
    cluster.crash("leader")
    yield from _tell_election(cluster, "the crash")


def _tell_election(cluster: Cluster, since: str) -> Iterator[str]:
    began_ms, first_row = cluster.now, len(cluster.trace)
    leader = cluster.run_until_leader(DEADLINE_MS)
    trace = cluster.trace
    for row in map(trace._row, range(first_row, len(trace))):
        if row["kind"] == "timer" and row["role"] == "candidate":
            yield (
                f"{row['time_ns'] / 1e6:4.0f} ms  node {row['node']} hears from no leader, so it "
                f"asks for votes in term {row['epoch']}"
            )
    if not isinstance(leader, NoLeader):
        votes = len(cluster.node(leader.node)["votes"])
        yield (
            f"{cluster.now:4.0f} ms  node {leader.node} has {votes} of {cluster.protocol.nodes} "
            f"votes, so it leads term {leader.epoch}"
        )
        leader = cluster.run_until_leader(DEADLINE_MS, agreed=True)
    if isinstance(leader, NoLeader):
        yield f"{cluster.now:4.0f} ms  the nodes have NOT agreed on a leader: {leader.reason}"
    else:
        yield (
            f"{cluster.now:4.0f} ms  every live node follows node {leader.node}, "
            f"{cluster.now - began_ms:.0f} ms after {since}"
        )


def tell_partition(name: str, seed: int) -> str:
    """Cuts the leader off with one follower, and says who leads on each side afterwards."""
    cluster = Cluster(make_protocol(name, 5), initial_leader=5, seed=seed)
    cluster.partition([1, 2, 3], [4, 5])
    cluster.run_for(5000.0)
    terms = {n: cluster.node(n).epoch for n in range(1, 6) if cluster.node(n).role == "leader"}
    match sorted(terms):
        case [new, 5] if terms[new] == terms[5]:
            return f"nodes {new} and 5 both lead, and nothing says which of them is right"
        case [new, 5] if new <= 3 and terms[new] > terms[5]:
            return (
                f"node {new} leads term {terms[new]}; node 5 still claims term {terms[5]}, "
                "without a majority"
            )
        case leaders:
            return f"these nodes lead: {', '.join(map(str, leaders)) or 'none'}"


def tell_timeouts(trials: int, threads: int) -> Iterator[str]:
    """Runs three curves of Figure 16, and yields a table of their medians beside the paper's."""
    result = fig16.run(trials, curves=CURVES, threads=threads, progress=False)
    published = fig16.published()
    yield f"{'timeout':<10} {'simulated':>12} {'Raft paper':>12}"
    for curve, times in result.failover_ms.items():
        # An abandoned trial is NaN, and counts as the slowest.
        median = float(np.median(np.where(np.isnan(times), math.inf, times)))
        paper = published[curve].quantiles_ms[0.5]
        simulated = f"over {duration(fig16.HORIZON_MS)}" if math.isinf(median) else duration(median)
        yield f"{curve + ' ms':<10} {simulated:>12} {duration(paper):>12}"
    yield "Here, the delays of disks and links are fitted to the paper"
    yield "(electionlab study fig16). el.sweep uses other delays by default,"
    yield "with which narrow ranges take much longer."


def fail_over(name: str, *, seed: int) -> Cluster:
    """Elects a leader among five nodes. If the protocol supports failover, elects its successor."""
    protocol = comparable(name, 5, TIMEOUT_MS)
    cluster = Cluster(protocol, seed=seed)
    if cluster.run_until_leader(DEADLINE_MS, agreed=True) and protocol.about["fails_over"]:
        cluster.run_for(1000.0)
        cluster.crash("leader")
        cluster.run_until_leader(DEADLINE_MS, agreed=True)
    return cluster


def as_expected(cluster: Cluster) -> bool:
    """Whether the live nodes agree on a leader, and no invariant was violated."""
    return cluster.agreed and not cluster.violations


# --- the next steps -------------------------------------------------------------------------------


def next_steps(out: Path) -> dict[str, list[str]]:
    """Returns shell commands for the three uses. They work in this folder and environment."""
    python, tour = program_command("python"), Path("notebooks", notebooks()[0].name)
    if tour.exists():  # in a clone
        teach = [*jupyter_commands(), f"(there, open {tour})"]
    else:
        teach = [f"{program_command('electionlab')} course {shell_path(out / 'course')}"]
    return {
        "script an election": [f"{python} {shell_path(out / 'first.py')}"],
        "open the notebooks": teach,
        "sweep timeouts": [f"{python} {shell_path(out / 'first_sweep.py')}"],
    }
