"""A short form of bench/accuracy/rare_events.py."""

from __future__ import annotations

import pytest
from rare_events import ROWS, Case, judge, main, summarize

import electionlab as el


@pytest.mark.parametrize(("estimator", "cases"), [("tail", "6"), ("spurious_elections", "20")])
def test_estimates_of_rare_events_agree_with_counting(estimator: str, cases: str) -> None:
    assert main(["--estimator", estimator, "--configurations", cases, "--seed", "1"]) == 0


def test_a_wrong_value_without_a_warning_misses_the_goals() -> None:
    wrong = Case({"protocol": el.Raft(3), "above_ms": 400}, 0.9, 0.0, 1.0)
    verdict = judge("tail", wrong, **ROWS["tail"]["tail"])
    assert verdict.overlaps
    assert not summarize({"tail": [verdict]})
