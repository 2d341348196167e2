"""The experiment `watch` monitors a node that leads, for as long as the protocol needs."""

from __future__ import annotations

from typing import Any

import pytest

import electionlab as el
from electionlab.experiments import watch
from electionlab.protocols.catalog import PROTOCOLS


@pytest.mark.parametrize("name", [n for n, cls in PROTOCOLS.items() if cls.about["fails_over"]])
def test_the_watched_node_is_followed_until_its_crash_is_detected(name: str) -> None:
    result = el.sweep(PROTOCOLS[name](["b", "c", "a"]), experiment=watch(), trials=3)
    assert (result["suspected_ms"] == 0).all()
    assert (result["detection_ms"] > 0).all()


@pytest.mark.parametrize(
    ("protocol", "nodes", "says"),
    [
        (el.Bully(5), {"watched": 1}, "follow node 5"),
        (el.Bully(5), {"watcher": 5}, "follow node 5"),
        (el.ChangRoberts(3), {}, "only once"),
    ],
)
def test_a_watch_that_can_detect_nothing_is_refused(protocol: Any, nodes: Any, says: str) -> None:
    with pytest.raises(ValueError, match=says):
        el.sweep(protocol, experiment=watch(**nodes), trials=1)
