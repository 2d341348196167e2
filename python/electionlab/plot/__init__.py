"""Plots of runs, clusters and distributions, drawn with Matplotlib.

Each plotting function draws on the given axes or on new axes, and returns the axes. A plotting
function never shows the figure or changes Matplotlib's global settings. The title states the
figure's main finding and is computed from the data. To replace it, call ``ax.set_title(text)``.
"""

from electionlab._util.attributes import public_module
from electionlab.plot.cluster import plot_cluster
from electionlab.plot.distributions import plot_ecdf
from electionlab.plot.gif import save_gif
from electionlab.plot.logs import plot_logs
from electionlab.plot.notebook import cluster_html, trace_html
from electionlab.plot.raft_roles import plot_raft_roles
from electionlab.plot.roles import plot_roles
from electionlab.plot.space_time import plot_space_time
from electionlab.plot.svg_export import svg
from electionlab.plot.timeouts import plot_timeouts
from electionlab.plot.votes import plot_votes

__all__ = [
    "cluster_html",
    "plot_cluster",
    "plot_ecdf",
    "plot_logs",
    "plot_raft_roles",
    "plot_roles",
    "plot_space_time",
    "plot_timeouts",
    "plot_votes",
    "save_gif",
    "svg",
    "trace_html",
]


public_module(__name__)
