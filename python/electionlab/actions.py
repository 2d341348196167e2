"""Actions on a cluster: faults, and changes to messages, timers and state.

Each function returns an `Action`, which only describes what to do. The `electionlab.Cluster` method
of the same name performs the action immediately. Scenarios and debugger sessions use the same names
and arguments. Durations are in milliseconds.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from keyword import iskeyword
from typing import Any, Literal

from electionlab import _core
from electionlab._core import PendingEvent
from electionlab._util.attributes import public_module
from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode, checked_label, label_of
from electionlab._util.validation import is_real, real_number
from electionlab.delays import DELAY_KINDS, Delay, DelayLike, exponential, printable
from electionlab.model.network import Link, Network, plain, with_default_order
from electionlab.protocols.catalog import given_options

__all__ = [
    "Action",
    "at",
    "at_random",
    "command",
    "crash",
    "cut",
    "delay",
    "deliver",
    "drop",
    "duplicate",
    "fire",
    "heal",
    "isolate",
    "partition",
    "pause",
    "reseed",
    "resign",
    "restart",
    "resume",
    "send",
    "set_clock",
    "set_disk",
    "set_link",
    "set_options",
    "set_state",
    "set_timer",
    "slow",
    "start",
    "start_election",
    "tick",
    "when",
]

#: The ways to name a node in an action: by its label, by a `Leader` or `Node`, by the name of a
#: service (such as "lease manager"), or by one of the words "leader", "follower", "random" and
#: "trigger". In an action that was scheduled with `when`, "trigger" means the node that met the
#: condition. "follower" prefers a voter, and neither "follower" nor "random" picks a live node
#: outside the current membership.
NodeLike = Label | NamesNode
#: One node, or a collection of nodes.
NodesLike = NodeLike | Iterable[NodeLike]
#: The ways to name a message in flight: by its entry in ``Cluster.pending``, by its message number,
#: or by its kind (such as "RequestVoteReply").
MessageLike = int | str | PendingEvent


class Action(dict[str, Any]):
    """A description of a fault or other change to a cluster, such as ``el.actions.crash(1)``.

    Pass the action to ``Cluster.act`` to perform it.
    """

    def __repr__(self) -> str:
        """Returns the Python call that creates this action."""
        return _format_action(self)


def _format_delay(value: Any) -> str:
    if isinstance(value, Mapping) and value.get("kind") in DELAY_KINDS:
        return repr(Delay(value))
    return repr(tuple(value) if isinstance(value, list) else value)


def _format_nodes(nodes: Any) -> str:
    return repr(nodes[0] if isinstance(nodes, list) and len(nodes) == 1 else nodes)


def _format_ends(action: Mapping[str, Any]) -> list[str]:
    ends = [end for end in ("sender", "receiver") if end in action]
    shown = [_format_nodes(action[end]) for end in ends]
    if len(ends) == 1:
        shown = [f"{ends[0]}={shown[0]}"]
    if action.get("both_ways"):
        shown.append(f"both_ways={action['both_ways']!r}")
    return shown


def _format_fields(fields: Mapping[str, Any]) -> list[str]:
    plain_names = all(name.isidentifier() and not iskeyword(name) for name in fields)
    return [f"{k}={v!r}" for k, v in fields.items()] if plain_names else [f"**{dict(fields)!r}"]


def _format_action(action: Mapping[str, Any]) -> str:
    kind = action.get("action")
    given = {k: v for k, v in action.items() if k != "action"}
    if kind in ("cut", "heal"):
        parts = _format_ends(action)
    elif kind == "set_link":
        fields = ", ".join(f"{k}={_format_delay(v)}" for k, v in given["link"].items())
        parts = [f"Link({fields})", *_format_ends(action)]
    elif kind == "isolate":
        parts = [_format_nodes(given["node"])]
    elif kind == "partition" and len(given["groups"]) == 1:
        kind, parts = "isolate", [_format_nodes(given["groups"][0])]
    elif kind == "partition":
        parts = [repr(group) for group in given["groups"]]
    elif kind in _core.actions_with("has_message") and isinstance(given["message"], str):
        by = [repr(given["by_ms"])] if kind == "delay" else []
        parts = [repr(given["message"]), *by, *_format_ends(action)]
    elif kind == "send":
        parts = [repr(given["message"]), *_format_ends(action), *_format_fields(given["fields"])]
    elif kind == "set_state":
        parts = [repr(given["node"]), *_format_fields(given["fields"])]
    elif kind == "set_options":
        parts = [repr(given["node"]), *_format_fields(printable(given["options"]))]
    elif kind == "command":
        arguments = _format_fields(given.get("fields", {}))
        parts = [repr(given["node"]), repr(given["command"]), *arguments]
    elif kind == "at":
        parts = [repr(given["at_ms"]), _format_action(given["do"])]
    elif kind == "when":
        condition = [f"{k}={v!r}" for k, v in given["condition"].items()]
        parts = [_format_action(given["do"]), *condition]
    elif kind == "at_random":
        plan = {"every_ms" if k == "interval_ms" else k: v for k, v in given["plan"].items()}
        inner = _format_action(plan.pop("do"))
        parts = [inner, *(f"{k}={_format_delay(v)}" for k, v in plan.items())]
    else:
        parts = [f"{k}={_format_delay(v)}" for k, v in given.items()]
    return f"{kind}({', '.join(parts)})"


def _nested_action(action: Any, first: str = "") -> Any:
    if isinstance(action, _core.Event):
        raise ValueError(
            f"action={action!r}: has happened already, because the cluster's methods act at once; "
            "to schedule an action, make it with el.actions, as in el.actions.crash(1)"
        )
    if not isinstance(action, Mapping) or "action" not in action:
        raise ValueError(f"action={action!r}: must be {first}an action such as el.actions.crash(1)")
    return action


def _make_action(kind: str, **entries: Any) -> Action:
    if kind != "isolate" and isinstance(node := entries.get("node"), (list, tuple, set, range)):
        raise ValueError(f"node={node!r}: must be one node; call {kind} once for each")
    return Action({"action": kind, **{k: plain(v) for k, v in entries.items() if v is not None}})


def _lose_disk_entry(lose_disk: bool) -> Any:
    """Converts the argument ``lose_disk`` to the value that an action stores.

    False is the default, so it becomes None and the action omits it. Any other value is returned
    unchanged, so that the engine can reject a value that is not a boolean.
    """
    kept = type(lose_disk).__name__ in ("bool", "bool_") and not lose_disk
    return None if kept else lose_disk


def nodes_of(name: str, nodes: NodesLike) -> list[Label]:
    """Converts one node or a collection of nodes to a list.

    Node numbers come first, in ascending order. Names such as "leader" follow.
    """
    one = isinstance(nodes, (str, bytes)) or not isinstance(nodes, Iterable)
    listed: list[Any] = [nodes] if one else list(nodes)  # type: ignore[arg-type]
    given = [checked_label(name, node) for node in listed]
    names = [node for node in given if isinstance(node, str)]
    numbers = [node for node in given if not isinstance(node, str)]
    return [*sorted(numbers), *(sorted(names) if isinstance(nodes, (set, frozenset)) else names)]


def _link_ends(
    kind: str, sender: NodesLike | None, receiver: NodesLike | None
) -> dict[str, list[Label]]:
    if sender is None and receiver is None:
        return {}
    if sender is None or receiver is None:
        raise ValueError(f"sender={sender!r}, receiver={receiver!r}: give both or neither")
    ends = {"sender": nodes_of("sender", sender), "receiver": nodes_of("receiver", receiver)}
    if not any(a != b for a in ends["sender"] for b in ends["receiver"]):
        raise ValueError(
            f"sender={sender!r}, receiver={receiver!r}: {kind} needs two different nodes"
        )
    return ends


@explained
def crash(
    node: NodeLike = "leader", *, restart_after_ms: float | None = None, lose_disk: bool = False
) -> Action:
    """Crashes a node. It loses its memory, unfinished writes and unsent messages.

    Args:
        node: The node to crash.
        restart_after_ms: Restart the node after this time. By default it stays down.
        lose_disk: Restart it with an empty disk.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Bully(3), seed=1, initial_leader=3)
        >>> _ = cluster.crash("leader")
        >>> cluster.run_until_new_leader().node
        2
    """
    return _make_action(
        "crash", node=node, restart_after_ms=restart_after_ms, lose_disk=_lose_disk_entry(lose_disk)
    )


@explained
def restart(node: NodeLike, *, lose_disk: bool = False) -> Action:
    """Restarts a crashed node. It keeps its disk unless ``lose_disk`` is true."""
    return _make_action("restart", node=node, lose_disk=_lose_disk_entry(lose_disk))


@explained
def pause(node: NodeLike, *, resume_after_ms: float | None = None) -> Action:
    """Freezes a node, as a garbage collection pause or SIGSTOP would.

    Its events are queued until `resume` is called or ``resume_after_ms`` has passed.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.ZkRecipe(3), seed=1, initial_leader=1)
        >>> _ = cluster.pause(1, resume_after_ms=1000)
        >>> cluster.run_until_new_leader().node  # the session of node 1 has expired
        2
    """
    return _make_action("pause", node=node, resume_after_ms=resume_after_ms)


@explained
def resume(node: NodeLike) -> Action:
    """Resumes a paused node, which then handles its queued events in order."""
    return _make_action("resume", node=node)


@explained
def start(node: NodeLike, *, after_ms: float = 0.0) -> Action:
    """Starts a node for the first time, after ``after_ms``. Overrides ``Machine.start_ms``."""
    return _make_action("start", node=node, after_ms=after_ms)


@explained
def partition(*groups: NodesLike) -> Action:
    """Cuts every link between nodes of different groups, both ways.

    A member or a service that is in no group keeps all its links, and the cluster warns about it;
    use `cut` for a partial partition. Earlier cuts stay until `heal`. If a group contains the word
    "leader", the current leader is removed from all other groups. Inside `at_random`, omit the
    groups to have them chosen at random. The groups may also be given as one list:
    ``[[1, 2], [3, 4, 5]]``.

    Raises:
        ValueError: There is only one group, or an empty one.
    """
    listed: Any = groups[0] if len(groups) == 1 and isinstance(groups[0], (list, tuple)) else ()
    if listed and all(isinstance(group, (list, tuple, set, frozenset, range)) for group in listed):
        groups = tuple(listed)
    sides = [nodes_of("groups", group) for group in groups]
    if len(sides) == 1 or not all(sides):
        raise ValueError(
            f"groups={sides!r}: must be two or more groups with nodes in each; isolate cuts one "
            "group off from all others"
        )
    return _make_action("partition", groups=sides)


@explained
def isolate(node: NodesLike) -> Action:
    """Cuts all links between the given nodes and the other members and services.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Lease(3), seed=1, initial_leader=1)
        >>> _ = cluster.isolate(1), cluster.run_for(1000)
        >>> 1 in cluster.acting_leaders  # it could not renew its lease
        False
    """
    alone = nodes_of("node", node)
    if not alone:
        raise ValueError(f"node={node!r}: must be a node or a group with nodes in it")
    return _make_action("isolate", node=alone)


@explained
def cut(
    sender: NodesLike | None = None,
    receiver: NodesLike | None = None,
    *,
    both_ways: bool = False,
) -> Action:
    """Cuts the links from the senders to the receivers. Messages in flight on them are lost.

    Args:
        sender: One or more nodes. Inside `at_random`, omit both ends to cut a random link.
        receiver: One or more nodes.
        both_ways: Also cut the opposite direction.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Bully(3), seed=1, initial_leader=3)
        >>> _ = cluster.cut(3, [1, 2]), cluster.run_for(1000)
        >>> cluster.acting_leaders  # nobody hears node 3
        [2, 3]
    """
    ends = _link_ends("cut", sender, receiver)
    return Action({"action": "cut", **ends, "both_ways": both_ways})


@explained
def heal(
    sender: NodesLike | None = None,
    receiver: NodesLike | None = None,
    *,
    both_ways: bool = False,
) -> Action:
    """Restores the cut links from the senders to the receivers, or all links by default.

    Args:
        sender: One or more nodes. Omit both ends to restore every link.
        receiver: One or more nodes.
        both_ways: Also restore the opposite direction.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
        >>> _ = cluster.isolate(1), cluster.run_for(1000)
        >>> cluster.acting_leaders
        [1, 2]
        >>> _ = cluster.heal(), cluster.run_for(1000)
        >>> cluster.acting_leaders
        [2]
    """
    ends = _link_ends("heal", sender, receiver)
    return (
        Action({"action": "heal", **ends, "both_ways": both_ways}) if ends else _make_action("heal")
    )


@explained
def set_link(
    link: Link,
    sender: NodesLike | None = None,
    receiver: NodesLike | None = None,
    *,
    both_ways: bool = False,
) -> Action:
    """Changes the delay, loss or duplication of the links from the senders to the receivers.

    Args:
        link: The new settings. A field that is None stays as it is.
        sender: One or more nodes. Omit both ends to change every link.
        receiver: One or more nodes.
        both_ways: Also change the opposite direction.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Bully(3), seed=1, initial_leader=3)
        >>> _ = cluster.set_link(el.Link(loss_probability=1), 3, [1, 2])
        >>> cluster.run_for(1000)
        >>> cluster.acting_leaders
        [2, 3]
    """
    if not isinstance(link, Link):
        raise ValueError(f"link={link!r}: must be an electionlab.Link")
    settings = link.to_config() if isinstance(link, Network) else with_default_order(plain(link))
    if settings.pop("links", None):
        raise ValueError(f"link={link!r}: must have no table and no links; set each link in turn")
    ends = _link_ends("set_link", sender, receiver)
    return Action({"action": "set_link", "link": settings, **ends, "both_ways": both_ways})


@explained
def set_clock(
    node: NodeLike, *, offset_ms: float | None = None, drift_ppm: float | None = None
) -> Action:
    """Makes a node's wall clock jump, or changes the rate of its wall and monotonic clocks.

    Args:
        node: The node whose clocks change.
        offset_ms: Set the wall clock this far ahead of true time. By default it does not jump. The
            monotonic clock, which timers and leases use, never jumps.
        drift_ppm: Make both clocks run fast by this many parts per million. By default they keep
            their rate.
    """
    return _make_action("set_clock", node=node, offset_ms=offset_ms, drift_ppm=drift_ppm)


@explained
def slow(node: NodeLike, processing_ms: DelayLike) -> Action:
    """Makes a node take ``processing_ms`` to handle each message. Pass 0 to make it fast again."""
    return _make_action("slow", node=node, processing_ms=processing_ms)


@explained
def set_disk(node: NodeLike, write_delay_ms: DelayLike) -> Action:
    """Makes each of a node's durable writes take ``write_delay_ms`` from now on."""
    return _make_action("set_disk", node=node, write_delay_ms=write_delay_ms)


def _message_selector(
    message: MessageLike, sender: NodeLike | None, receiver: NodeLike | None, copy: int | None
) -> dict[str, Any]:
    """Returns the fields that tell an action which message in flight it applies to."""
    if isinstance(message, str):
        ends = {"sender": sender, "receiver": receiver}
        return {"message": message} | {
            name: nodes_of(name, nodes) for name, nodes in ends.items() if nodes is not None
        }
    if sender is not None or receiver is not None:
        raise ValueError(
            f"sender={sender!r}, receiver={receiver!r}: allowed only with a message kind, as in "
            "deliver('RequestVote', 1, 2)"
        )
    if not isinstance(message, PendingEvent):
        return {"message": message, "copy": copy}
    if message.kind == "waiting":
        raise ValueError(
            f"message={message!r}: is not in flight; it is queued and must wait its turn"
        )
    if message.kind != "message":
        raise ValueError(f"message={message!r}: must be a message in flight; see pending")
    return {"message": message.message, "copy": message.copy}


@explained
def deliver(
    message: MessageLike,
    sender: NodeLike | None = None,
    receiver: NodeLike | None = None,
    *,
    copy: int | None = None,
) -> Action:
    """Delivers an in-flight message now.

    If ``message`` is a timer from ``Cluster.pending``, that timer fires instead.

    Args:
        message: An entry of ``Cluster.pending``, a message number (which duplicates share) or a
            message kind. If several messages match, the one that was sent first is delivered.
        sender: If ``message`` is a kind, match only messages from this node.
        receiver: If ``message`` is a kind, match only messages to this node.
        copy: If ``message`` is a number, selects one of its duplicates; see ``PendingEvent.copy``.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Raft(3), seed=1)
        >>> _ = cluster.start_election(1)
        >>> _ = cluster.deliver("RequestVote", sender=1, receiver=2)
        >>> cluster.node(2).voted_for, cluster.node(3).voted_for
        (1, None)
    """
    if isinstance(message, PendingEvent) and message.kind == "timer":
        return fire(message)
    return _make_action("deliver", **_message_selector(message, sender, receiver, copy))


@explained
def drop(
    message: MessageLike,
    sender: NodeLike | None = None,
    receiver: NodeLike | None = None,
    *,
    copy: int | None = None,
) -> Action:
    """Drops a message in flight. Takes the same arguments as `deliver`.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Raft(3), seed=1)
        >>> _ = cluster.start_election(1)
        >>> _ = cluster.drop("RequestVote", sender=1, receiver=3)
        >>> [event.receiver for event in cluster.pending if event.kind == "message"]
        [2]
    """
    return _make_action("drop", **_message_selector(message, sender, receiver, copy))


@explained
def duplicate(
    message: MessageLike,
    sender: NodeLike | None = None,
    receiver: NodeLike | None = None,
    *,
    copy: int | None = None,
) -> Action:
    """Duplicates a message in flight. Takes the same arguments as `deliver`."""
    return _make_action("duplicate", **_message_selector(message, sender, receiver, copy))


@explained
def delay(
    message: MessageLike,
    by_ms: float,
    sender: NodeLike | None = None,
    receiver: NodeLike | None = None,
    *,
    copy: int | None = None,
) -> Action:
    """Delays a message in flight by ``by_ms``. See `deliver` for the other arguments."""
    return _make_action("delay", **_message_selector(message, sender, receiver, copy), by_ms=by_ms)


@explained
def send(message: str, /, sender: NodesLike, receiver: NodesLike, **fields: Any) -> Action:
    """Injects a message into the network: ``send("RequestVote", 2, 1, term=7)``.

    The message behaves like any other message from the sender, so it takes time to arrive and is
    lost on a cut link.

    Args:
        message: The kind of message.
        sender: One or more nodes. Each sends its own message.
        receiver: One or more nodes.
        fields: The message's fields. Omitted fields are 0, False or empty.
    """
    ends = {"sender": nodes_of("sender", sender), "receiver": nodes_of("receiver", receiver)}
    return Action({"action": "send", "message": message, **ends, "fields": plain(fields)})


@explained
def tick(node: NodeLike, for_ms: float) -> Action:
    """Advances the clocks of a single node, and fires its timers in order as they come due.

    Time stands still for the other nodes and for messages in flight. A repeating timer, such as a
    leader's heartbeat timer, can fire several times.

    Args:
        node: The node whose time advances.
        for_ms: How much time passes. The action ends early if timers have fired 100,000 times.
    """
    return _make_action("tick", node=node, for_ms=for_ms)


@explained
def set_timer(
    node: NodeLike, timer: str, after_ms: float, *, about: NodeLike | None = None
) -> Action:
    """Sets a node's timer, whether or not it is already running.

    Args:
        node: The node that owns the timer.
        timer: The timer's name.
        after_ms: The time until it expires, on the node's own clock.
        about: The peer, if the node has one such timer per peer.
    """
    return _make_action("set_timer", node=node, timer=timer, after_ms=after_ms, about=about)


@explained
def set_state(node: NodeLike, /, **fields: Any) -> Action:
    """Overwrites fields of a node's state: ``set_state(2, current_term=5, voted_for=1)``.

    The change runs no protocol code and affects no timer. Changed disk fields become durable
    immediately.

    Args:
        node: The node to change. It must be up.
        fields: The new values, named as in the ``disk`` and ``memory`` of ``Cluster.node``.
    """
    return Action({"action": "set_state", "node": label_of(node), "fields": plain(fields)})


@explained
def reseed(seed: int) -> Action:
    """Gives the rest of the run other random numbers. ``Cluster.fork(seed=...)`` uses this action.

    Running timers and the next random fault get new times, drawn under the condition that they have
    not happened yet. So the run is as likely as it was before. Messages in flight, disk writes and
    starts keep their times. Nodes keep their clocks and any timeout that they use more than once,
    and a node with a ``timeout_seed`` keeps all its timeouts.

    Args:
        seed: A whole number, 0 or greater. The same seed at the same point of the same run gives
            the same future.
    """
    return Action({"action": "reseed", "seed": plain(seed)})


@explained
def set_options(node: NodeLike, /, **options: Any) -> Action:
    """Changes some of the protocol's options at one node: ``set_options(2, pre_vote=True)``.

    The node uses the new values from its next event on, and keeps them across crashes. Running
    timers keep their deadlines. Durations and a few boolean options can be changed at any moment.
    Most other options can be changed only while the node is down. Options that describe the whole
    cluster cannot change.

    Args:
        node: The node to change.
        options: The new values, named as in the protocol's constructor.
    """
    return Action(
        {"action": "set_options", "node": label_of(node), "options": plain(given_options(options))}
    )


@explained
def start_election(node: NodeLike) -> Action:
    """Makes a node act now as if its leader had timed out: ``start_election(2)``.

    The timer ``protocol.facts["detection_timer"]`` expires. If the node then only waits again, as
    with the presets of etcd and hashicorp/raft, its own time passes as in `tick` until it acts. The
    other nodes keep their rules, so they may refuse the candidate.

    Args:
        node: The member that notices. It must be running, and must not lead.

    Raises:
        ValueError: From the cluster, if the node cannot start an election now, or if the protocol
            has no such timer. A lease or a lock has none, because its service decides.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Raft(3), seed=1)
        >>> _ = cluster.start_election(2)
        >>> cluster.node(2).role, cluster.node(2).term
        ('candidate', 1)
    """
    return _make_action("start_election", node=node)


@explained
def resign(node: NodeLike = "leader") -> Action:
    """Makes a leader leave in good order. Its process keeps running.

    The node gets the command ``protocol.facts["resign_command"]``, which the trace shows.
    A Raft leader hands over to a live voter that it reaches. The holder of a lease or a lock
    releases it, but `KubernetesLease` does so only with ``release_on_cancel=True``.

    Args:
        node: The leader.

    Raises:
        ValueError: From the cluster, if the node does not lead or has no successor to name, or if
            the protocol has no such command, like Bully.
    """
    return _make_action("resign", node=node)


@explained
def fire(
    node: NodeLike | PendingEvent, timer: str = "", *, about: NodeLike | None = None
) -> Action:
    """Makes a running timer expire now: ``fire(3, "election")``.

    Args:
        node: The node that owns the timer. You can also pass the timer's entry in
            ``Cluster.pending`` as the only argument.
        timer: The timer's name.
        about: The peer, if the node has one such timer per peer.
    """
    if isinstance(node, PendingEvent):
        if node.kind != "timer" or timer:
            raise ValueError(f"node={node!r}: must be a node and a timer's name, or a timer")
        return _make_action("fire", node=node.node, timer=node.timer, about=node.about)
    if not timer:
        raise ValueError(
            f"timer={timer!r}: must be a timer's name; start_election({node!r}) chooses the timer "
            "by which a node notices a lost leader"
        )
    return _make_action("fire", node=node, timer=timer, about=about)


def _check_field(name: str, value: Any) -> None:
    if isinstance(value, float):
        real_number(name, value)
    if isinstance(value, Mapping):
        if not all(isinstance(key, str) for key in value):
            raise ValueError(f"{name}={value!r}: must have strings as keys")
        value = value.values()
    if isinstance(value, Iterable) and not isinstance(value, (str, bytes)):
        for item in value:
            _check_field(name, item)


@explained
def command(node: NodeLike, name: str, /, **fields: Any) -> Action:
    """Sends a client's or user's command to a node, as in ``command(2, "Write", value=7)``.

    A node that is down or paused misses the command. A node that is writing to its disk handles the
    command after the write.

    Args:
        node: The node that receives the command.
        name: One of the protocol's commands.
        fields: All of the command's fields. Traces store them as JSON, so a tuple or a set arrives
            as a list.

    Raises:
        ValueError: The command is unknown, or a field is missing, unknown or out of range.
    """
    for field, value in fields.items():
        _check_field(f"{name}.{field}", value)
    return Action(
        {"action": "command", "node": label_of(node), "command": name, "fields": plain(fields)}
    )


@explained
def at(at_ms: float, action: Action) -> Action:
    """Schedules an action for a time, in milliseconds since the start of the run.

    It follows the other events of that instant, as if you ran up to that time and then acted. An
    action for the present instant comes before them.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Bully(3), seed=1, initial_leader=3)
        >>> _ = cluster.at(500, el.actions.crash("leader"))
        >>> cluster.run_for(1000)
        >>> cluster.leader
        2
    """
    return _make_action("at", at_ms=at_ms, do=_nested_action(action, "a time and then "))


@explained
def when(
    action: Action,
    *,
    node: NodeLike | None = None,
    role: str | None = None,
    epoch: int | None = None,
    message: str | None = None,
    occurrence: int = 1,
    every: bool = False,
) -> Action:
    """Schedules an action to happen as soon as a condition is met, such as a change of role.

    Args:
        action: What to do. Its node may be ``"trigger"``, the node that met the condition.
        node: The node to watch; by default, any node. "leader" means the leader at that time.
        role: Wait until the node takes this role, such as ``"candidate"``.
        epoch: Wait until the node's epoch (its term, in Raft) is at least this.
        message: Wait until the node sends this kind of message, such as ``"RequestVoteReply"``.
        occurrence: Wait until the condition has been met this many times.
        every: Act every time instead of once; with ``occurrence=3``, every third time. Resuming
            from a pause then does not count as taking a role. If the action keeps meeting its own
            condition without any time passing, the run raises a ValueError.
    """
    if occurrence is None:
        raise ValueError(
            "occurrence=None: must be a whole number of at least 1; to act every time, pass "
            "every=True"
        )
    condition = {
        k: v
        for k, v in {
            "node": node,
            "role": role,
            "epoch": epoch,
            "message": message,
            "occurrence": occurrence,
            "every": None if every is False else every,
        }.items()
        if v is not None
    }
    return _make_action("when", condition=condition, do=_nested_action(action))


@explained
def at_random(
    action: Action,
    *,
    every_ms: DelayLike,
    repair_after_ms: DelayLike | bool = True,
    from_ms: float | None = None,
    until_ms: float | None = None,
    keep_up: int | Literal["quorum"] | None = None,
    seed: int | None = None,
) -> Action:
    """Repeats an action at random times. The same seed gives the same times.

    ``every_ms`` and ``repair_after_ms`` each take a number, a pair (a uniform range) or a `Delay`.

    Args:
        action: What to do. Each repetition chooses new nodes if the action's node is ``"random"``.
            The same holds for a partition without groups and for a cut without nodes.
        every_ms: The time between repetitions. A number is the mean of an exponential distribution.
        repair_after_ms: Undo the action (restart, resume, heal) after this time. If False, it is
            never undone. A number is a constant. The default is exponential with a mean of 1 s.
        from_ms: The earliest time for the action.
        until_ms: The latest time for the action.
        keep_up: Skip a crash or pause when only this many members are up. With ``"quorum"``, skip
            it if the remaining live nodes would not be a quorum. If the protocol has no quorums, a
            majority of the members stays up.
        seed: A seed for this action's random choices. It affects no other random choice in the run.

    Example:
        >>> import electionlab as el
        >>> cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
        >>> _ = cluster.at_random(el.actions.crash("leader"), every_ms=2000, repair_after_ms=500)
        >>> cluster.run_for(10_000)
        >>> len(cluster.failovers)
        5
    """
    for name, value in (("every_ms", every_ms), ("repair_after_ms", repair_after_ms)):
        given = (
            is_real(value)
            or isinstance(value, (bool, Delay))
            or (isinstance(value, (tuple, list)) and len(value) == 2)
        )
        if not given or (name == "every_ms" and isinstance(value, bool)):
            raise ValueError(f"{name}={value!r}: must be a number above 0, a pair or a Delay")
        if name == "every_ms" and is_real(value):
            real_number(name, value, above=0)
        if not isinstance(value, bool):
            _core.check_distribution(plain(value), name)

    every: Any = every_ms
    length = (repair_after_ms,) * 2 if is_real(repair_after_ms) else repair_after_ms
    plan = {
        "do": _nested_action(action),
        "interval_ms": exponential(every) if is_real(every) else every,
        "repair_after_ms": None if length is True else length,
        "from_ms": from_ms,
        "until_ms": until_ms,
        "keep_up": keep_up,
        "seed": seed,
    }
    return _make_action("at_random", plan={k: v for k, v in plan.items() if v is not None})


public_module(__name__)
