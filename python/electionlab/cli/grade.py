"""The command that judges runs handed in: grade."""

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab.classroom.goals import GOALS
from electionlab.classroom.grading import Grade, Task, tasks
from electionlab.classroom.submissions import Grades, grades_frame
from electionlab.classroom.submissions import grade as judge
from electionlab.cli.options import AsJson, CsvFile
from electionlab.cli.output import check_targets, print_json, write_table


def grade(
    paths: Annotated[
        list[Path] | None,
        typer.Argument(metavar="TRACE", help="Trace files, or folders that contain them."),
    ] = None,
    task: Annotated[
        str,
        typer.Option(
            "--task",
            "-t",
            metavar="NAME|FILE.json",
            help=f"A task file, or one of {', '.join(tasks)}.",
        ),
    ] = "",
    seeds: Annotated[
        Path | None,
        typer.Option(
            "--seeds",
            metavar="CLASS.csv",
            help="A file with a student's name and seed on each line. Each run must use its "
            "student's seed.",
        ),
    ] = None,
    as_json: AsJson = False,
    csv: CsvFile = None,
    quiet: Annotated[bool, typer.Option("--quiet", "-q", help="Print only the table.")] = False,
) -> None:
    """Grade the runs that students hand in.

    Replays each trace and checks whether it solves the task. A trace that was written or edited by
    hand is rejected, and runs that begin the same way are flagged. Without arguments, lists the
    built-in tasks and the goals that your own tasks can use.

    \b
    Examples:
      electionlab grade
      electionlab grade ann.jsonl --task two_leaders
      electionlab grade handed_in/ --task my_task.json --csv grades.csv
      electionlab grade handed_in/ --task failover --seeds class.csv
    """  # noqa: D301
    if not paths and not task:
        _list_tasks(as_json)
        return
    if not task:
        raise ValueError(f"--task: must be one of {', '.join(tasks)}, or a JSON file")
    if not paths:
        raise ValueError("TRACE: must be at least one trace or folder")
    check_targets(csv=csv)
    chosen = Task.load(task) if task.endswith(".json") else tasks[task]
    grades = judge(paths, chosen, seeds=seeds)
    write_table(csv, lambda: grades_frame(grades))
    if as_json:
        print_json(
            {
                "task": dataclasses.asdict(chosen),
                "grades": [_fields(one) for one in grades],
                "left_out": grades.left_out,
                "nothing_from": grades.nothing_from,
            }
        )
    else:
        _print(chosen, grades, quiet)
    raise typer.Exit(0 if all(one.passed for one in grades) else 1)


def _fields(one: Grade) -> dict[str, Any]:
    return {
        "who": one.who,
        "passed": one.passed,
        "points": one.points,
        "criteria": [criterion._asdict() for criterion in one.criteria],
        "same_as": list(one.same_as),
        "hint": one.hint,
        "run": one.run,
    }


def _print(task: Task, grades: Grades, quiet: bool) -> None:
    typer.echo(f"{task.name}: {task.title}\n")
    if not quiet:
        for one in grades:
            typer.echo(f"{one}\n")
    wide = max(len(one.who) for one in grades)
    for one in grades:
        missing = ", ".join(c.name for c in one.criteria if not c.met)
        note = f"  missing: {missing}" if missing else ""
        note += f"  hint: {one.hint}" if one.hint and quiet else ""
        verdict = "passed" if one.passed else "not passed"
        typer.echo(f"{one.who:<{wide}}  {verdict:<10}  {one.points:4.0%}{note}")
    passed = sum(one.passed for one in grades)
    typer.echo(f"{passed} of {len(grades)} passed")
    for name in grades.left_out:
        typer.echo(f"left out: {name}")
    for name in grades.nothing_from:
        typer.echo(f"handed in nothing: {name}")


def _list_tasks(as_json: bool) -> None:
    if as_json:
        print_json(
            {
                "tasks": [dataclasses.asdict(one) for one in tasks.values()],
                "goals": {
                    name: {"text": goal.text, "bounds": list(goal.bounds)}
                    for name, goal in GOALS.items()
                },
            }
        )
        return
    typer.echo("Tasks")
    for one in tasks.values():
        typer.echo(f"  {one.name:<16}{one.title}")
    typer.echo("Goals that your own tasks can use")
    for name, goal in GOALS.items():
        bounds = f" ({', '.join(goal.bounds)})" if goal.bounds else ""
        typer.echo(f"  {name:<22}{goal.text}{bounds}")
