"""The command `show`, which presents a narrated election, a case study or a documented bug."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Any, NamedTuple

import typer

from electionlab._util.text import aligned
from electionlab._util.validation import no_such
from electionlab.classroom.case_studies import Case, cases
from electionlab.classroom.stories import STORIES, story_named, write_stories
from electionlab.cli.options import AsJson, PlotFile, SaveFile, Seed, options_from, refuse_options
from electionlab.cli.output import check_output_files, print_json, save_plot, write_file
from electionlab.museum import EXHIBITS

_CASE_FIELDS = "name kind title question story source"
_EXHIBIT_FIELDS = "name group title story sources flag invariant length hides"


def show(
    context: typer.Context,
    name: Annotated[
        str | None,
        typer.Argument(
            metavar="[NAME]",
            help="A story, a case or an exhibit. Omit it to list the stories and the cases, or "
            "write stories, cases or museum to list one kind.",
        ),
    ] = None,
    *,
    as_json: AsJson = False,
    plot: PlotFile = None,
    save: SaveFile = None,
    html: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Write a web page that plays a story, or all stories."),
    ] = None,
    seed: Seed = 1,
    settings: Annotated[dict[str, Any], options_from(Case.run, "runs")],
) -> None:
    """Show a story, a case study, or a documented bug from the museum.

    A story explains one election step by step, as text or as a web page (--html). A case runs a use
    case or a known hard case with and without its fix (--seed, --runs, --plot, --json). An exhibit
    shows a documented bug and its shortest failing run (--plot, --save, --json).

    \b
    Examples:
      electionlab show
      electionlab show museum
      electionlab show bully
      electionlab show stories --html stories.html
      electionlab show handover --seed 3 --plot handover.png
      electionlab show double-vote --plot double_vote.png --save double_vote.jsonl
    """  # noqa: D301
    if name in STORIES or (name == "stories" and html is not None):
        refuse_options(context, "a story", "--json", "--plot", "--save", "--seed", "--runs")
        _show_story(name, html)
    elif name is None or name in LISTS:
        refuse_options(context, "a list", "--plot", "--save", "--html", "--seed", "--runs")
        _show_lists(name, as_json)
    elif name in cases:
        refuse_options(context, "a case", "--save", "--html")
        _show_case(name, {"seed": seed, **settings}, as_json, plot)
    elif name in EXHIBITS:
        refuse_options(context, "an exhibit", "--html", "--seed", "--runs")
        _show_exhibit(name, as_json, plot, save)
    else:
        raise no_such("NAME", name, [*LISTS, *STORIES, *cases, *EXHIBITS])


def _json_fields(item: Any, names: str) -> dict[str, Any]:
    return {name: getattr(item, name) for name in names.split()}


def _show_story(name: str, html: Path | None) -> None:
    check_output_files(html=html)
    if html is None:
        typer.echo(str(story_named(name)))
    else:
        names = [name] if name in STORIES else list(STORIES)
        write_file("html", html, lambda path: write_stories(path, names))


def _show_case(name: str, settings: dict[str, Any], as_json: bool, plot: Path | None) -> None:
    check_output_files(plot=plot)
    result = cases[name].run(**settings)
    if plot is not None:
        save_plot(result.plot, plot)
    if as_json:
        print_json({"case": name, **settings, "facts": result.facts})
    else:
        typer.echo(str(result))


def _show_exhibit(name: str, as_json: bool, plot: Path | None, save: Path | None) -> None:
    check_output_files(plot=plot, save=save)
    result = EXHIBITS[name].run()
    if plot is not None:
        save_plot(result.plot, plot)
    if save is not None:
        write_file("save", save, result.save)
    if as_json:
        print_json(_json_fields(EXHIBITS[name], _EXHIBIT_FIELDS) | {"run": result.run.steps})
    else:
        typer.echo(str(result))


# --- the lists ------------------------------------------------------------------------------------


def _story_records() -> list[dict[str, Any]]:
    return [
        {"name": name, "title": (story.__doc__ or "").splitlines()[0]}
        for name, story in STORIES.items()
    ]


def _print_stories() -> None:
    typer.echo("Stories")
    width = max(map(len, STORIES))
    for story in _story_records():
        typer.echo(f"  {story['name']:<{width}}  {story['title']}")


def _print_cases() -> None:
    width = max(map(len, cases))
    for kind, title in (("use", "Use cases"), ("hard", "Hard cases")):
        typer.echo(title)
        for case in cases.values():
            if case.kind == kind:
                typer.echo(f"  {case.name:<{width}}  {case.title}")


def _print_exhibits() -> None:
    table = [("Exhibits of the museum", "breaks", "steps", "source")]
    for exhibit in EXHIBITS.values():
        steps = exhibit.length if isinstance(exhibit.length, int) else sum(exhibit.length)
        table.append((f"  {exhibit.name}", exhibit.invariant, str(steps), exhibit.sources[0]))
    typer.echo(aligned(table))


class _List(NamedTuple):
    print_text: Callable[[], None]
    records: Callable[[], list[dict[str, Any]]]


#: The lists that `electionlab show NAME` can print, by name. The command also accepts the name of a
#: story, a case study or a documented bug. A test checks that no two names clash.
LISTS = {
    "stories": _List(_print_stories, _story_records),
    "cases": _List(
        _print_cases, lambda: [_json_fields(case, _CASE_FIELDS) for case in cases.values()]
    ),
    "museum": _List(
        _print_exhibits, lambda: [_json_fields(each, _EXHIBIT_FIELDS) for each in EXHIBITS.values()]
    ),
}


def _show_lists(name: str | None, as_json: bool) -> None:
    if name is None and as_json:
        print_json({key: each.records() for key, each in LISTS.items()})
    elif name is None:
        _print_stories()
        _print_cases()
        typer.echo(f"\n`electionlab show museum` lists {len(EXHIBITS)} documented bugs.")
    elif as_json:
        print_json(LISTS[name].records())
    else:
        LISTS[name].print_text()
