"""Helpers for the tests that start real servers.

An overloaded machine can cause an election at any time. So a test either uses timeouts that never
expire, or it waits for a condition that holds no matter how many elections there are.
"""

from __future__ import annotations

import contextlib
import json
from pathlib import Path

import jsonschema
import pytest

import electionlab as el
from bench.servers.cluster import RealCluster, RealLeader
from bench.servers.etcd import EtcdCluster
from bench.servers.harness import etcd_client
from electionlab.client._gateway import Json, encode
from tests.support import ROOT, rows
from tests.waiting import DEADLINE_S, wait_until

SCHEMA = json.loads((ROOT / "docs/reference/trace.schema.json").read_text(encoding="utf-8"))


def single_etcd() -> EtcdCluster:
    """An etcd of one member, which starts quickly and grants leases as short as one second."""
    return EtcdCluster(1, heartbeat_ms=20, election_ms=200)


def call_etcd(endpoint: str, path: str, body: Json, timeout_s: float = DEADLINE_S) -> Json:
    """Sends one request, with the credentials in the environment."""
    with contextlib.closing(etcd_client.gateway([endpoint], timeout_s)) as gateway:
        return gateway.call(path, body)


def keys_below(endpoint: str, path: str) -> list[Json]:
    """The keys of an election in etcd, the oldest first."""
    body = {"key": encode(f"{path}/"), "range_end": encode(f"{path}0")}
    keys = call_etcd(endpoint, "kv/range", body).get("kvs", [])
    return sorted(keys, key=lambda key: int(key["create_revision"]))


def successor(cluster: RealCluster, old: RealLeader) -> RealLeader:
    """Waits until another member leads in a later epoch."""

    def elected() -> RealLeader | None:
        new = cluster.leader
        return new if new and new.node != old.node and new.epoch > old.epoch else None

    return wait_until(elected, f"another member replaces {old}")


def _stat(pid: int | str) -> list[str]:
    """The fields of /proc/PID/stat after the name. The first two are the state and the parent."""
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    return []


def is_running(pid: int) -> bool:
    return _stat(pid)[:1] not in ([], ["Z"])


def process_tree(pid: int) -> list[int]:
    """A process and all its descendants, parents first."""
    pids = [entry.name for entry in Path("/proc").glob("[0-9]*")]
    children = [int(child) for child in pids if _stat(child)[1:2] == [str(pid)]]
    return [pid, *(each for child in children for each in process_tree(child))]


def pids_of(cluster: RealCluster) -> list[int]:
    """A cluster's supervisor, followed by the processes that it started."""
    return process_tree(cluster.processes._supervisor.pid)


def assert_one_leader_per_epoch(trace: el.types.ObservedTrace) -> None:
    leaders = {(row["epoch"], row["node"]) for row in rows(trace, kind="leader")}
    assert leaders
    assert len(leaders) == len(dict(leaders)), leaders


def assert_matches_schema(trace: el.types.ObservedTrace, path: Path) -> None:
    """Saves a trace, validates every line of the file, and loads it again."""
    trace.save(path)
    lines = [json.loads(line) for line in path.read_text(encoding="utf-8").splitlines()]
    names = ["observed_header", *["row"] * (len(lines) - 2), "end"]
    for line, name in zip(lines, names, strict=True):
        jsonschema.validate(line, {"$ref": f"#/$defs/{name}", "$defs": SCHEMA["$defs"]})
    with pytest.raises(jsonschema.ValidationError):
        jsonschema.validate({**lines[0], "observed": {}}, SCHEMA)
    assert el.Trace.load(path).hash == trace.hash
