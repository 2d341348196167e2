"""Computes what a TTL costs the users of `electionlab.client`.

The client's rule is simple enough for formulas, which docs/validation/advice_method.md explains.
"""

from __future__ import annotations

import dataclasses

import numpy as np

from electionlab.sweeps.deadlines import MONTH_MS
from electionlab.sweeps.estimates import Array, Estimate
from electionlab.tools.advise.conditions import Conditions, Stalls
from electionlab.tools.advise.costs import HOURS_PER_MONTH, Rate
from electionlab.tools.advise.systems import Renewals

#: The moments between two renewals at which a stall may begin, as shares of the interval.
_PHASES = (np.arange(1000) + 0.5) / 1000


def _exact_estimate(value: float) -> Estimate:
    return Estimate(value, value, value, 0, 0)


@dataclasses.dataclass(frozen=True)
class RenewalCosts:
    """The failover time and the needless leader changes for one TTL, as in `Costs`."""

    model: Renewals
    conditions: Conditions
    trials: int
    seed: int

    def failovers_ms(self) -> Array:
        """Returns the times from a crash to the next leader, for crashes at random moments."""
        model, conditions = self.model, self.conditions
        since_renewal, until_scan = np.random.default_rng(self.seed).random((2, self.trials))
        expired = model.ttl_ms - since_renewal * model.interval_ms + until_scan * model.scan_ms
        # The servers commit the deletion and report it, and the successor reads the queue.
        return np.asarray(
            expired + conditions.fsync.median + 2 * conditions.round_trips[1, 2].median
        )

    def of_network(self) -> tuple[Estimate, Rate]:
        """Returns the messages per minute, and how often all attempts at a renewal time out."""
        model, trip = self.model, self.conditions.round_trips[1, 2]
        attempts = len(model.attempts_ms(model.request_timeout_ms))

        def per_month(heavy: bool) -> float:
            slow = float(trip.above(model.request_timeout_ms, heavy=heavy))
            fails = 1 - (1 - slow) ** model.requests
            return fails**attempts * MONTH_MS / model.interval_ms

        messages = 2 * model.requests * self.conditions.members * 60_000 / model.interval_ms
        return _exact_estimate(messages), Rate(_exact_estimate(per_month(False)), per_month(True))

    def of_stalls(self, stalls: Stalls) -> Rate:
        """Returns how many stalls a month outlast the leader's last chance to renew."""
        model, trip_ms = self.model, self.conditions.round_trips[1, 2].median
        last_ms = model.leader_timeout_ms - model.requests * trip_ms
        if stalls.kind in ("silent", "refusing"):
            failure_ms = model.request_timeout_ms if stalls.kind == "silent" else trip_ms
            last_ms = min(last_ms, model.attempts_ms(failure_ms)[-1])
        survived_ms = np.maximum(last_ms - _PHASES * model.interval_ms, 1e-3)
        lognormal, heavy = (
            stalls.per_hour * HOURS_PER_MONTH * stalls.length.above(survived_ms, heavy=tail).mean()
            for tail in (False, True)
        )
        return Rate(_exact_estimate(float(lognormal)), float(heavy))
