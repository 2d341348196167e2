"""The fuzz targets. Every reader of untrusted files must accept a file or explain its refusal.

`tests/fuzz/run.py` runs them with atheris, which finds inputs that reach new code. Inputs that once
broke a reader are kept in `found` as READER-WORD, and the normal tests replay them.
"""

from __future__ import annotations

import atexit
import contextlib
import hashlib
import json
import os
import shutil
import struct
import tempfile
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

import electionlab as el
from bench.servers.calibration.result import Measured
from bench.servers.etcd import EtcdCluster
from bench.servers.logs import RoleObservation
from bench.servers.recorder import Recorder
from bench.servers.zookeeper import ZooKeeperEnsemble
from electionlab._util import untrusted
from electionlab.classroom.submissions import read_seeds
from electionlab.cli.sweep import read_toml, sweep_arguments
from electionlab.sweeps import journal
from electionlab.sweeps.parquet_file import _METADATA_KEY
from electionlab.sweeps.result import Sweep

ROOT = Path(__file__).resolve().parents[2]
FOUND = Path(__file__).with_name("found")
_FOLDER = Path(tempfile.mkdtemp(prefix="fuzz-"))
atexit.register(shutil.rmtree, _FOLDER, ignore_errors=True)


class Reader(NamedTuple):
    """One reader.

    Attributes:
        read: Reads an input and returns whether it was accepted. An exception means a bug in the
            reader.
        beginnings: Valid inputs, which the fuzzer mutates.
    """

    read: Callable[[bytes], bool]
    beginnings: Callable[[], list[bytes]]


def _file(name: str, data: bytes) -> Path:
    path = _FOLDER / f"{os.getpid()}-{name}"
    path.write_bytes(data)
    return path


def _refused(error: ValueError) -> bool:
    """Checks that a refusal is short, has no terminal codes and is not an internal error."""
    text = str(error)
    assert len(text) < 4000, text[:200]
    assert text.isprintable(), ascii(text[:200])
    assert "engine bug" not in text, text
    return False


def _with_checksum(data: bytes) -> bytes:
    """A trace file with these lines, and with the correct row count and checksum."""
    header, end, rows = data.partition(b"\n")
    try:
        fields = json.loads(header)
        fields["rows"] = rows.count(b"\n")
        fields["events"] = min(fields["events"], fields["rows"])
        header = json.dumps(fields).encode()
    except (ValueError, TypeError, KeyError, RecursionError):
        pass
    body = header + end + rows
    digest = hashlib.sha256(body).hexdigest()
    return body + json.dumps({"checksum": "sha256:" + digest}).encode() + b"\n"


# --- traces ---------------------------------------------------------------------------------------


def _read_trace(data: bytes) -> bool:
    path = _file("run.jsonl", _with_checksum(data))
    taken = True
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "(?s).*opened read-only")
            trace = el.Trace.load(path)
        assert str(trace).replace("\n", "").isprintable()
        assert repr(trace).isprintable()
        trace.to_frame()
        taken = "observed" in trace.recipe or not trace.why_read_only
        trace._columns  # noqa: B018
    except ValueError as error:
        taken = _refused(error)
    (grade,) = el.classroom.grade(path, "two_leaders", seeds={path.stem: 1})
    text = str(grade)
    assert "cannot be judged" not in text, text
    assert text.replace("\n", "").isprintable(), ascii(text)
    assert text.count("\n") <= len(grade.criteria) + bool(grade.hint)
    return taken


def _traces() -> list[bytes]:
    split = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    split.partition([1], [2, 3])
    split.run(until=400)
    work = el.Cluster(el.Lease(3), resource=el.Resource(), seed=1, initial_leader=1)
    work.run(until=20)
    odd = el.Cluster(
        el.Bully(3),
        seed=2,
        actions=[el.actions.at(5, el.actions.crash(3, restart_after_ms=3))],
        network=el.Network(
            links={(1, 2): el.Link(one_way_delay_ms=el.delays.exponential(4, min_ms=1))}
        ),
        machines={2: el.Machine(clock_drift_ppm=500)},
    )
    odd.run(until=20)
    return [_body(run.trace) for run in (split, work, odd)]


def _observed() -> list[bytes]:
    recorder = Recorder("etcd", 3, {"server": "etcd 3.5"})
    recorder.view(0, 1, "leader", 1, 2)
    recorder.add(7, "action", node=1, action="crash")
    recorder.add(8, "action", action="partition", fields={"groups": [[1], [2, 3]]})
    return [_body(recorder.trace(100))]


def _body(trace: el.Trace) -> bytes:
    return "".join(line + "\n" for line in list(trace._file_lines())[:-1]).encode()


# --- handwritten files ----------------------------------------------------------------------------


def _try(name: str, read: Callable[[Path], object]) -> Callable[[bytes], bool]:
    def tried(data: bytes) -> bool:
        try:
            read(_file(name, data))
            return True
        except ValueError as error:
            return _refused(error)

    return tried


def _tasks() -> list[bytes]:
    task = {
        "name": "t",
        "title": "A task.",
        "protocol": "zk_lock",
        "nodes": [3, 5],
        "options": {"flavour": "kafka"},
        "free_options": ["unfenced"],
        "forbidden": ["crash"],
        "goals": {"two_leaders_at_once": {"at_least_ms": 200}, "split_vote": {"at_least": 1}},
        "faults_at_most": 2,
        "delay_at_most_ms": 10.0,
        "own_network": True,
        "own_machines": False,
        "resource": None,
    }
    return [json.dumps(task).encode()]


def _judge_with(path: Path) -> None:
    task = el.classroom.Task.load(path)
    str(task.judge(_SMALL))


_SMALL = el.Cluster(el.Raft(3), seed=1)
_SMALL.run(until=200)


def _sweeps() -> list[bytes]:
    text = """
protocol = "raft"
nodes = 3
trials = 10
seed = 1
metrics = ["agreed_ms"]
tolerated_per_month = 1
actions = [
  { action = "at", at_ms = 5, do = { action = "crash", node = 1 } },
  { action = "at_random", every_ms = 900, repair_after_ms = [5, 9], do = { action = "cut" } },
]
[options]
pre_vote = true
[experiment]
kind = "schedule"
actions = [{ at_ms = 500, action = "crash", node = "leader" }]
[network]
one_way_delay_ms = { kind = "exponential", mean_ms = 4 }
[machine]
write_delay_ms = [1, 3]
[over]
election_timeout_ms = [[150, 300], [150, 155]]
[until]
metric = "agreed_ms"
"""
    return [
        text.encode(),
        b'protocol = "bully"\nexperiment = "cold_start"\n[over]\nnodes = [3, 5]\n',
    ]


def _calibrations() -> list[bytes]:
    return [path.read_bytes() for path in sorted((ROOT / "bench/accuracy/data").glob("*.json"))[:2]]


# --- results of sweeps ----------------------------------------------------------------------------

_IDENTITY = {"seed": 1, "points": ["a"]}


def _read_journal(data: bytes) -> bool:
    """Reads a journal made of the input, with correct checksums."""
    records = b""
    for part in data.split(b"\n\n"):
        text, _, payload = part.partition(b"\n")
        head = struct.pack("<8sIQ", b"ELSWEEP1", len(text), len(payload))
        record = head + text + payload
        records += record + hashlib.blake2b(record, digest_size=16).digest()
    path = _file("sweep.journal", records)
    try:
        with contextlib.closing(journal.Journal(path, _IDENTITY, resume=True)) as opened:
            list(opened.chunks())
        return True
    except ValueError as error:
        return _refused(error)


def _journals() -> list[bytes]:
    identity = json.dumps({"columns": [], "identity": _IDENTITY}).encode()
    flags = [[name, "|u1"] for name in ("measured", "censored", "violated")]
    about = {"columns": [["x", "<f8"], *flags], "count": 2, "first": 0, "point": "a"}
    payload = np.array([1.5, 2.5]).tobytes() + bytes([1, 1, 0, 0, 0, 0])
    return [identity + b"\n\n" + json.dumps(about).encode() + b"\n" + payload]


def _read_result(data: bytes) -> bool:
    """Reads a result whose description is the input, and whose columns are valid."""
    import pyarrow as pa
    from pyarrow import parquet

    table = pa.table(
        {
            "point": [0, 0],
            "trial": [0, 1],
            "nodes": [3, 3],
            "measured": [True, True],
            "censored": [False, False],
            "violated": [False, False],
            "agreed_ms": [1.0, 2.0],
        }
    )
    path = _file("result.parquet", b"")
    parquet.write_table(table.replace_schema_metadata({_METADATA_KEY: data}), path)
    try:
        result = Sweep.read_parquet(path)
        result.to_frame()
        return True
    except ValueError as error:
        return _refused(error)


def _results() -> list[bytes]:
    from pyarrow import parquet

    result = el.sweep(el.Raft(3), over={"nodes": [3]}, trials=2, seed=1, progress=False)
    path = _file("good.parquet", b"")
    result.to_parquet(path)
    return [parquet.read_metadata(path).metadata[_METADATA_KEY]]


# --- logs of real servers -------------------------------------------------------------------------


def _read_logs(data: bytes) -> bool:
    log = _file("member.log", data)
    taken = False
    for kind in (EtcdCluster, ZooKeeperEnsemble):
        cluster = kind.__new__(kind)
        cluster.nodes, cluster.external = 3, False
        cluster._ids, cluster._member_by_quorum_port, cluster._parsed_logs = (
            {"1f": 1},
            {"2888": 1},
            {},
        )
        cluster._processes = type("Processes", (), {"log": lambda self, name: log})()
        recorder = Recorder("x", 3, {})
        for seen in cluster._observations(1):
            assert isinstance(seen, RoleObservation)
            taken = True
            recorder.view(seen.wall_ns, 1, seen.role, seen.leader, seen.epoch)
        trace = recorder.trace(2**62)
        assert str(trace).replace("\n", "").isprintable()
        trace._columns  # noqa: B018
    return taken


def _logs() -> list[bytes]:
    at = "2026-11-21T18:00:01.123Z"
    etcd = [
        {"ts": at, "msg": "1f became candidate at term 3", "logger": "raft"},
        {"ts": at, "msg": "raft.node: 1f elected leader 1f at term 3", "logger": "raft"},
    ]
    start = "2026-11-21 18:00:01,123 [myid:] - INFO  [main:o.a.z.s.q."
    zookeeper = [
        f"{start}QuorumPeer@1] - LOOKING",
        f"{start}Learner@1] - Set the current epoch to 3",
        f"{start}Learner@1] - connected to leader, using address: /127.0.0.1:2888",
        f"{start}QuorumPeer@1] - Peer state changed: leading - broadcast",
    ]
    return [
        "".join(json.dumps(line) + "\n" for line in etcd).encode(),
        "".join(line + "\n" for line in zookeeper).encode(),
    ]


READERS: dict[str, Reader] = {
    "trace": Reader(_read_trace, _traces),
    "observed": Reader(_read_trace, _observed),
    "task": Reader(_try("task.json", _judge_with), _tasks),
    "seeds": Reader(_try("class.csv", read_seeds), lambda: [b"name,seed\nann,1\n", b"bob;2\r\n"]),
    "sweep": Reader(_try("sweep.toml", lambda path: sweep_arguments(read_toml(path))), _sweeps),
    "calibration": Reader(_try("etcd.json", Measured.load), _calibrations),
    "journal": Reader(_read_journal, _journals),
    "result": Reader(_read_result, _results),
    "logs": Reader(_read_logs, _logs),
}


def _read_one(data: bytes) -> bool:
    """The first byte selects the reader, which gets the remaining bytes."""
    every = list(READERS.values())
    return every[data[0] % len(every)].read(data[1:]) if data else False


#: All readers as one target, so that a short run pays for only one start.
TOGETHER = Reader(
    _read_one,
    lambda: [
        bytes([number]) + data
        for number, reader in enumerate(READERS.values())
        for data in reader.beginnings()
    ],
)


def bound_replays() -> None:
    """Shortens the time limit of a replay, because ten seconds are too slow for a fuzzer."""
    settings: Any = untrusted
    settings.REPLAY_S, settings.REPLAY_MEMORY = 1.0, 200_000_000
