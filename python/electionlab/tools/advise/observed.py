"""Compares the leader changes that a cluster really had with those that `advise` predicts."""

from __future__ import annotations

import dataclasses
import math

from electionlab.sweeps.choice import rate
from electionlab.sweeps.estimates import Estimate
from electionlab.tools.advise.costs import HOURS_PER_MONTH

#: Two rates agree if they are within this factor. This is a margin that we chose.
FACTOR = 3


@dataclasses.dataclass(frozen=True)
class Observed:
    """The leader changes that a cluster had, including those that restarts caused.

    Attributes:
        changes: Their number.
        hours: The time in which they were counted, or None if it is unknown.
    """

    changes: float
    hours: float | None

    @property
    def per_month(self) -> float | None:
        """The changes in 30 days, or None if the time is unknown."""
        return self.changes * HOURS_PER_MONTH / self.hours if self.hours else None

    def exceeds(self, per_month: float) -> bool:
        """Whether the count is too high to be chance at this rate, by two standard deviations."""
        expected = per_month * (self.hours or math.inf) / HOURS_PER_MONTH
        return self.changes > expected + 2 * math.sqrt(expected) + 0.5 and self.changes > 1

    def compare(self, predicted: Estimate) -> str:
        """Returns "more", "fewer" or "agrees", or "unknown" if the count says too little."""
        if not self.hours:
            return "unknown"
        months = self.hours / HOURS_PER_MONTH
        # Allow two standard deviations of a Poisson count, and the rule of three near zero.
        noise = 2 * math.sqrt(self.changes)
        if self.exceeds(FACTOR * predicted.high):
            return "more"
        if FACTOR * (self.changes + noise + 3) < predicted.low * months:
            return "fewer"
        quiet_month = months >= 1 and not self.changes and predicted.value * months < 1
        return "agrees" if self.changes > noise or quiet_month else "unknown"

    def __str__(self) -> str:
        if self.per_month is None:
            return f"{self.changes:,.0f} since a member started, at an unknown time"
        monthly = f"{rate(self.per_month) if self.changes else 0} a month"
        if self.hours == HOURS_PER_MONTH:
            return monthly
        return f"{monthly} ({self.changes:,.0f} in {self.hours:,.1f} hours)"
