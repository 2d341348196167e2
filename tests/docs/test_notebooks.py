"""The notebooks: each reproduces its committed outputs, and all share one structure."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import nbformat
import pytest
from nbclient.exceptions import CellExecutionError

from electionlab.classroom.pages import student_copy

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "dev/generate"))
import notebooks  # noqa: E402

PATHS = notebooks.found()
TOUR = "00_tour_in_ten_minutes.ipynb"

each_notebook = pytest.mark.parametrize("path", PATHS, ids=lambda p: p.stem)


@each_notebook
def test_a_students_copy_alone_in_a_folder_reproduces_the_committed_outputs(
    path: Path,
) -> None:
    done = notebooks.execute(nbformat.reads(student_copy(path), 4))
    committed = notebooks.read(path)
    assert notebooks.differences(committed, done) == []
    # Writing the notebook again would keep its tags and its still pictures.
    for old, new in zip(committed.cells, done.cells, strict=True):
        assert new.metadata.get("tags", []) == old.metadata.get("tags", [])
        stills = [list(filter(notebooks.is_still, c.get("outputs", []))) for c in (old, new)]
        assert stills[0] == stills[1]


@each_notebook
def test_notebook_has_the_standard_sections(path: Path) -> None:
    cells = [c.source for c in notebooks.read(path).cells if c.cell_type == "markdown"]
    text = "\n\n".join(cells)
    assert text.startswith(f"# {int(path.name[:2])} · ")
    sections = re.findall(r"^## (.*)", text, re.M)
    if path.name != TOUR:
        assert sections[-1] == "Sources"


@each_notebook
def test_answers_are_folded_and_no_prediction_goes_unmarked(path: Path) -> None:
    for cell in notebooks.read(path).cells:
        assert not cell.source.startswith("prediction = ")
        if notebooks.has_tag(cell, "answer"):
            (output,) = cell.outputs
            assert output.data["text/html"].startswith("<details>")


def test_the_tour_installs_the_package_as_the_guide_does() -> None:
    path = notebooks.FOLDER / TOUR
    guide = (ROOT / "docs/guides/installation.md").read_text(encoding="utf-8").splitlines()
    commands = re.findall(r"pip (?:download|install) [^`\n]+", notebooks.read(path).cells[0].source)
    assert commands
    assert [command for command in commands if command not in guide] == []


@each_notebook
def test_every_widget_has_a_still_picture_also_in_a_students_copy(path: Path) -> None:
    for book in (notebooks.read(path), nbformat.reads(student_copy(path), 4)):
        for number, cell in enumerate(book.cells):
            if re.search(r"(\.debug|\.playground|\.sliders)\(", cell.source) and "outputs" in cell:
                stills = [output for output in cell.outputs if notebooks.is_still(output)]
                assert len(stills) == 1, f"cell {number}: dev/generate/screenshots.py --notebooks"


@each_notebook
def test_notebook_has_something_to_drag_or_click(path: Path) -> None:
    assert any(notebooks.has_tag(cell, "widget") for cell in notebooks.read(path).cells)


@each_notebook
def test_notebook_poses_its_exercises_without_solving_them(path: Path) -> None:
    from electionlab import exercises

    lesson = int(path.name[:2])
    known = exercises.of_lesson(lesson) if lesson in exercises.lessons() else {}
    cells = notebooks.read(path).cells
    code = "\n".join(cell.source for cell in cells if cell.cell_type == "code")
    asked = re.findall(r'el\.exercises\.check\("([\d.]+)", (\S+)\)', code)
    assert asked == [(name, "...") for name in known]
    printed = [o.text for c in cells for o in c.get("outputs", []) if o.output_type == "stream"]
    for name, exercise in known.items():
        assert any(f"{name}.** {exercise.question}" in cell.source for cell in cells), name
        assert any(text.startswith(name) and exercise.answer in text for text in printed), name
    if path.name != TOUR:
        assert 2 <= len(known) <= 4


@each_notebook
def test_notebook_is_small_and_its_links_resolve(path: Path) -> None:
    assert path.stat().st_size < 300_000
    text = "\n".join(c.source for c in notebooks.read(path).cells if c.cell_type == "markdown")
    for name in re.findall(r"\]\((?!https?:|#)([^)#\s]+)", text):
        assert (path.parent / name).exists(), name


@each_notebook
def test_notebook_shows_a_plot_and_no_warnings(path: Path) -> None:
    code = [cell for cell in notebooks.read(path).cells if cell.cell_type == "code"]
    lines = [line for cell in code for line in notebooks.compared(cell)]
    assert any("image/png" in line for line in lines)
    assert "stderr:" not in lines


def test_every_lesson_with_exercises_has_a_notebook() -> None:
    from electionlab import exercises

    assert set(exercises.lessons()) <= {int(path.name[:2]) for path in PATHS}


# --- the comparison itself ------------------------------------------------------------------------


def notebook_of(*sources: str) -> nbformat.NotebookNode:
    book = nbformat.v4.new_notebook()
    book.cells = [nbformat.v4.new_code_cell(source) for source in sources]
    return book


def test_changed_outputs_are_detected() -> None:
    done = notebooks.execute(
        notebook_of("print(1)", "for i in range(3): print(i, flush=True)", "7")
    )
    assert notebooks.differences(done, done) == []
    for cell, change in ((0, "2\n"), (1, "0\n1\n")):
        other = nbformat.from_dict(done)
        other.cells[cell].outputs[0].text = change
        assert f"cell {cell}:" in notebooks.differences(other, done)
    other = nbformat.from_dict(done)
    other.cells[2].outputs[0].data["text/plain"] = "8"
    assert "+7" in notebooks.differences(other, done)
    other.cells[2].outputs = []
    assert "cell 2:" in notebooks.differences(other, done)


def test_splitting_an_output_stream_is_not_a_difference(tmp_path: Path) -> None:
    whole, pieces = notebook_of("..."), notebook_of("...")
    whole.cells[0].outputs = [nbformat.v4.new_output("stream", text="a\nb\n")]
    pieces.cells[0].outputs = [
        nbformat.v4.new_output("stream", text="a\n"),
        nbformat.v4.new_output("stream", text="b\n"),
    ]
    assert notebooks.differences(whole, pieces) == []
    notebooks.write(tmp_path / "whole", whole)
    notebooks.write(tmp_path / "pieces", pieces)
    assert (tmp_path / "whole").read_text() == (tmp_path / "pieces").read_text()


def test_a_folded_output_is_escaped_and_still_compared(tmp_path: Path) -> None:
    def printing(text: str) -> nbformat.NotebookNode:
        book = notebook_of("...")
        book.cells[0].metadata.tags = ["answer"]
        book.cells[0].outputs = [nbformat.v4.new_output("stream", text=text)]
        return book

    notebooks.write(tmp_path / "folded", printing("1 < 2\n"))
    folded = notebooks.read(tmp_path / "folded")
    assert "<pre>1 &lt; 2</pre></details>" in folded.cells[0].outputs[0].data["text/html"]
    assert notebooks.differences(folded, printing("1 < 2\n")) == []
    assert "+1 < 3" in notebooks.differences(folded, printing("1 < 3\n"))


def test_progress_bars_leave_only_what_the_cell_printed() -> None:
    code = """
import sys
import electionlab as el
from electionlab._util import progress
progress.BAR_DELAY_S = 0  # as on a slow machine
print("before", end=" ")
with progress.count_progress(None, "part") as outer:
    outer(1, 2)
    print("between")
    el.sweep(el.Raft(3), trials=100, progress=True)
    el.check(el.Raft(3), bounds=el.checker.Bounds(states=20_000), progress=True)
print("after", flush=True)
print("odd", file=sys.stderr)
"""
    (cell,) = notebooks.execute(notebook_of(code)).cells
    assert notebooks.compared(cell)[1:] == ["stdout:", "before between", "after", "stderr:", "odd"]


def test_a_cell_that_raises_fails() -> None:
    with pytest.raises(CellExecutionError, match="ZeroDivisionError"):
        notebooks.execute(notebook_of("1 / 0"))
