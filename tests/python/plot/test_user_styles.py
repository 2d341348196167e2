"""Our own figures look the same under a user's colours and layout, but take the user's fonts."""

from __future__ import annotations

import io
from typing import Any

import matplotlib.pyplot as plt
import pytest

import electionlab as el
from tests.support import settled

STYLE: Any = [
    "seaborn-v0_8-deep",
    "dark_background",
    {"axes.grid": True, "figure.autolayout": True},
]
OVER = {"nodes": [3, 5], "network.loss_probability": [0, 0.01]}
PLOTS = {
    "run": lambda: settled(el.ZkRecipe(3)).trace.plot(),
    "votes": lambda: settled(el.Raft(3)).trace.plot_votes(),
    "roles": lambda: settled(el.Paxos(3)).trace.plot_roles(),
    "cluster": lambda: settled(el.Ring(3)).plot(),
    "histogram": lambda: el.sweep(el.Lease(3), trials=100).plot_histogram(),
    "heat map": lambda: el.sweep(el.Bully(3), OVER, trials=100).plot_heatmap(*OVER),
}


def pictures(name: str) -> bytes:
    """Shows a plot as a notebook does, and then saves it with the user's own title."""
    ax, out = PLOTS[name](), io.BytesIO()
    ax.figure.canvas.print_figure(out, format="png", facecolor=ax.figure.get_facecolor())
    ax.set_title("Mine", loc="left")
    ax.figure.savefig(out, format="png")
    plt.close(ax.figure)
    return out.getvalue()


@pytest.mark.slow
@pytest.mark.parametrize("name", PLOTS)
def test_a_style_changes_no_pixel_and_stays_in_force(name: str) -> None:
    plain = pictures(name)
    with plt.style.context(STYLE):
        before = dict(plt.rcParams)
        assert pictures(name) == plain
        assert dict(plt.rcParams) == before


def test_a_notebook_shows_the_same_cluster_under_a_style() -> None:
    cluster = settled(el.Raft(3))
    plain = cluster._repr_html_()
    with plt.style.context(STYLE):
        assert cluster._repr_html_() == plain


def test_the_users_fonts_and_axes_are_left_alone() -> None:
    trace = settled(el.Raft(3)).trace
    with plt.style.context(["dark_background", {"font.family": "serif"}]):
        assert trace.plot().xaxis.label.get_family() == ["serif"]
        assert trace.plot(ax=plt.subplots()[1]).get_facecolor() == (0, 0, 0, 1)
    plt.close("all")
