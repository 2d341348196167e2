"""The output of commands: errors, JSON, plots, other files, and the report of a finished run."""

from __future__ import annotations

import functools
import io
import json
import os
import sys
from collections.abc import Callable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn, ParamSpec, TypeVar

import typer

from electionlab._util import system
from electionlab._util.files import can_write, replacing
from electionlab._util.json_data import json_value
from electionlab._util.progress import partial_result
from electionlab._util.untrusted import for_spreadsheet, shown
from electionlab.model.network import describe_transport

if TYPE_CHECKING:
    import pandas as pd

    from electionlab.cluster.cluster import Cluster

P = ParamSpec("P")
T = TypeVar("T")

#: The file formats that --plot can write.
PLOT_SUFFIXES = (".png", ".svg", ".pdf")


def prepare_streams() -> None:
    """Lets the standard output and error take every character.

    Files and pipes get UTF-8 on every system, although Windows would choose a code page that lacks
    most letters. A terminal shows an escape sequence for a character that it lacks.
    """
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            encoding = stream.encoding if stream.isatty() else "utf-8"
            stream.reconfigure(encoding=encoding, errors="backslashreplace")


def discard_stdout() -> None:
    """Redirects standard output to /dev/null, so that writes to a closed pipe no longer fail."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def echo(text: str, *, err: bool = False) -> None:
    """Prints a line. After a closed pipe, the command goes on, so that its exit code is right."""
    try:
        typer.echo(text, err=err)
    except OSError as error:
        if err or not system.is_closed_pipe(error):
            raise
        discard_stdout()


def reports_errors(command: Callable[P, None]) -> Callable[P, None]:
    """Wraps a command, so that a usage error prints one line on stderr and exits with code 2."""

    @functools.wraps(command)
    def wrapped(*args: P.args, **kwargs: P.kwargs) -> None:
        try:
            command(*args, **kwargs)
            sys.stdout.flush()
        except KeyboardInterrupt:
            typer.echo("interrupted", err=True)
            raise typer.Exit(130) from None
        except OSError as error:
            if system.is_closed_pipe(error):
                # The program that reads the output, such as `head`, needs no more of it.
                discard_stdout()
                raise typer.Exit(0) from None
            where = shown(error.filename or "output")
            typer.echo(f"error: {where}: {shown(error.strerror or error)}", err=True)
            raise typer.Exit(2) from None
        except (ValueError, ModuleNotFoundError) as error:
            # A ModuleNotFoundError usually means that an optional dependency is not installed, so
            # it is reported as a usage error, like a ValueError.
            typer.echo(f"error: {shown(error, 5000)}", err=True)
            for note in getattr(error, "__notes__", ()):
                print_lines(note, err=True)
            raise typer.Exit(2) from None

    return wrapped


def until_ctrl_c(call: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> tuple[T, bool]:
    """Returns the result of a long call and False, or after Ctrl-C its partial result and True."""
    try:
        return call(*args, **kwargs), False
    except KeyboardInterrupt:
        if (partial := partial_result()) is None:
            raise
        return partial, True


def print_json(value: Any) -> None:
    """Prints a value as strictly valid JSON, with terminal control characters escaped."""
    text = json.dumps(json_value(value), indent=2, ensure_ascii=False, allow_nan=False)
    if not text.replace("\n", "").isprintable():
        text = "".join(c if c.isprintable() or c == "\n" else json.dumps(c)[1:-1] for c in text)
    echo(text)


def print_lines(text: str, *, err: bool = False) -> None:
    """Prints untrusted text, with terminal control characters escaped."""
    for line in text.removesuffix("\n").split("\n"):
        echo("\t".join(shown(part, len(part)) for part in line.split("\t")), err=err)


def check_output_files(*, plot: Path | None = None, **others: Path | None) -> None:
    """Checks the output paths before the work starts, so that a typo wastes no time."""
    if plot is not None and plot.suffix.lower() not in PLOT_SUFFIXES:
        raise ValueError(f"--plot {str(plot)!r}: must end in one of {', '.join(PLOT_SUFFIXES)}")
    for name, path in {"plot": plot, **others}.items():
        if path is None:
            continue
        if not path.parent.is_dir():
            raise ValueError(f"--{name} {str(path)!r}: there is no folder {str(path.parent)!r}")
        if path.is_dir():
            raise ValueError(f"--{name} {str(path)!r}: must be a file, not a folder")
        if not can_write(path):
            raise ValueError(f"--{name} {str(path)!r}: the file and its folder must be writable")
        if name != "plot" and path == plot:
            raise ValueError(f"--{name} {str(path)!r}: must differ from the --plot file")


def write_file(name: str, path: Path, write: Callable[[Path], object]) -> None:
    """Calls ``write`` to create an output file, and prints the file's path on stderr.

    ``name`` is the CLI option that asked for the file, without the leading dashes.
    """
    try:
        write(path)
    except OSError as error:
        raise ValueError(f"--{name} {str(path)!r}: {system.why_not_written(error)}") from None
    typer.echo(f"{name}: {shown(path)}", err=True)


def write_table(path: Path | None, frame: Callable[[], pd.DataFrame]) -> None:
    """Writes the table to the --csv file, if there is one."""

    def write(target: Path) -> None:
        with replacing(target) as part:
            _for_spreadsheets(frame()).to_csv(part, index=False, lineterminator="\n")

    if path is not None:
        write_file("csv", path, write)


def _for_spreadsheets(frame: pd.DataFrame) -> pd.DataFrame:
    """Escapes the cells that a spreadsheet would run as formulas."""
    return frame.map(lambda cell: for_spreadsheet(cell) if isinstance(cell, str) else cell)


def use_headless_backend() -> None:
    """Keeps Matplotlib from needing a display. Call it before Matplotlib is imported."""
    os.environ.setdefault("MPLBACKEND", "Agg")


def save_plot(draw: Callable[[], Any], path: Path) -> None:
    """Calls ``draw`` to make a plot, and saves the plot to a file without opening a window."""
    use_headless_backend()
    from electionlab.plot.saving import save

    write_file("plot", path, lambda target: save(draw(), target))


def report_run(
    cluster: Cluster, *, as_json: bool, quiet: bool, show_routine: bool, plot: Path | None
) -> NoReturn:
    """Prints a finished run and saves its plot if requested. Exits with 1 if the run failed."""
    # Imported here, because --help needs this module but not NumPy.
    from electionlab.cluster.narration import failed, outcome_of

    outcome = outcome_of(cluster)
    # Save the plot first. If the output is piped to a program such as `head`, printing can end the
    # command with a broken pipe, and the plot must not be lost then.
    if plot is not None:
        save_plot(lambda: cluster.trace.plot(), plot)
    try:
        _print_run(cluster, outcome, as_json=as_json, quiet=quiet, show_routine=show_routine)
        sys.stdout.flush()
    except OSError as error:
        if not system.is_closed_pipe(error):
            raise
        discard_stdout()
    raise typer.Exit(1 if failed(outcome) else 0)


def _print_run(
    cluster: Cluster, outcome: Mapping[str, Any], *, as_json: bool, quiet: bool, show_routine: bool
) -> None:
    from electionlab.cluster.narration import measure_lines, outcome_lines
    from electionlab.traces.narration import narrate

    logs = cluster.logs
    if as_json:
        trace = cluster.trace
        document = {
            "protocol": cluster.protocol.name,
            "nodes": cluster.protocol.nodes,
            "options": trace.recipe["protocol"]["options"],
            "seed": cluster.seed,
            "events": cluster.event_count,
            "trace_hash": trace.hash,
            "outcome": outcome,
            "metrics": dict(cluster.metrics),
            "fault_report": dict(cluster.fault_report),
        }
        if any(logs.values()):
            document["logs"] = {n: [asdict(entry) for entry in log] for n, log in logs.items()}
        if show_routine:
            document["rows"] = list(trace)
        print_json(document)
    else:
        loss = describe_transport([cluster.config["network"]])
        typer.echo(f"{cluster.protocol!r}, {loss and f'{loss}, '}seed {cluster.seed}\n")
        if not quiet:
            for line in narrate(cluster.trace, routine=show_routine):
                typer.echo(line)
            typer.echo()
        for line in outcome_lines(cluster) + measure_lines(cluster):
            typer.echo(line)
        if any(logs.values()):
            typer.echo(f"\n{logs}")
