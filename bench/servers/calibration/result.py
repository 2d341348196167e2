"""Holds real and simulated failover times, and measures how far their distributions differ."""

from __future__ import annotations

import dataclasses
import os
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from electionlab._util.untrusted import check_printable, parse_json, read_text, shown

if TYPE_CHECKING:
    from matplotlib.axes import Axes

Floats = npt.NDArray[np.float64]
#: The reported quantiles: the minimum, the median, the 90th percentile and the maximum.
QUANTILES = (0.0, 0.5, 0.9, 1.0)
#: The verb that describes each fault in the printed result, as in "leader killed".
FAULTS = {"crash": "killed", "pause": "paused"}


@dataclasses.dataclass(frozen=True)
class Measured:
    """The failover times that were measured on a real system.

    Attributes:
        name: What was measured: "etcd", "zookeeper", "etcd-lease" or "zk-session".
        fault: What was done to leaders: "crash" or "pause".
        system: Servers, versions and settings.
        real_ms: The time from each fault to the next leader.
        real_epochs: How much each election raised the epoch (etcd's term). Empty if not applicable.
        since_renewal_ms: The time from the last renewal of the lease or session to the next leader.
            Empty if not applicable.
    """

    name: str
    fault: str
    system: dict[str, Any]
    real_ms: Floats
    real_epochs: tuple[int, ...] = ()
    since_renewal_ms: Floats = dataclasses.field(default_factory=lambda: np.array([]))

    @staticmethod
    def load(path: str | os.PathLike[str]) -> Measured:
        """Reads measurements from a file with the calibration command's ``--json`` output.

        Raises:
            ValueError: The file is not a calibration.
            OSError: It cannot be read.
        """
        try:
            found = parse_json(read_text(path))
            check_printable("a name", found)
            name, fault, system = found["calibration"], found["fault"], dict(found["system"])
            real, epochs = found["real_ms"], found["real_epochs"]
            since = found["since_renewal_ms"]
            arrays = [np.array(values, dtype=np.float64) for values in (real, epochs, since)]
        except (KeyError, TypeError, ValueError, OverflowError) as error:
            raise ValueError(f"{shown(path)}: not a calibration: {shown(repr(error))}") from None
        if any(a.ndim != 1 or not np.isfinite(a).all() for a in arrays) or len(arrays[0]) < 2:
            raise ValueError(
                f"{path}: not a calibration: failover times must be two numbers or more"
            )
        return Measured(name, fault, system, arrays[0], tuple(map(int, arrays[1])), arrays[2])


@dataclasses.dataclass(frozen=True)
class Formula:
    """Predicts the time from a lease's last renewal to its expiry, as a uniform distribution.

    Attributes:
        text: The rule.
        low_ms: The lower end.
        high_ms: The upper end.
    """

    text: str
    low_ms: float
    high_ms: float

    def distance(self, values_ms: Floats) -> float:
        """The Kolmogorov-Smirnov distance between the values and the predicted distribution."""
        from scipy import stats

        uniform = stats.uniform(self.low_ms, self.high_ms - self.low_ms)
        return float(stats.ks_1samp(values_ms, uniform.cdf, method="asymp").statistic)


@dataclasses.dataclass(frozen=True)
class Calibration:
    """The failover times of a real system, compared with a simulation and with a naive model.

    The naive model is what you would expect from the configured timeout alone.

    Attributes:
        measured: The measurements from the real system.
        simulated_ms: The simulated times from the fault to the next leader.
        naive_ms: The same times according to the naive model.
        naive: A description of the naive model.
        simulated_epochs: By how much each simulated election raised the epoch.
        formula: The rule for the time since the last renewal, where there is one.
    """

    measured: Measured
    simulated_ms: Floats
    naive_ms: Floats
    naive: str
    simulated_epochs: tuple[int, ...] = ()
    formula: Formula | None = None

    @property
    def name(self) -> str:
        """The name of the measured system: "etcd", "zookeeper", "etcd-lease" or "zk-session"."""
        return self.measured.name

    @property
    def real_ms(self) -> Floats:
        """The real times from the fault to the next leader."""
        return self.measured.real_ms

    @property
    def limit(self) -> float:
        """The largest `distance` between real and simulated failover times that chance can explain.

        A correct model stays below this distance in 95% of cases.

        The limit is 1.36 / sqrt(n) for n real failover times. This one-sample limit applies because
        there are so many simulated runs that their distribution is effectively known.
        """
        return 1.36 / float(np.sqrt(len(self.real_ms)))

    @property
    def distance(self) -> float:
        """The Kolmogorov-Smirnov distance between real and simulated failover times."""
        return _distance(self.real_ms, self.simulated_ms)

    @property
    def naive_distance(self) -> float:
        """The Kolmogorov-Smirnov distance between the real failover times and the naive model."""
        return _distance(self.real_ms, self.naive_ms)

    @property
    def formula_distance(self) -> float:
        """The Kolmogorov-Smirnov distance between the predicted and the measured lease lifetimes.

        A lifetime counts from the lease's last renewal, and `formula` predicts it. The distance is
        NaN if there is no formula or no such measurement.
        """
        if self.formula is None or not len(self.measured.since_renewal_ms):
            return float("nan")
        return self.formula.distance(self.measured.since_renewal_ms)

    def interval(self, model_ms: Floats) -> tuple[float, float]:
        """A 95% interval for the true distance between real and modelled failover times.

        The distance is the Kolmogorov-Smirnov statistic. The measured distribution lies within
        `limit` of the true one, so the measured distance is wrong by at most that much.
        """
        distance = _distance(self.real_ms, model_ms)
        return max(0.0, distance - self.limit), min(1.0, distance + self.limit)

    def to_dict(self) -> dict[str, Any]:
        """Returns all results as a dictionary for JSON."""

        def about(values: Floats) -> dict[str, float]:
            names = ("least", "median", "p90", "most")
            found = np.quantile(values, QUANTILES)
            return {"runs": len(values), **dict(zip(names, map(float, found), strict=True))}

        return {
            "calibration": self.name,
            "fault": self.measured.fault,
            "system": self.measured.system,
            "unit": "ms",
            "real": about(self.real_ms),
            "simulated": about(self.simulated_ms),
            "naive": {"model": self.naive, **about(self.naive_ms)},
            "ks_distance": self.distance,
            "ks_interval": self.interval(self.simulated_ms),
            "ks_distance_naive": self.naive_distance,
            "ks_interval_naive": self.interval(self.naive_ms),
            "ks_limit": self.limit,
            "more_than_one_epoch": {
                "real": share_above_one(self.measured.real_epochs),
                "simulated": share_above_one(self.simulated_epochs),
            },
            "formula": None
            if self.formula is None
            else {**dataclasses.asdict(self.formula), "ks_distance": self.formula_distance},
            "real_ms": np.round(self.real_ms, 3).tolist(),
            "real_epochs": list(self.measured.real_epochs),
            "since_renewal_ms": np.round(self.measured.since_renewal_ms, 3).tolist(),
        }

    def __str__(self) -> str:
        about = self.measured
        settings = ", ".join(f"{key} {value}" for key, value in about.system.items())
        lines = [f"{self.name}: leader {FAULTS[about.fault]} {len(self.real_ms)} times", settings]
        columns = f"{'least':>8}{'median':>8}{'90 %':>8}{'most':>8}"
        lines.append(f"\n{'until the next leader [ms]':28}{columns}")
        every = (("real", self.real_ms), ("simulated", self.simulated_ms), ("naive", self.naive_ms))
        for name, values in every:
            numbers = "".join(f"{x:8.0f}" for x in np.quantile(values, QUANTILES))
            lines.append(f"{name:28}{numbers}")
        lines.append("")
        for name, values in every[1:]:
            d = _distance(self.real_ms, values)
            low, high = self.interval(values)
            lines.append(
                f"KS distance of {name}: {d:.3f} [{low:.3f}, {high:.3f}], {self._verdict(d)}"
            )
        lines.append(f"naive: {self.naive}")
        if about.real_epochs:
            real, simulated = map(share_above_one, (about.real_epochs, self.simulated_epochs))
            word = "term" if self.name == "etcd" else "epoch"
            lines.append(f"needed more than one {word}: real {real:.1%}, simulated {simulated:.1%}")
        if self.formula is not None and len(about.since_renewal_ms):
            numbers = "".join(f"{x:8.0f}" for x in np.quantile(about.since_renewal_ms, QUANTILES))
            rule = self.formula
            uniform = [rule.low_ms + q * (rule.high_ms - rule.low_ms) for q in QUANTILES]
            lines += [
                f"\n{'since the last renewal [ms]':28}{columns}",
                f"{'real':28}{numbers}",
                f"{'formula':28}" + "".join(f"{x:8.0f}" for x in uniform),
                f"formula: {rule.text}",
                f"KS distance of formula: {self.formula_distance:.3f}, "
                f"{self._verdict(self.formula_distance)}",
            ]
        return "\n".join(lines)

    def _verdict(self, distance: float) -> str:
        return f"{'within' if distance <= self.limit else 'beyond'} {self.limit:.3f}"

    def plot(self, *, ax: Axes | None = None) -> Axes:
        """Plots the real and modelled failover times; see `bench.servers.calibration.plot`."""
        from bench.servers.calibration.plot import plot_calibration

        return plot_calibration(self, ax=ax)


def _distance(one: Floats, other: Floats) -> float:
    from scipy import stats

    return float(stats.ks_2samp(one, other, method="asymp").statistic)


def share_above_one(epochs: tuple[int, ...]) -> float:
    """Returns the fraction of failovers in which the epoch (term) rose by more than one.

    ``epochs`` has the rise in each failover. The result is NaN if ``epochs`` is empty.
    """
    return float(np.mean(np.array(epochs) > 1)) if epochs else float("nan")
