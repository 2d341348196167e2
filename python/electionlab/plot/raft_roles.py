"""Draws the state diagram of Raft's three roles."""

from __future__ import annotations

from matplotlib.axes import Axes

from electionlab._util.call_errors import explained
from electionlab._util.palette import INK, ROLES, SOFT_INK
from electionlab.plot import sizes, style
from electionlab.plot.sizes import Size

_X_OF_ROLE = {"follower": 0, "candidate": 3, "leader": 6}
# Each transition has its cause, the position of that text, its arrow's ends and its curvature.
_TRANSITIONS = (
    ("starts", (-1.25, 0.17), (-1.55, 0), (-0.7, 0), 0),
    ("times out", (1.5, 0.29), (0.7, 0.12), (2.3, 0.12), 0),
    ("times out again", (3, 0.92), (2.7, 0.3), (3.3, 0.3), -1.5),
    ("gets the votes\nof a majority", (4.5, 0.27), (3.7, 0), (5.3, 0), 0),
    ("hears from the winner,\nor sees a newer term", (1.55, -0.45), (2.3, -0.12), (0.7, -0.12), 0),
    ("sees a newer term", (3, -1.12), (6, -0.3), (0, -0.3), -0.34),
)


@explained
@sizes.sized
def plot_raft_roles(*, ax: Axes | None = None, size: Size | None = None) -> Axes:
    """Draws Raft's three roles, and the events that move a node from one role to another.

    Source: Ongaro and Ousterhout, USENIX ATC 2014, sections 5.1 and 5.2.

    Args:
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The axes. They have no ticks, because the positions have no unit.
    """
    ax = style.axes_or_new(ax, 8, 3)
    ax.set(xlim=(-1.6, 6.8), ylim=(-1.4, 1.1), aspect="equal")
    ax.set_axis_off()
    centred = {"ha": "center", "va": "center"}
    for role, x in _X_OF_ROLE.items():
        look = ROLES[role]
        ax.bar(x, 0.52, 1.34, -0.26, color=look.colour, edgecolor=look.edge)
        style.write(ax, x, 0, role, color=look.text, fontsize=11, weight="bold", **centred)
    for cause, (left, up), start, end, curvature in _TRANSITIONS:
        arrow = {"arrowstyle": "-|>", "connectionstyle": f"arc3,rad={curvature}", "color": SOFT_INK}
        ax.annotate("", end, start, arrowprops=arrow)
        style.write(ax, left, up, cause, color=INK, fontsize=9, **centred)
    style.write_title(ax, "A Raft node becomes leader only by way of an election")
    return ax
