"""On shared or logarithmic axes, a plot shows all its data under true labels, or it refuses."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import math
import warnings
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any

import matplotlib.pyplot as plt
import numpy as np
import pytest
from matplotlib.axes import Axes
from matplotlib.axis import Axis
from matplotlib.container import BarContainer

import electionlab as el
from electionlab import plot
from electionlab.classroom.case_studies.panels import Bars, Holders
from electionlab.studies.comparison import plot as comparison

pytestmark = pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
#: Matplotlib 3.10.0 warns inside ``ax.clear()`` if the axes share a logarithmic axis.
clears_a_log_axis = pytest.mark.filterwarnings("ignore:Attempt to set non-positive")

#: A mark's x and y, and then any value that it carries. On an axis with names, a place is a name.
Mark = tuple[Any, ...]
Panels = list[list[Mark]]

# Each plot gets these results. SLOW has the names of FAST, but numbers that lie far from its own.
FAST, SLOW, RENAMED = "fast", "slow", "renamed"
SEED = 1


@pytest.fixture(autouse=True)
def _close_figures() -> Iterator[None]:
    yield
    plt.close("all")


# --- the results ----------------------------------------------------------------------------------


def timeout_ms(variant: str) -> int:
    return 1200 if variant == SLOW else 150


def raft(variant: str, nodes: Any = 5, kind: Any = el.Raft) -> Any:
    return kind(nodes, election_timeout_ms=(timeout_ms(variant), 2 * timeout_ms(variant)))


def sweep(variant: str, over: dict[str, Any]) -> el.sweeps.Sweep:
    return el.sweep(raft(variant), over, trials=100, seed=SEED)


@functools.cache
def over_nodes(variant: str) -> el.sweeps.Sweep:
    return sweep(variant, {"nodes": [7, 9] if variant == RENAMED else [3, 5]})


@functools.cache
def over_many_nodes(variant: str) -> el.sweeps.Sweep:
    return sweep(variant, {"nodes": range(20, 33) if variant == SLOW else range(3, 16)})


def networks(variant: str) -> dict[str, el.Network]:
    named = {"LAN": el.Network(one_way_delay_ms=2), "WAN": el.Network(one_way_delay_ms=20)}
    return dict(reversed(named.items())) if variant == RENAMED else named


@functools.cache
def over_networks(variant: str) -> el.sweeps.Sweep:
    return sweep(variant, {"network": networks(variant)})


@functools.cache
def over_both(variant: str) -> el.sweeps.Sweep:
    nodes = [7, 9] if variant == RENAMED else [3, 5]
    return sweep(variant, {"network": networks(variant), "nodes": nodes})


@functools.cache
def tail(variant: str) -> el.sweeps.Tail:
    above_ms = (3 if variant == SLOW else 6) * timeout_ms(variant)
    return el.sweeps.tail(raft(variant), above_ms, particles=200, max_repetitions=16, seed=SEED)


@functools.cache
def tradeoff(variant: str) -> el.sweeps.Tradeoff:
    low, loss = (600, 0.4) if variant == SLOW else (150, 0.05)
    over = {"election_timeout_ms": [(low, 2 * low), (low + 50, 2 * low + 100)]}
    lossy = el.Network(loss_probability=loss)
    return el.sweeps.tradeoff(el.Raft(3), over, network=lossy, trials=100, seed=SEED)


@functools.cache
def detector_curve(variant: str) -> Any:
    timeouts = [140, 150] if variant == SLOW else [55, 60]
    return el.studies.detector_curve({"fixed": timeouts}, trials=20, seed=SEED)


@functools.cache
def failover(variant: str) -> el.Cluster:
    nodes = ["ann", "bob", "cy"] if variant == RENAMED else 3
    cluster = el.Cluster(raft(variant, nodes, el.RaftLog), seed=SEED)
    for _ in range(3 if variant == SLOW else 1):
        cluster.run_until_leader(agreed=True)
        cluster.propose("x=1")
        cluster.run_for(50)
        cluster.crash("leader", restart_after_ms=4 * timeout_ms(variant))
        cluster.run_for(5 * timeout_ms(variant))
    return cluster


def trace(variant: str) -> el.Trace:
    return failover(variant).trace


@functools.cache
def counterexample(variant: str) -> Any:
    bully = el.Bully(["ann", "bob", "cy"] if variant == RENAMED else 3)
    bounds = el.checker.Bounds(copies=1)
    return el.check(bully, "one_leader_at_a_time", bounds=bounds).counterexample


@functools.cache
def exhibit(_: str) -> Any:
    return el.museum.run("double-vote")


@functools.cache
def compared(variant: str) -> Any:
    protocols = ["bully", "lease"] if variant == RENAMED else ["raft", "ring"]
    size = {"nodes": 9, "timeout_ms": 4000} if variant == SLOW else {"timeout_ms": 1000}
    return el.compare(protocols, runs=3, trials=20, hours=1, seed=SEED, **size)


@functools.cache
def fig16(variant: str) -> Any:
    curves = ["150-155", "150-300"] if variant == SLOW else ["150-200", "12-24"]
    return el.studies.fig16.run(trials=20, curves=curves, seed=SEED)


@functools.cache
def case(variant: str) -> Any:
    """Kafka's case has the kinds of panel that no other plot draws."""
    result = el.classroom.cases["kafka"].run(runs=3, seed=SEED)
    if variant != RENAMED:
        return result
    return dataclasses.replace(result, panels=result.panels[::-1])


# --- the marks that each result must get, and those that were drawn -------------------------------


def median(point: el.sweeps.Sweep) -> float:
    return point.estimate("agreed_ms", "median").value


def medians(*names: str) -> Callable[[el.sweeps.Sweep], Panels]:
    """On an axis of a heat map, numbers are names too."""
    place = str if len(names) > 1 else lambda value: value
    return lambda result: [
        [(*(place(p.points[0].values[n]) for n in names), median(p)) for p in result]
    ]


def drawn_estimates(ax: Axes) -> list[Mark]:
    return [tuple(xy) for bars in ax.containers for xy in bars.lines[0].get_xydata()]


def drawn_cells(ax: Axes) -> list[Mark]:
    return [(x, y, value) for (y, x), value in np.ndenumerate(ax.images[0].get_array())]


def shares(result: el.sweeps.Sweep, *, above: bool = False) -> Panels:
    """Counts the trials up to each value. A tail leaves out its fall to 0."""
    marks = []
    for times in (point.column("agreed_ms") for point in result):
        for x in sorted(set(times))[:-1] if above else set(times):
            marks.append((x, np.mean(times > x if above else times <= x)))
    return [marks]


def with_gid(ax: Axes, *starts: str) -> list[Any]:
    return [one for one in ax.get_children() if str(one.get_gid()).startswith(starts)]


def drawn_lines(*starts: str, part: slice = slice(None)) -> Callable[[Axes], list[Mark]]:
    return lambda ax: [tuple(xy) for one in with_gid(ax, *starts) for xy in one.get_xydata()[part]]


def ends_of_rows(result: el.sweeps.Sweep) -> Panels:
    rows = {str(point.points[0].values["nodes"]): point.column("agreed_ms") for point in result}
    return [[(end(times), name) for name, times in rows.items() for end in (min, max)]]


def drawn_ends_of_rows(ax: Axes) -> list[Mark]:
    marks = []
    for row in range(len(with_gid(ax, "summary-"))):
        filled = []
        for bars in with_gid(ax, f"histogram-{row}-"):
            tops, edges, bases = bars.get_data()
            filled += [*(edges[:-1] + np.diff(edges) / 2)[tops > bases]]
        marks += [(end(filled), 0.3 - row) for end in (min, max)]
    return marks


def reigns(*traces: el.Trace) -> Panels:
    return [[(r.from_ms, f"node {r.node}") for r in t.leaders().itertuples()] for t in traces]


def drawn_reigns(ax: Axes) -> list[Mark]:
    boxes = [
        path.get_extents() for bars in with_gid(ax, "role-leader") for path in bars.get_paths()
    ]
    return [(box.x0, box.intervaly.mean()) for box in boxes]


def drawn_texts(*starts: str) -> Callable[[Axes], list[Mark]]:
    """Reads the texts of a drawing, whose places mean nothing as long as they are in view."""

    def read(ax: Axes) -> list[Mark]:
        texts = with_gid(ax, *starts) if starts else ax.texts
        return [(*text.get_position(), text.get_text()) for text in texts]

    return read


def anywhere(values: Any) -> Panels:
    return [[(None, None, value) for value in values]]


def entries(cluster: el.Cluster) -> Panels:
    logs = {label: range(1, len(node.log) + 1) for label, node in cluster.nodes.items()}
    return anywhere(f"log-{node}-{index}" for node, log in logs.items() for index in log)


def drawn_entries(ax: Axes) -> list[Mark]:
    to_data = ax.transData.inverted()
    return [
        (*to_data.transform(cell.get_window_extent().get_points()).mean(axis=0), cell.get_gid())
        for cell in with_gid(ax, "log-")
        if cell in ax.patches
    ]


def two_leaders(result: Any) -> Panels:
    faults = comparison.FAULTS.items()
    cells = [
        (f.label, n, result._two_leaders_text(n, k)) for k, f in faults for n in result.protocols
    ]
    return [cells]


def drawn_table(ax: Axes) -> list[Mark]:
    return [(*text.get_position(), text.get_text()) for text in ax.texts if not text.get_gid()]


def failover_times(result: Any) -> Panels:
    return [[(result.measurement(n, "failover_ms_p50").value, n) for n in result.protocols]]


def costs(result: Any) -> Panels:
    found = [one for one in result.measurements if one.metric == "failover_messages"]
    nodes = max(one.nodes for one in found)
    return [[(one.value, one.protocol) for one in found if one.nodes == nodes]]


def drawn_bars(ax: Axes) -> list[Mark]:
    bars = [bar for each in ax.containers if isinstance(each, BarContainer) for bar in each]
    return [(bar.get_x() + bar.get_width(), bar.get_center()[1]) for bar in bars]


def drawn_comparison(ax: Axes) -> list[Mark]:
    if ax.lines:
        return [tuple(xy) for xy in ax.lines[0].get_xydata()]
    return drawn_table(ax) if ax.get_xlabel() else drawn_bars(ax)


def percentages(result: Any) -> Panels:
    panels = []
    for curves in (el.studies.fig16.TOP, el.studies.fig16.BOTTOM):
        samples = [times for curve, times in result.failover_ms.items() if curve in curves]
        finished = [(sorted(times[~np.isnan(times)]), len(times)) for times in samples]
        panels.append([(x, 100 * k / n) for xs, n in finished for k, x in enumerate(xs, 1)])
    return panels


def drawn_steps(ax: Axes) -> list[Mark]:
    steps = [line for line in ax.lines if line.get_drawstyle() == "steps-post"]
    return [tuple(xy) for line in steps for xy in line.get_xydata()[1:]]


def ends_of_bars(result: Any) -> Panels:
    panels: Panels = []
    for panel in result.panels:
        if isinstance(panel, Holders):
            panels.append(
                [(end, name) for name, spans in panel.lanes.items() for _, end, _ in spans]
            )
        else:
            assert isinstance(panel, Bars)
            panels.append([(x, name) for one in panel.values.values() for name, x in one.items()])
    return panels


# --- the plots ------------------------------------------------------------------------------------


@dataclasses.dataclass(frozen=True)
class Plot:
    """A public plot, and how to check it.

    Attributes:
        function: Takes a result, then ``arguments``, and ``ax``.
        result: Returns the result of FAST, SLOW or RENAMED.
        expected: Returns the marks of each panel from the result's own numbers.
        drawn: Reads the marks from a panel. Their places are numbers.
        labels: A part of the label of the x axis, and one of the y axis, in the first panel.
        named: The axes that have names, which RENAMED changes.
        tolerance: The relative error of a place.
    """

    function: Callable[..., Any]
    result: Callable[[str], Any]
    expected: Callable[[Any], Panels]
    drawn: Callable[[Axes], list[Mark]]
    labels: tuple[str, str] = ("", "")
    named: str = ""
    arguments: tuple[str, ...] = ()
    tolerance: float = 1e-4

    def draw(self, variant: str, panels: Any) -> None:
        result = self.result(variant)
        given = () if result is None else (result, *self.arguments)
        self.function(*given, ax=panels[0] if len(panels) == 1 else panels)


Sweep, TIME = el.sweeps.Sweep, "failover time (ms)"
STEPS = drawn_lines("ecdf-", "survival-", part=slice(1, -1))
SETTINGS = drawn_lines("setting", "best")
LANES = (drawn_reigns, ("time", ""), "y")
VOTES = (trace, lambda t: anywhere(map(str, t.votes().voter)), drawn_texts("voter"))
NODES = (failover, lambda c: anywhere(map(str, c.labels)), drawn_texts("label-"))
PLOTS = {
    "sweep": Plot(Sweep.plot, over_many_nodes, medians("nodes"), drawn_estimates, ("nodes", TIME)),
    "lines": Plot(
        Sweep.plot_lines,
        over_nodes,
        medians("nodes"),
        drawn_estimates,
        ("nodes", TIME),
        "",
        ("nodes",),
    ),
    "named_lines": Plot(
        Sweep.plot_lines,
        over_networks,
        medians("network"),
        drawn_estimates,
        ("network", TIME),
        "x",
        ("network",),
    ),
    "heatmap": Plot(
        Sweep.plot_heatmap,
        over_both,
        medians("network", "nodes"),
        drawn_cells,
        ("network", "nodes"),
        "xy",
        ("network", "nodes"),
    ),
    "ecdf": Plot(Sweep.plot_ecdf, over_nodes, shares, STEPS, (TIME, "at or below")),
    "ecdf_of_arrays": Plot(
        functools.wraps(plot.plot_ecdf)(
            lambda result, ax: plot.plot_ecdf([p.column("agreed_ms") for p in result], ax=ax)
        ),
        over_nodes,
        shares,
        STEPS,
        ("time (ms)", "at or below"),
    ),
    "survival": Plot(
        Sweep.plot_survival,
        over_nodes,
        functools.partial(shares, above=True),
        STEPS,
        (TIME, "above"),
    ),
    # The middle of a bin stands for its values.
    "histogram": Plot(
        Sweep.plot_histogram,
        over_nodes,
        ends_of_rows,
        drawn_ends_of_rows,
        (TIME, "nodes"),
        "y",
        tolerance=0.1,
    ),
    "tail": Plot(
        el.sweeps.Tail.plot,
        tail,
        lambda result: [[(ms, one.value) for ms, one in result.curve.items()]],
        drawn_lines("survival-"),
        (TIME, "probability"),
    ),
    "tradeoff": Plot(
        el.sweeps.Tradeoff.plot,
        tradeoff,
        lambda result: [
            [(s.spurious_per_month.value, s.failover_ms.value) for s in result.settings]
        ],
        SETTINGS,
        ("spurious elections", TIME),
    ),
    "detectors": Plot(
        el.studies.plot_detector_curve,
        detector_curve,
        lambda table: [list(zip(table.mistakes_per_s, table.detection_ms, strict=True))],
        SETTINGS,
        ("mistakes", "detection time"),
    ),
    "space_time": Plot(el.Trace.plot, trace, reigns, *LANES),
    "roles": Plot(el.Trace.plot_roles, trace, reigns, *LANES),
    "timeouts": Plot(el.Trace.plot_timeouts, trace, reigns, *LANES),
    "plot_space_time": Plot(plot.plot_space_time, trace, reigns, *LANES),
    "plot_roles": Plot(plot.plot_roles, trace, reigns, *LANES),
    "plot_timeouts": Plot(plot.plot_timeouts, trace, reigns, *LANES),
    "counterexample": Plot(
        el.checker.Run.plot, counterexample, lambda run: reigns(run.trace), *LANES
    ),
    "exhibit": Plot(
        el.museum.Shown.plot,
        exhibit,
        lambda shown: reigns(shown.run.trace, shown.beside().run.trace),
        drawn_reigns,
    ),
    "votes": Plot(el.Trace.plot_votes, *VOTES),
    "plot_votes": Plot(plot.plot_votes, *VOTES),
    "logs": Plot(el.Cluster.plot_logs, failover, entries, drawn_entries),
    "plot_logs": Plot(plot.plot_logs, failover, entries, drawn_entries),
    "cluster": Plot(el.Cluster.plot, *NODES),
    "plot_cluster": Plot(plot.plot_cluster, *NODES),
    "raft_roles": Plot(
        plot.plot_raft_roles,
        lambda _: None,
        lambda _: anywhere(["follower", "candidate", "leader"]),
        lambda ax: drawn_texts()(ax)[:3],
    ),
    "guarantees": Plot(comparison.plot_guarantees, compared, two_leaders, drawn_table, named="y"),
    "failover_times": Plot(
        comparison.plot_failover_times, compared, failover_times, drawn_comparison, (TIME, ""), "y"
    ),
    "costs": Plot(comparison.plot_costs, compared, costs, drawn_bars, named="y"),
    "comparison": Plot(
        el.studies.Comparison.plot,
        compared,
        lambda result: two_leaders(result) + failover_times(result) + costs(result),
        drawn_comparison,
        named="y",
    ),
    "fig16": Plot(el.studies.fig16.Fig16.plot, fig16, percentages, drawn_steps, (TIME, "percent")),
    "case": Plot(el.classroom.CaseResult.plot, case, ends_of_bars, drawn_bars, named="y"),
}

# The limits that the gallery states under "Your own axes".
RUNS = {name for name, one in PLOTS.items() if one.drawn is drawn_reigns}
DRAWINGS = {"votes", "plot_votes", "logs", "plot_logs", "cluster", "plot_cluster", "raft_roles"}
TRADEOFFS = {"tradeoff", "detectors"}
#: The last panel sets the limits of a run's time axis, of a drawing and of a trade-off. So the
#: marks of an earlier panel are right, but may be out of view.
LAST_SETS_LIMITS = {"x": RUNS | DRAWINGS | TRADEOFFS, "y": DRAWINGS | TRADEOFFS}
#: A logarithmic axis distorts the time of a run, names, lanes and drawings.
DISTORTED_BY_LOG = {
    "x": RUNS | DRAWINGS | {"named_lines", "heatmap", "guarantees", "comparison", "case"},
    "y": RUNS | DRAWINGS | {name for name, one in PLOTS.items() if "y" in one.named},
}
#: These axes begin at 0. Matplotlib warns that a logarithmic one cannot, but shows the rest.
FROM_ZERO = {"x": {"costs"}, "y": {"ecdf", "ecdf_of_arrays", "fig16"}}
CASES = [
    (name, use, axis)
    for name in PLOTS
    for use in ("fast_then_slow", "slow_then_fast", "fast_then_renamed", "log")
    for axis in "xy"
    if use != "log" or name not in DISTORTED_BY_LOG[axis]
]


def name_at(axis: Axis, place: float) -> str:
    ticks = axis.get_majorticklocs()
    nearest = np.argmin(np.abs(ticks - place))
    assert abs(ticks[nearest] - place) < 0.5
    return " ".join(axis.get_major_formatter().format_ticks(ticks)[nearest].split())


def agrees(ax: Axes, drawn: Mark, expected: Mark, tolerance: float) -> bool:
    for axis, found, right in zip((ax.xaxis, ax.yaxis, None), drawn, expected, strict=False):
        if isinstance(right, str):
            if right != (found if axis is None else name_at(axis, found)):
                return False
        elif right is not None and not math.isclose(found, right, rel_tol=tolerance):
            return False
    return True


def check(one: Plot, variant: str, panels: Any, *, in_view: bool = True) -> None:
    labels = [" ".join(text.split()) for text in (panels[0].get_xlabel(), panels[0].get_ylabel())]
    assert all(part in label for part, label in zip(one.labels, labels, strict=True)), labels
    marks = one.expected(one.result(variant))
    assert marks[0]
    for ax, expected in zip(panels, marks, strict=True):
        drawn = one.drawn(ax)
        assert len(drawn) == len(expected)
        for mark in expected:
            assert any(agrees(ax, found, mark, one.tolerance) for found in drawn), (mark, drawn)
        for k, limits in enumerate([ax.get_xlim(), ax.get_ylim()] * in_view):
            hidden = [mark for mark in drawn if not min(limits) <= mark[k] <= max(limits)]
            assert not hidden, limits


@pytest.mark.slow
@pytest.mark.parametrize(("name", "use", "axis"), CASES)
def test_a_plot_shows_its_data_under_true_labels_or_refuses(name: str, use: str, axis: str) -> None:
    one, variants = PLOTS[name], [FAST] if use == "log" else use.split("_then_")
    rows = len(one.expected(one.result(FAST)))
    # Each result has a column, and panels of the same kind share the axis.
    size, shared = (8 * len(variants), 4 * rows), {f"share{axis}": "row"}
    figure, grid = plt.subplots(rows, len(variants), figsize=size, squeeze=False, **shared)
    if use == "log":
        plt.setp(grid, **{f"{axis}scale": "log"})
        if name in FROM_ZERO[axis]:
            warnings.filterwarnings("ignore", "Attempt to set non-positive")
    one.draw(variants[0], grid[:, 0])
    if variants[-1] == RENAMED and axis in one.named:
        with pytest.raises(ValueError, match=f"^ax: .*share{axis}"):
            one.draw(variants.pop(), grid[:, 1])
    elif use != "log":
        one.draw(variants[1], grid[:, 1])
    figure.draw_without_rendering()
    for variant, panels in zip(variants, grid.T, strict=False):
        is_cut = variant != variants[-1] and name in LAST_SETS_LIMITS[axis]
        check(one, variant, panels, in_view=not is_cut)


@pytest.mark.slow
@pytest.mark.parametrize("name", PLOTS)
def test_cleared_axes_take_any_result(name: str) -> None:
    """A cell that is run again, an animation and a slider all draw in this way."""
    one = PLOTS[name]
    _, grid = plt.subplots(len(one.expected(one.result(FAST))), figsize=(8, 8), squeeze=False)
    for variant in (SLOW, RENAMED, FAST):
        for ax in grid.flat:
            ax.clear()
        one.draw(variant, grid[:, 0])
        check(one, variant, grid[:, 0])


@pytest.mark.slow
@clears_a_log_axis
@pytest.mark.parametrize("clear_all_first", [False, True])
@pytest.mark.parametrize(
    ("name", "axis"),
    [
        *((name, "x") for name in ("ecdf", "survival", "tail", "histogram", "costs")),
        *((name, axis) for name in sorted(TRADEOFFS) for axis in "xy"),
    ],
)
def test_a_shared_axis_forgets_earlier_frames(name: str, axis: str, clear_all_first: bool) -> None:
    def limits_after(*frames: str) -> Any:
        _, panels = plt.subplots(2, **{f"share{axis}": True})
        for variant in frames:
            for ax in panels if clear_all_first else ():
                ax.clear()
            for ax in panels:
                if not clear_all_first:
                    ax.clear()
                PLOTS[name].draw(variant, [ax])
        return plt.getp(panels[0], f"{axis}lim")

    assert limits_after(SLOW, FAST, FAST, FAST) == pytest.approx(limits_after(FAST))


@clears_a_log_axis
def test_a_distribution_that_is_drawn_again_keeps_its_logarithmic_scale() -> None:
    _, panels = plt.subplots(2, sharex=True)
    for ax in (*panels, panels[0]):
        ax.clear()
        plot.plot_ecdf([1, 2, 3, 1000], ax=ax)
    assert [ax.get_xscale() for ax in panels] == ["log", "log"]


def test_a_second_plot_lines_is_refused_and_leaves_the_first() -> None:
    ax = over_nodes(FAST).plot_lines("nodes")
    with pytest.raises(ValueError, match=r"^ax: already holds a plot_lines"):
        over_nodes(FAST).plot_lines("nodes", "agreed_ms", "p90", ax=ax)
    check(PLOTS["lines"], FAST, [ax])
    assert ax.get_ylabel().startswith("median")


def test_a_logarithmic_axis_keeps_a_place_for_the_zeros_of_an_earlier_panel() -> None:
    _, (left, right) = plt.subplots(1, 2, sharey=True)
    left.set_yscale("log")
    over_nodes(SLOW).plot_lines("nodes", "split_votes", "median", ax=left)
    over_nodes(SLOW).plot_lines("nodes", "candidacies", "median", ax=right)
    assert drawn_estimates(left) == [(3, 0), (5, 0)]
    assert left.get_ylim()[0] <= 0 < 1 <= left.get_ylim()[1]


@pytest.mark.parametrize("draw", [Sweep.plot_ecdf, Sweep.plot_histogram])
def test_the_place_for_zero_is_the_same_with_more_panels(draw: Any) -> None:
    alone = draw(over_nodes(FAST), "split_votes", xscale="log")
    for ax in plt.subplots(3, sharex=True)[1]:
        draw(over_nodes(FAST), "split_votes", xscale="log", ax=ax)
    assert ax.xaxis.get_transform().linthresh == alone.xaxis.get_transform().linthresh == 1
    assert ax.get_xlim() == pytest.approx(alone.get_xlim())


def test_a_later_panel_may_add_lanes_but_not_reorder_or_drop_them() -> None:
    _, panels = plt.subplots(1, 3, sharey=True)
    trace(FAST).plot_roles(ax=panels[0], nodes=[1, 2])
    trace(FAST).plot_roles(ax=panels[1], nodes=[1, 2, 3])
    for nodes in ([1, 3, 2], [1, 2]):
        with pytest.raises(ValueError, match="sharey"):
            trace(FAST).plot_roles(ax=panels[2], nodes=nodes)


def test_the_users_own_tick_labels_cause_no_refusal() -> None:
    _, panels = plt.subplots(2, sharex=True)
    for ax, variant in zip(panels, (FAST, SLOW), strict=True):
        over_networks(variant).plot_lines("network", ax=ax)
        ax.set_xticks([0, 1], ["near", "far"])
    assert name_at(panels[0].xaxis, 1) == "far"


def test_a_tradeoff_does_not_turn_an_unknown_rate_into_a_number() -> None:
    table = detector_curve(FAST)
    # The widths of these panels differ by a rounding error, which must cause no refusal.
    _, panels = plt.subplots(1, 5, sharex=True, figsize=(24, 4))
    for ax in panels[:-1]:
        el.studies.plot_detector_curve(table.assign(mistakes_per_s=[1.0, math.nan]), ax=ax)
    with pytest.raises(ValueError, match="sharex"):
        el.studies.plot_detector_curve(table, ax=panels[-1])
    assert name_at(ax.xaxis, SETTINGS(ax)[-1][0]) == "unknown"


def public_functions(module: ModuleType) -> Iterator[Any]:
    names = [n for n in dir(el) if not n.startswith("_")] if module is el else module.__all__
    for value in (getattr(module, name) for name in names):
        if inspect.ismodule(value):
            yield from public_functions(value)
        elif inspect.isclass(value):
            methods = inspect.getmembers(value, inspect.isfunction)
            yield from (method for name, method in methods if not name.startswith("_"))
        elif inspect.isfunction(value):
            yield value


def test_every_public_plot_is_in_the_table() -> None:
    public = {
        f.__qualname__ for f in public_functions(el) if "ax" in inspect.signature(f).parameters
    }
    assert "Sweep.plot" in public
    assert public - {one.function.__qualname__ for one in PLOTS.values()} == set()
