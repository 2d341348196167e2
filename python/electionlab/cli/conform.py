"""The command `conform`, which checks whether a recorded run obeys the rules of Raft."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from electionlab.cli.options import AsJson, PlotFile
from electionlab.cli.output import (
    check_output_files,
    print_json,
    print_lines,
    save_plot,
    write_file,
)


def conform(
    trace: Annotated[
        Path | None,
        typer.Argument(
            metavar="TRACE", help="The record, which may be gzipped; - is the standard input."
        ),
    ] = None,
    example: Annotated[
        bool, typer.Option("--example", help="Judge a packaged trace of etcd's library with a bug.")
    ] = False,
    pattern: Annotated[
        str | None,
        typer.Option(
            metavar="FILE",
            help="Describes a text log; by default a built-in one, mit or hashicorp.",
        ),
    ] = None,
    missing: Annotated[
        str | None,
        typer.Option(
            metavar="WHAT",
            help="What the record may leave out: nothing, events (but no restart), or restarts "
            "(and any other event). By default, this is inferred from the file.",
        ),
    ] = None,
    servers: Annotated[
        int | None,
        typer.Option(
            help="The number of servers in a text log; by default, each cluster's start lines tell."
        ),
    ] = None,
    as_json: AsJson = False,
    plot: PlotFile = None,
    html: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Save the run as a debugger page.")
    ] = None,
) -> None:
    """Judge whether Raft allows a run of your implementation.

    TRACE is a state trace of etcd's raft library (built with -tags=with_tla), a trace of this lab,
    or a text log with lines such as "008258 VOTE S1 grant term=7 to=2". If the run is invalid, the
    command names the first event that no allowed run explains, and the rule that it breaks. Every
    verdict says what was read, what was not understood, and which rules could not be checked.

    \b
    Examples:
      electionlab conform --example --plot refusal.png --html refusal.html
      electionlab conform sampled.ndjson --missing restarts --json
      electionlab conform test.log --pattern mine.pattern --servers 5
    """  # noqa: D301
    from electionlab.tools.conform import EXAMPLE
    from electionlab.tools.conform import run as conformance

    if example == (trace is not None):
        raise ValueError("give either TRACE or --example")
    check_output_files(plot=plot, html=html)
    result = conformance.conform(
        trace or EXAMPLE, pattern=pattern, missing=missing, servers=servers
    )
    if plot is not None:
        save_plot(result.plot, plot)
    if html is not None:
        write_file("html", html, result.to_html)
    if as_json:
        print_json(result.summary())
    else:
        print_lines(str(result))
    raise typer.Exit({"valid": 0, "invalid": 1, "unknown": 3}[result.verdict])
