"""Sums up a run: how it ended, and what was measured."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from electionlab import _core
from electionlab.protocols.catalog import epoch_word

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster


def outcome_of(cluster: Cluster) -> dict[str, Any]:
    """Returns a run's current outcome: the leader, whom each node follows, and any violations.

    Returns:
        A dict with the keys leader and epoch (both None if no node acts as leader), acting_leaders,
        agreed, views (whom each live node follows), explanation, violations and at_ms.
    """
    leader = cluster.leader
    return {
        "leader": leader,
        "epoch": cluster.node(leader).epoch if leader is not None else None,
        "acting_leaders": len(cluster.acting_leaders),
        "agreed": cluster.agreed,
        "views": {node.node: node.leader for node in cluster.nodes.values() if node.role != "down"},
        "explanation": cluster.explain(),
        "violations": cluster.violations,
        "at_ms": cluster.now,
    }


def failed(outcome: Mapping[str, Any]) -> bool:
    """Whether a run failed, meaning that it ended without a leader or broke an invariant."""
    return outcome["leader"] is None or bool(outcome["violations"])


def outcome_lines(cluster: Cluster) -> list[str]:
    """Returns lines of text that say who leads, who follows, and which invariants broke."""
    outcome = outcome_of(cluster)
    leader, epoch = outcome["leader"], outcome["epoch"]
    word = epoch_word(cluster.protocol)
    state, why = cluster._explain()
    if leader is None:
        lines = [
            f"No leader at {cluster.now:.3f} ms" + (f": {why}" if state == "impossible" else "")
        ]
    elif outcome["acting_leaders"] > 1:
        lines = [
            f"Split brain at {cluster.now:.3f} ms: {outcome['acting_leaders']} nodes act as leader"
        ]
    else:
        when = f" of {word} {epoch}" if epoch else ""
        lines = [f"Leader: node {leader}{when}, at {cluster.now:.3f} ms"]
    if outcome["agreed"] and state != "cut_off":
        lines.append("Every live node follows it.")
    elif set(outcome["views"].values()) == {leader}:
        lines.append(f"Every live node follows it, but {why}.")
    else:
        views = ", ".join(
            f"{node} follows {'nobody' if followed is None else followed}"
            for node, followed in outcome["views"].items()
        )
        lines.append(f"Live nodes do not all agree: {views}")
    return lines + [_violation_line(violation, word) for violation in outcome["violations"]]


def _violation_line(violation: Mapping[str, Any], word: str) -> str:
    nodes = f"node {violation['node']}"
    if violation["other"] is not None:
        nodes = f"nodes {violation['node']} and {violation['other']}"
    epoch = f", {word} {violation['epoch']}" if violation["epoch"] else ""
    return f"BROKEN: {violation['invariant']}, {nodes}{epoch}, at {violation['at_ms']:.3f} ms"


def measure_lines(cluster: Cluster) -> list[str]:
    """Summarises a run's messages, elections, failovers and faults (docs/reference/measures.md)."""
    metrics, report = cluster.metrics, cluster.fault_report
    traffic = metrics["messages"]
    kinds = ", ".join(f"{n['sent']} {kind}" for kind, n in traffic["by_kind"].items() if n["sent"])
    lost = sum(traffic["dropped"].values())
    lines = [
        f"Messages: {traffic['sent']} sent ({kinds}); {lost} lost",
        f"Elections: candidacies {metrics['candidacies']}, split votes {metrics['split_votes']}, "
        f"leaderships {metrics['leaderships']}; no leader for {metrics['no_leader_ms']:.3f} ms, "
        f"split brain for {metrics['split_brain_ms']:.3f} ms",
    ]
    for failover in metrics["failovers"]:
        names = {
            "detection_ms": "detection",
            "elected_ms": "until elected",
            "agreed_ms": "until agreed",
        }
        values = ", ".join(
            f"{words} " + (f"{failover[name]:.3f} ms" if _is_number(failover[name]) else "never")
            for name, words in names.items()
        )
        lines.append(f"Node {failover['leader']} lost at {failover['lost_ms']:.3f} ms: {values}")
    for kind, count in report["actions"].items():
        if kind == "command":
            lines.append(f"Commands: {count['asked']} given, {count['effective']} reached a node")
        elif kind not in _core.actions_with("schedules"):
            lines.append(
                f"Fault {kind}: {count['asked']} requested, {count['effective']} took effect"
            )
    return lines


def _is_number(value: Any) -> bool:
    return isinstance(value, (int, float)) and math.isfinite(value)
