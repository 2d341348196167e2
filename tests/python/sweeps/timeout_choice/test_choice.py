"""The choice of the fastest acceptable setting, its table and its figure, on made-up estimates."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Iterator
from math import inf, nan
from typing import Any

import matplotlib.pyplot as plt
import pytest

import electionlab as el
from electionlab.sweeps import Estimate, Rate, Setting, Tradeoff, plot_text
from electionlab.sweeps.timeout_choice import choice


@pytest.fixture(autouse=True)
def figures_are_closed() -> Iterator[None]:
    yield
    plt.close("all")


def about(value: float) -> Estimate:
    return Estimate(value, 0.9 * value, 1.1 * value, 100, 0)


def made(*rows: tuple[Any, ...], ranges: Any = None, limit: float = 1) -> Tradeoff:
    """Builds a result from rows of a failover, a rate and an objection."""
    ranges = ranges or [(200 + 50 * k, 400 + 50 * k) for k in range(len(rows))]
    swept = el.sweep(el.Raft(3), {"election_timeout_ms": ranges}, trials=1)
    settings = [
        Setting(dict(point.values), time, Rate(**vars(rate)), objection=objection)
        for point, (time, rate, objection, *_) in zip(swept.points, rows, strict=True)
    ]
    return Tradeoff(tuple(settings), limit, 0.1, "agreed_ms", "p99", swept, ("<note>",))


EVERY_KIND = [
    (about(100), about(0), "two leaders", "two leaders"),
    (Estimate(150, 150, inf, 9, 9, at_least=True), about(0), "", choice.UNFINISHED),
    (Estimate(nan, -inf, inf, 0, 0), about(0), "", choice.UNFINISHED),
    (about(200), Estimate(5e3, 4e3, inf, 9, 1, at_least=True), "", choice.TOO_MANY),
    (about(250), Estimate(0, 0, 900, 9, 0), "", choice.UNDECIDED),
    (about(300), Estimate(nan, 0, inf, 0, 0), "", choice.UNDECIDED),
    (about(350), about(0.95), "", choice.UNDECIDED),
    (about(500), Estimate(0.5, 0, 1, 9, 0, at_most=True), "", "best"),
    (Estimate(520, 480, inf, 9, 0), about(1e-40), "", choice.ACCEPTABLE),
    (about(50_000), about(0), "", choice.ACCEPTABLE),
]


def drawn(ax: Any, gid: str) -> list[tuple[float, float]]:
    return [tuple(line.get_xydata()[0]) for line in ax.lines if line.get_gid() == gid]


def test_the_best_is_the_fastest_whose_upper_end_is_within_the_limit() -> None:
    result = made(*EVERY_KIND)
    assert list(result.to_frame()["verdict"]) == [row[-1] for row in EVERY_KIND]
    assert result.best is result.settings[7]
    assert made(*EVERY_KIND[:7]).best is None


def test_the_text_names_the_settings_that_may_be_as_good_as_the_best() -> None:
    result = made(*EVERY_KIND)
    text = " ".join(str(result).split())
    named = [k for k, one in enumerate(result.settings) if result.label(one) in text]
    assert named == [0, 4, 5, 6, 7, 8]
    assert "&lt;note&gt;" in result._repr_html_()


def test_the_frame_gives_the_upper_end_of_a_rate_that_is_printed_as_a_bound() -> None:
    rates = Estimate(0.3, 0, 110, 9, 0), Estimate(0, 0, 900, 9, 0), about(5), about(0)
    result = made(*((about(100), rate, "") for rate in rates))
    assert "at most 110" in str(result)
    frame = result.to_frame()
    assert list(frame["spurious_per_month"]) == [110, 900, 5, 0]
    assert list(frame["spurious_at_most"]) == [True, True, False, False]


def test_a_bound_that_is_rejected_for_its_lower_end_shows_that_end() -> None:
    assert "12 to 140" in str(made((about(100), Estimate(99, 12, 140, 9, 0, at_most=True), "")))


def test_the_answer_and_the_title_admit_that_the_best_has_two_leaders() -> None:
    result = made((about(100), about(0), ""))
    unsafe = dataclasses.replace(result.settings[0], split_brain=about(0.37))
    result = dataclasses.replace(result, settings=(unsafe,))
    assert "37" in str(result).split("\n\n")[0]
    assert "37" in result.plot(ax=plt.figure().add_subplot()).get_title("left")


def test_a_rate_above_a_tiny_limit_is_not_shown_as_negligible() -> None:
    assert "0.002 (0.0018-0.0022)" in str(made((about(100), about(0.002), ""), limit=0.001))


def test_the_figure_draws_bounds_as_bounds_and_has_room_for_the_slowest() -> None:
    ax = made(*EVERY_KIND).plot(ax=plt.figure().add_subplot())
    assert drawn(ax, "best") == [(1, 500)]
    assert drawn(ax, "bound-left") == [(900, 250), (1, 500)]
    assert drawn(ax, "bound-right") == [(5e3, 200)]
    assert [time for _, time in drawn(ax, "ruled-out")] == [100, 150]
    assert len(drawn(ax, "bound-up")) == 1
    assert ax.get_ylim()[1] > 50_000
    assert all(ax.viewLim.contains(*place) for place in drawn(ax, "setting"))


@pytest.mark.parametrize("row", [1, 2, 5])
def test_a_result_without_numbers_can_be_shown(row: int) -> None:
    result = made(EVERY_KIND[row])
    assert "nan" not in str(result)
    assert not drawn(result.plot(ax=plt.figure().add_subplot()), "best")


def test_colour_and_symbol_identify_each_of_thirty_ranges() -> None:
    ranges = [(low, low + width) for low in range(200, 800, 100) for width in range(50, 300, 50)]
    colours, shapes = plot_text.grid_names(made(*[EVERY_KIND[0]] * 30, ranges=ranges).sweep, 7)
    assert len(set(zip(colours, shapes, strict=True))) == 30


@pytest.mark.slow
@pytest.mark.parametrize(("size", "count"), [("screen", 12), ("column", 8)])
def test_every_label_fits_without_overlap(size: Any, count: int) -> None:
    rows = [(about(300 + 70 * k), about(1e5 / 20**k), "") for k in range(count)]
    ax: Any = made(*rows).plot(size=size)
    assert sum(text.get_gid() == "label" for text in ax.texts) == count
    whole = ax.figure.get_tightbbox()
    assert (whole.min >= 0).all()
    assert (whole.max <= ax.figure.get_size_inches()).all()
    for one, other in itertools.combinations(ax.texts, 2):
        assert not one.get_window_extent().overlaps(other.get_window_extent())


def test_a_rate_between_two_bounds_gets_an_arrow_and_is_off_the_curve() -> None:
    loose = Estimate(86, 1.7, 86, 9, 0, at_most=True)
    result = made((about(100), about(500), ""), (about(200), loose, ""))
    ax: Any = result.plot(ax=plt.figure().add_subplot())
    assert drawn(ax, "bound-left") == [(86, 200)]
    assert (1.7, 200) in drawn(ax, "interval")
    assert not any(86 in line.get_xdata() for line in ax.lines if line.get_gid() is None)


@pytest.mark.parametrize("objection", ["", choice.UNFINISHED])
def test_the_answer_and_the_title_point_out_a_timeout_that_is_not_random(objection: str) -> None:
    with pytest.warns(el.types.UsageWarning):
        result = made((about(100), about(0), objection), ranges=[1000])
    assert "from_settings" in result._answer()
    assert "horizon_ms" not in result._answer()
    assert "from_settings" in result.plot(ax=plt.figure().add_subplot()).get_title("left")


def test_the_answer_admits_that_it_assumes_no_faults() -> None:
    calm = made((about(100), about(0), ""))
    lossy = el.sweep(el.Raft(3), network=el.Network(loss_probability=0.01), trials=1)
    assert "pauses" in calm._answer()
    assert "pauses" not in dataclasses.replace(calm, sweep=lossy)._answer()
