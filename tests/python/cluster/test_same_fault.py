"""The same fault at the same instant gives the same metrics, however it is written."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

import electionlab as el
from electionlab import actions

#: Actions with their times in ms.
Script = list[tuple[float, Any]]

NODES = ["a", "b", "c"]
CATALOGUE = {name: kind(NODES) for name, kind in el.protocols.PROTOCOLS.items()}
CATALOGUE |= {f"preset {name}": preset.make(NODES) for name, preset in el.presets.items()}


def spellings(cluster: el.Cluster, end_ms: float, is_quiet: bool) -> Iterator[list[Script]]:
    """Yields the ways to write each fault of the leader that lasts from now until `end_ms`."""
    node: Any = cluster.leader
    rest = [other for other in cluster.labels if other != node]
    lasting_ms = end_ms - cluster.now

    def script(*faults: Any, repair: Any = None) -> Script:
        return [(cluster.now, fault) for fault in faults] + ([(end_ms, repair)] if repair else [])

    def lose(probability: float) -> Any:
        return actions.set_link(el.Link(loss_probability=probability), node, rest, both_ways=True)

    yield [
        script(actions.crash("leader", restart_after_ms=lasting_ms)),
        script(actions.crash(node), repair=actions.restart(node)),
    ]
    yield [
        script(actions.pause("leader", resume_after_ms=lasting_ms)),
        script(actions.pause(node), repair=actions.resume(node)),
    ]
    heal = actions.heal()
    yield [
        script(actions.isolate("leader"), repair=heal),
        script(actions.partition([node], rest), repair=actions.heal(node, rest, both_ways=True)),
        script(*(actions.cut(node, other, both_ways=True) for other in rest), repair=heal),
        script(actions.cut(rest, node), actions.cut(node, rest), repair=heal),
        # Unlike a cut, a change of a link spares the messages in flight.
        *([script(lose(1), repair=lose(0))] if is_quiet else []),
    ]


def metrics(cluster: el.Cluster, end_ms: float) -> dict[str, Any]:
    cluster.run(end_ms)
    found = dict(cluster.metrics)
    # The reason of a drop names the action, and a cut drops a message later than a loss does.
    del found["messages"]["dropped"]
    return {**found, "leader": cluster.leader}


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")  # Some links are never used.
@pytest.mark.parametrize("is_quiet", [False, True])
@pytest.mark.parametrize("name", CATALOGUE)
def test_a_fault_gives_the_same_metrics_however_it_is_written(name: str, is_quiet: bool) -> None:
    protocol = CATALOGUE[name]
    unit_ms = protocol.facts["time_scale_ms"] or 100
    healthy = el.Cluster(protocol, seed=1, record=False)
    assert healthy.run_until_leader(agreed=True)
    # A round time coincides with heartbeats.
    healthy.run((healthy.now // 500 + 1) * 500 - 1)
    earlier = healthy.fork()
    healthy.run_for(1)
    while is_quiet and any(event.kind == "message" for event in healthy.pending):
        healthy.run_for(0.875)
    end_ms = healthy.now + 4 * unit_ms
    for scripts in spellings(healthy, healthy.now + 2 * unit_ms, is_quiet):
        expected = None
        for script in scripts:
            timed = [actions.at(*each) for each in script]
            direct, scheduled = earlier.fork(), earlier.fork()
            for at_ms, action in script:
                direct.run(at_ms)
                direct.act(action)
                scheduled.at(at_ms, action)
            configured = el.Cluster(protocol, seed=1, actions=timed, record=False)
            expected = expected or metrics(direct, end_ms)
            for cluster in (direct, scheduled, configured):
                assert metrics(cluster, end_ms) == expected, script
