"""The lab's TCP against the silences that bench/accuracy/tcp_silences.py measured on Linux."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
import tcp_silences

import electionlab as el
from electionlab.sweeps.rare_events.deadlines import MONTH_MS
from tests.python.model.python_protocols import PythonRaft

MEASURED = pd.read_csv(tcp_silences.DATA / "silences.csv")


def test_streams_with_low_loss_are_mostly_within_a_factor_of_three_and_never_far_too_low() -> None:
    ratios = tcp_silences.ratios("style == 'stream' and loss <= 0.01")
    assert np.mean(ratios <= 3) >= 0.8
    assert ratios.min() >= 1 / 3


def test_a_sender_that_waits_for_answers_is_never_far_too_low() -> None:
    assert tcp_silences.ratios("style == 'call'").min() >= 1 / 3


@pytest.mark.slow
def test_heavy_loss_is_within_a_factor_of_three() -> None:
    ratios = tcp_silences.ratios("loss == 0.2 and heartbeat_ms == 100")
    assert 1 / 3 <= ratios.min() <= ratios.max() <= 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("heartbeat_ms", "loss", "round_trip_ms", "style", "least_ms"),
    [
        (50, 0.001, 15, "stream", 150),
        (50, 0.001, 15, "stream", 500),
        (100, 0.01, 30, "stream", 500),
        (100, 0.001, 0, "call", 250),
    ],
)
def test_the_elections_of_raft_follow_the_silences_of_linux(
    heartbeat_ms: int, loss: float, round_trip_ms: int, style: str, least_ms: int
) -> None:
    """Without PreVote, each timeout of one of the two followers causes an election."""
    *_, row = MEASURED.query(
        "heartbeat_ms == @heartbeat_ms and loss == @loss and round_trip_ms == @round_trip_ms "
        "and style == @style and T_ms == @least_ms"
    ).itertuples()
    raft = el.Raft(
        3,
        heartbeat_interval_ms=heartbeat_ms,
        election_timeout_ms=(least_ms, 2 * least_ms),
        streams_heartbeats=style == "stream",
    )
    network = tcp_silences.network_of(loss, round_trip_ms)
    rate = el.sweeps.spurious_elections(raft, network, relative_error=0.1, count_events=0)
    per_heartbeat = rate.value / (2 * MONTH_MS / heartbeat_ms)
    assert 1 / 3 < per_heartbeat / row.kernel < 3
    assert per_heartbeat == pytest.approx(tcp_silences.predicted(row), rel=0.35)


def test_only_protocols_that_do_not_wait_for_answers_stream_their_heartbeats() -> None:
    etcd, hashicorp = (el.presets[name].make(3) for name in ("etcd", "hashicorp_raft"))
    streaming = el.Bully(3), el.Ring(3), el.Raft(3), el.MultiPaxos(3), el.Zab(3), etcd
    waiting = el.Lease(3), el.KubernetesLease(3), el.ZkRecipe(3), PythonRaft(3), hashicorp
    assert all(each.facts["streams_heartbeats"] for each in streaming)
    assert not any(each.facts["streams_heartbeats"] for each in waiting)
