"""Turns library parameters into command options, with the library's defaults and help texts.

A parameter of a command stands for several options if its annotation says so:

    faults: Annotated[Budget, options_from(Budget, "crashes losses")]

gives the command the options --crashes and --losses, and the function gets a `Budget`.

A `Heading` in the annotation puts the options into a section of their own in the help.
"""

from __future__ import annotations

import copy
import dataclasses
import functools
import inspect
import re
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Annotated, Any, get_args

import typer
from typer.models import OptionInfo

from electionlab._util import system
from electionlab._util.text import significant
from electionlab._util.type_hints import accepted_types
from electionlab.cli.arguments import (
    byte_count,
    count,
    delay_like,
    distribution,
    duration_ms,
    probability,
)
from electionlab.cli.output import reports_errors
from electionlab.cli.shell import program_command
from electionlab.delays import Delay
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.protocols.presets import presets

# --- options that several commands share ----------------------------------------------------------

PROTOCOL_NAMES = f"the protocols {', '.join(PROTOCOLS)}, or of the presets {', '.join(presets)}"
ProtocolName = Annotated[str, typer.Argument(metavar="PROTOCOL", help=f"One of {PROTOCOL_NAMES}.")]
Nodes = Annotated[
    str,
    typer.Option("--nodes", "-n", metavar="N|A,B,C", help="The number of nodes, or their labels."),
]
NodeOptions = Annotated[
    list[str] | None,
    typer.Option(
        "--option",
        "-o",
        metavar="[NODE.]NAME=VALUE",
        help="Set a protocol option for all nodes or for one; see `electionlab list NAME`.",
    ),
]
Seed = Annotated[int, typer.Option(help="Random seed. The same seed gives the same result.")]
Threads = Annotated[int, typer.Option(help="Number of threads; 0 uses all cores.")]
AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON document instead of text.")]
Quiet = Annotated[bool, typer.Option("--quiet", "-q", help="Hide the progress bar.")]
PlotFile = Annotated[
    Path | None, typer.Option("--plot", metavar="FILE", help="Save a plot (.png, .svg or .pdf).")
]
SaveFile = Annotated[
    Path | None, typer.Option("--save", metavar="FILE", help="Save the run as a trace file.")
]
CsvFile = Annotated[
    Path | None, typer.Option("--csv", metavar="FILE", help="Save the results as a CSV table.")
]

# --- options that are parameters of the library ---------------------------------------------------


@dataclasses.dataclass(frozen=True)
class _Parser:
    """Pairs the parser of a CLI option's value with the placeholder (metavar) shown in the help."""

    metavar: str
    parse: Callable[[str, str], Any]


_TIME_PARSER, _SPAN_PARSER = _Parser("TIME", duration_ms), _Parser("TIME[:TIME]", delay_like)
_DELAY_PARSER = _Parser("TIME[:TIME]", distribution)
_BYTES_PARSER, _COUNT_PARSER = _Parser("BYTES", byte_count), _Parser("COUNT", count)


def _parser_for(name: str, annotation: Any) -> _Parser | None:
    """Chooses the parser for a parameter from its name and type.

    Returns None if typer's own conversion is enough.
    """
    accepted = accepted_types(annotation)
    if Delay in accepted:
        return _DELAY_PARSER
    if name.endswith("_ms"):
        return _SPAN_PARSER if tuple in accepted else _TIME_PARSER
    if name.endswith("_probability"):
        return _Parser("SHARE", probability)
    if name.endswith("_bytes"):
        return _BYTES_PARSER
    return _COUNT_PARSER if annotation == int | str else None


def _format_time(value: float) -> str:
    return f"{significant(value / 1000)}s" if value >= 1000 else f"{significant(value)}ms"


def _default_text(parameter: inspect.Parameter, parser: _Parser | None) -> Any:
    value = parameter.default
    if parser is None:
        return value
    if parser in (_TIME_PARSER, _SPAN_PARSER, _DELAY_PARSER) and value is not None:
        return ":".join(map(_format_time, value if isinstance(value, tuple) else (value,)))
    return "" if value is None else str(value)


def _parameter_docs(source: Callable[..., Any]) -> dict[str, str]:
    """Extracts each parameter's description from the docstring."""
    found: dict[str, str] = {}
    for documented in reversed(getattr(source, "__mro__", [source])):
        entries = re.findall(
            r"^ +(\w+): (.*(?:\n {8,}.*)*)", inspect.cleandoc(documented.__doc__ or ""), re.M
        )
        found.update(entries)
    return {
        name: re.sub(r"\s+", " ", text.replace("`", "")).replace("None:", "if omitted:")
        for name, text in found.items()
    }


class OptionGroup:
    """A group of CLI options generated from a function's parameters; see `options_from`."""

    def __init__(self, source: Callable[..., Any], names: dict[str, str]) -> None:
        self._source = source
        self._names = names
        # A source may return a DataFrame, but pandas is too slow to import for its annotation.
        unimported = {"pd": SimpleNamespace(DataFrame=Any)}
        known = inspect.signature(source, eval_str=True, locals=unimported).parameters
        self._parsers = {
            option: _parser_for(name, known[name].annotation) for option, name in names.items()
        }
        docs = _parameter_docs(source)
        self.options = [self._make_option(o, known[n], docs.get(n, "")) for o, n in names.items()]

    def _make_option(
        self, option: str, parameter: inspect.Parameter, text: str
    ) -> inspect.Parameter:
        if hasattr(parameter.annotation, "__metadata__"):
            # The parameter is already annotated as a typer option, so use it as it is.
            return parameter.replace(kind=inspect.Parameter.KEYWORD_ONLY)
        flag, parser = "--" + option.replace("_", "-"), self._parsers[option]
        metavar = parser.metavar if parser else None
        return inspect.Parameter(
            option,
            inspect.Parameter.KEYWORD_ONLY,
            default=_default_text(parameter, parser),
            annotation=Annotated[
                str if parser else parameter.annotation,
                typer.Option(flag, metavar=metavar, help=text),
            ],
        )

    def flags(self, prefix: str = "") -> dict[str, str]:
        """Maps the name of each parameter, with a prefix, to its flag."""
        return {prefix + n: "--" + option.replace("_", "-") for option, n in self._names.items()}

    def build(self, given: dict[str, Any]) -> Any:
        """Removes this group's options from `given`, and parses their values.

        Returns an instance if the group was made from a class, or else the keyword arguments.
        """
        values = {}
        for option, name in self._names.items():
            value, parser = given.pop(option), self._parsers[option]
            if parser is None:
                values[name] = value
            elif value:
                values[name] = parser.parse("--" + option.replace("_", "-"), value)
        return self._source(**values) if inspect.isclass(self._source) else values


def options_from(source: Callable[..., Any], names: str = "", **others: str) -> OptionGroup:
    """Declares options for some parameters of a library function or class.

    Args:
        source: A function or a class. The command receives the function's arguments as a
            dictionary, or an instance of the class.
        names: The parameters whose options have the same name, separated by spaces.
        others: Options with a name of their own, such as ``loss="loss_probability"``.
    """
    return OptionGroup(source, {**{name: name for name in names.split()}, **others})


@dataclasses.dataclass(frozen=True)
class Heading:
    """An annotation that lists a CLI option under this heading in the help."""

    text: str


def _with_heading(heading: Heading, parameter: inspect.Parameter) -> inspect.Parameter:
    kind, *metadata = get_args(parameter.annotation)
    # Change a copy of the option, because several commands may share the same annotation.
    option = copy.copy(next(each for each in metadata if isinstance(each, OptionInfo)))
    option.rich_help_panel = heading.text
    return parameter.replace(annotation=Annotated[kind, option])


def refuse_options(context: typer.Context, target: str, *refused: str | Heading) -> None:
    """Raises a ValueError if the command line has any of the options in ``refused``.

    Args:
        context: The context of the running command.
        target: What the command works on, such as "a trace file".
        refused: The options that do not apply, as flags such as "--seed" or by their heading.
    """
    allowed, given = [], []
    for option in context.command.params:
        if option.param_type_name != "option":
            continue
        flag = option.opts[0]
        source = context.get_parameter_source(option.name or "")
        if flag not in refused and Heading(getattr(option, "rich_help_panel", "")) not in refused:
            allowed.append(flag)
        elif source is not None and source.name == "COMMANDLINE":
            given.append(flag)
    if given:
        takes = f"only {', '.join(allowed)}" if allowed else "no options"
        raise ValueError(f"{given[0]}: does not apply to {target}, which takes {takes}")


def command_line(context: typer.Context) -> str:
    """Returns the running command with its arguments, as the user can type it again."""
    words = [context.info_name]
    for parameter in context.command.params:
        source = context.get_parameter_source(name := parameter.name or "")
        if source is None or source.name != "COMMANDLINE":
            continue
        flag = parameter.opts[:1] if parameter.param_type_name == "option" else []
        for value in context.params[name] if parameter.multiple else [context.params[name]]:
            words += flag if value is True else [*flag, value]
    return " ".join([program_command("electionlab"), *(system.shell_word(str(w)) for w in words)])


def command(function: Callable[..., None]) -> Callable[..., None]:
    """Wraps a function as a typer command.

    Each parameter that is annotated with `options_from` is expanded into several options.
    """
    groups: dict[str, OptionGroup] = {}
    parameters = []
    # Use inspect.signature instead of typing.get_type_hints. In Python 3.10, get_type_hints wraps a
    # parameter whose default is None in Optional, which hides its Annotated metadata.
    for parameter in inspect.signature(function, eval_str=True).parameters.values():
        metadata = getattr(parameter.annotation, "__metadata__", ())
        group = next((each for each in metadata if isinstance(each, OptionGroup)), None)
        if group is not None:
            groups[parameter.name] = group
            options = group.options
        else:
            options = [parameter.replace(kind=inspect.Parameter.KEYWORD_ONLY)]
        heading = next((each for each in metadata if isinstance(each, Heading)), None)
        parameters += [_with_heading(heading, option) if heading else option for option in options]

    @functools.wraps(function)
    def wrapper(**given: Any) -> None:
        grouped = {name: group.build(given) for name, group in groups.items()}
        function(**given, **grouped)

    wrapper.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    wrapper.__annotations__ = {each.name: each.annotation for each in parameters}
    return reports_errors(wrapper)
