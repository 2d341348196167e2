"""The judge convicts each flawed recipe from published code, on a real server."""

from __future__ import annotations

import pytest

from bench.servers.client_faults.judge import judge
from bench.servers.client_faults.mistakes import MISTAKES, provoke


@pytest.mark.parametrize(
    ("recipe", "leaders"), [("UnconditionalPut", 2), ("UnreadRenewal", 2), ("IgnoredVanishing", 0)]
)
def test_a_flawed_recipe_breaks_its_promise(recipe: str, leaders: int) -> None:
    trial = provoke(recipe)
    history = trial.history()
    assert not trial.gave_up
    assert [event for event in history if event["kind"] == "crashed"] == []
    assert MISTAKES[recipe].promise in dict(judge(history).broken)

    # Each scenario ends while the damage lasts, and then closes the contenders that still run.
    closes_s = [event["t"] for event in history if event["kind"] == "close"]
    end_s = closes_s[0] if leaders else closes_s[-1]
    kinds = [event["kind"] for event in history if event["t"] < end_s]
    assert kinds.count("elected") - kinds.count("lost") == leaders
