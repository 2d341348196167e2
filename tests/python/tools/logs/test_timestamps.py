"""Times in the logs of real servers, on every Python and in every time zone."""

from __future__ import annotations

import pytest

from electionlab.tools.logs.formats import ETCD
from electionlab.tools.logs.lines import utc


@pytest.mark.parametrize(
    "text",
    [
        "2026-12-18T15:36:11.693Z",
        "2026-12-18T10:36:11.693-0500",
        "2026-12-18T10:36:11.693-05:00",
        "2026-12-18T21:06:11.693000+0530",
    ],
)
def test_one_instant_parses_equally_in_several_time_zones(text: str) -> None:
    (event,) = ETCD.events(f'{{"ts":"{text}","msg":"1f became follower at term 3"}}')
    assert event.wall_ns == 1_797_608_171_693_000_000


def test_a_clock_that_was_reset_to_1970_east_of_greenwich_has_a_date() -> None:
    assert utc(-14 * 3600).isoformat() == "1969-12-31T10:00:00+00:00"
