"""The arguments of the playground. tests/browser/test_playground.py operates the page."""

from __future__ import annotations

from typing import Any

import pytest

import electionlab as el
from electionlab.classroom.playgrounds import BUGS, playground_data


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ({"protocol": "raft"}, "protocol='raft'"),
        ({"protocol": el.Raft}, "protocol="),
        ({"controls": "nodes"}, "controls='nodes'"),
        ({"controls": ["timeouts"]}, "controls='timeouts'.*timeout"),
        ({"seed": -1}, "seed=-1"),
        ({"network": 5}, "network=5"),
    ],
)
def test_a_bad_argument_is_named(arguments: dict[str, Any], said: str) -> None:
    with pytest.raises(ValueError, match=said):
        el.playground(**arguments)


@pytest.mark.filterwarnings("ignore:.*violated an invariant")
@pytest.mark.parametrize("name", BUGS)
def test_every_offered_bug_does_harm_in_the_default_elections(name: str) -> None:
    exhibit = el.museum.EXHIBITS[name]
    cls = el.protocols.PROTOCOLS[exhibit.broken.name]

    def harmed(mutations: list[str]) -> bool:
        # An unfinished trial is expensive, and most of the ring's trials are unfinished.
        trials = 5 if cls.name == "ring" else 200
        sweep = el.sweep(
            cls(5).replace(mutations=mutations), trials=trials, seed=7, common_random_numbers=True
        )
        return bool(sweep.column("violated").any() or sweep.column("censored").any())

    assert harmed([exhibit.flag])
    assert not harmed([])


def test_the_slider_of_nodes_offers_only_sizes_that_fit_the_options() -> None:
    def sizes(protocol: Any) -> list[int]:
        return sorted(playground_data(protocol, controls=["nodes"])["protocols"][0]["sizes"])

    assert sizes(el.Bully(12)) == [*range(1, 10), 12]
    assert sizes(el.Raft(5, non_voters=[4])) == [4, 5, 6, 7, 8, 9]
    assert sizes(el.Bully(["a", "b"])) == [2]
