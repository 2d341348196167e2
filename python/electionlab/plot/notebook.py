"""Creates the images that a Jupyter notebook shows for a trace or a cluster."""

from __future__ import annotations

import base64
import io
from collections.abc import Callable

import numpy as np
from matplotlib.figure import Figure

from electionlab._util.call_errors import explained
from electionlab.cluster.cluster import Cluster
from electionlab.plot.cluster import plot_cluster
from electionlab.plot.roles import plot_roles
from electionlab.plot.space_time import plot_space_time
from electionlab.plot.style import remove_title
from electionlab.plot.svg_export import image_html
from electionlab.traces.trace import Trace

_MAX_LANES = 16
_MAX_MESSAGES = 250
_MAX_VIEWS = 800
_MAX_NODES = 64


@explained
def trace_html(trace: Trace) -> str:
    """Draws a trace for a notebook.

    A short run gets a space-time diagram. A longer run gets a plot of the roles over time.

    Returns:
        An HTML image, or "" if no diagram of this run would be readable.
    """
    kinds = trace.columns["kind"]
    count = dict(
        zip(trace.row_kinds, np.bincount(kinds, minlength=len(trace.row_kinds)), strict=True)
    )
    if not len(trace) or trace.actors > _MAX_LANES:
        return ""
    alt = f"{trace!r}"
    height = max(0.5 * trace.actors + 0.3, 1.2)
    if count["send"] <= _MAX_MESSAGES:
        return image_html(
            lambda ax: plot_space_time(trace, ax=ax),
            width_in=8.6,
            height_in=1.4 * height,
            alt=f"Space-time diagram of {alt}",
        )
    if count["view"] <= _MAX_VIEWS:
        return image_html(
            lambda ax: plot_roles(trace, ax=ax),
            width_in=8.6,
            height_in=height,
            alt=f"Roles of {alt}",
        )
    return ""


@explained
def cluster_html(cluster: Cluster) -> str:
    """Draws a cluster for display in a notebook.

    Returns:
        An HTML image, or "" if the cluster has too many nodes to draw.
    """
    if len(cluster.labels) > _MAX_NODES:
        return ""
    return image_html(
        lambda ax: plot_cluster(cluster, ax=ax), width_in=4.6, height_in=4.45, alt=f"{cluster!r}"
    )


def frame_html(draw: Callable[..., object]) -> str:
    """Draws one frame of a picture that a slider changes, and returns it as an HTML image.

    The margins are fixed, so that the picture stays in place from frame to frame and is drawn only
    once. They leave room for a legend, but none for a title.

    Args:
        draw: Draws on the axes that it gets as ``ax``.
    """
    figure = Figure(figsize=(9.0, 3.2))
    ax = figure.add_axes((0.09, 0.16, 0.65, 0.77))
    draw(ax=ax)
    remove_title(ax)
    out = io.BytesIO()
    figure.savefig(out, format="png", dpi=140, pil_kwargs={"compress_level": 1})
    return (
        "<img alt='The run that the sentence above describes' style='width:900px;max-width:100%' "
        f"src='data:image/png;base64,{base64.b64encode(out.getvalue()).decode()}'>"
    )
