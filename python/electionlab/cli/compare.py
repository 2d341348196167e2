"""The command `compare`, which measures protocols under faults."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from electionlab.cli.arguments import nodes_of, protocol_of, with_links
from electionlab.cli.options import (
    AsJson,
    CsvFile,
    Heading,
    Nodes,
    PlotFile,
    ProtocolOptions,
    Quiet,
    Seed,
    Threads,
    options_from,
    refuse_options,
)
from electionlab.cli.output import check_output_files, print_json, save_plot, write_table
from electionlab.cli.start import FaultOptions, Links, MachineOptions, NetworkOptions
from electionlab.studies.comparison import run as comparison
from electionlab.studies.comparison.faults import FAULTS
from electionlab.studies.comparison.selection import requirements

if TYPE_CHECKING:
    import pandas as pd

_TRADE_OFFS = Heading("Options without --requirements")
_REQUIREMENTS_HEADING = Heading("Options with --requirements")


def compare(
    context: typer.Context,
    protocols: Annotated[
        list[str] | None,
        typer.Argument(metavar="[PROTOCOL]...", help="The protocols to compare. Default: all."),
    ] = None,
    *,
    against_requirements: Annotated[
        bool,
        typer.Option(
            "--requirements", help="Compare one protocol with the requirements of an election."
        ),
    ] = False,
    nodes: Nodes = "5",
    settings: Annotated[
        dict[str, Any], options_from(comparison.compare, "runs", timeout="timeout_ms")
    ],
    seed: Seed = 1,
    threads: Threads = 0,
    as_json: AsJson = False,
    csv: CsvFile = None,
    quiet: Quiet = False,
    effort: Annotated[
        dict[str, Any], options_from(comparison.compare, "trials hours"), _TRADE_OFFS
    ],
    plot: Annotated[PlotFile, _TRADE_OFFS] = None,
    option: Annotated[ProtocolOptions, _REQUIREMENTS_HEADING] = None,
    duration: Annotated[
        dict[str, Any], options_from(requirements, "seconds"), _REQUIREMENTS_HEADING
    ],
    fault: Annotated[
        list[str] | None,
        typer.Option(metavar="KIND", help=f"Test only this kind of fault: {', '.join(FAULTS)}."),
        _REQUIREMENTS_HEADING,
    ] = None,
    faults: Annotated[FaultOptions, _REQUIREMENTS_HEADING],
    network: Annotated[NetworkOptions, _REQUIREMENTS_HEADING],
    link: Annotated[Links, _REQUIREMENTS_HEADING] = None,
    machine: Annotated[MachineOptions, _REQUIREMENTS_HEADING],
) -> None:
    """Compare protocols by guarantees, speed, cost and stability.

    All protocols get the same network and comparable timeouts. docs/protocols/compare.md defines
    every measure.

    With --requirements, reports on one protocol in depth: uniqueness, liveness, fault tolerance,
    performance, stability, agreement and fairness. You can then schedule your own faults as for
    `run`. They replace the built-in faults, except those that you select with --fault.

    \b
    Examples:
      electionlab compare
      electionlab compare raft bully --runs 20 --plot trade-offs.png --csv figures.csv
      electionlab compare raft --requirements --fault partition --fault pause
      electionlab compare raft --requirements --loss 0.05 --crash leader@5s:20s --json
    """  # noqa: D301
    check_output_files(plot=plot, csv=csv)
    settings |= {"seed": seed, "threads": threads, "progress": False if quiet else None}
    members = nodes_of(nodes)
    if not against_requirements:
        refuse_options(context, "a comparison without --requirements", _REQUIREMENTS_HEADING)
        if not isinstance(members, int):
            raise ValueError(f"--nodes {nodes!r}: must be a number, except with --requirements")
        result = comparison.compare(protocols or None, nodes=members, **settings, **effort)
        _report_trade_offs(result, seed, as_json, csv, plot)
        return
    refuse_options(context, "a comparison with --requirements", _TRADE_OFFS)
    if protocols is None or len(protocols) != 1:
        raise ValueError(f"PROTOCOL {protocols or []!r}: --requirements needs exactly one protocol")
    actions = faults.actions()
    late = [action for at_ms, _, action in actions if at_ms > 1000 * duration["seconds"]]
    if late:
        raise ValueError(f"--seconds {duration['seconds']:g}: must not end before {late[0]!r}")
    report = requirements(
        protocol_of(protocols[0], members, option or []),
        [*(fault or (() if actions else FAULTS))],
        plan={"actions": [action for _, _, action in actions]} if actions else None,
        network=with_links(network, link),
        machine=machine,
        **settings,
        **duration,
    )
    write_table(csv, report.to_frame)
    if as_json:
        figures = report.to_frame().to_dict("records")
        print_json(
            {"protocol": protocols[0], "seed": seed, "effects": report.effects, "figures": figures}
        )
    else:
        typer.echo(str(report))


def _report_trade_offs(
    result: comparison.Comparison, seed: int, as_json: bool, csv: Path | None, plot: Path | None
) -> None:
    write_table(csv, result.to_frame)
    if plot is not None:
        save_plot(lambda: result.plot()[0], plot)
    if as_json:
        print_json({"seed": seed, "figures": result.to_frame().to_dict("records")})
        return
    typer.echo(f"{result.heading}\n")
    _print_rows(result.table())
    familiar = result.familiar()
    if len(familiar):
        typer.echo("\nWhat lecture notes say, and what was measured [95 % confidence]")
        _print_rows(familiar)


def _print_rows(table: pd.DataFrame) -> None:
    """Prints each row as a paragraph, with the row's name and then one line per column."""
    width = max(len(title) for title in table.columns) + 2
    for name, row in table.iterrows():
        typer.echo(f"{name}")
        for title, value in row.items():
            if value:
                typer.echo(f"  {f'{title}:':<{width}}{value}")
