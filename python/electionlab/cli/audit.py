"""The command `audit`, which reads a real cluster's logs and explains each leader change."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab.cli import output
from electionlab.cli.arguments import duration_ms
from electionlab.cli.options import AsJson, CsvFile, PlotFile


def _file_option(text: str) -> Any:
    return typer.Option(metavar="FILE", help=text)


def _time_option(text: str) -> Any:
    return typer.Option(metavar="TIME", help=f"{text}, if the logs do not state it.")


def audit(
    logs: Annotated[
        list[Path] | None,
        typer.Argument(
            metavar="LOG...", help="Log files, folders or archives; - is the standard input."
        ),
    ] = None,
    example: Annotated[bool, typer.Option("--example", help="Use bundled etcd logs.")] = False,
    election_timeout: Annotated[
        str | None, _time_option("Election timeout (ZooKeeper: tickTime x syncLimit)")
    ] = None,
    heartbeat: Annotated[
        str | None, _time_option("Heartbeat interval (ZooKeeper: tickTime)")
    ] = None,
    members: Annotated[int | None, typer.Option(help="Number of voting members.")] = None,
    as_json: AsJson = False,
    html: Annotated[Path | None, _file_option("Save a one-page report.")] = None,
    plot: PlotFile = None,
    csv: CsvFile = None,
    save: Annotated[Path | None, _file_option("Save the members' roles as a trace.")] = None,
    debugger: Annotated[Path | None, _file_option("Save a page that plays the trace.")] = None,
) -> None:
    """Explain why a real cluster changed its leader, from its logs.

    Reads the logs of etcd, Consul, Nomad, Vault or ZooKeeper, also gzipped, rotated, or as printed
    by journalctl, docker and kubectl. Pass the logs of all members if you can, and above all that
    of the old leader. The cause is one of killed, stopped, paused, disk, transferred, isolated,
    oneway, quorum, disrupted, timeout, the coarser exited, unreachable and no_majority, and
    unknown.

    Also reads the logs of Kubernetes controllers ("leaderelection lost"), alone or with etcd's.

    The exit code is 1 if no line about a leader or an election could be read.

    \b
    Examples:
      electionlab audit --example
      electionlab audit --example --html incident.html
    """  # noqa: D301
    from electionlab.tools.audit import run as auditing
    from electionlab.tools.audit.outlook import NOTHING_READ

    if not logs and not example and sys.stdin.isatty():
        raise ValueError("LOG: must name at least one log file; or try --example")
    output.check_output_files(plot=plot, html=html, csv=csv, save=save, debugger=debugger)
    timeout_ms = duration_ms("--election-timeout", election_timeout) if election_timeout else None
    result = auditing.audit(
        logs or (() if example else "-"),
        example=example,
        election_timeout_ms=timeout_ms,
        heartbeat_ms=duration_ms("--heartbeat", heartbeat) if heartbeat else None,
        members=members,
    )
    if plot:
        output.save_plot(result.plot, plot)
    if html:
        output.write_file("html", html, result.to_html)
    if save:
        output.write_file("save", save, result.trace.save)
    if debugger:
        output.write_file("debugger", debugger, result.to_debugger)
    output.write_table(csv, result.to_frame)
    if as_json:
        output.print_json(result.to_dict())
    else:
        output.print_lines(str(result))
    if result.doubt == NOTHING_READ and not result.lease_losses:
        raise typer.Exit(1)
