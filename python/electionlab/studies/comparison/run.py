"""Measures what each protocol guarantees, how fast it is, and what it costs.

All protocols run on the same network with comparable timeouts. Every result comes with its seed,
its number of runs and a 95 % confidence interval.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.optional import or_plain_text, require
from electionlab._util.progress import count_progress
from electionlab._util.validation import real_number, whole_number
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import PROTOCOLS, Protocol
from electionlab.studies.comparison.faults import FAULTS
from electionlab.studies.comparison.measurement import Measurement, frame_of
from electionlab.studies.comparison.runner import PAUSES, STEPS, Plan, ProtocolBenchmark
from electionlab.studies.comparison.settings import NODES, TIMEOUT_MS, Subject, comparable

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

#: The ratings that lecture notes commonly give each protocol, as (complexity, consistency, speed).
#: `Comparison.familiar` shows them next to the measured values.
FAMILIAR: dict[str, tuple[str, str, str]] = {
    "bully": ("low", "weak", "fast"),
    "raft": ("medium", "strong", "medium"),
    "multi_paxos": ("high", "strong", "medium"),
    "zk_recipe": ("medium", "strong", "fast"),
}


@explained
class Comparison:
    """The result of `compare`, which holds the measurements of several protocols.

    Attributes:
        measurements: All measurements.
        orders: For each protocol, how the messages per election grow with the cluster size.
        other_orders: How the message count grows in a protocol's special case. For a ring, that
            case is the worst order of ids that was tried. For Paxos, it is a single proposer.
        abouts: The catalogue entry of each protocol.
        nodes: The cluster size, except in measurements that vary it.
        timeout_ms: Silence after which a leader was suspected.
        seed: The seed of the first run of each measurement.
        runs: The number of runs per fault.
        trials: Failovers, or elections, measured at `nodes` members.
        hours: The simulated hours of rare, mixed faults.
    """

    def __init__(self, found: Sequence[ProtocolBenchmark], plan: Plan) -> None:
        self.measurements = [one for each in found for one in each.found]
        self.orders = {each.subject.label: each.growth for each in found}
        self.other_orders = {
            each.subject.label: each.other_growth for each in found if each.other_growth
        }
        self.abouts = {each.subject.label: each.subject.about for each in found}
        self.nodes = plan.nodes
        self.timeout_ms = plan.timeout_ms
        self.seed = plan.seed
        self.runs = plan.runs
        self.trials = plan.trials
        self.hours = plan.hours
        self._by_key = {(c.protocol, c.measure, c.fault, c.nodes): c for c in self.measurements}

    def to_frame(self) -> pd.DataFrame:
        """Returns one row per measurement, with the columns of `Measurement`."""
        return frame_of(self.measurements)

    @property
    def protocols(self) -> tuple[str, ...]:
        """Names of the protocols, in the table's order."""
        return tuple(dict.fromkeys(one.protocol for one in self.measurements))

    def measurement(
        self, protocol: str, measure: str, fault: str = "", nodes: int | None = None
    ) -> Measurement:
        """Returns one measurement.

        Args:
            protocol: The name of the protocol.
            measure: The name of the measure. `to_frame` lists them all.
            fault: The name of the fault, or "" for none.
            nodes: The cluster size. By default, that of the comparison.

        Raises:
            ValueError: There is no such measurement.
        """
        nodes = self.nodes if nodes is None else nodes
        found = self._by_key.get((protocol, measure, fault, nodes))
        if found is None:
            raise ValueError(
                f"there is no {measure!r} of {protocol!r} under {fault!r} with {nodes} nodes"
            )
        return found

    def fails_over(self, protocol: str) -> bool:
        """Returns whether the protocol replaces a crashed leader."""
        return bool(self.abouts[protocol]["fails_over"])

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
        stale = self._by_key.get(
            (protocol, "stale_writes_per_1000_fencing_none", fault, self.nodes)
        )
        if stale is not None and stale.value > 0:
            words += "; stale writes"
        if agree.value < 1:
            words += f"; {_percent_text(agree)} of the runs agree afterwards"
        return words

    def _ending_text(self, protocol: str, fault: str) -> str:
        shares = {
            words: self.measurement(protocol, f"runs_that_end_with_{what}", fault)
            for what, words in (
                ("one_leader", "one leader"),
                ("no_leader", "none"),
                ("two_leaders", "two"),
                ("agreement", "all agree"),
            )
        }
        return ", ".join(
            f"{words} {_percent_text(share)}"
            for words, share in shares.items()
            if share.value > 0 or words in ("one leader", "all agree")
        )

    def table(self) -> pd.DataFrame:
        """Returns one row per protocol, with rounded values and 95 % intervals in brackets.

        A value after ">" is a lower bound, because runs did not finish. Use `to_frame` for the
        exact values.
        """
        require("pandas")
        import pandas as pd

        rows = []
        for name in self.protocols:
            row: dict[str, str] = {"protocol": name}
            for fault in FAULTS:
                row[fault] = self.verdict(name, fault)
            fails_over = self.fails_over(name)
            cost = self.measurement(name, "failover_messages" if fails_over else "first_messages")
            row["messages per election"] = _measurement_text(cost)
            row["growth"] = str(self.orders[name])
            row["special case"] = self._special_case_text(name)
            row["closed form"] = self.abouts[name]["cost"]
            for title, key in (
                ("detection ms", "detection_ms"),
                ("election ms", "election_ms" if fails_over else "first_ms"),
                ("downtime ms", "downtime_ms"),
            ):
                spread = [self.measurement(name, f"{key}_{q}") for q in ("p05", "p50", "p95")]
                row[title] = (
                    ""
                    if math.isnan(spread[1].value)
                    else " / ".join(map(_measurement_text, spread))
                )
            for fencing in ("none", "token"):
                stale = [
                    f"{fault} {_measurement_text(figure)}"
                    for fault in PAUSES
                    if (figure := self._stale_writes(name, fencing, fault)) is not None
                ]
                row[f"stale writes per 1000, fencing {fencing}"] = ", ".join(stale)
            load = self.measurement(name, "leader_share")
            row["leader's load"] = "" if math.isnan(load.value) else _percent_text(load)
            row["idle messages/s"] = _measurement_text(
                self.measurement(name, "quiet_messages_per_s")
            )
            row["unexplained changes/h"] = ""
            if fails_over:
                row["unexplained changes/h"] = _measurement_text(
                    self.measurement(name, "unexplained_changes_per_h", "hour")
                )
            row["unfinished runs"] = self._unfinished_text(name)
            rows.append(row)
        return pd.DataFrame(rows).set_index("protocol")

    def _stale_writes(self, protocol: str, fencing: str, fault: str) -> Measurement | None:
        measure = f"stale_writes_per_1000_fencing_{fencing}"
        return self._by_key.get((protocol, measure, fault, self.nodes))

    def _special_case_text(self, protocol: str) -> str:
        for measure, words in (
            ("worst_order_messages", "in the worst order tried"),
            ("one_proposer_messages", "with one proposer"),
        ):
            found = self._by_key.get((protocol, measure, "", self.nodes))
            if found is not None:
                return f"{words} {_measurement_text(found)}, {self.other_orders[protocol]}"
        return ""

    def _unfinished_text(self, protocol: str) -> str:
        """Returns a text that says how many elections and failovers timed out.

        Only the runs without faults (apart from the leader's crash) are counted.
        """
        measures = {"elections": "first_messages"}
        if self.fails_over(protocol):
            measures["failovers"] = "failover_messages"
        return ", ".join(
            f"{one.censored} of {one.trials} {words}"
            for words, measure in measures.items()
            if (one := self.measurement(protocol, measure)).censored
        )

    def familiar(self) -> pd.DataFrame:
        """Returns a table that compares the protocols' textbook ratings with the measured values.

        Cost is the number of messages per failover. Consistency is the share of the time with two
        leaders under random partitions, and the share of runs with two leaders in one epoch. Speed
        is the median downtime after a crash. Brackets give 95 % intervals.
        """
        require("pandas")
        import pandas as pd

        rows = []
        for name, (cost, consistency, speed) in FAMILIAR.items():
            if name not in self.protocols:
                continue
            epoch = self.measurement(name, "runs_with_two_leaders_in_one_epoch", "partition")
            both = self.measurement(name, "time_with_two_leaders", "partition")
            rows.append(
                {
                    "protocol": name,
                    "claimed cost": cost,
                    "messages per failover": _measurement_text(
                        self.measurement(name, "failover_messages")
                    ),
                    "growth": str(self.orders[name]),
                    "claimed consistency": consistency,
                    "time with two leaders in partitions": _percent_text(both),
                    "runs with two leaders in one epoch": (
                        "no epochs" if math.isnan(epoch.value) else _percent_text(epoch)
                    ),
                    "claimed speed": speed,
                    "median downtime, ms": _measurement_text(
                        self.measurement(name, "downtime_ms_p50")
                    ),
                }
            )
        return pd.DataFrame(rows).set_index("protocol") if rows else pd.DataFrame()

    @property
    def heading(self) -> str:
        """A one-line description of the comparison's settings."""
        return (
            f"n = {self.nodes}, a silent leader is suspected after {self.timeout_ms:g} ms; "
            f"{self.trials} elections, {self.runs} runs per fault, {self.hours} h of mixed faults; "
            f"from seed {self.seed}; [95 % confidence]"
        )

    def plot(
        self, ax: Sequence[Axes] | None = None, *, size: Size | None = None
    ) -> tuple[Axes, Axes, Axes]:
        """Plots guarantees, downtime and cost; see `electionlab.studies.comparison.plot`."""
        from electionlab.studies.comparison.plot import plot_comparison

        return plot_comparison(self, ax=ax, size=size)

    @or_plain_text
    def _repr_html_(self) -> str:
        return str(self.table().to_html())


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


def _read_subjects(
    protocols: Any, nodes: int | None, timeout_ms: float
) -> tuple[list[Subject], int]:
    """Validates the protocols to compare, and returns them with the cluster size."""
    if protocols is None:
        protocols = list(PROTOCOLS)
    elif isinstance(protocols, (str, Protocol, UserProtocol)):
        protocols = [protocols]
    try:
        chosen = list(protocols)
    except TypeError:
        chosen = []
    if not chosen:
        raise ValueError(
            f"protocols={protocols!r}: must be a list of names, or of protocols such as "
            "electionlab.Raft(nodes=5)"
        )
    given = [p.nodes for p in chosen if isinstance(p, (Protocol, UserProtocol))]
    nodes = whole_number("nodes", given[0] if nodes is None and given else nodes or NODES, 3, 64)
    subjects = []
    for each in chosen:
        if isinstance(each, (Protocol, UserProtocol)):
            if each.nodes != nodes:
                raise ValueError(f"protocols={each!r}: must have {nodes} nodes, like the others")
            label = each.name if isinstance(each, UserProtocol) else repr(each)
            subjects.append(Subject(label, each, timeout_ms))
        else:
            # Call `comparable` only because it raises an error for an invalid name or cluster size.
            comparable(each, nodes, timeout_ms)
            subjects.append(Subject(each, None, timeout_ms))
    labels = [subject.label for subject in subjects]
    for label in labels:
        if labels.count(label) > 1:
            raise ValueError(f"protocols={label!r}: must be given once")
    return subjects, nodes


@explained
def compare(
    protocols: str
    | Protocol
    | UserProtocol
    | Sequence[str | Protocol | UserProtocol]
    | None = None,
    *,
    nodes: int | None = None,
    timeout_ms: float = TIMEOUT_MS,
    runs: int = 100,
    trials: int = 200,
    hours: int = 10,
    seed: int = 1,
    threads: int = 0,
    progress: bool | None = None,
) -> Comparison:
    """Measures the trade-offs of protocols under the same network and comparable timeouts.

    Args:
        protocols: Names or protocol objects. Names get comparable timeouts, and objects are used
            unchanged. By default, the whole catalogue.
        nodes: The cluster size, 3 to 64. By default, that of the given objects, or 5.
        timeout_ms: How long a leader may be silent before it is suspected (see `comparable`). The
            faults are scaled to it.
        runs: The number of runs per fault.
        trials: The number of elections at size ``nodes``. Other sizes get a fifth as many.
        hours: The number of one-hour runs that measure stability.
        seed: The seed of the first run of each measurement, at least 0.
        threads: The number of threads, or 0 for one per core.
        progress: Whether to show a progress bar. By default, one appears after 2 s.

    Returns:
        The measurements, each with its seed, number of runs and 95 % confidence interval.

    Raises:
        ValueError: An argument is out of range, or a protocol unknown.
    """
    timeout_ms = real_number("timeout_ms", timeout_ms, above=0)
    subjects, nodes = _read_subjects(protocols, nodes, timeout_ms)
    runs = whole_number("runs", runs, 1, 10**6)
    trials = whole_number("trials", trials, 1, 10**6)
    hours = whole_number("hours", hours, 1, 10**4)
    seed = whole_number("seed", seed, 0, 2**62)
    threads = whole_number("threads", threads, 0, 1024)
    steps = itertools.count(1)
    with count_progress(progress, "step") as on_progress:
        plan = Plan(
            nodes,
            timeout_ms,
            runs,
            trials,
            hours,
            seed,
            threads,
            lambda: on_progress(next(steps), len(subjects) * STEPS),
        )
        return Comparison([ProtocolBenchmark(subject, plan) for subject in subjects], plan)
