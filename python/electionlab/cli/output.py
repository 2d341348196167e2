"""What commands print and write: JSON, pictures, other files, and a run that is over."""

from __future__ import annotations

import functools
import json
import math
import os
import sys
from collections.abc import Callable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn, ParamSpec

import typer

from electionlab._util.untrusted import for_spreadsheet, shown
from electionlab.cluster.cluster import Cluster
from electionlab.cluster.narration import failed, measure_lines, outcome_lines, outcome_of, tell

if TYPE_CHECKING:
    import pandas as pd

P = ParamSpec("P")

#: Kinds of pictures that are written.
PICTURES = (".png", ".svg", ".pdf")


def forget_stdout() -> None:
    """Discards further output, after the reader has closed the pipe."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def reports_errors(command: Callable[P, None]) -> Callable[P, None]:
    """Turns what a user can get wrong into one line on stderr and exit code 2."""

    @functools.wraps(command)
    def wrapped(*args: P.args, **kwargs: P.kwargs) -> None:
        try:
            command(*args, **kwargs)
            sys.stdout.flush()
        except BrokenPipeError:  # the reader of a pipe has seen enough
            forget_stdout()
            raise typer.Exit(0) from None
        except KeyboardInterrupt:
            typer.echo("interrupted", err=True)
            raise typer.Exit(130) from None
        except OSError as error:
            where = shown(error.filename or "output")
            typer.echo(f"error: {where}: {shown(error.strerror or error)}", err=True)
            raise typer.Exit(2) from None
        except (ValueError, ModuleNotFoundError) as error:  # such as an extra that is not installed
            typer.echo(f"error: {shown(error, 5000)}", err=True)
            raise typer.Exit(2) from None

    return wrapped


def _clean(value: Any) -> Any:
    """The same for JSON: what is not a number is null."""
    if isinstance(value, float) and not math.isfinite(value):
        return None
    if isinstance(value, Mapping):
        return {str(key): _clean(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_clean(item) for item in value]
    return value


def print_json(value: Any) -> None:
    """Prints one standard JSON document, with terminal control characters escaped."""
    text = json.dumps(_clean(value), indent=2, ensure_ascii=False, allow_nan=False)
    if not text.replace("\n", "").isprintable():
        text = "".join(c if c.isprintable() or c == "\n" else json.dumps(c)[1:-1] for c in text)
    typer.echo(text)


def print_lines(text: str, *, err: bool = False) -> None:
    """Prints untrusted text, with terminal control characters escaped."""
    for line in text.removesuffix("\n").split("\n"):
        typer.echo("\t".join(shown(part, len(part)) for part in line.split("\t")), err=err)


def check_targets(*, plot: Path | None = None, **others: Path | None) -> None:
    """Refuses files that cannot be written before the work is done, not after."""
    if plot is not None and plot.suffix.lower() not in PICTURES:
        raise ValueError(f"--plot {str(plot)!r}: must end in one of {', '.join(PICTURES)}")
    for name, path in {"plot": plot, **others}.items():
        if path is not None and not path.parent.is_dir():
            raise ValueError(f"--{name} {str(path)!r}: there is no folder {str(path.parent)!r}")
        if path is not None and path.is_dir():
            raise ValueError(f"--{name} {str(path)!r}: must be a file, not a folder")
        if path is not None and name != "plot" and plot is not None and path == plot:
            raise ValueError(f"--{name} {str(path)!r}: must differ from the --plot file")


def write_file(name: str, path: Path, write: Callable[[Path], object]) -> None:
    """Writes a file that an option asked for, and says so on stderr."""
    try:
        write(path)
    except OSError as error:
        raise ValueError(f"--{name} {str(path)!r}: {error.strerror or error}") from None
    typer.echo(f"{name}: {shown(path)}", err=True)


def write_table(path: Path | None, frame: Callable[[], pd.DataFrame]) -> None:
    """Writes the table that --csv asked for, if it did."""
    if path is not None:
        write_file("csv", path, lambda to: _for_spreadsheets(frame()).to_csv(to, index=False))


def _for_spreadsheets(frame: pd.DataFrame) -> pd.DataFrame:
    """The same, without texts that a spreadsheet would take for formulas."""
    return frame.map(lambda cell: for_spreadsheet(cell) if isinstance(cell, str) else cell)


def save_picture(draw: Callable[[], Any], path: Path) -> None:
    """Draws without a window, and writes the picture to a file."""
    os.environ.setdefault("MPLBACKEND", "Agg")  # no window is opened, so none is needed
    from electionlab.plot.saving import save

    write_file("plot", path, lambda target: save(draw(), target))


def report_run(
    cluster: Cluster, *, as_json: bool, quiet: bool, everything: bool, plot: Path | None
) -> NoReturn:
    """Tells a run that is over, draws it if asked to, and ends the command."""
    trace = cluster.trace
    outcome = outcome_of(cluster)
    if plot is not None:  # first, because the reader may close the pipe during the text
        save_picture(lambda: trace.plot(zoom=True), plot)
    try:
        _print_run(cluster, outcome, as_json=as_json, quiet=quiet, everything=everything)
        sys.stdout.flush()
    except BrokenPipeError:
        forget_stdout()
    raise typer.Exit(1 if failed(outcome) else 0)


def _print_run(
    cluster: Cluster, outcome: Mapping[str, Any], *, as_json: bool, quiet: bool, everything: bool
) -> None:
    trace, logs = cluster.trace, cluster.logs
    if as_json:
        document = {
            "protocol": cluster.protocol.name,
            "nodes": cluster.protocol.nodes,
            "options": trace.recipe["protocol"]["options"],
            "seed": cluster.seed,
            "events": cluster.events,
            "trace_hash": trace.hash,
            "outcome": outcome,
            "metrics": dict(cluster.metrics),
            "fault_report": dict(cluster.fault_report),
        }
        if any(logs.values()):
            document["logs"] = {n: [asdict(entry) for entry in log] for n, log in logs.items()}
        if everything:
            document["rows"] = [trace.row(i) for i in range(len(trace))]
        print_json(document)
    else:
        typer.echo(f"{cluster.protocol!r}, seed {cluster.seed}\n")
        if not quiet:
            for line in tell(trace, routine=everything):
                typer.echo(line)
            typer.echo()
        for line in outcome_lines(cluster) + measure_lines(cluster):
            typer.echo(line)
        if any(logs.values()):
            typer.echo("\nLogs (entries in parentheses are not known to be committed):")
            for node, log in logs.items():
                labels = [e.label if e.committed else f"({e.label})" for e in log]
                shown = labels if len(labels) <= 12 else ["...", *labels[-12:]]
                typer.echo(f"  node {node}: {' '.join(shown) or 'empty'}")
