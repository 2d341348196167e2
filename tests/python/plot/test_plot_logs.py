"""Logs as rows of cells, on their own and in space-time diagrams."""

from __future__ import annotations

from typing import Any

import pytest
from matplotlib.colors import to_hex
from matplotlib.figure import Figure
from matplotlib.patches import BoxStyle

import electionlab as el
from electionlab.plot.style import TERMS


def axes() -> Any:
    return Figure(figsize=(10, 4)).add_subplot()


def cells(ax: Any, prefix: str = "log-") -> dict[str, Any]:
    return {p.get_gid(): p for p in ax.patches if str(p.get_gid()).startswith(prefix)}


def started(protocol: Any, **options: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=1, initial_leader=1, **options)
    cluster.run(until=40)
    return cluster


def assert_shows(ax: Any, cluster: el.Cluster) -> None:
    expected = {}
    for node, log in cluster.logs.items():
        for entry in log:
            colour = TERMS[entry.term % len(TERMS)].lower()
            expected[f"log-{node}-{entry.index}"] = colour, colour if entry.committed else "#ffffff"
        if known := sum(entry.committed for entry in log):
            assert any(f"{known} known committed" in text.get_text() for text in ax.texts)
    assert expected
    assert ax.get_legend() is None
    assert {k: (to_hex(p.get_ec()), to_hex(p.get_fc())) for k, p in cells(ax).items()} == expected


@pytest.mark.parametrize("protocol", [el.RaftLog, el.Zab, el.MultiPaxos, el.Viewstamped])
def test_log_entries_are_coloured_by_term_and_filled_when_committed(protocol: Any) -> None:
    cluster = started(protocol(3))
    command = next(c for c in cluster.protocol.about["commands"] if c["fields"])
    fields = {field["name"]: 7 for field in command["fields"]}
    cluster.command(1, command["name"], **fields)
    cluster.run(until=80)
    earlier = cluster.fork()
    cluster.run(until=81)
    cluster.isolate(1)
    cluster.command(1, command["name"], **fields)
    cluster.run(until=90)
    assert [entry.committed for entry in cluster.logs[1][-2:]] == [True, False]
    assert_shows(cluster.plot_logs(ax=axes()), cluster)
    assert_shows(cluster.trace.plot(ax=axes()), cluster)
    ax = cluster.trace.plot(ax=axes(), end_ms=80)
    assert_shows(ax, earlier)
    assert not cells(cluster.trace.plot(ax=axes(), state=False))


def test_long_logs_keep_their_ends_and_their_first_difference() -> None:
    logs = [[1] * 100 + [2] * 200, [1] * 150, [1] * 20]
    ax = started(el.RaftLog(3, logs=logs), actions=[el.actions.isolate(1)]).plot_logs(ax=axes())
    assert {"log-1-101", "log-2-101", "log-1-301", "log-2-150", "log-3-20"} <= set(cells(ax))
    assert all(cell.get_window_extent().x1 <= ax.bbox.x1 for cell in cells(ax).values())
    assert ax.get_title(loc="left").startswith("The logs first differ at index 101;")


@pytest.mark.parametrize("resource", [None, el.Resource()])
def test_configurations_snapshots_and_learners_are_marked(resource: Any) -> None:
    cluster = started(el.RaftLog(4, voters=[1, 2]), resource=resource)
    cluster.command(2, "TakeSnapshot")
    cluster.command(1, "AddLearner", member=3)
    cluster.run_for(100)
    ax = cluster.plot_logs(ax=axes())
    drawn = cells(ax)
    assert [name for name in drawn if name.endswith("snapshot")] == ["log-2-snapshot"]
    assert isinstance(drawn["log-1-1"].get_boxstyle(), BoxStyle.Square)
    assert isinstance(drawn["log-1-2"].get_boxstyle(), BoxStyle.Round)
    assert {"voter in {1,2}", "learner", "not a member"} <= {text.get_text() for text in ax.texts}


def test_a_protocol_without_a_log_is_refused() -> None:
    with pytest.raises(ValueError, match="protocol='raft': must have a log"):
        started(el.Raft(3)).plot_logs()


def test_a_cell_shows_a_text_value_even_if_it_looks_like_a_configuration() -> None:
    cluster = started(el.RaftLog(3))
    cluster.propose("{balance=$100}")
    ax = cluster.plot_logs(ax=axes())
    assert "'{balance=$100}'" in [text.get_text() for text in ax.texts]
    assert isinstance(cells(ax)["log-1-2"].get_boxstyle(), BoxStyle.Square)


def test_a_node_that_has_not_started_is_not_marked_as_down() -> None:
    def names(cluster: el.Cluster) -> list[str]:
        texts = [text.get_text() for text in cluster.plot_logs(ax=axes()).texts]
        return [text for text in texts if text.startswith("node ")]

    cluster = el.Cluster(el.RaftLog(2, logs=[[1], [1, 2]]), seed=1)
    assert names(cluster) == ["node 1", "node 2"]
    cluster.run_for(1)
    cluster.crash(2)
    assert names(cluster) == ["node 1", "node 2, down"]
