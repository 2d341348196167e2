"""Bounds the spurious elections by how often a leader's messages miss their deadlines.

A protocol declares deadlines within which nothing happens to an idle leader (node/facts.h). The
probability of missing one follows from the links alone, so the bound needs no simulation. Every
step here rounds towards more misses.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from electionlab import _core
from electionlab.sweeps.estimates import Array
from electionlab.sweeps.rare_events.rare_causes import chance_above, chance_of_resends, values_named

MONTH_MS = 30 * 24 * 3_600_000.0
#: Rates below this one are not told apart. It is one election in eight years.
NEGLIGIBLE = 0.01
#: Delays are rounded up to this many steps, which cover twice the deadline.
_STEPS = 1024
#: The bound treats a machine's longest delays as misses, and all others as if they were just
#: shorter than those. It tries these numbers of such misses a month.
_ALLOWED_STALLS = (0, 1e-9, 1e-6, 1e-4, 1e-2, 1, 100)
#: If several links must be silent at once, the bound tries each of these numbers of deadlines as
#: the length above which one silence counts by itself.
_LONG_SILENCES = (4, 16)


class Traffic(NamedTuple):
    """What happens in a month of an idle cluster.

    Attributes:
        draws: How often the machines draw each of their delays, by the name of the setting.
        links: For each peer of the leader, the settings of the link there and of the link back,
            and the number of messages on the busier of the two.
    """

    draws: Mapping[str, float]
    links: Sequence[tuple[Mapping[str, Any], Mapping[str, Any], float]]

    def stalls(self, config: Mapping[str, Any], name: str, times_ms: Array) -> Array:
        """Returns how often a month the delay ``name`` exceeds each time, on the worst machine."""
        delays = values_named([config["every_node"], config["nodes"]], name)
        counts = [chance_above(self.draws[name], delay, times_ms) for delay in delays]
        return np.asarray(np.max([0 * times_ms, *counts], axis=0))


def missed_deadlines(
    facts: Sequence[Mapping[str, Any]], config: Mapping[str, Any], traffic: Traffic, nodes: int
) -> float:
    """Returns an upper bound of the missed deadlines in a month, or inf if none are declared.

    ``facts`` has an entry for each set of options that some node runs with. The first is that of
    the whole cluster.
    """
    deadlines = [each["deadlines_ms"] for each in facts]
    intervals_ms = [each["heartbeat_interval_ms"] for each in facts]
    if not all(intervals_ms) or not all(any(each.values()) for each in deadlines):
        return math.inf
    drift = max((np.abs(ppm).max() for ppm in values_named(config, "clock_drift_ppm")), default=0)
    interval_ms, total = max(intervals_ms) / (1 - drift / 1e6), 0.0
    streamed_ms = intervals_ms[0] if facts[0]["streams_heartbeats"] else 0
    for kind in deadlines[0]:
        if not (declared := [each[kind] for each in deadlines if each[kind]]):
            continue
        deadline_ms = min(declared) / (1 + drift / 1e6)
        needed = min(each["deadline_misses"].get(kind, 1) for each in facts)
        lengths = (1, *_LONG_SILENCES) if needed > 1 else (1,)
        times_ms = {n: np.linspace(0, 2 * n * deadline_ms, _STEPS) for n in lengths}
        paths = {
            n: [
                (_Path(links[:1] if kind == "heartbeat" else links, times_ms[n], streamed_ms), sent)
                for *links, sent in traffic.links
            ]
            for n in lengths
        }
        bounds = []
        for stalls, late_ms, queued_ms in set(_machine_limits(config, traffic, nodes, times_ms[1])):
            silences = {
                n: sum(
                    max(messages, MONTH_MS / min(intervals_ms))
                    * path.chance_of_miss(kind, n * deadline_ms - queued_ms, interval_ms + late_ms)
                    for path, messages in paths[n]
                )
                for n in lengths
            }
            # A stall of the leader's machine silences all of its links at once.
            bounds.append(stalls + _coinciding(silences, needed, deadline_ms + interval_ms))
        total += min(bounds, default=math.inf)
    return float(total)


def _coinciding(silences: Mapping[int, float], needed: int, deadline_ms: float) -> float:
    """Bounds how often a month ``needed`` independent links miss a deadline at once.

    ``silences[n]`` is how often a month some link is silent for n deadlines. Such a long silence
    counts by itself. A shorter one causes at most n attempts to depose the leader, and each further
    link must be silent during one of these. A duplicated request gives it a second chance.
    """
    return min(
        silences[n]
        + silences[1] * min(1, 2 * n * silences[1] * n * deadline_ms / MONTH_MS) ** (needed - 1)
        if n > 1
        else silences[1]
        for n in silences
    )


def _machine_limits(
    config: Mapping[str, Any], traffic: Traffic, nodes: int, times_ms: Array
) -> Iterator[tuple[float, float, float]]:
    """Yields a number of stalls a month, and how late timers and handlers are without these."""
    stalls = {name: traffic.stalls(config, name, times_ms) for name in traffic.draws}
    for allowed in _ALLOWED_STALLS:
        steps = {
            name: min(int((each > allowed).sum()), _STEPS - 1) for name, each in stalls.items()
        }
        busy_ms = {name: times_ms[step] for name, step in steps.items()}
        late_ms = busy_ms.pop("timer_lateness_ms")
        # A machine that keeps up queues at most a message from each node.
        if sum(ms * traffic.draws[name] for name, ms in busy_ms.items()) < MONTH_MS:
            queued_ms = nodes * sum(busy_ms.values())
            count = sum(stalls[name][step] for name, step in steps.items())
            yield count, late_ms + queued_ms, 2 * queued_ms


class _Path:
    """The links that a heartbeat passes, and then perhaps its reply."""

    def __init__(
        self, links: Sequence[Mapping[str, Any]], times_ms: Array, streamed_ms: float
    ) -> None:
        self.step_ms = float(times_ms[1])
        self.is_ordered = any(
            link["fifo"] or link.get("retransmission_timeout_ms") for link in links
        )
        self.shortest_ms = self.loss = 0.0
        self.duplicate = sum(link["duplicate_probability"] for link in links)
        parts = []
        for link in links:
            delay = chance_above(1, link["one_way_delay_ms"], times_ms)
            self.shortest_ms += times_ms[delay >= 1].max(initial=0)
            # A late copy holds up the link just as the message does.
            parts.append(np.minimum(1, delay * (1 + link["duplicate_probability"])))
            if held := link["reorder_probability"]:
                parts.append(chance_above(held, link["reorder_delay_ms"], times_ms))
            if timeout_ms := link.get("retransmission_timeout_ms"):
                own = {name: value for name, value in link.items() if name != "links"}
                waits_ms = _core.first_resend_ms(own, streamed_ms), timeout_ms
                parts.append(chance_of_resends(link["loss_probability"], *waits_ms, times_ms))
            else:
                self.loss += (1 - self.loss) * link["loss_probability"]
        #: The probability that a message which is not lost takes more than each number of steps.
        self.survival = functools.reduce(_survival_of_sum, parts)

    def chance_of_miss(self, kind: str, deadline_ms: float, interval_ms: float) -> float:
        """Returns the probability that the deadline which one heartbeat starts is missed."""
        if kind == "request":
            # A service may refuse the copy of a request, and that refusal may arrive first.
            return float(self.loss + self.duplicate + self._late(np.array(deadline_ms)))
        if self.shortest_ms + self.step_ms >= deadline_ms:
            return 1.0  # Even evenly spaced heartbeats are no use if the first one is too late.
        # The deadline starts at the earliest possible arrival, or for a renewal when it is sent.
        end_ms = deadline_ms + (0 if kind == "renewal" else self.shortest_ms)
        attempts = np.arange(min(max(0, math.ceil(end_ms / interval_ms) - 1), _STEPS))
        late = self._late(end_ms - (attempts + 1) * interval_ms)
        if not self.is_ordered:
            return float(np.prod(self.loss + (1 - self.loss) * late))
        # One late message holds up all that follow. A renewal that was held up has less time left
        # for its own answer.
        followers = attempts.size if kind == "renewal" else 1
        return float(followers * (self.loss**attempts @ late) + self.loss**attempts.size)

    def _late(self, left_ms: Array) -> Array:
        """Returns the probability that a message needs all of the time that is left."""
        steps = np.ceil(left_ms / self.step_ms).astype(int) - 1
        return np.where(steps < 0, 1.0, self.survival[np.clip(steps, 0, _STEPS - 1)])


def _survival_of_sum(first: Array, second: Array) -> Array:
    """Returns P(X + Y > k) from P(X > k) and P(Y > k). Tiny probabilities stay exact."""
    return np.asarray(first + np.convolve(-np.diff(first, prepend=1), second)[: first.size])
