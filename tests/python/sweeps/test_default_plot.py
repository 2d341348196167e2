"""The plain call draws a sweep of any size, and mixes no points that were joined with ``+``."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import pytest
from matplotlib.axes import Axes

import electionlab as el
from tests.python.cli.helpers import call, in_a_folder  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")

DELAY, LOSS = "network.one_way_delay_ms", "network.loss_probability"
FAMILIES = [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.ZkRecipe, el.Lease]
LAN, WAN = el.Network(one_way_delay_ms=(5, 10)), el.Network(one_way_delay_ms=(30, 40))


@pytest.fixture(autouse=True)
def _close_figures() -> Iterator[None]:
    yield
    plt.close("all")


def sweep(over: Any, protocol: Any = None, **options: Any) -> el.sweeps.Sweep:
    return el.sweep(protocol or el.Raft(5), over, **{"trials": 30, "seed": 1, **options})


def shown(ax: Axes) -> list[float]:
    """Returns the values of a heat map's cells, or those of the curves that are in view."""
    if ax.images:
        return sorted(ax.images[0].get_array().compressed())
    low, high = ax.get_ylim()
    return sorted(
        y for bars in ax.containers for y in bars.lines[0].get_ydata() if low <= y <= high
    )


def medians(result: el.sweeps.Sweep) -> Any:
    return pytest.approx(sorted(result.estimates("agreed_ms").value_ms))


def test_twelve_points_keep_their_distributions() -> None:
    ax = sweep({DELAY: range(1, 13)}).plot()
    assert sum(str(line.get_gid()).startswith("ecdf-") for line in ax.lines) == 12


@pytest.mark.parametrize("family", FAMILIES)
def test_more_points_get_curves_over_the_parameter_with_most_values(family: Any) -> None:
    result = sweep({"nodes": [3, 5, 7], DELAY: range(1, 6)}, family(5))
    ax = result.plot()
    assert (len(ax.containers), "delay" in ax.get_xlabel()) == (3, True)
    assert shown(ax) == medians(result)


@pytest.mark.parametrize(("sizes", "is_heat_map"), [(7, False), (8, True)])
def test_a_grid_gets_a_heat_map_if_it_has_too_many_curves(sizes: int, is_heat_map: bool) -> None:
    result = sweep({"nodes": range(3, 3 + sizes), DELAY: range(1, 9)})
    ax = result.plot()
    assert bool(ax.images) == is_heat_map
    assert shown(ax) == medians(result)


@pytest.mark.parametrize(
    "over",
    [
        {"nodes": [3, 5, 7], DELAY: [1, 2, 3, 4], LOSS: [0, 0.01, 0.02]},
        el.sweeps.zipped({"nodes": range(3, 16), DELAY: range(1, 14)}),
    ],
)
def test_if_no_picture_fits_the_error_names_a_call_that_works(over: Any) -> None:
    result = sweep(over)
    with pytest.raises(ValueError, match="curves") as error:
        result.plot()
    (advice,) = re.findall(r"plot_lines\(.*?\)", str(error.value))
    assert shown(eval(f"result.{advice}", {"result": result}))


@pytest.mark.parametrize(
    ("sizes", "axes"), [(2, ["--x", DELAY]), (8, ["--x", DELAY, "--y", "nodes"])]
)
def test_the_command_chooses_the_same_picture(sizes: int, axes: list[str]) -> None:
    over = f'nodes = {[*range(3, 3 + sizes)]}\n"{DELAY}" = {[*range(1, 10)]}'
    Path("s.toml").write_text(f'protocol = "bully"\ntrials = 10\n[over]\n{over}', encoding="utf-8")
    call("sweep", "s.toml", "--plot", "plain.png")
    call("sweep", "s.toml", "--plot", "named.png", *axes)
    assert Path("plain.png").read_bytes() == Path("named.png").read_bytes()


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize(("guess", "name"), [("loss", LOSS), ("latency_ms", DELAY)])
def test_a_guess_leads_to_the_setting_of_the_network(family: Any, guess: str, name: str) -> None:
    with pytest.raises(ValueError, match=f"^{guess}: did you mean '{name}'"):
        sweep({guess: [0.01, 0.02]}, family(5))
    assert len(sweep({name: [0.01, 0.02]}, family(5))) == 2


def test_a_heat_map_is_not_left_to_a_pdf_viewer_to_enlarge() -> None:
    ax = sweep({"nodes": [3, 5], DELAY: [1, 2]}).plot_heatmap("nodes", DELAY, size="column")
    ax.figure.savefig("map.pdf")
    widths = re.findall(rb"/Width (\d+)", Path("map.pdf").read_bytes())
    assert max(map(int, widths)) >= 0.99 * ax.bbox.width


@pytest.mark.parametrize("other", [{"network": WAN}, {"protocol": el.Bully(5)}])
@pytest.mark.parametrize("draw", ["plot", "plot_lines", "plot_heatmap"])
def test_points_that_differ_in_an_unswept_setting_are_not_mixed(draw: str, other: Any) -> None:
    over = {"nodes": [3, 4, 5, 7], LOSS: [0, 0.01]}
    joined = sweep(over, network=LAN) + sweep(over, **other)
    names = {"plot": [], "plot_lines": ["nodes"], "plot_heatmap": ["nodes", LOSS]}[draw]
    with pytest.raises(ValueError, match="same swept values but other settings"):
        getattr(joined, draw)(*names)


def test_more_trials_and_more_points_can_be_joined_and_drawn() -> None:
    joined = sweep({"nodes": [3, 5]}) + sweep({"nodes": [5, 7]}, first_trial=30)
    assert joined.trials == (30, 60, 30)
    assert shown(joined.plot_lines("nodes")) == medians(joined)
