"""The metrics of a comparison are those that the traces of its runs show."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.studies import FAULTS, comparable
from electionlab.studies.comparison import costs, selection
from electionlab.studies.comparison.faults import FaultContext
from electionlab.studies.comparison.settings import actors_of
from tests.reference.metrics import Run

END_MS = 60 * 5000.0


def recorded(monkeypatch: pytest.MonkeyPatch, module: Any) -> list[el.Cluster]:
    """Returns a list that collects the clusters of a module, which now keep their traces."""
    clusters = []

    def make(*args: Any, **options: Any) -> el.Cluster:
        clusters.append(el.Cluster(*args, **options | {"record": True}))
        return clusters[-1]

    monkeypatch.setattr(module, "Cluster", make)
    return clusters


def under_fault(protocol: Any, fault: str, seed: int) -> el.Cluster:
    given = FaultContext(5000.0, END_MS, protocol.nodes, actors_of(protocol), seed)
    return el.Cluster(protocol, seed=seed, **FAULTS[fault].during(given))


@pytest.mark.parametrize("seed", range(3))
def test_all_protocols_get_the_same_crashes_whatever_their_quorum(seed: int) -> None:
    protocols = [
        comparable(n) for n in ("raft", "bully", "ring", "multi_paxos", "zk_recipe", "lease")
    ]
    crashes = []
    for protocol in [*protocols, protocols[0].replace(quorum=el.Quorum.at_least(5))]:
        cluster = under_fault(protocol, "crash", seed)
        cluster.run(until=END_MS)
        crashes.append(
            [(r.time_ms, r.node) for r in cluster.trace if r.kind == "view" and r.role == "down"]
        )
    assert len(crashes[0]) > 5
    assert all(each == crashes[0] for each in crashes)


@pytest.mark.slow
@pytest.mark.parametrize(
    "protocol", [el.Raft(5), el.Raft(5, quorum=el.Quorum.at_least(1, unsafe=True)), el.Lease(5)]
)
def test_the_metrics_under_partitions(protocol: Any) -> None:
    found = el.compare([protocol], runs=1, trials=2, hours=1, seed=2)
    (name,) = found.protocols
    cluster = under_fault(found.settings[name], "partition", seed=2)
    cluster.run_until_leader(agreed=True)
    cold, span_ms = Run(cluster).metrics(), END_MS - cluster.now
    cluster.run(until=END_MS)
    whole = Run(cluster).metrics()
    expected = {
        "spurious_elections_per_h": 12 * whole["spurious_elections"],
        "leader_changes_per_h": 12 * whole["leader_changes"],
        "messages_per_s": len(cluster.trace.messages()) / 300,
        "runs_with_two_leaders_in_one_epoch": float(
            cluster.trace.leaders().groupby("epoch").node.nunique().max() > 1
        ),
    }
    for metric, downtime in {
        "time_led": "no_leader_ms",
        "time_led_with_a_quorum": "no_connected_leader_ms",
        "time_in_agreement": "no_agreed_leader_ms",
    }.items():
        expected[metric] = 1 - (whole[downtime] - cold[downtime]) / span_ms
    assert expected["spurious_elections_per_h"] > 0
    assert expected["runs_with_two_leaders_in_one_epoch"] == cluster.has_quorum([1, 2])
    assert {m: found.measurement(name, m, "partition").value for m in expected} == pytest.approx(
        expected
    )


@pytest.mark.slow
def test_the_percentiles_of_each_stage(monkeypatch: pytest.MonkeyPatch) -> None:
    clusters = recorded(monkeypatch, costs)
    found = el.compare(["raft"], runs=1, trials=21, hours=1)
    runs = [Run(cluster).metrics() for cluster in clusters]
    failovers = [run["failovers"][-1] for run in runs]
    stages = {
        "first_ms": [run["first_agreement_ms"] for run in runs],
        "detection_ms": [each["detection_ms"] for each in failovers],
        "election_ms": [each["elected_ms"] - each["detection_ms"] for each in failovers],
        "failover_ms": [each["agreed_ms"] for each in failovers],
    }
    for stage, times in stages.items():
        for percent in (5, 50, 95):
            value = found.measurement("raft", f"{stage}_p{percent:02}").value
            assert value == pytest.approx(np.percentile(times, percent))


def test_the_endings_of_a_protocol_that_elects_once(monkeypatch: pytest.MonkeyPatch) -> None:
    clusters = recorded(monkeypatch, selection)
    found = el.compare(["chang_roberts"], runs=20, trials=4, threads=1)
    leaders = [cluster.trace.leaders().ended.isna().sum() for cluster in clusters]
    shares = (np.reshape(leaders, (len(FAULTS), 20)) == 1).mean(axis=1)
    assert 0 < shares.min() < 1
    for fault, share in zip(FAULTS, shares, strict=True):
        assert found.measurement(
            "chang_roberts", "runs_that_end_with_one_leader", fault
        ).value == pytest.approx(share)
