"""Explains why an action does not do what its caller expects."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from electionlab import _core, actions
from electionlab.protocols.catalog import Protocol

if TYPE_CHECKING:
    from electionlab._core import Cluster, Event
    from electionlab._util.labels import Label

SYMBOLIC_TARGETS = ("leader", "follower", "random", "trigger")
_LINK_FAULTS = ("partition", "cut", "set_link")


def not_started(cluster: Cluster) -> set[Label]:
    """Returns the nodes whose first start is still to come."""
    return {event.node for event in cluster._pending_events() if event.kind == "start"}


def why_no_effect(cluster: Any, action: Mapping[str, Any], event: Event) -> str:
    """Says why an action has just had no effect, and what to do instead."""
    kind, target = action["action"], action.get("node")
    if kind in ("restart", "resume") and target in ("leader", "follower"):
        fault = "crash" if kind == "restart" else "pause"
        return (
            f"{target!r} means a node that is running now. Keep the node that you {fault}, as in "
            f"node = cluster.{fault}({target!r}).node, and {kind} that node"
        )
    if kind in ("isolate", *_core.actions_with("changes_cuts")):
        return _why_no_link_changed(action)
    if target in SYMBOLIC_TARGETS and event.node is None:
        if target == "leader" and cluster.protocol.facts["success"] == "value":
            return "this protocol chooses a value, and has no leader; name a node"
        if target == "leader":
            return "no node leads now; call run_until_leader() first"
        if kind in ("restart", "resume"):
            return f"no node is {'down' if kind == 'restart' else 'paused'}"
        return "no such node is running"
    if kind in ("crash", "restart", "pause", "resume", "command"):
        role = cluster._view(event.node)[0]
        if role == "down" and event.node in not_started(cluster):
            return f"node {event.node} has not started yet; start() starts it now"
        state = {
            "down": "is down; restart() brings it back",
            "paused": "is paused; resume() lets it go on",
        }.get(role, f"is running; {'pause' if kind == 'resume' else 'crash'}() it first")
        return f"node {event.node} {state}"
    if kind == "start_election":
        return f"node {event.node} leads, is in an election already, or may not start one"
    if kind == "resign":
        return f"node {event.node} does not lead, or reaches no successor"
    if kind in ("delay", "tick"):
        return "the time must be above 0 ms"
    if kind == "send":
        return "a node cannot send to itself"
    return "these settings already apply"


def why_step_fails(cluster: Any, action: Mapping[str, Any], event: Event) -> str | None:
    """Says why a step by hand has not reached its node, or may be undone. Otherwise None."""
    kind = action["action"]
    if kind in ("deliver", "fire", "tick") and event.kind in ("drop", "wait"):
        cure = (
            "to lose it on purpose, use drop()"
            if event.kind == "drop"
            else "resume() lets the node go on"
            if event.role == "paused"
            else "the node needs time, which run_for() lets pass"
        )
        return f"{event._sentence}; {cure}"
    if kind == "tick" and event.node is not None and event.role == "down":
        return f"node {event.node} is down, so only its clock has advanced"
    if kind not in ("start_election", "fire") or event.kind != "timer":
        return None
    if not isinstance(cluster.protocol, Protocol):
        return None  # Trying a message would run the user's handlers a second time.
    for stale in cluster._pending_events():
        if stale.kind != "message" or stale.receiver != event.node:
            continue
        if (role := cluster._view(stale.sender)[0]) not in ("down", "paused"):
            continue
        after = cluster._peek_trace(dict(actions.deliver(stale))).entry(-1)
        if after.get("leader") == stale.sender != event.leader:
            return (
                f"node {stale.sender} is {role}, but its {stale.message_kind} is still in flight, "
                f"and would make node {event.node} follow it again. To let such messages arrive, "
                f"call deliver_all() before {kind}()"
            )
    return None


def _why_no_link_changed(action: Mapping[str, Any]) -> str:
    if action["action"] == "heal":
        if "sender" not in action:
            return "no link is cut. To bring back a node, use restart() or resume()"
        return "these links are not cut in this direction; heal() without nodes restores all links"
    if not any(action.get(key) for key in ("sender", "groups", "node")):
        return "it names no nodes; only at_random chooses them itself"
    return "there is no link between these nodes that is not cut already; heal() restores links"


def surprises(cluster: Any, action: Mapping[str, Any], *, now: bool) -> Iterator[str]:
    """Yields a warning for each part of a valid action that probably does not do what was meant.

    Args:
        cluster: The cluster, after the action.
        action: The action.
        now: False if the action is only being scheduled.
    """
    kind = action["action"]
    if kind in ("at", "when"):
        yield from surprises(cluster, action["do"], now=False)
    elif kind == "at_random":
        yield from _random_fault_surprises(cluster, action["plan"]["do"])
    elif kind == "crash" and action.get("lose_disk") and action.get("restart_after_ms") is None:
        yield (
            "lose_disk=True has no effect without restart_after_ms; use restart(node, "
            "lose_disk=True)"
        )
    elif kind in ("cut", "set_link") and (why := _why_unused(cluster, action, now=now)):
        yield f"{kind} has no effect: {why}"
    elif kind == "partition" and len(groups := action.get("groups") or ()) > 1:
        groups = [group if isinstance(group, (list, tuple)) else [group] for group in groups]
        yield from _left_out_of_groups(cluster, groups, now=now)
        if now and _has_cut_inside_group(cluster, groups):
            yield (
                "partition: links inside a group are still cut, because a partition adds to "
                "earlier cuts; call heal() first"
            )


def _random_fault_surprises(cluster: Any, fault: Mapping[str, Any]) -> Iterator[str]:
    """Yields the warnings for the fault that `at_random` repeats."""
    if fault["action"] not in _LINK_FAULTS:
        return
    if fault["action"] == "set_link" or fault.get("groups") or fault.get("sender"):
        yield from surprises(cluster, fault, now=False)
    elif not cluster.protocol.facts["members_talk"]:
        yield (
            f"a random {fault['action']} has no effect: it separates only members, but "
            f"{_only_services(cluster)}; use isolate('random')"
        )


def _left_out_of_groups(cluster: Any, groups: list[Any], *, now: bool) -> Iterator[str]:
    """Yields a warning for the members that a partition leaves out, and one for each service."""
    named = [node for group in groups for node in group]
    unnamed = set(cluster.protocol.labels).difference(named)
    if now and "leader" in named:
        unnamed.discard(cluster.leader)
        named.remove("leader")
    if len(unnamed) > sum(node in SYMBOLIC_TARGETS for node in named):
        yield (
            f"partition: the nodes {sorted(unnamed)} are in no group, so they keep their links "
            "to all sides. Put them into a group, or use cut(one, other, both_ways=True) for a "
            "partial partition"
        )
    for label, name in _services(cluster).items():
        if label not in named and name not in named:
            talk = cluster.protocol.facts["members_talk"]
            yield (
                f"partition: the {name} is in no group, so all sides still reach it"
                f"{'' if talk else ', and the members send nothing to each other'}. Put its "
                f"label {label!r} into a group, or use isolate(node)"
            )


def _has_cut_inside_group(cluster: Cluster, groups: list[Any]) -> bool:
    """Whether the first node of some group is cut off from another node of that group."""
    sides = [[node for node in group if node not in SYMBOLIC_TARGETS] for group in groups]
    if any("leader" in group for group in groups):
        # The partition has removed the leader from the group that names it by its label.
        sides = [[node for node in side if node != cluster.leader] for side in sides]
    return any(cluster._is_cut(side[0], other) for side in sides for other in side[1:])


def _services(cluster: Any) -> dict[Label, str]:
    """Returns the kind of each service that takes part in the election, by its label."""
    kinds = {node: cluster._actor_kind(node) for node in cluster.labels[cluster.protocol.nodes :]}
    return {node: kind for node, kind in kinds.items() if kind != "resource"}


def _only_services(cluster: Any) -> str:
    services = (f"the {kind} (label {node!r})" for node, kind in _services(cluster).items())
    return f"the members send only to {' and '.join(services)}"


def _why_unused(cluster: Any, fault: Mapping[str, Any], *, now: bool) -> str | None:
    """Says why the protocol sends on none of the links of a fault, or returns None if it may."""

    def ends(key: str) -> set[Any]:
        nodes = fault[key] if isinstance(fault.get(key), (list, tuple)) else [fault.get(key)]
        return {cluster.leader if now and node == "leader" else node for node in nodes}

    protocol, senders, receivers = cluster.protocol, ends("sender"), ends("receiver")
    others = (senders | receivers).difference(protocol.labels)
    if not (senders and receivers) or others - {"leader", "follower"}:
        return None
    facts = protocol.facts
    if not facts["members_talk"]:
        return _only_services(cluster)
    # A topology in Python is only for pictures, and a drawn one differs from run to run.
    if others or not isinstance(protocol, Protocol) or facts["drawn_option"]:
        return None
    topology = protocol.topology
    if topology.edges is None or protocol._topology()["uses_all_links"]:
        return None
    edges = list(topology.edges)
    if fault.get("both_ways") or not topology.directed:
        edges += [(b, a) for a, b in edges]
    if any(a in senders and b in receivers for a, b in edges):
        return None
    return (
        f"this ring or graph has no link from {fault['sender']} to {fault['receiver']}; "
        "protocol.topology.edges lists its links"
    )
