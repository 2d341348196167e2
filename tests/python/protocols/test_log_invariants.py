"""Every protocol with a log keeps the invariants of docs/protocols/logs.md."""

from __future__ import annotations

import random
from typing import Any

import pytest

import electionlab as el
from electionlab.protocols.catalog import PROTOCOLS

INVARIANTS = [
    "leader_append_only",
    "log_matching",
    "leader_completeness",
    "state_machine_safety",
    "no_committed_entry_lost",
]
NAMES = ["multi_paxos", "raft_log", "viewstamped", "zab"]
each_protocol = pytest.mark.parametrize("name", NAMES)
with_and_without_work = pytest.mark.parametrize(
    "work", [False, True], ids=["alone", "with a workload"]
)


def protocol(name: str, nodes: int = 3, work: bool = False) -> Any:
    # By default, a Raft node that has lost its disk stays out of the cluster.
    options = {"mutations": ["lost_disk_votes"]} if name == "raft_log" else {}
    made = el.protocols.make_protocol(name, nodes, options)
    return made.with_workload(el.Resource(fencing="none", jobs=1)) if work else made


def proposal(node: Any, value: int) -> el.actions.Action:
    return el.actions.command(node, "Propose", value=value)


def broken(cluster: el.Cluster) -> set[str]:
    return {each["invariant"] for each in cluster.violations} & set(INVARIANTS)


def committed(cluster: el.Cluster, node: int) -> list[int]:
    return [int(e.label) for e in cluster.node(node).log or () if e.committed and e.label.isdigit()]


def after_a_commit(name: str, work: bool = False) -> el.Cluster:
    """Nodes 1 and 2 have committed the value 71 while node 3 was cut off."""
    cluster = el.Cluster(protocol(name, 3, work), seed=1, initial_leader=1)
    cluster.run_for(1)
    cluster.isolate(3)
    cluster.act(proposal(1, 71))
    cluster.run_for(120)
    assert [committed(cluster, node) for node in (1, 2, 3)] == [[71], [71], []]
    assert not cluster.violations
    return cluster


def test_the_tests_cover_every_protocol_with_a_log() -> None:
    assert [n for n in sorted(PROTOCOLS) if el.Cluster(protocol(n), seed=1).logs] == NAMES


@each_protocol
@with_and_without_work
def test_a_lost_commit_is_noticed_although_no_node_remembers_it(name: str, work: bool) -> None:
    cluster = after_a_commit(name, work)
    if name == "viewstamped":  # a restarted node would refuse to take part
        cluster.set_state(2, log=[], committed=0)
    else:
        cluster.crash(2)
        cluster.restart(2, lose_disk=True)
    assert not broken(cluster)
    cluster.crash(1)
    cluster.restart(1, lose_disk=True)
    cluster.crash(1)
    assert broken(cluster) == {"no_committed_entry_lost"}
    cluster.heal()
    assert cluster.run_until_leader(agreed=True)
    assert "leader_completeness" in broken(cluster)
    cluster.act(proposal("leader", 99))
    cluster.run_for(100)
    assert broken(cluster) == set(INVARIANTS[2:])


@each_protocol
@with_and_without_work
def test_a_leader_that_reuses_an_index_breaks_log_matching(name: str, work: bool) -> None:
    cluster = el.Cluster(protocol(name, 3, work), seed=1, initial_leader=1)
    cluster.run_for(1)
    field = {"multi_paxos": "acceptors", "zab": "history"}.get(name, "log")
    before = cluster.node(1)[field]
    cluster.act(proposal(1, 71))
    cluster.set_state(1, **{field: before})
    cluster.act(proposal(1, 99))
    assert "log_matching" not in broken(cluster)
    cluster.deliver(min(each.message for each in cluster.pending if "71" in str(each.fields)))
    assert "log_matching" in broken(cluster)


@with_and_without_work
def test_a_leader_that_overwrites_an_entry_is_noticed(work: bool) -> None:
    """For Raft and Zab, log_test.cpp plants a faulty handler instead."""
    paxos, viewstamped = after_a_commit("multi_paxos", work), after_a_commit("viewstamped", work)
    paxos.set_state(1, acceptors=[])
    paxos.command(1, "Propose", value=99)
    viewstamped.send("NewState", 2, 1, view=1, log=[98, 99], committed=2)
    viewstamped.deliver("NewState")
    assert broken(paxos) == broken(viewstamped) == set(INVARIANTS)


@each_protocol
@with_and_without_work
def test_the_checker_and_the_simulator_check_the_same_invariants(name: str, work: bool) -> None:
    subject = protocol(name, 2, work)
    asked = el.check(subject, bounds=el.checker.Bounds(depth=1)).invariants
    assert [each for each in asked if each in INVARIANTS] == INVARIANTS
    found = el.check(
        subject,
        ["no_committed_entry_lost"],
        initial_leader=1,
        commands=[proposal(1, 71)],
        faults=el.checker.Budget(crashes=2, lost_disks=2),
        bounds=el.checker.Bounds(depth=10, copies=1),
        threads=1,
    )
    assert found.counterexample is not None
    assert "no_committed_entry_lost" in broken(found.counterexample.cluster())


@each_protocol
def test_a_deposed_leader_that_lacks_later_commits_violates_no_invariant(name: str) -> None:
    cluster = after_a_commit(name)
    cluster.pause(1)
    cluster.heal()
    assert cluster.run_until_leader(agreed=True)
    cluster.act(proposal("leader", 72))
    cluster.run_for(200)
    cluster.resume(1)
    assert (cluster.node(1).role, committed(cluster, 1)) == ("leader", [71])
    cluster.run_for(2000)
    assert (committed(cluster, 1), cluster.violations) == ([71, 72], [])


@pytest.mark.parametrize("name", [name for name in NAMES if name != "viewstamped"])
def test_a_commit_that_waits_for_the_disk_may_be_lost(name: str) -> None:
    cluster = el.Cluster(protocol(name, 1), seed=1, initial_leader=1)
    cluster.run_for(1)
    cluster.set_disk(1, 50)
    cluster.act(proposal(1, 71))
    cluster.crash(1)
    assert "71" not in [entry.label for entry in cluster.logs[1]]
    assert not cluster.violations


def test_an_entry_in_a_snapshot_is_still_checked() -> None:
    cluster = after_a_commit("raft_log")
    cluster.command(1, "TakeSnapshot")
    cluster.crash(2)
    cluster.crash(1)
    assert cluster.logs[1][-1].snapshot
    assert not cluster.violations
    cluster.set_state(3, log=[{"term": 2, "value": 99}], commit_index=1)
    assert "state_machine_safety" in broken(cluster)


def test_multi_paxos_commits_a_value_although_a_reply_is_lost() -> None:
    cluster = after_a_commit("multi_paxos")
    cluster.cut(2, 1)
    cluster.command(1, "Propose", value=72)
    cluster.run_for(25)
    cluster.heal(2, 1)
    assert committed(cluster, 1) == [71]
    cluster.run_for(70)
    assert committed(cluster, 1) == [71, 72]


def test_a_hole_in_multi_paxos_has_no_term_and_no_label() -> None:
    cluster = after_a_commit("multi_paxos")
    cluster.heal()
    cluster.command(1, "Propose", value=72)
    cluster.run_for(10)
    assert [(e.index, e.term, e.label) for e in cluster.logs[3]] == [(1, 0, ""), (2, 1001, "72")]


@each_protocol
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_logs_converge_after_faults_under_load(name: str, seed: int) -> None:
    draw, nodes = random.Random(seed), range(1, 4 + seed % 3)
    network = el.Network(one_way_delay_ms=(1, 20), loss_probability=0.05, duplicate_probability=0.1)
    cluster = el.Cluster(protocol(name, len(nodes)), seed=seed, network=network, record=False)
    for value in range(400):
        node = draw.choice(nodes)
        if value % 10 == 0:
            faults = [
                el.actions.heal(),
                el.actions.heal(),
                el.actions.isolate("leader"),
                el.actions.set_disk(node, (0, 8)),
            ]
            if name != "viewstamped":
                faults.append(el.actions.crash(node, restart_after_ms=draw.uniform(1, 300)))
            cluster.act(el.actions.at(cluster.now, draw.choice(faults)))
        cluster.act(el.actions.at(cluster.now, proposal(node, value)))
        cluster.run_for(draw.uniform(0, 60))
    cluster.heal()
    cluster.run_for(5000)
    assert not cluster.violations
    values = committed(cluster, 1)
    assert values
    assert all(committed(cluster, node) == values for node in nodes)
