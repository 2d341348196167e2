"""Runs a notebook's cells as a student does: from the top, and then again with a change."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import io
import re
from collections.abc import Iterable, Iterator
from typing import Any

import matplotlib.pyplot as plt
import nbformat
import numpy as np
from matplotlib.axes import Axes

from tests.support import ROOT

#: A text suggests a change in this form. It applies to the nearest cell above that has the code.
_SUGGESTION = re.compile(r"[Cc]hange `([^`]+)` to `([^`]+)`")


@dataclasses.dataclass
class Outcome:
    """What some cells printed and drew. Their variables are attributes too."""

    variables: dict[str, Any]
    printed: str
    titles: list[str]

    def __getattr__(self, name: str) -> Any:
        return self.variables[name]


def is_empty(ax: Axes) -> bool:
    """Whether the inside of the axes has only greys. Every role, message and bar has a colour."""
    ax.figure.canvas.draw()
    pixels = np.asarray(ax.figure.canvas.buffer_rgba())[::-1, :, :3]
    left, bottom, right, top = ax.bbox.extents.clip(0).astype(int)
    return np.count_nonzero(np.ptp(pixels[bottom:top, left:right], axis=2) > 40) < 50


class Notebook:
    def __init__(self, number: int) -> None:
        (path,) = ROOT.glob(f"notebooks/{number:02}_*.ipynb")
        cells = nbformat.read(path, 4).cells
        self.code = [cell.source if cell.cell_type == "code" else "" for cell in cells]
        self.text = [cell.source if cell.cell_type == "markdown" else "" for cell in cells]
        self.draws = [".plot" in source for source in self.code]
        self._globals: dict[str, Any] = {}

    def run(self, sources: Iterable[str], variables: dict[str, Any]) -> Outcome:
        """Runs cells, and fails if one raises, warns or draws an empty picture."""
        # The notebook's functions refer to this dictionary, so it must stay the same object.
        self._globals.clear()
        self._globals.update(variables)
        titles = []
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            for source in sources:
                plt.close("all")
                exec(source, self._globals)
                for number in plt.get_fignums():
                    ax = plt.figure(number).axes[0]
                    assert not is_empty(ax), source
                    titles.append(" ".join(ax.get_title("left").split()))
        plt.close("all")
        return Outcome(dict(self._globals), printed.getvalue(), titles)

    @functools.cached_property
    def outcomes(self) -> list[Outcome]:
        outcomes: list[Outcome] = []
        for source in self.code:
            outcomes.append(self.run([source], outcomes[-1].variables if outcomes else {}))
        return outcomes

    def _last_with(self, code: str, before: int | None = None) -> int:
        found = [index for index, source in enumerate(self.code[:before]) if code in source]
        assert found, f"no cell has {code!r}"
        return found[-1]

    def after(self, code: str = "") -> Outcome:
        """The outcome of the last cell that has this code, in the unchanged notebook."""
        outcome = self.outcomes[self._last_with(code)]
        self._globals.update(outcome.variables)
        return outcome

    def suggestions(self) -> Iterator[tuple[str, str, int]]:
        """Yields the old code, the new code and the cell of each change that the text suggests."""
        for index, text in enumerate(self.text):
            for old, new in _SUGGESTION.findall(text):
                yield old, new, index

    def changed(self, old: str, new: str, end: int | None = None) -> Outcome:
        """Changes a cell, and runs from there to the cell ``end``, or else only that cell."""
        index = self._last_with(old, end)
        sources = [self.code[index].replace(old, new), *self.code[index + 1 : end or 0]]
        return self.run(sources, self.outcomes[index - 1].variables)

    @functools.cached_property
    def suggested(self) -> dict[str, Outcome]:
        """The outcome of each change that the text suggests, by its new code."""
        changes = list(self.suggestions())
        assert len({new for _, new, _ in changes}) == len(changes)
        return {new: self.changed(old, new, end) for old, new, end in changes}

    def with_seed(self, seed: int) -> Outcome:
        """Runs the notebook with another seed, without the loops that only print statistics."""
        sources = [
            # A slider of seeds must offer the new default.
            re.sub(r"\bseed=range\(.*?\)", f"seed=[{seed}]", source)
            for source, draws in zip(self.code, self.draws, strict=True)
            if draws or "def " in source or not re.search(r"^for ", source, re.M)
        ]
        sources = [re.sub(r"\bseed=\d+", f"seed={seed}", source) for source in sources]
        return self.run(sources, self.after().variables)


notebook = functools.cache(Notebook)
