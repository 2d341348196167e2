"""Whatever is saved without an error or a warning can be loaded again."""

from __future__ import annotations

import math
import pickle
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest

import electionlab as el
from electionlab._util import untrusted

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", ["run.jsonl", "run.jsonl.gz"])
@pytest.mark.parametrize("make", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.Zab, el.Lease])
def test_save_and_load_refuse_a_trace_at_the_same_size(
    make: Any, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = el.Cluster(make(["Zoë", "José", "Åsa"]), seed=1)
    cluster.run(until=1000)
    trace, path = cluster.trace, tmp_path / name
    trace.save(tmp_path / "plain.jsonl")
    size = (tmp_path / "plain.jsonl").stat().st_size
    monkeypatch.setattr(untrusted, "MAX_BYTES", size)
    trace.save(path)
    assert el.Trace.load(path).hash == trace.hash
    monkeypatch.setattr(untrusted, "MAX_BYTES", size - 1)
    with pytest.raises(el.types.TraceError, match="larger than"):
        el.Trace.load(path)
    path.write_bytes(b"an earlier file")
    with pytest.raises(ValueError, match="pickle"):
        trace.save(path)
    assert path.read_bytes() == b"an earlier file"
    assert pickle.loads(pickle.dumps(trace)).hash == trace.hash


@pytest.mark.parametrize(
    "over",
    [
        {"limit": [1, math.inf]},
        {"limit": [np.arange(3), np.arange(500)]},
        {"protocol": [el.FloodMax(nx.complete_graph(30)), el.FloodMax(nx.path_graph(3))]},
        {"actions": [[el.actions.at(ms, el.actions.heal()) for ms in range(200)], []]},
        {"network.one_way_delay_ms": list(range(1, 50))},
    ],
    ids=["infinity", "arrays", "graphs", "long schedule", "many points"],
)
def test_a_saved_sweep_is_read_again(
    over: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(untrusted, "MAX_VALUES", 0)  # The part that grows with the file suffices.
    result = el.sweep(lambda limit=1: el.Raft(3 if np.max(limit) < 9 else 5), over, trials=2)
    result.to_parquet(tmp_path / "s.parquet")
    assert el.sweeps.Sweep.read_parquet(tmp_path / "s.parquet").digest == result.digest


def test_a_label_of_two_lines_is_read_with_an_escape(tmp_path: Path) -> None:
    el.sweep(over={"protocol": {"a\nb": el.Raft(3)}}, trials=2).to_parquet(tmp_path / "s.parquet")
    (point,) = el.sweeps.Sweep.read_parquet(tmp_path / "s.parquet").points
    assert point.values == {"protocol": r"a\nb"}


def test_a_sweep_that_would_be_refused_is_saved_with_a_warning(tmp_path: Path) -> None:
    odd, path = el.experiments.custom(lambda c: {"a\x1b": 1}), tmp_path / "s.parquet"
    with pytest.warns(el.types.UsageWarning, match="pandas"):
        el.sweep(el.Raft(3), experiment=odd, trials=2).to_parquet(path)
    with pytest.raises(ValueError, match="pandas"):
        el.sweeps.Sweep.read_parquet(path)
    assert list(pd.read_parquet(path)["a\x1b"]) == [1, 1]
