"""Describes, replays, draws and saves the runs that the model checker finds."""

from __future__ import annotations

import copy
import math
import os
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from electionlab._core import NEVER_MS, PendingEvent, step_in_words
from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode
from electionlab._util.text import counted, significant
from electionlab._util.validation import whole_number
from electionlab.actions import Action
from electionlab.cluster.cluster import Cluster, make_config
from electionlab.model.network import Machine, Network
from electionlab.model.node_state import CheckedNode, find_node
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from electionlab.debugger.widget import Debugger
    from electionlab.traces.trace import Trace

#: The simulated time between two steps of a replayed run, in ms. The value is arbitrary, because by
#: default the model checker only orders the steps and gives them no times.
STEP_MS = 10.0


class CheckedState(NamedTuple):
    """A state of the cluster, as the checker passes it to a predicate. Do not modify it.

    Attributes:
        nodes: One `CheckedNode` per member or service, in the sorted order of the labels, with the
            services last. Use `node` to find one by its label. With `Timing`, clock readings are
            relative to now, so 5.0 means in 5 ms on that clock. A reading older than
            `Timing.horizon_ms` appears as ``-horizon_ms``.
        messages: One dict per message in flight: sender, receiver, kind and fields.
        partition: The current partition, such as ``"1 2 | 3"``, or an empty string.
    """

    nodes: tuple[CheckedNode, ...]
    messages: tuple[dict[str, Any], ...]
    partition: str

    @property
    def leaders(self) -> list[Label]:
        """The nodes that act as leader."""
        return [node["node"] for node in self.nodes if node["role"] == "leader"]

    def node(self, node: Label | NamesNode) -> CheckedNode:
        """Returns the node with this label.

        Raises:
            ValueError: There is no such node.
        """
        return find_node(self.nodes, node)


def state_of(cluster: Cluster) -> CheckedState:
    """Converts a cluster to the `CheckedState` that the checker's predicates receive."""
    actors = cluster.labels
    kept = ("node", "role", "leader", "epoch", "disk", "durable", "memory", "log")
    # Read the nodes with `_node_fields` instead of `node`, because it returns plain data
    # even for a protocol written in Python.
    every = [cluster._node_fields(number) for number in actors]
    nodes = [
        CheckedNode({name: node[name] for name in kept}, timers=sorted(node["timers_due_ms"]))
        for node in every
    ]
    if cluster._own_epoch(0) is None:  # The protocol has ballots.
        for node in nodes:
            node["ballot"] = cluster._own_epoch(node["epoch"])
    messages = [
        {"sender": p.sender, "receiver": p.receiver, "kind": p.message_kind, "fields": p.fields}
        for p in cluster.pending
        if p.kind == "message"
    ]
    cuts = [f"{a} -/-> {b}" for a in actors for b in actors if a != b and cluster._is_cut(a, b)]
    return CheckedState(tuple(nodes), tuple(sorted(messages, key=repr)), ", ".join(cuts))


class _ClockError(ValueError):
    """Raised for a run that the checker found only because its model of clocks is not exact."""

    def __str__(self) -> str:
        return (
            "the run does not replay with real clocks, so it may be impossible: the protocol uses "
            "the value that its clock shows, which needs a limit on time (until_ms, or --until)"
        )


@explained
class ReplayedRun:
    """Base class of runs that are stored as a list of steps, such as deliveries and crashes.

    The steps are replayed in a cluster in which nothing happens on its own. A message arrives or a
    timer fires only when a step says so.
    """

    _network = "multiset"
    _tick_ms: float | None = None
    #: Whether a message may have other numbers in the replay than in the steps.
    _is_approximate = False

    def __init__(self, name: str, steps: list[dict[str, Any]]) -> None:
        self.name = name
        self.steps = steps

    def _new_cluster(self) -> Cluster:
        """Returns a new cluster in the state from which the steps are replayed."""
        raise NotImplementedError

    def _time_of(self, number: int) -> float:
        """Returns the simulated time of step ``number``, in ms."""
        raise NotImplementedError

    def __len__(self) -> int:
        return len(self.steps)

    def __bool__(self) -> bool:
        # A run without steps is still a counterexample, in which the first state is the violation.
        return True

    def __repr__(self) -> str:
        return f"<Run to {self.name} in {counted(len(self), 'step')}>"

    def __str__(self) -> str:
        lines = [f"{self.name}, {counted(len(self), 'step')}:"]
        try:
            descriptions, remark = self._step_descriptions(), []
        except _ClockError as error:
            descriptions, remark = [[in_words(step)] for step in self.steps], [str(error)]
        for number, reasons in enumerate(descriptions, 1):
            lines.append(f"{number:>4}  " + ("\n" + " " * 10).join(reasons))
        return "\n".join(lines + remark)

    def notes(self) -> list[list[str]]:
        """Returns the reasons that the nodes gave for their decisions, as one list per step."""
        return [reasons[1:] for reasons in self._step_descriptions()]

    def _step_descriptions(self) -> list[list[str]]:
        """Returns one list of strings per step.

        The first string describes the step. The others are the reasons that the node gave.
        """
        cluster, events = self._replay(len(self.steps))
        rows = cluster.trace.to_frame()
        notes = rows[rows["kind"] == "note"]
        descriptions: list[list[str]] = []
        begin, ticks = events[0], 0
        for step, end in zip(self.steps, events[1:], strict=True):
            if step["step"] == "tick" and self._tick_ms is not None:
                ticks += 1
                descriptions.append([f"time advances to {significant(ticks * self._tick_ms)} ms"])
                continue
            reasons = notes["text"][notes["step"].between(begin + 1, end)]
            descriptions.append([in_words(step), *reasons])
            begin = end
        return descriptions

    def _replay(self, last: int) -> tuple[Cluster, list[int]]:
        """Replays the first ``last`` steps, and returns the cluster and a list of event counts.

        Item i of the list is the number of events that the cluster had processed after i steps.
        """
        cluster = self._new_cluster()
        events = [cluster.event_count]
        for number, step in enumerate(self.steps[:last]):
            # Advance the clock to the time of this step. Do not advance it for a step that starts a
            # node, because all nodes start at time 0.
            if step["step"] != "start":
                cluster.run(until=self._time_of(number))
            if step["step"] != "tick":
                take(cluster, step, self._network, alike=self._is_approximate)
            events.append(cluster.event_count)
        return cluster, events

    def cluster(self, step: int | None = None) -> Cluster:
        """Returns a cluster in the state after ``step`` steps, or after all steps by default.

        You can inspect the cluster, undo events or continue the run. Nothing happens on its own, so
        you deliver messages and fire timers yourself. Without `Timing`, only the order of the steps
        is meaningful. The steps are placed 10 ms apart so that they can be drawn, but the nodes'
        clocks stand still, as they do in the checker.

        Raises:
            ValueError: ``step`` is out of range. Or the check had `Timing` and hit the bound
                "clock", and the nodes act differently with real clocks.
        """
        total = len(self.steps)
        last = total if step is None else whole_number("step", step, 0, total)
        return self._replay(last)[0]

    def debug(self, **options: Any) -> Debugger:
        """Opens the debugger at the start of this run; see `electionlab.Cluster.debug`.

        After the last step nothing happens on its own, so you choose each message and timer.
        """
        from electionlab import debugger

        cluster, events = self._replay(len(self.steps))
        cluster.seek(events[0])
        return debugger.show(cluster, by_hand=True, **{"view": "full", **options})

    @property
    def trace(self) -> Trace:
        """The run as a `Trace`, plus a little idle time so that plots show the final state."""
        cluster = self.cluster()
        cluster.run_for(STEP_MS if self._tick_ms is None else self._tick_ms)
        return cluster.trace

    def plot(self, *, ax: Axes | None = None, **options: Any) -> Axes:
        """Draws the run's space-time diagram. Takes the same options as `Trace.plot`.

        Raises:
            ValueError: An argument is invalid, or an earlier plot has other lanes on the y axis of
                ``ax``, or has them in another order.
        """
        return self.trace.plot(ax=ax, **options)

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes the run to a trace file. The command `electionlab run` can replay that file."""
        self.trace.save(path)


@explained
class Run(ReplayedRun):
    """A run that the model checker found. You can print it, draw it or replay it up to any step.

    Attributes:
        name: The invariant that its last step violates, or the condition that its last state meets.
        steps: One dict per step, with step ("deliver", "fire", "crash", ...), node and details.
        states: The initial state, followed by the state after each step.
        cut: The groups of the partition that exists from the start, or None.
        options: Per-node overrides of the protocol's options.
        stopped_clocks: Whether the nodes' clocks stand still in this run and in its replay.
    """

    def __init__(
        self,
        name: str,
        protocol: Protocol | UserProtocol,
        steps: list[dict[str, Any]],
        states: list[CheckedState],
        network: str,
        initial_leader: Label | None,
        tick_ms: float | None,
        clocks_show_ms: float = 0.0,
        rates: Mapping[Label, float] | None = None,
    ) -> None:
        super().__init__(name, steps)
        self.states = states
        self._clocks_show_ms, self._rates = clocks_show_ms, dict(rates or {})
        self.cut: list[list[Label]] | None = None
        self.options: dict[str, Any] = {}
        self.stopped_clocks = tick_ms is None
        self._fixed_draws = False
        self._misses_a_goal = False
        # Tells from the states before and after a step whether the run has done what it was found
        # for. It is None for a built-in invariant, which the simulator checks itself.
        self._is_reached: Callable[[CheckedState, CheckedState], bool] | None = None
        self._protocol = protocol
        self._network = network
        self._initial_leader = initial_leader
        self._tick_ms = tick_ms

    def __getstate__(self) -> dict[str, Any]:
        # Leave out the user's predicate, because it may be a lambda, which cannot be pickled.
        return self.__dict__ | {"_is_reached": None}

    def _new_cluster(self) -> Cluster:
        def machine(rate: float) -> Machine:
            return Machine(
                timer_lateness_ms=NEVER_MS,
                clock_offset_ms=self._clocks_show_ms,
                clock_drift_ppm=(rate - 1) * 1e6,
            )

        config = make_config(
            network=Network(one_way_delay_ms=NEVER_MS),
            machine=machine(1.0),
            machines={node: machine(rate) for node, rate in self._rates.items()},
            options=self.options,
            initial_leader=self._initial_leader,
            one_leader_at_a_time=self.name == "one_leader_at_a_time",
            seed=0,
        )
        config["stopped_clocks"] = self.stopped_clocks
        config["fixed_draws"] = self._fixed_draws
        config["draws"] = _recorded_draws(self.steps)
        cluster = Cluster.__new__(Cluster)
        cluster._start(self._protocol, config, True)
        if not any(step["step"] == "start" for step in self.steps):
            for _ in range(len(cluster.labels)):
                cluster.step()
        if self.cut is not None:
            take(cluster, {"step": "partition", "groups": self.cut, "one_way": False})
        return cluster

    def _time_of(self, number: int) -> float:
        if self._tick_ms is None:
            return STEP_MS * (number + 1)
        passed = [step["step"] for step in self.steps[: number + 1]].count("tick")
        return self._tick_ms * passed

    def _replay(self, last: int) -> tuple[Cluster, list[int]]:
        if not self._is_approximate:
            return super()._replay(last)
        try:
            cluster, events = super()._replay(last)
        except ValueError as error:
            raise _ClockError from error
        if last < len(self.states) and _node_views(state_of(cluster)) != _node_views(
            self.states[last]
        ):
            raise _ClockError
        return cluster, events

    def and_then(self, steps: Sequence[dict[str, Any]]) -> Run:
        """Returns this run extended by more steps."""
        return self._with_steps(self._protocol, [*self.steps, *steps])

    def taken_by(self, protocol: Protocol | UserProtocol) -> tuple[Run, list[int]]:
        """Replays this run's steps with another protocol, and stops at the first impossible step.

        If a step's message is not in flight, another message of the same kind on the same link is
        used. Without `Timing`, a running timer can fire at any moment. With `Timing`, a timer must
        fire exactly when it is due. It may be early or late only if it is also early or late in
        this run. If only the other protocol sets a timer, and that timer is due, it fires before
        time advances.

        Returns:
            A pair (run, counts). ``run`` is the other protocol's run. The first i steps of this run
            correspond to the first ``counts[i]`` steps of ``run``.
        """
        other = copy.copy(self)
        other._protocol, other.steps, other.states = protocol, [], []
        begun = copy.copy(other)
        # `begun` serves only to create the other protocol's cluster. It needs all of this run's
        # steps, because `_new_cluster` reproduces the random choices in those steps.
        begun.steps = self.steps
        here, there = self._new_cluster(), begun._new_cluster()
        other.states.append(state_of(there))
        ends = [0]

        def apply(step: dict[str, Any]) -> None:
            taken = step if step["step"] == "tick" else take(there, step, self._network, alike=True)
            other.steps.append(taken)
            other.states.append(state_of(there))

        for number, step in enumerate(self.steps):
            if self._tick_ms is not None and step["step"] in ("fire", "tick"):
                if step["step"] == "tick":
                    while (timer := next(_fire_extra_timers(here, there), None)) is not None:
                        apply(timer)
                    ends[-1] = len(other.steps)
                if not _can_replay_in_time(step, here, there):
                    break
            here.run(until=self._time_of(number))
            there.run(until=self._time_of(number))
            try:
                apply(step)
            except ValueError:
                break
            ends.append(len(other.steps))
            if step["step"] != "tick":
                take(here, step, self._network, alike=self._is_approximate)
        return other, ends

    def _with_steps(self, protocol: Protocol | UserProtocol, steps: list[dict[str, Any]]) -> Run:
        run = copy.copy(self)
        run._protocol, run.steps = protocol, steps
        cluster, events = run._replay(len(steps))
        run.states = []
        for event in events:
            cluster.seek(event)
            run.states.append(state_of(cluster))
        return run


def _node_views(state: CheckedState) -> list[tuple[Any, ...]]:
    return [(node.role, node.leader, node.epoch) for node in state.nodes if node.role != "down"]


def _recorded_draws(steps: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Lists the random choices recorded in ``steps``, so that the simulator makes the same ones."""
    crashes: Counter[Any] = Counter()
    drawn: Counter[Any] = Counter()
    draws = []
    for step in steps:
        node = step.get("node")
        if step["step"] in ("crash", "reboot"):
            crashes[node] += 1
            drawn[node] = 0
        if "draw" in step:
            place = {"node": node, "crashes": crashes[node], "index": drawn[node]}
            draws.append(place | {"choice": step["draw"], "choices": step["of"]})
            drawn[node] += 1
    return draws


def in_words(step: Mapping[str, Any]) -> str:
    """Describes a step of a `Run` in one line of text."""
    if step["step"] == "act":
        return f"by hand: {Action(step['action'])!r}"
    return step_in_words(dict(step))


def _timer_name(step: Mapping[str, Any]) -> str:
    return str(step["timer"]) + (f" about {step['about']}" if "about" in step else "")


def _due_ms(cluster: Cluster) -> dict[tuple[Label, str], float]:
    """Returns when each timer of a replayed run is really due, by (node, timer name).

    A replay delays every timer by `NEVER_MS`, so that delay is subtracted here. Timers of crashed
    and paused nodes are omitted.
    """
    nodes = [cluster.node(n) for n in cluster.labels]
    return {
        (node.node, timer): due_ms - NEVER_MS
        for node in nodes
        if node.role not in ("down", "paused")
        for timer, due_ms in node.timers_due_ms.items()
    }


def _fire_extra_timers(here: Cluster, there: Cluster) -> Iterator[dict[str, Any]]:
    """Yields a "fire" step for each timer that is due in ``there`` but not set in ``here``.

    ``here`` is the cluster that replays the original run. ``there`` is the cluster that replays the
    same steps with another protocol.
    """
    for (node, timer), at_ms in _due_ms(there).items():
        armed = (node, timer) in _due_ms(here)
        if at_ms <= there.now and not armed and " about " not in timer:
            yield {"step": "fire", "node": node, "timer": timer}


def _can_replay_in_time(step: Mapping[str, Any], here: Cluster, there: Cluster) -> bool:
    """Whether a "fire" or "tick" step can also be replayed with another protocol.

    ``here`` is the cluster that replays the original run. ``there`` is the cluster that replays the
    same steps with another protocol. A timer may fire in ``there`` if it is due. It may also fire
    early, if its deadline in ``there`` is no later than in ``here``. Time may advance (a "tick")
    only if every timer that is due in ``there`` is also due in ``here``.
    """
    due_here, due_there = _due_ms(here), _due_ms(there)
    late = {timer for timer, at_ms in due_there.items() if at_ms <= there.now}
    if step["step"] == "fire":
        timer = (step["node"], _timer_name(step))
        return timer in late or due_there.get(timer, 0.0) <= due_here[timer]
    return all(due_here.get(timer, math.inf) <= there.now for timer in late)


def _find_in_flight(
    cluster: Cluster, message: Mapping[str, Any], *, alike: bool, newest: bool
) -> PendingEvent | None:
    """Returns the in-flight message that matches ``message``, or None if there is none.

    If nothing matches and ``alike`` is true, returns the most similar message of the same kind on
    the same link instead, and the oldest or ``newest`` one among equals.
    """
    found = [
        pending
        for pending in cluster.pending
        if pending.kind == "message"
        and pending.receiver == message["receiver"]
        and pending.sender == message["sender"]
        and pending.message_kind == message["kind"]
    ]
    for pending in found:
        if pending.fields == message["fields"]:
            return pending
    if message.get("long_ago"):
        for pending in found:
            if _fields_match(pending.fields, message["fields"]):
                return pending

    def distance(pending: PendingEvent) -> tuple[int, int]:
        fields = pending.fields
        differs = sum(fields.get(name) != value for name, value in message["fields"].items())
        return differs, -pending.message if newest else pending.message

    return min(found, key=distance) if found and alike else None


def _fields_match(fields: Any, asked: Any) -> bool:
    """Whether a message's fields match the fields in ``asked``.

    The model checker replaces all very old clock readings by a single value, so the real reading
    can be lower. Every float here is a clock reading, so it matches if it is at most the value in
    ``asked``. All other values must be equal.
    """
    if isinstance(asked, Mapping):
        return fields.keys() == asked.keys() and all(
            _fields_match(fields[k], asked[k]) for k in asked
        )
    if isinstance(asked, list):
        return len(fields) == len(asked) and all(map(_fields_match, fields, asked))
    return bool(fields <= asked if isinstance(asked, float) else fields == asked)


def take(
    cluster: Cluster,
    step: Mapping[str, Any],
    network: str = "multiset",
    *,
    alike: bool = False,
    newest: bool = False,
) -> dict[str, Any]:
    """Applies a step of a `Run` to a cluster that is in the state before that step.

    Args:
        cluster: The cluster to change.
        step: The step to take.
        network: The checker's network model: "multiset", "fifo" or "duplicating".
        alike: If the message is not in flight, use one of the same kind on the same link.
        newest: Among equally similar messages, use the newest instead of the oldest.

    Returns:
        The step that was taken.

    Raises:
        ValueError: The step is not possible in the cluster's current state.
    """
    kind = step["step"]
    node: Any = step.get("node")
    taken = dict(step)
    if "message" in step:
        pending = _find_in_flight(cluster, step["message"], alike=alike, newest=newest)
        if pending is None:
            raise ValueError(f"step={in_words(step)!r}: there is no such message in flight")
        taken["message"] = dict(step["message"], fields=pending.fields)
        if kind == "lose":
            cluster.drop(pending)
        elif kind == "duplicate":
            cluster.duplicate(pending)
        else:
            # In the "duplicating" network model, a message can arrive any number of times. So
            # duplicate the message before delivering it, which leaves one copy in flight.
            if network == "duplicating":
                cluster.duplicate(pending)
            cluster.deliver(pending)
    elif kind == "fire":
        cluster.fire(node, step["timer"], about=step.get("about"))
    elif kind == "crash":
        cluster.crash(node)
    elif kind == "restart":
        cluster.restart(node)
    elif kind == "restart_empty":
        cluster.restart(node, lose_disk=True)
    elif kind == "reboot":
        cluster.crash(node)
        cluster.restart(node)
    elif kind == "pause":
        cluster.pause(node)
    elif kind == "resume":
        cluster.resume(node)
    elif kind == "partition" and step["one_way"]:
        cluster.cut(step["groups"][0], step["groups"][1])
    elif kind == "partition":
        cluster.partition(*step["groups"])
    elif kind == "heal":
        cluster.heal()
    elif kind == "start":
        cluster.step()
    elif kind == "act":
        cluster.act(step["action"])
    else:
        cluster.command(node, step["command"], **step["fields"])
    return taken


__all__: Sequence[str] = [
    "NEVER_MS",
    "STEP_MS",
    "CheckedNode",
    "CheckedState",
    "ReplayedRun",
    "Run",
    "in_words",
    "state_of",
    "take",
]
