"""The command `conform`, which checks whether a complete trace obeys the rules of Raft."""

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
            metavar="TRACE", help="The trace, which may be gzipped; - is the standard input."
        ),
    ] = None,
    example: Annotated[
        bool, typer.Option("--example", help="Judge a packaged trace of etcd's library with a bug.")
    ] = False,
    complete: Annotated[
        bool,
        typer.Option(
            "--complete",
            help="No line is missing, so judge the trace despite signs of gaps.",
        ),
    ] = False,
    as_json: AsJson = False,
    plot: PlotFile = None,
    html: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Save the run as a debugger page.")
    ] = None,
) -> None:
    """Judge whether Raft allows a run of your implementation.

    TRACE is a complete state trace of etcd's raft library (built with -tags=with_tla), or a trace
    of this lab. For any other Raft, use test-raft. If the run is invalid, the command names the
    first event that no allowed run explains, and the rule that it breaks. If the trace has a
    visible gap, the verdict is unknown.

    \b
    Examples:
      electionlab conform --example --plot refusal.png --html refusal.html
      electionlab conform trace.ndjson --complete --json
    """  # noqa: D301
    from electionlab.tools.conform import EXAMPLE
    from electionlab.tools.conform import run as conformance

    if example == (trace is not None):
        raise ValueError("give either TRACE or --example")
    check_output_files(plot=plot, html=html)
    result = conformance.conform(trace or EXAMPLE, complete=complete)
    if plot is not None:
        save_plot(result.plot, plot)
    if html is not None:
        write_file("html", html, result.to_html)
    if as_json:
        print_json(result.to_dict())
    else:
        print_lines(str(result))
    raise typer.Exit({"valid": 0, "invalid": 1, "unknown": 3}[result.verdict])
