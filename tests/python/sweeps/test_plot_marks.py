"""A sweep's plots show what the data say, and no more: bounds, open ends, scales and tails."""

from __future__ import annotations

import dataclasses
import functools
import io
import math
import tracemalloc
from collections.abc import Iterator
from typing import Any, cast

import matplotlib.pyplot as plt
import numpy as np
import pytest
from matplotlib.axes import Axes
from matplotlib.colors import LogNorm, Normalize, SymLogNorm
from matplotlib.figure import Figure
from scipy import stats

import electionlab as el
from electionlab.sweeps import Sweep
from electionlab.sweeps.plot_text import caption
from electionlab.sweeps.plot_text import legend as legend_names
from electionlab.types import UsageWarning

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning"),
]

HORIZON = 60_000.0
LATE = math.nan


@pytest.fixture(autouse=True)
def _close_figures() -> Iterator[None]:
    yield
    plt.close("all")


@functools.cache
def one_point() -> Any:
    return el.sweep(el.Raft(5), experiment=el.experiments.leader_crash(), trials=1).points[0]


def made(columns: dict[Any, Any], metric: str = "agreed_ms") -> Sweep:
    """A sweep with the given trials for each value of x, or of (x, y). NaN is a censored trial."""
    points, chunks = [], []
    for key, given in columns.items():
        x, y = key if isinstance(key, tuple) else (key, 0)
        points.append(dataclasses.replace(one_point(), values={"x": x, "y": y}, id=str(key)))
        values = np.asarray(given)
        flags = {
            "measured": np.ones(values.size, np.uint8),
            "censored": np.isnan(values).view("u1"),
            "violated": np.zeros(values.size, np.uint8),
        }
        chunks.append([(0, {metric: values, **flags})])
    return Sweep._from_chunks(points, chunks, seed=1)


def around(value: float, trials: int = 1000) -> Any:
    return value * np.linspace(0.9, 1.1, trials)


def curve(ax: Axes) -> Any:
    """The first curve of `plot_lines`, as its line, its caps and its bars."""
    return cast("Any", ax.containers[0]).lines


def axes() -> Axes:
    return Figure().add_subplot()


def marked(ax: Axes, gid: str) -> list[Any]:
    return [artist for artist in ax.get_children() if artist.get_gid() == gid]


def words(ax: Axes) -> list[str]:
    legend = ax.get_legend()
    assert legend is not None
    return [text.get_text().replace("\n", " ") for text in legend.get_texts()]


# --- lower bounds, open intervals and warnings ----------------------------------------------------


def test_a_censored_point_is_an_arrow_at_its_bound_and_not_part_of_the_curve() -> None:
    result = made({1: [LATE] * 10, 2: [100.0] * 5 + [LATE] * 5, 3: around(200)})
    with pytest.warns(UsageWarning) as caught:
        ax = result.plot_lines("x", "agreed_ms", "mean", ax=axes())
    assert len(caught) == 1
    arrows = [tuple(arrow.get_xydata()[0]) for arrow in marked(ax, "lower-bound")]
    assert arrows == [(1, HORIZON), (2, (100 + HORIZON) / 2)]
    assert [text.get_text() for text in marked(ax, "bound-text")] == ["> 60,000 ms", "> 30,050 ms"]
    np.testing.assert_allclose(curve(ax)[0].get_ydata(), [math.nan, math.nan, 200])
    assert ax.get_xlim()[0] < 1
    assert ax.get_ylim()[1] > HORIZON
    assert "> 30,050 ms" in ax.get_title(loc="left")
    assert "2 of 3" in ax.get_title(loc="left")


def test_a_censored_cell_is_grey() -> None:
    result = made({(1, 1): around(200), (2, 1): [LATE] * 10, (1, 2): around(400)})
    ax = result.plot_heatmap("x", "y", "agreed_ms", "mean", ax=axes())
    (image,), (grey,) = ax.images, marked(ax, "lower-bound")
    np.testing.assert_allclose(np.asarray(image.get_array()), [[200, math.nan], [400, math.nan]])
    assert (image.norm.vmin, image.norm.vmax) == pytest.approx((200, 400))
    assert len(set(grey.get_facecolor()[0, :3])) == 1
    assert [tuple(path.get_extents().p0) for path in grey.get_paths()] == [(0.5, -0.5)]
    assert {t.get_position(): t.get_text() for t in marked(ax, "cell")}[1, 0] == "> 60,000"
    assert "1 of 3" in ax.get_title(loc="left")


def test_open_and_doubtful_intervals_have_marks_of_their_own() -> None:
    result = made({1: around(200, 100), 2: around(300)})
    ax = result.plot_lines("x", "agreed_ms", "p99", ax=axes())
    assert [end.xy for end in marked(ax, "open-end")] == [(1, 1)]
    cells = result.plot_heatmap("x", "y", "agreed_ms", "p99", ax=axes())
    assert np.rint(marked(cells, "open-end")[0].get_offsets() - 0.2).tolist() == [[0, 0]]
    assert not marked(ax, "doubtful") + marked(cells, "doubtful")


def test_a_count_that_was_never_seen_is_drawn_with_its_upper_limit_and_marked() -> None:
    result = made({1: [0] * 100, 2: [0, 1] * 50}, "split_votes")
    ax = result.plot_lines("x", "split_votes", "mean", ax=axes())
    never = result.estimate("split_votes", "mean", point=0)
    assert curve(ax)[2][0].get_segments()[0][1][1] == never.high > 0
    assert [tuple(mark.get_xydata()[0]) for mark in marked(ax, "doubtful")] == [(1, 0)]
    cells = result.plot_heatmap("x", "y", "split_votes", "mean", ax=axes())
    assert len(marked(cells, "doubtful")[0].get_offsets()) == 1


def test_a_point_without_measured_trials_is_marked_and_counted() -> None:
    result = made({1: around(200, 10), 2: around(300)})
    result._chunks[0][0][1]["measured"][:] = 0
    assert len(marked(result.plot_lines("x", "agreed_ms", ax=axes()), "no-data")) == 1
    assert len(marked(result.plot_heatmap("x", "y", "agreed_ms", ax=axes()), "cell")) == 2
    assert "10" in words(result.plot_survival("agreed_ms", ax=axes()))[0]


def test_a_point_with_unmeasured_trials_is_marked_and_the_caption_counts_the_others() -> None:
    result = made({1: around(200), 2: around(300)})
    result._chunks[0][0][1]["measured"][:427] = 0
    ax = result.plot_heatmap("x", "y", "agreed_ms", ax=axes())
    assert len(marked(ax, "doubtful")[0].get_offsets()) == 1
    assert "573 to 1,000" in marked(ax, "caption")[0].get_text()


@pytest.mark.slow
@pytest.mark.parametrize("size", ["screen", "paper", "slide", "column"])
@pytest.mark.parametrize(
    "columns",
    [{1: [LATE] * 3, 2: [LATE]}, {1: [5.0]}, {"a$": [0.0] * 3, "_b": [0.0] * 3}],
    ids=["all censored", "one trial", "zeros and strings"],
)
def test_every_plot_copes_with_awkward_data(columns: Any, size: Any) -> None:
    result = made(columns)
    for ax in (
        result.plot_ecdf("agreed_ms", size=size),
        result.plot_survival("agreed_ms", size=size, xscale="log"),
        result.plot_lines("x", "agreed_ms", size=size, yscale="log"),
        result.plot_heatmap("x", "y", "agreed_ms", size=size, colorscale="log"),
    ):
        assert np.isfinite([ax.get_xlim(), ax.get_ylim()]).all()
        if size in ("paper", "column"):
            assert not ax.get_title(loc="left")
            assert not marked(ax, "caption")


def test_a_total_that_the_horizon_cut_off_is_not_drawn_as_a_value() -> None:
    result = el.sweep(
        el.Raft(5, election_timeout_ms=150),
        network=el.Network(one_way_delay_ms=7),
        trials=5,
        experiment=el.experiments.leader_crash(horizon_ms=1000),
    )
    ax = result.plot_ecdf("no_leader_ms", ax=axes())
    x, y = marked(ax, "ecdf-0")[0].get_data()
    assert (x[-1], y.max()) == (pytest.approx(1000), 0)


# --- scales ---------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("values", "scale"),
    [([200, 400, 900], "linear"), ([200, 400, 9000], "log"), ([0, 2, 900], "symlog")],
)
def test_a_metric_that_spans_decades_gets_a_logarithmic_scale(values: Any, scale: str) -> None:
    result = made({k: around(value, 20) for k, value in enumerate(values)})
    lines = result.plot_lines("x", "agreed_ms", ax=axes())
    assert lines.get_yscale() == scale
    assert lines.get_ylim()[0] < min(values)
    for draw in (result.plot_ecdf, result.plot_survival):
        ax = draw("agreed_ms", ax=axes())
        assert ax.get_xscale() == scale
        assert ax.get_xlim()[0] < min(values)
    image: Any = result.plot_heatmap("x", "y", "agreed_ms", ax=axes()).images[0]
    assert not np.ma.is_masked(image.norm(image.get_array()))
    assert type(image.norm) is {"linear": Normalize, "log": LogNorm, "symlog": SymLogNorm}[scale]


@pytest.mark.parametrize(
    ("values", "scale"),
    [
        ([3, 5, 9], "linear"),
        (range(10, 210, 10), "linear"),
        ([1, 10, 100], "log"),
        ([0, 0.001, 0.01, 0.1], "symlog"),
    ],
)
def test_a_parameter_gets_the_scale_on_which_it_was_swept(values: Any, scale: str) -> None:
    ax = made({x: around(200, 20) for x in values}).plot_lines("x", "agreed_ms", ax=axes())
    assert ax.get_xscale() == scale
    assert ax.get_xlim()[0] < min(values)


def test_every_scale_can_be_chosen() -> None:
    result = made({1: around(2, 20), 10: around(20, 20), 100: around(900, 20)})
    linear: Any = {"xscale": "linear", "yscale": "linear"}
    for ax in (
        result.plot_lines("x", "agreed_ms", ax=axes(), **linear),
        result.plot_survival("agreed_ms", ax=axes(), **linear),
        result.plot_ecdf("agreed_ms", ax=axes(), xscale="linear"),
    ):
        assert ax.get_xscale() == ax.get_yscale() == "linear"
    cells = result.plot_heatmap("x", "y", "agreed_ms", colorscale="linear", ax=axes())
    assert type(cells.images[0].norm) is Normalize
    with pytest.raises(ValueError, match="yscale='lg'"):
        result.plot_lines("x", "agreed_ms", yscale="lg")  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="xscale='log'"):
        made({"a": [1.0]}).plot_lines("x", "agreed_ms", xscale="log")


# --- distributions and tails ----------------------------------------------------------------------


def test_curves_with_censored_trials_end_at_the_horizon_and_at_their_share() -> None:
    result = made({1: [100.0, 200.0, 300.0, LATE]})
    ecdf, tail = (draw("agreed_ms", ax=axes()) for draw in (result.plot_ecdf, result.plot_survival))
    assert tuple(marked(ecdf, "ecdf-0")[0].get_xydata()[-1]) == (HORIZON, 0.75)
    assert tuple(marked(tail, "survival-0")[0].get_xydata()[-1]) == (HORIZON, 0.25)
    assert "60 s" in words(ecdf)[0]
    assert not marked(tail, "unseen-0")


def test_a_tail_stops_at_the_largest_value_and_bounds_what_lies_beyond() -> None:
    ax = made({1: np.arange(101.0, 201.0)}).plot_survival("agreed_ms", ax=axes())
    assert ax.get_yscale() == "log"
    x, y = marked(ax, "survival-0")[0].get_data()
    np.testing.assert_array_equal(x[1:], np.arange(101, 201))
    np.testing.assert_allclose(y, np.append(np.arange(100, 0, -1), 1) / 100)
    np.testing.assert_allclose(marked(ax, "unseen-0")[0].get_ydata(), 1 - 0.025 ** (1 / 100))
    band = marked(ax, "band-0")[0].get_paths()[0].vertices
    at_190 = band[band[:, 0] == 190, 1]
    assert at_190.min() == pytest.approx(stats.binomtest(10, 100).proportion_ci().low)
    assert at_190.max() == pytest.approx(stats.binomtest(11, 100).proportion_ci().high)


@pytest.mark.slow
def test_a_large_sample_makes_a_small_figure_with_an_exact_tail() -> None:
    values = np.random.default_rng(1).exponential(100, 2 * 10**6)
    result, ordered = made({1: values}), np.sort(values)
    result.column("agreed_ms")
    made({1: [1.0]}).plot_survival("agreed_ms")  # The imports must not count as memory.
    tracemalloc.start()
    ax = result.plot_survival("agreed_ms", ax=axes())
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 1.5 * values.nbytes
    x, y = marked(ax, "survival-0")[0].get_data()
    np.testing.assert_array_equal(x[-200:], ordered[-200:])
    exact = 1 - np.arange(1, values.size) / values.size
    drawn = y[np.searchsorted(x, ordered[:-1], side="right") - 1]
    assert np.abs(drawn - exact).max() < 0.0011
    assert np.abs(drawn / exact - 1).max() < 0.02
    file = io.BytesIO()
    ax.figure.savefig(file, format="svg")  # type: ignore[union-attr]
    assert file.tell() < 400_000


def test_a_second_plot_on_the_same_axes_keeps_the_first() -> None:
    ax = made({1: around(200), 2: around(900)}).plot_survival("agreed_ms", ax=axes())
    first = words(ax)
    made({3: around(300, 10)}).plot_survival("agreed_ms", ax=ax)
    assert len({marked(ax, f"survival-{k}")[0].get_color() for k in range(3)}) == 3
    assert words(ax)[:2] + words(ax)[3:] == first
    assert ax.get_xlim()[1] > 990
    assert ax.get_ylim()[0] < 1 / 1000
    assert not ax.get_title(loc="left")


@pytest.mark.slow
@pytest.mark.parametrize("size", ["screen", "paper"])
def test_our_own_figure_makes_room_for_a_second_plot_and_a_title(size: Any) -> None:
    ax = made({1: around(200)}).plot_ecdf("agreed_ms", size=size)
    made({name * 30: around(300) for name in "abcdef"}).plot_ecdf("agreed_ms", ax=ax)
    ax.set_title("A title\nof two lines")
    figure: Any = ax.figure
    drawn = figure.get_tightbbox()
    assert (drawn.min >= 0).all()
    assert (drawn.max <= figure.get_size_inches()).all()


@pytest.mark.slow
def test_a_tail_from_splitting_continues_the_tail_of_a_sweep() -> None:
    tail = el.sweeps.tail(el.Raft(3), above_ms=1500, relative_error=0.5, particles=200)
    ax = el.sweep(el.Raft(3), trials=100).plot_survival("agreed_ms", ax=axes())
    assert tail.plot(ax=ax) is ax
    drawn = marked(ax, "survival-1")[0].get_xydata()
    np.testing.assert_array_equal(drawn, [(ms, one.value) for ms, one in tail.curve.items()])
    assert ax.get_xlim()[1] > 1500
    assert ax.get_ylim()[0] < tail.value


@pytest.mark.slow
def test_a_tail_that_was_never_reached_is_an_arrow_down_from_its_bound() -> None:
    tail = el.sweeps.tail(el.Lease(3), above_ms=600_000, particles=100, max_repetitions=16)
    assert tail.at_most
    ax = tail.plot()
    assert tuple(marked(ax, "upper-bound")[0].get_xydata()[0]) == (600_000, tail.high)
    assert 600_000 not in marked(ax, "survival-0")[0].get_xdata()


# --- words ----------------------------------------------------------------------------------------


def test_protocols_and_networks_are_named_by_what_sets_them_apart() -> None:
    protocols = [el.Raft(3), el.Raft(3, pre_vote=True), el.MultiPaxos(3)]
    result = el.sweep(el.Raft(3), {"protocol": protocols}, trials=2)
    assert words(result.plot_ecdf("agreed_ms", ax=axes())) == [
        "Raft",
        "Raft, pre vote",
        "MultiPaxos",
    ]
    networks = [el.Network(loss_probability=0.1, one_way_delay_ms=delay) for delay in (1, (2, 3))]
    result = el.sweep(el.Raft(3), {"network": networks}, trials=2)
    assert words(result.plot_ecdf("agreed_ms", ax=axes())) == [
        "one-way delay 1 ms",
        "one-way delay 2-3 ms",
    ]


def test_the_caption_names_the_experiment_the_delay_and_the_fixed_values() -> None:
    result = el.sweep(
        el.Raft(3),
        {"heartbeat_interval_ms": [20, 37]},
        experiment=el.experiments.pause(),
        network=el.Network(one_way_delay_ms=13),
        trials=2,
    )
    ax = result.at(heartbeat_interval_ms=37).plot_ecdf("agreed_ms", ax=axes())
    for fact in ("Raft", "pause", "13 ms", "37 ms"):
        assert fact in marked(ax, "caption")[0].get_text().replace("\n", " ")


def test_a_parameter_of_a_function_gets_a_unit_only_if_the_settings_show_it() -> None:
    result = el.sweep(
        lambda low, width, factor: el.Raft(3, election_timeout_ms=(low, low + width * factor)),
        {"low": [150, 200], "width": [150, 60], "factor": [1, 2]},
        trials=2,
    )
    ax = result.at(factor=1).plot_heatmap("low", "width", "agreed_ms", ax=axes())
    assert ax.get_xlabel() == "election timeout: low (ms)"
    assert ax.get_ylabel() == "election timeout: width (ms)"
    assert result.plot_lines("factor", "agreed_ms", ax=axes()).get_xlabel() == "factor"


def test_a_title_names_no_point_as_the_best() -> None:
    result = made({"alpha": around(200, 30), "beta": around(201, 30)})
    title = result.plot_lines("x", "agreed_ms", ax=axes()).get_title(loc="left")
    assert "alpha" not in title
    assert "beta" not in title


@pytest.mark.parametrize(("mark", "named"), [("lowest", "Raft"), ("highest", "Bully")])
def test_a_title_names_the_protocol_with_the_fewest_or_most_messages(mark: Any, named: str) -> None:
    result = el.sweep(over={"protocol": [el.Bully, el.Raft], "nodes": [15, 21]}, trials=40)
    title = result.plot_lines("nodes", "messages", mark=mark, ax=axes()).get_title(loc="left")
    assert [name for name in ("Bully", "Raft") if name in title] == [named]


@pytest.mark.parametrize("loc", ["left", "center", "right"])
def test_the_users_title_replaces_ours(loc: Any) -> None:
    ax = made({1: around(200, 30)}).plot_ecdf("agreed_ms", ax=axes())
    title = ax.set_title("Mine", loc=loc)
    places: Any = ("left", "center", "right")
    assert [ax.get_title(place) for place in places] == ["Mine" * (p == loc) for p in places]
    (caption,) = marked(ax, "caption")
    assert caption.xycoords is title


def test_a_title_can_be_set_beforehand_or_removed() -> None:
    result, ax = made({1: around(200, 30)}), axes()
    ax.set_title("Mine")
    result.plot_ecdf("agreed_ms", ax=ax)
    assert (ax.get_title(), ax.get_title(loc="left")) == ("Mine", "")
    ax = result.plot_ecdf("agreed_ms", ax=axes())
    ax.set(title="")
    assert not ax.get_title(loc="left")
    assert not marked(ax, "caption")


@pytest.mark.parametrize("title", ["Mine", ""])
def test_every_plot_takes_a_title(title: str) -> None:
    result = made({1: around(200, 30)})
    first = result.plot_survival("agreed_ms", ax=axes())
    for ax in (
        result.plot_ecdf("agreed_ms", title=title, ax=axes()),
        result.plot_survival("agreed_ms", title=title, ax=first),
        result.plot_lines("x", "agreed_ms", title=title, ax=axes()),
        result.plot_heatmap("x", "y", "agreed_ms", title=title, ax=axes()),
    ):
        assert ax.get_title(loc="left") == title
        assert bool(marked(ax, "caption")) == (bool(title) and ax is not first)


@pytest.mark.parametrize(("most", "scale"), [(40, "linear"), (900, "symlog")])
def test_the_interval_of_a_share_of_0_is_not_stretched(most: int, scale: str) -> None:
    result = made({hits: 1.0 * (np.arange(1000) < hits) for hits in (0, 1, most)})
    ax = result.plot_lines("x", "agreed_ms", "share", ax=axes())
    assert ax.get_yscale() == scale
    ends = [(0, 0), (0, result.estimate("agreed_ms", "share", point=0).high)]
    assert np.ptp(ax.transData.transform(ends)[:, 1]) < 0.1 * ax.bbox.height


@pytest.mark.parametrize(
    ("medians", "named"),
    [
        ({30: 400, 10: 900, 20: 200}, True),
        ({10: 900, 20: 200, 30: 200.1}, False),  # the intervals overlap
        ({10: 200, 20: 400, 30: 900}, False),  # a smaller x may be better still
        ({10: 900, 20: 200, 30: LATE}, False),  # the title must count the lower bound
    ],
)
def test_the_title_of_a_curve_names_only_a_clear_minimum(
    medians: dict[int, float], named: bool
) -> None:
    result = made({x: median * np.linspace(0.9, 1.1, 1001) for x, median in medians.items()})
    title = result.plot_lines("x", "agreed_ms").get_title("left")
    assert "lowest at 20: 200 ms" in title if named else "lowest" not in title


@pytest.mark.parametrize(
    ("medians", "metric", "mark", "expected"),
    [
        ([900, 200, LATE], "agreed_ms", "auto", [1]),
        ([900, 200, LATE], "agreed_ms", "highest", []),
        ([200, 200, 200], "agreed_ms", "auto", []),
        ([900, 200, 400], "throughput", "auto", []),
        ([900, 200, 400], "throughput", "highest", [0]),
    ],
)
def test_the_extreme_estimate_is_marked(
    medians: Any, metric: str, mark: Any, expected: Any
) -> None:
    result = made(dict(enumerate(map(around, medians))), metric)
    ax = result.plot_lines("x", metric, mark=mark, ax=axes())
    assert [star.get_xdata()[0] for star in marked(ax, "extreme")] == expected
    ax = result.plot_heatmap("x", "y", metric, mark=mark, ax=axes())
    assert [frame.get_x() + 0.5 for frame in marked(ax, "extreme")] == expected


def test_a_low_lower_bound_is_not_the_lowest_but_may_be_lower() -> None:
    result = made({0: [LATE] * 50, 1: around(2 * HORIZON), 2: around(3 * HORIZON)})
    ax = result.plot_heatmap("x", "y", "agreed_ms", ax=axes())
    assert marked(ax, "extreme")[0].get_x() == 0.5
    assert [frame.get_center()[0] for frame in marked(ax, "rival")] == pytest.approx([0])


@pytest.mark.parametrize("worst", [1900, 50_000])
def test_one_bad_cell_leaves_colours_for_the_good_ones(worst: int) -> None:
    result = made(dict(enumerate(map(around, [200, 220, 240, 260, worst]))))
    image: Any = result.plot_heatmap("x", "y", "agreed_ms", ax=axes()).images[0]
    assert image.norm(220) - image.norm(200) > 0.1
    assert image.colorbar.extend == "max"


def test_a_tail_in_narrow_axes_shows_its_label_and_its_lower_bound() -> None:
    tail = el.sweeps.tail(el.Raft(3), 1000, relative_error=0.5, particles=200)
    wide = {ms: dataclasses.replace(one, high=math.inf) for ms, one in tail.curve.items()}
    figure, ax = plt.subplots(figsize=(3.4, 2.6), layout="constrained")
    dataclasses.replace(tail, at_least=True, curve=wide).plot(ax=ax)
    figure.canvas.draw()
    assert ax.yaxis.label.get_window_extent().y1 <= figure.bbox.y1
    assert marked(ax, "lower-bound")
    assert [1000, 1] in marked(ax, "band-0")[0].get_paths()[0].vertices.tolist()


def linked(*pairs: Any) -> el.Network:
    return el.Network(links=dict.fromkeys(pairs, el.Link(one_way_delay_ms=30)))


ALL_LINKS = linked(((1, 2, 3), (3, 2, 1)))
PINGS: Any = {"east": {"east": 2, "west": 60, "unused": 900}, "west": {"unused": 900}}


@pytest.mark.parametrize(
    ("protocol", "network", "expected"),
    [
        (el.Raft(3), ALL_LINKS, "delay 30 ms"),
        (el.Raft(["c", "a", "b"]), linked(("a", "b")), "delay 5-30 ms"),
        (el.Lease(3), ALL_LINKS, "delay 5-10 ms"),
        (el.ChangRoberts(3), linked((1, 2), (2, 3), (3, 1)), "delay 30 ms"),
        (
            el.Raft(3),
            el.Network(round_trip_ms=PINGS, regions={1: "east", 2: "east", 3: "west"}),
            "delay 1-30 ms",
        ),
        (el.Raft(3), el.Network(links={(1, 2): el.Link(loss_probability=0.1)}), "0-10 % loss"),
        (el.Raft(3), el.Network(one_way_delay_ms=el.delays.exponential(3, min_ms=9)), "9 ms + "),
    ],
)
def test_a_caption_describes_the_links_in_use(protocol: Any, network: Any, expected: str) -> None:
    assert expected in caption(el.sweep(protocol, network=network, trials=2))


def test_a_legend_names_no_delay_that_no_link_has() -> None:
    result = el.sweep(
        el.Raft(3), {"network": [ALL_LINKS, el.Network(one_way_delay_ms=2)]}, trials=2
    )
    assert legend_names(result)[1] == ["one-way delay 30 ms", "one-way delay 2 ms"]


@pytest.mark.slow
def test_curves_are_named_at_their_ends_and_the_title_names_only_a_clear_winner() -> None:
    for other, is_clear in (((600, 900), True), ((150, 301), False)):
        over = {"nodes": [3, 5], "election_timeout_ms": [other, (150, 300)]}
        ax = el.sweep(el.Raft(5), over=over, trials=300).plot_lines("nodes", "agreed_ms", "median")
        assert ("150-300" in ax.get_title(loc="left")) == is_clear
        one, two = (name.get_window_extent() for name in marked(ax, "curve-name"))
        assert not one.overlaps(two)
        assert ax.get_legend() is None


def test_a_percentage_is_not_labelled_as_milliseconds() -> None:
    result = el.sweep(
        lambda low, percent: el.Raft(5, election_timeout_ms=(low, low * (1 + percent / 100))),
        {"low": [100, 200], "percent": [50, 100]},  # At the first point, 1 % is 1 ms.
        trials=30,
    )
    ax = result.plot_heatmap("low", "percent")
    assert (ax.get_xlabel(), ax.get_ylabel()) == ("election timeout: low (ms)", "percent")
