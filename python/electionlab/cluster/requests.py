"""Builds the requests of clients, and explains why a node refuses one."""

from __future__ import annotations

from collections.abc import Mapping
from numbers import Integral
from typing import TYPE_CHECKING, Any

from electionlab import actions
from electionlab._util.labels import label_of
from electionlab.protocols.catalog import PROTOCOLS, Protocol

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster

#: The ids of the notes in which a node turns down a command, besides those with "refuses_".
_REFUSALS = {
    "already_handing_over", "has_no_handover", "has_no_lease", "has_no_lock", "has_no_znode",
    "not_a_contender", "not_in_election", "skips_snapshot",
}  # fmt: skip
#: What each command makes of its member.
_MEMBERSHIP_WORDS = {
    "AddVoter": "a voter",
    "AddLearner": "a learner",
    "RemoveMember": "not a member",
}


def _command_names(about: Mapping[str, Any]) -> list[str]:
    return [command["name"] for command in about["commands"]]


def request(
    cluster: Cluster, method: str, node: actions.NodeLike, name: str, **fields: Any
) -> actions.Action:
    """Returns the command that a method of `Cluster` sends.

    Raises:
        ValueError: The protocol lacks the command, the value has the wrong type, or the command is
            for the leader and there is none.
    """
    protocol = cluster.protocol
    built_in = isinstance(protocol, Protocol)
    known = _command_names(protocol.about) if isinstance(protocol, Protocol) else protocol.commands
    if name == "Propose" and isinstance(protocol, Protocol) and "values" in protocol.options:
        first = protocol.labels[0]
        raise ValueError(
            f"{method}: {type(protocol).__name__} chooses a single value, which a proposer must "
            f"have from the start. Run protocol.replace(values={ {first: 'x'} }, "
            f"proposers={[first]}), and let that node propose with start_election({first!r}). "
            "Proposers also start by themselves, unless you give a long propose_after_ms"
        )
    if name not in known:
        able = [cls.__name__ for cls in PROTOCOLS.values() if name in _command_names(cls.about)]
        raise ValueError(
            f"{method}: {type(protocol).__name__} has no command {name!r}; use {', '.join(able)} "
            "or a protocol of your own that declares it"
        )
    if built_in and not isinstance(value := fields.get("value", 0), (str, Integral)):
        raise ValueError(f"value={value!r}: must be text or a whole number")
    if label_of(node) == "leader" and cluster.leader is None:
        raise ValueError(f"{method}: no node leads now; call run_until_leader() first")
    if label_of(fields.get("member")) == "leader":
        fields["member"] = cluster.node("leader").node
    return actions.command(node, name, **fields)


def why_refused(cluster: Cluster, action: dict[str, Any]) -> str | None:
    """Says why a command would achieve nothing if it were sent now. Otherwise returns None.

    The command is tried on a copy of the cluster, because only a trace holds a node's reasons and
    the cluster may not be recording one. The notes of a Python protocol have no ids, so its
    commands are not tried.
    """
    if action.get("action") != "command" or not isinstance(cluster.protocol, Protocol):
        return None
    trace = cluster._peek_trace(action)
    rows = map(trace.entry, range(len(trace)))
    notes = {row["note"]: row for row in rows if row["kind"] == "note"}
    for name, row in notes.items():
        if name.startswith("refuses_") or name in _REFUSALS:
            return f"node {row['node']} {row['text']}"
    wanted = _MEMBERSHIP_WORDS.get(action["command"])
    if wanted and "accepts_change" in notes and "answers_change_replaced" not in notes:
        member = label_of(action["fields"]["member"])
        members = cluster.node(notes["accepts_change"]["node"])["configurations"][-1]["members"]
        groups = {"a voter": members["voters"], "a learner": members["learners"]}
        if wanted == next((kind for kind in groups if member in groups[kind]), "not a member"):
            return f"node {member} is already {wanted}"
    return None
