"""Reads type annotations."""

from __future__ import annotations

from types import UnionType
from typing import Annotated, Any, Union, get_args, get_origin


def accepted_types(annotation: Any) -> set[Any]:
    """Returns the alternatives of an evaluated annotation, without their type arguments.

    >>> accepted_types(float | tuple[float, float]) == {float, tuple}
    True
    """
    origin = get_origin(annotation)
    if origin is Annotated:
        return accepted_types(get_args(annotation)[0])
    if origin in (Union, UnionType):
        return {kind for each in get_args(annotation) for kind in accepted_types(each)}
    return {origin or annotation}
