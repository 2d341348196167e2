"""The audit of Kubernetes controllers' logs, alone and together with etcd's.

tests/data/controllers holds the output of real client-go with a lock that fails in a known way.
bench/accuracy/controller_logs/record.py records it again.
"""

from __future__ import annotations

import datetime
import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

import electionlab as el
from electionlab.tools.audit.result import Audit
from electionlab.tools.audit.run import EXAMPLE

DATA = Path(__file__).parents[3] / "data/controllers"
VERSIONS = ("0.34.1", "0.35.0")
CAUSES = {
    "slow": ["slow"], "refusing": ["refused"], "taken": ["taken"], "etcd": ["etcd"],
    "forbidden": ["denied"], "two": ["slow", "slow"], "brief": [], "stopped": [],
}  # fmt: skip
RUNS = [*(f"klog-{fault}" for fault in CAUSES), "json-slow", "json-taken", "console-refusing"]
NOON = datetime.datetime(2023, 3, 5, 12, tzinfo=datetime.timezone.utc)
SECOND = datetime.timedelta(seconds=1)
KLOG = re.compile(r"(?m)^([IE])(\d{4} [\d:.]{15})")
Auditor = Callable[..., Audit]


@pytest.fixture
def audit(tmp_path: Path) -> Auditor:
    def run(*paths: Path, **texts: str) -> Audit:
        for name, text in texts.items():
            (tmp_path / name).write_text(text, encoding="utf-8")
        return el.audit([*paths, *(tmp_path / name for name in texts)])

    return run


def recording(end: datetime.datetime, run: str = "slow", version: str = "0.35.0") -> str:
    """Returns a recording in klog's format, moved in time so that its last line is at ``end``."""

    def time(text: str) -> datetime.datetime:
        return datetime.datetime.strptime(f"2024{text} Z", "%Y%m%d %H:%M:%S.%f %z")

    text = (DATA / f"{version}-klog-{run}.log").read_text()
    shift = end - time(KLOG.findall(text)[-1][1])
    return KLOG.sub(lambda head: f"{head[1]}{time(head[2]) + shift:%m%d %H:%M:%S.%f}", text)


def klog(after: float, message: str) -> str:
    return f"E{NOON + after * SECOND:%m%d %H:%M:%S.%f}       1 leaderelection.go:1] {message}\n"


def etcd(after: float, message: str, zone: int = 0, **fields: str) -> str:
    at = (NOON + after * SECOND).astimezone(datetime.timezone(zone * 3600 * SECOND))
    line = {"level": "warn", "ts": at.isoformat(timespec="milliseconds"), "caller": "wal/wal.go:8"}
    return json.dumps(line | {"msg": message} | fields, separators=(",", ":")) + "\n"


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("run", RUNS)
def test_real_client_go(version: str, run: str) -> None:
    result = el.audit(DATA / f"{version}-{run}.log")
    causes, losses = CAUSES[run.partition("-")[2]], result.lease_losses
    assert [loss.cause for loss in losses] == causes
    assert sorted(str(loss.lease) for loss in losses) == ["demo/one", "demo/two"][: len(causes)]
    assert all(loss.at and loss.etcd is None for loss in losses)
    assert (result.changes, result.members) == ((), ())
    assert ("LOST" in result.headline) == bool(causes)
    assert "etcd" not in result.headline or causes == ["etcd"]
    assert ("failed" in result.doubt) == (run == "klog-brief")
    text = (DATA / f"{version}-{run}.log").read_text()
    assert result.files[0].understood == len(re.findall(r"(?m)^(?:[IE]\d{4} |\{|2\d{3}-)", text))
    for loss in losses:
        other = "leases/two" if loss.lease == "demo/one" else "leases/one"
        assert not any(other in line.text for line in loss.evidence)


WRAPPERS: dict[str, Callable[[str, str], str]] = {
    "kubectl": lambda at, line: f"[pod/operator-1/manager] {at} {line}",
    "kubelet": lambda at, line: f"{at} stderr F {line}",
    "docker": lambda at, line: json.dumps({"log": line + "\n", "stream": "stderr", "time": at}),
    "export": lambda at, line: json.dumps({"timestamp": at, "textPayload": line}),
}


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("wrapper", WRAPPERS)
@pytest.mark.parametrize("order", [1, -1])
def test_a_collector_gives_the_year_and_the_zone(
    audit: Auditor, version: str, wrapper: str, order: int
) -> None:
    lines = recording(NOON + 7200 * SECOND, "refusing", version).splitlines()[::order]
    wrapped = (WRAPPERS[wrapper]("2023-03-05T12:00:00.5Z", line) for line in lines)
    result = audit(log="\n".join(wrapped))
    (loss,) = result.lease_losses
    assert (loss.cause, loss.lease) == ("refused", "demo/one")
    assert loss.controller == ("pod/operator-1/manager" if wrapper == "kubectl" else "log")
    assert loss.at
    assert abs(loss.at - NOON) < SECOND
    assert not result.notes


@pytest.mark.parametrize(
    "line",
    [
        '{"level":"error","ts":1678017600.0,"msg":"exited","error":"leader election lost"}',
        '{"ts":1678017600000.0,"caller":"app/server.go:1","msg":"Leaderelection lost"}',
        '1.6780176e+09\tERROR\tsetup\tproblem running manager\t{"error": "leader election lost"}',
        'time="2023-03-05T13:00:00+01:00" level=fatal msg="leaderelection lost for k3s"',
    ],
)
def test_the_last_words_alone_are_a_loss_of_unknown_cause(audit: Auditor, line: str) -> None:
    (loss,) = audit(log=line).lease_losses
    assert (loss.at, loss.lease, loss.cause, loss.controller) == (NOON, None, "unknown", "log")


@pytest.mark.slow
def test_no_time_is_invented(audit: Auditor) -> None:
    result = audit(EXAMPLE, log=klog(0, "successfully acquired lease a/b") + "leaderelection lost")
    assert [(x.at, x.lease, x.etcd) for x in result.lease_losses] == [(None, "a/b", "not_covered")]


CONFLICT = "Failed to update lock: the object has been modified"
TIMEOUT = "error retrieving resource lock a/b: context deadline exceeded"


@pytest.mark.parametrize(
    ("errors", "cause"),
    [
        ({}, "unknown"),
        ({-300: TIMEOUT}, "unknown"),
        ({-1: TIMEOUT.replace("a/b", "a/other")}, "unknown"),
        ({0: "Failed to update lock: client rate limiter Wait: deadline exceeded"}, "unknown"),
        ({-5: TIMEOUT, -2: CONFLICT, 0: TIMEOUT}, "slow"),
        ({-3: "Failed to update lock: etcdserver: request timed out", 0: CONFLICT}, "etcd"),
        ({-10: CONFLICT, 0: TIMEOUT}, "taken"),
        ({-4: "lock is held by other and has not yet expired"}, "taken"),
        ({-4: "Failed to update lock: dial tcp 10.0.0.1:443: i/o timeout"}, "unreachable"),
    ],
)
def test_only_errors_of_this_loss_decide(
    audit: Auditor, errors: dict[int, str], cause: str
) -> None:
    lines = [klog(*error) for error in errors.items()]
    log = "".join(lines) + klog(0, "failed to renew lease a/b: context deadline exceeded")
    assert [loss.cause for loss in audit(log=log).lease_losses] == [cause]


def test_restarts_copies_and_replicas(audit: Auditor) -> None:
    log = recording(NOON) + recording(NOON + 40 * SECOND, "refusing")
    rival = klog(3, "successfully acquired lease demo/one")
    first, second = audit(log=log, copy=log, rival=rival).lease_losses
    assert (first.cause, second.cause) == ("slow", "refused")
    assert first.evidence[-1].member == "rival"


def test_a_rival_shows_in_another_log_but_a_rotated_file_is_no_rival(audit: Auditor) -> None:
    lost, acquired = "failed to renew lease a/b: timed out", "successfully acquired lease a/b"
    rotated = audit(log=klog(0, lost), older=klog(-12, acquired))
    rival = audit(log=klog(-99, acquired) + klog(0, lost), other=klog(-2, acquired))
    assert [x.lease_losses[0].cause for x in (rotated, rival)] == ["unknown", "taken"]


def test_notes_about_an_incident_are_no_log(audit: Auditor) -> None:
    result = audit(log=recording(NOON, "stopped"), notes="Why do we see leaderelection lost\n")
    assert (result.lease_losses, [file.skipped for file in result.files]) == ((), [False, True])


def test_a_shutdown_and_a_kubelet_lose_no_lease(audit: Auditor) -> None:
    log = klog(0, "failed to renew lease a/b: context canceled")
    log += klog(99, '"error received after stop sequence was engaged" err="leader election lost"')
    log += klog(100, '"Failed to update lease" err="context deadline exceeded"')
    result = audit(log=log)
    assert (result.lease_losses, result.files[0].understood, len(result.notes)) == ((), 2, 1)


def test_a_loss_is_found_after_endless_errors(audit: Auditor) -> None:
    log = "".join(klog(-2 * n, TIMEOUT) for n in range(600, 0, -1))
    result = audit(log=log + klog(0, "failed to renew lease a/b: context deadline exceeded"))
    assert [loss.cause for loss in result.lease_losses] == ["slow"]
    assert result.files[0].understood + sum(result.files[0].skipped_lines.values()) == 601


@pytest.mark.parametrize(
    ("synced", "last", "expected"),
    [(-1, 60, "disk"), (6, 60, "disk"), (12, 60, "nothing"), (-30, 60, "nothing"),
     (-30, -5, "not_covered")],
)  # fmt: skip
def test_a_stall_counts_only_if_it_overlaps(
    audit: Auditor, synced: int, last: int, expected: str
) -> None:
    member = etcd(-60, "hello") + etcd(synced, "slow fdatasync", took="9s") + etcd(last, "hello")
    result = audit(member=member, log=recording(NOON))
    (loss,) = result.lease_losses
    assert (result.system, loss.etcd) == ("etcd", expected)
    assert loss.at
    assert abs(loss.at - NOON) < SECOND
    assert ("9.0 s" in loss.etcd_sentence) == (expected == "disk")
    assert ("fdatasync" in loss.evidence[-1].text) == (expected == "disk")


def test_one_journal_of_etcd_and_a_controller_in_local_time(audit: Auditor) -> None:
    lines = etcd(-2, "slow fdatasync", zone=10, took="9s") + recording(NOON + 36_000 * SECOND)
    journal = "".join(f"Mar 05 22:00:00 host k3s[7]: {line}\n" for line in lines.splitlines())
    assert [(loss.controller, loss.etcd) for loss in audit(log=journal).lease_losses] == [
        ("host k3s[7]", "disk")
    ]


@pytest.mark.slow
def test_a_real_etcd_without_a_leader(audit: Auditor) -> None:
    alone = el.audit(EXAMPLE)
    result = audit(EXAMPLE, log=recording(alone.changes[-1].at))
    assert [loss.etcd for loss in result.lease_losses] == ["no_leader"]
    assert (result.changes, result.members) == (alone.changes, alone.members)
    late = audit(EXAMPLE, log=recording(alone.changes[-1].at + 3600 * SECOND))
    assert [loss.etcd for loss in late.lease_losses] == ["not_covered"]


def test_an_etcd_that_never_finds_a_leader(audit: Auditor) -> None:
    logs = {
        name: "".join(
            etcd(3 * term - 60, f"{name} became candidate at term {term}") for term in range(3, 30)
        )
        for name in ("a1", "b2")
    }
    assert [x.etcd for x in audit(**logs, log=recording(NOON)).lease_losses] == ["no_leader"]


def test_every_report_has_the_loss_and_escapes_it(audit: Auditor, tmp_path: Path) -> None:
    log = klog(-1, f"{TIMEOUT} <script>\x07") + klog(0, "failed to renew lease a/b: timed out")
    result = audit(log=log)
    result.to_html(tmp_path / "page.html")
    page = (tmp_path / "page.html").read_text(encoding="utf-8")
    assert "a/b" in page
    assert "<script>" not in page
    assert "a/b" in str(result)
    assert "\x07" not in str(result) + page
    (entry,) = json.loads(json.dumps(result.to_dict()))["lease_losses"]
    assert (entry["lease"], entry["cause"], len(entry["evidence"])) == ("a/b", "slow", 2)
    with pytest.raises(ValueError, match="controllers"):
        result.trace  # noqa: B018


@pytest.mark.parametrize("head", ["E1399 99:99:99.000000 1 a.go:1]", "2023-13-45T00:00:00Z", ""])
def test_impossible_times_do_no_harm(audit: Auditor, head: str) -> None:
    result = audit(log=f"{head} failed to renew lease a/b: timed out\n")
    assert [loss.at for loss in result.lease_losses] == [None]
    assert str(result)


@pytest.mark.parametrize(("second", "losses"), [("ns/backup-con", 1), ("ns/backup: timed out", 2)])
def test_a_cut_copy_of_a_line_is_no_second_loss(audit: Auditor, second: str, losses: int) -> None:
    names = ("ns/backup-controller: timed out", second)
    text = "".join(klog(0, f"failed to renew lease {name}") for name in names)
    assert len(audit(a=text).lease_losses) == losses


def test_a_lease_that_is_acquired_without_a_loss_is_reported(audit: Auditor) -> None:
    line = "I0305 12:0{}:00.000000       1 leaderelection.go:1] successfully acquired lease a/b\n"
    once, thrice = audit(a=line.format(1)), audit(a="".join(map(line.format, (1, 2, 3))))
    assert "acquired" in once.headline
    assert "3 times" in thrice.headline
    assert not once.notes
    assert any("again 2 times" in note and "a:3" in note for note in thrice.notes)
    assert any("acquired" in note for note in audit(EXAMPLE, a=line.format(1)).notes)


@pytest.mark.parametrize("front", ["3/5/2023 1:00:{:02} PM", "12:00:{:02} "])
def test_a_time_before_each_line_is_not_a_source(front: str, audit: Auditor) -> None:
    lines = recording(NOON).splitlines()
    result = audit(a="".join(f"{front.format(n)}{line}\n" for n, line in enumerate(lines)))
    assert [(loss.controller, loss.cause) for loss in result.lease_losses] == [("a", "slow")]
