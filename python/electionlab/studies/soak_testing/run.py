"""Soak tests, which inject random faults, repair them, and check that a leader emerges in time.

>>> import electionlab as el
>>> found = el.studies.soak(el.Raft(nodes=3), faults=1000)
>>> found.failures
()

docs/validation/soak.md has the results for all protocols and the time within which each must agree.
"""

from __future__ import annotations

import dataclasses
import itertools
import json
import os
import random
import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import cached_property, partial
from pathlib import Path
from typing import Any, NamedTuple

from electionlab._core import run_scenario
from electionlab._util import system
from electionlab._util.call_errors import explained
from electionlab._util.files import write_atomically
from electionlab._util.labels import Label
from electionlab._util.pool import Pool
from electionlab._util.progress import CountCallback, count_progress, keep_on_ctrl_c, show_status
from electionlab._util.validation import (
    path_of,
    real_number,
    truth,
    warn_direct_caller,
    whole_number,
)
from electionlab.actions import Action
from electionlab.checker.shrinking import smallest
from electionlab.cluster.cluster import DEFAULT_MAX_EVENTS, Cluster, make_config
from electionlab.model.network import Network
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol, own_policy
from electionlab.studies.soak_testing.nemesis import (
    HEALTHY_LINK,
    KINDS,
    LATE_MS,
    delays_messages,
    fault_schedule,
    final_repairs,
    restores,
)
from electionlab.studies.soak_testing.recovery_bounds import GUARANTEES, agreement_ms

#: How long each run of a soak test injects faults, in ms. If 1.5 times the protocol's recovery time
#: limit is longer, that time is used instead.
FAULTS_MS = 10_000.0
#: A cluster counts as recovered once all nodes have followed the same leader for this many ms
#: without a break.
STABLE_MS = 1000.0
#: The cluster sizes that `soak` tests if the caller passes a function instead of a protocol. The
#: function builds the protocol for each size.
SIZES = (2, 3, 4, 5, 6, 7)
#: The maximum number of runs of one fault schedule. The runs have the same faults, but different
#: random timeouts and message delays.
MAX_RUNS = 40
#: The maximum number of fault schedules in one batch.
MAX_BATCH = 20
#: Sets how many times each fault schedule runs. The count is the soak test's planned number of
#: faults divided by this constant, limited to the range 1 to MAX_RUNS. So a short test has few
#: repeats and can still try many schedules.
_FAULTS_PER_RUN = 5000

#: Maps each kind of action that counts as a fault to its name in the soak test's report.
_FAULT_NOUNS = {
    "crash": "crashes", "pause": "pauses", "partition": "partitions", "cut": "cuts",
    "set_link": "bad links", "slow": "slow nodes", "set_disk": "slow disks",
    "set_clock": "clocks set", "fire": "early timers", "command": "commands",
}  # fmt: skip
#: The actions that change a setting of a link, node, disk or clock. These actions both inject and
#: repair faults, so the engine's counters would count repairs as faults. The soak test counts the
#: entries in its own fault schedule instead. The result is exact, because these actions always take
#: effect.
_SETTING_ACTIONS = ("set_link", "slow", "set_disk", "set_clock")
_NETWORK = Network(one_way_delay_ms=HEALTHY_LINK.one_way_delay_ms)

AnyProtocol = Protocol | UserProtocol


class _Outcome(NamedTuple):
    """The result of one run of a soak test.

    ``broken`` is the name of the violated property, or "" if the run passed.
    """

    broken: str
    faults: Counter[str]
    agreed_ms: float
    end_ms: float
    limited: bool


@dataclasses.dataclass(frozen=True)
class _Schedule:
    """A cluster's configuration and the faults to inject into it."""

    protocol: AnyProtocol
    actors: Sequence[Label]
    faults: tuple[Action, ...]
    initial_leader: Label | None
    write_mode: str
    one_leader_at_a_time: bool
    bound_ms: float
    faults_ms: float
    seed: int

    @property
    def actions(self) -> list[Action]:
        """All faults and repairs, latest first. The engine stores them in the same order."""
        return [
            *final_repairs(self.protocol, self.actors, self.faults, self.faults_ms),
            *self.faults,
        ]

    @cached_property
    def quiet_ms(self) -> float:
        """The time in ms by which all messages delayed by faults have arrived."""
        late = any(delays_messages(fault["do"]) for fault in self.faults)
        return self.faults_ms + (LATE_MS if late else 0)

    @cached_property
    def _count_setting_actions(self) -> Counter[str]:
        kinds = (fault["do"]["action"] for fault in self.faults if not restores(fault["do"]))
        return Counter(_FAULT_NOUNS[kind] for kind in kinds if kind in _SETTING_ACTIONS)

    def cluster(self, trial: int, *, record: bool = False) -> Cluster:
        """Returns the cluster at the start of one run."""
        config = make_config(
            network=_NETWORK,
            write_mode=self.write_mode,
            initial_leader=self.initial_leader,
            actions=self.actions,
            one_leader_at_a_time=self.one_leader_at_a_time,
            seed=self.seed,
        )
        cluster = Cluster.__new__(Cluster)
        cluster._start(self.protocol, config | {"trial": trial}, record)
        return cluster

    def play(self, cluster: Cluster) -> _Outcome:
        """Runs a fresh cluster through the faults and the recovery."""
        # Stop just before the final repairs, so that the report does not count them as faults.
        cluster.run(until=self.faults_ms - 1e-6)
        report, faults = cluster.fault_report, self._count_setting_actions.copy()
        for kind, counts in report["actions"].items():
            if kind in _FAULT_NOUNS and kind not in _SETTING_ACTIONS:
                faults[_FAULT_NOUNS[kind]] = counts["effective"]
        faults["lost disks"] = report["disks_lost"]
        cluster.run(until=self.quiet_ms)
        broken, agreed_ms = "agreement", 0.0
        # Wait until all nodes have followed the same leader for STABLE_MS. This takes a loop,
        # because an agreement can break up again, for example if the leader's lease is about to
        # expire.
        while broken and (left_ms := self.quiet_ms + self.bound_ms - cluster.now) >= 0:
            if not cluster.run_until_leader(left_ms, agreed=True):
                break
            agreed_ms = cluster.now - self.quiet_ms
            if not cluster.run(lambda c: not c.agreed, within_ms=STABLE_MS):
                broken = ""
        if violations := cluster.violations:
            broken = violations[0]["invariant"]
        limited = broken == "agreement" and self._at_known_limit(cluster)
        return _Outcome("" if limited else broken, faults, agreed_ms, cluster.now, limited)

    def _at_known_limit(self, cluster: Cluster) -> bool:
        guarantee = isinstance(self.protocol, Protocol) and GUARANTEES.get(self.protocol.name)
        return bool(guarantee and guarantee.known_limit and guarantee.known_limit(cluster))

    def outcomes(self, runs: int) -> list[_Outcome]:
        """Runs the fault schedule several times, and returns the outcome of each run.

        All runs reuse one cluster, so that the faults are parsed only once.
        """
        cluster, found = self.cluster(0), []
        for trial in range(runs):
            cluster._start_trial(trial)
            found.append(self.play(cluster))
        return found

    def shrunk(self, trial: int, broken: str, on_replay: Callable[[], object]) -> Failure:
        """Reduces a failed run to a minimal set of faults that still causes the same failure."""
        left, replays = len(self.faults), itertools.count(1)

        def fails(faults: Sequence[Action], until_ms: float | None = None) -> bool:
            nonlocal left
            on_replay()
            show_status(f"shrinking {left} faults, run {next(replays)}")
            some = dataclasses.replace(self, faults=tuple(faults))
            cluster = some.cluster(trial)
            if until_ms is None:
                found = some.play(cluster).broken
            else:
                cluster._run(until_ms, DEFAULT_MAX_EVENTS, "violation", None)
                found = cluster.violations[0]["invariant"] if cluster.violations else ""
            left = len(faults) if found == broken else left
            return found == broken

        cluster = self.cluster(trial)
        if self.play(cluster).broken != broken:
            raise RuntimeError(f"trial {trial} of seed {self.seed} could not be reproduced")
        faults: Sequence[Action] = self.faults
        if cluster.violations:
            # Most replays are saved by first shrinking the part of the run up to the violation.
            end_ms = min(cluster.violations[0]["at_ms"] + 1, self.faults_ms - 1)
            early = [fault for fault in faults if fault["at_ms"] <= end_ms]
            if fails(early, end_ms):
                faults = smallest(early, lambda some: fails(some, end_ms))
        fewest = tuple(smallest(faults, fails))
        show_status("")
        return Failure(broken, fewest, dataclasses.replace(self, faults=fewest), trial)


@dataclasses.dataclass(frozen=True)
class Failure:
    """A failed run of a soak test, reduced to the faults that are needed to make it fail.

    A run fails if it violates an invariant or does not recover in time.

    Attributes:
        broken: The name of the invariant, or "agreement" if the nodes did not agree in time or
            did not keep agreeing.
        faults: The remaining faults. Removing any one of them makes the failure disappear.
    """

    broken: str
    faults: tuple[Action, ...]
    _schedule: _Schedule
    _trial: int

    @property
    def cluster(self) -> Cluster:
        """A `Cluster` that has replayed the failed run. You can inspect, plot and rewind it."""
        cluster = self._schedule.cluster(self._trial, record=True)
        self._schedule.play(cluster)
        return cluster

    @property
    def _needs_code(self) -> bool:
        """Whether the run depends on the user's code, which a scenario file cannot hold."""
        protocol = self._schedule.protocol
        return isinstance(protocol, UserProtocol) or own_policy(protocol) is not None

    @property
    def scenario(self) -> str:
        """The failed run as the text of a scenario file, which `electionlab run` can replay.

        Raises:
            ValueError: The protocol or its timeout policy is your own. Save ``cluster.trace``.
        """
        schedule, protocol = self._schedule, self._schedule.protocol
        if isinstance(protocol, UserProtocol) or self._needs_code:
            policy = own_policy(protocol)
            owner = f"timeout_policy={policy!r}" if policy else f"protocol={protocol!r}"
            raise ValueError(
                f"{owner}: a scenario file cannot hold its code; use failure.cluster.trace.save()"
            )
        config: dict[str, Any] = {
            "trial": self._trial,
            "one_leader_at_a_time": schedule.one_leader_at_a_time,
        }
        if not isinstance(protocol.nodes_as_given, int):
            config["labels"] = protocol.nodes_as_given
        given: dict[str, Any] = {
            "nodes": protocol.nodes,
            "seed": schedule.seed,
            "write_mode": schedule.write_mode,
            "initial_leader": schedule.initial_leader,
            "config": config,
        }
        given |= protocol._changed_options()
        lines = [
            f"# A soak found that this breaks {self.broken}.",
            f"cluster {protocol.name} {_format_entries(given)}",
            *(f"at {_format_entries(action)}" for action in schedule.actions),
            f"run until_ms={schedule.quiet_ms}",
            f"run agreed within_ms={schedule.bound_ms}",
            f"run until_ms={self.cluster.now}",
            "violations",
            "leaders",
        ]
        return run_scenario("\n".join([*lines, "----", ""]))

    def _json_entry(self) -> str | dict[str, Any]:
        if self._needs_code:
            return {"broken": self.broken, "faults": [dict(fault) for fault in self.faults]}
        return self.scenario

    def _save(self, folder: Path) -> None:
        schedule = self._schedule
        name = f"{schedule.protocol.name}_{self.broken}_{schedule.seed}_{self._trial}"
        # The names of a user's protocol and invariants may contain any character.
        name = re.sub(r"[^\w -]", "_", name)
        folder.mkdir(parents=True, exist_ok=True)
        if self._needs_code:
            self.cluster.trace.save(folder / f"{name}.jsonl")
        else:
            write_atomically(folder / f"{name}.scenario", [self.scenario])


def _format_entries(given: Mapping[str, Any]) -> str:
    return " ".join(
        f"{name}={json.dumps(value)}"
        for name, value in given.items()
        if name != "action" and value is not None
    )


@explained
@dataclasses.dataclass(frozen=True)
class Soak:
    """The result of a soak test, which injects random faults into many runs.

    Attributes:
        runs: The number of runs.
        hours: The total simulated time.
        faults: The number of injected faults, by kind. Repairs do not count, and neither does a
            fault without a target, such as crashing a node that is already down.
        broken: The number of runs that violated an invariant or did not recover in time.
        agreed_ms: The longest time from the end of the faults until all nodes agreed.
        bound_ms: The time that was allowed for this in the largest cluster.
        failures: The first few failed runs, shrunk.
        limited: The number of runs that ended without agreement because of a known limit of the
            real system. Only Zab has one; see docs/validation/soak.md.
    """

    runs: int
    hours: float
    faults: dict[str, int]
    broken: int
    agreed_ms: float
    bound_ms: float
    failures: tuple[Failure, ...]
    limited: int = 0

    def __bool__(self) -> bool:
        warn_direct_caller("the result of a soak test always counts as true; test .broken")
        return True

    @property
    def figures(self) -> dict[str, Any]:
        """The result as plain data. Each failure is given as the text of a scenario file.

        If the protocol or its timeout policy is your own, a failure is a dict with the entries
        ``broken`` and ``faults`` instead.
        """
        values = {f.name: getattr(self, f.name) for f in dataclasses.fields(self)}
        return values | {"failures": [failure._json_entry() for failure in self.failures]}

    def __str__(self) -> str:
        kinds = ", ".join(f"{count:,} {name}" for name, count in self.faults.items() if count)
        return (
            f"{_count_faults(self.faults):,} faults in {self.hours:,.1f} simulated hours "
            f"({kinds}); {self.broken:,} of {self.runs:,} runs failed; agreement took at most "
            f"{self.agreed_ms:,.0f} ms ({self.bound_ms:,.0f} allowed)"
        ) + (f"; {self.limited:,} did not agree because of a known limit" if self.limited else "")


def _leader_of(protocol: AnyProtocol, rank: int) -> Label | None:
    """Returns the member of this rank, counted from 1, if it can be the initial leader.

    Otherwise, and for the rank 0, it returns None, and the cluster starts without a leader.
    """
    node = protocol.labels[rank - 1] if rank else None
    try:
        Cluster(protocol, initial_leader=node, seed=0, record=False)
    except ValueError:
        return None
    return node


def _count_faults(faults: Mapping[str, int]) -> int:
    return sum(count for name, count in faults.items() if name != "lost disks")


def _untolerated_faults(protocol: AnyProtocol) -> Sequence[str]:
    """Returns the kinds of fault that a protocol does not claim to tolerate."""
    if isinstance(protocol, Protocol):
        return GUARANTEES[protocol.name].spared if protocol.name in GUARANTEES else ()
    own = protocol.untolerated
    if not isinstance(own, (tuple, list)) or not all(kind in tuple(KINDS) for kind in own):
        raise ValueError(f"untolerated={own!r}: must be a tuple of some of {', '.join(KINDS)}")
    return own


def _schedules(
    protocols: Sequence[AnyProtocol],
    kinds: Sequence[str] | None,
    within_ms: float | None,
    seed: int,
    one_leader_at_a_time: bool,
) -> Iterator[_Schedule]:
    """Yields fault schedules forever, for each of the protocols in turn."""
    for number, protocol in enumerate(itertools.cycle(protocols)):
        draw = random.Random(f"soak {seed} {number}")
        actors = Cluster(protocol, seed=0, record=False).labels
        bound_ms = within_ms or agreement_ms(protocol, FAULTS_MS)
        faults_ms = max(FAULTS_MS, 1.5 * bound_ms)
        spared = _untolerated_faults(protocol)
        chosen = kinds or [kind for kind in KINDS if kind not in spared]
        yield _Schedule(
            protocol,
            actors,
            tuple(fault_schedule(protocol, actors, chosen, faults_ms, draw.randrange(2**62))),
            _leader_of(protocol, draw.randint(0, protocol.nodes)),
            draw.choice(("blocking", "pipelined")),
            one_leader_at_a_time,
            bound_ms,
            faults_ms,
            draw.randrange(2**31),
        )


def _play_schedules(
    schedules: Iterator[_Schedule],
    wanted: int,
    max_failures: int,
    threads: int,
    folder: Path | None,
    on_progress: CountCallback,
) -> Soak:
    """Runs fault schedules until the wanted number of faults has been injected."""
    each = max(1, min(MAX_RUNS, wanted // _FAULTS_PER_RUN))
    faults = Counter(dict.fromkeys((*_FAULT_NOUNS.values(), "lost disks"), 0))
    failures: list[Failure] = []
    runs = broken = limited = 0
    hours = agreed_ms = bound_ms = 0.0

    def so_far() -> Soak:
        return Soak(
            runs, hours, dict(faults), broken, agreed_ms, bound_ms, tuple(failures), limited
        )

    with (
        keep_on_ctrl_c(lambda: so_far() if runs else None),
        closing(Pool[object](None, threads)) as pool,
    ):
        apply: Any = pool.map if threads > 1 else map
        while (injected := _count_faults(faults)) < wanted:
            if not injected and runs >= MAX_BATCH * each:
                raise ValueError("kinds: none of these faults has any effect on this cluster")
            on_progress(injected, wanted)
            size = min(MAX_BATCH, 1 + (wanted - injected) // (200 * each))
            batch = list(itertools.islice(schedules, size))
            for played, outcomes in apply(lambda one: (one, one.outcomes(each)), batch):
                bound_ms = max(bound_ms, played.bound_ms)
                for trial, outcome in enumerate(outcomes):
                    runs += 1
                    faults.update(outcome.faults)
                    hours += outcome.end_ms / 3.6e6
                    broken += bool(outcome.broken)
                    limited += outcome.limited
                    if not outcome.broken:
                        agreed_ms = max(agreed_ms, outcome.agreed_ms)
                    elif len(failures) < max_failures:
                        alive = partial(on_progress, injected, wanted)
                        failures.append(played.shrunk(trial, outcome.broken, alive))
                        if folder is not None:
                            failures[-1]._save(folder)
    return so_far()


@explained
def soak(
    protocol: AnyProtocol | Callable[[int], AnyProtocol],
    *,
    faults: int = 10_000,
    kinds: Sequence[str] | None = None,
    one_leader_at_a_time: bool = False,
    within_ms: float | None = None,
    seed: int = 0,
    threads: int = 0,
    save: str | os.PathLike[str] | None = None,
    max_failures: int = 3,
    progress: bool | CountCallback | None = None,
) -> Soak:
    """Runs random fault schedules and checks that all nodes agree on a leader after each one.

    Every invariant of the protocol is checked throughout. The same seed gives the same result.

    Args:
        protocol: The protocol, or a function that makes it from a number of nodes. A function is
            tried with 2 to 7 nodes.
        faults: Keep going until this many faults have been injected.
        kinds: Names from `electionlab.studies.soak_testing.nemesis.KINDS`. By default, all kinds
            that the protocol claims to tolerate. A `UserProtocol` lists the others in
            ``untolerated``, and gets commands only if it has `UserProtocol.random_command`.
        one_leader_at_a_time: Also fail if two nodes act as leader at the same instant.
        within_ms: How soon after the last repair the nodes must agree. By default, the bound in
            docs/validation/soak.md, which depends on the protocol's options.
        seed: The seed of all fault schedules, 0 or more.
        threads: The number of threads, or 0 for one per core.
        save: A folder in which to save each failure as a file for `electionlab run`. If the
            protocol or its timeout policy is your own, the file is a trace for `Cluster.load`.
        max_failures: How many failures to shrink. The others are only counted.
        progress: Whether to show a progress bar, or a function to call with the injected and the
            requested number of faults. By default, a bar appears after a few seconds. It also
            shows how far the shrinking of a failed run has got.

    Raises:
        ValueError: An argument is out of range; the message names it.
        KeyboardInterrupt: Ctrl-C was pressed. `partial_result` then has the finished runs.
    """
    protocols = [protocol(nodes) for nodes in SIZES] if callable(protocol) else [protocol]
    if not all(isinstance(one, (Protocol, UserProtocol)) for one in protocols):
        raise ValueError(f"protocol={protocol!r}: must be a protocol, or a function that makes one")
    if kinds is not None and (not kinds or not set(kinds) <= set(KINDS)):
        raise ValueError(f"kinds={kinds!r}: must be some of {', '.join(KINDS)}")
    wanted = whole_number("faults", faults, 1)
    max_failures = whole_number("max_failures", max_failures, 0)
    threads = system.usable_threads(whole_number("threads", threads, 0, 1024))
    if isinstance(protocols[0], UserProtocol):
        threads = 1
    folder = None if save is None else Path(path_of("save", save))
    if folder is not None:
        nearest = next(path for path in (folder, *folder.parents) if path.exists())
        if not nearest.is_dir() or not os.access(nearest, os.W_OK):
            raise ValueError(f"save={str(folder)!r}: must be a folder that can be written")
    schedules = _schedules(
        protocols,
        kinds,
        None if within_ms is None else real_number("within_ms", within_ms, above=0),
        whole_number("seed", seed, 0, 2**62),
        truth("one_leader_at_a_time", one_leader_at_a_time),
    )
    with count_progress(progress, "fault") as on_progress:
        return _play_schedules(schedules, wanted, max_failures, threads, folder, on_progress)
