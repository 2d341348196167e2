"""The demo on one screen."""

from __future__ import annotations

import importlib.util
import re
import shlex
import sys
import sysconfig
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab._util import system
from electionlab.cli import app, demo
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.studies import fig16
from tests.support import ROOT


@pytest.mark.slow
def test_the_demo_writes_the_playground_and_keeps_a_changed_script(tmp_path: Path) -> None:
    out = tmp_path / "new" / "out"
    arguments = ["demo", "--out", str(out), "--seed", "3", "--trials", "3", "--threads", "1"]
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 0, result.output
    (page,) = out.glob("*.html")
    assert str(page) in result.stdout
    el.classroom.write_playground(tmp_path / "expected.html", seed=3)
    assert page.read_bytes() == (tmp_path / "expected.html").read_bytes()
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
    medians = fig16.run(21, curves=["150-300"]).table().iloc[0]
    (line,) = (line for line in demo.tell_timeouts(21, 1) if line.startswith("150-300"))
    assert line.split()[2::2] == [f"{medians['p50_ms']:.0f}", f"{medians['published_p50_ms']:.0f}"]


def test_the_next_steps_name_the_programs_by_path_unless_the_shell_finds_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scripts = tmp_path / "my env" / "bin"
    scripts.mkdir(parents=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sysconfig, "get_path", lambda _: str(scripts))

    def launcher() -> list[Path]:
        step = demo.next_steps(Path("out"))["open the notebooks"][0]
        return [Path(word) for word in shlex.split(step.replace("\\", "/"))[:-2]]

    assert launcher() == [Path(sys.executable), Path("-m"), Path("electionlab")]
    program = "electionlab.exe" if system.WINDOWS else "electionlab"
    (scripts / program).touch(mode=0o755)
    assert launcher() == [Path("my env/bin", program)]
    monkeypatch.setenv("PATH", str(scripts))
    assert launcher() == [Path("electionlab")]


def test_in_a_clone_two_commands_open_the_notebooks_and_neither_builds_the_package(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(importlib.util, "find_spec", lambda _: None)
    install, _, hint = demo.next_steps(Path("out"))["open the notebooks"]
    project = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    extra = re.findall(r'"(\w+)', re.findall(r"^notebook = .*", project, re.M)[0])
    assert sorted(install.partition(" install ")[2].split()) == extra
    assert Path(hint.split()[-1].rstrip(")")).exists()


def test_the_demos_sweep_is_the_one_of_the_readme(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    exec(demo.SWEEP_SCRIPT, {})
    plt.close("all")
    assert (tmp_path / "timeouts.png").exists()
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    assert re.findall(r"ranges = .*?savefig.*?\n", readme, re.S)[0] in demo.SWEEP_SCRIPT


@pytest.mark.parametrize("name", PROTOCOLS)
def test_each_protocol_elects_and_fails_over(name: str) -> None:
    for seed in range(20):
        cluster = demo.fail_over(name, seed=seed)
        assert demo.as_expected(cluster), seed
        failovers = [failover for failover in cluster.metrics["failovers"] if failover["by_fault"]]
        assert len(failovers) == PROTOCOLS[name].about["fails_over"], seed
        for failover in failovers:
            assert failover["leader"] != cluster.leader, seed
            # The failover takes at least the timeout, minus the age of the last heartbeat.
            assert 600 < cluster.now - failover["lost_ms"] < 5000, seed


@pytest.mark.parametrize("name", ["raft", "le_lann", "viewstamped"])  # the last has a first leader
def test_a_protocol_that_elects_nobody_in_time_is_noticed(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(demo, "DEADLINE_MS", 1.0)
    assert not demo.as_expected(demo.fail_over(name, seed=7))
