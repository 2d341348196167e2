"""Sums up a run: how it ended, and what was measured."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from electionlab import _core
from electionlab.protocols.catalog import epoch_word

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster

_SHOWN_FAILOVERS = 3
_STAGES = {"detection_ms": "detection", "elected_ms": "until elected", "agreed_ms": "until agreed"}


def outcome_of(cluster: Cluster) -> dict[str, Any]:
    """Returns a run's current outcome: the leader, whom each node follows, and any violations.

    Returns:
        A dict with the keys leader and epoch (both None if no node acts as leader), acting_leaders,
        agreed, views (whom each live node follows), explanation, violations and at_ms, and with the
        state, cause and fields of `Cluster.diagnosis`.
    """
    leader, found = cluster.leader, cluster.diagnosis
    return {
        "leader": leader,
        "epoch": cluster.node(leader).epoch if leader is not None else None,
        "acting_leaders": len(cluster.acting_leaders),
        "agreed": cluster.agreed,
        "views": {node.node: node.leader for node in cluster.nodes.values() if node.role != "down"},
        "state": found.state,
        "cause": found.cause,
        "fields": found.fields,
        "explanation": found.text,
        "violations": cluster.violations,
        "at_ms": cluster.now,
    }


def failed(outcome: Mapping[str, Any]) -> bool:
    """Whether a run broke an invariant, or ended with neither a leader nor one chosen value."""
    succeeded = outcome["leader"] is not None or outcome["state"] == "decided"
    return not succeeded or bool(outcome["violations"])


def outcome_lines(cluster: Cluster) -> list[str]:
    """Returns lines of text that say how the run ended, and which invariants broke."""
    heading = "Split brain" if len(cluster.acting_leaders) > 1 else "Outcome"
    return [
        f"{heading} at {cluster.now:.3f} ms: {cluster.explain()}",
        *(_violation_line(cluster, violation) for violation in cluster.violations),
    ]


def _violation_line(cluster: Cluster, violation: Mapping[str, Any]) -> str:
    nodes = f"node {violation['node']}"
    if violation["other"] is not None:
        nodes = f"nodes {violation['node']} and {violation['other']}"
    word, number = epoch_word(cluster.protocol), violation["epoch"]
    epoch = f", {word} {cluster._epoch_text(number)}" if number else ""
    return f"BROKEN: {violation['invariant']}, {nodes}{epoch}, at {violation['at_ms']:.3f} ms"


def measure_lines(cluster: Cluster) -> list[str]:
    """Summarises a run's messages, elections, failovers and faults (docs/reference/metrics.md)."""
    metrics, report = cluster.metrics, cluster.fault_report
    traffic = metrics["messages"]
    kinds = ", ".join(f"{n['sent']} {kind}" for kind, n in traffic["by_kind"].items() if n["sent"])
    lost = sum(traffic["dropped"].values())
    outcome = (
        f"Elections: candidacies {metrics['candidacies']}, split votes {metrics['split_votes']}, "
        f"leaderships {metrics['leaderships']}; no leader for {metrics['no_leader_ms']:.3f} ms, "
        f"split brain for {metrics['split_brain_ms']:.3f} ms"
    )
    if cluster.protocol.facts["success"] == "value":
        outcome = f"Proposals: {metrics['candidacies']}"
    lines = [f"Messages: {traffic['sent']} sent{kinds and f' ({kinds})'}; {lost} lost", outcome]
    failovers = list(metrics["failovers"])
    for failover in failovers[:_SHOWN_FAILOVERS]:
        missing = "never" if failover == failovers[-1] else "not before the next loss"
        values = ", ".join(
            f"{words} " + (f"{failover[name]:.3f} ms" if _is_number(failover[name]) else missing)
            for name, words in _STAGES.items()
        )
        if failover == failovers[-1] and not any(_is_number(failover[name]) for name in _STAGES):
            values = "never replaced"
        lines.append(f"Node {failover['leader']} lost at {failover['lost_ms']:.3f} ms: {values}")
    if len(failovers) > _SHOWN_FAILOVERS:
        lines.append(f"These are the first {_SHOWN_FAILOVERS} of {len(failovers):,} failovers")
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
