"""The command `compare`, which measures protocols under faults."""

from __future__ import annotations

import warnings
from typing import Annotated, Any

import typer

from electionlab._util.validation import UsageWarning
from electionlab.cli.options import AsJson, CsvFile, PlotFile, Quiet, Seed, Threads, options_from
from electionlab.cli.output import (
    check_output_files,
    print_json,
    save_plot,
    until_ctrl_c,
    write_table,
)
from electionlab.studies.comparison import run as comparison
from electionlab.studies.comparison.settings import NODES


def compare(
    protocols: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[PROTOCOL]...",
            help="The protocols or presets, or all for every protocol. Default: the six families "
            "(bully, ring, raft, multi_paxos, ZooKeeper's zab and zk_recipe, and lease).",
        ),
    ] = None,
    *,
    nodes: Annotated[
        int, typer.Option("--nodes", "-n", metavar="N", help="The cluster size, 3 to 64.")
    ] = NODES,
    settings: Annotated[
        dict[str, Any], options_from(comparison.compare, "runs trials hours", timeout="timeout_ms")
    ],
    seed: Seed = 1,
    threads: Threads = 0,
    as_json: AsJson = False,
    csv: CsvFile = None,
    plot: PlotFile = None,
    quiet: Quiet = False,
) -> None:
    """Compare protocols by the five requirements of an election.

    These are uniqueness, liveness, fault tolerance, performance and stability. All protocols get
    the same network and the same timeout, or the output says how they differ.
    docs/protocols/compare.md defines every metric. With --plot, --csv or --json, the command also
    measures other cluster sizes, so it takes about three times as long.

    \b
    Examples:
      electionlab compare
      electionlab compare all
      electionlab compare raft bully --runs 20 --plot trade-offs.png --csv figures.csv
      electionlab compare etcd zookeeper kubernetes --timeout 10s
    """  # noqa: D301
    check_output_files(plot=plot, csv=csv)
    settings |= {"seed": seed, "threads": threads, "progress": False if quiet else None}
    settings["lazy"] = not (plot or csv or as_json)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UsageWarning)  # the output begins with the differences
        result, interrupted = until_ctrl_c(
            comparison.compare, protocols or None, nodes=nodes, **settings
        )
    write_table(csv, result.to_frame)
    if plot is not None:
        save_plot(result.plot, plot)
    if as_json:
        figures = result.to_frame().to_dict("records")
        print_json({"differences": result.differences, "seed": seed, "figures": figures})
    else:
        typer.echo(str(result))
    if interrupted:
        typer.echo("interrupted: showing only the finished protocols", err=True)
        raise typer.Exit(130)
