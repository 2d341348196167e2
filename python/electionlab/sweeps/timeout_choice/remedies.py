"""Says which option to try if `tradeoff` finds no acceptable setting."""

from __future__ import annotations

import contextlib
import warnings
from collections.abc import Sequence
from typing import Any

import numpy as np

from electionlab._util.text import listed
from electionlab.cluster.setup_warnings import short_wait
from electionlab.model.network import transports
from electionlab.protocols.catalog import Protocol
from electionlab.sweeps.points import Point, fixed_timeout_warning
from electionlab.sweeps.rare_events.rare_causes import values_named
from electionlab.sweeps.rare_events.repeated_faults import KINDS
from electionlab.sweeps.rare_events.spurious import DELAYS, LOSS, LOSS_AND_DELAYS


def _fact(protocol: Protocol, name: str) -> float:
    """Returns a time among a protocol's facts or deadlines, or 0 if it has none."""
    facts = protocol.facts
    return float({**facts, **facts["deadlines_ms"]}[name] or 0)


def _follows(protocol: Protocol, option: str, fact: str, factor: float) -> bool:
    """Whether a fact moves in the same direction if an option is multiplied by ``factor``."""
    with contextlib.suppress(ValueError), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        other = protocol.replace(**{option: np.multiply(protocol.options[option], factor).tolist()})
        return (_fact(other, fact) - _fact(protocol, fact)) * (factor - 1) > 0
    return False


def _option_behind(protocol: Any, fact: str) -> str | None:
    """Returns the option that sets a time among a protocol's facts, by changing each in turn."""
    if not isinstance(protocol, Protocol) or not (time_ms := _fact(protocol, fact)):
        return None
    times = {
        n: v
        for n, v in protocol.options.items()
        if n.endswith("_ms") and isinstance(v, (float, list)) and v
    }
    # Other options may follow the one that we seek, so those with the fact's own value come first.
    ordered = sorted(times, key=lambda name: np.max(times[name]) != time_ms)
    return next(
        (name for name in ordered for by in (1.1, 0.9) if _follows(protocol, name, fact, by)), None
    )


def for_elections(point: Point, cause: str | None) -> str:
    """Returns what may help a point that has too many spurious elections."""
    protocol = point.protocol
    timeout = _option_behind(protocol, "time_scale_ms")
    # A leader may give up by a deadline of its own, long before its followers time out.
    deadlines = [_option_behind(protocol, kind) for kind in ("reply", "renewal", "request")]
    names = listed(dict.fromkeys(filter(None, [*deadlines, timeout])) or ["timeout"])
    advice = f"Try a longer {names}, or raise tolerated_per_month."
    if not isinstance(protocol, Protocol):
        return advice
    config, interval = point.definition["config"], _option_behind(protocol, "heartbeat_interval_ms")
    # Over TCP, more heartbeats are only more chances to lose one.
    is_lost = cause in (LOSS, LOSS_AND_DELAYS) and "UDP" in transports(
        config["network"], lossy=True
    )
    if is_lost and interval not in (None, timeout):
        if timeout and _follows(protocol, timeout, "heartbeat_interval_ms", 1.1):
            advice += (
                f" {interval} grows with the timeout, so a longer one allows no more lost "
                "messages; give it to hold it fixed."
            )
        else:
            advice += f" A shorter {interval} may help too."
    is_one_link = cause in (LOSS, DELAYS, LOSS_AND_DELAYS) or "cut" in values_named(
        config["actions"], "action"
    )
    if is_one_link and protocol.options.get("pre_vote") is False:
        advice += " With pre_vote=True, one bad link deposes nobody."
    return advice


def _short_wait(point: Point) -> str:
    """Names a wait for an answer that a round trip exceeds, or returns ""."""
    said = short_wait(point.protocol, point.definition["config"])
    return said and f"{said[0].upper()}{said[1:]}."


def for_two_leaders(point: Point) -> str:
    """Returns the likely reason why a point often has two leaders at once."""
    kinds = [point.kind, *values_named(point.definition["experiment"], "action")]
    if any(kind in kinds for kind in KINDS):
        return (
            "If the old leader survives the experiment, it may act until it hears of its "
            "successor. Raise that limit if this does no harm."
        )
    assert point.protocol is not None
    option = point.protocol.facts["reply_timeout_option"] or "wait for answers"
    return _short_wait(point) or (
        f"Answers are probably lost or late. Try a longer {option}, or raise that limit."
    )


def for_fixed_timeout(points: Sequence[Point]) -> str:
    """Returns what to do if a swept number replaced a random timeout, or ""."""
    said = next(filter(None, map(fixed_timeout_warning, points)), "")
    return said and f"{said[0].upper()}{said[1:]}."


def for_unfinished(point: Point) -> str:
    """Returns what may help a point whose failovers do not all finish."""
    if fixed_timeout_warning(point):
        return _short_wait(point)  # The answer ends with `for_fixed_timeout`.
    return _short_wait(point) or (
        "Nodes that time out together can split the vote. Try a wide range (low, high) as the "
        "timeout, or a longer horizon_ms in the experiment."
    )
