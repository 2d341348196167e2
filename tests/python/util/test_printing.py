"""``print`` shows the answer that a result holds, and its tables can be saved."""

from __future__ import annotations

import io
import pickle
from typing import Any

import pytest

import electionlab as el
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.traces import tables


def after(protocol: Any, ms: float = 1000, **settings: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=1, **settings)
    cluster.run_for(ms)
    return cluster


def test_a_sweep_prints_its_estimates_and_marks_lower_bounds() -> None:
    crash = el.experiments.leader_crash(horizon_ms=500)
    over = {"election_timeout_ms": [(150, 300), (900, 900)]}
    result = el.sweep(el.Raft(3), over, experiment=crash, trials=20, threads=1)
    finished, cut_short = str(result).splitlines()[2:4]
    assert f"{result.estimate('agreed_ms', point=0).value:.4g} [" in finished
    assert finished.count("> 500") == 1  # One of its trials is unfinished, which decides the p99.
    assert cut_short.count("> 500") == 2
    result.estimates("censored", "share").to_parquet(io.BytesIO())


@pytest.mark.parametrize(
    "protocol",
    [el.ZkRecipe(3), el.Lease(3), el.Paxos(3, values=[7, 8, 9]), el.MultiPaxos(["a", "b", "c"])],
    ids=lambda protocol: protocol.name,
)
def test_nodes_print_the_protocols_values_as_they_were(protocol: Any) -> None:
    cluster = after(protocol)
    nodes, shown = cluster.nodes, [cluster.shown_values(node) for node in cluster.labels]
    for node in cluster.members:
        cluster.crash(node)
    for line, values in zip(str(nodes).splitlines()[1:], shown, strict=True):
        assert all(text in line for text in values.values())
    assert "1002" not in str(nodes)  # the packed form of ballot 1.2
    assert str(pickle.loads(pickle.dumps(nodes))) == str(nodes)


@pytest.mark.parametrize("protocol", [el.Bully, el.Ring, el.MultiPaxos, el.ZkRecipe, el.Lease])
def test_a_printed_trace_does_not_grow_while_nothing_changes(protocol: Any) -> None:
    short, long = (str(after(protocol(3), ms).trace).splitlines() for ms in (1000, 2000))
    assert short[:-1] == long[:-1]


def test_the_records_of_a_run_print_one_entry_on_each_line() -> None:
    cluster = after(el.RaftLog(3), initial_leader=1, one_leader_at_a_time=True)
    cluster.isolate(1)
    cluster.propose(7)
    cluster.run_for(1000)
    assert str(cluster.logs).splitlines()[1].endswith("no-op (7)")
    assert f"{cluster.failovers[0].agreed_ms:.3f}" in str(cluster.failovers).splitlines()[1]
    assert f"node {cluster.leader} and node 1" in str(cluster.violations)
    for named in (cluster.metrics, el.presets, el.museum.EXHIBITS, el.classroom.cases):
        assert [line.split()[0] for line in str(named).splitlines()] == list(named)


@pytest.mark.parametrize("name", el.protocols.PROTOCOLS)
def test_the_tables_of_a_trace_can_be_written_to_parquet(name: str) -> None:
    cluster = after(el.protocols.PROTOCOLS[name](["a", "b", "c"]), 500)
    if cluster.logs:
        cluster.propose(7)
        cluster.propose("x=1")
    cluster.run_for(50)
    cluster.crash("leader")
    cluster.run_for(500)
    trace = cluster.trace
    frames = [trace.to_frame(), trace.messages(), trace.leaders()]
    if name == "raft_log":
        frames += [trace.votes(), trace.answers()]
    for frame in frames:
        frame.to_parquet(io.BytesIO())


@pytest.mark.parametrize(
    "cells", [[1, True], [[1, "a"]], [{}], [2**70], [{"a": 1}, {"a": [1]}], [2**60, 0.5], [{1: 2}]]
)
def test_any_fields_of_a_message_can_be_written_to_parquet(cells: list[Any]) -> None:
    trace = el.Cluster(el.Bully(1)).trace
    tables.table(trace, [[cell] for cell in cells], {"field": "object"}).to_parquet(io.BytesIO())


def test_printed_logs_show_their_terms() -> None:
    logs = after(el.RaftLog(3, logs={1: [1, 1, 2], 2: [1, 1, 3], 3: [1]}), 1).logs
    for shown in (str(logs), repr(pickle.loads(pickle.dumps(logs)))):
        assert shown.splitlines()[1:3] == [
            "  node 1: [term 1] (1) (2) [term 2] (3)",
            "  node 2: [term 1] (1) (2) [term 3] (3)",
        ]


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
@pytest.mark.parametrize("make", PROTOCOLS.values(), ids=list(PROTOCOLS))
def test_a_printed_protocol_can_be_typed_in_again(make: Any) -> None:
    values = [
        *(True, 3, 600_000, (200, 600_000), [2, 3], {1: "x"}, {1: [1, 1]}),
        *(el.Quorum.at_least(4), el.Quorum.weighted([2, 1, 1, 1, 1])),
        *(el.delays.exponential(50, min_ms=150), el.delays.percentiles({1: 150, 99: 300})),
    ]
    for option in make.about["options"]:
        for value in [*values, *option["choices"]]:
            try:
                protocol = make(5, **{option["name"]: value})
            except (ValueError, TypeError):
                continue
            assert eval(f"el.{protocol!r}") == protocol


def test_long_times_are_printed_without_an_exponent() -> None:
    cluster = el.Cluster(
        el.Raft(3, election_timeout_ms=(4e6, 6e6), heartbeat_interval_ms=6e5), seed=1
    )
    cluster.pause(1, resume_after_ms=6e5)
    with pytest.warns(el.types.UsageWarning) as caught:
        cluster.run_for(1e7), cluster.run(until=1e7 + 5), cluster.run(until=cluster.now)
    result = el.sweep(cluster.protocol, {"heartbeat_interval_ms": [1e6]}, trials=20, threads=1)
    texts = [
        cluster,
        cluster.trace,
        cluster.nodes,
        cluster.nodes[2],
        cluster.metrics,
        caught[0].message,
    ]
    texts += [result, result.estimate("agreed_ms"), result._repr_html_()]
    assert [str(text) for text in texts if "e+0" in str(text)] == []
