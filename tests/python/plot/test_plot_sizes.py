"""Figures for papers and slides: their widths, their legends, and invalid sizes."""

from __future__ import annotations

import functools
import importlib
import inspect
import itertools
import pkgutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import pytest

import electionlab as el
from electionlab import plot
from electionlab.plot import sizes

#: The places that define plots: the plot package, and the modules of the plotted results.
MODULES = [
    importlib.import_module(info.name)
    for info in pkgutil.walk_packages(el.__path__, "electionlab.")
    if info.name.startswith("electionlab.plot.") or info.name.endswith(".plot")
]


@pytest.fixture(autouse=True)
def figures_are_closed(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("MPLBACKEND", "Agg")
    yield
    plt.close("all")


@pytest.fixture(scope="module")
def cluster() -> el.Cluster:
    made = el.Cluster(el.Raft(5), seed=7)
    made.run_until_leader(agreed=True)
    made.crash("leader")
    made.run_until_leader(agreed=True)
    return made


@functools.cache
def swept(*nodes: int) -> el.sweeps.Sweep:
    over = {"nodes": list(nodes), "heartbeat_interval_ms": [20, 40]}
    return el.sweep(el.Raft(5), over, trials=10, seed=1)


DRAW: dict[str, Callable[[el.Cluster, Any], Any]] = {
    "space_time": lambda cluster, size: cluster.trace.plot(size=size),
    "roles": lambda cluster, size: cluster.trace.plot_roles(size=size),
    "timeouts": lambda cluster, size: cluster.trace.plot_timeouts(size=size),
    "votes": lambda cluster, size: cluster.trace.plot_votes(size=size),
    "histogram": lambda cluster, size: swept(3, 5).plot_histogram(size=size),
    "ring": lambda cluster, size: cluster.plot(size=size),
    "ecdf": lambda cluster, size: plot.plot_ecdf([1.0, 2.0], size=size),
    "lines": lambda cluster, size: swept(3, 5).plot_lines("nodes", "agreed_ms", size=size),
    "sweep_ecdf": lambda cluster, size: swept(3, 5).plot_ecdf("agreed_ms", size=size),
    "museum": lambda cluster, size: el.museum.run("bully-asks-lower").plot(size=size),
    "case": lambda cluster, size: el.classroom.cases["handover"].run(runs=1).plot(size=size),
    "detectors": lambda cluster, size: el.studies.plot_detector_curve(
        el.studies.detector_curve({"fixed": [100, 200]}, trials=3), size=size
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(("name", "size"), [*itertools.product(DRAW, ("paper", "slide"))])
def test_a_figure_has_the_width_that_was_asked_for(
    name: str, size: str, cluster: el.Cluster
) -> None:
    ax = DRAW[name](cluster, size)
    figure = ax.get_figure(root=True)
    assert figure is not None
    form = sizes.FORMATS[size]
    assert figure.get_figwidth() == form.width_in
    assert figure.dpi == form.dpi
    figure.canvas.draw()
    legend = ax.get_legend()
    if name in ("space_time", "roles", "votes", "ring", "museum", "case") or (name, size) == (
        "lines",
        "slide",
    ):
        assert legend is None
        return
    assert legend is not None
    box, below = legend.get_window_extent(), ax.xaxis.label.get_window_extent()
    if ax.axison:
        assert box.y1 < below.y0, "the legend stands below what is written at the axis"


#: All plots, including those without a legend.
ALL = {
    **DRAW,
    "heatmap": lambda cluster, size: swept(*range(3, 16)).plot_heatmap(
        "nodes", "heartbeat_interval_ms", "agreed_ms", size=size
    ),
    "fig16": lambda cluster, size: el.studies.fig16.run(5, curves=["150-300"]).plot(size=size),
    "comparison": lambda cluster, size: compared().plot(size=size),
}


@functools.cache
def compared() -> el.studies.Comparison:
    return el.compare(["bully", "raft"], runs=1, trials=5, hours=1)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "size"), [*itertools.product(ALL, ("screen", "paper", "slide"))])
@pytest.mark.cross_product
def test_everything_drawn_is_inside_the_figure(
    name: str, size: str, cluster: el.Cluster, tmp_path: Path
) -> None:
    figure = ALL[name](cluster, size).get_figure(root=True)
    assert figure is not None
    figure.draw_without_rendering()
    drawn, (width, height) = figure.get_tightbbox(), figure.get_size_inches()
    assert drawn.x0 >= 0
    assert drawn.y0 >= 0
    assert drawn.x1 <= width
    assert drawn.y1 <= height
    panels = [ax.get_tightbbox() for ax in figure.axes if ax.get_label() != "<colorbar>"]
    for one, other in itertools.combinations(panels, 2):
        assert not one.overlaps(other), "no panel's legend lies on another panel"
    figure.savefig(tmp_path / "picture.pdf")
    written = (tmp_path / "picture.pdf").read_bytes()
    assert b"/FontFile2" in written, "a TrueType font is embedded"
    assert b"/Type3" not in written


@pytest.mark.slow
@pytest.mark.parametrize("size", sizes.FORMATS)
def test_numbers_in_a_heat_map_do_not_overlap(size: Any) -> None:
    for columns in (3, 13, 40):
        over = {"nodes": range(3, 3 + columns), "heartbeat_interval_ms": [20, 40]}
        result = el.sweep(el.Raft(5), over, trials=2, seed=1)
        ax = result.plot_heatmap("nodes", "heartbeat_interval_ms", "agreed_ms", size=size)
        ax.get_figure(root=True).draw_without_rendering()  # type: ignore[union-attr]
        cells = [text for text in ax.texts if text.get_position()[1] in (0, 1)]
        cells = [text for text in cells if text.get_transform().contains_branch(ax.transData)]
        assert (len(cells) == 2 * columns) or (
            columns > (3 if size == "column" else 13) and not cells
        )
        boxes = [text.get_window_extent() for text in cells]
        for one, other in itertools.combinations(boxes, 2):
            assert not one.overlaps(other)


@pytest.mark.slow
@pytest.mark.parametrize("name", DRAW)
def test_the_default_size_is_screen(name: str, cluster: el.Cluster) -> None:
    plain = DRAW[name](cluster, None).get_figure(root=True)
    screen = DRAW[name](cluster, "screen").get_figure(root=True)
    assert plain is not None
    assert screen is not None
    assert tuple(plain.get_size_inches()) == tuple(screen.get_size_inches())


def test_bad_sizes_are_refused_without_side_effects(cluster: el.Cluster) -> None:
    for bad in ("poster", "column", 7, ("paper",)):
        with pytest.raises(ValueError, match=r"size=.*screen, paper, slide"):
            cluster.trace.plot(size=bad)
    axes = plt.figure().add_subplot()
    with pytest.raises(ValueError, match=r"size='paper'.*must be left out"):
        cluster.trace.plot(ax=axes, size="paper")
    with pytest.raises(ValueError, match="end_ms"):
        cluster.trace.plot(size="paper", end_ms=-1)
    assert sizes.current() is sizes.FORMATS["screen"]


def test_every_plot_supports_every_size() -> None:
    found = {
        name: function
        for module in MODULES
        for name, function in vars(module).items()
        if name.startswith("plot_") and inspect.isfunction(function)
    }
    assert len(found) >= 14
    for name, function in found.items():
        assert "size" in inspect.signature(function).parameters, name
        assert hasattr(function, "__wrapped__"), name


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["heatmap", "lines", "survival", "ecdf", "tail"])
def test_a_chart_with_long_labels_fits_one_column(kind: str, tmp_path: Path) -> None:
    long = "Raft_with_a_name_that_has_no_spaces_and_goes_on_and_on, in version"
    x = "heartbeat_interval_ms"
    over: Any = {"protocol": {f"{long} {k}": el.Raft(3 + k) for k in range(6)}, x: [20, 40]}
    result = el.sweep(over=over, trials=50)
    metric = "no_connected_leader_ms"
    if kind == "tail":
        tail = el.sweeps.tail(el.Raft(3), 600, relative_error=0.5, particles=200)
        ax = tail.plot(label=long, size="column")
    else:
        names = {"heatmap": (x, "protocol"), "lines": ("protocol",)}.get(kind, ())
        ax = getattr(result, f"plot_{kind}")(*names, metric, size="column")
    figure: Any = ax.figure
    drawn = figure.get_tightbbox()
    assert (drawn.min >= 0).all()
    assert (drawn.max <= figure.get_size_inches()).all()
    assert not ax.get_title("left")
    assert not [text for text in ax.texts if text.get_gid() == "caption"]
    figure.savefig(tmp_path / "figure.pdf")
    written = (tmp_path / "figure.pdf").read_bytes()
    assert b"/MediaBox [ 0 0 244.8 " in written
    assert b"/FontFile2" in written
    assert b"/Type3" not in written
