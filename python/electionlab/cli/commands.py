"""The command line: which commands there are, in the order in which the help lists them."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from electionlab._core import __version__
from electionlab.cli import (
    advise,
    audit,
    build,
    calibrate,
    check,
    conform,
    grade,
    lessons,
    measure,
    runs,
    sweep,
)
from electionlab.cli.options import command
from electionlab.model.protocols import load_protocol

#: The exit codes of most commands.
EXITS = "Exit codes: 0 success; 2 usage error."

app = typer.Typer(
    name="electionlab",
    no_args_is_help=True,
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)


def main() -> None:
    """The console script ``electionlab``."""
    app()


def _version(asked: bool) -> None:
    if asked:
        typer.echo(f"electionlab {__version__}")
        raise typer.Exit(0)


def start(
    version: Annotated[
        bool, typer.Option("--version", callback=_version, is_eager=True, help="Show the version.")
    ] = False,
    load: Annotated[
        list[Path] | None,
        typer.Option(metavar="FILE.so", help="Load a protocol that was compiled with `build`."),
    ] = None,
) -> None:
    """A leader-election laboratory: simulate, break and measure election protocols.

    Start with `run` or `story`. Use `electionlab COMMAND --help` for options and examples.

    \b
    Examples:
      electionlab run raft --nodes 5 --crash leader@500ms --seed 7
      electionlab fig16 --plot fig16.png
      electionlab demo --out out/
      electionlab --load lowest.so run lowest --crash leader@500ms
    """  # noqa: D301
    for library in load or []:
        load_protocol(library)


app.callback(epilog=runs.EXITS)(command(start))
for _name, _function, _exits in (
    ("run", runs.run, runs.EXITS),
    ("replay", runs.replay, runs.EXITS),
    ("scenario", runs.scenario, "Exit codes: 0 all match; 1 some differ; 2 usage error."),
    ("list", runs.list_protocols, EXITS),
    ("fig16", measure.fig16, "Exit codes: 0 success; 2 usage error; 130 stopped by Ctrl-C."),
    ("detectors", measure.detectors, EXITS),
    ("sweep", sweep.sweep_command, sweep.EXITS),
    ("plot", sweep.plot_command, EXITS),
    ("compare", measure.compare, EXITS),
    ("soak", measure.soak, "Exit codes: 0 success; 1 a promise was broken; 2 usage error."),
    ("report", measure.report, EXITS),
    ("case", lessons.case, EXITS),
    ("build", build.build, build.EXITS),
    ("audit", audit.audit, "Exit codes: 0 success; 2 usage error or unreadable logs."),
    ("calibrate", calibrate.calibrate, "Exit codes: 0 success; 2 usage or server error."),
    ("conform", conform.conform, conform.EXITS),
    ("advise", advise.advise, advise.EXITS),
    ("grade", grade.grade, "Exit codes: 0 all passed; 1 some failed; 2 usage error."),
    ("check", check.check, check.EXITS),
    ("matrix", check.matrix, "Exit codes: 0 success; 2 usage error; 130 stopped by Ctrl-C."),
    ("museum", lessons.museum, EXITS),
    ("story", lessons.story, EXITS),
    (
        "demo",
        lessons.demo,
        "Exit codes: 0 success; 1 an unexpected outcome; 2 usage error.",
    ),
):
    app.command(name=_name, epilog=_exits)(command(_function))
