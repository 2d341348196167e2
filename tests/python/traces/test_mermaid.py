"""Sequence diagrams in the language of Mermaid."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

import electionlab as el


def failover(nodes: Any = 3) -> el.Trace:
    protocol = el.Raft(nodes)
    cluster = el.Cluster(protocol, seed=1, initial_leader=protocol.labels[0])
    cluster.run(until=20)
    cluster.crash("leader")
    cluster.run_until_leader()
    return cluster.trace


def arrows(text: str) -> list[str]:
    return re.findall(r"^    n\d+(->>|-x|--\))n\d+: ", text, re.MULTILINE)


def test_each_message_is_an_arrow_that_shows_its_fate() -> None:
    trace = failover()
    styles = {"delivered": "->>", "lost": "-x", "in flight": "--)"}
    assert arrows(trace.to_mermaid()) == [styles[fate] for fate in trace.messages().fate]
    assert set(arrows(trace.to_mermaid())) == set(styles.values())


@pytest.mark.parametrize(
    ("window", "bars", "crashes"),
    [({}, 2, 1), ({"end_ms": 10}, 1, 0), ({"start_ms": 10}, 2, 1), ({"start_ms": 30}, 1, 0)],
)
def test_a_window_shows_its_own_messages_leaders_and_crashes(
    window: dict[str, Any], bars: int, crashes: int
) -> None:
    trace = failover()
    text = trace.to_mermaid(kinds=["Heartbeat"], **window)
    sent = trace.messages("Heartbeat").sent_ms
    assert (
        len(arrows(text))
        == sent.between(window.get("start_ms", 0), window.get("end_ms", 1e9)).sum()
    )
    assert text.count(" activate ") == text.count(" deactivate ") == bars
    assert text.count("n1: crashes") == crashes


def test_a_cut_and_its_repair_appear_in_order_among_the_messages() -> None:
    cluster = el.Cluster(el.Raft(2), seed=1, initial_leader=1)
    cluster.run(until=20)
    cluster.partition([1], [2])
    cluster.run(until=50)
    cluster.heal()
    cluster.run(until=110)
    text = cluster.trace.to_mermaid(start_ms=10)
    assert re.findall(r"partition|-x|healed|n1->>", text) == ["partition", "-x", "healed", "n1->>"]


def test_a_shortened_diagram_says_so_and_keeps_the_leaders() -> None:
    trace = failover()
    text = trace.to_mermaid(max_messages=2)
    assert len(arrows(text)) == 2
    assert f"2 of {len(trace.messages())} messages" in text
    assert text.count(" activate ") == 2


def test_no_label_can_add_a_statement_or_markup() -> None:
    labels = ["a;end", "<b>%%{init}#59;", "wrap:$$x$$`"]
    text = failover(labels).to_mermaid()
    names = re.findall(r"participant n\d as (.*)", text)
    assert not set("".join(re.sub(r"#\d+;", "", name) for name in names)) & set(";#<>%:$`")
    decoded = [re.sub(r"#(\d+);", lambda code: chr(int(code[1])), name) for name in names]
    assert decoded == [f"node {label}" for label in sorted(labels)]


def test_a_diagram_can_be_written_to_a_file(tmp_path: Path) -> None:
    trace = failover()
    assert trace.to_mermaid(tmp_path / "run.mmd") == (tmp_path / "run.mmd").read_text("utf-8")
    trace.to_mermaid(tmp_path / "run.md")
    assert (tmp_path / "run.md").read_text("utf-8").startswith("```mermaid\nsequenceDiagram\n")
    with pytest.raises(ValueError, match=r"must end in \.mmd"):
        trace.to_mermaid(tmp_path / "run.svg")
    with pytest.raises(ValueError, match="start_ms=5000"):
        trace.to_mermaid(start_ms=5000)
