"""Resizes figures to fit their contents, and embeds fonts so that PDF text is selectable."""

from __future__ import annotations

import contextlib
import math
import re
from collections.abc import Iterator, Sequence
from typing import Any

import matplotlib as mpl
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.transforms import Bbox, ScaledTranslation

#: EDGE_IN is the margin at each edge of a figure, and GAP_IN is the gap between two panels. Both
#: are in inches.
EDGE_IN, GAP_IN = 0.12, 0.15
#: The width of one column of a paper, in inches.
COLUMN_IN = 3.4
#: The Matplotlib id (gid) that marks a legend which belongs below its axes. `fit` moves such
#: legends into place.
BELOW = "legend-below"
#: Matches the names of Matplotlib's settings on which our fixed colours and our layout rely.
_RELIED_ON = re.compile(
    r".*color|axes\.(grid.*|axisbelow|prop_cycle)|xtick\.bottom|ytick\.left|lines\.solid_capstyle"
    r"|figure\.(autolayout|constrained_layout\.use)"
)


@contextlib.contextmanager
def default_style() -> Iterator[None]:
    """Sets Matplotlib's default colours and layout, for a figure of our own. The fonts stay."""
    # `rc_context` would also undo what a backend sets when the first figure loads it, and a
    # notebook would then show no further figure.
    before = {name: mpl.rcParams[name] for name in mpl.rcParams if _RELIED_ON.fullmatch(name)}
    try:
        mpl.rcParams.update({name: mpl.rcParamsDefault[name] for name in before})
        yield
    finally:
        mpl.rcParams.update(before)


class TrueTypeFigure(Figure):
    """A figure whose fonts are embedded as TrueType, which many journals require."""

    #: The name of its format and its size in inches, as a plotting function last left them.
    fitted: tuple[str, tuple[float, ...]] | None = None

    def savefig(self, *args: Any, **options: Any) -> None:
        """Acts as `matplotlib.figure.Figure.savefig`, with TrueType fonts and our background."""
        with default_style(), mpl.rc_context({"pdf.fonttype": 42, "ps.fonttype": 42}):
            super().savefig(*args, **options)

    def set_layout_engine(self, layout: Any = None, **options: Any) -> None:
        """Ignores the style's layout engine, which Matplotlib sets after it has shown a figure."""
        super().set_layout_engine(layout or "none", **options)


def fit(figure: Figure | None, width_in: float | None) -> None:
    """Resizes a figure to fit its contents, without resizing its axes.

    Args:
        figure: The figure. It is left alone if it has a layout engine.
        width_in: The required width in inches, or None. The axes are stretched to fit it.
    """
    if figure is None or figure.get_layout_engine() is not None:
        return
    # If the figure must have a given width, lay it out twice. The first pass stretches the axes to
    # that width, which can change their tick labels. The second pass makes room for the new labels.
    for _ in range(1 if width_in is None else 2):
        figure.draw_without_rendering()
        for ax in figure.axes:
            lower_legend(ax)
        _arrange_axes(figure, width_in)


def _box_in_inches(figure: Figure, box: Bbox) -> Bbox:
    return Bbox(box.get_points() / figure.dpi)


def is_column(ax: Axes) -> bool:
    """Whether we made the figure for one column of a paper. Its legend uses the whole width."""
    return isinstance(ax.figure, TrueTypeFigure) and math.isclose(
        ax.figure.get_figwidth(), COLUMN_IN
    )


def lower_legend(ax: Axes) -> None:
    """Moves the legend under the x axis labels, if its Matplotlib id is `BELOW`."""
    legend, figure = ax.get_legend(), ax.figure
    if legend is None or legend.get_gid() != BELOW:
        return
    written = ax.xaxis.get_tightbbox() if ax.axison else None
    down = 0.0 if written is None else (ax.bbox.y0 - written.y0) / figure.dpi
    left, gap = 0.0, EDGE_IN
    if is_column(ax) and (labels := ax.yaxis.get_tightbbox()) is not None:
        left, gap = (labels.x0 - ax.bbox.x0) / figure.dpi, 0.0
    offset = ScaledTranslation(left, -max(down, 0.0) - gap, figure.dpi_scale_trans)
    legend.set_bbox_to_anchor((0.0, 0.0), ax.transAxes + offset)


def _rows_of_axes(boxes: Sequence[tuple[Axes, Bbox, Bbox]]) -> list[list[tuple[Axes, Bbox, Bbox]]]:
    """Groups the axes into rows, from top to bottom."""
    rows: list[list[tuple[Axes, Bbox, Bbox]]] = []
    for each in sorted(boxes, key=lambda each: -each[1].y1):
        if rows and each[1].y1 > min(own.y0 for _, own, _ in rows[-1]):
            rows[-1].append(each)
        else:
            rows.append([each])
    return rows


def _arrange_axes(figure: Figure, width_in: float | None) -> None:
    wide, high = figure.get_size_inches()
    boxes = []
    for ax in figure.axes:
        own = ax.get_position(original=True)
        drawn = ax.get_tightbbox()
        inches = Bbox([[own.x0 * wide, own.y0 * high], [own.x1 * wide, own.y1 * high]])
        boxes.append((ax, inches, inches if drawn is None else _box_in_inches(figure, drawn)))
    left = min(own.x0 for _, own, _ in boxes)
    right = max(own.x1 for _, own, _ in boxes)
    beyond_left = left - min(drawn.x0 for _, _, drawn in boxes)
    beyond_right = max(drawn.x1 for _, _, drawn in boxes) - right
    start = EDGE_IN + beyond_left
    width = start + right - left + beyond_right + EDGE_IN if width_in is None else width_in
    stretch = max((width - start - beyond_right - EDGE_IN) / (right - left), 0.3)
    places: list[tuple[Axes, float, float, float, float]] = []
    down = EDGE_IN
    for number, row in enumerate(_rows_of_axes(boxes)):
        top = max(own.y1 for _, own, _ in row)
        down += max(drawn.y1 for _, _, drawn in row) - top + (GAP_IN if number else 0.0)
        for ax, own, _ in row:
            x = start + stretch * (own.x0 - left)
            places.append((ax, x, down + top - own.y0, stretch * own.width, own.height))
        down += top - min(drawn.y0 for _, _, drawn in row)
    height = down + EDGE_IN
    figure.set_size_inches(width, height)
    for ax, x, bottom, across, up in places:
        ax.set_position((x / width, 1 - bottom / height, across / width, up / height))
