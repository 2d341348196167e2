"""Creates the images that a Jupyter notebook shows for a trace or a cluster."""

from __future__ import annotations

import numpy as np

from electionlab._util.call_errors import explained
from electionlab.cluster.cluster import Cluster
from electionlab.plot.cluster import plot_cluster
from electionlab.plot.roles import plot_roles
from electionlab.plot.space_time import plot_space_time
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
    kinds = trace._columns["kind"]
    count = dict(
        zip(trace._row_kinds, np.bincount(kinds, minlength=len(trace._row_kinds)), strict=True)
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
