"""Estimates the spurious elections that a repeated pause or outage causes.

Each trial has a single fault on an otherwise calm cluster. The faults are divided into classes by
their length, and the elections of a class are weighted by how often such a fault occurs. That is
stratified sampling. docs/validation/rare_events.md explains and checks the method.
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from electionlab.actions import Action
from electionlab.delays import Delay, empirical
from electionlab.model.survival import exceeded_by, survival, with_tail
from electionlab.sweeps.estimates import Array, Estimate
from electionlab.sweeps.rare_events.deadlines import MONTH_MS, missed_deadlines
from electionlab.sweeps.rare_events.rare_causes import chance_above
from electionlab.sweeps.rare_events.silences import Effort, IdleCluster, Sampler, Terms

#: The actions that the rate allows for, with the name of their cause.
KINDS = {"pause": "pauses", "cut": "outages", "isolate": "outages", "partition": "outages"}
#: The limits of the classes, as multiples of the protocol's time scale. Up to twice that time, the
#: length decides whether a fault is noticed, so the classes are narrow there.
_NARROW_LIMITS = np.r_[0, 2 ** (np.arange(-40, 6) / 5)]
_LIMITS = np.r_[_NARROW_LIMITS, 2.0 ** np.arange(2, 8)]
#: Means are integrated over these times, in ms.
_TIMES_MS = np.geomspace(1e-6, 1e11, 8000)


def check_faults(actions: Iterable[Mapping[str, Any]]) -> None:
    """Refuses an action that is not a pause or an outage which repeats for ever."""
    for action in actions:
        plan = action.get("plan", {})
        fault = plan.get("do", {})
        if fault.get("action") not in KINDS:
            allowed = "must be at_random with a pause, cut, isolate or partition"
        elif isinstance(plan.get("repair_after_ms", True), bool) and "resume_after_ms" not in fault:
            allowed = "needs a length as repair_after_ms"
        elif plan.get("until_ms") is not None:
            allowed = "must go on for the whole month, so leave out until_ms"
        else:
            continue
        raise ValueError(
            f"actions={Action(action)!r}: {allowed}. For other actions, run a Cluster and read its "
            "metrics['spurious_elections']"
        )


@dataclasses.dataclass(frozen=True)
class Fault:
    """A pause or an outage that `actions.at_random` repeats.

    Attributes:
        plan: The action's plan, in the engine's form.
        shortest_ms: `fault_rate` leaves out the faults that are shorter.
    """

    plan: Mapping[str, Any]
    shortest_ms: float = 0.0

    @property
    def kind(self) -> str:
        """Either "pauses" or "outages"."""
        return KINDS[self.plan["do"]["action"]]

    @property
    def per_month(self) -> float:
        """How many faults begin in a month."""
        return MONTH_MS / _mean_ms(self.plan["interval_ms"])

    def longer_than(self, ms: Any) -> Any:
        """Returns the share of the faults that last longer than a time, or than each of several."""
        return chance_above(1, self.plan["repair_after_ms"], np.maximum(ms, self.shortest_ms))

    def beyond_samples(self) -> Fault | None:
        """Returns the assumed faults that outlast all samples, if the lengths are samples."""
        length = self.plan["repair_after_ms"]
        if not (isinstance(length, dict) and length["kind"] == "empirical"):
            return None
        samples = Delay(length)
        plan = {**self.plan, "repair_after_ms": dict(with_tail(samples).spec)}
        return Fault(plan, float(samples._samples_ms()[-1]))

    def share_of_time(self, from_ms: float, to_ms: float = math.inf) -> float:
        """Returns the share of the time in which a fault is between these two ages."""
        return self.per_month / MONTH_MS * _mean_ms(self.plan["repair_after_ms"], from_ms, to_ms)

    def action(self, **changes: Any) -> dict[str, Any]:
        """Returns the action that repeats the fault."""
        return {"action": "at_random", "plan": {**self.plan, **changes}}


def faults_of(idle: IdleCluster) -> list[Fault]:
    """Returns the faults with their defaults, and with each length as ``repair_after_ms``."""
    found = []
    with_defaults = idle.start(None).config["actions"]
    for action, complete in zip(idle.config["actions"], with_defaults, strict=True):
        fault = dict(action["plan"]["do"])
        length = fault.pop("resume_after_ms", complete["plan"]["repair_after_ms"])
        own = {"do": fault, "repair_after_ms": length, "from_ms": 0}
        found.append(Fault(complete["plan"] | own))
    return found


def _mean_ms(delay: Any, from_ms: float = 0, to_ms: float = math.inf) -> float:
    """Returns the mean of the part of a delay that lies between two times."""
    times = _TIMES_MS.clip(from_ms, to_ms)
    return float(np.diff(times) @ chance_above(1, delay, (times[1:] + times[:-1]) / 2))


def coincidences(faults: Sequence[Fault], sampler: Sampler) -> float:
    """Returns roughly how often a month causes coincide that may be harmless one at a time."""
    long_ms = sampler.longest_ms / 2
    long = sum(fault.per_month * fault.longer_than(long_ms) for fault in faults)
    variants = [each.facts for each in sampler.idle.variants]
    if any(count > 1 for each in variants for count in each["deadline_misses"].values()):
        # Usually several links must be silent at once, but during a fault one may be enough.
        alone = [{**each, "deadline_misses": {}} for each in variants]
        misses = missed_deadlines(
            alone, sampler.config, sampler.traffic, sampler.idle.protocol.nodes
        )
        long += misses if misses < math.inf else 0
    overlaps = long * sum(fault.share_of_time(long_ms) for fault in faults)
    # Short outages act as loss does: each of them takes one of the heartbeats before a deadline.
    facts = sampler.idle.protocol.facts
    if interval_ms := facts["heartbeat_interval_ms"]:
        deadline_ms = min(filter(None, facts["deadlines_ms"].values()), default=long_ms)
        loss = sum(f.share_of_time(0, interval_ms) for f in faults if f.kind == "outages")
        attempts = max(2, math.ceil(deadline_ms / interval_ms - 1.01))
        overlaps += MONTH_MS / interval_ms * min(loss, 1) ** attempts
    return float(overlaps)


def _calm(setting: Any, name: str = "") -> Any:
    """Returns the settings of links or machines without loss and without unusual delays."""
    if isinstance(setting, list):
        return [_calm(item) for item in setting]
    if not isinstance(setting, dict):
        return 0 if name.endswith("_probability") else setting
    if "kind" in setting:
        above, _ = survival(Delay(setting))
        return [exceeded_by(above, share) for share in (0.8, 0.2)]
    return {key: _calm(item, key) for key, item in setting.items()}


class _Classes:
    """The trials of one fault with one initial leader, by the class of the fault's length."""

    def __init__(self, fault: Fault, sampler: Sampler) -> None:
        self.fault, self.sampler = fault, sampler
        protocol = sampler.idle.protocol
        scale_ms = max(sampler.longest_ms, protocol.facts["time_scale_ms"] or 0)
        self.limits_ms = scale_ms * _LIMITS
        #: How many faults of each class a month has. The last class includes all longer faults.
        self.weights = fault.per_month * -np.diff(fault.longer_than(self.limits_ms[:-1]), append=0)
        #: The number of elections in each trial of each class.
        self.elections = [np.zeros(0)] * self.weights.size
        self._config = {n: _calm(sampler.config[n]) for n in ("network", "every_node", "nodes")}
        # A fault at a random place must have several chances to hit the leader.
        self._batch = 8 * protocol.nodes
        interval_ms = protocol.facts["heartbeat_interval_ms"] or sampler.longest_ms
        self._phases_ms = interval_ms * math.ceil(sampler.phases_ms / interval_ms - 1e-9)
        # A trial goes on after its fault for as long as that brings clearly more elections.
        self._after_ms = scale_ms + (protocol.facts["election_time_ms"] or 0)
        self.top = _NARROW_LIMITS.size - 2
        for _ in range(3):
            short, long = (self._run(self.top, 0, self._batch, wait).sum() for wait in (1, 4))
            if long <= 1.05 * short:
                break
            self._after_ms *= 3

    def _lengths(self, k: int) -> Delay:
        """Returns the distribution within a class. It is uniform if no fault has such a length."""
        times = np.linspace(self.limits_ms[k], self.limits_ms[k + 1], 256)
        below = -self.fault.longer_than(times)
        if below[0] < below[-1]:
            times = np.interp(np.linspace(below[0], below[-1], 257)[1::2], below, times)
        # The rounding keeps the last bits of a platform's erfc out of the runs.
        return empirical(times.round(4).tolist())

    def _run(self, k: int, first: int, trials: int, wait: float = 1) -> Array:
        from_ms, phases_ms = self.sampler.idle.warm_up_ms, self._phases_ms
        # The second fault would come after until_ms, so there is exactly one.
        until_ms = from_ms + 2 * phases_ms
        once = self.fault.action(
            interval_ms=[phases_ms, 2 * phases_ms],
            from_ms=from_ms,
            until_ms=until_ms,
            repair_after_ms=dict(self._lengths(k).spec),
        )
        span_ms = from_ms + phases_ms, until_ms + self.limits_ms[k + 1] + wait * self._after_ms
        runs = range(10**8 * k + first, 10**8 * k + first + trials)
        return self.sampler.count_each(runs, *span_ms, **self._config, actions=[once])

    def add_trials(self, k: int) -> None:
        """Doubles the trials of a class, or runs its first ones."""
        done = self.elections[k]
        more = self._run(k, done.size, max(self._batch, min(done.size, 1000)))
        self.elections[k] = np.r_[done, more]

    def harmless(self) -> int:
        """Returns the class below the shortest that had an election, or -1. It gets trials."""
        while True:
            k = next((k for k, one in enumerate(self.elections) if one.any()), self.top + 1) - 1
            if k < 0 or self.elections[k].size:
                return k
            self.add_trials(k)

    def unseen(self, k: int) -> float:
        """Bounds the monthly elections by faults up to the class ``k``, in which none was seen."""
        trials, weights = self.elections[k].size, self.weights[: k + 1]
        # If slightly longer faults often cause elections, a timeout lies here, and shorter faults
        # are harmless. Otherwise one lost message may do, whose chance grows with the length.
        hits = np.concatenate([[], *self.elections[k + 1 : k + 4]]) > 0
        is_timeout = hits.sum() >= 3 and hits.mean() * trials >= 15
        shares = self.limits_ms[1 : k + 2] / self.limits_ms[k + 1]
        # The rule of three gives the 95 % limit for an event that was never seen.
        return float(3 / trials * (weights[k] if is_timeout else weights @ shares))


def fault_rate(fault: Fault, sampler: Sampler, terms: Terms, effort: Effort) -> Estimate:
    """Estimates the monthly elections that a fault causes while the sampler's leader is new.

    If nodes keep their timeouts, the lower end has only the faults that outlast every timeout.
    """
    classes = _Classes(fault, sampler)
    weights, top = classes.weights, classes.top
    for k in range(top, weights.size):
        if k == top or weights[k] > max(1e-3 * weights[top:].sum(), effort.negligible):
            classes.add_trials(k)
    while True:
        harmless = classes.harmless()
        rates = weights * [one.mean() if one.size else 0 for one in classes.elections]
        # A class whose few trials all ended alike is still uncertain.
        errors = weights * [
            1.96 * math.sqrt(one.var() * one.size + 1) / one.size if one.size else 0
            for one in classes.elections
        ]
        errors[: harmless + 1] = 0
        value, error = float(rates.sum()), math.hypot(*errors)
        low, high = max(0.0, value - error), value + error
        if harmless >= 0:
            errors[harmless] = classes.unseen(harmless)
            high += float(errors[harmless])
        sizes = np.array([one.size for one in classes.elections])
        trials = int(sizes.sum())
        is_safe = high <= max(effort.negligible, (effort.limit or 0) / 200)
        # The rate is added to others, so it must lie below a limit with room to spare.
        wanted = (max if effort.decides(low, 2 * high) else min)(effort.relative_error, 0.15)
        if is_safe or high - value <= 2 * wanted * value or trials >= effort.max_trials:
            break
        classes.add_trials(int(np.argmax(errors / np.sqrt(np.maximum(sizes, 1)))))
    if terms.keep_timeouts:
        sure = (_LIMITS[:-1] >= 1) & (not terms.grow)
        low = min(low, max(0.0, float(rates[sure].sum()) - math.hypot(*errors[sure])))
    longest_ms = classes.limits_ms[-1]
    if classes.elections[-1].max(initial=0) > 10 and (
        fault.share_of_time(longest_ms) * MONTH_MS / longest_ms * classes.elections[-1].mean()
        > value / 2
    ):
        warning = (
            f"Elections go on for as long as one of the {fault.kind} lasts, and none was "
            f"simulated for more than {longest_ms / 1000:,.0f} s."
        )
        return Estimate(value, low, math.inf, trials, 0, at_least=True, warning=warning)
    if high <= 2 * value:
        return Estimate(value, low, high, trials, 0)
    warning = f"Too few of {trials:,} {fault.kind} caused an election; raise max_trials."
    return Estimate(high, low, high, trials, 0, at_most=True, warning=None if is_safe else warning)
