"""Exercises in which the student writes one rule of a protocol, and the model checker tests it.

Each module has a small protocol in Python that calls the student's function for that rule. Its
nodes note what they do in whole sentences, which become the captions in the debugger.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Mapping
from typing import Any

from electionlab.checker.counterexample import CheckedState, Run
from electionlab.checker.search import CheckError, CheckResult, check
from electionlab.exercises.forms import CodeError
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol

Invariants = Mapping[str, Callable[[CheckedState], bool]]


def search(protocol: Protocol | UserProtocol, invariants: Any, **options: Any) -> CheckResult:
    """Runs the model checker on code that calls a student's function.

    Raises:
        ValueError: The student's function is malformed; see `forms.function`.
    """
    try:
        return check(protocol, invariants, progress=False, **options)
    except CheckError as error:
        if isinstance(error.__cause__, ValueError):
            raise error.__cause__ from None
        raise


def worst_run(
    protocol: UserProtocol, harm: Invariants, rules: Invariants, **options: Any
) -> tuple[Run | None, int]:
    """Returns the shortest run that does harm, or else the shortest one that breaks a rule.

    A rule is broken earlier than the harm is done, but the harm shows why the rule exists.

    Returns:
        The run, or None if there is none, and the number of states that were searched.
    """
    result = search(protocol, {**harm, **rules}, **options)
    found = result.counterexample
    assert found is not None or result.exhausted
    if found is not None and found.name in rules:
        found = search(protocol, harm, **options).counterexample or found
    return found, result.states


def once_per_input(rule: Callable[..., Any]) -> Callable[..., Any]:
    """Caches a function's results, after checking that they depend only on its arguments.

    The checker visits the runs in no natural order, so a global variable in a student's function
    would produce counterexamples that make no sense. The cache also keeps a ``print`` in that
    function from printing thousands of lines.
    """
    results: dict[str, Any] = {}

    def cached(*arguments: Any) -> Any:
        key = repr(arguments)
        if key not in results:
            results[key] = rule(*copy.deepcopy(arguments))
            if rule(*copy.deepcopy(arguments)) != results[key]:
                raise CodeError(
                    "your function acts differently when it is called again with the same "
                    "arguments, so it must not use global variables or random numbers"
                )
        return copy.deepcopy(results[key])

    return cached


def no_mistake(state: CheckedState) -> bool:
    """Whether no node has noted in its memory that the student's function broke a rule."""
    return not mistake_in(state)


def mistake_in(state: CheckedState) -> str:
    """Returns the mistake that a node has noted in its memory, or ""."""
    return "".join(node["memory"]["mistake"] for node in state.nodes if node["memory"])
