# Written by dev/generate/stubs.py. Change the bindings, not this file.
"""
The C++ engine of electionlab; use it through the package electionlab.
"""
from __future__ import annotations
import collections.abc
import numpy
import numpy.typing
import typing
__all__: list[str] = ['CheckReport', 'Cluster', 'Event', 'NEVER_MS', 'PendingEvent', 'Session', 'StepRecord', 'StopFlag', 'Trace', 'action_kinds', 'actions_with', 'catalog', 'catalog_with_workload', 'check_distribution', 'check_labels', 'check_link', 'check_machine', 'check_options', 'check_resource', 'check_size', 'check_timeout_policy', 'closest', 'copy_plain', 'deviations_of_phi', 'draw_distribution', 'drop_reasons', 'exchange_at_once', 'facts', 'first_resend_ms', 'homework_goals', 'judge_homework', 'load_protocol', 'load_timeout_policy', 'make_session', 'max_nodes', 'message_label', 'option_warnings', 'own_epoch', 'phi_of_deviations', 'plan_trial', 'roles', 'row_kinds', 'run_scenario', 'run_trials', 'run_watched', 'sample_silences', 'session_actions', 'signs', 'split_trials', 'step_in_words', 'topology', 'trial_metrics', 'trial_totals', 'watch_detector']
class _References:
    """
    Reports the engine's Python objects to the garbage collector.
    """
class CheckReport:
    """
    The result of a finished check; see electionlab.check.
    """
    def __init__(self, protocol: typing.Any, nodes: typing.SupportsInt | typing.SupportsIndex, labels: typing.Any, options: dict[str, typing.Any], request: dict[str, typing.Any], node_type: typing.Any, always: collections.abc.Sequence[tuple[str, collections.abc.Callable[..., typing.Any]]], sometimes: collections.abc.Sequence[tuple[str, collections.abc.Callable[..., typing.Any]]], progress: collections.abc.Callable[..., typing.Any] | None, eventually: tuple[str, collections.abc.Callable[..., typing.Any]] | None = None, between: collections.abc.Sequence[tuple[str, collections.abc.Callable[..., typing.Any]]] = []) -> None:
        """
        Runs the check.

        Raises:
            ValueError: An argument is unknown or out of range; the message names it.
        """
    def result(self, liveness: bool = False) -> typing.Any:
        """
        All statistics of the check, as a dictionary.
        """
    def states(self, number: typing.SupportsInt | typing.SupportsIndex, of: str = 'violation') -> list[typing.Any]:
        """
        The states along a run, as (nodes, messages, partition). The run is a 'violation', a 'witness', or a lasso's 'prefix' or 'cycle'.
        """
    def unrolled(self, rounds: typing.SupportsInt | typing.SupportsIndex) -> tuple[typing.Any, ...]:
        """
        The steps and states of a lasso's prefix, followed by the given number of rounds of its cycle.
        """
class Trace:
    """
    The record of a run, stored in columns. It has a row for every input, message, change of view, fault and note.
    """
    def __len__(self) -> int:
        ...
    def action(self, row: typing.SupportsInt | typing.SupportsIndex) -> typing.Any:
        """
        The action in a row of kind 'action', as a dictionary; None if nothing was done.
        """
    def columns(self) -> dict[str, typing.Any]:
        """
        All columns by name, as read-only NumPy arrays over the trace's own memory.
        """
    def entry(self, row: typing.SupportsInt | typing.SupportsIndex) -> typing.Any:
        """
        A row as a dictionary, with names instead of numbers.
        """
    def hash(self) -> str:
        """
        A hash of all rows, as 16 hexadecimal digits. Equal runs have equal hashes on every machine.
        """
    def json(self, row: typing.SupportsInt | typing.SupportsIndex) -> str:
        """
        A row as a line of a trace file.
        """
    def line(self, row: typing.SupportsInt | typing.SupportsIndex) -> str:
        """
        A row as one readable line.
        """
    def message(self, row: typing.SupportsInt | typing.SupportsIndex) -> typing.Any:
        """
        The fields of a row's message as a dictionary; None when it has none.
        """
    def message_label(self, row: typing.SupportsInt | typing.SupportsIndex) -> tuple[typing.Any, ...] | None:
        """
        The label and the sign of a row's message; None when it has none.
        """
    def text(self, row: typing.SupportsInt | typing.SupportsIndex) -> str:
        """
        A row's note, violation or action in words, or an empty string.
        """
class Event:
    """
    One step of a cluster: what happened, where, and the node's view after it. ``print`` tells it in words, with what the node did.
    """
    def __eq__(self, arg0: object) -> bool:
        ...
    def __hash__(self) -> int:
        ...
    def __reduce__(self) -> tuple[typing.Any, ...]:
        ...
    def __repr__(self) -> str:
        ...
    @property
    def _cluster(self) -> typing.Any:
        """
        A weak reference to the cluster, or None.
        """
    @property
    def _epoch_word(self) -> str:
        """
        The protocol's word for an epoch.
        """
    @property
    def _own_epoch(self) -> typing.Any:
        """
        The epoch in the protocol's own form: a number, a Ballot or None.
        """
    @property
    def _rewinds(self) -> int:
        """
        How often the cluster had gone back before.
        """
    @property
    def _sentence(self) -> str:
        """
        What happened, in words.
        """
    @property
    def about(self) -> int | str | None:
        """
        The peer that the timer is for, or None if it is for no peer.
        """
    @property
    def action(self) -> str:
        """
        The action that was applied, such as 'crash'; empty otherwise.
        """
    @property
    def at_ms(self) -> float:
        """
        Simulated time in milliseconds since the start.
        """
    @property
    def epoch(self) -> int:
        """
        The node's epoch after the step. The protocol's own word works too, such as `term`.
        """
    @property
    def kind(self) -> str:
        """
        'start', 'deliver', 'drop', 'timer', 'wait', 'lapse' or 'action'.
        """
    @property
    def leader(self) -> int | str | None:
        """
        The leader that the node follows after the step, or None if it has none.
        """
    @property
    def message(self) -> int:
        """
        The number of the message; -1 when there is none.
        """
    @property
    def message_kind(self) -> str:
        """
        The kind of message, such as 'RequestVote'; empty if there is no message.
        """
    @property
    def node(self) -> int | str | None:
        """
        The node where it happened (for a message, the receiver), or None for the whole cluster.
        """
    @property
    def reason(self) -> str:
        """
        Why a message was lost: 'loss', 'cut', 'receiver_down', 'sender_crashed' or 'by_hand'; empty otherwise.
        """
    @property
    def receiver(self) -> int | str | None:
        """
        The receiver of the message, or None if there is no message.
        """
    @property
    def role(self) -> str:
        """
        The node's role after the step.
        """
    @property
    def sender(self) -> int | str | None:
        """
        The sender of the message, or None if there is no message.
        """
    @property
    def step(self) -> int:
        """
        The event's number, counted from 1.
        """
    @property
    def timer(self) -> str:
        """
        The name of the timer that expired; empty otherwise.
        """
class PendingEvent:
    """
    An event that may happen next: a message in flight, an armed timer, a scheduled action, a node about to start, or a queued input.
    """
    def __eq__(self, arg0: object) -> bool:
        ...
    def __hash__(self) -> int:
        ...
    def __reduce__(self) -> tuple[typing.Any, ...]:
        ...
    def __repr__(self) -> str:
        ...
    @property
    def _cluster(self) -> typing.Any:
        """
        A weak reference to the cluster, or None.
        """
    @property
    def _rewinds(self) -> int:
        """
        How often the cluster had gone back before.
        """
    @property
    def about(self) -> int | str | None:
        """
        The peer that the timer is for, or None if it is for no peer.
        """
    @property
    def at_ms(self) -> typing.Any:
        """
        When it is due if nothing interferes, in ms since the start. For a queued input this is the earliest possible time, or None during a pause.
        """
    @property
    def copy(self) -> int:
        """
        Distinguishes the copies of a message, which all have the same number.
        """
    @property
    def fields(self) -> typing.Any:
        """
        The message's fields, or the scheduled action, as a dictionary.
        """
    @property
    def kind(self) -> str:
        """
        'message', 'timer', 'action', 'start' or 'waiting'.
        """
    @property
    def message(self) -> int:
        """
        The message's number, for deliver, drop, duplicate and delay; -1 otherwise.
        """
    @property
    def message_kind(self) -> str:
        """
        The kind of message, such as 'RequestVote'; empty for other events.
        """
    @property
    def node(self) -> int | str | None:
        """
        The receiver of the message, or the timer's node.
        """
    @property
    def receiver(self) -> int | str | None:
        """
        The receiver of the message, or None if there is no message.
        """
    @property
    def sender(self) -> int | str | None:
        """
        The sender of the message, or None if there is no message.
        """
    @property
    def sent_ms(self) -> typing.Any:
        """
        When the message left (or will leave), in ms; None for other events.
        """
    @property
    def timer(self) -> str:
        """
        The timer's name; empty for other events.
        """
    @property
    def waits(self) -> str:
        """
        Why an event of kind 'waiting' is queued: 'paused' (its node is paused), 'writing' (it is next after a disk write), 'busy' (the node has other inputs to handle first), 'handled' (a slow node is processing it) or 'sender_paused' (it has not left the sender). Empty for other kinds.
        """
class Cluster:
    """
    A simulated cluster of any protocol. The class electionlab.Cluster adds checks and conveniences; use that one.
    """
    def __init__(self, protocol: typing.Any, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any], config: dict[str, typing.Any], record: bool = True) -> None:
        """
        A cluster at time 0.

        Args:
            protocol: Name of a protocol of the catalogue, or a protocol object written in Python.
            nodes: How many members, 1 to the protocol's max_nodes.
            options: The protocol's options.
            config: Network, nodes, seed and schedule.
            record: Keep the history, which the trace and undo need.

        Raises:
            ValueError: An argument is unknown or out of range; the message names it.
        """
    def _act_after(self, ms: typing.SupportsFloat | typing.SupportsIndex, action: dict[str, typing.Any]) -> typing.Any:
        """
        Runs for a moment, applies an action, and returns the history variable. One call is much cheaper than three.
        """
    def _actions_without_effect(self) -> int:
        """
        How many actions have had no effect so far.
        """
    def _actor_kind(self, node: typing.Any) -> str:
        """
        actor_kind(self, node: object) -> str

        Returns 'member' for a member, or the kind of service for a service.
        """
    def _complete_before_change(self, snapshot: typing.Any) -> None:
        """
        Calls `snapshot._complete` before the next change, if the snapshot still exists.
        """
    def _deliver_next(self) -> Event | None:
        """
        Runs one event of electionlab.Cluster.deliver_all. Returns None if there are no more.
        """
    def _diagnosis(self) -> typing.Any:
        """
        The attributes of electionlab.Cluster.diagnosis.
        """
    def _epoch_text(self, epoch: typing.SupportsInt | typing.SupportsIndex) -> str:
        """
        An epoch as a person reads it.
        """
    def _failovers(self) -> typing.Any:
        """
        Every loss of an acting leader and its recovery, as dictionaries.
        """
    def _faults(self) -> typing.Any:
        """
        How often each fault was requested and took effect.
        """
    def _find_label(self, node: typing.Any) -> typing.Any:
        """
        The label of a node.
        """
    def _fingerprint(self) -> int:
        """
        A 64-bit hash of all state that determines the rest of the run.
        """
    def _forked(self) -> typing.Any:
        """
        An independent copy of the same class. Python attributes are not copied.
        """
    def _forms_quorum(self, nodes: list[typing.Any]) -> bool:
        """
        Like electionlab.Cluster.has_quorum, but a protocol without quorums counts a majority of its members, as the metrics do.
        """
    def _history(self) -> typing.Any:
        """
        The history variable of a protocol that is written in Python, or None.
        """
    def _is_cut(self, sender: typing.Any, receiver: typing.Any) -> bool:
        """
        is_cut(self, sender: object, receiver: object) -> bool

        Whether messages in this direction are lost.
        """
    def _is_voter(self, node: typing.Any) -> bool:
        """
        is_voter(self, node: object) -> bool

        False for a service, a non-voter, a learner and a node that is not in the current membership. True for all other members.
        """
    def _journal(self) -> list[typing.Any]:
        """
        The actions applied to the cluster, in order.
        """
    def _last_leader_change(self) -> tuple[int, int, int]:
        """
        The event of the last leader change or 0, and the new leader's id and epoch.
        """
    def _message_label(self, kind: str, fields: typing.Any, receiver: typing.Any) -> tuple[str, str]:
        """
        The label and the sign of a message in flight.
        """
    def _metrics(self) -> typing.Any:
        """
        The metrics of the run so far, as a dictionary.
        """
    def _new_leader_id(self, wanted: tuple[typing.SupportsInt | typing.SupportsIndex, bool, typing.SupportsInt | typing.SupportsIndex]) -> int:
        """
        The leader that electionlab.Cluster.run_until_new_leader waits for, or 0.
        """
    def _node_fields(self, node: typing.Any) -> typing.Any:
        """
        A node's state as a dictionary of its fields.
        """
    def _own_epoch(self, epoch: typing.SupportsInt | typing.SupportsIndex) -> typing.Any:
        """
        An epoch in the protocol's own form: a number, a Ballot or None.
        """
    def _peek_trace(self, action: dict[str, typing.Any] | None = None) -> Trace:
        """
        The trace that the next event or the action would produce. The cluster is unchanged.
        """
    def _pending_events(self) -> typing.Any:
        """
        All pending events, in the order in which they are due.
        """
    def _python_state(self, node: typing.Any) -> dict[str, typing.Any]:
        """
        Copies of the disk, durable disk and memory of a node whose protocol is written in Python.
        """
    def _replay(self, journal: list[typing.Any], last: typing.SupportsInt | typing.SupportsIndex, end_ns: typing.SupportsInt | typing.SupportsIndex, between: typing.Any = None) -> None:
        """
        Replays a journal on a fresh cluster. Periodically calls `between`, which may inspect the cluster or raise an exception to stop the replay.
        """
    def _run_engine(self, until_ms: typing.SupportsFloat | typing.SupportsIndex | None, max_steps: typing.SupportsInt | typing.SupportsIndex, stop: str, watch: collections.abc.Callable[..., typing.Any] | None, condition: dict[str, typing.Any] | None = None, new_leader: tuple[typing.SupportsInt | typing.SupportsIndex, bool, typing.SupportsInt | typing.SupportsIndex] | None = None) -> bool:
        """
        See electionlab.Cluster.run.
        """
    def _run_until_settled(self, within_ms: typing.SupportsFloat | typing.SupportsIndex, advance: collections.abc.Callable[..., typing.Any]) -> bool:
        """
        See electionlab.Cluster.run_until_settled.
        """
    def _seems_hopeless(self) -> bool:
        """
        Whether no election can succeed, no action is pending, and no bug is planted.
        """
    def _services(self) -> list[str]:
        """
        The names of the services, in the order of their ids.
        """
    def _shortest_wait_ms(self) -> float:
        """
        The time after which a wait for a leader may give up.
        """
    def _shown(self, node: typing.Any) -> typing.Any:
        """
        What the protocol shows of a node in pictures.
        """
    def _start_trial(self, trial: typing.SupportsInt | typing.SupportsIndex) -> None:
        """
        Resets the cluster to run another trial of the same seed. Requires record=False.
        """
    def _starts_node_before(self, action: dict[str, typing.Any]) -> bool:
        """
        Whether `act` would first let a node start.
        """
    def _time_limit_ms(self) -> float:
        """
        The default limit of a wait that begins now.
        """
    def _trace_copy(self) -> Trace:
        """
        A copy of the trace so far.
        """
    def _traffic(self) -> typing.Any:
        """
        Messages sent, delivered and dropped, by kind and by node.
        """
    def _view(self, node: typing.Any) -> tuple[str, typing.Any, int]:
        """
        view(self, node: object) -> tuple

        A node's role, the leader it follows, and its epoch.
        """
    def act(self, action: dict[str, typing.Any]) -> Event:
        """
        Applies an action to the cluster now, such as a fault, a message, a timer or a schedule.

        Args:
            action: A dictionary such as {'action': 'crash', 'node': 3}.

        Returns:
            The event, which is one step of the run.

        Raises:
            ValueError: The action is unknown, out of range, or refers to a message or timer that does not exist. The cluster is unchanged.
        """
    def config(self) -> typing.Any:
        """
        The settings for network, nodes, seed and schedule, with defaults filled in.
        """
    def options(self) -> typing.Any:
        """
        The protocol's options, with defaults filled in.
        """
    def seek(self, event: typing.SupportsInt | typing.SupportsIndex) -> None:
        """
        Goes to the state right after an event of this run, backwards or forwards.

        Args:
            event: Its number; 0 is the start.

        Raises:
            ValueError: The run has no such event, or is not recorded.
        """
    def step(self) -> Event | None:
        """
        Runs the next event.

        Returns:
            The event, or None if no events are left.

        Example:
            >>> import electionlab as el
            >>> cluster = el.Cluster(el.Raft(3), seed=1)
            >>> [cluster.step().kind for _ in range(5)]
            ['start', 'start', 'start', 'timer', 'deliver']
        """
    def violations(self) -> typing.Any:
        """
        Every violation of an invariant, as dictionaries.
        """
    @property
    def _last_event(self) -> int:
        """
        The last event of the recorded run. It is greater than `event_count` after going back.
        """
    @property
    def _leader_id(self) -> int:
        """
        The id of `leader`, or 0 if there is none.
        """
    @property
    def _now_ns(self) -> int:
        """
        The simulated time in whole nanoseconds since the start.
        """
    @property
    def _quorum_kind(self) -> str:
        """
        What a leader needs: 'majority' (of the voters), 'custom' (another rule, such as weights), 'service' (only the protocol's services) or 'none'.
        """
    @property
    def _records(self) -> bool:
        """
        Whether trace and history are kept.
        """
    @property
    def _rewinds(self) -> int:
        """
        How often the cluster has gone back.
        """
    @property
    def acting_leaders(self) -> list[int | str]:
        """
        The labels of the nodes that act as leader, in sorted order.

        Example:
            >>> import electionlab as el
            >>> cluster = el.Cluster(el.Bully(3), seed=1, initial_leader=3)
            >>> _ = cluster.isolate(3), cluster.run_for(1000)
            >>> cluster.acting_leaders
            [2, 3]
        """
    @property
    def agreed(self) -> bool:
        """
        Whether one node acts as leader, every live node follows it, and every member has started.
        """
    @property
    def event_count(self) -> int:
        """
        How many events have happened.
        """
    @property
    def leader(self) -> int | str | None:
        """
        The node that acts as leader, or None. If several nodes act as leader, this is the incumbent of docs/reference/metrics.md, or during a failover the one with the highest epoch.

        Example:
            >>> import electionlab as el
            >>> cluster = el.Cluster(el.Bully(3), seed=1)
            >>> cluster.run_for(1000)
            >>> cluster.leader
            3
        """
    @property
    def live_members(self) -> list[int | str]:
        """
        The labels of the `members` that are up and not paused.
        """
    @property
    def members(self) -> list[int | str]:
        """
        The labels of the current members, in sorted order. Services are not members, and neither are machines that have been removed or have never joined.
        """
    @property
    def now(self) -> float:
        """
        The simulated time in milliseconds since the start.

        Example:
            >>> import electionlab as el
            >>> cluster = el.Cluster(el.Ring(3), seed=1)
            >>> cluster.run_for(250)
            >>> cluster.now
            250.0
        """
class StopFlag:
    """
    Lets another thread end an estimator's trials early.
    """
    def __init__(self) -> None:
        ...
    def set(self) -> None:
        ...
class StepRecord:
    """
    The base of electionlab.tools.test_raft.replicas.Replicas.
    """
    def __init__(self, nodes: typing.SupportsInt | typing.SupportsIndex, recent: typing.SupportsInt | typing.SupportsIndex, judged_fields: dict[str, typing.Any], kinds: tuple[typing.Any, ...]) -> None:
        ...
    def _is_usual(self, answer: typing.Any, node: typing.SupportsInt | typing.SupportsIndex) -> bool:
        ...
    def forget(self) -> None:
        """
        Drops the steps that no cluster needs. Keeping them slows the garbage collector.
        """
    @property
    def _at(self) -> dict[int, typing.Any]:
        ...
    @property
    def _processes(self) -> dict[int, typing.Any]:
        ...
    @property
    def asked(self) -> int:
        ...
    @asked.setter
    def asked(self, arg0: typing.SupportsInt | typing.SupportsIndex) -> None:
        ...
    @property
    def deadline(self) -> float:
        ...
    @deadline.setter
    def deadline(self, arg0: typing.SupportsFloat | typing.SupportsIndex) -> None:
        ...
class Session:
    """
    The debugger's session. Use electionlab.debugger.Session instead.
    """
    def answer(self, request: dict[str, typing.Any]) -> typing.Any:
        """
        Carries out a request of the page.
        """
    def clusters(self) -> list[typing.Any]:
        """
        The cluster of each branch.
        """
    @property
    def current(self) -> int:
        """
        The index of the current branch.
        """
def _restore_event(arg0: bool, arg1: list[typing.Any], arg2: str, arg3: str, arg4: typing.Any, arg5: str, arg6: typing.SupportsInt | typing.SupportsIndex, arg7: typing.Any) -> typing.Any:
    """
    Rebuilds a pickled Event or PendingEvent.
    """
def actions_with(property: str) -> list[str]:
    """
    The kinds of action that have a property, such as 'is_fault'.
    """
def catalog() -> list[typing.Any]:
    """
    Every protocol of the engine as a dictionary; see electionlab.protocols.Protocol.about.
    """
def catalog_with_workload() -> list[typing.Any]:
    """
    Like `catalog`, but for the protocols named NAME_with_workload, whose leaders write to a resource.
    """
def check_distribution(value: typing.Any, name: str) -> typing.Any:
    """
    A delay distribution in full form, from a number, a pair (min, max) or a dictionary.
    """
def check_labels(labels: list[typing.Any], services: collections.abc.Sequence[str]) -> None:
    """
    Raises ValueError if the members' labels are invalid.
    """
def check_link(link: typing.Any) -> None:
    """
    Raises ValueError if a link's settings are invalid.
    """
def check_machine(machine: typing.Any) -> None:
    """
    Raises ValueError if a machine's settings are invalid.
    """
def check_options(protocol: str, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any], labels: typing.Any = None, with_ids: bool = False) -> typing.Any:
    """
    The options of a protocol with defaults filled in. They name nodes by `labels`, or in the result by ids if `with_ids` is set.

    Raises:
        ValueError: An option is unknown or out of range; the message names it, its value and what is allowed.
    """
def check_resource(resource: typing.Any) -> None:
    """
    Raises ValueError if a resource's settings are invalid.
    """
def check_size(value: typing.Any, name: str) -> None:
    """
    Raises ValueError if nested lists, tuples and dicts are too large to write out.
    """
def check_timeout_policy(build: str, parameters: dict[str, typing.Any]) -> tuple[typing.Any, str, bool]:
    """
    The parameters of a loaded policy with defaults filled in, how its ranges are drawn, and whether it defines observe.
    """
def closest(given: str, names: collections.abc.Sequence[str]) -> str:
    """
    The name that `given` is probably a misspelling of; empty if none is close.
    """
def copy_plain(value: typing.Any) -> typing.Any:
    """
    A deep copy of the plain data in a state or message; None if it contains other types.
    """
def deviations_of_phi(phi: typing.Annotated[numpy.typing.ArrayLike, numpy.float64]) -> typing.Any:
    """
    The inverse of phi_of_deviations.
    """
def draw_distribution(value: typing.Any, size: typing.SupportsInt | typing.SupportsIndex, seed: typing.SupportsInt | typing.SupportsIndex) -> numpy.typing.NDArray[numpy.float64]:
    """
    Samples a delay distribution exactly as the engine does, in milliseconds.
    """
def exchange_at_once(stdin: typing.SupportsInt | typing.SupportsIndex, stdout: typing.SupportsInt | typing.SupportsIndex, line: bytes) -> tuple[int, bytes]:
    """
    Sends a line and a newline to a program, unless earlier output is waiting. Returns the number of bytes sent, and the output that has come at once.
    """
def facts(protocol: typing.Any, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any]) -> typing.Any:
    """
    What a protocol declares about its behaviour. See electionlab.protocols.Protocol.facts.
    """
def first_resend_ms(link: typing.Any, streamed_ms: typing.SupportsFloat | typing.SupportsIndex) -> float:
    """
    Returns what a first loss costs on a TCP link.
    """
def homework_goals() -> dict[str, typing.Any]:
    """
    The goals that a homework task can set, by name.
    """
def judge_homework(cluster: Cluster, task: dict[str, typing.Any]) -> list[typing.Any]:
    """
    Judges a run against a task's goals and rules. See electionlab.classroom.Task.judge.
    """
def load_protocol(path: str) -> dict[str, typing.Any]:
    """
    Loads the protocol in a library. Returns its entry as in `catalog`, and that of its variant with a workload if it has one, by the engine's names for this build.
    """
def load_timeout_policy(path: str) -> tuple[str, str]:
    """
    Loads the timeout policy in a library. Returns the engine's name for this build, and the name of the policy's struct.
    """
def make_session(cluster: typing.Any, options: dict[str, typing.Any]) -> Session:
    """
    Starts a session on an electionlab.Cluster that records.
    """
def message_label(protocol: str, kind: str, fields: typing.Any, receiver: typing.Any) -> tuple[typing.Any, ...]:
    """
    The label and the sign of a message that the engine has not sent.
    """
def option_warnings(protocol: str, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any]) -> list[str]:
    """
    Warnings about options that are allowed but risky, one sentence each.
    """
def own_epoch(protocol: typing.Any, epoch: typing.SupportsInt | typing.SupportsIndex, labels: list[typing.Any]) -> typing.Any:
    """
    An epoch in the protocol's own form: a number, a Ballot or None. The protocol is a name in the catalogue or a UserProtocol.
    """
def phi_of_deviations(z: typing.Annotated[numpy.typing.ArrayLike, numpy.float64]) -> typing.Any:
    """
    -log10 of the probability that a standard normal exceeds z, identical on every machine.
    """
def plan_trial(protocol: typing.Any, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any], config: dict[str, typing.Any], experiment: dict[str, typing.Any], trial: typing.SupportsInt | typing.SupportsIndex | None = None) -> tuple[typing.Any, ...]:
    """
    Returns the settling time and the horizon of `run_trials` in ms, and the actions of one trial. Each action has the fields of the engine's TrialRunner::Applied.
    """
def run_scenario(text: str, between: typing.Any = None) -> str:
    """
    Runs a scenario and returns its text with every output replaced by what the engine prints. The result equals the input if the scenario passes. Periodically calls `between`, which may raise an exception to stop the run.

    Raises:
        ValueError: A directive is invalid; the message names its line.
    """
def run_trials(protocol: typing.Any, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any], config: dict[str, typing.Any], experiment: dict[str, typing.Any], *, first: typing.SupportsInt | typing.SupportsIndex = 0, trials: typing.SupportsInt | typing.SupportsIndex, threads: typing.SupportsInt | typing.SupportsIndex = 0, progress: collections.abc.Callable[..., typing.Any] | None = None) -> dict[str, typing.Any]:
    """
    Runs trials of one experiment. Each applies actions at given times and measures how long it takes to get a leader again.

    Args:
        protocol: A name, or a protocol written in Python, whose trials run sequentially on the calling thread.
        experiment: A dictionary with moments (each has at_ms, a range, and action), from (the moment to measure from, or -1 for the start), until ('agreed', 'elected' or 'horizon'), horizon_ms and only_leaderless.
        progress: Called about ten times a second with the number of finished trials; returning a false value cancels.

    Returns:
        One read-only array per metric, with one entry per trial. Times are in ms since `from`, or NaN if the trial ended first. `measured` is 0 if the leader should have been lost but was not.
    """
def run_watched(work: collections.abc.Callable[..., typing.Any], check: collections.abc.Callable[..., typing.Any]) -> typing.Any:
    """
    Returns work(). During long events, the engine calls check(), which may raise.
    """
def sample_silences(protocol: typing.Any, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any], config: dict[str, typing.Any], request: dict[str, typing.Any], stop: StopFlag) -> list[typing.Any]:
    """
    Samples runs with forced silences, and returns the arrays weights, leaderless, choices and times_ms. sweep/silences.h describes them and the request.
    """
def split_trials(protocol: typing.Any, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any], config: dict[str, typing.Any], experiment: dict[str, typing.Any], levels_ms: list[typing.Any], adds_levels: bool, particles: typing.SupportsInt | typing.SupportsIndex, first: typing.SupportsInt | typing.SupportsIndex, stop: StopFlag) -> dict[str, typing.Any]:
    """
    Runs one repetition of multilevel splitting. sweep/splitting.h describes the result.
    """
def step_in_words(step: dict[str, typing.Any]) -> str:
    """
    Describes a step of a counterexample in a sentence.
    """
def topology(protocol: str, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any]) -> typing.Any:
    """
    The links between a protocol's members, as a dictionary: order, edges, directed, uses_all_links.
    """
def watch_detector(protocol: str, nodes: typing.SupportsInt | typing.SupportsIndex, options: dict[str, typing.Any], config: dict[str, typing.Any], *, watched: typing.SupportsInt | typing.SupportsIndex = 1, watcher: typing.SupportsInt | typing.SupportsIndex = 2, warm_up_ms: typing.SupportsFloat | typing.SupportsIndex, observe_ms: typing.SupportsFloat | typing.SupportsIndex, crash_after_ms: typing.Any, horizon_ms: typing.SupportsFloat | typing.SupportsIndex, seed: typing.SupportsInt | typing.SupportsIndex, first: typing.SupportsInt | typing.SupportsIndex = 0, trials: typing.SupportsInt | typing.SupportsIndex) -> dict[str, typing.Any]:
    """
    Runs trials in which one node watches another. They measure how often it suspects a live node, and how fast it detects a crash. Runs on the calling thread.

    Returns:
        One read-only array per metric, with one entry per trial: mistakes and suspected_ms during the observation, and detection_ms after the crash (NaN if the node is still trusted at the horizon).
    """
NEVER_MS: float = 400000000.0
__version__: str = '0.1.0'
action_kinds: list[typing.Any] = ['crash', 'restart', 'pause', 'resume', 'partition', 'cut', 'heal', 'set_link', 'set_clock', 'slow', 'set_disk', 'deliver', 'drop', 'duplicate', 'delay', 'fire', 'at', 'when', 'at_random', 'command', 'send', 'tick', 'set_timer', 'set_state', 'start', 'set_options', 'reseed', 'start_election', 'resign']
drop_reasons: list[typing.Any] = ['', 'loss', 'cut', 'receiver_down', 'sender_crashed', 'by_hand']
max_nodes: int = 10000
roles: list[typing.Any] = ['follower', 'candidate', 'leader', 'down', 'paused', 'service']
row_kinds: list[typing.Any] = ['start', 'deliver', 'drop', 'timer', 'send', 'view', 'write', 'note', 'violation', 'action', 'leader', 'wait', 'lapse']
session_actions: list[typing.Any] = ['command', 'crash', 'cut', 'delay', 'deliver', 'drop', 'duplicate', 'fire', 'heal', 'isolate', 'partition', 'pause', 'resign', 'restart', 'resume', 'send', 'set_clock', 'set_disk', 'set_link', 'set_options', 'set_state', 'set_timer', 'slow', 'start', 'start_election', 'tick']
signs: list[typing.Any] = ['beat', 'ack', 'ask', 'entries', 'yes', 'no', 'lead']
trial_metrics: list[typing.Any] = ['from_ms', 'detection_ms', 'elected_ms', 'followed_ms', 'agreed_ms', 'committed_ms', 'elapsed_ms', 'no_leader_ms', 'no_majority_leader_ms', 'no_agreed_leader_ms', 'no_connected_leader_ms', 'no_commit_ms', 'split_brain_ms', 'candidacies', 'epochs_with_candidates', 'split_votes', 'leaderships', 'leader_changes', 'spurious_elections', 'messages', 'event_count', 'old_leader', 'leader', 'measured', 'censored', 'violated', 'lower_bounds']
trial_totals: list[typing.Any] = ['no_leader_ms', 'no_majority_leader_ms', 'no_agreed_leader_ms', 'no_connected_leader_ms', 'split_brain_ms', 'candidacies', 'epochs_with_candidates', 'split_votes', 'leaderships', 'leader_changes', 'spurious_elections', 'no_commit_ms']
