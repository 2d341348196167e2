"""The playground, a page in which a student changes a cluster with sliders and runs it.

The page's engine simulates everything. This module tells the page which settings exist. It builds
each protocol's point of a sweep with the code of `electionlab.sweep`, so that both run the same
trials.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import warnings
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.validation import no_such, path_of, whole_number
from electionlab.cluster.cluster import Cluster
from electionlab.debugger.page import SavedRun, name_of, page_of, write_page
from electionlab.debugger.session import Session, places_of
from electionlab.experiments import heartbeat_interval_of
from electionlab.model.network import Network, Resource, worst_link
from electionlab.museum import EXHIBITS
from electionlab.protocols.catalog import PROTOCOLS, Protocol, own_policy
from electionlab.sweeps.points import Base, canonical, make_points

if TYPE_CHECKING:
    from electionlab.debugger.widget import PageWidget

#: The names of the playground's controls.
CONTROLS = ("protocol", "nodes", "timeout", "delay", "loss", "seed", "bugs")
#: More nodes would not be readable on a phone.
MAX_NODES = 9
#: The protocols that most courses teach, which the menu lists first.
COMMON_PROTOCOLS = ("raft", "bully", "ring", "paxos", "multi_paxos", "zk_recipe", "lease")
#: The museum's exhibits that the menu of bugs offers, with their labels. Each does harm in the
#: default 1,000 elections. Most other bugs need an option or a fault that those elections lack.
BUGS = {
    "double-vote": "Nodes vote twice",
    "vote-cleared-by-leader": "A heartbeat erases the vote",
    "ring-no-second-round": "The winner is not announced",
    "ring-waits-for-the-dead": "Crashed nodes are not skipped",
    "paxos-own-value": "Proposers keep their value",
    "paxos-silent-promise": "Promises omit the value",
}

# The option that the control "timeout" sets. It is the first of these that a protocol has.
_TIMEOUT_LABELS = {
    "election_timeout_ms": "Election timeout",
    "leader_timeout_ms": "Leader timeout",
    "suspicion_timeout_ms": "Suspicion timeout",
    "session_timeout_ms": "Session timeout",
    "session_ttl_ms": "Session TTL",
    "lease_ttl_ms": "Lease TTL",
    "lease_duration_ms": "Lease duration",
    "tick_ms": "Tick time",
    "backoff_ms": "Backoff",
    "timeout_ms": "Timeout",
}
_HEARTBEATS = ("heartbeat_interval_ms", "check_interval_ms")
_ROUND_VALUES_MS = [
    n * 10**power for power in range(5) for n in (10, 12, 15, 20, 25, 30, 40, 50, 60, 80)
]


def playground(
    protocol: Protocol | None = None,
    *,
    network: Network | None = None,
    seed: int = 7,
    controls: Sequence[str] | None = None,
) -> PageWidget:
    """Returns a notebook widget in which you change a cluster with sliders, and watch it run.

    The run on screen is that of ``el.Cluster`` with the same settings and seed. "Run 1,000
    elections" draws the ``agreed_ms`` that ``el.sweep`` gives with them and with
    ``common_random_numbers=True``. The engine runs in the browser, so the widget needs one of
    the built-in protocols.

    Args:
        protocol: The protocol to start with, with its options. The default is ``el.Raft(5)``.
        network: The network to start with. By default it has delays of 5 to 10 ms and no faults.
        seed: The seed to start with, from 0 to 2**63 - 1.
        controls: The controls to show, among "protocol", "nodes", "timeout", "delay", "loss",
            "seed" and "bugs". By default all are shown, except "protocol" if one is given. A
            control that does not apply to a protocol is hidden, as "timeout" is for a ring that
            elects only once.

    Raises:
        ValueError: The protocol is not built in, or an argument is invalid.
        ModuleNotFoundError: The extra ``notebook`` is not installed.

    Example:
        >>> import electionlab as el
        >>> widget = el.playground(el.Bully(6), controls=["nodes", "timeout"])
    """
    data = playground_data(protocol, network=network, seed=seed, controls=controls)
    from electionlab.debugger.widget import PageWidget

    title = f"A playground: {data['protocols'][0]['title']}"
    return PageWidget(title, _page(title, data))


def write_playground(
    path: str | os.PathLike[str],
    protocol: Protocol | None = None,
    *,
    network: Network | None = None,
    seed: int = 7,
    controls: Sequence[str] | None = None,
) -> None:
    """Writes the playground as one HTML file, which needs neither a server nor Python.

    The other arguments are those of `electionlab.playground`. An existing file is replaced.

    Raises:
        ValueError: The protocol is not built in, or an argument is invalid.
        OSError: The file cannot be written.
    """
    target = path_of("path", path)
    data = playground_data(protocol, network=network, seed=seed, controls=controls)
    write_page(target, _page("The playground of electionlab", data))


def _page(title: str, data: dict[str, Any]) -> str:
    runs = [_example(bug["run"]) for each in data["protocols"] for bug in each["bugs"].values()]
    return page_of(title, runs, data={"playground": data})


@functools.cache
def _example(name: str) -> SavedRun:
    """Returns the shortest run in which the bug of an exhibit does harm."""
    cluster = EXHIBITS[name].run().run.cluster()
    cluster.seek(0)
    title = f"{BUGS[name]}: an example with {cluster.protocol.nodes} nodes"
    return Session(cluster, by_hand=True).saved(title, name)


def playground_data(
    protocol: Protocol | None = None,
    *,
    network: Network | None = None,
    seed: int = 7,
    controls: Sequence[str] | None = None,
) -> dict[str, Any]:
    """Returns the data of web/playground.js. The page starts with the first of its protocols."""
    if controls is None:
        controls = CONTROLS if protocol is None else CONTROLS[1:]
    if isinstance(controls, str) or not isinstance(controls, Sequence):
        raise ValueError(f"controls={controls!r}: must be a list of names from {list(CONTROLS)}")
    for name in controls:
        if name not in CONTROLS:
            raise no_such("controls", name, CONTROLS)
    first = PROTOCOLS["raft"](5) if protocol is None else protocol
    if not isinstance(first, Protocol) or first.library or own_policy(first):
        raise ValueError(
            f"protocol={first!r}: must be a built-in protocol such as el.Raft(5), without a "
            "timeout policy of your own, because the playground runs in the browser; "
            "el.Cluster(...).debug() shows any protocol"
        )
    labels = first.nodes_as_given
    if not isinstance(labels, int) and any(isinstance(n, int) and abs(n) > 2**53 for n in labels):
        raise ValueError(f"nodes={labels!r}: must be at most 2**53, because a browser rounds them")
    protocols = [first]
    if "protocol" in controls:
        for cls in PROTOCOLS.values():
            protocols.append(cls(5))
            if cls.name == "lease":
                protocols.append(cls(5).with_workload(Resource()))
        protocols[1:] = [other for other in protocols[1:] if other.name != first.name]
    return {
        "title": "Playground",
        "seed": str(whole_number("seed", seed, 0, 2**63 - 1)),
        "controls": list(controls),
        "common": COMMON_PROTOCOLS,
        "protocols": [_describe_protocol(each, network, controls) for each in protocols],
    }


def _sweep_point_definition(protocol: Protocol, network: Network | None) -> dict[str, Any]:
    return make_points(Base(protocol, network=network), {}, 0)[0].definition


def round_values(now_ms: float) -> list[float]:
    """Returns a time and the round times around it, from which a student may choose."""
    return sorted({now_ms, *(ms for ms in _ROUND_VALUES_MS if now_ms / 10 <= ms <= 5 * now_ms)})


def variants(
    protocol: Protocol, network: Network | None, name: str, values: Sequence[Any], **fixed: Any
) -> dict[Any, tuple[Protocol, dict[str, Any]]]:
    """Returns the protocol and its point for each of the values that the protocol accepts."""
    found = {}
    for value in values:
        # A student may try risky values, and will see what happens.
        with warnings.catch_warnings(), contextlib.suppress(ValueError):
            warnings.simplefilter("ignore")
            variant = protocol.replace(**fixed, **{name: value})
            found[value] = variant, _sweep_point_definition(variant, network)
    return found


def _describe_protocol(
    protocol: Protocol, network: Network | None, controls: Sequence[str]
) -> dict[str, Any]:
    """Returns what the page must know to vary one protocol.

    The entries are its point of a sweep (``definition``), the first values of the controls
    (``initial``), what depends on the number of nodes (``sizes``) and on the timeout (``timeout``),
    its ``bugs``, and the ``header`` of its trace files. The moment of the crash depends on the
    heartbeat ``interval`` and the ``worst_link``.
    """
    definition = _sweep_point_definition(protocol, network)
    sizes = {protocol.nodes: (protocol, definition)}
    if "nodes" in controls and isinstance(protocol.nodes_as_given, int):
        sizes |= variants(protocol, network, "nodes", range(1, MAX_NODES + 1))
    trace = Cluster(protocol, seed=0).trace
    options = {option["name"]: option for option in protocol.about["options"]}
    timeout = _timeout_control(protocol, network, options) if "timeout" in controls else None
    link = definition["config"]["network"]
    delay = link["one_way_delay_ms"]
    delay = [delay, delay] if isinstance(delay, (int, float)) else delay
    cls = PROTOCOLS.get(protocol.name)
    return {
        "name": protocol.name,
        "title": name_of(trace) + ("" if cls else ", with a resource"),
        "python": cls and cls.__name__,
        "definition": definition,
        "interval": heartbeat_interval_of(protocol, None, any_phase=True),
        "worst_link": worst_link(link),
        "header": json.loads(next(trace._file_lines())),
        "initial": {
            "nodes": protocol.nodes,
            "timeout": timeout and canonical(protocol.options[timeout["option"]]),
            "delay": delay if isinstance(delay, list) else None,
            "loss": round(100 * link.get("loss_probability", 0), 10),
            "bugs": ",".join(protocol.options.get("mutations", ())),
        },
        "sizes": {
            nodes: {
                "leader": point["config"]["initial_leader"],
                "positions": places_of(Cluster(variant, seed=0).trace, None),
            }
            for nodes, (variant, point) in sizes.items()
        },
        "timeout": timeout,
        "bugs": {
            EXHIBITS[name].flag: {"label": label, "sentence": EXHIBITS[name].title, "run": name}
            for name, label in BUGS.items()
            if "bugs" in controls and EXHIBITS[name].broken.name == protocol.name
        },
    }


def _timeout_control(
    protocol: Protocol, network: Network | None, options: dict[str, Any]
) -> dict[str, Any] | None:
    """Describes the control "timeout", with ``limits`` for a range and ``values`` otherwise."""
    name = next((name for name in _TIMEOUT_LABELS if name in options), None)
    if name is None:
        return None
    now = canonical(protocol.options[name])
    found = {"option": name, "title": _TIMEOUT_LABELS[name], "default": options[name]["default"]}
    # A timeout that is too short for the heartbeats is worth trying, so they must not follow it.
    fixed = {key: canonical(protocol.options[key]) for key in _HEARTBEATS if key in options}
    found["heartbeats"] = fixed
    if isinstance(now, list):
        return found | {"limits": [min(10, now[0]), 2 * now[1]], "experiments": {}}
    values = round_values(now)
    # The moment of the crash depends on the time between renewals, which may follow the timeout.
    points = variants(protocol, network, name, values, **fixed)
    experiments = {
        ms: [point["experiment"], heartbeat_interval_of(variant, None, any_phase=True)]
        for ms, (variant, point) in points.items()
    }
    # Other options may follow the timeout too.
    found["options"] = {ms: point["options"] for ms, (_, point) in points.items()}
    return found | {"values": list(points), "experiments": experiments}
