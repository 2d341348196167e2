"""Finds the settings of a run that are valid, but do not fit together."""

from __future__ import annotations

import itertools
from collections.abc import Mapping
from typing import Any

from electionlab._util.text import duration
from electionlab.model.network import worst_link
from electionlab.protocols.catalog import Protocol, own_policy


def setup_warnings(protocol: Any, config: Mapping[str, Any]) -> list[str]:
    """Returns the warnings for a protocol with a run's configuration."""
    found = short_wait(protocol, config), _initial_claim(protocol, config)
    return [warning for warning in found if warning]


def short_wait(protocol: Any, config: Mapping[str, Any]) -> str:
    """Names a wait for an answer that a round trip on the slowest link exceeds, or returns ""."""
    # A user's own policy may choose any timeout.
    if not isinstance(protocol, Protocol) or own_policy(protocol):
        return ""
    facts = protocol.facts
    wait_ms, is_alone = facts["reply_timeout_ms"], protocol.nodes == 1 and facts["members_talk"]
    if not wait_ms or is_alone:
        return ""
    option = facts["reply_timeout_option"]
    if own := [given[option] for given in config.get("options", {}).values() if option in given]:
        waits = [ms for ms in own if isinstance(ms, (int, float)) and ms > 0]
        wait_ms = min(waits if len(waits) >= protocol.nodes else [wait_ms, *waits])
    # This bound usually saves looking at every pair of nodes.
    if 2 * worst_link(config["network"])[0] <= wait_ms:
        return ""
    if (trip_ms := _longest_round_trip_ms(config["network"], protocol)) <= wait_ms:
        return ""
    return (
        f"a node waits {duration(wait_ms, precise=True)} for an answer, but a round trip can take "
        f"{duration(trip_ms)}. Try a longer {option or 'timeout'}"
    )


def _longest_round_trip_ms(network: Mapping[str, Any], protocol: Protocol) -> float:
    """Adds up the two directions of each link that the election uses. Their delays may differ."""
    nodes, members, talk = protocol.nodes, set(protocol.labels), protocol.facts["members_talk"]
    default = {**network, "links": ()}
    default_ms = worst_link(default)[0]
    delays: dict[tuple[Any, ...], float] = {}
    for own in network.get("links", ()):
        ends = (end if isinstance(end, list) else [end] for end in (own["sender"], own["receiver"]))
        delay_ms = worst_link({**default, **own["link"]})[0]
        delays |= {
            (a, b): delay_ms
            for a, b in itertools.product(*ends)
            if a != b and ({a, b} <= members) == talk
        }
    trips = [delay_ms + delays.get((b, a), default_ms) for (a, b), delay_ms in delays.items()]
    if len(delays) < nodes * (nodes - 1 if talk else 2):
        trips.append(2 * default_ms)
    return max(trips, default=2 * default_ms)


def _initial_claim(protocol: Any, config: Mapping[str, Any]) -> str:
    """Says if the initial leader expects another lease than the service has set up for it."""
    leader = config.get("initial_leader")
    own = config.get("options", {}).get(str(leader))
    if not own or not isinstance(protocol, Protocol) or protocol.facts["members_talk"]:
        return ""
    granted_ms = protocol.facts["time_scale_ms"]
    expected_ms = protocol.replace(**{**protocol.options, **own}).facts["time_scale_ms"]
    if expected_ms == granted_ms:
        return ""
    return (
        f"initial_leader={leader!r}: its own options ask for a lease of {duration(expected_ms)}, "
        f"but it starts with the cluster's {duration(granted_ms)}. Let it be elected instead"
    )
