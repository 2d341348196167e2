"""Tables of delays, and the validation of networks, links, machines and resources."""

from __future__ import annotations

import math
import pickle
import re
from pathlib import Path
from typing import Any

import pandas as pd
import pytest

import electionlab as el

NAN, INF = math.nan, math.inf

LINKS: list[tuple[dict[str, Any], str]] = [
    ({"loss_probability": -0.1}, "loss_probability=-0.1: .*0.0 to"),
    ({"loss_probability": 1.5}, "loss_probability=1.5"),
    ({"loss_probability": NAN}, "loss_probability=nan"),
    ({"loss_probability": True}, "loss_probability=true"),
    ({"loss_probability": "a"}, "loss_probability='a'"),
    ({"duplicate_probability": 2}, "duplicate_probability=2"),
    ({"reorder_probability": -1}, "reorder_probability=-1"),
    ({"reorder_delay_ms": INF}, "reorder_delay_ms=inf"),
    ({"one_way_delay_ms": (10, 5)}, "one_way_delay_ms=.*min <= max"),
    ({"one_way_delay_ms": NAN}, "one_way_delay_ms=nan"),
    ({"one_way_delay_ms": -1}, "one_way_delay_ms=-1"),
    ({"one_way_delay_ms": (1,)}, "one_way_delay_ms"),
    ({"fifo": 3}, "fifo=3: must be true or false"),
]


@pytest.mark.parametrize("kind", [el.Link, el.Network])
@pytest.mark.parametrize(("values", "says"), LINKS)
def test_bad_links_and_networks_are_refused(kind: Any, values: dict[str, Any], says: str) -> None:
    with pytest.raises(ValueError, match=f"^{says}"):
        kind(**values)


@pytest.mark.parametrize(
    ("links", "says"),
    [
        ({(1, 1): el.Link()}, "two different nodes"),
        ({(0.5, 1): el.Link()}, "sender=0.5: must be a node's label"),
        ({(1, True): el.Link()}, "receiver=True: must be a node's label"),
        ({(1, 2, 3): el.Link()}, "sender, receiver"),
        ({1: el.Link()}, r"links=\{1: .*sender, receiver"),
        ({(1, 2): 0.5}, r"links=\{\(1, 2\): 0.5\}"),
        ([1], r"links=\[1\]"),
    ],
)
def test_bad_link_overrides_are_refused(links: Any, says: str) -> None:
    with pytest.raises(ValueError, match=says):
        el.Network(links=links)


def test_a_link_override_must_name_nodes_of_the_cluster() -> None:
    network = el.Network(links={(0, 1): el.Link()})
    el.Cluster(el.Raft([0, 1, 2]), network=network)
    with pytest.raises(ValueError, match="=0: must be a node from 1 to 3"):
        el.Cluster(el.Raft(3), network=network)


@pytest.mark.parametrize(
    ("values", "says"),
    [
        ({"clock_drift_ppm": NAN}, "clock_drift_ppm=nan"),
        ({"clock_drift_ppm": (5, 1)}, "clock_drift_ppm="),
        ({"clock_drift_ppm": 1e9}, "clock_drift_ppm=.*500000"),
        ({"clock_offset_ms": INF}, "clock_offset_ms=inf"),
        ({"write_delay_ms": -1}, "write_delay_ms=-1"),
        ({"processing_ms": "slow"}, "processing_ms='slow'"),
        ({"timer_lateness_ms": (2, 1)}, "timer_lateness_ms="),
        ({"start_ms": (0, NAN)}, "start_ms=nan"),
    ],
)
def test_bad_machines_are_refused(values: dict[str, Any], says: str) -> None:
    with pytest.raises(ValueError, match=f"^{says}"):
        el.Machine(**values)


@pytest.mark.parametrize(
    ("values", "says"),
    [
        ({"fencing": "x"}, "fencing='x': must be one of 'none', 'token', 'takeover'"),
        ({"fencing": None}, "fencing="),
        ({"work_ms": 0}, "work_ms=0.0: must be above 0"),
        ({"work_ms": NAN}, "work_ms=nan"),
        ({"work_interval_ms": -1}, "work_interval_ms=-1"),
        ({"jobs": -1}, "jobs=-1: must be a whole number of at least 0"),
    ],
)
def test_bad_resources_are_refused(values: dict[str, Any], says: str) -> None:
    with pytest.raises(ValueError, match=f"^{says}"):
        el.Resource(**values)


def test_valid_values_are_kept_unchanged() -> None:
    delay = el.delays.lognormal(5, 0.5)
    network = el.Network(one_way_delay_ms=delay, links={(1, 2): el.Link(loss_probability=1)})
    assert network.one_way_delay_ms is delay
    assert network.links == {(1, 2): el.Link(loss_probability=1)}
    assert el.Machine().start_ms is None
    assert el.Machine(clock_drift_ppm=(-5, 5)).clock_drift_ppm == (-5, 5)
    assert el.Resource().fencing == "token"


ABC = ["a", "b", "c"]
PINGS = {"a": {"b": 20, "c": 40}, "b": {"c": 60}}
FRAME = pd.DataFrame([[0, 20, 40], [20, 0, 60], [NAN, 60, 0]], index=ABC, columns=ABC)
ONE_WAY = {"ab": 10, "ba": 10, "ac": 20, "ca": 20, "bc": 30, "cb": 30}


def link_settings(network: el.Network, protocol: Any = None) -> dict[str, Any]:
    links = el.Cluster(protocol or el.Raft(ABC), network=network).config["network"]["links"]
    return {f"{each['sender']}{each['receiver']}": each["link"] for each in links}


def delays(network: el.Network, protocol: Any = None) -> dict[str, float]:
    return {
        ends: link["one_way_delay_ms"]["ms"]
        for ends, link in link_settings(network, protocol).items()
    }


@pytest.mark.parametrize(
    "given",
    [{"round_trip_ms": PINGS}, {"round_trip_ms": FRAME[::-1]}, {"one_way_delay_ms": FRAME / 2}],
)
def test_every_form_of_a_table_gives_the_same_links(given: dict[str, Any]) -> None:
    network = el.Network(**given)
    assert delays(network) == ONE_WAY
    assert network == pickle.loads(pickle.dumps(network))
    assert network == eval(repr(network), {"Network": el.Network})


def test_the_rows_of_a_table_are_the_senders() -> None:
    frame = pd.DataFrame([[0, 3], [7, 0]], index=[1, 2], columns=[1, 2])
    assert delays(el.Network(one_way_delay_ms=frame), el.Raft(2)) == {"12": 3, "21": 7}


def test_the_refusal_of_a_long_table_fits_on_a_screen() -> None:
    pings = pd.DataFrame({"from": ["a", "b"] * 5000, "to": ["b", "a"] * 5000, "latency": 40.0})
    with pytest.raises(ValueError, match="exactly one row and one column") as error:
        el.Network(round_trip_ms=pings)
    assert len(str(error.value)) < 1000


def test_a_single_round_trip_is_halved() -> None:
    assert el.Network(round_trip_ms=(10, 20)).to_config() == el.Network().to_config()
    assert el.actions.set_link(el.Network(round_trip_ms=8))["link"] == {"one_way_delay_ms": 4}


def test_members_and_services_can_share_a_region() -> None:
    table = {"east": {"east": 1, "west": 30, "unused": 99}}
    network = el.Network(
        one_way_delay_ms=table, regions={1: "east", 2: "west", "lease manager": "east"}
    )
    assert delays(network, el.Lease(2)) == {
        "13": 1,
        "31": 1,
        "12": 30,
        "21": 30,
        "23": 30,
        "32": 30,
    }


def test_an_override_keeps_the_delay_of_the_table_unless_it_has_its_own() -> None:
    links: Any = {
        ("a", ("b", "c")): el.Link(loss_probability=1),
        ("c", "b"): el.Link(one_way_delay_ms=1),
    }
    network = el.Network(round_trip_ms=PINGS, loss_probability=0.5, links=links)
    assert delays(network) == ONE_WAY | {"cb": 1}
    for ends, link in link_settings(network).items():
        assert link["loss_probability"] == (1 if ends[0] == "a" else 0.5)


@pytest.mark.parametrize(
    ("given", "place"),
    [
        ({"round_trip_ms": FRAME[["a", "b"]]}, "round_trip_ms: 'c'"),
        ({"round_trip_ms": FRAME.rename(columns={"b": "x"})}, "round_trip_ms: 'x'"),
        ({"round_trip_ms": FRAME.loc[["a", *ABC]]}, "round_trip_ms: 'a'"),
        ({"round_trip_ms": FRAME.to_numpy()}, "round_trip_ms=array"),
        ({"round_trip_ms": {"a": 5}}, "round_trip_ms['a']=5"),
        ({"round_trip_ms": {"a": {"b": -4}}}, "round_trip_ms['a']['b']=-4"),
        ({"round_trip_ms": {"a": {"b": (1, 2)}}, "jitter_ms": 1}, "round_trip_ms['a']['b']="),
        ({"round_trip_ms": PINGS, "jitter_ms": -1}, "jitter_ms=-1"),
        ({"one_way_delay_ms": {"a": {"b": "far"}}}, "one_way_delay_ms['a']['b']='far'"),
        ({"round_trip_ms": FRAME.replace(40, NAN)}, "round_trip_ms['a']['c']"),
        ({"round_trip_ms": PINGS, "regions": {1: "a", 2: "a"}}, "round_trip_ms['a']['a']"),
        ({"round_trip_ms": PINGS, "regions": {1: "x"}}, "regions[1]='x'"),
        ({"round_trip_ms": PINGS, "links": {("a", "x"): el.Link()}}, "links.receiver='x'"),
        ({"round_trip_ms": PINGS, "one_way_delay_ms": (5, 10)}, "one_way_delay_ms=(5, 10)"),
        ({"regions": {1: "a"}}, "regions="),
    ],
)
def test_a_bad_table_is_refused_with_the_place(given: dict[str, Any], place: str) -> None:
    with pytest.raises(ValueError, match="^" + re.escape(place)):
        el.Network(**given)


@pytest.mark.parametrize("use", [el.Cluster, el.sweep, el.sweeps.spurious_elections])
@pytest.mark.parametrize(
    ("protocol", "place"),
    [
        (el.Raft(["a", "b", "x"]), "round_trip_ms['a']['c']"),
        (el.Raft([*ABC, "d"]), "'d'"),
        (el.Lease(ABC), "'lease manager'"),
    ],
)
def test_a_table_must_name_exactly_the_nodes(use: Any, protocol: Any, place: str) -> None:
    with pytest.raises(ValueError, match=re.escape(place)):
        use(protocol, network=el.Network(round_trip_ms=PINGS))


def test_set_link_refuses_a_table() -> None:
    with pytest.raises(ValueError, match=r"^link="):
        el.actions.set_link(el.Network(round_trip_ms=PINGS))


def test_a_saved_run_keeps_its_table(tmp_path: Path) -> None:
    cluster = el.Cluster(el.Raft(ABC), network=el.Network(round_trip_ms=FRAME), seed=1)
    cluster.run_until_leader()
    cluster.trace.save(tmp_path / "run.jsonl")
    assert el.Trace.load(tmp_path / "run.jsonl").replay().config == cluster.config


def test_a_swept_table_replaces_the_delay_and_keeps_the_loss() -> None:
    network = el.Network(one_way_delay_ms=1, loss_probability=0.01)
    over: Any = {"network.round_trip_ms": [PINGS, FRAME / 2]}
    result = el.sweep(el.Raft(ABC), over, network=network, trials=2, threads=1)
    assert list(result.to_frame("trial")["network.round_trip_ms"].unique()) == [
        "table 1",
        "table 2",
    ]
    other = el.sweep(
        el.Raft(ABC),
        {"network.loss_probability": [0.01]},
        network=el.Network(round_trip_ms=FRAME),
        trials=2,
        threads=1,
    )
    assert other.points[0].id == result.points[0].id


def test_the_error_for_an_unplaced_service_lists_all_that_regions_needs() -> None:
    network = el.Network(round_trip_ms={"a": {"b": 10}})
    with pytest.raises(ValueError, match=r"regions=.*'a', 'b', 'lease manager'"):
        el.Cluster(el.Lease(["a", "b"]), network=network)
