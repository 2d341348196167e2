"""Settings that are valid but do not fit together cause one warning, which names the remedy."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.types import UsageWarning
from tests.python.cli.helpers import call

pytestmark = pytest.mark.filterwarnings("error")

SLOW = el.Network(one_way_delay_ms=(30, 60))


@pytest.mark.parametrize(
    "name", [n for n, p in PROTOCOLS.items() if p(3).facts["reply_timeout_ms"]]
)
def test_a_round_trip_beyond_the_wait_names_the_option_that_cures_it(name: str) -> None:
    protocol = PROTOCOLS[name](3)
    wait_ms, option = protocol.facts["reply_timeout_ms"], protocol.facts["reply_timeout_option"]
    el.Cluster(protocol, network=el.Network(one_way_delay_ms=0.49 * wait_ms))
    slow = el.Network(one_way_delay_ms=0.51 * wait_ms)
    with pytest.warns(UsageWarning, match=option):
        el.Cluster(protocol, network=slow)
    # A wait may be only a part of its option, as that for a keep-alive is of the TTL.
    longer_ms = 11 * np.max(protocol.options[option]) / 10
    el.Cluster(protocol.replace(**{option: longer_ms}), network=slow)


def test_a_round_trip_adds_the_delays_of_both_directions() -> None:
    slow = el.Link(one_way_delay_ms=30)
    links: dict[Any, el.Link] = {((1, 2), 3): slow}
    el.Cluster(el.Bully(3), network=el.Network(links=links))
    with pytest.warns(UsageWarning, match="60 ms"):
        el.Cluster(el.Bully(3), network=el.Network(links=links | {(3, 1): slow}))


def test_a_sweep_warns_once_of_a_short_wait() -> None:
    with pytest.warns(UsageWarning, match=r"ack_timeout_ms \(Ring, point 1\)") as caught:
        el.sweep(
            el.Ring(3), over={"ack_timeout_ms": [130, 110, 100]}, network=SLOW, trials=5, seed=1
        )
    assert len(caught) == 1


def test_a_sweep_warns_of_each_protocol() -> None:
    over = {"protocol": [el.Raft(3), el.Bully(3), el.Ring(3)]}
    with pytest.warns(UsageWarning) as caught:
        el.sweep(over=over, network=SLOW, trials=5, seed=1)
    for option in ("answer_timeout_ms", "ack_timeout_ms"):
        assert sum(option in str(each.message) for each in caught) == 1


@pytest.mark.parametrize(("preset", "trip_ms"), [("hashicorp_raft", 600), ("etcd", 1200)])
def test_check_quorum_cannot_keep_a_new_leader_on_slow_links(preset: str, trip_ms: int) -> None:
    protocol, network = el.presets[preset].make(3), el.Network(round_trip_ms=trip_ms)
    with pytest.warns(UsageWarning, match="round trip"):
        cluster = el.Cluster(protocol, network=network, seed=1)
    cluster.run_for(600_000)
    assert cluster.metrics["spurious_elections"] > 20
    with pytest.warns(UsageWarning, match="round trip"):
        rate = el.sweeps.spurious_elections(protocol, network, max_trials=1000, count_events=10**4)
    assert rate.high == float("inf")


def test_the_command_line_warns_once_of_a_short_wait() -> None:
    done = call("run", "bully", "--delay", "20:30")
    assert done.stderr.count("answer_timeout_ms") == 1


@pytest.mark.parametrize(
    ("protocol", "own"),
    [
        (el.EtcdRecipe(3), {"session_ttl_ms": 180_000}),
        (el.KubernetesLease(3), {"lease_duration_ms": 60_000, "renew_deadline_ms": 40_000}),
    ],
)
def test_an_initial_leader_does_not_get_its_own_lease(protocol: Any, own: Any) -> None:
    el.Cluster(protocol, options={1: own}, initial_leader=2)
    with pytest.warns(UsageWarning, match="initial_leader=1"):
        el.Cluster(protocol, options={1: own}, initial_leader=1)


@pytest.mark.parametrize("protocol", [el.Bully, el.Ring, el.ChangRoberts, el.Omega])
def test_labels_that_sort_against_their_numbers_warn_if_rank_decides(protocol: Any) -> None:
    with pytest.warns(UsageWarning, match=r"'P9'.*'P10'"):
        protocol(["P9", "P10"])
    protocol(["P09", "P10"])
    protocol(["a10", "b9"])
    el.Raft(["P9", "P10"])


def test_the_wait_is_each_nodes_own_and_only_the_links_of_the_election_count() -> None:
    with pytest.warns(UsageWarning, match="5 ms"):
        el.Cluster(el.Bully(3), options={1: {"answer_timeout_ms": 5}})
    el.Cluster(el.Bully(2), network=SLOW, options={n: {"answer_timeout_ms": 130} for n in (1, 2)})
    slow = el.Link(one_way_delay_ms=500)
    el.Cluster(el.Bully(3), resource=el.Resource(), network=el.Network(links={(1, 4): slow}))
    el.Cluster(el.Lease(3), network=el.Network(links={(1, 2): slow}))
    with pytest.warns(UsageWarning):
        el.Cluster(el.Lease(3), network=el.Network(links={(1, 4): slow}))
