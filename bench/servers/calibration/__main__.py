"""The command ``python -m bench.servers.calibration``, which runs in the root of a clone."""

from __future__ import annotations

import inspect
import os
from pathlib import Path
from typing import Annotated, Any

import typer

from bench.servers.calibration.result import Measured
from bench.servers.calibration.run import MEASURE, TRIALS, calibrate
from bench.servers.harness.processes import ServerError
from electionlab._util.validation import no_such
from electionlab.cli.arguments import duration_ms
from electionlab.cli.options import AsJson, PlotFile, Quiet, Seed, refuse_options
from electionlab.cli.output import check_output_files, print_json, reports_errors, save_plot
from electionlab.tools.test_raft.golang import NotInstalledError

app = typer.Typer(add_completion=False, rich_markup_mode=None)

#: Maps each server-related flag to the parameters that the flag sets.
_SERVER_OPTIONS = {
    "--kills": {"kills"}, "--nodes": {"nodes", "contenders"}, "--heartbeat": {"heartbeat_ms"},
    "--election": {"election_ms"}, "--pre-vote": {"pre_vote"}, "--tick": {"tick_ms"},
    "--fault": {"fault"}, "--ttl": {"ttl_s", "session_ms"},
}  # fmt: skip


def _time_option(text: str) -> Any:
    return typer.Option(metavar="TIME", help=text)


def _whole_ms(name: str, text: str) -> float:
    """Parses a duration into ms. Returns an int if possible, because some settings need one."""
    value = duration_ms(name, text)
    return int(value) if value.is_integer() else value


@app.command(epilog="Exit codes: 0 success; 2 usage or server error.")
@reports_errors
def main(
    context: typer.Context,
    system: Annotated[str, typer.Argument(metavar="SYSTEM", help=f"One of {', '.join(MEASURE)}.")],
    kills: Annotated[int, typer.Option("--kills", "-k", help="Number of failovers.")] = 50,
    nodes: Annotated[
        int, typer.Option("--nodes", "-n", help="Number of servers or contenders.")
    ] = 3,
    heartbeat: Annotated[str, _time_option("etcd: heartbeat interval (one tick).")] = "100ms",
    election: Annotated[str, _time_option("etcd, etcd-lease: election timeout.")] = "1s",
    pre_vote: Annotated[bool, typer.Option(help="etcd: use PreVote.")] = True,
    tick: Annotated[str, _time_option("zookeeper, zk-session: tick length.")] = "200ms",
    fault: Annotated[
        str,
        typer.Option(
            help="zookeeper: how the leader fails, crash (closes its connections) or pause."
        ),
    ] = "crash",
    ttl: Annotated[str, _time_option("etcd-lease: TTL; zk-session: session timeout.")] = "2s",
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
    failover times. If the distributions are the same, it is below 1.36 / sqrt(n) in 95% of cases.

    \b
    Examples:
      python -m bench.servers.calibration etcd --heartbeat 30ms --election 150ms --plot etcd.png
      python -m bench.servers.calibration zookeeper --tick 200ms --fault pause
      python -m bench.servers.calibration etcd-lease --ttl 2s
      python -m bench.servers.calibration zk-session --ttl 2s --tick 200ms --json
    """  # noqa: D301
    if system not in MEASURE:
        raise no_such("SYSTEM", system, MEASURE)
    accepted = () if measured else inspect.signature(MEASURE[system]).parameters
    unused = [flag for flag, names in _SERVER_OPTIONS.items() if names.isdisjoint(accepted)]
    refuse_options(context, "a run with --measured" if measured else system, *unused)
    check_output_files(plot=plot)
    os.environ.setdefault("MPLBACKEND", "Agg")
    values: dict[str, Any] = {
        "kills": kills,
        "nodes": nodes,
        "contenders": nodes,
        "pre_vote": pre_vote,
        "fault": fault,
        "heartbeat_ms": _whole_ms("--heartbeat", heartbeat),
        "tick_ms": _whole_ms("--tick", tick),
        "election_ms": _whole_ms("--election", election),
        "session_ms": _whole_ms("--ttl", ttl),
        "progress": False if quiet else None,
    }
    values["ttl_s"] = values["session_ms"] / 1000
    settings = {name: value for name, value in values.items() if name in accepted}
    try:
        recorded = None if measured is None else Measured.load(measured)
        if recorded is not None and recorded.name != system:
            raise ValueError(
                f"--measured {measured}: has measurements of {recorded.name!r}, not {system!r}"
            )
        result = calibrate(recorded or system, trials=trials, seed=seed, **settings)
    except (NotInstalledError, ServerError) as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(2) from None
    if plot is not None:
        save_plot(result.plot, plot)
    if as_json:
        print_json(result.to_dict())
    else:
        typer.echo(str(result))


if __name__ == "__main__":
    app()
