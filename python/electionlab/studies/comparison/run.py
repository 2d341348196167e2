"""Measures what each protocol guarantees, how fast it is, and what it costs.

All protocols run on the same network with comparable timeouts. Every result comes with its seed,
its number of runs and a 95 % confidence interval.
"""

from __future__ import annotations

import functools
import html
import itertools
import math
import warnings
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, TypeAlias, TypeVar

from electionlab._util.call_errors import explained
from electionlab._util.progress import count_progress, keep_on_ctrl_c
from electionlab._util.text import aligned, counted, listed, wrapped
from electionlab._util.validation import UsageWarning, no_such, truth, user_stacklevel, whole_number
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol
from electionlab.protocols.declared_timeout import timeout_of
from electionlab.protocols.presets import Preset
from electionlab.studies.comparison.costs import Growth
from electionlab.studies.comparison.equal_conditions import by_value, differences, read_subjects
from electionlab.studies.comparison.faults import CRASHES, FAULTS
from electionlab.studies.comparison.measurement import Measurement, frame_of
from electionlab.studies.comparison.runner import STEPS, Plan, ProtocolBenchmark

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

#: The ratings that lecture notes commonly give each protocol, as (complexity, consistency, speed).
#: Complexity is the effort to implement the protocol. `Comparison.familiar` shows the ratings.
FAMILIAR: dict[str, tuple[str, str, str]] = {
    "bully": ("low", "weak", "fast"),
    "raft": ("medium", "strong", "medium"),
    "multi_paxos": ("high", "strong", "medium"),
    "zk_recipe": ("medium", "strong", "fast"),
}

T = TypeVar("T")
Given: TypeAlias = str | Preset | Protocol | UserProtocol | type[Protocol] | type[UserProtocol]

# The columns of the table, each with what its cells hold and with its definition.
_REQUIREMENTS = {
    "uniqueness": (
        "two leaders",
        "share of the time with two leaders, under the worst of these faults: "
        + "; ".join(fault.label for fault in FAULTS.values()),
    ),
    "liveness": (
        "recovered",
        "share of the runs in which all nodes agree after the faults, under the worst of them",
    ),
    "fault tolerance": (
        "time agreed",
        "share of the time in which all live nodes follow one leader, while random nodes crash. "
        "This is not safety: Bully can score higher than Raft here, although a partition gives it "
        "two leaders that both keep working.",
    ),
    "performance": (
        "p50 / p95, cost",
        "time from a leader's crash until all agree (median / 95th percentile), and the mean "
        "number of extra messages that the failover causes. Routine heartbeats, renewals and polls "
        "do not count.",
    ),
    "stability": (
        "changes",
        "leader changes per hour of rare crashes, pauses, partitions and losses",
    ),
}
_ONCE = (
    "* elects, or chooses a value, only once. Uniqueness is the share of the runs that end with "
    "two winners, fault tolerance the share that agree despite a crash, and performance is that "
    "of the cold start."
)


@explained
class Comparison:
    """The result of `compare`, which holds the measurements of several protocols.

    ``print`` shows one table of the five requirements of an election. Other cluster sizes and
    stale writes are not in that table, so they are measured when something first needs them, such
    as `plot`, `orders` or `to_frame`. That takes about twice as long as the table did.

    Attributes:
        settings: For each protocol, the protocol object with the times with which it ran.
        differences: A text for each respect in which the protocols were not on equal terms. The
            keys are "timeouts", "heartbeats", "cluster sizes" and "ring orders".
        nodes: The cluster size, or the largest if they differ.
        timeout_ms: The silence after which a leader was suspected, or the longest if they differ.
            It is the time scale of the faults of all protocols that fail over.
        seed: The random seed.
        runs: The number of runs per fault.
        trials: Failovers, or elections, measured at `nodes` members.
        hours: The simulated hours of rare, mixed faults.
    """

    def __init__(self, found: Sequence[ProtocolBenchmark], plan: Plan, *, quiet: bool) -> None:
        self._benchmarks = {each.subject.label: each for each in found}
        self._quiet = quiet
        self.settings = {each.subject.label: each.subject.protocol for each in found}
        self.differences = differences([each.subject for each in found])
        self.nodes = plan.nodes
        self.timeout_ms = plan.timeout_ms
        self.seed = plan.seed
        self.runs = plan.runs
        self.trials = plan.trials
        self.hours = plan.hours

    def _of_each(self, read: Callable[[ProtocolBenchmark], T]) -> dict[str, T]:
        """Reads something of each protocol, with a progress bar if it must be measured first."""
        found = {}
        with count_progress(False if self._quiet else None, "protocol") as on_progress:
            for name, benchmark in self._benchmarks.items():
                found[name] = read(benchmark)
                on_progress(len(found), len(self._benchmarks))
        return found

    @functools.cached_property
    def measurements(self) -> list[Measurement]:
        """All measurements."""
        return [one for found in self._of_each(lambda b: b.everything).values() for one in found]

    @functools.cached_property
    def orders(self) -> dict[str, Growth]:
        """For each protocol, how the messages per election grow with the cluster size."""
        return self._of_each(lambda benchmark: benchmark.growth)

    @functools.cached_property
    def other_orders(self) -> dict[str, Growth]:
        """How the messages grow in the special case of each protocol that has one.

        For a ring, that case is the worst order of ids that was tried. For Paxos, it is a single
        proposer.
        """
        found = self._of_each(lambda benchmark: benchmark.other_growth)
        return {name: growth for name, growth in found.items() if growth}

    def to_frame(self) -> pd.DataFrame:
        """Returns one row per measurement, with the columns of `Measurement`."""
        return frame_of(self.measurements)

    @property
    def protocols(self) -> tuple[str, ...]:
        """Names of the protocols, in the table's order."""
        return tuple(self._benchmarks)

    def measurement(
        self, protocol: str, metric: str, fault: str = "", nodes: int | None = None
    ) -> Measurement:
        """Returns one measurement.

        Args:
            protocol: The name of the protocol.
            metric: The name of the metric. `to_frame` lists them all.
            fault: The name of the fault, or "" for none.
            nodes: The cluster size. By default, that with which the protocol was compared.

        Raises:
            ValueError: There is no such measurement.
        """
        if protocol not in self.settings:
            raise no_such("protocol", protocol, self.settings)
        nodes = self.settings[protocol].nodes if nodes is None else nodes
        for part in ("basics", "fencing", "scaling"):  # the cheapest first
            one: Measurement
            for one in getattr(self._benchmarks[protocol], part):
                if (one.metric, one.fault, one.nodes) == (metric, fault, nodes):
                    return one
        raise ValueError(
            f"there is no {metric!r} of {protocol!r} under {fault!r} with {nodes} nodes"
        )

    def fails_over(self, protocol: str) -> bool:
        """Returns whether the protocol replaces a crashed leader."""
        return bool(self._benchmarks[protocol].subject.about["fails_over"])

    def verdict(self, protocol: str, fault: str) -> str:
        """Describes in words how often the fault led to two leaders or prevented agreement.

        The text gives 95 % confidence intervals in brackets.
        """
        if not self.fails_over(protocol):
            return self._ending_text(protocol, fault)
        both = self.measurement(protocol, "runs_with_two_leaders_at_once", fault)
        epoch = self.measurement(protocol, "runs_with_two_leaders_in_one_epoch", fault)
        agree = self.measurement(protocol, "runs_that_agree_again", fault)
        share = self.measurement(protocol, "time_with_two_leaders", fault)
        splits = self.measurement(protocol, "two_leaders_at_once_per_h", fault)
        if both.value > 0 and share.value > 0:
            words = f"two leaders {_percent_text(share)} of the time"
        elif both.value > 0:
            words = "two leaders for an instant" + (" after waking" if fault == "pause" else "")
            words += f", {_measurement_text(splits)} per hour"
        elif self.measurement(protocol, "leader_changes_per_h", fault).value == 0:
            words = "not tested: the leader never changed"
        else:
            words = f"one leader (two in {_percent_text(both)} of the runs)"
        if both.value > 0 and not math.isnan(epoch.value):
            words += (
                ", one per epoch"
                if epoch.value == 0
                else f", in the same epoch in {_percent_text(epoch)} of the runs"
            )
        unfenced = ("stale_writes_per_1000_fencing_none", fault)
        fencing = self._benchmarks[protocol].fencing
        if any((one.metric, one.fault) == unfenced and one.value > 0 for one in fencing):
            words += "; stale writes"
        if agree.value < 1:
            words += f"; {_percent_text(agree)} of the runs agree afterwards"
        return words

    def _ending_text(self, protocol: str, fault: str) -> str:
        one = f"one {self.settings[protocol].facts['success']}"
        shares = {
            words: self.measurement(protocol, f"runs_that_end_with_{what}", fault)
            for what, words in (
                ("one_leader", one),
                ("no_leader", "none"),
                ("two_leaders", "two"),
                ("agreement", "all agree"),
            )
        }
        return ", ".join(
            f"{words} {_percent_text(share)}"
            for words, share in shares.items()
            if share.value > 0 or words in (one, "all agree")
        )

    def table(self) -> pd.DataFrame:
        """Returns the printed table, with one row per protocol and one column per requirement.

        The cells are texts. A value after ">" is a lower bound, because runs did not finish.
        `to_frame` has the exact values and their intervals.
        """
        import pandas as pd

        rows = [[name, *self._cells(name)] for name in self.protocols]
        return pd.DataFrame(rows, columns=["protocol", *_REQUIREMENTS]).set_index("protocol")

    def _cells(self, name: str) -> list[str]:
        def worst(metric: str, ideal: float) -> Measurement:
            found = (self.measurement(name, metric, fault) for fault in FAULTS)
            return max(found, key=lambda one: abs(one.value - ideal))

        def label(one: Measurement) -> str:
            return FAULTS[one.fault].label if self.fails_over(name) else one.fault

        def worst_text(metric: str, ideal: float) -> str:
            one = worst(metric, ideal)
            return f"{share_text(one.value)} %" + ("" if one.value == ideal else f" ({label(one)})")

        def number(metric: str, fault: str = "") -> str:
            one = self.measurement(name, metric, fault)
            return one.sign + _three_digits(one.value)

        def under_crashes(metric: str) -> str:
            return f"{share_text(self.measurement(name, metric, 'crash').value)} %"

        def performance(time: str, cost: str) -> str:
            return f"{number(f'{time}_p50')} / {number(f'{time}_p95')} ms, {number(cost)} msgs"

        if not self.fails_over(name):
            return [
                worst_text("runs_that_end_with_two_leaders", 0) + " *",
                worst_text("runs_that_end_with_agreement", 1),
                under_crashes("runs_that_end_with_agreement") + " *",
                performance("first_ms", "first_messages") + " *",
                "-",
            ]
        uniqueness = worst_text("time_with_two_leaders", 0)
        if worst("time_with_two_leaders", 0).value == 0:
            if (ever := worst("runs_with_two_leaders_at_once", 0)).value > 0:
                uniqueness = f"instants ({label(ever)})"
            elif worst("leader_changes_per_h", 0).value == 0:
                uniqueness = "not tested"
        return [
            uniqueness,
            worst_text("runs_that_agree_again", 1),
            under_crashes("time_in_agreement"),
            performance("failover_ms", "failover_messages"),
            number("leader_changes_per_h", "hour") + " /h",
        ]

    def _notes(self) -> list[str]:
        """Returns the paragraphs below the table."""
        notes = [f"{name}: {meaning}" for name, (_, meaning) in _REQUIREMENTS.items()]
        one_per_epoch = [
            name
            for name in filter(self.fails_over, self.protocols)
            if all(
                self.measurement(name, "runs_with_two_leaders_in_one_epoch", fault).value == 0
                for fault in FAULTS
            )
        ]
        if one_per_epoch:
            notes[0] += f". In {listed(one_per_epoch)}, no two leaders had the same epoch."
        if not all(map(self.fails_over, self.protocols)):
            notes.append(_ONCE)
        for name in self.protocols:
            if unfinished := self._unfinished_text(name):
                notes.append(f'{name}: {unfinished} did not finish; ">" marks a lower bound.')
        return notes

    def _warnings(self) -> list[str]:
        return [f"Not on equal terms. {text}" for text in self.differences.values()]

    def __str__(self) -> str:
        rows = [["", *_REQUIREMENTS], ["", *(unit for unit, _ in _REQUIREMENTS.values())]]
        rows += [[name, *self._cells(name)] for name in self.protocols]
        above, below = (
            "\n".join(line for text in texts for line in wrapped(text, 104, indent="  "))
            for texts in ([*self._warnings(), self.heading], self._notes())
        )
        return "\n\n".join((above, aligned(rows), below))

    __repr__ = __str__

    def _unfinished_text(self, protocol: str) -> str:
        """Returns a text that says how many elections and failovers timed out.

        Only the runs without faults (apart from the leader's crash) are counted.
        """
        metrics = {"elections": "first_messages"}
        if self.fails_over(protocol):
            metrics["failovers"] = "failover_messages"
        return ", ".join(
            f"{one.censored} of {one.trials} {words}"
            for words, metric in metrics.items()
            if (one := self.measurement(protocol, metric)).censored
        )

    def familiar(self) -> pd.DataFrame:
        """Returns a table that compares the protocols' textbook ratings with the measured values.

        Complexity is the effort to implement a protocol, which the lab does not measure. Beside
        consistency stand the share of the time with two leaders under random partitions, and the
        share of runs with two leaders in one epoch. Beside speed stands the median failover time
        after a crash. The last column, the extra messages of a failover, is our addition to the
        textbook's table. Brackets give 95 % intervals.
        """
        import pandas as pd

        rows = []
        for name, (complexity, consistency, speed) in FAMILIAR.items():
            if name not in self.protocols:
                continue
            epoch = self.measurement(name, "runs_with_two_leaders_in_one_epoch", "partition")
            both = self.measurement(name, "time_with_two_leaders", "partition")
            rows.append(
                {
                    "protocol": name,
                    "claimed complexity (not measured)": complexity,
                    "claimed consistency": consistency,
                    "time with two leaders in partitions": _percent_text(both),
                    "runs with two leaders in one epoch": (
                        "no epochs" if math.isnan(epoch.value) else _percent_text(epoch)
                    ),
                    "claimed speed": speed,
                    "median failover time, ms": _measurement_text(
                        self.measurement(name, "failover_ms_p50")
                    ),
                    "extra messages per failover": _measurement_text(
                        self.measurement(name, "failover_messages")
                    ),
                }
            )
        return pd.DataFrame(rows).set_index("protocol") if rows else pd.DataFrame()

    @property
    def heading(self) -> str:
        """A description of the comparison's settings."""
        timeouts = {n: timeout_of(p) for n, p in self.settings.items() if self.fails_over(n)}
        every_ms, down_ms = (self.timeout_ms * CRASHES[key] for key in ("every", "lasts"))
        times = (
            f"Timeouts in ms: {by_value(timeouts)}. These protocols get the same faults, scaled to "
            f"{self.timeout_ms:g} ms: for example, a node crashes about every {every_ms / 1000:g} "
            f"s for {down_ms / 1000:g} s. "
        )
        return (times if timeouts else "") + (
            f"{self._sizes_text}, {counted(self.trials, 'election')}, "
            f"{counted(self.runs, 'run')} per fault and {self.hours} h of rare faults, from seed "
            f"{self.seed}. to_frame() and --csv give all metrics, with 95 % confidence intervals."
        )

    @property
    def _sizes_text(self) -> str:
        return f"{listed(sorted({each.nodes for each in self.settings.values()}), 'or')} nodes"

    def plot(self, ax: Sequence[Axes] | None = None, *, size: Size | None = None) -> Axes:
        """Draws three charts in one figure: time with two leaders, failover time and messages.

        Args:
            ax: Three axes to draw on, or None for a new figure.
            size: The format of a new figure: "screen" (the default), "paper" or "slide".

        Returns:
            The top chart. Its ``figure`` holds all three.
        """
        from electionlab.studies.comparison.plot import plot_comparison

        return plot_comparison(self, ax=ax, size=size)

    def _repr_html_(self) -> str:
        above = "".join(f"<p><b>{html.escape(text)}</b></p>" for text in self._warnings())
        below = "<br>".join(map(html.escape, self._notes()))
        return f"{above}<p>{html.escape(self.heading)}</p>{self.table().to_html()}<p>{below}</p>"


def _measurement_text(one: Measurement) -> str:
    """Formats a measurement with three digits, followed by its interval if that is known."""
    if math.isnan(one.value):
        return "none"
    text = one.sign + _three_digits(one.value)
    return (
        text
        if math.isnan(one.low)
        else f"{text} [{_three_digits(one.low)}, {_three_digits(one.high)}]"
    )


def _three_digits(value: float) -> str:
    return f"{value:.0f}" if abs(value) >= 100 else f"{value:.3g}"


def _percent_text(one: Measurement) -> str:
    """Formats a share as a percentage, followed by its interval if that is known."""
    text = f"{share_text(one.value)} %"
    if math.isnan(one.low):
        return text
    return f"{text} [{share_text(one.low)}, {share_text(one.high)}]"


def share_text(share: float) -> str:
    """Formats a fraction as a percentage, without ever rounding it to 0 or to 100."""
    if 0 < share < 0.0001:
        return "< 0.01"
    if 0.9999 < share < 1:
        return "> 99.99"
    return f"{100 * share:.3g}" if share < 0.999 else f"{100 * share:.4g}"


@explained
def compare(
    protocols: Given | Sequence[Given] | None = None,
    *,
    nodes: int | None = None,
    timeout_ms: float | None = None,
    runs: int = 100,
    trials: int = 200,
    hours: int = 10,
    seed: int = 1,
    threads: int = 0,
    lazy: bool = True,
    progress: bool | None = None,
) -> Comparison:
    """Measures how well protocols meet the five requirements of an election, on equal terms.

    Args:
        protocols: Protocol objects, classes, presets, or the names of protocols or presets. By
            default, the six families: Bully, Ring, Raft, Multi-Paxos, ZooKeeper (both Zab and the
            recipe) and the lease. "all" stands for every protocol.
        nodes: The cluster size of all protocols, 3 to 64. By default, objects keep their sizes,
            and the others get that of the first object, or 5.
        timeout_ms: How long a leader may be silent before it is suspected. The default is 5000 ms,
            unless a preset or another protocol has its own timeout. Those keep theirs, and the
            first one sets the timeout of the others. A protocol in Python is never changed, and
            needs this argument unless it declares ``time_scale_ms``.
        runs: The number of runs per fault.
        trials: The number of elections to measure. Other cluster sizes get a fifth as many.
        hours: The number of one-hour runs that measure stability.
        seed: The random seed, at least 0. Different seeds give independent samples.
        threads: The number of threads, or 0 for one per core.
        lazy: Whether to put off the measurements that the table does not show until they are
            needed. With False, all are taken now. The numbers are the same.
        progress: Whether to show a progress bar. By default, one appears after 2 s.

    Returns:
        The measurements, each with its seed, number of runs and 95 % confidence interval.

    Raises:
        ValueError: An argument is out of range, or a protocol unknown.
        KeyboardInterrupt: Ctrl-C was pressed. `partial_result` then has the finished protocols.

    Warns:
        UsageWarning: The protocols differ in timeouts, heartbeats, sizes or ring orders. The
            printed result and its charts say so too.
    """
    subjects = read_subjects(protocols, nodes, timeout_ms)
    runs = whole_number("runs", runs, 1, 10**6)
    trials = whole_number("trials", trials, 1, 10**6)
    hours = whole_number("hours", hours, 1, 10**4)
    seed = whole_number("seed", seed, 0, 2**62)
    threads = whole_number("threads", threads, 0, 1024)
    lazy = truth("lazy", lazy)
    for text in differences(subjects).values():
        warnings.warn(text, UsageWarning, stacklevel=user_stacklevel())
    timed = [subject for subject in subjects if subject.about["fails_over"]]
    plan = Plan(
        max(subject.protocol.nodes for subject in subjects),
        max(subject.timeout_ms for subject in timed or subjects),
        runs,
        trials,
        hours,
        seed,
        threads,
    )
    steps, quiet = itertools.count(1), progress is False
    found: list[ProtocolBenchmark] = []
    with (
        count_progress(progress, "step") as on_progress,
        keep_on_ctrl_c(lambda: Comparison(found, plan, quiet=quiet) if found else None),
    ):
        for subject in subjects:
            benchmark = ProtocolBenchmark(
                subject, plan, lambda: on_progress(next(steps), len(subjects) * STEPS)
            )
            if not lazy:
                _ = benchmark.everything
            found.append(benchmark)
    return Comparison(found, plan, quiet=quiet)
