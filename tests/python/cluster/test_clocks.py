"""A node has a monotonic clock and a wall clock: which one do the rules read?"""

from __future__ import annotations

import re
from typing import Any

import pytest

import electionlab as el
from tests.support import ROOT, rows

FAULTS = (ROOT / "docs/reference/faults.md").read_text(encoding="utf-8")
CLOCKS = dict(
    re.findall(
        r"^\| `(\w+)`[^|]* \| ([^|]+) \|",
        FAULTS.split("| its rules read |")[1].split("\n\n")[0],
        re.M,
    )
)
#: The protocols whose rules compare times, with the options that enable those rules.
READERS: dict[str, list[el.protocols.Protocol]] = {
    "raft_log": [el.RaftLog(3, reads="lease", leader_stickiness=True)],
    "raft": [el.Raft(3, reads="lease", leader_stickiness=True)],
    "lease": [el.Lease(3)],
    "heartbeat_election": [el.HeartbeatElection(3, detector="nfd_e")],
    "swim": [el.Swim(3)],
    "kubernetes_lease": [el.KubernetesLease(3)],
    "etcd_recipe": [el.EtcdRecipe(3, session_ttl_ms=2000)],
}


def test_the_documented_table_of_clocks_matches_the_engine() -> None:
    declared = {name: protocol.about["clock"] for name, protocol in el.protocols.PROTOCOLS.items()}
    assert {name: clock for name, clock in declared.items() if clock != "none"} == CLOCKS
    assert set(READERS) == set(CLOCKS)


@pytest.mark.parametrize("name", el.protocols.PROTOCOLS)
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_a_step_of_the_wall_clock_changes_a_run_only_if_rules_read_it(name: str) -> None:
    def trace_of(protocol: el.protocols.Protocol, step_ms: float, monotonic: bool) -> list[Any]:
        machine = el.Machine(monotonic_clock=monotonic)
        cluster = el.Cluster(protocol, seed=1, machine=machine)
        for number in range(1, 13):
            cluster.run(until=1500 * number)
            node = number % len(cluster.labels) + 1
            cluster.set_clock(node, offset_ms=step_ms * (1 + number % 3))
            if number in (4, 8):
                cluster.crash("leader", restart_after_ms=700)
            for command in protocol.about["commands"]:
                if command["name"] == "Read":
                    cluster.command("leader", "Read")
        kinds = ("deliver", "timer", "view", "note")
        return [
            (row["kind"], row["node"], row["time_ns"], row.get("message_kind"), row.get("text"))
            for row in rows(cluster.trace)
            if row["kind"] in kinds
        ]

    for protocol in READERS.get(name, [el.protocols.make_protocol(name, 3)]):
        still = trace_of(protocol, 0.001, True)
        assert trace_of(protocol, 20_000.0, True) == still
        differs = trace_of(protocol, 20_000.0, False) != trace_of(protocol, 0.001, False)
        assert differs == (name in READERS)


def test_rules_that_read_the_wall_clock_are_fooled_by_a_step() -> None:
    """Before Go had a monotonic clock, a clock step gave client-go two leaders."""
    for monotonic in (True, False):
        machine = el.Machine(monotonic_clock=monotonic)
        cluster = el.Cluster(el.KubernetesLease(2), seed=1, initial_leader=1, machine=machine)
        cluster.run(until=30_000)
        cluster.cut("leader", "API server", both_ways=True)
        cluster.run_for(4000)
        cluster.set_clock(2, offset_ms=20_000)
        cluster.run_for(30_000)
        assert (cluster.metrics["split_brain_ms"] > 0) is not monotonic


def test_a_step_of_the_wall_clock_makes_no_second_leader_in_kubernetes() -> None:
    cluster = el.Cluster(el.KubernetesLease(2), seed=1, initial_leader=1)
    cluster.run(until=30_000)
    cluster.cut(1, 3, both_ways=True)
    cluster.run_for(4000)
    cluster.set_clock(2, offset_ms=20_000)
    assert cluster.node(2).clock_ms == cluster.now + 20_000
    cluster.run_for(30_000)
    assert cluster.metrics["split_brain_ms"] == 0


def test_a_step_of_the_wall_clock_ends_no_session_in_etcd() -> None:
    cluster = el.Cluster(el.EtcdRecipe(3, session_ttl_ms=10_000), seed=1, initial_leader=1)
    cluster.run(until=30_000)
    cluster.set_clock(4, offset_ms=20_000)
    cluster.run_for(5000)
    assert cluster.metrics["leaderships"] == 1


@pytest.mark.parametrize("step_ms", [-20_000.0, 20_000.0])
@pytest.mark.parametrize(
    "protocol",
    [
        el.Lease(3),
        el.Raft(3, reads="lease", leader_stickiness=True),
        el.Raft(3, timeout_policy="quantised", tick_ms=10),
        el.HeartbeatElection(3),
        el.HeartbeatElection(3, detector="nfd_e"),
        el.HeartbeatElection(3, detector="phi"),
        el.Swim(3),
        el.EtcdRecipe(3, session_ttl_ms=2000),
    ],
    ids=repr,
)
def test_a_jump_of_any_nodes_wall_clock_causes_no_leader_change(
    protocol: el.protocols.Protocol, step_ms: float
) -> None:
    for node in range(1, 5 if protocol.name in ("lease", "etcd_recipe") else 4):
        cluster = el.Cluster(protocol, seed=1, initial_leader=1)
        cluster.run(until=1000)
        cluster.set_clock(node, offset_ms=step_ms)
        cluster.run_for(10_000)
        assert cluster.metrics["leaderships"] == 1
        assert cluster.metrics["split_brain_ms"] == 0
