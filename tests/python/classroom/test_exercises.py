"""Each exercise of the notebooks accepts its solution and refuses wrong answers."""

from __future__ import annotations

import itertools
import math
import re
import sys
from decimal import Decimal
from fractions import Fraction
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab import exercises
from electionlab.exercises import forms
from tests.support import ROOT

SOLUTIONS = ROOT / "docs/teaching/solutions"
NAMES = [name for lesson in exercises.lessons() for name in exercises.of_lesson(lesson)]


@pytest.fixture(autouse=True)
def no_tries_before(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exercises, "_tries", {})
    monkeypatch.setattr(exercises, "_last_shown_run", [])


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


def ring_with(old: str = "", new: str = "") -> Any:
    """The solution of exercise 10.2, with one piece of its code replaced."""
    page = (SOLUTIONS / "10.md").read_text(encoding="utf-8")
    code = re.findall(r"(class MyRing.*?)\n\n\n", page, re.S)[0]
    assert old in code
    variables = {"el": el}
    exec(code.replace(old, new), variables)
    return variables["MyRing"]


def failing(*_: object) -> None:
    raise RuntimeError("a slip")


#: No exercise can mean any of these.
MALFORMED = [
    "",
    "1,2,x",
    "1 2 4",
    "S9 leader term=7",
    "S1 leeder term=7",
    b"1",
    -1,
    1j,
    10**400,
    math.nan,
    math.inf,
    object(),
    {"x": 1},
    {1: 2},
    [None],
    [...],
    ["x"],
    [0],
    [99],
    [1.5],
    [[99]],
    [[[1]]],
    [True],
    [("AddVoter", 99)],
    [("Ok", 2)],
    ["S1 leader"],
    el.Raft,
    el.Raft(2),
    el.Bully(5),
    el.actions.crash(99),
    [el.actions.crash(99)],
    [el.actions.cut(1, 99)],
    el.actions.partition([1], [99]),
    [el.actions.at(1, el.actions.fire(99, "election"))],
    [{"action": "crash"}],
    el.Quorum.sets([[99]]),
    np.zeros((2, 2)),
    lambda: None,
    lambda *_: None,
    lambda *_: "maybe",
    failing,
]


@pytest.mark.parametrize("name", NAMES)
def test_a_typing_mistake_costs_no_hint_and_is_told_the_form(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for answer in MALFORMED:
        # The function of 1.1 acts through its node, so it may return anything.
        if name == "1.1" and getattr(answer, "__name__", "") == "<lambda>":
            continue
        exercises.check(name, answer)
        (line,) = capsys.readouterr().out.splitlines()
        assert line.startswith(f"{name}: cannot be checked: "), answer
        # A function that was called and failed did have the right form.
        was_called = line.startswith(f"{name}: cannot be checked: for ")
        assert (exercises.find(name).answer in line) != was_called, line
    exercises.hint(name)
    assert capsys.readouterr().out.startswith("hint 1 of ")


@pytest.mark.parametrize(
    ("name", "good", "bad"),
    [
        ("7.1", [9500, 9510, 9514, Decimal("9514.6"), 9515], [9000, 9520, 9600]),
        # In 400,000 trials, 0.86 % of these failovers are late. The first 4,000 give 1.1 %.
        ("3.1", [[(50, 100), (100, 200), (200, 400)]], []),
        ("3.1", [["40-80", (80, 160), [200, 350]]], [(40, 80), "200-350"]),
        ("1.2", [31, 31.0, Fraction(31), np.float32(31), np.int64(31)], [30, 32]),
        ("2.2", [(4, 2, 1), {1, 2, 4}, np.array([1, 2, 4])], [[], range(1, 6)]),
        ("8.4", [["A", "D", "F"]], [["a", "d"]]),
    ],
)
@pytest.mark.slow
def test_roundings_and_other_spellings_pass_but_near_misses_do_not(
    name: str, good: list[object], bad: list[object]
) -> None:
    for answer in good:
        assert exercises.judge(name, answer).right, answer
    for answer in bad:
        judgement = exercises.judge(name, answer)
        assert (judgement.right, judgement.malformed) == (False, False), answer


#: A wrong answer to each exercise.
REFUTED = {
    "1.2": 25,
    "1.4": [],
    "1.1": lambda *_: None,
    "1.3": range(1, 8),
    "2.2": [5],
    "2.1": lambda *_: True,
    "3.2": el.Raft(5),
    "4.1": el.actions.partition([1], [2, 3, 4, 5]),
    "4.2": [[1, 2], [3, 4]],
    "4.3": lambda *_: True,
    "5.2": 0,
    "5.1": el.Paxos(5),
    "6.1": [],
    "6.2": 5,
    "7.1": 5000,
    "7.2": lambda *_: True,
    "8.1": 9,
    "8.2": lambda _: True,
    "9.1": 32,
    "9.2": el.Raft(5, election_timeout_ms=(500, 900)),
    "8.4": ["e"],
    "8.3": lambda *_: True,
    "2.3": [[1, 1], [1], [1]],
    "3.1": (200, 350),
    "10.1": 17,
    "10.2": ring_with("message.number > ctx.node", "True"),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_a_wrong_answer_shows_the_run_that_refutes_it(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    exercises.check(name, REFUTED[name])
    verdict, hint, *run = capsys.readouterr().out.splitlines()
    assert verdict.startswith(f"{name}: not yet: ")
    assert run
    assert hint.startswith("hint 1 of ")


def test_the_run_is_the_one_that_the_verdict_speaks_of() -> None:
    with pytest.raises(ValueError, match="no run yet"):
        exercises.last_run()
    exercises.check("2.2", [2, 4])
    assert exercises.last_run().leader == 1
    assert exercises.judge("2.2", [1, 2, 3, 4]).run.node(3).role == "candidate"
    assert len(exercises.judge("4.2", [[1, 2], [3, 4]]).run.acting_leaders) == 2
    assert exercises.judge("2.2", [1, 2, 4]).run is None


@pytest.mark.slow
@pytest.mark.parametrize("name", ["3.2", "9.2"])
def test_a_recovery_that_never_ends_is_not_given_a_time(name: str) -> None:
    judgement = exercises.judge(name, el.Raft(5, election_timeout_ms=(150, 150)))
    assert "more than" in judgement.why
    assert judgement.run.leader is None


@pytest.mark.parametrize(
    ("form", "answers", "meaning"),
    [
        (forms.truth, ["No", "false"], False),
        (forms.number(), ["283", "283.0 ms"], 283),
        (forms.nodes(5), [3, "3", "Node 3"], [3]),
        (forms.nodes(5), ["1, 2 and 4", "1,2,4"], [1, 2, 4]),
        (forms.name(["pre_vote"]), ["PreVote", "pre-vote"], "pre_vote"),
        (forms.range_ms, [[40, 80], range(40, 80), "40-80", "40 to 80 ms"], (40, 80)),
        (forms.action("crash"), [2], el.actions.crash(2)),
        (forms.action("cut"), [(1, 2)], el.actions.cut(1, 2)),
        (
            forms.action("partition"),
            [[[1], [2, 3]], ((1,), {2, 3})],
            el.actions.partition([1], [2, 3]),
        ),
    ],
)
def test_natural_forms_of_an_answer_mean_the_same(
    form: forms.Form[object], answers: list[object], meaning: object
) -> None:
    assert [form(answer) for answer in answers] == [meaning] * len(answers)


def test_exactly_one_delay_is_the_shortest_that_breaks_bully() -> None:
    right = [delay for delay in range(1, 101) if exercises.judge("10.1", delay).right]
    assert right == [35 // 2 + 1]


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("message.number > ctx.node", "message.number != ctx.node", "not the highest"),
        ("message.number > ctx.node", "message.number < ctx.node", "not the highest"),
        ("message.number > ctx.node", "message.number >= ctx.node", "keep going around"),
        (" and message.number != ctx.node", "", "Coordinator messages keep going"),
        ('self.pass_on(ctx, "Coordinator", ctx.node)', "pass", "leader=None"),
        ("leader=message.number", "leader=sender", "node 2 ends with leader=1"),
        ('role="follower", ', "", "still 'candidate'"),
        ('role="leader", ', "", "never becomes the leader"),
        ('self.pass_on(ctx, "Coordinator", ', 'ctx.broadcast("Coordinator", number=', "next in"),
        ('"Election", ctx.node)', '"Election", max(self.labels))', "the rules call for"),
        ("message.number > ctx.node", "message.id > ctx.node", "AttributeError in line 19"),
    ],
)
def test_a_mistake_in_the_ring_is_named(old: str, new: str, said: str) -> None:
    judgement = exercises.judge("10.2", ring_with(old, new))
    assert not judgement.right
    assert said in judgement.why


def test_a_winner_that_steps_down_is_seen_to_do_so() -> None:
    class StepsDown(ring_with()):
        def on_message(self, ctx: Any, sender: int, message: Any) -> None:
            super().on_message(ctx, sender, message)
            if message.kind == "Coordinator":
                ctx.memory["role"] = "follower"

    judgement = exercises.judge("10.2", StepsDown)
    assert "steps down" in judgement.why
    assert isinstance(judgement.run, el.Cluster)
    *_, last = (row for row in judgement.run.trace if row.kind == "view")
    assert (last.node, last.role) == (3, "follower")
    assert last.time_ms < judgement.run.now


def test_a_class_that_raises_is_not_asked_for_again() -> None:
    judgement = exercises.judge("10.2", ring_with("> ctx.node", "> self.node"))
    assert judgement.malformed
    assert exercises.find("10.2").answer not in judgement.why


def test_the_last_node_of_the_ring_need_not_tell_the_winner() -> None:
    forward = 'self.pass_on(ctx, "Coordinator", message.number)'
    last = "self.topology.order[self.topology.order.index(message.number) - 1]"
    assert exercises.judge("10.2", ring_with(forward, f"ctx.node == {last} or {forward}")).right


def test_a_flat_list_is_not_taken_for_groups() -> None:
    with pytest.raises(ValueError, match="not a list"):
        forms.action("partition")([1, 2])


def test_a_forbidden_fault_cannot_be_hidden_in_another_action() -> None:
    at = el.actions.at
    for fault in (el.actions.isolate(3), at(200, el.actions.partition([1, 2], [3]))):
        assert exercises.judge("1.4", [at(100, fault)]).malformed


@pytest.mark.parametrize("logs", [[[1, 1, 1], [2], [1, 2]], [[2, 1, 1], [3], [3]]])
def test_logs_that_cannot_occur_are_no_answer(logs: list[list[int]]) -> None:
    judgement = exercises.judge("2.3", logs)
    assert not judgement.right
    assert "allow_impossible" not in judgement.why


@pytest.mark.slow
def test_logs_pass_exactly_if_they_meet_the_rules_in_the_question() -> None:
    def newness(log: tuple[int, ...]) -> tuple[int, int]:
        return max(log, default=0), len(log)

    def are_possible(logs: tuple[tuple[int, ...], ...]) -> bool:
        terms = set(itertools.chain(*logs))
        before = {t: [log[: log.index(t)] for log in logs if t in log] for t in terms}
        if any(len(set(parts)) > 1 for parts in before.values()):
            return False
        leader, *followers = before[max(terms)]
        return bool(followers) or any(newness(leader) >= newness(log) for log in logs)

    ascending = itertools.combinations_with_replacement
    short = [log for length in range(3) for log in ascending((1, 2, 3), length)]
    for logs in itertools.product(ascending((1, 2, 3), 3), short, short):
        loses = all(newness(other) > newness(logs[0]) for other in logs[1:])
        judgement = exercises.judge("2.3", logs)
        assert judgement.malformed != are_possible(logs), logs
        assert judgement.right == (loses and are_possible(logs)), logs


@pytest.mark.parametrize(
    ("timeout_ms", "interval_ms", "is_quick"),
    [((20, 40), 5, True), ((51, 65), 50, True), ((50, 100), 30, False), ((215, 230), 210, False)],
)
def test_the_verdict_on_a_quick_recovery_agrees_with_a_sweep(
    timeout_ms: tuple[int, int], interval_ms: int, is_quick: bool
) -> None:
    raft = el.Raft(5, election_timeout_ms=timeout_ms, heartbeat_interval_ms=interval_ms)
    swept = el.sweep(raft, network=el.Network(one_way_delay_ms=1), trials=2000, seed=1)
    median_ms, late_ms = np.percentile(swept["agreed_ms"], [50, 95])
    judgement = exercises.judge("3.2", raft)
    assert judgement.right == (median_ms <= 40 and late_ms <= 100) == is_quick
    assert int(re.findall(r"(\d+) ms", judgement.why)[0]) == pytest.approx(median_ms, rel=0.1)


@pytest.mark.parametrize("values", [[], ["Ann", "Eve", "Bob"]])
@pytest.mark.parametrize(
    ("prepare", "accept", "is_right"),
    [(4, 2, True), (5, 1, True), (1, 5, True), (3, 3, False), (2, 4, False)],
)
def test_quorums_are_judged_alike_with_and_without_values(
    values: list[str], prepare: int, accept: int, is_right: bool
) -> None:
    paxos = el.Paxos(3, values=values, proposers=[1]).replace(
        nodes=5,
        prepare_quorum=el.Quorum.at_least(prepare),
        accept_quorum=el.Quorum.at_least(accept),
    )
    judgement = exercises.judge("5.1", paxos)
    assert (judgement.right, judgement.malformed) == (is_right, False)


def test_quorums_that_are_marked_unsafe_are_told_which_argument_to_leave_out() -> None:
    four, two = el.Quorum.at_least(4), el.Quorum.at_least(2, unsafe=True)
    judgement = exercises.judge("5.1", el.Paxos(5, prepare_quorum=four, accept_quorum=two))
    assert judgement.malformed
    assert "unsafe=True" in judgement.why


@pytest.fixture
def notebook(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """Pretends that a Jupyter kernel runs the test, and collects what is displayed."""
    shown: list[object] = []
    monkeypatch.setattr("IPython.get_ipython", lambda: SimpleNamespace(kernel=None))
    monkeypatch.setattr("IPython.display.display", lambda thing, **_: shown.append(thing))
    return shown


@pytest.mark.slow
def test_a_notebook_gets_a_picture_or_the_debugger(notebook: list[Any]) -> None:
    for name in ("2.2", "4.2", "2.1"):
        exercises.check(name, REFUTED[name])
    *pictures, debugger = notebook
    assert [picture["text/html"][:4] for picture in pictures] == ["<img"] * 2
    assert len(debugger.bookmarks) == len(exercises.last_run()) == 6


@pytest.mark.slow
def test_a_notebook_without_anywidget_gets_the_run_as_text(
    notebook: list[Any], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(sys.modules, "anywidget", None)
    exercises.check("2.1", REFUTED["2.1"])
    assert "node 1" in capsys.readouterr().out
    assert not notebook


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
    last = len(exercises.find("8.1").hints)
    exercises.hint("8.1")
    for _ in range(last):
        exercises.check("8.1", 1)
    lines = capsys.readouterr().out.splitlines()
    numbers = [int(line.split()[1]) for line in lines if line.startswith("hint")]
    assert numbers == [*range(1, last + 1)]
    assert lines[-1].endswith("docs/teaching/solutions/08.md")


def test_judging_an_answer_prints_nothing_and_uses_up_no_hint(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert not el.exercises.judge("8.1", 1).right
    assert el.exercises.judge("8.1", 5).right
    assert capsys.readouterr().out == ""
    exercises.hint("8.1")
    assert capsys.readouterr().out.startswith("hint 1 of ")


def test_an_exception_in_an_answer_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    exercises.check("2.1", lambda node, *_: node.colour == "red")
    said = capsys.readouterr().out
    assert "AttributeError" in said
    assert "colour" in said


@pytest.mark.parametrize(
    ("name", "allowed"),
    [(8.1, "a notebook and an exercise"), ("8", "a notebook and an exercise"),
     ("8.99", "8.1, 8.2"), ("99.1", "must be one of"), ("8.x", "a notebook and an exercise")],
)  # fmt: skip
def test_an_unknown_name_is_refused(name: object, allowed: str) -> None:
    for call in (exercises.find, exercises.hint, lambda n: exercises.check(n, 1)):
        with pytest.raises(ValueError, match=re.escape(allowed)):
            call(name)
