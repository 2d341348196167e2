"""Writes the course kit, a folder with all that a teacher and a class need offline."""

from __future__ import annotations

import json
import os
import re
import tempfile
from pathlib import Path

from electionlab._util.call_errors import explained
from electionlab._util.validation import path_of
from electionlab.classroom.pages import ADDRESSES, notebooks, outside_reference, write_pages

#: A Markdown link that leaves the folder of the notebooks, as its text and its path.
_OUTSIDE_LINK = re.compile(r"\[([^\[\]]+)\]\((\.\./[^)#\s]+)[^)]*\)")


def student_copy(notebook: Path) -> str:
    """Returns the text of a notebook that links to no file but notebooks, and gives no result away.

    Other links become plain references, because Jupyter opens nothing above its folder. Of the
    outputs, only the still pictures of the widgets remain.
    """
    content = json.loads(notebook.read_text(encoding="utf-8"))
    for cell in content["cells"]:
        if cell["cell_type"] == "markdown":
            text = _OUTSIDE_LINK.sub(_link_as_text, "".join(cell["source"]))
            cell["source"] = text.splitlines(keepends=True)
            continue
        cell["execution_count"] = None
        if "widget" not in cell["metadata"].get("tags", []):
            cell["outputs"] = []
    return json.dumps(content, indent=1, sort_keys=True, ensure_ascii=False) + "\n"


def _link_as_text(link: re.Match[str]) -> str:
    text, source = link[1], link[2].removeprefix("../docs/")
    folder, _, page = ADDRESSES.get(source, "").partition("#")[0].partition("/")
    if folder == "students":
        return f"{text} (`{page}` among the course's pages)"
    return text + outside_reference(source)


def write_kit(folder: Path, home: str | None = None) -> None:
    """Writes the pages as `write_pages` does, and the notebooks. It replaces existing files."""
    copies = folder / "students/notebooks"
    copies.mkdir(parents=True, exist_ok=True)
    for notebook in notebooks():
        (copies / notebook.name).write_bytes(student_copy(notebook).encode())
    write_pages(folder, home)


@explained
def write_course(folder: str | os.PathLike[str]) -> dict[Path, bool]:
    """Writes the whole course into a folder, as ``electionlab course DIR`` does.

    Open ``index.html`` there. All pages work offline. The subfolder ``students`` is meant to be
    handed out. It has the handout, the stories, the articles, the playground, the homework page and
    the notebooks, and no link leads out of it. The lesson plan with the handout's answers, and the
    solutions of the exercises, lie beside it. No existing file is changed.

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
