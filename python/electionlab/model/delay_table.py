"""Reads the table of delays of a `Network`. Every error names its place in the table."""

from __future__ import annotations

import itertools
import math
from collections.abc import Mapping
from typing import Any

from electionlab import _core
from electionlab._util.labels import Label, checked_label
from electionlab._util.validation import is_real, no_such
from electionlab.delays import Delay

#: Delays as ``{sender: {receiver: delay}}``, or a DataFrame with a row for each sender.
DelayTable = Mapping[Any, Mapping[Any, Any]] | Any

_FORMS = "a table is a DataFrame with named rows and columns, or {sender: {receiver: delay}}"


def is_table(value: Any) -> bool:
    """Whether a delay is meant as a table, even if it is not a valid one."""
    if isinstance(value, Mapping):
        return not isinstance(value.get("kind"), str)  # A dict with a kind is a distribution.
    if isinstance(value, (list, tuple)):
        return any(isinstance(row, (list, tuple)) for row in value)
    return getattr(value, "ndim", 0) > 1


def one_way_delay(setting: str, time: Any, place: str = "") -> Any:
    """Validates a value of "one_way_delay_ms" or "round_trip_ms", and returns the one-way delay."""
    given = dict(time.spec) if isinstance(time, Delay) else time
    _core.check_distribution(given, setting + place)
    if setting == "one_way_delay_ms":
        return given
    if isinstance(given, Mapping):
        raise ValueError(
            f"{setting}{place}={time!r}: must be a number or a (min, max) pair; each direction "
            "draws its own delay, so pass a distribution as one_way_delay_ms"
        )
    return given / 2 if is_real(given) else [end / 2 for end in given]


def _rows_of_frame(setting: str, frame: Any) -> Any:
    rows, columns = list(frame.index), list(frame.columns)
    for name in (*columns, *rows):
        if (rows.count(name), columns.count(name)) != (1, 1):
            raise ValueError(
                f"{setting}: {name!r} must name exactly one row and one column, but the rows are "
                f"{rows} and the columns are {columns}"
            )
    return frame.to_dict("index")


def read_table(setting: str, given: Any) -> dict[Label, dict[Label, Any]]:
    """Validates a table's shape and cells, and copies it to nested dicts without empty cells."""
    rows = _rows_of_frame(setting, given) if hasattr(given, "columns") else given
    if not isinstance(rows, Mapping) or not rows:
        raise ValueError(f"{setting}={given!r}: has no names; {_FORMS}")
    table: dict[Label, dict[Label, Any]] = {}
    for sender, row in rows.items():
        if not isinstance(row, Mapping):
            raise ValueError(f"{setting}[{sender!r}]={row!r}: must be a row; {_FORMS}")
        cells = table[checked_label(f"{setting}: row", sender)] = {}
        for receiver, time in row.items():
            if time is not None and not (isinstance(time, float) and math.isnan(time)):
                one_way_delay(setting, time, f"[{sender!r}][{receiver!r}]")
                cells[checked_label(f"{setting}[{sender!r}]: column", receiver)] = time
    return table


def names_in(table: DelayTable) -> dict[Label, str]:
    """Returns the names in a table, each with a place where it occurs, such as "['a']['b']"."""
    places = {sender: f"[{sender!r}]" for sender in table}
    for sender, row in table.items():
        for receiver in row:
            places.setdefault(receiver, f"[{sender!r}][{receiver!r}]")
    return places


def link_delays(
    setting: str, table: DelayTable, regions: Mapping[Label, Label] | None
) -> dict[tuple[Label, Label], Any]:
    """Returns the one-way delay for each sender and receiver."""
    names = list(names_in(table))
    regions = {name: name for name in names} if regions is None else regions
    for node, region in regions.items():
        if region not in names:
            raise no_such(f"regions[{node!r}]", region, names)
    delays = {}
    # A sweep derives its seeds from the links, so the order of the rows must not matter.
    for sender, receiver in itertools.permutations(sorted(regions, key=repr), 2):
        a, b = regions[sender], regions[receiver]
        time = table.get(a, {}).get(b, table.get(b, {}).get(a))
        if time is None:
            raise ValueError(
                f"{setting}[{a!r}][{b!r}]: is missing, so the nodes {sender!r} and {receiver!r} "
                f"have no delay in either direction; the table names {names}"
            )
        delays[sender, receiver] = one_way_delay(setting, time)
    return delays
