"""The subcommands of `study`: fig16, detectors and matrix."""

from __future__ import annotations

from typing import Annotated, Any

import typer

from electionlab._util.text import aligned, compact
from electionlab._util.validation import no_such
from electionlab.checker.fault_matrix import CONDITIONS, ROWS
from electionlab.checker.fault_matrix import matrix as fault_matrix
from electionlab.cli.arguments import delay_like, detectors_of
from electionlab.cli.options import (
    AsJson,
    CsvFile,
    PlotFile,
    Quiet,
    Seed,
    Threads,
    options_from,
)
from electionlab.cli.output import (
    check_output_files,
    print_json,
    save_plot,
    until_ctrl_c,
    write_table,
)
from electionlab.model.network import Network
from electionlab.studies import detectors as detection
from electionlab.studies import fig16 as figure16
from electionlab.sweeps.timeout_choice.choice import cell


def fig16(
    settings: Annotated[dict[str, Any], options_from(figure16.run, "trials")],
    curves: Annotated[
        str,
        typer.Option(
            metavar="RANGES", help="Run only these timeout ranges (in ms), such as 150-150,150-151."
        ),
    ] = "",
    seed: Seed = 16,
    threads: Threads = 0,
    model: Annotated[
        str, typer.Option(help=f"Model of the servers and links: {', '.join(figure16.MODELS)}.")
    ] = "fitted",
    as_json: AsJson = False,
    plot: PlotFile = None,
    csv: CsvFile = None,
    quiet: Quiet = False,
) -> None:
    """Reproduce Figure 16 of the Raft paper (time without a leader).

    Crashes the leader of five servers and measures the time until all others follow a new one. In
    the output, KS is the Kolmogorov-Smirnov distance to the published quantiles. Sampling noise
    alone stays below the printed limit in 95% of cases.

    \b
    Examples:
      electionlab study fig16
      electionlab study fig16 --trials 100000 --curves 150-155,150-300 --plot fig16.png
      electionlab study fig16 --model constant --trials 100
    """  # noqa: D301
    if model not in figure16.MODELS:
        raise no_such("--model", model, figure16.MODELS)
    check_output_files(plot=plot, csv=csv)
    result, interrupted = until_ctrl_c(
        figure16.run,
        seed=seed,
        threads=threads,
        progress=False if quiet else None,
        model=figure16.MODELS[model],
        curves=[curve.strip() for curve in curves.split(",")] if curves else None,
        **settings,
    )
    if interrupted:
        typer.echo("interrupted: showing only the finished trials", err=True)
    if result.curves:
        write_table(csv, result.to_frame)
    if as_json:
        lines = result.table().to_dict("records")
        print_json({"model": model, "seed": seed, "unit": "ms", "curves": lines})
    else:
        typer.echo(f"Raft, 5 nodes, model {model}, seed {seed}: time without a leader\n")
        typer.echo(result)
    if plot is not None and result.curves:
        save_plot(result.plot, plot)
    raise typer.Exit(130 if interrupted else 0)


def detectors(
    settings: Annotated[
        dict[str, Any],
        options_from(
            detection.detector_curve,
            "trials",
            heartbeat="heartbeat_interval_ms",
            observe="observe_ms",
        ),
    ],
    detector: Annotated[
        list[str] | None,
        typer.Option(
            "--detector",
            "-d",
            metavar="NAME[=VALUES]",
            help=f"Measure only this detector: {', '.join(detection.PARAMETERS)}. You can add the "
            "parameter values to try, such as fixed=100,200.",
        ),
    ] = None,
    delay: Annotated[
        str,
        typer.Option(
            metavar="TIME[:TIME]",
            help="One-way message delay, or a range. Default: log-normal with a median of 20ms.",
        ),
    ] = "",
    loss: Annotated[float, typer.Option(help="Probability of message loss, 0 to 1.")] = 0.02,
    seed: Seed = 1,
    threads: Threads = 0,
    as_json: AsJson = False,
    plot: PlotFile = None,
    csv: CsvFile = None,
    quiet: Quiet = False,
) -> None:
    """Compare failure detectors by speed and false alarms.

    Node 2 monitors node 1 over a lossy, jittery link. While node 1 is up, every suspicion is a
    false alarm. Then node 1 crashes, and the command measures how long node 2 takes to notice.

    \b
    Examples:
      electionlab study detectors --plot detectors.png
      electionlab study detectors -d fixed=100,200,400 -d phi=1,4,8 --loss 0.1 --csv detectors.csv
      electionlab study detectors -d nfd_s --delay 5:30 --heartbeat 100ms --trials 1000
    """  # noqa: D301
    check_output_files(plot=plot, csv=csv)
    link = delay_like("--delay", delay) if delay else detection.JITTERY.one_way_delay_ms
    curve, interrupted = until_ctrl_c(
        detection.detector_curve,
        detectors_of(detector),
        network=Network(one_way_delay_ms=link, loss_probability=loss),
        seed=seed,
        threads=threads,
        progress=False if quiet else None,
        **settings,
    )
    write_table(csv, lambda: curve)
    if plot is not None:
        save_plot(lambda: detection.plot_detector_curve(curve), plot)
    points = curve.to_dict("records")
    if as_json:
        print_json({"seed": seed, "points": points})
    else:
        rows = [["detector", "parameter", "mean detection (ms)", "mistakes per second", "accuracy"]]
        for row in points:
            time, rate = detection.estimates_of(row)
            cells = cell(time, "{:.1f}".format), cell(rate, compact), f"{row['accuracy']:.6f}"
            rows.append([row["detector"], f"{row['parameter']} {row['value']:g}", *cells])
        typer.echo(f"{aligned(rows)}\n\nParentheses hold 95% confidence intervals.")
    if interrupted:
        typer.echo("interrupted: showing only the finished rows", err=True)
        raise typer.Exit(130)


def matrix(
    settings: Annotated[dict[str, Any], options_from(fault_matrix, "states")],
    rows: Annotated[
        list[str] | None,
        typer.Argument(metavar="ROW", help=f"Any of {', '.join(ROWS)}. Default: all."),
    ] = None,
    under: Annotated[
        list[str] | None,
        typer.Option(
            "--under",
            "-u",
            metavar="CONDITION",
            help=f"Check only under this condition: {', '.join(CONDITIONS)}.",
        ),
    ] = None,
    threads: Threads = 0,
    markdown: Annotated[bool, typer.Option("--markdown", help="Print a Markdown table.")] = False,
    as_json: AsJson = False,
    csv: CsvFile = None,
    quiet: Quiet = False,
) -> None:
    """Check which protocols keep a single leader under which faults.

    Each cell is one run of the checker. The invariant either holds within the reported bounds,
    breaks after the given number of steps, or stays open because there are too many states.

    \b
    Examples:
      electionlab study matrix
      electionlab study matrix bully raft --under pause --under partition
      electionlab study matrix --markdown --csv cells.csv
    """  # noqa: D301
    check_output_files(csv=csv)
    found, interrupted = until_ctrl_c(
        fault_matrix,
        rows or None,
        under or None,
        threads=threads or None,
        progress=False if quiet else None,
        **settings,
    )
    write_table(csv, found.to_frame)
    if as_json:
        print_json({"cells": found.to_frame().to_dict("records")})
    else:
        typer.echo(found.to_markdown().rstrip() if markdown else str(found))
    if interrupted:
        typer.echo("interrupted: showing only the finished cells", err=True)
        raise typer.Exit(130)
