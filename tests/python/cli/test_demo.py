"""The demo: elections and failovers, the textbooks' examples, Figure 16 and plots."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from electionlab.cli import app, demo
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.studies.fig16 import CURVES
from tests.support import ROOT

PLOTS = (
    "space_time_raft.png", "space_time_bully.png", "space_time_ring.png", "roles.png", "ring.png",
    "fig16.png", "ecdf.png",
)  # fmt: skip


@pytest.mark.slow
def test_demo_prints_every_election_and_saves_its_plots(tmp_path: Path) -> None:
    out = tmp_path / "new" / "out"
    arguments = ["demo", "--out", str(out), "--trials", "20", "--threads", "1"]
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 0, result.output
    for name in ("Raft(nodes=5)", "Bully(nodes=3)", "Ring(nodes=3)"):
        assert f"{name}, seed 7" in result.stdout.replace("\n", " ")
    assert (
        result.stdout.count(" begins to act as leader") == 3 * 2 + 3
    )  # twice each, and the examples
    assert result.stdout.count("   Checked: ") == 3
    for name, cls in PROTOCOLS.items():
        (line,) = re.findall(rf"^{name} +node \d after .*", result.stdout, re.M)
        assert line.endswith("elects once") != cls.about["fails_over"], line
    for curve in CURVES:
        assert f"\n{curve} " in result.stdout
    assert sorted(path.name for path in out.iterdir()) == sorted(PLOTS)
    for plot in PLOTS:
        assert (out / plot).read_bytes().startswith(b"\x89PNG")
        assert f"  {out / plot} " in result.stdout
    assert result.stdout.endswith("Everything ended as it should.\n")


@pytest.mark.slow
def test_demo_exits_with_1_if_an_example_elects_an_unexpected_leader(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    wrong = demo.EXAMPLES[0]._replace(leader=1)
    monkeypatch.setattr(demo, "EXAMPLES", (wrong, *demo.EXAMPLES[1:]))
    result = CliRunner().invoke(app, ["demo", "--out", str(tmp_path), "--trials", "2"])
    assert result.exit_code == 1
    assert "leader 2, agreed: True; the textbook says node 1" in result.stdout
    assert "Something did NOT end as it should." in result.stdout


@pytest.mark.parametrize("name", demo.CLUSTERS)
def test_every_seed_gives_an_election_and_a_failover(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for seed in range(25):
        cluster = demo.elect_and_fail_over(name, seed=seed)
        assert cluster.agreed, (name, seed)
        assert "failed at" in capsys.readouterr().out, (name, seed)


@pytest.mark.parametrize("name", PROTOCOLS)
def test_each_protocol_elects_and_fails_over(name: str) -> None:
    for seed in range(20):
        cluster, lines = demo.fail_over(name, seed=seed)
        assert "nobody" not in lines, (name, seed, lines)
        assert cluster.violations == [], (name, seed)
        assert len(lines) == 1 + PROTOCOLS[name].about["fails_over"]
        nodes, took_ms, messages = zip(
            *(re.findall(r"[\d.]+", line) for line in lines), strict=True
        )  # fmt: skip
        if PROTOCOLS[name].about["fails_over"]:
            assert nodes[0] != nodes[1], (name, seed, lines)
            # The failover takes at least the timeout, minus the age of the last heartbeat.
            assert 600 < float(took_ms[1]) < 5000, (name, seed, lines)
            assert int(messages[1]) > 0, (name, seed, lines)


def test_a_protocol_that_elects_nobody_in_time_is_reported(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(demo, "DEADLINE_MS", 1.0)
    good = dict(zip(PROTOCOLS, demo.elect_with_each(7), strict=True))
    lines = capsys.readouterr().out.splitlines()
    for name in ("raft", "le_lann", "viewstamped"):  # the last begins with a leader
        assert not good[name]
        (line,) = (line for line in lines if line.startswith(f"{name} "))
        assert line.endswith("NOT as expected")


@pytest.mark.parametrize("example", demo.EXAMPLES, ids=lambda e: e.protocol)
def test_examples_end_as_the_textbooks_say(example: Any) -> None:
    cluster = demo.play(example)
    assert demo.differences(example, cluster) == []
    wrong = example._replace(leader=3 - example.leader, sent={"Heartbeat": 99})
    assert len(demo.differences(wrong, cluster)) == 2


@pytest.mark.parametrize("example", demo.EXAMPLES, ids=lambda e: e.protocol)
def test_the_demo_examples_match_the_textbook_scenario_files(example: Any) -> None:
    path = ROOT / "tests" / "scenarios" / example.protocol / "textbook.scenario"
    output = path.read_text(encoding="utf-8").split("----\n", 1)[1]
    lines = [line for line in output.splitlines() if line.startswith("  ")]
    assert lines == list(demo.play(example).trace.lines())
