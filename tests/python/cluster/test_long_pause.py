"""The messages that pile up at a paused node take little memory, or the user is told."""

from __future__ import annotations

import subprocess
import sys

import pytest

import electionlab as el
from electionlab.types import UsageWarning
from tests.python.cli.helpers import call
from tests.support import ROOT

TWO_HOURS = """
import electionlab as el
from tests.support import peak_memory
cluster = el.Cluster(el.Raft(5), initial_leader=1, seed=1)
cluster.pause(2)
before = peak_memory()
cluster.run_for(7_200_000)
print((peak_memory() - before) >> 20)
"""


@pytest.mark.slow
def test_the_history_keeps_few_copies_of_a_long_queue() -> None:
    assert int(subprocess.check_output([sys.executable, "-c", TWO_HOURS], cwd=ROOT)) < 120


@pytest.fixture
def low_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("electionlab.cluster.cluster._MANY_EVENTS", 1000)


@pytest.mark.usefixtures("low_limit")
def test_a_long_queue_and_a_long_trace_warn() -> None:
    cluster = el.Cluster(el.Bully(3), initial_leader=3, seed=1)
    cluster.pause(1)
    isolated = cluster.fork()
    isolated.isolate(1)
    isolated.run_for(100_000)
    assert isolated.now == 100_000
    with pytest.raises(UsageWarning, match="node 1"):
        cluster.run_for(1_000_000)
    assert cluster.now < 100_000
    with pytest.warns(UsageWarning, match="trace"):
        _ = cluster.trace


@pytest.mark.usefixtures("low_limit")
def test_a_quiet_run_needs_no_trace() -> None:
    assert not call("run", "raft", "-q", "--pause", "leader@1s:100s").stderr
