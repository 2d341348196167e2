"""The scoring of audits against the recorded truth."""

from __future__ import annotations

import re
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from audit_faults import partial
from audit_faults.__main__ import app
from audit_faults.score import BEST_POSSIBLE, CAUSES, CONTAINS, judge
from typer.testing import CliRunner

import electionlab as el

DOCS = Path(__file__).parents[2] / "docs"


def entry(**changed: Any) -> dict[str, Any]:
    facts = {"at": "2001-09-09T01:46:42.000Z", "from": "member1", "to": "member2", "term": 4}
    return {**facts, "cause": "killed", "sentence": "", "without_leader_ms": 2000, **changed}


def verdicts(entries: list[dict[str, Any]], fault: str = "kill", system: str = "etcd") -> str:
    terms = {"term_before": 2, "term_at_repair": 4, "term_after": 5}
    truth = {
        "system": system,
        "settings": {"server": system, "partitions": True},
        "leaders": [{"term": 2, "member": 1, "seen": 0}, {"term": 4, "member": 2, "seen": 1e9 + 3}],
        "faults": [{"fault": fault, "leader": 1, "began": 1e9, **terms}],
    }
    return " ".join(finding.verdict for finding in judge(truth, entries))


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([entry()], "right"),
        ([], "missed"),
        ([entry(term=3)], "missed"),
        ([entry(cause="unknown")], "missed"),
        ([entry(cause="exited")], "vague"),
        ([entry(cause="unreachable")], "vague"),
        ([entry(cause="paused")], "wrong"),
        ([entry(cause="disrupted")], "wrong"),
        ([entry(to="member3")], "wrong"),
        ([entry(**{"from": "member3"})], "wrong"),
        ([entry(at="2001-09-09T01:46:39.000Z")], "wrong"),
        ([entry(at="2001-09-09T01:46:44.000Z")], "wrong"),
        ([entry(), entry(term=5, cause="disrupted")], "right"),
        ([entry(), entry(term=5, cause="disk")], "wrong"),
        ([entry(), entry(term=6)], "right invented"),
        ([entry(), entry()], "invented right"),
        ([entry(term=2), entry()], "invented right"),
    ],
)
def test_every_kind_of_mistake_is_counted(entries: list[dict[str, Any]], expected: str) -> None:
    assert verdicts(entries) == expected


def test_a_vague_cause_is_accepted_only_if_the_logs_cannot_show_the_exact_one() -> None:
    assert verdicts([entry(cause="unknown")], "stop", "zookeeper") == "missed"
    assert verdicts([entry(cause="exited")], "stop", "zookeeper") == "coarse"
    assert verdicts([entry(cause="exited")], "pause", "zookeeper") == "wrong"
    for fault in ("transfer", "rejoin", "kill_majority", "pause_majority", "short_timeout"):
        assert verdicts([entry(cause="unreachable")], fault) == "wrong"
    assert verdicts([entry(cause="killed")], "stop", "zookeeper") == "wrong"
    open_ended = entry(cause="isolated", sentence="in one direction or both")
    assert verdicts([open_ended], "cut_incoming", "hashicorp") == "coarse"
    assert verdicts([open_ended], "cut_incoming", "etcd") == "wrong"
    assert verdicts([open_ended], "pause", "hashicorp") == "wrong"
    assert verdicts([entry(cause="isolated")], "cut_incoming", "hashicorp") == "wrong"


@pytest.mark.parametrize("fault", CAUSES)
def test_the_scoring_accepts_exactly_the_causes_that_the_operators_guide_lists(fault: str) -> None:
    page = (DOCS / "guides/operators.md").read_text(encoding="utf-8")
    (row,) = re.findall(rf"^\| (?:\w+, )?{fault}\b.*", page, re.MULTILINE)
    for system, cell in zip(BEST_POSSIBLE, row.split("|")[3:6], strict=True):
        accepted = {
            cause
            for cause in (*CAUSES.values(), *CONTAINS, "unknown")
            if verdicts([entry(cause=cause, sentence="one direction")], fault, system)
            not in ("vague", "missed", "wrong")
        }
        assert accepted == {CAUSES[fault], *re.findall(r"`(\w+)`", cell)}, system


@pytest.fixture(scope="module")
def stored(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("faults")
    subprocess.run(
        ["tar", "xf", DOCS.parent / "bench/accuracy/data/faults.tar.xz", "-C", folder], check=True
    )
    return folder


def test_the_stored_captures_get_the_documented_score(stored: Path) -> None:
    result = CliRunner().invoke(app, ["score", str(stored)])
    assert result.exit_code == 0, result.output
    tables = result.output[result.output.index("| system") : result.output.rindex("|")]
    for table in tables.split("\n\n"):
        assert table in (DOCS / "validation/audit_accuracy.md").read_text(encoding="utf-8"), (
            result.output
        )


@pytest.mark.parametrize("name", ["etcd-103", "hashicorp-202", "hashicorp-300", "zookeeper-300"])
def test_partial_logs_get_the_right_cause_or_none(stored: Path, name: str) -> None:
    result = CliRunner().invoke(app, ["partial", str(next(stored.rglob(name))), "--copies=1"])
    counts = result.output.splitlines()[-1].split("|")[2:-1]
    right, vague, unknown, _, *mistakes = map(int, counts)
    assert (result.exit_code, mistakes) == (0, [0, 0, 0]), result.output
    assert 2 * right > vague + unknown > 0


@pytest.mark.parametrize(
    ("name", "damage", "seed"),
    [
        ("consul-501", "several", 5),  # the winner's log begins while it leads, on a wrong clock
        ("hashicorp-103", "several", 5),  # a wrong clock makes a running leader seem paused
        ("hashicorp-203", "middle", 5),  # the winner's first contact with the old leader is missing
        ("zookeeper-101", "tail", 5),  # a log ends before the old leader's votes arrive
        ("zookeeper-202", "several", 5),  # whole epochs are missing after a follower's timeout
        ("etcd-1201", "several", 6),  # the campaign of the member that deposed the leader is cut
        ("hashicorp-103", "tail", 6),  # the old leader's log ends before its election
        ("hashicorp-201", "several", 6),  # the cluster's first starts look like an outage of all
        ("etcd-202", "period", 7),  # logs in whole seconds end while the network is slow
        ("hashicorp-300", "middle", 3),  # only the old leader's log names the successor
    ],
)
def test_nothing_is_concluded_from_lines_that_were_cut(
    stored: Path, name: str, damage: str, seed: int
) -> None:
    verdicts = {f.verdict for f in partial.score(next(stored.rglob(name)), [seed], [damage])}
    assert verdicts
    assert verdicts.isdisjoint(partial.MISTAKES)


def test_mistakes_with_partial_logs_are_counted() -> None:
    whole = el.audit(example=True)
    truth = {
        "system": "zookeeper",
        "faults": [{"fault": "pause", "term_before": 2, "term_after": 3}],
    }
    cases: list[tuple[dict[str, Any], list[str]]] = [
        ({}, ["right"]),
        ({"cause": "unknown", "from_": None}, ["unknown"]),
        ({"cause": "unreachable"}, ["vague"]),
        ({"cause": "exited"}, ["wrong cause"]),
        ({"cause": "disk"}, ["wrong cause"]),
        ({"from_": whole.members[2].id}, ["wrong leader"]),
        ({"term": 9}, ["unlisted", "wrong leader"]),
    ]
    for changed, expected in cases:
        part = replace(whole, changes=(replace(whole.changes[0], **changed),))
        assert [verdict for _, verdict, _ in partial.judge(truth, whole, part)] == expected
