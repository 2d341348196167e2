"""The values that a cluster returns: election outcomes, node states and metrics."""

from __future__ import annotations

import contextlib
import dataclasses
import html
import itertools
import threading
from collections.abc import Iterable, Iterator, Mapping
from numbers import Integral
from typing import TYPE_CHECKING, Any, Literal

from electionlab._core import Event
from electionlab._util.attributes import no_attribute
from electionlab._util.call_errors import explained
from electionlab._util.labels import Label
from electionlab._util.text import PrintsAsTable, aligned, counted
from electionlab._util.validation import Named, meant, no_such, warn_direct_caller
from electionlab.cluster.no_effect import not_started
from electionlab.model.node_state import EPOCH_WORDS, state_fields
from electionlab.protocols import catalog
from electionlab.protocols.catalog import candidate_word

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster

# Held while a snapshot reads its cluster, so that a thread that wants to change the cluster waits.
_READING = threading.RLock()


def _no_attribute(owner: object, name: str, epoch_word: str, more: Iterable[str] = ()) -> Exception:
    """Builds the error for an unknown attribute of a `Leader`, a `Node` or an `Event`."""
    start = f"{type(owner).__name__} has no attribute {name!r}"
    if name.startswith("_"):
        return AttributeError(start)  # dir() itself asks for such names
    if name in EPOCH_WORDS:
        return AttributeError(f"{start}: this protocol has no {name}s; use .{epoch_word}")
    return no_attribute(type(owner).__name__, name, (*dir(owner), epoch_word, *more))


def _repr_with_ballot(owner: Any) -> str:
    shown = [(f.name, getattr(owner, f.name)) for f in dataclasses.fields(owner) if f.repr]
    if isinstance(owner._own_epoch, str) and owner.epoch_word != "epoch":
        shown[shown.index(("epoch", owner.epoch))] = (owner.epoch_word, owner._own_epoch)
    return f"{type(owner).__name__}({', '.join(f'{name}={value!r}' for name, value in shown)})"


def _event_attribute(event: Event, name: str) -> Any:
    if name == event._epoch_word:
        return event._own_epoch
    raise _no_attribute(event, name, event._epoch_word)


Event.__getattr__ = _event_attribute  # type: ignore[attr-defined]


@explained
@dataclasses.dataclass(frozen=True)
class Leader:
    """The outcome of a successful election. It counts as true in an ``if`` statement.

    A leader stands for its node. It equals that node's label and every other `Leader` of that node,
    so ``leader == cluster.leader`` and ``new != old`` compare nodes. To tell two elections of one
    node apart, compare ``epoch`` or ``at_ms``.

    Attributes:
        node: The leader's label.
        epoch: Its epoch, or 0 if the protocol has no epochs. The protocol's own word works too,
            such as ``leader.term`` for Raft. Paxos's ``leader.ballot`` is a `Ballot`.
        at_ms: When the leader was observed, in ms since the start.
        epoch_word: The protocol's word for an epoch.
    """

    node: Label
    epoch: int
    at_ms: float
    epoch_word: str = dataclasses.field(default="epoch", repr=False)
    _own_epoch: Any = dataclasses.field(default=None, repr=False)

    __repr__ = _repr_with_ballot

    def __eq__(self, other: object) -> bool:
        return self.node == (other.node if isinstance(other, (Leader, Node)) else other)

    def __hash__(self) -> int:
        return hash(self.node)

    def _node_label(self) -> Label:
        return self.node

    def __getattr__(self, name: str) -> Any:
        if name == self.epoch_word:
            return self._own_epoch
        raise _no_attribute(self, name, self.epoch_word)


@explained
@dataclasses.dataclass(frozen=True)
class NoLeader:
    """The outcome of a failed election. It counts as false in an ``if`` statement.

    Either no leader was elected, or the nodes did not agree on the leader.

    Attributes:
        reason: An explanation.
        at_ms: When the wait ended, in ms since the start.
    """

    reason: str
    at_ms: float

    def __bool__(self) -> Literal[False]:
        return False

    def _node_label(self) -> Label:
        raise ValueError(f"node={self!r}: must be a node, but no leader was elected")

    # Type checkers must not see this method, so that they still demand an ``if leader:``.
    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            reason = vars(self).get("reason")
            raise AttributeError(f"there is no leader, and so no {name!r}: {reason}")


@explained
@dataclasses.dataclass(frozen=True)
class Diagnosis:
    """How a cluster stands, and why. docs/reference/diagnosis.md lists the states and the causes.

    Attributes:
        success: What the protocol tries to agree on: "leader" or "value".
        state: "agreed", "disputed", "cut_off", "no_leader", "impossible" or "decided".
        cause: An id such as "no_quorum", or "" if nothing is known to be in the way.
        fields: The details of the cause. In the state "decided" it also has value and epoch.
        summary: The state in words.
        reason: The cause in words.
        text: One sentence with both, and with any violated invariants. ``print`` shows it.
    """

    success: str
    state: str
    cause: str
    fields: dict[str, Any]
    summary: str = dataclasses.field(repr=False)
    reason: str = dataclasses.field(repr=False)
    text: str

    def __str__(self) -> str:
        return self.text


@explained
@dataclasses.dataclass(frozen=True)
class LogEntry:
    """An entry of a node's replicated log; see docs/protocols/logs.md.

    Attributes:
        index: Its position, counting from 1.
        term: Its term or view, or the ``epoch`` that stands for its ballot.
        value: The number or text that a client proposed. None if the entry is a no-op, a
            configuration or a hole.
        label: Its content for display, such as ``7``, ``'x=1'`` (with the quotes) or ``no-op``.
        committed: Whether this node knows that it is committed.
        applied: Whether this node has applied it.
        snapshot: Whether this node has compacted it into a snapshot.
    """

    index: int
    term: int
    value: int | str | None
    label: str
    committed: bool
    applied: bool
    snapshot: bool


class Logs(dict[Label, list[LogEntry]]):
    """The members' replicated logs, by label. ``print`` shows the end of each on one line."""

    _MAX_ENTRIES = 12
    #: The words for the entries' terms, such as "term 2" or "ballot 1.3".
    _terms: dict[int, str]

    def __repr__(self) -> str:
        if not self:
            return "The protocol has no log."
        lines = ["Logs (entries in parentheses are not known to be committed):"]
        for node, log in self.items():
            parts = ["..."] if len(log) > self._MAX_ENTRIES else []
            for term, entries in itertools.groupby(log[-self._MAX_ENTRIES :], lambda e: e.term):
                labels = (e.label if e.committed else f"({e.label})" for e in entries)
                parts.append(f"[{self._terms[term]}] {' '.join(labels)}")
            lines.append(f"  node {node}: {' '.join(parts) or 'empty'}")
        return "\n".join(lines)


@explained
@dataclasses.dataclass(frozen=True)
class Node:
    """A node's state at one moment.

    The fields of its disk and memory are attributes too, as in ``node.voted_for``. If a field has
    the name of an attribute below, write ``node["log"]``. Two nodes are equal if their states are.
    A node also equals its own label, so ``node == cluster.leader`` works.

    Attributes:
        node: Its label.
        kind: "member", or the kind of service.
        role: follower, candidate, leader, down, paused or service. A node is down until it starts.
        leader: The leader that it follows, or None if there is none.
        epoch: Its epoch. The protocol's own word works too, such as ``node.term`` for Raft.
            Paxos's ``node.ballot`` is a `Ballot`, or None before the first one.
        clock_ms: What its wall clock shows.
        disk: Its persistent state, by field.
        durable: The persistent state that it would be left with if it crashed now.
        memory: Its volatile state, by field.
        timers_due_ms: Its armed timers and when they expire, in ms since the start.
        log: Its replicated log, or None if the protocol has none.
        options: The options that were set for this node. They override ``cluster.options``.
        epoch_word: The protocol's word for an epoch.
    """

    node: Label
    kind: str
    role: str
    leader: Label | None
    epoch: int
    clock_ms: float
    disk: Any
    durable: Any
    memory: Any
    timers_due_ms: dict[str, float]
    # A plain default would be a class attribute, which hides the field from __getattr__.
    log: list[LogEntry] | None = dataclasses.field(default_factory=lambda: None, repr=False)
    options: dict[str, Any] = dataclasses.field(default_factory=dict, repr=False)
    epoch_word: str = dataclasses.field(default="epoch", repr=False)
    _own_epoch: Any = dataclasses.field(default=None, repr=False)

    __repr__ = _repr_with_ballot

    def _node_label(self) -> Label:
        return self.node

    @classmethod
    def _on_demand(cls, cluster: Cluster, label: Label) -> Node:
        """Returns a snapshot that has only read the node's view so far."""
        node = cls.__new__(cls)
        role, leader, epoch = cluster._view(label)
        vars(node).update(node=label, kind=cluster._actor_kind(label), role=role, leader=leader)
        vars(node).update(
            epoch=epoch,
            _own_epoch=cluster._own_epoch(epoch),
            epoch_word=catalog.epoch_word(cluster.protocol),
            _cluster=cluster,
        )
        cluster._complete_before_change(node)
        return node

    def _complete(self) -> dict[str, Any]:
        """Reads what is still missing from the cluster, and returns all attributes."""
        own = vars(self)
        with _READING:
            if "_cluster" in own:
                own.update(vars(own["_cluster"].node(self.node)))
                del own["_cluster"]
        return own

    __getstate__ = _complete

    def _fields(self) -> dict[str, Any]:
        return state_fields(self.disk, self.memory)

    def __getitem__(self, field: str) -> Any:
        fields = self._fields()
        fields.setdefault(self.epoch_word, self._own_epoch)
        if field not in fields and field in vars(self):
            return vars(self)[field]  # as for a node in the checker, which is a dict
        if field not in fields:
            raise KeyError(f"{field!r}: {meant(field, fields, 'this node has')}")
        return fields[field]

    def __getattr__(self, name: str) -> Any:
        if name == self.epoch_word:
            return self._own_epoch
        if name in self.__dataclass_fields__ and name in self._complete():
            return vars(self)[name]
        # Copying and unpickling look up attributes on an object that has no state yet.
        fields = self._fields() if vars(self) else {}
        if name in fields:
            return fields[name]
        raise _no_attribute(self, name, self.epoch_word, map(str, fields))

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Node):
            return self._complete() == other._complete()
        return other == self.node

    def __str__(self) -> str:
        view = {"node": self.node, "role": self.role, "leader": self.leader}
        fields = {name: value for name, value in self._fields().items() if name not in view}
        return aligned((view | fields | {"timers_due_ms": self.timers_due_ms}).items())


def _cell(value: object) -> str:
    return "-" if value is None else f"{value:,.3f}" if isinstance(value, float) else str(value)


def _node_rows(cluster: Cluster, nodes: list[Node]) -> list[dict[str, str]]:
    """Returns the cells that the table of nodes has for each node, by the name of their column."""
    waiting = not_started(cluster) if any(node.role == "down" for node in nodes) else ()
    has_epochs = any(node.epoch for node in nodes)
    rows = []
    for node in nodes:
        role = "not started" if node.role == "down" and node.node in waiting else node.role
        if role == "candidate":
            role = candidate_word(cluster.protocol)
        if node.kind != "member":
            role = node.kind if role == "service" else f"{node.kind}, {role}"
        row = {"node": str(node.node), "role": role, "leader": _cell(node.leader)}
        shown = cluster._shown(node.node)
        if has_epochs:
            row[node.epoch_word] = "-" if node.role == "down" else _cell(node._own_epoch)
        for value in shown["values"]:
            name = value["name"]
            row[f"{name} state" if name in row else name] = (
                "-" if value["text"] == "–" else value["text"]
            )
        if shown["voted_for"] is not None:  # Pictures leave out a vote for oneself.
            row.setdefault("voted for", str(shown["voted_for"]))
        rows.append(row)
    return rows


class Nodes(PrintsAsTable, Mapping[Any, Node]):
    """The states of a cluster's nodes at one moment, by label. It prints as a table.

    As with a dict, a loop gives the labels, and ``values()`` gives each `Node`. The members come
    first, and then the services. The table includes the protocol's `Cluster.shown_values`.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster: Cluster | None = cluster
        self._nodes: dict[Label, Node] = {}
        self._has_all = False
        self._rows: list[dict[str, str]] = []
        cluster._complete_before_change(self)

    def _all(self) -> dict[Label, Node]:
        with _READING:
            if (cluster := self._cluster) is not None and not self._has_all:
                self._nodes = {
                    label: self._nodes.get(label) or Node._on_demand(cluster, label)
                    for label in cluster.labels
                }
                self._has_all = True
        return self._nodes

    def _complete(self) -> None:
        """Reads the rows of the table. The cluster completes each of the nodes itself."""
        with _READING:
            if (cluster := self._cluster) is not None:
                self._rows = _node_rows(cluster, list(self._all().values())[: self._MAX_ROWS])
                self._cluster = None

    def __getstate__(self) -> dict[str, Any]:
        self._complete()
        return vars(self)

    def __getitem__(self, node: Any) -> Node:
        label = node.node if isinstance(node, (Leader, Node)) else node
        with _READING:
            if (
                self._cluster is not None
                and isinstance(label, (Integral, str))
                and label not in self._nodes
            ):
                # The cluster also understands names such as "leader", which are not keys.
                with contextlib.suppress(ValueError):
                    if (found := self._cluster._find_label(label)) == label:
                        self._nodes[found] = Node._on_demand(self._cluster, found)
        if isinstance(label, slice) or (label not in self._nodes and label not in self._all()):
            labels = ", ".join(map(repr, list(self)[:10])) + (", ..." if len(self) > 10 else "")
            raise KeyError(f"node={label!r}: must be a label, not a position: one of {labels}")
        return self._nodes[label]

    def __iter__(self) -> Iterator[Any]:
        return iter(self._all())

    def __len__(self) -> int:
        return len(self._all())

    def _table(self) -> list[list[str]]:
        self._complete()
        names = list(dict.fromkeys(name for row in self._rows for name in row))
        return [names, *([row.get(name, "-") for name in names] for row in self._rows)]


@explained
@dataclasses.dataclass(frozen=True)
class Failover:
    """The loss of a cluster's leader, and the recovery from it.

    The durations have the same names as the columns of a sweep. They are None until their stage is
    reached. docs/reference/metrics.md defines them.

    Attributes:
        lost_ms: When the leader stopped acting or was cut off, in ms since the start.
        leader: The leader that was lost.
        by_fault: True if it crashed, was paused or was cut off, and False if it stepped down.
        successor: The next leader on which the members agreed. Until they do, it is the first one
            that was elected, or None. It is the old leader if that came back after the loss was
            noticed, or was elected again.
        detection_ms: The time from the loss until a member gave up on the leader or began to run
            for election. A candidate that is left over from the last election does not count.
        election_ms: The time from the detection until a node led again.
        elected_ms: The time from the loss until a node led again.
        followed_ms: The time from the loss until a quorum followed a leader again. It is None
            where a service elects.
        agreed_ms: The time from the loss until every live member that reached it followed it.
    """

    lost_ms: float
    leader: Label
    by_fault: bool
    successor: Label | None
    detection_ms: float | None
    election_ms: float | None
    elected_ms: float | None
    followed_ms: float | None
    agreed_ms: float | None


class Violations(list[dict[str, Any]]):
    """A list of broken invariants. ``print`` shows one on each line."""

    def __str__(self) -> str:
        lines = [
            f"{one['at_ms']:.3f} ms: {one['invariant']}"
            + ("" if one["node"] is None else f" at node {one['node']}")
            + ("" if one["other"] is None else f" and node {one['other']}")
            for one in self
        ]
        return "\n".join(lines) or "[]"


class Failovers(list[Any]):
    """A list of failovers that prints as a table, and says why an entry may be missing."""

    def __str__(self) -> str:
        rows = [one if isinstance(one, dict) else vars(one) for one in self]  # Metrics has dicts
        return aligned([rows[0], *(map(_cell, row.values()) for row in rows)]) if rows else "[]"

    def __getitem__(self, index: Any) -> Any:
        try:
            return super().__getitem__(index)
        except IndexError:
            raise IndexError(
                f"failovers[{index}]: the run has {len(self)} so far. A failover begins when the "
                "leader stops acting or can no longer reach a quorum, and is dropped if the leader "
                "comes back before anybody notices"
            ) from None


class Metrics(Named[Any]):
    """A dict of a run's statistics. Names end in their unit, as in ``no_leader_ms``.

    docs/reference/metrics.md defines each statistic.
    """

    kind = "metric"

    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any: ...

    else:

        def get(self, name: str, /, *default: Any) -> Any:
            """Like ``dict.get``, but warns of an unknown name unless you give a default."""
            # None is also the value of a metric that does not apply, so it would hide a typo.
            if name not in self and not default:
                warn_direct_caller(str(no_such(self.kind, name, self)))
            return super().get(name, *default)

    def _summary(self, entry: Any) -> str:
        if isinstance(entry, list):
            return counted(len(entry), "entry", "entries")
        if isinstance(entry, dict) and "by_node" in entry:  # all messages do not fit on a line
            return f"{entry['sent']:,} sent, {entry['delivered']:,} delivered, ..."
        return _cell(entry)

    def _repr_html_(self) -> str:
        rows = []
        for name, value in self.items():
            if isinstance(value, float):
                value = f"{value:,.3f}"
            elif isinstance(value, list):
                value = repr(value)
            rows.append(
                f"<tr><td style='text-align:left'>{html.escape(str(name))}</td>"
                f"<td style='text-align:left'>{html.escape(str(value))}</td></tr>"
            )
        return "<table>" + "".join(rows) + "</table>"
