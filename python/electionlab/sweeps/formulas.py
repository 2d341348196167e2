"""Formulas that predict split votes and failure detection, to compare with sweep results.

>>> from electionlab.sweeps import formulas
>>> round(formulas.split_vote_probability(5, 4, 0.1), 4)
0.0523
"""

from __future__ import annotations

import dataclasses
import itertools
import math
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from electionlab import _core
from electionlab._util.attributes import public_module
from electionlab._util.call_errors import explained
from electionlab._util.validation import milliseconds, real_number, truth, whole_number
from electionlab.delays import Delay, DelayLike
from electionlab.model.network import plain
from electionlab.model.survival import survival

Array = npt.NDArray[np.float64]


def split_vote_probability(nodes: int, waiting: int, latency: float) -> float:
    """The probability of a split vote in the first term, if the message delay is constant.

    Every node that times out before it hears from the first candidate also runs for election. The
    others vote for the first candidate. The election fails if there are at least c candidates,
    where ``c = waiting - floor(nodes / 2) + 1``. The gap between the first and the c-th timeout has
    a beta distribution.

    Args:
        nodes: The number of members, including crashed ones.
        waiting: The number of live members without a leader. Must be a majority.
        latency: The one-way delay divided by the width of the timeout range, 0 or greater.

    Returns:
        P(Binomial(waiting, latency) >= c - 1).

    Raises:
        ValueError: A number is out of range.

    Source: Ongaro, Consensus: Bridging Theory and Practice, 2014, chapter 9.
    """
    from scipy import stats

    nodes = whole_number("nodes", nodes, 2)
    waiting = whole_number("waiting", waiting, nodes // 2 + 1, nodes)
    latency = real_number("latency", latency, at_least=0)
    at_least = waiting - nodes // 2
    return float(stats.binom.sf(at_least - 1, waiting, min(latency, 1.0)))


def swim_detection_periods(nodes: int, *, round_robin: bool = False) -> float:
    """The mean number of SWIM protocol periods until some member probes a crashed member.

    Assumes that no message is lost and that the crash happens at the start of a period. The count
    includes the period of the first probe, because the crashed member is suspected only when that
    period ends.

    Args:
        nodes: The number of members, including the crashed one. At least 2.
        round_robin: If false, each target is drawn independently from the m = nodes - 1 others, so
            a period has no probe with probability (1 - 1/m)^m. If true, each member probes the
            others in its own order, and the crash happens when they all begin a round.

    Returns:
        1 / (1 - (1 - 1/m)^m), or for round-robin the sum of (1 - k/m)^m over k from 0 to m. Both
        rise towards e / (e - 1) = 1.582 as the cluster grows.

    Raises:
        ValueError: The number is out of range.

    Source: Das, Gupta and Motivala, SWIM, DSN 2002, section 3.1 (the limit); 4.3 (round-robin).
    """
    others = whole_number("nodes", nodes, 2) - 1
    if truth("round_robin", round_robin):
        return math.fsum((1 - k / others) ** others for k in range(others))
    return 1 / (1 - (1 - 1 / others) ** others)


@explained
def phi(
    silence_ms: npt.ArrayLike, *, mean_ms: npt.ArrayLike, deviation_ms: npt.ArrayLike
) -> Array | float:
    """The phi accrual detector's suspicion level after a period without heartbeats.

    The gaps between heartbeats are assumed to be normally distributed.

    Args:
        silence_ms: Time since the last heartbeat.
        mean_ms: Mean gap.
        deviation_ms: Standard deviation of the gaps, above 0.

    Returns:
        -log10 of the probability that a gap is longer, in the arguments' broadcast shape. The
        relative error is below 1e-12 however long the silence.

    Raises:
        ValueError: A deviation is not above 0, or a number is not finite.

    Example:
        >>> phi(150.0, mean_ms=100.0, deviation_ms=10.0)
        6.542645...

    Source: Hayashibara, Defago, Yared and Katayama, SRDS 2004, section 4.
    """
    deviation = np.asarray(deviation_ms, dtype=np.float64)
    if not np.all(deviation > 0):
        raise ValueError(f"deviation_ms={deviation_ms!r}: must be above 0")
    z = (np.asarray(silence_ms, dtype=np.float64) - np.asarray(mean_ms)) / deviation
    if not np.all(np.isfinite(z)):
        raise ValueError(
            f"silence_ms={silence_ms!r}: must be finite, as must the mean and deviation"
        )
    level = _core.phi_of_deviations(z)
    return float(level) if np.ndim(level) == 0 else np.asarray(level)


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class NfdQuality:
    """The speed and accuracy of the failure detector NFD-S (Chen, Toueg and Aguilera, 2002).

    The values assume independent delays and losses. A mistake is a suspicion of a live node. A
    freshness point is the deadline by which the detector expects a heartbeat.

    Attributes:
        detection_bound_ms: The maximum detection time, delta + eta.
        mistake_recurrence_ms: E(T_MR), the mean time between mistakes, or inf if there are none.
        mistake_duration_ms: E(T_M), the mean length of a mistake, or NaN if there are none.
        query_accuracy: P_A, the probability that the detector is right at a random moment.
        p_0: The probability that a heartbeat has not arrived by its freshness point.
        q_0: The probability that a heartbeat has arrived by the next freshness point.
        p_s: The probability that a mistake begins at a freshness point.
        u_0: The probability that no fresh heartbeat has arrived by a freshness point.
    """

    detection_bound_ms: float
    mistake_recurrence_ms: float
    mistake_duration_ms: float
    query_accuracy: float
    p_0: float
    q_0: float
    p_s: float
    u_0: float

    @property
    def mistakes_per_s(self) -> float:
        """The rate of false alarms, 1 / E(T_MR)."""
        return 1e3 / self.mistake_recurrence_ms


@explained
def nfd_s_quality(
    *,
    heartbeat_interval_ms: float,
    freshness_shift_ms: float,
    one_way_delay_ms: DelayLike,
    loss_probability: float = 0.0,
) -> NfdQuality:
    """Computes the exact speed and accuracy of the failure detector NFD-S on a given link.

    Args:
        heartbeat_interval_ms: The time between heartbeats (eta). Must be above 0.
        freshness_shift_ms: The time from sending a heartbeat to its freshness point (delta). Must
            be at least 0.
        one_way_delay_ms: The delay, which is drawn independently for each heartbeat.
        loss_probability: The probability that a heartbeat is lost, from 0 to 1.

    Returns:
        The quantities of Theorem 5 in the paper. Let p_j(x) be the probability that heartbeat i + j
        has not arrived by time x after freshness point i. Let u(x) be their product over j =
        0..ceil(delta/eta), U its integral over one interval, and p_s = q_0 u(0). Then E(T_MR) = eta
        / p_s, E(T_M) = U / p_s and P_A = 1 - U / eta. The integral uses Gauss-Legendre quadrature
        and is accurate to about 1e-9. A heartbeat that arrives exactly at a freshness point counts
        as on time, although the engine sees it just afterwards. This matters only if a delay of
        exactly delta has a nonzero probability.

    Raises:
        ValueError: An argument is out of range; the message names it.

    Source: Chen, Toueg and Aguilera, IEEE Transactions on Computers 51(5), 2002, section 4.
    """
    eta = real_number("heartbeat_interval_ms", heartbeat_interval_ms, above=0, unit="milliseconds")
    delta = milliseconds("freshness_shift_ms", freshness_shift_ms)
    loss = real_number("loss_probability", loss_probability, at_least=0, at_most=1)
    delay = Delay(_core.check_distribution(plain(one_way_delay_ms), "one_way_delay_ms"))
    later_than, corners = survival(delay)
    k = math.ceil(delta / eta)
    # NFD-S expects each heartbeat by a deadline (freshness point), `delta` ms after it is sent. A
    # later heartbeat can meet that deadline too. For the deadline of heartbeat i, shifts[j] is the
    # time from sending heartbeat i + j until the deadline. It is negative if the deadline comes
    # first.
    shifts = delta - eta * np.arange(k + 1)

    def u(x: Array) -> Array:
        age = shifts[:, None] + x[None, :]
        missing = np.where(age < 0, 1.0, loss + (1 - loss) * later_than(age))
        return np.asarray(np.prod(missing, axis=0))

    p_0 = loss + (1 - loss) * float(later_than(np.array([delta]))[0])
    q_0 = (1 - loss) * (1 - float(later_than(np.array([delta + eta]))[0]))
    u_0 = float(u(np.zeros(1))[0])
    p_s = q_0 * u_0
    cuts = {0.0, eta, *(c - s for c in (*corners, 0.0) for s in shifts if 0 < c - s < eta)}
    if delay.spec["kind"] != "empirical":  # Between samples, u is a polynomial.
        cuts |= {
            start + (eta - start) * 2.0**-i for start in cuts for i in range(1, 20) if start < eta
        }
    nodes, weights = np.polynomial.legendre.leggauss(24)
    area = 0.0
    for low, high in itertools.pairwise(sorted(cuts)):
        half = float(high - low) / 2
        area += half * float(weights @ u(low + half * (nodes + 1)))
    return NfdQuality(
        detection_bound_ms=delta + eta,
        mistake_recurrence_ms=eta / p_s if p_s > 0 else math.inf,
        mistake_duration_ms=area / p_s if p_s > 0 else math.nan,
        # Clamp at 0, because rounding can give a result just below 0.
        query_accuracy=max(0.0, 1 - area / eta),
        p_0=p_0,
        q_0=q_0,
        p_s=p_s,
        u_0=u_0,
    )


__all__: Sequence[str] = [
    "NfdQuality",
    "nfd_s_quality",
    "phi",
    "split_vote_probability",
    "swim_detection_periods",
]

public_module(__name__)
