"""Reproduces results of the Raft dissertation and the SWIM paper.

The tolerance is five standard errors and the seeds are fixed, so no run fails by chance.
"""

from __future__ import annotations

import matplotlib.pyplot as plt
import published
import pytest

from electionlab.studies import fig16
from electionlab.sweeps import formulas

TRIALS = 20_000


def standard_errors_off(shown: published.Reproduction, beside: str) -> list[float]:
    """The distance from the published value in standard errors. A 95 % interval spans four."""
    frame = shown.frame
    error = (frame.high - frame.low) / (2 * 1.96)
    return ((frame.measured - frame[beside]).abs() / error).tolist()


def test_the_first_of_s_timeouts_expires_after_one_over_s_plus_one_of_the_range() -> None:
    assert max(standard_errors_off(published.first_timeouts(trials=TRIALS), "closed_form")) < 5


def test_split_vote_rates_match_the_binomial_formula_and_the_dissertation() -> None:
    shown = published.split_votes(trials=TRIALS)
    assert max(standard_errors_off(shown, "closed_form")) < 5
    frame = shown.frame
    assert len(frame) == 9
    # The source gives the first three to one or two digits, and the others as "about".
    assert frame.closed_form[:3].round(4).tolist() == [0.0006, 0.0523, 0.1808]
    assert (frame.closed_form - frame.quoted).abs().max() < 0.03


def test_later_terms_are_split_less_often_than_the_first() -> None:
    frame = published.terms_needed(trials=TRIALS).frame
    assert frame.measured.is_monotonic_increasing
    at = frame.set_index("latency")
    assert at.high[0.3] < at.closed_form[0.3]
    assert at.measured[0.3] > 0.85 * at.closed_form[0.3]
    assert standard_errors_off(published.terms_needed((0.05,), trials=TRIALS), "closed_form")[0] < 5


def test_a_cluster_across_a_continent_elects_in_half_a_second() -> None:
    frame = published.wan(trials=TRIALS).frame.set_index("failed")
    # The source says "about 475" and "about 650". It does not wait for a heartbeat, and its first
    # terms are all equal.
    assert frame.measured[1] == pytest.approx(475, rel=0.02)
    assert frame.measured[2] == pytest.approx(650, rel=0.06)
    assert (frame.p999_low_ms < frame.quoted_p999_ms).all()


def test_a_timeout_range_of_ten_latencies_is_past_the_knee() -> None:
    frame = published.overall(trials=5000).frame
    for _, rows in frame.groupby("failed"):
        at = rows.set_index("range")
        assert at.measured[10] < 20  # in units of the latency
        # A wider range only adds waiting time. A narrower one loses its gain to split votes.
        assert at.measured[30] > at.measured[20] > at.measured[10]
        assert at.measured[2] > at.measured[4] - 0.5
        wide = published.Reproduction(title="", quantity="", x="", frame=rows[rows["range"] >= 15])
        assert max(standard_errors_off(wide, "closed_form")) < 5


def test_swim_first_probes_a_crashed_member_as_late_as_its_paper_predicts() -> None:
    shown = published.swim_detection((3, 5, 12), trials=TRIALS)
    assert max(standard_errors_off(shown, "closed_form")) < 5
    # With three nodes there are two probes per period, and each may hit the dead node.
    assert formulas.swim_detection_periods(3) == pytest.approx(1 / (1 - 1 / 4))
    assert formulas.swim_detection_periods(3, round_robin=True) == pytest.approx(1 + 1 / 4)
    assert shown.limit == pytest.approx(1.5820, abs=5e-5)
    for in_rounds in (False, True):
        far = formulas.swim_detection_periods(100_000, round_robin=in_rounds)
        assert far == pytest.approx(shown.limit, rel=1e-4)
        assert far < shown.limit
    # With three nodes, random and round-robin probing differ by at least six standard errors.
    three = shown.frame[shown.frame.nodes == 3].set_index("targets")
    assert three.low["drawn anew"] > three.high["round-robin"]


def test_bad_input_is_refused_by_name() -> None:
    with pytest.raises(ValueError, match="servers=1: must be"):
        published.first_timeouts((1,))
    with pytest.raises(ValueError, match="trials=0: must be"):
        published.wan(trials=0)
    with pytest.raises(ValueError, match="threads=-1: must be"):
        published.split_votes(trials=10, threads=-1)
    with pytest.raises(ValueError, match="latencies=-1: must be"):
        published.terms_needed((-1,), trials=10)
    with pytest.raises(ValueError, match="ranges=0: must be"):
        published.overall((0,), trials=10)
    with pytest.raises(ValueError, match="nodes=2: must be"):
        published.swim_detection((2,), trials=10)
    with pytest.raises(ValueError, match="round_robin='no': must be"):
        formulas.swim_detection_periods(3, round_robin="no")  # type: ignore[arg-type]


@pytest.mark.parametrize(
    "make", [published.split_votes, published.overall, published.wan, published.swim_detection]
)
def test_plots_show_what_was_measured(make: object) -> None:
    shown: published.Reproduction = make(trials=200)  # type: ignore[operator]
    ax = shown.plot()
    try:
        assert ax.get_title(loc="left") == shown.title or ax.get_title() == shown.title
        assert ax.get_ylabel() == shown.quantity
        legend = ax.get_legend()
        assert legend is not None
        assert any(text.get_text().startswith("measured") for text in legend.get_texts())
        assert shown.title in str(shown)
    finally:
        plt.close(ax.figure)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("curve", "after_ms", "published_share", "distance"),
    [("150-151", 417.1, 0.091, 0.060), ("150-155", 451.1, 0.798, 0.045),
     ("12-24", 31.49, 0.572, 0.055)],
)  # fmt: skip
def test_three_curves_of_figure_16_are_slower_than_the_full_published_ones(
    curve: str, after_ms: float, published_share: float, distance: float
) -> None:
    """The shares are from raw/usableFormat.csv of github.com/heidihoward/ocaml-raft-data."""
    times = fig16.run(40_000, curves=[curve], horizon_ms=500.0).failover_ms[curve]
    assert published_share - (times <= after_ms).mean() == pytest.approx(distance, abs=0.01)
