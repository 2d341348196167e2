"""The command `course`, which writes the course kit into a folder."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from electionlab._util import system
from electionlab.classroom.course import write_course
from electionlab.cli.shell import jupyter_commands


def course(
    folder: Annotated[
        Path, typer.Argument(metavar="DIR", help="The folder. It is created if it does not exist.")
    ],
) -> None:
    """Write a lesson, live pages and notebooks for a class.

    Open DIR/index.html in a browser. All pages work offline. Hand out DIR/students, which has the
    handout, the stories, the articles, the playground, the homework and the notebooks. The lesson
    plan and the solutions are outside that folder.

    An existing file is never changed. To get a fresh copy of one, rename it and run this command
    again. After an update of electionlab, use a new folder.

    \b
    Examples:
      electionlab course my-course
    """  # noqa: D301
    fresh = write_course(folder)
    for path in fresh:
        if not fresh[path]:
            typer.echo(f"kept your {path}, which differs; rename it to get a fresh copy")
    students = folder / "students"
    typer.echo(f"The course is ready, with {len(fresh)} files.")
    typer.echo(f"Open in a browser:  {folder / 'index.html'}")
    typer.echo(f"Hand out:           {students} (the solutions are outside that folder)")
    notebooks = system.shell_word(str(students / "notebooks"))
    typer.echo("Run the notebooks:  " + f"\n{'':20}".join(jupyter_commands(notebooks)))
