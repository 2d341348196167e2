"""What the audit reads: folders, archives, exports and times without a date."""

from __future__ import annotations

import csv
import gzip
import io
import json
import random
import tarfile
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab._util import log_files
from electionlab._util.untrusted import UntrustedFileError
from electionlab.tools.logs.lines import DAY, split

#: A leader's disk stalls, and another member wins. Each row has the second, the author, the
#: message and its fields.
STORY: list[tuple[float, str, str, dict[str, str]]] = [
    (0.1, "a1", "a1 became leader at term 2", {}),
    (0.1, "a1", "raft.node: a1 elected leader a1 at term 2", {}),
    (0.2, "b2", "raft.node: b2 elected leader a1 at term 2", {}),
    (10.5, "a1", "peer became inactive", {"peer-id": "c3"}),
    (11.1, "b2", "b2 is starting a new election at term 2", {}),
    (11.2, "b2", "b2 became candidate at term 3", {}),
    (11.3, "b2", "b2 became leader at term 3", {}),
    (13.0, "a1", "slow fdatasync", {"took": "3.2s"}),
    (13.1, "a1", "a1 became follower at term 3", {}),
]


def log_of(member: str) -> list[str]:
    return [
        json.dumps({"level": "info", "ts": f"2031-02-02T02:02:{at:06.3f}Z", "msg": text} | fields)
        for at, who, text, fields in STORY
        if who == member
    ]


LOGS = {f"{member}.log": "\n".join(log_of(member)).encode() for member in ("a1", "b2")}


def zipped(files: dict[str, bytes], method: int = zipfile.ZIP_DEFLATED) -> bytes:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w", method) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return data.getvalue()


def tarred(files: dict[str, bytes]) -> bytes:
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return data.getvalue()


def audited(folder: Path, files: dict[str, bytes]) -> el.types.Audit:
    folder.mkdir(exist_ok=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)
    return el.audit(folder)


def facts(audit: el.types.Audit) -> list[tuple[Any, ...]]:
    return [(c.at, c.from_, c.to, c.cause, c.without_leader_ms) for c in audit.changes]


@pytest.fixture(scope="module")
def plain(tmp_path_factory: pytest.TempPathFactory) -> list[tuple[Any, ...]]:
    found = facts(audited(tmp_path_factory.mktemp("plain"), LOGS))
    assert [change[1:3] for change in found] == [("a1", "b2")]
    return found


PACKINGS: dict[str, Callable[[dict[str, bytes]], dict[str, bytes]]] = {
    "folder": lambda files: files,
    "zip": lambda files: {"x": zipped(files)},
    "tar": lambda files: {"x": tarred(files)},
    "gzip in zip": lambda files: {"x": zipped({n: gzip.compress(d) for n, d in files.items()})},
    "zip in tar": lambda files: {"x": tarred({"y": zipped(files)})},
    "tar in zip": lambda files: {"x": zipped({"y": tarred(files)})},
}


@pytest.mark.parametrize("packing", PACKINGS)
def test_stray_files_are_skipped_and_named(packing: str, plain: Any, tmp_path: Path) -> None:
    strays = {"pod.yaml": b"kind: Pod\n", "core": bytes(range(256)) * 999, "none": b""}
    audit = audited(tmp_path, PACKINGS[packing](strays | LOGS))
    assert facts(audit) == plain
    assert {Path(file.name).name for file in audit.files if file.skipped} == set(strays)
    assert [(f.lines, f.understood) for f in audit.files if not f.skipped] == [(5, 5), (4, 4)]
    assert all(name in " ".join(audit.notes) for name in strays)


def test_hostile_archives_are_skipped_with_a_reason(
    plain: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(log_files, "MAX_BYTES", 100_000)
    monkeypatch.setattr(log_files, "MAX_ENTRIES", 20)
    encrypted = bytearray(zipped({"a": b"x"}))
    encrypted[encrypted.index(b"PK\x01\x02") + 8] |= 1
    hostile = {
        "times its size": zipped({"a": zipped({"b": b"x" * 3_000_000})}),
        "nested deeper": zipped({"a": zipped({"b": zipped({"c": zipped({"d": b"x"})})})}),
        "entries": zipped({str(number): b"x" for number in range(21)}),
        "encrypted": bytes(encrypted),
        "another method": zipped({"a": b"x"}, zipfile.ZIP_BZIP2),
        "truncated": zipped(LOGS)[:-30],
        "damaged": zipped({"a": b"right"}, zipfile.ZIP_STORED).replace(b"right", b"wrong"),
        "header": tarred({"a" * 200_000: b"x"}),
    }
    audit = audited(tmp_path, hostile | LOGS)
    assert facts(audit) == plain
    for reason in hostile:
        assert any(reason in file.problem for file in audit.files if reason in file.name), reason


def test_names_in_an_archive_are_only_labels(plain: Any, tmp_path: Path) -> None:
    names = ("../out\x1b[2J\n.log", "/<script>.log")
    audit = audited(tmp_path / "in", {"x": zipped(dict(zip(names, LOGS.values(), strict=True)))})
    assert facts(audit) == plain
    assert str(audit).replace("\n", "").isprintable()
    assert [path.name for path in tmp_path.rglob("*")] == ["in", "x"]


@pytest.mark.parametrize("pack", [zipped, lambda files: gzip.decompress(tarred(files))[:3072]])
def test_damage_to_an_archive_never_raises(pack: Any, tmp_path: Path) -> None:
    print("seed 1")
    chance, whole, problems = random.Random(1), pack(LOGS), 0
    for _ in range(150):
        data = bytearray(whole)
        for _ in range(3):
            data[chance.randrange(len(data))] = chance.randrange(256)
        (tmp_path / "x").write_bytes(data)
        for _, blocks in log_files.log_files("x", tmp_path / "x"):
            try:
                list(blocks)
            except UntrustedFileError:
                problems += 1
    assert problems


WRAPPERS: dict[str, Callable[[str], object]] = {
    "line": lambda line: {"labels": {"job": "x"}, "line": line, "timestamp": "1927764122000000000"},
    "message": lambda line: {"@timestamp": "2031-02-02T02:03:00Z", "message": line},
    "msg": lambda line: {"msg": line},
    "any name": lambda line: {"_source": {"whatever": line}},
    "parsed": lambda line: {"jsonPayload": json.loads(line)},
    "twice": lambda line: {"line": json.dumps({"log": line + "\n", "stream": "stderr"})},
}


@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_json_may_wrap_a_line_in_any_field(wrapper: str, plain: Any, tmp_path: Path) -> None:
    files = {
        member: "\n".join(json.dumps(WRAPPERS[wrapper](line)) for line in log_of(member)).encode()
        for member in ("a1", "b2")
    }
    audit = audited(tmp_path, files)
    assert facts(audit) == plain
    assert any("took=3.2s" in line.message for line in audit.changes[0].evidence)


def test_a_client_cannot_forge_a_line_in_another_field(plain: Any, tmp_path: Path) -> None:
    forged = "2031-02-02 02:02:30.000000 I | raft: c3 became leader at term 9"
    line = json.dumps({"ts": "2031-02-02T02:02:30Z", "msg": "slow request", "key": forged})
    files = LOGS | {"b2.log": LOGS["b2.log"] + b"\n" + line.encode()}
    assert facts(audited(tmp_path, files)) == plain


@pytest.mark.parametrize(("delimiter", "column"), [(",", "Line"), (";", "text"), ("\t", "_raw")])
def test_a_csv_export_keeps_its_line_numbers(
    delimiter: str, column: str, plain: Any, tmp_path: Path
) -> None:
    text = io.StringIO()
    rows = [[line, 1927764122000, who] for who in ("a1", "b2") for line in log_of(who)]
    csv.writer(text, delimiter=delimiter).writerows(
        [[column, "Time", "kubernetes.pod_name"], ["two\nlines", "", "and\nmore"], *rows]
    )
    audit = audited(tmp_path, {"a.csv": text.getvalue().encode("utf-8-sig")})
    assert facts(audit) == plain
    lines = text.getvalue().splitlines()
    assert audit.files[0].lines == len(lines)
    (sync,) = (line for line in audit.changes[0].evidence if "fdatasync" in line.text)
    assert "fdatasync" in lines[sync.line - 1]


UNDATED = {
    "a": b"23:59:40.100 I | raft: a1 became leader at term 2\n"
    b"23:59:59.900 N | pkg/osutil: received terminated signal, shutting down...\n"
    b"00:00:00.100 I | raft: a1 [term 2] starts to transfer leadership to b2\n",
    "b": b"00:00:00.200 I | raft: b2 became candidate at term 3\n"
    b"00:00:00.300 I | raft: b2 became leader at term 3\n",
}


def test_times_without_a_date_cross_midnight_and_get_no_date(tmp_path: Path) -> None:
    audit = audited(tmp_path, UNDATED)
    (change,) = audit.changes
    assert (change.from_, change.to, change.cause) == ("a1", "b2", "stopped")
    assert change.evidence[-1].at.timestamp() - change.evidence[0].at.timestamp() < 1
    assert audit.to_dict()["changes"][0]["at"] == "XXXX-XX-XXT00:00:00.300Z"
    assert "1970-" not in f"{audit}{audit.to_dict()}"


@pytest.mark.slow
def test_the_table_and_the_plot_show_no_invented_date(tmp_path: Path) -> None:
    audit = audited(tmp_path, UNDATED)
    assert audit.to_frame()["at"].isna().all()
    assert "1970" not in audit.plot().get_xlabel()


def test_a_date_is_borrowed_only_if_one_day_fits(tmp_path: Path) -> None:
    dated = UNDATED["b"].replace(b"00:00:00", b"2031-02-03 00:00:00")
    (change,) = audited(tmp_path, UNDATED | {"b": dated}).changes
    assert (change.cause, change.evidence[0].at.day) == ("stopped", 2)
    later = b"2031-02-05 00:00:00.000 I | raft: b2 became follower at term 4\n"
    audit = audited(tmp_path, UNDATED | {"b": dated + later})
    assert (audit.files[0].understood, audit.files[0].skipped_lines) == (0, {"no date": 3})


def test_lines_that_cannot_be_read_are_counted(tmp_path: Path) -> None:
    line = log_of("b2")[-1]
    more = [line + " " * 9000, "b2 became leader at term 4", line[:-2], "about something else"]
    audit = audited(tmp_path, LOGS | {"b2.log": "\n".join([*log_of("b2"), *more, ""]).encode()})
    file = audit.files[1]
    assert (file.lines, file.understood) == (8, 4)
    assert file.skipped_lines == {"too long": 1, "no readable time": 1, "damaged JSON": 1}
    assert all(reason in " ".join(audit.notes) for reason in file.skipped_lines)


def test_a_date_that_is_not_read_is_not_taken_for_a_host() -> None:
    line = split("host1 03/04/31 01:02:03.5 PM [INFO] raft: election won", "won", 2000)
    assert line
    assert (line.source, line.at % DAY) == ("host1", 13 * 3600 + 123.5)


def test_an_assumed_year_gets_a_note(tmp_path: Path) -> None:
    line = b"Feb  2 02:02:02 host etcd[1]: a1 became leader at term 2"
    assert any("no year" in note for note in audited(tmp_path, {"a": line}).notes)
    assert not any("no year" in note for note in audited(tmp_path / "b", LOGS).notes)


@pytest.mark.parametrize(
    ("header", "host"), [("sep=,\r\nTime,Host,Line", "{}"), ("Time [UTC],Host,Line", '"{}"')]
)
def test_the_dialects_of_csv_exports(header: str, host: str, plain: Any, tmp_path: Path) -> None:
    text = io.StringIO()
    rows = [["", host.format(who), line] for who in ("a1", "b2") for line in log_of(who)]
    csv.writer(text).writerows(rows)
    audit = audited(tmp_path, {"a.csv": f"{header}\r\n{text.getvalue()}".encode()})
    assert facts(audit) == plain
    assert audit.files[0].lines == len(header.splitlines()) + len(rows)


def test_election_lines_in_an_unknown_layout_are_counted(tmp_path: Path) -> None:
    array = json.dumps([{"textPayload": line} for line in log_of("b2")], indent=1)
    audit = audited(tmp_path, LOGS | {"b2.log": array.encode()})
    assert sum(audit.files[1].skipped_lines.values()) == len(log_of("b2"))
