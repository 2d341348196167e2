"""The commands that measure over many runs: fig16, detectors, compare, soak, report."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from electionlab._util.validation import no_such
from electionlab.cli.arguments import delay_like, detectors_of, protocol_of, with_links
from electionlab.cli.options import (
    AsJson,
    CsvFile,
    Nodes,
    PlotFile,
    ProtocolName,
    ProtocolOptions,
    Quiet,
    Seed,
    Threads,
    taken,
)  # fmt: skip
from electionlab.cli.output import check_targets, print_json, save_picture, write_table
from electionlab.cli.runs import FaultOptions, Links, MachineOptions, NetworkOptions
from electionlab.model.network import Network
from electionlab.studies import fig16 as figure16
from electionlab.studies.comparison import run as comparison
from electionlab.studies.comparison.faults import FAULTS
from electionlab.studies.comparison.selection import requirements
from electionlab.studies.detectors import curve as detection
from electionlab.studies.soak_testing import run as soaking
from electionlab.studies.soak_testing.configurations import soaked

if TYPE_CHECKING:
    import pandas as pd


def fig16(
    how: Annotated[dict[str, Any], taken(figure16.run, "trials")],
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
      electionlab fig16
      electionlab fig16 --trials 100000 --curves 150-155,150-300 --plot fig16.png
      electionlab fig16 --model constant --trials 100
    """  # noqa: D301
    if model not in figure16.MODELS:
        raise no_such("--model", model, figure16.MODELS)
    check_targets(plot=plot, csv=csv)
    result = figure16.run(
        seed=seed, threads=threads, progress=False if quiet else None, model=figure16.MODELS[model],
        curves=[curve.strip() for curve in curves.split(",")] if curves else None, **how,
    )  # fmt: skip
    if result.interrupted:
        typer.echo("interrupted: showing only the finished trials", err=True)
    if result.curves:
        write_table(csv, result.to_frame)
    if as_json:
        lines = result.summary().to_dict("records")
        print_json({"model": model, "seed": seed, "unit": "ms", "curves": lines})
    else:
        typer.echo(f"Raft, 5 nodes, model {model}, seed {seed}: time without a leader\n")
        typer.echo(result)
    if plot is not None and result.curves:
        save_picture(lambda: result.plot()[0], plot)
    raise typer.Exit(130 if result.interrupted else 0)


def detectors(
    how: Annotated[
        dict[str, Any],
        taken(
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
      electionlab detectors --plot detectors.png
      electionlab detectors -d fixed=100,200,400 -d phi=1,4,8 --loss 0.1 --csv detectors.csv
      electionlab detectors -d nfd_s --delay 5:30 --heartbeat 100ms --trials 1000
    """  # noqa: D301
    check_targets(plot=plot, csv=csv)
    link = delay_like("--delay", delay) if delay else detection.JITTERY.one_way_delay_ms
    curve = detection.detector_curve(
        detectors_of(detector), network=Network(one_way_delay_ms=link, loss_probability=loss),
        seed=seed, threads=threads, progress=False if quiet else None, **how,
    )  # fmt: skip
    write_table(csv, curve.to_frame)
    if plot is not None:
        save_picture(curve.plot, plot)
    if as_json:
        print_json({"seed": seed, "points": curve.to_frame().to_dict("records")})
    else:
        typer.echo(curve)


def compare(
    how: Annotated[
        dict[str, Any], taken(comparison.compare, "runs trials hours", timeout="timeout_ms")
    ],
    protocols: Annotated[
        list[str] | None,
        typer.Argument(metavar="PROTOCOL", help="The protocols to compare. Default: all."),
    ] = None,
    nodes: Nodes = 5,
    seed: Seed = 1,
    threads: Threads = 0,
    as_json: AsJson = False,
    plot: PlotFile = None,
    csv: CsvFile = None,
    quiet: Quiet = False,
) -> None:
    """Compare protocols by guarantees, speed, cost and stability.

    All protocols get the same network and comparable timeouts. docs/protocols/compare.md defines every
    measure.

    \b
    Examples:
      electionlab compare
      electionlab compare raft bully --runs 20 --plot trade-offs.png --csv figures.csv
    """  # noqa: D301
    check_targets(plot=plot, csv=csv)
    result = comparison.compare(
        protocols or None, nodes=nodes, seed=seed, threads=threads,
        progress=False if quiet else None, **how,
    )  # fmt: skip
    write_table(csv, result.to_frame)
    if plot is not None:
        save_picture(lambda: result.plot()[0], plot)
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
    """A paragraph for each row: its name, then a line for each column."""
    wide = max(len(title) for title in table.columns) + 2
    for name, row in table.iterrows():
        typer.echo(f"{name}")
        for title, value in row.items():
            if value:
                typer.echo(f"  {f'{title}:':<{wide}}{value}")


def soak(
    how: Annotated[dict[str, Any], taken(soaking.soak, "faults")],
    protocols: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="PROTOCOL",
            help="Protocols, or rows of the table in docs/validation/soak.md. Default: all.",
        ),
    ] = None,
    seed: Seed = 0,
    threads: Threads = 0,
    save: Annotated[
        Path | None,
        typer.Option(metavar="FOLDER", help="Save failing runs here, as files for `scenario`."),
    ] = None,
    as_json: AsJson = False,
    quiet: Quiet = False,
) -> None:
    """Stress-test protocols with random faults.

    Each run injects random faults, repairs them, and checks that the nodes agree on one leader in
    time. The protocol's promises are checked throughout, and a failing run is reduced to a minimal
    example. docs/validation/soak.md lists the time limits and the results of a long test.

    \b
    Examples:
      electionlab soak raft zab
      electionlab soak --faults 1000000 --save failures
    """  # noqa: D301
    found: dict[str, soaking.Soak] = {}

    def tell(line: str, told: soaking.Soak) -> None:
        found[line] = told
        if not as_json:
            typer.echo(f"{line}: {told}")
            for failure in told.failures:
                typer.echo(failure.scenario)

    soaked(
        protocols or (), each=tell, seed=seed, threads=threads, save=save,
        progress=False if quiet else None, **how,
    )  # fmt: skip
    if as_json:
        lines = [{"protocol": line, **told.figures} for line, told in found.items()]
        print_json({"seed": seed, "protocols": lines})
    raise typer.Exit(1 if any(told.broken for told in found.values()) else 0)


def report(
    protocol: ProtocolName,
    how: Annotated[dict[str, Any], taken(requirements, "runs seconds", timeout="timeout_ms")],
    network: NetworkOptions,
    machine: MachineOptions,
    faults: FaultOptions,
    link: Links = None,
    nodes: Nodes = 5,
    option: ProtocolOptions = None,
    fault: Annotated[
        list[str] | None,
        typer.Option(help=f"Test only this kind of fault: {', '.join(FAULTS)}."),
    ] = None,
    seed: Seed = 1,
    threads: Threads = 0,
    as_json: AsJson = False,
) -> None:
    """Measure how well one protocol copes with faults.

    Reports uniqueness, liveness, fault tolerance, performance, stability, agreement and fairness.
    You can schedule your own faults as for `run`. They replace the built-in faults, except those
    that you select with --fault. Network and machine options apply to all runs.

    \b
    Examples:
      electionlab report raft --fault partition --fault pause
      electionlab report bully -n 7 --runs 20 --json
      electionlab report raft --loss 0.05 --crash leader@5s:20s --partition 1,2/3,4,5@40s --heal 60s
    """  # noqa: D301
    actions = faults.actions()
    late = [action for at_ms, _, action in actions if at_ms > 1000 * how["seconds"]]
    if late:
        raise ValueError(f"--seconds {how['seconds']:g}: must not end before {late[0]!r}")
    found = requirements(
        protocol_of(protocol, nodes, option or []), [*(fault or (() if actions else FAULTS))],
        plan={"actions": [action for _, _, action in actions]} if actions else None,
        network=with_links(network, link), machine=machine, seed=seed, threads=threads, **how,
    )  # fmt: skip
    if as_json:
        figures = found.to_frame().to_dict("records")
        print_json(
            {"protocol": protocol, "seed": seed, "effects": found.effects, "figures": figures}
        )
    else:
        typer.echo(str(found))
