"""Generated images are small, and are rewritten only when the picture changes."""

import base64
import io
import os
import sys
from pathlib import Path

import nbformat
import numpy as np
import pytest
from matplotlib.figure import Figure
from PIL import Image

from tests.support import ROOT

sys.path.append(str(ROOT / "dev/generate"))

import notebooks
import small_png


def drawn(
    text: str = "208 ms", line: str = "#1f77b4", band: str = "#f0f0f0", dpi: int = 100
) -> bytes:
    """A figure with small grey text, a thin line, a pale area, and more than 256 colours."""
    figure, file = Figure((4, 2)), io.BytesIO()
    left, right = figure.subplots(1, 2)
    left.plot([0, 1], color=line, linewidth=0.7)
    left.axvspan(0.8, 0.9, color=band)
    left.text(0, 0.8, text, size=6, color="grey")
    figure.colorbar(right.imshow(np.arange(36).reshape(6, 6)))
    figure.savefig(file, format="png", dpi=dpi)
    return file.getvalue()


def pixels(png: bytes) -> np.ndarray:
    return np.asarray(Image.open(io.BytesIO(png)).convert("RGB"), dtype=int)


def redrawn(png: bytes) -> bytes:
    """The same picture from another encoder, with invisible noise on a few pixels."""
    values, file = pixels(png), io.BytesIO()
    values[::5, ::5] ^= 1
    Image.fromarray(values.astype(np.uint8)).save(file, "png", compress_level=1)
    return file.getvalue()


def test_a_picture_shrinks_and_keeps_its_colours() -> None:
    exact = drawn()
    small = small_png.encode(exact, [exact])
    assert len(small) < 0.6 * len(exact)
    assert abs(pixels(small) - pixels(exact)).max() <= 12
    assert pixels(small)[0, 0].tolist() == [255, 255, 255]


@pytest.mark.parametrize(
    "change", [{"text": "209 ms"}, {"line": "#1f9fb4"}, {"band": "#f0f0fa"}, {"dpi": 101}], ids=str
)
def test_a_changed_picture_is_written(change: dict, tmp_path: Path) -> None:
    small_png.write(drawn(), path := tmp_path / "figure.png")
    before = path.read_bytes()
    small_png.write(drawn(**change), path)
    assert before != path.read_bytes() == small_png.encode(drawn(**change))


def test_the_same_picture_leaves_the_file_untouched(tmp_path: Path) -> None:
    path, exact = tmp_path / "figure.png", drawn()
    Image.open(io.BytesIO(small_png.encode(exact))).save(path, compress_level=1)
    os.utime(path, (0, 0))
    for again in (exact, redrawn(exact), path.read_bytes()):
        small_png.write(again, path)
        assert path.stat().st_mtime == 0


def test_a_changed_comment_is_written() -> None:
    old = small_png.encode(drawn(), comment="old")
    assert Image.open(io.BytesIO(small_png.encode(drawn(), [old], "new"))).info["Comment"] == "new"


@pytest.mark.parametrize("tags", [[], ["answer"]], ids=str)
def test_a_notebook_changes_only_with_its_picture(tags: list[str], tmp_path: Path) -> None:
    def written(png: bytes) -> bytes:
        data = {"image/png": base64.b64encode(png).decode()}
        outputs = [nbformat.v4.new_output("display_data", data)]
        cell = nbformat.v4.new_code_cell(outputs=outputs, metadata={"tags": tags})
        notebooks.write(tmp_path / "book", nbformat.v4.new_notebook(cells=[cell]))
        return (tmp_path / "book").read_bytes()

    assert written(drawn()) == written(redrawn(drawn())) != written(drawn("209 ms"))


def test_the_still_of_a_widget_changes_only_with_its_picture() -> None:
    cell = nbformat.v4.new_code_cell()

    def stored(png: bytes) -> str:
        notebooks.set_still(cell, png, 400)
        return cell.outputs[0].data["image/png"]

    assert stored(drawn()) == stored(redrawn(drawn())) != stored(drawn("209 ms"))
