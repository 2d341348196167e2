"""Turns library parameters into command options, with the library's defaults and help texts.

A parameter of a command stands for several options if its annotation says so:

    faults: Annotated[Budget, taken(Budget, "crashes losses")]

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
from typing import Annotated, Any, get_args

import typer
from typer.models import OptionInfo

from electionlab.cli.arguments import byte_count, count, delay_like, distribution, duration_ms
from electionlab.cli.output import reports_errors
from electionlab.protocols.catalog import PROTOCOLS

# --- options that several commands have -----------------------------------------------------------

ProtocolName = Annotated[
    str, typer.Argument(metavar="PROTOCOL", help=f"One of {', '.join(PROTOCOLS)}.")
]
Nodes = Annotated[int, typer.Option("--nodes", "-n", help="Number of nodes.")]
NodeOptions = Annotated[
    list[str] | None,
    typer.Option(
        "--option",
        "-o",
        metavar="[NODE.]NAME=VALUE",
        help="Set a protocol option for all nodes or for one; see `electionlab list`.",
    ),
]
ProtocolOptions = Annotated[
    list[str] | None,
    typer.Option(
        "--option",
        "-o",
        metavar="NAME=VALUE",
        help="Set a protocol option; see `electionlab list`.",
    ),
]
Seed = Annotated[int, typer.Option(help="Random seed. The same seed gives the same result.")]
Threads = Annotated[int, typer.Option(help="Number of threads; 0 uses all cores.")]
AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON document instead of text.")]
Quiet = Annotated[bool, typer.Option("--quiet", "-q", help="Hide the progress bar.")]
PlotFile = Annotated[
    Path | None, typer.Option("--plot", metavar="FILE", help="Save a picture (.png, .svg or .pdf).")
]
SaveFile = Annotated[
    Path | None, typer.Option("--save", metavar="FILE", help="Save the run as a trace file.")
]
CsvFile = Annotated[
    Path | None, typer.Option("--csv", metavar="FILE", help="Save the results as a CSV table.")
]

# --- options that are parameters of the library ---------------------------------------------------


@dataclasses.dataclass(frozen=True)
class _Read:
    """How an option's text becomes a parameter's value."""

    metavar: str
    read: Callable[[str, str], Any]


_TIME, _SPAN = _Read("TIME", duration_ms), _Read("TIME[:TIME]", delay_like)
_DELAY = _Read("TIME[:TIME]", distribution)
_BYTES, _COUNT = _Read("BYTES", byte_count), _Read("COUNT", count)


def _reading(name: str, annotation: Any) -> _Read | None:
    """How it is read; None: as the command line reads its type."""
    if "Delay" in str(annotation):
        return _DELAY
    if name.endswith("_ms"):
        return _SPAN if "tuple" in str(annotation) else _TIME
    if name.endswith("_bytes"):
        return _BYTES
    return _COUNT if annotation == int | str else None


def _time(value: float) -> str:
    return f"{value / 1000:g}s" if value >= 1000 else f"{value:g}ms"


def _default(parameter: inspect.Parameter, reading: _Read | None) -> Any:
    value = parameter.default
    if reading is None:
        return value
    if reading in (_TIME, _SPAN, _DELAY) and value is not None:
        return ":".join(map(_time, value if isinstance(value, tuple) else (value,)))
    return "" if value is None else str(value)


def _helps(source: Callable[..., Any]) -> dict[str, str]:
    """What the documentation says of each parameter."""
    found: dict[str, str] = {}
    for one in reversed(getattr(source, "__mro__", [source])):
        entries = re.findall(
            r"^ +(\w+): (.*(?:\n {8,}.*)*)", inspect.cleandoc(one.__doc__ or ""), re.M
        )
        found.update(entries)
    return {
        name: re.sub(r"\s+", " ", text.replace("`", "")).replace("None:", "if omitted:")
        for name, text in found.items()
    }


class Taken:
    """Parameters of a function, or fields of a class, as options; made by `taken`."""

    def __init__(self, source: Callable[..., Any], names: dict[str, str]) -> None:
        self._source = source
        self._names = names
        known = inspect.signature(source, eval_str=True).parameters
        self._readings = {
            option: _reading(name, known[name].annotation) for option, name in names.items()
        }
        helps = _helps(source)
        self.options = [self._option(o, known[n], helps.get(n, "")) for o, n in names.items()]

    def _option(self, option: str, parameter: inspect.Parameter, text: str) -> inspect.Parameter:
        if hasattr(parameter.annotation, "__metadata__"):  # it is an option already
            return parameter.replace(kind=inspect.Parameter.KEYWORD_ONLY)
        flag, reading = "--" + option.replace("_", "-"), self._readings[option]
        metavar = reading.metavar if reading else None
        return inspect.Parameter(
            option,
            inspect.Parameter.KEYWORD_ONLY,
            default=_default(parameter, reading),
            annotation=Annotated[
                str if reading else parameter.annotation,
                typer.Option(flag, metavar=metavar, help=text),
            ],
        )

    def made(self, given: dict[str, Any]) -> Any:
        """The object of a class, or the arguments of a function; takes its options out."""
        values = {}
        for option, name in self._names.items():
            value, reading = given.pop(option), self._readings[option]
            if reading is None:
                values[name] = value
            elif value:
                values[name] = reading.read("--" + option.replace("_", "-"), value)
        return self._source(**values) if inspect.isclass(self._source) else values


def taken(source: Callable[..., Any], names: str = "", **others: str) -> Taken:
    """Options for some parameters.

    Args:
        source: A function, whose arguments a command gets as a dictionary; or a class, of which it
            gets an object.
        names: Of parameters, which are those of the options.
        others: Parameters whose options have other names: ``loss="loss_probability"``.
    """
    return Taken(source, {**{name: name for name in names.split()}, **others})


@dataclasses.dataclass(frozen=True)
class Heading:
    """The title of the help section that lists an option."""

    text: str


def _under(heading: Heading, parameter: inspect.Parameter) -> inspect.Parameter:
    kind, *metadata = get_args(parameter.annotation)
    # Several commands share one annotation, so change a copy.
    option = copy.copy(next(each for each in metadata if isinstance(each, OptionInfo)))
    option.rich_help_panel = heading.text
    return parameter.replace(annotation=Annotated[kind, option])


def refuse_options(context: typer.Context, target: str, *refused: str | Heading) -> None:
    """Raises a ValueError if the user gave an option that does not apply to the target.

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


def command(function: Callable[..., None]) -> Callable[..., None]:
    """Wraps a function for typer, expanding each `taken` parameter into its options."""
    groups: dict[str, Taken] = {}
    parameters = []
    # Not get_type_hints: in Python 3.10 it hides Annotated inside Optional if the default is None.
    for parameter in inspect.signature(function, eval_str=True).parameters.values():
        more = getattr(parameter.annotation, "__metadata__", ())
        group = next((each for each in more if isinstance(each, Taken)), None)
        if group is not None:
            groups[parameter.name] = group
            options = group.options
        else:
            options = [parameter.replace(kind=inspect.Parameter.KEYWORD_ONLY)]
        heading = next((each for each in more if isinstance(each, Heading)), None)
        parameters += [_under(heading, option) if heading else option for option in options]

    @functools.wraps(function)
    def called(**given: Any) -> None:
        together = {name: group.made(given) for name, group in groups.items()}
        function(**given, **together)

    called.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    called.__annotations__ = {each.name: each.annotation for each in parameters}
    return reports_errors(called)
