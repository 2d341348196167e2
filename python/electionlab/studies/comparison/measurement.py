"""An estimate of one metric, with the protocol and the fault that it belongs to."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Sequence
from typing import TYPE_CHECKING

from electionlab._util.text import significant
from electionlab.sweeps.chunks import Columns
from electionlab.sweeps.estimates import HORIZON, Estimate, Statistic, estimate

if TYPE_CHECKING:
    import pandas as pd

#: The estimate of a metric that does not apply, such as a failover of a ring that elects once.
NOT_APPLICABLE = Estimate(math.nan, math.nan, math.nan, 0, 0)

_COLUMNS = (
    "protocol", "requirement", "metric", "fault", "nodes", "value", "at_least", "low", "high",
    "trials", "censored", "warning", "seed",
)  # fmt: skip


@dataclasses.dataclass(frozen=True, kw_only=True)
class Measurement(Estimate):
    """An `electionlab.sweeps.Estimate` of one metric, in which each run is a trial.

    A run that did not finish in time is ``censored``, and counts with what it had reached by then.
    If such runs could change ``value``, it is only a lower bound, and ``at_least`` is true.
    ``value`` is NaN only if the metric does not apply. ``low`` and ``high`` are NaN if there is no
    interval, as for a cost that was the same in all runs.

    Attributes:
        protocol: The name of the protocol.
        requirement: What it is about: "uniqueness", "liveness", "fault tolerance", "performance",
            "stability" or "fairness".
        metric: The name of the metric, including its unit.
        fault: The name of the fault, or "" for none.
        nodes: The cluster size.
        seed: The seed of the comparison. Run i has the seed ``seed + i * 2**64``.
    """

    protocol: str
    requirement: str
    metric: str
    fault: str
    nodes: int
    seed: int

    @property
    def unfinished(self) -> str:
        """A text such as "3 of 100 unfinished", or "" if every run finished."""
        return f"{self.censored} of {self.trials} unfinished" if self.censored else ""

    def __str__(self) -> str:
        if math.isnan(self.value):
            return "does not apply"
        text = f"{self.sign}{significant(self.value, 4)}"
        if not math.isnan(self.low):
            text += f" [{significant(self.low, 4)}, {significant(self.high, 4)}]"
        return f"{text} ({self.unfinished})" if self.censored else text


def frame_of(measurements: Sequence[Measurement]) -> pd.DataFrame:
    """Returns one row per measurement, with the columns of `Measurement`."""
    import pandas as pd

    return pd.DataFrame([vars(one) for one in measurements], columns=list(_COLUMNS))


def estimate_column(found: Columns, metric: str, statistic: Statistic) -> Estimate:
    """Estimates a statistic of a time or a cost.

    The column ``{metric}_censored``, if there is one, marks the runs that did not finish.
    """
    values, flags = found[metric], found.get(f"{metric}_censored")
    figure = estimate(values, statistic, censored=None if flags is None else flags > 0)
    if not figure.trials:
        return NOT_APPLICABLE
    low, high = figure.low, figure.high
    if statistic != "mean":
        low = max(low, 0.0)
    elif not figure.censored and values.min() == values.max():
        # Most costs are exact counts, so equal runs give no scale for an interval.
        low = high = math.nan
    warning = figure.warning and figure.warning.replace(HORIZON, "the time limit")
    return dataclasses.replace(figure, low=low, high=high, warning=warning)
