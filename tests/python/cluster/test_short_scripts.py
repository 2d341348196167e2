"""Scripts that act just when a wait returns, while the last election's messages are in flight."""

from __future__ import annotations

import contextlib
import random
from typing import Any

import pytest

import electionlab as el
from tests.support import FAIL_OVER

FAULTS = ["crash", "pause", "isolate", "partition"]
REPAIRS = {"crash": "restart", "pause": "resume", "isolate": "heal", "partition": "heal"}
WAITS = ["run_until_leader", "run_until_new_leader"]
#: These prefer a node at the start, but keep a healthy leader when that node comes back.
KEEP_THEIR_LEADER = (el.Invitation, el.Omega)


class Script:
    """A cluster, and the calls that were made on it."""

    def __init__(self, protocol: Any, seed: int) -> None:
        self.cluster = el.Cluster(protocol, seed=seed, record=False)
        self.lines = [f"cluster = el.Cluster(el.{protocol!r}, seed={seed})"]

    def call(self, method: str, *args: Any, **named: Any) -> Any:
        shown = [*map(repr, args), *(f"{name}={value}" for name, value in named.items())]
        self.lines.append(f"cluster.{method}({', '.join(shown)})")
        return getattr(self.cluster, method)(*args, **named)

    def wait(self, draw: random.Random) -> None:
        """Usually waits in one of four ways. The node that a wait names must lead."""
        if draw.random() < 0.8:
            found = self.call(draw.choice(WAITS), agreed=draw.random() < 0.5)
            assert not found or found.node in self.cluster.acting_leaders, self

    def __repr__(self) -> str:
        return "; ".join(self.lines)


def play(protocol: Any, seed: int) -> Script:
    """Makes up to three faults or requests, each followed by its repair."""
    script, draw = Script(protocol, seed), random.Random(seed)
    cluster = script.cluster
    script.call("run_until_leader", agreed=True)
    for _ in range(draw.randint(1, 3)):
        node, other = draw.sample(cluster.members, 2)
        if cluster.leader not in (None, other) and draw.random() < 0.75:
            node = cluster.leader
        # Garcia-Molina's algorithm assumes that nodes do not pause, and that links do not fail.
        faults = ["crash"] if isinstance(protocol, el.GarciaMolina) else FAULTS
        action = draw.choice([*faults, "resign", "start_election"])
        if action == "partition":
            script.call(
                action, [node, other], [n for n in cluster.labels if n not in (node, other)]
            )
        elif action in FAULTS:
            script.call(action, node)
        else:
            with contextlib.suppress(ValueError):  # Not every protocol has these requests.
                script.call(action, node)
        script.wait(draw)
        if repair := REPAIRS.get(action):
            script.call(repair, *[] if repair == "heal" else [node])
            # Viewstamped Replication has no disk, so a node must recover before the next crash.
            if action == "crash" and isinstance(protocol, el.Viewstamped):
                script.call("run_until_settled")
            script.wait(draw)
    return script


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
@pytest.mark.parametrize("nodes", [3, 5])
@pytest.mark.parametrize("kind", FAIL_OVER)
def test_a_short_script_ends_with_the_right_leader(kind: Any, nodes: int) -> None:
    protocol = kind(nodes)
    best = {"highest": nodes, "lowest": 1}.get(protocol.facts["usual_leader"])
    for seed in range(150):
        script = play(protocol, seed)
        cluster = script.cluster
        assert script.call("run_until_settled"), script
        leader = cluster.leader
        script.call("run_for", 5 * protocol.facts["time_scale_ms"])
        assert cluster.acting_leaders == [leader], script
        assert all(cluster.node(node).leader == leader for node in cluster.members), script
        assert not cluster.violations, script
        assert best in (None, leader) or kind in KEEP_THEIR_LEADER, script
