"""Formats times and rates for the table and the figure."""

#: Fewer changes a month than this, about one in eight years, are not told apart.
NEGLIGIBLE = 0.01


def duration(ms: float) -> str:
    """A time with its unit, to three digits."""
    return f"{ms:.3g} ms" if ms < 999.5 else f"{float(f'{ms / 1000:.3g}'):g} s"


def rate(value: float) -> str:
    """Changes a month, to two digits."""
    if value < NEGLIGIBLE:
        return f"<{NEGLIGIBLE}"
    value = float(f"{value:.2g}")
    for unit, letter in ((1e6, "M"), (1e3, "k")):
        if value >= unit:
            return f"{value / unit:g}{letter}"
    return f"{round(value, 2):g}"
