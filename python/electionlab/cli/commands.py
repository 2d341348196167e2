"""Registers all commands with their exit codes, and lays out the help pages."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Any

import typer
from typer.core import TyperCommand, TyperGroup

from electionlab._core import __version__
from electionlab.cli import (
    advise,
    audit,
    build,
    check,
    compare,
    conform,
    course,
    grade,
    show,
    soak,
    start,
    study,
    sweep,
    test_raft,
)
from electionlab.cli.options import command
from electionlab.cli.output import prepare_streams
from electionlab.protocols.catalog import load_protocol

_USUAL_EXIT_CODES = "0 success; 2 usage error"
_EXIT_CODES_WITH_CTRL_C = f"{_USUAL_EXIT_CODES}; 130 stopped by Ctrl-C"

#: One entry of `COMMANDS`. For a plain command, the entry holds the command's function and the help
#: text for its exit codes. For a group of subcommands, the entry is a `typer.Typer`.
_Entry = tuple[Callable[..., None], str] | typer.Typer


def _write_sections(formatter: Any, rows: list[tuple[str, tuple[str, str]]]) -> None:
    """Writes (heading, (name, text)) rows to a help page, grouped into one section per heading."""
    width = min(30, max(len(name) for _, (name, _) in rows))
    for heading in dict.fromkeys(heading for heading, _ in rows):
        with formatter.section(heading):
            # Pad all names to the same width, so that the texts line up across sections. A name of
            # more than 30 characters gets its own line.
            formatter.write_dl(
                [(name.ljust(width), text) for at, (name, text) in rows if at == heading]
            )


class _Command(TyperCommand):
    """A command whose plain-text help groups the options under headings.

    Typer itself shows such headings only when it formats the help with the rich library.
    """

    def format_options(self, ctx: Any, formatter: Any) -> None:
        rows = [
            (
                getattr(each, "rich_help_panel", None) or f"{each.param_type_name.capitalize()}s",
                record,
            )
            for each in self.get_params(ctx)
            if (record := each.get_help_record(ctx))
        ]
        general_first = sorted(rows, key=lambda row: row[0] not in ("Arguments", "Options"))
        _write_sections(formatter, general_first)


class _Commands(TyperGroup):
    """The top-level command, whose help lists the commands by heading and then the options."""

    def list_commands(self, ctx: Any) -> list[str]:
        return [name for commands in COMMANDS.values() for name in commands]

    def format_options(self, ctx: Any, formatter: Any) -> None:
        rows = [
            (heading, (name, self.commands[name].get_short_help_str(100)))
            for heading, commands in COMMANDS.items()
            for name in commands
        ]
        _write_sections(formatter, rows)
        records = [each.get_help_record(ctx) for each in self.get_params(ctx)]
        _write_sections(formatter, [("Options", record) for record in records if record])


def _add_commands(group: typer.Typer, commands: dict[str, _Entry]) -> typer.Typer:
    for name, entry in commands.items():
        if isinstance(entry, typer.Typer):
            group.add_typer(entry, name=name)
        else:
            function, exit_codes = entry
            add = group.command(name, cls=_Command, epilog=f"Exit codes: {exit_codes}.")
            add(command(function))
    return group


_STUDY_COMMANDS = _add_commands(
    typer.Typer(
        help="Run a prepared experiment: fig16, detectors or matrix.",
        no_args_is_help=True,
        rich_markup_mode=None,
    ),
    {
        "fig16": (study.fig16, _EXIT_CODES_WITH_CTRL_C),
        "detectors": (study.detectors, _USUAL_EXIT_CODES),
        "matrix": (study.matrix, _EXIT_CODES_WITH_CTRL_C),
    },
)

#: Maps each heading in the output of --help to the commands under it, in display order.
COMMANDS: dict[str, dict[str, _Entry]] = {
    "Start": {
        "demo": (start.demo, "0 success; 1 an unexpected outcome; 2 usage error"),
        "run": (
            start.run,
            "0 success; 1 the run ended without a leader or broke an invariant, or a scenario's "
            "output differs; 2 usage error",
        ),
        "list": (start.list_protocols, _USUAL_EXIT_CODES),
    },
    "Learn": {
        "show": (show.show, _USUAL_EXIT_CODES),
        "course": (course.course, _USUAL_EXIT_CODES),
        "grade": (grade.grade, "0 all passed; 1 some failed; 2 usage error"),
    },
    "Measure": {
        "sweep": (
            sweep.sweep_command,
            f"{_USUAL_EXIT_CODES}; 130 interrupted (continue with --resume)",
        ),
        "compare": (compare.compare, _USUAL_EXIT_CODES),
        "study": _STUDY_COMMANDS,
    },
    "Find bugs": {
        "check": (
            check.check,
            "0 no violation within the reported bounds; 1 violation found; 2 usage error; 130 "
            "stopped by Ctrl-C before anything was found",
        ),
        "soak": (soak.soak, "0 success; 1 a run failed; 2 usage error"),
        "build": (build.build, "0 success; 1 compilation failed; 2 usage error"),
    },
    "Your own system": {
        "audit": (audit.audit, "0 success; 2 usage error or unreadable logs"),
        "advise": (advise.advise, "0 success; 1 no setting can be recommended; 2 usage error"),
        "test-raft": (
            test_raft.test_raft,
            "0 passed; 1 a broken rule, or the program misbehaved; 2 usage error; 3 no verdict, as "
            "after a build error",
        ),
        "conform": (conform.conform, "0 valid; 1 invalid; 2 usage error; 3 unknown"),
    },
}

app = typer.Typer(
    name="electionlab",
    cls=_Commands,
    no_args_is_help=True,
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)


def main() -> None:
    """The console script ``electionlab``."""
    prepare_streams()
    app()


def _print_version(asked: bool) -> None:
    if asked:
        typer.echo(f"electionlab {__version__}")
        raise typer.Exit(0)


def _global_options(
    version: Annotated[
        bool,
        typer.Option("--version", callback=_print_version, is_eager=True, help="Show the version."),
    ] = False,
    load: Annotated[
        list[Path] | None,
        typer.Option(metavar="FILE.so", help="Load a protocol that was compiled with `build`."),
    ] = None,
) -> None:
    """A leader-election laboratory: simulate, break and measure election protocols.

    Start with `demo`. Use `electionlab COMMAND --help` for options and examples.

    \b
    Examples:
      electionlab demo
      electionlab run raft --nodes 5 --crash leader@500ms --seed 7
      electionlab --load lowest.so run lowest --crash leader@500ms
    """  # noqa: D301
    for library in load or []:
        load_protocol(library)


app.callback()(command(_global_options))
for _commands in COMMANDS.values():
    _add_commands(app, _commands)
