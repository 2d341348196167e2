"""Figure formats for screens, papers and slides. The font size is the same in all of them."""

from __future__ import annotations

import contextvars
import dataclasses
import functools
from collections.abc import Callable, Sequence
from typing import Any, Literal, ParamSpec, TypeVar, cast

from matplotlib.axes import Axes

from electionlab._util.validation import no_such
from electionlab.plot.layout import COLUMN_IN, TrueTypeFigure, default_style, fit

P = ParamSpec("P")
R = TypeVar("R")

Size = Literal["screen", "paper", "slide", "column"]


@dataclasses.dataclass(frozen=True)
class Format:
    """The dimensions of a figure for one medium, such as a slide.

    Attributes:
        width_in: The total width in inches, or None to fit the contents.
        height_share: The height as a fraction of the height on a screen.
        dpi: The resolution of raster images, in pixels per inch.
        columns: The number of columns of a legend below the axes, or 0 for a legend at the right.
        headings: Whether a chart gets a title and a caption. A paper has captions of its own.
    """

    width_in: float | None = None
    height_share: float = 1.0
    dpi: float | None = None
    columns: int = 0
    headings: bool = True


#: The figure formats by name. A "paper" figure spans both columns of a page and has 8-point text. A
#: "slide" figure is half as wide as a 13.33-inch slide. Scaling it to fill the slide therefore
#: doubles its text to 16 points. A "column" figure fills one of the two columns of a page.
FORMATS: dict[str, Format] = {
    "screen": Format(),
    "paper": Format(width_in=7.0, height_share=0.8, dpi=300.0, columns=4, headings=False),
    "slide": Format(width_in=6.67, height_share=0.62, dpi=192.0, columns=4),
    "column": Format(width_in=COLUMN_IN, height_share=0.52, dpi=300.0, columns=3, headings=False),
}

#: The name of the format, such as "paper", in which the current figure is being drawn. It is None
#: while no plotting function is running.
_current_size: contextvars.ContextVar[str | None] = contextvars.ContextVar("size", default=None)


def current() -> Format:
    """Returns the format of the figure that is being drawn. The default is "screen"."""
    return FORMATS[_current_size.get() or "screen"]


def sized(
    draw: Callable[P, R], allowed: Sequence[str] = ("screen", "paper", "slide")
) -> Callable[P, R]:
    """Decorates a plotting function to apply its ``size`` argument, one of ``allowed``.

    If the function creates a figure, the figure gets `default_style`, and is resized so that
    nothing is cut off. That also happens when a later plot is added to such a figure.

    Raises:
        ValueError: The size is unknown, or both a size and axes are given.
    """

    @functools.wraps(draw)
    def wrapped(*args: P.args, **kwargs: P.kwargs) -> R:
        size: Any = kwargs.get("size")
        if size is not None and (not isinstance(size, str) or size not in allowed):
            raise no_such("size", size, allowed)
        if kwargs.get("ax") is not None and size not in (None, "screen"):
            raise ValueError(
                f"size={size!r}: applies only to a new figure, so with ax it must be left out"
            )
        if (ax := kwargs.get("ax")) is not None:
            size = _size_of(ax)
            if size is None and isinstance(getattr(ax, "figure", None), TrueTypeFigure):
                with default_style():  # the user has resized it, but the background is still ours
                    return draw(*args, **kwargs)
        # Leave the user's own figure alone.
        if (ax is not None and size is None) or _current_size.get() is not None:
            return draw(*args, **kwargs)
        token = _current_size.set(size or "screen")
        try:
            with default_style():
                drawn: Any = draw(*args, **kwargs)
                _fit_figure(drawn if isinstance(drawn, Axes) else drawn[0], size or "screen")
            return cast("R", drawn)
        finally:
            _current_size.reset(token)

    return wrapped


def sized_chart(draw: Callable[P, R]) -> Callable[P, R]:
    """Acts as `sized`, for a plot that also fits into one column of a paper."""
    return sized(draw, list(FORMATS))


def refit(ax: Axes) -> None:
    """Fits a figure that we made to its new contents. Any other figure is left alone."""
    if (size := _size_of(ax)) is not None:
        _fit_figure(ax, size)


def _fit_figure(ax: Axes, size: str) -> None:
    figure = ax.get_figure(root=True)
    fit(figure, FORMATS[size].width_in)
    if isinstance(figure, TrueTypeFigure):
        figure.fitted = size, tuple(figure.get_size_inches())


def _size_of(ax: Any) -> str | None:
    """Returns the format of a figure that we made, unless the user has resized it since."""
    figure = ax.get_figure(root=True) if isinstance(ax, Axes) else None
    if not isinstance(figure, TrueTypeFigure) or figure.fitted is None:
        return None
    size, inches = figure.fitted
    return size if inches == tuple(figure.get_size_inches()) else None
