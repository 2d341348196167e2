"""A sweep shows how often its points have two leaders at once."""

from __future__ import annotations

from math import comb
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from matplotlib.figure import Figure

import electionlab as el
from electionlab.sweeps import Estimate, Sweep, split_brain
from electionlab.sweeps.estimates import estimate


def share(hits: int, trials: int) -> Estimate:
    return estimate((np.arange(trials) < hits).astype(int), "share")


def bully(*timeouts: int, **more: Any) -> Sweep:
    """Answers take 10 to 20 ms, so a shorter timeout always gives two leaders."""
    over = {"answer_timeout_ms": list(timeouts), "nodes": [5]}
    return el.sweep(el.Bully(5), over, trials=200, **more)


def test_the_p_value_is_the_exact_hypergeometric_tail() -> None:
    rng = np.random.default_rng(1)
    for n, m in rng.integers(1, 600, (40, 2)).tolist():
        a, b = rng.binomial([n, m], rng.random() ** 3 * np.array([1, 0.8])).tolist()
        as_extreme = sum(comb(n, a + moved) * comb(m, b - moved) for moved in range(b + 1))
        expected = as_extreme / comb(n + m, a + b)
        assert split_brain._fisher_p(share(a, n), share(b, m)) == pytest.approx(expected, 1e-6, 0)


@pytest.mark.parametrize("points", [2, 30])
def test_the_luckiest_of_equal_points_rarely_makes_another_look_worse(points: int) -> None:
    known = [share(hits, 200) for hits in range(201)]
    draws = np.random.default_rng(2).binomial(200, 0.2, (6000 // points, points))
    alarms = [any(split_brain.worse_than_safest([known[k] for k in row])) for row in draws]
    assert np.mean(alarms) < 0.05


def test_a_point_with_few_trials_is_not_the_safest() -> None:
    found = [share(0, 0), share(0, 3), share(1, 1000), share(3, 1000), share(30, 1000)]
    assert split_brain.worse_than_safest(found) == [False] * 4 + [True]


@pytest.mark.parametrize("metrics", [None, ["agreed_ms"], ["split_brain_ms"]])
def test_every_result_knows_its_shares(metrics: Any, tmp_path: Path) -> None:
    bully(5, 50, metrics=metrics).to_parquet(tmp_path / "r.parquet")
    result = Sweep.read_parquet(tmp_path / "r.parquet")
    assert [one.value for one in split_brain.shares(result)] == [1, 0]
    assert split_brain.shares(result, [[0, 1]])[0].value == 0.5


@pytest.mark.parametrize("timeouts", [(5, 50), (4, 5), (40, 50)])
def test_tables_show_two_leaders_if_any_trial_had_them(timeouts: tuple[int, int]) -> None:
    result, is_seen = bully(*timeouts, metrics=["agreed_ms"]), timeouts[0] < 10
    assert ("two leaders" in str(result)) == is_seen
    expected = [ms < 10 for ms in timeouts] if is_seen else []
    assert list(result.to_frame().get("split_brain_share", [])) == expected
    assert ("two leaders" in result._repr_html_()) == is_seen


@pytest.mark.parametrize(("timeouts", "red", "stars"), [((5, 50, 90), 1, [50]), ((2, 5), 2, [])])
def test_a_point_with_two_leaders_is_marked_and_gets_no_star(
    timeouts: Any, red: int, stars: list[int]
) -> None:
    def marks(ax: Any, gid: str) -> list[Any]:
        return [artist for artist in ax.get_children() if artist.get_gid() == gid]

    result = bully(*timeouts, metrics=["agreed_ms"])
    lines, cells, curves = Figure().subplots(3)
    result.plot_lines("answer_timeout_ms", ax=lines)
    assert len(marks(lines, "two-leaders")) == red
    assert [star.get_xdata()[0] for star in marks(lines, "extreme")] == stars
    result.plot_heatmap("answer_timeout_ms", "nodes", ax=cells)
    assert len(marks(cells, "two-leaders")[0].get_xdata()) == red
    assert [timeouts[round(frame.get_x() + 0.5)] for frame in marks(cells, "extreme")] == stars
    result.plot_ecdf(ax=curves)
    assert sum("two leaders" in text.get_text() for text in curves.get_legend().texts) == red


@pytest.mark.filterwarnings("error")
def test_a_trial_replays_if_only_the_flag_of_two_leaders_was_kept() -> None:
    assert el.sweep(el.Bully(3), metrics=["agreed_ms"], trials=1).cluster(0, 0).leader == 2


def test_a_title_also_counts_the_unmarked_points(monkeypatch: pytest.MonkeyPatch) -> None:
    result = el.sweep(el.Raft(3), {"nodes": [3, 5], "pre_vote": [False, True]}, trials=30)
    monkeypatch.setattr(split_brain, "shares", lambda *_: [share(k, 200) for k in (0, 1, 1, 50)])
    ax = result.plot_heatmap("nodes", "pre_vote", ax=Figure().add_subplot())
    assert "3 points" in " ".join(ax.get_title("left").split())
