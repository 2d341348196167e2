"""Self-checking exercises for the notebooks, with hints.

The lab stores no answers. It checks yours by running or computing what the question asks. Each
notebook has one module here, such as `exercises_01`. The solutions are in docs/teaching/solutions.
"""

from __future__ import annotations

import dataclasses
import importlib
import inspect
import pkgutil
import re
from collections.abc import Callable, Iterable
from typing import Any

from electionlab._util.call_errors import explained
from electionlab._util.optional import EXTRAS
from electionlab._util.validation import no_such, whole_number


@explained
@dataclasses.dataclass(frozen=True)
class Judgement:
    """The result of checking an answer.

    Attributes:
        right: Whether it is right.
        why: What the check found, in a sentence or two.
    """

    right: bool
    why: str


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Exercise:
    """A question whose answer can be checked.

    Attributes:
        name: The notebook's number and the exercise's number, such as ``"5.2"``.
        question: What is asked.
        answer: The kind of answer expected, such as ``"a whole number"``.
        judge: Checks an answer. An exception counts as a wrong answer.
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
        name=name, question=" ".join(question.split()), answer=answer, judge=judge,
        hints=tuple(" ".join(hint.split()) for hint in hints),
    )  # fmt: skip


@explained
def right(why: str) -> Judgement:
    """Accepts an answer and says why it is right."""
    return Judgement(True, why)


@explained
def wrong(why: str) -> Judgement:
    """Rejects an answer. The reason must not give the solution away."""
    return Judgement(False, why)


def _short(said: object, most: int = 60) -> str:
    """Returns the repr of a student's answer on one line, cut to ``most`` characters."""
    text = " ".join(repr(said).split())
    return text if len(text) <= most else f"{text[: most - 1]}…"


def truth_value(said: Any, what: str = "it returned ") -> bool:
    """Returns a value after checking that it is True or False.

    Args:
        said: The student's answer, or the value that the student's function returned.
        what: The text that precedes the value in the error message.

    Raises:
        ValueError: It is something else.
    """
    if not isinstance(said, bool):
        raise ValueError(f"{what}{_short(said)}: must be True or False")
    return said


def compared(answer: Any, truth: float, why: str, *, within: float = 0.0) -> Judgement:
    """Compares a numeric answer with the computed value.

    Args:
        answer: The student's answer.
        truth: The correct value.
        why: The explanation for a right answer.
        within: The tolerance, in the same unit.

    Raises:
        ValueError: The answer is not a number.
    """
    if isinstance(answer, bool) or not isinstance(answer, (int, float)):
        raise ValueError(f"{_short(answer)} is not a number")
    if abs(answer - truth) <= within:
        return right(why)
    return wrong(f"{answer} is too {'low' if answer < truth else 'high'}.")


def chosen(answer: Any, known: Iterable[str], truth: Iterable[str], why: str) -> Judgement:
    """Compares the names that a student chose with the correct set of names.

    Args:
        answer: A list or set of names.
        known: All valid names.
        truth: Those that should be chosen.
        why: The explanation for a right answer.

    Raises:
        ValueError: The answer is not a list of valid names.
    """
    if isinstance(answer, str) or not isinstance(answer, Iterable):
        raise ValueError(f"{_short(answer)} is not a list of names")
    given, names, wanted = set(answer), sorted(known), set(truth)
    for name in given:
        if name not in names:
            raise ValueError(f"answer={name!r}: must be one of {', '.join(names)}")
    if given == wanted:
        return right(why)
    parts = []
    if given - wanted:
        parts.append(f"you chose {len(given - wanted)} that should not be there")
    if wanted - given:
        parts.append(f"you missed {len(wanted - given)}")
    return wrong("; ".join(parts) + ".")


# --- by name --------------------------------------------------------------------------------------

#: For each exercise, the number of wrong answers and hint requests so far. This count decides which
#: hint is printed next.
_tries: dict[str, int] = {}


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
        Whether the answer is right, and why. An answer that cannot be checked is wrong.

    Raises:
        ValueError: There is no such exercise.
        ModuleNotFoundError: The check needs a library that is not installed, such as SciPy.
    """
    exercise = find(name)
    if answer is ... or answer is None:
        return Judgement(False, f"not answered yet: replace the dots with {exercise.answer}")
    try:
        return exercise.judge(answer)
    except Exception as failure:
        if isinstance(failure, ModuleNotFoundError) and failure.name in EXTRAS:
            raise  # the answer may well be right
        # Any other error counts as a wrong answer, whether it comes from the student's function or
        # from checking the answer.
        said = " ".join(str(failure).split())[:200]
        if callable(answer):
            said = f"{type(failure).__name__}: {said}"
        elif not isinstance(failure, ValueError):
            # Show the student's answer instead of the error message. Only the message of a
            # ValueError is meant for students.
            said = _short(answer)
        return Judgement(False, f"this cannot be checked ({said}); expected {exercise.answer}")


@explained
def check(name: str, answer: Any) -> None:
    """Checks an answer and prints the result. Each wrong answer reveals another hint.

    Args:
        name: The exercise, such as ``"5.2"``.
        answer: Your answer, or ``...`` if you have none yet.

    Raises:
        ValueError: There is no such exercise. A wrong answer raises nothing.
        ModuleNotFoundError: The check needs a library that is not installed, such as SciPy.
    """
    judgement = judge(name, answer)
    if judgement.right:
        print(f"{name}: right: {judgement.why}")
    elif answer is ... or answer is None:
        print(f"{name}: {judgement.why}.")
    else:
        print(f"{name}: not yet: {judgement.why}")
        hint(name)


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
        print(f"the solution is in docs/teaching/solutions/{int(name.split('.')[0]):02}.md")
    else:
        print(f"hint {number} of {len(hints)}: {hints[number - 1]}")


__all__ = [
    "Exercise", "Judgement", "check", "find", "hint", "judge", "lessons", "of_lesson", "right",
    "wrong",
]  # fmt: skip
