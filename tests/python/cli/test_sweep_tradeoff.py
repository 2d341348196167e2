"""Tests the trade-off that `electionlab sweep` computes from a file."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pandas as pd
import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli.commands import app
from electionlab.cli.sweep import read_toml, sweep_arguments
from tests.support import ROOT

# The 30 pauses of a month always outlast the first timeout, and never the second.
PAUSES = """
protocol = "raft"
nodes = 3
trials = 200
seed = 4
count_events = 0
over.election_timeout_ms = [[150, 300], [1000, 2000]]
[[actions]]
action = "at_random"
do = { action = "pause", node = "leader" }
every_ms = 86_400_000
repair_after_ms = [600, 700]
"""
TRADEOFF = "tolerated_per_month = 1" + PAUSES


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def command(text: str, options: str = "", code: int = 0) -> Any:
    Path("s.toml").write_text(text, encoding="utf-8")
    result = CliRunner().invoke(app, ["sweep", "s.toml", *options.split()])
    assert result.exit_code == code, result.output
    return result


@pytest.mark.slow
def test_a_file_gives_the_table_the_figure_and_the_trials() -> None:
    printed = command(TRADEOFF, "--plot t.svg --out t.parquet").stdout
    assert re.search(r"^-> 1,?000.*best$", printed, re.M)
    assert "spurious" in Path("t.svg").read_text(encoding="utf-8")
    assert el.sweeps.Sweep.read_parquet("t.parquet").seed == 4


def test_the_options_override_the_file() -> None:
    options = "--json --tolerated-per-month 50 --statistic median -m elected_ms"
    found = json.loads(command(TRADEOFF, options).stdout)
    assert found["best"] == {"election_timeout_ms": [150, 300]}
    assert (found["metric"], found["statistic"]) == ("elected_ms", "median")
    rates = [point["spurious_per_month"] for point in found["points"]]
    assert rates == pytest.approx([30, 0], abs=1)


def test_the_csv_table_has_the_named_statistic_and_the_verdicts() -> None:
    options = "--csv t.csv --statistic mean --out t.parquet --json"
    points = pd.DataFrame(json.loads(command(TRADEOFF, options).stdout)["points"])
    table, trials = pd.read_csv("t.csv"), pd.read_parquet("t.parquet")
    assert list(table) == list(points)
    assert list(table.verdict) == list(points.verdict)
    assert list(table.failover_ms) == pytest.approx(list(trials.groupby("point").agreed_ms.mean()))


def test_no_setting_is_best_if_none_is_acceptable() -> None:
    longer = TRADEOFF.replace("[600, 700]", "[6000, 7000]")
    assert json.loads(command(longer, "--json").stdout)["best"] is None


def test_the_documented_file_means_what_python_means() -> None:
    page = (ROOT / "docs/reference/sweeps.md").read_text(encoding="utf-8")
    Path("s.toml").write_text(page.split("# tradeoff.toml")[1].split("```")[0], encoding="utf-8")
    found, do = sweep_arguments(read_toml(Path("s.toml"))), el.actions
    length = el.delays.percentiles({50: 20, 99: 300})
    assert found["network"] == el.Network(transport="tcp", loss_probability=0.001)
    assert found["actions"] == [
        do.at_random(do.pause("random"), every_ms=1_200_000, repair_after_ms=length),
        do.at_random(do.cut(both_ways=True), every_ms=86_400_000, repair_after_ms=(100, 800)),
    ]


@pytest.mark.parametrize(
    ("text", "options", "named"),
    [
        (PAUSES, "", "count_events=0"),
        (PAUSES, "--tolerated-per-month 0", "tolerated_per_month=0"),
        ("tolerated_split_brain = 7\n" + TRADEOFF, "", "tolerated_split_brain=7"),
        (TRADEOFF, "--plot t.png --x nodes", "--x"),
        (TRADEOFF.replace("every_ms", "evry_ms"), "", "evry_ms=86400000"),
        (TRADEOFF.replace("do =", "plan ="), "", "do=None"),
    ],
    ids=["no limit", "zero limit", "share", "curves", "misspelt", "no action"],
)
def test_input_that_cannot_be_used_is_named(text: str, options: str, named: str) -> None:
    assert named in command(text, options, code=2).stderr
