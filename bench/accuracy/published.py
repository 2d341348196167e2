"""Reproduces results from Ongaro's dissertation (chapter 9) and from the SWIM paper.

>>> import published
>>> table = published.first_timeouts(servers=(4,), trials=2000).frame
>>> bool(abs(table.measured[0] - table.closed_form[0]) < 0.02)
True

Each function runs the experiment and returns a `Reproduction`: a table that compares the
measurements, with 95% confidence intervals, to the formula or the published number.
docs/validation/published.md explains the results.

Source: D. Ongaro, Consensus: Bridging Theory and Practice, PhD thesis, Stanford 2014, chapter 9;
A. Das, I. Gupta, A. Motivala, SWIM, DSN 2002, section 3.1.
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
from matplotlib.axes import Axes

from electionlab import actions
from electionlab._util.validation import real_number, whole_number
from electionlab.delays import DelayLike
from electionlab.experiments import schedule
from electionlab.plot import charts, sizes, style
from electionlab.plot.sizes import Size
from electionlab.protocols.catalog import make_protocol
from electionlab.sweeps.formulas import split_vote_probability, swim_detection_periods
from electionlab.sweeps.intervals import of_mean, of_share, quantile_with_ends
from electionlab.sweeps.run import sweep

_X_NAMES = {
    "servers": "servers that survive",
    "setting": "servers, of them failed, latency as a share of the range",
    "latency": "one-way latency as a share of the range",
    "failed": "servers that have failed",
    "range": "range of the timeouts (one-way latencies)",
    "nodes": "members, the crashed one included",
}
#: The time limit of a trial in ms. Election timeouts here are about a tenth of a second.
_HORIZON_MS = 60_000.0
#: Range of the election timeout in most experiments: from one unit to two.
_UNIT_MS = 100.0


@dataclasses.dataclass(frozen=True, kw_only=True, eq=False)
class Reproduction:
    """Measurements, together with the published values.

    Attributes:
        title: What it shows.
        quantity: What is measured, with its unit.
        x: The column of `frame` for the horizontal axis.
        frame: One row for each setting: the setting, measured, low, high (an interval of 95 %
            confidence), closed_form where there is one, quoted where the text has a number.
        by: The column that distinguishes the curves, or empty for a single curve.
        limit: The value that the formulas approach, if there is one.
    """

    title: str
    quantity: str
    x: str
    frame: pd.DataFrame
    by: str = ""
    limit: float | None = None

    @sizes.sized
    def plot(self, *, ax: Axes | None = None, size: Size | None = None) -> Axes:
        """Measured points with intervals of 95 %, the closed form as a line, quoted numbers."""
        ax = style.axes_or_new(ax, 5.6, 3.6)
        frame = self.frame
        named = frame[self.x].dtype.kind not in "if"
        groups = list(frame.groupby(self.by)) if self.by else [("", frame)]
        entries: list[tuple[Any, str]] = []
        for number, (name, rows) in enumerate(groups):
            colour, marker = charts.COLOURS[number % 4], charts.MARKERS[number % 4]
            x = list(range(len(rows))) if named else rows[self.x].tolist()
            word = "" if isinstance(name, str) else f" {self.by}"
            suffix = f", {name!s}{word}" if self.by else ""
            errors = (rows.measured - rows.low, rows.high - rows.measured)
            points = ax.errorbar(
                x, rows.measured, yerr=errors, fmt=marker, color=colour, markersize=5, capsize=3
            )
            entries.append((points, f"measured{suffix}"))
            if "closed_form" in rows:
                (line,) = ax.plot(
                    x,
                    rows.closed_form,
                    color=colour,
                    linewidth=1.2,
                    linestyle="none" if named else "--",
                    marker="_" if named else None,
                    markersize=16,
                )
                entries.append((line, f"closed form{suffix}"))
            if "quoted" in rows:
                (cross,) = ax.plot(x, rows.quoted, "x", color="black", markersize=7)
                entries.append((cross, "quoted"))
        if self.limit is not None:
            line = ax.axhline(self.limit, color="0.4", linewidth=1.0, linestyle=":")
            entries.append((line, f"limit: {self.limit:.3f}"))
        if named:
            ax.set_xticks(range(len(frame)), frame[self.x].tolist(), rotation=40, ha="right")
        elif frame[self.x].dtype.kind == "i":
            ax.set_xticks(sorted(set(frame[self.x])))
        charts.label_axes(ax, _X_NAMES.get(self.x, self.x), self.quantity)
        if self.limit is None:
            ax.set_ylim(bottom=0)
        else:  # the figure must show the distance from the limit
            least = float(frame.low.min())
            ax.set_ylim(
                least - 0.15 * (self.limit - least), self.limit + 0.1 * (self.limit - least)
            )
        style.write_title(ax, self.title)
        style.show_legend(ax, entries)
        return ax

    def __str__(self) -> str:
        return f"{self.title}\n{self.frame.round(4).to_string(index=False)}"


def _fail(failed: int, at_ms: float | tuple[float, float] = 0.0) -> list[Any]:
    """Crashes the leader, and the rest of the failed servers at the start."""
    others = [(0.0, actions.crash(node)) for node in range(2, failed + 1)]
    return [(at_ms, actions.crash("leader")), *others]


def _measure(
    metric: str, points: Sequence[Mapping[str, Any]], what: Any = _fail, **how: Any
) -> list[npt.NDArray[Any]]:
    """A column of trials for each point: from the leader's failure until a server leads."""
    experiment = schedule(
        what,
        measure_from=0,
        initial_leader=1,
        lost_leader_only=True,
        until="elected",
        horizon_ms=_HORIZON_MS,
    )
    found = sweep(points[0]["protocol"], points, experiment=experiment, metrics=[metric], **how)
    return [point.column(metric) for point in found]


def _raft(
    nodes: int, delay_ms: DelayLike, failed: int = 1, low_ms: float = _UNIT_MS, **more: Any
) -> dict[str, Any]:
    """A sweep point for Raft, with timeouts between `low_ms` and twice that."""
    options = {"election_timeout_ms": (low_ms, 2 * low_ms), "heartbeat_interval_ms": low_ms / 2}
    return {
        "protocol": make_protocol("raft", nodes, options),
        "network.one_way_delay_ms": delay_ms,
        "experiment.failed": failed,
        **more,
    }


def first_timeouts(
    servers: Sequence[int] = (2, 3, 4, 6, 8),
    trials: int = 20_000,
    *,
    seed: int = 1,
    threads: int = 0,
) -> Reproduction:
    """How far into the range of the timeouts the first of s servers times out: 1 / (s + 1).

    The leader fails just after all servers have received its heartbeat.

    Args:
        servers: How many survive, each 2 and up.
        trials: The number of trials for each setting.
        seed: The seed of the sweep.
        threads: The number of threads, or 0 for all cores.

    Raises:
        ValueError: An argument is out of range; the message names it.

    Source: section 9.1.
    """
    points = [_raft(whole_number("servers", count, 2, 1000) + 1, 1.0) for count in servers]
    found = _measure("detection_ms", points, trials=trials, seed=seed, threads=threads)
    rows = []
    for count, times in zip(servers, found, strict=True):
        part = (times - 1.0) / _UNIT_MS - 1.0  # the timers start when the heartbeat arrives
        rows.append((count, float(part.mean()), *of_mean(part), 1 / (count + 1)))
    return Reproduction(
        title="The first of s servers times out",
        quantity="mean first timeout, as a share of the range",
        x="servers",
        frame=_frame(rows, "servers measured low high closed_form"),
    )


#: Shares of split votes that the text and its figure captions quote: nodes, failed, latency, share.
QUOTED_SPLITS: tuple[tuple[int, int, float, float], ...] = (
    (5, 1, 0.01, 0.0006),
    (5, 1, 0.1, 0.052),
    (5, 1, 0.2, 0.181),
    (5, 2, 0.2, 0.5),
    (9, 2, 0.2, 0.15),
    (9, 4, 0.2, 0.7),
    (9, 3, 0.2, 0.35),
    (7, 1, 0.2, 0.1),
    (9, 4, 0.1, 0.4),
)


def split_votes(trials: int = 20_000, *, seed: int = 1, threads: int = 0) -> Reproduction:
    """The share of first terms without a winner, for every setting that the text quotes.

    Every message takes equally long, `latency` as a share of the range of the timeouts; the leader
    and others fail when all have just heard it.

    Args:
        trials: The number of trials for each setting.
        seed: The seed of the sweep.
        threads: The number of threads, or 0 for all cores.

    Returns:
        Columns nodes, failed, latency, measured, low, high, closed_form, quoted. The last four
        quoted values are approximate, because they are read from a figure.

    Source: section 9.2, P(Bin(s, l) >= c - 1) with c = s - floor(n / 2) + 1.
    """
    points = [
        _raft(nodes, latency * _UNIT_MS, failed) for nodes, failed, latency, _ in QUOTED_SPLITS
    ]
    found = _measure("epochs_with_candidates", points, trials=trials, seed=seed, threads=threads)
    rows = []
    for (nodes, failed, latency, quoted), rounds in zip(QUOTED_SPLITS, found, strict=True):
        split = int((rounds > 1).sum())
        expected = split_vote_probability(nodes, nodes - failed, latency)
        measured = (split / trials, *of_share(split, trials))
        setting = f"{nodes}, {failed}, {latency:g}"
        rows.append((nodes, failed, latency, *measured, expected, quoted, setting))
    return Reproduction(
        title="Split votes with constant latency",
        quantity="share of first terms that were split",
        x="setting",
        frame=_frame(rows, "nodes failed latency measured low high closed_form quoted setting"),
    )


def terms_needed(
    latencies: Sequence[float] = (0.05, 0.1, 0.15, 0.2, 0.25, 0.3),
    trials: int = 20_000,
    *,
    nodes: int = 5,
    failed: int = 2,
    seed: int = 1,
    threads: int = 0,
) -> Reproduction:
    """How many terms an election takes, beside 1 / (1 - share of split first terms).

    That formula assumes that all terms are alike. But after a split vote the timers start at
    different moments, so later terms are split less often.

    Args:
        latencies: The message delays to try, as fractions of the timeout range.
        trials: The number of trials for each setting.
        nodes: Members.
        failed: How many of them have failed, the leader included; a majority must remain.
        seed: The seed of the sweep.
        threads: The number of threads, or 0 for all cores.

    Raises:
        ValueError: An argument is out of range; the message names it.

    Source: section 9.3.
    """
    points = [
        _raft(nodes, real_number("latencies", x, above=0) * _UNIT_MS, failed) for x in latencies
    ]
    found = _measure("epochs_with_candidates", points, trials=trials, seed=seed, threads=threads)
    rows = []
    for latency, rounds in zip(latencies, found, strict=True):
        expected = 1 / (1 - split_vote_probability(nodes, nodes - failed, latency))
        rows.append((latency, float(rounds.mean()), *of_mean(rounds), expected))
    return Reproduction(
        title=f"Terms until there is a leader, {nodes} servers, {failed} failed",
        quantity="mean number of terms",
        x="latency",
        frame=_frame(rows, "latency measured low high closed_form"),
    )


#: The published WAN: failed servers, mean and 99.9 % quantile of the time, ms; None if not given.
QUOTED_WAN: tuple[tuple[int, float | None, float | None], ...] = (
    (1, 475.0, 1500.0),
    (2, 650.0, 3000.0),
)


def wan(trials: int = 20_000, *, seed: int = 1, threads: int = 0) -> Reproduction:
    """Five servers across a continent: one way 30 to 40 ms, timeouts 300 to 600 ms.

    As in the published simulation every server begins with a fresh timer, nothing but the network
    takes time, and one or two servers are down.

    Args:
        trials: The number of trials for each number of failed servers.
        seed: The seed of the sweep.
        threads: The number of threads, or 0 for all cores.

    Returns:
        Columns failed, measured, low, high (mean time until there is a leader, ms), quoted,
        p999_ms, p999_low_ms, p999_high_ms, quoted_p999_ms.

    Source: section 9.4.
    """
    points = [_raft(5, (30.0, 40.0), failed, 300.0) for failed, _, _ in QUOTED_WAN]
    found = _measure("elected_ms", points, trials=trials, seed=seed, threads=threads)
    found = [took - 35.0 for took in found]  # the timers start after the median delay
    rows = [
        (
            failed,
            float(took.mean()),
            *of_mean(took),
            mean_ms,
            float(np.quantile(took, 0.999)),
            *quantile_with_ends(took, 0.999)[::2],
            slowest_ms,
        )
        for (failed, mean_ms, slowest_ms), took in zip(QUOTED_WAN, found, strict=True)
    ]
    names = "failed measured low high quoted p999_ms p999_low_ms p999_high_ms quoted_p999_ms"
    return Reproduction(
        title="A cluster across a continent",
        quantity="mean time until there is a leader (ms)",
        x="failed",
        frame=_frame(rows, names),
    )


def overall(
    ranges: Sequence[float] = (2, 3, 4, 6, 8, 10, 15, 20, 30),
    trials: int = 5000,
    *,
    nodes: int = 5,
    failed: Sequence[int] = (1, 2),
    seed: int = 1,
    threads: int = 0,
) -> Reproduction:
    """The whole time without a leader over the range of the timeouts, both in one-way latencies.

    The range should be at least ten times the latency. A narrower range makes split votes
    common, and a wider one only adds waiting. The leader fails at a random moment
    of its heartbeat interval, which is half the minimum timeout.

    Args:
        ranges: Range of the timeouts in latencies; timeouts are from one range to two.
        trials: The number of trials for each setting.
        nodes: Members.
        failed: Numbers of failed servers, the leader included.
        seed: The seed of the sweep.
        threads: The number of threads, or 0 for all cores.

    Returns:
        Columns range, failed, measured, low, high, closed_form (E[E_s], which assumes that all
        terms are alike).

    Source: section 9.3.
    """
    latency_ms = 10.0
    for wide in ranges:
        real_number("ranges", wide, above=0)
    pairs = [(wide, down) for down in failed for wide in ranges]
    points = [
        _raft(
            nodes,
            latency_ms,
            down,
            wide * latency_ms,
            **{"experiment.at_ms": (0.0, wide * latency_ms / 2)},
        )
        for wide, down in pairs
    ]
    found = _measure("elected_ms", points, trials=trials, seed=seed, threads=threads)
    rows = []
    for (wide, down), times in zip(pairs, found, strict=True):
        # The source draws the crash from the arrival of the heartbeat, one latency after time 0.
        took, left = times / latency_ms - 1, nodes - down
        share, latency = split_vote_probability(nodes, left, 1 / wide), 1 / wide
        expected = (1 + 1 / (left + 1) + latency) / (1 - share) + latency - 0.25
        rows.append((wide, down, float(took.mean()), *of_mean(took), wide * expected))
    return Reproduction(
        title=f"Time without a leader, {nodes} servers",
        quantity="mean time until there is a leader (one-way latencies)",
        x="range",
        frame=_frame(rows, "range failed measured low high closed_form"),
        by="failed",
    )


def swim_detection(
    nodes: Sequence[int] = (3, 4, 6, 9, 14, 20, 32),
    trials: int = 20_000,
    *,
    seed: int = 1,
    threads: int = 0,
) -> Reproduction:
    """How many protocol periods of SWIM pass until somebody probes a crashed member.

    A member crashes when a period begins, no message is lost, and suspicion is off. So the first
    member that probes it declares it dead at the end of that period.

    Args:
        nodes: Sizes of the cluster, each 3 and up: with two there is nobody to be asked.
        trials: The number of trials for each size and each choice of targets.
        seed: The seed of the sweep.
        threads: The number of threads, or 0 for all cores.

    Returns:
        Columns nodes, targets ("drawn anew" or "round-robin"), measured, low, high, closed_form.

    Raises:
        ValueError: An argument is out of range; the message names it.

    Source: Das, Gupta and Motivala, SWIM, DSN 2002, section 3.1: e / (e - 1) periods in a large
    group; 4.3 for round-robin.
    """
    period_ms, ping_timeout_ms = 100.0, 20.0
    options = {
        "period_ms": period_ms,
        "ping_timeout_ms": ping_timeout_ms,
        "suspicion_timeout_ms": 0,
    }
    pairs = [(whole_number("nodes", n, 3, 1000), turn) for turn in (False, True) for n in nodes]
    points = [
        {
            "protocol": make_protocol("swim", count, {**options, "round_robin": in_turn}),
            "network.one_way_delay_ms": 1.0,
        }
        for count, in_turn in pairs
    ]
    found = _measure("detection_ms", points, _fail(1), trials=trials, seed=seed, threads=threads)
    rows = []
    for (count, in_turn), times in zip(pairs, found, strict=True):
        # Each member's first period begins within one period and a message delay of time 0.
        periods = np.floor((times - 1.0) / period_ms)
        expected = swim_detection_periods(count, round_robin=in_turn)
        targets = "round-robin" if in_turn else "drawn anew"
        rows.append((count, targets, float(periods.mean()), *of_mean(periods), expected))
    return Reproduction(
        title="SWIM: until somebody probes a crashed member",
        quantity="mean number of protocol periods",
        x="nodes",
        frame=_frame(rows, "nodes targets measured low high closed_form"),
        by="targets",
        limit=math.e / (math.e - 1),
    )


def _frame(rows: Sequence[tuple[Any, ...]], names: str) -> pd.DataFrame:
    return pd.DataFrame(rows, columns=names.split())


__all__: Sequence[str] = [
    "QUOTED_SPLITS",
    "QUOTED_WAN",
    "Reproduction",
    "first_timeouts",
    "overall",
    "split_votes",
    "swim_detection",
    "terms_needed",
    "wan",
]
