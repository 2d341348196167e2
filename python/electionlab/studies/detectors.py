"""Measures the trade-off between fast failure detection and false alarms.

    >>> import electionlab as el
    >>> quality = el.sweeps.formulas.nfd_s_quality(
    ...     heartbeat_interval_ms=100, freshness_shift_ms=150,
    ...     one_way_delay_ms=el.delays.exponential(20),
    ...     loss_probability=0.01)
    >>> round(quality.mistake_recurrence_ms), round(quality.mistake_duration_ms, 2)
    (104934, 24.14)

docs/guides/detectors.md defines the metrics and shows the curve.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._util.call_errors import explained
from electionlab._util.progress import keep_on_ctrl_c, partial_result
from electionlab._util.text import counted
from electionlab._util.validation import milliseconds, real_number
from electionlab.delays import Delay, lognormal
from electionlab.experiments import watch
from electionlab.model.network import Machine, Network
from electionlab.protocols.catalog import make_protocol
from electionlab.sweeps import intervals
from electionlab.sweeps.estimates import Estimate
from electionlab.sweeps.formulas import nfd_s_quality
from electionlab.sweeps.plot_text import describe_links, links_between
from electionlab.sweeps.result import Sweep
from electionlab.sweeps.run import sweep

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

Array = npt.NDArray[np.float64]

#: Maps each failure detector to its tuning option in ``HeartbeatElection``. A higher value gives
#: fewer false alarms but slower detection.
PARAMETERS: dict[str, str] = {
    "fixed": "timeout_ms",
    "nfd_s": "freshness_shift_ms",
    "nfd_e": "freshness_margin_ms",
    "phi": "phi_threshold",
}
#: The parameter values that `detector_curve` tries by default, from fast to slow detection.
DEFAULT_VALUES: dict[str, tuple[float, ...]] = {
    "fixed": (55, 60, 75, 90, 110, 130, 150, 175, 200, 225, 250),
    "nfd_s": (20, 40, 60, 80, 100, 125, 150, 175, 200, 225),
    "nfd_e": (0, 15, 30, 50, 75, 100, 125, 150, 175, 200),
    "phi": (0.4, 0.6, 0.8, 1, 1.5, 2, 2.5, 3, 4, 5, 6.5, 8),
}
#: The default link of `detector_curve`. The link is deliberately poor. Half of all messages take
#: more than 20 ms, 1 % take more than 205 ms, and 2 % are lost.
JITTERY = Network(one_way_delay_ms=lognormal(20.0, 1.0), loss_probability=0.02)


def _summarise_trials(
    detector: str, value: float, table: Mapping[str, Any], observe_ms: float, horizon_ms: float
) -> dict[str, Any]:
    mistakes = np.asarray(table["mistakes"])
    suspected = np.asarray(table["suspected_ms"])
    found = np.asarray(table["detection_ms"])
    # A crash that was not detected counts with the horizon, which is a lower bound of its time.
    undetected = int(np.count_nonzero(np.isnan(found)))
    times = np.nan_to_num(found, nan=horizon_ms)
    seconds = observe_ms / 1e3
    total = int(mistakes.sum())
    rate = intervals.of_rate(mistakes, seconds)
    # The confidence intervals for accuracy and for mean false alarm duration need at least five
    # false alarms. With fewer, both intervals are NaN.
    nothing = math.nan, math.nan
    few = total < 5
    lasting = nothing if few else intervals.of_ratio(suspected, mistakes)
    right = 1 - suspected / observe_ms
    accuracy = nothing if few else intervals.of_mean(right)
    line: dict[str, Any] = {
        "detector": detector,
        "parameter": PARAMETERS[detector],
        "value": value,
        "trials": int(mistakes.size),
        "detection_ms": float(times.mean()),
        "detection_at_least": undetected > 0,
    }
    line["detection_low_ms"], line["detection_high_ms"] = intervals.of_mean(times)
    if undetected:
        line["detection_high_ms"] = math.inf
    slowest_last = np.nan_to_num(found, nan=math.inf)
    for name, percent in (("p50", 50), ("p95", 95), ("p99", 99), ("max", 100)):
        time = np.percentile(slowest_last, percent, method="higher" if undetected else "linear")
        line[f"detection_{name}_ms"] = horizon_ms if math.isinf(time) else float(time)
        line[f"detection_{name}_at_least"] = math.isinf(time)
    line["undetected"] = undetected
    line["observed_s"] = seconds * mistakes.size
    line["mistakes"] = total
    line["mistakes_per_s"] = total / (seconds * mistakes.size)
    line["mistakes_low_per_s"], line["mistakes_high_per_s"] = rate
    line["recurrence_ms"] = seconds * 1e3 * mistakes.size / total if total else math.inf
    line["duration_ms"] = float(suspected.sum()) / total if total else math.nan
    line["duration_low_ms"], line["duration_high_ms"] = lasting
    line["accuracy"] = float(right.mean())
    line["accuracy_low"], line["accuracy_high"] = accuracy
    return line


def _nfd_s_rate(network: Network, machine: Machine, interval_ms: float, shift_ms: float) -> float:
    """Returns the exact mistakes per second of NFD-S, or NaN if the formula does not apply.

    It requires that all heartbeats have independent, identically distributed delays and losses.
    """
    n, config = network, network.to_config()
    delay, fifo = config.get("one_way_delay_ms"), config.get("fifo")
    is_plain = not (n.duplicate_probability or n.reorder_probability or fifo or n.links)
    if not is_plain or n.retransmission_timeout_ms or delay is None or machine != Machine():
        return math.nan
    return nfd_s_quality(
        heartbeat_interval_ms=interval_ms,
        freshness_shift_ms=shift_ms,
        one_way_delay_ms=Delay(_core.check_distribution(delay, "one_way_delay_ms")),
        loss_probability=n.loss_probability or 0.0,
    ).mistakes_per_s


def estimates_of(row: Mapping[Any, Any]) -> tuple[Estimate, Estimate]:
    """Returns the mean detection time and the mistakes per second in a row of `detector_curve`."""
    time = row["detection_ms"], row["detection_low_ms"], row["detection_high_ms"]
    rate = row["mistakes_per_s"], row["mistakes_low_per_s"], row["mistakes_high_per_s"]
    return (
        Estimate(*time, row["trials"], row["undetected"], at_least=row["undetected"] > 0),
        Estimate(*rate, row["trials"], 0),
    )


def _read_detectors(
    detectors: Mapping[str, Sequence[float] | None] | Iterable[str] | str | None,
) -> dict[str, tuple[float, ...]]:
    if detectors is None:
        return dict(DEFAULT_VALUES)
    if isinstance(detectors, str):
        detectors = [detectors]
    chosen = detectors if isinstance(detectors, Mapping) else dict.fromkeys(detectors)
    values: dict[str, tuple[float, ...]] = {}
    for name, given in chosen.items():
        if name not in PARAMETERS:
            raise ValueError(f"detectors={name!r}: must be some of {', '.join(PARAMETERS)}")
        points = DEFAULT_VALUES[name] if given is None else tuple(given)
        values[name] = tuple(real_number(f"detectors[{name!r}]", value) for value in points)
    if not any(values.values()):
        raise ValueError("detectors={}: must name at least one, with a value")
    return values


@explained
def detector_curve(
    detectors: Mapping[str, Sequence[float] | None] | Iterable[str] | str | None = None,
    *,
    network: Network | None = None,
    machine: Machine | None = None,
    heartbeat_interval_ms: float = 50.0,
    options: Mapping[str, Any] | None = None,
    trials: int = 200,
    observe_ms: float = 30_000.0,
    warm_up_ms: float | None = None,
    horizon_ms: float = 10_000.0,
    seed: int = 1,
    threads: int = 0,
    progress: bool | None = None,
) -> pd.DataFrame:
    """Measures detection time and false alarms for several failure detectors.

    In each trial, node 2 monitors node 1 with the ``HeartbeatElection`` protocol. Node 2 counts as
    suspecting node 1 whenever it does not follow node 1 as its leader. After a warm-up, node 1
    stays up for an observation period, so every suspicion is a mistake. Then node 1 crashes at a
    uniformly random moment in a heartbeat interval. The detection time runs from the crash until
    node 2 suspects it permanently.

    Args:
        detectors: Detector names, or a dict that also gives the values to try for each one's
            parameter (see `PARAMETERS`), such as ``{"fixed": [100, 200], "phi": [1, 8]}``. The
            default is all four detectors.
        network: The link's settings, `JITTERY` by default.
        machine: The disk, clock and processing settings of both nodes.
        heartbeat_interval_ms: Time between heartbeats (eta).
        options: More options of ``HeartbeatElection``, such as ``{"phi_window": 1000}``.
        trials: Number of trials per detector and parameter value.
        observe_ms: How long mistakes are counted in each trial.
        warm_up_ms: The time before counting begins. By default it is at least 5 s, and long enough
            to fill the detector's window.
        horizon_ms: How long a trial continues after the crash.
        seed: The random seed. The result does not depend on the number of threads.
        threads: The number of threads; 0 uses all cores.
        progress: Whether to show a progress bar. By default it appears after 2 s.

    Returns:
        One row per detector and parameter value, which `plot_detector_curve` draws. The columns
        detector, parameter, value, trials, observed_s and seed describe the experiment.

        detection_ms is the mean detection time (see also _p50, _p95, _p99 and _max). undetected
        counts the trials in which the crashed node was still trusted at the horizon. They count
        with the horizon, and a column such as detection_at_least or detection_p95_at_least marks
        the values that are then only lower bounds.

        mistakes counts false alarms, and mistakes_per_s is their rate (1 / T_MR).
        exact_mistakes_per_s is the closed form for NFD-S, or NaN where that does not apply.
        recurrence_ms is the mean T_MR and duration_ms the mean T_M; without mistakes they are inf
        and NaN. accuracy (P_A) is the fraction of time during which the detector was right.

        Columns with _low and _high hold 95% confidence limits. For duration and accuracy, these are
        NaN if there were fewer than five mistakes.

    Raises:
        ValueError: An argument is out of range; the message names it.
        KeyboardInterrupt: Ctrl-C was pressed. `partial_result` then has the finished rows.
    """
    import pandas as pd

    values = _read_detectors(detectors)
    interval = milliseconds("heartbeat_interval_ms", heartbeat_interval_ms)
    experiment = watch(warm_up_ms=warm_up_ms, observe_ms=observe_ms, horizon_ms=horizon_ms)
    link, nodes = network or JITTERY, machine or Machine()
    lines: list[dict[str, Any]] = []

    def rows_of(found: Sweep) -> list[dict[str, Any]]:
        return [
            {
                **_summarise_trials(
                    name,
                    value,
                    {n: point.column(n) for n in point.metrics},
                    float(experiment.observe_ms),
                    horizon_ms,
                ),
                "exact_mistakes_per_s": _nfd_s_rate(link, nodes, interval, value)
                if name == "nfd_s"
                else math.nan,
                "seed": seed,
            }
            for value, point in zip(tried, found, strict=True)
            if point.trials == (trials,)
        ]

    def table(lines: list[dict[str, Any]]) -> pd.DataFrame:
        curve = pd.DataFrame(lines)
        delay, loss = describe_links(links_between(link.to_config(), [(1, 2), (2, 1)]))
        curve.attrs["caption"] = (
            f"heartbeat {interval:g} ms, {delay}, {loss or '0 % loss'}; "
            f"{counted(trials, 'trial')} of {experiment.observe_ms / 1000:g} s, seed {seed}"
        )
        return curve

    def so_far() -> pd.DataFrame | None:
        finished = lines + (rows_of(found) if (found := partial_result()) else [])
        return table(finished) if finished else None

    for name, chosen in values.items():
        if not chosen:
            continue
        parameter, tried = PARAMETERS[name], list(dict.fromkeys(chosen))
        given = {**(options or {}), "detector": name, parameter: tried[0]}
        heartbeat = make_protocol(
            "heartbeat_election", 2, {**given, "heartbeat_interval_ms": interval}
        )
        with keep_on_ctrl_c(so_far):
            found = sweep(
                heartbeat,
                {parameter: tried},
                experiment=experiment,
                network=link,
                machine=nodes,
                trials=trials,
                seed=seed,
                threads=threads,
                progress=progress,
            )
        lines += rows_of(found)
    return table(lines)


@explained
def plot_detector_curve(
    curve: pd.DataFrame, *, ax: Axes | None = None, size: Size | None = None
) -> Axes:
    """Draws the mean detection time against the mistakes per second, as `Tradeoff.plot` does.

    The best detectors are in the lower left.

    Args:
        curve: The result of `detector_curve`, or some of its rows.
        ax: The axes to draw on. By default a new figure is created. If panels share an axis, the
            last one sets its limits, which can hide the marks of the others.
        size: The format of a new figure: "screen" (the default), "paper", "column" or "slide".

    Raises:
        ValueError: ``curve`` is not such a table, or it would rename a place on the x axis of
            ``ax``, such as an earlier plot's strip for unknown rates.
    """
    from electionlab.plot.tradeoff import Mark, plot_tradeoff

    if "exact_mistakes_per_s" not in getattr(curve, "columns", ()):
        raise ValueError(f"curve={type(curve).__name__}: must be a table from detector_curve")
    marks = []
    for detector, rows in curve.groupby("detector", sort=False):
        ends = " to ".join(f"{end:g}" for end in sorted({rows["value"].min(), rows["value"].max()}))
        name = f"{detector}, {PARAMETERS[str(detector)]} {ends}"
        for row in rows.sort_values("value").to_dict("records"):
            # Where no mistake was seen, the exact rate may lie many powers of ten off the axis.
            exact = row["exact_mistakes_per_s"] if row["mistakes"] else math.nan
            marks.append(Mark(*estimates_of(row), colour=name, shape=name, other_rate=exact))
    return plot_tradeoff(
        marks,
        x_label="mistakes per second (1 / T_MR)",
        y_label="mean detection time of a crash (ms)",
        title="Faster detection causes more false alarms",
        caption=curve.attrs.get("caption"),
        other_name="nfd_s, closed form",
        ax=ax,
        size=size,
    )
