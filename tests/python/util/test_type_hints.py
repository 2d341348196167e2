"""Tests the reading of type annotations."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import pytest

from electionlab._util.type_hints import accepted_types


@pytest.mark.parametrize(
    ("annotation", "expected"),
    [
        (float, {float}),
        (float | tuple[float, float], {float, tuple}),
        (list[tuple[int, int]], {list}),
        (Annotated[int | str, "tuple"], {int, str}),
        (Literal["tuple"] | None, {Literal, type(None)}),
    ],
)
def test_only_the_outermost_types_are_accepted(annotation: Any, expected: set[Any]) -> None:
    assert accepted_types(annotation) == expected
