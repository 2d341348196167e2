"""The timeout that a protocol declares, whatever the name of its option."""

from __future__ import annotations

from typing import NamedTuple

from electionlab._util.text import significant
from electionlab.model.user_protocol import UserProtocol
from electionlab.protocols.catalog import Protocol, own_policy


class Timeout(NamedTuple):
    """How long a leader may be silent before it is suspected. An unknown end is None."""

    shortest_ms: float | None
    longest_ms: float | None

    def __str__(self) -> str:
        if self.longest_ms is None:
            return "unknown"
        if self.shortest_ms is None:
            return f"up to {significant(self.longest_ms)}"
        return "-".join(dict.fromkeys(map(significant, (self.shortest_ms, self.longest_ms))))


def timeout_of(protocol: Protocol | UserProtocol) -> Timeout:
    """Returns the declared time scale, with the start of the range of timeouts that ends there."""
    longest = protocol.facts["time_scale_ms"]
    if isinstance(protocol, UserProtocol) or own_policy(protocol):
        return Timeout(None, longest)
    options = protocol.options
    names = [name for name in ("leader_timeout_ms", "election_timeout_ms") if name in options]
    times = [options[name] for name in names or options if name.endswith("_ms")]
    if any(isinstance(time, dict) for time in times):  # a distribution
        return Timeout(None, longest)
    starts = (time[0] for time in times if isinstance(time, list) and time[1:] == [longest])
    return Timeout(longest if longest in times[:1] else next(starts, longest), longest)
