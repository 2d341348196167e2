"""The claims of docs/validation/timeout_studies.md, checked on the scripts of that page.

The seeds are fixed and the tolerances are about four standard errors, so no run fails by chance.
"""

from __future__ import annotations

from typing import Any

import numpy as np
import pandas as pd
import pytest
from scipy.stats import ks_2samp, ttest_ind
from timeout_studies import reference, run_script


def shares_agree(measured: pd.Series, expected: pd.Series | float, trials: int) -> bool:
    error = np.sqrt(expected * (1 - expected) / trials)
    return bool((abs(measured - expected) < 4 * error).all())


@pytest.fixture(scope="module")
def refloated() -> dict[str, Any]:
    return run_script("class Refloated")


def distance_at_their_percentiles(times: Any, theirs: tuple[int, int]) -> float:
    """Their times are rounded down to whole milliseconds."""
    median, p95 = theirs
    return float(
        max(abs(np.mean(np.floor(times) <= t) - p) for t, p in ((median, 0.5), (p95, 0.95)))
    )


def test_the_four_rules_of_raft_refloated_match_a_model_without_the_engine(
    refloated: dict[str, Any],
) -> None:
    for (rule, high), times in refloated["times"].items():
        expected = reference(rule, 150, high, refuse=False)
        assert ks_2samp(times, expected).statistic < 0.07, (rule, high)
        # The mean is more sensitive than the distance to a change in the slowest trials.
        assert abs(ttest_ind(times, expected).statistic) < 4, (rule, high)


def test_the_refused_vote_explains_the_distance_from_raft_refloated(
    refloated: dict[str, Any],
) -> None:
    for (rule, high), theirs in refloated["theirs"].items():
        refusing = reference(rule, 150, high, refuse=True)
        assert distance_at_their_percentiles(refusing, theirs) < 0.07, (rule, high)
        lab = distance_at_their_percentiles(refloated["times"][rule, high], theirs)
        assert (lab < 0.07) == (high == 300), (rule, high)


def test_a_short_timeout_for_candidates_helps_more_than_backoff(refloated: dict[str, Any]) -> None:
    p95 = {r: np.percentile(t, 95) for (r, high), t in refloated["times"].items() if high == 155}
    assert p95["fixed"] < p95["org"] / 4
    assert 2 * p95["fixed"] < p95["expo"] < 0.8 * p95["org"]
    assert p95["combo"] == pytest.approx(p95["fixed"], rel=0.15)


def test_muted_followers_split_as_in_huangs_chain_but_one_timeout_deposes_a_leader() -> None:
    table = run_script("matrix_power")["table"]
    assert shares_agree(table.lab, table.model, 4000)
    assert shares_agree(table.unchanged, table.any_timeout, 4000)
    assert (table.unchanged > table.high).all()
    five, nine = table[table.k == 5].itertuples()
    assert nine.high < five.low
    assert nine.unchanged > five.unchanged


def test_ranks_prevent_split_votes_and_gain_more_than_escape_reports() -> None:
    table = run_script("ranks =")["table"].set_index("n")
    assert (table.ranks_split == 0).all()
    assert (table.raft_split > 0.1).all()
    # The last heartbeat left 50 ms before the crash on average. It and the two messages of the
    # vote take 150 ms each. A quorum's replies are close to the median.
    assert (abs(table.ranks_ms - (1500 - 50 + 3 * 150)) < 15).all()
    assert table.gain[8] > table.gain[16]
    assert table.gain.loc[16:].is_monotonic_increasing
    assert table.gain[8] > 1.5 * 0.116
    assert table.gain[128] > 1.5 * 0.213


def test_dynatune_detects_sooner_but_recovers_sooner_only_without_its_fall_back() -> None:
    table = run_script("class Dynatune")["table"]
    # The last heartbeat arrives 50 - 75/2 ms after the crash on average, and the first of four
    # timeouts between 100 and 200 ms expires 120 ms later.
    assert table.detection_ms["Dynatune"] == pytest.approx(50 - 75 / 2 + 120, abs=4)
    assert table.detection_change["Dynatune"] < -0.8
    assert table.split["Dynatune"] > 0.5
    assert table.failover_change["Dynatune"] > 0
    assert -0.45 < table.failover_change["no fall-back"] < -0.45 / 2


def test_the_tick_length_decides_the_split_votes_unless_ticks_are_aligned() -> None:
    table = run_script("own_phase")["table"]
    assert shares_agree(table.aligned, 1 / 4, 100_000)
    # Two uniform timeouts split the vote if they are less than one delay apart.
    apart = table.delay / (4 * table.tick)
    assert np.allclose(table.formula, 1 - (1 - apart) ** 2)
    assert shares_agree(table.own_phase, table.formula, 100_000)
    mean_ms = table.set_index(["delay", "tick"]).mean_ms
    assert mean_ms[1, 250] < mean_ms[1, 500] - 50
    assert mean_ms[35, 125] > mean_ms[35, 500] + 50
