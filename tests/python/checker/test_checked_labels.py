"""The checker and the soak test take and show the nodes' labels."""

from __future__ import annotations

import re
from typing import Any

import pytest

import electionlab as el
from electionlab.checker import Bounds, Budget, CheckedState, Timing, shrink
from electionlab.checker.counterexample import state_of
from electionlab.protocols.catalog import PROTOCOLS
from tests.python.checker.protocols import MiniRaft
from tests.python.checker.test_counterexamples import assert_replays, long_run
from tests.python.cli.helpers import document

NAMES = ["carol", "alice", "bob"]
SMALL = Bounds(epoch=2, copies=1)
both = pytest.mark.parametrize("labels", [NAMES, [0, 7, 3]], ids=["names", "numbers"])


@both
def test_a_counterexample_is_the_numbered_one_with_labels(labels: list[Any]) -> None:
    plain, named = (
        el.check(el.Raft(nodes), "one_leader_at_a_time", bounds=SMALL).counterexample
        for nodes in (3, labels)
    )
    assert plain is not None
    assert named is not None
    ranked = sorted(labels)
    assert str(named) == re.sub(r"node (\d)", lambda m: f"node {ranked[int(m[1]) - 1]}", str(plain))
    assert named.states[-1].leaders == [ranked[n - 1] for n in plain.states[-1].leaders]
    assert named.states[0].node(labels[0]).leader is None
    assert shrink(named).cluster().violations
    assert shrink(named.cluster()).cluster().violations


@pytest.mark.slow
@both
@pytest.mark.parametrize("make", [*PROTOCOLS.values(), MiniRaft])
def test_long_runs_of_every_protocol_replay_with_labels(make: Any, labels: list[Any]) -> None:
    run = long_run(make(labels), 0)
    assert_replays(run, with_fields=True)
    for found, replayed in zip(run.states[-1].nodes, state_of(run.cluster()).nodes, strict=True):
        assert sorted(found.timers) == replayed.timers


@both
def test_every_argument_takes_labels(labels: list[Any]) -> None:
    first, second, third = labels

    def handed_over(state: CheckedState) -> bool:
        return state.leaders == [second]

    def transferring(state: CheckedState) -> bool:
        return any(message["kind"] == "TimeoutNow" for message in state.messages)

    def split(state: CheckedState) -> bool:
        return state.partition == f"{third} | {min(first, second)} {max(first, second)}"

    result = el.check(
        el.RaftLog(labels, voters=[first, second]),
        [],
        sometimes=[handed_over, transferring, split],
        initial_leader=first,
        options={third: {"heartbeat_interval_ms": 20}},
        commands=[el.actions.command(first, "TransferLeadership", to=second)],
        faults=Budget(partitions=1, partition_family=[[{third}, {first, second}]]),
        bounds=SMALL,
    )
    for run in result.witnesses.values():
        assert run is not None
        assert run.states[0].leaders == [first]
        assert_replays(run, with_fields=True)
    transfer = result.witnesses["transferring"]
    assert transfer is not None
    assert [step["node"] for step in transfer.steps if step["step"] == "command"] == [first]


def test_clock_rates_take_labels_and_the_names_of_services() -> None:
    lease = el.Lease(["x", "y"], lease_ttl_ms=100, renew_interval_ms=50, retry_interval_ms=50)
    service = el.Cluster(lease).labels[-1]
    timing = Timing(rates={"x": 0.5, service: 1.5})
    run = el.check(lease, "one_leader_at_a_time", timing=timing, bounds=Bounds(epoch=2))
    assert run.counterexample is not None
    assert run.counterexample.cluster().violations


@pytest.mark.parametrize(
    "asked",
    [
        {"initial_leader": 1},
        {"options": {1: {"pre_vote": True}}},
        {"commands": [el.actions.command(1, "Resign")]},
        {"commands": [el.actions.command("bob", "TransferLeadership", to=1)]},
        {"faults": Budget(partition_family=[[{1}, {"bob"}]])},
        {"timing": Timing(rates={1: 1.25})},
    ],
)
def test_an_unknown_node_is_answered_with_the_labels(asked: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match="'alice', 'bob', 'carol'"):
        el.check(el.RaftLog(NAMES), bounds=Bounds(depth=1), **asked)


def test_a_predicate_reads_nodes_like_those_of_a_cluster() -> None:
    def nobody_votes_for_bob(state: CheckedState) -> bool:
        return all(node.voted_for != "bob" or node.term == 0 for node in state.nodes)

    run = el.check(el.Raft(NAMES), nobody_votes_for_bob, bounds=SMALL).counterexample
    assert run is not None
    bob = run.states[-1].node("bob")
    assert (bob.role, bob["role"], bob["voted_for"]) == ("candidate", "candidate", "bob")
    with pytest.raises(AttributeError, match="voted_for"):
        _ = bob.voted_fro


def test_an_endless_run_has_labels() -> None:
    result = el.checker.check_eventually(
        el.Raft(["a", "b"]), lambda s: bool(s.leaders), bounds=SMALL
    )
    assert {step["node"] for step in result.cycle or ()} == {"a", "b"}
    assert_replays(result.run(2), with_fields=True)


def test_the_command_takes_labels() -> None:
    said = document(
        "check",
        "raft",
        "--nodes",
        "carol,alice,bob",
        "--initial-leader",
        "bob",
        "--epoch",
        "2",
        "--copies",
        "1",
        "-i",
        "one_leader_at_a_time",
        "-o",
        "alice.pre_vote=true",
        code=1,
    )
    assert {step["node"] for step in said["counterexamples"][0]["steps"]} <= set(NAMES)


@pytest.mark.slow
@both
@pytest.mark.parametrize("make", [el.RaftLog, el.Lease, el.Zab])
def test_a_soak_test_does_not_depend_on_the_labels(make: Any, labels: list[Any]) -> None:
    plain, named = (el.studies.soak(make(nodes), faults=500, threads=1) for nodes in (3, labels))
    assert named == plain


@pytest.mark.slow
def test_a_soak_failure_has_labels_and_reports_its_shrinking() -> None:
    reports: list[int] = []
    found = el.studies.soak(
        el.Raft(NAMES, mutations={"double_vote"}),
        faults=500,
        threads=1,
        max_failures=1,
        progress=lambda injected, _: reports.append(injected),
    )
    failure = found.failures[0]
    assert failure.cluster.violations[0]["node"] in NAMES
    assert failure.broken in failure.scenario.partition("----")[2]
    assert len(reports) > len(set(reports))
