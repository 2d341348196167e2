"""Writes the notebooks of the course as files that a teacher can hand out one by one."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path

from electionlab import _core
from electionlab._util.call_errors import explained
from electionlab._util.validation import path_of

#: The build installs the notebooks beside the engine; see cpp/cmake/install_notebooks.cmake.
_INSTALLED_NOTEBOOKS = Path(_core.__file__).parent / "lib" / "notebooks"
_CLONE_ROOT = Path(__file__).resolve().parent.parent.parent.parent
#: A Markdown link to a file of the repository, as its text and its path.
_RELATIVE_LINK = re.compile(r"\[([^\[\]]+)\]\((?!\w+:|#)([^)#]+)[^)]*\)")


def notebooks() -> list[Path]:
    """Returns the course's notebooks, in the order of their numbers.

    Raises:
        FileNotFoundError: This installation has no notebooks.
    """
    # An editable installation has both folders, and only the clone's follows the edits.
    folder = (
        _CLONE_ROOT / "notebooks"
        if (_CLONE_ROOT / "cpp/electionlab").is_dir()
        else _INSTALLED_NOTEBOOKS
    )
    found = sorted(folder.glob("*.ipynb"))
    if not found:
        raise FileNotFoundError(f"the notebooks are missing from {folder}; reinstall electionlab")
    return found


def student_copy(notebook: Path) -> str:
    """Returns the text of a notebook that needs no file beside it and gives no result away.

    Links to other files become plain references. Of the outputs, only the still pictures of the
    widgets remain.
    """
    content = json.loads(notebook.read_text(encoding="utf-8"))
    for cell in content["cells"]:
        if cell["cell_type"] == "markdown":
            text = _RELATIVE_LINK.sub(_link_as_text, "".join(cell["source"]))
            cell["source"] = text.splitlines(keepends=True)
            continue
        cell["execution_count"] = None
        if "widget" not in cell["metadata"].get("tags", []):
            cell["outputs"] = []
    return json.dumps(content, indent=1, sort_keys=True, ensure_ascii=False) + "\n"


def _link_as_text(link: re.Match[str]) -> str:
    text, path = link.groups()
    if path.endswith(".ipynb"):
        return text  # it names the notebook's number
    return f"{text} (`{path.removeprefix('../')}`)"


@explained
def write_course(folder: str | os.PathLike[str]) -> dict[Path, bool]:
    """Writes all notebooks of the course into a folder, as ``electionlab course DIR`` does.

    Each file works alone, so you can hand out any one of them. It has no saved results, so that a
    student predicts before she sees. No existing file is changed.

    Args:
        folder: It is created if it does not exist.

    Returns:
        For the path of each notebook, whether the file now holds the course's version. False means
        that a different file was there, such as a student's work, and was kept.

    Raises:
        OSError: The folder or a file cannot be written.

    Example:
        ``el.classroom.write_course("course")``, and then ``jupyter lab course`` in a terminal.
    """
    out = path_of("folder", folder)
    out.mkdir(parents=True, exist_ok=True)
    fresh = {}
    for notebook in notebooks():
        path, data = out / notebook.name, student_copy(notebook).encode()
        try:
            with path.open("xb") as file:
                file.write(data)
        except FileExistsError:
            fresh[path] = path.read_bytes() == data
        else:
            fresh[path] = True
    return fresh
