"""Untrusted files: which are opened, how much is read, and how their text is shown."""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import json
import os
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from typer.testing import CliRunner

import electionlab as el
from bench.servers.calibration.result import Measured
from bench.servers.recorder import Recorder
from electionlab import _core
from electionlab._util import system, untrusted
from electionlab.classroom.submissions import read_seeds
from electionlab.cli import app
from electionlab.sweeps.result import Sweep
from tests.support import ROOT
from tests.waiting import ctrl_c_after


def _command(name: str, *more: str) -> Callable[[Path], object]:
    def run(path: Path) -> None:
        result = CliRunner().invoke(app, [name, str(path), *more])
        assert result.exit_code == 2, result.output
        raise ValueError(result.stderr)

    return run


def _grade(path: Path) -> None:
    (grade,) = el.classroom.grade(path, "two_leaders")
    assert [one.name for one in grade.criteria] == ["file"]
    raise ValueError(grade.criteria[0].said)


def _scenario(path: Path) -> None:
    """`run` recognizes a scenario by its suffix, so the file gets another name."""
    _command("run")(path.rename(f"{path}.scenario"))


READERS: dict[str, Callable[[Path], object]] = {
    "trace": el.Trace.load,
    "cluster": el.Cluster.load,
    "observed": el.types.ObservedTrace.load,
    "grade": _grade,
    "task": el.classroom.Task.load,
    "seeds": read_seeds,
    "calibration": Measured.load,
    "result": Sweep.read_parquet,
    "journal": lambda path: el.sweep(el.Raft(3), trials=1, save=path, resume=True, progress=False),
    "scenario": _scenario,
    "replay": _command("run"),
    "sweep": _command("sweep", "--out", "x.parquet"),
}


@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
@pytest.mark.needs("posix")
def test_only_regular_files_are_opened(read: Callable[[Path], object], tmp_path: Path) -> None:
    """Otherwise a reader would wait forever on a pipe, or read a device until memory runs out."""
    os.mkfifo(tmp_path / "pipe.jsonl")
    (tmp_path / "zero.jsonl").symlink_to("/dev/zero")
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(os.path.relpath(tmp_path / "socket.jsonl"))
    for name, kind in (("pipe", "a pipe"), ("zero", "a device"), ("socket", "a socket")):
        with pytest.raises(ValueError, match=f"must be a regular file; this is {kind}"):
            read(tmp_path / f"{name}.jsonl")
    listener.close()


@pytest.mark.parametrize(
    "name", ["trace", "grade", "task", "seeds", "calibration", "scenario", "sweep"]
)
def test_large_files_and_decompression_bombs_are_refused(name: str, tmp_path: Path) -> None:
    sparse, bomb = tmp_path / "sparse.jsonl", tmp_path / "bomb.jsonl.gz"
    with sparse.open("wb") as file:
        file.truncate(2**40 if system.LINUX or system.MACOS else 2**28)  # others store the zeros
    bomb.write_bytes(gzip.compress(b" " * 70_000_000, 1))
    for path, said in ((sparse, "larger than"), (bomb, "larger than .* when it is unpacked")):
        with pytest.raises(ValueError, match=said):
            READERS[name](path)


def _trace(path: Path) -> bytes:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1000)
    cluster.trace.save(path)
    return path.read_bytes()


@pytest.mark.parametrize(
    "change",
    [
        lambda data: data.replace(b"\n", b"\r\n"),
        lambda data: data.replace(b"\n", b"\r"),
        lambda data: data[:-1],
        lambda data: b"\n" + data.replace(b"\n", b"\r\r\n") + b"\n \t\r\n",
        lambda data: b"\xef\xbb\xbf" + data,
        lambda data: data.decode().encode("utf-16"),
        lambda data: data.decode().replace("\n", "\r\n").encode("utf-16"),
        gzip.compress,
        lambda data: gzip.compress(data[:999]) + gzip.compress(data[999:]),
    ],
    ids=["crlf", "cr", "no-end", "empty-lines", "bom", "utf-16", "notepad", "gzip", "two-parts"],
)
def test_a_trace_survives_changes_by_editors_and_mail(
    change: Callable[[bytes], bytes], tmp_path: Path
) -> None:
    path = tmp_path / "run.jsonl"
    path.write_bytes(change(_trace(path)))
    assert el.Cluster.load(path).event_count == 148


def test_a_truncated_compressed_file_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "run.jsonl.gz"
    packed = gzip.compress(_trace(tmp_path / "run.jsonl"))
    for data, said in (
        (packed[:-20], "truncated"),
        (packed[:5000] + bytes(100) + packed[5100:], "damaged|truncated"),
        (gzip.compress(b"") * 10_001, "parts"),
    ):
        path.write_bytes(data)
        with pytest.raises(el.types.TraceError, match=said):
            el.Trace.load(path)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[" * 60 + "]" * 60, "nested deeper than 50"),
        ("[" * 5000 + "]" * 5000, "nested deeper than 50"),
        ("[" + "[]," * 1_000_001 + "1]", "more than 2,000,000 values"),
        ('{"a": 1, "b": 2, "a": 3}', "'a' appears twice"),
        ("1e999", "too large"),
        ("[NaN]", "NaN is not a JSON number"),
        ('{"\\ud800": 1}', "surrogates"),
        ("9" * 5000, "digits"),
    ],
)
def test_json_beyond_the_limits_is_refused(text: str, said: str) -> None:
    with pytest.raises(ValueError, match=said):
        untrusted.parse_json(text.encode())
    assert untrusted.parse_json(b'[{"\\ud83d\\ude00": [1.5, null]}]') == [{"😀": [1.5, None]}]


def test_terminal_control_codes_are_escaped() -> None:
    assert untrusted.shown("Zoë 😀 3\u00a0%") == "Zoë 😀 3\u00a0%"
    assert (
        untrusted.shown("a\nb\x1b[8m\x9b\u202e\ud800\x00")
        == "a\\nb\\x1b[8m\\x9b\\u202e\\ud800\\x00"
    )
    assert untrusted.shown("x" * 2000) == "x" * 749 + "…" + "x" * 250
    for text in ("=1+1", "+1", "-1", "@a", "  =1", "＝1"):
        assert untrusted.for_spreadsheet(text) == "'" + text
    assert untrusted.for_spreadsheet("a=1") == "a=1"


def _with_checksum(header: dict[str, Any], rows: str) -> bytes:
    body = json.dumps(header).encode() + b"\n" + rows.encode()
    digest = hashlib.sha256(body).hexdigest()
    return body + json.dumps({"checksum": "sha256:" + digest}).encode() + b"\n"


def _header(cluster: el.Cluster, rows: int) -> dict[str, Any]:
    known = {"format": "electionlab-trace", "version": 1, "engine": "x", "hash": "", "rows": rows}
    return {**json.loads(next(cluster.trace._file_lines())), **known}


_PEAK = """
import sys
import electionlab as el
from tests.support import peak_memory
el.Cluster(el.Raft(3), seed=1).trace
before = peak_memory()
try:
    el.Trace.load(sys.argv[1])
except el.types.TraceError as error:
    print(error)
print((peak_memory() - before) >> 20)
"""


@pytest.mark.slow
def test_a_small_file_that_describes_a_huge_run_is_refused_in_little_memory(tmp_path: Path) -> None:
    """Rows are compared during the replay, not after it."""
    small = el.Cluster(el.Raft(3, election_timeout_ms=150), seed=1)
    flood = _header(small, 13_000)  # all start, then 3000 nodes ask all others for votes
    flood["protocol"]["nodes"] = 10_000
    flood["events"], flood["end_ns"] = 13_000, 150_000_000
    billion = json.loads(next(Recorder("etcd", 3, {}).trace(100)._file_lines()))
    billion["protocol"]["nodes"] = 10**9
    for data, said in (
        (_with_checksum(flood, "{}\n" * 13_000), "does not match the replay"),
        (_with_checksum(billion, ""), "nodes=1000000000: must be a whole number from 1 to 1000"),
    ):
        path = tmp_path / "run.jsonl"
        path.write_bytes(data)
        done = subprocess.run(
            [sys.executable, "-c", _PEAK, path],
            cwd=ROOT,
            capture_output=True,
            text=True,
            check=True,
        )
        message, megabytes = done.stdout.splitlines()
        assert said in message
        assert int(megabytes) < 150


def test_a_replay_ends_when_it_takes_too_long(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "run.jsonl"
    cluster = el.Cluster(el.Raft(9), seed=1)
    cluster.run(max_events=20_000)
    cluster.trace.save(path)
    monkeypatch.setattr(untrusted, "REPLAY_S", 0.01)
    monkeypatch.setattr(untrusted, "REPLAY_BYTES_PER_S", 1e12)
    with pytest.raises(
        el.types.TraceError, match="takes more than 0 s, too long for a file of this"
    ):
        el.Cluster.load(path)
    with pytest.warns(UserWarning, match="read-only.*too long for a file of this"):
        assert len(el.Trace.load(path)) == len(cluster.trace)
    monkeypatch.undo()
    monkeypatch.setattr(untrusted, "REPLAY_MEMORY", -(2**60))
    with pytest.raises(el.types.TraceError, match="MB, too much for a file of this size"):
        el.Cluster.load(path)


_LONG_SCENARIO = "cluster raft nodes=5\n" + "run for_ms=100000000\n" * 100


@pytest.mark.parametrize(
    "work",
    [
        lambda: el.Cluster._from_recipe(
            {**el.Cluster(el.Raft(5), seed=1)._recipe(), "events": 10**9, "end_ns": 10**14}
        ),
        lambda: _core.run_scenario(_LONG_SCENARIO),
    ],
    ids=["replay", "scenario"],
)
def test_ctrl_c_interrupts_the_processing_of_a_practically_endless_file(
    work: Callable[[], object],
) -> None:
    with ctrl_c_after(cpu_s=0.3), pytest.raises(KeyboardInterrupt):
        work()


def test_a_scenario_may_not_run_forever(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    path = tmp_path / "long.scenario"
    path.write_text(_LONG_SCENARIO, encoding="utf-8")
    monkeypatch.setattr(untrusted, "REPLAY_S", 0.1)
    with pytest.raises(ValueError, match="takes more than 0 s"):
        READERS["scenario"](path)


def test_a_scenario_may_not_use_up_the_memory(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    path = tmp_path / "long.scenario"
    path.write_text(_LONG_SCENARIO, encoding="utf-8")
    monkeypatch.setattr(untrusted, "REPLAY_MEMORY", -(2**60))
    with pytest.raises(ValueError, match="MB, too much"):
        READERS["scenario"](path)


def test_a_scenario_cannot_print_terminal_control_codes(tmp_path: Path) -> None:
    path = tmp_path / ("odd\u202e.scenario" if system.WINDOWS else "odd\x1b[8m.scenario")
    path.write_bytes(b"# a \x1b[8m comment\r\ncluster raft nodes=3\r\n")
    result = CliRunner().invoke(app, ["run", str(path)])
    assert result.exit_code == 0
    assert result.stdout == "# a \\x1b[8m comment\ncluster raft nodes=3\n"
    assert result.stderr.rstrip("\n").isprintable()


def _observed(change: Callable[[dict[str, Any], list[dict[str, Any]]], object]) -> bytes:
    recorder = Recorder("etcd", 3, {"server": "etcd"})
    recorder.view(0, 1, "leader", 1, 2)
    recorder.add(5, "action", node=1, action="crash")
    lines = [json.loads(line) for line in recorder.trace(100)._file_lines()][:-1]
    change(lines[0], lines[1:])
    return _with_checksum(lines[0], "".join(json.dumps(row) + "\n" for row in lines[1:]))


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (lambda h, rows: None, ""),
        (lambda h, rows: h["protocol"].update(name="e\x1b[8m"), "must be plain text"),
        (lambda h, rows: h["protocol"].update(nodes=0), "nodes=0"),
        (lambda h, rows: h["observed"]["system"].update(server="\u202e"), "must be plain text"),
        (lambda h, rows: h.update(end_ns=1e300), "end_ns=1e"),
        (lambda h, rows: rows[0].update(epoch=2**63), "epoch="),
        (lambda h, rows: rows[0].update(epoch=-1), "epoch=-1"),
        (lambda h, rows: rows[0].update(leader=77), "leader=77"),
        (lambda h, rows: rows[0].pop("role"), "'role' is missing"),
        (lambda h, rows: rows[-1].update(text="a\r\nb"), "must be plain text"),
        (lambda h, rows: rows[2].update(fields={"a": ["\x9b"]}), "must be plain text"),
        (lambda h, rows: rows[2].update(other_ns=10**30), "other_ns="),
        (lambda h, rows: rows[2].update(time_ns=10**15), "out of order"),
    ],
)
def test_traces_of_real_servers_have_size_limits(
    change: Callable[..., object], said: str, tmp_path: Path
) -> None:
    path = tmp_path / "real.jsonl"
    path.write_bytes(_observed(change))
    if not said:
        assert "crash node 1" in str(el.Trace.load(path))
        return
    with pytest.raises(el.types.TraceError, match=said):
        el.Trace.load(path)


def test_a_recorder_escapes_control_characters_from_servers() -> None:
    recorder = Recorder("etcd", 1, {"server": "etcd\x1b[8m"})
    assert recorder.trace(1).system == {"server": "etcd\\x1b[8m"}


@pytest.mark.parametrize("kind", ["partition", "set_link", "at"])
def test_the_replay_time_limit_interrupts_a_slow_action(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each of these takes many seconds before the first event."""
    left, right = range(1, 5001), range(5001, 10_001)
    header = _header(el.Cluster(el.Raft(3), seed=1), 0)
    header["protocol"]["nodes"] = 10_000
    header["config"]["actions"] = {
        "partition": [el.actions.partition(left, right)],
        "set_link": [el.actions.set_link(el.Link(loss_probability=0.5), left, right)],
        "at": [el.actions.at(1, el.actions.heal())] * 30_000,
    }[kind]
    path = tmp_path / "run.jsonl"
    path.write_bytes(_with_checksum(header, ""))
    monkeypatch.setattr(untrusted, "REPLAY_S", 0.05)
    # The check between events would end the replay too, but only after the action.
    run_watched, stopped_inside = _core.run_watched, []

    def spy(work: Callable[[], object], check: Callable[[], None]) -> object:
        def check_inside() -> None:
            try:
                check()
            except untrusted.UntrustedFileError:
                stopped_inside.append(True)
                raise

        return run_watched(work, check_inside)

    monkeypatch.setattr(_core, "run_watched", spy)
    with pytest.raises(el.types.TraceError, match="takes more than 0 s"):
        el.Cluster.load(path)
    assert stopped_inside


def test_a_group_cannot_repeat_a_node_without_limit() -> None:
    with pytest.raises(ValueError, match="must name each node only once"):
        el.Cluster(el.Raft(3)).cut([1] * 100, [2] * 100)


@pytest.mark.parametrize(
    ("entry", "said"),
    [
        ('experiment = {kind = "schedule", actions = 3}', "experiment.actions=3"),
        ("actions = 3", "actions=3"),
        ("metrics = 3", "metrics=3"),
        ("actions = [{action = [1]}]", "action="),
        ("network = {latency_ms = 3}", "did you mean 'one_way_delay_ms'"),
        ("options" + ".a" * 2000 + " = 1", "more than 50 parts"),
        ("options = " + "{a.a.a.a.a.a.a.a = " * 100 + "1" + "}" * 100, "nested deeper"),
    ],
    ids=["actions", "actions", "metrics", "action", "network", "dotted", "nested"],
)
def test_a_bad_entry_of_a_sweep_file_is_named(entry: str, said: str, tmp_path: Path) -> None:
    path = tmp_path / "sweep.toml"
    path.write_text(f'protocol = "raft"\n{entry}', encoding="utf-8")
    with pytest.raises(ValueError, match=said):
        _command("sweep", "--out", str(tmp_path / "x.parquet"))(path)


@pytest.mark.needs("posix")  # other systems store the zeros
def test_a_sparse_journal_is_not_read(tmp_path: Path) -> None:
    path = tmp_path / "journal"
    path.write_bytes(b"ELSWEEP1")
    os.truncate(path, 2**40)
    with pytest.raises(ValueError, match="sparse file"):
        READERS["journal"](path)


def test_a_result_has_only_numeric_metrics_with_plain_names(tmp_path: Path) -> None:
    from pyarrow import parquet

    path = tmp_path / "result.parquet"
    el.sweep(el.Raft(3), trials=1).to_parquet(path)
    table = parquet.read_table(path)
    parquet.write_table(table.append_column("text", [["x"]]), path)
    assert "text" not in Sweep.read_parquet(path).metrics
    parquet.write_table(table.append_column("\x1b[2J", [[1.0]]), path)
    with pytest.raises(ValueError, match="a column"):
        Sweep.read_parquet(path)


@pytest.mark.parametrize(
    ("rows", "column", "make", "said"),
    [
        (2, "trial", lambda k: 0 * k, "repeated"),
        (2, "point", lambda k: k - 1, "out of order"),
        (100_000, "trial", lambda k: 2 * k, "gaps"),
        (1, "leader", lambda k: ["1" * 30_000_000], "unpacked bytes"),
    ],
    ids=["repeated trial", "negative point", "gaps", "long label"],
)
def test_a_small_result_that_would_unpack_to_a_huge_one_is_refused(
    rows: int, column: str, make: Any, said: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    import pyarrow as pa
    from pyarrow import parquet

    monkeypatch.setattr(untrusted, "MAX_BYTES", 1_000_000)
    path = tmp_path / "result.parquet"
    el.sweep(el.Raft(3), trials=1).to_parquet(path)
    names = ("point", "trial", "measured", "censored", "violated")
    columns = {**dict.fromkeys(names, np.zeros(rows, int)), column: make(np.arange(rows))}
    table = pa.table(columns, metadata=parquet.read_schema(path).metadata)
    parquet.write_table(table, path, compression="zstd", use_dictionary=False)
    with pytest.raises(ValueError, match=said):
        Sweep.read_parquet(path)


@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
def test_no_reader_runs_a_pickle_or_a_script(
    read: Callable[[Path], object], tmp_path: Path
) -> None:
    code = f"__import__('os').mkdir({(tmp_path / 'ran').as_posix()!r})"
    for name, text in (("a.py", code), ("a.pickle", f"cbuiltins\neval\n(V{code}\ntR.")):
        (tmp_path / name).write_bytes(text.encode())
        with contextlib.suppress(ValueError):
            read(tmp_path / name)
    assert not (tmp_path / "ran").exists()


def test_a_library_that_a_file_names_is_not_loaded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_core, "load_protocol", pytest.fail)
    library = Path(_core.__file__).as_posix()
    header = _header(el.Cluster(el.Raft(3), seed=1), 0)
    header["protocol"].update(name="mine", library=library)
    for name, data, said in (
        ("cluster", _with_checksum(header, ""), "load_protocol"),
        ("sweep", f'protocol = "{library}"'.encode(), "protocol"),
        ("scenario", f"cluster {library} nodes=3".encode(), "protocol"),
    ):
        (tmp_path / name).write_bytes(data)
        with pytest.raises(ValueError, match=said):
            READERS[name](tmp_path / name)


@pytest.mark.parametrize("text", ["[" * 99, "]" * 99, '"' + "[" * 99, "\\", "{\\" * 99 + '"'])
def test_brackets_in_strings_do_not_count_as_nesting(text: str) -> None:
    def nested(depth: int) -> bytes:
        return f"{f'[{json.dumps(text)},' * depth}0{']' * depth}".encode()

    untrusted.check_nesting(nested(untrusted.MAX_DEPTH))
    with pytest.raises(ValueError, match="nested deeper"):
        untrusted.check_nesting(nested(untrusted.MAX_DEPTH + 1))
