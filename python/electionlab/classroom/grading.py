"""Defines homework tasks, and grades a student's simulation run against a task.

The run must keep the task's network and options, except for those that the task leaves free.

>>> import electionlab as el
>>> cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
>>> event = cluster.partition([1, 2], [3, 4, 5])
>>> done = cluster.run(until=1000)
>>> print(el.classroom.tasks["two_leaders"].judge(cluster).points)
1.0
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from electionlab import _core
from electionlab._util import untrusted
from electionlab._util.call_errors import explained
from electionlab._util.untrusted import shown
from electionlab._util.validation import (
    Named,
    meant,
    no_such,
    path_of,
    real_number,
    truth,
    warn_direct_caller,
)
from electionlab.cluster.cluster import Cluster
from electionlab.protocols.catalog import PROTOCOLS, WITH_WORKLOAD, make_protocol

#: The goals that a task can set, by name. Each has a ``text`` and the names of its ``bounds``. The
#: engine judges them (cpp/electionlab/debugger/goals.cpp), so that a web page can do so too.
GOALS: dict[str, dict[str, Any]] = _core.homework_goals()
_KINDS_OF_BOUNDS = {"at_least": int, "at_least_ms": float, "invariant": str}
#: The entries of a cluster's configuration that a student may set in every task. The entry
#: "actions" schedules faults, and those faults still count towards the task's fault limit.
_FREE_CONFIG_KEYS = ("seed", "initial_leader", "actions", "one_leader_at_a_time")
#: The grader accepts any pace of a leader's work, unless the task sets one.
_PACE_OPTIONS = ("work_ms", "work_interval_ms")
_MACHINE_CONFIG_KEYS = ("every_node", "nodes", "write_mode")


class Criterion(NamedTuple):
    """One requirement of a task, and whether a run meets it.

    Attributes:
        name: What it is about: "file", "name", "version", "seed", "protocol", "options",
            "network", "faults" and the like, or a goal's name.
        met: Whether the run meets the requirement.
        said: What was found, in words.
    """

    name: str
    met: bool
    said: str


@explained
@dataclasses.dataclass(frozen=True)
class Grade:
    """The grade of a submitted run.

    Attributes:
        who: The student, as in the list of seeds. Without one, it is the file's relative path
            without its extension.
        task: Name of the task.
        criteria: What the task asks for, one by one.
        run: The hash of the run, or "" if it could not be replayed.
        same_as: The students whose runs start like this one. The common part must cover half of the
            shorter run and include an action, or cover all of it.
        hint: Tells the teacher what the runs share. Honest runs can start alike, for example if
            they follow the same example. It also says if the student has several files.
        file: The path of the submitted file, or "" if there is none.
    """

    who: str
    task: str
    criteria: tuple[Criterion, ...]
    run: str = ""
    same_as: tuple[str, ...] = ()
    hint: str = ""
    file: str = ""

    def __bool__(self) -> bool:
        warn_direct_caller("a grade always counts as true; test .passed")
        return True

    @property
    def passed(self) -> bool:
        """Whether every criterion is met."""
        return all(one.met for one in self.criteria)

    @property
    def points(self) -> float:
        """The fraction of the goals that are met, or 0 if the run breaks a rule of the task."""
        goals = [one for one in self.criteria if one.name in GOALS]
        if not goals or any(not one.met for one in self.criteria if one.name not in GOALS):
            return 0.0
        return sum(one.met for one in goals) / len(goals)

    def __str__(self) -> str:
        lines = [f"{self.who}: {'passed' if self.passed else 'not passed'} ({self.task})"]
        lines += [
            f"  {'ok ' if one.met else 'NO '} {one.name}: {one.said}" for one in self.criteria
        ]
        if self.hint:
            lines.append(f"  hint: {self.hint}")
        return "\n".join(lines)


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Task:
    """A homework task, which says what a student's run must achieve and which faults it may use.

    Attributes:
        name: The task's short name.
        title: The assignment, as the student reads it.
        protocol: The protocol that must have run.
        nodes: The minimum and maximum number of members.
        goals: Maps the name of each goal to its bounds. ``electionlab grade`` lists the goals.
        options: Required values of protocol options. All other options, including ``mutations``,
            must keep their defaults.
        free_options: Options that may have any value.
        faults_at_most: The maximum number of faults, or None. Every action counts except restart,
            resume and heal. So does every lost disk, and every message that is lost or
            duplicated at random.
        forbidden: Actions that must not be used at all, by name.
        delay_at_most_ms: The maximum message delay, or None.
        own_network: Whether the student may change the default network.
        own_machines: Whether nodes may have slow disks or inaccurate clocks.
        resource: The fencing of the shared resource that leaders must write to: "none", "token" or
            "takeover". If it is None, the run must have no resource.

    Raises:
        ValueError: Something is unknown or out of range; the message names it.
    """

    name: str
    title: str
    protocol: str
    goals: Mapping[str, Mapping[str, Any]]
    nodes: tuple[int, int] = (3, 9)
    options: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    free_options: Sequence[str] = ()
    faults_at_most: int | None = None
    forbidden: Sequence[str] = ()
    delay_at_most_ms: float | None = None
    own_network: bool = False
    own_machines: bool = False
    resource: str | None = None

    def __post_init__(self) -> None:
        for field in ("name", "title"):
            value = getattr(self, field)
            if not isinstance(value, str) or not value or shown(value) != value:
                raise ValueError(f"{field}={value!r}: must be text, in one line")
        _check_one_of("protocol", self.protocol, PROTOCOLS)
        if self.resource is not None:
            _check_one_of("resource", self.resource, ("none", "token", "takeover"))
            if self.protocol not in WITH_WORKLOAD:
                raise ValueError(
                    f"resource={self.resource!r}: with one, protocol must be one of "
                    f"{', '.join(WITH_WORKLOAD)}"
                )
        if not isinstance(self.nodes, Sequence) or len(self.nodes) != 2:
            raise ValueError(f"nodes={self.nodes!r}: must be two numbers, such as [3, 9]")
        low, high = self.nodes
        if not (is_count(low) and is_count(high) and 1 <= low <= high <= 1000):
            raise ValueError(f"nodes={self.nodes!r}: must be two numbers from 1 to 1000, ascending")
        self._check_options()
        self._check_goals()
        for action in _list_of_names("forbidden", self.forbidden):
            _check_one_of("forbidden", action, _core.action_kinds)
        if self.faults_at_most is not None and not is_count(self.faults_at_most):
            raise ValueError(f"faults_at_most={self.faults_at_most!r}: must be 0 or more, or None")
        if self.delay_at_most_ms is not None:
            real_number("delay_at_most_ms", self.delay_at_most_ms, above=0, at_most=10**9)
        truth("own_network", self.own_network)
        truth("own_machines", self.own_machines)

    def _check_options(self) -> None:
        if not isinstance(self.options, Mapping):
            raise ValueError(f"options={self.options!r}: must be a mapping of names to values")
        for field, given in (
            ("options", self.options),
            ("free_options", _list_of_names("free_options", self.free_options)),
        ):
            for option in given:
                if option not in self._default_options():
                    raise ValueError(
                        f"{field}: {self.protocol} has no option {option!r}; it has "
                        f"{', '.join(self._default_options())}"
                    )
        try:
            make_protocol(self.protocol, self.nodes[1], dict(self.options))
        except ValueError as error:
            raise ValueError(f"options: {error}") from None

    def _check_goals(self) -> None:
        if not isinstance(self.goals, Mapping) or not self.goals:
            raise ValueError(f"goals={self.goals!r}: must be a mapping with one goal or more")
        for goal, bounds in self.goals.items():
            _check_one_of("goals", goal, GOALS)
            if not isinstance(bounds, Mapping):
                raise ValueError(
                    f"goals: {goal}={bounds!r}: must be a mapping of its bounds, such as {{}}"
                )
            for name, value in bounds.items():
                if name not in GOALS[goal]["bounds"]:
                    raise ValueError(
                        f"goals: {goal} has no bound {name!r}; it has "
                        f"{', '.join(GOALS[goal]['bounds']) or 'none'}"
                    )
                _check_kind(f"goals: {goal}: {name}", value, _KINDS_OF_BOUNDS[name])

    @staticmethod
    def load(path: str | os.PathLike[str]) -> Task:
        """Reads a task from a JSON file whose keys are this class's attributes.

        Raises:
            ValueError: It is not JSON, or not a task; the message says what is wrong.
            OSError: The file cannot be read.
        """
        source = shown(path_of("path", path))
        try:
            fields = untrusted.parse_json(untrusted.read_text(path))
        except ValueError as error:
            raise ValueError(f"{source}: not a task: not JSON ({error})") from None
        known = [field.name for field in dataclasses.fields(Task)]
        if not isinstance(fields, dict):
            raise ValueError(f"{source}: not a task: must be an object")
        for name in fields:
            if name not in known:
                raise ValueError(f"{source}: {name!r}: {meant(name, sorted(known))}")
        for name in ("name", "title", "protocol", "goals"):
            if name not in fields:
                raise ValueError(f"{source}: {name!r} is missing")
        try:
            return Task(**fields)
        except ValueError as error:
            raise ValueError(f"{source}: {shown(error)}") from None

    def judge(self, cluster: Cluster, *, who: str = "this run", seed: int | None = None) -> Grade:
        """Grades the run of a cluster.

        Args:
            cluster: A cluster that has recorded its trace.
            who: Whose run it is.
            seed: The seed that the run must have, or None for any.

        Raises:
            ValueError: The cluster was made with ``record=False``.
        """
        rules = (*self.rules_of_header(cluster.trace.recipe, seed), *self._rules_of_config(cluster))
        if cluster.trace.recipe["protocol"]["in_python"]:
            return Grade(who, self.name, rules, cluster.trace.hash)  # it breaks the first rule
        judged = (
            Criterion(one["name"], one["met"], one["said"])
            for one in _core.judge_homework(cluster, self.goals_and_rules())
        )
        return Grade(who, self.name, (*rules, *judged), cluster.trace.hash)

    def goals_and_rules(self) -> dict[str, Any]:
        """Returns the part of the task that the engine judges, as plain data."""
        return {
            "goals": {goal: dict(bounds) for goal, bounds in self.goals.items()},
            "faults_at_most": self.faults_at_most,
            "forbidden": list(self.forbidden),
            "delay_at_most_ms": self.delay_at_most_ms,
        }

    def rules_of_header(self, recipe: Mapping[str, Any], seed: int | None) -> list[Criterion]:
        """Checks those rules of the task that need only the trace's header and no replay."""
        rules = self._rules_of_protocol(recipe)
        if recipe["config"].get("options"):
            rules.append(Criterion("forbidden", False, "options for one node are never allowed"))
        if seed is not None:
            found = recipe["config"].get("seed")
            said = f"{seed}, as assigned" if found == seed else f"{found!r}; it must be {seed}"
            rules.append(Criterion("seed", found == seed, said))
        return rules

    def _rules_of_protocol(self, recipe: Mapping[str, Any]) -> list[Criterion]:
        asked = recipe["protocol"]
        name, nodes = asked["name"], asked["nodes"]
        expected = self.protocol if self.resource is None else WITH_WORKLOAD[self.protocol].name
        if asked.get("in_python") or name != expected:
            own = " written in Python" if asked.get("in_python") else ""
            used, required = _protocol_in_words(name), _protocol_in_words(expected)
            said = f"the run uses {used}{own}, but the task requires {required}"
            return [Criterion("protocol", False, said)]
        low, high = self.nodes
        found = [
            Criterion(
                "protocol",
                is_count(nodes) and low <= nodes <= high,
                f"{_protocol_in_words(name)}, {nodes} nodes; {low} to {high} are allowed",
            )
        ]
        wanted, options = {**self._default_options(), **self.options}, asked["options"]
        # A time may also follow the task's options, or those that the student is free to choose.
        chosen = {option: options[option] for option in self.free_options if option in options}
        derived = wanted
        with contextlib.suppress(ValueError):
            times = {k: v for k, v in {**self.options, **chosen}.items() if k.endswith("_ms")}
            filled = _core.check_options(self.protocol, high, times)
            derived = wanted | {k: v for k, v in filled.items() if k.endswith("_ms")}
        wrong = [
            f"{option}={options[option]!r} must be {wanted[option]!r}"
            for option in options
            if option in wanted
            and option not in self.free_options
            and not _equal_as_json(options[option], wanted[option])
            and not _equal_as_json(options[option], derived[option])
        ]
        found.append(Criterion("options", not wrong, "; ".join(wrong) or "as the task says"))
        return found

    def _default_options(self) -> dict[str, Any]:
        if self.resource is None:
            about = PROTOCOLS[self.protocol].about
        else:
            about = WITH_WORKLOAD[self.protocol].about
        wanted: dict[str, Any] = {o["name"]: o["default"] for o in about["options"]}
        if self.resource is not None:
            wanted["fencing"] = self.resource
        return {name: value for name, value in wanted.items() if name not in _PACE_OPTIONS}

    def _rules_of_config(self, cluster: Cluster) -> list[Criterion]:
        found = []
        config, plain = cluster.config, Cluster(cluster.protocol, seed=0, record=False).config
        changed = [
            name
            for name in config
            if name not in _FREE_CONFIG_KEYS and config[name] != plain.get(name)
        ]
        for what, free, names in (
            ("network", self.own_network, [n for n in changed if n not in _MACHINE_CONFIG_KEYS]),
            ("machines", self.own_machines, [n for n in changed if n in _MACHINE_CONFIG_KEYS]),
        ):
            if not free:
                text = f"must not be changed: {', '.join(names)}" if names else "unchanged"
                found.append(Criterion(what, not names, text))
        return found


# --- validation -----------------------------------------------------------------------------------


def is_count(value: Any) -> bool:
    """Whether the value is a whole number of at least 0."""
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0


def _check_kind(name: str, value: Any, kind: type) -> None:
    if kind is str:
        if not isinstance(value, str):
            raise ValueError(f"{name}={value!r}: must be text")
    elif kind is int:
        if not is_count(value):
            raise ValueError(f"{name}={value!r}: must be a whole number of at least 0")
    else:
        real_number(name, value, at_least=0, at_most=10**9)


def _check_one_of(name: str, value: Any, allowed: Iterable[str]) -> None:
    if not isinstance(value, str) or value not in allowed:
        raise no_such(name, value, allowed)


def _list_of_names(name: str, value: Any) -> list[str]:
    """Checks that the value is a list of names, and not a single string or a mapping."""
    if isinstance(value, (str, Mapping)) or not isinstance(value, Iterable):
        raise ValueError(f"{name}={value!r}: must be a list of names")
    return list(value)


def _protocol_in_words(protocol: str) -> str:
    """Formats a trace's protocol name for a message to the student."""
    variants = {cls.name: f"{base} with a resource" for base, cls in WITH_WORKLOAD.items()}
    return variants.get(protocol, protocol)


def _equal_as_json(one: Any, other: Any) -> bool:
    """Compares two values as JSON would, so that a tuple equals a list."""

    def plain(value: Any) -> Any:
        return [plain(item) for item in value] if isinstance(value, (list, tuple)) else value

    return bool(plain(one) == plain(other))


# --- built-in tasks -------------------------------------------------------------------------------


class Tasks(Named[Task]):
    """A read-only mapping from names to homework tasks."""

    def __missing__(self, name: Any) -> Task:
        raise no_such("task", name, self, more=", or a JSON file")


#: The built-in homework tasks, by name.
tasks: Tasks = Tasks(
    (task.name, task)
    for task in (
        Task(
            name="failover",
            title="Raft: crash the leader, and get all other nodes to follow a new one. "
            "Use one fault.",
            protocol="raft",
            goals={"leader_crashes": {}, "leader_replaced": {}, "agreement_at_the_end": {}},
            faults_at_most=1,
        ),
        Task(
            name="two_leaders",
            title="Raft: make two nodes lead at the same time for 100 ms. Use one fault.",
            protocol="raft",
            goals={"two_leaders_at_once": {"at_least_ms": 100.0}},
            faults_at_most=1,
        ),
        Task(
            name="quorum_refuses",
            title="Raft: make a node on the minority side run for election and lose while the "
            "majority has a leader. Then let all nodes agree again. Use one partition.",
            protocol="raft",
            goals={"minority_refused": {}, "agreement_at_the_end": {}},
            faults_at_most=1,
        ),
        Task(
            name="split_vote",
            title="Raft: make the vote split in two terms, and end with a leader. "
            "You may narrow the timeout range, but you may not use faults.",
            protocol="raft",
            # With some seeds, one vote splits although the student does nothing.
            goals={"split_vote": {"at_least": 2}, "agreement_at_the_end": {}},
            free_options=("election_timeout_ms",),
            faults_at_most=0,
        ),
        Task(
            name="bully_split",
            title="Bully: get two leaders at once without a crash. Use at most two faults.",
            protocol="bully",
            goals={"two_leaders_at_once": {}},
            forbidden=("crash",),
            faults_at_most=2,
        ),
        Task(
            name="stale_write",
            title="Lease, with a resource that checks no tokens: make it accept a write from a "
            "leader that has been replaced. Use at most two faults.",
            protocol="lease",
            goals={"stale_write_accepted": {}},
            resource="none",
            faults_at_most=2,
        ),
        Task(
            name="fenced",
            title="Lease, with a resource that checks fencing tokens: make it refuse a write "
            "from the old leader. Use at most two faults.",
            protocol="lease",
            goals={"stale_write_refused": {}},
            resource="token",
            faults_at_most=2,
        ),
    )
)
