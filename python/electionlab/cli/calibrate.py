"""The command that compares the simulation with real servers."""

from __future__ import annotations

import inspect
import os
from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab._util.validation import no_such
from electionlab.cli.arguments import duration_ms
from electionlab.cli.options import AsJson, PlotFile, Quiet, Seed
from electionlab.cli.output import check_targets, print_json, save_picture
from electionlab.real import Measured, NotInstalledError, ServerError
from electionlab.real import calibrate as compare
from electionlab.real.calibration.run import MEASURE, TRIALS


def _time(text: str) -> Any:
    return typer.Option(metavar="TIME", help=text)


def _whole_ms(name: str, text: str) -> float:
    """A duration; the library refuses it where it must be whole and is not."""
    value = duration_ms(name, text)
    return int(value) if value.is_integer() else value


def calibrate(
    system: Annotated[str, typer.Argument(metavar="SYSTEM", help=f"One of {', '.join(MEASURE)}.")],
    kills: Annotated[int, typer.Option("--kills", "-k", help="Number of failovers.")] = 50,
    nodes: Annotated[
        int, typer.Option("--nodes", "-n", help="Number of servers or contenders.")
    ] = 3,
    heartbeat: Annotated[str, _time("etcd: heartbeat interval (one tick).")] = "100ms",
    election: Annotated[str, _time("etcd, etcd-lease: election timeout.")] = "1s",
    pre_vote: Annotated[bool, typer.Option(help="etcd: use PreVote.")] = True,
    tick: Annotated[str, _time("zookeeper, zk-session: tick length.")] = "200ms",
    fault: Annotated[
        str,
        typer.Option(
            help="zookeeper: how the leader fails, crash (closes its connections) or pause."
        ),
    ] = "crash",
    ttl: Annotated[str, _time("etcd-lease: TTL; zk-session: session timeout.")] = "2s",
    trials: Annotated[int, typer.Option(help="Number of simulated runs.")] = TRIALS,
    seed: Seed = 1,
    measured: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE", help="Reuse earlier --json output instead of starting servers."
        ),
    ] = None,
    as_json: AsJson = False,
    plot: PlotFile = None,
    quiet: Quiet = False,
) -> None:
    """Compare simulated failovers with real etcd or ZooKeeper.

    Starts the servers on loopback in a temporary folder, kills the leader repeatedly, and stops the
    servers at the end. KS is the Kolmogorov-Smirnov distance between the real and simulated
    downtimes. If the distributions are the same, it is below 1.36 / sqrt(n) in 95% of cases.

    \b
    Examples:
      electionlab calibrate etcd --heartbeat 30ms --election 150ms --kills 200 --plot etcd.png
      electionlab calibrate zookeeper --tick 200ms --fault pause
      electionlab calibrate etcd-lease --ttl 2s
      electionlab calibrate zk-session --ttl 2s --tick 200ms --json
    """  # noqa: D301
    if system not in MEASURE:
        raise no_such("SYSTEM", system, MEASURE)
    check_targets(plot=plot)
    os.environ.setdefault("MPLBACKEND", "Agg")
    every: dict[str, Any] = {
        "kills": kills, "nodes": nodes, "contenders": nodes, "pre_vote": pre_vote, "fault": fault,
        "heartbeat_ms": _whole_ms("--heartbeat", heartbeat), "tick_ms": _whole_ms("--tick", tick),
        "election_ms": _whole_ms("--election", election), "session_ms": _whole_ms("--ttl", ttl),
        "progress": False if quiet else None,
    }  # fmt: skip
    every["ttl_s"] = every["session_ms"] / 1000
    own = {name: every[name] for name in inspect.signature(MEASURE[system]).parameters
           if name in every}  # fmt: skip
    try:
        before = None if measured is None else Measured.load(measured)
        if before is not None and before.name != system:
            raise ValueError(
                f"--measured {measured}: has measurements of {before.name!r}, not {system!r}"
            )
        result = compare(before or system, trials=trials, seed=seed, **({} if before else own))
    except (NotInstalledError, ServerError) as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(2) from None
    if plot is not None:
        save_picture(result.plot, plot)
    if as_json:
        print_json(result.summary())
    else:
        typer.echo(str(result))
