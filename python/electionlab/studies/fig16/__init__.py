"""The experiment behind Figure 16 of the Raft paper: how long a cluster is without a leader.

    >>> from electionlab.studies import fig16
    >>> result = fig16.run(trials=200, seed=16, curves=["150-300", "12-24"])
    >>> result
    Fig16(curves=150-300, 12-24; trials=200; model=fitted; seed=16)
    >>> bool(result.table()["mean_ms"].between(20, 250).all())
    True

docs/validation/fig16.md explains each modelling choice, and how far the curves are from the
published ones.
"""

from __future__ import annotations

import csv
import dataclasses
import importlib.resources
import math
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._util.attributes import public_module
from electionlab._util.call_errors import explained
from electionlab._util.progress import keep_on_ctrl_c, partial_result
from electionlab.delays import DelayLike, exponential, hyperexponential
from electionlab.experiments import leader_crash
from electionlab.model.network import Machine, Network, plain
from electionlab.protocols.catalog import make_protocol
from electionlab.sweeps.intervals import quantile_with_ends
from electionlab.sweeps.result import Sweep
from electionlab.sweeps.run import sweep

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

#: The election timeout ranges (ms) in the top panel of the Raft paper's Figure 16. They have the
#: same minimum and increasing randomness.
TOP: tuple[str, ...] = ("150-150", "150-151", "150-155", "150-175", "150-200", "150-300")
#: The election timeout ranges (ms) in the bottom panel of the Raft paper's Figure 16. The heartbeat
#: interval is always half the minimum timeout.
BOTTOM: tuple[str, ...] = ("12-24", "25-50", "50-100", "100-200", "150-300")
#: The timeout ranges of all ten curves. The range 150-300 appears in both panels of the figure, but
#: is listed only once.
CURVES: tuple[str, ...] = (*TOP, *(curve for curve in BOTTOM if curve not in TOP))

#: A trial is abandoned if the cluster has had no leader for this many ms. The limit is high because
#: the slowest election in the Raft paper took 528 s (with the timeout range 150-150 ms).
HORIZON_MS = 700_000.0
#: The terms of the entries in each of the five servers' logs. The leader, which will crash, and two
#: followers have all entries. The other two followers lack one entry, so the up-to-date servers
#: refuse to vote for them.
LOGS: tuple[tuple[int, ...], ...] = ((1, 1), (1, 1), (1, 1), (1,), (1,))


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Model:
    """The assumed delays of servers and links in the Figure 16 experiment.

    Attributes:
        name: The model's name, which appears in titles and tables.
        one_way_delay_ms: The delay, drawn for each message.
        write_delay_ms: The time to write a term or a vote to disk, drawn for each write.
        processing_ms: Time to handle a message; a server handles one after the other.
        timer_lateness_ms: How late an expired timer is handled.
        clock_drift_ppm: The range of clock drift, drawn for each server in each trial.
        timeout_policy: How a timeout is drawn; see ``Raft``.
    """

    name: str
    one_way_delay_ms: DelayLike
    write_delay_ms: DelayLike
    processing_ms: DelayLike
    timer_lateness_ms: DelayLike = 0.0
    clock_drift_ppm: float | tuple[float, float] = 0.0
    timeout_policy: str = "redrawn"


#: The default timing model. Its delays were fitted to the curves in the Raft paper's Figure 16.
FITTED = Model(
    name="fitted",
    one_way_delay_ms=exponential(0.04, min_ms=0.83),
    write_delay_ms=hyperexponential(0.15, 3.2, 0.4, min_ms=1.15),
    processing_ms=1.15,
    timer_lateness_ms=exponential(0.02),
    clock_drift_ppm=(-55.0, 55.0),
    timeout_policy="rounded",
)
#: A timing model with constant delays. The script bench/accuracy/fig16_scan.py found that these
#: delays best reproduce the Raft paper's Figure 16. This model does not round election timeouts to
#: whole milliseconds, because the paper mentions no rounding.
CONSTANT = Model(name="constant", one_way_delay_ms=1.0, write_delay_ms=0.75, processing_ms=2.0)
#: A model with constant latencies, and with timeouts rounded to whole milliseconds.
CONSTANT_WHOLE_MS = Model(
    name="constant_whole_ms",
    one_way_delay_ms=1.0,
    write_delay_ms=1.0,
    processing_ms=1.5,
    timeout_policy="rounded",
)
#: The timing models by name, for the command line.
MODELS: dict[str, Model] = {m.name: m for m in (FITTED, CONSTANT, CONSTANT_WHOLE_MS)}


# --- what was published ---------------------------------------------------------------------------


@dataclasses.dataclass(frozen=True)
class Published:
    """One curve of the Raft paper's Figure 16, with values digitised from the figure.

    Attributes:
        curve: Range of the election timeout: "150-300".
        trials: How many the authors ran.
        mean_ms: The mean time without a leader.
        min_ms: The shortest time without a leader.
        max_ms: The longest time that the figure shows.
        quantiles_ms: The quantiles by probability, as far as the figure shows the curve.
    """

    curve: str
    trials: int
    mean_ms: float
    min_ms: float
    max_ms: float
    quantiles_ms: Mapping[float, float]

    @property
    def ks_limit(self) -> float:
        """The largest Kolmogorov-Smirnov distance from this curve that sampling noise can explain.

        Noise alone exceeds this distance in only 5 % of cases. The distance depends on the number
        of trials that the Raft authors ran.
        """
        return 1.36 / math.sqrt(self.trials)


_QUANTILE_COLUMNS = {
    "p1": 0.01, "p5": 0.05, "p10": 0.1, "p25": 0.25, "p50": 0.5, "p75": 0.75, "p90": 0.9,
    "p95": 0.95, "p99": 0.99, "p999": 0.999,
}  # fmt: skip


def published() -> dict[str, Published]:
    """Returns the curves of the Raft paper's Figure 16, keyed by their range of timeouts.

    Source: D. Ongaro, Consensus: Bridging Theory and Practice, 2014, chapter 9 (CC BY 4.0),
    digitised from the vector graphics. The package's data/README.md explains how.
    """
    file = importlib.resources.files(__package__) / "data" / "fig16_digitized.csv"
    curves: dict[str, Published] = {}
    for row in csv.DictReader(file.read_text(encoding="utf-8").splitlines()):
        curve, mass = row["range_ms"], float(row["mass"])
        if curve in curves:
            # Skip the second row for the timeout range 150-300. Both panels of the figure show that
            # range, with the same quantiles.
            continue
        curves[curve] = Published(
            curve=curve,
            trials=100 if curve == "150-150" else 1000,
            mean_ms=float(row["mean"]),
            min_ms=float(row["min"]),
            max_ms=float(row["max"]),
            quantiles_ms={p: float(row[c]) for c, p in _QUANTILE_COLUMNS.items() if p <= mass},
        )
    return curves


def ks_distance(values: Any, quantiles: Mapping[float, float]) -> float:
    """Returns the Kolmogorov-Smirnov distance between a sample and the given quantiles.

    Args:
        values: One-dimensional; NaN stands for a value larger than all others.
        quantiles: Quantile by probability.

    Returns:
        The largest |F(q) - p|, where q is the given quantile for probability p, and F(q) is the
        share of the sample at or below q. This is a lower bound on the distance to the whole
        distribution.

    Raises:
        ValueError: The sample or the quantiles are empty.
    """
    # NumPy sorts NaN last, so missing values count as the largest.
    sample = np.sort(np.asarray(values, dtype=np.float64))
    if sample.ndim != 1 or sample.size == 0:
        raise ValueError(f"values={values!r}: must be one-dimensional and not empty")
    if not quantiles:
        raise ValueError("quantiles={}: must not be empty")
    if not all(math.isfinite(value) for item in quantiles.items() for value in item):
        raise ValueError(f"quantiles={quantiles!r}: must be finite numbers")
    known = int(np.count_nonzero(~np.isnan(sample)))
    at = np.searchsorted(sample[:known], list(quantiles.values()), side="right") / sample.size
    return float(np.max(np.abs(at - np.array(list(quantiles)))))


# --- the experiment -------------------------------------------------------------------------------


def _read_curve(curve: Any) -> tuple[float, float]:
    low, dash, high = str(curve).partition("-")
    try:
        bounds = float(low), float(high)
    except ValueError:
        bounds = math.nan, math.nan
    if not dash or not 2.0 <= bounds[0] <= bounds[1] < math.inf:
        raise ValueError(
            f"curves={curve!r}: must be ranges of the election timeout in ms, at least 2, such as "
            "150-300"
        )
    return bounds


@explained
def run(
    trials: int = 1000,
    seed: int = 16,
    curves: Iterable[str] | None = None,
    threads: int = 0,
    progress: bool | None = None,
    *,
    model: Model = FITTED,
    horizon_ms: float = HORIZON_MS,
) -> Fig16:
    """Crashes the leader in many trials, and measures how long it takes to replace it.

    There are five servers, and all of them have just handled a heartbeat. The leader crashes at a
    uniformly random moment in its heartbeat interval, which is half the minimum timeout. Two of the
    four survivors have logs that are too short to win. A trial ends when all four follow the new
    leader.

    Args:
        trials: The number of trials per curve, at least 1.
        seed: Determines every trial, regardless of the number of threads. At least 0.
        curves: Election timeout ranges such as "150-300". By default, the ten in the paper. Other
            ranges work too, but have no published curve.
        threads: The number of threads, or 0 for one per core.
        progress: Whether to show a progress bar. By default, one appears after 2 s.
        model: The timing of servers and links.
        horizon_ms: A trial is abandoned if it has no leader this long after the crash in
            `Fig16.sweep`.

    Returns:
        The failover time of every trial.

    Raises:
        KeyboardInterrupt: Ctrl-C was pressed. `partial_result` then has the finished trials.
        ValueError: An argument is out of range; the message names it.

    Source: Ongaro and Ousterhout, USENIX ATC 2014, section 9.3 and Figure 16.
    """
    if not isinstance(model, Model):
        raise ValueError(f"model={model!r}: must be an electionlab.studies.fig16.Model")
    if isinstance(curves, str):
        curves = [curves]
    ranges = {str(curve): _read_curve(curve) for curve in (CURVES if curves is None else curves)}
    if not ranges:
        raise ValueError("curves=[]: must name at least one, such as 150-300")

    def figure(found: Sweep) -> Fig16:
        # The sweep draws the crash from the sending of a heartbeat, but the model from its
        # handling. The leader is silent in between, so the later crash only shortens each failover
        # by this lag.
        lag_ms = sum(
            float(np.median(_core.draw_distribution(plain(delay), 10_001, 0)))
            for delay in (model.one_way_delay_ms, model.processing_ms)
        )
        times = {
            curve: point.column("agreed_ms") - lag_ms
            for curve, point in zip(ranges, found, strict=True)
            if any(point.trials)
        }
        return Fig16(seed, model, times, found, float(horizon_ms))

    with keep_on_ctrl_c(lambda: partial_result() and figure(partial_result())):
        found = sweep(
            make_protocol(
                "raft",
                5,
                {
                    "timeout_policy": model.timeout_policy,
                    "tick_ms": 1.0,
                    "logs": [*map(list, LOGS)],
                },
            ),
            [
                {"election_timeout_ms": (low, high), "heartbeat_interval_ms": low / 2}
                for low, high in ranges.values()
            ],
            # In the Raft authors' experiment, all servers received a heartbeat at the same instant
            # before the leader crashed. after_heartbeats=0 reproduces that synchronised start.
            experiment=leader_crash(after_heartbeats=0, initial_leader=1, horizon_ms=horizon_ms),
            network=Network(one_way_delay_ms=model.one_way_delay_ms),
            machine=Machine(
                write_delay_ms=model.write_delay_ms,
                processing_ms=model.processing_ms,
                timer_lateness_ms=model.timer_lateness_ms,
                clock_drift_ppm=model.clock_drift_ppm,
            ),
            metrics=["agreed_ms"],
            trials=trials,
            seed=seed,
            threads=threads,
            progress=progress,
        )
    return figure(found)


_STATISTICS: dict[str, Callable[[npt.NDArray[np.float64]], Any]] = {
    "mean": np.mean,
    "min": np.min,
    "p50": lambda times: quantile_with_ends(times, 0.5)[1],
    "p99": lambda times: quantile_with_ends(times, 0.99)[1],
    "max": np.max,
}


@dataclasses.dataclass(frozen=True, eq=False, repr=False)
class Fig16:
    """The result of the Figure 16 experiment: the failover time of every trial, for each curve.

    Attributes:
        seed: The random seed of the trials.
        model: The timing of servers and links.
        failover_ms: For each curve, a float64 array with the time from the crash until all
            survivors follow the new leader. Abandoned trials are NaN.
        sweep: The sweep that ran the trials. Its crashes come earlier by the time that a heartbeat
            takes to arrive and be handled, so its ``agreed_ms`` is longer by that much.
        horizon_ms: The time after which a trial was abandoned.
    """

    seed: int
    model: Model
    failover_ms: dict[str, npt.NDArray[np.float64]]
    sweep: Sweep
    horizon_ms: float

    @property
    def curves(self) -> tuple[str, ...]:
        """Names of the curves that were run."""
        return tuple(self.failover_ms)

    @property
    def interrupted(self) -> bool:
        """Whether Ctrl-C stopped the experiment early. Finished trials are kept."""
        return self.sweep.interrupted

    @property
    def censored(self) -> dict[str, int]:
        """For each curve, the number of trials that found no leader within the time limit."""
        return {c: int(np.count_nonzero(np.isnan(t))) for c, t in self.failover_ms.items()}

    def __repr__(self) -> str:
        counts = sorted({len(times) for times in self.failover_ms.values()})
        return (
            f"Fig16(curves={', '.join(self.curves)}; trials={', '.join(map(str, counts))}; "
            f"model={self.model.name}; seed={self.seed})"
        )

    def to_frame(self) -> pd.DataFrame:
        """Returns a DataFrame with one row per trial.

        Returns:
            The columns are curve (a category), trial (from 0 within each curve), failover_ms (NaN
            for an abandoned trial) and censored.
        """
        import pandas as pd

        sizes = [len(times) for times in self.failover_ms.values()]
        times = np.concatenate([*self.failover_ms.values(), np.empty(0)])
        codes = np.repeat(np.arange(len(sizes)), sizes)
        names = pd.Index(self.curves, dtype="str")
        return pd.DataFrame(
            {
                "curve": pd.Categorical.from_codes(codes.tolist(), categories=names),
                "trial": np.concatenate([*map(np.arange, sizes), np.empty(0, dtype=np.int64)]),
                "failover_ms": times,
                "censored": np.isnan(times),
            }
        )

    def table(self) -> pd.DataFrame:
        """Compares the simulated curves with the published ones.

        Returns:
            One row per curve, with trials, mean_ms, min_ms, p50_ms, p99_ms, max_ms, censored (the
            share of abandoned trials), the matching published_... columns, ks (see `ks_distance`)
            and ks_limit (like `Published.ks_limit`, but for the noise of both samples). An
            abandoned trial counts with the time limit. A column such as mean_at_least then marks
            the lower bounds. Published columns are NaN for curves that are not in the paper.
        """
        import pandas as pd

        known = published()
        lines = []
        for curve, times in self.failover_ms.items():
            beside, own_limit = known.get(curve), 1.36 / math.sqrt(len(times))
            lines.append(
                {
                    "curve": curve,
                    "trials": len(times),
                    **_statistics(times, self.horizon_ms),
                    "censored": float(np.isnan(times).mean()),
                    "published_trials": beside.trials if beside else 0,
                    "published_mean_ms": beside.mean_ms if beside else math.nan,
                    "published_min_ms": beside.min_ms if beside else math.nan,
                    "published_p50_ms": beside.quantiles_ms[0.5] if beside else math.nan,
                    "published_p99_ms": beside.quantiles_ms[0.99] if beside else math.nan,
                    "published_max_ms": beside.max_ms if beside else math.nan,
                    "ks": ks_distance(times, beside.quantiles_ms) if beside else math.nan,
                    "ks_limit": math.hypot(beside.ks_limit, own_limit) if beside else math.nan,
                }
            )
        return pd.DataFrame(lines)

    def __str__(self) -> str:
        times = ("mean ms", "median ms", "99 % ms", "max ms")
        head = ("range ms", "trials", *times, "none", "KS", "limit")
        cells = [head, ("", "", *["sim | paper"] * 4, "found", "", "5 %")]
        for line in self.table().to_dict("records"):
            pairs = [
                f"{_simulated_text(line, m)} | {_format_ms(line[f'published_{m}_ms'])}"
                for m in ("mean", "p50", "p99", "max")
            ]
            share = f"{100 * line['censored']:.1f} %" if line["censored"] else "0"
            beside = line["published_trials"] > 0
            distance = f"{line['ks']:.3f}" if beside else "-"
            limit = f"{line['ks_limit']:.3f}" if beside else "-"
            cells.append((line["curve"], f"{line['trials']:,}", *pairs, share, distance, limit))
        widths = [max(len(row[i]) for row in cells) for i in range(len(head))]
        shown = [
            "  ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])]).rstrip()
            for row in cells
        ]
        return "\n".join([*shown[:2], "-" * max(map(len, shown)), *shown[2:]])

    def _repr_html_(self) -> str:
        table = self.table()
        for name in _STATISTICS:
            table[f"{name}_ms"] = [_simulated_text(row, name) for row in table.to_dict("records")]
            del table[f"{name}_at_least"]
        return str(table.to_html(index=False, float_format=lambda v: f"{v:,.3f}"))

    def plot(self, ax: tuple[Axes, Axes] | None = None, *, size: Size | None = None) -> Axes:
        """Draws both panels, with simulated curves as lines and published values as markers.

        Args:
            ax: Two axes, for the top and the bottom panel, or None for a new figure.
            size: The format of a new figure: "screen" (the default), "paper" or "slide".

        Returns:
            The top panel. Its ``figure`` holds both.
        """
        from electionlab.studies.fig16.plot import plot_fig16

        return plot_fig16(self, (TOP, BOTTOM), published(), ax=ax, size=size)


def _statistics(times: npt.NDArray[np.float64], horizon_ms: float) -> dict[str, float]:
    """Returns each of `_STATISTICS`, and whether abandoned trials (NaN) make it a lower bound."""
    found: dict[str, float] = {}
    for name, statistic in _STATISTICS.items():
        found[f"{name}_ms"] = float(statistic(np.nan_to_num(times, nan=horizon_ms)))
        found[f"{name}_at_least"] = math.isinf(statistic(np.nan_to_num(times, nan=math.inf)))
    return found


def _simulated_text(line: Mapping[Any, Any], statistic: str) -> str:
    return ("> " if line[f"{statistic}_at_least"] else "") + _format_ms(line[f"{statistic}_ms"])


def _format_ms(value: float) -> str:
    return "-" if math.isnan(value) else f"{value:,.1f}"


__all__ = [
    "CONSTANT",
    "CONSTANT_WHOLE_MS",
    "FITTED",
    "Fig16",
    "Model",
    "Published",
    "ks_distance",
    "published",
    "run",
]

public_module(__name__)
