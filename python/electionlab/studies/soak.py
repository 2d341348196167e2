"""A soak: random storms of every fault, an end of them, and a leader whom all must name again.

>>> import electionlab as el
>>> found = el.soak(el.Raft(nodes=3), faults=1000)
>>> found.failures
()

docs/soak.md has the table of all protocols, and the time within which each must agree.
"""

from __future__ import annotations

import dataclasses
import json
import math
import os
import random
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from electionlab._core import run_scenario
from electionlab.checker.shrink import smallest
from electionlab.cluster.actions import Action, heal
from electionlab.cluster.checks import above_zero, path_of, truth, whole_number
from electionlab.cluster.cluster import Cluster, make_config
from electionlab.cluster.network import Network
from electionlab.cluster.progress import Counted, counted
from electionlab.cluster.protocols import Protocol
from electionlab.cluster.user_protocol import UserProtocol
from electionlab.studies.agreement import PROMISED, agreement_ms
from electionlab.studies.storm import CALM, KINDS, LATE_MS, calm, lingers, storm
from electionlab.sweeps.experiments import schedule
from electionlab.sweeps.sweep import sweep

if TYPE_CHECKING:
    from electionlab.sweeps.result import Sweep

#: How long a storm lasts at least [ms]; half as long again as the bound, if that is more.
STORM_MS = 10_000.0
#: One run of each storm goes on for so long after all agree, and they must agree still [ms].
STAYS_MS = 1000.0
#: Members of the clusters of a soak that is not told how many.
SIZES = (2, 3, 4, 5, 6, 7)
#: Most runs of each storm, which differ in all else that chance decides; storms between two looks.
RUNS, STORMS = 40, 40
#: Each storm is run once for so many wanted faults: a short soak has many storms, too.
_FAULTS_PER_RUN = 5000

#: The engine's kinds of actions that are faults, and what they are called here. Where the undoing
#: is an action of the same kind, half of them count.
_INJECTED = {
    "crash": "crashes", "pause": "pauses", "partition": "partitions", "cut": "cuts",
    "set_link": "bad links", "slow": "slow nodes", "set_disk": "slow disks",
    "set_clock": "clocks set",
    "fire": "early timers", "command": "commands",
}  # fmt: skip
_UNDONE_ALIKE = ("set_link", "slow", "set_disk", "set_clock")

AnyProtocol = Protocol | UserProtocol


@dataclasses.dataclass(frozen=True)
class _Storm:
    """A cluster, and what is done to it."""

    protocol: AnyProtocol
    actors: int
    faults: tuple[Action, ...]
    initial_leader: int | None
    write_mode: str
    one_leader_at_a_time: bool
    bound_ms: float
    storm_ms: float

    @property
    def actions(self) -> list[Action]:
        """The last first: the engine then need not put them in order."""
        return [*calm(self.protocol, self.actors, self.faults, self.storm_ms), *self.faults]

    @property
    def calm_ms(self) -> float:
        """From when on nothing of the storm is under way."""
        late = any(lingers(fault["do"]) for fault in self.faults)
        return self.storm_ms + (LATE_MS if late else 0)

    @property
    def point(self) -> dict[str, Any]:
        """A point of a sweep, whose trials are runs of this storm."""
        return {
            "protocol": self.protocol,
            "faults": self.actions,
            "config.write_mode": self.write_mode,
            "config.one_leader_at_a_time": self.one_leader_at_a_time,
            "experiment": schedule(
                [(self.calm_ms, heal())],
                measure_from=0,
                leader=self.initial_leader or 0,
                horizon_ms=self.bound_ms,
            ),
        }

    def cluster(self, seed: int, trial: int, *, record: bool = False) -> Cluster:
        """The cluster of one of those trials, at its start."""
        config = make_config(
            network=_NETWORK,
            write_mode=self.write_mode,
            initial_leader=self.initial_leader,
            actions=self.actions,
            one_leader_at_a_time=self.one_leader_at_a_time,
            seed=seed,
        )
        cluster = Cluster.__new__(Cluster)
        cluster._start(self.protocol, config | {"trial": trial}, record)
        return cluster

    def play(self, cluster: Cluster, *, stays_ms: float = 0.0) -> str:
        """Plays the storm; the promise that was broken first, "" if none."""
        cluster.run(until=self.calm_ms)
        cluster.heal()
        agreed = bool(cluster.run_until_leader(self.bound_ms, agreed=True))
        if agreed and stays_ms:
            cluster.run_for(stays_ms)
            agreed = cluster.agreed
        for violation in cluster.violations:
            return str(violation["invariant"])
        return "" if agreed else "agreement"

    def injected(self, seed: int) -> tuple[Counter[str], str]:
        """How many faults took effect in its first run, by kind; and what that run broke."""
        cluster = self.cluster(seed, 0)
        cluster.run(until=math.nextafter(self.storm_ms, 0))
        report = cluster.fault_report
        found: Counter[str] = Counter()
        for kind, name in _INJECTED.items():
            if kind in report["actions"]:
                effective = report["actions"][kind]["effective"]
                found[name] = effective // (2 if kind in _UNDONE_ALIKE else 1)
        found["lost disks"] = report["disks_lost"]
        return found, self.play(cluster, stays_ms=STAYS_MS)


_NETWORK = Network(one_way_delay_ms=CALM.one_way_delay_ms)


@dataclasses.dataclass(frozen=True)
class Failure:
    """A run that broke a promise, with the fewest faults that do it.

    Attributes:
        broken: The invariant; or "agreement": not all named one leader within the bound.
        faults: What is left of the storm: without any of these it breaks nothing.
    """

    broken: str
    faults: tuple[Action, ...]
    _storm: _Storm
    _seed: int
    _trial: int

    @property
    def cluster(self) -> Cluster:
        """The run, recorded: to look at, to plot and to go back in."""
        cluster = self._storm.cluster(self._seed, self._trial, record=True)
        self._storm.play(cluster)
        return cluster

    @property
    def scenario(self) -> str:
        """The run as text, which `electionlab scenario` plays."""
        storm, protocol = self._storm, self._storm.protocol
        config = {"trial": self._trial, "one_leader_at_a_time": storm.one_leader_at_a_time}
        given: dict[str, Any] = {
            "nodes": protocol.nodes, "seed": self._seed, "write_mode": storm.write_mode,
            "initial_leader": storm.initial_leader, "config": config,
        }  # fmt: skip
        if isinstance(protocol, Protocol):
            defaults = {option["name"]: option["default"] for option in protocol.about["options"]}
            given |= {k: v for k, v in protocol.options.items() if v != defaults[k]}
        lines = [
            f"# A soak found that this breaks {self.broken}.",
            f"cluster {protocol.name} {_entries(given)}",
            *(f"at {_entries(action)}" for action in storm.actions),
            f"run until_ms={storm.calm_ms:g}",
            f"run agreement within_ms={storm.bound_ms:g}",
            "violations",
            "leaders",
        ]
        return run_scenario("\n".join([*lines, "----", ""]))


def _entries(given: Mapping[str, Any]) -> str:
    return " ".join(
        f"{name}={json.dumps(value)}"
        for name, value in given.items()
        if name != "action" and value is not None
    )


def _shrunk(storm: _Storm, seed: int, trial: int, *, stays_ms: float = 0.0) -> Failure | None:
    """The failure of a run, made small; None: it is none when a cluster repeats it."""

    def broken(faults: Sequence[Action]) -> str:
        some = dataclasses.replace(storm, faults=tuple(faults))
        return some.play(some.cluster(seed, trial), stays_ms=stays_ms)

    what = broken(storm.faults)
    if not what:
        return None
    fewest = tuple(smallest(storm.faults, lambda faults: broken(faults) == what))
    return Failure(what, fewest, dataclasses.replace(storm, faults=fewest), seed, trial)


@dataclasses.dataclass(frozen=True)
class Soak:
    """What a soak has found.

    Attributes:
        runs: How many there were.
        hours: Of simulated time.
        faults: How many took effect, by kind. They are counted in one run of each storm, and its
            other runs are taken to be alike.
        broken: Runs that broke a promise.
        agreed_ms: The longest time until all agreed, from when on nothing of the storm was left.
        bound_ms: Within what time they had to, in the largest cluster.
        failures: Some of the runs that broke something, made small.
    """

    runs: int
    hours: float
    faults: dict[str, int]
    broken: int
    agreed_ms: float
    bound_ms: float
    failures: tuple[Failure, ...]

    @property
    def figures(self) -> dict[str, Any]:
        """All but the failures, as plain data; of those their scenarios."""
        told = {f.name: getattr(self, f.name) for f in dataclasses.fields(self)}
        return told | {"failures": [failure.scenario for failure in self.failures]}

    def __str__(self) -> str:
        kinds = ", ".join(f"{count:,} {name}" for name, count in self.faults.items() if count)
        return (
            f"{_total(self.faults):,} faults in {self.hours:,.1f} simulated hours ({kinds}); "
            f"{self.broken:,} of {self.runs:,} runs broke a promise; all agreed within "
            f"{self.agreed_ms:,.0f} ms, of {self.bound_ms:,.0f} allowed"
        )


def _leader_of(protocol: AnyProtocol, node: int) -> int | None:
    """The node if it may lead from the start; None, for a cold start, if it is 0 or may not."""
    try:
        Cluster(protocol, initial_leader=node or None, seed=0, record=False)
    except ValueError:
        return None
    return node or None


def _total(faults: Mapping[str, int]) -> int:
    return sum(count for name, count in faults.items() if name != "lost disks")


class _Soaking:
    """A soak that goes on, storm after storm."""

    def __init__(
        self,
        make: Callable[[int], AnyProtocol] | AnyProtocol,
        kinds: Sequence[str] | None,
        within_ms: float | None,
        seed: int,
        *,
        one_leader_at_a_time: bool,
        runs: int,
    ) -> None:
        self._runs = runs
        self._make, self._kinds, self._within_ms = make, kinds, within_ms
        self._seed, self._one_leader = seed, one_leader_at_a_time
        self._actors: dict[int, int] = {}
        self._storms = 0
        self.runs = 0
        self.hours = 0.0
        self.faults: Counter[str] = Counter()
        self.agreed_ms = self.bound_ms = 0.0
        self.broken: list[tuple[_Storm, int, int, float]] = []

    def _storm(self, number: int) -> _Storm:
        draw = random.Random(f"soak {self._seed} {number}")
        made = self._make
        if not isinstance(made, (Protocol, UserProtocol)):
            made = made(SIZES[number % len(SIZES)])
        if made.nodes not in self._actors:
            self._actors[made.nodes] = Cluster(made, seed=0, record=False).actors
        actors = self._actors[made.nodes]
        bound_ms = self._within_ms or agreement_ms(made, STORM_MS)
        storm_ms = max(STORM_MS, 1.5 * bound_ms)
        spared = PROMISED[made.name].spared if made.name in PROMISED else ()
        kinds = self._kinds or [kind for kind in KINDS if kind not in spared]
        return _Storm(
            made,
            actors,
            tuple(storm(made, actors, kinds, storm_ms, draw.randrange(2**62))),
            _leader_of(made, draw.randint(0, made.nodes)),
            draw.choice(("blocking", "pipelined")),
            self._one_leader,
            bound_ms,
            storm_ms,
        )

    def go_on(self, storms: int, threads: int) -> None:
        """Plays so many storms more."""
        new = [self._storm(self._storms + number) for number in range(storms)]
        found = sweep(
            new[0].protocol,
            [each.point for each in new],
            network=_NETWORK,
            trials=self._runs,
            seed=self._seed + self._storms,
            threads=threads,
            measures=("ended_ms",),
        )
        if found.interrupted:
            raise KeyboardInterrupt
        self._storms += storms
        for number, (each, point) in enumerate(zip(new, found.points, strict=True)):
            self._count(each, point.seed, found, number)

    def _count(self, storm: _Storm, seed: int, found: Sweep, number: int) -> None:
        injected, broke = storm.injected(seed)
        for name, count in injected.items():
            self.faults[name] += count * self._runs
        ended = found.column("ended_ms", point=number)
        bad = found.column("censored", point=number) | found.column("violated", point=number)
        self.runs += self._runs
        self.hours += (storm.calm_ms * self._runs + float(ended.sum())) / 3.6e6
        self.agreed_ms = max(self.agreed_ms, float(ended[bad == 0].max(initial=0.0)))
        self.bound_ms = max(self.bound_ms, storm.bound_ms)
        self.broken += [(storm, seed, int(trial), 0.0) for trial in bad.nonzero()[0]]
        if broke and not bad[0]:  # all agreed, but not for long
            self.broken.append((storm, seed, 0, STAYS_MS))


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
    most_failures: int = 3,
    progress: bool | Counted = False,
) -> Soak:
    """Runs storms of random faults; after each all is healed, and all must agree on one leader.

    Every invariant of the protocol is checked all the time. The seed fixes everything.

    Args:
        protocol: What runs; or a function of the number of nodes that makes it: clusters then have
            2 to 7.
        faults: Keep running until this many faults have taken effect.
        kinds: Which, of `electionlab.studies.storm.KINDS`; None: all but those that the page of
            the protocol excludes, such as the loss of a disk that votes are on.
        one_leader_at_a_time: Two nodes that act as leader at one instant are a failure, too.
        within_ms: All must agree so long after the last of a storm; None: the bound in
            docs/soak.md, which follows from the protocol's options.
        seed: Of all storms; 0 and up.
        threads: How many; 0: all cores.
        save: A folder for failures: each becomes a scenario file, for `electionlab scenario`.
        most_failures: So many failures are made small; the others are only counted.
        progress: Whether to show a progress bar; or a function of (injected, wanted) faults.

    Raises:
        ValueError: An argument is out of range; the message names it.
        KeyboardInterrupt: Ctrl-C was pressed.
    """
    if not callable(protocol) and not isinstance(protocol, (Protocol, UserProtocol)):
        raise ValueError(f"protocol={protocol!r}: must be a protocol, or a function that makes one")
    if kinds is not None and (not kinds or not set(kinds) <= set(KINDS)):
        raise ValueError(f"kinds={kinds!r}: must be some of {', '.join(KINDS)}")
    wanted = whole_number("faults", faults, 1)
    most_failures = whole_number("most_failures", most_failures, 0)
    folder = None if save is None else Path(path_of("save", save))
    runs = max(1, min(RUNS, wanted // _FAULTS_PER_RUN))
    soaking = _Soaking(
        protocol,
        None if kinds is None else tuple(kinds),
        None if within_ms is None else above_zero("within_ms", within_ms),
        whole_number("seed", seed, 0, 2**62),
        one_leader_at_a_time=truth("one_leader_at_a_time", one_leader_at_a_time),
        runs=runs,
    )
    with counted(progress, "fault") as tell:
        while (injected := _total(soaking.faults)) < wanted:
            tell(injected, wanted)
            soaking.go_on(min(STORMS, 1 + (wanted - injected) // (200 * runs)), threads)
    failures = []
    for played, point_seed, trial, stays_ms in soaking.broken[:most_failures]:
        failure = _shrunk(played, point_seed, trial, stays_ms=stays_ms)
        if failure is None:
            raise RuntimeError(f"a cluster did not repeat trial {trial} of seed {point_seed}")
        failures.append(failure)
        if folder is not None:
            folder.mkdir(parents=True, exist_ok=True)
            name = f"{played.protocol.name}_{failure.broken}_{point_seed}_{trial}.scenario"
            (folder / name).write_text(failure.scenario, encoding="utf-8")
    return Soak(
        soaking.runs,
        soaking.hours,
        {name: soaking.faults[name] for name in (*_INJECTED.values(), "lost disks")},
        len(soaking.broken),
        soaking.agreed_ms,
        soaking.bound_ms,
        tuple(failures),
    )


__all__: Sequence[str] = ["Failure", "Soak", "soak"]
