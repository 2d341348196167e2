"""The command `grade`, which grades the traces that students submit."""

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab._util.untrusted import shown
from electionlab.classroom.grading import GOALS, Grade, Task, tasks
from electionlab.classroom.submissions import (
    Grades,
    grades_frame,
    read_seeds,
    with_missing_students,
)
from electionlab.classroom.submissions import grade as grade_submissions
from electionlab.cli.options import AsJson, CsvFile
from electionlab.cli.output import check_output_files, echo, print_json, write_file, write_table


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
    page: Annotated[
        Path | None,
        typer.Option(
            "--page",
            metavar="FILE.html",
            help="Instead of grading, write a page in which students solve the task. With --seeds, "
            "print each student's link.",
        ),
    ] = None,
    as_json: AsJson = False,
    csv: CsvFile = None,
    quiet: Annotated[bool, typer.Option("--quiet", "-q", help="Print only the summary.")] = False,
) -> None:
    """Grade the runs that students submit.

    Replays each trace and checks whether it solves the task. A trace that was written or edited by
    hand is rejected, and runs that begin the same way are flagged. Without arguments, lists the
    built-in tasks and the goals that your own tasks can use.

    \b
    Examples:
      electionlab grade
      electionlab grade ann.jsonl --task two_leaders
      electionlab grade submissions/ --task my_task.json --csv grades.csv
      electionlab grade submissions/ --task failover --seeds class.csv
      electionlab grade --task failover --seeds class.csv --page homework.html
    """  # noqa: D301
    if not paths and not task and page is None:
        _list_tasks(as_json)
        return
    if not task:
        raise ValueError(f"--task: must be one of {', '.join(tasks)}, or a JSON file")
    if not paths and page is None:
        raise ValueError("TRACE: must be at least one trace or folder")
    check_output_files(csv=csv, page=page)
    chosen = Task.load(task) if task.endswith(".json") else tasks[task]
    if page is not None:
        if paths or csv:
            raise ValueError("--page: grades nothing, so TRACE and --csv must be left out")
        _write_page(page, chosen, seeds, as_json)
        return
    grades = grade_submissions(paths or [], chosen, seeds=seeds)
    write_table(csv, lambda: grades_frame(grades))
    if as_json:
        print_json(
            {
                "task": dataclasses.asdict(chosen),
                "grades": [_json_fields(item) for item in with_missing_students(grades)],
                "left_out": grades.left_out,
                "nothing_from": grades.nothing_from,
            }
        )
    else:
        _print_grades(chosen, grades, quiet)
    raise typer.Exit(0 if all(item.passed for item in grades) else 1)


def _write_page(page: Path, task: Task, seeds: Path | None, as_json: bool) -> None:
    from electionlab.classroom.homework import write_homework

    students = None if seeds is None else read_seeds(seeds)
    links: dict[str, str] = {}
    write_file("page", page, lambda path: links.update(write_homework(path, task, seeds=students)))
    if as_json:
        print_json({"links": links})
        return
    for name, link in links.items():
        echo(f"{shown(name)}\t{link}")


def _json_fields(item: Grade) -> dict[str, Any]:
    return {
        "who": item.who,
        "passed": item.passed,
        "points": item.points,
        "criteria": [criterion._asdict() for criterion in item.criteria],
        "same_as": list(item.same_as),
        "hint": item.hint,
        "run": item.run,
        "file": item.file,
    }


def _print_grades(task: Task, grades: Grades, quiet: bool) -> None:
    echo(f"{task.name}: {task.title}\n")
    if not quiet:
        for item in grades:
            echo(f"{item}\n")
    rows = with_missing_students(grades)
    unknown = [item for item in grades if item.criteria[0].name == "name"]
    width = max(len(item.who) for item in rows)
    for item in rows:
        missing = ", ".join(c.name for c in item.criteria if not c.met)
        note = f"  missing: {missing}" if missing else ""
        note += f"  hint: {item.hint}" if item.hint and quiet else ""
        verdict = f"{'passed' if item.passed else 'not passed':<10}  {item.points:4.0%}"
        echo(f"{item.who:<{width}}  {'not graded' if item in unknown else verdict:<16}{note}")
    students = {item.who for item in rows if item not in unknown}
    echo(f"{len({item.who for item in rows if item.passed})} of {len(students)} passed")
    for name in grades.left_out:
        echo(f"left out: {name}")
    for item in unknown:
        echo(f"not graded, because of its name: {item.file}: {item.criteria[0].said}")
    for name in grades.nothing_from:
        echo(f"no trace from: {name}")


def _list_tasks(as_json: bool) -> None:
    if as_json:
        print_json(
            {
                "tasks": [dataclasses.asdict(item) for item in tasks.values()],
                "goals": GOALS,
            }
        )
        return
    echo("Tasks")
    for item in tasks.values():
        echo(f"  {item.name:<16}{item.title}")
    echo("Goals that your own tasks can use")
    for name, goal in GOALS.items():
        bounds = f" ({', '.join(goal['bounds'])})" if goal["bounds"] else ""
        echo(f"  {name:<22}{goal['text']}{bounds}")
