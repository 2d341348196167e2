"""The command `demo --full`, which shows every event, every protocol and all of Figure 16."""

from __future__ import annotations

import sys
import textwrap
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from electionlab import actions, plot
from electionlab._util.optional import require
from electionlab.cli.demo import TIMEOUT_MS, as_expected, fail_over
from electionlab.cluster.cluster import Cluster, NoLeader
from electionlab.cluster.narration import failed, measure_lines, narrate, outcome_lines, outcome_of
from electionlab.experiments import leader_crash
from electionlab.model.network import Network
from electionlab.museum import TEXTBOOK
from electionlab.plot.layout import fit
from electionlab.plot.saving import save
from electionlab.plot.style import write_title
from electionlab.protocols.catalog import PROTOCOLS, Protocol, make_protocol
from electionlab.studies import fig16
from electionlab.sweeps.run import sweep

WIDTH = 100
#: The number of simulated failovers per protocol in the demo's plot of downtime distributions.
ECDF_TRIALS = 2_000
#: The cluster size for each protocol whose election the demo prints event by event. Raft gets five
#: nodes, so that it is easy to see how a majority forms. Bully and Ring get only three, because
#: every node of these protocols starts an election, and the output must fit on a screen.
CLUSTERS: dict[str, int] = {"raft": 5, "bully": 3, "ring": 3}


def run_full_demo(out: Path, *, seed: int, trials: int, threads: int) -> bool:
    """Runs all parts of the demo, prints their output, and saves the plots.

    Args:
        out: The folder for the plots. It is created if it does not exist.
        seed: The seed of the elections and failovers. Figure 16 and the examples use fixed seeds.
        trials: The number of trials per curve of Figure 16.
        threads: The number of threads for the trials, or 0 for one per core.

    Returns:
        Whether everything went as expected. Every cluster must elect a leader, and must replace a
        crashed leader if the protocol supports that. Every example must end as its textbook says,
        and no invariant may be violated.

    Raises:
        ModuleNotFoundError: The extra ``sweep`` is not installed.
        OSError: The folder cannot be created, or a plot cannot be written.
    """
    require("pandas")  # for the table of Figure 16, which would otherwise fail halfway
    out.mkdir(parents=True, exist_ok=True)
    _print_heading("1. An election and a failover, event by event")
    clusters = {name: elect_and_fail_over(name, seed=seed) for name in CLUSTERS}
    passed = [not failed(outcome_of(cluster)) and cluster.agreed for cluster in clusters.values()]
    _print_heading("2. An election with each protocol, and a failover if it supports one")
    passed += elect_with_each(seed)
    _print_heading("3. Textbook examples: three nodes, and the leader, node 3, fails")
    passed += [print_example(example) for example in EXAMPLES]
    _print_heading("4. Figure 16 of the Raft paper: how long is a cluster without a leader?")
    result = run_fig16(trials, threads)
    _print_heading("5. Pictures")
    plots = list(draw(out, clusters, result, seed=seed, threads=threads))
    width = max(len(str(path)) for path, _ in plots)
    for path, description in plots:
        print(f"  {path!s:<{width}}  {description}")
    print()
    print(
        "Everything ended as it should." if all(passed) else "Something did NOT end as it should."
    )
    return all(passed)


def _print_heading(text: str) -> None:
    print(f"\n{text}\n{'=' * len(text)}\n")
    sys.stdout.flush()


def _print_paragraph(text: str) -> None:
    """Prints a paragraph, with a hanging indent if it starts with "=> "."""
    inset = "   " if text.startswith(("=> ", "   ")) else ""
    print(textwrap.fill(text, WIDTH, subsequent_indent=inset))


def _print_indented(lines: Iterable[str]) -> None:
    for line in lines:
        print(f"  {line}")


# --- an election and a failover -------------------------------------------------------------------

_RULES = {
    "raft": "A node that hears from no leader for a random election timeout runs for election in "
    "the next term. A candidate that gets a majority of the votes becomes leader.",
    "bully": "A node that stops hearing from the leader contacts all higher nodes. If none "
    "answers, it becomes leader and tells all lower nodes.",
    "ring": "A node that stops hearing from the leader sends a list around the ring, and each "
    "live node adds itself. When the list returns, its highest node becomes leader, and a second "
    "round announces the result.",
}


def elect_and_fail_over(name: str, *, seed: int) -> Cluster:
    """Prints how a new cluster elects a leader, and how it elects another after a crash."""
    protocol = make_protocol(name, CLUSTERS[name])
    _print_paragraph(f"{protocol.about['title']}: {protocol!r}, seed {seed}. {_RULES[name]}")
    print()
    cluster = Cluster(protocol, seed=seed)
    first = cluster.run_until_leader(agreed=True)
    elected_at = cluster.event_count
    _print_indented(narrate(cluster.trace))
    print()
    if isinstance(first, NoLeader):
        _print_indented(outcome_lines(cluster))
        return cluster
    term = f" term {first.epoch}" if first.epoch else ""
    _print_paragraph(
        f"=> Node {first.node} leads{term}. After {first.at_ms:.1f} ms, every node follows it."
    )
    print()
    cluster.run_for(100.0)
    cluster.crash("leader")
    second = cluster.run_until_leader(agreed=True)
    _print_indented(narrate(cluster.trace, from_step=elected_at + 1))
    print()
    if second:
        _print_paragraph(_failover(cluster))
    _print_indented(outcome_lines(cluster) + measure_lines(cluster))
    print()
    return cluster


def _failover(cluster: Cluster) -> str:
    last = next(f for f in reversed(cluster.metrics["failovers"]) if f["by_fault"])
    stages = {
        "detection_ms": "until a node ran for election",
        "elected_ms": f"until node {last['successor']} became leader",
        "agreed_ms": "until every live node followed the same leader",
    }
    took = [
        f"{last[k]:.1f} ms {description}"
        for k, description in stages.items()
        if last[k] is not None
    ]
    when = f"=> Node {last['leader']} failed at {last['lost_ms']:.1f} ms"
    return f"{when}. It then took {', '.join(took)}." if took else f"{when}."


# --- each protocol --------------------------------------------------------------------------------


def elect_with_each(seed: int) -> list[bool]:
    """Runs an election with every protocol, and prints one line of results for each.

    Returns a list that says for each protocol whether its run ended as expected.
    """
    _print_paragraph(
        f"Each cluster has five nodes and seed {seed}. Timeouts, if any, are about {TIMEOUT_MS:g} "
        "ms. The left column shows the first leader that all nodes agree on, with the time and "
        "the messages that it took. Then that leader crashes. The right column shows its "
        "successor, counting from the crash. Message counts include heartbeats."
    )
    print()
    passed = []
    for name in PROTOCOLS:
        cluster, elections = fail_over(name, seed=seed)
        passed.append(as_expected(cluster, elections))
        if len(elections) == 1:
            elections.append("elects once" if passed[-1] else "")
        line = f"{name:<{max(map(len, PROTOCOLS))}}  {';  '.join(elections)}"
        print(line if passed[-1] else f"{line}  NOT as expected")
    print()
    return passed


# --- the textbooks' examples ----------------------------------------------------------------------


class Example(NamedTuple):
    """A textbook example of an election. The leader (node 3) fails, and one other node notices.

    Attributes:
        protocol: The protocol's name.
        mistake: The number of the related misconception in `electionlab.museum.TEXTBOOK`.
        options: Timeouts so long that only the timer that the example fires will expire.
        timer: The node that notices the failure, and the name of its timer.
        for_ms: How long the election is watched.
        leader: The expected leader at the end.
        sent: The expected number of sent messages of each kind.
    """

    protocol: str
    mistake: int
    options: Mapping[str, Any]
    timer: tuple[int, str]
    for_ms: float
    leader: int
    sent: Mapping[str, int]


#: The textbook examples that the demo runs. The full output of each is stored in
#: tests/scenarios/NAME/textbook.scenario.
EXAMPLES: tuple[Example, ...] = (
    Example(
        "bully", 1, {"leader_timeout_ms": 10_000.0}, (2, "leader"), 100.0, 2,
        {"Election": 1, "Ok": 0, "Coordinator": 1},
    ),
    Example(
        "ring", 2, {"leader_timeout_ms": 10_000.0}, (1, "leader"), 150.0, 2,
        {"Election": 3, "Coordinator": 3},
    ),
    Example(
        "raft", 9, {"election_timeout_ms": (5_000.0, 9_000.0)}, (1, "election"), 35.0, 1,
        {"VoteRequest": 2, "VoteReply": 1},
    ),
)  # fmt: skip


def play(example: Example) -> Cluster:
    """Runs the example to its end, with a delay of 10 ms for every message."""
    cluster = Cluster(
        make_protocol(example.protocol, 3, dict(example.options)),
        network=Network(one_way_delay_ms=10.0),
        initial_leader=3,
        seed=1,
    )
    cluster.run(until=1.0)
    cluster.crash(3)
    cluster.fire(*example.timer)
    cluster.run_for(example.for_ms)
    return cluster


def differences(example: Example, cluster: Cluster) -> list[str]:
    """Lists the ways in which the run differs from the textbook."""
    found = []
    outcome = outcome_of(cluster)
    if outcome["leader"] != example.leader or not outcome["agreed"]:
        found.append(
            f"leader {outcome['leader']}, agreed: {outcome['agreed']}; the textbook says "
            f"node {example.leader}"
        )
    kinds = cluster.metrics["messages"]["by_kind"]
    for kind, count in example.sent.items():
        if kinds[kind]["sent"] != count:
            found.append(f"{kinds[kind]['sent']} {kind} sent; the textbook says {count}")
    return found + list(outcome["violations"])


def print_example(example: Example) -> bool:
    """Prints an example, and returns whether it ends as the textbook says."""
    mistake = TEXTBOOK[example.mistake]
    _print_paragraph(
        f"{example.protocol.capitalize()}: node 3 fails, and node {example.timer[0]} finds out."
    )
    print()
    cluster = play(example)
    # Skip the first three steps of the trace, because they only start the three nodes.
    _print_indented(narrate(cluster.trace, from_step=4))
    print()
    _print_paragraph(f"=> node {example.leader} leads. {mistake.right} ({mistake.source})")
    _print_paragraph(f"   Lecture notes often claim: {mistake.claim}")
    wrong = differences(example, cluster)
    for text in wrong:
        _print_paragraph(f"   NOT as in the textbook: {text}")
    if not wrong:
        counts = ", ".join(f"{count} {kind}" for kind, count in example.sent.items())
        print(f"   Checked: node {example.leader} leads, both live nodes agree; {counts} sent.")
    print()
    return not wrong


# --- Figure 16 ------------------------------------------------------------------------------------


def run_fig16(trials: int, threads: int) -> fig16.Fig16:
    """Runs the Raft paper's Figure 16 experiment, and prints it beside the published results."""
    _print_paragraph(
        "The leader of five servers crashes at a random moment between two heartbeats. Two of the "
        f"four survivors have logs that are too short to win. Each curve has {trials:,} trials, "
        "and a trial ends when all survivors follow a new leader. KS is the largest distance "
        "between the simulated and published distributions at the published quantiles. Two "
        "samples from the same distribution stay below the limit in 95% of cases."
    )
    print()
    result = fig16.run(trials, threads=threads, progress=sys.stderr.isatty())
    print(result)
    print()
    _print_paragraph(
        "The model of the servers and links was fitted to these curves; docs/validation/fig16.md "
        "explains each choice and its limits. Identical timeouts (150-150) cause repeated split "
        "votes, but a few milliseconds of randomness break the tie."
    )
    return result


# --- plots ----------------------------------------------------------------------------------------


def downtimes(protocol: Protocol, *, seed: int, threads: int) -> npt.NDArray[np.float64]:
    """Returns each trial's time in ms from the leader's crash until all nodes agree again.

    The time is NaN if the nodes did not agree within 10 s.
    """
    found = sweep(
        protocol,
        experiment=leader_crash(leader=protocol.nodes, horizon_ms=10_000.0),
        trials=ECDF_TRIALS,
        seed=seed,
        threads=threads,
    )
    return found.column("agreed_ms")


def draw(
    out: Path, clusters: Mapping[str, Cluster], result: fig16.Fig16, *, seed: int, threads: int
) -> Iterable[tuple[Path, str]]:
    """Saves the plots one by one, and yields the path and a description of each."""
    for name, cluster in clusters.items():
        longer = cluster.fork()
        # Run a little longer, so that the plot shows the last messages arriving.
        longer.run_for(60.0)
        kinds = [kind for kind in longer.trace.message_kinds if kind != "HeartbeatReply"]
        yield (
            save(longer.trace.plot(kinds=kinds, zoom=True), out / f"space_time_{name}.png"),
            f"{name}: the messages of both elections, and the crash between them",
        )
    yield (
        save(_split_brain(seed).trace.plot_roles(), out / "roles.png"),
        "bully: roles over time, with two leaders during a partition",
    )
    yield (
        save(plot.plot_cluster(_collecting_votes(seed)), out / "ring.png"),
        "raft during an election: roles, votes and messages in flight",
    )
    yield save(result.plot()[0], out / "fig16.png"), "Figure 16: simulated and published curves"
    times = {
        name: downtimes(make_protocol(name, 5), seed=seed, threads=threads) for name in CLUSTERS
    }
    ax = plot.plot_ecdf(times, quantity="time to agreement")
    write_title(ax, None, f"after the leader crashes; 5 nodes, seed {seed}")
    fit(ax.get_figure(root=True), None)
    yield save(ax, out / "ecdf.png"), "time to agreement after a crash: three protocols, five nodes"


def _split_brain(seed: int) -> Cluster:
    cluster = Cluster(
        make_protocol("bully", 5),
        initial_leader=5,
        actions=[
            actions.at(100.0, actions.partition([1, 2], [3, 4, 5])),
            actions.at(600.0, actions.heal()),
        ],
        seed=seed,
    )
    cluster.run(until=900.0)
    return cluster


def _collecting_votes(seed: int) -> Cluster:
    """Returns a five-node Raft cluster, stopped when a candidate has collected two votes."""
    cluster = Cluster(make_protocol("raft", 5), initial_leader=1, seed=seed)
    cluster.run(until=200.0)
    cluster.crash("leader")

    def counting(now: Cluster) -> bool:
        return any(
            node.role == "candidate" and len(node["votes"]) == 2 for node in now.nodes.values()
        )

    cluster.run(until=counting, max_events=10_000)
    return cluster
