"""The commands that show something prepared: case, museum, demo."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab import museum as halls
from electionlab.classroom.case_studies import Case, cases
from electionlab.classroom.stories import STORIES, story_named, write_stories
from electionlab.cli.options import AsJson, PlotFile, SaveFile, Seed, Threads, taken
from electionlab.cli.output import check_targets, print_json, save_picture, write_file

Name = Annotated[
    str | None, typer.Argument(metavar="NAME", help="The one to show. Omit it to list them all.")
]


def _refuse_without_name(what: str, **files: Any) -> None:
    for option, file in files.items():
        if file is not None:
            raise ValueError(f"--{option} {str(file)!r}: needs the name of {what}")


def _fields(one: Any, names: str) -> dict[str, Any]:
    return {name: getattr(one, name) for name in names.split()}


def case(
    how: Annotated[dict[str, Any], taken(Case.run, "runs")],
    name: Name = None,
    seed: Seed = 1,
    as_json: AsJson = False,
    plot: PlotFile = None,
) -> None:
    """Run a use case or a known hard case, with and without its fix.

    \b
    Examples:
      electionlab case
      electionlab case database
      electionlab case chained --seed 3 --plot chained.png
    """  # noqa: D301
    if name is None:
        _refuse_without_name("a case", plot=plot)
        if as_json:
            fields = "name kind title question story source"
            print_json([_fields(one, fields) for one in cases.values()])
            return
        wide = max(len(name) for name in cases)
        for kind, title in (("use", "Use cases"), ("hard", "Hard cases")):
            typer.echo(title)
            for one in cases.values():
                if one.kind == kind:
                    typer.echo(f"  {one.name:<{wide}}  {one.title}")
        return
    chosen = cases[name]
    check_targets(plot=plot)
    result = chosen.run(seed=seed, **how)
    if plot is not None:
        save_picture(lambda: result.plot()[0], plot)
    if as_json:
        print_json({"case": name, "seed": seed, **how, "facts": result.facts})
    else:
        typer.echo(str(result))


_EXHIBIT = "name group title story sources flag invariant length hides"


def museum(
    name: Name = None, as_json: AsJson = False, plot: PlotFile = None, save: SaveFile = None
) -> None:
    """Show a documented election bug and its shortest failing run.

    \b
    Examples:
      electionlab museum
      electionlab museum double-vote
      electionlab museum double-vote --plot double_vote.png --save double_vote.jsonl
    """  # noqa: D301
    if name is None:
        _refuse_without_name("an exhibit", plot=plot, save=save)
        every = halls.EXHIBITS.values()
        if as_json:
            print_json([_fields(one, _EXHIBIT) for one in every])
            return
        table = [("exhibit", "breaks", "steps", "source")]
        for one in every:
            steps = one.length if isinstance(one.length, int) else sum(one.length)
            table.append((one.name, one.invariant, str(steps), one.sources[0]))
        wide = [max(len(row[column]) for row in table) for column in range(3)]
        for title, breaks, length, source in table:
            typer.echo(f"{title:<{wide[0]}}  {breaks:<{wide[1]}}  {length:>{wide[2]}}  {source}")
        return
    exhibit = halls.EXHIBITS[name]
    check_targets(plot=plot, save=save)
    shown = exhibit.run()
    if plot is not None:
        save_picture(lambda: shown.plot()[0], plot)
    if save is not None:
        write_file("save", save, shown.save)
    if as_json:
        print_json(_fields(exhibit, _EXHIBIT) | {"run": shown.run.steps})
    else:
        typer.echo(str(shown))


def story(
    name: Name = None,
    out: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE.html",
            help="Write a web page that plays the story (all stories if NAME is omitted).",
        ),
    ] = None,
) -> None:
    """Explain an election step by step, as text or as a web page.

    \b
    Examples:
      electionlab story
      electionlab story bully
      electionlab story --out stories.html
    """  # noqa: D301
    chosen = list(STORIES) if name is None else [name]
    check_targets(out=out)
    if out is not None:
        write_file("out", out, lambda path: write_stories(path, chosen))
        return
    if name is None:
        wide = max(len(name) for name in STORIES)
        for each, tell in STORIES.items():
            typer.echo(f"{each:<{wide}}  {(tell.__doc__ or '').splitlines()[0]}")
        return
    typer.echo(str(story_named(name)))


def demo(
    out: Annotated[Path, typer.Option(metavar="DIR", help="Folder for pictures.")] = Path("out"),
    seed: Seed = 7,
    trials: Annotated[int, typer.Option(help="Trials per curve of Figure 16.")] = 1000,
    threads: Threads = 0,
) -> None:
    """Take a tour of elections, failovers and textbook examples.

    Also reproduces Figure 16 of the Raft paper and writes pictures of the results.

    \b
    Example:
      electionlab demo --out out/
    """  # noqa: D301
    os.environ.setdefault("MPLBACKEND", "Agg")
    from electionlab.cli.demo import run_demo

    raise typer.Exit(0 if run_demo(out, seed=seed, trials=trials, threads=threads) else 1)
