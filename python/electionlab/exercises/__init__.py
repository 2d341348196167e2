"""Self-checking exercises for the notebooks, with hints.

The lab stores no answers. It checks yours by running or computing what the question asks. If
your answer is wrong, it shows the run that refutes it, and `last_run` returns that run.

Each notebook has one module here, such as `exercises_01`. The solutions are in
docs/teaching/solutions.
"""

from __future__ import annotations

import dataclasses
import importlib
import inspect
import pkgutil
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, NamedTuple, TypeVar

from electionlab._util.attributes import public_module
from electionlab._util.call_errors import explained
from electionlab._util.text import counted
from electionlab._util.validation import no_such, whole_number
from electionlab.checker.counterexample import Run
from electionlab.cluster.cluster import Cluster
from electionlab.exercises.evidence import Evidence
from electionlab.exercises.forms import CodeError

T = TypeVar("T")


@explained
@dataclasses.dataclass(frozen=True)
class Judgement:
    """The result of checking an answer.

    Attributes:
        right: Whether it is right.
        why: What the check found, in a sentence or two.
        malformed: Whether the answer could not be checked, for example because it has the wrong
            type, names a node that does not exist, or is a function that raises an exception.
    """

    right: bool
    why: str
    malformed: bool = False
    _evidence: Evidence | None = dataclasses.field(default=None, repr=False, compare=False)

    @property
    def run(self) -> Cluster | Run | None:
        """The run that refutes a wrong answer, or None if no single run does.

        It is a `Cluster` if it was simulated, and a `Run` if the model checker found it.
        """
        return self._evidence.run if self._evidence else None


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Exercise:
    """A question whose answer can be checked.

    Attributes:
        name: The notebook's number and the exercise's number, such as ``"5.2"``.
        question: What is asked.
        answer: The kind of answer expected, such as ``"a whole number"``.
        judge: Checks an answer. It raises `ValueError` if the answer is malformed.
        hints: At least two hints, from a nudge to most of the solution.
    """

    name: str
    question: str
    answer: str
    judge: Callable[[Any], Judgement]
    hints: tuple[str, ...]


def exercise(text: str) -> Callable[[Callable[[Any], Judgement]], Exercise]:
    """Returns a decorator that turns a judging function into an exercise.

    Args:
        text: Three paragraphs: "name: kind of answer", the question, and a dashed list of hints.
    """
    head, question, more = (inspect.cleandoc(text) + "\n").split("\n\n", 2)
    name, answer = head.split(": ", 1)
    hints = (more or "").removeprefix("- ").split("\n- ")
    return lambda judge: Exercise(
        name=name,
        question=" ".join(question.split()),
        answer=answer,
        judge=judge,
        hints=tuple(" ".join(hint.split()) for hint in hints),
    )


def takes(
    form: Callable[[Any], T],
) -> Callable[[Callable[[T], Judgement]], Callable[[Any], Judgement]]:
    """Returns a decorator that reads an answer with one of the `forms` before it is judged."""
    return lambda judge: lambda said: judge(form(said))


@explained
def right(why: str) -> Judgement:
    """Accepts an answer and says why it is right."""
    return Judgement(True, why)


@explained
def wrong(
    why: str,
    run: Cluster | Run | None = None,
    *,
    messages: Sequence[str] = (),
    start_ms: float | None = None,
    end_ms: float | None = None,
) -> Judgement:
    """Rejects an answer.

    Args:
        why: The reason, which must not state the solution. Without a run, it says what was
            measured or computed.
        run: The run that refutes the answer. A cluster must be recorded.
        messages: The kinds of messages to show. By default only faults and roles are shown.
        start_ms: The first time to show. By default, the start of the run.
        end_ms: The last time to show. By default, the end of the run.
    """
    evidence = None if run is None else Evidence(run, messages, start_ms, end_ms)
    return Judgement(False, why, _evidence=evidence)


def too(answer: float, truth: float) -> str:
    """Returns a sentence such as "25 is too low."."""
    return f"{answer:,.10g} is too {'low' if answer < truth else 'high'}."


class Finding(NamedTuple):
    """What the lab found out about one of the names that a student can choose.

    Attributes:
        holds: Whether it should be chosen.
        seen: What happened in the run, as a clause.
        run: The run.
        messages: The kinds of messages that matter in the run.
    """

    holds: bool
    seen: str
    run: Cluster | Run
    messages: Sequence[str] = ()


def chosen(answer: Collection[Any], findings: Mapping[Any, Finding], why: str) -> Judgement:
    """Compares a student's choice with the findings, and refutes one of its mistakes.

    Args:
        answer: The chosen names or nodes.
        findings: The finding for each name or node that can be chosen.
        why: The explanation for a right answer.
    """
    extra = [each for each in answer if not findings[each].holds]
    missed = [each for each in findings if findings[each].holds and each not in answer]
    if not extra and not missed:
        return right(why)
    first, more = findings[(extra or missed)[0]], len(extra) + len(missed) - 1
    said = f"you {'chose' if extra else 'left out'} {(extra or missed)[0]!r}, but {first.seen}."
    if more:
        said += f" Your list has {counted(more, 'more mistake')}."
    return wrong(said, first.run, messages=first.messages)


# --- by name --------------------------------------------------------------------------------------

#: For each exercise, the number of wrong answers and hint requests so far. This count decides which
#: hint is printed next.
_tries: dict[str, int] = {}
#: The run that `check` showed last, if it has shown one.
_last_shown_run: list[Cluster | Run] = []


@explained
def lessons() -> tuple[int, ...]:
    """Returns the numbers of the notebooks that have exercises, in ascending order."""
    found = (info.name for info in pkgutil.iter_modules(__path__))
    return tuple(sorted(int(name[10:]) for name in found if re.fullmatch(r"exercises_\d\d", name)))


@explained
def of_lesson(lesson: int) -> dict[str, Exercise]:
    """Returns a notebook's exercises by name, in the order in which they appear.

    Raises:
        ValueError: No notebook of this number has exercises.
    """
    number = whole_number("lesson", lesson, 0, 99)
    try:
        module = importlib.import_module(f"{__name__}.exercises_{number:02}")
    except ModuleNotFoundError:
        known = ", ".join(map(str, lessons()))
        raise ValueError(f"lesson={lesson!r}: must be one of {known}") from None
    found = [each for each in vars(module).values() if isinstance(each, Exercise)]
    return {each.name: each for each in found}


@explained
def find(name: str) -> Exercise:
    """Returns the exercise with a name such as ``"5.2"`` (notebook 5, exercise 2).

    Raises:
        ValueError: There is no such exercise.
    """
    parts = name.split(".") if isinstance(name, str) else []
    if len(parts) != 2 or not all(part.isascii() and part.isdigit() for part in parts):
        raise ValueError(f"name={name!r}: must be text such as '5.2': a notebook and an exercise")
    known = of_lesson(int(parts[0]))
    if name not in known:
        raise no_such("name", name, known)
    return known[name]


@explained
def judge(name: str, answer: Any) -> Judgement:
    """Checks an answer without printing or counting the attempt. Use it in grading scripts.

    Args:
        name: The exercise, such as ``"5.2"``.
        answer: What its question asks for.

    Returns:
        Whether the answer is right, why, and the run that refutes it. An answer that cannot be
        checked is not right, and is marked as ``malformed``.

    Raises:
        ValueError: There is no such exercise.
    """
    exercise = find(name)
    if answer is ... or answer is None:
        return Judgement(False, f"replace the dots with {exercise.answer}.", malformed=True)
    try:
        return exercise.judge(answer)
    except ValueError as mistake:
        # The engine also raises ValueError, for example for an action on a node that is not there.
        said = " ".join(str(mistake).split()).rstrip(".")
        expected = "" if isinstance(mistake, CodeError) else f" Expected {exercise.answer}."
        return Judgement(False, f"{said}.{expected}", malformed=True)


@explained
def check(name: str, answer: Any) -> None:
    """Checks an answer and prints the result.

    A wrong answer reveals another hint, and shows the run that refutes it. In a notebook, that is a
    picture, or the debugger if the model checker found the run. Elsewhere, or if the debugger
    lacks anywidget, the run is printed. A typing mistake costs no hint.

    Args:
        name: The exercise, such as ``"5.2"``.
        answer: Your answer, or ``...`` if you have none yet.

    Raises:
        ValueError: There is no such exercise. A wrong answer raises nothing.
    """
    judgement = judge(name, answer)
    if judgement.right:
        print(f"{name}: right: {judgement.why}")
    elif answer is ... or answer is None:
        print(f"{name}: not answered yet: {judgement.why}")
    elif judgement.malformed:
        print(f"{name}: cannot be checked: {judgement.why}")
    else:
        print(f"{name}: not yet: {judgement.why}")
        hint(name)  # before the picture, which may fill the screen
        if evidence := judgement._evidence:
            _last_shown_run[:] = [evidence.run]
            evidence.show()


@explained
def last_run() -> Cluster | Run:
    """Returns the run that `check` showed last, so that you can look at it more closely.

    Returns:
        A `Cluster` if the run was simulated, or a `Run` if the model checker found it. Both have
        ``.debug()`` and ``.trace``.

    Raises:
        ValueError: No run has been shown yet.

    Example:
        >>> import electionlab as el
        >>> el.exercises.check("6.2", 5)  # doctest: +ELLIPSIS
        6.2: not yet: ...
        >>> el.exercises.last_run().nodes[5].role
        'follower'
    """
    if not _last_shown_run:
        raise ValueError("there is no run yet: el.exercises.check shows one for a wrong answer")
    return _last_shown_run[0]


@explained
def hint(name: str) -> None:
    """Prints the next hint.

    If no hints are left, it says where to find the solution.

    Raises:
        ValueError: There is no such exercise.
    """
    hints = find(name).hints
    _tries[name] = _tries.get(name, 0) + 1
    number = _tries[name]
    if number > len(hints):
        page = f"docs/teaching/solutions/{int(name.split('.')[0]):02}.md"
        print(f"no hints are left; ask your teacher, or read the repository's {page}")
    else:
        print(f"hint {number} of {len(hints)}: {hints[number - 1]}")


__all__ = [
    "Exercise",
    "Judgement",
    "check",
    "find",
    "hint",
    "judge",
    "last_run",
    "lessons",
    "of_lesson",
    "right",
    "wrong",
]

public_module(__name__)
