"""The short run: the client keeps its promises under faults, and planted bugs break them."""

from __future__ import annotations

import secrets

import pytest

from bench.servers.client_faults import run
from bench.servers.client_faults.planted import BUGS


@pytest.mark.needs("linux")
@pytest.mark.parametrize("system", run.SYSTEMS)
def test_only_planted_bugs_break_a_promise(system: str) -> None:
    seed = secrets.randbelow(10**6)
    print(f"Seed {seed}")
    report = run.execute(system, seed, run.short)
    print(run.markdown(report))

    assert report.total.broken == []
    assert report.total.passed
    assert set(report.planted) == {name for name, bug in BUGS.items() if system in bug.systems}
    assert report.unnoticed == []
    assert len(report.lost) >= 8
    for (label, _), ways in report.lost.items():
        if label != "ping":  # whether one is sent depends on timing alone
            expected = {True} if label == run.WATCH_EVENT else {False, True}
            assert {after for after, _ in ways} == expected, label
