"""Converts figures to SVG, for notebooks and web pages."""

from __future__ import annotations

import base64
import html
import io
from collections.abc import Callable
from typing import Any

import matplotlib as mpl
from matplotlib.axes import Axes
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure

from electionlab._util.call_errors import explained
from electionlab.plot.layout import default_style


@explained
def svg(drawing: Axes | Figure) -> str:
    """Returns a figure as SVG text. The same figure always gives the same text.

    Args:
        drawing: A figure, or any axes of one.

    Raises:
        ValueError: The axes belong to no figure.
    """
    figure = drawing if isinstance(drawing, Figure) else drawing.get_figure(root=True)
    if figure is None:
        raise ValueError("drawing: these axes belong to no figure")
    out = io.StringIO()
    with mpl.rc_context({"svg.hashsalt": "electionlab", "svg.fonttype": "path"}):
        figure.savefig(out, format="svg", metadata={"Date": None}, bbox_inches="tight")
    text = out.getvalue()
    return text[text.index("<svg") :]


@default_style()
def image_html(draw: Callable[[Axes], Any], *, width_in: float, height_in: float, alt: str) -> str:
    """Calls ``draw`` on a temporary figure, and returns the drawing as an HTML image.

    The SVG is embedded as a data URL, so text in it cannot inject markup into the page.

    Args:
        draw: Draws on the axes that it is given.
        width_in: Width of the axes, inches.
        height_in: Height of the axes, inches.
        alt: A description of the image, for screen readers.
    """
    figure = Figure(figsize=(width_in, height_in))
    FigureCanvasAgg(figure)
    draw(figure.add_axes((0.0, 0.0, 1.0, 1.0)))
    data = base64.b64encode(svg(figure).encode()).decode()
    return (
        f"<img alt='{html.escape(alt, quote=True)}' style='max-width:100%;background:#fff' "
        f"src='data:image/svg+xml;base64,{data}'>"
    )
