"""Tests which parser a command option gets."""

from __future__ import annotations

from typing import Any, Literal

import pytest

from electionlab.cli import arguments
from electionlab.cli.options import _parser_for
from electionlab.delays import DelayLike
from electionlab.model.delay_table import DelayTable


@pytest.mark.parametrize(
    ("annotation", "expected"),
    [
        (float | None, arguments.duration_ms),
        (float | tuple[float, float], arguments.delay_like),
        (DelayLike | DelayTable, arguments.distribution),
        (float | Literal["NoDelay"], arguments.duration_ms),
        (float | Literal["quintuple"], arguments.duration_ms),
    ],
)
def test_the_type_chooses_the_parser_however_it_is_spelled(annotation: Any, expected: Any) -> None:
    parser = _parser_for("wait_ms", annotation)
    assert parser is not None
    assert parser.parse is expected
