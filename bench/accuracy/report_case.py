"""How public_reports.py runs and measures a report, and the parts that several reports share."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Any

import electionlab as el
from electionlab.actions import at

#: The leader does not contact node 3 until four seconds after node 3 crashes.
LATE_HEARTBEATS = [at(1000, el.actions.cut(1, 3)), at(5000, el.actions.heal(1, 3))]


@dataclasses.dataclass(frozen=True)
class Case:
    """The runs that reproduce a report.

    Attributes:
        template: A template for the result. Its fields are the keys of `Cluster.metrics` and
            `Cluster.resource`, `failover_ms` (from the first loss of a leader to the next leader),
            `leader` (who leads at the end), `epoch` (the highest) and `committed` (how many values
            every live member has committed). A name stands for the median of all runs, and with
            `max_` before it for the largest.
        settings: The variants to compare, by their label on the page. Each is the arguments of
            `Cluster`, or only the protocol. The first is what was reported and has no name.
        actions: The actions that all variants share.
        run_ms: How long a run lasts.
        runs: The number of runs per setting, which must be odd. Seeds start at 0.
        cluster: More arguments of `Cluster` that all share.
    """

    template: str
    settings: Mapping[str, Any]
    actions: Sequence[el.actions.Action] = ()
    run_ms: float = 21_000.0
    runs: int = 21
    cluster: Mapping[str, Any] = dataclasses.field(default_factory=dict)

    def run(self, setting: str = "", seed: int = 0, *, record: bool = True) -> el.Cluster:
        """Runs one setting to the end and returns the cluster."""
        own = self.settings[setting]
        own = dict(own) if isinstance(own, Mapping) else {"protocol": own}
        actions = [*self.actions, *own.pop("actions", ())]
        given = {"initial_leader": 1, **self.cluster, **own}
        cluster = el.Cluster(**given, actions=actions, seed=seed, record=record)
        cluster.run(until=self.run_ms)
        return cluster

    def measured(self) -> str:
        """Returns one line of results per setting, as shown on the page."""
        figures_only = self.template[self.template.index("{") : self.template.rindex("}") + 1]
        return "\n".join(
            f"{name}: {self._describe(figures_only, name)}"
            if name
            else self._describe(self.template, name)
            for name in self.settings
        )

    def _describe(self, text: str, setting: str) -> str:
        found = [_figures(self.run(setting, seed, record=False)) for seed in range(self.runs)]
        values = {}
        for name in found[0]:
            column = sorted(figures[name] for figures in found)
            values[name] = _short(name, column[len(column) // 2])
            values[f"max_{name}"] = _short(name, column[-1])
        return text.format(**values)


def _figures(cluster: el.Cluster) -> dict[str, float]:
    failovers = cluster.metrics["failovers"]
    live = [node for node in cluster.nodes.values() if node.role != "down"]
    values = [sum(e.committed and e.label.isdigit() for e in node.log or ()) for node in live]
    found = {
        **cluster.metrics,
        **(cluster.resource or {}),
        "leader": cluster.leader or 0,
        "epoch": max((node.epoch for node in live), default=0),
        "committed": min(values, default=0),
        "failover_ms": failovers[0]["elected_ms"] if failovers else 0.0,
    }
    return {
        name: float("inf") if value is None else value
        for name, value in found.items()
        if not isinstance(value, (dict, list, str))
    }


def _short(name: str, value: float) -> str:
    if name == "leader":
        return f"node {value:g}" if value else "nobody"
    if not name.endswith("_ms"):
        return f"{value:g}"
    if value == float("inf"):
        return "never"
    return f"{value:.0f} ms" if value < 1000 else f"{value / 1000:.3g} s"


def timeouts(low: float, high: float, nodes: int = 3, **options: Any) -> el.Raft:
    """Raft with other election timeouts, ms."""
    return el.Raft(nodes, election_timeout_ms=(low, high), **options)


def writes(count: int, every_ms: float = 1000) -> list[el.actions.Action]:
    """Values that a client proposes to the leader, starting at 500 ms."""
    return [
        at(500 + every_ms * k, el.actions.command("leader", "Propose", value=k))
        for k in range(count)
    ]
