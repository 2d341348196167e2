"""The demo on one screen, and the full demo with the textbooks' examples and the plots."""

from __future__ import annotations

import re
import shlex
import sys
import sysconfig
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab._util import system
from electionlab.cli import app, demo, full_demo
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.studies import fig16
from tests.support import ROOT

PLOTS = (
    "space_time_raft.png", "space_time_bully.png", "space_time_ring.png", "roles.png", "ring.png",
    "fig16.png", "ecdf.png",
)  # fmt: skip


@pytest.mark.slow
def test_the_demo_writes_a_page_with_the_engine_and_keeps_a_changed_script(tmp_path: Path) -> None:
    out = tmp_path / "new" / "out"
    arguments = ["demo", "--out", str(out), "--trials", "3", "--threads", "1"]
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 0, result.output
    assert str(out / "election.html") in result.stdout
    assert 'id="engine"' in (out / "election.html").read_text(encoding="utf-8")
    (out / "first.py").write_text("mine", encoding="utf-8")
    assert CliRunner().invoke(app, arguments).stdout == result.stdout
    assert (out / "first.py").read_text(encoding="utf-8") == "mine"


@pytest.mark.slow
def test_the_demo_exits_with_1_and_names_the_protocols_that_elect_nobody(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(demo, "tell_failover", lambda cluster: [str(cluster.run_for(1000))])
    monkeypatch.setattr(demo, "DEADLINE_MS", 1.0)
    result = CliRunner().invoke(app, ["demo", "--out", str(tmp_path), "--trials", "1"])
    assert result.exit_code == 1
    assert "le_lann" in result.stdout


@pytest.mark.parametrize("seed", range(8))
def test_the_demo_tells_the_run_that_its_script_repeats(
    seed: int, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster = el.Cluster(el.Raft(5), seed=seed)
    *_, last = demo.tell_failover(cluster)
    script: dict[str, Any] = {}
    exec(demo.SCRIPT.format(seed=seed), script)
    assert script["cluster"].trace.hash == cluster.trace.hash
    took_ms = cluster.failovers[-1].agreed_ms
    assert re.findall(r"\d+", last) == [f"{cluster.now:.0f}", f"{cluster.leader}", f"{took_ms:.0f}"]


def test_a_partition_leaves_a_leader_on_each_side_and_only_raft_tells_them_apart() -> None:
    for seed in range(8):
        assert re.findall(r"\d+", demo.tell_partition("bully", seed)) == ["3", "5"]
        new, term, old, old_term = map(int, re.findall(r"\d+", demo.tell_partition("raft", seed)))
        assert new <= 3
        assert old == 5
        assert term > old_term


@pytest.mark.slow
def test_the_table_of_timeouts_shows_the_medians_of_the_run_and_of_the_paper() -> None:
    medians = fig16.run(21, curves=["150-300"]).summary().iloc[0]
    (line,) = (line for line in demo.tell_timeouts(21, 1) if line.startswith("150-300"))
    assert line.split()[2::2] == [f"{medians['p50_ms']:.0f}", f"{medians['published_p50_ms']:.0f}"]


def test_the_next_steps_name_the_programs_by_path_unless_the_shell_finds_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scripts = tmp_path / "my env" / "bin"
    scripts.mkdir(parents=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sysconfig, "get_path", lambda _: str(scripts))

    def audit() -> list[Path]:
        step = demo.next_steps(Path("out"))["your cluster"]
        return [Path(word) for word in shlex.split(step.replace("\\", "/"))[:-2]]

    assert audit() == [Path(sys.executable), Path("-m"), Path("electionlab")]
    program = "electionlab.exe" if system.WINDOWS else "electionlab"
    (scripts / program).touch(mode=0o755)
    assert audit() == [Path("my env/bin", program)]
    monkeypatch.setenv("PATH", str(scripts))
    assert audit() == [Path("electionlab")]


@pytest.mark.slow
def test_the_full_demo_prints_every_election_and_saves_its_plots(tmp_path: Path) -> None:
    out = tmp_path / "new" / "out"
    arguments = ["demo", "--full", "--out", str(out), "--trials", "20", "--threads", "1"]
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
    for curve in fig16.CURVES:
        assert f"\n{curve} " in result.stdout
    assert sorted(path.name for path in out.iterdir()) == sorted(PLOTS)
    for plot in PLOTS:
        assert (out / plot).read_bytes().startswith(b"\x89PNG")
        assert f"  {out / plot} " in result.stdout
    assert result.stdout.endswith("Everything ended as it should.\n")


@pytest.mark.slow
def test_the_full_demo_exits_with_1_if_an_example_elects_an_unexpected_leader(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    wrong = full_demo.EXAMPLES[0]._replace(leader=1)
    monkeypatch.setattr(full_demo, "EXAMPLES", (wrong, *full_demo.EXAMPLES[1:]))
    result = CliRunner().invoke(app, ["demo", "--full", "--out", str(tmp_path), "--trials", "2"])
    assert result.exit_code == 1
    assert "leader 2, agreed: True; the textbook says node 1" in result.stdout
    assert "Something did NOT end as it should." in result.stdout


@pytest.mark.parametrize("name", full_demo.CLUSTERS)
def test_every_seed_gives_an_election_and_a_failover(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for seed in range(25):
        cluster = full_demo.elect_and_fail_over(name, seed=seed)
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
        )
        if PROTOCOLS[name].about["fails_over"]:
            assert nodes[0] != nodes[1], (name, seed, lines)
            # The failover takes at least the timeout, minus the age of the last heartbeat.
            assert 600 < float(took_ms[1]) < 5000, (name, seed, lines)
            assert int(messages[1]) > 0, (name, seed, lines)


def test_a_protocol_that_elects_nobody_in_time_is_reported(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(demo, "DEADLINE_MS", 1.0)
    good = dict(zip(PROTOCOLS, full_demo.elect_with_each(7), strict=True))
    lines = capsys.readouterr().out.splitlines()
    for name in ("raft", "le_lann", "viewstamped"):  # the last begins with a leader
        assert not good[name]
        (line,) = (line for line in lines if line.startswith(f"{name} "))
        assert line.endswith("NOT as expected")


@pytest.mark.parametrize("example", full_demo.EXAMPLES, ids=lambda e: e.protocol)
def test_examples_end_as_the_textbooks_say(example: Any) -> None:
    cluster = full_demo.play(example)
    assert full_demo.differences(example, cluster) == []
    wrong = example._replace(leader=3 - example.leader, sent={"Heartbeat": 99})
    assert len(full_demo.differences(wrong, cluster)) == 2


@pytest.mark.parametrize("example", full_demo.EXAMPLES, ids=lambda e: e.protocol)
def test_the_demo_examples_match_the_textbook_scenario_files(example: Any) -> None:
    path = ROOT / "tests" / "scenarios" / example.protocol / "textbook.scenario"
    output = path.read_text(encoding="utf-8").split("----\n", 1)[1]
    lines = [line for line in output.splitlines() if line.startswith("  ")]
    assert lines == list(full_demo.play(example).trace.lines())
