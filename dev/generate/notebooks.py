#!/usr/bin/env python3
"""Executes the notebooks, and compares their outputs with the committed ones, or writes them.

    dev/generate/notebooks.py                   executes and compares all
    dev/generate/notebooks.py 05 12             only those whose names begin with 05 or 12
    dev/generate/notebooks.py --write [05 12]   executes and writes them

Text must match exactly. For images, only their number, format and number of axes must match,
because their bytes and their size change with the version of matplotlib and with the fonts.

Each notebook runs in an empty folder, as it does for a student. Two tags of code cells matter:

- Give the tag "answer" to a cell whose output answers the question above it. Its saved output is
  folded, so a reader sees it only after a click.
- This script gives the tag "widget" to a cell that shows one, and keeps the cell's still picture.
  `dev/generate/screenshots.py --notebooks` takes these pictures.
"""

from __future__ import annotations

import argparse
import base64
import difflib
import html
import os
import re
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import nbformat
import small_png
from nbclient import NotebookClient
from nbformat import NotebookNode

FOLDER = Path(__file__).resolve().parents[2] / "notebooks"
#: Seconds that a cell may take on a slow or busy machine; whole notebooks need a few.
CELL_TIMEOUT_S = 300
METADATA = {
    "kernelspec": {"display_name": "Python 3", "language": "python", "name": "python3"},
    "language_info": {"name": "python"},
}
#: What a saved notebook says in place of a widget.
CAPTION = "This is a still picture. Run this cell to see it live."


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--write", action="store_true", help="write the outputs")
    parser.add_argument(
        "prefixes", nargs="*", help="prefixes of the notebooks' names (default: all)"
    )
    given = parser.parse_args()
    paths = [p for p in found() if not given.prefixes or p.name.startswith(tuple(given.prefixes))]
    if not paths:
        parser.error(f"no notebook begins with {', '.join(given.prefixes)}")
    failed = 0
    for path in paths:
        start = time.monotonic()
        committed = read(path)
        done = execute(committed)
        took = f"{time.monotonic() - start:.1f} s"
        if given.write:
            write(path, done)
            print(f"{path.name}: written, {path.stat().st_size / 1000:.0f} kB, {took}", flush=True)
            continue
        diff = differences(committed, done)
        failed += bool(diff)
        verdict = "differs" if diff else "the same"
        print("\n".join([f"{path.name}: {verdict}, {took}", *diff]), flush=True)
    return 1 if failed else 0


def found() -> list[Path]:
    """The notebooks, in the order of their numbers."""
    return sorted(FOLDER.glob("*.ipynb"))


def read(path: Path) -> NotebookNode:
    return nbformat.read(path, 4)


def execute(notebook: NotebookNode, **options: Any) -> NotebookNode:
    """A copy of the notebook with the outputs of a fresh kernel; see `NotebookClient` for options.

    Raises:
        CellExecutionError: A cell raises.
        CellTimeoutError: A cell takes too long.
    """
    copy = nbformat.from_dict(notebook)
    for cell in copy.cells:
        if cell.cell_type == "code":
            cell.outputs, cell.execution_count = [], None
    # An inherited backend would keep the plots out of the notebook.
    env = {name: value for name, value in os.environ.items() if name != "MPLBACKEND"}
    with tempfile.TemporaryDirectory() as empty:
        resources = {"metadata": {"path": empty}}
        client = NotebookClient(
            copy, timeout=CELL_TIMEOUT_S, kernel_name="python3", resources=resources, **options
        )
        client.execute(env=env)
    for before, cell in zip(notebook.cells, copy.cells, strict=True):
        if cell.cell_type == "code":
            drop_widgets(cell)
            if has_tag(cell, "widget"):
                cell.outputs += filter(is_still, before.outputs)
    copy.metadata.pop("widgets", None)
    return copy


def drop_widgets(cell: NotebookNode) -> None:
    """Removes a cell's widgets, which need their kernel, and the empty outputs of finished bars."""
    cell.outputs = [output for output in cell.outputs if output.get("data") != {"text/plain": ""}]
    cell.metadata.tags = ["answer"] if has_tag(cell, "answer") else []
    for output in cell.outputs:
        if "application/vnd.jupyter.widget-view+json" in output.get("data", {}):
            output.data = {"text/plain": CAPTION}
            cell.metadata.tags = ["widget"]


def has_tag(cell: NotebookNode, tag: str) -> bool:
    return tag in cell.metadata.get("tags", [])


def is_still(output: NotebookNode) -> bool:
    return "still" in output.get("metadata", {})


def set_still(cell: NotebookNode, png: bytes, width_px: int) -> None:
    """Stores a screenshot of the cell's widget below its other outputs."""
    still = nbformat.v4.new_output(
        "display_data",
        {"image/png": _palette_png(png, _pictures_in(str(cell.outputs)))},
        metadata={"still": True, "image/png": {"width": width_px}},
    )
    cell.outputs = [*(output for output in cell.outputs if not is_still(output)), still]


def write(path: Path, notebook: NotebookNode) -> None:
    """Writes a notebook with nothing in it that changes from one execution to the next."""
    earlier = _pictures_in(path.read_text(encoding="utf-8")) if path.exists() else []
    notebook.metadata = nbformat.from_dict(METADATA)
    for number, cell in enumerate(notebook.cells):
        cell.id = f"cell-{number:02}"
        tags = cell.metadata.get("tags")
        cell.metadata = nbformat.from_dict({"tags": tags} if tags else {})
        if cell.cell_type == "code":
            cell.outputs = [_small(output, earlier) for output in _merged(cell.outputs)]
            if has_tag(cell, "answer"):
                cell.outputs = [_folded(cell)]
    nbformat.validate(notebook)
    nbformat.write(notebook, path)


def differences(committed: NotebookNode, done: NotebookNode) -> list[str]:
    """The differences between the outputs, as lines of a diff under each cell's number."""
    lines = []
    for number, (old, new) in enumerate(zip(committed.cells, done.cells, strict=True)):
        if old.cell_type != "code":
            continue
        was, now = compared(old), compared(new)
        if was != now:
            lines += [
                f"cell {number}:",
                *difflib.unified_diff(was, now, "committed", "now", "", ""),
            ]
    return lines


def compared(cell: NotebookNode) -> list[str]:
    """The parts of a cell's output that are compared, as lines."""
    lines = [f"execution {cell.execution_count}"]
    for output in _merged(cell.outputs):
        if is_still(output):
            continue
        if "folded" in output.get("metadata", {}):
            lines += output.metadata.folded
        elif output.output_type == "stream":
            lines += [f"{output.name}:", *output.text.splitlines()]
        elif output.output_type == "error":
            lines += [f"error: {output.ename}: {output.evalue}"]
        else:
            lines += [f"{output.output_type}: {', '.join(sorted(output.data))}"]
            lines += output.data.get("text/plain", "").splitlines()
    return [re.sub(r"(?<=Figure) size [\d.]+x[\d.]+", "", line) for line in lines]


def _merged(outputs: list[NotebookNode]) -> list[NotebookNode]:
    """Joins the pieces of each stream, because timing decides where a stream is split."""
    merged: list[NotebookNode] = []
    for output in outputs:
        last = merged[-1] if merged else None
        if (
            last is not None
            and output.output_type == last.output_type == "stream"
            and output.name == last.name
        ):
            last.text += output.text
        else:
            merged.append(nbformat.from_dict(output))
    return merged


def _folded(cell: NotebookNode) -> NotebookNode:
    """The cell's outputs as one that opens on a click.

    It is HTML, because only JupyterLab obeys the metadata that hides an output.
    """
    parts = []
    for output in cell.outputs:
        data = output.get("data", {})
        if "image/png" in data:
            address = f"data:image/png;base64,{data['image/png'].strip()}"
            parts.append(f'<img alt="The figure of this cell" src="{address}">')
        else:
            text = output.get("text") or data["text/plain"]
            parts.append(f"<pre>{html.escape(text.rstrip())}</pre>")
    shown = f"<details><summary>Predict, then show the result</summary>{''.join(parts)}</details>"
    return nbformat.v4.new_output(
        "display_data",
        {"text/html": shown, "text/plain": "Predict, then run this cell."},
        metadata={"folded": compared(cell)[1:]},
    )


def _small(output: NotebookNode, earlier: list[bytes]) -> NotebookNode:
    """Reduces the output's image to 256 colours, or reuses an earlier one that looks the same."""
    data: dict[str, Any] = output.get("data", {})
    if "image/png" in data and not is_still(output):
        data["image/png"] = _palette_png(base64.b64decode(data["image/png"]), earlier)
    return output


def _palette_png(png: bytes, earlier: list[bytes]) -> str:
    return base64.b64encode(small_png.encode(png, earlier)).decode() + "\n"


def _pictures_in(text: str) -> list[bytes]:
    """Finds PNG files by their signature in base64, so it also finds those in folded answers."""
    return [base64.b64decode(png) for png in re.findall(r"iVBORw0KGgo[\w+/]+=*", text)]


if __name__ == "__main__":
    sys.exit(main())
