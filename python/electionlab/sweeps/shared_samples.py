"""Stores each set of measured samples once in a result's file, however many points use it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from electionlab import _core
from electionlab._util.untrusted import TooLargeError

#: The limit on the samples of all points, because a small file could repeat them without end.
_MAX_BYTES = 4 * 10**9


def _replaced(value: Any, replace: Callable[[Any], Any]) -> Any:
    if isinstance(value, dict):
        return {
            k: replace(v) if k == "gaps_ns" else _replaced(v, replace) for k, v in value.items()
        }
    return [_replaced(item, replace) for item in value] if isinstance(value, list) else value


def pack(about: dict[str, Any]) -> dict[str, Any]:
    """Moves the samples of all delays to the list "samples", and leaves their positions in it."""
    positions: dict[str, int] = {}
    packed = _replaced(about, lambda text: positions.setdefault(text, len(positions)))
    return {**packed, "samples": list(positions)} if positions else about


def unpack(about: dict[str, Any]) -> dict[str, Any]:
    """Undoes `pack` for a file from anybody."""
    samples = about.pop("samples", [])
    for text in samples:
        _core.check_distribution({"kind": "empirical", "gaps_ns": text}, "samples")
    sizes: list[int] = []

    def restored(position: int) -> Any:
        sizes.append(len(samples[position]))
        return samples[position]

    unpacked = dict(_replaced(about, restored)) if samples else about
    if sum(sizes) > _MAX_BYTES:
        raise TooLargeError(f"its points hold more than {_MAX_BYTES:,} bytes of samples together")
    return unpacked
