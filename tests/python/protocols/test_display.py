"""The labels of messages and the values of nodes, which all pictures of a run use."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab import _core
from electionlab.debugger import Session
from electionlab.debugger.observed import saved_run
from electionlab.traces.file_format import read_trace_file
from electionlab.traces.read_only import SavedTrace

NAMES = [about["name"] for about in (*_core.catalog(), *_core.catalog_with_workload())]


def cluster_of(name: str, nodes: Any = 3, **settings: Any) -> el.Cluster:
    return el.Cluster(el.protocols.make_protocol(name, nodes, {}), seed=1, **settings)


def sent(cluster: el.Cluster) -> list[Any]:
    trace = cluster.trace
    return [trace._message_label(i) for i, row in enumerate(trace) if row.kind == "send"]


def snapshot(cluster: el.Cluster) -> Any:
    return Session(cluster).answer({"do": "state"})["snapshot"]


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_a_message_has_the_same_label_in_flight_and_in_all_its_rows(name: str) -> None:
    cluster = cluster_of(name, ["ann", "bob", "eve"])
    session, labels = Session(cluster), {}
    for event in range(1, 61):
        if event == 40:
            cluster.crash("eve")
        state = session.answer({"do": "step"})["snapshot"]
        for pending in state["pending"].values():
            if pending["message_kind"]:
                labels[pending["message"]] = pending["label"], pending["sign"]
        for node in state["nodes"].values():
            assert len(node["values"]) <= 3
            assert all(value["text"] and "{" not in value["text"] for value in node["values"])
    rows = session.answer({"do": "rows", "first": 0, "last": 1000})["rows"]
    compared = [row for row in rows if row.get("message") in labels]
    assert compared
    for row in compared:
        assert (row["label"], row["sign"]) == labels[row["message"]]
        assert "{" not in row["label"]


@pytest.mark.parametrize("name", ["raft", "raft_log", "raft_with_workload"])
def test_raft_counts_votes_against_the_quorum(name: str) -> None:
    cluster = cluster_of(name, 5)
    cluster.run_for(1)
    cluster.fire(2, "election")
    assert cluster.shown_values(2) == {"votes": "1 of 5"}
    assert snapshot(cluster)["nodes"]["2"]["votes"] == {
        "count": 1,
        "voters": 5,
        "needed": 3,
        "for": 2,
    }
    assert cluster.run(lambda c: c.shown_values(2) == {"votes": "2 of 5"}, max_events=100)
    cluster.run_until_leader(agreed=True)
    assert cluster.shown_values(1) == {"voted for": "2"}
    assert {("vote? term 1", "ask"), ("yes", "yes")} <= set(sent(cluster))


def test_bullys_ok_is_no_refusal() -> None:
    cluster = cluster_of("bully")
    cluster.run_for(1)
    assert cluster.shown_values(1) == {"waits for": "Ok"}
    cluster.run_until_leader(agreed=True)
    assert ("Ok", "yes") in sent(cluster)


def test_the_rings_list_names_nodes_by_their_labels() -> None:
    cluster = cluster_of("ring", ["ann", "bob", "eve"])
    cluster.run_until_leader(agreed=True)
    assert {("ann bob eve", "ask"), ("leader eve", "lead")} <= set(sent(cluster))


def test_paxos_shows_ballots_as_round_and_node() -> None:
    cluster = el.Cluster(el.Paxos([10, 20, 30], proposers=[20]), seed=1)
    assert cluster.run(lambda c: c.shown_values(20).get("promises") == "1 of 3", max_events=100)
    cluster.run_for(300)
    assert cluster.shown_values(10) == {
        "promised": "1.20",
        "accepted": "20 in 1.20",
        "chosen": "20",
    }
    assert snapshot(cluster)["nodes"]["1"]["epoch_text"] == "1.20"
    assert snapshot(cluster)["nodes"]["1"]["disk"]["promised"] == "1.20"
    assert cluster.trace.epoch_text(cluster.node(10).epoch) == "1.20"


@pytest.mark.parametrize("name", ["zk_recipe", "etcd_recipe"])
def test_a_queue_shows_who_watches_whom_and_when_its_head_expires(name: str) -> None:
    cluster = cluster_of(name, initial_leader=2)
    cluster.run_for(20)
    cluster.crash(2)
    cluster.run_for(2000 if name == "etcd_recipe" else 20)

    def queue() -> Any:
        return snapshot(cluster)["nodes"]["4"]["values"][0]["items"]

    a, b = (3, 1) if name == "zk_recipe" else (1, 3)
    assert [(item["node"], item["watchers"]) for item in queue()] == [(2, [a]), (a, [b]), (b, [])]
    until_ms = queue()[0]["until_ms"]
    cluster.run(until=until_ms - 0.01)
    assert queue()[0]["node"] == 2
    # etcd looks for expired leases only every 500 ms.
    cluster.run(until=until_ms + (500.01 if name == "etcd_recipe" else 0.01))
    assert queue()[0]["node"] == a


def test_a_lease_runs_out_when_it_says_and_the_resource_shows_the_highest_token() -> None:
    cluster = cluster_of("lease_with_workload", initial_leader=1)
    cluster.run_for(100)
    assert ("write token 1", "entries") in sent(cluster)
    cluster.crash(1)
    cluster.run_for(15)
    (lease,) = snapshot(cluster)["nodes"]["4"]["values"]
    cluster.run(until=lease["until_ms"] - 0.01)
    assert cluster.shown_values("lease manager") == {"lease": "node 1, token 1"}
    cluster.run(until=lease["until_ms"] + 0.01)
    assert cluster.shown_values("lease manager") == {"lease": "free"}
    cluster.run_for(200)
    assert cluster.shown_values("resource")["highest token"] == "2"
    assert {("held by 1", "no"), ("lease 2", "yes")} <= set(sent(cluster))


def test_a_trace_that_cannot_be_replayed_has_the_same_labels(tmp_path: Path) -> None:
    cluster = cluster_of("lease_with_workload", ["ann", "bob"])
    cluster.run_for(100)
    cluster.trace.save(tmp_path / "run.jsonl")
    saved = SavedTrace(read_trace_file(tmp_path / "run.jsonl"), "it is a test")
    labels = [cluster.trace._message_label(row) for row in range(len(saved))]
    assert [saved._message_label(row) for row in range(len(saved))] == labels
    lines = [json.loads(line) for line in saved_run(saved, None).recording.splitlines()]
    assert [row.get("label") for row in lines[1 : len(saved) + 1]] == [
        label and label.text for label in labels
    ]


class Asker(el.UserProtocol):
    messages = ("Ask", "Reply", "Other")
    message_labels = {"Ask": ("me? {id} {typo}", "lead"), "Reply": "{granted}"}  # noqa: RUF012
    shown_values = {"votes": "{memory.votes:count} of {voters}, needs {quorum}"}  # noqa: RUF012
    majority = True

    def memory(self, node: int) -> dict[str, Any]:
        return {"votes": {node}}

    def view(self, ctx: Any) -> tuple[str, None, int]:
        return "follower", None, 0

    def on_start(self, ctx: Any) -> None:
        if ctx.node == 1:
            ctx.send(2, "Ask", id=7)
            ctx.send(2, "Reply", granted=False)
            ctx.send(2, "Other")
            ctx.send(2, "Other", vote_granted=True)


def test_a_python_protocol_declares_labels_and_values() -> None:
    cluster = el.Cluster(Asker(3), seed=1)
    cluster.run_for(1)
    assert sent(cluster) == [
        ("me? 7 {typo}", "lead"),
        ("no", "no"),
        ("Other", "ask"),
        ("Other", "yes"),
    ]
    assert cluster.shown_values(1) == {"votes": "1 of 3, needs 2"}
    cluster.crash(1)
    assert cluster.shown_values(1) == {}


@pytest.mark.parametrize(
    ("attributes", "error"),
    [
        ({"message_labels": {"Asc": "?"}}, "message_labels='Asc'"),
        ({"message_labels": {"Ask": ("?", "maybe")}}, "sign .*='maybe'"),
        ({"message_labels": {"Ask": 3}}, r"message_labels\['Ask'\]=3"),
        ({"shown_values": ["votes"]}, "shown_values=.*must be a dict"),
        ({"shown_values": {"votes": len}}, r"shown_values\['votes'\]"),
    ],
)
def test_a_wrong_declaration_is_refused(attributes: dict[str, Any], error: str) -> None:
    with pytest.raises(ValueError, match=error):
        type("Wrong", (Asker,), attributes)(3)


def test_the_reply_to_a_stale_write_does_not_look_like_success() -> None:
    resource = el.Resource(fencing="none", keeps_working=True)
    cluster = el.Cluster(el.Lease(2), resource=resource, initial_leader=1, seed=1)
    cluster.at(100, el.actions.cut(1, "lease manager"))
    cluster.run_for(5000)
    assert cluster.resource["stale"]
    trace = cluster.trace
    replies = [i for i, row in enumerate(trace) if row.message_kind == "WriteReply"]
    assert {trace._message_label(i).sign for i in replies} == {"ack"}
