"""Each exercise of the notebooks accepts its solution and refuses wrong answers."""

from __future__ import annotations

import re
import sys

import pytest

import electionlab as el
from electionlab import exercises
from tests.support import ROOT

SOLUTIONS = ROOT / "docs/teaching/solutions"
NAMES = [name for lesson in exercises.lessons() for name in exercises.of_lesson(lesson)]


@pytest.fixture(autouse=True)
def no_tries_before(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exercises, "_tries", {})


def documented_verdicts(name: str) -> list[str]:
    """The verdicts that the solutions page prints. test_docs.py reproduces them."""
    text = (SOLUTIONS / f"{int(name.split('.')[0]):02}.md").read_text(encoding="utf-8")
    return re.findall(rf"^{re.escape(name)}: (right|not yet): ", text, re.M)


@pytest.mark.parametrize("name", NAMES)
def test_each_solution_shows_a_right_and_a_wrong_answer(name: str) -> None:
    said = documented_verdicts(name)
    assert said.count("right") >= 1
    assert said.count("not yet") >= 1


def test_every_solutions_page_belongs_to_a_lesson() -> None:
    pages = {path.stem for path in SOLUTIONS.glob("[0-9]*.md")}
    assert pages == {f"{lesson:02}" for lesson in exercises.lessons()}


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("answer", ["", -1, object(), {"x": 1}, lambda: None, [None]])
def test_a_nonsense_answer_is_wrong_and_gets_a_hint(
    name: str, answer: object, capsys: pytest.CaptureFixture[str]
) -> None:
    exercises.check(name, answer)
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].startswith(f"{name}: not yet: ")
    assert any(line.startswith("hint 1 of ") for line in lines)


@pytest.mark.parametrize("name", NAMES)
def test_an_exercise_prints_its_question(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    exercise = exercises.find(name)
    assert exercise.name == name
    assert len(exercise.hints) >= 2
    assert len(exercise.question) > 20
    exercises.check(name, ...)
    said = f"{name}: not answered yet: replace the dots with {exercise.answer}.\n"
    assert capsys.readouterr().out == said


def test_hints_advance_and_stop_at_the_last(capsys: pytest.CaptureFixture[str]) -> None:
    last = len(exercises.find("12.1").hints)
    exercises.hint("12.1")
    for _ in range(last):
        exercises.check("12.1", 0)
    lines = capsys.readouterr().out.splitlines()
    numbers = [int(line.split()[1]) for line in lines if line.startswith("hint")]
    assert numbers == [*range(1, last + 1)]
    assert lines[-1] == "the solution is in docs/teaching/solutions/12.md"


def test_an_answer_of_the_wrong_type_gets_a_short_explanation() -> None:
    assert el.exercises.judge("5.1", "150").why == (
        "this cannot be checked ('150'); expected a whole number of ms"
    )
    why = el.exercises.judge("1.3", lambda nodes: list(nodes)).why
    assert "must be True or False" in why
    assert len(why) < 300


def test_a_missing_library_does_not_make_an_answer_wrong(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "scipy", None)
    with pytest.raises(ModuleNotFoundError, match="this needs scipy"):
        el.exercises.check("5.1", 304)


def test_judging_an_answer_prints_nothing_and_uses_up_no_hint(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert not el.exercises.judge("12.1", 0).right
    assert el.exercises.judge("12.1", 5).right
    assert capsys.readouterr().out == ""
    exercises.hint("12.1")
    assert capsys.readouterr().out.startswith("hint 1 of ")


def test_an_exception_in_an_answer_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    exercises.check("1.3", lambda nodes: nodes[0].colour == "red")
    said = capsys.readouterr().out
    assert "AttributeError" in said
    assert "hint 1 of " in said


@pytest.mark.parametrize(
    ("name", "allowed"),
    [(12.1, "a notebook and an exercise"), ("12", "a notebook and an exercise"),
     ("12.99", "12.1, 12.2"), ("99.1", "must be one of"), ("12.x", "a notebook and an exercise")],
)  # fmt: skip
def test_an_unknown_name_is_refused(name: object, allowed: str) -> None:
    for call in (exercises.find, exercises.hint, lambda n: exercises.check(n, 1)):
        with pytest.raises(ValueError, match=re.escape(allowed)):
            call(name)
