"""Proposing values and changing the members from a script."""

from __future__ import annotations

import json
import pickle
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import electionlab as el

WITH_LOG = [el.RaftLog, el.MultiPaxos, el.Zab, el.Viewstamped]
#: Values that resemble one another, or an entry of another kind.
VALUES = ["x=1", 7, "7", "", "no-op", "{1,2}", "★ <b>$_^$ '\"", "x" * 1000, -(2**62), 2**63 - 1]


def elected(protocol: Any, **options: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=7, **options)
    assert cluster.run_until_leader(agreed=True)
    return cluster


def committed(cluster: el.Cluster, node: Any = 3) -> list[int | str]:
    return [e.value for e in cluster.logs[node] if e.committed and e.value is not None]


def with_values(protocol: Any) -> el.Cluster:
    cluster = elected(protocol(3))
    for value in VALUES:
        cluster.propose(value)
    cluster.run_for(1500)
    return cluster


@pytest.mark.parametrize("protocol", WITH_LOG)
def test_numbers_and_texts_commit_and_stay_distinct(protocol: Any) -> None:
    cluster = with_values(protocol)
    assert committed(cluster) == VALUES
    labels = [entry.label for entry in cluster.logs[3]]
    assert len(set(labels)) == len(labels)
    assert all(label and not label.startswith("{") for label in labels)
    assert any("receives" in line and "x=1" in line for line in str(cluster.trace).splitlines())
    assert cluster.violations == []


@pytest.mark.parametrize("protocol", WITH_LOG)
def test_text_survives_undo_fork_and_pickle(protocol: Any) -> None:
    cluster = with_values(protocol)
    for copy in (cluster.fork(), pickle.loads(pickle.dumps(cluster))):
        copy.undo(copy.event_count)
        copy.seek(cluster.event_count)
        assert committed(copy) == VALUES


@pytest.mark.slow
def test_another_process_reads_the_same_texts_from_a_saved_trace(tmp_path: Path) -> None:
    cluster = with_values(el.RaftLog)
    cluster.trace.save(tmp_path / "run.jsonl")
    code = (
        "import electionlab as el; cluster = el.Cluster.load('run.jsonl');"
        "print(ascii((cluster.trace.hash, [entry.value for entry in cluster.logs[3][1:]])))"
    )
    output = subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, text=True)
    assert output.strip() == ascii((cluster.trace.hash, VALUES))


def test_notes_and_answers_hold_the_text() -> None:
    trace = with_values(el.RaftLog).trace
    notes = [note for note in trace.notes() if note.id == "appends_value"]
    assert [note.fields["value"] for note in notes] == VALUES
    assert "'x=1'" in notes[0].text
    assert [json.loads(value) for value in trace.answers().value] == VALUES


def test_a_scheduled_command_and_the_checker_take_text() -> None:
    def proposal(value: Any) -> el.actions.Action:
        return el.actions.command(1, "Propose", value=value)

    scheduled = [el.actions.at(10, proposal("x=1"))]
    cluster = el.Cluster(el.RaftLog(3), seed=1, initial_leader=1, actions=scheduled)
    cluster.run(until=100)
    assert committed(cluster) == ["x=1"]
    bounds = el.checker.Bounds(epoch=1, depth=5, copies=1)
    numbers, texts = (
        el.check(el.RaftLog(2), bounds=bounds, initial_leader=1, commands=[*map(proposal, values)])
        for values in ((1, 2), ("a", "b"))
    )
    assert numbers.states == texts.states


@pytest.mark.parametrize(
    "value", [1.5, True, None, [1], b"x", "a\nb", "x" * 1001, -(2**62) - 1, 2**63], ids=type
)
def test_other_values_are_refused(value: Any) -> None:
    cluster = elected(el.RaftLog(3))
    before = cluster.event_count
    with pytest.raises(ValueError, match="value="):
        cluster.propose(value)
    assert cluster.event_count == before


def test_a_request_needs_its_command_and_a_leader() -> None:
    with pytest.raises(ValueError, match=r"Raft has no command 'Propose'.*RaftLog"):
        elected(el.Raft(3)).propose(1)
    with pytest.raises(ValueError, match="use RaftLog or"):
        elected(el.Zab(3)).add_member(3)
    with pytest.raises(ValueError, match="run_until_leader"):
        el.Cluster(el.RaftLog(3), seed=1).propose(1)


def test_a_python_protocol_can_declare_propose() -> None:
    class Keeper(el.UserProtocol):
        commands = ("Propose",)

        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            ctx.memory = {"values": []}

        def on_command(self, ctx: el.protocols.NodeContext, command: Any) -> None:
            ctx.memory["values"].append(command.value)

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, Any, int]:
            return "leader", ctx.node, 0

    cluster = elected(Keeper(1))
    cluster.propose("x=1")
    assert cluster.node(1)["values"] == ["x=1"]


@pytest.mark.parametrize("protocol", WITH_LOG)
@pytest.mark.parametrize("record", [True, False])
def test_a_refused_proposal_warns(protocol: Any, record: bool) -> None:
    cluster = elected(protocol(3), record=record)
    with pytest.warns(el.types.UsageWarning, match="is not the (leader|primary)"):
        cluster.propose("x=1", node="follower")


@pytest.mark.parametrize("protocol", [el.RaftLog, el.Lease, el.ZkLock])
def test_a_refused_command_warns(protocol: Any) -> None:
    with pytest.warns(el.types.UsageWarning, match="Resign had no effect"):
        elected(protocol(3)).command("follower", "Resign")


@pytest.mark.parametrize("nodes", [[1, 2, 3, 4], ["carol", "dave", "bob", "alice"], [9, 7, 3, 0]])
def test_a_declared_machine_joins_and_leaves(nodes: list[Any]) -> None:
    cluster, spare = elected(el.RaftLog(nodes=nodes, voters=nodes[:3])), nodes[3]
    cluster.propose("x=1")
    cluster.add_member(spare)
    with pytest.warns(el.types.UsageWarning, match="in progress"):
        cluster.remove_member(nodes[0])
    cluster.run_for(500)
    assert committed(cluster, spare) == ["x=1"]
    with pytest.warns(el.types.UsageWarning, match="already a voter"):
        cluster.add_member(cluster.node(spare))
    old = cluster.leader
    cluster.remove_member("leader")
    assert cluster.run_until_new_leader()
    voters = cluster.node("leader")["configurations"][-1]["members"]["voters"]
    assert {*voters} == {*nodes} - {old}


def test_the_error_for_an_unknown_machine_says_how_to_declare_one() -> None:
    cluster = elected(el.RaftLog(3))
    for attempt in (
        lambda: cluster.add_member(4),
        lambda: cluster.command("leader", "AddLearner", member=4),
        lambda: cluster.at(5000, el.actions.command("leader", "ChangeVoters", voters=[1, 4])),
    ):
        with pytest.raises(ValueError, match=r"=4.*nodes=4, voters=\[1, 2, 3\]"):
            attempt()
