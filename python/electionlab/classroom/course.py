"""Writes the course kit, a folder with all that a teacher and a class need offline."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from electionlab._util.call_errors import explained
from electionlab._util.validation import path_of
from electionlab.classroom.pages import write_kit


@explained
def write_course(folder: str | os.PathLike[str]) -> dict[Path, bool]:
    """Writes the whole course into a folder, as ``electionlab course DIR`` does.

    Open ``index.html`` there. All pages work offline. The subfolder ``students`` is meant to be
    handed out. It has the handout, the stories, the articles, the playground, the homework page and
    the notebooks, both as files and as pages, and no link leads out of it. The lesson plan with the
    handout's answers, and the solutions of the exercises, are outside that subfolder. No existing
    file is changed.

    Args:
        folder: It is created if it does not exist.

    Returns:
        For the path of each file, whether it now holds the course's version. False means that a
        different file was there and was kept, such as a student's work or the page of an older
        electionlab.

    Raises:
        OSError: The folder or a file cannot be written.

    Example:
        ``el.classroom.write_course("course")``, and then open ``course/index.html`` in a browser.
    """
    out = path_of("folder", folder)
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as name:
        write_kit(Path(name))
        files = sorted(path for path in Path(name).rglob("*") if path.is_file())
        contents = {out / path.relative_to(name): path.read_bytes() for path in files}
    return {path: _create(path, data) for path, data in contents.items()}


def _create(path: Path, data: bytes) -> bool:
    """Writes a file unless it exists, and returns whether it now holds the data."""
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        file = path.open("xb")
    except FileExistsError:
        return path.read_bytes() == data
    try:
        with file:
            file.write(data)
    except BaseException:
        path.unlink()  # or the next call would keep half a file as somebody's work
        raise
    return True
