"""Clients' commands and options for one node on the command line."""

from __future__ import annotations

import json
import shlex
from typing import Any

import pytest
from typer.testing import CliRunner

from electionlab.cli import app


def call(line: str) -> Any:
    return CliRunner().invoke(app, shlex.split(line))


def test_a_run_carries_out_commands_and_shows_the_logs() -> None:
    line = "run raft_log -n 3 -o voters=[1] --command 'leader@1s ChangeVoters voters=[1, 2]'"
    assert "node 2: [term 1] no-op {1}+{2} {1}&{1,2} {1,2}\n  node 3: empty" in call(line).stdout
    assert "node 1: [term 1] no-op {1}+{2}\n" in call(f"{line} --crash 2@5").stdout
    assert json.loads(call(f"{line} --json").stdout)["logs"]["2"][-1]["committed"]


def test_run_hides_append_entries_that_change_nothing_unless_all_is_given() -> None:
    line = "run raft_log -n 3 --initial-leader 1 --command '1@1s Propose value=7'"
    assert call(line).stdout.count("receives AppendEntries(") == 4  # the entry, then the commit
    assert call(f"{line} --all").stdout.count("receives AppendEntries(") > 50


def test_run_proposes_text() -> None:
    line = "run raft_log -n 3 --initial-leader 1 --command '1@1s Propose value=\"x = [1\"'"
    assert "node 3: [term 1] no-op 'x = [1'" in call(line).stdout


@pytest.mark.parametrize("node", [2, 3])
def test_a_run_gives_one_node_its_own_options(node: int) -> None:
    output = call(f"run raft -n 3 -o {node}.election_timeout_ms=60:70").stdout
    assert f"node {node} leads term 1" in output


def test_a_check_takes_commands_and_options_for_one_node() -> None:
    line = "check raft_log --initial-leader 1 --elections 1 --copies 1 --depth 7 -q"
    bug, value = "-o '1.mutations=[\"match_from_log_length\"]'", "--command '1 Propose value=7'"
    assert "leader_completeness is violated" in call(f"{line} {bug} {value}").stdout
    assert call(f"{line} {bug}").exit_code == call(f"{line} {value}").exit_code == 0


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("run raft_log --command Propose", "such as 'leader@1s Propose value=7'"),
        ("run raft_log --command '1 Read'", "must be NODE@TIME"),
        ("run raft_log --command '1@5 Propose valu=1'", "Propose.valu"),
        ("run raft_log -o 9.pre_vote=true", "must be a node from 1 to 5"),
        ("check raft_log --command '1 Propose 7'", "such as 'leader Propose value=7'"),
        ("check raft_log --command '1@5 Read'", "must be a node from 1 to 3, or 'leader'"),
    ],
)
def test_invalid_arguments_exit_with_2_and_an_explanation(line: str, error: str) -> None:
    result = call(line)
    assert result.exit_code == 2
    assert error in result.stderr
