"""Formats durations and leader changes per month for the table and the figure of `advise`."""

import functools

from electionlab._util import text

#: Below this number of leader changes per month, all rates count as equally good. It equals about
#: one change in eight years.
NEGLIGIBLE = 0.01
#: Formats a time in ms. Round trips and fsyncs need fractions of a millisecond.
duration = functools.partial(text.duration, precise=True)


def rate(value: float) -> str:
    """Formats a number of changes per month with two significant digits."""
    if value < NEGLIGIBLE:
        return f"<{NEGLIGIBLE}"
    value = float(f"{value:.2g}")
    for unit, letter in ((1e6, "M"), (1e3, "k")):
        if value >= unit:
            return f"{value / unit:g}{letter}"
    return f"{round(value, 2):g}"
