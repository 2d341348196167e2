"""Finds the causes of a long failover that are too rare for splitting to see."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from electionlab.actions import Action
from electionlab.delays import Delay
from electionlab.model.survival import survival
from electionlab.sweeps.estimates import Estimate
from electionlab.sweeps.points import Work

#: Roughly how many messages, writes or steps a failover waits for.
_CHANCES_PER_FAILOVER = 20
#: If the first runs expect an event this often, the repetitions' spread shows its effect.
_ENOUGH_EVENTS = 5
_DELAYS = ("one_way_delay_ms", "write_delay_ms", "processing_ms", "timer_lateness_ms", "start_ms")


class _Cause(NamedTuple):
    name: str
    #: Gives the probability that the cause delays a failover by more than a time in ms.
    chance: Callable[[float], float]
    #: Whether it affects only one message, so that it costs at most as much as losing that message.
    is_like_loss: bool = False


def missed_causes(
    work: Work, curve: Mapping[float, Estimate], estimate: Callable[[dict[str, Any]], float]
) -> list[str]:
    """Names rare events that may cause more long failovers than splitting has found.

    ``estimate`` repeats the splitting with another configuration, and returns its probability.
    """
    *_, (above_ms, found) = curve.items()
    rare = _ENOUGH_EVENTS / found.trials
    shares = {0.0: 1.0} | {ms: one.value for ms, one in curve.items()}
    names, per_loss = [], None
    for cause in _causes(work, min(curve), above_ms):
        # A failover that would end at a level needs only the remaining time from the cause.
        chances = [
            chance
            for ms, share in shares.items()
            if (chance := cause.chance(above_ms - ms)) < rare
            and _CHANCES_PER_FAILOVER * chance * share > found.value
        ]
        if chances and cause.is_like_loss:
            # Only the protocol knows what a lost message costs, so losses are made common enough
            # to measure it.
            if per_loss is None:
                lossier = with_loss(work.config, lambda loss: min(loss + 2 * rare, 1.0))
                per_loss = (estimate(lossier) - found.value) / (2 * rare)
            chances = [chance for chance in chances if chance * per_loss > found.value / 2]
        if chances:
            names.append(cause.name)
    # Each copy draws its timeouts again, which finds a smooth tail but not a rare second mode. The
    # chance that no survivor times out is known, and an estimate far below it has missed that mode.
    if isinstance(timeout := work.options.get("election_timeout_ms"), dict):
        waiting = work.nodes - bool(work.experiment["moments"])
        if 2 * found.value < chance_above(1, timeout, above_ms + min(curve)) ** waiting:
            names.append(f"very long timeouts from {Delay(timeout)!r} in election_timeout_ms")
    return list(dict.fromkeys(names))


def _causes(work: Work, typical_ms: float, above_ms: float) -> Iterator[_Cause]:
    """Yields the random events of a model, except its timeouts."""

    def given(name: str) -> list[Any]:
        # Links inherit settings and actions change them, so any two values may meet on one link.
        return list(
            {repr(v): v for v in values_named([work.config, work.experiment], name)}.values()
        )

    resends = given("retransmission_timeout_ms")
    unordered = not (resends or given("fifo"))
    for name in _DELAYS:
        for delay in given(name):
            if isinstance(delay, dict):
                yield _Cause(
                    f"a single delay of {Delay(delay)!r} in {name}",
                    partial(chance_above, 1, delay),
                    unordered and name == "one_way_delay_ms",
                )
    for held in given("reorder_probability"):
        for delay in given("reorder_delay_ms"):
            name = f"a held message (reorder_probability={held:g})"
            yield _Cause(name, partial(chance_above, held, delay), unordered)
    for loss in given("loss_probability"):
        name = f"a lost message (loss_probability={loss:g})"
        yield _Cause(name, partial(chance_above, loss, math.inf), True)
        for timeout_ms in resends:
            name = f"TCP's retransmissions (loss_probability={loss:g})"
            # No first resend takes longer than the timeout.
            yield _Cause(name, partial(chance_of_resends, loss, timeout_ms, timeout_ms))
    end_ms = above_ms + max((np.max(m["at_ms"]) for m in work.experiment["moments"]), default=0)
    for plan in given("plan"):
        name = f"the fault {Action(action='at_random', plan=plan)!r}"
        begins = 1 - chance_above(1, plan["interval_ms"], end_ms - plan.get("from_ms", 0))
        hits = begins * typical_ms / end_ms
        ends = [*values_named(plan, "resume_after_ms"), *values_named(plan, "restart_after_ms")]
        lasting = plan.get("repair_after_ms") or max(ends, default=math.inf)
        # A larger cluster stalls only if several faults coincide.
        for count in range(1, max(1, (work.nodes - 1) // 2) + 1):
            # After the repair, the election may have to start again.
            yield _Cause(name, partial(chance_above, hits**count, lasting, extra_ms=typical_ms))


def values_named(setting: Any, name: str) -> Iterator[Any]:
    """Yields the values of all entries called ``name``, at any depth, unless they are zero."""
    if isinstance(setting, dict):
        if setting.get(name):
            yield setting[name]
        setting = list(setting.values())
    if isinstance(setting, list):
        for item in setting:
            yield from values_named(item, name)


def chance_above(chance: float, delay: Any, ms: Any, extra_ms: float = 0) -> Any:
    """Returns the probability that an event happens, and that its delay exceeds ``ms``.

    ``delay`` is in the engine's form. The result is a float, or an array if ``ms`` is one.
    """
    if not isinstance(delay, dict):
        delay = {"kind": "uniform", "min_ms": np.min(delay), "max_ms": np.max(delay)}
    above, _ = survival(Delay(delay))
    chances = chance * above(np.asarray(ms, dtype=np.float64) - extra_ms)
    return chances if np.ndim(ms) else float(chances)


def chance_of_resends(loss: float, first_ms: float, timeout_ms: float, ms: Any) -> Any:
    """Returns the probability that TCP adds more than ``ms``, as in `Link::delay_by_loss`."""
    failed = 1 + np.floor(np.log2(1 + np.maximum(ms - first_ms, 0) / timeout_ms))
    return loss * (loss * (2 - loss)) ** (failed * (ms >= first_ms))


def with_loss(config: Mapping[str, Any], change: Callable[[float], float]) -> dict[str, Any]:
    """Returns a copy of a configuration in which ``change`` is applied to each link's loss."""

    def changed(setting: Any, name: str = "") -> Any:
        if isinstance(setting, dict):
            return {key: changed(item, key) for key, item in setting.items()}
        if isinstance(setting, list):
            return [changed(item) for item in setting]
        return change(setting) if name == "loss_probability" else setting

    return dict(changed({**config, "network": {"loss_probability": 0, **config["network"]}}))
