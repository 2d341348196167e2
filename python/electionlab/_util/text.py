"""Writes lists, counts, durations, paragraphs and tables that people read."""

from __future__ import annotations

import html
import math
import textwrap
from collections.abc import Iterable, Sized
from typing import cast


def listed(items: Iterable[object], conjunction: str = "and") -> str:
    """Joins items as in "a, b and c". Returns "" if there are none."""
    words = [str(item) for item in items]
    if len(words) < 2:
        return "".join(words)
    return f"{', '.join(words[:-1])} {conjunction} {words[-1]}"


def counted(number: float, noun: str, plural: str = "") -> str:
    """Returns "1 run" or "2,000 runs". Give ``plural`` if it is not the noun with an "s"."""
    return f"{number:,.15g} {noun if number == 1 else plural or noun + 's'}"


def significant(number: float, digits: int = 6) -> str:
    """Rounds like the format "g", but writes a large number in full instead of as "4.48777e+06"."""
    text = f"{number:.{digits}g}"
    return f"{number:.0f}" if "e+" in text and abs(number) < 1e16 else text


def compact(number: float) -> str:
    """Writes a number with two significant digits, such as "0.35", "11k" or "2.5M"."""
    number = float(f"{number:.2g}")
    for unit, letter in ((1e6, "M"), (1e3, "k")):
        if unit <= number < math.inf:
            return f"{number / unit:g}{letter}"
    return f"{number:g}"


def duration(ms: float, *, precise: bool = False) -> str:
    """Writes a time with a suitable unit: "870 ms", "1.2 s", "5 min" or "2.5 h".

    If ``precise`` is true, the number has up to three significant digits, as in "0.25 ms" or
    "1.19 s". The unit is chosen after rounding, so 999.6 ms is "1.0 s" and not "1000 ms".
    """
    for unit, unit_ms, decimals, limit in (
        ("ms", 1, 0, 1000),
        ("s", 1e3, 1, 120),
        ("min", 6e4, 0, 120),
    ):
        number = _format_number(ms / unit_ms, decimals, precise)
        if abs(float(number)) < limit:
            return f"{number} {unit}"
    return f"{_format_number(ms / 3.6e6, 1, precise)} h"


def _format_number(value: float, decimals: int, precise: bool) -> str:
    if precise:
        return f"{float(f'{value:.3g}'):g}"
    return f"{round(value, decimals) + 0.0:.{decimals}f}"  # adding 0.0 turns -0.0 into 0.0


def aligned(rows: Iterable[Iterable[object]]) -> str:
    """Writes rows of equal length as a table whose columns are aligned on the left."""
    cells = [[str(cell) for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    return "\n".join("  ".join(map(str.ljust, row, widths)).rstrip() for row in cells)


def html_table(rows: Iterable[Iterable[object]]) -> str:
    """Writes rows as a table for a notebook. The first row is the heading."""

    def line(tag: str, cells: Iterable[object]) -> str:
        return f"<tr>{''.join(f'<{tag}>{html.escape(str(c))}</{tag}>' for c in cells)}</tr>"

    heading, *body = rows
    return f"<table>{line('th', heading)}{''.join(line('td', row) for row in body)}</table>"


class PrintsAsTable:
    """Makes a collection print as a table, both in a terminal and in a notebook."""

    _MAX_ROWS = 60

    def _table(self) -> list[list[str]]:
        """Returns the header, and a row for each of the first ``_MAX_ROWS`` items."""
        raise NotImplementedError

    def _rows_left_out(self) -> str:
        more = len(cast("Sized", self)) - self._MAX_ROWS
        return f"... and {more:,} more" if more > 0 else ""

    def __repr__(self) -> str:
        return f"{aligned(self._table())}\n{self._rows_left_out()}".rstrip()

    def _repr_html_(self) -> str:
        return html_table(self._table()) + self._rows_left_out()


def wrapped(
    text: str, width: int = 96, *, first: str = "", indent: str = "", split_words: bool = False
) -> list[str]:
    """Breaks a paragraph into lines of at most ``width`` characters.

    The first line begins with ``first``, and the others with ``indent``. Lines break only at
    spaces, so that a path, an address or an option can be copied. A longer word sticks out, unless
    ``split_words`` is true.
    """
    return textwrap.wrap(
        text,
        width,
        initial_indent=first,
        subsequent_indent=indent,
        break_long_words=split_words,
        break_on_hyphens=False,
    )
