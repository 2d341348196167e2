"""The protocols from Python: after any crash, the live nodes agree on one leader."""

from __future__ import annotations

import contextlib
import inspect
import itertools
import json
import os
import pydoc
import random
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from tests.python.protocols.golden import (
    GOLDEN,
    WITHOUT_TIMERS,
    golden_clusters,
    run_with_every_fault,
)
from tests.support import ELECT_ONCE, ENGINE, FAIL_OVER, rows, settled, whole_state


@pytest.mark.parametrize("nodes", range(2, 10))
@pytest.mark.parametrize("protocol", ENGINE)
def test_a_leader_that_crashes_at_any_time_is_replaced(protocol: Any, nodes: int) -> None:
    """For many seeds and crash times, all live nodes end up following one live leader."""
    for seed in range(60):
        rng = random.Random(seed)
        cluster = el.Cluster(protocol(nodes), seed=seed, record=False)
        assert cluster.run_until_leader(agreed=True), (protocol, nodes, seed)
        cluster.run_for(rng.uniform(0, 300))
        old = cluster.leader
        cluster.crash("leader")
        new = cluster.run_until_leader(10_000, agreed=True)
        if protocol is el.Raft and nodes == 2:
            assert not new
            assert "a leader needs 2" in new.reason
            continue
        assert new, (protocol, nodes, seed, new)
        live = [n for n in cluster.nodes.values() if n.role != "down"]
        assert len(live) == nodes - 1
        assert {n.leader for n in live} == {new.node}
        assert [n.node for n in live if n.role == "leader"] == [new.node]
        assert new.node != old
        assert cluster.violations == []


@pytest.mark.parametrize("nodes", range(2, 10))
@pytest.mark.parametrize("protocol", ENGINE)
def test_a_leader_is_elected_despite_a_crash_during_the_first_election(
    protocol: Any, nodes: int
) -> None:
    for seed in range(30):
        cluster = el.Cluster(protocol(nodes), seed=seed, record=False)
        cluster.run_for(random.Random(seed).uniform(0, 400))
        cluster.crash("leader" if cluster.leader else 1)
        new = cluster.run_until_leader(10_000, agreed=True)
        if protocol is el.Raft and nodes == 2:
            assert not new
        else:
            assert new, (protocol, nodes, seed, new)
        cluster.restart("random")
        assert cluster.run_until_leader(10_000, agreed=True), (protocol, nodes, seed)


def test_bully_and_ring_elect_the_highest_live_node() -> None:
    for protocol in (el.Bully, el.Ring):
        for down in range(4):
            cluster = settled(protocol(5))
            for node in range(5, 5 - down, -1):
                cluster.crash(node)
            assert cluster.run_until_leader(10_000, agreed=True).node == 5 - down


@pytest.mark.parametrize("protocol", [el.LeLann, el.ChangRoberts])
def test_rings_of_ids_take_an_order_and_initiators(protocol: Any) -> None:
    ring = protocol(4, order=(3, 1, 4, 2), initiators=[2])
    assert repr(ring) == f"{protocol.__name__}(nodes=4, order=(3, 1, 4, 2), initiators=(2,))"
    cluster = el.Cluster(ring, seed=3)
    assert cluster.run_until_leader(agreed=True).node == 4
    hops = {(row["node"], row["peer"]) for row in rows(cluster.trace, kind="send")}
    assert hops == {(3, 1), (1, 4), (4, 2), (2, 3)}
    for options, said in [
        ({"order": [1, 2, 3]}, r"order=\[1, 2, 3\]: must contain each of the 4 nodes"),
        (
            {"order": [1, 2, 3, 3]},
            r"order=\[1, 2, 3, 3\]: must not contain a node twice",
        ),
        ({"order": [2**32 + 1, 2, 3, 4]}, "order=4294967297: must be at most"),
        ({"order": [1.0, 2, 3, 4]}, "order=1.0: must be a whole number"),
        ({"initiators": [5]}, r"initiators=\[5\]: must contain nodes from 1 to 4"),
    ]:
        with pytest.raises(ValueError, match=said):
            protocol(4, **options)


@pytest.mark.parametrize("cls", [el.Raft, el.RaftLog])
def test_help_shows_an_example_then_the_main_options_then_the_others(cls: type) -> None:
    text = pydoc.plain(pydoc.render_doc(cls))
    parts = [">>> ", "election_timeout_ms", "pre_vote", "priorities", "timeout_policy", "tick_ms"]
    assert sorted(parts, key=text.index) == parts
    assert "tick_ms" in inspect.signature(cls).parameters  # for completion in an editor


def test_catalogue_describes_every_protocol() -> None:
    assert list(el.protocols.PROTOCOLS)[:3] == ["raft", "bully", "ring"]
    for name, cls in el.protocols.PROTOCOLS.items():
        assert getattr(el, cls.__name__) is cls
        assert cls.name == name
        about = cls.about
        for key in ("title", "source", "assumptions", "cost", "weaknesses"):
            assert about[key]
            assert about[key] in (cls.__doc__ or "")
        protocol = el.protocols.make_protocol(name, 3)
        assert protocol == cls(3)
        assert protocol != cls(4)
        assert set(protocol.options) == {o["name"] for o in about["options"]}
        assert el.protocols.make_protocol(name, 3, protocol.options) == protocol
        cluster = settled(protocol)
        assert cluster.options == protocol.options
        fields = [f["name"] for part in ("disk", "memory") for f in about[part]]
        node = cluster.node(1)
        assert [*(node.disk or {}), *(node.memory or {})] == fields
        kinds = {m["name"]: [f["name"] for f in m["fields"]] for m in about["messages"]}
        for row in rows(cluster.trace, kind="send"):
            assert list(row["fields"]) == kinds[row["message_kind"]]


# --- determinism ----------------------------------------------------------------------------------


def golden_runs(name: str) -> dict[str, str]:
    clusters = golden_clusters(name)
    return {run: f"{c.trace.hash} after {c.event_count} events" for run, c in clusters.items()}


@pytest.mark.parametrize("name", el.protocols.PROTOCOLS)
def test_the_golden_run_has_every_kind_of_fault(name: str) -> None:
    cluster = run_with_every_fault(name)
    report = cluster.fault_report
    wanted = {
        "crash",
        "restart",
        "pause",
        "resume",
        "partition",
        "heal",
        "cut",
        "set_link",
        "set_clock",
        "slow",
        "set_disk",
        "duplicate",
        "delay",
        "deliver",
        "drop",
    }
    wanted |= set() if name in WITHOUT_TIMERS else {"fire"}
    assert wanted <= {kind for kind, count in report["actions"].items() if count["effective"]}


@pytest.mark.parametrize("name", el.protocols.PROTOCOLS)
def test_runs_match_the_golden_files(name: str) -> None:
    """ELECTIONLAB_REWRITE_GOLDEN=1 rewrites the files. The commit must say why they changed."""
    runs = golden_runs(name)
    file = GOLDEN / f"{name}.json"
    if os.environ.get("ELECTIONLAB_REWRITE_GOLDEN") == "1":
        file.write_text(json.dumps(runs, indent=2) + "\n", encoding="utf-8")
    assert runs == json.loads(file.read_text(encoding="utf-8"))


def test_every_golden_file_belongs_to_a_protocol() -> None:
    assert {file.stem for file in GOLDEN.iterdir()} == set(el.protocols.PROTOCOLS)


def test_a_run_is_the_same_in_another_process_thread_or_fork_and_unrecorded(tmp_path: Path) -> None:
    def run(cluster: el.Cluster) -> el.Cluster:
        cluster.run_until_leader()
        cluster.crash("leader", restart_after_ms=77)
        cluster.run_for(900)
        return cluster

    def fresh(record: bool = True) -> el.Cluster:
        network = el.Network(loss_probability=0.05)
        return el.Cluster(el.Raft(5), seed=99, network=network, record=record)

    first = run(fresh())
    program = (
        "import electionlab as el\n"
        "c = el.Cluster(el.Raft(5), seed=99, network=el.Network(loss_probability=0.05))\n"
        "c.run_until_leader(); c.crash('leader', restart_after_ms=77); c.run_for(900)\n"
        "print(c.trace.hash, c._fingerprint)"
    )
    for hash_seed in ("0", "1"):
        printed = subprocess.run(
            [sys.executable, "-c", program],
            capture_output=True,
            text=True,
            check=True,
            env={**os.environ, "PYTHONHASHSEED": hash_seed},
        ).stdout.split()
        assert printed == [first.trace.hash, str(first._fingerprint)]
    found: list[el.Cluster] = []
    thread = threading.Thread(target=lambda: found.append(run(fresh())))
    thread.start()
    thread.join()
    assert whole_state(found[0]) == whole_state(first)
    assert whole_state(run(fresh().fork())) == whole_state(first)
    stepped = fresh()
    while stepped.leader is None:
        stepped.step()
    stepped.crash("leader", restart_after_ms=77)
    stepped.run_for(900)
    assert whole_state(stepped) == whole_state(first)
    unrecorded = run(fresh(record=False))
    assert unrecorded._fingerprint == first._fingerprint
    assert dict(unrecorded.metrics) == dict(first.metrics)
    watched = fresh()
    watched.observe(lambda event: None)
    assert whole_state(run(watched)) == whole_state(first)


def test_catalogue_lists_fields_and_limits() -> None:
    about = el.Raft.about
    assert about["max_nodes"] == 10_000
    assert (about["peer_timers"], about["properties"]) == ([], [])
    commands = [command["name"] for command in about["commands"]]
    assert commands == ["TransferLeadership", "CancelTransfer", "Read"]
    assert el.Bully.about["commands"] == []
    role = next(field for field in about["memory"] if field["name"] == "role")
    assert role["type"] == "enumeration"
    assert role["names"] == ["follower", "candidate", "leader", "down", "paused", "service"]
    outbox = next(field for field in el.Ring.about["memory"] if field["name"] == "outbox")
    assert outbox["type"] == "list"
    assert [field["name"] for field in outbox["of"]["fields"]] == ["leader", "ids", "number"]
    for protocol in ENGINE:
        most = protocol.about["max_nodes"]
        assert f"1 to {most}" in protocol.__doc__
        assert protocol(most).nodes == most
        with pytest.raises(ValueError, match=f"nodes={most + 1}: must be .* from 1 to {most}"):
            protocol(most + 1)


# --- heartbeats that are slower than the timeout --------------------------------------------------

LATE = {
    "bully": {"heartbeat_interval_ms": 200},
    "garcia_molina": {"check_interval_ms": 200},
    "heartbeat_election": {"heartbeat_interval_ms": 200},
    "invitation": {"check_interval_ms": 200},
    "multi_paxos": {"heartbeat_interval_ms": 150},
    "omega": {"heartbeat_interval_ms": 150},
    "raft": {"heartbeat_interval_ms": 150},
    "raft_log": {"heartbeat_interval_ms": 150},
    "ring": {"heartbeat_interval_ms": 200},
    "swim": {"ping_timeout_ms": 200},
    "viewstamped": {"heartbeat_interval_ms": 200},
}


@pytest.mark.parametrize("name", LATE)
def test_heartbeats_slower_than_the_timeout_are_allowed_with_a_warning(name: str) -> None:
    """Every protocol warns, stays safe, and lets time advance."""
    ((option, value),) = LATE[name].items()
    defaults = el.protocols.make_protocol(name, 5).options
    times = {key: time for key, time in defaults.items() if key.endswith("_ms")}
    with pytest.warns(UserWarning, match=rf"{option}={value}(\.0)?: not below \w+="):
        protocol = el.protocols.make_protocol(name, 5, times | LATE[name])
    cluster = el.Cluster(protocol, seed=4)
    cluster.run(until=20_000)
    assert cluster.event_count < 100_000
    assert cluster.metrics["first_leader_ms"] is not None
    assert cluster.violations == []
    below = type(protocol)(5, **{option: value - 1})
    assert below.options[option] == value - 1


def test_the_slow_heartbeat_test_covers_every_protocol_with_heartbeats() -> None:
    signs = {"heartbeat_interval_ms", "check_interval_ms", "ping_timeout_ms"}
    with_both = {
        name
        for name, cls in el.protocols.PROTOCOLS.items()
        if signs & {option["name"] for option in cls.about["options"]}
    }
    assert with_both == set(LATE)


# --- comparable timeouts --------------------------------------------------------------------------

#: These protocols detect no failures, so they have no timeout option.
WITHOUT_SUSPICION = {
    "chang_roberts", "flood_max", "franklin", "hirschberg_sinclair", "itai_rodeh", "le_lann",
    "paxos", "peterson",
}  # fmt: skip


@pytest.mark.parametrize("name", el.protocols.PROTOCOLS)
def test_a_comparison_sets_the_timeouts_of_every_protocol_that_has_any(name: str) -> None:
    """A protocol that was forgotten would silently run with its default timeouts."""
    fast, slow = (el.studies.comparable(name, timeout_ms=t).options for t in (500, 1000))
    changed = {option for option in fast if fast[option] != slow[option]}
    assert bool(changed) == (name not in WITHOUT_SUSPICION)
    assert {
        name for name in WITHOUT_SUSPICION if el.protocols.PROTOCOLS[name].about["fails_over"]
    } == set()


def with_each_switch(kind: Any) -> Iterator[Any]:
    """Yields the protocol with any one or two of its switches and choices changed."""
    changes = [
        (option["name"], value)
        for option in kind.about["options"]
        for value in option["choices"] or (True, False)
        if isinstance(option["default"], (bool, str)) and value != option["default"]
    ]
    for some in [*zip(changes), *itertools.combinations(changes, 2)]:
        with contextlib.suppress(ValueError):  # Some exclude each other, or need further options.
            yield kind(5, **dict(some))


@pytest.mark.parametrize("kind", [k for k in FAIL_OVER + ELECT_ONCE if k is not el.Paxos])
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_with_any_switch_or_choice_a_cluster_without_faults_agrees(kind: Any) -> None:
    for protocol, seed in itertools.product(with_each_switch(kind), range(3)):
        cluster = el.Cluster(protocol, seed=seed, record=False, network=el.Network(fifo=True))
        assert cluster.run_until_leader(agreed=True, max_events=20_000), (protocol, seed)
        assert not cluster.violations, (protocol, seed)
