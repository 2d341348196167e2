"""Each exhibit fails as stated, in the stated number of steps, and only because of its flag."""

from __future__ import annotations

import functools
import itertools
import json
import os
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab import museum
from electionlab.checker.counterexample import state_of
from electionlab.cli import app
from tests.support import ROOT

GOLDEN = ROOT / "tests/golden/museum.txt"
EVERY = pytest.mark.parametrize("name", museum.names())


@functools.cache
def shown(name: str) -> museum.Shown:
    return museum.run(name)


def length_of(result: el.checker.CheckResult | el.checker.EventualResult) -> int | tuple[int, int]:
    if isinstance(result, el.checker.CheckResult):
        assert result.counterexample is not None, result
        return len(result.counterexample)
    assert result.prefix is not None, result
    assert result.cycle is not None, result
    return len(result.prefix), len(result.cycle)


def is_exhaustive(result: el.checker.CheckResult | el.checker.EventualResult) -> bool:
    """Whether the search visited every state within the bounds, including a depth bound."""
    ends_early = {"states", "seconds", "memory"} & set(result.bounds_hit)
    return result.exhausted or ("depth" in result.bounds_hit and not ends_early)


def broken_steps(exhibit: museum.Exhibit, run: el.checker.Run) -> list[int]:
    """The steps of a simulated run after which the exhibit's property is violated."""
    asked: Any = exhibit.breaks
    if isinstance(asked, str):
        ends = [run.cluster(step).violations for step in (len(run) - 1, len(run))]
        named = [asked in {violation["invariant"] for violation in end} for end in ends]
        return [
            step for step, broken in zip((len(run) - 1, len(run)), named, strict=True) if broken
        ]
    states = run.taken_by(run._protocol)[0].states
    if exhibit.between:
        pairs = enumerate(itertools.pairwise(states), 1)
        return [step for step, (before, after) in pairs if not asked(before, after)]
    return [step for step, state in enumerate(states) if not asked(state)]


@pytest.mark.slow
@EVERY
def test_an_exhibit_fails_in_the_stated_number_of_steps(name: str) -> None:
    exhibit = museum.EXHIBITS[name]
    result = shown(name).broken
    assert result.violated, result
    assert length_of(result) == exhibit.length
    assert isinstance(result, el.checker.EventualResult) or result.shortest


@pytest.mark.slow
@EVERY
def test_an_exhibit_without_its_flag_passes_within_the_same_bounds(name: str) -> None:
    result = shown(name).repaired
    assert is_exhaustive(result), result
    assert not result.violated, result
    assert result.states > 1


@pytest.mark.slow
@EVERY
def test_an_exhibit_fails_with_its_flag_and_runs_differently_without_it(name: str) -> None:
    exhibit = museum.EXHIBITS[name]
    run, beside = shown(name).run, shown(name).beside()
    broken = broken_steps(exhibit, run)
    assert broken[-1:] == [len(run)]
    assert exhibit.eventually or broken == [len(run)]
    assert beside.parts is not None
    assert beside.parts > 0
    assert exhibit.eventually or broken_steps(exhibit, beside.run) == []
    assert str(beside) in str(shown(name))


@EVERY
def test_an_exhibit_passes_the_check_in_the_setting_that_hides_its_bug(name: str) -> None:
    exhibit = museum.EXHIBITS[name]
    assert (exhibit.hidden is None) == (exhibit.hides == "")
    if exhibit.hidden is not None:
        result = exhibit.check(exhibit.hidden)
        assert is_exhaustive(result), result
        assert not result.violated, result


@pytest.mark.slow
@EVERY
def test_each_exhibit_is_pinned_and_replays_byte_for_byte(name: str, tmp_path: Path) -> None:
    """ELECTIONLAB_REWRITE_GOLDEN=1 rewrites the file. The commit must say why it changed."""
    first, second = tmp_path / "first.jsonl", tmp_path / "second.jsonl"
    shown(name).save(first)
    el.Cluster.load(first).trace.save(second)
    assert first.read_bytes() == second.read_bytes()
    line = f"{name} {shown(name).run.trace.hash}"
    pinned = GOLDEN.read_text(encoding="utf-8").splitlines() if GOLDEN.exists() else []
    if os.environ.get("ELECTIONLAB_REWRITE_GOLDEN") == "1":
        others = [old for old in pinned if old.split()[0] not in (name, *_gone(pinned))]
        pinned = sorted([*others, line])
        GOLDEN.write_text("\n".join(pinned) + "\n", encoding="utf-8")
    assert line in pinned


def _gone(pinned: list[str]) -> set[str]:
    return {line.split()[0] for line in pinned} - set(museum.names())


def test_every_pinned_run_belongs_to_an_exhibit() -> None:
    pinned = GOLDEN.read_text(encoding="utf-8").splitlines()
    assert [line.split()[0] for line in pinned] == sorted(museum.names())


@pytest.mark.slow
@EVERY
def test_an_exhibit_prints_its_title_flag_sources_and_story(name: str) -> None:
    exhibit = museum.EXHIBITS[name]
    assert exhibit.name == name
    assert exhibit.sources
    assert exhibit.group in ("A", "B", "log", "membership", "textbook")
    if exhibit.flag not in repr(exhibit.broken):  # it is a default
        option = exhibit.flag.split("=")[0]
        assert f"{option}=" in repr(exhibit.repaired)
        assert f"{option}=" not in repr(exhibit.broken)
    text = str(shown(name))
    for part in (exhibit.title, exhibit.flag, *exhibit.sources, *exhibit.story.split()):
        assert part in text


def test_an_exhibits_verdict_does_not_depend_on_a_repr(monkeypatch: pytest.MonkeyPatch) -> None:
    found = shown("double-vote")
    monkeypatch.setattr(type(found.repaired), "__repr__", object.__repr__)
    assert f"Without it: {found.repaired.verdict}, {found.repaired.states} states\n" in str(found)


def test_cluster_states_match_the_checkers_states() -> None:
    run = shown("double-vote").run
    for step, state in enumerate(run.states):
        real = state_of(run.cluster(step))
        assert real.nodes == state.nodes
        assert sorted(map(repr, real.messages)) == sorted(map(repr, state.messages))


def test_a_lasso_prints_its_cycle_once() -> None:
    def agreed(state: el.checker.CheckedState) -> bool:
        leaders = {node.leader for node in state.nodes}
        return len(leaders) == 1 and None not in leaders

    exhibit = museum.Exhibit(
        name="lost",
        title="Lost",
        group="B",
        story="A lost message ends it.",
        sources=("none",),
        flag="losses",
        broken=el.LeLann(3),
        repaired=el.LeLann(3),
        breaks=agreed,
        eventually=True,
        faults=el.checker.Budget(losses=1),
        length=(7, 0),
    )
    result = exhibit.run()
    assert length_of(result.broken) == exhibit.length
    assert len(result.run) == 7
    assert not agreed(state_of(result.run.cluster()))
    assert result.beside().parts is None
    assert "does the same" in str(result)
    assert exhibit.steps == "7 steps"


def test_an_unknown_exhibit_is_refused_with_the_known_names() -> None:
    with pytest.raises(ValueError, match=r"exhibit='moa': must be one of .*double-vote"):
        museum.run("moa")


def test_plotting_an_exhibit_needs_two_axes() -> None:
    _, ax = plt.subplots()
    with pytest.raises(ValueError, match="must be two axes"):
        shown("double-vote").plot(ax=[ax])
    plt.close("all")


# --- the command ----------------------------------------------------------------------------------


def call(*arguments: str, code: int = 0) -> Any:
    result = CliRunner().invoke(app, ["show", *arguments])
    assert result.exit_code == code, result.output
    return result


def test_the_command_lists_every_exhibit() -> None:
    lines = call("museum").stdout.splitlines()
    assert [line.split()[0] for line in lines[1:]] == museum.names()
    printed = json.loads(call("museum", "--json").stdout)
    assert [one["name"] for one in printed] == museum.names()


def test_the_command_shows_draws_and_saves(tmp_path: Path) -> None:
    plot, trace = tmp_path / "it.png", tmp_path / "it.jsonl"
    result = call("double-vote", "--plot", str(plot), "--save", str(trace))
    assert result.stdout.strip() == str(shown("double-vote"))
    assert plot.stat().st_size > 10_000
    broken = {v["invariant"] for v in el.Cluster.load(trace).violations}
    assert "one_leader_per_epoch" in broken
    assert json.loads(call("double-vote", "--json").stdout)["length"] == 6


def test_the_command_refuses_bad_arguments() -> None:
    assert ", double-vote, " in call("moa", code=2).stderr
    assert "does not apply to a list" in call("museum", "--plot", "it.png", code=2).stderr
