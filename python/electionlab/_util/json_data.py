"""Converts results to the plain data that ``to_dict`` returns and ``--json`` prints."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any


def json_dict(fields: Mapping[Any, Any]) -> dict[str, Any]:
    """Returns a copy of the fields that is equal to itself after a round trip through JSON."""
    return {str(key): json_value(value) for key, value in fields.items()}


def json_value(value: Any) -> Any:
    """Turns keys into text and tuples into lists. NaN and infinity, which JSON lacks, give None."""
    if isinstance(value, float):
        return float(value) if math.isfinite(value) else None
    if isinstance(value, Mapping):
        return json_dict(value)
    if isinstance(value, (list, tuple)):
        return [json_value(item) for item in value]
    return value
