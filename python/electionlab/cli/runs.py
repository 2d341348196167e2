"""The commands that run a cluster and tell what happens: run, replay, scenario; and list."""

from __future__ import annotations

import difflib
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab._core import run_scenario
from electionlab._util.untrusted import Budget, UntrustedFileError, read_text, shown
from electionlab.cli.arguments import Faults, duration_ms, with_links, with_node_options
from electionlab.cli.options import (
    AsJson,
    NodeOptions,
    Nodes,
    PlotFile,
    ProtocolName,
    Seed,
    taken,
)
from electionlab.cli.output import (
    check_targets,
    print_json,
    print_lines,
    report_run,
    write_file,
)
from electionlab.cluster.cluster import Cluster
from electionlab.cluster.replay import load_cluster
from electionlab.model.network import Machine, Network
from electionlab.model.protocols import PROTOCOLS

#: The exit codes of `run` and `replay`.
EXITS = (
    "Exit codes: 0 success; 1 the run ended without a leader or broke an invariant; 2 usage error."
)
#: Without --until, a run ends when all agree, or so long after the last fault.
SETTLE_MS = 5_000.0

Everything = Annotated[bool, typer.Option("--all", help="Also show routine steps (heartbeats).")]
Quiet = Annotated[bool, typer.Option("--quiet", "-q", help="Print only the summary.")]
NetworkOptions = Annotated[
    Network,
    taken(
        Network,
        delay="one_way_delay_ms", loss="loss_probability", duplicate="duplicate_probability",
        retransmit="retransmission_timeout_ms",
    ),
]  # fmt: skip
Links = Annotated[
    list[str] | None,
    typer.Option(
        metavar="'NODES/NODES NAME=VALUE...'",
        help="Set delay, loss, duplicate or retransmit for the links between two groups, such as "
        "'1,2/3 delay=35ms loss=1%'. Write > instead of / for one direction.",
    ),
]
MachineOptions = Annotated[
    Machine, taken(Machine, write_delay="write_delay_ms", processing="processing_ms")
]
FaultOptions = Annotated[
    Faults, taken(Faults, "crash restart pause resume partition cut heal command")
]


def run(
    protocol: ProtocolName,
    network: NetworkOptions,
    machine: MachineOptions,
    faults: FaultOptions,
    link: Links = None,
    nodes: Nodes = 5,
    seed: Seed = 0,
    until: Annotated[
        str,
        typer.Option(
            metavar="TIME",
            help="Stop at this time. By default the run continues after the last fault until all "
            "live nodes follow one leader, for at most 5s.",
        ),
    ] = "",
    option: NodeOptions = None,
    initial_leader: Annotated[
        int | None, typer.Option(metavar="NODE", help="Start with this node as the leader.")
    ] = None,
    one_leader: Annotated[
        bool,
        typer.Option(
            "--one-leader-at-a-time", help="Fail if two nodes act as leader at the same time."
        ),
    ] = False,
    as_json: AsJson = False,
    everything: Everything = False,
    quiet: Quiet = False,
    plot: PlotFile = None,
    trace: Annotated[
        Path | None, typer.Option("--trace", metavar="FILE", help="Save the run for `replay`.")
    ] = None,
) -> None:
    """Simulate a cluster and show what happens, event by event.

    Write times as 500ms, 2s or 250us, ranges as 5ms:10ms, and percentiles as p50=8ms,p99=60ms. A
    bare number means milliseconds. You can repeat fault options such as --crash.

    \b
    Examples:
      electionlab run raft --nodes 5 --crash leader@500ms --seed 7
      electionlab run raft -o election_timeout_ms=150:155 --delay 1:3 --loss 0.01 --until 2s
      electionlab run bully -n 4 --partition 1,2/3,4@300ms --heal 900ms --until 2s --quiet
      electionlab run ring --crash 3@200ms:500ms --plot ring.png --trace ring.jsonl
      electionlab run raft --pause leader@300ms:400ms --json
      electionlab run raft_log -n 3 --command 'leader@1s Propose value=7' -o 2.pre_vote=true
    """  # noqa: D301
    check_targets(plot=plot, trace=trace)
    actions = faults.actions()
    end_ms = duration_ms("--until", until) if until else None
    network = with_links(network, link)
    chosen, options = with_node_options(protocol, nodes, option)
    cluster = Cluster(
        chosen, options=options, network=network, machine=machine,
        initial_leader=initial_leader, actions=[action for _, _, action in actions],
        one_leader_at_a_time=one_leader, seed=seed,
    )  # fmt: skip
    if end_ms is not None:
        cluster.run(until=end_ms)
    else:
        cluster.run(until=max((end for _, end, _ in actions), default=0.0))
        cluster.run_until_leader(SETTLE_MS, agreed=True)
    if trace is not None:
        write_file("trace", trace, cluster.trace.save)
    report_run(cluster, as_json=as_json, quiet=quiet, everything=everything, plot=plot)


def replay(
    file: Annotated[Path, typer.Argument(help="A trace saved by `run --trace` or from Python.")],
    as_json: AsJson = False,
    everything: Everything = False,
    quiet: Quiet = False,
    plot: PlotFile = None,
) -> None:
    """Replay a saved trace and verify every step.

    \b
    Example:
      electionlab replay ring.jsonl --quiet
    """  # noqa: D301
    check_targets(plot=plot)
    report_run(load_cluster(file), as_json=as_json, quiet=quiet, everything=everything, plot=plot)


def scenario(
    files: Annotated[list[Path], typer.Argument(help="Scenario files.")],
    quiet: Annotated[bool, typer.Option("--quiet", "-q", help="Do not print the runs.")] = False,
    rewrite: Annotated[
        bool, typer.Option("--rewrite", help="Update the files with the actual output.")
    ] = False,
) -> None:
    """Run scenario files and check their expected output.

    A scenario is a text file of commands, each followed by the output that it should produce.

    \b
    Example:
      electionlab scenario tests/scenarios/bully/textbook.scenario
    """  # noqa: D301
    differing = False
    for file in files:
        try:
            data = read_text(file)
        except UntrustedFileError as error:
            raise ValueError(f"{file}: not a scenario: {error}") from None
        text = data.decode()
        try:
            budget = Budget(len(data))
            played = budget.run(run_scenario, text, budget.check)
        except ValueError as error:
            raise ValueError(f"{file}: {error}") from None
        if not quiet:
            print_lines(played)
        if played == text:
            said = "holds"
        elif rewrite:
            file.write_text(played, encoding="utf-8")
            said = "rewritten"
        else:
            differing = True
            said = "differs"
        typer.echo(f"{shown(file)}: {said}", err=True)
        if said == "differs":
            for line in _difference(text.splitlines(), played.splitlines()):
                print_lines(f"  {line}", err=True)
    raise typer.Exit(1 if differing else 0)


def _difference(written: list[str], played: list[str]) -> Iterator[str]:
    """What differs, from the first such line on, and not much of it."""
    pairs = enumerate(zip(written, played, strict=False))
    last = 500 + next((i for i, (a, b) in pairs if a != b), min(len(written), len(played)))
    return difflib.unified_diff(
        written[:last], played[:last], "written", "played", lineterm="", n=1
    )


def list_protocols(as_json: AsJson = False) -> None:
    """List the protocols with their sources, costs and options.

    \b
    Example:
      electionlab list
    """  # noqa: D301
    if as_json:
        print_json([cls.about for cls in PROTOCOLS.values()])
        return
    for name, cls in PROTOCOLS.items():
        about = cls.about
        typer.echo(f"{name}: {about['title']}")
        for label in ("source", "assumptions", "cost", "weaknesses"):
            typer.echo(f"  {label + ':':<13}{about[label]}")
        typer.echo("  options:")
        for entry in about["options"]:
            choices = f" One of {', '.join(entry['choices'])}." if entry["choices"] else ""
            typer.echo(f"    {entry['name']}={_shown(entry['default'])}")
            typer.echo(f"        {entry['doc']}{choices}")
        typer.echo()


def _shown(value: Any) -> str:
    """A value as --option takes it."""
    if isinstance(value, list) and len(value) == 2:
        return ":".join(f"{end:g}" for end in value)
    return value if isinstance(value, str) else json.dumps(value)
