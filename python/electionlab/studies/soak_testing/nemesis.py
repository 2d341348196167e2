"""Generates the random fault schedules of a soak test. Jepsen calls this component a nemesis."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from electionlab import actions
from electionlab._util.labels import Label
from electionlab.actions import Action
from electionlab.model.network import Link
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol
from electionlab.studies.comparison.faults import sides

_HEALTHY_DELAY_MS = (5.0, 10.0)
#: The settings of a healthy link, which apply before and after the faults.
HEALTHY_LINK = Link(
    one_way_delay_ms=_HEALTHY_DELAY_MS,
    loss_probability=0.0,
    duplicate_probability=0.0,
    reorder_probability=0.0,
)
_HEALTHY_SETTINGS = actions.set_link(HEALTHY_LINK)["link"]
#: The longest time in ms that a delayed message can still be in flight after the faults end.
LATE_MS = 1000.0


class _Draw:
    """Draws the random times and nodes of one fault schedule."""

    def __init__(
        self, protocol: Protocol | UserProtocol, actors: Sequence[Label], seed: int
    ) -> None:
        # Do not reword "storm". The word is part of the random generator's seed, so it determines
        # every fault schedule.
        self.random = random.Random(f"storm {seed}")
        self.actors = list(actors)
        about = protocol.about if isinstance(protocol, Protocol) else {}
        # Leave out the command DeleteLease. Deleting a Kubernetes lease resets its count of leader
        # changes to 0, and the protocol's guarantees assume that this count only grows. See
        # docs/protocols/kubernetes_lease.md.
        self.commands = [c for c in about.get("commands", ()) if c["name"] != "DeleteLease"]
        #: The function that draws the commands of a protocol written in Python, if it has one.
        self.own_command = None
        if isinstance(protocol, UserProtocol):
            is_own = type(protocol).random_command is not UserProtocol.random_command
            self.own_command = protocol.random_command if is_own else None
        timers = about.get("timers", getattr(protocol, "timers", ()))
        # The fault "early timer" fires a node's timer before it is due. Some timers are exempt,
        # because firing them early is not a realistic fault. For example, Raft's timer "written"
        # marks the end of a disk write, so firing it early would report unwritten data as durable.
        exempt = {"written", *about.get("peer_timers", getattr(protocol, "peer_timers", ()))}
        self.timers = [name for name in timers if name not in exempt]
        #: The longest gap between two faults of this schedule [ms].
        self.pace_ms = self.random.choice((60, 200, 600, 2000))

    def span(self, least_ms: float, max_ms: float) -> float:
        """Draws a duration from a log-uniform distribution."""
        return float(round(least_ms * (max_ms / least_ms) ** self.random.random(), 3))

    def lasting(self) -> float:
        """Draws the duration of a fault. Most durations are short, so that few faults overlap."""
        return self.span(0.1, 3000 if self.random.random() < 0.1 else 2 * self.pace_ms)

    def node(self) -> Label:
        return self.random.choice(self.actors)

    def someone(self) -> Label:
        """Draws the target of a fault, which is a node's label or the word "leader"."""
        return "leader" if self.random.random() < 0.3 else self.node()

    def some(self) -> list[Label]:
        return self.random.sample(self.actors, self.random.randint(1, len(self.actors)))

    def value(self, field: dict[str, Any]) -> Any:
        """Draws a field of a command: some nodes, one node, or a small number."""
        if field["type"] == "nodes":
            return self.some()
        return self.node() if field.get("is_node") else self.actors.index(self.node()) + 1

    def two(self) -> tuple[Label, Label]:
        one, other = self.random.sample(self.actors, 2)
        return one, other


#: A fault and its repair. The repair is None if the fault needs none.
FaultAndRepair = tuple[Action, Action | None]


def _crash(draw: _Draw, **options: Any) -> FaultAndRepair:
    return actions.crash(draw.someone(), restart_after_ms=draw.lasting(), **options), None


def _pause(draw: _Draw) -> FaultAndRepair:
    return actions.pause(draw.someone(), resume_after_ms=draw.lasting()), None


def _partition(draw: _Draw) -> FaultAndRepair:
    ranks = sides(draw.random, len(draw.actors))
    left, right = ([draw.actors[rank - 1] for rank in side] for side in ranks)
    return actions.partition(left, right), actions.heal(left, right, both_ways=True)


def _cut(draw: _Draw) -> FaultAndRepair:
    one, other = draw.two()
    both = draw.random.random() < 0.3
    return actions.cut(one, other, both_ways=both), actions.heal(one, other, both_ways=both)


def _isolate(draw: _Draw) -> FaultAndRepair:
    alone = draw.node()
    ends = [[alone], [node for node in draw.actors if node != alone]]
    # A one-way cut blocks the messages from `ends[0]` to `ends[1]`. Shuffle `ends`, so that such a
    # cut is equally likely to block the chosen node's outgoing or incoming messages.
    draw.random.shuffle(ends)
    both = draw.random.random() < 0.5
    return actions.cut(*ends, both_ways=both), actions.heal(*ends, both_ways=both)


def _change_link(draw: _Draw, **settings: Any) -> FaultAndRepair:
    ends: tuple[Any, ...] = () if draw.random.random() < 0.3 else draw.two()
    both = draw.random.random() < 0.5
    made = [
        actions.set_link(link, *ends, both_ways=both) for link in (Link(**settings), HEALTHY_LINK)
    ]
    return made[0], made[1]


def _lose_messages(draw: _Draw) -> FaultAndRepair:
    return _change_link(draw, loss_probability=draw.random.choice([0.05, 0.3, 0.7]))


def _delay_messages(draw: _Draw) -> FaultAndRepair:
    return _change_link(draw, one_way_delay_ms=(5.0, draw.span(20, 0.6 * LATE_MS)))


def _duplicate_messages(draw: _Draw) -> FaultAndRepair:
    late = (0.0, draw.span(20, 0.4 * LATE_MS))
    return _change_link(
        draw, duplicate_probability=0.5, reorder_probability=0.3, reorder_delay_ms=late
    )


def _slow_node(draw: _Draw) -> FaultAndRepair:
    node = draw.node()
    return actions.slow(node, draw.span(0.1, 100)), actions.slow(node, 0)


def _slow_disk(draw: _Draw) -> FaultAndRepair:
    node = draw.node()
    return actions.set_disk(node, draw.span(0.1, 100)), actions.set_disk(node, 0)


def _step_clock(draw: _Draw) -> FaultAndRepair:
    step = draw.random.choice([-1, 1]) * draw.span(10, 100_000)
    return actions.set_clock(draw.node(), offset_ms=step), None


def _drift_clock(draw: _Draw) -> FaultAndRepair:
    node, rate = draw.node(), draw.random.choice([-1, 1]) * draw.span(100, 300_000)
    return actions.set_clock(node, drift_ppm=rate), actions.set_clock(node, drift_ppm=0)


def _early_timer(draw: _Draw) -> FaultAndRepair:
    return actions.fire(draw.node(), draw.random.choice(draw.timers)), None


def _command(draw: _Draw, node: str | None = None) -> FaultAndRepair:
    if draw.own_command is not None:
        drawn: Any = draw.own_command(draw.random)
        if not (isinstance(drawn, tuple) and len(drawn) == 2 and isinstance(drawn[1], dict)):
            raise ValueError(
                f"random_command's result={drawn!r}: must be a command's name and a dict of its "
                "fields"
            )
        return actions.command(node or draw.someone(), drawn[0], **drawn[1]), None
    command = draw.random.choice(draw.commands)
    fields = {field["name"]: draw.value(field) for field in command["fields"]}
    return actions.command(node or draw.someone(), command["name"], **fields), None


def _client_commands(draw: _Draw, end_ms: float) -> Iterator[tuple[float, Action]]:
    """Yields (time, action) pairs that send client commands to the leader.

    The commands keep the replicated log changing while the faults happen.
    """
    now = 0.0
    while (now := now + draw.span(1, 400)) < end_ms:
        if draw.own_command is None and draw.random.random() < 0.5:
            yield now, actions.command("leader", "Propose", value=round(now))
        else:
            yield now, _command(draw, "leader")[0]


#: Every kind of fault, by name.
KINDS: dict[str, Callable[[_Draw], FaultAndRepair]] = {
    "crash": _crash,
    "lost disk": lambda draw: _crash(draw, lose_disk=True),
    "pause": _pause,
    "partition": _partition,
    "one-way cut": _cut,
    "isolation": _isolate,
    "loss": _lose_messages,
    "late messages": _delay_messages,
    "copies": _duplicate_messages,
    "slow node": _slow_node,
    "slow disk": _slow_disk,
    "clock step": _step_clock,
    "clock drift": _drift_clock,
    "early timer": _early_timer,
    "command": _command,
}


#: The protocols that store nothing on disk. A crashed node of such a protocol must recover its
#: state from a majority of the nodes. A fault schedule for these protocols therefore crashes only
#: one node at a time, and leaves out the faults that could block the recovery.
DISKLESS = ("viewstamped",)
_HARMLESS_FAULTS = ("clock step", "command", "early timer")
_RECOVERY_MS = 500.0
#: Faults that need at least two nodes.
_FAULTS_BETWEEN_NODES = ("partition", "one-way cut", "isolation", "loss", "late messages", "copies")


def fault_schedule(
    protocol: Protocol | UserProtocol,
    actors: Sequence[Label],
    kinds: Sequence[str],
    end_ms: float,
    seed: int,
) -> list[Action]:
    """Returns randomly scheduled faults and their repairs, sorted from latest to earliest.

    Each schedule uses a random subset of ``kinds``, because one kind of fault can hide the effect
    of another. The faults are a few milliseconds apart in some schedules and up to two seconds
    apart in others.

    Args:
        protocol: The protocol under test.
        actors: The labels of the members and services.
        kinds: Names from `KINDS`.
        end_ms: All faults happen before this time.
        seed: The seed of the schedule.
    """
    draw = _Draw(protocol, actors, seed)
    absent = {*(_FAULTS_BETWEEN_NODES if len(actors) == 1 else ())}
    absent |= {"early timer"} if not draw.timers else set()
    absent |= {"command"} if not draw.commands and draw.own_command is None else set()
    possible = [kind for kind in kinds if kind not in absent]
    if not possible:
        return []
    chosen = draw.random.sample(possible, draw.random.randint(1, len(possible)))
    diskless = isinstance(protocol, Protocol) and protocol.name in DISKLESS and "crash" in chosen
    if diskless:
        harmless = {*_HARMLESS_FAULTS, *(("crash",) if len(actors) > 2 else ())}
        chosen = [kind for kind in chosen if kind in harmless]
    found: list[tuple[float, Action]] = []
    now = 0.0
    while chosen and (now := now + draw.span(1, draw.pace_ms)) < end_ms:
        fault, undo = KINDS[draw.random.choice(chosen)](draw)
        found.append((now, fault))
        if undo is not None:
            found.append((now + draw.lasting(), undo))
        if diskless and fault["action"] == "crash":
            now += fault["restart_after_ms"] + _RECOVERY_MS
    # Add one more fault near the end, and leave it active. The run then also tests whether the
    # cluster recovers after `final_repairs` removes the fault.
    if chosen and not diskless:
        last, _ = KINDS[draw.random.choice(chosen)](draw)
        lasting = {name: last[name] for name in last if not name.endswith("_after_ms")}
        found.append((end_ms - draw.span(1, 3000), Action(lasting)))
    has_log = isinstance(protocol, Protocol) and protocol.name == "raft_log"
    if (has_log or draw.own_command is not None) and "command" in kinds:
        found += _client_commands(draw, end_ms)
    found.sort(key=lambda entry: entry[0], reverse=True)
    return [actions.at(round(at, 3), action) for at, action in found if at < end_ms]


def restores(action: Action) -> bool:
    """Whether an action sets a link, a node, a disk or a clock back to normal."""
    speeds = (action.get(name) for name in ("processing_ms", "write_delay_ms", "drift_ppm"))
    return 0 in speeds or action.get("link") == _HEALTHY_SETTINGS


def delays_messages(fault: Action) -> bool:
    """Whether a fault can delay messages so much that they arrive after the fault is repaired."""
    link = fault.get("link", {})
    slow = link.get("one_way_delay_ms", [*_HEALTHY_DELAY_MS]) != [*_HEALTHY_DELAY_MS]
    return fault["action"] in ("set_disk", "slow") or slow or link.get("reorder_probability", 0) > 0


def final_repairs(
    protocol: Protocol | UserProtocol,
    actors: Sequence[Label],
    faults: Sequence[Action],
    end_ms: float,
) -> list[Action]:
    """Returns the actions that repair everything at the end of a fault schedule."""
    done = {fault["do"]["action"] for fault in faults}
    found = [actions.heal()] if done & {"partition", "cut"} else []
    if "set_link" in done:
        found.append(actions.set_link(HEALTHY_LINK))
    about: Any = protocol.about if isinstance(protocol, Protocol) else {"commands": ()}
    # An earlier command may have told a node to stop campaigning. The commands Run and Campaign
    # make it take part in elections again.
    again = [c["name"] for c in about["commands"] if c["name"] in ("Run", "Campaign")]
    for node in actors:
        if "set_clock" in done:
            found.append(actions.set_clock(node, drift_ppm=0))
        if "slow" in done:
            found.append(actions.slow(node, 0))
        if "set_disk" in done:
            found.append(actions.set_disk(node, 0))
        if "pause" in done:
            found.append(actions.resume(node))
        if "crash" in done:
            found.append(actions.restart(node))
        if "command" in done:
            found += [actions.command(node, name) for name in again]
    return [actions.at(end_ms, action) for action in found]
